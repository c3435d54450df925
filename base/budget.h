/* A budget for each kind of memory that clients can make a node hold. A kind's use is the sum of its memory tags.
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
#define STELE_BUDGET(name, text, percent, tags) STELE_BUDGET_##name,
#include "base/budget.def"
#undef STELE_BUDGET
    STELE_BUDGET_COUNT
};

/** What a node did because a budget was used up. */
enum stele_budget_action { STELE_BUDGET_EVICTED, STELE_BUDGET_REFUSED, STELE_BUDGET_PAUSED, STELE_BUDGET_ACTIONS };

enum {
    STELE_BUDGET_CLIENT_BYTES = 128, /* of a client's description, with its terminator */
    STELE_BUDGET_CLIENTS = 4,        /* remembered for each kind */
    STELE_BUDGET_ERROR_BYTES = 256,
    STELE_BUDGET_RECENT_MS = 300000 /* for so long after an action, a kind counts as under pressure */
};

struct stele_budget_client {
    char text[STELE_BUDGET_CLIENT_BYTES]; /* printable */
    int64_t count;                        /* of actions, approximately; 0: the slot is empty */
    int64_t last_ms;                      /* monotonic */
};

/** A member of struct stele_mem. All zeros means no budget. */
struct stele_budget {
    _Atomic int64_t limit_bytes; /* 0: none */
    _Atomic int64_t actions[STELE_BUDGET_ACTIONS];
    _Atomic bool is_locked; /* guards the fields below */
    int64_t log_due_ms, unlogged;
    struct stele_budget_client clients[STELE_BUDGET_CLIENTS];
};

struct stele_env;
struct stele_mem;

/** Such as "producers". */
const char *stele_budget_name(enum stele_budget_kind kind);

/** Sets a budget to `bytes`, or, if that is 0, to the kind's share of `whole_bytes`. With both 0 there is none. */
void stele_budget_set(struct stele_mem *mem, enum stele_budget_kind kind, int64_t bytes, int64_t whole_bytes);

/** The budget in bytes; 0: none. */
int64_t stele_budget_limit(const struct stele_mem *mem, enum stele_budget_kind kind);

/** The bytes that the whole node holds of this kind. */
int64_t stele_budget_used(const struct stele_mem *mem, enum stele_budget_kind kind);

/** Whether the kind stays within its budget with `more_bytes` more. */
bool stele_budget_has_room(const struct stele_mem *mem, enum stele_budget_kind kind, int64_t more_bytes);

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
