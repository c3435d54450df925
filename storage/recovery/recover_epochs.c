/* The leader epochs of a log that is being opened. No CRC covers a batch's epoch, so below rec->epochs_end one list
 * decides: the manifest's, or for an import that of leader-epoch-checkpoint. Above it, the scan takes the batches'. */
#include "base/guard.h"
#include "storage/files/checkpoint.h"
#include "storage/recovery/recover.h"
#include "storage/segment/batch_order.h"

/* Makes the entries of `from` below `end` the list that decides. */
static enum stele_err trust(struct stele_recovery *rec, const struct stele_epoch_cache *from, int64_t end)
{
    enum stele_err err = STELE_OK;
    stele_epoch_cache_clear(&rec->epochs);
    stele_epoch_cache_clear(&rec->log->epochs);
    rec->epochs_end = end;
    for (int i = 0; i < from->count && from->entries[i].start_offset < end && end > rec->start && err == STELE_OK;
         i++) {
        const struct stele_epoch_entry *entry = &from->entries[i];
        err = stele_epoch_cache_assign(&rec->epochs, entry->epoch, entry->start_offset);
        if (err == STELE_OK)
            err = stele_epoch_cache_assign(&rec->log->epochs, entry->epoch, entry->start_offset);
    }
    return err;
}

/* A partition's only replica goes on after a power loss with whatever was left, and so reuses unsynced offsets. */
static enum stele_err trust_layout(struct stele_recovery *rec)
{
    const struct stele_log_layout *layout = rec->open->layout;
    struct stele_epoch_cache list;
    enum stele_err err = STELE_OK;
    stele_epoch_cache_init(&list, rec->env->mem);
    for (int i = 0; i < layout->epoch_count && err == STELE_OK; i++)
        err = stele_epoch_cache_assign(&list, layout->epochs[i].epoch, layout->epochs[i].start_offset);
    if (err == STELE_OK)
        err = trust(rec, &list, rec->open->is_replicated && STELE_GUARD(134) ? rec->recorded_end : rec->durable_end);
    stele_epoch_cache_deinit(&list);
    return err;
}

/* The epoch of the batch that holds `*inout_offset`, or of the next one of its segment, to whose base the offset is
 * then raised; -1: none is known. The segments that may be read end at `end`. */
static enum stele_err epoch_from(struct stele_recovery *rec, int64_t end, int64_t *inout_offset, int32_t *out_epoch)
{
    const int at = stele_log__floor(rec->log, *inout_offset);
    const int64_t bound = at + 1 < rec->log->segment_count ? rec->log->segments[at + 1]->base_offset : end;
    struct stele_batch_header header;
    int64_t pos = 0;
    enum stele_err err = stele_segment_find(rec->log->segments[at], *inout_offset, &pos, &header);
    if (err == STELE_OK && header.base_offset >= bound && STELE_GUARD(146))
        err = STELE_CORRUPT; /* a corrupt base offset says nothing against the epochs */
    *out_epoch = err == STELE_OK ? header.partition_leader_epoch : -1;
    if (err == STELE_OK)
        *inout_offset = stele_max_i64(*inout_offset, header.base_offset);
    return err == STELE_END || err == STELE_CORRUPT ? STELE_OK : err;
}

/* Compares the file with the batches on both sides of each entry, and with the first and the last one, in [from, end).
 * Its first entry starts where the log began when it was written, which the checkpoint may not have recorded. */
static enum stele_err does_file_agree(struct stele_recovery *rec, int64_t from, int64_t end, bool *out_agrees)
{
    struct stele_epoch_cache *file = &rec->epoch_file;
    enum stele_err err = STELE_OK;
    *out_agrees = true;
    for (int i = -1; i <= 2 * file->count && err == STELE_OK && *out_agrees; i++) {
        int64_t offset = i < 0 ? from : i == 2 * file->count ? end - 1 : file->entries[i / 2].start_offset - i % 2;
        int32_t epoch = -1;
        if (offset >= from && offset < end)
            err = epoch_from(rec, end, &offset, &epoch);
        if (i < 0 && from == rec->start && file->count > 0 && epoch == file->entries[0].epoch)
            file->entries[0].start_offset = stele_min_i64(file->entries[0].start_offset, from);
        *out_agrees = epoch < 0 || epoch == stele_epoch_cache_epoch_at(file, offset) || !STELE_GUARD(614);
    }
    return err == STELE_OK ? err : stele_recovery_fail(rec, err, NULL, "cannot read the segment's batches");
}

enum stele_err stele_recovery_import_epochs(struct stele_recovery *rec, int64_t end)
{
    bool agrees = true;
    if (rec->open->layout != NULL || end <= rec->epochs_end)
        return STELE_OK;
    const enum stele_err err = does_file_agree(rec, stele_max_i64(rec->epochs_end, rec->start), end, &agrees);
    if (err == STELE_OK && !agrees)
        stele_trace(rec->env, STELE_TRACE_CHECKPOINT_BAD, rec->open->name,
                    STELE_LEADER_EPOCH_FILE " does not match the log", 0, 0, 0);
    return err == STELE_OK && agrees ? trust(rec, &rec->epoch_file, end) : err;
}

/* The file of epochs is written before the recovery point passes an epoch. */
static int64_t epoch_file_end(const struct stele_recovery *rec)
{
    return rec->open->was_clean ? rec->point : rec->open->recovery_point;
}

enum stele_err stele_recovery_load_epochs(struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    struct stele_epoch_cache *file = &rec->epoch_file;
    /* A log that has never had a record has no epochs. */
    const bool is_unused = open->layout != NULL && open->layout->end_offset == 0 && rec->log->segment_count == 1 &&
                           rec->log->segments[0]->bytes == 0;
    const enum stele_err err =
        rec->files.has_epochs && !is_unused ? stele_epoch_cache_load(file, rec->env->vfs, open->dir) : STELE_OK;
    if (err != STELE_OK && err != STELE_CORRUPT)
        return stele_recovery_fail(rec, err, NULL, "the file " STELE_LEADER_EPOCH_FILE " cannot be read");
    rec->had_epochs = file->count > 0 || err == STELE_CORRUPT;
    if (open->layout != NULL && STELE_GUARD(131))
        return trust_layout(rec);
    /* Release 0.5 keeps a checksum of the file. It is not synced, so a power loss can leave an older one. */
    if (open->is_replicated && stele_epoch_cache_checksum(file) == rec->known.epochs_checksum && STELE_GUARD(165))
        return trust(rec, file, epoch_file_end(rec));
    return STELE_OK;
}

/* After a power loss, an unclean election may have given recorded offsets to other records. */
static bool is_of_later_history(const struct stele_recovery *rec, const struct stele_batch_header *header)
{
    const int32_t latest = stele_epoch_cache_latest(&rec->epochs);
    return header->base_offset >= rec->durable_end && rec->open->layout != NULL && rec->open->unclean_epoch > latest &&
           header->partition_leader_epoch > latest && STELE_GUARD(136);
}

bool stele_recovery_has_wrong_epoch(const struct stele_recovery *rec, const struct stele_batch_header *header)
{
    const int64_t offset = stele_batch_offset_near(header, rec->open->is_replicated ? rec->start : 0);
    const int32_t epoch = header->partition_leader_epoch;
    return epoch < -1 || (offset < rec->epochs_end && stele_epoch_cache_contradicts(&rec->epochs, offset, epoch) &&
                          !is_of_later_history(rec, header));
}

static bool contradicts_file(const struct stele_recovery *rec, const struct stele_batch_header *header)
{
    return header->base_offset >= stele_max_i64(rec->epochs_end, rec->start) &&
           stele_batch_last_offset(header) < epoch_file_end(rec) &&
           stele_epoch_cache_contradicts(&rec->epoch_file, header->base_offset, header->partition_leader_epoch);
}

/* Below the point, the scan itself finds epochs that are out of order. Above it, it would truncate at `next`. */
static bool will_scan_find(const struct stele_recovery *rec, const struct stele_batch_header *header,
                           const struct stele_batch_header *next)
{
    return next->partition_leader_epoch < header->partition_leader_epoch &&
           (next->base_offset < rec->point || !STELE_GUARD(1384));
}

/* Kafka writes the file of epochs before the first batch of an epoch. Stele leaves its own files at a roll. */
static bool is_of_kafka(const struct stele_recovery *rec)
{
    return rec->files.count > 1 && !rec->files.has_history && !rec->files.has_state && !rec->open->expected.is_known;
}

/* Above the recovery point, Stele's file of epochs may lack the newest ones or predate a truncation. But an epoch has
 * one history, so a batch that agrees with the file confirms it for the batch before. */
static bool has_corrupt_epoch_in_tail(struct stele_recovery *rec, int at, const struct stele_scanned *batch)
{
    const struct stele_epoch_cache *file = &rec->epoch_file;
    const int64_t offset = batch->header.base_offset;
    const int32_t epoch = batch->header.partition_leader_epoch;
    const bool is_known = stele_log_state_is_damaged(&rec->known, offset, offset + 1);
    struct stele_batch_header next;
    if ((rec->open->layout != NULL && !is_known) || offset < stele_max_i64(rec->epochs_end, rec->start) ||
        stele_batch_last_offset(&batch->header) < epoch_file_end(rec) ||
        !stele_epoch_cache_contradicts(file, offset, epoch) ||
        stele_epoch_cache_epoch_at(file, offset) < rec->last_epoch)
        return false;
    const bool is_file_current = is_known || is_of_kafka(rec);
    if (!stele_log__header_after(rec->log, at, batch->pos + batch->bytes, &next))
        return rec->open->is_replicated && is_file_current;
    rec->is_epoch_file_refuted = next.partition_leader_epoch != stele_epoch_cache_epoch_at(file, next.base_offset);
    if (rec->is_epoch_file_refuted)
        return false;
    if (rec->open->is_replicated)
        return is_known || !will_scan_find(rec, &batch->header, &next);
    /* The only replica cannot refetch. It gives up this batch only to keep the later ones. */
    return next.partition_leader_epoch < epoch && (is_known || (is_file_current && next.base_offset >= rec->point));
}

/* No crash changes an epoch and leaves the rest of the batch valid, so this is damage and not a torn tail. */
static enum stele_err reject_in_tail(struct stele_recovery *rec, int at, const struct stele_scanned *batch)
{
    struct stele_batch_header header = batch->header;
    header.partition_leader_epoch = stele_epoch_cache_epoch_at(&rec->epoch_file, header.base_offset);
    rec->point = stele_max_i64(rec->point, stele_batch_last_offset(&header) + 1);
    const enum stele_err err = stele_recovery_take_epoch(rec, &header, at == 0 && batch->pos == 0);
    return err == STELE_OK ? STELE_CORRUPT : err;
}

/* A corrupt epoch hits one batch, so it takes two in a row to refute the file. If the file is wrong after all, the
 * replica refetches needlessly. If a corrupt epoch were adopted, the replicas would differ for good. */
enum stele_err stele_recovery_confirm_epoch(struct stele_recovery *rec, int at, const struct stele_scanned *batch)
{
    struct stele_batch_header next;
    if (!rec->is_epoch_file_refuted && STELE_GUARD(1383) && has_corrupt_epoch_in_tail(rec, at, batch))
        return reject_in_tail(rec, at, batch);
    if (rec->open->layout != NULL || !rec->open->is_replicated || rec->is_epoch_file_refuted ||
        !contradicts_file(rec, &batch->header) || !STELE_GUARD(1345))
        return STELE_OK;
    if (stele_log__header_after(rec->log, at, batch->pos + batch->bytes, &next)) {
        rec->is_epoch_file_refuted = contradicts_file(rec, &next);
        if (rec->is_epoch_file_refuted || will_scan_find(rec, &batch->header, &next))
            return STELE_OK;
    }
    const enum stele_err err = trust(rec, &rec->epoch_file, epoch_file_end(rec));
    return err == STELE_OK ? STELE_CORRUPT : err;
}

enum stele_err stele_recovery_take_epoch(struct stele_recovery *rec, const struct stele_batch_header *header,
                                         bool is_first)
{
    struct stele_epoch_cache *epochs = &rec->log->epochs;
    const int32_t epoch = header->partition_leader_epoch;
    if (header->base_offset < rec->epochs_end && is_of_later_history(rec, header)) {
        rec->epochs_end = header->base_offset;
        stele_epoch_cache_truncate_from_end(epochs, rec->epochs_end);
    }
    if (epoch < 0 || (stele_batch_last_offset(header) < rec->epochs_end && rec->epochs.count > 0))
        return STELE_OK;
    while (stele_epoch_cache_latest(epochs) > epoch) /* they go down where a node has appended to copied segments */
        stele_epoch_cache_truncate_from_end(epochs, epochs->entries[epochs->count - 1].start_offset);
    /* A gap at the start of the log belongs to the first epoch. */
    return stele_epoch_cache_assign(
        epochs, epoch, is_first && epochs->count == 0 ? rec->log->segments[0]->base_offset : header->base_offset);
}

/* An empty log knows no epoch, and so can follow any leader. */
void stele_recovery_settle_epochs(struct stele_recovery *rec)
{
    struct stele_epoch_cache *epochs = &rec->log->epochs, *file = &rec->epoch_file;
    const int64_t end = rec->start == rec->end ? 0 : rec->end;
    const bool is_corrupt = rec->had_epochs && file->count == 0;
    stele_epoch_cache_truncate_from_end(epochs, end);
    stele_epoch_cache_truncate_from_start(epochs, rec->start);
    epochs->is_dirty = is_corrupt || stele_epoch_cache_checksum(epochs) != stele_epoch_cache_checksum(file);
    stele_epoch_cache_truncate_from_end(file, rec->end);
    rec->has_wrong_epoch_file = is_corrupt || stele_epoch_cache_checksum(epochs) != stele_epoch_cache_checksum(file);
}
