#include "node/core/group_configs.h"

#include "base/check.h"
#include "base/guard.h"
#include "base/iso_duration.h"
#include "storage/files/checkpoint.h"

#include <string.h>

#define NAMED(name_, type_, doc_) .name = (name_), .topic_name = (name_), .type = STELE_SETTING_##type_, .doc = (doc_)
#define NUMBER(name_, min_, max_, unit_, doc_)                                                                         \
    {                                                                                                                  \
        NAMED(name_, INT, doc_), .min = (min_), .max = (max_), .unit = STELE_UNIT_##unit_                              \
    }
#define TEXT(name_, type_, default_, choices_, doc_)                                                                   \
    {                                                                                                                  \
        NAMED(name_, type_, doc_), .default_text = (default_), .choices = (choices_)                                   \
    }

#define NO_OFFLOAD "Has no effect: assignors run on the coordinator's thread."

static const struct stele_group_config configs[STELE_GROUP_CONFIG_COUNT] = {
    [STELE_GROUP_CONSUMER_ASSIGNMENT] = {.row = NUMBER("consumer.assignment.interval.ms", 0, 15000, MS,
                                                       "Least time between two assignments of a consumer group."),
                                         .setting = "group.consumer.assignment.interval.ms"},
    [STELE_GROUP_CONSUMER_OFFLOAD] = {.row = TEXT("consumer.assignor.offload.enable", BOOL, "true", NULL, NO_OFFLOAD)},
    [STELE_GROUP_SHARE_ASSIGNMENT] = {.row = {NAMED("share.assignment.interval.ms", INT,
                                                    "Has no effect: a share group's assignment changes at once."),
                                              .max = 15000, .unit = STELE_UNIT_MS, .default_text = "0"}},
    [STELE_GROUP_SHARE_OFFLOAD] = {.row = TEXT("share.assignor.offload.enable", BOOL, "true", NULL, NO_OFFLOAD)},
    [STELE_GROUP_CONSUMER_HEARTBEAT] =
        {.row =
             NUMBER("consumer.heartbeat.interval.ms", 1, INT32_MAX, MS,
                    "Time between heartbeats of a member of a consumer group, at most a third of its session timeout."),
         .setting = "group.consumer.heartbeat.interval.ms"},
    [STELE_GROUP_CONSUMER_SESSION] = {.row = NUMBER("consumer.session.timeout.ms", 1, INT32_MAX, MS,
                                                    "Time without a heartbeat after which a member of a consumer group "
                                                    "is removed, unless the member sends a timeout of its own."),
                                      .setting = "group.consumer.session.timeout.ms",
                                      .min_setting = "group.consumer.min.session.timeout.ms",
                                      .max_setting = "group.consumer.max.session.timeout.ms"},
    [STELE_GROUP_COPY_RECORD] =
        {.row = TEXT(
             "errors.deadletterqueue.copy.record.enable", BOOL, "false", NULL,
             "A dead letter has the key and value of its record. Otherwise only its headers say where the record is.")},
    [STELE_GROUP_DEAD_LETTER_TOPIC] = {.row =
                                           TEXT("errors.deadletterqueue.topic.name", STRING, "", NULL,
                                                "The topic for records that a share group rejects or delivers too "
                                                "often; empty: none. It needs errors.deadletterqueue.group.enable.")},
    [STELE_GROUP_SHARE_RESET] = {.row = TEXT("share.auto.offset.reset", STRING, "latest", NULL,
                                             "Where a share group starts in a partition that it has not read: latest, "
                                             "earliest or by_duration:PnDTnHnMn.nS.")},
    [STELE_GROUP_SHARE_DELIVERY_LIMIT] = {.row = NUMBER("share.delivery.count.limit", 1, 25, COUNT,
                                                        "Deliveries after which a share group gives up on a record."),
                                          .setting = "group.share.delivery.count.limit"},
    [STELE_GROUP_SHARE_HEARTBEAT] =
        {.row = NUMBER(
             "share.heartbeat.interval.ms", 1, INT32_MAX, MS,
             "Time between heartbeats of a member of a share group, at most a third of its session timeout."),
         .setting = "group.share.heartbeat.interval.ms"},
    [STELE_GROUP_SHARE_ISOLATION] =
        {.row = TEXT("share.isolation.level", ENUM, "read_uncommitted", "read_uncommitted,read_committed",
                     "With read_committed, a share group gets no records of open or aborted transactions.")},
    [STELE_GROUP_SHARE_LOCKS] =
        {.row = NUMBER("share.partition.max.record.locks", 100, 10000, COUNT,
                       "Most records of a partition that were delivered to a share group and are not finished."),
         .setting = "group.share.partition.max.record.locks"},
    [STELE_GROUP_SHARE_LOCK_DURATION] = {.row = NUMBER(
                                             "share.record.lock.duration.ms", 1, INT32_MAX, MS,
                                             "Time for which a member holds a record before it is delivered again."),
                                         .setting = "group.share.record.lock.duration.ms",
                                         .min_setting = "group.share.min.record.lock.duration.ms",
                                         .max_setting = "group.share.max.record.lock.duration.ms"},
    [STELE_GROUP_SHARE_RENEW] = {.row = TEXT("share.renew.acknowledge.enable", BOOL, "true", NULL,
                                             "Members of a share group may renew the lock of a record.")},
    [STELE_GROUP_SHARE_SESSION] = {.row = NUMBER(
                                       "share.session.timeout.ms", 1, INT32_MAX, MS,
                                       "Time without a heartbeat after which a member of a share group is removed."),
                                   .setting = "group.share.session.timeout.ms",
                                   .min_setting = "group.share.min.session.timeout.ms",
                                   .max_setting = "group.share.max.session.timeout.ms"},
};

const struct stele_group_config *stele_group_config_at(enum stele_group_config_id id)
{
    STELE_ASSERT(id < STELE_GROUP_CONFIG_COUNT);
    return &configs[id];
}

const struct stele_group_config *stele_group_config_find(const char *name, struct stele_error *error)
{
    const char *nearest = configs[0].row.name;
    for (size_t i = 0; i < STELE_ARRAY_LEN(configs); i++) {
        if (strcmp(configs[i].row.name, name) == 0)
            return &configs[i];
    }
    if (error == NULL)
        return NULL;
    if (strncmp(name, "streams.", strlen("streams.")) == 0) {
        (void)stele_error_set(error, STELE_INVALID_CONFIG,
                              "%.100s is for streams groups, which Stele does not have; run Kafka Streams with "
                              "group.protocol=classic",
                              name);
        return NULL;
    }
    for (size_t i = 1; i < STELE_ARRAY_LEN(configs); i++) {
        if (stele_setting_name_distance(name, configs[i].row.name) < stele_setting_name_distance(name, nearest))
            nearest = configs[i].row.name;
    }
    (void)stele_error_set(error, STELE_INVALID_CONFIG, "there is no group config '%.100s'; the nearest is '%s'", name,
                          nearest);
    return NULL;
}

bool stele_group_config_read_reset(const char *value, bool *out_is_earliest, int64_t *out_age_ms)
{
    static const char by_duration[] = "by_duration:";
    *out_is_earliest = strcmp(value, "earliest") == 0;
    *out_age_ms = -1;
    if (strncmp(value, by_duration, sizeof(by_duration) - 1) == 0)
        return stele_parse_iso_duration(value + sizeof(by_duration) - 1, out_age_ms);
    return *out_is_earliest || strcmp(value, "latest") == 0;
}

static enum stele_err check_reset(const char *value, struct stele_error *error)
{
    bool is_earliest = false;
    int64_t age_ms = 0;
    if (stele_group_config_read_reset(value, &is_earliest, &age_ms))
        return STELE_OK;
    return stele_error_set(error, STELE_INVALID_CONFIG,
                           "share.auto.offset.reset=%.100s: the value must be latest, earliest, or by_duration: and a "
                           "duration as PnDTnHnMn.nS, such as by_duration:PT12H",
                           value);
}

/* A node writes dead letters with its own rights, so whoever may configure a group must not choose any topic. */
static enum stele_err check_dead_letter_topic(const struct stele_settings *node, const char *value,
                                              struct stele_error *error)
{
    const char *prefix = stele_settings_text(node, "errors.deadletterqueue.topic.name.prefix");
    if (value[0] == 0)
        return STELE_OK;
    if (!stele_topic_name_is_legal(value) || strncmp(value, "__", 2) == 0)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "errors.deadletterqueue.topic.name=%.100s: the value must be a valid topic name that "
                               "does not start with __",
                               value);
    if (strncmp(value, prefix, strlen(prefix)) != 0 && STELE_GUARD(1150))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "errors.deadletterqueue.topic.name=%.100s: the value must start with '%.100s', which is "
                               "the node's errors.deadletterqueue.topic.name.prefix",
                               value, prefix);
    return STELE_OK;
}

static enum stele_err check_value(const struct stele_group_config *config, const struct stele_settings *node,
                                  const char *value, struct stele_error *error)
{
    int64_t number = 0;
    const enum stele_err err = stele_settings_topic_number(&config->row, 1, config->row.name, value, &number, error);
    if (err != STELE_OK)
        return err;
    if (config == &configs[STELE_GROUP_SHARE_RESET])
        return check_reset(value, error);
    if (config == &configs[STELE_GROUP_DEAD_LETTER_TOPIC])
        return check_dead_letter_topic(node, value, error);
    if (config->min_setting == NULL)
        return STELE_OK;
    const bool is_low = number < stele_settings_int(node, config->min_setting);
    const char *bound = is_low ? config->min_setting : config->max_setting;
    if (is_low || number > stele_settings_int(node, bound))
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s=%.100s: the value is %s the node's %s, which is %lld",
                               config->row.name, value, is_low ? "below" : "above", bound,
                               (long long)stele_settings_int(node, bound));
    return STELE_OK;
}

enum stele_err stele_group_config_to_store(struct stele_arena *arena, const struct stele_settings *node,
                                           const char *name, const char **inout_value, struct stele_error *error)
{
    char buffer[STELE_SETTING_CANONICAL_BYTES];
    const struct stele_group_config *config = stele_group_config_find(name, error);
    if (config == NULL)
        return STELE_INVALID_CONFIG;
    if (*inout_value == NULL)
        return STELE_OK;
    const enum stele_err err = check_value(config, node, *inout_value, error);
    if (err != STELE_OK)
        return err;
    const char *value = stele_setting_canonical(&config->row, name, *inout_value, buffer);
    if (value == buffer)
        value = stele_arena_string(arena, buffer, strlen(buffer));
    if (value == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "memory ran out");
    *inout_value = value;
    return STELE_OK;
}

enum stele_err stele_group_configs_check_level(int32_t level, struct stele_error *error)
{
    if (level >= STELE_FEATURE_GROUP_CONFIGS || !STELE_GUARD(1151))
        return STELE_OK;
    return stele_error_set(error, STELE_UNSUPPORTED_VERSION,
                           "group configs need feature level %d, and the cluster is at level %d: upgrade every node "
                           "and run stele cluster level %d",
                           STELE_FEATURE_GROUP_CONFIGS, (int)level, STELE_FEATURE_GROUP_CONFIGS);
}
