#include "node/quorum/link_monitor.h"

#include "base/guard.h"
#include "node/core/context.h"

enum {
    PROBE_MS = 500,
    HURRY_MS = 50, /* between probes while this node may be fenced at any moment */
    LATE_MS = 100, /* a timer that is later than this shows that the shard did not run */
    LIMIT_MS_MIN = 2000,
    RECENT_MS = 1000,
    FLAP_MS = 60000,
    STEADY_MS = 8000,
    PADDING_BYTES = 10000, /* more than a jumbo frame, and less than TCP's initial window */
};

struct probe {
    struct stele_link link;
    struct stele_call call;
    bool is_in_flight;
};

struct probed_link {
    struct stele_list all;
    struct stele_link_monitor *monitor;
    struct probe small, large; /* the large one is connected only while needs_large */
    bool needs_large;
    bool has_greeted_large; /* its connection has opened since the last large response */
    int32_t node_id;
    int64_t node_epoch;
    int64_t contact_ms;
    int64_t quiet_from_ms;   /* contact_ms, plus the time since then in which this shard did not run */
    int64_t returned_ms;     /* when its last silence ended; INT64_MIN: there was none */
    int64_t failing_from_ms; /* the last response that counts for invariant 4, moved on like quiet_from_ms */
    int64_t stale_ms;        /* invariant 7; 0: no probe was lost */
    int64_t complained_ms;   /* when it last reported that its fetches from this node fail; INT64_MIN: never */
    bool is_silent, is_unsteady, is_unreachable, cannot_fetch;
    bool was_excused; /* failing_from_ms was moved to the end of a silence */
    bool loses_large; /* it is unreachable, although connections to it open */
    /* From its last response. */
    int64_t responded_ms;
    struct stele_node_set unreached; /* a full set stands for all nodes */
    struct stele_node_set unreachable;
    int64_t fenced_offset;
};

static struct probed_link *link_at(struct stele_list *at)
{
    return STELE_CONTAINER_OF(at, struct probed_link, all);
}

static struct probed_link *find(const struct stele_link_monitor *monitor, int32_t node_id)
{
    for (struct stele_list *at = monitor->links.next; at != &monitor->links; at = at->next) {
        if (link_at(at)->node_id == node_id)
            return link_at(at);
    }
    return NULL;
}

static int64_t now_of(const struct stele_link_monitor *monitor)
{
    return stele_env_mono_ms(monitor->shard->env);
}

int64_t stele_link_monitor_limit_ms(const struct stele_link_monitor *monitor)
{
    const int64_t session_ms = stele_settings_int(monitor->shard->node->settings, "broker.session.timeout.ms");
    return stele_max_i64(LIMIT_MS_MIN, session_ms / 4);
}

static void check_at(struct stele_link_monitor *monitor, int64_t due_ms)
{
    if (monitor->is_ended || (stele_timer_is_armed(&monitor->timer) && monitor->due_ms <= due_ms))
        return;
    monitor->due_ms = due_ms;
    stele_shard_arm(monitor->shard, &monitor->timer, due_ms);
}

/* Probes */

static void note_contact(struct probed_link *link, int64_t at_ms)
{
    link->contact_ms = stele_max_i64(link->contact_ms, at_ms);
    link->quiet_from_ms = stele_max_i64(link->quiet_from_ms, at_ms);
}

static struct stele_node_set set_of(const int32_t *ids, size_t count)
{
    struct stele_node_set set = {.count = (int32_t)stele_min_size(count, STELE_REPLICAS_MAX)};
    for (int32_t i = 0; i < set.count; i++)
        set.ids[i] = ids[i];
    return set;
}

/* Otherwise a leader keeps its followers for long enough anyway. */
static bool has_short_lag_time(const struct stele_link_monitor *monitor)
{
    return stele_settings_int(monitor->shard->node->settings, "replica.lag.time.max.ms") < STELE_HANDOVER_LAG_MS;
}

static void take_failed_leaders(struct probed_link *follower, const struct stele_hello_response *hello)
{
    for (size_t i = 0; i < hello->failed_leader_count && STELE_GUARD(1577); i++) {
        struct probed_link *leader = find(follower->monitor, hello->failed_leaders[i]);
        if (leader != NULL)
            leader->needs_large = true;
        const bool is_this_node = hello->failed_leaders[i] == follower->monitor->shard->node->node_id;
        if (is_this_node && has_short_lag_time(follower->monitor)) {
            follower->complained_ms = follower->responded_ms;
            if (!follower->cannot_fetch)
                check_at(follower->monitor, follower->responded_ms);
        }
        /* The fault may be the follower's. That matters at once if it is the controller. */
        if (is_this_node ||
            (follower->node_id == follower->monitor->mlog->quorum.election.leader_id && STELE_GUARD(1622)))
            follower->needs_large = true;
    }
}

/* Also gets the response to the Hello that opens a connection. */
static void take_response(const struct stele_link *from, const struct stele_hello_response *hello)
{
    struct probed_link *link = find(from->group->owner, from->node_id);
    if (hello->err != STELE_OK || hello->node_id != from->node_id)
        return;
    struct probe *probe = from == &link->small.link ? &link->small : &link->large;
    link->has_greeted_large = link->needs_large && (link->has_greeted_large || probe == &link->large);
    link->responded_ms = now_of(link->monitor);
    note_contact(link, link->responded_ms);
    if (!link->needs_large) {
        link->failing_from_ms = link->responded_ms;
        link->was_excused = false;
    }
    if (probe->is_in_flight) /* it is sent only now, and its time may have run since an earlier connection failed */
        stele_link_set_deadline(&probe->link, &probe->call, link->contact_ms + from->group->request_timeout_ms);
    if (link->is_silent || hello->fenced_offset != link->fenced_offset)
        check_at(link->monitor, link->contact_ms);
    link->fenced_offset = hello->fenced_offset;
    link->unreached = set_of(hello->silent_nodes, hello->silent_node_count);
    link->unreachable = set_of(hello->unreachable_nodes, hello->unreachable_node_count);
    take_failed_leaders(link, hello);
}

static void small_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct probed_link *link = STELE_CONTAINER_OF(call, struct probed_link, small.call);
    link->small.is_in_flight = false;
    if (err == STELE_OK)
        take_response(&link->small.link, &answer->response->body.hello);
    if (err != STELE_REQUEST_TIMED_OUT || !call->is_sent)
        return;
    const int64_t now_ms = now_of(link->monitor);
    link->stale_ms = now_ms - link->small.link.group->request_timeout_ms / 2; /* after the fault has begun */
    link->monitor->changes++;
    check_at(link->monitor, now_ms);
}

/* A node of release 0.6 passes with a small response. */
static void large_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct probed_link *link = STELE_CONTAINER_OF(call, struct probed_link, large.call);
    link->large.is_in_flight = false;
    if (err != STELE_OK || answer->response->body.hello.err != STELE_OK)
        return;
    link->needs_large = !STELE_GUARD(1578);
    take_response(&link->large.link, &answer->response->body.hello);
}

/* A probe that times out closes its connection, and the next one opens another. */
static void send_probe(struct probe *probe, stele_call_done done, size_t padding_bytes)
{
    static const uint8_t padding[PADDING_BYTES] = {0};
    const struct stele_link_group *group = probe->link.group;
    if (probe->is_in_flight)
        return;
    struct stele_request request = {.header.api = STELE_API_HELLO,
                                    .body.hello = {.software_name = group->software_name,
                                                   .software_version = STELE_VERSION,
                                                   .role = STELE_ROLE_NODE,
                                                   .node_id = group->node_id,
                                                   .cluster_id = group->cluster_id,
                                                   .padding = padding,
                                                   .padding_bytes = padding_bytes}};
    probe->call = (struct stele_call){.done = done, .may_queue = true};
    probe->is_in_flight = stele_link_call(&probe->link, &probe->call, &request, NULL) == STELE_OK;
}

static void close_probe(struct probe *probe)
{
    if (probe->is_in_flight)
        stele_link_cancel(&probe->link, &probe->call);
    probe->is_in_flight = false;
    stele_link_close(&probe->link);
    probe->link.backoff = (struct stele_backoff){0};
}

static void send_probes(struct probed_link *link)
{
    send_probe(&link->small, small_done, 0);
    if (link->needs_large && !link->is_silent)
        send_probe(&link->large, large_done, PADDING_BYTES);
    else
        close_probe(&link->large);
}

/* The set of links */

static void remove_link(struct probed_link *link)
{
    close_probe(&link->small);
    close_probe(&link->large);
    stele_list_remove(&link->all);
    stele_mem_free(link->monitor->shard->env->mem, link);
}

/* False: no memory. */
static bool add_link(struct stele_link_monitor *monitor, const struct stele_image_member *member)
{
    struct probed_link *link = stele_mem_alloc(monitor->shard->env->mem, STELE_MEM_NODE, sizeof(*link));
    if (link == NULL)
        return false;
    link->monitor = monitor;
    link->node_id = member->node_id;
    link->node_epoch = member->node_epoch;
    link->failing_from_ms = now_of(monitor);
    link->returned_ms = link->complained_ms = INT64_MIN;
    note_contact(link, now_of(monitor));
    stele_peer_link_init(&link->small.link, monitor->shard, STELE_LANE_PROBE, member->node_id);
    stele_peer_link_init(&link->large.link, monitor->shard, STELE_LANE_PROBE, member->node_id);
    struct stele_link_group *group = link->small.link.group;
    group->owner = monitor;
    group->greeted = take_response;
    group->request_timeout_ms = stele_link_monitor_limit_ms(monitor);
    group->set_up_timeout_ms = 2 * group->request_timeout_ms; /* several round trips */
    stele_list_push(&monitor->links, &link->all);
    return true;
}

static void match_image(struct stele_link_monitor *monitor)
{
    const struct stele_image *image = &monitor->mlog->image;
    bool is_complete = true;
    for (struct stele_list *at = monitor->links.next, *next; at != &monitor->links; at = next) {
        const struct stele_image_member *member = stele_image_member_of(image, link_at(at)->node_id);
        next = at->next;
        if (member == NULL || member->node_epoch != link_at(at)->node_epoch)
            remove_link(link_at(at));
    }
    for (const struct stele_image_member *member = image->members; member != NULL; member = member->next) {
        if (member->node_id != monitor->shard->node->node_id && find(monitor, member->node_id) == NULL)
            is_complete &= add_link(monitor, member);
    }
    monitor->member_records = is_complete ? image->member_records : -1;
}

/* Judging */

static void judge_link(struct probed_link *link, int64_t now_ms, int64_t limit_ms)
{
    const bool was_silent = link->is_silent, was_unsteady = link->is_unsteady;
    link->is_silent = now_ms - link->quiet_from_ms >= limit_ms;
    if (link->is_silent && !was_silent) {
        link->is_unsteady = link->returned_ms > now_ms - FLAP_MS && STELE_GUARD(668);
        link->fenced_offset = 0;
        stele_trace(link->monitor->shard->env, STELE_TRACE_LINK_SILENT, link->small.link.address, NULL, link->node_id,
                    now_ms - link->contact_ms, 0);
    } else if (was_silent && !link->is_silent) {
        link->returned_ms = now_ms;
        /* After a short cut, a fetch may get through seconds before a probe. Only once, because a node that fetches
         * now and then would never be unreachable. */
        if (!link->is_unreachable && !link->was_excused && STELE_GUARD(1586))
            link->failing_from_ms = now_ms;
        link->was_excused = true;
        stele_trace(link->monitor->shard->env, STELE_TRACE_LINK_RESTORED, link->small.link.address, NULL, link->node_id,
                    0, 0);
    } else if (!link->is_silent && link->returned_ms <= now_ms - STEADY_MS) {
        link->is_unsteady = false;
    }
    link->monitor->changes += link->is_silent != was_silent || link->is_unsteady != was_unsteady;
}

/* After judge_link. Twice the limit leaves time for a second probe, on a new connection. */
static void judge_reach(struct probed_link *link, int64_t now_ms, int64_t limit_ms)
{
    const bool is_unreachable = now_ms - link->failing_from_ms >= 2 * limit_ms && STELE_GUARD(1579);
    link->is_unsteady |= is_unreachable && !link->is_unreachable && !link->is_silent;
    if (is_unreachable && link->is_unsteady)
        link->returned_ms = now_ms;
    if (is_unreachable == link->is_unreachable)
        return;
    link->is_unreachable = is_unreachable;
    link->loses_large = is_unreachable && !link->is_silent && link->has_greeted_large;
    link->monitor->changes++;
    if (is_unreachable && !link->is_silent)
        stele_trace(link->monitor->shard->env, STELE_TRACE_LINK_UNUSABLE, link->small.link.address,
                    link->loses_large ? "large packets to or from it are lost: check the MTU of both nodes"
                                      : "new connections to it fail: check its firewall and its advertised "
                                        "address",
                    link->node_id, 0, 0);
}

/* After judge_link. A follower reports each failure only briefly, and retries with a backoff. */
static void judge_fetches(struct probed_link *link, int64_t now_ms)
{
    const bool cannot_fetch = !link->is_silent && link->complained_ms > now_ms - STELE_HANDOVER_LAG_MS;
    link->monitor->changes += cannot_fetch != link->cannot_fetch;
    link->cannot_fetch = cannot_fetch;
}

/* Without large packets, this node may not get the metadata that deposes it. */
static bool is_missed(const struct probed_link *link)
{
    return link->is_silent || (link->loses_large && STELE_GUARD(1584));
}

static bool misses_a_broker(const struct stele_link_monitor *monitor)
{
    for (const struct stele_image_member *member = monitor->mlog->image.members; member != NULL;
         member = member->next) {
        const struct probed_link *link = find(monitor, member->node_id);
        if (link != NULL && is_missed(link) && !member->is_fenced &&
            member->level_min != STELE_FEATURE_DEDICATED_CONTROLLER)
            return true;
    }
    return false;
}

/* A node that reaches every broker would hear from them if it were fenced. */
static bool is_isolated(const struct stele_link_monitor *monitor)
{
    const struct stele_voters *voters = stele_quorum_voters(&monitor->mlog->quorum);
    const struct probed_link *controller = find(monitor, monitor->mlog->quorum.election.leader_id);
    int32_t reached = 0;
    for (int32_t i = 0; i < voters->count; i++) {
        const struct probed_link *link = find(monitor, voters->keys[i].node_id);
        reached += link == NULL || !is_missed(link);
    }
    return reached <= voters->count / 2 && (controller == NULL || is_missed(controller)) && misses_a_broker(monitor);
}

static enum stele_standing judge_standing(const struct stele_link_monitor *monitor)
{
    const struct stele_metadata_log *mlog = monitor->mlog;
    const struct stele_image_member *self = stele_image_member_of(&mlog->image, monitor->shard->node->node_id);
    if (self == NULL || !mlog->is_running)
        return STELE_STANDING_CONNECTED;
    for (struct stele_list *at = monitor->links.next; at != &monitor->links; at = at->next) {
        if (link_at(at)->fenced_offset > mlog->applied_offset && !self->is_fenced && STELE_GUARD(666))
            return STELE_STANDING_DEPOSED;
    }
    return is_isolated(monitor) && STELE_GUARD(673) ? STELE_STANDING_ISOLATED : STELE_STANDING_CONNECTED;
}

static bool leads_a_partition(const struct stele_link_monitor *monitor)
{
    for (const struct stele_image_topic *topic = monitor->mlog->image.by_id; topic != NULL; topic = topic->by_id.next) {
        for (int32_t i = 0; i < topic->partition_count; i++) {
            if (topic->partitions[i].state.leader_id == monitor->shard->node->node_id)
                return true;
        }
    }
    return false;
}

static void judge_stranded(struct stele_link_monitor *monitor)
{
    const bool is_stranded =
        stele_link_monitor_is_unreachable_for_most(monitor, monitor->shard->node->node_id) && STELE_GUARD(1604) &&
        (monitor->standing == STELE_STANDING_ISOLATED || !leads_a_partition(monitor) || !STELE_GUARD(1605));
    monitor->changes += is_stranded != monitor->is_stranded;
    monitor->is_stranded = is_stranded;
}

static void publish(struct stele_link_monitor *monitor)
{
    const enum stele_standing standing = judge_standing(monitor);
    if (standing != monitor->standing && standing != STELE_STANDING_CONNECTED)
        stele_trace(monitor->shard->env, STELE_TRACE_NODE_CUT_OFF, NULL,
                    standing == STELE_STANDING_DEPOSED ? "the controller has fenced it"
                                                       : "it reaches no majority of the voters",
                    monitor->shard->node->node_id, 0, 0);
    monitor->changes += standing != monitor->standing;
    monitor->standing = standing;
    if (monitor->published != monitor->changes && monitor->publish(monitor))
        monitor->published = monitor->changes;
}

/* The controller fences a node at about the time at which that node finds a voter silent. */
static bool may_be_fenced_soon(const struct probed_link *link, int64_t now_ms, int64_t limit_ms)
{
    const struct stele_link_monitor *monitor = link->monitor;
    const int64_t past_ms = now_ms - link->quiet_from_ms - limit_ms;
    return past_ms > -PROBE_MS && past_ms < 4 * (int64_t)PROBE_MS && monitor->standing == STELE_STANDING_CONNECTED &&
           stele_voters_find_node(stele_quorum_voters(&monitor->mlog->quorum), link->node_id) >= 0;
}

static bool loses_large_somewhere(const struct stele_link_monitor *monitor)
{
    for (struct stele_list *at = monitor->links.next; at != &monitor->links; at = at->next) {
        if (link_at(at)->loses_large && !link_at(at)->is_silent)
            return true;
    }
    return false;
}

/* All links are probed in one turn, so that an idle node wakes up once for them. */
static void timer_fired(struct stele_timer *timer)
{
    struct stele_link_monitor *monitor = STELE_CONTAINER_OF(timer, struct stele_link_monitor, timer);
    const int64_t now_ms = now_of(monitor), limit_ms = stele_link_monitor_limit_ms(monitor);
    const bool was_stalled = now_ms - monitor->due_ms > LATE_MS && STELE_GUARD(669);
    int64_t next_ms = now_ms + PROBE_MS;
    if (monitor->member_records != monitor->mlog->image.member_records)
        match_image(monitor);
    const bool tests_all = loses_large_somewhere(monitor) && STELE_GUARD(1543);
    for (struct stele_list *at = monitor->links.next; at != &monitor->links; at = at->next) {
        struct probed_link *link = link_at(at);
        if (was_stalled && !link->is_silent)
            link->quiet_from_ms = stele_min_i64(link->quiet_from_ms + now_ms - monitor->due_ms, now_ms);
        if (was_stalled && !link->is_unreachable && STELE_GUARD(1580))
            link->failing_from_ms = stele_min_i64(link->failing_from_ms + now_ms - monitor->due_ms, now_ms);
        if (tests_all ||
            (stele_nodes_has_failed_fetch(monitor->shard->nodes, link->node_id, now_ms) && STELE_GUARD(1581)))
            link->needs_large = true;
        note_contact(link, stele_nodes_contact_ms(monitor->shard->nodes, link->node_id));
        judge_link(link, now_ms, limit_ms);
        judge_reach(link, now_ms, limit_ms);
        judge_fetches(link, now_ms);
        send_probes(link);
        if (!link->is_silent)
            next_ms = stele_min_i64(next_ms, link->quiet_from_ms + limit_ms);
        if (may_be_fenced_soon(link, now_ms, limit_ms))
            next_ms = stele_min_i64(next_ms, now_ms + HURRY_MS);
    }
    judge_stranded(monitor);
    publish(monitor);
    check_at(monitor, next_ms);
}

void stele_link_monitor_check(struct stele_link_monitor *monitor)
{
    if (monitor->is_ended)
        return;
    publish(monitor);
    if (monitor->member_records != monitor->mlog->image.member_records)
        check_at(monitor, now_of(monitor));
}

/* Queries */

void stele_link_monitor_describe(const struct stele_link_monitor *monitor, struct stele_node_status *status)
{
    const struct probed_link *link = find(monitor, status->node_id);
    const bool is_known = link != NULL && link->node_epoch == status->node_epoch;
    status->is_silent = is_known && link->is_silent;
    status->is_unreachable = is_known && link->is_unreachable;
    status->cannot_fetch = is_known && link->cannot_fetch;
    status->is_unsteady = is_known && link->is_unsteady;
    status->standing = status->node_id == monitor->shard->node->node_id ? monitor->standing : STELE_STANDING_CONNECTED;
}

int64_t stele_link_monitor_stale_ms(const struct stele_link_monitor *monitor, int32_t node_id)
{
    const struct probed_link *link = find(monitor, node_id);
    return link != NULL ? link->stale_ms : 0;
}

int64_t stele_link_monitor_contact_ms(const struct stele_link_monitor *monitor, int32_t node_id)
{
    const struct probed_link *link = find(monitor, node_id);
    return link != NULL ? link->contact_ms : INT64_MAX;
}

bool stele_link_monitor_reaches(const struct stele_link_monitor *monitor, int32_t from_id, int32_t to_id)
{
    const struct probed_link *from = find(monitor, from_id), *to = find(monitor, to_id);
    if (from_id == monitor->shard->node->node_id)
        return to == NULL || !to->is_silent;
    return from != NULL && now_of(monitor) - from->contact_ms <= RECENT_MS &&
           from->unreached.count < STELE_REPLICAS_MAX && !stele_node_set_has(&from->unreached, to_id);
}

bool stele_link_monitor_is_unreachable_for_most(const struct stele_link_monitor *monitor, int32_t node_id)
{
    const struct probed_link *to = find(monitor, node_id);
    const int64_t since_ms = now_of(monitor) - stele_link_monitor_limit_ms(monitor);
    int32_t others = 0, reports = 0;
    for (const struct stele_image_member *member = monitor->mlog->image.members; member != NULL;
         member = member->next) {
        if (member->node_id == node_id || member->is_fenced)
            continue;
        const struct probed_link *from = find(monitor, member->node_id);
        others++;
        if (member->node_id == monitor->shard->node->node_id)
            reports += to != NULL && to->is_unreachable;
        else
            reports += from != NULL && from->responded_ms > since_ms && stele_node_set_has(&from->unreachable, node_id);
    }
    return reports > (STELE_GUARD(1582) ? others / 2 : 0);
}

void stele_link_monitor_init(struct stele_link_monitor *monitor, struct stele_shard *shard,
                             struct stele_metadata_log *mlog, bool (*publish_to)(struct stele_link_monitor *monitor))
{
    *monitor = (struct stele_link_monitor){.shard = shard, .mlog = mlog, .publish = publish_to, .member_records = -1};
    stele_list_init(&monitor->links);
    stele_timer_init(&monitor->timer, timer_fired);
}

void stele_link_monitor_end(struct stele_link_monitor *monitor)
{
    if (monitor->shard == NULL)
        return;
    monitor->is_ended = true;
    while (!stele_list_is_empty(&monitor->links))
        remove_link(link_at(monitor->links.next));
    stele_timer_cancel(monitor->shard->wheel, &monitor->timer);
}
