/* Compares a partition of a mirror's source with its copy. It is pure: it reads both through a callback.
 *
 * Every batch must pass its CRC. Without compaction the batches must be equal byte for byte. With compaction, records
 * at the same offset must be equal, and client/mirror/mirror_ledger.h must explain a record that one side lacks.
 * Offsets below either side's log start are not compared, and batches without records are skipped. */
#ifndef STELE_CLIENT_MIRROR_COMPARE_H
#define STELE_CLIENT_MIRROR_COMPARE_H

#include "client/mirror/mirror_ledger.h"

/** The result of a read. */
struct stele_batch_range {
    const uint8_t *bytes; /* valid until the next read of the same side; the last batch may be incomplete */
    size_t count;
    int64_t start_offset, end_offset; /* the log start offset and the high watermark */
};

struct stele_compared_logs {
    struct stele_mem *mem;
    /** Reads at least the first batch that ends at or after `offset`, and nothing if that is outside the log. `side` is
     * a STELE_SIDE_ value. Its error ends the comparison. */
    enum stele_err (*read)(void *arg, unsigned side, int64_t offset, struct stele_batch_range *out_range);
    void *arg;
    int64_t from, until; /* the source's start and end, a moment ago */
    bool is_compacted;
    bool is_promoted; /* the copy may continue with batches of its own */
    size_t slots_max; /* of the ledger. If they are too few, the logs are read again for each slice of the keys. */
};

enum stele_likeness { STELE_LOGS_AGREE, STELE_LOGS_DIFFER, STELE_COPY_IS_BEHIND };

struct stele_comparison {
    enum stele_likeness likeness;
    int64_t offset; /* of the first difference */
    char text[256]; /* what differs; it contains no key or value */
    int64_t batch_count, bytes, compacted_records, expired_offsets;
    int64_t expired_from;  /* the first of the expired offsets */
    unsigned expired_side; /* that has deleted them */
    int64_t source_end_offset;
    bool shares_a_batch; /* so a promotion was not among the expired offsets */
};

/** Errors: those of `read`, NO_MEMORY, and TOO_LARGE if 4,096 slices of the keys are too few. */
STELE_MUST_CHECK enum stele_err stele_compare_logs(const struct stele_compared_logs *logs,
                                                   struct stele_comparison *out_comparison);

#endif
