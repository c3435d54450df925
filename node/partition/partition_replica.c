/* The role that the metadata gives a partition. Invariants: partition_replica.h. */
#include "node/partition/partition_replica.h"

#include "base/guard.h"
#include "node/partition/partition_integrity.h"
#include "node/partition/partition_struct.h"
#include "node/partition/replica_fetcher.h"
#include "node/partition/replica_session.h"
#include "replication/mirror.h"

#include <string.h>

/* The setting covers committed offsets as it does any other record. */
static bool flushes_before_ack(const struct stele_partition *partition)
{
    return partition->config.flush_before_ack &&
           (STELE_GUARD(540) || strcmp(partition->topic, STELE_OFFSETS_TOPIC_NAME) != 0);
}

static struct stele_leader_settings leader_settings(const struct stele_partition *partition)
{
    return (struct stele_leader_settings){.min_insync_replicas = partition->config.min_insync_replicas,
                                          .replica_lag_ms = partition->shard->node->limits.replica_lag_ms,
                                          .handover_wait_ms = partition->shard->node->limits.handover_wait_ms,
                                          .is_flush_before_ack = flushes_before_ack(partition)};
}

static struct stele_follower_settings follower_settings(const struct stele_partition *partition)
{
    return (struct stele_follower_settings){.fetch_backoff_ms = partition->shard->node->limits.replica_fetch_backoff_ms,
                                            .is_flush_before_ack = flushes_before_ack(partition)};
}

static bool is_old(const struct stele_replica *replica, const struct stele_partition_state *state)
{
    return state->leader_epoch < replica->leader_epoch ||
           (state->leader_epoch == replica->leader_epoch && state->partition_epoch < replica->partition_epoch);
}

/* True: the state is taken when the log has the marks with which it may lead. */
static bool awaits_marks(struct stele_partition *partition, const struct stele_partition_state *state)
{
    if (state->leader_id != partition->shard->node->node_id || is_old(&partition->replica, state))
        return false;
    const struct stele_log_view view = stele_replica__view(partition);
    const struct stele_compaction_marks marks = stele_compaction_marks_to_lead(&view);
    if (stele_compaction_marks_equal(&marks, &view.marks))
        return false;
    stele_replica__await_marks(partition, &marks);
    return true;
}

static void give_up_role(struct stele_partition *partition)
{
    if (partition->replica.role == STELE_REPLICA_LEADER)
        stele_replica__resign(partition);
    stele_replica__unfollow(partition);
    partition->replica.role = STELE_REPLICA_NONE;
}

/* True: the state is taken when the log is truncated. Invariant 2 of partition_mirror.h. */
static bool awaits_truncation(struct stele_partition *partition, const struct stele_partition_state *state)
{
    if (state->mirror_state != STELE_MIRROR_TRUNCATING || state->leader_id != partition->shard->node->node_id ||
        is_old(&partition->replica, state))
        return false;
    const struct stele_log_view log = stele_replica__view(partition);
    const int64_t offset = stele_copy_next_truncation(&log, state->mirror_offset);
    if (offset >= log.end_offset)
        return false;
    give_up_role(partition);
    stele_trace(partition->shard->env, STELE_TRACE_MIRROR_TRUNCATED, partition->name, NULL, offset, log.end_offset, 0);
    stele_replica__begin_cut(partition, offset > log.start_offset ? STELE_CUT_TRUNCATE : STELE_CUT_RESTART, offset);
    return true;
}

/* True: the state is taken when the log has restarted. Invariant 3 of partition_tier.h. */
static bool awaits_tier(struct stele_partition *partition, const struct stele_partition_state *state)
{
    const struct stele_tier_record *tier = stele_partition__tier(partition);
    if (state->leader_id != partition->shard->node->node_id || is_old(&partition->replica, state) ||
        state->mirror_state == STELE_MIRROR_TRUNCATING ||
        (partition->replica.role == STELE_REPLICA_LEADER && state->leader_epoch == partition->replica.leader_epoch) ||
        !stele_partition__diverges_from_tier(partition, state))
        return false;
    if (!tier->is_tiered) {
        stele_partition__outdate_backup(partition);
        return false;
    }
    give_up_role(partition);
    stele_trace(partition->shard->env, STELE_TRACE_TIER_RESTARTED, partition->name, NULL, tier->end_offset,
                stele_log_end_offset(partition->log), 0);
    stele_replica__begin_cut(partition, STELE_CUT_RESTART, tier->end_offset);
    return true;
}

void stele_replica__take_state(struct stele_partition *partition)
{
    struct stele_replica *replica = &partition->replica;
    const struct stele_partition_state *state = &replica->state;
    if (!replica->has_state || partition->state != STELE_PARTITION_OPEN || replica->cut != STELE_CUT_NONE ||
        stele_partition__is_held(partition))
        return;
    stele_partition__hold_tier(partition); /* before the log can restart */
    if (awaits_truncation(partition, state) || awaits_tier(partition, state) || awaits_marks(partition, state))
        return;
    replica->has_state = false;
    if (is_old(replica, state))
        return;
    replica->leader_id = state->leader_id;
    replica->leader_epoch = state->leader_epoch;
    replica->partition_epoch = state->partition_epoch;
    replica->replica_count = state->replicas.count;
    stele_integrity_settle_loss(partition);
    stele_partition__take_mirror_state(partition, state);
    stele_log_set_following(partition->log, state->leader_id != partition->shard->node->node_id);
    if (state->leader_id != partition->shard->node->node_id) {
        if (replica->role == STELE_REPLICA_LEADER)
            stele_replica__resign(partition);
        replica->role = STELE_REPLICA_FOLLOWER;
        stele_txns_follow(partition);
        stele_replica__follow(partition, state);
    } else {
        stele_replica__unfollow(partition);
        if (replica->role != STELE_REPLICA_LEADER)
            partition->txns.lead_ms = stele_env_mono_ms(partition->shard->env);
        stele_replica__lead(partition, state);
        stele_refetch_look(partition);
    }
    stele_partition__wake_reads(partition); /* that were parked in another role or epoch */
}

static void reset_machines(struct stele_partition *partition)
{
    struct stele_replica *replica = &partition->replica;
    const struct stele_leader_settings lead_by = leader_settings(partition);
    const struct stele_follower_settings follow_by = follower_settings(partition);
    stele_leader_init(&replica->leader, partition->shard->node->node_id, -1, &lead_by);
    stele_follower_init(&replica->follower, partition->shard->node->node_id, &follow_by);
    replica->role = STELE_REPLICA_NONE;
    replica->mark_count = 0;
    replica->is_agreed = replica->awaits_flush = false;
    replica->leader_end_offset = replica->doubted_offset = -1;
    replica->has_state = true; /* the one that it had, unless another comes */
}

void stele_replica__init(struct stele_partition *partition, const struct stele_partition_state *first)
{
    struct stele_replica *replica = &partition->replica;
    replica->leader_id = STELE_NO_NODE;
    replica->leader_epoch = replica->partition_epoch = replica->kept_epoch = -1;
    replica->replica_count = first->replicas.count;
    replica->state = *first;
    reset_machines(partition);
    stele_replica__init_leading(partition);
    stele_replica__init_following(partition);
}

void stele_replica__end(struct stele_partition *partition)
{
    if (partition->replica.role == STELE_REPLICA_LEADER)
        stele_replica__resign(partition);
    stele_replica__unfollow(partition); /* also without a role, marks may wait */
    reset_machines(partition);
    stele_partition__take_mirror_state(partition, NULL);
    if (partition->state == STELE_PARTITION_REMOVED)
        stele_replica_watchers_part(partition);
    else
        stele_replica_watchers_wake(partition);
}

void stele_partition__advance(struct stele_partition *partition)
{
    stele_replica__follow_synced(partition);
    stele_replica__lead_advance(partition);
}

void stele_replica__configured(struct stele_partition *partition)
{
    stele_replica__lead_configured(partition, leader_settings(partition));
    stele_replica__follow_configured(partition, follower_settings(partition));
}
