/* What the cleaner makes of one batch: it is copied, rewritten without some records, emptied or dropped.
 *
 * A rewritten batch keeps its offsets, leader epoch, producer, sequence, flags and codec, and each remaining record
 * keeps its offset, timestamp, key, value and headers. The first pass that keeps a tombstone stores a delete horizon in
 * the batch's base timestamp (KIP-534); the horizon never moves, and only a later pass removes the tombstone.
 *
 * Records are streamed, so the filter holds the rewritten batch, a bit for each record, and the codec's state. */
#ifndef STELE_STORAGE_BATCH_FILTER_H
#define STELE_STORAGE_BATCH_FILTER_H

#include "proto/record_stream.h"
#include "storage/cleaner/offset_map.h"

/** The same for every batch of a pass. */
struct stele_filter_rules {
    const struct stele_offset_map *map; /* sealed; of the records in [dirty_offset, end_offset) */
    int64_t dirty_offset, end_offset;   /* records from end_offset on stay as they are */
    int64_t tombstones_below;           /* only tombstones below this offset may be removed */
    int64_t markers_below;              /* the same for transaction markers */
    bool is_clock_trusted;              /* false: no delete horizon is set, and none has passed */
    bool is_incomplete; /* the pass leaves older records that it could remove, so it sets no delete horizon */
    int64_t wall_ms, delete_retention_ms;
    int64_t unpacked_bytes_max; /* that readers accept; no delete horizon pushes a compressed batch beyond it */
};

struct stele_filter {
    struct stele_filter_rules rules;
    struct stele_mem *mem;
    uint8_t *kept; /* a bit for each record of the batch */
    size_t kept_capacity;
    struct stele_packer *packer;             /* has the rewritten batch */
    uint8_t empty[STELE_BATCH_HEADER_BYTES]; /* or this has */
};

struct stele_filter_batch {
    const uint8_t *bytes; /* that stele_batch_check accepted */
    struct stele_batch_header header;
    int64_t first_ordinal; /* of its first record, if the batch reaches dirty_offset */
    bool is_plain;         /* every record is known to have a key and a value */
    bool is_aborted;       /* data of an aborted transaction */
    bool is_marker_unused; /* a transaction marker whose data is gone */
    bool must_stay;        /* at least as an empty batch; a marker stays whole */
    bool must_stay_whole;
};

enum stele_filter_verdict { STELE_FILTER_UNCHANGED, STELE_FILTER_REWRITTEN, STELE_FILTER_DROPPED };

struct stele_filtered {
    enum stele_filter_verdict verdict;
    const uint8_t *bytes; /* unless DROPPED: the batch to write, valid until the next call */
    struct stele_batch_header header;
    int64_t records_removed, tombstones_removed, keyless_removed;
    int64_t unpacked_bytes;   /* decompressed and compressed, as a measure of the work */
    int64_t tombstone_offset; /* the first tombstone that stays and that a later pass can remove; -1: none */
    int64_t tombstone_due_ms; /* its delete horizon; -1: none is set yet, because the clock is not trusted */
};

void stele_filter_init(struct stele_filter *filter, struct stele_mem *mem, const struct stele_filter_rules *rules);
void stele_filter_deinit(struct stele_filter *filter);
/** Errors: CORRUPT (the records do not decode, or their offsets are out of order), TOO_LARGE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_filter_batch(struct stele_filter *filter, const struct stele_filter_batch *batch,
                                                   struct stele_filtered *out);

/** A record stream for stored batches, which also checks the offsets of the records. It has no limit on their size: the
 * limits may have been lowered since the batch was accepted. */
struct stele_stored_walker {
    struct stele_record_stream records;
    int64_t next_offset;
};
/** stele_record_stream_deinit of `records` is due. */
void stele_stored_walker_init(struct stele_stored_walker *walker, struct stele_mem *mem, const uint8_t *batch);
/** Errors: END, CORRUPT, TOO_LARGE (a key of 2 GiB), NO_MEMORY. */
STELE_MUST_CHECK static inline enum stele_err stele_stored_next(struct stele_stored_walker *walker,
                                                                struct stele_record_head *out_record)
{
    enum stele_err err = stele_record_stream_next(&walker->records, out_record);
    if (err != STELE_OK)
        return err == STELE_INVALID_RECORD ? STELE_CORRUPT : err;
    if (out_record->offset < walker->next_offset ||
        out_record->offset > stele_batch_last_offset(&walker->records.walker.header))
        return STELE_CORRUPT;
    walker->next_offset = out_record->offset + 1;
    return STELE_OK;
}

#endif
