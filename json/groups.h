/* The JSON of `stele group list`, `stele group describe` and `stele group history`. */
#ifndef STELE_JSON_GROUPS_H
#define STELE_JSON_GROUPS_H

#include "client/stele.h"
#include "json/tree.h"

/** Called once for each of a group's offsets, in their order. */
typedef bool stele_json_offset_filter(void *arg, const struct stele_committed_offset *offset);

/** Appends a row to `list` and returns it. */
cJSON *stele_json_group_listing(struct stele_document *document, cJSON *list, const struct stele_group_listing *group);
/** Adds a group's total lag to its row. The totals are null if `group` is NULL, or if the lag of a committed partition
 * is unknown. */
void stele_json_group_lag(struct stele_document *document, cJSON *row, const struct stele_group_description *group);
/** Appends a row to `list`. It has the partitions that `is_wanted` accepts, or all if that is NULL. The group's lag
 * always covers all of them. */
void stele_json_group(struct stele_document *document, cJSON *list, const struct stele_group_description *group,
                      stele_json_offset_filter *is_wanted, void *arg);
/** Adds the list "rebalances" to the object `to`. */
void stele_json_rebalances(struct stele_document *document, cJSON *to, const struct stele_group_description *group);

#endif
