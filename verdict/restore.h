/* Would a restore work, and what would it lose? Judge the controller's report and each partition, and merge the
 * verdicts: the worst cause stays, and the figures add up. Pure. */
#ifndef STELE_VERDICT_RESTORE_H
#define STELE_VERDICT_RESTORE_H

#include "proto/api.h"

/** The worst is last. */
enum stele_restore_state {
    STELE_RESTORE_CURRENT,
    STELE_RESTORE_BEHIND,
    STELE_RESTORE_MISSING, /* only of a topic */
    STELE_RESTORE_SUPERSEDED,
    STELE_RESTORE_UNKNOWN,
    STELE_RESTORE_FAILING,
    STELE_RESTORE_OFF,
    STELE_RESTORE_STATES
};

/** The worst is last. docs/health.md explains each. */
enum stele_restore_cause {
    STELE_RESTORE_NO_CAUSE,
    STELE_RESTORE_WAITING,
    STELE_RESTORE_NEW_PARTITION,
    STELE_RESTORE_LOG_LOST_RECORDS,
    STELE_RESTORE_HIDDEN_TOPICS,
    STELE_RESTORE_NO_LEADER,
    STELE_RESTORE_UNVERIFIED,
    STELE_RESTORE_UNCLAIMED,
    STELE_RESTORE_NO_SNAPSHOT,
    STELE_RESTORE_CHECK_TIMED_OUT,
    STELE_RESTORE_NO_CONTROLLER,
    STELE_RESTORE_UPLOAD_FAILS,
    STELE_RESTORE_OBJECTS_MISSING,
    STELE_RESTORE_SNAPSHOT_LOST,
    STELE_RESTORE_SNAPSHOT_FAILS,
    STELE_RESTORE_OTHER_WRITER,
    STELE_RESTORE_NOT_ENABLED,
    STELE_RESTORE_CAUSES
};

/** Zeroed, it is the verdict on nothing, into which others can be merged. */
struct stele_restore_verdict {
    enum stele_restore_cause cause;
    int64_t partition_count;             /* that have this cause */
    const char *failure;                 /* of one of them, or the controller's; borrowed from the facts. NULL: none */
    int64_t saved_offsets, lost_offsets; /* -1: not known. A failing backup may lose more. */
};

struct stele_restore_partition {
    bool has_leader;                      /* it has responded with the next three */
    int64_t start_offset, end_offset;     /* of the records that a restore should have */
    const struct stele_tier_status *tier; /* may be NULL */
    int64_t saved_end;                    /* where the newest snapshot ends the log; -1: it lacks the partition */
};

/** The offsets from `offset` up to `end_offset`, which is 0 if no object is known to be missing. */
struct stele_missing_range {
    int64_t offset, end_offset;
    bool is_on_disk; /* the leader still has all their records, and uploads them again */
};

/** `tier` is the leader's, or NULL. */
struct stele_missing_range stele_restore_missing_range(const struct stele_tier_status *tier);
/** `backup` is NULL if the controller did not respond. Its topics are not read. */
struct stele_restore_verdict stele_restore_judge_controller(const struct stele_describe_backup_response *backup);
/** `backup` is NULL if `saved_end` is not from the controller. */
struct stele_restore_verdict stele_restore_judge_partition(const struct stele_describe_backup_response *backup,
                                                           const struct stele_restore_partition *partition);
void stele_restore_merge(struct stele_restore_verdict *verdict, struct stele_restore_verdict part);

enum stele_restore_state stele_restore_topic_state(enum stele_restore_cause cause);
/** A cluster with a topic that is missing from the backup is behind. */
enum stele_restore_state stele_restore_cluster_state(enum stele_restore_cause cause);
const char *stele_restore_state_name(enum stele_restore_state state);
const char *stele_restore_cause_name(enum stele_restore_cause cause);
/** A clause in lower case. */
const char *stele_restore_cause_text(enum stele_restore_cause cause);

#endif
