/* The partitions that a consumer group has assigned, and in which it has committed no offset. */
#ifndef STELE_COORDINATOR_GROUPS_UNCOMMITTED_H
#define STELE_COORDINATOR_GROUPS_UNCOMMITTED_H

#include <stddef.h>

struct stele_groups;

/** 0 for a share group, and if there is no such group. */
size_t stele_groups_count_uncommitted(const struct stele_groups *groups, const char *group_id);
/** Visits the consumer groups that have members but no offset at all. The id is valid during the visit only. */
void stele_groups_visit_without_offsets(const struct stele_groups *groups,
                                        void (*visit)(void *arg, const char *group_id), void *arg);

#endif
