#include "cli/records/offset_ranges.h"

#include "cli/common/options.h"

#include <stdio.h>
#include <string.h>

bool stele_offset_ranges_add(struct stele_offset_ranges *set, struct stele_offset_range range)
{
    int first = 0, end;
    if (range.first >= range.end)
        return true;
    while (first < set->count && set->above[first].end < range.first)
        first++;
    for (end = first; end < set->count && set->above[end].first <= range.end; end++) {
        range.first = stele_min_i64(range.first, set->above[end].first);
        range.end = stele_max_i64(range.end, set->above[end].end);
    }
    const int added = range.first > set->below, count = set->count - (end - first) + added;
    if (count > STELE_OFFSET_RANGES_MAX)
        return false;
    memmove(set->above + first + added, set->above + end, (size_t)(set->count - end) * sizeof(range));
    set->count = count;
    if (added > 0)
        set->above[first] = range;
    else
        set->below = stele_max_i64(set->below, range.end);
    return true;
}

struct stele_offset_range stele_offset_ranges_gap(const struct stele_offset_ranges *set,
                                                  struct stele_offset_range within)
{
    within.first = stele_max_i64(within.first, set->below);
    for (int i = 0; i < set->count; i++) {
        if (set->above[i].first <= within.first)
            within.first = stele_max_i64(within.first, set->above[i].end);
        else
            within.end = stele_min_i64(within.end, set->above[i].first);
    }
    return within;
}

void stele_offset_ranges_write(const struct stele_offset_ranges *set, char out_text[STELE_OFFSET_RANGES_TEXT_BYTES])
{
    out_text[0] = 0;
    for (int i = 0, at = 0; i < set->count; i++)
        at += snprintf(out_text + at, (size_t)(STELE_OFFSET_RANGES_TEXT_BYTES - at), "%s%lld-%lld", i > 0 ? " " : "",
                       (long long)set->above[i].first, (long long)set->above[i].end);
}

bool stele_offset_ranges_read(struct stele_offset_ranges *set, const char *text)
{
    for (int used = 0; *text != 0; text += used) {
        char first[21], end[21];
        struct stele_offset_range range;
        if (sscanf(text, " %20[0-9]-%20[0-9]%n", first, end, &used) != 2 ||
            !stele_cli_number(first, 0, INT64_MAX, &range.first) ||
            !stele_cli_number(end, range.first, INT64_MAX, &range.end) || !stele_offset_ranges_add(set, range))
            return false;
    }
    return true;
}
