#include "base/properties.h"

#include "base/utf8.h"

#include <string.h>

enum { END = -1, HIGH_SURROGATES = 0xd800, LOW_SURROGATES = 0xdc00, SURROGATES_END = 0xe000 };

void stele_properties_init(struct stele_properties *reader, const char *text, size_t bytes)
{
    const uint8_t *at = (const uint8_t *)text;
    *reader = (struct stele_properties){.at = at, .end = at + bytes, .width = 1, .line = 1};
    if (bytes >= 3 && memcmp(at, "\xef\xbb\xbf", 3) == 0) {
        reader->at += 3;
    } else if (bytes >= 2 && (memcmp(at, "\xff\xfe", 2) == 0 || memcmp(at, "\xfe\xff", 2) == 0)) {
        reader->is_big_endian = at[0] == 0xfe;
        reader->width = 2;
        reader->at += 2;
    }
}

/* Code units and lines. */

static int peek(const struct stele_properties *reader)
{
    const uint8_t *at = reader->at;
    if (at == reader->end)
        return END;
    if (reader->width == 1)
        return at[0];
    if (at + 1 == reader->end)
        return HIGH_SURROGATES; /* half a code unit is as invalid as half a pair */
    return reader->is_big_endian ? at[0] << 8 | at[1] : at[1] << 8 | at[0];
}

static int take(struct stele_properties *reader)
{
    int unit = peek(reader);
    reader->at = reader->end - reader->at < reader->width ? reader->end : reader->at + reader->width;
    return unit;
}

static bool is_blank(int unit)
{
    return unit == ' ' || unit == '\t' || unit == '\f';
}

static bool ends_line(int unit)
{
    return unit == '\n' || unit == '\r' || unit == END;
}

static void take_line_end(struct stele_properties *reader)
{
    if (take(reader) == '\r' && peek(reader) == '\n')
        (void)take(reader);
    reader->line++;
}

/* Like peek, but first moves past the ends of continued lines and the blanks that follow them. */
static int peek_joined(struct stele_properties *reader)
{
    while (peek(reader) == '\\' && !reader->keeps_backslashes) {
        struct stele_properties ahead = *reader;
        (void)take(&ahead);
        if (!ends_line(peek(&ahead)))
            break;
        take_line_end(&ahead);
        while (is_blank(peek(&ahead)))
            (void)take(&ahead);
        *reader = ahead;
    }
    return peek(reader);
}

static void skip_blanks(struct stele_properties *reader)
{
    while (is_blank(peek_joined(reader)))
        (void)take(reader);
}

/* A name or a value. */

struct field {
    struct stele_property *property;
    char *text;
    size_t count, capacity;
    int high_surrogate; /* that waits for its partner; 0: none */
};

static void put_byte(struct field *field, int byte)
{
    if (byte == 0)
        field->property->fault = "the line holds a zero byte: save the file as UTF-8 text";
    else if (field->count + 1 == field->capacity)
        field->property->fault = "the line is too long";
    else
        field->text[field->count++] = (char)byte;
}

static void expect_no_surrogate(struct field *field)
{
    if (field->high_surrogate != 0)
        field->property->fault = "the line holds half of a UTF-16 surrogate pair";
    field->high_surrogate = 0;
}

static void put_utf16(struct field *field, int unit)
{
    static const int leads[] = {0x00, 0xc0, 0xe0, 0xf0};
    bool is_pair = field->high_surrogate != 0 && unit >= LOW_SURROGATES && unit < SURROGATES_END;
    int code = is_pair ? 0x10000 + ((field->high_surrogate - HIGH_SURROGATES) << 10) + unit - LOW_SURROGATES : unit;
    if (is_pair)
        field->high_surrogate = 0;
    expect_no_surrogate(field);
    if (code >= HIGH_SURROGATES && code < SURROGATES_END) {
        field->high_surrogate = code;
        if (code >= LOW_SURROGATES)
            expect_no_surrogate(field);
        return;
    }
    int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    put_byte(field, leads[more] | code >> 6 * more);
    while (more-- > 0)
        put_byte(field, 0x80 | (code >> 6 * more & 0x3f));
}

static void put_unit(const struct stele_properties *reader, struct field *field, int unit)
{
    if (reader->width == 2 || reader->is_latin1) {
        put_utf16(field, unit);
        return;
    }
    expect_no_surrogate(field);
    put_byte(field, unit);
}

/* The value of a digit or an ASCII letter in base 36; 36 for anything else. */
static int digit_of(int unit)
{
    if (unit >= '0' && unit <= '9')
        return unit - '0';
    return (unit | 0x20) >= 'a' && (unit | 0x20) <= 'z' ? (unit | 0x20) - 'a' + 10 : 36;
}

/* After the backslash. */
static void read_escape(struct stele_properties *reader, struct field *field)
{
    int unit = take(reader), code = 0;
    if (unit != 'u') {
        int meant = unit == 't' ? '\t' : unit == 'n' ? '\n' : unit == 'r' ? '\r' : unit == 'f' ? '\f' : unit;
        field->property->drops_a_backslash |= meant == unit && digit_of(unit) < 36;
        put_unit(reader, field, meant);
        return;
    }
    for (int i = 0; i < 4; i++) {
        if (digit_of(peek_joined(reader)) >= 16) {
            field->property->fault = "a backslash and u need four hexadecimal digits: double a backslash to keep it";
            return;
        }
        code = code << 4 | digit_of(take(reader));
    }
    put_utf16(field, code);
}

static void read_field(struct stele_properties *reader, struct field field, bool is_name)
{
    for (int unit = peek_joined(reader); !ends_line(unit); unit = peek_joined(reader)) {
        if (is_name && (unit == '=' || unit == ':' || is_blank(unit)))
            break;
        (void)take(reader);
        if (unit == '\\' && !reader->keeps_backslashes)
            read_escape(reader, &field);
        else
            put_unit(reader, &field, unit);
    }
    expect_no_surrogate(&field);
    field.text[field.count] = 0;
}

/* Moves past blank lines and comments. False at the end of the text. */
static bool find_property(struct stele_properties *reader)
{
    for (;;) {
        skip_blanks(reader);
        int unit = peek(reader);
        if (unit != '#' && unit != '!' && !ends_line(unit))
            return true;
        while (!ends_line(peek(reader)))
            (void)take(reader);
        if (peek(reader) == END)
            return false;
        take_line_end(reader);
    }
}

static void read_property(struct stele_properties *reader, struct stele_property *out)
{
    out->line = reader->line;
    out->drops_a_backslash = false;
    out->fault = NULL;
    read_field(reader, (struct field){.property = out, .text = out->name, .capacity = sizeof(out->name)}, true);
    skip_blanks(reader);
    out->has_equals = peek(reader) == '=';
    if (out->has_equals || peek(reader) == ':')
        (void)take(reader);
    skip_blanks(reader);
    read_field(reader, (struct field){.property = out, .text = out->value, .capacity = sizeof(out->value)}, false);
}

static bool is_utf8(const char *text)
{
    bool is_valid = true;
    for (size_t at = 0, bytes = strlen(text); is_valid && at < bytes;)
        at += stele_utf8_next((const uint8_t *)text + at, bytes - at, &is_valid);
    return is_valid;
}

bool stele_properties_next(struct stele_properties *reader, struct stele_property *out_property)
{
    if (!find_property(reader))
        return false;
    struct stele_properties again = *reader;
    read_property(reader, out_property);
    const char *raw = reader->raw_prefix;
    const bool is_raw = raw != NULL && strncmp(out_property->name, raw, strlen(raw)) == 0;
    again.is_latin1 = !is_raw && !(is_utf8(out_property->name) && is_utf8(out_property->value));
    if (again.is_latin1)
        read_property(&again, out_property);
    return true;
}
