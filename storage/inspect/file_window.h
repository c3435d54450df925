/* Reads any range of a file, and keeps only that range or one MiB in memory. For tools, which must cope with any bytes;
 * a node reads its logs with storage/segment/scan.h. */
#ifndef STELE_STORAGE_FILE_WINDOW_H
#define STELE_STORAGE_FILE_WINDOW_H

#include "base/env.h"
#include "base/vfs.h"

struct stele_file_window {
    /* May be set after open. It is called for the first of each run of unreadable sectors, which then read as zeros.
     * NULL: such a sector is the error IO. */
    void (*unreadable)(struct stele_file_window *window, size_t pos);
    void *arg;

    const char *path; /* borrowed */
    size_t file_bytes;
    enum stele_err err; /* of the first read that failed: NO_MEMORY or IO */
    uint8_t *bytes;     /* the file from `start` to `end`, and a zero byte; memory of `mem` */
    size_t start, end;

    /* Private. */
    struct stele_mem *mem;
    struct stele_file *file;
    size_t unreadable_end; /* of the furthest sector that was unreadable */
};

/** Errors: those of opening a file, such as NOT_FOUND. After an error there is nothing to close. */
STELE_MUST_CHECK enum stele_err stele_file_window_open(struct stele_file_window *out_window, struct stele_env *env,
                                                       const char *path);
void stele_file_window_close(struct stele_file_window *window);
/** Returns `count` bytes from `pos`, which must be inside the file. They are valid until the next call, and reach up to
 * window->end. NULL: window->err says why, and all later calls fail too. */
const uint8_t *stele_file_window_at(struct stele_file_window *window, size_t pos, size_t count);

#endif
