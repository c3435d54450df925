#include "node/partition/partition_walk.h"

#include "node/partition/partition_struct.h"

enum { SLICE_US = 1000 };

static struct stele_partition_walk *walk_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_partition_walk, link);
}

static void run_slice(struct stele_timer *timer)
{
    struct stele_partition_walk *walk = STELE_CONTAINER_OF(timer, struct stele_partition_walk, timer);
    struct stele_shard *shard = walk->shard;
    const int64_t end_us = stele_env_mono_us(shard->env) + SLICE_US;
    for (int count = 0; walk->next != NULL; count++) {
        if (count == STELE_WALK_SLICE || (count > 0 && stele_env_mono_us(shard->env) >= end_us)) {
            stele_shard_arm(shard, timer, 0); /* a deadline that has passed fires in the next turn */
            return;
        }
        struct stele_partition *partition = walk->next;
        walk->next = partition->hh.next;
        walk->each(walk, partition);
        if (walk->shard == NULL)
            return;
    }
    stele_partition_walk_cancel(walk);
    if (walk->done != NULL)
        walk->done(walk, shard);
}

void stele_partition_walk_begin(struct stele_partition_walk *walk, struct stele_shard *shard)
{
    if (walk->shard != NULL)
        return;
    walk->shard = shard;
    walk->next = shard->partitions;
    stele_list_push(&shard->walks, &walk->link);
    stele_timer_init(&walk->timer, run_slice);
    run_slice(&walk->timer);
}

void stele_partition_walk_cancel(struct stele_partition_walk *walk)
{
    if (walk->shard == NULL)
        return;
    stele_timer_cancel(walk->shard->wheel, &walk->timer);
    stele_list_remove(&walk->link);
    walk->shard = NULL;
}

void stele_partition_walks_skip(const struct stele_partition *partition)
{
    struct stele_list *walks = &partition->shard->walks;
    for (struct stele_list *at = walks->next; at != walks; at = at->next) {
        if (walk_at(at)->next == partition)
            walk_at(at)->next = partition->hh.next;
    }
}

void stele_partition_walks_cancel(struct stele_shard *shard)
{
    while (!stele_list_is_empty(&shard->walks))
        stele_partition_walk_cancel(walk_at(shard->walks.next));
}
