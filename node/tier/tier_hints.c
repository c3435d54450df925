#include "node/tier/tier_hints.h"

#include "base/check.h"

void stele_tier_hints_take_head(struct stele_tier_hints *hints, const struct stele_piece_footer *head,
                                int64_t start_offset, int64_t local_start_offset)
{
    STELE_ASSERT(head->entry_count > 0);
    const size_t last = head->entry_count - 1;
    int64_t largest = -1;
    size_t first = 0, seen = 0;
    while (first < last && head->entries[first].ref.end_offset < local_start_offset)
        first++;
    hints->head = head->ref;
    for (size_t step = 0; step < STELE_TIER_HINT_STEPS; step++) {
        const size_t at = first + (last - first) * step / (STELE_TIER_HINT_STEPS - 1);
        for (; seen <= at; seen++) {
            if (head->entries[seen].ref.end_offset > start_offset)
                largest = stele_max_i64(largest, head->entries[seen].max_timestamp);
        }
        hints->steps[step] = (struct stele_tier_hint){head->entries[at].ref.end_offset, largest};
    }
}

int64_t stele_tier_hints_max_timestamp(const struct stele_tier_hints *hints, const struct stele_piece_ref *head,
                                       int64_t offset)
{
    for (size_t step = 0; step < STELE_TIER_HINT_STEPS && stele_piece_is_same(&hints->head, head); step++) {
        if (hints->steps[step].offset >= offset)
            return hints->steps[step].timestamp;
    }
    return INT64_MAX;
}

/* Replaces the record at `at`, and puts the new one first. */
static void put_first(struct stele_tier_hints *hints, int at, struct stele_tier_hint record)
{
    STELE_ASSERT(at >= 0 && at < hints->record_count && hints->record_count <= STELE_TIER_HINT_RECORDS);
    for (; at > 0; at--)
        hints->records[at] = hints->records[at - 1];
    hints->records[0] = record;
}

void stele_tier_hints_take_record(struct stele_tier_hints *hints, int64_t offset, int64_t timestamp)
{
    hints->record_count += hints->record_count < STELE_TIER_HINT_RECORDS;
    put_first(hints, hints->record_count - 1, (struct stele_tier_hint){offset, timestamp});
}

bool stele_tier_hints_find_record(struct stele_tier_hints *hints, int64_t offset, int64_t *out_timestamp)
{
    for (int i = 0; i < hints->record_count; i++) {
        if (hints->records[i].offset == offset) {
            *out_timestamp = hints->records[i].timestamp;
            put_first(hints, i, hints->records[i]);
            return true;
        }
    }
    return false;
}
