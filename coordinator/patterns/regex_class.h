/* The parts of a regular expression (coordinator/patterns/regex.h) that stand for one character: literals, escapes and
 * classes. */
#ifndef STELE_COORDINATOR_REGEX_CLASS_H
#define STELE_COORDINATOR_REGEX_CLASS_H

#include "coordinator/patterns/regex.h"

struct stele_regex_reader {
    struct stele_mem *mem;
    const char *at;
    struct stele_regex_flags flags;
    unsigned probe;          /* the code point for `has_probe` of the sets; 0: none, and only then `bits` is valid */
    size_t steps, steps_max; /* of the lookups for the probe, which stop after `steps_max` unless that is 0 */
    enum stele_err err;      /* the first one */
    const char *problem;     /* with INVALID_REGULAR_EXPRESSION */
};

/** Passes one character of a text that is not at its end, and returns its code point, or U+FFFD for a malformed one. */
unsigned stele_regex_next_point(const char **inout_at);
/** Sets the error unless there is one. Returns false. */
bool stele_regex_fail(struct stele_regex_reader *reader, const char *problem);
/** Passes `text` if it comes next. */
bool stele_regex_skip(struct stele_regex_reader *reader, const char *text);
/** Reads one UTF-8 character as it stands. The text must not be at its end. */
struct stele_char_set stele_regex_read_literal(struct stele_regex_reader *reader);
/** Reads a literal, an escape, a dot or a class in brackets. The text must not be at its end. */
struct stele_char_set stele_regex_read_set(struct stele_regex_reader *reader);

#endif
