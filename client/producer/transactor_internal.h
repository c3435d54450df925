/* The inside of a transactor. It speaks the second transaction protocol (KIP-890) only: leaders add their partitions,
 * and every EndTxn raises the epoch, so a producer id and epoch name one transaction.
 *
 *   transactor.c          the calls of the public header
 *   transactor_steps.c    flushing, EndTxn and InitTransactions
 *   transactor_offsets.c  TxnOffsetCommit
 *
 * Invariants
 *  1. A commit is sent only when every record and offset of the transaction is acknowledged.
 *  2. Once a commit may have reached a coordinator, only the coordinator's word makes it a failure.
 *  3. A transaction that was given a record or an offset ends with a new epoch, and none of its batches is pending when
 *     the next one begins.
 *  4. In one epoch at most one producer sends to a topic, because each numbers its batches from 0.
 *  5. The steps of a transaction wait for each other, so each could lose a second to the same silent node. While one
 *     connection is stalled, and for a moment afterwards, the transactor is therefore hurried: it looks for new leaders
 *     and coordinators without waiting for a stall of their own connections. */
#ifndef STELE_CLIENT_TRANSACTOR_INTERNAL_H
#define STELE_CLIENT_TRANSACTOR_INTERNAL_H

#include "client/core/calls.h"
#include "client/core/coordinator_link.h"

enum transactor_state {
    TRANSACTOR_NEW, /* it needs init or resume */
    TRANSACTOR_READY,
    TRANSACTOR_OPEN,
    TRANSACTOR_CLOSED, /* the transaction takes nothing more, and needs a commit or an abort */
    TRANSACTOR_FENCED, /* for good; `result` says why */
};

/* The call that is in progress, or whose result has not been returned yet. */
enum transactor_call { CALL_NONE, CALL_INIT, CALL_PREPARE, CALL_COMMIT, CALL_ABORT };

enum transactor_step {
    TXN_STEP_DONE, /* `result` is that of the call */
    TXN_STEP_FLUSH,
    TXN_STEP_END,
    TXN_STEP_INIT,  /* for init, or to get a new epoch after the coordinator has refused the current one (KIP-360) */
    TXN_STEP_DRAIN, /* an abort waits for the batches in flight */
};

/* The offsets that wait for their group's coordinator, one request at a time. */
struct offset_sender {
    struct stele_list requests;
    size_t request_count;
    char *group_id; /* of `coordinator`; NULL: that is not initialized */
    struct coordinator_link coordinator;
    struct stele_call call;
    bool is_calling;
    bool is_dropped;    /* the request in flight belongs to a transaction that has failed */
    bool has_lost_copy; /* a request of this transaction got no response, so it may still arrive */
};

/* Invariant 4. It lasts while its producer lives, and until the end of the last transaction in which that has sent. */
struct topic_claim {
    struct stele_list link;
    bool has_producer, has_sent;
    char topic[];
};

struct stele_transactor {
    struct stele_client_part part;
    struct stele_client *client;
    char *id;
    int32_t timeout_ms;
    int64_t request_timeout_ms;
    struct stele_txn_identity identity;
    struct stele_list producers, claims;
    struct offset_sender offsets;
    enum transactor_state state;

    /* The transaction */
    uint64_t begin_order;       /* the client's `order` at begin */
    int64_t started_ms;         /* when it got its first record or offset */
    bool needs_end;             /* a coordinator or a partition may know it */
    bool has_sent;              /* a request, so its timeout runs */
    bool is_resumed;            /* another process may have ended it */
    bool is_in_doubt;           /* a commit may have taken effect */
    struct stele_error failure; /* why it cannot commit; err OK: it can */

    enum transactor_call call;
    enum transactor_step step;
    unsigned commit_flags;
    struct stele_txn_result result;

    struct coordinator_link coordinator;
    struct stele_call request;
    bool is_calling;
    int timeouts;             /* of requests, in a row */
    int64_t hurried_until_ms; /* invariant 5 */
};

/** False for NULL. */
static inline bool stele_transactor__is_hurried(const struct stele_transactor *transactor, int64_t now_ms)
{
    return transactor != NULL && now_ms < transactor->hurried_until_ms;
}

/** The first request starts the transaction's timeout, so the I/O thread leaves it to a call. False for NULL. */
static inline bool stele_transactor__awaits_call(const struct stele_transactor *transactor)
{
    return transactor != NULL && transactor->state == TRANSACTOR_OPEN && transactor->needs_end &&
           !transactor->has_sent && transactor->client->holder.is_background;
}

/** STELE_CALL in a function that returns a struct stele_txn_result. */
#define STELE_TXN_CALL(transactor)                                                                                     \
    STELE_CALL_OR(STELE_CLIENT_OF(transactor), stele_transactor__refusal(transactor));                                 \
    stele_client__claim((transactor)->client, &(transactor)->part)

/* transactor.c */

struct stele_txn_result stele_transactor__refusal(const struct stele_transactor *transactor);
struct stele_txn_result stele_transactor__result(int outcome, enum stele_err err, const char *format, ...)
    STELE_PRINTF(3, 4);
/** STELE_TXN_DONE if the transaction takes records and offsets now. */
struct stele_txn_result stele_transactor__check_open(const struct stele_transactor *transactor);
/** The transaction has taken a record or an offset. */
void stele_transactor__note_work(struct stele_transactor *transactor);
/** For a new producer. Errors: INVALID_ARGUMENT (the topic is claimed), NO_MEMORY. */
enum stele_err stele_transactor__claim(struct stele_transactor *transactor, const char *topic,
                                       struct topic_claim **out_claim, struct stele_error *error);
/** Its producer is freed. NULL is fine. */
void stele_transactor__release(struct stele_transactor *transactor, struct topic_claim *claim);
/** Nothing more is sent in this epoch. */
void stele_transactor__reset_claims(struct stele_transactor *transactor);

/* transactor_steps.c */

/** Dooms the transaction and drops what it has not sent. The first failure counts. Fine inside a callback. */
void stele_transactor__fail(struct stele_transactor *transactor, enum stele_err err, const char *text);
/** STELE_TXN_MUST_ABORT, with the failure. */
struct stele_txn_result stele_transactor__must_abort(const struct stele_transactor *transactor);
/** Makes the steps that need no request. */
void stele_transactor__advance(struct stele_transactor *transactor);
/** Records that are not delivered yet. */
size_t stele_transactor__pending(const struct stele_transactor *transactor);
void stele_transactor__tick(struct stele_client_part *part, int64_t now_ms);
int64_t stele_transactor__deadline(const struct stele_client_part *part);
void stele_transactor__forked(struct stele_client_part *part);

/* transactor_offsets.c */

void stele_transactor__tick_offsets(struct stele_transactor *transactor, int64_t now_ms);
int64_t stele_transactor__offsets_deadline(const struct stele_transactor *transactor);
void stele_transactor__drop_offsets(struct stele_transactor *transactor);
void stele_transactor__free_offsets(struct stele_transactor *transactor);

#endif
