/* What the control shard may read of a partition. */
#include "node/partition/partition_struct.h"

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
