/* Logs failed file operations with their path and errno. The core sees only an error class, and logs the consequence.
 */
#ifndef STELE_HOST_IO_ERRORS_H
#define STELE_HOST_IO_ERRORS_H

#include "host/disk/disk_faults.h"
#include "host/system/log_sink.h"

/** From any thread. `number` is the errno. Each errno has its own rate limit, so a full disk does not hide a failing
 * one. The cause is also noted in `faults`, unless that is NULL. May block. */
void stele_io_errors_log(const struct stele_log_sink *sink, struct stele_disk_faults *faults, const char *verb,
                         const char *path, int number);

#endif
