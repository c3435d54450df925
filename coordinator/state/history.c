/* The history of a group's rebalances. */
#include "coordinator/state/state.h"

void stele_coord_history_trim(struct stele_groups *groups, struct coord_group *group, size_t count)
{
    for (; group->history_count > count; group->history_count--) {
        struct coord_rebalance *oldest = STELE_CONTAINER_OF(group->history.next, struct coord_rebalance, link);
        stele_list_remove(&oldest->link);
        stele_mem_free(groups->mem, oldest);
    }
}

struct coord_rebalance *stele_coord_history_add(struct stele_groups *groups, struct coord_group *group,
                                                const struct stele_epoch_value *value)
{
    const char *cause = value->cause != NULL ? value->cause : "unknown", *detail = coord_text(value->detail);
    size_t cause_bytes = strlen(cause) + 1, detail_bytes = strlen(detail) + 1;
    struct coord_rebalance *rebalance = stele_coord_alloc(groups, 1, sizeof *rebalance + cause_bytes + detail_bytes);
    if (rebalance == NULL)
        return NULL;
    rebalance->entry = (struct stele_group_rebalance){
        .time_ms = value->time_ms,
        .group_epoch = value->epoch,
        .cause = memcpy(rebalance->text, cause, cause_bytes),
        .detail = memcpy(rebalance->text + cause_bytes, detail, detail_bytes),
        .member_count = value->member_count,
        .duration_ms = -1,
    };
    rebalance->start_ms = -1;
    stele_coord_history_trim(groups, group, STELE_GROUP_HISTORY_MAX - 1);
    stele_list_push(&group->history, &rebalance->link);
    group->history_count++;
    return rebalance;
}

void stele_coord_note_progress(struct stele_groups *groups, struct coord_group *group)
{
    enum stele_group_state state = group->type->state(group);
    if (state != STELE_GROUP_STABLE && state != STELE_GROUP_EMPTY)
        return;
    for (struct stele_list *link = group->history.prev; link != &group->history; link = link->prev) {
        struct coord_rebalance *rebalance = STELE_CONTAINER_OF(link, struct coord_rebalance, link);
        if (rebalance->start_ms < 0)
            return;
        rebalance->entry.duration_ms = groups->now_ms - rebalance->start_ms;
        rebalance->start_ms = -1;
    }
}
