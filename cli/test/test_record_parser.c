/* The round trip with `consume -o json` is in cluster-tests/process/test_records.py. */
#include "base/test/support.h"
#include "cli/records/record_parser.h"

#include <string.h>

static struct stele_record_parser parser;

static bool parse(const char *text, size_t bytes)
{
    static char line[512];
    memcpy(line, text, bytes);
    return stele_record_parser_read(&parser, line, bytes);
}

static void expect_bytes(const void *field, int32_t bytes, const char *wanted, int32_t wanted_bytes)
{
    assert_non_null(field);
    assert_int_equal(bytes, wanted_bytes);
    assert_memory_equal(field, wanted, (size_t)bytes);
}

static const char full[] =
    " {\"headers\" : [{\"key\":\"h\\u0000\",\"value\":null}, {\"value_base64\":\"\",\"key_base64\":\"/w\"}],"
    "\"timestamp\":-9223372036854775808,\"partition\":2147483647.00,\"key_base64\":\"AP8+/w==\",\t"
    "\"value\":\"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u00E4\\ud83d\\ude00\xc3\xa4\"}";

static void test_fields(void **state)
{
    (void)state;
    assert_true(parse(full, sizeof(full) - 1));
    assert_true(parser.has_timestamp && parser.record.timestamp == INT64_MIN);
    assert_int_equal(parser.partition, INT32_MAX);
    expect_bytes(parser.record.key, parser.record.key_bytes, "\0\xff>\xff", 4);
    expect_bytes(parser.record.value, parser.record.value_bytes, "\"\\/\b\f\n\r\t\xc3\xa4\xf0\x9f\x98\x80\xc3\xa4", 16);
    const struct stele_header_in *headers = parser.record.headers;
    assert_int_equal(parser.record.header_count, 2);
    expect_bytes(headers[0].key, headers[0].key_bytes, "h\0", 2);
    assert_null(headers[0].value);
    expect_bytes(headers[1].key, headers[1].key_bytes, "\xff", 1);
    expect_bytes(headers[1].value, headers[1].value_bytes, "", 0);

    assert_true(parse("{\"value\":null}", 14)); /* nothing is left of the line before */
    assert_true(parser.record.key == NULL && parser.record.value == NULL && parser.record.header_count == 0);
    assert_true(!parser.has_timestamp && parser.partition == -1);
}

static void test_kcat_envelope(void **state)
{
    static const char *const lines[] = {
        "{\"topic\":\"t\",\"partition\":2,\"offset\":7,\"tstype\":\"create\",\"ts\":1798290000000,\"broker\":1,"
        "\"headers\":[\"h\",\"1\",\"h\",null],\"key\":null,\"payload\":\"\\u0000\xff\xc3\"}",
        "{\"partition\":2,\"ts\":1798290000000,\"broker\":-1,\"headers\":{\"h\":[\"1\",null]},\"payload\":"
        "\"\\u0000\xff\xc3\"}",
        "{\"partition\":2,\"ts\":1798290000000,\"broker\":1,\"headers\":{\"h\":1,\"h\":null},\"payload\":"
        "\"\\u0000\xff\xc3\"}"};
    static const char timeless[] = "{\"tstype\":\"unknown\",\"ts\":0,\"payload\":null}";
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(lines); i++) {
        assert_true(parse(lines[i], strlen(lines[i])));
        assert_true(parser.has_timestamp && parser.record.timestamp == 1798290000000 && parser.partition == 2);
        expect_bytes(parser.record.value, parser.record.value_bytes, "\0\xff\xc3", 3);
        assert_int_equal(parser.record.header_count, 2);
        expect_bytes(parser.record.headers[0].value, parser.record.headers[0].value_bytes, "1", 1);
        expect_bytes(parser.record.headers[1].key, parser.record.headers[1].key_bytes, "h", 1);
        assert_true(parser.record.headers[1].value == NULL && parser.record.key == NULL);
        for (size_t bytes = 0; bytes < strlen(lines[i]); bytes++)
            assert_false(parse(lines[i], bytes));
    }
    assert_true(parse(timeless, strlen(timeless)));
    assert_false(parser.has_timestamp);
}

static void test_json_is_stored_as_it_is_written(void **state)
{
#define NESTED "{\"id\":9007199254740993, \"s\":\"}\\\"\\u0000\",\"a\":[1.50,{}]}"
    static const char line[] = "{\"key\": 42,\"value\":" NESTED "}";
    (void)state;
    assert_true(parse(line, strlen(line)));
    expect_bytes(parser.record.key, parser.record.key_bytes, "42", 2);
    expect_bytes(parser.record.value, parser.record.value_bytes, NESTED, (int32_t)strlen(NESTED));
    for (size_t bytes = 0; bytes < strlen(line); bytes++)
        assert_false(parse(line, bytes));
}

static void test_truncated_lines_are_refused(void **state)
{
    (void)state;
    for (size_t bytes = 0; bytes < sizeof(full) - 1; bytes++)
        assert_false(parse(full, bytes));
}

static void test_refusals(void **state)
{
    static const char *const cases[][2] = {
        {"text", "column 1: want one JSON object"},
        {"[{\"value\":\"v\"}]", "converts a list"},
        {"{", "must be on one line"},
        {"{\"key\":\"k\"}", "\"value\" is missing"},
        {"{\"vaule\":\"v\"}", "column 2: unknown member \"vaule\""},
        {"{\"value\":\"v\",\"index\":0}", "unknown member"},
        {"{\"value\":\"v\",\"value_bytes\":9}", "unknown member"},
        {"{\"value\":\"v\",\"topic_base64\":\"\"}", "unknown member"},
        {"{\"value\":\"v\",\"value_base64\":\"\"}", "\"value\" is given twice"},
        {"{\"value_base64\":{}}", "must be a string or null"},
        {"{\"value\":{\"a\":}}", "not valid JSON"},
        {"{\"value\":{\"a\":1,", "not valid JSON"},
        {"{\"value\":\"a\",\"payload\":\"b\"}", "given twice"},
        {"{\"payload\":{},\"value_schema_id\":1}", "without -s"},
        {"{\"broker\":1,\"payload\":\"b\",\"note\":1}", "\"note\" in kcat's output; remove it"},
        {"{\"schema\":null,\"payload\":\"b\"}", "unknown member"},
        {"{\"value\":\"v\",}", "a name in double quotes"},
        {"{\"value\":\"v\"}{", "text follows"},
        {"{\"value\":\"\t\"}", "must be escaped"},
        {"{\"value\":\"\xe4\"}", "not UTF-8"},
        {"{\"value\":\"\\x41\"}", "invalid escape"},
        {"{\"value\":\"\\u00\x10\x10\"}", "invalid escape"},
        {"{\"value\":\"\\ud83dx\"}", "unpaired surrogate"},
        {"{\"value\":\"\\ude00\"}", "unpaired surrogate"},
        {"{\"value_base64\":\"a\"}", "not valid base64"},
        {"{\"value_base64\":\"a===\"}", "not valid base64"},
        {"{\"value_base64\":\"a_8=\"}", "not valid base64"},
        {"{\"value\":null,\"timestamp\":9223372036854775808}", "whole 64-bit number"},
        {"{\"value\":null,\"timestamp\":1.01}", "whole 64-bit number"},
        {"{\"value\":null,\"timestamp\":1.7e12}", "whole 64-bit number"},
        {"{\"value\":null,\"timestamp\":\"2024\"}", "milliseconds since 1970"},
        {"{\"value\":null,\"partition\":4294967296}", "from 0 to"},
        {"{\"value\":null,\"headers\":[\"a\"]}", "names and values in turn"},
        {"{\"value\":null,\"headers\":[{\"key\":null,\"value\":\"\"}]}", "not null"},
        {"{\"value\":null,\"headers\":[{\"headers\":[]}]}", "a header has key and value"},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        if (parse(cases[i][0], strlen(cases[i][0])) || strstr(parser.error, cases[i][1]) == NULL)
            fail_msg("%s gives: %s", cases[i][0], parser.error);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_fields), cmocka_unit_test(test_kcat_envelope),
                                       cmocka_unit_test(test_json_is_stored_as_it_is_written),
                                       cmocka_unit_test(test_truncated_lines_are_refused),
                                       cmocka_unit_test(test_refusals)};
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    stele_record_parser_deinit(&parser);
    return failed;
}
