/* Subscription patterns as release 0.4 read them: PCRE2 regular expressions. The matcher does not backtrack, and its
 * work on one name is limited. A name outside ASCII is matched by code point, and a dot also matches a line break.
 * PCRE2 also knows the Unicode classes and cases. */
#ifndef STELE_COORDINATOR_PCRE_PATTERN_H
#define STELE_COORDINATOR_PCRE_PATTERN_H

#include "coordinator/patterns/regex.h"

struct stele_pcre_pattern;

/** Errors: NO_MEMORY; INVALID_REGULAR_EXPRESSION. */
STELE_MUST_CHECK enum stele_err stele_pcre_pattern_new(struct stele_mem *mem, const char *text,
                                                       struct stele_pcre_pattern **out_pattern);
/** NULL is fine. */
void stele_pcre_pattern_free(struct stele_pcre_pattern *pattern);
/** Errors: NO_MEMORY; INVALID_REGULAR_EXPRESSION, with the reason in `error`, which may be NULL, if the pattern takes
 * too much work on this name or uses what the matcher does not support. */
STELE_MUST_CHECK enum stele_err stele_pcre_pattern_match(struct stele_pcre_pattern *pattern, const char *name,
                                                         bool *out_is_match, struct stele_error *error);
/** The steps that the latest match took. */
size_t stele_pcre_pattern_steps(const struct stele_pcre_pattern *pattern);
size_t stele_pcre_pattern_bytes(const struct stele_pcre_pattern *pattern);

/** Adds to `inout_set` the characters of topic names that are in a Unicode category or script, such as "Lu" or "Latin".
 * Errors: NO_MEMORY; INVALID_REGULAR_EXPRESSION (there is none of that name). */
STELE_MUST_CHECK enum stele_err stele_pcre_property(struct stele_mem *mem, const char *name, size_t name_bytes,
                                                    struct stele_char_set *inout_set);
/** Whether a code point is in such a category or script. Errors: the same. */
STELE_MUST_CHECK enum stele_err stele_pcre_property_has(struct stele_mem *mem, const char *name, size_t name_bytes,
                                                        bool ignores_case, unsigned point, bool *out_is_member);
/** Whether any case of a code point is in a range. Takes time in proportion to the range. Errors: the same. */
STELE_MUST_CHECK enum stele_err stele_pcre_range_has(struct stele_mem *mem, unsigned low, unsigned high, unsigned point,
                                                     bool *out_is_member);

#endif
