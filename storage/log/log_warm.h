/* Reads that jobs make ahead of the event loop, so that periodic tasks do not wait for the disk there. Each may fail
 * silently: the loop then reads for itself, and reports the error. */
#ifndef STELE_STORAGE_LOG_LOG_WARM_H
#define STELE_STORAGE_LOG_LOG_WARM_H

#include "storage/log/log.h"

/** Reads the first and the largest timestamp of each segment whose summary the manifest lacked. Retention and the
 * cleaner then decide from memory. Call it in the job that has opened the log, before stele_log_attach. */
void stele_log_summarize(struct stele_log *log);

/** A place in a log. It holds no pointer, so the log may change while a job has it. */
struct stele_log_place {
    int64_t segment_base, offset;
    bool is_at_start;      /* of the log, as it is or as a deletion will make it */
    bool deletes_segments; /* that deletion takes at least one */
};

struct stele_log_place stele_log_place_of(const struct stele_log *log, int64_t offset);
/** The last offset that is deleted when the log comes to start at `start_offset`. */
struct stele_log_place stele_log_place_before(const struct stele_log *log, int64_t start_offset);
/** Brings into the kernel's caches what a lookup of the place reads. At the base of a later segment, that is only the
 * inode. At the start of the log it also lists the directory, and reads the pages that a deletion writes to. If that
 * deletes segments, it creates a missing history file, because allocating an inode can read the disk. The directory is
 * `name` in `log_dir`. Runs in a job. */
void stele_log_place_warm(struct stele_env *env, const char *log_dir, const char *name,
                          const struct stele_log_place *place);

/** A follower takes its leader's log start offset without reading the batches before it. Until it has,
 * stele_log_deleted_records_end knows nothing of them. */
bool stele_log_has_unread_tail(const struct stele_log *log);
/** Reads them, if that is due; warm the offset before the log start first. A deletion of segments does it too. */
void stele_log_read_deleted_tail(struct stele_log *log);

#endif
