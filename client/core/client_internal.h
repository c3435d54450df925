/* The inside of libstele: a client over an env and a net, which the host (or a simulator) hands it. */
#ifndef STELE_CLIENT_CLIENT_INTERNAL_H
#define STELE_CLIENT_CLIENT_INTERNAL_H

#include "base/address.h"
#include "base/env.h"
#include "base/settings.h"
#include "client/stele.h"
#include "proto/link.h"
#include "proto/sasl.h"

#include <stdatomic.h>

struct stele_client_driver;
struct stele_token_source;

/** What a driver with threads adds (client/core/calls.h). All but `lock`, `stop` and `wake` need the lock. */
struct stele_client_threads {
    /* Takes the lock, unless this thread holds it, and returns the thread's id. With `claims`, the first call after a
     * fork decides which process keeps the client. */
    uintptr_t (*lock)(struct stele_client_driver *driver, bool claims);
    void (*unlock)(struct stele_client_driver *driver);
    void (*claim_transactions)(struct stele_client_driver *driver);
    bool (*start)(struct stele_client_driver *driver);      /* the I/O thread, if it does not run. False: it cannot */
    void (*stop)(struct stele_client_driver *driver);       /* before the client is freed */
    void (*interrupt)(struct stele_client_driver *driver);  /* wakes the thread that waits for the sockets */
    void (*review)(struct stele_client_driver *driver);     /* the same, if there is news or it has more to do */
    void (*announce)(struct stele_client_driver *driver);   /* wakes every other call that waits */
    void (*await_news)(struct stele_client_driver *driver); /* sleeps, unlocked, until `announce` at the latest */
    void (*wake)(struct stele_client_driver *driver);       /* like `announce`, but safe in a signal handler */
};

/** Waits until something happened or until_ms (monotonic) passed, and runs the net's handlers. Owned by the client. */
struct stele_client_driver {
    void (*wait)(struct stele_client_driver *driver, int64_t until_ms);
    void (*free)(struct stele_client_driver *driver);
    /* Writes what is queued, without running handlers. May be NULL. */
    void (*flush)(struct stele_client_driver *driver);
    const struct stele_client_threads *threads; /* NULL: one thread uses the client, and it has no I/O thread */
    /* As stele_password_read_file (host/system/password_file.h). May be NULL. */
    enum stele_err (*read_password)(const char *path, char *out_password, struct stele_error *error);
    /* The source of the client's OAuth tokens, which the driver owns. `path` is "" or a token file, and is borrowed.
     * Errors: INVALID_CONFIG, NO_MEMORY. May be NULL. */
    enum stele_err (*open_tokens)(struct stele_client_driver *driver, const char *path,
                                  struct stele_token_source **out_tokens, struct stele_error *error);
    /* Tells the program's user of a likely mistake. May be NULL. */
    void (*warn)(const char *text);
    struct stele_env *env;
    struct stele_net *net;
};

/** The constructor behind stele_client_new; the driver is the client's on success. */
STELE_MUST_CHECK enum stele_err stele_client__new(struct stele_client_driver *driver, const char *bootstrap,
                                                  const struct stele_setting *settings,
                                                  struct stele_client **out_client, struct stele_error *error);

/* What a connection is for: looking comes as an admin, whom a node answers before it is ready. Besides, every consumer
 * has its own: a node answers a parked fetch at once when another request comes behind it, and a fetch delays no
 * produce. */
enum stele_purpose { STELE_FOR_CONTROL, STELE_FOR_PRODUCE, STELE_FOR_LOOKING, STELE_PURPOSE_COUNT };

/** Where requests go; its connections are made when there is something to say. */
struct stele_client_node {
    struct stele_list link; /* in its client's */
    struct stele_client *client;
    int32_t node_id; /* -1: whoever answers at the bootstrap addresses, or in a cluster at any other */
    char address[STELE_ADDRESS_BYTES];
    struct stele_link links[STELE_PURPOSE_COUNT];
    int64_t silent_until_ms; /* a metadata request timed out: other nodes are preferred until then */
    bool is_absent;          /* fenced or removed: from stele_client__take_all_nodes, until a response names it */
};

/** What a producer or consumer is to its client. Only `tick` and `deadline` are required. */
struct stele_client_part {
    struct stele_list link;
    void (*tick)(struct stele_client_part *part, int64_t now_ms);
    /* When `tick` has something to do. Nothing else makes a sleeping thread tick, and a deadline that a tick does not
     * clear makes it spin. */
    int64_t (*deadline)(const struct stele_client_part *part);
    /* When the application must make a call, such as `next`; for its own event loop. */
    int64_t (*call_deadline)(const struct stele_client_part *part);
    /* The connection to that node for produces is gone; of producers alone. */
    void (*cut_off)(struct stele_client_part *part, const struct stele_client_node *node);
    /* Runs the callbacks that were queued when it began, each between stele_client__suspend and resume, and returns
     * their number. See stele_client__post. */
    int (*dispatch)(struct stele_client_part *part);
    /* Another process keeps the client after a fork. Cancel every request that changes something, and give up producer
     * ids, sessions and acquired records. The rules of a turn apply. */
    void (*forked)(struct stele_client_part *part);
    /* Ends the lingering of its records. True: some still wait for an outcome that turns can bring. */
    bool (*hurry)(struct stele_client_part *part);
    /* After a fork, the transactional parts are claimed apart from the client. Until then they are not ticked. */
    bool is_transactional, is_unclaimed;

    struct stele_list posted_link;
    uint32_t wakes;    /* the client's, when it last took one */
    int waiting_calls; /* that still use the handle while the lock is released; it is not freed then */
    bool is_muted;     /* it is being freed, and gets no more dispatches */
};

/** The call that holds a client's lock. */
struct stele_client_holder {
    uintptr_t thread;
    int depth;
    uint32_t wakes;     /* the client's, when the call began */
    bool is_background; /* it is the I/O thread */
};

/** The state of events.c. */
struct client_events {
    struct stele_client_part part; /* in no list of parts */
    struct client_listeners {
        void (*on_error)(void *arg, const struct stele_client_error *error);
        void (*on_log)(void *arg, const struct stele_client_log *line);
        void *error_arg, *log_arg;
        int log_level;
    } listeners;
    struct stele_list queue;
    int count;
    struct reported_error {
        uint32_t address_hash;
        enum stele_err err;
        int64_t quiet_until_ms;
    } reported[64];
    struct stele_client_stats statistics;
};

struct stele_client {
    struct stele_client_driver *driver;
    struct stele_env *env;
    struct stele_settings *settings;
    char *bootstrap;
    struct stele_credentials *credentials; /* NULL: no SASL */
    struct stele_link_group group;         /* of all its links */
    struct stele_client_node any;
    struct stele_list nodes; /* of struct stele_client_node, that were named (nodes.h) */
    int32_t node_count;
    uint32_t node_turn;
    bool was_bootstrap_turn;
    bool is_cluster;                        /* more than one was, or is among the bootstrap addresses */
    struct stele_list producers, consumers; /* of struct stele_client_part; transactors are among the consumers */
    uint64_t order; /* grows with each begin of a transaction and each loss of partitions, to order them */

    struct stele_link_client links;
    struct client_events events;
    struct {
        struct fetched_token *fetched; /* NULL: none */
        bool is_wanted, is_fetching;
    } token; /* client_token.c */

    /* See calls.h. */
    struct stele_client_holder holder;
    struct stele_list suspensions;        /* of struct stele_client_suspension */
    struct stele_list posted;             /* parts with queued callbacks */
    struct stele_client_part *dispatched; /* whose callbacks are running; NULL: none */
    uintptr_t dispatcher;                 /* on this thread */
    int64_t turned_ms;                    /* of the last turn */
    int64_t watched_until_ms;             /* when the watching thread wakes; INT64_MIN: none sleeps */
    _Atomic uint32_t wakes;               /* calls of stele_client_wake */
    bool is_watched;                      /* a thread waits for the sockets */
    bool has_news; /* for the application: calls that wait check their conditions, and the next poll does not sleep */
    bool is_unusable; /* this process forked from one in which another thread was in a call */
};

/* turn.c */

/** When the next turn is due (monotonic ms); INT64_MAX: never. 0 if something waits to be written. */
int64_t stele_client__turn_deadline(struct stele_client *client);
/** The same for an application's own loop, which must also run callbacks and call `next` in time. */
int64_t stele_client__deadline(struct stele_client *client);
/** After a pause without turns, reads what has arrived; call it before queueing a request outside of a turn. It runs
 * response handlers, but keeps the lock. Returns the monotonic time. */
int64_t stele_client__catch_up(struct stele_client *client);

/* fork.c */

/** Another process keeps the client after a fork. The driver then closes all connections. Unclaimed parts stay so. */
void stele_client__lose_to_fork(struct stele_client *client);
/** Marks the transactional parts as unclaimed. False: there are none. */
bool stele_client__unclaim_transactions(struct stele_client *client);
/** This process keeps the unclaimed parts, or another does. */
void stele_client__settle_transactions(struct stele_client *client, bool keeps);
/** Calls `hurry` of the parts that are not transactional. True: one has records that wait. */
bool stele_client__hurry(struct stele_client *client);

/* group_member.c */

/** Whether a consumer of this client is subscribed, or is still leaving its group. */
bool stele_client__has_members(const struct stele_client *client);

/** Queues a request; `call->done` is called exactly once, from poll, unless cancelled. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_client__call(struct stele_client_node *node, enum stele_purpose purpose,
                                                   struct stele_call *call, struct stele_request *request,
                                                   struct stele_buf *records);
/** Forgets a call: `done` is not called any more. A sent one closes its connection, since its answer would come. */
void stele_client__cancel(struct stele_client_node *node, enum stele_purpose purpose, struct stele_call *call);
/** Gives it up at `until_ms`, if that is sooner. */
void stele_client__give_up_at(struct stele_client_node *node, enum stele_purpose purpose, struct stele_call *call,
                              int64_t until_ms);
/** The node of that id; NULL: none that was named. */
struct stele_client_node *stele_client__node(const struct stele_client *client, int32_t node_id);
void stele_client__tick_nodes(struct stele_client *client, int64_t now_ms);
int64_t stele_client__nodes_deadline(struct stele_client *client);
int64_t stele_client__now_ms(const struct stele_client *client);
struct stele_result stele_client__result(enum stele_err err, const char *text);
struct stele_leaders;
/** Id, partitions and leaders of a topic, asking a node. Polls. */
STELE_MUST_CHECK enum stele_err stele_client__topic(struct stele_client *client, const char *topic,
                                                    struct stele_leaders *leaders, struct stele_error *error);
/** The same for a producer or consumer: with allow.auto.create.topics a topic that is missing is made. */
STELE_MUST_CHECK enum stele_err stele_client__topic_to_use(struct stele_client *client, const char *topic,
                                                           struct stele_leaders *leaders, struct stele_error *error);
/** All at their defaults; NULL without memory. */
const struct stele_setting_row *stele_client__setting_rows(int *out_count);
/** The last value of bootstrap.servers in `settings`, or "". */
const char *stele_client__bootstrap_setting(const struct stele_setting *settings);
/** Errors: INVALID_CONFIG if that value has other addresses than the client, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_client__check_bootstrap(const struct stele_client *client,
                                                              const struct stele_setting *settings,
                                                              struct stele_error *error);
STELE_MUST_CHECK struct stele_settings *stele_client__settings_new(struct stele_mem *mem);
STELE_MUST_CHECK enum stele_err stele_client__set_all(struct stele_settings *set, const struct stele_setting *settings,
                                                      struct stele_error *error);
/** A settings set of the client's table with the client's values and `settings` laid over. */
STELE_MUST_CHECK enum stele_err stele_client__settings(struct stele_client *client,
                                                       const struct stele_setting *settings,
                                                       struct stele_settings **out, struct stele_error *error);

/* client_sasl.c */

#define STELE_PASSWORD_SETTING "sasl.password" /* stele_client__set_all skips it */
/** Sets `credentials` from the client's settings and the password among `settings`. Call forget after a failure too.
 * Errors: INVALID_CONFIG, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_client__take_credentials(struct stele_client *client,
                                                               const struct stele_setting *settings,
                                                               struct stele_error *error);
/** The token file that the settings name, also as Java's file: URL; borrowed from them. "": none. */
const char *stele_client__token_file(const struct stele_settings *settings);
/** Whether `settings` give a password other than the client's. */
bool stele_client__is_other_password(const struct stele_client *client, const struct stele_setting *settings);
void stele_client__forget_credentials(struct stele_client *client);

/** The one place that decides on a retry: by the error's class only. */
bool stele_client__may_retry(enum stele_err err);
/** Whether to try again after `err`, and then when: retry.backoff.ms, doubled with every attempt up to
 * retry.backoff.max.ms, 20 % more or less by chance. */
bool stele_client__retry(struct stele_client *client, struct stele_backoff *backoff, enum stele_err err);
/** The same when it was decided already. */
void stele_client__wait_before_retry(struct stele_client *client, struct stele_backoff *backoff);
/** The code for `err` and a formatted text. */
struct stele_result stele_client__failure(enum stele_err err, const char *format, ...) STELE_PRINTF(2, 3);

/** The isolation.level of `settings`. */
enum stele_isolation stele_client__isolation(const struct stele_settings *settings);
/** stele_offset_at with this isolation level (admin_offsets.c). */
struct stele_result stele_client__offset_at(struct stele_client *client, const char *topic, int32_t partition,
                                            int64_t time_ms, enum stele_isolation isolation, int64_t *out_offset);

/** Checks offsets that are to be committed (admin_groups.c). Errors: INVALID_ARGUMENT. */
struct stele_result stele_client__check_offsets(const struct stele_topic_offset *offsets, size_t count);

/** Kafka's murmur2 of a key and the partition it gives. */
uint32_t stele_murmur2(const void *bytes, size_t count);
int32_t stele_partition_of_key(const void *key, size_t bytes, int32_t partitions);

/** The text of an error that came without a message. `right` is what the request needs on its topic. */
#define STELE_CLIENT_ERR_TEXT(err, right)                                                                              \
    ((err) == STELE_TOPIC_AUTHORIZATION_FAILED ? "not authorized: this user needs " right                              \
                                                 " on the topic; see stele acl explain"                                \
                                               : stele_err_text(err))

#endif
