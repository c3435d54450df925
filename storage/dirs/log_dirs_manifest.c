/* The manifests of the log directories: whether one is current, what it says of the partitions found, and updates.
 *
 * After the manifests, a round writes the replica checkpoint with a stamp for each: an entry with the directory's id, a
 * negative partition, and the generation as its log end offset. An older release rewrites that file without the stamps
 * before it changes a log in a way that contradicts a manifest. So a manifest is outdated if a valid replica checkpoint
 * has no stamp for it, or a later one. */
#include "base/guard.h"
#include "storage/dirs/log_dirs_struct.h"

#include <stdio.h>
#include <string.h>

/* The stamp's key, and the present generation. A directory has no id until it is formatted. */
static struct stele_replica_extent stamp_of(const struct stele_log_dirs *dirs, int dir)
{
    struct stele_replica_extent stamp = {.partition = -1,
                                         .extent = {.is_known = true, .end_offset = dirs->dirs[dir].generation}};
    if (!stele_log_dirs_id(dirs, dir, &stamp.topic_id))
        stamp = (struct stele_replica_extent){.partition = -2 - dir, .extent = stamp.extent};
    return stamp;
}

/* The start. */

bool stele_log_dirs__is_one_missing(const struct stele_log_dirs *dirs)
{
    int missing = 0;
    for (size_t i = 0; i < dirs->replicas.count; i++)
        missing += dirs->replicas.entries[i].partition == -1;
    for (int at = 0; at < dirs->count; at++) {
        const struct stele_replica_extent key = stamp_of(dirs, at);
        missing -= stele_replica_checkpoint_find(&dirs->replicas, &key.topic_id, -1).is_known;
    }
    return missing > 0;
}

/* NULL: it is current. */
static const char *why_outdated(const struct stele_log_dirs *dirs, int at, const struct stele_log_extent *stamp)
{
    const struct stele_manifest *manifest = &dirs->dirs[at].manifest;
    const struct stele_uuid directory_id = stamp_of(dirs, at).topic_id;
    if (dirs->has_replica_checkpoint && !stamp->is_known && STELE_GUARD(604))
        return "an older release has run since it was written";
    if (manifest->generation < stamp->end_offset && STELE_GUARD(605))
        return "both of its copies are older than the last checkpoint";
    return stele_uuid_equal(&manifest->directory_id, &directory_id) ? NULL : "it is of another log directory";
}

enum stele_err stele_log_dirs__read_manifest(struct stele_log_dirs *dirs, int at, struct stele_error *error)
{
    struct stele_log_dir *dir = &dirs->dirs[at];
    const struct stele_replica_extent key = stamp_of(dirs, at);
    const struct stele_log_extent stamp = stele_replica_checkpoint_find(&dirs->replicas, &key.topic_id, key.partition);
    const enum stele_err err = stele_manifest_read(&dir->manifest, dirs->env->vfs, dir->path, &dir->files);
    if (err != STELE_OK)
        return stele_log_dirs__file_error(dir, STELE_MANIFEST_FILE, err, error);
    const char *why = stamp.is_known ? "both of its copies are missing or corrupt" : NULL;
    if (dir->manifest.generation > 0)
        why = why_outdated(dirs, at, &stamp);
    dir->generation = stele_max_i64(dir->manifest.generation, stamp.end_offset);
    dir->has_outdated_manifest = why != NULL && dir->manifest.generation > 0;
    if (why != NULL || (dir->manifest.generation > 0 && !(dir->files.is_valid[0] && dir->files.is_valid[1])))
        dirs->has_bad_manifest = true;
    if (why != NULL) {
        stele_trace(dirs->env, STELE_TRACE_MANIFEST_IGNORED, dir->path, why, 0, 0, 0);
        stele_manifest_clear(&dir->manifest);
    }
    for (int i = 0; i < 2 && why == NULL; i++) {
        if (dir->files.is_corrupt[i])
            stele_trace(dirs->env, STELE_TRACE_CHECKPOINT_BAD, stele_manifest_name(i), "it is corrupt", 0, 0, 0);
    }
    return STELE_OK;
}

/* On a full disk, this makes the room for a meta.properties that could not be restored. */
static enum stele_err remove_outdated(struct stele_log_dirs *dirs, int at)
{
    enum stele_err err = stele_manifest_remove(dirs->env->vfs, dirs->dirs[at].path);
    if (err != STELE_OK)
        return err;
    err = stele_log_dirs__restore_identity(dirs, at);
    return err == STELE_NO_SPACE ? STELE_OK : err;
}

enum stele_err stele_log_dirs__settle_manifest(struct stele_log_dirs *dirs, int at, struct stele_error *error)
{
    struct stele_log_dir *dir = &dirs->dirs[at];
    enum stele_err err = STELE_OK;
    dir->has_lost_manifest = dir->served_epoch > 0 && dir->manifest.generation == 0;
    if (dir->has_outdated_manifest)
        err = remove_outdated(dirs, at);
    else if (dir->manifest.generation > 0 && STELE_GUARD(606))
        err = stele_manifest_sync(dirs->env, dir->path, &dir->files);
    return err == STELE_OK ? err : stele_log_dirs__file_error(dir, STELE_MANIFEST_FILE, err, error);
}

bool stele_log_dirs_has_lost_manifest(const struct stele_log_dirs *dirs, int dir)
{
    return dirs->dirs[dir].has_lost_manifest;
}

bool stele_log_dirs__take_entry(struct stele_log_dirs *dirs, struct stele_found_log *found)
{
    const struct stele_manifest_entry *entry =
        stele_manifest_find(&dirs->dirs[found->dir].manifest, found->topic, found->partition);
    if (entry == NULL)
        return false;
    found->recorded_id = entry->topic_id;
    /* An entry without an extent may be of a replica that was never opened in this directory. */
    if (found->is_unreadable && entry->extent.is_known)
        found->topic_id = entry->topic_id;
    if (stele_topic_id_is_corrupt(&found->topic_id, &entry->topic_id)) {
        stele_trace(dirs->env, STELE_TRACE_CHECKPOINT_BAD, STELE_PARTITION_METADATA_FILE, "its topic id is corrupt", 0,
                    0, 0);
        found->topic_id = (struct stele_uuid){{0}};
    }
    if (!stele_uuid_is_zero(&found->topic_id) && !stele_uuid_is_zero(&entry->topic_id) &&
        !stele_uuid_equal(&found->topic_id, &entry->topic_id))
        return false;
    found->recovery_point = entry->recovery_point;
    found->log_start_offset = entry->log_start_offset;
    found->high_watermark = entry->high_watermark;
    found->layout = entry->layout;
    return true;
}

void stele_log_dirs__bound_import(const struct stele_log_dirs *dirs, struct stele_found_log *found)
{
    const struct stele_replica_checkpoint *replicas = &dirs->replicas;
    struct stele_log_extent extent = stele_replica_checkpoint_find(replicas, &found->topic_id, found->partition);
    for (size_t i = 0; i < replicas->count && !extent.is_known; i++) {
        const struct stele_replica_extent *entry = &replicas->entries[i];
        if (entry->partition == found->partition && stele_topic_id_is_corrupt(&found->topic_id, &entry->topic_id)) {
            found->topic_id = (struct stele_uuid){{0}};
            extent = entry->extent;
        }
    }
    if (!extent.is_known || !STELE_GUARD(608))
        return;
    found->log_start_offset = extent.start_offset;
    found->recovery_point = stele_min_i64(found->recovery_point, extent.end_offset);
    found->high_watermark = stele_min_i64(found->high_watermark, extent.high_watermark);
}

static bool is_recorded_elsewhere(const struct stele_log_dirs *dirs, const struct stele_found_log *found)
{
    for (int at = 0; at < dirs->count; at++) {
        const struct stele_manifest_entry *entry =
            stele_manifest_find(&dirs->dirs[at].manifest, found->topic, found->partition);
        if (at != found->dir && entry != NULL && stele_uuid_equal(&entry->topic_id, &found->topic_id))
            return true;
    }
    return false;
}

/* After a crash, a directory that no manifest lists may be a new replica, and the extent that of an earlier one. */
void stele_log_dirs__keep_start_offsets(struct stele_log_dirs *dirs, bool was_clean)
{
    for (int i = 0; i < dirs->found_count; i++) {
        struct stele_found_log *found = &dirs->found[i];
        if (!stele_uuid_is_zero(&found->recorded_id) || !(was_clean || is_recorded_elsewhere(dirs, found)))
            continue;
        const struct stele_log_extent extent =
            stele_replica_checkpoint_find(&dirs->replicas, &found->topic_id, found->partition);
        if (extent.is_known)
            found->log_start_offset = extent.start_offset;
    }
}

/* An entry that a move has left behind says nothing about the replica. */
static bool is_elsewhere(const struct stele_log_dirs *dirs, int at, const struct stele_manifest_entry *entry)
{
    int low = 0, high = dirs->found_count;
    bool is_so = false;
    while (low < high) {
        const int middle = low + (high - low) / 2, order = strcmp(dirs->found[middle].topic, entry->topic);
        if (order < 0 || (order == 0 && dirs->found[middle].partition < entry->partition))
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < dirs->found_count; low++) {
        const struct stele_found_log *found = &dirs->found[low];
        if (found->partition != entry->partition || strcmp(found->topic, entry->topic) != 0)
            break;
        is_so = is_so || (found->dir != at && stele_uuid_equal(&found->topic_id, &entry->topic_id));
    }
    return is_so;
}

enum stele_err stele_log_dirs__merge_extents(struct stele_log_dirs *dirs)
{
    struct stele_replica_checkpoint *replicas = &dirs->replicas;
    size_t most = replicas->count;
    for (int at = 0; at < dirs->count; at++)
        most += (size_t)dirs->dirs[at].manifest.count;
    struct stele_replica_checkpoint merged = {.mem = replicas->mem, .cache_id = replicas->cache_id};
    merged.entries = stele_mem_array(merged.mem, STELE_MEM_LOG, most, sizeof(*merged.entries));
    if (merged.entries == NULL)
        return STELE_NO_MEMORY;
    for (int at = 0; at < dirs->count; at++) {
        const struct stele_manifest *manifest = &dirs->dirs[at].manifest;
        if (manifest->generation > 0 && !stele_uuid_equal(&manifest->cache_id, &merged.cache_id))
            merged.cache_id = at == 0 && replicas->count == 0 ? manifest->cache_id : (struct stele_uuid){{0}};
        for (int i = 0; i < manifest->count; i++) {
            const struct stele_manifest_entry *entry = &manifest->entries[i];
            if (entry->extent.is_known && !is_elsewhere(dirs, at, entry))
                merged.entries[merged.count++] = (struct stele_replica_extent){
                    .topic_id = entry->topic_id, .partition = entry->partition, .extent = entry->extent};
        }
    }
    stele_replica_checkpoint_sort(&merged);
    const struct stele_replica_checkpoint listed = merged;
    for (size_t i = 0; i < replicas->count; i++) {
        const struct stele_replica_extent *entry = &replicas->entries[i];
        if (!stele_replica_checkpoint_find(&listed, &entry->topic_id, entry->partition).is_known)
            merged.entries[merged.count++] = *entry;
    }
    stele_replica_checkpoint_sort(&merged);
    stele_mem_free(replicas->mem, replicas->entries);
    *replicas = merged;
    return STELE_OK;
}

/* Updates. */

static enum stele_err store(struct stele_log_dirs *dirs, int at, struct stele_manifest *manifest)
{
    struct stele_log_dir *dir = &dirs->dirs[at];
    manifest->directory_id = stamp_of(dirs, at).topic_id;
    manifest->served_epoch = dir->served_epoch;
    manifest->node_id = dir->properties.node_id;
    (void)snprintf(manifest->cluster_id, sizeof(manifest->cluster_id), "%s", dir->properties.cluster_id);
    manifest->generation = dir->generation + 1 + dir->failed_updates;
    const enum stele_err err = stele_manifest_write(manifest, dirs->env->vfs, dir->path, &dir->files);
    dir->failed_updates = err == STELE_OK ? 0 : dir->failed_updates + 1;
    if (err == STELE_OK)
        dir->generation = manifest->generation;
    return err;
}

static enum stele_err write_manifest(struct stele_log_dirs *dirs, int at, const struct stele_uuid *cache_id,
                                     const struct stele_log_points *points, int count)
{
    struct stele_manifest manifest = {.mem = dirs->env->mem, .cache_id = *cache_id};
    manifest.entries = stele_mem_array(manifest.mem, STELE_MEM_LOG, (size_t)count, sizeof(*manifest.entries));
    if (manifest.entries == NULL)
        return STELE_NO_MEMORY;
    for (const struct stele_log_points *point = points; point < points + count; point++) {
        if (point->dir == at)
            manifest.entries[manifest.count++] =
                (struct stele_manifest_entry){.topic = point->topic,
                                              .partition = point->partition,
                                              .topic_id = point->topic_id,
                                              .recovery_point = stele_max_i64(point->recovery_point, 0),
                                              .log_start_offset = stele_max_i64(point->log_start_offset, 0),
                                              .high_watermark = point->high_watermark,
                                              .extent = point->extent,
                                              .layout = point->layout};
    }
    enum stele_err err = store(dirs, at, &manifest);
    stele_mem_free(manifest.mem, manifest.entries);
    /* The start had no room for it. If there still is none, a later round tries again. */
    if (err == STELE_OK && STELE_GUARD(837) && stele_log_dirs__restore_identity(dirs, at) == STELE_IO)
        err = STELE_IO;
    return err;
}

/* A directory that could not be read at the start keeps its stamp, whichever that is. */
static void add_stamps(const struct stele_log_dirs *dirs, struct stele_replica_checkpoint *checkpoint)
{
    struct stele_replica_extent *stamps = checkpoint->entries + checkpoint->count;
    bool has_unread = false;
    int count = 0;
    for (int at = 0; at < dirs->count; at++) {
        has_unread = has_unread || dirs->dirs[at].is_offline;
        if (dirs->dirs[at].generation > 0 && (!dirs->dirs[at].is_offline || dirs->dirs[at].files.is_written[0]))
            stamps[count++] = stamp_of(dirs, at);
    }
    checkpoint->count += (size_t)count;
    for (size_t i = 0; i < dirs->replicas.count && has_unread; i++) {
        const struct stele_replica_extent *old = &dirs->replicas.entries[i];
        bool is_kept = old->partition == -1;
        for (int k = 0; k < count && is_kept; k++)
            is_kept = !stele_uuid_equal(&stamps[k].topic_id, &old->topic_id);
        if (is_kept)
            checkpoint->entries[checkpoint->count++] = *old;
    }
}

static enum stele_err write_replicas(struct stele_log_dirs *dirs, const struct stele_uuid *cache_id,
                                     const struct stele_log_points *points, int count)
{
    struct stele_replica_checkpoint checkpoint = {.mem = dirs->env->mem, .cache_id = *cache_id};
    size_t most = (size_t)count + (size_t)dirs->count;
    for (size_t i = 0; i < dirs->replicas.count; i++)
        most += dirs->replicas.entries[i].partition < 0;
    if (dirs->dirs[0].is_offline)
        return STELE_OFFLINE;
    checkpoint.entries = stele_mem_array(checkpoint.mem, STELE_MEM_LOG, most, sizeof(*checkpoint.entries));
    if (checkpoint.entries == NULL)
        return STELE_NO_MEMORY;
    for (int i = 0; i < count; i++) {
        if (points[i].extent.is_known)
            checkpoint.entries[checkpoint.count++] = (struct stele_replica_extent){
                .topic_id = points[i].topic_id, .partition = points[i].partition, .extent = points[i].extent};
    }
    add_stamps(dirs, &checkpoint);
    const enum stele_err err = stele_replica_checkpoint_write(&checkpoint, dirs->env->vfs, dirs->dirs[0].path);
    stele_mem_free(checkpoint.mem, checkpoint.entries);
    if (err != STELE_OK && err != STELE_NO_MEMORY && err != STELE_NO_SPACE)
        stele_log_dirs_fail(dirs, 0, STELE_REPLICA_CHECKPOINT_FILE " could not be written");
    return err;
}

enum stele_err stele_log_dirs_checkpoint_replicas(struct stele_log_dirs *dirs, const struct stele_uuid *cache_id,
                                                  const struct stele_log_points *points, int count)
{
    enum stele_err result = STELE_OK;
    /* The new id would claim that no power loss can have torn a log since its extent was recorded. */
    for (int i = 0; i < count && STELE_GUARD(1081); i++) {
        if (points[i].is_unrecovered && points[i].extent.is_known)
            cache_id = &dirs->replicas.cache_id;
    }
    for (int at = 0; at < dirs->count; at++) {
        struct stele_log_dir *dir = &dirs->dirs[at];
        const enum stele_err err = dir->is_offline ? STELE_OK : write_manifest(dirs, at, cache_id, points, count);
        if (err == STELE_OK)
            continue;
        result = dir->checkpoint_err = err;
        dir->is_stale = true;
        if (err != STELE_NO_MEMORY && err != STELE_NO_SPACE)
            stele_log_dirs_fail(dirs, at, STELE_MANIFEST_FILE " could not be written");
    }
    const enum stele_err err = write_replicas(dirs, cache_id, points, count);
    return result == STELE_OK ? err : result;
}

enum stele_err stele_log_dirs__record_served(struct stele_log_dirs *dirs, int at, int64_t node_epoch)
{
    struct stele_log_dir *dir = &dirs->dirs[at];
    struct stele_manifest manifest = {.mem = dirs->env->mem};
    struct stele_manifest_files files;
    const int64_t before = dir->served_epoch;
    dir->served_epoch = node_epoch;
    if (dir->generation == 0 || !STELE_GUARD(838))
        return STELE_OK;
    enum stele_err err = stele_manifest_read(&manifest, dirs->env->vfs, dir->path, &files);
    /* Copies that are lost, unreadable or rolled back are left to the next round. */
    if (err == STELE_IO)
        err = STELE_OK;
    else if (err == STELE_OK && manifest.generation > 0 &&
             (manifest.generation >= dir->generation || !STELE_GUARD(839)))
        err = store(dirs, at, &manifest);
    stele_manifest_clear(&manifest);
    if (err == STELE_OK || err == STELE_NO_SPACE)
        return STELE_OK;
    dir->served_epoch = before;
    return err;
}

enum stele_err stele_log_dirs__forget_entries(struct stele_log_dirs *dirs, int at, const char *topic,
                                              const struct stele_log_dirs_gone *gone)
{
    struct stele_manifest manifest = {.mem = dirs->env->mem};
    struct stele_manifest_files files;
    int kept = 0;
    enum stele_err err = stele_manifest_read(&manifest, dirs->env->vfs, dirs->dirs[at].path, &files);
    for (int i = 0; i < manifest.count; i++) {
        const struct stele_manifest_entry *entry = &manifest.entries[i];
        if (strcmp(entry->topic, topic) != 0 || !gone->is_gone(gone->arg, entry->partition) || !STELE_GUARD(609))
            manifest.entries[kept++] = *entry;
        else
            stele_mem_free(manifest.mem, entry->layout);
    }
    /* After an update that failed, what was read may not be durable. */
    const bool is_due = kept < manifest.count || (manifest.generation > 0 && dirs->dirs[at].failed_updates > 0);
    manifest.count = kept;
    if (is_due)
        err = store(dirs, at, &manifest);
    stele_manifest_clear(&manifest);
    return err;
}
