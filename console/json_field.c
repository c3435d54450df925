#include "console/json_field.h"

#include "base/check.h"

#include <string.h>

enum { FRAMING_BYTES = 5, STRING_FLAGS = STELE_FOLD_UNICODE | STELE_FOLD_ESCAPES };

/* A place in the document is the number of the path's bytes that lead to it, with the dot that follows them. The
 * path's end counts as a dot. */
static const size_t off_path = SIZE_MAX;
static const size_t no_array = SIZE_MAX;

struct scanner {
    const struct stele_json_field *field;
    const uint8_t *bytes;
    size_t count, at;
    size_t place;                                   /* of the next value */
    size_t depth, open[STELE_JSON_FIELD_DEPTH_MAX]; /* the places of the open objects and arrays */
    size_t index[STELE_JSON_FIELD_DEPTH_MAX];       /* for each of them, of the present element, or no_array */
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

/* JSONPath writes the top level as $, and jq as a dot. */
static const char *after_root(const char *path)
{
    path += strspn(path, " ");
    path += path[0] == '$' && (path[1] == '.' || path[1] == '[');
    return path + (path[0] == '.');
}

void stele_json_field_init(struct stele_json_field *field, const char *text)
{
    text = after_root(text);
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

/* The place after a name or a subscript that ends at `end`. */
static size_t place_after(const struct stele_folded *path, size_t end)
{
    if (end == path->count || path->bytes[end] == '.')
        return end + 1;
    return path->bytes[end] == '[' ? end : off_path;
}

/* The place of the present element of the innermost array. Without a subscript, it is that of the array. */
static size_t element_place(const struct scanner *scanner)
{
    const struct stele_folded *path = &scanner->field->path;
    const size_t from = container_place(scanner);
    if (from >= path->count || path->bytes[from] != '[' || scanner->index[scanner->depth - 1] == no_array)
        return from;
    size_t at = from + 1, index = 0;
    for (; at < path->count && path->bytes[at] >= '0' && path->bytes[at] <= '9' && index < scanner->count; at++)
        index = 10 * index + (size_t)(path->bytes[at] - '0');
    const bool is_any = at == from + 1;
    at += is_any && at < path->count && path->bytes[at] == '*';
    if (at == path->count || path->bytes[at] != ']' || (!is_any && index != scanner->index[scanner->depth - 1]))
        return off_path;
    return place_after(path, at + 1);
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
    return place_after(path, from + name.count);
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

/* The length of a number without the zeros that end its fraction. */
static size_t significant_bytes(const uint8_t *bytes, size_t count)
{
    size_t end = count;
    while (end > 0 && bytes[end - 1] == '0')
        end--;
    size_t point = end;
    while (point > 0 && bytes[point - 1] >= '0' && bytes[point - 1] <= '9')
        point--;
    if (point == 0 || bytes[point - 1] != '.')
        return count;
    return point == end ? end - 1 : end;
}

static bool is_wanted_number(const struct scanner *scanner, const uint8_t *bytes, size_t count)
{
    const struct stele_folded *wanted = &scanner->field->value;
    if (!is_at_field(scanner))
        return false;
    count = significant_bytes(bytes, count);
    return count == significant_bytes(wanted->bytes, wanted->count) && memcmp(bytes, wanted->bytes, count) == 0;
}

/* Like take_string, for a number, true, false or null. */
static bool take_word(struct scanner *scanner)
{
    const size_t start = scanner->at++;
    for (; scanner->at < scanner->count; scanner->at++) {
        const uint8_t byte = scanner->bytes[scanner->at];
        if (byte == ',' || byte == '}' || byte == ']' || is_space(byte))
            break;
    }
    return is_wanted_value(scanner, scanner->bytes + start, scanner->at - start) ||
           is_wanted_number(scanner, scanner->bytes + start, scanner->at - start);
}

static bool take_token(struct scanner *scanner)
{
    const uint8_t byte = peek(scanner);
    if (!scanner->field->has_value && is_at_field(scanner) && byte != ']')
        return true; /* the element that a subscript names */
    if (byte == '"')
        return take_string(scanner);
    if (byte == '{' || byte == '[') {
        if (scanner->depth < STELE_JSON_FIELD_DEPTH_MAX) {
            scanner->open[scanner->depth] = scanner->place;
            scanner->index[scanner->depth] = byte == '[' ? 0 : no_array;
        }
        scanner->depth++;
    } else if (byte == '}' || byte == ']') {
        scanner->depth--;
    } else if (byte != ',') {
        return scanner->at < scanner->count && take_word(scanner);
    } else if (scanner->depth <= STELE_JSON_FIELD_DEPTH_MAX && scanner->index[scanner->depth - 1] != no_array) {
        scanner->index[scanner->depth - 1]++;
    }
    scanner->at++;
    scanner->place = scanner->depth > 0 ? element_place(scanner) : off_path;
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
