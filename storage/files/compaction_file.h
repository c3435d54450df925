/* The compaction state of one replica: the file "stele-compaction" in its partition directory. Kafka ignores the name.
 * A log has no such file until it is first cleaned or first appends over a gap. It is always replaced as a whole.
 *
 * Besides the offsets, the file lists every segment that a swap wrote and every gap between two segments. Any other
 * segment ends where the next one begins, so a missing, shortened or older segment file is never taken for compaction.
 *
 * Format, big-endian:
 *   u32  CRC-32C of all that follows
 *   i32  version, 0
 *   i64  generation, first segment base, lost_below
 *   i64  the six fields of struct stele_compaction, in their order
 *   entries, ascending by base offset:
 *     i64 base offset, end offset, next offset; i32 bytes, last batch position; u32 last header CRC, file CRC */
#ifndef STELE_STORAGE_COMPACTION_FILE_H
#define STELE_STORAGE_COMPACTION_FILE_H

#include "base/env.h"

#define STELE_COMPACTION_FILE "stele-compaction"

/** Offsets are exclusive bounds and >= 0; 0 means none. */
struct stele_compaction {
    int64_t gaps_below;        /* offsets below it may be missing; it may be above the log end offset */
    int64_t cleaned_offset;    /* this replica has cleaned everything below it; at most the log end offset */
    int64_t tombstone_horizon; /* tombstones below it may have been removed; it may be above the log end offset */

    /* When the cleaner has to look at the cleaned range again; INT64_MAX: never. Times are Unix ms. Storage sets
     * tombstones_due_ms to 0 whenever it lowers cleaned_offset. */
    int64_t tombstones_due_ms, held_offset, held_due_ms;
};

/** The state of a log that was never compacted. */
#define STELE_COMPACTION_NONE                                                                                          \
    ((struct stele_compaction){.tombstones_due_ms = INT64_MAX, .held_offset = INT64_MAX, .held_due_ms = INT64_MAX})

/** A sealed segment: base_offset <= end_offset <= next_offset, and base_offset < next_offset. */
struct stele_compacted_segment {
    int64_t base_offset;
    int64_t end_offset;  /* after its last batch */
    int64_t next_offset; /* base of the next segment; [end_offset, next_offset) is a legal gap */
    int32_t bytes;       /* of a file that a swap wrote; -1: the entry records only the gap */
    int32_t last_pos;    /* of its last batch */
    uint32_t last_crc;   /* CRC-32C of that batch's header */
    uint32_t file_crc;   /* CRC-32C of the whole file */
};

struct stele_compaction_file {
    int64_t generation; /* counts the writes; 0: there is no file */
    int64_t first_base; /* the segments below it had been deleted when the file was written */
    int64_t lost_below; /* an earlier state was lost, so the log below this offset counts as damaged; 0: none */
    struct stele_compaction state;
    struct stele_compacted_segment *segments; /* the owner frees it; entries that record only a gap may share a base */
    int count;
};

/** Errors: CORRUPT, NO_MEMORY. `*out_file` is set only on success. */
STELE_MUST_CHECK enum stele_err stele_compaction_file_parse(struct stele_mem *mem, const uint8_t *bytes, size_t count,
                                                            struct stele_compaction_file *out_file);
/** The caller frees `*out_bytes`. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_compaction_file_encode(struct stele_mem *mem,
                                                             const struct stele_compaction_file *file,
                                                             uint8_t **out_bytes, size_t *out_count);
/** As parse. Further errors: NOT_FOUND, IO. */
STELE_MUST_CHECK enum stele_err stele_compaction_file_read(struct stele_env *env, const char *dir,
                                                           struct stele_compaction_file *out_file);
/** Replaces the file durably (job). After an error, `*out_is_replaced` tells whether the new content may be in place.
 * Errors: IO, NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_compaction_file_write(struct stele_env *env, const char *dir,
                                                            const struct stele_compaction_file *file,
                                                            bool *out_is_replaced);
/** Whether the file is missing or older than `generation`. Reads only its header. False if that cannot be told. */
bool stele_compaction_file_is_lost(struct stele_env *env, const char *dir, int64_t generation);

/** The entry of the file that a swap wrote at `base_offset`; NULL if there is none. */
const struct stele_compacted_segment *stele_compaction_file_find(const struct stele_compaction_file *file,
                                                                 int64_t base_offset);
/** The entry that records the gap from `end_offset` to `next_offset` after the segment at `base_offset`, or NULL. An
 * offset of -1 matches any. */
const struct stele_compacted_segment *stele_compaction_file_gap(const struct stele_compaction_file *file,
                                                                int64_t base_offset, int64_t end_offset,
                                                                int64_t next_offset);
/** Compares the file at `path` with an entry that a swap wrote, by its size and its last batch header. Errors: CORRUPT
 * (it is another file), NOT_FOUND, IO, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_compacted_segment_check(struct stele_vfs *vfs, const char *path,
                                                              const struct stele_compacted_segment *segment);

#endif
