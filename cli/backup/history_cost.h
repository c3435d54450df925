/* What a backup stores in the bucket, and how much of that only its history needs. */
#ifndef STELE_CLI_BACKUP_HISTORY_COST_H
#define STELE_CLI_BACKUP_HISTORY_COST_H

#include "cli/backup/listed_chains.h"

/** Lists the cluster's own objects, and adds "stored_bytes", "history_bytes", "history_topics" and "sizes_complete" to
 * `document`. The sizes are lower bounds if a listing fails, or without `lists_all` beyond 20,000 objects.
 * `out_lacking` gets the chains of which the listing lacks objects; the caller frees it. */
void stele_history_cost_add(struct stele_backup_session *session, struct stele_document *document, bool lists_all,
                            struct stele_listed_chains *out_lacking);
/** Adds them as one sentence, "stored", if the document has them. */
void stele_history_cost_summarize(struct stele_document *document);

#endif
