/* Query strings and Host headers. */
#include "base/test/support.h"
#include "console/host_check.h"
#include "console/query.h"

#include <stdio.h>
#include <string.h>

static enum stele_err read_query(const char *text, struct stele_console_query *query, struct stele_error *error)
{
    return stele_console_query_read(text, strlen(text), query, error);
}

static void test_a_query_is_decoded(void **state)
{
    struct stele_console_query query;
    struct stele_error error;
    (void)state;
    assert_ok(
        read_query("topic=a.b_C-1&&group=%3cb%3E+%26%3D%C3%A4=&partition=2147483647&limit=&offset=9223372036854775807&",
                   &query, &error));
    assert_string_equal(query.topic, "a.b_C-1");
    assert_string_equal(query.group, "<b> &=\xc3\xa4=");
    assert_string_equal(query.filter, "");
    assert_int_equal(query.partition, INT32_MAX);
    assert_int_equal(query.offset, INT64_MAX);
    assert_int_equal(query.limit, -1);
    assert_int_equal(query.time, -1);
    assert_ok(stele_console_query_read(NULL, 0, &query, &error));
    assert_string_equal(query.topic, "");
}

static void test_a_bad_query_names_its_fault(void **state)
{
    static const char *const rows[][2] = {
        {"topic", "NAME=VALUE"},
        {"topik=a", "unknown parameter 'topik'"},
        {"first=1&first=1", "first is given twice"},
        {"group=%", "group must be"},
        {"group=%4", "group must be"},
        {"group=%4g", "group must be"},
        {"group=a%00b", "zero byte"},
        {"topic=a%22", "a topic name"},
        {"limit=0", "from 1 to 200"},
        {"limit=201", "from 1 to 200"},
        {"share=0", "from 1 to 200"},
        {"offset=-1", "whole number"},
        {"offset=1e3", "whole number"},
        {"offset=9223372036854775808", "whole number"},
        {"partition=2147483648", "to 2147483647"},
        {"ranges=0", "ranges must be"},
        {"ranges=0:1", "ranges must be"},
        {"ranges=0:1-1", "ranges must be"},
        {"ranges=0:1-2,", "ranges must be"},
        {"ranges=0:1-2,0:3-4", "ranges must be"},
        {"ranges=2147483648:1-2", "ranges must be"},
    };
    struct stele_console_query query;
    struct stele_error error;
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        assert_int_equal(read_query(rows[i][0], &query, &error), STELE_INVALID_ARGUMENT);
        if (strstr(error.text, rows[i][1]) == NULL)
            fail_msg("'%s' gives '%s'", rows[i][0], error.text);
    }
}

static void test_the_longest_group_id_fits(void **state)
{
    struct stele_console_query query;
    struct stele_error error;
    char text[300];
    (void)state;
    (void)snprintf(text, sizeof(text), "group=%0255d", 0);
    assert_ok(read_query(text, &query, &error));
    assert_int_equal(strlen(query.group), 255);
    (void)snprintf(text, sizeof(text), "group=%0256d", 0);
    assert_int_equal(read_query(text, &query, &error), STELE_INVALID_ARGUMENT);
}

static void test_a_search_step_has_at_most_32_ranges(void **state)
{
    struct stele_console_query query;
    struct stele_error error;
    char text[2048] = "ranges=2147483647%3A7-9223372036854775807";
    (void)state;
    for (int i = 1; i <= STELE_CONSOLE_RANGES_MAX; i++) {
        assert_ok(read_query(text, &query, &error));
        assert_int_equal(query.range_count, i);
        assert_true(query.ranges[0].partition == INT32_MAX && query.ranges[0].start == 7);
        assert_true(query.ranges[i - 1].end == INT64_MAX);
        (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), ",%d:9223372036854775806-9223372036854775807",
                       i);
    }
    assert_int_equal(read_query(text, &query, &error), STELE_INVALID_ARGUMENT);
}

static void test_only_addresses_and_listed_names_are_hosts(void **state)
{
    static const char names[] = ",node1, Stele.Example ";
    static const char *const allowed[] = {"localhost", "LocalHost:7871",   "127.0.0.1:1", "192.0.2.7",
                                          "[::1]",     "[2001:db8::1]:80", "node1:7837",  "stele.example"};
    static const char *const refused[] = {"",
                                          ":80",
                                          "node",
                                          "node12",
                                          "localhost.example",
                                          "127.0.0.1.example:80",
                                          "a.stele.example",
                                          "localhost:x",
                                          "[example]",
                                          "[]",
                                          "node1, Stele.Example",
                                          "localhost:1:2"};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(allowed); i++) {
        if (!stele_console_host_is_allowed(allowed[i], strlen(allowed[i]), names))
            fail_msg("'%s' is refused", allowed[i]);
    }
    for (size_t i = 0; i < STELE_ARRAY_LEN(refused); i++) {
        if (stele_console_host_is_allowed(refused[i], strlen(refused[i]), names))
            fail_msg("'%s' is allowed", refused[i]);
    }
    assert_false(stele_console_host_is_allowed(NULL, 0, names));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_query_is_decoded), cmocka_unit_test(test_a_bad_query_names_its_fault),
        cmocka_unit_test(test_the_longest_group_id_fits), cmocka_unit_test(test_a_search_step_has_at_most_32_ranges),
        cmocka_unit_test(test_only_addresses_and_listed_names_are_hosts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
