/* Subscription patterns: regular expressions that must match a whole topic name. They have the syntax of RE2/J, as in
 * Kafka. A pattern that is invalid there but that release 0.4 accepted, such as one with a lookahead, still works. */
#ifndef STELE_COORDINATOR_PATTERN_H
#define STELE_COORDINATOR_PATTERN_H

#include "base/err.h"
#include "base/mem.h"

enum { STELE_PATTERN_BYTES_MAX = INT16_MAX }; /* the longest string of Kafka's protocol */

struct stele_pattern;

/** Errors: NO_MEMORY; INVALID_REGULAR_EXPRESSION, with the reason in `error`, which may be NULL. */
STELE_MUST_CHECK enum stele_err stele_pattern_new(struct stele_mem *mem, const char *text,
                                                  struct stele_pattern **out_pattern, struct stele_error *error);
/** Whether a node of release 0.4 can compile the pattern. Errors: as above. */
STELE_MUST_CHECK enum stele_err stele_pattern_check_old(struct stele_mem *mem, const char *text,
                                                        struct stele_error *error);
/** NULL is fine. */
void stele_pattern_free(struct stele_pattern *pattern);
/** Errors: as above, and only for a pattern outside RE2/J's syntax that takes too much work on this name. */
STELE_MUST_CHECK enum stele_err stele_pattern_match(struct stele_pattern *pattern, const char *name, bool *out_is_match,
                                                    struct stele_error *error);
/** Lets later matches give up after `steps_max` steps; 0: never. The result of one that took more is not valid. */
void stele_pattern_limit(struct stele_pattern *pattern, size_t steps_max);
/** The steps that the compilation or the latest match took. */
size_t stele_pattern_steps(const struct stele_pattern *pattern);
/** About how much memory it holds. */
size_t stele_pattern_bytes(const struct stele_pattern *pattern);

#endif
