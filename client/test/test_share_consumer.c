/* A share consumer whose application is slow, absent, or has several threads. */
#include "client/core/calls.h"
#include "client/test/peer_group.h"

#include <string.h>

enum { JOBS = 40, LOCK_MS = 10000, STEP_MS = 10 };

static struct peer *peer;
static struct stele_client *client;
static struct stele_share_consumer *consumer;
static struct {
    /* The leader, which delivers each job once. */
    bool has_jobs;
    int64_t until_ms[JOBS];
    uint8_t types[JOBS]; /* of the last acknowledgement that came in time */
    int32_t pause_ms;
    int fetches, requests;
    /* The application. */
    uintptr_t thread;
    int confirmed, refused;
    void (*in_callback)(const struct stele_share_outcome *outcome);
} run;

static int64_t now_ms(void)
{
    return stele_client__now_ms(client);
}

static enum stele_err apply_acks(const struct stele_share_partition *partitions, size_t count)
{
    for (size_t i = 0; count > 0 && i < partitions->ack_count; i++) {
        const struct stele_share_ack *ack = &partitions->acks[i];
        run.pause_ms = ack->pause_ms;
        for (int64_t offset = ack->first_offset; offset <= ack->last_offset; offset++) {
            if (now_ms() >= run.until_ms[offset])
                return STELE_INVALID_RECORD_STATE;
            run.types[offset] = ack->types[0];
            run.until_ms[offset] = ack->types[0] == STELE_ACK_RENEW ? now_ms() + LOCK_MS : 0;
        }
    }
    return STELE_OK;
}

static struct peer_batch serve(const struct stele_request *request, struct stele_response *response)
{
    static const struct stele_acquired_records all = {.last_offset = JOBS - 1, .delivery_count = 1};
    static struct stele_share_result result;
    result = (struct stele_share_result){.topic_id = peer->topic_id, .current_leader_id = -1};
    run.requests++;
    if (request->header.api == STELE_API_SHARE_ACKNOWLEDGE) {
        result.err =
            apply_acks(request->body.share_acknowledge.partitions, request->body.share_acknowledge.partition_count);
        result.message = result.err != STELE_OK ? "too late" : "";
        response->body.share_acknowledge =
            (struct stele_share_acknowledge_response){.results = &result, .result_count = 1};
        return (struct peer_batch){.count = 0};
    }
    run.fetches++;
    result.ack_err = apply_acks(request->body.share_fetch.partitions, request->body.share_fetch.partition_count);
    response->body.share_fetch =
        (struct stele_share_fetch_response){.results = &result, .result_count = 1, .lock_timeout_ms = LOCK_MS};
    if (!run.has_jobs) {
        peer->env.mono_us += request->body.share_fetch.max_wait_ms * INT64_C(1000);
        return (struct peer_batch){.count = 0};
    }
    run.has_jobs = false;
    for (int i = 0; i < JOBS; i++)
        run.until_ms[i] = now_ms() + LOCK_MS;
    result.acquired = &all;
    result.acquired_count = 1;
    result.records_bytes = (uint32_t)peer->logs[0].batches[0].count;
    return peer->logs[0].batches[0];
}

static void on_outcome(void *arg, const struct stele_share_outcome *outcome)
{
    (void)arg;
    assert_int_equal(client->holder.depth, 0);
    ++*(outcome->code == 0 ? &run.confirmed : &run.refused);
    if (outcome->code == STELE_INVALID_RECORD_STATE)
        assert_string_equal(outcome->text, "too late");
    if (run.in_callback != NULL)
        run.in_callback(outcome);
}

/* The test says which thread makes a call. */
static uintptr_t lock(struct stele_client_driver *driver, bool claims)
{
    (void)driver;
    (void)claims;
    return run.thread;
}

static void ignore(struct stele_client_driver *driver)
{
    (void)driver;
}

static bool start(struct stele_client_driver *driver)
{
    (void)driver;
    return true;
}

static int begin(void **state)
{
    static const struct stele_client_threads threads = {.lock = lock,
                                                        .unlock = ignore,
                                                        .start = start,
                                                        .stop = ignore,
                                                        .review = ignore,
                                                        .announce = ignore,
                                                        .wake = ignore};
    assert_int_equal(group_set_up(state), 0);
    struct peer_group *group = *state;
    memset(&run, 0, sizeof(run));
    run.has_jobs = true;
    group->assignment = 1;
    group_append(group, 0, JOBS);
    peer = &group->peer;
    peer->share = serve;
    peer->driver.threads = &threads;
    client = peer_client(peer, NULL);
    consumer = stele_share_consumer_new(client, GROUP_SETTINGS({"group.id", "g"}), NULL);
    stele_share_consumer_on_outcome(consumer, on_outcome, NULL);
    return stele_share_consumer_subscribe(consumer, (const char *[]){"t", NULL}).code;
}

static int end(void **state)
{
    stele_share_consumer_free(consumer);
    stele_client_free(client);
    return group_tear_down(state);
}

/* Only the I/O thread runs. It must not call back or spin. */
static void work(int ms)
{
    const int callbacks = run.confirmed + run.refused;
    for (const int64_t until_ms = now_ms() + ms; now_ms() < until_ms; peer->env.mono_us += STEP_MS * INT64_C(1000)) {
        for (int turns = 0; stele_client__background_turn(client) <= now_ms(); turns++)
            assert_in_range(turns, 0, 5);
    }
    assert_int_equal(run.confirmed + run.refused, callbacks);
}

static const struct stele_share_record *expect_job(int64_t offset)
{
    const struct stele_share_record *record = NULL;
    assert_int_equal(stele_share_consumer_next(consumer, 5000, &record).code, 0);
    assert_int_equal(record->view.offset, offset);
    return record;
}

static int next_code(int wait_ms)
{
    const struct stele_share_record *record = NULL;
    return stele_share_consumer_next(consumer, wait_ms, &record).code;
}

static int accept_job(int64_t offset)
{
    return stele_share_consumer_acknowledge(consumer, "t", 0, offset, STELE_ACK_ACCEPT).code;
}

static int commit(void)
{
    return stele_share_consumer_commit(consumer, -1).code;
}

static void test_slow_jobs_are_accepted_before_the_next_one(void **state)
{
    (void)state;
    for (int i = 0; i < 8; i++) {
        assert_in_range(expect_job(i)->lock_left_ms, LOCK_MS * 7 / 10, LOCK_MS);
        assert_true(i == 0 || run.types[i - 1] == STELE_ACK_ACCEPT);
        work(i % 2 == 0 ? 4100 : 6800);
        assert_int_equal(accept_job(i), 0);
    }
    assert_int_equal(commit(), 0);
    assert_int_equal(run.confirmed, 8);
}

static void test_quick_jobs_share_one_request(void **state)
{
    (void)state;
    for (int i = 0; i < JOBS; i++) {
        (void)expect_job(i);
        peer->env.mono_us += 2000;
        assert_int_equal(accept_job(i), 0);
    }
    assert_int_equal(commit(), 0);
    assert_int_equal(run.confirmed, JOBS);
    assert_int_equal(run.requests, 2);
}

static void test_the_thread_acknowledges_but_does_not_renew_the_job_in_hand(void **state)
{
    (void)state;
    (void)expect_job(0);
    assert_int_equal(accept_job(0), 0);
    const struct stele_share_record *record = expect_job(1);
    work(3 * LOCK_MS);
    assert_memory_equal(run.types, ((uint8_t[]){STELE_ACK_ACCEPT, 0, STELE_ACK_RENEW}), 3);
    assert_memory_equal(record->view.value, "r1", 2);
    (void)expect_job(2);
    assert_int_equal(run.confirmed, 1);
}

static void test_an_absent_worker_fetches_nothing(void **state)
{
    (void)state;
    run.has_jobs = false;
    assert_int_equal(next_code(2000), STELE_REQUEST_TIMED_OUT);
    work(1000); /* its last fetch ends */
    const int fetches = run.fetches;
    run.has_jobs = true;
    work(1000);
    run.thread++;
    (void)stele_client_poll(client, 100);
    assert_int_equal(run.fetches, fetches);
    assert_true(stele_client__deadline(client) <= now_ms());
    (void)expect_job(0);
}

static void test_another_commit_does_not_hide_a_failure(void **state)
{
    (void)state;
    (void)expect_job(0);
    work(LOCK_MS);
    assert_int_equal(accept_job(0), 0);
    run.thread++;
    assert_int_equal(commit(), STELE_INVALID_RECORD_STATE);
    assert_int_equal(commit(), 0);
    run.thread--;
    assert_int_equal(commit(), STELE_INVALID_RECORD_STATE);
    assert_int_equal(commit(), 0);
    assert_int_equal(run.refused, 1);
}

static void accept_another(const struct stele_share_outcome *outcome)
{
    (void)accept_job(outcome->offset + 1);
}

static void test_commit_does_not_wait_for_later_acknowledgements(void **state)
{
    (void)state;
    for (int i = 0; i < JOBS; i++)
        (void)expect_job(i);
    run.in_callback = accept_another;
    assert_int_equal(accept_job(0), 0);
    assert_int_equal(commit(), 0);
    assert_int_equal(run.confirmed, 1);
}

static void call_the_consumer(const struct stele_share_outcome *outcome)
{
    run.in_callback = NULL;
    assert_int_equal(next_code(0), STELE_INVALID_ARGUMENT);
    assert_int_equal(stele_share_consumer_close(consumer, 0).code, STELE_INVALID_ARGUMENT);
    stele_share_consumer_free(consumer); /* refused */
    for (int i = 1; i < JOBS; i++)
        assert_int_equal(accept_job(i), 0);
    assert_int_equal(commit(), outcome->code);
    assert_int_equal(run.types[JOBS - 1], STELE_ACK_ACCEPT);
    assert_int_equal(run.confirmed, 0);
}

static void test_a_callback_may_acknowledge_and_commit(void **state)
{
    (void)state;
    for (int i = 0; i < JOBS; i++)
        (void)expect_job(i);
    run.in_callback = call_the_consumer;
    run.until_ms[0] = 0;
    assert_int_equal(accept_job(0), 0);
    assert_int_equal(commit(), STELE_INVALID_RECORD_STATE);
    assert_int_equal(run.confirmed, JOBS - 1);
}

static void test_a_copy_outlasts_next_and_is_released_with_a_delay(void **state)
{
    struct stele_share_record *copy = NULL;
    (void)state;
    assert_int_equal(stele_share_consumer_copy_record(consumer, expect_job(0), &copy).code, 0);
    for (int i = 1; i < JOBS; i++)
        (void)expect_job(i);
    assert_int_equal(next_code(100), STELE_REQUEST_TIMED_OUT);
    assert_memory_equal(copy->view.value, "r0", 2);
    assert_null(copy->view.key);
    assert_int_equal(stele_share_consumer_release_with_delay(consumer, copy->topic, 0, copy->view.offset, 700).code, 0);
    stele_share_record_free(copy);
    assert_int_equal(commit(), 0);
    assert_int_equal(run.types[0], STELE_ACK_RELEASE);
    assert_int_equal(run.pause_ms, 700);
}

static void wake_in_wait(struct stele_client_driver *driver, int64_t until_ms)
{
    (void)driver;
    (void)until_ms;
    stele_client_wake(client);
}

static void test_a_wake_ends_next_commit_and_close(void **state)
{
    (void)state;
    stele_client_wake(client);
    assert_int_equal(next_code(5000), STELE_CANCELLED);
    for (int i = 0; i < JOBS; i++)
        (void)expect_job(i);
    assert_int_equal(accept_job(0), 0);
    peer->driver.wait = wake_in_wait;
    assert_int_equal(next_code(5000), STELE_CANCELLED);
    assert_int_equal(commit(), STELE_CANCELLED);
    assert_int_equal(stele_share_consumer_close(consumer, -1).code, STELE_CANCELLED);
    assert_int_equal(run.refused, 1);
}

static void test_a_forked_process_sends_nothing(void **state)
{
    (void)state;
    (void)expect_job(0);
    (void)expect_job(1);
    assert_int_equal(accept_job(0), 0);
    stele_client__lose_to_fork(client);
    assert_int_equal(next_code(0), STELE_INVALID_ARGUMENT);
    assert_int_equal(accept_job(1), STELE_INVALID_ARGUMENT);
    group_expect_error(stele_share_consumer_commit(consumer, -1), STELE_INVALID_ARGUMENT, "fork");
    work(LOCK_MS);
    assert_int_equal(run.requests, 1);
}

static void test_wrong_arguments_give_errors(void **state)
{
    const struct stele_share_record *record = expect_job(0);
    struct stele_share_record *copy = NULL;
    const struct stele_result results[] = {
        stele_share_consumer_subscribe(NULL, NULL),
        stele_share_consumer_subscribe(consumer, NULL),
        stele_share_consumer_next(NULL, 0, &record),
        stele_share_consumer_next(consumer, 0, NULL),
        stele_share_consumer_copy_record(NULL, record, &copy),
        stele_share_consumer_copy_record(consumer, NULL, &copy),
        stele_share_consumer_copy_record(consumer, record, NULL),
        stele_share_consumer_status(NULL),
        stele_share_consumer_acknowledge(NULL, "t", 0, 0, STELE_ACK_ACCEPT),
        stele_share_consumer_acknowledge(consumer, "t", 0, 0, 0),
        stele_share_consumer_release_with_delay(consumer, NULL, 0, 0, 1),
        stele_share_consumer_release_with_delay(consumer, "t", 0, 0, -1),
        stele_share_consumer_commit(NULL, 0),
        stele_share_consumer_close(NULL, 0),
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(results); i++)
        assert_int_equal(results[i].code, STELE_INVALID_ARGUMENT);
    stele_share_consumer_on_outcome(NULL, NULL, NULL);
    assert_null(stele_share_consumer_new(NULL, NULL, NULL));
    assert_string_equal(stele_share_consumer_member_id(NULL), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_slow_jobs_are_accepted_before_the_next_one, begin, end),
        cmocka_unit_test_setup_teardown(test_quick_jobs_share_one_request, begin, end),
        cmocka_unit_test_setup_teardown(test_the_thread_acknowledges_but_does_not_renew_the_job_in_hand, begin, end),
        cmocka_unit_test_setup_teardown(test_an_absent_worker_fetches_nothing, begin, end),
        cmocka_unit_test_setup_teardown(test_another_commit_does_not_hide_a_failure, begin, end),
        cmocka_unit_test_setup_teardown(test_commit_does_not_wait_for_later_acknowledgements, begin, end),
        cmocka_unit_test_setup_teardown(test_a_callback_may_acknowledge_and_commit, begin, end),
        cmocka_unit_test_setup_teardown(test_a_copy_outlasts_next_and_is_released_with_a_delay, begin, end),
        cmocka_unit_test_setup_teardown(test_a_wake_ends_next_commit_and_close, begin, end),
        cmocka_unit_test_setup_teardown(test_a_forked_process_sends_nothing, begin, end),
        cmocka_unit_test_setup_teardown(test_wrong_arguments_give_errors, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
