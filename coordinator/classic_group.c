/* The operations of a classic group, whose members compute the assignment. */
#include "coordinator/classic_state.h"

static size_t member_count(const struct coord_group *group)
{
    return HASH_COUNT(group->classic->members);
}

static bool is_in_use(const struct coord_group *group)
{
    return group->classic->members != NULL || group->classic->pending != NULL;
}

static enum stele_group_state state(const struct coord_group *group)
{
    return group->classic->state;
}

static const char *protocol_type(const struct coord_group *group)
{
    return coord_text(group->classic->protocol_type);
}

static enum stele_err admit_consumer(struct stele_groups *groups, const struct coord_group *group,
                                     struct stele_error *error)
{
    (void)groups;
    if (group->classic->members == NULL)
        return STELE_OK;
    return stele_error_set(error, STELE_GROUP_ID_NOT_FOUND,
                           "group %s has members of Kafka's classic protocol, and a group cannot mix protocols; "
                           "stop those consumers first, or use another group",
                           group->id);
}

static const struct coord_group_type operations = {
    .records = COORD_HAS(CLASSIC),
    .replay = stele_classic_replay,
    .restore = stele_classic_restore,
    .clear = stele_classic_clear,
    .erase = stele_classic_erase,
    .member_count = member_count,
    .is_in_use = is_in_use,
    .state = state,
    .protocol_type = protocol_type,
    .describe = stele_classic_describe,
    .stamp_subscribed = stele_classic_stamp_subscribed,
    .admit_commit = stele_classic_admit_commit,
    .admit_consumer = admit_consumer,
    .become_consumer = stele_classic_erase,
};

const struct coord_group_type *stele_classic_group_type(void)
{
    return &operations;
}
