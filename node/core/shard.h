/* A shard of the node: one event loop's share of the connections and partitions. Code of one shard never touches what
 * another owns; it sends a task there, and the task comes back.
 *
 * Invariants
 *  1. A shard's fields are used on its loop only; `node` and what it says to be constant may be read from any.
 *  2. Tasks sent from one shard to another arrive in the order in which they were sent. */
#ifndef STELE_NODE_SHARD_H
#define STELE_NODE_SHARD_H

#include "base/env.h"
#include "base/net.h"
#include "base/timing_wheel.h"
#include "base/uuid.h"
#include "node/core/listeners.h"
#include "node/core/nodes.h"
#include "node/core/peer_client.h"
#include "node/core/pending.h"
#include "node/core/shard_claims.h"
#include "node/core/throttle.h"
#include "node/core/visit.h"
#include "storage/log/producer_pool.h"
#include "storage/segment/file_cache.h"

struct stele_metadata_view;
struct stele_node_context;
struct stele_partition;
struct stele_scrubber;
struct stele_shard_journal;
struct stele_slowlog;
struct stele_tier_cache;

/** Names a partition for ever. */
struct stele_partition_key {
    struct stele_uuid topic_id;
    int32_t number;
};

enum { STELE_NAMING_MAX = 16 };

/** Partitions whose names are synced by one job. */
struct stele_naming {
    struct stele_job job;
    struct stele_partition *partitions[STELE_NAMING_MAX];
    int count; /* 0: no job runs */
};

/** Embedded in the state that a higher layer keeps on each data shard. */
struct stele_shard_service {
    const void *kind; /* any address that identifies it */
    /** This node began or ceased to lead that partition of an internal or mirrored topic, or a mirrored one may fetch
     * again. It must not call back into the partition. */
    void (*partition_changed)(struct stele_shard_service *service, const struct stele_partition_key *key);
    struct stele_shard_service *next;
};

/** node/partition/partition_walk.h */
struct stele_partition_walk {
    /* Set by the owner; the rest is zero. */
    void (*each)(struct stele_partition_walk *walk, struct stele_partition *partition);
    void (*done)(struct stele_partition_walk *walk, struct stele_shard *shard); /* may be NULL, and may free the walk */

    struct stele_shard *shard; /* NULL: it is not under way */
    struct stele_partition *next;
    struct stele_list link;
    struct stele_timer timer;
};

/** What the fetchers of a shard have in common. */
struct stele_replica_fetchers {
    struct stele_list all;
    bool is_stopped;
    /* Read by all shards: the last leader whose connection closed, and when (monotonic). 0 ms: none, or it is back. */
    _Atomic int32_t lost_node_id;
    _Atomic int64_t lost_ms;
};

enum { STELE_CLEAN_PRIORITIES = 102 }; /* the dirty percentages, and above them the overdue logs */

/** The compacted logs of a shard (node/partition/clean_queue.h). */
struct stele_clean_queue {
    struct stele_list logs;
    struct stele_list due[STELE_CLEAN_PRIORITIES];
    _Atomic int32_t bid; /* 1 + the highest priority at which a log waits, 0: none; other shards read it */
    struct stele_timer timer;
    struct stele_partition_walk walk;
    int64_t timer_ms, checked_ms; /* monotonic */
};

/** A shard's part in the budget for producers (node/partition/producer_budget.h). */
struct stele_shard_producers {
    struct stele_producer_pool pool;
    _Atomic bool is_posted; /* the shard that sets it owns the fields below until it posts the task */
    struct stele_task task;
    char cause[STELE_BUDGET_CLIENT_BYTES];
};

/** A shard's unauthenticated connections (node/net/login.h). */
struct stele_shard_logins {
    struct stele_login_pool {
        struct stele_list logins; /* oldest first */
        struct stele_list checks; /* node/net/password_check.h: those that wait for their turn, oldest first */
        bool is_deriving;
    } pools[STELE_LISTENERS_MAX];
    int64_t quiet_until_ms, unlogged; /* the rate limit of the log */
};

/** node/net/request_budget.h */
struct stele_shard_requests {
    struct stele_list waiting; /* sessions whose frame waits for memory, oldest first */
    bool is_retrying;
    struct stele_timer timer; /* armed only under pressure */
    int64_t scan_due_ms, urgent_due_ms, urgent_used;
};

/** node/net/connection_budget.h. Both lists hold the sessions of clients, the longest idle first. */
struct stele_shard_connections {
    struct stele_list probation, established;
    int probation_count;
};

struct stele_shard {
    struct stele_node_context *node;
    int index; /* STELE_SHARD_CONTROL, or a data shard */
    struct stele_env *env;
    struct stele_net *net;
    struct stele_timing_wheel *wheel;
    struct stele_file_cache *cache;
    struct stele_peer_client peers;
    struct stele_list pending; /* node/core/pending.h */
    int awaited_count;
    int routed_send_depth;                     /* calls of stele_routed_call_send on the stack */
    _Atomic int64_t claims[STELE_CLAIM_KINDS]; /* other shards read them */
    struct stele_shard_service *services;      /* constant once the shards run */

    struct stele_partition *partitions; /* a table by topic id and number */
    struct stele_list walks;            /* through that table, under way */
    struct stele_list opening;          /* partitions that wait for their turn to be opened */
    int opening_count;                  /* those whose job runs */

    struct stele_list unnamed, unnamed_first; /* partitions whose names are to be synced (partition_name.c) */
    struct stele_naming naming;

    struct stele_shard_journal *journals; /* by log directory (node/partition/partition_journal.h); NULL until needed */

    struct stele_list sessions;
    int session_count;
    _Atomic int consumer_count; /* connections that fetch, here or on their way; other shards use it (departure.c) */
    struct stele_shard_logins logins;
    struct stele_shard_requests requests;
    struct stele_shard_connections connections;
    struct stele_list departures; /* connections that it gave to other shards and that are on their way (departure.c) */
    int64_t last_session_id;

    struct stele_list cold; /* reads that wait for room under the budget of cold bytes */
    int64_t cold_bytes;     /* being read in */

    struct stele_tier_cache *tier_cache; /* NULL until it reads from the bucket */

    struct stele_slowlog *slowlog; /* of a data shard */

    struct stele_list holds;   /* ranges that its connections send (handle_fetch.c) */
    struct stele_list watches; /* of its connections (node/partition/fetch_watch.h) */
    int64_t idle_waiters;      /* idle partitions of the sessions whose fetch waits (node/api/consumer_session.h) */

    /* read them with stele_shard_view (node/metadata/metadata_view.h) */
    struct stele_metadata_view *view;
    _Atomic(struct stele_metadata_view *) next_view; /* written by the control shard */
    _Atomic(struct stele_task *) topics_watch;       /* taken and posted once, when topics or partitions come or go */

    /* the data plane of a cluster */
    struct stele_nodes *nodes;                /* NULL: none are known */
    _Atomic(struct stele_nodes *) next_nodes; /* written by the control shard */
    int64_t cut_off_ms; /* monotonic: since when `nodes` has this node cut off from the controller; 0: it is not */
    struct stele_list wishes; /* under way (node/partition/isr_wish.h) */
    struct stele_replica_fetchers fetchers;
    struct stele_throttled throttled;
    struct stele_list replica_sessions; /* of its connections (node/partition/replica_session.h) */

    struct stele_shard_producers producers;
    struct stele_clean_queue clean_queue;
    struct stele_scrubber *scrubber; /* NULL until its first pass */

    _Atomic bool is_changed; /* an offset that the checkpoints hold moved since the last round; other shards ask */
    struct stele_timer retain_timer, expire_timer;
    struct stele_partition_walk retain_walk, expire_walk;
    int64_t retain_pause_us;                   /* monotonic: until then, no partition's timer begins another deletion */
    struct stele_timer file_check_timer;       /* node/partition/file_check.h */
    struct stele_partition_key file_check_key; /* the partition and segment that it checks next */
    int file_check_segment;
    struct stele_list file_checks; /* its jobs */

    /* stopping */
    bool is_stopping;
    bool is_closed;                 /* its logs were closed: nothing is opened any more */
    struct stele_list unclosed;     /* partitions whose logs wait for their turn to be closed */
    int closing_count;              /* logs that a job syncs for their close */
    struct stele_visit *stop_visit; /* continues when they are closed */
};

/** Errors: NO_MEMORY. deinit after a failure too. */
STELE_MUST_CHECK enum stele_err stele_shard_init(struct stele_shard *shard, struct stele_node_context *node, int index);
/** Drops everything without touching a file. */
void stele_shard_deinit(struct stele_shard *shard);

/** Runs `task` on `to`: at once when it is the caller's own shard, otherwise as a message. */
void stele_shard_send(struct stele_shard *from, struct stele_shard *to, struct stele_task *task);

/** The same for what is in no hurry: a shard that waits is not woken for it. */
void stele_shard_send_idly(struct stele_shard *from, struct stele_shard *to, struct stele_task *task);

/** The data shard that owns a partition: the same for every shard and in every run of equal shape. */
struct stele_shard *stele_shard_of(struct stele_node_context *node, const struct stele_uuid *topic_id,
                                   int32_t partition);

/** Arms `timer`; takes no memory. */
void stele_shard_arm(struct stele_shard *shard, struct stele_timer *timer, int64_t deadline_ms);

/** Before any shard runs. */
void stele_shard_add_service(struct stele_shard *shard, struct stele_shard_service *service);
/** When the node is freed. */
void stele_shard_remove_service(struct stele_shard *shard, const struct stele_shard_service *service);
/** From any shard. NULL: it has none of that kind. */
struct stele_shard_service *stele_shard_service(const struct stele_shard *shard, const void *kind);
/** Tells every service of the shard. */
void stele_shard_partition_changed(struct stele_shard *shard, const struct stele_partition_key *key);

/** The shard stops or has stopped, or the node is being freed. */
bool stele_shard_is_stopped(const struct stele_shard *shard);
/** Called when a session or a partition has nothing under way any more. */
void stele_shard_check_stopped(struct stele_shard *shard);

#endif
