#include "coordinator/groups/uncommitted.h"

#include "coordinator/common/consumer_protocol.h"
#include "coordinator/offsets/pending.h"
#include "coordinator/state/classic_state.h"

static bool lacks_offset(const struct stele_groups *groups, const struct coord_group *group, const char *topic,
                         int32_t partition)
{
    const struct coord_offset *offset = stele_coord_offset_find(groups, group, topic, partition);
    return offset == NULL || offset->value.offset < 0 || stele_coord_offset_is_orphan(groups, offset);
}

static size_t count_classic(const struct stele_groups *groups, const struct coord_group *group)
{
    size_t count = 0;
    for (const struct classic_member *member = group->classic->members; member != NULL; member = member->hh.next) {
        struct stele_classic_assignment assignment;
        stele_classic_assignment_read((struct kafka_bytes){member->assignment, member->assignment_bytes}, &assignment);
        for (struct stele_topic_entry topic; stele_topic_list_next(&assignment.topics, &topic);) {
            for (size_t i = 0; i < topic.partition_count; i++)
                count += lacks_offset(groups, group, topic.name,
                                      (int32_t)stele_get_u32(topic.partitions + i * sizeof(int32_t)));
        }
    }
    return count;
}

size_t stele_groups_count_uncommitted(const struct stele_groups *groups, const char *group_id)
{
    const struct coord_group *group = stele_coord_group_find(groups, group_id);
    size_t count = 0;
    if (group == NULL || group->is_share || !groups->is_loaded)
        return 0;
    if (group->classic != NULL && coord_text_equal(group->classic->protocol_type, STELE_CONSUMER_PROTOCOL_TYPE))
        count = count_classic(groups, group);
    for (const struct coord_slot *slot = group->slots; slot != NULL; slot = slot->hh.next) {
        const struct coord_topic *topic = stele_coord_topic_by_id(groups, &slot->key.topic_id);
        count += topic != NULL && lacks_offset(groups, group, topic->name, slot->key.partition);
    }
    return count;
}

void stele_groups_visit_without_offsets(const struct stele_groups *groups,
                                        void (*visit)(void *arg, const char *group_id), void *arg)
{
    for (const struct coord_group *group = groups->groups; group != NULL; group = group->hh.next) {
        if (group->offsets == NULL && !group->is_share && stele_coord_member_count(group) > 0)
            visit(arg, group->id);
    }
}
