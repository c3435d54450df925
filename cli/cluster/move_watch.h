/* Tells a user who waits for reassignments that one of them cannot finish until a node is back. */
#ifndef STELE_CLI_MOVE_WATCH_H
#define STELE_CLI_MOVE_WATCH_H

#include "cli/common/progress.h"
#include "client/stele.h"

/** All zero at first. */
struct stele_move_watch {
    int64_t next_us;
    char said[400];
};

/** Call it with each fresh description of the moving topics. At most every 2 seconds it polls for the nodes' states.
 * It warns on standard error of the first partition that is stuck, once for each cause. */
void stele_move_watch_check(struct stele_move_watch *watch, struct stele_client *client,
                            const struct stele_topic_descriptions *topics, struct stele_progress *progress);

#endif
