/* An immutable set of partitions. The reference count is not atomic: threads that share a set hold a lock. */
#ifndef STELE_CLIENT_PARTITION_SET_H
#define STELE_CLIENT_PARTITION_SET_H

#include "base/arena.h"
#include "proto/api.h"

struct set_partition {
    struct stele_uuid topic_id;
    int32_t partition;
    const char *topic;
};

struct partition_set {
    struct stele_mem *mem;
    int refs;
    bool is_partial; /* topics without a name were left out */
    size_t count;
    struct set_partition items[]; /* sorted by topic id and partition */
};

/* Wherever a set is read, NULL is the empty set. */

/** Copies `topics`. A topic whose name is "" takes its name from `names`, or is left out. NULL: no memory. */
STELE_MUST_CHECK struct partition_set *stele_partition_set__new(struct stele_mem *mem,
                                                                const struct stele_topic_partitions *topics,
                                                                size_t count, const struct partition_set *names);
struct partition_set *stele_partition_set__ref(struct partition_set *set);
/** Drops the reference and sets *inout_set to NULL. */
void stele_partition_set__clear(struct partition_set **inout_set);
bool stele_partition_set__has(const struct partition_set *set, const struct stele_uuid *topic_id, int32_t partition);
/** NULL: the set has no partition of that topic. */
const char *stele_partition_set__name(const struct partition_set *set, const struct stele_uuid *topic_id);
bool stele_partition_set__is_subset(const struct partition_set *set, const struct partition_set *of);
/** The union of `sets` in its wire form, in `arena`. Errors: NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_partition_set__union(struct stele_arena *arena,
                                                           const struct partition_set *const *sets, size_t set_count,
                                                           const struct stele_topic_partitions **out_topics,
                                                           size_t *out_count);

#endif
