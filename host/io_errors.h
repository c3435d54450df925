/* Logs failed file operations with their path and errno. The core sees only an error class, and logs the consequence.
 */
#ifndef STELE_HOST_IO_ERRORS_H
#define STELE_HOST_IO_ERRORS_H

#include "host/log_sink.h"

enum {
    STELE_IO_ERRORS_BURST = 5, /* lines for one errno in ten seconds */
    STELE_IO_ERRORS_NUMBERS = 160,
};

/** Set `sink` and `lock`; the rest is zero. */
struct stele_io_errors {
    const struct stele_log_sink *sink;
    pthread_mutex_t lock;
    struct stele_io_error_count {
        int64_t until_ms, logged, skipped;
    } counts[STELE_IO_ERRORS_NUMBERS];
};

/** From any thread. `now_ms` is monotonic, and `number` the errno. */
void stele_io_errors_log(struct stele_io_errors *errors, int64_t now_ms, const char *verb, const char *path,
                         int number);

#endif
