/* The records that a share consumer has acquired: returning them, and what becomes of their acknowledgements. */
#include "client/share/share_internal.h"

#include "base/guard.h"
#include "client/share/share_worker.h"

#include <string.h>

enum {
    SLOTS_MAX = 100000, /* far above a node's share.partition.max.record.locks */
    CHECKS_PER_LOCK = 4,
    LATE_PARTS_PER_LOCK = 8,
    UNPACKED_BYTES_MAX = 1 << 30,
};
enum { GUARD_RECREATED_TOPIC_WAITS = 2000, GUARD_ACK_KEEPS_ITS_TOPIC = 2001 };
enum { GUARD_ACKS_TAKE_TURNS = 2511, GUARD_COMMIT_IGNORES_LATER_ACKS = 2512 };

struct share_delivery *stele_share__delivery_after(const struct stele_share_consumer *consumer,
                                                   const struct share_delivery *delivery)
{
    struct stele_list *next = delivery != NULL ? delivery->link.next : consumer->deliveries.next;
    return next == &consumer->deliveries ? NULL : STELE_CONTAINER_OF(next, struct share_delivery, link);
}

/* Slots. */

static struct share_slot *find_slot(struct share_delivery *delivery, int64_t offset)
{
    for (size_t low = 0, high = delivery->slot_count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (delivery->slots[middle].offset == offset)
            return &delivery->slots[middle];
        if (delivery->slots[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

static bool is_returned(const struct share_slot *slot)
{
    return slot->state == SLOT_HELD || slot->state == SLOT_LOST;
}

/* The record that was returned under this name and not acknowledged since, or NULL. Invariants 3 and 5 allow one. */
static struct share_slot *find_returned(const struct stele_share_consumer *consumer, const char *topic,
                                        int32_t partition, int64_t offset, struct share_delivery **out_delivery)
{
    SHARE_EACH_DELIVERY(delivery, consumer)
    {
        struct share_slot *slot =
            delivery->held_count > 0 && delivery->partition == partition && strcmp(delivery->topic->name, topic) == 0
                ? find_slot(delivery, offset)
                : NULL;
        *out_delivery = delivery;
        if (slot != NULL && is_returned(slot))
            return slot;
    }
    return NULL;
}

static void finish(struct share_delivery *delivery, struct share_slot *slot)
{
    delivery->waiting_count -= slot->state == SLOT_WAITING;
    delivery->held_count -= is_returned(slot);
    slot->state = SLOT_DONE;
}

static void report(const struct share_delivery *delivery, const struct share_slot *slot, struct share_ack ack,
                   enum stele_err err, const char *text)
{
    if (!ack.is_set || ack.caller == NULL)
        return;
    const struct stele_share_outcome outcome = {.topic = delivery->topic->name,
                                                .partition = delivery->partition,
                                                .offset = slot->offset,
                                                .type = ack.type,
                                                .code = (int)err,
                                                .text = err == STELE_OK ? ""
                                                        : text[0] != 0  ? text
                                                                        : stele_err_text(err)};
    stele_share__report(delivery->session->consumer, ack.caller, &outcome);
}

/* It replaces a queued renewal. In the last quarter of a lock, nothing is delayed. */
static void queue_ack(struct share_delivery *delivery, struct share_slot *slot, struct share_ack ack)
{
    struct share_session *session = delivery->session;
    struct stele_client *client = session->consumer->client;
    int64_t due_ms = ack.type == STELE_SHARE_RENEW ? 0 : slot->until_ms - delivery->lock_ms / 4;
    if (session->ack_due_ms == INT64_MAX) /* otherwise an earlier one is due first */
        due_ms = stele_min_i64(due_ms, stele_client__now_ms(client) + SHARE_ACK_DELAY_MS);
    if (slot->queued.is_set && slot->queued.caller != NULL)
        slot->queued.caller->open_count--;
    if (ack.caller != NULL)
        ack.caller->open_count++;
    ack.is_set = true;
    ack.commit_count = slot->queued.is_set ? slot->queued.commit_count : session->consumer->commit_count;
    delivery->queued_count += !slot->queued.is_set;
    slot->queued = ack;
    if (due_ms < session->ack_due_ms) {
        session->ack_due_ms = due_ms;
        stele_client__due(client, due_ms);
    }
    if (ack.type != STELE_SHARE_RENEW)
        finish(delivery, slot);
}

/* One of the library's own. */
static void queue(struct share_delivery *delivery, struct share_slot *slot, enum stele_share_ack_type type)
{
    queue_ack(delivery, slot, (struct share_ack){.type = (uint8_t)type});
}

static void lose_slot(struct share_delivery *delivery, struct share_slot *slot, enum stele_err err, const char *text)
{
    const struct share_ack queued = slot->queued;
    finish(delivery, slot);
    delivery->queued_count -= queued.is_set;
    slot->queued.is_set = false;
    report(delivery, slot, queued, err, text);
}

void stele_share__lose(struct share_delivery *delivery, enum stele_err err, const char *text)
{
    for (size_t i = 0; i < delivery->slot_count; i++) {
        struct share_slot *slot = &delivery->slots[i];
        const bool was_returned = is_returned(slot);
        lose_slot(delivery, slot, err, text);
        if (was_returned) {
            slot->state = SLOT_LOST;
            delivery->held_count++;
        }
    }
}

/* Arrival. */

/* 0: the ranges are not valid. */
static size_t count_acquired(const struct stele_share_result *result)
{
    int64_t count = 0, previous = -1;
    for (size_t i = 0; i < result->acquired_count; i++) {
        const struct stele_acquired_records *range = &result->acquired[i];
        if (range->first_offset <= previous || range->last_offset < range->first_offset ||
            range->last_offset - range->first_offset >= SLOTS_MAX - count)
            return 0;
        count += range->last_offset - range->first_offset + 1;
        previous = range->last_offset;
    }
    return (size_t)count;
}

/* Invariant 3. */
static void supersede(struct stele_share_consumer *consumer, const struct share_delivery *later)
{
    SHARE_EACH_DELIVERY(earlier, consumer)
    {
        if (earlier->topic != later->topic || earlier->partition != later->partition)
            continue;
        for (size_t i = 0; i < later->slot_count && STELE_GUARD(1152); i++) {
            struct share_slot *slot = find_slot(earlier, later->slots[i].offset);
            if (slot != NULL)
                lose_slot(earlier, slot, STELE_INVALID_RECORD_STATE, "its lock was lost, and it is delivered again");
        }
    }
}

enum stele_err stele_share__deliver(struct share_session *session, struct share_topic *topic,
                                    const struct stele_share_result *result, struct stele_buf *frame,
                                    const uint8_t *batches, int32_t lock_ms)
{
    struct stele_share_consumer *consumer = session->consumer;
    const size_t count = count_acquired(result);
    if (count == 0 || lock_ms <= 0)
        return STELE_INVALID_RECORD;
    struct share_delivery *delivery = stele_mem_alloc(consumer->client->env->mem, STELE_MEM_CLIENT,
                                                      sizeof(*delivery) + count * sizeof(delivery->slots[0]));
    if (delivery == NULL)
        return STELE_NO_MEMORY;
    /* The response may have waited in the socket for an application that did not poll. */
    const int64_t acquired_ms =
        stele_min_i64(stele_client__now_ms(consumer->client), session->sent_ms + consumer->max_wait_ms);
    *delivery = (struct share_delivery){.session = session,
                                        .topic = topic,
                                        .partition = result->partition,
                                        .lock_ms = lock_ms,
                                        .frame = stele_buf_ref(frame),
                                        .at = batches,
                                        .end = batches + result->records_bytes,
                                        .check_ms = acquired_ms + lock_ms / CHECKS_PER_LOCK,
                                        .waiting_count = count};
    for (size_t i = 0; i < result->acquired_count; i++) {
        const struct stele_acquired_records *range = &result->acquired[i];
        for (int64_t k = 0; k <= range->last_offset - range->first_offset; k++)
            delivery->slots[delivery->slot_count++] = (struct share_slot){.offset = range->first_offset + k,
                                                                          .until_ms = acquired_ms + lock_ms,
                                                                          .delivery_count = range->delivery_count};
    }
    supersede(consumer, delivery);
    stele_list_init(&delivery->link);
    stele_list_push(&consumer->deliveries, &delivery->link);
    consumer->client->has_news = true;
    return STELE_OK;
}

/* Returning records. */

static struct share_delivery *first_waiting(const struct stele_share_consumer *consumer)
{
    SHARE_EACH_DELIVERY(delivery, consumer)
    {
        if (delivery->waiting_count > 0)
            return delivery;
    }
    return NULL;
}

bool stele_share__has_waiting(const struct stele_share_consumer *consumer)
{
    return first_waiting(consumer) != NULL;
}

void stele_share__end_walk(struct stele_share_consumer *consumer)
{
    if (consumer->walked_frame != NULL)
        stele_record_walker_deinit(&consumer->walker);
    stele_buf_unref(consumer->walked_frame);
    consumer->walked_frame = NULL;
    consumer->walked = NULL;
    consumer->has_record = false;
}

/* Passes the delivery's next batch, and begins to walk it if it has records from `offset` on. */
static enum stele_err begin_batch(struct stele_share_consumer *consumer, struct share_delivery *delivery,
                                  int64_t offset)
{
    struct stele_batch_header header;
    const size_t left = (size_t)(delivery->end - delivery->at);
    const int64_t bytes = left >= STELE_BATCH_HEADER_BYTES ? stele_batch_size(delivery->at) : 0;
    if (bytes < STELE_BATCH_HEADER_BYTES || (size_t)bytes > left)
        return STELE_CORRUPT_MESSAGE;
    enum stele_err err = consumer->check_crcs ? stele_batch_check(delivery->at, (size_t)bytes, &header)
                                              : stele_batch_header_read(delivery->at, (size_t)bytes, &header);
    if (err == STELE_OK && (header.base_offset < 0 || header.base_offset > INT64_MAX - INT32_MAX))
        err = STELE_CORRUPT_MESSAGE;
    const bool is_wanted =
        err == STELE_OK && (header.attributes & STELE_BATCH_CONTROL) == 0 && stele_batch_last_offset(&header) >= offset;
    if (is_wanted)
        err = stele_record_walker_init(&consumer->walker, consumer->client->env->mem, delivery->at, (size_t)bytes,
                                       UNPACKED_BYTES_MAX);
    if (err != STELE_OK)
        return err == STELE_NO_MEMORY ? err : STELE_CORRUPT_MESSAGE;
    delivery->at += bytes;
    if (is_wanted) {
        consumer->walked = delivery;
        consumer->walked_frame = stele_buf_ref(delivery->frame);
    }
    return STELE_OK;
}

/* Reads on to the first record from `offset` on. Errors: END (there is none), CORRUPT_MESSAGE, NO_MEMORY. */
static enum stele_err seek(struct stele_share_consumer *consumer, struct share_delivery *delivery, int64_t offset)
{
    enum stele_err err = STELE_OK;
    if (consumer->walked != delivery)
        stele_share__end_walk(consumer);
    while (err == STELE_OK && (!consumer->has_record || consumer->record.offset < offset)) {
        if (consumer->walked == NULL) {
            err = delivery->at == delivery->end ? STELE_END : begin_batch(consumer, delivery, offset);
            continue;
        }
        const enum stele_err walk_err = stele_record_next(&consumer->walker, &consumer->record);
        consumer->has_record = walk_err == STELE_OK;
        if (walk_err != STELE_OK)
            stele_share__end_walk(consumer);
        if (walk_err != STELE_OK && walk_err != STELE_END)
            err = STELE_CORRUPT_MESSAGE;
    }
    return err;
}

static void hand_over(struct stele_share_consumer *consumer, struct share_delivery *delivery, struct share_slot *slot,
                      int64_t now_ms)
{
    const struct stele_record *record = &consumer->record;
    slot->state = SLOT_HELD;
    delivery->waiting_count--;
    delivery->held_count++;
    consumer->current = (struct stele_share_record){
        .topic = delivery->topic->name,
        .view = {.partition = delivery->partition,
                 .offset = record->offset,
                 .timestamp = record->timestamp,
                 .is_log_append_time = (consumer->walker.header.attributes & STELE_BATCH_LOG_APPEND_TIME) != 0,
                 .key = record->key,
                 .value = record->value,
                 .key_bytes = (size_t)record->key_bytes,
                 .value_bytes = (size_t)record->value_bytes,
                 .header_count = (size_t)record->header_count,
                 .internal = record},
        .delivery_count = slot->delivery_count,
        .lock_ms = delivery->lock_ms,
        .lock_left_ms = (int32_t)stele_min_i64(slot->until_ms - now_ms, delivery->lock_ms)};
}

/* Invariant 4. */
static void release_unread(struct stele_share_consumer *consumer, struct share_delivery *delivery)
{
    consumer->notice = stele_client__failure(
        STELE_CORRUPT_MESSAGE, "%.200s-%d: the batch with offset %lld is corrupt; its records are released",
        delivery->topic->name, delivery->partition, (long long)delivery->slots[delivery->next_slot].offset);
    for (size_t i = delivery->next_slot; i < delivery->slot_count; i++) {
        if (delivery->slots[i].state == SLOT_WAITING)
            queue(delivery, &delivery->slots[i], STELE_GUARD(1153) ? STELE_SHARE_RELEASE : STELE_SHARE_GAP);
    }
}

bool stele_share__take(struct stele_share_consumer *consumer, int64_t now_ms)
{
    for (struct share_delivery *delivery; (delivery = first_waiting(consumer)) != NULL; delivery->next_slot++) {
        struct share_slot *slot = &delivery->slots[delivery->next_slot];
        if (slot->state == SLOT_WAITING && now_ms >= slot->until_ms && STELE_GUARD(1154))
            lose_slot(delivery, slot, STELE_INVALID_RECORD_STATE, "");
        if (slot->state != SLOT_WAITING)
            continue;
        struct share_delivery *other = NULL;
        if (STELE_GUARD(GUARD_RECREATED_TOPIC_WAITS) &&
            find_returned(consumer, delivery->topic->name, delivery->partition, slot->offset, &other) != NULL)
            return false; /* invariant 5 */
        const enum stele_err err = seek(consumer, delivery, slot->offset);
        if (err == STELE_OK && consumer->record.offset == slot->offset) {
            hand_over(consumer, delivery, slot, now_ms);
            return true;
        }
        if (err == STELE_NO_MEMORY)
            consumer->notice = stele_client__result(err, "");
        else if (err == STELE_CORRUPT_MESSAGE)
            release_unread(consumer, delivery);
        if (err != STELE_OK && err != STELE_END)
            return false;
        queue(delivery, slot, STELE_SHARE_GAP);
    }
    stele_share__end_walk(consumer);
    return false;
}

/* Acknowledgements. */

/* Whether `name` is the very string that the records of a topic other than `topic` carry. */
static bool is_name_of_another(const struct share_topic *topic, const char *name)
{
    for (const struct share_topic *it = topic->consumer->topics; name != topic->name && it != NULL; it = it->next) {
        if (it->name == name)
            return STELE_GUARD(GUARD_ACK_KEEPS_ITS_TOPIC);
    }
    return false;
}

bool stele_share__acknowledge(struct stele_share_consumer *consumer, const char *topic, int32_t partition,
                              int64_t offset, struct share_ack ack)
{
    struct share_delivery *delivery = NULL;
    struct share_slot *slot = find_returned(consumer, topic, partition, offset, &delivery);
    if (slot == NULL || is_name_of_another(delivery->topic, topic))
        return false;
    const bool is_held = slot->state == SLOT_HELD;
    if (is_held)
        queue_ack(delivery, slot, ack);
    else if (ack.type != STELE_SHARE_RENEW)
        finish(delivery, slot);
    if (consumer->wants_records && stele_share__has_waiting(consumer)) { /* invariant 5 may have held up next */
        consumer->client->has_news = true;
        stele_client__due(consumer->client, 0);
    }
    return is_held;
}

/* In a busy pool, some acknowledgement is always open. */
static bool is_from_before(const struct share_ack *ack, uint64_t commit_count)
{
    return ack->is_set && (ack->commit_count < commit_count || !STELE_GUARD(GUARD_COMMIT_IGNORES_LATER_ACKS));
}

bool stele_share__has_open_acks(const struct stele_share_consumer *consumer, uint64_t commit_count)
{
    SHARE_EACH_DELIVERY(delivery, consumer)
    {
        for (size_t i = 0; (delivery->queued_count > 0 || delivery->is_sent) && i < delivery->slot_count; i++) {
            const struct share_slot *slot = &delivery->slots[i];
            if (is_from_before(&slot->queued, commit_count) || is_from_before(&slot->sent, commit_count))
                return true;
        }
    }
    return false;
}

struct stele_share_lock stele_share__lock_of(const struct stele_share_consumer *consumer,
                                             const struct stele_share_record *record)
{
    STELE_QUICK_CALL_OR(consumer->client, (struct stele_share_lock){.is_held = false});
    struct share_delivery *delivery = NULL;
    const struct share_slot *slot =
        find_returned(consumer, record->topic, record->view.partition, record->view.offset, &delivery);
    if (slot == NULL || slot->state != SLOT_HELD || is_name_of_another(delivery->topic, record->topic) ||
        stele_client__now_ms(consumer->client) >= slot->until_ms)
        return (struct stele_share_lock){.is_held = false};
    return (struct stele_share_lock){
        .is_held = true, .has_pauses = delivery->session->has_pauses, .lock_ms = delivery->lock_ms};
}

static bool is_renewal(struct share_ack ack)
{
    return ack.is_set && ack.type == STELE_SHARE_RENEW;
}

void stele_share__release_held(struct stele_share_consumer *consumer)
{
    SHARE_EACH_DELIVERY(delivery, consumer)
    {
        for (size_t i = 0; delivery->held_count > 0 && i < delivery->slot_count; i++) {
            if (delivery->slots[i].state == SLOT_HELD)
                queue(delivery, &delivery->slots[i], STELE_SHARE_RELEASE);
        }
    }
}

void stele_share__forget_held(struct stele_share_consumer *consumer)
{
    STELE_QUICK_CALL_OR(consumer->client, );
    SHARE_EACH_DELIVERY(delivery, consumer)
    {
        for (size_t i = 0; delivery->held_count > 0 && i < delivery->slot_count; i++) {
            if (is_returned(&delivery->slots[i]))
                finish(delivery, &delivery->slots[i]);
        }
    }
}

/* A partition's acknowledgements fail together, so only those of one turn go together. A group may forbid renewals, and
 * a lock near its end may have expired at the node. */
enum turn { TURN_LATE_OTHERS, TURN_OTHERS, TURN_LATE_RENEWALS, TURN_RENEWALS, TURN_EXPIRED, TURN_NONE };

static enum turn turn_of(const struct share_delivery *delivery, const struct share_slot *slot, int64_t now_ms)
{
    if (!slot->queued.is_set)
        return TURN_NONE;
    if (slot->until_ms - now_ms > delivery->lock_ms / LATE_PARTS_PER_LOCK || !STELE_GUARD(1226))
        return is_renewal(slot->queued) ? TURN_RENEWALS : TURN_OTHERS;
    if (slot->until_ms > now_ms)
        return is_renewal(slot->queued) ? TURN_LATE_RENEWALS : TURN_LATE_OTHERS;
    return TURN_EXPIRED;
}

/* Finished jobs go first. What they have passed over goes next, or a busy pool would let the waiting records expire. */
static enum turn choose_turn(const struct share_delivery *delivery, int64_t now_ms)
{
    bool is_wanted[TURN_NONE + 1] = {false};
    int turn = STELE_GUARD(GUARD_ACKS_TAKE_TURNS) ? delivery->next_turn : 0;
    for (size_t i = 0; i < delivery->slot_count; i++)
        is_wanted[turn_of(delivery, &delivery->slots[i], now_ms)] = true;
    for (int left = TURN_NONE; left > 0 && !is_wanted[turn]; left--)
        turn = (turn + 1) % TURN_NONE;
    return (enum turn)turn;
}

enum stele_err stele_share__send_acks(struct share_delivery *delivery, struct stele_arena *arena,
                                      struct stele_share_partition *out_partition)
{
    static const uint8_t types[] = {STELE_SHARE_GAP, STELE_SHARE_ACCEPT, STELE_SHARE_RELEASE, STELE_SHARE_REJECT,
                                    STELE_SHARE_RENEW};
    struct stele_share_ack *acks = stele_arena_array(arena, delivery->queued_count, sizeof(*acks));
    size_t count = 0;
    const int64_t now_ms = stele_client__now_ms(delivery->session->consumer->client);
    if (acks == NULL)
        return STELE_NO_MEMORY;
    const enum turn turn = choose_turn(delivery, now_ms);
    for (size_t i = 0; i < delivery->slot_count; i++) {
        struct share_slot *slot = &delivery->slots[i];
        if (!slot->queued.is_set || turn_of(delivery, slot, now_ms) != turn)
            continue;
        slot->sent = slot->queued;
        slot->queued.is_set = false;
        delivery->queued_count--;
        if (count > 0 && acks[count - 1].last_offset == slot->offset - 1 &&
            acks[count - 1].types[0] == slot->sent.type && acks[count - 1].pause_ms == slot->sent.pause_ms)
            acks[count - 1].last_offset++;
        else
            acks[count++] = (struct stele_share_ack){.first_offset = slot->offset,
                                                     .last_offset = slot->offset,
                                                     .types = &types[slot->sent.type],
                                                     .types_bytes = 1,
                                                     .pause_ms = slot->sent.pause_ms};
    }
    delivery->is_sent = true;
    delivery->next_turn = delivery->queued_count > 0 ? ((int)turn + 1) % TURN_NONE : 0;
    *out_partition = (struct stele_share_partition){
        .topic_id = delivery->topic->topic_id, .partition = delivery->partition, .acks = acks, .ack_count = count};
    return STELE_OK;
}

void stele_share__set_lock(struct share_delivery *delivery, int32_t lock_ms)
{
    if (lock_ms <= 0 || lock_ms == delivery->lock_ms)
        return;
    delivery->lock_ms = lock_ms;
    delivery->check_ms = 0;
}

void stele_share__acks_done(struct share_delivery *delivery, enum stele_err err, const char *text)
{
    for (size_t i = 0; i < delivery->slot_count; i++) {
        struct share_slot *slot = &delivery->slots[i];
        const struct share_ack sent = slot->sent;
        slot->sent.is_set = false;
        if (is_renewal(sent) && err == STELE_OK)
            slot->until_ms = delivery->session->sent_ms + delivery->lock_ms;
        else if (is_renewal(sent))
            slot->is_unrenewable = true;
        report(delivery, slot, sent, err, text);
    }
    delivery->is_sent = false;
}

/* Time. */

/* A record that waits behind a slow one would otherwise use up its deliveries without being tried. Each check
 * renews it, so that next returns it with most of its lock left. */
static void check_locks(struct share_delivery *delivery, int64_t now_ms)
{
    const struct stele_share_consumer *consumer = delivery->session->consumer;
    const bool is_in_use = now_ms - consumer->called_ms < consumer->poll_interval_ms && !consumer->is_closing;
    delivery->check_ms = now_ms + stele_max_i64(delivery->lock_ms / CHECKS_PER_LOCK, 1);
    for (size_t i = 0; i < delivery->slot_count; i++) {
        struct share_slot *slot = &delivery->slots[i];
        const int64_t left_ms = slot->until_ms - now_ms;
        if (slot->state == SLOT_DONE || slot->queued.is_set || slot->sent.is_set)
            continue;
        if (left_ms <= (slot->state == SLOT_WAITING ? 0 : -(int64_t)delivery->lock_ms)) {
            finish(delivery, slot);
            consumer->client->has_news = true; /* next may now fetch, or get past invariant 5 */
        } else if (slot->state == SLOT_WAITING && left_ms <= (int64_t)delivery->lock_ms * 7 / 8 &&
                   !slot->is_unrenewable && is_in_use) {
            queue(delivery, slot, STELE_SHARE_RENEW);
        }
    }
}

void stele_share__free_delivery(struct share_delivery *delivery)
{
    struct stele_share_consumer *consumer = delivery->session->consumer;
    if (consumer->walked == delivery)
        consumer->walked = NULL;
    stele_list_remove(&delivery->link);
    stele_buf_unref(delivery->frame);
    stele_mem_free(consumer->client->env->mem, delivery);
}

void stele_share__tick_deliveries(struct stele_share_consumer *consumer, int64_t now_ms)
{
    for (struct share_delivery *delivery = stele_share__delivery_after(consumer, NULL), *next; delivery != NULL;
         delivery = next) {
        next = stele_share__delivery_after(consumer, delivery);
        if (now_ms >= delivery->check_ms)
            check_locks(delivery, now_ms);
        if (delivery->waiting_count > 0)
            continue;
        stele_buf_unref(delivery->frame);
        delivery->frame = NULL;
        if (delivery->held_count == 0 && delivery->queued_count == 0 && !delivery->is_sent)
            stele_share__free_delivery(delivery);
    }
}
