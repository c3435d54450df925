#include "cli/records/topic_limits.h"

#include "cli/common/options.h"

#include <stdio.h>
#include <string.h>

enum {
    DEFAULT_MESSAGE_BYTES = 1048588,
    RECORD_OVERHEAD_MAX = 32,
    HEADER_OVERHEAD_MAX = 10,
    CLOCK_SKEW_MS = 1000,
};

void stele_topic_limits_read(struct stele_topic_limits *limits, struct stele_client *client, const char *topic)
{
    static const char *const names[] = {"max.message.bytes",
                                        "max.unpacked.bytes",
                                        "segment.bytes",
                                        "message.timestamp.before.max.ms",
                                        "message.timestamp.after.max.ms",
                                        "cleanup.policy",
                                        "message.timestamp.type",
                                        "retention.ms",
                                        NULL};
    int64_t *const numbers[] = {&limits->message_bytes, &limits->unpacked_bytes, &limits->segment_bytes,
                                &limits->before_ms, &limits->after_ms};
    struct stele_config *config = NULL;
    bool deletes = false;
    limits->message_bytes = DEFAULT_MESSAGE_BYTES;
    limits->unpacked_bytes = limits->segment_bytes = limits->before_ms = limits->after_ms = INT64_MAX;
    limits->retention_ms = INT64_MAX;
    limits->needs_key = limits->is_append_time = false;
    limits->is_known = stele_config_describe(client, STELE_CONFIG_TOPIC, topic, names, 0, &config).code == 0;
    for (size_t i = 0; limits->is_known && i < config->setting_count; i++) {
        const char *name = config->settings[i]->name, *value = config->settings[i]->value;
        if (value == NULL)
            continue;
        for (size_t k = 0; k < STELE_ARRAY_LEN(numbers); k++) {
            if (strcmp(name, names[k]) == 0 && !stele_cli_number(value, 0, INT64_MAX, numbers[k]))
                limits->is_known = false;
        }
        limits->needs_key |= strcmp(name, "cleanup.policy") == 0 && strstr(value, "compact") != NULL;
        deletes |= strcmp(name, "cleanup.policy") == 0 && strstr(value, "delete") != NULL;
        limits->is_append_time |= strcmp(value, "LogAppendTime") == 0;
        if (strcmp(name, "retention.ms") == 0 && !stele_cli_number(value, 0, INT64_MAX, &limits->retention_ms))
            limits->retention_ms = INT64_MAX;
    }
    if (!deletes)
        limits->retention_ms = INT64_MAX;
    if (limits->is_append_time)
        limits->before_ms = limits->after_ms = INT64_MAX;
    stele_config_free(config);
}

static int64_t payload_bytes(const struct stele_record_in *record)
{
    int64_t bytes = (int64_t)record->key_bytes + record->value_bytes;
    for (int32_t i = 0; i < record->header_count; i++)
        bytes += (int64_t)record->headers[i].key_bytes + record->headers[i].value_bytes;
    return bytes;
}

/* Whether `later` - `earlier` is near or above the limit. */
static bool is_too_far(int64_t earlier, int64_t later, int64_t limit_ms)
{
    int64_t distance_ms = 0;
    if (later <= earlier)
        return false;
    return __builtin_sub_overflow(later, earlier, &distance_ms) || distance_ms > limit_ms - CLOCK_SKEW_MS;
}

bool stele_topic_limits_may_refuse(const struct stele_topic_limits *limits, const struct stele_record_in *record,
                                   int64_t now_ms)
{
    int64_t bytes = STELE_BATCH_HEADER_BYTES + RECORD_OVERHEAD_MAX + payload_bytes(record) +
                    (int64_t)record->header_count * HEADER_OVERHEAD_MAX;
    if (limits->is_compressed) /* random bytes grow a little */
        bytes += bytes / 64 + 64;
    if (bytes > limits->message_bytes || bytes > limits->unpacked_bytes || bytes > limits->segment_bytes ||
        (limits->needs_key && record->key == NULL))
        return true;
    return record->timestamp != STELE_NO_TIMESTAMP && (is_too_far(record->timestamp, now_ms, limits->before_ms) ||
                                                       is_too_far(now_ms, record->timestamp, limits->after_ms));
}

struct stele_result stele_topic_limits_check(const struct stele_topic_limits *limits, const char *topic,
                                             const struct stele_record_in *record)
{
    struct stele_result result = {.code = 0};
    int64_t bytes = payload_bytes(record);
    if (limits->is_known && !limits->is_compressed && bytes + STELE_BATCH_HEADER_BYTES > limits->message_bytes) {
        result.code = STELE_MESSAGE_TOO_LARGE;
        (void)snprintf(result.text, sizeof(result.text),
                       "a record of %lld bytes, with its batch header, is larger than max.message.bytes=%lld of topic "
                       "'%.249s'; raise that with stele config set, or compress with -z",
                       (long long)bytes, (long long)limits->message_bytes, topic);
    } else if (limits->is_known && limits->is_compressed && bytes > limits->unpacked_bytes) {
        result.code = STELE_MESSAGE_TOO_LARGE;
        (void)snprintf(result.text, sizeof(result.text),
                       "a record of %lld bytes is larger than max.unpacked.bytes=%lld of topic '%.249s'",
                       (long long)bytes, (long long)limits->unpacked_bytes, topic);
    }
    return result;
}

int64_t stele_topic_limits_record_max(const struct stele_topic_limits *limits, const char **out_setting)
{
    *out_setting = limits->is_compressed ? "max.unpacked.bytes" : "max.message.bytes";
    if (!limits->is_known)
        return INT64_MAX;
    return limits->is_compressed ? limits->unpacked_bytes : limits->message_bytes;
}
