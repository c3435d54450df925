/* The inside of a classic group, shared by the classic_*.c files. */
#ifndef STELE_COORDINATOR_CLASSIC_STATE_H
#define STELE_COORDINATOR_CLASSIC_STATE_H

#include "coordinator/classic.h"
#include "coordinator/state/state.h"

struct classic_member {
    UT_hash_handle hh, instance_hh;
    struct coord_group *group;
    char *id, *instance_id, *client_id, *client_host;
    int32_t session_timeout_ms, rebalance_timeout_ms;
    struct classic_choices choices;
    uint8_t *assignment;
    size_t assignment_bytes;

    bool is_pending; /* it was given an id and has not joined with it */
    bool is_new;     /* it has not been in a generation */
    bool has_instance_entry;
    bool is_joining; /* it has joined the rebalance that is being prepared; its session does not expire */
    bool is_syncing; /* it waits for the leader's assignment; likewise */
    bool owes_sync;  /* it has sent no SyncGroup in this generation */
    struct stele_list waiters;
    struct coord_timer timer;
};

struct coord_classic {
    struct coord_group *group;
    enum stele_group_state state; /* EMPTY exactly if there are no members */
    int32_t generation;
    char *protocol_type, *protocol; /* `protocol` is the generation's; NULL if that is empty */
    struct classic_member *members, *instances, *pending, *leader;
    size_t joining_count, owed_sync_count;

    struct coord_timer timer; /* of the initial delay, the rejoining, or the owed SyncGroups */
    bool is_delaying, has_grown;
    int64_t delay_end_ms; /* the latest end of the initial delay */
};

/* classic_members.c */

/** `group` may be NULL or not classic. */
struct classic_member *stele_classic_find(const struct coord_group *group, const char *id);
struct classic_member *stele_classic_find_pending(const struct coord_group *group, const char *id);
struct classic_member *stele_classic_find_instance(const struct coord_group *group, const char *instance_id);
/** Finds the sender of a request. Errors: UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID. */
enum stele_err stele_classic_require(const struct coord_group *group, const char *id, const char *instance_id,
                                     struct classic_member **out_member);
struct classic_member *stele_classic_add(struct stele_groups *groups, struct coord_group *group, const char *id,
                                         const char *instance_id, bool is_pending);
/** Gives a static member the id of its successor. */
void stele_classic_rename(struct stele_groups *groups, struct classic_member *member, const char *id);
/** Emits nothing and wakes nobody. */
void stele_classic_member_free(struct stele_groups *groups, struct classic_member *member);
/** Of the protocols that all members support, the one that most prefer. The group must have members. */
const char *stele_classic_vote(const struct coord_classic *classic);
/** For the generation's protocol. */
struct kafka_bytes stele_classic_metadata(const struct classic_member *member);
void stele_classic_set_assignment(struct stele_groups *groups, struct classic_member *member, struct kafka_bytes bytes);
void stele_classic_label(const struct classic_member *member, char out_label[COORD_LABEL_BYTES]);
/** Restarts its session. */
void stele_classic_touch(struct stele_groups *groups, struct classic_member *member);

/* classic_rebalance.c */

/** A copy in `arena`. */
struct kafka_bytes stele_classic_copy(struct stele_groups *groups, struct stele_arena *arena, struct kafka_bytes bytes);
/** Describes the current generation to a member. */
void stele_classic_fill_join(struct stele_groups *groups, const struct classic_member *member, bool as_leader,
                             struct stele_arena *arena, struct kafka_join_group_response *response);
void stele_classic_fill_sync(struct stele_groups *groups, const struct classic_member *member,
                             struct stele_arena *arena, struct kafka_sync_group_response *response);
/** Holds the step's response. The member must be joining or syncing. */
void stele_classic_hold(struct stele_groups *groups, struct classic_member *member, void *response);
/** Ends its joining or syncing, and completes the held responses. */
void stele_classic_respond(struct stele_groups *groups, struct classic_member *member, enum stele_err err);
/** Starts a rebalance, unless one is being prepared. `member` caused it, and may be NULL. */
void stele_classic_prepare(struct stele_groups *groups, struct coord_classic *classic, const char *cause,
                           const struct classic_member *member);
/** Begins the next generation if nobody is missing. Call it after every change of the members. */
void stele_classic_advance(struct stele_groups *groups, struct coord_classic *classic);
/** Gives every member the rebalance timeout to send its SyncGroup. */
void stele_classic_await_syncs(struct stele_groups *groups, struct coord_classic *classic);
/** Stores the generation, whose members have their assignments now, and responds to those that wait. */
void stele_classic_stabilize(struct stele_groups *groups, struct coord_classic *classic);
/** Starts a rebalance and frees a member, which may be pending. The caller then calls stele_classic_advance. */
void stele_classic_remove(struct stele_groups *groups, struct classic_member *member, const char *cause);
void stele_classic_timer_expired(struct stele_groups *groups, struct coord_timer *timer);

/* classic_store.c */

/** Makes the group an empty classic one. Emits nothing, and leaves any other state to the caller. */
struct coord_classic *stele_classic_new(struct stele_groups *groups, struct coord_group *group);
/** Makes a group without members a classic one, if it is not. */
struct coord_classic *stele_classic_adopt(struct stele_groups *groups, struct coord_group *group);
void stele_classic_emit(struct stele_groups *groups, struct coord_classic *classic);
void stele_classic_emit_tombstones(struct stele_groups *groups, struct coord_group *group);

/* Operations of stele_classic_group_type (classic_group.c). */

void stele_classic_replay(struct stele_groups *groups, struct coord_group *group, struct stele_group_record *record,
                          int64_t timestamp_ms);
void stele_classic_restore(struct stele_groups *groups, struct coord_group *group);
void stele_classic_clear(struct stele_groups *groups, struct coord_group *group);
void stele_classic_erase(struct stele_groups *groups, struct coord_group *group);
void stele_classic_describe(struct stele_groups *groups, const struct coord_group *group,
                            struct stele_group_member *members, struct stele_describe_group_response *response);
bool stele_classic_stamp_subscribed(struct stele_groups *groups, struct coord_group *group);
enum stele_err stele_classic_admit_commit(struct stele_groups *groups, const struct coord_group *group,
                                          const struct stele_offset_commit_request *request, struct stele_error *error);
enum stele_err stele_classic_join(struct stele_groups *groups, struct coord_group *group,
                                  const struct coord_join *given);
enum stele_err stele_classic_sync(struct stele_groups *groups, struct coord_group *group,
                                  const struct kafka_sync_group_request *request,
                                  struct kafka_sync_group_response *response);
enum stele_err stele_classic_heartbeat(struct stele_groups *groups, struct coord_group *group,
                                       const struct kafka_heartbeat_request *request);
enum stele_err stele_classic_leave(struct stele_groups *groups, struct coord_group *group,
                                   const struct kafka_leave_group_request_members *who);
void stele_classic_end_leaving(struct stele_groups *groups, struct coord_group *group);

#endif
