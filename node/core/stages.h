/* The timing of a request, collected by partition operations and reported by metrics and the slow request log. */
#ifndef STELE_NODE_CORE_STAGES_H
#define STELE_NODE_CORE_STAGES_H

#include <stdbool.h>
#include <stdint.h>

/** Where the time of a request went, in microseconds, and what was looked at for it. Of several operations the slowest
 * of each stage, and the sum of what they looked at. */
struct stele_stages {
    int64_t queue_us, append_us, fsync_us, read_us;
    int64_t wait_us; /* of a fetch for more: the time of nobody */
    int64_t segments_searched, bytes_scanned;
    bool was_cold;
};
void stele_stages_raise(struct stele_stages *stages, const struct stele_stages *of_operation);

#endif
