#include "node/coordinator/txn_request.h"

#include "base/check.h"
#include "coordinator/groups.h"
#include "node/coordinator/internal_topic.h"
#include "node/coordinator/txn_service.h"

enum { HOLD_MS = 1000, VISIBLE_WAIT_MS_MAX = 60000 };
/* The close of an abandoned connection travels right behind its last request, and may be retransmitted once. */
enum { WATCH_CONNECTION_MS = 250 };

static struct stele_txn_request *txn_request_of(struct stele_coordinator_request *request)
{
    return STELE_CONTAINER_OF(request, struct stele_txn_request, request);
}

static enum stele_err run_step(struct stele_txn_request *txn, struct stele_transactions *txns,
                               struct stele_txn_step *step)
{
    const struct stele_request *in = txn->in;
    struct stele_response *out = txn->out;
    switch ((int)in->header.api) {
    case STELE_API_INIT_TRANSACTIONS:
        return stele_transactions_init(txns, step, &in->body.init_transactions, &out->body.init_transactions);
    case STELE_API_ADD_PARTITIONS_TO_TXN:
        return stele_transactions_add(txns, step, &in->body.add_partitions_to_txn, &out->body.add_partitions_to_txn);
    case STELE_API_END_TXN:
        return stele_transactions_end(txns, step, &in->body.end_txn, &out->body.end_txn);
    case STELE_API_TXN_ADMIT:
        return stele_transactions_admit(txns, step, &in->body.txn_admit, &out->body.txn_admit);
    default:
        STELE_ASSERT(in->header.api == STELE_API_DESCRIBE_TRANSACTION);
        return stele_transactions_describe(txns, step, &in->body.describe_transaction, &out->body.describe_transaction);
    }
}

static void set_error(struct stele_txn_request *txn, enum stele_err err, const char *message)
{
    struct stele_response *out = txn->out;
    switch ((int)txn->in->header.api) {
    case STELE_API_INIT_TRANSACTIONS:
        out->body.init_transactions = (struct stele_init_transactions_response){
            .err = err, .message = message, .producer_id = -1, .producer_epoch = -1};
        break;
    case STELE_API_ADD_PARTITIONS_TO_TXN:
        out->body.add_partitions_to_txn = (struct stele_add_partitions_to_txn_response){.err = err, .message = message};
        break;
    case STELE_API_END_TXN:
        out->body.end_txn =
            (struct stele_end_txn_response){.err = err, .message = message, .producer_id = -1, .producer_epoch = -1};
        break;
    case STELE_API_TXN_ADMIT:
        out->body.txn_admit = (struct stele_txn_admit_response){
            .err = err, .message = message, .coordinator_epoch = -1, .ticket_offset = -1};
        break;
    default:
        out->body.describe_transaction = (struct stele_describe_transaction_response){.err = err,
                                                                                      .message = message,
                                                                                      .producer_id = -1,
                                                                                      .producer_epoch = -1,
                                                                                      .start_time_ms = -1,
                                                                                      .open_ms = -1};
    }
}

static bool lacks_producer_id(const struct stele_txn_request *txn, const struct stele_txn_step *step)
{
    const enum stele_api api = txn->in->header.api;
    const enum stele_err err = api == STELE_API_INIT_TRANSACTIONS ? txn->out->body.init_transactions.err
                               : api == STELE_API_END_TXN         ? txn->out->body.end_txn.err
                                                                  : STELE_OK;
    return err == STELE_COORDINATOR_LOAD_IN_PROGRESS && !step->has_spare && step->next == STELE_TXN_RESPOND;
}

static enum stele_err run(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct stele_txn_request *txn = txn_request_of(request);
    struct stele_txn_service *service = stele_txn_service_of(coordinator);
    const int64_t hold_ms = request->reason == STELE_RUN_EXPIRED ? 0 : HOLD_MS - request->held_us / 1000;
    const int64_t spare_id =
        txn->in->header.api == STELE_API_DESCRIBE_TRANSACTION ? -1 : stele_spare_ids_peek(&service->spare);
    struct stele_txn_step step = stele_txn_step_now(coordinator, txn->arena);
    step.waiter = hold_ms > 0 ? &txn->waiter : NULL;
    step.payer = txn->payer;
    step.client = txn->client;
    step.has_spare = spare_id >= 0;
    step.spare_producer_id = spare_id;
    step.connection_order = txn->connection_order;
    step.is_connection_alive = txn->is_connection_alive;
    const enum stele_err err = run_step(txn, stele_txn_machine_of(coordinator), &step);
    if (step.is_spare_used)
        stele_spare_ids_pop(&service->spare);
    if (err != STELE_OK) {
        stele_list_remove(&txn->waiter.link);
        return err;
    }
    txn->next = step.next;
    request->wait_offset = stele_max_i64(request->wait_offset, step.wait_offset);
    request->runs_again = step.next != STELE_TXN_AWAIT_VISIBLE && step.next != STELE_TXN_WATCH_CONNECTION;
    if (step.next == STELE_TXN_AWAIT_VISIBLE) {
        request->hold_ms = stele_min_i64(txn->in->body.end_txn.visible_wait_ms, VISIBLE_WAIT_MS_MAX);
    } else if (step.next == STELE_TXN_WATCH_CONNECTION) {
        request->hold_ms = request->reason == STELE_RUN_EXPIRED ? 0 : WATCH_CONNECTION_MS;
    } else if (step.next == STELE_TXN_RUN_AGAIN) {
        request->hold_ms = hold_ms;
    } else if (hold_ms > 0 && lacks_producer_id(txn, &step)) {
        stele_list_push(&service->id_waiters, &txn->waiter.link);
        request->hold_ms = hold_ms;
    }
    return STELE_OK;
}

static void released(struct stele_coordinator_request *request)
{
    stele_list_remove(&txn_request_of(request)->waiter.link);
}

void stele_txn_request_wake(struct stele_txn_waiter *waiter)
{
    struct stele_txn_request *txn = STELE_CONTAINER_OF(waiter, struct stele_txn_request, waiter);
    STELE_ASSERT(txn->request.is_held);
    if (txn->next == STELE_TXN_AWAIT_VISIBLE)
        txn->out->body.end_txn.is_visible = true;
    stele_coordinator_release(&txn->request);
}

static void finish(struct stele_coordinator_request *request)
{
    struct stele_txn_request *txn = txn_request_of(request);
    struct stele_init_transactions_response *init = &txn->out->body.init_transactions;
    if (request->error.err != STELE_OK)
        set_error(txn, request->error.err, request->error.text);
    else if (txn->in->header.api == STELE_API_INIT_TRANSACTIONS && init->err == STELE_CONCURRENT_TRANSACTIONS)
        init->err = STELE_COORDINATOR_LOAD_IN_PROGRESS; /* sarama would give up, and librdkafka sleeps for either */
    txn->done(txn);
}

void stele_txn_request_submit(struct stele_txn_request *txn, struct stele_shard *home, const char *transactional_id)
{
    struct stele_coordinator_request *request = &txn->request;
    const struct stele_metadata_topic *topic = NULL;
    if (stele_txn_id_check(transactional_id, &request->error) != STELE_OK ||
        stele_txn_topic(home, &topic, &request->error) != STELE_OK) {
        /* This node's metadata may be behind. If the level is really too low, FindCoordinator says so. */
        if (request->error.err == STELE_UNSUPPORTED_VERSION && txn->in->header.api != STELE_API_DESCRIBE_TRANSACTION)
            request->error.err = STELE_NOT_COORDINATOR;
        finish(request);
        return;
    }
    request->home = home;
    request->key = (struct stele_partition_key){
        .topic_id = topic->topic_id,
        .number = stele_group_partition(transactional_id, (int32_t)topic->partition_count)};
    request->all =
        &stele_txn_service_on(stele_shard_of(home->node, &topic->topic_id, request->key.number))->coordinators;
    request->run = run;
    request->released = released;
    request->done = finish;
    stele_list_init(&txn->waiter.link);
    stele_coordinator_submit(request);
}
