#include "base/guard.h"
#include "node/mirror/differences/differences.h"

bool stele_compared_is_selected(struct stele_mirror_selection *selection, const char *name)
{
    struct stele_error error;
    bool is_selected = false;
    return stele_mirror_selects(selection, name, &is_selected, &error) != STELE_OK || is_selected;
}

void stele_differences_of_unmatched(const struct stele_compared_sides *sides, const struct stele_mirror_item *items,
                                    size_t count)
{
    for (size_t i = 0; i < count && STELE_GUARD(417); i++) {
        const struct stele_finding_place place = {.kind = "item", .subject = items[i].text};
        const char *what = items[i].is_group ? "group" : "topic";
        if (!items[i].is_group && !sides->is_whole)
            continue;
        if (items[i].is_exclusion && !items[i].is_name) /* it is a precaution, and leaves nothing behind */
            stele_findings_omit(sides->findings, place, "the exclusion '%.300s' matches no %s", items[i].text, what);
        else
            stele_findings_differ(sides->findings, place,
                                  "'%.300s' in the mirror's list of %s%ss matches none at the source; correct it with "
                                  "stele mirror alter",
                                  items[i].text, items[i].is_exclusion ? "excluded " : "", what);
    }
}

void stele_differences_of_items(const struct stele_compared_sides *sides,
                                const struct stele_mirror_selection *selection)
{
    struct stele_mirror_items unmatched = {.count = 0};
    struct stele_arena arena;
    stele_arena_init(&arena, sides->task->shard->env->mem, STELE_MEM_MIRRORS, 0);
    if (stele_mirror_selection_unmatched(selection, &arena, &unmatched) == STELE_OK)
        stele_differences_of_unmatched(sides, unmatched.items, unmatched.count);
    else
        sides->findings->has_no_memory = true;
    stele_arena_deinit(&arena);
}
