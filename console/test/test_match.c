/* The text and the JSON field of a search. */
#include "base/test/support.h"
#include "console/fold_tables.h"
#include "console/record_match.h"
#include "proto/record_batch.h"

#include <stdio.h>
#include <string.h>

struct row {
    const char *condition, *value;
    bool matches;
};

static bool contains(const void *bytes, size_t count, const char *text)
{
    struct stele_console_text wanted;
    stele_console_text_init(&wanted, text);
    return stele_console_contains(bytes, count, &wanted);
}

static bool has_field(const void *bytes, size_t count, const char *text)
{
    struct stele_json_field field;
    stele_json_field_init(&field, text);
    return stele_json_field_matches(&field, bytes, count);
}

static void check_rows(const struct row *rows, size_t count, bool (*matches)(const void *, size_t, const char *))
{
    for (size_t i = 0; i < count; i++) {
        if (matches(rows[i].value, strlen(rows[i].value), rows[i].condition) != rows[i].matches)
            fail_msg("'%s' in '%s' should give %d", rows[i].condition, rows[i].value, rows[i].matches);
    }
}

static void test_text_is_found_as_a_person_reads_it(void **state)
{
    static const struct row rows[] = {
        {"Zürich", "{\"city\": \"Z\\u00fcrich\"}", true},
        {"zürich", "Z\\u00DCRICH", true},
        {"Z\\u00fcrich", "Z\\u00fcrich", true},
        {"u00fc", "Z\\u00fcrich", true},
        {"Zurich", "Zürich", false},
        {"MÜNCHEN", "München", true},
        {"münchen", "MU\xcc\x88NCHEN", true},
        {"mu\xcc\x88n", "MÜNCHEN", true},
        {"STRASSE", "Straße", true},
        {"οδός", "ΟΔΌΣ", true},
        {"москва", "\\u041c\\u041e\\u0421\\u041a\\u0412\\u0410", true},
        {"istanbul", "İSTANBUL", true},
        {"東京", "\\u6771\\u4eac", true},
        {"😀", "\\ud83d\\ude00", true},
        {"😀", "\\ud83d\\u0041", false},
        {"ü", "\\\\u00fc", false},
        {"ü", "\\u00f", false},
        {"a/b", "a\\/b", true},
        {"say \"hi\"", "\"say \\\"hi\\\"\"", true},
        {"ü \\\"hi\\\"", "\"\\u00fc \\\"hi\\\"\"", true},
        {"C:\\new", "\"C:\\\\new\"", true},
        {"C:\\new", "c:\\NEW", true},
        {"\\u001b[0m", "\x1b[0m", true},
        {"\"status\":\"NEW\"", "{\"status\": \"NEW\"}", true},
        {"\"status\": \"NEW\", \"n\": 1", "{\"status\":\"NEW\",\"n\":1}", true},
        {"\"a\":{\"b\":1}", "{\n  \"a\" : {\n    \"b\" : 1\n  }\n}", true},
        {"\"city\":\"New York\"", "{\"city\":\"NewYork\"}", false},
        {"a, b", "a,b", false},
        {"\x84X", "\xc3\x84x", true},
        {"ü", "\xff\xc3\xc3\x9c\xc3", true},
        {"@[`{", "1@[`{12345678", true},
        {"`{", "1@[123456789", false},
        {"az", "1234AZ123456789", true},
    };
    (void)state;
    check_rows(rows, STELE_ARRAY_LEN(rows), contains);
    assert_false(contains(NULL, 0, "a"));
}

static void test_text_is_found_at_every_position(void **state)
{
    static const char *const spellings[] = {"\"Te\":Ä", "\"te\":\\u00c4", "\"TE\" : A\xcc\x88"};
    static char bytes[8300];
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(spellings); i++) {
        const size_t count = strlen(spellings[i]);
        for (size_t at = 0; at + count <= sizeof(bytes); at += at % 4096 < 4040 ? 101 : 1) {
            memset(bytes, 0, sizeof(bytes));
            memcpy(bytes + at, spellings[i], count);
            assert_true(contains(bytes, at + count, "\"tE\":ä"));
            assert_true(contains(bytes, sizeof(bytes), "\"tE\":ä"));
            assert_false(contains(bytes, at + count - 1, "\"tE\":ä"));
            assert_false(contains(bytes, sizeof(bytes), "\"tE\":a"));
        }
    }
}

static void test_the_longest_condition_fits(void **state)
{
    (void)state;
    assert_true(stele_case_fold_count > 1000);
    for (size_t i = 0; i < stele_case_fold_count; i++) {
        const uint32_t point = stele_case_folds[i].point;
        const size_t bytes = point < 0x800 ? 2 : point < 0x10000 ? 3 : 4;
        assert_true(strlen(stele_case_folds[i].folded) <= 3 * bytes);
    }
    assert_true(3 * STELE_CONSOLE_TEXT_BYTES + sizeof(stele_case_folds[0].folded) <= STELE_FOLDED_BYTES);
}

static void test_a_field_is_found_by_its_path(void **state)
{
    static const char order[] =
        "{\"id\": 9007199254740993, \"note\": \"\\\"status\\\": \\\"OLD\\\" {[\", \"to\": "
        "{\"city\": \"Z\\u00fcrich\", \"zip\": null}, \"status\" : \"NEW\", \"a.b\": true, "
        "\"items\": [{\"sku\": \"x\"}, {\"sku\": \"y=z\"}], \"tags\": [[1], \"t\"], \"e\": \"\"}";
    static const struct row rows[] = {
        {"status=NEW", order, true},
        {" Status = \"new\" ", order, true},
        {"status=NE", order, false},
        {"status=OLD", order, false},
        {"stat", order, false},
        {"to", order, true},
        {"to=city", order, false},
        {"to.city=ZÜRICH", order, true},
        {"city=Zürich", order, false},
        {"to.status", order, false},
        {"to.zip=null", order, true},
        {"id=9007199254740993", order, true},
        {"id=9007199254740992", order, false},
        {"a.b=true", order, true},
        {"items.sku=y=z", order, true},
        {"items=x", order, false},
        {"tags=1", order, true},
        {"tags=t", order, true},
        {"e=", order, true},
        {"status=", order, false},
        {"$.to.city=Zürich", order, true},
        {" .status=NEW", order, true},
        {"$schema", "{\"$schema\":1}", true},
        {"\".a\"=1", "{\".a\":1}", true},
        {"items[0].sku=x", order, true},
        {"items[1].sku=x", order, false},
        {"items[1].sku=y=z", order, true},
        {"$.items[*].sku=y=z", order, true},
        {".items[].sku=x", order, true},
        {"items[1]", order, true},
        {"items[2]", order, false},
        {"items[18446744073709551616]", order, false},
        {"items[0", order, false},
        {"to[0]", order, false},
        {"tags[0][0]=1", order, true},
        {"tags[1]=t", order, true},
        {"tags[0]=t", order, false},
        {"a[0]", "{\"a\":[]}", false},
        {"a[0]=1", "{\"a[0]\":1}", true},
        {"$[1].a=1", "[{\"a\":2,\"b\":3},{\"a\":1}]", true},
        {"a=10", "{\"a\":10.0}", true},
        {"a=1.50", "{\"a\":1.5}", true},
        {"a=1", "{\"a\":10}", false},
        {"a=1", "{\"a\":10.0}", false},
        {"a=1.5e1", "{\"a\":1.5e10}", false},
        {"a=1.1", "{\"a\":\"1.10\"}", false},
        {"a=1", " [{\"a\":2},{\"a\":1}]", true},
        {"a=1", "\xef\xbb\xbf{\"a\":1}", true},
        {"größe=1", "{\"Gr\\u00f6\\u00dfe\":1}", true},
        {"a=1", "text {\"a\":1}", false},
        {"a=1", "{} {\"a\":1}", false},
        {"a=b", "{\"a\":\"b", false},
        {"a=b", "{\"a\":\"b\\", false},
    };
    static const char framed[] = "\0\0\0\0\7{\"a\":1}";
    (void)state;
    check_rows(rows, STELE_ARRAY_LEN(rows), has_field);
    assert_true(has_field(framed, sizeof(framed) - 1, "a=1"));
    assert_false(has_field(NULL, 0, "a"));
}

static void test_a_field_is_found_after_deep_nesting(void **state)
{
    enum { DEPTH = 10000 };
    static char opening[DEPTH + 1], closing[DEPTH + 1], text[2 * DEPTH + 32];
    (void)state;
    memset(opening, '[', DEPTH);
    memset(closing, ']', DEPTH);
    (void)snprintf(text, sizeof(text), "{\"a\":%s1%s,\"b\":2}", opening, closing);
    assert_true(has_field(text, strlen(text), "b=2"));
    assert_false(has_field(text, strlen(text), "a=1"));
}

static void test_an_integer_is_found_by_its_number(void **state)
{
    (void)state;
    assert_true(stele_console_is_integer("\0\0\1\x2c", 4, "300"));
    assert_true(stele_console_is_integer("\0\x20\0\0\0\0\0\1", 8, "9007199254740993"));
    assert_true(stele_console_is_integer("\xff\xff\xff\xfe", 4, "-2"));
    assert_false(stele_console_is_integer("\0\0\1\x2c", 4, "300x"));
    assert_false(stele_console_is_integer("\0\0\0\0", 4, ""));
    assert_false(stele_console_is_integer("\0\0\1", 3, "1"));
    assert_false(stele_console_is_integer("abcd", 4, "1633837924"));
}

static enum stele_console_match match(struct stele_console_query query, const char *key, size_t key_bytes,
                                      const char *value, size_t value_bytes)
{
    struct stele_console_matcher matcher;
    query.time = query.until = -1;
    stele_console_matcher_init(&matcher, &query);
    return stele_console_record_matches(&matcher, &(struct stele_record_view){.internal = &(struct stele_record){0},
                                                                              .key = key,
                                                                              .key_bytes = key_bytes,
                                                                              .value = value,
                                                                              .value_bytes = value_bytes});
}

#define EXPECT(outcome, key, value, ...)                                                                               \
    assert_int_equal(match((struct stele_console_query){__VA_ARGS__}, key, sizeof(key) - 1, value, sizeof(value) - 1), \
                     STELE_MATCH_##outcome)

static void test_what_a_page_shows_of_binary_data_is_found(void **state)
{
    (void)state;
    EXPECT(YES, "",
           "\x08\xe7\xf8\x36\x12\x08"
           "checkout",
           .text = "1: 900199 2: \"check");
    EXPECT(YES, "", "\0\0\0\0\7\0\x12\x03\x08\x96\x01", .text = "2 { 1: 150 }");
    EXPECT(YES, "", "\0\0\0\0\7\0\x12\x03\x08\x96\x01", .text = "schema 7");
    EXPECT(YES, "", "\x19\0\0\0\0\0\xc0\x45\x40", .text = "3: 43.5 (or int64 4631318898052956160)");
    EXPECT(YES, "\0\x0d\xbc\x67", "", .text = "0019");
    EXPECT(YES, "", "\xfe\x01\xab", .text = "01 AB");
    EXPECT(NO, "", "AB", .text = "41 42");
}

static void test_a_record_that_needs_a_schema_is_not_ruled_out(void **state)
{
    (void)state;
    EXPECT(UNDECODED, "",
           "\0\0\0\0\7\xce\xf1\x6d\x06"
           "EUR",
           .text = "900199");                          /* Avro */
    EXPECT(UNDECODED, "", "\x08\x02", .text = "PAID"); /* an enum */
    EXPECT(UNDECODED, "", "\x08\x02", .field = "status");
    EXPECT(UNDECODED,
           "\0\0\0\0\7\x06"
           "ada",
           "tea", .key = "ada", .text = "tea");
    EXPECT(NO, "bob", "\x08\x02", .key = "ada", .text = "PAID");
    EXPECT(NO, "\x08\x02", "{}", .field = "status");
    EXPECT(NO, "\0\0\0\1", "\0\0\0\0\7{\"a\":1}", .text = "PAID");
    EXPECT(NO, "\n{\"a\":1}\n",
           "8=FIX.4.4\x01"
           "9=12\x01",
           .text = "PAID");
    EXPECT(YES, "\x08\x02", "\xff", .text = "");
}

static void test_fields_beyond_the_limit_count_as_undecoded(void **state)
{
    static char value[200000];
    (void)state;
    memset(value, 8, sizeof(value)); /* field 1, again and again */
    value[1] = 77;
    value[sizeof(value) - 1] = 99;
    assert_int_equal(match((struct stele_console_query){.text = "77"}, NULL, 0, value, sizeof(value)), STELE_MATCH_YES);
    assert_int_equal(match((struct stele_console_query){.text = "99"}, NULL, 0, value, sizeof(value)),
                     STELE_MATCH_UNDECODED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_text_is_found_as_a_person_reads_it),
                                       cmocka_unit_test(test_text_is_found_at_every_position),
                                       cmocka_unit_test(test_the_longest_condition_fits),
                                       cmocka_unit_test(test_an_integer_is_found_by_its_number),
                                       cmocka_unit_test(test_what_a_page_shows_of_binary_data_is_found),
                                       cmocka_unit_test(test_a_record_that_needs_a_schema_is_not_ruled_out),
                                       cmocka_unit_test(test_fields_beyond_the_limit_count_as_undecoded),
                                       cmocka_unit_test(test_a_field_is_found_by_its_path),
                                       cmocka_unit_test(test_a_field_is_found_after_deep_nesting)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
