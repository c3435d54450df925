/* One share group in one partition, for the files of this folder. Events only change its state and ask for a turn.
 * The turn (share_turn.c) starts whatever is due, and frees it.
 *
 * States: UNLOADED -> LOADING -> VERIFYING -> ACTIVE, and any -> UNLOADED. A group without an offset in the partition
 * goes from LOADING to STARTING and back. */
#ifndef STELE_NODE_SHARE_SHARE_PARTITION_H
#define STELE_NODE_SHARE_SHARE_PARTITION_H

#include "coordinator/share/window.h"
#include "node/call/routed_call.h"
#include "node/core/table.h"
#include "node/partition/operation.h"
#include "node/share/share_op.h"

#undef uthash_malloc
#define uthash_malloc(bytes) stele_mem_raw(uthash_mem, STELE_MEM_SHARES, (bytes))

enum { SHARE_SHARD_UNPACKED_BYTES = 1 << 20 }; /* of one batch on the shard; a job takes a larger one */
enum { SHARE_MAP_OFFSETS = 2048 };

/** Which offsets of one compacted batch have records, so that small fetches do not each unpack it. */
struct share_record_map {
    bool is_set;
    uint32_t crc; /* with `base_offset`, identifies the batch */
    int64_t base_offset;
    int64_t first, start; /* there is no record from `first` up to `start`, where the bits begin */
    uint8_t bits[SHARE_MAP_OFFSETS / 8];
};

/** A shard's one job that fills a map. */
struct share_mapper {
    struct stele_job job;
    struct share_partition *partition; /* NULL: no job runs. Otherwise the job owns that partition's map. */
    struct stele_buf *buf;
    const uint8_t *batch; /* in `buf` */
};

enum share_state {
    SHARE_UNLOADED,
    SHARE_LOADING,
    SHARE_STARTING,
    SHARE_VERIFYING, /* a read checks that the log still has the window's records */
    SHARE_ACTIVE
};

/** An offset of the window as of the last turn. */
struct share_mark {
    int64_t offset;   /* -1: none */
    int64_t moved_ms; /* monotonic */
};

struct share_letters;

struct share_partition {
    UT_hash_handle hh;
    struct stele_shard *shard;
    struct stele_pending pending;
    struct stele_task turn;
    struct stele_timer timer; /* only asks for a turn */
    bool is_turn_posted;

    enum share_state state;
    int32_t leader_epoch; /* unless it is UNLOADED */
    int64_t resets;       /* tells an operation that was under way that its result is void */
    struct stele_share_config config;
    int64_t config_offset; /* of the view that it came from */
    struct stele_share_window window;
    struct share_mark start, held, end; /* the first unfinished record, the first acquired one, and the end */

    struct stele_list holders; /* operations, by `holder_link` */
    uint32_t last_holder;
    struct stele_list takers, waiters; /* operations that wait for records, oldest first; and for a write */

    /* share_store.c. A load counts as a write. */
    int64_t version, writes_sent, writes_committed;
    bool is_dirty;
    struct stele_routed_calls store_calls;

    /* share_start.c */
    int64_t latest_offset; /* the end of the log when the group first tried to start; -1: unknown */
    int64_t stable_offset; /* the last stable offset at that time, if `latest_offset` is known */
    int64_t start_began_ms;
    int64_t awaited_config_offset; /* -1: it does not wait for metadata */
    bool is_listing;
    int64_t list_resets;
    struct stele_list_op list;

    /* share_read.c */
    struct stele_read_op read;
    struct stele_fetch_watch *watch;
    bool is_reading;
    int64_t read_resets, read_offset;
    bool is_watching;       /* the partition has not changed since the last read began */
    int64_t dry_offset;     /* while it is watching, there is nothing to read from here on */
    int64_t poll_ms;        /* when to try there again all the same; INT64_MAX: never */
    int64_t record_bytes;   /* the average in the last delivery; 0: unknown */
    int64_t doubted_offset; /* of a corrupt batch, for the next read to report; -1: none */
    struct share_record_map map;
    struct share_mapper *mapper; /* the shard's */
    bool awaits_mapper;          /* the last read needed it, and it was busy */

    struct share_letters *letters; /* NULL: none are being written */

    struct stele_partition_key key; /* with the group id after it, the key of the table */
    char group_id[];
};

static inline struct stele_share_op *share_op_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_share_op, link);
}

static inline bool share_is_loaded(const struct share_partition *partition)
{
    return partition->state == SHARE_VERIFYING || partition->state == SHARE_ACTIVE;
}

static inline bool share_is_mapping(const struct share_partition *partition)
{
    return partition->mapper->partition == partition;
}

/* share_partition.c */

void stele_share_turn_soon(struct share_partition *partition);
void stele_share_refresh_config(struct share_partition *partition);
/** Starts a job that unpacks a batch. A node runs one at a time, which leaves memory and threads to other work. */
void stele_share_start_job(struct share_partition *partition, struct stele_job *job);
/** Sends the operation home, after it has left if it was to. */
void stele_share_finish(struct stele_share_op *op);
void stele_share_note_tried(struct stele_share_op *op);
/** It waits for records no longer, and goes home when its write is committed. */
void stele_share_end_take(struct stele_share_op *op);
/** Gives the operation's fetch this error, and takes its records away. */
void stele_share_refuse(struct stele_share_op *op, enum stele_err err, const char *message);
/** Drops the window, and ends all operations with the error. */
void stele_share_reset(struct share_partition *partition, enum stele_err err, const char *message);
/** False: the node does not lead, or leads in another epoch than the window's, which has been reset. */
bool stele_share_check_leader(struct share_partition *partition);

/* share_turn.c */

/** Whether a window on the shard has more than its first capacity. Visits the shard's share partitions. */
bool stele_share_has_large_window(const struct stele_shard *shard);

/* share_store.c */

/** A group without an offset begins at `start_offset`, or with -1 goes to stele_share_start. */
void stele_share_load(struct share_partition *partition, int64_t start_offset);
/** Of a loaded window, while no other write is in flight. */
void stele_share_store(struct share_partition *partition);

/* share_start.c */

/** Chooses the group's first offset, and loads the window with it. */
void stele_share_start(struct share_partition *partition);
/** Whether takers should stop waiting for that. */
bool stele_share_start_is_slow(const struct share_partition *partition);
/** Starts what is due. Returns when to call it again, monotonic; INT64_MAX: at the next turn. */
int64_t stele_share_start_advance(struct share_partition *partition);

/* share_read.c */

/** Whether a read might find records for a taker. */
bool stele_share_may_read(const struct share_partition *partition);
/** Moves `poll_ms` on if a read would only unpack the same batch again, and then find the mapper busy. */
void stele_share_postpone_poll(struct share_partition *partition, int64_t now_ms);
/** Verifies the window, or acquires for the first taker. */
void stele_share_read(struct share_partition *partition);
/** An ordinary read of the partition, in the window's leader epoch. The caller submits it. */
struct stele_read_op stele_share_read_op(struct share_partition *partition, int64_t offset, size_t max_bytes,
                                         void (*done)(struct stele_op *op));
/** Copies what a read has found. Errors: NO_MEMORY, KAFKA_STORAGE_ERROR. */
STELE_MUST_CHECK enum stele_err stele_share_read_copy(const struct stele_read_op *read, struct stele_buf **out_bytes);
/** What to tell of a failed read besides its error; "": nothing. */
const char *stele_share_read_failure(const struct stele_read_op *read);
/** Gives back what a read holds. A zeroed one is fine. */
void stele_share_read_release(struct stele_mem *mem, struct stele_read_op *read);

/* share_letters.c */

/** Just before a write: chooses archiving records, whose letters follow when that write is committed. */
void stele_share_letters_choose(struct share_partition *partition);
/** Starts what is due. Returns when to call it again, monotonic; INT64_MAX: at the next turn. */
int64_t stele_share_letters_advance(struct share_partition *partition);
/** The partition's watch has fired. Returns whether letters have waited for that. */
bool stele_share_letters_wake(struct share_partition *partition);
/** Whether letters are under way that have not failed. */
bool stele_share_letters_are_busy(const struct share_partition *partition);
/** Sets why the last attempt failed, if it did. False: no memory. */
bool stele_share_letters_report(const struct share_partition *partition, struct stele_share_progress *progress,
                                struct stele_arena *arena);
/** Only if they are not busy, or when the node is freed. */
void stele_share_letters_free(struct share_partition *partition);

#endif
