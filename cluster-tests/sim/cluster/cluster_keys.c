/* The workload of compacted topics: which runs have one, its settings, and the keys that clients send. */
#include "cluster-tests/sim/cluster/cluster_run.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STREAM_COMPACTION = 920, HOT_KEYS = 3, END_LAG_MS = 2000 };

static const char *const policies[CLUSTER_POLICY_COUNT] = {"delete", "compact", "compact,delete"};

static void add(struct cluster_setting *settings, int *count, const char *name, int64_t value)
{
    struct cluster_setting *setting = &settings[(*count)++];
    (void)snprintf(setting->name, sizeof(setting->name), "%s", name);
    (void)snprintf(setting->value, sizeof(setting->value), "%lld", (long long)value);
}

static void add_text(struct cluster_keys *keys, const char *name, const char *value)
{
    add(keys->settings, &keys->setting_count, name, 0);
    (void)snprintf(keys->settings[keys->setting_count - 1].value, sizeof(keys->settings[0].value), "%s", value);
}

static void draw_topic(const struct cluster_frame *frame, struct stele_prng *prng, struct cluster_topic *topic)
{
    static const char *const ratios[] = {"0.01", "0.1", "0.5"};
    struct cluster_keys *keys = &topic->keys;
    const char *policy = cluster_frame_topic_setting(frame, "cleanup.policy");
    const char *retention = cluster_frame_topic_setting(frame, "delete.retention.ms");
    const char *drawn = policies[sim_chance(prng, 2, 3) ? CLUSTER_POLICY_COMPACT : CLUSTER_POLICY_BOTH];
    policy = policy != NULL ? policy : drawn;
    keys->count = 2 + (int)sim_draw_log(prng, 100);
    keys->turnover_us = stele_prng_range(prng, 400000, 3000000);
    keys->delete_retention_ms = sim_draw_log(prng, 15000);
    if (retention != NULL)
        keys->delete_retention_ms = strtoll(retention, NULL, 10);
    keys->never_deletes = strstr(policy, "delete") == NULL;
    add_text(keys, "cleanup.policy", policy);
    add_text(keys, "min.cleanable.dirty.ratio", ratios[stele_prng_below(prng, STELE_ARRAY_LEN(ratios))]);
    add(keys->settings, &keys->setting_count, "delete.retention.ms", keys->delete_retention_ms);
    add(keys->settings, &keys->setting_count, "min.compaction.lag.ms",
        sim_chance(prng, 1, 4) ? stele_prng_range(prng, 1, END_LAG_MS) : 0);
    if (sim_chance(prng, 1, 3))
        add(keys->settings, &keys->setting_count, "max.compaction.lag.ms", stele_prng_range(prng, 5000, 30000));
    int64_t segment_bytes = stele_prng_range(prng, 4000, 16000);
    if (cluster_frame_topic_setting(frame, "segment.bytes") == NULL)
        (void)snprintf(topic->segment_bytes, sizeof(topic->segment_bytes), "%lld", (long long)segment_bytes);
}

void cluster_keys_draw_topics(struct cluster *run)
{
    const struct cluster_frame *frame = &run->plan.frame;
    struct stele_prng prng;
    if (!cluster_plan_compacts(&run->plan))
        return;
    stele_prng_init(&prng, run->plan.seed, STREAM_COMPACTION);
    for (int i = 0; i < run->book.topic_count; i++) {
        if (i == 0 || sim_chance(&prng, 1, 2) || cluster_frame_topic_setting(frame, "cleanup.policy") != NULL)
            draw_topic(frame, &prng, &run->book.topics[i]);
    }
}

int cluster_keys_draw_node(const struct cluster *run, int number, struct cluster_setting *out_settings)
{
    struct stele_prng prng;
    int count = 0;
    if (!cluster_plan_compacts(&run->plan))
        return 0;
    stele_prng_init(&prng, run->plan.seed, STREAM_COMPACTION + 1 + (uint64_t)number);
    add(out_settings, &count, "log.cleaner.backoff.ms", 300 + sim_draw_log(&prng, 5000));
    const int64_t threads = stele_prng_range(&prng, 1, 2);
    add(out_settings, &count, "log.cleaner.threads", threads);
    add(out_settings, &count, "log.cleaner.dedupe.buffer.size", sim_chance(&prng, 1, 2) ? threads * 1536 : 65536);
    add(out_settings, &count, "log.cleaner.io.buffer.size", sim_chance(&prng, 1, 2) ? 4096 : 524288);
    if (sim_chance(&prng, 1, 3)) /* passes then last long enough for faults to hit them */
        add(out_settings, &count, "log.cleaner.io.max.bytes.per.second", stele_prng_range(&prng, 100000, 500000));
    return count;
}

/* A few keys are written all the time. The others are in use for a while, so that their last value or tombstone stays
 * the last. */
void cluster_keys_draw_record(const struct cluster *run, struct stele_prng *prng, struct cluster_record *record)
{
    const struct cluster_keys *keys = &run->book.topics[record->topic].keys;
    if (keys->count == 0)
        return;
    int64_t first = 1 + HOT_KEYS + sim_world_now_us(&run->world) / keys->turnover_us;
    first = stele_min_i64(first, CLUSTER_KEYS_MAX - keys->count);
    record->key = (int32_t)(sim_chance(prng, 1, 4) ? stele_prng_range(prng, 1, HOT_KEYS)
                                                   : stele_prng_range(prng, first, first + keys->count - 1));
    if (sim_chance(prng, 1, 4))
        record->bytes = 0;
}

static bool alter(struct cluster_operator *self, struct cluster_topic *topic, const struct stele_setting *settings)
{
    struct stele_result result = stele_config_alter(self->sim.client, STELE_CONFIG_TOPIC, topic->name, settings, false);
    sim_world_log(&self->run->world, "%s: cleanup.policy=%s for %s: %s", self->sim.process.name, settings[0].value,
                  topic->name, result.code == 0 ? "done" : result.text);
    return cluster_call_is_done(self->run, &self->sim, &result, "topic settings");
}

void cluster_keys_set_policy(struct cluster_operator *self, const struct cluster_fault *fault)
{
    struct cluster_topic *topic = &self->run->book.topics[fault->a % self->run->book.topic_count];
    const uint64_t policy = (uint64_t)fault->arg % CLUSTER_POLICY_COUNT;
    const struct stele_setting settings[] = {{"cleanup.policy", policies[policy]}, {NULL, NULL}};
    if (topic->keys.count == 0)
        return;
    topic->keys.never_deletes = topic->keys.never_deletes && policy == CLUSTER_POLICY_COMPACT;
    if (alter(self, topic, settings))
        cluster_reach(self->run, CLUSTER_POINT_POLICY);
}

void cluster_keys_compact_all(struct cluster_operator *self)
{
    struct cluster *run = self->run;
    char lag_ms[16];
    (void)snprintf(lag_ms, sizeof(lag_ms), "%d", END_LAG_MS);
    const struct stele_setting settings[] = {
        {"cleanup.policy", "compact"}, {"max.compaction.lag.ms", lag_ms}, {"min.compaction.lag.ms", "0"}, {NULL, NULL}};
    for (int i = 0; i < run->book.topic_count; i++) {
        struct cluster_topic *topic = cluster_book_last(run, i);
        while (run->book.topics[i].keys.count > 0 && topic->is_seen && !topic->is_gone && !topic->must_get_clean) {
            topic->must_get_clean = alter(self, topic, settings);
            sim_client_pause(&self->sim, 200000);
        }
    }
}
