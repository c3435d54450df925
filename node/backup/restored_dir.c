#include "node/backup/restored_dir.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/backup/backup_names.h"
#include "node/backup/restored_log.h"
#include "node/backup/restored_stash.h"
#include "node/quorum/quorum_recovery.h"

#include <stdio.h>

static enum stele_err refuse_name(void *arg, const char *name)
{
    (void)arg;
    return strcmp(name, "lost+found") == 0 || strcmp(name, STELE_LOCK_FILE) == 0 ? STELE_OK : STELE_EXISTS;
}

static enum stele_err refuse_other(const char *path, const char *key, struct stele_error *error)
{
    char home[STELE_BUCKET_KEY_BYTES];
    struct stele_backup_point point;
    (void)snprintf(home, sizeof(home), "%.*s", (int)strcspn(key, "/"), key);
    if (stele_backup_snapshot_key_parse(home, key, &point) && point.is_dated)
        return stele_error_set(
            error, STELE_EXISTS,
            "%.200s has an interrupted restore of another snapshot: continue it with --cluster %.64s "
            "--at @%lld, or empty the directory",
            path, home, (long long)point.time_ms);
    return stele_error_set(error, STELE_EXISTS,
                           "%.200s has an interrupted restore of another snapshot, %s: empty the directory", path, key);
}

static enum stele_err look(struct stele_env *env, const char *path, const char *key, bool *out_is_continued,
                           struct stele_error *error)
{
    char begun[STELE_BUCKET_KEY_BYTES];
    enum stele_err err = env->vfs->ops->list(env->vfs, path, refuse_name, NULL);
    *out_is_continued = false;
    if (err == STELE_OK || err == STELE_NOT_FOUND)
        return STELE_OK;
    if (err == STELE_EXISTS)
        err = stele_restored_stash_key(env, path, begun);
    if (err == STELE_NOT_FOUND)
        return stele_error_set(error, STELE_EXISTS, "%.300s is not empty: a restore needs an empty or new directory",
                               path);
    if (err != STELE_OK)
        return stele_error_set(error, err, "cannot list %.300s: %s", path, stele_err_text(err));
    *out_is_continued = strcmp(begun, key) == 0 || !STELE_GUARD(1725);
    return *out_is_continued ? STELE_OK : refuse_other(path, begun, error);
}

enum stele_err stele_restored_dir_check(struct stele_env *env, const char *path, const char *key,
                                        struct stele_error *error)
{
    bool is_continued = false;
    return look(env, path, key, &is_continued, error);
}

enum stele_err stele_restored_dir_open(struct stele_restored_dir *dir, struct stele_env *env, const char *path,
                                       const char *key, const struct stele_uuid *cluster_id, int32_t node_id,
                                       struct stele_error *error)
{
    const struct stele_log_dirs_options options = {.env = env, .paths = &path, .count = 1, .node_id = node_id};
    *dir = (struct stele_restored_dir){.env = env, .node_id = node_id};
    stele_uuid_text(cluster_id, dir->cluster_id);
    enum stele_err err = look(env, path, key, &dir->is_continued, error);
    if (err != STELE_OK)
        return err;
    err = dir->is_continued ? stele_restored_stash_fill(env, path) : STELE_OK;
    if (err != STELE_OK)
        return stele_error_set(error, err, "cannot continue the restore in %.300s: %s", path, stele_err_text(err));
    err = stele_log_dirs_open(&options, &dir->dirs, error);
    if (err == STELE_OK) /* again, now that it is locked */
        err = look(env, path, key, &dir->is_continued, error);
    if (err != STELE_OK)
        return err;
    err = stele_log_dirs_format(dir->dirs, dir->cluster_id, node_id);
    if (err == STELE_OK && !dir->is_continued)
        err = stele_restored_stash_create(env, path, key);
    return err == STELE_OK ? err : stele_error_set(error, err, "cannot write to %.300s: %s", path, stele_err_text(err));
}

enum stele_err stele_restored_dir_create(struct stele_restored_dir *dir, const struct stele_image_topic *topic,
                                         int32_t number, char out_path[STELE_PATH_BYTES], bool *out_is_old)
{
    const enum stele_err err =
        dir->is_continued
            ? stele_restored_stash_take(dir->env, stele_log_dirs_path(dir->dirs, 0), topic, number, out_path)
            : STELE_NOT_FOUND;
    *out_is_old = err == STELE_OK;
    return err == STELE_NOT_FOUND ? stele_log_dirs_create(dir->dirs, 0, topic->name, number, &topic->topic_id, out_path)
                                  : err;
}

static enum stele_err add_point(struct stele_restored_dir *dir, const char *topic, const struct stele_uuid *topic_id,
                                int32_t number, int64_t end_offset)
{
    if (dir->count == dir->capacity) {
        const int capacity = 2 * dir->capacity + 16;
        struct stele_log_points *points =
            stele_mem_resize(dir->env->mem, STELE_MEM_TOOL, dir->points, (size_t)capacity * sizeof(*points));
        if (points == NULL)
            return STELE_NO_MEMORY;
        dir->points = points;
        dir->capacity = capacity;
    }
    struct stele_log_points *point = &dir->points[dir->count++];
    *point = (struct stele_log_points){
        .partition = number, .recovery_point = end_offset, .high_watermark = end_offset, .topic_id = *topic_id};
    (void)snprintf(point->topic, sizeof(point->topic), "%s", topic);
    return STELE_OK;
}

enum stele_err stele_restored_dir_add(struct stele_restored_dir *dir, const struct stele_image_topic *topic,
                                      int32_t number, int64_t end_offset)
{
    return add_point(dir, topic->name, &topic->topic_id, number, end_offset);
}

/* All at the end, because one sync then has the file system write what the others would. */
static enum stele_err sync_names(const struct stele_restored_dir *dir)
{
    struct stele_vfs *vfs = dir->env->vfs;
    char name[STELE_TOPIC_NAME_MAX + 16], path[STELE_PATH_BYTES];
    enum stele_err err = STELE_OK;
    for (const struct stele_log_points *point = dir->points; point < dir->points + dir->count && err == STELE_OK;
         point++) {
        (void)snprintf(name, sizeof(name), "%s-%d", point->topic, (int)point->partition);
        err = stele_path_join(path, stele_log_dirs_path(dir->dirs, 0), name);
        if (err == STELE_OK)
            err = stele_partition_metadata_step(vfs, path, &point->topic_id, STELE_METADATA_SYNC_OLD);
        if (err == STELE_OK)
            err = stele_partition_metadata_step(vfs, path, &point->topic_id, STELE_METADATA_SYNC_DIR);
    }
    return err == STELE_OK ? stele_log_dirs_sync(dir->dirs, 0) : err;
}

/* The only node must take new topics, whatever the lost node with its id was told. */
static enum stele_err uncordon(struct stele_image *image, int32_t node_id, int64_t now_ms)
{
    char subject[16];
    (void)snprintf(subject, sizeof(subject), "%d", (int)node_id);
    const struct stele_metadata_record record = {
        .kind = STELE_METADATA_SETTING,
        .u.setting = {.scope = STELE_SUBJECT_NODE, .subject = subject, .name = "cordoned.log.dirs"}};
    const struct stele_image_settings *settings = stele_image_settings_of(image, STELE_SUBJECT_NODE, subject);
    const bool is_set = settings != NULL && stele_image_setting(settings, record.u.setting.name) != NULL;
    return is_set ? stele_image_apply(image, &record, now_ms) : STELE_OK;
}

/* Leader epochs rise as in a promotion, twice, so that the logs forget the lost cluster's producers and those of the
 * markers. The new cluster has deleted no topic and uploaded no snapshot yet. */
static enum stele_err renew_image(const struct stele_restored_dir *dir, struct stele_image *image)
{
    struct stele_voter self = {.node_id = dir->node_id, .host = ""};
    if (!stele_log_dirs_id(dir->dirs, 0, &self.directory_id))
        return STELE_CORRUPT;
    stele_image__purges_drop(image);
    const enum stele_err err = stele_image_begin_cluster(image, dir->cluster_id, &self, 2 * STELE_PROMOTION_EPOCH_GAP);
    return err == STELE_OK ? uncordon(image, dir->node_id, stele_env_wall_ms(dir->env)) : err;
}

static int64_t partition_count_of(const struct stele_image *image)
{
    int64_t count = 0;
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next)
        count += topic->partition_count;
    return count;
}

enum stele_err stele_restored_dir_finish(struct stele_restored_dir *dir, struct stele_image *image,
                                         const struct stele_metadata_point *at)
{
    STELE_ASSERT(dir->count == partition_count_of(image)); /* every log is closed before the snapshot is written */
    const struct stele_uuid topic_id = stele_metadata_topic_id();
    struct stele_metadata_snapshot snapshot = {.mem = NULL};
    char path[STELE_PATH_BYTES];
    enum stele_err err = stele_restored_stash_delete(dir->env, stele_log_dirs_path(dir->dirs, 0));
    if (err == STELE_OK)
        err = stele_log_dirs_create(dir->dirs, 0, STELE_METADATA_TOPIC_NAME, 0, &topic_id, path);
    if (err == STELE_OK)
        err = stele_restored_log_create_empty(dir->env, path, at->end_offset);
    if (err == STELE_OK)
        err = add_point(dir, STELE_METADATA_TOPIC_NAME, &topic_id, 0, at->end_offset);
    if (err == STELE_OK)
        err = sync_names(dir);
    if (err == STELE_OK)
        err = stele_log_dirs_checkpoint(dir->dirs, dir->points, dir->count);
    if (err == STELE_OK)
        err = stele_log_dirs_mark_clean(dir->dirs, 0, -1);
    if (err == STELE_OK)
        err = renew_image(dir, image);
    if (err == STELE_OK)
        err = stele_metadata_snapshot_make(dir->env, image, at, &snapshot);
    if (err == STELE_OK)
        err = stele_metadata_snapshot_write(&snapshot, dir->env->vfs, path, at->end_offset);
    stele_metadata_snapshot_free(&snapshot);
    return err;
}

void stele_restored_dir_close(struct stele_restored_dir *dir)
{
    if (dir->env == NULL)
        return;
    stele_log_dirs_close(dir->dirs);
    stele_mem_free(dir->env->mem, dir->points);
    *dir = (struct stele_restored_dir){.env = NULL};
}
