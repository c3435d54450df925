/* Metadata: served on the connection's shard from its view, so that many clients cannot delay the metadata quorum. A
 * call goes to the control shard first only to create topics that it names (auto.create.topics.enable), or when the
 * view is stale. */
#include "base/guard.h"
#include "node/api/auto_create.h"
#include "node/core/start_topic_list.h"
#include "node/metadata/metadata_view.h"

struct metadata {
    struct stele_task task;
    struct stele_server_call *call;
    struct stele_metadata_view *view; /* a reference: the response points into it */
    bool has_no_memory;
    struct stele_auto_create **makes; /* for each named topic; NULL if it is not being created */
    size_t make_count, pending;
};

/* What there is to say of a topic that is missing: why it could not be made. */
static enum stele_err missing_error(const struct metadata *metadata, size_t at)
{
    const struct stele_auto_create *create = metadata->makes != NULL ? metadata->makes[at] : NULL;
    enum stele_err err = create != NULL ? create->change.make.error.err : STELE_OK;
    return err == STELE_OK || err == STELE_TOPIC_ALREADY_EXISTS ? STELE_UNKNOWN_TOPIC_OR_PARTITION : err;
}

static bool fill_topics(const struct metadata *metadata, struct stele_metadata_response *response)
{
    const struct stele_metadata_view *view = metadata->view;
    const struct stele_metadata_request *request = &metadata->call->request.body.metadata;
    size_t count = request->all_topics ? view->topic_count : request->topic_count;
    struct stele_metadata_topic *topics = stele_arena_array(&metadata->call->arena, count, sizeof(*topics));
    if (topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct stele_metadata_topic *topic =
            request->all_topics ? &view->topics[i]->topic : stele_metadata_view_topic(view, request->topics[i]);
        topics[i] = topic != NULL
                        ? *topic
                        : (struct stele_metadata_topic){.err = missing_error(metadata, i), .name = request->topics[i]};
    }
    response->topics = topics;
    response->topic_count = count;
    return true;
}

/* The unfenced nodes that have the client's listener. A node that knows of none names itself. */
static bool fill_nodes(const struct metadata *metadata, struct stele_metadata_response *response)
{
    struct stele_server_call *call = metadata->call;
    const struct stele_nodes *known = metadata->view->nodes;
    const struct stele_listener *listener = call->session->listener;
    size_t at = 0;
    struct stele_metadata_node *nodes = stele_arena_array(&call->arena, (size_t)known->count + 1, sizeof(*nodes));
    if (nodes == NULL)
        return false;
    for (int i = 0; i < known->count; i++) {
        const struct stele_known_node *node = &known->items[i];
        const struct stele_known_listener *told = stele_known_listener_of(node, listener->name);
        if (node->status.is_active && told != NULL)
            nodes[at++] = (struct stele_metadata_node){
                .node_id = node->status.node_id, .host = told->host, .port = told->port, .rack = node->rack};
    }
    if (at == 0)
        nodes[at++] = (struct stele_metadata_node){
            .node_id = call->shard->node->node_id, .host = listener->told_host, .port = listener->told_port};
    response->nodes = nodes;
    response->node_count = at;
    return true;
}

static bool fill(struct metadata *metadata)
{
    struct stele_server_call *call = metadata->call;
    struct stele_metadata_response *response = &call->response.body.metadata;
    metadata->view = stele_metadata_view_ref(stele_shard_view(call->shard));
    *response = (struct stele_metadata_response){.cluster_id = call->shard->node->cluster_id,
                                                 .controller_id = metadata->view->controller_id,
                                                 .is_cut_off = call->shard->cut_off_ms != 0 && STELE_GUARD(1505)};
    return fill_nodes(metadata, response) && fill_topics(metadata, response);
}

/* Each repetition of a name costs three bytes in the request, and all the topic's partitions in the response. */
static bool repeats_topics(const struct stele_server_call *call)
{
    enum { FREE_PARTITIONS = 4096, TIMES_MAX = 4 };
    const struct stele_metadata_response *response = &call->response.body.metadata;
    const struct stele_metadata_view *view = ((const struct metadata *)call->state)->view;
    size_t described = 0, existing = 0;
    for (size_t i = 0; i < response->topic_count; i++)
        described += response->topics[i].partition_count;
    for (size_t i = 0; described > FREE_PARTITIONS && i < view->topic_count; i++)
        existing += view->topics[i]->topic.partition_count;
    return described > FREE_PARTITIONS + TIMES_MAX * existing;
}

static void respond(struct stele_task *task)
{
    struct metadata *metadata = STELE_CONTAINER_OF(task, struct metadata, task);
    if (metadata->has_no_memory || !fill(metadata))
        stele_server_call_fail(metadata->call, "memory ran out");
    else if (repeats_topics(metadata->call))
        stele_server_call_fail(metadata->call, "the Metadata request repeats topics too often");
    else
        stele_server_call_done(metadata->call);
}

static struct stele_services *services_of(const struct metadata *metadata)
{
    return stele_services_of(metadata->call->session);
}

static void send_home(struct metadata *metadata)
{
    struct stele_server_call *call = metadata->call;
    stele_broker_publish_view(services_of(metadata)->broker);
    metadata->has_no_memory = metadata->has_no_memory || call->shard->node->is_view_stale;
    metadata->task.run = respond;
    stele_shard_send(&call->shard->node->shards[STELE_SHARD_CONTROL], call->shard, &metadata->task);
}

/* Missing topics. */

static void one_ended(struct metadata *metadata)
{
    if (--metadata->pending == 0)
        send_home(metadata);
}

static void made(struct stele_auto_create *create)
{
    one_ended(create->call->state);
}

static bool may_make(const struct stele_server_call *call)
{
    const struct stele_metadata_request *request = &call->request.body.metadata;
    return request->allow_auto_topic_creation && !request->all_topics && call->shard->node->limits.auto_creates_topics;
}

static bool names_missing_topic(const struct stele_server_call *call)
{
    const struct stele_metadata_request *request = &call->request.body.metadata;
    const struct stele_metadata_view *view = stele_shard_view(call->shard);
    for (size_t i = 0; i < request->topic_count; i++) {
        if (stele_metadata_view_topic(view, request->topics[i]) == NULL && stele_access_may_create(call, i))
            return true;
    }
    return false;
}

static void release(struct stele_server_call *call)
{
    struct metadata *metadata = call->state;
    stele_metadata_view_unref(metadata->view);
    for (size_t i = 0; i < metadata->make_count; i++) {
        if (metadata->makes[i] != NULL)
            stele_auto_create_drop(metadata->makes[i]);
    }
}

/* A creation takes kilobytes. A Kafka client asks again for the topics beyond this number, as it must with Kafka. */
enum { KAFKA_CREATIONS_MAX = 100 };

static void make_missing(struct metadata *metadata)
{
    struct stele_server_call *call = metadata->call;
    struct stele_services *services = stele_services_of(call->session);
    const struct stele_metadata_request *request = &call->request.body.metadata;
    const struct stele_start_topic_list *listed = services->node->options.start_topics;
    if (listed != NULL && listed->count > 0 && !listed->is_done && STELE_GUARD(1943))
        return;
    metadata->makes = stele_arena_array(&call->arena, request->topic_count, sizeof(struct stele_auto_create *));
    if (metadata->makes == NULL) {
        metadata->has_no_memory = true;
        return;
    }
    metadata->make_count = request->topic_count;
    size_t left = call->parent != NULL ? KAFKA_CREATIONS_MAX : request->topic_count;
    for (size_t i = 0; i < request->topic_count && left > 0; i++) {
        if (stele_image_topic_named(&services->mlog->image, request->topics[i]) != NULL ||
            !stele_access_may_create(call, i))
            continue;
        struct stele_auto_create *one = stele_arena_alloc(&call->arena, sizeof(*one));
        if (one == NULL) {
            metadata->has_no_memory = true;
            return;
        }
        metadata->makes[i] = one;
        left--;
        one->call = call;
        one->done = made;
        metadata->pending++;
        stele_auto_create_begin(one, request->topics[i]);
    }
}

static void metadata_arrived(struct stele_task *task)
{
    struct metadata *metadata = STELE_CONTAINER_OF(task, struct metadata, task);
    metadata->pending = 1; /* this function's own */
    if (may_make(metadata->call) && services_of(metadata)->node->phase == STELE_PHASE_SERVING)
        make_missing(metadata);
    one_ended(metadata);
}

void stele_handle_metadata(struct stele_server_call *call)
{
    struct metadata *metadata = stele_arena_alloc(&call->arena, sizeof(*metadata));
    if (metadata == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    metadata->call = call;
    call->state = metadata;
    call->release = release;
    if (!call->shard->node->is_view_stale && !(may_make(call) && names_missing_topic(call))) {
        respond(&metadata->task);
        return;
    }
    metadata->task.run = metadata_arrived;
    stele_shard_send(call->shard, &call->shard->node->shards[STELE_SHARD_CONTROL], &metadata->task);
}
