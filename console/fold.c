#include "console/fold.h"

#include "base/check.h"
#include "base/types.h"
#include "base/utf8.h"
#include "console/fold_tables.h"

#include <stdlib.h>
#include <string.h>

enum {
    WINDOW_BYTES = 4096,
    STEP_BYTES = 8,      /* one character of input adds less output than this */
    UNSETTLED_BYTES = 4, /* further input can change this much at the end of the output */
};

struct folder {
    const uint8_t *in;
    size_t in_count, at;
    unsigned flags;
    uint8_t *out;
    size_t count, capacity;
};

/* JSON's escapes */

static bool read_unit(const uint8_t *bytes, size_t count, uint32_t *out_unit)
{
    static const char digits[] = "0123456789abcdefABCDEF";
    if (count < 6 || bytes[0] != '\\' || bytes[1] != 'u')
        return false;
    *out_unit = 0;
    for (size_t i = 2; i < 6; i++) {
        const char *digit = memchr(digits, bytes[i], sizeof(digits) - 1);
        if (digit == NULL)
            return false;
        const uint32_t index = (uint32_t)(digit - digits);
        *out_unit = *out_unit << 4 | (index < 16 ? index : index - 6);
    }
    return true;
}

/* Returns the length of the escape that `bytes` starts with, or 0 if it is not valid. */
static size_t read_escape(const uint8_t *bytes, size_t count, uint32_t *out_point)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    const char *letter = count >= 2 ? memchr(letters, bytes[1], sizeof(letters) - 1) : NULL;
    uint32_t high, low;
    if (letter != NULL) {
        *out_point = (uint8_t)meanings[letter - letters];
        return 2;
    }
    if (!read_unit(bytes, count, &high))
        return 0;
    if (high < 0xd800 || high > 0xdfff) {
        *out_point = high;
        return 6;
    }
    if (high > 0xdbff || !read_unit(bytes + 6, count - 6, &low) || low < 0xdc00 || low > 0xdfff)
        return 0;
    *out_point = 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
    return 12;
}

/* Output */

static void put_point(struct folder *folder, uint32_t point)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    int more = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    folder->out[folder->count++] = (uint8_t)(leads[more] | point >> 6 * more);
    while (more-- > 0)
        folder->out[folder->count++] = (uint8_t)(0x80 | (point >> 6 * more & 0x3f));
}

static uint8_t lower(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte - 'A' + 'a') : byte;
}

static bool is_punctuation(uint8_t byte)
{
    return byte == ':' || byte == ',' || byte == '{' || byte == '}' || byte == '[' || byte == ']';
}

static void put_ascii(struct folder *folder, uint8_t byte)
{
    if ((folder->flags & STELE_FOLD_SPACES) != 0) {
        const uint8_t last = folder->count > 0 ? folder->out[folder->count - 1] : 0;
        byte = byte == '\t' || byte == '\n' || byte == '\r' ? ' ' : byte;
        if (byte == ' ' && (last == ' ' || is_punctuation(last)))
            return;
        folder->count -= last == ' ' && is_punctuation(byte);
    }
    folder->out[folder->count++] = lower(byte);
}

static int compare_compositions(const void *a, const void *b)
{
    const struct stele_composition *left = a, *right = b;
    return left->base != right->base ? (int)left->base - (int)right->base : (int)left->mark - (int)right->mark;
}

/* Joins a combining accent, or a Japanese voicing mark, with the last character of the output. */
static bool compose(struct folder *folder, uint32_t mark)
{
    if (folder->count == 0 || !((mark >= 0x300 && mark < 0x370) || mark == 0x3099 || mark == 0x309a))
        return false;
    size_t bytes = 1;
    while (bytes < UNSETTLED_BYTES && bytes < folder->count && (folder->out[folder->count - bytes] & 0xc0) == 0x80)
        bytes++;
    const uint8_t *last = folder->out + folder->count - bytes;
    bool is_valid = false;
    if (stele_utf8_next(last, bytes, &is_valid) != bytes || !is_valid)
        return false;
    const struct stele_composition key = {.base = stele_utf8_point(last, bytes), .mark = mark};
    const struct stele_composition *found =
        bsearch(&key, stele_compositions, stele_composition_count, sizeof(key), compare_compositions);
    if (found == NULL)
        return false;
    folder->count -= bytes;
    put_point(folder, found->point);
    return true;
}

static int compare_folds(const void *a, const void *b)
{
    const struct stele_case_fold *left = a, *right = b;
    return (int)left->point - (int)right->point;
}

static void put_folded(struct folder *folder, uint32_t point)
{
    if (point < 0x80) {
        put_ascii(folder, (uint8_t)point);
        return;
    }
    if (compose(folder, point))
        return;
    const struct stele_case_fold key = {.point = point};
    const struct stele_case_fold *found =
        bsearch(&key, stele_case_folds, stele_case_fold_count, sizeof(key), compare_folds);
    if (found == NULL)
        put_point(folder, point);
    for (size_t i = 0; found != NULL && found->folded[i] != 0; i++)
        folder->out[folder->count++] = (uint8_t)found->folded[i];
}

/* Input */

static void take_character(struct folder *folder)
{
    const uint8_t *bytes = folder->in + folder->at;
    const size_t left = folder->in_count - folder->at;
    uint32_t point = bytes[0];
    size_t length = point == '\\' && (folder->flags & STELE_FOLD_ESCAPES) != 0 ? read_escape(bytes, left, &point) : 0;
    bool is_valid = length > 0 || point < 0x80;
    if (!is_valid && (folder->flags & STELE_FOLD_UNICODE) != 0) {
        length = stele_utf8_next(bytes, left, &is_valid);
        point = is_valid ? stele_utf8_point(bytes, length) : point;
    }
    if (is_valid)
        put_folded(folder, point);
    else
        folder->out[folder->count++] = bytes[0];
    folder->at += is_valid && length > 0 ? length : 1;
}

/* Most text is ASCII without escapes. This takes eight such bytes at a time. */
static void take_plain_words(struct folder *folder)
{
    const uint64_t ones = UINT64_MAX / 255, highs = ones * 0x80;
    const size_t room = stele_min_size(folder->in_count - folder->at, folder->capacity - folder->count);
    const uint8_t *in = folder->in + folder->at;
    uint8_t *out = folder->out + folder->count;
    size_t done = 0;
    for (uint64_t word; done + sizeof(word) <= room; done += sizeof(word)) {
        memcpy(&word, in + done, sizeof(word));
        const uint64_t not_backslashes = (word ^ ones * '\\') + ones * 0x7f;
        if (((word | ~not_backslashes) & highs) != 0)
            break;
        const uint64_t capitals = (word + ones * (0x80 - 'A')) & ~(word + ones * (0x7f - 'Z')) & highs;
        word |= capitals >> 2;
        memcpy(out + done, &word, sizeof(word));
    }
    folder->at += done;
    folder->count += done;
}

/* Folds until the output is nearly full. Returns whether the input has ended. */
static bool fill(struct folder *folder)
{
    while (folder->at < folder->in_count && folder->capacity - folder->count >= STEP_BYTES) {
        take_character(folder);
        if ((folder->flags & STELE_FOLD_SPACES) == 0)
            take_plain_words(folder);
    }
    STELE_ASSERT(folder->count <= folder->capacity);
    return folder->at == folder->in_count;
}

bool stele_fold(const void *bytes, size_t count, unsigned flags, struct stele_folded *out_folded)
{
    struct folder folder = {
        .in = bytes, .in_count = count, .flags = flags, .out = out_folded->bytes, .capacity = STELE_FOLDED_BYTES};
    const bool is_whole = fill(&folder);
    out_folded->count = folder.count;
    return is_whole;
}

bool stele_fold_contains(const void *bytes, size_t count, unsigned flags, const struct stele_folded *wanted)
{
    uint8_t window[WINDOW_BYTES];
    struct folder folder = {.in = bytes, .in_count = count, .flags = flags, .out = window, .capacity = sizeof(window)};
    if (wanted->count == 0)
        return false;
    while (!fill(&folder)) {
        if (memmem(window, folder.count - UNSETTLED_BYTES, wanted->bytes, wanted->count) != NULL)
            return true;
        /* The windows overlap, so that a match cannot fall between two. */
        const size_t kept = wanted->count + UNSETTLED_BYTES;
        memmove(window, window + folder.count - kept, kept);
        folder.count = kept;
    }
    return folder.count > 0 && memmem(window, folder.count, wanted->bytes, wanted->count) != NULL;
}

bool stele_folded_equal(const struct stele_folded *a, const struct stele_folded *b)
{
    return a->count == b->count && memcmp(a->bytes, b->bytes, a->count) == 0;
}
