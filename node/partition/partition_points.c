#include "base/guard.h"
#include "node/partition/partition_struct.h"
#include "node/partition/partitions.h"

#include <stdio.h>

void stele_points_name(struct stele_log_points *points, const char *topic, int32_t number, int dir)
{
    *points = (struct stele_log_points){.dir = dir, .partition = number};
    (void)snprintf(points->topic, sizeof(points->topic), "%s", topic);
}

void stele_points_take(struct stele_log_points *points, const struct stele_log *log)
{
    points->recovery_point = stele_log_checkpoint_point(log);
    points->log_start_offset = stele_log_start_offset(log);
    /* Below a written high watermark a torn batch is damage that another replica heals. There is no other one: what a
     * loss of power takes behind the recovery point is cut away, or readers would stumble over it for ever. */
    points->high_watermark = stele_min_i64(stele_log_high_watermark(log), stele_log_recovery_point(log));
    points->first_segment_base = stele_log_first_base(log);
}

/* The truncation that is under way is to drop every segment. In the middle of that there is none: then a start finds
 * only in the checkpoint where the log starts, which otherwise says nothing of a start that is the first segment's. */
static bool begins_anew(const struct stele_partition *partition)
{
    const struct stele_truncate_op *truncate = partition->truncation.op;
    return truncate->is_restart || truncate->offset < stele_log_first_base(partition->log);
}

/* What no checkpoint may be above when the truncation that is under way takes bytes. A start that is kept stays there:
 * whoever starts then has the batch around it and begins behind its first records, or has nothing and begins there. */
static void cut_floor(const struct stele_partition *partition, int64_t *out_floor, int64_t *out_point)
{
    const struct stele_truncate_op *truncate = partition->truncation.op;
    const struct stele_log *log = partition->log;
    bool is_restart = begins_anew(partition);
    *out_floor = is_restart ? stele_min_i64(truncate->offset, stele_log_start_offset(log)) : truncate->offset;
    *out_point = is_restart ? *out_floor : stele_log_point_after_cut(log, truncate->offset);
}

bool stele_points_are_lowered(const struct stele_partition *partition)
{
    int64_t floor, point;
    cut_floor(partition, &floor, &point);
    return !begins_anew(partition) && partition->points.told_recovery_point <= point &&
           partition->points.told_log_start <= floor && partition->points.told_high_watermark <= floor;
}

void stele_points_lowered(struct stele_partition *partition)
{
    int64_t floor, point;
    cut_floor(partition, &floor, &point);
    partition->points.told_recovery_point = stele_min_i64(partition->points.told_recovery_point, point);
    partition->points.told_log_start =
        stele_min_i64(partition->points.told_log_start, stele_max_i64(floor, partition->truncation.op->kept_start));
    partition->points.told_high_watermark = stele_min_i64(partition->points.told_high_watermark, floor);
}

void stele_points_told(struct stele_partition *partition, const struct stele_log_points *points)
{
    struct stele_points *told = &partition->points;
    told->told_recovery_point = stele_max_i64(told->told_recovery_point, points->recovery_point);
    told->told_log_start = stele_max_i64(told->told_log_start, points->log_start_offset);
    told->told_high_watermark =
        stele_max_i64(told->told_high_watermark, stele_max_i64(points->high_watermark, points->extent.high_watermark));
}

/* A log of several replicas may be cut down to its high watermark at any time, not lower but after an unclean election.
 * So its checkpoint stays where a cut at the high watermark would leave it: then nothing has to be written before a
 * cut. It costs nothing at a clean start, and after a crash the segments from that of the high watermark on are
 * scanned, mostly the one that would be scanned anyway. */
static bool cap(struct stele_partition *partition, struct stele_log_points *points)
{
    const struct stele_log *log = partition->log;
    if (partition->replica.replica_count > 1)
        points->recovery_point =
            stele_min_i64(points->recovery_point, stele_log_point_after_cut(log, stele_log_high_watermark(log)));
    int64_t floor = INT64_MAX, point;
    if (partition->truncation.op != NULL) {
        cut_floor(partition, &floor, &point);
        points->recovery_point = stele_min_i64(points->recovery_point, point);
        points->log_start_offset =
            stele_min_i64(points->log_start_offset, stele_max_i64(floor, partition->truncation.op->kept_start));
        if (begins_anew(partition))
            points->first_segment_base = -1;
        points->high_watermark = stele_min_i64(points->high_watermark, floor);
    }
    /* A power loss may remove a directory whose name is not synced. */
    const bool is_recorded = partition->names.are_synced || partition->open.expected.is_known;
    if (is_recorded) {
        points->extent = stele_log_extent(log, floor);
        points->layout = stele_log_layout(log, floor);
    }
    stele_points_told(partition, points);
    return !is_recorded || points->layout != NULL;
}

static bool take_frozen(const struct stele_partition *partition, struct stele_log_points *points)
{
    const struct stele_log_open *open = &partition->open;
    points->recovery_point = open->recovery_point;
    points->log_start_offset = open->log_start_offset;
    points->high_watermark = stele_max_i64(open->high_watermark, 0);
    points->extent = open->expected;
    points->is_unrecovered = !open->was_clean && !open->was_open;
    if (open->layout == NULL)
        return true;
    points->layout = stele_log_layout_copy(partition->shard->env->mem, open->layout);
    if (points->layout != NULL && !open->was_clean) /* a later clean stop must not vouch for the rest */
        points->layout->end_offset = points->layout->high_watermark;
    return points->layout != NULL;
}

static bool take_open(struct stele_partition *partition, struct stele_log_points *points)
{
    stele_points_take(points, partition->log);
    const bool is_whole = cap(partition, points);
    if (!partition->names.are_synced) /* a recovery point says that the names are synced */
        points->recovery_point = points->high_watermark =
            stele_min_i64(points->recovery_point, partition->open.recovery_point);
    return is_whole;
}

bool stele_points_of(struct stele_partition *partition, struct stele_log_points *out_points)
{
    stele_points_name(out_points, partition->topic, partition->key.number, partition->dir);
    out_points->topic_id = partition->key.topic_id;
    const bool is_whole =
        partition->points.are_frozen ? take_frozen(partition, out_points) : take_open(partition, out_points);
    /* With a layout, even a high watermark of 0 says that the names are synced (stele_place_of_found). */
    if (!partition->names.are_synced && out_points->layout != NULL && out_points->high_watermark == 0 &&
        STELE_GUARD(869))
        out_points->high_watermark = -1;
    return is_whole;
}

void stele_points_keep_layout(struct stele_partition *partition, struct stele_log_layout *layout)
{
    stele_mem_free(partition->shard->env->mem, partition->points.layout);
    partition->open.layout = partition->points.layout = layout;
}

void stele_points_freeze(struct stele_partition *partition)
{
    struct stele_log_open *open = &partition->open;
    struct stele_log_points points;
    const bool has_memory = stele_points_of(partition, &points);
    stele_points_keep_layout(partition, has_memory ? points.layout : NULL);
    /* A start within a batch is kept: that batch comes again (keep_behind_cut of partition_follow.c). */
    if (partition->truncation.op != NULL) {
        points.log_start_offset = stele_max_i64(points.log_start_offset, partition->truncation.op->kept_start);
        stele_points_told(partition, &points);
    }
    partition->points.restart_end_offset =
        partition->truncation.op != NULL && begins_anew(partition)
            ? stele_min_i64(partition->truncation.op->offset, stele_log_end_offset(partition->log))
            : 0;
    open->was_clean = false;
    open->was_open = true;
    open->recovery_point = points.recovery_point;
    open->log_start_offset = points.log_start_offset;
    open->high_watermark = points.high_watermark;
    open->expected = points.extent;
    partition->points.are_frozen = true;
}
