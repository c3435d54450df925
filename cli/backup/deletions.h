/* What one metadata snapshot has, and a later one has lost. */
#ifndef STELE_CLI_BACKUP_DELETIONS_H
#define STELE_CLI_BACKUP_DELETIONS_H

#include "node/metadata/metadata_image.h"
#include "json/tree.h"

/** Adds a row with "kind", "name" and "detail" to `list` for each. Those of offsets come last. */
void stele_deletions_add(struct stele_document *document, cJSON *list, const struct stele_image *before,
                         const struct stele_image *after);

#endif
