/* The inside of a group machine, shared by the files of this folder.
 *
 * Invariants, from the end of the load on
 *  1. A partition is in the `assigned` or `revoking` set of at most one member of a group, its slot's owner, and in
 *     the `target` of at most one, its slot's heir.
 *  2. No member epoch and no assignment epoch is above the group epoch.
 *  3. A member's epoch grows whenever it gives up a partition, so its earlier commits for that partition are
 *     refused from then on, even if it gets the partition back.
 *  4. Every member has a timer that will remove it, unless it waits for a classic rebalance, which has one.
 *  5. A group's counters, hashes and table of instances agree with its members.
 * check.c asserts all but 3, which spans several steps.
 *
 * A share group is a consumer group with `is_share`. It has no slots and no targets, and invariants 1 and 3 do not
 * apply: the locks of its windows keep the members apart.
 *
 * The first failure of a step is kept in `failure`. After it the state only has to be safe to free. */
#ifndef STELE_COORDINATOR_STATE_H
#define STELE_COORDINATOR_STATE_H

#include "base/timing_wheel.h"
#include "coordinator/common/assignor.h"
#include "coordinator/common/records.h"
#include "coordinator/groups.h"
#include "coordinator/patterns/pattern.h"
#include "coordinator/state/group_type.h"

#include <string.h>

/* Whoever changes a table has the machine in scope as `groups`. */
#define HASH_NONFATAL_OOM 1
#define uthash_malloc(bytes) stele_mem_raw(groups->mem, STELE_MEM_GROUPS, (bytes))
#define uthash_free(ptr, bytes) stele_mem_free(groups->mem, (ptr))
#define uthash_nonfatal_oom(element) (groups->failure = STELE_NO_MEMORY)
#include <uthash.h>

/** A topic name that an offset or a subscription refers to. While there are patterns, every topic has one. */
struct coord_topic {
    UT_hash_handle hh, id_hh; /* by name; by id if it exists */
    struct stele_list link;   /* in `topics_by_age` */
    uint64_t serial;
    int64_t refs;
    bool exists, is_internal;
    struct stele_uuid id;
    int32_t first_added;  /* the first of the partitions that were added last */
    int32_t first_count;  /* of partitions, at `created_seq` */
    uint64_t earlier_seq; /* `changed_seq` before partitions were added last */
    size_t partition_count;
    uint64_t created_seq, changed_seq;
    const char *change; /* the latest, as the cause of a rebalance */
    uint64_t stamp;     /* see stele_groups.stamp */
    size_t index;
    char name[];
};

/** Shared by all members, of any group, that subscribe to the same topics and pattern. */
struct coord_subscription {
    UT_hash_handle hh;
    int64_t refs;
    struct coord_topic **topics; /* the named ones, sorted; then the others that the pattern matches */
    size_t named_count, topic_count, topic_capacity;
    struct stele_pattern *matcher; /* NULL: no pattern, or a stored one that does not compile */
    bool is_compiled, is_resolved;
    uint64_t matched_seq;       /* the `created_seq` of the newest topic that the pattern was matched against */
    struct coord_topic *cursor; /* that topic, while newer ones are left */
    struct stele_pacer_ticket ticket;
    uint64_t seen_seq;
    uint64_t hash; /* of the ids and partition counts of the topics that exist */
    struct coord_topic *last_changed;
    uint64_t stamp;
    size_t index;
    char pattern[]; /* the key: the pattern and each name, all with their zero byte */
};

/** A timer that waits in the machine's `due` list once it has fired. */
struct coord_timer {
    struct stele_timer timer;
    struct stele_list due_link;
    struct stele_groups *groups;
    struct coord_group *group;
    void (*expire)(struct stele_groups *groups, struct coord_timer *timer);
};

struct coord_connection {
    UT_hash_handle hh;
    int64_t id;
    struct stele_list members;
};

/** A protocol, such as an assignor, that at least one classic member supports. */
struct classic_protocol {
    UT_hash_handle hh;
    size_t supporters, votes;
    uint64_t stamp; /* see stele_groups.stamp */
    char name[];
};

struct classic_choice {
    struct classic_protocol *protocol;
    struct kafka_bytes metadata;
};

/** The protocols that a classic member supports, in a group of either type. */
struct classic_choices {
    struct classic_choice *items; /* the preferred one first; one block with their metadata */
    size_t count;
    size_t bytes; /* its share of STELE_CLASSIC_BYTES_MAX */
};

/** Which of its records a member or group has in the log, as far as it is replayed. */
#define COORD_HAS(type) (1U << STELE_GROUP_RECORD_##type)

enum { COORD_OWNED_MAX = 1000000 }; /* partitions that a member may report */

struct coord_member {
    UT_hash_handle hh, instance_hh;
    struct coord_group *group;
    unsigned records;

    char *instance_id, *rack, *client_id, *client_host;
    struct coord_subscription *subscription;
    enum stele_assignor assignor;
    int32_t rebalance_timeout_ms;
    int32_t session_timeout_ms;     /* 0: the default */
    struct classic_choices choices; /* none, unless it uses the classic protocol */

    int32_t epoch;          /* STELE_EPOCH_STATIC_LEAVE: it has left for now */
    int32_t previous_epoch; /* the one that it last sent before `epoch` changed */
    struct stele_partition_set target, assigned, revoking;

    /* The rest is not stored. */
    uint64_t topics_hash; /* its share of the group's */
    uint64_t hidden_hash; /* of the assigned topics that its last heartbeat was not told of */
    bool is_settled;      /* it owns exactly its target */
    bool has_instance_entry;
    bool has_surplus;  /* in a share group: it keeps partitions until their new members know of them */
    bool is_connected; /* a heartbeat has come over a connection that is still open */
    bool is_unheard;   /* it was running before the load, and has sent no heartbeat since */
    struct coord_connection *connection;
    struct stele_list connection_link;
    bool has_reported; /* over that connection */
    struct stele_partition_set reported;
    struct stele_list waiters;
    int64_t session_end_ms, revoke_end_ms, grace_end_ms; /* INT64_MAX: none */
    int64_t rejoin_end_ms; /* likewise; a classic member owes a JoinGroup or a SyncGroup */
    struct coord_timer timer;
    char id[];
};

struct coord_slot {
    UT_hash_handle hh;
    struct stele_set_item key;
    struct coord_member *owner, *heir;
};

/** Metadata up to this size, such as the timestamp of Kafka Streams, is accepted for an existing offset at any time. */
enum { COORD_FREE_METADATA_BYTES = 32 };
enum { COORD_TABLE_BYTES = sizeof(UT_hash_table) + HASH_INITIAL_NUM_BUCKETS * sizeof(UT_hash_bucket) };

struct coord_offset_key {
    uint64_t topic_serial;
    int64_t partition;
};

struct coord_offset {
    UT_hash_handle hh;
    struct coord_offset_key key;
    struct coord_topic *topic;
    struct stele_offset_value value; /* its metadata is `metadata`, or "" */
    char *metadata;
    uint8_t *share; /* likewise */
};

/** The cause of the rebalance that follows an upgrade or a downgrade. */
#define COORD_PROTOCOL_CHANGED "protocol changed"

struct coord_rebalance {
    struct stele_list link;
    struct stele_group_rebalance entry;
    int64_t start_ms; /* monotonic; -1: it is over, or began before the load */
    char text[];      /* the cause and the detail */
};

/** What the last complete assignment of a consumer group covered. It is not stored. */
struct coord_extent {
    struct stele_partition_set counts; /* one item per topic, whose `partition` is the partition count */
    size_t cluster_topic_count;
    bool is_outgrown; /* the budget has refused what the group's topics need since then */
    bool is_assigned; /* the targets share it among the present members, and only growth is left to do */
};

struct coord_group {
    UT_hash_handle hh;
    const struct coord_group_type *type;
    bool is_share; /* as long as it has an epoch record */
    unsigned records;
    int32_t epoch, assignment_epoch;
    struct coord_member *members, *instances;
    struct coord_classic *classic; /* NULL, or the group has no members above, no epochs and no slots */
    struct classic_protocol *protocols;
    size_t classic_count, classic_bytes; /* of the members that have choices */
    struct coord_slot *slots;
    struct coord_offset *offsets;
    struct coord_unstable *unstable; /* coordinator/offsets/pending.h */
    size_t only_pending_count;       /* unstable partitions without a committed offset */
    struct stele_list fetch_waiters; /* for an unstable partition to become stable */
    size_t unsettled_count;
    uint64_t topics_hash, recorded_hash; /* the sum of the members', now and in the latest epoch record */
    uint64_t seen_seq;
    int64_t next_assignment_ms;
    struct coord_timer assignment_timer;
    int64_t idle_since_ms;  /* Unix time of the latest epoch, which for an empty group is when it became empty */
    bool is_time_untrusted; /* of idle_since_ms */
    struct stele_list history;
    size_t history_count;
    int64_t end_offset, membership_end_offset; /* after its last record; after the last that is no offset */
    struct stele_list sweep_link;
    bool needs_offset_sweep;
    bool needs_tombstone; /* an offset was deleted; see stele_coord_group_delete */
    bool is_reserved;     /* coordinator/state/admission.h explains these */
    struct stele_account reservation, offsets_account;
    struct coord_timer reservation_timer;
    struct coord_extent extent;
    char id[];
};

struct stele_groups {
    struct stele_mem *mem;
    struct stele_groups_config config;
    struct stele_groups_sink sink;
    struct stele_group_step *step; /* during one */
    enum stele_err failure;
    bool is_loaded;
    bool has_notes; /* a step or a stored note has shown that there are no old nodes */
    int64_t end_offset;
    int64_t removal_end_offset; /* after the last record of a group that is gone */
    size_t step_work;           /* bytes emitted, and their equivalent in items visited */
    struct stele_arena scratch; /* emptied after each step */
    struct stele_arena lost;    /* likewise; takes the rest of a response whose own arena is full */
    const struct stele_arena *lost_arena;
    struct stele_account admitted; /* for the group that the step creates */
    bool has_refused_offset;       /* in this step */
    size_t response_bytes;         /* of this step */

    struct coord_group *groups;
    struct coord_group *ticked; /* whose timer or sweep is running; NULL once that has deleted it */
    uint64_t large_events;      /* see coord_check */
    int64_t member_count, offset_count;
    struct coord_connection *connections;

    struct coord_producer *producers; /* coordinator/offsets/pending.h explains these */
    struct stele_list idle_producers; /* the longest idle first */
    size_t idle_producer_count;
    int64_t forgotten_ms;

    struct coord_topic *topics, *topics_by_id;
    struct stele_list topics_by_age;
    struct coord_subscription *subscriptions;
    size_t pattern_count;
    bool has_all_topics;
    int64_t topics_version;
    int64_t awaited_version; /* the highest that a replayed offset has */
    uint64_t seq;            /* counts the additions and changes of topics */
    uint64_t changed_seq;    /* of the latest change that a new version brought */
    uint64_t stamp;          /* an object with this stamp has been seen in the current pass, and `index` is valid */

    struct stele_timing_wheel *wheel; /* NULL until a timer is needed */
    struct stele_list due, sweeps;
    int64_t now_ms, next_expiry_ms;
};

static inline const char *coord_text(const char *text)
{
    return text == NULL ? "" : text;
}

static inline bool coord_text_equal(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static inline bool coord_is_classic(const struct coord_member *member)
{
    return member->choices.count > 0;
}

/** Returns whether it differed. */
static inline bool coord_set_number(int32_t *inout_number, int32_t number)
{
    bool differs = *inout_number != number;
    *inout_number = number;
    return differs;
}

static inline bool coord_has_failed(const struct stele_groups *groups)
{
    return groups->failure != STELE_OK;
}

/** Committed or pending ones. */
static inline bool coord_has_offsets(const struct coord_group *group)
{
    return group->offsets != NULL || group->unstable != NULL;
}

static inline size_t stele_coord_member_count(const struct coord_group *group)
{
    return group->type->member_count(group);
}

/** Asserts the invariants, in time proportional to the group's members and partitions. */
void stele_coord_group_check(const struct coord_group *group);

/** Follows every event that can change the group, which may be NULL. Only builds with STELE_DCHECKS check anything.
 * A group of more than 500 members is checked after every 16th event, or one round of heartbeats would take seconds. */
static inline void coord_check(struct stele_groups *groups, const struct coord_group *group)
{
#ifdef STELE_DCHECKS
    if (group != NULL && !coord_has_failed(groups) &&
        (stele_coord_member_count(group) <= 500 || ++groups->large_events % 16 == 0))
        stele_coord_group_check(group);
#else
    (void)groups;
    (void)group;
#endif
}

/* step.c. A function that returns NULL or false for lack of memory has set `failure`. */

/** Zeroed memory. */
void *stele_coord_alloc(struct stele_groups *groups, size_t count, size_t bytes);
void *stele_coord_arena_alloc(struct stele_groups *groups, struct stele_arena *arena, size_t count, size_t bytes);
/** An array in the step's arena. NULL if `count` is 0. */
void *stele_coord_response_array(struct stele_groups *groups, size_t count, size_t bytes);
/** A copy in the step's arena. NULL stays NULL. */
const char *stele_coord_response_text(struct stele_groups *groups, const char *text);
/** Replaces an owned string with a copy of `text`, which may be NULL. Returns whether it differed. */
bool stele_coord_set_text(struct stele_groups *groups, char **inout_text, const char *text);
/** How much of `text` is valid UTF-8 and fits into `bytes_max`. */
size_t stele_coord_prefix_bytes(const char *text, size_t bytes_max);
/** Like set_text, for what a client says about itself: at most STELE_GROUP_ID_BYTES_MAX bytes are stored. */
bool stele_coord_set_label(struct stele_groups *groups, char **inout_label, const char *text);
/** Replaces an owned set with a copy of `from`, which may point into it. */
void stele_coord_set_partitions(struct stele_groups *groups, struct stele_partition_set *set,
                                const struct stele_partition_set *from);
/** Checks an id that a client chose: 1 to STELE_GROUP_ID_BYTES_MAX bytes of UTF-8. Returns OK or `err`. */
enum stele_err stele_coord_check_id(const char *what, const char *id, enum stele_err err, struct stele_error *error);
/** Fills the `err` and `message` of a response from `error`. */
void stele_coord_respond(struct stele_groups *groups, const struct stele_error *error, enum stele_err *out_err,
                         const char **out_message);
/** False: the step has failed. */
bool stele_coord_begin(struct stele_groups *groups, struct stele_group_step *step);
enum stele_err stele_coord_end(struct stele_groups *groups, int64_t wait_offset);
void stele_coord_timer_init(struct stele_groups *groups, struct coord_group *group, struct coord_timer *timer,
                            void (*expire)(struct stele_groups *groups, struct coord_timer *timer));
/** INT64_MAX cancels. Moving an armed timer to an earlier time cannot fail. */
void stele_coord_timer_set(struct coord_timer *timer, int64_t deadline_ms);

/* emit.c */

/** Sets the record's group id. */
void stele_coord_emit(struct stele_groups *groups, struct coord_group *group, struct stele_group_record *record);
/** The same in the transaction of `admission`, unless that is NULL. */
void stele_coord_emit_in(struct stele_groups *groups, struct coord_group *group, struct stele_group_record *record,
                         const struct stele_group_admission *admission);

/* topics.c */

struct coord_topic *stele_coord_topic_find(const struct stele_groups *groups, const char *name);
struct coord_topic *stele_coord_topic_acquire(struct stele_groups *groups, const char *name);
void stele_coord_topic_release(struct stele_groups *groups, struct coord_topic *topic);
/** NULL: no topic in use has that id. */
struct coord_topic *stele_coord_topic_by_id(const struct stele_groups *groups, const struct stele_uuid *id);
/** Follows the step's topics, and schedules a sweep of the groups if any in use has changed. */
void stele_coord_topics_update(struct stele_groups *groups);
/** Adds the topics that nothing refers to, for patterns to match. */
void stele_coord_topics_complete(struct stele_groups *groups);
/** Frees them again. */
void stele_coord_topics_trim(struct stele_groups *groups);
/** "" if the topic was deleted. */
const char *stele_coord_topic_name(const struct stele_groups *groups, const struct stele_uuid *id);
/** Converts a set into the step's arena. */
const struct stele_topic_partitions *stele_coord_response_set(struct stele_groups *groups,
                                                              const struct stele_partition_set *set, size_t *out_count);

/* subscriptions.c */

/** Checks the topics that a heartbeat names. Otherwise sets `error`. */
enum stele_err stele_coord_check_subscription(const struct stele_group_heartbeat_request *request,
                                              struct stele_error *error);
struct coord_subscription *stele_coord_subscription_acquire(struct stele_groups *groups, const char *const *topics,
                                                            size_t topic_count, const char *pattern);
/** NULL is fine. */
void stele_coord_subscription_release(struct stele_groups *groups, struct coord_subscription *subscription);
/** Whether `topics` and `hash` reflect the machine's topics. */
bool stele_coord_subscription_is_current(const struct stele_groups *groups,
                                         const struct coord_subscription *subscription);
/** Matches new topics as far as the step's work and the pacer allow, and updates `hash` once all are matched. `error`,
 * if not NULL, is set if the pattern is invalid or cannot be matched within the limits; the caller must then release
 * the subscription. Otherwise such a topic does not match. */
void stele_coord_subscription_resolve(struct stele_groups *groups, struct coord_subscription *subscription,
                                      struct stele_error *error);

/* history.c */

void stele_coord_history_trim(struct stele_groups *groups, struct coord_group *group, size_t count);
struct coord_rebalance *stele_coord_history_add(struct stele_groups *groups, struct coord_group *group,
                                                const struct stele_epoch_value *value);
/** Completes the durations in the history if the group is stable or empty. */
void stele_coord_note_progress(struct stele_groups *groups, struct coord_group *group);

/* group_table.c */

struct coord_group *stele_coord_group_find(const struct stele_groups *groups, const char *id);
/** Finds a group that must exist. Otherwise sets `error`. */
struct coord_group *stele_coord_group_require(const struct stele_groups *groups, const char *id,
                                              struct stele_error *error);
/** Checks that the group, if it exists, is a share group exactly if `is_share`. Otherwise sets `error`. */
enum stele_err stele_coord_check_share(const struct coord_group *group, bool is_share, struct stele_error *error);
/** Whether another group may be added. Otherwise sets `error`. */
enum stele_err stele_coord_check_room(const struct stele_groups *groups, const char *id, struct stele_error *error);
/** What a response about the group has to wait for. `group` is NULL if there is no such group. */
int64_t stele_coord_group_end(const struct stele_groups *groups, const struct coord_group *group);
/** The same for a response that does not depend on offsets. */
int64_t stele_coord_membership_end(const struct stele_groups *groups, const struct coord_group *group);
void stele_coord_schedule_group_sweep(struct stele_groups *groups, struct coord_group *group, bool with_offsets);
void stele_coord_schedule_sweep(struct stele_groups *groups, bool with_offsets);

/* groups.c */

struct coord_group *stele_coord_group_add(struct stele_groups *groups, const char *id);
/** Emits nothing. */
void stele_coord_group_free(struct stele_groups *groups, struct coord_group *group);
/** During a replay: frees the group if none of its records is in effect. */
void stele_coord_group_free_if_unstored(struct stele_groups *groups, struct coord_group *group);
/** Emits the tombstones of a group without members, and frees it. */
void stele_coord_group_delete(struct stele_groups *groups, struct coord_group *group);
/** Removes the members whose time is up, as the next tick would and within the same limit of work. A step that refuses
 * a group with members calls it before it looks the group up, so that a late tick does not decide its response. */
void stele_coord_expire_members(struct stele_groups *groups, const char *group_id);
/** Starts a rebalance if the topics that the members subscribe to have changed. */
void stele_coord_follow_topics(struct stele_groups *groups, struct coord_group *group);

/* members.c */

struct coord_member *stele_coord_member_find(const struct coord_group *group, const char *id);
struct coord_member *stele_coord_member_by_instance(const struct coord_group *group, const char *instance_id);
/** Finds the sender of a request. Otherwise sets `error`. `group` and `instance_id` may be NULL. */
struct coord_member *stele_coord_member_require(const struct coord_group *group, const char *group_id, const char *id,
                                                const char *instance_id, struct stele_error *error);
struct coord_member *stele_coord_member_add(struct stele_groups *groups, struct coord_group *group, const char *id);
/** Adds a member that joins. A static one takes the place of its predecessor, without a rebalance. */
struct coord_member *stele_coord_member_enter(struct stele_groups *groups, struct coord_group *group, const char *id,
                                              const char *instance_id);
/** Whether a consumer group has room for its members and one that joins. Otherwise sets `error`. */
enum stele_err stele_coord_check_group_size(const struct stele_groups *groups, const struct coord_group *group,
                                            bool is_replacement, struct stele_error *error);
/** Makes a static member findable by its instance id. */
void stele_coord_member_index(struct stele_groups *groups, struct coord_member *member);
/** Takes over the caller's reference. */
void stele_coord_member_subscribe(struct stele_groups *groups, struct coord_member *member,
                                  struct coord_subscription *subscription);
/** Emits nothing and wakes nobody. Its slots must have been released. */
void stele_coord_member_free(struct stele_groups *groups, struct coord_member *member);
/** Releases its partitions, emits its tombstones and frees it. The caller starts a rebalance. */
void stele_coord_member_delete(struct stele_groups *groups, struct coord_member *member);
enum { COORD_LABEL_BYTES = 4 * STELE_GROUP_ID_BYTES_MAX + 32 };
/** Names it for the history, which is read when the member is gone. */
void stele_coord_member_label(const struct coord_member *member, char out_label[COORD_LABEL_BYTES]);
void stele_coord_label(const char *id, const char *instance_id, const char *client_id, const char *host,
                       char out_label[COORD_LABEL_BYTES]);
/** Starts a rebalance because of the member. */
void stele_coord_member_rebalance(struct stele_groups *groups, struct coord_member *member, const char *cause);
/** Deletes it and starts a rebalance. */
void stele_coord_member_remove(struct stele_groups *groups, struct coord_member *member, const char *cause);
/** `type` is MEMBER, TARGET or CURRENT. */
void stele_coord_member_emit(struct stele_groups *groups, struct coord_member *member,
                             enum stele_group_record_type type);
void stele_coord_member_wake(struct stele_groups *groups, struct coord_member *member);
int32_t stele_coord_session_timeout(const struct stele_groups *groups, const struct coord_member *member);
/** Restarts its session. */
void stele_coord_member_touch(struct stele_groups *groups, struct coord_member *member);
/** Ties it to the step's connection. Returns whether that is the connection of its previous heartbeat. */
bool stele_coord_member_connect(struct stele_groups *groups, struct coord_member *member);
void stele_coord_member_disconnect(struct stele_groups *groups, struct coord_member *member);
/** Checks that a request comes from a member, with its current epoch. `group` and `instance_id` may be NULL. */
enum stele_err stele_coord_check_member(const struct coord_group *group, const char *group_id, const char *member_id,
                                        const char *instance_id, int32_t epoch, struct stele_error *error);
/** Checks that a commit comes from a member of a consumer group that owns its partitions. `group` may be NULL. */
enum stele_err stele_coord_admit_member(const struct stele_groups *groups, const struct coord_group *group,
                                        const struct stele_offset_commit_request *request, struct stele_error *error);

/* ownership.c */

/** Enters a replayed member's partitions. False: another member has one of them, and nothing was entered. */
bool stele_coord_claim_stored(struct stele_groups *groups, struct coord_member *member);
/** Adds those of `set` that have no owner to what the member owns. Emits nothing. */
void stele_coord_take(struct stele_groups *groups, struct coord_member *member, const struct stele_partition_set *set);
/** Whether the member may consume the partition now. */
bool stele_coord_owns(const struct coord_member *member, const struct stele_set_item *item);
/** Whether it has something to give up, or a partition of its target has become free. */
bool stele_coord_can_progress(const struct coord_member *member);
/** Whether it has partitions to give up, and has reported owning none of them. */
bool stele_coord_reports_revoked(const struct coord_member *member);
/** Gives up everything that it owns or is to own. Emits nothing. */
void stele_coord_release_all(struct stele_groups *groups, struct coord_member *member);
/** Replaces its target, and emits it. */
void stele_coord_set_target(struct stele_groups *groups, struct coord_member *member,
                            const struct stele_partition_set *target);
/** For a member that consumes nothing: it gives up at once whatever is not in its target. Emits nothing. */
void stele_coord_shed(struct stele_groups *groups, struct coord_member *member);
/** Moves a member that has sent `sent_epoch` one step toward its target. `has_revoked`: it no longer owns anything in
 * `revoking`. Emits the change, and returns whether there was one. */
bool stele_coord_reconcile(struct stele_groups *groups, struct coord_member *member, int32_t sent_epoch,
                           bool has_revoked);

/* rebalance.c */

/** The assignor that most members ask for. */
enum stele_assignor stele_coord_assignor(const struct coord_group *group);
void stele_coord_emit_assignment_epoch(struct stele_groups *groups, struct coord_group *group);
/** Raises the group epoch and schedules the assignor. */
void stele_coord_rebalance(struct stele_groups *groups, struct coord_group *group, const char *cause,
                           const char *detail);
/** Runs the assignor if the target assignment is out of date, or schedules it if it ran too recently. */
void stele_coord_assign(struct stele_groups *groups, struct coord_group *group);

/* offsets.c */

struct coord_offset *stele_coord_offset_find(const struct stele_groups *groups, const struct coord_group *group,
                                             const char *topic, int32_t partition);
/** Emits nothing. */
void stele_coord_offset_put(struct stele_groups *groups, struct coord_group *group, const char *topic,
                            int32_t partition, const struct stele_offset_value *value);
/** Frees the committed and the pending offsets of a partition. Emits nothing. `topic` may be NULL. */
void stele_coord_offsets_free(struct stele_groups *groups, struct coord_group *group, const struct coord_topic *topic,
                              int32_t partition);
/** Emits the partition's tombstone, and frees them. */
void stele_coord_offsets_delete(struct stele_groups *groups, struct coord_group *group, const struct coord_topic *topic,
                                int32_t partition);
/** The body of a step that commits. `admission` is NULL outside a transaction. Returns the step's `wait_offset`. */
int64_t stele_coord_commit(struct stele_groups *groups, const struct stele_offset_commit_request *request,
                           const struct stele_group_admission *admission,
                           struct stele_offset_commit_response *out_response);
/** Checks that the group may have one more offset. Otherwise sets `error`. */
enum stele_err stele_coord_check_new_offset(struct stele_groups *groups, struct coord_group *group, const char *topic,
                                            int32_t partition, struct stele_error *error);
/** How many partitions the topic had when the share group got its first offset for it, or else how many it has. */
int64_t stele_coord_first_partitions(const struct stele_groups *groups, const struct coord_group *group,
                                     const struct stele_metadata_topic *topic);
/** Makes a share group start at 0 in the partitions that its members' topics have got after `seen_seq`, with one offset
 * for each topic in which it has none. After a load, every topic counts as created after `seen_seq`. */
void stele_coord_start_new_partitions(struct stele_groups *groups, struct coord_group *group, uint64_t seen_seq);
/** Whether its topic is known to have been deleted. */
bool stele_coord_value_is_orphan(const struct stele_groups *groups, const struct coord_topic *topic,
                                 const struct stele_offset_value *value);
bool stele_coord_offset_is_orphan(const struct stele_groups *groups, const struct coord_offset *offset);
/** Borrows the strings. */
struct stele_group_offset stele_coord_offset_entry(const struct coord_offset *offset);
/** Deletes orphaned and expired offsets, and then the group if nothing is left of it. */
void stele_coord_sweep_offsets(struct stele_groups *groups, struct coord_group *group);

/* protocols.c */

/** What a member with these protocols counts toward STELE_CLASSIC_BYTES_MAX, besides its ids. */
size_t stele_classic_protocol_bytes(const struct kafka_join_group_request_protocols *protocols, size_t count);
/** Replaces a member's protocols; a repeated name is skipped. Returns whether they differ. */
bool stele_classic_set_choices(struct stele_groups *groups, struct coord_group *group, struct classic_choices *choices,
                               const struct kafka_join_group_request_protocols *protocols, size_t count);
void stele_classic_free_choices(struct stele_groups *groups, struct coord_group *group,
                                struct classic_choices *choices);
/** NULL: the member does not support that protocol. */
const struct classic_choice *stele_classic_find_choice(const struct classic_choices *choices, const char *name);
/** Whether every classic member supports one of the protocols. */
bool stele_classic_is_compatible(const struct coord_group *group,
                                 const struct kafka_join_group_request_protocols *protocols, size_t count);

/* consumer_store.c: operations of stele_consumer_group_type */

void stele_consumer_replay(struct stele_groups *groups, struct coord_group *group, struct stele_group_record *record,
                           int64_t timestamp_ms);
void stele_consumer_restore(struct stele_groups *groups, struct coord_group *group);
void stele_consumer_clear(struct stele_groups *groups, struct coord_group *group);
void stele_consumer_erase(struct stele_groups *groups, struct coord_group *group);

#endif
