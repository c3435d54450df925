/* Passes a request on for a node that gets no response from its target (node/call/routed_call.h). Nothing is retried
 * here, and a failure is reported as a refusal. */
#include "node/api/services.h"
#include "node/call/routed_call.h"

enum { TIMEOUT_MS = 3500 }; /* below the timeout of the sender's connection */

static void refuse(struct stele_server_call *call)
{
    call->response = (struct stele_response){.header = {.api = call->request.header.api, .is_refused = true}};
    stele_server_call_done(call);
}

static void relayed(struct stele_routed_call *routed, const struct stele_answer *answer)
{
    struct stele_server_call *call = *(struct stele_server_call **)stele_routed_call_data(routed);
    if (answer != NULL &&
        stele_response_decode(&call->arena, answer->frame->bytes, (size_t)(answer->records - answer->frame->bytes),
                              &call->response) == STELE_OK)
        stele_server_call_done(call);
    else
        refuse(call);
}

void stele_relay(struct stele_server_call *call)
{
    const int32_t node_id = call->request.header.relay_node_id;
    const bool is_other =
        node_id != call->shard->node->node_id && stele_nodes_find(call->shard->nodes, node_id) != NULL;
    struct stele_routed_call *routed =
        is_other ? stele_routed_call_new(call->shard, STELE_MEM_REQUEST, sizeof(struct stele_server_call *)) : NULL;
    if (routed == NULL) {
        refuse(call);
        return;
    }
    *(struct stele_server_call **)stele_routed_call_data(routed) = call;
    routed->request.header.api = call->request.header.api;
    routed->request.body = call->request.body;
    routed->target.node_id = node_id;
    routed->lane = call->request.header.api == STELE_API_TXN_MARKERS ? STELE_LANE_MARKER : STELE_LANE_ADMISSION;
    routed->timeout_ms = TIMEOUT_MS;
    routed->is_direct = true;
    routed->done = relayed;
    call->is_patient = true;
    stele_routed_call_send(routed, NULL);
}
