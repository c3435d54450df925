/* Makes this node resign as the controller if a majority of the voters would do better. A controller that cannot write,
 * or whose connections are served by a blocked shard, elects no leaders. One that is unreachable gets no ISR changes.
 */
#ifndef STELE_NODE_BROKER_RESIGNATION_H
#define STELE_NODE_BROKER_RESIGNATION_H

#include "node/quorum/metadata_log.h"

struct stele_broker;

/** All zero at the start. */
struct stele_resignation {
    struct stele_quorum_input input;
    bool is_pending;
    int64_t after_ms; /* monotonic: it does not resign again before */
};

/** Call on the control shard after each check of the disks. */
void stele_resignation_check(struct stele_broker *broker);

#endif
