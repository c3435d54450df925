/* Regular expressions in the syntax of RE2/J, which Kafka uses for subscriptions. An expression is compiled to a
 * nondeterministic automaton (Thompson's construction), so a match takes at most one step per instruction and byte.
 * It only tells whether a whole topic name matches. Topic names are ASCII, so other characters match nothing.
 *
 * PCRE2 cannot do this job: its syntax differs, its compiled code is limited to 64 KiB, and its matcher that does not
 * backtrack is quadratic in the number of alternatives. */
#ifndef STELE_COORDINATOR_REGEX_H
#define STELE_COORDINATOR_REGEX_H

#include "base/err.h"
#include "base/mem.h"

enum { STELE_REGEX_INSTRUCTIONS_MAX = 65000, STELE_REGEX_NESTING_MAX = 1000 };

/** A set of ASCII characters. */
struct stele_char_set {
    uint64_t bits[2];
};

static inline bool stele_char_set_has(const struct stele_char_set *set, unsigned c)
{
    return c < 128 && (set->bits[c / 64] >> c % 64 & 1) != 0;
}

static inline void stele_char_set_add(struct stele_char_set *set, unsigned c)
{
    if (c < 128)
        set->bits[c / 64] |= UINT64_C(1) << c % 64;
}

enum stele_regex_op {
    STELE_REGEX_CHAR,  /* takes the character `arg` */
    STELE_REGEX_SET,   /* takes a character of the set with the index `arg` */
    STELE_REGEX_SPLIT, /* goes on both with the next instruction and with the one at the distance `arg` */
    STELE_REGEX_JUMP,  /* goes on at the distance `arg` */
    STELE_REGEX_BEGIN,
    STELE_REGEX_END,
    STELE_REGEX_BOUNDARY, /* of a word if `arg` is 1; no boundary if it is 0 */
    STELE_REGEX_ACCEPT,   /* the last instruction */
};

struct stele_regex_instruction {
    enum stele_regex_op op;
    int32_t arg;
};

/** The fields are private, except `steps` and `steps_max`. */
struct stele_regex {
    size_t steps;     /* that the compilation or the latest match took */
    size_t steps_max; /* a match gives up and returns false once it has taken more; 0: never */
    struct stele_regex_instruction *code;
    struct stele_char_set *sets;
    size_t count, set_count;
    uint32_t *marks; /* the generation in which each instruction was last reached; the block also holds two lists */
    uint32_t generation;
};

/** Memory has the tag GROUPS. After an error `out_regex` holds none.
 * Errors: NO_MEMORY; INVALID_REGULAR_EXPRESSION, with the reason in `error`, which may be NULL. */
STELE_MUST_CHECK enum stele_err stele_regex_init(struct stele_mem *mem, const char *text, struct stele_regex *out_regex,
                                                 struct stele_error *error);
/** A zeroed one is fine. */
void stele_regex_deinit(struct stele_mem *mem, struct stele_regex *regex);
size_t stele_regex_bytes(const struct stele_regex *regex);
bool stele_regex_matches(struct stele_regex *regex, const char *name);

/** For stele_regex_init: sets `code`, `sets`, their counts and `steps` in a zeroed `regex`, also after an error. */
STELE_MUST_CHECK enum stele_err stele_regex__compile(struct stele_mem *mem, const char *text, struct stele_regex *regex,
                                                     struct stele_error *error);

#endif
