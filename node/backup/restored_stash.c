/* Invariants: restored_stash.h. */
#include "node/backup/restored_stash.h"

#include "base/arena.h"
#include "base/guard.h"
#include "node/core/context.h"
#include "storage/files/checkpoint.h"

#include <stdio.h>
#include <string.h>

#define KEY_FILE "snapshot"

enum { NAME_BYTES = STELE_TOPIC_NAME_MAX + 16 };

struct names {
    struct stele_arena arena;
    struct name {
        struct name *next;
        char text[];
    } * first;
};

typedef enum stele_err visit(struct stele_env *env, const char *dir, const char *name);

static enum stele_err keep_name(void *arg, const char *text)
{
    struct names *names = arg;
    struct name *name = stele_arena_alloc(&names->arena, sizeof(*name) + strlen(text) + 1);
    if (name == NULL)
        return STELE_NO_MEMORY;
    memcpy(name->text, text, strlen(text) + 1);
    name->next = names->first;
    names->first = name;
    return STELE_OK;
}

/* `each` may change the directory. */
static enum stele_err visit_names(struct stele_env *env, const char *dir, visit *each)
{
    struct names names = {.first = NULL};
    stele_arena_init(&names.arena, env->mem, STELE_MEM_TOOL, 0);
    enum stele_err err = env->vfs->ops->list(env->vfs, dir, keep_name, &names);
    for (const struct name *name = names.first; name != NULL && err == STELE_OK; name = name->next)
        err = each(env, dir, name->text);
    stele_arena_deinit(&names.arena);
    return err;
}

static enum stele_err stat_name(struct stele_env *env, const char *dir, const char *name,
                                char out_path[STELE_PATH_BYTES], struct stele_stat *out_stat)
{
    const enum stele_err err = stele_path_join(out_path, dir, name);
    return err == STELE_OK ? env->vfs->ops->stat(env->vfs, out_path, out_stat) : err;
}

/* With all below it. A missing one is fine. */
static enum stele_err delete_name(struct stele_env *env, const char *dir, const char *name)
{
    char path[STELE_PATH_BYTES];
    struct stele_stat stat;
    enum stele_err err = stat_name(env, dir, name, path, &stat);
    if (err != STELE_OK)
        return err == STELE_NOT_FOUND ? STELE_OK : err;
    if (!stat.is_dir)
        return env->vfs->ops->unlink(env->vfs, path);
    err = visit_names(env, path, delete_name);
    return err == STELE_OK ? env->vfs->ops->rmdir(env->vfs, path) : err;
}

static void lost_name(const struct stele_image_topic *topic, int32_t number, char out_name[NAME_BYTES])
{
    char id[STELE_UUID_TEXT_BYTES];
    stele_uuid_text(&topic->topic_id, id);
    (void)snprintf(out_name, NAME_BYTES, "%s.%d.lost", id, (int)number);
}

enum stele_err stele_restored_stash_key(struct stele_env *env, const char *path, char out_key[STELE_BUCKET_KEY_BYTES])
{
    char file[STELE_PATH_BYTES];
    struct stele_stat stat;
    uint8_t *bytes = NULL;
    size_t count = 0;
    enum stele_err err = stat_name(env, path, STELE_METADATA_TOPIC_NAME "-0", file, &stat);
    if (err != STELE_NOT_FOUND && STELE_GUARD(1723))
        return err == STELE_OK ? STELE_NOT_FOUND : err;
    err = stele_path_join(file, path, STELE_RESTORED_STASH "/" KEY_FILE);
    if (err == STELE_OK)
        err =
            stele_vfs_read_whole(env->vfs, env->mem, STELE_MEM_TOOL, file, STELE_BUCKET_KEY_BYTES - 1, &bytes, &count);
    if (err != STELE_OK)
        return err;
    memcpy(out_key, bytes, count + 1);
    stele_mem_free(env->mem, bytes);
    return stele_bucket_key_is_valid(out_key) ? STELE_OK : STELE_NOT_FOUND;
}

enum stele_err stele_restored_stash_create(struct stele_env *env, const char *path, const char *key)
{
    char stash[STELE_PATH_BYTES];
    enum stele_err err = stele_path_join(stash, path, STELE_RESTORED_STASH);
    if (err == STELE_OK)
        err = env->vfs->ops->mkdir(env->vfs, stash);
    if (err == STELE_OK)
        err = stele_vfs_replace(env->vfs, stash, KEY_FILE, key, strlen(key));
    return err == STELE_OK ? env->vfs->ops->sync_dir(env->vfs, path) : err;
}

static bool is_log_name(const char *name)
{
    const char *hyphen = strrchr(name, '-');
    return hyphen != NULL && hyphen[1] != '\0' && hyphen[1 + strspn(hyphen + 1, "0123456789")] == '\0';
}

static enum stele_err stash_log(struct stele_env *env, const char *path, const char *name)
{
    char from[STELE_PATH_BYTES], stash[STELE_PATH_BYTES], to[STELE_PATH_BYTES];
    if (!is_log_name(name))
        return STELE_OK;
    enum stele_err err = stele_path_join(from, path, name);
    if (err == STELE_OK)
        err = stele_path_join(stash, path, STELE_RESTORED_STASH);
    if (err == STELE_OK)
        err = stele_path_join(to, stash, name);
    if (err == STELE_OK)
        err = delete_name(env, stash, name);
    return err == STELE_OK ? env->vfs->ops->rename(env->vfs, from, to) : err;
}

enum stele_err stele_restored_stash_fill(struct stele_env *env, const char *path)
{
    char file[STELE_PATH_BYTES], key[STELE_BUCKET_KEY_BYTES];
    struct stele_file *lock = NULL;
    enum stele_err err = stele_path_join(file, path, STELE_LOCK_FILE);
    if (err == STELE_OK)
        err = env->vfs->ops->lock(env->vfs, file, &lock);
    if (err != STELE_OK)
        return err;
    err = stele_restored_stash_key(env, path, key); /* again, now that it is locked */
    if (err == STELE_OK)
        err = visit_names(env, path, stash_log);
    if (err == STELE_OK)
        err = stele_path_join(file, path, STELE_RESTORED_STASH);
    if (err == STELE_OK)
        err = env->vfs->ops->sync_dir(env->vfs, file);
    if (err == STELE_OK)
        err = delete_name(env, path, STELE_META_PROPERTIES_FILE);
    env->vfs->ops->close(lock);
    return err;
}

enum stele_err stele_restored_stash_mark_lost(struct stele_env *env, const char *path,
                                              const struct stele_image_topic *topic, int32_t number)
{
    char stash[STELE_PATH_BYTES], name[NAME_BYTES];
    const enum stele_err err = stele_path_join(stash, path, STELE_RESTORED_STASH);
    lost_name(topic, number, name);
    return err == STELE_OK ? stele_vfs_replace(env->vfs, stash, name, topic->name, strlen(topic->name)) : err;
}

enum stele_err stele_restored_stash_take(struct stele_env *env, const char *path, const struct stele_image_topic *topic,
                                         int32_t number, char out_dir[STELE_PATH_BYTES])
{
    char stash[STELE_PATH_BYTES], from[STELE_PATH_BYTES], name[NAME_BYTES], lost[NAME_BYTES];
    struct stele_stat stat;
    (void)snprintf(name, sizeof(name), "%s-%d", topic->name, (int)number);
    lost_name(topic, number, lost);
    enum stele_err err = stele_path_join(stash, path, STELE_RESTORED_STASH);
    if (err != STELE_OK)
        return err;
    err = stat_name(env, stash, lost, from, &stat);
    if (err != STELE_NOT_FOUND && STELE_GUARD(1724)) {
        err = err == STELE_OK ? delete_name(env, stash, name) : err;
        return err == STELE_OK ? STELE_NOT_FOUND : err;
    }
    err = stat_name(env, stash, name, from, &stat);
    if (err == STELE_OK)
        err = stele_path_join(out_dir, path, name);
    if (err == STELE_OK)
        err = env->vfs->ops->rename(env->vfs, from, out_dir);
    return err == STELE_OK ? stele_partition_metadata_write(env->vfs, out_dir, &topic->topic_id, true) : err;
}

/* The key goes first, so that no attempt continues without the marks. */
enum stele_err stele_restored_stash_delete(struct stele_env *env, const char *path)
{
    char stash[STELE_PATH_BYTES];
    enum stele_err err = stele_path_join(stash, path, STELE_RESTORED_STASH);
    if (err == STELE_OK)
        err = delete_name(env, stash, KEY_FILE);
    if (err == STELE_OK)
        err = env->vfs->ops->sync_dir(env->vfs, stash);
    return err == STELE_OK ? delete_name(env, path, STELE_RESTORED_STASH) : err;
}
