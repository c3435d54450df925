#include "node/mirror/definition/selection.h"

#include "base/guard.h"
#include "coordinator/groups.h"
#include "coordinator/patterns/pattern.h"
#include "coordinator/patterns/regex_class.h"

#include <stdio.h>
#include <string.h>

enum { STEPS_MAX = 30000000 }; /* for one group id, or for all topic names */

static enum stele_err init_list(struct stele_selection_list *list, struct stele_mem *mem, const char *text,
                                struct stele_error *error)
{
    list->text = text != NULL ? text : "";
    const enum stele_err err =
        list->text[0] != 0 ? stele_pattern_new(mem, list->text, &list->pattern, error) : STELE_OK;
    if (list->pattern == NULL)
        return err;
    if (STELE_GUARD(420))
        stele_pattern_let_dot_take_newline(list->pattern);
    list->unmatched_count = stele_pattern_item_count(list->pattern);
    list->has_matched = stele_mem_array(mem, STELE_MEM_MIRRORS, list->unmatched_count, sizeof(*list->has_matched));
    return list->has_matched != NULL ? STELE_OK : STELE_NO_MEMORY;
}

enum stele_err stele_mirror_selection_init(struct stele_mirror_selection *selection, struct stele_mem *mem,
                                           enum stele_selection_kind kind, const char *included, const char *excluded,
                                           struct stele_error *error)
{
    *selection = (struct stele_mirror_selection){.mem = mem, .kind = kind};
    enum stele_err err = init_list(&selection->included, mem, included, error);
    if (err == STELE_OK)
        err = init_list(&selection->excluded, mem, excluded, error);
    return err == STELE_NO_MEMORY ? stele_error_set(error, err, "memory ran out") : err;
}

void stele_mirror_selection_deinit(struct stele_mirror_selection *selection)
{
    if (selection->mem == NULL)
        return;
    stele_pattern_free(selection->included.pattern);
    stele_pattern_free(selection->excluded.pattern);
    stele_mem_free(selection->mem, selection->included.has_matched);
    stele_mem_free(selection->mem, selection->excluded.has_matched);
    *selection = (struct stele_mirror_selection){.mem = NULL};
}

static enum stele_err match_list(struct stele_mirror_selection *selection, struct stele_selection_list *list,
                                 const char *name, bool *out_is_match, struct stele_error *error)
{
    *out_is_match = false;
    if (list->pattern == NULL)
        return STELE_OK;
    stele_pattern_limit(list->pattern, STEPS_MAX - stele_min_size(selection->steps, STEPS_MAX - 1));
    const enum stele_err err = stele_pattern_match(list->pattern, name, out_is_match, error);
    selection->steps += stele_pattern_steps(list->pattern);
    if (selection->steps >= STEPS_MAX)
        return stele_error_set(error, STELE_INVALID_REGULAR_EXPRESSION, "it takes too much work; use a simpler one");
    if (err != STELE_OK)
        return err == STELE_NO_MEMORY ? stele_error_set(error, err, "memory ran out") : err;
    for (size_t i = 0; *out_is_match && list->unmatched_count > 0 && i < stele_pattern_item_count(list->pattern); i++) {
        if (list->has_matched[i] || !stele_pattern_item_matched(list->pattern, i))
            continue;
        list->has_matched[i] = true;
        list->unmatched_count--;
    }
    return STELE_OK;
}

enum stele_err stele_mirror_selects(struct stele_mirror_selection *selection, const char *name, bool *out_is_selected,
                                    struct stele_error *error)
{
    struct stele_error reason;
    bool is_included = false, is_excluded = false;
    if (selection->kind == STELE_SELECT_GROUPS)
        selection->steps = 0;
    enum stele_err err = match_list(selection, &selection->included, name, &is_included, &reason);
    if (err == STELE_OK && (is_included || selection->excluded.unmatched_count > 0))
        err = match_list(selection, &selection->excluded, name, &is_excluded, &reason);
    *out_is_selected = err == STELE_OK && is_included && !is_excluded;
    if (err == STELE_OK)
        return STELE_OK;
    return stele_error_set(error, err, "the pattern of %s cannot be matched: %.400s",
                           selection->kind == STELE_SELECT_GROUPS ? "groups" : "topics", reason.text);
}

/* Items that match nothing. */

bool stele_mirror_selection_has_unmatched(const struct stele_mirror_selection *selection)
{
    return selection->included.unmatched_count > 0 || selection->excluded.unmatched_count > 0;
}

static bool is_letter_or_digit(unsigned c)
{
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
}

/* If the item has only literals, it becomes the name that it matches. */
static bool make_name(char *text)
{
    for (const char *at = text; *at != 0; at++) {
        if (strchr(".*+?()[{^$", *at) != NULL || (*at == '\\' && (*++at == 0 || is_letter_or_digit((uint8_t)*at))))
            return false;
    }
    char *out = text;
    for (const char *at = text; *at != 0; at++) {
        at += *at == '\\';
        *out++ = *at;
    }
    *out = 0;
    return out != text;
}

/* Returns the place for `more` items after those of the list, which is moved. NULL: no memory. */
static struct stele_mirror_item *extend(struct stele_mirror_items *list, struct stele_arena *arena, size_t more)
{
    struct stele_mirror_item *items = stele_arena_array(arena, list->count + more, sizeof(*items));
    if (items == NULL)
        return NULL;
    if (list->count > 0)
        memcpy(items, list->items, list->count * sizeof(*items));
    list->items = items;
    return items + list->count;
}

static enum stele_err add_unmatched(const struct stele_mirror_selection *selection,
                                    const struct stele_selection_list *list, struct stele_arena *arena,
                                    struct stele_mirror_items *items)
{
    if (list->unmatched_count == 0)
        return STELE_OK;
    struct stele_mirror_item *item = extend(items, arena, list->unmatched_count);
    for (size_t i = 0, end = 0; item != NULL && i < stele_pattern_item_count(list->pattern); i++) {
        const size_t start = i > 0 ? end + 1 : 0;
        end = stele_pattern_item_end(list->pattern, list->text, i);
        if (list->has_matched[i] || (end - start == 2 && memcmp(list->text + start, ".*", 2) == 0))
            continue;
        char *text = stele_arena_string(arena, list->text + start, end - start);
        if (text == NULL)
            return STELE_NO_MEMORY;
        *item++ = (struct stele_mirror_item){.text = text,
                                             .is_name = make_name(text),
                                             .is_group = selection->kind == STELE_SELECT_GROUPS,
                                             .is_exclusion = list == &selection->excluded};
        items->count++;
    }
    return item != NULL ? STELE_OK : STELE_NO_MEMORY;
}

enum stele_err stele_mirror_selection_unmatched(const struct stele_mirror_selection *selection,
                                                struct stele_arena *arena, struct stele_mirror_items *inout_items)
{
    const enum stele_err err = add_unmatched(selection, &selection->included, arena, inout_items);
    return err == STELE_OK ? add_unmatched(selection, &selection->excluded, arena, inout_items) : err;
}

enum stele_err stele_mirror_items_append(struct stele_mirror_items *inout_items, struct stele_arena *arena,
                                         struct stele_mirror_items from)
{
    if (from.count == 0)
        return STELE_OK;
    struct stele_mirror_item *items = extend(inout_items, arena, from.count);
    for (size_t i = 0; items != NULL && i < from.count; i++) {
        items[i] = from.items[i];
        items[i].text = stele_arena_string(arena, from.items[i].text, strlen(from.items[i].text));
        if (items[i].text == NULL)
            return STELE_NO_MEMORY;
        inout_items->count++;
    }
    return items != NULL ? STELE_OK : STELE_NO_MEMORY;
}

/* Groups that cannot be stored. */

static void write_pattern(const char *group_id, char out[STELE_GROUP_PATTERN_BYTES])
{
    enum { BEGINNING_BYTES = 120, REPEAT_MAX = 1000 };
    size_t bytes = 0, rest = 0;
    (void)snprintf(out, STELE_GROUP_PATTERN_BYTES, "^$");
    for (const char *at = group_id; *at != 0;) {
        const unsigned point = stele_regex_next_point(&at);
        if (bytes >= BEGINNING_BYTES)
            rest++;
        else if (is_letter_or_digit(point) || point == '-' || point == '_')
            bytes += (size_t)snprintf(out + bytes, STELE_GROUP_PATTERN_BYTES - bytes, "%c", (char)point);
        else
            bytes += (size_t)snprintf(out + bytes, STELE_GROUP_PATTERN_BYTES - bytes, "\\x{%x}", point);
    }
    if (rest > 0)
        (void)snprintf(out + bytes, STELE_GROUP_PATTERN_BYTES - bytes, ".{%zu%s}", stele_min_size(rest, REPEAT_MAX),
                       rest > REPEAT_MAX ? "," : "");
}

void stele_refused_groups_add(struct stele_refused_groups *refused, const char *group_id)
{
    if (refused->count == STELE_REFUSED_GROUPS_MAX)
        return;
    size_t at = 0;
    write_pattern(group_id, refused->patterns[refused->count]);
    while (strcmp(refused->patterns[at], refused->patterns[refused->count]) != 0)
        at++;
    refused->count += at == refused->count;
}

void stele_refused_group_explain(const char *pattern, struct stele_error *error)
{
    (void)stele_error_set(error, STELE_INVALID_GROUP_ID,
                          "a group cannot be copied, because its id is not 1 to %d bytes of UTF-8; give its "
                          "application another id, or leave it out with --exclude-groups '%s'",
                          STELE_GROUP_ID_BYTES_MAX, pattern);
}

const char *const *stele_refused_groups_list(const struct stele_refused_groups *refused, struct stele_arena *arena)
{
    const char **patterns = stele_arena_array(arena, refused->count, sizeof(*patterns));
    for (size_t i = 0; patterns != NULL && i < refused->count; i++) {
        patterns[i] = stele_arena_string(arena, refused->patterns[i], strlen(refused->patterns[i]));
        if (patterns[i] == NULL)
            return NULL;
    }
    return patterns;
}
