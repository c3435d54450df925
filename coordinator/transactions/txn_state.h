/* The inside of a transaction machine, shared by the files txn_*.c.
 *
 * Invariants, from the end of the load on
 *  1. An id has a transaction exactly in the states Ongoing and Prepare, and is then in the list `open`.
 *  2. An ongoing transaction has a timer that will abort it. A decided one waits for its record to be committed, or for
 *     its markers.
 *  3. An id remembers the previous producer id and epoch only while their holder may still learn the current ones: no
 *     other producer has taken the id, and no transaction has begun since.
 * txn_check.c asserts them.
 *
 * The first failure of a step is kept in `failure`. After it the state only has to be safe to free. */
#ifndef STELE_COORDINATOR_TXN_STATE_H
#define STELE_COORDINATOR_TXN_STATE_H

#include "base/timing_wheel.h"
#include "coordinator/transactions/txn_records.h"

struct txn_producer {
    int64_t id;
    int32_t epoch;
};

#define TXN_NO_PRODUCER ((struct txn_producer){-1, -1})

/** A transaction that is open or finishing. */
struct txn_open {
    struct txn_id *id;
    struct stele_txn_member *partitions; /* sorted; one block with the names of their topics */
    size_t partition_count, partition_bytes;
    int64_t topics_version;
    int64_t opened_ms;  /* monotonic */
    int64_t load_order; /* the connection order at which it was loaded; 0: it began here */
    struct stele_timer timer;
    struct stele_list link;             /* in `timed_out` or `undelivered`, or in neither */
    struct stele_txn_decision decision; /* in Prepare */
    struct stele_list waiters;
    struct stele_transactions *txns;
};

/** A node may hold millions of idle ones, so the fields are ordered to leave no padding. */
struct txn_id {
    struct txn_id *next;    /* in its bucket */
    struct stele_list link; /* in `open`, `idle` or `undated` */
    struct txn_open *open;  /* may be NULL */
    /* For the next transaction, once one is decided. An epoch above the highest is not given to a producer. */
    int64_t producer_id, previous_producer_id;
    int64_t update_ms, start_ms; /* Unix time */
    int64_t end_offset;          /* after its last record that a response may depend on */
    /* The highest of the producer's explicit adds at this coordinator. It outlasts a transaction, because a delayed add
     * can open another one, which a delayed EndTxn must not end. */
    int64_t connection_order;
    uint32_t hash;
    int32_t timeout_ms;
    int32_t producer_leader_epoch; /* in which `producer_id` was given out */
    uint32_t charged_bytes;
    struct stele_payer payer;
    int16_t epoch, previous_epoch;
    uint8_t state; /* enum stele_txn_state */
    uint8_t flags; /* STELE_TXN_FLAG_* */
    bool is_v2;    /* its last transaction used the second protocol */
    char name[];
};

struct stele_transactions {
    struct stele_mem *mem;
    struct stele_ledger *ledger;
    struct stele_transactions_sink sink;
    enum stele_err failure;
    bool is_loaded;
    int32_t leader_epoch, unclean_epoch;
    int64_t end_offset;
    int64_t change_end_offset; /* the highest `end_offset` of any id, also a removed one */

    /* During a step. */
    struct stele_txn_step *step;
    struct stele_arena scratch;
    size_t emitted_bytes;
    struct stele_error error; /* for its response */
    bool is_repeat;           /* the response repeats an earlier outcome or add */

    struct txn_id **buckets;
    size_t bucket_count, bucket_capacity; /* the capacity is a power of two, and less than twice the count */
    struct stele_transactions_counts counts;
    /* Of ids, the longest unchanged first. Those in `undated` are idle since a time that is not trusted. */
    struct stele_list open, idle, undated;
    struct stele_list *last_spared; /* `idle` or a link in it: the search for ids to expire early goes on after it */
    struct stele_list timed_out, undelivered; /* of transactions; the latter in the order of their decisions */
    struct stele_timing_wheel *wheel;         /* NULL until it is needed */
    int64_t expiry_due_ms;                    /* monotonic */
};

static inline struct txn_id *txn_id_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct txn_id, link);
}

static inline bool txn_is_finishing(const struct txn_id *id)
{
    return id->state == STELE_TXN_PREPARE_COMMIT || id->state == STELE_TXN_PREPARE_ABORT;
}

static inline bool txn_is_committed(const struct txn_id *id)
{
    return id->state == STELE_TXN_PREPARE_COMMIT || id->state == STELE_TXN_COMPLETE_COMMIT;
}

/** The highest epoch is for markers only. */
static inline bool txn_is_current(const struct txn_id *id, struct txn_producer producer)
{
    return producer.id == id->producer_id && producer.epoch == id->epoch && id->epoch < INT16_MAX;
}

static inline bool txn_is_previous(const struct txn_id *id, struct txn_producer producer)
{
    return id->previous_epoch >= 0 && producer.id == id->previous_producer_id && producer.epoch == id->previous_epoch;
}

static inline void txn_set_previous(struct txn_id *id, struct txn_producer producer)
{
    id->previous_producer_id = producer.id;
    id->previous_epoch = (int16_t)producer.epoch;
}

/** Milliseconds since a stored Unix time, which may be any number. Never negative. */
static inline int64_t txn_age_ms(const struct stele_txn_step *step, int64_t time_ms)
{
    return time_ms < step->wall_ms ? step->wall_ms - stele_max_i64(time_ms, stele_min_i64(0, step->wall_ms)) : 0;
}

/* txn_ids.c. A function that returns NULL or false for lack of memory sets `failure`. */

/** Sets `failure` if `block` is NULL, and returns it. */
void *stele_txn__checked(struct stele_transactions *txns, void *block);
struct txn_id *stele_txn__find(const struct stele_transactions *txns, const char *name);
/** Adds an id in the state Empty. Emits nothing. */
struct txn_id *stele_txn__add(struct stele_transactions *txns, const char *name);
/** Emits nothing and wakes nobody. */
void stele_txn__remove(struct stele_transactions *txns, struct txn_id *id);
/** Gives the id a transaction without partitions. */
bool stele_txn__open(struct stele_transactions *txns, struct txn_id *id);
/** Frees its transaction, if it has one. Wakes nobody. */
void stele_txn__close(struct stele_transactions *txns, struct txn_id *id);
/** After a change: moves it to the end of its list, and charges its memory to its payer or to a known `payer`. */
void stele_txn__file(struct stele_transactions *txns, struct txn_id *id, struct stele_payer payer);
/** The memory of an idle id with that name. */
size_t stele_txn__id_bytes(const char *name);
/** The memory that stele_txn__set_partitions takes. */
size_t stele_txn__partition_bytes(const struct stele_txn_member *partitions, size_t count);
/** Copies the partitions and their names, which may be the transaction's own. */
bool stele_txn__set_partitions(struct stele_transactions *txns, struct txn_open *open,
                               const struct stele_txn_member *partitions, size_t count);
/** Orders two struct stele_txn_member. */
int stele_txn__compare(const void *left, const void *right);
/** Sorts them and removes duplicates. Returns how many are left. */
size_t stele_txn__sort(struct stele_txn_member *partitions, size_t count);

/* txn_step.c. A function that returns NULL or false has refused the request in `error`, or set `failure`. */

/** False: the machine has failed. */
bool stele_txn__begin(struct stele_transactions *txns, struct stele_txn_step *step);
enum stele_err stele_txn__finish(struct stele_transactions *txns);
/** Finishes the step of a request. It may set an error where there was none. */
enum stele_err stele_txn__respond(struct stele_transactions *txns, enum stele_err *out_err, const char **out_message);
/** Checks the name and finds the id. The response depends on it, or on its absence. NULL with no error: unknown. */
struct txn_id *stele_txn__look_up(struct stele_transactions *txns, const char *name);
/** The same for a request of a producer, which needs the id to exist. */
struct txn_id *stele_txn__require(struct stele_transactions *txns, const char *name);
/** Refuses a producer that is not the id's current one. */
void stele_txn__refuse_producer(struct stele_transactions *txns, const struct txn_id *id, struct txn_producer producer);
/** Makes the request wait for the markers of the id's transaction. */
void stele_txn__hold(struct stele_transactions *txns, struct txn_id *id);
/** What a record is for. Only those that END are limited in number, by the transactions that are open. */
enum txn_write { TXN_WRITE_BEGINS, TXN_WRITE_ENDS, TXN_WRITE_OTHER };
/** Call it before a request changes anything. */
bool stele_txn__may_write(struct stele_transactions *txns, enum txn_write purpose, bool needs_spare);
/** Refuses if a mirror has adopted a partition of the id's open transaction, which gives up the records there. */
bool stele_txn__keeps_records(struct stele_transactions *txns, const struct txn_id *id);
/** Memory of the response. */
void *stele_txn__response_array(struct stele_transactions *txns, size_t count, size_t bytes);
const char *stele_txn__response_text(struct stele_transactions *txns, const char *text);

/* txn_store.c */

/** Emits the id's state with the present time. The step's response depends on it. */
void stele_txn__store(struct stele_transactions *txns, struct txn_id *id);
/** The same for a change that the id's last record implies, so that no response depends on it. */
void stele_txn__store_implied(struct stele_transactions *txns, struct txn_id *id);
/** The step's response depends on it. */
void stele_txn__emit_tombstone(struct stele_transactions *txns, const char *name);

/* txn_lifecycle.c. The caller stores the id. */

/** Gives the id the spare producer id, with epoch 0. */
void stele_txn__renew(struct stele_transactions *txns, struct txn_id *id);
/** Whether an unclean election may have lost epochs of the id's producer. */
bool stele_txn__may_lack_epochs(const struct stele_transactions *txns, const struct txn_id *id);
/** Arms the timeout of a transaction that has been open for `open_ms`. */
void stele_txn__start_timer(struct stele_transactions *txns, struct txn_open *open, int64_t open_ms);
/** Ends the id's transaction; it need not have one. `flags` has STELE_TXN_FLAG_EPOCH_RAISED, _TIMED_OUT and _FENCED as
 * they apply. The id's next record must be the next that is emitted. */
void stele_txn__decide(struct stele_transactions *txns, struct txn_id *id, bool is_commit, unsigned flags);
/** Queues the markers of an id in Prepare, whose producer id and epoch are in the marker already, until the log is
 * committed up to `end_offset`. */
void stele_txn__queue_markers(struct stele_transactions *txns, struct txn_id *id, int64_t end_offset);
/** Moves an id from Prepare to Complete, and wakes the waiters. */
void stele_txn__complete(struct stele_transactions *txns, struct txn_id *id);

/* txn_expiry.c */

/** Whether the budget lets an id, or a new one of that name if it is NULL, take `bytes` in all. It may expire other
 * ids. Otherwise it refuses the request. */
bool stele_txn__make_room(struct stele_transactions *txns, const struct txn_id *id, const char *name, size_t bytes);
/** The same for an id whose transaction is to have these partitions. A small one may overdraw the budget. */
bool stele_txn__make_room_for_partitions(struct stele_transactions *txns, const struct txn_id *id,
                                         const struct stele_txn_member *partitions, size_t count);
/** Sets `expiry_due_ms`. */
void stele_txn__schedule_expiry(struct stele_transactions *txns);

#endif
