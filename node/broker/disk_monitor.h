/* Checks the node's disks once a second, and tells the partitions and the controller when one is full or hangs.
 * Belongs to the control shard.
 *
 * A disk hangs when one single operation has been in progress for log.dir.io.timeout.ms. The time is counted in checks,
 * so a pause of the whole process adds at most one. Slow jobs, or a long queue of them, are no hang.
 *
 * A disk on which every append is slow (node/core/slow_appends.h) is reported as hung too. The node stays ready then,
 * because it still serves, and all other nodes may be as slow. */
#ifndef STELE_NODE_BROKER_DISK_MONITOR_H
#define STELE_NODE_BROKER_DISK_MONITOR_H

#include "node/quorum/metadata_log.h"
#include "replication/registry.h"

struct stele_broker;

struct stele_disk_monitor {
    struct stele_broker *broker; /* NULL: not initialized */
    struct stele_timer timer;
    struct stele_disk_report report; /* as last given to the heartbeats */

    struct stele_job job;
    bool is_measuring;
    struct stele_visit visit; /* tells the data shards that the state of a log directory has changed */

    int64_t oldest_io_us;  /* when the oldest operation of the last check began; -1: there was none */
    int64_t stalled_ms;    /* for how long checks have seen that operation */
    int64_t slow_until_ms; /* the disks count as slow for log.dir.io.timeout.ms after an operation took half of it */
};

/** Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_disk_monitor_init(struct stele_disk_monitor *monitor,
                                                        struct stele_broker *broker);
/** No shard may be running. Also without init, or after its failure. */
void stele_disk_monitor_deinit(struct stele_disk_monitor *monitor);
/** The log directories are open. */
void stele_disk_monitor_begin(struct stele_disk_monitor *monitor);
/** A measurement that is under way still ends: see `is_measuring`. */
void stele_disk_monitor_stop(struct stele_disk_monitor *monitor);

#endif
