#include "schema/avro/avro_logical.h"

#include "schema/text/calendar.h"
#include "schema/text/scalars.h"

#include <stdio.h>

/* Converting a decimal takes the square of its length. */
enum { DECIMAL_DIGITS_MAX = 300, DECIMAL_BYTES_MAX = 128, DURATION_BYTES = 12 };
enum { LOCAL = STELE_CALENDAR_DATE | STELE_CALENDAR_TIME };

static const char *const duration_parts[] = {"months", "days", "milliseconds"};

static const struct {
    const char *name;
    enum stele_avro_kind kind;
    unsigned parts;
    int64_t per_second;
} times[] = {
    {"date", STELE_AVRO_INT, STELE_CALENDAR_DATE, 0},
    {"time-millis", STELE_AVRO_INT, STELE_CALENDAR_TIME, 1000},
    {"time-micros", STELE_AVRO_LONG, STELE_CALENDAR_TIME, 1000000},
    {"timestamp-millis", STELE_AVRO_LONG, STELE_CALENDAR_ALL, 1000},
    {"timestamp-micros", STELE_AVRO_LONG, STELE_CALENDAR_ALL, 1000000},
    {"timestamp-nanos", STELE_AVRO_LONG, STELE_CALENDAR_ALL, 1000000000},
    {"local-timestamp-millis", STELE_AVRO_LONG, LOCAL, 1000},
    {"local-timestamp-micros", STELE_AVRO_LONG, LOCAL, 1000000},
    {"local-timestamp-nanos", STELE_AVRO_LONG, LOCAL, 1000000000},
};

static void annotate_decimal(struct stele_avro_type *type, const struct stele_value *schema)
{
    const struct stele_value *precision = stele_value_member(schema, "precision"),
                             *scale = stele_value_member(schema, "scale");
    struct stele_conv probe = {.mem = NULL};
    type->precision = precision != NULL ? (int)stele_scan_integer(&probe, precision, 0, INT32_MAX) : 0;
    type->scale = scale != NULL ? (int)stele_scan_integer(&probe, scale, 0, DECIMAL_DIGITS_MAX) : 0;
    if (probe.has_failed || type->precision == 0 || type->scale > type->precision || type->count > DECIMAL_BYTES_MAX)
        return;
    type->precision = (int)stele_min_i64(type->precision, DECIMAL_DIGITS_MAX);
    type->logical = STELE_AVRO_DECIMAL;
    type->json_kinds |= STELE_VALUE_NUMBER;
}

void stele_avro_annotate(struct stele_avro_type *type, const struct stele_value *schema)
{
    const struct stele_value *name = stele_value_member(schema, "logicalType");
    const bool is_fixed = type->kind == STELE_AVRO_FIXED;
    for (size_t i = 0; i < STELE_ARRAY_LEN(times); i++) {
        if (type->kind != times[i].kind || !stele_value_is(name, times[i].name))
            continue;
        type->logical = STELE_AVRO_TIME;
        type->calendar_parts = times[i].parts;
        type->per_second = times[i].per_second;
        type->json_kinds |= STELE_VALUE_STRING;
    }
    if (stele_value_is(name, "decimal") && (is_fixed || type->kind == STELE_AVRO_BYTES))
        annotate_decimal(type, schema);
    if (stele_value_is(name, "uuid") &&
        (type->kind == STELE_AVRO_STRING || (is_fixed && type->count == STELE_GUID_BYTES)))
        type->logical = STELE_AVRO_UUID;
    if (stele_value_is(name, "duration") && is_fixed && type->count == DURATION_BYTES) {
        type->logical = STELE_AVRO_DURATION;
        type->json_kinds = STELE_VALUE_OBJECT;
    }
}

/* Numbers and times */

bool stele_avro_print_number(struct stele_conv *conv, const struct stele_avro_type *type, int64_t number)
{
    if (type->kind == STELE_AVRO_INT && (number < INT32_MIN || number > INT32_MAX))
        return stele_conv_fail(conv, "an int has more than 32 bits");
    if (type->logical != STELE_AVRO_TIME)
        return stele_print_integer(conv, number);
    const int64_t unit = type->per_second;
    const struct stele_instant instant = {
        .seconds = unit == 0 ? number * STELE_DAY_SECONDS : number / unit - (number % unit < 0),
        .nanos = unit == 0 ? 0 : (number % unit + unit) % unit * (STELE_SECOND_NANOS / unit)};
    return stele_calendar_covers(instant, type->calendar_parts)
               ? stele_calendar_print(conv, instant, type->calendar_parts)
               : stele_print_integer(conv, number);
}

static int64_t scan_time(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value)
{
    struct stele_instant instant;
    int64_t number = 0;
    if (!stele_calendar_scan(conv, value, type->calendar_parts, &instant) || type->per_second == 0)
        return instant.seconds / STELE_DAY_SECONDS;
    const int64_t unit_nanos = STELE_SECOND_NANOS / type->per_second;
    const int64_t borrowed = instant.seconds < 0; /* the whole seconds of INT64_MIN would overflow */
    if (instant.nanos % unit_nanos != 0)
        stele_value_mismatch(conv, value, type->per_second == 1000 ? "whole milliseconds" : "whole microseconds");
    if (__builtin_mul_overflow(instant.seconds + borrowed, type->per_second, &number) ||
        __builtin_add_overflow(number, instant.nanos / unit_nanos - borrowed * type->per_second, &number))
        stele_value_mismatch(conv, value, "a time between the years 1677 and 2262");
    return number;
}

bool stele_avro_scan_number(struct stele_conv *conv, const struct stele_avro_type *type,
                            const struct stele_value *value)
{
    const int64_t max = type->kind == STELE_AVRO_INT ? INT32_MAX : INT64_MAX;
    const int64_t number = type->logical == STELE_AVRO_TIME && value->kind != STELE_VALUE_NUMBER
                               ? scan_time(conv, type, value)
                               : (int64_t)stele_scan_integer(conv, value, -max - 1, (uint64_t)max);
    if (type->calendar_parts == STELE_CALENDAR_TIME && (number < 0 || number >= STELE_DAY_SECONDS * type->per_second))
        return stele_value_mismatch(conv, value, "a time within a day");
    return stele_conv_put_varint(conv, stele_conv_zigzag(number));
}

/* Decimals, which are big-endian and in two's complement */

static void negate(uint8_t *bytes, size_t count)
{
    for (unsigned carry = 1; count-- > 0; carry >>= 8) {
        carry += bytes[count] ^ 0xffU;
        bytes[count] = (uint8_t)carry;
    }
}

static bool print_decimal(struct stele_conv *conv, const struct stele_avro_type *type, const uint8_t *bytes,
                          size_t count)
{
    uint8_t size[DECIMAL_BYTES_MAX];
    char text[STELE_SCAN_DIGITS_MAX];
    size_t at = sizeof(text), first = 0;
    if (count == 0 || count > sizeof(size))
        return stele_conv_fail(conv, "a decimal has %zu bytes, not 1 to %zu", count, sizeof(size));
    memcpy(size, bytes, count);
    if (bytes[0] >= 0x80)
        negate(size, count);
    for (int digits = 0; first < count || digits <= type->scale; digits++) {
        unsigned rest = 0;
        for (size_t i = first; i < count; i++, rest %= 10) {
            rest = rest << 8 | size[i];
            size[i] = (uint8_t)(rest / 10);
        }
        while (first < count && size[first] == 0)
            first++;
        if (digits == type->scale && digits > 0)
            text[--at] = '.';
        text[--at] = (char)('0' + rest);
    }
    if (bytes[0] >= 0x80)
        text[--at] = '-';
    return stele_print_string(conv, text + at, sizeof(text) - at);
}

/* The digits are printed after the bytes, counted and removed. print_decimal copies its input before it writes. */
bool stele_avro_check_decimal(struct stele_conv *conv, const struct stele_avro_type *type, size_t start)
{
    const size_t end = conv->count;
    int digits = 0;
    if (end == start)
        return stele_conv_fail(conv, "a decimal has no bytes");
    if (!print_decimal(conv, type, (const uint8_t *)conv->bytes + start, end - start))
        return false;
    for (size_t at = end; at < conv->count; at++)
        digits += conv->bytes[at] >= (digits > 0 ? '0' : '1');
    conv->count = end;
    return digits <= type->precision || stele_conv_fail(conv, "a decimal has more than %d digits", type->precision);
}

static bool scan_decimal(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value)
{
    uint8_t bytes[DECIMAL_BYTES_MAX] = {0};
    struct stele_digits number;
    if (!stele_scan_digits(value, type->scale, &number) || number.count > (size_t)type->precision) {
        char wanted[96];
        (void)snprintf(wanted, sizeof(wanted), "a decimal with at most %d digits before the point and %d after it",
                       type->precision - type->scale, type->scale);
        return stele_value_mismatch(conv, value, wanted);
    }
    for (size_t i = 0; i < number.count; i++) {
        unsigned carry = number.digits[i];
        for (size_t at = sizeof(bytes); at-- > 0; carry >>= 8) {
            carry += bytes[at] * 10U;
            bytes[at] = (uint8_t)carry;
        }
    }
    if (number.is_negative)
        negate(bytes, sizeof(bytes));
    size_t first = 0;
    while (first + 1 < sizeof(bytes) && sizeof(bytes) - first > type->count &&
           bytes[first] == (bytes[first + 1] >= 0x80 ? 0xff : 0))
        first++;
    return stele_conv_put(conv, bytes + first, sizeof(bytes) - first);
}

/* Bytes */

static bool print_duration(struct stele_conv *conv, struct stele_conv_input input)
{
    stele_conv_put_byte(conv, '{');
    for (size_t i = 0; i < STELE_ARRAY_LEN(duration_parts); i++) {
        stele_print_name(conv, duration_parts[i]);
        stele_print_digits(conv, stele_conv_take_little_endian(conv, &input, 4), 1);
    }
    return stele_conv_put_byte(conv, '}');
}

static bool scan_duration(struct stele_conv *conv, const struct stele_value *value)
{
    for (size_t i = 0; i < STELE_ARRAY_LEN(duration_parts); i++) {
        const struct stele_value *part = stele_value_member(value, duration_parts[i]);
        if (part == NULL || value->count != STELE_ARRAY_LEN(duration_parts))
            return stele_conv_fail(conv, "want an object with months, days and milliseconds");
        if (!stele_conv_put_little_endian(conv, stele_scan_integer(conv, part, 0, UINT32_MAX), 4))
            return stele_conv_in_field(conv, duration_parts[i]);
    }
    return true;
}

bool stele_avro_print_bytes(struct stele_conv *conv, const struct stele_avro_type *type, const uint8_t *bytes,
                            size_t count)
{
    char text[STELE_GUID_TEXT_BYTES];
    if (type->logical == STELE_AVRO_DECIMAL)
        return print_decimal(conv, type, bytes, count);
    if (type->logical == STELE_AVRO_DURATION)
        return print_duration(conv, (struct stele_conv_input){bytes, bytes + count});
    if (type->logical != STELE_AVRO_UUID)
        return stele_print_base64(conv, bytes, count);
    stele_guid_text(bytes, text);
    return stele_print_string(conv, text, sizeof(text) - 1);
}

bool stele_avro_scan_bytes(struct stele_conv *conv, const struct stele_avro_type *type, const struct stele_value *value)
{
    if (type->logical == STELE_AVRO_DECIMAL)
        return scan_decimal(conv, type, value);
    if (type->logical == STELE_AVRO_DURATION)
        return scan_duration(conv, value);
    return type->logical == STELE_AVRO_UUID ? stele_scan_guid(conv, value) : stele_scan_base64(conv, value);
}
