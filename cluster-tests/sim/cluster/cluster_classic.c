/* The members of the simulated classic group. They treat errors as Kafka's Java consumer does. Until the faults end,
 * they also stall, crash, give up on requests, and repeat requests of an earlier generation. */
#include "cluster-tests/sim/cluster/cluster_classic.h"

#include "base/check.h"
#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STREAM_SHAPE = 970, STREAM_MEMBERS };
enum { SESSION_MS_MAX = 15000, JOIN_TIMEOUT_MS = SESSION_MS_MAX + 5000, STALL_US_MAX = 20000000, SERIAL_BYTES = 24 };

/** What a member sends the leader. An eager member owns nothing when it joins. */
struct subscription {
    uint32_t number, owned;
    int32_t generation;
};

static int64_t draw(struct cluster_classic_member *self, int64_t low, int64_t high)
{
    return stele_prng_range(&self->prng, low, high);
}

static bool misbehaves(struct cluster_classic_member *self, uint64_t one_in)
{
    return !self->run->is_calm && stele_prng_chance(&self->prng, 1, one_in);
}

const char *cluster_classic_instance_id(int instance)
{
    static const char *const ids[CLUSTER_CLASSIC_INSTANCES] = {"a", "b"};
    return instance < 0 ? NULL : ids[instance];
}

static void lose_partitions(struct cluster_classic_member *self)
{
    self->holds = 0;
    self->generation = self->previous_generation = self->holds_generation = 0;
    self->needs_join = true;
}

static void forget_id(struct cluster_classic_member *self)
{
    lose_partitions(self);
    self->id[0] = 0;
    self->has_stray_join = false;
}

static void stop(struct cluster_classic_member *self, const char *how)
{
    sim_world_log(&self->run->world, "%s %s", self->sim.process.name, how);
    cluster_kafka_close(&self->kafka);
    forget_id(self);
    self->is_running = false;
}

/* Requests. */

static void back_off(struct cluster_classic_member *self)
{
    sim_client_pause(&self->sim, draw(self, 100000, 1500000));
}

/** Whether Kafka's clients get over this error of this API. */
static bool is_expected(int16_t api_key, enum stele_err err)
{
    bool is_of_member = api_key != KAFKA_FIND_COORDINATOR && api_key != KAFKA_OFFSET_FETCH;
    if (err == STELE_COORDINATOR_LOAD_IN_PROGRESS)
        return api_key != KAFKA_SYNC_GROUP && api_key != KAFKA_HEARTBEAT;
    if (err == STELE_REBALANCE_IN_PROGRESS || err == STELE_UNKNOWN_MEMBER_ID || err == STELE_FENCED_INSTANCE_ID)
        return is_of_member;
    if (err == STELE_ILLEGAL_GENERATION)
        return is_of_member && api_key != KAFKA_JOIN_GROUP;
    if (err == STELE_MEMBER_ID_REQUIRED)
        return api_key == KAFKA_JOIN_GROUP;
    if (err == STELE_UNKNOWN_TOPIC_OR_PARTITION || err == STELE_GROUP_ID_NOT_FOUND || err == STELE_REQUEST_TIMED_OUT)
        return api_key == KAFKA_OFFSET_COMMIT;
    return err == STELE_OK || err == STELE_COORDINATOR_NOT_AVAILABLE || err == STELE_NOT_COORDINATOR;
}

static enum stele_err error_of(int16_t api_key, const union kafka_response *response)
{
    switch (api_key) {
    case KAFKA_FIND_COORDINATOR:
        return (enum stele_err)response->find_coordinator.error_code;
    case KAFKA_JOIN_GROUP:
        return (enum stele_err)response->join_group.error_code;
    case KAFKA_SYNC_GROUP:
        return (enum stele_err)response->sync_group.error_code;
    case KAFKA_HEARTBEAT:
        return (enum stele_err)response->heartbeat.error_code;
    case KAFKA_LEAVE_GROUP:
        return (enum stele_err)response->leave_group.error_code;
    case KAFKA_OFFSET_FETCH:
        return (enum stele_err)response->offset_fetch.error_code;
    default:
        return (enum stele_err)response->offset_commit.topics[0].partitions[0].error_code;
    }
}

/** Returns the response's error, or CLOSED if there is no response. */
static enum stele_err call(struct cluster_classic_member *self, int16_t api_key, const union kafka_request *request,
                           union kafka_response *out_response)
{
    struct sim_world *world = &self->run->world;
    bool may_be_held = api_key == KAFKA_JOIN_GROUP || api_key == KAFKA_SYNC_GROUP;
    int64_t timeout_ms = may_be_held ? JOIN_TIMEOUT_MS : self->request_timeout_ms;
    if (misbehaves(self, may_be_held ? 25 : 100))
        timeout_ms = 1 + sim_draw_log(&self->prng, 3000);
    cluster_classic_mark(self);
    bool has_response = cluster_kafka_call(&self->kafka, &self->arena, api_key, self->versions[api_key], request,
                                           timeout_ms, out_response);
    enum stele_err err = has_response ? error_of(api_key, out_response) : STELE_CLOSED;
    if (err != STELE_OK)
        sim_world_log(world, "%s: API %d on n%d: %s", self->sim.process.name, api_key, self->node + 1,
                      stele_err_text(err));
    if (has_response && !is_expected(api_key, err))
        sim_world_fail(world, "G10: %s gets error %d from Kafka's API %d, which is fatal to a consumer: %s",
                       self->sim.process.name, (int)err, api_key, stele_err_text(err));
    return err;
}

static bool find_coordinator(struct cluster_classic_member *self)
{
    const union kafka_request request = {.find_coordinator = {.key = CLUSTER_CLASSIC_ID}};
    union kafka_response response;
    char address[64];
    self->node = (int)draw(self, 0, self->run->node_count - 1);
    if (!cluster_kafka_connect(&self->kafka, self->run->nodes[self->node].server.address, self->request_timeout_ms))
        return false;
    if (call(self, KAFKA_FIND_COORDINATOR, &request, &response) != STELE_OK) {
        cluster_kafka_close(&self->kafka);
        return false;
    }
    const struct kafka_find_coordinator_response *found = &response.find_coordinator;
    (void)snprintf(address, sizeof(address), "%s:%d", found->host, (int)found->port);
    self->node = found->node_id - 1;
    return cluster_kafka_connect(&self->kafka, address, self->request_timeout_ms);
}

/** Returns whether the request succeeded. */
static bool handle(struct cluster_classic_member *self, enum stele_err err)
{
    if (err == STELE_FENCED_INSTANCE_ID) {
        cluster_reach(self->run, CLUSTER_POINT_CLASSIC_REPLACED);
        stop(self, "is fenced");
    } else if (err == STELE_UNKNOWN_MEMBER_ID) {
        forget_id(self);
    } else if (err == STELE_ILLEGAL_GENERATION || err == STELE_GROUP_ID_NOT_FOUND) {
        lose_partitions(self);
    } else if (err == STELE_REBALANCE_IN_PROGRESS) {
        self->needs_join = true;
    } else if (err != STELE_OK && err != STELE_UNKNOWN_TOPIC_OR_PARTITION) {
        if (err != STELE_COORDINATOR_LOAD_IN_PROGRESS)
            cluster_kafka_close(&self->kafka);
        back_off(self);
    }
    return err == STELE_OK;
}

/* Offsets. */

/** Commits one of `partitions`. `id` is "" for a commit without membership. Unless `is_owner`, the member does not
 * know whether the partition is its own in that generation. */
static enum stele_err commit(struct cluster_classic_member *self, const char *id, int32_t generation,
                             uint32_t partitions, bool is_owner)
{
    struct cluster *run = self->run;
    int64_t bit = draw(self, 0, CLUSTER_CLASSIC_BITS - 1);
    if (partitions == 0)
        return STELE_OK;
    while ((partitions >> bit & 1) == 0)
        bit = (bit + 1) % CLUSTER_CLASSIC_BITS;
    const struct stele_topic_offset offset = {run->book.topics[bit / CLUSTER_PARTITIONS_MAX].name,
                                              (int32_t)(bit % CLUSTER_PARTITIONS_MAX), draw(self, 0, 1000), NULL};
    int64_t serial = cluster_groups_note_commit(run, id, &offset);
    struct cluster_group_commit *noted = &run->groups->commits[serial];
    noted->protocol = CLUSTER_CLASSIC;
    noted->generation = generation;
    noted->assigned_us = is_owner ? self->assigned_us : -1;

    char metadata[SERIAL_BYTES];
    (void)snprintf(metadata, sizeof(metadata), "%lld", (long long)serial);
    struct kafka_offset_commit_request_partitions partition = {offset.partition, offset.offset, -1, metadata};
    struct kafka_offset_commit_request_topics topic = {offset.topic, &partition, 1};
    const char *instance_id = id[0] != 0 ? cluster_classic_instance_id(self->instance) : NULL;
    const union kafka_request request = {
        .offset_commit = {CLUSTER_CLASSIC_ID, generation, id, instance_id, -1, &topic, 1}};
    union kafka_response response;
    enum stele_err err = call(self, KAFKA_OFFSET_COMMIT, &request, &response);
    if (id[0] != 0)
        cluster_classic_check_fencing(self, generation, err);
    if (err == STELE_OK) {
        sim_world_log(&run->world, "%s: commit %s of %s-%d in generation %d is acknowledged", self->sim.process.name,
                      metadata, offset.topic, offset.partition, generation);
        cluster_reach(run, CLUSTER_POINT_CLASSIC_COMMIT);
        cluster_groups_note_acknowledged(run, serial);
    }
    return err;
}

static void fetch_offsets(struct cluster_classic_member *self)
{
    struct cluster *run = self->run;
    int life = (int)draw(self, 0, run->book.life_count - 1);
    const struct cluster_topic *topic = &run->book.topics[life];
    int32_t partition = (int32_t)draw(self, 0, topic->partition_count - 1);
    int64_t acknowledged = run->groups->offsets[CLUSTER_CLASSIC][life][partition].acknowledged;
    struct kafka_offset_fetch_request_topics asked = {topic->name, &partition, 1};
    const union kafka_request request = {
        .offset_fetch = {.group_id = CLUSTER_CLASSIC_ID, .topics = &asked, .topics_count = 1}};
    union kafka_response response;
    if (!handle(self, call(self, KAFKA_OFFSET_FETCH, &request, &response)) || !cluster_classic_is_current(self))
        return;
    const struct kafka_offset_fetch_response_partitions *got = &response.offset_fetch.topics[0].partitions[0];
    cluster_groups_check_fetched(run, life, partition, acknowledged, strtoll(got->metadata, NULL, 10),
                                 got->committed_offset);
}

/* Membership. */

static uint32_t all_partitions(const struct cluster *run)
{
    uint32_t partitions = 0;
    for (int i = 0; i < run->book.topic_count; i++)
        partitions |= ((1U << run->book.topics[i].partition_count) - 1) << (i * CLUSTER_PARTITIONS_MAX);
    return partitions;
}

/** The member with the latest claim to the partition; members_count: none. */
static size_t find_owner(const struct kafka_join_group_response *joined, uint32_t partition)
{
    size_t owner = joined->members_count;
    int32_t latest = 0;
    for (size_t i = 0; i < joined->members_count; i++) {
        struct subscription subscription;
        STELE_ASSERT(joined->members[i].metadata.count == sizeof(subscription));
        memcpy(&subscription, joined->members[i].metadata.at, sizeof(subscription));
        if ((subscription.owned & partition) != 0 && subscription.generation > latest) {
            owner = i;
            latest = subscription.generation;
        }
    }
    return owner;
}

/** Deals out the partitions. One that has to move is only revoked in this generation. */
static void assign(struct cluster_classic_member *self, const struct kafka_join_group_response *joined,
                   struct kafka_sync_group_request *request)
{
    size_t count = joined->members_count, dealt = 0;
    if (count == 0)
        sim_world_fail(&self->run->world, "G7: %s is the leader and gets no subscriptions", self->sim.process.name);
    struct cluster_assignment *shares = stele_arena_array(&self->arena, count, sizeof(*shares));
    STELE_ASSERT(shares != NULL && KAFKA_ARRAY(&self->arena, request->assignments, count));
    int32_t plan = ++self->run->groups->classic->plan_count;
    for (size_t i = 0; i < count; i++) {
        const char *id = joined->members[i].member_id;
        shares[i] = (struct cluster_assignment){joined->generation_id, plan, cluster_classic_key(id), 0, 0};
        request->assignments[i] =
            (struct kafka_sync_group_request_assignments){id, {(const uint8_t *)&shares[i], sizeof(*shares)}};
    }
    for (uint32_t left = all_partitions(self->run); left != 0; left &= left - 1) {
        uint32_t partition = left & -left;
        size_t owner = find_owner(joined, partition), target = dealt++ % count;
        if (owner == count || owner == target)
            shares[target].granted |= partition;
        else
            shares[owner].revoking |= partition;
    }
}

static enum stele_err sync_group(struct cluster_classic_member *self, int32_t generation, union kafka_request *request,
                                 struct cluster_assignment *out_assignment)
{
    union kafka_response response;
    request->sync_group.group_id = CLUSTER_CLASSIC_ID;
    request->sync_group.generation_id = generation;
    request->sync_group.member_id = self->id;
    request->sync_group.group_instance_id = cluster_classic_instance_id(self->instance);
    enum stele_err err = call(self, KAFKA_SYNC_GROUP, request, &response);
    cluster_classic_check_fencing(self, generation, err);
    *out_assignment = (struct cluster_assignment){0};
    if (err == STELE_OK && response.sync_group.assignment.count == sizeof(*out_assignment))
        memcpy(out_assignment, response.sync_group.assignment.at, sizeof(*out_assignment));
    return err;
}

static void take_assignment(struct cluster_classic_member *self, const struct cluster_assignment *assignment)
{
    sim_world_log(&self->run->world, "%s is granted %x and revokes %x by plan %d", self->sim.process.name,
                  assignment->granted, assignment->revoking, assignment->plan);
    cluster_classic_check_assigned(self, assignment);
    cluster_reach(self->run, CLUSTER_POINT_CLASSIC_ASSIGNED);
    uint32_t revoked = self->holds & assignment->revoking;
    self->holds = assignment->granted;
    self->holds_generation = self->generation;
    self->needs_join = assignment->revoking != 0 || assignment->plan == 0;
    self->subscription += self->needs_join;
    if (handle(self, commit(self, self->id, self->generation, revoked, true)) && draw(self, 0, 1) == 0)
        fetch_offsets(self);
}

static enum stele_err join_group(struct cluster_classic_member *self, union kafka_response *out_response)
{
    const struct subscription subscription = {self->subscription, self->holds,
                                              self->holds != 0 ? self->holds_generation : 0};
    const struct kafka_bytes metadata = {(const uint8_t *)&subscription, sizeof(subscription)};
    bool prefers_first = self->session_timeout_ms % 2 == 0;
    struct kafka_join_group_request_protocols protocols[] = {{prefers_first ? "first" : "second", metadata},
                                                             {prefers_first ? "second" : "first", metadata}};
    const union kafka_request request = {.join_group = {CLUSTER_CLASSIC_ID, self->session_timeout_ms,
                                                        self->rebalance_timeout_ms, self->id,
                                                        cluster_classic_instance_id(self->instance), "simulated",
                                                        protocols, STELE_ARRAY_LEN(protocols), NULL}};
    enum stele_err err = call(self, KAFKA_JOIN_GROUP, &request, out_response);
    cluster_classic_check_fencing(self, INT32_MAX, err);
    if (err == STELE_OK || err == STELE_MEMBER_ID_REQUIRED)
        (void)snprintf(self->id, sizeof(self->id), "%s", out_response->join_group.member_id);
    else
        self->has_stray_join = true;
    return err;
}

static void rebalance(struct cluster_classic_member *self)
{
    union kafka_response response;
    if (!self->run->groups->classic->is_cooperative && self->holds != 0) {
        uint32_t revoked = self->holds;
        self->holds = 0;
        if (!handle(self, commit(self, self->id, self->generation, revoked, true)))
            return;
    }
    enum stele_err err = join_group(self, &response);
    if (err == STELE_MEMBER_ID_REQUIRED || !handle(self, err))
        return;
    const struct kafka_join_group_response *joined = &response.join_group;
    sim_world_log(&self->run->world, "%s joins generation %d as %s, led by %s", self->sim.process.name,
                  joined->generation_id, self->id, joined->leader);
    cluster_classic_check_joined(self, joined);
    if (joined->generation_id != self->generation)
        self->previous_generation = self->generation < joined->generation_id ? self->generation : 0;
    self->generation = joined->generation_id;
    union kafka_request request = {.sync_group = {0}};
    if (strcmp(joined->leader, self->id) == 0 && !joined->skip_assignment)
        assign(self, joined, &request.sync_group);

    if (misbehaves(self, 3))
        sim_client_pause(&self->sim, 1 + sim_draw_log(&self->prng, STALL_US_MAX));
    if (misbehaves(self, 4)) /* as a cooperative consumer's commit in the background */
        (void)commit(self, self->id, self->generation, all_partitions(self->run), false);
    if (misbehaves(self, 40)) {
        stop(self, "crashes");
        return;
    }
    struct cluster_assignment assignment;
    int64_t asked_us = self->run->world.now_us;
    if (!handle(self, sync_group(self, self->generation, &request, &assignment)))
        return;
    self->assigned_us = asked_us;
    take_assignment(self, &assignment);
}

static enum stele_err heartbeat(struct cluster_classic_member *self, int32_t generation)
{
    const union kafka_request request = {
        .heartbeat = {CLUSTER_CLASSIC_ID, generation, self->id, cluster_classic_instance_id(self->instance)}};
    union kafka_response response;
    enum stele_err err = call(self, KAFKA_HEARTBEAT, &request, &response);
    cluster_classic_check_fencing(self, generation, err);
    return err;
}

/** As if the request had been delayed for a whole rebalance. Nobody waits for its response any more. */
static void repeat_old_request(struct cluster_classic_member *self)
{
    struct cluster_assignment assignment;
    int64_t which = draw(self, 0, 2);
    if (which == 0)
        (void)heartbeat(self, self->previous_generation);
    else if (which == 1)
        (void)commit(self, self->id, self->previous_generation, all_partitions(self->run), false);
    else
        (void)sync_group(self, self->previous_generation, &(union kafka_request){.sync_group = {0}}, &assignment);
}

static void leave(struct cluster_classic_member *self)
{
    struct kafka_leave_group_request_members who = {self->id, cluster_classic_instance_id(self->instance), NULL};
    const union kafka_request request = {.leave_group = {CLUSTER_CLASSIC_ID, self->id, &who, 1}};
    union kafka_response response;
    self->holds = 0;
    if (self->id[0] != 0)
        (void)call(self, KAFKA_LEAVE_GROUP, &request, &response);
    if (misbehaves(self, 2)) /* as an operator who resets an offset */
        (void)commit(self, "", -1, all_partitions(self->run), false);
    stop(self, "leaves");
}

static void start(struct cluster_classic_member *self)
{
    static const struct {
        int16_t api_key, lowest, lowest_static, highest;
    } apis[] = {{KAFKA_FIND_COORDINATOR, 0, 0, 3}, {KAFKA_JOIN_GROUP, 0, 5, 9},  {KAFKA_SYNC_GROUP, 0, 3, 5},
                {KAFKA_HEARTBEAT, 0, 3, 4},        {KAFKA_LEAVE_GROUP, 0, 3, 5}, {KAFKA_OFFSET_COMMIT, 2, 7, 9},
                {KAFKA_OFFSET_FETCH, 2, 2, 7}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(apis); i++)
        self->versions[apis[i].api_key] =
            (int16_t)draw(self, self->instance < 0 ? apis[i].lowest : apis[i].lowest_static, apis[i].highest);
    self->session_timeout_ms = (int32_t)draw(self, 6000, SESSION_MS_MAX);
    self->rebalance_timeout_ms = (int32_t)draw(self, 3000, 10000);
    self->request_timeout_ms = (int32_t)draw(self, 2000, 6000);
    self->is_running = self->needs_join = true;
    sim_world_log(&self->run->world, "%s starts", self->sim.process.name);
}

/** With an unchanged subscription, only the leader's JoinGroup starts a rebalance. */
static void request_rebalance(struct cluster_classic_member *self)
{
    self->subscription += (uint32_t)draw(self, 0, 1);
    self->needs_join = true;
}

static void consume(struct cluster_classic_member *self)
{
    sim_client_pause(&self->sim,
                     misbehaves(self, 60) ? draw(self, 3000000, STALL_US_MAX) : draw(self, 500000, 2500000));
    if (misbehaves(self, self->is_twin ? 8 : 70))
        stop(self, "crashes");
    else if (misbehaves(self, 100))
        leave(self);
    else if (misbehaves(self, 100))
        request_rebalance(self);
    else if (self->previous_generation > 0 && misbehaves(self, 20))
        repeat_old_request(self);
    else if (misbehaves(self, 15))
        fetch_offsets(self);
    else if (self->holds != 0 && misbehaves(self, 4))
        (void)handle(self, commit(self, self->id, self->generation, self->holds, true));
    else
        (void)handle(self, heartbeat(self, self->generation));
}

static bool is_outage(const struct cluster *run)
{
    const struct cluster_classic *classic = run->groups->classic;
    return !run->is_calm && run->world.now_us >= classic->outage_from_us && run->world.now_us < classic->outage_to_us;
}

/** Ends early when the faults do. */
static void stay_down(struct cluster_classic_member *self)
{
    struct cluster *run = self->run;
    int64_t until_us =
        run->world.now_us + (self->is_twin ? draw(self, 0, 150000000) : sim_draw_log(&self->prng, 20000000));
    while (!run->is_calm && (run->world.now_us < until_us || is_outage(run)))
        sim_client_pause(&self->sim, draw(self, 1, 2000000));
}

static void script(struct sim_client *sim)
{
    struct cluster_classic_member *self = sim->arg;
    struct cluster *run = self->run;
    stele_arena_init(&self->arena, &sim->process.mem, STELE_MEM_SIM, 0);
    while (self->is_twin ? !run->is_calm : !run->groups->is_done) {
        stele_arena_reset(&self->arena);
        if (!self->is_running) {
            stay_down(self);
            start(self);
        } else if (is_outage(run)) {
            leave(self);
        } else if (self->kafka.conn == NULL) {
            if (!find_coordinator(self))
                back_off(self);
        } else if (self->known_partitions != all_partitions(run)) { /* as after a refresh of its metadata */
            self->needs_join = true;
            self->subscription += self->known_partitions != 0;
            self->known_partitions = all_partitions(run);
        } else if (self->needs_join) {
            rebalance(self);
        } else {
            consume(self);
        }
    }
    stop(self, "ends");
    stele_arena_deinit(&self->arena);
}

void cluster_classic_start(struct cluster *run)
{
    static const int instances[CLUSTER_CLASSIC_MEMBERS_MAX] = {0, -1, -1, 1};
    struct cluster_classic *classic = run->groups->classic = sim_alloc(sizeof(*classic));
    struct stele_prng prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_SHAPE);
    classic->member_count = (int)stele_prng_range(&prng, 2, CLUSTER_CLASSIC_MEMBERS_MAX);
    classic->is_cooperative = stele_prng_chance(&prng, 1, 2);
    classic->outage_from_us = stele_prng_range(&prng, 0, 2 * (int64_t)CLUSTER_FAULTS_US);
    classic->outage_to_us = classic->outage_from_us + stele_prng_range(&prng, 0, 100000000);
    for (int i = 0; i <= classic->member_count; i++) {
        struct cluster_classic_member *member = &classic->members[i];
        char name[16];
        (void)snprintf(name, sizeof(name), "k%d", i + 1);
        member->run = run;
        member->is_twin = i == classic->member_count;
        member->instance = member->is_twin ? 0 : instances[i];
        stele_prng_init(&member->prng, run->plan.seed, STREAM_MEMBERS + (uint64_t)i);
        member->kafka.sim = &member->sim;
        member->sim.arg = member;
        member->sim.script = script;
        sim_client_start(&member->sim, &run->world, name, stele_prng_range(&prng, 1, 10000000));
        member->sim.net.host = run->clients[i % run->client_count].sim.net.host; /* to share its network faults */
    }
}

bool cluster_classic_has_stopped(const struct cluster *run)
{
    const struct cluster_classic *classic = run->groups->classic;
    for (int i = 0; i <= classic->member_count; i++) {
        if (!classic->members[i].sim.is_done)
            return false;
    }
    return true;
}

void cluster_classic_free(struct cluster *run)
{
    struct cluster_classic *classic = run->groups->classic;
    for (int i = 0; i <= classic->member_count; i++)
        sim_client_deinit(&classic->members[i].sim);
    free(classic->snapshots);
    free(classic);
}
