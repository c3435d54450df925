/* The only place where the simulator interprets the state of a partition's log. Elsewhere it reads just the fields
 * `key`, `name`, `shard`, `all`, `log` and `replica`. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_PROBE_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_PROBE_H

#include "node/partition/partition_life.h"
#include "node/partition/partition_struct.h"

/** It serves requests. */
static inline bool cluster_probe_is_online(const struct stele_partition *of)
{
    return of->state == STELE_PARTITION_OPEN;
}

static inline bool cluster_probe_is_removed(const struct stele_partition *of)
{
    return of->state == STELE_PARTITION_REMOVED;
}

/** Its `log` is the one that it is using, or was using when it went offline. */
static inline bool cluster_probe_uses_log(const struct stele_partition *of)
{
    return !of->points.are_frozen && of->log != NULL;
}

/** Its log has been opened but is not in use, as while it is quarantined or the job that opened it has yet to end. */
static inline bool cluster_probe_holds_log_back(const struct stele_partition *of)
{
    return (of->state == STELE_PARTITION_QUARANTINED && of->log != NULL) || of->opening.log != NULL;
}

/** It has noticed a loss, and has not left the ISR for it yet. */
static inline bool cluster_probe_has_unreported_loss(const struct stele_partition *of)
{
    return of->quarantine.is_incomplete && of->state != STELE_PARTITION_REMOVED;
}

/** The recovery point that its log was opened with. */
static inline int64_t cluster_probe_opened_at(const struct stele_partition *of)
{
    return of->open.recovery_point;
}

#endif
