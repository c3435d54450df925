/* Retention of a log whose older records are in a bucket. */
#ifndef STELE_STORAGE_LOG_TIERED_H
#define STELE_STORAGE_LOG_TIERED_H

#include "storage/log/log.h"

/** In a tiered log, retention applies the local limits, and deletes nothing from `tiered_end` on. The log also
 * notes from then on which producers only the bucket knows, whatever its config says (evicted.h). Not stored. */
void stele_log_set_tiered(struct stele_log *log, bool is_tiered, int64_t tiered_end);

/** What the log knows of the producers that its table lacks (storage/log/evicted.h). */
struct stele_evicted *stele_log_evicted(struct stele_log *log);

/** Where the log would start if `limits` were applied to its segments, whatever is uploaded. Deletes nothing, and
 * returns the log start offset if the segments cannot be judged now.
 * With NULL for `limits`, it is where stele_log_retain_by would make the log start. */
int64_t stele_log_expired_offset(struct stele_log *log, const struct stele_log_config *limits,
                                 enum stele_retention_scope scope, int64_t wall_ms);
/** Where the segment that holds `offset` ends; INT64_MAX for the active one. */
int64_t stele_log_sealed_end(const struct stele_log *log, int64_t offset);
/** Estimates the bytes from `offset` to the end, as if all records of a segment had one size. No I/O. */
int64_t stele_log_bytes_from(const struct stele_log *log, int64_t offset);
/** The bytes of the segments that have only offsets of [from, to), which is a lower bound for that range. No I/O. */
int64_t stele_log_bytes_within(const struct stele_log *log, int64_t from, int64_t to);

#endif
