/* A transaction machine with a log, clocks and topics, for tests. Each step checks the machine's invariants. */
#ifndef STELE_COORDINATOR_TEST_TXN_RIG_H
#define STELE_COORDINATOR_TEST_TXN_RIG_H

#include "base/test/support.h"
#include "coordinator/transactions/txn_state.h"

enum {
    RIG_TOPIC_A,
    RIG_TOPIC_B,
    RIG_TOPIC_OFFSETS,
    RIG_TOPICS,
    RIG_PARTITIONS = 60000, /* of the first two topics */
    RIG_TIMEOUT_MS = 1000,
    RIG_EXPIRATION_MS = 3600000,
    RIG_DECISIONS_MAX = 64,
};

struct rig_record {
    uint8_t *key; /* followed by the value */
    size_t key_bytes, value_bytes;
    bool is_tombstone;
    int64_t end_offset;
};

struct txn_rig {
    struct stele_test_mem memory;
    struct stele_ledger ledger;
    struct stele_arena arena;
    struct stele_transactions *txns;
    struct stele_txn_step step; /* its inputs stay until a test changes them, except the spare producer id */
    struct stele_txn_waiter waiter;
    struct stele_metadata_topic topics[RIG_TOPICS]; /* a zero id: deleted */
    int32_t leader_epoch, unclean_epoch, timeout_ms;
    bool skips_checks;

    struct rig_record *log;
    size_t log_count, log_capacity;
    int64_t end_offset, committed_offset;

    const struct stele_txn_decision *decisions[RIG_DECISIONS_MAX]; /* whose markers are due */
    size_t decision_count;
    int wakes, commits, aborts, timeouts, actions[STELE_BUDGET_ACTIONS];

    /* Of the last request. */
    enum stele_err failure;
    const char *message;
    struct stele_txn_ticket ticket;
    bool is_visible;
};

/** With a loaded, empty machine. */
struct txn_rig *rig_new(void);
void rig_free(struct txn_rig *rig);
int rig_set_up(void **state);
int rig_tear_down(void **state);

void rig_append(struct txn_rig *rig, const uint8_t *key, size_t key_bytes, const uint8_t *value, size_t value_bytes);
/** Removes the records that end above `end_offset`. */
void rig_truncate(struct txn_rig *rig, int64_t end_offset);
/** Keeps the last record of each key, unless it is a tombstone. Only committed records are removed or replace any. */
void rig_compact(struct txn_rig *rig);
/** Replaces the machine by one that has loaded the log in the next leader epoch. */
enum stele_err rig_load(struct txn_rig *rig);
/** Asserts that a second machine gets the same state from the compacted log. */
void rig_check_replay(struct txn_rig *rig);

struct stele_txn_step *rig_step(struct txn_rig *rig);
void rig_commit(struct txn_rig *rig, int64_t end_offset);
void rig_markers_done(struct txn_rig *rig, size_t index);
/** Commits the log, and completes every decided transaction. */
void rig_settle(struct txn_rig *rig);
/** Advances both clocks, and ticks while the deadline is due. */
void rig_advance(struct txn_rig *rig, int64_t ms);

/* Requests. They return the response's error. After a success, `inout_producer` has the response's pair. */

enum stele_err rig_init(struct txn_rig *rig, const char *id, struct txn_producer *inout_producer);
/** A new producer, which must succeed at once. */
struct txn_producer rig_start(struct txn_rig *rig, const char *id);
enum stele_err rig_add(struct txn_rig *rig, const char *id, struct txn_producer producer, int topic, int32_t partition);
enum stele_err rig_admit(struct txn_rig *rig, const char *id, struct txn_producer producer, bool is_v1, int topic,
                         int32_t partition);
enum stele_err rig_end(struct txn_rig *rig, const char *id, struct txn_producer *inout_producer, bool is_v1,
                       bool is_commit);
struct stele_describe_transaction_response rig_describe(struct txn_rig *rig, const char *id);

/** txn_model.c: a cmocka test. */
void test_txn_model(void **state);

#endif
