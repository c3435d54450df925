#include "replication/log_choice.h"

#include "base/check.h"
#include "replication/guard.h"

static int64_t readable_end(const struct stele_replica_log *log)
{
    return log->end_offset - log->missing_tail;
}

static bool is_empty(const struct stele_replica_log *log)
{
    return readable_end(log) <= log->start_offset;
}

static int32_t epoch_at(const struct stele_replica_log *log, int64_t offset)
{
    int32_t at = log->epoch_count;
    while (at > 0 && log->epochs[at - 1].start_offset > offset)
        at--;
    return at > 0 ? log->epochs[at - 1].epoch : -1;
}

int32_t stele_replica_log_last_epoch(const struct stele_replica_log *log)
{
    if (!is_empty(log))
        return epoch_at(log, readable_end(log) - 1);
    return log->start_offset > 0 ? epoch_at(log, log->start_offset) : -1;
}

static int64_t epoch_end(const struct stele_replica_log *log, int32_t at)
{
    return stele_min_i64(at + 1 < log->epoch_count ? log->epochs[at + 1].start_offset : INT64_MAX, readable_end(log));
}

int64_t stele_replica_log_common_end(const struct stele_replica_log *log, const struct stele_replica_log *other)
{
    int64_t end = stele_max_i64(log->start_offset, other->start_offset);
    int32_t at = 0;
    for (int32_t i = 0; i < log->epoch_count; i++) {
        while (at < other->epoch_count && other->epochs[at].epoch < log->epochs[i].epoch)
            at++;
        if (at < other->epoch_count && other->epochs[at].epoch == log->epochs[i].epoch)
            end = stele_max_i64(end, stele_min_i64(epoch_end(log, i), epoch_end(other, at)));
    }
    return stele_min_i64(end, stele_min_i64(readable_end(log), readable_end(other)));
}

/* A log that a crash emptied knows no epoch, but its end offset still says how far records were committed. */
static bool is_better(const struct stele_replica_log *a, const struct stele_replica_log *b)
{
    const int32_t a_epoch = stele_replica_log_last_epoch(a), b_epoch = stele_replica_log_last_epoch(b);
    if (a_epoch != b_epoch && a_epoch >= 0 && b_epoch >= 0)
        return a_epoch > b_epoch;
    if (readable_end(a) != readable_end(b))
        return readable_end(a) > readable_end(b);
    return a->is_damaged != b->is_damaged ? b->is_damaged : a_epoch > b_epoch;
}

static const struct stele_replica_log *best_of(const struct stele_node_set *set, const struct stele_replica_log *logs,
                                               int32_t count)
{
    const struct stele_replica_log *best = NULL;
    for (int32_t i = 0; i < count; i++) {
        if (stele_node_set_has(set, logs[i].node_id) && (best == NULL || is_better(&logs[i], best)))
            best = &logs[i];
    }
    return best;
}

/* Such a log may hold records that the last unclean election discarded. */
static bool predates_unclean_election(const struct stele_partition_state *state, const struct stele_replica_log *log)
{
    return stele_replica_log_last_epoch(log) < state->unclean_epoch;
}

/* A clean election needs proof that the longer log continues the ELR member's: deleted records cannot be compared. */
static bool may_replace_elr_member(const struct stele_partition_state *state, const struct stele_replica_log *log,
                                   const struct stele_replica_log *member)
{
    const bool is_comparable = member->end_offset == 0 || stele_replica_log_last_epoch(member) >= 0;
    return is_comparable && !log->is_damaged && !predates_unclean_election(state, log);
}

static bool holds_committed(const struct stele_replica_log *log, const struct stele_replica_log *other)
{
    return stele_replica_log_common_end(log, other) >= stele_min_i64(other->high_watermark, readable_end(other));
}

static bool needs_operator(const struct stele_partition_state *state, const struct stele_node_set *responded,
                           const struct stele_replica_log *best)
{
    const struct stele_node_set *members = &state->last_known_elr;
    if (state->elr.count > 0 || members->count == 0 || !stele_node_set_is_subset(members, responded))
        return true;
    /* A log that visibly lost its files must not overwrite an absent replica, even one that had fallen behind. */
    const bool has_lost_files = best->is_damaged || (best->end_offset == 0 && members->count == 1);
    return has_lost_files && !stele_node_set_is_subset(&state->replicas, responded);
}

static const struct stele_replica_log *intact_instead(const struct stele_partition_state *state,
                                                      const struct stele_replica_log *logs, int32_t count,
                                                      const struct stele_replica_log *damaged)
{
    struct stele_node_set intact = state->last_known_elr;
    for (int32_t i = 0; i < count; i++) {
        if (logs[i].is_damaged || is_empty(&logs[i]) || logs[i].end_offset < damaged->high_watermark)
            stele_node_set_remove(&intact, logs[i].node_id);
    }
    const struct stele_replica_log *best = best_of(&intact, logs, count);
    return best != NULL ? best : damaged;
}

static void finish_unclean(const struct stele_partition_state *state, const struct stele_replica_log *logs,
                           int32_t count, struct stele_log_choice *choice)
{
    struct stele_node_set responded = {.count = count};
    for (int32_t i = 0; i < count; i++) {
        const struct stele_replica_log *log = &logs[i];
        const bool is_current = !predates_unclean_election(state, log);
        responded.ids[i] = log->node_id;
        if (is_current && !holds_committed(choice->log, log) && holds_committed(log, choice->log))
            choice->log = log;
        if (is_current || state->unclean_epoch == 0 || stele_node_set_has(&state->last_known_elr, log->node_id))
            choice->start_offset = stele_max_i64(choice->start_offset, log->start_offset);
    }
    if (choice->log->is_damaged)
        choice->log = intact_instead(state, logs, count, choice->log);
    choice->needs_operator = STELE_GUARD(34) && needs_operator(state, &responded, choice->log);
}

struct stele_log_choice stele_log_choose(const struct stele_partition_state *state,
                                         const struct stele_replica_log *logs, int32_t count)
{
    const struct stele_replica_log *base = best_of(&state->elr, logs, count);
    const bool is_clean = base != NULL;
    if (base == NULL)
        base = best_of(&state->last_known_elr, logs, count);
    if (base == NULL)
        base = best_of(&state->replicas, logs, count);
    STELE_ASSERT(base != NULL);
    struct stele_log_choice choice = {.log = base, .is_clean = is_clean, .start_offset = base->start_offset};
    for (int32_t i = 0; i < count; i++) {
        const struct stele_replica_log *log = &logs[i];
        const bool extends = stele_replica_log_common_end(log, base) == readable_end(base);
        if (extends && is_better(log, choice.log) && (!is_clean || may_replace_elr_member(state, log, base)))
            choice.log = log;
    }
    if (!is_clean)
        finish_unclean(state, logs, count, &choice);
    choice.start_offset = STELE_GUARD(35) ? stele_min_i64(choice.start_offset, choice.log->end_offset) : 0;
    return choice;
}
