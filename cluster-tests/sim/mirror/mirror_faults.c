/* Random faults on both clusters and between them. Only power losses can lose data, and they occur only where every
 * log has flush.before.ack, so any combination is within the budget of cluster_budget.h. */
#include "cluster-tests/sim/mirror/mirror_run.h"

#include "cluster-tests/sim/cluster/fault_filter.h"

enum { PAUSE_US_MAX = 3000000, LASTS_US_MAX = 6000000, CALLS_MAX = 40 };

enum kind { KILL, KILL_ALL, STOP, CRASH, PAUSE, ISOLATE, SEPARATE, ONE_WAY, RESET, STALL, HALF_OPEN, KIND_COUNT };

static int64_t draw(struct mirror_run *run, int64_t low, int64_t high)
{
    return stele_prng_range(&run->fault_prng, low, high);
}

static uint32_t hosts_of(const struct mirror_run *run, int side)
{
    uint32_t hosts = 0;
    for (int i = 0; i < MIRROR_NODES; i++)
        hosts |= 1u << run->nodes[side][i].host;
    return hosts;
}

static void block(struct mirror_run *run, uint32_t from, uint32_t to, bool is_on)
{
    for (int a = 0; a < MIRROR_SIDES * MIRROR_NODES; a++) {
        for (int b = 0; b < MIRROR_SIDES * MIRROR_NODES; b++) {
            if (a != b && (from >> a & 1) != 0 && (to >> b & 1) != 0)
                (is_on ? sim_net_block : sim_net_free)(&run->world, a, b);
        }
    }
}

void mirror_faults_separate(struct mirror_run *run, bool is_on)
{
    block(run, hosts_of(run, 0), hosts_of(run, 1), is_on);
    block(run, hosts_of(run, 1), hosts_of(run, 0), is_on);
}

void mirror_faults_cut_link(const struct mirror_node *a, const struct mirror_node *b, bool is_on)
{
    block(a->run, 1u << a->host, 1u << b->host, is_on);
    block(a->run, 1u << b->host, 1u << a->host, is_on);
}

void mirror_faults_isolate(struct mirror_node *node, bool is_on)
{
    block(node->run, 1u << node->host, hosts_of(node->run, node->side), is_on);
    block(node->run, hosts_of(node->run, node->side), 1u << node->host, is_on);
}

static void run_mend(struct sim_event *event)
{
    const struct mirror_cut *cut = STELE_CONTAINER_OF(event, struct mirror_cut, end);
    block(cut->run, cut->from, cut->to, false);
}

static void cut(struct mirror_run *run, uint32_t from, uint32_t to, int64_t us)
{
    for (int i = 0; i < MIRROR_CUTS_MAX; i++) {
        if (run->cuts[i].end.slot != 0)
            continue;
        run->cuts[i].from = from;
        run->cuts[i].to = to;
        block(run, from, to, true);
        sim_event_after(&run->world, &run->cuts[i].end, us);
        return;
    }
}

static void cut_both(struct mirror_run *run, uint32_t a, uint32_t b, int64_t us)
{
    cut(run, a, b, us);
    cut(run, b, a, us);
}

void mirror_faults_isolate_for(struct mirror_node *node, int64_t us)
{
    cut_both(node->run, 1u << node->host, hosts_of(node->run, node->side), us);
}

static enum sim_death draw_death(struct mirror_run *run)
{
    return run->flushes ? (enum sim_death)draw(run, SIM_DEATH_KILL, SIM_DEATH_POWER_ADVERSARIAL) : SIM_DEATH_KILL;
}

void mirror_faults_arm(struct mirror_node *node, int64_t call)
{
    static const struct sim_disk_fault crash = {
        .ops = SIM_DISK_BIT(SIM_DISK_WRITE) | SIM_DISK_BIT(SIM_DISK_SYNC), .err = STELE_IO, .is_crash = true};
    if (node->server.state == SIM_SERVER_DOWN || sim_disk_is_stopped(node->server.disk))
        return;
    node->how = draw_death(node->run);
    sim_disk_arm(node->server.disk, call, &crash);
}

static void strike(struct mirror_run *run, enum kind kind, struct mirror_node *node, int64_t us)
{
    const int far_side = run->which->has_one_side ? node->side : 1 - node->side;
    const struct mirror_node *far = &run->nodes[far_side][draw(run, 0, MIRROR_NODES - 1)];
    const bool is_serving = node->server.state == SIM_SERVER_SERVING && node->server.end.slot == 0;
    const enum sim_death death = draw_death(run);
    switch (kind) {
    case KILL:
        mirror_node_kill(node, death, us);
        break;
    case KILL_ALL:
        for (int i = 0; i < MIRROR_NODES; i++)
            mirror_node_kill(&run->nodes[node->side][i], death, us);
        break;
    case STOP:
        if (is_serving)
            sim_server_stop(&node->server);
        break;
    case CRASH:
        mirror_faults_arm(node, draw(run, 1, CALLS_MAX));
        break;
    case PAUSE:
        if (is_serving)
            sim_process_pause(&node->server.process, us);
        break;
    case ISOLATE: /* a deposed leader still reaches the other cluster and the clients */
        mirror_faults_isolate_for(node, us);
        break;
    case SEPARATE:
        cut_both(run, hosts_of(run, 0), hosts_of(run, 1), us);
        break;
    case ONE_WAY:
        cut(run, 1u << node->host, hosts_of(run, (int)draw(run, 0, 1)), us);
        break;
    case RESET:
        (void)sim_net_reset(&run->world, node->host, far->host, draw(run, 0, 7));
        break;
    case STALL:
        (void)sim_net_stall(&run->world, node->host, far->host, draw(run, 0, 7), us);
        break;
    case HALF_OPEN:
    case KIND_COUNT:
        (void)sim_net_silence(&run->world, node->host, far->host, draw(run, 0, 7), false);
        break;
    }
}

/* Makes the draws of strike(), so that the faults after one that is left out stay the same. */
static void skip(struct mirror_run *run, enum kind kind)
{
    (void)draw(run, 0, MIRROR_NODES - 1);
    (void)draw_death(run);
    if (kind == CRASH) {
        (void)draw(run, 1, CALLS_MAX);
        (void)draw_death(run);
    } else if (kind >= ONE_WAY) {
        (void)draw(run, 0, kind == ONE_WAY ? 1 : 7);
    }
}

static void run_fault(struct sim_event *event)
{
    static const char *const names[KIND_COUNT] = {"kill",     "kill-all", "stop",  "crash", "pause",    "isolate",
                                                  "separate", "one-way",  "reset", "stall", "half-open"};
    struct mirror_run *run = STELE_CONTAINER_OF(event, struct mirror_run, fault);
    if (run->world.now_us >= run->faults_until_us)
        return;
    const enum kind kind = draw(run, 0, 4) == 0 ? KILL : (enum kind)draw(run, 0, KIND_COUNT - 1);
    const int64_t number = draw(run, 0, MIRROR_SIDES * MIRROR_NODES - 1);
    struct mirror_node *node = &run->nodes[number / MIRROR_NODES][number % MIRROR_NODES];
    const int64_t us = draw(run, 1000, LASTS_US_MAX);
    if (fault_filter_admits(&run->world, "%s %s for %lld us", names[kind], node->server.address, (long long)us)) {
        sim_world_log(&run->world, "FAULT %s %s for %lld us", names[kind], node->server.address, (long long)us);
        run->reached[MIRROR_POINT_FAULT]++;
        if (!node->is_unused)
            strike(run, kind, node, us);
    } else if (!node->is_unused) {
        skip(run, kind);
    }
    sim_event_after(&run->world, event, draw(run, 1, PAUSE_US_MAX));
}

void mirror_faults_init(struct mirror_run *run)
{
    sim_event_init(&run->fault, "fault", NULL, run_fault);
    for (int i = 0; i < MIRROR_CUTS_MAX; i++) {
        run->cuts[i].run = run;
        sim_event_init(&run->cuts[i].end, "mend", NULL, run_mend);
    }
}

void mirror_faults_for(struct mirror_run *run, int64_t us)
{
    run->faults_until_us = run->world.now_us + us;
    sim_event_hurry(&run->world, &run->fault, sim_draw_log(&run->fault_prng, PAUSE_US_MAX));
}

static bool is_calm(const struct mirror_run *run)
{
    for (int i = 0; i < MIRROR_CUTS_MAX; i++) {
        if (run->cuts[i].end.slot != 0)
            return false;
    }
    for (int i = 0; i < MIRROR_SIDES * MIRROR_NODES; i++) {
        const struct mirror_node *node = &run->nodes[i / MIRROR_NODES][i % MIRROR_NODES];
        const struct sim_server *server = &node->server;
        if (!node->is_unused && (server->state != SIM_SERVER_SERVING || server->end.slot != 0 ||
                                 server->process.paused_us > run->world.now_us))
            return false;
    }
    return true;
}

void mirror_faults_end(struct mirror_run *run)
{
    run->faults_until_us = run->world.now_us;
    sim_event_cancel(&run->world, &run->fault);
    for (int i = 0; i < MIRROR_SIDES * MIRROR_NODES; i++)
        mirror_faults_arm(&run->nodes[i / MIRROR_NODES][i % MIRROR_NODES], 0);
    while (!is_calm(run))
        mirror_retry(run, &run->operator, 0, "the end of the faults", "a node does not serve");
}
