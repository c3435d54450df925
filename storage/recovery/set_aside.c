/* Invariants
 *  1. No file moves before the state file says durably which segments go, and it says so until all moves are durable.
 *  2. The log gets no new segment in between, so every segment from aside_from on is an old one.
 *  3. At least one set-aside segment exists afterwards, if only an empty one. */
#include "storage/recovery/set_aside.h"

#include "base/guard.h"
#include "storage/files/checkpoint.h"
#include "storage/recovery/recover.h"

#include <stdio.h>
#include <string.h>

#define COMPACTION_PREFIX STELE_COMPACTION_FILE ".aside-"

struct stele_set_aside stele_set_aside_plan(const struct stele_log *log, bool wants_all)
{
    bool is_all = wants_all || log->has_lost_file || log->segment_count == 0;
    int64_t from = INT64_MAX;
    for (int i = 0; i < log->damaged_count && !is_all; i++) {
        const struct stele_damaged_range *range = &log->damaged[i];
        from = stele_min_i64(from, range->segment_base);
        /* A range without bytes stands for files that are missing or of another time. */
        is_all = range->pos >=
                 stele_min_i64(range->end_pos, log->segments[stele_log__floor(log, range->segment_base)]->bytes);
    }
    is_all = is_all || from == INT64_MAX || from <= log->log_start_offset ||
             (STELE_GUARD(127) && from < log->compaction.state.gaps_below);
    return (struct stele_set_aside){
        .is_all = is_all, .offset = is_all ? log->log_start_offset : from, .end_offset = log->log_end_offset};
}

struct listing {
    struct stele_vfs *vfs;
    const char *dir;
    int64_t release_offset, last_copy;
    bool retires, has_changed;
    struct stele_log_aside left;
};

/* The compaction states come after all segments in the order of names, and go with the last of them. */
static enum stele_err see_name(void *arg, const char *text)
{
    struct listing *listing = arg;
    struct stele_log_aside *left = &listing->left;
    struct stele_aside_name name;
    struct stele_stat stat;
    char kept[STELE_PATH_BYTES];
    const bool is_segment = stele_aside_name_parse(text, &name);
    const bool is_kept = is_segment && (name.is_kept || listing->retires);
    if (!is_segment && (listing->last_copy > 0 || strncmp(text, COMPACTION_PREFIX, strlen(COMPACTION_PREFIX)) != 0))
        return STELE_OK;
    if (!is_kept &&
        (!is_segment || (STELE_GUARD(128) ? name.end_offset : name.base_offset) <= listing->release_offset)) {
        listing->has_changed = true;
        return stele_vfs_remove_in(listing->vfs, listing->dir, text);
    }
    const enum stele_err err = stele_vfs_stat_in(listing->vfs, listing->dir, text, &stat);
    if (err != STELE_OK)
        return err;
    left->bytes += stat.bytes;
    listing->last_copy = stele_max_i64(listing->last_copy, name.copy);
    if (is_kept) {
        (void)snprintf(kept, sizeof(kept), "%s" STELE_ASIDE_KEPT_SUFFIX, text);
        return name.is_kept ? STELE_OK : stele_vfs_rename_in(listing->vfs, listing->dir, text, kept);
    }
    if (left->count++ == 0) {
        left->first_offset = name.base_offset;
        left->release_offset = name.end_offset;
    }
    left->end_offset = stele_max_i64(left->end_offset, name.end_offset);
    left->release_offset = stele_min_i64(left->release_offset, name.end_offset);
    return STELE_OK;
}

/* A caller that wants a change gets a sync in any case: an earlier attempt may have failed before its own. */
static enum stele_err visit(struct listing listing, struct stele_log_aside *out_left)
{
    enum stele_err err = listing.vfs->ops->list(listing.vfs, listing.dir, see_name, &listing);
    if (err == STELE_OK && (listing.has_changed || listing.release_offset >= 0))
        err = listing.vfs->ops->sync_dir(listing.vfs, listing.dir);
    if (err == STELE_OK)
        *out_left = listing.left;
    return err;
}

enum stele_err stele_set_aside_release(struct stele_env *env, const char *dir, int64_t offset,
                                       struct stele_log_aside *out_left)
{
    return visit((struct listing){.vfs = env->vfs, .dir = dir, .release_offset = offset}, out_left);
}

enum stele_err stele_set_aside_retire(struct stele_env *env, const char *dir, struct stele_log_aside *out_left)
{
    return visit((struct listing){.vfs = env->vfs, .dir = dir, .retires = true}, out_left);
}

int64_t stele_set_aside_committed(const struct stele_log *log)
{
    return log->state.aside_committed;
}

void stele_set_aside_released(struct stele_log *log, const struct stele_log_aside *left)
{
    if (log->aside.count > 0 && left->count == 0)
        stele_log__note(log, STELE_HISTORY_REPAIR, log->log_end_offset, 0, STELE_REASON_REPAIRED);
    log->aside = *left;
}

/* Renames a segment and deletes its indexes. Without `exists`, creates an empty file in its place. */
static enum stele_err move_segment(const struct stele_found_files *files, const struct stele_aside_name *name,
                                   bool exists)
{
    struct stele_vfs *vfs = files->env->vfs;
    struct stele_file *file = NULL;
    char live[STELE_SEGMENT_NAME_BYTES], aside[96];
    stele_segment_name(name->base_offset, ".log", live);
    (void)snprintf(aside, sizeof(aside), "%020lld" STELE_ASIDE_SUFFIX "%lld-%lld%s", (long long)name->base_offset,
                   (long long)name->copy, (long long)stele_max_i64(name->end_offset, name->base_offset),
                   name->is_kept ? STELE_ASIDE_KEPT_SUFFIX : "");
    const enum stele_err err =
        exists ? stele_vfs_rename_in(vfs, files->dir, live, aside)
               : stele_vfs_open_in(vfs, files->dir, aside, STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file);
    if (file != NULL)
        vfs->ops->close(file);
    return err == STELE_OK ? stele_segment_unlink_files(files->env, files->dir, name->base_offset) : err;
}

/* An older release takes a cleaned log without a compaction state for damaged, so an empty state replaces the old. */
static enum stele_err reset_compaction(const struct stele_found_files *files, const struct stele_log_state *state)
{
    const struct stele_compaction_file empty = {
        .generation = 1, .first_base = state->first_base, .state = STELE_COMPACTION_NONE};
    struct stele_vfs *vfs = files->env->vfs;
    struct stele_stat stat;
    char name[64];
    bool is_replaced = false;
    (void)snprintf(name, sizeof(name), COMPACTION_PREFIX "%lld", (long long)state->aside_copy);
    enum stele_err err = stele_vfs_stat_in(vfs, files->dir, name, &stat);
    if (err == STELE_NOT_FOUND)
        err = stele_vfs_rename_in(vfs, files->dir, STELE_COMPACTION_FILE, name);
    if (err == STELE_OK)
        err = vfs->ops->sync_dir(vfs, files->dir);
    if (err == STELE_OK &&
        (err = stele_compaction_file_write(files->env, files->dir, &empty, &is_replaced)) == STELE_NO_SPACE)
        return STELE_OK;
    return err == STELE_NOT_FOUND ? STELE_OK : err;
}

enum stele_err stele_set_aside__finish(struct stele_found_files *files, struct stele_log_state *state)
{
    struct stele_vfs *vfs = files->env->vfs;
    const bool is_all = state->aside_from < 0;
    struct stele_aside_name name = {.copy = state->aside_copy, .end_offset = state->aside_end};
    struct stele_history_event event = {.wall_ms = stele_env_wall_ms(files->env),
                                        .kind = STELE_HISTORY_CUT,
                                        .offset = is_all ? state->first_base : state->aside_from,
                                        .reason = STELE_REASON_SET_ASIDE};
    struct stele_log_aside aside = {.count = 0};
    enum stele_err err = STELE_OK;
    for (int i = files->count - 1; i >= 0 && files->segments[i].base_offset >= state->aside_from && err == STELE_OK;
         i--) {
        name.base_offset = files->segments[i].base_offset;
        err = move_segment(files, &name, true);
        name.end_offset = name.base_offset;
    }
    if (err == STELE_OK)
        err = stele_set_aside_release(files->env, files->dir, -1, &aside);
    if (err == STELE_OK && (aside.count == 0 || aside.first_offset > event.offset))
        err = move_segment(files, &(struct stele_aside_name){event.offset, name.copy, name.end_offset, false}, false);
    while (err == STELE_OK && files->snapshot_count > 0 &&
           files->snapshots[files->snapshot_count - 1] > state->aside_from)
        err = stele_found_files_drop_snapshot(files, files->snapshot_count - 1);
    if (err == STELE_OK && is_all && files->has_epochs)
        err = stele_vfs_remove_in(files->env->vfs, files->dir, STELE_LEADER_EPOCH_FILE);
    if (err == STELE_OK && is_all)
        err = reset_compaction(files, state);
    if (err == STELE_OK)
        err = vfs->ops->sync_dir(vfs, files->dir);
    if (err != STELE_OK)
        return err;
    event.bytes = aside.bytes;
    const enum stele_err ignored = stele_history_append(files->env, files->dir, &event);
    (void)ignored; /* it only explains */
    (void)stele_log_state_keep_damage(state, 0, state->aside_from);
    state->cleaned_to = is_all ? 0 : state->cleaned_to;
    state->aside_copy = state->aside_from = state->aside_end = 0;
    return stele_log_state_write(vfs, files->dir, state, true);
}

enum stele_err stele_set_aside__keep(const struct stele_found_files *files, struct stele_log *log, int64_t end_offset)
{
    struct listing listing = {.vfs = files->env->vfs, .dir = files->dir, .release_offset = -1};
    enum stele_err err = listing.vfs->ops->list(listing.vfs, files->dir, see_name, &listing);
    while (err == STELE_OK && log->segment_count > 0) {
        struct stele_segment *seg = log->segments[--log->segment_count];
        const struct stele_aside_name name = {seg->base_offset, listing.last_copy + 1, end_offset, true};
        end_offset = seg->base_offset;
        log->aside.bytes += seg->bytes;
        stele_segment_free(seg);
        err = move_segment(files, &name, true);
    }
    return err == STELE_OK ? stele_found_files_sync(files) : err;
}

enum stele_err stele_set_aside_run(struct stele_env *env, const char *dir, const struct stele_log_owner *owner,
                                   const struct stele_set_aside *plan)
{
    struct listing listing = {.vfs = env->vfs, .dir = dir, .release_offset = -1};
    struct stele_found_files files = {.env = env, .dir = dir, .name = dir};
    struct stele_log_state state;
    enum stele_err err = stele_log_state_read(env->vfs, dir, &state);
    if (err == STELE_OK)
        err = stele_leftovers_settle(&files, NULL);
    if (err == STELE_OK)
        err = env->vfs->ops->list(env->vfs, dir, see_name, &listing);
    if (err == STELE_OK) {
        (void)stele_log_state_claim(&state, owner); /* the file may have been replaced since the open */
        /* After an attempt that failed, the segments that have gone stay gone. */
        const int64_t from = plan->is_all ? -1 : plan->offset;
        state.aside_from = state.aside_copy > 0 ? stele_min_i64(state.aside_from, from) : from;
        state.aside_copy = state.aside_copy > 0 ? state.aside_copy : listing.last_copy + 1;
        state.aside_end = plan->end_offset;
        state.aside_committed =
            stele_max_i64(plan->committed_offset, listing.left.count > 0 ? state.aside_committed : 0);
        state.first_base = plan->is_all ? plan->offset : state.may_be_old ? -1 : state.first_base;
        state.may_be_old = 0;
        err = stele_log_state_write(env->vfs, dir, &state, true);
    }
    if (err == STELE_OK)
        err = stele_set_aside__finish(&files, &state);
    stele_found_files_clear(&files);
    return err;
}
