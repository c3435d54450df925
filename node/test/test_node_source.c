/* The client of a mirror's source, against a scripted broker. */
#include "node/core/context.h"
#include "node/mirror/inventory/group_reader.h"
#include "node/test/fake_source.h"

#include <stdlib.h>
#include <string.h>

struct probe {
    struct stele_source_call call;
    struct stele_error error;
    bool is_done;
};

static int set_up(void **state)
{
    *state = fake_source_new(1);
    return 0;
}

static int tear_down(void **state)
{
    fake_source_free(*state);
    return 0;
}

static struct stele_source *acquire(struct fake_source *fake, const char *bootstrap, const char *file, const char *id)
{
    struct stele_source *source =
        stele_source_acquire(fake_source_shard(fake), &(struct stele_source_params){bootstrap, file, id, ""});
    assert_non_null(source);
    return source;
}

static void probe_done(struct stele_source_call *call, const struct stele_error *error,
                       const struct stele_source_reply *reply)
{
    struct probe *probe = STELE_CONTAINER_OF(call, struct probe, call);
    assert_true((error == NULL) != (reply == NULL));
    assert_false(probe->is_done);
    probe->is_done = true;
    if (error != NULL)
        probe->error = *error;
}

static void send_probe(struct stele_source *source, struct probe *probe, enum stele_source_api api, int32_t broker_id)
{
    union kafka_request request;
    stele_kafka_defaults(stele_kafka_api((int16_t)api)->request, &request);
    *probe = (struct probe){
        .call = {.api = api, .broker_id = broker_id, .is_long_poll = api == STELE_SOURCE_FETCH, .done = probe_done}};
    assert_ok(stele_source_call(source, &probe->call, &request));
    assert_false(probe->is_done);
}

static void await(struct fake_source *fake, struct probe *probe, enum stele_err err, const char *words)
{
    fake_source_pass(fake, 60000, &probe->is_done);
    assert_true(probe->is_done);
    if (probe->error.err != err || strstr(probe->error.text, words) == NULL)
        fail_msg("%s: %s", stele_err_name(probe->error.err), probe->error.text);
}

static void expect(struct fake_source *fake, struct stele_source *source, int32_t broker_id, enum stele_err err,
                   const char *words)
{
    struct probe probe;
    send_probe(source, &probe, STELE_SOURCE_LIST_GROUPS, broker_id);
    await(fake, &probe, err, words);
}

/* Besides sources, only the mirror fetchers are pending in these tests. */
static int source_count(struct fake_source *fake)
{
    const struct stele_shard *shard = fake_source_shard(fake);
    int count = -1;
    for (const struct stele_list *at = shard->pending.next; at != &shard->pending; at = at->next)
        count++;
    return count;
}

static void test_brokers_are_found_through_any_bootstrap_address(void **state)
{
    struct fake_source *fake = *state;
    struct stele_source *source = acquire(fake, "down:1, down:2,seed:3", "", "");
    struct probe probe;
    expect(fake, source, FAKE_SOURCE_BROKER, STELE_UNREACHABLE, "no address for one of its brokers");
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_OK, "");
    assert_string_equal(fake->last_address, "seed:3");
    assert_string_equal(stele_source_cluster_id(source), "old");
    expect(fake, source, FAKE_SOURCE_BROKER, STELE_OK, "");
    assert_string_equal(fake->last_address, "broker:9092");

    fake->host_name = "down";
    send_probe(source, &probe, STELE_SOURCE_METADATA, STELE_SOURCE_ANY_BROKER);
    await(fake, &probe, STELE_OK, "");
    const int conn_count = fake->conn_count;
    const int64_t began_us = fake->world->mono_us;
    while (fake->world->mono_us < began_us + 10000000)
        expect(fake, source, FAKE_SOURCE_BROKER, STELE_UNREACHABLE, "the source at down:9092: cannot connect");
    assert_in_range(fake->conn_count - conn_count, 5, 15); /* it backs off */

    stele_source_release(source);
    fake_source_pass(fake, 100, NULL);
    assert_int_equal(source_count(fake), 0);
    for (int i = 0; i < fake->conn_count; i++)
        assert_false(fake->conns[i].conn->is_up);
}

static void test_a_wrong_source_gets_no_request(void **state)
{
    struct fake_source *fake = *state;
    struct stele_source *source = acquire(fake, "seed:1", "", "old");
    struct probe probe;
    fake->fetch_version_max = 12;
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_UNSUPPORTED_VERSION, "upgrade it to Kafka 3.1");
    fake->fetch_version_max = 13;
    fake->cluster_id = "other";
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_INCONSISTENT_CLUSTER_ID, "cluster other");
    fake->cluster_id = fake_source_shard(fake)->node->cluster_id;
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_INCONSISTENT_CLUSTER_ID, "cannot mirror itself");
    fake->cluster_id = "o\nld";
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_MALFORMED, "not printable");
    assert_int_equal(fake->requests[STELE_SOURCE_LIST_GROUPS], 0);
    fake->cluster_id = "old";
    send_probe(source, &probe, STELE_SOURCE_DESCRIBE_ACLS, STELE_SOURCE_ANY_BROKER);
    await(fake, &probe, STELE_UNSUPPORTED_VERSION, "version 2 of the API with key 29");
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_OK, "");
    stele_source_release(source);
}

static void test_an_api_that_is_needed_later_is_missed_at_once(void **state)
{
    struct fake_source *fake = *state;
    for (int is_outdated = 0; is_outdated <= 1; is_outdated++) {
        struct stele_source *source = acquire(fake, is_outdated ? "seed:1" : "seed:2", "", "");
        struct stele_error error = {.text = ""};
        fake->outdated_api = is_outdated ? STELE_SOURCE_LIST_OFFSETS : 0;
        expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_OK, "");
        assert_int_equal(stele_source_check_apis(source, &error), is_outdated ? STELE_UNSUPPORTED_VERSION : STELE_OK);
        assert_int_equal(strstr(error.text, "ListOffsets 7") != NULL, is_outdated);
        stele_source_release(source);
    }
}

static void test_bad_responses_fail_the_call(void **state)
{
    static const struct {
        uint8_t bytes[8];
        enum stele_err err;
    } cases[] = {{{8, 0, 0, 1}, STELE_TOO_LARGE}, {{0, 0, 0, 0}, STELE_MALFORMED}, {{0, 0, 0, 4, 9}, STELE_MALFORMED}};
    struct fake_source *fake = *state;
    struct stele_source *source = acquire(fake, "seed:1", "", "old");
    struct probe probe;
    fake->is_silent = true;
    for (size_t i = 0; i <= STELE_ARRAY_LEN(cases); i++) {
        send_probe(source, &probe, STELE_SOURCE_LIST_GROUPS, STELE_SOURCE_ANY_BROKER);
        fake_source_pass(fake, 1000, NULL);
        struct node_conn *conn = fake->conns[fake->conn_count - 1].conn;
        if (i < STELE_ARRAY_LEN(cases))
            node_conn_bytes(conn, cases[i].bytes, sizeof(cases[i].bytes));
        await(fake, &probe, i < STELE_ARRAY_LEN(cases) ? cases[i].err : STELE_REQUEST_TIMED_OUT, "the source at");
        assert_false(conn->is_up);
    }
    assert_int_equal(fake->requests[STELE_SOURCE_LIST_GROUPS], STELE_ARRAY_LEN(cases) + 1);
    stele_source_release(source);
}

static void test_a_long_poll_delays_nothing(void **state)
{
    struct fake_source *fake = *state;
    struct stele_source *source = acquire(fake, "seed:1", "", "old");
    struct probe poll, probe;
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_OK, "");
    fake->is_silent = true;
    send_probe(source, &poll, STELE_SOURCE_FETCH, FAKE_SOURCE_BROKER);
    send_probe(source, &probe, STELE_SOURCE_METADATA, FAKE_SOURCE_BROKER);
    await(fake, &probe, STELE_OK, "");
    assert_false(poll.is_done);
    stele_source_cancel(&poll.call);
    fake->is_silent = false;
    send_probe(source, &probe, STELE_SOURCE_FETCH, FAKE_SOURCE_BROKER);
    await(fake, &probe, STELE_OK, "");
    assert_false(poll.is_done);

    fake->is_silent = true;
    send_probe(source, &poll, STELE_SOURCE_FETCH, FAKE_SOURCE_BROKER);
    send_probe(source, &probe, STELE_SOURCE_FETCH, FAKE_SOURCE_BROKER);
    stele_pending_stop_all(fake_source_shard(fake));
    await(fake, &poll, STELE_CANCELLED, "stopping");
    await(fake, &probe, STELE_CANCELLED, "stopping");
    stele_source_release(source);
}

/* Kafka reads nothing from a connection for the throttle time of its last response. */
static void test_a_throttle_time_extends_the_next_timeout(void **state)
{
    struct fake_source *fake = *state;
    struct stele_source *source = acquire(fake, "seed:1", "", "old");
    struct probe probe;
    fake->throttle_ms = 30000;
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_OK, "");
    fake->is_silent = true;
    send_probe(source, &probe, STELE_SOURCE_LIST_GROUPS, STELE_SOURCE_ANY_BROKER);
    fake_source_pass(fake, fake->throttle_ms + STELE_SOURCE_TIMEOUT_MS / 2, NULL);
    assert_false(probe.is_done);
    await(fake, &probe, STELE_REQUEST_TIMED_OUT, "did not respond in time");
    stele_source_release(source);
}

static void test_sasl_outlasts_its_session_and_follows_the_file(void **state)
{
    static struct stele_source_config files[] = {
        {.credentials = {STELE_SASL_SCRAM_SHA_512, "mirror", "wrong", NULL}, .bootstrap = "seed:1"},
        {.credentials = {STELE_SASL_SCRAM_SHA_256, "mirror", "secret", NULL}, .bootstrap = "seed:1"},
        {.credentials = {STELE_SASL_PLAIN, "it's", "rotated", NULL}, .bootstrap = "seed:1"}};
    struct fake_source *fake = *state;
    struct stele_source *outside = acquire(fake, "seed:1", "../file", "old");
    struct stele_source *source = acquire(fake, "seed:1", "file", "old");
    struct stele_error error;
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_INVALID_CONFIG, "cannot use file");
    fake->file = &files[0];
    expect(fake, outside, STELE_SOURCE_ANY_BROKER, STELE_INVALID_CONFIG, "directly in mirror.config.dir");
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_SASL_AUTHENTICATION_FAILED, "(invalid?[2J credentials)");

    fake->file = &files[1];
    fake->session_lifetime_ms = 1000;
    for (int i = 0; i < 8; i++) {
        fake->session_lifetime_ms = i < 4 ? 1000 : 0;
        expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_OK, "");
        fake_source_pass(fake, 400, NULL);
    }

    const int conn_count = fake->conn_count;
    fake->password = "rotated";
    for (int i = 0; i < 6; i++) {
        assert_int_equal(fake->conn_count, conn_count);
        fake->file = i < 2 ? &files[1] : i < 4 ? NULL : &files[2];
        fake_source_pass(fake, 6000, NULL);
        expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_OK, "");
    }
    assert_int_equal(fake->conns[conn_count].mechanism, STELE_SASL_PLAIN);
    (void)stele_source_explain(source, STELE_SOURCE_FETCH, STELE_TOPIC_AUTHORIZATION_FAILED, "orders", &error);
    assert_non_null(strstr(error.text, "--allow-principal 'User:it?s' --operation Read --topic 'orders'"));
    stele_source_release(outside);
    stele_source_release(source);
}

static void test_a_token_is_read_again_before_its_session_ends(void **state)
{
    static struct stele_source_config file = {.credentials.mechanism = STELE_SASL_OAUTHBEARER,
                                              .token = "expired",
                                              .extensions = "cluster=a=1,pool=b",
                                              .bootstrap = "seed:1"};
    struct fake_source *fake = *state;
    struct stele_source *source = acquire(fake, "seed:1", "file", "old");
    fake->file = &file;
    fake->extensions = "cluster=a=1\001pool=b\001";
    fake->session_lifetime_ms = 1000;
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_SASL_AUTHENTICATION_FAILED,
           "refuses the token ({\"status\":\"invalid_token\"})");
    for (int i = 0; i < 8; i++) {
        file.token = fake->password = i < 4 ? "first" : "second";
        expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_OK, "");
        fake_source_pass(fake, 400, NULL);
    }
    assert_true(fake->conn_count > 3);
    stele_source_release(source);
}

static void test_a_file_is_used_only_for_its_addresses(void **state)
{
    static const char *const unlisted[] = {"seed:11", "my-seed:1", "seed:2,other:1", "seed:1"};
    static struct stele_source_config file = {.credentials = {STELE_SASL_SCRAM_SHA_256, "mirror", "secret", NULL}};
    struct fake_source *fake = *state;
    struct stele_source *source = acquire(fake, "seed:1,seed:2", "file", "old");
    fake->file = &file;
    for (size_t i = 0; i < STELE_ARRAY_LEN(unlisted); i++) {
        file.bootstrap = unlisted[i];
        expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_INVALID_CONFIG,
               i == 3 ? "does not list seed:2 in" : "does not list seed:1 in");
    }
    assert_int_equal(fake->conn_count, 0);
    file.bootstrap = "other:1 , SASL_SSL://seed:2,SEED:1 ";
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_OK, "");
    stele_source_release(source);
}

/* The world checks that nothing leaks. */
static void test_the_node_ends_at_any_step_of_a_login(void **state)
{
    static struct stele_source_config file = {.credentials = {STELE_SASL_SCRAM_SHA_256, "mirror", "secret", NULL},
                                              .bootstrap = "seed:1"};
    (void)state;
    for (int held_job = 0; held_job < 2; held_job++) {
        struct fake_source *fake = fake_source_new(0);
        struct stele_source *source = acquire(fake, "seed:1", "file", "old");
        struct probe probe;
        fake->file = &file;
        send_probe(source, &probe, STELE_SOURCE_LIST_GROUPS, STELE_SOURCE_ANY_BROKER);
        if (held_job > 0) /* the file is read, and the keys are not derived */
            node_world_pass(fake->world, 10);
        fake->world->holds_jobs = true;
        await(fake, &probe, held_job == 0 ? STELE_REQUEST_TIMED_OUT : STELE_UNREACHABLE, "");
        stele_source_release(source);
        fake_source_pass(fake, 6000, NULL);
        assert_int_equal(source_count(fake), 1); /* the job still uses it */
        fake_source_free(fake);
    }
}

struct tally {
    struct stele_group_reader reader;
    int count;
    bool is_done;
};

static void count_batch(struct stele_group_reader *reader, const struct stele_source_group *groups, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const long number = strtol(groups[i].offsets->group_id + 1, NULL, 10);
        assert_int_equal(groups[i].offsets->topics->partitions->committed_offset, number);
        assert_int_equal(groups[i].has_members, number % 2);
    }
    STELE_CONTAINER_OF(reader, struct tally, reader)->count += (int)count;
    stele_group_reader_next(reader);
}

static void all_counted(struct stele_group_reader *reader)
{
    STELE_CONTAINER_OF(reader, struct tally, reader)->is_done = true;
}

static int count_groups(struct fake_source *fake, struct stele_source *source, const char *pattern, const char *words)
{
    const struct kafka_metadata_response_brokers broker = {.node_id = FAKE_SOURCE_BROKER};
    struct tally tally = {.reader = {.mem = &fake->world->mem.mem,
                                     .source = source,
                                     .pattern = pattern,
                                     .brokers = &broker,
                                     .broker_count = 1,
                                     .batch = count_batch,
                                     .done = all_counted}};
    stele_group_reader_begin(&tally.reader);
    fake_source_pass(fake, 60000, &tally.is_done);
    assert_true(tally.is_done);
    assert_int_equal(tally.reader.error.err, words != NULL ? STELE_GROUP_AUTHORIZATION_FAILED : STELE_OK);
    assert_non_null(strstr(tally.reader.error.text, words != NULL ? words : ""));
    stele_group_reader_deinit(&tally.reader);
    return tally.count;
}

static void test_groups_are_read_in_batches_and_a_missing_right_shows(void **state)
{
    struct fake_source *fake = *state;
    struct stele_source *source = acquire(fake, "seed:1", "", "old");
    expect(fake, source, STELE_SOURCE_ANY_BROKER, STELE_OK, "");
    fake->group_count = 1000;
    assert_int_equal(count_groups(fake, source, "g.*", NULL), 1000);
    assert_int_equal(fake->requests[STELE_SOURCE_OFFSET_FETCH], 8);
    assert_int_equal(count_groups(fake, source, "g1.", NULL), 10);
    assert_int_equal(count_groups(fake, source, "none", NULL), 0);
    fake->denies_groups = true;
    assert_int_equal(count_groups(fake, source, "g.*", "'User:ANONYMOUS' --operation Describe --group '*'"), 0);
    assert_int_equal(count_groups(fake, source, "g1", "--group 'g1'"), 0);
    stele_source_release(source);
}

static size_t name_missed(struct stele_group_reader *reader, const char *const **out_group_ids)
{
    static const char *const missed[] = {"g10", "other", "g12"};
    (void)reader;
    *out_group_ids = missed;
    return STELE_ARRAY_LEN(missed);
}

static int count_final_groups(struct fake_source *fake, struct stele_source *source, enum stele_err err)
{
    const struct kafka_metadata_response_brokers broker = {.node_id = FAKE_SOURCE_BROKER};
    struct tally tally = {.reader = {.mem = &fake->world->mem.mem,
                                     .source = source,
                                     .pattern = "g.*",
                                     .brokers = &broker,
                                     .broker_count = 1,
                                     .checks_leaders = true,
                                     .requires_stable = true,
                                     .missed = name_missed,
                                     .batch = count_batch,
                                     .done = all_counted}};
    stele_group_reader_begin(&tally.reader);
    fake_source_pass(fake, 60000, &tally.is_done);
    assert_true(tally.is_done);
    assert_int_equal(tally.reader.error.err, err);
    stele_group_reader_deinit(&tally.reader);
    return tally.count;
}

static void test_a_group_that_no_broker_lists_is_read_or_is_an_error(void **state)
{
    struct fake_source *fake = *state;
    struct stele_source *source = acquire(fake, "seed:1", "", "old");
    fake->group_count = 3;
    assert_int_equal(count_final_groups(fake, source, STELE_OK), 5);
    fake->moves_groups = true;
    assert_int_equal(count_final_groups(fake, source, STELE_NOT_COORDINATOR), 5);
    fake->coordinator_error = STELE_COORDINATOR_NOT_AVAILABLE;
    assert_int_equal(count_final_groups(fake, source, STELE_COORDINATOR_NOT_AVAILABLE), 3);
    stele_source_release(source);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_brokers_are_found_through_any_bootstrap_address),
        TEST(test_a_wrong_source_gets_no_request),
        TEST(test_an_api_that_is_needed_later_is_missed_at_once),
        TEST(test_bad_responses_fail_the_call),
        TEST(test_a_long_poll_delays_nothing),
        TEST(test_a_throttle_time_extends_the_next_timeout),
        TEST(test_sasl_outlasts_its_session_and_follows_the_file),
        TEST(test_a_token_is_read_again_before_its_session_ends),
        TEST(test_a_file_is_used_only_for_its_addresses),
        cmocka_unit_test(test_the_node_ends_at_any_step_of_a_login),
        TEST(test_groups_are_read_in_batches_and_a_missing_right_shows),
        TEST(test_a_group_that_no_broker_lists_is_read_or_is_an_error),
    };
    return cmocka_run_group_tests_name("node_source", tests, NULL, NULL);
}
