#include "node/partition/internal_log.h"

#include "node/partition/partition_struct.h"
#include "storage/dirs/log_dirs.h"
#include "storage/log/log_compaction.h"

#include <string.h>

struct stele_internal_log stele_internal_log_of(const struct stele_shard *shard, const struct stele_partition_key *key)
{
    const struct stele_partition *partition = stele_partition_find(shard, key);
    if (partition == NULL || partition->state != STELE_PARTITION_OPEN ||
        partition->replica.role != STELE_REPLICA_LEADER || stele_leader_is_stranded(&partition->replica.leader))
        return (struct stele_internal_log){.leader_epoch = -1};
    const struct stele_leader *leader = &partition->replica.leader;
    return (struct stele_internal_log){.leader_epoch = leader->leader_epoch,
                                       .unclean_epoch = partition->replica.state.unclean_epoch,
                                       .start_offset = stele_log_start_offset(partition->log),
                                       .end_offset = stele_log_end_offset(partition->log),
                                       .gaps_below = stele_log_compaction(partition->log)->gaps_below,
                                       .rewrites = partition->generation + stele_log_cut_count(partition->log),
                                       .is_under_min_isr = stele_leader_admits(leader, -1) != STELE_OK,
                                       .is_disk_full =
                                           stele_log_dirs_is_full(shard->node->log_dirs, partition->dir) ||
                                           stele_leader_blocking_follower(&partition->replica.leader) != STELE_NO_NODE};
}

bool stele_internal_log_is_of(const struct stele_shard *shard, const struct stele_partition_key *key, const char *topic)
{
    const struct stele_partition *partition = stele_partition_find(shard, key);
    return partition != NULL && strcmp(partition->topic, topic) == 0;
}

struct stele_producer_entry stele_internal_log_producer(const struct stele_shard *shard,
                                                        const struct stele_partition_key *key, int64_t producer_id)
{
    const struct stele_partition *partition = stele_partition_find(shard, key);
    if (partition != NULL && partition->state == STELE_PARTITION_OPEN)
        return stele_producers_get(stele_log_producers(partition->log), producer_id);
    return (struct stele_producer_entry){.producer_id = producer_id,
                                         .producer_epoch = -1,
                                         .last_sequence = -1,
                                         .last_offset = -1,
                                         .coordinator_epoch = -1,
                                         .txn_first_offset = -1};
}

void stele_internal_log_hold(struct stele_shard *shard, const struct stele_partition_key *key, bool is_held)
{
    struct stele_partition *partition = stele_partition_find(shard, key);
    if (partition != NULL)
        stele_partition__hold_cleaning(partition, is_held);
}
