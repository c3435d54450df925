#include "base/test/support.h"
#include "cli/cluster/plan_file.h"

#include <stdio.h>
#include <string.h>

#define PLAN(item) "{\"version\":1,\"partitions\":[" item "]}"
#define A0 "\"topic\":\"a\",\"partition\":0"

static void expect_plan(const char *text, size_t bytes, const char *directory)
{
    struct stele_plan_file plan = {.count = 0};
    if (!stele_plan_file_read(&plan, text, bytes, true))
        fail_msg("%s gives: %s", text, plan.error);
    assert_int_equal(plan.count, 2);
    const struct stele_plan_entry *first = &plan.entries[0], *second = &plan.entries[1];
    assert_true(strcmp(first->name.topic, "b") == 0 && first->name.partition == 7);
    assert_true(first->replica_count == 2 && first->replicas[0] == 3 && first->replicas[1] == 0);
    assert_true(strcmp(second->name.topic, "a") == 0 && second->replica_count == 1 && second->replicas[0] == 1);
    assert_null(first->directories[0]);
    assert_string_equal(first->directories[1] != NULL ? first->directories[1] : "any", directory);
    stele_plan_file_deinit(&plan);
}

static void test_both_forms_in_every_encoding(void **state)
{
    static const char *const texts[][2] = {
        {"\r\n" PLAN("{\"topic\":\"b\",\"partition\":7,\"replicas\":[3,0],\"log_dirs\":[\"any\",\"/d\"]},\r\n"
                     "{" A0 ",\"replicas\":[1.0]}"),
         "/d"},
        {"# move a/1=2\r\nb/7=3,0 \r\n\r\na/0=1\r\n", "any"},
        {"b/7=3,0 a/0=1", "any"}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(texts); i++) {
        const size_t bytes = strlen(texts[i][0]);
        char marked[256], wide[512] = "\xff\xfe";
        expect_plan(texts[i][0], bytes, texts[i][1]);
        expect_plan(marked, (size_t)snprintf(marked, sizeof(marked), "\xef\xbb\xbf%s", texts[i][0]), texts[i][1]);
        for (size_t at = 0; at < bytes; at++)
            wide[2 + 2 * at] = texts[i][0][at];
        expect_plan(wide, 2 + 2 * bytes, texts[i][1]);
    }
}

static void test_refusals(void **state)
{
    static const char *const cases[][2] = {
        {"", "names no partition"},
        {PLAN(""), "names no partition"},
        {"a/0", "a/0: want TOPIC/PARTITION=NODE"},
        {"a/0=1, 2", "a/0=1,: want"},
        {"a/0=1 b/0=1 a/0=2", "a/0 is named twice"},
        {"{\n\"partitions\":[,]}", "line 2: invalid JSON"},
        {"// note\n" PLAN(""), "line 1: invalid JSON"},
        {"# note\ra/0=1\ra/0=1\r", "named twice"},
        {PLAN("") PLAN(""), "a plan is one object"},
        {"[{" A0 "}]", "an object with a list"},
        {"{\"version\":2,\"partitions\":[]}", "must be 1"},
        {"{\"partitions\":[],\"partitions\":[]}", "given twice"},
        {"{\"version\":1,\"topics\":[{\"topic\":\"a\"}]}", "a list of topics to move"},
        {"Current partition replica assignment\n" PLAN(""), "keep only the JSON"},
        {PLAN("1"), "item 1 of \"partitions\": \"topic\""},
        {PLAN("{\"topic\":\"a\\u0000b\"}"), "\\u0000"},
        {PLAN("{\"topic\":\"a\",\"partition\":0.5}"), "\"partition\" must be"},
        {PLAN("{" A0 ",\"replicas\":[]}"), "\"replicas\" must be"},
        {PLAN("{" A0 ",\"replicas\":[\"1\"]}"), "without quotes"},
        {PLAN("{" A0 ",\"replicas\":[4294967297]}"), "\"replicas\" must be"},
        {PLAN("{" A0 ",\"replicas\":[1],\"log_dir\":[\"/d\"]}"), "may have only"},
        {PLAN("{" A0 ",\"replicas\":[1,2],\"log_dirs\":[\"/d\"]}"), "one item for each replica"},
    };
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        struct stele_plan_file plan = {.count = 0};
        if (stele_plan_file_read(&plan, cases[i][0], strlen(cases[i][0]), true) ||
            strstr(plan.error, cases[i][1]) == NULL)
            fail_msg("%s gives: %s", cases[i][0], plan.error);
        stele_plan_file_deinit(&plan);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_both_forms_in_every_encoding),
                                       cmocka_unit_test(test_refusals)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
