/* The JSON of `stele topic list` and `stele topic describe`. Each function appends one row to `list`. */
#ifndef STELE_JSON_TOPICS_H
#define STELE_JSON_TOPICS_H

#include "client/stele.h"
#include "json/tree.h"

/** Returns the row. */
cJSON *stele_json_topic_listing(struct stele_document *document, cJSON *list, const struct stele_topic_info *topic);
/** The topic with its own settings. Returns its empty list of partitions. */
cJSON *stele_json_topic(struct stele_document *document, cJSON *list, const struct stele_topic_description *topic);
/** `log` is NULL if the leader did not describe the partition; offsets and lag are null then. */
void stele_json_partition(struct stele_document *document, cJSON *list,
                          const struct stele_partition_description *partition, const struct stele_log_description *log);

#endif
