/* Loading. Compaction can leave a group's records in any order, so each record only replaces its own part of the
 * state. What depends on several records is derived at the end. */
#include "base/check.h"
#include "coordinator/state.h"

static void replay_offset(struct stele_groups *groups, struct coord_group *group,
                          const struct stele_group_record *record)
{
    if (!record->is_tombstone) {
        stele_coord_offset_put(groups, group, record->topic, record->partition, &record->offset);
        groups->awaited_version = stele_max_i64(groups->awaited_version, record->offset.topics_version);
        return;
    }
    struct coord_offset *offset = stele_coord_offset_find(groups, group, record->topic, record->partition);
    if (offset != NULL)
        stele_coord_offset_free(groups, group, offset);
}

static const struct coord_group_type *type_of(const struct stele_group_record *record)
{
    size_t i = 0;
    while (i + 1 < COORD_GROUP_TYPES && (stele_coord_group_type(i)->records >> (unsigned)record->type & 1) == 0)
        i++;
    STELE_ASSERT(stele_coord_group_type(i)->records >> (unsigned)record->type & 1);
    return stele_coord_group_type(i);
}

enum stele_err stele_groups_replay(struct stele_groups *groups, int64_t timestamp_ms, const uint8_t *key,
                                   size_t key_bytes, const uint8_t *value, size_t value_bytes)
{
    STELE_ASSERT(!groups->is_loaded);
    struct stele_group_record record;
    stele_arena_reset(&groups->scratch);
    enum stele_err err = stele_group_record_read(&groups->scratch, key, key_bytes, value, value_bytes, &record);
    if (err != STELE_OK || record.type == STELE_GROUP_RECORD_UNKNOWN)
        return err;
    struct coord_group *group = stele_coord_group_find(groups, record.group_id);
    if (group == NULL && !record.is_tombstone)
        group = stele_coord_group_add(groups, record.group_id);
    if (group == NULL)
        return groups->failure;
    if (record.type == STELE_GROUP_RECORD_OFFSET)
        replay_offset(groups, group, &record);
    else
        type_of(&record)->replay(groups, group, &record, timestamp_ms);
    if (group->records == 0 && group->members == NULL && group->offsets == NULL)
        stele_coord_group_free(groups, group);
    return groups->failure;
}

enum stele_err stele_groups_loaded(struct stele_groups *groups, struct stele_group_step *step, int64_t end_offset)
{
    STELE_ASSERT(!groups->is_loaded);
    groups->is_loaded = true;
    groups->end_offset = groups->removal_end_offset = end_offset;
    if (!stele_coord_begin(groups, step))
        return stele_coord_end(groups, 0);
    /* No group has seen the topics yet, even if none of them exists. */
    groups->changed_seq = ++groups->seq;
    groups->next_expiry_ms = step->now_ms + groups->config.retention_check_ms;
    for (struct coord_group *group = groups->groups; group != NULL && !coord_has_failed(groups);
         group = group->hh.next) {
        group->end_offset = group->membership_end_offset = end_offset;
        for (size_t i = 0; i < COORD_GROUP_TYPES; i++)
            stele_coord_group_type(i)->restore(groups, group);
        coord_check(groups, group);
    }
    stele_coord_schedule_sweep(groups, true);
    return stele_coord_end(groups, groups->end_offset);
}
