/* Compaction passes over a partition's log (storage/cleaner/cleaner.h), on its shard.
 *
 * Invariants
 *  1. Cleaning yields to all other maintenance. A pass starts only while the partition is open, undamaged, and neither
 *     being moved nor truncated. Whoever starts one of these cancels the pass, and waits for its end.
 *  2. A pass counts as a job of its partition from its start to its end, so a stop, a removal and a reopening wait too.
 */
#ifndef STELE_NODE_PARTITION_PARTITION_CLEAN_H
#define STELE_NODE_PARTITION_PARTITION_CLEAN_H

#include <stdbool.h>

struct stele_partition;

/** A partition's share of the cleaner. */
struct stele_cleaning {
    struct stele_clean_pass *pass; /* NULL: none runs */
    bool is_cancelled;
};

/** True from the start of a pass until it has deleted its temporary files and ended. */
bool stele_partition__is_cleaning(const struct stele_partition *partition);
/** Makes a running pass end soon, always in a later turn of the loop. Does nothing if none runs. */
void stele_partition__cancel_cleaning(struct stele_partition *partition);

#endif
