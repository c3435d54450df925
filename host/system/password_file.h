/* Reads a password without stdio, so that no buffer keeps a copy. */
#ifndef STELE_HOST_PASSWORD_FILE_H
#define STELE_HOST_PASSWORD_FILE_H

#include "proto/sasl.h"

/** Reads the first line, without its LF or CRLF, and nothing after it. `name` stands for the source in messages. Wipe
 * `out_password` after a failure too. Errors: INVALID_CONFIG; `error` says why, and does not quote the password. */
STELE_MUST_CHECK enum stele_err stele_password_read(int fd, const char *name,
                                                    char out_password[STELE_PASSWORD_BYTES_MAX + 1],
                                                    struct stele_error *error);
/** The same from a file, which may be a pipe. */
STELE_MUST_CHECK enum stele_err
stele_password_read_file(const char *path, char out_password[STELE_PASSWORD_BYTES_MAX + 1], struct stele_error *error);

#endif
