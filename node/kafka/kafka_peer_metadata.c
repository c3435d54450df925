#include "node/kafka/kafka_peer_metadata.h"

#include "base/guard.h"
#include "node/call/routed_call.h"
#include "node/core/context.h"
#include "node/kafka/kafka_deposed.h"

#include <string.h>

enum { TIMEOUT_MS = 500 };

struct query {
    struct kafka_call *kafka;
    kafka_peer_responded done;
    struct stele_routed_calls calls;
};

/* The routed call's data. The names' characters follow it. */
struct sent {
    struct query *query;
    const char *names[];
};

/* The peers take turns, so that a peer that cannot help fails only some. STELE_NO_NODE: there is none. */
static int32_t choose_peer(const struct stele_session *session)
{
    const struct stele_shard *shard = session->shard;
    const int64_t first = (int64_t)session->id + stele_env_mono_ms(shard->env) / TIMEOUT_MS;
    for (int i = 0; shard->nodes != NULL && i < shard->nodes->count; i++) {
        const struct stele_node_status *status = &shard->nodes->items[(first + i) % shard->nodes->count].status;
        if (status->node_id != shard->node->node_id && status->is_active &&
            stele_kafka_reaches_node(shard, status->node_id))
            return status->node_id;
    }
    return STELE_NO_NODE;
}

/* False: no memory. */
static bool take_topics(struct kafka_call *kafka, const struct stele_metadata_response *peer,
                        struct stele_metadata_response *inout)
{
    struct stele_metadata_topic *topics = stele_arena_array(kafka->arena, peer->topic_count, sizeof(*topics));
    size_t count = 0;
    for (size_t i = 0; topics != NULL && i < peer->topic_count; i++) {
        const struct stele_metadata_topic *topic = &peer->topics[i];
        const bool may_describe =
            stele_access_allows(kafka->call, STELE_OPERATION_DESCRIBE, STELE_RESOURCE_TOPIC, topic->name) ||
            !STELE_GUARD(1601);
        if (stele_kafka_wants_all_topics(kafka)) {
            if (may_describe)
                topics[count++] = *topic;
        } else {
            const struct stele_metadata_topic *own = &inout->topics[i];
            topics[count++] = may_describe && (topic->err == STELE_OK || own->err == STELE_OK) ? *topic : *own;
        }
    }
    inout->topics = topics;
    inout->topic_count = count;
    return topics != NULL;
}

/* If this node is fenced, the client should not come back to it. False: no memory. */
static bool unlist_self(struct kafka_call *kafka, const struct stele_metadata_response *peer,
                        struct stele_metadata_response *inout)
{
    const int32_t self_id = kafka->call->shard->node->node_id;
    if (inout->node_count < 2 || stele_kafka_is_listed(peer, self_id))
        return true;
    struct stele_metadata_node *nodes = stele_arena_array(kafka->arena, inout->node_count, sizeof(*nodes));
    size_t count = 0;
    for (size_t i = 0; nodes != NULL && i < inout->node_count; i++) {
        if (inout->nodes[i].node_id != self_id)
            nodes[count++] = inout->nodes[i];
    }
    inout->nodes = nodes;
    inout->node_count = count;
    return nodes != NULL;
}

bool stele_kafka_merge_peer_metadata(struct kafka_call *kafka, const struct stele_server_call *own,
                                     const struct stele_metadata_response *peer, struct stele_metadata_response *out)
{
    *out = own->response.body.metadata;
    if (!stele_kafka_wants_all_topics(kafka) && peer->topic_count != out->topic_count)
        return true;
    return take_topics(kafka, peer, out) && unlist_self(kafka, peer, out);
}

static void responded(struct stele_routed_call *call, const struct stele_answer *answer)
{
    const struct query *query = ((const struct sent *)stele_routed_call_data(call))->query;
    const struct stele_metadata_response *peer = answer != NULL ? &answer->response->body.metadata : NULL;
    query->kafka->state = NULL;
    query->kafka->call->release = NULL;
    query->done(query->kafka, peer != NULL && peer->err == STELE_OK && !peer->is_cut_off ? peer : NULL);
}

static void release(struct stele_server_call *call)
{
    const struct kafka_call *kafka = call->state;
    stele_routed_calls_cancel(&((struct query *)kafka->state)->calls);
}

/* The call may outlive the client's request, so it has its own copy of the names. NULL: no memory. */
static struct stele_routed_call *call_new(struct query *query, const struct stele_metadata_request *request)
{
    size_t bytes = sizeof(struct sent);
    for (size_t i = 0; i < request->topic_count; i++)
        bytes += sizeof(const char *) + strlen(request->topics[i]) + 1;
    struct stele_routed_call *call = stele_routed_call_new(query->kafka->call->shard, STELE_MEM_REQUEST, bytes);
    if (call == NULL)
        return NULL;
    struct sent *sent = stele_routed_call_data(call);
    char *at = (char *)&sent->names[request->topic_count];
    sent->query = query;
    for (size_t i = 0; i < request->topic_count; i++) {
        const size_t name_bytes = strlen(request->topics[i]) + 1;
        sent->names[i] = memcpy(at, request->topics[i], name_bytes);
        at += name_bytes;
    }
    call->request.header.api = STELE_API_METADATA;
    call->request.body.metadata = (struct stele_metadata_request){
        .all_topics = request->all_topics, .topics = sent->names, .topic_count = request->topic_count};
    call->lane = STELE_LANE_SHARED;
    call->timeout_ms = TIMEOUT_MS;
    call->done = responded;
    return call;
}

void stele_kafka_get_peer_metadata(struct kafka_call *kafka, const struct stele_metadata_request *request,
                                   kafka_peer_responded done)
{
    const int32_t peer_id = choose_peer(kafka->call->session);
    struct query *query = peer_id != STELE_NO_NODE ? stele_arena_alloc(kafka->arena, sizeof(*query)) : NULL;
    if (query != NULL)
        *query = (struct query){.kafka = kafka, .done = done};
    struct stele_routed_call *call = query != NULL ? call_new(query, request) : NULL;
    if (call == NULL) {
        done(kafka, NULL);
        return;
    }
    kafka->state = query;
    kafka->call->release = release;
    call->target.node_id = peer_id;
    stele_routed_call_send(call, &query->calls);
}
