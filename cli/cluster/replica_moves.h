/* Carries out a plan's reassignments, a batch at a time, under a throttle and with progress on standard error. */
#ifndef STELE_CLI_REPLICA_MOVES_H
#define STELE_CLI_REPLICA_MOVES_H

#include "cli/cluster/cluster_layout.h"

struct stele_replica_moves {
    size_t batch;                             /* partitions that move at once: 1 to STELE_CLI_LIST_MAX */
    int64_t bytes_per_second;                 /* for each node; 0: no throttle */
    int32_t cordoned_ids[STELE_CLI_LIST_MAX]; /* the run stops if one of these nodes is uncordoned */
    size_t cordoned_count;
    struct stele_document *document; /* its list "skipped" gets a row for each skipped move */

    /* Set by the run. */
    size_t skipped_count;
    size_t overruled_count; /* of those, the moves that another command cancelled or replaced */
};

/** Returns an exit code, and reports an error if a node of `cordoned_ids` is registered without a cordon. */
int stele_replica_moves_check_cordons(const struct stele_cli *cli, const struct stele_replica_moves *moves,
                                      const struct stele_cluster_description *cluster);

/** Call it after stele_layout_list_moves. Compares each move with the present cluster just before it is sent, and has
 * the controller do the same. A move whose topic, replicas or new nodes have changed is skipped and named on standard
 * error; that alone is no error.
 *
 * Returns an exit code when every other partition has its target replicas and a preferred leader was requested, or
 * after the first error, which it has reported. SIGINT, SIGTERM and SIGHUP cancel the current batch. It removes its
 * throttle, or prints the commands that do. */
int stele_replica_moves_run(const struct stele_cli *cli, struct stele_client *client, const struct stele_layout *layout,
                            struct stele_replica_moves *moves);

#endif
