/* The code relies on an initializer clearing a whole union. C does not promise that; a compiler flag does. */
#include "base/test/support.h"

enum { WORDS = 8, STACK_BYTES = 1024 };

union value {
    char small;
    uint64_t large[WORDS];
};

[[gnu::noinline]] static void fill_the_stack(void)
{
    volatile unsigned char bytes[STACK_BYTES];
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = UINT8_MAX;
}

[[gnu::noinline]] static void expect_cleared_unions(void)
{
    static const uint64_t zeros[WORDS];
    union value zeroed = {0}, designated = {.small = 0};
    assert_memory_equal(&zeroed, zeros, sizeof(zeros));
    assert_memory_equal(&designated, zeros, sizeof(zeros));
}

static void an_initializer_clears_the_whole_union(void **)
{
    fill_the_stack();
    expect_cleared_unions();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_initializer_clears_the_whole_union)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
