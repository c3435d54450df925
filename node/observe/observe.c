#include "node/observe/observe.h"

#include "base/check.h"
#include "base/sort.h"
#include "node/core/context.h"
#include "node/core/route.h"
#include "node/net/key_sets.h"
#include "node/net/session.h"
#include "node/net/token_names.h"
#include "node/partition/partitions.h"
#include "node/partition/scrubber.h"
#include "storage/journal/journal.h"

#include <stdio.h>
#include <string.h>

/* Requests. */

static int slot_of(enum stele_api api)
{
    static const enum stele_api apis[] = {
#define STELE_API(key, name, stem, version_min, version_max, ...) STELE_API_##name,
#include "proto/api.def"
#undef STELE_API
    };
    _Static_assert(STELE_ARRAY_LEN(apis) <= STELE_METRIC_SLOTS, "a slot for every api");
    int slot = 0;
    while (apis[slot] != api)
        slot++;
    return slot;
}

void stele_observe_request(struct stele_server_call *call)
{
    call->is_understood = true;
    STELE_METRIC_ADD(call->shard->env->metrics, requests[slot_of(call->request.header.api)], 1);
}

static void set_name(char out[STELE_SLOW_NAME_BYTES], const char *name)
{
    size_t bytes = name == NULL ? 0 : stele_min_size(strlen(name), STELE_SLOW_NAME_BYTES - 1);
    if (bytes > 0)
        memcpy(out, name, bytes);
    out[bytes] = 0;
}

static void note_slow(struct stele_server_call *call, int64_t total_us, int64_t now_us)
{
    struct stele_shard *shard = call->shard;
    struct stele_slow_entry entry = {.time_ms = stele_env_wall_ms(shard->env) - (now_us - call->came_us) / 1000,
                                     .api = call->request.header.api,
                                     .stages = call->stages,
                                     .total_us = total_us,
                                     .reply_us = now_us - call->done_us,
                                     .bytes = (int64_t)(call->frame->count + call->piece_bytes)};
    set_name(entry.client_id, call->request.header.client_id);
    set_name(entry.peer, call->session->conn != NULL ? shard->net->ops->peer(call->session->conn) : "");
    stele_slowlog_note(shard->slowlog, &entry);
}

void stele_observe_answer(struct stele_server_call *call)
{
    struct stele_shard *shard = call->shard;
    struct stele_metrics *metrics = shard->env->metrics;
    if (!call->is_understood)
        return; /* it is of no api; the connection is counted as refused */
    int64_t now_us = stele_env_mono_us(shard->env);
    int64_t total_us = now_us - call->came_us - call->stages.wait_us;
    STELE_METRIC_OBSERVE(metrics, request_total, total_us);
    STELE_METRIC_OBSERVE(metrics, request_reply, now_us - call->done_us);
    if (call->close_why != NULL || (!call->has_no_answer && stele_response_has_error(&call->response)))
        STELE_METRIC_ADD(metrics, request_errors[slot_of(call->request.header.api)], 1);
    shard->slowlog->threshold_us = shard->node->limits.slow_us; /* it may have changed */
    if (total_us > shard->slowlog->threshold_us)
        STELE_METRIC_ADD(metrics, slow_requests, 1);
    if (stele_slowlog_wants(shard->slowlog, total_us))
        note_slow(call, total_us, now_us);
}

/* The tour. */

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wswitch-enum"

static struct stele_topic_view *topic_find(const struct stele_observation *observation, const char *name)
{
    struct stele_topic_view *topic = NULL;
    HASH_FIND_STR(observation->topics, name, topic);
    return topic;
}

static bool topic_add(struct stele_observation *observation, struct stele_topic_view *topic)
{
    struct stele_mem *uthash_mem = observation->home->node->mem;
    HASH_ADD_KEYPTR(hh, observation->topics, topic->name, strlen(topic->name), topic);
    return topic->hh.tbl != NULL;
}

static void topics_free(struct stele_observation *observation)
{
    struct stele_mem *uthash_mem = observation->home->node->mem;
    struct stele_topic_view *topic, *next;
    HASH_ITER(hh, observation->topics, topic, next)
    {
        HASH_DEL(observation->topics, topic);
        stele_mem_free(uthash_mem, topic);
    }
}

static int topic_count(const struct stele_observation *observation)
{
    return (int)HASH_COUNT(observation->topics);
}

#pragma GCC diagnostic pop

/* NULL: there are as many as may be, or memory ran out. */
static struct stele_topic_view *topic_of(struct stele_observation *observation, const char *name)
{
    struct stele_mem *mem = observation->home->node->mem;
    struct stele_topic_view *topic = topic_find(observation, name);
    if (topic != NULL || topic_count(observation) >= observation->topics_max)
        return topic;
    size_t bytes = strlen(name) + 1;
    topic = stele_mem_alloc(mem, STELE_MEM_NODE, sizeof(*topic) + bytes);
    if (topic != NULL)
        memcpy(topic->name, name, bytes);
    if (topic == NULL || !topic_add(observation, topic)) {
        observation->err = STELE_NO_MEMORY;
        stele_mem_free(mem, topic);
        return NULL;
    }
    return topic;
}

static void take_blocked(struct stele_observation *observation, const struct stele_partition_status *partition)
{
    const int64_t blocked_us = stele_min_i64(partition->blocked_ms, INT64_MAX / 1000) * 1000;
    struct stele_blocked_view *view = observation->blocked;
    if (observation->blocked_count < STELE_BLOCKED_VIEWS_MAX) {
        view += observation->blocked_count++;
    } else {
        for (int i = 1; i < STELE_BLOCKED_VIEWS_MAX; i++)
            view = observation->blocked[i].blocked_us < view->blocked_us ? &observation->blocked[i] : view;
        if (view->blocked_us >= blocked_us)
            return;
    }
    view->blocked_us = blocked_us;
    (void)snprintf(view->name, sizeof(view->name), "%s-%d", partition->topic, (int)partition->key.number);
}

static void take_partition(void *arg, const struct stele_partition_status *partition)
{
    struct stele_observation *observation = arg;
    struct stele_views *views = &observation->views;
    struct stele_topic_view *topic = observation->topics_max > 0 ? topic_of(observation, partition->topic) : NULL;
    views->partitions++;
    views->partitions_offline += partition->state == STELE_PARTITION_OFFLINE;
    views->partitions_opening += partition->state == STELE_PARTITION_OPENING ||
                                 partition->state == STELE_PARTITION_DRAINING ||
                                 partition->state == STELE_PARTITION_QUARANTINED;
    views->produce_waiters += partition->produce_waiters;
    views->fetch_waiters += partition->fetch_waiters;
    stele_observe__replica(observation, partition);
    if (partition->is_blocked)
        take_blocked(observation, partition);
    if (partition->dir < observation->directory_count)
        observation->directories[partition->dir].partitions++;
    if (topic != NULL)
        topic->partitions++;
    if (partition->log == NULL)
        return;
    int64_t bytes = stele_log_bytes(partition->log) + stele_log_aside(partition->log)->bytes,
            segments = stele_log_segment_count(partition->log);
    views->log_bytes += bytes;
    views->log_segments += segments;
    if (topic != NULL) {
        topic->bytes += bytes;
        topic->segments += segments;
        topic->offsets += stele_log_end_offset(partition->log);
    }
}

static void take_slow(struct stele_observation *observation, const struct stele_shard *shard)
{
    enum { MOST = STELE_SLOW_SLOWEST + STELE_SLOW_RECENT };
    size_t count = (size_t)observation->slow_count + MOST;
    struct stele_slow_entry *grown = stele_mem_resize(observation->home->node->mem, STELE_MEM_NODE, observation->slow,
                                                      count * sizeof(*observation->slow));
    if (grown == NULL) {
        observation->err = STELE_NO_MEMORY;
        return;
    }
    observation->slow = grown;
    observation->slow_count += stele_slowlog_read(shard->slowlog, grown + observation->slow_count);
}

static void take_scrubber(struct stele_views *views, const struct stele_shard *shard)
{
    const struct stele_scrub_status status = stele_scrubber_status(shard);
    views->scrub_passes =
        shard->index == STELE_SHARD_DATA ? status.passes : stele_min_i64(views->scrub_passes, status.passes);
    views->scrub_age = stele_max_i64(views->scrub_age, stele_env_mono_us(shard->env) - status.completed_us);
}

static void take_data(struct stele_observation *observation, struct stele_shard *shard)
{
    struct stele_views *views = &observation->views;
    views->connections += shard->session_count;
    views->cold_reading += shard->cold_bytes;
    for (struct stele_list *at = shard->sessions.next; at != &shard->sessions; at = at->next)
        views->requests_open += STELE_CONTAINER_OF(at, struct stele_session, link)->call_count;
    views->fetch_waiters += shard->idle_waiters;
    stele_observe__groups(observation, shard);
    stele_observe__transactions(observation, shard);
    stele_observe__fetchers(observation, shard);
    stele_observe__mirrors(observation, shard);
    take_scrubber(views, shard);
    if (observation->with_slow)
        take_slow(observation, shard);
}

static void take_host(struct stele_observation *observation, const struct stele_node_context *node)
{
    struct stele_views *views = &observation->views;
    struct stele_host_stats stats = {.resident_bytes = -1,
                                     .anonymous_bytes = -1,
                                     .peak_bytes = -1,
                                     .page_cache_bytes = -1,
                                     .page_cache_bytes_max = -1,
                                     .descriptors = -1,
                                     .descriptors_max = -1,
                                     .client_descriptors = -1,
                                     .client_descriptors_max = -1,
                                     .cpu_us = -1,
                                     .cpus = -1,
                                     .shard_cpu_max_percent = -1,
                                     .shard_cpu_mean_percent = -1,
                                     .process_id = -1};
    if (node->options.host_stats != NULL)
        node->options.host_stats(node->options.arg, &stats);
    views->process_resident = stats.resident_bytes;
    views->process_anonymous = stats.anonymous_bytes;
    views->process_peak = stats.peak_bytes;
    views->page_cache = stats.page_cache_bytes;
    views->process_descriptors = stats.descriptors;
    views->process_cpu = stats.cpu_us;
    views->process_cpus = stats.cpus;
    views->shard_cpu_max = stats.shard_cpu_max_percent;
    views->shard_cpu_mean = stats.shard_cpu_mean_percent;
    views->page_cache_max = stats.page_cache_bytes_max;
    views->process_descriptors_max = stats.descriptors_max;
    views->client_slots = stats.client_descriptors;
    views->client_slots_max = stats.client_descriptors_max;
    views->process_id = stats.process_id;
    views->suppressed_lines = stats.suppressed_lines;
    views->tls_expiry = stats.tls_expiry_us;
    views->tls_reload_failed = stats.has_tls_reload_failed;
    const struct stele_key_sets_health keys = stele_key_sets_health(node);
    views->key_set_age = keys.age_ms * 1000;
    views->key_sets_failing = keys.failing;
    views->token_groups = node->login.has_groups;
    views->token_shared_names = stele_token_names_shared(node);
    views->token_super_users = stele_token_names_super_users(node);
    views->key_sets_empty = keys.keyless;
}

static void take_directories(struct stele_observation *observation, const struct stele_node_context *node)
{
    /* At start and at the end a job may have the directories. */
    const struct stele_log_dirs *dirs = node->phase == STELE_PHASE_SERVING ? node->log_dirs : NULL;
    observation->directories =
        stele_mem_array(node->mem, STELE_MEM_NODE, (size_t)node->dir_count, sizeof(*observation->directories));
    if (observation->directories == NULL) {
        observation->err = STELE_NO_MEMORY;
        return;
    }
    observation->directory_count = node->dir_count;
    for (int i = 0; i < node->dir_count; i++) {
        struct stele_directory_view *view = &observation->directories[i];
        view->path = node->dir_paths[i];
        view->reserve_bytes = stele_settings_int(node->settings, "log.dir.reserve.bytes");
        view->free_bytes = -1;
        view->sync_us = node->dirs[i].sync_us;
        if (dirs == NULL)
            continue;
        view->is_offline = stele_log_dirs_is_offline(dirs, i);
        view->has_kafka_before = stele_log_dirs_has_kafka_before(dirs, i);
        view->is_journal_bypassed = stele_journal_is_bypassed(stele_log_dirs_journal(node->log_dirs, i));
        view->is_full = stele_log_dirs_is_full(dirs, i);
        view->free_bytes = stele_max_i64(stele_log_dirs_free_bytes(dirs, i), 0);
    }
}

static void take_control(struct stele_observation *observation, struct stele_shard *shard)
{
    const struct stele_node_context *node = shard->node;
    struct stele_views *views = &observation->views;
    observation->state = node->phase;
    views->build_info = 1;
    views->uptime = stele_env_mono_us(shard->env) - node->began_us;
    views->is_serving = node->phase == STELE_PHASE_SERVING;
    views->is_disk_hung = node->is_disk_hung || node->slow_appends.is_too_slow;
    views->shards = node->shard_count - STELE_SHARD_DATA;
    views->memory = node->mem->total_bytes;
    views->memory_limit = node->mem->limit_bytes;
    for (enum stele_budget_kind kind = 0; kind < STELE_BUDGET_COUNT; kind++)
        (void)stele_budget_clients(shard->env, kind, observation->budget_clients[kind]);
    stele_observe__cluster(observation);
    take_host(observation, node);
    take_directories(observation, node);
}

static int slower_first(const void *a, const void *b)
{
    const struct stele_slow_entry *left = a, *right = b;
    if (left->total_us != right->total_us)
        return left->total_us > right->total_us ? -1 : 1;
    return left->time_ms < right->time_ms ? -1 : left->time_ms > right->time_ms;
}

static void observed(struct stele_visit *visit)
{
    struct stele_observation *observation = STELE_CONTAINER_OF(visit, struct stele_observation, visit);
    if (observation->slow_count > 0)
        stele_sort(observation->slow, (size_t)observation->slow_count, sizeof(*observation->slow), slower_first);
    observation->done(observation);
}

static void take_shard(struct stele_visit *visit, struct stele_shard *shard)
{
    struct stele_observation *observation = STELE_CONTAINER_OF(visit, struct stele_observation, visit);
    stele_metrics_sum(shard->env->metrics, &observation->metrics);
    observation->views.open_files += stele_file_cache_open_count(shard->cache);
    if (shard->index == STELE_SHARD_CONTROL)
        take_control(observation, shard);
    else
        take_data(observation, shard);
    stele_partitions_visit(&observation->walk, visit, shard, take_partition, observation);
}

void stele_observe(struct stele_observation *observation)
{
    observation->visit = (struct stele_visit){
        .home = observation->home, .each = take_shard, .done = observed, .with_control = true, .waits = true};
    stele_visit_begin(&observation->visit);
}

void stele_observation_deinit(struct stele_observation *observation)
{
    if (observation->home == NULL)
        return;
    struct stele_mem *mem = observation->home->node->mem;
    topics_free(observation);
    while (observation->groups != NULL) {
        struct stele_group_view *group = observation->groups;
        observation->groups = group->next;
        stele_mem_free(mem, group);
    }
    stele_mem_free(mem, observation->directories);
    stele_mem_free(mem, observation->slow);
    observation->directories = NULL;
    observation->slow = NULL;
}
