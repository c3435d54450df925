#include "json/record.h"

#include "base/utf8.h"
#include "client/admin/admin_select.h"
#include "schema/record_decoder.h"

#include <stdio.h>
#include <string.h>

static void put(const struct stele_json_writer *writer, const void *bytes, size_t count)
{
    writer->put(writer->arg, bytes, count);
}

static void put_text(const struct stele_json_writer *writer, const char *text)
{
    put(writer, text, strlen(text));
}

/* snprintf would be the largest cost of a small record. */
static void put_number(const struct stele_json_writer *writer, int64_t number)
{
    char text[20];
    size_t at = sizeof(text);
    uint64_t left = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    do {
        text[--at] = (char)('0' + left % 10);
        left /= 10;
    } while (left > 0);
    if (number < 0)
        text[--at] = '-';
    put(writer, text + at, sizeof(text) - at);
}

/* The bytes, which are UTF-8, between quotes. DEL and C1 are escaped too, because a terminal would obey them. */
static void put_quoted(const struct stele_json_writer *writer, const uint8_t *bytes, size_t count)
{
    char escape[STELE_UTF8_JSON_ESCAPE_BYTES];
    size_t from = 0;
    put(writer, "\"", 1);
    for (size_t at = 0; at < count; at++) {
        size_t control_bytes = stele_utf8_c0_c1(bytes + at, count - at);
        if (control_bytes == 0 && bytes[at] != '"' && bytes[at] != '\\')
            continue;
        put(writer, bytes + from, at - from);
        put(writer, escape, stele_utf8_json_escape(bytes + at, control_bytes == 2 ? 2 : 1, escape));
        at += control_bytes == 2;
        from = at + 1;
    }
    put(writer, bytes + from, count - from);
    put(writer, "\"", 1);
}

static void put_base64(const struct stele_json_writer *writer, const uint8_t *bytes, size_t count)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    put(writer, "\"", 1);
    for (size_t at = 0; at < count; at += 3) {
        size_t left = count - at;
        unsigned group = (unsigned)bytes[at] << 16;
        group |= left > 1 ? (unsigned)bytes[at + 1] << 8 : 0;
        group |= left > 2 ? (unsigned)bytes[at + 2] : 0;
        char text[4] = {digits[group >> 18], digits[group >> 12 & 63], digits[group >> 6 & 63], digits[group & 63]};
        if (left < 3)
            memset(text + left + 1, '=', 3 - left);
        put(writer, text, 4);
    }
    put(writer, "\"", 1);
}

static void put_name(const struct stele_json_writer *writer, const char *name, const char *suffix)
{
    put_text(writer, ",\"");
    put_text(writer, name);
    put_text(writer, suffix);
}

/* "name":..., or "name_base64":... if the bytes are not UTF-8. Text is truncated between two characters. */
static void put_member(const struct stele_json_writer *writer, const char *name, const void *bytes, size_t count)
{
    size_t limit = writer->field_bytes_max > 0 && writer->field_bytes_max < count ? writer->field_bytes_max : count;
    size_t shown = 0;
    bool is_text = true;
    while (bytes != NULL && is_text && shown < limit)
        shown += stele_utf8_next((const uint8_t *)bytes + shown, count - shown, &is_text);
    shown = is_text ? shown : limit;
    put_name(writer, name, is_text ? "\":" : "_base64\":");
    if (bytes == NULL) {
        put_text(writer, "null");
        return;
    }
    if (is_text)
        put_quoted(writer, bytes, shown);
    else
        put_base64(writer, bytes, shown);
    if (shown < count) {
        put_name(writer, name, "_bytes\":");
        put_number(writer, (int64_t)count);
    }
}

/* Leaves out a text that is NULL. A name from a schema, or a truncated message, may not be UTF-8. */
static void put_note(const struct stele_json_writer *writer, const char *name, const char *suffix, const char *text)
{
    char escaped[STELE_TYPE_NAME_BYTES];
    if (text == NULL)
        return;
    (void)stele_utf8_escape(text, STELE_BACKSLASHES_NONE, escaped, sizeof(escaped));
    put_name(writer, name, suffix);
    put_text(writer, "\":");
    put_quoted(writer, (const uint8_t *)escaped, strlen(escaped));
}

static void put_part(const struct stele_json_writer *writer, const char *name, const void *bytes, size_t count,
                     const struct stele_decoded *part)
{
    if (part == NULL || part->json == NULL) {
        put_note(writer, name, "_error", part != NULL && part->error.err != STELE_OK ? part->error.text : NULL);
        put_member(writer, name, bytes, count);
        return;
    }
    put_note(writer, name, "_schema", part->schema_name);
    put_note(writer, name, "_message", part->message);
    put_name(writer, name, "\":");
    put(writer, part->json, part->json_bytes);
}

static void put_decoded(const struct stele_json_writer *writer, const struct stele_decoded *part)
{
    if (part->json == NULL && part->error.err == STELE_OK) {
        put_text(writer, "null");
        return;
    }
    put_text(writer, part->json != NULL ? "{\"ok\":true" : "{\"ok\":false");
    if (part->schema != NULL) {
        put_note(writer, "schema", "", part->schema_name);
        put_note(writer, "format", "", stele_schema_format_name(part->schema));
        put_note(writer, "message", "", part->message);
    }
    if (part->json != NULL)
        put_member(writer, "json", part->json, part->json_bytes);
    else
        put_note(writer, "error", "", part->error.text);
    put_text(writer, "}");
}

static void put_key_and_value(const struct stele_json_writer *writer, const struct stele_record_view *record)
{
    const struct stele_record_decoder *decoder = writer->decoder;
    const bool replaces = decoder != NULL && !writer->keeps_bytes;
    put_part(writer, "key", record->key, record->key_bytes, replaces ? &decoder->key : NULL);
    put_part(writer, "value", record->value, record->value_bytes, replaces ? &decoder->value : NULL);
    if (decoder == NULL || replaces)
        return;
    put_text(writer, ",\"decoded\":{\"key\":");
    put_decoded(writer, &decoder->key);
    put_text(writer, ",\"value\":");
    put_decoded(writer, &decoder->value);
    put_text(writer, "}");
}

void stele_json_record(const struct stele_json_writer *writer, const char *topic,
                       const struct stele_record_view *record)
{
    const char *key;
    const void *value;
    size_t position = 0, key_bytes, value_bytes, headers = writer->headers_max > 0 ? writer->headers_max : SIZE_MAX;
    put_text(writer, "{\"topic\":\"");
    put_text(writer, topic);
    put_text(writer, "\",\"partition\":");
    put_number(writer, record->partition);
    put_text(writer, ",\"offset\":");
    put_number(writer, record->offset);
    put_text(writer, ",\"timestamp\":");
    put_number(writer, record->timestamp);
    put_key_and_value(writer, record);
    put_text(writer, ",\"headers\":[");
    for (size_t i = 0;
         i < headers && stele_client__next_header(record, &position, &key, &key_bytes, &value, &value_bytes); i++) {
        put_text(writer, i > 0 ? ",{\"index\":" : "{\"index\":");
        put_number(writer, (int64_t)i);
        put_member(writer, "key", key, key_bytes);
        put_member(writer, "value", value, value_bytes);
        put_text(writer, "}");
    }
    put_text(writer, "]");
    if (record->header_count > headers) {
        put_text(writer, ",\"header_count\":");
        put_number(writer, (int64_t)record->header_count);
    }
    put_text(writer, "}");
}
