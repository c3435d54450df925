/* Part of steled_guarded only: switches off the guard whose number is in the environment variable STELE_MUTATION. */
#include "base/guard.h"

#include <stdlib.h>

__attribute__((constructor)) static void read_mutation(void)
{
    const char *number = getenv("STELE_MUTATION");
    stele_mutation = number == NULL ? 0 : (int)strtol(number, NULL, 10);
}
