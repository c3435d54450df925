#include "coordinator/patterns/pcre_pattern.h"

#include "coordinator/patterns/regex_class.h"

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
    WIDE_RANGES_MAX = 4,   /* that end above U+FFFF: if the case is ignored, each takes milliseconds to compile */
};

struct stele_pcre_pattern {
    struct stele_mem *mem;
    pcre2_code *code;
    pcre2_match_context *context;
    pcre2_match_data *match;
    size_t steps, code_bytes;
    struct stele_pcre_pattern *unicode; /* the same for names outside ASCII; NULL until there is one */
    char text[];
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

static enum stele_err compile(struct stele_pcre_pattern *pattern, pcre2_general_context *general, uint32_t options)
{
    pcre2_compile_context *context = pcre2_compile_context_create(general);
    if (context == NULL)
        return STELE_NO_MEMORY;
    pcre2_set_parens_nest_limit(context, NESTING_MAX);
    int code;
    PCRE2_SIZE position;
    pattern->code = pcre2_compile((PCRE2_SPTR)pattern->text, PCRE2_ZERO_TERMINATED,
                                  PCRE2_ANCHORED | PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS | PCRE2_DOTALL | options,
                                  &code, &position, context);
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

static enum stele_err create(struct stele_mem *mem, const char *text, uint32_t options,
                             struct stele_pcre_pattern **out_pattern)
{
    *out_pattern = NULL;
    if (strlen(text) > PATTERN_BYTES_MAX)
        return STELE_INVALID_REGULAR_EXPRESSION;
    struct stele_pcre_pattern *pattern = stele_mem_alloc(mem, STELE_MEM_GROUPS, sizeof *pattern + strlen(text) + 1);
    if (pattern == NULL)
        return STELE_NO_MEMORY;
    pattern->mem = mem;
    memcpy(pattern->text, text, strlen(text) + 1);
    pcre2_general_context *general = pcre2_general_context_create(allocate, release, mem);
    enum stele_err err = general == NULL ? STELE_NO_MEMORY : compile(pattern, general, options);
    pcre2_general_context_free(general);
    if (err == STELE_OK)
        *out_pattern = pattern;
    else
        stele_pcre_pattern_free(pattern);
    return err;
}

enum stele_err stele_pcre_pattern_new(struct stele_mem *mem, const char *text, struct stele_pcre_pattern **out_pattern)
{
    return create(mem, text, PCRE2_NEVER_UTF, out_pattern);
}

void stele_pcre_pattern_free(struct stele_pcre_pattern *pattern)
{
    for (struct stele_pcre_pattern *next; pattern != NULL; pattern = next) {
        next = pattern->unicode;
        pcre2_match_data_free(pattern->match);
        pcre2_match_context_free(pattern->context);
        pcre2_code_free(pattern->code);
        stele_mem_free(pattern->mem, pattern);
    }
}

static enum stele_err match(struct stele_pcre_pattern *pattern, const char *name, bool *out_is_match,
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
                           "cannot match the pattern against %.249s: %s; simplify it, or use a list of names", name,
                           (const char *)reason);
}

/* Writes a code point as UTF-8, with a NUL, and returns the place of the NUL. */
static char *put_point(char *out, unsigned point)
{
    const int rest = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    *out++ = (char)(rest == 0 ? point : (0xff80U >> rest | point >> 6 * rest) & 0xff);
    for (int i = rest - 1; i >= 0; i--)
        *out++ = (char)(0x80 | (point >> 6 * i & 0x3f));
    *out = 0;
    return out;
}

static enum stele_err add_unicode(struct stele_pcre_pattern *pattern, struct stele_error *error)
{
    int wide_ranges = 0;
    for (const char *at = pattern->text; *at != 0; at++)
        wide_ranges += at[0] == '-' && (unsigned char)at[at[1] == '\\' ? 2 : 1] >= 0xf0;
    const enum stele_err err = wide_ranges > WIDE_RANGES_MAX
                                   ? STELE_INVALID_REGULAR_EXPRESSION
                                   : create(pattern->mem, pattern->text, PCRE2_UTF, &pattern->unicode);
    if (err != STELE_INVALID_REGULAR_EXPRESSION)
        return err;
    return stele_error_set(error, err, "cannot match the pattern against a name outside ASCII; use the syntax of RE2");
}

enum stele_err stele_pcre_pattern_match(struct stele_pcre_pattern *pattern, const char *name, bool *out_is_match,
                                        struct stele_error *error)
{
    const char *at = name;
    while (*at != 0 && (unsigned char)*at < 128)
        at++;
    if (*at == 0)
        return match(pattern, name, out_is_match, error);
    *out_is_match = false;
    enum stele_err err = pattern->unicode == NULL ? add_unicode(pattern, error) : STELE_OK;
    if (err != STELE_OK)
        return err;
    char *valid = stele_mem_raw(pattern->mem, STELE_MEM_GROUPS, 3 * strlen(name) + 1), *out = valid;
    if (valid == NULL)
        return STELE_NO_MEMORY;
    for (at = name; *at != 0;)
        out = put_point(out, stele_regex_next_point(&at));
    err = match(pattern->unicode, valid, out_is_match, error);
    pattern->steps = pattern->unicode->steps;
    stele_mem_free(pattern->mem, valid);
    return err;
}

size_t stele_pcre_pattern_steps(const struct stele_pcre_pattern *pattern)
{
    return pattern->steps;
}

size_t stele_pcre_pattern_bytes(const struct stele_pcre_pattern *pattern)
{
    return sizeof *pattern + strlen(pattern->text) + pattern->code_bytes;
}

enum stele_err stele_pcre_property(struct stele_mem *mem, const char *name, size_t name_bytes,
                                   struct stele_char_set *inout_set)
{
    /* All characters of one run have the same category and script. */
    static const char *const runs[] = {"--", "..", "09", "AZ", "__", "az"};
    char text[48];
    struct stele_pcre_pattern *pattern = NULL;
    if (name_bytes + sizeof "\\p{}" > sizeof text)
        return STELE_INVALID_REGULAR_EXPRESSION;
    (void)snprintf(text, sizeof text, "\\p{%.*s}", (int)name_bytes, name);
    enum stele_err err = stele_pcre_pattern_new(mem, text, &pattern);
    for (size_t i = 0; err == STELE_OK && i < STELE_ARRAY_LEN(runs); i++) {
        bool is_member;
        err = stele_pcre_pattern_match(pattern, runs[i] + 1, &is_member, NULL);
        for (char c = runs[i][0]; is_member && c <= runs[i][1]; c++)
            stele_char_set_add(inout_set, (unsigned)c);
    }
    stele_pcre_pattern_free(pattern);
    return err;
}

static enum stele_err class_has(struct stele_mem *mem, const char *text, unsigned point, bool *out_is_member)
{
    char name[5];
    struct stele_pcre_pattern *pattern = NULL;
    *out_is_member = false;
    (void)put_point(name, point);
    enum stele_err err = create(mem, text, PCRE2_UTF, &pattern);
    if (err == STELE_OK)
        err = match(pattern, name, out_is_member, NULL);
    stele_pcre_pattern_free(pattern);
    return err;
}

enum stele_err stele_pcre_property_has(struct stele_mem *mem, const char *name, size_t name_bytes, bool ignores_case,
                                       unsigned point, bool *out_is_member)
{
    char text[48];
    (void)snprintf(text, sizeof text, "\\p{%.*s}", (int)name_bytes, name);
    /* PCRE2 does not fold the case of a category. */
    const bool is_cased = strcmp(text, "\\p{Lu}") == 0 || strcmp(text, "\\p{Ll}") == 0 || strcmp(text, "\\p{Lt}") == 0;
    return class_has(mem, ignores_case && is_cased ? "\\p{L&}" : text, point, out_is_member);
}

enum stele_err stele_pcre_range_has(struct stele_mem *mem, unsigned low, unsigned high, unsigned point,
                                    bool *out_is_member)
{
    enum { SURROGATE_MIN = 0xd800, SURROGATE_MAX = 0xdfff }; /* PCRE2 refuses them as the ends of a range */
    char text[48];
    low = low >= SURROGATE_MIN && low <= SURROGATE_MAX ? SURROGATE_MAX + 1 : low;
    high = high >= SURROGATE_MIN && high <= SURROGATE_MAX ? SURROGATE_MIN - 1 : high;
    (void)snprintf(text, sizeof text, "(?i)[\\x{%x}-\\x{%x}]", low, high);
    return class_has(mem, text, point, out_is_member);
}
