/* stele takeover undo and finish: the two ends of kafka-before. */
#include "base/plural.h"
#include "storage/files/manifest.h"
#include "takeover/log_dir.h"
#include "takeover/metadata_dir.h"
#include "takeover/plan_file.h"
#include "takeover/replica.h"

#include <string.h>

/* A replica may have moved to another log directory since. */
static int64_t kafka_end_of(const struct takeover_dirs *dirs, const char *name, struct stele_takeover_bytes identity)
{
    struct stele_takeover *run = dirs->run;
    for (int i = 0; i < dirs->count; i++) {
        const struct takeover_path path = stele_takeover_path(run, dirs->items[i].before, name);
        const struct stele_takeover_bytes found = stele_takeover_read(run, path.text, STELE_PARTITION_METADATA_FILE);
        if (stele_takeover_exists(run, dirs->items[i].before, name) &&
            (found.count == 0 || strcmp((const char *)found.bytes, (const char *)identity.bytes) == 0))
            return stele_takeover_log_end(run, path.text);
    }
    return 0;
}

static void report_losses(const struct takeover_dirs *dirs, const struct takeover_dir *dir)
{
    struct stele_takeover *run = dirs->run;
    const struct takeover_names names = stele_takeover_list(run, dir->path);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.items[i];
        const struct takeover_path path = stele_takeover_path(run, dir->path, name);
        char topic[STELE_TOPIC_NAME_MAX + 1];
        int32_t number = 0;
        enum stele_dir_kind kind;
        if (stele_partition_dir_parse(name, topic, &number, &kind) != STELE_OK || kind != STELE_DIR_LIVE)
            continue;
        if (strcmp(name, TAKEOVER_METADATA_DIR) == 0) {
            stele_takeover_report(run, STELE_TAKEOVER_LEFT_OUT,
                                  "all changes to topics, configs, users and ACLs since apply");
            continue;
        }
        const int64_t written =
            stele_takeover_log_end(run, path.text) -
            kafka_end_of(dirs, name, stele_takeover_read(run, path.text, STELE_PARTITION_METADATA_FILE));
        if (written > 0)
            stele_takeover_report(run, STELE_TAKEOVER_LEFT_OUT, "%lld offset%s written to %s since apply",
                                  STELE_COUNTED_AS(written, " that was", "s that were"), name);
    }
}

static bool has_stele_files(struct stele_takeover *run, const char *dir)
{
    return stele_takeover_exists(run, dir, STELE_MANIFEST_FILE) ||
           stele_takeover_exists(run, dir, STELE_SERVED_EPOCH_FILE) ||
           stele_takeover_exists(run, dir, TAKEOVER_DELETED_DIR) ||
           stele_takeover_is_steles(run, stele_takeover_path(run, dir, TAKEOVER_METADATA_DIR).text);
}

static void restore(struct stele_takeover *run, const struct takeover_dir *dir)
{
    stele_takeover_remove(run, dir->before, STELE_META_PROPERTIES_FILE ".tmp");
    stele_takeover_remove(run, dir->path, STELE_META_PROPERTIES_FILE ".tmp");
    const struct takeover_names names = stele_takeover_list(run, dir->before);
    for (size_t i = 0; i < names.count; i++) {
        if (strcmp(names.items[i], STELE_META_PROPERTIES_FILE) != 0)
            stele_takeover_move(run, dir->before, dir->path, names.items[i]);
    }
    stele_takeover_sync_tree(run, dir->path);
    stele_takeover_move(run, dir->before, dir->path, STELE_META_PROPERTIES_FILE);
    stele_takeover_sync_tree(run, dir->path);
    stele_takeover_remove(run, dir->path, STELE_KAFKA_BEFORE_DIR);
    stele_takeover_sync_dir(run, dir->path);
}

static void undo(struct takeover_dirs *dirs)
{
    struct stele_takeover *run = dirs->run;
    for (int i = 0; i < dirs->count; i++) {
        struct takeover_dir *dir = &dirs->items[i];
        const bool is_split = dir->stage == TAKEOVER_MOVING || dir->stage == TAKEOVER_RESTORING;
        stele_takeover_set_stage(run, dir, dir->has_before && !is_split ? TAKEOVER_REMOVING : TAKEOVER_RESTORING);
    }
    for (int i = 0; i < dirs->count; i++) {
        if (dirs->items[i].stage == TAKEOVER_REMOVING)
            stele_takeover_remove_data(run, &dirs->items[i]);
        stele_takeover_set_stage(run, &dirs->items[i], TAKEOVER_RESTORING);
    }
    for (int i = dirs->count - 1; i >= 0; i--)
        restore(run, &dirs->items[i]);
    stele_takeover_dirs_end(dirs);
}

void stele_takeover_undo(struct stele_takeover *run, const struct stele_takeover_node *node)
{
    const unsigned stages = ~(TAKEOVER_STAGE_BIT(TAKEOVER_RETURNING) | TAKEOVER_STAGE_BIT(TAKEOVER_RETURNED));
    struct takeover_dirs dirs;
    bool has_work = false;
    const bool is_open = stele_takeover_dirs_open(&dirs, run, node, true, stages);
    for (int i = 0; i < dirs.count && is_open; i++) {
        const struct takeover_dir *dir = &dirs.items[i];
        has_work = has_work || dir->has_before || dir->stage != TAKEOVER_AT_REST ||
                   stele_takeover_exists(run, dir->path, STELE_TAKEOVER_STAGE_FILE ".tmp");
        if (dir->has_before && dirs.stages == 0)
            report_losses(&dirs, dir);
        else if (!dir->has_before && has_stele_files(run, dir->path))
            takeover_refuse(run,
                            "%s has no " STELE_KAFKA_BEFORE_DIR ": the takeover is finished, or the directory was "
                            "added since and must be taken out of log.dirs",
                            dir->path);
    }
    if (has_work && stele_takeover_confirm(run))
        undo(&dirs);
    stele_takeover_dirs_close(&dirs);
}

static void finish(const struct takeover_dirs *dirs)
{
    struct stele_takeover *run = dirs->run;
    struct stele_vfs *vfs = run->env->vfs;
    const struct takeover_path metadata = stele_takeover_path(run, dirs->items[0].path, TAKEOVER_METADATA_DIR);
    for (int i = 0; i < dirs->count && !stele_takeover_has_failed(run); i++) {
        const struct takeover_dir *dir = &dirs->items[i];
        if (dir->has_before)
            (void)stele_takeover_check(
                run, vfs->ops->rename(vfs, dir->before, stele_takeover_path(run, dir->path, TAKEOVER_DELETED_DIR).text),
                "rename", dir->before);
        stele_takeover_sync_dir(run, dir->path);
    }
    stele_takeover_remove(run, metadata.text, TAKEOVER_PLAN_FILE);
    stele_takeover_remove(run, metadata.text, TAKEOVER_DIRS_FILE);
    stele_takeover_sync_dir(run, metadata.text);
    for (int i = 0; i < dirs->count; i++) {
        stele_takeover_remove(run, dirs->items[i].path, TAKEOVER_DELETED_DIR);
        stele_takeover_sync_dir(run, dirs->items[i].path);
    }
}

void stele_takeover_finish(struct stele_takeover *run, const struct stele_takeover_node *node)
{
    struct takeover_dirs dirs;
    bool has_work = false;
    const bool is_open = stele_takeover_dirs_open(&dirs, run, node, false, 0);
    for (int i = 0; i < dirs.count && is_open; i++) {
        const struct takeover_dir *dir = &dirs.items[i];
        if (!dir->has_before && !stele_takeover_exists(run, dir->path, TAKEOVER_DELETED_DIR))
            continue;
        has_work = true;
        stele_takeover_report(run, STELE_TAKEOVER_LEFT_OUT, "%s, and with it undo and give-back", dir->before);
    }
    if (is_open && !has_stele_files(run, dirs.items[0].path))
        takeover_refuse(run, "%s was not taken over: run stele takeover apply first", dirs.items[0].path);
    if (has_work && stele_takeover_confirm(run))
        finish(&dirs);
    stele_takeover_dirs_close(&dirs);
}
