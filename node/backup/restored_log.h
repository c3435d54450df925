/* Writes one partition's log from the batches of its backup. Every function blocks on the disk.
 *
 * Invariants
 *  1. No transaction is left open. One whose marker the backup lacks gets the marker that the last piece's footer
 *     implies, because only decided transactions are uploaded. A mirror's copy gets it from its source instead.
 *  2. A compacted log mixes no two states. If records follow a lost range, which may hold tombstones, all before it
 *     goes too. If none do, the log is as it was before that range.
 *  3. A log that has lost its end ends with an empty batch, so that consumers reach its end offset.
 * Errors of all calls: IO, NO_SPACE, NO_MEMORY, and those of stele_log_append. */
#ifndef STELE_NODE_BACKUP_RESTORED_LOG_H
#define STELE_NODE_BACKUP_RESTORED_LOG_H

#include "node/backup/backup_plan.h"
#include "storage/log/log.h"

struct stele_restored_log {
    /* Set by the caller, who zeroes the rest. */
    struct stele_env *env;
    const struct stele_image *image;
    const struct stele_image_topic *topic;
    int32_t number;
    char dir[STELE_PATH_BYTES]; /* exists, and is new unless the log is resumed */

    int64_t marker_count; /* appended so far */
    bool is_stale;        /* the next append drops all that it has (invariant 2) */

    /* Private. */
    struct stele_file_cache *cache;
    struct stele_log *log; /* NULL until it is known where it begins */
    int64_t gaps_below;
};

/** Opens the log that an interrupted restore of the same snapshot has left without a loss, or else deletes its files.
 * It has `*out_bytes`, and needs the batches from `*out_offset` on, which is its last one. Both stay if it is deleted.
 */
STELE_MUST_CHECK enum stele_err stele_restored_log_resume(struct stele_restored_log *restored, int64_t *out_offset,
                                                          int64_t *out_bytes);
/** Takes valid batches in order. Those that the log has already are left out. */
STELE_MUST_CHECK enum stele_err stele_restored_log_append(struct stele_restored_log *restored, uint8_t *bytes,
                                                          size_t count);
/** The offsets from the log's end to `end_offset` are lost. `footer` is of the last batch's piece, or NULL if there was
 * none. `*out_drops_all`: the records before them had to go too. */
STELE_MUST_CHECK enum stele_err stele_restored_log_lose(struct stele_restored_log *restored, int64_t end_offset,
                                                        const struct stele_piece_footer *footer, bool *out_drops_all);
/** Extends the log to the end of its backup, ends the open transactions and closes it. A log without batches is not
 * synced. `*out_end_offset` is its end, after the markers. */
STELE_MUST_CHECK enum stele_err stele_restored_log_finish(struct stele_restored_log *restored,
                                                          const struct stele_piece_footer *footer,
                                                          int64_t *out_end_offset);
/** A zeroed one is fine. */
void stele_restored_log_deinit(struct stele_restored_log *restored);

/** Creates an empty log at `offset` in a new directory. Nothing is synced. */
STELE_MUST_CHECK enum stele_err stele_restored_log_create_empty(struct stele_env *env, const char *dir, int64_t offset);

#endif
