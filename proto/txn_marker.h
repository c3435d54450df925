/* What a transaction coordinator tells a partition.
 *
 * Admissions and markers can be delayed and repeated. Each carries a ticket, by which a leader orders those of one
 * producer id: an admission below a marker must not open a transaction, and a marker below an admission must not end
 * one. */
#ifndef STELE_PROTO_TXN_MARKER_H
#define STELE_PROTO_TXN_MARKER_H

#include <stdbool.h>
#include <stdint.h>

/** A position in the coordinator's partition of __transaction_state. All zeros is below every ticket. */
struct stele_txn_ticket {
    int32_t coordinator_epoch; /* that partition's leader epoch */
    int64_t offset;            /* the end of the record with the add or the decision */
};

static inline bool stele_txn_ticket_is_below(struct stele_txn_ticket left, struct stele_txn_ticket right)
{
    return left.coordinator_epoch != right.coordinator_epoch ? left.coordinator_epoch < right.coordinator_epoch
                                                             : left.offset < right.offset;
}

struct stele_txn_marker {
    int64_t producer_id;
    int16_t producer_epoch;
    bool is_commit;
    bool is_epoch_raised; /* the transaction's batches have a lower epoch than the marker */
    struct stele_txn_ticket ticket;

    /* An operator aborts a hanging transaction. The ticket has only a coordinator epoch, and orders nothing. It is
     * refused unless that epoch of the producer has a transaction open, from `txn_first_offset` if that is not -1. */
    bool is_forced;
    int64_t txn_first_offset;
};

#endif
