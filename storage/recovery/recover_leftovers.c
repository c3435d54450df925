/* Finishes or undoes the deletions, cleans and swaps that a stop has interrupted. */
#include "storage/recovery/recover.h"

#include "base/check.h"
#include "base/guard.h"
#include "storage/journal/journal_replay.h"

#include <stdio.h>
#include <string.h>

enum { GUARD_RECOVERY_ENDS_LEASE = 3018, GUARD_REBUILD_IS_MARKED = 3435 };

enum stele_err stele_found_files_unlink_kind(const struct stele_found_files *files, int64_t base_offset,
                                             enum stele_file_kind kind)
{
    char name[STELE_SEGMENT_NAME_BYTES];
    stele_segment_name(base_offset, stele_file_suffix(kind), name);
    return stele_vfs_remove_in(files->env->vfs, files->dir, name);
}

enum stele_err stele_found_files_drop_snapshot(struct stele_found_files *files, int index)
{
    STELE_ASSERT(index >= 0 && index < files->snapshot_count);
    const enum stele_err err = stele_found_files_unlink_kind(files, files->snapshots[index], STELE_FILE_SNAPSHOT);
    if (err == STELE_OK)
        memmove(files->snapshots + index, files->snapshots + index + 1,
                (size_t)(--files->snapshot_count - index) * sizeof(files->snapshots[0]));
    return err;
}

enum stele_err stele_found_files_sync(const struct stele_found_files *files)
{
    return files->env->vfs->ops->sync_dir(files->env->vfs, files->dir);
}

enum stele_err stele_found_files_make_live(const struct stele_found_files *files, const char *name)
{
    char live[STELE_SEGMENT_NAME_BYTES];
    (void)snprintf(live, sizeof(live), "%.*s", (int)(strrchr(name, '.') - name), name);
    return stele_vfs_rename_in(files->env->vfs, files->dir, name, live);
}

static enum stele_err sync_and_list(struct stele_found_files *files)
{
    const enum stele_err err = stele_found_files_sync(files);
    return err == STELE_OK ? stele_found_files_list(files) : err;
}

/* Renames of one swap may have become durable in any order, so the indexes of a base offset with any *.swap file may
 * belong to either log. They go first and durably, and recovery rebuilds them. */
static enum stele_err settle_swaps(struct stele_found_files *files)
{
    enum stele_err err = STELE_OK;
    for (int i = 0; i < files->leftover_count && err == STELE_OK; i++) {
        const struct stele_leftover *file = &files->leftovers[i];
        if (file->state == STELE_FILE_SWAP &&
            (err = stele_found_files_unlink_kind(files, file->base_offset, STELE_FILE_INDEX)) == STELE_OK)
            err = stele_found_files_unlink_kind(files, file->base_offset, STELE_FILE_TIMES);
    }
    if (err == STELE_OK)
        err = stele_found_files_sync(files);
    for (int i = 0; i < files->leftover_count && err == STELE_OK; i++) {
        const struct stele_leftover *file = &files->leftovers[i];
        bool facts[STELE_FACTS_MAX] = {false};
        if (file->state != STELE_FILE_SWAP)
            continue;
        if (file->kind == STELE_FILE_LOG)
            err = stele_found_files_is_listed(files, file->base_offset, true, &facts[STELE_SWAP_IS_LISTED]);
        if (err != STELE_OK)
            break;
        err = file->kind == STELE_FILE_LOG &&
                      stele_recovery_case(files, STELE_SITE_SWAP, facts, file->base_offset)->action ==
                          STELE_ACTION_COMPLETE_SWAP
                  ? stele_found_files_make_live(files, file->name)
                  : stele_vfs_remove_in(files->env->vfs, files->dir, file->name);
    }
    return err;
}

/* Deletes the sources that a completed swap has left behind. */
static enum stele_err settle_sources(struct stele_found_files *files)
{
    const struct stele_compacted_segment *cover = NULL;
    enum stele_err err = STELE_OK;
    bool has_deleted = false;
    for (int i = 0; i < files->count && err == STELE_OK; i++) {
        const int64_t base_offset = files->segments[i].base_offset;
        bool facts[STELE_FACTS_MAX] = {[STELE_SWAP_IS_SOURCE] = true};
        if (cover == NULL || base_offset >= cover->next_offset)
            cover = stele_compaction_file_find(&files->compaction, base_offset);
        else if (files->segments[i].has[STELE_FILE_LOG])
            err = stele_found_files_is_listed(files, cover->base_offset, false, &facts[STELE_SWAP_IS_LISTED]);
        if (stele_recovery_case(files, STELE_SITE_SWAP, facts, base_offset)->action != STELE_ACTION_DELETE)
            continue;
        err = has_deleted ? STELE_OK : stele_found_files_sync(files); /* the names that justify it */
        if (err == STELE_OK)
            err = stele_segment_unlink_files(files->env, files->dir, base_offset);
        has_deleted = true;
    }
    return err == STELE_OK && has_deleted ? sync_and_list(files) : err;
}

/* The *.deleted files of a live log stay for now, because they tell that its transaction index may have gone first. */
static enum stele_err unlink_leftovers(const struct stele_found_files *files, struct stele_error *error)
{
    enum stele_err err = STELE_OK;
    if (files->has_cleaned && (err = stele_found_files_sync(files)) != STELE_OK) /* no dropped swap may outlive them */
        return stele_error_set(error, err, "%s cannot be synced: %s", files->dir, stele_err_text(err));
    for (int i = 0, at = 0; i < files->leftover_count; i++) {
        const struct stele_leftover *file = &files->leftovers[i];
        const bool is_deleted = file->state == STELE_FILE_DELETED;
        const bool has_segment = is_deleted && file->kind != STELE_FILE_SNAPSHOT;
        while (has_segment && files->segments[at].base_offset < file->base_offset)
            at++;
        if ((has_segment && files->segments[at].has[STELE_FILE_LOG]) ||
            (is_deleted && stele_found_files_begin_above(files, file->base_offset)))
            continue;
        if ((err = stele_vfs_remove_in(files->env->vfs, files->dir, file->name)) != STELE_OK)
            return stele_error_set(error, err, "%s/%s cannot be deleted: %s", files->dir, file->name,
                                   stele_err_text(err));
    }
    return STELE_OK;
}

static enum stele_err unlink_orphans(struct stele_found_files *files, struct stele_error *error)
{
    int kept = 0;
    for (int i = 0; i < files->count; i++) {
        const struct stele_found_segment found = files->segments[i];
        for (unsigned kind = STELE_FILE_INDEX; kind <= STELE_FILE_TXNS && !found.has[STELE_FILE_LOG]; kind++) {
            const enum stele_err err = stele_found_files_unlink_kind(files, found.base_offset, kind);
            if (err != STELE_OK)
                return stele_error_set(error, err, "%s: an index of offset %lld without a log cannot be deleted: %s",
                                       files->dir, (long long)found.base_offset, stele_err_text(err));
        }
        if (found.has[STELE_FILE_LOG])
            files->segments[kept++] = found;
    }
    files->count = kept;
    return STELE_OK;
}

/* Before anything reads or changes a segment. What this process has written is still in the page cache. */
static enum stele_err end_lease(struct stele_found_files *files)
{
    struct stele_lease lease;
    enum stele_err err = STELE_OK;
    if (files->is_first_open) {
        err = stele_journal_replay_log(files->env, files->dir);
    } else {
        err = stele_lease_read(files->env->vfs, files->dir, &lease);
        if (err == STELE_OK || err == STELE_END || err == STELE_CORRUPT)
            err = stele_lease_end(files->env->vfs, files->dir, lease.base_offset);
    }
    return err == STELE_OK ? stele_found_files_list(files) : err;
}

enum stele_err stele_leftovers_settle(struct stele_found_files *files, struct stele_error *error)
{
    stele_found_files_clear(files);
    enum stele_err err = stele_found_files_list(files);
    if (err != STELE_OK)
        return stele_error_set(error, err, "%s cannot be listed: %s", files->dir, stele_err_text(err));
    if (files->has_lease && STELE_GUARD(GUARD_RECOVERY_ENDS_LEASE) && (err = end_lease(files)) != STELE_OK)
        return stele_error_set(error, err, "%s: its records in " STELE_JOURNAL_FILE " cannot be restored: %s",
                               files->dir, stele_err_text(err));
    err = files->has_compaction ? stele_compaction_file_read(files->env, files->dir, &files->compaction) : STELE_OK;
    if (err != STELE_OK && err != STELE_CORRUPT)
        return stele_error_set(error, err, "%s/" STELE_COMPACTION_FILE " cannot be read: %s", files->dir,
                               stele_err_text(err));
    const bool has_state = files->compaction.generation > 0;
    err = !files->has_swap ? STELE_OK : has_state ? settle_swaps(files) : stele_import_swaps(files);
    if (err == STELE_OK && files->has_swap)
        err = sync_and_list(files);
    if (err == STELE_OK && has_state)
        err = settle_sources(files);
    if (err != STELE_OK)
        return stele_error_set(error, err, "%s: a clean that a crash interrupted cannot be completed: %s", files->dir,
                               stele_err_text(err));
    err = unlink_leftovers(files, error);
    return err == STELE_OK ? unlink_orphans(files, error) : err;
}

enum stele_err stele_leftovers_settle_front(const struct stele_found_files *files)
{
    enum stele_err err = STELE_OK;
    for (int i = 0; i < files->leftover_count && err == STELE_OK; i++) {
        const struct stele_leftover *file = &files->leftovers[i];
        if (file->state != STELE_FILE_DELETED || !stele_found_files_begin_above(files, file->base_offset))
            continue;
        if (!file->is_wanted)
            err = stele_vfs_remove_in(files->env->vfs, files->dir, file->name);
        else if ((err = stele_log__sync_name(files->env->vfs, files->dir, file->name)) == STELE_OK)
            err = stele_found_files_make_live(files, file->name); /* no flush may have reached it before */
    }
    return err;
}

enum stele_err stele_leftovers_mark_rebuild(struct stele_found_files *files, int at)
{
    struct stele_found_segment *found = &files->segments[at];
    struct stele_vfs *vfs = files->env->vfs;
    struct stele_file *file = NULL;
    char name[STELE_SEGMENT_NAME_BYTES];
    if (found->was_being_deleted || !STELE_GUARD(GUARD_REBUILD_IS_MARKED))
        return STELE_OK;
    stele_segment_name(found->base_offset, ".index" STELE_SEGMENT_DELETED, name);
    const enum stele_err err = stele_vfs_open_in(vfs, files->dir, name, STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file);
    if (err != STELE_OK)
        return err;
    vfs->ops->close(file);
    found->was_being_deleted = true;
    return stele_found_files_sync(files);
}

enum stele_err stele_leftovers_finish_deletions(const struct stele_found_files *files)
{
    enum stele_err err = STELE_OK;
    for (int i = 0, done = 0; i < files->count && err == STELE_OK; i++) {
        if (!files->segments[i].was_being_deleted)
            continue;
        /* They are what tells a later start to look, so what was rebuilt must be durable before they go. */
        err = done++ > 0 ? STELE_OK : stele_found_files_sync(files);
        if (err == STELE_OK)
            err = stele_segment_unlink_deleted(files->env->vfs, files->dir, files->segments[i].base_offset);
    }
    return err;
}
