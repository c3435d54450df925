/* How a partition is found: by its handle on the control shard, and by its key on its own. */
#include "node/partition/partition_struct.h"
#include "node/partition/partition_walk.h"

const struct stele_partition_key *stele_partition_key_of(const struct stele_partition *partition)
{
    return &partition->key;
}

const char *stele_partition_topic(const struct stele_partition *partition)
{
    return partition->topic;
}

int stele_partition_dir(const struct stele_partition *partition)
{
    return partition->dir;
}

bool stele_partition_has_dir(const struct stele_partition *partition)
{
    return partition->path[0] != 0;
}

struct stele_partition *stele_partition_next(struct stele_node_context *node, const struct stele_partition *previous)
{
    struct stele_list *link = previous != NULL ? previous->all.next : node->partitions.next;
    return link != &node->partitions ? STELE_CONTAINER_OF(link, struct stele_partition, all) : NULL;
}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wswitch-enum"

struct stele_partition *stele_partition_find(const struct stele_shard *shard, const struct stele_partition_key *key)
{
    struct stele_partition *partition = NULL;
    HASH_FIND(hh, shard->partitions, key, sizeof(*key), partition);
    return partition;
}

bool stele_partition__enter(struct stele_partition *partition)
{
    struct stele_mem *uthash_mem = partition->shard->env->mem;
    if (partition->hh.tbl == NULL)
        HASH_ADD(hh, partition->shard->partitions, key, sizeof(partition->key), partition);
    return partition->hh.tbl != NULL;
}

void stele_partition__leave(struct stele_partition *partition)
{
    struct stele_mem *uthash_mem = partition->shard->env->mem;
    if (partition->hh.tbl != NULL) {
        stele_partition_walks_skip(partition);
        HASH_DEL(partition->shard->partitions, partition);
    }
    partition->hh.tbl = NULL;
}

void stele_partition_forget_all(struct stele_shard *shard)
{
    struct stele_mem *uthash_mem = shard->env->mem;
    HASH_CLEAR(hh, shard->partitions);
}

#pragma GCC diagnostic pop
