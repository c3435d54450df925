/* Remembers why file operations in the log directories failed. The core sees only an error class, such as IO or
 * NO_SPACE, so the node's status and its log take the cause from here. Every function may be called on any thread. */
#ifndef STELE_HOST_DISK_FAULTS_H
#define STELE_HOST_DISK_FAULTS_H

#include "base/arena.h"
#include "base/trace.h"
#include "host/system/denial.h"
#include "proto/api.h"

/** A failed file operation. */
struct stele_io_failure {
    enum stele_disk_cause cause;
    struct stele_denial denial; /* for DISK_DENIED */
    int64_t total_inodes;       /* for DISK_NO_INODES */
};

/** Finds the cause of an operation on `path` that has just failed with errno `number`. May block. */
void stele_io_failure_find(const char *path, int number, struct stele_io_failure *out_failure);
/** Returns `out_text`: the cause and the way out, or "" for DISK_FAILED and DISK_NO_SPACE, which need no more words. */
const char *stele_io_failure_text(const struct stele_io_failure *failure,
                                  char out_text[STELE_FAILURE_TEXT_BYTES + 100]);

struct stele_disk_faults;

/** `log_dirs` is the value of log.dirs, and is copied. NULL when out of memory. */
STELE_MUST_CHECK struct stele_disk_faults *stele_disk_faults_new(struct stele_mem *mem, const char *log_dirs);
/** NULL is fine. */
void stele_disk_faults_free(struct stele_disk_faults *faults);

/** Notes a failure if `path` is in a log directory, or is one. May block. */
void stele_disk_faults_note(struct stele_disk_faults *faults, const char *path, const struct stele_io_failure *failure);
/** Call about once a second for each log directory: counts its free inodes, and forgets a refused write after a
 * minute. May block. */
void stele_disk_faults_measure(struct stele_disk_faults *faults, int dir);

/** As stele_node_options.disk_faults. Only the last 32 partitions with a failure are known. */
size_t stele_disk_faults_describe(struct stele_disk_faults *faults, int dir, const char *partition,
                                  struct stele_arena *arena, const struct stele_disk_fault **out_faults);
/** Rewrites the sentence of an event that says that a log or a log directory is offline or full, if its cause is known
 * to be another than a failing disk or a lack of bytes. LOG_FAILED has its error code in `c`. */
void stele_disk_faults_reword(struct stele_disk_faults *faults, const struct stele_trace_event *event, char *inout_text,
                              size_t bytes);
/** Why the first log directory, which a node needs to run, failed last. False: no operation there has failed. */
bool stele_disk_faults_of_first_dir(struct stele_disk_faults *faults, bool is_of_space,
                                    struct stele_io_failure *out_failure);

#endif
