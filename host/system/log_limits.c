#include "host/system/log_limits.h"

#include "base/crc32c.h"

#include <string.h>

struct rate {
    int64_t burst, interval_ms; /* lines at once, and then one for each interval */
};

struct policy {
    struct rate of_repeat, of_kind;
};

static const struct policy warnings = {{1, 10000}, {15, 2000}};
static const struct policy system_calls = {{5, 2000}, {100, 200}};
static const struct policy activity = {{15, 1000}, {1000, 100}};
static const struct policy one_by_one = {{15, 1000}, {100000, 10}};

static const struct policy *policy_of(enum stele_trace_kind kind)
{
    switch ((int)kind) {
    case STELE_TRACE_LOG_RECOVERED:
    case STELE_TRACE_LOG_TRUNCATED:
    case STELE_TRACE_LOG_INDEX_REBUILT:
    case STELE_TRACE_LOG_DAMAGED:
    case STELE_TRACE_LOG_ROTTED:
    case STELE_TRACE_LOG_RESYNCED:
    case STELE_TRACE_LOG_FAILED:
    case STELE_TRACE_LOG_SNAPSHOT_BAD:
    case STELE_TRACE_CHECKPOINT_BAD:
    case STELE_TRACE_REPLICA_LOST:
    case STELE_TRACE_REPLICA_INCOMPLETE:
    case STELE_TRACE_REPLICA_KEPT:
    case STELE_TRACE_REPLICA_REPAIRED:
    case STELE_TRACE_REPLICA_UNREPAIRED:
    case STELE_TRACE_REPLICA_SET_ASIDE:
    case STELE_TRACE_REPLICA_REFILLS:
    case STELE_TRACE_CLEANER_FAILED:
    case STELE_TRACE_COORDINATOR_FAILED:
    case STELE_TRACE_PARTITION_DUPLICATE:
    case STELE_TRACE_PARTITION_STRAY:
    case STELE_TRACE_MOVE_FAILED:
    case STELE_TRACE_DIR_FAILED:
    case STELE_TRACE_DIR_FULL:
    case STELE_TRACE_QUORUM_LEADER:
    case STELE_TRACE_LEADER_FORCED:
    case STELE_TRACE_LEADER_RECOVERED:
    case STELE_TRACE_LEADER_SOLE:
    case STELE_TRACE_LOSS_REPORTED:
    case STELE_TRACE_NODE_FENCED:
    case STELE_TRACE_PEER_SILENT:
    case STELE_TRACE_PEER_REFUSES:
        return &one_by_one;
    case STELE_TRACE_SYSTEM_CALL_FAILED:
        return &system_calls;
    default:
        return stele_trace_level(kind) >= STELE_LEVEL_WARN ? &warnings : &activity;
    }
}

/* Equal for lines that repeat each other: those with the same kind, cause and subject. */
static uint32_t hash_of(const struct stele_trace_event *event, const struct policy *policy)
{
    uint32_t hash = stele_crc32c(0, &event->kind, sizeof(event->kind));
    if (event->text != NULL)
        hash = stele_crc32c(hash, event->text, strlen(event->text) + 1);
    if (policy == &system_calls) /* a full disk fails for every path, and must not hide another errno */
        return hash;
    /* An event about a node has the node's id in `a`, and one about a coordinator its partition. */
    if (event->subject == NULL || event->kind == STELE_TRACE_COORDINATOR_FAILED)
        return stele_crc32c(hash, &event->a, sizeof(event->a));
    /* A client that reconnects has a new port each time. */
    const char *port = policy == &warnings ? strrchr(event->subject, ':') : NULL;
    return stele_crc32c(hash, event->subject, port != NULL ? (size_t)(port - event->subject) : strlen(event->subject));
}

static bool has_token(int64_t full_ms, const struct rate *rate, int64_t now_ms)
{
    return full_ms - now_ms <= (rate->burst - 1) * rate->interval_ms;
}

static void take_token(int64_t *full_ms, const struct rate *rate, int64_t now_ms)
{
    *full_ms = stele_max_i64(*full_ms, now_ms) + rate->interval_ms;
}

bool stele_log_limits_admit(struct stele_log_limits *limits, const struct stele_trace_event *event, int64_t now_ms)
{
    const struct policy *policy = policy_of(event->kind);
    const uint32_t hash = hash_of(event, policy);
    struct stele_log_repeat *repeat = &limits->repeats[hash % STELE_LOG_REPEAT_SLOTS];
    struct stele_log_kind *kind = &limits->kinds[event->kind];
    pthread_mutex_lock(&limits->lock);
    /* A line that shares a slot with another gets a full bucket; the kind's bucket still limits both. */
    int64_t repeat_full_ms = repeat->hash == hash ? repeat->full_ms : now_ms;
    const bool is_admitted =
        has_token(repeat_full_ms, &policy->of_repeat, now_ms) && has_token(kind->full_ms, &policy->of_kind, now_ms);
    if (is_admitted) {
        take_token(&repeat_full_ms, &policy->of_repeat, now_ms);
        take_token(&kind->full_ms, &policy->of_kind, now_ms);
        *repeat = (struct stele_log_repeat){.hash = hash, .full_ms = repeat_full_ms};
    } else if (kind->summary.count++ == 0) {
        kind->summary_ms = now_ms + STELE_LOG_SUMMARY_MS;
        kind->summary.level = stele_trace_level(event->kind);
        (void)stele_trace_text(event, kind->summary.sample, sizeof(kind->summary.sample));
    }
    limits->suppressed += !is_admitted;
    pthread_mutex_unlock(&limits->lock);
    return is_admitted;
}

bool stele_log_limits_take_summary(struct stele_log_limits *limits, int64_t now_ms,
                                   struct stele_log_summary *out_summary)
{
    bool is_found = false;
    pthread_mutex_lock(&limits->lock);
    for (int i = 0; i < STELE_TRACE_KIND_COUNT && !is_found; i++) {
        struct stele_log_kind *kind = &limits->kinds[i];
        is_found = kind->summary.count > 0 && now_ms >= kind->summary_ms;
        if (is_found) {
            *out_summary = kind->summary;
            kind->summary.count = 0;
        }
    }
    pthread_mutex_unlock(&limits->lock);
    return is_found;
}
