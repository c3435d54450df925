/* What a group's last complete assignment covered. A group that may not grow goes on assigning that much. */
#include "coordinator/state/admission.h"

static void replace(struct stele_groups *groups, struct coord_group *group, const struct stele_partition_set *counts)
{
    if (!coord_has_failed(groups))
        stele_coord_set_partitions(groups, &group->extent.counts, counts);
}

void stele_coord_extent_set(struct stele_groups *groups, struct coord_group *group, struct coord_topic *const *topics,
                            size_t topic_count)
{
    if (groups->config.ledgers == NULL)
        return;
    struct stele_partition_set counts = {0};
    counts.items = stele_coord_arena_alloc(groups, &groups->scratch, topic_count, sizeof *counts.items);
    for (size_t i = 0; counts.items != NULL && i < topic_count; i++)
        counts.items[counts.count++] = (struct stele_set_item){topics[i]->id, (int32_t)topics[i]->partition_count, 0};
    replace(groups, group, &counts);
    group->extent.cluster_topic_count = groups->step->topics.count;
    group->extent.is_outgrown = false;
}

static void add_counts(struct stele_partition_set *counts, const struct stele_partition_set *set)
{
    for (size_t at = 0; at < set->count;) {
        at = stele_partition_set_topic_end(set, at);
        const struct stele_set_item *last = &set->items[at - 1];
        counts->items[counts->count++] =
            (struct stele_set_item){last->topic_id, last->partition + (last->partition < INT32_MAX), 0};
    }
}

void stele_coord_extent_cover_targets(struct stele_groups *groups, struct coord_group *group)
{
    if (groups->config.ledgers == NULL || group->members == NULL)
        return;
    struct stele_partition_set counts = group->extent.counts;
    size_t capacity = counts.count, kept = 0;
    for (const struct coord_member *member = group->members; member != NULL; member = member->hh.next)
        capacity += stele_partition_set_topic_count(&member->target);
    counts.items = stele_coord_arena_alloc(groups, &groups->scratch, capacity, sizeof *counts.items);
    if (counts.items == NULL)
        return;
    for (size_t i = 0; i < counts.count; i++)
        counts.items[i] = group->extent.counts.items[i];
    for (const struct coord_member *member = group->members; member != NULL; member = member->hh.next)
        add_counts(&counts, &member->target);
    stele_partition_set_normalize(&counts);
    for (size_t at = 0; at < counts.count;) {
        at = stele_partition_set_topic_end(&counts, at);
        counts.items[kept++] = counts.items[at - 1];
    }
    counts.count = kept;
    replace(groups, group, &counts);
    group->extent.cluster_topic_count = groups->step->topics.count;
}

void stele_coord_extent_clear(struct stele_groups *groups, struct coord_group *group)
{
    stele_mem_free(groups->mem, group->extent.counts.items);
    group->extent = (struct coord_extent){0};
}

size_t stele_coord_extent_of(const struct coord_group *group, const struct coord_topic *topic)
{
    const struct stele_partition_set *counts = &group->extent.counts;
    for (size_t low = 0, high = counts->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const int order = memcmp(&counts->items[middle].topic_id, &topic->id, sizeof topic->id);
        if (order == 0)
            return stele_min_size((size_t)counts->items[middle].partition, topic->partition_count);
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return 0;
}
