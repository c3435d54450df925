/* Compiles a regular expression in one pass. Jumps are relative, so the code of a finished item can be moved and
 * copied. Whether a repetition is greedy makes no difference to a whole match, and nothing is captured. */
#include "coordinator/patterns/regex_class.h"

#include <string.h>

enum {
    REPEAT_MAX = 1000,
    UNLIMITED = -1,
    NONE = -1,
    MOVES_MAX = 8 << 20, /* of instructions, in one compilation */
    MOVES_PER_STEP = 16,
    STEPS_PER_BYTE = 16,
};

/** A parenthesis that is open, or the whole expression. */
struct frame {
    int32_t start, alternative_start;
    int32_t last_exit; /* the jump that ends the previous alternative; its `arg` is the one before it, or NONE */
    struct stele_regex_flags outer_flags;
};

struct compiler {
    struct stele_regex_reader reader;
    const char *text;
    struct stele_regex *regex;
    size_t capacity, set_capacity, item_capacity, moves;
    int32_t item_start; /* of what a repetition would apply to; NONE: nothing */
    size_t depth;
    struct frame frames[STELE_REGEX_NESTING_MAX + 1];
};

static int32_t end_of(const struct compiler *compiler)
{
    return (int32_t)compiler->regex->count;
}

static bool too_complex(struct compiler *compiler)
{
    return stele_regex_fail(&compiler->reader, "a part that is too complex (use smaller repeat counts)");
}

/** Returns the block, which is the old one if memory ran out. */
static void *resize(struct compiler *compiler, void *block, size_t bytes)
{
    void *resized = stele_mem_resize(compiler->reader.mem, STELE_MEM_GROUPS, block, bytes);
    if (resized == NULL)
        compiler->reader.err = STELE_NO_MEMORY;
    return resized != NULL ? resized : block;
}

/** Opens a gap of `count` instructions at `at`. False: the compilation has failed. */
static bool open_gap(struct compiler *compiler, int32_t at, size_t count)
{
    struct stele_regex *regex = compiler->regex;
    size_t after = regex->count - (size_t)at;
    compiler->moves += after + count;
    if (regex->count + count > STELE_REGEX_INSTRUCTIONS_MAX || compiler->moves > MOVES_MAX)
        return too_complex(compiler);
    if (regex->count + count >= compiler->capacity && compiler->reader.err == STELE_OK) {
        compiler->capacity = 2 * (regex->count + count) + 16;
        regex->code = resize(compiler, regex->code, compiler->capacity * sizeof *regex->code);
    }
    if (compiler->reader.err != STELE_OK)
        return false;
    memmove(regex->code + at + count, regex->code + at, after * sizeof *regex->code);
    regex->count += count;
    return true;
}

static void insert(struct compiler *compiler, int32_t at, enum stele_regex_op op, int32_t arg)
{
    if (compiler->reader.err == STELE_OK && open_gap(compiler, at, 1))
        compiler->regex->code[at] = (struct stele_regex_instruction){op, arg};
}

static void append(struct compiler *compiler, enum stele_regex_op op, int32_t arg)
{
    insert(compiler, end_of(compiler), op, arg);
}

static void add_item(struct compiler *compiler, enum stele_regex_op op, int32_t arg)
{
    compiler->item_start = end_of(compiler);
    append(compiler, op, arg);
}

static void read_set(struct compiler *compiler, bool is_quoted)
{
    struct stele_regex_reader *reader = &compiler->reader;
    struct stele_regex *regex = compiler->regex;
    const char *start = reader->at;
    const struct stele_char_set set = is_quoted ? stele_regex_read_literal(reader) : stele_regex_read_set(reader);
    if ((unsigned char)*start >= 128 && !reader->flags.ignores_case) {
        add_item(compiler, STELE_REGEX_CHAR, (int32_t)stele_regex_next_point(&start));
        return;
    }
    if (!set.is_partial && __builtin_popcountll(set.bits[0]) + __builtin_popcountll(set.bits[1]) == 1) {
        add_item(compiler, STELE_REGEX_CHAR,
                 set.bits[0] != 0 ? __builtin_ctzll(set.bits[0]) : 64 + __builtin_ctzll(set.bits[1]));
        return;
    }
    if (regex->set_count == compiler->set_capacity) {
        compiler->set_capacity = 2 * regex->set_count + 4;
        regex->sets = resize(compiler, regex->sets, compiler->set_capacity * sizeof *regex->sets);
    }
    if (compiler->reader.err != STELE_OK)
        return;
    regex->sets[regex->set_count] =
        (struct stele_regex_set){set, (uint32_t)(start - compiler->text), reader->flags, is_quoted};
    add_item(compiler, STELE_REGEX_SET, (int32_t)regex->set_count++);
}

/* Repetitions. */

static void append_copy(struct compiler *compiler, int32_t start, int32_t length)
{
    int32_t at = end_of(compiler);
    if (open_gap(compiler, at, (size_t)length))
        memcpy(compiler->regex->code + at, compiler->regex->code + start,
               (size_t)length * sizeof *compiler->regex->code);
}

/** x{2,4} becomes xx(x(x)?)?, x{2,} becomes xx+, and a minimum of 0 makes the whole optional. */
static void repeat(struct compiler *compiler, int32_t min, int32_t max)
{
    const int32_t start = compiler->item_start, length = end_of(compiler) - start;
    const int32_t required = min > 0 ? min : 1;
    if (max == 0 || length == 0) {
        compiler->regex->count = (size_t)start;
        return;
    }
    for (int32_t i = 1; i < required && compiler->reader.err == STELE_OK; i++)
        append_copy(compiler, start, length);
    if (max == UNLIMITED)
        append(compiler, STELE_REGEX_SPLIT, -length);
    for (int32_t left = max - required; left > 0 && compiler->reader.err == STELE_OK; left--) {
        append(compiler, STELE_REGEX_SPLIT, left * (length + 1));
        append_copy(compiler, start, length);
    }
    if (min == 0)
        insert(compiler, start, STELE_REGEX_SPLIT, end_of(compiler) + 1 - start);
}

/** False: no number without a leading zero comes next. A value above REPEAT_MAX is not exact. */
static bool read_count(const char **inout_at, int32_t *out_count)
{
    const char *at = *inout_at;
    size_t digits = strspn(at, "0123456789");
    *out_count = 0;
    for (size_t i = 0; i < digits && *out_count <= REPEAT_MAX; i++)
        *out_count = *out_count * 10 + (at[i] - '0');
    *inout_at += digits;
    return digits == 1 || (digits > 1 && at[0] != '0');
}

/** False: no repetition comes next. A brace that starts none is a literal. */
static bool read_repetition(struct stele_regex_reader *reader, int32_t *out_min, int32_t *out_max)
{
    const char *at = reader->at + 1;
    const char c = *reader->at;
    *out_min = c == '+';
    *out_max = c == '?' ? 1 : UNLIMITED;
    if (c == '{') {
        if (!read_count(&at, out_min))
            return false;
        if (*at != ',')
            *out_max = *out_min;
        else if (*++at != '}' && !read_count(&at, out_max))
            return false;
        if (*at++ != '}')
            return false;
    } else if (c != '*' && c != '+' && c != '?') {
        return false;
    }
    reader->at = at + (*at == '?');
    return true;
}

/* Groups and alternatives. */

static void open_group(struct compiler *compiler)
{
    if (compiler->depth == STELE_ARRAY_LEN(compiler->frames)) {
        stele_regex_fail(&compiler->reader, "more than 1000 nested parentheses");
        return;
    }
    compiler->frames[compiler->depth++] =
        (struct frame){end_of(compiler), end_of(compiler), NONE, compiler->reader.flags};
    compiler->item_start = NONE;
}

/** Notes the outermost alternative that the last instruction ends. Later insertions are all behind it. */
static void note_item(struct compiler *compiler, const char *text_end)
{
    struct stele_regex *regex = compiler->regex;
    if (regex->item_count == compiler->item_capacity && compiler->reader.err == STELE_OK) {
        compiler->item_capacity = 2 * regex->item_count + 1;
        regex->items = resize(compiler, regex->items, compiler->item_capacity * sizeof *regex->items);
    }
    if (compiler->reader.err == STELE_OK)
        regex->items[regex->item_count++] =
            (struct stele_regex_item){(uint32_t)(text_end - compiler->text), end_of(compiler) - 1};
}

static void next_alternative(struct compiler *compiler)
{
    struct frame *frame = &compiler->frames[compiler->depth - 1];
    insert(compiler, frame->alternative_start, STELE_REGEX_SPLIT, end_of(compiler) + 2 - frame->alternative_start);
    append(compiler, STELE_REGEX_JUMP, frame->last_exit);
    if (compiler->depth == 1)
        note_item(compiler, compiler->reader.at - 1);
    frame->last_exit = end_of(compiler) - 1;
    frame->alternative_start = end_of(compiler);
    compiler->item_start = NONE;
}

static void close_group(struct compiler *compiler)
{
    const struct frame *frame = &compiler->frames[--compiler->depth];
    for (int32_t at = frame->last_exit, before; at != NONE; at = before) {
        before = compiler->regex->code[at].arg;
        compiler->regex->code[at].arg = end_of(compiler) - at;
    }
    compiler->reader.flags = frame->outer_flags;
    compiler->item_start = frame->start;
}

static void read_flag_letters(struct stele_regex_reader *reader, struct stele_regex_flags *flags, bool value)
{
    for (size_t left = strspn(reader->at, "imsU"); left > 0; left--) {
        const char letter = *reader->at++;
        flags->ignores_case = letter == 'i' ? value : flags->ignores_case;
        flags->is_multiline = letter == 'm' ? value : flags->is_multiline;
        flags->dot_takes_newline = letter == 's' ? value : flags->dot_takes_newline;
    }
}

/** After "(?". */
static void read_flags(struct compiler *compiler)
{
    struct stele_regex_reader *reader = &compiler->reader;
    struct stele_regex_flags flags = reader->flags;
    read_flag_letters(reader, &flags, true);
    if (reader->at[0] == '-' && strspn(reader->at + 1, "imsU") > 0) {
        reader->at++;
        read_flag_letters(reader, &flags, false);
    }
    if (stele_regex_skip(reader, ":"))
        open_group(compiler);
    else if (!stele_regex_skip(reader, ")"))
        stele_regex_fail(reader, "an unknown flag or kind of group");
    reader->flags = flags;
}

/** After the opening parenthesis. */
static void read_group(struct compiler *compiler)
{
    struct stele_regex_reader *reader = &compiler->reader;
    if (stele_regex_skip(reader, "?P<") || stele_regex_skip(reader, "?<")) {
        size_t bytes = strspn(reader->at, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz");
        reader->at += bytes;
        if (bytes == 0 || !stele_regex_skip(reader, ">"))
            stele_regex_fail(reader, "an invalid group name");
    } else if (stele_regex_skip(reader, "?")) {
        read_flags(compiler);
        return;
    }
    open_group(compiler);
}

/** Anything but a repetition. */
static void read_token(struct compiler *compiler)
{
    struct stele_regex_reader *reader = &compiler->reader;
    if (stele_regex_skip(reader, "(")) {
        read_group(compiler);
    } else if (stele_regex_skip(reader, "|")) {
        next_alternative(compiler);
    } else if (stele_regex_skip(reader, ")")) {
        if (compiler->depth > 1)
            close_group(compiler);
        else
            stele_regex_fail(reader, "an unmatched closing parenthesis");
    } else if (stele_regex_skip(reader, "^") || stele_regex_skip(reader, "\\A")) {
        add_item(compiler, STELE_REGEX_BEGIN, reader->at[-1] == '^' && reader->flags.is_multiline);
    } else if (stele_regex_skip(reader, "$") || stele_regex_skip(reader, "\\z")) {
        add_item(compiler, STELE_REGEX_END, reader->at[-1] == '$' && reader->flags.is_multiline);
    } else if (stele_regex_skip(reader, "\\b") || stele_regex_skip(reader, "\\B")) {
        add_item(compiler, STELE_REGEX_BOUNDARY, reader->at[-1] == 'b');
    } else if (stele_regex_skip(reader, "\\Q")) {
        while (*reader->at != 0 && reader->err == STELE_OK && !stele_regex_skip(reader, "\\E"))
            read_set(compiler, true);
    } else {
        read_set(compiler, false);
    }
}

static void read_all(struct compiler *compiler)
{
    struct stele_regex_reader *reader = &compiler->reader;
    bool was_repetition = false;
    open_group(compiler);
    while (*reader->at != 0 && reader->err == STELE_OK) {
        int32_t min, max;
        bool is_repetition = read_repetition(reader, &min, &max);
        if (!is_repetition)
            read_token(compiler);
        else if (was_repetition || compiler->item_start == NONE)
            stele_regex_fail(reader, "a repetition that follows nothing or another repetition");
        else if (min > REPEAT_MAX || max > REPEAT_MAX || (max != UNLIMITED && max < min))
            stele_regex_fail(reader, "a repeat count that is out of order or above 1000");
        else
            repeat(compiler, min, max);
        was_repetition = is_repetition;
    }
    if (compiler->depth > 1)
        stele_regex_fail(reader, "a missing closing parenthesis");
    append(compiler, STELE_REGEX_JUMP, 1); /* only the last item passes it */
    note_item(compiler, reader->at);
    if (reader->err == STELE_OK)
        close_group(compiler);
    append(compiler, STELE_REGEX_ACCEPT, 0);
}

enum stele_err stele_regex__compile(struct stele_mem *mem, const char *text, struct stele_regex *regex,
                                    struct stele_error *error)
{
    struct compiler compiler = {.reader = {.mem = mem, .at = text}, .text = text, .regex = regex};
    const struct stele_regex_reader *reader = &compiler.reader;
    read_all(&compiler);
    regex->steps = compiler.moves / MOVES_PER_STEP + (size_t)(reader->at - text) * STEPS_PER_BYTE;
    if (reader->err == STELE_INVALID_REGULAR_EXPRESSION)
        return stele_error_set(error, reader->err,
                               "the pattern is not a valid regular expression: it has %s at offset %zu",
                               reader->problem, (size_t)(reader->at - text));
    if (reader->err == STELE_OK)
        regex->code = resize(&compiler, regex->code, regex->count * sizeof *regex->code);
    if (reader->err == STELE_OK && regex->set_count > 0)
        regex->sets = resize(&compiler, regex->sets, regex->set_count * sizeof *regex->sets);
    return reader->err;
}
