/* The state of one stele_log_open. Private to recovery, which has three parts:
 *   gather  recover_files (the directory), recover_scan (batches), recover_tail (a look at a synced segment)
 *   decide  recover_table (what is done), recover_bounds (where the log begins and ends)
 *   apply   recover_leftovers and recover_repair (files), recover_producers and recover_epochs (derived state)
 * recover.c has the order of the steps. recover_front, recover_point, recover_join and recover_compaction take the
 * three parts in turn for their sites. recover_import has what only Kafka's directories and those of older releases
 * need.
 *
 * Unless a function says otherwise, its errors are those of the vfs and NO_MEMORY. `at` is a segment's index. */
#ifndef STELE_STORAGE_RECOVER_H
#define STELE_STORAGE_RECOVER_H

#include "base/vfs_dir.h"
#include "storage/files/point_file.h"
#include "storage/log/log_replay.h"
#include "storage/log/log_struct.h"
#include "storage/recovery/recover_bounds.h"
#include "storage/segment/scan.h"

struct stele_skipped_batch {
    int64_t segment_base, pos;
};

struct stele_recovery {
    struct stele_env *env;
    struct stele_log_open *open;  /* facts.open */
    struct stele_log_facts facts; /* log->state collects the damage that this open finds */
    struct stele_log *log;        /* being built */
    struct stele_scan scan;
    struct stele_recovery_report report;
    struct stele_error *error;
    bool has_error; /* `error` is filled */

    int64_t start; /* the log start offset */
    struct stele_end_bounds bounds;
    int64_t imported_below; /* Kafka may have compacted the log below it, so any gap there is legal */
    bool has_lost_state;    /* stele_recovery_lost_below is above the start */
    int first;              /* the first segment that is scanned, or with is_clean the last one */
    bool is_clean;          /* nothing contradicts a clean stop */

    /* What the batches have shown so far. */
    int64_t end;        /* after the last valid batch */
    int64_t known_end;  /* the same, valid batches behind damage in the last segment included */
    int64_t damage_pos; /* where the last segment ends in damage; -1: it does not */
    int32_t last_epoch; /* of the last batch; -1: not known */
    bool is_mixed;      /* STELE_RANGE_MIXED */

    struct stele_skipped_batch *skipped; /* the invalid batches that replays of producers have met */
    size_t skipped_count, skipped_capacity;

    struct stele_epoch_cache epochs; /* what the batches below epochs_end must have */
    int64_t epochs_end;
    struct stele_epoch_cache epoch_file; /* leader-epoch-checkpoint; empty if it is missing or corrupt */
    bool had_epochs;                     /* it had entries, so a directory without a segment is not a new one */
    bool is_epoch_file_refuted;          /* two batches in a row contradict it */

    bool is_changed;        /* names or sizes have changed on disk, and a sync of the directory is due */
    bool is_close_due;      /* the file of epochs or the newest producer snapshot is behind the log */
    bool is_tail_unindexed; /* after a clean stop: the last segment's indexes come from its batches, not from files */
};

/** The reading of one segment. The caller fills in the first six fields. */
struct stele_segment_scan {
    struct stele_recovery *rec;
    struct stele_segment *seg;
    int at;
    struct stele_producers *producers;     /* not NULL: the batches are applied to it, and the indexes are rebuilt */
    bool is_main;                          /* part of the scan that finds the log's end and its epochs */
    const struct stele_stored_point *from; /* where stele_recovery_resume has left the segment; NULL: at its start */

    int64_t expected;                   /* offset after the last valid batch */
    int32_t epoch;                      /* of that batch; -1: not known */
    int64_t bad_pos;                    /* of what is no valid batch; -1: none */
    int64_t gap_pos;                    /* of a valid batch that was refused because it leaves a gap; -1: none */
    int64_t skipped_bytes, skipped_end; /* of the batch at bad_pos if only its offset or epoch is wrong; otherwise 0 */
    int64_t suspect_end;                /* position after the batches that an overlap behind a gap may be due to */
    struct stele_header_sum sum;        /* of the batches so far */
    bool has_wrong_sum;
    int txn_count;       /* entries of the transaction index that the batches so far agree with */
    bool is_txn_changed; /* that index was not what the batches say */
};

/** The base offset of the segment after `at`, or `otherwise`. */
static inline int64_t stele_recovery_next_base(const struct stele_recovery *rec, int at, int64_t otherwise)
{
    return at + 1 < rec->log->segment_count ? rec->log->segments[at + 1]->base_offset : otherwise;
}

/* recover_leftovers.c. A missing file is no error to unlink. */

/** Lists the directory, ends any lease on the journal, and reads the compaction state. It completes or drops swaps, and
 * unlinks *.cleaned and temporary files, indexes without a log, and the *.deleted files that the next two do not
 * settle. `error` (may be NULL) names the file. */
STELE_MUST_CHECK enum stele_err stele_leftovers_settle(struct stele_found_files *files, struct stele_error *error);
/** Restores the *.deleted files before the first segment that are wanted, and unlinks the others. */
STELE_MUST_CHECK enum stele_err stele_leftovers_settle_front(const struct stele_found_files *files);
/** Before the indexes of sealed segment `at` are rebuilt: creates an empty *.deleted file beside it, durably. While
 * that exists, a start after a crash rebuilds them again. */
STELE_MUST_CHECK enum stele_err stele_leftovers_mark_rebuild(struct stele_found_files *files, int at);
/** Unlinks the *.deleted files beside live segments, once what may be missing of these was rebuilt. */
STELE_MUST_CHECK enum stele_err stele_leftovers_finish_deletions(const struct stele_found_files *files);

/** Renames NAME.swap or NAME.deleted to NAME. */
STELE_MUST_CHECK enum stele_err stele_found_files_make_live(const struct stele_found_files *files, const char *name);
STELE_MUST_CHECK enum stele_err stele_found_files_unlink_kind(const struct stele_found_files *files,
                                                              int64_t base_offset, enum stele_file_kind kind);
/** Unlinks the snapshot at `index`, and takes it off the list. */
STELE_MUST_CHECK enum stele_err stele_found_files_drop_snapshot(struct stele_found_files *files, int index);
STELE_MUST_CHECK enum stele_err stele_found_files_sync(const struct stele_found_files *files);

/* recover_front.c */

/** Before the segments are opened: reads the state file, and settles the site FRONT. Further errors: NOT_FOUND. */
STELE_MUST_CHECK enum stele_err stele_recovery_settle_front(struct stele_recovery *rec);
/** At the end: writes log->state if it differs from the file. A full disk is no error. */
STELE_MUST_CHECK enum stele_err stele_recovery_store_state(struct stele_recovery *rec);

/* recover_tail.c */

/** Whether the segment is the one that the manifest lists, as far as that shows without reading it. */
bool stele_recovery_is_as_recorded(const struct stele_recovery *rec, const struct stele_segment *seg);
/** The row of the site SEGMENT. Of an intact last segment, it sets rec->end and rec->last_epoch. */
STELE_MUST_CHECK enum stele_err stele_recovery_look_at(struct stele_recovery *rec, int at,
                                                       const struct stele_recovery_row **out_row);
/** Reads a segment from its last index entry on, for rec->end and rec->last_epoch. `*out_is_valid` is false if the
 * segment or its indexes are not what a roll or a clean stop leaves. */
STELE_MUST_CHECK enum stele_err stele_recovery_read_tail(struct stele_recovery *rec, int at, bool *out_is_valid);
/** Whether a sealed segment of a replicated log has offsets of the next one. Reads at most one index interval. */
STELE_MUST_CHECK enum stele_err stele_recovery_overlaps(struct stele_recovery *rec, int at, bool *out_overlaps);

/* recover_scan.c */

/** Known damage counts too, because the points may be lower after a crash than they were. */
bool stele_recovery_is_below_point(const struct stele_recovery *rec, int64_t offset);
/** Verifies every batch, and continues behind damage. OK also if the rest of the file is invalid: see bad_pos. */
STELE_MUST_CHECK enum stele_err stele_recovery_scan(struct stele_segment_scan *scan);

/* recover_point.c */

/** Settles the site POINT for the segment with which the scan begins. If a point counts, the segment's indexes and the
 * log's producers are as they were there. Otherwise `out_point->pos` is 0. */
STELE_MUST_CHECK enum stele_err stele_recovery_resume(struct stele_recovery *rec, int at,
                                                      struct stele_stored_point *out_point);
/** At the end: tells the log how much a start after a crash would scan. */
STELE_MUST_CHECK enum stele_err stele_recovery_plan_point(struct stele_recovery *rec);

/* recover_join.c */

/** Scans the segments from `first` on, and settles the sites OVERLAP and BREAK. Rebuilds their indexes, the epochs and
 * the producer state. Further errors: CORRUPT. */
STELE_MUST_CHECK enum stele_err stele_recovery_scan_from(struct stele_recovery *rec, int first);
/** The same for one synced segment, where nothing is a torn tail. */
STELE_MUST_CHECK enum stele_err stele_recovery_scan_one(struct stele_recovery *rec, int at, bool rebuilds);

/* recover_compaction.c */

/** Gives the log its compaction state, or concludes that it was lost. */
void stele_recovery_take_compaction(struct stele_recovery *rec);
/** Whether the offsets from `end_offset`, where the batches of a segment end, up to the next one may be missing. */
bool stele_recovery_is_gap(const struct stele_recovery *rec, int at, int64_t end_offset);
/** Where the compaction state says that a segment follows the last one that was found; -1: it does not. */
int64_t stele_recovery_listed_next(const struct stele_recovery *rec);
/** Once the end is settled: compares the log with the compaction state, at the sites RANGE and HORIZON. */
STELE_MUST_CHECK enum stele_err stele_recovery_check_compaction(struct stele_recovery *rec);
/** Writes the next generation of log->compaction. */
enum stele_err stele_recovery_store_compaction(struct stele_recovery *rec);

/* recover_epochs.c */

/** Makes the entries of epoch_file below `end` the list that decides, and the log's. */
STELE_MUST_CHECK enum stele_err stele_recovery_trust_epoch_file(struct stele_recovery *rec, int64_t end);
/** Reads the file of epochs, and trusts the manifest's if there is an entry. */
STELE_MUST_CHECK enum stele_err stele_recovery_load_epochs(struct stele_recovery *rec);
bool stele_recovery_has_wrong_epoch(const struct stele_recovery *rec, const struct stele_batch_header *header);
/** For each valid batch of the main scan. `is_first`: of the log. */
STELE_MUST_CHECK enum stele_err stele_recovery_take_epoch(struct stele_recovery *rec,
                                                          const struct stele_batch_header *header, bool is_first);
/** Once the end is settled: drops the epochs that have no batch. */
void stele_recovery_settle_epochs(struct stele_recovery *rec);

/* recover_producers.c */

/** Applies the batch to the scan's producers and to its segment's transaction index. Further errors: CORRUPT (an
 * invalid control record; nothing was applied). */
STELE_MUST_CHECK enum stele_err stele_recovery_apply_batch(struct stele_segment_scan *scan,
                                                           const struct stele_scanned *batch);
/** Once the log's offsets are settled: turns the batches that replays have skipped into damage. */
STELE_MUST_CHECK enum stele_err stele_recovery_examine_skipped(struct stele_recovery *rec);
/** Makes `producers` what it was when the log ended at `target`: the newest valid snapshot, and a replay. */
STELE_MUST_CHECK enum stele_err stele_recovery_state_at(struct stele_recovery *rec, struct stele_producers *producers,
                                                        int64_t target);
STELE_MUST_CHECK enum stele_err stele_recovery_drop_snapshot(struct stele_recovery *rec, int index);

/* recover_repair.c. The history names `row` as the cause. */

/** Returns `err`. Unless that is OK, it names the file (`seg` may be NULL) and the way out in the open's error. */
enum stele_err stele_recovery_check(struct stele_recovery *rec, enum stele_err err, const struct stele_segment *seg,
                                    const char *what);
void stele_recovery_note(struct stele_recovery *rec, const struct stele_recovery_row *row, enum stele_history_kind kind,
                         int64_t offset, int64_t bytes, enum stele_reason reason);
/** Records a damaged range of a segment, whose base it fills in. */
STELE_MUST_CHECK enum stele_err stele_recovery_damage(struct stele_recovery *rec, const struct stele_recovery_row *row,
                                                      int at, struct stele_damaged_range range);
/** Settles the site RANGE. Damage replaces the ranges inside it, and the ranges stay ascending. */
STELE_MUST_CHECK enum stele_err stele_recovery_settle_range(struct stele_recovery *rec, int at,
                                                            struct stele_damaged_range range,
                                                            const bool facts[STELE_FACTS_MAX]);
/** Does not sync the directory. */
STELE_MUST_CHECK enum stele_err stele_recovery_delete(struct stele_recovery *rec, const struct stele_recovery_row *row,
                                                      int at, enum stele_reason reason);
/** Deletes the segments from `from` on, the last first, and durably. */
STELE_MUST_CHECK enum stele_err stele_recovery_delete_from(struct stele_recovery *rec,
                                                           const struct stele_recovery_row *row, int from,
                                                           enum stele_reason reason);
/** Truncates a segment's file durably: at position `pos`, or with -1 at the batch that holds `offset`. */
STELE_MUST_CHECK enum stele_err stele_recovery_truncate(struct stele_recovery *rec,
                                                        const struct stele_recovery_row *row, int at, int64_t offset,
                                                        int64_t pos);
/** Appends an empty segment, at which the log then ends. */
STELE_MUST_CHECK enum stele_err stele_recovery_create(struct stele_recovery *rec, int64_t base_offset);
/** The same after it has sealed the last one. */
STELE_MUST_CHECK enum stele_err stele_recovery_roll(struct stele_recovery *rec, const struct stele_recovery_row *row,
                                                    int64_t base_offset, enum stele_reason reason);

/* recover_import.c. A log that the manifest lists, and that this release has written, enters none of it unless it has
 * *.swap files and no compaction state. */

/** For *.swap files without a compaction state: completes or drops them by Kafka's rules. The caller syncs. */
STELE_MUST_CHECK enum stele_err stele_import_swaps(struct stele_found_files *files);
/** Without a manifest entry: distrusts the state file if release 0.4, which keeps none, has run since. */
void stele_import_state(struct stele_log_facts *facts);
/** With STELE_RESCAN_FILE, after the scan: stores the epochs and unlinks that file. A full disk is no error. */
STELE_MUST_CHECK enum stele_err stele_import_end_rescan(struct stele_recovery *rec);

/** Without a compaction state, and with segments that Stele did not roll: below which offset gaps are legal. */
int64_t stele_import_gaps_below(const struct stele_recovery *rec);
/** Once the end of such a log is settled: lists its gaps in log->compaction. */
STELE_MUST_CHECK enum stele_err stele_import_list_gaps(struct stele_recovery *rec);

/** Without a manifest entry: trusts the file of epochs if the state file has its checksum, as release 0.5 keeps it. */
STELE_MUST_CHECK enum stele_err stele_import_epoch_checksum(struct stele_recovery *rec);
/** Without a manifest entry: trusts that file below `end` if the batches agree. Reads two headers for each epoch. */
STELE_MUST_CHECK enum stele_err stele_import_epochs(struct stele_recovery *rec, int64_t end);
/** Without a manifest entry, or in damage that an import may have found: compares a batch of the main scan with that
 * file. Further errors: CORRUPT (this batch alone contradicts the file, and is damage). */
STELE_MUST_CHECK enum stele_err stele_import_confirm_epoch(struct stele_recovery *rec, int at,
                                                           const struct stele_scanned *batch);

/* set_aside.c */

/** Completes the set-aside that `state` records as synced. `files` is out of date afterwards. */
STELE_MUST_CHECK enum stele_err stele_set_aside__finish(struct stele_found_files *files, struct stele_log_state *state);
/** Renames every segment of `log`, the last first, to a name that is kept for the operator, and frees it. */
STELE_MUST_CHECK enum stele_err stele_set_aside__keep(const struct stele_found_files *files, struct stele_log *log,
                                                      int64_t end_offset);

#endif
