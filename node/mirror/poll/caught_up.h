/* Renews `caught_up_ms` in the bindings of compacted topics, about 8 times in their delete.retention.ms. A new leader
 * has only that time to tell whether the source may have removed tombstones that were not copied. */
#ifndef STELE_NODE_MIRROR_CAUGHT_UP_H
#define STELE_NODE_MIRROR_CAUGHT_UP_H

#include "node/mirror/task/task.h"

/** A wait of a task that has a survey. It asks no node and writes nothing unless a renewal is due. */
void stele_caught_up_renew(struct stele_mirror_task *task, stele_mirror_step *next);

#endif
