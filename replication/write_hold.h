/* The part of the leader machine that keeps a change of leader from losing records written with acks=1.
 *
 * Before a planned handover the leader holds new acks=1 writes: it neither appends nor refuses them. The successor
 * then catches up, and the held writes get NOT_LEADER_OR_FOLLOWER once it leads.
 *
 * Invariants
 *  1. A hold ends when the node leads no more, or after twice the wait: once to catch up, and once for the election.
 *  2. An ISR expansion can complete a reassignment. So a leader that is being removed proposes one only during a hold
 *     in which the followers have caught up. If they do not within the wait, it takes writes for twice that time
 *     before it tries again.
 *  3. A stopping leader whose ISR has not caught up in half the wait names the members that have as its successors.
 *  4. A leader that has reason to doubt that it will lead on acknowledges acks=1 only after replication. */
#ifndef STELE_REPLICATION_WRITE_HOLD_H
#define STELE_REPLICATION_WRITE_HOLD_H

#include "replication/leader.h"

enum { STELE_HANDOVER_WAIT_MS_MAX = 5000 };

/** How long a successor has to catch up, from broker.session.timeout.ms. */
int32_t stele_handover_wait_ms(int64_t session_ms);
/** Starts or extends a hold, in which the successor has `wait_ms`. Returns a token for stele_write_hold_cancel. */
int64_t stele_write_hold_begin(struct stele_leader *leader, int64_t now_ms, int32_t wait_ms);
/** The handover will not happen. Does nothing if another one has extended the hold. */
void stele_write_hold_cancel(struct stele_leader *leader, int64_t token);
/** Writes with acks=1 are held before this monotonic time. */
int64_t stele_write_hold_end_ms(const struct stele_leader *leader);
/** Whether the successor has every record that this leader or an earlier one may have acknowledged with acks=1.
 * STELE_NO_NODE stands for all ISR members; silent ones count only if another member could succeed instead. */
bool stele_write_hold_is_drained(const struct stele_leader *leader, int32_t successor_id);
/** Invariant 2: whether the node may be proposed for the ISR now. It may start a hold. */
bool stele_write_hold_admits_joiner(struct stele_leader *leader, int32_t node_id);
/** Whether acks=1 must be refused, because this leader is cut off and another replica may have been elected. */
bool stele_write_hold_may_be_replaced(const struct stele_leader *leader);
/** Invariant 3. True: the machine has a request to send, and needs a step. */
bool stele_write_hold_name_successors(struct stele_leader *leader, int64_t now_ms);

/** What the node knows beyond the partition. */
enum stele_lead_doubt {
    STELE_LEAD_DOUBT_NONE,
    STELE_LEAD_DOUBT_CONTROLLER, /* the controller is silent, and may be about to fence this node */
    STELE_LEAD_DOUBT_PAUSED,     /* this node did not run a moment ago, and may have been replaced */
};

/** Invariant 4: whether the response to an acks=1 write that ends before `offset` must wait. */
bool stele_write_hold_delays_ack(const struct stele_leader *leader, int64_t offset, enum stele_lead_doubt doubt);

#endif
