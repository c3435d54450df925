#include "storage/cleaner/batch_filter.h"

#include "base/check.h"

enum { LOOKAHEAD = 16 }; /* records whose slots are prefetched together */

void stele_stored_walker_init(struct stele_stored_walker *walker, struct stele_mem *mem, const uint8_t *batch)
{
    stele_record_stream_init(&walker->records, mem, batch, STELE_STREAM_UNLIMITED);
    walker->next_offset = walker->records.walker.header.base_offset;
}

void stele_filter_init(struct stele_filter *filter, struct stele_mem *mem, const struct stele_filter_rules *rules)
{
    *filter = (struct stele_filter){.rules = *rules, .mem = mem};
}

void stele_filter_deinit(struct stele_filter *filter)
{
    stele_mem_free(filter->mem, filter->kept);
    stele_packer_free(filter->packer);
    *filter = (struct stele_filter){.mem = filter->mem};
}

static bool has_flag(const struct stele_batch_header *header, int flag)
{
    return (header->attributes & flag) != 0;
}

static bool is_expired(const struct stele_filter_rules *rules, const struct stele_batch_header *header)
{
    return rules->is_clock_trusted && has_flag(header, STELE_BATCH_DELETE_HORIZON) &&
           rules->wall_ms >= header->base_timestamp;
}

/* The one that the batch has, or would get now. */
static int64_t delete_horizon_of(const struct stele_filter_rules *rules, const struct stele_batch_header *header)
{
    int64_t horizon = 0;
    if (has_flag(header, STELE_BATCH_DELETE_HORIZON))
        return header->base_timestamp;
    return __builtin_add_overflow(rules->wall_ms, rules->delete_retention_ms, &horizon) ? INT64_MAX : horizon;
}

static int64_t delta_of(const struct stele_record_head *record, int64_t base_timestamp)
{
    return (int64_t)((uint64_t)record->timestamp - (uint64_t)base_timestamp);
}

/* --- choosing records --- */

struct selection {
    int32_t count; /* of the records that stay */
    int64_t first_timestamp, max_timestamp;
    int64_t tombstone_offset; /* the first that stays; -1 */
    int64_t delete_horizon;
    int64_t bytes, bytes_with_horizon; /* of those records, if the base timestamp is the first one's or the horizon */
};

struct candidate {
    struct stele_record_head record; /* its key can only be compared with NULL */
    struct stele_key_hash hash;      /* of a key below dirty_offset */
};

static bool decide(const struct stele_filter_rules *rules, const struct stele_filter_batch *batch,
                   const struct candidate *candidate, int32_t index, struct stele_filtered *out)
{
    const struct stele_record_head *record = &candidate->record;
    if (record->offset >= rules->end_offset || has_flag(&batch->header, STELE_BATCH_CONTROL))
        return true;
    if (record->key == NULL) {
        out->keyless_removed++;
        return false;
    }
    if (record->offset >= rules->dirty_offset ? !stele_offset_map_is_latest(rules->map, batch->first_ordinal + index)
                                              : stele_offset_map_has(rules->map, &candidate->hash))
        return false;
    if (record->has_value || record->offset >= rules->tombstones_below || !is_expired(rules, &batch->header))
        return true;
    out->tombstones_removed++;
    return false;
}

static void select_record(struct selection *selection, const struct stele_record_head *record)
{
    if (selection->count++ == 0)
        selection->first_timestamp = selection->max_timestamp = record->timestamp;
    selection->max_timestamp = stele_max_i64(selection->max_timestamp, record->timestamp);
    if (!record->has_value && selection->tombstone_offset < 0)
        selection->tombstone_offset = record->offset;
    selection->bytes += stele_record_head_bytes(record, delta_of(record, selection->first_timestamp));
    selection->bytes_with_horizon += stele_record_head_bytes(record, delta_of(record, selection->delete_horizon));
}

/* For ascending indexes from 0. The record count in a header is not believed before the records are seen. */
static bool note_kept(struct stele_filter *filter, int32_t index, bool is_kept)
{
    const size_t at = (size_t)index / 8;
    if (at == filter->kept_capacity) {
        uint8_t *grown = stele_mem_resize(filter->mem, STELE_MEM_CLEANER, filter->kept, 2 * at + 64);
        if (grown == NULL)
            return false;
        filter->kept = grown;
        filter->kept_capacity = 2 * at + 64;
    }
    filter->kept[at] = (uint8_t)((index % 8 == 0 ? 0U : filter->kept[at]) | (unsigned)is_kept << index % 8);
    return true;
}

/* Fills filter->kept. */
static enum stele_err select_records(struct stele_filter *filter, const struct stele_filter_batch *batch,
                                     struct stele_stored_walker *walker, struct selection *selection,
                                     struct stele_filtered *out)
{
    const struct stele_filter_rules *rules = &filter->rules;
    struct candidate candidates[LOOKAHEAD];
    enum stele_err err = STELE_OK;
    for (int32_t index = 0; err == STELE_OK;) {
        int count = 0;
        while (count < LOOKAHEAD && (err = stele_stored_next(walker, &candidates[count].record)) == STELE_OK) {
            const struct stele_record_head *record = &candidates[count].record;
            if (record->offset < rules->dirty_offset && record->key != NULL)
                candidates[count].hash = stele_offset_map_hash(rules->map, record->key, (size_t)record->key_bytes);
            count++;
        }
        for (int i = 0; i < count; i++, index++) {
            const bool is_kept = decide(rules, batch, &candidates[i], index, out);
            if (!note_kept(filter, index, is_kept))
                return STELE_NO_MEMORY;
            if (is_kept)
                select_record(selection, &candidates[i].record);
        }
    }
    return err == STELE_END ? STELE_OK : err;
}

/* --- writing --- */

/* Completes out->header and the first 61 of `count` bytes. */
static void finish_batch(uint8_t *bytes, size_t count, struct stele_filtered *out)
{
    out->header.length = (int32_t)(count - STELE_BATCH_PREFIX_BYTES);
    stele_batch_header_write(&out->header, bytes);
    stele_batch_restamp_time(bytes, count, out->header.attributes, out->header.max_timestamp);
    out->header.crc = stele_get_u32(bytes + STELE_BATCH_POS_CRC);
    out->bytes = bytes;
    out->verdict = STELE_FILTER_REWRITTEN;
}

static enum stele_err copy_kept(struct stele_filter *filter, struct stele_record_stream *records, int32_t count,
                                int64_t base_timestamp)
{
    enum stele_err err = STELE_OK;
    stele_record_stream_rewind(records);
    for (int32_t index = 0; count > 0 && err == STELE_OK; index++) {
        struct stele_record_head record;
        err = stele_record_stream_next(records, &record);
        STELE_ASSERT(err == STELE_OK || err == STELE_NO_MEMORY);
        if (err != STELE_OK || (filter->kept[index / 8] >> index % 8 & 1) == 0)
            continue;
        err = stele_record_stream_copy(records, delta_of(&record, base_timestamp), filter->packer);
        count--;
    }
    return err;
}

/* Writes the kept records under out->header, whose base timestamp is already the new one. */
static enum stele_err write_batch(struct stele_filter *filter, struct stele_stored_walker *walker,
                                  const struct selection *selection, struct stele_filtered *out)
{
    const bool has_horizon = has_flag(&out->header, STELE_BATCH_DELETE_HORIZON);
    const int64_t input_bytes = has_horizon ? selection->bytes_with_horizon : selection->bytes;
    const struct stele_packer_options options = {
        .codec = (enum stele_codec)(out->header.attributes & STELE_BATCH_CODEC_MASK),
        .prefix_bytes = STELE_BATCH_HEADER_BYTES,
        .input_bytes = (size_t)input_bytes,
        .expected_bytes = (size_t)stele_min_i64(input_bytes, out->header.length)};
    uint8_t *bytes = NULL;
    size_t count = 0;
    filter->packer = stele_packer_new(filter->mem, &options);
    if (filter->packer == NULL)
        return STELE_NO_MEMORY;
    enum stele_err err = copy_kept(filter, &walker->records, selection->count, out->header.base_timestamp);
    if (err == STELE_OK)
        err = stele_packer_finish(filter->packer, &bytes, &count);
    if (err != STELE_OK)
        return err;
    STELE_ASSERT(options.codec != STELE_CODEC_NONE || count == STELE_BATCH_HEADER_BYTES + options.input_bytes);
    out->unpacked_bytes = walker->records.unpacked_bytes + (options.codec == STELE_CODEC_NONE ? 0 : input_bytes);
    out->header.record_count = selection->count;
    out->header.max_timestamp = selection->max_timestamp;
    finish_batch(bytes, count, out);
    return STELE_OK;
}

static enum stele_err remove_all(struct stele_filter *filter, const struct stele_filter_batch *batch,
                                 struct stele_filtered *out)
{
    out->records_removed = batch->header.record_count;
    if (!batch->must_stay) {
        out->verdict = STELE_FILTER_DROPPED;
        return STELE_OK;
    }
    if (batch->header.record_count == 0)
        return STELE_OK;
    out->header.attributes = (int16_t)(out->header.attributes & ~(STELE_BATCH_CODEC_MASK | STELE_BATCH_DELETE_HORIZON));
    out->header.base_timestamp = STELE_NO_TIMESTAMP;
    out->header.record_count = 0;
    finish_batch(filter->empty, STELE_BATCH_HEADER_BYTES, out);
    return STELE_OK;
}

/* --- one batch --- */

/* Sets the delete horizon in out->header if the batch needs one, and reports the tombstones. True: it was set now. */
static bool set_delete_horizon(const struct stele_filter_rules *rules, bool is_marker,
                               const struct stele_stored_walker *walker, const struct selection *selection,
                               struct stele_filtered *out)
{
    struct stele_batch_header *header = &out->header;
    bool has_horizon = has_flag(header, STELE_BATCH_DELETE_HORIZON);
    if (!is_marker && (selection->tombstone_offset < 0 || selection->tombstone_offset >= rules->end_offset))
        return false;
    const int64_t unpacked_bytes = walker->records.unpacked_bytes; /* 0: it is not compressed */
    const bool would_pass_limit = unpacked_bytes > 0 && unpacked_bytes <= rules->unpacked_bytes_max &&
                                  selection->bytes_with_horizon > rules->unpacked_bytes_max;
    /* A horizon holds for the whole batch, so it waits for the pass that maps the batch's last record. */
    if (!has_horizon && (stele_batch_last_offset(header) >= rules->end_offset || would_pass_limit))
        return false;
    bool is_new = !has_horizon && rules->is_clock_trusted && !rules->is_incomplete;
    if (is_new) {
        header->attributes |= STELE_BATCH_DELETE_HORIZON;
        header->base_timestamp = selection->delete_horizon;
    }
    if (!is_marker) {
        out->tombstone_offset = selection->tombstone_offset;
        out->tombstone_due_ms = has_horizon || is_new ? stele_max_i64(header->base_timestamp, 0) : -1;
    }
    return is_new;
}

static enum stele_err filter_records(struct stele_filter *filter, const struct stele_filter_batch *batch,
                                     struct stele_stored_walker *walker, struct stele_filtered *out)
{
    struct selection selection = {.tombstone_offset = -1,
                                  .delete_horizon = delete_horizon_of(&filter->rules, &batch->header)};
    enum stele_err err = select_records(filter, batch, walker, &selection, out);
    out->unpacked_bytes = walker->records.unpacked_bytes;
    if (err != STELE_OK)
        return err;
    if (selection.count == 0)
        return remove_all(filter, batch, out);
    out->records_removed = batch->header.record_count - selection.count;
    bool is_marker = has_flag(&batch->header, STELE_BATCH_CONTROL);
    if (!set_delete_horizon(&filter->rules, is_marker, walker, &selection, out) && out->records_removed == 0)
        return STELE_OK;
    if (!has_flag(&out->header, STELE_BATCH_DELETE_HORIZON))
        out->header.base_timestamp = selection.first_timestamp;
    return write_batch(filter, walker, &selection, out);
}

enum shortcut { LOOK_AT_RECORDS, KEEP_ALL, REMOVE_ALL };

/* What the header and the map say without decompressing the batch. */
static enum shortcut find_shortcut(const struct stele_filter_rules *rules, const struct stele_filter_batch *batch)
{
    const struct stele_batch_header *header = &batch->header;
    if (header->base_offset >= rules->end_offset || batch->must_stay_whole)
        return KEEP_ALL;
    if (header->record_count == 0 || batch->is_aborted)
        return REMOVE_ALL;
    if (has_flag(header, STELE_BATCH_CONTROL)) {
        if (!batch->is_marker_unused || batch->must_stay)
            return KEEP_ALL;
        return is_expired(rules, header) && header->base_offset < rules->markers_below ? REMOVE_ALL : LOOK_AT_RECORDS;
    }
    if (!batch->is_plain || header->base_offset < rules->dirty_offset ||
        stele_batch_last_offset(header) >= rules->end_offset)
        return LOOK_AT_RECORDS;
    int64_t latest = stele_offset_map_count_latest(rules->map, batch->first_ordinal, header->record_count);
    return latest == 0 ? REMOVE_ALL : latest == header->record_count ? KEEP_ALL : LOOK_AT_RECORDS;
}

enum stele_err stele_filter_batch(struct stele_filter *filter, const struct stele_filter_batch *batch,
                                  struct stele_filtered *out)
{
    stele_packer_free(filter->packer);
    filter->packer = NULL;
    *out = (struct stele_filtered){
        .verdict = STELE_FILTER_UNCHANGED, .bytes = batch->bytes, .header = batch->header, .tombstone_offset = -1};
    enum shortcut shortcut = find_shortcut(&filter->rules, batch);
    if (shortcut != LOOK_AT_RECORDS)
        return shortcut == REMOVE_ALL ? remove_all(filter, batch, out) : STELE_OK;
    struct stele_stored_walker walker;
    stele_stored_walker_init(&walker, filter->mem, batch->bytes);
    const enum stele_err err = filter_records(filter, batch, &walker, out);
    stele_record_stream_deinit(&walker.records);
    return err;
}
