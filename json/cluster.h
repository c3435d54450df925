/* The JSON of `stele cluster status` and `stele quorum status`. */
#ifndef STELE_JSON_CLUSTER_H
#define STELE_JSON_CLUSTER_H

#include "client/stele.h"
#include "json/tree.h"

/** Fills the document's root. `topics` must describe every topic. */
void stele_json_cluster(struct stele_document *document, const struct stele_cluster_description *cluster,
                        const struct stele_topic_descriptions *topics);
/** Fills the document's root. */
void stele_json_quorum(struct stele_document *document, const struct stele_quorum_description *quorum);
/** Appends a log directory, as in `stele node status`, to `list`. Returns the row. */
cJSON *stele_json_directory(struct stele_document *document, cJSON *list,
                            const struct stele_directory_description *directory);

#endif
