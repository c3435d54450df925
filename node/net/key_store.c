#include "node/net/key_store.h"

#include "base/crc32c.h"
#include "base/cursor.h"
#include "base/guard.h"

#include <stdio.h>
#include <string.h>

enum {
    TIME_AT = 4,
    URL_AT = 12,
    START_POLL_MS = 20,
    WRITES_PER_AGE = 24,  /* of a set that does not change */
    CLOCK_STEP_MS = 60000 /* by which a copy may be from the future */
};

static const char *dir_of(const struct stele_key_store *store)
{
    return store->shard->node->dir_paths[0];
}

static size_t json_at(const struct stele_key_store *store)
{
    return URL_AT + strlen(store->source->url) + 1;
}

/* Writing. */

static void write_file(struct stele_job *job)
{
    struct stele_key_store *store = STELE_CONTAINER_OF(job, struct stele_key_store, job);
    struct stele_vfs *vfs = job->env->vfs;
    const struct stele_buf *file = store->writing;
    const size_t at = json_at(store);
    char path[STELE_PATH_BYTES];
    uint8_t *old = NULL;
    size_t count = 0;
    store->err = stele_vfs_replace(vfs, dir_of(store), store->name, file->bytes, file->count);
    if (store->err == STELE_OK || stele_path_join(path, dir_of(store), store->name) != STELE_OK)
        return;
    const bool is_same =
        stele_vfs_read_whole(vfs, job->env->mem, STELE_MEM_HOST, path, file->count, &old, &count) == STELE_OK &&
        count == file->count && memcmp(old + at, file->bytes + at, count - at) == 0;
    stele_mem_free(job->env->mem, old);
    if (!is_same && STELE_GUARD(1830) && vfs->ops->unlink(vfs, path) == STELE_OK)
        (void)vfs->ops->sync_dir(vfs, dir_of(store));
}

static void begin_write(struct stele_timer *timer);

static void file_written(struct stele_job *job)
{
    struct stele_key_store *store = STELE_CONTAINER_OF(job, struct stele_key_store, job);
    stele_buf_unref(store->writing);
    store->writing = NULL;
    if (store->err != STELE_OK && !store->has_failed)
        stele_trace(store->shard->env, STELE_TRACE_KEY_SET_NOT_STORED, store->listener, stele_err_text(store->err), 0,
                    0, 0);
    store->has_failed = store->err != STELE_OK;
    begin_write(&store->timer);
}

static void begin_write(struct stele_timer *timer)
{
    struct stele_key_store *store = STELE_CONTAINER_OF(timer, struct stele_key_store, timer);
    struct stele_env *env = store->shard->env;
    const enum stele_phase phase = store->shard->node->phase;
    if (store->waiting == NULL || store->writing != NULL || phase > STELE_PHASE_SERVING)
        return;
    if (phase < STELE_PHASE_SERVING) {
        stele_shard_arm(store->shard, timer, stele_env_mono_ms(env) + START_POLL_MS);
        return;
    }
    store->writing = store->waiting;
    store->waiting = NULL;
    store->job = (struct stele_job){.work = write_file, .done = file_written};
    env->ops->job(env, &store->job);
}

void stele_key_store_save(struct stele_key_store *store, const struct stele_buf *json)
{
    struct stele_env *env = store->shard->env;
    const int64_t now_ms = stele_env_mono_ms(env), age_max_ms = store->source->cache_age_max_ms;
    const uint32_t checksum = stele_crc32c(0, json->bytes, json->count);
    const size_t at = json_at(store);
    if (age_max_ms == 0 || (checksum == store->checksum && now_ms < store->due_ms && !store->has_failed))
        return;
    struct stele_buf *file = stele_buf_new(env->mem, STELE_MEM_HOST, at + json->count);
    if (file == NULL)
        return; /* the next read tries again */
    file->count = at + json->count;
    stele_put_i64(file->bytes + TIME_AT, stele_env_wall_ms(env));
    memcpy(file->bytes + URL_AT, store->source->url, at - URL_AT);
    memcpy(file->bytes + at, json->bytes, json->count);
    stele_put_u32(file->bytes, stele_crc32c(0, file->bytes + TIME_AT, file->count - TIME_AT));
    stele_buf_unref(store->waiting);
    store->waiting = file;
    store->checksum = checksum;
    store->due_ms = now_ms + age_max_ms / WRITES_PER_AGE;
    begin_write(&store->timer);
}

/* Reading. */

static enum stele_err check_file(const struct stele_key_store *store, const uint8_t *file, size_t count, int64_t now_ms,
                                 struct stele_error *error)
{
    const size_t at = json_at(store);
    if (count < at || (stele_get_u32(file) != stele_crc32c(0, file + TIME_AT, count - TIME_AT) && STELE_GUARD(1831)))
        return stele_error_set(error, STELE_CORRUPT, "%s is damaged", store->name);
    if (memcmp(file + URL_AT, store->source->url, at - URL_AT) != 0 && STELE_GUARD(1832))
        return stele_error_set(error, STELE_FOREIGN, "%s is of another URL", store->name);
    const int64_t read_ms = stele_get_i64(file + TIME_AT);
    if (read_ms > now_ms + CLOCK_STEP_MS)
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s is from the future; check the clock", store->name);
    if (read_ms < 0 || (now_ms - read_ms >= store->source->cache_age_max_ms && STELE_GUARD(1833)))
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s is older than sasl.oauthbearer.jwks.cache.max.age.ms",
                               store->name);
    return STELE_OK;
}

enum stele_err stele_key_store_load(const struct stele_key_store *store, struct stele_env *env,
                                    struct stele_buf **out_json, int64_t *out_age_ms, struct stele_error *error)
{
    const size_t at = json_at(store);
    const int64_t now_ms = stele_env_wall_ms(env);
    char path[STELE_PATH_BYTES];
    uint8_t *file = NULL;
    size_t count = 0;
    *out_json = NULL;
    enum stele_err err = stele_path_join(path, dir_of(store), store->name);
    if (err == STELE_OK)
        err =
            stele_vfs_read_whole(env->vfs, env->mem, STELE_MEM_HOST, path, at + STELE_KEY_SET_BYTES_MAX, &file, &count);
    if (err != STELE_OK)
        return stele_error_set(error, err, "cannot read %s: %s", store->name, stele_err_text(err));
    err = check_file(store, file, count, now_ms, error);
    if (err == STELE_OK)
        *out_json = stele_buf_new(env->mem, STELE_MEM_HOST, count - at + 1);
    if (*out_json != NULL) {
        memcpy((*out_json)->bytes, file + at, count - at + 1);
        (*out_json)->count = count - at;
        *out_age_ms = stele_max_i64(now_ms - stele_get_i64(file + TIME_AT), 0);
    } else if (err == STELE_OK) {
        err = stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    }
    stele_mem_free(env->mem, file);
    return err;
}

void stele_key_store_init(struct stele_key_store *store, struct stele_shard *control,
                          const struct stele_key_source *source, const char *listener)
{
    *store = (struct stele_key_store){.shard = control, .source = source, .listener = listener};
    (void)snprintf(store->name, sizeof(store->name), "stele-oauth-keys.%08x",
                   (unsigned)stele_crc32c(0, listener, strlen(listener)));
    stele_timer_init(&store->timer, begin_write);
}

void stele_key_store_deinit(struct stele_key_store *store)
{
    stele_timer_cancel(store->shard->wheel, &store->timer);
    stele_buf_unref(store->waiting);
    stele_buf_unref(store->writing);
}
