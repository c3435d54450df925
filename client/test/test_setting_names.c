/* librdkafka's names and values, and the messages for unknown settings. */
#include "client/core/client_internal.h"
#include "client/test/peer.h"

#include <string.h>

#define SETTINGS(...) ((const struct stele_setting[]){__VA_ARGS__, {NULL, NULL}})

static struct peer peer;

static int set_up(void **state)
{
    (void)state;
    peer_init(&peer);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    peer_deinit(&peer);
    return 0;
}

/* A handle's setting replaces its client's, although the two have different names. */
static void test_translations(void **state)
{
    static const struct {
        const char *name, *value, *ours, *of_client, *expected;
    } cases[] = {
        {"auto.commit.enable", "false", "enable.auto.commit", "true", "false"},
        {"auto.offset.reset", "smallest", "auto.offset.reset", "none", "earliest"},
        {"auto.offset.reset", "beginning", "auto.offset.reset", "none", "earliest"},
        {"auto.offset.reset", "largest", "auto.offset.reset", "none", "latest"},
        {"auto.offset.reset", "end", "auto.offset.reset", "none", "latest"},
        {"auto.offset.reset", "error", "auto.offset.reset", "latest", "none"},
        {"compression.codec", "lz4", "compression.type", "gzip", "lz4"},
        {"compression.codec", "inherit", "compression.type", "gzip", "gzip"},
        {"compression.level", "12", "compression.gzip.level", "2", "9"},
        {"compression.level", "0", "compression.lz4.level", "2", "1"},
        {"compression.level", "7", "compression.zstd.level", "2", "7"},
        {"compression.level", "-1", "compression.zstd.level", "2", "3"},
        {"fetch.message.max.bytes", "7", "max.partition.fetch.bytes", "2", "7"},
        {"fetch.wait.max.ms", "7", "fetch.max.wait.ms", "2", "7"},
        {"max.in.flight", "7", "max.in.flight.requests.per.connection", "2", "7"},
        {"max.in.flight", "1000000", "max.in.flight.requests.per.connection", "2", "1000"},
        {"message.max.bytes", "7000", "max.request.size", "2", "7000"},
        {"message.send.max.retries", "7", "retries", "2", "7"},
        {"message.timeout.ms", "7s", "delivery.timeout.ms", "2", "7000"},
        {"message.timeout.ms", "0", "delivery.timeout.ms", "2", "2147483647"},
        {"queue.buffering.max.kbytes", "2147483647", "buffer.memory", "2000", "2199023254528"},
        {"queue.buffering.max.ms", "0.5", "linger.ms", "2", "1"},
        {"linger.ms", "7.0", "linger.ms", "2", "7"},
        {"linger.ms", "1.5s", "linger.ms", "2", "1500"},
        {"request.required.acks", "1", "acks", "0", "1"},
        {"socket.timeout.ms", "70", "request.timeout.ms", "2", "70"},
        {"topic.metadata.refresh.interval.ms", "-1", "metadata.max.age.ms", "2", "2147483647"},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        struct stele_client *client = peer_client(&peer, SETTINGS({cases[i].ours, cases[i].of_client}));
        struct stele_settings *set = NULL;
        assert_ok(stele_client__settings(client, SETTINGS({cases[i].name, cases[i].value}), &set, NULL));
        assert_string_equal(stele_settings_text(set, cases[i].ours), cases[i].expected);
        stele_settings_free(set);
        stele_client_free(client);
    }
}

static void test_refusals(void **state)
{
    static const char *const cases[][3] = {
        {"mesage.timeout.ms", "1", "no client setting 'mesage.timeout.ms'; the nearest is 'message.timeout.ms'"},
        {"bootstrap.server", "a:1", "the nearest is 'bootstrap.servers'"},
        {"socket.keepalive.enable", "true", "'socket.keepalive.enable'; `stele -X list`"},
        {"transactional.id", "a", "stele_transactor_new"},
        {"request.required.acks", "2", "request.required.acks stands for acks=2: the value must be one of"},
        {"queue.buffering.max.kbytes", "1MiB", "a number of KiB"},
        {"queue.buffering.max.kbytes", "99999999999999999999", "a number of KiB"},
        {"compression.level", "13", "between -1 and 12"},
        {"linger.ms", "0.5.1", "linger.ms=0.5.1"},
        {"bootstrap.servers", "other:1", "differs from the client's"},
    };
    (void)state;
    struct stele_client *client = peer_client(&peer, NULL);
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        struct stele_result result;
        assert_null(stele_consumer_new(client, "t", SETTINGS({cases[i][0], cases[i][1]}), &result));
        assert_int_equal(result.code, STELE_ERR_INVALID_CONFIG);
        if (strstr(result.text, cases[i][2]) == NULL)
            fail_msg("%s", result.text);
    }
    stele_client_free(client);
}

static void test_bootstrap_servers(void **state)
{
    static const char *const arguments[] = {NULL, "", "a:1,b:2"};
    const struct stele_setting *settings =
        SETTINGS({"bootstrap.servers", "old:1"}, {"metadata.broker.list", "PLAINTEXT://a:1,b:2"});
    struct stele_client *client = NULL;
    struct stele_error error;
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(arguments); i++) {
        struct stele_settings *set = NULL;
        assert_ok(stele_client__new(&peer.driver, arguments[i], settings, &client, &error));
        assert_string_equal(client->bootstrap, "a:1,b:2");
        assert_ok(stele_client__settings(client, settings, &set, &error));
        stele_settings_free(set);
        stele_client_free(client);
    }
    assert_int_equal(stele_client__new(&peer.driver, "c:3", settings, &client, &error), STELE_INVALID_CONFIG);
    assert_int_equal(stele_client__new(&peer.driver, NULL, NULL, &client, &error), STELE_INVALID_ARGUMENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_translations, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_refusals, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_bootstrap_servers, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
