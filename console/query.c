#include "console/query.h"

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

struct parameter {
    const char *name;
    size_t at;
    int64_t min, max; /* max 0: a text */
};

static const struct parameter parameters[] = {
    {"topic", offsetof(struct stele_console_query, topic), 0, 0},
    {"group", offsetof(struct stele_console_query, group), 0, 0},
    {"filter", offsetof(struct stele_console_query, filter), 0, 0},
    {"state", offsetof(struct stele_console_query, state), 0, 0},
    {"sort", offsetof(struct stele_console_query, sort), 0, 0},
    {"key", offsetof(struct stele_console_query, key), 0, 0},
    {"text", offsetof(struct stele_console_query, text), 0, 0},
    {"header", offsetof(struct stele_console_query, header), 0, 0},
    {"field", offsetof(struct stele_console_query, field), 0, 0},
    {"part", offsetof(struct stele_console_query, part), 0, 0},
    {"ranges", offsetof(struct stele_console_query, ranges), 0, 0},
    {"partition", offsetof(struct stele_console_query, partition), 0, INT32_MAX},
    {"node", offsetof(struct stele_console_query, node), 0, INT32_MAX},
    {"internal", offsetof(struct stele_console_query, internal), 0, 1},
    {"uncommitted", offsetof(struct stele_console_query, uncommitted), 0, 1},
    {"first", offsetof(struct stele_console_query, first), 0, INT32_MAX},
    {"limit", offsetof(struct stele_console_query, limit), 1, STELE_CONSOLE_LIMIT_MAX},
    {"share", offsetof(struct stele_console_query, share), 1, STELE_CONSOLE_LIMIT_MAX},
    {"offset", offsetof(struct stele_console_query, offset), 0, INT64_MAX},
    {"before", offsetof(struct stele_console_query, before), 0, INT64_MAX},
    {"time", offsetof(struct stele_console_query, time), 0, INT64_MAX},
    {"until", offsetof(struct stele_console_query, until), 0, INT64_MAX},
};

static int hex_digit(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'f' ? (c | 0x20) - 'a' + 10 : -1;
}

/* False: a bad escape, a zero byte, or too long. */
static bool decode(const char *at, const char *end, char *out_text, size_t capacity)
{
    size_t count = 0;
    for (; at < end; at++) {
        int byte = *at == '+' ? ' ' : (unsigned char)*at;
        if (*at == '%') {
            if (end - at < 3 || hex_digit(at[1]) < 0 || hex_digit(at[2]) < 0)
                return false;
            byte = hex_digit(at[1]) * 16 + hex_digit(at[2]);
            at += 2;
        }
        if (byte == 0 || count == capacity - 1)
            return false;
        out_text[count++] = (char)byte;
    }
    out_text[count] = 0;
    return true;
}

/* Advances over one or more digits. */
static bool take_number(const char **inout_at, int64_t *out_number)
{
    const char *start = *inout_at;
    for (*out_number = 0; **inout_at >= '0' && **inout_at <= '9'; (*inout_at)++) {
        if (__builtin_mul_overflow(*out_number, 10, out_number) ||
            __builtin_add_overflow(*out_number, **inout_at - '0', out_number))
            return false;
    }
    return *inout_at > start;
}

static bool read_number(const char *text, const struct parameter *parameter, int64_t *out_number)
{
    return take_number(&text, out_number) && *text == 0 && *out_number >= parameter->min &&
           *out_number <= parameter->max;
}

static bool take_range(const char **inout_at, struct stele_console_query *query)
{
    int64_t partition, start, end;
    if (query->range_count == STELE_CONSOLE_RANGES_MAX || !take_number(inout_at, &partition) || *(*inout_at)++ != ':' ||
        !take_number(inout_at, &start) || *(*inout_at)++ != '-' || !take_number(inout_at, &end) ||
        partition > INT32_MAX || start >= end)
        return false;
    for (size_t i = 0; i < query->range_count; i++) {
        if (query->ranges[i].partition == partition)
            return false;
    }
    query->ranges[query->range_count++] = (struct stele_console_range){(int32_t)partition, start, end};
    return true;
}

static enum stele_err read_ranges(const char *at, const char *end, struct stele_console_query *query,
                                  struct stele_error *error)
{
    char text[STELE_CONSOLE_RANGES_MAX * sizeof("2147483647:9223372036854775806-9223372036854775807")];
    bool is_valid = decode(at, end, text, sizeof(text));
    for (at = text; is_valid && *at != 0;)
        is_valid = (at == text || *at++ == ',') && take_range(&at, query);
    return is_valid ? STELE_OK
                    : stele_error_set(error, STELE_INVALID_ARGUMENT,
                                      "ranges must be PARTITION:START-END,... with START below END, for at most %d "
                                      "different partitions",
                                      STELE_CONSOLE_RANGES_MAX);
}

/* One NAME=VALUE. `seen` has a bit for each parameter. */
static enum stele_err read_pair(const char *at, const char *end, unsigned *seen, struct stele_console_query *query,
                                struct stele_error *error)
{
    const char *equals = memchr(at, '=', (size_t)(end - at));
    char name[STELE_CONSOLE_TEXT_BYTES], value[STELE_CONSOLE_TEXT_BYTES];
    size_t index = 0;
    if (equals == NULL || !decode(at, equals, name, sizeof(name)))
        return stele_error_set(error, STELE_INVALID_ARGUMENT, "the query must be NAME=VALUE pairs, joined by &");
    while (index < STELE_ARRAY_LEN(parameters) && strcmp(parameters[index].name, name) != 0)
        index++;
    if (index == STELE_ARRAY_LEN(parameters))
        return stele_error_set(error, STELE_INVALID_ARGUMENT, "unknown parameter '%.100s'", name);
    if ((*seen & 1U << index) != 0)
        return stele_error_set(error, STELE_INVALID_ARGUMENT, "%.100s is given twice", name);
    *seen |= 1U << index;
    const struct parameter *parameter = &parameters[index];
    void *field = (char *)query + parameter->at;
    if (field == query->ranges)
        return read_ranges(equals + 1, end, query, error);
    if (!decode(equals + 1, end, value, sizeof(value)))
        return stele_error_set(error, STELE_INVALID_ARGUMENT,
                               "%s must be percent-encoded text of at most %d bytes, without a zero byte",
                               parameter->name, STELE_CONSOLE_TEXT_BYTES - 1);
    if (parameter->max == 0)
        memcpy(field, value, strlen(value) + 1);
    else if (value[0] != 0 && !read_number(value, parameter, field))
        return stele_error_set(error, STELE_INVALID_ARGUMENT, "%s must be a whole number from %lld to %lld",
                               parameter->name, (long long)parameter->min, (long long)parameter->max);
    return STELE_OK;
}

enum stele_err stele_console_query_read(const char *bytes, size_t count, struct stele_console_query *out_query,
                                        struct stele_error *error)
{
    static const char legal[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    unsigned seen = 0;
    *out_query = (struct stele_console_query){.partition = -1,
                                              .node = -1,
                                              .internal = -1,
                                              .uncommitted = -1,
                                              .first = -1,
                                              .limit = -1,
                                              .share = -1,
                                              .offset = -1,
                                              .before = -1,
                                              .time = -1,
                                              .until = -1};
    for (size_t at = 0, end; at < count; at = end + 1) {
        const char *ampersand = memchr(bytes + at, '&', count - at);
        end = ampersand != NULL ? (size_t)(ampersand - bytes) : count;
        enum stele_err err = end > at ? read_pair(bytes + at, bytes + end, &seen, out_query, error) : STELE_OK;
        if (err != STELE_OK)
            return err;
    }
    if (out_query->topic[strspn(out_query->topic, legal)] != 0)
        return stele_error_set(error, STELE_INVALID_ARGUMENT,
                               "a topic name has only letters, digits, '.', '_' and '-'");
    return STELE_OK;
}
