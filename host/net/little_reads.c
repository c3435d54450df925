#include "host/net/little_reads.h"

#include "base/vfs.h"

#include <string.h>

void stele_little_reads_begin(struct stele_little_reads *reads)
{
    reads->count = 0;
    reads->used = 0;
}

static const struct stele_piece *find(const struct stele_little_reads *reads, const struct stele_piece *piece)
{
    for (int i = 0; reads != NULL && i < reads->count; i++) {
        const struct stele_piece *range = &reads->ranges[i];
        if (range->file->file == piece->file->file && range->pos == piece->pos && range->bytes == piece->bytes &&
            !range->file->is_revoked)
            return range;
    }
    return NULL;
}

static void keep(struct stele_little_reads *reads, const struct stele_piece *piece, const uint8_t *bytes)
{
    if (reads == NULL || reads->count == STELE_LITTLE_READS_MAX || piece->bytes > sizeof(reads->bytes) - reads->used)
        return;
    struct stele_piece *range = &reads->ranges[reads->count++];
    *range = *piece;
    range->at = memcpy(reads->bytes + reads->used, bytes, piece->bytes);
    range->file->ref(range->file); /* so no other file gets its address */
    reads->used += piece->bytes;
}

bool stele_little_read(struct stele_little_reads *reads, const struct stele_piece *piece, uint8_t *out)
{
    struct stele_file *file = piece->file->file;
    size_t got = 0;
    if (piece->file->is_revoked)
        return false;
    const struct stele_piece *known = find(reads, piece);
    if (known != NULL) {
        memcpy(out, known->at, piece->bytes);
        return true;
    }
    if (file->vfs->ops->pread(file, out, piece->bytes, piece->pos, &got) != STELE_OK || got != piece->bytes)
        return false;
    keep(reads, piece, out);
    return true;
}

void stele_little_reads_end(struct stele_little_reads *reads)
{
    for (int i = 0; i < reads->count; i++)
        reads->ranges[i].file->unref(reads->ranges[i].file);
    reads->count = 0;
}
