/* The workers of the simulated share group. They accept, release, reject and renew records in any order, stall beyond
 * their locks, leave and crash. When the faults are over, they accept everything. */
#include "cluster-tests/sim/cluster/cluster_shares.h"

#include "cluster-tests/sim/cluster/cluster_pace.h"
#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STREAM_SHAPE = 4900, STREAM_WORKERS };
enum { WORKERS = 3, JOBS_MAX = 1024, FETCH_WAIT_MS = 500, ROUNDING_MS = 2, FIRST_PEER = 8 };
/* Without a dead letter topic, only workers that fail use up the rest of the 25 deliveries. */
enum { RELEASES_MAX = 3 };

struct job {
    struct cluster_share_delivery delivery;
    const char *topic; /* the consumer's, which has another address for each topic id */
    int wanted;        /* STELE_ACK_: what the worker will do with it */
    bool is_ambiguous; /* two deliveries of the offset wait for their outcome */
};

struct worker {
    struct cluster *run;
    struct sim_client sim;
    struct stele_prng prng;
    struct stele_share_consumer *consumer; /* NULL: it is not running */
    struct job jobs[JOBS_MAX];             /* received, and without an outcome */
    int job_count;
};

struct cluster_shares {
    struct worker workers[WORKERS];
    struct cluster_share_client clients[2];
    int client_count;
    struct cluster_share_book book;
    const char *lock_ms, *locks;
    bool copies_records;
    char why[2][120]; /* a step has to differ from the one before by its address */
    int step;
    int64_t step_processed;
};

static int64_t draw(struct worker *self, int64_t low, int64_t high)
{
    return stele_prng_range(&self->prng, low, high);
}

/* Jobs. */

int cluster_share_draw_type(const struct cluster *run, struct stele_prng *prng, int delivery_count)
{
    const int64_t what = run->is_over ? 99 : stele_prng_range(prng, 0, 99);
    return what < 10 && delivery_count <= RELEASES_MAX ? STELE_ACK_RELEASE
           : what < 13                                 ? STELE_ACK_REJECT
                                                       : STELE_ACK_ACCEPT;
}

static bool is_job(const struct job *job, const char *topic, int32_t partition, int64_t offset)
{
    return job->topic == topic && job->delivery.partition == partition && job->delivery.offset == offset;
}

static void remove_job(struct worker *self, int at)
{
    self->jobs[at] = self->jobs[--self->job_count];
}

static void on_outcome(void *arg, const struct stele_share_outcome *outcome)
{
    struct worker *self = arg;
    struct cluster *run = self->run;
    int at = 0;
    sim_io_thread_check_callback(&self->sim);
    sim_world_log(&run->world, "%s: acknowledgement %d of %s-%d at %lld: %s", self->sim.process.name, outcome->type,
                  outcome->topic, outcome->partition, (long long)outcome->offset,
                  outcome->code == 0 ? "confirmed" : outcome->text);
    if (outcome->type == STELE_ACK_RENEW)
        return;
    while (at < self->job_count && !(is_job(&self->jobs[at], outcome->topic, outcome->partition, outcome->offset) &&
                                     self->jobs[at].delivery.type == outcome->type))
        at++;
    if (at == self->job_count)
        sim_world_fail(&run->world, "%s is told the outcome of an acknowledgement that it did not make",
                       self->sim.process.name);
    struct job job = self->jobs[at];
    remove_job(self, at);
    cluster_reach(run, outcome->code == 0 ? CLUSTER_POINT_SHARE_CONFIRMED : CLUSTER_POINT_SHARE_FAILED);
    if (job.is_ambiguous && outcome->code == 0)
        job.delivery.received_us = job.delivery.acknowledged_us = 0;
    if (outcome->code == 0)
        cluster_share_confirmed(run, &run->shares->book, &job.delivery);
    else
        cluster_share_failed(run, &run->shares->book, &job.delivery);
}

static void receive(struct worker *self, const struct stele_share_record *record)
{
    struct cluster *run = self->run;
    const struct stele_uuid topic_id = sim_client_share_reads(self->consumer);
    const struct cluster_topic *life = cluster_book_topic(run, &topic_id);
    if (life == NULL)
        sim_world_fail(&run->world, "%s has a record of %s, which no node has", self->sim.process.name, record->topic);
    const int64_t age_ms = record->lock_ms - record->lock_left_ms + FETCH_WAIT_MS + ROUNDING_MS;
    struct job job = {.topic = record->topic,
                      .delivery = {.worker = self->sim.process.name,
                                   .life = (int)(life - run->book.topics),
                                   .partition = record->view.partition,
                                   .offset = record->view.offset,
                                   .requested_us = run->world.now_us - age_ms * 1000,
                                   .received_us = run->world.now_us}};
    cluster_share_received(run, &run->shares->book, &job.delivery, &record->view, record->delivery_count);
    for (int i = self->job_count - 1; i >= 0; i--) {
        if (!is_job(&self->jobs[i], job.topic, job.delivery.partition, job.delivery.offset))
            continue;
        if (self->jobs[i].delivery.type == 0)
            remove_job(self, i);
        else
            self->jobs[i].is_ambiguous = job.is_ambiguous = true;
    }
    job.wanted = cluster_share_draw_type(run, &self->prng, record->delivery_count);
    self->jobs[self->job_count++] = job;
}

/* Acknowledges that percentage of the records that it holds, and renews some of the others. */
static void acknowledge(struct worker *self, int percent)
{
    for (int i = self->job_count - 1; i >= 0; i--) {
        struct job *job = &self->jobs[i];
        const bool is_now = draw(self, 0, 99) < percent;
        if (job->delivery.type != 0 || (!is_now && draw(self, 0, 1) == 0))
            continue;
        const struct stele_result result =
            stele_share_consumer_acknowledge(self->consumer, job->topic, job->delivery.partition, job->delivery.offset,
                                             is_now ? job->wanted : STELE_ACK_RENEW);
        if (result.code != 0) {
            remove_job(self, i);
        } else if (is_now) {
            job->delivery.type = job->wanted;
            job->delivery.acknowledged_us = self->run->world.now_us;
            cluster_share_processed(&self->run->shares->book, &job->delivery);
        }
    }
}

/* Life. */

/* A leader that does not know the config yet would start the group at the end of its log. */
static bool is_configured(const struct cluster *run)
{
    int count = 0;
    for (int i = 0; i < run->node_count; i++) {
        const struct stele_metadata_log *mlog = cluster_metadata_of(&run->nodes[i]);
        if (mlog != NULL && stele_image_settings_of(&mlog->image, STELE_SUBJECT_GROUP, CLUSTER_SHARE_GROUP) == NULL)
            return false;
        count += mlog != NULL;
    }
    return count > 0;
}

static void configure(struct worker *self)
{
    struct cluster_shares *shares = self->run->shares;
    char limit[8];
    (void)snprintf(limit, sizeof(limit), "%d", shares->book.delivery_limit);
    const struct stele_setting configs[] = {
        {"share.auto.offset.reset", "earliest"},
        {"share.isolation.level", shares->book.is_read_committed ? "read_committed" : "read_uncommitted"},
        {"share.record.lock.duration.ms", shares->lock_ms},
        {"share.partition.max.record.locks", shares->locks},
        {"share.delivery.count.limit", limit},
        {"share.session.timeout.ms", "10000"},
        {"errors.deadletterqueue.copy.record.enable", shares->copies_records ? "true" : "false"},
        {shares->book.has_letters ? "errors.deadletterqueue.topic.name" : NULL, CLUSTER_LETTER_TOPIC},
        {NULL, NULL},
    };
    self->sim.client = cluster_client_new(self->run, &self->sim, &self->prng, "5000");
    if (shares->book.has_letters)
        cluster_share_letters_create(&self->sim);
    while (stele_config_alter(self->sim.client, STELE_CONFIG_GROUP, CLUSTER_SHARE_GROUP, configs, false).code != 0)
        sim_client_pause(&self->sim, 1000000);
    stele_client_free(self->sim.client);
    self->sim.client = NULL;
    while (!is_configured(self->run))
        sim_client_pause(&self->sim, 100000);
    shares->book.is_configured = true;
}

static void start(struct worker *self)
{
    static const char *const counts[] = {"5", "50", "500"}, *const timeouts[] = {"2000", "5000", "30000"};
    const struct cluster_book *book = &self->run->book;
    const char *topics[CLUSTER_TOPICS_MAX + 1] = {NULL};
    const struct stele_setting settings[] = {
        {"group.id", CLUSTER_SHARE_GROUP},
        {"max.poll.records", counts[draw(self, 0, 2)]},
        {"fetch.max.wait.ms", "500"},
        {"max.poll.interval.ms", self->run->plan.frame.has_paces ? "60000" : "300000"},
        {NULL, NULL}};
    struct stele_result result;
    for (int i = 0; i < book->topic_count; i++)
        topics[i] = book->topics[i].name;
    const char *timeout_ms = timeouts[draw(self, 0, 2)];
    self->sim.client = cluster_client_new(self->run, &self->sim, &self->prng, timeout_ms);
    self->consumer = stele_share_consumer_new(self->sim.client, settings, &result);
    if (self->consumer != NULL)
        result = stele_share_consumer_subscribe(self->consumer, topics);
    if (result.code != 0)
        sim_world_fail(&self->run->world, "%s has no consumer: %s", self->sim.process.name, result.text);
    sim_world_log(&self->run->world, "%s starts as %s", self->sim.process.name,
                  stele_share_consumer_member_id(self->consumer));
    stele_share_consumer_on_outcome(self->consumer, on_outcome, self);
}

static void stop(struct worker *self, bool leaves)
{
    sim_world_log(&self->run->world, "%s %s", self->sim.process.name, leaves ? "leaves" : "crashes");
    if (leaves)
        (void)stele_share_consumer_close(self->consumer, (int)draw(self, 0, 3000));
    for (int i = 0; i < self->job_count && leaves; i++) {
        if (self->jobs[i].delivery.type != 0)
            sim_world_fail(&self->run->world, "%s has closed without the outcome of an acknowledgement",
                           self->sim.process.name);
    }
    stele_share_consumer_free(self->consumer);
    stele_client_free(self->sim.client);
    self->consumer = NULL;
    self->sim.client = NULL;
    self->job_count = 0;
}

static void work(struct worker *self)
{
    struct cluster *run = self->run;
    const bool may_pause = !run->shares->book.is_steady; /* SH5 needs workers that keep their locks */
    int wait_ms = (int)draw(self, 100, 2000);
    for (int64_t left = draw(self, 1, 200); left > 0 && self->job_count < JOBS_MAX; left--, wait_ms = 0) {
        const struct stele_share_record *record = NULL;
        const struct stele_result result = stele_share_consumer_next(self->consumer, wait_ms, &record);
        if (result.code == (int)STELE_REQUEST_TIMED_OUT || !cluster_call_is_done(run, &self->sim, &result, "next"))
            break;
        receive(self, record);
        if (may_pause)
            cluster_pace_process(run, &self->sim, &record->view);
    }
    if (!run->is_over)
        (void)stele_client_poll(self->sim.client, (int)draw(self, 1, 300));
    acknowledge(self, run->is_over || run->shares->book.is_steady ? 100 : 80);
    if (may_pause)
        cluster_pace_pause(run, &self->sim);
    if (draw(self, 0, 3) == 0 || self->job_count == JOBS_MAX)
        (void)stele_share_consumer_commit(self->consumer, (int)draw(self, 1, 3000));
}

static void script(struct sim_client *sim)
{
    struct worker *self = sim->arg;
    struct cluster_share_book *book = &self->run->shares->book;
    while (self->run->level != 0 && self->run->level < STELE_FEATURE_SHARE_GROUPS && !book->is_done) {
        book->is_done = self->run->is_over; /* the operator has not come to raise the level */
        sim_client_pause(sim, 1000000);
    }
    if (!book->is_done)
        configure(self);
    while (!book->is_done) {
        const int64_t what = self->run->is_over || book->is_steady ? 199 : draw(self, 0, 199);
        if (self->consumer == NULL)
            start(self);
        if (what < 2) {
            stop(self, what == 0);
            sim_client_pause(&self->sim, 1 + sim_draw_log(&self->prng, 10000000));
        } else if (what < 4) { /* the process stalls, and then acknowledges what it had */
            sim_client_freeze(&self->sim, draw(self, 1000000, 15000000));
            acknowledge(self, 100);
        } else {
            work(self);
        }
    }
    if (self->consumer != NULL)
        stop(self, true);
}

/* The consumer group's settings make __consumer_offsets small. */
static bool has_share_group(const struct cluster *run, struct stele_prng *prng)
{
    const struct cluster_frame *frame = &run->plan.frame;
    const bool is_drawn = (stele_prng_chance(prng, 1, 3) || frame->has_bucket) && frame->topic_count == 0;
    return run->strict != NULL && cluster_plan_has_groups(&run->plan) &&
           (is_drawn || cluster_frame_node_setting(frame, "group.share.max.size") != NULL);
}

static void start_client(struct cluster *run, void (*client_script)(struct sim_client *sim))
{
    struct cluster_share_client *client = &run->shares->clients[run->shares->client_count];
    client->book = &run->shares->book;
    client->peer.sim.arg = client;
    client->peer.sim.script = client_script;
    cluster_peer_start(&client->peer, run, FIRST_PEER + run->shares->client_count++);
}

void cluster_shares_start(struct cluster *run)
{
    struct stele_prng prng;
    stele_prng_init(&prng, run->plan.seed, STREAM_SHAPE);
    if (!has_share_group(run, &prng))
        return;
    struct cluster_shares *shares = run->shares = sim_alloc(sizeof(*shares));
    shares->lock_ms = stele_prng_chance(&prng, 1, 2) ? "3000" : "10000";
    shares->locks = stele_prng_chance(&prng, 1, 2) ? "100" : "2000";
    shares->book.is_read_committed = stele_prng_chance(&prng, 1, 2);
    shares->book.is_steady = run->plan.count == 0;
    /* replace-voters moves only the topics that it knows. */
    shares->book.has_letters = stele_prng_chance(&prng, 2, 3) && run->plan.frame.spare_count == 0;
    shares->book.delivery_limit = shares->book.has_letters && stele_prng_chance(&prng, 1, 2) ? RELEASES_MAX : 25;
    shares->copies_records = stele_prng_chance(&prng, 1, 2);
    if (shares->book.has_letters)
        start_client(run, cluster_share_letters_script);
    if (run->plan.frame.has_kafka)
        start_client(run, cluster_share_kafka_script);
    for (int i = 0; i < WORKERS; i++) {
        struct worker *worker = &shares->workers[i];
        char name[16];
        (void)snprintf(name, sizeof(name), "w%d", i + 1);
        worker->run = run;
        stele_prng_init(&worker->prng, run->plan.seed, STREAM_WORKERS + (uint64_t)i);
        worker->sim.arg = worker;
        worker->sim.script = script;
        sim_client_start(&worker->sim, &run->world, name, stele_prng_range(&prng, 1, 5000000));
        worker->sim.net.host = run->clients[i % run->client_count].sim.net.host; /* to share its network faults */
        cluster_pace_draw(run, &worker->sim);
    }
}

const char *cluster_shares_step(const struct cluster *run)
{
    struct cluster_shares *shares = run->shares;
    if (shares == NULL)
        return NULL;
    if (!shares->book.is_done) {
        shares->step ^= shares->book.processed_count != shares->step_processed;
        shares->step_processed = shares->book.processed_count;
        shares->book.is_done =
            cluster_share_is_complete(run, &shares->book, shares->why[shares->step], sizeof(shares->why[0]));
    }
    if (!shares->book.is_done)
        return shares->why[shares->step];
    for (int i = 0; i < WORKERS; i++) {
        if (!shares->workers[i].sim.is_done)
            return "a worker does not stop";
    }
    for (int i = 0; i < shares->client_count; i++) {
        if (!shares->clients[i].peer.sim.is_done)
            return "a client does not stop";
    }
    return NULL;
}

void cluster_shares_free(struct cluster *run)
{
    if (run->shares == NULL)
        return;
    for (int i = 0; i < WORKERS; i++)
        sim_client_deinit(&run->shares->workers[i].sim);
    for (int i = 0; i < run->shares->client_count; i++)
        sim_client_deinit(&run->shares->clients[i].peer.sim);
    cluster_share_book_free(&run->shares->book);
    free(run->shares);
}
