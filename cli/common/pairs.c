#include "cli/common/pairs.h"

#include "node/core/settings.h"

#include <stdio.h>
#include <string.h>

/* Whether a setting starts here. A comma is otherwise part of a value, as in "compact,delete" or "cn=app,ou=it". */
static bool starts_setting(const char *text)
{
    char name[128];
    int count = 0;
    const struct stele_setting_row *rows = stele_node_setting_rows(&count);
    const size_t bytes = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789._-");
    if (text[bytes] != '=' || text[0] < 'a' || text[0] > 'z')
        return false;
    (void)snprintf(name, sizeof(name), "%.*s", (int)bytes, text);
    return strchr(name, '.') != NULL || stele_settings_find(rows, count, name, true, NULL) != NULL;
}

static const char *after_comma(const char *comma)
{
    return comma + 1 + strspn(comma + 1, " ");
}

/* The comma before the next setting, or the end of the text. */
static const char *end_of_value(const char *value)
{
    const char *at = value + strcspn(value, ",");
    while (*at != 0 && !starts_setting(after_comma(at)))
        at += 1 + strcspn(at + 1, ",");
    return at;
}

/* NULL: there is no room. */
static const char *keep(struct stele_cli_pairs *pairs, const char *from, const char *end)
{
    const size_t bytes = (size_t)(end - from);
    char *kept = pairs->texts + pairs->used;
    if (*end == 0)
        return from;
    if (bytes >= sizeof(pairs->texts) - pairs->used)
        return NULL;
    memcpy(kept, from, bytes);
    kept[bytes] = 0;
    pairs->used += bytes + 1;
    return kept;
}

/* Returns where the next setting of the argument starts, its end, or NULL for a failure. */
static const char *take_pair(struct stele_cli_pairs *pairs, const char *text)
{
    const char *equals = strchr(text, '=');
    if (equals == NULL || equals == text || pairs->count == STELE_CLI_LIST_MAX)
        return NULL;
    const char *value = equals + 1, *end = end_of_value(value);
    const bool is_bracketed = end - value >= 2 && value[0] == '[' && end[-1] == ']' &&
                              memmem(value, (size_t)(end - value), "::", 2) == NULL; /* not an IPv6 address */
    const struct stele_setting setting = {.name = keep(pairs, text, equals),
                                          .value = keep(pairs, value + is_bracketed, end - is_bracketed)};
    if (setting.name == NULL || setting.value == NULL)
        return NULL;
    pairs->settings[pairs->count++] = setting;
    return *end == 0 ? end : after_comma(end);
}

bool stele_cli_pairs(const struct stele_cli_list *list, struct stele_cli_pairs *out_pairs, const char **out_bad)
{
    for (size_t i = 0; i < list->count; i++) {
        const char *at = list->items[i];
        do {
            *out_bad = at;
            at = take_pair(out_pairs, at);
            if (at == NULL)
                return false;
        } while (*at != 0);
    }
    return true;
}
