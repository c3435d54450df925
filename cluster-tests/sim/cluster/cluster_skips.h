/* Why a planned fault was not injected. The summary counts each reason, so that a generator that has become too narrow
 * shows. Counting changes nothing in a run. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_SKIPS_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_SKIPS_H

#define CLUSTER_SKIPS(S)                                                                                               \
    S(NO_TARGET, "no such host or directory")                                                                          \
    S(NODE_DOWN, "node down or stopping")                                                                              \
    S(NO_CONNECTION, "no connection")                                                                                  \
    S(NO_TRIGGER, "no refetch or message to hit")                                                                      \
    S(NO_DATA, "no suitable file or batch")                                                                            \
    S(NO_GROWTH, "topic missing or at three partitions")                                                               \
    S(OPERATOR_BUSY, "operator busy")                                                                                  \
    S(QUORUM, "wipe that the quorum would not survive")                                                                \
    S(BUDGET, "no room in the budget")                                                                                 \
    S(UNREGISTERED, "removal of a voter that has never registered")                                                    \
    S(ONLY_STRICT, "only for strict runs")                                                                             \
    S(MIN_ISR, "file loss with min.insync.replicas=1")                                                                 \
    S(HIDDEN_LOSS, "loss after the last checkpoint")                                                                   \
    S(SYNC_MARKER, "loss of a failed sync's marker")                                                                   \
    S(LAST_IDENTITY, "a log directory's last record of its identity")                                                  \
    S(LAST_EPOCH, "a log directory's last record of its broker epoch")                                                 \
    S(FRESH_HEADER, "header rot in a fresh batch")                                                                     \
    S(PLAUSIBLE_EPOCH, "header rot to a plausible epoch")

enum cluster_skip {
#define S(name, text) CLUSTER_SKIP_##name,
    CLUSTER_SKIPS(S)
#undef S
        CLUSTER_SKIP_COUNT
};

#endif
