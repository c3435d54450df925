#include "node/quorum/link_monitor.h"

#include "base/guard.h"
#include "node/core/context.h"

enum { GUARD_BROKERS_MUST_AGREE = 2705, GUARD_SLOW_LINK_IS_KNOWN = 2709, GUARD_LOCKED_OUT_FOLLOWER_LEAVES = 2711 };

enum {
    PROBE_MS = STELE_REACH_PROBE_MS,
    HURRY_MS = 50, /* between probes while this node may be fenced at any moment */
    LATE_MS = 100, /* a timer that is later than this shows that the shard did not run */
    RECENT_MS = 2 * PROBE_MS,
};

struct probe {
    struct stele_link link;
    struct stele_call call;
    bool is_in_flight;
    int64_t sent_ms;
};

struct probed_link {
    struct stele_list all;
    struct stele_link_monitor *monitor;
    struct probe small, large; /* the large one is connected only during a test */
    int32_t node_id;
    int64_t node_epoch;
    struct stele_reach_link reach;
    int64_t stale_ms;     /* invariant 3; 0: no probe was lost */
    int64_t grace_end_ms; /* it has reported that its fetches from this node fail; 0: not lately */
    bool is_locked_out;   /* at the last tick */
    /* From its last response to a small probe. */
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

static int64_t setting(const struct stele_link_monitor *monitor, const char *name)
{
    return stele_settings_int(monitor->shard->node->settings, name);
}

int64_t stele_link_monitor_limit_ms(const struct stele_link_monitor *monitor)
{
    return stele_reach_limit_ms(setting(monitor, "broker.session.timeout.ms"));
}

static int64_t handover_ms(const struct stele_link_monitor *monitor)
{
    return stele_reach_handover_ms(setting(monitor, "broker.session.timeout.ms"),
                                   setting(monitor, "replica.fetch.wait.max.ms"));
}

static void feed(struct probed_link *link, enum stele_reach_event event, int64_t ms)
{
    stele_reach_step(&link->reach, event, ms, now_of(link->monitor));
}

static bool is_silent(const struct probed_link *link)
{
    return stele_reach_is_silent(link->reach.state);
}

static void check_at(struct stele_link_monitor *monitor, int64_t due_ms)
{
    if (monitor->is_ended || (stele_timer_is_armed(&monitor->timer) && monitor->due_ms <= due_ms))
        return;
    monitor->due_ms = due_ms;
    stele_shard_arm(monitor->shard, &monitor->timer, due_ms);
}

/* Probes */

static struct stele_node_set set_of(const int32_t *ids, size_t count)
{
    struct stele_node_set set = {.count = (int32_t)stele_min_size(count, STELE_REPLICAS_MAX)};
    for (int32_t i = 0; i < set.count; i++)
        set.ids[i] = ids[i];
    return set;
}

static void begin_grace(struct probed_link *follower)
{
    struct stele_link_monitor *monitor = follower->monitor;
    if (setting(monitor, "replica.lag.time.max.ms") >= handover_ms(monitor))
        return; /* the leaders keep it for long enough anyway */
    if (follower->grace_end_ms == 0) {
        monitor->changes++;
        check_at(monitor, now_of(monitor));
    }
    follower->grace_end_ms = now_of(monitor) + handover_ms(monitor);
}

static void take_failed_leaders(struct probed_link *follower, const struct stele_hello_response *hello)
{
    const struct stele_link_monitor *monitor = follower->monitor;
    for (size_t i = 0; i < hello->failed_leader_count && STELE_GUARD(1577); i++) {
        struct probed_link *leader = find(monitor, hello->failed_leaders[i]);
        const bool is_this_node = hello->failed_leaders[i] == monitor->shard->node->node_id;
        if (leader != NULL)
            feed(leader, STELE_REACH_FETCH_FAILED, 0);
        if (is_this_node)
            begin_grace(follower);
        /* The fault may be the follower's. That matters at once if it is the controller. */
        if (is_this_node || (follower->node_id == monitor->mlog->quorum.election.leader_id && STELE_GUARD(1622)))
            feed(follower, STELE_REACH_FETCH_FAILED, 0);
    }
}

static void take_response(struct probed_link *link, const struct stele_hello_response *hello)
{
    const int64_t now_ms = now_of(link->monitor);
    if (hello->err != STELE_OK || hello->node_id != link->node_id)
        return;
    feed(link, now_ms - link->small.sent_ms > PROBE_MS ? STELE_REACH_SLOW_PROBE : STELE_REACH_PROMPT_PROBE,
         now_ms - link->responded_ms);
    if (stele_reach_deadline(&link->reach, now_ms) == now_ms || hello->fenced_offset != link->fenced_offset)
        check_at(link->monitor, now_ms);
    link->responded_ms = now_ms;
    link->fenced_offset = hello->fenced_offset;
    link->unreached = set_of(hello->silent_nodes, hello->silent_node_count);
    link->unreachable = set_of(hello->unreachable_nodes, hello->unreachable_node_count);
    take_failed_leaders(link, hello);
}

static void start_timeout(struct probed_link *link, struct probe *probe)
{
    if (probe->is_in_flight)
        stele_link_set_deadline(&probe->link, &probe->call,
                                probe->sent_ms + stele_reach_probe_timeout_ms(&link->reach));
}

/* The response to the Hello that opens a connection. A probe that has waited for it is sent only now. */
static void greeted(const struct stele_link *from, const struct stele_hello_response *hello)
{
    struct probed_link *link = find(from->group->owner, from->node_id);
    struct probe *probe = from == &link->small.link ? &link->small : &link->large;
    if (hello->err != STELE_OK || hello->node_id != from->node_id)
        return;
    if (probe == &link->small)
        take_response(link, hello);
    else
        feed(link, STELE_REACH_TEST_OPENED, 0);
    probe->sent_ms = now_of(link->monitor);
    start_timeout(link, probe);
}

static void small_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct probed_link *link = STELE_CONTAINER_OF(call, struct probed_link, small.call);
    link->small.is_in_flight = false;
    if (err == STELE_OK)
        take_response(link, &answer->response->body.hello);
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
    if (err == STELE_OK && answer->response->body.hello.err == STELE_OK)
        feed(link, STELE_REACH_TEST_PASSED, 0);
}

/* A probe that times out closes its connection, and the next one opens another. */
static void send_probe(struct probed_link *link, struct probe *probe, stele_call_done done, size_t padding_bytes)
{
    static const uint8_t padding[STELE_REACH_LARGE_BYTES] = {0};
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
    probe->sent_ms = now_of(link->monitor);
    if (probe->call.is_sent)
        start_timeout(link, probe);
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
    send_probe(link, &link->small, small_done, 0);
    if (link->reach.test != STELE_REACH_TEST_NONE && !is_silent(link))
        send_probe(link, &link->large, large_done, STELE_REACH_LARGE_BYTES);
    else
        close_probe(&link->large);
    if (link->large.link.is_ready) /* left open by the test before */
        feed(link, STELE_REACH_TEST_OPENED, 0);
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
    stele_reach_init(&link->reach, stele_link_monitor_limit_ms(monitor), now_of(monitor));
    stele_peer_link_init(&link->small.link, monitor->shard, STELE_LANE_PROBE, member->node_id);
    stele_peer_link_init(&link->large.link, monitor->shard, STELE_LANE_PROBE, member->node_id);
    struct stele_link_group *group = link->small.link.group;
    group->owner = monitor;
    group->greeted = greeted;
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

/* Verdicts */

static const char *why_unusable(const struct probed_link *link)
{
    const struct stele_link_monitor *monitor = link->monitor;
    int32_t count = 0, failing = 0;
    if (link->reach.state == STELE_REACH_LOSES_LARGE)
        return "large packets to or from it are lost: check the MTU of both nodes";
    for (struct stele_list *at = monitor->links.next; at != &monitor->links; at = at->next) {
        count++;
        failing += link_at(at)->responded_ms <= now_of(monitor) - link->reach.limit_ms;
    }
    return count > 1 && failing == count
               ? "this node cannot connect to any other node: check this node's outbound firewall rules"
               : "new connections to it fail: check its firewall, its advertised address and this node's outbound "
                 "rules";
}

static void trace_change(const struct probed_link *link, enum stele_reach before)
{
    struct stele_env *env = link->monitor->shard->env;
    const char *address = link->small.link.address;
    if (is_silent(link) != stele_reach_is_silent(before))
        stele_trace(env, is_silent(link) ? STELE_TRACE_LINK_SILENT : STELE_TRACE_LINK_RESTORED, address, NULL,
                    link->node_id, is_silent(link) ? now_of(link->monitor) - link->reach.contact_ms : 0, 0);
    else if (stele_reach_works(before) && !stele_reach_works(link->reach.state))
        stele_trace(env, STELE_TRACE_LINK_UNUSABLE, address, why_unusable(link), link->node_id, 0, 0);
}

static int64_t work_ms(const struct probed_link *link, enum stele_node_work work)
{
    return stele_nodes_work_ms(link->monitor->shard->nodes, link->node_id, work);
}

/* It responds to probes, but says that it cannot reach this node, and indeed fetches nothing. If it is the controller,
 * or reaches the controller, nothing else would take it out of the ISRs before replica.lag.time.max.ms. */
static bool is_locked_out(const struct probed_link *link, int64_t now_ms)
{
    const struct stele_link_monitor *monitor = link->monitor;
    return stele_reach_works(link->reach.state) &&
           stele_node_set_has(&link->unreachable, monitor->shard->node->node_id) &&
           now_ms - work_ms(link, STELE_WORK_FETCHED) >=
               link->reach.limit_ms + setting(monitor, "replica.fetch.wait.max.ms") &&
           STELE_GUARD(GUARD_LOCKED_OUT_FOLLOWER_LEAVES);
}

static void update_link(struct probed_link *link, bool must_test, int64_t now_ms)
{
    struct stele_link_monitor *monitor = link->monitor;
    const enum stele_reach before = link->reach.state;
    if (now_ms - monitor->due_ms > LATE_MS)
        feed(link, STELE_REACH_PAUSED, now_ms - monitor->due_ms);
    if (must_test || (stele_nodes_has_failed_fetch(monitor->shard->nodes, link->node_id, now_ms) && STELE_GUARD(1581)))
        feed(link, STELE_REACH_FETCH_FAILED, 0);
    feed(link, STELE_REACH_FETCHED, work_ms(link, STELE_WORK_FETCHED));
    feed(link, STELE_REACH_RECEIVED, work_ms(link, STELE_WORK_RECEIVED));
    feed(link, STELE_REACH_REPLICATED,
         stele_min_i64(work_ms(link, STELE_WORK_RECEIVED_LARGE), work_ms(link, STELE_WORK_DELIVERED_LARGE)));
    feed(link, STELE_REACH_TICK, 0);
    trace_change(link, before);
    const bool was_locked_out = link->is_locked_out;
    link->is_locked_out = is_locked_out(link, now_ms);
    if (link->is_locked_out && !was_locked_out && stele_reach_works(before))
        stele_trace(monitor->shard->env, STELE_TRACE_LINK_UNUSABLE, link->small.link.address,
                    "it cannot reach this node: check its outbound firewall rules, and this node's inbound ones",
                    link->node_id, 0, 0);
    monitor->changes += link->reach.state != before || link->is_locked_out != was_locked_out;
    if (is_silent(link))
        link->fenced_offset = 0;
    if (link->grace_end_ms != 0 && (now_ms >= link->grace_end_ms || is_silent(link))) {
        link->grace_end_ms = 0;
        monitor->changes++;
    }
}

static bool is_missed(const struct probed_link *link)
{
    return !stele_reach_rule(link->reach.state)->carries_metadata;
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
static bool may_be_fenced_soon(const struct probed_link *link, int64_t now_ms)
{
    const struct stele_link_monitor *monitor = link->monitor;
    const int64_t past_ms = now_ms - link->reach.contact_ms - link->reach.limit_ms;
    return past_ms > -PROBE_MS && past_ms < 4 * (int64_t)PROBE_MS && monitor->standing == STELE_STANDING_CONNECTED &&
           stele_voters_find_node(stele_quorum_voters(&monitor->mlog->quorum), link->node_id) >= 0;
}

static bool loses_large_somewhere(const struct stele_link_monitor *monitor)
{
    for (struct stele_list *at = monitor->links.next; at != &monitor->links; at = at->next) {
        if (link_at(at)->reach.state == STELE_REACH_LOSES_LARGE)
            return true;
    }
    return false;
}

/* All links are probed in one turn, so that an idle node wakes up once for them. */
static void timer_fired(struct stele_timer *timer)
{
    struct stele_link_monitor *monitor = STELE_CONTAINER_OF(timer, struct stele_link_monitor, timer);
    const int64_t now_ms = now_of(monitor);
    int64_t next_ms = now_ms + PROBE_MS;
    if (monitor->member_records != monitor->mlog->image.member_records)
        match_image(monitor);
    const bool tests_all = loses_large_somewhere(monitor) && STELE_GUARD(1543);
    for (struct stele_list *at = monitor->links.next; at != &monitor->links; at = at->next) {
        struct probed_link *link = link_at(at);
        update_link(link, tests_all, now_ms);
        send_probes(link);
        next_ms = stele_min_i64(next_ms, stele_reach_deadline(&link->reach, now_ms));
        if (may_be_fenced_soon(link, now_ms))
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
    status->link = is_known ? link->reach.state : STELE_REACH_UP;
    if (is_known && link->is_locked_out) /* no reported state, because requests do reach it */
        status->link = STELE_REACH_UNSTEADY;
    status->grace_ms = is_known && (link->grace_end_ms != 0 || link->is_locked_out)
                           ? (int32_t)stele_min_i64(handover_ms(monitor), INT32_MAX)
                           : 0;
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
    return link != NULL ? link->reach.contact_ms : INT64_MAX;
}

bool stele_link_monitor_is_slow(const struct stele_link_monitor *monitor, int32_t node_id)
{
    const struct probed_link *link = find(monitor, node_id);
    return link != NULL && link->reach.is_slow && STELE_GUARD(GUARD_SLOW_LINK_IS_KNOWN);
}

bool stele_link_monitor_reaches(const struct stele_link_monitor *monitor, int32_t from_id, int32_t to_id)
{
    const struct probed_link *from = find(monitor, from_id), *to = find(monitor, to_id);
    if (from_id == monitor->shard->node->node_id)
        return to == NULL || !is_silent(to);
    return from != NULL && now_of(monitor) - from->reach.contact_ms <= RECENT_MS &&
           from->unreached.count < STELE_REPLICAS_MAX && !stele_node_set_has(&from->unreached, to_id);
}

struct stele_node_set stele_link_monitor_reported_by(const struct stele_link_monitor *monitor, int32_t from_id)
{
    struct stele_node_set reported = {.count = 0};
    if (from_id != monitor->shard->node->node_id) {
        const struct probed_link *from = find(monitor, from_id);
        return from != NULL && from->responded_ms > now_of(monitor) - from->reach.limit_ms ? from->unreachable
                                                                                           : reported;
    }
    for (struct stele_list *at = monitor->links.next; at != &monitor->links; at = at->next) {
        if (stele_reach_rule(link_at(at)->reach.state)->is_reported && reported.count < STELE_REPLICAS_MAX)
            reported.ids[reported.count++] = link_at(at)->node_id;
    }
    return reported;
}

bool stele_link_monitor_is_unreachable_for_most(const struct stele_link_monitor *monitor, int32_t node_id)
{
    int32_t margin = 0, broker_margin = 0; /* of the nodes that report it over those that do not */
    for (const struct stele_image_member *member = monitor->mlog->image.members; member != NULL;
         member = member->next) {
        if (member->node_id == node_id || member->is_fenced)
            continue;
        const struct stele_node_set reported = stele_link_monitor_reported_by(monitor, member->node_id);
        const int32_t vote = stele_node_set_has(&reported, node_id) ? 1 : -1;
        margin += vote;
        broker_margin += member->level_min != STELE_FEATURE_DEDICATED_CONTROLLER ? vote : 0;
    }
    return margin > 0 && (broker_margin > 0 || !STELE_GUARD(GUARD_BROKERS_MUST_AGREE));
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
