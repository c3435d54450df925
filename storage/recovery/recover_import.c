/* What only Kafka's directories and those of older releases need. */
#include "storage/recovery/recover.h"

#include "base/check.h"
#include "base/guard.h"
#include "storage/files/checkpoint.h"

/* Kafka's swaps. */

/* Drops the swaps that were never complete, and finds the offsets [first, end) that the others replace. */
static enum stele_err choose_swaps(struct stele_found_files *files, int64_t *inout_first, int64_t *inout_end)
{
    int64_t cleaned_base = INT64_MAX;
    enum stele_err err = STELE_OK;
    for (int i = 0; i < files->leftover_count; i++) {
        if (files->leftovers[i].state == STELE_FILE_CLEANED)
            cleaned_base = stele_min_i64(cleaned_base, files->leftovers[i].base_offset);
    }
    for (int i = 0; i < files->leftover_count && err == STELE_OK; i++) {
        struct stele_leftover *file = &files->leftovers[i];
        int64_t end = 0;
        if (file->state != STELE_FILE_SWAP)
            continue;
        bool facts[STELE_FACTS_MAX] = {
            [STELE_SWAP_NO_STATE] = true, [STELE_SWAP_CLEANED_BELOW] = cleaned_base <= file->base_offset};
        for (int at = 0; at < files->count && files->is_recorded && STELE_GUARD(1935); at++)
            facts[STELE_SWAP_HAS_SOURCE] |=
                files->segments[at].base_offset == file->base_offset && files->segments[at].has[STELE_FILE_LOG];
        file->is_wanted =
            stele_recovery_case(files, STELE_SITE_SWAP, facts, file->base_offset)->action == STELE_ACTION_COMPLETE_SWAP;
        if (!file->is_wanted) {
            err = stele_vfs_remove_in(files->env->vfs, files->dir, file->name);
        } else if (file->kind == STELE_FILE_LOG) {
            err = stele_found_files_end(files, file->name, file->base_offset, &end);
            *inout_first = stele_min_i64(*inout_first, file->base_offset);
            *inout_end = stele_max_i64(*inout_end, stele_max_i64(end, file->base_offset + 1));
        }
    }
    return err;
}

static enum stele_err delete_replaced(struct stele_found_files *files, int64_t first, int64_t end)
{
    enum stele_err err = STELE_OK;
    for (int i = 0; i < files->count; i++) {
        const int64_t base_offset = files->segments[i].base_offset;
        for (unsigned kind = 0; kind <= STELE_FILE_TXNS && base_offset >= first && base_offset < end && err == STELE_OK;
             kind++)
            err = stele_found_files_unlink_kind(files, base_offset, kind);
    }
    for (int i = files->snapshot_count - 1; i >= 0 && err == STELE_OK; i--) {
        if (files->snapshots[i] >= first && files->snapshots[i] < end)
            err = stele_found_files_drop_snapshot(files, i);
    }
    return err == STELE_OK ? stele_found_files_sync(files) : err;
}

/* Each step is durable before the next: the sources go, the logs are renamed from the highest base offset down, and
 * then the other files. So no step deletes what an earlier one has put in place. */
enum stele_err stele_import_swaps(struct stele_found_files *files)
{
    int64_t first = INT64_MAX, end = INT64_MIN;
    STELE_ASSERT(files->has_swap && files->compaction.generation == 0);
    enum stele_err err = choose_swaps(files, &first, &end);
    if (err == STELE_OK && first < end)
        err = delete_replaced(files, first, end);
    for (int step = 0; step < 2; step++) {
        for (int i = files->leftover_count - 1; i >= 0 && err == STELE_OK; i--) {
            if (!files->leftovers[i].is_wanted || (files->leftovers[i].kind == STELE_FILE_LOG) != (step == 0))
                continue;
            err = stele_found_files_make_live(files, files->leftovers[i].name);
            if (err == STELE_OK && step == 0)
                err = stele_found_files_sync(files);
        }
    }
    return err;
}

/* Release 0.4. */

/* It may have been stopped while it deleted segments, or while it repaired committed batches in place. */
void stele_import_state(struct stele_log_facts *facts)
{
    struct stele_log_open *open = facts->open;
    STELE_ASSERT(open->layout == NULL);
    if (!facts->files.has_history || !STELE_GUARD(123) || !stele_history_is_foreign(open->env, open->dir))
        return;
    facts->known.first_base = -1;
    facts->known.cleaned_to = 0;
    facts->known.may_be_old = 1;
    if (open->is_replicated)
        open->written_end = stele_max_i64(open->written_end, open->expected.high_watermark);
}

/* The sync of the directory for the epochs also covers the snapshots that the scan has replaced. */
enum stele_err stele_import_end_rescan(struct stele_recovery *rec)
{
    char *text = NULL;
    size_t count = 0;
    enum stele_err err = stele_epoch_cache_text(&rec->log->epochs, &text, &count);
    if (err == STELE_OK)
        err = stele_vfs_replace(rec->env->vfs, rec->open->dir, STELE_LEADER_EPOCH_FILE, text, count);
    stele_mem_free(rec->env->mem, text);
    if (err == STELE_OK)
        err = stele_vfs_remove_in(rec->env->vfs, rec->open->dir, STELE_RESCAN_FILE);
    return err == STELE_NO_SPACE ? STELE_OK : err;
}

/* The gaps that Kafka's cleaner has left. */

/* One of several replicas counts as Kafka's only if no node has ever had it. A power loss can take the record of the
 * first roll together with the ends of segments, but not the history file. */
int64_t stele_import_gaps_below(const struct stele_recovery *rec)
{
    const struct stele_log_open *open = rec->open;
    const bool is_foreign = !rec->facts.files.has_history && !open->expected.is_known;
    if (open->imported_gaps_below > 0 || !open->config.cleanup_compact ||
        (open->is_replicated && !(is_foreign && open->was_clean && !rec->facts.files.has_state)))
        return open->imported_gaps_below;
    return is_foreign ? INT64_MAX : stele_min_i64(rec->facts.known.first_roll, rec->bounds.point);
}

enum stele_err stele_import_list_gaps(struct stele_recovery *rec)
{
    struct stele_log *log = rec->log;
    struct stele_compaction_file *file = &log->compaction;
    file->state.gaps_below = stele_min_i64(rec->imported_below, rec->end);
    file->segments = stele_mem_array(rec->env->mem, STELE_MEM_LOG, (size_t)log->segment_count, sizeof(*file->segments));
    if (file->segments == NULL)
        return STELE_NO_MEMORY;
    for (int at = 0; at + 1 < log->segment_count; at++) {
        struct stele_segment *seg = log->segments[at];
        const int64_t next_base = log->segments[at + 1]->base_offset;
        int64_t end_offset = next_base;
        if (next_base > rec->imported_below || stele_log__is_damaged(log, next_base - 1))
            continue;
        const enum stele_err err = stele_segment_end_before(seg, next_base, &end_offset);
        stele_segment_attach(seg, NULL); /* unmaps the index */
        if (err != STELE_OK && err != STELE_CORRUPT)
            return stele_recovery_check(rec, err, seg, "it cannot be read");
        if (end_offset < next_base)
            file->segments[file->count++] = (struct stele_compacted_segment){
                .base_offset = seg->base_offset, .end_offset = end_offset, .next_offset = next_base, .bytes = -1};
    }
    /* So that no later open takes the replica for Kafka's. */
    return rec->open->is_replicated ? stele_recovery_store_compaction(rec) : STELE_OK;
}

/* Leader epochs without a manifest entry. */

/* The epoch of the batch that holds `*inout_offset`, or of the next one of its segment, to whose base the offset is
 * then raised; -1: none is known. The segments that may be read end at `end`. */
static enum stele_err epoch_from(struct stele_recovery *rec, int64_t end, int64_t *inout_offset, int32_t *out_epoch)
{
    const int at = stele_log__floor(rec->log, *inout_offset);
    const int64_t bound = stele_recovery_next_base(rec, at, end);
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
    return stele_recovery_check(rec, err, NULL, "cannot read the segment's batches");
}

enum stele_err stele_import_epochs(struct stele_recovery *rec, int64_t end)
{
    bool agrees = true;
    STELE_ASSERT(rec->open->layout == NULL);
    if (end <= rec->epochs_end)
        return STELE_OK;
    const enum stele_err err = does_file_agree(rec, stele_max_i64(rec->epochs_end, rec->start), end, &agrees);
    if (err == STELE_OK && !agrees)
        stele_trace(rec->env, STELE_TRACE_CHECKPOINT_BAD, rec->open->name,
                    STELE_LEADER_EPOCH_FILE " does not match the log", 0, 0, 0);
    return err == STELE_OK && agrees ? stele_recovery_trust_epoch_file(rec, end) : err;
}

/* The file of epochs is written before the recovery point passes an epoch. */
static int64_t epoch_file_end(const struct stele_recovery *rec)
{
    return rec->open->was_clean ? rec->bounds.point : rec->open->recovery_point;
}

/* The checksum is not synced, so a power loss can leave an older one. */
enum stele_err stele_import_epoch_checksum(struct stele_recovery *rec)
{
    STELE_ASSERT(rec->open->layout == NULL);
    const bool is_valid = stele_epoch_cache_checksum(&rec->epoch_file) == rec->facts.known.epochs_checksum;
    return is_valid && rec->open->is_replicated && STELE_GUARD(165)
               ? stele_recovery_trust_epoch_file(rec, epoch_file_end(rec))
               : STELE_OK;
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
           (next->base_offset < rec->bounds.point || !STELE_GUARD(1384));
}

/* Kafka writes the file of epochs before the first batch of an epoch. Stele leaves its own files at a roll. */
static bool is_of_kafka(const struct stele_recovery *rec)
{
    return rec->facts.files.count > 1 && !rec->facts.files.has_history && !rec->facts.files.has_state &&
           !rec->open->expected.is_known;
}

/* Above the recovery point, Stele's file of epochs may lack the newest ones or predate a truncation. But an epoch has
 * one history, so a batch that agrees with the file confirms it for the batch before. */
static bool has_corrupt_epoch_in_tail(struct stele_recovery *rec, int at, const struct stele_scanned *batch)
{
    const struct stele_epoch_cache *file = &rec->epoch_file;
    const int64_t offset = batch->header.base_offset;
    const int32_t epoch = batch->header.partition_leader_epoch;
    const bool is_known = stele_log_state_is_damaged(&rec->facts.known, offset, offset + 1);
    struct stele_batch_header next;
    if (offset < stele_max_i64(rec->epochs_end, rec->start) ||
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
    return next.partition_leader_epoch < epoch &&
           (is_known || (is_file_current && next.base_offset >= rec->bounds.point));
}

/* No crash changes an epoch and leaves the rest of the batch valid, so this is damage and not a torn tail. */
static enum stele_err reject_in_tail(struct stele_recovery *rec, int at, const struct stele_scanned *batch)
{
    struct stele_batch_header header = batch->header;
    header.partition_leader_epoch = stele_epoch_cache_epoch_at(&rec->epoch_file, header.base_offset);
    rec->bounds.point = stele_max_i64(rec->bounds.point, stele_batch_last_offset(&header) + 1);
    const enum stele_err err = stele_recovery_take_epoch(rec, &header, at == 0 && batch->pos == 0);
    return err == STELE_OK ? STELE_CORRUPT : err;
}

/* A corrupt epoch hits one batch, so it takes two in a row to refute the file. If the file is wrong after all, the
 * replica refetches needlessly. If a corrupt epoch were adopted, the replicas would differ for good. */
enum stele_err stele_import_confirm_epoch(struct stele_recovery *rec, int at, const struct stele_scanned *batch)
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
    const enum stele_err err = stele_recovery_trust_epoch_file(rec, epoch_file_end(rec));
    return err == STELE_OK ? STELE_CORRUPT : err;
}
