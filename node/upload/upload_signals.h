/* Tells the uploaders of the data shards when the BackupRecord has changed, so that no partition needs to poll it.
 * It runs on the control shard. */
#ifndef STELE_NODE_UPLOAD_UPLOAD_SIGNALS_H
#define STELE_NODE_UPLOAD_UPLOAD_SIGNALS_H

#include "node/core/shard.h"
#include "node/core/visit.h"

/** The fields are private. */
struct stele_upload_signals {
    struct stele_visit visit;
    bool has_seen;
    struct stele_backup_record seen; /* with the state that was published */
    unsigned sent, due;              /* enum stele_upload_signal: of the visit under way, and of the next */
};

void stele_upload_signals_init(struct stele_upload_signals *signals, struct stele_shard *control);
/** While the node serves, after stele_bucket_publish of `record`. */
void stele_upload_signals_look(struct stele_upload_signals *signals, const struct stele_backup_record *record);

#endif
