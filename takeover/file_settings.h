/* The settings of server.properties whose effect a takeover must keep.
 *
 * Kafka's brokers pass their defaults for a new topic to the controller, and Stele's controller uses its own. So where
 * the two are different nodes, the plan stores the brokers' values for the whole cluster. */
#ifndef STELE_TAKEOVER_FILE_SETTINGS_H
#define STELE_TAKEOVER_FILE_SETTINGS_H

#include "base/settings.h"
#include "takeover/plan_file.h"

/** The name of `defaults[index]` in a node and in a plan. */
const char *stele_takeover_default_name(int index);
/** Sets `defaults`, `min_isr`, `compacts`, `is_controller_only`, the authorizer's flags and the retention of a node. */
void stele_takeover_read_settings(struct stele_takeover_node *node, const struct stele_settings *settings);
/** Sets `min_isr` and `defaults` of a plan that has its voters, and reports each effect that changes. */
void stele_takeover_plan_settings(struct takeover_plan *plan, struct kraft_state *kafka,
                                  const struct stele_takeover_node *nodes, int count);
/** Reports the defaults of a broker's file that lose their effect under this plan, and what a file does to the ACLs. */
void stele_takeover_check_defaults(const struct takeover_plan *plan, struct kraft_state *kafka,
                                   const struct stele_takeover_node *node);
/** Reports the retention of topics without their own: that of the cluster's dynamic configs, or else of this file. */
void stele_takeover_report_retention(struct kraft_state *kafka, const struct stele_takeover_node *node);

#endif
