#include "node/controller/node_watch.h"

#include "base/guard.h"
#include "node/core/context.h"

enum {
    GUARD_BLIND_FETCH_IS_NO_CONTACT = 2708,
    GUARD_UNPROBED_NODE_IS_QUIET = 3419,
    GUARD_STALL_ENDS_NO_SESSION = 3425
};

enum {
    QUIET_MS = 750,           /* until a probe; an idle node fetches metadata every 500 ms */
    PREVIOUS_LEADER_MS = 300, /* that the previous controller has, at least, to respond to its successor */
    CHECK_MS = 50,            /* between checks while a node is silent */
    CHECK_MS_MAX = 100,       /* of that time count; the rest of a longer gap was a stall of the controller */
};

static int64_t now_of(const struct stele_node_watch *watch)
{
    return stele_env_mono_ms(watch->active->shard->env);
}

static bool is_watching(const struct stele_node_watch *watch)
{
    const struct stele_active *active = watch->active;
    return active->is_active && active->registry.is_active && active->peers->shard != NULL && !active->peers->is_ended;
}

const struct stele_node_registration *stele_node_watch_find(const struct stele_node_watch *watch, int32_t node_id)
{
    const struct stele_active *active = watch->active;
    const struct stele_node_registration *node =
        active->is_active && active->registry.is_active ? stele_registry_find(&active->registry, node_id) : NULL;
    return node == NULL || node->is_fenced ? NULL : node;
}

static void probe_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_node_probe *probe = STELE_CONTAINER_OF(call, struct stele_node_probe, call);
    (void)answer;
    probe->is_in_flight = false;
    if (err == STELE_OK)
        probe->peer->heard_ms = stele_env_mono_ms(probe->peer->peers->shard->env);
}

static void send_probe(struct stele_node_watch *watch, struct stele_peer *peer)
{
    struct stele_node_probe *probe = &watch->probes[peer - peer->peers->items];
    struct stele_request request = {.header.api = STELE_API_DESCRIBE_QUORUM, .body.describe_quorum.is_local = true};
    if (probe->is_in_flight || peer->peers->is_ended)
        return;
    probe->peer = peer;
    probe->call.done = probe_done;
    probe->is_in_flight = true;
    if (stele_peers_call(peer, &probe->call, &request) != STELE_OK)
        probe->is_in_flight = false;
}

static int64_t last_fetch_ms(const struct stele_quorum_progress *replicas, int32_t count, int32_t node_id)
{
    int64_t last_ms = -1;
    for (int32_t i = 0; i < count; i++) {
        if (replicas[i].key.node_id == node_id)
            last_ms = stele_max_i64(last_ms, replicas[i].contact_ms);
    }
    return last_ms;
}

/* The previous controller looks for its successor with a fetch, which also arrives when only the way back is cut. */
static bool may_fetch_blindly(const struct stele_node_watch *watch, const struct stele_peer *peer)
{
    const struct stele_quorum *quorum = &watch->active->mlog->quorum;
    const int32_t at = stele_voters_find_node(stele_quorum_voters(quorum), peer->node_id);
    return watch->probes[peer - peer->peers->items].was_controller && at >= 0 &&
           quorum->voters[at].synced_offset <= quorum->epoch_start;
}

/* The node's last metadata fetch or heartbeat. */
static int64_t last_request_ms(const struct stele_node_watch *watch, int32_t node_id, bool ignores_fetches)
{
    const struct stele_quorum *quorum = &watch->active->mlog->quorum;
    const int64_t fetch_ms = stele_max_i64(last_fetch_ms(quorum->voters, stele_quorum_voters(quorum)->count, node_id),
                                           last_fetch_ms(quorum->observers, quorum->observer_count, node_id));
    int64_t heartbeat_ms = stele_registry_contact_ms(&watch->active->registry, node_id);
    if (STELE_GUARD(670)) /* a heartbeat still arrives when only the way back is cut */
        heartbeat_ms = stele_min_i64(heartbeat_ms, stele_link_monitor_contact_ms(watch->active->links, node_id));
    return ignores_fetches ? heartbeat_ms : stele_max_i64(fetch_ms, heartbeat_ms);
}

/* For a voter other than the previous controller, no earlier than this controller's election. */
static int64_t last_heard_ms(const struct stele_node_watch *watch, const struct stele_peer *peer)
{
    const bool is_blind = may_fetch_blindly(watch, peer) && STELE_GUARD(GUARD_BLIND_FETCH_IS_NO_CONTACT);
    return stele_max_i64(0, stele_max_i64(peer->heard_ms, last_request_ms(watch, peer->node_id, is_blind)));
}

static int64_t silence_limit_ms(const struct stele_node_watch *watch)
{
    return stele_link_monitor_limit_ms(watch->active->links);
}

/* Returns when to check this peer again. */
static int64_t check_peer(struct stele_node_watch *watch, struct stele_peer *peer, int64_t now_ms)
{
    struct stele_node_probe *probe = &watch->probes[peer - peer->peers->items];
    const struct stele_node_registration *node = stele_node_watch_find(watch, peer->node_id);
    const int64_t heard_ms = last_heard_ms(watch, peer);
    /* A late heartbeat can reveal a contact that is long past. It adds only the time up to that contact. */
    if (probe->silent_since_ms >= 0 && heard_ms > probe->silent_since_ms && now_ms >= heard_ms + QUIET_MS &&
        STELE_GUARD(887)) {
        probe->left_ms =
            stele_min_i64(probe->left_ms + heard_ms - probe->silent_since_ms, silence_limit_ms(watch) - QUIET_MS);
        probe->silent_since_ms = heard_ms;
    }
    if (node == NULL || heard_ms > probe->silent_since_ms)
        probe->silent_since_ms = -1;
    if (node == NULL)
        return INT64_MAX;
    if (probe->silent_since_ms >= 0) {
        probe->left_ms -= stele_min_i64(now_ms - watch->checked_ms, CHECK_MS_MAX);
    } else if (now_ms < heard_ms + QUIET_MS) {
        return heard_ms + QUIET_MS;
    } else {
        probe->silent_since_ms = heard_ms;
        probe->left_ms = silence_limit_ms(watch) - QUIET_MS;
    }
    send_probe(watch, peer);
    if (probe->left_ms <= 0)
        watch->suspect(watch, node);
    return now_ms + CHECK_MS;
}

void stele_node_watch_discount_stall(struct stele_node_watch *watch)
{
    const int64_t now_ms = now_of(watch);
    const int64_t stall_ms = now_ms - stele_max_i64(watch->timer.deadline_ms, watch->stall_end_ms);
    if (!is_watching(watch) || stall_ms <= CHECK_MS_MAX || !STELE_GUARD(GUARD_STALL_ENDS_NO_SESSION))
        return;
    stele_registry_postpone(&watch->active->registry, stall_ms, now_ms);
    watch->stall_end_ms = now_ms;
}

static void check(struct stele_timer *timer)
{
    struct stele_node_watch *watch = STELE_CONTAINER_OF(timer, struct stele_node_watch, timer);
    struct stele_peers *peers = watch->active->peers;
    if (!is_watching(watch))
        return;
    stele_node_watch_discount_stall(watch);
    const int64_t now_ms = now_of(watch);
    int64_t next_ms = now_ms + QUIET_MS;
    for (int i = 0; i < peers->count; i++)
        next_ms = stele_min_i64(next_ms, check_peer(watch, &peers->items[i], now_ms));
    watch->checked_ms = now_ms;
    stele_shard_arm(watch->active->shard, timer, next_ms);
}

/* Every unfenced node has a new session now, including one that died with the previous controller. */
static void begin_epoch(struct stele_node_watch *watch)
{
    struct stele_peers *peers = watch->active->peers;
    watch->checked_ms = now_of(watch);
    for (int i = 0; i < peers->count; i++) {
        struct stele_peer *peer = &peers->items[i];
        struct stele_node_probe *probe = &watch->probes[i];
        const struct stele_node_registration *node = stele_node_watch_find(watch, peer->node_id);
        probe->silent_since_ms = -1;
        probe->was_controller = peer->node_id == watch->previous_leader_id;
        if (node == NULL)
            continue;
        if (probe->was_controller) {
            probe->silent_since_ms = last_heard_ms(watch, peer);
            probe->left_ms =
                stele_max_i64(PREVIOUS_LEADER_MS, peer->heard_ms + silence_limit_ms(watch) - watch->checked_ms);
        }
        if (peer->is_gone)
            watch->suspect(watch, node);
        send_probe(watch, peer);
    }
    watch->previous_leader_id = STELE_NO_NODE;
    stele_shard_arm(watch->active->shard, &watch->timer, watch->checked_ms + CHECK_MS);
}

void stele_node_watch_update(struct stele_node_watch *watch, bool is_new_epoch)
{
    const struct stele_metadata_log *mlog = watch->active->mlog;
    const int32_t leader_id = mlog->is_running ? mlog->quorum.election.leader_id : STELE_NO_NODE;
    if (leader_id != STELE_NO_NODE && leader_id != watch->active->node->node_id)
        watch->previous_leader_id = leader_id;
    if (!is_watching(watch))
        stele_timer_cancel(watch->active->shard->wheel, &watch->timer);
    else if (is_new_epoch || !stele_timer_is_armed(&watch->timer))
        begin_epoch(watch);
}

void stele_node_watch_peer_changed(struct stele_node_watch *watch, struct stele_peer *peer, bool was_up)
{
    const struct stele_node_registration *node = stele_node_watch_find(watch, peer->node_id);
    if (peer->is_up || node == NULL)
        return;
    if (was_up)
        send_probe(watch, peer);
    else if (peer->is_gone)
        watch->suspect(watch, node);
}

void stele_node_watch_probe(struct stele_node_watch *watch, int32_t node_id)
{
    struct stele_peer *peer = is_watching(watch) ? stele_peers_find(watch->active->peers, node_id) : NULL;
    if (peer != NULL && stele_node_watch_find(watch, node_id) != NULL)
        send_probe(watch, peer);
}

const char *stele_node_watch_cause(const struct stele_node_watch *watch, int32_t node_id)
{
    const struct stele_registry *registry = &watch->active->registry;
    const struct stele_peer *peer = is_watching(watch) ? stele_peers_find(watch->active->peers, node_id) : NULL;
    const struct stele_node_probe *probe = peer != NULL ? &watch->probes[peer - peer->peers->items] : NULL;
    const int64_t contact_ms = stele_registry_contact_ms(registry, node_id);
    if (peer != NULL && peer->is_gone)
        return "it accepts no connections";
    if (probe != NULL && probe->silent_since_ms >= 0 && probe->left_ms <= 0)
        return "it does not respond to probes";
    if (contact_ms < 0 || now_of(watch) >= contact_ms + registry->settings.session_ms)
        return "it sent no heartbeat for broker.session.timeout.ms";
    return "its connection to the controller closed";
}

bool stele_node_watch_is_quiet(const struct stele_node_watch *watch, int32_t node_id)
{
    if (!is_watching(watch) || node_id == watch->active->node->node_id)
        return false;
    const struct stele_peer *peer = stele_peers_find(watch->active->peers, node_id);
    if (peer != NULL)
        return watch->probes[peer - peer->peers->items].silent_since_ms >= 0;
    return now_of(watch) >= last_request_ms(watch, node_id, false) + QUIET_MS &&
           STELE_GUARD(GUARD_UNPROBED_NODE_IS_QUIET);
}

void stele_node_watch_init(struct stele_node_watch *watch, struct stele_active *active,
                           void (*suspect)(struct stele_node_watch *, const struct stele_node_registration *))
{
    *watch = (struct stele_node_watch){.active = active, .previous_leader_id = STELE_NO_NODE, .suspect = suspect};
    for (size_t i = 0; i < STELE_ARRAY_LEN(watch->probes); i++)
        watch->probes[i].silent_since_ms = -1;
    stele_timer_init(&watch->timer, check);
}

void stele_node_watch_end(struct stele_node_watch *watch)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(watch->probes); i++) {
        struct stele_node_probe *probe = &watch->probes[i];
        if (probe->is_in_flight)
            stele_link_cancel(&probe->peer->control, &probe->call);
        probe->is_in_flight = false;
    }
    stele_timer_cancel(watch->active->shard->wheel, &watch->timer);
}
