#include "console/record_match.h"

#include "base/check.h"
#include "base/utf8.h"
#include "client/admin/admin_select.h"

#include <stdlib.h>
#include <string.h>

static bool is_utf8(const char *text)
{
    bool is_valid = true;
    for (size_t at = 0, count = strlen(text); is_valid && at < count;)
        at += stele_utf8_next((const uint8_t *)text + at, count - at, &is_valid);
    return is_valid;
}

void stele_console_text_init(struct stele_console_text *wanted, const char *text)
{
    const size_t count = strlen(text);
    const unsigned spaces = strstr(text, "\":") != NULL || strstr(text, "\" :") != NULL ? STELE_FOLD_SPACES : 0;
    wanted->flags = is_utf8(text) ? STELE_FOLD_UNICODE : 0;
    wanted->json_flags = wanted->flags | spaces | STELE_FOLD_ESCAPES;
    const bool fits = stele_fold(text, count, wanted->flags, &wanted->plain) &&
                      stele_fold(text, count, wanted->flags | spaces, &wanted->typed) &&
                      stele_fold(text, count, wanted->json_flags, &wanted->unescaped);
    STELE_ASSERT(fits);
}

bool stele_console_contains(const void *bytes, size_t count, const struct stele_console_text *wanted)
{
    if (count == 0)
        return false;
    if (stele_fold_contains(bytes, count, wanted->flags, &wanted->plain))
        return true;
    if (wanted->flags == 0)
        return false;
    const bool reads_differently = (wanted->json_flags & STELE_FOLD_SPACES) != 0 || memchr(bytes, '\\', count) != NULL;
    return (reads_differently && stele_fold_contains(bytes, count, wanted->json_flags, &wanted->typed)) ||
           (!stele_folded_equal(&wanted->typed, &wanted->unescaped) &&
            stele_fold_contains(bytes, count, wanted->json_flags, &wanted->unescaped));
}

void stele_console_matcher_init(struct stele_console_matcher *matcher, const struct stele_console_query *query)
{
    matcher->query = query;
    stele_console_text_init(&matcher->text, query->text);
    stele_json_field_init(&matcher->field, query->field);
}

bool stele_console_is_integer(const void *bytes, size_t count, const char *text)
{
    const uint8_t *digits = bytes;
    if ((count != 4 && count != 8) || (digits[0] != 0 && digits[0] != 0xff))
        return false;
    uint64_t number = digits[0] == 0 ? 0 : UINT64_MAX;
    for (size_t i = 0; i < count; i++)
        number = number << 8 | digits[i];
    char *end;
    const long long wanted = strtoll(text, &end, 10); /* the limits that an overflow gives start with other bytes */
    return end != text && *end == 0 && (uint64_t)wanted == number;
}

static bool equals(const void *bytes, size_t count, const char *text)
{
    return bytes != NULL &&
           ((strlen(text) == count && memcmp(bytes, text, count) == 0) || stele_console_is_integer(bytes, count, text));
}

/* A name may itself contain '='. */
static bool is_header(const char *text, const char *name, size_t name_bytes, const void *value, size_t value_bytes)
{
    if (strlen(text) < name_bytes || (name_bytes > 0 && memcmp(text, name, name_bytes) != 0))
        return false;
    return text[name_bytes] == 0 || (text[name_bytes] == '=' && equals(value, value_bytes, text + name_bytes + 1));
}

static bool has_text(const struct stele_console_matcher *matcher, const void *bytes, size_t count)
{
    return bytes != NULL && (stele_console_contains(bytes, count, &matcher->text) ||
                             stele_console_is_integer(bytes, count, matcher->query->text));
}

bool stele_console_record_matches(const struct stele_console_matcher *matcher, const struct stele_record_view *record)
{
    const struct stele_console_query *query = matcher->query;
    if ((query->time >= 0 && record->timestamp < query->time) ||
        (query->until >= 0 && record->timestamp > query->until) ||
        (query->key[0] != 0 && !equals(record->key, record->key_bytes, query->key)) ||
        (query->field[0] != 0 &&
         (record->value == NULL || !stele_json_field_matches(&matcher->field, record->value, record->value_bytes))))
        return false;
    bool needs_header = query->header[0] != 0;
    bool needs_text = query->text[0] != 0 && !has_text(matcher, record->key, record->key_bytes) &&
                      !has_text(matcher, record->value, record->value_bytes);
    const char *name;
    const void *value;
    size_t position = 0, name_bytes, value_bytes;
    while ((needs_header || needs_text) &&
           stele_client__next_header(record, &position, &name, &name_bytes, &value, &value_bytes)) {
        needs_header = needs_header && !is_header(query->header, name, name_bytes, value, value_bytes);
        needs_text = needs_text && !has_text(matcher, name, name_bytes) && !has_text(matcher, value, value_bytes);
    }
    return !needs_header && !needs_text;
}
