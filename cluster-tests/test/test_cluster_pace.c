/* L16: on a healthy cluster, an application makes progress however long it pauses between its calls. The applications
 * have the default timeouts, and share one simulated cluster. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/sim_client.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>
#include <string.h>

enum { RECORDS = 3, WAIT_MS = 20000 };
enum { STEPS_MAX = 8 }; /* calls that it may take, without a thread, to connect and get a response */
#define SETTINGS(...) ((const struct stele_setting[]){__VA_ARGS__, {NULL, NULL}})
#define CHECK(call) check(app, (call), __LINE__)
#define EXPECT(condition) CHECK(((struct stele_result){.code = !(condition), .text = #condition}))

struct application {
    struct sim_client sim;
    void (*run)(struct application *app);
    char name[32]; /* also of its topic, group and transactional id */
    int64_t pause_us;
    bool has_thread;
    int successes; /* that callbacks have reported */
};

static void check(const struct application *app, struct stele_result result, int line)
{
    if (result.code != 0)
        sim_world_fail(&cluster.world, "L16: %s, with pauses of %.1f s: line %d: %s", app->name,
                       (double)app->pause_us / (double)SECOND_US, line, result.text);
}

static void work(struct application *app)
{
    sim_client_pause(&app->sim, app->pause_us);
}

static void count_success(struct application *app, struct stele_result result)
{
    sim_io_thread_check_callback(&app->sim);
    CHECK(result);
    app->successes++;
}

/* With a thread, the first poll must find every outcome. */
static void poll_for_successes(struct application *app, int count)
{
    (void)stele_client_poll(app->sim.client, 0);
    for (int step = 0; app->successes < count; step++) {
        EXPECT(!app->has_thread && step < STEPS_MAX);
        work(app);
        (void)stele_client_poll(app->sim.client, 0);
    }
}

static void reconnect(struct application *app)
{
    struct stele_error error;
    stele_client_free(app->sim.client);
    assert_ok(stele_client__new(&app->sim.driver, "n1:7835,n2:7835,n3:7835",
                                SETTINGS({"io.thread", app->has_thread ? "true" : "false"}, {"group.id", app->name},
                                         {"auto.offset.reset", "earliest"}, {"enable.auto.commit", "false"}),
                                &app->sim.client, &error));
    app->successes = 0;
}

/* Producers */

static const struct stele_message message = {.partition = 0, .timestamp = -1, .value = "v", .value_bytes = 1};

static void on_delivery(void *arg, const struct stele_delivery *delivery)
{
    struct application *app = arg;
    count_success(app, delivery->result);
    EXPECT(delivery->offset == (int64_t)delivery->tag);
}

/* Read from the nodes' memory, because a request would give the client a turn. */
static bool is_stored(const struct stele_producer *producer, int64_t offset)
{
    topic_id = sim_client_writes(producer);
    for (int32_t node_id = 1; node_id <= CLUSTER_NODES; node_id++) {
        if (stele_log_high_watermark(replica(node_id)->log) > offset)
            return true;
    }
    return false;
}

static struct stele_producer *new_producer(struct application *app)
{
    struct stele_result result;
    struct stele_producer *producer = stele_producer_new(app->sim.client, app->name, NULL, on_delivery, app, &result);
    CHECK(result);
    return producer;
}

static void produce(struct application *app)
{
    struct stele_producer *producer = new_producer(app);
    for (int i = 0; i < RECORDS; i++) {
        CHECK(stele_producer_send(producer, &message, (uint64_t)i));
        if (!app->has_thread)
            (void)stele_client_poll(app->sim.client, 0);
        work(app);
        EXPECT(!app->has_thread || is_stored(producer, i));
    }
    poll_for_successes(app, RECORDS);
    stele_producer_free(producer);
}

/* A record that is written to a closed connection would fail. */
static void produce_without_retries(struct application *app)
{
    struct stele_result result;
    struct stele_producer *producer =
        stele_producer_new(app->sim.client, app->name, SETTINGS({"enable.idempotence", "false"}, {"retries", "0"}),
                           on_delivery, app, &result);
    CHECK(result);
    for (uint64_t i = 0; i < RECORDS; i++) {
        CHECK(stele_producer_send(producer, &message, i));
        CHECK(stele_producer_flush(producer, WAIT_MS));
        work(app);
    }
    EXPECT(app->successes == RECORDS);
    stele_producer_free(producer);
}

/* The transaction's timeout starts with its first request, which waits for the commit. */
static void transact(struct application *app)
{
    struct stele_result result;
    struct stele_transactor *transactor = stele_transactor_new(app->sim.client, app->name, NULL, &result);
    CHECK(result);
    EXPECT(stele_transactor_init(transactor, WAIT_MS).outcome == STELE_TXN_DONE);
    struct stele_producer *producer =
        stele_transactor_producer_new(transactor, app->name, NULL, on_delivery, app, &result);
    CHECK(result);
    for (uint64_t i = 0; i < RECORDS; i++) {
        EXPECT(stele_transactor_begin(transactor).outcome == STELE_TXN_DONE);
        CHECK(stele_producer_send(producer, &message, 2 * i)); /* a marker follows each record */
        work(app);
        EXPECT(stele_transactor_commit(transactor, 0, WAIT_MS).outcome == STELE_TXN_DONE);
        work(app);
    }
    EXPECT(app->successes == RECORDS);
    stele_producer_free(producer);
    stele_transactor_free(transactor);
}

/* Consumers */

static void fill_topic(struct application *app)
{
    struct stele_producer *producer = new_producer(app);
    for (uint64_t i = 0; i < RECORDS; i++) {
        CHECK(stele_producer_send(producer, &message, i));
        CHECK(stele_producer_flush(producer, WAIT_MS));
    }
    stele_producer_free(producer);
    reconnect(app);
}

static void consume(struct application *app)
{
    struct stele_result result;
    struct stele_record_view record;
    fill_topic(app);
    struct stele_consumer *consumer = stele_consumer_new(app->sim.client, app->name, NULL, &result);
    CHECK(result);
    CHECK(stele_consumer_assign(consumer, 0, 0));
    for (int step = 0, offset = 0; offset < RECORDS; step++) {
        EXPECT(step < RECORDS + (app->has_thread ? 1 : STEPS_MAX));
        result = stele_consumer_next(consumer, 0, &record);
        work(app);
        if (result.code == STELE_ERR_REQUEST_TIMED_OUT)
            continue;
        CHECK(result);
        EXPECT(record.offset == offset && memcmp(record.value, message.value, message.value_bytes) == 0);
        offset++;
    }
    stele_consumer_free(consumer);
}

static void on_commit(void *arg, const struct stele_commit_report *report)
{
    count_success(arg, report->result);
}

/* Without a thread, it assigns the partition itself. */
static void commit_async(struct application *app)
{
    const struct stele_topic_offset start = {app->name, 0, STELE_OFFSET_COMMITTED, NULL};
    struct stele_group_description *group = NULL;
    struct stele_result result;
    struct stele_record_view record;
    fill_topic(app);
    struct stele_group_consumer *consumer = stele_group_consumer_new(app->sim.client, NULL, &result);
    CHECK(result);
    CHECK(app->has_thread ? stele_group_consumer_subscribe(consumer, (const char *const[]){app->name, NULL})
                          : stele_group_consumer_assign(consumer, &start, 1));
    for (int i = 0; i < RECORDS; i++) {
        CHECK(stele_group_consumer_next(consumer, i == 0 ? WAIT_MS : 0, &record, NULL));
        EXPECT(record.offset == i && (!app->has_thread || app->successes == i));
        CHECK(stele_group_consumer_commit_async(consumer, NULL, 0, on_commit, app));
        work(app);
    }
    poll_for_successes(app, RECORDS);
    stele_group_consumer_free(consumer);
    CHECK(stele_group_describe(app->sim.client, app->name, STELE_GROUP_WITH_LAG, &group));
    EXPECT(group->offset_count == 1 && group->offsets[0]->lag_records == 0);
    stele_group_description_free(group);
}

static void on_outcome(void *arg, const struct stele_share_outcome *outcome)
{
    count_success(arg, stele_client__result((enum stele_err)outcome->code, outcome->text));
}

/* It pauses after the accept, because only the application renews the lock of the record that it is processing. */
static void accept_jobs(struct application *app)
{
    struct stele_result result;
    const struct stele_share_record *record = NULL;
    CHECK(stele_config_alter(app->sim.client, STELE_CONFIG_GROUP, app->name,
                             SETTINGS({"share.auto.offset.reset", "earliest"}), false));
    fill_topic(app);
    struct stele_share_consumer *consumer = stele_share_consumer_new(app->sim.client, NULL, &result);
    CHECK(result);
    stele_share_consumer_on_outcome(consumer, on_outcome, app);
    CHECK(stele_share_consumer_subscribe(consumer, (const char *const[]){app->name, NULL}));
    for (int i = 0; i < RECORDS; i++) {
        CHECK(stele_share_consumer_next(consumer, WAIT_MS, &record));
        EXPECT(record->view.offset == i && record->delivery_count == 1);
        CHECK(stele_share_consumer_acknowledge(consumer, app->name, 0, i, STELE_ACK_ACCEPT));
        work(app);
    }
    work(app); /* an accept may linger for as long as the shortest pause */
    poll_for_successes(app, RECORDS);
    stele_share_consumer_free(consumer);
}

/* The runs */

static void script(struct sim_client *sim)
{
    struct application *app = sim->arg;
    reconnect(app);
    CHECK(stele_topic_create(sim->client, app->name, 1, NULL));
    sim_client_pause(sim, SECOND_US); /* until every node knows the topic */
    reconnect(app);
    app->run(app);
    EXPECT((sim->thread.turns > 0) == (app->has_thread || app->run == accept_jobs));
    stele_client_free(sim->client);
}

struct kind {
    const char *name;
    void (*run)(struct application *app);
};

/* Each kind runs with and without io.thread. */
static void run_kinds(const struct kind *kinds, size_t count, int64_t pause_us, const char *max_idle_ms)
{
    static struct application apps[16];
    assert_true(2 * count <= STELE_ARRAY_LEN(apps));
    begin_nodes(1, "offsets.topic.num.partitions", "1");
    cluster_nodes_set(&cluster, "transaction.state.log.num.partitions", "1");
    cluster_nodes_set(&cluster, "connections.max.idle.ms", max_idle_ms);
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, all_registered, "all are registered");
    for (size_t i = 0; i < 2 * count; i++) {
        struct application *app = &apps[i];
        *app = (struct application){.sim = {.script = script, .arg = app},
                                    .run = kinds[i / 2].run,
                                    .has_thread = i % 2 == 0,
                                    .pause_us = pause_us};
        (void)snprintf(app->name, sizeof(app->name), "%s-%s", kinds[i / 2].name, app->has_thread ? "thread" : "alone");
        sim_client_start(&app->sim, &cluster.world, app->name, 1);
        sim_io_thread_enable(&app->sim);
    }
    for (size_t i = 0; i < 2 * count; i++) {
        while (!apps[i].sim.is_done)
            cluster_nodes_run(&cluster, SECOND_US);
        sim_client_deinit(&apps[i].sim);
    }
    cluster_nodes_deinit(&cluster);
}

static void run_applications(int64_t pause_us)
{
    static const struct kind kinds[] = {{"producer", produce},
                                        {"transactor", transact},
                                        {"consumer", consume},
                                        {"committer", commit_async},
                                        {"worker", accept_jobs}};
    run_kinds(kinds, STELE_ARRAY_LEN(kinds), pause_us, "600000");
}

static void test_short_pauses(void **state)
{
    (void)state;
    run_applications(SECOND_US / 10);
}

static void test_pauses_beyond_the_connection_setup_timeout(void **state)
{
    (void)state;
    run_applications(12 * (int64_t)SECOND_US);
}

static void test_pauses_beyond_the_delivery_timeout(void **state)
{
    (void)state;
    run_applications(125 * (int64_t)SECOND_US);
}

static void test_pauses_in_which_the_node_closes_the_connection(void **state)
{
    (void)state;
    run_kinds(&(struct kind){"producer", produce_without_retries}, 1, 12 * (int64_t)SECOND_US, "5000");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_short_pauses),
        cmocka_unit_test(test_pauses_beyond_the_connection_setup_timeout),
        cmocka_unit_test(test_pauses_beyond_the_delivery_timeout),
        cmocka_unit_test(test_pauses_in_which_the_node_closes_the_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
