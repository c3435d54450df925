/* The inside of libstele's real driver, shared by client_host.c (creation), client_wait.c (the lock and waiting),
 * client_thread.c (the I/O thread), client_process.c (fork and exit) and client_fd.c (the application's own loop).
 *
 * Invariants
 *  1. `mutex` guards everything here and in the client, except the atomics.
 *  2. At most one thread is the *watcher*, which sleeps in poll(2) on the loop's descriptors. While a caller is, other
 *     callers only write, and sleep on `generation`. A caller takes the role from the I/O thread at once.
 *  3. Between a fork and the claim, no process reads or writes the client's sockets. */
#ifndef STELE_HOST_HOST_DRIVER_H
#define STELE_HOST_HOST_DRIVER_H

#include "client/core/calls.h"
#include "host/client/tokens.h"
#include "host/net/tcp.h"
#include "host/system/loop.h"

#include <poll.h>
#include <pthread.h>

/** If not all descriptors can be waited for, they are checked this often. */
enum { STELE_SHORT_WAIT_MS = 10 };

struct poll_set {
    struct pollfd *at;
    size_t count, room;
};

struct io_thread {
    enum { THREAD_NONE, THREAD_RUNNING, THREAD_LEFT_IN_PARENT } state;
    pthread_t id;
    int bell_fd; /* an eventfd that ends its sleep; -1 until it first starts */
    struct poll_set polled;
    _Atomic bool is_stopping;
    _Atomic bool is_parked; /* it sleeps until the caller that watches has woken */
    /* When a caller last made a turn (monotonic); negative while one watches. */
    _Atomic int64_t caller_ms;
};

/** Which process keeps something after a fork: the one that raises `*round` from `seen`. */
struct fork_race {
    _Atomic uint64_t *round; /* shared memory; NULL: not mapped, and this process loses */
    uint64_t seen;
    pid_t parent; /* that had it before */
    bool is_open; /* the process has forked, and has not tried to claim since */
};

struct fork_claim {
    struct stele_list link; /* among the clients of the process */
    struct fork_race client, transactions;
    bool is_inherited;  /* the loop's own descriptors are still shared with the parent */
    bool is_exiting;    /* exit has begun, so the I/O thread makes no more turns */
    int children_fd[2]; /* a pipe: children hold its writing end until they exit, exec or free. -1: none */
};

struct host_driver {
    struct stele_client_driver driver;
    struct stele_client *client;
    struct stele_mem mem;
    struct stele_loop *loop;
    struct stele_tcp *tcp;
    struct stele_tls *tls, *own_tls; /* in use, and made from the properties; NULL: plaintext */
    struct stele_tokens tokens;      /* all zero without OAUTHBEARER */

    pthread_mutex_t mutex;
    _Atomic uintptr_t owner; /* the thread that holds it; 0: none */
    enum watcher { WATCHER_NONE, WATCHER_CALLER, WATCHER_THREAD } watcher;
    struct poll_set polled;      /* of a caller that watches */
    uint64_t watched_changes;    /* stele_tcp_changes when the watcher fell asleep */
    _Atomic uint32_t generation; /* a futex */
    bool has_followers;          /* a caller may sleep on its present value */
    unsigned signals;            /* STELE_SIGNAL_ bits: who is woken once the mutex is free */

    struct io_thread thread;
    struct fork_claim claim;

    int outer_fd;                       /* stele_client_fd: an epoll set; -1 until it is requested */
    _Atomic int news_fd;                /* an eventfd in that set; -1 without it */
    _Atomic bool is_news_set;           /* it is readable; a wake-up can make it so without this */
    uintptr_t outer_thread;             /* that called stele_client_wait_ms last */
    struct poll_set outer, spare_outer; /* what else is in the set, and memory for its next content */
};

enum { STELE_SIGNAL_WATCHER = 1, STELE_SIGNAL_THREAD = 2, STELE_SIGNAL_FOLLOWERS = 4 };

static inline struct host_driver *stele_host__driver(struct stele_client_driver *handle)
{
    return STELE_CONTAINER_OF(handle, struct host_driver, driver);
}

/* client_wait.c. Those that take a `handle` implement the driver's operations of the same name. */

/** `until_ms` is INT64_MIN for WATCHER_NONE. */
void stele_host__set_watcher(struct host_driver *driver, enum watcher who, int64_t until_ms);
/** Takes the mutex, unless this thread holds it. Returns the thread's id. */
static inline uintptr_t stele_host__acquire(struct host_driver *driver)
{
    const uintptr_t self = (uintptr_t)pthread_self();
    if (atomic_load_explicit(&driver->owner, memory_order_relaxed) != self) {
        pthread_mutex_lock(&driver->mutex);
        atomic_store_explicit(&driver->owner, self, memory_order_relaxed);
    }
    return self;
}
void stele_host__unlock(struct stele_client_driver *handle);
void stele_host__wait(struct stele_client_driver *handle, int64_t until_ms);
void stele_host__interrupt(struct stele_client_driver *handle);
void stele_host__review(struct stele_client_driver *handle);
void stele_host__announce(struct stele_client_driver *handle);
void stele_host__await_news(struct stele_client_driver *handle);
void stele_host__wake(struct stele_client_driver *handle);
/** Sleeps, unlocked, as the watcher `who`, until a descriptor is ready, `until_ms` has come or it is interrupted. */
void stele_host__watch(struct host_driver *driver, enum watcher who, int64_t until_ms);
/** Takes the role of the watcher from the I/O thread, if that has it. */
void stele_host__relieve_thread(struct host_driver *driver);
/** Makes stele_client_fd readable until the next poll. Safe in a signal handler. */
void stele_host__signal_outer(struct host_driver *driver);
/** Undoes that. False: it was not signalled. */
bool stele_host__take_outer_signal(struct host_driver *driver);
/** Fills `set` with what the loop waits for, after `first_fd` unless that is -1. False: memory ran out. */
bool stele_host__collect(struct host_driver *driver, int first_fd, struct poll_set *set);

/* client_thread.c */

bool stele_host__start(struct stele_client_driver *handle);
/** Joins the thread. Call it unlocked. */
void stele_host__stop(struct host_driver *driver);

/* client_process.c */

/** From now on, fork and exit take care of this client. */
void stele_host__register(struct host_driver *driver);
/** Call it unlocked. It may be repeated. */
void stele_host__unregister(struct host_driver *driver);
/** Finishes what a fork left open. Without `claims` it only makes closing descriptors safe. */
void stele_host__after_fork(struct host_driver *driver, bool claims);
void stele_host__claim_transactions(struct stele_client_driver *handle);
/** Whether every child that could claim the client has exited, called exec or freed it. */
bool stele_host__are_children_gone(const struct host_driver *driver);
void stele_host__claim_deinit(struct fork_claim *claim);

/* client_fd.c */

/** Removes the loop's descriptors from stele_client_fd, until the next stele_client_wait_ms. */
void stele_host__clear_outer(struct host_driver *driver);
/** In a forked child: replaces stele_client_fd by an empty set of its own, under the same number. */
void stele_host__renew_outer(struct host_driver *driver);

#endif
