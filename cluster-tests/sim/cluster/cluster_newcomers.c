#include "cluster-tests/sim/cluster/cluster_newcomers.h"

#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_kafka.h"
#include "cluster-tests/sim/cluster/cluster_run.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "coordinator/groups.h"

#include <stdio.h>
#include <stdlib.h>

#define TOPIC "newcomers"

enum { STREAM = 1460, MS = 1000, BOUND_MS = 20000, LOOK_MS = 100, WAIT_MS = 2000, PICKS = 100, MIN_ISR = 2 };

struct cluster_newcomers {
    struct cluster *run;
    struct sim_client sim;
    struct stele_prng prng;
    struct sim_event look;
    int32_t partition_count;
    int groups;       /* that have been named */
    int completed[2]; /* rounds, by `is_kafka` */

    /* The round. */
    bool is_kafka;
    bool is_given_up;
    const char *step;
    int64_t began_us;
    int32_t partition;
    char group[16];
    int64_t offset; /* of its record; -1: not acknowledged */

    /* In Kafka's protocol. */
    struct stele_arena arena;
    struct cluster_kafka any, chosen; /* to a bootstrap node; to the leader or the coordinator */
    int any_node;
    union kafka_response response;
};

/* What runs */

static bool reach_each_other(const struct cluster *run, int a, int b)
{
    return !sim_net_is_blocked(&run->world, a, b) && !sim_net_is_blocked(&run->world, b, a);
}

static bool node_runs(const struct cluster_newcomers *self, int node)
{
    const struct sim_server *server = &self->run->nodes[node].server;
    return server->state == SIM_SERVER_SERVING && server->process.paused_us <= self->run->world.now_us &&
           reach_each_other(self->run, node, self->sim.net.host);
}

/* As the newest metadata of any node has it. NULL: there is none. */
static const struct stele_image_topic *newest_topic(const struct cluster *run, const char *name)
{
    const struct stele_metadata_log *newest = NULL;
    for (int i = 0; i < run->node_count; i++) {
        const struct stele_metadata_log *mlog = cluster_metadata_of(&run->nodes[i]);
        if (mlog != NULL && (newest == NULL || mlog->applied_offset > newest->applied_offset))
            newest = mlog;
    }
    return newest != NULL ? stele_image_topic_named(&newest->image, name) : NULL;
}

static bool partition_runs(const struct cluster_newcomers *self, const struct stele_partition_state *state)
{
    for (int32_t i = 0; i < state->isr.count; i++) {
        if (!node_runs(self, state->isr.ids[i] - 1))
            return false;
        for (int32_t k = 0; k < i; k++) {
            if (!reach_each_other(self->run, state->isr.ids[i] - 1, state->isr.ids[k] - 1))
                return false;
        }
    }
    return state->leader_id != STELE_NO_NODE && state->isr.count >= stele_min_i64(MIN_ISR, state->replicas.count);
}

static bool round_can_run(const struct cluster_newcomers *self)
{
    const struct stele_image_topic *topic = newest_topic(self->run, TOPIC);
    const struct stele_image_topic *offsets = newest_topic(self->run, STELE_OFFSETS_TOPIC_NAME);
    return topic != NULL && offsets != NULL && partition_runs(self, &topic->partitions[self->partition].state) &&
           partition_runs(self,
                          &offsets->partitions[stele_group_partition(self->group, offsets->partition_count)].state);
}

static void look(struct sim_event *event)
{
    struct cluster_newcomers *self = STELE_CONTAINER_OF(event, struct cluster_newcomers, look);
    struct sim_world *world = &self->run->world;
    self->is_given_up = !round_can_run(self);
    if (self->is_given_up)
        return;
    if (world->now_us > self->began_us + (int64_t)BOUND_MS * MS)
        sim_world_fail(world, "L14: " TOPIC "-%d and the coordinator of %s run, but a new %s client cannot %s",
                       (int)self->partition, self->group, self->is_kafka ? "Kafka" : "libstele", self->step);
    sim_event_after(world, event, (int64_t)LOOK_MS * MS);
}

/* Repeats an attempt until it succeeds. False: the round is given up. */
static bool achieve(struct cluster_newcomers *self, const char *step, bool (*attempt)(struct cluster_newcomers *self))
{
    self->step = step;
    while (!self->is_given_up && !attempt(self))
        sim_client_pause(&self->sim, (int64_t)LOOK_MS * MS);
    return !self->is_given_up;
}

/* libstele */

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    struct cluster_newcomers *self = arg;
    if (delivery->result.code == 0)
        self->offset = delivery->offset;
}

static bool write_natively(struct cluster_newcomers *self)
{
    const struct stele_setting settings[] = {{"enable.idempotence", "true"}, {NULL, NULL}};
    const struct stele_message message = {
        .partition = self->partition, .timestamp = -1, .value = "x", .value_bytes = 1};
    struct stele_producer *producer = stele_producer_new(self->sim.client, TOPIC, settings, delivered, self, NULL);
    if (producer != NULL && stele_producer_send(producer, &message, 0).code == 0) {
        while (stele_producer_pending(producer) > 0 && !self->is_given_up)
            (void)stele_client_poll(self->sim.client, LOOK_MS);
    }
    stele_producer_free(producer);
    return self->offset >= 0;
}

/* The consumer is assigned the topic's other partitions too, which may not run. */
static bool read_natively(struct cluster_newcomers *self)
{
    const struct stele_setting settings[] = {
        {"group.id", self->group}, {"auto.offset.reset", "earliest"}, {"enable.auto.commit", "false"}, {NULL, NULL}};
    const struct stele_topic_offset next = {.topic = TOPIC, .partition = self->partition, .offset = self->offset + 1};
    struct stele_group_consumer *consumer = stele_group_consumer_new(self->sim.client, settings, NULL);
    bool has_read = false, has_committed = false;
    STELE_ASSERT(consumer != NULL &&
                 stele_group_consumer_subscribe(consumer, (const char *const[]){TOPIC, NULL}).code == 0);
    while (!has_committed && !self->is_given_up) {
        struct stele_record_view record;
        const char *topic = NULL;
        if (stele_group_consumer_next(consumer, LOOK_MS, &record, &topic).code == 0)
            has_read = has_read || (record.partition == self->partition && record.offset == self->offset);
        has_committed = has_read && stele_group_consumer_commit(consumer, &next, 1).code == 0;
    }
    stele_group_consumer_free(consumer);
    return has_committed;
}

static bool run_native_round(struct cluster_newcomers *self)
{
    self->sim.client = cluster_client_new(self->run, &self->sim, &self->prng, "5000");
    const bool is_complete = achieve(self, "write", write_natively) && achieve(self, "read and commit", read_natively);
    stele_client_free(self->sim.client);
    self->sim.client = NULL;
    return is_complete;
}

/* Kafka's protocol */

static bool call(struct cluster_newcomers *self, struct cluster_kafka *kafka, int16_t api_key, int16_t version,
                 union kafka_request request)
{
    return cluster_kafka_call(kafka, &self->arena, api_key, version, &request, WAIT_MS, &self->response);
}

static bool connect_to(struct cluster_newcomers *self, struct cluster_kafka *kafka, int32_t node_id)
{
    return node_id > 0 && cluster_kafka_connect(kafka, self->run->nodes[node_id - 1].server.address, WAIT_MS);
}

/* Like Kafka's clients, it stays with one node until it loses the connection. */
static bool call_any(struct cluster_newcomers *self, int16_t api_key, int16_t version, union kafka_request request)
{
    if (self->any.conn == NULL) {
        self->any_node = (self->any_node + 1) % self->run->node_count;
        if (!connect_to(self, &self->any, self->any_node + 1))
            return false;
    }
    return call(self, &self->any, api_key, version, request);
}

static bool connect_to_leader(struct cluster_newcomers *self)
{
    struct kafka_metadata_request_topics asked = {.name = TOPIC};
    if (!call_any(self, KAFKA_METADATA, 12, (union kafka_request){.metadata = {.topics = &asked, .topics_count = 1}}))
        return false;
    const struct kafka_metadata_response_topics *topic = self->response.metadata.topics;
    return topic->error_code == 0 && connect_to(self, &self->chosen, topic->partitions[self->partition].leader_id);
}

static bool write_as_kafka(struct cluster_newcomers *self)
{
    if (!call_any(self, KAFKA_INIT_PRODUCER_ID, 4, (union kafka_request){.init_producer_id = {NULL, 0, -1, -1}}) ||
        self->response.init_producer_id.error_code != 0)
        return false;
    const struct stele_batch_options options = {.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .producer_id = self->response.init_producer_id.producer_id};
    const struct stele_record_in record = {
        .timestamp = stele_env_wall_ms(&self->sim.env.env), .value = "x", .value_bytes = 1};
    struct stele_batch_builder *builder = stele_batch_builder_new(&self->sim.process.mem, &options);
    struct stele_buf *batch = NULL;
    STELE_ASSERT(builder != NULL && stele_batch_builder_add(builder, &record) == STELE_OK &&
                 stele_batch_builder_finish(builder, &batch) == STELE_OK);
    stele_batch_builder_free(builder);
    struct kafka_produce_request_partition_data data = {self->partition, {batch->bytes, batch->count, NULL}};
    struct kafka_produce_request_topic_data to = {TOPIC, &data, 1};
    if (connect_to_leader(self) &&
        call(self, &self->chosen, KAFKA_PRODUCE, 9, (union kafka_request){.produce = {NULL, -1, WAIT_MS, &to, 1}}) &&
        self->response.produce.responses->partition_responses->error_code == 0)
        self->offset = self->response.produce.responses->partition_responses->base_offset;
    stele_buf_unref(batch);
    return self->offset >= 0;
}

/* The coordinator stores the group before it responds to SyncGroup. */
static bool join_as_kafka(struct cluster_newcomers *self)
{
    const struct kafka_join_group_response *joined = &self->response.join_group;
    struct kafka_join_group_request_protocols protocol = {.name = "range"};
    const union kafka_request join = {.join_group = {self->group, 6000, 1000, "", NULL, "other", &protocol, 1, NULL}};
    if (!call_any(self, KAFKA_FIND_COORDINATOR, 3, (union kafka_request){.find_coordinator.key = self->group}) ||
        !connect_to(self, &self->chosen, self->response.find_coordinator.node_id) ||
        !call(self, &self->chosen, KAFKA_JOIN_GROUP, 3, join) || joined->error_code != 0)
        return false;
    const union kafka_request sync = {.sync_group = {.group_id = self->group,
                                                     .generation_id = joined->generation_id,
                                                     .member_id = joined->member_id}};
    return call(self, &self->chosen, KAFKA_SYNC_GROUP, 2, sync) && self->response.sync_group.error_code == 0;
}

static bool read_as_kafka(struct cluster_newcomers *self)
{
    struct kafka_fetch_request_partitions from = {.partition = self->partition,
                                                  .current_leader_epoch = -1,
                                                  .fetch_offset = self->offset,
                                                  .last_fetched_epoch = -1,
                                                  .partition_max_bytes = 1000};
    struct kafka_fetch_request_topics topic = {.topic = TOPIC, .partitions = &from, .partitions_count = 1};
    const union kafka_request fetch = {.fetch = {.replica_id = -1,
                                                 .max_bytes = 1000,
                                                 .session_epoch = -1,
                                                 .topics = &topic,
                                                 .topics_count = 1,
                                                 .rack_id = ""}};
    return connect_to_leader(self) && call(self, &self->chosen, KAFKA_FETCH, 12, fetch) &&
           self->response.fetch.responses_count == 1 && self->response.fetch.responses->partitions->records.count > 0;
}

static bool run_kafka_round(struct cluster_newcomers *self)
{
    stele_arena_init(&self->arena, &self->sim.process.mem, STELE_MEM_SIM, 0);
    self->any_node = (int)stele_prng_range(&self->prng, 0, self->run->node_count - 1);
    const bool is_complete = achieve(self, "write", write_as_kafka) && achieve(self, "join", join_as_kafka) &&
                             achieve(self, "read", read_as_kafka);
    cluster_kafka_close(&self->any);
    cluster_kafka_close(&self->chosen);
    stele_arena_deinit(&self->arena);
    return is_complete;
}

/* Rounds */

static bool pick_what_runs(struct cluster_newcomers *self)
{
    for (int i = 0; i < PICKS; i++) {
        self->partition = (int32_t)stele_prng_range(&self->prng, 0, self->partition_count - 1);
        (void)snprintf(self->group, sizeof(self->group), "new%d", self->groups++);
        if (round_can_run(self))
            return true;
    }
    return false;
}

static void run_round(struct cluster_newcomers *self)
{
    struct sim_world *world = &self->run->world;
    self->is_kafka = !self->is_kafka;
    self->is_given_up = false;
    self->offset = -1;
    self->began_us = world->now_us;
    sim_event_after(world, &self->look, (int64_t)LOOK_MS * MS);
    const bool is_complete = self->is_kafka ? run_kafka_round(self) : run_native_round(self);
    sim_event_cancel(world, &self->look);
    self->completed[self->is_kafka] += is_complete;
    sim_world_log(world, "NEWCOMERS %s round %s after %lld ms", self->is_kafka ? "Kafka" : "libstele",
                  is_complete ? "complete" : "given up", (long long)(world->now_us - self->began_us) / MS);
}

/* Only a controller creates topics, so they are there before the first fault. */
static void create_topics(struct cluster_newcomers *self)
{
    struct sim_client *sim = &self->sim;
    const struct stele_setting settings[] = {{"group.id", "new"}, {NULL, NULL}};
    const struct stele_topic_offset start = {.topic = TOPIC};
    sim->client = cluster_client_new(self->run, sim, &self->prng, "30000");
    struct stele_group_consumer *consumer = stele_group_consumer_new(sim->client, settings, NULL);
    struct stele_result result = stele_topic_create(sim->client, TOPIC, self->partition_count, NULL);
    if (result.code == 0)
        result = stele_group_consumer_commit(consumer, &start, 1);
    if (result.code != 0)
        sim_world_fail(&self->run->world, "L14: the client cannot start: %s", result.text);
    stele_group_consumer_free(consumer);
    stele_client_free(sim->client);
}

/* The other checks do not know the topic's records. */
static void delete_topic(struct cluster_newcomers *self)
{
    struct stele_client *client = cluster_client_new(self->run, &self->sim, &self->prng, "30000");
    const struct stele_result result = stele_topic_delete(client, TOPIC);
    if (result.code != 0)
        sim_world_fail(&self->run->world, "L14: the topic cannot be deleted: %s", result.text);
    stele_client_free(client);
}

static void script(struct sim_client *sim)
{
    struct cluster_newcomers *self = sim->arg;
    create_topics(self);
    while (!self->run->is_calm) {
        if (pick_what_runs(self))
            run_round(self);
        sim_client_pause(sim, stele_prng_range(&self->prng, 200, 2000) * MS);
    }
    delete_topic(self);
}

void cluster_newcomers_start(struct cluster *run)
{
    if (!run->plan.frame.has_newcomers)
        return;
    struct cluster_newcomers *self = run->newcomers = sim_alloc(sizeof(*self));
    self->run = run;
    self->partition_count = 2 * run->node_count;
    self->any.sim = self->chosen.sim = &self->sim;
    self->sim.arg = self;
    self->sim.script = script;
    stele_prng_init(&self->prng, run->plan.seed, STREAM);
    sim_event_init(&self->look, "newcomers", NULL, look);
    sim_client_start(&self->sim, &run->world, "newcomers", (int64_t)8000 * MS);
}

bool cluster_newcomers_have_stopped(const struct cluster *run)
{
    return run->newcomers == NULL || run->newcomers->sim.is_done;
}

void cluster_newcomers_free(struct cluster *run)
{
    struct cluster_newcomers *self = run->newcomers;
    if (self == NULL)
        return;
    if (self->completed[false] == 0 || self->completed[true] == 0)
        sim_world_fail(&run->world, "L14: the run tests nothing, because a protocol has had no complete round");
    sim_client_deinit(&self->sim);
    free(self);
}
