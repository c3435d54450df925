/* What must hold of what a consumer reads: D21, D22 and D31. */
#include "cluster-tests/sim/cluster/cluster_tiers.h"

#include <string.h>

/* Also one that does not know yet that what it deleted last was lost by force: it begins behind all that is left. */
static bool begins_so_late(const struct cluster_reader *self, int32_t partition, int64_t offset)
{
    const struct cluster *run = self->run;
    for (int i = 0; i < run->node_count; i++) {
        if (run->nodes[i].replicas[self->life - run->book.topics][partition].start_offset >= offset)
            return true;
    }
    return false;
}

void cluster_reader_reset(void *arg, const struct stele_reset *reset)
{
    struct cluster_reader *self = arg;
    struct cluster *run = self->run;
    const struct cluster_topic *topic = self->life;
    sim_world_log(&run->world, "%s: %s", self->name, reset->text);
    const struct cluster_strict_topic named = cluster_strict_topic_of(topic->name, topic->id);
    if (self->has_read[reset->partition])
        cluster_strict_reset(run->strict, &named, reset);
    cluster_compaction_check_skipped(self, reset->partition, reset->old_offset);
    if (reset->old_offset != self->expected[reset->partition])
        sim_world_fail(&run->world, "a reset tells of offset %lld, and the reader was at %lld",
                       (long long)reset->old_offset, (long long)self->expected[reset->partition]);
    /* A node that led once, and does not know yet that another does, may answer who comes with an offset from
     * elsewhere: an assignment names no leader epoch by which it could notice. */
    const struct cluster_partition *partition = &topic->partitions[reset->partition];
    bool is_deleted = reset->reason == STELE_RESET_BELOW_START && reset->old_offset < partition->start_offset;
    if (is_deleted && reset->new_offset > partition->start_offset &&
        !cluster_excuse(run, CLUSTER_EXCUSE_DIVERGED,
                        partition->was_forced && begins_so_late(self, reset->partition, reset->new_offset)))
        sim_world_fail(&run->world, "D22: %s is sent from offset %lld of %s-%d to %lld, and no replica begins so late",
                       self->name, (long long)reset->old_offset, topic->name, reset->partition,
                       (long long)reset->new_offset);
    if (is_deleted)
        cluster_reach(run, CLUSTER_POINT_BELOW_START);
    else if (!self->has_read[reset->partition])
        cluster_reach(run, CLUSTER_POINT_RESET_AT_FIRST);
    else if (!cluster_excuse(run, CLUSTER_EXCUSE_RESET, cluster_book_was_lost(partition, reset->old_offset - 1)))
        sim_world_fail(&run->world, "D21: %s is sent from offset %lld of %s-%d to %lld: %s", self->name,
                       (long long)reset->old_offset, topic->name, reset->partition, (long long)reset->new_offset,
                       reset->text);
    if (self->has_read[reset->partition])
        cluster_watch_reset(run);
    self->expected[reset->partition] = reset->new_offset;
}

int64_t cluster_reader_draw_offset(const struct cluster_reader *self, struct stele_prng *prng, int32_t partition)
{
    if (stele_prng_chance(prng, 1, 4))
        return 0;
    return stele_max_i64(self->life->partitions[partition].end_offset - stele_prng_range(prng, 0, 300), 0);
}

void cluster_reader_assign(struct cluster_reader *self, int32_t partition, int64_t offset)
{
    self->expected[partition] = offset;
    self->has_read[partition] = false;
    self->piece_end[partition] = 0;
    self->assigned_us[partition] = sim_world_now_us(&self->run->world);
    memset(self->last_read[partition], 0, sizeof(self->last_read[partition]));
    self->floor[partition] = cluster_replicas_floor(self->run, self->life, partition);
    self->floor_starts[partition] = self->run->world.reached[SIM_POINT_START];
}

void cluster_reader_read(struct cluster_reader *self, const struct stele_record_view *record)
{
    cluster_compaction_check_skipped(self, record->partition, record->offset);
    if (record->offset != self->expected[record->partition])
        sim_world_fail(&self->run->world, "D22: %s read offset %lld of %s-%d, and was at %lld", self->name,
                       (long long)record->offset, self->life->name, record->partition,
                       (long long)self->expected[record->partition]);
    if (record->offset < self->floor[record->partition] &&
        self->floor_starts[record->partition] == self->run->world.reached[SIM_POINT_START])
        sim_world_fail(&self->run->world, "D31: %s read offset %lld of %s-%d, and every replica begins at %lld",
                       self->name, (long long)record->offset, self->life->name, record->partition,
                       (long long)self->floor[record->partition]);
    self->expected[record->partition]++;
    self->has_read[record->partition] = true;
    cluster_tiers_note_final_read(self, record->partition, record->offset);
    cluster_book_read(self->run, self->life, record, self->is_read_committed);
    const struct cluster_keyed *keyed = cluster_book_keyed(&self->life->partitions[record->partition], record->offset);
    if (keyed != NULL)
        self->last_read[record->partition][keyed->key] = record->offset + 1;
}

void cluster_reader_end(struct cluster_reader *self, int32_t partition, int64_t end_offset)
{
    if (self->life->partitions[partition].start_offset >= end_offset)
        return;
    cluster_compaction_check_skipped(self, partition, end_offset);
    if (self->expected[partition] < end_offset)
        sim_world_fail(&self->run->world, "D22: %s read %s-%d up to %lld, and there is more", self->name,
                       self->life->name, partition, (long long)self->expected[partition]);
}
