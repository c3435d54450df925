#include "base/test/support.h"
#include "cli/records/outcomes.h"

#include <stdlib.h>

enum { SENT_MAX = 6, STORED = 0, UNKNOWN = 1, NOT_STORED = 2 };

static int64_t bound(const cJSON *pair, int index)
{
    const cJSON *item = cJSON_GetArrayItem(pair, index);
    return cJSON_IsNull(item) ? SENT_MAX + 1 : strtoll(item->valuestring, NULL, 10);
}

/* The ranges must cover each line once, with its fate, and be as long as possible. */
static void check(int sent, const int *fates)
{
    static const char *const keys[] = {"stored", "unknown", "not_stored"};
    struct stele_outcomes outcomes = {.unit = "line", .has_acks = true, .last_sent = (uint64_t)sent};
    struct stele_document document;
    int covered = 0;
    for (int line = sent; line >= 1; line--) {
        if (fates[line] != STORED)
            stele_outcomes_fail(&outcomes, (uint64_t)line, fates[line] == UNKNOWN);
    }
    stele_document_init(&document);
    stele_outcomes_add(&outcomes, &document);
    for (int fate = STORED; fate <= NOT_STORED; fate++) {
        const cJSON *pair;
        cJSON_ArrayForEach(pair, cJSON_GetObjectItemCaseSensitive(document.root, keys[fate]))
        {
            assert_int_not_equal(fates[bound(pair, 0) - 1], fate);
            for (int64_t line = bound(pair, 0); line <= bound(pair, 1); line++, covered++)
                assert_int_equal(fates[line], fate);
        }
    }
    assert_int_equal(covered, SENT_MAX + 1);
    stele_document_deinit(&document);
    stele_outcomes_deinit(&outcomes);
}

static void test_every_combination(void **state)
{
    (void)state;
    for (int sent = 0, combinations = 1; sent <= SENT_MAX; sent++, combinations *= 3) {
        for (int combination = 0; combination < combinations; combination++) {
            int fates[SENT_MAX + 2] = {-1};
            for (int line = 1, rest = combination; line <= SENT_MAX + 1; line++, rest /= 3)
                fates[line] = line <= sent ? rest % 3 : NOT_STORED;
            check(sent, fates);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_combination)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
