/* An AlterMirror request at the active controller.
 *
 * Invariants
 *  1. An action keeps nothing that a repetition needs. After a timeout or a change of the controller, the same request
 *     finishes the job.
 *  2. All checks come before the first write. A topic's partitions are promoted or adopted in one batch. */
#ifndef STELE_NODE_MIRROR_ACTION_H
#define STELE_NODE_MIRROR_ACTION_H

#include "node/mirror/definition/selection.h"
#include "node/mirror/differences/findings.h"
#include "node/mirror/poll/poller.h"
#include "node/mirror/task/task.h"

enum { STELE_MIRROR_ACTIONS_MAX = 16, STELE_MIRROR_NAMED_TOPICS_MAX = 10000, STELE_MIRROR_WARNINGS_MAX = 32 };

struct stele_mirror_actions {
    struct stele_mirror_pollers *pollers;
    struct stele_list running;
    int count;
};

/** Lives in the caller's memory until it is dropped. */
struct stele_mirror_action_run {
    /* Set by the caller; the rest is zero at first. */
    const struct stele_alter_mirror_request *request;  /* lasts until the drop */
    void (*done)(struct stele_mirror_action_run *run); /* on the control shard, perhaps from inside begin */

    struct stele_alter_mirror_response response; /* from `done` until the drop */

    /* For the files of the actions (node/mirror/actions/action_steps.h). */
    struct stele_list link;
    struct stele_mirror_actions *actions;
    struct stele_mirror_task task;
    struct stele_timer deadline;
    struct stele_poll_hold hold;
    int64_t timeout_ms;
    struct stele_definition_check *check;
    struct stele_mirror_items unmatched; /* these three are for the response */
    const char *const *refused_groups;
    size_t refused_group_count;
    struct stele_error acls_error;
    struct stele_mirror_comparison *comparison;
    struct stele_findings findings;
    bool is_compared; /* `findings` is complete */
    struct stele_chosen_topic *chosen;
    size_t chosen_count, cursor;
    struct stele_mirror_partition *partitions; /* those of the response */
    size_t partition_count;
    struct stele_mirror_survey *first_survey;
    struct stele_asked_partition *logs;
    const char *warnings[STELE_MIRROR_WARNINGS_MAX];
    size_t warning_count;
    enum stele_mirror_state
        awaited;       /* the action ends when no chosen partition is in this state; NONE: it does not wait */
    bool is_committed; /* a timeout is no error any more, because the poller does the rest */
};

void stele_mirror_actions_init(struct stele_mirror_actions *actions, struct stele_mirror_pollers *pollers);
/** The image, the active controller or the node's phase may have changed. */
void stele_mirror_actions_look(struct stele_mirror_actions *actions);

/** On the control shard. */
void stele_mirror_action_begin(struct stele_mirror_actions *actions, struct stele_mirror_action_run *run);
/** From any shard after `done`, or when the node is freed. Also safe on one that never began. */
void stele_mirror_action_drop(struct stele_mirror_action_run *run);

#endif
