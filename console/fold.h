/* Folds text, so that texts which a person reads as the same have the same bytes. Bytes that are not UTF-8 stay as they
 * are. Pure, and linear in the size of the text. */
#ifndef STELE_CONSOLE_FOLD_H
#define STELE_CONSOLE_FOLD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/** What is folded besides the case of ASCII letters. */
enum {
    STELE_FOLD_UNICODE = 1, /* the case of all letters; a letter and its combining accent become one character */
    STELE_FOLD_ESCAPES = 2, /* JSON's escapes become their characters */
    STELE_FOLD_SPACES = 4,  /* white space becomes one space, or none next to JSON's punctuation */
};

/** Folding makes a text at most three times as long, so this holds any condition of a search. */
enum { STELE_FOLDED_BYTES = 800 };

struct stele_folded {
    size_t count;
    uint8_t bytes[STELE_FOLDED_BYTES];
};

/** `flags` are STELE_FOLD_ values. False: the result does not fit. `bytes` may be NULL if `count` is 0. */
bool stele_fold(const void *bytes, size_t count, unsigned flags, struct stele_folded *out_folded);
/** Whether the bytes, once folded, contain `wanted`. Nothing contains an empty text. It allocates no memory. */
bool stele_fold_contains(const void *bytes, size_t count, unsigned flags, const struct stele_folded *wanted);
bool stele_folded_equal(const struct stele_folded *a, const struct stele_folded *b);

#endif
