/* Reads an unreadable range of an open log again, and forgets the damage if its batches are valid and contiguous: begin
 * on the loop, work in a job, end on the loop. The log may change in any way between these calls. A range that is
 * corrupt or missing is not read again. */
#ifndef STELE_STORAGE_LOG_LOG_RECHECK_H
#define STELE_STORAGE_LOG_LOG_RECHECK_H

#include "storage/log/log.h"

/** Takes the lowest unreadable range that begins at `offset` or later, and sets `offset` and `end_offset` of the doubt
 * to it. After OK, work and end must follow. Errors: END (there is none), NO_MEMORY, NO_SPACE, IO and OFFLINE (the log
 * is FAILED). */
STELE_MUST_CHECK enum stele_err stele_log_recheck_begin(struct stele_log *log, int64_t offset,
                                                        struct stele_log_doubt *out_doubt);
void stele_log_recheck_work(struct stele_log_doubt *doubt);
/** OK: the range is no longer damaged. That blocks to read its headers, and if recovery found it, those of its segment.
 * Errors: DAMAGED_RANGE (nothing has changed), those of begin but END. */
STELE_MUST_CHECK enum stele_err stele_log_recheck_end(struct stele_log *log, struct stele_log_doubt *doubt);

#endif
