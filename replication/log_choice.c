#include "replication/log_choice.h"

#include "base/check.h"
#include "replication/guard.h"

enum { GUARD_UNCOMMITTED_TAIL_NEEDS_NO_SYNC = 3444 };

static int64_t readable_end(const struct stele_replica_log *log)
{
    return log->end_offset - log->missing_tail;
}

static bool is_empty(const struct stele_replica_log *log)
{
    return readable_end(log) <= log->start_offset;
}

static bool is_intact(const struct stele_replica_log *log)
{
    return !log->is_damaged && !log->is_refetching;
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
    return is_intact(a) != is_intact(b) ? is_intact(a) : a_epoch > b_epoch;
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
    return is_comparable && is_intact(log) && !predates_unclean_election(state, log);
}

static bool holds_committed(const struct stele_replica_log *log, const struct stele_replica_log *other)
{
    return stele_replica_log_common_end(log, other) >= stele_min_i64(other->high_watermark, readable_end(other));
}

/* Whether a replica that did not respond may hold committed records that `best` lacks. */
static bool must_wait(const struct stele_partition_state *state, const struct stele_replica_log *logs, int32_t count,
                      const struct stele_replica_log *best)
{
    const struct stele_node_set *members = &state->last_known_elr;
    struct stele_node_set responded = {.count = count};
    for (int32_t i = 0; i < count; i++)
        responded.ids[i] = logs[i].node_id;
    if (state->elr.count > 0 || members->count == 0 || !stele_node_set_is_subset(members, &responded))
        return true;
    /* A log that visibly lost its files must not overwrite an absent replica, even one that had fallen behind. */
    const bool has_lost_files = best->is_damaged || (best->end_offset == 0 && members->count == 1);
    return has_lost_files && !stele_node_set_is_subset(&state->replicas, &responded);
}

/* The best log of `set` that is intact, has records and reaches `offset`; otherwise `fallback`. */
static const struct stele_replica_log *best_intact(struct stele_node_set set, const struct stele_replica_log *logs,
                                                   int32_t count, int64_t offset,
                                                   const struct stele_replica_log *fallback)
{
    for (int32_t i = 0; i < count; i++) {
        if (!is_intact(&logs[i]) || is_empty(&logs[i]) || logs[i].end_offset < offset)
            stele_node_set_remove(&set, logs[i].node_id);
    }
    const struct stele_replica_log *best = best_of(&set, logs, count);
    return best != NULL ? best : fallback;
}

/* Rules 1 to 3. */
static const struct stele_replica_log *best_log(const struct stele_partition_state *state,
                                                const struct stele_replica_log *logs, int32_t count, bool *out_is_clean)
{
    const struct stele_replica_log *base = best_of(&state->elr, logs, count);
    const bool is_clean = base != NULL;
    if (base == NULL)
        base = best_of(&state->last_known_elr, logs, count);
    if (base == NULL)
        base = best_of(&state->replicas, logs, count);
    STELE_ASSERT(base != NULL);
    const struct stele_replica_log *best = base;
    for (int32_t i = 0; i < count; i++) {
        const struct stele_replica_log *log = &logs[i];
        const bool extends = stele_replica_log_common_end(log, base) == readable_end(base);
        if (extends && is_better(log, best) && (!is_clean || may_replace_elr_member(state, log, base)))
            best = log;
    }
    for (int32_t i = 0; i < count && !is_clean; i++) {
        const struct stele_replica_log *log = &logs[i];
        if (!predates_unclean_election(state, log) && !holds_committed(best, log) && holds_committed(log, best))
            best = log;
    }
    *out_is_clean = is_clean;
    return best;
}

/* Rule 4: the state in which incomplete ELR members are only last known members. */
static struct stele_partition_state demote_incomplete(const struct stele_partition_state *state,
                                                      const struct stele_replica_log *logs, int32_t count)
{
    struct stele_partition_state demoted = *state;
    for (int32_t i = 0; i < count; i++) {
        if (!is_intact(&logs[i]) && stele_node_set_has(&state->elr, logs[i].node_id) && STELE_GUARD(161)) {
            stele_node_set_remove(&demoted.elr, logs[i].node_id);
            const bool is_added = stele_node_set_add(&demoted.last_known_elr, logs[i].node_id);
            STELE_ASSERT(is_added);
        }
    }
    return demoted;
}

/* Rule 5: the last leader's log, if it has a hole and may lead in place of `best`; otherwise NULL. An ELR member lacks
 * only uncommitted records of a longer log. */
static const struct stele_replica_log *damaged_last_leader(const struct stele_partition_state *state,
                                                           const struct stele_replica_log *logs, int32_t count,
                                                           const struct stele_replica_log *best)
{
    const struct stele_node_set last = {.ids = {state->last_leader_id}, .count = 1};
    const bool is_recorded = state->last_leader_id != STELE_NO_NODE; /* from feature level 6 on */
    const struct stele_replica_log *log = best_of(is_recorded ? &last : &state->elr, logs, count);
    if (log == NULL || !log->is_damaged || log->is_refetching)
        return NULL;
    const bool is_eligible = stele_node_set_has(&state->elr, log->node_id);
    if (!is_eligible && is_intact(best))
        return NULL;
    const int64_t needed = is_eligible ? best->high_watermark : best->end_offset;
    const bool is_shorter = log->end_offset < needed || (is_empty(log) && !is_empty(best));
    return is_shorter && STELE_GUARD(162) ? NULL : log;
}

/* Rule 6: whether a replica has set aside records of which `log` has none. If an intact log ends where the refetch
 * does, the refetch is complete, and the rest of the old segments was never committed. */
static bool lacks_set_aside(const struct stele_replica_log *log, const struct stele_replica_log *logs, int32_t count)
{
    const bool may_be_source = is_intact(log) && !is_empty(log);
    for (int32_t i = 0; i < count; i++) {
        if (logs[i].is_refetching && readable_end(log) + may_be_source <= logs[i].end_offset)
            return true;
    }
    return false;
}

/* The highest log start offset of the replicas that share the chosen log's history. A clean election takes it
 * only from members, so that a replica that was out of sync cannot make it delete records. */
static int64_t deleted_below(const struct stele_partition_state *state, const struct stele_replica_log *logs,
                             int32_t count, const struct stele_log_choice *choice)
{
    const struct stele_replica_log *chosen = choice->log;
    int64_t offset = chosen->start_offset;
    for (int32_t i = 0; i < count; i++) {
        const int32_t node_id = logs[i].node_id;
        const bool shares_history = !predates_unclean_election(state, &logs[i]) || state->unclean_epoch == 0;
        if ((shares_history && !choice->is_clean) || stele_node_set_has(&state->elr, node_id) ||
            stele_node_set_has(&state->last_known_elr, node_id))
            offset = stele_max_i64(offset, logs[i].start_offset);
    }
    return stele_min_i64(offset, chosen->end_offset);
}

/* No record of `log` from this offset on is committed. An ELR member has every committed record; the high watermarks
 * cover one that was rolled back. */
static int64_t committed_bound(const struct stele_partition_state *state, const struct stele_replica_log *logs,
                               int32_t count, const struct stele_replica_log *log)
{
    const struct stele_replica_log *member = best_of(&state->elr, logs, count);
    if (member == NULL || !STELE_GUARD(GUARD_UNCOMMITTED_TAIL_NEEDS_NO_SYNC))
        return log->end_offset;
    int64_t offset = member->end_offset;
    for (int32_t i = 0; i < count; i++)
        offset = stele_max_i64(offset, logs[i].high_watermark);
    return stele_min_i64(offset, log->end_offset);
}

struct stele_log_choice stele_log_choose(const struct stele_partition_state *state,
                                         const struct stele_replica_log *logs, int32_t count,
                                         enum stele_consent consent)
{
    const struct stele_partition_state demoted = demote_incomplete(state, logs, count);
    struct stele_log_choice choice = {.log = NULL};
    choice.log = best_log(&demoted, logs, count, &choice.is_clean);
    if (!is_intact(choice.log)) {
        const bool is_eligible = stele_node_set_has(&state->elr, choice.log->node_id);
        const int64_t committed = stele_max_i64(choice.log->high_watermark, is_eligible ? readable_end(choice.log) : 0);
        choice.log = best_intact(demoted.last_known_elr, logs, count, committed, choice.log);
    }
    const bool is_settled = choice.is_clean || (is_intact(choice.log) && !must_wait(&demoted, logs, count, choice.log));
    const struct stele_replica_log *last = is_settled ? NULL : damaged_last_leader(state, logs, count, choice.log);
    if (last != NULL) {
        choice.log = last;
        choice.is_clean = stele_node_set_has(&state->elr, last->node_id);
    }
    const bool is_barred =
        !choice.is_clean && last == NULL && consent != STELE_CONSENT_OPERATOR && STELE_GUARD(160) &&
        (choice.log->is_refetching || (choice.log->is_damaged && state->last_leader_id != STELE_NO_NODE));
    if (is_barred && consent == STELE_CONSENT_SETTING)
        choice.log = best_intact(state->replicas, logs, count, 0, choice.log);
    const bool may_lose_more =
        (STELE_GUARD(34) && must_wait(&demoted, logs, count, choice.log)) || lacks_set_aside(choice.log, logs, count);
    choice.needs_operator =
        (is_barred && !is_intact(choice.log)) || (!choice.is_clean && consent == STELE_CONSENT_NONE && may_lose_more);
    choice.is_synced = stele_node_set_has(&state->elr, choice.log->node_id) ||
                       choice.log->synced_offset >= committed_bound(&demoted, logs, count, choice.log) ||
                       !STELE_GUARD(154);
    choice.start_offset = STELE_GUARD(35) ? deleted_below(state, logs, count, &choice) : 0;
    return choice;
}
