/* The node's settings table (settings.def) and what is made from it. */
#ifndef STELE_NODE_SETTINGS_H
#define STELE_NODE_SETTINGS_H

#include "base/arena.h"
#include "base/settings.h"
#include "storage/segment/log_config.h"

enum { STELE_PARTITIONS_MAX = 10000 }; /* of a topic */

/** The rows of settings.def. */
const struct stele_setting_row *stele_node_setting_rows(int *out_count);

/** Origins of what was changed at run time. */
#define STELE_ORIGIN_OF_CLUSTER "cluster"
#define STELE_ORIGIN_OF_NODE "node"

enum { STELE_SHARED_SETTINGS = 2 };

/** Settings that mean the same on all nodes of a cluster, by their names as a node's; NULL: no more. A leader and the
 * controller judge a partition by them, each for itself: so what a node was started with counts only for a node that is
 * alone, and for the cluster that it makes (KIP-966 does so with min.insync.replicas). */
const char *stele_node_shared_setting(int at);

/** From this feature level on, an unset min.insync.replicas follows the replica count. Below it, it is 1. */
enum { STELE_FEATURE_DEFAULT_MIN_ISR = 3 };

/** Returns min.insync.replicas of `settings` at feature level `level`: a positive number or STELE_MIN_ISR_DEFAULT. */
int32_t stele_node_min_isr(const struct stele_settings *settings, int32_t level);

/** A log's configuration from settings in which a topic's values were laid over the node's. */
void stele_node_log_config(const struct stele_settings *settings, struct stele_log_config *out_config);

/** Lays a topic's own values over a configuration from the node's. Errors: INVALID_CONFIG; what came before the bad one
 * is laid over then. */
STELE_MUST_CHECK enum stele_err stele_node_overlay_log_config(const char *const *names, const char *const *values,
                                                              int count, struct stele_log_config *inout_config,
                                                              struct stele_error *error);

/** What bounds of single settings cannot say. Errors: INVALID_CONFIG; `error` names the two and the way out. */
STELE_MUST_CHECK enum stele_err stele_node_check_log_config(const struct stele_log_config *config,
                                                            struct stele_error *error);

/** Below this feature level a node of release 0.3 may be a member, which would not open the partitions of a topic with
 * unclean.leader.election.enable or flush.ms=0. */
enum { STELE_FEATURE_KAFKA_SETTINGS = 4 };

/** Below this feature level a node of release 0.5 may be a member, which does not know log.level. */
enum { STELE_FEATURE_LOG_LEVEL = 7 };

/** Replaces a valid value, or leaves NULL, with the form for the metadata log, allocated in `arena` if it differs.
 * Errors: INVALID_CONFIG (feature level `level` is too low for it), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_node_setting_to_store(struct stele_arena *arena, int32_t level, bool of_topic,
                                                            const char *name, const char **inout_value,
                                                            struct stele_error *error);

/** Sets the limit and the budgets of `mem`. The limit is memory.limit less the part for code, stacks and the allocator.
 */
void stele_node_limit_memory(const struct stele_settings *settings, struct stele_mem *mem);

#endif
