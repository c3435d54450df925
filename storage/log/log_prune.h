/* Finds the batches of a slice that have no record for a consumer.
 *
 * The cleaner keeps some batches without records, because replicas rebuild leader epochs and producer state from them.
 * Some clients cannot pass those: KafkaJS needs a record in each response, and kafka-go fails at two in a row. kafka-go
 * also never leaves a compressed batch whose last records were removed. So consumers are not sent such batches.
 *
 * Below feature level 7, a promotion writes a PRODUCER_RESET. Several Kafka clients deliver it as a record or fail at
 * it, so for them it counts as an empty batch. It can only be in a leader epoch that a promotion can have begun and
 * that has no data batch, so a promoted log costs one job for each epoch, not one for each fetch.
 *
 *   loop  stele_log_prune_begin
 *   job   stele_log_prune_work
 *   loop  stele_log_prune_end
 *
 * The job reads batch headers. It reads records only if the consumer's offset is inside a batch that has lost some. If
 * it meets a header that is corrupt or out of order, it prunes nothing, so that the consumer finds the corruption. */
#ifndef STELE_STORAGE_LOG_PRUNE_H
#define STELE_STORAGE_LOG_PRUNE_H

#include "storage/log/log.h"

enum { STELE_PRUNE_HOLES_MAX = 64 };

struct stele_log_prune {
    /* If next_offset is not -1, the slice begins with batches that have no record from the consumer's offset on. They
     * end before next_offset, and the last of them begins at last_base_offset. */
    int64_t next_offset, last_base_offset;
    bool has_stand_in; /* that last one is a PRODUCER_RESET, and `stand_in` an empty batch for its offset */
    uint8_t stand_in[STELE_BATCH_HEADER_BYTES];
    /* Otherwise these ranges of the file, ascending and after the first batch, hold only empty batches. The last may
     * reach beyond the slice. */
    struct stele_segment_range holes[STELE_PRUNE_HOLES_MAX];
    int hole_count;
    bool has_failed; /* the file could not be read */

    /* private */
    bool hides_resets;
    int64_t data_offset; /* of the last data batch that was met; -1: none */
    int32_t data_epoch;
    struct stele_mem *mem;
    struct stele_file *file;
    int64_t offset, end_offset, cut_count;
    int64_t pos, slice_end, readable_end;
    struct stele_segment_range dense; /* the last run of batches with records */
};

/** For the result of stele_log_read(log, read), in the same turn of the loop. `*out` is NULL if the slice is known to
 * have nothing to prune, as is nearly every slice outside the compacted range. Otherwise work is due while the slice is
 * held, and the caller frees `*out`, which has the tag REQUEST. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log_prune_begin(struct stele_log *log, const struct stele_read *read,
                                                      const struct stele_slice *slice, bool hides_resets,
                                                      struct stele_log_prune **out);
void stele_log_prune_work(struct stele_log_prune *prune);
/** Shortens the slice if it has more holes than are listed, and remembers a range without any. */
void stele_log_prune_end(struct stele_log *log, const struct stele_log_prune *prune, struct stele_slice *slice);

#endif
