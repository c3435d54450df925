/* What a member of a classic group sends once it has joined: SyncGroup, Heartbeat, LeaveGroup and commits. */
#include "base/guard.h"
#include "coordinator/state/admission.h"
#include "coordinator/state/classic_state.h"

static enum stele_err check_sync(const struct coord_group *group, const struct kafka_sync_group_request *request,
                                 struct classic_member **out_member)
{
    enum stele_err err = stele_classic_require(group, request->member_id, request->group_instance_id, out_member);
    if (err != STELE_OK)
        return err;
    const struct coord_classic *classic = group->classic;
    if (request->generation_id != classic->generation && STELE_GUARD(64))
        return STELE_ILLEGAL_GENERATION;
    if ((request->protocol_type != NULL && !coord_text_equal(request->protocol_type, classic->protocol_type)) ||
        (request->protocol_name != NULL && !coord_text_equal(request->protocol_name, classic->protocol)))
        return STELE_INCONSISTENT_GROUP_PROTOCOL;
    if (classic->state == STELE_GROUP_PREPARING_REBALANCE)
        return STELE_REBALANCE_IN_PROGRESS;
    size_t bytes = 0;
    for (size_t i = 0; i < request->assignments_count; i++)
        bytes += request->assignments[i].assignment.count;
    return bytes > STELE_CLASSIC_BYTES_MAX ? STELE_GROUP_MAX_SIZE_REACHED : STELE_OK;
}

/** A member that the leader leaves out gets an empty assignment. */
static void take_assignments(struct stele_groups *groups, struct coord_classic *classic,
                             const struct kafka_sync_group_request *request)
{
    for (struct classic_member *member = classic->members; member != NULL; member = member->hh.next)
        stele_classic_set_assignment(groups, member, (struct kafka_bytes){0});
    for (size_t i = 0; i < request->assignments_count; i++) {
        struct classic_member *member = stele_classic_find(classic->group, request->assignments[i].member_id);
        if (member != NULL)
            stele_classic_set_assignment(groups, member, request->assignments[i].assignment);
    }
}

static void sync_member(struct stele_groups *groups, struct classic_member *member,
                        const struct kafka_sync_group_request *request, struct kafka_sync_group_response *response)
{
    struct coord_classic *classic = member->group->classic;
    classic->owed_sync_count -= member->owes_sync;
    member->owes_sync = false;
    if (classic->owed_sync_count == 0)
        stele_coord_timer_set(&classic->timer, INT64_MAX);
    if (classic->state == STELE_GROUP_COMPLETING_REBALANCE && (member == classic->leader || !STELE_GUARD(76))) {
        take_assignments(groups, classic, request);
        stele_classic_stabilize(groups, classic);
    }
    if (classic->state == STELE_GROUP_STABLE) {
        stele_classic_touch(groups, member);
        stele_classic_fill_sync(groups, member, groups->step->arena, response);
    } else {
        member->is_syncing = true;
        stele_classic_hold(groups, member, response);
    }
}

enum stele_err stele_classic_sync(struct stele_groups *groups, struct coord_group *group,
                                  const struct kafka_sync_group_request *request,
                                  struct kafka_sync_group_response *response)
{
    struct classic_member *member;
    enum stele_err err = check_sync(group, request, &member);
    if (err == STELE_OK && member == group->classic->leader && group->classic->state != STELE_GROUP_STABLE)
        err = stele_coord_admit_assignments(groups, group, request);
    if (err == STELE_OK)
        sync_member(groups, member, request, response);
    return err;
}

enum stele_err stele_classic_heartbeat(struct stele_groups *groups, struct coord_group *group,
                                       const struct kafka_heartbeat_request *request)
{
    struct classic_member *member;
    enum stele_err err = stele_classic_require(group, request->member_id, request->group_instance_id, &member);
    if (err != STELE_OK)
        return err;
    if (request->generation_id != group->classic->generation && STELE_GUARD(71))
        return STELE_ILLEGAL_GENERATION;
    stele_classic_touch(groups, member);
    return group->classic->state == STELE_GROUP_PREPARING_REBALANCE ? STELE_REBALANCE_IN_PROGRESS : STELE_OK;
}

/* An administrator names a static member by its instance id alone. */
enum stele_err stele_classic_leave(struct stele_groups *groups, struct coord_group *group,
                                   const struct kafka_leave_group_request_members *who)
{
    bool is_admin = who->member_id[0] == 0;
    struct classic_member *member = is_admin ? stele_classic_find_instance(group, who->group_instance_id)
                                             : stele_classic_find_pending(group, who->member_id);
    enum stele_err err =
        member != NULL ? STELE_OK : stele_classic_require(group, who->member_id, who->group_instance_id, &member);
    if (err == STELE_OK)
        stele_classic_remove(groups, member, is_admin ? "member removed" : "member left");
    return err;
}

void stele_classic_end_leaving(struct stele_groups *groups, struct coord_group *group)
{
    if (group != NULL && group->classic != NULL)
        stele_classic_advance(groups, group->classic);
}

enum stele_err stele_classic_admit_commit(struct stele_groups *groups, const struct coord_group *group,
                                          const struct stele_offset_commit_request *request, struct stele_error *error)
{
    const struct coord_classic *classic = group->classic;
    struct classic_member *member;
    enum stele_err err = stele_classic_require(group, request->member_id, request->instance_id, &member);
    if (err == STELE_OK && request->member_epoch != classic->generation && STELE_GUARD(61))
        err = STELE_ILLEGAL_GENERATION;
    if (err == STELE_OK && classic->state == STELE_GROUP_COMPLETING_REBALANCE && STELE_GUARD(70))
        err = STELE_REBALANCE_IN_PROGRESS;
    if (err != STELE_OK)
        return stele_error_set(error, err, "member %.255s cannot commit for group %s: %s; rejoin the group",
                               coord_text(request->member_id), group->id, stele_err_text(err));
    stele_classic_touch(groups, member);
    return STELE_OK;
}
