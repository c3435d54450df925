/* The state that all subsystems of one node share. It holds no subsystem: each one is given those that it uses, and
 * reaches a higher layer only through the hooks below. */
#ifndef STELE_NODE_CORE_CONTEXT_H
#define STELE_NODE_CORE_CONTEXT_H

#include "node/core/limiter.h"
#include "node/core/listeners.h"
#include "node/core/login_config.h"
#include "node/core/options.h"
#include "node/core/quorum_loss.h"
#include "node/core/shard.h"
#include "node/core/share_limits.h"
#include "node/core/slow_appends.h"
#include "replication/clock_check.h"

struct stele_log_dirs;
struct stele_quota_buckets;
struct stele_routed_call;
struct stele_server_call;
struct stele_txn_admission;

#define STELE_METADATA_TOPIC_NAME "__cluster_metadata"

/** From this feature level on, logs are compacted and consumer groups are served. */
enum { STELE_FEATURE_COMPACTION = 4, STELE_FEATURE_GROUPS = 4, STELE_FEATURE_TRANSACTIONS = 6 };
enum { STELE_FEATURE_MIRRORS = 6 };
/** From this feature level on, topics are tiered and backed up. */
enum { STELE_FEATURE_TIERS = 7 };
enum { STELE_FEATURE_SHARE_GROUPS = 7 };
/* From this level, a node without peers stays registered after a clean stop (node/broker/life.h). */
enum { STELE_FEATURE_LASTING_REGISTRATION = 8 };
/** Also the claims of the bucket, AlterBackup, and the missing objects in a partition's record. */
enum { STELE_FEATURE_BACKUP_HISTORY = 8 };
/** A share group's stored window counts deleted records, and has the time of the last loss. */
enum { STELE_FEATURE_SHARE_LOSSES = 8 };
/** The lowest feature level that a node with process.roles=controller registers as supported: below it, a controller of
 * release 0.4 may take over and give it replicas. Every other node registers a lower one. */
enum { STELE_FEATURE_DEDICATED_CONTROLLER = 6 };

/** NEW -> STARTING -> SERVING | FAILED, and SERVING -> STOPPING -> STOPPED. */
enum stele_phase {
    STELE_PHASE_NEW,
    STELE_PHASE_STARTING,
    STELE_PHASE_SERVING,
    STELE_PHASE_FAILED,
    STELE_PHASE_STOPPING,
    STELE_PHASE_STOPPED
};

/** The log.cleaner.* settings of the node. */
struct stele_cleaner_limits {
    _Atomic bool is_enabled;
    _Atomic int32_t threads; /* passes at a time; 0: paused */
    _Atomic int32_t load_percent;
    _Atomic int64_t map_bytes, step_bytes; /* of one pass */
    _Atomic int64_t bytes_per_s, backoff_ms;
};

/** The log.scrub.* settings of the node. */
struct stele_scrub_limits {
    _Atomic int64_t bytes_per_s; /* 0: off */
    _Atomic int64_t interval_ms, initial_delay_ms;
};

/** The settings that the transaction coordinator applies. */
struct stele_transaction_limits {
    _Atomic int32_t timeout_max_ms, partitions_max;
    _Atomic int64_t expiration_ms;
    int16_t epoch_max;
};

/** Read from the settings once; constant afterwards, but for what is atomic. */
struct stele_node_limits {
    uint32_t frame_bytes_max;
    int64_t fetch_bytes_max;
    int64_t journal_bytes; /* 0: off */
    int64_t idle_ms;
    int64_t retain_ms, expire_ms, checkpoint_ms;
    _Atomic int64_t slow_us; /* slow.request.ms */
    _Atomic bool auto_creates_topics;
    _Atomic bool compacts_by_default; /* log.cleanup.policy */
    _Atomic bool announces_txn_v2;    /* transaction.protocol.v2.enable */
    int metrics_topics_max;
    int opening_max; /* partitions that one shard opens at the same time */
    int32_t replica_lag_ms;
    int32_t handover_wait_ms; /* replication/write_hold.h */
    int32_t replica_fetch_bytes_max, replica_fetch_response_bytes_max, replica_fetch_wait_ms, replica_fetch_backoff_ms;
    int32_t replica_fetch_window_bytes;
    int64_t replica_timeout_ms;
    int metrics_groups_max;
    _Atomic int64_t move_bytes_per_s; /* replica.alter.log.dirs.io.max.bytes.per.second */
    struct stele_cleaner_limits cleaner;
    struct stele_scrub_limits scrub;
    struct stele_transaction_limits transactions;
};

/** What shards tell each other of a log directory. */
struct stele_dir_state {
    _Atomic bool has_failed_log; /* gets no clean marker */
    _Atomic bool is_failed;      /* set by the control shard: its partitions were taken offline */
    _Atomic int64_t sync_us;     /* stele_node_options.sync_us, as last read */
    bool is_full, is_low;        /* the control shard's: as last told to the data shards */
};

/** Waits for a round of checkpoints that begins after it was asked for: what moved before is durable then. */
struct stele_checkpoint_wait {
    struct stele_list link;
    /* On an error of a round that wrote the directories know which of them it concerns (checkpoint_err). */
    void (*done)(struct stele_checkpoint_wait *wait, enum stele_err err);
    bool has_written;
};

struct stele_isr_wish;

/** How partitions reach the broker layer; called on the control shard. The first three are NULL outside a cluster, and
 * ISR changes then get NOT_CONTROLLER. */
struct stele_cluster_hooks {
    /** In the order in which one shard sent them. At the end of the node nobody is to be answered any more. */
    void (*isr_wish)(void *arg, struct stele_isr_wish *wish);
    /** Its disk or log failed: it stays offline in this life of the node. Told once of each; it may be freed later. */
    void (*partition_failed)(void *arg, struct stele_partition *partition);
    /** Its log has a hole. Told again and again while it is in the ISR or the ELR. */
    void (*partition_damaged)(void *arg, struct stele_partition *partition);
    /** A connection to that node closed, or could not be made: a hint that it is gone. */
    void (*connection_closed)(void *arg, int32_t node_id);
    /** The configuration changed while an older one was on its way to the partition. Never NULL. */
    void (*config_outdated)(void *arg, struct stele_partition *partition);
    /** Calls `wait->done` after a checkpoint round that starts after this call. Never NULL. */
    void (*await_checkpoint)(void *arg, struct stele_checkpoint_wait *wait);
    /** Requests a checkpoint round that nobody waits for; such rounds are paced. Never NULL. */
    void (*checkpoint_soon)(void *arg);
    void *arg;
};

/** Set by the node's root before anything runs. */
struct stele_root_hooks {
    void (*check_stopped)(struct stele_node_context *node); /* see stele_node_check_stopped */
    void (*check_shard_stopped)(struct stele_shard *shard); /* see stele_shard_check_stopped */
    /** On `shard`: closes a connection and discards its unsent responses. False: there is no such connection. */
    bool (*drop_session)(struct stele_shard *shard, int64_t session_id, const char *why);
    void (*check_silent_sessions)(struct stele_shard *shard); /* see stele_sessions_check_silent */
    /** Runs the handler of a routed call, and sets its `local`. False: no memory. */
    bool (*serve_call)(struct stele_routed_call *call);
    void (*hurry_call)(struct stele_server_call *local);
    void (*release_call)(struct stele_server_call *local); /* after it has ended, or when the node is freed */
};

enum { STELE_REQUEST_OFFENDERS = 64 };

/** What the shards share of node/net/request_budget.h. Times are monotonic. */
struct stele_request_pressure {
    _Atomic int64_t starved_ms, offender_starved_ms, large_starved_ms,
        large_offender_starved_ms;  /* when such a frame last had waited too long */
    struct stele_request_offender { /* a client one of whose connections was closed, by a hash of its description */
        _Atomic uint32_t key;
        _Atomic int64_t until_ms;
    } offenders[STELE_REQUEST_OFFENDERS];
};

struct stele_node_context {
    struct stele_node_options options;
    struct stele_mem *mem;
    struct stele_settings *settings; /* that hold now; the control shard's, once the node has started */
    struct stele_node_limits limits;
    struct stele_share_limits share_limits;
    struct stele_throttle throttle;
    struct stele_slow_appends slow_appends;
    struct stele_quota_buckets *_Atomic quota_buckets; /* NULL until a client quota applies to a request */
    int32_t node_id;
    _Atomic int64_t node_epoch; /* the broker epoch; -1: not registered */
    struct stele_shard *shards;
    int shard_count;
    const struct stele_root_hooks *root;
    void (*admit_transaction)(struct stele_txn_admission *admission); /* node/core/txn_admission.h */
    struct stele_cluster_hooks hooks;                                 /* the control shard's */
    enum stele_phase phase;                                           /* the control shard's */
    bool is_disk_hung;                                                /* the control shard's */
    int64_t began_us;                                                 /* monotonic, when the node was created */

    /* Constant from `ready` on. */
    /* It was given `peers`, now or at an earlier start, so other nodes may join it. Every node starts, registers, is
     * elected and reports in one way; docs/dev/architecture.md lists what may depend on this. */
    bool has_peers;
    struct stele_log_dirs *log_dirs; /* calls that touch the disk go through stele_node_dirs_job */
    struct stele_dir_state *dirs;
    char **dir_paths;
    int dir_count;
    char cluster_id[64];
    _Atomic bool has_cluster_id; /* cluster_id may be read, from before `ready` on */
    _Atomic bool is_ready;       /* clients are served */
    struct stele_listeners listeners;
    struct stele_login_config login;
    struct {
        bool is_on, allows_if_no_acl;
        const char *super_users;
    } access; /* constant; the settings of node/access/access.h */

    _Atomic int32_t feature_level; /* the cluster's, as far as this node has applied the metadata; 0: not known yet */
    _Atomic bool is_view_stale;    /* there was no memory to publish the latest metadata */
    _Atomic int64_t behind_ms;     /* monotonic: when the disk last had no room for fetched metadata; 0: never */
    _Atomic int64_t committed_to;  /* the metadata's high watermark as a controller last reported it; 0: not known */
    _Atomic int64_t view_offset;   /* of the latest published view */
    _Atomic int64_t backup_offset; /* the newest metadata snapshot in the bucket has the records below it */
    _Atomic int64_t marker_id;     /* node/core/bucket_marker.h; 0: none is committed */
    /* More of the latest BackupRecord; stele_bucket_publish stores `fork_id` first. */
    _Atomic int64_t fork_id, claim, history_offset, full_offset, check_offset;
    _Atomic int32_t generation;
    _Atomic enum stele_writer_state writer_state; /* UNCLAIMED too until the present controller has read the claims */

    /* The voters' time, published by the clock monitor. The base is written first and read last. */
    _Atomic enum stele_clock_basis clock_basis;
    _Atomic int64_t clock_base_ms;

    struct stele_quorum_loss quorum_loss; /* published by the leader search */

    struct stele_request_pressure requests;
    _Atomic int64_t last_connection_order; /* counts the accepted connections of all shards */

    struct stele_limiter move_limiter, clean_limiter, scrub_limiter;
    _Atomic int32_t clean_passes; /* that run, on all shards */

    bool is_freeing;              /* nothing is sent any more */
    struct stele_list partitions; /* all of them; the control shard's */
};

/** Reads the settings and allocates the shards, which the caller initializes. `node` must be zeroed; call deinit after
 * a failure too. Errors: NO_MEMORY, INVALID_CONFIG (log.dirs is empty). */
STELE_MUST_CHECK enum stele_err stele_node_context_init(struct stele_node_context *node,
                                                        const struct stele_node_options *options,
                                                        const struct stele_root_hooks *root);
void stele_node_context_deinit(struct stele_node_context *node);

/** Whether `name` is a shared setting (node/core/settings.h) whose start-up value this node ignores. */
bool stele_node_ignores_start_value(const struct stele_node_context *node, const char *name);
/** On the control shard: applies the limits that may change at run time. */
void stele_node_take_limits(struct stele_node_context *node);
/** On the control shard: runs a job that uses `log_dirs`. Such jobs run one at a time, in order. */
void stele_node_dirs_job(struct stele_node_context *node, struct stele_job *job);
/** On the control shard: work that a stopping node waits for has ended. The stop may continue inside this call. */
void stele_node_check_stopped(struct stele_node_context *node);
/** On the control shard: tells the host to end the process with STELE_EXIT_STORAGE. */
void stele_node_fatal(struct stele_node_context *node, enum stele_err err, const char *what);
/** On any shard: whether the control shard has waited for the metadata log's disk for over 2 s. New clients are then
 * refused, because they would get stale metadata, and their requests to the control shard would never end. */
bool stele_node_is_control_blocked(const struct stele_node_context *node);
/** The time now and whether it is trusted. May be called from any thread, with that thread's env. */
struct stele_clock_reading stele_node_clock(const struct stele_node_context *node, struct stele_env *env);
/** The id of the metadata log, the same as in Kafka. */
struct stele_uuid stele_metadata_topic_id(void);

#endif
