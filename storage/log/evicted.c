#include "storage/log/evicted.h"

#include "base/guard.h"

#include <string.h>

enum { SEARCH_KEPT_MS = 5000, ENTRIES_MAX = STELE_EVICTED_SPANS_MAX * STELE_EVICTED_SPAN_ENTRIES };

static const int64_t first_entry_id = INT64_MAX - (ENTRIES_MAX - 1), unseen_entry_id = INT64_MAX - ENTRIES_MAX;

static const struct stele_evicted_span *spans_of(const struct stele_evicted *evicted)
{
    return evicted->many != NULL ? evicted->many : &evicted->one;
}

void stele_evicted_clear(struct stele_evicted *evicted, struct stele_mem *mem)
{
    stele_mem_free(mem, evicted->many);
    stele_mem_free(mem, evicted->searches);
    *evicted = (struct stele_evicted){.is_tiered = evicted->is_tiered};
}

/* Spans. */

static struct stele_evicted_span joined(const struct stele_evicted_span *a, const struct stele_evicted_span *b)
{
    return (struct stele_evicted_span){.first_id = stele_min_i64(a->first_id, b->first_id),
                                       .last_id = stele_max_i64(a->last_id, b->last_id),
                                       .first_offset = stele_min_i64(a->first_offset, b->first_offset),
                                       .last_offset = stele_max_i64(a->last_offset, b->last_offset)};
}

/* How much would be searched if each of its ids were looked up. */
static double cost_of(const struct stele_evicted_span *span)
{
    return ((double)(span->last_id - span->first_id) + 1) * ((double)(span->last_offset - span->first_offset) + 1);
}

static int cheapest_pair(const struct stele_evicted *evicted)
{
    const struct stele_evicted_span *spans = evicted->many;
    int best = 0;
    double best_growth = 0;
    for (int i = 0; i + 1 < evicted->count; i++) {
        const struct stele_evicted_span both = joined(&spans[i], &spans[i + 1]);
        const double growth = cost_of(&both) - cost_of(&spans[i]) - cost_of(&spans[i + 1]);
        if (i == 0 || growth < best_growth) {
            best = i;
            best_growth = growth;
        }
    }
    return best;
}

static void join_with_next(struct stele_evicted *evicted, int at)
{
    struct stele_evicted_span *spans = evicted->many;
    spans[at] = joined(&spans[at], &spans[at + 1]);
    evicted->count--;
    memmove(spans + at + 1, spans + at + 2, (size_t)(evicted->count - at - 1) * sizeof(*spans));
}

static void insert(struct stele_evicted *evicted, struct stele_evicted_span span)
{
    struct stele_evicted_span *spans = evicted->many;
    int at = evicted->count++;
    for (; at > 0 && spans[at - 1].first_id > span.first_id; at--)
        spans[at] = spans[at - 1];
    spans[at] = span;
    if (at > 0 && spans[at - 1].last_id >= span.first_id)
        join_with_next(evicted, --at);
    while (at + 1 < evicted->count && spans[at].last_id >= spans[at + 1].first_id)
        join_with_next(evicted, at);
    if (evicted->count > STELE_EVICTED_SPANS_MAX)
        join_with_next(evicted, cheapest_pair(evicted));
}

void stele_evicted_add(struct stele_evicted *evicted, struct stele_mem *mem, struct stele_evicted_span span)
{
    if (span.last_offset < evicted->window_offset || span.first_offset > span.last_offset || span.first_id < 0 ||
        span.first_id > span.last_id)
        return;
    if (evicted->count == 1 && evicted->many == NULL) {
        evicted->many = stele_mem_array(mem, STELE_MEM_LOG, STELE_EVICTED_SPANS_MAX + 1, sizeof(span));
        if (evicted->many != NULL)
            evicted->many[0] = evicted->one;
    }
    if (evicted->many != NULL) {
        insert(evicted, span);
        return;
    }
    evicted->one = evicted->count == 0 ? span : joined(&evicted->one, &span);
    evicted->count = 1;
}

static bool is_searching(const struct stele_evicted *evicted, int64_t now_ms)
{
    for (int i = 0; evicted->searches != NULL && i < STELE_RETRY_SEARCHES_MAX; i++) {
        if (evicted->searches[i].expires_ms > now_ms)
            return true;
    }
    return false;
}

void stele_evicted_age(struct stele_evicted *evicted, struct stele_mem *mem, int64_t now_ms, int64_t window_ms,
                       int64_t high_watermark)
{
    struct stele_evicted_span *spans = evicted->many != NULL ? evicted->many : &evicted->one;
    int kept = 0;
    if (now_ms < evicted->next_ms)
        return;
    evicted->window_offset = evicted->next_offset;
    evicted->next_offset = high_watermark;
    evicted->next_ms = now_ms + window_ms;
    for (int i = 0; i < evicted->count; i++) {
        spans[i].first_offset = stele_max_i64(spans[i].first_offset, evicted->window_offset);
        if (spans[i].first_offset <= spans[i].last_offset)
            spans[kept++] = spans[i];
    }
    evicted->count = kept;
    if (kept == 0) {
        stele_mem_free(mem, evicted->many);
        evicted->many = NULL;
    }
    if (!is_searching(evicted, now_ms)) {
        stele_mem_free(mem, evicted->searches);
        evicted->searches = NULL;
    }
}

const struct stele_evicted_span *stele_evicted_find(const struct stele_evicted *evicted, int64_t producer_id)
{
    const struct stele_evicted_span *spans = spans_of(evicted);
    for (int i = 0; i < evicted->count && spans[i].first_id <= producer_id; i++) {
        if (producer_id <= spans[i].last_id)
            return &spans[i];
    }
    return NULL;
}

bool stele_evicted_has_unseen(const struct stele_evicted *evicted)
{
    return evicted->is_tiered && evicted->unseen_below > evicted->window_offset;
}

int64_t stele_evicted_first_offset(const struct stele_evicted *evicted)
{
    int64_t offset = INT64_MAX;
    for (int i = 0; i < evicted->count; i++)
        offset = stele_min_i64(offset, spans_of(evicted)[i].first_offset);
    return offset;
}

/* Searches. */

void stele_evicted_resume(struct stele_evicted *evicted, struct stele_retry_search *search)
{
    for (int i = 0; evicted->searches != NULL && i < STELE_RETRY_SEARCHES_MAX; i++) {
        struct stele_retry_search *saved = &evicted->searches[i];
        if (saved->expires_ms != 0 && saved->producer_id == search->producer_id && saved->epoch == search->epoch &&
            saved->sequence == search->sequence) {
            *search = *saved;
            saved->expires_ms = 0;
            return;
        }
    }
}

void stele_evicted_suspend(struct stele_evicted *evicted, struct stele_mem *mem,
                           const struct stele_retry_search *search, int64_t now_ms)
{
    struct stele_retry_search *slot = NULL;
    if (evicted->searches == NULL)
        evicted->searches = stele_mem_array(mem, STELE_MEM_LOG, STELE_RETRY_SEARCHES_MAX, sizeof(*search));
    for (int i = 0; evicted->searches != NULL && i < STELE_RETRY_SEARCHES_MAX; i++) {
        if (slot == NULL || evicted->searches[i].expires_ms < slot->expires_ms)
            slot = &evicted->searches[i];
    }
    if (slot == NULL || slot->expires_ms > now_ms)
        return;
    *slot = *search;
    slot->expires_ms = now_ms + SEARCH_KEPT_MS;
}

void stele_evicted_cancel(struct stele_evicted *evicted, int64_t producer_id)
{
    for (int i = 0; evicted->searches != NULL && i < STELE_RETRY_SEARCHES_MAX; i++) {
        if (evicted->searches[i].producer_id == producer_id)
            evicted->searches[i].expires_ms = 0;
    }
}

/* Snapshots. */

int stele_evicted_entry_count(const struct stele_evicted *evicted)
{
    return stele_evicted_has_unseen(evicted) + evicted->count * STELE_EVICTED_SPAN_ENTRIES;
}

struct stele_producer_entry stele_evicted_entry(const struct stele_evicted *evicted, int index)
{
    index -= stele_evicted_has_unseen(evicted);
    struct stele_producer_entry entry = {.producer_id = first_entry_id + index,
                                         .producer_epoch = -1,
                                         .last_sequence = -1,
                                         .last_offset = evicted->unseen_below,
                                         .timestamp = -1,
                                         .coordinator_epoch = -1,
                                         .txn_first_offset = -1};
    if (entry.producer_id == unseen_entry_id)
        return entry;
    const struct stele_evicted_span *span = &spans_of(evicted)[index / STELE_EVICTED_SPAN_ENTRIES];
    const bool is_first = index % STELE_EVICTED_SPAN_ENTRIES == 0;
    entry.last_offset = is_first ? span->first_offset : span->last_offset;
    entry.timestamp = ~(is_first ? span->first_id : span->last_id);
    return entry;
}

bool stele_evicted_is_entry(const struct stele_producer_entry *entry)
{
    return entry->producer_id >= unseen_entry_id && entry->producer_epoch == -1 && entry->last_sequence == -1 &&
           entry->last_offset >= 0 && entry->timestamp < 0;
}

void stele_evicted_load(struct stele_evicted *evicted, struct stele_mem *mem, const struct stele_producer_entry *entry,
                        struct stele_evicted_span *partial)
{
    if (entry->producer_id == unseen_entry_id) {
        evicted->is_tiered = true; /* the log is opened before its tier record is known */
        evicted->unseen_below = STELE_GUARD(1301) ? entry->last_offset : 0;
    } else if ((entry->producer_id - first_entry_id) % STELE_EVICTED_SPAN_ENTRIES == 0) {
        partial->first_id = ~entry->timestamp;
        partial->first_offset = entry->last_offset;
    } else {
        partial->last_id = ~entry->timestamp;
        partial->last_offset = entry->last_offset;
        stele_evicted_add(evicted, mem, *partial);
    }
}
