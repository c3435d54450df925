/* Where a log begins and ends, by all that was recorded of it. Pure. Private to recovery. */
#ifndef STELE_STORAGE_RECOVER_BOUNDS_H
#define STELE_STORAGE_RECOVER_BOUNDS_H

#include "storage/files/log_state.h"
#include "storage/log/log.h"
#include "storage/recovery/recover_files.h"

/** All that is known of a log before a batch is read. */
struct stele_log_facts {
    struct stele_log_open *open; /* the manifest or the checkpoints; a copy of the caller's */
    struct stele_found_files files;
    struct stele_log_state known; /* the state file */
    int64_t highest_first_base;   /* in either of its slots; at most 0 without a valid one */
    bool lacks_owner;             /* the state file has none, and the caller has named one */
    bool may_lack_damage;         /* that file is lost */
    struct stele_log_aside aside;
};

struct stele_log_begin {
    int64_t start_offset;
    int64_t first_base;  /* where the first segment should begin */
    bool lacks_segments; /* records are missing before the first one */
};
/** The first segment should begin where the highest of these says:
 *  1. the state file, and the manifest, which follows it later;
 *  2. the manifest alone, unless the log may have been restarting or deleting, or the segments were copied in;
 *  3. the deletion mark, unless it is above the first segment.
 * Segments are lacking if the first one begins above that, the log start offset and the compaction state's first base.
 * The log start offset is the highest of the checkpoint's and the first segment's base. Without a segment, the first
 * bases of the state file and of the compaction state count instead. */
struct stele_log_begin stele_recovery_begin(const struct stele_log_facts *facts);

struct stele_end_bounds {
    int64_t point;        /* an invalid batch below it is damage, and the log ends no lower */
    int64_t recorded_end; /* the manifest's segments and epochs hold below it */
    int64_t durable_end;  /* the same for what no power loss can have taken; at most recorded_end */
    int64_t damage_end;   /* a log that ends in damage continues no lower */
};
/** The point is found in this order:
 *  1. the highest of the recovery point, the synced high watermark, and what the page cache has kept;
 *  2. at most the first segment that is set aside;
 *  3. without a segment, at least the recorded high watermark;
 *  4. at least the end of each segment that a swap wrote, which `compaction` lists;
 *  5. if the state file with its known damage is lost, a replica that can refetch takes the manifest's end.
 * The scan raises it further at a fault that no crash leaves. The log ends after its last valid batch, unless that is
 * below the point. */
struct stele_end_bounds stele_recovery_end(const struct stele_log_facts *facts,
                                           const struct stele_compaction_file *compaction);

/** The offset below which the compaction state cannot be trusted; 0 if it can. */
int64_t stele_recovery_lost_below(const struct stele_log_facts *facts);

#endif
