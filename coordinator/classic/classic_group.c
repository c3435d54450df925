/* The operations of a classic group, whose members compute the assignment. */
#include "coordinator/members/migration.h"
#include "coordinator/state/classic_state.h"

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

static const struct coord_group_type operations = {
    .records = COORD_HAS(CLASSIC) | COORD_HAS(CLASSIC_NOTE),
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
    .admit_consumer = stele_migration_admit_upgrade,
    .become_consumer = stele_migration_upgrade,
    .join = stele_classic_join,
    .sync = stele_classic_sync,
    .heartbeat = stele_classic_heartbeat,
    .leave = stele_classic_leave,
    .end_leaving = stele_classic_end_leaving,
};

const struct coord_group_type *stele_classic_group_type(void)
{
    return &operations;
}
