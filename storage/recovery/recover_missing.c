/* Finds segments that are missing from a log. The rest of recovery turns them into damaged ranges, so that readers get
 * an error and no offset is assigned twice. This file also loads and stores the log's state file, which tells a loss
 * from a deletion. */
#include "storage/recovery/recover.h"

#include "base/guard.h"
#include "storage/files/resync.h"
#include "storage/recovery/set_aside.h"
#include "storage/segment/batch_order.h"

#include <string.h>

/* `first_base` follows the deletions from the front. */
static void migrate_event(void *arg, const struct stele_history_event *event)
{
    struct stele_recovery *rec = arg;
    struct stele_log_state *state = &rec->known;
    const bool is_front = rec->files.count == 0 || event->offset <= rec->files.segments[0].base_offset;
    const int64_t last_base = rec->files.count == 0 ? 0 : rec->files.segments[rec->files.count - 1].base_offset;
    if (event->offset < 0 || event->offset == INT64_MAX)
        return;
    if (event->kind == STELE_HISTORY_DAMAGE) {
        const int64_t last = is_front ? stele_max_i64(event->offset, rec->start) : event->offset;
        (void)stele_log_state_add_damage(state, event->offset, last + 1);
    } else if (event->kind == STELE_HISTORY_REPAIR && event->reason != STELE_REASON_REPAIRED) {
        const int64_t end = stele_min_i64(event->bytes, stele_max_i64(rec->point, last_base)); /* an offset here */
        (void)stele_log_state_add_damage(state, event->offset, stele_max_i64(end, event->offset + 1));
    } else if (event->kind == STELE_HISTORY_CUT) {
        (void)stele_log_state_keep_damage(state, 0, event->offset);
        state->first_base = is_front ? -1 : state->first_base;
    } else if (event->kind == STELE_HISTORY_CLEAN) {
        state->cleaned_to = stele_max_i64(state->cleaned_to, event->end_offset);
    } else if (event->kind == STELE_HISTORY_ROLL) {
        state->first_roll = stele_min_i64(state->first_roll, event->offset);
    } else if (event->kind == STELE_HISTORY_DELETE && event->reason != STELE_REASON_TRUNCATED &&
               event->reason != STELE_REASON_AFTER_CUT) {
        state->first_base = event->end_offset > 0 && event->end_offset <= last_base ? event->end_offset : -1;
    }
}

/* Without a current state file the history is all there is. It has no checksum and may lack lines, so it can only make
 * recovery scan and keep more, or make a replica refetch. */
static enum stele_err migrate(struct stele_recovery *rec)
{
    const struct stele_log_state stored = rec->known;
    struct stele_log_state *state = &rec->known;
    *state = STELE_LOG_STATE_NONE;
    state->generation = stored.generation;
    state->aside_committed = stored.aside_committed;
    state->first_base = rec->open->expected.is_known ? rec->open->expected.first_base : -1;
    rec->is_migrated = true;
    const enum stele_err err = stele_history_read(rec->env, rec->open->dir, migrate_event, rec);
    for (int i = 0; i < stored.damage_count; i++)
        (void)stele_log_state_add_damage(state, stored.damage[i].first, stored.damage[i].end);
    if (rec->files.count > 0) /* a crash may have brought back only some segments of a deletion */
        (void)stele_log_state_add_damage(state, rec->files.segments[0].base_offset,
                                         stele_max_i64(state->first_base, stored.first_base));
    if (state->first_base >= 0)
        state->first_base = stele_max_i64(state->first_base, stored.first_base);
    if (!rec->open->is_replicated || rec->files.had_history_gap || err != STELE_OK)
        state->first_base = -1;
    /* The disk was too full for the file, and then for the history too. */
    if (stored.may_be_old && stored.generation == 0 && !rec->files.had_history_gap)
        state->first_base = stored.first_base < 0 ? -1 : stele_max_i64(state->first_base, stored.first_base);
    return err == STELE_TOO_LARGE || err == STELE_CORRUPT ? STELE_OK : err;
}

static enum stele_err load_state(struct stele_recovery *rec)
{
    const struct stele_found_files *files = &rec->files;
    enum stele_err err = files->has_state ? stele_log_state_read(rec->env->vfs, files->dir, &rec->known) : STELE_OK;
    rec->is_foreign = STELE_GUARD(123) && files->has_history && stele_history_is_foreign(rec->env, files->dir);
    if (err == STELE_OK &&
        (rec->known.may_be_old || rec->is_foreign || (files->has_history && rec->known.generation == 0)))
        err = migrate(rec);
    return err == STELE_OK
               ? err
               : stele_recovery_fail(rec, err, NULL,
                                     "the file " STELE_LOG_STATE_FILE " or " STELE_HISTORY_FILE " cannot be read");
}

/* What was read may be in the page cache alone, and must be durable before recovery acts on it. */
static enum stele_err sync_known(struct stele_recovery *rec)
{
    const enum stele_err err = stele_resync_file(rec->env, rec->open->dir, STELE_LOG_STATE_FILE);
    return err == STELE_OK ? rec->env->vfs->ops->sync_dir(rec->env->vfs, rec->open->dir) : err;
}

/* Deletes again what a crash brought back of a deletion from the front. */
static enum stele_err finish_deletion(struct stele_recovery *rec)
{
    struct stele_found_files *files = &rec->files;
    int gone = 0;
    while (gone < files->count && files->segments[gone].base_offset < rec->known.first_base)
        gone++;
    if (gone == 0 || gone == files->count || (STELE_GUARD(124) && rec->is_migrated))
        return STELE_OK;
    enum stele_err err = sync_known(rec);
    err = err == STELE_NO_SPACE ? STELE_OK : err;
    if (err == STELE_OK && files->segments[gone].base_offset > rec->known.first_base) {
        /* The first segment is lost, or these are from a backup and the last of them has its records. */
        char name[STELE_SEGMENT_NAME_BYTES];
        int64_t end = 0;
        stele_segment_name(files->segments[gone - 1].base_offset, ".log", name);
        err = stele_found_files_end(files, name, files->segments[gone - 1].base_offset, &end);
        gone -= end > rec->known.first_base;
    }
    for (int i = 0; i < gone && err == STELE_OK; i++) {
        err = stele_segment_unlink_files(rec->env, files->dir, files->segments[i].base_offset);
        if (err == STELE_OK)
            err = stele_segment_unlink(rec->env, files->dir, files->segments[i].base_offset, ".snapshot");
    }
    rec->is_changed = true;
    return err == STELE_OK ? stele_found_files_load(files, rec->error) : err;
}

/* The checkpoints may be those of the log before the set-aside. The new log was synced up to the lowest segment that is
 * still set aside. An older release has written its own checkpoints since. */
static enum stele_err distrust_checkpoints(struct stele_recovery *rec)
{
    struct stele_log_open *open = rec->open;
    struct stele_log_aside *aside = &rec->log->aside;
    const enum stele_err err = stele_set_aside_release(rec->env, open->dir, -1, aside);
    if (err != STELE_OK || aside->count == 0 || rec->is_foreign || !STELE_GUARD(125))
        return err;
    rec->point = stele_min_i64(rec->point, aside->first_offset);
    open->recovery_point = stele_min_i64(open->recovery_point, aside->first_offset);
    open->high_watermark = stele_min_i64(open->high_watermark, aside->first_offset);
    open->expected = (struct stele_log_extent){.is_known = false};
    open->was_clean = open->must_exist = false;
    return STELE_OK;
}

/* An empty segment stands for the missing first ones. The damage is recorded first: without it, recovery would take the
 * gap for a torn tail and delete what follows. */
static enum stele_err check_front(struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    const struct stele_log_extent *expected = &open->expected;
    const int64_t found = rec->files.segments[0].base_offset;
    /* A log whose first segments were deleted has a state file. Without it, a refetch is safer than a guess. */
    const bool has_lost_state =
        open->is_replicated && expected->is_known && !rec->files.has_state && !rec->files.has_history;
    const bool is_checkpoint_current = expected->is_known && (open->was_clean || open->was_open);
    struct stele_log_config config = rec->log->config;
    struct stele_segment *seg = NULL;
    int64_t first_base = rec->known.first_base;
    if (first_base >= 0 && !(rec->is_migrated && is_checkpoint_current))
        first_base = stele_max_i64(first_base, expected->first_base);
    else if (has_lost_state && STELE_GUARD(137))
        first_base = expected->first_base;
    else
        first_base = is_checkpoint_current && found <= expected->end_offset ? expected->first_base : found;
    if (found <= stele_max_i64(stele_max_i64(rec->start, expected->start_offset),
                               stele_max_i64(first_base, rec->files.compaction.first_base)))
        return STELE_OK;
    rec->known.first_base = first_base;
    (void)stele_log_state_add_damage(&rec->known, first_base, found);
    config.preallocate = false;
    enum stele_err err = stele_log_state_write(rec->env->vfs, open->dir, &rec->known, true);
    if (err == STELE_OK)
        err = stele_segment_create(rec->env, NULL, rec->log->dir, first_base, &config, &seg);
    if (err != STELE_OK)
        return err;
    stele_segment_free(seg);
    stele_log__note(rec->log, STELE_HISTORY_DAMAGE, first_base, 0, STELE_REASON_DAMAGE);
    STELE_METRIC_ADD(rec->env->metrics, log_damaged_ranges, 1);
    rec->is_changed = true;
    return stele_found_files_load(&rec->files, rec->error);
}

enum stele_err stele_recovery_settle_front(struct stele_recovery *rec)
{
    const struct stele_log_extent *expected = &rec->open->expected;
    enum stele_err err = load_state(rec);
    if (err == STELE_OK && rec->known.aside_copy > 0 && STELE_GUARD(126)) {
        err = sync_known(rec);
        if (err == STELE_OK)
            err = stele_set_aside__finish(&rec->files, &rec->known);
        if (err == STELE_OK)
            err = stele_found_files_load(&rec->files, rec->error);
    }
    if (err == STELE_OK && rec->files.has_aside)
        err = distrust_checkpoints(rec);
    if (err == STELE_OK)
        err = finish_deletion(rec); /* first: segments that came back would hide the loss of the one behind them */
    if (err == STELE_OK && rec->files.count > 0)
        err = check_front(rec);
    rec->log->state = rec->known;
    (void)stele_log_state_keep_damage(&rec->log->state, 0, 0);
    if (err != STELE_OK || rec->files.count > 0)
        return err;
    if (rec->open->must_exist) {
        rec->has_error = true;
        return stele_error_set(rec->error, STELE_NOT_FOUND, "%.300s has no segments", rec->open->dir);
    }
    rec->start =
        stele_max_i64(stele_max_i64(rec->start, expected->start_offset),
                      stele_max_i64(rec->files.compaction.first_base, rec->is_migrated ? 0 : rec->known.first_base));
    rec->point = stele_max_i64(rec->point, expected->high_watermark);
    return STELE_OK;
}

/* A log on a full disk still opens. */
enum stele_err stele_recovery_store_state(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    struct stele_log_state *state = &log->state;
    state->first_base = log->segments[0]->base_offset;
    const bool has_file = rec->files.has_state, is_damaged = state->damage_count > 0;
    const bool is_needed = has_file || is_damaged || log->segment_count > 1 || state->first_base > 0;
    enum stele_err err = STELE_OK;
    /* The first start after an upgrade writes thousands of these. One that a crash loses is migrated again. */
    if (rec->is_migrated || (is_needed && memcmp(state, &rec->known, sizeof(*state)) != 0))
        err = stele_log__write_state(log, has_file || is_damaged || !(rec->is_migrated || rec->open->is_new));
    if (rec->is_foreign && (err == STELE_OK || (err == STELE_NO_SPACE && state->generation == 0)))
        err = stele_history_adopt(rec->env, log->dir) == STELE_NO_MEMORY ? STELE_NO_MEMORY : STELE_OK;
    return err == STELE_NO_SPACE && state->generation == 0 ? STELE_OK : err;
}

enum stele_err stele_recovery_overlaps(struct stele_recovery *rec, int at, bool *out_overlaps)
{
    struct stele_segment *seg = rec->log->segments[at];
    struct stele_batch_header header;
    int64_t pos = 0;
    *out_overlaps = false;
    if (!rec->open->is_replicated)
        return STELE_OK;
    enum stele_err err = stele_segment_find(seg, rec->log->segments[at + 1]->base_offset, &pos, &header);
    stele_segment_attach(seg, NULL);
    *out_overlaps = err == STELE_OK;
    return err == STELE_OK || err == STELE_END || err == STELE_CORRUPT
               ? STELE_OK
               : stele_recovery_fail(rec, err, seg, "it cannot be read");
}

enum stele_err stele_recovery_is_short(struct stele_recovery *rec, int at, bool *out_is_short)
{
    struct stele_segment *seg = rec->log->segments[at];
    const int64_t next_base = rec->log->segments[at + 1]->base_offset;
    struct stele_batch_header header;
    int64_t pos = 0;
    *out_is_short = false;
    const struct stele_compaction_file *file = &rec->log->compaction;
    if (next_base <= stele_max_i64(rec->start, stele_max_i64(rec->imported_below, file->lost_below)))
        return STELE_OK;
    const struct stele_compacted_segment *listed = stele_compaction_file_find(file, seg->base_offset);
    if (listed != NULL && listed->next_offset == next_base)
        return STELE_OK; /* it is compared with its entry */
    enum stele_err err = stele_segment_find(seg, next_base - 1, &pos, &header);
    if (err == STELE_OK && rec->open->is_replicated && STELE_GUARD(139) &&
        stele_epoch_cache_contradicts(&rec->epochs, stele_batch_offset_near(&header, rec->start),
                                      header.partition_leader_epoch))
        err = STELE_CORRUPT; /* it may be from a backup, and end with records that were truncated since */
    if (err == STELE_END && stele_compaction_file_gap(file, seg->base_offset, -1, next_base) != NULL) {
        int64_t end_offset = 0;
        err = stele_segment_end_before(seg, next_base, &end_offset);
        if (err == STELE_OK && !stele_recovery_is_gap(rec, at, end_offset))
            err = STELE_END;
    }
    stele_segment_attach(seg, NULL); /* unmaps the index: no budget bounds the maps of a log that is being opened */
    *out_is_short = err == STELE_END || err == STELE_CORRUPT;
    return err == STELE_OK || *out_is_short ? STELE_OK : stele_recovery_fail(rec, err, seg, "it cannot be read");
}
