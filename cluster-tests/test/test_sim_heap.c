/* The simulator's heap exposes the use of memory that is not initialised, or freed. */
#include "base/test/support.h"
#include "cluster-tests/sim/runtime/sim_heap.h"

#include <string.h>

static void test_resize_moves_and_adds_garbage(void **state)
{
    struct sim_heap heap;
    (void)state;
    sim_heap_init(&heap);
    unsigned char *before = sim_heap_resize(&heap, NULL, 4);
    assert_int_equal(before[3], SIM_HEAP_GARBAGE);
    memcpy(before, "abc", 4);
    unsigned char *after = sim_heap_resize(&heap, before, 5);
    assert_true(after != before);
    assert_memory_equal(after, "abc", 4);
    assert_int_equal(after[4], SIM_HEAP_GARBAGE);
    sim_heap_deinit(&heap);
    assert_int_equal(heap.overwritten_bytes, 0);
}

#ifndef STELE_SANITIZED_ADDRESSES
static void test_use_after_free_shows(void **state)
{
    struct sim_heap heap;
    (void)state;
    sim_heap_init(&heap);
    unsigned char *freed = sim_heap_resize(&heap, NULL, 40);
    assert_null(sim_heap_resize(&heap, freed, 0));
    assert_int_equal(freed[39], SIM_HEAP_POISON);
    freed[39] = 0;
    for (int i = 0; i < SIM_HEAP_KEPT_MAX; i++)
        assert_null(sim_heap_resize(&heap, sim_heap_resize(&heap, NULL, 8), 0));
    assert_int_equal(heap.overwritten_bytes, 40);
    sim_heap_deinit(&heap);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_resize_moves_and_adds_garbage),
#ifndef STELE_SANITIZED_ADDRESSES
        cmocka_unit_test(test_use_after_free_shows),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
