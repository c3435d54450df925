#include "coordinator/pcre_pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdio.h>
#include <string.h>

enum {
    PATTERN_BYTES_MAX = 1024,
    COMPILED_BYTES_MAX = 32 << 10,
    WORKSPACE_INTS = 3072, /* about 500 simultaneous states */
    STEPS_MAX = 10000,     /* pattern items tried on one name */
    NESTING_MAX = 16,      /* of parentheses, and of the matcher's recursion */
};

struct stele_pcre_pattern {
    struct stele_mem *mem;
    pcre2_code *code;
    pcre2_match_context *context;
    pcre2_match_data *match;
    size_t steps, code_bytes;
};

static void *allocate(PCRE2_SIZE bytes, void *mem)
{
    return stele_mem_raw(mem, STELE_MEM_GROUPS, bytes);
}

static void release(void *block, void *mem)
{
    stele_mem_free(mem, block);
}

/** PCRE2 calls this before each pattern item. Its own match limit does not count the DFA matcher's states. */
static int count_step(pcre2_callout_block *block, void *arg)
{
    (void)block;
    struct stele_pcre_pattern *pattern = arg;
    return ++pattern->steps > STEPS_MAX ? PCRE2_ERROR_MATCHLIMIT : 0;
}

static enum stele_err compile(struct stele_pcre_pattern *pattern, pcre2_general_context *general, const char *text)
{
    pcre2_compile_context *context = pcre2_compile_context_create(general);
    if (context == NULL)
        return STELE_NO_MEMORY;
    pcre2_set_parens_nest_limit(context, NESTING_MAX);
    int code;
    PCRE2_SIZE position;
    pattern->code = pcre2_compile((PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED,
                                  PCRE2_ANCHORED | PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS | PCRE2_NEVER_UTF, &code,
                                  &position, context);
    pcre2_compile_context_free(context);
    if (pattern->code == NULL)
        return code == PCRE2_ERROR_HEAP_FAILED ? STELE_NO_MEMORY : STELE_INVALID_REGULAR_EXPRESSION;
    uint32_t references = 0;
    pcre2_pattern_info(pattern->code, PCRE2_INFO_BACKREFMAX, &references);
    pcre2_pattern_info(pattern->code, PCRE2_INFO_SIZE, &pattern->code_bytes);
    if (references > 0 || pattern->code_bytes > COMPILED_BYTES_MAX)
        return STELE_INVALID_REGULAR_EXPRESSION;
    pattern->context = pcre2_match_context_create(general);
    pattern->match = pcre2_match_data_create(1, general);
    if (pattern->context == NULL || pattern->match == NULL)
        return STELE_NO_MEMORY;
    pcre2_set_callout(pattern->context, count_step, pattern);
    pcre2_set_depth_limit(pattern->context, NESTING_MAX);
    return STELE_OK;
}

enum stele_err stele_pcre_pattern_new(struct stele_mem *mem, const char *text, struct stele_pcre_pattern **out_pattern)
{
    *out_pattern = NULL;
    if (strlen(text) > PATTERN_BYTES_MAX)
        return STELE_INVALID_REGULAR_EXPRESSION;
    struct stele_pcre_pattern *pattern = stele_mem_alloc(mem, STELE_MEM_GROUPS, sizeof *pattern);
    if (pattern == NULL)
        return STELE_NO_MEMORY;
    pattern->mem = mem;
    pcre2_general_context *general = pcre2_general_context_create(allocate, release, mem);
    enum stele_err err = general == NULL ? STELE_NO_MEMORY : compile(pattern, general, text);
    pcre2_general_context_free(general);
    if (err == STELE_OK)
        *out_pattern = pattern;
    else
        stele_pcre_pattern_free(pattern);
    return err;
}

void stele_pcre_pattern_free(struct stele_pcre_pattern *pattern)
{
    if (pattern == NULL)
        return;
    pcre2_match_data_free(pattern->match);
    pcre2_match_context_free(pattern->context);
    pcre2_code_free(pattern->code);
    stele_mem_free(pattern->mem, pattern);
}

enum stele_err stele_pcre_pattern_match(struct stele_pcre_pattern *pattern, const char *name, bool *out_is_match,
                                        struct stele_error *error)
{
    int workspace[WORKSPACE_INTS];
    size_t bytes = strlen(name);
    pattern->steps = 0;
    int result = pcre2_dfa_match(pattern->code, (PCRE2_SPTR)name, bytes, 0, 0, pattern->match, pattern->context,
                                 workspace, WORKSPACE_INTS);
    /* The longest match comes first. */
    *out_is_match = result >= 0 && pcre2_get_ovector_pointer(pattern->match)[1] == bytes;
    if (result >= 0 || result == PCRE2_ERROR_NOMATCH)
        return STELE_OK;
    if (result == PCRE2_ERROR_NOMEMORY)
        return STELE_NO_MEMORY;
    PCRE2_UCHAR reason[160] = {0};
    pcre2_get_error_message(result, reason, sizeof reason);
    return stele_error_set(error, STELE_INVALID_REGULAR_EXPRESSION,
                           "cannot match the pattern against topic %s: %s; simplify it, or subscribe to a list", name,
                           (const char *)reason);
}

size_t stele_pcre_pattern_steps(const struct stele_pcre_pattern *pattern)
{
    return pattern->steps;
}

size_t stele_pcre_pattern_bytes(const struct stele_pcre_pattern *pattern)
{
    return sizeof *pattern + pattern->code_bytes;
}

enum stele_err stele_pcre_property(struct stele_mem *mem, const char *name, size_t name_bytes,
                                   struct stele_char_set *out_set)
{
    /* All characters of one run have the same category and script. */
    static const char *const runs[] = {"--", "..", "09", "AZ", "__", "az"};
    char text[48];
    struct stele_pcre_pattern *pattern = NULL;
    *out_set = (struct stele_char_set){0};
    if (name_bytes + sizeof "\\p{}" > sizeof text)
        return STELE_INVALID_REGULAR_EXPRESSION;
    (void)snprintf(text, sizeof text, "\\p{%.*s}", (int)name_bytes, name);
    enum stele_err err = stele_pcre_pattern_new(mem, text, &pattern);
    for (size_t i = 0; err == STELE_OK && i < STELE_ARRAY_LEN(runs); i++) {
        bool is_member;
        err = stele_pcre_pattern_match(pattern, runs[i] + 1, &is_member, NULL);
        for (char c = runs[i][0]; is_member && c <= runs[i][1]; c++)
            stele_char_set_add(out_set, (unsigned)c);
    }
    stele_pcre_pattern_free(pattern);
    return err;
}
