/* Converting a group with members from one type to the other. */
#include "coordinator/members/migration.h"

#include "base/guard.h"
#include "base/sort.h"
#include "coordinator/state/classic_state.h"

/** A conversion's records must fit into one step. The rest is left for the rebalance that follows. */
enum { CONVERSION_BYTES_MAX = 24 << 20, RECORD_BYTES = 64, RECORDS_PER_MEMBER = 4 };

/** At least what the conversion of a member emits, besides its metadata and its partitions. */
static size_t conversion_bytes(const struct coord_group *group, const char *id, const char *instance_id,
                               const char *client_id, const char *client_host)
{
    return RECORDS_PER_MEMBER * (RECORD_BYTES + strlen(group->id) + strlen(id)) + strlen(coord_text(instance_id)) +
           strlen(coord_text(client_id)) + strlen(coord_text(client_host));
}

static struct kafka_bytes assignment_of(const struct classic_member *member)
{
    return (struct kafka_bytes){member->assignment, member->assignment_bytes};
}

/** Members of these assignors do not read the user data that some clients put into an assignment. */
static bool is_standard_assignor(const char *name)
{
    static const char *const names[] = {"range", "roundrobin", "sticky", "cooperative-sticky"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(names); i++)
        if (coord_text_equal(names[i], name))
            return true;
    return false;
}

/** Why the members cannot be converted, or NULL. */
static const char *check_members(const struct coord_classic *classic)
{
    enum { STORED_BYTES_PER_BYTE = 5 }; /* a partition is in a target and an assignment, under its topic's id */
    size_t bytes = 0;
    for (const struct classic_member *member = classic->members; member != NULL; member = member->hh.next) {
        struct stele_classic_subscription subscription;
        struct stele_classic_assignment assignment;
        if (!stele_mixed_read_subscription(member->choices.items[0].metadata, &subscription) ||
            !stele_classic_assignment_read(assignment_of(member), &assignment))
            return "a member's subscription or assignment is malformed or too large";
        if (assignment.has_user_data && !is_standard_assignor(classic->protocol))
            return "its assignor is a custom one, whose user data would be lost";
        bytes +=
            conversion_bytes(classic->group, member->id, member->instance_id, member->client_id, member->client_host) +
            2 * member->choices.bytes +
            STORED_BYTES_PER_BYTE * (member->assignment_bytes + subscription.owned.partition_count * sizeof(int32_t));
    }
    return bytes > CONVERSION_BYTES_MAX ? "its members' subscriptions and assignments are too large" : NULL;
}

static const char *check_upgrade(const struct stele_groups *groups, const struct coord_classic *classic)
{
    if (!coord_text_equal(classic->protocol_type, STELE_CONSUMER_PROTOCOL_TYPE))
        return "its protocol type is not \"consumer\"";
    if (groups->step->has_old_nodes)
        return "the cluster is below feature level 6 (`stele cluster level`)";
    if (!groups->step->policy.may_upgrade)
        return "group.consumer.migration.policy does not allow an upgrade";
    return check_members(classic);
}

enum stele_err stele_migration_admit_upgrade(struct stele_groups *groups, const struct coord_group *group,
                                             const struct stele_group_heartbeat_request *request,
                                             struct stele_error *error)
{
    if (group->classic->members == NULL)
        return STELE_OK;
    const char *obstacle = check_upgrade(groups, group->classic);
    if (obstacle != NULL)
        return stele_error_set(error, STELE_GROUP_ID_NOT_FOUND,
                               "group %s has members of Kafka's classic protocol and cannot change its protocol, "
                               "because %s; stop those members first, or use another group",
                               group->id, obstacle);
    if (stele_classic_find(group, request->member_id) != NULL)
        return stele_error_set(error, STELE_UNKNOWN_MEMBER_ID,
                               "member %s of group %s uses the classic protocol; use a new member id",
                               request->member_id, group->id);
    return stele_coord_check_group_size(groups, group, stele_classic_find_instance(group, request->instance_id) != NULL,
                                        error);
}

#define MOVE(to, from, field) ((to)->field = (from)->field, memset(&(from)->field, 0, sizeof(from)->field))

/** The new member owns its last assignment, which is also its target. */
static void upgrade_member(struct stele_groups *groups, struct classic_member *old)
{
    struct coord_member *member = stele_coord_member_enter(groups, old->group, old->id, old->instance_id);
    if (member == NULL)
        return;
    member->epoch = member->previous_epoch = old->group->epoch;
    member->session_timeout_ms = (int32_t)stele_max_i64(old->session_timeout_ms, 1); /* a record may hold anything */
    member->rebalance_timeout_ms =
        old->rebalance_timeout_ms > 0 ? old->rebalance_timeout_ms : member->session_timeout_ms;
    MOVE(member, old, client_id);
    MOVE(member, old, client_host);
    MOVE(member, old, choices);
    stele_mixed_take_subscription(groups, member);
    if (coord_has_failed(groups))
        return;
    stele_coord_member_emit(groups, member, STELE_GROUP_RECORD_MEMBER);

    struct stele_classic_assignment assignment;
    stele_classic_assignment_read(assignment_of(old), &assignment);
    struct stele_partition_set assigned = stele_mixed_read_partitions(groups, assignment.topics);
    if (STELE_GUARD(80))
        stele_coord_take(groups, member, &assigned);
    stele_mem_free(groups->mem, assigned.items);
    stele_coord_set_target(groups, member, &member->assigned);
}

struct report {
    struct coord_member *member;
    int32_t generation;
};

static int compare_reports(const void *left, const void *right)
{
    const struct report *a = left, *b = right;
    if (a->generation != b->generation)
        return a->generation > b->generation ? -1 : 1;
    return strcmp(a->member->id, b->member->id);
}

/** A report that contradicts an assignment, or the report of a later generation, is out of date. */
static void take_reports(struct stele_groups *groups, struct coord_group *group)
{
    struct report *reports =
        stele_coord_arena_alloc(groups, &groups->scratch, HASH_COUNT(group->members), sizeof *reports);
    if (coord_has_failed(groups))
        return;
    size_t count = 0;
    for (struct coord_member *member = group->members; member != NULL; member = member->hh.next) {
        struct stele_classic_subscription subscription;
        stele_classic_subscription_read(member->choices.items[0].metadata, &subscription);
        reports[count++] = (struct report){member, subscription.generation};
    }
    stele_sort(reports, count, sizeof *reports, compare_reports);
    for (size_t i = 0; i < count; i++)
        stele_coord_take(groups, reports[i].member, &reports[i].member->reported);
}

void stele_migration_upgrade(struct stele_groups *groups, struct coord_group *group)
{
    struct coord_classic *classic = group->classic;
    stele_classic_emit_tombstones(groups, group);
    for (struct classic_member *old = classic->members; old != NULL && !coord_has_failed(groups); old = old->hh.next) {
        /* A member that has been in no generation owns nothing and may not know its id. It joins anew. */
        if (!old->is_new) {
            group->epoch = group->assignment_epoch = (int32_t)stele_max_i64(classic->generation, 1);
            upgrade_member(groups, old);
        }
        stele_classic_respond(groups, old, STELE_REBALANCE_IN_PROGRESS);
    }
    if (STELE_GUARD(81))
        take_reports(groups, group);
    for (struct coord_member *member = group->members; member != NULL && !coord_has_failed(groups);
         member = member->hh.next) {
        stele_coord_member_emit(groups, member, STELE_GROUP_RECORD_CURRENT);
        stele_coord_member_touch(groups, member);
    }
    if (group->members != NULL)
        stele_coord_emit_assignment_epoch(groups, group);
    stele_classic_clear(groups, group);
    stele_coord_history_trim(groups, group, 0);
}

/** The generation must not be below an epoch that a member has had, and the last epoch may have reached no member. */
static bool can_downgrade(const struct stele_groups *groups, const struct coord_group *group)
{
    if (group->members == NULL || group->classic_count < HASH_COUNT(group->members) ||
        !groups->step->policy.may_downgrade || (int64_t)group->classic_count > groups->config.classic_members_max)
        return false;
    for (const struct coord_member *member = group->members; member != NULL; member = member->hh.next)
        if ((member->epoch != group->members->epoch && STELE_GUARD(84)) || member->epoch < group->epoch - 1 ||
            stele_mixed_has_stale_report(member))
            return false;
    return true;
}

/** Encodes what each member owns, in the scratch arena. NULL: that is too much. */
static struct kafka_bytes *write_assignments(struct stele_groups *groups, const struct coord_group *group)
{
    struct kafka_bytes *all = stele_coord_arena_alloc(groups, &groups->scratch, group->classic_count, sizeof *all);
    size_t count = 0, assignment_bytes = 0, other_bytes = group->classic_bytes;
    for (const struct coord_member *member = group->members; member != NULL; member = member->hh.next) {
        const struct stele_partition_set *assigned = &member->assigned, *revoking = &member->revoking;
        struct stele_partition_set owned = {.count = assigned->count + revoking->count};
        owned.items = stele_coord_arena_alloc(groups, &groups->scratch, owned.count, sizeof *owned.items);
        if (coord_has_failed(groups))
            return NULL;
        for (size_t i = 0; i < owned.count; i++)
            owned.items[i] = i < assigned->count ? assigned->items[i] : revoking->items[i - assigned->count];
        stele_partition_set_normalize(&owned);
        all[count] = stele_mixed_write_assignment(groups, member, &owned, false, &groups->scratch);
        assignment_bytes += all[count++].count;
        other_bytes += conversion_bytes(group, member->id, member->instance_id, member->client_id, member->client_host);
    }
    return assignment_bytes <= STELE_CLASSIC_BYTES_MAX && assignment_bytes + other_bytes <= CONVERSION_BYTES_MAX ? all
                                                                                                                 : NULL;
}

static void downgrade_member(struct stele_groups *groups, struct coord_member *old, struct kafka_bytes assignment)
{
    struct classic_member *member = stele_classic_add(groups, old->group, old->id, old->instance_id, false);
    if (member == NULL)
        return;
    member->session_timeout_ms = old->session_timeout_ms;
    member->rebalance_timeout_ms = old->rebalance_timeout_ms;
    MOVE(member, old, client_id);
    MOVE(member, old, client_host);
    MOVE(member, old, choices);
    stele_classic_set_assignment(groups, member, assignment);
    stele_classic_touch(groups, member);
    stele_coord_member_delete(groups, old);
}

bool stele_migration_downgrade(struct stele_groups *groups, struct coord_group *group)
{
    if (coord_has_failed(groups) || !can_downgrade(groups, group))
        return false;
    const struct kafka_bytes *assignments = write_assignments(groups, group);
    struct coord_classic *classic = assignments != NULL ? stele_classic_new(groups, group) : NULL;
    if (classic == NULL)
        return false;
    classic->generation = group->members->epoch;
    classic->state = STELE_GROUP_STABLE;
    while (group->members != NULL && !coord_has_failed(groups))
        downgrade_member(groups, group->members, *assignments++);
    if (coord_has_failed(groups))
        return true;
    stele_consumer_erase(groups, group);
    stele_coord_set_text(groups, &classic->protocol_type, STELE_CONSUMER_PROTOCOL_TYPE);
    stele_coord_set_text(groups, &classic->protocol, stele_classic_vote(classic));
    stele_classic_prepare(groups, classic, COORD_PROTOCOL_CHANGED, NULL);
    stele_classic_emit(groups, classic);
    return true;
}
