/* Metrics and health, for the host's HTTP port. */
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
    const char *why = "";
    if (node->context.phase <= STELE_PHASE_SERVING &&
        stele_quorum_loss_text(&node->context.quorum_loss, node->context.node_id, out_why))
        return false;
    switch (node->context.phase) {
    case STELE_PHASE_SERVING:
        if (!node->context.is_disk_hung)
            return true;
        why = "a disk operation has not returned within log.dir.io.timeout.ms";
        break;
    case STELE_PHASE_NEW:
        why = "it has not begun to start";
        break;
    case STELE_PHASE_STARTING:
        if (control->broker.reconcile.opening_count > 0) {
            (void)snprintf(out_why, STELE_ERROR_TEXT_BYTES, "it starts: %d partitions are still being opened",
                           control->broker.reconcile.opening_count);
            return false;
        }
        why = "it starts: the metadata log is read";
        break;
    case STELE_PHASE_FAILED:
        why = "it could not start: its log says why";
        break;
    case STELE_PHASE_STOPPING:
    case STELE_PHASE_STOPPED:
        why = "it stops";
        break;
    }
    (void)snprintf(out_why, STELE_ERROR_TEXT_BYTES, "%s", why);
    return false;
}
