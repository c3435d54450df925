/* Sets of partitions, as members own them. */
#ifndef STELE_COORDINATOR_PARTITION_SET_H
#define STELE_COORDINATOR_PARTITION_SET_H

#include "base/uuid.h"

/** Has no padding, so the part before `epoch` can be a hash key. */
struct stele_set_item {
    struct stele_uuid topic_id;
    int32_t partition;
    int32_t epoch; /* if a member owns it: the member epoch in which it got it. No comparison looks at this. */
};

/** Sorted by topic id and partition, without duplicates. */
struct stele_partition_set {
    struct stele_set_item *items;
    size_t count;
};

/** Sorts the items and removes duplicates. */
void stele_partition_set_normalize(struct stele_partition_set *set);
/** NULL: the set does not have it. */
const struct stele_set_item *stele_partition_set_find(const struct stele_partition_set *set,
                                                      const struct stele_set_item *item);
bool stele_partition_set_has(const struct stele_partition_set *set, const struct stele_set_item *item);
bool stele_partition_set_equal(const struct stele_partition_set *a, const struct stele_partition_set *b);
/** The number of items that are in both sets. */
size_t stele_partition_set_common(const struct stele_partition_set *a, const struct stele_partition_set *b);
/** The index after the last item that has the topic of item `start`. */
size_t stele_partition_set_topic_end(const struct stele_partition_set *set, size_t start);
size_t stele_partition_set_topic_count(const struct stele_partition_set *set);

#endif
