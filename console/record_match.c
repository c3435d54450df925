#include "console/record_match.h"

#include "base/check.h"
#include "client/admin_select.h"

#include <string.h>

enum { WINDOW_BYTES = 4096 };

static void copy_lower(char *to, const char *from, size_t count)
{
    for (size_t i = 0; i < count; i++)
        to[i] = (char)(from[i] >= 'A' && from[i] <= 'Z' ? from[i] - 'A' + 'a' : from[i]);
}

bool stele_console_contains(const void *bytes, size_t count, const char *text)
{
    char window[WINDOW_BYTES], wanted[STELE_CONSOLE_TEXT_BYTES];
    const size_t wanted_bytes = strlen(text);
    STELE_ASSERT(wanted_bytes > 0 && wanted_bytes < sizeof(wanted));
    if (count < wanted_bytes)
        return false;
    copy_lower(wanted, text, wanted_bytes);
    /* The windows overlap, so that a match cannot fall between two. */
    for (size_t at = 0; at + wanted_bytes <= count; at += sizeof(window) - wanted_bytes + 1) {
        const size_t window_bytes = stele_min_size(count - at, sizeof(window));
        copy_lower(window, (const char *)bytes + at, window_bytes);
        if (memmem(window, window_bytes, wanted, wanted_bytes) != NULL)
            return true;
    }
    return false;
}

static bool equals(const void *bytes, size_t count, const char *text)
{
    return bytes != NULL && strlen(text) == count && memcmp(bytes, text, count) == 0;
}

/* A name may itself contain '='. */
static bool is_header(const char *text, const char *name, size_t name_bytes, const void *value, size_t value_bytes)
{
    if (strlen(text) < name_bytes || (name_bytes > 0 && memcmp(text, name, name_bytes) != 0))
        return false;
    return text[name_bytes] == 0 || (text[name_bytes] == '=' && equals(value, value_bytes, text + name_bytes + 1));
}

static bool has_text(const char *text, const void *key, size_t key_bytes, const void *value, size_t value_bytes)
{
    return (key != NULL && stele_console_contains(key, key_bytes, text)) ||
           (value != NULL && stele_console_contains(value, value_bytes, text));
}

bool stele_console_record_matches(const struct stele_console_query *query, const struct stele_record_view *record)
{
    if ((query->time >= 0 && record->timestamp < query->time) ||
        (query->until >= 0 && record->timestamp > query->until) ||
        (query->key[0] != 0 && !equals(record->key, record->key_bytes, query->key)))
        return false;
    bool needs_header = query->header[0] != 0;
    bool needs_text = query->text[0] != 0 &&
                      !has_text(query->text, record->key, record->key_bytes, record->value, record->value_bytes);
    const char *name;
    const void *value;
    size_t position = 0, name_bytes, value_bytes;
    while ((needs_header || needs_text) &&
           stele_client__next_header(record, &position, &name, &name_bytes, &value, &value_bytes)) {
        needs_header = needs_header && !is_header(query->header, name, name_bytes, value, value_bytes);
        needs_text = needs_text && !has_text(query->text, name, name_bytes, value, value_bytes);
    }
    return !needs_header && !needs_text;
}
