#include "schema/text/conversion.h"

#include "base/check.h"
#include "base/utf8.h"

#include <stdarg.h>
#include <stdio.h>

enum { VARINT_BYTES_MAX = 10 };

void stele_conv_reset(struct stele_conv *conv)
{
    conv->count = 0;
    conv->depth = conv->empty_count = 0;
    conv->has_failed = conv->is_out_of_memory = false;
    conv->path[0] = 0;
}

void stele_conv_deinit(struct stele_conv *conv)
{
    if (conv->bytes != NULL)
        stele_mem_free(conv->mem, conv->bytes);
}

/* Failures */

bool stele_conv_fail(struct stele_conv *conv, const char *format, ...)
{
    if (conv->has_failed)
        return false;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(conv->cause, sizeof(conv->cause), format, arguments);
    va_end(arguments);
    conv->has_failed = true;
    return false;
}

/* A path that is too long loses its end. */
static bool prepend(struct stele_conv *conv, const char *step, size_t count)
{
    memmove(conv->path + count, conv->path, sizeof(conv->path) - count - 1);
    memcpy(conv->path, step, count);
    return false;
}

bool stele_conv_in_field(struct stele_conv *conv, const char *name)
{
    char step[64];
    return prepend(conv, step, (size_t)snprintf(step, sizeof(step), ".%.60s", name));
}

bool stele_conv_in_item(struct stele_conv *conv, size_t index)
{
    char step[24];
    return prepend(conv, step, (size_t)snprintf(step, sizeof(step), "[%zu]", index));
}

enum stele_err stele_conv_result(const struct stele_conv *conv, struct stele_error *error)
{
    if (!conv->has_failed)
        return STELE_OK;
    char text[STELE_ERROR_TEXT_BYTES];
    (void)snprintf(text, sizeof(text), "field %.159s: %.255s", conv->path + (conv->path[0] == '.'), conv->cause);
    (void)stele_utf8_escape(conv->path[0] != 0 ? text : conv->cause, STELE_BACKSLASHES_NONE, error->text,
                            sizeof(error->text));
    error->err = conv->is_out_of_memory ? STELE_NO_MEMORY : STELE_MALFORMED;
    return error->err;
}

/* Limits */

bool stele_conv_enter(struct stele_conv *conv)
{
    if (++conv->depth > STELE_CONV_DEPTH_MAX)
        return stele_conv_fail(conv, "the value is nested more than %d levels deep", STELE_CONV_DEPTH_MAX);
    return !conv->has_failed;
}

bool stele_conv_leave(struct stele_conv *conv)
{
    STELE_ASSERT(conv->depth > 0);
    conv->depth--;
    return !conv->has_failed;
}

bool stele_conv_count_empty(struct stele_conv *conv)
{
    if (++conv->empty_count > STELE_CONV_EMPTY_MAX)
        return stele_conv_fail(conv, "the record has more than %d empty values", STELE_CONV_EMPTY_MAX);
    return !conv->has_failed;
}

/* Output */

static bool grow(struct stele_conv *conv, size_t count)
{
    if (count > conv->bytes_max - conv->count)
        return stele_conv_fail(conv, "the converted record needs more than %zu bytes", conv->bytes_max);
    const size_t capacity = stele_min_size(2 * (conv->count + count) + 1024, conv->bytes_max);
    char *larger = stele_mem_resize(conv->mem, STELE_MEM_HOST, conv->bytes, capacity);
    conv->is_out_of_memory = larger == NULL;
    if (larger == NULL)
        return stele_conv_fail(conv, "out of memory");
    conv->bytes = larger;
    conv->capacity = capacity;
    return true;
}

bool stele_conv_put(struct stele_conv *conv, const void *bytes, size_t count)
{
    if (conv->has_failed || (count > conv->capacity - conv->count && !grow(conv, count)))
        return false;
    if (count > 0)
        memcpy(conv->bytes + conv->count, bytes, count);
    conv->count += count;
    return true;
}

bool stele_conv_put_text(struct stele_conv *conv, const char *text)
{
    return stele_conv_put(conv, text, strlen(text));
}

bool stele_conv_put_byte(struct stele_conv *conv, uint8_t byte)
{
    return stele_conv_put(conv, &byte, 1);
}

bool stele_conv_put_little_endian(struct stele_conv *conv, uint64_t number, size_t count)
{
    for (size_t i = 0; i < count; i++, number >>= 8)
        stele_conv_put_byte(conv, (uint8_t)number);
    return !conv->has_failed;
}

bool stele_conv_put_varint(struct stele_conv *conv, uint64_t number)
{
    return stele_conv_insert_varint(conv, conv->count, number);
}

bool stele_conv_insert_varint(struct stele_conv *conv, size_t at, uint64_t number)
{
    uint8_t bytes[VARINT_BYTES_MAX];
    size_t count = 0;
    for (; number >= 0x80; number >>= 7)
        bytes[count++] = (uint8_t)(number | 0x80);
    bytes[count++] = (uint8_t)number;
    if (!stele_conv_put(conv, bytes, count))
        return false;
    memmove(conv->bytes + at + count, conv->bytes + at, conv->count - count - at);
    memcpy(conv->bytes + at, bytes, count);
    return true;
}

/* Input */

const uint8_t *stele_conv_take(struct stele_conv *conv, struct stele_conv_input *input, uint64_t count)
{
    if (count > (uint64_t)(input->end - input->at)) {
        stele_conv_fail(conv, "the data ends too early");
        return NULL;
    }
    input->at += count;
    return input->at - count;
}

uint64_t stele_conv_take_little_endian(struct stele_conv *conv, struct stele_conv_input *input, size_t count)
{
    const uint8_t *bytes = stele_conv_take(conv, input, count);
    uint64_t number = 0;
    while (bytes != NULL && count > 0)
        number = number << 8 | bytes[--count];
    return number;
}

uint64_t stele_conv_take_varint(struct stele_conv *conv, struct stele_conv_input *input)
{
    uint64_t number = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const uint8_t *byte = stele_conv_take(conv, input, 1);
        if (byte == NULL || (shift == 63 && *byte > 1))
            break;
        number |= (uint64_t)(*byte & 0x7f) << shift;
        if (*byte < 0x80)
            return number;
    }
    stele_conv_fail(conv, "a number has more than 64 bits");
    return 0;
}
