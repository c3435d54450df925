/* The sentences of log events. */
#include "base/test/support.h"
#include "base/trace.h"

#include <string.h>

static void test_a_count_of_1_has_a_singular(void **state)
{
    (void)state;
    static const char *const wrong[] = {"1 partitions", "1 directories", "1 members", "1 keys",    "1 topics",
                                        "1 nodes",      "1 replicas",    "1 groups",  "1 records", "1 segments"};
    for (enum stele_trace_kind kind = 0; kind < STELE_TRACE_KIND_COUNT; kind++) {
        char text[1000];
        (void)stele_trace_text(&(struct stele_trace_event){kind, "s", "t", 1, 1, 1}, text, sizeof text);
        for (size_t i = 0; i < STELE_ARRAY_LEN(wrong); i++) {
            if (strstr(text, wrong[i]) != NULL)
                fail_msg("'%s' needs a singular in base/trace.c", text);
        }
    }
}

static void test_only_the_count_selects_the_singular(void **state)
{
    (void)state;
    static const struct {
        struct stele_trace_event event;
        const char *text;
    } cases[] = {
        {{STELE_TRACE_TOPIC_CREATED, "t", NULL, 1, 0, 0}, "topic t created with 1 partition"},
        {{STELE_TRACE_TOPIC_CREATED, "t", NULL, 11, 0, 0}, "topic t created with 11 partitions"},
        {{STELE_TRACE_GROUP_REBALANCED, "g", "why", 2, 1, 0}, "group g rebalances at epoch 2 with 1 member: why"},
        {{STELE_TRACE_GROUP_REBALANCED, "g", "why", 1, 0, 0}, "group g rebalances at epoch 1 with 0 members: why"},
    };
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        char text[100];
        (void)stele_trace_text(&cases[i].event, text, sizeof text);
        assert_string_equal(text, cases[i].text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_count_of_1_has_a_singular),
                                       cmocka_unit_test(test_only_the_count_selects_the_singular)};
    return cmocka_run_group_tests_name("trace", tests, NULL, NULL);
}
