/* EndTxn in both protocols. Each function returns whether the request succeeds. */
#include "base/guard.h"
#include "coordinator/transactions/txn_state.h"

enum { GUARD_LOST_EPOCH_IS_NOT_REUSED = 3466 };

/** A partition may know the next epoch from another producer, and would take the first batches for its duplicates. */
static bool may_reuse_an_epoch(const struct stele_transactions *txns, const struct txn_id *id)
{
    return stele_txn__may_lack_epochs(txns, id) && STELE_GUARD(GUARD_LOST_EPOCH_IS_NOT_REUSED);
}

static bool refuse_outcome(struct stele_transactions *txns, const struct txn_id *id, bool is_commit)
{
    const char *state = id->state == STELE_TXN_EMPTY ? "there was none since the producer was initialized"
                        : txn_is_committed(id)       ? "the last one was committed"
                                                     : "the last one was aborted";
    stele_error_set(&txns->error, STELE_INVALID_TXN_STATE,
                    "there is no open transaction to %s: %s; write to a partition to begin one",
                    is_commit ? "commit" : "abort", state);
    return false;
}

/** For a request that names the id's last transaction, which has ended. */
static bool repeat(struct stele_transactions *txns, const struct txn_id *id, bool is_commit)
{
    if (id->state == STELE_TXN_EMPTY || (txn_is_committed(id) != is_commit && STELE_GUARD(212)))
        return refuse_outcome(txns, id, is_commit);
    txns->is_repeat = true;
    return true;
}

/** The first protocol does not name the transaction, so only the request's connection can tell that it is delayed. */
static enum stele_txn_next judge_connection(const struct stele_txn_step *step, const struct txn_id *id)
{
    if (step->connection_order <= 0)
        return STELE_TXN_RESPOND;
    if (step->connection_order < id->connection_order && STELE_GUARD(213))
        return STELE_TXN_CLOSE;
    return step->connection_order < id->open->load_order && !step->is_connection_alive && STELE_GUARD(448)
               ? STELE_TXN_WATCH_CONNECTION
               : STELE_TXN_RESPOND;
}

static bool end_v1(struct stele_transactions *txns, struct txn_id *id, bool is_commit)
{
    if (id->state != STELE_TXN_ONGOING)
        return repeat(txns, id, is_commit);
    txns->step->next = judge_connection(txns->step, id);
    if (txns->step->next != STELE_TXN_RESPOND) {
        stele_error_set(&txns->error, STELE_COORDINATOR_NOT_AVAILABLE,
                        "this connection is older than the transaction, so the request may be meant for an earlier "
                        "one; retry on a new connection");
        return false;
    }
    if (is_commit && STELE_GUARD(363) && !stele_txn__keeps_records(txns, id))
        return false;
    if (!stele_txn__may_write(txns, TXN_WRITE_ENDS, false))
        return false;
    stele_txn__decide(txns, id, is_commit, 0);
    stele_txn__store(txns, id);
    return true;
}

static bool end_v2(struct stele_transactions *txns, struct txn_id *id, bool is_commit)
{
    if (txn_is_finishing(id)) {
        stele_txn__hold(txns, id);
        return false;
    }
    /* Flink's resumed producer may have committed this transaction with the first protocol, which keeps the epoch. */
    bool was_resumed =
        id->state == STELE_TXN_COMPLETE_COMMIT && id->is_v2 && (id->flags & STELE_TXN_FLAG_EPOCH_RAISED) == 0;
    if (id->state != STELE_TXN_ONGOING && is_commit != was_resumed)
        return refuse_outcome(txns, id, is_commit);
    if (is_commit && STELE_GUARD(364) && !stele_txn__keeps_records(txns, id))
        return false;
    bool renews = (id->epoch >= txns->step->limits.epoch_max && STELE_GUARD(214)) || may_reuse_an_epoch(txns, id);
    if (!stele_txn__may_write(txns, id->state == STELE_TXN_ONGOING ? TXN_WRITE_ENDS : TXN_WRITE_OTHER, renews))
        return false;
    stele_txn__decide(txns, id, is_commit, STELE_TXN_FLAG_EPOCH_RAISED);
    id->is_v2 = true;
    if (renews)
        stele_txn__renew(txns, id);
    stele_txn__store(txns, id);
    return true;
}

/** Whether the end of a transaction raised the producer's epoch, and the request may learn of that. The first protocol
 * cannot learn a new epoch, but Flink repeats a commit with it. A commit that the coordinator's abort has overtaken is
 * fenced, which Streams survives, unlike INVALID_TXN_STATE. */
static bool is_retry(const struct txn_id *id, const struct stele_end_txn_request *request)
{
    if (!txn_is_previous(id, (struct txn_producer){request->producer_id, request->producer_epoch}) ||
        (id->flags & STELE_TXN_FLAG_EPOCH_RAISED) == 0)
        return false;
    if (request->is_txn_v1)
        return request->is_commit && txn_is_committed(id);
    return !request->is_commit || (id->flags & (STELE_TXN_FLAG_TIMED_OUT | STELE_TXN_FLAG_FENCED)) == 0;
}

static bool retry(struct stele_transactions *txns, struct txn_id *id, const struct stele_end_txn_request *request)
{
    if (!repeat(txns, id, request->is_commit))
        return false;
    /* The coordinator's abort used up the epochs, or raised to one that may have been given out before. */
    bool is_exhausted = id->epoch > txns->step->limits.epoch_max && STELE_GUARD(215);
    bool was_aborted = (id->flags & (STELE_TXN_FLAG_TIMED_OUT | STELE_TXN_FLAG_FENCED)) != 0;
    if (request->is_txn_v1 || !(is_exhausted || (was_aborted && may_reuse_an_epoch(txns, id))))
        return true;
    if (!stele_txn__may_write(txns, TXN_WRITE_OTHER, true))
        return false;
    stele_txn__renew(txns, id);
    stele_txn__store(txns, id);
    return true;
}

static bool end(struct stele_transactions *txns, struct txn_id *id, const struct stele_end_txn_request *request)
{
    struct txn_producer producer = {request->producer_id, request->producer_epoch};
    if (is_retry(id, request))
        return retry(txns, id, request);
    if (!txn_is_current(id, producer) && STELE_GUARD(216)) {
        stele_txn__refuse_producer(txns, id, producer);
        return false;
    }
    return request->is_txn_v1 ? end_v1(txns, id, request->is_commit) : end_v2(txns, id, request->is_commit);
}

enum stele_err stele_transactions_end(struct stele_transactions *txns, struct stele_txn_step *step,
                                      const struct stele_end_txn_request *request,
                                      struct stele_end_txn_response *out_response)
{
    *out_response = (struct stele_end_txn_response){.producer_id = -1, .producer_epoch = -1};
    struct txn_id *id = stele_txn__begin(txns, step) ? stele_txn__require(txns, request->transactional_id) : NULL;
    bool has_ended = id != NULL && end(txns, id, request);
    enum stele_err err = stele_txn__respond(txns, &out_response->err, &out_response->message);
    if (err != STELE_OK || !has_ended || out_response->err != STELE_OK)
        return err;
    out_response->producer_id = id->producer_id;
    out_response->producer_epoch = id->epoch;
    out_response->is_visible = id->open == NULL;
    if (id->open != NULL && request->visible_wait_ms > 0 && step->waiter != NULL) {
        stele_list_push(&id->open->waiters, &step->waiter->link);
        step->next = STELE_TXN_AWAIT_VISIBLE;
    }
    return STELE_OK;
}
