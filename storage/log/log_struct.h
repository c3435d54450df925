/* The inside of a log, shared by log_*.c and recover.c. Invariants and states: log.h. */
#ifndef STELE_STORAGE_LOG_STRUCT_H
#define STELE_STORAGE_LOG_STRUCT_H

#include "storage/files/log_state.h"
#include "storage/journal/lease.h"
#include "storage/log/log_compaction.h"

struct stele_unlink_due {
    int64_t base_offset, next_offset, bytes;
    int64_t due_ms; /* monotonic */
};

/** Where the last scrub step ended, so that the next one needs no lookup. */
struct stele_scrub_mark {
    int64_t offset, segment_base, cut_count;
    int64_t pos;                 /* 0: there is no mark */
    struct stele_header_sum sum; /* of that segment so far */
};

/** See log_point.h. */
struct stele_next_point {
    int64_t bytes;  /* that a start after a crash would scan */
    int64_t due_ms; /* monotonic; INT64_MAX while those are few */
    int slot;
};

/** What a flush has made durable. */
struct stele_flushed {
    int64_t appended_bytes;
    int64_t segment_bytes, txn_count; /* of the active segment */
};

struct stele_log {
    struct stele_env *env;
    char *dir, *name;
    struct stele_log_config config;
    struct stele_file_cache *cache; /* NULL until attached */

    struct stele_segment **segments; /* ascending; the last is active */
    int segment_count, segment_capacity;
    struct stele_epoch_cache epochs;
    struct stele_producers *producers;

    int64_t log_start_offset, log_end_offset, high_watermark, recovery_point;
    int64_t checkpoint_point; /* see stele_log_checkpoint_point */
    bool is_tiered;           /* this and the next: see stele_log_set_tiered */
    int64_t tiered_end;
    int64_t opened_point;  /* what the checkpoint said when the log was opened */
    int64_t last_snapshot; /* offset of the newest producer snapshot; -1 none */
    bool is_failed, is_closed;
    bool is_replicated; /* when it was opened */
    bool is_following;
    int64_t
        unread_tail_from; /* the log start offset before it rose; INT64_MAX: no stele_log_read_deleted_tail is due */
    void (*failed)(void *arg); /* may be NULL */
    void *failed_arg;
    bool has_lost_file; /* it failed because a file was missing or too short */
    bool is_as_closed;  /* opened as a clean close left it, and no file of it was touched since */
    bool is_as_created; /* created empty by this open, and no file of it was touched since */

    int64_t appended_bytes; /* since opened_ms, monotonic */
    int64_t opened_ms;

    /* flushing */
    bool is_flushing;
    bool has_new_names;    /* a segment was made since the directory was synced */
    bool is_first_unnamed; /* the first and only segment's name is perhaps the page cache's alone */
    int64_t last_flush_ms; /* monotonic */
    /* Producer snapshots below this offset are synced, or part of the running flush. */
    int64_t unsynced_snapshots_from;
    struct stele_next_point next_point;
    struct stele_flushed flushed;
    struct stele_lease lease; /* its file may exist unless base_offset is -1, and is durable unless id is 0 */

    struct stele_log_state state; /* as last written, or as it is to be */
    struct stele_log_aside aside;

    struct stele_compaction_file compaction;
    bool is_writing_compaction; /* an update or the commit of a swap is under way */
    int64_t swap_end;           /* end offset of the open swap; 0: none */

    int64_t cut_count; /* truncations and swaps: what a step-wise lookup knows from before is void */

    bool has_txns;          /* it has a transaction index, or a transactional batch was appended or read */
    int64_t txn_generation; /* counts the calls of stele_log__distrust_txns */

    struct stele_unlink_due *unlinks; /* renamed files that wait, oldest first */
    int unlink_count, unlink_capacity;

    struct stele_damaged_range *damaged;
    int damaged_count, damaged_capacity;
    struct stele_scrub_mark scrub_mark;

    struct stele_batch_header *headers; /* scratch of an append: the batches' headers */
    struct stele_control *controls;     /* and what those of control say */
    int header_capacity;
};

/** A log of no segments with the offsets of `open` not yet set. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log__new(const struct stele_log_open *open, struct stele_log **out_log);
/** Puts a segment at the end; its base is above the others. It is the log's on success. */
STELE_MUST_CHECK enum stele_err stele_log__add_segment(struct stele_log *log, struct stele_segment *seg);
/** Room for `more` segments. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log__reserve_segments(struct stele_log *log, int more);
STELE_MUST_CHECK enum stele_err stele_log__add_damaged(struct stele_log *log, const struct stele_damaged_range *range);
/** To what the recovery point and the files not yet synced below it allow (log_flush.c). */
void stele_log__raise_checkpoint_point(struct stele_log *log);
/** Begins a flush that also syncs the snapshot at the log end offset and the directory (log_flush.c). */
STELE_MUST_CHECK enum stele_err stele_log__begin_last_flush(struct stele_log *log, struct stele_log_flush **out_flush);
/** Writes OFFSET.snapshot of the producer state as it is. The next flush syncs it. Offset 0 needs none. */
STELE_MUST_CHECK enum stele_err stele_log__write_snapshot(struct stele_log *log, int64_t offset);
/** Syncs the snapshot at `first_base`, if there is one, before the segments below it are deleted. No flush may be
 * running. Errors: NO_MEMORY (no descriptor; try again later). Any other has failed the log. */
STELE_MUST_CHECK enum stele_err stele_log__sync_first_snapshot(struct stele_log *log, int64_t first_base);

struct stele_segment *stele_log__active(const struct stele_log *log);
/** The last segment whose base is <= offset, or the first. */
int stele_log__floor(const struct stele_log *log, int64_t offset);
/** FAILED: remembers, traces, returns err (OFFLINE for a missing or short file). */
enum stele_err stele_log__fail(struct stele_log *log, enum stele_err err, const char *what);
/** OFFLINE when failed, CLOSED when closed. */
STELE_MUST_CHECK enum stele_err stele_log__usable(const struct stele_log *log);
/** A file of it is about to change: a close has something to do. */
static inline void stele_log__touch(struct stele_log *log)
{
    log->is_as_closed = log->is_as_created = false;
}
/** After the log start offset has risen from `old_start`: reads the last batches below it, for
 * stele_log_deleted_records_end. A follower does so later (log_warm.h). The result is stored at the next deletion. */
void stele_log__note_deleted_tail(struct stele_log *log, int64_t old_start);
/** Writes log->state. Errors: as stele_log_state_write. */
STELE_MUST_CHECK enum stele_err stele_log__write_state(struct stele_log *log, bool syncs);
/** Writes a line of history; a failure of it is not the operation's. */
void stele_log__note(struct stele_log *log, enum stele_history_kind kind, int64_t offset, int64_t bytes,
                     enum stele_reason reason);
void stele_log__note_event(struct stele_log *log, const struct stele_history_event *event);
/** Renames the producer snapshot of a segment that goes to *.deleted; OK when there is none. */
STELE_MUST_CHECK enum stele_err stele_log__condemn_snapshot(struct stele_log *log, int64_t base_offset);
/** Renames the files of segments [from, to) and forgets them; they are unlinked after file.delete.delay.ms. */
STELE_MUST_CHECK enum stele_err stele_log__drop_segments(struct stele_log *log, int from, int to,
                                                         const enum stele_reason *reasons);
/** Where segment `at` ends: the next base, or the log end offset. */
int64_t stele_log__bound(const struct stele_log *log, int at);
/** The segment in which a read of `offset` finds its first batch, as far as that is known without reading. */
int stele_log__first_to_read(const struct stele_log *log, int64_t offset);
/** The header at position `pos` of segment `at`, where a batch ends; also in the next segment. False if there is none,
 * or if it cannot be read. */
bool stele_log__header_after(const struct stele_log *log, int at, int64_t pos, struct stele_batch_header *out);
/** The batch that ends at `end_pos` of segment `at` begins below `overlapped_end`, where its predecessor ends. False if
 * the next batch does too, so that the predecessor's base offset must be the corrupt one. */
bool stele_log__may_have_fallen(const struct stele_log *log, int at, int64_t end_pos, int64_t overlapped_end);
/** stele_epoch_cache_tolerate for a batch of segment `at` and its neighbours, unless the log has other replicas. */
void stele_log__tolerate_epoch(const struct stele_log *log, struct stele_epoch_cache *epochs, int at,
                               const struct stele_scanned *batch);
/** file_crc of the segment's entry in the compaction state; 0: no swap wrote it. */
uint32_t stele_log__swap_crc(const struct stele_log *log, int64_t base_offset);
/** The epoch cache begins at the log start offset, which may be inside a batch. Without other replicas, the cache can
 * be wrong about that batch (stele_epoch_cache_tolerate). */
static inline int64_t stele_log__epochs_from(const struct stele_log *log)
{
    return log->is_replicated ? log->log_start_offset : 0;
}
/** Moves a struct stele_log_cursor over the batch if its offsets and its epoch are right there. */
bool stele_log__advance(void *cursor, const struct stele_batch_header *header);
/** The last place at or before position `pos` of segment `at` whose offset is certain: a batch that agrees with its
 * index entry, the first batch behind damage, or the start of the segment. Errors: IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log__seek_before(struct stele_log *log, int at, int64_t pos,
                                                       struct stele_log_cursor *cursor);
/** Looks in the segments for the stored batch of which a client's `header` is a retry. Call it if the producer is not
 * known, or if its state says that the batch is out of order. Blocks for a bounded number of batch headers. OK without
 * `*out_is_duplicate`: it is a first attempt. Errors: OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH,
 * OPERATION_NOT_ATTEMPTED (undecided; the next call continues), IO (the log is now FAILED), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log__find_retried(struct stele_log *log, const struct stele_append *append,
                                                        const struct stele_batch_header *header, bool *out_is_duplicate,
                                                        struct stele_duplicate *out_duplicate);
/** Verifies the batches of segment `at` from before position `from` to position `to`, and records those that are
 * corrupt or unreadable. Blocks. Errors: DAMAGED_RANGE (some were not known), IO (the log is now FAILED), NO_MEMORY. */
enum stele_err stele_log__examine(struct stele_log *log, int at, int64_t from, int64_t to);
/** stele_log_doubt_begin for the offsets and the limit that `doubt` names, within segment `at`. */
STELE_MUST_CHECK enum stele_err stele_log__verify_begin(struct stele_log *log, int at, struct stele_log_doubt *doubt);
/** In a range that is known. */
bool stele_log__is_damaged(const struct stele_log *log, int64_t offset);
/** If segment `at` ends in damage: the largest timestamp of the next segment that is known to have one. Otherwise, or
 * without such a segment, -1. The lost records count as that young, because a file's time may be of a wrong clock. */
int64_t stele_log__timestamp_after_damage(const struct stele_log *log, int at);
/** What a lookup ran into: memory and space come back, files that cannot be read do not (the log is FAILED). */
enum stele_err stele_log__settle_read(struct stele_log *log, enum stele_err err);
/** A slice of the range; an empty one of an empty range. */
STELE_MUST_CHECK enum stele_err stele_log__pin_range(struct stele_segment *seg, const struct stele_segment_range *range,
                                                     struct stele_slice *out);
/** stele_sync_marked for a file that is not open. */
STELE_MUST_CHECK enum stele_err stele_log__sync_name(struct stele_vfs *vfs, const char *dir, const char *name);
/** stele_sync_marked for a file of a segment. */
STELE_MUST_CHECK enum stele_err stele_log__sync_file(const struct stele_log *log, struct stele_cached_file *cached);
/** Compares the newest batch that `producers`, a loaded snapshot, names with the log. A batch that is deleted,
 * compacted away or corrupt contradicts nothing. Errors: CORRUPT (the log has another batch there), IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log__check_snapshot(const struct stele_log *log,
                                                          const struct stele_producers *producers);
/** stele_producers_load_file for the log's snapshot at `offset`, and then that check. */
STELE_MUST_CHECK enum stele_err stele_log__load_snapshot(const struct stele_log *log, struct stele_producers *producers,
                                                         int64_t offset);
/** The first record of a whole control batch that has one. */
STELE_MUST_CHECK enum stele_err stele_log__read_control(struct stele_env *env, const uint8_t *batch,
                                                        const struct stele_batch_header *header,
                                                        struct stele_control *out_control);
/** Rolls to a base above the log end offset. Errors: as stele_log_skip_to. */
STELE_MUST_CHECK enum stele_err stele_log__roll_over_gap(struct stele_log *log, int64_t base_offset,
                                                         enum stele_reason reason);

/** Fails a replicated log whose directory has a segment file of another copy, which the next open would take for one of
 * its own. Blocks for one listing, and ignores an error of that. Errors: OFFLINE (the log is FAILED, with lost files).
 */
STELE_MUST_CHECK enum stele_err stele_log__check_names(struct stele_log *log);
/** Call it before `file` is stored. Fails a replicated log whose segments were replaced by those of another copy, if
 * the next open would not notice that. Blocks for one listing, and one stat for each segment. Errors: OFFLINE (the log
 * is FAILED, with lost files). */
STELE_MUST_CHECK enum stele_err stele_log__check_before_marks(struct stele_log *log,
                                                              const struct stele_compaction_file *file);

/* log_point.c */

struct stele_point_write {
    uint8_t *bytes; /* of tag LOG; NULL: there is no point to write */
    size_t count;
    int slot;
};

static inline bool stele_log__is_worth_a_point(const struct stele_log *log, int64_t bytes)
{
    return log->config.recovery_point_bytes > 0 && bytes >= log->config.recovery_point_bytes;
}
/** A start after a crash would scan `bytes` more. */
void stele_log__count_for_point(struct stele_log *log, int64_t bytes);
/** Encodes a point at the log end offset into the zeroed `out`, whose bytes the caller frees, and adds the indexes to
 * the active segment's `sync`. After an error there is no point until the next one is due. */
void stele_log__take_point(struct stele_log *log, struct stele_segment_sync *sync, struct stele_point_write *out);
/** After that sync has succeeded. May run in a job. */
void stele_log__write_point(struct stele_vfs *vfs, const char *dir, const struct stele_point_write *write);

/* log_sums.c */

/** Verifies the base offsets and epochs of the positions [from, to) of segment `at`, for a read of `offset`, if that is
 * in a compacted range. Blocks for the headers of up to two STELE_PARTIAL_SUM_BYTES more. Errors: DAMAGED_RANGE (now
 * recorded), OFFLINE (the log is FAILED, with lost files), END, IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log__check_sums(struct stele_log *log, int at, int64_t offset, int64_t from,
                                                      int64_t to);
/** Adds to `range` what that check will read. */
void stele_log__widen_to_sums(const struct stele_log *log, const struct stele_segment *seg, int64_t offset,
                              struct stele_segment_range *range);

/* log_aborted.c */

/** Every transaction index has to be checked again. Only entries of later appends count without that. */
void stele_log__distrust_txns(struct stele_log *log);
/** The first offset of the open transactions, or `end_offset` if there are none. */
int64_t stele_log__stable_at(const struct stele_log *log, int64_t end_offset);

/* log_compaction.c */

/** Whether the log has a state file, or should have one. */
static inline bool stele_log__has_compaction_file(const struct stele_log *log)
{
    return log->compaction.generation > 0 || log->compaction.lost_below > 0;
}
/** The next generation of the state, without the deleted segments and with room for `more` entries. The caller frees
 * its entries unless the log adopts it. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_log__compaction_copy(const struct stele_log *log, int more,
                                                           struct stele_compaction_file *out_file);
/** Makes `file` the log's state and takes its entries. */
void stele_log__compaction_adopt(struct stele_log *log, struct stele_compaction_file *file);
/** Records durably that the active segment ends in a gap up to `next_offset`. */
STELE_MUST_CHECK enum stele_err stele_log__record_gap(struct stele_log *log, int64_t next_offset);
/** Where the recorded gaps between segments begin that lead up to `offset`; `offset` if there are none. */
int64_t stele_log__gap_start(const struct stele_log *log, int64_t offset);
/** Around a truncation or a restart. They write the state only if it changes, and block then. */
STELE_MUST_CHECK enum stele_err stele_log__compaction_before_cut(struct stele_log *log, int64_t offset,
                                                                 bool *out_ends_in_gap);
STELE_MUST_CHECK enum stele_err stele_log__compaction_after_cut(struct stele_log *log, int64_t offset);
STELE_MUST_CHECK enum stele_err stele_log__compaction_before_restart(struct stele_log *log);
STELE_MUST_CHECK enum stele_err stele_log__compaction_after_restart(struct stele_log *log);

/** Without the segments, the time and the scope. It points to `out_config`, which gets the limits that apply. */
static inline struct stele_retention_in stele_log__retention_in(const struct stele_log *log,
                                                                struct stele_log_config *out_config)
{
    *out_config = log->is_tiered ? stele_log_config_local(&log->config) : log->config;
    return (struct stele_retention_in){
        .config = out_config,
        .count = log->segment_count,
        .log_start_offset = log->log_start_offset,
        .log_end_offset = log->log_end_offset,
        .high_watermark = log->high_watermark,
        .not_uploaded = log->is_tiered ? stele_max_i64(log->log_end_offset - log->tiered_end, 0) : 0};
}

#endif
