/* Reads JSON (RFC 8259) exactly. cJSON cannot: it rounds numbers, ends a string at \u0000, and takes memory that no
 * limit counts. */
#ifndef STELE_SCHEMA_TEXT_JSON_VALUE_H
#define STELE_SCHEMA_TEXT_JSON_VALUE_H

#include "base/arena.h"
#include "schema/text/conversion.h"

enum { STELE_VALUE_DEPTH_MAX = 256 };

/** Bits, so that they form sets. */
enum {
    STELE_VALUE_NULL = 1,
    STELE_VALUE_BOOL = 2,
    STELE_VALUE_NUMBER = 4,
    STELE_VALUE_STRING = 8,
    STELE_VALUE_ARRAY = 16,
    STELE_VALUE_OBJECT = 32,
};

struct stele_value {
    unsigned kind;
    const char *text;               /* terminated: a string's UTF-8, another scalar as it was written, or "" */
    size_t count;                   /* the bytes of a scalar, or the number of children */
    const struct stele_value *name; /* a string, for an object's member */
    const struct stele_value *first, *next;
};

/** The tree lives in `arena`. NULL: `conv` has the failure. */
const struct stele_value *stele_value_parse(struct stele_conv *conv, struct stele_arena *arena, const char *text,
                                            size_t count);
/** Validates the text without a tree, and writes it without white space, and with DEL and C1 escaped. */
bool stele_value_compact(struct stele_conv *conv, const char *text, size_t count);

/* These take NULL, and a value of any kind. */
bool stele_value_is(const struct stele_value *value, const char *string);
/** NULL: there is none. */
const struct stele_value *stele_value_member(const struct stele_value *object, const char *name);
/** NULL: that member is no string. */
const char *stele_value_string(const struct stele_value *object, const char *name);

/** Fails the conversion with "want WANTED, not VALUE". Always false. */
bool stele_value_mismatch(struct stele_conv *conv, const struct stele_value *value, const char *wanted);
/** Zeroed memory. NULL: `conv` has the failure. */
void *stele_conv_alloc(struct stele_conv *conv, struct stele_arena *arena, size_t bytes);

#endif
