/* What to write instead of an option that kcat or Kafka's tools have and stele spells differently. */
#ifndef STELE_CLI_OPTION_HINTS_H
#define STELE_CLI_OPTION_HINTS_H

#include "cli/common/cmd.h"

/** A clause such as "use --from", or NULL. `command` is NULL before the command's name. */
const char *stele_cli_option_hint(const struct stele_cli_command *command, const char *option);

#endif
