#include "node/net/key_sets.h"

#include "base/crc32c.h"
#include "base/guard.h"
#include "base/http.h"
#include "node/net/key_store.h"
#include "proto/bearer_client.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

enum {
    TIMEOUT_MS = 10000,
    PAUSE_MS = 1000, /* from the start of a read to one that a login requests */
    SUSPECT_PAUSE_MS = 10000,
    SUSPECT_BURST = 3,
    SUSPECT_MS = 60000,
    SUSPECTS = 1024,
    LOG_INTERVAL_MS = 60000,
};

struct version {
    _Atomic int refs;
    struct stele_token_keys *keys;
};

/* Times are monotonic. */
struct stele_key_set {
    struct stele_node_context *node;
    const struct stele_key_source *source;
    const char *listener; /* the first that uses it */

    /* The control shard's. */
    struct stele_timer timer; /* armed unless a read runs */
    struct stele_http_call call;
    const char *headers[3];
    struct stele_buf *authorization; /* the header with the bearer token, during a read */
    struct stele_job job;            /* reads a file, and leaves the result in call.response */
    struct stele_key_store store;
    int64_t stored_age_ms;
    int64_t began_ms, succeeded_ms, log_due_ms;
    int64_t backoff_ms; /* 0 unless the last read failed */
    uint32_t checksum;  /* of the last good read */

    /* Shared. */
    _Atomic size_t key_count;
    _Atomic int64_t begun, ended, succeeded, requested; /* numbers of reads */
    _Atomic bool is_posted;                             /* the shard that sets it posts `task` */
    struct stele_task task;
    _Atomic int64_t missing_due_ms, untried_due_ms; /* the suspects' turns, for either kind of key */
    _Atomic uint32_t missing_keys[SUSPECTS];        /* hashes of keys that a read did not bring */
    _Atomic int64_t suspect_until_ms[SUSPECTS];     /* by a hash of the address */
    struct {
        struct version *_Atomic next;
        struct version *current; /* that shard's */
    } shards[];
};

static struct stele_shard *control_of(const struct stele_key_set *set)
{
    return &set->node->shards[STELE_SHARD_CONTROL];
}

static void unref(const struct stele_key_set *set, struct version *version)
{
    if (version == NULL || --version->refs > 0)
        return;
    set->node->options.tokens->free_keys(version->keys);
    stele_mem_free(set->node->mem, version);
}

/* Reading, on the control shard. */

static enum stele_err publish(struct stele_key_set *set, const struct stele_buf *body, struct stele_error *error)
{
    struct stele_node_context *node = set->node;
    size_t count = 0;
    struct version *version = stele_mem_alloc(node->mem, STELE_MEM_HOST, sizeof(*version));
    if (version == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    const enum stele_err err =
        node->options.tokens->read_keys(node->mem, body->bytes, body->count, &version->keys, &count, error);
    if (err != STELE_OK) {
        stele_mem_free(node->mem, version);
        return err;
    }
    version->refs = 1;
    for (int i = STELE_SHARD_DATA; i < node->shard_count; i++) {
        version->refs++;
        unref(set, atomic_exchange(&set->shards[i].next, version));
    }
    unref(set, version);
    set->key_count = count;
    return STELE_OK;
}

static void note_success(struct stele_key_set *set, uint32_t checksum, int64_t now_ms)
{
    if (checksum != set->checksum || set->backoff_ms > 0)
        stele_trace(control_of(set)->env, set->key_count > 0 ? STELE_TRACE_KEY_SET_READ : STELE_TRACE_KEY_SET_EMPTY,
                    set->listener, NULL, (int64_t)set->key_count, 0, 0);
    set->checksum = checksum;
    set->backoff_ms = 0;
    set->succeeded_ms = now_ms;
    set->succeeded = set->begun;
}

static void note_failure(struct stele_key_set *set, const char *why, int64_t now_ms)
{
    struct stele_env *env = control_of(set)->env;
    STELE_METRIC_ADD(env->metrics, key_set_failures, 1);
    if (now_ms >= set->log_due_ms) {
        stele_trace(env, STELE_TRACE_KEY_SET_FAILED, set->listener, why, (int64_t)set->key_count, 0, 0);
        set->log_due_ms = now_ms + LOG_INTERVAL_MS;
    }
    set->backoff_ms =
        stele_min_i64(stele_max_i64(2 * set->backoff_ms, set->source->backoff_ms), set->source->backoff_max_ms);
}

static void hasten(struct stele_key_set *set)
{
    const int64_t due_ms = set->began_ms + (STELE_GUARD(928) ? PAUSE_MS : 0);
    if (set->requested > set->begun && set->ended == set->begun && due_ms < set->timer.deadline_ms)
        stele_shard_arm(control_of(set), &set->timer, due_ms);
}

static void schedule_next(struct stele_key_set *set)
{
    const bool has_failed = set->backoff_ms > 0;
    stele_buf_unref(set->call.response.body);
    set->call.response.body = NULL;
    set->ended = set->begun;
    if (!has_failed || STELE_GUARD(930))
        stele_shard_arm(control_of(set), &set->timer,
                        stele_env_mono_ms(control_of(set)->env) +
                            (has_failed ? set->backoff_ms : set->source->refresh_ms));
    hasten(set);
}

static void load_copy(struct stele_job *job)
{
    struct stele_key_set *set = STELE_CONTAINER_OF(job, struct stele_key_set, job);
    struct stele_http_response *response = &set->call.response;
    response->error.err =
        stele_key_store_load(&set->store, job->env, &response->body, &set->stored_age_ms, &response->error);
}

static void copy_loaded(struct stele_job *job)
{
    struct stele_key_set *set = STELE_CONTAINER_OF(job, struct stele_key_set, job);
    struct stele_http_response *response = &set->call.response;
    struct stele_env *env = control_of(set)->env;
    const enum stele_err err =
        response->body != NULL ? publish(set, response->body, &response->error) : response->error.err;
    if (err == STELE_OK) {
        set->succeeded_ms = stele_env_mono_ms(env) - set->stored_age_ms;
        stele_trace(env, STELE_TRACE_KEY_SET_RESTORED, set->listener, NULL, (int64_t)set->key_count,
                    set->stored_age_ms / 1000, 0);
    } else if (err != STELE_NOT_FOUND) {
        stele_trace(env, STELE_TRACE_KEY_SET_NOT_RESTORED, set->listener, response->error.text, 0, 0, 0);
    }
    schedule_next(set);
}

static void start_job(struct stele_key_set *set, void (*work)(struct stele_job *job),
                      void (*done)(struct stele_job *job))
{
    struct stele_env *env = control_of(set)->env;
    set->job = (struct stele_job){.work = work, .done = done};
    env->ops->job(env, &set->job);
}

static void read_ended(struct stele_http_call *call)
{
    enum { HTTP_OK = 200 };
    struct stele_key_set *set = STELE_CONTAINER_OF(call, struct stele_key_set, call);
    struct stele_http_response *response = &call->response;
    const int64_t now_ms = stele_env_mono_ms(control_of(set)->env);
    enum stele_err err = response->error.err;
    if (err == STELE_OK && response->status != HTTP_OK && set->source->path == NULL && STELE_GUARD(929))
        err = stele_error_set(&response->error, STELE_UNREACHABLE, "the server responded with status %d%s",
                              response->status, response->status / 100 == 3 ? ", and redirects are not followed" : "");
    if (err == STELE_OK)
        err = publish(set, response->body, &response->error);
    stele_buf_unref(set->authorization);
    set->authorization = NULL;
    if (err == STELE_OK) {
        note_success(set, stele_crc32c(0, response->body->bytes, response->body->count), now_ms);
        stele_key_store_save(&set->store, response->body);
    } else {
        note_failure(set, response->error.text, now_ms);
    }
    if (err != STELE_OK && set->begun == 1 && set->source->cache_age_max_ms > 0 &&
        !stele_shard_is_stopped(control_of(set)) && STELE_GUARD(1842)) {
        stele_buf_unref(response->body);
        response->body = NULL;
        start_job(set, load_copy, copy_loaded);
    } else {
        schedule_next(set);
    }
}

static void read_file(struct stele_job *job)
{
    struct stele_key_set *set = STELE_CONTAINER_OF(job, struct stele_key_set, job);
    struct stele_http_response *response = &set->call.response;
    uint8_t *text = NULL;
    size_t count = 0;
    enum stele_err err = stele_vfs_read_whole(job->env->vfs, job->env->mem, STELE_MEM_HOST, set->source->path,
                                              STELE_KEY_SET_BYTES_MAX, &text, &count);
    if (err == STELE_OK)
        response->body = stele_buf_new(job->env->mem, STELE_MEM_HOST, count + 1);
    if (response->body != NULL) {
        memcpy(response->body->bytes, text, count);
        response->body->count = count;
    } else {
        err = err != STELE_OK ? err : STELE_NO_MEMORY;
        (void)stele_error_set(&response->error, err, "%.300s: %s", set->source->path,
                              err == STELE_NOT_FOUND ? "no such file" : stele_err_text(err));
    }
    stele_mem_free(job->env->mem, text);
}

static void file_read(struct stele_job *job)
{
    read_ended(&STELE_CONTAINER_OF(job, struct stele_key_set, job)->call);
}

static void send_request(struct stele_key_set *set)
{
    struct stele_http_client *http = set->node->options.http;
    set->headers[0] = "Accept: application/jwk-set+json, application/json";
    set->headers[1] = set->authorization != NULL ? (const char *)set->authorization->bytes : NULL;
    http->start(http, control_of(set)->env, &set->call);
}

/* Returns why it cannot, or NULL. `token` ends with a NUL after `count` bytes, and may be changed. */
static const char *make_authorization(struct stele_key_set *set, struct stele_mem *mem, char *token, size_t count)
{
    static const char name[] = "Authorization: Bearer ";
    while (count > 0 && (token[count - 1] == '\n' || token[count - 1] == '\r'))
        token[--count] = 0;
    const char *problem = stele_bearer_problem(token);
    if (problem != NULL)
        return problem;
    set->authorization = stele_buf_new(mem, STELE_MEM_HOST, sizeof(name) + count);
    if (set->authorization == NULL)
        return "out of memory";
    set->authorization->is_secret = true;
    set->authorization->count = sizeof(name) + count;
    (void)snprintf((char *)set->authorization->bytes, set->authorization->count, "%s%s", name, token);
    return NULL;
}

static void read_token(struct stele_job *job)
{
    struct stele_key_set *set = STELE_CONTAINER_OF(job, struct stele_key_set, job);
    uint8_t *text = NULL;
    size_t count = 0;
    const enum stele_err err =
        stele_vfs_read_whole(job->env->vfs, job->env->mem, STELE_MEM_HOST, set->source->token_file,
                             STELE_BEARER_BYTES_MAX + strlen("\r\n"), &text, &count);
    const char *problem = err == STELE_OK          ? make_authorization(set, job->env->mem, (char *)text, count)
                          : err == STELE_NOT_FOUND ? "no such file"
                                                   : stele_err_text(err);
    if (problem != NULL) /* without the value, in case it is the token itself */
        (void)stele_error_set(&set->call.response.error, STELE_INVALID_CONFIG,
                              "sasl.oauthbearer.jwks.endpoint.token.file: %s", problem);
    if (text != NULL)
        stele_wipe(text, count);
    stele_mem_free(job->env->mem, text);
}

static void token_read(struct stele_job *job)
{
    struct stele_key_set *set = STELE_CONTAINER_OF(job, struct stele_key_set, job);
    if (set->authorization == NULL)
        read_ended(&set->call);
    else if (!stele_shard_is_stopped(control_of(set)))
        send_request(set);
}

static void begin_read(struct stele_timer *timer)
{
    struct stele_key_set *set = STELE_CONTAINER_OF(timer, struct stele_key_set, timer);
    struct stele_env *env = control_of(set)->env;
    if (stele_shard_is_stopped(control_of(set)))
        return;
    STELE_METRIC_ADD(env->metrics, key_set_reads, 1);
    set->begun++;
    set->began_ms = stele_env_mono_ms(env);
    set->call =
        (struct stele_http_call){.request = {.url = set->source->url,
                                             .headers = set->headers,
                                             .ca_file = set->source->ca_file[0] != 0 ? set->source->ca_file : NULL,
                                             .timeout_ms = TIMEOUT_MS,
                                             .max_response_bytes = STELE_KEY_SET_BYTES_MAX},
                                 .done = read_ended};
    if (set->source->path != NULL)
        start_job(set, read_file, file_read);
    else if (set->source->token_file[0] != 0)
        start_job(set, read_token, token_read);
    else
        send_request(set);
}

static void request_arrived(struct stele_task *task)
{
    struct stele_key_set *set = STELE_CONTAINER_OF(task, struct stele_key_set, task);
    set->is_posted = false;
    hasten(set);
}

/* The node's sets. */

static struct stele_key_set *key_set_new(struct stele_node_context *node, int listener)
{
    struct stele_key_set *set =
        stele_mem_alloc(node->mem, STELE_MEM_NODE, sizeof(*set) + (size_t)node->shard_count * sizeof(set->shards[0]));
    if (set == NULL)
        return NULL;
    set->node = node;
    set->source = &node->login.listeners[listener].key_source;
    set->listener = node->listeners.items[listener].name;
    set->succeeded_ms = stele_env_mono_ms(control_of(set)->env);
    set->task.run = request_arrived;
    stele_key_store_init(&set->store, control_of(set), set->source, set->listener);
    stele_timer_init(&set->timer, begin_read);
    stele_shard_arm(control_of(set), &set->timer, set->succeeded_ms);
    return set;
}

static bool is_same_source(const struct stele_key_source *a, const struct stele_key_source *b)
{
    return a->url != NULL && strcmp(a->url, b->url) == 0 && strcmp(a->ca_file, b->ca_file) == 0 &&
           strcmp(a->token_file, b->token_file) == 0 && a->refresh_ms == b->refresh_ms &&
           a->cache_age_max_ms == b->cache_age_max_ms;
}

enum stele_err stele_key_sets_start(struct stele_node_context *node)
{
    struct stele_listener_login *listeners = node->login.listeners;
    for (int i = 0; i < node->listeners.count; i++) {
        if (listeners[i].key_source.url == NULL)
            continue;
        for (int k = 0; k < i; k++) {
            if (is_same_source(&listeners[k].key_source, &listeners[i].key_source))
                listeners[i].keys = listeners[k].keys;
        }
        if (listeners[i].keys == NULL)
            listeners[i].keys = key_set_new(node, i);
        if (listeners[i].keys == NULL)
            return STELE_NO_MEMORY;
    }
    return STELE_OK;
}

/* NULL: the listener has no set, or shares that of an earlier one. */
static struct stele_key_set *own_set(const struct stele_node_context *node, int listener)
{
    const struct stele_listener_login *login = &node->login.listeners[listener];
    return login->keys != NULL && login->keys->source == &login->key_source ? login->keys : NULL;
}

void stele_key_sets_free(struct stele_node_context *node)
{
    for (int i = STELE_LISTENERS_MAX - 1; i >= 0; i--) {
        struct stele_key_set *set = own_set(node, i);
        node->login.listeners[i].keys = NULL;
        if (set == NULL)
            continue;
        stele_timer_cancel(control_of(set)->wheel, &set->timer);
        stele_buf_unref(set->call.response.body);
        stele_buf_unref(set->authorization);
        stele_key_store_deinit(&set->store);
        for (int k = 0; k < node->shard_count; k++) {
            unref(set, set->shards[k].next);
            unref(set, set->shards[k].current);
        }
        stele_mem_free(node->mem, set);
    }
}

struct stele_key_sets_health stele_key_sets_health(const struct stele_node_context *node)
{
    struct stele_key_sets_health health = {.age_ms = 0};
    for (int i = 0; i < node->listeners.count; i++) {
        const struct stele_key_set *set = own_set(node, i);
        if (set == NULL)
            continue;
        health.age_ms = stele_max_i64(health.age_ms, stele_env_mono_ms(control_of(set)->env) - set->succeeded_ms);
        health.failing += set->backoff_ms > 0;
        health.keyless += set->ended > 0 && set->key_count == 0;
    }
    return health;
}

bool stele_key_sets_have_keys(const struct stele_node_context *node)
{
    for (int i = 0; i < node->listeners.count; i++) {
        if (own_set(node, i) != NULL && !stele_key_set_has_keys(own_set(node, i)))
            return false;
    }
    return true;
}

/* On the data shards. */

bool stele_key_set_has_keys(const struct stele_key_set *set)
{
    return set->key_count > 0;
}

const struct stele_token_keys *stele_key_set_keys(struct stele_key_set *set, const struct stele_shard *shard)
{
    struct version **current = &set->shards[shard->index].current;
    struct version *next = atomic_exchange(&set->shards[shard->index].next, NULL);
    if (next != NULL) {
        unref(set, *current);
        *current = next;
    }
    return *current != NULL ? (*current)->keys : NULL;
}

int64_t stele_key_set_ended(const struct stele_key_set *set)
{
    return set->ended;
}

int64_t stele_key_set_succeeded(const struct stele_key_set *set)
{
    return set->succeeded;
}

static _Atomic int64_t *suspect_until_ms(struct stele_key_set *set, const char *host)
{
    return &set->suspect_until_ms[stele_crc32c(0, host, strlen(host)) % SUSPECTS];
}

void stele_key_set_suspect(struct stele_key_set *set, struct stele_shard *shard, const char *host, uint32_t key)
{
    *suspect_until_ms(set, host) = stele_env_mono_ms(shard->env) + SUSPECT_MS;
    set->missing_keys[key % SUSPECTS] = key;
}

static bool take_suspects_turn(_Atomic int64_t *next_ms, int64_t now_ms)
{
    int64_t due_ms = *next_ms;
    return due_ms - now_ms <= (int64_t)(SUSPECT_BURST - 1) * SUSPECT_PAUSE_MS &&
           atomic_compare_exchange_strong(next_ms, &due_ms, stele_max_i64(due_ms, now_ms) + SUSPECT_PAUSE_MS);
}

struct stele_key_reads stele_key_set_request(struct stele_key_set *set, struct stele_shard *shard, const char *host,
                                             uint32_t key)
{
    const int64_t now_ms = stele_env_mono_ms(shard->env), ended = set->ended, number = set->begun + 1;
    const struct stele_key_reads next = {.awaited = number, .decisive = number};
    int64_t requested = set->requested;
    if (requested >= number)
        return next;
    if (host != NULL && now_ms < *suspect_until_ms(set, host) && STELE_GUARD(931)) {
        const bool was_missing = set->missing_keys[key % SUSPECTS] == key || !STELE_GUARD(1843);
        const bool is_reading = ended < number - 1; /* the running read is free, but began before the token came */
        if (is_reading || !take_suspects_turn(was_missing ? &set->missing_due_ms : &set->untried_due_ms, now_ms))
            return (struct stele_key_reads){.awaited = is_reading ? number - 1 : 0,
                                            .decisive = was_missing ? stele_max_i64(number - 1, 1) : number};
    }
    while (requested < number && !atomic_compare_exchange_weak(&set->requested, &requested, number))
        continue;
    if (!atomic_exchange(&set->is_posted, true))
        stele_shard_send(shard, control_of(set), &set->task);
    return next;
}
