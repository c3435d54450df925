/* Walks the batches that a consumer holds ready. */
#include "client/admin/admin_select.h"
#include "client/consumer/consumer_internal.h"

#include "base/check.h"

static enum stele_err begin_walk(const struct stele_consumer *consumer, struct stele_record_walker *walker,
                                 const uint8_t *batch, size_t bytes)
{
    const enum stele_err err =
        stele_record_walker_init(walker, consumer->client->env->mem, batch, bytes, consumer->unpacked_bytes_max);
    return err == STELE_INVALID_RECORD && consumer->too_large_text != NULL ? STELE_TOO_LARGE : err;
}

/* Turns only append ranges, so this one stays while the lock is released. */
static enum stele_err decompress(struct stele_consumer *consumer, const uint8_t *batch, size_t bytes)
{
    struct stele_client_suspension suspension;
    consumer->part.waiting_calls++;
    stele_client__suspend(consumer->client, &suspension);
    const enum stele_err err = begin_walk(consumer, &consumer->walker, batch, bytes);
    stele_client__resume(consumer->client, &suspension);
    consumer->part.waiting_calls--;
    return err;
}

/* Moves the aborted transactions of a range past a batch; true when the batch belongs to one. */
static bool pass_aborted(struct ready *ready, const struct stele_batch_header *header)
{
    bool is_in = false;
    while (ready->ahead < ready->aborted_count &&
           ready->aborted[ready->ahead].first_offset <= stele_batch_last_offset(header))
        ready->aborted[ready->inside_count++] = ready->aborted[ready->ahead++];
    for (size_t i = 0; i < ready->inside_count && !is_in; i++)
        is_in = ready->aborted[i].producer_id == header->producer_id;
    return is_in && (header->attributes & STELE_BATCH_TRANSACTIONAL) != 0;
}

/* A marker that aborts ends its producer's transaction. */
static enum stele_err pass_control(struct stele_consumer *consumer, struct ready *ready, size_t bytes)
{
    struct stele_record_walker walker;
    struct stele_record record;
    struct stele_control control;
    if (ready->inside_count == 0)
        return STELE_OK;
    enum stele_err err = begin_walk(consumer, &walker, ready->at, bytes);
    if (err != STELE_OK)
        return err;
    err = stele_record_next(&walker, &record);
    if (err == STELE_OK)
        err = stele_control_read(&record, &control);
    for (size_t i = ready->inside_count; err == STELE_OK && control.type == STELE_CONTROL_ABORT && i-- > 0;) {
        if (ready->aborted[i].producer_id == walker.header.producer_id)
            ready->aborted[i] = ready->aborted[--ready->inside_count];
    }
    stele_record_walker_deinit(&walker);
    return err == STELE_END ? STELE_OK : err;
}

static void advance(struct assigned *assigned, int64_t offset)
{
    atomic_store_explicit(&assigned->position, stele_max_i64(assigned->position, offset), memory_order_relaxed);
}

static void note_epoch(struct assigned *assigned, const struct stele_batch_header *header)
{
    if (assigned->position_epoch == header->partition_leader_epoch)
        return;
    assigned->position_epoch = header->partition_leader_epoch;
    assigned->epoch_start = stele_max_i64(assigned->position, header->base_offset);
}

static enum stele_err read_header(const struct stele_consumer *consumer, const uint8_t *batch, size_t bytes,
                                  struct stele_batch_header *out_header)
{
    return consumer->check_crcs ? stele_batch_check(batch, bytes, out_header)
                                : stele_batch_header_read(batch, bytes, out_header);
}

/* Looks at the batch at the front of a range: a control batch, an aborted one and one below the position are passed,
 * any other is begun. */
static enum stele_err look_at_batch(struct stele_consumer *consumer, struct ready *ready)
{
    struct stele_batch_header header;
    struct assigned *assigned = ready->assigned;
    size_t bytes = (size_t)stele_batch_size(ready->at);
    enum stele_err err = read_header(consumer, ready->at, bytes, &header);
    if (err == STELE_UNSUPPORTED_FOR_MESSAGE_FORMAT) /* which no log has */
        err = STELE_CORRUPT_MESSAGE;
    if (err != STELE_OK)
        return err;
    bool is_aborted = pass_aborted(ready, &header), is_control = (header.attributes & STELE_BATCH_CONTROL) != 0;
    if (is_control)
        err = pass_control(consumer, ready, bytes);
    if (err != STELE_OK)
        return err;
    if (is_control || is_aborted || stele_batch_last_offset(&header) < assigned->position) {
        note_epoch(assigned, &header);
        advance(assigned, stele_batch_last_offset(&header) + 1);
        ready->at += bytes;
        return STELE_OK;
    }
    err = (header.attributes & STELE_BATCH_CODEC_MASK) != STELE_CODEC_NONE
              ? decompress(consumer, ready->at, bytes)
              : begin_walk(consumer, &consumer->walker, ready->at, bytes);
    if (err == STELE_TOO_LARGE)
        assigned->too_large_end = stele_batch_last_offset(&header) + 1;
    if (err != STELE_OK)
        return err;
    consumer->is_walking = true;
    consumer->walked = assigned;
    consumer->walked_range = ready;
    consumer->turn_records += header.record_count;
    note_epoch(assigned, &header);
    return STELE_OK;
}

static void fill_view(const struct stele_consumer *consumer, struct stele_record_view *out)
{
    const struct stele_record *record = &consumer->record;
    int16_t attributes = consumer->walker.header.attributes;
    *out = (struct stele_record_view){.partition = consumer->walked->partition,
                                      .offset = record->offset,
                                      .timestamp = record->timestamp,
                                      .is_log_append_time = (attributes & STELE_BATCH_LOG_APPEND_TIME) != 0,
                                      .key = record->key,
                                      .value = record->value,
                                      .key_bytes = (size_t)record->key_bytes,
                                      .value_bytes = (size_t)record->value_bytes,
                                      .header_count = (size_t)record->header_count,
                                      .internal = record};
}

/* Begins the next batch if that changes nothing that the lock guards, so that small batches do not pay for the lock.
 * Any other case, also an error, is left to look_at_batch. */
static bool walk_on(struct stele_consumer *consumer)
{
    struct ready *ready = consumer->walked_range;
    const struct stele_batch_header *last = &consumer->walker.header;
    const uint8_t *at = ready->at + stele_batch_size(ready->at);
    struct stele_batch_header header;
    if (consumer->walk_err != STELE_END || at == ready->end || ready->aborted_count > 0 ||
        consumer->turn_records >= STELE_TURN_RECORDS || (last->attributes & STELE_BATCH_CODEC_MASK) != STELE_CODEC_NONE)
        return false;
    const size_t bytes = (size_t)stele_batch_size(at);
    if (read_header(consumer, at, bytes, &header) != STELE_OK || header.attributes != last->attributes ||
        header.partition_leader_epoch != last->partition_leader_epoch)
        return false;
    advance(ready->assigned, stele_batch_last_offset(last) + 1);
    ready->at = at;
    consumer->turn_records += header.record_count;
    consumer->walk_err = begin_walk(consumer, &consumer->walker, at, bytes);
    return consumer->walk_err == STELE_OK;
}

bool stele_consumer__take_in_batch(struct stele_consumer *consumer, struct stele_record_view *out_record)
{
    while (consumer->is_walking && (consumer->walk_err == STELE_OK || walk_on(consumer))) {
        _Atomic int64_t *position = &consumer->walked->position;
        consumer->walk_err = stele_record_next(&consumer->walker, &consumer->record);
        if (consumer->walk_err == STELE_OK &&
            consumer->record.offset >= atomic_load_explicit(position, memory_order_relaxed)) {
            atomic_store_explicit(position, consumer->record.offset + 1, memory_order_relaxed);
            fill_view(consumer, out_record);
            return true;
        }
    }
    return false;
}

/* The batch being read has no further record. After an error the range stays at it. */
static enum stele_err finish_batch(struct stele_consumer *consumer, struct ready *ready)
{
    struct assigned *assigned = ready->assigned;
    const enum stele_err err = consumer->walk_err;
    if (err == STELE_END) { /* a compacted batch ends behind its last record */
        advance(assigned, stele_batch_last_offset(&consumer->walker.header) + 1);
        ready->at += stele_batch_size(ready->at);
        if (assigned->backoff.at_ms != 0)
            consumer->scan_ms = 0;
        assigned->backoff = (struct stele_backoff){0};
    }
    stele_consumer__end_walk(consumer);
    return err == STELE_END ? STELE_OK : err;
}

bool stele_consumer__take_in_range(struct stele_consumer *consumer, struct stele_record_view *out_record)
{
    while (!stele_consumer__take_in_batch(consumer, out_record)) {
        struct ready *ready = stele_consumer__first_ready(consumer);
        if (ready->at == ready->end ||
            (consumer->is_walking ? finish_batch(consumer, ready) : look_at_batch(consumer, ready)) != STELE_OK)
            return false;
    }
    return true;
}

/* A batch that cannot be read: memory comes back, a bad checksum may be the way's fault, the rest stays as it is. */
static enum stele_err bad_batch(struct stele_consumer *consumer, struct assigned *assigned, enum stele_err err)
{
    if (err == STELE_NO_MEMORY)
        return err;
    if (err == STELE_CORRUPT_MESSAGE)
        stele_consumer__refetch(consumer, assigned, err);
    else
        stele_consumer__fail(consumer, assigned, err, stele_consumer__err_text(consumer, err));
    assigned->generation++; /* the range goes, with everything behind it */
    return STELE_OK;
}

/* Ends or begins a batch, or moves on to another range. */
static enum stele_err make_step(struct stele_consumer *consumer, struct ready *ready)
{
    enum stele_err err = STELE_OK;
    struct assigned *assigned = ready->assigned;
    if (consumer->is_walking)
        err = finish_batch(consumer, ready);
    else if (ready->generation != assigned->generation || ready->at == ready->end)
        stele_consumer__free_ready(consumer, ready);
    else if (!stele_consumer__take_turns(consumer))
        err = look_at_batch(consumer, ready);
    return err == STELE_OK ? STELE_OK : bad_batch(consumer, assigned, err);
}

bool stele_consumer__take(struct stele_consumer *consumer, struct stele_record_view *out_record,
                          enum stele_err *out_err)
{
    for (*out_err = STELE_OK; *out_err == STELE_OK;) {
        while (consumer->has_resets)
            stele_consumer__apply_resets(consumer);
        if (stele_consumer__take_in_batch(consumer, out_record)) {
            stele_client__due(consumer->client, consumer->scan_ms);
            return true;
        }
        struct ready *ready = stele_consumer__first_ready(consumer);
        if (ready == NULL)
            break;
        *out_err = make_step(consumer, ready);
    }
    stele_client__due(consumer->client, consumer->scan_ms);
    return false;
}

bool stele_record_view_header(const struct stele_record_view *view, size_t index, const char **out_key,
                              size_t *out_key_bytes, const void **out_value, size_t *out_value_bytes)
{
    struct stele_record_header header;
    size_t pos = 0;
    if (view == NULL || view->internal == NULL || out_key == NULL || out_key_bytes == NULL || out_value == NULL ||
        out_value_bytes == NULL)
        return false;
    for (size_t i = 0; i < index; i++) {
        if (!stele_record_header_next(view->internal, &pos, &header))
            return false;
    }
    return stele_client__next_header(view, &pos, out_key, out_key_bytes, out_value, out_value_bytes);
}

bool stele_client__next_header(const struct stele_record_view *record, size_t *inout_position, const char **out_key,
                               size_t *out_key_bytes, const void **out_value, size_t *out_value_bytes)
{
    struct stele_record_header header;
    if (!stele_record_header_next(record->internal, inout_position, &header))
        return false;
    *out_key = (const char *)header.key;
    *out_key_bytes = (size_t)header.key_bytes;
    *out_value = header.value;
    *out_value_bytes = (size_t)header.value_bytes;
    return true;
}
