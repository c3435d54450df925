#include "node/access/quota_gate.h"
#include "node/api/consumer_session.h"
#include "node/api/failover_wait.h"
#include "node/api/services.h"
#include "node/core/route.h"
#include "node/metadata/metadata_view.h"
#include "node/net/turn_away.h"
#include "node/observe/observe.h"
#include "proto/record_batch.h"

static void handle(struct stele_server_call *call)
{
    switch (call->request.header.api) {
#define STELE_API(key, name, stem, version_min, version_max, ...)                                                      \
    case STELE_API_##name:                                                                                             \
        stele_handle_##stem(call);                                                                                     \
        return;
#include "proto/api.def"
#undef STELE_API
    }
    stele_server_call_fail(call, "unsupported API");
}

/* A handler takes over a kilobyte for each partition entry, and an empty entry is two bytes on the wire. A real one has
 * a topic id, and in a produce a batch. Kafka's entries have a fixed size, so only their batches can be missing. */
static bool has_too_many_entries(const struct stele_server_call *call)
{
    enum { FREE_ENTRIES = 256 };
    const struct stele_request *request = &call->request;
    const enum stele_api api = request->header.api;
    if (api == STELE_API_PRODUCE)
        return request->body.produce.partition_count > FREE_ENTRIES + call->frame->count / STELE_BATCH_HEADER_BYTES;
    const size_t count = api == STELE_API_FETCH               ? request->body.fetch.partition_count
                         : api == STELE_API_LIST_OFFSETS      ? request->body.list_offsets.partition_count
                         : api == STELE_API_DELETE_RECORDS    ? request->body.delete_records.partition_count
                         : api == STELE_API_DESCRIBE_LOG      ? request->body.describe_log.partition_count
                         : api == STELE_API_SHARE_FETCH       ? request->body.share_fetch.partition_count
                         : api == STELE_API_SHARE_ACKNOWLEDGE ? request->body.share_acknowledge.partition_count
                                                              : 0;
    return call->parent == NULL && count > FREE_ENTRIES + call->frame->count / sizeof(struct stele_uuid);
}

static void refuse_below_level(struct stele_server_call *call, const char *message)
{
    stele_response_set_error(&call->response, call->request.header.api, STELE_UNSUPPORTED_VERSION, message);
    stele_server_call_done(call);
}

/* A controller of release 0.5 would store an ACL that it does not enforce, so the node that forwards refuses it. */
static bool refuse_unenforced_acl(struct stele_server_call *call)
{
    const struct stele_node_context *node = call->shard->node;
    const struct stele_create_acls_request *request = &call->request.body.create_acls;
    const int32_t level = node->feature_level;
    if (call->request.header.api != STELE_API_CREATE_ACLS || level >= STELE_FEATURE_ACL_RANGES ||
        !stele_nodes_has_others(call->shard->nodes, node->node_id))
        return false;
    const struct stele_security_tables *tables = &stele_shard_view(call->shard)->security->tables;
    const char *message = NULL;
    enum stele_err err = STELE_OK;
    for (size_t i = 0; i < request->acl_count && err == STELE_OK; i++)
        err = stele_security_admit_acl(tables, level, &request->acls[i], &message);
    if (err != STELE_OK)
        stele_response_set_error(&call->response, STELE_API_CREATE_ACLS, err, message);
    return err != STELE_OK;
}

#define NO_GROUPS "groups come from OAuth tokens, and this node has no listener with sasl.oauthbearer.groups.claim.name"

/* The node that a client asks decides, because a dedicated controller has no listener for tokens. */
static bool refuse_acl_without_groups(struct stele_server_call *call)
{
    const struct stele_node_context *node = call->shard->node;
    const struct stele_create_acls_request *request = &call->request.body.create_acls;
    if (call->request.header.api != STELE_API_CREATE_ACLS || node->login.has_groups || call->session->is_of_node ||
        !node->access.is_on)
        return false;
    bool has_allow = false;
    for (size_t i = 0; i < request->acl_count; i++) {
        if (request->acls[i].principal == NULL || !stele_principal_is_group(request->acls[i].principal))
            continue;
        if (request->acls[i].permission != STELE_PERMISSION_ALLOW) {
            stele_response_set_error(&call->response, STELE_API_CREATE_ACLS, STELE_INVALID_REQUEST,
                                     "a deny for a group could never match: " NO_GROUPS);
            return true;
        }
        has_allow = true;
    }
    if (has_allow)
        stele_trace(call->shard->env, STELE_TRACE_ACL_UNENFORCED, NULL, NO_GROUPS, 0, 0, 0);
    return false;
}

static void pass_on(struct stele_server_call *call, const struct stele_route *route, bool is_ready)
{
    const struct stele_node_context *node = call->shard->node;
    if ((route->flags & STELE_ROUTE_LEVEL_5) != 0 && node->feature_level < STELE_FEATURE_SECURITY)
        refuse_below_level(call, "this needs feature level 5; upgrade every node, then run: stele cluster level 5");
    else if ((route->flags & STELE_ROUTE_LEVEL_6) != 0 && node->feature_level < STELE_FEATURE_MIRRORS)
        refuse_below_level(call, "this needs feature level 6; upgrade every node, then run: stele cluster level 6");
    else if ((route->flags & STELE_ROUTE_LEVEL_7) != 0 && node->feature_level < STELE_FEATURE_TIERS)
        refuse_below_level(call, "this needs feature level 7; upgrade every node, then run: stele cluster level 7");
    else if ((route->flags & STELE_ROUTE_LEVEL_8) != 0 && node->feature_level < STELE_FEATURE_BACKUP_HISTORY)
        refuse_below_level(call, "this needs feature level 8; upgrade every node, then run: stele cluster level 8");
    else if (refuse_unenforced_acl(call) || refuse_acl_without_groups(call))
        stele_server_call_done(call);
    else if (call->request.header.is_relayed)
        stele_relay(call);
    else if (is_ready && route->is_for_controller)
        stele_forward_call(call, handle);
    else if (call->request.header.api == STELE_API_METADATA)
        stele_failover_wait(call, handle);
    else if (call->request.header.api == STELE_API_PRODUCE || call->request.header.api == STELE_API_FETCH ||
             call->request.header.api == STELE_API_SHARE_FETCH)
        stele_quota_gate(call, handle);
    else
        handle(call);
}

/* The guard checks the partitions that a fetch session adds to its request too. False: the call has ended. */
static bool admit(struct stele_server_call *call)
{
    if (call->request.header.api == STELE_API_FETCH && call->parent == NULL && !stele_consumer_session_plan(call))
        return false;
    return !call->shard->node->access.is_on || stele_access_guard(call);
}

/* Logs a violation of the protocol, and closes the connection without a response. */
static void refuse(struct stele_server_call *call, const char *why)
{
    stele_session_note_refusal(call->session, why);
    stele_server_call_fail(call, why);
}

/* The same after a response with the reason: in the request's own body if that has an error field, and otherwise in a
 * Hello body. Only for mistakes that no working client makes, because released ones do not expect that. */
static void refuse_with_reason(struct stele_server_call *call, enum stele_err err, const char *why)
{
    stele_turn_away_for_good(call->session);
    stele_session_note_refusal(call->session, why);
    call->request.header.version = 1;
    call->response.header.api = call->request.header.api;
    if (!stele_response_replace_by_error(&call->response, err, why)) {
        call->request.header.api = call->response.header.api = STELE_API_HELLO;
        call->response.body.hello = (struct stele_hello_response){.err = err, .message = why, .node_id = STELE_NO_NODE};
    }
    call->close_why = why;
    stele_server_call_done(call);
}

static void refuse_undecoded(struct stele_server_call *call, enum stele_err err)
{
    const struct stele_request_header *header = &call->request.header;
    if (err == STELE_UNSUPPORTED_VERSION && (int)header->api == -1)
        refuse_with_reason(call, STELE_INVALID_REQUEST, "the request has no api; set it to the ApiKey of its body");
    else if (err == STELE_UNSUPPORTED_VERSION && header->version == 0)
        refuse_with_reason(call, err, "the request has no version; set version = 1");
    else if (err == STELE_UNSUPPORTED_VERSION)
        refuse(call, "unsupported API or API version; the Hello response lists those that this node serves");
    else if (err == STELE_INVALID_REQUEST)
        refuse(call, "a string in the request contains a NUL byte");
    else if (err == STELE_NO_MEMORY)
        refuse(call, "the request exceeds the memory limit for one request");
    else if (header->api == STELE_API_HELLO)
        refuse_with_reason(call, STELE_INVALID_REQUEST,
                           "the hello body is missing or invalid; send it even if it is empty");
    else
        refuse(call, "the request cannot be decoded, or lacks the body that its api names");
}

static void route_call(struct stele_server_call *call, const struct stele_route *route)
{
    if (has_too_many_entries(call)) {
        refuse(call, "a request has more partition entries than its frame has topic ids or batches");
        return;
    }
    stele_server_call_charge(call, 0);
    const struct stele_node_context *node = call->shard->node;
    bool is_ready = node->is_ready;
    if ((route->flags & STELE_ROUTE_PEER_ONLY) != 0 && !call->session->listener->accepts_peers)
        stele_server_call_fail(call, "an inter-broker request on a client listener; check inter.broker.listener.name");
    else if (call->request.header.is_relayed && !stele_route_may_relay(*route))
        stele_server_call_fail(call, "a request of this API cannot be relayed");
    else if (!is_ready && route->is_for_controller && call->session->is_of_node)
        stele_forward_refuse(call);
    else if (!is_ready && (route->flags & STELE_ROUTE_EARLY) == 0)
        stele_server_call_fail(call, "the node is not ready to serve yet");
    else if (admit(call))
        pass_on(call, route, is_ready);
}

static void dispatch(struct stele_server_call *call)
{
    size_t message_bytes = (size_t)(call->records - call->frame->bytes);
    enum stele_err err = stele_request_decode(&call->arena, call->frame->bytes, message_bytes, &call->request);
    if (err != STELE_OK) {
        refuse_undecoded(call, err);
        return;
    }
    if (stele_session_depart(call, &call->request))
        return;
    enum stele_api api = call->request.header.api;
    struct stele_route route = stele_route_of(&call->request);
    if (!call->session->is_greeted && api != STELE_API_HELLO && api != STELE_API_SASL_AUTHENTICATE) {
        refuse_with_reason(call, STELE_INVALID_REQUEST, "the first request must be Hello");
        return;
    }
    stele_observe_request(call);
    if (call->records_bytes > 0 && (route.flags & STELE_ROUTE_HAS_RECORDS) == 0) {
        refuse(call, "record batches follow a request that takes none");
        return;
    }
    route_call(call, &route);
}

static void serve(struct stele_server_call *call)
{
    struct stele_route route = stele_route_of(&call->request);
    if (call->session->caller != NULL) {
        pass_on(call, &route, call->shard->node->is_ready);
        return;
    }
    stele_observe_request(call);
    route_call(call, &route);
}

void stele_services_init(struct stele_services *services, struct stele_broker *broker,
                         struct stele_formation *formation, struct stele_forward *forward)
{
    *services = (struct stele_services){.service = {.dispatch = dispatch,
                                                    .serve = serve,
                                                    .responded = stele_observe_answer,
                                                    .heartbeats_closed = stele_session_life_closed,
                                                    .members_closed = stele_session_members_closed,
                                                    .shares_closed = stele_session_shares_closed,
                                                    .metadata_offset = &broker->mlog->applied_offset},
                                        .node = broker->node,
                                        .shard = broker->shard,
                                        .mlog = broker->mlog,
                                        .peers = broker->peers,
                                        .formation = formation,
                                        .active = broker->active,
                                        .broker = broker,
                                        .forward = forward};
    stele_producer_id_pool_init(&services->producer_ids, broker->mlog);
    stele_mirror_pollers_init(&services->mirror_pollers, broker->active);
    stele_mirror_actions_init(&services->mirror_actions, &services->mirror_pollers);
    stele_snapshot_uploader_init(&services->snapshot_uploader, broker->active);
    stele_list_init(&services->parked);
    stele_list_init(&services->finders);
}

void stele_services_deinit(struct stele_services *services)
{
    stele_snapshot_uploader_deinit(&services->snapshot_uploader);
    stele_mirror_pollers_deinit(&services->mirror_pollers);
    stele_producer_id_pool_deinit(&services->producer_ids);
}
