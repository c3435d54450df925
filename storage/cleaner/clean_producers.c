#include "storage/cleaner/clean_producers.h"

#include "base/guard.h"
#include "base/sort.h"

#include <string.h>

enum { GUARD_KEEPS_UNSYNCED_ABORT = 3422 };

static void copy_producer(void *arg, const struct stele_producer_entry *entry)
{
    struct stele_clean_producers *producers = arg;
    producers->known[producers->known_count++] =
        (struct stele_clean_producer){entry->producer_id, entry->last_offset, entry->producer_epoch, false};
}

/* Room for one more item; NULL without memory, and then the old block lives on. */
static void *with_room(struct stele_mem *mem, void *items, size_t item_bytes, size_t count, size_t *inout_capacity)
{
    if (count < *inout_capacity)
        return items;
    void *grown = stele_mem_resize(mem, STELE_MEM_CLEANER, items, (count * 2 + 8) * item_bytes);
    if (grown != NULL)
        *inout_capacity = count * 2 + 8;
    return grown;
}

static enum stele_err copy_aborted(struct stele_clean_producers *producers, const struct stele_aborted_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        struct stele_aborted_txn *aborted = with_room(producers->mem, producers->aborted, sizeof(*aborted),
                                                      producers->aborted_count, &producers->aborted_capacity);
        if (aborted == NULL)
            return STELE_NO_MEMORY;
        producers->aborted = aborted;
        aborted[producers->aborted_count++] = list->txns[i];
        if (list->txns[i].first_offset < producers->end_offset)
            producers->markers_end = stele_max_i64(producers->markers_end, list->txns[i].last_offset + 1);
    }
    return STELE_OK;
}

static void note_undecided(struct stele_aborted_txn *range, const struct stele_log *log)
{
    for (int at = 0; at < stele_log_segment_count(log); at++) {
        const struct stele_txn_index *index = &stele_log_segment(log, at)->txns;
        if (index->undecided_end > 0 && index->undecided_end <= stele_log_start_offset(log)) {
            range->first_offset = stele_min_i64(range->first_offset, index->undecided_from);
            range->last_offset = stele_max_i64(range->last_offset, index->undecided_end - 1);
        }
    }
}

/* A transaction is listed in the segment of its marker, which may be beyond end_offset. */
enum stele_err stele_clean_producers_copy_aborted(struct stele_clean_producers *producers, struct stele_log *log,
                                                  int64_t *out_check_base)
{
    enum stele_err err = STELE_OK;
    int at = 0;
    *out_check_base = -1;
    while (err == STELE_OK && !producers->has_aborted) {
        struct stele_aborted_list list;
        while (at + 1 < stele_log_segment_count(log) && stele_log_segment(log, at)->base_offset < producers->copied_end)
            at++;
        const int64_t base_offset = stele_log_segment(log, at)->base_offset;
        const bool is_own = base_offset >= producers->copied_end && base_offset < producers->end_offset;
        if (!is_own && at == 0) { /* retention has deleted all that the pass reads */
            producers->has_aborted = true;
            break;
        }
        err = stele_log_segment_aborted(log, is_own ? base_offset : base_offset - 1, is_own, &list);
        if (err != STELE_OK || list.check_base >= 0) {
            *out_check_base = err == STELE_OK ? list.check_base : -1;
            break;
        }
        err = copy_aborted(producers, &list);
        stele_mem_free(producers->mem, list.txns);
        producers->copied_end = base_offset + 1;
        producers->has_aborted = !is_own;
    }
    if (producers->has_aborted && STELE_GUARD(159))
        note_undecided(&producers->undecided, log);
    producers->is_sorted = false;
    return err;
}

enum stele_err stele_clean_producers_init(struct stele_clean_producers *producers, struct stele_log *log,
                                          int64_t end_offset, struct stele_error *error)
{
    const struct stele_producers *state = stele_log_producers(log);
    struct stele_env *env = stele_log_segment(log, 0)->env;
    *producers = (struct stele_clean_producers){.mem = env->mem,
                                                .end_offset = end_offset,
                                                .synced_end = INT64_MAX,
                                                .undecided.first_offset = INT64_MAX,
                                                .evicted_from = stele_producers_evicted_from(state),
                                                .expired_through_ms = stele_producers_expired_through(state)};
    producers->known = stele_mem_array(producers->mem, STELE_MEM_CLEANER, (size_t)stele_producers_count(state),
                                       sizeof(*producers->known));
    if (producers->known == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "cannot clean %s: no memory for its producers",
                               stele_log_name(log));
    stele_producers_each(state, copy_producer, producers);
    int64_t settled_end = stele_min_i64(stele_log_high_watermark(log), stele_log_recovery_point(log));
    for (size_t i = 0; i < producers->known_count; i++) {
        struct stele_clean_producer *producer = &producers->known[i];
        producer->is_unsettled = producer->last_offset >= settled_end;
        if (producer->is_unsettled)
            producer->last_offset = -1;
    }
    return STELE_OK;
}

void stele_clean_producers_deinit(struct stele_clean_producers *producers)
{
    stele_mem_free(producers->mem, producers->known);
    stele_mem_free(producers->mem, producers->aborted);
    stele_mem_free(producers->mem, producers->open);
}

static int compare_aborted(const void *left, const void *right)
{
    const struct stele_aborted_txn *a = left, *b = right;
    if (a->producer_id != b->producer_id)
        return a->producer_id < b->producer_id ? -1 : 1;
    return (a->last_offset > b->last_offset) - (a->last_offset < b->last_offset);
}

void stele_clean_producers_sort(struct stele_clean_producers *producers)
{
    if (!producers->is_sorted)
        stele_sort(producers->aborted, producers->aborted_count, sizeof(*producers->aborted), compare_aborted);
    producers->is_sorted = true;
}

/* The first item that is not below `key`, or `count`. */
static size_t lower_bound(const void *items, size_t count, size_t item_bytes, const void *key,
                          int (*compare)(const void *a, const void *b))
{
    size_t low = 0;
    while (low < count) {
        size_t middle = low + (count - low) / 2;
        if (compare((const char *)items + middle * item_bytes, key) < 0)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

/* For items that begin with a producer id. */
static int compare_ids(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;
    return (a > b) - (a < b);
}

const struct stele_aborted_txn *stele_clean_producers_aborted(const struct stele_clean_producers *producers,
                                                              const struct stele_batch_header *header)
{
    if ((header->attributes & (STELE_BATCH_TRANSACTIONAL | STELE_BATCH_CONTROL)) == 0)
        return NULL;
    if ((header->attributes & STELE_BATCH_CONTROL) == 0 && header->base_offset >= producers->undecided.first_offset &&
        stele_batch_last_offset(header) <= producers->undecided.last_offset)
        return &producers->undecided;
    struct stele_aborted_txn key = {.producer_id = header->producer_id, .last_offset = header->base_offset};
    size_t at = lower_bound(producers->aborted, producers->aborted_count, sizeof(key), &key, compare_aborted);
    if (at == producers->aborted_count)
        return NULL;
    const struct stele_aborted_txn *txn = &producers->aborted[at];
    return txn->producer_id == header->producer_id && txn->first_offset <= stele_batch_last_offset(header) ? txn : NULL;
}

static struct stele_clean_producer *find_known(const struct stele_clean_producers *producers, int64_t producer_id)
{
    if (producer_id < 0)
        return NULL;
    size_t at =
        lower_bound(producers->known, producers->known_count, sizeof(*producers->known), &producer_id, compare_ids);
    return at < producers->known_count && producers->known[at].producer_id == producer_id ? &producers->known[at]
                                                                                          : NULL;
}

void stele_clean_producers_see(struct stele_clean_producers *producers, const struct stele_batch_header *header)
{
    struct stele_clean_producer *producer = find_known(producers, header->producer_id);
    if (producer != NULL && producer->is_unsettled && (header->attributes & STELE_BATCH_CONTROL) == 0)
        producer->last_offset = stele_batch_last_offset(header);
}

/* Any batch of an evicted producer may be its last. If that one went while an earlier one stayed, a replica that copies
 * the log would learn an old sequence number, and refuse the producer when it returns. A first batch has no earlier,
 * and stays only while its retry must be recognized. */
static bool may_be_last_of_evicted(const struct stele_clean_producers *producers,
                                   const struct stele_batch_header *header)
{
    if (header->producer_id >= 0 && stele_batch_last_offset(header) >= producers->evicted_from && STELE_GUARD(718))
        return true;
    return header->producer_id >= 0 && (header->producer_epoch > 0 || header->base_sequence > 0) &&
           header->max_timestamp > producers->expired_through_ms;
}

bool stele_clean_producers_is_last(const struct stele_clean_producers *producers,
                                   const struct stele_batch_header *header)
{
    const struct stele_clean_producer *producer = find_known(producers, header->producer_id);
    bool is_control = (header->attributes & STELE_BATCH_CONTROL) != 0;
    if (producer == NULL)
        return !is_control && may_be_last_of_evicted(producers, header);
    if (producer->last_offset >= 0)
        return producer->last_offset == stele_batch_last_offset(header);
    return producer->is_unsettled ? !is_control : is_control && producer->producer_epoch == header->producer_epoch;
}

static size_t find_open(const struct stele_clean_producers *producers, int64_t producer_id)
{
    return lower_bound(producers->open, producers->open_count, sizeof(producer_id), &producer_id, compare_ids);
}

bool stele_clean_producers_is_open(const struct stele_clean_producers *producers, int64_t producer_id)
{
    size_t at = find_open(producers, producer_id);
    return at < producers->open_count && producers->open[at] == producer_id;
}

bool stele_clean_producers_may_reopen(const struct stele_clean_producers *producers,
                                      const struct stele_aborted_txn *txn, const struct stele_batch_header *header)
{
    if (txn == &producers->undecided || txn->last_offset < producers->synced_end || header->record_count == 0)
        return false;
    /* Retention may have deleted the batch at first_offset. */
    return (header->base_offset <= txn->first_offset ||
            !stele_clean_producers_is_open(producers, header->producer_id)) &&
           STELE_GUARD(GUARD_KEEPS_UNSYNCED_ABORT);
}

enum stele_err stele_clean_producers_set_open(struct stele_clean_producers *producers, int64_t producer_id,
                                              bool is_open)
{
    if (stele_clean_producers_is_open(producers, producer_id) == is_open)
        return STELE_OK;
    size_t at = find_open(producers, producer_id);
    int64_t *open = producers->open;
    if (!is_open) {
        memmove(open + at, open + at + 1, (--producers->open_count - at) * sizeof(*open));
        return STELE_OK;
    }
    open = with_room(producers->mem, open, sizeof(*open), producers->open_count, &producers->open_capacity);
    if (open == NULL)
        return STELE_NO_MEMORY;
    memmove(open + at + 1, open + at, (producers->open_count++ - at) * sizeof(*open));
    open[at] = producer_id;
    producers->open = open;
    return STELE_OK;
}
