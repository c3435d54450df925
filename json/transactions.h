/* The JSON of `stele txn list` and `stele txn describe`. */
#ifndef STELE_JSON_TRANSACTIONS_H
#define STELE_JSON_TRANSACTIONS_H

#include "client/stele.h"
#include "json/tree.h"

/** Adds the fields of a listed transaction to the object `to`. */
void stele_json_txn_fields(struct stele_document *document, cJSON *to, const struct stele_txn_description *transaction);
/** Adds a row to `list`. */
void stele_json_txn_blocker(struct stele_document *document, cJSON *list, const struct stele_txn_blocker *blocker);

/* `blockers` is NULL if they could not be looked for. */

/** Adds "all_partitions_checked": false if a node could not be asked for blockers, or a partition is offline. */
void stele_json_txn_completeness(struct stele_document *document, cJSON *to, const struct stele_txn_blockers *blockers);
/** Adds "transactions", and the blockers that are "hanging" or "unverified", to the object `to`. */
void stele_json_transactions(struct stele_document *document, cJSON *to, const struct stele_txn_listings *listings,
                             const struct stele_txn_blockers *blockers);
/** Adds the transaction's fields, its "partitions" and those that it "blocks" to the object `to`. */
void stele_json_transaction(struct stele_document *document, cJSON *to, const struct stele_txn_description *transaction,
                            const struct stele_txn_blockers *blockers);

#endif
