/* The two ways to continue a stopped partition with its topic: truncating it to where it agrees with the source, and
 * accepting that it may lack tombstones. */
#include "base/guard.h"
#include "node/controller/active_partitions.h"
#include "node/controller/mirror_states.h"
#include "node/mirror/actions/action_steps.h"
#include "node/mirror/copiers/offset_copier.h"

#include <stdlib.h>
#include <string.h>

/* Lists the partitions that `keeps` wants, and warns of those about which nothing is known. */
static void list_stopped(struct stele_mirror_action_run *run,
                         bool (*keeps)(const struct stele_mirror_partition *partition))
{
    struct stele_mirror_task *task = &run->task;
    struct stele_name_list unknown = {.count = 0};
    stele_action_choose(run);
    for (size_t i = 0; i < run->chosen_count; i++) {
        const struct stele_image_topic *topic = stele_action_local(run, &run->chosen[i]);
        for (int32_t number = 0; number < topic->partition_count; number++) {
            if (topic->partitions[number].state.mirror_state == STELE_MIRROR_COPYING &&
                stele_mirror_task_progress_of(task, topic, number) == NULL)
                stele_name_list_add(&unknown, topic->name, number);
        }
    }
    if (unknown.count > 0)
        stele_action_warn(run,
                          stele_mirror_task_text(
                              task, "no leader has reported on %s; repeat the command if they turn out to be stopped",
                              stele_name_list_text(task, &unknown)));
    stele_action_list_partitions(run, keeps);
}

/* The topic of a listed partition, if the partition is still in the leader epoch of its leader's report. */
static const struct stele_image_topic *unchanged_topic(struct stele_mirror_task *task,
                                                       const struct stele_mirror_partition *partition)
{
    const struct stele_image_topic *topic = stele_image_topic_named(stele_mirror_task_image(task), partition->topic);
    const struct stele_image_partition *known = stele_image_partition_of(topic, partition->partition);
    if (known != NULL && stele_mirror_task_owns(task, topic) && known->state.leader_epoch == partition->leader_epoch &&
        known->state.mirror_state == STELE_MIRROR_COPYING)
        return topic;
    stele_mirror_task_fail(task, STELE_OPERATION_NOT_ATTEMPTED,
                           "%s-%d has got another leader or was deleted meanwhile; repeat the command",
                           partition->topic, (int)partition->partition);
    return NULL;
}

/* Truncate. */

static bool has_diverged(const struct stele_mirror_partition *partition)
{
    return partition->state == STELE_MIRROR_COPYING && partition->stop == STELE_MIRROR_DIVERGED &&
           partition->diverged_offset >= 0;
}

static void add_truncations(struct stele_mirror_task *task, struct stele_active_turn *turn)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    for (; run->cursor < run->partition_count && turn->count < STELE_MIRROR_BATCH_PARTITIONS; run->cursor++) {
        const struct stele_mirror_partition *partition = &run->partitions[run->cursor];
        const struct stele_image_topic *topic = unchanged_topic(task, partition);
        if (topic == NULL)
            return;
        struct stele_partition_state state = topic->partitions[partition->partition].state;
        stele_mirror_state_truncate(&state, partition->diverged_offset);
        stele_mirror_task_add_partition(task, &topic->topic_id, partition->partition, &state);
        if (partition->end_offset > partition->diverged_offset)
            stele_mirror_task_add(
                task, &(struct stele_metadata_record){.kind = STELE_METADATA_LOST_RANGE,
                                                      .u.lost_range = {.topic_id = topic->topic_id,
                                                                       .partition = partition->partition,
                                                                       .leader_epoch = state.leader_epoch,
                                                                       .first_offset = partition->diverged_offset,
                                                                       .end_offset = partition->end_offset}});
    }
}

static void write_truncations(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    if (run->cursor < run->partition_count)
        stele_mirror_task_write(task, add_truncations, write_truncations);
    else
        stele_action_await(run, STELE_MIRROR_TRUNCATING);
}

static void offsets_lowered(struct stele_mirror_task *task, const struct stele_offset_copy_result *result)
{
    if (result->error.err != STELE_OK)
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                               "nothing is truncated, because the group offsets cannot be set back: %.400s; repeat the "
                               "command",
                               result->error.text);
    write_truncations(task);
}

/* A group that has read the records that are given up would skip those that take their offsets. This comes first,
 * because a repeated command no longer finds a partition that is truncated. */
static void lower_offsets(struct stele_mirror_action_run *run)
{
    struct stele_mirror_task *task = &run->task;
    const struct stele_offset_copy copy = {
        .groups = "", .truncated = run->partitions, .truncated_count = run->partition_count, .done = offsets_lowered};
    task->doing = "setting the group offsets back";
    stele_offsets_copy(task, &copy);
}

static int compare_losses(const void *a, const void *b)
{
    const struct stele_mirror_loss *left = a, *right = b;
    const int order = strcmp(left->topic, right->topic);
    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

/* A list that is not sorted can only cause a refusal. */
static bool is_confirmed(const struct stele_alter_mirror_request *request,
                         const struct stele_mirror_partition *partition)
{
    const struct stele_mirror_loss key = {.topic = partition->topic, .partition = partition->partition};
    const struct stele_mirror_loss *loss =
        request->loss_count > 0 ? bsearch(&key, request->losses, request->loss_count, sizeof(key), compare_losses)
                                : NULL;
    return loss != NULL && loss->first_offset <= partition->diverged_offset &&
           loss->end_offset >= partition->end_offset;
}

static void check_confirmed(struct stele_mirror_action_run *run)
{
    struct stele_name_list more = {.count = 0};
    for (const struct stele_mirror_partition *at = run->partitions; at < run->partitions + run->partition_count; at++) {
        if (at->diverged_offset < at->end_offset && !is_confirmed(run->request, at) && STELE_GUARD(366))
            stele_name_list_add(&more, at->topic, at->partition);
    }
    if (more.count > 0)
        stele_mirror_task_fail(&run->task, STELE_POLICY_VIOLATION,
                               "nothing is truncated, because %s would give up offsets that were not confirmed; repeat "
                               "the command to review them",
                               stele_name_list_text(&run->task, &more));
}

static void list_diverged(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    list_stopped(run, has_diverged);
    if (!run->request->validate_only)
        check_confirmed(run);
    if (run->request->validate_only || task->error.err != STELE_OK)
        stele_mirror_task_end(task);
    else if (run->partition_count > 0)
        lower_offsets(run);
    else
        write_truncations(task);
}

void stele_action_truncate(struct stele_mirror_task *task)
{
    stele_mirror_task_collect(task, list_diverged);
}

/* Accept gaps. */

static bool has_missed_tombstones(const struct stele_mirror_partition *partition)
{
    return partition->state == STELE_MIRROR_COPYING && partition->stop == STELE_MIRROR_TOMBSTONES_MISSED;
}

static void add_acceptances(struct stele_mirror_task *task, struct stele_active_turn *turn)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    const int64_t now_ms = stele_env_wall_ms(task->active->shard->env);
    (void)turn;
    for (size_t i = 0; i < run->partition_count; i++) {
        if (i > 0 && run->partitions[i].topic == run->partitions[i - 1].topic)
            continue;
        const struct stele_image_topic *topic = unchanged_topic(task, &run->partitions[i]);
        if (topic == NULL)
            return;
        struct stele_mirror_binding binding = *topic->binding;
        binding.caught_up_ms = stele_max_i64(now_ms, binding.caught_up_ms + 1);
        stele_mirror_task_add_binding(task, &topic->topic_id, binding);
    }
}

static void gaps_accepted(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    struct stele_name_list list = {.count = 0};
    for (size_t i = 0; i < run->partition_count; i++)
        stele_name_list_add(&list, run->partitions[i].topic, run->partitions[i].partition);
    if (list.count > 0)
        stele_action_log(run, stele_mirror_task_text(task,
                                                     "continues %s, which may keep records that the source has deleted",
                                                     stele_name_list_text(task, &list)));
    stele_mirror_task_end(task);
}

static void list_missed(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    list_stopped(run, has_missed_tombstones);
    if (run->request->validate_only)
        stele_mirror_task_end(task);
    else
        stele_mirror_task_write(task, add_acceptances, gaps_accepted);
}

void stele_action_accept_gaps(struct stele_mirror_task *task)
{
    stele_mirror_task_collect(task, list_missed);
}
