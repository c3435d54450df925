/* What a running cluster has, and the snapshot of its backup lacks. */
#ifndef STELE_CLI_BACKUP_BACKUP_LAG_H
#define STELE_CLI_BACKUP_BACKUP_LAG_H

#include "cli/common/document.h"
#include "client/stele.h"
#include "node/backup/backup_source.h"

/** Reads the cluster's offsets, and adds the difference to the document. Returns whether it has records in a topic that
 * is not internal. */
bool stele_backup_lag_add(struct stele_document *document, struct stele_client *client,
                          const struct stele_backup_description *described, const struct stele_backup_source *source);
void stele_backup_lag_view(const cJSON *root);

#endif
