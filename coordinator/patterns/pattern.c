#include "coordinator/patterns/pattern.h"

#include "coordinator/patterns/pcre_pattern.h"

#include <string.h>

enum { PCRE_STEP_COST = 4 }; /* in steps of the automaton */

struct stele_pattern {
    struct stele_mem *mem;
    struct stele_regex regex;
    struct stele_pcre_pattern *pcre; /* NULL: `regex` is used */
};

enum stele_err stele_pattern_new(struct stele_mem *mem, const char *text, struct stele_pattern **out_pattern,
                                 struct stele_error *error)
{
    *out_pattern = NULL;
    if (strlen(text) > STELE_PATTERN_BYTES_MAX)
        return stele_error_set(error, STELE_INVALID_REGULAR_EXPRESSION,
                               "the pattern has %zu bytes and the limit is %d; shorten it, or subscribe to a list",
                               strlen(text), STELE_PATTERN_BYTES_MAX);
    struct stele_pattern *pattern = stele_mem_alloc(mem, STELE_MEM_GROUPS, sizeof *pattern);
    if (pattern == NULL)
        return STELE_NO_MEMORY;
    pattern->mem = mem;
    struct stele_error reason = {0};
    enum stele_err err = stele_regex_init(mem, text, &pattern->regex, &reason);
    if (err == STELE_INVALID_REGULAR_EXPRESSION)
        err = stele_pcre_pattern_new(mem, text, &pattern->pcre);
    if (err == STELE_OK) {
        *out_pattern = pattern;
        return STELE_OK;
    }
    stele_pattern_free(pattern);
    return err == STELE_NO_MEMORY ? err : stele_error_set(error, err, "%s", reason.text);
}

enum stele_err stele_pattern_check_old(struct stele_mem *mem, const char *text, struct stele_error *error)
{
    struct stele_pcre_pattern *pcre;
    enum stele_err err = stele_pcre_pattern_new(mem, text, &pcre);
    stele_pcre_pattern_free(pcre);
    if (err != STELE_INVALID_REGULAR_EXPRESSION)
        return err;
    return stele_error_set(error, err,
                           "this pattern needs feature level 6, because release 0.4 cannot read it: upgrade every "
                           "node, then run: stele cluster level 6");
}

void stele_pattern_free(struct stele_pattern *pattern)
{
    if (pattern == NULL)
        return;
    stele_regex_deinit(pattern->mem, &pattern->regex);
    stele_pcre_pattern_free(pattern->pcre);
    stele_mem_free(pattern->mem, pattern);
}

enum stele_err stele_pattern_match(struct stele_pattern *pattern, const char *name, bool *out_is_match,
                                   struct stele_error *error)
{
    if (pattern->pcre != NULL)
        return stele_pcre_pattern_match(pattern->pcre, name, out_is_match, error);
    *out_is_match = stele_regex_matches(&pattern->regex, name);
    return pattern->regex.err;
}

void stele_pattern_let_dot_take_newline(struct stele_pattern *pattern)
{
    pattern->regex.dot_takes_newline = true;
}

size_t stele_pattern_item_count(const struct stele_pattern *pattern)
{
    return pattern->pcre != NULL ? 1 : pattern->regex.item_count;
}

size_t stele_pattern_item_end(const struct stele_pattern *pattern, const char *text, size_t index)
{
    return pattern->pcre != NULL ? strlen(text) : pattern->regex.items[index].text_end;
}

bool stele_pattern_item_matched(const struct stele_pattern *pattern, size_t index)
{
    return pattern->pcre != NULL || stele_regex_item_matched(&pattern->regex, index);
}

void stele_pattern_limit(struct stele_pattern *pattern, size_t steps_max)
{
    pattern->regex.steps_max = steps_max;
}

size_t stele_pattern_steps(const struct stele_pattern *pattern)
{
    return pattern->pcre != NULL ? PCRE_STEP_COST * stele_pcre_pattern_steps(pattern->pcre) : pattern->regex.steps;
}

size_t stele_pattern_bytes(const struct stele_pattern *pattern)
{
    return sizeof *pattern +
           (pattern->pcre != NULL ? stele_pcre_pattern_bytes(pattern->pcre) : stele_regex_bytes(&pattern->regex));
}
