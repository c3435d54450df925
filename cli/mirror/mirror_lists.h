/* The lists of the mirror commands: values with commas in them, of options that may be repeated. */
#ifndef STELE_CLI_MIRROR_LISTS_H
#define STELE_CLI_MIRROR_LISTS_H

#include "cli/mirror/mirror_line.h"

/** Joins the values of an option into one pattern, or into addresses with commas. `*out_text` is NULL if there are
 * none, and "" for one that is empty; the caller frees it, also after a failure. Returns the exit code. */
int stele_mirror_join_list(const struct stele_cli *cli, const char *option, const struct stele_cli_list *values,
                           bool is_pattern, char **out_text);
/** Sets `command->topics` to the topics of `mirror` that --topics selects, and borrows their names. Every item must
 * match one. Returns the exit code. */
int stele_mirror_select_topics(struct mirror_command *command, const struct stele_mirror_description *mirror);
/** The option for a setting of struct stele_mirror_unmatched. */
const char *stele_mirror_option_of(const char *setting);

#endif
