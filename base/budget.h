/* A budget for each kind of memory that clients can make a node hold. A kind's use is the sum of its memory tags.
 *
 * Stored kinds draw on one pool, which is 74 % of the limit. Each is guaranteed its share, and borrows from the rest of
 * the pool, the common part. A kind may borrow seven eighths of what the others have left of that. So the kind that is
 * furthest above its share is refused first, and the budgets together never exceed the pool. A budget that is set
 * explicitly is fixed instead, and what it holds above its share counts as borrowed.
 *
 * A budget never fails an allocation. The code that admits a new entry checks it, and then evicts or refuses. A replica
 * or a loading coordinator does not check it before it accepts what a leader has committed.
 *
 * Thread safety: every function may be called from any thread. */
#ifndef STELE_BASE_BUDGET_H
#define STELE_BASE_BUDGET_H

#include "base/types.h"

#include <stdatomic.h>
#include <stdbool.h>

enum stele_budget_kind {
#define STELE_BUDGET(name, text, role, percent, tags, effect) STELE_BUDGET_##name,
#include "base/budget.def"
#undef STELE_BUDGET
    STELE_BUDGET_COUNT
};

enum stele_budget_role {
    STELE_BUDGET_FIXED,   /* outside the pool; its share is its budget */
    STELE_BUDGET_ELASTIC, /* the same, but it shrinks to a third as stored memory crowds out requests */
    STELE_BUDGET_STORED,  /* in the pool; it keeps what it has borrowed */
    STELE_BUDGET_LEDGER,  /* the same, and the end of its budget is a reserve for clients that hold little */
    STELE_BUDGET_CACHE    /* in the pool; it evicts what it has not pinned when other kinds grow */
};

/** What a node did because a budget was used up. */
enum stele_budget_action { STELE_BUDGET_EVICTED, STELE_BUDGET_REFUSED, STELE_BUDGET_PAUSED, STELE_BUDGET_ACTIONS };

enum {
    STELE_BUDGET_CLIENT_BYTES = 128, /* of a client's description, with its terminator */
    STELE_BUDGET_CLIENTS = 4,        /* remembered for each kind */
    STELE_BUDGET_ERROR_BYTES = 256,
    STELE_BUDGET_RESERVE_PERCENT = 30, /* of a LEDGER's scale */
    STELE_BUDGET_RECENT_MS = 300000    /* for so long after an action, a kind counts as under pressure */
};

struct stele_budget_client {
    char text[STELE_BUDGET_CLIENT_BYTES]; /* printable */
    int64_t count;                        /* of actions, approximately; 0: the slot is empty */
    int64_t last_ms;                      /* monotonic */
};

/** A member of struct stele_mem. All zeros means no budget. */
struct stele_budget {
    _Atomic int64_t fixed_bytes;    /* as set explicitly; 0: it follows from whole_bytes */
    _Atomic int64_t whole_bytes;    /* of which the shares are parts */
    _Atomic int64_t pinned_bytes;   /* see stele_budget_pin */
    _Atomic int64_t admitted_bytes; /* the claim after the last admission that left the reserve free */
    _Atomic int64_t actions[STELE_BUDGET_ACTIONS];
    _Atomic bool is_locked; /* guards the fields below */
    int64_t log_due_ms, unlogged;
    struct stele_budget_client clients[STELE_BUDGET_CLIENTS];
};

struct stele_env;
struct stele_mem;

/** Such as "producers". */
const char *stele_budget_name(enum stele_budget_kind kind);

/** Such as "new committed offsets are refused". */
const char *stele_budget_effect(enum stele_budget_kind kind);

enum stele_budget_role stele_budget_role_of(enum stele_budget_kind kind);

/** Fixes a budget at `bytes`, or, if that is 0, derives it from `whole_bytes`. With both 0 there is none. */
void stele_budget_set(struct stele_mem *mem, enum stele_budget_kind kind, int64_t bytes, int64_t whole_bytes);

/** The most that the kind may hold now, in bytes; 0: there is no budget. It changes with what other kinds hold. */
int64_t stele_budget_limit(const struct stele_mem *mem, enum stele_budget_kind kind);

/** The size in bytes from which a kind derives its reserves and overdrafts, which does not change with the load: an
 * explicit budget, or else twice the share. 0: there is no budget. */
int64_t stele_budget_scale(const struct stele_mem *mem, enum stele_budget_kind kind);

/** The part of the budget that only clients which hold little may use, in bytes. 0 unless the kind is a LEDGER. */
int64_t stele_budget_reserve(const struct stele_mem *mem, enum stele_budget_kind kind);

/** Adds to the bytes that a kind has promised, whether they are allocated or not. `bytes` may be negative. */
void stele_budget_pin(struct stele_mem *mem, enum stele_budget_kind kind, int64_t bytes);

/** What the kind cannot give back, in bytes: what a CACHE has pinned, otherwise the larger of that and its use. */
int64_t stele_budget_claim(const struct stele_mem *mem, enum stele_budget_kind kind);

/** The claim, in percent of where the first client is refused. 0 without a budget. */
int64_t stele_budget_fill_percent(const struct stele_mem *mem, enum stele_budget_kind kind);

/** The bytes that the whole node holds of this kind. */
int64_t stele_budget_used(const struct stele_mem *mem, enum stele_budget_kind kind);

/** Whether the kind stays within its budget with `more_bytes` more. */
bool stele_budget_has_room(const struct stele_mem *mem, enum stele_budget_kind kind, int64_t more_bytes);

/** Whether a LEDGER may claim `more_bytes` more and leave `headroom_bytes` of its reserve. The reserve that it had at
 * its last ordinary admission stays, even if other kinds have exceeded their budgets since. */
bool stele_budget_admits(struct stele_mem *mem, enum stele_budget_kind kind, int64_t more_bytes,
                         int64_t headroom_bytes);

/** Counts `count` actions, remembers the client that caused them, and logs a warning at most every 10 s for each kind.
 * `client` comes from stele_server_call_client, or names a topic or group; it is copied and may hold any bytes. NULL:
 * unknown. */
void stele_budget_note(struct stele_env *env, enum stele_budget_kind kind, enum stele_budget_action action,
                       int64_t count, const char *client);

/** Copies the clients that caused an action in the last STELE_BUDGET_RECENT_MS, the most frequent first. Returns how
 * many there are. */
int stele_budget_clients(struct stele_env *env, enum stele_budget_kind kind,
                         struct stele_budget_client out[STELE_BUDGET_CLIENTS]);

/** Writes the message for a refused client, which names the budget and the settings that raise it. Returns `out`. */
const char *stele_budget_error(const struct stele_mem *mem, enum stele_budget_kind kind,
                               char out[STELE_BUDGET_ERROR_BYTES]);

#endif
