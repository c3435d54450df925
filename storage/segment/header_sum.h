/* A checksum of the fields that a batch's own CRC leaves out: its base offset and its leader epoch. */
#ifndef STELE_STORAGE_HEADER_SUM_H
#define STELE_STORAGE_HEADER_SUM_H

#include "base/crc32c.h"
#include "base/cursor.h"
#include "proto/record_batch.h"

/** CRC-32C of those 12 bytes, big-endian, of each batch in the first `bytes` of a segment. All zero at first. */
struct stele_header_sum {
    int32_t bytes;
    uint32_t crc;
};

/** Adds the batch at file position `pos` if the sum ends there. */
static inline void stele_header_sum_add(struct stele_header_sum *sum, int64_t pos,
                                        const struct stele_batch_header *header)
{
    uint8_t fields[12];
    if (pos != sum->bytes)
        return;
    stele_put_i64(fields, header->base_offset);
    stele_put_i32(fields + 8, header->partition_leader_epoch);
    sum->crc = stele_crc32c(sum->crc, fields, sizeof(fields));
    sum->bytes += STELE_BATCH_PREFIX_BYTES + header->length;
}

/** Whether both cover the same batches, and those differ. */
static inline bool stele_header_sum_differs(const struct stele_header_sum *a, const struct stele_header_sum *b)
{
    return a->bytes == b->bytes && a->crc != b->crc;
}

#endif
