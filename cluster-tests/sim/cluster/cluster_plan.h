/* The faults of a run, worked out before it begins: one line for each, with its time, its kind, whom it befalls and for
 * how long. A seed makes a plan; a script is a plan as text, and runs as the plan did (cluster_script.h).
 *
 * A line stands for itself: what it begins, it ends ("for"; -1 s: it never ends), so that any lines can be left out.
 * Every class of faults has a stream of the seed for each machine, and half of the classes are off. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_PLAN_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_PLAN_H

#include "base/prng.h"
#include "cluster-tests/sim/cluster/cluster_script.h"
#include "cluster-tests/sim/mirror/sim_mirror.h"

#include <stdio.h>

/* name, text, class, what arg is */
#define CLUSTER_FAULTS(F)                                                                                              \
    F(KILL, "kill", KILL)                                                                                              \
    F(KILL_ALL, "kill-all", KILL)                                                                                      \
    F(POWER, "power", POWER)         /* arg 1: adversarial */                                                          \
    F(POWER_ALL, "power-all", POWER) /* arg 1: adversarial */                                                          \
    F(CRASH, "crash", CRASH) /* inside a call to its disk, so many calls from now; arg / 3: which; arg % 3: how */     \
    F(STOP, "stop", STOP)    /* in order */                                                                            \
    F(WIPE, "wipe", WIPE)    /* killed, and comes back with an empty disk */                                           \
    F(PAUSE, "pause", PAUSE)                                                                                           \
    F(SLOW_DISK, "slow-disk", SLOW_DISK)       /* each call takes up to arg us */                                      \
    F(SLOW_SYNC, "slow-sync", SLOW_DISK)       /* each sync takes arg us more */                                       \
    F(SYNC_FAIL, "sync-fail", DISK)            /* the arg-th sync from now fails */                                    \
    F(WRITE_FAIL, "write-fail", DISK)          /* the arg-th write */                                                  \
    F(FULL_DISK, "full-disk", FULL_DISK)       /* arg bytes are free */                                                \
    F(DRIFT, "drift", CLOCK)                   /* its clock goes faster by arg / 1000000 */                            \
    F(STEP, "step", CLOCK)                     /* its wall clock is set off by arg ms */                               \
    F(CLOCK_ERROR, "clock-error", CLOCK_ERROR) /* its wall clock is wrong by arg days */                               \
    F(NO_MEMORY, "no-memory", MEMORY)          /* arg allocations of a million fail */                                 \
    F(DELAY, "delay", DELAY)                   /* what a sends to b takes up to arg us longer */                       \
    F(STALL, "stall", STALL)                   /* the arg-th connection of the two */                                  \
    F(RESET, "reset", RESET)                   /* the same */                                                          \
    F(HALF_OPEN, "half-open", HALF_OPEN)       /* the same; odd: a learns of it */                                     \
    F(ONE_WAY, "oneway", ONE_WAY)              /* nothing comes from a to b */                                         \
    F(FIREWALL, "firewall", ONE_WAY)           /* nobody can connect to a */                                           \
    F(MTU, "mtu", ONE_WAY)                     /* a's large packets to other nodes are lost; arg 1: theirs to a too */ \
    F(CUT, "cut", PARTITION)                   /* nothing goes between a and b */                                      \
    F(ISOLATE, "isolate", PARTITION)           /* a from all nodes; arg 1: from clients too */                         \
    F(SPLIT, "split", PARTITION)               /* nodes whose bit is in arg from the others */                         \
    F(BRIDGE, "bridge", PARTITION)             /* the same, but for a, which reaches all */                            \
    F(RING, "ring", PARTITION)                 /* each node reaches its neighbours only */                             \
    /* Of scripts alone. */                                                                                            \
    F(DEAF, "deaf", ONE_WAY)        /* nothing comes from any node to a */                                             \
    F(HOLD, "hold", STALL)          /* the connection of the message that the line waited for */                       \
    F(READ_FAIL, "read-fail", DISK) /* every read of a's files whose path has the word */                              \
    F(ROT, "rot", DISK)             /* one place of a file of a whose path has the word is damaged; arg: seed */       \
    F(ELECT, "elect", STOP)         /* a program forces elections where nobody leads */                                \
    /* Of whoever runs the cluster (cluster_operator.c); a and b are a topic and a partition. */                       \
    F(DELETE_TOPIC, "delete-topic", TOPICS) /* and makes it anew after the time; 0 s: leaves that to programs */       \
    F(REASSIGN, "reassign", MOVES) /* to the nodes whose numbers are the digits of arg; ends by then; 0 s: not */      \
    F(PREFER, "prefer", MOVES)     /* the preferred leaders lead, of all partitions */                                 \
    F(REMOVE_VOTER, "remove-voter", VOTERS)      /* and is one again after the time */                                 \
    F(READMIT, "readmit", VOTERS)                /* a may vote with the disk that it has now */                        \
    F(DELETE_RECORDS, "delete-records", RECORDS) /* arg / 1000 of what is committed; 1001: all there is */             \
    F(RELOCATE, "relocate", DISK_MOVES)          /* on node arg / 10 to its log directory arg % 10, from 0 on */       \
    F(POLICY, "policy", POLICY) /* sets cleanup.policy of a compacted topic to enum cluster_policy arg */              \
    /* The spares replace all other nodes, then restart. arg % 3: stop, kill, power loss; */                           \
    /* arg / 3: --peers is then the original list, empty, or the current nodes. */                                     \
    F(REPLACE_VOTERS, "replace-voters", REPLACEMENT)                                                                   \
    /* Of one log directory of a, by its number, while the others go on. */                                            \
    F(DIR_FAIL, "dir-fail", DIRECTORY) /* every call of arg fails; then the node is started anew */                    \
    F(DIR_FULL, "dir-full", DIRECTORY) /* arg has no room */                                                           \
    F(BACK_UP, "back-up", FILE_LOSS)   /* a copy of a's disk is taken */                                               \
    /* arg: 1000 * topic + 100 * partition + enum sim_file_loss. With a duration, a is stopped for it first. */        \
    F(LOSE_FILES, "lose-files", FILE_LOSS)                                                                             \
    F(REMOUNT, "remount", CACHE_LOSS)       /* killed, and its page cache is lost within the same boot */              \
    F(BIT_ROT, "bit-rot", ROT)              /* of a batch that a has synced, and another in sync too; arg: seed */     \
    F(HEADER_ROT, "header-rot", HEADER_ROT) /* strict runs: of its base offset or leader epoch, which no CRC covers */ \
    F(BAD_SECTOR, "bad-sector", BAD_SECTOR) /* as bit-rot, but reads of one sector of the batch fail */                \
    /* Waits until a sets segments aside. arg % 5: enum cluster_ambush; arg / 5: the delay in us, or a crash's arg. */ \
    F(AMBUSH, "ambush", AMBUSH)                                                                                        \
    /* Holds the connection of the next message from or to a that is of the kind arg: enum cluster_late. */            \
    F(LATE, "late", LATE)                                                                                              \
    F(INDEX_ROT, "index-rot", INDEX_ROT)   /* a .txnindex of a is removed, shortened or corrupted; arg: seed */        \
    F(RAISE_LEVEL, "raise-level", UPGRADE) /* the operator raises the feature level to arg */                          \
    F(THROTTLE, "throttle", THROTTLE) /* replication of topic a; of its partition b, if given. arg: bytes a second */  \
    F(ADD_PARTITION, "add-partition", GROWTH)          /* to topic a. Not in a run with delete-topic. */               \
    F(NO_DESCRIPTORS, "no-descriptors", DESCRIPTORS)   /* arg of 1000 calls that need a descriptor find none */        \
    F(FEW_DESCRIPTORS, "few-descriptors", DESCRIPTORS) /* each data shard may use arg for log files */                 \
    F(MEMORY_LIMIT, "memory-limit", MEMORY_LIMIT) /* the operator lowers memory.limit to arg bytes on all nodes */     \
    /* A state file of a is damaged; arg: seed. With a duration, a is first killed, or stopped if arg is odd. */       \
    F(STATE_ROT, "state-rot", STATE_ROT)                                                                               \
    /* arg % 6: the kind (tier_objects.h); arg / 6: the bits of the calls that an outage concerns, or 0 for all. */    \
    F(BUCKET_FAULT, "bucket-fault", BUCKET)

enum cluster_fault_kind {
#define F(name, text, class) CLUSTER_##name,
    CLUSTER_FAULTS(F)
#undef F
        CLUSTER_FAULT_COUNT
};

enum cluster_class {
    CLUSTER_CLASS_KILL,
    CLUSTER_CLASS_POWER,
    CLUSTER_CLASS_CRASH,
    CLUSTER_CLASS_STOP,
    CLUSTER_CLASS_WIPE,
    CLUSTER_CLASS_PAUSE,
    CLUSTER_CLASS_SLOW_DISK,
    CLUSTER_CLASS_DISK,
    CLUSTER_CLASS_FULL_DISK,
    CLUSTER_CLASS_CLOCK,
    CLUSTER_CLASS_MEMORY,
    CLUSTER_CLASS_DELAY,
    CLUSTER_CLASS_STALL,
    CLUSTER_CLASS_RESET,
    CLUSTER_CLASS_HALF_OPEN,
    CLUSTER_CLASS_ONE_WAY,
    CLUSTER_CLASS_PARTITION,
    CLUSTER_CLASS_TOPICS,
    CLUSTER_CLASS_RECORDS,
    CLUSTER_CLASS_MOVES,
    CLUSTER_CLASS_VOTERS,
    CLUSTER_CLASS_DISK_MOVES,
    CLUSTER_CLASS_DIRECTORY,
    CLUSTER_CLASS_ROT,
    CLUSTER_CLASS_REPLACEMENT,
    CLUSTER_CLASS_CLOCK_ERROR,
    CLUSTER_CLASS_FILE_LOSS,
    CLUSTER_CLASS_CACHE_LOSS,
    CLUSTER_CLASS_POLICY,
    CLUSTER_CLASS_HEADER_ROT,
    CLUSTER_CLASS_BAD_SECTOR,
    CLUSTER_CLASS_AMBUSH,
    CLUSTER_CLASS_LATE, /* this and the next: only in runs with transactions */
    CLUSTER_CLASS_INDEX_ROT,
    CLUSTER_CLASS_UPGRADE, /* from here on, only in strict runs */
    CLUSTER_CLASS_THROTTLE,
    CLUSTER_CLASS_GROWTH,
    CLUSTER_CLASS_DESCRIPTORS,
    CLUSTER_CLASS_MEMORY_LIMIT,
    CLUSTER_CLASS_STATE_ROT,
    CLUSTER_CLASS_BUCKET,
    CLUSTER_CLASS_COUNT
};

enum cluster_policy { CLUSTER_POLICY_DELETE, CLUSTER_POLICY_COMPACT, CLUSTER_POLICY_BOTH, CLUSTER_POLICY_COUNT };

enum cluster_ambush {
    CLUSTER_AMBUSH_CRASH,
    CLUSTER_AMBUSH_KILL,
    CLUSTER_AMBUSH_POWER,
    CLUSTER_AMBUSH_KILL_LEADER,
    CLUSTER_AMBUSH_STOP_LEADER,
    CLUSTER_AMBUSH_COUNT
};

enum cluster_late {
    CLUSTER_LATE_ADMIT,
    CLUSTER_LATE_ADMIT_RESPONSE,
    CLUSTER_LATE_MARKERS,
    CLUSTER_LATE_MARKERS_RESPONSE,
    CLUSTER_LATE_END_TXN,
    CLUSTER_LATE_END_TXN_RESPONSE,
    CLUSTER_LATE_PRODUCE,
    CLUSTER_LATE_COUNT
};

enum { CLUSTER_FOR_EVER = -1, CLUSTER_NOBODY = -1 };

struct cluster_fault {
    enum cluster_fault_kind kind;
    int a, b; /* hosts: nodes from 0 on, behind them the clients; NOBODY; roles (cluster_script.h); or topic and
               * partition */
    int64_t at_us, for_us, arg;
    struct cluster_words words; /* what only scripts say */
};

/** A line, and what belongs to it while it lasts. */
struct cluster_line {
    struct cluster_fault fault;
    struct sim_event begin, end;
    enum cluster_line_state state;
    bool is_on;
    int it, connection;          /* whom the event was about that it waited for, and where it was sent; -1 */
    int64_t from_tag, from_lost; /* records from there on are new to it, and losses */
    int64_t from_purged;         /* and removed tombstones */
    void *arg;
};

struct cluster_plan {
    uint64_t seed;
    int node_count, client_count;
    uint64_t no_classes; /* bits of those that never come */
    struct cluster_frame frame;
    const struct mirror_case *mirror; /* not NULL: a run of two clusters, which uses only the seed */
    struct cluster_line *lines;       /* in the order of their times */
    int64_t count, capacity;
};

struct cluster_plan_frame {
    int64_t from_us, to_us; /* faults begin in between */
};

/** In some seeds of three nodes, adds three spare nodes for replace-voters. Call it before cluster_plan_make. */
void cluster_plan_draw_spares(struct cluster_plan *plan);
/** The value that a script or configuration gives every topic; NULL: none. */
const char *cluster_frame_topic_setting(const struct cluster_frame *frame, const char *name);
/** Whether a script or configuration gives every topic flush.before.ack. */
bool cluster_frame_flushes(const struct cluster_frame *frame);
/** Whether the run has compacted topics: as cleanup.policy says, or in a third of the seeds that choose their topics.
 */
bool cluster_plan_compacts(const struct cluster_plan *plan);
/** Whether the run has transactions: if transaction.state.log.num.partitions is set, and in half of the seeds that
 * choose their topics and their groups. */
bool cluster_plan_has_txns(const struct cluster_plan *plan);
/** Whether the run has a group: if offsets.topic.num.partitions is set, and in a third of the seeds that choose their
 * topics. */
bool cluster_plan_has_groups(const struct cluster_plan *plan);
/** The highest number of a topic whose files faults may hit (cluster_target). */
int cluster_plan_last_target(const struct cluster_plan *plan);
/** The value that a script or configuration gives every node; NULL: none. */
const char *cluster_frame_node_setting(const struct cluster_frame *frame, const char *name);
/** Makes an empty plan strict. A third of the seeds then have flush.before.ack everywhere. */
void cluster_plan_make_strict(struct cluster_plan *plan);
/** What happens in the run of its seed. */
void cluster_plan_make(struct cluster_plan *plan, const struct cluster_plan_frame *frame);
void cluster_plan_add(struct cluster_plan *plan, const struct cluster_fault *fault);
/** Whether any line is of that kind. */
bool cluster_plan_has(const struct cluster_plan *plan, enum cluster_fault_kind kind);
void cluster_plan_free(struct cluster_plan *plan);
const char *cluster_fault_name(enum cluster_fault_kind kind);
enum cluster_class cluster_fault_class(enum cluster_fault_kind kind);
/** Whoever runs the cluster does it, by a call. */
bool cluster_class_is_call(enum cluster_class class);
/** Only strict runs draw it. */
bool cluster_class_is_strict(enum cluster_class class);
/** Its a and b are a topic and a partition. */
bool cluster_fault_is_of_topic(enum cluster_fault_kind kind);
const char *cluster_class_name(enum cluster_class class);
/** In the order of their times; what a line follows stays before it. */
void cluster_plan_sort(struct cluster_plan *plan);

/* cluster_script.c */

enum { CLUSTER_TEXT_BYTES = 300 };
void cluster_fault_text(const struct cluster_fault *fault, int node_count, char out_text[CLUSTER_TEXT_BYTES]);
void cluster_plan_write(const struct cluster_plan *plan, FILE *file);
/** `plan_of` makes the empty plan of a seed with so many nodes. False, with the number of the line that makes no sense,
 * or 0 when the file cannot be read. */
bool cluster_plan_read(struct cluster_plan *plan, const char *path,
                       void (*plan_of)(struct cluster_plan *plan, uint64_t seed, int node_count), int *out_line);

/** As the frame says, or else the seed. */
static inline int cluster_plan_clients(const struct cluster_plan *plan)
{
    return plan->frame.client_count > 0 ? plan->frame.client_count : plan->client_count;
}

/** The number of nodes that form the cluster; the spares follow them. */
static inline int cluster_plan_founders(const struct cluster_plan *plan)
{
    return plan->node_count - plan->frame.spare_count;
}

#endif
