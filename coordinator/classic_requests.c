/* What a classic member sends once it has joined: SyncGroup, Heartbeat, LeaveGroup and commits. */
#include "base/guard.h"
#include "coordinator/classic_state.h"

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

enum stele_err stele_groups_sync(struct stele_groups *groups, struct stele_group_step *step,
                                 const struct kafka_sync_group_request *request,
                                 struct kafka_sync_group_response *out_response)
{
    *out_response = (struct kafka_sync_group_response){.error_code = STELE_NOT_COORDINATOR};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    const struct coord_group *group = stele_coord_group_find(groups, request->group_id);
    struct classic_member *member;
    enum stele_err err = check_sync(group, request, &member);
    if (err == STELE_OK)
        sync_member(groups, member, request, out_response);
    else
        out_response->error_code = (int16_t)err;
    return stele_coord_end(groups, stele_coord_membership_end(groups, group));
}

enum stele_err stele_groups_classic_heartbeat(struct stele_groups *groups, struct stele_group_step *step,
                                              const struct kafka_heartbeat_request *request,
                                              struct kafka_heartbeat_response *out_response)
{
    *out_response = (struct kafka_heartbeat_response){0};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    const struct coord_group *group = stele_coord_group_find(groups, request->group_id);
    struct classic_member *member;
    enum stele_err err = stele_classic_require(group, request->member_id, request->group_instance_id, &member);
    if (err == STELE_OK && request->generation_id != group->classic->generation && STELE_GUARD(71)) {
        err = STELE_ILLEGAL_GENERATION;
    } else if (err == STELE_OK) {
        stele_classic_touch(groups, member);
        if (group->classic->state == STELE_GROUP_PREPARING_REBALANCE)
            err = STELE_REBALANCE_IN_PROGRESS;
    }
    out_response->error_code = (int16_t)err;
    return stele_coord_end(groups, stele_coord_membership_end(groups, group));
}

/* An administrator names a static member by its instance id alone. */

static enum stele_err leave_classic(struct stele_groups *groups, const struct coord_group *group,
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

static enum stele_err leave_consumer(struct stele_groups *groups, const struct coord_group *group,
                                     const struct kafka_leave_group_request_members *who)
{
    struct stele_error error;
    struct coord_member *member =
        who->member_id[0] == 0 ? stele_coord_member_by_instance(group, who->group_instance_id) : NULL;
    if (member == NULL)
        member = stele_coord_member_require(group, group->id, who->member_id, who->group_instance_id, &error);
    if (member == NULL)
        return error.err;
    stele_coord_member_remove(groups, member, "member removed");
    return STELE_OK;
}

enum stele_err stele_groups_leave(struct stele_groups *groups, struct stele_group_step *step,
                                  const struct kafka_leave_group_request *request,
                                  struct kafka_leave_group_response *out_response)
{
    *out_response = (struct kafka_leave_group_response){0};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    struct coord_group *group = stele_coord_group_find(groups, request->group_id);
    out_response->members =
        stele_coord_arena_alloc(groups, step->arena, request->members_count, sizeof *out_response->members);
    for (size_t i = 0; i < request->members_count && !coord_has_failed(groups); i++) {
        const struct kafka_leave_group_request_members *who = &request->members[i];
        enum stele_err err = group != NULL && group->members != NULL ? leave_consumer(groups, group, who)
                                                                     : leave_classic(groups, group, who);
        out_response->members[out_response->members_count++] =
            (struct kafka_leave_group_response_members){who->member_id, who->group_instance_id, (int16_t)err};
    }
    if (group != NULL && group->classic != NULL)
        stele_classic_advance(groups, group->classic);
    return stele_coord_end(groups, stele_coord_membership_end(groups, group));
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
