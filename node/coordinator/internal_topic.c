#include "node/coordinator/internal_topic.h"

#include "node/core/context.h"
#include "node/metadata/metadata_view.h"

enum stele_err stele_internal_topic(struct stele_shard *shard, enum stele_internal_id id,
                                    const struct stele_metadata_topic **out_topic, struct stele_error *error)
{
    const struct stele_internal_kind *kind = stele_internal_kind(id);
    int32_t level = shard->node->feature_level;
    if (level < kind->level)
        return stele_error_set(error, STELE_UNSUPPORTED_VERSION,
                               "%s need feature level %d and the cluster is at level %d: upgrade every node, then run: "
                               "stele cluster level %d",
                               kind->feature, (int)kind->level, (int)level, (int)kind->level);
    const struct stele_metadata_topic *topic = stele_metadata_view_topic(stele_shard_view(shard), kind->name);
    if (topic == NULL || topic->partition_count == 0)
        return stele_error_set(error, STELE_NOT_COORDINATOR, "%s does not exist yet: FindCoordinator creates it",
                               kind->name);
    if (!topic->is_internal)
        return stele_error_set(error, STELE_INVALID_TOPIC_EXCEPTION,
                               "%s need the topic name %s, but a user created a topic of that name: copy its records "
                               "to another topic, then run: stele topic delete %s",
                               kind->feature, kind->name, kind->name);
    *out_topic = topic;
    return STELE_OK;
}

enum stele_err stele_txn_topic(struct stele_shard *shard, const struct stele_metadata_topic **out_topic,
                               struct stele_error *error)
{
    return stele_internal_topic(shard, STELE_INTERNAL_TRANSACTIONS, out_topic, error);
}
