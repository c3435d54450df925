/* Writes the *.cleaned files of a swap. Private to swap.c. It shares nothing with the log but the directory's name, so
 * all its functions but init and deinit may run in a job. */
#ifndef STELE_STORAGE_SWAP_WRITER_H
#define STELE_STORAGE_SWAP_WRITER_H

#include "storage/log/swap.h"

struct stele_swap_output {
    struct stele_compacted_segment entry;
    struct stele_segment *segment; /* under its final names; NULL until it is sealed, and once the log has it */
};

struct stele_swap_writer {
    struct stele_env *env;
    char *dir; /* the log's */
    struct stele_log_config config;
    struct stele_swap_range range;
    int64_t mtime_ms;     /* for the new files */
    bool needs_txn_index; /* a source has one: the new file replaces it even if it is empty */

    /* zero at first */
    struct stele_swap_output *outputs;
    int count, capacity;
    struct stele_segment *open; /* the last output while it is written; its .log is pinned */
    struct stele_file *file;
    struct stele_batch_header *headers; /* scratch */
};

/** As stele_swap_append and stele_swap_add_aborted. */
STELE_MUST_CHECK enum stele_err stele_swap_writer_append(struct stele_swap_writer *writer, const uint8_t *batches,
                                                         size_t count);
STELE_MUST_CHECK enum stele_err stele_swap_writer_add_aborted(struct stele_swap_writer *writer,
                                                              const struct stele_aborted_txn *txn);
/** Seals and syncs the last output; there is at least one afterwards. Errors: IO, NO_SPACE, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_swap_writer_seal(struct stele_swap_writer *writer);
/** Unlinks the *.cleaned and *.swap files of all outputs, as far as it can. */
void stele_swap_writer_discard(struct stele_swap_writer *writer);
/** Frees memory; files stay. */
void stele_swap_writer_deinit(struct stele_swap_writer *writer);

#endif
