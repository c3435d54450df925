#include "cli/records/input.h"

#include "base/utf8.h"

#include <stdlib.h>
#include <string.h>

enum { CHUNK_BYTES = 1 << 18 };

void stele_input_deinit(struct stele_input *input)
{
    free(input->text);
    free(input->converted);
}

char *stele_input_room(struct stele_input *input, size_t *out_bytes)
{
    if (input->start > 0) {
        input->held -= input->start;
        input->searched -= input->start;
        memmove(input->text, input->text + input->start, input->held);
        input->start = 0;
    }
    if (input->held == input->capacity) {
        size_t capacity = input->capacity == 0 ? CHUNK_BYTES : 2 * input->capacity;
        char *larger = capacity > STELE_INPUT_RECORD_BYTES_MAX ? NULL : realloc(input->text, capacity);
        if (larger == NULL) {
            input->error = capacity > STELE_INPUT_RECORD_BYTES_MAX
                               ? "the record has 1 GiB or more"
                               : "out of memory before the end of the record; split the input";
            return NULL;
        }
        input->text = larger;
        input->capacity = capacity;
    }
    *out_bytes = input->capacity - input->held;
    return input->text + input->held;
}

void stele_input_filled(struct stele_input *input, size_t bytes)
{
    input->held += bytes;
    input->has_ended = bytes == 0;
}

size_t stele_input_unfinished(const struct stele_input *input)
{
    const size_t bytes = (input->mode == STELE_INPUT_WHOLE ? input->held : input->searched) - input->start;
    return input->encoding == STELE_INPUT_BYTES ? bytes : bytes / 2;
}

size_t stele_input_utf16(uint32_t first, uint32_t second, char *out_text)
{
    static const uint8_t leads[] = {0, 0, 0xc0, 0xe0, 0xf0};
    uint32_t code = first;
    if (first >= 0xd800 && first <= 0xdfff) {
        if (first >= 0xdc00 || second < 0xdc00 || second > 0xdfff)
            return 0;
        code = 0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00);
    }
    size_t bytes = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    for (size_t i = bytes - 1; i > 0; i--, code >>= 6)
        out_text[i] = (char)(0x80 | (code & 0x3f));
    out_text[0] = (char)(leads[bytes] | code);
    return bytes;
}

/* False: the bytes so far may be the start of a byte order mark. */
static bool decide_encoding(struct stele_input *input)
{
    static const struct {
        const char *mark;
        enum stele_input_encoding encoding;
    } marks[] = {
        {"\xef\xbb\xbf", STELE_INPUT_BYTES}, {"\xff\xfe", STELE_INPUT_UTF16_LE}, {"\xfe\xff", STELE_INPUT_UTF16_BE}};
    for (size_t i = 0; input->mode == STELE_INPUT_LINES && i < sizeof(marks) / sizeof(marks[0]); i++) {
        size_t bytes = strlen(marks[i].mark);
        if (input->held >= bytes && memcmp(input->text, marks[i].mark, bytes) == 0) {
            input->encoding = marks[i].encoding;
            input->start = input->searched = bytes;
            return true;
        }
        if (!input->has_ended && input->held < bytes && memcmp(input->text, marks[i].mark, input->held) == 0)
            return false;
    }
    input->encoding = STELE_INPUT_BYTES;
    return true;
}

static uint32_t unit_at(const struct stele_input *input, const char *at)
{
    uint32_t first = (uint8_t)at[0], second = (uint8_t)at[1];
    return input->encoding == STELE_INPUT_UTF16_LE ? first | second << 8 : first << 8 | second;
}

/* Returns the size of the delimiter and leaves `searched` at it, or returns 0. */
static size_t find_delimiter(struct stele_input *input)
{
    if (input->encoding != STELE_INPUT_BYTES) {
        for (; input->searched + 2 <= input->held; input->searched += 2) {
            if (unit_at(input, input->text + input->searched) == '\n')
                return 2;
        }
        return 0;
    }
    if (input->mode == STELE_INPUT_WHOLE)
        return 0;
    const char *from = input->text + input->searched;
    size_t left = input->held - input->searched, bytes = input->mode == STELE_INPUT_LINES ? 1 : input->delimiter_bytes;
    const char *found =
        input->mode == STELE_INPUT_LINES ? memchr(from, '\n', left) : memmem(from, left, input->delimiter, bytes);
    if (found != NULL) {
        input->searched = (size_t)(found - input->text);
        return bytes;
    }
    if (left >= bytes) /* the end may be the start of a delimiter */
        input->searched = input->held - (bytes - 1);
    return 0;
}

/* Returns an error text, or NULL. */
static const char *convert(struct stele_input *input, char **inout_record, size_t *inout_bytes)
{
    const char *record = *inout_record;
    size_t bytes = *inout_bytes, used = 0;
    char *converted = realloc(input->converted, bytes / 2 * 3 + 1);
    if (converted == NULL)
        return "out of memory";
    input->converted = converted;
    for (size_t at = 0; at < bytes;) {
        uint32_t second = at + 4 <= bytes ? unit_at(input, record + at + 2) : 0;
        size_t count = at + 2 <= bytes ? stele_input_utf16(unit_at(input, record + at), second, converted + used) : 0;
        if (count == 0)
            return "the input starts with a UTF-16 byte order mark, but is not valid UTF-16; -D '\\n' keeps all bytes";
        used += count;
        at += count == 4 ? 4 : 2;
    }
    *inout_record = converted;
    *inout_bytes = used;
    return NULL;
}

static bool is_text_with_cr(const char *record, size_t bytes)
{
    bool is_valid = memchr(record, '\r', bytes) != NULL && memchr(record, 0, bytes) == NULL;
    for (size_t at = 0; is_valid && at < bytes;)
        at += stele_utf8_next((const uint8_t *)record + at, bytes - at, &is_valid);
    return is_valid;
}

/* `is_all`: the stream has no LF. Returns an error text, or NULL. */
static const char *clean_line(struct stele_input *input, bool is_all, char **inout_record, size_t *inout_bytes)
{
    const char *error = input->encoding == STELE_INPUT_BYTES ? NULL : convert(input, inout_record, inout_bytes);
    if (error != NULL)
        return error;
    if (*inout_bytes > 0 && (*inout_record)[*inout_bytes - 1] == '\r')
        (*inout_bytes)--;
    if (is_all && is_text_with_cr(*inout_record, *inout_bytes))
        return "the input has CR line endings and no LF; split it with -D '\\r', or keep it whole with -D '\\n'";
    return NULL;
}

enum stele_input_step stele_input_next(struct stele_input *input, char **out_record, size_t *out_bytes)
{
    if (input->text == NULL || (input->encoding == STELE_INPUT_UNDECIDED && !decide_encoding(input)))
        return STELE_INPUT_MORE;
    size_t delimiter_bytes = find_delimiter(input);
    bool is_all = delimiter_bytes == 0 && !input->has_given;
    if (delimiter_bytes == 0) {
        if (!input->has_ended)
            return STELE_INPUT_MORE;
        if (input->start == input->held && !(input->mode == STELE_INPUT_WHOLE && is_all))
            return STELE_INPUT_END;
        input->searched = input->held;
    }
    *out_record = input->text + input->start;
    *out_bytes = input->searched - input->start;
    input->start = input->searched += delimiter_bytes;
    input->has_given = true;
    input->error = input->mode == STELE_INPUT_LINES ? clean_line(input, is_all, out_record, out_bytes) : NULL;
    return input->error == NULL ? STELE_INPUT_RECORD : STELE_INPUT_BAD;
}
