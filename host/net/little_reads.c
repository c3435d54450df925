#include "host/net/little_reads.h"

#include "base/vfs.h"

bool stele_little_reads_are_full(const struct stele_little_reads *reads, const struct stele_piece *piece)
{
    return piece->bytes <= STELE_LITTLE_RANGE_BYTES &&
           (reads->count == STELE_LITTLE_READS_MAX || piece->bytes > sizeof(reads->bytes) - reads->used);
}

const uint8_t *stele_little_read(struct stele_little_reads *reads, const struct stele_piece *piece)
{
    struct stele_file *file = piece->file->file;
    uint8_t *bytes = reads->bytes + reads->used;
    size_t got = 0;
    if (piece->file->is_revoked || piece->bytes > STELE_LITTLE_RANGE_BYTES)
        return NULL;
    for (int i = 0; i < reads->count; i++) {
        const struct stele_piece *range = &reads->ranges[i];
        if (range->pos == piece->pos && range->bytes == piece->bytes && range->file->file == file &&
            !range->file->is_revoked)
            return range->at;
    }
    if (stele_little_reads_are_full(reads, piece) ||
        file->vfs->ops->pread(file, bytes, piece->bytes, piece->pos, &got) != STELE_OK || got != piece->bytes)
        return NULL;
    reads->ranges[reads->count] = *piece;
    reads->ranges[reads->count++].at = bytes;
    reads->used += piece->bytes;
    piece->file->ref(piece->file); /* so no other file gets its address */
    return bytes;
}

void stele_little_reads_clear(struct stele_little_reads *reads)
{
    if (reads == NULL)
        return;
    for (int i = 0; i < reads->count; i++)
        reads->ranges[i].file->unref(reads->ranges[i].file);
    reads->count = 0;
    reads->used = 0;
}
