#include "console/payload.h"

#include "base/cursor.h"
#include "base/utf8.h"

#include <float.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FRAMING_BYTES = 5, DEPTH_MAX = 16, HEX_BYTES_MAX = 64, NUMBER_MAX = (1 << 29) - 1, BLOCK_BYTES = 16 };
enum { VARINT = 0, FIXED64 = 1, LENGTH = 2, FIXED32 = 5 };

static bool is_full(const struct stele_payload_view *view)
{
    return view->count == sizeof(view->text) - 1;
}

__attribute__((format(printf, 2, 3))) static void put(struct stele_payload_view *view, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const int count = vsnprintf(view->text + view->count, sizeof(view->text) - view->count, format, arguments);
    va_end(arguments);
    view->count = stele_min_size(view->count + (size_t)count, sizeof(view->text) - 1);
}

/* The compiler vectorizes this. */
static bool is_ascii_block(const uint8_t *bytes)
{
    uint8_t others = 0;
    for (size_t i = 0; i < BLOCK_BYTES; i++)
        others |= (uint8_t)(bytes[i] - ' ') > '~' - ' ';
    return others == 0;
}

/* Whether it is UTF-8 without a zero byte. Other control characters than white space need `allows_controls`. */
static bool is_text(const uint8_t *bytes, size_t count, bool allows_controls)
{
    bool is_valid = true;
    for (size_t at = 0; is_valid && at < count;) {
        const bool is_space = bytes[at] == '\t' || bytes[at] == '\n' || bytes[at] == '\r';
        if (count - at >= BLOCK_BYTES && is_ascii_block(bytes + at))
            at += BLOCK_BYTES;
        else if (is_space || (bytes[at] >= ' ' && bytes[at] <= '~'))
            at++;
        else if (bytes[at] == 0 || (!allows_controls && stele_utf8_c0_c1(bytes + at, count - at) > 0))
            return false;
        else
            at += stele_utf8_next(bytes + at, count - at, &is_valid);
    }
    return is_valid;
}

/* Whether it is text in JSON's brackets or quotes. */
static bool is_json(const uint8_t *bytes, size_t count)
{
    size_t first = 0;
    if (!is_text(bytes, count, false))
        return false;
    while (count > 0 && bytes[count - 1] <= ' ')
        count--;
    while (first < count && bytes[first] <= ' ')
        first++;
    return first + 1 < count && strchr("{[\"", bytes[first]) != NULL && strchr("}]\"", bytes[count - 1]) != NULL;
}

/* As JavaScript prints it: with the fewest digits that identify it. */
static void put_real(struct stele_payload_view *view, double number)
{
    char text[32];
    if (number == 0 || !isfinite(number)) {
        put(view, "%s", number == 0 ? "0" : isnan(number) ? "NaN" : number < 0 ? "-Infinity" : "Infinity");
        return;
    }
    put(view, "%s", number < 0 ? "-" : "");
    number = fabs(number);
    int decimals = isnormal(number) ? DBL_DIG - 2 : -1;
    do
        (void)snprintf(text, sizeof(text), "%#.*e", ++decimals, number);
    while (strtod(text, NULL) != number);
    const int exponent = (int)strtol(text + decimals + 3, NULL, 10);
    while (text[decimals + 1] == '0')
        decimals--;
    if (exponent < -6 || exponent > 20)
        put(view, "%.*se%+d", decimals > 0 ? decimals + 2 : 1, text, exponent);
    else if (exponent < decimals)
        put(view, "%.*f", decimals - exponent, number);
    else
        put(view, "%c%.*s%.*s", text[0], decimals, text + 2, exponent - decimals, "00000000000000000000");
}

static bool put_fixed(struct stele_payload_view *view, struct stele_reader *reader, bool is_long)
{
    if (stele_reader_left(reader) < (is_long ? 8U : 4U))
        return false;
    const union {
        uint64_t bits;
        double real;
    } wide = {is_long ? __builtin_bswap64((uint64_t)stele_read_i64(reader)) : 0};
    const union {
        uint32_t bits;
        float real;
    } narrow = {is_long ? 0 : __builtin_bswap32(stele_read_u32(reader))};
    char rounded[32]; /* to 7 digits, and away from zero at a tie */
    (void)snprintf(rounded, sizeof(rounded), "%.6e", (double)narrow.real * (1 + DBL_EPSILON));
    put_real(view, is_long ? wide.real : strtod(rounded, NULL));
    put(view, " (or int%d %lld)", is_long ? 64 : 32, is_long ? (long long)wide.bits : (int32_t)narrow.bits);
    return true;
}

/* False: it is incomplete, or no encoder writes it. */
static bool take_varint(struct stele_reader *reader, uint64_t *out_value)
{
    *out_value = 0;
    for (unsigned shift = 0; shift < 64 && stele_reader_left(reader) > 0; shift += 7) {
        const uint8_t byte = stele_read_u8(reader);
        *out_value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return (byte > 0 || shift == 0) && (shift < 63 || byte == 1);
    }
    return false;
}

/* A field that is no message. */
static void put_bytes(struct stele_payload_view *view, const uint8_t *bytes, size_t count, bool is_string)
{
    static const char special[] = "\"\\\t\n\r";
    put(view, is_string ? ": \"" : ": <");
    for (size_t i = 0; i < (is_string ? count : stele_min_size(count, HEX_BYTES_MAX)) && !is_full(view); i++) {
        const char *found = strchr(special, bytes[i]);
        if (!is_string)
            put(view, i == 0 ? "%02x" : " %02x", bytes[i]);
        else if (found != NULL)
            put(view, "\\%c", "\"\\tnr"[found - special]);
        else
            view->text[view->count++] = (char)bytes[i];
    }
    put(view, is_string ? "\"" : count > HEX_BYTES_MAX ? "…>" : ">");
}

/* False, with the view unchanged: it is no message. DEPTH_MAX bounds the recursion. */
static bool put_message(struct stele_payload_view *view, struct stele_reader reader, int depth)
{
    const size_t start = view->count;
    bool is_valid = stele_reader_left(&reader) > 0;
    for (uint64_t tag, value; is_valid && stele_reader_left(&reader) > 0 && !is_full(view);) {
        is_valid = take_varint(&reader, &tag) && tag >> 3 > 0 && tag >> 3 <= NUMBER_MAX;
        const unsigned type = tag & 7;
        put(view, "%s%u%s",
            view->count > start ? " "
            : depth > 1         ? " { "
                                : "",
            (unsigned)(tag >> 3), type == LENGTH ? "" : ": ");
        if (type == FIXED64 || type == FIXED32) {
            is_valid = is_valid && put_fixed(view, &reader, type == FIXED64);
        } else if (!is_valid || !take_varint(&reader, &value) ||
                   (type != VARINT && (type != LENGTH || value > stele_reader_left(&reader)))) {
            is_valid = false;
        } else if (type == VARINT) {
            put(view, "%lld", (long long)value);
        } else {
            const uint8_t *bytes = stele_read_bytes(&reader, value);
            const bool is_string = is_text(bytes, value, false);
            if (value > 0 && (!is_string || bytes[0] == '\n') && depth < DEPTH_MAX &&
                put_message(view, stele_reader_of(bytes, value), depth + 1))
                put(view, " }");
            else
                put_bytes(view, bytes, value, is_string);
        }
    }
    view->count = is_valid ? view->count : start;
    return is_valid;
}

/* In a schema registry's framing, the indexes of the message's type come first. They are zigzag varints. */
static bool skip_indexes(struct stele_reader *reader)
{
    uint64_t count, index;
    bool is_valid = take_varint(reader, &count) && count % 2 == 0 && count / 2 <= DEPTH_MAX;
    for (; is_valid && count > 0; count -= 2)
        is_valid = take_varint(reader, &index) && index % 2 == 0;
    return is_valid;
}

bool stele_payload_needs_schema(const uint8_t *bytes, size_t count, struct stele_payload_view *out_view)
{
    out_view->count = 0;
    /* A message whose first field is a long string starts with a newline, and can be all text. */
    if (count == 0 || (bytes[0] == '\n' || bytes[0] == '\r' ? is_json(bytes, count) : is_text(bytes, count, false)))
        return false;
    struct stele_reader reader = stele_reader_of(bytes, count), number = reader, body = reader;
    const bool is_integer = count == 4 || count == 8;
    const int32_t schema_id = count > FRAMING_BYTES && stele_read_u8(&body) == 0 ? stele_read_i32(&body) : 0;
    if (is_integer)
        put(out_view, "%lld\n", count == 4 ? stele_read_i32(&number) : (long long)stele_read_i64(&number));
    if (schema_id > 0) {
        put(out_view, "schema %d\n", (int)schema_id);
        if (is_json(bytes + FRAMING_BYTES, count - FRAMING_BYTES))
            return false;
        if (skip_indexes(&body))
            (void)put_message(out_view, body, 1);
        return true;
    }
    if (put_message(out_view, reader, 1))
        return true;
    if (bytes[0] < '\t' || !is_text(bytes, count, true))
        return !is_integer || (bytes[0] != 0 && bytes[0] != 0xff);
    out_view->count = 0; /* text with control characters as separators or colours */
    return false;
}
