/* A stored recovery point: what a scan of a segment knows when it reaches a place up to which the log was synced.
 * A partition's directory has up to two, "stele-recovery-point.0" and ".1". Kafka and older releases ignore the names.
 * storage/log/log_point.h says when one is written, and when it counts.
 *
 * Format, big-endian:
 *   u32  CRC-32C of all that follows
 *   i32  version, 0
 *   i64  each field of struct stele_stored_point, in their order
 *   a producer snapshot at `offset` (storage/log/producer_state.h) */
#ifndef STELE_STORAGE_POINT_FILE_H
#define STELE_STORAGE_POINT_FILE_H

#include "base/env.h"

struct stele_stored_point {
    int64_t segment_base, salvage_id;
    int64_t offset, pos;                    /* after the last batch */
    int64_t last_pos, last_crc, last_epoch; /* of that batch */
    /* As in struct stele_segment. */
    int64_t sum_bytes, sum_crc, first_timestamp, max_timestamp, offset_of_max_timestamp, bytes_since_entry;
    struct stele_stored_index {
        int64_t count;
        int64_t crc; /* of the last entry; for the transaction index, of all */
    } offsets, times, txns;
    int64_t txn_checked_from;
};

enum { STELE_POINT_SLOTS = 2, STELE_POINT_HEADER_BYTES = 8 + sizeof(struct stele_stored_point) };

const char *stele_point_file_name(int slot);
/** Fills in the first STELE_POINT_HEADER_BYTES of a file of `count` bytes, whose snapshot is in place. */
void stele_point_file_encode(const struct stele_stored_point *point, uint8_t *bytes, size_t count);
/** False if the file is not valid; `*out_point` is then unchanged. It does not parse the snapshot. */
bool stele_point_file_parse(const uint8_t *bytes, size_t count, struct stele_stored_point *out_point);

#endif
