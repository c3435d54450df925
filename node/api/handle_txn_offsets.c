/* TxnOffsetCommit: the transaction's coordinator admits the group's partition, and then the group's coordinator runs
 * one step. In the first protocol, an admission that comes after a marker may be for the next transaction, which has
 * the same epoch. So a step before the admission notes the last marker, and a later one refuses the request. */
#include "node/api/group_call.h"
#include "node/api/services.h"
#include "node/core/txn_admission.h"

enum { ADMISSIONS_MAX = 3 }; /* for a request of the second protocol, if the group's coordinator finds them outdated */

struct txn_offsets_call {
    struct stele_group_request group;
    struct stele_server_call *call;
    struct stele_coordinator_request addressed; /* each attempt starts from it */
    struct stele_txn_admission admission;
    struct stele_txn_ticket marker; /* in the first protocol, the last one before the admission */
    int64_t requested_ms;
    int admission_count;
    struct stele_offset_commit_response response;
};

static struct txn_offsets_call *call_of(struct stele_coordinator_request *request)
{
    return STELE_CONTAINER_OF(request, struct txn_offsets_call, group.request);
}

/* `error` must live as long as the call. */
static void refuse(struct stele_server_call *call, const struct stele_error *error)
{
    call->response.body.txn_offset_commit =
        (struct stele_txn_offset_commit_response){.err = error->err, .message = error->text};
    stele_server_call_done(call);
}

static enum stele_err run(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct txn_offsets_call *txn = call_of(request);
    const struct stele_txn_offset_commit_request *asked = &txn->call->request.body.txn_offset_commit;
    if (asked->is_txn_v1 &&
        stele_txn_ticket_is_below(txn->marker, stele_groups_last_marker(coordinator->machine, asked->producer_id))) {
        txn->response = (struct stele_offset_commit_response){
            .err = STELE_COORDINATOR_LOAD_IN_PROGRESS,
            .message = "a transaction of the producer ended while its coordinator was asked; retry"};
        return STELE_OK;
    }
    const struct stele_group_admission admission = {.producer_id = txn->admission.producer_id,
                                                    .producer_epoch = txn->admission.producer_epoch,
                                                    .ticket = txn->admission.ticket,
                                                    .requested_ms = txn->requested_ms};
    const struct stele_offset_commit_request commit = {.group_id = asked->group_id,
                                                       .member_id = asked->member_id,
                                                       .member_epoch = asked->member_epoch,
                                                       .instance_id = asked->instance_id,
                                                       .partitions = asked->partitions,
                                                       .partition_count = asked->partition_count};
    struct stele_group_step step = stele_group_request_step(&txn->group, coordinator, &txn->call->arena);
    step.is_kafka = txn->call->parent != NULL;
    enum stele_err err = stele_groups_commit_pending(coordinator->machine, &step, &admission,
                                                     stele_group_stored_producer(coordinator, admission.producer_id),
                                                     &commit, &txn->response);
    request->wait_offset = step.wait_offset;
    return err;
}

static void admitted(struct stele_txn_admission *admission)
{
    struct txn_offsets_call *txn = STELE_CONTAINER_OF(admission, struct txn_offsets_call, admission);
    if (admission->error.err == STELE_NOT_ENOUGH_REPLICAS) /* clients do not retry that for this request */
        admission->error.err = STELE_COORDINATOR_LOAD_IN_PROGRESS;
    if (admission->error.err != STELE_OK) {
        refuse(txn->call, &admission->error);
        return;
    }
    txn->group.request = txn->addressed;
    stele_coordinator_submit(&txn->group.request);
}

static void request_admission(struct txn_offsets_call *txn)
{
    struct stele_shard *shard = txn->call->shard;
    const struct stele_txn_offset_commit_request *asked = &txn->call->request.body.txn_offset_commit;
    txn->admission_count++;
    txn->requested_ms = stele_env_mono_ms(shard->env);
    txn->admission = (struct stele_txn_admission){.shard = shard,
                                                  .transactional_id = asked->transactional_id,
                                                  .producer_id = asked->producer_id,
                                                  .producer_epoch = (int16_t)asked->producer_epoch,
                                                  .is_txn_v1 = asked->is_txn_v1,
                                                  .key = txn->addressed.key,
                                                  .done = admitted};
    shard->node->admit_transaction(&txn->admission);
}

static void stepped(struct stele_coordinator_request *request)
{
    struct txn_offsets_call *txn = call_of(request);
    const struct stele_offset_commit_response *response = &txn->response;
    if (request->error.err != STELE_OK) {
        refuse(txn->call, &request->error);
    } else if (response->err == STELE_COORDINATOR_LOAD_IN_PROGRESS && !txn->admission.is_txn_v1 &&
               txn->admission_count < ADMISSIONS_MAX) {
        request_admission(txn);
    } else {
        txn->call->response.body.txn_offset_commit =
            (struct stele_txn_offset_commit_response){.err = response->err,
                                                      .message = response->message,
                                                      .results = response->results,
                                                      .result_count = response->result_count};
        stele_server_call_done(txn->call);
    }
}

static enum stele_err note_marker(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct txn_offsets_call *txn = call_of(request);
    txn->marker = stele_groups_last_marker(coordinator->machine, txn->call->request.body.txn_offset_commit.producer_id);
    return STELE_OK;
}

static void marker_noted(struct stele_coordinator_request *request)
{
    if (request->error.err != STELE_OK)
        refuse(call_of(request)->call, &request->error);
    else
        request_admission(call_of(request));
}

static enum stele_err check_producer(const struct stele_shard *shard,
                                     const struct stele_txn_offset_commit_request *asked, struct stele_error *error)
{
    if (shard->node->feature_level < STELE_FEATURE_TRANSACTIONS) /* this node's metadata may be behind */
        return stele_error_set(error, STELE_COORDINATOR_LOAD_IN_PROGRESS,
                               "transactions need feature level %d and the cluster is at level %d: upgrade every node, "
                               "then run: stele cluster level %d",
                               STELE_FEATURE_TRANSACTIONS, (int)shard->node->feature_level, STELE_FEATURE_TRANSACTIONS);
    if (asked->transactional_id == NULL || asked->transactional_id[0] == 0)
        return stele_error_set(error, STELE_INVALID_REQUEST, "the transactional id is empty; send the producer's id");
    if (asked->producer_id < 0 || asked->producer_epoch < 0 || asked->producer_epoch > INT16_MAX)
        return stele_error_set(error, STELE_INVALID_REQUEST,
                               "producer id %lld with epoch %d is not valid; send the pair that the transaction's "
                               "coordinator returned",
                               (long long)asked->producer_id, (int)asked->producer_epoch);
    return STELE_OK;
}

void stele_handle_txn_offset_commit(struct stele_server_call *call)
{
    const struct stele_txn_offset_commit_request *asked = &call->request.body.txn_offset_commit;
    const struct stele_metadata_topic *topic = NULL;
    struct txn_offsets_call *txn = stele_arena_alloc(&call->arena, sizeof(*txn));
    const char *host = stele_server_call_host(call);
    if (txn == NULL || host == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    struct stele_error *error = &txn->group.request.error;
    if (check_producer(call->shard, asked, error) != STELE_OK ||
        stele_group_id_check(asked->group_id, error) != STELE_OK ||
        stele_offsets_topic(call->shard, &topic, error) != STELE_OK) {
        refuse(call, error);
        return;
    }
    stele_group_request_identify(&txn->group, call, host);
    txn->call = call;
    txn->addressed =
        (struct stele_coordinator_request){.writes = true, .subject = asked->group_id, .run = run, .done = stepped};
    stele_group_request_address(&txn->addressed, call->shard, topic,
                                stele_group_partition(asked->group_id, (int32_t)topic->partition_count));
    if (!asked->is_txn_v1) {
        request_admission(txn);
        return;
    }
    txn->group.request = txn->addressed;
    txn->group.request.run = note_marker;
    txn->group.request.done = marker_noted;
    stele_coordinator_submit(&txn->group.request);
}
