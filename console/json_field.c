#include "console/json_field.h"

#include "base/check.h"

#include <string.h>

enum { FRAMING_BYTES = 5, STRING_FLAGS = STELE_FOLD_UNICODE | STELE_FOLD_ESCAPES };

/* A place in the document is the number of the path's bytes that lead to it, with the dot that follows them. */
static const size_t off_path = SIZE_MAX;

struct scanner {
    const struct stele_json_field *field;
    const uint8_t *bytes;
    size_t count, at;
    size_t place;                                   /* of the next value */
    size_t depth, open[STELE_JSON_FIELD_DEPTH_MAX]; /* the places of the open objects and arrays */
};

static void fold_trimmed(const char *text, size_t count, struct stele_folded *out_folded)
{
    for (; count > 0 && text[0] == ' '; count--)
        text++;
    while (count > 0 && text[count - 1] == ' ')
        count--;
    const bool fits = count >= 2 && text[0] == '"' && text[count - 1] == '"'
                          ? stele_fold(text + 1, count - 2, STRING_FLAGS, out_folded)
                          : stele_fold(text, count, STELE_FOLD_UNICODE, out_folded);
    STELE_ASSERT(fits);
}

void stele_json_field_init(struct stele_json_field *field, const char *text)
{
    const size_t path_bytes = strcspn(text, "=");
    field->has_value = text[path_bytes] == '=';
    const char *value = text + path_bytes + field->has_value;
    fold_trimmed(text, path_bytes, &field->path);
    fold_trimmed(value, strlen(value), &field->value);
}

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\n' || byte == '\r';
}

/* Skips white space, and returns the byte after it, or 0 at the end. */
static uint8_t peek(struct scanner *scanner)
{
    while (scanner->at < scanner->count && is_space(scanner->bytes[scanner->at]))
        scanner->at++;
    return scanner->at < scanner->count ? scanner->bytes[scanner->at] : 0;
}

static size_t container_place(const struct scanner *scanner)
{
    return scanner->depth <= STELE_JSON_FIELD_DEPTH_MAX ? scanner->open[scanner->depth - 1] : off_path;
}

/* The place of a member of the innermost object. A name may itself contain dots. */
static size_t member_place(const struct scanner *scanner, const uint8_t *bytes, size_t count)
{
    const struct stele_folded *path = &scanner->field->path;
    const size_t from = container_place(scanner);
    struct stele_folded name;
    if (from > path->count || !stele_fold(bytes, count, STRING_FLAGS, &name) || name.count > path->count - from ||
        memcmp(path->bytes + from, name.bytes, name.count) != 0)
        return off_path;
    const size_t end = from + name.count;
    return end == path->count || path->bytes[end] == '.' ? end + 1 : off_path;
}

static bool is_at_field(const struct scanner *scanner)
{
    return scanner->place == scanner->field->path.count + 1;
}

static bool is_wanted_value(const struct scanner *scanner, const uint8_t *bytes, size_t count)
{
    struct stele_folded value;
    return is_at_field(scanner) && stele_fold(bytes, count, STRING_FLAGS, &value) &&
           stele_folded_equal(&value, &scanner->field->value);
}

/* Takes a name or a string value. Returns whether it completes a match. */
static bool take_string(struct scanner *scanner)
{
    const size_t start = ++scanner->at;
    while (scanner->at < scanner->count && scanner->bytes[scanner->at] != '"')
        scanner->at += scanner->bytes[scanner->at] == '\\' ? 2 : 1;
    if (scanner->at >= scanner->count)
        return false;
    const size_t count = scanner->at++ - start;
    if (peek(scanner) != ':')
        return is_wanted_value(scanner, scanner->bytes + start, count);
    scanner->at++;
    scanner->place = member_place(scanner, scanner->bytes + start, count);
    return !scanner->field->has_value && is_at_field(scanner);
}

/* The same for a number, true, false or null. */
static bool take_word(struct scanner *scanner)
{
    const size_t start = scanner->at++;
    for (; scanner->at < scanner->count; scanner->at++) {
        const uint8_t byte = scanner->bytes[scanner->at];
        if (byte == ',' || byte == '}' || byte == ']' || is_space(byte))
            break;
    }
    return is_wanted_value(scanner, scanner->bytes + start, scanner->at - start);
}

static bool take_token(struct scanner *scanner)
{
    const uint8_t byte = peek(scanner);
    if (byte == '"')
        return take_string(scanner);
    if (byte == '{' || byte == '[') {
        if (scanner->depth < STELE_JSON_FIELD_DEPTH_MAX)
            scanner->open[scanner->depth] = scanner->place;
        scanner->depth++;
    } else if (byte == '}' || byte == ']') {
        scanner->depth--;
    } else if (byte != ',') {
        return scanner->at < scanner->count && take_word(scanner);
    }
    scanner->at++;
    scanner->place = scanner->depth > 0 ? container_place(scanner) : off_path;
    return false;
}

bool stele_json_field_matches(const struct stele_json_field *field, const void *bytes, size_t count)
{
    struct scanner scanner = {.field = field, .bytes = bytes, .count = count};
    if (count > FRAMING_BYTES && scanner.bytes[0] == 0)
        scanner.at = FRAMING_BYTES;
    else if (count > 3 && memcmp(bytes, "\xef\xbb\xbf", 3) == 0) /* a byte order mark */
        scanner.at = 3;
    if (peek(&scanner) != '{' && peek(&scanner) != '[')
        return false;
    do {
        if (take_token(&scanner))
            return true;
    } while (scanner.depth > 0 && scanner.at < count);
    return false;
}
