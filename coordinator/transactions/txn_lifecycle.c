/* The way of a transaction from its timer through the decision and the markers to Complete. */
#include "base/check.h"
#include "base/guard.h"
#include "coordinator/transactions/txn_state.h"

enum { WHEEL_SLOTS = 20 };

void stele_txn__renew(struct stele_transactions *txns, struct txn_id *id)
{
    STELE_ASSERT(txns->step->has_spare && !txns->step->is_spare_used);
    txns->step->is_spare_used = true;
    id->producer_id = txns->step->spare_producer_id;
    id->epoch = 0;
    id->producer_leader_epoch = txns->leader_epoch;
}

bool stele_txn__may_lack_epochs(const struct stele_transactions *txns, const struct txn_id *id)
{
    return id->producer_leader_epoch < txns->unclean_epoch && STELE_GUARD(206);
}

void stele_txn__start_timer(struct stele_transactions *txns, struct txn_open *open, int64_t open_ms)
{
    int64_t now_ms = txns->step->now_ms, left_ms = stele_max_i64(open->id->timeout_ms - open_ms, 0);
    if (txns->wheel == NULL)
        txns->wheel = stele_timing_wheel_new(txns->mem, 1, WHEEL_SLOTS, now_ms);
    if (txns->wheel == NULL || stele_timer_arm(txns->wheel, &open->timer, now_ms + left_ms) != STELE_OK)
        txns->failure = STELE_NO_MEMORY;
}

void stele_txn__queue_markers(struct stele_transactions *txns, struct txn_id *id, int64_t end_offset)
{
    struct txn_open *open = id->open;
    struct stele_txn_decision *decision = &open->decision;
    decision->transactional_id = id->name;
    decision->partitions = open->partitions;
    decision->partition_count = open->partition_count;
    decision->topics_version = open->topics_version;
    decision->marker.is_commit = txn_is_committed(id);
    decision->marker.is_epoch_raised = (id->flags & STELE_TXN_FLAG_EPOCH_RAISED) != 0;
    decision->marker.ticket = (struct stele_txn_ticket){txns->leader_epoch, end_offset};
    decision->marker.txn_first_offset = -1;
    stele_list_push(&txns->undelivered, &open->link);
}

void stele_txn__complete(struct stele_transactions *txns, struct txn_id *id)
{
    id->state = txn_is_committed(id) ? STELE_TXN_COMPLETE_COMMIT : STELE_TXN_COMPLETE_ABORT;
    while (id->open != NULL && !stele_list_is_empty(&id->open->waiters)) {
        struct stele_list *link = id->open->waiters.next;
        stele_list_remove(link);
        txns->sink.wake(txns->sink.arg, STELE_CONTAINER_OF(link, struct stele_txn_waiter, link));
    }
    stele_txn__close(txns, id);
}

void stele_txn__decide(struct stele_transactions *txns, struct txn_id *id, bool is_commit, unsigned flags)
{
    STELE_ASSERT(!txn_is_finishing(id));
    struct txn_open *open = id->open;
    if (id->epoch == INT16_MAX)
        flags &= ~(unsigned)STELE_TXN_FLAG_EPOCH_RAISED;
    if ((flags & STELE_TXN_FLAG_EPOCH_RAISED) != 0) {
        txn_set_previous(id, (struct txn_producer){id->producer_id, id->epoch});
        id->epoch++;
    }
    id->flags = (uint8_t)((id->flags & STELE_TXN_FLAG_START_UNTRUSTED) | flags);
    id->state = is_commit ? STELE_TXN_PREPARE_COMMIT : STELE_TXN_PREPARE_ABORT;
    if (open != NULL && txns->sink.decided != NULL)
        txns->sink.decided(txns->sink.arg, id->name, id->producer_id, is_commit,
                           (flags & STELE_TXN_FLAG_TIMED_OUT) != 0 ? id->timeout_ms : 0);
    if (open == NULL || open->partition_count == 0) {
        stele_txn__complete(txns, id);
        return;
    }
    stele_timer_cancel(txns->wheel, &open->timer);
    stele_list_remove(&open->link);
    open->decision.marker.producer_id = id->producer_id;
    open->decision.marker.producer_epoch = id->epoch;
    stele_txn__queue_markers(txns, id, txns->end_offset + 1);
}

enum stele_err stele_transactions_committed(struct stele_transactions *txns, int64_t end_offset)
{
    STELE_ASSERT(txns->is_loaded && txns->step == NULL);
    while (txns->failure == STELE_OK && !stele_list_is_empty(&txns->undelivered)) {
        struct txn_open *open = STELE_CONTAINER_OF(txns->undelivered.next, struct txn_open, link);
        if (open->decision.marker.ticket.offset > end_offset && STELE_GUARD(205))
            break;
        stele_list_remove(&open->link);
        txns->failure = txns->sink.send_markers(txns->sink.arg, &open->decision);
    }
    return txns->failure;
}

enum stele_err stele_transactions_markers_done(struct stele_transactions *txns, struct stele_txn_step *step,
                                               const struct stele_txn_decision *decision)
{
    if (stele_txn__begin(txns, step)) {
        struct txn_id *id = stele_txn__find(txns, decision->transactional_id);
        STELE_ASSERT(id != NULL && txn_is_finishing(id) && &id->open->decision == decision &&
                     stele_list_is_empty(&id->open->link));
        stele_txn__complete(txns, id);
        stele_txn__store_implied(txns, id);
    }
    return stele_txn__finish(txns);
}
