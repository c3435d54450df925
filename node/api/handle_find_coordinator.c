/* FindCoordinator: served from the shard's view. The first request creates the internal topic on the control shard. */
#include "coordinator/groups.h"
#include "coordinator/transactions.h"
#include "node/api/auto_create.h"
#include "node/coordinator/internal_topic.h"
#include "node/metadata/metadata_view.h"

#include <string.h>

struct find {
    struct stele_server_call *call;
    const struct stele_internal_kind *kind;
    const char *key; /* the group id or the transactional id */
    struct stele_error error;
    struct stele_list link; /* in the services' `finders` */
    struct stele_task task;
    struct stele_auto_create *create;
};

static enum stele_err locate(struct find *find, const struct stele_metadata_topic *topic,
                             struct stele_find_coordinator_response *response)
{
    struct stele_server_call *call = find->call;
    const struct stele_listener *listener = call->session->listener;
    int32_t number = stele_group_partition(find->key, (int32_t)topic->partition_count);
    int32_t leader_id = topic->partitions[number].leader_id;
    struct stele_known_listener address = {.host = listener->told_host, .port = listener->told_port};
    if (leader_id == STELE_NO_NODE)
        return stele_error_set(&find->error, STELE_COORDINATOR_NOT_AVAILABLE,
                               "%s-%d, which stores the %s, has no leader: see stele topic describe %s", topic->name,
                               (int)number, find->kind->key, topic->name);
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
    enum stele_err err = stele_internal_topic(find->call->shard, find->kind->id, &topic, &find->error);
    if (err == STELE_NOT_COORDINATOR && (why->err == STELE_OK || why->err == STELE_TOPIC_ALREADY_EXISTS))
        err = stele_error_set(&find->error, STELE_COORDINATOR_NOT_AVAILABLE, "%s is being created", find->kind->name);
    else if (err == STELE_NOT_COORDINATOR)
        err = stele_error_set(&find->error, STELE_COORDINATOR_NOT_AVAILABLE, "cannot create %s with %s replicas: %s",
                              find->kind->name, find->kind->replicas_setting, why->text);
    respond(find, err, topic);
}

static void send_home(struct find *find)
{
    find->task.run = came_home;
    stele_shard_send(stele_services_of(find->call->session)->shard, find->call->shard, &find->task);
}

static void created(struct stele_auto_create *create)
{
    struct find *find = create->call->state;
    struct stele_services *services = stele_services_of(create->call->session);
    services->is_creating[find->kind->id] = false;
    while (find->kind->id == STELE_INTERNAL_TRANSACTIONS && !stele_list_is_empty(&services->finders)) {
        struct find *waiter = STELE_CONTAINER_OF(services->finders.next, struct find, link);
        stele_list_remove(&waiter->link);
        waiter->create->change.make.error = create->change.make.error;
        send_home(waiter);
    }
    send_home(find);
}

/* Of many clients that start together, one creates the topic. The other consumers retry. The other producers wait,
 * because librdkafka sleeps for half a second before it retries. */
static void create_arrived(struct stele_task *task)
{
    struct find *find = STELE_CONTAINER_OF(task, struct find, task);
    struct stele_services *services = stele_services_of(find->call->session);
    const enum stele_internal_id id = find->kind->id;
    if (services->node->phase != STELE_PHASE_SERVING || (services->is_creating[id] && id == STELE_INTERNAL_OFFSETS)) {
        send_home(find);
    } else if (services->is_creating[id]) {
        stele_list_push(&services->finders, &find->link);
    } else {
        services->is_creating[id] = true;
        find->create->call = find->call;
        find->create->done = created;
        stele_auto_create_begin(find->create, find->kind->name);
    }
}

static void release(struct stele_server_call *call)
{
    struct find *find = call->state;
    stele_list_remove(&find->link);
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
    stele_list_init(&find->link);
    const struct stele_find_coordinator_request *request = &call->request.body.find_coordinator;
    const bool is_txn = request->transactional_id != NULL;
    find->kind = stele_internal_kind(is_txn ? STELE_INTERNAL_TRANSACTIONS : STELE_INTERNAL_OFFSETS);
    find->key = is_txn ? request->transactional_id : request->group_id;
    enum stele_err err =
        is_txn ? stele_txn_id_check(find->key, &find->error) : stele_group_id_check(find->key, &find->error);
    if (err == STELE_OK)
        err = stele_internal_topic(call->shard, find->kind->id, &topic, &find->error);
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
