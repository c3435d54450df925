/* Moves of replicas between the log directories of a node. Each function returns an exit code, and has reported an
 * error. */
#ifndef STELE_CLI_DIR_MOVES_H
#define STELE_CLI_DIR_MOVES_H

#include "cli/cluster/plan_file.h"

/** Returns when every replica is in its directory, or a move has stopped. `node_id` -1: the bootstrap node. */
int stele_dir_moves_wait(const struct stele_cli *cli, struct stele_client *client, int32_t node_id,
                         const struct stele_replica_move *moves, size_t count);
/** Starts the moves that the plan's log_dirs ask for. Call it after the reassignments have begun: it gives each node 10
 * seconds to create its new replicas. */
int stele_dir_moves_start_plan(const struct stele_cli *cli, struct stele_client *client,
                               const struct stele_plan_file *plan);
int stele_dir_moves_wait_for_plan(const struct stele_cli *cli, struct stele_client *client,
                                  const struct stele_plan_file *plan);

#endif
