#include "node/kafka/kafka_items.h"

#include "base/check.h"

#include <string.h>

enum { BATCH_ITEMS = 32 };

struct kafka_items {
    kafka_item_step *step;
    size_t count, begun;
    struct kafka_item batch[BATCH_ITEMS];
    size_t batch_count;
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

static void next_batch(struct kafka_items *items)
{
    for (const struct kafka_item *item = items->batch; item < items->batch + items->batch_count; item++) {
        for (int i = 0; !item->keeps && i < item->subcall_count; i++)
            stele_subcall_free(item->subcalls[i]);
    }
    items->batch_count = stele_min_size(items->count - items->begun, BATCH_ITEMS);
    for (size_t i = 0; i < items->batch_count; i++)
        items->batch[i] = (struct kafka_item){.at = items->begun++};
}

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
        if (is_waiting) {
            stele_subcalls_run(call, advance);
            return;
        }
        next_batch(items);
    } while (items->batch_count > 0);
    stele_kafka_respond(kafka, true);
}

void stele_kafka_serve_items(struct kafka_call *kafka, bool has_memory, size_t count, kafka_item_step *step)
{
    kafka->items = has_memory ? stele_arena_alloc(kafka->arena, sizeof(*kafka->items)) : NULL;
    if (kafka->items == NULL) {
        stele_kafka_respond(kafka, false);
        return;
    }
    kafka->items->step = step;
    kafka->items->count = count;
    advance(kafka->call);
}
