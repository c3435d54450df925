/* A pass walks both logs in offset order. For a compacted partition it then settles what the ledger still holds: it
 * looks for replacements beyond the compared offsets, and for values that outlived their tombstones.
 *
 * Inside this file, STELE_END means that a difference was found. */
#include "client/mirror/mirror_compare.h"

#include "base/guard.h"
#include "base/plural.h"

#include <stdio.h>
#include <string.h>

enum {
    UNPACKED_BYTES_MAX = 1 << 30,
    SLICES_MAX = 4096,
    SLICES_FACTOR = 4,
    ATTEMPTS_MAX = 3,
    PROMOTION_EPOCHS = 32768 /* half of the least by which a promotion raises the leader epoch */
};

struct cursor {
    unsigned side;
    struct stele_batch_range range;
    size_t at;            /* in the range, after the current batch */
    int64_t next;         /* the offset after the batches that were taken from it */
    int64_t read_at;      /* of the last read */
    const uint8_t *batch; /* NULL: none now */
    size_t bytes;
    struct stele_batch_header header;
};

struct pass {
    const struct stele_compared_logs *logs;
    struct stele_comparison *result;
    struct stele_ledger ledger;
    struct cursor source, copy;
    int64_t from, until;
    bool may_be_race; /* a cleaner that ran during the pass could have caused the difference */
};

static const char *name_of(unsigned side)
{
    return side == STELE_SIDE_SOURCE ? "source" : "copy";
}

static enum stele_err differ_at(struct pass *pass, int64_t offset)
{
    pass->result->likeness = STELE_LOGS_DIFFER;
    pass->result->offset = offset;
    return STELE_END;
}

/* Notes a difference, with a printf format that describes it. */
#define DIFFER(pass, offset, ...)                                                                                      \
    ((void)snprintf((pass)->result->text, sizeof((pass)->result->text), __VA_ARGS__), differ_at(pass, offset))

/* Batches */

static int64_t last_offset(const struct cursor *cursor)
{
    return stele_batch_last_offset(&cursor->header);
}

static enum stele_err read_range(struct pass *pass, struct cursor *cursor)
{
    cursor->at = 0;
    cursor->read_at = cursor->next;
    const enum stele_err err = pass->logs->read(pass->logs->arg, cursor->side, cursor->next, &cursor->range);
    if (err == STELE_OK)
        pass->from = stele_max_i64(pass->from, cursor->range.start_offset);
    return err;
}

/* 0: the range has no further whole batch. */
static size_t whole_batch_bytes(const struct cursor *cursor)
{
    const size_t left = cursor->range.count - cursor->at;
    const int64_t bytes = left < STELE_BATCH_PREFIX_BYTES ? 0 : stele_batch_size(cursor->range.bytes + cursor->at);
    return (size_t)bytes <= left ? (size_t)bytes : 0;
}

static enum stele_err take_batch(struct pass *pass, struct cursor *cursor, size_t bytes, int64_t until)
{
    const struct stele_batch_header *header = &cursor->header;
    const uint8_t *batch = cursor->range.bytes + cursor->at;
    const enum stele_err err = stele_batch_check(batch, bytes, &cursor->header);
    if (err != STELE_OK)
        return DIFFER(pass, cursor->next, "the %s's batch %s", name_of(cursor->side),
                      err == STELE_CORRUPT_MESSAGE ? "fails its CRC" : "has an unknown format");
    if (header->base_offset < 0 || header->last_offset_delta < 0 || header->base_offset >= INT64_MAX - INT32_MAX ||
        (cursor->next > cursor->read_at && cursor->next > pass->from && header->base_offset < cursor->next))
        return DIFFER(pass, cursor->next, "the %s's next batch has the offset %lld", name_of(cursor->side),
                      (long long)header->base_offset);
    cursor->at += bytes;
    if (header->record_count > 0 && last_offset(cursor) >= cursor->next && header->base_offset < until) {
        cursor->batch = batch;
        cursor->bytes = bytes;
    }
    cursor->next = stele_max_i64(cursor->next, last_offset(cursor) + 1);
    return STELE_OK;
}

/* Makes `batch` the first one with records between pass->from and `until`, or NULL. Set it to NULL to move on. */
static enum stele_err peek(struct pass *pass, struct cursor *cursor, int64_t until)
{
    enum stele_err err = STELE_OK;
    while (err == STELE_OK && (cursor->batch == NULL || last_offset(cursor) < pass->from)) {
        const size_t bytes = whole_batch_bytes(cursor);
        cursor->batch = NULL;
        cursor->next = stele_max_i64(cursor->next, pass->from);
        if (cursor->next >= until)
            break;
        if (bytes > 0)
            err = take_batch(pass, cursor, bytes, until);
        else if (cursor->read_at != cursor->next)
            err = read_range(pass, cursor);
        else if (cursor->at < cursor->range.count)
            err = DIFFER(pass, cursor->next, "the %s's batch is incomplete", name_of(cursor->side));
        else
            break;
    }
    return err;
}

static void seek(struct cursor *cursor, int64_t offset)
{
    cursor->batch = NULL;
    cursor->at = cursor->range.count = 0;
    cursor->next = offset;
    cursor->read_at = -1;
}

/* Records */

struct walk {
    const struct cursor *cursor; /* NULL: it has no records */
    struct stele_record_walker walker;
    struct stele_record record;
    bool has_record;
};

static enum stele_err check_walk(struct pass *pass, const struct cursor *cursor, enum stele_err err)
{
    if (err == STELE_OK || err == STELE_NO_MEMORY)
        return err;
    return DIFFER(pass, cursor->header.base_offset, "the records of the %s's batch cannot be decoded",
                  name_of(cursor->side));
}

static enum stele_err step(struct pass *pass, struct walk *walk)
{
    enum stele_err err;
    do
        err = stele_record_next(&walk->walker, &walk->record);
    while (err == STELE_OK && walk->record.offset < pass->from);
    walk->has_record = err == STELE_OK;
    return err == STELE_END ? STELE_OK : check_walk(pass, walk->cursor, err);
}

/* `walk` is all zero. Call end_walk in any case. */
static enum stele_err begin_walk(struct pass *pass, struct walk *walk, const struct cursor *cursor)
{
    const enum stele_err err =
        stele_record_walker_init(&walk->walker, pass->logs->mem, cursor->batch, cursor->bytes, UNPACKED_BYTES_MAX);
    if (err != STELE_OK)
        return check_walk(pass, cursor, err);
    walk->cursor = cursor;
    return step(pass, walk);
}

static void end_walk(struct walk *walk)
{
    if (walk->cursor != NULL)
        stele_record_walker_deinit(&walk->walker);
}

static bool is_control(const struct stele_batch_header *header)
{
    return (header->attributes & STELE_BATCH_CONTROL) != 0;
}

/* Gives the walk's record to the ledger. The arguments are those of stele_ledger_record. */
static enum stele_err account(struct pass *pass, const struct walk *walk, unsigned explained, unsigned lacking)
{
    const struct stele_batch_header *header = &walk->cursor->header;
    struct stele_control control;
    pass->result->compacted_records += lacking != 0;
    if (!is_control(header)) {
        const enum stele_err err = stele_ledger_batch(&pass->ledger, header, STELE_SIDES_BOTH & ~lacking);
        return err != STELE_OK ? err : stele_ledger_record(&pass->ledger, header, &walk->record, explained, lacking);
    }
    if (stele_control_read(&walk->record, &control) != STELE_OK ||
        (control.type != STELE_CONTROL_ABORT && control.type != STELE_CONTROL_COMMIT))
        return STELE_OK;
    const unsigned holding =
        stele_ledger_marker(&pass->ledger, header->producer_id, control.type == STELE_CONTROL_COMMIT);
    if ((holding & lacking) == 0 || !STELE_GUARD(356))
        return STELE_OK;
    pass->may_be_race = true;
    return DIFFER(pass, walk->record.offset, "the %s lacks this transaction marker, but has records of its transaction",
                  name_of(lacking));
}

static bool are_equal(const uint8_t *left, size_t left_bytes, const uint8_t *right, size_t right_bytes)
{
    if (left == NULL || right == NULL)
        return left == right;
    return left_bytes == right_bytes && memcmp(left, right, left_bytes) == 0;
}

/* NULL: nothing. */
static const char *what_differs(const struct stele_record *a, const struct stele_record *b)
{
    if (!are_equal(a->key, (size_t)a->key_bytes, b->key, (size_t)b->key_bytes))
        return "key differs";
    if (!are_equal(a->value, (size_t)a->value_bytes, b->value, (size_t)b->value_bytes))
        return "value differs";
    if (a->header_count != b->header_count || !are_equal(a->headers, a->headers_bytes, b->headers, b->headers_bytes))
        return "headers differ";
    return a->timestamp != b->timestamp ? "timestamp differs" : NULL;
}

/* Takes the first record of the two walks, or of both if they are at one offset. */
static enum stele_err compare_record(struct pass *pass, struct walk *source, struct walk *copy)
{
    const bool in_source = source->has_record && (!copy->has_record || source->record.offset <= copy->record.offset);
    const bool in_copy = copy->has_record && (!source->has_record || copy->record.offset <= source->record.offset);
    const unsigned lacking = !in_source ? STELE_SIDE_SOURCE : !in_copy ? STELE_SIDE_COPY : 0;
    const struct walk *walk = in_source ? source : copy;
    const char *difference = lacking == 0 ? what_differs(&source->record, &copy->record) : NULL;
    if (difference != NULL)
        return DIFFER(pass, walk->record.offset, "the %s's %s",
                      is_control(&walk->cursor->header) ? "transaction marker" : "record", difference);
    if (lacking != 0 && !pass->logs->is_compacted)
        return DIFFER(pass, walk->record.offset, "the %s lacks this %s, and the topic is not compacted",
                      name_of(lacking), is_control(&walk->cursor->header) ? "transaction marker" : "record");
    enum stele_err err = pass->logs->is_compacted ? account(pass, walk, STELE_SIDES_BOTH, lacking) : STELE_OK;
    if (err == STELE_OK && in_source)
        err = step(pass, source);
    return err == STELE_OK && in_copy ? step(pass, copy) : err;
}

/* One of the cursors may be NULL. */
static enum stele_err compare_records(struct pass *pass, const struct cursor *source, const struct cursor *copy)
{
    struct walk source_walk = {.cursor = NULL}, copy_walk = {.cursor = NULL};
    enum stele_err err = source != NULL ? begin_walk(pass, &source_walk, source) : STELE_OK;
    if (err == STELE_OK && copy != NULL)
        err = begin_walk(pass, &copy_walk, copy);
    while (err == STELE_OK && (source_walk.has_record || copy_walk.has_record))
        err = compare_record(pass, &source_walk, &copy_walk);
    end_walk(&source_walk);
    end_walk(&copy_walk);
    return err;
}

/* The fields that a cleaner keeps. */
static enum stele_err compare_headers(struct pass *pass)
{
    const struct stele_batch_header *a = &pass->source.header, *b = &pass->copy.header;
    const struct {
        const char *name;
        int64_t source, copy;
    } fields[] = {
        {"first offset", a->base_offset, b->base_offset},
        {"last offset", stele_batch_last_offset(a), stele_batch_last_offset(b)},
        {"leader epoch", a->partition_leader_epoch, a->partition_leader_epoch == -1 ? -1 : b->partition_leader_epoch},
        {"producer id", a->producer_id, b->producer_id},
        {"producer epoch", a->producer_epoch, b->producer_epoch},
        {"base sequence", a->base_sequence, b->base_sequence},
        {"attributes", a->attributes & ~STELE_BATCH_DELETE_HORIZON, b->attributes & ~STELE_BATCH_DELETE_HORIZON}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(fields); i++) {
        if (fields[i].source != fields[i].copy)
            return DIFFER(pass, stele_max_i64(stele_min_i64(a->base_offset, b->base_offset), pass->from),
                          "the batch's %s is %lld at the source and %lld in the copy", fields[i].name,
                          (long long)fields[i].source, (long long)fields[i].copy);
    }
    return STELE_OK;
}

static enum stele_err compare_batches(struct pass *pass)
{
    const struct cursor *source = &pass->source, *copy = &pass->copy;
    /* The copy gives a leader epoch to a batch that has none. */
    const bool lacks_epoch =
        source->header.partition_leader_epoch == -1 && source->header.base_offset == copy->header.base_offset;
    const size_t from = lacks_epoch ? STELE_BATCH_POS_MAGIC : 0;
    const bool is_equal = are_equal(source->batch + from, source->bytes - from, copy->batch + from, copy->bytes - from);
    if (is_equal && !pass->logs->is_compacted)
        return STELE_OK;
    if (is_equal && pass->ledger.used_count == 0 && !is_control(&source->header))
        return stele_ledger_batch(&pass->ledger, &source->header, STELE_SIDES_BOTH);
    enum stele_err err = compare_headers(pass);
    if (err == STELE_OK)
        err = compare_records(pass, source, copy);
    if (err == STELE_OK && !pass->logs->is_compacted)
        return DIFFER(pass, source->header.base_offset, "the batches have the same records, but not the same bytes");
    return err;
}

/* The walk over both logs */

static bool is_at_promotion(const struct pass *pass)
{
    const struct cursor *source = &pass->source, *copy = &pass->copy;
    return pass->logs->is_promoted && source->batch != NULL && copy->batch != NULL &&
           last_offset(source) >= copy->header.base_offset &&
           (int64_t)copy->header.partition_leader_epoch - source->header.partition_leader_epoch >= PROMOTION_EPOCHS;
}

static enum stele_err compare_next(struct pass *pass)
{
    struct cursor *source = &pass->source, *copy = &pass->copy;
    if (is_at_promotion(pass)) {
        pass->until = copy->header.base_offset;
        source->batch = copy->batch = NULL;
        return STELE_OK;
    }
    const bool in_source =
        source->batch != NULL && (copy->batch == NULL || source->header.base_offset <= last_offset(copy));
    const bool in_copy =
        copy->batch != NULL && (source->batch == NULL || copy->header.base_offset <= last_offset(source));
    pass->result->batch_count++;
    pass->result->shares_a_batch = pass->result->shares_a_batch || (in_source && in_copy);
    pass->result->bytes += (int64_t)(in_source ? source : copy)->bytes;
    const enum stele_err err = in_source && in_copy
                                   ? compare_batches(pass)
                                   : compare_records(pass, in_source ? source : NULL, in_copy ? copy : NULL);
    source->batch = in_source ? NULL : source->batch;
    copy->batch = in_copy ? NULL : copy->batch;
    return err;
}

static enum stele_err walk_both(struct pass *pass)
{
    for (;;) {
        const int64_t from = pass->from;
        enum stele_err err = peek(pass, &pass->source, pass->until);
        if (err == STELE_OK)
            err = peek(pass, &pass->copy, pass->until);
        if (err == STELE_OK && pass->from != from) /* retention has moved on */
            continue;
        if (err != STELE_OK || (pass->source.batch == NULL && pass->copy.batch == NULL))
            return err;
        err = compare_next(pass);
        if (err != STELE_OK)
            return err;
    }
}

/* Settling the ledger */

static enum stele_err walk_one(struct pass *pass, struct cursor *cursor, int64_t from, int64_t until,
                               enum stele_err (*visit)(struct pass *pass, const struct walk *walk))
{
    enum stele_err err;
    seek(cursor, from);
    while ((err = peek(pass, cursor, until)) == STELE_OK && cursor->batch != NULL) {
        struct walk walk = {.cursor = NULL};
        for (err = begin_walk(pass, &walk, cursor); err == STELE_OK && walk.has_record;) {
            err = visit(pass, &walk);
            err = err != STELE_OK ? err : step(pass, &walk);
        }
        end_walk(&walk);
        cursor->batch = NULL;
        if (err != STELE_OK)
            break;
    }
    return err;
}

static enum stele_err visit_newer(struct pass *pass, const struct walk *walk)
{
    return account(pass, walk, walk->cursor->side, 0);
}

static enum stele_err visit_older(struct pass *pass, const struct walk *walk)
{
    const unsigned side = walk->cursor->side;
    const int64_t offset = is_control(&walk->cursor->header) || !STELE_GUARD(357)
                               ? -1
                               : stele_ledger_tombstone_of(&pass->ledger, &walk->record, side);
    return offset < 0 ? STELE_OK
                      : DIFFER(pass, offset, "the %s lacks this tombstone, and still has its key at offset %lld",
                               name_of(side), (long long)walk->record.offset);
}

static enum stele_err settle_side(struct pass *pass, struct cursor *cursor)
{
    struct stele_ledger *ledger = &pass->ledger;
    enum stele_err err = STELE_OK;
    if (stele_ledger_first(ledger, pass->from, cursor->side, false) != NULL ||
        stele_ledger_first(ledger, pass->from, cursor->side, true) != NULL)
        err = walk_one(pass, cursor, pass->until, cursor->range.end_offset, visit_newer);
    if (err == STELE_OK && stele_ledger_first(ledger, pass->from, cursor->side, true) != NULL)
        err = walk_one(pass, cursor, pass->from, pass->until, visit_older);
    return err;
}

static enum stele_err settle(struct pass *pass)
{
    enum stele_err err = settle_side(pass, &pass->copy);
    if (err == STELE_OK)
        err = settle_side(pass, &pass->source);
    const struct stele_ledger_entry *entry = stele_ledger_first(&pass->ledger, pass->from, STELE_SIDES_BOTH, false);
    pass->may_be_race = true;
    if (entry == NULL || (err != STELE_OK && (err != STELE_END || pass->result->offset < entry->offset)))
        return err;
    return DIFFER(pass, entry->offset, "the %s lacks this record, and no later record or tombstone has its key%s",
                  name_of(entry->lacking),
                  entry->lacking == STELE_SIDE_SOURCE ? "; the copy may have missed its tombstone"
                  : pass->logs->is_promoted           ? "; its key may have been deleted since the promotion"
                                                      : "");
}

/* A pass */

/* The source aborts its open transactions when they time out, as the promotion has done. */
static enum stele_err visit_late(struct pass *pass, const struct walk *walk)
{
    struct stele_control control;
    const bool is_marker = is_control(&walk->cursor->header) && stele_control_read(&walk->record, &control) == STELE_OK;
    if (is_marker && control.type != STELE_CONTROL_COMMIT)
        return STELE_OK;
    if (is_marker)
        return DIFFER(pass, walk->record.offset, "the source commits a transaction that the promotion has aborted");
    return DIFFER(pass, walk->record.offset,
                  "the copy was promoted without the source's records from here to offset %lld; if they are new, a "
                  "producer still writes to the source",
                  (long long)pass->source.range.end_offset - 1);
}

static enum stele_err compare_ends(struct pass *pass, int64_t source_end, int64_t copy_end)
{
    const struct stele_compared_logs *logs = pass->logs;
    if (logs->is_promoted)
        return walk_one(pass, &pass->source, pass->until, logs->until, visit_late);
    if (copy_end > source_end)
        return DIFFER(pass, source_end, "the source ends here, but the copy continues to offset %lld",
                      (long long)copy_end - 1);
    if (copy_end >= logs->until)
        return STELE_OK;
    (void)DIFFER(pass, copy_end, "the copy ends here, %lld offset%s behind the source",
                 STELE_COUNTED(logs->until - copy_end));
    pass->result->likeness = STELE_COPY_IS_BEHIND;
    return STELE_END;
}

/* The copy's end is read before the source's, so that growth cannot put it ahead. */
static enum stele_err run_pass(struct pass *pass)
{
    pass->source.side = STELE_SIDE_SOURCE;
    pass->copy.side = STELE_SIDE_COPY;
    pass->from = pass->source.next = pass->copy.next = pass->logs->from;
    enum stele_err err = read_range(pass, &pass->copy);
    pass->source.next = stele_min_i64(pass->from, pass->logs->until);
    if (err == STELE_OK)
        err = read_range(pass, &pass->source);
    if (err != STELE_OK)
        return err;
    const int64_t source_end = pass->source.range.end_offset, copy_end = pass->copy.range.end_offset;
    const int64_t lowest_start = stele_min_i64(pass->source.range.start_offset, pass->copy.range.start_offset);
    pass->until = stele_min_i64(pass->logs->until, stele_min_i64(source_end, copy_end));
    err = walk_both(pass);
    if (err == STELE_OK && pass->ledger.used_count > 0)
        err = settle(pass);
    pass->result->expired_offsets = stele_max_i64(stele_min_i64(pass->from, pass->until) - lowest_start, 0);
    pass->result->expired_from = lowest_start;
    pass->result->expired_side =
        pass->copy.range.start_offset > pass->source.range.start_offset ? STELE_SIDE_COPY : STELE_SIDE_SOURCE;
    pass->result->source_end_offset = pass->source.range.end_offset;
    return err == STELE_OK ? compare_ends(pass, source_end, copy_end) : err;
}

/* Keeps the first difference of all slices. */
static enum stele_err run_slices(const struct stele_compared_logs *logs, uint32_t count, struct stele_comparison *out,
                                 bool *out_may_be_race)
{
    for (uint32_t slice = 0; slice < count; slice++) {
        struct stele_comparison result = {.likeness = STELE_LOGS_AGREE, .offset = -1};
        struct pass pass = {
            .logs = logs,
            .result = &result,
            .ledger = {.mem = logs->mem, .slots_max = logs->slots_max, .slice = slice, .slice_count = count}};
        const enum stele_err err = run_pass(&pass);
        stele_ledger_deinit(&pass.ledger);
        if (err != STELE_OK && result.likeness == STELE_LOGS_AGREE)
            return err;
        if (slice == 0 || out->likeness == STELE_LOGS_AGREE || (err != STELE_OK && result.offset < out->offset)) {
            *out = result;
            *out_may_be_race = pass.may_be_race && result.likeness == STELE_LOGS_DIFFER;
        }
    }
    return STELE_OK;
}

/* A cleaner can remove a record and then its tombstone while a pass is between the two. The next pass no longer sees
 * that record, so such a difference counts once it is found twice. */
enum stele_err stele_compare_logs(const struct stele_compared_logs *logs, struct stele_comparison *out_comparison)
{
    uint32_t slices = 1;
    for (int64_t attempt = 1, suspect = -1;;) {
        bool may_be_race = false;
        const enum stele_err err = run_slices(logs, slices, out_comparison, &may_be_race);
        if (err == STELE_TOO_LARGE && slices < SLICES_MAX) {
            slices *= SLICES_FACTOR;
            continue;
        }
        if (err != STELE_OK || !may_be_race || out_comparison->offset == suspect || attempt++ == ATTEMPTS_MAX)
            return err;
        suspect = out_comparison->offset;
    }
}
