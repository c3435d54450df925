/* The configs that a group runs with: the node's settings, overridden by the group's own. */
#ifndef STELE_NODE_METADATA_SHARE_CONFIG_H
#define STELE_NODE_METADATA_SHARE_CONFIG_H

#include "node/metadata/metadata_view.h"
#include "verdict/letters.h"

/** On `shard`, from its latest view. The result changes only with the view's offset, so callers keep it until then. */
void stele_share_config_of(struct stele_shard *shard, const char *group_id, struct stele_share_config *out_config);
/** Judges the dead letter topic `name`, which may be "", for a group that reads the topics of `offsets`. On `shard`. */
enum stele_letters_cause stele_share_letters_cause(struct stele_shard *shard, const char *name,
                                                   const struct stele_group_offset *offsets, size_t offset_count);

/** The own configs of a consumer group, in milliseconds. 0: the node's setting applies. */
struct stele_consumer_group_config {
    int32_t session_timeout_ms, heartbeat_interval_ms;
    int32_t assignment_interval_ms; /* here -1 stands for the node's setting */
};

struct stele_consumer_group_config stele_consumer_group_config_of(const struct stele_metadata_view *view,
                                                                  const char *group_id);

#endif
