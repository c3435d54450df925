/* How fast a log has grown lately, from memory alone. */
#ifndef STELE_STORAGE_RECENT_GROWTH_H
#define STELE_STORAGE_RECENT_GROWTH_H

#include "storage/log/log.h"

struct stele_log_growth {
    int64_t period_ms; /* which ends now */
    int64_t bytes;     /* appended in it */
    int segments;      /* created in it, and not deleted yet */
};

/** The period begins at the latest roll that is at least `period_min_ms` ago. Without such a roll, and for a compacted
 * log, it begins when the log was opened. Call it on the log's shard. */
struct stele_log_growth stele_log_recent_growth(const struct stele_log *log, int64_t period_min_ms);

#endif
