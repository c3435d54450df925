/* The steps of init, prepare, commit and abort. Requests are retried until the coordinator gives a final response.
 *
 * A coordinator refuses the epoch both after a timeout and after another producer's init. InitTransactions with the
 * current pair tells them apart: it succeeds only after a timeout, and then gives the next epoch (KIP-360). */
#include "client/producer/producer_internal.h"
#include "client/producer/transactor_internal.h"

#include "base/guard.h"

enum {
    /* A retry is harmless, so a frozen coordinator is left early. The time doubles, so a slow one gets to respond. */
    ATTEMPT_MS = 2000,
    ATTEMPT_DOUBLINGS_MAX = 3,
    VISIBLE_WAIT_MS = 5000,
    HURRIED_MS = 1500,
    HURRIED_HOLD_MS = -900, /* leaves 100 ms of the second for which a coordinator may be silent */
};

static struct stele_producer *producer_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_producer, transactor_link);
}

size_t stele_transactor__pending(const struct stele_transactor *transactor)
{
    size_t count = 0;
    for (struct stele_list *at = transactor->producers.next; at != &transactor->producers; at = at->next)
        count += producer_of(at)->pending;
    return count;
}

/* Failures */

static bool is_fencing(enum stele_err err)
{
    return err == STELE_PRODUCER_FENCED || err == STELE_INVALID_PRODUCER_EPOCH ||
           err == STELE_INVALID_PRODUCER_ID_MAPPING;
}

/* The coordinator has no open transaction with this producer id and epoch. */
static bool is_ended_by_coordinator(enum stele_err err)
{
    return is_fencing(err) || err == STELE_INVALID_TXN_STATE || err == STELE_TRANSACTION_ABORTABLE;
}

void stele_transactor__fail(struct stele_transactor *transactor, enum stele_err err, const char *text)
{
    if (transactor->failure.err != STELE_OK)
        return;
    if (is_ended_by_coordinator(err) && !transactor->is_resumed &&
        stele_client__now_ms(transactor->client) - transactor->started_ms >= transactor->timeout_ms)
        (void)stele_error_set(&transactor->failure, STELE_TRANSACTION_ABORTABLE,
                              "the transaction timed out after %d ms; commit sooner, or raise transaction.timeout.ms",
                              transactor->timeout_ms);
    else
        (void)stele_error_set(&transactor->failure, err, "%s", text[0] != 0 ? text : stele_err_text(err));
    for (struct stele_list *at = transactor->producers.next; at != &transactor->producers; at = at->next)
        stele_producer__drop(producer_of(at));
    stele_transactor__drop_offsets(transactor);
}

struct stele_txn_result stele_transactor__must_abort(const struct stele_transactor *transactor)
{
    return stele_transactor__result(STELE_TXN_MUST_ABORT, transactor->failure.err, "%s", transactor->failure.text);
}

/* Results */

static void finish(struct stele_transactor *transactor, struct stele_txn_result result)
{
    transactor->step = TXN_STEP_DONE;
    transactor->result = result;
    transactor->client->has_news = true;
}

static void end_transaction(struct stele_transactor *transactor, struct stele_txn_result result)
{
    transactor->state = transactor->is_resumed ? TRANSACTOR_NEW : TRANSACTOR_READY;
    transactor->needs_end = transactor->is_resumed = transactor->is_in_doubt = false;
    transactor->offsets.has_lost_copy = false;
    transactor->failure.err = STELE_OK;
    stele_transactor__reset_claims(transactor);
    finish(transactor, result);
}

static void fence(struct stele_transactor *transactor, enum stele_err err)
{
    transactor->state = TRANSACTOR_FENCED;
    if (STELE_GUARD(276) && (transactor->is_in_doubt || transactor->is_resumed))
        finish(transactor, stele_transactor__result(
                               STELE_TXN_UNKNOWN_FENCED, err,
                               "the transaction may be committed or aborted: transactional id '%.200s' has since been "
                               "used again or has expired, so its coordinator cannot tell",
                               transactor->id));
    else
        finish(transactor,
               stele_transactor__result(STELE_TXN_FENCED, STELE_PRODUCER_FENCED,
                                        "another producer or an operator has taken over transactional id '%.200s'",
                                        transactor->id));
}

/* The transaction is certainly aborted, and the transactor has a new epoch. */
static void take_abort(struct stele_transactor *transactor)
{
    transactor->needs_end = transactor->is_in_doubt = false;
    if (transactor->call == CALL_ABORT)
        transactor->step = TXN_STEP_DRAIN;
    else
        finish(transactor, stele_transactor__must_abort(transactor));
}

void stele_transactor__advance(struct stele_transactor *transactor)
{
    const struct stele_txn_result done = {.outcome = STELE_TXN_DONE, .is_visible = transactor->call == CALL_COMMIT};
    if (transactor->step == TXN_STEP_DRAIN && stele_transactor__pending(transactor) == 0)
        end_transaction(transactor, done);
    if (transactor->step != TXN_STEP_FLUSH)
        return;
    if (STELE_GUARD(275) && transactor->failure.err != STELE_OK) {
        if (is_ended_by_coordinator(transactor->failure.err) && transactor->needs_end && !transactor->is_resumed)
            transactor->step = TXN_STEP_INIT;
        else
            finish(transactor, stele_transactor__must_abort(transactor));
    } else if (stele_transactor__pending(transactor) > 0 || transactor->offsets.request_count > 0) {
        return; /* invariant 1 */
    } else if (transactor->call == CALL_PREPARE) {
        finish(transactor, done);
    } else if (transactor->needs_end) {
        transactor->step = TXN_STEP_END;
    } else {
        end_transaction(transactor, done);
    }
}

/* Responses */

/* What a node says only when it has changed nothing, and will say again. */
static bool is_refusal(const struct stele_transactor *transactor, enum stele_err err)
{
    if (err == STELE_UNSUPPORTED_VERSION) /* the feature level never falls, so later it comes from a lagging node */
        return transactor->identity.producer_id < 0;
    return err == STELE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED || err == STELE_INVALID_TRANSACTION_TIMEOUT ||
           err == STELE_INVALID_REQUEST || err == STELE_POLICY_VIOLATION || stele_sasl_is_refusal(err) ||
           (transactor->call == CALL_INIT && stele_err_class(err) != STELE_CLASS_RETRIABLE);
}

/* False: the call goes on, because only the coordinator can end the doubt. */
static bool refuse(struct stele_transactor *transactor, enum stele_err err, const char *message)
{
    if (transactor->is_in_doubt)
        return false;
    if (transactor->failure.err != STELE_OK && transactor->call != CALL_ABORT)
        finish(transactor, stele_transactor__must_abort(transactor));
    else
        finish(transactor,
               stele_transactor__result(STELE_TXN_REFUSED, err, "%s", message[0] != 0 ? message : stele_err_text(err)));
    return true;
}

static void take_end(struct stele_transactor *transactor, const struct stele_end_txn_response *response)
{
    transactor->identity = (struct stele_txn_identity){response->producer_id, response->producer_epoch};
    if (transactor->call == CALL_ABORT)
        take_abort(transactor);
    else
        end_transaction(transactor, (struct stele_txn_result){.is_visible = response->is_visible});
}

/* A resumed transaction never asks for a new epoch: that could fence the producer that has gone on. */
static void take_end_error(struct stele_transactor *transactor, enum stele_err err, const char *message)
{
    if (!is_fencing(err)) /* it has the other outcome */
        transactor->is_in_doubt = false;
    stele_transactor__fail(transactor, err, message);
    if (is_fencing(err) &&
        (transactor->is_resumed || (transactor->is_in_doubt && err == STELE_INVALID_PRODUCER_ID_MAPPING)))
        fence(transactor, err);
    else if (!transactor->is_resumed)
        transactor->step = TXN_STEP_INIT;
    else if (transactor->call == CALL_COMMIT)
        finish(transactor, stele_transactor__must_abort(transactor));
    else
        end_transaction(transactor,
                        stele_transactor__result(STELE_TXN_REFUSED, err, "the transaction is committed already"));
}

static void take_init(struct stele_transactor *transactor, const struct stele_init_transactions_response *response)
{
    /* An id that has expired accepts any pair, and gives a new producer id. */
    const bool may_have_expired = response->producer_id != transactor->identity.producer_id;
    transactor->identity = (struct stele_txn_identity){response->producer_id, response->producer_epoch};
    if (transactor->call == CALL_INIT)
        end_transaction(transactor, (struct stele_txn_result){.outcome = STELE_TXN_DONE});
    else if (transactor->is_in_doubt && may_have_expired)
        fence(transactor, STELE_INVALID_PRODUCER_ID_MAPPING);
    else
        take_abort(transactor);
}

/* False: it is not final. */
static bool take_response(struct stele_transactor *transactor, const struct stele_response *response,
                          enum stele_err err, const char *message)
{
    const bool is_end = transactor->step == TXN_STEP_END;
    if (err == STELE_OK && is_end)
        take_end(transactor, &response->body.end_txn);
    else if (err == STELE_OK)
        take_init(transactor, &response->body.init_transactions);
    else if (is_end && is_ended_by_coordinator(err))
        take_end_error(transactor, err, message);
    else if (is_fencing(err))
        fence(transactor, err);
    else
        return is_refusal(transactor, err) && refuse(transactor, err, message);
    return true;
}

static bool is_identity(int64_t producer_id, int32_t epoch)
{
    return producer_id >= 0 && epoch >= 0 && epoch <= INT16_MAX;
}

static enum stele_err response_error(const struct stele_transactor *transactor, const struct stele_response *response,
                                     const char **out_message)
{
    const struct stele_end_txn_response *end = &response->body.end_txn;
    const struct stele_init_transactions_response *init = &response->body.init_transactions;
    const bool is_end = transactor->step == TXN_STEP_END;
    const enum stele_err err = is_end ? end->err : init->err;
    *out_message = is_end ? end->message : init->message;
    if (err != STELE_OK)
        return err;
    const bool is_valid = is_end ? is_identity(end->producer_id, end->producer_epoch)
                                 : is_identity(init->producer_id, init->producer_epoch);
    return is_valid ? STELE_OK : STELE_MALFORMED;
}

static void request_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_transactor *transactor = STELE_CONTAINER_OF(call, struct stele_transactor, request);
    struct coordinator_link *coordinator = &transactor->coordinator;
    const char *message = NULL;
    transactor->is_calling = false;
    transactor->timeouts = err == STELE_REQUEST_TIMED_OUT ? transactor->timeouts + 1 : 0;
    if (answer->response != NULL) {
        err = response_error(transactor, answer->response, &message);
        if (take_response(transactor, answer->response, err, message)) {
            stele_coordinator__served(coordinator);
            return;
        }
    }
    if (transactor->step == TXN_STEP_END && transactor->call == CALL_COMMIT && call->is_sent &&
        err != STELE_COORDINATOR_LOAD_IN_PROGRESS)
        transactor->is_in_doubt = true;
    stele_coordinator__failed(coordinator, err, message);
}

/* Requests */

static bool wants_to_send(const struct stele_transactor *transactor)
{
    return !transactor->is_calling && (transactor->step == TXN_STEP_END || transactor->step == TXN_STEP_INIT);
}

static void send_request(struct stele_transactor *transactor)
{
    struct coordinator_link *coordinator = &transactor->coordinator;
    const bool is_end = transactor->step == TXN_STEP_END, is_commit = is_end && transactor->call == CALL_COMMIT;
    const int32_t hold_ms =
        is_commit && (transactor->commit_flags & STELE_COMMIT_UNTIL_VISIBLE) != 0 ? VISIBLE_WAIT_MS : 0;
    struct stele_request request = {.header.api = is_end ? STELE_API_END_TXN : STELE_API_INIT_TRANSACTIONS};
    if (is_end)
        request.body.end_txn = (struct stele_end_txn_request){.transactional_id = transactor->id,
                                                              .producer_id = transactor->identity.producer_id,
                                                              .producer_epoch = transactor->identity.producer_epoch,
                                                              .is_commit = is_commit,
                                                              .visible_wait_ms = hold_ms};
    else
        request.body.init_transactions =
            (struct stele_init_transactions_request){.transactional_id = transactor->id,
                                                     .transaction_timeout_ms = transactor->timeout_ms,
                                                     .producer_id = transactor->identity.producer_id,
                                                     .producer_epoch = transactor->identity.producer_epoch};
    transactor->request = (struct stele_call){.done = request_done};
    stele_list_init(&transactor->request.link);
    enum stele_err err = stele_link_call(&coordinator->link, &transactor->request, &request, NULL);
    if (err != STELE_OK) {
        stele_coordinator__failed(coordinator, err, "");
        return;
    }
    transactor->is_calling = true;
    const int64_t attempt_ms = (int64_t)ATTEMPT_MS << stele_min_i64(transactor->timeouts, ATTEMPT_DOUBLINGS_MAX);
    stele_link_set_attempt(&coordinator->link, &transactor->request, hold_ms + attempt_ms, INT64_MAX);
}

static bool has_stall(struct stele_transactor *transactor, int64_t now_ms)
{
    struct stele_list *nodes = &transactor->client->nodes;
    for (struct stele_list *at = nodes->next; at != nodes; at = at->next) {
        const struct stele_client_node *node = STELE_CONTAINER_OF(at, struct stele_client_node, link);
        if (now_ms >= stele_link_stall_ms(&node->links[STELE_FOR_PRODUCE], 0))
            return true;
    }
    return stele_coordinator__is_stalled(&transactor->coordinator, now_ms) ||
           (transactor->offsets.group_id != NULL &&
            stele_coordinator__is_stalled(&transactor->offsets.coordinator, now_ms));
}

/* Invariant 5. */
static void hurry_if_stalled(struct stele_transactor *transactor, int64_t now_ms)
{
    if (has_stall(transactor, now_ms) && STELE_GUARD(883))
        transactor->hurried_until_ms = now_ms + HURRIED_MS;
    transactor->coordinator.hold_ms = transactor->offsets.coordinator.hold_ms =
        stele_transactor__is_hurried(transactor, now_ms) ? HURRIED_HOLD_MS : 0;
}

void stele_transactor__tick(struct stele_client_part *part, int64_t now_ms)
{
    struct stele_transactor *transactor = STELE_CONTAINER_OF(part, struct stele_transactor, part);
    struct coordinator_link *coordinator = &transactor->coordinator;
    hurry_if_stalled(transactor, now_ms);
    stele_transactor__tick_offsets(transactor, now_ms);
    stele_coordinator__tick(coordinator, now_ms);
    stele_transactor__advance(transactor);
    if (wants_to_send(transactor) && coordinator->is_refused)
        (void)refuse(transactor, coordinator->trouble.err, coordinator->trouble.text);
    coordinator->is_refused = false;
    if (wants_to_send(transactor) && stele_coordinator__is_ready(coordinator, now_ms))
        send_request(transactor);
    stele_coordinator__tell_queued(coordinator, transactor->client);
}

int64_t stele_transactor__deadline(const struct stele_client_part *part)
{
    const struct stele_transactor *transactor = (const struct stele_transactor *)part;
    const struct coordinator_link *coordinator = &transactor->coordinator;
    int64_t deadline =
        stele_min_i64(stele_coordinator__deadline(coordinator), stele_transactor__offsets_deadline(transactor));
    return wants_to_send(transactor) ? stele_min_i64(deadline, stele_coordinator__retry_ms(coordinator)) : deadline;
}

/* A transactor that has sent nothing yet has nothing to share, and stays usable. */
void stele_transactor__forked(struct stele_client_part *part)
{
    struct stele_transactor *transactor = STELE_CONTAINER_OF(part, struct stele_transactor, part);
    struct offset_sender *offsets = &transactor->offsets;
    if (transactor->state == TRANSACTOR_FENCED ||
        (transactor->state == TRANSACTOR_NEW && transactor->call == CALL_NONE))
        return;
    if (transactor->is_calling)
        stele_link_cancel(&transactor->coordinator.link, &transactor->request);
    if (offsets->is_calling)
        stele_link_cancel(&offsets->coordinator.link, &offsets->call);
    transactor->is_calling = offsets->is_calling = false;
    stele_transactor__drop_offsets(transactor);
    transactor->state = TRANSACTOR_FENCED;
    finish(transactor,
           stele_transactor__result(
               transactor->needs_end || transactor->call == CALL_COMMIT ? STELE_TXN_UNKNOWN_FENCED : STELE_TXN_FENCED,
               STELE_PRODUCER_FENCED,
               "another process has kept transactional id '%.200s' after fork; create a transactor with another id",
               transactor->id));
}
