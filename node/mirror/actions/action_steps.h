/* The first step of each action, and what the actions share. */
#ifndef STELE_NODE_MIRROR_ACTION_STEPS_H
#define STELE_NODE_MIRROR_ACTION_STEPS_H

#include "node/mirror/actions/action.h"
#include "node/mirror/survey/survey.h"

void stele_action_create(struct stele_mirror_task *task);
void stele_action_alter(struct stele_mirror_task *task);
void stele_action_delete(struct stele_mirror_task *task);
void stele_action_promote(struct stele_mirror_task *task);
void stele_action_failover(struct stele_mirror_task *task);
void stele_action_truncate(struct stele_mirror_task *task);
void stele_action_accept_gaps(struct stele_mirror_task *task);
void stele_action_adopt(struct stele_mirror_task *task);

static inline struct stele_mirror_action_run *stele_action_of(struct stele_mirror_task *task)
{
    return STELE_CONTAINER_OF(task, struct stele_mirror_action_run, task);
}

/** A local topic that the action applies to. */
struct stele_chosen_topic {
    struct stele_mirror_topic shown; /* as it was when it was chosen */
};

/** Chooses the request's topics, or all that are bound to the mirror, sorted by name. A named topic that is not bound
 * fails the task. */
void stele_action_choose(struct stele_mirror_action_run *run);
/** NULL: it has been deleted, or belongs to another mirror now. */
const struct stele_image_topic *stele_action_local(const struct stele_mirror_action_run *run,
                                                   const struct stele_chosen_topic *chosen);
/** A partition whose leader has not reported: it has the stop MIRROR_RETRYING, no names and no offsets. */
struct stele_mirror_partition stele_action_unreported(const struct stele_partition_state *state, int32_t number);
/** Lists the chosen partitions that are not in MIRROR_NONE, with the collected progress. `keeps` filters them; NULL
 * keeps all. */
void stele_action_list_partitions(struct stele_mirror_action_run *run,
                                  bool (*keeps)(const struct stele_mirror_partition *partition));
/** The last step: waits until no chosen partition is in `state`. */
void stele_action_await(struct stele_mirror_action_run *run, enum stele_mirror_state state);
/** Those after STELE_MIRROR_WARNINGS_MAX are dropped. `text` must be in the task's arena. */
void stele_action_warn(struct stele_mirror_action_run *run, const char *text);
void stele_action_log(struct stele_mirror_action_run *run, const char *text);
/** Shows the survey's topics in the response, instead of the chosen ones. */
void stele_action_show_survey(struct stele_mirror_action_run *run);

/* node/mirror/actions/action_check.c */

/** A wait, after a survey that checked rights. It fails the task if the source lacks an API or an ACL that the
 * definition needs, and warns of items that match nothing and of groups that cannot be copied. */
void stele_action_check_source(struct stele_mirror_task *task, stele_mirror_step *next);
/** Also safe if no check has begun. */
void stele_action_cancel_check(struct stele_mirror_action_run *run);

/* node/mirror/actions/action_define.c, for an adoption too. */

/** Gives the task the request's definition, or fails it. */
void stele_action_take_definition(struct stele_mirror_action_run *run);
/** In a turn: adds the mirror with the task's definition. */
void stele_action_add_mirror(struct stele_mirror_task *task, bool is_promoted);

/** The first few of many names, for a message. All zero is empty. */
struct stele_name_list {
    char text[240];
    size_t bytes;
    int64_t count, shown;
};

/** `partition` -1: the name alone. */
void stele_name_list_add(struct stele_name_list *list, const char *name, int32_t partition);
/** Such as "orders-0, orders-1 and 3 more", in the task's arena. */
const char *stele_name_list_text(struct stele_mirror_task *task, const struct stele_name_list *list);

#endif
