/* The manifest of a log directory: what each of its logs should hold. Recovery compares the files with it.
 *
 * It is stored in two files with the same content, which are overwritten in place one after the other. So one of them
 * is always valid, and an update needs no free space unless it outgrows the zeros at their end.
 *
 * An entry is a lower bound. It says nothing about records that were appended since, and it is lowered before the log
 * is truncated below it. Deleting from the front and compacting do not wait for it: stele-log-state and
 * stele-compaction record those first.
 *
 * Format, big-endian:
 *   u32       CRC-32C of all that follows, up to the end of the entries
 *   i32       version, 0
 *   u32       bytes up to there
 *   i64       generation, which counts the updates
 *   16 bytes  directory id; 16 bytes page cache id
 *   i64       served epoch; i32 node id; 64 bytes cluster id, padded with zeros
 *   entries, ascending by topic name and partition:
 *     u8 length of the topic name, the name and a zero byte; i32 partition; 16 bytes topic id
 *     i64 recovery point, log start offset, high watermark
 *     u8 1 if an extent follows: i64 first segment base, log start offset, high watermark, log end offset, gaps_below;
 *        i32 epoch
 *     u8 1 if a layout follows: i64 high watermark, end offset, salvage id; i32 number of epochs, of segments,
 *        of partial sums;
 *        for each epoch: i32 epoch, i64 start offset
 *        for each segment: i64 base offset, end offset; i32 bytes, sum_bytes; u32 sum_crc, swap_crc;
 *           u32 txn_crc; i64 txn_checked_from, txn_stable_offset; i32 partial_count;
 *           for each of its partial sums: i32 bytes; u32 crc
 *   summaries, which are optional, and which release 0.7 ignores:
 *     u32 CRC-32C of the summaries, continued from the first CRC, so that those of another update do not match
 *     for each segment above: i64 first timestamp, largest timestamp; i32 offset of the latter less the base offset,
 *        or -1 if the segment has no summary
 *   zeros */
#ifndef STELE_STORAGE_MANIFEST_H
#define STELE_STORAGE_MANIFEST_H

#include "storage/files/replica_checkpoint.h"

#define STELE_MANIFEST_FILE "stele-manifest"
#define STELE_MANIFEST_COPY_FILE "stele-manifest.copy"

struct stele_layout_epoch {
    int64_t start_offset;
    int32_t epoch;
};

/** An item of a struct stele_partial_sums. */
struct stele_layout_sum {
    int32_t bytes;
    uint32_t crc;
};

struct stele_layout_segment {
    int64_t base_offset, end_offset;
    int32_t bytes;
    int32_t sum_bytes; /* the two fields of its struct stele_header_sum */
    uint32_t sum_crc;
    uint32_t swap_crc; /* file_crc of its entry in the compaction state; 0: no swap wrote it */
    uint32_t txn_crc;  /* of the entries of its transaction index */
    int64_t txn_checked_from, txn_stable_offset; /* as in struct stele_txn_index */
    int32_t first_partial, partial_count;        /* in the layout's `partials`; only a compacted segment has any */
    bool has_summary;                            /* the next three are known, as in struct stele_segment */
    int32_t max_timestamp_delta;                 /* offset_of_max_timestamp - base_offset */
    int64_t first_timestamp, max_timestamp;
};

/** The leader epochs and the segments of a log below `end_offset`, both ascending. One block of tag LOG. */
struct stele_log_layout {
    int64_t high_watermark;
    int64_t end_offset; /* above the high watermark only for a closed log, and then valid only until its next open */
    int64_t salvage_id; /* of its struct stele_log_state */
    int epoch_count, segment_count, partial_count;
    struct stele_layout_epoch *epochs;
    struct stele_layout_segment *segments;
    struct stele_layout_sum *partials;
};

/** All fields but the counts and the arrays are zero. NULL: no memory. */
struct stele_log_layout *stele_log_layout_new(struct stele_mem *mem, int epoch_count, int segment_count,
                                              int partial_count);
/** NULL: no memory. */
struct stele_log_layout *stele_log_layout_copy(struct stele_mem *mem, const struct stele_log_layout *layout);
/** NULL if no segment begins there, or if `layout` is NULL. */
const struct stele_layout_segment *stele_log_layout_find(const struct stele_log_layout *layout, int64_t base_offset);

struct stele_manifest_entry {
    const char *topic;
    int32_t partition;
    struct stele_uuid topic_id;
    int64_t recovery_point, log_start_offset, high_watermark; /* as in struct stele_log_open */
    struct stele_log_extent extent;
    struct stele_log_layout *layout; /* NULL: the log is imported when it is next opened */
};

/** Initialise with `mem` and zeros. One that was parsed or read owns its entries and all that they point to. */
struct stele_manifest {
    struct stele_mem *mem;
    int64_t generation; /* 0: there is none */
    struct stele_uuid directory_id;
    struct stele_uuid cache_id; /* of the boot and mounts under which it was written; zero: not known */
    /* Copies of what stele-served-epoch and meta.properties hold without a checksum. */
    int64_t served_epoch;
    int32_t node_id;
    char cluster_id[64]; /* empty: the directory was not formatted */
    struct stele_manifest_entry *entries;
    int count;
    uint8_t *bytes; /* holds the topic names */
};

/** Frees what a parsed manifest owns, and leaves it empty. */
void stele_manifest_clear(struct stele_manifest *manifest);
/** Fills an empty manifest, which stays empty on failure. Errors: CORRUPT, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_manifest_parse(struct stele_manifest *manifest, const uint8_t *bytes,
                                                     size_t count);
/** Sorts the entries. The caller frees `*out_bytes`. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_manifest_encode(struct stele_manifest *manifest, uint8_t **out_bytes,
                                                      size_t *out_count);
/** The size of an encoded manifest without its summaries. */
size_t stele_manifest_required_bytes(const uint8_t *bytes);
/** NULL if the partition is not listed. */
struct stele_manifest_entry *stele_manifest_find(const struct stele_manifest *manifest, const char *topic,
                                                 int32_t partition);

/** What a process knows of the two files. All zero at first. */
struct stele_manifest_files {
    int first;          /* the next update writes this one first: the other is valid, and not older */
    bool is_valid[2];   /* when they were read */
    bool is_corrupt[2]; /* the same: it exists and is not valid */
    bool is_written[2]; /* this process has written and synced all of it */
};

/** The name of file 0 or 1. */
const char *stele_manifest_name(int copy);
/** Fills an empty manifest from the newer valid file; it stays empty if there is none. Errors: IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_manifest_read(struct stele_manifest *manifest, struct stele_vfs *vfs,
                                                    const char *dir, struct stele_manifest_files *out_files);
/** Makes durable what was read, which a killed process may have left in the page cache. Errors: IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_manifest_sync(struct stele_env *env, const char *dir,
                                                    const struct stele_manifest_files *files);
/** Stores `manifest` durably in both files, and writes only the pages that change. After a crash or an error, a read
 * gives this content or the previous one. Errors: IO, NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_manifest_write(struct stele_manifest *manifest, struct stele_vfs *vfs,
                                                     const char *dir, struct stele_manifest_files *files);
/** Removes both files durably. Errors: IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_manifest_remove(struct stele_vfs *vfs, const char *dir);

#endif
