/* Finds the stored recovery point from which a scan may resume. The invariants are in storage/log/log_point.h. */
#include "base/crc32c.h"
#include "base/guard.h"
#include "storage/log/log_point_read.h"
#include "storage/recovery/recover.h"

enum {
    GUARD_POINT_NEEDS_MANIFEST = 2804,
    GUARD_POINT_NEEDS_ITS_INDEXES = 2806,
    GUARD_DAMAGE_IGNORES_POINT = 2807,
};

/* A process reopens a log only after a fault. */
static bool is_suspect(const struct stele_recovery *rec, const struct stele_segment *seg)
{
    const struct stele_log_facts *facts = &rec->facts;
    const bool may_be_damaged = rec->log->damaged_count > 0 || facts->may_lack_damage ||
                                stele_log_state_is_damaged(&facts->known, seg->base_offset, INT64_MAX);
    return (may_be_damaged && STELE_GUARD(GUARD_DAMAGE_IGNORES_POINT)) || rec->open->is_suspect ||
           rec->open->was_open || facts->files.has_failed_sync || facts->files.needs_rescan || rec->has_lost_state ||
           seg->base_offset < rec->log->compaction.state.gaps_below;
}

/* Every release that keeps a manifest lowers it before a truncation. So this also tells of batches that were
 * truncated, fetched again, and not synced the second time. */
static bool is_confirmed(const struct stele_recovery *rec, const struct stele_stored_point *point)
{
    const int64_t synced = stele_max_i64(rec->open->recovery_point, rec->open->high_watermark);
    return point->offset > rec->start && point->salvage_id == rec->facts.known.salvage_id &&
           (point->offset <= stele_min_i64(synced, rec->bounds.durable_end) ||
            !STELE_GUARD(GUARD_POINT_NEEDS_MANIFEST));
}

/* As in a sealed segment, a lookup verifies the other entries when it uses them. */
static enum stele_err check_index(struct stele_index *index, const struct stele_stored_index *stored)
{
    uint32_t crc = 0;
    const enum stele_err err = stele_index_crc_at(index, stored->count, &crc);
    return err == STELE_END || (err == STELE_OK && crc != stored->crc) ? STELE_CORRUPT : err;
}

/* CORRUPT: one of them has other entries. */
static enum stele_err check_indexes(struct stele_segment *seg, const struct stele_stored_point *point)
{
    const struct stele_txn_index *txns = &seg->txns;
    enum stele_err err = check_index(&seg->offsets, &point->offsets);
    if (err == STELE_OK)
        err = check_index(&seg->times, &point->times);
    if (err == STELE_OK)
        err = stele_txn_index_load(&seg->txns);
    if (err != STELE_OK)
        return err;
    const int count = stele_aborted_txn_find(txns->entries, txns->count, point->offset);
    const uint32_t crc = count == 0 ? 0 : stele_crc32c(0, txns->entries, (size_t)count * sizeof(*txns->entries));
    return (count == point->txns.count && crc == point->txns.crc) || !STELE_GUARD(GUARD_POINT_NEEDS_ITS_INDEXES)
               ? STELE_OK
               : STELE_CORRUPT;
}

/* CORRUPT: the point does not count. That is no fault of the log, so the case is not logged. */
static enum stele_err judge(struct stele_recovery *rec, struct stele_segment *seg,
                            const struct stele_stored_point *point)
{
    bool facts[STELE_FACTS_MAX] = {
        [STELE_POINT_SUSPECT] = is_suspect(rec, seg), [STELE_POINT_UNCONFIRMED] = !is_confirmed(rec, point)};
    enum stele_err err = STELE_OK;
    if (stele_recovery_decide(STELE_SITE_POINT, facts)->action == STELE_ACTION_KEEP) {
        err = stele_point_check_batch(point, seg, &rec->epochs, &rec->scan);
        facts[STELE_POINT_OTHER_BATCH] = err == STELE_CORRUPT;
        if (err == STELE_OK)
            err = check_indexes(seg, point);
        facts[STELE_POINT_OTHER_INDEX] = err == STELE_CORRUPT;
    }
    return stele_recovery_decide(STELE_SITE_POINT, facts)->action == STELE_ACTION_KEEP ? err : STELE_CORRUPT;
}

/* The segment's latest point that counts, which the log's next one will spare. The caller frees the bytes. */
static enum stele_err find(struct stele_recovery *rec, struct stele_segment *seg, struct stele_found_point *best)
{
    enum stele_err err = STELE_OK;
    if (!stele_log__is_worth_a_point(rec->log, seg->bytes))
        return STELE_OK;
    for (int slot = 0; slot < STELE_POINT_SLOTS && (err == STELE_OK || err == STELE_CORRUPT); slot++) {
        struct stele_found_point found = {.bytes = NULL};
        err = stele_point_read(rec->log, slot, &found);
        if (err == STELE_OK)
            err = found.point.segment_base == seg->base_offset && found.point.pos > best->point.pos
                      ? judge(rec, seg, &found.point)
                      : STELE_CORRUPT;
        stele_mem_free(rec->env->mem, err == STELE_OK ? best->bytes : found.bytes);
        if (err == STELE_OK) {
            *best = found;
            rec->log->next_point.slot = 1 - slot;
        }
    }
    return err == STELE_CORRUPT ? STELE_OK : err;
}

/* CORRUPT: the snapshot is invalid, and the segment is unchanged. */
static enum stele_err apply(struct stele_recovery *rec, struct stele_segment *seg,
                            const struct stele_found_point *found)
{
    const struct stele_stored_point *point = &found->point;
    enum stele_err err = stele_point_load(found, rec->log, seg);
    if (err == STELE_OK)
        err = stele_index_keep(&seg->offsets, point->offsets.count);
    if (err == STELE_OK)
        err = stele_index_keep(&seg->times, point->times.count);
    if (err != STELE_OK)
        return err;
    seg->first_timestamp = point->first_timestamp;
    seg->max_timestamp = point->max_timestamp;
    seg->offset_of_max_timestamp = point->offset_of_max_timestamp;
    seg->bytes_since_entry = point->bytes_since_entry;
    seg->is_first_known = seg->is_max_known = seg->is_unsynced = true;
    return STELE_OK;
}

enum stele_err stele_recovery_resume(struct stele_recovery *rec, int at, struct stele_stored_point *out_point)
{
    struct stele_segment *seg = rec->log->segments[at];
    struct stele_found_point found = {.bytes = NULL};
    /* Any other scan is due to something that is wrong with the files. */
    const bool is_due_to_crash = !rec->open->was_clean && at == stele_log__floor(rec->log, rec->open->recovery_point);
    enum stele_err err = is_due_to_crash ? find(rec, seg, &found) : STELE_OK;
    if (err == STELE_OK && found.bytes != NULL)
        err = apply(rec, seg, &found);
    stele_mem_free(rec->env->mem, found.bytes);
    *out_point = err == STELE_OK ? found.point : (struct stele_stored_point){.pos = 0};
    return stele_recovery_check(rec, err == STELE_CORRUPT ? STELE_OK : err, seg,
                                "cannot read it at its recovery point");
}

enum stele_err stele_recovery_plan_point(struct stele_recovery *rec)
{
    struct stele_segment *seg = stele_log__active(rec->log);
    struct stele_found_point found = {.bytes = NULL};
    const enum stele_err err = rec->is_clean ? find(rec, seg, &found) : STELE_OK;
    stele_mem_free(rec->env->mem, found.bytes);
    stele_log__count_for_point(rec->log, rec->is_clean ? seg->bytes - found.point.pos : rec->report.bytes_scanned);
    return err;
}
