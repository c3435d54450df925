/* Brings this cluster's topics in line with a survey of the source: it creates topics, adds partitions and changes
 * configs. It writes nothing when nothing differs, and never changes a topic that the mirror does not copy. */
#ifndef STELE_NODE_MIRROR_TOPIC_SYNC_H
#define STELE_NODE_MIRROR_TOPIC_SYNC_H

#include "node/mirror/survey/survey.h"

/** A wait of the task, on its survey. A topic that is refused, for instance by the metadata budget, gets an error
 * there. A dry run makes the same checks and writes nothing. */
void stele_topic_sync(struct stele_mirror_task *task, bool is_dry_run, stele_mirror_step *next);

#endif
