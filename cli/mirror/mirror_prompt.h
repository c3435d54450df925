/* The confirmation of a change to a mirror's topics. */
#ifndef STELE_CLI_MIRROR_PROMPT_H
#define STELE_CLI_MIRROR_PROMPT_H

#include "cli/mirror/mirror_line.h"

/** As stele_cli_confirm. It also fails if a topic joined the mirror, or was created again, while it waited. Returns an
 * exit code, and has reported an error. */
int stele_mirror_confirm(const struct mirror_command *command, const char *word);

#endif
