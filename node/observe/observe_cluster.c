/* What a node tells of replication and of the cluster, as it knows it. */
#include "node/backup/snapshot_uploader.h"
#include "node/observe/observe.h"
#include "node/partition/slow_links.h"
#include "verdict/replicas.h"

#include <stdio.h>

/* NULL: there are as many as may be. */
static struct stele_peer_view *peer_of(struct stele_observation *observation, int32_t node_id)
{
    for (int i = 0; i < observation->peer_count; i++) {
        if (observation->peers[i].node_id == node_id)
            return &observation->peers[i];
    }
    if (observation->peer_count == STELE_PEER_VIEWS_MAX)
        return NULL;
    struct stele_peer_view *peer = &observation->peers[observation->peer_count++];
    *peer = (struct stele_peer_view){.node_id = node_id,
                                     .fetcher_lag = -1,
                                     .fetcher_partitions = -1,
                                     .quorum_lag = -1,
                                     .tombstones_held = -1,
                                     .is_silent = -1,
                                     .is_slow = -1};
    (void)snprintf(peer->name, sizeof(peer->name), "%d", (int)node_id);
    return peer;
}

static void take_leader(struct stele_views *views, const struct stele_partition_status *partition)
{
    const struct stele_leader *leader = partition->leader;
    int32_t min_isr = stele_leader_min_isr(leader);
    const struct stele_replicas_facts facts = {.replicas = leader->replicas.ids,
                                               .replica_count = (size_t)leader->replicas.count,
                                               .isr = leader->isr.ids,
                                               .isr_count = (size_t)leader->isr.count,
                                               .adding = partition->assignment->adding.ids,
                                               .adding_count = (size_t)partition->assignment->adding.count,
                                               .has_leader = true};
    views->leaders++;
    views->under_replicated += stele_replicas_judge(&facts).is_under_replicated;
    views->under_min_isr += leader->isr.count < min_isr;
    views->at_min_isr += leader->isr.count == min_isr;
    views->reassigning += partition->assignment->adding.count + partition->assignment->removing.count > 0;
}

static void take_cleaning(struct stele_observation *observation, const struct stele_partition_status *partition)
{
    const struct stele_clean_choice *choice = partition->cleaning;
    struct stele_views *views = &observation->views;
    views->compacted++;
    views->cleaner_running += partition->is_cleaning;
    views->cleaner_queued += partition->is_clean_queued;
    views->cleaner_uncleanable += partition->is_uncleanable;
    views->cleaner_dirty_bytes += choice->dirty_bytes;
    views->cleaner_dirty_max = stele_max_i64(views->cleaner_dirty_max, choice->dirty_permille / 10);
    views->cleaner_delay_max =
        stele_max_i64(views->cleaner_delay_max, stele_min_i64(choice->overdue_ms, INT64_MAX / 1000) * 1000);
    if (partition->leader == NULL || choice->held_offset < 0)
        return;
    const struct stele_node_set holders = stele_leader_tombstone_holders(partition->leader, choice->held_offset);
    for (int32_t i = 0; i < holders.count; i++) {
        struct stele_peer_view *peer = peer_of(observation, holders.ids[i]);
        if (peer != NULL)
            peer->tombstones_held = stele_max_i64(peer->tombstones_held, 0) + 1;
    }
}

static void take_tier(struct stele_observation *observation, const struct stele_tier_status *tier)
{
    struct stele_views *views = &observation->views;
    const struct stele_restore_partition facts = {.has_leader = true,
                                                  .start_offset = tier->start_offset,
                                                  .end_offset = tier->end_offset + tier->waiting_offsets,
                                                  .tier = tier,
                                                  .saved_end = tier->end_offset};
    stele_restore_merge(&observation->backup, stele_restore_judge_partition(NULL, &facts));
    views->tier_bytes += tier->bytes;
    views->tier_lag_bytes += tier->waiting_bytes;
    views->tier_lag_time = stele_max_i64(views->tier_lag_time, tier->waiting_ms * 1000);
    views->tier_failing += tier->cause != 0;
}

void stele_observe__replica(struct stele_observation *observation, const struct stele_partition_status *partition)
{
    int32_t leader_id = partition->fetches_from;
    struct stele_peer_view *peer = leader_id != STELE_NO_NODE ? peer_of(observation, leader_id) : NULL;
    observation->views.damaged += partition->is_damaged;
    if (partition->cleaning != NULL)
        take_cleaning(observation, partition);
    if (partition->leader != NULL)
        take_leader(&observation->views, partition);
    if (partition->leader != NULL && partition->has_tier)
        take_tier(observation, &partition->tier);
    if (peer == NULL)
        return;
    int64_t lag = partition->leader_end_offset >= 0 && partition->log != NULL
                      ? stele_max_i64(partition->leader_end_offset - stele_log_end_offset(partition->log), 0)
                      : -1;
    peer->fetcher_partitions = stele_max_i64(peer->fetcher_partitions, 0) + 1;
    peer->fetcher_lag = stele_max_i64(peer->fetcher_lag, lag);
    observation->views.lag_max = stele_max_i64(observation->views.lag_max, lag);
}

static void take_cluster(struct stele_views *views, const struct stele_image *image)
{
    views->topics = stele_image_topic_count(image);
    views->backup_time = image->backup.snapshot_ms * 1000;
    views->other_writer = image->backup.writer_state >= STELE_WRITER_CONTESTED;
    views->cluster_partitions = image->tally.known;
    views->cluster_offline = image->tally.leaderless;
    views->cluster_reassigning = image->tally.reassigning;
    views->cluster_imbalance = image->tally.imbalanced;
    for (const struct stele_image_member *member = image->members; member != NULL; member = member->next) {
        views->cluster_active_nodes += !member->is_fenced;
        views->cluster_fenced_nodes += member->is_fenced;
    }
}

static void take_lag(struct stele_observation *observation, const struct stele_quorum *quorum, int32_t node_id,
                     const struct stele_quorum_progress *progress)
{
    struct stele_peer_view *peer = node_id != quorum->self.node_id ? peer_of(observation, node_id) : NULL;
    if (peer != NULL && progress->synced_offset >= 0)
        peer->quorum_lag = stele_max_i64(quorum->appended_offset - progress->synced_offset, 0);
}

static void take_quorum(struct stele_observation *observation, const struct stele_metadata_log *mlog)
{
    const struct stele_quorum *quorum = &mlog->quorum;
    const struct stele_voters *voters = stele_quorum_voters(quorum);
    struct stele_views *views = &observation->views;
    bool is_leader = quorum->role == STELE_QUORUM_LEADER;
    views->quorum_leader = quorum->election.leader_id;
    views->quorum_epoch = quorum->election.epoch;
    views->quorum_is_leader = is_leader;
    views->quorum_high_watermark = quorum->high_watermark;
    views->quorum_end_offset = quorum->appended_offset;
    views->quorum_applied = mlog->applied_offset;
    views->quorum_voters = voters->count;
    views->quorum_observers = is_leader ? quorum->observer_count : -1;
    for (int32_t i = 0; i < voters->count && is_leader; i++)
        take_lag(observation, quorum, voters->keys[i].node_id, &quorum->voters[i]);
    for (int32_t i = 0; i < quorum->observer_count && is_leader; i++)
        take_lag(observation, quorum, quorum->observers[i].key.node_id, &quorum->observers[i]);
}

static void take_links(struct stele_observation *observation, const struct stele_shard *shard)
{
    for (int i = 0; shard->nodes != NULL && i < shard->nodes->count; i++) {
        const struct stele_node_status *status = &shard->nodes->items[i].status;
        struct stele_peer_view *peer =
            status->node_id != shard->node->node_id ? peer_of(observation, status->node_id) : NULL;
        if (peer != NULL)
            peer->is_silent = !stele_reach_works(status->link);
    }
}

void stele_observe__fetchers(struct stele_observation *observation, const struct stele_shard *shard)
{
    for (int i = 0; shard->nodes != NULL && i < shard->nodes->count; i++) {
        const int32_t node_id = shard->nodes->items[i].status.node_id;
        struct stele_peer_view *peer = node_id != shard->node->node_id ? peer_of(observation, node_id) : NULL;
        if (peer != NULL)
            peer->is_slow = peer->is_slow > 0 || stele_replica_fetchers_is_slow(shard, node_id);
    }
}

static void take_backup(struct stele_observation *observation)
{
    const struct stele_active *active = observation->active;
    const bool is_serving = active->node->phase == STELE_PHASE_SERVING;
    if (active->node->options.bucket == NULL || (is_serving && !stele_bucket_round_backs_up(active)))
        observation->backup.cause = STELE_RESTORE_NOT_ENABLED;
    else if (!is_serving || observation->views.quorum_lost || observation->views.quorum_leader == STELE_NO_NODE)
        observation->backup = stele_restore_judge_controller(NULL);
    else if (active->is_active && observation->uploader != NULL)
        observation->backup = stele_snapshot_uploader_judge(observation->uploader);
}

void stele_observe__cluster(struct stele_observation *observation)
{
    const struct stele_active *active = observation->active;
    struct stele_views *views = &observation->views;
    if (active->node->phase == STELE_PHASE_SERVING)
        take_cluster(views, &active->mlog->image);
    struct stele_clock_reading clock = stele_node_clock(active->node, active->shard->env);
    views->clock_suspended = !clock.is_trusted;
    views->clock_skew = stele_min_i64(stele_max_i64(clock.skew_ms, -clock.skew_ms), INT64_MAX / 1000) * 1000;
    views->quorum_lost = stele_quorum_loss_is_reported(&active->node->quorum_loss);
    views->quorum_missing = views->quorum_lost ? active->node->quorum_loss.missing_count : 0;
    views->active_controller = active->is_active;
    views->quorum_leader = STELE_NO_NODE;
    take_links(observation, active->shard);
    if (active->mlog->is_running)
        take_quorum(observation, active->mlog);
    take_backup(observation);
}
