/* Budgets, and how the limit treats stored memory. */
#include "base/mem_cache.h"
#include "base/test/support.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void test_the_limit_never_fails_stored_memory_and_leaves_some_to_the_rest(void **state)
{
    (void)state;
    struct stele_test_mem test;
    struct stele_mem *mem = &test.mem;
    stele_test_mem_init(&test);
    mem->limit_bytes = 1000;
    void *little = stele_mem_raw(mem, STELE_MEM_OFFSETS, 100);
    assert_int_equal(stele_mem_room(mem), 900);
    void *much = stele_mem_raw(mem, STELE_MEM_PRODUCERS, 5000);
    assert_non_null(much);
    assert_null(stele_mem_raw(mem, STELE_MEM_REQUEST, 501));
    void *request = stele_mem_raw(mem, STELE_MEM_REQUEST, 500);
    assert_non_null(request);
    assert_int_equal(stele_mem_room(mem), 0);
    stele_mem_free(mem, much);
    assert_int_equal(stele_mem_room(mem), 400);
    void *most = stele_mem_raw(mem, STELE_MEM_OFFSETS, 600);
    assert_int_equal(stele_mem_room(mem), 300 - 500);
    mem->block_overhead_bytes = 10;
    assert_int_equal(stele_mem_room(mem), 280 - 500);
    mem->block_overhead_bytes = 100;
    assert_int_equal(stele_mem_room(mem), 250 - 500);
    stele_mem_free(mem, most);
    stele_mem_free(mem, little);
    stele_mem_free(mem, request);
    stele_test_mem_check_empty(&test);
}

static void test_compression_leaves_room_for_requests(void **state)
{
    (void)state;
    struct stele_test_mem test;
    struct stele_mem *mem = &test.mem;
    stele_test_mem_init(&test);
    mem->limit_bytes = 16 << 20;
    stele_budget_set(mem, STELE_BUDGET_REQUESTS, 8 << 20, 0);
    assert_null(stele_mem_raw(mem, STELE_MEM_CODEC, (13 << 20) + 1));
    void *batch = stele_mem_raw(mem, STELE_MEM_CODEC, 13 << 20),
         *request = stele_mem_raw(mem, STELE_MEM_REQUEST, 2 << 20);
    void *small = stele_mem_raw(mem, STELE_MEM_CODEC, 1 << 20);
    assert_non_null(small);
    stele_mem_free(mem, small);
    assert_true(batch != NULL && request != NULL);
    stele_mem_free(mem, batch);
    stele_mem_free(mem, request);
}

static void test_a_budget_sums_its_tags_and_names_its_setting(void **state)
{
    (void)state;
    struct stele_test_mem test;
    struct stele_mem *mem = &test.mem;
    char text[STELE_BUDGET_ERROR_BYTES];
    stele_test_mem_init(&test);
    assert_true(stele_budget_has_room(mem, STELE_BUDGET_CONNECTIONS, INT64_MAX));
    stele_budget_set(mem, STELE_BUDGET_CONNECTIONS, 0, 400);
    void *plain = stele_mem_raw(mem, STELE_MEM_CONNECTION, 30), *tls = stele_mem_raw(mem, STELE_MEM_TLS, 40);
    assert_true(stele_budget_has_room(mem, STELE_BUDGET_CONNECTIONS, 30));
    assert_false(stele_budget_has_room(mem, STELE_BUDGET_CONNECTIONS, 31));
    stele_budget_set(mem, STELE_BUDGET_CONNECTIONS, 50, 400);
    assert_non_null(strstr(stele_budget_error(mem, STELE_BUDGET_CONNECTIONS, text), "70 of 50"));
    assert_non_null(strstr(text, "memory.budget.connections"));
    stele_mem_free(mem, plain);
    stele_mem_free(mem, tls);
}

enum { WHOLE = 1000000, PERCENT = WHOLE / 100 };

static struct stele_mem *with_pool(struct stele_test_mem *test)
{
    stele_test_mem_init(test);
    for (enum stele_budget_kind kind = 0; kind < STELE_BUDGET_COUNT; kind++)
        stele_budget_set(&test->mem, kind, 0, WHOLE);
    return &test->mem;
}

/* Pins as much as a client that holds much may, and returns that. */
static int64_t fill(struct stele_mem *mem, enum stele_budget_kind kind)
{
    const int64_t bytes =
        stele_budget_limit(mem, kind) - stele_budget_reserve(mem, kind) - stele_budget_claim(mem, kind);
    stele_budget_pin(mem, kind, bytes);
    assert_int_equal(stele_budget_fill_percent(mem, kind), 100);
    return bytes;
}

static void test_every_kind_keeps_its_share_and_its_reserve_in_a_full_pool(void **state)
{
    (void)state;
    for (int first = 0; first < STELE_BUDGET_COUNT; first++) {
        struct stele_test_mem test;
        struct stele_mem *mem = with_pool(&test);
        int64_t total = 0;
        for (int i = 0; i < STELE_BUDGET_COUNT; i++) {
            const enum stele_budget_kind kind = (enum stele_budget_kind)((first + i) % STELE_BUDGET_COUNT);
            if (stele_budget_role_of(kind) < STELE_BUDGET_STORED)
                continue;
            assert_true(stele_budget_limit(mem, kind) >=
                        (total == 0 ? 35 * PERCENT : stele_budget_scale(mem, kind) / 2));
            total += fill(mem, kind) + stele_budget_reserve(mem, kind);
        }
        assert_in_range(total, 73 * PERCENT, 74 * PERCENT);
        for (enum stele_budget_kind kind = 0; kind < STELE_BUDGET_COUNT; kind++) {
            if (stele_budget_role_of(kind) == STELE_BUDGET_LEDGER)
                assert_int_equal(fill(mem, kind), 0);
        }
    }
}

static void test_the_kind_that_has_borrowed_most_is_refused_first(void **state)
{
    (void)state;
    struct stele_test_mem test;
    struct stele_mem *mem = with_pool(&test);
    assert_true(stele_budget_limit(mem, STELE_BUDGET_METADATA) >= WHOLE / 2);
    const int64_t offsets = fill(mem, STELE_BUDGET_OFFSETS);
    assert_in_range(fill(mem, STELE_BUDGET_METADATA), 20 * PERCENT, 21 * PERCENT);
    assert_int_equal(fill(mem, STELE_BUDGET_OFFSETS), 0);
    stele_budget_pin(mem, STELE_BUDGET_OFFSETS, -offsets);
    assert_true(fill(mem, STELE_BUDGET_METADATA) >= 30 * PERCENT);
    stele_budget_set(mem, STELE_BUDGET_OFFSETS, PERCENT, WHOLE);
    assert_int_equal(stele_budget_limit(mem, STELE_BUDGET_OFFSETS), PERCENT);
}

static void test_a_reserve_stays_when_another_kind_exceeds_its_budget(void **state)
{
    (void)state;
    struct stele_test_mem test;
    struct stele_mem *mem = with_pool(&test);
    const int64_t reserve = stele_budget_reserve(mem, STELE_BUDGET_OFFSETS);
    fill(mem, STELE_BUDGET_OFFSETS);
    assert_true(stele_budget_admits(mem, STELE_BUDGET_OFFSETS, 0, reserve));
    stele_budget_pin(mem, STELE_BUDGET_METADATA, WHOLE / 2);
    assert_false(stele_budget_admits(mem, STELE_BUDGET_OFFSETS, 1, reserve));
    assert_true(stele_budget_admits(mem, STELE_BUDGET_OFFSETS, reserve, 0));
    stele_budget_pin(mem, STELE_BUDGET_OFFSETS, reserve);
    assert_false(stele_budget_admits(mem, STELE_BUDGET_OFFSETS, 1, 0));
}

static void test_idle_producers_and_connections_give_way(void **state)
{
    (void)state;
    struct stele_test_mem test;
    struct stele_mem *mem = with_pool(&test);
    void *idle = stele_mem_raw(mem, STELE_MEM_PRODUCERS, (size_t)stele_budget_limit(mem, STELE_BUDGET_PRODUCERS));
    assert_int_equal(stele_budget_limit(mem, STELE_BUDGET_CONNECTIONS), 25 * PERCENT);
    assert_true(stele_budget_has_room(mem, STELE_BUDGET_METADATA, WHOLE / 2));
    void *topics = stele_mem_raw(mem, STELE_MEM_METADATA, WHOLE / 2);
    assert_in_range(stele_budget_limit(mem, STELE_BUDGET_PRODUCERS), 3 * PERCENT, 9 * PERCENT);
    assert_int_equal(stele_budget_limit(mem, STELE_BUDGET_CONNECTIONS), 25 * PERCENT / 3);
    stele_mem_free(mem, idle);
    stele_mem_free(mem, topics);
}

static void test_the_most_frequent_client_is_named_and_the_log_has_a_rate(void **state)
{
    (void)state;
    struct stele_test_env test;
    struct stele_budget_client clients[STELE_BUDGET_CLIENTS];
    stele_test_env_init(&test, NULL);
    for (int i = 0; i < 250; i++) {
        char other[32];
        (void)snprintf(other, sizeof(other), "other-%d", i);
        stele_budget_note(&test.env, STELE_BUDGET_GROUPS, STELE_BUDGET_REFUSED, 1, other);
        if (i >= 50)
            stele_budget_note(&test.env, STELE_BUDGET_GROUPS, STELE_BUDGET_REFUSED, 2, "gree\ndy");
        test.mono_us += 100000;
    }
    assert_int_equal(test.mem.mem.budgets[STELE_BUDGET_GROUPS].actions[STELE_BUDGET_REFUSED], 650);
    assert_int_equal(test.traces[STELE_TRACE_MEMORY_PRESSURE], 3);
    assert_int_equal(stele_budget_clients(&test.env, STELE_BUDGET_GROUPS, clients), STELE_BUDGET_CLIENTS);
    assert_string_equal(clients[0].text, "gree\\x0ady");
    assert_int_equal(stele_budget_clients(&test.env, STELE_BUDGET_OFFSETS, clients), 0);
    test.mono_us += (int64_t)STELE_BUDGET_RECENT_MS * 1000;
    assert_int_equal(stele_budget_clients(&test.env, STELE_BUDGET_GROUPS, clients), 0);
}

static char logged[512];

static void keep_trace(struct stele_env *env, const struct stele_trace_event *event)
{
    (void)env;
    (void)stele_trace_text(event, logged, sizeof(logged));
}

static void test_the_log_explains_a_refusal_below_the_budget(void **state)
{
    (void)state;
    struct stele_test_env test;
    stele_test_env_init(&test, NULL);
    struct stele_env_ops ops = *test.env.ops;
    ops.trace = keep_trace;
    test.env.ops = &ops;
    stele_budget_set(test.env.mem, STELE_BUDGET_OFFSETS, 10000, 0);
    stele_budget_note(&test.env, STELE_BUDGET_OFFSETS, STELE_BUDGET_REFUSED, 1, "greedy");
    assert_non_null(strstr(logged, "of 10000 bytes): the last 3000 bytes are kept for clients that hold little"));
    stele_budget_note(&test.env, STELE_BUDGET_METADATA, STELE_BUDGET_REFUSED, 1, "greedy");
    assert_non_null(strstr(logged, "bytes): refusing new entries"));
}

static struct stele_mem_cache cache, *current_cache;

static struct stele_mem_cache *thread_cache(struct stele_mem *mem)
{
    (void)mem;
    return current_cache;
}

static struct stele_mem *with_cache(struct stele_test_mem *test)
{
    stele_test_mem_init(test);
    test->mem.thread_cache = thread_cache;
    current_cache = &cache;
    stele_mem_cache_trim(&test->mem, &cache, 1);
    return &test->mem;
}

static void test_a_cached_block_is_counted_and_reused_for_any_size_that_it_holds(void **state)
{
    (void)state;
    struct stele_test_mem test;
    struct stele_mem *mem = with_cache(&test);
    for (size_t bytes = 0; bytes <= STELE_MEM_CACHE_BLOCK_BYTES; bytes += 1 + bytes / 50) {
        uint8_t *block = stele_mem_raw(mem, STELE_MEM_REQUEST, bytes);
        const size_t counted = (size_t)mem->total_bytes;
        assert_in_range(counted, bytes, bytes < 64 ? 64 : bytes + bytes / 4);
        memset(block, 0xff, bytes);
        stele_mem_free(mem, block);
        stele_test_mem_fail(&test, 1, true);
        assert_null(stele_mem_raw(mem, STELE_MEM_WIRE, bytes));
        assert_null(stele_mem_raw(mem, STELE_MEM_REQUEST, counted + 1));
        assert_ptr_equal(stele_mem_alloc(mem, STELE_MEM_REQUEST, counted), block);
        assert_true(block[0] == 0 && block[counted - 1] == 0);
        stele_test_mem_fail(&test, 0, false);
        stele_mem_free(mem, block);
        assert_int_equal(stele_budget_used(mem, STELE_BUDGET_REQUESTS), counted);
        stele_mem_cache_trim(mem, &cache, 1);
        assert_int_equal(mem->total_bytes, counted);
        stele_mem_cache_trim(mem, &cache, 1); /* it was not needed for a whole period */
        stele_test_mem_check_empty(&test);
    }
}

static void test_a_cache_is_bounded_and_takes_no_odd_block(void **state)
{
    (void)state;
    enum { BLOCKS = 600, BYTES = 4096 };
    struct stele_test_mem test;
    struct stele_mem *mem = with_cache(&test);
    void *blocks[BLOCKS];
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < BLOCKS; i++)
            blocks[i] = stele_mem_raw(mem, STELE_MEM_WIRE, BYTES);
        for (int i = 0; i < BLOCKS; i++)
            stele_mem_free(mem, blocks[i]);
        assert_int_equal(mem->total_bytes, round == 0 ? STELE_MEM_CACHE_BYTES : 8 * BYTES);
        stele_budget_set(mem, STELE_BUDGET_REQUESTS, (int64_t)32 * 4 * 8 * BYTES, 0);
        stele_mem_cache_trim(mem, &cache, 4);
        assert_in_range(mem->total_bytes, 0, 8 * BYTES);
    }
    stele_mem_cache_clear(mem, &cache);
    stele_mem_cache_trim(mem, &cache, 1);
    void *grown = stele_mem_resize(mem, STELE_MEM_WIRE, stele_mem_raw(mem, STELE_MEM_WIRE, 100), 1000);
    void *for_a_job = stele_mem_raw(mem, STELE_MEM_WIRE, 100);
    current_cache = NULL;
    void *of_a_job = stele_mem_raw(mem, STELE_MEM_WIRE, 100);
    stele_mem_free(mem, for_a_job);
    current_cache = &cache;
    stele_mem_free(mem, of_a_job);
    stele_mem_free(mem, grown);
    stele_mem_free(mem, stele_mem_raw(mem, STELE_MEM_CONNECTION, BYTES));
    stele_test_mem_check_empty(&test);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_limit_never_fails_stored_memory_and_leaves_some_to_the_rest),
        cmocka_unit_test(test_compression_leaves_room_for_requests),
        cmocka_unit_test(test_a_budget_sums_its_tags_and_names_its_setting),
        cmocka_unit_test(test_every_kind_keeps_its_share_and_its_reserve_in_a_full_pool),
        cmocka_unit_test(test_the_kind_that_has_borrowed_most_is_refused_first),
        cmocka_unit_test(test_a_reserve_stays_when_another_kind_exceeds_its_budget),
        cmocka_unit_test(test_idle_producers_and_connections_give_way),
        cmocka_unit_test(test_the_most_frequent_client_is_named_and_the_log_has_a_rate),
        cmocka_unit_test(test_the_log_explains_a_refusal_below_the_budget),
        cmocka_unit_test(test_a_cached_block_is_counted_and_reused_for_any_size_that_it_holds),
        cmocka_unit_test(test_a_cache_is_bounded_and_takes_no_odd_block),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
