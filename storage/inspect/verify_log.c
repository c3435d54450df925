/* Batches, and the offset and time index beside them. */
#include "storage/files/history.h"
#include "storage/inspect/verify_struct.h"
#include "storage/segment/batch_order.h"
#include "storage/segment/scan.h"
#include "storage/segment/segment.h"

#include <string.h>

enum { UNPACKED_BYTES_MAX = 1 << 30 };

/* A log file that is being read. */
struct reading {
    const char *path;
    struct stele_file_window window; /* after its error, every batch reads as bad */
    size_t count, at;
    int64_t base;      /* of the segment */
    int64_t next_base; /* of the next one; -1: this is the last */
};

static bool is_zero(const uint8_t *bytes, size_t count)
{
    return count == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, count - 1) == 0);
}

static bool is_zero_from(struct reading *reading, size_t at)
{
    for (; at < reading->count; at = reading->window.end) {
        const uint8_t *bytes = stele_file_window_at(&reading->window, at, 1);
        if (bytes == NULL || !is_zero(bytes, reading->window.end - at))
            return false;
    }
    return true;
}

static bool header_makes_sense(const struct stele_batch_header *header)
{
    return header->base_offset >= 0 && header->last_offset_delta >= 0 && header->record_count >= 0 &&
           header->base_offset <= INT64_MAX - header->last_offset_delta - 1;
}

/* The size of the batch at `at`, sound or not; 0 when it is not all there. */
static size_t whole_size(struct reading *reading, size_t at)
{
    size_t left = reading->count - at;
    const uint8_t *header =
        left < STELE_BATCH_HEADER_BYTES ? NULL : stele_file_window_at(&reading->window, at, STELE_BATCH_HEADER_BYTES);
    int64_t size = header == NULL ? 0 : stele_batch_size(header);
    return size >= STELE_BATCH_HEADER_BYTES && (size_t)size <= left ? (size_t)size : 0;
}

/* The batch in *out is valid until the next read. */
static bool is_sound(struct reading *reading, size_t at, struct stele_scanned *out)
{
    size_t size = whole_size(reading, at);
    *out = (struct stele_scanned){.pos = (int64_t)at, .bytes = (int64_t)size};
    out->batch = size > 0 ? stele_file_window_at(&reading->window, at, size) : NULL;
    return out->batch != NULL && stele_batch_check(out->batch, size, &out->header) == STELE_OK &&
           header_makes_sense(&out->header);
}

/* Where reading goes on after a bad batch: behind it when its size is good, else at the next sound batch that could
 * follow; `count` when there is none. */
static size_t next_batch(struct reading *reading, int64_t offset_min, bool *out_is_sound,
                         struct stele_scanned *out_next)
{
    size_t size = whole_size(reading, reading->at);
    size_t after = size == 0 ? reading->count : reading->at + size;
    *out_is_sound = after < reading->count && is_sound(reading, after, out_next);
    if (*out_is_sound || (size > 0 && is_zero_from(reading, after)))
        return after;
    for (size_t at = reading->at + 1; reading->count - at >= STELE_BATCH_HEADER_BYTES; at++) {
        const uint8_t *bytes = stele_file_window_at(&reading->window, at, STELE_BATCH_HEADER_BYTES);
        if (bytes == NULL)
            break;
        const size_t places = reading->window.end - at - STELE_BATCH_HEADER_BYTES + 1;
        const uint8_t *magic = memchr(bytes + STELE_BATCH_POS_MAGIC, STELE_BATCH_MAGIC, places);
        at += magic == NULL ? places - 1 : (size_t)(magic - bytes) - STELE_BATCH_POS_MAGIC;
        if (magic == NULL)
            continue;
        int64_t base = stele_get_i64(magic - STELE_BATCH_POS_MAGIC);
        if (base < offset_min || base > reading->base + INT32_MAX || !is_sound(reading, at, out_next))
            continue;
        *out_is_sound = true;
        return at;
    }
    return after;
}

static enum stele_err settle_bad(struct stele_verifying *v, struct reading *reading)
{
    size_t left = reading->count - reading->at, size = whole_size(reading, reading->at);
    int64_t next = v->expected >= 0 ? v->expected : reading->base;
    bool is_followed = false, is_empty = is_zero_from(reading, reading->at);
    struct stele_scanned following = {.batch = NULL};
    size_t after = next_batch(reading, next, &is_followed, &following);
    if (reading->window.err != STELE_OK)
        return reading->window.err;
    /* A crash tears the last batch, above all that was settled: nothing but preallocated zeros comes after it. A tail
     * that a roll cut off, not durably, takes no offset with it. */
    bool is_last = reading->next_base < 0 || reading->next_base == next;
    bool is_torn = next >= v->cut_from && !is_followed;
    bool is_fragment = left < STELE_BATCH_HEADER_BYTES && !v->is_clean;
    bool is_crash = is_last && (is_empty || is_torn || is_fragment);
    stele_verify__found(v, is_crash ? STELE_FINDING_CRASH : STELE_FINDING_DAMAGE, reading->path, (int64_t)reading->at,
                        is_empty   ? "zeros at the end"
                        : size > 0 ? "the batch has a CRC mismatch"
                                   : "the batch is truncated or its length is wrong");
    if (!is_crash) {
        v->state = STELE_STATE_LOST;
        v->was_lost = true;
        v->lost_from = v->lost_from < 0 ? next : v->lost_from;
        v->lost_to = is_followed ? following.header.base_offset : INT64_MAX;
        v->expected = -1;
    }
    reading->at = is_empty ? reading->count : after;
    return STELE_OK;
}

/* What is known of a batch once its records were walked. */
struct walked {
    struct stele_control control;
    bool has_control;
};

/* The first record of a control batch says what it does; recovery takes one that says nothing for damage. */
static void walk_control(struct stele_verifying *v, const char *path, int64_t pos, const struct stele_record *record,
                         struct walked *out)
{
    out->has_control = stele_control_read(record, &out->control) == STELE_OK;
    if (!out->has_control)
        stele_verify__found(v, STELE_FINDING_DAMAGE, path, pos, "the control record is invalid");
}

/* The records of a sound batch: structure, offsets, largest timestamp, control type. */
static enum stele_err walk_records(struct stele_verifying *v, const char *path, const struct stele_scanned *scanned,
                                   struct walked *out)
{
    struct stele_record_walker walker;
    struct stele_record record;
    const struct stele_batch_header *header = &scanned->header;
    int64_t largest = INT64_MIN, last = header->base_offset - 1;
    bool is_control = (header->attributes & STELE_BATCH_CONTROL) != 0;
    enum stele_err err =
        stele_record_walker_init(&walker, v->env->mem, scanned->batch, (size_t)scanned->bytes, UNPACKED_BYTES_MAX);
    if (err == STELE_NO_MEMORY)
        return err;
    if (err != STELE_OK) {
        stele_verify__found(v, STELE_FINDING_DAMAGE, path, scanned->pos, "the batch cannot be decompressed");
        return STELE_OK;
    }
    while ((err = stele_record_next(&walker, &record)) == STELE_OK) {
        v->report->records++;
        if (record.offset <= last || record.offset > stele_batch_last_offset(header))
            stele_verify__found(v, STELE_FINDING_DAMAGE, path, scanned->pos, "record offset %lld is out of order",
                                (long long)record.offset);
        last = record.offset;
        largest = stele_max_i64(largest, record.timestamp);
        if (is_control)
            walk_control(v, path, scanned->pos, &record, out);
        is_control = false;
    }
    stele_record_walker_deinit(&walker);
    if (err != STELE_END)
        stele_verify__found(v, STELE_FINDING_DAMAGE, path, scanned->pos, "a record is malformed");
    else if (header->record_count > 0 && largest != header->max_timestamp)
        stele_verify__found(v, STELE_FINDING_DAMAGE, path, scanned->pos,
                            "the largest record timestamp is %lld, the header says %lld", (long long)largest,
                            (long long)header->max_timestamp);
    return STELE_OK;
}

/* Until recovery has settled a swap, old and new files may be mixed, so a segment is checked only in itself. */
static bool is_unsettled(const struct stele_verifying *v, int64_t base)
{
    return v->has_swap_file && base <= v->compaction.state.gaps_below;
}

static void check_order(struct stele_verifying *v, const struct reading *reading, const struct stele_scanned *scanned)
{
    const struct stele_batch_header *header = &scanned->header;
    int64_t last = stele_batch_last_offset(header);
    const struct stele_batch_order order = {
        .next_offset = v->expected >= 0 ? v->expected : header->base_offset, .gaps_below = v->gaps_below, .epoch = -1};
    const enum stele_batch_place place = stele_batch_place(&order, header);
    if (header->base_offset < reading->base)
        stele_verify__found(v, STELE_FINDING_DAMAGE, reading->path, scanned->pos,
                            "offset %lld is below the first one of the file", (long long)header->base_offset);
    else if (place == STELE_BATCH_OVERLAPS)
        stele_verify__found(v, STELE_FINDING_DAMAGE, reading->path, scanned->pos, "offset %lld comes after %lld",
                            (long long)header->base_offset, (long long)v->expected - 1);
    else if (place == STELE_BATCH_LEAVES_GAP)
        stele_verify__found(v, STELE_FINDING_DAMAGE, reading->path, scanned->pos, "offsets %lld to %lld are missing",
                            (long long)v->expected, (long long)header->base_offset - 1);
    if (reading->next_base >= 0 && last >= reading->next_base && !is_unsettled(v, reading->base))
        stele_verify__found(v, STELE_FINDING_DAMAGE, reading->path, scanned->pos,
                            "offset %lld is beyond the first one of the next file", (long long)last);
    if (header->base_offset >= v->gaps_below && header->record_count != (int64_t)header->last_offset_delta + 1)
        stele_verify__found(v, STELE_FINDING_DAMAGE, reading->path, scanned->pos,
                            "%d records for the offsets %lld to %lld", header->record_count,
                            (long long)header->base_offset, (long long)last);
    if (header->partition_leader_epoch < v->last_epoch)
        stele_verify__found(v, STELE_FINDING_DAMAGE, reading->path, scanned->pos, "leader epoch %d comes after %d",
                            header->partition_leader_epoch, v->last_epoch);
    v->last_epoch = header->partition_leader_epoch;
    v->expected = last + 1;
}

/* In a compacted log the first batch of an epoch may be gone; those that are there must lie in their epoch. */
static void check_epoch(struct stele_verifying *v, const struct reading *reading, const struct stele_scanned *scanned)
{
    const struct stele_batch_header *header = &scanned->header;
    int64_t last = stele_batch_last_offset(header), log_start = stele_max_i64(v->point[STELE_POINT_START], v->bases[0]);
    if (!v->is_compacted || v->file_epochs.count == 0 || v->is_epoch_told || header->partition_leader_epoch < 0)
        return;
    /* The file is cut where the log starts, which only a clean stop writes down at once. */
    int64_t first = v->is_clean ? log_start : v->file_epochs.entries[0].start_offset;
    if (last < first)
        return;
    first = stele_max_i64(header->base_offset, first);
    if (stele_epoch_cache_epoch_at(&v->file_epochs, first) == header->partition_leader_epoch &&
        stele_epoch_cache_epoch_at(&v->file_epochs, last) == header->partition_leader_epoch)
        return;
    v->is_epoch_told = true;
    stele_verify__found(v, first >= v->rebuilt_from ? STELE_FINDING_CRASH : STELE_FINDING_DAMAGE, reading->path,
                        scanned->pos, "leader epoch %d is not that of " STELE_LEADER_EPOCH_FILE,
                        header->partition_leader_epoch);
}

static enum stele_err note_batch(struct stele_verifying *v, const struct stele_scanned *scanned,
                                 const struct walked *walked)
{
    const struct stele_batch_header *header = &scanned->header;
    const struct stele_seen_batch *before = v->batch_count == 0 ? NULL : &v->batches[v->batch_count - 1];
    struct stele_seen_batch seen = {.pos = scanned->pos,
                                    .base_offset = header->base_offset,
                                    .last_offset = stele_batch_last_offset(header),
                                    .max_timestamp = before == NULL ? -1 : before->max_timestamp,
                                    .largest_at = before == NULL ? -1 : before->largest_at,
                                    .producer_id = header->producer_id,
                                    .is_control = (header->attributes & STELE_BATCH_CONTROL) != 0,
                                    .is_transactional = (header->attributes & STELE_BATCH_TRANSACTIONAL) != 0,
                                    .is_abort = walked->has_control && walked->control.type == STELE_CONTROL_ABORT};
    if (header->max_timestamp > seen.max_timestamp) {
        seen.max_timestamp = header->max_timestamp;
        seen.largest_at = seen.last_offset;
    }
    void *batches = v->batches;
    enum stele_err err = stele_verify__grow(v, &batches, v->batch_count, &v->batch_capacity, sizeof(seen));
    v->batches = batches;
    if (err == STELE_OK)
        v->batches[v->batch_count++] = seen;
    return err;
}

/* Only for a segment that the manifest lists as it is, and that no power loss can have changed. */
static void check_sum(struct stele_verifying *v, const struct reading *reading, const struct stele_scanned *batch)
{
    const int64_t base = reading->base;
    const struct stele_layout_segment *recorded = stele_log_layout_find(v->entry ? v->entry->layout : NULL, base);
    const struct stele_compacted_segment *swapped = stele_compaction_file_find(&v->compaction, base);
    if (batch->pos == 0)
        v->sum = (struct stele_header_sum){.bytes = 0};
    if (recorded == NULL || batch->pos != v->sum.bytes || v->has_aside || recorded->bytes != (int64_t)reading->count ||
        recorded->swap_crc != (swapped == NULL ? 0 : swapped->file_crc) ||
        (!v->was_clean && recorded->end_offset > v->entry->high_watermark))
        return;
    stele_header_sum_add(&v->sum, batch->pos, &batch->header);
    if (stele_header_sum_differs(&v->sum, &(struct stele_header_sum){recorded->sum_bytes, recorded->sum_crc}))
        stele_verify__found(v, STELE_FINDING_DAMAGE, reading->path, -1,
                            "a base offset or a leader epoch is not the one that " STELE_MANIFEST_FILE " records");
}

static enum stele_err take_batch(struct stele_verifying *v, const struct reading *reading,
                                 const struct stele_scanned *scanned)
{
    const struct stele_batch_header *header = &scanned->header;
    struct walked walked = {.has_control = false};
    v->report->batches++;
    enum stele_err err = stele_verify__snapshots(v, header->base_offset);
    if (err != STELE_OK)
        return err;
    check_order(v, reading, scanned);
    check_epoch(v, reading, scanned);
    check_sum(v, reading, scanned);
    err = walk_records(v, reading->path, scanned, &walked);
    if (err == STELE_OK && header->partition_leader_epoch > stele_epoch_cache_latest(&v->epochs))
        err = stele_epoch_cache_assign(&v->epochs, header->partition_leader_epoch, header->base_offset);
    if (err == STELE_OK)
        err = stele_verify__apply(v, scanned->pos, header, walked.has_control ? &walked.control : NULL);
    v->end = stele_max_i64(v->end, v->expected);
    return err == STELE_OK ? note_batch(v, scanned, &walked) : err;
}

static enum stele_err read_log(struct stele_verifying *v, struct reading *reading)
{
    enum stele_err err = STELE_OK;
    while (err == STELE_OK && reading->at < reading->count) {
        struct stele_scanned scanned;
        if (!is_sound(reading, reading->at, &scanned)) {
            err = settle_bad(v, reading);
            continue;
        }
        err = take_batch(v, reading, &scanned);
        reading->at += (size_t)scanned.bytes;
        v->sound_bytes = (int64_t)reading->at;
        if (v->options->went_on != NULL)
            v->options->went_on(v->options->arg, reading->path, v->report);
    }
    return err;
}

const struct stele_seen_batch *stele_verify__batch_ending(const struct stele_verifying *v, int64_t last_offset)
{
    int64_t low = 0, high = v->batch_count;
    while (low < high) {
        int64_t middle = low + (high - low) / 2;
        if (v->batches[middle].last_offset < last_offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < v->batch_count && v->batches[low].last_offset == last_offset ? &v->batches[low] : NULL;
}

/* Entries before the zeros of preallocation; the zeros are a leftover of a crash. */
static size_t index_entries(struct stele_verifying *v, const char *path, const uint8_t *bytes, size_t count,
                            size_t entry)
{
    size_t used = count / entry * entry;
    while (used >= entry && is_zero(bytes + used - entry, entry))
        used -= entry;
    if (used < count)
        stele_verify__found(v, is_zero(bytes + used, count - used) ? STELE_FINDING_CRASH : STELE_FINDING_DAMAGE, path,
                            (int64_t)used, "%zu bytes after the last entry", count - used);
    return used / entry;
}

/* Entries of what could not be read are not to blame. */
static bool is_lost(const struct stele_verifying *v, int64_t offset)
{
    return v->lost_from >= 0 && offset >= v->lost_from && offset < v->lost_to;
}

static void note_lowest_cut(void *arg, const struct stele_history_event *event)
{
    int64_t *lowest = arg;
    if (event->kind == STELE_HISTORY_CUT)
        *lowest = stele_min_i64(*lowest, event->offset);
}

/* Of the segment of the recovery point; INT64_MAX after a clean stop. */
static int64_t first_rebuilt_base(const struct stele_verifying *v)
{
    int at = 0;
    if (v->rebuilt_from == INT64_MAX)
        return INT64_MAX;
    while (at + 1 < v->base_count && v->bases[at + 1] <= v->rebuilt_from)
        at++;
    return v->base_count > 0 ? v->bases[at] : 0;
}

/* An index file keeps the entries of truncated batches until it is written again. After a crash, recovery rebuilds
 * the indexes from the segment of the recovery point on. Returns the lowest offset that such an entry can have. */
static int64_t stale_entries_from(const struct stele_verifying *v)
{
    int64_t lowest = INT64_MAX;
    if (v->rebuilt_from == INT64_MAX || stele_history_read(v->env, v->dir, note_lowest_cut, &lowest) != STELE_OK)
        return INT64_MAX;
    return stele_max_i64(lowest, first_rebuilt_base(v));
}

static void check_offset_entries(struct stele_verifying *v, const char *path, const uint8_t *bytes, size_t entries,
                                 int64_t base)
{
    const int64_t stale_from = stale_entries_from(v);
    int64_t last = -1;
    for (size_t i = 0; i < entries; i++) {
        const uint8_t *at = bytes + i * STELE_OFFSET_ENTRY_BYTES;
        int64_t offset = base + stele_get_i32(at), pos = stele_get_i32(at + 4);
        const struct stele_seen_batch *batch = stele_verify__batch_ending(v, offset);
        v->report->index_entries++;
        /* Of a batch that a crash took it tells a place behind the others. */
        enum stele_finding_kind kind =
            pos >= v->sound_bytes ? stele_verify__kind_beyond(v, offset) : STELE_FINDING_DAMAGE;
        kind = offset >= stale_from ? STELE_FINDING_CRASH : kind;
        if ((batch == NULL && !is_lost(v, offset)) || (batch != NULL && batch->pos != pos))
            stele_verify__found(v, kind, path, (int64_t)i * STELE_OFFSET_ENTRY_BYTES,
                                "entry (offset %lld, position %lld) points at no batch that ends there",
                                (long long)offset, (long long)pos);
        if (offset <= last)
            stele_verify__found(v, STELE_FINDING_DAMAGE, path, (int64_t)i * STELE_OFFSET_ENTRY_BYTES,
                                "entries are out of order");
        last = offset;
    }
}

static void check_time_entries(struct stele_verifying *v, const char *path, const uint8_t *bytes, size_t entries,
                               int64_t base)
{
    const int64_t stale_from = stale_entries_from(v);
    int64_t last = -1, last_offset = -1;
    for (size_t i = 0; i < entries; i++) {
        const uint8_t *at = bytes + i * STELE_TIME_ENTRY_BYTES;
        int64_t timestamp = stele_get_i64(at), offset = base + stele_get_i32(at + 8);
        const struct stele_seen_batch *batch = stele_verify__batch_ending(v, offset);
        bool is_right = batch != NULL && batch->largest_at == offset && batch->max_timestamp == timestamp;
        v->report->index_entries++;
        /* Behind a batch that could not be read nobody knows the largest timestamp. */
        if (!is_right && (v->lost_from < 0 || offset < v->lost_from))
            stele_verify__found(v, offset >= stale_from ? STELE_FINDING_CRASH : stele_verify__kind_beyond(v, offset),
                                path, (int64_t)i * STELE_TIME_ENTRY_BYTES,
                                "entry (timestamp %lld, offset %lld) is not the largest timestamp up to a batch that "
                                "ends there",
                                (long long)timestamp, (long long)offset);
        if (timestamp <= last || offset <= last_offset)
            stele_verify__found(v, STELE_FINDING_DAMAGE, path, (int64_t)i * STELE_TIME_ENTRY_BYTES,
                                "entries are out of order");
        last = timestamp;
        last_offset = offset;
    }
}

/* The size of an index without what a power loss has torn: it can end inside an entry, or have unwritten sectors.
 * Recovery rebuilds those entries, from the segment of the recovery point on. A log without a manifest entry may be
 * Kafka's, whose zeros are preallocated. */
static size_t untorn_bytes(struct stele_verifying *v, int64_t base, const char *path, const uint8_t *bytes,
                           size_t count, size_t entry)
{
    enum { SECTOR_BYTES = 512 };
    size_t end = 0;
    if (v->entry == NULL || base < first_rebuilt_base(v))
        return count;
    while (end + entry <= count && !is_zero(bytes + end, entry))
        end += entry;
    if (end == count || (end + entry > count && count % SECTOR_BYTES != 0))
        return count;
    if (end % SECTOR_BYTES > 0 && end % SECTOR_BYTES < entry) /* the entry before reaches into the lost sector */
        end -= entry;
    stele_verify__found(v, STELE_FINDING_CRASH, path, (int64_t)end, "%zu bytes after the last entry", count - end);
    return end;
}

static enum stele_err check_index(struct stele_verifying *v, int64_t base, bool is_time)
{
    char path[STELE_PATH_BYTES];
    uint8_t *bytes = NULL;
    size_t count = 0;
    enum stele_err err = stele_verify__path(v, base, is_time ? ".timeindex" : ".index", path);
    if (err == STELE_OK)
        err = stele_verify__read(v, path, &bytes, &count);
    if (err != STELE_OK)
        return err == STELE_NOT_FOUND ? STELE_OK : err;
    count = untorn_bytes(v, base, path, bytes, count, is_time ? STELE_TIME_ENTRY_BYTES : STELE_OFFSET_ENTRY_BYTES);
    if (is_time)
        check_time_entries(v, path, bytes, index_entries(v, path, bytes, count, STELE_TIME_ENTRY_BYTES), base);
    else
        check_offset_entries(v, path, bytes, index_entries(v, path, bytes, count, STELE_OFFSET_ENTRY_BYTES), base);
    stele_mem_free(v->env->mem, bytes);
    return STELE_OK;
}

/* The file's name is the offset of its first batch, but where that was compacted away. */
static void join(struct stele_verifying *v, const struct reading *reading, int at)
{
    if (is_unsettled(v, reading->base))
        v->expected = v->last_epoch = -1;
    const bool has_hole = v->expected >= 0 && v->expected < reading->base && !stele_verify__is_gap(v, at);
    if (has_hole && v->point[STELE_POINT_START] >= reading->base)
        stele_verify__state_restart(v);
    else if (has_hole)
        stele_verify__found(v, STELE_FINDING_DAMAGE, reading->path, 0, "offsets %lld to %lld are missing",
                            (long long)v->expected, (long long)reading->base - 1);
    if (v->expected < reading->base)
        v->expected = reading->base;
    v->end = stele_max_i64(v->end, reading->base);
    v->batch_count = 0;
    v->abort_count = 0;
    v->lost_from = v->lost_to = -1;
    v->sound_bytes = 0;
    v->has_next = reading->next_base >= 0;
}

enum stele_err stele_verify__segment(struct stele_verifying *v, int at)
{
    char path[STELE_PATH_BYTES];
    int64_t base = v->bases[at];
    struct reading reading = {.path = path, .base = base};
    enum stele_err err = stele_verify__path(v, base, ".log", path);
    if (err == STELE_OK)
        err = stele_verify__open(v, path, &reading.window);
    if (err != STELE_OK)
        return err;
    reading.count = reading.window.file_bytes;
    reading.next_base = at + 1 < v->base_count ? v->bases[at + 1] : -1;
    join(v, &reading, at);
    stele_verify__compaction_compare(v, &reading.window, base);
    err = stele_verify__snapshots(v, base);
    if (err == STELE_OK)
        err = read_log(v, &reading);
    stele_file_window_close(&reading.window);
    if (is_unsettled(v, base))
        return err; /* its indexes may be those of the file that it replaces, and recovery rebuilds them */
    if (err == STELE_OK)
        err = check_index(v, base, false);
    if (err == STELE_OK)
        err = check_index(v, base, true);
    return err == STELE_OK ? stele_verify__txn_index(v, base) : err;
}

enum stele_err stele_verify__batches(struct stele_verifying *v, const char *path, int64_t epoch)
{
    struct reading reading = {.path = path, .next_base = -1};
    int64_t next = 0;
    enum stele_err err = stele_verify__open(v, path, &reading.window);
    if (err != STELE_OK)
        return err;
    reading.count = reading.window.file_bytes;
    while (err == STELE_OK && reading.at < reading.count) {
        struct stele_scanned scanned;
        struct walked walked = {.has_control = false};
        if (!is_sound(&reading, reading.at, &scanned)) {
            err = reading.window.err;
            if (err == STELE_OK)
                stele_verify__found(v, STELE_FINDING_DAMAGE, path, scanned.pos, "the batch has a CRC mismatch");
            break;
        }
        v->report->batches++;
        if (scanned.header.base_offset != next || scanned.header.partition_leader_epoch != epoch)
            stele_verify__found(v, STELE_FINDING_DAMAGE, path, scanned.pos,
                                "offset %lld of epoch %d where %lld of epoch %lld was expected",
                                (long long)scanned.header.base_offset, scanned.header.partition_leader_epoch,
                                (long long)next, (long long)epoch);
        next = stele_batch_last_offset(&scanned.header) + 1;
        err = walk_records(v, path, &scanned, &walked);
        reading.at += (size_t)scanned.bytes;
    }
    stele_file_window_close(&reading.window);
    return err;
}
