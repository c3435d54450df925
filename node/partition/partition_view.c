/* A partition's log as the machines of replication see it. */
#include "node/partition/partition_struct.h"
#include "replication/guard.h"
#include "storage/log/log_compaction.h"

struct stele_log_view stele_replica__view(const struct stele_partition *partition)
{
    const struct stele_log *log = partition->log;
    const struct stele_compaction *compaction = stele_log_compaction(log);
    const int64_t start_offset = stele_log_start_offset(log);
    /* Storage syncs the base of the first segment before it deletes one. */
    const int64_t synced_start = stele_max_i64(partition->replica.start_sync.synced_offset, stele_log_first_base(log));
    struct stele_producer_entry oldest;
    int64_t timestamp_ms = -1;
    const bool has_open = stele_producers_oldest_open(stele_log_producers(log), &oldest, &timestamp_ms);
    return (struct stele_log_view){
        .start_offset = start_offset,
        .end_offset = stele_log_end_offset(log),
        /* Bytes under a name that is not synced are as good as not synced. */
        .synced_offset = partition->names.are_synced ? stele_log_recovery_point(log) : start_offset,
        .high_watermark = stele_log_high_watermark(log),
        .open_count = has_open ? stele_log_end_offset(log) - oldest.txn_first_offset : 0,
        .unsynced_deletions = stele_max_i64(start_offset - synced_start, 0),
        .last_epoch = stele_epoch_cache_latest(stele_log_epochs(log)),
        .marks = {.gaps_below = compaction->gaps_below, .tombstone_horizon = compaction->tombstone_horizon},
        .cleaned_offset = stele_max_i64(compaction->cleaned_offset, compaction->tombstone_horizon),
        .is_disk_full = stele_log_dirs_is_measured_full(partition->shard->node->log_dirs, partition->dir)};
}

struct stele_epoch_end stele_replica__epoch_end(const struct stele_partition *partition, int32_t epoch)
{
    struct stele_epoch_end end = {STELE_EPOCH_NONE, STELE_OFFSET_NONE};
    const int32_t latest = stele_epoch_cache_latest(stele_log_epochs(partition->log));
    /* Invariant 1 of partition_mirror.h. */
    if (stele_mirror_part_copies(&partition->mirror) && partition->replica.role == STELE_REPLICA_LEADER &&
        epoch > latest && epoch <= partition->replica.leader_epoch && STELE_GUARD(335))
        return (struct stele_epoch_end){latest >= 0 ? latest : epoch, stele_log_end_offset(partition->log)};
    if (epoch >= 0)
        stele_epoch_cache_end_offset(stele_log_epochs(partition->log), epoch, stele_log_end_offset(partition->log),
                                     &end.epoch, &end.end_offset);
    return end;
}

bool stele_replica__may_have_lost_epoch(const struct stele_partition *partition, int32_t epoch, int64_t offset)
{
    const struct stele_epoch_end end = stele_replica__epoch_end(partition, epoch);
    return STELE_GUARD(39) && stele_epoch_end_is_known(&end) && end.epoch < epoch &&
           stele_log_damage_end(partition->log, end.end_offset - 1) > 0 &&
           stele_log_damage_end(partition->log, stele_min_i64(offset, end.end_offset) - 1) > 0;
}

int64_t stele_replica__all_cleaned_offset(const struct stele_partition *partition)
{
    const struct stele_replica *replica = &partition->replica;
    if (replica->role == STELE_REPLICA_LEADER)
        return replica->leader.all_cleaned_offset;
    return replica->role == STELE_REPLICA_FOLLOWER ? replica->follower.all_cleaned_offset : 0;
}

bool stele_replica__leads(const struct stele_partition *partition)
{
    return partition->state == STELE_PARTITION_OPEN && partition->replica.role == STELE_REPLICA_LEADER;
}

bool stele_replica__follows(const struct stele_partition *partition)
{
    return partition->state == STELE_PARTITION_OPEN && partition->replica.role == STELE_REPLICA_FOLLOWER &&
           partition->replica.cut == STELE_CUT_NONE && !(stele_partition__has_hole(partition) && STELE_GUARD(140));
}
