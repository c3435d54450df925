/* Promotion and failover. A promotion reads the source twice, and goes on only if the source stood still in between and
 * this cluster has committed all of it, if the two sides have no difference that was not accepted, and if the source
 * commits no transaction that is open here. A failover lists the differences, and skips the other checks. */
#include "base/guard.h"
#include "node/controller/active_partitions.h"
#include "node/controller/mirror_states.h"
#include "node/mirror/actions/action_steps.h"
#include "node/mirror/actions/comparison.h"
#include "node/mirror/poll/poller_offsets.h"
#include "node/mirror/poll/topic_sync.h"
#include "node/mirror/survey/source_transactions.h"

enum { STILL_MS = 1000, SETTLE_MS = 1500, FAILOVER_COMPARISON_MS = 5000 };

static bool is_whole(const struct stele_mirror_action_run *run)
{
    return run->request->topic_count == 0;
}

static bool is_failover(const struct stele_mirror_action_run *run)
{
    return run->request->action == STELE_MIRROR_FAILOVER;
}

static bool is_copying(const struct stele_chosen_topic *chosen)
{
    return stele_mirror_state_follows_source(chosen->shown.state);
}

static void fail_for_truncation(struct stele_mirror_task *task, const struct stele_name_list *truncating)
{
    stele_mirror_task_fail(
        task, STELE_POLICY_VIOLATION,
        "a truncation of %s is under way; repeat the command when it has finished, or name the other topics",
        stele_name_list_text(task, truncating));
}

static bool has_copying(const struct stele_mirror_action_run *run)
{
    for (size_t i = 0; i < run->chosen_count; i++) {
        if (is_copying(&run->chosen[i]))
            return true;
    }
    return false;
}

static void check_not_empty(struct stele_mirror_action_run *run)
{
    if (run->chosen_count == 0 && !run->task.mirror->is_promoted && STELE_GUARD(412))
        stele_mirror_task_fail(&run->task, STELE_POLICY_VIOLATION,
                               "mirror %s has no topics, so there is nothing to promote; see stele mirror status %s",
                               run->task.definition.name, run->task.definition.name);
}

/* The writes. */

/* The lag check says nothing of a log that has lost records since. A clean election loses none. */
static void check_nothing_lost(struct stele_mirror_action_run *run)
{
    struct stele_mirror_task *task = &run->task;
    struct stele_name_list shortened = {.count = 0};
    for (const struct stele_mirror_partition *at = run->partitions; at < run->partitions + run->partition_count; at++) {
        const struct stele_image_partition *known =
            stele_image_partition_of(stele_image_topic_named(stele_mirror_task_image(task), at->topic), at->partition);
        if (known != NULL && known->state.mirror_state == STELE_MIRROR_COPYING &&
            known->state.unclean_epoch > at->leader_epoch)
            stele_name_list_add(&shortened, at->topic, at->partition);
    }
    if (shortened.count > 0)
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                               "a truncation or an unclean election has changed %s since the lag was checked; repeat "
                               "the command when the lag is 0",
                               stele_name_list_text(task, &shortened));
}

/* The poller or a truncation may have changed the topics since they were checked. */
static void check_unchanged(struct stele_mirror_action_run *run)
{
    struct stele_mirror_task *task = &run->task;
    struct stele_name_list truncating = {.count = 0};
    size_t bound = 0;
    bool has_changed = false;
    for (size_t i = 0; i < run->chosen_count; i++) {
        const struct stele_image_topic *topic = stele_action_local(run, &run->chosen[i]);
        bound += topic != NULL;
        has_changed = has_changed || (topic != NULL && topic->partition_count != run->chosen[i].shown.partition_count);
        if (topic != NULL && stele_image_mirror_state(topic) == STELE_MIRROR_TRUNCATING)
            stele_name_list_add(&truncating, topic->name, -1);
    }
    for (const struct stele_image_topic *topic = stele_mirror_task_image(task)->by_name; is_whole(run) && topic != NULL;
         topic = topic->by_name.next)
        bound -= stele_mirror_task_owns(task, topic);
    if (truncating.count > 0)
        fail_for_truncation(task, &truncating);
    if (!is_failover(run) && (has_changed || (is_whole(run) && bound != 0)))
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                               "the source has new topics or partitions; repeat the command when they are copied");
    if (!is_failover(run) && run->partition_count > 0)
        check_nothing_lost(run);
}

/* The source ends each open transaction with one marker. -1: not known. */
static int64_t promoted_end(struct stele_mirror_task *task, const struct stele_image_topic *topic, int32_t number)
{
    const struct stele_mirror_partition *report = stele_mirror_task_progress_of(task, topic, number);
    if (report == NULL || report->end_offset < 0 ||
        report->end_offset >= INT64_MAX - (int64_t)report->transaction_count)
        return -1;
    return report->end_offset + (int64_t)report->transaction_count;
}

static void add_batch(struct stele_mirror_task *task, struct stele_active_turn *turn)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    struct stele_env *env = task->active->shard->env;
    int32_t count = 0;
    (void)turn;
    if (run->cursor == 0 && is_failover(run)) /* it takes what the poller has created meanwhile */
        stele_action_choose(run);
    check_unchanged(run);
    if (is_whole(run))
        stele_action_add_mirror(task, true);
    for (; run->cursor < run->chosen_count && task->error.err == STELE_OK; run->cursor++) {
        const struct stele_image_topic *topic = stele_action_local(run, &run->chosen[run->cursor]);
        if (topic == NULL || !is_copying(&run->chosen[run->cursor]) ||
            stele_image_mirror_state(topic) != STELE_MIRROR_COPYING)
            continue;
        count += topic->partition_count;
        if (count > STELE_MIRROR_BATCH_PARTITIONS && count > topic->partition_count)
            break;
        for (int32_t number = 0; number < topic->partition_count; number++) {
            struct stele_partition_state state = topic->partitions[number].state;
            if (state.mirror_state != STELE_MIRROR_COPYING)
                continue;
            stele_mirror_state_promote(&state, env->ops->random(env), promoted_end(task, topic, number));
            stele_mirror_task_add_partition(task, &topic->topic_id, number, &state);
        }
    }
}

static void batch_written(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    struct stele_name_list promoted = {.count = 0};
    if (run->cursor < run->chosen_count) {
        stele_mirror_task_write(task, add_batch, batch_written);
        return;
    }
    for (size_t i = 0; i < run->chosen_count; i++) {
        if (is_copying(&run->chosen[i]))
            stele_name_list_add(&promoted, run->chosen[i].shown.name, -1);
    }
    if (promoted.count > 0)
        stele_action_log(run, stele_mirror_task_text(task, "%s %s", is_failover(run) ? "fails over" : "promotes",
                                                     stele_name_list_text(task, &promoted)));
    stele_poll_release(run->actions->pollers, &run->hold);
    stele_action_await(run, STELE_MIRROR_PROMOTING);
}

static void write_promotion(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    if (!run->request->validate_only) {
        stele_mirror_task_write(task, add_batch, batch_written);
        return;
    }
    check_unchanged(run);
    stele_mirror_task_end(task);
}

static void list_partitions(struct stele_mirror_action_run *run)
{
    struct stele_name_list open = {.count = 0};
    stele_action_list_partitions(run, NULL);
    for (size_t i = 0; i < run->partition_count; i++) {
        if (run->partitions[i].transaction_count > 0)
            stele_name_list_add(&open, run->partitions[i].topic, run->partitions[i].partition);
    }
    if (open.count > 0)
        stele_action_warn(
            run, stele_mirror_task_text(&run->task,
                                        is_failover(run)
                                            ? "a failover aborts the source's open transactions in %s, even one "
                                              "whose commit was acknowledged before its markers were copied"
                                            : "a promotion aborts the source's open transactions in %s; stop their "
                                              "producers first, because a later commit at the source is not copied",
                                        stele_name_list_text(&run->task, &open)));
}

/* Failover. */

static void fail_over(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    stele_action_choose(run);
    list_partitions(run);
    write_promotion(task);
}

static void collect_for_failover(struct stele_mirror_task *task)
{
    stele_mirror_task_collect(task, fail_over);
}

static void finish_comparison(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    stele_comparison_finish(run, run->request->compares_only ? stele_mirror_task_end : collect_for_failover);
}

void stele_action_failover(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    if (run->request->compares_only) {
        const int64_t wait_ms = stele_min_i64(run->request->wait_ms, run->timeout_ms * 3 / 4);
        stele_comparison_begin(run, (struct stele_comparison_options){.covers_promoted = true, .wait_ms = wait_ms},
                               finish_comparison);
        return;
    }
    stele_action_choose(run);
    check_not_empty(run);
    /* A silent source, or a silent node of this cluster, must not use up the request's time. */
    const int64_t limit_ms = stele_max_i64(stele_min_i64(run->timeout_ms / 4, FAILOVER_COMPARISON_MS), 1);
    if (has_copying(run))
        stele_comparison_begin(run, (struct stele_comparison_options){.limit_ms = limit_ms}, finish_comparison);
    else
        collect_for_failover(task);
}

/* Promotion, from its last step to its first. */

/* -1: the survey did not read it. */
static int64_t source_end(const struct stele_mirror_survey *survey, const struct stele_mirror_partition *partition)
{
    const struct stele_surveyed_topic *topic = stele_survey_find(survey, partition->topic);
    const bool is_read = topic != NULL && topic->questions != NULL && partition->partition < topic->partition_count;
    return is_read ? topic->questions[partition->partition].offset : -1;
}

static void fail_for_growth(struct stele_mirror_task *task, const struct stele_name_list *growing)
{
    stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                           "the source still grows in %s; stop its producers, then repeat the command",
                           stele_name_list_text(task, growing));
}

static bool has_open_transactions(const struct stele_mirror_partition *partition)
{
    return partition->state == STELE_MIRROR_COPYING && partition->transaction_count > 0;
}

static void compare_last_ends(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    struct stele_name_list growing = {.count = 0};
    for (const struct stele_mirror_partition *at = run->partitions; at < run->partitions + run->partition_count; at++) {
        if (has_open_transactions(at) && source_end(task->survey, at) != at->source_end_offset && STELE_GUARD(362))
            stele_name_list_add(&growing, at->topic, at->partition);
    }
    if (growing.count > 0)
        fail_for_growth(task, &growing);
    write_promotion(task);
}

/* A commit that was completed after the ends were read is no longer listed. Its marker has moved the end, so the ends
 * are read once more. */
static void transactions_read(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    for (const struct stele_mirror_partition *at = run->partitions; at < run->partitions + run->partition_count; at++) {
        for (size_t i = 0; has_open_transactions(at) && i < at->transaction_count; i++) {
            const long long producer_id = at->transactions[i].producer_id;
            const enum stele_source_txn_state state = stele_source_transaction_state(task, producer_id);
            if (state == STELE_SOURCE_TXN_COMMITTING && STELE_GUARD(360))
                stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                                       "the source is committing the transaction of producer %lld, and has not written "
                                       "its marker to %s-%d yet; repeat the command, and if this lasts, check that "
                                       "partition's ISR at the source",
                                       producer_id, at->topic, (int)at->partition);
            else if (state == STELE_SOURCE_TXN_UNKNOWN && STELE_GUARD(361))
                stele_mirror_task_fail(
                    task, STELE_POLICY_VIOLATION,
                    "the source does not list the transaction of producer %lld that is open in %s-%d, "
                    "so it may be committed. There, allow the mirror's user Describe on its "
                    "transactional id, check that __transaction_state has its leaders, or abort the "
                    "transaction if it hangs",
                    producer_id, at->topic, (int)at->partition);
        }
        if (has_open_transactions(at)) /* compare_ends has found its end */
            stele_survey_find(task->survey, at->topic)->questions[at->partition].is_asked = true;
    }
    if (stele_mirror_task_continues(task))
        stele_survey_ask_leaders(task, STELE_SOURCE_LIST_OFFSETS, compare_last_ends);
}

/* This is the last check, so that no copied group offset belongs to a transaction that the promotion aborts. */
static void check_transactions(struct stele_mirror_action_run *run)
{
    size_t at = 0;
    while (at < run->partition_count && !has_open_transactions(&run->partitions[at]))
        at++;
    if (at < run->partition_count)
        stele_source_transactions_read(&run->task, run->partitions, run->partition_count, transactions_read);
    else
        write_promotion(&run->task);
}

/* The message names nothing, because the caller may not be allowed to describe it. */
static void check_differences(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    const long long count = run->findings.unaccepted_count;
    if (count > 0 && STELE_GUARD(401))
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                               "nothing is promoted, because the copy and the source have %lld difference%s; remove "
                               "%s, or accept %s by name with --accept",
                               count, count == 1 ? "" : "s", count == 1 ? "it" : "them", count == 1 ? "it" : "them");
    check_transactions(run);
}

/* The comparison names the ACLs that are missing after an error. */
static void acls_copied(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    if (run->acls_error.err != STELE_OK)
        stele_action_warn(run, stele_mirror_task_text(task, "%s", run->acls_error.text));
    stele_comparison_finish(run, check_differences);
}

static void offsets_copied(struct stele_mirror_task *task, const struct stele_offset_copy_result *result)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    struct stele_name_list active = {.count = 0}, moved = active;
    for (size_t i = 0; i < result->active_group_count; i++)
        stele_name_list_add(&active, result->active_groups[i], -1);
    if (active.count > 0)
        stele_action_warn(
            run, stele_mirror_task_text(
                     task, "these groups still have members at the source, whose later commits are not copied: %s",
                     stele_name_list_text(task, &active)));
    for (size_t i = 0; i < result->moved_group_count; i++)
        stele_name_list_add(&moved, result->moved_groups[i], -1);
    if (moved.count > 0)
        stele_action_warn(run, stele_mirror_task_text(
                                   task,
                                   "these groups keep the offsets that they have committed here, instead of the "
                                   "source's: %s. If one has not moved here yet, run `stele group delete GROUP "
                                   "--offsets TOPIC` before the promotion, or `stele group reset-offsets` after it",
                                   stele_name_list_text(task, &moved)));
    if (result->offsets_clamped > 0)
        stele_action_warn(
            run,
            stele_mirror_task_text(
                task,
                "%d committed offsets at the source are beyond the end of their partitions, and are copied as the end",
                (int)result->offsets_clamped));
    if (result->error.err != STELE_OK)
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                               "nothing is promoted, because the group offsets cannot be copied: %.400s",
                               result->error.text);
    if (task->definition.copies_acls && STELE_GUARD(413))
        stele_acls_copy(task, NULL, &run->acls_error, acls_copied);
    else
        acls_copied(task);
}

/* A dry run copies them too, as the next poll would: only that shows whether they can be copied. */
static void copy_offsets(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    const struct stele_offset_copy copy = {.groups = STELE_GUARD(346) ? task->definition.groups : "",
                                           .topics = run->request->topics,
                                           .topic_count = run->request->topic_count,
                                           .is_final = true,
                                           .earlier =
                                               stele_poller_offsets(run->actions->pollers, task->definition.name),
                                           .done = offsets_copied};
    stele_poll_hold(run->actions->pollers, &run->hold, task->definition.name);
    task->doing = "copying the group offsets";
    stele_offsets_copy(task, &copy);
}

static void compare_ends(struct stele_mirror_action_run *run)
{
    struct stele_mirror_task *task = &run->task;
    struct stele_name_list stopped = {.count = 0}, growing = stopped, lagging = stopped, ahead = stopped,
                           waiting = stopped, truncating = stopped;
    const char *stop_cause = "", *wait_cause = "its leader has not reached the source yet; repeat the command";
    int64_t lag = 0;
    for (struct stele_mirror_partition *at = run->partitions; at < run->partitions + run->partition_count; at++) {
        const int64_t end = source_end(task->survey, at);
        if (at->state == STELE_MIRROR_TRUNCATING)
            stele_name_list_add(&truncating, at->topic, at->partition);
        if (at->state != STELE_MIRROR_COPYING)
            continue;
        at->source_end_offset = end;
        if (at->stop >= STELE_MIRROR_DIVERGED) {
            stop_cause = stopped.count == 0 ? at->message : stop_cause;
            stele_name_list_add(&stopped, at->topic, at->partition);
        } else if (STELE_GUARD(344) && end != source_end(run->first_survey, at)) {
            stele_name_list_add(&growing, at->topic, at->partition);
        } else if (at->stop != STELE_MIRROR_RUNNING || at->contact_age_ms < 0 || end < 0) {
            wait_cause = waiting.count == 0 && at->message[0] != 0 ? at->message : wait_cause;
            stele_name_list_add(&waiting, at->topic, at->partition);
        } else if (STELE_GUARD(345) && at->high_watermark < end) {
            lag += stele_min_i64(end - stele_max_i64(at->high_watermark, 0), INT64_MAX - lag);
            stele_name_list_add(&lagging, at->topic, at->partition);
        } else if (at->end_offset > end) {
            stele_name_list_add(&ahead, at->topic, at->partition);
        }
    }
    if (stopped.count > 0)
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION, "mirroring has stopped for %s: %s",
                               stele_name_list_text(task, &stopped), stop_cause);
    else if (truncating.count > 0)
        fail_for_truncation(task, &truncating);
    else if (growing.count > 0)
        fail_for_growth(task, &growing);
    else if (waiting.count > 0)
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION, "nothing is being copied for %s: %s",
                               stele_name_list_text(task, &waiting), wait_cause);
    else if (lagging.count > 0)
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                               "the copy lags by %lld offsets in %s; repeat the command when the lag is 0",
                               (long long)lag, stele_name_list_text(task, &lagging));
    else if (ahead.count > 0)
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION,
                               "the copy has records beyond the source's end in %s; repeat the command, or keep them "
                               "with stele mirror failover",
                               stele_name_list_text(task, &ahead));
}

static void compare(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    list_partitions(run);
    compare_ends(run);
    stele_comparison_begin(run, (struct stele_comparison_options){.wait_ms = SETTLE_MS}, copy_offsets);
}

static void leaders_confirmed(struct stele_mirror_task *task)
{
    stele_mirror_task_collect(task, compare);
}

static void second_ends_read(struct stele_mirror_task *task)
{
    if (STELE_GUARD(349))
        stele_survey_confirm_leaders(task, leaders_confirmed);
    else
        leaders_confirmed(task);
}

static void open_questions(struct stele_mirror_action_run *run)
{
    struct stele_mirror_task *task = &run->task;
    for (size_t i = 0; i < run->chosen_count; i++) {
        struct stele_mirror_topic *shown = &run->chosen[i].shown;
        struct stele_surveyed_topic *topic =
            is_copying(&run->chosen[i]) ? stele_survey_find(task->survey, shown->name) : NULL;
        if (topic == NULL)
            continue;
        shown->err = topic->shown.err;
        shown->message = topic->shown.message;
        shown->ignored_configs = topic->shown.ignored_configs;
        shown->ignored_config_count = topic->shown.ignored_config_count;
        if (shown->err != STELE_OK) {
            stele_mirror_task_fail(task, STELE_POLICY_VIOLATION, "topic %s cannot be promoted: %s", shown->name,
                                   shown->message);
            continue;
        }
        if (topic->partition_count != shown->partition_count)
            stele_mirror_task_fail(
                task, STELE_POLICY_VIOLATION,
                "topic %s has %d partitions at the source and %d here; repeat the command when they agree", shown->name,
                (int)topic->partition_count, (int)shown->partition_count);
        topic->questions = stele_mirror_task_array(task, (size_t)topic->partition_count, sizeof(*topic->questions));
        for (int32_t number = 0; topic->questions != NULL && number < topic->partition_count; number++)
            topic->questions[number].is_asked = true;
    }
}

static void read_second_ends(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    stele_action_choose(run);
    open_questions(run);
    check_not_empty(run);
    stele_survey_ask_leaders(task, STELE_SOURCE_LIST_OFFSETS, second_ends_read);
}

static void sync_again(struct stele_mirror_task *task)
{
    stele_topic_sync(task, false, read_second_ends);
}

static void survey_again(struct stele_mirror_task *task)
{
    stele_action_of(task)->first_survey = task->survey;
    stele_survey_read(task, (struct stele_survey_options){.adopts = false}, sync_again);
}

static void first_ends_read(struct stele_mirror_task *task)
{
    task->doing = "checking that the source stands still";
    stele_mirror_task_sleep(task, STILL_MS, survey_again);
}

static void read_first_ends(struct stele_mirror_task *task)
{
    stele_action_choose(stele_action_of(task));
    open_questions(stele_action_of(task));
    stele_survey_ask_leaders(task, STELE_SOURCE_LIST_OFFSETS, first_ends_read);
}

static void sync_first(struct stele_mirror_task *task)
{
    stele_topic_sync(task, false, read_first_ends);
}

void stele_action_promote(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    stele_action_choose(run);
    const bool needs_source = (is_whole(run) && !task->mirror->is_promoted) || has_copying(run);
    if (needs_source && task->definition.is_paused)
        stele_mirror_task_fail(task, STELE_POLICY_VIOLATION, "mirror %s is paused; resume it, and let it catch up",
                               task->definition.name);
    if (needs_source)
        stele_survey_read(task, (struct stele_survey_options){.is_quick = true}, sync_first);
    else /* an earlier request has done the checks */
        write_promotion(task);
}
