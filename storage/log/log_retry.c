/* Finds the stored batch that a producer retries, when the producer state came from a snapshot and lacks it. The search
 * goes backwards from the producer's oldest known batch, by index intervals, and reads only headers. The response then
 * has the batch's true offset and waits for its commit, which DUPLICATE_SEQUENCE_NUMBER would not give. */
#include "storage/log/log_struct.h"

enum { HEADERS_MAX = 10000 };

struct search {
    const struct stele_batch_header *retry;
    struct stele_log_cursor cursor;
    int headers_left;
    int batches_left; /* of the producer */
    bool is_found;
    struct stele_duplicate found;
};

static bool see_header(void *arg, const struct stele_batch_header *header)
{
    struct search *search = arg;
    const struct stele_batch_header *retry = search->retry;
    if (search->headers_left-- <= 0 || !stele_log__advance(&search->cursor, header))
        return false;
    if (header->producer_id != retry->producer_id || (header->attributes & STELE_BATCH_CONTROL) != 0)
        return true;
    search->batches_left--;
    search->is_found = header->producer_epoch == retry->producer_epoch &&
                       header->base_sequence == retry->base_sequence &&
                       header->last_offset_delta == retry->last_offset_delta;
    search->found = (struct stele_duplicate){.base_offset = header->base_offset,
                                             .last_offset = stele_batch_last_offset(header),
                                             .timestamp = header->max_timestamp};
    return !search->is_found;
}

static bool is_over(const struct search *search)
{
    return search->is_found || search->headers_left <= 0 || search->batches_left <= 0;
}

/* Searches segment `at` before position `end`. What follows a corrupt header in its interval is skipped. */
static enum stele_err search_segment(struct stele_log *log, int at, int64_t end, struct search *search)
{
    while (end > 0 && !is_over(search)) {
        enum stele_err err = stele_log__seek_before(log, at, end - 1, &search->cursor);
        const int64_t from = search->cursor.pos;
        const int headers_left = search->headers_left;
        int64_t pos = from;
        if (err == STELE_OK)
            err = stele_segment_walk(log->segments[at], &pos, end, see_header, search);
        if (err != STELE_OK && err != STELE_CORRUPT && err != STELE_END)
            return err;
        search->headers_left -= search->headers_left == headers_left; /* a corrupt one counts too */
        end = from;
    }
    return STELE_OK;
}

enum stele_err stele_log__find_retried(struct stele_log *log, const struct stele_batch_header *header,
                                       struct stele_duplicate *out_duplicate)
{
    struct stele_batch_header oldest;
    int64_t below = 0, end = 0;
    struct search search = {.retry = header,
                            .headers_left = HEADERS_MAX,
                            .batches_left = stele_producers_forgotten(log->producers, header, &below)};
    if (search.batches_left == 0 || below <= log->segments[0]->base_offset)
        return STELE_OUT_OF_ORDER_SEQUENCE_NUMBER;
    const int last = stele_log__floor(log, below);
    enum stele_err err = stele_segment_find(log->segments[last], below, &end, &oldest);
    err = err == STELE_END || err == STELE_CORRUPT ? STELE_OK : err;
    for (int at = last; at >= 0 && err == STELE_OK && !is_over(&search); at--)
        err = search_segment(log, at, at == last ? end : log->segments[at]->bytes, &search);
    if (err != STELE_OK)
        return stele_log__settle_read(log, err);
    *out_duplicate = search.found;
    return search.is_found ? STELE_OK : STELE_OUT_OF_ORDER_SEQUENCE_NUMBER;
}
