#include "node/core/internal_kinds.h"

#include "base/check.h"
#include "node/core/context.h"
#include "proto/api.h"

#include <string.h>

static const struct stele_internal_kind kinds[STELE_INTERNAL_COUNT] = {
    {.id = STELE_INTERNAL_OFFSETS,
     .name = STELE_OFFSETS_TOPIC_NAME,
     .level = STELE_FEATURE_GROUPS,
     .partitions_setting = "offsets.topic.num.partitions",
     .replicas_setting = "offsets.topic.replication.factor",
     .segment_setting = "offsets.topic.segment.bytes",
     .delete_setting = "offsets.topic.delete.enable",
     .expiry_setting = "offsets.retention.minutes",
     .feature = "consumer groups",
     .creator = "consumer group",
     .key = "group",
     .contents = "offsets",
     .why_stays = "holds the offsets of all groups: delete one group with stele group delete, or set "
                  "offsets.topic.delete.enable=true to lose them all"},
    {.id = STELE_INTERNAL_TRANSACTIONS,
     .name = STELE_TXN_TOPIC_NAME,
     .level = STELE_FEATURE_TRANSACTIONS,
     .partitions_setting = "transaction.state.log.num.partitions",
     .replicas_setting = "transaction.state.log.replication.factor",
     .segment_setting = "transaction.state.log.segment.bytes",
     .min_isr_setting = "transaction.state.log.min.isr",
     .expiry_setting = "transactional.id.expiration.ms",
     .forbids_unclean_election = true,
     .feature = "transactions",
     .creator = "transactional producer",
     .key = "transactional id",
     .contents = "transactional ids",
     .why_stays = "cannot be deleted, because open transactions would never end: idle transactional ids expire after "
                  "transactional.id.expiration.ms"},
};

const struct stele_internal_kind *stele_internal_kind(enum stele_internal_id id)
{
    STELE_ASSERT(id < STELE_INTERNAL_COUNT);
    return &kinds[id];
}

const struct stele_internal_kind *stele_internal_kind_named(const char *name, int32_t level)
{
    for (size_t i = 0; i < STELE_INTERNAL_COUNT; i++)
        if (level >= kinds[i].level && strcmp(kinds[i].name, name) == 0)
            return &kinds[i];
    return NULL;
}

const struct stele_internal_kind *stele_internal_kind_of(const char *name)
{
    return &kinds[strcmp(name, STELE_TXN_TOPIC_NAME) == 0 ? STELE_INTERNAL_TRANSACTIONS : STELE_INTERNAL_OFFSETS];
}
