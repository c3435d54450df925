/* The partitions that count toward a share group's backlog although it has no offset in them. */
#ifndef STELE_COORDINATOR_SHARE_BACKLOG_H
#define STELE_COORDINATOR_SHARE_BACKLOG_H

#include <stddef.h>

struct stele_groups;

/** How many partitions stele_groups_visit_offsets visits besides the stored offsets: those that were added to a topic
 * after a share group had started in it. The group will read them from offset 0. */
size_t stele_groups_count_added(const struct stele_groups *groups);

#endif
