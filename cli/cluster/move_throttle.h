/* The throttle of replicas that are moved: set for the topics and the cluster before, taken away when it is done. */
#ifndef STELE_CLI_MOVE_THROTTLE_H
#define STELE_CLI_MOVE_THROTTLE_H

#include "cli/common/options.h"

enum { STELE_THROTTLE_TOPICS_MAX = 1000 };

struct stele_move_throttle {
    const char *topics[STELE_THROTTLE_TOPICS_MAX]; /* whose lists were set; the wishes' own */
    size_t topic_count;
    bool has_rates;
};

/** Call it before the first begin. Fails if the cluster or a topic of these moves has a throttle already, and prints
 * the commands that remove every throttle. Returns an exit code. */
int stele_move_throttle_check(const struct stele_cli *cli, struct stele_client *client,
                              const struct stele_partition_wish *wishes, size_t count);
/** For cancelled moves: the same as a warning. The throttle stays, because it may be another command's. */
void stele_move_throttle_warn(const struct stele_cli *cli, struct stele_client *client,
                              const struct stele_partition_wish *wishes, size_t count);
/** Bounds what catches up for these wishes to `rate` bytes a second of each node: new replicas on the follower's side,
 * those that there are on the leader's. Anything but STELE_CLI_DONE: said on stderr, and nothing is left of it. */
int stele_move_throttle_begin(const struct stele_cli *cli, struct stele_client *client, int64_t rate,
                              const struct stele_partition_wish *wishes, size_t count,
                              struct stele_move_throttle *out_throttle);
/** Removes the throttle. If that fails, prints the commands that do. Returns an exit code. */
int stele_move_throttle_end(const struct stele_cli *cli, struct stele_client *client,
                            const struct stele_move_throttle *throttle);

#endif
