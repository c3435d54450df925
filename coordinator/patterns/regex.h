/* Regular expressions in the syntax of RE2/J, which Kafka uses for subscriptions. An expression is compiled to a
 * nondeterministic automaton (Thompson's construction), so a match takes at most one step per instruction and
 * character. It only tells whether a whole name matches. Names are UTF-8, and a malformed character counts as U+FFFD.
 *
 * A class is compiled to a bitmap, which decides for the characters of topic names. For any other character its text is
 * read again, so no Unicode table is built for the usual names. That work counts as steps too.
 *
 * PCRE2 cannot do this job: its syntax differs, its compiled code is limited to 64 KiB, and its matcher that does not
 * backtrack is quadratic in the number of alternatives. */
#ifndef STELE_COORDINATOR_REGEX_H
#define STELE_COORDINATOR_REGEX_H

#include "base/err.h"
#include "base/mem.h"

enum { STELE_REGEX_INSTRUCTIONS_MAX = 65000, STELE_REGEX_NESTING_MAX = 1000 };

/** The flags that are in force at a place in an expression. */
struct stele_regex_flags {
    bool ignores_case, dot_takes_newline, is_multiline;
};

/** A set of characters. */
struct stele_char_set {
    uint64_t bits[2]; /* the ASCII ones */
    bool is_partial;  /* `bits` decides only for the characters of topic names */
    bool has_probe;   /* it has the character that its reader looks for */
};

/** A set, and where to read it again. */
struct stele_regex_set {
    struct stele_char_set members;
    uint32_t text_at;
    struct stele_regex_flags flags;
    bool is_quoted; /* between \Q and \E */
};

/** One of the alternatives that are outside all parentheses. */
struct stele_regex_item {
    uint32_t text_end; /* it begins one byte after the previous one's */
    int32_t exit;      /* its last instruction */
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
    STELE_REGEX_CHAR,     /* takes the code point `arg` */
    STELE_REGEX_SET,      /* takes a character of the set with the index `arg` */
    STELE_REGEX_SPLIT,    /* goes on both with the next instruction and with the one at the distance `arg` */
    STELE_REGEX_JUMP,     /* goes on at the distance `arg` */
    STELE_REGEX_BEGIN,    /* of the name, or also of a line if `arg` is 1 */
    STELE_REGEX_END,      /* the same */
    STELE_REGEX_BOUNDARY, /* of a word if `arg` is 1; no boundary if it is 0 */
    STELE_REGEX_ACCEPT,   /* the last instruction */
};

struct stele_regex_instruction {
    enum stele_regex_op op;
    int32_t arg;
};

struct stele_regex {
    size_t steps;           /* that the compilation or the latest match took */
    size_t steps_max;       /* a match gives up and returns false once it has taken more; 0: never */
    bool dot_takes_newline; /* in later matches, whatever the flag s says */
    enum stele_err err;     /* of the latest match, whose result is then not valid: OK or NO_MEMORY */
    struct stele_regex_item *items;
    size_t item_count;

    /* Private. */
    struct stele_mem *mem;
    char *text;
    struct stele_regex_instruction *code;
    struct stele_regex_set *sets;
    size_t count, set_count;
    uint32_t *marks; /* the generation in which each instruction was last reached; the block also holds two lists, and
                        `text` */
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
/** After a match that returned true: whether the item with that index matches the name. */
bool stele_regex_item_matched(const struct stele_regex *regex, size_t index);

/** For stele_regex_init: sets `code`, `sets`, `items`, their counts and `steps` in a zeroed `regex`, also after an
 * error. */
STELE_MUST_CHECK enum stele_err stele_regex__compile(struct stele_mem *mem, const char *text, struct stele_regex *regex,
                                                     struct stele_error *error);

#endif
