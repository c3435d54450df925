#include "node/kafka/kafka_items.h"

#include "base/check.h"

#include <string.h>

enum { BATCH_ITEMS = 32 };

struct kafka_items {
    kafka_item_step *step;
    size_t count, begun;
    struct kafka_item batch[BATCH_ITEMS];
    size_t batch_count;

    /* Of an array that is encoded batch by batch. */
    enum kafka_type type;
    size_t item_bytes;
    struct stele_piece *pieces; /* one for each batch; they hold references. NULL: the items are no array */
    struct stele_arena arena;   /* of the batch */
    size_t charged_bytes;       /* the most that the arena has held */
};

struct stele_request *stele_kafka_item_request(struct kafka_call *kafka, struct kafka_item *item, enum stele_api api)
{
    STELE_ASSERT((size_t)item->subcall_count < STELE_ARRAY_LEN(item->subcalls));
    struct stele_server_call *subcall = stele_subcall_new(kafka->call, api);
    if (subcall == NULL)
        return NULL;
    item->subcalls[item->subcall_count++] = subcall;
    return &subcall->request;
}

bool stele_kafka_item_error(struct kafka_call *kafka, enum stele_err err, const char *message, int16_t *out_code,
                            const char **out_message)
{
    bool has_message = err != STELE_OK && stele_kafka_message(message) != NULL;
    *out_code = stele_kafka_error(err);
    *out_message = has_message ? stele_arena_string(kafka->arena, message, strlen(message)) : NULL;
    return !has_message || *out_message != NULL;
}

/* False: the call must fail. */
static bool encode_batch(struct kafka_call *kafka)
{
    struct kafka_items *items = kafka->items;
    struct kafka_encoded_items *encoded = &kafka->encoded;
    const uint8_t *first = (const uint8_t *)encoded->array + encoded->item_count * items->item_bytes;
    struct stele_buf *buf = NULL;
    if (stele_kafka_items_encode(&items->arena, &kafka->header, items->type, first, items->batch_count, &buf) !=
        STELE_OK)
        return false;
    items->pieces[encoded->piece_count++] = (struct stele_piece){.buf = buf, .at = buf->bytes, .bytes = buf->count};
    encoded->item_count += items->batch_count;
    stele_server_call_charge(kafka->call, buf->capacity);
    stele_arena_reset(&items->arena);
    return true;
}

/* False: the call must fail. */
static bool next_batch(struct kafka_call *kafka)
{
    struct kafka_items *items = kafka->items;
    if (items->pieces != NULL && items->batch_count > 0 && !encode_batch(kafka))
        return false;
    for (const struct kafka_item *item = items->batch; item < items->batch + items->batch_count; item++) {
        for (int i = 0; i < item->subcall_count; i++)
            stele_subcall_free(item->subcalls[i]);
    }
    items->batch_count = stele_min_size(items->count - items->begun, BATCH_ITEMS);
    for (size_t i = 0; i < items->batch_count; i++)
        items->batch[i] = (struct kafka_item){.at = items->begun++};
    return true;
}

static void charge_arena(struct kafka_call *kafka)
{
    struct kafka_items *items = kafka->items;
    if (items->arena.total_bytes <= items->charged_bytes)
        return;
    stele_server_call_charge(kafka->call, items->arena.total_bytes - items->charged_bytes);
    items->charged_bytes = items->arena.total_bytes;
}

/* The last batch is not ended: it is encoded with the rest of the response. */
static void advance(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    struct kafka_items *items = kafka->items;
    do {
        bool is_waiting = false;
        for (struct kafka_item *item = items->batch; item < items->batch + items->batch_count; item++) {
            int before = item->subcall_count;
            if (!item->is_done && !items->step(kafka, item)) {
                stele_kafka_respond(kafka, false);
                return;
            }
            item->is_done = item->subcall_count == before;
            is_waiting = is_waiting || !item->is_done;
        }
        charge_arena(kafka);
        if (is_waiting) {
            stele_subcalls_run(call, advance);
            return;
        }
        if (items->begun == items->count) {
            stele_kafka_respond(kafka, true);
            return;
        }
    } while (next_batch(kafka));
    stele_kafka_respond(kafka, false);
}

/* NULL: the call has ended. */
static struct kafka_items *begin(struct kafka_call *kafka, bool has_memory, size_t count, kafka_item_step *step)
{
    struct kafka_items *items = has_memory ? stele_arena_alloc(kafka->arena, sizeof(*items)) : NULL;
    if (items == NULL) {
        stele_kafka_respond(kafka, false);
        return NULL;
    }
    items->step = step;
    items->count = count;
    return kafka->items = items;
}

void stele_kafka_serve_items(struct kafka_call *kafka, bool has_memory, size_t count, kafka_item_step *step)
{
    if (begin(kafka, has_memory, count, step) != NULL)
        advance(kafka->call);
}

static void release(struct stele_server_call *call)
{
    struct kafka_call *kafka = call->state;
    for (size_t i = 0; i < kafka->encoded.piece_count; i++)
        stele_buf_unref(kafka->items->pieces[i].buf);
    stele_arena_deinit(&kafka->items->arena);
}

void stele_kafka_serve_array(struct kafka_call *kafka, bool has_memory, const void *array, size_t count,
                             enum kafka_type type, size_t item_bytes, kafka_item_step *step)
{
    struct stele_piece *pieces = stele_arena_array(kafka->arena, count / BATCH_ITEMS + 1, sizeof(*pieces));
    struct kafka_items *items = begin(kafka, has_memory && pieces != NULL, count, step);
    if (items == NULL)
        return;
    STELE_ASSERT(kafka->call->release == NULL);
    items->type = type;
    items->item_bytes = item_bytes;
    items->pieces = pieces;
    stele_arena_init(&items->arena, kafka->arena->mem, kafka->arena->tag, kafka->arena->bytes_max);
    kafka->arena = &items->arena;
    kafka->encoded = (struct kafka_encoded_items){.array = array, .pieces = pieces};
    kafka->call->release = release;
    advance(kafka->call);
}
