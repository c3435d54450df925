/* Fetches the pieces that a walk will read next, so that it does not wait for small objects one after the other. Of a
 * large piece, or if no batches are wanted, it fetches only the footer. It verifies nothing. */
#ifndef STELE_NODE_BACKUP_READ_AHEAD_H
#define STELE_NODE_BACKUP_READ_AHEAD_H

#include "node/backup/backup_io.h"
#include "storage/piece/piece.h"

enum { STELE_READ_AHEAD_CALLS = 16, STELE_READ_AHEAD_BYTES = 4 << 20 }; /* the limits of one walk */

struct stele_read_ahead {
    /* Set by the caller, who zeroes the rest. */
    struct stele_backup_io *io;
    bool wants_batches;
    void (*arrived)(struct stele_read_ahead *ahead); /* a call has ended; may deinit it unless it is busy */

    /* Private. */
    struct stele_ahead_slot {
        struct stele_read_ahead *ahead;
        struct stele_backup_call call; /* its buffer is NULL if the slot is free */
        int64_t end_offset;
    } slots[STELE_READ_AHEAD_CALLS];
    int64_t next_offset; /* pieces that end at or below it have had their turn */
    size_t bytes;
};

enum stele_ahead_result { STELE_AHEAD_SERVED, STELE_AHEAD_PENDING, STELE_AHEAD_MISSED };

/** Forgets the pieces below `offset`, and starts calls for those that `footer` names from there to `end_offset`. */
void stele_read_ahead_fill(struct stele_read_ahead *ahead, const struct stele_piece_footer *footer, int64_t offset,
                           int64_t end_offset);
/** Gives a GET that was not started its result, if the bytes are here. */
enum stele_ahead_result stele_read_ahead_serve(const struct stele_read_ahead *ahead,
                                               struct stele_bucket_call *inout_call);
bool stele_read_ahead_is_busy(const struct stele_read_ahead *ahead);
/** When it is not busy. A zeroed one is fine. */
void stele_read_ahead_deinit(struct stele_read_ahead *ahead);

#endif
