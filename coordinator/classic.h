/* Kafka's classic group protocol, as further steps of the machine of coordinator/groups.h. The members compute their
 * own assignment; the coordinator elects their leader and passes on bytes that it need not understand.
 *
 * States: Empty -> PreparingRebalance -> CompletingRebalance -> Stable. A change of membership leads back to
 * PreparingRebalance, or to Empty.
 *
 * Invariants
 *  1. A generation begins when every member has rejoined, or the rebalance timeout has expired.
 *  2. A generation is stored when it begins, and again with its assignment. A member learns of either only when that
 *     record is committed, and gets only the assignment of its own generation.
 *  3. A commit needs the current generation, and is refused between its start and its assignment.
 *  4. A load restores the last generation that has begun. Members that were waiting for the next one have to rejoin.
 *  5. An empty group takes the protocol of the next member, and keeps its offsets. While a group has a KIP-848 member,
 *     it is a consumer group, which serves its classic members by the rules of coordinator/members/migration.h. */
#ifndef STELE_COORDINATOR_CLASSIC_H
#define STELE_COORDINATOR_CLASSIC_H

#include "coordinator/groups.h"
#include "proto/kafka/kafka_codec.h"

enum {
    STELE_CLASSIC_PROTOCOLS_MAX = 64,     /* of one member */
    STELE_CLASSIC_BYTES_MAX = 8 << 20,    /* of a group's members with their metadata; also of its assignments */
    STELE_CLASSIC_NEW_MEMBER_MS = 300000, /* the longest that a new member waits for its first generation */
};

/** Writes `prefix`, shortened if necessary, a hyphen and the nonce. */
void stele_group_member_id(const char *prefix, const struct stele_uuid *nonce,
                           char out_id[STELE_GROUP_ID_BYTES_MAX + 1]);

/* JoinGroup and SyncGroup need `step->waiter`. If it is linked afterwards, the response is not ready: a later step
 * completes it in the same arena and wakes the waiter. Until then it has the error NOT_COORDINATOR, which is right if
 * the owner ends the wait. That does not change the member. */

/** `version` is the request's. `nonce` is random and becomes part of a new member id. */
STELE_MUST_CHECK enum stele_err stele_groups_join(struct stele_groups *groups, struct stele_group_step *step,
                                                  const struct kafka_join_group_request *request, int16_t version,
                                                  const struct stele_uuid *nonce,
                                                  struct kafka_join_group_response *out_response);
STELE_MUST_CHECK enum stele_err stele_groups_sync(struct stele_groups *groups, struct stele_group_step *step,
                                                  const struct kafka_sync_group_request *request,
                                                  struct kafka_sync_group_response *out_response);
STELE_MUST_CHECK enum stele_err stele_groups_classic_heartbeat(struct stele_groups *groups,
                                                               struct stele_group_step *step,
                                                               const struct kafka_heartbeat_request *request,
                                                               struct kafka_heartbeat_response *out_response);
/** Removes `members` from a group of either protocol. The response borrows their ids from the request. */
STELE_MUST_CHECK enum stele_err stele_groups_leave(struct stele_groups *groups, struct stele_group_step *step,
                                                   const struct kafka_leave_group_request *request,
                                                   struct kafka_leave_group_response *out_response);
/** Borrows `group_id`. A group of the other protocol is GROUP_ID_NOT_FOUND, in the state "Dead". */
STELE_MUST_CHECK enum stele_err stele_groups_describe_classic(struct stele_groups *groups,
                                                              struct stele_group_step *step, const char *group_id,
                                                              struct kafka_describe_groups_response_groups *out_group);

/** As Kafka writes it, for example "PreparingRebalance". */
const char *stele_group_state_name(enum stele_group_state state);

#endif
