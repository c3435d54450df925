/* What a log knows of producers (facts 9 and 2.7; KIP-98): the last batches of each for duplicate detection, sequences,
 * epochs, open and just completed transactions, and the snapshots of it.
 *
 * Invariants: 1. map_end is the offset up to which batches were applied. 2. A producer holds at most 5 batches, all of
 * its present epoch.
 * 3. first_unstable is the smallest first offset of the open transactions and of those completed at or above the high
 * watermark.
 *
 * A producer that is not known may begin with any sequence number, so one that has expired carries on. For one that was
 * evicted (producer_pool.h), the table remembers where its batches are, and the log checks those (evicted.h). */
#ifndef STELE_STORAGE_PRODUCER_STATE_H
#define STELE_STORAGE_PRODUCER_STATE_H

#include "base/env.h"
#include "proto/record_batch.h"

struct stele_evicted;
struct stele_producer_pool;
struct stele_producers;

enum stele_origin {
    STELE_ORIGIN_CLIENT,
    STELE_ORIGIN_REPLICATION, /* followers and replay: lenient */
    STELE_ORIGIN_COORDINATOR, /* markers and internal topics: no sequence checks */
    STELE_ORIGIN_METADATA,    /* the metadata log's leader: offsets given */
};

STELE_MUST_CHECK struct stele_producers *stele_producers_new(struct stele_mem *mem, int64_t expiration_ms);
void stele_producers_free(struct stele_producers *producers);
void stele_producers_set_expiration(struct stele_producers *producers, int64_t expiration_ms);

struct stele_duplicate {
    int64_t base_offset, last_offset, timestamp;
};

struct stele_completed_txn {
    int64_t producer_id, first_offset, last_offset; /* last: the marker's */
    bool is_aborted;
};

/** Checks a batch about to be appended; changes nothing. *out_is_duplicate true: answer with *out_duplicate and append
 * nothing. `control` is the batch's control record, or NULL for data. Errors: OUT_OF_ORDER_SEQUENCE_NUMBER,
 * INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, TRANSACTION_COORDINATOR_FENCED. */
STELE_MUST_CHECK enum stele_err stele_producers_check(const struct stele_producers *producers,
                                                      const struct stele_batch_header *header,
                                                      const struct stele_control *control, enum stele_origin origin,
                                                      bool *out_is_duplicate, struct stele_duplicate *out_duplicate);
/** A snapshot holds only a producer's last batch, but a client may retry any of its last 5. Returns how many of those
 * are not known here and could be the batch of `header`. Unless that is 0, they lie below offset `*out_below`. */
int stele_producers_forgotten(const struct stele_producers *producers, const struct stele_batch_header *header,
                              int64_t *out_below);
/** Whether the batch at `offset`, which `header` repeats, may belong to an aborted transaction. It must not count as a
 * duplicate then: after an abort, librdkafka gives new records the sequence numbers of a batch that got no response. */
bool stele_producers_may_be_aborted(const struct stele_producers *producers, const struct stele_batch_header *header,
                                    int64_t offset);
/** Whether the producer's next sequence number is known. A marker alone does not tell it: the producer may have been
 * evicted before, and may have batches in that epoch. */
bool stele_producers_has_sequence(const struct stele_producers *producers, int64_t producer_id);
/** Whether that is not known, but the log may have a batch that it can still retry. */
bool stele_producers_may_be_evicted(const struct stele_producers *producers, int64_t producer_id);
struct stele_evicted *stele_producers_evicted(struct stele_producers *producers);
/** The lowest offset at which such a batch can end; INT64_MAX: there is none. */
int64_t stele_producers_evicted_from(const struct stele_producers *producers);
/** The table lacks the producers of batches below it, because its log began without them, or because it forgot them
 * at what may have been a promotion. */
int64_t stele_producers_applied_from(const struct stele_producers *producers);
/** Makes room so that the apply of a batch of this producer, as the last of `batches` batches whose producers are all
 * reserved, cannot fail. The high watermark must not move in between. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_producers_reserve(struct stele_producers *producers, int64_t producer_id,
                                                        int batches);
/** Applies an appended (or replayed) batch; needs reserve. True and *out_txn set when a marker ended an open
 * transaction. After a PRODUCER_RESET no producer is known. */
bool stele_producers_apply(struct stele_producers *producers, const struct stele_batch_header *header,
                           const struct stele_control *control, struct stele_completed_txn *out_txn);
/** Due before a batch of `leader_epoch` is applied, and when a leader begins that epoch. If it is at least
 * STELE_PROMOTION_EPOCH_GAP above the last one, the producers so far are another cluster's, whose ids this one gives
 * out too. Those without an open transaction are then forgotten. Reservations stay valid. */
void stele_producers_enter_epoch(struct stele_producers *producers, int32_t leader_epoch);
/** After a load, names the leader epoch of the batch before map_end. With -1, that batch is deleted, and a promotion
 * may have followed it: any epoch that a promotion can have begun then counts as one. */
void stele_producers_resume_epoch(struct stele_producers *producers, int32_t leader_epoch);
/** Applies a batch below map_end that a replay skipped, unless its producer has written since. The batch must be
 * outside any transaction. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_producers_apply_late(struct stele_producers *producers,
                                                           const struct stele_batch_header *header);
/** The last stable offset as of a transaction just ended by apply: first offset of the next OTHER open one, else its
 * marker offset + 1 (facts 5.1, T71). */
int64_t stele_producers_lso_after(const struct stele_producers *producers, const struct stele_completed_txn *txn);

int64_t stele_producers_map_end(const struct stele_producers *producers);
void stele_producers_set_map_end(struct stele_producers *producers, int64_t offset);
/** -1 when nothing is unstable. */
int64_t stele_producers_first_unstable(const struct stele_producers *producers);
/** The same without the open transactions whose records are all below `offset`. */
int64_t stele_producers_first_unstable_from(const struct stele_producers *producers, int64_t offset);
/** Whether there may be markers from `offset` on that the two functions above do not know: a snapshot has no completed
 * transactions, even if their markers were not committed yet. */
bool stele_producers_may_hide_markers(const struct stele_producers *producers, int64_t offset);
/** Forgets completed transactions whose marker is below the new high watermark. */
void stele_producers_on_high_watermark(struct stele_producers *producers, int64_t high_watermark);
void stele_producers_on_log_start(struct stele_producers *producers, int64_t log_start_offset);
/** Drops producers without open transaction whose last timestamp is too old. In a pool, one that wrote or was
 * loaded recently stays, because it may still retry. Returns how many were dropped. */
int stele_producers_expire(struct stele_producers *producers, int64_t wall_ms);
/** The highest last timestamp with which a producer may have expired. Only stele_producers_expire raises it, so an
 * untrusted clock does not. */
int64_t stele_producers_expired_through(const struct stele_producers *producers);
void stele_producers_clear(struct stele_producers *producers, int64_t map_end);
/** Clears the table and takes it out of its pool, which is returned; NULL: it was in none. */
struct stele_producer_pool *stele_producers_leave(struct stele_producers *producers, int64_t map_end);
bool stele_producers_has(const struct stele_producers *producers, int64_t producer_id);
bool stele_producers_is_empty(const struct stele_producers *producers);
int stele_producers_count(const struct stele_producers *producers);

/** One producer as plain data, for verify, dump and tests. */
struct stele_producer_entry {
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t last_sequence; /* -1 */
    int64_t last_offset;   /* -1 */
    int32_t offset_delta;
    int64_t timestamp;
    int32_t coordinator_epoch; /* -1 */
    int64_t txn_first_offset;  /* -1 none */
};

/** Of a producer that is not known, every field but the id is -1 or 0. */
struct stele_producer_entry stele_producers_get(const struct stele_producers *producers, int64_t producer_id);
/** The producer of the oldest open transaction, and the timestamp of that transaction's first batch, or of a later one
 * if it was loaded from a snapshot. False: none is open. */
bool stele_producers_oldest_open(const struct stele_producers *producers, struct stele_producer_entry *out_entry,
                                 int64_t *out_timestamp);
/** Calls `each` in no particular order. With `only_open` it costs nothing for the other producers. */
void stele_producers_visit(const struct stele_producers *producers, bool only_open,
                           void (*each)(void *arg, const struct stele_producer_entry *entry), void *arg);
/** Calls `each` in ascending producer id. */
void stele_producers_each(const struct stele_producers *producers,
                          void (*each)(void *arg, const struct stele_producer_entry *entry), void *arg);

/* Snapshot: int16 version 1 | uint32 crc32c of all after it | int32 count | count entries of 46 bytes (facts 2.7). */
enum { STELE_SNAPSHOT_HEADER_BYTES = 10, STELE_SNAPSHOT_ENTRY_BYTES = 46 };

/** The snapshot's bytes (entries in ascending producer id); caller frees. */
STELE_MUST_CHECK enum stele_err stele_producers_snapshot(const struct stele_producers *producers, uint8_t **out_bytes,
                                                         size_t *out_count);
/** Replaces the content by a snapshot taken at `offset`; the table must be in no pool. Expired producers are loaded
 * too, because the clock may not have been checked yet. Errors: CORRUPT (version, crc, length), NO_MEMORY; the content
 * is then empty. */
STELE_MUST_CHECK enum stele_err stele_producers_load(struct stele_producers *producers, const uint8_t *bytes,
                                                     size_t count, int64_t offset);
/** The same from a file, which is read in small pieces. More errors: NOT_FOUND, IO. */
STELE_MUST_CHECK enum stele_err stele_producers_load_file(struct stele_producers *producers, struct stele_vfs *vfs,
                                                          const char *path, int64_t offset);
/** Decodes without a map. `out_entry` NULL counts only. Errors: CORRUPT. */
STELE_MUST_CHECK enum stele_err stele_snapshot_entry(const uint8_t *bytes, size_t count, int index,
                                                     struct stele_producer_entry *out_entry);
STELE_MUST_CHECK enum stele_err stele_snapshot_check(const uint8_t *bytes, size_t count, int *out_entries);

#endif
