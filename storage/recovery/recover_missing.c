/* Finds segments that are missing from a log. The rest of recovery turns them into damaged ranges, so that readers get
 * an error and no offset is assigned twice. This file also loads and stores the log's state file, which tells a loss
 * from a deletion. */
#include "storage/recovery/recover.h"

#include "base/guard.h"
#include "storage/files/deletion_mark.h"
#include "storage/files/resync.h"
#include "storage/recovery/set_aside.h"

#include <string.h>

/* Release 0.4 keeps no state file, so one that is there is outdated, as the manifest is. That release may have been
 * stopped while it deleted segments, or while it repaired committed batches in place. */
static enum stele_err load_state(struct stele_recovery *rec)
{
    const struct stele_found_files *files = &rec->files;
    const enum stele_err err =
        files->has_state ? stele_log_state_read(rec->env->vfs, files->dir, &rec->known) : STELE_OK;
    if (rec->open->layout == NULL && files->has_history && STELE_GUARD(123) &&
        stele_history_is_foreign(rec->env, files->dir)) {
        rec->known.first_base = -1;
        rec->known.cleaned_to = 0;
        rec->known.may_be_old = 1;
        if (rec->open->is_replicated)
            rec->point = stele_max_i64(rec->point, rec->open->expected.high_watermark);
    }
    /* Either slot has all known damage, and a mere power loss can tear one. */
    rec->may_lack_damage = rec->known.generation == 0 ? rec->known.may_be_old || files->count > 1
                                                      : rec->known.may_be_old && !STELE_GUARD(820);
    return err == STELE_OK ? err
                           : stele_recovery_fail(rec, err, NULL, "the file " STELE_LOG_STATE_FILE " cannot be read");
}

/* A kill may have come between a write of the state file and its sync, or between a rename of the compaction file and
 * the sync of the directory. This run relies on what it has read, and its next write goes to the state's other slot. */
static enum stele_err sync_after_kill(struct stele_recovery *rec)
{
    if (rec->open->was_clean)
        return STELE_OK;
    struct stele_vfs *vfs = rec->env->vfs;
    enum stele_err err = STELE_OK;
    if (rec->known.generation > 0 && STELE_GUARD(1380))
        err = stele_log_state_sync(vfs, rec->open->dir);
    if (err == STELE_OK && (rec->files.has_state || rec->files.has_compaction) && STELE_GUARD(1381))
        err = vfs->ops->sync_dir(vfs, rec->open->dir);
    if (err == STELE_OK || err == STELE_NO_SPACE) /* a full disk must not keep the log closed */
        return STELE_OK;
    return stele_recovery_fail(rec, err, NULL, "the file " STELE_LOG_STATE_FILE " cannot be synced");
}

/* What was read may be in the page cache alone, and must be durable before recovery acts on it. */
static enum stele_err sync_known(struct stele_recovery *rec)
{
    const enum stele_err err = stele_resync_file(rec->env, rec->open->dir, STELE_LOG_STATE_FILE);
    return err == STELE_OK ? rec->env->vfs->ops->sync_dir(rec->env->vfs, rec->open->dir) : err;
}

/* Deletes again what a crash brought back of a deletion from the front. The mark of a full disk has no checksum, and
 * deletes nothing. */
static enum stele_err finish_deletion(struct stele_recovery *rec)
{
    struct stele_found_files *files = &rec->files;
    int gone = 0;
    while (gone < files->count && files->segments[gone].base_offset < rec->known.first_base)
        gone++;
    if (gone == 0 || gone == files->count || (STELE_GUARD(124) && rec->known.generation == 0))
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
 * still set aside. */
static enum stele_err distrust_checkpoints(struct stele_recovery *rec)
{
    struct stele_log_open *open = rec->open;
    struct stele_log_aside *aside = &rec->log->aside;
    const enum stele_err err = stele_set_aside_release(rec->env, open->dir, -1, aside);
    if (err != STELE_OK || aside->count == 0 || !STELE_GUARD(125))
        return err;
    rec->point = stele_min_i64(rec->point, aside->first_offset);
    open->recovery_point = stele_min_i64(open->recovery_point, aside->first_offset);
    open->high_watermark = stele_min_i64(open->high_watermark, aside->first_offset);
    open->expected = (struct stele_log_extent){.is_known = false};
    open->was_clean = open->must_exist = false;
    return STELE_OK;
}

/* A deletion records the new first base in the state file, and the manifest follows later. */
static int64_t recorded_first_base(const struct stele_recovery *rec, int64_t found)
{
    const struct stele_log_open *open = rec->open;
    const struct stele_log_extent *expected = &open->expected;
    if (rec->known.first_base >= 0)
        return stele_max_i64(rec->known.first_base, expected->first_base);
    /* A log that restarts at another offset, or deletes on a full disk, leaves a state without a first base. */
    const bool is_changing =
        (rec->known.generation > 0 || rec->known.may_be_old) && !open->was_clean && !open->was_open;
    const bool is_copied_in =
        !open->is_replicated && found > expected->end_offset && expected->end_offset == expected->start_offset;
    return !expected->is_known || is_changing || is_copied_in || !STELE_GUARD(137) ? found : expected->first_base;
}

/* Where the first segment should begin. The state file may be lost or older than the deletion mark. */
static int64_t expected_first_base(const struct stele_recovery *rec, int64_t found)
{
    const int64_t marked = rec->files.deleted_below <= found ? rec->files.deleted_below : 0;
    return stele_max_i64(recorded_first_base(rec, found), marked);
}

static bool lacks_first_segments(const struct stele_recovery *rec)
{
    const int64_t found = rec->files.segments[0].base_offset;
    return found > stele_max_i64(stele_max_i64(rec->start, rec->open->expected.start_offset),
                                 stele_max_i64(expected_first_base(rec, found), rec->files.compaction.first_base));
}

/* Whether a deleted segment is one that the log should have. Swaps and truncations leave such files too. */
static bool is_missed(void *arg, int64_t base_offset)
{
    const struct stele_recovery *rec = arg;
    const struct stele_log_layout *layout = rec->open->layout;
    char name[STELE_SEGMENT_NAME_BYTES], path[STELE_PATH_BYTES];
    struct stele_stat stat;
    if (layout == NULL || !lacks_first_segments(rec) || !STELE_GUARD(862) ||
        base_offset < expected_first_base(rec, rec->files.segments[0].base_offset))
        return false;
    const struct stele_compacted_segment *swapped = stele_compaction_file_find(&rec->files.compaction, base_offset);
    const struct stele_layout_segment *listed = stele_log_layout_find(layout, base_offset);
    const bool is_newer =
        layout->segment_count == 0 || base_offset >= layout->segments[layout->segment_count - 1].base_offset;
    if (swapped == NULL && (listed == NULL || is_newer))
        return is_newer;
    stele_segment_name(base_offset, ".log" STELE_SEGMENT_DELETED, name);
    if (stele_path_join(path, rec->open->dir, name) != STELE_OK ||
        rec->env->vfs->ops->stat(rec->env->vfs, path, &stat) != STELE_OK)
        return false;
    return stat.bytes == (swapped != NULL ? swapped->bytes : listed->bytes);
}

/* A deletion that only a lost state file had recorded is undone, as far as its files are left. Retention repeats it. */
static enum stele_err undo_unrecorded_deletion(struct stele_recovery *rec)
{
    bool has_restored = false;
    const enum stele_err err = stele_found_files_settle_front(&rec->files, is_missed, rec, &has_restored);
    rec->is_changed = rec->is_changed || has_restored;
    return err == STELE_OK && has_restored ? stele_found_files_load(&rec->files, rec->error) : err;
}

/* An empty segment stands for the missing first ones. The damage is recorded first: without it, recovery would take the
 * gap for a torn tail and delete what follows. */
static enum stele_err check_front(struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    const int64_t found = rec->files.segments[0].base_offset;
    const int64_t first_base = expected_first_base(rec, found);
    struct stele_log_config config = rec->log->config;
    struct stele_segment *seg = NULL;
    if (!lacks_first_segments(rec))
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

/* Nothing from the log start offset on was synced. After a power loss, recovery then replaces every segment, and a
 * second one can leave none. The only replica has lost no more than its unsynced tail, which is no damage. */
static bool may_have_lost_all_to_a_crash(const struct stele_log_open *open)
{
    return !open->is_replicated && !open->was_clean && !open->was_open &&
           open->recovery_point < open->log_start_offset && STELE_GUARD(1082);
}

enum stele_err stele_recovery_settle_front(struct stele_recovery *rec)
{
    const struct stele_log_extent *expected = &rec->open->expected;
    enum stele_err err = load_state(rec);
    if (err == STELE_OK)
        err = sync_after_kill(rec);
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
    if (err == STELE_OK)
        err = undo_unrecorded_deletion(rec);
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
    rec->start = stele_max_i64(stele_max_i64(rec->start, expected->start_offset),
                               stele_max_i64(rec->files.compaction.first_base, rec->known.first_base));
    if (!may_have_lost_all_to_a_crash(rec->open))
        rec->point = stele_max_i64(rec->point, expected->high_watermark);
    return STELE_OK;
}

/* The log begins below the mark after a set-aside, or after an older release has run. It would hide a later loss. */
static enum stele_err remove_stale_mark(struct stele_recovery *rec)
{
    if (rec->files.deleted_below <= rec->log->segments[0]->base_offset || !STELE_GUARD(1444))
        return STELE_OK;
    rec->is_changed = true;
    return stele_deletion_mark_remove(rec->env->vfs, rec->open->dir, rec->files.deleted_below);
}

/* A log on a full disk still opens. */
enum stele_err stele_recovery_store_state(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    struct stele_log_state *state = &log->state;
    state->first_base = log->segments[0]->base_offset;
    const bool has_file = rec->files.has_state, is_damaged = state->damage_count > 0;
    const bool is_needed = has_file || is_damaged || log->segment_count > 1 || state->first_base > 0;
    state->may_be_old = 0;
    enum stele_err err = remove_stale_mark(rec);
    if (err != STELE_OK || !is_needed || (state->generation > 0 && memcmp(state, &rec->known, sizeof(*state)) == 0))
        return err;
    /* The first start after an upgrade from release 0.4 creates thousands of these, and need not sync them. */
    err = stele_log__write_state(log, has_file || is_damaged || !(rec->files.has_history || rec->open->is_new));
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
    if (err == STELE_OK && rec->open->is_replicated && STELE_GUARD(139) && stele_recovery_has_wrong_epoch(rec, &header))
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
