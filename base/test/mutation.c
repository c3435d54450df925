/* The switch of base/guard.h. Only builds with the CMake option STELE_MUTATIONS link it. */
#include "base/guard.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

int stele_mutation;

__attribute__((constructor)) static void read_mutation(void)
{
    const char *text = getenv("STELE_MUTATION");
    if (text == NULL)
        return;
    char *end = NULL;
    const long number = strtol(text, &end, 10);
    if (*end != '\0' || number < 0 || number > INT_MAX) {
        (void)fprintf(stderr, "STELE_MUTATION is '%s': set it to the number of a guard, such as 15, or to 0\n", text);
        exit(2);
    }
    stele_mutation = (int)number;
}
