/* The partitions in which a consumer group has committed no offset. */
#ifndef STELE_COORDINATOR_GROUPS_UNCOMMITTED_H
#define STELE_COORDINATOR_GROUPS_UNCOMMITTED_H

#include <stddef.h>

struct stele_group_offset;
struct stele_groups;

/** The assigned ones. 0 for a share group, and if there is no such group. */
size_t stele_groups_count_uncommitted(const struct stele_groups *groups, const char *group_id);
/** Visits the consumer groups that have members but no offset at all. The id is valid during the visit only. */
void stele_groups_visit_without_offsets(const struct stele_groups *groups,
                                        void (*visit)(void *arg, const char *group_id), void *arg);

/** For a consumer group without members: counts the partitions without an offset in the topics in which it has one, and
 * visits them unless `visit` is NULL. Their offset and commit time are -1. */
size_t stele_groups_visit_unread(const struct stele_groups *groups, const char *group_id,
                                 void (*visit)(void *arg, const char *group_id,
                                               const struct stele_group_offset *offset),
                                 void *arg);
/** That count for all groups. */
size_t stele_groups_count_unread(const struct stele_groups *groups);

#endif
