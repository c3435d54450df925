/* With STELE_TEST=NAME in its environment, a unit test program runs only the test of that name. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

/* Nothing calls it, so base/CMakeLists.txt names it to the linker. */
void stele_test_select(void);

__attribute__((constructor)) void stele_test_select(void)
{
    const char *name = getenv("STELE_TEST");
    if (name != NULL && name[0] != '\0')
        cmocka_set_test_filter(name);
}
