#include "base/test/support.h"
#include "cluster-tests/sim/runtime/sim_bucket.h"

#include <stdio.h>
#include <string.h>

static struct sim_world world;
static struct sim_process process;
static struct sim_env env;
static struct sim_bucket bucket;
static int done_count;

static const struct stele_bucket_part parts[] = {{.bytes = (const uint8_t *)"abc", .count = 3},
                                                 {.bytes = (const uint8_t *)"def", .count = 3}};

static int set_up(void **state)
{
    (void)state;
    sim_world_init(&world, 1);
    sim_process_begin(&process, &world, "p");
    sim_env_init(&env, &process, "", NULL);
    sim_bucket_init(&bucket, &world);
    done_count = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    sim_bucket_deinit(&bucket);
    sim_process_end(&process);
    sim_world_deinit(&world);
    return 0;
}

static void count_done(struct stele_bucket_call *call)
{
    (void)call;
    done_count++;
}

static void start(struct stele_bucket_call *call, enum stele_bucket_op op, const char *key)
{
    call->op = op;
    call->done = count_done;
    call->put.parts = parts;
    call->put.part_count = 2;
    (void)snprintf(call->key, sizeof(call->key), "%s", key);
    bucket.bucket.start(&bucket.bucket, &env.env, call);
}

static enum stele_bucket_cause run(struct stele_bucket_call *call, enum stele_bucket_op op, const char *key)
{
    const int before = done_count;
    start(call, op, key);
    while (done_count == before)
        assert_true(sim_world_step(&world));
    return call->cause;
}

static void stores_reads_lists_and_deletes(void **state)
{
    (void)state;
    uint8_t into[8];
    struct stele_bucket_entry entry;
    struct stele_bucket_call call = {.get = {.pos = 2, .count = 8, .into = into},
                                     .list = {.entries = &entry, .capacity = 1}};
    const char *const keys[] = {"b/2", "a/1", "b/1", "c/1"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(keys); i++)
        assert_int_equal(run(&call, STELE_BUCKET_PUT, keys[i]), STELE_BUCKET_OK);
    assert_int_equal(run(&call, STELE_BUCKET_GET, "b/1"), STELE_BUCKET_OK);
    assert_int_equal(call.get.got, 4);
    assert_memory_equal(into, "cdef", 4);
    assert_int_equal(run(&call, STELE_BUCKET_LIST, "b/"), STELE_BUCKET_OK);
    assert_true(call.list.has_more && strcmp(entry.key, "b/1") == 0);
    memcpy(call.list.after, entry.key, sizeof(entry.key));
    assert_int_equal(run(&call, STELE_BUCKET_LIST, "b/"), STELE_BUCKET_OK);
    assert_true(!call.list.has_more && strcmp(entry.key, "b/2") == 0);
    assert_int_equal(run(&call, STELE_BUCKET_DELETE, "b/1"), STELE_BUCKET_OK);
    assert_int_equal(run(&call, STELE_BUCKET_GET, "b/1"), STELE_BUCKET_NO_OBJECT);
}

static void a_failed_put_may_take_effect(void **state)
{
    (void)state;
    struct stele_bucket_call call = {.op = STELE_BUCKET_PUT};
    bucket.faults.failures = 1000;
    assert_int_not_equal(run(&call, STELE_BUCKET_PUT, "k"), STELE_BUCKET_OK);
    assert_int_equal(bucket.count, 0);
    bucket.faults = (struct sim_bucket_faults){.lost_responses = 1000};
    assert_int_not_equal(run(&call, STELE_BUCKET_PUT, "k"), STELE_BUCKET_OK);
    assert_int_equal(bucket.count, 1);
    bucket.faults = (struct sim_bucket_faults){.repeats = 1000, .repeat_us = 60000000};
    assert_int_not_equal(run(&call, STELE_BUCKET_PUT, "k"), STELE_BUCKET_OK);
    sim_bucket_remove(&bucket, "k");
    assert_true(sim_world_step(&world));
    assert_int_equal(bucket.count, 1);
}

static void a_held_call_ends_by_cancel_timeout_or_death(void **state)
{
    (void)state;
    struct stele_bucket_call call = {.op = STELE_BUCKET_PUT};
    bucket.faults.held_ops = SIM_BUCKET_ALL_OPS;
    bucket.faults.timeout_us = 1000000;
    const int64_t began_us = world.now_us;
    assert_int_equal(run(&call, STELE_BUCKET_PUT, "k"), STELE_BUCKET_UNREACHABLE);
    assert_true(world.now_us - began_us >= 1000000);
    start(&call, STELE_BUCKET_PUT, "k");
    bucket.bucket.cancel(&bucket.bucket, &call);
    while (sim_world_step(&world))
        continue;
    assert_true(done_count == 2 && call.cause == STELE_BUCKET_CANCELLED && world.now_us - began_us < 1500000);
    start(&call, STELE_BUCKET_PUT, "k");
    sim_bucket_forget(&bucket, &process);
    assert_false(sim_world_step(&world));
    assert_true(done_count == 2 && bucket.count == 0);
}

static void a_full_bucket_takes_puts_after_a_delete(void **state)
{
    (void)state;
    struct stele_bucket_call call = {.op = STELE_BUCKET_PUT};
    bucket.faults.quota_bytes = 12;
    assert_int_equal(run(&call, STELE_BUCKET_PUT, "a"), STELE_BUCKET_OK);
    assert_int_equal(run(&call, STELE_BUCKET_PUT, "b"), STELE_BUCKET_OK);
    assert_int_equal(run(&call, STELE_BUCKET_PUT, "c"), STELE_BUCKET_FULL);
    assert_int_equal(run(&call, STELE_BUCKET_PUT, "b"), STELE_BUCKET_FULL);
    assert_int_equal(sim_bucket_bytes(&bucket), 12);
    assert_int_equal(run(&call, STELE_BUCKET_DELETE, "a"), STELE_BUCKET_OK);
    assert_int_equal(run(&call, STELE_BUCKET_PUT, "c"), STELE_BUCKET_OK);
}

static void pages_may_be_short_slow_or_empty(void **state)
{
    (void)state;
    struct stele_bucket_entry entries[4];
    struct stele_bucket_call call = {.list = {.entries = entries, .capacity = 4}};
    const char *const keys[] = {"a", "b", "c", "d"};
    size_t listed = 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(keys); i++)
        assert_int_equal(run(&call, STELE_BUCKET_PUT, keys[i]), STELE_BUCKET_OK);
    bucket.faults = (struct sim_bucket_faults){
        .short_pages = 1000, .false_more = 1000, .slow_pages = 1000, .slow_page_us = 60000000};
    while (listed < STELE_ARRAY_LEN(keys)) {
        const int64_t began_us = world.now_us;
        assert_int_equal(run(&call, STELE_BUCKET_LIST, ""), STELE_BUCKET_OK);
        assert_true(world.now_us - began_us >= 30000000 && call.list.has_more);
        assert_in_range(call.list.count, 1, 3);
        for (int i = 0; i < call.list.count; i++)
            assert_string_equal(entries[i].key, keys[listed++]);
        memcpy(call.list.after, entries[call.list.count - 1].key, sizeof(call.list.after));
    }
    assert_int_equal(run(&call, STELE_BUCKET_LIST, ""), STELE_BUCKET_OK);
    assert_true(call.list.count == 0 && !call.list.has_more);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(stores_reads_lists_and_deletes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_failed_put_may_take_effect, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_held_call_ends_by_cancel_timeout_or_death, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_bucket_takes_puts_after_a_delete, set_up, tear_down),
        cmocka_unit_test_setup_teardown(pages_may_be_short_slow_or_empty, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
