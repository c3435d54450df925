/* Verifies every replica of a data shard in the background, and records corrupt batches as damage.
 *
 * A pass takes the replicas that have committed records, one after another, each up to the high watermark that it had
 * when the pass began. A shard runs one job at a time, and all shards share log.scrub.io.max.bytes.per.second.
 * Nothing is stored on disk. The first pass after a start begins at a random place and wraps around, so a node that
 * restarts more often than a pass takes still covers all its data over time.
 *
 * Call these on the shard. */
#ifndef STELE_NODE_PARTITION_SCRUBBER_H
#define STELE_NODE_PARTITION_SCRUBBER_H

#include "node/core/shard.h"
#include "storage/log/log.h"

/** A partition's part in the shard's pass. */
struct stele_scrub_part {
    struct stele_list link;
    int64_t offset, end; /* what is left to verify */
    int64_t head_end;    /* the pass began at this offset and verifies what precedes it last; 0: no */
};

/** The same for one batch that somebody could not use (partition_doubt.c). */
struct stele_doubt {
    struct stele_log_doubt batch;
    struct stele_job job;
    bool is_running;
    int64_t next_ms;                    /* monotonic; no other begins before */
    int64_t recheck_ms, recheck_offset; /* when and where the unreadable ranges are read next */
};

/** Somebody says that what came from here at this offset did not check, and is believed in nothing: a job verifies the
 * batch, unless one has just run. */
void stele_partition_doubt(struct stele_partition *partition, int64_t offset);
/** Reads the next unreadable range again, if that is due. Call it regularly while the log has a hole. */
void stele_partition_recheck(struct stele_partition *partition);

/** Once a second: starts a pass that is due, and notices changed settings. Between passes it takes constant time. */
void stele_scrubber_tick(struct stele_shard *shard);
/** Starts no more jobs. One that runs counts as a job of its partition. */
void stele_scrubber_stop(struct stele_shard *shard);
/** At the end of the node, before its partitions are freed. */
void stele_scrubber_free(struct stele_shard *shard);

struct stele_scrub_status {
    int64_t passes;       /* that are complete */
    int64_t completed_us; /* monotonic: the end of the last one, or the start of the node */
};
struct stele_scrub_status stele_scrubber_status(const struct stele_shard *shard);

#endif
