/* The list "missing_objects" of the backup commands: partitions whose leader has found objects missing. */
#ifndef STELE_CLI_COMMON_MISSING_OBJECTS_H
#define STELE_CLI_COMMON_MISSING_OBJECTS_H

#include "cli/common/document.h"
#include "json/verdicts.h"

/** Adds a row to `list` if the log has missing objects, and returns whether it has. */
bool stele_missing_add(struct stele_document *document, cJSON *list, const struct stele_log_description *log);
/** Prints the list of `root` for a person, unless it is empty. */
void stele_missing_view(const struct stele_cli *cli, const cJSON *root);

#endif
