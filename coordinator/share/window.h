/* A share group's window in one partition: the offsets from the first unfinished record to the last delivered one. Only
 * an unfinished offset has a cell. This is a pure machine. The partition's leader runs it, and the group's coordinator
 * stores it.
 *
 *   AVAILABLE -acquire-> ACQUIRED -accept, gap-------------------------------------------> FINISHED
 *       ^                   |  \---reject, or release at the delivery limit-> ARCHIVING -letter--^
 *       \----release--------/
 *
 * A lock that expires and a holder that goes away count as a release. Without dead letters there is no ARCHIVING. A
 * release with a pause leads to AVAILABLE through PAUSED.
 *
 * Invariants
 *  1. Every offset below `start_offset` is finished, and the one at it is not. None from `end_offset` on was delivered.
 *  2. A record has at most one holder, and only that holder's acknowledgement changes it.
 *  3. A finished offset is never acquired again, unless the log has lost it (stele_share_window_truncate).
 *  4. An offset is finished without a delivery only if the caller says that it has no record.
 *  5. A window has at most STELE_SHARE_LOCKS_MAX cells, which bounds its stored form.
 *
 * The stored form has no locks and no pauses: an acquired record is stored as it was before, and a paused one as
 * available. It is a format byte 0, the last epoch i32, varlongs for the failed records and the dead letters, and then
 * runs of equal offsets: a varint length and a byte with the state in its upper three bits and the delivery count
 * below. Format 1 has two more varlongs: the deleted records and the time of the last loss. No bytes at all are an
 * empty window.
 *
 * Formats 0 and 1 span at most STELE_SHARE_NARROW_SPAN offsets. A *wide* window spans more, and has format 2. That is
 * format 1, except that a length of 0 ends the runs. */
#ifndef STELE_COORDINATOR_SHARE_WINDOW_H
#define STELE_COORDINATOR_SHARE_WINDOW_H

#include "base/mem.h"
#include "proto/api.h"

enum { STELE_SHARE_LOCKS_MAX = 10000, STELE_SHARE_DELIVERIES_MAX = 31 };
/** Limits of end_offset - start_offset: what release 0.7 reads, and what a description can count. */
enum { STELE_SHARE_NARROW_SPAN = 10000, STELE_SHARE_WIDE_SPAN = INT32_MAX };
enum { STELE_FEATURE_WIDE_SHARE_WINDOWS = 9 };
/** The cells that a window may have whatever the budget. */
enum { STELE_SHARE_FIRST_CAPACITY = 128 };

/** The numbers are stored. */
enum stele_share_state {
    STELE_SHARE_AVAILABLE = 0,
    STELE_SHARE_FINISHED = 1,
    STELE_SHARE_REJECTED = 2,  /* archiving */
    STELE_SHARE_EXHAUSTED = 3, /* archiving */
    STELE_SHARE_ACQUIRED = 4,
    STELE_SHARE_PAUSED = 5,
    STELE_SHARE_STATES
};

struct stele_share_cell {
    int64_t offset;
    int64_t deadline_ms; /* monotonic; only while it is acquired or paused */
    uint32_t holder;     /* only while it is acquired */
    uint8_t state, delivery_count;
};

/** The caller may change them between calls. */
struct stele_share_rules {
    int32_t locks_max; /* of the unfinished records; at most STELE_SHARE_LOCKS_MAX */
    int32_t delivery_limit;
    bool may_renew, has_dead_letters;
    bool stores_losses; /* it may use format 1 */
    bool may_be_wide;
};

/** What has happened since the caller last zeroed it. */
struct stele_share_events {
    int64_t deliveries, retries, accepts, timeouts, failures;
    bool has_lost;    /* a record was deleted, or has failed without a dead letter */
    bool has_changed; /* in a way that should be stored */
};

/** The caller sets `mem` and `rules`, and zeroes the rest. It may read everything. */
struct stele_share_window {
    struct stele_mem *mem;
    struct stele_share_rules rules;
    struct stele_share_events events;
    int64_t start_offset, end_offset;
    int32_t last_epoch;                 /* the leader epoch of the record before end_offset; -1: unknown */
    int32_t counts[STELE_SHARE_STATES]; /* of the cells; none is FINISHED between calls */
    int64_t failed_records, dead_letters, deleted_records;
    int64_t lost_time_ms;           /* Unix time, which the caller sets after `has_lost`; 0: unknown */
    int64_t deadline_ms;            /* no lock or pause ends before it; INT64_MAX: there is none */
    struct stele_share_cell *cells; /* by offset, with the tag SHARES; beyond the first capacity only in the budget */
    int32_t cell_count, capacity;
};

/** Replaces the state. Errors: CORRUPT, NO_MEMORY; the window is then empty. */
STELE_MUST_CHECK enum stele_err stele_share_window_load(struct stele_share_window *window, int64_t start_offset,
                                                        const uint8_t *bytes, size_t count);
/** Frees the cells, and leaves an empty window at offset 0. */
void stele_share_window_clear(struct stele_share_window *window);
/** Gives back the memory of a window that has become much smaller, and all that of an empty one if the budget is short.
 */
void stele_share_window_shrink(struct stele_share_window *window);
/** At least what stele_share_window_store writes. */
size_t stele_share_window_bytes_max(const struct stele_share_window *window);
/** Returns how many bytes it wrote. */
size_t stele_share_window_store(const struct stele_share_window *window, uint8_t *out_bytes);
/** Describes a stored window without loading it. False: it is corrupt. */
STELE_MUST_CHECK bool stele_share_stored_progress(int64_t start_offset, const uint8_t *bytes, size_t count,
                                                  struct stele_share_progress *out_progress);
/** The log has lost the records after a stored window's first `kept` offsets. A wide window then ends there. In
 * another, the runs that reach beyond become available. The size stays. Returns whether anything has changed. */
bool stele_share_stored_reopen(uint8_t *bytes, size_t count, int64_t kept);
/** Leaves start_holder, start_age_ms and message empty. */
struct stele_share_progress stele_share_window_progress(const struct stele_share_window *window);

/** NULL: the offset is finished, or beyond the window. */
const struct stele_share_cell *stele_share_window_cell(const struct stele_share_window *window, int64_t offset);
/** The first offset from `offset` on that is available or beyond the window. One at or above `end`: none is below it.
 */
int64_t stele_share_window_next_open(const struct stele_share_window *window, int64_t offset, int64_t end);
/** NULL: no cell has that state. */
const struct stele_share_cell *stele_share_window_first(const struct stele_share_window *window,
                                                        enum stele_share_state state);
/** The first offset that could be acquired, which may be `end_offset`. -1: the window is full. */
int64_t stele_share_window_next(const struct stele_share_window *window);

/** One member's acquisition from consecutive batches. The caller sets the first six fields and zeroes the rest. */
struct stele_share_take {
    uint32_t holder;
    int64_t deadline_ms;
    int32_t records_left; /* falls, perhaps below 0 */
    bool is_record_limit; /* false: a batch that was begun is taken to its end */
    struct stele_acquired_records *ranges;
    size_t range_capacity;

    size_t range_count;
    bool is_over;            /* nothing more can be acquired */
    int32_t throttled_count; /* the delivery count of the often delivered records that it is limited to; 0: it is not */
};

/** Acquires what is available of the offsets from `first` to `last`, which are of one batch with that leader epoch.
 * `first` is at most `end_offset`. Returns how many. A record that has been delivered for half the limit goes out only
 * with its like, in half as many each time, and alone the last time. */
int32_t stele_share_window_acquire(struct stele_share_window *window, struct stele_share_take *take, int64_t first,
                                   int64_t last, int32_t leader_epoch);
/** Sets when the locks of records that were just acquired end. */
void stele_share_window_relock(struct stele_share_window *window, const struct stele_acquired_records *ranges,
                               size_t count, int64_t deadline_ms);
/** The offsets from `first` up to `end` have no record to deliver: finishes the available ones, as far as the window
 * may reach. `first` is at most `end_offset`. `leader_epoch` is that of the last one; -1: unknown. */
void stele_share_window_skip(struct stele_share_window *window, int64_t first, int64_t end, int32_t leader_epoch);
/** The log begins at `log_start_offset`: skips what is before that, and counts it as deleted. */
void stele_share_window_skip_deleted(struct stele_share_window *window, int64_t log_start_offset);
/** The log has other records, or none, from `offset` on. Forgets those offsets. */
void stele_share_window_truncate(struct stele_share_window *window, int64_t offset);

/** Applies all acknowledgements or none. A renewed lock ends `lock_ms` after `now_ms`. Errors, with a constant text:
 * INVALID_REQUEST, INVALID_RECORD_STATE. */
STELE_MUST_CHECK enum stele_err stele_share_window_acknowledge(struct stele_share_window *window, uint32_t holder,
                                                               const struct stele_share_ack *acks, size_t count,
                                                               int64_t now_ms, int32_t lock_ms,
                                                               const char **out_message);
bool stele_share_window_holds(const struct stele_share_window *window, uint32_t holder);
/** Releases all records of the holder. */
void stele_share_window_release(struct stele_share_window *window, uint32_t holder);
/** The same for records that the holder has not looked at: their deliveries do not count. */
void stele_share_window_take_back(struct stele_share_window *window, uint32_t holder);
/** Releases the records whose lock has ended, and makes those available whose pause has. */
void stele_share_window_expire(struct stele_share_window *window, int64_t now_ms);

static inline bool stele_share_is_archiving(const struct stele_share_cell *cell)
{
    return cell != NULL && (cell->state == STELE_SHARE_REJECTED || cell->state == STELE_SHARE_EXHAUSTED);
}
/** Finishes the record if it is archiving. */
void stele_share_window_archive(struct stele_share_window *window, int64_t offset, bool has_letter);

/** Asserts invariants 1 and 5 and the counters, in time proportional to the cells. */
void stele_share_window_check(const struct stele_share_window *window);

#endif
