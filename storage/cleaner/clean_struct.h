/* The inside of a pass. clean_pass.c runs on the loop; clean_map.c and clean_rewrite.c run in jobs. */
#ifndef STELE_STORAGE_CLEAN_STRUCT_H
#define STELE_STORAGE_CLEAN_STRUCT_H

#include "storage/cleaner/batch_filter.h"
#include "storage/cleaner/clean_producers.h"
#include "storage/cleaner/clean_reader.h"
#include "storage/cleaner/cleaner.h"
#include "storage/log/swap.h"

struct stele_clean_source {
    struct stele_clean_segment segment;

    /* learned while the map is built */
    int64_t first_ordinal, records; /* of its batches that reach the dirty offset */
    bool is_plain;                  /* each of those records has a key and a value */
    bool is_simple; /* all of it was read for the map, and it has no empty, transactional or control batch */
    int32_t last_epoch;
};

enum stele_clean_phase {
    STELE_CLEAN_MAPPING,
    STELE_CLEAN_SEALING,  /* the map */
    STELE_CLEAN_PROBING,  /* reads a source up to the first batch that would change */
    STELE_CLEAN_WRITING,  /* a group of sources into the swap */
    STELE_CLEAN_SWAPPING, /* also discards a cancelled swap */
    STELE_CLEAN_SAVING,   /* the log's compaction state */
    STELE_CLEAN_FREEING,  /* the map, which takes too long for the loop */
    STELE_CLEAN_OVER,
};

/** A key on its way into the map, while its slot is prefetched. */
struct stele_clean_key {
    struct stele_key_hash hash;
    int64_t ordinal, offset;
};
enum { STELE_CLEAN_KEYS_AHEAD = 16 };

struct stele_clean_pass {
    struct stele_log *log; /* only for the loop, as are the next two */
    struct stele_clean_stats published;
    bool is_cancelled;

    struct stele_env *env;
    const char *dir;
    struct stele_clean_options options;
    struct stele_filter_rules rules;
    struct stele_clean_stats stats;
    enum stele_clean_phase phase;
    enum stele_err err;        /* the first failure */
    const char *failed_action; /* "read", for instance */
    int64_t failed_base;       /* of the segment; -1: none */

    struct stele_clean_source *sources;
    int source_count;
    int at;                         /* the source to read */
    int group_first, group_end;     /* the sources that become one segment */
    struct stele_cached_file *held; /* the pinned file of source `at`, or NULL */
    struct stele_file *file;
    struct stele_clean_reader reader;
    bool is_source_done; /* set by a job: nothing more is to be read from source `at` */
    int64_t step_bytes;  /* handled by the present job */

    struct stele_offset_map *map;
    int64_t next_ordinal;
    struct stele_clean_key keys[STELE_CLEAN_KEYS_AHEAD];
    uint64_t keys_queued, keys_put;

    struct stele_clean_producers producers;
    struct stele_scanned pending;      /* a batch that was read and waits for the aborted transactions; bytes 0: none */
    struct stele_txn_check *txn_check; /* unless NULL, the next job is of this check */
    int64_t *epoch_starts;             /* ascending */
    int epoch_count, epoch_at;
    int64_t last_epoch; /* of the batch before; INT64_MIN: there is none */
    struct stele_filter filter;
    int64_t changed_pos; /* of the first batch of source `at` that the probe found to change; -1: none */
    struct stele_swap *swap;
    uint8_t *output; /* batches that wait for one large write */
    size_t output_bytes, output_capacity;
    int64_t group_bytes;   /* of the new segment */
    int64_t removed_below; /* the tombstones and markers that expired so far are below this offset */

    int64_t group_reserve;                 /* bytes that the new segment has to leave free */
    struct stele_clean_stats before_group; /* as they were when the swap began */
    /* A swap did not fit on the disk. The pass then merges no segments, and has lost track of open transactions. */
    bool is_short_of_space;
    int64_t unfit_base; /* of the first segment that is left as it was for that reason; -1: none */

    struct stele_compaction result; /* the fields about tombstones */
    struct stele_compaction_update *update;
};

/** Records the first failure. `base_offset` names the segment, or is -1. Returns `err`. */
static inline enum stele_err stele_clean__fail(struct stele_clean_pass *pass, enum stele_err err, const char *action,
                                               int64_t base_offset)
{
    if (err != STELE_OK && pass->err == STELE_OK) {
        pass->err = err;
        pass->failed_action = action;
        pass->failed_base = base_offset;
    }
    return err;
}

/** The next batch of source `at`. Errors: those of the reader; EXISTS (the job must end, so that the loop can copy the
 * aborted transactions). */
static inline enum stele_err stele_clean__next(struct stele_clean_pass *pass, struct stele_scanned *out)
{
    *out = pass->pending;
    pass->pending.bytes = 0;
    const enum stele_err err = out->bytes > 0 ? STELE_OK : stele_clean_reader_next(&pass->reader, out);
    if (err != STELE_OK || pass->producers.has_aborted ||
        (out->header.attributes & (STELE_BATCH_TRANSACTIONAL | STELE_BATCH_CONTROL)) == 0)
        return err;
    pass->pending = *out;
    return STELE_EXISTS;
}

/** The job of MAPPING: goes on in source `at`. A full map lowers rules.end_offset and sets stats.is_map_full. */
STELE_MUST_CHECK enum stele_err stele_clean__map(struct stele_clean_pass *pass);
/** The job of PROBING and WRITING: goes on in source `at`. A probe that finds a change sets changed_pos. */
STELE_MUST_CHECK enum stele_err stele_clean__rewrite(struct stele_clean_pass *pass);

#endif
