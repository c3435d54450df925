#include "base/utf8.h"

#include <stdio.h>
#include <string.h>

static size_t length_of(uint8_t first)
{
    if (first < 0x80)
        return 1;
    if (first >= 0xc2 && first <= 0xdf)
        return 2;
    if (first >= 0xe0 && first <= 0xef)
        return 3;
    return first >= 0xf0 && first <= 0xf4 ? 4 : 0;
}

/* A second byte is bounded where a longer form, or more than U+10FFFF, would be written. */
static bool may_follow(uint8_t first, size_t at, uint8_t byte)
{
    uint8_t low = 0x80, high = 0xbf;
    if (at == 1 && first == 0xe0)
        low = 0xa0;
    if (at == 1 && first == 0xf0)
        low = 0x90;
    if (at == 1 && first == 0xf4)
        high = 0x8f;
    return byte >= low && byte <= high;
}

size_t stele_utf8_next(const uint8_t *bytes, size_t count, bool *out_is_valid)
{
    size_t length = count == 0 ? 0 : length_of(bytes[0]), at = 1;
    if (count == 0)
        return 0;
    while (at < length && at < count && may_follow(bytes[0], at, bytes[at]))
        at++;
    bool is_surrogate = length == 3 && at == 3 && bytes[0] == 0xed && bytes[1] >= 0xa0;
    *out_is_valid = at == length && !is_surrogate;
    return at;
}

uint32_t stele_utf8_point(const uint8_t *bytes, size_t count)
{
    uint32_t point = count == 1 ? bytes[0] : bytes[0] & (0x7fU >> count);
    for (size_t i = 1; i < count; i++)
        point = point << 6 | (bytes[i] & 0x3fU);
    return point;
}

size_t stele_utf8_c0_c1(const uint8_t *bytes, size_t count)
{
    if (count >= 2 && bytes[0] == 0xc2)
        return bytes[1] >= 0x80 && bytes[1] < 0xa0 ? 2 : 0;
    return count > 0 && (bytes[0] < 0x20 || bytes[0] == 0x7f);
}

/* The categories Cf, Zl and Zp, and Default_Ignorable_Code_Point, of Unicode 15. */
static bool is_invisible(uint32_t point)
{
    static const uint32_t ranges[][2] = {
        {0xad, 0xad},       {0x34f, 0x34f},     {0x600, 0x605},     {0x61c, 0x61c},     {0x6dd, 0x6dd},
        {0x70f, 0x70f},     {0x890, 0x891},     {0x8e2, 0x8e2},     {0x115f, 0x1160},   {0x17b4, 0x17b5},
        {0x180b, 0x180f},   {0x200b, 0x200f},   {0x2028, 0x202e},   {0x2060, 0x206f},   {0x3164, 0x3164},
        {0xfe00, 0xfe0f},   {0xfeff, 0xfeff},   {0xffa0, 0xffa0},   {0xfff0, 0xfffb},   {0x110bd, 0x110bd},
        {0x110cd, 0x110cd}, {0x13430, 0x1343f}, {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a}, {0xe0000, 0xe0fff}};
    for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]) && point >= ranges[i][0]; i++) {
        if (point <= ranges[i][1])
            return true;
    }
    return false;
}

size_t stele_utf8_control(const uint8_t *bytes, size_t count)
{
    bool is_valid = false;
    const size_t control = stele_utf8_c0_c1(bytes, count);
    if (control > 0 || count == 0 || bytes[0] < 0xc2)
        return control;
    const size_t length = stele_utf8_next(bytes, count, &is_valid);
    return is_valid && is_invisible(stele_utf8_point(bytes, length)) ? length : 0;
}

static bool is_hex_digit(char letter)
{
    return (letter >= '0' && letter <= '9') || (letter >= 'a' && letter <= 'f');
}

static bool is_chosen_backslash(const char *text, enum stele_backslashes backslashes)
{
    if (text[0] != '\\' || backslashes == STELE_BACKSLASHES_NONE)
        return false;
    return backslashes == STELE_BACKSLASHES_ALL || (text[1] == 'x' && is_hex_digit(text[2]) && is_hex_digit(text[3]));
}

size_t stele_utf8_escape_next(const char *text, enum stele_backslashes backslashes, char out[STELE_UTF8_ESCAPED_BYTES])
{
    const uint8_t *at = (const uint8_t *)text;
    bool is_valid = false;
    const size_t count = stele_utf8_next(at, strnlen(text, 4), &is_valid);
    if (is_valid && stele_utf8_control(at, count) == 0 && !is_chosen_backslash(text, backslashes)) {
        memcpy(out, text, count);
        out[count] = 0;
        return count;
    }
    out[0] = 0;
    for (size_t i = 0; i < count; i++)
        (void)snprintf(out + 4 * i, 5, "\\x%02x", at[i]);
    return count;
}

bool stele_utf8_escape(const char *text, enum stele_backslashes backslashes, char *out, size_t bytes)
{
    size_t used = 0;
    while (*text != 0) {
        char escaped[STELE_UTF8_ESCAPED_BYTES];
        const size_t count = stele_utf8_escape_next(text, backslashes, escaped), length = strlen(escaped);
        if (used + length >= bytes)
            break;
        memcpy(out + used, escaped, length + 1);
        used += length;
        text += count;
    }
    out[used] = 0;
    return *text == 0;
}

void stele_utf8_printable(const char *text, char *out, size_t bytes)
{
    (void)stele_utf8_escape(text, STELE_BACKSLASHES_ALL, out, bytes);
}

size_t stele_utf8_json_escape(const uint8_t *bytes, size_t count, char out[STELE_UTF8_JSON_ESCAPE_BYTES])
{
    const uint32_t point = stele_utf8_point(bytes, count), above = point - 0x10000;
    static const char plain[] = "\"\\\n\r\t", letters[] = "\"\\nrt";
    const char *found = point > 0 && point < 0x80 ? strchr(plain, (int)point) : NULL;
    if (found != NULL)
        return (size_t)snprintf(out, STELE_UTF8_JSON_ESCAPE_BYTES, "\\%c", letters[found - plain]);
    if (point < 0x10000)
        return (size_t)snprintf(out, STELE_UTF8_JSON_ESCAPE_BYTES, "\\u%04x", (unsigned)point);
    return (size_t)snprintf(out, STELE_UTF8_JSON_ESCAPE_BYTES, "\\u%04x\\u%04x", 0xd800U | (above >> 10 & 0x3ffU),
                            0xdc00U | (above & 0x3ffU));
}
