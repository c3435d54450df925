/* Changing a live group's protocol (KIP-848). The first KIP-848 member *upgrades* a classic group to a consumer group,
 * and the group is *downgraded* when only classic members are left. In between it is *mixed*: the coordinator computes
 * the assignment, a classic member's generation is its member epoch, and its JoinGroup reports what it owns.
 *
 * Invariants
 *  1. An upgrade makes a member the owner of everything that it may still consume: its last assignment, and what it
 *     reported in its last JoinGroup, which a cooperative member may not have revoked yet.
 *  2. A classic member gains and releases partitions only in its JoinGroup. It releases only what it does not report.
 *  3. A downgrade waits until all members have one epoch, which becomes the generation, so that none is fenced. The
 *     generation has no leader and nobody gets its assignment: a rebalance follows, also after a load.
 *  4. The records of an upgrade or a downgrade are those of one step, so a load finds a group of one type. */
#ifndef STELE_COORDINATOR_MIGRATION_H
#define STELE_COORDINATOR_MIGRATION_H

#include "coordinator/common/consumer_protocol.h"
#include "coordinator/state/state.h"

/* migration.c. The first two are operations of stele_classic_group_type. */

enum stele_err stele_migration_admit_upgrade(struct stele_groups *groups, const struct coord_group *group,
                                             const struct stele_group_heartbeat_request *request,
                                             struct stele_error *error);
void stele_migration_upgrade(struct stele_groups *groups, struct coord_group *group);
/** Downgrades a consumer group if that is possible now, and returns whether it did. Its members are then freed. It is
 * tried after a leave and after a SyncGroup, which also follows the removal of a member by a timeout. */
bool stele_migration_downgrade(struct stele_groups *groups, struct coord_group *group);

/* mixed_members.c */

/** Reads the subscription of a member's preferred protocol. False: it is malformed or exceeds a limit. */
bool stele_mixed_read_subscription(struct kafka_bytes metadata, struct stele_classic_subscription *out_subscription);
/** The partitions of the list that exist. The caller frees the items. */
struct stele_partition_set stele_mixed_read_partitions(struct stele_groups *groups, struct stele_topic_list list);
/** The caller releases it. */
struct coord_subscription *stele_mixed_acquire_subscription(struct stele_groups *groups,
                                                            struct stele_topic_list topics);
/** Sets `reported` from the member's choices. */
void stele_mixed_take_report(struct stele_groups *groups, struct coord_member *member);
/** Sets `reported`, the subscription and the rack from the member's choices. Returns whether the topics differ. */
bool stele_mixed_take_subscription(struct stele_groups *groups, struct coord_member *member);
/** Whether it has reported a partition that it does not own, as a member does that was removed without knowing it. */
bool stele_mixed_has_stale_report(const struct coord_member *member);
/** Encodes `set` for the member into `arena`, without deleted topics. With `hides`, also without those that
 * the step may not see. */
struct kafka_bytes stele_mixed_write_assignment(struct stele_groups *groups, const struct coord_member *member,
                                                const struct stele_partition_set *set, bool hides,
                                                struct stele_arena *arena);

/* mixed_requests.c: operations of stele_consumer_group_type */

enum stele_err stele_mixed_join(struct stele_groups *groups, struct coord_group *group, const struct coord_join *join);
enum stele_err stele_mixed_sync(struct stele_groups *groups, struct coord_group *group,
                                const struct kafka_sync_group_request *request,
                                struct kafka_sync_group_response *response);
enum stele_err stele_mixed_heartbeat(struct stele_groups *groups, struct coord_group *group,
                                     const struct kafka_heartbeat_request *request);
enum stele_err stele_mixed_admit_commit(struct stele_groups *groups, const struct coord_member *member,
                                        const struct stele_offset_commit_request *request, struct stele_error *error);

#endif
