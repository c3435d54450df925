/* InitProducerId for a transactional id: it fences earlier producers, or gives the caller its next epoch (KIP-360). */
#include "base/guard.h"
#include "coordinator/transactions/txn_state.h"

#include <inttypes.h>

static bool is_valid(struct stele_transactions *txns, const struct stele_init_transactions_request *request)
{
    int32_t timeout_max_ms = txns->step->limits.timeout_max_ms;
    bool is_new = request->producer_id == -1 && request->producer_epoch == -1;
    if (!is_new && (request->producer_id < 0 || request->producer_epoch < 0 || request->producer_epoch > INT16_MAX))
        stele_error_set(&txns->error, STELE_INVALID_REQUEST,
                        "producer id %" PRId64 " with epoch %" PRId32
                        " is not valid; send the pair that the producer was given, or -1 for both",
                        request->producer_id, request->producer_epoch);
    else if (request->transaction_timeout_ms < 1 || request->transaction_timeout_ms > timeout_max_ms)
        stele_error_set(&txns->error, STELE_INVALID_TRANSACTION_TIMEOUT,
                        "the transaction timeout of %" PRId32 " ms is not between 1 and %" PRId32
                        "; change the producer's transaction.timeout.ms, or raise transaction.max.timeout.ms",
                        request->transaction_timeout_ms, timeout_max_ms);
    return txns->error.err == STELE_OK;
}

static struct txn_id *create(struct stele_transactions *txns, const char *name)
{
    if (!stele_txn__may_write(txns, TXN_WRITE_BEGINS, true) ||
        !stele_txn__make_room(txns, NULL, name, stele_txn__id_bytes(name)))
        return NULL;
    struct txn_id *id = stele_txn__add(txns, name);
    if (id != NULL)
        stele_txn__renew(txns, id);
    return id;
}

static bool may_continue(const struct stele_transactions *txns, const struct txn_id *id, struct txn_producer caller)
{
    return txn_is_current(id, caller) || txn_is_previous(id, caller) ||
           (stele_txn__may_lack_epochs(txns, id) && caller.id == id->producer_id && caller.epoch > id->epoch);
}

/** False: the request must wait, or is refused. */
static bool end_transaction(struct stele_transactions *txns, struct txn_id *id, struct txn_producer caller)
{
    if (id->state == STELE_TXN_ONGOING) {
        if (!stele_txn__may_write(txns, TXN_WRITE_ENDS, false))
            return false;
        stele_txn__decide(txns, id, false, STELE_TXN_FLAG_EPOCH_RAISED | STELE_TXN_FLAG_FENCED);
        if (STELE_GUARD(207))
            txn_set_previous(id, caller);
        stele_txn__store(txns, id);
    }
    if (id->open != NULL)
        stele_txn__hold(txns, id);
    return id->open == NULL;
}

static bool advance(struct stele_transactions *txns, struct txn_id *id, struct txn_producer caller)
{
    if (caller.id >= 0 && !may_continue(txns, id, caller) && STELE_GUARD(208)) {
        stele_txn__refuse_producer(txns, id, caller);
        txns->error.err = STELE_PRODUCER_FENCED;
        return false;
    }
    if (!end_transaction(txns, id, caller))
        return false;
    int epoch = txn_is_previous(id, caller) ? id->epoch : id->epoch + 1;
    bool is_suspect = stele_txn__may_lack_epochs(txns, id), is_exhausted = epoch > txns->step->limits.epoch_max;
    if (!stele_txn__may_write(txns, TXN_WRITE_OTHER, is_suspect || is_exhausted))
        return false;
    if (is_suspect || is_exhausted) {
        stele_txn__renew(txns, id);
        /* Flink takes epoch 0 for an id that was never used, and then stops looking for transactions to abort. */
        epoch = is_exhausted ? 0 : 1;
    }
    id->epoch = (int16_t)epoch;
    return true;
}

static struct txn_id *init(struct stele_transactions *txns, const struct stele_init_transactions_request *request)
{
    struct txn_producer caller = {request->producer_id, request->producer_epoch};
    struct txn_id *id = stele_txn__look_up(txns, request->transactional_id);
    if (txns->error.err != STELE_OK || !is_valid(txns, request))
        return NULL;
    if (id != NULL && !advance(txns, id, caller))
        return NULL;
    if (id == NULL && (id = create(txns, request->transactional_id)) == NULL)
        return NULL;
    txn_set_previous(id, txn_is_current(id, caller) ? TXN_NO_PRODUCER : caller);
    id->state = STELE_TXN_EMPTY;
    id->flags = 0;
    id->is_v2 = false;
    id->start_ms = -1;
    id->connection_order = 0; /* the new producer may have connected before the old one */
    id->timeout_ms = request->transaction_timeout_ms;
    stele_txn__store(txns, id);
    return id;
}

enum stele_err stele_transactions_init(struct stele_transactions *txns, struct stele_txn_step *step,
                                       const struct stele_init_transactions_request *request,
                                       struct stele_init_transactions_response *out_response)
{
    const struct txn_id *id = stele_txn__begin(txns, step) ? init(txns, request) : NULL;
    out_response->producer_id = id != NULL ? id->producer_id : -1;
    out_response->producer_epoch = id != NULL ? id->epoch : -1;
    return stele_txn__respond(txns, &out_response->err, &out_response->message);
}
