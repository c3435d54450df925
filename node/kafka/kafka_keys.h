/* What a request names: finding repeated names, and looking a name up. A repeated name costs a client a few bytes, so a
 * handler must not describe it again and again. */
#ifndef STELE_NODE_KAFKA_KAFKA_KEYS_H
#define STELE_NODE_KAFKA_KAFKA_KEYS_H

#include "base/arena.h"
#include "base/uuid.h"

/** How often a request may repeat a name whose entries can ask for different things. */
enum { KAFKA_REPEATS_MAX = 3 };

/** A topic, partition, group or resource. Unused fields are zero. */
struct kafka_key {
    const char *name;
    const struct stele_uuid *id;
    int32_t number; /* a partition or a resource type */
    uint32_t at;    /* not compared: the position in the request */
};

typedef struct kafka_key kafka_key_of(const void *item);
/** For an item that is a string, or a struct that begins with one. */
struct kafka_key stele_kafka_name_key(const void *item);

struct kafka_repeat {
    uint32_t earlier; /* items before this one that have its key */
    bool has_later;
};

/** One entry for each item. NULL: no memory. */
STELE_MUST_CHECK struct kafka_repeat *stele_kafka_find_repeats(struct stele_arena *arena, const void *items,
                                                               size_t count, size_t item_bytes, kafka_key_of *key_of);
/** A copy of the items with only the first of each key, in order. `out_repeats`, if set, gets one entry for each item
 * of the copy. NULL: no memory. */
STELE_MUST_CHECK void *stele_kafka_merge_repeats(struct stele_arena *arena, const void *items, size_t *inout_count,
                                                 size_t item_bytes, kafka_key_of *key_of,
                                                 const struct kafka_repeat **out_repeats);
/** The same in place, for an array of a message. False: no memory. */
#define KAFKA_MERGE(arena, array, key_of, out_repeats)                                                                 \
    (((array) = stele_kafka_merge_repeats((arena), (array), &array##_count, sizeof(*(array)), (key_of),                \
                                          (out_repeats))) != NULL)

/** The partitions that a request names. */
struct kafka_partition_set {
    struct kafka_key *keys; /* the caller adds them, and then sorts */
    size_t count;
};

/** An empty set with room for `capacity` keys. NULL: no memory. */
STELE_MUST_CHECK struct kafka_partition_set *stele_kafka_set_new(struct stele_arena *arena, size_t capacity);
void stele_kafka_set_add(struct kafka_partition_set *set, const char *topic, const int32_t *numbers, size_t count);
void stele_kafka_set_sort(struct kafka_partition_set *set);
/** The set must be sorted. A NULL set has every partition. */
bool stele_kafka_set_has(const struct kafka_partition_set *set, const char *topic, int32_t number);

#endif
