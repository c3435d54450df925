/* How a mirror's fetcher reads and extends a partition that this node leads. Everything runs on the partition's shard.
 * The fetcher hears of leadership through stele_shard_partition_changed. */
#ifndef STELE_NODE_PARTITION_MIRRORED_LOG_H
#define STELE_NODE_PARTITION_MIRRORED_LOG_H

#include "node/core/shard.h"
#include "proto/api.h"
#include "replication/mirror.h"

/** The most that a partition appends beyond its high watermark before it waits for its followers. */
enum { STELE_MIRRORED_UNCOMMITTED_BYTES_MAX = 8 << 20 };

enum stele_mirrored_obstacle {
    STELE_MIRRORED_FREE,
    STELE_MIRRORED_BUSY, /* for a moment: followers are behind, or another part has the log */
    STELE_MIRRORED_DISK_FULL,
    STELE_MIRRORED_FOLLOWER_FULL, /* and min.insync.replicas needs it */
    STELE_MIRRORED_UNDER_MIN_ISR
};

struct stele_mirrored_log {
    const char *topic, *name; /* borrowed for this turn of the loop */
    enum stele_mirror_state state;
    enum stele_mirrored_obstacle obstacle; /* unless FREE, the log must not be changed */
    struct stele_copy_log log;
    int32_t unclean_epoch; /* no truncation or unclean election began a later leader epoch */
    int64_t high_watermark;
    int64_t stored_bytes, stored_offsets;
};

/** Valid for this turn of the loop. NULL: this node does not lead it, or it is in MIRROR_NONE. */
struct stele_partition *stele_mirrored_find(const struct stele_shard *shard, const struct stele_partition_key *key);
/** Calls `mirror_changed` for each partition that stele_mirrored_find would return. */
void stele_mirrored_announce(struct stele_shard *shard);

struct stele_mirrored_log stele_mirrored_log_of(const struct stele_partition *partition);
struct stele_epoch_end stele_mirrored_epoch_end(const struct stele_partition *partition, int32_t epoch);
/** The time of the latest PRODUCER_RESET that begins one of the log's last epochs; 0: none is found. It reads a few
 * batch headers, which blocks. After it the partition must be looked up again. */
int64_t stele_mirrored_promotion_ms(struct stele_partition *partition);
/** Puts the open transactions into `out`, in the arena. False: no memory. */
STELE_MUST_CHECK bool stele_mirrored_list_open(const struct stele_partition *partition, struct stele_arena *arena,
                                               struct stele_mirror_partition *out);

/* Only in MIRROR_COPYING and without an obstacle. After each call the partition must be looked up again. */

/** Appends whole batches that stele_copy_step has accepted. Some may be appended despite an error.
 * Errors: those of stele_log_append. */
STELE_MUST_CHECK enum stele_err stele_mirrored_append(struct stele_partition *partition, const uint8_t *bytes,
                                                      size_t count);
/** These two end later. The partition is BUSY until then. */
void stele_mirrored_store_gaps(struct stele_partition *partition, int64_t gaps_below);
void stele_mirrored_restart(struct stele_partition *partition, int64_t offset);
/** Deletes the records below `offset`, also despite an obstacle. False: not now, as when it is not committed yet. */
STELE_MUST_CHECK bool stele_mirrored_raise_start(struct stele_partition *partition, int64_t offset);
/** Asks the controller for a leader epoch above `source_epoch`. The caller repeats it until the epoch changes. */
void stele_mirrored_report_epoch(struct stele_partition *partition, int32_t source_epoch);

#endif
