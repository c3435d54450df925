/* What the retention in a snapshot does to the records in it. */
#ifndef STELE_CLI_BACKUP_EXPIRY_H
#define STELE_CLI_BACKUP_EXPIRY_H

#include "node/metadata/metadata_image.h"
#include "json/tree.h"

struct stele_expiry {
    int64_t retention_ms, retention_bytes; /* -1: no limit */
    bool has_records;
    bool deletes_some, deletes_all;
};

/** On the node `node_id` of a restored cluster, at the Unix time `now_ms`. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_expiry_of(const struct stele_image *image, const struct stele_image_topic *topic,
                                                int32_t node_id, int64_t now_ms, struct stele_expiry *out_expiry);
/** Adds the list "expiring" to the document. With `keeps`, those topics lose their limits in the image. Errors:
 * NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_expiry_add(struct stele_document *document, struct stele_image *image,
                                                 int32_t node_id, int64_t now_ms, bool keeps);
/** Prints that list for a person, unless it is empty. */
void stele_expiry_view(const cJSON *root, bool keeps);

#endif
