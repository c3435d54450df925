#include "node/quorum/clock_monitor.h"

#include "node/core/context.h"

#include <stdio.h>

enum {
    POLL_MS = 3000,
    ROUND_TRIP_MAX_MS = 2000, /* a slower response says too little about the time */
    SAMPLE_VALID_MS = 60000,
    UNCONFIRMED_WARN_MS = 10000, /* a start or a change of voters needs a poll first */
    WARN_AGAIN_MS = 10 * 60000
};

static const int64_t wall_max_ms = INT64_MAX / 4; /* differences of clocks cannot overflow */

static void warn(struct stele_clock_monitor *monitor, const struct stele_clock_samples *samples)
{
    struct stele_env *env = monitor->mlog->shard->env;
    struct stele_clock_reading reading = stele_node_clock(monitor->mlog->shard->node, env);
    if (reading.is_trusted) {
        if (monitor->has_warned)
            stele_trace(env, STELE_TRACE_CLOCK_TRUSTED, NULL, NULL, 0, 0, 0);
        monitor->has_warned = false;
        monitor->warn_ms = samples->now_ms + UNCONFIRMED_WARN_MS;
        return;
    }
    bool is_confirmed = !reading.is_pending && monitor->check.reference.basis != STELE_CLOCK_NO_MAJORITY;
    if (samples->now_ms < monitor->warn_ms && (monitor->has_warned || !is_confirmed))
        return;
    monitor->has_warned = true;
    monitor->warn_ms = samples->now_ms + WARN_AGAIN_MS;
    bool is_ahead = reading.skew_ms > 0;
    int64_t seconds = (is_ahead ? reading.skew_ms : -reading.skew_ms) / 1000;
    if (!is_confirmed)
        stele_trace(env, STELE_TRACE_CLOCK_UNCONFIRMED, NULL, NULL, samples->silent_count, 0, 0);
    else if (samples->count > 0)
        stele_trace(env, STELE_TRACE_CLOCK_SKEWED, NULL, is_ahead ? "ahead of" : "behind", seconds, 0, 0);
    else
        stele_trace(env, STELE_TRACE_CLOCK_STEPPED, NULL, is_ahead ? "forward" : "back", seconds,
                    STELE_CLOCK_SETTLE_MS / 60000, 0);
}

static void evaluate(struct stele_clock_monitor *monitor)
{
    const struct stele_voters *voters = stele_quorum_voters(&monitor->mlog->quorum);
    int64_t bases_ms[STELE_VOTERS_MAX], now_ms = stele_env_mono_ms(monitor->mlog->shard->env);
    struct stele_clock_samples samples = {
        .now_ms = now_ms, .own_base_ms = stele_env_wall_ms(monitor->mlog->shard->env) - now_ms, .bases_ms = bases_ms};
    for (int i = 0; i < voters->count; i++) {
        const struct stele_voter_clock *voter = &monitor->voters[i];
        bool is_polled = voter->node_id == voters->keys[i].node_id;
        if (voters->keys[i].node_id == monitor->mlog->shard->node->node_id)
            samples.is_voter = true;
        else if (is_polled && voter->is_clockless)
            samples.clockless_count++;
        else if (is_polled && now_ms < voter->valid_ms)
            bases_ms[samples.count++] = voter->base_ms;
        else
            samples.silent_count++;
    }
    stele_clock_check_step(&monitor->check, &samples);
    monitor->mlog->shard->node->clock_base_ms = monitor->check.reference.base_ms;
    monitor->mlog->shard->node->clock_basis = monitor->check.reference.basis;
    warn(monitor, &samples);
}

static void poll_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_voter_clock *voter = STELE_CONTAINER_OF(call, struct stele_voter_clock, call);
    voter->is_polling = false;
    if (err != STELE_OK)
        return;
    const struct stele_hello_response *hello = &answer->response->body.hello;
    int64_t now_ms = stele_env_mono_ms(voter->monitor->mlog->shard->env);
    if (hello->err != STELE_OK || hello->node_id != voter->node_id)
        return;
    if (now_ms - voter->sent_ms > ROUND_TRIP_MAX_MS || hello->wall_ms < 0 || hello->wall_ms > wall_max_ms)
        return;
    voter->is_clockless = hello->wall_ms == 0;
    voter->base_ms = hello->wall_ms - now_ms; /* too early by the response's delay, which only postpones deletion */
    voter->valid_ms = now_ms + SAMPLE_VALID_MS;
    evaluate(voter->monitor);
}

static void next_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    struct stele_voter_clock *voter = STELE_CONTAINER_OF(link, struct stele_voter_clock, link);
    const struct stele_peer *peer = stele_peers_find(voter->monitor->peers, voter->node_id);
    (void)snprintf(out_address, STELE_ADDRESS_BYTES, "%s", peer != NULL ? peer->address : "");
}

/* Gives the slot to another voter, or to none. */
static void assign(struct stele_voter_clock *voter, int32_t node_id)
{
    struct stele_clock_monitor *monitor = voter->monitor;
    if (voter->node_id == node_id)
        return;
    if (voter->is_polling)
        stele_link_cancel(&voter->link, &voter->call);
    if (voter->node_id != STELE_NO_NODE)
        stele_link_close(&voter->link);
    *voter = (struct stele_voter_clock){.monitor = monitor, .node_id = node_id, .valid_ms = INT64_MIN};
    if (node_id == STELE_NO_NODE)
        return;
    stele_link_init(&voter->link, monitor->peers->group);
    voter->link.node_id = node_id;
    voter->link.next_address = next_address;
}

static void poll_voter(struct stele_voter_clock *voter, int64_t now_ms)
{
    const struct stele_link_group *group = voter->monitor->peers->group;
    struct stele_request request = {.header.api = STELE_API_HELLO,
                                    .body.hello = {.software_name = group->software_name,
                                                   .software_version = STELE_VERSION,
                                                   .role = group->role,
                                                   .node_id = group->node_id,
                                                   .cluster_id = group->cluster_id}};
    if (now_ms >= voter->valid_ms) /* the address may now belong to another node */
        stele_link_drop(&voter->link);
    voter->sent_ms = now_ms;
    voter->call.done = poll_done;
    voter->is_polling = stele_link_call(&voter->link, &voter->call, &request, NULL) == STELE_OK;
}

static void poll_voters(struct stele_timer *timer)
{
    struct stele_clock_monitor *monitor = STELE_CONTAINER_OF(timer, struct stele_clock_monitor, timer);
    const int64_t now_ms = stele_env_mono_ms(monitor->mlog->shard->env);
    const struct stele_voters *voters = stele_quorum_voters(&monitor->mlog->quorum);
    stele_shard_arm(monitor->mlog->shard, timer, now_ms + POLL_MS);
    evaluate(monitor);
    for (int i = 0; i < STELE_VOTERS_MAX; i++) {
        struct stele_voter_clock *voter = &monitor->voters[i];
        bool is_peer = i < voters->count && stele_peers_find(monitor->peers, voters->keys[i].node_id) != NULL;
        assign(voter, is_peer ? voters->keys[i].node_id : STELE_NO_NODE);
        if (is_peer && !voter->is_polling)
            poll_voter(voter, now_ms);
    }
}

void stele_clock_monitor_start(struct stele_clock_monitor *monitor, struct stele_metadata_log *mlog,
                               struct stele_peers *peers)
{
    monitor->mlog = mlog;
    monitor->peers = peers;
    monitor->warn_ms = stele_env_mono_ms(mlog->shard->env) + UNCONFIRMED_WARN_MS;
    for (int i = 0; i < STELE_VOTERS_MAX; i++)
        monitor->voters[i] = (struct stele_voter_clock){.monitor = monitor, .node_id = STELE_NO_NODE};
    stele_timer_init(&monitor->timer, poll_voters);
    poll_voters(&monitor->timer);
}

void stele_clock_monitor_stop(struct stele_clock_monitor *monitor)
{
    if (monitor->peers == NULL)
        return;
    stele_timer_cancel(monitor->mlog->shard->wheel, &monitor->timer);
    monitor->peers = NULL;
    for (int i = 0; i < STELE_VOTERS_MAX; i++)
        assign(&monitor->voters[i], STELE_NO_NODE);
}
