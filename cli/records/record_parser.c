#include "cli/records/record_parser.h"

#include "base/utf8.h"
#include "cli/records/input.h"

#include <cjson/cJSON.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum member {
    KEY,
    VALUE,
    INDEX,
    TOPIC,
    PARTITION,
    OFFSET,
    TIMESTAMP,
    HEADERS,
    TSTYPE,
    BROKER,
    KEY_SCHEMA,
    VALUE_SCHEMA,
    KEY_MESSAGE,
    VALUE_MESSAGE,
    MEMBER_COUNT
};

static const char *const member_names[MEMBER_COUNT] = {
    "key",     "value",  "index",  "topic",      "partition",    "offset",      "timestamp",
    "headers", "tstype", "broker", "key_schema", "value_schema", "key_message", "value_message"};
static const char *const kcat_names[MEMBER_COUNT] = {[VALUE] = "payload", [TIMESTAMP] = "ts"};

struct cursor {
    struct stele_record_parser *parser;
    char *line, *at, *end;
    bool is_kcat;     /* kcat -J writes binary data into strings as it is; its own members come first */
    bool has_no_time; /* kcat's tstype is "unknown" */
};

struct bytes {
    char *at; /* NULL: null */
    size_t count;
};

/* What a record and a header have in common. */
struct object {
    unsigned seen; /* a bit for each enum member */
    struct bytes key, value;
};

/* Always false. */
STELE_PRINTF(2, 3) static bool fail(struct cursor *cursor, const char *format, ...)
{
    char *error = cursor->parser->error;
    int used = snprintf(error, sizeof(cursor->parser->error), "column %td: ", cursor->at - cursor->line + 1);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(error + used, sizeof(cursor->parser->error) - (size_t)used, format, arguments);
    va_end(arguments);
    return false;
}

static bool fail_syntax(struct cursor *cursor, const char *wanted)
{
    if (cursor->at == cursor->end)
        return fail(cursor, "the line ends inside the object; each record must be on one line, as jq -c prints it");
    return fail(cursor, "invalid JSON: want %s", wanted);
}

/* Tokens */

static bool is_space(char character)
{
    return character == ' ' || character == '\t' || character == '\r' || character == '\n';
}

static void skip_space(struct cursor *cursor)
{
    while (cursor->at < cursor->end && is_space(*cursor->at))
        cursor->at++;
}

static bool take(struct cursor *cursor, const char *token)
{
    size_t bytes = strlen(token);
    skip_space(cursor);
    if ((size_t)(cursor->end - cursor->at) < bytes || memcmp(cursor->at, token, bytes) != 0)
        return false;
    cursor->at += bytes;
    return true;
}

/* The unit of the \uXXXX at `at`, or -1. */
static int32_t escaped_unit(const char *at, const char *end)
{
    static const char digits[] = "0123456789abcdef";
    int32_t unit = 0;
    if (end - at < 6 || at[0] != '\\' || at[1] != 'u')
        return -1;
    for (int i = 2; i < 6; i++) {
        const char *digit = at[i] < '0' ? NULL : strchr(digits, at[i] | 0x20);
        if (digit == NULL)
            return -1;
        unit = unit * 16 + (int32_t)(digit - digits);
    }
    return unit;
}

/* The result is never longer than the escape, so it cannot overtake the cursor. */
static bool take_escape(struct cursor *cursor, char **inout_to)
{
    static const char letters[] = "\"\\/bfnrt", characters[] = "\"\\/\b\f\n\r\t";
    const char *letter = cursor->end - cursor->at < 2 ? NULL : memchr(letters, cursor->at[1], sizeof(letters) - 1);
    if (letter != NULL) {
        *(*inout_to)++ = characters[letter - letters];
        cursor->at += 2;
        return true;
    }
    int32_t first = escaped_unit(cursor->at, cursor->end);
    if (first < 0)
        return fail(cursor, "invalid escape in a string");
    size_t bytes = stele_input_utf16((uint32_t)first, (uint32_t)escaped_unit(cursor->at + 6, cursor->end), *inout_to);
    if (bytes == 0)
        return fail(cursor, "an unpaired surrogate has no UTF-8; put such bytes in key_base64 or value_base64");
    *inout_to += bytes;
    cursor->at += bytes == 4 ? 12 : 6;
    return true;
}

/* The opening quote has been taken. */
static bool take_string(struct cursor *cursor, struct bytes *out)
{
    char *to = out->at = cursor->at;
    while (cursor->at < cursor->end && *cursor->at != '"') {
        uint8_t byte = (uint8_t)*cursor->at;
        bool is_valid = true;
        if (byte == '\\') {
            if (!take_escape(cursor, &to))
                return false;
            continue;
        }
        if (byte < 0x20)
            return fail(cursor, "a control character in a string must be escaped");
        size_t bytes =
            byte < 0x80 ? 1 : stele_utf8_next((uint8_t *)cursor->at, (size_t)(cursor->end - cursor->at), &is_valid);
        if (!is_valid && !cursor->is_kcat)
            return fail(cursor, "the string is not UTF-8; convert the file, or put such bytes in key_base64 or "
                                "value_base64");
        for (; bytes > 0; bytes--)
            *to++ = *cursor->at++;
    }
    out->count = (size_t)(to - out->at);
    return take(cursor, "\"") || fail_syntax(cursor, "a quote");
}

static int base64_digit(char character)
{
    if (character >= 'A' && character <= 'Z')
        return character - 'A';
    if (character >= 'a' && character <= 'z')
        return character - 'a' + 26;
    if (character >= '0' && character <= '9')
        return character - '0' + 52;
    return character == '+' ? 62 : character == '/' ? 63 : -1;
}

/* RFC 4648, in place. The padding may be left out. */
static bool decode_base64(struct bytes *inout)
{
    size_t digits = inout->count, used = 0;
    unsigned group = 0, bits = 0;
    for (int i = 0; i < 2 && inout->count % 4 == 0 && digits > 0 && inout->at[digits - 1] == '='; i++)
        digits--;
    for (size_t i = 0; i < digits; i++) {
        int digit = base64_digit(inout->at[i]);
        if (digit < 0)
            return false;
        group = (group << 6 | (unsigned)digit) & 0xffff;
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            inout->at[used++] = (char)(group >> bits);
        }
    }
    inout->count = used;
    return digits % 4 != 1;
}

/* Members */

static bool is_text(struct bytes bytes, const char *text)
{
    return text != NULL && bytes.at != NULL && strlen(text) == bytes.count && memcmp(text, bytes.at, bytes.count) == 0;
}

/* JSON other than null, as it is written. cJSON only finds its end. */
static bool take_json_text(struct cursor *cursor, const char *name, bool may_be_string, struct bytes *out)
{
    /* The record's closing brace must follow. That also keeps cJSON, which may look one byte ahead, inside the line. */
    const char *end = NULL;
    cJSON *item = cursor->end - cursor->at < 2
                      ? NULL
                      : cJSON_ParseWithLengthOpts(cursor->at, (size_t)(cursor->end - cursor->at - 1), &end, false);
    const bool is_valid = item != NULL && (may_be_string || !cJSON_IsString(item)) && !cJSON_IsNull(item);
    cJSON_Delete(item);
    if (!is_valid)
        return fail(cursor, "\"%s\" is not valid JSON that ends on this line; jq -c prints each record on one line",
                    name);
    *out = (struct bytes){cursor->at, (size_t)(end - cursor->at)};
    cursor->at += out->count;
    return true;
}

static bool take_bytes(struct cursor *cursor, enum member member, bool is_base64, struct bytes *out)
{
    const char *name = member_names[member];
    if (take(cursor, "null"))
        return true;
    if (cursor->at == cursor->end)
        return fail_syntax(cursor, "");
    if (!take(cursor, "\""))
        return member <= VALUE && !is_base64
                   ? take_json_text(cursor, name, false, out)
                   : fail(cursor, "\"%s%s\" must be a string or null", name, is_base64 ? "_base64" : "");
    if (!take_string(cursor, out))
        return false;
    if (!is_base64 || decode_base64(out))
        return true;
    cursor->at = out->at;
    return fail(cursor, "\"%s_base64\" is not valid base64", name);
}

/* Null leaves *out_is_there false. */
static bool take_integer(struct cursor *cursor, enum member member, bool *out_is_there, int64_t *out_number)
{
    int64_t number = 0;
    bool is_valid = true;
    *out_is_there = !take(cursor, "null");
    if (!*out_is_there)
        return true;
    char *start = cursor->at;
    int sign = take(cursor, "-") ? -1 : 1;
    const char *digits = cursor->at;
    for (; is_valid && cursor->at < cursor->end && *cursor->at >= '0' && *cursor->at <= '9'; cursor->at++)
        is_valid = !__builtin_mul_overflow(number, 10, &number) &&
                   !__builtin_add_overflow(number, sign * (*cursor->at - '0'), &number);
    bool has_digits = cursor->at > digits;
    if (cursor->end - cursor->at >= 2 && memcmp(cursor->at, ".0", 2) == 0) { /* as data frames export whole numbers */
        for (cursor->at++; cursor->at < cursor->end && *cursor->at == '0';)
            cursor->at++;
    }
    bool is_real = cursor->at < cursor->end &&
                   (*cursor->at == '.' || (*cursor->at | 0x20) == 'e' || (*cursor->at >= '1' && *cursor->at <= '9'));
    *out_number = number;
    if (is_valid && !is_real && has_digits && (member != PARTITION || (number >= -1 && number <= INT32_MAX)))
        return true;
    cursor->at = start;
    return fail(cursor, "\"%s\" must be %s", member_names[member],
                member == TIMESTAMP   ? "a whole 64-bit number of milliseconds since 1970"
                : member == PARTITION ? "a whole number from 0 to 2147483647"
                                      : "a whole 64-bit number");
}

static bool take_name(struct cursor *cursor, bool is_header, struct object *object, enum member *out_member,
                      bool *out_is_base64)
{
    struct bytes name = {cursor->at, 0};
    if (!take(cursor, "\""))
        return fail_syntax(cursor, "a name in double quotes");
    if (!take_string(cursor, &name))
        return false;
    *out_is_base64 = name.count > 7 && memcmp(name.at + name.count - 7, "_base64", 7) == 0;
    const struct bytes stem = {name.at, name.count - (*out_is_base64 ? 7 : 0)};
    unsigned member = 0;
    while (member < MEMBER_COUNT && !is_text(stem, member_names[member]) && !is_text(name, kcat_names[member]))
        member++;
    bool is_known = member <= VALUE || (member < MEMBER_COUNT && !*out_is_base64 && is_header == (member == INDEX));
    if (is_known && (object->seen & 1U << member) == 0) {
        object->seen |= 1U << member;
        *out_member = (enum member)member;
        return take(cursor, ":") || fail_syntax(cursor, "a colon");
    }
    cursor->at = name.at - 1;
    if (is_known)
        return fail(cursor, "\"%s\" is given twice", member_names[member]);
    if (is_text(name, "value_error") || (is_text(name, "key_error") && !cursor->is_kcat))
        return fail(cursor, "this record could not be decoded; remove the line, or copy the record without --decode");
    if (is_text(name, "key_schema_id") || is_text(name, "value_schema_id") || is_text(name, "key_error") ||
        is_text(name, "payload_error"))
        return fail(cursor, "kcat has decoded this record, so its bytes are lost; run kcat -J without -s");
    if (cursor->is_kcat && !is_header)
        return fail(cursor, "unknown member \"%.*s\" in kcat's output; remove it, for instance with jq -c 'del(.NAME)'",
                    (int)stele_min_size(name.count, 40), name.at);
    return fail(cursor, "unknown member \"%.*s\"; %s", (int)stele_min_size(name.count, 40), name.at,
                is_header ? "a header has key and value"
                          : "a record has key, value, headers, timestamp and partition; to send each line as it is, "
                            "leave out --input json");
}

static bool take_object(struct cursor *cursor, bool is_header, struct object *out_object);

static const char header_shapes[] =
    "\"headers\" must be a list of objects with a key, which is not null, and a value; a "
    "list of names and values in turn; or an object";

static bool add_header(struct cursor *cursor, const struct object *object)
{
    const struct stele_header_in header = {.key = object->key.at,
                                           .value = object->value.at,
                                           .key_bytes = (int32_t)object->key.count,
                                           .value_bytes = (int32_t)object->value.count};
    if (object->key.at == NULL)
        return fail(cursor, header_shapes);
    return stele_record_parser_add_header(cursor->parser, &header) || fail(cursor, "out of memory");
}

/* "NAME", the separator, and a value. After a colon, a list holds the values of a repeated header. */
static bool take_header_pair(struct cursor *cursor, const char *separator)
{
    struct object object = {0};
    if (!take(cursor, "\""))
        return cursor->at == cursor->end ? fail_syntax(cursor, "") : fail(cursor, header_shapes);
    if (!take_string(cursor, &object.key))
        return false;
    if (!take(cursor, separator))
        return cursor->at == cursor->end ? fail_syntax(cursor, "") : fail(cursor, header_shapes);
    const bool is_list = separator[0] == ':' && take(cursor, "[");
    do {
        object.value = (struct bytes){NULL, 0};
        if (!take_bytes(cursor, VALUE, false, &object.value) || !add_header(cursor, &object))
            return false;
    } while (is_list && take(cursor, ","));
    return !is_list || take(cursor, "]") || fail_syntax(cursor, "a comma or ]");
}

static bool take_headers(struct cursor *cursor)
{
    if (take(cursor, "null"))
        return true;
    const bool is_map = take(cursor, "{");
    const char *closing = is_map ? "}" : "]";
    if (!is_map && !take(cursor, "["))
        return fail(cursor, header_shapes);
    if (take(cursor, closing))
        return true;
    do {
        struct object object = {0};
        if (!is_map && take(cursor, "{") ? !take_object(cursor, true, &object) || !add_header(cursor, &object)
                                         : !take_header_pair(cursor, is_map ? ":" : ","))
            return false;
    } while (take(cursor, ","));
    return take(cursor, closing) || fail_syntax(cursor, is_map ? "a comma or }" : "a comma or ]");
}

/* The key or the value of a record, where it is encoded by a schema. */
static bool take_encoded(struct cursor *cursor, enum member member, bool is_base64, struct object *object)
{
    if (is_base64)
        return fail(cursor, "\"%s_base64\" is no JSON that a schema could encode; use stele consume --decode",
                    member_names[member]);
    return take(cursor, "null") ||
           take_json_text(cursor, member_names[member], true, member == KEY ? &object->key : &object->value);
}

/* What `stele consume --decode` adds. Sending the JSON itself would break the topic's consumers. */
static bool take_schema_note(struct cursor *cursor, enum member member)
{
    struct stele_record_parser *parser = cursor->parser;
    const bool is_key = member == KEY_SCHEMA || member == KEY_MESSAGE;
    struct bytes text = {NULL, 0};
    if (!(is_key ? parser->encodes_keys : parser->encodes_values))
        return fail(cursor, "the %s was decoded; give %s to encode it, or remove \"%s\" to send the JSON",
                    is_key ? "key" : "value", is_key ? "--key-subject" : "--subject", member_names[member]);
    if (!take_bytes(cursor, member, false, &text))
        return false;
    if (text.at != NULL) {
        text.at[text.count] = 0; /* at most the closing quote is overwritten */
        if (member >= KEY_MESSAGE)
            *(is_key ? &parser->key_message : &parser->value_message) = text.at;
        else
            *(is_key ? &parser->key_schema : &parser->value_schema) = text.at;
    }
    return true;
}

static bool take_member(struct cursor *cursor, enum member member, bool is_base64, bool is_header,
                        struct object *object)
{
    struct stele_record_parser *parser = cursor->parser;
    struct bytes text = {NULL, 0};
    int64_t number = -1;
    bool is_there = false;
    cursor->is_kcat = cursor->is_kcat || member == TSTYPE || member == BROKER;
    if (member == HEADERS)
        return take_headers(cursor);
    if (member >= KEY_SCHEMA)
        return take_schema_note(cursor, member);
    if (!is_header && ((member == KEY && parser->encodes_keys) || (member == VALUE && parser->encodes_values)))
        return take_encoded(cursor, member, is_base64, object);
    if (member == KEY || member == VALUE)
        return take_bytes(cursor, member, is_base64, member == KEY ? &object->key : &object->value);
    if (member == TOPIC || member == TSTYPE) {
        const bool is_taken = take_bytes(cursor, member, false, &text);
        cursor->has_no_time = cursor->has_no_time || (member == TSTYPE && is_text(text, "unknown"));
        return is_taken;
    }
    if (member == TIMESTAMP)
        return take_integer(cursor, member, &parser->has_timestamp, &parser->record.timestamp);
    if (!take_integer(cursor, member, &is_there, &number))
        return false;
    if (member == PARTITION)
        parser->partition = (int32_t)number;
    return true;
}

/* The opening brace has been taken. A header has no headers, so this recurses only once. */
static bool take_object(struct cursor *cursor, bool is_header, struct object *out_object)
{
    if (!take(cursor, "}")) {
        do {
            enum member member = KEY;
            bool is_base64 = false;
            if (!take_name(cursor, is_header, out_object, &member, &is_base64) ||
                !take_member(cursor, member, is_base64, is_header, out_object))
                return false;
        } while (take(cursor, ","));
        if (!take(cursor, "}"))
            return fail_syntax(cursor, "a comma or }");
    }
    /* Taking it as null would delete the key from a compacted topic. */
    return (out_object->seen & 1U << VALUE) != 0 || fail(cursor, "\"value\" is missing; it may be null");
}

bool stele_record_parser_read(struct stele_record_parser *parser, char *line, size_t bytes)
{
    struct cursor cursor = {.parser = parser, .line = line, .at = line, .end = line + bytes};
    struct object object = {0};
    parser->record = (struct stele_record_in){0};
    parser->has_timestamp = false;
    parser->partition = -1;
    parser->key_message = parser->value_message = parser->key_schema = parser->value_schema = NULL;
    if (!take(&cursor, "{"))
        return fail(&cursor, "want one JSON object per line%s",
                    cursor.at < cursor.end && *cursor.at == '[' ? "; jq -c '.[]' converts a list" : "");
    if (!take_object(&cursor, false, &object))
        return false;
    skip_space(&cursor);
    if (cursor.at != cursor.end)
        return fail(&cursor, "text follows the object; want one JSON object per line");
    parser->has_timestamp = parser->has_timestamp && !cursor.has_no_time;
    parser->record.key = object.key.at;
    parser->record.key_bytes = (int32_t)object.key.count;
    parser->record.value = object.value.at;
    parser->record.value_bytes = (int32_t)object.value.count;
    /* A null that a schema has decoded is a value, such as that of Avro's ["null", "string"], and no tombstone. */
    if (object.key.at == NULL && (object.seen & 1U << KEY_SCHEMA) != 0) {
        parser->record.key = "null";
        parser->record.key_bytes = (int32_t)strlen("null");
    }
    if (object.value.at == NULL && (object.seen & 1U << VALUE_SCHEMA) != 0) {
        parser->record.value = "null";
        parser->record.value_bytes = (int32_t)strlen("null");
    }
    return true;
}

bool stele_record_parser_is_blank(const char *line, size_t bytes)
{
    while (bytes > 0 && is_space(line[bytes - 1]))
        bytes--;
    return bytes == 0;
}

bool stele_record_parser_add_header(struct stele_record_parser *parser, const struct stele_header_in *header)
{
    if ((size_t)parser->record.header_count == parser->header_capacity) {
        size_t capacity = 2 * parser->header_capacity + 16;
        struct stele_header_in *headers = realloc(parser->headers, capacity * sizeof(*headers));
        if (headers == NULL)
            return false;
        parser->headers = headers;
        parser->header_capacity = capacity;
    }
    parser->record.headers = parser->headers;
    parser->headers[parser->record.header_count++] = *header;
    return true;
}

void stele_record_parser_deinit(struct stele_record_parser *parser)
{
    free(parser->headers);
}
