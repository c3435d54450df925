/* Whether a group may change now. A step cannot be undone, so this is decided before it changes anything. */
#include "coordinator/state.h"

int64_t stele_groups_membership_end(const struct stele_groups *groups, const char *group_id)
{
    return stele_coord_membership_end(groups, stele_coord_group_find(groups, group_id));
}

static bool put_off(struct stele_groups *groups, struct coord_group *group, int64_t delay_ms)
{
    stele_coord_timer_set(&group->assignment_timer, groups->now_ms + delay_ms);
    return false;
}

bool stele_coord_may_follow(struct stele_groups *groups, struct coord_group *group)
{
    return group->members == NULL || !groups->step->is_read_only || put_off(groups, group, 1);
}

bool stele_coord_may_assign(struct stele_groups *groups, struct coord_group *group, size_t partition_count)
{
    (void)partition_count;
    return !groups->step->is_read_only || put_off(groups, group, 1);
}
