/* Decides when the compacted logs of a data shard are cleaned.
 *
 * Every log.cleaner.backoff.ms the shard checks its compacted logs: it rolls and flushes them where that is due, and
 * queues those that need a pass. A log that time alone will make due has a timer for that moment. Other logs cost
 * nothing, and a shard without compacted logs has no timer.
 *
 * The node runs log.cleaner.threads passes at a time. Logs that exceed max.compaction.lag.ms go first, then the one
 * with the highest dirty ratio. Each shard publishes the priority of its first log, and yields to a shard with a higher
 * one.
 */
#ifndef STELE_NODE_PARTITION_CLEAN_QUEUE_H
#define STELE_NODE_PARTITION_CLEAN_QUEUE_H

#include "node/core/shard.h"

void stele_clean_queue_init(struct stele_shard *shard);
/** Starts no more passes. */
void stele_clean_queue_stop(struct stele_shard *shard);

void stele_clean_queue_init_partition(struct stele_partition *partition);
/** Its log was opened, or has a new configuration. */
void stele_clean_queue_configured(struct stele_partition *partition);
/** It is not checked any more. */
void stele_clean_queue_leave(struct stele_partition *partition);
/** A flush of its log has succeeded. */
void stele_clean_queue_flushed(struct stele_partition *partition);
/** Its pass has ended. `has_advanced`: it made progress, so that another one may follow at once. */
void stele_clean_queue_ended(struct stele_partition *partition, bool has_advanced);
/** Whether it waits for its turn. */
bool stele_clean_queue_holds(const struct stele_partition *partition);

#endif
