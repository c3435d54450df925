/* The state of one stele_log_open. Private to recovery: recover.c decides what is read, recover_scan.c reads it. */
#ifndef STELE_STORAGE_RECOVER_H
#define STELE_STORAGE_RECOVER_H

#include "storage/log/log_struct.h"
#include "storage/recovery/recover_files.h"
#include "storage/segment/scan.h"

struct stele_recovery {
    struct stele_log_open *open; /* a copy of the caller's */
    struct stele_env *env;
    struct stele_log *log; /* being built */
    struct stele_found_files files;
    struct stele_scan scan;
    struct stele_recovery_report report;
    struct stele_error *error;
    int64_t start;      /* log start: the checkpoint's or the first base, whichever is larger */
    int64_t point;      /* what lies below is never cut: max(recovery point, high watermark, written end) */
    int64_t end;        /* after the last sound batch so far */
    int64_t known_end;  /* the same, sound batches behind damage in the last segment included */
    int64_t damage_pos; /* where, when it ends in damage */
    int64_t skipped_base, skipped_pos; /* the first invalid batch that a replay of producers has met; pos -1: none */
    int32_t last_epoch;                /* of the last batch read, -1 */
    struct stele_log_state known;      /* of earlier runs; log->state collects what this open finds */
    bool may_lack_damage;              /* `known` is lost */
    int64_t recorded_end;              /* open->layout holds below it */
    int64_t durable_end;               /* the same for what no power loss can have taken; at most recorded_end */
    int64_t imported_below;            /* Kafka may have compacted the log below it, so any gap there is legal */
    struct stele_epoch_cache epochs;   /* what the batches below epochs_end must have */
    int64_t epochs_end;
    struct stele_epoch_cache epoch_file; /* leader-epoch-checkpoint; empty if it is missing or corrupt */
    bool has_wrong_epoch_file;           /* it lacks or misstates an epoch of the log */
    bool is_epoch_file_refuted;          /* two batches in a row contradict it */
    bool is_mixed;                       /* nothing tells which batches are of its history */
    bool has_lost_state;                 /* the compaction file is missing, corrupt or older than the log */
    bool ends_in_damage;                 /* the last segment does */
    bool had_epochs;         /* the epoch file had entries: a directory without a segment is then not a new one */
    bool has_error;          /* `error` is filled */
    bool is_changed;         /* names or sizes changed on disk: one sync of the directory is due */
    bool is_tail_unindexed;  /* after a clean stop: the last segment's indexes come from its batches, not from files */
    bool is_snapshot_behind; /* the producer state is made of an older snapshot than that of the end */
};

/** Before the segments are opened: loads rec->known, completes a set-aside or a deletion, and accounts for missing
 * first segments, or for a log with none at all. Errors: those of the vfs; NOT_FOUND (must_exist). */
STELE_MUST_CHECK enum stele_err stele_recovery_settle_front(struct stele_recovery *rec);
/** At the end: writes log->state if it differs from the file. Errors: IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_recovery_store_state(struct stele_recovery *rec);
/** Completes the set-aside that `state` records as synced. `files` is out of date afterwards. */
STELE_MUST_CHECK enum stele_err stele_set_aside__finish(struct stele_found_files *files, struct stele_log_state *state);
/** Whether sealed segment `at` of a replicated log has offsets of the next one, as when files of two copies are mixed.
 * Reads at most one index interval. */
STELE_MUST_CHECK enum stele_err stele_recovery_overlaps(struct stele_recovery *rec, int at, bool *out_overlaps);
/** Whether the valid batches of sealed segment `at` end before the next one begins. Reads at most one index interval.
 */
STELE_MUST_CHECK enum stele_err stele_recovery_is_short(struct stele_recovery *rec, int at, bool *out_is_short);
/** Gives the log its compaction state, or concludes that it was lost or never existed. */
void stele_recovery_take_compaction(struct stele_recovery *rec);
/** Whether the offsets from `end_offset`, where the batches of segment `at` end, up to the next segment may be missing.
 */
bool stele_recovery_is_gap(const struct stele_recovery *rec, int at, int64_t end_offset);
/** Where the compaction state says that a segment follows the last one that was found; -1: it does not. */
int64_t stele_recovery_next_base(const struct stele_recovery *rec);
/** Once the end is settled: turns a lost state and every listed segment that is not as written into damaged ranges. */
STELE_MUST_CHECK enum stele_err stele_recovery_check_compaction(struct stele_recovery *rec);
/** Names the file and the way out in the error of the open. */
enum stele_err stele_recovery_fail(struct stele_recovery *rec, enum stele_err err, const struct stele_segment *seg,
                                   const char *what);
/** Makes `producers` what it was when the log ended at `target`: the newest good snapshot, then replay. */
STELE_MUST_CHECK enum stele_err stele_recovery_state_at(struct stele_recovery *rec, struct stele_producers *producers,
                                                        int64_t target);
/** Scans segments from `first` to the end: checks every batch, rebuilds indexes, epochs and the log's producer state,
 * cuts a torn tail, keeps damage below the point. */
STELE_MUST_CHECK enum stele_err stele_recovery_scan_from(struct stele_recovery *rec, int first);
/** Scans one segment below the recovery point to rebuild its indexes or, without `rebuild`, to verify a recorded
 * damage. */
STELE_MUST_CHECK enum stele_err stele_recovery_scan_one(struct stele_recovery *rec, int at, bool rebuild);
/** Reads a segment from its last index entry on, to learn its end and last epoch (rec->end, rec->last_epoch).
 * `*out_is_sound` false: it or its index is not what a roll or a clean stop leaves, scan it. */
STELE_MUST_CHECK enum stele_err stele_recovery_read_tail(struct stele_recovery *rec, int at, bool *out_is_sound);
/** Reads the file of epochs, and sets rec->epochs and the log's to what a checksum covers. */
STELE_MUST_CHECK enum stele_err stele_recovery_load_epochs(struct stele_recovery *rec);
/** Without a layout: raises epochs_end to `end` if the file agrees with the batches. Reads two headers an epoch. */
STELE_MUST_CHECK enum stele_err stele_recovery_import_epochs(struct stele_recovery *rec, int64_t end);
bool stele_recovery_has_wrong_epoch(const struct stele_recovery *rec, const struct stele_batch_header *header);
/** In an import, and in the damage that one has found, compares a batch of segment `at` with leader-epoch-checkpoint.
 * Errors: CORRUPT (this batch alone contradicts the file, and is damage), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_recovery_confirm_epoch(struct stele_recovery *rec, int at,
                                                             const struct stele_scanned *batch);
/** For each valid batch of the main scan. `is_first`: of the log. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_recovery_take_epoch(struct stele_recovery *rec,
                                                          const struct stele_batch_header *header, bool is_first);
/** Once the end is settled: drops the epochs that have no batch. */
void stele_recovery_settle_epochs(struct stele_recovery *rec);
/** Records a damaged range of segment `at`, whose base is filled in. */
STELE_MUST_CHECK enum stele_err stele_recovery_damage(struct stele_recovery *rec, int at,
                                                      const struct stele_damaged_range *range);
/** Records `range` in place of the ranges inside it, and keeps the ranges ascending. */
STELE_MUST_CHECK enum stele_err stele_recovery_cover(struct stele_recovery *rec, int at,
                                                     const struct stele_damaged_range *range);
/** Deletes segments from `from` on, the last first, because of `reason`. */
STELE_MUST_CHECK enum stele_err stele_recovery_delete_from(struct stele_recovery *rec, int from,
                                                           enum stele_reason reason);

#endif
