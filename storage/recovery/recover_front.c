/* The first segments of a log, and the state file, which tells their loss from a deletion. */
#include "storage/recovery/recover.h"

#include "base/guard.h"
#include "storage/files/deletion_mark.h"
#include "storage/files/resync.h"
#include "storage/recovery/set_aside.h"

#include <string.h>

enum { GUARD_FORGETS_RESTART = 3405 };

static void claim_state(struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    struct stele_log_state *known = &rec->facts.known;
    rec->facts.lacks_owner = stele_uuid_is_zero(&known->owner.topic_id) && !stele_uuid_is_zero(&open->owner.topic_id);
    if (stele_log_state_claim(known, &open->owner))
        stele_trace(rec->env, STELE_TRACE_CHECKPOINT_BAD, open->name,
                    "the file " STELE_LOG_STATE_FILE " belongs to another partition or to an earlier topic", 0, 0, 0);
}

static enum stele_err load_state(struct stele_recovery *rec)
{
    struct stele_log_facts *facts = &rec->facts;
    const struct stele_log_state *known = &facts->known;
    enum stele_err err = STELE_OK;
    if (facts->files.has_state)
        err = stele_log_state_read_slots(rec->env->vfs, rec->open->dir, &facts->known, &facts->highest_first_base);
    claim_state(rec);
    if (rec->open->layout == NULL)
        stele_import_state(facts);
    /* Either slot has all known damage, and a mere power loss can tear one. */
    facts->may_lack_damage =
        known->generation == 0 ? known->may_be_old || facts->files.count > 1 : known->may_be_old && !STELE_GUARD(820);
    return stele_recovery_check(rec, err, NULL, "the file " STELE_LOG_STATE_FILE " cannot be read");
}

/* A kill may have come between a write of the state file and its sync, or between a rename of the compaction file and
 * the sync of the directory. This run relies on what it has read, and its next write goes to the state's other slot. */
static enum stele_err sync_after_kill(struct stele_recovery *rec)
{
    if (rec->open->was_clean)
        return STELE_OK;
    struct stele_vfs *vfs = rec->env->vfs;
    enum stele_err err = STELE_OK;
    if (rec->facts.known.generation > 0 && STELE_GUARD(1380))
        err = stele_log_state_sync(vfs, rec->open->dir);
    if (err == STELE_OK && (rec->facts.files.has_state || rec->facts.files.has_compaction) && STELE_GUARD(1381))
        err = vfs->ops->sync_dir(vfs, rec->open->dir);
    if (err == STELE_OK || err == STELE_NO_SPACE) /* a full disk must not keep the log closed */
        return STELE_OK;
    return stele_recovery_check(rec, err, NULL, "the file " STELE_LOG_STATE_FILE " cannot be synced");
}

/* What was read may be in the page cache alone, and must be durable before recovery acts on it. */
static enum stele_err sync_known(struct stele_recovery *rec)
{
    const enum stele_err err = stele_resync_file(rec->env, rec->open->dir, STELE_LOG_STATE_FILE);
    return err == STELE_OK ? stele_found_files_sync(&rec->facts.files) : err;
}

/* The checkpoints may be those of the log before the set-aside. The new log was synced up to the lowest segment that is
 * still set aside. */
static enum stele_err distrust_checkpoints(struct stele_recovery *rec)
{
    struct stele_log_open *open = rec->open;
    struct stele_log_aside *aside = &rec->facts.aside;
    const enum stele_err err = stele_set_aside_release(rec->env, open->dir, -1, aside);
    if (err != STELE_OK || aside->count == 0 || !STELE_GUARD(125))
        return err;
    open->recovery_point = stele_min_i64(open->recovery_point, aside->first_offset);
    open->high_watermark = stele_min_i64(open->high_watermark, aside->first_offset);
    open->expected = (struct stele_log_extent){.is_known = false};
    open->was_clean = open->must_exist = false;
    return STELE_OK;
}

/* Whether a deleted segment is one that the log should have. Swaps and truncations leave such files too. */
static bool is_missed(const struct stele_recovery *rec, int64_t base_offset)
{
    const struct stele_log_layout *layout = rec->open->layout;
    char name[STELE_SEGMENT_NAME_BYTES];
    struct stele_stat stat;
    const struct stele_compacted_segment *swapped =
        stele_compaction_file_find(&rec->facts.files.compaction, base_offset);
    const struct stele_layout_segment *listed = stele_log_layout_find(layout, base_offset);
    const bool is_newer =
        layout->segment_count == 0 || base_offset >= layout->segments[layout->segment_count - 1].base_offset;
    if (swapped == NULL && (listed == NULL || is_newer))
        return is_newer;
    stele_segment_name(base_offset, ".log" STELE_SEGMENT_DELETED, name);
    return stele_vfs_stat_in(rec->env->vfs, rec->open->dir, name, &stat) == STELE_OK &&
           stat.bytes == (swapped != NULL ? swapped->bytes : listed->bytes);
}

/* Marks the *.deleted files that would give the log its lacking segments back. False if there are none. */
static bool choose_deleted(struct stele_recovery *rec, int64_t first_base)
{
    struct stele_found_files *files = &rec->facts.files;
    const struct stele_leftover *last = NULL;
    bool is_any_wanted = false;
    for (int i = 0; i < files->leftover_count && rec->open->layout != NULL && STELE_GUARD(862); i++) {
        struct stele_leftover *file = &files->leftovers[i];
        if (file->state != STELE_FILE_DELETED || file->base_offset < first_base ||
            file->base_offset >= files->segments[0].base_offset)
            continue;
        file->is_wanted = last != NULL && last->base_offset == file->base_offset ? last->is_wanted
                                                                                 : is_missed(rec, file->base_offset);
        is_any_wanted |= file->is_wanted;
        last = file;
    }
    return is_any_wanted;
}

/* `*out_deleted` is the number of segments that the state file calls deleted. */
static enum stele_err gather(struct stele_recovery *rec, bool facts[STELE_FACTS_MAX], int *out_deleted)
{
    const struct stele_found_files *files = &rec->facts.files;
    const struct stele_log_state *known = &rec->facts.known;
    const bool has_checksum = known->generation > 0 || !STELE_GUARD(124);
    facts[STELE_FRONT_SETTING_ASIDE] = known->aside_copy > 0 && STELE_GUARD(126);
    if (facts[STELE_FRONT_SETTING_ASIDE])
        return STELE_OK;
    enum stele_err err = files->has_aside ? distrust_checkpoints(rec) : STELE_OK;
    int count = 0;
    while (count < files->count && files->segments[count].base_offset < known->first_base)
        count++;
    count = count == files->count ? 0 : count;
    if (err == STELE_OK && has_checksum && count > 0 && files->segments[count].base_offset > known->first_base) {
        /* The first segment is lost, or these are from a backup and the last of them has its records. */
        char name[STELE_SEGMENT_NAME_BYTES];
        int64_t end = 0;
        stele_segment_name(files->segments[count - 1].base_offset, ".log", name);
        err = stele_found_files_end(files, name, files->segments[count - 1].base_offset, &end);
        count -= end > known->first_base;
    }
    const struct stele_log_begin begin = stele_recovery_begin(&rec->facts);
    facts[has_checksum ? STELE_FRONT_RECORDED_DELETION : STELE_FRONT_MARKED_DELETION] = count > 0;
    facts[STELE_FRONT_LACKS_SEGMENTS] = begin.lacks_segments;
    facts[STELE_FRONT_HAS_DELETED_FILES] = begin.lacks_segments && choose_deleted(rec, begin.first_base);
    facts[STELE_FRONT_LACKS_ALL] = files->count == 0 && rec->open->must_exist;
    rec->start = begin.start_offset;
    *out_deleted = count;
    return err;
}

static enum stele_err finish_deletion(struct stele_recovery *rec, int count)
{
    const struct stele_found_files *files = &rec->facts.files;
    enum stele_err err = sync_known(rec);
    err = err == STELE_NO_SPACE ? STELE_OK : err;
    for (int i = 0; i < count && err == STELE_OK; i++) {
        err = stele_segment_unlink_files(rec->env, files->dir, files->segments[i].base_offset);
        if (err == STELE_OK)
            err = stele_found_files_unlink_kind(files, files->segments[i].base_offset, STELE_FILE_SNAPSHOT);
    }
    return err;
}

/* An empty segment stands for the missing first ones. The damage is recorded first: without it, recovery would take the
 * gap for a torn tail and delete what follows. */
static enum stele_err replace_lost(struct stele_recovery *rec, const struct stele_recovery_row *row)
{
    struct stele_log_state *known = &rec->facts.known;
    struct stele_log_config config = rec->log->config;
    struct stele_segment *seg = NULL;
    known->first_base = stele_recovery_begin(&rec->facts).first_base;
    (void)stele_log_state_add_damage(known, known->first_base, rec->facts.files.segments[0].base_offset);
    config.preallocate = false;
    enum stele_err err = stele_log_state_write(rec->env->vfs, rec->open->dir, known, true);
    if (err == STELE_OK)
        err = stele_segment_create(rec->env, NULL, rec->log->dir, known->first_base, &config, &seg);
    if (err != STELE_OK)
        return err;
    stele_segment_free(seg);
    stele_recovery_note(rec, row, STELE_HISTORY_DAMAGE, known->first_base, 0, STELE_REASON_DAMAGE);
    STELE_METRIC_ADD(rec->env->metrics, log_damaged_ranges, 1);
    return STELE_OK;
}

static enum stele_err apply(struct stele_recovery *rec, const struct stele_recovery_row *row, int deleted)
{
    struct stele_found_files *files = &rec->facts.files;
    if (row->action == STELE_ACTION_FAIL) {
        rec->has_error = true;
        return stele_error_set(rec->error, STELE_NOT_FOUND, "%.300s has no segments", rec->open->dir);
    }
    if (row->action == STELE_ACTION_SET_ASIDE) {
        const enum stele_err err = sync_known(rec);
        return err == STELE_OK ? stele_set_aside__finish(files, &rec->facts.known) : err;
    }
    rec->is_changed |= row->action != STELE_ACTION_KEEP;
    if (row->action == STELE_ACTION_DELETE)
        return finish_deletion(rec, deleted);
    const enum stele_err err = stele_leftovers_settle_front(files); /* retention repeats a deletion that this undoes */
    return err == STELE_OK && row->action == STELE_ACTION_DAMAGE ? replace_lost(rec, row) : err;
}

/* Damage stays recorded in the segments below the log start offset, which need no scan. Scans find the rest again. */
static void keep_deleted_damage(struct stele_recovery *rec)
{
    const struct stele_found_files *files = &rec->facts.files;
    int64_t first = 0, end = 0;
    for (int at = 1; at < files->count && files->segments[at].base_offset <= rec->start; at++) {
        first = files->segments[0].base_offset;
        end = files->segments[at].base_offset;
    }
    (void)stele_log_state_keep_damage(&rec->log->state, first, end);
}

/* Each action removes the fact that has led to it, so the loop ends. */
enum stele_err stele_recovery_settle_front(struct stele_recovery *rec)
{
    struct stele_found_files *files = &rec->facts.files;
    enum stele_err err = load_state(rec);
    if (err == STELE_OK)
        err = sync_after_kill(rec);
    while (err == STELE_OK) {
        bool facts[STELE_FACTS_MAX] = {false};
        int deleted = 0;
        if ((err = gather(rec, facts, &deleted)) != STELE_OK)
            break;
        const struct stele_recovery_row *row = stele_recovery_case(files, STELE_SITE_FRONT, facts, rec->start);
        if ((err = apply(rec, row, deleted)) != STELE_OK || row->action == STELE_ACTION_KEEP)
            break;
        err = stele_leftovers_settle(files, rec->error);
    }
    rec->log->aside = rec->facts.aside;
    rec->log->state = rec->facts.known;
    if (err == STELE_OK)
        keep_deleted_damage(rec);
    return err;
}

/* The log begins below the mark after a set-aside, or after an older release has run. It would hide a later loss. */
static enum stele_err remove_stale_mark(struct stele_recovery *rec)
{
    if (rec->facts.files.deleted_below <= rec->log->segments[0]->base_offset || !STELE_GUARD(1444))
        return STELE_OK;
    rec->is_changed = true;
    return stele_deletion_mark_remove(rec->env->vfs, rec->open->dir, rec->facts.files.deleted_below);
}

enum stele_err stele_recovery_store_state(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    struct stele_log_state *state = &log->state;
    state->first_base = log->segments[0]->base_offset;
    const bool has_file = rec->facts.files.has_state, is_damaged = state->damage_count > 0;
    const bool is_needed = has_file || is_damaged || log->segment_count > 1 || state->first_base > 0;
    /* A restart can name a segment and not create it. A slot that kept that offset would delete the segments below it
     * once the other slot is corrupt. */
    const bool writes_both = rec->facts.highest_first_base > state->first_base && STELE_GUARD(GUARD_FORGETS_RESTART);
    state->may_be_old = 0;
    const bool is_current =
        !writes_both && state->generation > 0 && memcmp(state, &rec->facts.known, sizeof(*state)) == 0;
    enum stele_err err = remove_stale_mark(rec);
    if (err != STELE_OK || !is_needed || (is_current && !rec->facts.lacks_owner))
        return err;
    /* The first start after an upgrade creates thousands of these or adds their owner, and need not sync them. */
    const bool syncs = !is_current && (has_file || is_damaged || !(rec->facts.files.has_history || rec->open->is_new));
    err = stele_log__write_state(log, syncs);
    if (err == STELE_OK && writes_both)
        err = stele_log__write_state(log, true);
    return err == STELE_NO_SPACE && state->generation == 0 ? STELE_OK : err;
}
