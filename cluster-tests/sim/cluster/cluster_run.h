/* One run of stele-sim: the whole cluster in one process on virtual time, from one seed. Some nodes of the real core on
 * simulated disks, that form a cluster as steled does with --peers; some programs that use libstele; a net between all
 * of them; and a plan of faults. First come the faults, while the programs work; then a calm time, in which all that is
 * left of the cluster must mend, finish what was begun, and agree.
 *
 * Where to look: cluster_plan.h (which faults), cluster_faults.c (what they do), cluster_script.h (scripts),
 * cluster_quorum.c (what must hold of the metadata log), cluster_client.c (what programs do), cluster_operator.c (what
 * those do who run the cluster), cluster_world.c (how a run goes), sim_cluster.c (many seeds, scripts, shrinking).
 *
 * Everything random is drawn from a stream of the seed, so that a seed is a run. What is checked draws nothing, takes
 * no time and touches no file, so that checking more leaves a run as it was. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_RUN_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_RUN_H

#include "cluster-tests/sim/cluster/cluster_book.h"
#include "cluster-tests/sim/cluster/cluster_budget.h"
#include "cluster-tests/sim/cluster/cluster_excuses.h"
#include "cluster-tests/sim/cluster/cluster_ledger.h"
#include "cluster-tests/sim/cluster/cluster_outcomes.h"
#include "cluster-tests/sim/cluster/cluster_plan.h"
#include "cluster-tests/sim/cluster/cluster_probe.h"
#include "cluster-tests/sim/cluster/cluster_skips.h"
#include "cluster-tests/sim/cluster/cluster_watch.h"
#include "cluster-tests/sim/runtime/sim_client.h"
#include "cluster-tests/sim/runtime/sim_server.h"
#include "node/node_struct.h"
#include "node/partition/partition_replica.h"
#include "storage/files/replica_checkpoint.h"

enum {
    CLUSTER_EPOCHS_MAX = 4096,
    CLUSTER_KNOWN_MAX = 64,
    CLUSTER_OPERATORS = 2,
    CLUSTER_ORDERS_MAX = 32,
    CLUSTER_PRODUCERS_MAX = 3,       /* of a client at a time; the last is for the end */
    CLUSTER_FAULTS_US = 220000000,   /* faults begin before, */
    CLUSTER_LOAD_US = 270000000,     /* and programs work until then; */
    CLUSTER_RUN_US = 300000000,      /* the cluster is left alone until then */
    CLUSTER_SHORT_LOAD_US = 5000000, /* programs work so long after the faults, where a script says when they end */
    CLUSTER_MEND_US = 60000000       /* what is left must have mended so long after the last fault */
};

/* What a run may reach; many seeds must reach all. */
#define CLUSTER_POINTS(P)                                                                                              \
    P(SEED, "seeds")                                                                                                   \
    P(ELECTION, "controllers elected")                                                                                 \
    P(METADATA_CHANGE, "metadata changes acknowledged")                                                                \
    P(METADATA_FAILED, "metadata changes failed or unknown")                                                           \
    P(PAUSE_WITH_THREAD, "long pauses with an I/O thread")                                                             \
    P(PAUSE_WITHOUT_THREAD, "long pauses without an I/O thread")                                                       \
    P(METADATA_CUT, "cuts of a metadata log")                                                                          \
    P(SNAPSHOT, "metadata snapshots fetched")                                                                          \
    P(RECOVERY, "logs recovered")                                                                                      \
    P(RECORD, "records acknowledged")                                                                                  \
    P(RECORD_FAILED, "records failed or of unknown fate")                                                              \
    P(CALL_FAILED, "calls failed")                                                                                     \
    P(COMMITTED, "records committed")                                                                                  \
    P(READ, "records read")                                                                                            \
    P(LEADER, "leaders of partitions")                                                                                 \
    P(ISR_CHANGE, "in-sync sets changed")                                                                              \
    P(ELR, "replicas left eligible")                                                                                   \
    P(CUT, "cuts of a replica")                                                                                        \
    P(SENT_AHEAD, "records streamed ahead of a fetch")                                                                 \
    P(WINDOW_FULL, "replication windows filled")                                                                       \
    P(REWOUND, "replication streams rewound")                                                                          \
    P(TAIL_LOST, "records of acks=1 that went")                                                                        \
    P(ONLY_LOST, "tails lost by the only replica")                                                                     \
    P(FORCED, "forced elections that lost something")                                                                  \
    P(RESET_AT_FIRST, "readers sent elsewhere before they read")                                                       \
    P(FORMING_DEATH, "deaths before the cluster had formed")                                                           \
    P(ALONE, "clusters of one node")                                                                                   \
    P(TOPIC_DELETED, "topics deleted")                                                                                 \
    P(TOPIC_ANEW, "topics made anew")                                                                                  \
    P(OLD_READER, "readers of a topic that was made anew")                                                             \
    P(TWO_LIVES, "records written again to a topic made anew")                                                         \
    P(DELETED, "starts moved by who asked")                                                                            \
    P(RETAINED, "starts moved by retention")                                                                           \
    P(DELETE_ACKED, "deletions acknowledged")                                                                          \
    P(BELOW_START, "readers sent to the start")                                                                        \
    P(MOVED, "reassignments begun")                                                                                    \
    P(MOVE_ENDED, "reassignments cancelled")                                                                           \
    P(REPLICA_LEFT, "replicas taken from a node")                                                                      \
    P(PREFERRED, "preferred leaders elected")                                                                          \
    P(VOTER_REMOVED, "voters removed")                                                                                 \
    P(VOTER_ADDED, "voters added")                                                                                     \
    P(REPLACED, "full restarts after every voter was replaced")                                                        \
    P(READMITTED, "nodes readmitted")                                                                                  \
    P(FOLLOWER_READ, "followers read from")                                                                            \
    P(DIRS, "nodes with several log directories")                                                                      \
    P(DIR_FAILED, "log directories offline while their node goes on")                                                  \
    P(DIR_FULL, "log directories full while others are not")                                                           \
    P(RELOCATED, "replicas in another log directory")                                                                  \
    P(RELOCATE_FAILED, "replicas not moved to another log directory")                                                  \
    P(LOST_WHILE_OPEN, "files lost under an open log")                                                                 \
    P(LOST_WHILE_CLOSED, "files lost under a closed log")                                                              \
    P(JOURNAL_REPLAYED, "seeds that replayed a journal")                                                               \
    P(JOURNAL_RESTORED, "seeds in which a journal restored lost bytes")                                                \
    P(RECOVERED, "automatic unclean elections")                                                                        \
    P(WIPED, "disks wiped")                                                                                            \
    P(ROTTEN, "batches that rotted")                                                                                   \
    P(UNREADABLE, "sectors that became unreadable")                                                                    \
    P(ROT_TOLD, "rot found by who read it")                                                                            \
    P(SET_ASIDE, "replicas set aside")                                                                                 \
    P(AMBUSHED, "faults aimed at a refetch")                                                                           \
    P(REPAIRED, "damaged ranges fetched again")                                                                        \
    P(GROUP_LOADED, "group coordinators loaded")                                                                       \
    P(GROUP_COMMIT, "offset commits acknowledged")                                                                     \
    P(GROUP_REFUSED, "offset commits refused or of unknown fate")                                                      \
    P(GROUP_REVOKED, "revocations by group members")                                                                   \
    P(GROUP_LOST, "group members that lost their partitions")                                                          \
    P(GROUP_REWOUND, "permitted losses of group records")                                                              \
    P(GROUP_CLEANED, "compaction passes over group records")                                                           \
    P(CLASSIC_ASSIGNED, "assignments of classic members")                                                              \
    P(CLASSIC_COMMIT, "classic commits acknowledged")                                                                  \
    P(CLASSIC_FENCED, "requests of a stale generation refused")                                                        \
    P(CLASSIC_REPLACED, "static members fenced")                                                                       \
    P(CLASSIC_RESTORED, "stable generations loaded")                                                                   \
    P(CLEANED, "compaction passes")                                                                                    \
    P(CLEAN_FAILED, "compaction passes that failed")                                                                   \
    P(PURGED, "expired tombstones removed")                                                                            \
    P(GAP_COPIED, "gaps copied by followers")                                                                          \
    P(GAP_READ, "gaps passed by consumers")                                                                            \
    P(REBUILT, "compacted prefixes replaced")                                                                          \
    P(REFILLED, "compacted replicas discarded")                                                                        \
    P(POLICY, "cleanup policies changed")                                                                              \
    P(TXN_COMMIT, "transactions committed")                                                                            \
    P(TXN_COMMIT_V1, "transactions committed in the first protocol")                                                   \
    P(TXN_ABORT, "transactions aborted")                                                                               \
    P(TXN_UNKNOWN, "transactions of unknown outcome")                                                                  \
    P(TXN_FENCED, "transactional producers fenced")                                                                    \
    P(TXN_TIMED_OUT, "transactions timed out")                                                                         \
    P(TXN_RESUMED, "transactions committed after a restart")                                                           \
    P(TXN_NEW_ID, "producer ids replaced after their last epoch")                                                      \
    P(TXN_COPY_RESUMED, "copiers resumed at a committed offset")                                                       \
    P(TXN_HELD, "messages held back")                                                                                  \
    P(TXN_TRIMMED, "transactions ended after their first record was deleted")                                          \
    P(TXN_INDEX_DAMAGED, "transaction indexes damaged")                                                                \
    P(TXN_SHOWN, "committed records shown by read_committed")                                                          \
    P(TXN_HIDDEN, "aborted records hidden by read_committed")                                                          \
    P(TXN_FOLLOWER_VIEW, "read_committed fetches from followers")                                                      \
    P(NEWCOMER_OWED, "rounds of new clients that had to succeed")                                                      \
    P(NEWCOMER_GROUP, "such rounds with a new group")                                                                  \
    P(NEWCOMER_IN_FAULT, "such rounds during a fault")                                                                 \
    P(NEWCOMER_NO_QUORUM, "such rounds without a quorum")                                                              \
    P(NEWCOMER_GIVEN_UP, "rounds of new clients given up")                                                             \
    /* From here on, only strict runs reach them. */                                                                   \
    P(POSTPONED, "faults that waited for the budget")                                                                  \
    P(INTACT_AGAIN, "nodes intact again")                                                                              \
    P(HIDDEN_LOSS, "losses after the last checkpoint")                                                                 \
    P(STATE_FILE_DAMAGED, "state files damaged")                                                                       \
    P(MANIFEST_COPY_DAMAGED, "single copies of a manifest damaged")                                                    \
    P(MANIFEST_DAMAGED, "manifests damaged in both copies")                                                            \
    P(OFFSETS_DAMAGED, "damaged replicas of __consumer_offsets")                                                       \
    P(TXN_STATE_DAMAGED, "damaged replicas of __transaction_state")                                                    \
    P(LEVEL_RAISED, "feature levels raised")                                                                           \
    P(THROTTLED_SEND, "records held back by a leader's throttle")                                                      \
    P(THROTTLED_FETCH, "fetches held back by a follower's throttle")                                                   \
    P(PARTITION_ADDED, "partitions added")                                                                             \
    P(ADDED_RECORD, "records acknowledged in added partitions")                                                        \
    P(FILES_PINNED, "events with half of a shard's descriptors pinned")                                                \
    P(KAFKA_ONCE, "idempotent Kafka batches acknowledged")                                                             \
    P(KAFKA_PLAIN, "other Kafka batches acknowledged")                                                                 \
    P(KAFKA_RETRIED, "Kafka batches retried after they were committed")                                                \
    P(KAFKA_EPOCH, "epochs raised by a Kafka producer")                                                                \
    P(KAFKA_READ, "records read with Kafka's Fetch")                                                                   \
    P(KAFKA_SESSION, "Kafka fetch sessions opened")                                                                    \
    P(KAFKA_WOKEN, "incremental fetches with records of an unlisted partition")                                        \
    P(KAFKA_FORGOTTEN, "partitions removed from a fetch session")                                                      \
    P(KAFKA_SESSION_LOST, "fetch sessions not found")                                                                  \
    P(SHARE_CONFIRMED, "acknowledgements of a share group confirmed")                                                  \
    P(SHARE_FAILED, "acknowledgements of a share group failed")                                                        \
    P(SHARE_RETRIED, "records delivered again to a share group")                                                       \
    P(SHARE_LETTER, "dead letters read")                                                                               \
    P(SHARE_KAFKA, "acknowledgements in Kafka's protocol confirmed")                                                   \
    P(PIECE, "pieces uploaded")                                                                                        \
    P(SWEPT, "pieces deleted")                                                                                         \
    P(BACKUP, "backups of the metadata replaced")                                                                      \
    P(COLD_READ, "records read below the local start")                                                                 \
    P(COLD_VIEW, "transactions audited below the local start")                                                         \
    P(COLD_SHARE, "records of a share group below the local start")                                                    \
    P(REQUEST_BUDGET, "actions at the budget for requests")                                                            \
    P(CONNECTION_BUDGET, "actions at the budget for connections")                                                      \
    P(SESSION_BUDGET, "actions at the budget for sessions")                                                            \
    P(BORROWED, "events while metadata borrows from the pool")                                                         \
    P(POOL_EVICTION, "actions at the pool's budget for producers")                                                     \
    P(NO_ROOM, "events within 64 kB of memory.limit")                                                                  \
    P(READ_BACK, "acknowledged records read back")                                                                     \
    P(COMMIT_READ_BACK, "acknowledged commits read back")                                                              \
    P(INTERNAL_READ_BACK, "records of internal topics read back")                                                      \
    P(LETTER_READ_BACK, "dead letters read back")                                                                      \
    P(COMPARED, "replicas compared")

enum cluster_point {
#define P(name, text) CLUSTER_POINT_##name,
    CLUSTER_POINTS(P)
#undef P
        CLUSTER_POINT_COUNT
};

struct cluster;

enum cluster_files {
    CLUSTER_FILES_INTACT,
    CLUSTER_FILES_UNNOTICED, /* some were lost under the log that is still open */
    CLUSTER_FILES_REFILLING  /* the log was closed since: it must be complete before it leads again */
};

/** A replica as it was when it was looked at last, in this life of its node. */
struct cluster_replica {
    const struct stele_partition *of; /* NULL: never */
    enum stele_replica_role role;
    int32_t leader_epoch;
    int64_t start_offset, end_offset, high_watermark;
    int64_t shown_start; /* it serves nothing below; in a tiered partition, start_offset is only the local start */
    int64_t start_floor; /* it led, and acknowledged that it begins there */
    int64_t stale_from;  /* from there on it may hold what a forced election lost; -1: not */
    int64_t checked_to;  /* up to there its files hold what is committed */
    int64_t synced_to;   /* in this life or one before */
    struct cluster_log_place place;
    const struct stele_log *log; /* that it is of */
    enum cluster_files files;
    bool had_hole;       /* its log, at the last look */
    bool was_closed;     /* its log, since the last look */
    bool needs_audit;    /* its compacted range has to be compared, */
    int64_t audited;     /* as after every change of this version of the log */
    int64_t gaps_below;  /* when it was last open */
    int64_t copied_from; /* it has fetched a compacted range from there on since the last comparison; -1: none */
    int32_t last_epoch;  /* of its log, when it was last checked */
};

/** Offsets [from, to) of a replica's files may be corrupt; to is 0 if none are. */
struct cluster_rot {
    int64_t from, to;
    bool is_latent; /* every CRC may hold meanwhile, so that does not prove a repair */
};

/** What happened to a replica, in any life of its node. */
struct cluster_past {
    struct cluster_rot rot;
    struct cluster_rot backup_rot; /* the same when the backup was taken */
    int64_t sent_at_loss;          /* the number of records sent before its files were last lost or corrupted */
    int64_t sent_as_replica;       /* and before the node last was a replica; INT64_MAX: it is one */
    int64_t rejoined_after;        /* the partition's loss_count when it last was in the ISR of the current history */
};

struct cluster_known {
    char name[40]; /* "t0-1 of n2" */
    const struct stele_partition *of;
    struct cluster_topic *topic;
    int number; /* of the partition */
    struct cluster_replica *replica;
    int32_t since_epoch; /* + 1: the partition epoch of the node's image then */
    bool is_there;
};

struct cluster_node {
    struct cluster *run;
    struct sim_server server;
    int number, host; /* from 0 on */
    struct sim_event up;
    int64_t down_us; /* how long it stays down after the death under way; -1: for good */
    bool wants_wipe, is_wiped, is_gone;
    bool is_removal_open; /* as a voter: it may still come */
    bool was_wiped_early; /* perhaps before it was one of the voters */
    bool is_removed;      /* as a voter, or may be */
    bool has_registered;  /* in any life */
    int64_t wipes;
    bool may_be_readmitted, is_readmitted;      /* with the disk that it has now */
    bool has_served;                            /* in this life */
    int64_t stream_counts[5];                   /* its metrics of replication streams and throttles, as last seen */
    int64_t budget_actions[STELE_BUDGET_COUNT]; /* as last seen */
    bool is_amnesiac;                           /* what its disk had not synced was lost when this life began */
    bool has_disk_trouble, had_full_disk;       /* in this life */
    int64_t step_ms;                            /* the part of its wall clock's error that comes from step faults */
    bool was_clock_ahead, has_drifted;          /* at any time in the run */
    bool is_disk_full, is_disk_unreadable;
    int dir_count;
    int dirs_broken[CLUSTER_DIRS_MAX], dirs_full[CLUSTER_DIRS_MAX]; /* by so many lines */
    int64_t refills;         /* compacted replicas that it has discarded in this life */
    bool may_backup_be_torn; /* no recovery had run since the last crash */
    int64_t rots;            /* of batches, on this disk or one before */
    /* Copies of its disk, or NULL: by back-up, and before the last lose-files, the newest first. */
    struct sim_disk *backup, *before_loss[4];
    int64_t pending_loss;      /* + 1: the arg of a lose-files that waits for it to stop; 0: none */
    int64_t pending_state_rot; /* the same for a state-rot */
    int64_t sent_at_loss;      /* the number of records sent before it last lost data of any replica */
    int64_t failed_calls;      /* of its disk, before this life */
    bool has_lost_data;
    bool has_scripted_damage;           /* rot or read-fail, which name files and not a replica */
    const struct cluster_fault *ambush; /* waits for its next set-aside; NULL: none */
    struct cluster_line sprung;         /* the fault that the last one became */
    const struct cluster_fault *late;   /* waits for its message, until late_until_us; NULL: none */
    int64_t late_until_us;
    bool wants_remount;
    bool wants_mount;        /* a directory works again, when it is mounted anew */
    bool is_short_of_memory; /* or was, in this life */
    uint32_t no_memory;      /* allocations that fail, per million */
    int crash_how;           /* what a crash inside a call is: enum sim_death */
    struct cluster_log_place metadata_place;
    struct cluster_replica replicas[CLUSTER_LIVES_MAX][CLUSTER_PARTITIONS_MAX];
    struct cluster_past pasts[CLUSTER_LIVES_MAX][CLUSTER_PARTITIONS_MAX];
    struct cluster_known known[CLUSTER_KNOWN_MAX];
    int known_count;
    int64_t applied_offset;
    int32_t partition_epochs[CLUSTER_LIVES_MAX][CLUSTER_PARTITIONS_MAX]; /* + 1, applied last; 0: none */
    int64_t checked_to; /* how far its metadata log was compared, in this life */
    int32_t led_epoch;  /* the last in which it led the quorum, and what was committed when it was looked at last */
    int64_t led_to;
    int64_t voters_from; /* where the newest set of voters was, while it led, at the last look */
};

/* What one setting is known to be: changes are numbered, the last acknowledged holds or a later one, or one of those
 * that nobody knows the end of. */
struct cluster_tuned {
    const char *name;
    int64_t base, last, acknowledged;
    uint8_t unknown[8192]; /* by number */
};

struct cluster_producer {
    struct cluster_client *client;
    struct stele_producer *producer;
    int number, topic, acks;
    bool is_once;
};

/** What a consumer has read of one topic. */
struct cluster_reader {
    struct cluster *run;
    const char *name; /* of its process */
    const struct cluster_topic *life;
    bool is_read_committed;
    int64_t expected[CLUSTER_PARTITIONS_MAX];     /* its next offsets */
    bool has_read[CLUSTER_PARTITIONS_MAX];        /* since it was assigned */
    int64_t floor[CLUSTER_PARTITIONS_MAX];        /* where all replicas began then; -1: not known, */
    int64_t floor_starts[CLUSTER_PARTITIONS_MAX]; /* while so many programs had been started */
    int64_t assigned_us[CLUSTER_PARTITIONS_MAX];
    int64_t piece_end[CLUSTER_PARTITIONS_MAX]; /* of the last piece that cluster_tiers_note_final_read counted */
    int64_t last_read[CLUSTER_PARTITIONS_MAX][CLUSTER_KEYS_MAX]; /* offset + 1 by key, since it was assigned */
};

struct cluster_client {
    struct cluster *run;
    int number;
    struct sim_client sim;
    struct stele_prng prng;
    struct cluster_tuned tuned;
    struct cluster_producer producers[CLUSTER_PRODUCERS_MAX];
    struct stele_consumer *consumer;
    struct cluster_reader reader; /* of the consumer */
    const char *step;             /* of its end, for who waits for it; NULL: done */
};

/* Somebody who runs the cluster: does the lines of a plan that take a call, one after the other. */
struct cluster_operator {
    struct cluster *run;
    int number;
    struct sim_client sim;
    struct stele_prng prng;
    struct cluster_fault orders[CLUSTER_ORDERS_MAX];
    int64_t ordered, taken;                         /* so many, and so many of them were begun */
    struct cluster_fault later[CLUSTER_ORDERS_MAX]; /* what ends at at_us */
    int later_count;
    bool is_idle;
    const char *step; /* as a program's */
};

/* A batch of the metadata log as it was when it was committed first. */
struct cluster_committed {
    int64_t end_offset; /* 0: not known */
    uint32_t crc;
    int32_t epoch;
};

struct cluster_quorum {
    int leaders[CLUSTER_EPOCHS_MAX];   /* node + 1 */
    struct cluster_committed *batches; /* by base offset */
    int64_t capacity, committed_to;
    int32_t epoch_max;
    char cluster_id[64];
};

struct cluster {
    struct sim_world world;
    struct stele_mem mem; /* the checker's */
    int node_count, client_count;
    int64_t distance_us; /* the one-way delay between any two nodes, beside the net's latency */
    char peers[128], bootstrap[128];
    struct cluster_node nodes[CLUSTER_NODES_MAX];
    struct cluster_client clients[CLUSTER_CLIENTS_MAX];
    struct cluster_operator operators[CLUSTER_OPERATORS];
    struct cluster_plan plan;
    int64_t next_line;
    struct sim_event fault;
    struct cluster_watch watch;
    struct cluster_budget budget;
    struct cluster_strict *strict; /* NULL: the run is not strict */
    struct cluster_ledger *ledger; /* likewise */
    struct sim_client last_client; /* of a strict run, for cluster_strict_end */
    bool wants_election;           /* some program is to force them */
    int forcing_count;             /* requests for an unclean election that wait for their response */
    int64_t forcing_until_us;      /* one that failed may take effect until then */
    struct cluster_quorum quorum;
    struct cluster_book book;
    struct cluster_groups *groups;       /* NULL: the run has no consumer group */
    struct cluster_txns *txns;           /* NULL: the run has no transactions */
    struct cluster_outcomes *outcomes;   /* likewise */
    struct cluster_kafka_clients *kafka; /* NULL: the run has none */
    struct cluster_shares *shares;       /* NULL: the run has no share group */
    struct cluster_tiers *tiers;         /* NULL: the run has no bucket */
    struct cluster_newcomers *newcomers; /* NULL: the run has none */
    struct cluster_stalls *stalls;       /* NULL: the run does not measure gaps */
    bool is_calm, is_over, is_ending;    /* no faults any more; programs stop; nodes stop */
    bool is_checked;                     /* the last checks have passed */
    bool has_changed_voters;             /* somebody tried to */
    bool is_replacing;                   /* replace-voters is in progress */
    int voter_count;                     /* expected at the end of the run */
    int32_t level;                       /* the feature level that was formed or acknowledged last; 0: the newest */
    bool has_no_topics;                  /* a cluster that keeps none yet */
    bool has_retention;                  /* some topics delete what is old or too much */
    int done_count;
    int64_t reached[CLUSTER_POINT_COUNT], faults[CLUSTER_CLASS_COUNT], skipped[CLUSTER_SKIP_COUNT];
    struct cluster_excuses excuses;
};

/** How a run ended. */
struct cluster_result {
    uint64_t hash;
    int64_t events, simulated_us, acknowledged;
    int64_t reached[CLUSTER_POINT_COUNT], faults[CLUSTER_CLASS_COUNT], world[SIM_POINT_COUNT];
    int64_t excused[CLUSTER_EXCUSE_COUNT], excused_seeds[CLUSTER_EXCUSE_COUNT];
    int64_t skipped[CLUSTER_SKIP_COUNT];
    int64_t mirror[MIRROR_POINT_COUNT];
};

/* cluster_world.c */

/** Runs `plan`, and frees it; what does not hold ends the process (sim_world_fail). `failed` tells how to see it. */
void cluster_run(struct cluster_plan *plan, bool is_verbose, void (*failed)(void *arg, const char *text), void *arg,
                 struct cluster_result *out_result);
/** An empty plan in the shape of a seed, or with so many nodes (0: as the seed has it); and its faults. */
void cluster_plan_of(struct cluster_plan *plan, uint64_t seed, int node_count);
void cluster_plan_fill(struct cluster_plan *plan);
void cluster_node_start(struct cluster_node *node);
static inline void cluster_reach(struct cluster *run, enum cluster_point point)
{
    run->reached[point]++;
}
const char *cluster_point_text(enum cluster_point point);
/** As cluster_excuses_use. */
static inline bool cluster_excuse(struct cluster *run, enum cluster_excuse excuse, bool applies)
{
    return applies && cluster_excuses_use(&run->excuses, excuse, true);
}
/** Returns `applies`, and counts a fault that is not injected if it does. */
static inline bool cluster_skip(struct cluster *run, enum cluster_skip reason, bool applies)
{
    run->skipped[reason] += applies;
    return applies;
}
/** A client's request for an unclean election may take effect now. */
static inline bool cluster_is_forcing(const struct cluster *run)
{
    return run->forcing_count > 0 || run->world.now_us < run->forcing_until_us;
}
static inline struct cluster_past *cluster_past_of(struct cluster_node *node, const struct cluster_topic *topic,
                                                   int number)
{
    return &node->pasts[topic - node->run->book.topics][number];
}
static inline struct cluster_strict_topic cluster_strict_topic_of(const char *name, struct stele_uuid id)
{
    struct cluster_strict_topic topic = {.name = name};
    stele_uuid_text(&id, topic.id);
    return topic;
}
/** It runs; its death may be under way, and yet it may send until then. */
static inline bool cluster_node_lives(const struct cluster_node *node)
{
    return node->server.node != NULL && node->server.state != SIM_SERVER_DOWN;
}

/* cluster_faults.c */

void cluster_faults_begin(struct cluster *run);
/** A new disk behaves. */
void cluster_disk_quiet(struct cluster_node *node);
/** One of its log directories does not work, or has no room. */
bool cluster_node_has_broken_dir(const struct cluster_node *node);
bool cluster_node_has_full_dir(const struct cluster_node *node);
/** What a sync that failed took is gone from the page cache too. */
void cluster_node_mount(struct cluster_node *node);
/** A line of a fault, its hosts known, begins; and what lasts ends. */
void cluster_fault_strike(struct cluster *run, struct cluster_line *line);
void cluster_fault_mend(struct cluster *run, struct cluster_line *line);
/** The node is about to set segments aside and refetch them from node number `leader`. */
void cluster_faults_set_aside(struct cluster_node *node, int leader);
/** Whether a `late` fault waits for a message from or to the host. */
bool cluster_faults_await_message(const struct cluster *run, int host);
/** A request of that API, or a response to one, is being sent. */
void cluster_faults_message(struct cluster *run, const struct sim_net_sent *sent, int api);
/** No more; what lasted ends, but for what never does. */
void cluster_faults_end(struct cluster *run);

/* cluster_file_loss.c */

void cluster_back_up(struct cluster_node *node);
/** `arg` as in cluster_plan.h. Does nothing to a partition with min.insync.replicas=1. */
void cluster_lose_files(struct cluster_node *node, int64_t arg);
/** What the node's last checkpoint says of a replica. */
struct stele_log_extent cluster_checkpointed(const struct cluster_node *node, const struct cluster_topic *topic,
                                             int number);
/** Any replica of the node may have lost data; only one has. */
void cluster_note_data_loss(struct cluster_node *node);
void cluster_note_replica_loss(struct cluster_node *node, const struct cluster_topic *topic, int number);
/** Injected corruption also costs the replica `name` the later records, when it sets them aside to refetch them. */
void cluster_note_set_aside(struct cluster_node *node, const char *name);
/** A call to its disk has failed in this life. A fault that is only armed does not count. */
bool cluster_disk_has_failed(const struct cluster_node *node);
/** D32: fails the run unless min.insync.replicas replicas have lost data since the record at `offset` was sent. */
void cluster_check_loss(struct cluster *run, const struct cluster_topic *topic, int number, int64_t offset);

/* cluster_rot.c */

/** Damages a batch of the node, or none. The fault is bit-rot or bad-sector, and its arg a seed. */
void cluster_rot(struct cluster_node *node, const struct cluster_fault *fault);
/** The same in a strict run: any committed batch of any topic, synced or not, on a node that may be down. Also
 * header-rot. */
void cluster_rot_any(struct cluster_node *node, const struct cluster_fault *fault);
/** Damages a .txnindex of the node, or none. The log has all that it says, so this needs no budget and no excuse. */
void cluster_rot_index(struct cluster_node *node, const struct cluster_fault *fault);
/** Damages one file that holds no records, or both copies of a manifest (cluster_state_rot.c). */
void cluster_rot_state(struct cluster_node *node, int64_t seed);
/** Tells the checkers that the replica has to refetch, or will notice that it has to. */
void cluster_note_lost_files(struct cluster_node *node, struct cluster_topic *topic, int number);

void cluster_note_rot(struct cluster_node *node, const struct cluster_topic *topic, int number, struct cluster_rot rot);
/** When a replica's log was opened: if its files are valid, no rot excuses it any more. */
void cluster_forget_repaired_rot(struct cluster_node *node, const struct cluster_known *known);
/** When a replica's log was opened after a power loss: notes as rot each batch with an epoch that no leader has had. A
 * torn write can leave garbage in that field alone, and no CRC covers it. */
void cluster_note_torn_epochs(struct cluster_node *node, const struct cluster_known *known);
/** Whether `header` belongs to a committed batch in the range of `rot`, and has another base offset than that batch. */
bool cluster_rot_has_moved(const struct cluster_rot *rot, const struct cluster_partition *partition,
                           const struct stele_batch_header *header);
/** Whether any segment in `dir` has a valid copy of the batch, with its base offset and epoch. Reads the whole log. */
bool cluster_files_hold(struct sim_disk *disk, const char *dir, const struct cluster_batch *batch);

/* cluster_keys.c */

/** Decides which topics are compacted, and draws their settings. */
void cluster_keys_draw_topics(struct cluster *run);
/** Draws up to CLUSTER_SETTINGS_MAX settings of a node's cleaner, and returns their number. */
int cluster_keys_draw_node(const struct cluster *run, int number, struct cluster_setting *out_settings);
/** Gives a record of a compacted topic its key, and may make it a tombstone. */
void cluster_keys_draw_record(const struct cluster *run, struct stele_prng *prng, struct cluster_record *record);
void cluster_keys_set_policy(struct cluster_operator *self, const struct cluster_fault *fault);
/** After the faults: sets every compacted topic up so that all of it gets cleaned. */
void cluster_keys_compact_all(struct cluster_operator *self);

/* cluster_compaction.c */

/** The offset below which the log may lack records; 0 for a topic that is never compacted. */
int64_t cluster_gaps_below(const struct cluster_topic *topic, const struct stele_log *log);
/** After an event of the node: C1 to C4 for an open replica, if its compacted range may have changed. */
void cluster_compaction_check(struct cluster_node *node, const struct cluster_known *known);
/** C3 and C5 for a consumer of a compacted topic that has passed the offsets up to `to`. Advances `expected`. */
void cluster_compaction_check_skipped(struct cluster_reader *reader, int32_t number, int64_t to);
/** C6. If it does not hold yet, says why. */
bool cluster_compaction_is_done(struct cluster *run, char *out_why, size_t bytes);

/* cluster_quorum.c */

/** The log of a node that takes part in the quorum, or NULL. */
struct stele_metadata_log *cluster_metadata_of(const struct cluster_node *node);
/** After an event of the node. */
void cluster_quorum_check(struct cluster_node *node);
/** All nodes that are left have the same log, one leads, and the settings are what they may be; says why not. */
bool cluster_quorum_agrees(struct cluster *run, const char **out_why);
void cluster_quorum_check_settings(struct cluster *run);

/* cluster_replicas.c */

/** After an event of the node. */
void cluster_replicas_check(struct cluster_node *node);
/** All that is committed, in every replica. */
void cluster_replicas_check_all(struct cluster *run);
/** Where all begin at least that hold it; -1: not known. */
int64_t cluster_replicas_floor(struct cluster *run, const struct cluster_topic *topic, int partition);
/** NULL: nobody leads, or more than one believes so. */
struct cluster_replica *cluster_replicas_leader(struct cluster *run, const struct cluster_topic *topic, int partition);
/** The latest wall time by which the node may apply retention now. */
int64_t cluster_retention_time_ms(const struct cluster_node *node);
/** It begins another life. */
void cluster_replicas_forget(struct cluster_node *node);

/* cluster_states.c */

void cluster_states_check(struct cluster_node *node);
/** The min.insync.replicas that must hold in `state`, computed without the product's code. */
int32_t cluster_min_isr(const struct cluster_topic *topic, const struct stele_partition_state *state);
void cluster_states_forget(struct cluster_node *node);
/** Of an enum cluster_internal. */
static inline const char *cluster_internal_name(int number)
{
    return number == CLUSTER_OFFSETS_TOPIC ? STELE_OFFSETS_TOPIC_NAME : STELE_TXN_TOPIC_NAME;
}
/** The newest metadata of any running node, valid until the next event; NULL: there is none. */
const struct stele_image *cluster_newest_image(const struct cluster *run);
/** That topic in it, or NULL. */
const struct stele_image_topic *cluster_internal_topic(const struct cluster *run, int number);
/** Every partition that is known has a leader. */
bool cluster_states_are_led(const struct cluster *run);
/** For who looks for what went wrong. */
void cluster_states_print(struct cluster *run);
/** Every partition has a leader, all living replicas in sync and the same; says why not. */
bool cluster_states_are_whole(struct cluster *run, const char **out_why);

/* cluster_client.c */

void cluster_clients_start(struct cluster *run);
/** Of a program that knows all nodes and asks a drawn one first. */
struct stele_client *cluster_client_new(struct cluster *run, struct sim_client *sim, struct stele_prng *prng,
                                        const char *timeout_ms);
/** Makes the topic of a name unless it is there; false when it is not yet. */
bool cluster_topic_make(struct cluster *run, struct sim_client *sim, int number);
/** True when a call went well; it may only fail with what may go well later. */
bool cluster_call_is_done(struct cluster *run, const struct sim_client *sim, const struct stele_result *result,
                          const char *call);

/** A record and the bytes of its message. The message points into the draft. */
struct cluster_draft {
    struct cluster_record record;
    struct stele_message message;
    int64_t tag;
    struct stele_header header;
    char key[CLUSTER_KEY_BYTES];
    uint8_t value[CLUSTER_VALUE_BYTES_MAX];
};
/** Completes a draft whose `record` says who sends it where. No other record may be sent before this one. */
void cluster_draft_draw(const struct cluster *run, struct stele_prng *prng, struct cluster_draft *draft);
/** Tells the checkers that it was sent, to the topic with that id. */
void cluster_draft_sent(struct cluster *run, const struct cluster_draft *draft, struct stele_uuid topic_id);
/** Tells them how it ended. */
void cluster_note_delivery(struct cluster *run, const struct sim_client *sim, struct stele_uuid topic_id,
                           const struct stele_delivery *delivery);

/* cluster_reader.c: the checks of a consumer by assignment, in either protocol. The caller sets the reader's first four
 * fields. */

/** Draws where a consumer begins: at 0, or near the end. */
int64_t cluster_reader_draw_offset(const struct cluster_reader *self, struct stele_prng *prng, int32_t partition);
/** The consumer reads the partition from `offset` on. */
void cluster_reader_assign(struct cluster_reader *self, int32_t partition, int64_t offset);
void cluster_reader_read(struct cluster_reader *self, const struct stele_record_view *record);
/** `arg` is the reader, as for stele_consumer_on_reset. */
void cluster_reader_reset(void *arg, const struct stele_reset *reset);
/** Its position has reached `end_offset`, so it must have got every record below. */
void cluster_reader_end(struct cluster_reader *self, int32_t partition, int64_t end_offset);

/* cluster_txns.c */

/** Draws up to CLUSTER_SETTINGS_MAX settings of a node, and returns their number. */
int cluster_txns_draw_node(const struct cluster *run, struct cluster_setting *out_settings);
/** Sets run->txns if the run has transactions. */
void cluster_txns_start(struct cluster *run);
/** A node has applied metadata. An unclean election may cost an internal topic its tail. */
void cluster_txns_note_elections(struct cluster *run, const struct stele_image *image);
/** A node has loaded a partition of __transaction_state. */
void cluster_txns_note_load(struct cluster *run);
/** After is_over: NULL, or what the producers or the auditor still have to do. */
const char *cluster_txns_step(const struct cluster *run);
/** The time that the auditor's final read was granted for pieces in the bucket, and has used. */
int64_t cluster_txns_read_us(const struct cluster *run);
void cluster_txns_free(struct cluster *run);

/* cluster_operator.c */

void cluster_operators_start(struct cluster *run);
/** A line whose time has come. */
bool cluster_operators_hold(const struct cluster *run); /* a voter is removed, or may be */
void cluster_operators_order(struct cluster *run, const struct cluster_fault *fault);
/** Starts a reassignment, or cancels it if `replicas` is NULL. True if the controller accepted the request. */
bool cluster_operator_reassign(struct cluster_operator *self, const char *topic, int32_t partition,
                               const int32_t *replicas, size_t count);

/* cluster_changes.c */

/** Runs raise-level on the operator's stack, and retries until it is acknowledged. */
void cluster_change_level(struct cluster_operator *self, const struct cluster_fault *fault);
/** Begins the line `throttle`, on the leaders' side, the followers' or both. A request that fails is not repeated. */
void cluster_change_throttle(struct cluster_operator *self, const struct cluster_fault *fault);
/** Tries once to remove the rates, if there are any. */
void cluster_change_unthrottle(struct cluster_operator *self);
/** Tries once to set memory.limit and small budgets for the cluster, or with 0 to remove them. */
void cluster_change_memory_limit(struct cluster_operator *self, int64_t bytes);
/** Removes the rates and the memory limit that the plan may have set, and retries until that is acknowledged. */
void cluster_changes_remove_limits(struct cluster_operator *self);
/** Runs add-partition. */
void cluster_change_partitions(struct cluster_operator *self, const struct cluster_fault *fault);
/** At the end: every node has the feature level that was acknowledged last. */
void cluster_changes_check(struct cluster *run);

/* cluster_limits.c */

/** Gives the nodes of a quarter of the strict seeds a small memory.limit, unless the frame has one. */
void cluster_limits_draw_memory(struct cluster_plan *plan);
/** The bytes of which the budgets of a node without memory.limit are parts. */
int64_t cluster_limits_draw_machine(const struct cluster_plan *plan);
/** Draws up to CLUSTER_SETTINGS_MAX memory budgets of a node, and returns their number. */
int cluster_limits_draw_node(const struct cluster *run, int number, struct cluster_setting *out_settings);
/** After an event of the node: counts the limits on memory and descriptors that it has reached. */
void cluster_limits_note(struct cluster_node *node);

/* cluster_salvage.c */

/** Salvages a partition whose leader has had a hole for a while, unless another replica should be able to take over. */
void cluster_salvage_look(struct cluster_operator *by);

/* cluster_replace.c */

/** Runs replace-voters on the operator's stack; returns when the spare nodes have replaced all others. */
void cluster_replace_voters(struct cluster_operator *self, const struct cluster_fault *fault);

#endif
