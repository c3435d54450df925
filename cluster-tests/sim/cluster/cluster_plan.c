#include "cluster-tests/sim/cluster/cluster_plan.h"

#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_book.h"
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "cluster-tests/sim/tier/tier_objects.h"
#include "node/core/context.h"
#include "node/metadata/metadata_replay.h"

#include <stdlib.h>
#include <string.h>

enum {
    SECOND_US = 1000000,
    STREAM_HAS_GROUPS = 950,
    STREAM_SPARES = 990,
    STREAM_REPLACEMENT,
    STREAM_COMPACTS,
    STREAM_FLUSH,
    STREAM_TXNS,
    STREAM_PLAN = 1000
};

static const struct {
    const char *text;
    enum cluster_class class;
} kinds[CLUSTER_FAULT_COUNT] = {
#define F(name, text, class) {text, CLUSTER_CLASS_##class},
    CLUSTER_FAULTS(F)
#undef F
};

const char *cluster_fault_name(enum cluster_fault_kind kind)
{
    return kinds[kind].text;
}

enum cluster_class cluster_fault_class(enum cluster_fault_kind kind)
{
    return kinds[kind].class;
}

const char *cluster_class_name(enum cluster_class class)
{
    static const char *const names[CLUSTER_CLASS_COUNT] = {"kills",
                                                           "power losses",
                                                           "crashes in calls",
                                                           "stops",
                                                           "wiped disks",
                                                           "pauses",
                                                           "slow",
                                                           "disk errors",
                                                           "full disks",
                                                           "clocks",
                                                           "no memory",
                                                           "delays",
                                                           "stalls",
                                                           "resets",
                                                           "half-open",
                                                           "one-way losses",
                                                           "partitions",
                                                           "topics",
                                                           "deletions of records",
                                                           "moves",
                                                           "voters",
                                                           "disk moves",
                                                           "failed directories",
                                                           "rotten batches",
                                                           "replaced voters",
                                                           "clock errors",
                                                           "lost files",
                                                           "remounts",
                                                           "policies",
                                                           "rotten headers",
                                                           "unreadable sectors",
                                                           "refetch faults",
                                                           "late messages",
                                                           "rotten indexes",
                                                           "upgrades",
                                                           "throttles",
                                                           "added partitions",
                                                           "descriptors",
                                                           "memory limits",
                                                           "state files",
                                                           "bucket"};
    return names[class];
}

bool cluster_class_is_call(enum cluster_class class)
{
    return (class >= CLUSTER_CLASS_TOPICS && class <= CLUSTER_CLASS_DISK_MOVES) || class == CLUSTER_CLASS_REPLACEMENT ||
           class == CLUSTER_CLASS_POLICY ||
           (class >= CLUSTER_CLASS_UPGRADE && class <= CLUSTER_CLASS_MEMORY_LIMIT &&
            class != CLUSTER_CLASS_DESCRIPTORS);
}

bool cluster_class_is_strict(enum cluster_class class)
{
    return class == CLUSTER_CLASS_HEADER_ROT || class > CLUSTER_CLASS_INDEX_ROT;
}

bool cluster_fault_is_of_topic(enum cluster_fault_kind kind)
{
    return kinds[kind].class == CLUSTER_CLASS_TOPICS || kinds[kind].class == CLUSTER_CLASS_RECORDS ||
           kind == CLUSTER_REASSIGN || kind == CLUSTER_RELOCATE || kind == CLUSTER_POLICY || kind == CLUSTER_THROTTLE ||
           kind == CLUSTER_ADD_PARTITION;
}

void cluster_plan_add(struct cluster_plan *plan, const struct cluster_fault *fault)
{
    plan->lines = sim_grow(plan->lines, &plan->capacity, plan->count + 1, sizeof(*plan->lines));
    memset(&plan->lines[plan->count], 0, sizeof(*plan->lines));
    plan->lines[plan->count++].fault = *fault;
}

bool cluster_plan_has(const struct cluster_plan *plan, enum cluster_fault_kind kind)
{
    for (int64_t i = 0; i < plan->count; i++) {
        if (plan->lines[i].fault.kind == kind)
            return true;
    }
    return false;
}

void cluster_plan_free(struct cluster_plan *plan)
{
    free(plan->lines);
    plan->lines = NULL;
    plan->count = plan->capacity = 0;
}

/* Making one. */

struct maker {
    struct cluster_plan *plan;
    const struct cluster_plan_frame *frame;
    struct stele_prng *prng;
    int self;      /* the node whose stream it is */
    bool has_gone; /* a node goes for good */
    int wiped;     /* whose disk may be */
};

static int64_t draw(struct maker *maker, int64_t low, int64_t high)
{
    return stele_prng_range(maker->prng, low, high);
}

static int64_t draw_log(struct maker *maker, int64_t low, int64_t high)
{
    return low + sim_draw_log(maker->prng, high - low);
}

static int other_node(struct maker *maker)
{
    int count = maker->plan->node_count;
    return count < 2 ? maker->self : (maker->self + (int)draw(maker, 1, count - 1)) % count;
}

/* Mostly a node, sometimes a client. */
static int other_host(struct maker *maker)
{
    bool is_client = maker->plan->node_count < 2 || sim_chance(maker->prng, 1, 3);
    return is_client ? maker->plan->node_count + (int)draw(maker, 0, cluster_plan_clients(maker->plan) - 1)
                     : other_node(maker);
}

static void draw_partition(struct maker *maker, struct cluster_fault *fault)
{
    static const enum cluster_fault_kind shapes[] = {CLUSTER_CUT,   CLUSTER_ISOLATE, CLUSTER_ISOLATE,
                                                     CLUSTER_SPLIT, CLUSTER_BRIDGE,  CLUSTER_RING};
    int count = maker->plan->node_count;
    fault->kind = shapes[draw(maker, 0, (int64_t)STELE_ARRAY_LEN(shapes) - 1)];
    fault->b = fault->kind == CLUSTER_CUT ? other_host(maker) : CLUSTER_NOBODY;
    fault->arg = draw(maker, 1, (1 << count) - 1);
    fault->for_us = draw_log(maker, SECOND_US / 5, 40 * SECOND_US);
    if (fault->kind == CLUSTER_ISOLATE)
        fault->arg = draw(maker, 0, 1);
}

static void draw_disk(struct maker *maker, struct cluster_fault *fault, enum cluster_class class)
{
    if (class == CLUSTER_CLASS_FULL_DISK) {
        fault->kind = CLUSTER_FULL_DISK;
        fault->arg = draw_log(maker, 0, 300000);
    } else if (class == CLUSTER_CLASS_DISK) {
        fault->kind = draw(maker, 0, 1) == 0 ? CLUSTER_SYNC_FAIL : CLUSTER_WRITE_FAIL;
        fault->arg = draw_log(maker, 1, 60);
    } else {
        fault->kind = draw(maker, 0, 1) == 0 ? CLUSTER_SLOW_DISK : CLUSTER_SLOW_SYNC;
        fault->arg = fault->kind == CLUSTER_SLOW_DISK ? draw_log(maker, 50, 20000) : draw_log(maker, 1000, 5000000);
        /* The slowest syncs hang until the fault ends. The others are bounded: a stop syncs file after file. */
        fault->arg = fault->arg > 2 * SECOND_US ? 30 * SECOND_US : stele_min_i64(fault->arg, SECOND_US);
    }
    fault->for_us = draw_log(maker, SECOND_US, 30 * SECOND_US);
}

static void draw_link(struct maker *maker, struct cluster_fault *fault, enum cluster_class class)
{
    static const enum cluster_fault_kind of[] = {[CLUSTER_CLASS_DELAY] = CLUSTER_DELAY,
                                                 [CLUSTER_CLASS_STALL] = CLUSTER_STALL,
                                                 [CLUSTER_CLASS_RESET] = CLUSTER_RESET,
                                                 [CLUSTER_CLASS_HALF_OPEN] = CLUSTER_HALF_OPEN,
                                                 [CLUSTER_CLASS_ONE_WAY] = CLUSTER_ONE_WAY};
    fault->kind = of[class];
    fault->b = other_host(maker);
    fault->arg = class == CLUSTER_CLASS_DELAY ? draw_log(maker, 1000, 1000000) : draw(maker, 0, 20);
    fault->for_us = draw_log(maker, SECOND_US / 20, (class == CLUSTER_CLASS_DELAY ? 40 : 15) * SECOND_US);
    if (class != CLUSTER_CLASS_ONE_WAY)
        return;
    if (draw(maker, 0, 1) == 1) {
        fault->b = fault->a;
        fault->a = other_node(maker);
    }
    if (fault->arg < 6) { /* long enough for a handover */
        fault->kind = fault->arg < 2 ? CLUSTER_FIREWALL : CLUSTER_MTU;
        fault->b = CLUSTER_NOBODY;
        fault->for_us = stele_max_i64(fault->for_us, (int64_t)9 * SECOND_US);
    }
    fault->arg = fault->kind == CLUSTER_MTU ? fault->arg % 2 : 0;
}

/* Enough that a node may go for good. */
static int64_t draw_replicas(struct maker *maker)
{
    int64_t digits = 0;
    int count = maker->plan->node_count, left = count;
    int least = count < 3 || maker->has_gone || maker->plan->frame.is_strict ? (count < 3 ? count : 3) : 2;
    int taken = (int)draw(maker, least, count);
    bool is_taken[16] = {false};
    for (; taken > 0; taken--) {
        int node = 0;
        for (int64_t skip = draw(maker, 0, --left); skip > 0 || is_taken[node]; node++)
            skip -= !is_taken[node];
        is_taken[node] = true;
        digits = digits * 10 + node + 1;
    }
    return digits;
}

static void draw_change(struct maker *maker, struct cluster_fault *fault, enum cluster_class class)
{
    if (class == CLUSTER_CLASS_THROTTLE) {
        fault->kind = CLUSTER_THROTTLE;
        fault->b = draw(maker, 0, 2) == 0 ? (int)draw(maker, 0, CLUSTER_PARTITIONS_MAX - 1) : CLUSTER_NOBODY;
        fault->arg = draw_log(maker, 100, 20000);
        fault->for_us = draw(maker, SECOND_US, 60 * SECOND_US);
    } else if (class == CLUSTER_CLASS_MEMORY_LIMIT) {
        fault->kind = CLUSTER_MEMORY_LIMIT;
        fault->a = CLUSTER_NOBODY;
        fault->arg = draw(maker, 1 << 20, 3 << 20);
        fault->for_us = draw(maker, SECOND_US, 30 * SECOND_US);
    } else {
        fault->kind = CLUSTER_ADD_PARTITION;
    }
}

static void draw_call(struct maker *maker, struct cluster_fault *fault, enum cluster_class class)
{
    fault->a = (int)draw(maker, 0, CLUSTER_TOPICS_MAX - 1);
    if ((class == CLUSTER_CLASS_MOVES || class == CLUSTER_CLASS_DISK_MOVES) &&
        cluster_plan_last_target(maker->plan) == CLUSTER_TXN_TOPIC && draw(maker, 0, 2) == 0)
        fault->a = CLUSTER_TXN_TOPIC;
    if (class == CLUSTER_CLASS_VOTERS) {
        bool is_removal = draw(maker, 0, 1) == 0;
        fault->kind = is_removal ? CLUSTER_REMOVE_VOTER : CLUSTER_READMIT;
        fault->a = is_removal ? (int)draw(maker, 0, maker->plan->node_count - 1) : maker->wiped;
        fault->for_us = is_removal ? draw_log(maker, 1, 30 * SECOND_US) : 0;
    } else if (class == CLUSTER_CLASS_TOPICS) {
        fault->kind = CLUSTER_DELETE_TOPIC;
        fault->for_us = draw(maker, 0, 1) * draw_log(maker, 1, 3 * SECOND_US);
    } else if (class == CLUSTER_CLASS_POLICY) {
        fault->kind = CLUSTER_POLICY;
        fault->arg = draw(maker, 0, CLUSTER_POLICY_COUNT - 1);
    } else if (class >= CLUSTER_CLASS_THROTTLE) {
        draw_change(maker, fault, class);
    } else if (class == CLUSTER_CLASS_DISK_MOVES) {
        fault->kind = CLUSTER_RELOCATE;
        fault->b = (int)draw(maker, 0, CLUSTER_PARTITIONS_MAX - 1);
        fault->arg = draw(maker, 1, maker->plan->node_count) * 10 + draw(maker, 0, CLUSTER_DIRS_MAX - 1);
    } else if (class == CLUSTER_CLASS_MOVES) {
        fault->kind = draw(maker, 0, 3) == 0 ? CLUSTER_PREFER : CLUSTER_REASSIGN;
        fault->a = fault->kind == CLUSTER_PREFER ? CLUSTER_NOBODY : fault->a;
        fault->b = fault->kind == CLUSTER_PREFER ? CLUSTER_NOBODY : (int)draw(maker, 0, CLUSTER_PARTITIONS_MAX - 1);
        fault->for_us = fault->kind == CLUSTER_REASSIGN ? draw(maker, 0, 1) * draw_log(maker, 1, 10 * SECOND_US) : 0;
        fault->arg = fault->kind == CLUSTER_REASSIGN ? draw_replicas(maker) : 0;
    } else {
        fault->kind = CLUSTER_DELETE_RECORDS;
        fault->b = (int)draw(maker, 0, CLUSTER_PARTITIONS_MAX - 1);
        fault->arg = draw(maker, 0, 9) == 0 ? 1001 : draw(maker, 0, 1000);
    }
}

static void draw_file_loss(struct maker *maker, struct cluster_fault *fault)
{
    fault->kind = draw(maker, 0, 3) == 0 ? CLUSTER_BACK_UP : CLUSTER_LOSE_FILES;
    if (fault->kind == CLUSTER_BACK_UP)
        return;
    fault->arg = 1000 * draw(maker, 0, cluster_plan_last_target(maker->plan));
    fault->arg += 100 * draw(maker, 0, CLUSTER_PARTITIONS_MAX - 1);
    fault->arg += draw(maker, 0, SIM_LOSS_COUNT - 1);
    fault->for_us = draw(maker, 0, 2) == 0 ? draw_log(maker, SECOND_US / 100, 10 * SECOND_US) : 0;
}

static void draw_ambush(struct maker *maker, struct cluster_fault *fault)
{
    const int64_t how = draw(maker, 0, 2) == 0 ? CLUSTER_AMBUSH_CRASH : draw(maker, 0, CLUSTER_AMBUSH_COUNT - 1);
    fault->kind = CLUSTER_AMBUSH;
    fault->arg = how + CLUSTER_AMBUSH_COUNT *
                           (how == CLUSTER_AMBUSH_CRASH ? draw(maker, 3, 300) : draw_log(maker, 200, SECOND_US / 5));
    fault->for_us = draw_log(maker, SECOND_US / 100, 10 * (int64_t)SECOND_US);
}

/* A real shard has at least 16 descriptors for log files, but also more partitions than here. */
static void draw_descriptors(struct maker *maker, struct cluster_fault *fault)
{
    const int64_t how = draw(maker, 0, 2);
    *fault = (struct cluster_fault){.kind = CLUSTER_NO_DESCRIPTORS, .a = maker->self, .b = CLUSTER_NOBODY, .arg = 1000};
    fault->for_us = draw(maker, SECOND_US / 10, (how == 0 ? 8 : 40) * SECOND_US);
    if (how == 1)
        fault->arg = draw(maker, 20, 700);
    if (how == 2) {
        fault->kind = CLUSTER_FEW_DESCRIPTORS;
        fault->arg = draw_log(maker, 4, 16);
    }
}

/* A running node soon overwrites most of these files, so it usually goes down first. */
static void draw_state_rot(struct maker *maker, struct cluster_fault *fault)
{
    *fault = (struct cluster_fault){.kind = CLUSTER_STATE_ROT, .a = maker->self, .b = CLUSTER_NOBODY};
    fault->arg = draw(maker, 0, INT32_MAX);
    fault->for_us = draw(maker, 0, 3) > 0 ? draw_log(maker, SECOND_US / 100, 5 * SECOND_US) : 0;
}

static void draw_bucket_fault(struct maker *maker, struct cluster_fault *fault)
{
    *fault = (struct cluster_fault){.kind = CLUSTER_BUCKET_FAULT, .a = CLUSTER_NOBODY, .b = CLUSTER_NOBODY};
    fault->arg = draw(maker, 0, TIER_FAULT_KINDS - 1);
    if (draw(maker, 0, 1) == 0)
        fault->arg += TIER_FAULT_KINDS * draw(maker, 1, SIM_BUCKET_ALL_OPS);
    fault->for_us = draw(maker, SECOND_US / 10, 30 * SECOND_US);
}

static void draw_fault(struct maker *maker, struct cluster_fault *fault, enum cluster_class class)
{
    static const enum cluster_fault_kind of[] = {
        [CLUSTER_CLASS_KILL] = CLUSTER_KILL,   [CLUSTER_CLASS_POWER] = CLUSTER_POWER,
        [CLUSTER_CLASS_CRASH] = CLUSTER_CRASH, [CLUSTER_CLASS_STOP] = CLUSTER_STOP,
        [CLUSTER_CLASS_WIPE] = CLUSTER_WIPE,   [CLUSTER_CLASS_PAUSE] = CLUSTER_PAUSE};
    fault->a = maker->self;
    fault->b = CLUSTER_NOBODY;
    fault->arg = 0;
    if (cluster_class_is_call(class)) {
        draw_call(maker, fault, class);
    } else if (class == CLUSTER_CLASS_PARTITION) {
        draw_partition(maker, fault);
    } else if (class == CLUSTER_CLASS_SLOW_DISK || class == CLUSTER_CLASS_DISK || class == CLUSTER_CLASS_FULL_DISK) {
        draw_disk(maker, fault, class);
    } else if (class == CLUSTER_CLASS_CLOCK) {
        fault->kind = draw(maker, 0, 1) == 0 ? CLUSTER_DRIFT : CLUSTER_STEP;
        fault->arg = fault->kind == CLUSTER_DRIFT ? draw(maker, -50000, 50000) : draw(maker, -3600000, 3600000);
        fault->for_us = draw_log(maker, SECOND_US, 60 * SECOND_US);
    } else if (class == CLUSTER_CLASS_CLOCK_ERROR) {
        fault->kind = CLUSTER_CLOCK_ERROR;
        fault->arg = draw_log(maker, 1, 1000);
        fault->arg *= draw(maker, 0, 1) == 0 ? 1 : -1;
        fault->for_us = draw_log(maker, 3 * SECOND_US, 120 * SECOND_US);
    } else if (class == CLUSTER_CLASS_MEMORY) {
        fault->kind = CLUSTER_NO_MEMORY;
        fault->arg = draw_log(maker, 10, 2000);
        fault->for_us = draw_log(maker, SECOND_US, 20 * SECOND_US);
    } else if (class == CLUSTER_CLASS_DIRECTORY) {
        fault->kind = draw(maker, 0, 2) == 0 ? CLUSTER_DIR_FULL : CLUSTER_DIR_FAIL;
        fault->arg = draw(maker, 0, CLUSTER_DIRS_MAX - 1);
        fault->for_us = draw_log(maker, SECOND_US / 10, 30 * SECOND_US);
    } else if (class == CLUSTER_CLASS_FILE_LOSS) {
        draw_file_loss(maker, fault);
    } else if (class == CLUSTER_CLASS_CACHE_LOSS) {
        fault->kind = CLUSTER_REMOUNT;
        fault->for_us = draw_log(maker, SECOND_US / 100, 30 * SECOND_US);
    } else if (class == CLUSTER_CLASS_ROT || class == CLUSTER_CLASS_HEADER_ROT) {
        fault->kind = class == CLUSTER_CLASS_ROT ? CLUSTER_BIT_ROT : CLUSTER_HEADER_ROT;
        fault->arg = draw(maker, 0, INT32_MAX);
    } else if (class == CLUSTER_CLASS_BAD_SECTOR || class == CLUSTER_CLASS_INDEX_ROT) {
        fault->kind = class == CLUSTER_CLASS_BAD_SECTOR ? CLUSTER_BAD_SECTOR : CLUSTER_INDEX_ROT;
        fault->arg = draw(maker, 0, INT32_MAX);
    } else if (class == CLUSTER_CLASS_AMBUSH) {
        draw_ambush(maker, fault);
    } else if (class == CLUSTER_CLASS_LATE) {
        fault->kind = CLUSTER_LATE;
        fault->arg = draw(maker, 0, CLUSTER_LATE_COUNT - 1);
        fault->for_us = draw(maker, SECOND_US / 100, 8 * SECOND_US);
    } else if (class >= CLUSTER_CLASS_DELAY) {
        draw_link(maker, fault, class);
    } else {
        fault->kind = of[class];
        fault->for_us = draw_log(maker, SECOND_US / 100, (class == CLUSTER_CLASS_PAUSE ? 15 : 30) * SECOND_US);
        if (class == CLUSTER_CLASS_POWER)
            fault->arg = draw(maker, 0, 1);
        if (class == CLUSTER_CLASS_CRASH)
            fault->arg = draw_log(maker, 1, 400) * 3 + draw(maker, 0, 2);
        bool is_all = (class == CLUSTER_CLASS_KILL || class == CLUSTER_CLASS_POWER) && draw(maker, 0, 11) == 0;
        if (class == CLUSTER_CLASS_POWER && maker->plan->frame.is_strict)
            is_all = cluster_frame_flushes(&maker->plan->frame) && (is_all || draw(maker, 0, 3) == 0);
        if (is_all)
            fault->kind = class == CLUSTER_CLASS_KILL ? CLUSTER_KILL_ALL : CLUSTER_POWER_ALL;
    }
}

/* The cluster is formed at a level that has all that its clients use, mostly the last release's. The operator raises it
 * in one step or in several. */
static void make_upgrade(struct maker *maker)
{
    struct cluster_plan *plan = maker->plan;
    struct cluster_fault fault = {
        .kind = CLUSTER_RAISE_LEVEL, .a = CLUSTER_NOBODY, .b = CLUSTER_NOBODY, .at_us = maker->frame->from_us};
    int64_t lowest = CLUSTER_LEVEL_MIN;
    if (cluster_plan_compacts(plan) || cluster_plan_has_groups(plan))
        lowest = stele_max_i64(STELE_FEATURE_COMPACTION, STELE_FEATURE_GROUPS);
    if (cluster_plan_has_txns(plan))
        lowest = STELE_FEATURE_TRANSACTIONS;
    fault.arg = draw(maker, 0, 1) == 0 ? STELE_METADATA_LEVEL - 1 : draw(maker, lowest, STELE_METADATA_LEVEL - 1);
    plan->frame.level = (int)fault.arg;
    while (fault.arg < STELE_METADATA_LEVEL) {
        fault.at_us += draw(maker, 0, (maker->frame->to_us - fault.at_us) * 3 / 4);
        fault.arg = draw(maker, fault.arg + 1, STELE_METADATA_LEVEL);
        cluster_plan_add(plan, &fault);
    }
}

/* The faults of one class that begin at one node. */
static void make_class(struct maker *maker, enum cluster_class class, int64_t mean_us)
{
    int64_t at_us = maker->frame->from_us;
    if (class == CLUSTER_CLASS_UPGRADE) {
        make_upgrade(maker);
        return;
    }
    for (;;) {
        struct cluster_fault fault = {.kind = CLUSTER_KILL};
        at_us += draw(maker, 1, 2 * mean_us);
        if (at_us >= maker->frame->to_us)
            return;
        if (class == CLUSTER_CLASS_DESCRIPTORS)
            draw_descriptors(maker, &fault);
        else if (class == CLUSTER_CLASS_STATE_ROT)
            draw_state_rot(maker, &fault);
        else if (class == CLUSTER_CLASS_BUCKET)
            draw_bucket_fault(maker, &fault);
        else
            draw_fault(maker, &fault, class);
        fault.at_us = at_us;
        fault.for_us = stele_min_i64(fault.for_us, maker->frame->to_us - at_us);
        cluster_plan_add(maker->plan, &fault);
        if (class == CLUSTER_CLASS_WIPE) /* one disk in a run */
            return;
    }
}

/* How often each class comes to one node, in seconds, at most and at least. */
static int64_t draw_mean_us(struct stele_prng *prng, enum cluster_class class)
{
    bool is_rare = class == CLUSTER_CLASS_CACHE_LOSS || class == CLUSTER_CLASS_POWER || class == CLUSTER_CLASS_CRASH ||
                   class == CLUSTER_CLASS_STOP || class == CLUSTER_CLASS_KILL || class == CLUSTER_CLASS_PARTITION ||
                   class == CLUSTER_CLASS_FULL_DISK || class == CLUSTER_CLASS_DISK || class == CLUSTER_CLASS_DIRECTORY;
    if (class == CLUSTER_CLASS_BUCKET)
        return stele_prng_range(prng, 30, 120) * SECOND_US;
    /* Many ask for what is so already, or wait for a message that does not come. */
    if (class == CLUSTER_CLASS_DISK_MOVES || class == CLUSTER_CLASS_LATE)
        return 3 * (int64_t)SECOND_US + sim_draw_log(prng, 30 * (int64_t)SECOND_US);
    if (cluster_class_is_call(class))
        return 10 * (int64_t)SECOND_US + sim_draw_log(prng, 100 * (int64_t)SECOND_US);
    return (is_rare ? 25 : 8) * (int64_t)SECOND_US + sim_draw_log(prng, 300 * (int64_t)SECOND_US);
}

static bool is_before(const struct cluster_line *a, const struct cluster_line *b)
{
    return a->fault.at_us < b->fault.at_us;
}

/* Few lines, nearly in order: an insertion sort keeps those of one time as they came. */
void cluster_plan_sort(struct cluster_plan *plan)
{
    for (int64_t i = 1; i < plan->count; i++) {
        struct cluster_line line = plan->lines[i];
        int64_t at = i;
        for (; at > 0 && is_before(&line, &plan->lines[at - 1]); at--)
            plan->lines[at] = plan->lines[at - 1];
        plan->lines[at] = line;
    }
}

struct cluster_setting cluster_setting_of(const char *name, int64_t value)
{
    struct cluster_setting it;
    (void)snprintf(it.name, sizeof(it.name), "%s", name);
    (void)snprintf(it.value, sizeof(it.value), "%lld", (long long)value);
    return it;
}

static const char *setting_of(const struct cluster_setting *settings, int count, const char *name)
{
    const char *value = NULL;
    for (int i = 0; i < count; i++) {
        if (strcmp(settings[i].name, name) == 0)
            value = settings[i].value;
    }
    return value;
}

const char *cluster_frame_topic_setting(const struct cluster_frame *frame, const char *name)
{
    return setting_of(frame->topics, frame->topic_setting_count, name);
}

const char *cluster_frame_node_setting(const struct cluster_frame *frame, const char *name)
{
    return setting_of(frame->nodes, frame->node_setting_count, name);
}

bool cluster_frame_flushes(const struct cluster_frame *frame)
{
    const char *value = cluster_frame_topic_setting(frame, "flush.before.ack");
    return value != NULL && strcmp(value, "true") == 0;
}

void cluster_plan_make_strict(struct cluster_plan *plan)
{
    struct cluster_frame *frame = &plan->frame;
    struct stele_prng prng;
    stele_prng_init(&prng, plan->seed, STREAM_FLUSH);
    frame->is_strict = true;
    if (sim_chance(&prng, 1, 3) && cluster_frame_topic_setting(frame, "flush.before.ack") == NULL &&
        frame->topic_setting_count < CLUSTER_SETTINGS_MAX)
        frame->topics[frame->topic_setting_count++] = (struct cluster_setting){"flush.before.ack", "true"};
}

bool cluster_plan_compacts(const struct cluster_plan *plan)
{
    const char *policy = cluster_frame_topic_setting(&plan->frame, "cleanup.policy");
    struct stele_prng prng;
    if (policy != NULL)
        return strstr(policy, "compact") != NULL;
    stele_prng_init(&prng, plan->seed, STREAM_COMPACTS);
    return plan->frame.topic_count == 0 && sim_chance(&prng, 1, 3);
}

bool cluster_plan_has_txns(const struct cluster_plan *plan)
{
    struct stele_prng prng;
    if (cluster_frame_node_setting(&plan->frame, "transaction.state.log.num.partitions") != NULL)
        return true;
    stele_prng_init(&prng, plan->seed, STREAM_TXNS);
    return plan->frame.topic_count == 0 &&
           cluster_frame_node_setting(&plan->frame, "offsets.topic.num.partitions") == NULL && sim_chance(&prng, 1, 2);
}

bool cluster_plan_has_groups(const struct cluster_plan *plan)
{
    if (cluster_frame_node_setting(&plan->frame, "offsets.topic.num.partitions") != NULL)
        return true;
    struct stele_prng prng;
    stele_prng_init(&prng, plan->seed, STREAM_HAS_GROUPS);
    return plan->frame.topic_count == 0 && stele_prng_chance(&prng, 1, 3);
}

int cluster_plan_last_target(const struct cluster_plan *plan)
{
    if (!plan->frame.is_strict)
        return CLUSTER_TOPICS_MAX - 1;
    return cluster_plan_has_txns(plan) ? CLUSTER_TXN_TOPIC : CLUSTER_OFFSETS_TOPIC;
}

void cluster_plan_draw_spares(struct cluster_plan *plan)
{
    struct stele_prng prng;
    stele_prng_init(&prng, plan->seed, STREAM_SPARES);
    if (plan->node_count != 3 || ((plan->no_classes >> CLUSTER_CLASS_REPLACEMENT) & 1) != 0 ||
        !sim_chance(&prng, 1, 10))
        return;
    plan->frame.spare_count = 3;
    plan->node_count += plan->frame.spare_count;
}

/* Once, early enough to finish. It turns off the classes that also change the voters or place replicas. */
static void make_replacement(struct cluster_plan *plan, const struct cluster_plan_frame *frame)
{
    struct cluster_fault fault = {.kind = CLUSTER_REPLACE_VOTERS, .a = CLUSTER_NOBODY, .b = CLUSTER_NOBODY};
    struct stele_prng prng;
    stele_prng_init(&prng, plan->seed, STREAM_REPLACEMENT);
    fault.at_us = frame->from_us + stele_prng_range(&prng, 0, frame->to_us / 3);
    fault.for_us = stele_prng_range(&prng, SECOND_US, 15 * SECOND_US);
    fault.arg = stele_prng_range(&prng, 0, 8);
    cluster_plan_add(plan, &fault);
    plan->no_classes |= UINT64_C(1) << CLUSTER_CLASS_WIPE | UINT64_C(1) << CLUSTER_CLASS_VOTERS |
                        UINT64_C(1) << CLUSTER_CLASS_MOVES | UINT64_C(1) << CLUSTER_CLASS_TOPICS;
}

/* It sees the lines of the earlier classes. */
static bool may_have(const struct cluster_plan *plan, enum cluster_class class)
{
    if (((plan->no_classes >> class) & 1) != 0 || (cluster_class_is_strict(class) && !plan->frame.is_strict))
        return false;
    switch ((int)class) {
    case CLUSTER_CLASS_REPLACEMENT:
        return false;
    case CLUSTER_CLASS_BUCKET:
        return plan->frame.has_bucket;
    case CLUSTER_CLASS_POLICY:
        return cluster_plan_compacts(plan);
    case CLUSTER_CLASS_LATE:
    case CLUSTER_CLASS_INDEX_ROT:
        return cluster_plan_has_txns(plan);
    case CLUSTER_CLASS_MEMORY_LIMIT: /* only those runs have the budgets of cluster_limits.c */
        return cluster_frame_node_setting(&plan->frame, "memory.limit") != NULL;
    case CLUSTER_CLASS_GROWTH: /* clients take the number of partitions from the first topic of a name */
        return plan->frame.spare_count == 0 && !cluster_plan_has(plan, CLUSTER_DELETE_TOPIC);
    default:
        return true;
    }
}

void cluster_plan_make(struct cluster_plan *plan, const struct cluster_plan_frame *frame)
{
    struct stele_prng setup;
    stele_prng_init(&setup, plan->seed, STREAM_PLAN);
    bool is_calm = sim_chance(&setup, 1, 16); /* nothing ever happens, but much at the same time */
    int wiped = (int)stele_prng_below(&setup, (uint64_t)plan->node_count);
    bool has_gone = sim_chance(&setup, 1, 6) && plan->node_count >= 3 && plan->frame.spare_count == 0;
    const bool is_strict = plan->frame.is_strict;
    has_gone = has_gone && !is_strict;
    if (plan->frame.spare_count > 0)
        make_replacement(plan, frame);
    for (int class = 0; class < CLUSTER_CLASS_COUNT; class ++) {
        bool is_on = sim_chance(&setup, class == CLUSTER_CLASS_WIPE || class == CLUSTER_CLASS_MEMORY ? 1 : 4, 8);
        int64_t mean_us = draw_mean_us(&setup, (enum cluster_class) class);
        is_on = (is_on || class == CLUSTER_CLASS_BUCKET) && may_have(plan, (enum cluster_class) class);
        /* Made anew while a node is away, a topic has too few replicas to lose another for good. */
        has_gone = has_gone && !(class == CLUSTER_CLASS_TOPICS && is_on);
        for (int node = 0; node < plan->node_count && is_on && !is_calm; node++) {
            struct stele_prng prng;
            struct maker maker = {
                .plan = plan, .frame = frame, .prng = &prng, .self = node, .has_gone = has_gone, .wiped = wiped};
            stele_prng_init(&prng, plan->seed, STREAM_PLAN + 1 + (uint64_t) class * 64 + (uint64_t)node);
            if (cluster_class_is_call((enum cluster_class) class) && node > 0)
                continue;
            /* Who goes for good must not be missed by those that are left: a majority that it was of. */
            if (class == CLUSTER_CLASS_VOTERS && (plan->node_count < 3 || has_gone))
                continue;
            bool is_of_one = class == CLUSTER_CLASS_CLOCK_ERROR || class == CLUSTER_CLASS_WIPE ||
                             (!is_strict && (class == CLUSTER_CLASS_FILE_LOSS || class == CLUSTER_CLASS_ROT ||
                                             class == CLUSTER_CLASS_BAD_SECTOR));
            if (is_of_one && (node != wiped || plan->node_count < 3))
                continue;
            make_class(&maker, (enum cluster_class) class, mean_us);
        }
    }
    cluster_plan_sort(plan);
    if (has_gone && !is_calm && ((plan->no_classes >> CLUSTER_CLASS_KILL) & 1) == 0)
        cluster_plan_add(plan, &(struct cluster_fault){.kind = CLUSTER_KILL,
                                                       .a = wiped,
                                                       .b = CLUSTER_NOBODY,
                                                       .at_us = frame->to_us,
                                                       .for_us = CLUSTER_FOR_EVER});
}
