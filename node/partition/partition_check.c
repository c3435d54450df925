/* The invariants of partition_life.h. */
#include "base/check.h"
#include "node/partition/partition_struct.h"

static void check_log(const struct stele_partition *partition)
{
    const enum stele_partition_life state = partition->state;
    const struct stele_log *log = partition->log;
    STELE_ASSERT(log != NULL || (state != STELE_PARTITION_OPEN && state != STELE_PARTITION_DRAINING));
    STELE_ASSERT(log == NULL || state != STELE_PARTITION_OPENING);
    STELE_ASSERT(state >= STELE_PARTITION_OFFLINE || partition->points.are_frozen == (state != STELE_PARTITION_OPEN));
    if (log == NULL || stele_log_is_failed(log))
        return;
    STELE_ASSERT(stele_log_start_offset(log) <= stele_log_high_watermark(log));
    STELE_ASSERT(stele_log_high_watermark(log) <= stele_log_end_offset(log));
}

static void check_holder(const struct stele_partition *partition)
{
    const struct stele_owner *owner = &partition->owner;
    STELE_ASSERT((owner->holder == STELE_HOLDER_CLEANER) == (partition->cleaning.pass != NULL));
    STELE_ASSERT((owner->holder == STELE_HOLDER_CUT) ==
                 (partition->truncation.op != NULL || partition->replica.marks_update != NULL));
    STELE_ASSERT(owner->holder != STELE_HOLDER_MOVER || partition->mover != NULL);
    STELE_ASSERT(owner->job_count >= (owner->holder != STELE_HOLDER_NONE) + (partition->flush.running != NULL) +
                                         (partition->mover != NULL));
}

static void check_open(const struct stele_partition *partition)
{
    const struct stele_replica *replica = &partition->replica;
    const bool is_held = stele_partition__is_held(partition), leads = replica->role == STELE_REPLICA_LEADER;
    STELE_ASSERT(!stele_log_is_failed(partition->log));
    STELE_ASSERT(!partition->flush.is_wanted || partition->flush.running != NULL || is_held);
    STELE_ASSERT(replica->role == STELE_REPLICA_NONE ||
                 leads == (replica->leader_id == partition->shard->node->node_id));
    STELE_ASSERT(leads == replica->leader.is_leading);
    STELE_ASSERT(!leads || replica->leader.leader_epoch == replica->leader_epoch);
    STELE_ASSERT(!leads || replica->leader.high_watermark <= stele_log_high_watermark(partition->log));
    STELE_ASSERT(replica->role != STELE_REPLICA_FOLLOWER || !stele_partition__has_hole(partition) || is_held ||
                 replica->state.leader_id == partition->shard->node->node_id);
    STELE_ASSERT(!partition->quarantine.is_incomplete);
    STELE_ASSERT(!stele_partition__is_refetching(partition) ||
                 (partition->mover == NULL && partition->quarantine.is_damaged));
}

void stele_partition_check(const struct stele_partition *partition)
{
    const struct stele_waiters *waiters = &partition->waiters;
    check_log(partition);
    check_holder(partition);
    stele_txns_check(partition);
    STELE_ASSERT(partition->replica.line == NULL || partition->replica.role == STELE_REPLICA_FOLLOWER);
    if (partition->owner.events != 0)
        return;
    STELE_ASSERT(stele_partition__unreported(partition) == 0);
    if (partition->state == STELE_PARTITION_OPEN) {
        check_open(partition);
        return;
    }
    STELE_ASSERT(partition->replica.role == STELE_REPLICA_NONE);
    STELE_ASSERT(stele_list_is_empty(&waiters->acks) && stele_list_is_empty(&waiters->written_acks));
    STELE_ASSERT(stele_list_is_empty(&waiters->trims) && stele_list_is_empty(&waiters->reads));
}
