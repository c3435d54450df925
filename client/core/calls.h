/* How the application's calls share a client with each other and with its I/O thread (docs/dev/client.md).
 *
 * One lock guards a client and all of its handles. A *turn* reads and writes sockets, and runs response handlers and
 * the parts' ticks. A *dispatch* runs the application's callbacks.
 *
 * Invariants
 *  1. Any thread may make a turn, at any time at which the lock is free. So a turn never calls the application, moves a
 *     position, invalidates what `next` returned, or releases the lock.
 *  2. Only the application's calls dispatch: one thread at a time, unlocked, and never inside another dispatch.
 *  3. The lock is released only by the functions here that say so. */
#ifndef STELE_CLIENT_CALLS_H
#define STELE_CLIENT_CALLS_H

#include "client/core/client_internal.h"

/* Entering (calls.c) */

/** The first statement of every call from outside of the library. It holds the client's lock until the function
 * returns, and may be nested. If the client is NULL or unusable after a fork, the function returns an error. On return,
 * the thread that waits for the sockets is woken if the client's deadline or sockets have changed. */
#define STELE_CALL(client) STELE_CALL_OR(client, stele_client__refusal(client))
/** The same in a function that returns `refused`, which is empty for void. */
#define STELE_CALL_OR(client, refused) STELE_CALL_WITH(stele_client__enter(client), stele_client__leave, refused)
/** The same in a constructor, which sets *result unless that is NULL. */
#define STELE_CALL_NEW(client, result)                                                                                 \
    STELE_CALL_OR(client, stele_client__no_handle(stele_client__refusal(client), result))
/** For getters and calls per record: it computes no deadline on return. Announce new work with stele_client__due. */
#define STELE_QUICK_CALL_OR(client, refused)                                                                           \
    STELE_CALL_WITH(stele_client__enter(client), stele_client__leave_quickly, refused)
#define STELE_QUICK_CALL(client) STELE_QUICK_CALL_OR(client, stele_client__refusal(client))
/** For a function that frees `part`'s handle. It does not claim a forked client, so the function must not poll or
 * write. It waits for a callback of the part on another thread, and discards the queued ones. If a call or callback
 * further up the stack still uses the part, it warns and returns. */
#define STELE_CALL_FREE(client, part) STELE_CALL_WITH(stele_client__enter_to_free(client, part), stele_client__leave, )
#define STELE_CALL_WITH(enter, leave, refused)                                                                         \
    struct stele_client *entered_ __attribute__((cleanup(leave))) = (enter);                                           \
    if (entered_ == NULL)                                                                                              \
    return refused /* NOLINT(bugprone-macro-parentheses): it can be empty */

/** The client of a handle that may be NULL. */
#define STELE_CLIENT_OF(handle) ((handle) != NULL ? (handle)->client : NULL)
/** Returns INVALID_ARGUMENT, with the names of the function and the argument, if the argument is NULL. */
#define STELE_REQUIRE(argument)                                                                                        \
    if ((argument) == NULL)                                                                                            \
    return stele_client__null_argument(__func__, #argument)
#define STELE_REQUIRE_NEW(argument, result)                                                                            \
    if ((argument) == NULL)                                                                                            \
    return stele_client__no_handle(stele_client__null_argument(__func__, #argument), result)

/** For the macros above. False: the client is unusable, and is not locked. */
bool stele_client__lock(struct stele_client *client, bool claims);
static inline struct stele_client *stele_client__enter(struct stele_client *client)
{
    return client != NULL && stele_client__lock(client, true) ? client : NULL;
}
struct stele_client *stele_client__enter_to_free(struct stele_client *client, struct stele_client_part *part);
void stele_client__leave(struct stele_client *const *entered);
void stele_client__leave_quickly(struct stele_client *const *entered);
struct stele_result stele_client__refusal(const struct stele_client *client);
struct stele_result stele_client__null_argument(const char *function, const char *argument);
/** Stores `failure` unless `out_result` is NULL, and returns NULL. */
void *stele_client__no_handle(struct stele_result failure, struct stele_result *out_result);

/** A call that has released the lock for a while. It is on that call's stack. */
struct stele_client_suspension {
    struct stele_list link;
    struct stele_client_holder holder;
};
/** Releases the lock, however deeply it is nested, for a callback or a long computation. Not in a turn. */
void stele_client__suspend(struct stele_client *client, struct stele_client_suspension *out_suspension);
void stele_client__resume(struct stele_client *client, struct stele_client_suspension *suspension);

/** Whether this thread is inside a dispatched callback. Its waits then make turns, but dispatch nothing. */
static inline bool stele_client__is_in_callback(const struct stele_client *client)
{
    return client->dispatched != NULL && client->dispatcher == client->holder.thread;
}

/** Makes sure that a turn happens by `at_ms` (monotonic), if a thread waits for the sockets. */
static inline void stele_client__due(struct stele_client *client, int64_t at_ms)
{
    if (at_ms < client->watched_until_ms)
        client->driver->threads->interrupt(client->driver);
}

/** For the calls that use a transactional part: after a fork, decides which process keeps all such parts. */
static inline void stele_client__claim(struct stele_client *client, const struct stele_client_part *part)
{
    if (part->is_unclaimed)
        client->driver->threads->claim_transactions(client->driver);
}

/** Starts the I/O thread, unless io.thread is false or the driver has no threads. The client also works without it.
 * Returns whether it runs. */
bool stele_client__start_thread(struct stele_client *client);

/* The wake-up */

/** Whether stele_client_wake was called during this call. No wait sleeps then, so every loop around one must check
 * this, and return stele_client__woken(). */
static inline bool stele_client__is_woken(const struct stele_client *client)
{
    return atomic_load(&client->wakes) != client->holder.wakes;
}
/** For `next`, in place of is_woken, when it has no record: true once for any wake-ups since the part was added or
 * this was last true, also those between two calls. */
bool stele_client__take_wake(struct stele_client *client, struct stele_client_part *part);
#define STELE_WOKEN_TEXT "the wait was ended by stele_client_wake"
/** CANCELLED with that text. */
struct stele_result stele_client__woken(void);

/* Parts (calls.c) */

/** Appends a part, whose functions are set and whose other fields are zero, to the client's producers or consumers. */
void stele_client__add_part(struct stele_client *client, struct stele_list *parts, struct stele_client_part *part);
/** It is not ticked or dispatched any more. May be repeated. */
void stele_client__remove_part(struct stele_client_part *part);
/** Has the part's `dispatch` called by the next call that polls. May be repeated, also from that function. */
void stele_client__post(struct stele_client *client, struct stele_client_part *part);

/* Polling (turn.c) */

/** Makes a turn, which sleeps until something happens but not beyond `until_ms` (monotonic), and dispatches. It may
 * return early for no reason. Releases the lock. `part` is the handle whose call waits, or NULL. Returns the number of
 * callbacks. A caller checks its condition and calls this without releasing the lock in between; whoever changes such a
 * condition other than in a response handler or a dispatch sets `has_news`. */
int stele_client__poll(struct stele_client *client, struct stele_client_part *part, int64_t until_ms);
/** Polls until `until_ms`. False: the call was woken. */
bool stele_client__pause(struct stele_client *client, int64_t until_ms);

enum { STELE_TURN_INTERVAL_MS = 5 }; /* after this long without a turn, `next` or the I/O thread makes one */
/** Whether a `next` that has a record must first poll without waiting, to serve the rest of the client. */
static inline bool stele_client__needs_poll(const struct stele_client *client, int64_t now_ms)
{
    return (!stele_list_is_empty(&client->posted) && client->dispatched == NULL) || client->token.is_wanted ||
           (!client->is_watched && now_ms - client->turned_ms >= STELE_TURN_INTERVAL_MS);
}

/** A turn of the I/O thread, or of a simulator in its place. It does not sleep or dispatch. Returns when the next one
 * is due, unless a socket becomes ready sooner. Releases the lock only for a token callback. */
int64_t stele_client__background_turn(struct stele_client *client);

#endif
