/* Subscription patterns: PCRE2 regular expressions that must match a whole topic name. The matcher does not backtrack,
 * and its work on one name is limited. */
#ifndef STELE_COORDINATOR_PATTERN_H
#define STELE_COORDINATOR_PATTERN_H

#include "base/err.h"
#include "base/mem.h"

enum { STELE_PATTERN_BYTES_MAX = 1024 };

struct stele_pattern;

/** Errors: NO_MEMORY; INVALID_REGULAR_EXPRESSION, with the reason in `error`, which may be NULL. */
STELE_MUST_CHECK enum stele_err stele_pattern_new(struct stele_mem *mem, const char *text,
                                                  struct stele_pattern **out_pattern, struct stele_error *error);
/** NULL is fine. */
void stele_pattern_free(struct stele_pattern *pattern);
/** Errors: as above, if the pattern takes too much work on this name or uses what the matcher does not support. */
STELE_MUST_CHECK enum stele_err stele_pattern_match(struct stele_pattern *pattern, const char *name, bool *out_is_match,
                                                    struct stele_error *error);
/** The steps that the latest match took. */
size_t stele_pattern_steps(const struct stele_pattern *pattern);

#endif
