/* What is known of every record: what was sent, what was promised, and the committed log of every partition, which is
 * put together from the replicas' files as their high watermarks move. Only an election that somebody forced takes
 * anything off it, and only what the metadata log says it lost.
 *
 * What must hold, from the table of promises of the design and facts 8.1:
 *  1. A record is committed once, and with an idempotent producer at one offset, in the order of sending (D7).
 *  2. Who is told that a record was written with acks=all is told an offset at which it is committed (D6).
 *  3. Nothing but committed records is read, at their offsets, and no reader skips any (D20, D21, D22).
 *  4. What was committed stays, on every replica that may lead (D2, D3, D5, D10, D14, D23), until it is deleted:
 * because somebody asked for it, or retention says so (D31). */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_BOOK_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_BOOK_H

#include "base/uuid.h"
#include "client/stele.h"
#include "cluster-tests/sim/cluster/cluster_script.h"
#include "cluster-tests/sim/runtime/cluster_log.h"
#include "replication/types.h"

enum {
    CLUSTER_TOPICS_MAX = 4,
    CLUSTER_LIVES_MAX = 32,
    CLUSTER_NODES_MAX = 6,
    CLUSTER_CLIENTS_MAX = 4,
    CLUSTER_DIRS_MAX = 3,
    CLUSTER_PARTITIONS_MAX = 3,
    CLUSTER_VALUE_BYTES_MIN = 16,
    CLUSTER_VALUE_BYTES_MAX = 1500,
    CLUSTER_KEYS_MAX = 1024,
    CLUSTER_KEY_BYTES = 16
};

/** The numbers of the internal topics, which follow those of the others. */
enum cluster_internal { CLUSTER_OFFSETS_TOPIC = CLUSTER_TOPICS_MAX, CLUSTER_TXN_TOPIC, CLUSTER_TARGETS };

struct cluster;

enum cluster_fate { CLUSTER_SENT, CLUSTER_ACKNOWLEDGED, CLUSTER_UNKNOWN };

struct cluster_record {
    int producer, topic, acks; /* topic: the first of its name */
    int32_t partition;         /* -1: not known */
    int32_t bytes;             /* of the value; 0: a tombstone, which has its tag in a header */
    int32_t key;               /* 0: none */
    int32_t life, places;      /* the topic that it was written to last, and where else in that one */
    enum cluster_fate fate;
    bool is_once, is_lost; /* of an idempotent producer; in a range that a forced election lost */
    int64_t offset;        /* where it is committed; -1 */
    int txn;               /* its transaction (cluster_outcomes.h); 0: none */
};

struct cluster_batch {
    int64_t base_offset, end_offset, max_timestamp;
    int64_t end_position; /* the bytes of all committed batches up to its end */
    uint32_t crc;
    uint32_t compared_crc;       /* of the version of a compacted batch whose records were compared last; 0: none */
    int32_t epoch, committed_in; /* the leader's that wrote it; and of the one whose high watermark went over it */
};

/** A committed record of a compacted topic. */
struct cluster_keyed {
    int32_t key; /* 0: no record is known at this offset */
    bool is_tombstone;
    bool is_in_compared; /* the version of its batch with compared_crc holds it */
    /* A later record of the key was committed, or its transaction aborted, though an unclean election may have lost
     * that. */
    bool is_superseded;
    bool is_linked;   /* it is among the key's records: it has no transaction, or that is committed */
    int64_t previous; /* offset of the key's record before it; -1: none */
    int64_t timestamp, committed_us;
    int64_t removed_us; /* when a replica was first seen without this tombstone; 0: never */
};

/** The workload of a compacted topic. */
struct cluster_keys {
    int count;           /* in use at a time; 0: the topic is never compacted, and its records have no keys */
    int64_t turnover_us; /* after which a new key replaces the oldest */
    int64_t delete_retention_ms;
    bool never_deletes; /* cleanup.policy has never included delete; kept in the first life of the name */
    struct cluster_setting settings[CLUSTER_SETTINGS_MAX];
    int setting_count;
};

/** What a committed offset holds. The last three are records of a transaction. */
enum cluster_kind {
    CLUSTER_KIND_PLAIN,
    CLUSTER_KIND_MARKER,
    CLUSTER_KIND_OPEN,
    CLUSTER_KIND_COMMITTED,
    CLUSTER_KIND_ABORTED
};

/** A transaction in one partition. */
struct cluster_span {
    int txn;
    int64_t producer_id, first_offset;
    int64_t marker_offset; /* INT64_MAX: it is open */
};

/** Who led in a leader epoch: node + 1, 0: nobody was seen to. */
struct cluster_epoch {
    int leader;
    bool is_forced; /* after a forced election, until the partition has recovered from it: it may have lost something */
    bool is_excused;          /* not all could be asked then what they have */
    int64_t written_position; /* the highest of the leader's log end; only where retention.bytes meets a bucket */
};

struct cluster_partition {
    struct cluster_batch *batches; /* committed */
    int64_t count, capacity;
    int64_t *tags; /* by offset */
    int64_t tag_capacity;
    uint8_t *kinds; /* by offset: enum cluster_kind */
    int64_t kind_capacity;
    struct cluster_span *spans; /* by first offset */
    int64_t span_count, span_capacity;
    struct cluster_keyed *keyed; /* by offset, of a compacted topic */
    int64_t keyed_capacity;
    int64_t *latest; /* by key: the offset of its last record + 1 */
    int64_t latest_capacity;
    int64_t end_offset; /* of what is committed */
    struct cluster_epoch *epochs;
    int64_t epoch_capacity;
    int32_t epoch_max;
    bool was_forced;                        /* lost something to a forced election, */
    int32_t forced_epoch;                   /* the last time in this leader epoch */
    int64_t lost_from, lost_to, loss_count; /* all its losses are within [lost_from, lost_to) */
    int64_t start_offset;                   /* the largest that any replica shows to clients */
    int64_t local_start_offset;             /* the largest of any replica of a tiered partition; else 0 */
    int64_t tier_end_offset;                /* of the newest tier record, if it is tiered */
    int32_t tier_version;                   /* likewise; 0: it is not tiered */
    int64_t start_asked;                    /* below it somebody asked for deletion; INT64_MAX: of all there is */
    int32_t out_epochs[CLUSTER_NODES_MAX];  /* + 1: the last partition epoch in which a node was no replica; 0: none */
    int32_t least_min_isr;                  /* the lowest min.insync.replicas of any leader so far; 0: there was none */
    bool was_overruled;                     /* a client may have forced an election while a replica was absent */
    int64_t overruled_below;                /* what was committed before that election ends here at the latest */
    int64_t given_up_to;     /* the end of a damaged log that a client made the leader while a replica was absent */
    int64_t lost_gaps_below; /* the highest gaps_below of a replica at the time that it lost files */
    int64_t salvaged_to;     /* the highest end of a salvaged log, which may have gaps below */
    int64_t hole_seen_us;    /* since when the operator has seen its leader with a hole; 0: it has none */
    bool has_state;
    struct stele_partition_state state; /* of the highest partition epoch that any node has applied */
};

/** A topic that was deleted and made anew is another one: a new life of its name. The first lives of all names come
 * first; what is asked of the name is noted there. */
struct cluster_topic {
    char name[24];
    int first; /* the first life of its name */
    struct stele_uuid id;
    bool is_made, is_seen;    /* somebody was told so; its id is known */
    bool is_gone;             /* the metadata log has it deleted */
    int64_t seen_at, gone_at; /* metadata offsets of the first images that have it, that have it no more */
    int deletes;              /* asked of the name */
    bool flushes_before_ack;
    int32_t min_isr;                       /* min.insync.replicas of the topic or the cluster, once seen; 0: not set */
    int64_t retention_ms, retention_bytes; /* -1: no limit */
    char segment_bytes[32];
    struct cluster_keys keys;
    bool must_get_clean; /* after the faults, the operator has set it up to be compacted completely */
    int partition_count;
    int partitions_requested; /* the most that the operator has requested; 0: it has added none */
    int partitions_added;
    struct cluster_partition partitions[CLUSTER_PARTITIONS_MAX];
};

/** One by one producer: tags by which order is checked. */
struct cluster_order {
    int64_t last[CLUSTER_LIVES_MAX][CLUSTER_PARTITIONS_MAX];
};

struct cluster_deletion {
    bool is_on;
    int name, partition;
    int64_t below; /* INT64_MAX: all there is */
};

struct cluster_book {
    struct cluster_topic topics[CLUSTER_LIVES_MAX];
    int topic_count, life_count; /* names; lives of all of them */
    struct cluster_record *records;
    int64_t record_count, record_capacity;
    struct cluster_order *orders; /* by producer */
    int64_t producer_count, order_capacity;
    int64_t acknowledged, lost;
    struct cluster_deletion asking; /* of records, under way */
};

/** The bytes of a record. */
void cluster_value(int64_t tag, uint8_t *out_bytes, size_t bytes);
/** Returns the length of the key's text. */
size_t cluster_key_text(int32_t key, char out_text[CLUSTER_KEY_BYTES]);
/** The tag of the record that was sent with this key and value; -1: nobody sent it. */
int64_t cluster_book_tag(const struct cluster_book *book, const struct stele_record *record);
/** NULL: no committed record of a compacted topic is known there. */
struct cluster_keyed *cluster_book_keyed(const struct cluster_partition *partition, int64_t offset);
/** Adds the record at `offset` to the records of its key, which supersede each other. */
void cluster_book_link(struct cluster_partition *partition, int64_t offset);
/** Takes it out again, if it is among them. */
void cluster_book_unlink(struct cluster_partition *partition, int64_t offset);
int cluster_book_producer(struct cluster *run);
/** Its tag. */
int64_t cluster_book_send(struct cluster *run, const struct cluster_record *record);
void cluster_book_delivered(struct cluster *run, const struct stele_delivery *delivery);
void cluster_book_read(struct cluster *run, const struct cluster_topic *topic, const struct stele_record_view *record,
                       bool is_read_committed);
/** NULL: no node's metadata had it. */
struct cluster_topic *cluster_book_topic(struct cluster *run, const struct stele_uuid *id);
/** What a node's image calls so, at that offset of the metadata log: NULL: nothing. Returns it. */
struct cluster_topic *cluster_book_seen(struct cluster *run, int name, const struct stele_uuid *id, int64_t offset);
/** The last that had the name; the first while none was seen. */
struct cluster_topic *cluster_book_last(struct cluster *run, int name);
struct cluster_epoch *cluster_epoch_at(struct cluster_partition *partition, int32_t epoch);
struct cluster_start {
    int64_t offset, held_bytes, wall_ms;
    int64_t stale_count; /* offsets just below `offset` at which the replica had what a forced election lost */
};
/** A batch that is committed next, in the leader epoch `epoch`. */
struct cluster_commit {
    struct cluster_topic *topic;
    int partition;
    int32_t epoch;
    struct stele_batch_header header;
    const uint8_t *bytes;
    size_t count;
    bool is_cleaned; /* records of it and before it may be gone: an unclean election has brought it back */
};
void cluster_book_commit(struct cluster *run, const struct cluster_commit *commit);
/* The records of this batch were committed by a leader that a forced election had deposed: they are lost. */
void cluster_book_deposed(struct cluster *run, const struct cluster_commit *commit);
/** The committed batch that holds the offset; NULL: none does. */
const struct cluster_batch *cluster_book_batch(const struct cluster_partition *partition, int64_t offset);
/** The bytes of the committed batches that end at or below `offset`. */
int64_t cluster_book_position(const struct cluster_partition *partition, int64_t offset);
/** Somebody asks that records be deleted, of whichever topic the name means when it comes; and got an answer. */
void cluster_book_ask(struct cluster *run, const struct cluster_deletion *deletion);
void cluster_book_asked(struct cluster *run);
/** Limits of retention; -1: none. */
struct cluster_retention {
    int64_t ms, bytes;
};
/** Whether retention with these limits may have deleted all records below start->offset. */
bool cluster_book_may_retain_from(struct cluster *run, const struct cluster_topic *topic, int partition,
                                  const struct cluster_start *start, struct cluster_retention limits);
/** A replica begins there; it must be allowed to. `held_bytes` are left in it, and the time is wall_ms. */
void cluster_book_start(struct cluster *run, struct cluster_topic *topic, int partition,
                        const struct cluster_start *start);
/** Below it, a replica's files may lack records. */
static inline int64_t cluster_book_local_start(const struct cluster_partition *partition)
{
    return stele_max_i64(partition->start_offset, partition->local_start_offset);
}
/** What was committed from there on is lost. Not excused: nothing that was synced may be. */
void cluster_book_lose(struct cluster *run, struct cluster_topic *topic, int partition, int64_t from_offset,
                       bool is_excused);
/** Notes that committed offsets [from, to) were given up, and may be assigned again. */
void cluster_book_note_loss(struct cluster_partition *partition, int64_t from, int64_t to);
static inline bool cluster_book_was_lost(const struct cluster_partition *partition, int64_t offset)
{
    return partition->was_forced && offset >= partition->lost_from && offset < partition->lost_to;
}
/** A salvage has not found batch number `index`. Its offsets stay a gap. */
void cluster_book_drop(struct cluster *run, struct cluster_topic *topic, int partition, int64_t index);
/** Whether a salvage has left a gap at the offset. */
bool cluster_book_is_gap(const struct cluster_partition *partition, int64_t offset);
/** When all is over. */
void cluster_book_end(struct cluster *run);
void cluster_book_free(struct cluster_book *book);

/* cluster_book_txn.c */

/** PLAIN also for an offset that is not committed. */
enum cluster_kind cluster_book_kind(const struct cluster_partition *partition, int64_t offset);
/** A batch of transaction `txn` is committed at `offset`. */
void cluster_book_open(struct cluster *run, struct cluster_partition *partition, int64_t producer_id, int txn,
                       int64_t offset);
/** The control record of `commit` is committed. */
void cluster_book_mark(struct cluster *run, const struct cluster_commit *commit, const struct stele_record *record);
/** Offsets [from, to) are lost, which excuses the transactions that reach into them. */
void cluster_book_excuse_spans(struct cluster *run, const struct cluster_partition *partition, int64_t from,
                               int64_t to);
/** All from `end_offset` on is lost. A transaction that has lost its marker is open again. */
void cluster_book_truncate_spans(struct cluster *run, struct cluster_partition *partition, int64_t end_offset);
/** The producer is told that all markers of the transaction are committed. */
void cluster_book_check_visible(struct cluster *run, int txn);
/** Whether a consumer may pass the offset without getting a record, because of transactions. */
bool cluster_book_is_hidden(struct cluster *run, const struct cluster_partition *partition, int64_t offset,
                            bool is_read_committed);
/** A read_committed fetch has returned record `tag`, as visible or as aborted. */
void cluster_book_view(struct cluster *run, const struct cluster_topic *topic, int32_t number, int64_t offset,
                       int64_t tag, bool is_shown);

#endif
