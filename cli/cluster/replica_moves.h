/* Carries out many reassignments, a batch at a time, under a throttle and with progress on standard error. */
#ifndef STELE_CLI_REPLICA_MOVES_H
#define STELE_CLI_REPLICA_MOVES_H

#include "cli/common/options.h"

struct stele_replica_moves {
    const struct stele_partition_wish *targets;
    const int64_t *bytes; /* for each target, what its new replicas have to copy */
    size_t count;
    size_t batch;             /* partitions that move at once: 1 to STELE_CLI_LIST_MAX */
    int64_t bytes_per_second; /* for each node; 0: no throttle */
};

/** Returns an exit code when every partition has its target replicas and a preferred leader was requested, or after the
 * first error, which it has reported. SIGINT, SIGTERM and SIGHUP cancel the current batch. It removes its
 * throttle, or prints the commands that do. */
int stele_replica_moves_run(const struct stele_cli *cli, struct stele_client *client,
                            const struct stele_replica_moves *moves);

#endif
