#include "node/partition/partition_integrity.h"

#include "node/core/context.h"
#include "node/partition/isr_wish.h"
#include "replication/election.h"
#include "replication/guard.h"

#include <stdio.h>

/* One round of file checks runs on the event loop, and ends at either bound. */
enum { FILE_CHECKS_MAX = 128, FILE_CHECK_US_MAX = 1000 };

bool stele_integrity_is_relied_on(const struct stele_partition *partition)
{
    return STELE_GUARD(31) && stele_partition_relies_on(&partition->replica.state, partition->shard->node->node_id);
}

static void quarantine(struct stele_partition *partition, const char *cause, const char *advice_if_alone)
{
    char text[STELE_ERROR_TEXT_BYTES];
    (void)snprintf(text, sizeof(text), "%s; %s", cause,
                   partition->replica.state.replicas.count > 1
                       ? "it stays out of the ISR until it has refilled from the leader"
                       : advice_if_alone);
    stele_trace(partition->shard->env, STELE_TRACE_REPLICA_INCOMPLETE, partition->name, text, 0, 0, 0);
    partition->is_quarantined = true;
}

/* Appends and truncations work at the end of the log, so a killed process can have torn only its last segment.
 * Not even a power loss leaves a gap between two adjacent valid batches; a lost compaction state does. */
static bool was_cut_at_a_hole(const struct stele_partition *partition)
{
    const struct stele_recovery_report *report = &partition->report;
    return report->is_cut_at_gap ||
           (partition->has_kept_cache && report->cut_offset >= 0 && report->segments_deleted > 0);
}

void stele_integrity_check_opened(struct stele_partition *partition)
{
    const struct stele_log_extent *expected = &partition->open.expected;
    struct stele_log *log = partition->opened;
    char cause[160];
    if (log == NULL) {
        partition->has_lost_files = true;
        quarantine(partition, "its directory or all of its segments are missing", "it has no other replica");
    } else if (stele_log_damaged_count(log) > 0) {
        const struct stele_damaged_range *range = stele_log_damaged(log, 0);
        (void)snprintf(cause, sizeof(cause), "offsets %lld to %lld are missing or corrupt",
                       (long long)range->first_offset, (long long)range->last_offset);
        quarantine(partition, cause, "restore its files from a backup, or give up the range with `stele topic trim`");
    } else if (!stele_log_reaches(log, expected)) {
        (void)snprintf(cause, sizeof(cause),
                       "it held committed records up to offset %lld and has lost the last of them",
                       (long long)expected->high_watermark - 1);
        quarantine(partition, cause, "it has no other replica");
    } else if (partition->open.was_clean && stele_log_end_offset(log) < expected->end_offset) {
        /* A follower acknowledges records before it learns that they are committed. */
        (void)snprintf(cause, sizeof(cause), "it ends at offset %lld, and ended at %lld when the node stopped",
                       (long long)stele_log_end_offset(log), (long long)expected->end_offset);
        quarantine(partition, cause, "it has no other replica");
    } else if (partition->open.is_replicated) {
        /* Kafka's checkpoint covers only synced records. A follower must know of the others to refuse truncation. */
        if (expected->epoch >= 0)
            stele_log_set_high_watermark(log, expected->high_watermark);
        if (was_cut_at_a_hole(partition)) {
            (void)snprintf(cause, sizeof(cause), "it was cut at offset %lld, where records were missing or corrupt",
                           (long long)partition->report.cut_offset);
            quarantine(partition, cause, "it has no other replica");
        }
    }
}

static void release_log(struct stele_task *task)
{
    stele_partition__job_done(STELE_CONTAINER_OF(task, struct stele_partition, reopen_task));
}

/* It leaves the ISR even if only an index is gone: a leader cannot resume its epoch after its log was closed. */
void stele_integrity_files_lost(struct stele_partition *partition)
{
    const bool is_alone = partition->replica.state.replicas.count == 1;
    const int64_t end_offset = stele_log_end_offset(partition->log);
    quarantine(partition, "a file of it was removed, shortened or replaced", "it is opened again");
    partition->job_count++; /* the caller may still use the log */
    stele_partition__fall_back(partition);
    partition->has_lost_files = true;
    /* Recovery must not truncate below what a checkpoint on disk may vouch for. */
    const struct stele_replica *replica = &partition->replica;
    const int64_t vouched = stele_max_i64(replica->told_high_watermark, replica->told_recovery_point);
    partition->open.written_end = !partition->is_named ? partition->open.expected.high_watermark
                                  : is_alone           ? end_offset
                                                       : stele_min_i64(vouched, end_offset);
    partition->reopen_task.run = release_log;
    partition->shard->env->ops->post(partition->shard->env, &partition->reopen_task);
}

/* Within one leader epoch, a fetch from before the loss could bring the replica back into the ISR. */
static bool has_unfenced_fetches(const struct stele_partition *partition)
{
    const struct stele_partition_state *state = &partition->replica.state;
    return STELE_GUARD(38) && partition->has_lost_files && partition->open.was_open &&
           state->leader_epoch == partition->closed_in_epoch && state->leader_id != STELE_NO_NODE &&
           state->leader_id != partition->shard->node->node_id;
}

bool stele_integrity_must_wait(struct stele_partition *partition)
{
    partition->is_quarantined =
        partition->is_quarantined && (stele_integrity_is_relied_on(partition) || has_unfenced_fetches(partition));
    if (partition->is_quarantined)
        stele_replica_report_send(partition, STELE_REPORT_INCOMPLETE);
    return partition->is_quarantined;
}

enum stele_err stele_integrity_restore_directory(struct stele_partition *partition, struct stele_env *env)
{
    struct stele_uuid topic_id;
    enum stele_err err = stele_partition_metadata_read(env->vfs, env->mem, partition->path, &topic_id);
    if (err == STELE_OK && !stele_uuid_equal(&topic_id, &partition->key.topic_id))
        return stele_error_set(&partition->open_error, STELE_INCONSISTENT_TOPIC_ID,
                               "%.300s was replaced by a directory of another topic: move it away and restart the node",
                               partition->path);
    if (err == STELE_NOT_FOUND || err == STELE_CORRUPT)
        err = env->vfs->ops->mkdir(env->vfs, partition->path);
    return err == STELE_OK || err == STELE_EXISTS ? stele_partition__sync_names(env->vfs, partition) : err;
}

void stele_integrity_check_files(struct stele_timer *timer)
{
    struct stele_shard *shard = STELE_CONTAINER_OF(timer, struct stele_shard, file_check_timer);
    const int64_t deadline_us = stele_env_mono_us(shard->env) + FILE_CHECK_US_MAX;
    struct stele_partition *partition = stele_partition_find(shard, &shard->file_check_key);
    if (partition == NULL) {
        partition = STELE_GUARD(37) ? shard->partitions : NULL;
        shard->file_check_segment = 0;
    }
    for (int checks = 0; partition != NULL && checks < FILE_CHECKS_MAX;) {
        if (partition->state != STELE_PARTITION_OPEN || partition->is_held ||
            shard->file_check_segment >= stele_log_segment_count(partition->log)) {
            partition = partition->hh.next;
            shard->file_check_segment = 0;
            continue;
        }
        if (stele_log_has_lost_segment(partition->log, shard->file_check_segment++))
            stele_integrity_files_lost(partition);
        checks = stele_env_mono_us(shard->env) < deadline_us ? checks + 1 : FILE_CHECKS_MAX;
    }
    shard->file_check_key = partition != NULL ? partition->key : (struct stele_partition_key){.number = -1};
    stele_shard_arm(shard, timer, stele_env_mono_ms(shard->env) + STELE_FILE_CHECK_MS);
}
