#include "node/metadata/share_config.h"

#include "node/core/group_configs.h"
#include "node/metadata/group_table.h"

#include <stdio.h>
#include <string.h>

struct lookup {
    const struct stele_group_table *table;
    const char *group_id;
};

static const char *text_of(const struct lookup *lookup, enum stele_group_config_id id)
{
    const struct stele_setting_row *row = &stele_group_config_at(id)->row;
    const char *own = stele_group_table_value(lookup->table, lookup->group_id, row->name);
    return own != NULL ? own : row->default_text;
}

/* Of a number or a boolean. */
static int32_t number_of(const struct lookup *lookup, enum stele_group_config_id id, int32_t otherwise)
{
    const struct stele_setting_row *row = &stele_group_config_at(id)->row;
    const char *own = stele_group_table_value(lookup->table, lookup->group_id, row->name);
    struct stele_error error;
    int64_t number = 0;
    const bool is_set = own != NULL && stele_settings_topic_number(row, 1, row->name, own, &number, &error) == STELE_OK;
    return is_set ? (int32_t)number : otherwise;
}

void stele_share_config_of(struct stele_shard *shard, const char *group_id, struct stele_share_config *out_config)
{
    const struct stele_share_config *node = &shard->node->share_limits.defaults;
    const struct lookup lookup = {stele_shard_view(shard)->groups, group_id};
    bool is_earliest = false;
    int64_t age_ms = -1;
    (void)stele_group_config_read_reset(text_of(&lookup, STELE_GROUP_SHARE_RESET), &is_earliest, &age_ms);
    const bool is_committed = strcmp(text_of(&lookup, STELE_GROUP_SHARE_ISOLATION), "read_committed") == 0;
    *out_config = *node;
    out_config->session_timeout_ms = number_of(&lookup, STELE_GROUP_SHARE_SESSION, node->session_timeout_ms);
    out_config->heartbeat_interval_ms = number_of(&lookup, STELE_GROUP_SHARE_HEARTBEAT, node->heartbeat_interval_ms);
    out_config->lock_ms = number_of(&lookup, STELE_GROUP_SHARE_LOCK_DURATION, node->lock_ms);
    out_config->delivery_limit = number_of(&lookup, STELE_GROUP_SHARE_DELIVERY_LIMIT, node->delivery_limit);
    out_config->locks_max = number_of(&lookup, STELE_GROUP_SHARE_LOCKS, node->locks_max);
    out_config->may_renew = number_of(&lookup, STELE_GROUP_SHARE_RENEW, node->may_renew) != 0;
    out_config->copies_record = number_of(&lookup, STELE_GROUP_COPY_RECORD, node->copies_record) != 0;
    out_config->isolation = is_committed ? STELE_READ_COMMITTED : STELE_READ_UNCOMMITTED;
    out_config->reset = age_ms >= 0 ? STELE_SHARE_BY_DURATION : is_earliest ? STELE_SHARE_EARLIEST : STELE_SHARE_LATEST;
    out_config->reset_age_ms = stele_max_i64(age_ms, 0);
    (void)snprintf(out_config->dead_letter_topic, sizeof(out_config->dead_letter_topic), "%s",
                   text_of(&lookup, STELE_GROUP_DEAD_LETTER_TOPIC));
}

struct stele_consumer_group_config stele_consumer_group_config_of(const struct stele_metadata_view *view,
                                                                  const char *group_id)
{
    const struct lookup lookup = {view->groups, group_id};
    return (struct stele_consumer_group_config){
        .session_timeout_ms = number_of(&lookup, STELE_GROUP_CONSUMER_SESSION, 0),
        .heartbeat_interval_ms = number_of(&lookup, STELE_GROUP_CONSUMER_HEARTBEAT, 0),
        .assignment_interval_ms = number_of(&lookup, STELE_GROUP_CONSUMER_ASSIGNMENT, -1)};
}

enum stele_letters_cause stele_share_letters_cause(struct stele_shard *shard, const char *name,
                                                   const struct stele_group_offset *offsets, size_t offset_count)
{
    const struct stele_metadata_topic *topic = stele_metadata_view_topic(stele_shard_view(shard), name);
    struct stele_letters_topic facts = {.is_set = name[0] != 0};
    if (topic == NULL || topic->partition_count == 0)
        return stele_letters_judge_topic(&facts);
    const struct stele_view_topic *copy =
        (const void *)((const char *)topic - offsetof(struct stele_view_topic, topic));
    facts.exists = true;
    facts.is_enabled = copy->takes_dead_letters;
    facts.is_compacted = copy->has_policy ? copy->is_compacted : shard->node->limits.compacts_by_default;
    for (size_t i = 0; i < topic->partition_count; i++)
        facts.is_offline |= topic->partitions[i].leader_id < 0;
    for (size_t i = 0; i < offset_count; i++)
        facts.is_read_by_group |= stele_uuid_equal(&offsets[i].topic_id, &topic->topic_id);
    return stele_letters_judge_topic(&facts);
}
