/* Finds the stored batch that a producer retries, when the producer state lacks it: a snapshot holds only a producer's
 * last batch, and an evicted producer has none. The response then has the batch's true offset and waits for its commit,
 * which DUPLICATE_SEQUENCE_NUMBER would not give.
 *
 * The search goes backwards by index intervals, and reads only headers. It ends at the batch, or at an earlier one of
 * the producer. A pass is bounded, and the next attempt of the same batch continues it. Timestamps are no shortcut,
 * because some clients give a retry new ones. In a tiered log it goes on in the bucket, where consumers would still see
 * the first attempt. */
#include "base/guard.h"
#include "storage/log/evicted.h"
#include "storage/log/log_struct.h"

enum { GUARD_SEARCH_START_IS_VERIFIED = 3447 };

enum {
    FIRST_PASS_WORK = 1 << 14, /* in headers */
    LATER_PASS_WORK = 1 << 17,
    INTERVAL_WORK = 8, /* for its reads */
    IN_FLIGHT_MAX = 5,
    PASSES_MAX = 16 /* from a later batch of the producer, which was in flight together with the retried one */
};

/* What one index interval has of the producer. It is read forwards. */
struct interval {
    int64_t first_offset, producer_end; /* after the producer's last batch; 0: it has none */
    bool has_earlier, is_found, is_fenced;
    int32_t later;
    struct stele_batch_header last; /* if has_earlier or is_found: that batch */
};

struct search {
    const struct stele_batch_header *retry;
    struct stele_retry_search progress;
    int64_t from; /* the producer's last batch, if it has one, ends at or above this offset */
    int32_t leader_epoch;
    struct stele_log_cursor cursor;
    struct interval interval;
    int work_left;
    bool is_over;
};

/* Negative: `header` was sent before the retried batch. */
static int compare(const struct stele_batch_header *header, const struct stele_batch_header *retry)
{
    if (header->producer_epoch != retry->producer_epoch)
        return header->producer_epoch < retry->producer_epoch ? -1 : 1;
    if (header->base_sequence == retry->base_sequence)
        return header->last_offset_delta != retry->last_offset_delta;
    return header->base_sequence < 0 || stele_sequence_sub(header->base_sequence, retry->base_sequence) > INT32_MAX / 2
               ? -1
               : 1;
}

/* False: the header is corrupt. */
static bool note_header(struct search *search, const struct stele_batch_header *header)
{
    struct interval *interval = &search->interval;
    interval->first_offset = stele_min_i64(interval->first_offset, header->base_offset);
    const bool is_own =
        header->producer_id == search->retry->producer_id && (header->attributes & STELE_BATCH_CONTROL) == 0;
    const int order = compare(header, search->retry);
    if (header->crc == search->retry->crc && (!is_own || order != 0) && STELE_GUARD(868))
        return false; /* it is the retried batch, with a corrupt field */
    if (!is_own)
        return true;
    if (order == 0 ||
        (order < 0 &&
         STELE_GUARD(711))) /* what came before it in the log may be from another cluster's producer with this id */
        *interval = (struct interval){
            .first_offset = interval->first_offset, .has_earlier = order < 0, .is_found = order == 0, .last = *header};
    interval->later += order > 0;
    interval->is_fenced |= header->producer_epoch > search->retry->producer_epoch;
    interval->producer_end = stele_batch_last_offset(header) + 1;
    return true;
}

static bool see_header(void *arg, const struct stele_batch_header *header)
{
    struct search *search = arg;
    search->work_left--;
    return stele_log__advance(&search->cursor, header) && note_header(search, header);
}

static bool is_decided(const struct search *search)
{
    const struct stele_retry_search *progress = &search->progress;
    return search->interval.is_found || search->interval.has_earlier || progress->later >= IN_FLIGHT_MAX ||
           (progress->later == 0 && progress->below <= search->from);
}

static void end_interval(struct search *search)
{
    struct stele_retry_search *progress = &search->progress;
    struct interval *interval = &search->interval;
    if (progress->later == 0 && interval->producer_end <= search->from && STELE_GUARD(710))
        *interval = (struct interval){.first_offset = interval->first_offset};
    progress->below = interval->first_offset;
    progress->later += interval->later;
    progress->is_fenced |= interval->is_fenced;
    search->is_over = is_decided(search);
}

/* A header at `pos` was not valid, so the retried batch may be hidden. The caller may go on only if that was known.
 * Errors: OPERATION_NOT_ATTEMPTED (it is known now), IO, NO_MEMORY. */
static enum stele_err examine_header(struct stele_log *log, int at, int64_t pos)
{
    const int joint_count = log->segments[at]->joint_count;
    const enum stele_err err = STELE_GUARD(867) ? stele_log__examine(log, at, pos, pos) : STELE_OK;
    const bool is_new = err == STELE_DAMAGED_RANGE || (err == STELE_OK && log->segments[at]->joint_count > joint_count);
    return is_new ? STELE_OPERATION_NOT_ATTEMPTED : err;
}

/* Reads the interval of segment `at` that ends at position `end`. An interval begins behind known damage. */
static enum stele_err read_interval(struct stele_log *log, int at, int64_t end, struct search *search,
                                    int64_t *out_from)
{
    enum stele_err err = stele_log__seek_before(log, at, end - 1, &search->cursor);
    int64_t pos = *out_from = search->cursor.pos;
    search->interval = (struct interval){.first_offset = search->progress.below};
    if (err == STELE_OK || err == STELE_END || err == STELE_CORRUPT)
        err = stele_segment_walk(log->segments[at], &pos, end, see_header, search);
    if (err != STELE_CORRUPT)
        return err;
    err = examine_header(log, at, pos);
    return err == STELE_OK ? STELE_CORRUPT : err;
}

/* Searches segment `at` before position `end`. */
static enum stele_err search_segment(struct stele_log *log, int at, int64_t end, struct search *search)
{
    while (end > 0 && !search->is_over && search->work_left > 0) {
        int64_t from = 0;
        enum stele_err err = read_interval(log, at, end, search, &from);
        if (err == STELE_CORRUPT) /* a read error may have passed */
            err = read_interval(log, at, end, search, &from);
        if (err != STELE_OK && err != STELE_CORRUPT)
            return err;
        search->work_left -= INTERVAL_WORK;
        end_interval(search);
        end = from;
    }
    search->is_over |= at == 0 && end == 0;
    return STELE_OK;
}

/* stele_segment_find stops at any header that claims a high offset, which would hide the batches after it. So that
 * header must fit between its neighbours. Errors: as stele_segment_find. */
static enum stele_err find_start(struct stele_log *log, int at, int64_t offset, int64_t *out_pos)
{
    struct stele_segment *seg = log->segments[at];
    struct stele_batch_header header;
    struct stele_log_cursor cursor;
    enum stele_err err = stele_segment_find(seg, offset, out_pos, &header);
    if (err != STELE_OK || !STELE_GUARD(GUARD_SEARCH_START_IS_VERIFIED))
        return err;
    const int64_t next_pos = *out_pos + STELE_BATCH_PREFIX_BYTES + header.length;
    err = stele_log__seek_before(log, at, *out_pos, &cursor);
    int64_t pos = cursor.pos;
    if (err == STELE_OK || err == STELE_END || err == STELE_CORRUPT)
        err = stele_segment_walk(seg, &pos, stele_min_i64(next_pos + 1, seg->bytes), stele_log__advance, &cursor);
    if (err == STELE_CORRUPT)
        *out_pos = pos;
    return err;
}

static enum stele_err run_pass(struct stele_log *log, struct search *search)
{
    const int64_t below = search->progress.below;
    int64_t end = 0;
    search->work_left = search->progress.passes == 0 ? FIRST_PASS_WORK : LATER_PASS_WORK;
    search->is_over = below <= log->segments[0]->base_offset;
    if (search->is_over)
        return STELE_OK;
    const int last = stele_log__floor(log, below);
    enum stele_err err = find_start(log, last, below, &end);
    if (err == STELE_CORRUPT) {
        err = examine_header(log, last, end);
        end = log->segments[last]->bytes;
    }
    err = err == STELE_END ? STELE_OK : err;
    for (int at = last; at >= 0 && err == STELE_OK && !search->is_over && search->work_left > 0; at--)
        err = search_segment(log, at, at == last ? end : log->segments[at]->bytes, search);
    return err;
}

/* Before a promotion, the producer id was another cluster's. */
static void see_older(void *arg, const struct stele_batch_header *header)
{
    struct search *search = arg;
    search->work_left--;
    if (search->leader_epoch - header->partition_leader_epoch < STELE_PROMOTION_EPOCH_GAP)
        (void)note_header(search, header);
}

/* Continues a search that has passed the first segment. False: it must wait for the bucket. */
static bool search_older(struct stele_log *log, const struct stele_older_batches *older, struct search *search)
{
    struct stele_retry_search *progress = &search->progress;
    const int64_t window_offset = stele_producers_evicted(log->producers)->window_offset;
    progress->below = stele_min_i64(progress->below, log->segments[0]->base_offset);
    for (;;) {
        int64_t from = 0;
        if (is_decided(search) || progress->below <= window_offset)
            return true;
        search->interval = (struct interval){.first_offset = progress->below};
        const enum stele_err err = search->work_left > 0
                                       ? older->walk(older->ctx, progress->below, see_older, search, &from)
                                       : STELE_OPERATION_NOT_ATTEMPTED;
        if (err != STELE_OK)
            return err == STELE_END;
        search->interval.first_offset = stele_min_i64(search->interval.first_offset, from);
        end_interval(search);
    }
}

/* Of a first attempt. A producer that has expired may continue with any sequence number, unless it has a marker. */
static bool is_in_sequence(const struct stele_log *log, const struct search *search)
{
    const struct stele_batch_header *last = &search->interval.last, *next = search->retry;
    if (!search->interval.has_earlier || last->base_sequence < 0 ||
        last->max_timestamp <= stele_producers_expired_through(log->producers))
        return next->base_sequence == 0 || !stele_producers_has(log->producers, next->producer_id);
    const int32_t expected =
        last->producer_epoch == next->producer_epoch
            ? stele_sequence_add(stele_sequence_add(last->base_sequence, last->last_offset_delta), 1)
            : 0;
    return next->base_sequence == expected || !STELE_GUARD(723);
}

enum stele_err stele_log__find_retried(struct stele_log *log, const struct stele_append *append,
                                       const struct stele_batch_header *header, bool *out_is_duplicate,
                                       struct stele_duplicate *out_duplicate)
{
    struct stele_evicted *evicted = stele_producers_evicted(log->producers);
    const bool is_known = stele_producers_has_sequence(log->producers, header->producer_id);
    const struct stele_evicted_span *span = is_known ? NULL : stele_evicted_find(evicted, header->producer_id);
    struct search search = {.retry = header,
                            .leader_epoch = append->leader_epoch,
                            .progress = {.producer_id = header->producer_id,
                                         .sequence = header->base_sequence,
                                         .epoch = header->producer_epoch}};
    struct stele_retry_search *progress = &search.progress;
    if (span != NULL) {
        search.from = span->first_offset;
        progress->below = span->last_offset + 1;
    } else {
        progress->later = IN_FLIGHT_MAX - stele_producers_forgotten(log->producers, header, &progress->below);
    }
    if (STELE_GUARD(712))
        stele_evicted_resume(evicted, progress);
    const enum stele_err err = run_pass(log, &search);
    if (err != STELE_OK)
        return err == STELE_OPERATION_NOT_ATTEMPTED ? err : stele_log__settle_read(log, err);
    if (search.is_over && append->older != NULL) {
        if (!search_older(log, append->older, &search)) {
            stele_evicted_suspend(evicted, log->env->mem, progress, stele_env_mono_ms(log->env));
            return STELE_OPERATION_NOT_ATTEMPTED;
        }
        search.is_over = true;
    }
    *out_is_duplicate = search.interval.is_found;
    if (*out_is_duplicate) {
        const struct stele_batch_header *stored = &search.interval.last;
        *out_duplicate = (struct stele_duplicate){.base_offset = stored->base_offset,
                                                  .last_offset = stele_batch_last_offset(stored),
                                                  .timestamp = stored->max_timestamp};
        return STELE_OK;
    }
    progress->passes = (int16_t)(progress->later > 0 ? progress->passes + 1 : 1);
    if (!search.is_over && progress->passes < PASSES_MAX && STELE_GUARD(713)) {
        stele_evicted_suspend(evicted, log->env->mem, progress, stele_env_mono_ms(log->env));
        return STELE_OPERATION_NOT_ATTEMPTED;
    }
    if (progress->later == 0 && !is_known && is_in_sequence(log, &search))
        return STELE_OK;
    return progress->is_fenced ? STELE_INVALID_PRODUCER_EPOCH : STELE_OUT_OF_ORDER_SEQUENCE_NUMBER;
}
