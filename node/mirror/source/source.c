#include "node/mirror/source/source_struct.h"

#include "base/check.h"
#include "node/core/context.h"

#include <stdio.h>
#include <string.h>

enum { LINGER_MS = 5000, UNKNOWN_BROKER = INT32_MIN };

static struct stele_source *source_of(struct stele_pending *pending)
{
    return STELE_CONTAINER_OF(pending, struct stele_source, pending);
}

static struct stele_source_connection *connection_at(struct stele_list *at)
{
    return STELE_CONTAINER_OF(at, struct stele_source_connection, link);
}

/* The connections close, and their calls fail with CANCELLED. */
static void stop(struct stele_pending *pending)
{
    struct stele_source *source = source_of(pending);
    for (struct stele_list *at = source->connections.next; at != &source->connections; at = at->next)
        stele_source__connection_wake(connection_at(at));
}

static void free_source(struct stele_source *source)
{
    struct stele_mem *mem = source->shard->env->mem;
    while (!stele_list_is_empty(&source->connections))
        stele_source__connection_free(connection_at(source->connections.next));
    stele_timer_cancel(source->shard->wheel, &source->linger);
    stele_pending_end(&source->pending);
    stele_mem_free(mem, source->brokers);
    stele_mem_free(mem, source);
}

static void on_linger_over(struct stele_timer *timer)
{
    struct stele_source *source = STELE_CONTAINER_OF(timer, struct stele_source, linger);
    bool has_job = false;
    STELE_ASSERT(source->refs == 0);
    for (struct stele_list *at = source->connections.next; at != &source->connections; at = at->next) {
        stele_source__connection_close(connection_at(at));
        has_job = has_job || connection_at(at)->is_job_running;
    }
    if (has_job)
        stele_shard_arm(source->shard, timer, stele_env_mono_ms(source->shard->env) + LINGER_MS);
    else
        free_source(source);
}

bool stele_source_has_params(const struct stele_source *source, const struct stele_source_params *params)
{
    return strcmp(source->params.bootstrap, params->bootstrap) == 0 &&
           strcmp(source->params.client_config, params->client_config) == 0 &&
           strcmp(source->params.cluster_id, params->cluster_id) == 0 &&
           strcmp(source->params.fetcher, params->fetcher) == 0;
}

static struct stele_source *new_source(struct stele_shard *shard, const struct stele_source_params *params)
{
    const size_t bytes = strlen(params->bootstrap) + strlen(params->client_config) + strlen(params->cluster_id) +
                         strlen(params->fetcher) + 4;
    struct stele_source *source = stele_mem_alloc(shard->env->mem, STELE_MEM_MIRRORS, sizeof(*source) + bytes);
    if (source == NULL)
        return NULL;
    source->shard = shard;
    source->params = *params;
    const char **texts[] = {&source->params.bootstrap, &source->params.client_config, &source->params.cluster_id,
                            &source->params.fetcher};
    char *at = source->texts;
    for (size_t i = 0; i < STELE_ARRAY_LEN(texts); i++) {
        const size_t count = strlen(*texts[i]) + 1;
        *texts[i] = memcpy(at, *texts[i], count);
        at += count;
    }
    (void)snprintf(source->cluster_id, sizeof(source->cluster_id), "%s", params->cluster_id);
    stele_timer_init(&source->linger, on_linger_over);
    stele_list_init(&source->connections);
    source->pending.stop = stop;
    stele_pending_add(shard, &source->pending);
    return source;
}

struct stele_source *stele_source_acquire(struct stele_shard *shard, const struct stele_source_params *params)
{
    struct stele_source *source = NULL;
    /* Whoever asks which cluster is at an address must not get what an earlier caller has found there. */
    for (struct stele_pending *at = stele_pending_next(shard, NULL, stop); at != NULL && params->cluster_id[0] != 0;
         at = stele_pending_next(shard, at, stop)) {
        if (stele_source_has_params(source_of(at), params))
            source = source_of(at);
    }
    if (source == NULL)
        source = new_source(shard, params);
    if (source == NULL)
        return NULL;
    source->refs++;
    stele_timer_cancel(shard->wheel, &source->linger);
    return source;
}

void stele_source_release(struct stele_source *source)
{
    if (source == NULL)
        return;
    STELE_ASSERT(source->refs > 0);
    if (--source->refs == 0 && !source->shard->node->is_freeing)
        stele_shard_arm(source->shard, &source->linger,
                        stele_env_mono_ms(source->shard->env) + (source->params.cluster_id[0] != 0 ? LINGER_MS : 1));
}

const char *stele_source_cluster_id(const struct stele_source *source)
{
    return source->cluster_id;
}

enum stele_err stele_source_call(struct stele_source *source, struct stele_source_call *call,
                                 const union kafka_request *request)
{
    struct stele_env *env = source->shard->env;
    STELE_ASSERT(call->exchange == NULL && source->refs > 0 && stele_source__version((int16_t)call->api) >= 0);
    /* Ids without an address share one queue, so that a source cannot make the node hold one for each. */
    const bool is_known =
        call->broker_id == STELE_SOURCE_ANY_BROKER || stele_source__broker_address(source, call->broker_id) != NULL;
    struct stele_source_connection *connection =
        stele_source__connection(source, is_known ? call->broker_id : UNKNOWN_BROKER, call->is_long_poll);
    struct stele_source_exchange *exchange =
        connection != NULL ? stele_mem_alloc(env->mem, STELE_MEM_MIRRORS, sizeof(*exchange)) : NULL;
    if (exchange == NULL)
        return STELE_NO_MEMORY;
    const enum stele_err err =
        stele_source__encode(source, (int16_t)call->api, request, &exchange->header, &exchange->frame);
    if (err != STELE_OK) {
        stele_mem_free(env->mem, exchange);
        return err;
    }
    exchange->connection = connection;
    exchange->call = call;
    exchange->timeout_ms = call->timeout_ms > 0 ? call->timeout_ms : STELE_SOURCE_TIMEOUT_MS;
    exchange->deadline_ms = stele_max_i64(stele_env_mono_ms(env), connection->throttled_ms) + exchange->timeout_ms;
    call->exchange = exchange;
    stele_list_push(&connection->queue, &exchange->link);
    stele_source__connection_wake(connection);
    return STELE_OK;
}

void stele_source_cancel(struct stele_source_call *call)
{
    struct stele_source_exchange *exchange = call->exchange;
    if (exchange == NULL)
        return;
    struct stele_source_connection *connection = exchange->connection;
    call->exchange = NULL;
    exchange->call = NULL;
    if (connection->sent != exchange) {
        stele_source__exchange_free(exchange);
    } else if (connection->is_long_poll && !connection->source->shard->node->is_freeing) {
        stele_source__connection_close(connection);
        stele_source__connection_wake(connection);
    }
}

void stele_sources_free(struct stele_shard *shard)
{
    for (struct stele_pending *at; (at = stele_pending_next(shard, NULL, stop)) != NULL;)
        free_source(source_of(at));
}
