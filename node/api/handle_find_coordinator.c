/* FindCoordinator: served from the shard's view. The first request creates __consumer_offsets on the control shard. */
#include "node/api/auto_create.h"
#include "node/coordinator/group_service.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

struct find {
    struct stele_server_call *call;
    struct stele_error error;
    struct stele_task task;
    struct stele_auto_create *create;
};

static enum stele_err locate(struct find *find, const struct stele_metadata_topic *topic,
                             struct stele_find_coordinator_response *response)
{
    struct stele_server_call *call = find->call;
    const struct stele_listener *listener = call->session->listener;
    int32_t number =
        stele_group_partition(call->request.body.find_coordinator.group_id, (int32_t)topic->partition_count);
    int32_t leader_id = topic->partitions[number].leader_id;
    struct stele_known_listener address = {.host = listener->told_host, .port = listener->told_port};
    if (leader_id == STELE_NO_NODE)
        return stele_error_set(&find->error, STELE_COORDINATOR_NOT_AVAILABLE,
                               "%s-%d, which stores the group, has no leader: see stele topic describe %s", topic->name,
                               (int)number, topic->name);
    if (leader_id != call->shard->node->node_id) {
        const struct stele_known_node *node = stele_nodes_find(call->shard->view->nodes, leader_id);
        const struct stele_known_listener *told = node != NULL ? stele_known_listener_of(node, listener->name) : NULL;
        if (told == NULL)
            return stele_error_set(&find->error, STELE_COORDINATOR_NOT_AVAILABLE,
                                   "the coordinator, node %d, has no listener named %s", (int)leader_id,
                                   listener->name);
        address = *told;
    }
    const char *host = stele_arena_string(&call->arena, address.host, strlen(address.host));
    if (host == NULL)
        return stele_error_set(&find->error, STELE_COORDINATOR_NOT_AVAILABLE, "memory ran out");
    *response = (struct stele_find_coordinator_response){
        .message = "", .node_id = leader_id, .host = host, .port = address.port, .partition = number};
    return STELE_OK;
}

static void respond(struct find *find, enum stele_err err, const struct stele_metadata_topic *topic)
{
    struct stele_find_coordinator_response *response = &find->call->response.body.find_coordinator;
    if (err == STELE_OK)
        err = locate(find, topic, response);
    if (err != STELE_OK)
        *response = (struct stele_find_coordinator_response){
            .err = err, .message = find->error.text, .node_id = -1, .host = "", .partition = -1};
    stele_server_call_done(find->call);
}

static void came_home(struct stele_task *task)
{
    struct find *find = STELE_CONTAINER_OF(task, struct find, task);
    const struct stele_error *why = &find->create->change.make.error;
    const struct stele_metadata_topic *topic = NULL;
    enum stele_err err = stele_offsets_topic(find->call->shard, &topic, &find->error);
    if (err == STELE_NOT_COORDINATOR && (why->err == STELE_OK || why->err == STELE_TOPIC_ALREADY_EXISTS))
        err = stele_error_set(&find->error, STELE_COORDINATOR_NOT_AVAILABLE, "%s is being created",
                              STELE_OFFSETS_TOPIC_NAME);
    else if (err == STELE_NOT_COORDINATOR)
        err = stele_error_set(&find->error, STELE_COORDINATOR_NOT_AVAILABLE,
                              "cannot create %s with offsets.topic.replication.factor replicas: %s",
                              STELE_OFFSETS_TOPIC_NAME, why->text);
    respond(find, err, topic);
}

static void send_home(struct find *find)
{
    find->task.run = came_home;
    stele_shard_send(stele_services_of(find->call->session)->shard, find->call->shard, &find->task);
}

static void created(struct stele_auto_create *create)
{
    stele_services_of(create->call->session)->is_creating_offsets_topic = false;
    send_home(create->call->state);
}

/* Of many consumers that start together, one creates the topic and the others retry. */
static void create_arrived(struct stele_task *task)
{
    struct find *find = STELE_CONTAINER_OF(task, struct find, task);
    struct stele_services *services = stele_services_of(find->call->session);
    if (services->is_creating_offsets_topic || services->node->phase != STELE_PHASE_SERVING) {
        send_home(find);
        return;
    }
    services->is_creating_offsets_topic = true;
    find->create->call = find->call;
    find->create->done = created;
    stele_auto_create_begin(find->create, STELE_OFFSETS_TOPIC_NAME);
}

static void release(struct stele_server_call *call)
{
    struct find *find = call->state;
    stele_auto_create_drop(find->create);
}

void stele_handle_find_coordinator(struct stele_server_call *call)
{
    const struct stele_metadata_topic *topic = NULL;
    struct find *find = stele_arena_alloc(&call->arena, sizeof(*find));
    if (find == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    find->call = call;
    enum stele_err err = stele_group_id_check(call->request.body.find_coordinator.group_id, &find->error);
    if (err == STELE_OK)
        err = stele_offsets_topic(call->shard, &topic, &find->error);
    if (err != STELE_NOT_COORDINATOR) {
        respond(find, err, topic);
        return;
    }
    find->create = stele_arena_alloc(&call->arena, sizeof(*find->create));
    if (find->create == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    call->state = find;
    call->release = release;
    find->task.run = create_arrived;
    stele_shard_send(call->shard, stele_services_of(call->session)->shard, &find->task);
}
