/* Requests that need a subcall for each of their topics, groups or resources. A subcall takes kilobytes and a name can
 * take two bytes, so the items are served in small batches, and a batch's subcalls are freed before the next. */
#ifndef STELE_NODE_KAFKA_KAFKA_ITEMS_H
#define STELE_NODE_KAFKA_KAFKA_ITEMS_H

#include "node/kafka/kafka_call.h"

struct kafka_item {
    size_t at; /* in the request */
    struct stele_server_call *subcalls[2];
    int subcall_count;
    bool is_done;
};

/** Called for an item until it adds no subcall: first with none, and then each time that the last one has ended. It
 * fills in the item's part of the response, which may point into the subcalls only with KAFKA_SERVE_ARRAY. False: no
 * memory. */
typedef bool kafka_item_step(struct kafka_call *kafka, struct kafka_item *item);

/** Runs `step` for `count` items, and responds. With `has_memory` false, it closes the connection instead. */
void stele_kafka_serve_items(struct kafka_call *kafka, bool has_memory, size_t count, kafka_item_step *step);
/** The same for the elements of an array of structs in the response. Each batch is encoded when it is complete, so the
 * call holds little more than the response's bytes. What the step takes from `kafka->arena` lasts as long as its batch.
 */
#define KAFKA_SERVE_ARRAY(kafka, has_memory, array, step)                                                              \
    stele_kafka_serve_array((kafka), (has_memory), (array), array##_count, KAFKA_TYPE_OF(array), sizeof(*(array)),     \
                            (step))
void stele_kafka_serve_array(struct kafka_call *kafka, bool has_memory, const void *array, size_t count,
                             enum kafka_type type, size_t item_bytes, kafka_item_step *step);
/** Adds a subcall and returns its request, for the step to fill in. NULL: no memory. */
STELE_MUST_CHECK struct stele_request *stele_kafka_item_request(struct kafka_call *kafka, struct kafka_item *item,
                                                                enum stele_api api);
/** Sets an item's error code, and its message as a copy in `kafka->arena`. False: no memory. */
STELE_MUST_CHECK bool stele_kafka_item_error(struct kafka_call *kafka, enum stele_err err, const char *message,
                                             int16_t *out_code, const char **out_message);

#endif
