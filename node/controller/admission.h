/* Refuses changes that would take a node beyond memory.budget.metadata.
 *
 * A node's need is estimated from the image, because replicas open after a change is committed, and on other nodes. The
 * active controller's budget stands for that of every node. Only a change that adds something is refused:
 *  - A topic, partition or replica, if a node that gets a replica would exceed the budget.
 *  - A config, ACL, user or quota, if a node would exceed the budget and these together take more than an eighth of its
 *    scale. An operator can therefore still lock out the client that has filled the budget with topics. The memory.*
 * settings are never refused. */
#ifndef STELE_NODE_CONTROLLER_ADMISSION_H
#define STELE_NODE_CONTROLLER_ADMISSION_H

#include "node/controller/active.h"

enum { STELE_ACLS_MAX = 100000 }; /* of a cluster */

/** Checks the records that were added to a turn. `client` is for stele_budget_note. Takes time in proportion to the
 * records, and near the budget to all partitions. Errors, with a text: POLICY_VIOLATION. */
STELE_MUST_CHECK enum stele_err stele_admit_turn(const struct stele_active_turn *turn, const char *client,
                                                 struct stele_error *error);
/** The same for a dry run, whose earlier turns have added `planned_bytes` that the image lacks. */
STELE_MUST_CHECK enum stele_err stele_admit_planned_turn(const struct stele_active_turn *turn, int64_t planned_bytes,
                                                         const char *client, struct stele_error *error);
/** What the turn's records add to the node that gets the most. */
int64_t stele_admission_bytes(const struct stele_active_turn *turn);
/** Before `count` new partitions are placed, which takes memory itself: refuses them if no placement can fit. Errors:
 * the same. */
STELE_MUST_CHECK enum stele_err stele_admit_partitions(const struct stele_active *active, int32_t count,
                                                       const char *client, struct stele_error *error);

#endif
