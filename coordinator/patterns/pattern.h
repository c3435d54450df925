/* Regular expressions that must match a whole name, which is any UTF-8 text. They have the syntax of RE2/J, as in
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
/** Errors: NO_MEMORY; INVALID_REGULAR_EXPRESSION, only for a pattern outside RE2/J's syntax that takes too much work on
 * this name. */
STELE_MUST_CHECK enum stele_err stele_pattern_match(struct stele_pattern *pattern, const char *name, bool *out_is_match,
                                                    struct stele_error *error);
/** Lets a dot match a line break in later matches, so that .* matches every name. */
void stele_pattern_let_dot_take_newline(struct stele_pattern *pattern);
/** A pattern's items are its alternatives outside all parentheses. One outside RE2/J's syntax is a single item. */
size_t stele_pattern_item_count(const struct stele_pattern *pattern);
/** Where an item ends in `text`, from which the pattern was compiled. The next one begins a byte later. */
size_t stele_pattern_item_end(const struct stele_pattern *pattern, const char *text, size_t index);
/** After a successful match: whether that item matches the name. */
bool stele_pattern_item_matched(const struct stele_pattern *pattern, size_t index);
/** Lets later matches give up after `steps_max` steps; 0: never. The result of one that took more is not valid. */
void stele_pattern_limit(struct stele_pattern *pattern, size_t steps_max);
/** The steps that the compilation or the latest match took. */
size_t stele_pattern_steps(const struct stele_pattern *pattern);
/** About how much memory it holds. */
size_t stele_pattern_bytes(const struct stele_pattern *pattern);

#endif
