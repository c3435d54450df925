/* A log that is closed and opened again while its node runs. The partition is OPENING meanwhile: who asks is answered
 * as at a start, states and settings wait. */
#include "base/check.h"
#include "node/core/context.h"
#include "node/partition/partition_integrity.h"

/* What the checkpoints may say until it is open again, and what a start goes by. Of a log whose names are not synced
 * they say no more than before. */
static void take_points(struct stele_partition *partition)
{
    const struct stele_log *log = partition->log;
    struct stele_log_open *open = &partition->open;
    struct stele_log_points points = {.recovery_point = stele_log_checkpoint_point(log),
                                      .log_start_offset = stele_log_start_offset(log),
                                      .high_watermark =
                                          stele_min_i64(stele_log_high_watermark(log), stele_log_recovery_point(log))};
    stele_replica__cap_points(partition, &points);
    /* A start within a batch is kept: that batch comes again (keep_behind_cut of partition_follow.c). */
    if (partition->truncating != NULL) {
        points.log_start_offset = stele_max_i64(points.log_start_offset, partition->truncating->kept_start);
        partition->replica.told_log_start = stele_max_i64(partition->replica.told_log_start, points.log_start_offset);
    }
    if (!partition->is_named)
        points.recovery_point = points.high_watermark = stele_min_i64(points.recovery_point, open->recovery_point);
    open->config = *stele_log_config(log);
    open->is_new = open->was_clean = false;
    open->recovery_point = points.recovery_point;
    open->log_start_offset = points.log_start_offset;
    open->high_watermark = points.high_watermark;
    open->expected = points.extent;
    open->was_open = true;
    partition->has_next_config = false;
}

static void suspend(struct stele_partition *partition, enum stele_partition_life state)
{
    struct stele_shard *shard = partition->shard;
    STELE_ASSERT(partition->state == STELE_PARTITION_OPEN);
    take_points(partition);
    partition->quarantine.fetched_epoch = partition->replica.leader_epoch;
    partition->state = state;
    stele_timer_cancel(shard->wheel, &partition->flush_timer);
    stele_timer_cancel(shard->wheel, &partition->unlink_timer);
    stele_partition__name_never(partition); /* when it is open again */
    stele_replica__suspend(partition);
    stele_partition__refuse_acks(partition, STELE_NOT_LEADER_OR_FOLLOWER);
    stele_partition__wake_all_reads(partition);
    if (partition->mover != NULL)
        stele_mover_hurry(partition->mover); /* it is given up */
}

void stele_partition__quarantine(struct stele_partition *partition)
{
    partition->open.written_end = stele_log_end_offset(partition->log);
    suspend(partition, STELE_PARTITION_QUARANTINED);
    stele_integrity_log_hole(partition);
}

/* Where damage begins that is to be found again. */
static void take_damage(struct stele_partition *partition)
{
    const struct stele_log *log = partition->log;
    int64_t offset = stele_log_damage_offset(log);
    partition->open.is_suspect = offset >= 0;
    for (int i = 0; i < stele_log_damaged_count(log); i++)
        offset = stele_min_i64(offset, stele_log_damaged(log, i)->segment_base);
    partition->open.suspect_offset = offset;
}

void stele_partition__reopen(struct stele_partition *partition, const struct stele_set_aside *aside)
{
    STELE_ASSERT(stele_partition_is_idle(partition));
    stele_quarantine_stop(partition);
    if (partition->log != NULL)
        take_damage(partition);
    stele_log_free(partition->log);
    partition->log = NULL;
    partition->generation++;
    partition->state = STELE_PARTITION_OPENING;
    partition->sets_aside = aside != NULL;
    if (aside != NULL)
        partition->aside = *aside;
    stele_partition__open_again(partition);
}

void stele_partition__fall_back(struct stele_partition *partition)
{
    partition->open.written_end = 0; /* what was not synced ends where the failure left it */
    suspend(partition, STELE_PARTITION_OPENING);
    partition->is_falling_back = true;
}

void stele_partition__fall_back_ended(struct stele_partition *partition)
{
    if (!partition->is_falling_back || partition->state != STELE_PARTITION_OPENING ||
        !stele_partition_is_idle(partition))
        return;
    partition->is_falling_back = false;
    if (!partition->quarantine.is_incomplete) {
        stele_partition__reopen(partition, NULL);
        return;
    }
    take_damage(partition);
    stele_log_free(partition->log);
    partition->log = NULL;
    partition->state = STELE_PARTITION_QUARANTINED;
    stele_quarantine_look(partition);
}

static void checkpoint_home(struct stele_task *task)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(task, struct stele_partition, checkpoint_task);
    void (*done)(struct stele_partition *, enum stele_err) = partition->checkpointed;
    partition->checkpointed = NULL;
    done(partition, partition->checkpoint_err);
    stele_partition__job_done(partition);
}

static void checkpoint_written(struct stele_checkpoint_wait *wait, enum stele_err err)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(wait, struct stele_partition, checkpoint_wait);
    struct stele_shard *shard = partition->shard;
    partition->checkpoint_err = err;
    partition->checkpoint_task.run = checkpoint_home;
    stele_shard_send(&shard->node->shards[STELE_SHARD_CONTROL], shard, &partition->checkpoint_task);
}

static void checkpoint_arrived(struct stele_task *task)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(task, struct stele_partition, checkpoint_task);
    const struct stele_cluster_hooks *hooks = &partition->shard->node->hooks;
    partition->checkpoint_wait.done = checkpoint_written;
    hooks->await_checkpoint(hooks->arg, &partition->checkpoint_wait);
}

bool stele_partition__checkpoint(struct stele_partition *partition,
                                 void (*done)(struct stele_partition *partition, enum stele_err err))
{
    struct stele_shard *shard = partition->shard;
    if (partition->checkpointed != NULL)
        return false;
    partition->checkpointed = done;
    partition->job_count++;
    partition->checkpoint_task.run = checkpoint_arrived;
    stele_shard_send(shard, &shard->node->shards[STELE_SHARD_CONTROL], &partition->checkpoint_task);
    return true;
}
