/* The second half of a pass: runs the batches of a source through the filter.
 *
 * A probe writes nothing and stops at the first batch that would change, so a segment that would not change is only
 * read. The writing then starts over, and copies the batches before that one without filtering them again. */
#include "storage/cleaner/clean_struct.h"

#include <string.h>

enum { OUTPUT_BYTES_MIN = 4 << 10, OUTPUT_BYTES_MAX = 1 << 20, CONTROL_BYTES_MAX = 1 << 20 };

/* --- output --- */

static enum stele_err fail_to_write(struct stele_clean_pass *pass, enum stele_err err)
{
    return stele_clean__fail(pass, err, "write the replacement of",
                             pass->sources[pass->group_first].segment.base_offset);
}

/* A segment may always take half of the space that was free when it began, since it is what frees more. */
static bool has_space(struct stele_clean_pass *pass, size_t count)
{
    struct stele_vfs *vfs = pass->env->vfs;
    int64_t free_bytes = 0;
    if (pass->group_reserve == 0 || vfs->ops->free_bytes(vfs, pass->dir, &free_bytes, NULL) != STELE_OK)
        return true;
    if (pass->stats.bytes_written == pass->before_group.bytes_written)
        pass->group_reserve = stele_min_i64(pass->group_reserve, free_bytes / 2);
    return free_bytes - (int64_t)count >= pass->group_reserve;
}

static enum stele_err write_out(struct stele_clean_pass *pass, const uint8_t *bytes, size_t count)
{
    if (count == 0)
        return STELE_OK;
    if (!has_space(pass, count))
        return fail_to_write(pass, STELE_NO_SPACE);
    pass->stats.bytes_written += (int64_t)count;
    return fail_to_write(pass, stele_swap_append(pass->swap, bytes, count));
}

static enum stele_err flush_output(struct stele_clean_pass *pass)
{
    size_t count = pass->output_bytes;
    pass->output_bytes = 0;
    return write_out(pass, pass->output, count);
}

static enum stele_err write_batch(struct stele_clean_pass *pass, const uint8_t *bytes,
                                  const struct stele_batch_header *header)
{
    size_t count = (size_t)header->length + STELE_BATCH_PREFIX_BYTES;
    if (pass->output == NULL) {
        /* A smaller buffer only costs more writes, whereas a codec cannot do without its memory. */
        const int64_t wanted = stele_min_i64(pass->options.step_bytes, stele_mem_room(pass->env->mem) / 8);
        pass->output_capacity = (size_t)stele_min_i64(stele_max_i64(wanted, OUTPUT_BYTES_MIN), OUTPUT_BYTES_MAX);
        pass->output = stele_mem_raw(pass->env->mem, STELE_MEM_CLEANER, pass->output_capacity);
        if (pass->output == NULL)
            return STELE_NO_MEMORY;
    }
    pass->group_bytes += (int64_t)count;
    enum stele_err err = pass->output_bytes + count > pass->output_capacity ? flush_output(pass) : STELE_OK;
    if (err != STELE_OK)
        return err;
    if (count > pass->output_capacity) {
        err = write_out(pass, bytes, count);
    } else {
        memcpy(pass->output + pass->output_bytes, bytes, count);
        pass->output_bytes += count;
    }
    if (err != STELE_OK || (header->attributes & STELE_BATCH_CONTROL) == 0)
        return err;

    /* An abort marker keeps its entry in the transaction index, also beyond the mapped range. */
    const struct stele_aborted_txn *txn = stele_clean_producers_aborted(&pass->producers, header);
    if (txn == NULL || txn->last_offset != header->base_offset)
        return STELE_OK;
    err = flush_output(pass);
    return err != STELE_OK ? err : fail_to_write(pass, stele_swap_add_aborted(pass->swap, txn));
}

/* --- one batch --- */

/* Replicas rebuild leader epochs from batches, so an epoch keeps its first and its last one. */
static bool bounds_epoch(struct stele_clean_pass *pass, const struct stele_batch_header *header)
{
    int64_t next_offset = stele_batch_last_offset(header) + 1;
    while (pass->epoch_at < pass->epoch_count && pass->epoch_starts[pass->epoch_at] < next_offset)
        pass->epoch_at++;
    return header->partition_leader_epoch != pass->last_epoch ||
           (pass->epoch_at < pass->epoch_count && pass->epoch_starts[pass->epoch_at] == next_offset);
}

/* Whether a control batch is a commit or abort marker. The cleaner keeps every other kind. */
static enum stele_err read_marker(struct stele_clean_pass *pass, const struct stele_scanned *batch, bool *out_is_marker)
{
    struct stele_record_walker walker;
    struct stele_record record;
    struct stele_control control;
    enum stele_err err =
        stele_record_walker_init(&walker, pass->env->mem, batch->batch, (size_t)batch->bytes, CONTROL_BYTES_MAX);
    if (err != STELE_OK)
        return err == STELE_NO_MEMORY ? err : STELE_CORRUPT;
    *out_is_marker = stele_record_next(&walker, &record) == STELE_OK &&
                     stele_control_read(&record, &control) == STELE_OK &&
                     (control.type == STELE_CONTROL_ABORT || control.type == STELE_CONTROL_COMMIT);
    stele_record_walker_deinit(&walker);
    return STELE_OK;
}

/* Notes when the log has to be cleaned again for the sake of this batch's tombstones. */
static void note_tombstone(struct stele_clean_pass *pass, const struct stele_filtered *filtered)
{
    struct stele_compaction *result = &pass->result;
    if (filtered->tombstone_offset < 0)
        return;
    if (filtered->tombstone_due_ms < 0) {
        result->tombstones_due_ms = 0;
    } else if (filtered->tombstone_offset < pass->rules.tombstones_below) {
        result->tombstones_due_ms = stele_min_i64(result->tombstones_due_ms, filtered->tombstone_due_ms);
    } else {
        result->held_offset = stele_min_i64(result->held_offset, filtered->tombstone_offset);
        result->held_due_ms = stele_min_i64(result->held_due_ms, filtered->tombstone_due_ms);
    }
}

/* Once for each batch, when its verdict is final. */
static enum stele_err account(struct stele_clean_pass *pass, const struct stele_batch_header *header, bool is_marker,
                              const struct stele_filtered *filtered)
{
    pass->last_epoch = header->partition_leader_epoch;
    pass->stats.records_removed += filtered->records_removed;
    pass->stats.tombstones_removed += filtered->tombstones_removed;
    pass->stats.keyless_removed += filtered->keyless_removed;
    if (filtered->tombstones_removed > 0 || (is_marker && filtered->records_removed > 0))
        pass->removed_below = stele_min_i64(stele_batch_last_offset(header) + 1, pass->rules.tombstones_below);
    note_tombstone(pass, filtered);
    if (!is_marker &&
        (header->attributes & (STELE_BATCH_TRANSACTIONAL | STELE_BATCH_CONTROL)) != STELE_BATCH_TRANSACTIONAL)
        return STELE_OK;
    return stele_clean_producers_set_open(&pass->producers, header->producer_id, !is_marker);
}

static enum stele_err clean_batch(struct stele_clean_pass *pass, const struct stele_scanned *batch, int64_t ordinal)
{
    const struct stele_clean_source *source = &pass->sources[pass->at];
    const struct stele_batch_header *header = &batch->header;
    bool is_control = (header->attributes & STELE_BATCH_CONTROL) != 0, is_marker = false;
    bool is_probe = pass->phase == STELE_CLEAN_PROBING;
    enum stele_err err = is_control ? read_marker(pass, batch, &is_marker) : STELE_OK;
    if (err != STELE_OK)
        return err;
    bool is_last = batch->pos + batch->bytes == source->segment.bytes && (is_probe || pass->at == pass->group_end - 1);
    const struct stele_aborted_txn *aborted =
        is_control ? NULL : stele_clean_producers_aborted(&pass->producers, header);
    struct stele_filter_batch in = {
        .bytes = batch->batch,
        .header = *header,
        .first_ordinal = ordinal,
        .is_plain = source->is_plain,
        .is_aborted = aborted != NULL,
        .is_marker_unused = is_marker && !pass->is_short_of_space &&
                            !stele_clean_producers_is_open(&pass->producers, header->producer_id),
        .must_stay = is_last || bounds_epoch(pass, header) || stele_clean_producers_is_last(&pass->producers, header),
        .must_stay_whole = aborted != NULL && stele_clean_producers_may_reopen(&pass->producers, aborted, header),
    };
    if (in.must_stay_whole)
        pass->filter.rules.is_incomplete = true;
    struct stele_filtered filtered;
    err = stele_filter_batch(&pass->filter, &in, &filtered);
    if (err != STELE_OK)
        return err;
    pass->step_bytes += filtered.unpacked_bytes;
    if (is_probe && filtered.verdict != STELE_FILTER_UNCHANGED) {
        pass->changed_pos = batch->pos;
        return STELE_END;
    }
    err = account(pass, header, is_marker, &filtered);
    if (err != STELE_OK || is_probe || filtered.verdict == STELE_FILTER_DROPPED)
        return err;
    return write_batch(pass, filtered.bytes, &filtered.header);
}

enum stele_err stele_clean__rewrite(struct stele_clean_pass *pass)
{
    struct stele_scanned batch;
    enum stele_err err = STELE_OK;
    if (pass->reader.scan.pos == 0)
        pass->next_ordinal = pass->sources[pass->at].first_ordinal;
    do {
        err = stele_clean__next(pass, &batch);
        if (err != STELE_OK)
            break;
        pass->stats.bytes_read += batch.bytes;
        pass->step_bytes += batch.bytes;
        int64_t ordinal = pass->next_ordinal;
        if (stele_batch_last_offset(&batch.header) >= pass->rules.dirty_offset)
            pass->next_ordinal += batch.header.record_count;
        if (batch.pos < pass->changed_pos)
            err = write_batch(pass, batch.batch, &batch.header);
        else if (pass->phase == STELE_CLEAN_PROBING && batch.header.base_offset >= pass->rules.end_offset)
            err = STELE_END;
        else
            err = clean_batch(pass, &batch, ordinal);
    } while (err == STELE_OK && pass->step_bytes < pass->options.step_bytes);
    if (err != STELE_END)
        return err;
    pass->is_source_done = true;
    return pass->phase == STELE_CLEAN_WRITING && pass->at == pass->group_end - 1 ? flush_output(pass) : STELE_OK;
}
