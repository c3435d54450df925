/* Elects leaders for partitions whose ISR is empty. The active controller requests the state of every replica's log
 * (node/controller/log_inquiry.h) and elects the best one (replication/log_choice.h).
 *
 * - With an ELR member back, the election is clean. It waits up to broker.session.timeout.ms for replicas on nodes that
 *   are still starting.
 * - With an empty ELR, the election is unclean. It waits for every last known member and for every node that is
 *   starting. Only `stele partition elect --unclean` and unclean.leader.election.enable proceed without a member.
 * - A log that has a hole or is refetching is elected only by an operator, unless it is the last leader's.
 *
 * Belongs to the control shard. One batch of partitions is in progress at a time. */
#ifndef STELE_NODE_ACTIVE_RECOVERY_H
#define STELE_NODE_ACTIVE_RECOVERY_H

#include "node/controller/active.h"
#include "node/controller/log_inquiry.h"
#include "replication/log_choice.h"

struct stele_active_recovery {
    struct stele_active *active;
    struct stele_timer timer;
    int64_t backoff_ms;    /* before the next pass over the partitions */
    int64_t next_position; /* where the pass continues, counting the partitions of all topics */
    bool is_stopped;

    /* The batch in progress. */
    bool is_busy;
    struct stele_arena arena;
    struct stele_log_inquiry inquiry;
    struct stele_elect_leaders_result *results; /* one for each partition of the inquiry */
    struct stele_active_turn turn;
};

void stele_active_recovery_init(struct stele_active_recovery *recovery, struct stele_active *active);
/** Call when the metadata or the active controller has changed. */
void stele_active_recovery_look(struct stele_active_recovery *recovery);
/** Cancels requests to other nodes and starts no more elections. Call before the peer connections end. */
void stele_active_recovery_stop(struct stele_active_recovery *recovery);
/** Stops, and frees the batch in progress. No shard may be running. */
void stele_active_recovery_deinit(struct stele_active_recovery *recovery);

/** Adds the election of `asked` to a turn. Sets the leader in `result` and, for an unclean election, the lost range and
 * a message that is allocated in `arena`.
 * Errors:
 *   UNKNOWN_TOPIC_OR_PARTITION      the topic was deleted
 *   ELECTION_NOT_NEEDED             the partition has a leader
 *   REQUEST_TIMED_OUT               a replica on a live node has not responded
 *   ELIGIBLE_LEADERS_NOT_AVAILABLE  no replica responded, or the election needs an operator
 *   NO_MEMORY                       the turn must not be written */
STELE_MUST_CHECK enum stele_err stele_active_elect_best_log(struct stele_active_turn *turn,
                                                            const struct stele_asked_partition *asked,
                                                            enum stele_consent consent, struct stele_arena *arena,
                                                            struct stele_elect_leaders_result *result);

#endif
