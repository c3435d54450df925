/* One run with two clusters. An operator follows a case (mirror_cases.c) as straight code: it starts writers and
 * faults, gives the mirror's commands, and audits the result. The rules MR1 to MR9 are in docs/dev/simulator.md. They
 * use only what clients, log lines and files show, and have no excuses.
 *
 * An *era* is the time in which one cluster takes the writes. Cluster `era % 2` does, and the other is its copy. */
#ifndef STELE_CLUSTER_TESTS_SIM_MIRROR_RUN_H
#define STELE_CLUSTER_TESTS_SIM_MIRROR_RUN_H

#include "cluster-tests/sim/cluster/cluster_kafka.h"
#include "cluster-tests/sim/mirror/sim_mirror.h"
#include "cluster-tests/sim/runtime/sim_server.h"
#include "proto/record_batch.h"

enum {
    MIRROR_SIDES = 2,
    MIRROR_NODES = 3, /* of each side */
    MIRROR_ERAS = 3,
    MIRROR_WRITERS = 3, /* of each era */
    MIRROR_TOPICS_MAX = 48,
    MIRROR_PARTITIONS_MAX = 3,
    MIRROR_CUTS_MAX = 8,
    MIRROR_KEYS = 24, /* of each era */
    MIRROR_SECOND_US = 1000000
};

#define MIRROR_NAME "m"
#define MIRROR_GROUP "g"

struct mirror_run;

struct mirror_case {
    const char *name;
    void (*play)(struct mirror_run *run);
    void (*prepare)(struct mirror_run *run); /* before the nodes start; may be NULL */
    bool has_one_side;                       /* the nodes of side 1 do not start */
};

/* The ledger: what clients have sent, and were told. */

enum mirror_outcome { MIRROR_TXN_UNKNOWN, MIRROR_TXN_COMMITTED, MIRROR_TXN_ABORTED };

/** Its index, the tag, is in the record's header. */
struct mirror_record {
    int era, topic;
    int32_t partition, key;
    int64_t txn;    /* index of its outcome; -1: not transactional */
    int64_t offset; /* where it was first acknowledged or seen; -1: nowhere yet */
    int64_t timestamp;
    struct stele_batch_header batch; /* as first seen; length 0: not seen yet */
    bool is_tombstone, is_acknowledged;
    bool is_given_up;    /* by a failover or an unclean election */
    bool may_be_cleaned; /* in favour of a record that was given up */
};

struct mirror_partition {
    int64_t start_offset;            /* the operator has deleted the source's records below it */
    int64_t seen_end;                /* after the last mirrored record that a client has read from the copy */
    int64_t seen_commit;             /* the last group offset that a client has read from the copy */
    int64_t own_offset;              /* the first that the last promotion did not take from the source */
    int64_t committed[MIRROR_SIDES]; /* the last group offset that a client has sent there; 0: none */
    int committed_in;                /* the latest era in which one has */
};

struct mirror_topic {
    char name[16];
    int32_t partition_count;
    bool is_compacted, has_txns;
    bool expires;                         /* after TIER_RETENTION_MS */
    const struct stele_setting *settings; /* NULL: the usual ones */
    struct mirror_partition partitions[MIRROR_PARTITIONS_MAX];
};

/* Clients. */

/** Writes in an era, on the stack of `sim`. */
struct mirror_writer {
    struct mirror_run *run;
    struct sim_client *sim;
    struct stele_client *client;
    int era;
    struct stele_producer *producers[MIRROR_TOPICS_MAX];
    struct stele_transactor *transactor; /* NULL: it is not transactional */
    int64_t txn;                         /* the open one */
    int64_t acknowledged_end[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX];
    int64_t failures;
    struct stele_result failure; /* the last */
};

/** A client that runs beside the operator. */
struct mirror_actor {
    struct sim_client sim;
    struct mirror_run *run;
    int era, number;
    uint64_t committed_topics; /* bits; the others keep the offsets that were copied */
    bool must_stop;
};

/** A record or a control record, as a replica shows it. */
struct mirror_entry {
    int64_t offset;
    int64_t tag;     /* -1: a control record */
    int16_t control; /* its type */
    struct stele_batch_header batch;
    bool is_hidden;        /* by the aborted transactions of a read_committed fetch */
    bool is_committed;     /* by the markers in this log; true outside transactions */
    int64_t marker_offset; /* of its transaction; its own offset outside one; -1: the transaction is open */
};

/** Zero it before the first read, and free `entries`. */
struct mirror_log {
    int topic;
    int32_t partition;
    struct mirror_entry *entries;
    int64_t count, capacity;
    int64_t start_offset, end_offset; /* of what has been read; only tier_read sets the start */
    bool may_overlap;                 /* the first batch may contain end_offset; the owner then judges it */
};

/* The clusters. */

struct mirror_node {
    struct sim_server server;
    struct mirror_run *run;
    int side, host;
    struct sim_event up;
    int64_t down_us;    /* how long its next death lasts; -1: until mirror_node_start */
    enum sim_death how; /* of a crash in a disk call */
    int64_t crashes;    /* in a disk call */
    bool is_unused;     /* it stays down */
    bool takes_others;  /* such a crash kills the other nodes of its cluster too */
};

/** Nothing goes from the hosts in `from` to those in `to`. Both are bit sets. */
struct mirror_cut {
    struct mirror_run *run;
    struct sim_event end;
    uint32_t from, to;
};

struct mirror_run {
    struct sim_world world;
    struct stele_mem mem; /* the checker's */
    const struct mirror_case *which;
    struct stele_prng prng, fault_prng;
    bool flushes; /* every log has flush.before.ack, so any node may lose power */
    struct mirror_node nodes[MIRROR_SIDES][MIRROR_NODES];
    char addresses[MIRROR_SIDES][64];
    const char *bootstrap; /* of a new mirror; NULL: all nodes of its source */
    struct mirror_cut cuts[MIRROR_CUTS_MAX];
    struct sim_event fault;
    int64_t faults_until_us;
    bool may_stop, may_truncate; /* a mirrored partition may, because the case has made it diverge */
    bool may_skip;               /* the case deletes records that may not be copied yet */
    int64_t forced_producer_id;  /* of the producers that start now; 0: they keep the one that they get */
    struct mirror_topic topics[MIRROR_TOPICS_MAX];
    int topic_count;
    struct mirror_record *records;
    int64_t record_count, record_capacity, acknowledged;
    enum mirror_outcome *outcomes;
    int64_t txn_count, txn_capacity;
    struct sim_client operator;
    struct stele_client *admins[MIRROR_SIDES]; /* the operator's */
    struct mirror_actor writers[MIRROR_ERAS][MIRROR_WRITERS], watcher;
    int64_t reached[MIRROR_POINT_COUNT];

    /* Only with --tier. */
    struct sim_bucket bucket;
    struct sim_event bucket_fault, upset;
    struct mirror_node *uploader;                          /* whom `upset` hits */
    char cluster_ids[MIRROR_SIDES][STELE_UUID_TEXT_BYTES]; /* as the keys of their first PUTs begin */
    bool keeps_objects;                                    /* the bucket refuses every DELETE */
    bool is_copy;                                          /* side 0 runs on old disks, and may change nothing */
    bool is_newest_short; /* a full bucket has freed deleted records of the newest snapshot */
};

static inline int mirror_source_of(int era)
{
    return era % MIRROR_SIDES;
}
static inline int mirror_copy_of(int era)
{
    return (era + 1) % MIRROR_SIDES;
}
static inline int64_t mirror_draw(struct mirror_run *run, int64_t low, int64_t high)
{
    return stele_prng_range(&run->prng, low, high);
}
static inline bool mirror_one_in(struct mirror_run *run, int64_t count)
{
    return mirror_draw(run, 1, count) == 1;
}

/* mirror_world.c */

void mirror_node_set(struct mirror_node *node, const char *name, const char *value);
/** From DOWN. */
void mirror_node_start(struct mirror_node *node);
/** Does nothing to a node that is down or dying. `down_us` as in the node. */
void mirror_node_kill(struct mirror_node *node, enum sim_death death, int64_t down_us);
struct stele_client *mirror_client_new(struct mirror_run *run, struct sim_client *sim, int side);
/** Pauses before another attempt. Fails the run if `what`, which began at `since_us`, has taken a minute without
 * faults. */
void mirror_retry(struct mirror_run *run, struct sim_client *sim, int64_t since_us, const char *what, const char *why);

/* mirror_faults.c */

void mirror_faults_init(struct mirror_run *run);
/** Random faults within the budget hit both clusters for so long. */
void mirror_faults_for(struct mirror_run *run, int64_t us);
/** Ends them, and waits on the operator's stack until every node serves. */
void mirror_faults_end(struct mirror_run *run);
/** Cuts the network between the clusters, or restores it. */
void mirror_faults_separate(struct mirror_run *run, bool is_on);
/** Likewise between a node and the others of its cluster. */
void mirror_faults_isolate(struct mirror_node *node, bool is_on);
/** Likewise between two nodes. */
void mirror_faults_cut_link(const struct mirror_node *a, const struct mirror_node *b, bool is_on);
void mirror_faults_isolate_for(struct mirror_node *node, int64_t us);
/** The node crashes in its `call`-th write or sync from now; 0 disarms it. */
void mirror_faults_arm(struct mirror_node *node, int64_t call);

/* mirror_clients.c */

/** With `transactional_id` the writer must write inside transactions. It uses a new producer for each topic. */
void mirror_writer_open(struct mirror_writer *writer, struct mirror_run *run, struct sim_client *sim, int era,
                        const char *transactional_id);
/** Leaves a transaction open. */
void mirror_writer_close(struct mirror_writer *writer);
/** Sends records and waits for their outcomes. False: one has failed. */
bool mirror_write(struct mirror_writer *writer, int topic, int32_t partition, int64_t count);
/** False, from both: the writer must be closed. */
bool mirror_txn_begin(struct mirror_writer *writer);
bool mirror_txn_end(struct mirror_writer *writer, bool is_commit);
/** Commits, for MIRROR_GROUP, the offset after the writer's last acknowledged record in the partition, if any. */
void mirror_commit(struct mirror_writer *writer, int topic, int32_t partition);
void mirror_actor_start(struct mirror_actor *actor, const char *name, void (*script)(struct sim_client *sim));
/** Starts writers for all topics. One commits offsets, and one uses transactions. */
void mirror_writers_start(struct mirror_run *run, int era);
/** Waits until they have stopped. The transactional one may leave its transaction open. */
void mirror_writers_stop(struct mirror_run *run, int era);
/** Starts a client that reads the copy of an era, and checks MR1, MR7 and MR8 while it is mirrored. */
void mirror_watcher_start(struct mirror_run *run, int era);
void mirror_watcher_stop(struct mirror_run *run);

/* mirror_operator.c. All of it runs on the operator's stack, and repeats a command until it has taken effect. */

/** Creates a topic on the source of era 0 and returns its number. */
int mirror_topic_create(struct mirror_run *run, const struct mirror_topic *shape, int32_t replicas);
void mirror_topic_grow(struct mirror_run *run, int topic);
/** Deletes the source's records below `offset`, which is the first of a batch. */
void mirror_records_delete(struct mirror_run *run, int topic, int32_t partition, int64_t offset);
/** Forces an unclean election in the first partition of topic 0 on side 0, which must lose its leader. */
void mirror_force_election(struct mirror_run *run);
/** The leader of a partition; NULL never. */
struct mirror_node *mirror_leader(struct mirror_run *run, int side, int topic, int32_t partition);
struct mirror_node *mirror_controller(struct mirror_run *run, int side);
/** Waits until every transaction that the side has decided has its markers. */
void mirror_await_markers(struct mirror_run *run, int side);
/** Creates the mirror of an era. After era 0 it adopts the existing topics. */
void mirror_create(struct mirror_run *run, int era);
/** Waits until the copy has every topic. */
void mirror_await_topics(struct mirror_run *run, int era);
/** Waits until the leader of a mirrored partition reports `stop`; with RUNNING, until it has caught up. */
struct stele_mirror_partition mirror_await_stop(struct mirror_run *run, int era, int topic, int32_t partition,
                                                enum stele_mirror_stop stop);
/** Gives the command until the controller responds that the truncation has finished. */
void mirror_truncate_once(struct mirror_run *run, int era);
/** Truncates the partitions that have diverged, which they must have at own_offset, until all of them copy. */
void mirror_truncate(struct mirror_run *run, int era);
/** Promotes or fails over a topic, or with -1 the whole mirror, and waits until that is complete. */
void mirror_promote(struct mirror_run *run, int era, int topic, bool is_failover);
/** Sends one request to fail every topic over. Returns whether their promotions have begun. */
bool mirror_fail_over_once(struct mirror_run *run, int era);

/* mirror_log.c */

/** One fetch from any replica, at the log's end. It compares each record with the ledger. False: it has failed. */
bool mirror_log_fetch(struct mirror_run *run, struct cluster_kafka *kafka, const struct mirror_node *node,
                      bool is_read_committed, struct mirror_log *log);
/** The same, and returns the partition's error code. */
int mirror_log_try_fetch(struct mirror_run *run, struct cluster_kafka *kafka, const struct mirror_node *node,
                         bool is_read_committed, struct mirror_log *log);
/** Whether the node's files have a later batch, but none with `offset`. */
bool mirror_log_is_below(struct mirror_run *run, const struct mirror_node *node, int topic, int32_t partition,
                         int64_t offset);
/** Whether the replica responds that `offset` is out of range. */
bool mirror_log_refuses(struct mirror_run *run, struct cluster_kafka *kafka, const struct mirror_node *node,
                        const struct mirror_log *log, int64_t offset);
/** Reads the whole log from the node's files, likewise. */
void mirror_log_load(struct mirror_run *run, const struct mirror_node *node, struct mirror_log *log);
/** Sets is_committed and marker_offset. */
void mirror_log_resolve(struct mirror_log *log);
/** How many of a side's replicas have the offset, or a later one, in their files. */
int mirror_log_holders(struct mirror_run *run, int side, int topic, int32_t partition, int64_t offset);
/** MR5: notes where a client was told that a record is, or has found it. */
void mirror_record_at(struct mirror_run *run, int64_t tag, int64_t offset);

/* mirror_audit.c */

/** After the promotion that has ended an era, without faults and writers: checks all rules. */
void mirror_audit(struct mirror_run *run, int era, bool was_failover);
/** Reads the group's offsets. 0: none. */
bool mirror_read_offsets(struct mirror_run *run, struct stele_client *client,
                         int64_t out_offsets[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX]);

#endif
