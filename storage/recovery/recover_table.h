/* The decisions of recovery. Pure: no I/O, clock or memory.
 *
 * Recovery stops at each site below, gathers that site's facts, and applies the action of the row that matches them.
 * docs/corruption.md says what each row's name means to an operator.
 *
 * Invariants (storage/test/test_recover_table.c walks every combination of facts)
 *  1. Exactly one row matches.
 *  2. No row needs a fact from a file without a checksum to delete records.
 *  3. Offsets below the point that no valid batch holds are kept as damage, and are never truncated. */
#ifndef STELE_STORAGE_RECOVER_TABLE_H
#define STELE_STORAGE_RECOVER_TABLE_H

#include "storage/files/history.h"

enum stele_recovery_site {
    STELE_SITE_SWAP,    /* a *.swap file, or a segment that begins inside one that a swap wrote */
    STELE_SITE_FRONT,   /* the first segments */
    STELE_SITE_SEGMENT, /* a segment that was synced, and may not need a scan */
    STELE_SITE_POINT,   /* a stored recovery point in the first segment that is scanned */
    STELE_SITE_OVERLAP, /* a segment that begins before the previous one ends */
    STELE_SITE_BREAK,   /* the place where a segment's valid batches end */
    STELE_SITE_END,     /* the end of the log */
    STELE_SITE_RANGE,   /* batches that are valid, but may not be the log's */
    STELE_SITE_HORIZON, /* the tombstone horizon */
    STELE_SITE_COUNT
};

/* The facts of each site, as indexes into an array of STELE_FACTS_MAX booleans. */
enum { STELE_FACTS_MAX = 7 };
enum {
    STELE_SWAP_IS_SOURCE,
    STELE_SWAP_IS_LISTED,    /* the compaction state lists the swap's file as it is */
    STELE_SWAP_NO_STATE,     /* there is no valid compaction state */
    STELE_SWAP_HAS_SOURCE,   /* a segment has its base offset, and the manifest says that Kafka has not run since */
    STELE_SWAP_CLEANED_BELOW /* a *.cleaned file has the same base offset or a lower one; no checksum */
};
enum {
    STELE_FRONT_SETTING_ASIDE,
    STELE_FRONT_RECORDED_DELETION, /* the state file says that the first segments are deleted */
    STELE_FRONT_MARKED_DELETION,   /* only the name that replaces that file on a full disk says so; no checksum */
    STELE_FRONT_LACKS_SEGMENTS,    /* stele_recovery_begin */
    STELE_FRONT_HAS_DELETED_FILES, /* those segments are there as *.deleted; no checksum */
    STELE_FRONT_LACKS_ALL          /* there is no segment, and the caller knows of one */
};
enum {
    STELE_SEGMENT_NO_INDEX, /* or its deletion had begun */
    STELE_SEGMENT_BAD_TXN_INDEX,
    STELE_SEGMENT_KNOWN_DAMAGE,
    STELE_SEGMENT_UNLISTED, /* the manifest does not have it as it is */
    STELE_SEGMENT_BAD_TAIL  /* its last batches do not fit its indexes, its epochs or the next segment */
};
enum {
    STELE_POINT_SUSPECT,     /* the log may be damaged, or the segment may have gaps */
    STELE_POINT_UNCONFIRMED, /* the manifest does not say that its offset is committed and synced */
    STELE_POINT_OTHER_BATCH, /* the segment does not have its last batch */
    STELE_POINT_OTHER_INDEX  /* an index does not have its entries; no checksum */
};
enum {
    STELE_OVERLAP_IS_EMPTY,    /* it begins with no valid header */
    STELE_OVERLAP_REFETCHABLE, /* it begins below the point, and the log has other replicas */
    STELE_OVERLAP_IS_OLDER,    /* by its first leader epoch and the last one before it */
    STELE_OVERLAP_IS_NEWER,
    STELE_OVERLAP_BELOW_POINT /* where the previous segment ends */
};
enum {
    STELE_BREAK_INVALID,     /* bytes follow that are no valid batch, or a batch that is out of place */
    STELE_BREAK_MISSING,     /* offsets are missing that compaction does not account for */
    STELE_BREAK_BELOW_START, /* all of them are below the log start offset */
    STELE_BREAK_BELOW_POINT, /* the first of them is below the point, or in known damage */
    STELE_BREAK_UNREADABLE
};
enum {
    STELE_END_UNKNOWN, /* the only replica ends in unreadable bytes, and nothing else has its end offset */
    STELE_END_IN_DAMAGE,
    STELE_END_NO_SEGMENT,
    STELE_END_BELOW_START,
    STELE_END_BELOW_IMPORTED_START, /* by Kafka's checkpoint; no checksum */
    STELE_END_GAP_FOLLOWS,          /* by the compaction state */
    STELE_END_BELOW_POINT
};
enum {
    STELE_RANGE_MIXED,      /* nothing tells which batches are of the log's history */
    STELE_RANGE_LOST_STATE, /* the compaction state is missing, corrupt or older than the log */
    STELE_RANGE_NOT_LISTED, /* the segment is not the one that the compaction state or the manifest lists */
    STELE_RANGE_WRONG_SUM   /* its header sum is not the manifest's */
};
enum {
    STELE_HORIZON_ABOVE_END, /* a follower has stopped while it fetched a compacted range */
    STELE_HORIZON_OTHER_END, /* it has crashed, or its log ended elsewhere */
    STELE_HORIZON_OTHER_LOG  /* the state file records a swap that the compaction state does not know */
};

enum stele_recovery_action {
    STELE_ACTION_KEEP,
    STELE_ACTION_SCAN,      /* verify every batch of the segment */
    STELE_ACTION_REBUILD,   /* the same, and write its indexes again */
    STELE_ACTION_DAMAGE,    /* record a corrupt range, and keep its bytes */
    STELE_ACTION_FAIL,      /* the log does not open */
    STELE_ACTION_CREATE,    /* an empty segment at the log start offset */
    STELE_ACTION_ROLL,      /* an empty segment behind the gap */
    STELE_ACTION_RESTORE,   /* give *.deleted files their names back */
    STELE_ACTION_SET_ASIDE, /* rename segments (set_aside.h) */
    STELE_ACTION_LOWER,     /* to the log end offset, so that the follower fetches the log again */
    STELE_ACTION_UNPAD,     /* truncate bytes that hold no offset */
    STELE_ACTION_DROP_SWAP, /* its sources stay */
    /* The rest delete records. */
    STELE_ACTION_COMPLETE_SWAP,
    STELE_ACTION_TRUNCATE,
    STELE_ACTION_DELETE
};

struct stele_recovery_row {
    enum stele_recovery_site site;
    char name[STELE_RECOVERY_CASE_BYTES];
    char facts[STELE_FACTS_MAX + 1]; /* in the site's order: '1' true, '0' false, '-' either */
    enum stele_recovery_action action;
};

/** The row at `index` of the table; NULL after the last. */
const struct stele_recovery_row *stele_recovery_row(size_t index);
bool stele_recovery_row_matches(const struct stele_recovery_row *row, const bool facts[STELE_FACTS_MAX]);
/** Never NULL. */
const struct stele_recovery_row *stele_recovery_decide(enum stele_recovery_site site,
                                                       const bool facts[STELE_FACTS_MAX]);

#endif
