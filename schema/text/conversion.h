/* The output, the limits and the failure of one conversion between JSON and a binary format. After the first failure
 * nothing more is written, so a caller checks `has_failed` only in its loops and at the end. */
#ifndef STELE_SCHEMA_TEXT_CONVERSION_H
#define STELE_SCHEMA_TEXT_CONVERSION_H

#include "base/err.h"
#include "base/mem.h"

#include <string.h>

enum {
    STELE_CONV_DEPTH_MAX = 100,     /* of records, messages, arrays and maps inside each other */
    STELE_CONV_EMPTY_MAX = 1 << 20, /* values of one record that take no byte of Avro, such as the items of [null] */
};

struct stele_conv {
    struct stele_mem *mem;
    size_t bytes_max; /* of the output */

    /* Zero at first. */
    char *bytes; /* not terminated; NULL until something is written */
    size_t count, capacity;
    int depth, empty_count;
    bool has_failed, is_out_of_memory;
    char cause[256], path[160];
};

/** Forgets the output and the failure, and keeps the memory. */
void stele_conv_reset(struct stele_conv *conv);
void stele_conv_deinit(struct stele_conv *conv);

/** Always false. The first cause is kept. */
STELE_PRINTF(2, 3) bool stele_conv_fail(struct stele_conv *conv, const char *format, ...);
/** While returning from a failure, these put a field's name or an item's index before the path. Always false. */
bool stele_conv_in_field(struct stele_conv *conv, const char *name);
bool stele_conv_in_item(struct stele_conv *conv, size_t index);
/** OK, NO_MEMORY or MALFORMED. The text has the path and the cause, with control characters escaped. */
enum stele_err stele_conv_result(const struct stele_conv *conv, struct stele_error *error);

/** False: the conversion has failed, or does now because it is nested too deeply. */
bool stele_conv_enter(struct stele_conv *conv);
/** False: the conversion has failed. */
bool stele_conv_leave(struct stele_conv *conv);
/** Counts a value against STELE_CONV_EMPTY_MAX. False: the conversion has failed. */
bool stele_conv_count_empty(struct stele_conv *conv);

/* These return false if the conversion has failed. */
bool stele_conv_put(struct stele_conv *conv, const void *bytes, size_t count);
bool stele_conv_put_text(struct stele_conv *conv, const char *text);
bool stele_conv_put_byte(struct stele_conv *conv, uint8_t byte);
bool stele_conv_put_little_endian(struct stele_conv *conv, uint64_t number, size_t count);
bool stele_conv_put_varint(struct stele_conv *conv, uint64_t number);
/** Moves the output from `at` on, to make room for the varint. */
bool stele_conv_insert_varint(struct stele_conv *conv, size_t at, uint64_t number);

/** Input that has not been read yet. */
struct stele_conv_input {
    const uint8_t *at, *end;
};

/* These fail the conversion if the input ends too early, and then return 0 or NULL. */
const uint8_t *stele_conv_take(struct stele_conv *conv, struct stele_conv_input *input, uint64_t count);
uint64_t stele_conv_take_little_endian(struct stele_conv *conv, struct stele_conv_input *input, size_t count);
uint64_t stele_conv_take_varint(struct stele_conv *conv, struct stele_conv_input *input);

static inline uint64_t stele_conv_zigzag(int64_t number)
{
    return (uint64_t)number << 1 ^ (number < 0 ? UINT64_MAX : 0);
}

static inline int64_t stele_conv_unzigzag(uint64_t number)
{
    return (int64_t)(number >> 1 ^ (0 - (number & 1)));
}

#endif
