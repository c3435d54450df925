/* The list "superseded" of the backup commands: partitions whose leader lacked backed-up records. */
#ifndef STELE_CLI_BACKUP_SUPERSEDED_H
#define STELE_CLI_BACKUP_SUPERSEDED_H

#include "cli/common/document.h"

struct stele_superseded {
    const char *topic;
    int32_t partition;
    int64_t log_end_offset, backup_end_offset;
    int64_t kept_until_ms; /* Unix time; INT64_MAX: the leader has not set it yet */
};

/** Returns the new row of `list`; NULL: no memory. */
cJSON *stele_superseded_add(struct stele_document *document, cJSON *list, const struct stele_superseded *loss);
/** Prints the list of `root` for a person, unless it is empty. */
void stele_superseded_view(const struct stele_cli *cli, const cJSON *root);

/** Reads the list from a file with the JSON output of a backup command. The caller frees it with cJSON_Delete.
 * NULL: it has printed why it cannot. */
cJSON *stele_superseded_read(const struct stele_cli *cli, const char *path);
/** Whether a list that was read has this very loss. `list` may be NULL. */
bool stele_superseded_is_listed(const cJSON *list, const struct stele_superseded *loss);

#endif
