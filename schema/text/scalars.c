#include "schema/text/scalars.h"

#include "base/utf8.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

static const char base64_digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

union single {
    uint32_t bits;
    float real;
};

union twice {
    uint64_t bits;
    double real;
};

/* Printing */

bool stele_print_string(struct stele_conv *conv, const void *bytes, size_t count)
{
    static const char characters[] = "\"\\\n\r\t", letters[] = "\"\\nrt";
    const uint8_t *text = bytes;
    size_t from = 0;
    stele_conv_put_byte(conv, '"');
    for (size_t at = 0, length; at < count; at += length) {
        bool is_valid = true;
        length = 1;
        if (text[at] >= ' ' && text[at] < 0x7f && text[at] != '"' && text[at] != '\\')
            continue;
        length = stele_utf8_next(text + at, count - at, &is_valid);
        if (!is_valid)
            return stele_conv_fail(conv, "a string is not UTF-8");
        if (length > 1 && stele_utf8_c0_c1(text + at, length) == 0)
            continue;
        const char *known = memchr(characters, text[at], sizeof(characters) - 1);
        char escape[STELE_UTF8_JSON_ESCAPE_BYTES] = "\\";
        if (known != NULL)
            escape[1] = letters[known - characters];
        else
            (void)stele_utf8_json_escape(text + at, length, escape);
        stele_conv_put(conv, text + from, at - from);
        stele_conv_put_text(conv, escape);
        from = at + length;
    }
    return stele_conv_put(conv, text + from, count - from) && stele_conv_put_byte(conv, '"');
}

bool stele_print_comma(struct stele_conv *conv)
{
    return !conv->has_failed && (conv->bytes[conv->count - 1] == '{' || conv->bytes[conv->count - 1] == '[' ||
                                 stele_conv_put_byte(conv, ','));
}

bool stele_print_name(struct stele_conv *conv, const char *name)
{
    return stele_print_comma(conv) && stele_print_string(conv, name, strlen(name)) && stele_conv_put_byte(conv, ':');
}

bool stele_print_base64(struct stele_conv *conv, const uint8_t *bytes, size_t count)
{
    stele_conv_put_byte(conv, '"');
    for (size_t at = 0; at < count; at += 3) {
        const size_t taken = stele_min_size(count - at, 3);
        char text[] = "====";
        unsigned group = 0;
        for (size_t i = 0; i < 3; i++)
            group = group << 8 | (i < taken ? bytes[at + i] : 0U);
        for (size_t i = 0; i <= taken; i++)
            text[i] = base64_digits[group >> (18 - 6 * i) & 63];
        stele_conv_put(conv, text, 4);
    }
    return stele_conv_put_byte(conv, '"');
}

bool stele_print_digits(struct stele_conv *conv, uint64_t number, int width)
{
    char text[20];
    size_t at = sizeof(text);
    for (; at > 0 && (number > 0 || width > 0); number /= 10, width--)
        text[--at] = (char)('0' + number % 10);
    return stele_conv_put(conv, text + at, sizeof(text) - at);
}

bool stele_print_integer(struct stele_conv *conv, int64_t number)
{
    stele_conv_put(conv, "-", number < 0);
    return stele_print_digits(conv, number < 0 ? 0 - (uint64_t)number : (uint64_t)number, 1);
}

bool stele_print_real(struct stele_conv *conv, uint64_t bits, size_t bytes)
{
    const double real =
        bytes == 4 ? (double)(union single){.bits = (uint32_t)bits}.real : (union twice){.bits = bits}.real;
    char text[40];
    if (!isfinite(real))
        return stele_conv_put_text(conv, isnan(real) ? "\"NaN\"" : real > 0 ? "\"Infinity\"" : "\"-Infinity\"");
    for (int digits = bytes == 4 ? 6 : 15; digits <= 17; digits++) {
        (void)snprintf(text, sizeof(text), "%.*g", digits, real);
        if ((bytes == 4 ? (double)strtof(text, NULL) : strtod(text, NULL)) == real)
            break;
    }
    return stele_conv_put_text(conv, text) && (strpbrk(text, ".e") != NULL || stele_conv_put_text(conv, ".0"));
}

/* Scanning */

static bool is_digit(char character)
{
    return character >= '0' && character <= '9';
}

static bool may_be_number(const struct stele_value *value)
{
    return is_digit(value->text[value->text[0] == '-']) && strspn(value->text, "0123456789+-.eE") == value->count;
}

bool stele_scan_digits(const struct stele_value *value, int scale, struct stele_digits *out)
{
    *out = (struct stele_digits){.is_negative = value->text[0] == '-'};
    if (!may_be_number(value))
        return false;
    const char *at = value->text + out->is_negative;
    int64_t exponent = scale;
    for (bool is_fraction = false; is_digit(*at) || (*at == '.' && !is_fraction); at++) {
        if (out->count == STELE_SCAN_DIGITS_MAX)
            return false;
        exponent -= is_fraction;
        if (*at == '.')
            is_fraction = true;
        else if (*at != '0' || out->count > 0)
            out->digits[out->count++] = (uint8_t)(*at - '0');
    }
    if ((*at == 'e' || *at == 'E') && at[1] != 0) {
        char *end;
        exponent += stele_max_i64(INT32_MIN, stele_min_i64(strtoll(at + 1, &end, 10), INT32_MAX));
        at = end;
    }
    for (; exponent < 0 && out->count > 0 && out->digits[out->count - 1] == 0; exponent++)
        out->count--;
    for (; exponent > 0 && out->count > 0 && out->count < STELE_SCAN_DIGITS_MAX; exponent--)
        out->count++;
    return *at == 0 && (exponent == 0 || out->count == 0);
}

uint64_t stele_scan_integer(struct stele_conv *conv, const struct stele_value *value, int64_t min, uint64_t max)
{
    struct stele_digits number;
    uint64_t size = 0;
    char wanted[80];
    bool is_valid = stele_scan_digits(value, 0, &number);
    for (size_t i = 0; is_valid && i < number.count; i++)
        is_valid = !__builtin_mul_overflow(size, 10, &size) && !__builtin_add_overflow(size, number.digits[i], &size);
    if (is_valid && size <= (number.is_negative ? 0 - (uint64_t)min : max))
        return number.is_negative ? 0 - size : size;
    (void)snprintf(wanted, sizeof(wanted), "a whole number from %lld to %llu", (long long)min, (unsigned long long)max);
    stele_value_mismatch(conv, value, wanted);
    return 0;
}

bool stele_scan_real(struct stele_conv *conv, const struct stele_value *value, size_t bytes)
{
    const bool is_special =
        stele_value_is(value, "NaN") || stele_value_is(value, "Infinity") || stele_value_is(value, "-Infinity");
    char *end;
    const double real = bytes == 4 ? (double)strtof(value->text, &end) : strtod(value->text, &end);
    if (!is_special && (!may_be_number(value) || *end != 0 || !isfinite(real)))
        return stele_value_mismatch(conv, value,
                                    bytes == 4 ? "a number that fits a float" : "a number that fits a double");
    return stele_conv_put_little_endian(
        conv, bytes == 4 ? (union single){.real = (float)real}.bits : (union twice){.real = real}.bits, bytes);
}

bool stele_scan_bool(struct stele_conv *conv, const struct stele_value *value)
{
    if (value->kind != STELE_VALUE_BOOL)
        return stele_value_mismatch(conv, value, "true or false");
    return stele_conv_put_byte(conv, value->text[0] == 't');
}

bool stele_scan_base64(struct stele_conv *conv, const struct stele_value *value)
{
    size_t count = value->kind == STELE_VALUE_STRING ? value->count : 0, at = 0;
    for (int i = 0; i < 2 && count > 0 && value->count % 4 == 0 && value->text[count - 1] == '='; i++)
        count--;
    for (unsigned group = 0, bits = 0; at < count; at++) {
        const char character = value->text[at];
        const char *digit = strchr(base64_digits, character == '-' ? '+' : character == '_' ? '/' : character);
        if (character == 0 || digit == NULL)
            break;
        group = (group << 6 | (unsigned)(digit - base64_digits)) & 0xffff;
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            stele_conv_put_byte(conv, (uint8_t)(group >> bits));
        }
    }
    if (value->kind != STELE_VALUE_STRING || at < count || count % 4 == 1)
        return stele_value_mismatch(conv, value, "bytes in base64");
    return !conv->has_failed;
}

/* GUIDs */

static bool follows_dash(int index)
{
    return index == 4 || index == 6 || index == 8 || index == 10;
}

void stele_guid_text(const uint8_t *guid, char out[STELE_GUID_TEXT_BYTES])
{
    static const char digits[] = "0123456789abcdef";
    for (int i = 0; i < STELE_GUID_BYTES; i++) {
        if (follows_dash(i))
            *out++ = '-';
        *out++ = digits[guid[i] >> 4];
        *out++ = digits[guid[i] & 15];
    }
    *out = 0;
}

bool stele_scan_guid(struct stele_conv *conv, const struct stele_value *value)
{
    const char *at = value->text;
    for (int i = 0; i < STELE_GUID_BYTES; i++, at += 2) {
        if (value->count != STELE_GUID_TEXT_BYTES - 1 || (follows_dash(i) && *at++ != '-') ||
            strspn(at, "0123456789abcdefABCDEF") < 2)
            return stele_value_mismatch(conv, value, "a UUID");
        stele_conv_put_byte(conv, (uint8_t)strtol((char[]){at[0], at[1], 0}, NULL, 16));
    }
    return !conv->has_failed;
}
