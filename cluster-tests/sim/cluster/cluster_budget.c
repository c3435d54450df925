#include "cluster-tests/sim/cluster/cluster_budget.h"

#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_probe.h"
#include "cluster-tests/sim/cluster/cluster_run.h"

#include <stdio.h>

enum {
    POLL_US = 250000,
    NOTICE_US = 3000000 /* a node needs a few seconds to notice that a file without records is gone */
};

static struct cluster_injury *injury_of(const struct cluster_node *node)
{
    return &node->run->budget.injuries[node->number];
}

/* Targets. */

struct cluster_topic *cluster_target(struct cluster *run, int number)
{
    const bool is_internal = run->plan.frame.is_strict && number >= CLUSTER_TOPICS_MAX && number < CLUSTER_TARGETS;
    const struct stele_image_topic *it = is_internal ? cluster_internal_topic(run, number) : NULL;
    if (it == NULL || it->partition_count == 0) /* the image has yet to get its partitions */
        return cluster_book_last(run, number % run->book.topic_count);
    struct cluster_topic *topic = &run->budget.internal[number - CLUSTER_TOPICS_MAX];
    *topic = (struct cluster_topic){.first = number,
                                    .id = it->topic_id,
                                    .is_seen = true,
                                    .keys = {.count = 1},
                                    .partition_count = it->partition_count};
    (void)snprintf(topic->name, sizeof(topic->name), "%s", cluster_internal_name(number));
    return topic;
}

struct cluster_strict_files cluster_target_files(const struct cluster_topic *topic, int number)
{
    return (struct cluster_strict_files){.topic = cluster_strict_topic_of(topic->name, topic->id),
                                         .partition = number,
                                         .start = cluster_book_local_start(&topic->partitions[number]),
                                         .is_compacted = topic->keys.count > 0};
}

/* The state of the cluster. */

/* Metadata with every committed record applied; NULL: no running node has that. */
static const struct stele_image *current_image(const struct cluster *run)
{
    for (int i = 0; i < run->node_count && run->quorum.committed_to > 0; i++) {
        const struct stele_metadata_log *mlog = cluster_metadata_of(&run->nodes[i]);
        if (mlog != NULL && mlog->applied_offset >= run->quorum.committed_to)
            return &mlog->image;
    }
    return NULL;
}

/* Whether node `id` is in the ISR of every partition that has both nodes as replicas. */
static bool is_in_isr(const struct stele_image *image, int32_t id, int32_t shared_with)
{
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct stele_partition_state *state = &topic->partitions[i].state;
            if (stele_node_set_has(&state->replicas, id) && stele_node_set_has(&state->replicas, shared_with) &&
                !stele_node_set_has(&state->isr, id))
                return false;
        }
    }
    return true;
}

static bool is_running(const struct cluster_node *node)
{
    return node->server.state == SIM_SERVER_SERVING && node->server.end.slot == 0 && node->server.stop.slot == 0 &&
           !sim_disk_is_stopped(node->server.disk);
}

/* The comparison begins at the highest start of any replica, but this one serves and verifies from its own. */
static bool has_rot_below(struct cluster_node *node, const struct cluster_topic *topic, int number, int64_t start)
{
    if (cluster_target_is_internal(topic))
        return false;
    const struct cluster_rot *rot = &cluster_past_of(node, topic, number)->rot;
    const int64_t own_start = node->replicas[topic - node->run->book.topics][number].start_offset;
    return stele_max_i64(rot->from, own_start) < stele_min_i64(rot->to, start);
}

static bool has_intact_files(struct cluster_node *node, const struct stele_image *image, int target, int number)
{
    struct cluster *run = node->run;
    const struct cluster_topic *topic = cluster_target(run, target);
    const struct stele_image_topic *it = stele_image_topic_of(image, &topic->id);
    if (it == NULL || !stele_node_set_has(&it->partitions[number].state.replicas, node->number + 1))
        return true;
    const struct stele_node_set *isr = &it->partitions[number].state.isr;
    struct cluster_strict_files files = cluster_target_files(topic, number);
    files.doubts_start = true; /* in a compacted log, a corrupt first batch need not change any key's value */
    if (has_rot_below(node, topic, number, files.start))
        return false;
    for (int32_t i = 0; i < isr->count; i++) {
        if (isr->ids[i] != node->number + 1)
            return cluster_strict_compare(&files, node->server.disk, run->nodes[isr->ids[i] - 1].server.disk) == NULL;
    }
    return false;
}

/* Without a controller, such a replica stays in the ISR although it does not serve. If its log is empty, its files
 * even equal another replica's. */
static bool has_unreported_loss(const struct cluster_node *node)
{
    const struct stele_list *all = &node->server.node->context.partitions;
    for (struct stele_list *at = all->next; at != all; at = at->next) {
        if (cluster_probe_has_unreported_loss(STELE_CONTAINER_OF(at, struct stele_partition, all)))
            return true;
    }
    return false;
}

static bool has_recovered(struct cluster_node *node, const struct stele_image *image)
{
    struct cluster_injury *injury = injury_of(node);
    const struct stele_image_member *member = stele_image_member_of(image, node->number + 1);
    if (node->is_gone)
        return member == NULL;
    if (!is_running(node) || node->has_disk_trouble || node->pending_loss > 0 || node->pending_state_rot > 0 ||
        node->wants_wipe || injury->armed_starts == node->server.starts || node->run->world.now_us < injury->until_us)
        return false;
    /* Until the controller has registered this process, the ISR may be that of the previous one. */
    if (member == NULL || member->is_fenced || member->node_epoch != node->server.node->context.node_epoch ||
        !is_in_isr(image, node->number + 1, node->number + 1) || has_unreported_loss(node))
        return false;
    for (int target = 0; target < CLUSTER_TARGETS; target++) {
        for (int number = 0; number < CLUSTER_PARTITIONS_MAX; number++) {
            if (injury->is_damaged[target][number] && !has_intact_files(node, image, target, number))
                return false;
            injury->is_damaged[target][number] = false;
        }
    }
    return true;
}

/* The rules. */

bool cluster_budget_allows(struct cluster *run, const struct cluster_node *node, enum cluster_harm harm)
{
    if (!run->plan.frame.is_strict || harm == CLUSTER_HARM_NONE)
        return true;
    const bool keeps_records = harm == CLUSTER_HARM_CACHE && cluster_frame_flushes(&run->plan.frame);
    const struct stele_image *image = current_image(run);
    if (!keeps_records && (node == NULL || image == NULL))
        return false;
    for (int i = 0; i < run->node_count; i++) {
        if (&run->nodes[i] == node)
            continue;
        if (run->budget.injuries[i].harm > (keeps_records ? CLUSTER_HARM_CACHE : CLUSTER_HARM_NONE))
            return false;
        if (!keeps_records && !is_in_isr(image, i + 1, node->number + 1))
            return false;
    }
    return true;
}

void cluster_budget_spend(struct cluster_node *node, enum cluster_harm harm)
{
    if (harm > injury_of(node)->harm)
        injury_of(node)->harm = harm;
}

/* Whether the fault can keep a node other than `spared` from running, or from reaching the others. */
static bool disturbs(const struct cluster_fault *fault, int spared)
{
    const enum cluster_class class = cluster_fault_class(fault->kind);
    if (cluster_class_is_call(class) || class == CLUSTER_CLASS_CLOCK || class == CLUSTER_CLASS_CLOCK_ERROR ||
        class == CLUSTER_CLASS_DELAY || class == CLUSTER_CLASS_RESET || fault->kind == CLUSTER_BACK_UP ||
        fault->kind == CLUSTER_AMBUSH || fault->kind == CLUSTER_LATE || class == CLUSTER_CLASS_BUCKET)
        return false;
    const bool is_of_network = class >= CLUSTER_CLASS_DELAY && class <= CLUSTER_CLASS_PARTITION;
    return is_of_network || fault->kind == CLUSTER_KILL_ALL || fault->kind == CLUSTER_POWER_ALL || fault->a != spared;
}

bool cluster_budget_allows_hidden_loss(const struct cluster_node *node)
{
    const struct cluster *run = node->run;
    for (int i = 0; i < run->node_count; i++) {
        const struct cluster_node *other = &run->nodes[i];
        if (other != node && (!is_running(other) || other->server.process.paused_us > run->world.now_us ||
                              injury_of(other)->armed_starts == other->server.starts))
            return false;
    }
    for (int64_t i = 0; i < run->plan.count; i++) {
        if (run->plan.lines[i].is_on && disturbs(&run->plan.lines[i].fault, node->number))
            return false;
    }
    return !run->is_replacing;
}

void cluster_budget_note_damage(struct cluster_node *node, const struct cluster_topic *topic, int number,
                                bool is_hidden)
{
    struct cluster_injury *injury = injury_of(node);
    if (!node->run->plan.frame.is_strict)
        return;
    injury->is_damaged[topic->first][number] = true;
    injury->until_us = node->run->world.now_us + NOTICE_US;
    injury->needs_peers = injury->needs_peers || is_hidden;
    if (is_hidden)
        cluster_reach(node->run, CLUSTER_POINT_HIDDEN_LOSS);
    if (topic->first == CLUSTER_OFFSETS_TOPIC)
        cluster_reach(node->run, CLUSTER_POINT_OFFSETS_DAMAGED);
    if (topic->first == CLUSTER_TXN_TOPIC)
        cluster_reach(node->run, CLUSTER_POINT_TXN_STATE_DAMAGED);
}

static enum cluster_harm harm_of(const struct cluster_fault *fault)
{
    switch ((int)fault->kind) {
    case CLUSTER_CRASH:
        return fault->arg % 3 == 0 ? CLUSTER_HARM_NONE : CLUSTER_HARM_CACHE;
    case CLUSTER_POWER:
    case CLUSTER_POWER_ALL:
    case CLUSTER_REMOUNT:
        return CLUSTER_HARM_CACHE;
    case CLUSTER_WIPE:
    case CLUSTER_SYNC_FAIL:
    case CLUSTER_WRITE_FAIL:
    case CLUSTER_DIR_FAIL:
    case CLUSTER_LOSE_FILES:
    case CLUSTER_BIT_ROT:
    case CLUSTER_HEADER_ROT:
    case CLUSTER_BAD_SECTOR:
    case CLUSTER_STATE_ROT:
        return CLUSTER_HARM_FILES;
    default:
        return CLUSTER_HARM_NONE;
    }
}

/* False: the line has to wait. */
static bool try_line(struct cluster *run, struct cluster_line *line)
{
    const struct cluster_fault *fault = &line->fault;
    const enum cluster_harm harm = harm_of(fault);
    const bool is_of_node = harm != CLUSTER_HARM_NONE || fault->kind == CLUSTER_CRASH;
    struct cluster_node *node =
        is_of_node && fault->a >= 0 && fault->a < run->node_count ? &run->nodes[fault->a] : NULL;
    for (int i = 0; i < run->node_count; i++) {
        if (run->budget.injuries[i].needs_peers && disturbs(fault, i))
            return false;
    }
    if (!cluster_budget_allows(run, fault->kind == CLUSTER_POWER_ALL ? NULL : node, harm))
        return false;
    for (int i = 0; i < run->node_count; i++) {
        if (fault->kind == CLUSTER_POWER_ALL || &run->nodes[i] == node)
            cluster_budget_spend(&run->nodes[i], harm);
    }
    if (node != NULL && fault->kind == CLUSTER_CRASH && cluster_node_lives(node))
        injury_of(node)->armed_starts = node->server.starts;
    if (node != NULL && cluster_fault_class(fault->kind) == CLUSTER_CLASS_DISK)
        injury_of(node)->restart_us = run->world.now_us + fault->for_us;
    cluster_fault_strike(run, line);
    return true;
}

void cluster_budget_strike(struct cluster *run, struct cluster_line *line)
{
    const enum cluster_fault_kind kind = line->fault.kind;
    if (!run->plan.frame.is_strict) {
        cluster_fault_strike(run, line);
        return;
    }
    if (kind == CLUSTER_ELECT || kind == CLUSTER_ROT || kind == CLUSTER_READ_FAIL ||
        line->fault.for_us == CLUSTER_FOR_EVER ||
        (kind == CLUSTER_POWER_ALL && !cluster_frame_flushes(&run->plan.frame)))
        sim_world_fail(&run->world, "SCRIPT: this %s is outside the fault budget; remove it, or run without strict",
                       cluster_fault_name(kind));
    if (try_line(run, line))
        return;
    (void)cluster_skip(run, CLUSTER_SKIP_BUDGET, run->budget.waiting[cluster_fault_class(kind)] != NULL);
    run->budget.waiting[cluster_fault_class(kind)] = line;
    cluster_reach(run, CLUSTER_POINT_POSTPONED);
}

static void look_at(struct cluster_node *node, const struct stele_image *image)
{
    struct cluster *run = node->run;
    struct cluster_injury *injury = injury_of(node);
    if (injury->restart_us > 0 && run->world.now_us >= injury->restart_us) {
        struct cluster_line restart = {
            .fault = {.kind = CLUSTER_KILL, .a = node->number, .b = CLUSTER_NOBODY, .at_us = run->world.now_us}};
        injury->restart_us = 0;
        if (node->has_disk_trouble)
            cluster_fault_strike(run, &restart);
    }
    if (injury->harm == CLUSTER_HARM_NONE || image == NULL || !has_recovered(node, image))
        return;
    *injury = (struct cluster_injury){.harm = CLUSTER_HARM_NONE};
    cluster_reach(run, CLUSTER_POINT_INTACT_AGAIN);
    sim_world_log(&run->world, "%s is intact again", node->server.process.name);
}

static void poll(struct sim_event *event)
{
    struct cluster *run = STELE_CONTAINER_OF(event, struct cluster, budget.poll);
    struct cluster_budget *budget = &run->budget;
    for (int i = 0; i < run->node_count; i++)
        look_at(&run->nodes[i], current_image(run));
    for (int i = 0, first = budget->turn; i < CLUSTER_CLASS_COUNT; i++) {
        const int class = (first + i) % CLUSTER_CLASS_COUNT;
        if (budget->waiting[class] != NULL && try_line(run, budget->waiting[class])) {
            budget->waiting[class] = NULL;
            budget->turn = class + 1;
        }
    }
    sim_event_after(&run->world, event, POLL_US);
}

void cluster_budget_begin(struct cluster *run)
{
    sim_event_init(&run->budget.poll, "budget", NULL, poll);
    if (run->plan.frame.is_strict)
        sim_event_after(&run->world, &run->budget.poll, POLL_US);
}

void cluster_budget_end(struct cluster *run)
{
    sim_event_cancel(&run->world, &run->budget.poll);
    for (int i = 0; i < CLUSTER_CLASS_COUNT; i++)
        (void)cluster_skip(run, CLUSTER_SKIP_BUDGET, run->budget.waiting[i] != NULL);
}

bool cluster_budget_has_waiting(const struct cluster *run)
{
    for (int class = 0; class < CLUSTER_CLASS_COUNT; class ++) {
        if (run->budget.waiting[class] != NULL)
            return true;
    }
    return false;
}
