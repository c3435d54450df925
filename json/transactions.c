#include "json/transactions.h"

void stele_json_txn_fields(struct stele_document *document, cJSON *to, const struct stele_txn_description *transaction)
{
    stele_document_text(document, to, "transactional_id", transaction->transactional_id);
    stele_document_text(document, to, "state", transaction->state);
    stele_document_number(document, to, "producer_id", transaction->producer_id);
    stele_document_number(document, to, "producer_epoch", transaction->producer_epoch);
    stele_document_known(document, to, "coordinator", transaction->coordinator_id);
    stele_document_known(document, to, "open_ms", transaction->open_ms);
    stele_document_number(document, to, "timeout_ms", transaction->timeout_ms);
    stele_document_number(document, to, "partition_count", (int64_t)transaction->partition_count);
}

void stele_json_txn_blocker(struct stele_document *document, cJSON *list, const struct stele_txn_blocker *blocker)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", blocker->topic);
    stele_document_number(document, row, "partition", blocker->partition);
    stele_document_number(document, row, "start_offset", blocker->start_offset);
    stele_document_known(document, row, "blocked_ms", blocker->blocked_ms);
    stele_document_number(document, row, "producer_id", blocker->producer_id);
    stele_document_number(document, row, "producer_epoch", blocker->producer_epoch);
    stele_document_text(document, row, "transactional_id", blocker->transactional_id);
    stele_document_text(document, row, "status",
                        blocker->status == STELE_BLOCKER_LIVE      ? "live"
                        : blocker->status == STELE_BLOCKER_HANGING ? "hanging"
                                                                   : "unverified");
    stele_document_text(document, row, "reason", blocker->reason);
}

void stele_json_txn_completeness(struct stele_document *document, cJSON *to, const struct stele_txn_blockers *blockers)
{
    stele_document_flag(document, to, "all_partitions_checked",
                        blockers != NULL && blockers->unchecked_count == 0 && blockers->offline_count == 0);
}

void stele_json_transactions(struct stele_document *document, cJSON *to, const struct stele_txn_listings *listings,
                             const struct stele_txn_blockers *blockers)
{
    cJSON *list = stele_document_list(document, to, "transactions");
    for (size_t i = 0; i < listings->transaction_count; i++)
        stele_json_txn_fields(document, stele_document_row(document, list), listings->transactions[i]);
    cJSON *hanging = stele_document_list(document, to, "hanging");
    cJSON *unverified = stele_document_list(document, to, "unverified");
    for (size_t i = 0; blockers != NULL && i < blockers->blocker_count; i++) {
        const struct stele_txn_blocker *blocker = blockers->blockers[i];
        if (blocker->status != STELE_BLOCKER_LIVE)
            stele_json_txn_blocker(document, blocker->status == STELE_BLOCKER_HANGING ? hanging : unverified, blocker);
    }
    stele_json_txn_completeness(document, to, blockers);
}

void stele_json_transaction(struct stele_document *document, cJSON *to, const struct stele_txn_description *transaction,
                            const struct stele_txn_blockers *blockers)
{
    stele_json_txn_fields(document, to, transaction);
    stele_document_known(document, to, "start_time", transaction->start_time_ms);
    cJSON *partitions = stele_document_list(document, to, "partitions");
    for (size_t i = 0; i < transaction->partition_count; i++) {
        cJSON *row = stele_document_row(document, partitions);
        stele_document_text(document, row, "topic", transaction->partitions[i]->topic);
        stele_document_number(document, row, "partition", transaction->partitions[i]->partition);
    }
    cJSON *blocks = stele_document_list(document, to, "blocks");
    for (size_t i = 0; blockers != NULL && i < blockers->blocker_count; i++) {
        if (blockers->blockers[i]->producer_id == transaction->producer_id)
            stele_json_txn_blocker(document, blocks, blockers->blockers[i]);
    }
    stele_json_txn_completeness(document, to, blockers);
}
