/* Tells a node's periodic work which groups are idle. */
#ifndef STELE_COORDINATOR_GROUP_ACTIVITY_H
#define STELE_COORDINATOR_GROUP_ACTIVITY_H

#include "coordinator/groups.h"

/** Takes constant time. False also if there is no such group. */
bool stele_groups_has_members(const struct stele_groups *groups, const char *group_id);

#endif
