#include "node/core/setting_warnings.h"

#include "node/core/settings.h"

#include <string.h>

/* `low` must be below `high`, unless that is -1. */
static const struct order {
    const char *low, *high;
    bool may_equal;
    const char *risk;
} orders[] = {
    {"replica.fetch.wait.max.ms", "replica.lag.time.max.ms", false, "followers of idle partitions drop out of the ISR"},
    {"replica.fetch.wait.max.ms", "replica.socket.timeout.ms", false, "followers' fetches time out while they wait"},
    {"broker.heartbeat.interval.ms", "broker.session.timeout.ms", false, "healthy nodes are fenced between heartbeats"},
    {"group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms", true,
     "no session timeout that a consumer sends is accepted"},
    {"group.min.session.timeout.ms", "group.max.session.timeout.ms", true, "no member can join a classic group"},
    {"log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms", true, "topics cannot be created"},
    {"min.insync.replicas", "default.replication.factor", true,
     "new topics have fewer replicas than a write with acks=all should reach"},
    {"min.insync.replicas", "offsets.topic.replication.factor", true,
     "committed offsets have fewer replicas than a write with acks=all should reach"},
};

static const struct {
    const char *name, *risk;
} zeros[] = {
    {"log.retention.ms",
     "a retention time of 0 deletes all records at every retention check; write -1 to keep them forever"},
    {"log.retention.bytes",
     "a retention size of 0 deletes all records at every retention check; write -1 for no limit"},
    {"default.replication.factor", "no topic can be created with a replication factor of 0; write -1 for the default"},
};

static const char *risk_of_zero(const struct stele_setting_row *row)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(zeros); i++) {
        if (strcmp(zeros[i].name, row->name) == 0)
            return zeros[i].risk;
    }
    return NULL;
}

const char *stele_setting_risk(const char *name, const char *value, bool of_topic)
{
    struct stele_error unknown;
    char buffer[STELE_SETTING_CANONICAL_BYTES];
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    const struct stele_setting_row *row = stele_settings_find(rows, count, name, of_topic, &unknown);
    if (row == NULL || risk_of_zero(row) == NULL)
        return NULL;
    return strcmp(stele_setting_canonical(row, name, value, buffer), "0") == 0 ? risk_of_zero(row) : NULL;
}

bool stele_setting_warning(const struct stele_settings *settings, const struct stele_setting_row *row,
                           struct stele_error *out_warning)
{
    if (risk_of_zero(row) != NULL && stele_settings_int(settings, row->name) == 0) {
        (void)stele_error_set(out_warning, STELE_INVALID_CONFIG, "%s", risk_of_zero(row));
        return true;
    }
    /* Every contradiction of this setting goes into one text. */
    struct stele_error found = {.text = ""};
    for (const struct order *order = orders; order < orders + STELE_ARRAY_LEN(orders); order++) {
        if (strcmp(order->low, row->name) != 0)
            continue;
        long long low = stele_settings_int(settings, order->low), high = stele_settings_int(settings, order->high);
        if (low < high || (low == high && order->may_equal) || high == -1)
            continue;
        (void)stele_error_set(out_warning, STELE_INVALID_CONFIG, "%s%s%s (%lld) must be %s %s (%lld), or %s",
                              found.text, found.text[0] != 0 ? "; " : "", order->low, low,
                              order->may_equal ? "at most" : "below", order->high, high, order->risk);
        found = *out_warning;
    }
    return found.text[0] != 0;
}
