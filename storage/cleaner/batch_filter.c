#include "storage/cleaner/batch_filter.h"

#include "base/check.h"

#include <string.h>

enum {
    LOOKAHEAD = 16,            /* records whose slots are prefetched together */
    RECORD_BYTES_MIN = 7,      /* length, attributes, two deltas, three counts */
    RECORD_GROWTH_MAX = 9 + 1, /* by a new timestamp delta, and the length that counts it */
    UNPACKED_BYTES_MIN = 256 << 20,
};

enum stele_err stele_stored_walker_init(struct stele_stored_walker *walker, struct stele_mem *mem, const uint8_t *batch,
                                        int64_t unpacked_bytes_max)
{
    int64_t limit = stele_max_i64(UNPACKED_BYTES_MIN, stele_min_i64(unpacked_bytes_max, INT32_MAX / 2) * 2);
    enum stele_err err =
        stele_record_walker_init(&walker->records, mem, batch, (size_t)stele_batch_size(batch), (size_t)limit);
    walker->next_offset = walker->records.header.base_offset;
    if (err == STELE_OK || err == STELE_NO_MEMORY)
        return err;
    return err == STELE_INVALID_RECORD ? STELE_TOO_LARGE : STELE_CORRUPT;
}

static size_t records_bytes(const struct stele_stored_walker *walker)
{
    return (size_t)(walker->records.reader.end - walker->records.reader.start);
}

int64_t stele_stored_unpacked_bytes(const struct stele_stored_walker *walker)
{
    return walker->records.unpacked == NULL ? 0 : (int64_t)records_bytes(walker);
}

void stele_filter_init(struct stele_filter *filter, struct stele_mem *mem, const struct stele_filter_rules *rules)
{
    *filter = (struct stele_filter){.rules = *rules, .mem = mem};
}

void stele_filter_deinit(struct stele_filter *filter)
{
    stele_mem_free(filter->mem, filter->kept);
    stele_mem_free(filter->mem, filter->out);
    stele_buf_unref(filter->packed);
    *filter = (struct stele_filter){.mem = filter->mem};
}

/* The content is lost when it grows. */
static enum stele_err reserve(struct stele_mem *mem, uint8_t **inout_bytes, size_t *inout_capacity, size_t bytes)
{
    if (bytes <= *inout_capacity)
        return STELE_OK;
    stele_mem_free(mem, *inout_bytes);
    *inout_bytes = stele_mem_raw(mem, STELE_MEM_CLEANER, bytes + bytes / 4);
    *inout_capacity = *inout_bytes == NULL ? 0 : bytes + bytes / 4;
    return *inout_bytes == NULL ? STELE_NO_MEMORY : STELE_OK;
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

/* --- choosing records --- */

struct selection {
    int32_t count; /* of the records that stay */
    int64_t first_timestamp, max_timestamp;
    int64_t tombstone_offset; /* the first that stays; -1 */
};

struct candidate {
    struct stele_record record;
    struct stele_key_hash hash; /* of a key below dirty_offset */
};

static bool decide(const struct stele_filter_rules *rules, const struct stele_filter_batch *batch,
                   const struct candidate *candidate, int32_t index, struct stele_filtered *out)
{
    const struct stele_record *record = &candidate->record;
    if (record->offset >= rules->end_offset || has_flag(&batch->header, STELE_BATCH_CONTROL))
        return true;
    if (record->key == NULL) {
        out->keyless_removed++;
        return false;
    }
    if (record->offset >= rules->dirty_offset ? !stele_offset_map_is_latest(rules->map, batch->first_ordinal + index)
                                              : stele_offset_map_has(rules->map, &candidate->hash))
        return false;
    if (record->value != NULL || record->offset >= rules->tombstones_below || !is_expired(rules, &batch->header))
        return true;
    out->tombstones_removed++;
    return false;
}

static void select_record(struct selection *selection, const struct stele_record *record)
{
    if (selection->count++ == 0)
        selection->first_timestamp = selection->max_timestamp = record->timestamp;
    selection->max_timestamp = stele_max_i64(selection->max_timestamp, record->timestamp);
    if (record->value == NULL && selection->tombstone_offset < 0)
        selection->tombstone_offset = record->offset;
}

/* Fills filter->kept. */
static enum stele_err select_records(struct stele_filter *filter, const struct stele_filter_batch *batch,
                                     struct stele_stored_walker *walker, struct selection *selection,
                                     struct stele_filtered *out)
{
    const struct stele_filter_rules *rules = &filter->rules;
    struct candidate candidates[LOOKAHEAD];
    size_t count_max = (size_t)batch->header.record_count;
    if (count_max > records_bytes(walker) / RECORD_BYTES_MIN)
        return STELE_CORRUPT;
    enum stele_err err = reserve(filter->mem, &filter->kept, &filter->kept_capacity, count_max);
    for (int32_t index = 0; err == STELE_OK;) {
        int count = 0;
        while (count < LOOKAHEAD && (err = stele_stored_next(walker, &candidates[count].record)) == STELE_OK) {
            const struct stele_record *record = &candidates[count].record;
            if (record->offset < rules->dirty_offset && record->key != NULL)
                candidates[count].hash = stele_offset_map_hash(rules->map, record->key, (size_t)record->key_bytes);
            count++;
        }
        for (int i = 0; i < count; i++, index++) {
            filter->kept[index] = decide(rules, batch, &candidates[i], index, out);
            if (filter->kept[index] != 0)
                select_record(selection, &candidates[i].record);
        }
    }
    return err == STELE_END ? STELE_OK : err;
}

/* --- writing --- */

static const uint8_t *skip_varint(const uint8_t *at)
{
    while (*at >= 0x80)
        at++;
    return at + 1;
}

/* Copies the valid record in [start, end) with another timestamp delta. */
static void write_record(struct stele_writer *writer, const uint8_t *start, const uint8_t *end, int64_t timestamp_delta)
{
    const uint8_t *attributes = skip_varint(start), *rest = skip_varint(attributes + 1);
    size_t rest_bytes = (size_t)(end - rest);
    stele_write_varint(writer, (int32_t)(1 + stele_varlong_bytes(timestamp_delta) + rest_bytes));
    stele_write_i8(writer, (int8_t)*attributes);
    stele_write_varlong(writer, timestamp_delta);
    stele_write_bytes(writer, rest, rest_bytes);
}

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

static size_t rewritten_bytes_max(const struct stele_stored_walker *walker, const struct selection *selection)
{
    return records_bytes(walker) + (size_t)selection->count * RECORD_GROWTH_MAX;
}

/* Writes the kept records under out->header, whose base timestamp is already the new one. */
static enum stele_err write_batch(struct stele_filter *filter, struct stele_stored_walker *walker,
                                  const struct selection *selection, struct stele_filtered *out)
{
    struct stele_record_walker *records = &walker->records;
    size_t capacity = rewritten_bytes_max(walker, selection);
    if (capacity > INT32_MAX - STELE_BATCH_HEADER_BYTES)
        return STELE_TOO_LARGE;
    enum stele_err err = reserve(filter->mem, &filter->out, &filter->out_capacity, STELE_BATCH_HEADER_BYTES + capacity);
    if (err != STELE_OK)
        return err;
    struct stele_writer writer = stele_writer_of(filter->out + STELE_BATCH_HEADER_BYTES, capacity);
    stele_record_walker_rewind(records);
    for (int32_t index = 0, left = selection->count; left > 0; index++) {
        struct stele_record record;
        const uint8_t *start = records->reader.at;
        err = stele_record_next(records, &record);
        STELE_ASSERT(err == STELE_OK);
        if (filter->kept[index] == 0)
            continue;
        write_record(&writer, start, records->reader.at,
                     (int64_t)((uint64_t)record.timestamp - (uint64_t)out->header.base_timestamp));
        left--;
    }
    STELE_ASSERT(!writer.failed);
    out->header.record_count = selection->count;
    out->header.max_timestamp = selection->max_timestamp;
    enum stele_codec codec = (enum stele_codec)(out->header.attributes & STELE_BATCH_CODEC_MASK);
    if (codec == STELE_CODEC_NONE) {
        finish_batch(filter->out, STELE_BATCH_HEADER_BYTES + stele_writer_pos(&writer), out);
        return STELE_OK;
    }
    out->unpacked_bytes += (int64_t)stele_writer_pos(&writer);
    err = stele_compress(filter->mem, codec, STELE_CODEC_LEVEL_DEFAULT, writer.start, stele_writer_pos(&writer),
                         STELE_BATCH_HEADER_BYTES, &filter->packed);
    if (err == STELE_OK)
        finish_batch(filter->packed->bytes, filter->packed->count, out);
    return err;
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
    enum stele_err err = reserve(filter->mem, &filter->out, &filter->out_capacity, STELE_BATCH_HEADER_BYTES);
    if (err != STELE_OK)
        return err;
    out->header.attributes = (int16_t)(out->header.attributes & ~(STELE_BATCH_CODEC_MASK | STELE_BATCH_DELETE_HORIZON));
    out->header.base_timestamp = STELE_NO_TIMESTAMP;
    out->header.record_count = 0;
    finish_batch(filter->out, STELE_BATCH_HEADER_BYTES, out);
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
    /* A horizon holds for the whole batch, so it waits for the pass that maps the batch's last record. */
    if (!has_horizon && (stele_batch_last_offset(header) >= rules->end_offset ||
                         (int64_t)rewritten_bytes_max(walker, selection) > rules->unpacked_bytes_max))
        return false;
    bool is_new = !has_horizon && rules->is_clock_trusted;
    if (is_new) {
        header->attributes |= STELE_BATCH_DELETE_HORIZON;
        if (__builtin_add_overflow(rules->wall_ms, rules->delete_retention_ms, &header->base_timestamp))
            header->base_timestamp = INT64_MAX;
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
    struct selection selection = {.tombstone_offset = -1};
    out->unpacked_bytes = stele_stored_unpacked_bytes(walker);
    enum stele_err err = select_records(filter, batch, walker, &selection, out);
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
    if (header->base_offset >= rules->end_offset)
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
    stele_buf_unref(filter->packed);
    filter->packed = NULL;
    *out = (struct stele_filtered){
        .verdict = STELE_FILTER_UNCHANGED, .bytes = batch->bytes, .header = batch->header, .tombstone_offset = -1};
    enum shortcut shortcut = find_shortcut(&filter->rules, batch);
    if (shortcut != LOOK_AT_RECORDS)
        return shortcut == REMOVE_ALL ? remove_all(filter, batch, out) : STELE_OK;
    struct stele_stored_walker walker;
    enum stele_err err = stele_stored_walker_init(&walker, filter->mem, batch->bytes, filter->rules.unpacked_bytes_max);
    if (err != STELE_OK)
        return err;
    err = filter_records(filter, batch, &walker, out);
    stele_record_walker_deinit(&walker.records);
    return err;
}
