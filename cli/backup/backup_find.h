/* Finds a running cluster's backup by the path that `stele backup restore URL` takes. */
#ifndef STELE_CLI_BACKUP_BACKUP_FIND_H
#define STELE_CLI_BACKUP_BACKUP_FIND_H

#include "cli/backup/backup_session.h"
#include "client/stele.h"

/** Both are NULL if the command has a URL. */
struct stele_backup_found {
    struct stele_client *client;
    struct stele_backup_description *described;
};

/** Gives the line the URL of its argument, or else the bucket and the home of the cluster, which it borrows from
 * `out_found`. Returns the exit code. Free the result after a failure too. */
int stele_backup_find(const struct stele_cli *cli, struct stele_backup_line *inout_line,
                      struct stele_backup_found *out_found);
void stele_backup_found_free(struct stele_backup_found *found);
/** Why the source, opened with that line, is not the cluster's latest backup; NULL: it is. */
const char *stele_backup_find_problem(const struct stele_backup_source *source,
                                      const struct stele_backup_description *described);
/** All that, for a cluster that has uploaded a snapshot. Returns the exit code: DONE too, after a warning, if the
 * bucket cannot be read from here. If it can, the sizes of history_cost.h and the report of listed_chains.h are added
 * to the document. */
int stele_backup_find_check(const struct stele_cli *cli, const struct stele_backup_description *described,
                            struct stele_document *document, bool lists_all);
/** After a sign of loss, because the cluster would report a current backup until its next audit. Prints the result. */
void stele_backup_request_audit(const struct stele_cli *cli, struct stele_client *client);

#endif
