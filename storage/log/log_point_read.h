/* Reads stored recovery points (log_point.h), for a start after a crash and for a truncation. */
#ifndef STELE_STORAGE_LOG_LOG_POINT_READ_H
#define STELE_STORAGE_LOG_LOG_POINT_READ_H

#include "storage/files/point_file.h"
#include "storage/log/log.h"
#include "storage/segment/scan.h"

/** All zero: none. */
struct stele_found_point {
    struct stele_stored_point point;
    uint8_t *bytes; /* the whole file; owned */
    size_t count;
};

/** Whether a segment of an open log is large enough for a point, and meets invariant 3 of log_point.h. */
bool stele_point_is_allowed(const struct stele_log *log, const struct stele_segment *seg);
/** The caller frees the bytes after an error too. Errors: CORRUPT (the slot has no valid point), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_point_read(const struct stele_log *log, int slot, struct stele_found_point *out);
/** Verifies the batch before the point. Errors: CORRUPT (the segment has another), those of the vfs, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_point_check_batch(const struct stele_stored_point *point,
                                                        const struct stele_segment *seg,
                                                        const struct stele_epoch_cache *epochs,
                                                        struct stele_scan *scan);
/** Gives the log the point's producers, and the segment its header sum and last batch. Errors: CORRUPT, NO_MEMORY; the
 * log then has no producers, and the segment is unchanged. */
STELE_MUST_CHECK enum stele_err stele_point_load(const struct stele_found_point *found, struct stele_log *log,
                                                 struct stele_segment *seg);
/** After a truncation: loads the active segment's latest committed point, and returns its position. It takes only what
 * follows from the batches, so neither the manifest nor the indexes have to confirm the point. 0: there is none, or an
 * error came, and the caller must rebuild the producers without it. */
int64_t stele_point_load_latest(struct stele_log *log, struct stele_scan *scan);

#endif
