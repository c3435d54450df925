/* Finds segments that are missing from a log. The rest of recovery turns them into damaged ranges, so that readers get
 * an error, no offset is assigned twice, and another replica can fill them in. */
#include "storage/log/recover.h"

/* What the history says about the segments below the first one that exists. */
struct front {
    int64_t first_base;      /* of the first segment that exists */
    int64_t known_base;      /* of the first segment at the checkpoint */
    int64_t known_committed; /* the high watermark then */
    int64_t previous_base;   /* of the segment before it, or a lower bound */
    int64_t previous_bytes;  /* its size, which identifies it if the entry of its roll was lost; 0: not known */
    int64_t deleted_base;    /* of the last segment deleted from the front; -1: none */
    int64_t live_base;       /* of the segment after that one */
    int64_t named_base;      /* the same by that deletion's own entry, while it holds; 0: not known */
    enum { FRONT_UNKNOWN, FRONT_EXISTED, FRONT_DELETED } state;
};

static void replay_front(void *arg, const struct stele_history_event *event)
{
    struct front *front = arg;
    if (stele_recovery_is_front_deletion(event))
        front->named_base = event->end_offset > event->offset ? event->end_offset : 0;
    else if (event->kind != STELE_HISTORY_ROLL && event->kind != STELE_HISTORY_REBUILD &&
             event->offset <= front->first_base)
        front->named_base = 0; /* the front may have been replaced */
    if (event->kind == STELE_HISTORY_ROLL && event->offset == front->first_base)
        front->previous_bytes = event->bytes;
    else if (event->kind != STELE_HISTORY_DELETE && event->offset <= front->first_base)
        front->previous_bytes = 0; /* it may have changed */
    if (event->kind == STELE_HISTORY_ROLL && event->offset <= front->first_base) {
        front->state = FRONT_EXISTED;
        if (event->offset < front->first_base)
            front->previous_base = stele_max_i64(event->offset, front->known_base);
    } else if (event->kind == STELE_HISTORY_CUT && event->offset <= front->first_base) {
        bool may_be_restart = event->reason == STELE_REASON_TRUNCATED && event->offset == front->first_base &&
                              event->offset >= front->known_committed;
        if (may_be_restart)
            front->state = FRONT_DELETED;
        else if (event->offset < front->first_base)
            front->state = FRONT_EXISTED;
        if (event->offset <= front->previous_base)
            front->previous_base = front->known_base;
        front->deleted_base = stele_min_i64(front->deleted_base, event->offset - 1);
    } else if (stele_recovery_is_front_deletion(event)) {
        front->deleted_base = stele_max_i64(front->deleted_base, event->offset);
        if (event->offset >= front->previous_base &&
            (front->previous_bytes == 0 || front->previous_bytes == event->bytes))
            front->state = FRONT_DELETED;
    }
}

static void find_live_base(void *arg, const struct stele_history_event *event)
{
    struct front *front = arg;
    if (event->kind == STELE_HISTORY_ROLL && event->offset > front->deleted_base)
        front->live_base = stele_min_i64(front->live_base, event->offset);
}

/* The history entry goes first: without it, recovery would take the gap for a torn tail and delete what follows. */
static enum stele_err add_empty_segment(struct stele_recovery *rec, int64_t base_offset)
{
    const char *dir = rec->open->dir;
    struct stele_segment *seg = NULL;
    const struct stele_history_event event = {.wall_ms = stele_env_wall_ms(rec->env),
                                              .kind = STELE_HISTORY_DAMAGE,
                                              .offset = base_offset,
                                              .reason = STELE_REASON_DAMAGE};
    enum stele_err err = stele_history_append(rec->env, dir, &event);
    if (err == STELE_OK)
        err = stele_history_sync(rec->env, dir);
    struct stele_log_config config = rec->log->config;
    config.preallocate = false;
    if (err == STELE_OK)
        err = stele_segment_create(rec->env, NULL, rec->log->dir, base_offset, &config, &seg);
    if (err != STELE_OK)
        return err;
    stele_segment_free(seg);
    STELE_METRIC_ADD(rec->env->metrics, log_damaged_ranges, 1);
    rec->is_changed = true;
    stele_found_files_deinit(&rec->files);
    stele_found_files_init(&rec->files, rec->env, dir);
    return stele_found_files_load(&rec->files, rec->error);
}

/* The history's rolls say nothing about segments that a swap merged, but the compaction state lists them, and each was
 * deleted only after its own line of history was synced. `*out_is_settled` is false if an unlisted segment precedes the
 * first one that exists and no listed one is missing. */
static enum stele_err check_listed_front(struct stele_recovery *rec, struct front front, bool *out_is_settled)
{
    const struct stele_compaction_file *file = &rec->files.compaction;
    const int64_t start = stele_max_i64(rec->start, rec->open->expected.start_offset);
    *out_is_settled = false;
    if (file->count == 0 || file->segments[0].base_offset >= front.first_base)
        return STELE_OK;
    const enum stele_err err = stele_history_read(rec->env, rec->open->dir, replay_front, &front);
    if (err != STELE_OK)
        return err == STELE_TOO_LARGE ? STELE_OK : err;
    for (int i = 0; i < file->count && file->segments[i].base_offset < front.first_base; i++) {
        const struct stele_compacted_segment *entry = &file->segments[i];
        if (entry->bytes < 0)
            continue;
        if (entry->next_offset > start && entry->base_offset > front.deleted_base) {
            *out_is_settled = true;
            return add_empty_segment(rec, entry->base_offset);
        }
        *out_is_settled = entry->next_offset >= front.first_base;
    }
    return STELE_OK;
}

/* After a crash the checkpoint is old, and only the history tells a deletion from a loss. It can lack entries, so only
 * a log that other replicas can correct goes by it. */
static enum stele_err check_front(struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    const struct stele_log_extent *expected = &open->expected;
    const int64_t first_base = rec->files.segments[0].base_offset;
    struct front front = {.first_base = first_base,
                          .known_base = expected->first_base,
                          .known_committed = expected->high_watermark,
                          .previous_base = expected->first_base,
                          .deleted_base = -1,
                          .live_base = first_base};
    if (first_base <=
        stele_max_i64(stele_max_i64(rec->start, expected->start_offset), rec->files.compaction.first_base))
        return STELE_OK;
    if (expected->is_known && (open->was_clean || open->was_open) && first_base <= expected->end_offset)
        return add_empty_segment(rec, expected->first_base);
    if ((!open->is_replicated && rec->files.compaction.count == 0) || stele_history_has_gap(rec->env, open->dir))
        return STELE_OK;
    bool is_settled = false;
    enum stele_err err = check_listed_front(rec, front, &is_settled);
    if (err != STELE_OK || is_settled || !open->is_replicated)
        return err;
    err = stele_history_read(rec->env, open->dir, replay_front, &front);
    /* Rolls are not synced, so without theirs the deleted segment would pass for the predecessor of the first. */
    if (err == STELE_OK && front.named_base > 0 && front.named_base < first_base)
        return add_empty_segment(rec, stele_max_i64(front.named_base, expected->first_base));
    if (err != STELE_OK || front.state == FRONT_DELETED || (front.state == FRONT_UNKNOWN && !expected->is_known))
        return err == STELE_TOO_LARGE ? STELE_OK : err;
    if (front.deleted_base < expected->first_base)
        return add_empty_segment(rec, expected->first_base);
    err = stele_history_read(rec->env, open->dir, find_live_base, &front);
    if (front.live_base == first_base && front.previous_bytes > 0)
        front.live_base = front.deleted_base + 1;
    return err == STELE_OK && front.live_base < first_base ? add_empty_segment(rec, front.live_base) : err;
}

enum stele_err stele_recovery_find_missing(struct stele_recovery *rec)
{
    const struct stele_log_extent *expected = &rec->open->expected;
    if (rec->files.count > 0)
        return check_front(rec);
    if (rec->open->must_exist) {
        rec->has_error = true;
        return stele_error_set(rec->error, STELE_NOT_FOUND, "%.300s has no segments", rec->open->dir);
    }
    rec->start = stele_max_i64(stele_max_i64(rec->start, expected->start_offset), rec->files.compaction.first_base);
    rec->point = stele_max_i64(rec->point, expected->high_watermark);
    return STELE_OK;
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
