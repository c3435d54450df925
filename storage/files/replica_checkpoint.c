#include "storage/files/replica_checkpoint.h"

#include "base/crc32c.h"
#include "base/cursor.h"
#include "base/sort.h"
#include "storage/files/resync.h"

#include <string.h>

enum { VERSION_GAPS = 1, CRC_BYTES = 4, HEADER_BYTES = 24, FILE_BYTES_MAX = 256 << 20 };

static size_t entry_bytes(int32_t version)
{
    return version == VERSION_GAPS ? 64 : 56;
}

static int compare(const void *left, const void *right)
{
    const struct stele_replica_extent *a = left, *b = right;
    const int order = memcmp(a->topic_id.bytes, b->topic_id.bytes, sizeof(a->topic_id.bytes));
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

void stele_replica_checkpoint_sort(struct stele_replica_checkpoint *checkpoint)
{
    stele_sort(checkpoint->entries, checkpoint->count, sizeof(*checkpoint->entries), compare);
}

bool stele_log_extent_is_valid(const struct stele_log_extent *extent)
{
    return extent->gaps_below >= 0 && extent->gaps_below <= extent->high_watermark && extent->first_base >= 0 &&
           extent->first_base <= extent->start_offset && extent->start_offset <= extent->high_watermark &&
           extent->high_watermark <= extent->end_offset;
}

/* The caller has checked that the reader holds a whole entry. */
static bool read_entry(struct stele_reader *reader, int32_t version, struct stele_replica_extent *entry)
{
    struct stele_log_extent *extent = &entry->extent;
    memcpy(entry->topic_id.bytes, stele_read_bytes(reader, sizeof(entry->topic_id)), sizeof(entry->topic_id));
    entry->partition = stele_read_i32(reader);
    extent->is_known = true;
    extent->first_base = stele_read_i64(reader);
    extent->start_offset = stele_read_i64(reader);
    extent->high_watermark = stele_read_i64(reader);
    extent->end_offset = stele_read_i64(reader);
    extent->epoch = stele_read_i32(reader);
    extent->gaps_below = version == VERSION_GAPS ? stele_read_i64(reader) : 0;
    return stele_log_extent_is_valid(extent);
}

enum stele_err stele_replica_checkpoint_parse(struct stele_replica_checkpoint *checkpoint, const uint8_t *bytes,
                                              size_t count)
{
    struct stele_reader reader = stele_reader_of(bytes, count);
    if (count < HEADER_BYTES || stele_read_u32(&reader) != stele_crc32c(0, bytes + CRC_BYTES, count - CRC_BYTES))
        return STELE_CORRUPT;
    const int32_t version = stele_read_i32(&reader);
    if (version < 0 || version > VERSION_GAPS || (count - HEADER_BYTES) % entry_bytes(version) != 0)
        return STELE_CORRUPT;
    const uint8_t *cache_id = stele_read_bytes(&reader, sizeof(checkpoint->cache_id));
    const size_t entry_count = (count - HEADER_BYTES) / entry_bytes(version);
    struct stele_replica_extent *entries =
        stele_mem_array(checkpoint->mem, STELE_MEM_LOG, entry_count, sizeof(*entries));
    if (entries == NULL)
        return STELE_NO_MEMORY;
    for (size_t i = 0; i < entry_count; i++) {
        if (!read_entry(&reader, version, &entries[i]) || (i > 0 && compare(&entries[i - 1], &entries[i]) >= 0)) {
            stele_mem_free(checkpoint->mem, entries);
            return STELE_CORRUPT;
        }
    }
    memcpy(checkpoint->cache_id.bytes, cache_id, sizeof(checkpoint->cache_id));
    checkpoint->entries = entries;
    checkpoint->count = entry_count;
    return STELE_OK;
}

enum stele_err stele_replica_checkpoint_read(struct stele_replica_checkpoint *checkpoint, struct stele_vfs *vfs,
                                             const char *dir)
{
    char path[STELE_PATH_BYTES];
    uint8_t *bytes = NULL;
    size_t count = 0;
    enum stele_err err = stele_path_join(path, dir, STELE_REPLICA_CHECKPOINT_FILE);
    if (err == STELE_OK)
        err = stele_stored_read_whole(vfs, checkpoint->mem, STELE_MEM_LOG, path, FILE_BYTES_MAX, &bytes, &count);
    if (err != STELE_OK)
        return err;
    err = stele_replica_checkpoint_parse(checkpoint, bytes, count);
    stele_mem_free(checkpoint->mem, bytes);
    return err;
}

enum stele_err stele_replica_checkpoint_write(struct stele_replica_checkpoint *checkpoint, struct stele_vfs *vfs,
                                              const char *dir)
{
    int32_t version = 0;
    for (size_t i = 0; i < checkpoint->count; i++)
        version = checkpoint->entries[i].extent.gaps_below > 0 ? VERSION_GAPS : version;
    const size_t count = HEADER_BYTES + checkpoint->count * entry_bytes(version);
    uint8_t *bytes = stele_mem_raw(checkpoint->mem, STELE_MEM_LOG, count);
    if (bytes == NULL)
        return STELE_NO_MEMORY;
    stele_replica_checkpoint_sort(checkpoint);
    struct stele_writer writer = stele_writer_of(bytes + CRC_BYTES, count - CRC_BYTES);
    stele_write_i32(&writer, version);
    stele_write_bytes(&writer, checkpoint->cache_id.bytes, sizeof(checkpoint->cache_id));
    for (size_t i = 0; i < checkpoint->count; i++) {
        const struct stele_replica_extent *entry = &checkpoint->entries[i];
        stele_write_bytes(&writer, entry->topic_id.bytes, sizeof(entry->topic_id));
        stele_write_i32(&writer, entry->partition);
        stele_write_i64(&writer, entry->extent.first_base);
        stele_write_i64(&writer, entry->extent.start_offset);
        stele_write_i64(&writer, entry->extent.high_watermark);
        stele_write_i64(&writer, entry->extent.end_offset);
        stele_write_i32(&writer, entry->extent.epoch);
        if (version == VERSION_GAPS)
            stele_write_i64(&writer, stele_min_i64(entry->extent.gaps_below, entry->extent.high_watermark));
    }
    stele_put_u32(bytes, stele_crc32c(0, bytes + CRC_BYTES, count - CRC_BYTES));
    enum stele_err err = stele_vfs_replace(vfs, dir, STELE_REPLICA_CHECKPOINT_FILE, bytes, count);
    stele_mem_free(checkpoint->mem, bytes);
    return err;
}

struct stele_log_extent stele_replica_checkpoint_find(const struct stele_replica_checkpoint *checkpoint,
                                                      const struct stele_uuid *topic_id, int32_t partition)
{
    const struct stele_replica_extent key = {.topic_id = *topic_id, .partition = partition};
    size_t low = 0, high = checkpoint->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = compare(&checkpoint->entries[middle], &key);
        if (order == 0)
            return checkpoint->entries[middle].extent;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return key.extent;
}
