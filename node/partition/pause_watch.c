#include "node/partition/pause_watch.h"

#include "node/core/context.h"
#include "node/core/nodes.h"
#include "node/metadata/metadata_view.h"

enum { TICK_MS = 500, PAUSE_MS = 1000 };

struct pause_watch {
    struct stele_shard_service service;
    struct stele_shard *shard;
    struct stele_timer timer;
    int64_t limit_ms;                /* stele_reach_limit_ms */
    int64_t ran_ms, recent_until_ms; /* monotonic */
};

static const char kind = 0;

static struct pause_watch *watch_of(const struct stele_shard *shard)
{
    struct stele_shard_service *service = stele_shard_service(shard, &kind);
    return service != NULL ? STELE_CONTAINER_OF(service, struct pause_watch, service) : NULL;
}

/* Short pauses do not extend the time, or a slow disk could delay a write for ever. */
static void note_running(struct pause_watch *watch, int64_t now_ms)
{
    if (now_ms - watch->ran_ms >= (now_ms < watch->recent_until_ms ? watch->limit_ms : PAUSE_MS))
        watch->recent_until_ms = now_ms + 2 * watch->limit_ms;
    watch->ran_ms = now_ms;
}

static void timer_fired(struct stele_timer *timer)
{
    struct pause_watch *watch = STELE_CONTAINER_OF(timer, struct pause_watch, timer);
    note_running(watch, stele_env_mono_ms(watch->shard->env));
    (void)stele_shard_view(watch->shard);
    stele_pause_watch_update(watch->shard);
}

static void ignore_partition(struct stele_shard_service *service, const struct stele_partition_key *key)
{
    (void)service;
    (void)key;
}

enum stele_err stele_pause_watch_new(struct stele_shard *shard)
{
    struct pause_watch *watch = stele_mem_alloc(shard->env->mem, STELE_MEM_NODE, sizeof(*watch));
    if (watch == NULL)
        return STELE_NO_MEMORY;
    watch->service = (struct stele_shard_service){.kind = &kind, .partition_changed = ignore_partition};
    watch->shard = shard;
    watch->limit_ms = stele_reach_limit_ms(stele_settings_int(shard->node->settings, "broker.session.timeout.ms"));
    stele_timer_init(&watch->timer, timer_fired);
    stele_shard_add_service(shard, &watch->service);
    return STELE_OK;
}

void stele_pause_watch_free(struct stele_shard *shard)
{
    struct pause_watch *watch = watch_of(shard);
    if (watch == NULL)
        return;
    stele_timer_cancel(shard->wheel, &watch->timer);
    stele_shard_remove_service(shard, &watch->service);
    stele_mem_free(shard->env->mem, watch);
}

void stele_pause_watch_update(struct stele_shard *shard)
{
    struct pause_watch *watch = watch_of(shard);
    if (watch == NULL || stele_timer_is_armed(&watch->timer) || stele_shard_is_stopped(shard) ||
        !stele_nodes_has_others(shard->nodes, shard->node->node_id))
        return;
    watch->ran_ms = stele_env_mono_ms(shard->env);
    stele_shard_arm(shard, &watch->timer, watch->ran_ms + TICK_MS);
}

bool stele_pause_watch_is_recent(struct stele_shard *shard, int64_t now_ms)
{
    struct pause_watch *watch = watch_of(shard);
    if (stele_timer_is_armed(&watch->timer)) /* requests may run before the timer does */
        note_running(watch, now_ms);
    return now_ms < watch->recent_until_ms;
}
