/* Warnings about a dead letter topic that cannot take a share group's letters. */
#ifndef STELE_CLI_DEAD_LETTERS_H
#define STELE_CLI_DEAD_LETTERS_H

#include "json/verdicts.h"

/** Prints a warning to standard error if the group has such a topic. `sources` ends with NULL: topics that the group is
 * known to read. Polls. It prints nothing about configs that it cannot describe. */
void stele_dead_letters_warn(struct stele_client *client, const char *group_id, const char *const *sources);
/** Whether this dead letter topic is known to be missing or to refuse letters. */
bool stele_dead_letters_are_stuck(struct stele_client *client, const char *topic);

#endif
