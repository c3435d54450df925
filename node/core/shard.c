#include "node/core/shard.h"

#include "base/check.h"
#include "node/core/context.h"
#include "node/core/slowlog.h"

enum { WHEEL_TICK_MS = 1, WHEEL_SLOTS = 20 };
enum { CONTROL_FILES_MAX = 16 }; /* what the host's descriptor budget reserves for the metadata log */

static const int64_t forever_ms = 3155760000000; /* a hundred years: no monotonic clock gets there */

enum stele_err stele_shard_init(struct stele_shard *shard, struct stele_node_context *node, int index)
{
    struct stele_env *env = node->options.envs[index];
    shard->node = node;
    shard->index = index;
    shard->env = env;
    shard->net = node->options.nets != NULL ? node->options.nets[index] : NULL;
    stele_list_init(&shard->sessions);
    stele_list_init(&shard->departures);
    stele_list_init(&shard->pending);
    stele_list_init(&shard->requests.waiting);
    stele_list_init(&shard->connections.probation);
    stele_list_init(&shard->connections.established);
    for (int i = 0; i < STELE_LISTENERS_MAX; i++) {
        stele_list_init(&shard->logins.pools[i].logins);
        stele_list_init(&shard->logins.pools[i].checks);
    }
    stele_throttle_init(shard);
    stele_list_init(&shard->peers.shared);
    stele_producer_pool_init(&shard->producers.pool, env);
    if (node->options.retry_window_ms > 0)
        shard->producers.pool.window_ms = node->options.retry_window_ms;
    shard->wheel = stele_timing_wheel_new(env->mem, WHEEL_TICK_MS, WHEEL_SLOTS, stele_env_mono_ms(env));
    const int files_max =
        index == STELE_SHARD_CONTROL ? CONTROL_FILES_MAX : (int)stele_settings_int(node->settings, "open.files.max");
    shard->cache = stele_file_cache_new(env, files_max, stele_settings_int(node->settings, "index.map.bytes.max"));
    if (shard->wheel == NULL || shard->cache == NULL)
        return STELE_NO_MEMORY;
    stele_file_cache_share_maps(shard->cache, node->shards[STELE_SHARD_CONTROL].cache, node->options.shard_count);
    if (index != STELE_SHARD_CONTROL) {
        shard->slowlog = stele_mem_alloc(env->mem, STELE_MEM_NODE, sizeof(*shard->slowlog));
        if (shard->slowlog == NULL)
            return STELE_NO_MEMORY;
    }
    return stele_timing_wheel_reserve(shard->wheel, forever_ms);
}

void stele_shard_deinit(struct stele_shard *shard)
{
    if (shard->env == NULL)
        return;
    stele_peer_client_deinit(shard);
    stele_nodes_unref(shard->nodes);
    stele_nodes_unref(shard->next_nodes);
    stele_mem_free(shard->env->mem, shard->slowlog);
    stele_file_cache_free(shard->cache);
    stele_timing_wheel_free(shard->wheel);
}

void stele_shard_send(struct stele_shard *from, struct stele_shard *to, struct stele_task *task)
{
    if (from == to)
        task->run(task);
    else
        to->env->ops->post(to->env, task);
}

void stele_shard_send_idly(struct stele_shard *from, struct stele_shard *to, struct stele_task *task)
{
    if (from == to)
        task->run(task);
    else
        stele_env_post_idly(to->env, task);
}

struct stele_shard *stele_shard_of(struct stele_node_context *node, const struct stele_uuid *topic_id,
                                   int32_t partition)
{
    uint32_t sum = (uint32_t)partition;
    for (size_t i = 0; i < sizeof(topic_id->bytes); i++)
        sum = sum * 31 + topic_id->bytes[i];
    return &node->shards[STELE_SHARD_DATA + (int)(sum % (uint32_t)(node->shard_count - 1))];
}

void stele_shard_arm(struct stele_shard *shard, struct stele_timer *timer, int64_t deadline_ms)
{
    enum stele_err err = stele_timer_arm(shard->wheel, timer, stele_min_i64(deadline_ms, forever_ms));
    STELE_ASSERT(err == STELE_OK); /* its levels were made with the shard */
}

void stele_shard_add_service(struct stele_shard *shard, struct stele_shard_service *service)
{
    service->next = shard->services;
    shard->services = service;
}

void stele_shard_remove_service(struct stele_shard *shard, const struct stele_shard_service *service)
{
    struct stele_shard_service **at = &shard->services;
    while (*at != service)
        at = &(*at)->next;
    *at = service->next;
}

struct stele_shard_service *stele_shard_service(const struct stele_shard *shard, const void *kind)
{
    struct stele_shard_service *service = shard->services;
    while (service != NULL && service->kind != kind)
        service = service->next;
    return service;
}

void stele_shard_partition_changed(struct stele_shard *shard, const struct stele_partition_key *key)
{
    for (struct stele_shard_service *at = shard->services; at != NULL && !stele_shard_is_stopped(shard); at = at->next)
        at->partition_changed(at, key);
}

bool stele_shard_is_stopped(const struct stele_shard *shard)
{
    return shard->is_stopping || shard->is_closed || shard->node->is_freeing;
}

void stele_shard_check_stopped(struct stele_shard *shard)
{
    if (shard->is_stopping)
        shard->node->root->check_shard_stopped(shard);
}
