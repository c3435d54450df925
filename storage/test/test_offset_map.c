#include "base/test/support.h"
#include "storage/cleaner/offset_map.h"

#include <stdlib.h>

static struct stele_key_hash hash_of(const struct stele_offset_map *map, int64_t key)
{
    return stele_offset_map_hash(map, (const uint8_t *)&key, sizeof(key));
}

static enum stele_err put(struct stele_offset_map *map, int64_t key, int64_t ordinal)
{
    struct stele_key_hash hash = hash_of(map, key);
    return stele_offset_map_put(map, &hash, ordinal);
}

static void check_against_model(uint64_t seed)
{
    enum { RECORDS = 30000 };
    struct stele_test_mem mem;
    struct stele_prng prng;
    stele_test_mem_init(&mem);
    stele_prng_init(&prng, seed, 1);
    int64_t keys = stele_prng_range(&prng, 1, RECORDS), budget = stele_prng_range(&prng, 1000, 600000), end = 0;
    int64_t *latest = calloc((size_t)keys, sizeof(*latest)); /* ordinal + 1 */
    int64_t *before = calloc(RECORDS + 1, sizeof(*before));  /* latest records below each ordinal */
    struct stele_offset_map *map =
        stele_offset_map_new(&mem.mem, budget, RECORDS, (int32_t)stele_prng_below(&prng, 101), seed);
    assert_true(latest != NULL && before != NULL && map != NULL);
    for (; end < RECORDS; end += stele_prng_range(&prng, 1, 2)) {
        int64_t key = stele_prng_range(&prng, 0, keys - 1);
        enum stele_err err = put(map, key, end);
        if (err == STELE_TOO_LARGE)
            break;
        assert_ok(err);
        latest[key] = end + 1;
    }
    assert_ok(stele_offset_map_seal(map));
    assert_in_range(stele_offset_map_peak_bytes(map), mem.mem.tag_bytes[STELE_MEM_CLEANER], budget);
    for (int64_t key = 0; key < keys; key++) {
        struct stele_key_hash hash = hash_of(map, key);
        assert_int_equal(stele_offset_map_has(map, &hash), latest[key] > 0);
        before[latest[key]] = latest[key] > 0;
    }
    for (int64_t ordinal = 0; ordinal < RECORDS; ordinal++) {
        assert_int_equal(stele_offset_map_is_latest(map, ordinal), before[ordinal + 1]);
        before[ordinal + 1] += before[ordinal];
    }
    assert_int_equal(stele_offset_map_keys(map), before[RECORDS]);
    for (int i = 0; i < 500; i++) {
        int64_t count = stele_prng_range(&prng, 0, 300), first = stele_prng_range(&prng, 0, RECORDS - count);
        assert_int_equal(stele_offset_map_count_latest(map, first, count), before[first + count] - before[first]);
    }
    stele_offset_map_free(map);
    free(latest);
    free(before);
    stele_test_mem_check_empty(&mem);
}

static void agrees_with_a_model_within_its_budget(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 30; seed++)
        check_against_model(seed);
}

/* With all 256 tables, past the sizes at which they double. */
static void needs_at_most_24_bytes_per_key(void **state)
{
    struct stele_test_mem mem;
    (void)state;
    stele_test_mem_init(&mem);
    struct stele_offset_map *map = stele_offset_map_new(&mem.mem, INT64_MAX, INT64_MAX, 0, 1);
    assert_non_null(map);
    for (int64_t key = 0; key < 600000; key++) {
        assert_ok(put(map, key, 2 * key));
        assert_true(key < 200000 || stele_offset_map_peak_bytes(map) + key / 4 <= 24 * key);
    }
    stele_offset_map_free(map);
}

static void counts_the_bits_of_its_records_in_the_budget(void **state)
{
    struct stele_test_mem mem;
    (void)state;
    stele_test_mem_init(&mem);
    struct stele_offset_map *map = stele_offset_map_new(&mem.mem, 10000, INT64_MAX, 0, 1);
    assert_non_null(map);
    assert_ok(put(map, 1, 70000));
    assert_int_equal(put(map, 1, 80000), STELE_TOO_LARGE);
    stele_offset_map_free(map);
    map = stele_offset_map_new(&mem.mem, INT64_MAX, INT64_MAX, 0, 1);
    assert_non_null(map);
    assert_ok(put(map, 1, UINT32_MAX - 1));
    assert_int_equal(put(map, 1, UINT32_MAX), STELE_TOO_LARGE);
    stele_offset_map_free(map);
}

static void survives_every_failing_allocation(void **state)
{
    struct stele_test_mem mem;
    int64_t at = 1;
    (void)state;
    do {
        stele_test_mem_init(&mem);
        stele_test_mem_fail(&mem, at++, false);
        struct stele_offset_map *map = stele_offset_map_new(&mem.mem, 300000, INT64_MAX, 0, 1);
        for (int64_t key = 0; key < 500 && map != NULL; key++) {
            if (put(map, key, key) == STELE_NO_MEMORY)
                assert_ok(put(map, key, key));
        }
        if (map != NULL && stele_offset_map_seal(map) == STELE_OK)
            assert_int_equal(stele_offset_map_count_latest(map, 0, 1000), 500);
        stele_offset_map_free(map);
        stele_test_mem_check_empty(&mem);
    } while (mem.has_failed);
    assert_true(at > 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(agrees_with_a_model_within_its_budget),
        cmocka_unit_test(needs_at_most_24_bytes_per_key),
        cmocka_unit_test(counts_the_bits_of_its_records_in_the_budget),
        cmocka_unit_test(survives_every_failing_allocation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
