/* Options that are given more than once. The parser passes every value of an option that is no list through here, so
 * no command can drop one unnoticed. */
#ifndef STELE_CLI_REPEATS_H
#define STELE_CLI_REPEATS_H

#include "cli/common/cmd.h"

/** Says on standard error that `value` of the option `name` replaces `earlier`. */
void stele_cli_repeats_warn(const char *name, const char *earlier, const char *value);

/** Notes a valid value in cli->given. `value` is borrowed, and "" if an optional one is left out. False: the repeat is
 * refused, and `out_problem` says why. */
bool stele_cli_repeats_note(struct stele_cli *cli, const struct stele_cli_option *option, const char *value,
                            char *out_problem, size_t problem_bytes);

typedef int stele_cli_run_fn(struct stele_cli *cli, void *line);

/** Calls `run` for each combination of the values of STELE_CLI_REPEAT_RUNS_AGAIN options, and once if there are none.
 * Each call gets copies of `cli` and `line`. Only wrong usage stops the later calls. Returns
 * the exit code of the last call that failed. */
int stele_cli_repeats_run(const struct stele_cli *cli, const void *line, stele_cli_run_fn *run);

#endif
