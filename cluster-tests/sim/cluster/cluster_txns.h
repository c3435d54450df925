/* Transactions in the cluster simulation. Transactional producers write to the same topics as the other clients
 * (cluster_txns.c), in Kafka's first protocol (cluster_txn_kafka.c) or in the second with libstele
 * (cluster_txn_native.c). An auditor reads from every replica (cluster_txn_audit.c). cluster_outcomes.h has the rules.
 */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_TXNS_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_TXNS_H

#include "cluster-tests/sim/cluster/cluster_peer.h"

/* The producers with this transactional id copy partition 0 of the first topic, and commit offsets for this group. */
enum { CLUSTER_COPIER_ID = 0 };
#define CLUSTER_COPIER_GROUP "copier"

enum { CLUSTER_TXN_TIMEOUT_MS_MAX = 20000 };

enum cluster_txn_status {
    CLUSTER_TXN_DONE,
    CLUSTER_TXN_MUST_ABORT,
    CLUSTER_TXN_REFUSED, /* the transaction is not committed, and the session is over */
    CLUSTER_TXN_UNKNOWN  /* the session is over */
};

struct cluster_transactor;

/** A library for transactions. Each call retries until it has a result or the producer gives up. */
struct cluster_txn_protocol {
    /** Sets `identity`. False: it gave up. */
    bool (*init)(struct cluster_transactor *self);
    /** Updates `identity`. */
    enum cluster_txn_status (*begin)(struct cluster_transactor *self);
    enum cluster_txn_status (*send)(struct cluster_transactor *self, int topic, int32_t partition, int64_t count);
    enum cluster_txn_status (*send_offset)(struct cluster_transactor *self, const struct stele_topic_offset *offset);
    /** Waits until all that was sent is acknowledged. */
    enum cluster_txn_status (*flush)(struct cluster_transactor *self);
    enum cluster_txn_status (*end)(struct cluster_transactor *self, bool is_commit);
    /** After stop: commits the flushed transaction of `identity` without InitProducerId, as Flink does. */
    enum cluster_txn_status (*resume)(struct cluster_transactor *self, bool is_repeated);
    /** As a crash: it sends nothing. */
    void (*stop)(struct cluster_transactor *self);
};
extern const struct cluster_txn_protocol cluster_txn_kafka, cluster_txn_native;

struct cluster_txn_producer {
    struct cluster_transactor *owner;
    struct stele_producer *producer;
    int number; /* in the book */
};

struct cluster_transactor {
    struct cluster_peer peer;
    bool is_twin; /* it takes the id of another producer from time to time, until the faults end */

    /* Its session. */
    const struct cluster_txn_protocol *protocol; /* NULL: it has none */
    int id, session, txn;
    int64_t began_us; /* its transaction */
    char name[16];    /* the transactional id */
    int32_t timeout_ms;
    struct stele_txn_identity identity;

    /* A copier's input. */
    struct stele_group_consumer *consumer;
    int follows;          /* the transaction that has committed input_offset; -1: that has to be fetched */
    int64_t input_offset; /* where the next transaction begins to copy */

    /* The second protocol. */
    struct stele_transactor *transactor;
    struct cluster_txn_producer producers[CLUSTER_TOPICS_MAX];

    /* The first protocol. */
    int producer; /* in the book */
    int32_t sequences[CLUSTER_TOPICS_MAX][CLUSTER_PARTITIONS_MAX];
    bool is_added[CLUSTER_TOPICS_MAX][CLUSTER_PARTITIONS_MAX];
    bool is_open;     /* the coordinator has acknowledged an add */
    bool needs_epoch; /* a request of unknown fate must not reach the next transaction */
};

struct cluster_auditor {
    struct cluster_peer peer;
    struct cluster_stable stable[CLUSTER_LIVES_MAX][CLUSTER_PARTITIONS_MAX];
    int64_t losses[CLUSTER_LIVES_MAX][CLUSTER_PARTITIONS_MAX]; /* of the partition, when `stable` was noted */
    bool is_tuned[CLUSTER_TARGETS];
    const char *step; /* NULL: it has ended */
};

struct cluster_txns {
    struct cluster_transactor transactors[CLUSTER_TXN_IDS + 1]; /* the twin comes last */
    int id_count;
    struct cluster_auditor auditor;
    int64_t loaded_us; /* when a transaction coordinator was last loaded */
    int32_t unclean_epochs[CLUSTER_TARGETS][CLUSTER_PARTITIONS_MAX]; /* of the internal topics */
    int64_t read_us;                                                 /* see cluster_txns_read_us */
};

/* cluster_txns.c */

/** Whether the producer stops retrying, as if it crashed. */
bool cluster_transactor_gives_up(struct cluster_transactor *self);
/** It is told that it is fenced, or that its transaction has timed out (ST10). */
void cluster_transactor_fenced(struct cluster_transactor *self, const char *error);
/** A record of the open transaction. */
void cluster_transactor_draft(struct cluster_transactor *self, int producer, int topic, int32_t partition,
                              struct cluster_draft *out_draft);

/* cluster_txn_audit.c */

/** Fetches the copier's offset with require_stable, and checks it (ST8). False: there was no stable one. */
bool cluster_peer_fetch_offset(struct cluster_peer *peer, int *out_txn, int64_t *out_offset);
void cluster_auditor_script(struct sim_client *sim);

#endif
