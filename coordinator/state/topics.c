/* The machine's copy of the topics that it uses. A new version of the cluster's topics costs one lookup per topic in
 * use; groups and offsets are visited only if one of those has changed. */
#include "coordinator/state/state.h"

struct coord_topic *stele_coord_topic_find(const struct stele_groups *groups, const char *name)
{
    struct coord_topic *topic;
    HASH_FIND_STR(groups->topics, name, topic);
    return topic;
}

struct coord_topic *stele_coord_topic_by_id(const struct stele_groups *groups, const struct stele_uuid *id)
{
    struct coord_topic *topic;
    HASH_FIND(id_hh, groups->topics_by_id, id, sizeof *id, topic);
    return topic;
}

static void mark_missing(struct stele_groups *groups, struct coord_topic *topic)
{
    if (topic->exists)
        HASH_DELETE(id_hh, groups->topics_by_id, topic);
    topic->exists = false;
    topic->partition_count = 0;
}

/** Returns whether the topic that had this name is gone. */
static bool refresh(struct stele_groups *groups, struct coord_topic *topic)
{
    const struct stele_group_topics *topics = &groups->step->topics;
    const struct stele_metadata_topic *now = topics->find(topics->arg, topic->name);
    bool is_gone = topic->exists && (now == NULL || !stele_uuid_equal(&now->topic_id, &topic->id));
    if (is_gone) {
        mark_missing(groups, topic);
        topic->change = "topic deleted";
        topic->changed_seq = ++groups->seq;
    }
    if (now == NULL)
        return is_gone;
    if (!topic->exists) {
        topic->id = now->topic_id;
        topic->is_internal = now->is_internal;
        HASH_ADD(id_hh, groups->topics_by_id, id, sizeof topic->id, topic);
        topic->exists = topic->id_hh.tbl != NULL;
        topic->change = is_gone ? "topic re-created" : "topic created";
        topic->first_count = (int32_t)now->partition_count;
        topic->created_seq = topic->changed_seq = ++groups->seq;
        stele_list_remove(&topic->link);
        stele_list_push(&groups->topics_by_age, &topic->link);
    } else if (topic->partition_count != now->partition_count) {
        topic->change = "partitions added";
        topic->first_added = (int32_t)topic->partition_count;
        topic->earlier_seq = topic->changed_seq;
        topic->changed_seq = ++groups->seq;
    }
    topic->partition_count = now->partition_count;
    return is_gone;
}

static struct coord_topic *add(struct stele_groups *groups, const char *name)
{
    size_t bytes = strlen(name);
    struct coord_topic *topic = stele_coord_alloc(groups, 1, sizeof *topic + bytes + 1);
    if (topic == NULL)
        return NULL;
    memcpy(topic->name, name, bytes + 1);
    HASH_ADD_KEYPTR(hh, groups->topics, topic->name, (unsigned)bytes, topic);
    if (topic->hh.tbl == NULL) {
        stele_mem_free(groups->mem, topic);
        return NULL;
    }
    topic->serial = ++groups->seq;
    stele_list_init(&topic->link);
    if (groups->step != NULL)
        refresh(groups, topic);
    return topic;
}

static void free_if_unused(struct stele_groups *groups, struct coord_topic *topic)
{
    if (topic->refs > 0 || (groups->has_all_topics && topic->exists))
        return;
    mark_missing(groups, topic);
    HASH_DELETE(hh, groups->topics, topic);
    stele_list_remove(&topic->link);
    stele_mem_free(groups->mem, topic);
}

struct coord_topic *stele_coord_topic_acquire(struct stele_groups *groups, const char *name)
{
    struct coord_topic *topic = stele_coord_topic_find(groups, name);
    if (topic == NULL)
        topic = add(groups, name);
    if (topic != NULL)
        topic->refs++;
    return topic;
}

void stele_coord_topic_release(struct stele_groups *groups, struct coord_topic *topic)
{
    topic->refs--;
    free_if_unused(groups, topic);
}

void stele_coord_topics_complete(struct stele_groups *groups)
{
    const struct stele_group_topics *topics = &groups->step->topics;
    groups->has_all_topics = true;
    for (size_t i = 0; i < topics->count && !coord_has_failed(groups); i++) {
        const char *name = topics->at(topics->arg, i)->name;
        if (stele_coord_topic_find(groups, name) == NULL)
            add(groups, name);
    }
}

void stele_coord_topics_trim(struct stele_groups *groups)
{
    groups->has_all_topics = false;
    for (struct coord_topic *topic = groups->topics, *next; topic != NULL; topic = next) {
        next = topic->hh.next;
        free_if_unused(groups, topic);
    }
}

void stele_coord_topics_update(struct stele_groups *groups)
{
    int64_t version = groups->step->topics.version;
    uint64_t seq = groups->seq;
    /* While this node lagged behind a stored offset, it could not tell whether that offset's topic was deleted. */
    bool has_orphans = groups->topics_version < groups->awaited_version && version >= groups->awaited_version;
    groups->topics_version = version;
    for (struct coord_topic *topic = groups->topics, *next; topic != NULL; topic = next) {
        next = topic->hh.next;
        has_orphans |= refresh(groups, topic);
        free_if_unused(groups, topic);
    }
    if (groups->has_all_topics)
        stele_coord_topics_complete(groups);
    if (groups->seq != seq)
        groups->changed_seq = groups->seq;
    if (groups->seq != seq || has_orphans)
        stele_coord_schedule_sweep(groups, has_orphans);
}

const char *stele_coord_topic_name(const struct stele_groups *groups, const struct stele_uuid *id)
{
    const struct coord_topic *used = stele_coord_topic_by_id(groups, id);
    if (used != NULL)
        return used->name;
    /* A member can still own partitions of a topic that it no longer subscribes to. */
    const struct stele_group_topics *topics = &groups->step->topics;
    for (size_t i = 0; i < topics->count; i++) {
        const struct stele_metadata_topic *topic = topics->at(topics->arg, i);
        if (stele_uuid_equal(&topic->topic_id, id))
            return topic->name;
    }
    return "";
}

const struct stele_topic_partitions *stele_coord_response_set(struct stele_groups *groups,
                                                              const struct stele_partition_set *set, size_t *out_count)
{
    struct stele_topic_partitions *topics =
        stele_coord_response_array(groups, stele_partition_set_topic_count(set), sizeof *topics);
    int32_t *partitions = stele_coord_response_array(groups, set->count, sizeof *partitions);
    *out_count = 0;
    for (size_t i = 0; topics != NULL && partitions != NULL && i < set->count;) {
        size_t end = stele_partition_set_topic_end(set, i);
        const struct stele_uuid *id = &set->items[i].topic_id;
        topics[(*out_count)++] = (struct stele_topic_partitions){
            *id, stele_coord_response_text(groups, stele_coord_topic_name(groups, id)), &partitions[i], end - i};
        for (; i < end; i++)
            partitions[i] = set->items[i].partition;
    }
    return topics;
}
