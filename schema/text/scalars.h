/* Strings, bytes and numbers as JSON, in both directions. Each function returns false if the conversion has failed. */
#ifndef STELE_SCHEMA_TEXT_SCALARS_H
#define STELE_SCHEMA_TEXT_SCALARS_H

#include "schema/text/json_value.h"

/** Fails unless the bytes are UTF-8. Escapes DEL and C1 too, because a terminal would obey them. */
bool stele_print_string(struct stele_conv *conv, const void *bytes, size_t count);
/** A comma, unless the output ends with an opening bracket. */
bool stele_print_comma(struct stele_conv *conv);
/** The same, and then "NAME": */
bool stele_print_name(struct stele_conv *conv, const char *name);
bool stele_print_base64(struct stele_conv *conv, const uint8_t *bytes, size_t count);
/** With zeros before it, up to `width` digits, which is at most 20. */
bool stele_print_digits(struct stele_conv *conv, uint64_t number, int width);
bool stele_print_integer(struct stele_conv *conv, int64_t number);
/** An IEEE 754 number of 4 or 8 bytes, so that it reads back exactly, or "NaN", "Infinity" or "-Infinity". */
bool stele_print_real(struct stele_conv *conv, uint64_t bits, size_t bytes);

enum { STELE_SCAN_DIGITS_MAX = 320 };

struct stele_digits {
    bool is_negative;
    size_t count;
    uint8_t digits[STELE_SCAN_DIGITS_MAX]; /* 0 to 9; the first is not 0 */
};

/* A number may also be written as a string. */

/** The number times 10^scale. False: that is no whole number, or is too long. */
bool stele_scan_digits(const struct stele_value *value, int scale, struct stele_digits *out);
/** Returns it in two's complement, or 0 after a failure. `min` is at most 0. */
uint64_t stele_scan_integer(struct stele_conv *conv, const struct stele_value *value, int64_t min, uint64_t max);
/** Writes 4 or 8 little-endian bytes. */
bool stele_scan_real(struct stele_conv *conv, const struct stele_value *value, size_t bytes);
/** Writes one byte. */
bool stele_scan_bool(struct stele_conv *conv, const struct stele_value *value);
/** Writes the bytes. Takes both alphabets of RFC 4648, with or without padding. */
bool stele_scan_base64(struct stele_conv *conv, const struct stele_value *value);

enum { STELE_GUID_BYTES = 16, STELE_GUID_TEXT_BYTES = 37 };

/** The form 8-4-4-4-12, terminated. */
void stele_guid_text(const uint8_t *guid, char out[STELE_GUID_TEXT_BYTES]);
/** Writes the 16 bytes. */
bool stele_scan_guid(struct stele_conv *conv, const struct stele_value *value);

#endif
