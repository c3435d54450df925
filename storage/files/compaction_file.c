#include "storage/files/compaction_file.h"

#include "base/crc32c.h"
#include "base/cursor.h"
#include "proto/record_batch.h"
#include "storage/files/resync.h"

enum {
    VERSION = 0,
    CRC_BYTES = 4,
    GENERATION_POS = 8,
    HEADER_BYTES = 80,
    ENTRY_BYTES = 40,
    FILE_BYTES_MAX = 256 << 20,
};

/* Any offset can be the base of a segment, to which indexes add 32 bits. */
static bool is_offset(int64_t offset)
{
    return offset >= 0 && offset <= INT64_MAX - UINT32_MAX;
}

static bool read_header(struct stele_reader *reader, struct stele_compaction_file *file)
{
    struct stele_compaction *state = &file->state;
    file->generation = stele_read_i64(reader);
    file->first_base = stele_read_i64(reader);
    file->lost_below = stele_read_i64(reader);
    state->gaps_below = stele_read_i64(reader);
    state->cleaned_offset = stele_read_i64(reader);
    state->tombstone_horizon = stele_read_i64(reader);
    state->tombstones_due_ms = stele_read_i64(reader);
    state->held_offset = stele_read_i64(reader);
    state->held_due_ms = stele_read_i64(reader);
    return file->generation > 0 && is_offset(file->generation) && is_offset(file->first_base) &&
           is_offset(file->lost_below) && state->gaps_below >= 0 && state->cleaned_offset >= 0 &&
           state->tombstone_horizon >= 0;
}

static bool read_entry(struct stele_reader *reader, struct stele_compacted_segment *entry)
{
    entry->base_offset = stele_read_i64(reader);
    entry->end_offset = stele_read_i64(reader);
    entry->next_offset = stele_read_i64(reader);
    entry->bytes = stele_read_i32(reader);
    entry->last_pos = stele_read_i32(reader);
    entry->last_crc = stele_read_u32(reader);
    entry->file_crc = stele_read_u32(reader);
    return entry->base_offset >= 0 && entry->base_offset <= entry->end_offset &&
           entry->end_offset <= entry->next_offset && entry->base_offset < entry->next_offset &&
           is_offset(entry->next_offset) && entry->bytes >= -1 && entry->last_pos >= 0;
}

enum stele_err stele_compaction_file_parse(struct stele_mem *mem, const uint8_t *bytes, size_t count,
                                           struct stele_compaction_file *out_file)
{
    struct stele_reader reader = stele_reader_of(bytes, count);
    struct stele_compaction_file file = {.segments = NULL};
    if (count < HEADER_BYTES || count > FILE_BYTES_MAX || (count - HEADER_BYTES) % ENTRY_BYTES != 0 ||
        stele_read_u32(&reader) != stele_crc32c(0, bytes + CRC_BYTES, count - CRC_BYTES) ||
        stele_read_i32(&reader) != VERSION || !read_header(&reader, &file))
        return STELE_CORRUPT;
    file.count = (int)((count - HEADER_BYTES) / ENTRY_BYTES);
    file.segments = stele_mem_array(mem, STELE_MEM_LOG, (size_t)file.count, sizeof(*file.segments));
    if (file.segments == NULL)
        return STELE_NO_MEMORY;
    for (int i = 0; i < file.count; i++) {
        if (!read_entry(&reader, &file.segments[i]) ||
            (i > 0 && file.segments[i].base_offset < file.segments[i - 1].base_offset)) {
            stele_mem_free(mem, file.segments);
            return STELE_CORRUPT;
        }
    }
    *out_file = file;
    return STELE_OK;
}

enum stele_err stele_compaction_file_encode(struct stele_mem *mem, const struct stele_compaction_file *file,
                                            uint8_t **out_bytes, size_t *out_count)
{
    const struct stele_compaction *state = &file->state;
    const int64_t header[] = {file->generation,         file->first_base,      file->lost_below,
                              state->gaps_below,        state->cleaned_offset, state->tombstone_horizon,
                              state->tombstones_due_ms, state->held_offset,    state->held_due_ms};
    const size_t count = HEADER_BYTES + (size_t)file->count * ENTRY_BYTES;
    uint8_t *bytes = stele_mem_raw(mem, STELE_MEM_LOG, count);
    if (bytes == NULL)
        return STELE_NO_MEMORY;
    struct stele_writer writer = stele_writer_of(bytes + CRC_BYTES, count - CRC_BYTES);
    stele_write_i32(&writer, VERSION);
    for (size_t i = 0; i < STELE_ARRAY_LEN(header); i++)
        stele_write_i64(&writer, header[i]);
    for (int i = 0; i < file->count; i++) {
        const struct stele_compacted_segment *entry = &file->segments[i];
        stele_write_i64(&writer, entry->base_offset);
        stele_write_i64(&writer, entry->end_offset);
        stele_write_i64(&writer, entry->next_offset);
        stele_write_i32(&writer, entry->bytes);
        stele_write_i32(&writer, entry->last_pos);
        stele_write_u32(&writer, entry->last_crc);
        stele_write_u32(&writer, entry->file_crc);
    }
    stele_put_u32(bytes, stele_crc32c(0, bytes + CRC_BYTES, count - CRC_BYTES));
    *out_bytes = bytes;
    *out_count = count;
    return STELE_OK;
}

enum stele_err stele_compaction_file_read(struct stele_env *env, const char *dir,
                                          struct stele_compaction_file *out_file)
{
    char path[STELE_PATH_BYTES];
    uint8_t *bytes = NULL;
    size_t count = 0;
    enum stele_err err = stele_path_join(path, dir, STELE_COMPACTION_FILE);
    if (err == STELE_OK)
        err = stele_stored_read_whole(env->vfs, env->mem, STELE_MEM_LOG, path, FILE_BYTES_MAX, &bytes, &count);
    if (err != STELE_OK)
        return err == STELE_TOO_LARGE ? STELE_CORRUPT : err;
    err = stele_compaction_file_parse(env->mem, bytes, count, out_file);
    stele_mem_free(env->mem, bytes);
    return err;
}

static enum stele_err write_synced(struct stele_env *env, const char *path, const struct stele_compaction_file *content)
{
    struct stele_vfs *vfs = env->vfs;
    struct stele_file *file = NULL;
    uint8_t *bytes = NULL;
    size_t count = 0;
    enum stele_err err = stele_compaction_file_encode(env->mem, content, &bytes, &count);
    if (err == STELE_OK)
        err = vfs->ops->open(vfs, path, STELE_OPEN_WRITE | STELE_OPEN_CREATE | STELE_OPEN_TRUNCATE, &file);
    if (err == STELE_OK) {
        err = stele_file_write(file, bytes, count, 0);
        if (err == STELE_OK)
            err = vfs->ops->sync(file);
        vfs->ops->close(file);
    }
    stele_mem_free(env->mem, bytes);
    return err;
}

/* Unlike stele_vfs_replace, this tells the caller whether the rename happened, which decides the fate of a swap. */
enum stele_err stele_compaction_file_write(struct stele_env *env, const char *dir,
                                           const struct stele_compaction_file *file, bool *out_is_replaced)
{
    char temporary[STELE_PATH_BYTES], path[STELE_PATH_BYTES];
    struct stele_vfs *vfs = env->vfs;
    *out_is_replaced = false;
    enum stele_err err = stele_path_join(path, dir, STELE_COMPACTION_FILE);
    if (err == STELE_OK)
        err = stele_path_join(temporary, dir, STELE_COMPACTION_FILE ".tmp");
    if (err != STELE_OK)
        return err;
    err = write_synced(env, temporary, file);
    if (err == STELE_OK) {
        err = vfs->ops->rename(vfs, temporary, path);
        *out_is_replaced = err == STELE_OK || err == STELE_IO;
    }
    if (err == STELE_OK)
        return vfs->ops->sync_dir(vfs, dir);
    (void)vfs->ops->unlink(vfs, temporary);
    return err;
}

bool stele_compaction_file_is_lost(struct stele_env *env, const char *dir, int64_t generation)
{
    char path[STELE_PATH_BYTES];
    uint8_t header[HEADER_BYTES];
    struct stele_file *file = NULL;
    if (stele_path_join(path, dir, STELE_COMPACTION_FILE) != STELE_OK)
        return false;
    enum stele_err err = env->vfs->ops->open(env->vfs, path, STELE_OPEN_READ, &file);
    if (err != STELE_OK)
        return err == STELE_NOT_FOUND;
    err = stele_file_read(file, header, sizeof(header), 0);
    env->vfs->ops->close(file);
    return err == STELE_END || (err == STELE_OK && stele_get_i64(header + GENERATION_POS) < generation);
}

/* The index of the first entry whose base is at least `base_offset`. */
static int lower_bound(const struct stele_compaction_file *file, int64_t base_offset)
{
    int low = 0, high = file->count;
    while (low < high) {
        const int middle = low + (high - low) / 2;
        if (file->segments[middle].base_offset < base_offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct stele_compacted_segment *stele_compaction_file_find(const struct stele_compaction_file *file,
                                                                 int64_t base_offset)
{
    for (int i = lower_bound(file, base_offset); i < file->count && file->segments[i].base_offset == base_offset; i++) {
        if (file->segments[i].bytes >= 0)
            return &file->segments[i];
    }
    return NULL;
}

const struct stele_compacted_segment *stele_compaction_file_gap(const struct stele_compaction_file *file,
                                                                int64_t base_offset, int64_t end_offset,
                                                                int64_t next_offset)
{
    for (int i = lower_bound(file, base_offset); i < file->count && file->segments[i].base_offset == base_offset; i++) {
        const struct stele_compacted_segment *entry = &file->segments[i];
        if (entry->end_offset < entry->next_offset && (end_offset < 0 || entry->end_offset == end_offset) &&
            (next_offset < 0 || entry->next_offset == next_offset))
            return entry;
    }
    return NULL;
}

enum stele_err stele_compacted_segment_check(struct stele_vfs *vfs, const char *path,
                                             const struct stele_compacted_segment *segment)
{
    uint8_t header[STELE_BATCH_HEADER_BYTES];
    struct stele_file *file = NULL;
    int64_t bytes = 0;
    enum stele_err err = vfs->ops->open(vfs, path, STELE_OPEN_READ, &file);
    if (err != STELE_OK)
        return err;
    err = vfs->ops->size(file, &bytes);
    if (err == STELE_OK && bytes != segment->bytes)
        err = STELE_CORRUPT;
    if (err == STELE_OK && bytes > 0) {
        err = stele_stored_read(file, header, sizeof(header), segment->last_pos);
        if (err == STELE_OK && stele_crc32c(0, header, sizeof(header)) != segment->last_crc)
            err = STELE_CORRUPT;
    }
    vfs->ops->close(file);
    return err;
}
