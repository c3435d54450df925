/* Where the records end among the offsets below the log start offset. Consumers commit the offset after their last
 * record, so a group that has read everything stays behind the markers that follow it. */
#include "storage/log/log_struct.h"
#include "storage/log/log_warm.h"

enum { BATCHES_MAX = 32, MARKER_BYTES_MAX = 128 };

struct walk {
    int64_t aborted[BATCHES_MAX]; /* the producers whose next marker is an abort */
    int aborted_count;
};

static int find_aborted(const struct walk *walk, int64_t producer_id)
{
    int at = 0;
    while (at < walk->aborted_count && walk->aborted[at] != producer_id)
        at++;
    return at;
}

/* A marker that cannot be read counts as a commit. */
static bool is_abort(struct stele_segment *seg, int64_t pos, const struct stele_batch_header *header)
{
    uint8_t bytes[MARKER_BYTES_MAX];
    struct stele_control control;
    struct stele_file *file = NULL;
    const size_t count = (size_t)header->length + STELE_BATCH_PREFIX_BYTES;
    if (count > sizeof(bytes) || stele_cached_file_pin(seg->file, &file) != STELE_OK)
        return false;
    const enum stele_err err = stele_file_read(file, bytes, count, pos);
    stele_cached_file_unpin(seg->file);
    return err == STELE_OK && stele_log__read_control(seg->env, bytes, header, &control) == STELE_OK &&
           control.type == STELE_CONTROL_ABORT;
}

/* The batches come from the newest to the oldest. */
static bool has_records(struct walk *walk, struct stele_segment *seg, int64_t pos,
                        const struct stele_batch_header *header)
{
    const int at = find_aborted(walk, header->producer_id);
    if ((header->attributes & STELE_BATCH_CONTROL) == 0)
        return header->record_count > 0 &&
               ((header->attributes & STELE_BATCH_TRANSACTIONAL) == 0 || at == walk->aborted_count);
    if (at < walk->aborted_count)
        walk->aborted[at] = walk->aborted[--walk->aborted_count];
    if (is_abort(seg, pos, header))
        walk->aborted[walk->aborted_count++] = header->producer_id;
    return false;
}

static int64_t known_records_end(const struct stele_log *log, int64_t start_offset)
{
    const struct stele_offset_span *tail = &log->state.deleted_tail;
    return tail->first >= 0 && tail->first <= start_offset && start_offset <= tail->end ? tail->first : start_offset;
}

/* Whatever it cannot read, or does not reach, counts as records. */
static int64_t find_records_end(struct stele_log *log, int64_t from, int64_t end)
{
    struct walk walk = {.aborted_count = 0};
    for (int i = 0; i < BATCHES_MAX && end > from; i++) {
        struct stele_segment *seg = log->segments[stele_log__floor(log, end - 1)];
        struct stele_batch_header header;
        int64_t pos = 0, before = end;
        const enum stele_err err = stele_segment_find(seg, end - 1, &pos, &header);
        const bool is_gap = err == STELE_END || (err == STELE_OK && header.base_offset >= end);
        if (is_gap &&
            (end > log->compaction.state.gaps_below || stele_segment_end_before(seg, end, &before) != STELE_OK))
            return end;
        if (!is_gap && (err != STELE_OK || has_records(&walk, seg, pos, &header)))
            return end;
        end = stele_min_i64(end, is_gap ? before : header.base_offset);
    }
    return end > from ? end : known_records_end(log, from);
}

int64_t stele_log_deleted_records_end(const struct stele_log *log)
{
    return known_records_end(log, log->log_start_offset);
}

bool stele_log_has_unread_tail(const struct stele_log *log)
{
    return log->unread_tail_from < log->log_start_offset && stele_log__usable(log) == STELE_OK;
}

void stele_log_read_deleted_tail(struct stele_log *log)
{
    const int64_t from = log->unread_tail_from, start = log->log_start_offset;
    if (!stele_log_has_unread_tail(log))
        return;
    const bool is_readable = log->cache != NULL && from >= log->segments[0]->base_offset; /* no restart came between */
    const int64_t first = is_readable ? find_records_end(log, from, start) : start;
    log->state.deleted_tail =
        first < start ? (struct stele_offset_span){first, start} : (struct stele_offset_span){0, 0};
    log->unread_tail_from = INT64_MAX;
}

void stele_log__note_deleted_tail(struct stele_log *log, int64_t old_start)
{
    log->unread_tail_from = stele_min_i64(log->unread_tail_from, old_start);
    if (!log->is_following)
        stele_log_read_deleted_tail(log);
}
