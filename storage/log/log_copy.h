/* Verifies the header sums of a log's segments while their batches are copied. The copy computes sums of its own, so a
 * corrupt base offset or epoch that reached it could never be found. */
#ifndef STELE_STORAGE_LOG_COPY_H
#define STELE_STORAGE_LOG_COPY_H

#include "storage/log/log.h"

/** All zero at first. A segment is verified only if it is copied from its first byte on. */
struct stele_copy_check {
    int64_t segment_base, cut_count;
    struct stele_header_sum sum, segment_sum;
    bool has_wrong_sum; /* of the segment at `segment_base` */
};

/** Before the batches of `slice`, which stele_log_read has just returned. */
void stele_copy_check_begin(struct stele_copy_check *check, const struct stele_log *log,
                            const struct stele_slice *slice);
/** Adds the batch at file position `pos`; may run in a job. False: the segment's sum differs. */
bool stele_copy_check_add(struct stele_copy_check *check, int64_t pos, const struct stele_batch_header *header);
/** After a sum that differs: records the segment as damaged, unless the log was truncated meanwhile. */
void stele_copy_check_reject(const struct stele_copy_check *check, struct stele_log *log);

#endif
