/* How verify, promote and failover show the differences between a mirror's two sides. */
#ifndef STELE_CLI_MIRROR_DIFFERENCES_H
#define STELE_CLI_MIRROR_DIFFERENCES_H

#include "cli/mirror/mirror_line.h"

#define MIRROR_ACCEPT_OPTION                                                                                           \
    MIRROR_OPTION("--accept", "NAME", STELE_CLI_SET, accepted,                                                         \
                  "accept the differences of that name, such as group:trial, or with KIND:* all of a kind")

/** Prints a line for each of the first 50, after `indent`. */
void stele_mirror_list_differences(FILE *out, const char *indent,
                                   const struct stele_mirror_difference *const *differences, size_t count);
/** Prints on standard error the running command with an --accept for each difference, if all of them have names. */
void stele_mirror_suggest_acceptance(const struct mirror_command *command,
                                     const struct stele_mirror_difference *const *differences, size_t count);

#endif
