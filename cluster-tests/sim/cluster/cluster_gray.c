#include "cluster-tests/sim/cluster/cluster_gray.h"

#include "cluster-tests/sim/cluster/cluster_stalls.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "cluster-tests/sim/runtime/sim_net_struct.h"
#include "storage/journal/journal_format.h"

#include <stdlib.h>
#include <string.h>

/* The files that produce requests wait for. Most of their syncs are of the journal. */
static const char *const data_files[] = {"*/stalls-*/*.log", "*/" STELE_JOURNAL_FILE};

enum { STREAM_PLAN = 2700, STREAM_FAULT, MS = 1000 };

enum kind {
    CUT_LINK,
    ISOLATED,
    CLOSED_PORT,
    CLOSED_TO_NODES,
    CLOSED_TO_FOLLOWERS,
    WRONG_MTU,
    HUNG_DISK,
    SLOW_LINKS,
    SLOW_DISKS,
    IDLE_FIREWALLS,
    KIND_COUNT
};

static const char *const names[KIND_COUNT] = {
    [CUT_LINK] = "a cut link",
    [ISOLATED] = "an isolated node",
    [CLOSED_PORT] = "a closed port",
    [CLOSED_TO_NODES] = "a port that is closed to nodes",
    [CLOSED_TO_FOLLOWERS] = "a port that is closed to followers",
    [WRONG_MTU] = "a wrong MTU",
    [HUNG_DISK] = "a hung disk",
    [SLOW_LINKS] = "all links slow",
    [SLOW_DISKS] = "all disks slow",
    [IDLE_FIREWALLS] = "firewalls that replication does not cross",
};

static enum kind kind_of(uint64_t seed)
{
    return (enum kind)(seed % KIND_COUNT);
}

/* A third of the seeds keep the default. */
static void draw_setting(struct cluster_frame *frame, struct stele_prng *prng, const char *name, int64_t least,
                         int64_t most)
{
    const int64_t value = stele_prng_range(prng, least, stele_prng_range(prng, least, most));
    if (sim_chance(prng, 2, 3))
        frame->nodes[frame->node_setting_count++] = cluster_setting_of(name, value);
}

void cluster_gray_plan(struct cluster_plan *plan, uint64_t seed)
{
    static const int min_isrs[] = {1, 1, 2, 2, 2, 2, 3};
    const enum kind kind = kind_of(seed);
    struct cluster_frame *frame = &plan->frame;
    struct stele_prng prng;
    stele_prng_init(&prng, seed, STREAM_PLAN);
    const int node_count = kind == CLOSED_TO_FOLLOWERS || sim_chance(&prng, 1, 4) ? 5 : 3;
    const int min_isr = min_isrs[stele_prng_below(&prng, STELE_ARRAY_LEN(min_isrs))];
    cluster_plan_of(plan, seed, kind == IDLE_FIREWALLS ? 6 : node_count);
    *frame = (struct cluster_frame){.lasts_us = (int64_t)300000 * MS,
                                    .is_strict = true,
                                    .topic_count = 1,
                                    .partition_count = 1,
                                    .client_count = 1,
                                    .stalls = cluster_stall_gray()};
    frame->topics[frame->topic_setting_count++] = cluster_setting_of("min.insync.replicas", min_isr);
    if (kind == SLOW_DISKS || sim_chance(&prng, 1, 3))
        frame->topics[frame->topic_setting_count++] = (struct cluster_setting){"flush.before.ack", "true"};
    frame->nodes[frame->node_setting_count++] = cluster_setting_of("leader.imbalance.check.interval.seconds", 1);
    if (sim_chance(&prng, 1, 5)) /* which adds groups */
        frame->nodes[frame->node_setting_count++] = cluster_setting_of("offsets.topic.num.partitions", 3);
    draw_setting(frame, &prng, "broker.session.timeout.ms", 6000, 60000);
    /* Without an ELR, a leader must hear of failed fetches before it drops its last follower. */
    draw_setting(frame, &prng, "replica.lag.time.max.ms", min_isr == 1 ? 3000 : 1000, 15000);
    draw_setting(frame, &prng, "replica.fetch.wait.max.ms", 200, 1000);
    draw_setting(frame, &prng, "log.dir.io.timeout.ms", 4000, 15000);
}

/* The bounds of docs/operations-reference.md, worked out without the product's code. */

static int64_t setting(const struct cluster *run, const char *name)
{
    return stele_settings_int(run->nodes[0].server.settings, name);
}

static int64_t silence_ms(const struct cluster *run)
{
    return stele_max_i64(2000, setting(run, "broker.session.timeout.ms") / 4);
}

static int64_t handover_ms(const struct cluster *run)
{
    const int64_t comparison_ms = setting(run, "replica.lag.time.max.ms") < 3000 ? 5000 : 0;
    return 2 * silence_ms(run) + setting(run, "replica.fetch.wait.max.ms") + 5000 + comparison_ms;
}

static bool follows(const struct stele_image *image, int follower, int leader)
{
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct stele_partition_state *state = &topic->partitions[i].state;
            if (state->leader_id == leader + 1 && stele_node_set_has(&state->replicas, follower + 1))
                return true;
        }
    }
    return false;
}

static void draw_links(const struct cluster *run, const struct stele_metadata_log *mlog, struct stele_prng *prng,
                       struct gray_fault *fault)
{
    const enum kind kind = kind_of(run->plan.seed);
    const int count = run->node_count, controller = mlog->quorum.self.node_id - 1;
    const int other = (fault->node + ((fault->node + 1) % count == controller ? 2 : 1)) % count;
    const int64_t ways = stele_prng_range(prng, 1, 3);
    for (int i = 0; i < count * count; i++) {
        const int from = i / count, to = i % count;
        bool is_hit = (from == fault->node && ways != 1) || (to == fault->node && ways != 2);
        if (kind == CUT_LINK)
            is_hit = is_hit && (from == other || to == other);
        else if (kind == CLOSED_TO_NODES || kind == CLOSED_TO_FOLLOWERS)
            is_hit = to == fault->node && (kind == CLOSED_TO_NODES || follows(&mlog->image, from, to));
        else if (kind == IDLE_FIREWALLS)
            is_hit = to != controller && !follows(&mlog->image, from, to);
        fault->is_hit[from][to] = from != to && (is_hit || kind == SLOW_LINKS);
    }
}

struct gray_fault cluster_gray_draw(const struct cluster *run, const struct stele_metadata_log *mlog)
{
    const enum kind kind = kind_of(run->plan.seed);
    const int controller = mlog->quorum.self.node_id - 1;
    const char *min_isr = cluster_frame_topic_setting(&run->plan.frame, "min.insync.replicas");
    const int64_t io_timeout_ms = setting(run, "log.dir.io.timeout.ms");
    struct stele_prng prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_FAULT);
    const int step = (int)stele_prng_range(&prng, kind == CUT_LINK || kind == CLOSED_TO_FOLLOWERS, run->node_count - 1);
    struct gray_fault fault = {.name = names[kind],
                               .node = (controller + step) % run->node_count,
                               .bound_ms = handover_ms(run),
                               .needs_large_records = kind == WRONG_MTU,
                               .disk_ops = SIM_DISK_BIT(SIM_DISK_SYNC),
                               .rates = run->world.net->rates};
    draw_links(run, mlog, &prng, &fault);
    if (kind == CUT_LINK || kind == ISOLATED)
        fault.bound_ms = silence_ms(run) + (fault.node == controller ? 2750 : 750);
    if (kind == HUNG_DISK)
        fault.bound_ms = io_timeout_ms + 5000;
    if (kind == SLOW_DISKS)
        fault.delay_ms = stele_prng_range(&prng, io_timeout_ms / 2, 2 * io_timeout_ms);
    fault.lasts_ms = stele_max_i64(fault.bound_ms, fault.delay_ms) + 4000;
    if (kind == HUNG_DISK) {
        fault.delay_ms = fault.lasts_ms;
        fault.disk_ops = SIM_DISK_BIT(cluster_frame_flushes(&run->plan.frame) ? SIM_DISK_SYNC : SIM_DISK_WRITE);
    }
    if (kind == SLOW_LINKS) /* beyond that, the metadata quorum's requests time out */
        fault.delay_ms = stele_prng_range(&prng, 300, 700);
    fault.recovery_ms = 2 * (silence_ms(run) + fault.delay_ms) + 4000;
    if (kind == CUT_LINK || kind == SLOW_LINKS || kind == SLOW_DISKS)
        fault.outcome = GRAY_LEADERS_STAY;
    if (kind == SLOW_LINKS || kind == SLOW_DISKS || (min_isr != NULL && strcmp(min_isr, "3") == 0))
        fault.bound_ms = 0;
    if (kind == IDLE_FIREWALLS) {
        fault.outcome = GRAY_ISRS_STAY;
        fault.bound_ms = 500;
    }
    return fault;
}

static void switch_link(struct cluster *run, const struct gray_fault *fault, int from, int to, bool is_on)
{
    const enum kind kind = kind_of(run->plan.seed);
    if (kind == CUT_LINK || kind == ISOLATED)
        (is_on ? sim_net_block : sim_net_free)(&run->world, from, to);
    else if (kind == CLOSED_TO_NODES || kind == CLOSED_TO_FOLLOWERS || kind == IDLE_FIREWALLS)
        sim_net_close_port(&run->world, from, to, is_on);
    else if (kind == WRONG_MTU)
        sim_net_lose_large(&run->world, from, to, is_on);
    else if (kind == SLOW_LINKS)
        sim_net_delay(&run->world, from, to, is_on ? fault->delay_ms * MS : 0);
}

void cluster_gray_switch(struct cluster *run, const struct gray_fault *fault, bool is_on)
{
    const enum kind kind = kind_of(run->plan.seed);
    if (kind == CLOSED_PORT)
        sim_net_firewall(&run->world, fault->node, is_on);
    if (kind == SLOW_LINKS) { /* a new connection gets a small congestion window */
        struct sim_net_rates rates = fault->rates;
        rates.pipe_bytes_min = rates.pipe_bytes_max = 3000;
        sim_net_set_rates(&run->world, is_on ? &rates : &fault->rates);
    }
    for (int from = 0; from < run->node_count; from++) {
        struct sim_disk *disk = run->nodes[from].server.disk;
        for (size_t i = 0; i < STELE_ARRAY_LEN(data_files); i++) {
            if (!is_on)
                sim_disk_mend(disk, data_files[i]);
            else if (kind == SLOW_DISKS || (kind == HUNG_DISK && from == fault->node))
                sim_disk_break(disk, data_files[i], fault->disk_ops, STELE_OK, fault->delay_ms * MS);
        }
        for (int to = 0; to < run->node_count; to++) {
            if (fault->is_hit[from][to])
                switch_link(run, fault, from, to, is_on);
        }
    }
}
