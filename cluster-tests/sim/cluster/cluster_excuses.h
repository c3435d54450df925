/* What the checks accept although it breaks an invariant, because faults beyond the budget caused it, and the faults
 * that the generator leaves out because the checks would fail. Each is limited to a partition, offsets and a time
 * (docs/dev/simulator.md), and the summary counts them. The checker of strict runs has none. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_EXCUSES_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_EXCUSES_H

#define CLUSTER_EXCUSES(E)                                                                                             \
    E(ROTTEN, "a corrupted batch differs")                                                                             \
    E(REFILLING, "a replica that lost files differs")                                                                  \
    E(REFETCH, "a damaged replica is truncated")                                                                       \
    E(LOSS, "loss after min.insync.replicas replicas lost data")                                                       \
    E(OVERRULED, "loss in an election forced without a replica")                                                       \
    E(SALVAGE, "the operator salvages a partition")                                                                    \
    E(STALE, "a salvage leaves out a cleaned batch")                                                                   \
    E(GAP, "a consumer skips a gap of a salvaged log")                                                                 \
    E(TRUNCATION, "truncation after a loss")                                                                           \
    E(RESET, "a reset in a lost range")                                                                                \
    E(SKIPPED, "a consumer skips a lost offset")                                                                       \
    E(UNREAD, "a group skips a lost offset")                                                                           \
    E(TXN, "a transaction that lost records, markers or its coordinator's state")                                      \
    E(NO_HIDDEN_LOSS, "not injected: a loss without evidence")

enum cluster_excuse {
#define E(name, text) CLUSTER_EXCUSE_##name,
    CLUSTER_EXCUSES(E)
#undef E
        CLUSTER_EXCUSE_COUNT
};

#endif
