/* ListTransactions: the transactional ids that this node coordinates. */
#include "node/api/listing.h"
#include "node/api/services.h"
#include "node/coordinator/txn_service.h"

static void respond(const struct stele_listing *listing)
{
    struct stele_server_call *call = listing->call;
    struct stele_list_transactions_response *response = &call->response.body.list_transactions;
    size_t count = 0;
    for (size_t i = 0; i < listing->count; i++) {
        const struct stele_list_transactions_response *part = &listing->parts[i].response.transactions;
        count += part->transaction_count;
        if (part->err != STELE_OK) {
            *response = (struct stele_list_transactions_response){.err = part->err, .message = part->message};
            stele_server_call_done(call);
            return;
        }
    }
    struct stele_listed_transaction *all = stele_arena_array(&call->arena, count, sizeof(*all));
    if (all == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    *response = (struct stele_list_transactions_response){.err = listing->error.err,
                                                          .message = listing->error.text,
                                                          .transactions = all,
                                                          .partitions = listing->partitions,
                                                          .partition_count = listing->partition_count,
                                                          .total_partitions = listing->total_partitions,
                                                          .needed_slice_count = listing->needed_slice_count};
    for (size_t i = 0; i < listing->count; i++) {
        const struct stele_list_transactions_response *part = &listing->parts[i].response.transactions;
        response->has_hidden = response->has_hidden || part->has_hidden;
        for (size_t k = 0; k < part->transaction_count; k++)
            all[response->transaction_count++] = part->transactions[k];
    }
    stele_server_call_done(call);
}

/* Most ids are idle, so a request for open transactions or for some producers needs no slices. */
static int64_t count_ids(const struct stele_server_call *call, const struct stele_coordinator *coordinator)
{
    const struct stele_list_transactions_request *request = &call->request.body.list_transactions;
    const struct stele_transactions_counts counts = stele_transactions_count(stele_txn_machine_of(coordinator));
    bool wants_idle = request->state_count == 0;
    for (size_t i = 0; i < request->state_count; i++)
        wants_idle |= request->states[i] < STELE_TXN_ONGOING || request->states[i] > STELE_TXN_PREPARE_ABORT;
    const int64_t count = wants_idle ? counts.ids : counts.open;
    return request->producer_id_count > 0 ? stele_min_i64(count, (int64_t)request->producer_id_count) : count;
}

static enum stele_err list(struct stele_listing_part *part, struct stele_coordinator *coordinator)
{
    struct stele_txn_step step = stele_txn_step_now(coordinator, &part->arena);
    struct stele_authorizer viewer;
    stele_access_limit_txn_step(part->listing->call, coordinator->all->shard, &viewer, &step);
    enum stele_err err =
        stele_transactions_list(stele_txn_machine_of(coordinator), &step,
                                &part->listing->call->request.body.list_transactions, &part->response.transactions);
    part->request.wait_offset = step.wait_offset;
    return err;
}

void stele_handle_list_transactions(struct stele_server_call *call)
{
    static const struct stele_listing_kind kind = {
        .topic = STELE_INTERNAL_TRANSACTIONS, .count = count_ids, .list = list, .respond = respond};
    stele_listing_begin(call, &kind, call->request.body.list_transactions.slice_count);
}
