/* The content of a manifest. manifest_files.c stores it. */
#include "storage/files/manifest.h"

#include "base/crc32c.h"
#include "base/cursor.h"
#include "base/guard.h"
#include "base/sort.h"
#include "storage/files/checkpoint.h"

#include <string.h>

enum { CRC_BYTES = 4, HEADER_BYTES = 128, ENTRY_BYTES = 48, EXTENT_BYTES = 44, LAYOUT_BYTES = 36 };
enum { EPOCH_BYTES = 12, SEGMENT_BYTES = 56, PARTIAL_BYTES = 8, SUMMARY_BYTES = 20 };
enum { GUARD_SUMMARIES_MATCH_ENTRIES = 2802 };

/* Layouts. */

struct stele_log_layout *stele_log_layout_new(struct stele_mem *mem, int epoch_count, int segment_count,
                                              int partial_count)
{
    struct stele_log_layout *layout = stele_mem_alloc(mem, STELE_MEM_LOG,
                                                      sizeof(*layout) + (size_t)epoch_count * sizeof(*layout->epochs) +
                                                          (size_t)segment_count * sizeof(*layout->segments) +
                                                          (size_t)partial_count * sizeof(*layout->partials));
    if (layout == NULL)
        return NULL;
    layout->epoch_count = epoch_count;
    layout->segment_count = segment_count;
    layout->partial_count = partial_count;
    layout->epochs = (void *)(layout + 1);
    layout->segments = (void *)(layout->epochs + epoch_count);
    layout->partials = (void *)(layout->segments + segment_count);
    return layout;
}

struct stele_log_layout *stele_log_layout_copy(struct stele_mem *mem, const struct stele_log_layout *layout)
{
    struct stele_log_layout *copy =
        stele_log_layout_new(mem, layout->epoch_count, layout->segment_count, layout->partial_count);
    if (copy == NULL)
        return NULL;
    copy->high_watermark = layout->high_watermark;
    copy->end_offset = layout->end_offset;
    copy->salvage_id = layout->salvage_id;
    memcpy(copy->epochs, layout->epochs, (size_t)layout->epoch_count * sizeof(*layout->epochs));
    memcpy(copy->segments, layout->segments, (size_t)layout->segment_count * sizeof(*layout->segments));
    memcpy(copy->partials, layout->partials, (size_t)layout->partial_count * sizeof(*layout->partials));
    return copy;
}

const struct stele_layout_segment *stele_log_layout_find(const struct stele_log_layout *layout, int64_t base_offset)
{
    int low = 0, high = layout == NULL ? 0 : layout->segment_count;
    while (low < high) {
        const int middle = low + (high - low) / 2;
        if (layout->segments[middle].base_offset == base_offset)
            return &layout->segments[middle];
        if (layout->segments[middle].base_offset < base_offset)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

/* Entries. */

static int compare(const void *left, const void *right)
{
    const struct stele_manifest_entry *a = left, *b = right;
    const int order = strcmp(a->topic, b->topic);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

struct stele_manifest_entry *stele_manifest_find(const struct stele_manifest *manifest, const char *topic,
                                                 int32_t partition)
{
    const struct stele_manifest_entry key = {.topic = topic, .partition = partition};
    int low = 0, high = manifest->count;
    while (low < high) {
        const int middle = low + (high - low) / 2, order = compare(&manifest->entries[middle], &key);
        if (order == 0)
            return &manifest->entries[middle];
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

void stele_manifest_clear(struct stele_manifest *manifest)
{
    for (int i = 0; i < manifest->count; i++)
        stele_mem_free(manifest->mem, manifest->entries[i].layout);
    stele_mem_free(manifest->mem, manifest->entries);
    stele_mem_free(manifest->mem, manifest->bytes);
    *manifest = (struct stele_manifest){.mem = manifest->mem};
}

/* Summaries. */

size_t stele_manifest_required_bytes(const uint8_t *bytes)
{
    return stele_get_u32(bytes + 8);
}

/* With their CRC. */
static size_t summaries_bytes(const struct stele_manifest *manifest)
{
    size_t count = 0;
    for (int i = 0; i < manifest->count; i++)
        count += manifest->entries[i].layout == NULL ? 0 : (size_t)manifest->entries[i].layout->segment_count;
    return count == 0 ? 0 : CRC_BYTES + count * SUMMARY_BYTES;
}

static uint32_t summaries_crc(const uint8_t *file, size_t bytes)
{
    return stele_crc32c(STELE_GUARD(GUARD_SUMMARIES_MATCH_ENTRIES) ? stele_get_u32(file) : 0,
                        file + stele_manifest_required_bytes(file) + CRC_BYTES, bytes - CRC_BYTES);
}

static void read_summaries(struct stele_manifest *manifest, const uint8_t *file, size_t count)
{
    const size_t pos = stele_manifest_required_bytes(file), bytes = summaries_bytes(manifest);
    struct stele_reader reader = stele_reader_of(file + pos, count - pos);
    if (bytes == 0 || bytes > count - pos || stele_read_u32(&reader) != summaries_crc(file, bytes))
        return;
    for (int i = 0; i < manifest->count; i++) {
        const struct stele_log_layout *layout = manifest->entries[i].layout;
        for (int k = 0; layout != NULL && k < layout->segment_count; k++) {
            struct stele_layout_segment *segment = &layout->segments[k];
            segment->first_timestamp = stele_read_i64(&reader);
            segment->max_timestamp = stele_read_i64(&reader);
            const int32_t delta = stele_read_i32(&reader);
            segment->has_summary = delta >= 0 && delta <= segment->end_offset - segment->base_offset;
            segment->max_timestamp_delta = segment->has_summary ? delta : 0;
        }
    }
}

static void write_summaries(const struct stele_manifest *manifest, uint8_t *file)
{
    const size_t pos = stele_manifest_required_bytes(file), bytes = summaries_bytes(manifest);
    if (bytes == 0)
        return;
    struct stele_writer writer = stele_writer_of(file + pos + CRC_BYTES, bytes - CRC_BYTES);
    for (int i = 0; i < manifest->count; i++) {
        const struct stele_log_layout *layout = manifest->entries[i].layout;
        for (int k = 0; layout != NULL && k < layout->segment_count; k++) {
            const struct stele_layout_segment *segment = &layout->segments[k];
            stele_write_i64(&writer, segment->first_timestamp);
            stele_write_i64(&writer, segment->max_timestamp);
            stele_write_i32(&writer, segment->has_summary ? segment->max_timestamp_delta : -1);
        }
    }
    stele_put_u32(file + pos, summaries_crc(file, bytes));
}

/* Parsing. */

static uint64_t lists_bytes(int epoch_count, int segment_count, int partial_count)
{
    return (uint64_t)epoch_count * EPOCH_BYTES + (uint64_t)segment_count * SEGMENT_BYTES +
           (uint64_t)partial_count * PARTIAL_BYTES;
}

static void read_uuid(struct stele_reader *reader, struct stele_uuid *out_uuid)
{
    const uint8_t *bytes = stele_read_bytes(reader, sizeof(out_uuid->bytes));
    if (bytes != NULL)
        memcpy(out_uuid->bytes, bytes, sizeof(out_uuid->bytes));
}

static bool read_extent(struct stele_reader *reader, struct stele_log_extent *extent)
{
    extent->is_known = true;
    extent->first_base = stele_read_i64(reader);
    extent->start_offset = stele_read_i64(reader);
    extent->high_watermark = stele_read_i64(reader);
    extent->end_offset = stele_read_i64(reader);
    extent->gaps_below = stele_read_i64(reader);
    extent->epoch = stele_read_i32(reader);
    return stele_log_extent_is_valid(extent);
}

static bool read_partials(struct stele_reader *reader, struct stele_log_layout *layout,
                          struct stele_layout_segment *segment)
{
    segment->partial_count = stele_read_i32(reader);
    if (segment->partial_count < 0 || segment->partial_count > layout->partial_count - segment->first_partial)
        return false;
    for (int i = 0, before = -1; i < segment->partial_count; i++) {
        struct stele_layout_sum *sum = &layout->partials[segment->first_partial + i];
        sum->bytes = stele_read_i32(reader);
        sum->crc = stele_read_u32(reader);
        if (sum->bytes <= before || sum->bytes > segment->sum_bytes)
            return false;
        before = sum->bytes;
    }
    return true;
}

static bool read_lists(struct stele_reader *reader, struct stele_log_layout *layout)
{
    struct stele_layout_epoch before = {.start_offset = -1, .epoch = -1};
    int64_t base_before = -1;
    int partial_count = 0;
    for (int i = 0; i < layout->epoch_count; i++) {
        struct stele_layout_epoch *epoch = &layout->epochs[i];
        epoch->epoch = stele_read_i32(reader);
        epoch->start_offset = stele_read_i64(reader);
        if (epoch->epoch <= before.epoch || epoch->start_offset <= before.start_offset)
            return false;
        before = *epoch;
    }
    for (int i = 0; i < layout->segment_count; i++) {
        struct stele_layout_segment *segment = &layout->segments[i];
        segment->base_offset = stele_read_i64(reader);
        segment->end_offset = stele_read_i64(reader);
        segment->bytes = stele_read_i32(reader);
        segment->sum_bytes = stele_read_i32(reader);
        segment->sum_crc = stele_read_u32(reader);
        segment->swap_crc = stele_read_u32(reader);
        segment->txn_crc = stele_read_u32(reader);
        segment->txn_checked_from = stele_read_i64(reader);
        segment->txn_stable_offset = stele_read_i64(reader);
        segment->first_partial = partial_count;
        if (segment->base_offset <= base_before || segment->end_offset < segment->base_offset ||
            segment->sum_bytes < 0 || segment->sum_bytes > segment->bytes || !read_partials(reader, layout, segment))
            return false;
        base_before = segment->base_offset;
        partial_count += segment->partial_count;
    }
    return partial_count == layout->partial_count;
}

static enum stele_err read_layout(struct stele_reader *reader, struct stele_mem *mem,
                                  struct stele_log_layout **out_layout)
{
    const int64_t high_watermark = stele_read_i64(reader), end_offset = stele_read_i64(reader);
    const int64_t salvage_id = stele_read_i64(reader);
    const int32_t epoch_count = stele_read_i32(reader), segment_count = stele_read_i32(reader);
    const int32_t partial_count = stele_read_i32(reader);
    if (high_watermark < 0 || end_offset < high_watermark || epoch_count < 0 || segment_count < 0 ||
        partial_count < 0 || lists_bytes(epoch_count, segment_count, partial_count) > stele_reader_left(reader))
        return STELE_CORRUPT;
    struct stele_log_layout *layout = *out_layout =
        stele_log_layout_new(mem, epoch_count, segment_count, partial_count);
    if (layout == NULL)
        return STELE_NO_MEMORY;
    layout->high_watermark = high_watermark;
    layout->end_offset = end_offset;
    layout->salvage_id = salvage_id;
    return read_lists(reader, layout) ? STELE_OK : STELE_CORRUPT;
}

/* After an error too, the entry may own a layout. */
static enum stele_err read_entry(struct stele_reader *reader, struct stele_mem *mem, struct stele_manifest_entry *entry)
{
    const size_t length = stele_read_u8(reader);
    entry->topic = (const char *)stele_read_bytes(reader, length + 1);
    if (entry->topic == NULL || entry->topic[length] != 0 || !stele_topic_name_is_legal(entry->topic))
        return STELE_CORRUPT;
    entry->partition = stele_read_i32(reader);
    read_uuid(reader, &entry->topic_id);
    entry->recovery_point = stele_read_i64(reader);
    entry->log_start_offset = stele_read_i64(reader);
    entry->high_watermark = stele_read_i64(reader);
    if (entry->partition < 0 || entry->recovery_point < 0 || entry->log_start_offset < 0 ||
        entry->high_watermark < -1 || (stele_read_u8(reader) != 0 && !read_extent(reader, &entry->extent)))
        return STELE_CORRUPT;
    const enum stele_err err = stele_read_u8(reader) != 0 ? read_layout(reader, mem, &entry->layout) : STELE_OK;
    return err == STELE_OK && reader->failed ? STELE_CORRUPT : err;
}

static enum stele_err read_entries(struct stele_reader *reader, struct stele_manifest *manifest)
{
    for (int capacity = 0; stele_reader_left(reader) > 0;) {
        if (manifest->count == capacity) {
            capacity = capacity * 2 + 8;
            void *entries = stele_mem_resize(manifest->mem, STELE_MEM_LOG, manifest->entries,
                                             (size_t)capacity * sizeof(*manifest->entries));
            if (entries == NULL)
                return STELE_NO_MEMORY;
            manifest->entries = entries;
        }
        struct stele_manifest_entry *entry = &manifest->entries[manifest->count++];
        *entry = (struct stele_manifest_entry){.layout = NULL};
        const enum stele_err err = read_entry(reader, manifest->mem, entry);
        if (err != STELE_OK)
            return err;
        if (manifest->count > 1 && compare(entry - 1, entry) >= 0)
            return STELE_CORRUPT;
    }
    return STELE_OK;
}

enum stele_err stele_manifest_parse(struct stele_manifest *manifest, const uint8_t *bytes, size_t count)
{
    const size_t used = count < HEADER_BYTES ? 0 : stele_manifest_required_bytes(bytes);
    if (used < HEADER_BYTES || used > count || stele_get_i32(bytes + CRC_BYTES) != 0 ||
        (STELE_GUARD(600) && stele_get_u32(bytes) != stele_crc32c(0, bytes + CRC_BYTES, used - CRC_BYTES)))
        return STELE_CORRUPT;
    manifest->bytes = stele_mem_raw(manifest->mem, STELE_MEM_LOG, used);
    if (manifest->bytes == NULL)
        return STELE_NO_MEMORY;
    memcpy(manifest->bytes, bytes, used);
    struct stele_reader reader = stele_reader_of(manifest->bytes + 12, used - 12);
    manifest->generation = stele_read_i64(&reader);
    read_uuid(&reader, &manifest->directory_id);
    read_uuid(&reader, &manifest->cache_id);
    manifest->served_epoch = stele_read_i64(&reader);
    manifest->node_id = stele_read_i32(&reader);
    memcpy(manifest->cluster_id, stele_read_bytes(&reader, sizeof(manifest->cluster_id)),
           sizeof(manifest->cluster_id) - 1);
    const bool is_valid = manifest->generation > 0 && manifest->generation < INT64_MAX / 2;
    const enum stele_err err = is_valid ? read_entries(&reader, manifest) : STELE_CORRUPT;
    if (err != STELE_OK)
        stele_manifest_clear(manifest);
    else
        read_summaries(manifest, bytes, count);
    return err;
}

/* Encoding. */

static size_t entry_bytes(const struct stele_manifest_entry *entry)
{
    const struct stele_log_layout *layout = entry->layout;
    const size_t bytes = ENTRY_BYTES + strlen(entry->topic) + (entry->extent.is_known ? EXTENT_BYTES : 0);
    return layout == NULL ? bytes
                          : bytes + LAYOUT_BYTES +
                                (size_t)lists_bytes(layout->epoch_count, layout->segment_count, layout->partial_count);
}

static void write_extent(struct stele_writer *writer, const struct stele_log_extent *extent)
{
    stele_write_i64(writer, extent->first_base);
    stele_write_i64(writer, extent->start_offset);
    stele_write_i64(writer, extent->high_watermark);
    stele_write_i64(writer, extent->end_offset);
    stele_write_i64(writer, stele_min_i64(extent->gaps_below, extent->high_watermark));
    stele_write_i32(writer, extent->epoch);
}

static void write_layout(struct stele_writer *writer, const struct stele_log_layout *layout)
{
    stele_write_i64(writer, layout->high_watermark);
    stele_write_i64(writer, layout->end_offset);
    stele_write_i64(writer, layout->salvage_id);
    stele_write_i32(writer, layout->epoch_count);
    stele_write_i32(writer, layout->segment_count);
    stele_write_i32(writer, layout->partial_count);
    for (int i = 0; i < layout->epoch_count; i++) {
        stele_write_i32(writer, layout->epochs[i].epoch);
        stele_write_i64(writer, layout->epochs[i].start_offset);
    }
    for (int i = 0; i < layout->segment_count; i++) {
        const struct stele_layout_segment *segment = &layout->segments[i];
        stele_write_i64(writer, segment->base_offset);
        stele_write_i64(writer, segment->end_offset);
        stele_write_i32(writer, segment->bytes);
        stele_write_i32(writer, segment->sum_bytes);
        stele_write_u32(writer, segment->sum_crc);
        stele_write_u32(writer, segment->swap_crc);
        stele_write_u32(writer, segment->txn_crc);
        stele_write_i64(writer, segment->txn_checked_from);
        stele_write_i64(writer, segment->txn_stable_offset);
        stele_write_i32(writer, segment->partial_count);
        for (int k = segment->first_partial; k < segment->first_partial + segment->partial_count; k++) {
            stele_write_i32(writer, layout->partials[k].bytes);
            stele_write_u32(writer, layout->partials[k].crc);
        }
    }
}

static void write_entry(struct stele_writer *writer, const struct stele_manifest_entry *entry)
{
    const uint8_t length = (uint8_t)strlen(entry->topic);
    stele_write_bytes(writer, &length, 1);
    stele_write_bytes(writer, entry->topic, (size_t)length + 1);
    stele_write_i32(writer, entry->partition);
    stele_write_bytes(writer, entry->topic_id.bytes, sizeof(entry->topic_id.bytes));
    stele_write_i64(writer, entry->recovery_point);
    stele_write_i64(writer, entry->log_start_offset);
    stele_write_i64(writer, entry->high_watermark);
    stele_write_i8(writer, (int8_t)entry->extent.is_known);
    if (entry->extent.is_known)
        write_extent(writer, &entry->extent);
    stele_write_i8(writer, (int8_t)(entry->layout != NULL));
    if (entry->layout != NULL)
        write_layout(writer, entry->layout);
}

enum stele_err stele_manifest_encode(struct stele_manifest *manifest, uint8_t **out_bytes, size_t *out_count)
{
    size_t count = HEADER_BYTES;
    for (int i = 0; i < manifest->count; i++)
        count += entry_bytes(&manifest->entries[i]);
    uint8_t *bytes = stele_mem_raw(manifest->mem, STELE_MEM_LOG, count + summaries_bytes(manifest));
    if (bytes == NULL)
        return STELE_NO_MEMORY;
    if (manifest->count > 0)
        stele_sort(manifest->entries, (size_t)manifest->count, sizeof(*manifest->entries), compare);
    struct stele_writer writer = stele_writer_of(bytes + CRC_BYTES, count - CRC_BYTES);
    stele_write_i32(&writer, 0);
    stele_write_u32(&writer, (uint32_t)count);
    stele_write_i64(&writer, manifest->generation);
    stele_write_bytes(&writer, manifest->directory_id.bytes, sizeof(manifest->directory_id.bytes));
    stele_write_bytes(&writer, manifest->cache_id.bytes, sizeof(manifest->cache_id.bytes));
    stele_write_i64(&writer, manifest->served_epoch);
    stele_write_i32(&writer, manifest->node_id);
    stele_write_bytes(&writer, manifest->cluster_id, sizeof(manifest->cluster_id));
    for (int i = 0; i < manifest->count; i++)
        write_entry(&writer, &manifest->entries[i]);
    stele_put_u32(bytes, stele_crc32c(0, bytes + CRC_BYTES, count - CRC_BYTES));
    write_summaries(manifest, bytes);
    *out_bytes = bytes;
    *out_count = count + summaries_bytes(manifest);
    return STELE_OK;
}
