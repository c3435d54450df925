/* What a program does with libstele: makes topics, sends records of every kind, reads, changes settings of the cluster;
 * it begins anew at any time, at another node. When the faults are over it must be able to finish: everything sent is
 * told of, new records are written to every partition, all that is committed is read. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_pace.h"
#include "cluster-tests/sim/cluster/cluster_tiers.h"
#include "cluster-tests/sim/cluster/cluster_times.h"

#include <stdio.h>
#include <string.h>

enum { STEP_MS = 200 };
enum { LATE_REQUEST_US = 60000000 }; /* longer than any generated fault holds a request back */

static int64_t draw(struct cluster_client *self, int64_t low, int64_t high)
{
    return stele_prng_range(&self->prng, low, high);
}

static bool chance(struct cluster_client *self, uint64_t numerator, uint64_t denominator)
{
    return stele_prng_chance(&self->prng, numerator, denominator);
}

static const char *pick(struct cluster_client *self, const char *const *texts, size_t count)
{
    return texts[draw(self, 0, (int64_t)count - 1)];
}

static const char *name_of(const struct cluster_client *self)
{
    return self->sim.process.name;
}

bool cluster_call_is_done(struct cluster *run, const struct sim_client *sim, const struct stele_result *result,
                          const char *call)
{
    if (result->code == 0)
        return true;
    sim_world_log(&run->world, "%s: %s: %s", sim->process.name, call, result->text);
    cluster_reach(run, CLUSTER_POINT_CALL_FAILED);
    if (!result->is_retriable)
        sim_world_fail(&run->world, "%s: %s failed with %d: %s", sim->process.name, call, result->code, result->text);
    return false;
}

static bool is_done(struct cluster_client *self, const struct stele_result *result, const char *call)
{
    return cluster_call_is_done(self->run, &self->sim, result, call);
}

/* The program's life. */

struct stele_client *cluster_client_new(struct cluster *run, struct sim_client *sim, struct stele_prng *prng,
                                        const char *timeout_ms)
{
    char bootstrap[128] = "";
    int first = (int)stele_prng_range(prng, 0, run->node_count - 1);
    struct stele_setting settings[] = {
        {"request.timeout.ms", timeout_ms}, {"io.thread", sim->pace.wants_thread ? "true" : "false"}, {NULL, NULL}};
    struct stele_client *client = NULL;
    struct stele_error error;
    for (int i = 0; i < run->node_count; i++) {
        size_t used = strlen(bootstrap);
        (void)snprintf(bootstrap + used, sizeof(bootstrap) - used, "%s%s", i == 0 ? "" : ",",
                       run->nodes[(first + i) % run->node_count].server.address);
    }
    enum stele_err err = stele_client__new(&sim->driver, bootstrap, settings, &client, &error);
    if (err != STELE_OK)
        sim_world_fail(&run->world, "no client: %s", error.text);
    return client;
}

static void begin(struct cluster_client *self)
{
    static const char *const timeouts[] = {"500", "1000", "2000", "5000", "30000"};
    const char *timeout = pick(self, timeouts, STELE_ARRAY_LEN(timeouts));
    self->sim.client = cluster_client_new(self->run, &self->sim, &self->prng, timeout);
}

static void drop_producer(struct cluster_producer *producer)
{
    stele_producer_free(producer->producer);
    producer->producer = NULL;
}

static void drop_consumer(struct cluster_client *self)
{
    stele_consumer_free(self->consumer);
    self->consumer = NULL;
}

static void end(struct cluster_client *self)
{
    for (int i = 0; i < CLUSTER_PRODUCERS_MAX; i++)
        drop_producer(&self->producers[i]);
    drop_consumer(self);
    stele_client_free(self->sim.client);
    self->sim.client = NULL;
}

static void begin_anew(struct cluster_client *self)
{
    end(self);
    begin(self);
}

/* Settings. */

static bool change_setting(struct cluster_client *self)
{
    struct cluster_tuned *tuned = &self->tuned;
    struct cluster *run = self->run;
    char value[32];
    if (tuned->last + 1 >= (int64_t)sizeof(tuned->unknown))
        return true;
    int64_t number = ++tuned->last;
    (void)snprintf(value, sizeof(value), "%lld", (long long)(tuned->base + number));
    struct stele_setting settings[] = {{tuned->name, value}, {NULL, NULL}};
    struct stele_result result = stele_config_alter(self->sim.client, STELE_CONFIG_CLUSTER, "", settings, false);
    sim_world_log(&run->world, "%s: %s=%s: %s", name_of(self), tuned->name, value,
                  result.code == 0 ? "changed" : result.text);
    if (is_done(self, &result, "settings")) {
        tuned->acknowledged = number;
        cluster_reach(run, CLUSTER_POINT_METADATA_CHANGE);
        return true;
    }
    tuned->unknown[number] = 1;
    cluster_reach(run, CLUSTER_POINT_METADATA_FAILED);
    return false;
}

/* Topics. */

/* Each wanted setting replaces the one of its name, or is added. */
static void set_topic(const struct cluster_setting *wanted, int count, struct stele_setting *settings)
{
    for (int i = 0; i < count; i++) {
        struct stele_setting *at = settings;
        while (at->name != NULL && strcmp(at->name, wanted[i].name) != 0)
            at++;
        *at = (struct stele_setting){wanted[i].name, wanted[i].value};
    }
}

/* As many as the cluster would take by itself, but for nodes that never come back. */
static int32_t replicas_of(const struct cluster *run)
{
    int32_t there = 0;
    if (run->strict != NULL)
        return 3;
    for (int i = 0; i < run->node_count; i++)
        there += !run->nodes[i].is_gone;
    return there >= cluster_plan_founders(&run->plan) ? -1 : (int32_t)stele_min_i64(there, 3);
}

bool cluster_topic_make(struct cluster *run, struct sim_client *sim, int number)
{
    struct cluster_topic *topic = &run->book.topics[number];
    const bool has_all = run->strict != NULL || replicas_of(run) < 0;
    bool has_default_min_isr = has_all && (run->plan.seed + (uint64_t)number) % 2 == 0;
    char retention_ms[24], retention_bytes[24];
    (void)snprintf(retention_ms, sizeof(retention_ms), "%lld", (long long)topic->retention_ms);
    (void)snprintf(retention_bytes, sizeof(retention_bytes), "%lld", (long long)topic->retention_bytes);
    struct stele_setting settings[2 * CLUSTER_SETTINGS_MAX + CLUSTER_TIER_SETTINGS + 6] = {
        {"flush.before.ack", topic->flushes_before_ack ? "true" : "false"},
        {"segment.bytes", topic->segment_bytes},
        {"retention.ms", retention_ms},
        {"retention.bytes", retention_bytes},
        /* one of fewer replicas may be of a node that is gone, and nobody knows it yet */
        {has_default_min_isr ? NULL : "min.insync.replicas", run->node_count >= 3 && has_all ? "2" : "1"}};
    set_topic(topic->keys.settings, topic->keys.setting_count, settings);
    const struct cluster_setting *tiering = cluster_tiers_of_topic(run, number);
    set_topic(tiering, tiering == NULL ? 0 : CLUSTER_TIER_SETTINGS, settings);
    set_topic(run->plan.frame.topics, run->plan.frame.topic_setting_count, settings);
    if (topic->is_made)
        return true;
    struct stele_result result =
        stele_topic_create_replicated(sim->client, topic->name, topic->partition_count, replicas_of(run), settings);
    if (result.code == (int)STELE_INVALID_REPLICATION_FACTOR) /* too few nodes are there at the moment */
        return false;
    if (result.code == (int)STELE_UNSUPPORTED_VERSION)
        run->has_no_topics = true;
    else if (result.code == (int)STELE_TOPIC_ALREADY_EXISTS || cluster_call_is_done(run, sim, &result, "topic create"))
        topic->is_made = true;
    return topic->is_made;
}

/* Of a call that names a topic: somebody may have deleted it. */
static bool is_done_with(struct cluster_client *self, int topic, const struct stele_result *result, const char *call)
{
    struct cluster_topic *it = &self->run->book.topics[topic];
    if (result->code == (int)STELE_UNKNOWN_TOPIC_OR_PARTITION)
        it->is_made = it->is_made && it->deletes == 0;
    return is_done(self, result, call);
}

static int draw_topic(struct cluster_client *self)
{
    return (int)draw(self, 0, self->run->book.topic_count - 1);
}

/* Where all that may lead have lost what was not synced, somebody has to decide what is lost (design: never by itself).
 */
static void force_elections(struct cluster_client *self)
{
    struct stele_partition_results *results = NULL;
    self->run->forcing_count++;
    struct stele_result result = stele_partitions_elect(self->sim.client, true, NULL, 0, &results);
    self->run->forcing_count--;
    if (result.code != 0)
        self->run->forcing_until_us = sim_world_now_us(&self->run->world) + LATE_REQUEST_US;
    if (!is_done(self, &result, "elect"))
        return;
    for (size_t i = 0; i < results->outcome_count; i++) {
        const struct stele_partition_result *outcome = results->outcomes[i];
        sim_world_log(&self->run->world, "%s: elect %s-%d: %d %s, leader %d in epoch %d, lost %lld to %lld",
                      name_of(self), outcome->topic, outcome->partition, outcome->code, outcome->text,
                      outcome->leader_id, outcome->leader_epoch, (long long)outcome->lost_first_offset,
                      (long long)outcome->lost_end_offset);
    }
    stele_partition_results_free(results);
}

/* Producing. */

void cluster_note_delivery(struct cluster *run, const struct sim_client *sim, struct stele_uuid topic_id,
                           const struct stele_delivery *delivery)
{
    const struct cluster_record *record = &run->book.records[delivery->tag];
    const struct cluster_strict_topic topic = cluster_strict_topic_of(run->book.topics[record->topic].name, topic_id);
    sim_io_thread_check_callback(sim);
    sim_world_log(&run->world, "%s: record %llu in partition %d of %s: %s, offset %lld, durability %d",
                  sim->process.name, (unsigned long long)delivery->tag, delivery->partition, topic.id,
                  delivery->result.code == 0 ? "acknowledged" : delivery->result.text, (long long)delivery->offset,
                  delivery->durability);
    /* A lagging node can send a producer back to the id of a deleted topic while a request to the new one is under
     * way. The report then does not say which topic has the record; D6 below looks in all of that name. */
    const struct cluster_topic *known = cluster_book_topic(run, &topic_id);
    if (known == NULL || !known->is_gone)
        cluster_strict_delivered(run->strict, &topic, delivery);
    cluster_book_delivered(run, delivery);
    if (delivery->result.code == 0 && record->acks == -1)
        cluster_watch_acknowledged(run, (int64_t)delivery->tag);
}

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    const struct cluster_producer *producer = arg;
    cluster_note_delivery(producer->client->run, &producer->client->sim, sim_client_writes(producer->producer),
                          delivery);
}

static struct cluster_producer *get_producer(struct cluster_client *self, int number, int topic, bool is_sure)
{
    static const char *const acks[] = {"all", "all", "all", "all", "all", "1", "0"};
    static const char *const codecs[] = {"none", "none", "none", "lz4", "zstd"};
    static const char *const all_codecs[] = {"none", "gzip", "snappy", "lz4", "zstd"};
    static const char *const lingers[] = {"0", "1", "5", "50"};
    static const char *const batches[] = {"300", "2000", "16384"};
    static const char *const timeouts[] = {"3000", "30000", "120000", "120000"};
    struct cluster_producer *producer = &self->producers[number];
    if (producer->producer != NULL)
        return producer;
    const char *ack = pick(self, acks, STELE_ARRAY_LEN(acks));
    const char *codec = self->run->book.topics[topic].keys.count > 0
                            ? pick(self, all_codecs, STELE_ARRAY_LEN(all_codecs))
                            : pick(self, codecs, STELE_ARRAY_LEN(codecs));
    const char *linger = pick(self, lingers, STELE_ARRAY_LEN(lingers));
    const char *batch = pick(self, batches, STELE_ARRAY_LEN(batches));
    const int64_t timeout_ms = strtoll(pick(self, timeouts, STELE_ARRAY_LEN(timeouts)), NULL, 10);
    const struct cluster_setting timeout = cluster_setting_of(
        "delivery.timeout.ms", is_sure ? 120000 : cluster_times_delivery_ms(&self->run->plan, timeout_ms));
    ack = is_sure ? "all" : ack;
    bool is_once = strcmp(ack, "all") == 0 && (chance(self, 7, 8) || is_sure);
    struct stele_setting settings[] = {
        {"acks", ack},         {"compression.type", codec},   {"linger.ms", linger},
        {"batch.size", batch}, {timeout.name, timeout.value}, {"enable.idempotence", is_once ? "true" : "false"},
        {NULL, NULL}};
    struct stele_result result;
    if (!cluster_topic_make(self->run, &self->sim, topic))
        return NULL;
    producer->producer = stele_producer_new(self->sim.client, self->run->book.topics[topic].name, settings, delivered,
                                            producer, &result);
    if (!is_done_with(self, topic, &result, "producer"))
        return NULL;
    producer->number = cluster_book_producer(self->run);
    /* As a producer of stele_producer_open does. The checkers need the topic's id before the first record. */
    sim_client_share_requests(producer->producer, self->run->plan.frame.has_paces && producer->number % 2 == 1);
    producer->client = self;
    producer->topic = topic;
    producer->acks = ack[0] == '0' ? 0 : ack[0] == '1' ? 1 : -1;
    producer->is_once = is_once;
    return producer;
}

void cluster_draft_draw(const struct cluster *run, struct stele_prng *prng, struct cluster_draft *draft)
{
    struct cluster_record *record = &draft->record;
    struct stele_message *message = &draft->message;
    const int64_t bytes_max = stele_prng_chance(prng, 1, 10) ? CLUSTER_VALUE_BYTES_MAX : 200;
    record->bytes = (int32_t)stele_prng_range(prng, CLUSTER_VALUE_BYTES_MIN, bytes_max);
    draft->tag = run->book.record_count;
    cluster_keys_draw_record(run, prng, record);
    cluster_value(draft->tag, draft->value, (size_t)record->bytes);
    *message = (struct stele_message){
        .partition = record->partition, .timestamp = -1, .value = draft->value, .value_bytes = (size_t)record->bytes};
    if (record->key > 0) {
        message->key = draft->key;
        message->key_bytes = cluster_key_text(record->key, draft->key);
    }
    if (record->bytes == 0) {
        draft->header = (struct stele_header){.key = "tag", .value = &draft->tag, .value_bytes = sizeof(draft->tag)};
        message->value = NULL;
        message->headers = &draft->header;
        message->header_count = 1;
    }
}

void cluster_draft_sent(struct cluster *run, const struct cluster_draft *draft, struct stele_uuid topic_id)
{
    const struct cluster_record *record = &draft->record;
    const struct cluster_strict_topic topic = cluster_strict_topic_of(run->book.topics[record->topic].name, topic_id);
    const struct cluster_strict_send send = {.tag = draft->tag,
                                             .producer = record->producer,
                                             .key = record->key,
                                             .txn = record->txn,
                                             .is_acks_all = record->acks == -1,
                                             .is_idempotent = record->is_once};
    cluster_strict_sent(run->strict, &topic, &send, &draft->message);
    (void)cluster_book_send(run, record);
}

/* False when the producer takes no more for now. */
static bool send_one(struct cluster_client *self, struct cluster_producer *producer, int32_t partition)
{
    struct cluster *run = self->run;
    struct cluster_draft draft;
    draft.record = (struct cluster_record){.producer = producer->number,
                                           .topic = producer->topic,
                                           .acks = producer->acks,
                                           .partition = partition,
                                           .is_once = producer->is_once};
    cluster_draft_draw(run, &self->prng, &draft);
    const struct stele_uuid topic_id = sim_client_writes(producer->producer);
    struct stele_result result = stele_producer_send(producer->producer, &draft.message, (uint64_t)draft.tag);
    if (result.code == (int)STELE_NO_MEMORY)
        return false;
    if (result.code != 0)
        sim_world_fail(&run->world, "record %lld is not taken: %d, %s", (long long)draft.tag, result.code, result.text);
    cluster_draft_sent(run, &draft, topic_id);
    cluster_pace_pause(self->run, &self->sim);
    return true;
}

static void produce(struct cluster_client *self)
{
    int number = (int)draw(self, 0, CLUSTER_PRODUCERS_MAX - 2);
    struct cluster_producer *producer = get_producer(self, number, draw_topic(self), false);
    if (producer == NULL)
        return;
    (void)cluster_topic_make(self->run, &self->sim, producer->topic); /* when it was deleted */
    const int32_t partition_count = sim_client_producer_partitions(producer->producer);
    int64_t count = draw(self, 1, chance(self, 1, 8) ? 40 : 6);
    for (int64_t i = 0; i < count; i++) {
        if (!send_one(self, producer, chance(self, 1, 3) ? -1 : (int32_t)draw(self, 0, partition_count - 1)))
            break;
    }
    if (chance(self, 1, 2))
        (void)stele_client_poll(self->sim.client, (int)draw(self, 0, 50));
    cluster_pace_pause(self->run, &self->sim);
    if (chance(self, 1, 5))
        (void)stele_producer_flush(producer->producer, (int)draw(self, 0, 3000));
    if (chance(self, 1, 60))
        drop_producer(producer);
}

/* Reading. */

static void assign(struct cluster_client *self, int32_t partition, int64_t offset)
{
    struct stele_result result = stele_consumer_assign(self->consumer, partition, offset);
    if (result.code != 0)
        sim_world_fail(&self->run->world, "assign: %s", result.text);
    cluster_reader_assign(&self->reader, partition, offset);
}

static void on_reset(void *arg, const struct stele_reset *reset)
{
    struct cluster_client *self = arg;
    sim_io_thread_check_callback(&self->sim);
    cluster_reader_reset(&self->reader, reset);
}

static bool get_consumer(struct cluster_client *self, int topic)
{
    static const char *const waits[] = {"10", "100", "500", "3000"};
    static const char *const bytes[] = {"2000", "1048576"};
    const char *wait = pick(self, waits, STELE_ARRAY_LEN(waits));
    const char *most = pick(self, bytes, STELE_ARRAY_LEN(bytes));
    struct stele_setting settings[] = {{"fetch.max.wait.ms", wait},
                                       {"max.partition.fetch.bytes", most},
                                       {"auto.offset.reset", "earliest"},
                                       {"isolation.level", "read_uncommitted"},
                                       {NULL, NULL},
                                       {NULL, NULL}};
    struct stele_result result;
    char rack[24];
    if (self->consumer != NULL)
        return true;
    if (self->run->plan.frame.has_racks) {
        (void)snprintf(rack, sizeof(rack), "%lld", (long long)draw(self, 1, self->run->node_count));
        settings[4] = (struct stele_setting){"client.rack", rack};
    }
    self->reader.is_read_committed = self->run->txns != NULL && !self->run->is_over && chance(self, 3, 4);
    if (self->reader.is_read_committed) {
        settings[1].value = chance(self, 1, 3) ? "200" : most;
        settings[3].value = "read_committed";
    }
    if (!cluster_topic_make(self->run, &self->sim, topic))
        return false;
    self->consumer = stele_consumer_new(self->sim.client, self->run->book.topics[topic].name, settings, &result);
    if (!is_done_with(self, topic, &result, "consumer"))
        return false;
    struct stele_uuid id = sim_client_reads(self->consumer);
    const struct cluster_topic *it = cluster_book_topic(self->run, &id);
    if (it == NULL || it->first != topic)
        sim_world_fail(&self->run->world, "%s reads a topic that no node has", name_of(self));
    stele_consumer_on_reset(self->consumer, on_reset, self);
    self->reader.life = it;
    const int32_t count = sim_client_consumer_partitions(self->consumer); /* a lagging node may lack the newest */
    if (count < it->partition_count - it->partitions_added)
        sim_world_fail(&self->run->world, "%s finds only %d partitions of %s", name_of(self), count, it->name);
    for (int32_t i = 0; i < count; i++)
        assign(self, i, cluster_reader_draw_offset(&self->reader, &self->prng, i));
    return true;
}

/* False when none came. */
static bool read_one(struct cluster_client *self, int wait_ms)
{
    struct stele_record_view record;
    struct stele_result result = stele_consumer_next(self->consumer, wait_ms, &record);
    if (result.code == (int)STELE_INCONSISTENT_TOPIC_ID &&
        self->run->book.topics[self->reader.life->first].deletes > 0) {
        cluster_reach(self->run, CLUSTER_POINT_OLD_READER);
        drop_consumer(self);
        return false;
    }
    if (result.code == (int)STELE_REQUEST_TIMED_OUT || !is_done_with(self, self->reader.life->first, &result, "read"))
        return false;
    cluster_reader_read(&self->reader, &record);
    cluster_pace_process(self->run, &self->sim, &record);
    return true;
}

static void consume(struct cluster_client *self)
{
    if (!get_consumer(self, draw_topic(self)))
        return;
    (void)cluster_topic_make(self->run, &self->sim, self->reader.life->first);
    int64_t count = draw(self, 1, 100);
    int wait_ms = (int)draw(self, 0, 500);
    while (count-- > 0 && read_one(self, wait_ms)) {
    }
    if (chance(self, 1, 30))
        drop_consumer(self);
}

/* All of it. */

static void act(struct cluster_client *self)
{
    const struct cluster_frame *frame = &self->run->plan.frame;
    bool is_send = frame->sends_percent > 0 && chance(self, (uint64_t)frame->sends_percent, 100);
    int64_t what = is_send ? 0 : draw(self, 0, 99);
    if (self->run->txns != NULL && !is_send) /* the transactions work instead */
        sim_client_pause(&self->sim, draw(self, 1, 700000));
    if (self->run->wants_election) {
        self->run->wants_election = false;
        force_elections(self);
    }
    if (what < 12)
        produce(self);
    else if (what < 25)
        consume(self);
    else if (what < 28)
        (void)change_setting(self);
    else if (what < 29)
        begin_anew(self);
    else if (what < 30 && chance(self, 1, 4) && !frame->forces_nothing && !frame->is_strict)
        force_elections(self);
    else if (what < 55)
        (void)stele_client_poll(self->sim.client, (int)draw(self, 0, 1000));
    else
        sim_client_pause(&self->sim, 1 + sim_draw_log(&self->prng, 2000000));
}

static void finish_records(struct cluster_client *self)
{
    for (int i = 0; i < CLUSTER_PRODUCERS_MAX; i++) {
        struct cluster_producer *producer = &self->producers[i];
        while (producer->producer != NULL && stele_producer_pending(producer->producer) > 0)
            (void)stele_producer_flush(producer->producer, STEP_MS);
    }
}

/* What was deleted is there again, for the records that wait for it. */
static void make_topics_anew(struct cluster_client *self)
{
    struct cluster *run = self->run;
    for (int i = 0; i < run->book.topic_count; i++) {
        struct cluster_topic *first = &run->book.topics[i];
        while (first->deletes > 0 && cluster_book_last(run, i)->is_gone) {
            first->is_made = false;
            if (!cluster_topic_make(run, &self->sim, i))
                sim_client_pause(&self->sim, STEP_MS * 1000);
        }
    }
}

/* Every partition takes a record, and gives all it has. */
static void use_topic(struct cluster_client *self, int topic)
{
    struct cluster_topic *it = &self->run->book.topics[topic];
    struct cluster_producer *producer = NULL;
    int64_t ends[CLUSTER_PARTITIONS_MAX], acknowledged = 0;
    while (producer == NULL)
        producer = get_producer(self, CLUSTER_PRODUCERS_MAX - 1, topic, true);
    int64_t first = self->run->book.record_count;
    for (int32_t i = 0; i < it->partition_count; i++)
        STELE_ASSERT(send_one(self, producer, i));
    int64_t last = self->run->book.record_count;
    finish_records(self);
    for (int64_t tag = first; tag < last; tag++)
        acknowledged += self->run->book.records[tag].fate == CLUSTER_ACKNOWLEDGED;
    if (acknowledged < it->partition_count)
        sim_world_fail(&self->run->world, "L3: a record is not taken without faults");
    drop_consumer(self);
    while (!get_consumer(self, topic)) {
    }
    for (int32_t i = 0; i < it->partition_count; i++)
        ends[i] = self->reader.life->partitions[i].end_offset;
    for (int32_t i = 0; i < it->partition_count; i++)
        assign(self, i, 0);
    for (int32_t i = 0; i < it->partition_count; i++) {
        while (stele_consumer_position(self->consumer, i) < ends[i]) {
            if (!read_one(self, STEP_MS)) /* what is damaged is told at once, every time */
                sim_client_pause(&self->sim, STEP_MS * 1000);
        }
        cluster_reader_end(&self->reader, i, ends[i]);
    }
}

static void script(struct sim_client *sim)
{
    struct cluster_client *self = sim->arg;
    struct cluster *run = self->run;
    begin(self);
    while (!run->is_over)
        act(self);
    self->step = "elections";
    while (!cluster_states_are_led(run)) {
        if (run->strict == NULL)
            force_elections(self);
        sim_client_pause(&self->sim, 1000000);
    }
    self->step = "topics";
    make_topics_anew(self);
    self->step = "the last deliveries";
    finish_records(self);
    self->step = "a setting";
    while (!change_setting(self)) {
        sim_client_pause(&self->sim, STEP_MS * 1000);
        begin_anew(self);
    }
    self->step = "a topic";
    if (!run->has_no_topics)
        use_topic(self, self->number % run->book.topic_count);
    end(self);
    self->step = NULL;
    run->done_count++;
    sim_world_log(&run->world, "%s: done", sim->process.name);
}

void cluster_clients_start(struct cluster *run)
{
    static const struct {
        const char *name;
        int64_t base;
    } tuned[CLUSTER_CLIENTS_MAX] = {{"message.max.bytes", 1000000},
                                    {"log.cleaner.delete.retention.ms", 1000000},
                                    {"log.cleaner.min.compaction.lag.ms", 1000000},
                                    {"producer.id.expiration.ms", 86400000}};
    for (int i = 0; i < run->client_count; i++) {
        struct cluster_client *client = &run->clients[i];
        char name[16];
        (void)snprintf(name, sizeof(name), "c%d", i + 1);
        client->run = run;
        client->number = i;
        client->reader.run = run;
        client->reader.name = client->sim.process.name;
        client->tuned.name = tuned[i].name;
        client->tuned.base = tuned[i].base;
        client->step = "its work";
        stele_prng_init(&client->prng, run->world.seed, ((uint64_t)SIM_STREAM_WORKLOAD << 32) + (uint64_t)i);
        client->sim.arg = client;
        client->sim.script = script;
        sim_client_start(&client->sim, &run->world, name,
                         1 + (int64_t)stele_prng_below(sim_stream(&run->world, SIM_STREAM_SETUP), 3000000));
        cluster_pace_draw(run, &client->sim);
    }
}
