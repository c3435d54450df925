/* Reads the batches of one source segment for the cleaner. It verifies each CRC and the order of offsets and leader
 * epochs, which no CRC covers, so that the cleaner never writes corrupt data under a fresh checksum. Corrupt or missing
 * batches below the log start offset are passed over, and no epoch is checked there: no repair would replace them. */
#ifndef STELE_STORAGE_CLEAN_READER_H
#define STELE_STORAGE_CLEAN_READER_H

#include "storage/segment/batch_order.h"
#include "storage/segment/header_sum.h"
#include "storage/segment/scan.h"

struct stele_clean_reader {
    struct stele_scan scan;
    struct stele_batch_order order;
    int64_t start_offset;                     /* of the log */
    int64_t end_offset;                       /* base of the next segment */
    int64_t pos, offset;                      /* of the batch that was read last, or that could not be read */
    uint8_t *large;                           /* a batch that is larger than the scan's buffer */
    struct stele_header_sum sum, segment_sum; /* of the batches so far, and what it must reach */
    bool has_wrong_sum;
};

struct stele_clean_segment {
    int64_t base_offset, next_offset, bytes;
    struct stele_header_sum sum;
};

void stele_clean_reader_init(struct stele_clean_reader *reader, struct stele_mem *mem, int64_t gaps_below,
                             int64_t start_offset);
void stele_clean_reader_deinit(struct stele_clean_reader *reader);
/** Goes to the first batch of `file`, which stays borrowed. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_clean_reader_start(struct stele_clean_reader *reader, struct stele_file *file,
                                                         const struct stele_clean_segment *segment);
/** out->batch is never NULL, and valid until the next call. Errors: END, CORRUPT, IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_clean_reader_next(struct stele_clean_reader *reader, struct stele_scanned *out);

#endif
