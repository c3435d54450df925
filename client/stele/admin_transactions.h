/* libstele: inspecting and ending transactions. admin.h has the rules for all admin calls. */
#ifndef STELE_STELE_ADMIN_TRANSACTIONS_H
#define STELE_STELE_ADMIN_TRANSACTIONS_H

#include "partitions.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Transaction administration. These follow the rules of the other admin calls. The state of a transactional id is
 * "Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit" or "CompleteAbort". */

struct stele_txn_description {
    const char *transactional_id;
    const char *state;
    int64_t producer_id;
    int32_t producer_epoch;
    int32_t coordinator_id;
    int32_t timeout_ms;
    int64_t open_ms;        /* for how long its transaction has been open or finishing; -1: it is neither */
    size_t partition_count; /* that still need a marker */
    /* Set by stele_txn_describe; otherwise NULL and -1. */
    const struct stele_partition_choice *const *partitions; /* sorted */
    int64_t start_time_ms;
};

struct stele_txn_listings {
    size_t transaction_count;
    const struct stele_txn_description *const *transactions; /* sorted by id */
};

enum { STELE_TXN_WITH_IDLE = 1 };

/** The open and finishing transactions; with STELE_TXN_WITH_IDLE every transactional id. The list is never partial:
 * STELE_ERR_COORDINATOR_NOT_AVAILABLE if some coordinator is not available in time. */
STELE_EXPORT struct stele_result stele_txn_list(struct stele_client *client, unsigned with,
                                                struct stele_txn_listings **out_transactions);
STELE_EXPORT void stele_txn_listings_free(struct stele_txn_listings *transactions);
/** STELE_ERR_TRANSACTIONAL_ID_NOT_FOUND: there is no such id. */
STELE_EXPORT struct stele_result stele_txn_describe(struct stele_client *client, const char *transactional_id,
                                                    struct stele_txn_description **out_transaction);
STELE_EXPORT void stele_txn_description_free(struct stele_txn_description *transaction);
/** Fences the id's producer and aborts its open transaction. A commit that is already decided completes.
 * STELE_ERR_TRANSACTIONAL_ID_NOT_FOUND: there is no such id. */
STELE_EXPORT struct stele_result stele_txn_terminate(struct stele_client *client, const char *transactional_id);

struct stele_producer_description {
    int64_t producer_id;
    int32_t producer_epoch;
    int32_t last_sequence;
    int64_t last_timestamp_ms;
    int32_t coordinator_epoch; /* of its last marker */
    int64_t txn_start_offset;  /* of its open transaction; -1: it has none */
};

struct stele_producer_descriptions {
    size_t producer_count;
    const struct stele_producer_description *const *producers; /* sorted by producer id */
};

/** The idempotent and transactional producers that the leader of a partition knows. */
STELE_EXPORT struct stele_result stele_producers_describe(struct stele_client *client, const char *topic,
                                                          int32_t partition,
                                                          struct stele_producer_descriptions **out_producers);
STELE_EXPORT void stele_producer_descriptions_free(struct stele_producer_descriptions *producers);

enum {
    STELE_BLOCKER_LIVE = 1,      /* its coordinator will end it */
    STELE_BLOCKER_HANGING = 2,   /* no coordinator will: see stele_txn_abort_hanging */
    STELE_BLOCKER_UNVERIFIED = 3 /* its coordinator could not be asked, or the user may not describe its id */
};

/** The oldest open transaction of a partition. read_committed consumers cannot pass its start offset. */
struct stele_txn_blocker {
    const char *topic;
    int32_t partition;
    int64_t start_offset;
    int64_t blocked_ms; /* for how long it has been open */
    int64_t producer_id;
    int32_t producer_epoch;
    const char *transactional_id; /* NULL: not known */
    int status;                   /* STELE_BLOCKER_ */
    const char *reason;           /* why it is hanging or unverified; otherwise "" */
};

struct stele_txn_blockers {
    size_t blocker_count;
    const struct stele_txn_blocker *const *blockers; /* by topic and partition */
    size_t unchecked_count;                          /* nodes that could not be asked, */
    const char *unchecked_reason;                    /* and why, for one of them; otherwise "" */
    size_t offline_count;                            /* partitions that were not checked because they have no leader */
};

/** The blockers in the partitions of `topics`, which ends with NULL; NULL itself: every topic. A transaction
 * that ends normally during the call is never reported as hanging. It needs Describe on the cluster. */
STELE_EXPORT struct stele_result stele_txn_find_blockers(struct stele_client *client, const char *const *topics,
                                                         struct stele_txn_blockers **out_blockers);
STELE_EXPORT void stele_txn_blockers_free(struct stele_txn_blockers *blockers);
/** Aborts the transaction that starts at `start_offset`, in this partition only. Use it only for a hanging one: it
 * would tear a live one apart. STELE_ERR_NOT_FOUND: no open transaction starts there. */
STELE_EXPORT struct stele_result stele_txn_abort_hanging(struct stele_client *client, const char *topic,
                                                         int32_t partition, int64_t start_offset);

#ifdef __cplusplus
}
#endif

#endif
