/* Asserts the invariants of coordinator/transactions/txn_state.h. */
#include "base/check.h"
#include "coordinator/transactions/txn_state.h"

static void check_transaction(const struct stele_transactions *txns, const struct txn_id *id)
{
    const struct txn_open *open = id->open;
    STELE_ASSERT(open->id == id && id->end_offset > 0);
    for (size_t i = 0; i < open->partition_count; i++) {
        STELE_ASSERT(!stele_uuid_is_zero(&open->partitions[i].topic_id));
        STELE_ASSERT(i == 0 || stele_txn__compare(&open->partitions[i - 1], &open->partitions[i]) < 0);
    }
    if (id->state == STELE_TXN_ONGOING) {
        STELE_ASSERT(stele_timer_is_armed(&open->timer) == stele_list_is_empty(&open->link));
        STELE_ASSERT(stele_list_is_empty(&open->waiters) && id->previous_epoch < 0);
        return;
    }
    const struct stele_txn_decision *decision = &open->decision;
    STELE_ASSERT(!stele_timer_is_armed(&open->timer));
    STELE_ASSERT(decision->partitions == open->partitions && decision->partition_count == open->partition_count);
    STELE_ASSERT(decision->partition_count > 0 && decision->marker.is_commit == txn_is_committed(id));
    STELE_ASSERT(decision->marker.ticket.coordinator_epoch == txns->leader_epoch);
    STELE_ASSERT(decision->marker.ticket.offset <= id->end_offset);
    STELE_ASSERT(id->epoch == (decision->marker.producer_id == id->producer_id ? decision->marker.producer_epoch : 0));
}

/** Returns the number of ids in one of the three lists. */
static int64_t check_ids(const struct stele_transactions *txns, const struct stele_list *ids)
{
    int64_t count = 0;
    for (struct stele_list *at = ids->next; at != ids; at = at->next, count++) {
        const struct txn_id *id = txn_id_of(at);
        STELE_ASSERT(stele_txn__find(txns, id->name) == id);
        STELE_ASSERT(id->producer_id >= 0 && id->epoch >= 0);
        STELE_ASSERT(id->end_offset <= txns->change_end_offset);
        STELE_ASSERT((id->open != NULL) == (ids == &txns->open));
        STELE_ASSERT((id->open != NULL) == (id->state == STELE_TXN_ONGOING || txn_is_finishing(id)));
        STELE_ASSERT(id->charged_bytes ==
                     stele_txn__id_bytes(id->name) + (id->open != NULL ? id->open->partition_bytes : 0));
        if (id->open != NULL)
            check_transaction(txns, id);
        else
            STELE_ASSERT(((id->flags & STELE_TXN_FLAG_UPDATE_UNTRUSTED) != 0) == (ids == &txns->undated));
    }
    return count;
}

void stele_transactions_check(const struct stele_transactions *txns)
{
    STELE_ASSERT(txns->is_loaded && txns->failure == STELE_OK && txns->change_end_offset <= txns->end_offset);
    int64_t open = check_ids(txns, &txns->open), idle = check_ids(txns, &txns->idle) + check_ids(txns, &txns->undated);
    STELE_ASSERT(txns->counts.open == open && txns->counts.ids == open + idle);
    STELE_ASSERT(idle == 0 || txns->expiry_due_ms != INT64_MAX);
    int64_t offset = 0;
    for (struct stele_list *at = txns->undelivered.next; at != &txns->undelivered; at = at->next) {
        const struct txn_open *decided = STELE_CONTAINER_OF(at, struct txn_open, link);
        STELE_ASSERT(txn_is_finishing(decided->id) && decided->decision.marker.ticket.offset >= offset);
        offset = decided->decision.marker.ticket.offset;
    }
}
