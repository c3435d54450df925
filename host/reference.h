/* The reference pages that steled prints: docs/settings.md and docs/metrics.md. Each page has one table for each
 * subject, and every setting or metric is in exactly one table. Scripts read the rows, so their columns stay. */
#ifndef STELE_HOST_REFERENCE_H
#define STELE_HOST_REFERENCE_H

#include "base/mem.h"

/** Prints to standard output. Returns false if memory ran out; the page is then incomplete. */
STELE_MUST_CHECK bool stele_reference_print_settings(struct stele_mem *mem);
/** Prints to standard output. */
void stele_reference_print_metrics(void);

#endif
