/* Where the whole batches of a slice end. */
#include "storage/log/log_struct.h"

enum { NEAR_BYTES = 16 << 10 }; /* a few entries of the offset index, at its default interval */

struct boundary {
    int64_t limit;
    int64_t pos, offset; /* the last boundary between batches that is not above `limit` */
};

static bool note_batch(void *arg, const struct stele_batch_header *header)
{
    struct boundary *boundary = arg;
    const int64_t end = boundary->pos + header->length + STELE_BATCH_PREFIX_BYTES;
    boundary->offset = header->base_offset;
    if (end <= boundary->limit) {
        boundary->pos = end;
        boundary->offset = stele_batch_last_offset(header) + 1;
    }
    return true;
}

int64_t stele_log_trim_slice(struct stele_log *log, struct stele_slice *slice)
{
    const int at = stele_log__floor(log, slice->base_offset);
    struct stele_segment *seg = log->segments[at];
    struct boundary boundary = {.limit = slice->pos + (int64_t)slice->bytes, .pos = slice->pos};
    struct stele_offset_entry near;
    if (seg->file != slice->file)
        return -1;
    if (boundary.limit == seg->bytes)
        return at + 1 < log->segment_count ? log->segments[at + 1]->base_offset : log->log_end_offset;
    if (slice->bytes > NEAR_BYTES &&
        stele_offset_index_at_pos(&seg->offsets, boundary.limit - NEAR_BYTES, &near) == STELE_OK &&
        near.pos > slice->pos && near.pos < boundary.limit)
        boundary.pos = near.pos;
    int64_t pos = boundary.pos;
    if (stele_segment_walk(seg, &pos, boundary.limit, note_batch, &boundary) != STELE_OK ||
        boundary.pos < slice->pos + slice->first_bytes || boundary.offset > log->log_end_offset)
        return -1;
    slice->bytes = (size_t)(boundary.pos - slice->pos);
    return boundary.offset;
}
