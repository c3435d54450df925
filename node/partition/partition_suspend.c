/* A log that is closed and opened again while its node runs. The partition is OPENING meanwhile: who asks is answered
 * as at a start, states and settings wait. */
#include "base/check.h"
#include "node/core/context.h"
#include "node/partition/partition_repair.h"
#include "node/partition/partition_struct.h"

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

void stele_partition__suspend(struct stele_partition *partition, int64_t written_end)
{
    struct stele_shard *shard = partition->shard;
    STELE_ASSERT(partition->state == STELE_PARTITION_OPEN);
    take_points(partition);
    partition->closed_in_epoch = partition->replica.leader_epoch;
    partition->open.written_end = written_end;
    partition->state = STELE_PARTITION_OPENING;
    stele_timer_cancel(shard->wheel, &partition->flush_timer);
    stele_timer_cancel(shard->wheel, &partition->unlink_timer);
    stele_partition__name_never(partition); /* when it is open again */
    stele_replica__suspend(partition);
    stele_partition__refuse_acks(partition, STELE_NOT_LEADER_OR_FOLLOWER);
    stele_partition__wake_all_reads(partition);
    if (partition->mover != NULL)
        stele_mover_hurry(partition->mover); /* it is given up */
}

void stele_partition__drop_log(struct stele_partition *partition)
{
    STELE_ASSERT(partition->state == STELE_PARTITION_OPENING && stele_partition_is_idle(partition));
    stele_log_free(partition->log);
    partition->log = NULL;
}

void stele_partition__fall_back(struct stele_partition *partition)
{
    stele_repair_leave(partition);
    take_damage(partition);
    stele_partition__suspend(partition, 0); /* what was not synced ends where the failure left it */
    partition->is_falling_back = true;
}

void stele_partition__fall_back_ended(struct stele_partition *partition)
{
    if (!partition->is_falling_back || partition->state != STELE_PARTITION_OPENING ||
        !stele_partition_is_idle(partition))
        return;
    partition->is_falling_back = false;
    stele_partition__drop_log(partition);
    stele_partition__open_again(partition);
}
