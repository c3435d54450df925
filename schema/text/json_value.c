#include "schema/text/json_value.h"

#include "base/check.h"
#include "base/utf8.h"

#include <stdlib.h>

struct parser {
    struct stele_conv *conv;
    struct stele_arena *arena; /* NULL: tokens are copied to the output instead */
    const char *start, *at, *end;
    struct stele_value discarded; /* stands for every value if there is no arena */
};

void *stele_conv_alloc(struct stele_conv *conv, struct stele_arena *arena, size_t bytes)
{
    void *block = stele_arena_alloc(arena, bytes);
    if (block != NULL)
        return block;
    conv->is_out_of_memory = arena->bytes_max == 0 || arena->total_bytes + bytes <= arena->bytes_max;
    if (conv->is_out_of_memory)
        stele_conv_fail(conv, "out of memory");
    else
        stele_conv_fail(conv, "reading it needs more than %zu bytes of memory", arena->bytes_max);
    return NULL;
}

static bool fail(struct parser *parser, const char *wanted)
{
    stele_conv_fail(parser->conv, "invalid JSON at byte %td: want %s", parser->at - parser->start + 1, wanted);
    return false;
}

static bool skip_one(struct parser *parser, const char *set)
{
    const bool is_there = parser->at < parser->end && *parser->at != 0 && strchr(set, *parser->at) != NULL;
    parser->at += is_there;
    return is_there;
}

static bool skip_all(struct parser *parser, const char *set)
{
    const char *start = parser->at;
    while (skip_one(parser, set))
        continue;
    return parser->at > start;
}

static bool skip_word(struct parser *parser, const char *word)
{
    const size_t count = strlen(word);
    const bool is_there = (size_t)(parser->end - parser->at) >= count && memcmp(parser->at, word, count) == 0;
    parser->at += is_there ? count : 0;
    return is_there;
}

static bool take(struct parser *parser, const char *punctuation)
{
    skip_all(parser, " \t\r\n");
    return skip_word(parser, punctuation) && (parser->arena != NULL || stele_conv_put_text(parser->conv, punctuation));
}

static bool skip_number(struct parser *parser)
{
    static const char digits[] = "0123456789";
    skip_one(parser, "-");
    if ((!skip_one(parser, "0") && !skip_all(parser, digits)) || (skip_one(parser, ".") && !skip_all(parser, digits)))
        return false;
    if (!skip_one(parser, "eE"))
        return true;
    skip_one(parser, "+-");
    return skip_all(parser, digits);
}

/* \uHHHH; -1: something else. */
static long take_unit(struct parser *parser)
{
    char digits[5] = "";
    if (!skip_word(parser, "\\u"))
        return -1;
    for (int i = 0; i < 4; i++) {
        if (!skip_one(parser, "0123456789abcdefABCDEF"))
            return -1;
        digits[i] = parser->at[-1];
    }
    return strtol(digits, NULL, 16);
}

/* Returns the length of the next character's UTF-8, or 0 if it is invalid. */
static size_t take_character(struct parser *parser, uint8_t out[4])
{
    static const char letters[] = "\"\\/bfnrt", characters[] = "\"\\/\b\f\n\r\t";
    if (*parser->at != '\\') {
        bool is_valid = true;
        const size_t count =
            stele_utf8_next((const uint8_t *)parser->at, (size_t)(parser->end - parser->at), &is_valid);
        if (!is_valid || (uint8_t)*parser->at < ' ')
            return 0;
        memcpy(out, parser->at, count);
        parser->at += count;
        return count;
    }
    const char *letter = parser->end - parser->at < 2 ? NULL : memchr(letters, parser->at[1], sizeof(letters) - 1);
    if (letter != NULL) {
        out[0] = (uint8_t)characters[letter - letters];
        parser->at += 2;
        return 1;
    }
    long point = take_unit(parser);
    if (point >= 0xd800 && point < 0xe000) {
        const long low = take_unit(parser) - 0xdc00;
        point = point < 0xdc00 && low >= 0 && low < 0x400 ? 0x10000 + (point - 0xd800) * 0x400 + low : -1;
    }
    if (point < 0)
        return 0;
    const size_t count = point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4;
    for (size_t i = count - 1; i > 0; i--, point >>= 6)
        out[i] = (uint8_t)(0x80 | (point & 0x3f));
    out[0] = (uint8_t)(count == 1 ? point : point | 0xf00 >> count);
    return count;
}

/* The opening quote has been taken. */
static bool take_string(struct parser *parser, struct stele_value *value)
{
    const char *end = parser->at;
    while (end < parser->end && *end != '"')
        end += *end == '\\' && end + 1 < parser->end ? 2 : 1;
    char *text =
        parser->arena != NULL ? stele_conv_alloc(parser->conv, parser->arena, (size_t)(end - parser->at) + 1) : NULL;
    *value = (struct stele_value){.kind = STELE_VALUE_STRING, .text = text};
    while (parser->at < end && !parser->conv->has_failed) {
        const char *start = parser->at;
        char escape[STELE_UTF8_JSON_ESCAPE_BYTES];
        uint8_t character[4];
        const size_t count = take_character(parser, character);
        if (count == 0)
            return fail(parser, "UTF-8 without control characters, or a valid escape");
        if (text != NULL)
            memcpy(text + value->count, character, count);
        else if (*start != '\\' && stele_utf8_c0_c1(character, count) > 0)
            stele_conv_put(parser->conv, escape, stele_utf8_json_escape(character, count, escape));
        else
            stele_conv_put(parser->conv, start, (size_t)(parser->at - start));
        value->count += count;
    }
    return take(parser, "\"") || fail(parser, "a closing quote");
}

static bool take_literal(struct parser *parser, struct stele_value *value)
{
    const char *start = parser->at;
    if (skip_word(parser, "null"))
        value->kind = STELE_VALUE_NULL;
    else if (skip_word(parser, "true") || skip_word(parser, "false"))
        value->kind = STELE_VALUE_BOOL;
    else if (skip_number(parser))
        value->kind = STELE_VALUE_NUMBER;
    else
        return fail(parser, "a value; a string needs double quotes");
    value->count = (size_t)(parser->at - start);
    if (parser->arena == NULL)
        return stele_conv_put(parser->conv, start, value->count);
    char *text = stele_conv_alloc(parser->conv, parser->arena, value->count + 1);
    value->text = text != NULL ? memcpy(text, start, value->count) : NULL;
    return text != NULL;
}

static struct stele_value *take_value(struct parser *parser, int depth);

static bool take_children(struct parser *parser, struct stele_value *value, bool is_object, int depth)
{
    const char *closing = is_object ? "}" : "]";
    const struct stele_value **last = &value->first;
    *value = (struct stele_value){.kind = is_object ? STELE_VALUE_OBJECT : STELE_VALUE_ARRAY, .text = ""};
    if (depth > STELE_VALUE_DEPTH_MAX)
        return stele_conv_fail(parser->conv, "the JSON is nested more than %d levels deep", STELE_VALUE_DEPTH_MAX);
    if (take(parser, closing))
        return true;
    do {
        skip_all(parser, " \t\r\n");
        if (is_object && (parser->at == parser->end || *parser->at != '"'))
            return fail(parser, "a name in double quotes");
        const struct stele_value *name = is_object ? take_value(parser, depth) : NULL;
        if (is_object && (name == NULL || !take(parser, ":")))
            return fail(parser, "a colon");
        struct stele_value *child = take_value(parser, depth);
        if (child == NULL)
            return false;
        child->name = name;
        *last = child;
        last = &child->next;
        value->count++;
    } while (take(parser, ","));
    return take(parser, closing) || fail(parser, is_object ? "a comma or }" : "a comma or ]");
}

static struct stele_value *take_value(struct parser *parser, int depth)
{
    struct stele_value *value =
        parser->arena != NULL ? stele_conv_alloc(parser->conv, parser->arena, sizeof(*value)) : &parser->discarded;
    if (value == NULL)
        return NULL;
    const bool is_taken = take(parser, "\"")  ? take_string(parser, value)
                          : take(parser, "{") ? take_children(parser, value, true, depth + 1)
                          : take(parser, "[") ? take_children(parser, value, false, depth + 1)
                                              : take_literal(parser, value);
    return is_taken && !parser->conv->has_failed ? value : NULL;
}

static const struct stele_value *take_document(struct parser *parser)
{
    const struct stele_value *value = take_value(parser, 0);
    skip_all(parser, " \t\r\n");
    return parser->at == parser->end || fail(parser, "nothing after the value") ? value : NULL;
}

const struct stele_value *stele_value_parse(struct stele_conv *conv, struct stele_arena *arena, const char *text,
                                            size_t count)
{
    STELE_ASSERT(arena != NULL);
    return take_document(
        &(struct parser){.conv = conv, .arena = arena, .start = text, .at = text, .end = text + count});
}

bool stele_value_compact(struct stele_conv *conv, const char *text, size_t count)
{
    return take_document(&(struct parser){.conv = conv, .start = text, .at = text, .end = text + count}) != NULL;
}

bool stele_value_is(const struct stele_value *value, const char *string)
{
    return value != NULL && value->kind == STELE_VALUE_STRING && strcmp(value->text, string) == 0 &&
           value->count == strlen(string);
}

const struct stele_value *stele_value_member(const struct stele_value *object, const char *name)
{
    const struct stele_value *member = object != NULL ? object->first : NULL;
    while (member != NULL && !stele_value_is(member->name, name))
        member = member->next;
    return member;
}

const char *stele_value_string(const struct stele_value *object, const char *name)
{
    const struct stele_value *member = stele_value_member(object, name);
    return member != NULL && member->kind == STELE_VALUE_STRING ? member->text : NULL;
}

bool stele_value_mismatch(struct stele_conv *conv, const struct stele_value *value, const char *wanted)
{
    const char *quote = value->kind == STELE_VALUE_STRING ? "\"" : "";
    const char *text = value->kind == STELE_VALUE_OBJECT  ? "an object"
                       : value->kind == STELE_VALUE_ARRAY ? "an array"
                                                          : value->text;
    return stele_conv_fail(conv, "want %s, not %s%.40s%s%s", wanted, quote, text, strlen(text) > 40 ? "..." : "",
                           quote);
}
