/* Safety guards that tests can switch off one at a time, to prove that the simulators notice (docs/dev/simulator.md).
 *
 * A guard is written as `if (STELE_GUARD(18) ? offset > start : offset >= start)`, with the mutation's number. In the
 * product it is the constant true. In a build with the CMake option STELE_MUTATIONS, `stele_mutation` is the number of
 * the guard that is off, or 0. Every program of such a build reads it from the environment variable STELE_MUTATION. */
#ifndef STELE_BASE_GUARD_H
#define STELE_BASE_GUARD_H

#include <stdbool.h>

#ifdef STELE_MUTATIONS
extern int stele_mutation;
#define STELE_GUARD(number) (stele_mutation != (number))
#else
#define STELE_GUARD(number) true
#endif

#endif
