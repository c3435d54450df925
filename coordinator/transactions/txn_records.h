/* The records of __transaction_state, in Kafka's layout. Integers are big-endian. Each record is an id's whole state.
 *
 * key    type i16 (0), the id with an i16 length
 * value  version i16, producer id i64, epoch i16, timeout i32, state i8, [topic, [partition i32]] (null in Empty),
 *        Unix time of the change i64, Unix time of the first add i64
 *
 * Version 1, which is the one written, is "flexible" (see coordinator/common/records.h) and has these tags:
 *      0  previous producer id i64
 *      1  next producer id i64
 *      2  the client's transaction version i16
 *
 * Our own tags, which Kafka's tools skip:
 *  10000  the metadata version that has seen all topics i64; in a topic: its id
 *  10001  previous epoch i16
 *  10002  flags i16; all our records have it
 *  10003  the leader epoch of this partition in which the producer id was given out i32 */
#ifndef STELE_COORDINATOR_TXN_RECORDS_H
#define STELE_COORDINATOR_TXN_RECORDS_H

#include "base/cursor.h"
#include "coordinator/transactions.h"

enum {
    STELE_TXN_FLAG_EPOCH_RAISED = 1,     /* the decision raised the epoch */
    STELE_TXN_FLAG_TIMED_OUT = 2,        /* the coordinator aborted the transaction at its timeout */
    STELE_TXN_FLAG_FENCED = 4,           /* it aborted it for an InitProducerId */
    STELE_TXN_FLAG_UPDATE_UNTRUSTED = 8, /* its wall clock was not trusted at `update_ms` */
    STELE_TXN_FLAG_START_UNTRUSTED = 16,
    STELE_TXN_FLAGS_KNOWN = 31,
};

struct stele_txn_record {
    const char *id; /* NULL: a record of another type */
    bool is_tombstone;

    int64_t producer_id;
    int16_t producer_epoch;
    int32_t timeout_ms;
    enum stele_txn_state state;
    struct stele_txn_member *partitions; /* those of a topic are adjacent; a zero topic id is not recorded */
    size_t partition_count;
    int64_t update_ms, start_ms;

    /* -1: not recorded. */
    int64_t previous_producer_id, next_producer_id;
    int16_t previous_epoch, flags;
    /* 0: not recorded. */
    int16_t client_version;
    int32_t producer_leader_epoch;
    int64_t topics_version;
};

/** The index after the last partition of the topic that begins at `start`. */
size_t stele_txn_topic_end(const struct stele_txn_member *partitions, size_t count, size_t start);

/** An upper bound of the bytes that stele_txn_record_write writes. */
size_t stele_txn_record_bytes_max(const struct stele_txn_record *record);

/** Writes the key, and then the value unless the record is a tombstone. Returns the size of the key. */
size_t stele_txn_record_write(const struct stele_txn_record *record, struct stele_writer *writer);

/** Decodes a record into `arena`. `value` is NULL for a tombstone. Errors: NO_MEMORY, CORRUPT (also a value of a later
 * version, a zero byte in a string, and a negative producer id or epoch). */
STELE_MUST_CHECK enum stele_err stele_txn_record_read(struct stele_arena *arena, const uint8_t *key, size_t key_bytes,
                                                      const uint8_t *value, size_t value_bytes,
                                                      struct stele_txn_record *out_record);

#endif
