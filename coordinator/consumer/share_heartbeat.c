/* ShareGroupHeartbeat. The assignment is a formula, and is not stored. Sort the M members that subscribe to a topic of
 * P partitions. With P >= M, partition j goes to member j mod M. Otherwise member i gets partition i mod P. Each topic
 * starts at another member.
 *
 * Nothing is revoked. So that no partition is left without a member, each keeps what it had until all have been told of
 * the group epoch. */
#include "base/guard.h"
#include "coordinator/state/admission.h"

/* For a member that waits for a topic, and whose heartbeats are not held. */
enum { UNSETTLED_HEARTBEAT_MS = 1000 };

struct heartbeat {
    struct stele_groups *groups;
    const struct stele_group_heartbeat_request *request;
    struct coord_group *group;
    struct coord_member *member;             /* NULL: it is new */
    struct coord_subscription *subscription; /* from the request, until the member has it */
    struct stele_error error;
};

/** A member's place among the subscribers of one topic. */
struct place {
    size_t rank, count;
};

static enum stele_err check_request(const struct stele_group_heartbeat_request *request, struct stele_error *error)
{
    const enum stele_err invalid = STELE_INVALID_REQUEST;
    if (stele_group_id_check(request->group_id, error) != STELE_OK ||
        stele_coord_check_id("member id", request->member_id, invalid, error) != STELE_OK ||
        (coord_text(request->rack)[0] != 0 && stele_coord_check_id("rack", request->rack, invalid, error) != STELE_OK))
        return error->err;
    if (request->instance_id != NULL || coord_text(request->pattern)[0] != 0)
        return stele_error_set(error, invalid, "a member of a share group has no group.instance.id and no pattern");
    if (request->member_epoch < STELE_EPOCH_LEAVE)
        return stele_error_set(error, invalid, "member epoch %d is not valid; join with epoch 0",
                               request->member_epoch);
    if (request->member_epoch == STELE_EPOCH_JOIN && (!request->has_subscription || request->topic_count == 0))
        return stele_error_set(error, invalid, "a member that joins a share group must name its topics");
    return request->has_subscription ? stele_coord_check_subscription(request, error) : STELE_OK;
}

static enum stele_err admit_member(struct heartbeat *heartbeat)
{
    const struct stele_group_heartbeat_request *request = heartbeat->request;
    const struct coord_group *group = heartbeat->group;
    const int32_t members_max = heartbeat->groups->step->members_max;
    struct stele_error *error = &heartbeat->error;
    const struct coord_member *member = heartbeat->member = stele_coord_member_find(group, request->member_id);
    if (member == NULL && request->member_epoch != STELE_EPOCH_JOIN)
        return stele_error_set(error, STELE_UNKNOWN_MEMBER_ID,
                               "share group %s has no member %s: it has left or timed out; join again",
                               request->group_id, request->member_id);
    if (member != NULL && request->member_epoch > member->epoch)
        return stele_error_set(error, STELE_FENCED_MEMBER_EPOCH,
                               "member %s of share group %s sent epoch %d but has epoch %d; join again", member->id,
                               group->id, request->member_epoch, member->epoch);
    if (group == NULL)
        return stele_coord_check_room(heartbeat->groups, request->group_id, error);
    if (member == NULL && (int64_t)HASH_COUNT(group->members) >= members_max)
        return stele_error_set(error, STELE_GROUP_MAX_SIZE_REACHED,
                               "share group %s has reached the limit of %d members; stop some or raise "
                               "group.share.max.size",
                               group->id, members_max);
    return STELE_OK;
}

/** Decides whether to accept the heartbeat. Changes nothing. */
static bool admit(struct heartbeat *heartbeat)
{
    const struct stele_group_heartbeat_request *request = heartbeat->request;
    struct stele_groups *groups = heartbeat->groups;
    struct stele_partition_set owned = {0};
    if (check_request(request, &heartbeat->error) != STELE_OK ||
        stele_coord_check_share(heartbeat->group, true, &heartbeat->error) != STELE_OK ||
        admit_member(heartbeat) != STELE_OK)
        return false;
    if (!request->has_subscription || request->member_epoch < 0)
        return true;
    heartbeat->subscription = stele_coord_subscription_acquire(groups, request->topics, request->topic_count, "");
    if (heartbeat->subscription == NULL || coord_has_failed(groups))
        return false;
    stele_coord_subscription_resolve(groups, heartbeat->subscription, NULL);
    return stele_coord_admit_heartbeat(groups, heartbeat->group, request, heartbeat->subscription, &owned,
                                       &heartbeat->error) == STELE_OK;
}

/** Takes over what the request says about the member. */
static void update_member(struct heartbeat *heartbeat)
{
    const struct stele_group_heartbeat_request *request = heartbeat->request;
    struct stele_groups *groups = heartbeat->groups;
    struct coord_member *member = heartbeat->member;
    const char *cause = NULL;
    bool has_changed = stele_coord_set_label(groups, &member->client_id, coord_text(groups->step->client_id));
    has_changed |= stele_coord_set_label(groups, &member->client_host, coord_text(groups->step->client_host));
    has_changed |= coord_set_number(&member->session_timeout_ms, groups->step->session_timeout_ms);
    if (request->member_epoch == STELE_EPOCH_JOIN || request->rack != NULL)
        has_changed |= stele_coord_set_text(groups, &member->rack, request->rack);
    if (heartbeat->subscription != NULL && heartbeat->subscription != member->subscription) {
        cause = member->subscription == NULL ? "member joined" : "subscription changed";
        stele_coord_member_subscribe(groups, member, heartbeat->subscription);
        heartbeat->subscription = NULL;
        /* Topics that the machine has only now begun to use are not new to the group. */
        if (member->group->seen_seq >= groups->changed_seq)
            member->group->seen_seq = groups->seq;
    }
    if (has_changed || cause != NULL)
        stele_coord_member_emit(groups, member, STELE_GROUP_RECORD_MEMBER);
    if (cause != NULL)
        stele_coord_member_rebalance(groups, member, cause);
}

/* The assignment. */

/** One place for each topic of the member, which it stamps. Sets whether all others know of the group epoch. */
static struct place *find_places(struct stele_groups *groups, const struct coord_member *member, bool *out_are_told)
{
    const struct coord_subscription *own = member->subscription;
    struct place alike = {0};
    struct place *places = stele_coord_arena_alloc(groups, &groups->scratch, own->topic_count + 1, sizeof *places);
    const uint64_t stamp = ++groups->stamp;
    for (size_t i = 0; i < own->topic_count; i++) {
        own->topics[i]->stamp = stamp;
        own->topics[i]->index = i;
    }
    *out_are_told = true;
    for (const struct coord_member *other = member->group->members; places != NULL && other != NULL;
         other = other->hh.next) {
        const size_t is_before = strcmp(other->id, member->id) < 0;
        *out_are_told &= other == member || (other->epoch == member->group->epoch && !other->is_unheard);
        if (other->subscription == own)
            alike = (struct place){alike.rank + is_before, alike.count + 1};
        for (size_t i = 0; other->subscription != own && i < other->subscription->topic_count; i++) {
            const struct coord_topic *topic = other->subscription->topics[i];
            if (topic->stamp == stamp)
                places[topic->index] =
                    (struct place){places[topic->index].rank + is_before, places[topic->index].count + 1};
        }
    }
    for (size_t i = 0; places != NULL && i < own->topic_count; i++)
        places[i] = (struct place){places[i].rank + alike.rank, places[i].count + alike.count};
    return places;
}

static void add_target(struct stele_partition_set *set, const struct coord_topic *topic, struct place place)
{
    const size_t first = ((size_t)topic->id.bytes[14] << 8 | topic->id.bytes[15]) + place.rank;
    for (size_t at = first % place.count % topic->partition_count; at < topic->partition_count; at += place.count)
        set->items[set->count++] = (struct stele_set_item){topic->id, (int32_t)at, 0};
}

/** Returns whether the member's assignment has changed. */
static bool assign(struct stele_groups *groups, struct coord_member *member)
{
    const struct coord_subscription *own = member->subscription;
    bool are_told;
    const struct place *places = find_places(groups, member, &are_told);
    size_t capacity = member->assigned.count + 1;
    for (size_t i = 0; places != NULL && i < own->topic_count; i++)
        capacity += own->topics[i]->partition_count / places[i].count + 1;
    struct stele_partition_set set = {stele_coord_arena_alloc(groups, &groups->scratch, capacity, sizeof *set.items),
                                      0};
    if (places == NULL || set.items == NULL)
        return false;
    for (size_t i = 0; i < own->topic_count; i++)
        if (own->topics[i]->partition_count > 0)
            add_target(&set, own->topics[i], places[i]);
    const size_t target_count = set.count;
    for (size_t i = 0; !are_told && STELE_GUARD(1105) && i < member->assigned.count; i++) {
        const struct coord_topic *topic = stele_coord_topic_by_id(groups, &member->assigned.items[i].topic_id);
        if (topic != NULL && topic->stamp == groups->stamp)
            set.items[set.count++] = member->assigned.items[i];
    }
    stele_partition_set_normalize(&set);
    member->has_surplus = set.count > target_count;
    const bool has_changed = !stele_partition_set_equal(&set, &member->assigned);
    stele_coord_set_partitions(groups, &member->assigned, &set);
    return has_changed;
}

static bool add_member(struct heartbeat *heartbeat)
{
    struct stele_groups *groups = heartbeat->groups;
    if (heartbeat->group == NULL)
        heartbeat->group = stele_coord_group_add(groups, heartbeat->request->group_id);
    if (heartbeat->group == NULL)
        return false;
    heartbeat->group->is_share = true;
    heartbeat->member = stele_coord_member_add(groups, heartbeat->group, heartbeat->request->member_id);
    return heartbeat->member != NULL;
}

static void serve(struct heartbeat *heartbeat, struct stele_group_heartbeat_response *response)
{
    const struct stele_group_heartbeat_request *request = heartbeat->request;
    struct stele_groups *groups = heartbeat->groups;
    if (heartbeat->member == NULL && !add_member(heartbeat))
        return;
    struct coord_member *member = heartbeat->member;
    struct coord_group *group = member->group;
    stele_coord_member_wake(groups, member);
    update_member(heartbeat);
    stele_coord_assign(groups, group);
    if (coord_has_failed(groups))
        return;
    const bool is_in_sync = stele_coord_member_connect(groups, member) && request->member_epoch == group->epoch;
    const bool has_changed = (!is_in_sync || member->has_surplus) && assign(groups, member);
    member->epoch = group->epoch;
    stele_coord_member_touch(groups, member);

    const int64_t interval_ms =
        stele_min_i64(groups->step->heartbeat_interval_ms, stele_coord_session_timeout(groups, member) / 3);
    response->member_epoch = member->epoch;
    response->next_heartbeat_ms = response->heartbeat_interval_ms = (int32_t)stele_max_i64(interval_ms, 1);
    if (groups->step->is_kafka && member->assigned.count == 0)
        response->next_heartbeat_ms = (int32_t)stele_min_i64(response->next_heartbeat_ms, UNSETTLED_HEARTBEAT_MS);
    response->disconnect_grace_ms = groups->config.disconnect_grace_ms;
    response->has_assignment = has_changed || !is_in_sync || request->has_subscription;
    if (response->has_assignment)
        response->assignment = stele_coord_response_set(groups, &member->assigned, &response->assignment_count);
    else if (groups->step->waiter != NULL && !coord_has_failed(groups))
        stele_list_push(&member->waiters, &groups->step->waiter->link);
}

enum stele_err stele_groups_share_heartbeat(struct stele_groups *groups, struct stele_group_step *step,
                                            const struct stele_group_heartbeat_request *request,
                                            struct stele_group_heartbeat_response *out_response)
{
    *out_response = (struct stele_group_heartbeat_response){.message = "", .is_share = true};
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    struct heartbeat heartbeat = {.groups = groups, .request = request};
    heartbeat.group = stele_coord_group_find(groups, request->group_id);
    if (admit(&heartbeat)) {
        if (heartbeat.group != NULL)
            stele_coord_follow_topics(groups, heartbeat.group);
        if (request->member_epoch >= 0) {
            serve(&heartbeat, out_response);
        } else {
            out_response->member_epoch = STELE_EPOCH_LEAVE;
            stele_coord_member_remove(groups, heartbeat.member, "member left");
            stele_coord_assign(groups, heartbeat.group);
        }
    }
    stele_coord_subscription_release(groups, heartbeat.subscription);
    stele_coord_respond(groups, &heartbeat.error, &out_response->err, &out_response->message);
    coord_check(groups, heartbeat.group);
    return stele_coord_end(groups, stele_coord_membership_end(groups, heartbeat.group));
}
