/* Where `partition reassign` gets its plan: a file, standard input, or the arguments. Each function returns an exit
 * code, and has reported an error. */
#ifndef STELE_CLI_PLAN_SOURCE_H
#define STELE_CLI_PLAN_SOURCE_H

#include "cli/cluster/plan_file.h"

/** "-" is standard input. */
int stele_plan_from_file(const struct stele_cli *cli, const char *path, bool needs_replicas,
                         struct stele_plan_file *plan);
int stele_plan_from_words(const struct stele_cli *cli, const struct stele_cli_words *words, bool needs_replicas,
                          struct stele_plan_file *plan);
/** Fails if standard input holds a plan. It consumes nothing, because the input may be that of a script's loop, and it
 * waits at most 200 ms for an empty pipe. */
int stele_plan_check_unread_input(const struct stele_cli *cli);

#endif
