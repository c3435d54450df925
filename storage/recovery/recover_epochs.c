/* The leader epochs of a log that is being opened. No CRC covers a batch's epoch, so below rec->epochs_end one list
 * decides: the manifest's, or for an import that of leader-epoch-checkpoint. Above it, the scan takes the batches'. */
#include "base/guard.h"
#include "storage/files/checkpoint.h"
#include "storage/recovery/recover.h"
#include "storage/segment/batch_order.h"

static enum stele_err trust_epoch(struct stele_recovery *rec, int32_t epoch, int64_t start_offset)
{
    if (start_offset >= rec->epochs_end || rec->epochs_end <= rec->start)
        return STELE_OK;
    const enum stele_err err = stele_epoch_cache_assign(&rec->epochs, epoch, start_offset);
    return err == STELE_OK ? stele_epoch_cache_assign(&rec->log->epochs, epoch, start_offset) : err;
}

enum stele_err stele_recovery_trust_epoch_file(struct stele_recovery *rec, int64_t end)
{
    enum stele_err err = STELE_OK;
    stele_epoch_cache_clear(&rec->epochs);
    stele_epoch_cache_clear(&rec->log->epochs);
    rec->epochs_end = end;
    for (int i = 0; i < rec->epoch_file.count && err == STELE_OK; i++)
        err = trust_epoch(rec, rec->epoch_file.entries[i].epoch, rec->epoch_file.entries[i].start_offset);
    return err;
}

/* A partition's only replica goes on after a power loss with whatever was left, and so reuses unsynced offsets. */
static enum stele_err trust_layout(struct stele_recovery *rec)
{
    const struct stele_log_layout *layout = rec->open->layout;
    enum stele_err err = STELE_OK;
    rec->epochs_end = rec->open->is_replicated && STELE_GUARD(134) ? rec->bounds.recorded_end : rec->bounds.durable_end;
    for (int i = 0; i < layout->epoch_count && err == STELE_OK; i++)
        err = trust_epoch(rec, layout->epochs[i].epoch, layout->epochs[i].start_offset);
    return err;
}

enum stele_err stele_recovery_load_epochs(struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    struct stele_epoch_cache *file = &rec->epoch_file;
    /* A log that has never had a record has no epochs. */
    const bool is_unused = open->layout != NULL && open->layout->end_offset == 0 && rec->log->segment_count == 1 &&
                           rec->log->segments[0]->bytes == 0;
    const enum stele_err err =
        rec->facts.files.has_epochs && !is_unused ? stele_epoch_cache_load(file, rec->env->vfs, open->dir) : STELE_OK;
    if (err != STELE_OK && err != STELE_CORRUPT)
        return stele_recovery_check(rec, err, NULL, "the file " STELE_LEADER_EPOCH_FILE " cannot be read");
    rec->had_epochs = file->count > 0 || err == STELE_CORRUPT;
    return open->layout != NULL && STELE_GUARD(131) ? trust_layout(rec) : STELE_OK;
}

/* After a power loss, an unclean election may have given recorded offsets to other records. */
static bool is_of_later_history(const struct stele_recovery *rec, const struct stele_batch_header *header)
{
    const int32_t latest = stele_epoch_cache_latest(&rec->epochs);
    return header->base_offset >= rec->bounds.durable_end && rec->open->layout != NULL &&
           rec->open->unclean_epoch > latest && header->partition_leader_epoch > latest && STELE_GUARD(136);
}

bool stele_recovery_has_wrong_epoch(const struct stele_recovery *rec, const struct stele_batch_header *header)
{
    const int64_t offset = stele_batch_offset_near(header, rec->open->is_replicated ? rec->start : 0);
    const int32_t epoch = header->partition_leader_epoch;
    return epoch < -1 || (offset < rec->epochs_end && stele_epoch_cache_contradicts(&rec->epochs, offset, epoch) &&
                          !is_of_later_history(rec, header));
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
    rec->is_close_due |= is_corrupt || stele_epoch_cache_checksum(epochs) != stele_epoch_cache_checksum(file);
}
