#include "coordinator/regex_class.h"

#include "base/utf8.h"
#include "coordinator/pcre_pattern.h"

#include <string.h>

enum { CODE_POINT_MAX = 0x10ffff, LONG_S = 0x17f, KELVIN_SIGN = 0x212a };

/** Each pair of characters in `ranges` is one range. Control characters are in no topic name. */
static const struct named_class {
    const char *name, *ranges;
    char letter; /* of its escape; 0: none */
} named_classes[] = {
    {"alnum", "09AZaz", 0},    {"alpha", "AZaz", 0},     {"ascii", " ~", 0},   {"blank", "  ", 0},
    {"cntrl", "", 0},          {"digit", "09", 'd'},     {"graph", "!~", 0},   {"lower", "az", 0},
    {"print", " ~", 0},        {"punct", "!/:@[`{~", 0}, {"space", "  ", 's'}, {"upper", "AZ", 0},
    {"word", "09AZ__az", 'w'}, {"xdigit", "09AFaf", 0},
};

bool stele_regex_fail(struct stele_regex_reader *reader, const char *problem)
{
    if (reader->err == STELE_OK) {
        reader->err = STELE_INVALID_REGULAR_EXPRESSION;
        reader->problem = problem;
    }
    return false;
}

bool stele_regex_skip(struct stele_regex_reader *reader, const char *text)
{
    bool is_next = strncmp(reader->at, text, strlen(text)) == 0;
    reader->at += is_next ? strlen(text) : 0;
    return is_next;
}

static void add_range(const struct stele_regex_reader *reader, struct stele_char_set *set, unsigned low, unsigned high)
{
    for (unsigned c = low; c <= high && c < 128; c++)
        stele_char_set_add(set, c);
    /* These two are the only other characters whose case folds to ASCII. */
    if (reader->ignores_case && low <= LONG_S && LONG_S <= high)
        stele_char_set_add(set, 's');
    if (reader->ignores_case && low <= KELVIN_SIGN && KELVIN_SIGN <= high)
        stele_char_set_add(set, 'k');
}

/** Adds `part`, in both cases if the case is ignored, or all other characters. */
static void add_part(const struct stele_regex_reader *reader, struct stele_char_set *set, struct stele_char_set part,
                     bool is_negated)
{
    const uint64_t upper = ((UINT64_C(1) << 26) - 1) << ('A' - 64);
    if (reader->ignores_case)
        part.bits[1] |= (part.bits[1] & upper) << 32 | (part.bits[1] >> 32 & upper);
    for (size_t i = 0; i < STELE_ARRAY_LEN(set->bits); i++)
        set->bits[i] |= is_negated ? ~part.bits[i] : part.bits[i];
}

static void add_named(const struct stele_regex_reader *reader, struct stele_char_set *set,
                      const struct named_class *named, bool is_negated)
{
    struct stele_char_set part = {0};
    for (const char *range = named->ranges; *range != 0; range += 2)
        add_range(reader, &part, (unsigned)range[0], (unsigned)range[1]);
    add_part(reader, set, part, is_negated);
}

static unsigned read_code_point(struct stele_regex_reader *reader)
{
    const uint8_t *bytes = (const uint8_t *)reader->at;
    bool is_valid;
    size_t length = stele_utf8_next(bytes, strnlen(reader->at, 4), &is_valid);
    unsigned point = length == 1 ? bytes[0] : bytes[0] & (0x7fU >> length);
    for (size_t i = 1; i < length; i++)
        point = point << 6 | (bytes[i] & 0x3fU);
    reader->at += length;
    return is_valid ? point : 0xfffd;
}

/** Reads up to `count_max` digits into `inout_value`, which stops growing above CODE_POINT_MAX. Returns their count. */
static size_t read_digits(struct stele_regex_reader *reader, unsigned base, size_t count_max, unsigned *inout_value)
{
    size_t count = 0;
    for (; count < count_max; count++, reader->at++) {
        unsigned c = (unsigned char)*reader->at, letter = (c | 0x20) - 'a';
        unsigned digit = c - '0' < 10 ? c - '0' : letter < 6 ? letter + 10 : base;
        if (digit >= base)
            break;
        if (*inout_value <= CODE_POINT_MAX)
            *inout_value = *inout_value * base + digit;
    }
    return count;
}

/** After the backslash. */
static unsigned read_escape(struct stele_regex_reader *reader)
{
    static const char letters[] = "afnrtv", controls[] = "\a\f\n\r\t\v";
    const char c = *reader->at;
    const char *control = c != 0 ? strchr(letters, c) : NULL;
    unsigned value = 0;
    if (c == 0) {
        stele_regex_fail(reader, "a backslash at the end");
    } else if (control != NULL) {
        reader->at++;
        value = (unsigned)controls[control - letters];
    } else if (c >= '0' && c <= '9') {
        if (read_digits(reader, 8, 3, &value) < 2 && c != '0')
            stele_regex_fail(reader, "a backreference, which is not supported,");
    } else if (stele_regex_skip(reader, "x{")) {
        if (read_digits(reader, 16, SIZE_MAX, &value) == 0 || value > CODE_POINT_MAX || !stele_regex_skip(reader, "}"))
            stele_regex_fail(reader, "an invalid escape");
    } else if (stele_regex_skip(reader, "x")) {
        if (read_digits(reader, 16, 2, &value) < 2)
            stele_regex_fail(reader, "an invalid escape");
    } else if ((c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z')) {
        stele_regex_fail(reader, "an invalid escape");
    } else {
        value = read_code_point(reader);
    }
    return value;
}

static unsigned read_character(struct stele_regex_reader *reader)
{
    if (*reader->at == 0)
        return stele_regex_fail(reader, "a missing closing bracket");
    return stele_regex_skip(reader, "\\") ? read_escape(reader) : read_code_point(reader);
}

/** After \p or \P. */
static void read_unicode_class(struct stele_regex_reader *reader, struct stele_char_set *set, bool is_negated)
{
    bool has_braces = stele_regex_skip(reader, "{");
    if (has_braces && stele_regex_skip(reader, "^"))
        is_negated = !is_negated;
    size_t bytes = has_braces ? strcspn(reader->at, "}") : strnlen(reader->at, 1);
    struct stele_char_set part;
    enum stele_err err = stele_pcre_property(reader->mem, reader->at, bytes, &part);
    reader->at += bytes;
    if (err == STELE_NO_MEMORY)
        reader->err = err;
    else if (err != STELE_OK || (has_braces && !stele_regex_skip(reader, "}")))
        stele_regex_fail(reader, "an unknown Unicode class");
    else
        add_part(reader, set, part, is_negated);
}

/** False: no escape for a class, such as \d or \pL, comes next. */
static bool read_class_escape(struct stele_regex_reader *reader, struct stele_char_set *set)
{
    if (reader->at[0] != '\\')
        return false;
    const int letter = reader->at[1] | 0x20;
    const bool is_negated = reader->at[1] != letter;
    if (letter == 'p') {
        reader->at += 2;
        read_unicode_class(reader, set, is_negated);
        return true;
    }
    for (size_t i = 0; i < STELE_ARRAY_LEN(named_classes); i++) {
        if (named_classes[i].letter == letter) {
            reader->at += 2;
            add_named(reader, set, &named_classes[i], is_negated);
            return true;
        }
    }
    return false;
}

/** False: nothing like [:alpha:] comes next. */
static bool read_posix_class(struct stele_regex_reader *reader, struct stele_char_set *set)
{
    if (strncmp(reader->at, "[:", 2) != 0 || strstr(reader->at + 1, ":]") == NULL)
        return false;
    reader->at += 2;
    bool is_negated = stele_regex_skip(reader, "^");
    for (size_t i = 0; i < STELE_ARRAY_LEN(named_classes); i++) {
        if (stele_regex_skip(reader, named_classes[i].name)) {
            add_named(reader, set, &named_classes[i], is_negated);
            if (stele_regex_skip(reader, ":]"))
                return true;
            break;
        }
    }
    stele_regex_fail(reader, "an unknown POSIX class");
    return true;
}

/** After the opening bracket. A hyphen that cannot form a range stands for itself. */
static struct stele_char_set read_brackets(struct stele_regex_reader *reader)
{
    struct stele_char_set members = {0}, set = {0};
    bool is_negated = stele_regex_skip(reader, "^");
    do {
        if (read_posix_class(reader, &members) || read_class_escape(reader, &members))
            continue;
        unsigned low = read_character(reader), high = low;
        if (reader->at[0] == '-' && reader->at[1] != ']') {
            reader->at++;
            high = read_character(reader);
        }
        if (high < low)
            stele_regex_fail(reader, "a range that ends before it begins");
        add_range(reader, &members, low, high);
    } while (reader->err == STELE_OK && !stele_regex_skip(reader, "]"));
    add_part(reader, &set, members, is_negated);
    return set;
}

static struct stele_char_set set_of(const struct stele_regex_reader *reader, unsigned point)
{
    struct stele_char_set part = {0}, set = {0};
    add_range(reader, &part, point, point);
    add_part(reader, &set, part, false);
    return set;
}

struct stele_char_set stele_regex_read_literal(struct stele_regex_reader *reader)
{
    return set_of(reader, read_code_point(reader));
}

struct stele_char_set stele_regex_read_set(struct stele_regex_reader *reader)
{
    struct stele_char_set set = {0};
    if (stele_regex_skip(reader, "."))
        return (struct stele_char_set){{UINT64_MAX, UINT64_MAX}};
    if (stele_regex_skip(reader, "["))
        return read_brackets(reader);
    return read_class_escape(reader, &set) ? set : set_of(reader, read_character(reader));
}
