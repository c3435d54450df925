/* The members of the simulated group. They join, read, commit, stall, change their subscription, leave and crash. When
 * the faults are over, all of them read every topic until the checker is satisfied. */
#include "cluster-tests/sim/cluster/cluster_groups.h"

#include "cluster-tests/sim/cluster/cluster_classic.h"
#include "cluster-tests/sim/cluster/cluster_mixed.h"
#include "cluster-tests/sim/cluster/cluster_pace.h"
#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STREAM_SETTINGS = 951, STREAM_SHAPE, STREAM_MEMBERS };
enum { HELD_MAX = CLUSTER_TOPICS_MAX * CLUSTER_PARTITIONS_MAX, SERIAL_BYTES = 24 };

static int64_t draw(struct cluster_member *self, int64_t low, int64_t high)
{
    return stele_prng_range(&self->prng, low, high);
}

static bool chance(struct cluster_member *self, uint64_t numerator, uint64_t denominator)
{
    return stele_prng_chance(&self->prng, numerator, denominator);
}

#define PICK(prng, ...)                                                                                                \
    ((const char *const[]){__VA_ARGS__})[stele_prng_below(prng, STELE_ARRAY_LEN(((const char *const[]){__VA_ARGS__})))]

int cluster_groups_draw_node(const struct cluster *run, struct cluster_setting *out_settings)
{
    static const char *const choices[][3] = {
        {"offsets.topic.num.partitions", "1", "2"},
        {"offsets.topic.segment.bytes", "4000", "12000"},
        {"offsets.retention.minutes", "1", "10080"},
        {"offsets.retention.check.interval.ms", "10000", "600000"},
        {"group.consumer.disconnect.grace.ms", "200", "1000"},
        {"group.consumer.assignment.interval.ms", "0", "500"},
        {"group.lag.interval.ms", "20000", "60000"},
        {"group.initial.rebalance.delay.ms", "0", "3000"},
    };
    if (!cluster_plan_has_groups(&run->plan) && !cluster_plan_has_txns(&run->plan))
        return 0;
    struct stele_prng prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_SETTINGS);
    for (size_t i = 0; i < STELE_ARRAY_LEN(choices); i++) {
        (void)snprintf(out_settings[i].name, sizeof(out_settings[i].name), "%s", choices[i][0]);
        (void)snprintf(out_settings[i].value, sizeof(out_settings[i].value), "%s",
                       choices[i][stele_prng_range(&prng, 1, 2)]);
    }
    return (int)STELE_ARRAY_LEN(choices);
}

/** Which of the topics of that name the member reads. */
static int life_of(const struct cluster_member *self, const char *name, int32_t partition)
{
    const struct stele_uuid id = sim_client_group_reads(self->consumer, name, partition);
    const struct cluster_topic *life = cluster_book_topic(self->run, &id);
    if (life == NULL || strcmp(life->name, name) != 0)
        sim_world_fail(&self->run->world, "%s has %s-%d, which no node has", self->sim.process.name, name, partition);
    return (int)(life - self->run->book.topics);
}

/* Commits. */

static void on_commit(void *arg, const struct stele_commit_report *report)
{
    struct cluster_member *self = arg;
    sim_io_thread_check_callback(&self->sim);
    for (size_t i = 0; i < report->offset_count; i++) {
        const struct stele_topic_offset *offset = &report->offsets[i];
        sim_world_log(&self->run->world, "%s: commit %s of %s-%d at %lld: %s", self->sim.process.name,
                      offset->metadata != NULL ? offset->metadata : "(automatic)", offset->topic, offset->partition,
                      (long long)offset->offset, report->codes[i] == 0 ? "acknowledged" : report->result.text);
        cluster_reach(self->run, report->codes[i] == 0 ? CLUSTER_POINT_GROUP_COMMIT : CLUSTER_POINT_GROUP_REFUSED);
        if (report->codes[i] == 0 && offset->metadata != NULL)
            cluster_groups_note_acknowledged(self->run, strtoll(offset->metadata, NULL, 10));
        else if (report->codes[i] == 0)
            cluster_groups_note_automatic(self->run, offset);
    }
}

static void commit(struct cluster_member *self, const struct stele_topic_offset *positions, size_t position_count,
                   bool waits)
{
    struct stele_topic_offset offsets[HELD_MAX];
    char serials[HELD_MAX][SERIAL_BYTES];
    size_t count = 0;
    for (size_t i = 0; i < position_count && !self->run->groups->auto_commits; i++) {
        if (positions[i].offset < 0)
            continue;
        int64_t serial =
            cluster_groups_note_commit(self->run, stele_group_consumer_member_id(self->consumer), &positions[i]);
        (void)snprintf(serials[count], SERIAL_BYTES, "%lld", (long long)serial);
        offsets[count] = positions[i];
        offsets[count].metadata = serials[count];
        count++;
    }
    if (count == 0)
        return;
    struct stele_result result = stele_group_consumer_commit_async(self->consumer, offsets, count, on_commit, self);
    if (result.code != 0)
        sim_world_fail(&self->run->world, "%s cannot commit: %s", self->sim.process.name, result.text);
    cluster_pace_pause(self->run, &self->sim);
    if (waits)
        (void)stele_group_consumer_commit(self->consumer, offsets, 0);
}

static void commit_all(struct cluster_member *self)
{
    struct stele_topic_offset positions[HELD_MAX];
    size_t count = stele_group_consumer_assignment(self->consumer, positions, HELD_MAX);
    self->has_news = false;
    commit(self, positions, count, chance(self, 1, 3));
}

/** As an operator who rewinds the group, and who may have forgotten to stop its consumers. */
static void reset_offset(struct cluster_member *self)
{
    struct cluster *run = self->run;
    const struct cluster_topic *topic = &run->book.topics[draw(self, 0, run->book.topic_count - 1)];
    char serial_text[SERIAL_BYTES];
    struct stele_topic_offset offset = {topic->name, (int32_t)draw(self, 0, topic->partition_count - 1), 0,
                                        serial_text};
    struct stele_partition_results *results = NULL;
    const int64_t serial = cluster_groups_note_commit(run, "", &offset);
    (void)snprintf(serial_text, sizeof(serial_text), "%lld", (long long)serial);
    if (stele_group_offsets_alter(self->sim.client, CLUSTER_GROUP_ID, &offset, 1, &results).code != 0)
        return;
    if (results->outcomes[0]->code == 0 && !run->groups->auto_commits) /* those replace it without a serial number */
        cluster_groups_note_acknowledged(run, serial);
    stele_partition_results_free(results);
}

/* Membership. */

static void on_rebalance(void *arg, const struct stele_rebalance *event)
{
    static const char *const kinds[] = {"", "is assigned", "revokes", "has lost"};
    struct cluster_member *self = arg;
    bool is_assigned = event->kind == STELE_REBALANCE_ASSIGNED;
    sim_io_thread_check_callback(&self->sim);
    if (event->kind == STELE_REBALANCE_REVOKED) {
        commit(self, event->partitions, event->partition_count, chance(self, 1, 2));
        if (!self->run->is_over && chance(self, 1, 4))
            (void)stele_client_poll(self->sim.client, (int)draw(self, 0, 2000));
    }
    for (size_t i = 0; i < event->partition_count; i++) {
        const struct stele_topic_offset *it = &event->partitions[i];
        bool *holds = &self->holds[life_of(self, it->topic, it->partition)][it->partition];
        sim_world_log(&self->run->world, "%s %s %s-%d at %lld %s", self->sim.process.name, kinds[event->kind],
                      it->topic, it->partition, (long long)it->offset, event->reason);
        if (*holds == is_assigned)
            sim_world_fail(&self->run->world, "G3: %s %s %s-%d twice", self->sim.process.name, kinds[event->kind],
                           it->topic, it->partition);
        *holds = is_assigned;
    }
    if (is_assigned)
        cluster_groups_check_member(self);
    else
        cluster_reach(self->run,
                      event->kind == STELE_REBALANCE_LOST ? CLUSTER_POINT_GROUP_LOST : CLUSTER_POINT_GROUP_REVOKED);
}

static void subscribe(struct cluster_member *self, bool to_all)
{
    const struct cluster_book *book = &self->run->book;
    const char *topics[CLUSTER_TOPICS_MAX + 1] = {NULL};
    int count = 0;
    for (int i = 0; i < book->topic_count; i++) {
        if (to_all || chance(self, 3, 4))
            topics[count++] = book->topics[i].name;
    }
    struct stele_result result = count == 0 || chance(self, 1, 4)
                                     ? stele_group_consumer_subscribe_pattern(self->consumer, "t[0-9]+|__.*")
                                     : stele_group_consumer_subscribe(self->consumer, topics);
    if (result.code != 0)
        sim_world_fail(&self->run->world, "%s cannot subscribe: %s", self->sim.process.name, result.text);
}

static void start(struct cluster_member *self)
{
    struct stele_prng *prng = &self->prng;
    struct stele_result result;
    const char *timeout_ms = PICK(prng, "2000", "5000", "10000");
    const char *session_ms = PICK(prng, "6000", "10000", "20000");
    const char *poll_ms = PICK(prng, "5000", "20000");
    const char *assignor = PICK(prng, "", "uniform", "range");
    const struct stele_setting settings[] = {
        {"group.id", CLUSTER_GROUP_ID},      {"group.instance.id", self->number == 0 ? "static" : ""},
        {"group.remote.assignor", assignor}, {"session.timeout.ms", session_ms},
        {"max.poll.interval.ms", poll_ms},   {"enable.auto.commit", self->run->groups->auto_commits ? "true" : "false"},
        {"auto.commit.interval.ms", "3000"}, {"auto.offset.reset", "earliest"},
        {"fetch.max.wait.ms", "5000"},       {NULL, NULL},
    };
    self->sim.client = cluster_client_new(self->run, &self->sim, prng, timeout_ms);
    self->consumer = stele_group_consumer_new(self->sim.client, settings, &result);
    if (self->consumer == NULL)
        sim_world_fail(&self->run->world, "%s has no consumer: %s", self->sim.process.name, result.text);
    sim_world_log(&self->run->world, "%s starts as %s", self->sim.process.name,
                  stele_group_consumer_member_id(self->consumer));
    stele_group_consumer_on_rebalance(self->consumer, on_rebalance, self);
    stele_group_consumer_on_auto_commit(self->consumer, on_commit, self);
    subscribe(self, self->run->is_over);
}

static void stop(struct cluster_member *self, bool leaves)
{
    sim_world_log(&self->run->world, "%s %s", self->sim.process.name, leaves ? "leaves" : "crashes");
    if (leaves)
        (void)stele_group_consumer_close(self->consumer, (int)draw(self, 0, 3000));
    memset(self->holds, 0, sizeof(self->holds));
    stele_group_consumer_free(self->consumer);
    stele_client_free(self->sim.client);
    self->consumer = NULL;
    self->sim.client = NULL;
}

/* Reading. */

/** Errors that a correct cluster can give a member, and that it gets over by starting again. */
static bool needs_restart(const struct stele_result *result)
{
    return result->code == (int)STELE_UNRELEASED_INSTANCE_ID || result->code == (int)STELE_FENCED_INSTANCE_ID;
}

static void read_records(struct cluster_member *self)
{
    struct cluster *run = self->run;
    int wait_ms = (int)draw(self, 500, 4000);
    for (int64_t left = draw(self, 20, 300); left > 0; left--, wait_ms = 0) {
        struct stele_record_view record;
        const char *topic;
        struct stele_result result = stele_group_consumer_next(self->consumer, wait_ms, &record, &topic);
        if (result.code == (int)STELE_REQUEST_TIMED_OUT)
            break;
        if (needs_restart(&result)) {
            sim_world_log(&run->world, "%s: %s", self->sim.process.name, result.text);
            stop(self, true);
        }
        if (self->consumer == NULL || !cluster_call_is_done(run, &self->sim, &result, "next")) {
            sim_client_pause(&self->sim, 500000);
            return;
        }
        int life = life_of(self, topic, record.partition);
        if (!self->holds[life][record.partition])
            sim_world_fail(&run->world, "G3: %s reads %s-%d, which is not assigned to it", self->sim.process.name,
                           topic, record.partition);
        cluster_book_read(run, &run->book.topics[life], &record, false);
        cluster_groups_note_processed(run, life, record.partition, record.offset);
        self->has_news = true;
        cluster_pace_process(run, &self->sim, &record);
    }
    if (self->has_news && chance(self, 1, 3))
        commit_all(self);
}

/** The other clients delay compaction for the whole cluster. */
static void tune_offsets_topic(struct cluster_member *self)
{
    const struct stele_setting settings[] = {
        {"min.compaction.lag.ms", "0"},
        {"delete.retention.ms", "10000"},
        {"flush.before.ack", self->run->groups->flushes_before_ack ? "true" : "false"},
        {NULL, NULL},
    };
    self->run->groups->is_topic_tuned =
        stele_config_alter(self->sim.client, STELE_CONFIG_TOPIC, STELE_OFFSETS_TOPIC_NAME, settings, false).code == 0;
}

static void describe(struct cluster_member *self)
{
    struct stele_group_description *group = NULL;
    if (stele_group_describe(self->sim.client, CLUSTER_GROUP_ID, STELE_GROUP_WITH_LAG, &group).code == 0)
        stele_group_description_free(group);
}

static void act(struct cluster_member *self)
{
    int64_t what = draw(self, 0, 199);
    if (self->number == 1 && !self->run->groups->is_topic_tuned &&
        cluster_internal_topic(self->run, CLUSTER_OFFSETS_TOPIC) != NULL)
        tune_offsets_topic(self);
    if (what < 4) {
        stop(self, what < 2);
        sim_client_pause(&self->sim, 1 + sim_draw_log(&self->prng, 20000000));
    } else if (what < 7) { /* the process stalls, and then commits what it had read */
        sim_client_freeze(&self->sim, draw(self, 1000000, 25000000));
        commit_all(self);
    } else if (what < 9) {
        subscribe(self, false);
    } else if (what < 10) {
        reset_offset(self);
    } else if (what < 11) {
        describe(self);
    } else {
        read_records(self);
    }
}

static void script(struct sim_client *sim)
{
    struct cluster_member *self = sim->arg;
    struct cluster *run = self->run;
    while (!run->is_over) {
        if (cluster_mixed_is_classic_time(run)) {
            if (self->consumer != NULL)
                stop(self, chance(self, 3, 4));
            sim_client_pause(&self->sim, draw(self, 1, 5000000));
            continue;
        }
        if (self->consumer == NULL)
            start(self);
        act(self);
    }
    if (self->consumer != NULL)
        subscribe(self, true);
    while (!run->groups->is_done) {
        if (self->consumer == NULL)
            start(self);
        read_records(self);
    }
    if (self->consumer != NULL)
        stop(self, true);
}

void cluster_groups_start(struct cluster *run)
{
    if (!cluster_plan_has_groups(&run->plan))
        return;
    struct cluster_groups *groups = run->groups = sim_alloc(sizeof(*groups));
    struct stele_prng prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_SHAPE);
    groups->auto_commits = stele_prng_chance(&prng, 1, 4);
    groups->flushes_before_ack =
        stele_prng_chance(&prng, 1, 2) || (run->strict != NULL && cluster_frame_flushes(&run->plan.frame));
    groups->leader_epoch = -1;
    for (int i = 0; i < CLUSTER_MEMBERS; i++) {
        struct cluster_member *member = &groups->members[i];
        char name[16];
        (void)snprintf(name, sizeof(name), "g%d", i + 1);
        member->run = run;
        member->number = i;
        stele_prng_init(&member->prng, run->plan.seed, STREAM_MEMBERS + (uint64_t)i);
        member->sim.arg = member;
        member->sim.script = script;
        sim_client_start(&member->sim, &run->world, name, stele_prng_range(&prng, 1, 10000000));
        member->sim.net.host = run->clients[i % run->client_count].sim.net.host; /* to share its network faults */
        cluster_pace_draw(run, &member->sim);
    }
    cluster_classic_start(run);
    cluster_mixed_start(run);
}

bool cluster_groups_have_stopped(const struct cluster *run)
{
    for (int i = 0; i < CLUSTER_MEMBERS; i++) {
        if (!run->groups->members[i].sim.is_done)
            return false;
    }
    return cluster_classic_has_stopped(run) && cluster_mixed_has_stopped(run);
}

void cluster_groups_free(struct cluster *run)
{
    struct cluster_groups *groups = run->groups;
    if (groups == NULL)
        return;
    for (int i = 0; i < CLUSTER_MEMBERS; i++)
        sim_client_deinit(&groups->members[i].sim);
    for (int i = 0; i < CLUSTER_LIVES_MAX * CLUSTER_PARTITIONS_MAX; i++)
        free(groups->offsets[CLUSTER_NATIVE][i / CLUSTER_PARTITIONS_MAX][i % CLUSTER_PARTITIONS_MAX].processed);
    cluster_classic_free(run);
    cluster_mixed_free(run);
    free(groups->commits);
    free(groups->appended_at);
    free(groups);
}
