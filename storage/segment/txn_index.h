/* Aborted transactions of a segment (facts 2.8): entries of 34 bytes: int16 version 0 | int64 producer id | int64 first
 * offset | int64 last offset (the abort marker's) | int64 last stable offset at that time. Appended in order of last
 * offset. The file exists only when an abort was written. */
#ifndef STELE_STORAGE_TXN_INDEX_H
#define STELE_STORAGE_TXN_INDEX_H

#include "storage/segment/offset_index.h"

struct stele_aborted_txn {
    int64_t producer_id, first_offset, last_offset, last_stable_offset;
};

struct stele_open_txn {
    int64_t producer_id, first_offset;
};

struct stele_txn_index {
    struct stele_env *env;
    struct stele_cached_file *file;
    int64_t base_offset;
    struct stele_aborted_txn *entries; /* all of them, loaded at first use */
    int count, capacity;
    int unwritten; /* the last so many of them found no room on the disk and wait for the next write */
    bool is_loaded, exists;
    bool is_replace_due; /* the file is corrupt: the next write puts all entries in its place */
    bool is_file_stale;  /* the file has other entries, so it must be replaced before it is changed */

    /* What is known from the batches (storage/log/log_aborted.h). */
    int64_t checked_from;                  /* the entries of the markers from this offset on are right */
    int64_t stable_offset;                 /* sealed: no transaction below it is open at the segment's end; or 0 */
    int64_t undecided_from, undecided_end; /* an empty range if no transaction is open at a damaged range */
    struct stele_open_txn *opens;          /* at the base, from a check of the previous segment; may be NULL */
    int64_t opens_generation;
    int open_count;
    bool lacks_opens; /* no snapshot tells them */

    /* A sealed segment's entries are evicted when the cache's budget is used up. */
    struct stele_file_cache *cache;    /* may be NULL */
    struct stele_list link;            /* in that budget */
    struct stele_aborted_txn *carried; /* after an eviction: the entries that begin in earlier segments */
    int carried_count, evicted_count;
    uint32_t evicted_crc;
};

STELE_MUST_CHECK enum stele_err stele_txn_index_init(struct stele_txn_index *index, struct stele_env *env,
                                                     struct stele_file_cache *cache, const char *path,
                                                     int64_t base_offset, bool exists);
void stele_txn_index_close(struct stele_txn_index *index);
void stele_txn_index_attach(struct stele_txn_index *index, struct stele_file_cache *cache);
/** Forgets what was known from the batches. */
void stele_txn_index_distrust(struct stele_txn_index *index);
/** Its segment is sealed: its entries now count against the cache's budget, which may evict those of other segments.
 * Without a cache they are evicted at once. */
void stele_txn_index_retire(struct stele_txn_index *index);
/** Makes a retired index the last to be evicted. */
void stele_txn_index_touch(struct stele_txn_index *index);
/** Takes `entries`, of tag INDEX, in place of its own. `is_as_file`: the file has them, but for the unwritten ones. */
void stele_txn_index_adopt(struct stele_txn_index *index, struct stele_aborted_txn *entries, int count,
                           bool is_as_file);
/** Replaces the file by the loaded entries, durably. Errors: IO, NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_txn_index_replace(struct stele_txn_index *index);
/** Of the entries, loaded or evicted, in the machine's byte order; 0 if there are none. */
uint32_t stele_txn_index_crc(const struct stele_txn_index *index);
/** The first entry whose marker is at or after `offset`, or `count`. */
int stele_aborted_txn_find(const struct stele_aborted_txn *entries, int count, int64_t offset);
/** Errors: CORRUPT (version, order), IO, NO_MEMORY. A partial last entry is ignored. Entries that are not those that
 * were evicted are distrusted. */
STELE_MUST_CHECK enum stele_err stele_txn_index_load(struct stele_txn_index *index);
/** After load said CORRUPT: goes on empty, in memory, until write replaces the file, durably and as a whole. Before
 * that it is still known to be corrupt to whoever loads it. */
void stele_txn_index_restart(struct stele_txn_index *index);
/** Makes room, so that appending `more` entries needs neither memory nor a new name. Errors: as load. */
STELE_MUST_CHECK enum stele_err stele_txn_index_reserve(struct stele_txn_index *index, int more);
/** Adds and writes; on a full disk the entry stays in memory until write. Errors: INVALID_ARGUMENT (not after the
 * last), IO, NO_MEMORY (never after reserve). */
STELE_MUST_CHECK enum stele_err stele_txn_index_append(struct stele_txn_index *index,
                                                       const struct stele_aborted_txn *txn);
/** Writes what waits. Errors: IO, NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_txn_index_write(struct stele_txn_index *index);
/** Keeps entries with last_offset < offset. */
STELE_MUST_CHECK enum stele_err stele_txn_index_truncate(struct stele_txn_index *index, int64_t offset);
STELE_MUST_CHECK enum stele_err stele_aborted_txn_read(const uint8_t bytes[STELE_TXN_ENTRY_BYTES],
                                                       struct stele_aborted_txn *out_txn);
void stele_aborted_txn_write(const struct stele_aborted_txn *txn, uint8_t out_bytes[STELE_TXN_ENTRY_BYTES]);

#endif
