/* Metrics and health, for the host's HTTP port. */
#include "base/guard.h"
#include "node/net/key_sets.h"
#include "node/node_struct.h"
#include "node/observe/observe.h"

#include <stdio.h>

struct ask {
    struct stele_list link; /* in the node's */
    struct stele_node *node;
    struct stele_observation observation;
    void (*done)(void *arg, struct stele_buf *text);
    void *arg;
};

static void ask_free(struct ask *ask)
{
    stele_list_remove(&ask->link);
    stele_observation_deinit(&ask->observation);
    stele_mem_free(ask->node->context.mem, ask);
}

static void observed(struct stele_observation *observation)
{
    struct ask *ask = STELE_CONTAINER_OF(observation, struct ask, observation);
    struct stele_buf *text = NULL;
    enum stele_err err = observation->err;
    if (err == STELE_OK)
        err = stele_metrics_text(observation, ask->node->context.mem, &text);
    void (*done)(void *arg, struct stele_buf *text) = ask->done;
    void *arg = ask->arg;
    ask_free(ask);
    done(arg, err == STELE_OK ? text : NULL);
}

enum stele_err stele_node_metrics(struct stele_node *node, void (*done)(void *arg, struct stele_buf *text), void *arg)
{
    struct ask *ask = stele_mem_alloc(node->context.mem, STELE_MEM_NODE, sizeof(*ask));
    if (ask == NULL)
        return STELE_NO_MEMORY;
    ask->node = node;
    ask->done = done;
    ask->arg = arg;
    ask->observation.home = &node->context.shards[STELE_SHARD_CONTROL];
    ask->observation.active = &node->control.active;
    ask->observation.uploader = &node->control.services.snapshot_uploader;
    ask->observation.done = observed;
    ask->observation.topics_max = node->context.limits.metrics_topics_max;
    ask->observation.groups_max = node->context.limits.metrics_groups_max;
    stele_list_push(&node->asks, &ask->link);
    stele_observe(&ask->observation);
    return STELE_OK;
}

void stele_node_asks_free(struct stele_node *node)
{
    while (!stele_list_is_empty(&node->asks))
        ask_free(STELE_CONTAINER_OF(node->asks.next, struct ask, link));
}

bool stele_node_is_serving(const struct stele_node *node, char out_why[STELE_ERROR_TEXT_BYTES])
{
    const struct stele_controller *control = &node->control;
    const char *why = ""; /* NOLINT(clang-analyzer-deadcode.DeadStores): GCC cannot tell that every case sets it */
    if (node->context.phase <= STELE_PHASE_SERVING &&
        stele_quorum_loss_text(&node->context.quorum_loss, node->context.node_id, out_why))
        return false;
    switch (node->context.phase) {
    case STELE_PHASE_SERVING:
        if (!control->has_reported_ready)
            why = "the node is starting: it is electing the leaders of its partitions";
        else if (control->online_wait.broker != NULL)
            why = "the node is starting: it waits for the controller to register and unfence it";
        else if (node->start_topics.list != NULL)
            why = "the node is starting: it is creating its initial topics";
        else if (node->context.is_disk_hung)
            why = "a disk operation has not returned within log.dir.io.timeout.ms";
        else if (!stele_key_sets_have_keys(&node->context) && STELE_GUARD(1836))
            why = "the node has no keys to verify OAuth tokens; its log says why";
        else
            return true;
        break;
    case STELE_PHASE_NEW:
        why = "the node has not started yet";
        break;
    case STELE_PHASE_STARTING:
        if (control->broker.reconcile.opening_count > 0) {
            (void)snprintf(out_why, STELE_ERROR_TEXT_BYTES, "the node is starting: %d %s still being opened",
                           control->broker.reconcile.opening_count,
                           control->broker.reconcile.opening_count == 1 ? "partition is" : "partitions are");
            return false;
        }
        if (stele_quorum_awaited_text(&node->context.quorum_loss, out_why))
            return false;
        why = "the node is starting: it is loading the metadata log or registering with the controller";
        break;
    case STELE_PHASE_FAILED:
        why = "the node could not start; see its log";
        break;
    case STELE_PHASE_STOPPING:
    case STELE_PHASE_STOPPED:
        why = "the node is shutting down";
        break;
    }
    (void)snprintf(out_why, STELE_ERROR_TEXT_BYTES, "%s", why);
    return false;
}

static int64_t count_replicas_out_of_isr(const struct stele_image *image, int32_t node_id)
{
    int64_t count = 0;
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL; topic = topic->by_name.next) {
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct stele_partition_state *state = &topic->partitions[i].state;
            count += topic->partitions[i].is_known && state->leader_id != STELE_NO_NODE &&
                     stele_node_set_has(&state->replicas, node_id) && !stele_node_set_has(&state->adding, node_id) &&
                     !stele_node_set_has(&state->isr, node_id);
        }
    }
    return count;
}

/* The voter set has this node's id, but only with another directory. */
static bool has_lost_vote(const struct stele_quorum *quorum)
{
    const struct stele_voters *voters = stele_quorum_voters(quorum);
    for (int32_t i = 0; i < voters->count; i++) {
        if (voters->keys[i].node_id == quorum->self.node_id)
            return !stele_quorum_is_voter(quorum);
    }
    return false;
}

bool stele_node_is_in_sync(const struct stele_node *node, char out_why[STELE_ERROR_TEXT_BYTES])
{
    const struct stele_controller *control = &node->control;
    const int32_t id = node->context.node_id;
    if (!stele_node_is_serving(node, out_why))
        return false;
    const struct stele_image_member *self = stele_image_member_of(&control->mlog.image, id);
    const int64_t behind = count_replicas_out_of_isr(&control->mlog.image, id);
    /* Until the image has this incarnation's registration, its ISRs describe the previous one. */
    if (!stele_life_is_known(&control->broker.life) || self->is_fenced)
        (void)snprintf(out_why, STELE_ERROR_TEXT_BYTES, "node %d is fenced", (int)id);
    else if (control->is_leaving)
        (void)snprintf(out_why, STELE_ERROR_TEXT_BYTES, "node %d is shutting down", (int)id);
    else if (behind > 0)
        (void)snprintf(out_why, STELE_ERROR_TEXT_BYTES, "node %d is not in the ISR of %lld of its partitions", (int)id,
                       (long long)behind);
    else if (has_lost_vote(&control->mlog.quorum))
        (void)snprintf(out_why, STELE_ERROR_TEXT_BYTES,
                       "node %d lost its vote with its previous disk; run 'stele quorum readmit %d'", (int)id, (int)id);
    else
        return true;
    return false;
}
