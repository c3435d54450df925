/* Adoption: local topics that share their origin with the source's become mirrored, which closes them for writes. It
 * deletes nothing. Its dry run compares the leader epochs of both sides, to list what a truncation would give up. */
#include "base/guard.h"
#include "node/controller/mirror_states.h"
#include "node/mirror/actions/action_steps.h"

static const struct stele_image_topic *local_of(const struct stele_mirror_task *task,
                                                const struct stele_surveyed_topic *topic)
{
    return stele_image_topic_named(stele_mirror_task_image(task), topic->shown.name);
}

/* NULL: the local topic can be adopted, or has been. */
static const char *obstacle(struct stele_mirror_task *task, const struct stele_surveyed_topic *topic,
                            const struct stele_image_topic *local)
{
    const enum stele_mirror_state state = stele_image_mirror_state(local);
    if (local->is_internal ||
        (STELE_GUARD(348) && !stele_mirror_shares_origin(&local->topic_id, &topic->shown.source_topic_id)))
        return "the source's topic is not a copy of this cluster's, which the mirror leaves alone; to have it copied, "
               "save this cluster's records with stele consume, and then delete the topic here";
    if (state != STELE_MIRROR_NONE && !stele_mirror_task_owns(task, local))
        return stele_mirror_task_text(task, "mirror %s copies a topic of that name", local->binding->mirror);
    if (state == STELE_MIRROR_PROMOTING)
        return "its promotion has not finished";
    if (local->partition_count > topic->partition_count)
        return stele_mirror_task_text(task,
                                      "it has %d partitions here and %d at the source; add the missing ones there",
                                      (int)local->partition_count, (int)topic->partition_count);
    for (int32_t number = 0; number < local->partition_count; number++) {
        if (local->partitions[number].state.leader_epoch > STELE_MIRROR_EPOCH_MAX)
            return "its leader epochs are used up; delete it to have it copied";
    }
    return NULL;
}

static bool is_adoptable(const struct stele_surveyed_topic *topic)
{
    return topic->is_adopted && topic->shown.err == STELE_OK;
}

/* A promotion would have moved the source's epochs far from these. */
static bool seems_unpromoted(const struct stele_surveyed_topic *topic, const struct stele_image_topic *local)
{
    const int64_t distance = (int64_t)topic->leader_epochs[0] - local->partitions[0].state.leader_epoch;
    return stele_image_mirror_state(local) == STELE_MIRROR_NONE && distance > -STELE_MIRROR_EPOCH_GAP / 64 &&
           distance < STELE_MIRROR_EPOCH_GAP / 64;
}

static void choose_topics(struct stele_mirror_action_run *run)
{
    struct stele_mirror_task *task = &run->task;
    const struct stele_alter_mirror_request *request = run->request;
    struct stele_name_list unpromoted = {.count = 0};
    char name[256];
    for (size_t i = 0; i < request->topic_count; i++) {
        struct stele_surveyed_topic *topic = stele_survey_find(task->survey, request->topics[i]);
        if (topic != NULL && local_of(task, topic) != NULL)
            topic->is_adopted = true;
        else
            stele_mirror_task_fail(task, STELE_RESOURCE_NOT_FOUND,
                                   "topic %s must exist here and at the source, and match the mirror's pattern",
                                   stele_source_printable(request->topics[i], name, sizeof(name)));
    }
    for (size_t i = 0; i < task->survey->count; i++) {
        struct stele_surveyed_topic *topic = &task->survey->topics[i];
        const struct stele_image_topic *local = local_of(task, topic);
        topic->is_adopted = local != NULL && (topic->is_adopted || request->topic_count == 0);
        if (topic->is_deselected && request->topic_count == 0 && topic->shown.state == STELE_MIRROR_NONE &&
            STELE_GUARD(423)) {
            topic->is_adopted = false;
            stele_survey_refuse(task, topic, STELE_POLICY_VIOLATION,
                                "the mirror does not select it, so it stays writable");
        }
        if (local != NULL && topic->is_adopted && topic->is_readable) {
            const char *why = obstacle(task, topic, local);
            topic->shown.err = why != NULL ? STELE_TOPIC_ALREADY_EXISTS : STELE_OK;
            topic->shown.message = why != NULL ? why : "";
        } else if (topic->is_adopted) {
            stele_survey_refuse(task, topic, STELE_UNKNOWN_TOPIC_OR_PARTITION, "the source has no topic of that name");
        }
        if (topic->is_adopted && topic->shown.err != STELE_OK && request->topic_count > 0)
            stele_mirror_task_fail(task, STELE_POLICY_VIOLATION, "topic %s cannot be mirrored back: %s",
                                   topic->shown.name, topic->shown.message);
        if (local == NULL || !is_adoptable(topic))
            continue;
        topic->shown.topic_id = local->topic_id;
        topic->shown.partition_count = local->partition_count;
        if (seems_unpromoted(topic, local))
            stele_name_list_add(&unpromoted, local->name, -1);
    }
    if (unpromoted.count > 0)
        stele_action_warn(run, stele_mirror_task_text(task,
                                                      "the source does not seem to have promoted %s. If it still "
                                                      "mirrors them from this cluster, neither side accepts writes",
                                                      stele_name_list_text(task, &unpromoted)));
    stele_action_show_survey(run);
}

/* The adoption itself. */

/* Unless this mirror has copied the topic before, nothing shows since when it lacks the source's tombstones. */
static void add_topic(struct stele_mirror_task *task, struct stele_surveyed_topic *topic,
                      const struct stele_image_topic *local)
{
    const bool was_copied = stele_mirror_task_owns(task, local) &&
                            stele_uuid_equal(&local->binding->source_topic_id, &topic->shown.source_topic_id);
    const struct stele_mirror_binding binding = {.source_topic_id = topic->shown.source_topic_id,
                                                 .caught_up_ms = was_copied ? local->binding->caught_up_ms : 0,
                                                 .adoption_offset = task->active->mlog->applied_offset};
    stele_mirror_task_add_binding(task, &local->topic_id, binding);
    for (int32_t number = 0; number < local->partition_count; number++) {
        struct stele_partition_state state = local->partitions[number].state;
        stele_mirror_state_copy(&state, topic->leader_epochs[number]);
        stele_mirror_task_add_partition(task, &local->topic_id, number, &state);
    }
    topic->is_changed = true;
}

static void add_batch(struct stele_mirror_task *task, struct stele_active_turn *turn)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    stele_action_add_mirror(task, run->request->topic_count > 0 && task->mirror != NULL && task->mirror->is_promoted);
    for (int32_t count = 0; run->cursor < task->survey->count && task->error.err == STELE_OK; run->cursor++) {
        struct stele_surveyed_topic *topic = &task->survey->topics[run->cursor];
        const struct stele_image_topic *local = local_of(task, topic);
        if (!is_adoptable(topic))
            continue;
        if (local == NULL || !stele_uuid_equal(&local->topic_id, &topic->shown.topic_id) ||
            obstacle(task, topic, local) != NULL) {
            stele_mirror_task_fail(task, STELE_OPERATION_NOT_ATTEMPTED,
                                   "topic %s has changed meanwhile; repeat the command", topic->shown.name);
            return;
        }
        if (stele_image_mirror_state(local) != STELE_MIRROR_NONE)
            continue;
        count += local->partition_count;
        if (count > STELE_MIRROR_BATCH_PARTITIONS && count > local->partition_count)
            return;
        add_topic(task, topic, local);
    }
    (void)turn;
}

static void batch_written(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    struct stele_name_list adopted = {.count = 0};
    if (run->cursor < task->survey->count) {
        stele_mirror_task_write(task, add_batch, batch_written);
        return;
    }
    for (struct stele_surveyed_topic *topic = task->survey->topics; topic < task->survey->topics + task->survey->count;
         topic++) {
        topic->shown.is_bound = topic->shown.is_bound || is_adoptable(topic);
        if (topic->is_changed)
            stele_name_list_add(&adopted, topic->shown.name, -1);
    }
    if (adopted.count > 0)
        stele_action_log(run, stele_mirror_task_text(task, "adopts %s, which no longer accept writes",
                                                     stele_name_list_text(task, &adopted)));
    stele_action_show_survey(run);
    stele_mirror_task_end(task);
}

/* The dry run. `logs` and `partitions` of the run are in the order of the survey's topics that have questions. Each
 * round asks where the source ends a local epoch. If the source lacks that epoch, the next round asks for an earlier
 * one. */

/* The last entry with records and with at most that epoch; -1: none. */
static int32_t entry_up_to(const struct stele_replica_log *log, int32_t epoch)
{
    int32_t at = log->epoch_count - 1;
    while (at >= 0 && (log->epochs[at].epoch > epoch || log->epochs[at].start_offset >= log->end_offset))
        at--;
    return at;
}

static void give_up_from(struct stele_mirror_partition *partition, const struct stele_replica_log *log, int64_t offset)
{
    offset = stele_max_i64(offset, log->start_offset);
    partition->diverged_offset = offset < log->end_offset ? offset : -1;
    partition->stop = offset < log->end_offset ? STELE_MIRROR_DIVERGED : STELE_MIRROR_RUNNING;
}

/* Asks for the last local epoch up to `epoch`. Without one, the two sides have nothing in common. */
static void ask_up_to(struct stele_leader_question *question, struct stele_mirror_partition *partition,
                      const struct stele_replica_log *log, int32_t epoch)
{
    const int32_t at = entry_up_to(log, epoch);
    if (at < 0) {
        give_up_from(partition, log, log->start_offset);
        return;
    }
    *question = (struct stele_leader_question){.is_asked = true, .epoch = log->epochs[at].epoch};
}

static void take_result(struct stele_leader_question *question, struct stele_mirror_partition *partition,
                        const struct stele_replica_log *log)
{
    const int32_t at = entry_up_to(log, question->epoch);
    if (question->found_epoch == question->epoch && question->offset >= 0)
        give_up_from(partition, log,
                     stele_min_i64(question->offset,
                                   at + 1 < log->epoch_count ? log->epochs[at + 1].start_offset : log->end_offset));
    else
        ask_up_to(question, partition, log,
                  question->found_epoch >= 0 && question->found_epoch < question->epoch ? question->found_epoch
                                                                                        : question->epoch - 1);
}

static void begin_partition(struct stele_mirror_task *task, struct stele_leader_question *question,
                            struct stele_mirror_partition *partition, const struct stele_asked_log *log)
{
    if (!log->is_there) {
        stele_mirror_task_fail(task, STELE_LEADER_NOT_AVAILABLE,
                               "%s-%d has no leader in this cluster; repeat the command when it has one",
                               partition->topic, (int)partition->partition);
        return;
    }
    partition->high_watermark = log->log.high_watermark;
    partition->end_offset = log->log.end_offset;
    ask_up_to(question, partition, &log->log, INT32_MAX);
}

static void next_round(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    size_t at = 0;
    bool is_asking = false;
    for (struct stele_surveyed_topic *topic = task->survey->topics; topic < task->survey->topics + task->survey->count;
         topic++) {
        for (int32_t number = 0; topic->questions != NULL && number < topic->shown.partition_count; number++, at++) {
            struct stele_mirror_partition *partition = &run->partitions[at];
            if (partition->end_offset < 0)
                begin_partition(task, &topic->questions[number], partition, &run->logs[at].logs[0]);
            else if (partition->stop == STELE_MIRROR_RETRYING)
                take_result(&topic->questions[number], partition, &run->logs[at].logs[0].log);
            is_asking = is_asking || topic->questions[number].is_asked;
        }
    }
    if (is_asking) {
        stele_survey_ask_leaders(task, STELE_SOURCE_OFFSET_FOR_LEADER_EPOCH, next_round);
        return;
    }
    run->partition_count = at;
    stele_mirror_task_end(task);
}

static void read_local_epochs(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    struct stele_surveyed_topic *const end = task->survey->topics + task->survey->count;
    size_t count = 0;
    for (const struct stele_surveyed_topic *topic = task->survey->topics; topic < end; topic++)
        count += is_adoptable(topic) ? (size_t)topic->shown.partition_count : 0;
    run->logs = stele_mirror_task_array(task, count, sizeof(*run->logs));
    run->partitions = stele_mirror_task_array(task, count, sizeof(*run->partitions));
    count = 0;
    for (struct stele_surveyed_topic *topic = task->survey->topics; topic < end && task->error.err == STELE_OK;
         topic++) {
        const struct stele_image_topic *local = local_of(task, topic);
        if (!is_adoptable(topic))
            continue;
        topic->questions = stele_mirror_task_array(task, (size_t)topic->partition_count, sizeof(*topic->questions));
        for (int32_t number = 0; number < local->partition_count; number++, count++) {
            const struct stele_partition_state *state = &local->partitions[number].state;
            run->logs[count] = (struct stele_asked_partition){
                .topic_id = local->topic_id,
                .number = number,
                .nodes = {.ids = {state->leader_id}, .count = state->leader_id != STELE_NO_NODE}};
            run->partitions[count] = stele_action_unreported(state, number);
            run->partitions[count].mirror = task->definition.name;
            run->partitions[count].topic = topic->shown.name;
            run->partitions[count].message = "";
        }
    }
    stele_mirror_task_inquire(task, run->logs, count, next_round);
}

static void adopt(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    choose_topics(run);
    if (run->request->validate_only) {
        read_local_epochs(task);
        return;
    }
    stele_poll_hold(run->actions->pollers, &run->hold, task->definition.name); /* its release starts a poll */
    stele_mirror_task_write(task, add_batch, batch_written);
}

static void check_source(struct stele_mirror_task *task)
{
    stele_action_check_source(task, adopt);
}

void stele_action_adopt(struct stele_mirror_task *task)
{
    struct stele_mirror_action_run *run = stele_action_of(task);
    if (run->request->definition.bootstrap[0] != 0)
        stele_action_take_definition(run);
    stele_survey_read(task, (struct stele_survey_options){.checks_rights = true, .adopts = true}, check_source);
}
