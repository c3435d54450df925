#include "node/core/principal_mapping.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <string.h>

enum { RULES_MAX = 32, GROUPS = 10, MATCH_STEPS_MAX = 100000, MATCH_HEAP_KIB_MAX = 1024 };

struct rule {
    pcre2_code *code; /* NULL: DEFAULT */
    const char *replacement;
    size_t replacement_bytes;
    char letter_case; /* 'L', 'U' or 0 */
};

struct stele_principal_mapping {
    struct stele_mem *mem;
    pcre2_general_context *general;
    pcre2_compile_context *compiling;
    pcre2_match_context *matching;
    struct rule rules[RULES_MAX];
    int count;
    char text[];
};

static void *allocate(PCRE2_SIZE bytes, void *mem)
{
    return stele_mem_raw(mem, STELE_MEM_NODE, bytes);
}

static void release(void *block, void *mem)
{
    stele_mem_free(mem, block);
}

static enum stele_err refuse(const struct stele_principal_mapping *mapping, const char *why, struct stele_error *error)
{
    return stele_error_set(error, STELE_INVALID_CONFIG, "ssl.principal.mapping.rules: rule %d: %s", mapping->count,
                           why);
}

/* The next slash that is not escaped; NULL: there is none. */
static const char *find_slash(const char *at)
{
    for (; *at != 0 && *at != '/'; at++)
        at += at[0] == '\\' && at[1] != 0;
    return *at == '/' ? at : NULL;
}

static bool has_valid_references(const struct rule *rule)
{
    uint32_t groups = 0;
    pcre2_pattern_info(rule->code, PCRE2_INFO_CAPTURECOUNT, &groups);
    for (const char *at = rule->replacement; at < rule->replacement + rule->replacement_bytes; at++) {
        if (*at == '$' && (at[1] < '0' || at[1] > '9' || (uint32_t)(at[1] - '0') > groups))
            return false;
        at += *at == '\\';
    }
    return true;
}

static enum stele_err read_rule(struct stele_principal_mapping *mapping, const char **inout_at,
                                struct stele_error *error)
{
    struct rule *rule = &mapping->rules[mapping->count++];
    if (strncmp(*inout_at, "DEFAULT", strlen("DEFAULT")) == 0) {
        *inout_at += strlen("DEFAULT");
        return STELE_OK;
    }
    const char *pattern = strncmp(*inout_at, "RULE:", strlen("RULE:")) == 0 ? *inout_at + strlen("RULE:") : NULL;
    const char *first = pattern != NULL ? find_slash(pattern) : NULL;
    const char *second = first != NULL ? find_slash(first + 1) : NULL;
    if (second == NULL)
        return refuse(mapping, "write DEFAULT or RULE:pattern/replacement/, optionally followed by L or U", error);
    int code = 0;
    PCRE2_SIZE position = 0;
    rule->code =
        pcre2_compile((PCRE2_SPTR)pattern, (size_t)(first - pattern),
                      PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_NEVER_UTF, &code, &position, mapping->compiling);
    if (rule->code == NULL && code == PCRE2_ERROR_HEAP_FAILED)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    if (rule->code == NULL) {
        PCRE2_UCHAR reason[160] = {0};
        pcre2_get_error_message(code, reason, sizeof(reason));
        return refuse(mapping, (const char *)reason, error);
    }
    rule->replacement = first + 1;
    rule->replacement_bytes = (size_t)(second - rule->replacement);
    if (second[1] == 'L' || second[1] == 'U')
        rule->letter_case = second[1];
    *inout_at = second + 1 + (rule->letter_case != 0);
    return has_valid_references(rule) ? STELE_OK : refuse(mapping, "a $ must name a group of the pattern", error);
}

static enum stele_err read_rules(struct stele_principal_mapping *mapping, struct stele_error *error)
{
    static const char blanks[] = " \t\n";
    const char *at = mapping->text + strspn(mapping->text, blanks);
    if (*at == 0)
        mapping->count = 1;
    while (*at != 0) {
        if (mapping->count == RULES_MAX)
            return refuse(mapping, "no more rules may follow it", error);
        enum stele_err err = read_rule(mapping, &at, error);
        if (err != STELE_OK)
            return err;
        at += strspn(at, blanks);
        if (*at != 0 && *at++ != ',')
            return refuse(mapping, "a comma must follow it", error);
        at += strspn(at, blanks);
    }
    return STELE_OK;
}

enum stele_err stele_principal_mapping_new(struct stele_mem *mem, const char *rules,
                                           struct stele_principal_mapping **out_mapping, struct stele_error *error)
{
    struct stele_principal_mapping *mapping =
        stele_mem_alloc(mem, STELE_MEM_NODE, sizeof(*mapping) + strlen(rules) + 1);
    if (mapping == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    mapping->mem = mem;
    memcpy(mapping->text, rules, strlen(rules) + 1);
    mapping->general = pcre2_general_context_create(allocate, release, mem);
    if (mapping->general != NULL) {
        mapping->compiling = pcre2_compile_context_create(mapping->general);
        mapping->matching = pcre2_match_context_create(mapping->general);
    }
    enum stele_err err = mapping->compiling != NULL && mapping->matching != NULL
                             ? read_rules(mapping, error)
                             : stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    if (err != STELE_OK) {
        stele_principal_mapping_free(mapping);
        return err;
    }
    pcre2_set_match_limit(mapping->matching, MATCH_STEPS_MAX);
    pcre2_set_heap_limit(mapping->matching, MATCH_HEAP_KIB_MAX);
    *out_mapping = mapping;
    return STELE_OK;
}

void stele_principal_mapping_free(struct stele_principal_mapping *mapping)
{
    if (mapping == NULL)
        return;
    for (int i = 0; i < mapping->count; i++)
        pcre2_code_free(mapping->rules[i].code);
    pcre2_match_context_free(mapping->matching);
    pcre2_compile_context_free(mapping->compiling);
    pcre2_general_context_free(mapping->general);
    stele_mem_free(mapping->mem, mapping);
}

static bool append(char name[STELE_MAPPED_NAME_BYTES], size_t *inout_count, const char *bytes, size_t count)
{
    if (count >= STELE_MAPPED_NAME_BYTES - *inout_count)
        return false;
    memcpy(name + *inout_count, bytes, count);
    *inout_count += count;
    name[*inout_count] = 0;
    return true;
}

static bool replace(const struct rule *rule, const char *subject, const PCRE2_SIZE *groups, char *out_name)
{
    size_t count = 0;
    bool fits = true;
    for (const char *at = rule->replacement; fits && at < rule->replacement + rule->replacement_bytes; at++) {
        if (*at != '$') {
            at += *at == '\\';
            fits = append(out_name, &count, at, 1);
            continue;
        }
        const PCRE2_SIZE *group = &groups[2 * (size_t)(*++at - '0')];
        if (group[0] != PCRE2_UNSET && group[1] > group[0])
            fits = append(out_name, &count, subject + group[0], group[1] - group[0]);
    }
    for (char *at = out_name; *at != 0; at++) {
        if ((rule->letter_case == 'L' && *at >= 'A' && *at <= 'Z') ||
            (rule->letter_case == 'U' && *at >= 'a' && *at <= 'z'))
            *at ^= 'a' - 'A';
    }
    return fits;
}

/* END: the rule does not apply. */
static enum stele_err apply(const struct stele_principal_mapping *mapping, const struct rule *rule, const char *subject,
                            char *out_name)
{
    if (rule->code == NULL)
        return append(out_name, &(size_t){0}, subject, strlen(subject)) ? STELE_OK : STELE_TOO_LARGE;
    pcre2_match_data *match = pcre2_match_data_create(GROUPS, mapping->general);
    if (match == NULL)
        return STELE_NO_MEMORY;
    const int result = pcre2_match(rule->code, (PCRE2_SPTR)subject, strlen(subject), 0, 0, match, mapping->matching);
    enum stele_err err = result == PCRE2_ERROR_NOMATCH    ? STELE_END
                         : result == PCRE2_ERROR_NOMEMORY ? STELE_NO_MEMORY
                                                          : STELE_TOO_LARGE;
    if (result >= 0 && replace(rule, subject, pcre2_get_ovector_pointer(match), out_name))
        err = STELE_OK;
    pcre2_match_data_free(match);
    return err;
}

/* What the rules give for one spelling. */
struct outcome {
    enum stele_err err;
    int rule; /* the first that applies; RULES_MAX: none */
    bool is_default;
};

static struct outcome map_spelling(const struct stele_principal_mapping *mapping, const char *subject, char *out_name)
{
    static const struct rule by_default = {.code = NULL};
    out_name[0] = 0;
    for (int i = 0; subject != NULL && i < (mapping != NULL ? mapping->count : 1); i++) {
        const struct rule *rule = mapping != NULL ? &mapping->rules[i] : &by_default;
        enum stele_err err = apply(mapping, rule, subject, out_name);
        if (err == STELE_OK && out_name[0] == 0 && subject[0] != 0)
            err = STELE_NOT_FOUND;
        if (err != STELE_END)
            return (struct outcome){.err = err, .rule = i, .is_default = rule->code == NULL};
    }
    return (struct outcome){.err = STELE_NOT_FOUND, .rule = RULES_MAX};
}

enum stele_err stele_principal_map(const struct stele_principal_mapping *mapping, const char *subject,
                                   const char *legacy_subject, struct stele_mapped_names *out_names)
{
    const struct outcome kafka = map_spelling(mapping, subject, out_names->name);
    const struct outcome legacy = map_spelling(mapping, legacy_subject, out_names->legacy_name);
    if (kafka.err == STELE_NO_MEMORY || legacy.err == STELE_NO_MEMORY)
        return STELE_NO_MEMORY;
    /* Kafka's spelling is the longer one, so it alone may be too long. */
    if (legacy.rule < kafka.rule || (legacy.rule == kafka.rule && kafka.err != STELE_OK)) {
        memcpy(out_names->name, out_names->legacy_name, sizeof(out_names->name));
        out_names->legacy_name[0] = 0;
        return legacy.err;
    }
    if (legacy.err != STELE_OK || (legacy.rule != kafka.rule && !legacy.is_default) ||
        strcmp(out_names->name, out_names->legacy_name) == 0)
        out_names->legacy_name[0] = 0;
    return kafka.err;
}
