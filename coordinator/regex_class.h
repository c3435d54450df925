/* The parts of a regular expression (coordinator/regex.h) that stand for one character: literals, escapes and classes.
 */
#ifndef STELE_COORDINATOR_REGEX_CLASS_H
#define STELE_COORDINATOR_REGEX_CLASS_H

#include "coordinator/regex.h"

struct stele_regex_reader {
    struct stele_mem *mem;
    const char *at;
    bool ignores_case;
    enum stele_err err;  /* the first one */
    const char *problem; /* with INVALID_REGULAR_EXPRESSION */
};

/** Sets the error unless there is one. Returns false. */
bool stele_regex_fail(struct stele_regex_reader *reader, const char *problem);
/** Passes `text` if it comes next. */
bool stele_regex_skip(struct stele_regex_reader *reader, const char *text);
/** Reads one UTF-8 character as it stands. The text must not be at its end. */
struct stele_char_set stele_regex_read_literal(struct stele_regex_reader *reader);
/** Reads a literal, an escape, a dot or a class in brackets. The text must not be at its end. */
struct stele_char_set stele_regex_read_set(struct stele_regex_reader *reader);

#endif
