/* JoinGroup in a classic group. */
#include "base/guard.h"
#include "coordinator/state/admission.h"
#include "coordinator/state/classic_state.h"

enum { SKIP_ASSIGNMENT_VERSION = 9, PENDING_MAX = 10000 };

struct join {
    struct stele_groups *groups;
    const struct kafka_join_group_request *request;
    struct kafka_join_group_response *response;
    int16_t version;
    struct coord_group *group;
    struct classic_member *member;  /* the sender, or the static member that it replaces; NULL: it is new */
    struct classic_member *pending; /* the sender, if it was given its id before */
    bool needs_member_id;
    const char *new_id;
};

static enum stele_err check_room(const struct join *join)
{
    const struct coord_classic *classic = join->group != NULL ? join->group->classic : NULL;
    struct stele_error error;
    size_t bytes = stele_classic_protocol_bytes(join->request->protocols, join->request->protocols_count);
    if (classic != NULL)
        bytes += join->group->classic_bytes - (join->member != NULL ? join->member->choices.bytes : 0);
    bool is_full = bytes > STELE_CLASSIC_BYTES_MAX;
    if (classic != NULL && join->member == NULL)
        is_full = is_full || (int64_t)HASH_COUNT(classic->members) >= join->groups->config.classic_members_max ||
                  (join->needs_member_id && HASH_COUNT(classic->pending) >= PENDING_MAX);
    if (is_full)
        return STELE_GROUP_MAX_SIZE_REACHED;
    return join->group == NULL ? stele_coord_check_room(join->groups, join->request->group_id, &error) : STELE_OK;
}

/** Finds the member and decides whether to accept the request. Changes nothing. */
static enum stele_err admit(struct join *join)
{
    const struct kafka_join_group_request *request = join->request;
    const struct coord_group *group = join->group;
    enum stele_err err = STELE_OK;
    if (group != NULL && group->classic != NULL && group->classic->members != NULL &&
        (!coord_text_equal(group->classic->protocol_type, request->protocol_type) ||
         !stele_classic_is_compatible(group, request->protocols, request->protocols_count)))
        return STELE_INCONSISTENT_GROUP_PROTOCOL;
    if (request->group_instance_id == NULL)
        join->pending = stele_classic_find_pending(group, request->member_id);
    if (request->member_id[0] == 0)
        join->member = stele_classic_find_instance(group, request->group_instance_id);
    else if (join->pending == NULL)
        err = stele_classic_require(group, request->member_id, request->group_instance_id, &join->member);
    return err != STELE_OK ? err : check_room(join);
}

/** Takes over what the request says about the member. Returns whether its protocols have changed. */
static bool update_member(struct join *join)
{
    const struct kafka_join_group_request *request = join->request;
    struct stele_groups *groups = join->groups;
    struct classic_member *member = join->member;
    member->session_timeout_ms = request->session_timeout_ms;
    member->rebalance_timeout_ms =
        request->rebalance_timeout_ms >= 0 ? request->rebalance_timeout_ms : request->session_timeout_ms;
    stele_coord_set_label(groups, &member->client_id, coord_text(groups->step->client_id));
    stele_coord_set_label(groups, &member->client_host, coord_text(groups->step->client_host));
    return stele_classic_set_choices(groups, member->group, &member->choices, request->protocols,
                                     request->protocols_count);
}

static void await_generation(struct join *join, const char *cause)
{
    struct classic_member *member = join->member;
    struct coord_classic *classic = join->group->classic;
    stele_classic_prepare(join->groups, classic, cause, member);
    classic->joining_count += !member->is_joining;
    member->is_joining = true;
    stele_classic_hold(join->groups, member, join->response);
    stele_classic_advance(join->groups, classic);
}

static void require_member_id(struct join *join)
{
    struct classic_member *pending = stele_classic_add(join->groups, join->group, join->new_id, NULL, true);
    if (pending == NULL)
        return;
    pending->session_timeout_ms = join->request->session_timeout_ms;
    stele_classic_touch(join->groups, pending);
    join->response->error_code = STELE_MEMBER_ID_REQUIRED;
    join->response->member_id = stele_coord_response_text(join->groups, join->new_id);
}

static void add_member(struct join *join)
{
    const struct kafka_join_group_request *request = join->request;
    struct coord_classic *classic = join->group->classic;
    if (join->pending != NULL)
        stele_classic_member_free(join->groups, join->pending);
    stele_coord_set_text(join->groups, &classic->protocol_type, request->protocol_type);
    join->member =
        stele_classic_add(join->groups, join->group, request->member_id[0] != 0 ? request->member_id : join->new_id,
                          request->group_instance_id, false);
    if (join->member == NULL)
        return;
    join->member->is_new = true;
    classic->has_grown = true;
    update_member(join);
    await_generation(join, "member joined");
}

/** In a stable group, a static member that has restarted gets its assignment back without a rebalance. */
static void replace_member(struct join *join)
{
    struct stele_groups *groups = join->groups;
    struct coord_classic *classic = join->group->classic;
    struct classic_member *member = join->member;
    const char *old_id = stele_coord_response_text(groups, member->id);
    stele_classic_respond(groups, member, STELE_FENCED_INSTANCE_ID);
    stele_classic_rename(groups, member, join->new_id);
    if (coord_has_failed(groups))
        return;
    update_member(join);
    if (classic->state != STELE_GROUP_STABLE || !coord_text_equal(stele_classic_vote(classic), classic->protocol)) {
        await_generation(join, "static member rejoined");
        return;
    }
    if (STELE_GUARD(65))
        stele_classic_emit(groups, classic);
    stele_classic_touch(groups, member);
    /* A leader would compute an assignment that nobody gets. One that cannot be told to skip that must not know that
     * it leads. */
    bool is_leader = member == classic->leader, can_skip = join->version >= SKIP_ASSIGNMENT_VERSION;
    stele_classic_fill_join(groups, member, is_leader && can_skip, groups->step->arena, join->response);
    join->response->skip_assignment = is_leader && can_skip;
    if (is_leader && !can_skip)
        join->response->leader = old_id;
}

/** A member that only missed a response gets it again. The leader rejoins to assign anew, as when a topic grows. */
static void rejoin(struct join *join)
{
    const struct coord_classic *classic = join->group->classic;
    bool is_leader = join->member == classic->leader;
    if (update_member(join)) {
        await_generation(join, "subscription changed");
    } else if (classic->state == STELE_GROUP_PREPARING_REBALANCE ||
               (classic->state == STELE_GROUP_STABLE && is_leader)) {
        await_generation(join, "leader rejoined");
    } else {
        stele_classic_touch(join->groups, join->member);
        stele_classic_fill_join(join->groups, join->member, is_leader, join->groups->step->arena, join->response);
    }
}

static void serve(struct join *join)
{
    if (join->group == NULL)
        join->group = stele_coord_group_add(join->groups, join->request->group_id);
    if (join->group == NULL || stele_classic_adopt(join->groups, join->group) == NULL)
        return;
    if (join->needs_member_id)
        require_member_id(join);
    else if (join->member == NULL)
        add_member(join);
    else if (join->request->member_id[0] == 0)
        replace_member(join);
    else
        rejoin(join);
}

enum stele_err stele_classic_join(struct stele_groups *groups, struct coord_group *group,
                                  const struct coord_join *given)
{
    struct join join = {.groups = groups,
                        .request = given->request,
                        .response = given->response,
                        .version = given->version,
                        .group = group,
                        .needs_member_id = given->needs_member_id,
                        .new_id = given->new_id};
    enum stele_err err = admit(&join);
    if (err == STELE_OK)
        err = stele_coord_admit_classic_join(groups, group, join.request,
                                             join.member != NULL ? &join.member->choices : NULL, join.pending != NULL);
    if (err == STELE_OK)
        serve(&join);
    return err;
}
