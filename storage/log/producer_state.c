#include "base/check.h"
#include "base/crc32c.h"
#include "base/guard.h"
#include "storage/files/resync.h"
#include "storage/log/epoch_cache.h"
#include "storage/log/producer_struct.h"

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wswitch-enum"

enum { GUARD_ABORTED_BATCH_IS_NO_DUPLICATE = 3450, GUARD_MARKER_GIVES_NO_SEQUENCE = 3457 };
enum { SNAPSHOT_VERSION = 1, LOAD_ENTRIES = 1024, STEADY_SPAN_MS = 1000, DONE_KEPT = 32 };

struct stele_producers *stele_producers_new(struct stele_mem *mem, int64_t expiration_ms)
{
    struct stele_producers *producers = stele_mem_alloc(mem, STELE_MEM_LOG, sizeof(*producers));
    if (producers == NULL)
        return NULL;
    producers->mem = mem;
    producers->expiration_ms = expiration_ms;
    producers->expired_through_ms = INT64_MIN;
    stele_list_init(&producers->open);
    stele_list_init(&producers->uncommitted);
    return producers;
}

/* uthash never shrinks, so every log that a flood has passed through would keep its buckets. */
static void halve_buckets(struct stele_producers *producers, UT_hash_table *table)
{
    const unsigned count = table->num_buckets / 2;
    UT_hash_bucket *buckets = stele_producers__alloc(producers, count * sizeof(*buckets));
    if (buckets == NULL)
        return;
    for (struct stele_known_producer *at = producers->table; at != NULL; at = at->hh.next) {
        UT_hash_bucket *bucket = &buckets[at->hh.hashv & (count - 1)];
        at->hh.hh_prev = NULL;
        at->hh.hh_next = bucket->hh_head;
        if (bucket->hh_head != NULL)
            bucket->hh_head->hh_prev = &at->hh;
        bucket->hh_head = &at->hh;
        bucket->count++;
    }
    stele_producers__free(producers, table->buckets, table->num_buckets * sizeof(*buckets));
    table->buckets = buckets;
    table->num_buckets = count;
    table->log2_num_buckets--;
}

static void free_producer(struct stele_producers *producers, struct stele_known_producer *producer)
{
    stele_producers__unlink(producer);
    HASH_DEL(producers->table, producer);
    stele_producers__free(producers, producer, sizeof(*producer));
}

void stele_producers__remove(struct stele_known_producer *producer)
{
    struct stele_producers *producers = producer->owner;
    UT_hash_table *table = producer->hh.tbl;
    free_producer(producers, producer);
    if (producers->table != NULL && table->num_buckets > HASH_INITIAL_NUM_BUCKETS &&
        table->num_items < table->num_buckets / 2)
        halve_buckets(producers, table);
}

void stele_producers_set_expiration(struct stele_producers *producers, int64_t expiration_ms)
{
    producers->expiration_ms = expiration_ms;
}

void stele_producers_clear(struct stele_producers *producers, int64_t map_end)
{
    struct stele_known_producer *producer, *next;
    HASH_ITER(hh, producers->table, producer, next)
    free_producer(producers, producer);
    stele_evicted_clear(&producers->evicted, producers->mem);
    producers->done_count = 0;
    producers->hidden_markers_end = 0;
    producers->map_end = producers->evicted.unseen_below = map_end;
}

struct stele_producer_pool *stele_producers_leave(struct stele_producers *producers, int64_t map_end)
{
    struct stele_producer_pool *pool = producers->pool;
    stele_producers_clear(producers, map_end);
    STELE_ASSERT(producers->bytes == 0 && producers->uncommitted_count == 0);
    producers->pool = NULL;
    return pool;
}

void stele_producers_free(struct stele_producers *producers)
{
    if (producers == NULL)
        return;
    stele_producers_clear(producers, 0);
    stele_mem_free(producers->mem, producers->done);
    stele_mem_free(producers->mem, producers);
}

static struct stele_known_producer *of_open(struct stele_list *open)
{
    return STELE_CONTAINER_OF(open, struct stele_known_producer, link);
}

static struct stele_known_producer *find(const struct stele_producers *producers, int64_t id)
{
    struct stele_known_producer *producer = NULL;
    HASH_FIND(hh, producers->table, &id, sizeof(id), producer);
    return producer;
}

static struct stele_known_producer *add(struct stele_producers *producers, int64_t id)
{
    bool has_no_memory = false;
    struct stele_known_producer *producer = stele_producers__alloc(producers, sizeof(*producer));
    if (producer == NULL)
        return NULL;
    producer->id = id;
    producer->owner = producers;
    producer->offset = producers->map_end;
    producer->epoch = -1;
    producer->coordinator_epoch = -1;
    producer->last_timestamp = -1;
    producer->txn_first_offset = -1;
    producer->is_new = true;
    stele_list_init(&producer->link);
    HASH_ADD(hh, producers->table, id, sizeof(producer->id), producer);
    if (has_no_memory) {
        stele_producers__free(producers, producer, sizeof(*producer));
        return NULL;
    }
    if (producers->pool != NULL)
        producers->pool->added++;
    stele_producers__touch(producer);
    return producer;
}

enum stele_err stele_producers_reserve(struct stele_producers *producers, int64_t producer_id, int batches)
{
    STELE_ASSERT(batches > 0);
    if (producer_id == STELE_NO_PRODUCER_ID)
        return STELE_OK;
    if (producers->done_capacity - producers->done_count < batches) {
        int capacity = 2 * producers->done_capacity + batches;
        /* A follower may do this for every fetch, so it takes a new block of a tag that its shard caches. */
        struct stele_completed_txn *done =
            stele_mem_raw(producers->mem, STELE_MEM_REPLICATION, (size_t)capacity * sizeof(*done));
        if (done == NULL)
            return STELE_NO_MEMORY;
        for (int i = 0; i < producers->done_count; i++)
            done[i] = producers->done[i];
        stele_mem_free(producers->mem, producers->done);
        producers->done = done;
        producers->done_capacity = capacity;
    }
    if (find(producers, producer_id) != NULL)
        return STELE_OK;
    if (batches == 1)
        stele_producers__shed(producers);
    return add(producers, producer_id) == NULL ? STELE_NO_MEMORY : STELE_OK;
}

bool stele_producers_has(const struct stele_producers *producers, int64_t producer_id)
{
    const struct stele_known_producer *producer = find(producers, producer_id);
    return producer != NULL && !producer->is_new;
}

static bool has_sequence(const struct stele_known_producer *producer)
{
    return !producer->is_new &&
           (producer->batch_count > 0 || !producer->lacks_batches || !STELE_GUARD(GUARD_MARKER_GIVES_NO_SEQUENCE));
}

bool stele_producers_has_sequence(const struct stele_producers *producers, int64_t producer_id)
{
    const struct stele_known_producer *producer = find(producers, producer_id);
    return producer != NULL && has_sequence(producer);
}

bool stele_producers_may_be_evicted(const struct stele_producers *producers, int64_t producer_id)
{
    return stele_evicted_find(&producers->evicted, producer_id) != NULL &&
           !stele_producers_has_sequence(producers, producer_id);
}

struct stele_evicted *stele_producers_evicted(struct stele_producers *producers)
{
    return &producers->evicted;
}

int64_t stele_producers_applied_from(const struct stele_producers *producers)
{
    return producers->evicted.unseen_below;
}

int64_t stele_producers_evicted_from(const struct stele_producers *producers)
{
    return stele_evicted_first_offset(&producers->evicted);
}

static int32_t last_sequence_of(const struct stele_batch_header *header)
{
    return header->base_sequence < 0 ? STELE_NO_SEQUENCE
                                     : stele_sequence_add(header->base_sequence, header->last_offset_delta);
}

/* One of the last batches of this epoch with the same first and last sequence. */
static const struct stele_producer_batch *find_duplicate(const struct stele_known_producer *producer,
                                                         const struct stele_batch_header *header)
{
    int32_t last = last_sequence_of(header);
    if (producer->epoch != header->producer_epoch)
        return NULL;
    for (int i = 0; i < producer->batch_count; i++) {
        const struct stele_producer_batch *batch = &producer->batches[i];
        if (batch->last_sequence == last && batch->last_sequence >= 0 &&
            stele_sequence_sub(batch->last_sequence, batch->offset_delta) == header->base_sequence)
            return batch;
    }
    return NULL;
}

int stele_producers_forgotten(const struct stele_producers *producers, const struct stele_batch_header *header,
                              int64_t *out_below)
{
    const struct stele_known_producer *producer = find(producers, header->producer_id);
    if (producer == NULL || !producer->lacks_batches || producer->epoch != header->producer_epoch ||
        header->base_sequence < 0 || producer->batch_count == 0 || producer->batches[0].last_sequence < 0)
        return 0;
    const struct stele_producer_batch *oldest = &producer->batches[0];
    if (stele_sequence_sub(oldest->last_sequence, header->base_sequence) > INT32_MAX / 2)
        return 0; /* it is ahead */
    *out_below = oldest->last_offset - oldest->offset_delta;
    return STELE_PRODUCER_BATCHES_MAX - producer->batch_count;
}

bool stele_producers_may_be_aborted(const struct stele_producers *producers, const struct stele_batch_header *header,
                                    int64_t offset)
{
    if ((header->attributes & STELE_BATCH_TRANSACTIONAL) == 0 || !STELE_GUARD(GUARD_ABORTED_BATCH_IS_NO_DUPLICATE))
        return false;
    const struct stele_known_producer *producer = find(producers, header->producer_id);
    if (producer == NULL)
        return true;
    const bool is_open = producer->txn_first_offset >= 0 && offset >= producer->txn_first_offset;
    return !is_open && !producer->has_committed;
}

static bool is_next_sequence(const struct stele_known_producer *producer, const struct stele_batch_header *header)
{
    int32_t first = header->base_sequence;
    if (producer->epoch < 0)
        return true;
    if (header->producer_epoch != producer->epoch)
        return first == 0;
    int32_t last = producer->batch_count == 0 ? -1 : producer->batches[producer->batch_count - 1].last_sequence;
    return last < 0 ? first == 0 : first == stele_sequence_add(last, 1);
}

static enum stele_err check_marker(const struct stele_known_producer *producer, const struct stele_batch_header *header,
                                   const struct stele_control *control)
{
    if (header->producer_epoch < producer->epoch)
        return STELE_INVALID_PRODUCER_EPOCH;
    if (control->coordinator_epoch < producer->coordinator_epoch)
        return STELE_TRANSACTION_COORDINATOR_FENCED;
    return STELE_OK;
}

enum stele_err stele_producers_check(const struct stele_producers *producers, const struct stele_batch_header *header,
                                     const struct stele_control *control, enum stele_origin origin,
                                     bool *out_is_duplicate, struct stele_duplicate *out_duplicate)
{
    bool is_transactional = (header->attributes & STELE_BATCH_TRANSACTIONAL) != 0;
    *out_is_duplicate = false;
    if (header->producer_id == STELE_NO_PRODUCER_ID || origin == STELE_ORIGIN_REPLICATION ||
        origin == STELE_ORIGIN_METADATA)
        return STELE_OK;
    const struct stele_known_producer *producer = find(producers, header->producer_id);
    if (producer == NULL || producer->is_new)
        return STELE_OK;
    if (control != NULL)
        return check_marker(producer, header, control);
    if (origin == STELE_ORIGIN_CLIENT) {
        const struct stele_producer_batch *duplicate = find_duplicate(producer, header);
        if (duplicate != NULL) {
            *out_is_duplicate = true;
            *out_duplicate = (struct stele_duplicate){.base_offset = duplicate->last_offset - duplicate->offset_delta,
                                                      .last_offset = duplicate->last_offset,
                                                      .timestamp = duplicate->timestamp};
            return STELE_OK;
        }
    }
    if (header->producer_epoch < producer->epoch)
        return STELE_INVALID_PRODUCER_EPOCH;
    if (origin == STELE_ORIGIN_CLIENT && !is_next_sequence(producer, header))
        return STELE_OUT_OF_ORDER_SEQUENCE_NUMBER;
    if (producer->txn_first_offset >= 0 && !is_transactional)
        return STELE_INVALID_TXN_STATE;
    return STELE_OK;
}

static void add_batch(struct stele_known_producer *producer, const struct stele_batch_header *header)
{
    if (producer->batch_count == STELE_PRODUCER_BATCHES_MAX) {
        memmove(producer->batches, producer->batches + 1,
                (STELE_PRODUCER_BATCHES_MAX - 1) * sizeof(struct stele_producer_batch));
        producer->batch_count--;
    }
    producer->batches[producer->batch_count++] =
        (struct stele_producer_batch){.last_sequence = last_sequence_of(header),
                                      .last_offset = stele_batch_last_offset(header),
                                      .offset_delta = header->last_offset_delta,
                                      .timestamp = header->max_timestamp};
}

static void set_epoch(struct stele_known_producer *producer, int16_t epoch)
{
    if (producer->epoch != epoch) {
        producer->epoch = epoch;
        producer->batch_count = 0;
        producer->lacks_batches = false;
    }
}

/* Batches come in order of offsets, so the walk from the end is short; only a snapshot's entries come in any order. */
static void open_txn(struct stele_producers *producers, struct stele_known_producer *producer, int64_t first_offset)
{
    struct stele_list *at = &producers->open;
    stele_producers__unlink(producer);
    producer->txn_first_offset = first_offset;
    producer->txn_timestamp = producer->last_timestamp;
    while (at->prev != &producers->open && of_open(at->prev)->txn_first_offset > first_offset)
        at = at->prev;
    stele_list_push(at, &producer->link);
    stele_producers__protect(producer);
}

/* Before a data batch is applied, or with the last batch of a snapshot's entry. */
static void classify(struct stele_known_producer *producer, int16_t epoch, int32_t base_sequence, int64_t timestamp)
{
    int64_t span_ms;
    if (producer->is_new)
        producer->first_timestamp = timestamp;
    if (__builtin_sub_overflow(timestamp, producer->first_timestamp, &span_ms) || span_ms >= STEADY_SPAN_MS)
        producer->class = STELE_PRODUCER_STEADY;
    else if (producer->class == STELE_PRODUCER_ONE_SHOT && (epoch > 0 || base_sequence > 0))
        producer->class = STELE_PRODUCER_REPEATED;
}

static void apply_data(struct stele_producers *producers, struct stele_known_producer *producer,
                       const struct stele_batch_header *header)
{
    const bool was_unknown = !has_sequence(producer);
    classify(producer, header->producer_epoch, header->base_sequence, header->max_timestamp);
    set_epoch(producer, header->producer_epoch);
    if (producer->batch_count == 0)
        producer->lacks_batches = false;
    const struct stele_evicted *evicted = &producers->evicted; /* a replay does not know yet whether it is tiered */
    if (was_unknown && header->base_sequence > 0 && STELE_GUARD(714))
        producer->lacks_batches = stele_evicted_find(evicted, producer->id) != NULL ||
                                  (evicted->unseen_below > evicted->window_offset && STELE_GUARD(1302));
    if (was_unknown && STELE_GUARD(719))
        stele_evicted_cancel(&producers->evicted, producer->id);
    add_batch(producer, header);
    producer->last_timestamp = header->max_timestamp;
    /* Only compaction empties a batch, and only of an ended transaction, whose marker another replica may lack. */
    if ((header->attributes & STELE_BATCH_TRANSACTIONAL) != 0 && producer->txn_first_offset < 0 &&
        header->record_count > 0)
        open_txn(producers, producer, header->base_offset);
}

static bool apply_marker(struct stele_producers *producers, struct stele_known_producer *producer,
                         const struct stele_batch_header *header, const struct stele_control *control,
                         struct stele_completed_txn *out_txn)
{
    bool was_open = producer->txn_first_offset >= 0;
    set_epoch(producer, header->producer_epoch);
    producer->lacks_batches |= producer->is_new;
    producer->coordinator_epoch = control->coordinator_epoch;
    if (producer->class == STELE_PRODUCER_ONE_SHOT) /* its epochs fence late batches, so it outlasts a flood */
        producer->class = STELE_PRODUCER_REPEATED;
    producer->last_timestamp = header->max_timestamp;
    if (was_open) {
        *out_txn = (struct stele_completed_txn){.producer_id = producer->id,
                                                .first_offset = producer->txn_first_offset,
                                                .last_offset = header->base_offset,
                                                .is_aborted = control->type == STELE_CONTROL_ABORT};
        producer->has_committed = !out_txn->is_aborted;
        producer->txn_first_offset = -1;
        stele_producers__unlink(producer);
        STELE_ASSERT(producers->done_count < producers->done_capacity);
        producers->done[producers->done_count++] = *out_txn;
    }
    return was_open;
}

/* The entry stays as if it were only reserved, because a later batch of the same append may have reserved it. It goes
 * with the next expiry. */
static void forget(struct stele_known_producer *producer)
{
    producer->is_new = true;
    producer->epoch = -1;
    producer->coordinator_epoch = -1;
    producer->last_timestamp = -1;
    producer->batch_count = 0;
    producer->lacks_batches = false;
}

static void reset_all(struct stele_producers *producers)
{
    stele_evicted_clear(&producers->evicted, producers->mem);
    for (struct stele_known_producer *producer = producers->table; producer != NULL; producer = producer->hh.next) {
        if (producer->txn_first_offset >= 0) {
            producer->txn_first_offset = -1;
            producer->offset = producers->map_end;
            stele_producers__unlink(producer);
            stele_producers__touch(producer);
        }
        forget(producer);
    }
}

void stele_producers_resume_epoch(struct stele_producers *producers, int32_t leader_epoch)
{
    producers->leader_epoch = leader_epoch > 0 ? leader_epoch : 0;
}

void stele_producers_enter_epoch(struct stele_producers *producers, int32_t leader_epoch)
{
    if (leader_epoch < 0)
        return;
    const bool is_promotion = leader_epoch - producers->leader_epoch >= STELE_PROMOTION_EPOCH_GAP && STELE_GUARD(430);
    producers->leader_epoch = leader_epoch;
    if (is_promotion && STELE_GUARD(715))
        stele_evicted_clear(&producers->evicted, producers->mem);
    /* The promotion may be older, if the last epoch was not known. Then the bucket has this cluster's batches. */
    if (is_promotion && STELE_GUARD(1945))
        producers->evicted.unseen_below = producers->map_end;
    for (struct stele_known_producer *at = producers->table; is_promotion && at != NULL; at = at->hh.next) {
        if (at->txn_first_offset < 0)
            forget(at);
    }
}

bool stele_producers_apply(struct stele_producers *producers, const struct stele_batch_header *header,
                           const struct stele_control *control, struct stele_completed_txn *out_txn)
{
    bool ended = false;
    if (header->producer_id != STELE_NO_PRODUCER_ID) {
        struct stele_known_producer *producer = find(producers, header->producer_id);
        STELE_ASSERT(producer != NULL);
        bool is_control = (header->attributes & STELE_BATCH_CONTROL) != 0;
        bool is_marker =
            control != NULL && (control->type == STELE_CONTROL_ABORT || control->type == STELE_CONTROL_COMMIT);
        if (is_marker)
            ended = apply_marker(producers, producer, header, control, out_txn);
        else if (!is_control)
            apply_data(producers, producer, header);
        /* What compaction left of a marker says nothing of its producer. */
        producer->is_new = producer->is_new && is_control && !is_marker;
        producer->offset = stele_batch_last_offset(header);
        if (producer->txn_first_offset < 0)
            stele_producers__touch(producer);
    } else if (control != NULL && control->type == STELE_CONTROL_PRODUCER_RESET) {
        reset_all(producers);
    }
    producers->map_end = stele_batch_last_offset(header) + 1;
    return ended;
}

enum stele_err stele_producers_apply_late(struct stele_producers *producers, const struct stele_batch_header *header)
{
    STELE_ASSERT((header->attributes & (STELE_BATCH_CONTROL | STELE_BATCH_TRANSACTIONAL)) == 0);
    if (header->producer_id == STELE_NO_PRODUCER_ID)
        return STELE_OK;
    const enum stele_err err = stele_producers_reserve(producers, header->producer_id, 1);
    if (err != STELE_OK)
        return err;
    struct stele_known_producer *producer = find(producers, header->producer_id);
    const int count = producer->batch_count;
    if (producer->is_new || producer->epoch < header->producer_epoch ||
        (producer->epoch == header->producer_epoch && count > 0 &&
         producer->batches[count - 1].last_offset < header->base_offset)) {
        apply_data(producers, producer, header);
        producer->is_new = false;
        producer->offset = producers->map_end - 1; /* keeps the uncommitted list in order */
        if (producer->txn_first_offset < 0)
            stele_producers__touch(producer);
    }
    producer->lacks_batches = producer->batch_count > 0;
    return STELE_OK;
}

/* First offset of the open transactions, or INT64_MAX. */
static int64_t first_open(const struct stele_producers *producers)
{
    return stele_list_is_empty(&producers->open) ? INT64_MAX : of_open(producers->open.next)->txn_first_offset;
}

int64_t stele_producers_lso_after(const struct stele_producers *producers, const struct stele_completed_txn *txn)
{
    int64_t first = first_open(producers);
    return first == INT64_MAX ? txn->last_offset + 1 : first;
}

int64_t stele_producers_map_end(const struct stele_producers *producers)
{
    return producers->map_end;
}

void stele_producers_set_map_end(struct stele_producers *producers, int64_t offset)
{
    producers->map_end = offset;
}

int64_t stele_producers_first_unstable(const struct stele_producers *producers)
{
    return stele_producers_first_unstable_from(producers, 0);
}

int64_t stele_producers_first_unstable_from(const struct stele_producers *producers, int64_t offset)
{
    int64_t first = INT64_MAX;
    for (struct stele_list *at = producers->open.next; at != &producers->open && first == INT64_MAX; at = at->next) {
        const struct stele_known_producer *producer = of_open(at);
        if (producer->batch_count == 0 || producer->batches[producer->batch_count - 1].last_offset >= offset)
            first = producer->txn_first_offset;
    }
    for (int i = 0; i < producers->done_count; i++)
        first = stele_min_i64(first, producers->done[i].first_offset);
    return first == INT64_MAX ? -1 : first;
}

static void forget_done(struct stele_producers *producers, int64_t below)
{
    int kept = 0;
    for (int i = 0; i < producers->done_count; i++) {
        if (producers->done[i].last_offset >= below)
            producers->done[kept++] = producers->done[i];
    }
    producers->done_count = kept;
    if (kept == 0 && producers->done_capacity > DONE_KEPT) { /* one append of many batches reserved it */
        stele_mem_free(producers->mem, producers->done);
        producers->done = NULL;
        producers->done_capacity = 0;
    }
}

void stele_producers_on_high_watermark(struct stele_producers *producers, int64_t high_watermark)
{
    forget_done(producers, high_watermark);
    producers->high_watermark = high_watermark;
    stele_producers__commit(producers);
}

void stele_producers_on_log_start(struct stele_producers *producers, int64_t log_start_offset)
{
    forget_done(producers, log_start_offset);
    producers->map_end = stele_max_i64(producers->map_end, log_start_offset);
}

/* Timestamps are the records' own and may be anything. */
static bool is_expired(const struct stele_producers *producers, int64_t last_timestamp, int64_t txn_first_offset,
                       int64_t wall_ms)
{
    int64_t oldest;
    return txn_first_offset < 0 && !__builtin_sub_overflow(wall_ms, producers->expiration_ms, &oldest) &&
           last_timestamp <= oldest;
}

int64_t stele_producers_expired_through(const struct stele_producers *producers)
{
    return producers->expired_through_ms;
}

int stele_producers_expire(struct stele_producers *producers, int64_t wall_ms)
{
    struct stele_known_producer *producer, *next;
    int dropped = 0;
    int64_t oldest = 0;
    if (!__builtin_sub_overflow(wall_ms, producers->expiration_ms, &oldest))
        producers->expired_through_ms = stele_max_i64(oldest, producers->expired_through_ms);
    HASH_ITER(hh, producers->table, producer, next)
    {
        if (producer->is_new || (is_expired(producers, producer->last_timestamp, producer->txn_first_offset, wall_ms) &&
                                 !stele_producers__may_retry(producer))) {
            dropped += !producer->is_new;
            stele_producers__remove(producer);
        }
    }
    stele_producers__age(producers);
    return dropped;
}

int stele_producers_count(const struct stele_producers *producers)
{
    int count = 0;
    for (const struct stele_known_producer *producer = producers->table; producer != NULL; producer = producer->hh.next)
        count += !producer->is_new;
    return count;
}

bool stele_producers_is_empty(const struct stele_producers *producers)
{
    const struct stele_known_producer *producer = producers->table;
    while (producer != NULL && producer->is_new)
        producer = producer->hh.next;
    return producer == NULL;
}

static void entry_of(const struct stele_known_producer *producer, struct stele_producer_entry *out)
{
    const struct stele_producer_batch *last =
        producer->batch_count == 0 ? NULL : &producer->batches[producer->batch_count - 1];
    *out = (struct stele_producer_entry){
        .producer_id = producer->id,
        .producer_epoch = producer->epoch,
        .last_sequence = last == NULL ? -1 : last->last_sequence,
        .last_offset = last == NULL ? -1 : last->last_offset,
        .offset_delta = last == NULL ? 0 : last->offset_delta,
        .timestamp = producer->last_timestamp,
        .coordinator_epoch = producer->coordinator_epoch,
        .txn_first_offset = producer->txn_first_offset,
    };
}

struct stele_producer_entry stele_producers_get(const struct stele_producers *producers, int64_t producer_id)
{
    const struct stele_known_producer *producer = find(producers, producer_id);
    struct stele_producer_entry entry = {.producer_id = producer_id,
                                         .producer_epoch = -1,
                                         .last_sequence = -1,
                                         .last_offset = -1,
                                         .timestamp = -1,
                                         .coordinator_epoch = -1,
                                         .txn_first_offset = -1};
    if (producer != NULL)
        entry_of(producer, &entry);
    return entry;
}

bool stele_producers_oldest_open(const struct stele_producers *producers, struct stele_producer_entry *out_entry,
                                 int64_t *out_timestamp)
{
    if (stele_list_is_empty(&producers->open))
        return false;
    entry_of(of_open(producers->open.next), out_entry);
    *out_timestamp = of_open(producers->open.next)->txn_timestamp;
    return true;
}

void stele_producers_visit(const struct stele_producers *producers, bool only_open,
                           void (*each)(void *arg, const struct stele_producer_entry *entry), void *arg)
{
    struct stele_producer_entry entry;
    for (struct stele_list *at = producers->open.next; at != &producers->open; at = at->next) {
        entry_of(of_open(at), &entry);
        each(arg, &entry);
    }
    for (const struct stele_known_producer *at = producers->table; at != NULL && !only_open; at = at->hh.next) {
        entry_of(at, &entry);
        if (!at->is_new && at->txn_first_offset < 0)
            each(arg, &entry);
    }
}

static int by_id(const struct stele_known_producer *a, const struct stele_known_producer *b)
{
    return a->id < b->id ? -1 : a->id > b->id;
}

struct stele_known_producer *stele_producers__sort(const struct stele_producers *producers,
                                                   int (*compare)(const struct stele_known_producer *a,
                                                                  const struct stele_known_producer *b))
{
    struct stele_known_producer *head = producers->table;
    HASH_SRT(hh, head, compare);
    ((struct stele_producers *)(uintptr_t)producers)->table = head;
    return head;
}

static const struct stele_known_producer *sorted(const struct stele_producers *producers)
{
    return stele_producers__sort(producers, by_id);
}

void stele_producers_each(const struct stele_producers *producers,
                          void (*each)(void *arg, const struct stele_producer_entry *entry), void *arg)
{
    for (const struct stele_known_producer *producer = sorted(producers); producer != NULL;
         producer = producer->hh.next) {
        struct stele_producer_entry entry;
        entry_of(producer, &entry);
        if (!producer->is_new)
            each(arg, &entry);
    }
}

static void write_entry(struct stele_writer *writer, const struct stele_producer_entry *entry)
{
    stele_write_i64(writer, entry->producer_id);
    stele_write_i16(writer, entry->producer_epoch);
    stele_write_i32(writer, entry->last_sequence);
    stele_write_i64(writer, entry->last_offset);
    stele_write_i32(writer, entry->offset_delta);
    stele_write_i64(writer, entry->timestamp);
    stele_write_i32(writer, entry->coordinator_epoch);
    stele_write_i64(writer, entry->txn_first_offset);
}

enum stele_err stele_producers_snapshot(const struct stele_producers *producers, uint8_t **out_bytes, size_t *out_count)
{
    const int span_entries = STELE_GUARD(716) ? stele_evicted_entry_count(&producers->evicted) : 0;
    const int entries = stele_producers_count(producers) + span_entries;
    size_t count = STELE_SNAPSHOT_HEADER_BYTES + (size_t)entries * STELE_SNAPSHOT_ENTRY_BYTES;
    uint8_t *bytes = stele_mem_raw(producers->mem, STELE_MEM_LOG, count);
    if (bytes == NULL)
        return STELE_NO_MEMORY;
    struct stele_writer writer = stele_writer_of(bytes, count);
    stele_write_i16(&writer, SNAPSHOT_VERSION);
    stele_write_u32(&writer, 0);
    stele_write_i32(&writer, entries);
    for (const struct stele_known_producer *producer = sorted(producers); producer != NULL;
         producer = producer->hh.next) {
        struct stele_producer_entry entry;
        entry_of(producer, &entry);
        if (!producer->is_new)
            write_entry(&writer, &entry);
    }
    for (int i = 0; i < span_entries; i++) {
        const struct stele_producer_entry entry = stele_evicted_entry(&producers->evicted, i);
        write_entry(&writer, &entry);
    }
    STELE_ASSERT(!writer.failed);
    stele_put_u32(bytes + 2, stele_crc32c(0, bytes + 6, count - 6));
    *out_bytes = bytes;
    *out_count = count;
    return STELE_OK;
}

/* Everything but the checksum. `count` is the size of the whole snapshot. */
static enum stele_err check_header(const uint8_t *bytes, size_t count, int *out_entries)
{
    if (count < STELE_SNAPSHOT_HEADER_BYTES || stele_get_i16(bytes) != SNAPSHOT_VERSION)
        return STELE_CORRUPT;
    int32_t entries = stele_get_i32(bytes + 6);
    if (entries < 0 || (size_t)entries != (count - STELE_SNAPSHOT_HEADER_BYTES) / STELE_SNAPSHOT_ENTRY_BYTES ||
        (count - STELE_SNAPSHOT_HEADER_BYTES) % STELE_SNAPSHOT_ENTRY_BYTES != 0)
        return STELE_CORRUPT;
    *out_entries = entries;
    return STELE_OK;
}

enum stele_err stele_snapshot_check(const uint8_t *bytes, size_t count, int *out_entries)
{
    if (count < STELE_SNAPSHOT_HEADER_BYTES || stele_crc32c(0, bytes + 6, count - 6) != stele_get_u32(bytes + 2))
        return STELE_CORRUPT;
    return check_header(bytes, count, out_entries);
}

enum stele_err stele_snapshot_entry(const uint8_t *bytes, size_t count, int index,
                                    struct stele_producer_entry *out_entry)
{
    size_t at = STELE_SNAPSHOT_HEADER_BYTES + (size_t)index * STELE_SNAPSHOT_ENTRY_BYTES;
    if (index < 0 || at > count || count - at < STELE_SNAPSHOT_ENTRY_BYTES)
        return STELE_CORRUPT;
    struct stele_reader reader = stele_reader_of(bytes + at, STELE_SNAPSHOT_ENTRY_BYTES);
    struct stele_producer_entry entry;
    entry.producer_id = stele_read_i64(&reader);
    entry.producer_epoch = stele_read_i16(&reader);
    entry.last_sequence = stele_read_i32(&reader);
    entry.last_offset = stele_read_i64(&reader);
    entry.offset_delta = stele_read_i32(&reader);
    entry.timestamp = stele_read_i64(&reader);
    entry.coordinator_epoch = stele_read_i32(&reader);
    entry.txn_first_offset = stele_read_i64(&reader);
    if (entry.producer_id < 0 || entry.producer_epoch < -1 || entry.offset_delta < 0 || entry.last_sequence < -1 ||
        (entry.last_offset >= 0 && entry.last_offset < entry.offset_delta))
        return STELE_CORRUPT;
    *out_entry = entry;
    return STELE_OK;
}

static enum stele_err load_entry(struct stele_producers *producers, const struct stele_producer_entry *entry)
{
    if (find(producers, entry->producer_id) != NULL)
        return STELE_CORRUPT;
    stele_producers__shed(producers);
    struct stele_known_producer *producer = add(producers, entry->producer_id);
    if (producer == NULL)
        return STELE_NO_MEMORY;
    classify(producer, entry->producer_epoch, entry->last_sequence != entry->offset_delta, entry->timestamp);
    producer->is_new = false;
    producer->offset = entry->last_offset;
    producer->epoch = entry->producer_epoch;
    producer->coordinator_epoch = entry->coordinator_epoch;
    producer->last_timestamp = entry->timestamp;
    producer->lacks_batches = true;
    if (entry->last_offset >= 0)
        producer->batches[producer->batch_count++] =
            (struct stele_producer_batch){.last_sequence = entry->last_sequence,
                                          .last_offset = entry->last_offset,
                                          .offset_delta = entry->offset_delta,
                                          .timestamp = entry->timestamp};
    if (entry->txn_first_offset >= 0)
        open_txn(producers, producer, entry->txn_first_offset);
    return STELE_OK;
}

static enum stele_err load_entries(struct stele_producers *producers, const uint8_t *bytes, size_t count, int entries,
                                   struct stele_evicted_span *partial)
{
    enum stele_err err = STELE_OK;
    STELE_ASSERT(producers->pool == NULL);
    for (int i = 0; i < entries && err == STELE_OK; i++) {
        struct stele_producer_entry entry;
        err = stele_snapshot_entry(bytes, count, i, &entry);
        if (err == STELE_OK && stele_evicted_is_entry(&entry))
            stele_evicted_load(&producers->evicted, producers->mem, &entry, partial);
        else if (err == STELE_OK)
            err = load_entry(producers, &entry);
        if (err == STELE_OK && entry.coordinator_epoch >= 0)
            producers->hidden_markers_end = producers->map_end;
    }
    return err;
}

bool stele_producers_may_hide_markers(const struct stele_producers *producers, int64_t offset)
{
    return offset < producers->hidden_markers_end;
}

/* A snapshot accounts for the batches below it, unless one of its entries says otherwise. */
static void begin_load(struct stele_producers *producers, int64_t offset)
{
    stele_producers_clear(producers, offset);
    if (STELE_GUARD(1201))
        producers->evicted.unseen_below = 0;
}

enum stele_err stele_producers_load(struct stele_producers *producers, const uint8_t *bytes, size_t count,
                                    int64_t offset)
{
    int entries = 0;
    begin_load(producers, offset);
    enum stele_err err = stele_snapshot_check(bytes, count, &entries);
    if (err == STELE_OK)
        err = load_entries(producers, bytes, count, entries, &(struct stele_evicted_span){0});
    if (err != STELE_OK)
        stele_producers_clear(producers, offset);
    return err;
}

/* `buffer` has the header and the first piece, of LOAD_ENTRIES entries or of all. */
static enum stele_err load_pieces(struct stele_producers *producers, struct stele_file *file, uint8_t *buffer,
                                  int entries)
{
    uint8_t *piece = buffer + STELE_SNAPSHOT_HEADER_BYTES;
    struct stele_evicted_span partial = {0};
    uint32_t crc = stele_crc32c(0, buffer + 6, STELE_SNAPSHOT_HEADER_BYTES - 6);
    for (int64_t at = 0; at < entries; at += LOAD_ENTRIES) {
        const int count = (int)stele_min_i64(entries - at, LOAD_ENTRIES);
        const size_t bytes = (size_t)count * STELE_SNAPSHOT_ENTRY_BYTES;
        enum stele_err err = at == 0 ? STELE_OK
                                     : stele_stored_read(file, piece, bytes,
                                                         STELE_SNAPSHOT_HEADER_BYTES + at * STELE_SNAPSHOT_ENTRY_BYTES);
        if (err == STELE_OK)
            err = load_entries(producers, buffer, STELE_SNAPSHOT_HEADER_BYTES + bytes, count, &partial);
        if (err != STELE_OK)
            return err;
        crc = stele_crc32c(crc, piece, bytes);
    }
    return crc == stele_get_u32(buffer + 2) ? STELE_OK : STELE_CORRUPT;
}

static enum stele_err load_file(struct stele_producers *producers, struct stele_vfs *vfs, struct stele_file *file)
{
    int64_t bytes = 0;
    int entries = 0;
    enum stele_err err = vfs->ops->size(file, &bytes);
    if (err != STELE_OK || bytes < STELE_SNAPSHOT_HEADER_BYTES)
        return err != STELE_OK ? err : STELE_CORRUPT;
    const size_t first_bytes =
        (size_t)stele_min_i64(bytes, STELE_SNAPSHOT_HEADER_BYTES + LOAD_ENTRIES * STELE_SNAPSHOT_ENTRY_BYTES);
    uint8_t *buffer = stele_mem_raw(producers->mem, STELE_MEM_LOG, first_bytes);
    err = buffer != NULL ? stele_stored_read(file, buffer, first_bytes, 0) : STELE_NO_MEMORY;
    if (err == STELE_OK)
        err = check_header(buffer, (size_t)bytes, &entries);
    if (err == STELE_OK)
        err = load_pieces(producers, file, buffer, entries);
    stele_mem_free(producers->mem, buffer);
    return err;
}

enum stele_err stele_producers_load_file(struct stele_producers *producers, struct stele_vfs *vfs, const char *path,
                                         int64_t offset)
{
    struct stele_file *file = NULL;
    enum stele_err err = vfs->ops->open(vfs, path, STELE_OPEN_READ, &file);
    if (err != STELE_OK)
        return err;
    begin_load(producers, offset);
    err = load_file(producers, vfs, file);
    vfs->ops->close(file);
    if (err != STELE_OK)
        stele_producers_clear(producers, offset);
    return err;
}
#pragma GCC diagnostic pop
