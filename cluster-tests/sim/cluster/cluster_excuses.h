/* What the per-event checks accept although it breaks an invariant, because a fault explains it. Each excuse is limited
 * to a partition, offsets and a time (docs/dev/simulator.md), and every use is counted.
 *
 *  ST12. A strict run uses no excuse for a loss. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_EXCUSES_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_EXCUSES_H

#include "cluster-tests/sim/runtime/sim_world.h"

/* These concern only the replica or node that a fault has hit. The partition keeps every record. */
#define CLUSTER_DAMAGE_EXCUSES(E)                                                                                      \
    E(ROTTEN, "a corrupted batch differs")                                                                             \
    E(REFILLING, "a replica that lost files differs")                                                                  \
    E(REFETCH, "a damaged replica is truncated")                                                                       \
    E(DISCARDED, "a replica with gaps outside the ISR starts over")                                                    \
    E(UNREPORTED, "a replica that lost data is still in the ISR")                                                      \
    E(UNSEEN, "only a damaged replica showed a record of an internal topic")                                           \
    E(NODE, "a node with a disk or memory fault fails to start or stop")

/* A node expires records by its own clock, unless that is wrong by minutes (docs/retention.md). */
#define CLUSTER_CLOCK_EXCUSES(E)                                                                                       \
    E(EARLY_RETENTION, "retention goes by a stepped clock")                                                            \
    E(EARLY_PURGE, "a tombstone expires by a stepped or drifting clock")

/* Committed records are gone. Only faults beyond the budget of strict runs can cause that. */
#define CLUSTER_LOSS_EXCUSES(E)                                                                                        \
    E(LOSS, "loss after min.insync.replicas replicas lost data")                                                       \
    E(ALONE, "loss on the only replica")                                                                               \
    E(OVERRULED, "loss in an election forced without a replica")                                                       \
    E(DEPOSED, "loss of what a leader commits after an unclean election deposed it")                                   \
    E(GROUP, "loss in __consumer_offsets")                                                                             \
    E(LOST_RECORD, "a lost record was acknowledged or read")                                                           \
    E(DIVERGED, "a log differs or starts elsewhere after a loss")                                                      \
    E(SALVAGE, "the operator salvages a partition")                                                                    \
    E(STALE, "a salvage leaves out a cleaned batch")                                                                   \
    E(GAP, "a consumer skips a gap of a salvaged log")                                                                 \
    E(TRUNCATION, "truncation after a loss")                                                                           \
    E(RESET, "a reset in a lost range")                                                                                \
    E(SKIPPED, "a consumer skips a lost offset")                                                                       \
    E(UNREAD, "a group skips a lost offset")                                                                           \
    E(TXN, "a transaction that lost records, markers or its coordinator's state")

#define CLUSTER_EXCUSES(E) CLUSTER_DAMAGE_EXCUSES(E) CLUSTER_CLOCK_EXCUSES(E) CLUSTER_LOSS_EXCUSES(E)

enum cluster_excuse {
#define E(name, text) CLUSTER_EXCUSE_##name,
    CLUSTER_EXCUSES(E)
#undef E
        CLUSTER_EXCUSE_COUNT
};

struct cluster_excuses {
    struct sim_world *world;
    bool is_strict;
    int64_t counts[CLUSTER_EXCUSE_COUNT];
};

/** Returns `applies`, and counts the excuse if it does. An excuse for a loss fails a strict run (sim_world_fail). */
bool cluster_excuses_use(struct cluster_excuses *excuses, enum cluster_excuse excuse, bool applies);

#endif
