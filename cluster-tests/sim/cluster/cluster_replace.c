/* The fault replace-voters: an operator moves the cluster to the spare nodes (docs/operations.md), and then all
 * nodes restart. Each step is chosen from the controller's committed metadata, so a step that another fault interrupts
 * is repeated. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_run.h"

#include <string.h>

enum { STEP_US = 200000 };

static const struct stele_image *controller_image(const struct cluster *run)
{
    for (int i = 0; i < run->node_count; i++) {
        const struct stele_metadata_log *mlog = cluster_metadata_of(&run->nodes[i]);
        if (mlog != NULL && stele_metadata_log_is_active(mlog) && mlog->applied_offset >= run->quorum.committed_to)
            return &mlog->image;
    }
    return NULL;
}

static bool is_voter(const struct stele_image *image, int32_t node_id)
{
    for (size_t i = 0; i < image->voter_count; i++) {
        if (image->voters[i].key.node_id == node_id)
            return true;
    }
    return false;
}

static void log_call(struct cluster_operator *self, const char *call, int number, struct stele_result result)
{
    sim_world_log(&self->run->world, "%s: %s %d: %s", self->sim.process.name, call, number,
                  result.code == 0 ? "done" : result.text);
}

static void strike(struct cluster *run, enum cluster_fault_kind kind, int node, int64_t for_us)
{
    struct cluster_line line = {
        .fault = {
            .kind = kind, .a = node, .b = CLUSTER_NOBODY, .at_us = sim_world_now_us(&run->world), .for_us = for_us}};
    cluster_fault_strike(run, &line);
}

/* Each of the three steps returns true if nothing was left to do. Otherwise `image` is no longer valid. */

static bool add_spares(struct cluster_operator *self, const struct stele_image *image)
{
    struct cluster *run = self->run;
    for (int i = cluster_plan_founders(&run->plan); i < run->node_count; i++) {
        if (is_voter(image, i + 1))
            continue;
        if (run->nodes[i].is_gone)
            sim_event_after(&run->world, &run->nodes[i].up, 1);
        run->nodes[i].is_gone = false;
        log_call(self, "quorum add", i + 1, stele_quorum_add(self->sim.client, i + 1, NULL));
        return false;
    }
    return true;
}

static bool move_partition(struct cluster_operator *self, const char *topic, int32_t number,
                           const struct stele_partition_state *state)
{
    int founders = cluster_plan_founders(&self->run->plan), spares = self->run->plan.frame.spare_count;
    int32_t replicas[CLUSTER_NODES_MAX];
    bool is_moved = true;
    for (int32_t id = 1; id <= founders; id++)
        is_moved = is_moved && !stele_node_set_has(&state->replicas, id);
    if (is_moved || state->removing.count > 0)
        return is_moved;
    for (int k = 0; k < spares; k++)
        replicas[k] = founders + 1 + (number + k) % spares;
    (void)cluster_operator_reassign(self, topic, number, replicas, (size_t)spares);
    return false;
}

static bool move_replicas(struct cluster_operator *self)
{
    struct cluster *run = self->run;
    bool is_done = true;
    for (int i = 0; i < run->book.topic_count; i++) {
        const struct cluster_topic *topic = cluster_book_last(run, i);
        for (int32_t number = 0; number < topic->partition_count; number++) {
            const struct cluster_partition *partition = &topic->partitions[number];
            is_done = partition->has_state && move_partition(self, topic->name, number, &partition->state) && is_done;
        }
    }
    for (int target = CLUSTER_TOPICS_MAX; target < CLUSTER_TARGETS; target++) {
        for (int32_t number = 0;; number++) {
            const struct stele_image_topic *it = cluster_internal_topic(run, target);
            if (it == NULL || number >= it->partition_count)
                break;
            is_done =
                move_partition(self, cluster_internal_name(target), number, &it->partitions[number].state) && is_done;
        }
    }
    return is_done;
}

static bool retire_founders(struct cluster_operator *self, const struct stele_image *image)
{
    struct cluster *run = self->run;
    for (int i = 0; i < cluster_plan_founders(&run->plan); i++) {
        if (is_voter(image, i + 1))
            log_call(self, "quorum remove", i + 1, stele_quorum_remove(self->sim.client, i + 1, NULL));
        else if (!run->nodes[i].is_gone)
            strike(run, CLUSTER_KILL, i, CLUSTER_FOR_EVER);
        else if (stele_image_member_of(image, i + 1) != NULL)
            log_call(self, "node unregister", i + 1, stele_cluster_unregister(self->sim.client, i + 1));
        else
            continue;
        return false;
    }
    return true;
}

static void restart_all(struct cluster *run, const struct cluster_fault *fault)
{
    static const enum cluster_fault_kind kinds[] = {CLUSTER_STOP, CLUSTER_KILL, CLUSTER_POWER};
    int founders = cluster_plan_founders(&run->plan);
    char current[sizeof(run->peers)] = "";
    for (int i = founders; i < run->node_count; i++) {
        size_t used = strlen(current);
        (void)snprintf(current + used, sizeof(current) - used, "%s%s", used == 0 ? "" : ",",
                       run->nodes[i].server.address);
    }
    const char *lists[] = {run->peers, "", current};
    uint64_t arg = (uint64_t)fault->arg;
    enum cluster_fault_kind kind = kinds[arg % 3];
    if (kind == CLUSTER_POWER && !cluster_budget_allows(run, NULL, CLUSTER_HARM_CACHE))
        kind = CLUSTER_KILL;
    for (int i = founders; i < run->node_count; i++) {
        struct stele_error error = {.text = ""};
        if (stele_settings_set(run->nodes[i].server.settings, "peers", lists[arg / 3 % 3], "run", &error) != STELE_OK)
            sim_world_fail(&run->world, "%s", error.text);
        if (kind == CLUSTER_POWER)
            cluster_budget_spend(&run->nodes[i], CLUSTER_HARM_CACHE);
        strike(run, kind, i, fault->for_us);
    }
    cluster_reach(run, CLUSTER_POINT_REPLACED);
}

void cluster_replace_voters(struct cluster_operator *self, const struct cluster_fault *fault)
{
    struct cluster *run = self->run;
    if (run->plan.frame.spare_count == 0)
        sim_world_fail(&run->world, "replace-voters needs spare nodes: add a line \"spares N\" to the script");
    run->is_replacing = true;
    for (;;) {
        const struct stele_image *image = controller_image(run);
        if (image != NULL && add_spares(self, image) && move_replicas(self) && retire_founders(self, image))
            break;
        sim_client_pause(&self->sim, STEP_US);
    }
    run->is_replacing = false;
    run->voter_count = run->plan.frame.spare_count;
    if (!run->is_calm)
        restart_all(run, fault);
}
