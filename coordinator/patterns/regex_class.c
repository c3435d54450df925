#include "coordinator/patterns/regex_class.h"

#include "base/utf8.h"
#include "coordinator/patterns/pcre_pattern.h"

#include <string.h>

enum { CODE_POINT_MAX = 0x10ffff, LONG_S = 0x17f, KELVIN_SIGN = 0x212a, CASED_MAX = 0x1ffff };
enum { LOOKUP_STEPS = 500 }; /* what it costs to ask PCRE2 about one character */

/** Each pair of characters in `ranges` is one range. No name has a NUL. */
static const struct named_class {
    const char *name, *ranges;
    char letter; /* of its escape; 0: none */
} named_classes[] = {
    {"alnum", "09AZaz", 0},
    {"alpha", "AZaz", 0},
    {"ascii", "\1\177", 0},
    {"blank", "\t\t  ", 0},
    {"cntrl", "\1\37\177\177", 0},
    {"digit", "09", 'd'},
    {"graph", "!~", 0},
    {"lower", "az", 0},
    {"print", " ~", 0},
    {"punct", "!/:@[`{~", 0},
    {"space", "\t\r  ", 0},
    {"upper", "AZ", 0},
    {"word", "09AZ__az", 'w'},
    {"xdigit", "09AFaf", 0},
    {NULL, "\t\n\f\r  ", 's'},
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

/** Whether the lookups for the probe go on, after one more that costs `steps`. */
static bool may_look_up(struct stele_regex_reader *reader, size_t steps)
{
    reader->steps += steps;
    return reader->err == STELE_OK && (reader->steps_max == 0 || reader->steps <= reader->steps_max);
}

/** Whether another case of the probe is in the range. */
static bool has_other_case(struct stele_regex_reader *reader, unsigned low, unsigned high)
{
    bool is_member = false;
    if (reader->probe == LONG_S || reader->probe == KELVIN_SIGN) {
        const unsigned letter = reader->probe == LONG_S ? 's' : 'k', capital = letter - 'a' + 'A';
        return (low <= letter && letter <= high) || (low <= capital && capital <= high);
    }
    high = high < CASED_MAX ? high : CASED_MAX;
    if (reader->probe < 128 || high < 128 || low > high || !may_look_up(reader, LOOKUP_STEPS + high - low))
        return false;
    if (stele_pcre_range_has(reader->mem, low, high, reader->probe, &is_member) == STELE_NO_MEMORY)
        reader->err = STELE_NO_MEMORY;
    return is_member;
}

static void add_range(struct stele_regex_reader *reader, struct stele_char_set *set, unsigned low, unsigned high)
{
    const bool ignores_case = reader->flags.ignores_case;
    if (reader->probe != 0) {
        set->has_probe = set->has_probe || (low <= reader->probe && reader->probe <= high) ||
                         (ignores_case && has_other_case(reader, low, high));
        return;
    }
    for (unsigned c = low; c <= high && c < 128; c++)
        stele_char_set_add(set, c);
    /* These two are the only other characters whose case folds to ASCII. */
    if (ignores_case && low <= LONG_S && LONG_S <= high)
        stele_char_set_add(set, 's');
    if (ignores_case && low <= KELVIN_SIGN && KELVIN_SIGN <= high)
        stele_char_set_add(set, 'k');
    set->is_partial = set->is_partial || high >= 128;
}

/** Adds `part`, in both cases if the case is ignored, or all other characters. */
static void add_part(const struct stele_regex_reader *reader, struct stele_char_set *set, struct stele_char_set part,
                     bool is_negated)
{
    const uint64_t upper = ((UINT64_C(1) << 26) - 1) << ('A' - 64);
    if (reader->flags.ignores_case) {
        part.bits[1] |= (part.bits[1] & upper) << 32 | (part.bits[1] >> 32 & upper);
        part.is_partial = part.is_partial || stele_char_set_has(&part, 'k') || stele_char_set_has(&part, 's');
    }
    for (size_t i = 0; i < STELE_ARRAY_LEN(set->bits); i++)
        set->bits[i] |= is_negated ? ~part.bits[i] : part.bits[i];
    set->is_partial = set->is_partial || part.is_partial || is_negated;
    set->has_probe = set->has_probe || part.has_probe != is_negated;
}

static void add_named(struct stele_regex_reader *reader, struct stele_char_set *set, const struct named_class *named,
                      bool is_negated)
{
    struct stele_char_set part = {0};
    for (const char *range = named->ranges; *range != 0; range += 2)
        add_range(reader, &part, (unsigned)range[0], (unsigned)range[1]);
    add_part(reader, set, part, is_negated);
}

unsigned stele_regex_next_point(const char **inout_at)
{
    const uint8_t *bytes = (const uint8_t *)*inout_at;
    bool is_valid = true;
    const size_t length = bytes[0] < 128 ? 1 : stele_utf8_next(bytes, strnlen(*inout_at, 4), &is_valid);
    *inout_at += length;
    return !is_valid ? 0xfffd : length == 1 ? bytes[0] : stele_utf8_point(bytes, length);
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
        value = stele_regex_next_point(&reader->at);
    }
    return value;
}

static unsigned read_character(struct stele_regex_reader *reader)
{
    if (*reader->at == 0)
        return stele_regex_fail(reader, "a missing closing bracket");
    return stele_regex_skip(reader, "\\") ? read_escape(reader) : stele_regex_next_point(&reader->at);
}

/** After \p or \P. */
static void read_unicode_class(struct stele_regex_reader *reader, struct stele_char_set *set, bool is_negated)
{
    bool has_braces = stele_regex_skip(reader, "{");
    if (has_braces && stele_regex_skip(reader, "^"))
        is_negated = !is_negated;
    size_t bytes = has_braces ? strcspn(reader->at, "}") : strnlen(reader->at, 1);
    struct stele_char_set part = {.is_partial = true};
    enum stele_err err = STELE_OK;
    if (reader->probe == 0)
        err = stele_pcre_property(reader->mem, reader->at, bytes, &part);
    else if (may_look_up(reader, LOOKUP_STEPS))
        err = stele_pcre_property_has(reader->mem, reader->at, bytes, reader->flags.ignores_case, reader->probe,
                                      &part.has_probe);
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
        if (named_classes[i].name != NULL && stele_regex_skip(reader, named_classes[i].name)) {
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

static struct stele_char_set set_of(struct stele_regex_reader *reader, unsigned point)
{
    struct stele_char_set part = {0}, set = {0};
    add_range(reader, &part, point, point);
    add_part(reader, &set, part, false);
    return set;
}

struct stele_char_set stele_regex_read_literal(struct stele_regex_reader *reader)
{
    return set_of(reader, stele_regex_next_point(&reader->at));
}

struct stele_char_set stele_regex_read_set(struct stele_regex_reader *reader)
{
    struct stele_char_set set = {0};
    if (stele_regex_skip(reader, "."))
        return (struct stele_char_set){.bits = {UINT64_MAX, UINT64_MAX},
                                       .is_partial = true,
                                       .has_probe = reader->probe != '\n' || reader->flags.dot_takes_newline};
    if (stele_regex_skip(reader, "["))
        return read_brackets(reader);
    return read_class_escape(reader, &set) ? set : set_of(reader, read_character(reader));
}
