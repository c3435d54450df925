#include "node/partition/partition_integrity.h"

#include "node/core/context.h"
#include "node/partition/isr_wish.h"
#include "replication/election.h"
#include "replication/guard.h"
#include "storage/files/checkpoint.h"
#include "storage/journal/lease.h"
#include "storage/log/log_journal.h"

#include <stdio.h>

enum {
    GUARD_LOST_JOURNAL_IS_INCOMPLETE = 3024,
    GUARD_LOST_JOURNAL_IS_REPORTED = 3054,
    GUARD_FAILED_RESTART_KEEPS_EVIDENCE = 3440,
    GUARD_IMPORTED_EPOCH_IS_CHECKED = 3441,
    GUARD_UNRECORDED_TRUNCATION_IS_INCOMPLETE = 3462,
    GUARD_LOWERED_EPOCH_IS_CHECKED = 3463,
    GUARD_FOREIGN_DIRECTORY_IS_REPLACED = 3467,
};
enum { CAUSE_BYTES = 160 };

bool stele_integrity_is_relied_on(const struct stele_partition *partition)
{
    return STELE_GUARD(31) && stele_partition_relies_on(&partition->replica.state, partition->shard->node->node_id);
}

static void log_loss(const struct stele_partition *partition, const char *cause, const char *advice_if_alone)
{
    char text[STELE_ERROR_TEXT_BYTES];
    (void)snprintf(text, sizeof(text), "%s; %s", cause,
                   partition->replica.state.replicas.count > 1
                       ? "it stays out of the ISR until it has refilled from the leader"
                       : advice_if_alone);
    stele_trace(partition->shard->env, STELE_TRACE_REPLICA_INCOMPLETE, partition->name, text, 0, 0, 0);
}

void stele_integrity_log_hole(const struct stele_partition *partition)
{
    const int64_t offset = stele_log_damage_offset(partition->log);
    char cause[96];
    (void)snprintf(cause, sizeof(cause), "offsets %lld to %lld are missing or corrupt", (long long)offset,
                   (long long)stele_max_i64(stele_log_damage_end(partition->log, offset) - 1, offset));
    log_loss(partition, cause,
             stele_log_config(partition->log)->cleanup_delete
                 ? "run `stele log salvage` with a backup of its files, or give up the range with `stele topic trim`"
                 : "run `stele log salvage`, with a backup of its files or to give up the range");
}

/* Appends and truncations work at the end of the log, so a killed process can have torn only its last segment.
 * Not even a power loss leaves a gap between two adjacent valid batches; a lost compaction state does. */
static bool was_cut_at_a_hole(const struct stele_partition *partition)
{
    const struct stele_recovery_report *report = &partition->opening.report;
    return report->is_cut_at_gap ||
           (partition->opening.has_kept_cache && report->cut_offset >= 0 && report->segments_deleted > 0);
}

/* With no record of how far the log reached, a corrupt committed batch looks like a torn tail. */
static bool was_cut_without_a_record(const struct stele_partition *partition)
{
    return partition->opening.has_lost_manifest && !partition->open.expected.is_known &&
           partition->opening.report.cut_offset >= 0 && STELE_GUARD(GUARD_UNRECORDED_TRUNCATION_IS_INCOMPLETE);
}

/* False if the log reaches as far as it did. Otherwise `cause` says how it falls short. */
static bool falls_short(const struct stele_partition *partition, char cause[CAUSE_BYTES])
{
    const struct stele_log_extent *expected = &partition->open.expected;
    const struct stele_log *log = partition->log;
    const int64_t end_offset = stele_log_end_offset(log);
    if (partition->opening.report.has_lost_journal && STELE_GUARD(GUARD_LOST_JOURNAL_IS_INCOMPLETE))
        (void)snprintf(
            cause, CAUSE_BYTES,
            "stele-journal is missing, corrupt or not of this log, which may have lost records from offset %lld on",
            (long long)stele_log_intact_end(log));
    else if (!stele_log_reaches(log, expected) || stele_log_damage_end(log, end_offset - 1) > 0)
        (void)snprintf(cause, CAUSE_BYTES, "it held committed records up to offset %lld and has lost the last of them",
                       (long long)expected->high_watermark - 1);
    else if (partition->open.was_clean && end_offset < expected->end_offset)
        /* A follower acknowledges records before it learns that they are committed. */
        (void)snprintf(cause, CAUSE_BYTES, "it ends at offset %lld, and ended at %lld when the node stopped",
                       (long long)end_offset, (long long)expected->end_offset);
    else if (partition->open.is_replicated && end_offset < partition->points.restart_end_offset &&
             STELE_GUARD(GUARD_FAILED_RESTART_KEEPS_EVIDENCE))
        (void)snprintf(cause, CAUSE_BYTES,
                       "it ends at offset %lld, and reached %lld before a failed restart of its log",
                       (long long)end_offset, (long long)partition->points.restart_end_offset);
    else if (partition->open.is_replicated && was_cut_at_a_hole(partition))
        (void)snprintf(cause, CAUSE_BYTES, "it was truncated at offset %lld, where records were missing or corrupt",
                       (long long)partition->opening.report.cut_offset);
    else if (partition->open.is_replicated && was_cut_without_a_record(partition))
        (void)snprintf(
            cause, CAUSE_BYTES,
            "it was truncated at offset %lld, and without a manifest that may have removed committed records",
            (long long)partition->opening.report.cut_offset);
    else
        return false;
    return true;
}

/* The checkpoints may describe the log as it was before its segments were set aside. */
static void forget_old_log(struct stele_partition *partition)
{
    const struct stele_log *log = partition->log;
    struct stele_log_open *open = &partition->open;
    open->recovery_point = stele_min_i64(open->recovery_point, stele_log_checkpoint_point(log));
    open->high_watermark = stele_min_i64(open->high_watermark, stele_log_high_watermark(log));
    open->expected = stele_log_extent(log, INT64_MAX);
    stele_points_keep_layout(partition, stele_log_layout(log, INT64_MAX));
    partition->refetch.first_offset = stele_log_aside(log)->first_offset;
    partition->quarantine.distrusts_history = false;
}

/* Only an unclean election gives a committed offset to another epoch. The leader cannot correct this: it compares just
 * the last epoch of this replica, which refuses to truncate below its high watermark. */
void stele_integrity_check_imported_epoch(struct stele_partition *partition)
{
    const struct stele_log_extent *expected = &partition->open.expected;
    struct stele_log *log = partition->log;
    const int64_t last = expected->high_watermark - 1;
    if (log == NULL || partition->open.layout != NULL || !partition->open.is_replicated || expected->epoch < 0 ||
        partition->replica.state.unclean_epoch > expected->epoch || last >= stele_log_end_offset(log))
        return;
    /* A gap belongs to whichever epoch is next to it. */
    const int64_t gaps_below = stele_max_i64(expected->gaps_below, stele_log_compaction(log)->gaps_below);
    if (last < stele_max_i64(gaps_below, stele_log_start_offset(log)) || stele_partition__has_hole(partition))
        return;
    const int32_t epoch = stele_epoch_cache_epoch_at(stele_log_epochs(log), last);
    if (epoch == expected->epoch || !(epoch > expected->epoch ? STELE_GUARD(GUARD_IMPORTED_EPOCH_IS_CHECKED)
                                                              : STELE_GUARD(GUARD_LOWERED_EPOCH_IS_CHECKED)))
        return;
    int at = stele_log_segment_count(log) - 1;
    while (at > 0 && stele_log_segment(log, at)->base_offset > last)
        at--;
    stele_log_reject_segment(log, stele_log_segment(log, at)->base_offset);
}

void stele_integrity_check_opened(struct stele_partition *partition)
{
    const struct stele_log_extent *expected = &partition->open.expected;
    struct stele_quarantine *quarantine = &partition->quarantine;
    struct stele_log *log = partition->log;
    char cause[CAUSE_BYTES];
    if (log == NULL) {
        partition->opening.has_lost_files = quarantine->is_incomplete = true;
        partition->points.restart_end_offset = 0;
        log_loss(partition, "its directory or all of its segments are missing", "it has no other replica");
        return;
    }
    quarantine->distrusts_history |= partition->opening.has_lost_files || !stele_log_reaches(log, expected);
    partition->opening.has_lost_files = false;
    if (stele_partition__is_refetching(partition))
        forget_old_log(partition);
    const bool is_short = falls_short(partition, cause);
    quarantine->is_incomplete |= is_short;
    partition->points.restart_end_offset = 0;
    if (stele_log_end_offset(log) < expected->high_watermark)
        quarantine->lost_end_offset = stele_max_i64(quarantine->lost_end_offset, expected->high_watermark);
    if (stele_partition__has_hole(partition))
        stele_integrity_log_hole(partition);
    else if (is_short)
        log_loss(partition, cause, "it has no other replica");
    /* Kafka's checkpoint covers only synced records. A follower must know of the others to refuse truncation, and a
     * leader with a hole to serve and trim them: no follower can confirm them. */
    const bool is_same_history = expected->epoch >= 0 && stele_log_reaches(log, expected);
    if (stele_partition__has_hole(partition) || (partition->open.is_replicated && is_same_history))
        stele_log_set_high_watermark(log, stele_min_i64(expected->high_watermark, stele_log_end_offset(log)));
}

/* Nothing says how far the log reached, so the reported range has no end. A leader that was elected cleanly has the
 * records. The marker stays until the outcome is known, so that a restart before the election hides nothing. */
static void settle_lost_journal(struct stele_partition *partition)
{
    const struct stele_partition_state *state = &partition->replica.state;
    const int32_t self = partition->shard->node->node_id;
    const bool leads = state->leader_id == self;
    const bool has_refilled = stele_node_set_has(&state->isr, self) && state->isr.count > 1;
    const int32_t last_epoch = stele_epoch_cache_latest(stele_log_epochs(partition->log));
    const bool is_unclean =
        last_epoch >= 0 && state->unclean_epoch > last_epoch && !stele_partition__is_refetching(partition);
    if (!has_refilled && (leads || is_unclean) && STELE_GUARD(GUARD_LOST_JOURNAL_IS_REPORTED))
        stele_replica_report_loss(partition, leads ? state->leader_epoch : state->unclean_epoch,
                                  stele_log_intact_end(partition->log), -1);
    if (leads || has_refilled) {
        stele_lease_forget_loss(partition->shard->env->vfs, partition->path);
        partition->opening.report.has_lost_journal = false;
    }
}

void stele_integrity_settle_loss(struct stele_partition *partition)
{
    const struct stele_partition_state *state = &partition->replica.state;
    const int32_t self = partition->shard->node->node_id;
    const int64_t end_offset = stele_log_end_offset(partition->log);
    if (partition->opening.report.has_lost_journal)
        settle_lost_journal(partition);
    if (state->leader_id == self && end_offset < partition->quarantine.lost_end_offset)
        stele_replica_report_loss(partition, state->leader_epoch, end_offset, partition->quarantine.lost_end_offset);
    if (state->leader_id == self || (stele_node_set_has(&state->isr, self) && state->isr.count > 1))
        partition->quarantine.lost_end_offset = 0;
}

void stele_integrity_report_truncation(struct stele_partition *partition, int64_t offset)
{
    stele_replica_report_loss(
        partition, partition->replica.state.unclean_epoch,
        stele_max_i64(offset, stele_log_start_offset(partition->log)),
        stele_max_i64(stele_log_high_watermark(partition->log), partition->quarantine.lost_end_offset));
}

/* It leaves the ISR even if only an index is gone: a leader cannot resume its epoch after its log was closed. */
void stele_integrity_note_lost_files(struct stele_partition *partition)
{
    log_loss(partition, "one of its files was removed, shortened or replaced", "it is opened again");
    partition->quarantine.is_incomplete = true;
}

enum stele_err stele_integrity_restore_directory(struct stele_partition *partition, struct stele_env *env)
{
    struct stele_uuid topic_id;
    enum stele_err err = stele_partition_metadata_read(env->vfs, env->mem, partition->path, &topic_id);
    if (err == STELE_OK && !stele_uuid_equal(&topic_id, &partition->key.topic_id) &&
        !stele_topic_id_is_corrupt(&topic_id, &partition->key.topic_id))
        return stele_error_set(&partition->opening.error, STELE_INCONSISTENT_TOPIC_ID,
                               "%.300s was replaced by a directory of another topic: move it away and restart the node",
                               partition->path);
    if (err == STELE_NOT_FOUND || err == STELE_CORRUPT)
        err = env->vfs->ops->mkdir(env->vfs, partition->path);
    return err == STELE_OK || err == STELE_EXISTS ? stele_partition__sync_names(env->vfs, partition) : err;
}

/* Only the id may have changed, or all files may be another topic's. A start cannot tell either, and does the same. */
enum stele_err stele_integrity_prepare_directory(struct stele_partition *partition, struct stele_env *env)
{
    const enum stele_err found = stele_integrity_restore_directory(partition, env);
    if (found != STELE_INCONSISTENT_TOPIC_ID || !partition->opening.has_other_leader ||
        !STELE_GUARD(GUARD_FOREIGN_DIRECTORY_IS_REPLACED))
        return found;
    const char *dir = stele_log_dirs_path(partition->shard->node->log_dirs, partition->dir);
    partition->opening.has_lost_files = true; /* so that a retry comes here again */
    const enum stele_err err = stele_log_dirs_vacate(env->vfs, dir, partition->path, partition->topic,
                                                     partition->key.number, &partition->key.topic_id);
    if (err != STELE_OK)
        return err == STELE_NO_SPACE || err == STELE_NO_MEMORY ? err : found;
    partition->opening.error.text[0] = 0;
    stele_trace(env, STELE_TRACE_PARTITION_MARKED_STRAY, partition->topic, dir, partition->key.number, 0, 0);
    return stele_integrity_restore_directory(partition, env);
}
