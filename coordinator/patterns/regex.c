/* Runs the automaton: it follows all paths at once, one character of the name at a time. */
#include "coordinator/patterns/regex.h"

#include "base/check.h"
#include "coordinator/patterns/regex_class.h"

#include <string.h>

enum { WORKSPACE_BYTES = sizeof(uint32_t) + 2 * sizeof(uint16_t) }; /* for each instruction */

_Static_assert(STELE_REGEX_INSTRUCTIONS_MAX <= UINT16_MAX, "the lists hold 16-bit indexes");

enum stele_err stele_regex_init(struct stele_mem *mem, const char *text, struct stele_regex *out_regex,
                                struct stele_error *error)
{
    *out_regex = (struct stele_regex){.mem = mem};
    enum stele_err err = stele_regex__compile(mem, text, out_regex, error);
    if (err == STELE_OK)
        out_regex->marks = stele_mem_raw(mem, STELE_MEM_GROUPS, out_regex->count * WORKSPACE_BYTES + strlen(text) + 1);
    if (out_regex->marks != NULL) {
        memset(out_regex->marks, 0, out_regex->count * WORKSPACE_BYTES);
        out_regex->text = memcpy((char *)out_regex->marks + out_regex->count * WORKSPACE_BYTES, text, strlen(text) + 1);
        return STELE_OK;
    }
    stele_regex_deinit(mem, out_regex);
    return err != STELE_OK ? err : STELE_NO_MEMORY;
}

void stele_regex_deinit(struct stele_mem *mem, struct stele_regex *regex)
{
    stele_mem_free(mem, regex->code);
    stele_mem_free(mem, regex->sets);
    stele_mem_free(mem, regex->items);
    stele_mem_free(mem, regex->marks);
    *regex = (struct stele_regex){.steps = regex->steps};
}

size_t stele_regex_bytes(const struct stele_regex *regex)
{
    return regex->count * (sizeof *regex->code + WORKSPACE_BYTES) + regex->set_count * sizeof *regex->sets +
           regex->item_count * sizeof *regex->items + (regex->text != NULL ? strlen(regex->text) : 0);
}

struct list {
    uint16_t *items;
    size_t count;
};

static bool is_word(char c)
{
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_';
}

static void reach(struct stele_regex *regex, struct list *stack, int32_t index)
{
    if (regex->marks[index] != regex->generation)
        stack->items[stack->count++] = (uint16_t)index;
    regex->marks[index] = regex->generation;
}

/** Empties `stack`, and lists the instructions that it leads to at position `at` and that take a character. */
static void follow(struct stele_regex *regex, struct list *stack, const char *name, size_t at, struct list *out_takers)
{
    bool is_boundary = (at > 0 && is_word(name[at - 1])) != is_word(name[at]);
    out_takers->count = 0;
    while (stack->count > 0) {
        int32_t index = stack->items[--stack->count];
        struct stele_regex_instruction instruction = regex->code[index];
        enum stele_regex_op op = instruction.op;
        regex->steps++;
        if (op == STELE_REGEX_CHAR || op == STELE_REGEX_SET)
            out_takers->items[out_takers->count++] = (uint16_t)index;
        if (op == STELE_REGEX_SPLIT || op == STELE_REGEX_JUMP)
            reach(regex, stack, index + instruction.arg);
        if (op == STELE_REGEX_SPLIT ||
            (op == STELE_REGEX_BEGIN && (at == 0 || (instruction.arg == 1 && name[at - 1] == '\n'))) ||
            (op == STELE_REGEX_END && (name[at] == 0 || (instruction.arg == 1 && name[at] == '\n'))) ||
            (op == STELE_REGEX_BOUNDARY && is_boundary == instruction.arg))
            reach(regex, stack, index + 1);
    }
}

static void next_generation(struct stele_regex *regex)
{
    if (++regex->generation > 0)
        return;
    memset(regex->marks, 0, regex->count * sizeof *regex->marks);
    regex->generation = 1;
}

static bool is_over(const struct stele_regex *regex)
{
    return regex->err != STELE_OK || (regex->steps_max != 0 && regex->steps > regex->steps_max);
}

static bool set_has(struct stele_regex *regex, const struct stele_regex_set *set, unsigned point)
{
    if (!set->members.is_partial || (point < 128 && (is_word((char)point) || point == '-' || point == '.')))
        return stele_char_set_has(&set->members, point);
    if (is_over(regex))
        return false;
    const char *text = regex->text + set->text_at;
    struct stele_regex_reader reader = {.mem = regex->mem, .at = text, .flags = set->flags, .probe = point};
    reader.flags.dot_takes_newline = reader.flags.dot_takes_newline || regex->dot_takes_newline;
    reader.steps_max = regex->steps_max != 0 ? regex->steps_max - regex->steps + 1 : 0;
    const struct stele_char_set members =
        set->is_quoted ? stele_regex_read_literal(&reader) : stele_regex_read_set(&reader);
    regex->steps += reader.steps + (size_t)(reader.at - text);
    regex->err = reader.err;
    return members.has_probe;
}

bool stele_regex_matches(struct stele_regex *regex, const char *name)
{
    uint16_t *lists = (uint16_t *)(regex->marks + regex->count);
    struct list stack = {lists, 0}, takers = {lists + regex->count, 0};
    regex->steps = 0;
    regex->err = STELE_OK;
    next_generation(regex);
    reach(regex, &stack, 0);
    for (const char *at = name; stack.count > 0 && !is_over(regex);) {
        follow(regex, &stack, name, (size_t)(at - name), &takers);
        if (*at == 0)
            return regex->marks[regex->count - 1] == regex->generation;
        const unsigned point = stele_regex_next_point(&at);
        next_generation(regex);
        for (size_t i = 0; i < takers.count; i++) {
            struct stele_regex_instruction taker = regex->code[takers.items[i]];
            if (taker.op == STELE_REGEX_CHAR ? (unsigned)taker.arg == point
                                             : set_has(regex, &regex->sets[taker.arg], point))
                reach(regex, &stack, takers.items[i] + 1);
        }
    }
    return false;
}

bool stele_regex_item_matched(const struct stele_regex *regex, size_t index)
{
    STELE_ASSERT(index < regex->item_count);
    return regex->marks[regex->items[index].exit] == regex->generation;
}
