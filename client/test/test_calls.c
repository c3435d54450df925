/* Turns after a pause, dispatches, errors and log lines, the wake-up, and token callbacks, on virtual time. */
#include "client/core/calls.h"
#include "client/core/events.h"
#include "client/test/peer.h"
#include "proto/bearer_client.h"

#include <stdio.h>
#include <string.h>

#define SETTINGS(...) ((const struct stele_setting[]){__VA_ARGS__, {NULL, NULL}})
enum { LONG_PAUSE_MS = 125000 };

static struct world {
    struct peer peer;
    struct stele_client *client;
    struct stele_call call;
    bool is_done;
    enum stele_err err;
    int errors, lines, depth, token_calls, warnings;
    struct stele_result last_error;
    char last_line[512];
    int64_t connections;
} world;

static int set_up(void **state)
{
    (void)state;
    memset(&world, 0, sizeof(world));
    peer_init(&world.peer);
    world.client = peer_client(&world.peer, NULL);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    stele_client__cancel(&world.client->any, STELE_FOR_CONTROL, &world.call);
    stele_client_free(world.client);
    peer_deinit(&world.peer);
    return 0;
}

static void done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    (void)call, (void)answer;
    world.is_done = true;
    world.err = err;
}

static void request(void)
{
    world.call = (struct stele_call){.done = done};
    world.is_done = false;
    assert_ok(stele_client__call(&world.client->any, STELE_FOR_CONTROL, &world.call,
                                 &(struct stele_request){.header.api = STELE_API_METADATA}, NULL));
}

static void pause_ms(int64_t ms)
{
    world.peer.env.mono_us += ms * 1000;
}

static enum stele_err finish(int64_t between_ms, int wait_ms, int polls_max)
{
    for (int polls = 0; !world.is_done; polls++) {
        assert_true(polls < polls_max);
        pause_ms(between_ms);
        (void)stele_client_poll(world.client, wait_ms);
    }
    return world.err;
}

static void test_a_connection_is_made_across_pauses(void **state)
{
    struct stele_client_stats stats;
    (void)state;
    request();
    assert_ok(finish(LONG_PAUSE_MS, 0, 6));
    assert_int_equal(stele_client_statistics(world.client, &stats, sizeof(stats)).code, 0);
    assert_int_equal(stats.connection_errors, 0);
}

static void test_a_silent_node_times_out_across_pauses(void **state)
{
    (void)state;
    request();
    assert_ok(finish(0, 100, 100));
    world.peer.is_mute = true;
    request();
    assert_int_equal(finish(LONG_PAUSE_MS, 0, 2), STELE_REQUEST_TIMED_OUT);
    request();
    assert_int_equal(finish(LONG_PAUSE_MS, 0, 6), STELE_REQUEST_TIMED_OUT);
}

static void test_no_request_goes_to_a_connection_that_closed_in_a_pause(void **state)
{
    struct stele_client_stats stats;
    (void)state;
    request();
    assert_ok(finish(0, 100, 100));
    peer_drop(&world.peer);
    pause_ms(LONG_PAUSE_MS);
    world.peer.create_err = STELE_TOPIC_ALREADY_EXISTS;
    assert_string_equal(stele_topic_create(world.client, "t", 1, NULL).text, "topic 't' exists");
    assert_int_equal(stele_client_statistics(world.client, &stats, sizeof(stats)).code, 0);
    assert_int_equal(stats.connection_errors, 0);
    assert_int_equal(stats.connects, 2);
    assert_int_equal(stats.connections, 1);
}

/* Errors and log lines */

static void on_error(void *arg, const struct stele_client_error *error)
{
    (void)arg;
    assert_string_equal(error->address, "peer:1");
    world.errors++;
    world.last_error = error->result;
    world.connections = error->connections;
}

static void on_log(void *arg, const struct stele_client_log *line)
{
    (void)arg;
    world.lines++;
    (void)snprintf(world.last_line, sizeof(world.last_line), "%s", line->text);
}

static void test_an_outage_is_reported_every_ten_seconds(void **state)
{
    (void)state;
    stele_client_on_error(world.client, on_error, NULL);
    stele_client_on_log(world.client, STELE_LOG_LEVEL_INFO, on_log, NULL);
    world.peer.refusals = 1000;
    request();
    for (int i = 0; i < 5; i++)
        (void)stele_client__background_turn(world.client);
    assert_int_equal(world.errors + world.lines, 0);
    assert_int_equal(stele_client__deadline(world.client), 0);
    assert_int_equal(finish(0, 1000, 1000), STELE_REQUEST_TIMED_OUT);
    assert_int_equal(world.errors, 3);
    assert_int_equal(world.last_error.code, STELE_ERR_UNREACHABLE);
    assert_true(world.last_error.is_retriable);
    assert_int_equal(world.connections, 0);
    world.peer.refusals = 0;
    request();
    assert_ok(finish(0, 1000, 100));
    assert_int_equal(world.lines, 4);
    assert_string_equal(world.last_line, "connected to peer:1");
}

static void test_log_lines_are_bounded_and_printable(void **state)
{
    struct stele_client_stats stats;
    (void)state;
    stele_client_on_log(world.client, STELE_LOG_LEVEL_WARNING, on_log, NULL);
    stele_client__log(world.client, STELE_LOG_LEVEL_INFO, "not wanted");
    for (int i = 0; i < 300; i++)
        stele_client__log(world.client, STELE_LOG_LEVEL_WARNING, "%d\n\033[2J", i);
    assert_int_equal(stele_client_poll(world.client, 0), 256);
    assert_memory_equal(world.last_line, "299", 3);
    assert_null(strpbrk(world.last_line, "\n\033"));
    assert_int_equal(stele_client_statistics(world.client, &stats, sizeof(stats)).code, 0);
    assert_int_equal(stats.dropped_events, 44);
}

static void count_warning(const char *text)
{
    world.warnings += strstr(text, "still running") != NULL;
}

static void call_the_library(void *arg, const struct stele_client_log *line)
{
    (void)arg, (void)line;
    world.errors += world.depth++;
    if (world.lines++ == 0)
        stele_client__warn(world.client, "another");
    assert_int_equal(stele_topic_create(world.client, "t", 1, NULL).code, 0);
    stele_client_free(world.client);
    world.depth--;
}

static void test_a_call_from_a_callback_runs_no_callback(void **state)
{
    (void)state;
    world.peer.driver.warn = count_warning;
    stele_client_on_log(world.client, STELE_LOG_LEVEL_WARNING, call_the_library, NULL);
    stele_client__warn(world.client, "one");
    assert_int_equal(stele_client_poll(world.client, 0), 1);
    assert_int_equal(stele_client_poll(world.client, 0), 1);
    assert_int_equal(world.warnings, 2);
    assert_int_equal(world.errors, 0);
}

static void test_poll_counts_the_records_of_a_producer_without_a_callback(void **state)
{
    const struct stele_message message = STELE_MESSAGE_INIT;
    struct stele_producer *producer = stele_producer_new(world.client, "t", NULL, NULL, NULL, NULL);
    int count = 0;
    (void)state;
    for (int i = 0; i < 3; i++)
        assert_int_equal(stele_producer_send(producer, &message, 0).code, 0);
    while (stele_producer_pending(producer) > 0)
        count += stele_client_poll(world.client, 100);
    stele_producer_free(producer);
    assert_int_equal(count, 3);
}

static void test_further_topics_do_not_cut_the_wait_for_a_new_one_short(void **state)
{
    const struct stele_message message = STELE_MESSAGE_INIT;
    struct stele_producer *producer = stele_producer_open(world.client, NULL, NULL, NULL, NULL);
    (void)state;
    for (char topic[] = "a"; topic[0] < 'a' + 8; topic[0]++) {
        assert_int_equal(stele_producer_send_to(producer, topic, &message, 0).code, 0);
        assert_true(stele_client__pause(world.client, stele_client__now_ms(world.client) + 5));
    }
    const size_t pending = stele_producer_pending(producer);
    assert_int_equal(stele_producer_flush(producer, 10000).code, 0);
    stele_producer_free(producer);
    assert_int_equal(pending, 8);
}

static void test_a_wake_up_between_calls_ends_one_poll(void **state)
{
    (void)state;
    const int64_t start_ms = stele_client__now_ms(world.client);
    stele_client_wake(world.client);
    (void)stele_client_poll(world.client, 5000);
    assert_int_equal(stele_client__now_ms(world.client), start_ms);
    (void)stele_client_poll(world.client, 5000);
    assert_int_equal(stele_client__now_ms(world.client), start_ms + 5000);
    stele_client_wake(world.client);
    assert_int_equal(stele_topic_create(world.client, "t", 1, NULL).code, 0);
}

/* Tokens */

static enum stele_err get_token(struct stele_token_source *source, char out_token[STELE_BEARER_BYTES_MAX + 1],
                                struct stele_error *error)
{
    (void)source, (void)error;
    assert_int_equal(world.client->holder.depth, 0);
    world.token_calls++;
    memcpy(out_token, "abc", 4);
    return STELE_OK;
}

static enum stele_err needs_callback(struct stele_token_source *source, char out_token[STELE_BEARER_BYTES_MAX + 1],
                                     struct stele_error *error)
{
    (void)source, (void)error;
    out_token[0] = 0;
    return STELE_LOCKED;
}

static enum stele_err open_tokens(struct stele_client_driver *driver, const char *path,
                                  struct stele_token_source **out_tokens, struct stele_error *error)
{
    static struct stele_token_source source = {.get = get_token, .try_get = needs_callback};
    (void)driver, (void)path, (void)error;
    *out_tokens = &source;
    return STELE_OK;
}

static void accept_login(struct peer *peer, const struct stele_request *login, struct stele_response *response)
{
    (void)peer;
    assert_non_null(
        memmem(login->body.sasl_authenticate.token, login->body.sasl_authenticate.token_bytes, "Bearer abc", 10));
    response->body.sasl_authenticate.message = "";
}

static void log_in_during_a_pause(const char *in_background)
{
    int64_t deadline_ms = 0;
    stele_client_free(world.client);
    world.peer.driver.open_tokens = open_tokens;
    world.peer.admin = accept_login;
    world.client =
        peer_client(&world.peer, SETTINGS({"security.protocol", "sasl_ssl"}, {"sasl.mechanism", "OAUTHBEARER"},
                                          {"sasl.oauthbearer.background.callback", in_background}));
    request();
    for (int i = 0; i < 20; i++)
        deadline_ms = stele_client__background_turn(world.client);
    assert_true(deadline_ms > stele_client__now_ms(world.client));
}

static void test_a_token_callback_waits_for_a_caller(void **state)
{
    (void)state;
    log_in_during_a_pause("false");
    assert_int_equal(world.token_calls, 0);
    assert_int_equal(stele_client__deadline(world.client), 0);
    assert_ok(finish(0, 0, 20));
    assert_int_equal(world.token_calls, 1);
    assert_int_equal(world.peer.connects, 1);
}

static void test_a_token_callback_may_run_in_the_background(void **state)
{
    (void)state;
    log_in_during_a_pause("true");
    assert_ok(finish(0, 0, 0));
    assert_int_equal(world.token_calls, 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_a_connection_is_made_across_pauses),
        TEST(test_a_silent_node_times_out_across_pauses),
        TEST(test_no_request_goes_to_a_connection_that_closed_in_a_pause),
        TEST(test_an_outage_is_reported_every_ten_seconds),
        TEST(test_log_lines_are_bounded_and_printable),
        TEST(test_a_call_from_a_callback_runs_no_callback),
        TEST(test_poll_counts_the_records_of_a_producer_without_a_callback),
        TEST(test_further_topics_do_not_cut_the_wait_for_a_new_one_short),
        TEST(test_a_wake_up_between_calls_ends_one_poll),
        TEST(test_a_token_callback_waits_for_a_caller),
        TEST(test_a_token_callback_may_run_in_the_background),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
