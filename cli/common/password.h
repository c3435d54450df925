/* Gets a new password from the person or script that runs a command. */
#ifndef STELE_CLI_PASSWORD_H
#define STELE_CLI_PASSWORD_H

#include "cli/common/cmd.h"
#include "proto/sasl.h"

/** Reads the first line of the file at `path`, or of standard input if `path` is NULL or "-". On a terminal it asks
 * twice, without echo. Returns the exit status, with the reason on stderr. Wipe `out_password` in either case. */
int stele_cli_new_password(const struct stele_cli *cli, const char *path,
                           char out_password[STELE_PASSWORD_BYTES_MAX + 1]);

#endif
