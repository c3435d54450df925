/* libstele: transactions. */
#ifndef STELE_STELE_TRANSACTION_H
#define STELE_STELE_TRANSACTION_H

#include "group.h"
#include "producer.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Transactions. They need feature level 6; below it, calls fail with STELE_ERR_UNSUPPORTED_VERSION.
 *
 * A transactor owns a transactional id. Records of its producers, and the offsets that it sends, are committed together
 * or not at all:
 *
 *     init, then repeatedly: begin, stele_producer_send ..., send_offsets, commit (or abort)
 *
 * A call with `wait_ms` polls for at most that long (-1: request.timeout.ms). Its work continues in later polls, and
 * the same call made again reports how it ended. With wait_ms 0 it does not poll: in a loop of your own, repeat it
 * after each stele_client_poll while it returns STELE_TXN_RETRY or STELE_TXN_UNKNOWN. Inside a delivery callback,
 * wait_ms counts as 0. stele_client_wake ends a wait with one of these two outcomes and STELE_ERR_CANCELLED.
 *
 * One thread at a time uses a transactor; any thread may send to its producers. The first request of a transaction
 * starts its timeout, so the I/O thread leaves that request to a call that polls, or waits for the commit. After fork,
 * an initialized transactor is fenced in every process but one (docs/client.md). */

struct stele_transactor;

enum {
    STELE_TXN_DONE = 0,
    /* It has not finished. Make the same call again. Abort can replace a commit until the commit has been sent. */
    STELE_TXN_RETRY = 1,
    /* The transaction is not committed and cannot be: a record or an offset failed, or it timed out
     * (STELE_ERR_TRANSACTION_ABORTABLE). Call abort; the transactor can then begin another. */
    STELE_TXN_MUST_ABORT = 2,
    /* Another producer has the id. The transaction is not committed, and the transactor can only be freed. */
    STELE_TXN_FENCED = 3,
    /* Only from commit: it may have taken effect. Call commit again to find out; other calls are refused until then. */
    STELE_TXN_UNKNOWN = 4,
    /* From commit, or abort after resume: a commit may have taken effect, and the coordinator can no longer tell,
     * because another producer has taken the id or the id has expired. The transactor can only be freed. */
    STELE_TXN_UNKNOWN_FENCED = 5,
    /* The call changed nothing, and repeating it does not help by itself: it is out of order or has an invalid argument
     * (STELE_ERR_INVALID_ARGUMENT), is denied (STELE_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED), has too long a timeout
     * (STELE_ERR_INVALID_TRANSACTION_TIMEOUT), or the cluster has no transactions (STELE_ERR_UNSUPPORTED_VERSION). */
    STELE_TXN_REFUSED = 6
};

struct stele_txn_result {
    int outcome;     /* STELE_TXN_ */
    int code;        /* as in stele_result; 0 exactly with STELE_TXN_DONE */
    bool is_visible; /* after a commit: read_committed consumers can read all of the transaction */
    char text[512];
};

/** `transactional_id` has 1 to 32767 bytes. Settings: transaction.timeout.ms (60000), counted from a transaction's
 * first record or offset, and request.timeout.ms. Sends nothing yet. NULL on failure, with *result set (it may be
 * NULL). */
STELE_EXPORT struct stele_transactor *stele_transactor_new(struct stele_client *client, const char *transactional_id,
                                                           const struct stele_setting *settings,
                                                           struct stele_result *result);
/** Free its producers first, or it only warns. An open transaction stays open until its timeout, or the next init with
 * its id. NULL is fine. */
STELE_EXPORT void stele_transactor_free(struct stele_transactor *transactor);
/** Like stele_producer_new, for a producer whose records belong to the transactor's transactions. It needs idempotence.
 * `delivered` may be NULL; a delivered record is not committed yet. Send fails with STELE_ERR_INVALID_TXN_STATE outside
 * a transaction and once commit or prepare was called, with STELE_ERR_TRANSACTION_ABORTABLE if the transaction must be
 * aborted, and with STELE_ERR_PRODUCER_FENCED if the transactor is fenced. A record that send refuses for good fails
 * the transaction, and so does freeing the producer while it has pending records. Polls.
 *
 * A transactor has one producer for each topic. Another is refused while the first exists, and after that until the end
 * of the transaction in which the first has sent. */
STELE_EXPORT struct stele_producer *stele_transactor_producer_new(
    struct stele_transactor *transactor, const char *topic, const struct stele_setting *settings,
    void (*delivered)(void *arg, const struct stele_delivery *delivery), void *arg, struct stele_result *result);
/** The same for stele_producer_open: it returns at once, and serves many topics. Send refuses a topic that another
 * producer of the transactor has, with STELE_ERR_INVALID_ARGUMENT. */
STELE_EXPORT struct stele_producer *
stele_transactor_producer_open(struct stele_transactor *transactor, const struct stele_setting *settings,
                               void (*delivered)(void *arg, const struct stele_delivery *delivery), void *arg,
                               struct stele_result *result);
/** Fences earlier producers with this id, and aborts their open transaction. Call it once, before the first begin. */
STELE_EXPORT struct stele_txn_result stele_transactor_init(struct stele_transactor *transactor, int wait_ms);
/** Sends nothing and does not poll. */
STELE_EXPORT struct stele_txn_result stele_transactor_begin(struct stele_transactor *transactor);
/** Adds offsets of the consumer's group to the transaction: `offsets`, or with NULL the positions of all assigned
 * partitions. Copies them and does not poll; commit waits for them, and fails if the group refuses them. The consumer
 * must belong to the same client and have enable.auto.commit=false.
 *
 * The group checks a subscribed consumer's membership. If the consumer has given up partitions since begin, the
 * transaction must be aborted, because another member reads their records again. To avoid that, send the offsets and
 * commit in the callback for STELE_REBALANCE_REVOKED. */
STELE_EXPORT struct stele_txn_result stele_transactor_send_offsets(struct stele_transactor *transactor,
                                                                   struct stele_group_consumer *consumer,
                                                                   const struct stele_topic_offset *offsets,
                                                                   size_t count);
/** The same for any group, without a check of membership. */
STELE_EXPORT struct stele_txn_result stele_transactor_send_group_offsets(struct stele_transactor *transactor,
                                                                         const char *group_id,
                                                                         const struct stele_topic_offset *offsets,
                                                                         size_t count);

/** Also wait, for at most 5 seconds, until the transaction is visible. It is committed whatever is_visible says. */
enum { STELE_COMMIT_UNTIL_VISIBLE = 1 };

/** Flushes all records and offsets, and commits if none of them has failed. `flags`: STELE_COMMIT_ values added up. A
 * transaction without records and offsets needs no request. */
STELE_EXPORT struct stele_txn_result stele_transactor_commit(struct stele_transactor *transactor, unsigned flags,
                                                             int wait_ms);
/** Records that are not in flight fail with STELE_ERR_CANCELLED, and no record can enter a later transaction. It does
 * not move a consumer: see stele_group_consumer_rewind. */
STELE_EXPORT struct stele_txn_result stele_transactor_abort(struct stele_transactor *transactor, int wait_ms);

/** Names one transaction of a transactional id: the epoch changes after each. */
struct stele_txn_identity {
    int64_t producer_id; /* -1: none */
    int32_t producer_epoch;
};

/** The pair of the open transaction, or of the next one. */
STELE_EXPORT struct stele_txn_identity stele_transactor_identity(const struct stele_transactor *transactor);
/** Flushes like commit, and leaves the transaction open for commit or abort only. With STELE_TXN_DONE, *out_identity
 * can be saved for resume; its producer_id is -1 if the transaction is empty. The timeout still applies. */
STELE_EXPORT struct stele_txn_result stele_transactor_prepare(struct stele_transactor *transactor, int wait_ms,
                                                              struct stele_txn_identity *out_identity);
/** In place of init: takes over a prepared transaction, for example after a restart, to commit or abort it. Commit also
 * succeeds if it is committed already and the id has not been used since. Afterwards call init before begin. Sends
 * nothing and does not poll. */
STELE_EXPORT struct stele_txn_result stele_transactor_resume(struct stele_transactor *transactor,
                                                             struct stele_txn_identity identity);

#ifdef __cplusplus
}
#endif

#endif
