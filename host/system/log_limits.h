/* Rate limits of the log, so that no client can fill a disk through it or bury another message.
 *
 * Every line passes two token buckets: one for lines that repeat it, and one for its trace kind. A flood of one kind
 * therefore never suppresses another kind, and one noisy client leaves room for the others. A new kind is limited
 * according to its level; log_limits.c lists the kinds that an operator needs for each partition or node. */
#ifndef STELE_HOST_LOG_LIMITS_H
#define STELE_HOST_LOG_LIMITS_H

#include "base/trace.h"

#include <pthread.h>
#include <stdbool.h>

enum {
    STELE_LOG_SUMMARY_MS = 10000, /* from a kind's first suppressed line to its summary */
    STELE_LOG_SAMPLE_BYTES = 400,
    STELE_LOG_REPEAT_SLOTS = 512,
};

/** The lines of one kind that were suppressed since its last summary. */
struct stele_log_summary {
    int64_t count;
    enum stele_trace_level level;
    char sample[STELE_LOG_SAMPLE_BYTES]; /* the start of the first of them */
};

/** Initialize `lock`; the rest is zero. The functions may be called from any thread, with a monotonic `now_ms`. */
struct stele_log_limits {
    pthread_mutex_t lock;
    _Atomic int64_t suppressed; /* lines, since the start */
    /* A bucket is stored as the time at which it is full again. */
    struct stele_log_repeat {
        uint32_t hash;
        int64_t full_ms;
    } repeats[STELE_LOG_REPEAT_SLOTS];
    struct stele_log_kind {
        int64_t full_ms, summary_ms;
        struct stele_log_summary summary;
    } kinds[STELE_TRACE_KIND_COUNT];
};

/** Whether the event may be logged now. If not, it is counted for a summary. */
bool stele_log_limits_admit(struct stele_log_limits *limits, const struct stele_trace_event *event, int64_t now_ms);
/** Takes one summary that is due; with INT64_MAX, any. False: there is none. */
bool stele_log_limits_take_summary(struct stele_log_limits *limits, int64_t now_ms,
                                   struct stele_log_summary *out_summary);

#endif
