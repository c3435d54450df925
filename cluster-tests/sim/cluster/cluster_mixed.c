#include "cluster-tests/sim/cluster/cluster_mixed.h"

#include "base/check.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "coordinator/common/consumer_protocol.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STREAM_SHAPE = 990, STREAM_MEMBERS };
enum { PERIOD_US = 40000000, SESSION_MS = 10000, REBALANCE_MS = 8000, TIMEOUT_MS = 12000, PAYLOAD_BYTES = 512 };

static int64_t draw(struct cluster_mixed_member *self, int64_t low, int64_t high)
{
    return stele_prng_range(&self->prng, low, high);
}

bool cluster_mixed_is_classic_time(const struct cluster *run)
{
    return run->groups->mixed != NULL && !run->is_calm && run->world.now_us / PERIOD_US % 2 == 0;
}

static void forget_id(struct cluster_mixed_member *self)
{
    self->id[0] = 0;
    self->holds = 0;
    self->has_stray_join = false;
    self->needs_join = true;
}

/* Requests. */

static bool call(struct cluster_mixed_member *self, int16_t api_key, int16_t version,
                 const union kafka_request *request, union kafka_response *out_response)
{
    return cluster_kafka_call(&self->kafka, &self->arena, api_key, version, request, TIMEOUT_MS, out_response);
}

static void find_coordinator(struct cluster_mixed_member *self)
{
    const union kafka_request request = {.find_coordinator = {.key = CLUSTER_GROUP_ID}};
    union kafka_response response;
    const struct kafka_find_coordinator_response *found = &response.find_coordinator;
    const char *any = self->run->nodes[draw(self, 0, self->run->node_count - 1)].server.address;
    char address[64];
    sim_client_pause(&self->sim, draw(self, 100000, 1000000));
    if (!cluster_kafka_connect(&self->kafka, any, 2000) ||
        !call(self, KAFKA_FIND_COORDINATOR, 3, &request, &response) || found->error_code != 0) {
        cluster_kafka_close(&self->kafka);
        return;
    }
    (void)snprintf(address, sizeof(address), "%s:%d", found->host, (int)found->port);
    (void)cluster_kafka_connect(&self->kafka, address, 2000);
}

/** Returns whether the request succeeded. */
static bool handle(struct cluster_mixed_member *self, int16_t code)
{
    enum stele_err err = (enum stele_err)code;
    if (err == STELE_UNKNOWN_MEMBER_ID) {
        forget_id(self);
    } else if (err == STELE_ILLEGAL_GENERATION) {
        self->holds = 0;
        self->needs_join = true;
    } else if (err == STELE_REBALANCE_IN_PROGRESS || err == STELE_MEMBER_ID_REQUIRED) {
        self->needs_join = true;
    } else if (err == STELE_NOT_COORDINATOR || err == STELE_COORDINATOR_NOT_AVAILABLE ||
               err == STELE_COORDINATOR_LOAD_IN_PROGRESS) {
        cluster_kafka_close(&self->kafka);
    } else if (err != STELE_OK) {
        sim_world_fail(&self->run->world, "G10: %s gets error %d, which is fatal to a consumer: %s",
                       self->sim.process.name, (int)err, stele_err_text(err));
    }
    return err == STELE_OK;
}

/* ConsumerProtocol. */

static void write_topics(struct stele_writer *writer, const struct cluster *run, const uint32_t *partitions)
{
    stele_write_i32(writer, run->book.topic_count);
    for (int t = 0; t < run->book.topic_count; t++) {
        const char *name = run->book.topics[t].name;
        stele_write_i16(writer, (int16_t)strlen(name));
        stele_write_bytes(writer, name, strlen(name));
        if (partitions == NULL)
            continue;
        uint32_t own = *partitions >> (t * CLUSTER_PARTITIONS_MAX) & ((1U << CLUSTER_PARTITIONS_MAX) - 1);
        stele_write_i32(writer, __builtin_popcount(own));
        for (; own != 0; own &= own - 1)
            stele_write_i32(writer, __builtin_ctz(own));
    }
}

static uint32_t read_partitions(const struct cluster *run, struct stele_topic_list list)
{
    uint32_t partitions = 0;
    for (struct stele_topic_entry entry; stele_topic_list_next(&list, &entry);)
        for (int t = 0; t < run->book.topic_count; t++)
            for (size_t i = 0; strcmp(run->book.topics[t].name, entry.name) == 0 && i < entry.partition_count; i++)
                partitions |= 1U << (t * CLUSTER_PARTITIONS_MAX + stele_get_i32(entry.partitions + 4 * i));
    return partitions;
}

static struct stele_writer new_payload(struct cluster_mixed_member *self, struct kafka_bytes *out_bytes)
{
    uint8_t *bytes = stele_arena_alloc(&self->arena, PAYLOAD_BYTES);
    STELE_ASSERT(bytes != NULL);
    struct stele_writer writer = stele_writer_of(bytes, PAYLOAD_BYTES);
    stele_write_i16(&writer, 2);
    out_bytes->at = bytes;
    return writer;
}

/** Deals out the partitions. One that another member reports is only revoked in this generation. */
static void assign(struct cluster_mixed_member *self, const struct kafka_join_group_response *joined,
                   struct kafka_sync_group_request *request)
{
    const struct cluster *run = self->run;
    size_t count = joined->members_count;
    STELE_ASSERT(KAFKA_ARRAY(&self->arena, request->assignments, count));
    for (size_t m = 0; m < count; m++) {
        uint32_t share = 0;
        for (int t = 0, dealt = 0; t < run->book.topic_count; t++)
            for (int p = 0; p < run->book.topics[t].partition_count; p++)
                share |= (uint32_t)((size_t)dealt++ % count == m) << (t * CLUSTER_PARTITIONS_MAX + p);
        for (size_t other = 0; other < count; other++) {
            struct stele_classic_subscription subscription;
            STELE_ASSERT(stele_classic_subscription_read(joined->members[other].metadata, &subscription));
            share &= other != m ? ~read_partitions(run, subscription.owned) : UINT32_MAX;
        }
        request->assignments[m].member_id = joined->members[m].member_id;
        struct stele_writer writer = new_payload(self, &request->assignments[m].assignment);
        write_topics(&writer, run, &share);
        stele_write_i32(&writer, -1);
        request->assignments[m].assignment.count = stele_writer_pos(&writer);
    }
}

/* Membership. */

static bool join_group(struct cluster_mixed_member *self, union kafka_response *out_response)
{
    if (!self->run->groups->mixed->is_cooperative)
        self->holds = 0;
    struct kafka_join_group_request_protocols protocol = {.name = "simulated"};
    struct stele_writer writer = new_payload(self, &protocol.metadata);
    write_topics(&writer, self->run, NULL);
    stele_write_i32(&writer, -1);
    write_topics(&writer, self->run, &self->holds);
    stele_write_i32(&writer, self->holds_generation);
    protocol.metadata.count = stele_writer_pos(&writer);
    const union kafka_request request = {
        .join_group = {CLUSTER_GROUP_ID, SESSION_MS, REBALANCE_MS, self->id, NULL, "consumer", &protocol, 1, NULL}};
    if (!call(self, KAFKA_JOIN_GROUP, (int16_t)draw(self, 2, 9), &request, out_response)) {
        self->has_stray_join = true;
        return false;
    }
    const struct kafka_join_group_response *joined = &out_response->join_group;
    if (joined->error_code == STELE_OK || joined->error_code == STELE_MEMBER_ID_REQUIRED)
        (void)snprintf(self->id, sizeof(self->id), "%s", joined->member_id);
    return handle(self, joined->error_code);
}

static void rebalance(struct cluster_mixed_member *self)
{
    struct cluster *run = self->run;
    union kafka_response response;
    if (!join_group(self, &response))
        return;
    self->generation = response.join_group.generation_id;
    union kafka_request request = {
        .sync_group = {.group_id = CLUSTER_GROUP_ID, .generation_id = self->generation, .member_id = self->id}};
    assign(self, &response.join_group, &request.sync_group);
    int64_t asked_us = run->world.now_us;
    self->was_removed = self->was_removed && self->holds != 0;
    if (!call(self, KAFKA_SYNC_GROUP, 3, &request, &response) || !handle(self, response.sync_group.error_code))
        return;
    struct stele_classic_assignment assignment;
    if (!stele_classic_assignment_read(response.sync_group.assignment, &assignment))
        sim_world_fail(&run->world, "G10: %s gets a malformed assignment", self->sim.process.name);
    uint32_t granted = read_partitions(run, assignment.topics);
    sim_world_log(&run->world, "%s has %x and is assigned %x in generation %d as %s", self->sim.process.name,
                  self->holds, granted, self->generation, self->id);
    self->needs_join = (self->holds & ~granted) != 0;
    if (self->needs_join) /* revoking takes a while */
        sim_client_pause(&self->sim, draw(self, 1, 4000000));
    self->holds = granted;
    self->holds_generation = self->generation;
    self->assigned_us = asked_us;
}

static void stop(struct cluster_mixed_member *self, bool leaves)
{
    const union kafka_request request = {.leave_group = {CLUSTER_GROUP_ID, self->id, NULL, 0}};
    union kafka_response response;
    sim_world_log(&self->run->world, "%s %s", self->sim.process.name, leaves ? "leaves" : "crashes");
    self->holds = 0;
    if (leaves && self->id[0] != 0 && self->kafka.conn != NULL)
        (void)call(self, KAFKA_LEAVE_GROUP, 2, &request, &response);
    cluster_kafka_close(&self->kafka);
    forget_id(self);
}

static void consume(struct cluster_mixed_member *self)
{
    const union kafka_request request = {.heartbeat = {CLUSTER_GROUP_ID, self->generation, self->id, NULL}};
    union kafka_response response;
    int64_t what = self->run->is_calm ? 99 : draw(self, 0, 99);
    sim_client_pause(&self->sim, what == 0 ? draw(self, 1, 20000000) : draw(self, 500000, 2500000));
    if (what >= 1 && what < 5)
        stop(self, what > 1);
    else if (call(self, KAFKA_HEARTBEAT, 3, &request, &response))
        (void)handle(self, response.heartbeat.error_code);
}

static void script(struct sim_client *sim)
{
    struct cluster_mixed_member *self = sim->arg;
    stele_arena_init(&self->arena, &sim->process.mem, STELE_MEM_SIM, 0);
    self->needs_join = true;
    while (!self->run->is_over) {
        stele_arena_reset(&self->arena);
        if (self->kafka.conn == NULL)
            find_coordinator(self);
        else if (self->needs_join)
            rebalance(self);
        else
            consume(self);
    }
    stop(self, true);
    stele_arena_deinit(&self->arena);
}

void cluster_mixed_start(struct cluster *run)
{
    bool is_set = false;
    for (int i = 0; i < run->plan.frame.node_setting_count; i++)
        is_set |= strcmp(run->plan.frame.nodes[i].name, "group.consumer.migration.policy") == 0;
    if (!is_set)
        return;
    struct cluster_mixed *mixed = run->groups->mixed = sim_alloc(sizeof(*mixed));
    struct stele_prng prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_SHAPE);
    mixed->is_cooperative = stele_prng_chance(&prng, 2, 3);
    for (int i = 0; i < CLUSTER_MIXED_MEMBERS; i++) {
        struct cluster_mixed_member *member = &mixed->members[i];
        char name[16];
        (void)snprintf(name, sizeof(name), "x%d", i + 1);
        member->run = run;
        stele_prng_init(&member->prng, run->plan.seed, STREAM_MEMBERS + (uint64_t)i);
        member->kafka.sim = &member->sim;
        member->sim.arg = member;
        member->sim.script = script;
        sim_client_start(&member->sim, &run->world, name, stele_prng_range(&prng, 1, PERIOD_US));
        member->sim.net.host = run->clients[i % run->client_count].sim.net.host; /* to share its network faults */
    }
}

bool cluster_mixed_has_stopped(const struct cluster *run)
{
    for (int i = 0; run->groups->mixed != NULL && i < CLUSTER_MIXED_MEMBERS; i++) {
        if (!run->groups->mixed->members[i].sim.is_done)
            return false;
    }
    return true;
}

void cluster_mixed_free(struct cluster *run)
{
    for (int i = 0; run->groups->mixed != NULL && i < CLUSTER_MIXED_MEMBERS; i++)
        sim_client_deinit(&run->groups->mixed->members[i].sim);
    free(run->groups->mixed);
}
