#include "cluster-tests/sim/cluster/cluster_newcomers.h"

#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_kafka.h"
#include "cluster-tests/sim/cluster/cluster_run.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "coordinator/groups.h"
#include "node/partition/partition_struct.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TOPIC "newcomers"

enum { STREAM = 1460, STREAM_HAS_NEWCOMERS };
enum { STORED_BYTES = 2 << 20 };
enum { MS = 1000, BOUND_MS = 20000, LOOK_MS = 100, WAIT_MS = 2000, PICKS = 100, MIN_ISR = 2 };

struct cluster_newcomers {
    struct cluster *run;
    struct sim_client sim;
    struct stele_prng prng;
    struct sim_event look;
    bool is_scripted;
    int32_t partition_count, replica_count; /* -1 replicas: the default */
    int64_t disturbed_until_us[CLUSTER_NODES_MAX];
    int groups;       /* that have been named */
    int completed[2]; /* rounds, by `is_kafka` */

    /* The round. */
    bool is_kafka, has_group;
    bool is_given_up;
    bool saw_controller, saw_no_fault; /* at any look */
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

void cluster_newcomers_note_fault(struct cluster *run, const struct cluster_fault *fault)
{
    const enum cluster_class class = cluster_fault_class(fault->kind);
    const bool is_of_all = class == CLUSTER_CLASS_MEMORY_LIMIT;
    const bool is_of_client = fault->a >= run->node_count || fault->b >= run->node_count;
    /* reach_each_other sees what is blocked. */
    const bool is_block = class == CLUSTER_CLASS_PARTITION || fault->kind == CLUSTER_ONE_WAY;
    if (run->newcomers == NULL || (!is_of_all && (cluster_class_is_call(class) || is_of_client || is_block)))
        return;
    const int64_t until_us = fault->for_us == CLUSTER_FOR_EVER
                                 ? INT64_MAX
                                 : run->world.now_us + fault->for_us + 2 * (int64_t)LOOK_MS * MS; /* a look sees it */
    for (int i = 0; i < run->node_count; i++) {
        if (is_of_all || i == fault->a || i == fault->b)
            run->newcomers->disturbed_until_us[i] = stele_max_i64(run->newcomers->disturbed_until_us[i], until_us);
    }
}

static bool is_undisturbed(const struct cluster_newcomers *self, int number)
{
    const struct cluster_node *node = &self->run->nodes[number];
    return self->disturbed_until_us[number] <= self->run->world.now_us && node->has_served && !node->has_disk_trouble;
}

static bool knows_state(const struct cluster_node *node, const struct stele_image_topic *topic, int32_t number)
{
    const struct stele_metadata_log *mlog = cluster_metadata_of(node);
    const struct stele_image_topic *known = mlog != NULL ? stele_image_topic_named(&mlog->image, topic->name) : NULL;
    return known != NULL && number < known->partition_count &&
           known->partitions[number].state.partition_epoch == topic->partitions[number].state.partition_epoch;
}

/* A leader also waits for a replica that it has asked the controller to add to the ISR. */
static struct stele_node_set maximal_isr(const struct cluster *run, const struct stele_image_topic *topic,
                                         int32_t number)
{
    const struct stele_partition_state *state = &topic->partitions[number].state;
    const struct stele_partition_key key = {topic->topic_id, number};
    const struct cluster_node *leader = &run->nodes[state->leader_id - 1];
    struct stele_node_set isr = state->isr;
    for (int i = STELE_SHARD_DATA; cluster_metadata_of(leader) != NULL && i < leader->server.shard_count; i++) {
        const struct stele_partition *it = stele_partition_find(&leader->server.node->context.shards[i], &key);
        for (int32_t k = 0; it != NULL && it->replica.role == STELE_REPLICA_LEADER && k < state->replicas.count; k++) {
            const int32_t id = state->replicas.ids[k];
            if (!stele_node_set_has(&isr, id) && stele_leader_is_in_sync(&it->replica.leader, id))
                isr.ids[isr.count++] = id;
        }
    }
    return isr;
}

static bool partition_runs(const struct cluster_newcomers *self, const struct stele_image_topic *topic, int32_t number)
{
    const struct stele_partition_state *state = &topic->partitions[number].state;
    if (state->leader_id < 1 || state->isr.count < stele_min_i64(MIN_ISR, state->replicas.count))
        return false;
    const struct stele_node_set isr = self->is_scripted ? state->isr : maximal_isr(self->run, topic, number);
    for (int32_t i = 0; i < isr.count; i++) {
        const int node = isr.ids[i] - 1;
        if (!node_runs(self, node) ||
            !(self->is_scripted || (is_undisturbed(self, node) && knows_state(&self->run->nodes[node], topic, number))))
            return false;
        for (int32_t k = 0; k < i; k++) {
            if (!reach_each_other(self->run, node, isr.ids[k] - 1))
                return false;
        }
    }
    return true;
}

static bool round_can_run(const struct cluster_newcomers *self)
{
    const struct stele_image *image = cluster_newest_image(self->run);
    const struct stele_image_topic *topic = image != NULL ? stele_image_topic_named(image, TOPIC) : NULL;
    const struct stele_image_topic *offsets = cluster_internal_topic(self->run, CLUSTER_OFFSETS_TOPIC);
    if (topic == NULL || self->partition >= topic->partition_count || !partition_runs(self, topic, self->partition))
        return false;
    return !self->has_group ||
           (offsets != NULL &&
            partition_runs(self, offsets, stele_group_partition(self->group, offsets->partition_count)));
}

/* For the coverage points. */
static void note_faults(struct cluster_newcomers *self)
{
    const struct cluster *run = self->run;
    bool has_fault = false;
    for (int i = 0; i < run->node_count; i++) {
        const struct stele_metadata_log *mlog = cluster_metadata_of(&run->nodes[i]);
        self->saw_controller |= mlog != NULL && stele_metadata_log_is_active(mlog);
        has_fault |= !node_runs(self, i) || self->disturbed_until_us[i] > run->world.now_us;
        for (int k = 0; k < i; k++)
            has_fault |= !reach_each_other(run, i, k);
    }
    self->saw_no_fault |= !has_fault;
}

static void look(struct sim_event *event)
{
    struct cluster_newcomers *self = STELE_CONTAINER_OF(event, struct cluster_newcomers, look);
    struct sim_world *world = &self->run->world;
    self->is_given_up = !round_can_run(self);
    if (self->is_given_up)
        return;
    note_faults(self);
    if (world->now_us > self->began_us + (int64_t)BOUND_MS * MS)
        sim_world_fail(world, "L14: " TOPIC "-%d runs%s%s, but a new %s client cannot %s", (int)self->partition,
                       self->has_group ? " and so does the coordinator of " : "", self->has_group ? self->group : "",
                       self->is_kafka ? "Kafka" : "libstele", self->step);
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

static bool read_natively(struct cluster_newcomers *self)
{
    struct stele_consumer *consumer = stele_consumer_new(self->sim.client, TOPIC, NULL, NULL);
    struct stele_record_view record;
    bool has_read = false;
    if (consumer != NULL && stele_consumer_assign(consumer, self->partition, self->offset).code == 0) {
        while (!has_read && !self->is_given_up)
            has_read = stele_consumer_next(consumer, LOOK_MS, &record).code == 0 && record.offset == self->offset;
    }
    stele_consumer_free(consumer);
    return has_read;
}

/* The consumer is assigned the topic's other partitions too, which may not run. */
static bool read_and_commit_natively(struct cluster_newcomers *self)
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
    const bool is_complete = achieve(self, "write", write_natively) &&
                             (self->has_group ? achieve(self, "read and commit", read_and_commit_natively)
                                              : achieve(self, "read", read_natively));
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

/* A fenced node is the most likely to have stale metadata, and the faults of a seed are short. */
static void ask_a_fenced_node_first(struct cluster_newcomers *self)
{
    const int count = self->run->node_count;
    const struct stele_image *image = cluster_newest_image(self->run);
    for (const struct stele_image_member *member = image->members; member != NULL; member = member->next) {
        if (member->is_fenced && node_runs(self, member->node_id - 1))
            self->any_node = (member->node_id - 2 + count) % count; /* call_any goes to the next */
    }
}

static bool run_kafka_round(struct cluster_newcomers *self)
{
    stele_arena_init(&self->arena, &self->sim.process.mem, STELE_MEM_SIM, 0);
    self->any_node = (int)stele_prng_range(&self->prng, 0, self->run->node_count - 1);
    if (!self->is_scripted)
        ask_a_fenced_node_first(self);
    const bool is_complete = achieve(self, "write", write_as_kafka) &&
                             (!self->has_group || achieve(self, "join", join_as_kafka)) &&
                             achieve(self, "read", read_as_kafka);
    cluster_kafka_close(&self->any);
    cluster_kafka_close(&self->chosen);
    stele_arena_deinit(&self->arena);
    return is_complete;
}

/* Rounds */

static bool pick_what_runs(struct cluster_newcomers *self)
{
    const bool wants_group = self->is_scripted || sim_chance(&self->prng, 2, 3);
    for (int i = 0; i < PICKS; i++) {
        self->partition = (int32_t)stele_prng_range(&self->prng, 0, self->partition_count - 1);
        (void)snprintf(self->group, sizeof(self->group), "new%d", self->groups++);
        self->has_group = self->is_scripted || (wants_group && i < PICKS / 2);
        if (round_can_run(self))
            return true;
    }
    return false;
}

static void count_round(const struct cluster_newcomers *self, bool is_complete)
{
    int64_t *reached = self->run->reached;
    reached[is_complete ? CLUSTER_POINT_NEWCOMER_OWED : CLUSTER_POINT_NEWCOMER_GIVEN_UP]++;
    reached[CLUSTER_POINT_NEWCOMER_GROUP] += is_complete && self->has_group;
    reached[CLUSTER_POINT_NEWCOMER_IN_FAULT] += is_complete && !self->saw_no_fault;
    reached[CLUSTER_POINT_NEWCOMER_NO_QUORUM] += is_complete && !self->saw_controller;
}

static void run_round(struct cluster_newcomers *self)
{
    struct sim_world *world = &self->run->world;
    self->is_kafka = !self->is_kafka;
    self->is_given_up = self->saw_controller = self->saw_no_fault = false;
    note_faults(self);
    self->offset = -1;
    self->began_us = world->now_us;
    sim_event_after(world, &self->look, (int64_t)LOOK_MS * MS);
    const bool is_complete = self->is_kafka ? run_kafka_round(self) : run_native_round(self);
    sim_event_cancel(world, &self->look);
    self->completed[self->is_kafka] += is_complete;
    count_round(self, is_complete);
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

/* In a seed, the faults have begun, and the other workloads create the offsets topic or do not. */
static void create_topic_during_faults(struct cluster_newcomers *self)
{
    struct stele_client *client = cluster_client_new(self->run, &self->sim, &self->prng, "5000");
    while (!self->run->is_calm) {
        const int code =
            stele_topic_create_replicated(client, TOPIC, self->partition_count, self->replica_count, NULL).code;
        if (code == 0 || code == (int)STELE_TOPIC_ALREADY_EXISTS)
            break;
        sim_client_pause(&self->sim, (int64_t)WAIT_MS * MS);
    }
    stele_client_free(client);
}

/* The other checks do not know the topic's records. In a seed, the cluster may still be recovering. */
static void delete_topic(struct cluster_newcomers *self)
{
    struct sim_world *world = &self->run->world;
    const int64_t until_us = world->now_us + (self->is_scripted ? 0 : CLUSTER_MEND_US);
    struct stele_client *client = cluster_client_new(self->run, &self->sim, &self->prng, "30000");
    for (;;) {
        const struct stele_result result = stele_topic_delete(client, TOPIC);
        if (result.code == 0 || (result.code == (int)STELE_UNKNOWN_TOPIC_OR_PARTITION && !self->is_scripted))
            break;
        if (world->now_us >= until_us)
            sim_world_fail(world, "L14: the topic cannot be deleted: %s", result.text);
        sim_client_pause(&self->sim, (int64_t)WAIT_MS * MS);
    }
    stele_client_free(client);
}

static void script(struct sim_client *sim)
{
    struct cluster_newcomers *self = sim->arg;
    if (self->is_scripted)
        create_topics(self);
    else
        create_topic_during_faults(self);
    while (!self->run->is_calm) {
        const bool has_round = pick_what_runs(self);
        if (has_round)
            run_round(self);
        sim_client_pause(sim, stele_prng_range(&self->prng, 200, has_round && !self->is_scripted ? 6000 : 2000) * MS);
    }
    delete_topic(self);
}

/* replace-voters would not move their topic. */
void cluster_newcomers_draw(struct cluster_plan *plan)
{
    struct cluster_frame *frame = &plan->frame;
    struct stele_prng prng;
    stele_prng_init(&prng, plan->seed, STREAM_HAS_NEWCOMERS);
    if (frame->topic_count == 0 && frame->node_setting_count == 0 && frame->spare_count == 0 && sim_chance(&prng, 1, 2))
        frame->newcomers = CLUSTER_NEWCOMERS_UNDISTURBED;
}

/* Their groups and offsets add up, and a refusal at those budgets is final (docs/memory.md). */
int cluster_newcomers_draw_node(const struct cluster *run, struct cluster_setting *out_settings)
{
    if (run->plan.frame.newcomers != CLUSTER_NEWCOMERS_UNDISTURBED)
        return 0;
    out_settings[0] = cluster_setting_of("memory.budget.groups", STORED_BYTES);
    out_settings[1] = cluster_setting_of("memory.budget.offsets", STORED_BYTES);
    return 2;
}

bool cluster_newcomers_may_lose(const struct cluster *run, const char *subject)
{
    return run->newcomers != NULL && run->newcomers->replica_count == 1 && subject != NULL &&
           strncmp(subject, TOPIC "-", strlen(TOPIC "-")) == 0;
}

void cluster_newcomers_start(struct cluster *run)
{
    if (run->plan.frame.newcomers == CLUSTER_NEWCOMERS_NONE)
        return;
    struct cluster_newcomers *self = run->newcomers = sim_alloc(sizeof(*self));
    self->run = run;
    self->is_scripted = run->plan.frame.newcomers == CLUSTER_NEWCOMERS_SCRIPTED;
    self->partition_count = (self->is_scripted ? 2 : 1) * run->node_count;
    self->any.sim = self->chosen.sim = &self->sim;
    self->sim.arg = self;
    self->sim.script = script;
    stele_prng_init(&self->prng, run->plan.seed, STREAM);
    /* Of three nodes, only a single replica can run without a quorum. */
    self->replica_count = !self->is_scripted && sim_chance(&self->prng, 1, 2) ? 1 : -1;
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
    if (self->is_scripted && (self->completed[false] == 0 || self->completed[true] == 0))
        sim_world_fail(&run->world, "L14: the run tests nothing, because a protocol has had no complete round");
    sim_client_deinit(&self->sim);
    free(self);
}
