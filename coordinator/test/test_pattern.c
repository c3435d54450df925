/* Subscription patterns. The results in the tables are those of RE2/J 1.8, unless noted. */
#include "base/test/support.h"
#include "coordinator/patterns/pattern.h"
#include "coordinator/patterns/pcre_pattern.h"

#include <stdio.h>
#include <string.h>

static struct stele_test_mem memory;

static int setup(void **state)
{
    (void)state;
    stele_test_mem_init(&memory);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    stele_test_mem_check_empty(&memory);
    return 0;
}

static void expect(const char *text, const char *matched, const char *unmatched)
{
    struct stele_pattern *pattern;
    struct stele_error error = {0};
    bool is_match, is_other_match;
    if (stele_pattern_new(&memory.mem, text, &pattern, &error) != STELE_OK)
        fail_msg("%.100s: %s", text, error.text);
    assert_ok(stele_pattern_match(pattern, matched, &is_match, NULL));
    assert_ok(stele_pattern_match(pattern, unmatched, &is_other_match, NULL));
    if (!is_match || is_other_match)
        fail_msg("%.100s is wrong about %s", text, is_match ? unmatched : matched);
    stele_pattern_free(pattern);
}

static void test_the_syntax_is_that_of_re2(void **state)
{
    (void)state;
    static const char *const rows[][3] = {
        {"[\\w-.]+", "a-b.c_d", ""},
        {"[\\d-_]+", "1-_", "A"},
        {"[[:alpha:]-.]+", "a-.", "1"},
        {"[\\pN-z]+", "1-z", "y"},
        {"[:alpha:]+", "ha", "b"},
        {"[[.a.]]?", "a", "b"},
        {"[]a]", "a", "b"},
        {"[^]a]", "b", "a"},
        {"[a-]", "-", "b"},
        {"[[:^digit:]]", "a", "1"},
        {"[^\\W\\d]", "_", "1"},
        {"a\\x{10FFFF}?", "a", "aa"},
        {"a\xc3\xa9?", "a", "aa"},
        {"[a-\\x{4e00}]+", "az", "A"},
        {"\\141\\x62\\x{63}\\.\\_", "abc._", "abcd_"},
        {"\\Qa.b\\E+", "a.bb", "a-b"},
        {"\\Qa.", "a.", "ab"},
        {"\\p{Lu}\\p{^Lu}\\PL\\p{Latin}\\p{Pd}", "Aa1z-", "AA1z-"},
        {"\\p{Greek}|\\p{Common}\\p{Any}", "_a", "aa"},
        {"(?i)\\p{Lu}[^a]\\x{212a}", "abK", "aAk"},
        {"a(?i)b|c", "C", "Ab"},
        {"(?i:a)b(?i)c(?-i)d", "AbCd", "AbCD"},
        {"(?P<1st>a)(?<a_name_that_is_longer_than_thirty_two_bytes>b)", "ab", "a"},
        {"(?)(?smU)a*?b??", "aab", "abb"},
        {"^*a$+\\b?", "a", "b"},
        {"(^a)|(^b\\z)|c^d", "b", "cd"},
        {"a\\b.\\Bc|\\Aa\\b-", "a-", "a-c"},
        {"a{2}b{1,}c{0,2}d{0}", "aabbcc", "aabccc"},
        {"a{01}|b", "b", "a"},
        {"(a|b|)(|c)*()+", "cc", "ab"},
        {"((ab){1,40}){1,35}", "ababab", "aba"},
        {"(.*a*){90}b", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"},
        {"((((((((((((((((((((a))))))))))))))))))))", "a", "b"},
    };
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++)
        expect(rows[i][0], rows[i][1], rows[i][2]);
}

/* Group ids and transactional ids are any text. These results follow from RE2's documented syntax. */
static void test_names_are_matched_by_code_point(void **state)
{
    (void)state;
    static const char *const rows[][3] = {
        {".*", "abrechnung-münchen 结算 😀", "a\nb"},
        {"m.nchen", "münchen", "müünchen"},
        {"münchen|结算", "结算", "mänchen"},
        {"ü+", "üü", "ü\xbc"},
        {"[^a]{2}", "😀\n", "😀"},
        {"[^ü]", "ä", "ü"},
        {"[aü]", "ü", "ä"},
        {"[à-ÿ\\x{4e00}-\\x{9fff}]+", "é结", "É"},
        {"\\xfc\\x{1F600}", "ü😀", "u😀"},
        {"\\Qü.(\\E", "ü.(", "üx("},
        {"(?i)\\QÜ\\E[à-ÿ]σ", "üÉς", "uÉς"},
        {"(?i)k[^s]", "\u212ax", "k\u017f"},
        {"\\pL+\\p{Han}\\p{Zs}\\p{Sm}", "ü结 +", "üü +"},
        {"[^\\p{Lu}\\d]\\P{Greek}", "üü", "Üü"},
        {"(?i)\\p{Lu}", "ü", "结"},
        {"\\W\\D\\S", "üüü", "üü\t"},
        {"\\s[[:space:]][[:cntrl:]][[:blank:]]", "\n\v\1\t", "\v\v\1\t"},
        {"[[:^ascii:]]", "ü", "\1"},
        {"(?s:.).", "\na", "\n\n"},
        {"(?m)a$\\n^b|a\\z\\nc", "a\nb", "a\nc"},
        {"a\\x{fffd}.", "a\xff\xe4\xb8", "a\xff"},
        {"(?!x).ü?", "é", "éé"}, /* outside RE2's syntax, like the next */
        {"(?!x)..", "\xff\n", "é"},
    };
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++)
        expect(rows[i][0], rows[i][1], rows[i][2]);
}

static void test_each_item_tells_whether_it_matched(void **state)
{
    (void)state;
    const char *text = "(?i)a|(b|c)+|[|]|\\Q|\\E|b.*|";
    const char *const rows[][2] = {{"A", "100000"}, {"Bc", "010010"}, {"|", "001100"}, {"", "000001"}};
    struct stele_pattern *pattern;
    assert_ok(stele_pattern_new(&memory.mem, text, &pattern, NULL));
    assert_int_equal(stele_pattern_item_count(pattern), 6);
    assert_int_equal(stele_pattern_item_end(pattern, text, 1), strlen("(?i)a|(b|c)+"));
    assert_int_equal(stele_pattern_item_end(pattern, text, 5), strlen(text));
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        bool is_match = false;
        assert_ok(stele_pattern_match(pattern, rows[i][0], &is_match, NULL));
        assert_true(is_match);
        for (size_t k = 0; k < 6; k++)
            assert_int_equal(stele_pattern_item_matched(pattern, k), rows[i][1][k] == '1');
    }
    stele_pattern_free(pattern);
}

static void test_unicode_lookups_count_as_steps(void **state)
{
    (void)state;
    static char text[STELE_PATTERN_BYTES_MAX] = "(?i)[";
    struct stele_pattern *pattern;
    bool is_match = true;
    for (size_t i = 0, at = strlen(text); i < 1000; i++)
        at += (size_t)snprintf(text + at, sizeof text - at, "\\x{1000}-\\x{10ffff}%s", i < 999 ? "" : "]");
    assert_ok(stele_pattern_new(&memory.mem, text, &pattern, NULL));
    stele_pattern_limit(pattern, 100000);
    stele_test_mem_fail(&memory, 1, false); /* a lookup would allocate */
    assert_ok(stele_pattern_match(pattern, "ü", &is_match, NULL));
    assert_true(!is_match && stele_pattern_steps(pattern) > 100000);
    stele_pattern_limit(pattern, 0);
    assert_int_equal(stele_pattern_match(pattern, "ü", &is_match, NULL), STELE_NO_MEMORY);
    stele_pattern_free(pattern);
}

/* RE2/J refuses these. */
static void test_patterns_of_release_0_4_still_work(void **state)
{
    (void)state;
    expect("(?!internal-).*", "orders", "internal-orders");
    expect("(?x) a b", "ab", "a");
    expect("a{1,2000}\\Z", "aaa", "b");
}

static void test_a_refusal_names_the_problem(void **state)
{
    (void)state;
    static char nested[STELE_REGEX_NESTING_MAX + 2], moved[STELE_PATTERN_BYTES_MAX] = "(a{1000}){50}";
    memset(nested, '(', sizeof nested - 1);
    for (size_t at = strlen(moved); at + 5 < sizeof moved; at += 4)
        memcpy(moved + at, "(?)?", 5);
    const char *const rows[][2] = {
        {"(a", "missing closing parenthesis at offset 2"},
        {"a)", "unmatched"},
        {"[a", "bracket"},
        {"[a-", "bracket"},
        {"[z-a]", "range"},
        {"*a", "repetition"},
        {"a{3,2}", "repeat count"},
        {"a\\", "backslash"},
        {"\\y", "escape"},
        {"\\x{110000}", "escape"},
        {"(a)\\1", "backreference"},
        {"\\p{Nothing}", "Unicode"},
        {"\\p", "Unicode"},
        {"[[:nothing:]]", "POSIX"},
        {"(?y)", "flag"},
        {"(?P<>a)", "name"},
        {"((a{1000}){1000}){1000}", "too complex"},
        {moved, "too complex"},
        {nested, "nested"},
    };
    for (size_t i = 0; i < STELE_ARRAY_LEN(rows); i++) {
        struct stele_pattern *pattern;
        struct stele_error error = {0};
        if (stele_pattern_new(&memory.mem, rows[i][0], &pattern, &error) != STELE_INVALID_REGULAR_EXPRESSION ||
            strstr(error.text, rows[i][1]) == NULL)
            fail_msg("%.100s: '%s' lacks '%s'", rows[i][0], error.text, rows[i][1]);
    }
}

/* librdkafka joins the patterns of a subscription in this way. */
static void test_hundreds_of_alternatives(void **state)
{
    (void)state;
    static char text[STELE_PATTERN_BYTES_MAX];
    for (int i = 0, at = 0; i < 600; i++)
        at += snprintf(text + at, sizeof text - (size_t)at, "%s(^tenant-%03d\\.billing\\.invoice-events\\.v[0-9]+)",
                       i > 0 ? "|" : "", i);
    expect(text, "tenant-599.billing.invoice-events.v12", "tenant-600.billing.invoice-events.v12");
    struct stele_error error = {0};
    assert_int_equal(stele_pattern_check_old(&memory.mem, text, &error), STELE_INVALID_REGULAR_EXPRESSION);
    assert_non_null(strstr(error.text, "stele cluster level 6"));
}

static void test_random_patterns_match_as_in_pcre2(void **state)
{
    (void)state;
    static const char *const tokens[] = {"a", "b",   "-",     ".",    "[ab]",  "[^a]", "\\w", "(",
                                         "(", "(?:", ")",     ")",    ")",     "|",    "*",   "+",
                                         "?", "{2}", "{0,2}", "{1,}", "{2,3}", "^",    "$",   "\\b"};
    struct stele_prng prng;
    int matches = 0;
    stele_prng_init(&prng, 1, 0);
    for (int round = 0; round < 20000; round++) {
        char text[64] = "";
        for (int64_t at = 0, left = stele_prng_range(&prng, 1, 8); left > 0; left--)
            at += snprintf(text + at, sizeof text - (size_t)at, "%s",
                           tokens[stele_prng_below(&prng, STELE_ARRAY_LEN(tokens))]);
        struct stele_regex regex;
        struct stele_pcre_pattern *pcre = NULL;
        if (stele_regex_init(&memory.mem, text, &regex, NULL) == STELE_OK &&
            stele_pcre_pattern_new(&memory.mem, text, &pcre) == STELE_OK) {
            for (int i = 0; i < 10; i++) {
                char name[6] = "";
                bool is_match;
                for (int64_t at = stele_prng_range(&prng, 0, 4); at >= 0; at--)
                    name[at] = "aab-"[stele_prng_below(&prng, 4)];
                assert_ok(stele_pcre_pattern_match(pcre, name, &is_match, NULL));
                if (stele_regex_matches(&regex, name) != is_match)
                    fail_msg("%s is wrong about %s", text, name);
                matches += is_match;
            }
        }
        stele_pcre_pattern_free(pcre);
        stele_regex_deinit(&memory.mem, &regex);
    }
    assert_true(matches > 1000);
}

static void test_every_allocation_may_fail(void **state)
{
    (void)state;
    enum stele_err err = STELE_NO_MEMORY;
    for (int64_t n = 1; err != STELE_OK; n++) {
        struct stele_pattern *pattern;
        stele_test_mem_fail(&memory, n, false);
        err = stele_pattern_new(&memory.mem, "(a.|\\pL[0-9]){1,20}\\w\\w\\w", &pattern, NULL);
        assert_int_equal(err, memory.has_failed ? STELE_NO_MEMORY : STELE_OK);
        stele_pattern_free(pattern);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_the_syntax_is_that_of_re2),         TEST(test_patterns_of_release_0_4_still_work),
        TEST(test_a_refusal_names_the_problem),       TEST(test_hundreds_of_alternatives),
        TEST(test_random_patterns_match_as_in_pcre2), TEST(test_every_allocation_may_fail),
        TEST(test_names_are_matched_by_code_point),   TEST(test_each_item_tells_whether_it_matched),
        TEST(test_unicode_lookups_count_as_steps),
    };
    return cmocka_run_group_tests_name("pattern", tests, NULL, NULL);
}
