/* What tests need of the machines, and the product does not have: guards that can be switched off (base/guard.h), and
 * marks of the places that a run reached.
 *
 * A machine that marks places has a field `uint64_t reached`; `point` is an enumerator below 64. */
#ifndef STELE_REPLICATION_GUARD_H
#define STELE_REPLICATION_GUARD_H

#include "base/guard.h"

#include <stdint.h>

#ifdef STELE_MUTATIONS
#define STELE_REACHED(machine, point) ((machine)->reached |= UINT64_C(1) << (point))
#else
#define STELE_REACHED(machine, point) ((void)0)
#endif

#endif
