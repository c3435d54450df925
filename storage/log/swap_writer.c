#include "storage/log/swap_writer.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "storage/log/log_struct.h"
#include "storage/segment/batch_order.h"

enum { HEADERS_MAX = 1024 }; /* batches in one write */

static struct stele_compacted_segment *last_entry(struct stele_swap_writer *writer)
{
    return &writer->outputs[writer->count - 1].entry;
}

static void close_open(struct stele_swap_writer *writer)
{
    if (writer->file != NULL)
        stele_cached_file_unpin(writer->open->file);
    stele_segment_free(writer->open);
    writer->open = NULL;
    writer->file = NULL;
}

static enum stele_err start_output(struct stele_swap_writer *writer, int64_t base_offset)
{
    if (writer->count == writer->capacity) {
        const int capacity = 2 * writer->capacity + 1;
        struct stele_swap_output *outputs =
            stele_mem_resize(writer->env->mem, STELE_MEM_LOG, writer->outputs, (size_t)capacity * sizeof(*outputs));
        if (outputs == NULL)
            return STELE_NO_MEMORY;
        writer->outputs = outputs;
        writer->capacity = capacity;
    }
    writer->outputs[writer->count++] =
        (struct stele_swap_output){.entry = {.base_offset = base_offset, .end_offset = base_offset}};
    enum stele_err err = stele_segment_unlink_as(writer->env->vfs, writer->dir, base_offset, STELE_SEGMENT_SWAP);
    if (err == STELE_OK)
        err = stele_segment_create_cleaned(writer->env, writer->dir, base_offset, &writer->config, &writer->open);
    if (err != STELE_OK)
        return err;
    STELE_ASSERT(writer->open != NULL);
    return stele_cached_file_pin(writer->open->file, &writer->file);
}

/* A failed sync of a scratch file says nothing about the log's own files, so it leaves no mark (resync.h). */
static enum stele_err sync_file(struct stele_vfs *vfs, const struct stele_cached_file *cached)
{
    struct stele_file *file = NULL;
    enum stele_err err =
        vfs->ops->open(vfs, stele_cached_file_path(cached), STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file);
    if (err != STELE_OK)
        return err;
    err = vfs->ops->sync(file);
    vfs->ops->close(file);
    return err;
}

static enum stele_err seal_output(struct stele_swap_writer *writer, int64_t next_offset)
{
    struct stele_vfs *vfs = writer->env->vfs;
    struct stele_segment *seg = writer->open;
    struct stele_swap_output *output = &writer->outputs[writer->count - 1];
    output->entry.next_offset = next_offset;
    output->entry.bytes = (int32_t)seg->bytes;
    enum stele_err err = stele_segment_seal(seg);
    if (err == STELE_OK)
        err = stele_txn_index_write(&seg->txns);
    if (err != STELE_OK)
        return err;
    /* Retention goes by it where no record has a timestamp, so cleaning must not make the segment younger. */
    (void)vfs->ops->set_mtime(vfs, stele_cached_file_path(seg->file), writer->mtime_ms);
    seg->mtime_ms = writer->mtime_ms;
    const bool has_txn_index = seg->txns.exists || writer->needs_txn_index;
    err = vfs->ops->sync(writer->file);
    if (err == STELE_OK)
        err = sync_file(vfs, seg->offsets.file);
    if (err == STELE_OK)
        err = sync_file(vfs, seg->times.file);
    if (err == STELE_OK && has_txn_index)
        err = sync_file(vfs, seg->txns.file);
    if (err == STELE_OK)
        err = stele_segment_successor(seg, &writer->config, has_txn_index, &output->segment);
    if (err == STELE_OK) {
        stele_txn_index_adopt(&output->segment->txns, seg->txns.entries, seg->txns.count, true);
        seg->txns.entries = NULL;
    }
    close_open(writer);
    return err;
}

static enum stele_err start_if_first(struct stele_swap_writer *writer)
{
    if (writer->count > 0)
        return STELE_OK;
    struct stele_mem *mem = writer->env->mem;
    writer->headers = stele_mem_raw(mem, STELE_MEM_LOG, HEADERS_MAX * sizeof(*writer->headers));
    if (writer->headers == NULL)
        return STELE_NO_MEMORY;
    return start_output(writer, writer->range.base_offset);
}

static int64_t size_of(const struct stele_batch_header *header)
{
    return (int64_t)header->length + STELE_BATCH_PREFIX_BYTES;
}

static enum stele_err read_header(struct stele_swap_writer *writer, const uint8_t *at, size_t left, int64_t next_offset,
                                  struct stele_batch_header *out_header)
{
    const int64_t bytes = left < STELE_BATCH_HEADER_BYTES ? 0 : stele_batch_size(at);
    if (bytes < STELE_BATCH_HEADER_BYTES || (size_t)bytes > left || bytes > INT32_MAX)
        return STELE_CORRUPT_MESSAGE;
    const enum stele_err err = stele_batch_header_read(at, left, out_header);
    if (err != STELE_OK || out_header->last_offset_delta < 0)
        return STELE_CORRUPT_MESSAGE;
    const int64_t end_offset = writer->range.end_offset;
    const struct stele_batch_order order = {.next_offset = next_offset, .gaps_below = end_offset, .epoch = -1};
    if (stele_batch_place(&order, out_header) != STELE_BATCH_FOLLOWS ||
        stele_batch_last_offset(out_header) >= end_offset)
        return STELE_OFFSET_OUT_OF_RANGE;
    return STELE_OK;
}

/* Whether the open segment can hold the batch at position `pos`. */
static bool fits(const struct stele_swap_writer *writer, int64_t pos, const struct stele_batch_header *header)
{
    return (pos == 0 || pos + size_of(header) <= INT32_MAX) &&
           stele_batch_last_offset(header) - writer->open->base_offset <= INT32_MAX;
}

static enum stele_err roll(struct stele_swap_writer *writer, const struct stele_batch_header *header)
{
    int64_t base_offset = last_entry(writer)->end_offset;
    if (stele_batch_last_offset(header) - base_offset > INT32_MAX)
        base_offset = header->base_offset;
    const enum stele_err err = seal_output(writer, base_offset);
    return err == STELE_OK ? start_output(writer, base_offset) : err;
}

/* Writes the first `batches` of writer->headers, which take `count` bytes. */
static enum stele_err write_run(struct stele_swap_writer *writer, const uint8_t *bytes, size_t count, int batches)
{
    struct stele_compacted_segment *entry = last_entry(writer);
    const struct stele_batch_header *last = &writer->headers[batches - 1];
    int64_t pos = 0, dirty_bytes = 0;
    enum stele_err err = stele_segment_append(writer->open, &writer->config, bytes, count, writer->headers, batches);
    if (err != STELE_OK)
        return err;
    entry->end_offset = stele_batch_last_offset(last) + 1;
    entry->last_pos = (int32_t)(writer->open->bytes - size_of(last));
    entry->last_crc = stele_crc32c(0, bytes + count - size_of(last), STELE_BATCH_HEADER_BYTES);
    entry->file_crc = stele_crc32c(entry->file_crc, bytes, count);
    if (stele_segment_take_write_back(writer->open, &writer->config, &pos, &dirty_bytes))
        writer->env->vfs->ops->sync_range(writer->file, pos, dirty_bytes);
    return STELE_OK;
}

/* Writes as many batches as one write can take, or starts the segment that the first one needs. */
static enum stele_err append_some(struct stele_swap_writer *writer, const uint8_t *bytes, size_t count,
                                  size_t *out_taken)
{
    int64_t next_offset = last_entry(writer)->end_offset;
    int batches = 0;
    size_t taken = 0;
    for (; taken < count && batches < HEADERS_MAX; batches++) {
        struct stele_batch_header *header = &writer->headers[batches];
        const enum stele_err err = read_header(writer, bytes + taken, count - taken, next_offset, header);
        if (err != STELE_OK)
            return err;
        if (!fits(writer, writer->open->bytes + (int64_t)taken, header))
            break;
        next_offset = stele_batch_last_offset(header) + 1;
        taken += (size_t)size_of(header);
    }
    *out_taken = taken;
    return batches == 0 ? roll(writer, &writer->headers[0]) : write_run(writer, bytes, taken, batches);
}

enum stele_err stele_swap_writer_append(struct stele_swap_writer *writer, const uint8_t *batches, size_t count)
{
    enum stele_err err = start_if_first(writer);
    for (size_t at = 0, taken = 0; at < count && err == STELE_OK; at += taken)
        err = append_some(writer, batches + at, count - at, &taken);
    return err;
}

enum stele_err stele_swap_writer_add_aborted(struct stele_swap_writer *writer, const struct stele_aborted_txn *txn)
{
    const enum stele_err err = start_if_first(writer);
    return err == STELE_OK ? stele_txn_index_append(&writer->open->txns, txn) : err;
}

enum stele_err stele_swap_writer_seal(struct stele_swap_writer *writer)
{
    const enum stele_err err = start_if_first(writer);
    return err == STELE_OK ? seal_output(writer, writer->range.end_offset) : err;
}

void stele_swap_writer_discard(struct stele_swap_writer *writer)
{
    static const char *const states[] = {STELE_SEGMENT_SWAP, STELE_SEGMENT_CLEANED};
    close_open(writer);
    for (size_t k = 0; k < STELE_ARRAY_LEN(states); k++) {
        for (int i = 0; i < writer->count; i++) {
            const enum stele_err ignored =
                stele_segment_unlink_as(writer->env->vfs, writer->dir, writer->outputs[i].entry.base_offset, states[k]);
            (void)ignored; /* recovery removes what is left */
        }
    }
}

void stele_swap_writer_deinit(struct stele_swap_writer *writer)
{
    close_open(writer);
    for (int i = 0; i < writer->count; i++)
        stele_segment_free(writer->outputs[i].segment);
    stele_mem_free(writer->env->mem, writer->outputs);
    stele_mem_free(writer->env->mem, writer->headers);
}
