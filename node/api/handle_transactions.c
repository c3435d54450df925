/* Requests for one transactional id. Each runs as a step of the id's coordinator (node/coordinator/txn_request.h). */
#include "node/api/services.h"
#include "node/coordinator/internal_topic.h"
#include "node/coordinator/txn_request.h"
#include "node/net/subcall.h"

#include <string.h>

struct txn_call {
    struct stele_txn_request txn;
    struct stele_server_call *call;
    char client[STELE_BUDGET_CLIENT_BYTES];
};

static void submit_as(struct stele_server_call *call, const char *transactional_id, bool is_connection_alive);

static void finish(struct stele_txn_request *txn)
{
    struct stele_server_call *call = STELE_CONTAINER_OF(txn, struct txn_call, txn)->call;
    const bool is_watched = txn->next == STELE_TXN_WATCH_CONNECTION && txn->request.error.err == STELE_OK;
    call->stages.wait_us += txn->request.held_us;
    if (is_watched && call->session->conn != NULL && !call->session->is_cut)
        submit_as(call, call->request.body.end_txn.transactional_id, true);
    else if (is_watched || txn->next == STELE_TXN_CLOSE)
        stele_server_call_fail(call, "an EndTxn on an older connection may belong to an earlier transaction");
    else
        stele_server_call_done(call);
}

/* A closed connection ends only the wait. The transaction is not affected. */
static void hurry(struct stele_server_call *call)
{
    struct txn_call *txn_call = call->state;
    call->hurry = NULL;
    stele_coordinator_hurry(&txn_call->txn.request);
}

/* False: no memory. */
static bool identify(struct txn_call *txn_call)
{
    struct stele_server_call *call = txn_call->call;
    const char *host = stele_server_call_host(call);
    txn_call->txn.payer = stele_payer_of(stele_server_call_principal(call), host, call->request.header.client_id);
    txn_call->txn.client = stele_server_call_client(call, txn_call->client);
    return host != NULL;
}

static void submit_as(struct stele_server_call *call, const char *transactional_id, bool is_connection_alive)
{
    const enum stele_api api = call->request.header.api;
    struct txn_call *txn_call = stele_arena_alloc(&call->arena, sizeof(*txn_call));
    if (txn_call != NULL)
        *txn_call = (struct txn_call){.txn = {.in = &call->request,
                                              .out = &call->response,
                                              .arena = &call->arena,
                                              .done = finish,
                                              .connection_order = call->session->order,
                                              .is_connection_alive = is_connection_alive},
                                      .call = call};
    const bool may_grow = api == STELE_API_INIT_TRANSACTIONS || api == STELE_API_ADD_PARTITIONS_TO_TXN;
    if (txn_call == NULL || (may_grow && !identify(txn_call))) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    call->state = txn_call;
    call->is_patient = true;
    if (api == STELE_API_END_TXN && call->request.body.end_txn.visible_wait_ms > 0) /* other holds are short */
        call->hurry = hurry;
    stele_txn_request_submit(&txn_call->txn, call->shard, transactional_id);
}

static void submit(struct stele_server_call *call, const char *transactional_id)
{
    submit_as(call, transactional_id, false);
}

void stele_handle_init_transactions(struct stele_server_call *call)
{
    submit(call, call->request.body.init_transactions.transactional_id);
}

static void submit_add(struct stele_server_call *call)
{
    submit(call, call->request.body.add_partitions_to_txn.transactional_id);
}

static void refuse_add(struct stele_server_call *call, const struct stele_error *error)
{
    const char *message = stele_arena_string(&call->arena, error->text, strlen(error->text));
    call->response.body.add_partitions_to_txn =
        (struct stele_add_partitions_to_txn_response){.err = error->err, .message = message != NULL ? message : ""};
    stele_server_call_done(call);
}

void stele_handle_add_partitions_to_txn(struct stele_server_call *call)
{
    const char *group_id = call->request.body.add_partitions_to_txn.group_id;
    const struct stele_metadata_topic *topic = NULL;
    struct stele_error error;
    if (group_id == NULL || stele_txn_topic(call->shard, &topic, &error) != STELE_OK ||
        stele_internal_topic(call->shard, STELE_INTERNAL_OFFSETS, &topic, &error) == STELE_OK) {
        submit_add(call);
    } else if (error.err != STELE_NOT_COORDINATOR) {
        refuse_add(call, &error);
    } else { /* no consumer has caused __consumer_offsets to be created yet */
        struct stele_server_call *find = stele_subcall_new(call, STELE_API_FIND_COORDINATOR);
        if (find != NULL)
            find->request.body.find_coordinator.group_id = group_id;
        stele_subcalls_run(call, submit_add);
    }
}

void stele_handle_end_txn(struct stele_server_call *call)
{
    submit(call, call->request.body.end_txn.transactional_id);
}

void stele_handle_describe_transaction(struct stele_server_call *call)
{
    submit(call, call->request.body.describe_transaction.transactional_id);
}

void stele_handle_txn_admit(struct stele_server_call *call)
{
    submit(call, call->request.body.txn_admit.transactional_id);
}
