/* The extents of a node's replicas, in its first log directory. It is replaced with every round of checkpoints. Older
 * releases decide by it. This one reads it for a log that no manifest lists, and to tell whether a manifest is current
 * (storage/dirs/log_dirs_manifest.c).
 *
 * Format, big-endian:
 *   u32       CRC-32C of all that follows
 *   i32       version: 0, or 1 if a log has a compaction state
 *   16 bytes  page cache id
 *   entries, ascending by topic id and partition:
 *     16 bytes topic id, i32 partition, i64 first segment base, i64 log start offset, i64 high watermark,
 *     i64 log end offset, i32 epoch; in version 1 also i64 gaps_below */
#ifndef STELE_STORAGE_REPLICA_CHECKPOINT_H
#define STELE_STORAGE_REPLICA_CHECKPOINT_H

#include "base/env.h"
#include "base/uuid.h"

#define STELE_REPLICA_CHECKPOINT_FILE "stele-replica-checkpoint"

/** The offsets of a log: 0 <= first_base <= start_offset <= high_watermark <= end_offset. All zero: not known. */
struct stele_log_extent {
    bool is_known;
    int32_t epoch; /* of the record below the high watermark; -1: not known */
    int64_t first_base, start_offset, high_watermark, end_offset;
    int64_t gaps_below;     /* of its compaction state, at most the high watermark; 0: none above the start */
    int64_t cleaned_offset; /* for cleaner-offset-checkpoint; not stored in this file */
};

bool stele_log_extent_is_valid(const struct stele_log_extent *extent);

struct stele_replica_extent {
    struct stele_uuid topic_id;
    int32_t partition;
    struct stele_log_extent extent;
};

/** Initialise with `mem` and zeros. The owner frees `entries` with `mem`. */
struct stele_replica_checkpoint {
    struct stele_mem *mem;
    struct stele_uuid cache_id; /* of the boot and mounts under which it was written; zero: not known */
    struct stele_replica_extent *entries;
    size_t count;
};

/** Fills an empty checkpoint, which stays empty on failure. Errors: CORRUPT, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_replica_checkpoint_parse(struct stele_replica_checkpoint *checkpoint,
                                                               const uint8_t *bytes, size_t count);
/** As parse. Further errors: NOT_FOUND, TOO_LARGE, IO. */
STELE_MUST_CHECK enum stele_err stele_replica_checkpoint_read(struct stele_replica_checkpoint *checkpoint,
                                                              struct stele_vfs *vfs, const char *dir);
void stele_replica_checkpoint_sort(struct stele_replica_checkpoint *checkpoint);
/** Sorts the entries and replaces the file durably. Errors: IO, NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_replica_checkpoint_write(struct stele_replica_checkpoint *checkpoint,
                                                               struct stele_vfs *vfs, const char *dir);
/** An unknown extent if the partition is not listed. */
struct stele_log_extent stele_replica_checkpoint_find(const struct stele_replica_checkpoint *checkpoint,
                                                      const struct stele_uuid *topic_id, int32_t partition);

#endif
