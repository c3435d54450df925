/* Chooses the leader of a partition whose ISR is empty, by comparing the logs of its replicas.
 *
 * 1. Start from the best log in the ELR. If no ELR member responded, use the last known ELR, and then all replicas.
 *    "Best" is the longest log of the highest epoch. That order is valid only among former ISR members: any other
 *    replica can hold uncommitted records of a higher epoch than the last committed record.
 * 2. Prefer a log that extends that one. This loses nothing, and it covers an ELR member that was rolled back.
 * 3. In an unclean election, prefer a log with committed records that the choice lacks, unless the reverse holds too.
 * 4. A log is incomplete if it has a hole or is still refetching. It does not count as an ELR member, and it gives way
 *    to an intact last known member that reaches its high watermark. If it is in the ELR, that member must reach its
 *    end, because its high watermark can lag.
 * 5. Only an operator elects an incomplete log. The exception is the last leader, if no intact log can be elected and
 *    its own has not become shorter or wholly unreadable: it served around its hole before, and its followers can
 *    catch up and take over.
 *    If the state does not name the last leader, the best ELR member stands for it, and another log with a hole is
 *    elected once every replica has responded.
 * 6. An unclean election needs consent if its log has nothing of what another replica has yet to refetch, unless
 *    it is intact and the refetch has reached its end.
 */
#ifndef STELE_REPLICATION_LOG_CHOICE_H
#define STELE_REPLICATION_LOG_CHOICE_H

#include "replication/types.h"

struct stele_epoch_start {
    int32_t epoch;
    int64_t start_offset;
};

/** One replica's log. End offsets are exclusive. */
struct stele_replica_log {
    int32_t node_id;
    int64_t start_offset, end_offset, high_watermark;
    int64_t synced_offset;                  /* what lies below survives a power loss */
    bool is_damaged;                        /* some range is corrupt or missing */
    bool is_refetching;                     /* it set segments aside and ends below high_watermark */
    int64_t missing_tail;                   /* the number of damaged offsets directly below end_offset */
    int64_t lost_end_offset;                /* it lost committed records below this; 0: none. No part of the choice */
    const struct stele_epoch_start *epochs; /* ascending; borrowed */
    int32_t epoch_count;
};

struct stele_log_choice {
    const struct stele_replica_log *log; /* one of the logs passed in */
    bool is_clean;                       /* it holds all that an ELR member holds, so no committed record is lost */
    bool is_synced;                      /* with flush.before.ack: its committed records survive a power loss */
    bool needs_operator;                 /* electing it takes more consent than was given */
    int64_t start_offset;                /* records below were deleted; the new leader must not serve them */
};

/** What an election may give up. */
enum stele_consent {
    STELE_CONSENT_NONE,    /* only records that every last known member has lost */
    STELE_CONSENT_SETTING, /* unclean.leader.election.enable: whatever the best intact log lacks */
    STELE_CONSENT_OPERATOR /* anything; it may also elect an incomplete log */
};

/** `logs` are the responses of replicas that may lead, in order of preference, which breaks ties. `count` >= 1. */
struct stele_log_choice stele_log_choose(const struct stele_partition_state *state,
                                         const struct stele_replica_log *logs, int32_t count,
                                         enum stele_consent consent);

/** The epoch of the last readable record; for a log whose records were all deleted, its latest epoch. -1: unknown. */
int32_t stele_replica_log_last_epoch(const struct stele_replica_log *log);

/** The offset up to which `log` has the same records as `other`, or has deleted them. */
int64_t stele_replica_log_common_end(const struct stele_replica_log *log, const struct stele_replica_log *other);

#endif
