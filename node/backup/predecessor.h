/* Finds the newest valid piece before one whose footer is lost, so that the loss of a catalogue does not take the older
 * pieces with it. It lists the partition's objects, and looks for the footers of the newest ones from their ends.
 *
 * No record names such a piece, and it may be a failed upload. So it counts only if its key lies between those of the
 * chain's first piece and the lost one, and if its offsets and sizes fit below the lost one's. Another cluster may have
 * gone on after a restore, so its piece must end exactly where the lost one begins. */
#ifndef STELE_NODE_BACKUP_PREDECESSOR_H
#define STELE_NODE_BACKUP_PREDECESSOR_H

#include "node/backup/backup_io.h"
#include "node/metadata/metadata_tiers.h"

enum { STELE_PREDECESSOR_TRIES = 16, STELE_PREDECESSOR_LIST = 500 };

struct stele_predecessor {
    /* Set by the caller, who zeroes the rest. */
    struct stele_backup_io *io;
    const struct stele_tier_record *tier;
    struct stele_piece_ref lost;
    int64_t end_position; /* of the lost piece */
    /* `found` is NULL if there is none. The callee frees it, and may deinit the search. */
    void (*done)(struct stele_predecessor *search, struct stele_piece_footer *found);
    void *arg;

    /* Private. */
    struct stele_backup_call call;
    struct stele_uuid cluster_id; /* whose objects it looks at */
    struct stele_bucket_entry entries[STELE_PREDECESSOR_LIST];
    struct stele_bucket_entry candidates[STELE_PREDECESSOR_TRIES + 1]; /* the best last */
    int count;
    int reads; /* of the last candidate, without a valid footer */
    uint8_t *tail;
};

/** `done` never runs inside this call. Errors in `io`: NO_MEMORY. */
void stele_predecessor_find(struct stele_predecessor *search);
/** When no call of it is under way. */
void stele_predecessor_deinit(struct stele_predecessor *search);

#endif
