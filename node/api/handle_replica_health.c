/* ReplicaHealth: the call visits each data shard, which adds its replicas. */
#include "node/api/services.h"
#include "node/partition/partitions.h"
#include "storage/inspect/recent_growth.h"

#include <stdio.h>
#include <string.h>

struct tour {
    struct stele_visit visit;
    struct stele_status_walk walk;
    struct stele_server_call *call; /* its arena is ours until the visit is done */
    struct stele_replica_health *replicas;
    size_t count, capacity;
    bool has_no_memory;
};

static void describe_log(const struct stele_log *log, int64_t recent_ms, struct stele_replica_health *out)
{
    const struct stele_log_config *config = stele_log_config(log);
    const struct stele_log_growth growth = stele_log_recent_growth(log, recent_ms);
    out->is_open = true;
    out->log_start_offset = stele_log_start_offset(log);
    out->deleted_tail_offsets = out->log_start_offset - stele_log_deleted_records_end(log);
    out->log_end_offset = stele_log_end_offset(log);
    out->bytes = stele_log_bytes(log);
    out->segments = stele_log_segment_count(log);
    /* Recovery puts an empty segment in the place of missing first ones. */
    out->has_lost_files = stele_log_damaged_count(log) > 0 && stele_log_segment(log, 0)->bytes == 0 &&
                          stele_log_damaged(log, 0)->segment_base == stele_log_segment(log, 0)->base_offset;
    out->recent_ms = growth.period_ms;
    out->recent_bytes = growth.bytes;
    out->recent_segments = growth.segments;
    out->is_deleting = config->cleanup_delete;
    out->is_compacted = config->cleanup_compact;
    out->retention_ms = config->retention_ms;
    out->retention_bytes = config->retention_bytes;
    out->segment_ms = config->segment_ms;
    out->segment_bytes = config->segment_bytes;
    out->segment_index_bytes = config->segment_index_bytes;
    out->index_interval_bytes = config->index_interval_bytes;
}

static bool reserve_replica(struct tour *tour)
{
    if (tour->count < tour->capacity)
        return true;
    const size_t capacity = tour->capacity + tour->capacity / 8 + 16;
    struct stele_replica_health *grown =
        stele_mem_resize(tour->call->shard->node->mem, STELE_MEM_REQUEST, tour->replicas, capacity * sizeof(*grown));
    if (grown == NULL)
        return false;
    tour->replicas = grown;
    tour->capacity = capacity;
    return true;
}

static void describe_blocker(struct tour *tour, const struct stele_partition_status *partition,
                             struct stele_replica_health *out)
{
    struct stele_active_producer *blocker = stele_arena_alloc(&tour->call->arena, sizeof(*blocker));
    if (blocker == NULL) {
        tour->has_no_memory = true;
        return;
    }
    *blocker = stele_active_producer_of(&partition->blocker);
    out->blockers = blocker;
    out->blocker_count = 1;
    out->blocked_ms = partition->blocked_ms;
}

static void describe_tier(struct tour *tour, const struct stele_partition_status *partition,
                          struct stele_replica_health *out)
{
    out->tiers = stele_tier_status_copy(&tour->call->arena, &partition->tier);
    out->tier_count = out->tiers != NULL;
    tour->has_no_memory = tour->has_no_memory || out->tiers == NULL;
    if (partition->tier.is_tiered && partition->tier.start_offset < out->log_start_offset) {
        out->log_start_offset = partition->tier.start_offset;
        out->deleted_tail_offsets = 0;
    }
}

static void describe_fault(const struct tour *tour, struct stele_replica_health *out)
{
    const struct stele_node_options *options = &tour->call->shard->node->options;
    char name[STELE_TOPIC_NAME_MAX + 16];
    if (options->disk_faults == NULL || out->directory < 0)
        return;
    (void)snprintf(name, sizeof(name), "%s-%d", out->topic, (int)out->partition);
    out->fault_count = options->disk_faults(options->arg, out->directory, name, &tour->call->arena, &out->faults);
}

static void add_replica(void *arg, const struct stele_partition_status *partition)
{
    struct tour *tour = arg;
    const char *topic = tour->count > 0 ? tour->replicas[tour->count - 1].topic : "";
    if (partition->state == STELE_PARTITION_REMOVED || tour->has_no_memory)
        return;
    if (strcmp(topic, partition->topic) != 0)
        topic = stele_arena_string(&tour->call->arena, partition->topic, strlen(partition->topic));
    if (topic == NULL || !reserve_replica(tour)) {
        tour->has_no_memory = true;
        return;
    }
    struct stele_replica_health *out = &tour->replicas[tour->count++];
    *out = (struct stele_replica_health){.topic = topic,
                                         .partition = partition->key.number,
                                         .directory = partition->dir,
                                         .is_offline = partition->state == STELE_PARTITION_OFFLINE,
                                         .is_damaged = partition->is_damaged,
                                         .is_uncleanable = partition->is_uncleanable && !partition->is_damaged,
                                         .min_isr =
                                             partition->leader != NULL ? stele_leader_min_isr(partition->leader) : 0,
                                         .retention_ms = -1,
                                         .retention_bytes = -1};
    if (partition->state == STELE_PARTITION_OPEN && partition->log != NULL)
        describe_log(partition->log, tour->call->request.body.replica_health.recent_ms, out);
    if (out->is_offline)
        describe_fault(tour, out);
    if (partition->has_tier)
        describe_tier(tour, partition, out);
    if (partition->is_blocked)
        describe_blocker(tour, partition, out);
}

static void add_shard(struct stele_visit *visit, struct stele_shard *shard)
{
    struct tour *tour = STELE_CONTAINER_OF(visit, struct tour, visit);
    stele_partitions_visit(&tour->walk, visit, shard, add_replica, tour);
}

static void came_home(struct stele_visit *visit)
{
    struct tour *tour = STELE_CONTAINER_OF(visit, struct tour, visit);
    tour->call->response.body.replica_health =
        tour->has_no_memory
            ? (struct stele_replica_health_response){.err = STELE_NO_MEMORY}
            : (struct stele_replica_health_response){.replicas = tour->replicas, .replica_count = tour->count};
    stele_server_call_charge(tour->call, tour->capacity * sizeof(*tour->replicas));
    stele_server_call_done(tour->call);
}

static void release(struct stele_server_call *call)
{
    stele_mem_free(call->shard->node->mem, ((struct tour *)call->state)->replicas);
}

void stele_handle_replica_health(struct stele_server_call *call)
{
    struct tour *tour = stele_arena_alloc(&call->arena, sizeof(*tour));
    if (tour == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    *tour = (struct tour){.visit = {.home = call->shard, .each = add_shard, .done = came_home, .waits = true},
                          .call = call};
    call->state = tour;
    call->release = release;
    stele_visit_begin(&tour->visit);
}
