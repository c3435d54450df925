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
    if (group->members != NULL && groups->step->is_read_only)
        return put_off(groups, group, 1);
    for (struct coord_member *member = group->members; member != NULL; member = member->hh.next) {
        stele_coord_subscription_resolve(groups, member->subscription, NULL);
        if (!stele_coord_subscription_is_current(groups, member->subscription))
            return put_off(groups, group, 1);
    }
    return true;
}

bool stele_coord_may_assign(struct stele_groups *groups, struct coord_group *group, size_t partition_count)
{
    (void)partition_count;
    /* With a pattern that is only partly matched, the assignor would revoke partitions. */
    for (const struct coord_member *member = group->members; member != NULL; member = member->hh.next) {
        if (!stele_coord_subscription_is_current(groups, member->subscription) ||
            member->topics_hash != member->subscription->hash) {
            group->seen_seq = 0;
            return put_off(groups, group, 1);
        }
    }
    return !groups->step->is_read_only || put_off(groups, group, 1);
}
