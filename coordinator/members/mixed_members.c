/* A classic member of a consumer group: translating between its ConsumerProtocol bytes and the group's state. */
#include "coordinator/members/migration.h"

bool stele_mixed_read_subscription(struct kafka_bytes metadata, struct stele_classic_subscription *out_subscription)
{
    return stele_classic_subscription_read(metadata, out_subscription) &&
           out_subscription->topics.topic_count <= STELE_GROUP_TOPICS_MAX &&
           out_subscription->owned.partition_count <= COORD_OWNED_MAX;
}

static struct stele_classic_subscription subscription_of(const struct coord_member *member)
{
    struct stele_classic_subscription subscription;
    if (!stele_mixed_read_subscription(member->choices.items[0].metadata, &subscription))
        return (struct stele_classic_subscription){0}; /* only a damaged record has such bytes */
    return subscription;
}

struct stele_partition_set stele_mixed_read_partitions(struct stele_groups *groups, struct stele_topic_list list)
{
    const struct stele_group_topics *topics = &groups->step->topics;
    struct stele_partition_set set = {0};
    if (list.partition_count > 0)
        set.items = stele_coord_alloc(groups, list.partition_count, sizeof *set.items);
    for (struct stele_topic_entry entry; set.items != NULL && stele_topic_list_next(&list, &entry);) {
        const struct stele_metadata_topic *topic = topics->find(topics->arg, entry.name);
        for (size_t i = 0; topic != NULL && i < entry.partition_count; i++) {
            uint32_t partition = stele_get_u32(entry.partitions + i * sizeof partition);
            if (partition < topic->partition_count)
                set.items[set.count++] = (struct stele_set_item){topic->topic_id, (int32_t)partition, 0};
        }
    }
    stele_partition_set_normalize(&set);
    return set;
}

void stele_mixed_take_report(struct stele_groups *groups, struct coord_member *member)
{
    struct stele_partition_set owned = stele_mixed_read_partitions(groups, subscription_of(member).owned);
    stele_coord_set_partitions(groups, &member->reported, &owned);
    stele_mem_free(groups->mem, owned.items);
    member->has_reported = true;
}

static void take_rack(struct stele_groups *groups, struct coord_member *member, struct kafka_bytes bytes)
{
    char rack[STELE_GROUP_ID_BYTES_MAX + 1] = "";
    if (bytes.count > 0)
        memcpy(rack, bytes.at, stele_min_size(bytes.count, STELE_GROUP_ID_BYTES_MAX));
    rack[stele_coord_prefix_bytes(rack, STELE_GROUP_ID_BYTES_MAX)] = 0;
    stele_coord_set_text(groups, &member->rack, rack[0] != 0 ? rack : NULL);
}

struct coord_subscription *stele_mixed_acquire_subscription(struct stele_groups *groups, struct stele_topic_list topics)
{
    const char **names = stele_coord_arena_alloc(groups, &groups->scratch, topics.topic_count, sizeof *names);
    size_t count = 0;
    for (struct stele_topic_entry entry; !coord_has_failed(groups) && stele_topic_list_next(&topics, &entry);) {
        size_t bytes = strlen(entry.name) + 1;
        char *name = stele_coord_arena_alloc(groups, &groups->scratch, bytes, 1);
        if (name != NULL)
            names[count++] = memcpy(name, entry.name, bytes);
    }
    return stele_coord_subscription_acquire(groups, names, count, NULL);
}

bool stele_mixed_take_subscription(struct stele_groups *groups, struct coord_member *member)
{
    struct stele_classic_subscription given = subscription_of(member);
    stele_mixed_take_report(groups, member);
    take_rack(groups, member, given.rack);
    struct coord_subscription *subscription = stele_mixed_acquire_subscription(groups, given.topics);
    if (subscription == NULL)
        return false;
    if (subscription == member->subscription) {
        stele_coord_subscription_release(groups, subscription);
        return false;
    }
    stele_coord_subscription_resolve(groups, subscription, NULL);
    stele_coord_member_subscribe(groups, member, subscription);
    return true;
}

bool stele_mixed_has_stale_report(const struct coord_member *member)
{
    return stele_partition_set_common(&member->reported, &member->assigned) +
               stele_partition_set_common(&member->reported, &member->revoking) <
           member->reported.count;
}

struct kafka_bytes stele_mixed_write_assignment(struct stele_groups *groups, const struct coord_member *member,
                                                const struct stele_partition_set *set, bool hides,
                                                struct stele_arena *arena)
{
    const struct stele_group_step *step = groups->step;
    const char **names =
        stele_coord_arena_alloc(groups, &groups->scratch, stele_partition_set_topic_count(set), sizeof *names);
    if (names == NULL)
        return (struct kafka_bytes){0};
    size_t count = 0, capacity = STELE_ASSIGNMENT_BYTES + set->count * sizeof(int32_t);
    for (size_t at = 0, t = 0; at < set->count; at = stele_partition_set_topic_end(set, at), t++) {
        const char *name = stele_coord_topic_name(groups, &set->items[at].topic_id);
        if (name[0] == 0 || (hides && step->may_see != NULL && !step->may_see(step->viewer, name)))
            continue;
        names[t] = name;
        count++;
        capacity += STELE_ASSIGNMENT_TOPIC_BYTES + strlen(name);
    }
    uint8_t *bytes = stele_coord_arena_alloc(groups, arena, capacity, 1);
    if (bytes == NULL)
        return (struct kafka_bytes){0};
    struct stele_writer writer = stele_writer_of(bytes, capacity);
    stele_classic_assignment_begin(&writer, subscription_of(member).version, count);
    for (size_t at = 0, end, t = 0; at < set->count; at = end, t++) {
        end = stele_partition_set_topic_end(set, at);
        if (names[t] == NULL)
            continue;
        stele_classic_assignment_topic(&writer, names[t], end - at);
        for (; at < end; at++)
            stele_write_i32(&writer, set->items[at].partition);
    }
    stele_classic_assignment_end(&writer);
    return (struct kafka_bytes){bytes, stele_writer_pos(&writer)};
}
