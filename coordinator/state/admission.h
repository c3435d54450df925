/* Whether a group may change now. A step cannot be undone, so this is decided before it changes anything.
 *
 * Each group has an account for its members and one for its offsets (coordinator/common/ledger.h).
 *
 * Invariants
 *  1. A load, a deletion and a request that makes nothing grow are never refused for memory.
 *  2. The account for members is a reservation. It covers what the assignor will allocate later, and it falls only when
 *     the members have not changed for STELE_GROUP_RESERVATION_MS. So a member that restarts finds its room again.
 *  3. The reservations of a node's groups stay within the budget, except for what a load brings. Half the budget's
 * scale may then be reserved on top of that.
 *  4. The members that a group has may exceed its reservation by up to a quarter, so that they can rebalance.
 *  5. A group whose topics have outgrown its reservation admits members and assigns as if they had not grown. */
#ifndef STELE_COORDINATOR_ADMISSION_H
#define STELE_COORDINATOR_ADMISSION_H

#include "coordinator/state/state.h"

/* admission.c. Call an `admit` function last, when nothing else can refuse the request. `group` is NULL if the request
 * creates it. They return GROUP_MAX_SIZE_REACHED then, and otherwise COORDINATOR_NOT_AVAILABLE, which clients retry. */

/** `subscription` is NULL if it is unchanged. Shrinks the block of `owned` to its count. Sets `error`. */
enum stele_err stele_coord_admit_heartbeat(struct stele_groups *groups, struct coord_group *group,
                                           const struct stele_group_heartbeat_request *request,
                                           struct coord_subscription *subscription, struct stele_partition_set *owned,
                                           struct stele_error *error);
/** For a classic group. `choices` are those of the member that the request is from or replaces; NULL: there is none. */
enum stele_err stele_coord_admit_classic_join(struct stele_groups *groups, struct coord_group *group,
                                              const struct kafka_join_group_request *request,
                                              const struct classic_choices *choices, bool is_pending);
/** For the assignments of a classic group, which replace the previous ones. */
enum stele_err stele_coord_admit_assignments(struct stele_groups *groups, struct coord_group *group,
                                             const struct kafka_sync_group_request *request);
/** For a classic member of a consumer group. `member` is NULL if it is new. */
enum stele_err stele_coord_admit_mixed_join(struct stele_groups *groups, struct coord_group *group,
                                            const struct kafka_join_group_request *request,
                                            const struct coord_member *member);
/** Whether the offsets may grow by `more_bytes`. `new_id` is NULL if the group existed before the request. Otherwise
 * sets `error` to INVALID_COMMIT_OFFSET_SIZE, with the whole explanation only for the first refusal of a step. */
enum stele_err stele_coord_admit_offset(struct stele_groups *groups, struct coord_group *group, const char *new_id,
                                        int64_t more_bytes, struct stele_error *error);

/* A group that has to wait gets false from these, and its assignment timer brings it back. */

/** Resolves its subscriptions. Returns whether all are current, and a rebalance may start. */
bool stele_coord_may_follow(struct stele_groups *groups, struct coord_group *group);
/** Whether its assignor may run now, at least within the group's extent. */
bool stele_coord_may_assign(struct stele_groups *groups, struct coord_group *group);
/** Whether it may assign all partitions of its topics, which are so many. */
bool stele_coord_may_hold(struct stele_groups *groups, struct coord_group *group, size_t partition_count);
/** After an assignment within its extent: the group stays Assigning, also after a load, and tries again later. */
void stele_coord_await_room(struct stele_groups *groups, struct coord_group *group);

/* extent.c */

/** After a complete assignment. `topics` are sorted by id. */
void stele_coord_extent_set(struct stele_groups *groups, struct coord_group *group, struct coord_topic *const *topics,
                            size_t topic_count);
/** For targets that come from a load or from a classic group. */
void stele_coord_extent_cover_targets(struct stele_groups *groups, struct coord_group *group);
void stele_coord_extent_clear(struct stele_groups *groups, struct coord_group *group);
/** How many of the topic's partitions the extent covers. */
size_t stele_coord_extent_of(const struct coord_group *group, const struct coord_topic *topic);

/* accounts.c */

/** Of a group that has just been added: it gets what the step has admitted. */
void stele_coord_accounts_open(struct stele_groups *groups, struct coord_group *group);
void stele_coord_accounts_close(struct stele_groups *groups, struct coord_group *group);
/** Replaces its reservation, in the ledger and in the budget. */
void stele_coord_set_reservation(struct stele_groups *groups, struct coord_group *group, struct stele_account next);
/** Reserves what a loaded group holds, unless that is done. */
void stele_coord_reserve_loaded(struct stele_groups *groups, struct coord_group *group);
/** After a change of its members. Under pressure it shortens the history, but keeps the latest entry. */
void stele_coord_renew_reservation(struct stele_groups *groups, struct coord_group *group);
/** Shrinks the reservation when its timer fires. True: the group is evicted instead, and the caller must delete it. */
bool stele_coord_expire_reservation(struct stele_groups *groups, struct coord_group *group);
/** `bytes` may be negative. */
void stele_coord_charge_offsets(struct stele_groups *groups, struct coord_group *group, int64_t bytes);
/** Reports an action to the owner, in the name of the step's client or else of the group. */
void stele_coord_note_pressure(const struct stele_groups *groups, const struct coord_group *group,
                               enum stele_budget_kind kind, enum stele_budget_action action);

/* footprint.c */

/** What a request would change in a group. */
struct coord_change {
    const char *group_id;                    /* needed if the request creates the group */
    const struct coord_member *replaced;     /* not counted, except for its choices; may be NULL */
    struct coord_subscription *subscription; /* of the member that takes its place; may be NULL */
    size_t partition_count;                  /* the least that the group will assign */
    int64_t more_bytes;
    bool is_within_extent; /* the growth of topics is not counted; needs a group */
};

/** About what a group needs after the change, without its offsets. `group` and `change` may be NULL. */
int64_t stele_coord_footprint(struct stele_groups *groups, const struct coord_group *group,
                              const struct coord_change *change);
/** Of a member of either protocol that reports so many partitions and owns what `member` does, which may be NULL. */
int64_t stele_coord_member_footprint(const struct coord_member *member, size_t reported_count);
/** What the members of a classic group need more in a consumer group. Sets the number of their partitions. */
int64_t stele_coord_upgrade_footprint(const struct coord_group *group, size_t *out_partition_count);

#endif
