#include "takeover/kafka_configs.h"

#include "node/core/settings.h"

#include <string.h>

#define UNKNOWN "it has no such dynamic config"

/* The metadata.version from which Kafka has a topic config; INT32_MAX if it has none of that name. */
static int32_t first_version_of(const char *name)
{
    static const struct {
        int32_t version;
        const char *names;
    } rows[] = {{KRAFT_3_3,
                 " cleanup.policy compression.type delete.retention.ms file.delete.delay.ms flush.messages flush.ms"
                 " follower.replication.throttled.replicas index.interval.bytes"
                 " leader.replication.throttled.replicas max.compaction.lag.ms max.message.bytes"
                 " message.timestamp.type min.cleanable.dirty.ratio min.compaction.lag.ms min.insync.replicas"
                 " preallocate retention.bytes retention.ms segment.bytes segment.index.bytes segment.jitter.ms"
                 " segment.ms unclean.leader.election.enable "},
                {KRAFT_3_6, " message.timestamp.after.max.ms message.timestamp.before.max.ms "},
                {KRAFT_3_8, " compression.gzip.level compression.lz4.level compression.zstd.level "}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        for (const char *at = rows[i].names + 1; *at != 0; at = strchr(at, ' ') + 1) {
            if (stele_takeover_starts_with(at, name) && at[strlen(name)] == ' ')
                return rows[i].version;
        }
    }
    return INT32_MAX;
}

static bool is(const char *a, const char *b)
{
    return a != NULL && strcmp(a, b) == 0;
}

/* Where Kafka's bounds are narrower than Stele's. The minimum of segment.bytes belongs to the programs of Kafka 4,
 * which also run at an earlier metadata.version. */
static const char *bounds_problem(const char *topic_name, const char *value, bool is_of_broker)
{
    enum { SEGMENT_BYTES_MIN = 1 << 20 };
    int count = 0;
    int64_t number = 0;
    struct stele_error error;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    if (stele_settings_topic_number(rows, count, topic_name, value, &number, &error) != STELE_OK)
        return NULL; /* a fixed config */
    if (is(topic_name, "segment.bytes") && number < SEGMENT_BYTES_MIN)
        return "the minimum of Kafka 4 is 1048576";
    if (is(topic_name, "compression.gzip.level") && number == 0)
        return "it takes -1, and 1 to 9";
    return is_of_broker && is(topic_name, "retention.ms") && number == 0 ? "it takes -1, or at least 1" : NULL;
}

/* For a broker config that is no default of a topic config. */
static const char *broker_problem(const char *name, const char *value)
{
    static const char *const unbounded[] = {"max.connections",
                                            "log.cleaner.backoff.ms",
                                            "log.cleaner.io.max.bytes.per.second",
                                            "leader.replication.throttled.rate",
                                            "follower.replication.throttled.rate",
                                            "replica.alter.log.dirs.io.max.bytes.per.second"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(unbounded); i++) {
        if (is(name, unbounded[i]))
            return NULL;
    }
    if (is(name, "max.connections.per.ip"))
        return is(value, "0") ? "it takes 0 only together with overrides" : NULL;
    if (is(name, "max.connections.per.ip.overrides"))
        return strpbrk(value, "[/") != NULL ? "it takes addresses without brackets or a prefix length" : NULL;
    return stele_takeover_starts_with(name, "log.cleaner.") ? "its bounds depend on Kafka's file and heap" : UNKNOWN;
}

const char *stele_kafka_config_problem(struct stele_takeover *run, int32_t version, const struct kraft_record *config,
                                       const char *before)
{
    const bool is_of_broker = config->number == KRAFT_RESOURCE_BROKER;
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    const struct stele_setting_row *row =
        is_of_broker ? stele_settings_find(rows, count, config->name, false, NULL) : NULL;
    const char *topic_name = !is_of_broker ? config->name : row != NULL ? row->topic_name : NULL;
    if (row != NULL && topic_name != NULL && !is(row->name, config->name))
        return stele_takeover_text(run, "it would ignore that name, so first set %s instead", row->name);
    if (is(before, config->value))
        return NULL;
    if (is_of_broker && config->subject[0] != 0 && is(config->name, "min.insync.replicas"))
        return "Kafka 4 takes it only for the whole cluster";
    if (topic_name == NULL)
        return broker_problem(config->name, config->value);
    if ((before == NULL && first_version_of(topic_name) > version) ||
        (is_of_broker && stele_takeover_ends_with(topic_name, ".throttled.replicas")))
        return UNKNOWN;
    return bounds_problem(topic_name, config->value, is_of_broker);
}
