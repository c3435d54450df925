#include "console/record_match.h"

#include "base/check.h"
#include "base/utf8.h"
#include "client/admin/admin_select.h"
#include "console/payload.h"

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
    const char *at = query->text;
    size_t count = 0;
    for (; strspn(at, "0123456789abcdefABCDEF") == 2 && (at[2] == 0 || at[2] == ' '); at += 2 + (at[2] == ' '))
        matcher->hex[count++] = (uint8_t)strtoul(at, NULL, 16);
    matcher->hex_count = *at == 0 && count > 1 ? count : 0;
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

/* The outcome of a condition on these bytes. */
static enum stele_console_match outcome(bool is_met, const void *bytes, size_t count)
{
    struct stele_payload_view view;
    if (is_met)
        return STELE_MATCH_YES;
    return stele_payload_needs_schema(bytes, count, &view) ? STELE_MATCH_UNDECODED : STELE_MATCH_NO;
}

static enum stele_console_match equals(const void *bytes, size_t count, const char *text)
{
    if (bytes == NULL)
        return STELE_MATCH_NO;
    return outcome((strlen(text) == count && memcmp(bytes, text, count) == 0) ||
                       stele_console_is_integer(bytes, count, text),
                   bytes, count);
}

/* A name may itself contain '='. */
static enum stele_console_match is_header(const char *text, const char *name, size_t name_bytes, const void *value,
                                          size_t value_bytes)
{
    if (strlen(text) < name_bytes || (name_bytes > 0 && memcmp(text, name, name_bytes) != 0))
        return STELE_MATCH_NO;
    if (text[name_bytes] == '=')
        return equals(value, value_bytes, text + name_bytes + 1);
    return text[name_bytes] == 0 ? STELE_MATCH_YES : STELE_MATCH_NO;
}

static enum stele_console_match either(enum stele_console_match a, enum stele_console_match b)
{
    return a > b ? a : b;
}

static enum stele_console_match both(enum stele_console_match a, enum stele_console_match b)
{
    return a < b ? a : b;
}

/* `before` is the outcome for the record's other parts. */
static enum stele_console_match has_text(const struct stele_console_matcher *matcher, enum stele_console_match before,
                                         const void *bytes, size_t count)
{
    struct stele_payload_view view;
    if (before == STELE_MATCH_YES || bytes == NULL)
        return before;
    if (stele_console_contains(bytes, count, &matcher->text) ||
        stele_console_is_integer(bytes, count, matcher->query->text))
        return STELE_MATCH_YES;
    const bool needs_schema = stele_payload_needs_schema(bytes, count, &view);
    const bool has_dump = needs_schema || view.count > 0;
    if (stele_console_contains(view.text, view.count, &matcher->text) ||
        (has_dump && matcher->hex_count > 0 && memmem(bytes, count, matcher->hex, matcher->hex_count) != NULL))
        return STELE_MATCH_YES;
    return needs_schema ? STELE_MATCH_UNDECODED : before;
}

/* Whether `text` is this compact JSON, apart from white space around its punctuation. */
static bool equals_json(const char *json, size_t count, const char *text)
{
    static const char space[] = " \t\r\n", punctuation[] = "{}[]:,";
    bool is_quoted = false, is_escaped = false;
    for (size_t at = 0; at < count; at++, text++) {
        if (!is_quoted &&
            (at == 0 || strchr(punctuation, json[at - 1]) != NULL || strchr(punctuation, json[at]) != NULL))
            text += strspn(text, space);
        if (*text == 0 || *text != json[at])
            return false;
        if (*text == '"' && !is_escaped)
            is_quoted = !is_quoted;
        is_escaped = *text == '\\' && !is_escaped;
    }
    return text[strspn(text, space)] == 0;
}

static enum stele_console_match equals_key(const struct stele_record_view *record, bool is_json, const char *text)
{
    const char *key = record->key;
    if (is_json && key[0] == '"' && equals(key + 1, record->key_bytes - 2, text) == STELE_MATCH_YES)
        return STELE_MATCH_YES;
    return is_json && equals_json(key, record->key_bytes, text) ? STELE_MATCH_YES
                                                                : equals(key, record->key_bytes, text);
}

/* With `decoder`, the record has its JSON. A part that it could not decode rules out nothing. */
static enum stele_console_match matches(const struct stele_console_matcher *matcher,
                                        const struct stele_record_view *record,
                                        const struct stele_record_decoder *decoder)
{
    const struct stele_console_query *query = matcher->query;
    if ((query->time >= 0 && record->timestamp < query->time) ||
        (query->until >= 0 && record->timestamp > query->until) || (query->field[0] != 0 && record->value == NULL))
        return STELE_MATCH_NO;
    const enum stele_console_match key_least =
        decoder != NULL && decoder->key.error.err != STELE_OK ? STELE_MATCH_UNDECODED : STELE_MATCH_NO;
    const enum stele_console_match value_least =
        decoder != NULL && decoder->value.error.err != STELE_OK ? STELE_MATCH_UNDECODED : STELE_MATCH_NO;
    const bool is_key_json = decoder != NULL && decoder->key.json != NULL;
    enum stele_console_match others =
        query->key[0] != 0 ? either(key_least, equals_key(record, is_key_json, query->key)) : STELE_MATCH_YES;
    if (others != STELE_MATCH_NO && query->field[0] != 0) {
        const bool has_field = stele_json_field_matches(&matcher->field, record->value, record->value_bytes);
        others = both(others, either(value_least, outcome(has_field, record->value, record->value_bytes)));
    }
    if (others == STELE_MATCH_NO)
        return others;
    enum stele_console_match header = query->header[0] != 0 ? STELE_MATCH_NO : STELE_MATCH_YES;
    enum stele_console_match text = query->text[0] != 0 ? either(key_least, value_least) : STELE_MATCH_YES;
    text =
        has_text(matcher, has_text(matcher, text, record->key, record->key_bytes), record->value, record->value_bytes);
    const char *name;
    const void *value;
    size_t position = 0, name_bytes, value_bytes;
    while (both(header, text) != STELE_MATCH_YES &&
           stele_client__next_header(record, &position, &name, &name_bytes, &value, &value_bytes)) {
        header = either(header, is_header(query->header, name, name_bytes, value, value_bytes));
        if (decoder == NULL ||
            !(stele_schema_is_header(name, name_bytes, true) || stele_schema_is_header(name, name_bytes, false)))
            text = has_text(matcher, has_text(matcher, text, name, name_bytes), value, value_bytes);
    }
    return both(others, both(header, text));
}

enum stele_console_match stele_console_record_matches(const struct stele_console_matcher *matcher,
                                                      const struct stele_record_view *record)
{
    return matches(matcher, record, NULL);
}

enum stele_console_match stele_console_decoded_matches(const struct stele_console_matcher *matcher,
                                                       const struct stele_record_view *record,
                                                       const struct stele_record_decoder *decoder)
{
    const struct stele_record_view decoded = stele_record_decoded(decoder, record);
    const enum stele_console_match match = matches(matcher, &decoded, decoder);
    return match == STELE_MATCH_YES || matches(matcher, record, NULL) == STELE_MATCH_YES ? STELE_MATCH_YES : match;
}
