/* Finds the objects of earlier clusters that a restored one no longer needs. Nobody deletes those but the operator.
 *
 * An earlier cluster is one that this one continues (stele_lineage_continues), directly or not. Its objects of a topic
 * are needed while a snapshot of this cluster has a chain of that topic that begins below another id. No chain goes
 * back to another id, so the oldest snapshot decides. */
#ifndef STELE_CLI_BACKUP_LEFTOVERS_H
#define STELE_CLI_BACKUP_LEFTOVERS_H

#include "cli/backup/backup_session.h"

/** Adds them to the session's document. Returns the exit code. */
int stele_leftovers_add(struct stele_backup_session *session);
void stele_leftovers_view(const cJSON *root);

#endif
