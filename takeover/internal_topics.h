/* The records of __consumer_offsets and __transaction_state, on the way to Stele and back. */
#ifndef STELE_TAKEOVER_INTERNAL_TOPICS_H
#define STELE_TAKEOVER_INTERNAL_TOPICS_H

#include "node/core/internal_kinds.h"
#include "takeover/replica.h"

/** Reads every record of a surveyed replica in `dir` as Stele's coordinators would. It refuses one that would keep them
 * from loading, and reports those that they skip. */
void stele_takeover_check_internal(struct stele_takeover *run, enum stele_internal_id id, const char *dir,
                                   const struct takeover_replica *replica);
/** The same for all replicas of the internal topics in a log directory, on which Kafka may be running. */
void stele_takeover_check_running_internal(struct stele_takeover *run, const char *log_dir);
/** Refuses a replica of __consumer_offsets with a share group of Stele, which Kafka would load as a consumer group. */
void stele_takeover_check_share_groups(struct stele_takeover *run, const char *dir);
/** Removes the records of Kafka's share groups and streams groups whose id a later group has taken. If there are any,
 * it rewrites the segments as stele_takeover_downgrade_internal does. */
void stele_takeover_remove_replaced_groups(struct stele_takeover *run, const char *dir);
/** Refuses a replica that stele_takeover_downgrade_internal would fail on. */
void stele_takeover_check_downgrade(struct stele_takeover *run, enum stele_internal_id id, const char *dir);
/** Rewrites the segments in `dir` for a Kafka before 3.5, which knows no flexible values and skips no record. Offsets
 * and batches stay as they are. Each segment is replaced atomically, and Kafka rebuilds its indexes. */
void stele_takeover_downgrade_internal(struct stele_takeover *run, enum stele_internal_id id, const char *dir);

#endif
