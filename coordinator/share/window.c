#include "coordinator/share/window.h"

#include "base/check.h"
#include "base/cursor.h"
#include "base/guard.h"

#include <string.h>

enum { FORMAT_FIRST, FORMAT_WITH_LOSSES, FORMAT_WIDE };
enum { COUNT_BITS = 5, HEAD_BYTES_MAX = 1 + 4 + 4 * 10 };
enum { CELL_BYTES_MAX = 2 + 6 }; /* its own run, and that of the finished offsets after it */
enum { FINISHED_BYTE = STELE_SHARE_FINISHED << COUNT_BITS };
enum {
    GUARD_FINISHED_RECORDS_LEAVE_ROOM = 2950,
    GUARD_WIDE_WINDOW_NEEDS_LEVEL = 2951,
    GUARD_STORED_CELLS_ARE_LIMITED = 2952,
    GUARD_RESTORE_ENDS_WIDE_WINDOW = 2953
};

static int64_t span_of(const struct stele_share_window *window)
{
    return window->end_offset - window->start_offset;
}

static int64_t span_max(const struct stele_share_window *window)
{
    if (!STELE_GUARD(GUARD_FINISHED_RECORDS_LEAVE_ROOM))
        return window->rules.locks_max;
    return window->rules.may_be_wide || !STELE_GUARD(GUARD_WIDE_WINDOW_NEEDS_LEVEL) ? STELE_SHARE_WIDE_SPAN
                                                                                    : STELE_SHARE_NARROW_SPAN;
}

/** The index of the first cell at or after the offset; `cell_count`: there is none. */
static int32_t index_of(const struct stele_share_window *window, int64_t offset)
{
    int32_t low = 0, high = window->cell_count;
    while (low < high) {
        const int32_t middle = low + (high - low) / 2;
        if (window->cells[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/** The index `cell_count` gives the offset that the next cell would have. */
static int64_t offset_at(const struct stele_share_window *window, int32_t index)
{
    return index < window->cell_count ? window->cells[index].offset : window->end_offset;
}

const struct stele_share_cell *stele_share_window_cell(const struct stele_share_window *window, int64_t offset)
{
    const int32_t i = index_of(window, offset);
    return i < window->cell_count && window->cells[i].offset == offset ? &window->cells[i] : NULL;
}

const struct stele_share_cell *stele_share_window_first(const struct stele_share_window *window,
                                                        enum stele_share_state state)
{
    for (int32_t i = 0; window->counts[state] > 0 && i < window->cell_count; i++)
        if (window->cells[i].state == state)
            return &window->cells[i];
    return NULL;
}

static void set_state(struct stele_share_window *window, struct stele_share_cell *cell, enum stele_share_state state)
{
    STELE_ASSERT(cell->state != STELE_SHARE_FINISHED); /* invariant 3 */
    window->counts[cell->state]--;
    window->counts[state]++;
    cell->state = (uint8_t)state;
}

static bool resize(struct stele_share_window *window, int32_t capacity)
{
    STELE_ASSERT(capacity >= window->cell_count);
    struct stele_share_cell *cells = stele_mem_raw(window->mem, STELE_MEM_SHARES, (size_t)capacity * sizeof *cells);
    if (cells == NULL)
        return false;
    if (window->cell_count > 0)
        memcpy(cells, window->cells, (size_t)window->cell_count * sizeof *cells);
    stele_mem_free(window->mem, window->cells);
    window->cells = cells;
    window->capacity = capacity;
    return true;
}

/* A quarter of the budget is left for new sessions, since a small window is only slower. */
static bool may_grow(const struct stele_share_window *window)
{
    const int64_t spare_bytes = STELE_GUARD(1406) ? stele_budget_limit(window->mem, STELE_BUDGET_SHARES) / 4 : 0;
    return stele_budget_has_room(window->mem, STELE_BUDGET_SHARES,
                                 window->capacity * (int64_t)sizeof(struct stele_share_cell) + spare_bytes);
}

void stele_share_window_shrink(struct stele_share_window *window)
{
    int32_t capacity = window->capacity;
    if (capacity > 0 && window->cell_count == 0 && !may_grow(window) && STELE_GUARD(1860)) {
        stele_mem_free(window->mem, window->cells);
        window->cells = NULL;
        window->capacity = 0;
        return;
    }
    while (capacity > STELE_SHARE_FIRST_CAPACITY && window->cell_count <= capacity / 4)
        capacity /= 2;
    if (capacity < window->capacity && STELE_GUARD(1405))
        (void)resize(window, capacity);
}

static bool has_room(const struct stele_share_window *window)
{
    return window->cell_count < window->rules.locks_max && span_of(window) < span_max(window) &&
           (window->cell_count < window->capacity || window->capacity == 0 || may_grow(window));
}

/** Adds an available offset at the end. NULL: no memory. */
static struct stele_share_cell *append(struct stele_share_window *window)
{
    STELE_ASSERT(window->cell_count < STELE_SHARE_LOCKS_MAX); /* invariant 5 */
    if (window->cell_count == window->capacity &&
        !resize(window, window->capacity == 0 ? STELE_SHARE_FIRST_CAPACITY : 2 * window->capacity))
        return NULL;
    struct stele_share_cell *cell = &window->cells[window->cell_count++];
    *cell = (struct stele_share_cell){.offset = window->end_offset++, .state = STELE_SHARE_AVAILABLE};
    window->counts[STELE_SHARE_AVAILABLE]++;
    return cell;
}

/** Removes the finished cells, which moves the others. */
static void advance(struct stele_share_window *window)
{
    if (window->counts[STELE_SHARE_FINISHED] > 0) {
        int32_t kept = 0;
        for (int32_t i = 0; i < window->cell_count; i++)
            if (window->cells[i].state != STELE_SHARE_FINISHED)
                window->cells[kept++] = window->cells[i];
        window->cell_count = kept;
        window->counts[STELE_SHARE_FINISHED] = 0;
    }
    window->start_offset = offset_at(window, 0);
    if (window->counts[STELE_SHARE_ACQUIRED] + window->counts[STELE_SHARE_PAUSED] == 0)
        window->deadline_ms = INT64_MAX;
}

static void finish(struct stele_share_window *window, struct stele_share_cell *cell)
{
    set_state(window, cell, STELE_SHARE_FINISHED);
    window->events.has_changed = true;
}

static void give_up(struct stele_share_window *window, struct stele_share_cell *cell, enum stele_share_state why)
{
    STELE_ASSERT(cell->state == STELE_SHARE_ACQUIRED); /* invariant 4 */
    window->failed_records++;
    window->events.failures++;
    window->events.has_lost |= !window->rules.has_dead_letters;
    window->events.has_changed = true;
    if (window->rules.has_dead_letters && STELE_GUARD(1100))
        set_state(window, cell, why);
    else
        finish(window, cell);
}

static void release(struct stele_share_window *window, struct stele_share_cell *cell)
{
    STELE_ASSERT(cell->state == STELE_SHARE_ACQUIRED);
    window->events.has_changed = true;
    if (cell->delivery_count >= window->rules.delivery_limit && STELE_GUARD(1101))
        give_up(window, cell, STELE_SHARE_EXHAUSTED);
    else
        set_state(window, cell, STELE_SHARE_AVAILABLE);
}

/* Acquiring. */

int64_t stele_share_window_next(const struct stele_share_window *window)
{
    const struct stele_share_cell *cell = stele_share_window_first(window, STELE_SHARE_AVAILABLE);
    return cell != NULL ? cell->offset : has_room(window) ? window->end_offset : -1;
}

int64_t stele_share_window_next_open(const struct stele_share_window *window, int64_t offset, int64_t end)
{
    int32_t i = index_of(window, offset);
    while (i < window->cell_count && window->cells[i].offset < end && window->cells[i].state != STELE_SHARE_AVAILABLE)
        i++;
    return stele_max_i64(offset, offset_at(window, i));
}

/** Whether the take may include a record with `count` deliveries. `run` offsets of its batch are left. */
static bool admits(const struct stele_share_window *window, struct stele_share_take *take, int32_t count, int64_t run)
{
    const int32_t limit = window->rules.delivery_limit, threshold = limit > 4 ? (limit + 1) / 2 : 2;
    if (take->throttled_count > 0)
        return count == take->throttled_count;
    if (count < threshold)
        return true;
    if (take->range_count > 0)
        return false;
    const int64_t share = stele_min_i64(take->records_left, run) >> (count - threshold + 1);
    take->records_left = count >= limit - 1 || share == 0 ? 1 : (int32_t)share;
    take->throttled_count = count;
    take->is_record_limit = true;
    return true;
}

/** False: there is no room for another range. */
static bool list(struct stele_share_take *take, int64_t offset, int32_t delivery_count)
{
    struct stele_acquired_records *last = take->range_count > 0 ? &take->ranges[take->range_count - 1] : NULL;
    if (take->range_count > 0 && last->last_offset == offset - 1 && last->delivery_count == delivery_count)
        last->last_offset = offset;
    else if (take->range_count < take->range_capacity)
        take->ranges[take->range_count++] = (struct stele_acquired_records){offset, offset, delivery_count};
    else
        return false;
    return true;
}

int32_t stele_share_window_acquire(struct stele_share_window *window, struct stele_share_take *take, int64_t first,
                                   int64_t last, int32_t leader_epoch)
{
    STELE_ASSERT(first <= window->end_offset && take->range_count <= take->range_capacity);
    int32_t acquired = 0;
    take->is_over |= take->records_left <= 0;
    for (int32_t i = index_of(window, first); !take->is_over && offset_at(window, i) <= last; i++) {
        const int64_t offset = offset_at(window, i);
        struct stele_share_cell *cell = i < window->cell_count ? &window->cells[i] : NULL;
        if (cell == NULL && (cell = has_room(window) ? append(window) : NULL) != NULL)
            window->last_epoch = leader_epoch;
        if (cell != NULL && cell->state != STELE_SHARE_AVAILABLE &&
            (cell->state != STELE_SHARE_ACQUIRED || STELE_GUARD(1102)))
            continue;
        const int32_t count = cell != NULL ? cell->delivery_count : 0;
        const int32_t next_count = count < STELE_SHARE_DELIVERIES_MAX ? count + 1 : count;
        if (cell == NULL || !admits(window, take, count, last - offset + 1) || !list(take, offset, next_count)) {
            take->is_over = true;
            break;
        }
        set_state(window, cell, STELE_SHARE_ACQUIRED);
        cell->delivery_count = (uint8_t)next_count;
        cell->holder = take->holder;
        cell->deadline_ms = take->deadline_ms;
        window->events.retries += count > 0;
        acquired++;
        take->is_over = --take->records_left <= 0 && take->is_record_limit;
    }
    if (acquired > 0)
        window->deadline_ms = stele_min_i64(window->deadline_ms, take->deadline_ms);
    window->events.deliveries += acquired;
    take->is_over |= take->records_left <= 0;
    return acquired;
}

void stele_share_window_relock(struct stele_share_window *window, const struct stele_acquired_records *ranges,
                               size_t count, int64_t deadline_ms)
{
    for (size_t i = 0; i < count; i++) {
        const int64_t end = stele_min_i64(ranges[i].last_offset + 1, window->end_offset);
        for (int32_t k = index_of(window, ranges[i].first_offset); offset_at(window, k) < end; k++) {
            window->cells[k].deadline_ms = deadline_ms;
            window->deadline_ms = stele_min_i64(window->deadline_ms, deadline_ms);
        }
    }
}

void stele_share_window_skip(struct stele_share_window *window, int64_t first, int64_t end, int32_t leader_epoch)
{
    STELE_ASSERT(first <= window->end_offset);
    const int64_t inside_end = stele_min_i64(end, window->end_offset);
    for (int32_t i = index_of(window, first); offset_at(window, i) < inside_end; i++) {
        struct stele_share_cell *cell = &window->cells[i];
        if (cell->state == STELE_SHARE_AVAILABLE || cell->state == STELE_SHARE_PAUSED)
            finish(window, cell);
    }
    advance(window);
    const int64_t reach = window->cell_count > 0 ? stele_min_i64(end, window->start_offset + span_max(window)) : end;
    if (reach <= window->end_offset)
        return;
    window->end_offset = reach;
    window->start_offset = offset_at(window, 0);
    window->last_epoch = reach == end ? leader_epoch : -1;
    window->events.has_changed = true;
}

void stele_share_window_skip_deleted(struct stele_share_window *window, int64_t log_start_offset)
{
    const int64_t finished_before = window->end_offset - window->cell_count;
    stele_share_window_skip(window, window->start_offset, log_start_offset, -1);
    const int64_t count = window->end_offset - window->cell_count - finished_before;
    if (count == 0 || !STELE_GUARD(1861))
        return;
    window->deleted_records =
        stele_min_i64(window->deleted_records + stele_min_i64(count, INT64_MAX / 2), INT64_MAX / 2);
    window->events.has_lost = true;
}

void stele_share_window_truncate(struct stele_share_window *window, int64_t offset)
{
    if (offset >= window->end_offset)
        return;
    for (const int32_t kept = index_of(window, offset); window->cell_count > kept;)
        window->counts[window->cells[--window->cell_count].state]--;
    window->end_offset = offset;
    window->events.has_changed = true;
    advance(window);
}

/* Acknowledging. */

static const char *check_form(const struct stele_share_ack *acks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct stele_share_ack *ack = &acks[i];
        if (ack->first_offset < 0 || ack->first_offset > ack->last_offset)
            return "an acknowledgement's first offset is negative or above its last";
        if (i > 0 && ack->first_offset <= acks[i - 1].last_offset)
            return "the acknowledgements of a partition overlap or do not ascend";
        if (ack->types_bytes == 0 ||
            (ack->types_bytes > 1 && ack->types_bytes - 1 != (uint64_t)(ack->last_offset - ack->first_offset)))
            return "an acknowledgement needs one type, or one for each of its offsets";
        for (size_t k = 0; k < ack->types_bytes; k++)
            if (ack->types[k] > STELE_SHARE_RENEW)
                return "an acknowledgement has an unknown type";
    }
    return NULL;
}

static const char *check_held(const struct stele_share_window *window, uint32_t holder,
                              const struct stele_share_ack *ack)
{
    if (ack->first_offset < window->start_offset || ack->last_offset >= window->end_offset)
        return "the member does not hold the record: it is finished, or was not delivered";
    int32_t i = index_of(window, ack->first_offset);
    for (int64_t offset = ack->first_offset; offset <= ack->last_offset; offset++, i++) {
        if (offset_at(window, i) != offset || window->cells[i].state != STELE_SHARE_ACQUIRED ||
            (window->cells[i].holder != holder && STELE_GUARD(1103)))
            return "the member does not hold the record; if its lock has expired, renew it sooner or raise "
                   "share.record.lock.duration.ms";
    }
    if (!window->rules.may_renew && memchr(ack->types, STELE_SHARE_RENEW, ack->types_bytes) != NULL)
        return "the group does not allow renewing a lock; set share.renew.acknowledge.enable";
    return NULL;
}

static void set_deadline(struct stele_share_window *window, struct stele_share_cell *cell, int64_t deadline_ms)
{
    cell->deadline_ms = deadline_ms;
    window->deadline_ms = stele_min_i64(window->deadline_ms, deadline_ms);
}

static void apply(struct stele_share_window *window, struct stele_share_cell *cell, uint8_t type, int64_t now_ms,
                  int32_t lock_ms, int32_t pause_ms)
{
    STELE_ASSERT(cell->state == STELE_SHARE_ACQUIRED && type <= STELE_SHARE_RENEW);
    if (type == STELE_SHARE_RENEW) {
        set_deadline(window, cell, now_ms + lock_ms);
    } else if (type == STELE_SHARE_RELEASE) {
        release(window, cell);
        if (cell->state == STELE_SHARE_AVAILABLE && pause_ms > 0 && STELE_GUARD(1862)) {
            set_state(window, cell, STELE_SHARE_PAUSED);
            set_deadline(window, cell, now_ms + pause_ms);
        }
    } else if (type == STELE_SHARE_REJECT) {
        give_up(window, cell, STELE_SHARE_REJECTED);
    } else {
        window->events.accepts += type == STELE_SHARE_ACCEPT;
        finish(window, cell);
    }
}

enum stele_err stele_share_window_acknowledge(struct stele_share_window *window, uint32_t holder,
                                              const struct stele_share_ack *acks, size_t count, int64_t now_ms,
                                              int32_t lock_ms, const char **out_message)
{
    if ((*out_message = check_form(acks, count)) != NULL)
        return STELE_INVALID_REQUEST;
    for (size_t i = 0; i < count; i++)
        if ((*out_message = check_held(window, holder, &acks[i])) != NULL)
            return STELE_INVALID_RECORD_STATE;
    for (const struct stele_share_ack *ack = acks; count > 0 && ack < acks + count; ack++) {
        const int32_t first = index_of(window, ack->first_offset);
        for (int64_t i = 0; i <= ack->last_offset - ack->first_offset; i++)
            apply(window, &window->cells[first + i], ack->types[ack->types_bytes > 1 ? i : 0], now_ms, lock_ms,
                  ack->pause_ms);
    }
    advance(window);
    *out_message = "";
    return STELE_OK;
}

static bool is_held_by(const struct stele_share_cell *cell, uint32_t holder)
{
    return cell->state == STELE_SHARE_ACQUIRED && cell->holder == holder;
}

bool stele_share_window_holds(const struct stele_share_window *window, uint32_t holder)
{
    for (int32_t i = 0; i < window->cell_count; i++)
        if (is_held_by(&window->cells[i], holder))
            return true;
    return false;
}

void stele_share_window_release(struct stele_share_window *window, uint32_t holder)
{
    for (int32_t i = 0; i < window->cell_count; i++)
        if (is_held_by(&window->cells[i], holder))
            release(window, &window->cells[i]);
    advance(window);
}

void stele_share_window_take_back(struct stele_share_window *window, uint32_t holder)
{
    for (int32_t i = 0; i < window->cell_count; i++) {
        struct stele_share_cell *cell = &window->cells[i];
        if (!is_held_by(cell, holder))
            continue;
        STELE_ASSERT(cell->delivery_count > 0);
        cell->delivery_count--;
        set_state(window, cell, STELE_SHARE_AVAILABLE);
    }
    advance(window);
}

void stele_share_window_expire(struct stele_share_window *window, int64_t now_ms)
{
    if (now_ms < window->deadline_ms)
        return;
    window->deadline_ms = INT64_MAX;
    for (int32_t i = 0; i < window->cell_count; i++) {
        struct stele_share_cell *cell = &window->cells[i];
        if (cell->state != STELE_SHARE_ACQUIRED && cell->state != STELE_SHARE_PAUSED)
            continue;
        if (cell->deadline_ms > now_ms) {
            window->deadline_ms = stele_min_i64(window->deadline_ms, cell->deadline_ms);
        } else if (cell->state == STELE_SHARE_PAUSED) {
            set_state(window, cell, STELE_SHARE_AVAILABLE);
        } else {
            window->events.timeouts++;
            release(window, cell);
        }
    }
    advance(window);
}

void stele_share_window_archive(struct stele_share_window *window, int64_t offset, bool has_letter)
{
    if (!stele_share_is_archiving(stele_share_window_cell(window, offset)))
        return;
    window->dead_letters += has_letter;
    window->events.has_lost |= !has_letter;
    finish(window, &window->cells[index_of(window, offset)]);
    advance(window);
}

/* The stored form. */

static uint8_t stored_byte(const struct stele_share_cell *cell)
{
    if (cell->state == STELE_SHARE_ACQUIRED)
        return STELE_GUARD(1104) ? (uint8_t)(cell->delivery_count - 1) : FINISHED_BYTE;
    if (cell->state == STELE_SHARE_PAUSED)
        return cell->delivery_count;
    return (uint8_t)(cell->state << COUNT_BITS | cell->delivery_count);
}

size_t stele_share_window_bytes_max(const struct stele_share_window *window)
{
    return HEAD_BYTES_MAX + CELL_BYTES_MAX * (size_t)window->cell_count;
}

/** Writes nothing for a length of 0. */
static void write_run(struct stele_writer *writer, int64_t length, uint8_t byte)
{
    if (length == 0)
        return;
    stele_write_varint(writer, (int32_t)length);
    stele_write_i8(writer, (int8_t)byte);
}

size_t stele_share_window_store(const struct stele_share_window *window, uint8_t *out_bytes)
{
    struct stele_writer writer = stele_writer_of(out_bytes, stele_share_window_bytes_max(window));
    const bool has_losses = (window->rules.stores_losses || !STELE_GUARD(1863)) &&
                            (window->deleted_records > 0 || window->lost_time_ms > 0);
    const bool is_wide = span_of(window) > STELE_SHARE_NARROW_SPAN;
    stele_write_i8(&writer, (int8_t)(is_wide ? FORMAT_WIDE : has_losses ? FORMAT_WITH_LOSSES : FORMAT_FIRST));
    stele_write_i32(&writer, window->last_epoch);
    stele_write_varlong(&writer, window->failed_records);
    stele_write_varlong(&writer, window->dead_letters);
    if (is_wide || has_losses) {
        stele_write_varlong(&writer, window->deleted_records);
        stele_write_varlong(&writer, window->lost_time_ms);
    }
    const struct stele_share_cell *cells = window->cells;
    for (int32_t first = 0, end; first < window->cell_count; first = end) {
        const uint8_t byte = stored_byte(&cells[first]);
        for (end = first + 1; end < window->cell_count && cells[end].offset == cells[end - 1].offset + 1 &&
                              stored_byte(&cells[end]) == byte;)
            end++;
        write_run(&writer, end - first, byte);
        write_run(&writer, offset_at(window, end) - cells[end - 1].offset - 1, FINISHED_BYTE);
    }
    STELE_ASSERT(!writer.failed);
    return stele_writer_pos(&writer);
}

/** Reads up to the runs. Returns the last epoch. */
static int32_t read_head(struct stele_reader *reader, struct stele_share_progress *progress)
{
    if (stele_reader_left(reader) == 0)
        return -1;
    const uint8_t format = stele_read_u8(reader);
    const int32_t last_epoch = stele_read_i32(reader);
    progress->failed_records = stele_read_varlong(reader);
    progress->dead_letters = stele_read_varlong(reader);
    if (format >= FORMAT_WITH_LOSSES) {
        progress->deleted_records = stele_read_varlong(reader);
        progress->lost_time_ms = stele_read_varlong(reader);
    }
    const int64_t bits =
        progress->failed_records | progress->dead_letters | progress->deleted_records | progress->lost_time_ms;
    reader->failed |= format > FORMAT_WIDE || (uint64_t)bits > INT64_MAX / 2;
    return last_epoch;
}

/** Returns its length; 0: there is none, or the reader has failed. */
static int32_t read_run(struct stele_reader *reader, uint8_t format, struct stele_share_cell *out_cell)
{
    if (reader->failed || stele_reader_left(reader) == 0)
        return 0;
    const int32_t length = stele_read_varint(reader);
    if (length == 0 && format == FORMAT_WIDE)
        return 0;
    const uint8_t byte = stele_read_u8(reader);
    *out_cell =
        (struct stele_share_cell){.state = byte >> COUNT_BITS, .delivery_count = byte & STELE_SHARE_DELIVERIES_MAX};
    reader->failed |= length <= 0 || out_cell->state >= STELE_SHARE_ACQUIRED;
    return reader->failed ? 0 : length;
}

static void count_run(struct stele_share_progress *progress, const struct stele_share_cell *cell, int32_t length)
{
    if (progress->end_offset == progress->start_offset)
        progress->start_delivery_count = cell->delivery_count;
    progress->end_offset += length;
    if (cell->state == STELE_SHARE_FINISHED)
        progress->finished_records += length;
    else if (cell->state == STELE_SHARE_ACQUIRED)
        progress->acquired_records += length;
    else if (stele_share_is_archiving(cell))
        progress->archiving_records += length;
    else if (cell->delivery_count > 0)
        progress->retry_records += length;
}

static struct stele_share_progress empty_progress(int64_t start_offset)
{
    return (struct stele_share_progress){
        .start_offset = start_offset, .end_offset = start_offset, .start_holder = "", .message = ""};
}

bool stele_share_stored_progress(int64_t start_offset, const uint8_t *bytes, size_t count,
                                 struct stele_share_progress *out_progress)
{
    *out_progress = empty_progress(start_offset);
    if (start_offset < 0 || start_offset > INT64_MAX / 2)
        return false;
    if (count == 0)
        return true;
    struct stele_reader reader = stele_reader_of(bytes, count);
    struct stele_share_cell cell;
    (void)read_head(&reader, out_progress);
    const int64_t end_max = start_offset + (bytes[0] == FORMAT_WIDE ? STELE_SHARE_WIDE_SPAN : STELE_SHARE_NARROW_SPAN);
    for (int32_t length; (length = read_run(&reader, bytes[0], &cell)) > 0;) {
        if (out_progress->end_offset + length > end_max)
            return false;
        count_run(out_progress, &cell, length);
    }
    const int64_t cell_count = out_progress->end_offset - start_offset - out_progress->finished_records;
    return !reader.failed && count <= HEAD_BYTES_MAX + CELL_BYTES_MAX * STELE_SHARE_LOCKS_MAX &&
           (cell_count <= STELE_SHARE_LOCKS_MAX || !STELE_GUARD(GUARD_STORED_CELLS_ARE_LIMITED));
}

/** Shortens the run at `pos` of a wide window, and makes it the last. As available offsets, the rest might not fit. */
static void end_runs(uint8_t *bytes, size_t count, size_t pos, int64_t length, uint8_t byte)
{
    struct stele_writer writer = stele_writer_of(bytes + pos, count - pos);
    memset(bytes + pos, 0, count - pos);
    write_run(&writer, length, byte);
    STELE_ASSERT(!writer.failed);
    stele_put_i32(bytes + 1, -1); /* the last epoch */
}

bool stele_share_stored_reopen(uint8_t *bytes, size_t count, int64_t kept)
{
    struct stele_share_progress progress = empty_progress(0);
    struct stele_reader reader = stele_reader_of(bytes, count);
    struct stele_share_cell cell;
    bool has_changed = false;
    (void)read_head(&reader, &progress);
    size_t pos = count - stele_reader_left(&reader);
    for (int32_t length; count > 0 && (length = read_run(&reader, bytes[0], &cell)) > 0;) {
        if (bytes[0] == FORMAT_WIDE && length > kept && STELE_GUARD(GUARD_RESTORE_ENDS_WIDE_WINDOW)) {
            end_runs(bytes, count, pos, stele_max_i64(kept, 0), stored_byte(&cell));
            return true;
        }
        pos = count - stele_reader_left(&reader);
        uint8_t *byte = bytes + pos - 1;
        kept -= length;
        if (kept < 0 && *byte != 0) {
            *byte = 0;
            has_changed = true;
        }
    }
    return has_changed;
}

struct stele_share_progress stele_share_window_progress(const struct stele_share_window *window)
{
    struct stele_share_progress progress = empty_progress(window->start_offset);
    for (int32_t i = 0; i < window->cell_count; i++)
        count_run(&progress, &window->cells[i], 1);
    progress.end_offset = window->end_offset;
    progress.finished_records = (int32_t)(span_of(window) - window->cell_count);
    progress.failed_records = window->failed_records;
    progress.dead_letters = window->dead_letters;
    progress.deleted_records = window->deleted_records;
    progress.lost_time_ms = window->lost_time_ms;
    progress.is_full = !has_room(window);
    return progress;
}

void stele_share_window_clear(struct stele_share_window *window)
{
    stele_mem_free(window->mem, window->cells);
    *window = (struct stele_share_window){
        .mem = window->mem, .rules = window->rules, .last_epoch = -1, .deadline_ms = INT64_MAX};
}

/** False: no memory. */
static bool append_run(struct stele_share_window *window, const struct stele_share_cell *run, int32_t length)
{
    if (run->state == STELE_SHARE_FINISHED) {
        window->end_offset += length;
        return true;
    }
    for (int32_t i = 0; i < length; i++) {
        struct stele_share_cell *cell = append(window);
        if (cell == NULL)
            return false;
        set_state(window, cell, (enum stele_share_state)run->state);
        cell->delivery_count = run->delivery_count;
    }
    return true;
}

enum stele_err stele_share_window_load(struct stele_share_window *window, int64_t start_offset, const uint8_t *bytes,
                                       size_t count)
{
    struct stele_share_progress progress;
    stele_share_window_clear(window);
    if (!stele_share_stored_progress(start_offset, bytes, count, &progress))
        return STELE_CORRUPT;
    window->start_offset = window->end_offset = start_offset;
    if (count == 0)
        return STELE_OK;
    struct stele_reader reader = stele_reader_of(bytes, count);
    struct stele_share_cell run;
    window->last_epoch = read_head(&reader, &progress);
    window->failed_records = progress.failed_records;
    window->dead_letters = progress.dead_letters;
    window->deleted_records = progress.deleted_records;
    window->lost_time_ms = progress.lost_time_ms;
    for (int32_t length; (length = read_run(&reader, bytes[0], &run)) > 0;) {
        if (!append_run(window, &run, length)) {
            stele_share_window_clear(window);
            return STELE_NO_MEMORY;
        }
    }
    STELE_ASSERT(!reader.failed && window->end_offset == progress.end_offset);
    advance(window);
    return STELE_OK;
}

void stele_share_window_check(const struct stele_share_window *window)
{
    int32_t counts[STELE_SHARE_STATES] = {0};
    STELE_ASSERT(window->cell_count >= 0 && window->cell_count <= window->capacity);
    STELE_ASSERT(window->cell_count <= STELE_SHARE_LOCKS_MAX && window->rules.locks_max <= STELE_SHARE_LOCKS_MAX);
    STELE_ASSERT(window->start_offset == offset_at(window, 0) && span_of(window) <= STELE_SHARE_WIDE_SPAN);
    for (int32_t i = 0; i < window->cell_count; i++) {
        const struct stele_share_cell *cell = &window->cells[i];
        STELE_ASSERT(cell->state < STELE_SHARE_STATES && cell->delivery_count <= STELE_SHARE_DELIVERIES_MAX);
        STELE_ASSERT(cell->state != STELE_SHARE_FINISHED && cell->offset < offset_at(window, i + 1));
        counts[cell->state]++;
        STELE_ASSERT((cell->state != STELE_SHARE_ACQUIRED && cell->state != STELE_SHARE_PAUSED) ||
                     (cell->delivery_count > 0 && cell->deadline_ms >= window->deadline_ms));
    }
    STELE_ASSERT(memcmp(counts, window->counts, sizeof counts) == 0);
}
