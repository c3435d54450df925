/* The JSON of `stele mirror` and of the console's page of mirrors. */
#ifndef STELE_JSON_MIRRORS_H
#define STELE_JSON_MIRRORS_H

#include "client/stele.h"
#include "json/tree.h"

/** Adds a row to `list`. */
void stele_json_mirror_partition(struct stele_document *document, cJSON *list,
                                 const struct stele_mirror_partition_status *partition);
/** Adds "mirrors" to the object `to`. The mirrors must be described with their partitions. A mirror and each of its
 * topics get the worst state and the total lag of their partitions; a lag is 0 only if it is known for all. A
 * mirror's "partitions" list at most `partitions_max` of them, those that need attention first. */
void stele_json_mirrors(struct stele_document *document, cJSON *to, const struct stele_mirror_descriptions *mirrors,
                        size_t partitions_max);
/** Adds "source_cluster_id", "topics", "partitions" and "warnings" to the object `to`. */
void stele_json_mirror_outcome(struct stele_document *document, cJSON *to, const struct stele_mirror_outcome *outcome);
/** Adds "agrees", the counts and "differences" to the object `to`. */
void stele_json_mirror_verdict(struct stele_document *document, cJSON *to, const struct stele_mirror_verdict *verdict);

#endif
