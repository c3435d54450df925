/* What differs between the types of groups. The files that all types share reach a group's members only through this
 * table. Offsets, the history and expiry are the same for every type. */
#ifndef STELE_COORDINATOR_GROUP_TYPE_H
#define STELE_COORDINATOR_GROUP_TYPE_H

#include "coordinator/common/records.h"
#include "coordinator/groups.h"

struct coord_group;

/** A JoinGroup that has passed the checks that do not depend on the group. */
struct coord_join {
    const struct kafka_join_group_request *request;
    struct kafka_join_group_response *response;
    int16_t version;
    bool needs_member_id; /* the sender only gets `new_id` now, and joins with it later */
    char new_id[STELE_GROUP_ID_BYTES_MAX + 1];
};

struct coord_group_type {
    /* Storage. A replay can see records of several types for one group, so these are called for every type, and do
     * nothing if the group has no state of that type. */

    unsigned records; /* COORD_HAS of the record types that `replay` takes */
    void (*replay)(struct stele_groups *groups, struct coord_group *group, struct stele_group_record *record,
                   int64_t timestamp_ms);
    /** After a load: repairs the stored state and starts the sessions. */
    void (*restore)(struct stele_groups *groups, struct coord_group *group);
    /** Frees the members and whatever else the type has allocated. Emits nothing. */
    void (*clear)(struct stele_groups *groups, struct coord_group *group);

    /* The rest is called for the group's own type. */

    /** Emits the tombstones of a group without members, and forgets everything but its offsets. */
    void (*erase)(struct stele_groups *groups, struct coord_group *group);

    size_t (*member_count)(const struct coord_group *group);
    /** Whether it has members, or is about to. Its offsets do not expire then. */
    bool (*is_in_use)(const struct coord_group *group);
    enum stele_group_state (*state)(const struct coord_group *group);
    /** NULL: the group uses KIP-848. "": it never had members. */
    const char *(*protocol_type)(const struct coord_group *group);
    /** Sets the epochs and the assignor, and fills and counts `members`, which may be NULL. */
    void (*describe)(struct stele_groups *groups, const struct coord_group *group, struct stele_group_member *members,
                     struct stele_describe_group_response *response);
    /** Gives a new stamp to the topics in the table that a member subscribes to. False: they are not known. */
    bool (*stamp_subscribed)(struct stele_groups *groups, struct coord_group *group);

    /** Checks that a commit comes from a member that may commit now. Otherwise sets `error`. */
    enum stele_err (*admit_commit)(struct stele_groups *groups, const struct coord_group *group,
                                   const struct stele_offset_commit_request *request, struct stele_error *error);
    /** Checks that the sender may join, and make the group a consumer group. Otherwise sets `error`. NULL: it is one.
     */
    enum stele_err (*admit_consumer)(struct stele_groups *groups, const struct coord_group *group,
                                     const struct stele_group_heartbeat_request *request, struct stele_error *error);
    /** After `admit_consumer` in the same step. If it leaves members, the caller starts a rebalance. */
    void (*become_consumer)(struct stele_groups *groups, struct coord_group *group);

    /* The requests of classic members. A result other than OK is the response's error. The classic type also takes
     * those for a group that has no members, or is NULL. */

    enum stele_err (*join)(struct stele_groups *groups, struct coord_group *group, const struct coord_join *join);
    enum stele_err (*sync)(struct stele_groups *groups, struct coord_group *group,
                           const struct kafka_sync_group_request *request, struct kafka_sync_group_response *response);
    enum stele_err (*heartbeat)(struct stele_groups *groups, struct coord_group *group,
                                const struct kafka_heartbeat_request *request);
    enum stele_err (*leave)(struct stele_groups *groups, struct coord_group *group,
                            const struct kafka_leave_group_request_members *who);
    /** After the last `leave` of a request. */
    void (*end_leaving)(struct stele_groups *groups, struct coord_group *group);
};

/** KIP-848 and the native protocol. A group that has only offsets is of this type too. */
const struct coord_group_type *stele_consumer_group_type(void);
const struct coord_group_type *stele_classic_group_type(void);

enum { COORD_GROUP_TYPES = 2 };
/** `index` is below COORD_GROUP_TYPES. A load restores the types in this order. */
const struct coord_group_type *stele_coord_group_type(size_t index);

#endif
