/* Applies stored batches to producer state. A start and a truncation both do so here, and therefore agree on what a
 * corrupt or missing batch means:
 *  - At or above the log start offset, it is damage. The state lacks it until the log is repaired.
 *  - Below that offset, nothing repairs it. The state begins again after it, because an open transaction may have had
 *    its marker there. Later deleted batches count, because the log start offset may fall back after a crash.
 * Private to storage. */
#ifndef STELE_STORAGE_LOG_LOG_REPLAY_H
#define STELE_STORAGE_LOG_LOG_REPLAY_H

#include "storage/log/log_struct.h"
#include "storage/segment/scan.h"

struct stele_replay {
    struct stele_log *log;
    struct stele_producers *producers; /* has the batches below its map end */
    struct stele_scan *scan;           /* initialized; the replay starts it on each file */
    int64_t start_offset;              /* the log start offset */
    int64_t end_offset;                /* batches from here on are not applied */
    int64_t imported_below;            /* any gap between segments below it is legal */
    /** A corrupt or misplaced batch is at `pos` of segment `at`. The caller must see to it that the log examines that
     * place. An error ends the replay. */
    enum stele_err (*on_skipped)(void *arg, int at, int64_t pos);
    /** May be NULL. Gets each valid batch that is read, also those that `producers` already has. */
    void (*on_batch)(struct stele_segment *seg, const struct stele_scanned *batch);
    void *arg;
};

/** Reads from position `pos` of segment `at`, and leaves the map end at the end offset. `pos` is 0, or the position of
 * the map end. Blocks. Errors: those of `on_skipped` and of the vfs, NO_MEMORY; `*out_at` is then that segment. */
STELE_MUST_CHECK enum stele_err stele_replay_run(const struct stele_replay *replay, int at, int64_t pos, int *out_at);

/** What one batch has done to the transactions. */
struct stele_replayed {
    bool is_abort_marker;
    bool has_ended_txn; /* `txn` is set */
    struct stele_completed_txn txn;
};

/** Applies one valid batch, unless `producers` has it. The caller has entered its leader epoch. Errors: CORRUPT (an
 * invalid control record; nothing was applied), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_replay_apply(const struct stele_log *log, struct stele_producers *producers,
                                                   int64_t start_offset, const struct stele_scanned *batch,
                                                   struct stele_replayed *out);

/** Call it before `producers` goes on at `offset` without a batch. If deleted batches before that are missing, the
 * state begins again. In a compacted range, offsets count as missing only if `log->state` has damage there. */
void stele_replay_pass_deleted(const struct stele_log *log, struct stele_producers *producers, int64_t start_offset,
                               int64_t offset);

/** Whether `producers`, the snapshot at `offset`, has an open transaction whose marker the cleaner may have removed. */
bool stele_replay_is_snapshot_stale(const struct stele_log *log, const struct stele_producers *producers,
                                    int64_t offset, int64_t start_offset);

#endif
