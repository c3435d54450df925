/* Stored recovery points (storage/files/point_file.h), from which a start after a crash resumes the scan of a segment.
 * A point becomes due within recovery_point_ms after recovery_point_bytes were appended. The next flush then also syncs
 * the active segment's indexes, and writes the point. A close does so without that delay.
 *
 * Invariants
 *  1. A point proves nothing by itself. It counts only if the manifest says that its offset is committed and synced,
 *     and if the segment and the indexes end there as they did. So nothing has to remove or sync one: a point that is
 *     torn or rolled back, or that a truncation, an older release or Kafka has outdated, costs only a longer scan.
 *  2. The two files alternate, so the previous point stays while the manifest catches up with the new one.
 *  3. A log with known damage neither writes nor uses a point, and neither does a segment that may have gaps. */
#ifndef STELE_STORAGE_LOG_LOG_POINT_H
#define STELE_STORAGE_LOG_LOG_POINT_H

#include "storage/log/log.h"

/** Monotonic ms from which the log wants a flush, even if all of it is synced. INT64_MAX: it wants none. */
int64_t stele_log_point_due(const struct stele_log *log);

#endif
