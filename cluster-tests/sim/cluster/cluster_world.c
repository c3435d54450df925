/* How a run goes: the shape of the cluster, its nodes' lives, the time of faults, the calm, the end. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_groups.h"
#include "cluster-tests/sim/cluster/cluster_kafka_clients.h"
#include "cluster-tests/sim/cluster/cluster_newcomers.h"
#include "cluster-tests/sim/cluster/cluster_shares.h"
#include "cluster-tests/sim/cluster/cluster_stalls.h"
#include "cluster-tests/sim/cluster/cluster_tiers.h"
#include "cluster-tests/sim/cluster/cluster_times.h"
#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { EVENTS_MAX = 6000000, LOOK_US = 20000, AUDIT_US = 1000000, WEEK_MS = 604800000 };
enum {
    STREAM_SHAPE = 900,
    STREAM_RETENTION,
    STREAM_HAS_RETENTION,
    STREAM_RACKS,
    STREAM_DIRS,
    STREAM_FETCH_LIMITS,
    STREAM_SCRUBBER,
    STREAM_LAST_CLIENT,
    STREAM_BUCKET = 896,
    STREAM_KAFKA = 897,
    STREAM_DISTANCE = 899,
    STREAM_WINDOW = 900 /* plus the number of the node */
};

const char *cluster_point_text(enum cluster_point point)
{
    static const char *const texts[CLUSTER_POINT_COUNT] = {
#define P(name, text) text,
        CLUSTER_POINTS(P)
#undef P
    };
    return texts[point];
}

/* The shape. */

void cluster_plan_of(struct cluster_plan *plan, uint64_t seed, int node_count)
{
    static const int nodes[] = {1, 2, 4, 5};
    struct stele_prng prng;
    stele_prng_init(&prng, seed, STREAM_SHAPE);
    *plan = (struct cluster_plan){
        .seed = seed, .node_count = 3, .client_count = (int)stele_prng_range(&prng, 2, CLUSTER_CLIENTS_MAX)};
    if (sim_chance(&prng, 1, 5))
        plan->node_count = nodes[stele_prng_below(&prng, STELE_ARRAY_LEN(nodes))];
    if (node_count > 0)
        plan->node_count = node_count;
}

void cluster_plan_fill(struct cluster_plan *plan)
{
    struct cluster_plan_frame frame = {.from_us = (plan->seed % 2 == 0 ? 1 : 8) * 1000000, .to_us = CLUSTER_FAULTS_US};
    if (plan->frame.lasts_us > 0)
        frame.to_us = plan->frame.lasts_us;
    if (!plan->frame.names_racks) {
        struct stele_prng prng;
        stele_prng_init(&prng, plan->seed, STREAM_RACKS);
        plan->frame.has_racks = sim_chance(&prng, 1, 2);
    }
    struct stele_prng kafka;
    stele_prng_init(&kafka, plan->seed, STREAM_KAFKA);
    plan->frame.has_kafka = plan->frame.is_strict && sim_chance(&kafka, 1, 2);
    struct stele_prng bucket;
    stele_prng_init(&bucket, plan->seed, STREAM_BUCKET);
    if (plan->frame.is_strict && plan->frame.topic_count == 0 && sim_chance(&bucket, 1, 3))
        plan->frame.has_bucket = true;
    plan->frame.has_paces = true;
    cluster_newcomers_draw(plan);
    cluster_limits_draw_memory(plan);
    cluster_plan_make(plan, &frame);
}

static void draw_net(struct cluster *run, struct stele_prng *setup)
{
    static const size_t chunks[] = {0, 0, 0, 300, 4000};
    struct sim_net_rates rates = {.latency_us_min = 20,
                                  .latency_us_max = 20 + sim_draw_log(setup, 20000),
                                  .pipe_bytes_min = 65536,
                                  .pipe_bytes_max = 262144};
    rates.chunk_bytes_max = chunks[stele_prng_below(setup, STELE_ARRAY_LEN(chunks))];
    if (sim_chance(setup, 1, 4)) { /* small windows */
        rates.pipe_bytes_min = 500;
        rates.pipe_bytes_max = 20000;
        rates.latency_us_max = stele_min_i64(rates.latency_us_max, 1000);
    }
    run->world.task_us_max = 200;
    run->world.job_us_max = 100 + sim_draw_log(setup, 5000);
    run->world.timer_us_max = 1000;
    sim_net_set_rates(&run->world, &rates);
    /* Between distant nodes, a leader often sends records before the earlier ones are acknowledged. */
    struct stele_prng prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_DISTANCE);
    if (run->plan.frame.topic_count == 0 && rates.pipe_bytes_min >= 65536 && sim_chance(&prng, 1, 3))
        run->distance_us = stele_prng_range(&prng, 2000, 10000);
}

/* Nodes. */

static void set_text(struct cluster_node *node, const char *name, const char *text)
{
    struct stele_error error = {.text = ""};
    if (stele_settings_set(node->server.settings, name, text, "run", &error) != STELE_OK)
        sim_world_fail(&node->run->world, "%s", error.text);
}

static void set_int(struct cluster_node *node, const char *name, int64_t value)
{
    char text[32];
    (void)snprintf(text, sizeof(text), "%lld", (long long)value);
    set_text(node, name, text);
}

void cluster_node_start(struct cluster_node *node)
{
    node->checked_to = 0;
    node->led_epoch = 0; /* what it leads now it may lead with more known to be committed: an only voter has all */
    cluster_replicas_forget(node);
    cluster_states_forget(node);
    node->has_disk_trouble = node->is_disk_unreadable || cluster_node_has_broken_dir(node);
    node->had_full_disk = node->is_disk_full || cluster_node_has_full_dir(node);
    node->is_short_of_memory = node->no_memory > 0;
    node->down_us = 1000000;
    node->has_served = false;
    node->refills = 0;
    node->failed_calls = sim_disk_stats(node->server.disk)->faults;
    sim_server_start(&node->server);
    node->server.process.no_memory = node->no_memory;
}

static void run_up(struct sim_event *event)
{
    struct cluster_node *node = STELE_CONTAINER_OF(event, struct cluster_node, up);
    if (node->server.state == SIM_SERVER_DOWN)
        cluster_node_start(node);
}

static void before_death(struct sim_server *server)
{
    static const enum sim_death how[] = {SIM_DEATH_KILL, SIM_DEATH_POWER_ORDERED, SIM_DEATH_POWER_ADVERSARIAL};
    struct cluster_node *node = server->arg;
    struct cluster *run = node->run;
    if (sim_disk_is_stopped(server->disk) && server->death == SIM_DEATH_KILL &&
        cluster_budget_allows(run, node, CLUSTER_HARM_CACHE))
        server->death = how[node->crash_how];
    if (run->quorum.committed_to == 0)
        cluster_reach(run, CLUSTER_POINT_FORMING_DEATH);
}

/* Only what was done to a node excuses that it does not start. */
static void check_death(struct cluster_node *node)
{
    bool is_excused = node->has_disk_trouble || node->is_short_of_memory || node->had_full_disk;
    if (node->server.death == SIM_DEATH_FAILED && !cluster_excuse(node->run, CLUSTER_EXCUSE_NODE, is_excused))
        sim_world_fail(&node->run->world, "%s could not start", node->server.process.name);
    if (node->server.death == SIM_DEATH_STOPPED && !node->server.is_stop_clean &&
        !cluster_excuse(node->run, CLUSTER_EXCUSE_NODE, is_excused))
        sim_world_fail(&node->run->world, "%s did not stop in order", node->server.process.name);
}

static void dead(struct sim_server *server)
{
    struct cluster_node *node = server->arg;
    struct cluster *run = node->run;
    check_death(node);
    bool loses = server->death == SIM_DEATH_POWER_ORDERED || server->death == SIM_DEATH_POWER_ADVERSARIAL ||
                 cluster_disk_has_failed(node) || node->wants_wipe || node->wants_remount;
    if (loses)
        cluster_note_data_loss(node);
    if (loses && run->node_count == 1 && run->outcomes != NULL) /* the only replica leads without an election */
        cluster_outcomes_excuse_producers(run->outcomes);
    if (node->wants_remount) {
        node->wants_remount = false;
        server->mounts++;
        sim_disk_crash(server->disk, SIM_DISK_ORDERED);
    }
    if (node->pending_loss > 0 &&
        !cluster_skip(run, CLUSTER_SKIP_BUDGET, run->is_calm || !cluster_budget_allows(run, node, CLUSTER_HARM_FILES)))
        cluster_lose_files(node, node->pending_loss - 1);
    node->pending_loss = 0;
    if (node->pending_state_rot > 0 &&
        !cluster_skip(run, CLUSTER_SKIP_BUDGET, run->is_calm || !cluster_budget_allows(run, node, CLUSTER_HARM_FILES)))
        cluster_rot_state(node, node->pending_state_rot - 1);
    node->pending_state_rot = 0;
    node->is_amnesiac = loses || (node->is_amnesiac && !node->has_served);
    if (node->wants_wipe) {
        for (int i = 0; i < CLUSTER_LIVES_MAX * CLUSTER_PARTITIONS_MAX; i++) {
            struct cluster_replica *replica = &node->replicas[i / CLUSTER_PARTITIONS_MAX][i % CLUSTER_PARTITIONS_MAX];
            replica->start_floor = replica->synced_to = 0;
        }
        node->wants_wipe = false;
        node->is_wiped = true;
        node->may_be_readmitted = node->is_readmitted = false;
        node->wipes++;
        cluster_reach(run, CLUSTER_POINT_WIPED);
        node->was_wiped_early = run->quorum.committed_to == 0;
        sim_world_log(&run->world, "%s: gets an empty disk", server->process.name);
        sim_server_wipe(server);
        cluster_disk_quiet(node);
    }
    if (node->wants_mount)
        cluster_node_mount(node);
    cluster_watch_look(run);
    if (!node->is_gone && !run->is_ending)
        sim_event_after(&run->world, &node->up, stele_max_i64(node->down_us, 1));
}

static void traced(struct sim_server *server, const struct stele_trace_event *event)
{
    struct cluster_node *node = server->arg;
    cluster_watch_traced(node->run, node->number, event);
    if (event->kind == STELE_TRACE_NODE_REGISTERED)
        node->run->nodes[event->a - 1].has_registered = true;
    if (cluster_newcomers_may_lose(node->run, event->subject))
        return;
    bool is_metadata = event->subject != NULL && strstr(event->subject, "__cluster_metadata") != NULL;
    if (event->kind == STELE_TRACE_METADATA_SNAPSHOT_TAKEN)
        cluster_reach(node->run, CLUSTER_POINT_SNAPSHOT);
    if (event->kind == STELE_TRACE_LOG_TRUNCATED && is_metadata && event->b > event->a)
        cluster_reach(node->run, CLUSTER_POINT_METADATA_CUT);
    if (event->kind == STELE_TRACE_LOG_RECOVERED)
        cluster_reach(node->run, CLUSTER_POINT_RECOVERY);
    node->run->reached[CLUSTER_POINT_JOURNAL_REPLAYED] |= event->kind == STELE_TRACE_JOURNAL_REPLAYED;
    node->run->reached[CLUSTER_POINT_JOURNAL_RESTORED] |= event->kind == STELE_TRACE_JOURNAL_REPLAYED && event->b > 0;
    if (event->kind == STELE_TRACE_DIR_FAILED && strcmp(event->subject, "a") != 0)
        cluster_reach(node->run, CLUSTER_POINT_DIR_FAILED);
    /* The only effect of a full disk that needs a restart: a start cannot create a log directory (docs/disks.md). */
    if (event->kind == STELE_TRACE_DIR_FAILED && node->had_full_disk && strstr(event->text, "cannot be used") != NULL)
        node->has_disk_trouble = true;
    if (event->kind == STELE_TRACE_DIR_FULL && cluster_node_has_full_dir(node))
        cluster_reach(node->run, CLUSTER_POINT_DIR_FULL);
    if (event->kind == STELE_TRACE_LEADER_RECOVERED)
        cluster_reach(node->run, CLUSTER_POINT_RECOVERED);
    if (event->kind == STELE_TRACE_LEADER_RECOVERED || event->kind == STELE_TRACE_LEADER_FORCED)
        cluster_strict_unclean(node->run->strict, event->subject);
    if (event->kind == STELE_TRACE_LOG_ROTTED)
        cluster_reach(node->run, CLUSTER_POINT_ROT_TOLD);
    if (event->kind == STELE_TRACE_REPLICA_SET_ASIDE) {
        cluster_note_set_aside(node, event->subject);
        cluster_faults_set_aside(node, (int)event->c - 1);
    }
    if (event->kind == STELE_TRACE_REPLICA_REPAIRED)
        cluster_reach(node->run, CLUSTER_POINT_REPAIRED);
    if (event->kind == STELE_TRACE_CLEANER_DONE)
        cluster_reach(node->run, event->subject != NULL && strstr(event->subject, STELE_OFFSETS_TOPIC_NAME) != NULL
                                     ? CLUSTER_POINT_GROUP_CLEANED
                                     : CLUSTER_POINT_CLEANED);
    if (event->kind == STELE_TRACE_CLEANER_FAILED)
        cluster_reach(node->run, CLUSTER_POINT_CLEAN_FAILED);
    if (event->kind == STELE_TRACE_REPLICA_SET_ASIDE)
        cluster_reach(node->run, CLUSTER_POINT_REBUILT);
    if (event->kind == STELE_TRACE_REPLICA_REFILLS) {
        cluster_reach(node->run, CLUSTER_POINT_REFILLED);
        node->refills++;
    }
    if (event->kind == STELE_TRACE_COORDINATOR_LOADED && strcmp(event->subject, STELE_TXN_TOPIC_NAME) == 0)
        cluster_txns_note_load(node->run);
    if (event->kind == STELE_TRACE_TXN_TIMED_OUT)
        cluster_reach(node->run, CLUSTER_POINT_TXN_TIMED_OUT);
    if (event->kind == STELE_TRACE_MOVE_ENDED)
        cluster_reach(node->run, CLUSTER_POINT_RELOCATED);
    if (event->kind == STELE_TRACE_MOVE_DROPPED || event->kind == STELE_TRACE_MOVE_FAILED)
        cluster_reach(node->run, CLUSTER_POINT_RELOCATE_FAILED);
}

/* The metrics begin at 0 in each life. */
static void note_streams(struct cluster_node *node)
{
    static const enum cluster_point points[] = {CLUSTER_POINT_SENT_AHEAD, CLUSTER_POINT_WINDOW_FULL,
                                                CLUSTER_POINT_REWOUND, CLUSTER_POINT_THROTTLED_SEND,
                                                CLUSTER_POINT_THROTTLED_FETCH};
    int64_t counts[STELE_ARRAY_LEN(points)] = {0};
    for (int i = STELE_SHARD_DATA; i < node->server.shard_count; i++) {
        const struct stele_metrics *metrics = &node->server.envs[i].metrics;
        counts[0] += metrics->replica_sent_ahead;
        counts[1] += metrics->replica_window_full;
        counts[2] += metrics->replica_rewinds;
        counts[3] += metrics->throttle_held_sends;
        counts[4] += metrics->throttle_held_fetches;
    }
    for (size_t i = 0; i < STELE_ARRAY_LEN(points); i++) {
        if (counts[i] > node->stream_counts[i])
            cluster_reach(node->run, points[i]);
        node->stream_counts[i] = counts[i];
    }
}

static void stepped(struct sim_server *server)
{
    struct cluster_node *node = server->arg;
    const struct stele_life *life = &server->node->control.broker.life;
    node->has_served = node->has_served || life->machine.state == STELE_LIFE_RUNNING || node->run->node_count == 1;
    cluster_tiers_note(node);
    cluster_quorum_check(server->arg);
    cluster_states_check(server->arg);
    cluster_replicas_check(server->arg);
    cluster_groups_check(node);
    note_streams(node);
    cluster_limits_note(node);
    cluster_watch_look(node->run);
}

static void init_node(struct cluster *run, int number, struct stele_prng *setup)
{
    struct cluster_node *node = &run->nodes[number];
    char name[16];
    (void)snprintf(name, sizeof(name), "n%d", number + 1);
    node->run = run;
    node->number = number;
    node->host = sim_net_host(&run->world, name);
    STELE_ASSERT(node->host == number);
    for (int other = 0; other < number; other++) {
        sim_net_delay(&run->world, number, other, run->distance_us);
        sim_net_delay(&run->world, other, number, run->distance_us);
    }
    sim_server_init(&node->server, &run->world, name);
    node->server.arg = node;
    node->server.lingers = run->plan.frame.lingers;
    node->server.retry_window_ms = cluster_times_retry_window_ms(&run->plan);
    node->server.machine_bytes = cluster_limits_draw_machine(&run->plan);
    node->server.format_level = run->plan.frame.level;
    node->server.dead = dead;
    node->server.before_death = before_death;
    node->server.traced = traced;
    node->server.stepped = stepped;
    node->server.shard_count = STELE_SHARD_DATA + (int)stele_prng_range(setup, 1, 2);
    for (int i = 0; i < CLUSTER_LIVES_MAX * CLUSTER_PARTITIONS_MAX; i++)
        node->replicas[i / CLUSTER_PARTITIONS_MAX][i % CLUSTER_PARTITIONS_MAX].stale_from = -1;
    sim_event_init(&node->up, "up", NULL, run_up);
    node->is_gone = number >= cluster_plan_founders(&run->plan);
    if (!node->is_gone)
        sim_event_after(&run->world, &node->up, 1 + sim_draw_log(setup, number == 0 ? 1000 : 3000000));
}

/* In a quarter of the runs, many batches exceed the limits of a replica fetch. */
static void draw_fetch_limits(struct cluster_node *node)
{
    struct stele_prng prng;
    stele_prng_init(&prng, node->run->plan.seed, STREAM_FETCH_LIMITS);
    if (node->run->plan.frame.topic_count > 0 || !sim_chance(&prng, 1, 4))
        return;
    set_int(node, "replica.fetch.max.bytes", stele_prng_range(&prng, 2000, 20000));
    set_int(node, "replica.fetch.response.max.bytes", stele_prng_range(&prng, 8000, 40000));
}

/* Each node draws its own window: none as in release 0.4, one response, a few, or the default. */
static void draw_window(struct cluster_node *node)
{
    struct stele_prng prng;
    stele_prng_init(&prng, node->run->plan.seed, STREAM_WINDOW + (uint64_t)node->number);
    const int64_t choice = stele_prng_range(&prng, 0, 7);
    if (choice < 4)
        set_int(node, "replica.fetch.window.bytes", choice < 2 ? choice : stele_prng_range(&prng, 1100, 12000));
}

/* The scrubber runs. If every topic has flush.before.ack, so do the internal topics from their creation on. */
static void set_strict(struct cluster_node *node)
{
    struct stele_prng prng;
    stele_prng_init(&prng, node->run->plan.seed, STREAM_SCRUBBER);
    set_int(node, "log.scrub.initial.delay.ms", stele_prng_range(&prng, 100, 10000));
    set_int(node, "log.scrub.interval.ms", stele_prng_range(&prng, 5000, 20000));
    if (cluster_frame_flushes(&node->run->plan.frame))
        set_text(node, "log.flush.before.ack", "true");
}

/* The settings of each part of the workload, and then those of the script. */
static void set_drawn(struct cluster_node *node)
{
    const struct cluster *run = node->run;
    struct cluster_setting drawn[CLUSTER_TIMES_MAX + 7 * CLUSTER_SETTINGS_MAX];
    int count = cluster_times_draw(&run->plan, drawn);
    if (run->has_retention) {
        drawn[count++] = cluster_setting_of("log.retention.check.interval.ms", 1000 + 1000 * node->number);
        drawn[count++] = cluster_setting_of("log.segment.delete.delay.ms", 1000);
    }
    count += cluster_keys_draw_node(run, node->number, drawn + count);
    count += cluster_groups_draw_node(run, drawn + count);
    count += cluster_txns_draw_node(run, drawn + count);
    count += cluster_limits_draw_node(run, node->number, drawn + count);
    count += cluster_newcomers_draw_node(run, drawn + count);
    count += cluster_tiers_draw_node(run, node->number, drawn + count);
    for (int i = 0; i < count; i++)
        set_text(node, drawn[i].name, drawn[i].value);
    for (int i = 0; i < run->plan.frame.node_setting_count; i++)
        set_text(node, run->plan.frame.nodes[i].name, run->plan.frame.nodes[i].value);
}

static void init_nodes(struct cluster *run, struct stele_prng *setup)
{
    static const char *const dirs[] = {"a", "a,b", "a,b,c"};
    struct stele_prng prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_DIRS);
    bool has_dirs = sim_chance(&prng, 1, 2) && run->plan.frame.topic_count == 0;
    int64_t snapshot_bytes = sim_chance(setup, 1, 2) ? stele_prng_range(setup, 2000, 20000) : 20971520;
    for (int i = 0; i < run->node_count; i++) {
        init_node(run, i, setup);
        if (run->nodes[i].is_gone)
            continue;
        size_t used = strlen(run->peers);
        (void)snprintf(run->peers + used, sizeof(run->peers) - used, "%s%s", i == 0 ? "" : ",",
                       run->nodes[i].server.address);
    }
    for (int i = 0; i < run->node_count; i++) {
        struct cluster_node *node = &run->nodes[i];
        set_int(node, "node.id", i + 1);
        if (run->node_count > 1 || run->plan.seed % 4 == 0) /* a single node mostly runs without peers */
            set_text(node, "peers", run->peers);
        node->dir_count = has_dirs ? (int)stele_prng_range(&prng, 1, CLUSTER_DIRS_MAX) : 1;
        if (run->plan.frame.dir_count > 0)
            node->dir_count = run->plan.frame.dir_count;
        if (node->dir_count > 1)
            cluster_reach(run, CLUSTER_POINT_DIRS);
        set_text(node, "log.dirs", dirs[node->dir_count - 1]);
        set_int(node, "log.dir.reserve.bytes", 100000);
        set_int(node, "metadata.log.max.record.bytes.between.snapshots", snapshot_bytes);
        set_int(node, "num.network.threads", node->server.shard_count - STELE_SHARD_DATA);
        draw_fetch_limits(node);
        draw_window(node);
        if (run->plan.frame.is_strict)
            set_strict(node);
        if (run->plan.frame.topic_count == 0 && run->plan.seed % 2 == 0)
            set_int(node, "log.dir.io.timeout.ms", 2000);
        if (run->plan.frame.has_racks)
            set_int(node, "broker.rack", i + 1);
        set_drawn(node);
    }
}

/* Topics. */

/* As the script wants it. */
static void shape_topic(const struct cluster_frame *frame, struct cluster_topic *topic)
{
    if (frame->partition_count > 0)
        topic->partition_count = frame->partition_count;
    for (int i = 0; i < frame->topic_setting_count; i++) {
        if (strcmp(frame->topics[i].name, "flush.before.ack") == 0)
            topic->flushes_before_ack = strcmp(frame->topics[i].value, "true") == 0;
        if (strcmp(frame->topics[i].name, "retention.ms") == 0)
            topic->retention_ms = strtoll(frame->topics[i].value, NULL, 10);
        if (strcmp(frame->topics[i].name, "retention.bytes") == 0)
            topic->retention_bytes = strtoll(frame->topics[i].value, NULL, 10);
        if (strcmp(frame->topics[i].name, "segment.bytes") == 0)
            (void)snprintf(topic->segment_bytes, sizeof(topic->segment_bytes), "%s", frame->topics[i].value);
    }
}

/* In half of the runs some topics delete what is old or too much, in small segments; not where a script says what
 * topics there are. */
static void draw_retention(struct cluster *run, struct stele_prng *prng, struct cluster_topic *topic)
{
    topic->retention_ms = WEEK_MS;
    topic->retention_bytes = -1;
    if (!run->has_retention || !sim_chance(prng, 1, 2))
        return;
    bool is_of_time = sim_chance(prng, 1, 2);
    topic->retention_ms = is_of_time ? 2000 + sim_draw_log(prng, 100000) : WEEK_MS;
    topic->retention_bytes = is_of_time ? -1 : stele_prng_range(prng, 5000, 100000);
    (void)snprintf(topic->segment_bytes, sizeof(topic->segment_bytes), "%lld",
                   (long long)stele_prng_range(prng, 4000, 20000));
}

static void init_topics(struct cluster *run, struct stele_prng *setup)
{
    cluster_strict_mem_init(&run->mem);
    run->book.topic_count = (int)stele_prng_range(setup, 1, CLUSTER_TOPICS_MAX);
    if (run->plan.frame.topic_count > 0)
        run->book.topic_count = run->plan.frame.topic_count;
    run->book.life_count = run->book.topic_count;
    struct stele_prng retention;
    stele_prng_init(&retention, run->plan.seed, STREAM_RETENTION);
    for (int i = 0; i < run->book.topic_count; i++) {
        struct cluster_topic *topic = &run->book.topics[i];
        (void)snprintf(topic->name, sizeof(topic->name), "t%d", i);
        topic->first = i;
        topic->partition_count = (int)stele_prng_range(setup, 1, CLUSTER_PARTITIONS_MAX);
        topic->flushes_before_ack = sim_chance(setup, 1, 2);
        int64_t segment_bytes = sim_chance(setup, 1, 2) ? stele_prng_range(setup, 4000, 60000) : 1073741824;
        (void)snprintf(topic->segment_bytes, sizeof(topic->segment_bytes), "%lld", (long long)segment_bytes);
        draw_retention(run, &retention, topic);
        shape_topic(&run->plan.frame, topic);
        if (topic->retention_bytes >= 0 || (topic->retention_ms >= 0 && topic->retention_ms < WEEK_MS))
            cluster_strict_allow_deletion(run->strict, topic->name, -1, INT64_MAX);
    }
    cluster_keys_draw_topics(run);
}

/* Time. */

static void step_until(struct cluster *run, int64_t until_us)
{
    struct sim_world *world = &run->world;
    while (world->count > 0 && world->heap[1]->at_us <= until_us && sim_world_step(world)) {
        if (world->events > EVENTS_MAX)
            sim_world_fail(world, "L9: it runs for ever");
    }
    world->now_us = stele_max_i64(world->now_us, until_us);
}

static void check_late(struct cluster *run, int64_t until_us, const char *what, const char *why)
{
    if (run->world.now_us <= until_us)
        return;
    cluster_states_print(run);
    sim_world_fail(&run->world, "%s without faults: %s", what, why);
}

static void await_agreement(struct cluster *run)
{
    const char *why = "";
    int64_t until_us = run->world.now_us + CLUSTER_MEND_US;
    while (!cluster_quorum_agrees(run, &why) || !cluster_states_are_whole(run, &why)) {
        step_until(run, run->world.now_us + LOOK_US);
        check_late(run, until_us, "KL, L2: the cluster does not become whole", why);
    }
}

/* A small offset map under a throttle may need long, so the time starts again whenever the first obstacle is gone. */
static void await_compaction(struct cluster *run)
{
    char why[200] = "", before[sizeof(why)] = "";
    int64_t until_us = run->world.now_us + CLUSTER_MEND_US;
    while (!cluster_compaction_is_done(run, why, sizeof(why))) {
        if (strcmp(why, before) != 0)
            until_us = run->world.now_us + CLUSTER_MEND_US;
        memcpy(before, why, sizeof(why));
        step_until(run, run->world.now_us + AUDIT_US);
        check_late(run, until_us, "C6: compaction does not finish", why);
    }
}

static void await_bucket(struct cluster *run)
{
    char why[200] = "";
    const int64_t until_us = run->world.now_us + CLUSTER_SWEEP_US;
    while (!cluster_tiers_are_settled(run, why, sizeof(why))) {
        step_until(run, run->world.now_us + 5 * AUDIT_US);
        check_late(run, until_us, "TR6, TR7: the bucket does not settle", why);
    }
}

static void await_group(struct cluster *run)
{
    char why[200] = "";
    int64_t until_us = run->world.now_us + CLUSTER_MEND_US;
    while (!cluster_groups_are_settled(run, why, sizeof(why))) {
        step_until(run, run->world.now_us + AUDIT_US);
        check_late(run, until_us, "G4, G6: the group does not settle", why);
    }
    run->groups->is_done = true;
    until_us = run->world.now_us + CLUSTER_MEND_US;
    while (!cluster_groups_have_stopped(run)) {
        step_until(run, run->world.now_us + AUDIT_US);
        check_late(run, until_us, "L1: a group member does not stop", "it is closing");
    }
}

static int64_t bucket_read_us(const struct cluster *run)
{
    return cluster_txns_read_us(run) + cluster_tiers_final_read_us(run);
}

/* The time starts again with each step, since each may have to wait for a timeout or a repair. A reader gets a
 * limited extra time for each piece that it reads from the bucket. */
static void await_steps(struct cluster *run, const char *(*step_of)(const struct cluster *run), const char *what)
{
    int64_t until_us = 0;
    for (const char *step, *before = NULL; (step = step_of(run)) != NULL; before = step) {
        if (step != before)
            until_us = run->world.now_us + CLUSTER_MEND_US - bucket_read_us(run);
        step_until(run, run->world.now_us + LOOK_US);
        check_late(run, until_us + bucket_read_us(run), what, step);
    }
}

static void await_clients(struct cluster *run)
{
    int64_t until_us = run->world.now_us + CLUSTER_MEND_US;
    run->is_over = true;
    while (run->done_count < run->client_count + CLUSTER_OPERATORS) {
        step_until(run, run->world.now_us + LOOK_US);
        for (int i = 0; i < CLUSTER_OPERATORS; i++) {
            if (run->operators[i].step != NULL)
                check_late(run, until_us, "L1: who runs the cluster does not come to an end", run->operators[i].step);
        }
        for (int i = 0; i < run->client_count; i++) {
            if (run->clients[i].step != NULL)
                check_late(run, until_us + cluster_tiers_final_read_us(run), "L1: a program does not come to an end",
                           run->clients[i].step);
        }
    }
}

static void run_last_client(struct sim_client *sim)
{
    struct cluster *run = sim->arg;
    struct sim_disk *disks[CLUSTER_NODES_MAX] = {NULL};
    struct stele_prng prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_LAST_CLIENT);
    for (int i = 0; i < run->node_count; i++)
        disks[i] = run->nodes[i].server.disk;
    sim->client = cluster_client_new(run, sim, &prng, "5000");
    if (run->groups != NULL) /* first, because the offsets of a group without members expire */
        run->reached[CLUSTER_POINT_COMMIT_READ_BACK] = cluster_groups_read_back(run, sim);
    const struct cluster_strict_counts counts = cluster_strict_end(run->strict, run->ledger, sim, disks);
    run->reached[CLUSTER_POINT_READ_BACK] = counts.read_back;
    run->reached[CLUSTER_POINT_INTERNAL_READ_BACK] = counts.internal_read_back;
    run->reached[CLUSTER_POINT_LETTER_READ_BACK] = counts.letters_read_back;
    run->reached[CLUSTER_POINT_COMPARED] = counts.compared;
    stele_client_free(sim->client);
    sim->client = NULL;
}

static void await_strict_end(struct cluster *run)
{
    run->last_client.arg = run;
    run->last_client.script = run_last_client;
    sim_client_start(&run->last_client, &run->world, "last", 1);
    while (!run->last_client.is_done)
        step_until(run, run->world.now_us + LOOK_US);
}

static void stop_nodes(struct cluster *run)
{
    bool is_down = false;
    int64_t until_us = run->world.now_us + CLUSTER_MEND_US;
    run->is_ending = true;
    for (int i = 0; i < run->node_count; i++) {
        if (!run->nodes[i].is_gone)
            sim_server_stop(&run->nodes[i].server);
    }
    while (!is_down) {
        step_until(run, run->world.now_us + LOOK_US);
        is_down = true;
        for (int i = 0; i < run->node_count; i++)
            is_down = is_down && run->nodes[i].server.state == SIM_SERVER_DOWN;
        if (run->world.now_us > until_us)
            sim_world_fail(&run->world, "the nodes do not stop");
    }
}

static void free_run(struct cluster *run, struct cluster_result *out_result)
{
    *out_result = (struct cluster_result){.hash = run->world.hash,
                                          .events = run->world.events,
                                          .simulated_us = run->world.now_us,
                                          .acknowledged = run->book.acknowledged};
    memcpy(out_result->reached, run->reached, sizeof(run->reached));
    for (int i = 0; i < CLUSTER_EXCUSE_COUNT; i++) {
        out_result->excused[i] = run->excuses.counts[i];
        out_result->excused_seeds[i] = run->excuses.counts[i] > 0;
    }
    memcpy(out_result->faults, run->faults, sizeof(run->faults));
    memcpy(out_result->skipped, run->skipped, sizeof(run->skipped));
    memcpy(out_result->world, run->world.reached, sizeof(run->world.reached));
    for (int i = 0; i < run->client_count; i++)
        sim_client_deinit(&run->clients[i].sim);
    for (int i = 0; i < CLUSTER_OPERATORS; i++)
        sim_client_deinit(&run->operators[i].sim);
    if (run->strict != NULL)
        sim_client_deinit(&run->last_client);
    cluster_strict_free(run->strict);
    cluster_ledger_free(run->ledger);
    cluster_groups_free(run);
    cluster_txns_free(run);
    cluster_kafka_clients_free(run);
    cluster_shares_free(run);
    cluster_stalls_free(run);
    cluster_newcomers_free(run);
    cluster_outcomes_free(run->outcomes);
    for (int i = 0; i < run->node_count; i++) {
        sim_event_cancel(&run->world, &run->nodes[i].up);
        if (run->nodes[i].backup != NULL)
            sim_disk_free(run->nodes[i].backup);
        for (size_t k = 0; k < STELE_ARRAY_LEN(run->nodes[i].before_loss) && run->nodes[i].before_loss[k] != NULL; k++)
            sim_disk_free(run->nodes[i].before_loss[k]);
        sim_server_deinit(&run->nodes[i].server);
    }
    cluster_tiers_free(run);
    sim_net_world_deinit(&run->world);
    sim_world_deinit(&run->world);
    cluster_plan_free(&run->plan);
    free(run->quorum.batches);
    cluster_book_free(&run->book);
    STELE_ASSERT(stele_mem_is_empty(&run->mem));
    free(run);
}

/* After the faults, the cluster must recover and hold everything that it has promised. */
static void check_recovery(struct cluster *run)
{
    await_clients(run);
    await_steps(run, cluster_txns_step, "ST9, L1: transactions do not come to an end");
    await_steps(run, cluster_kafka_clients_step, "L1: a Kafka client does not come to an end");
    await_agreement(run);
    await_steps(run, cluster_shares_step, "SH3, L1: the share group does not finish");
    if (run->groups != NULL)
        await_group(run);
    if (run->plan.frame.lasts_us == 0)
        step_until(run, CLUSTER_RUN_US);
    await_compaction(run);
    await_bucket(run);
    if (run->strict != NULL)
        await_strict_end(run);
    await_agreement(run);
    cluster_quorum_check_settings(run);
    cluster_changes_check(run);
    cluster_replicas_check_all(run);
    cluster_book_end(run);
}

void cluster_run(struct cluster_plan *plan, bool is_verbose, void (*failed)(void *arg, const char *text), void *arg,
                 struct cluster_result *out_result)
{
    struct cluster *run = sim_alloc(sizeof(*run));
    run->plan = *plan;
    plan->lines = NULL;
    plan->count = plan->capacity = 0;
    run->node_count = run->plan.node_count;
    run->voter_count = cluster_plan_founders(&run->plan);
    run->level = run->plan.frame.level;
    run->client_count = cluster_plan_clients(&run->plan);
    sim_world_init(&run->world, run->plan.seed);
    run->world.is_verbose = is_verbose;
    run->world.failed = failed;
    run->world.arg = arg;
    sim_net_world_init(&run->world);
    if (run->plan.frame.is_strict && run->voter_count < 3)
        sim_world_fail(&run->world, "a strict run needs at least 3 nodes, because the promise is for three replicas");
    run->excuses = (struct cluster_excuses){.world = &run->world, .is_strict = run->plan.frame.is_strict};
    if (cluster_plan_has_txns(&run->plan))
        run->outcomes = cluster_outcomes_new(&run->world, &run->excuses);
    if (run->plan.frame.is_strict) {
        run->strict = cluster_strict_new(&run->world, run->outcomes);
        run->ledger = cluster_ledger_new(&run->world);
    }
    struct stele_prng *setup = sim_stream(&run->world, SIM_STREAM_SETUP), prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_HAS_RETENTION);
    run->has_retention = sim_chance(&prng, 1, 2) && run->plan.frame.topic_count == 0;
    draw_net(run, setup);
    init_nodes(run, setup);
    init_topics(run, setup);
    cluster_tiers_start(run);
    cluster_clients_start(run);
    cluster_operators_start(run);
    cluster_groups_start(run);
    cluster_txns_start(run);
    cluster_kafka_clients_start(run);
    cluster_shares_start(run);
    cluster_stalls_start(run);
    cluster_newcomers_start(run);
    cluster_faults_begin(run);
    cluster_reach(run, CLUSTER_POINT_SEED);
    if (run->node_count == 1)
        cluster_reach(run, CLUSTER_POINT_ALONE);
    int64_t lasts_us = run->plan.frame.lasts_us;
    if (lasts_us == 0)
        step_until(run, CLUSTER_FAULTS_US);
    while (run->world.now_us < lasts_us && !(cluster_watch_is_over(run) && cluster_stalls_are_over(run)))
        step_until(run, run->world.now_us + LOOK_US);
    sim_world_log(&run->world, "CALM");
    run->is_calm = true;
    cluster_faults_end(run);
    step_until(run, lasts_us > 0 ? run->world.now_us + CLUSTER_SHORT_LOAD_US : CLUSTER_LOAD_US);
    while (!cluster_newcomers_have_stopped(run))
        step_until(run, run->world.now_us + LOOK_US);
    check_recovery(run);
    run->is_checked = true;
    while (!run->operators[1].sim.is_done)
        step_until(run, run->world.now_us + LOOK_US);
    stop_nodes(run);
    free_run(run, out_result);
}
