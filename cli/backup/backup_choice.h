/* Tells which cluster and which point of its history a command has taken, and what else it could have. */
#ifndef STELE_CLI_BACKUP_BACKUP_CHOICE_H
#define STELE_CLI_BACKUP_BACKUP_CHOICE_H

#include "cli/common/document.h"
#include "node/backup/backup_source.h"

/** Apart from internal topics. */
bool stele_backup_has_records(const struct stele_image *image);
/** For a source that was opened without an error. */
void stele_backup_choice_add(struct stele_document *document, const struct stele_backup_source *source);
/** Prints the other clusters, and the warnings. */
void stele_backup_choice_view(const cJSON *root);
/** After the message of an error: prints the way out on standard error, if another choice is one. */
void stele_backup_choice_explain(const struct stele_backup_source *source, enum stele_err err);

#endif
