#include "node/coordinator/txn_marker_sender.h"

#include "base/check.h"
#include "base/guard.h"
#include "base/utf8.h"
#include "node/call/routed_call.h"
#include "node/metadata/metadata_view.h"

#include <stdio.h>

enum {
    POLL_MS = 10, /* between looks at the metadata, while a marker is due */
    RETRY_MS_MAX = 200,
    TIMEOUT_MS = 2000, /* for which a leader waits for its followers */
    CALL_TIMEOUT_MS = 4000,
    DELAY_LOG_MS = 10000,
    DELAY_QUIET_MS = 1000,
    LOG_TEXT_BYTES = 200
};

/* One partition of a decision. */
struct target {
    const struct copy *copy;         /* the newest, while it is under way */
    int32_t leader_id, leader_epoch; /* to which the newest was sent; STELE_NO_NODE: none was */
    enum stele_err err;              /* why it is not done; OK: no failure is known */
    bool is_due, is_done;
};

struct job {
    struct stele_list link;
    struct stele_marker_sender *sender;
    struct stele_coordinator *coordinator;
    const struct stele_txn_decision *decision;
    struct stele_list copies;
    size_t left; /* targets that are not done */
    int64_t began_ms;
    int64_t view_offset;          /* of the metadata that it has seen */
    struct stele_backoff backoff; /* `at_ms` is INT64_MAX while no copy has failed */
    bool is_logged, has_failed;
    bool is_queued; /* some targets are due, and wait for room in its pool */
    struct target targets[];
};

/* The marker on its way to some partitions of one leader. */
struct copy {
    struct stele_list job_link;
    struct job *job;                /* NULL: it is gone */
    struct stele_marker_pool *pool; /* NULL: another node */
    size_t count;
    size_t indexes[]; /* of the targets; the request's partitions follow */
};

static struct job *job_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct job, link);
}

static struct stele_env *env_of(const struct job *job)
{
    return job->sender->shard->env;
}

static void job_free(struct job *job)
{
    while (!stele_list_is_empty(&job->copies)) {
        STELE_CONTAINER_OF(job->copies.next, struct copy, job_link)->job = NULL;
        stele_list_remove(job->copies.next);
    }
    stele_list_remove(&job->link);
    stele_mem_free(env_of(job)->mem, job);
}

/* Results. They may come from inside a step or from the middle of a partition's work, so a task tells the machine. */

static void report_written(struct stele_task *task)
{
    struct stele_marker_sender *sender = STELE_CONTAINER_OF(task, struct stele_marker_sender, task);
    while (!stele_list_is_empty(&sender->written)) {
        struct job *job = job_at(sender->written.next);
        struct stele_coordinator *coordinator = job->coordinator;
        const struct stele_txn_decision *decision = job->decision;
        job_free(job);
        if (stele_coordinator_is_active(coordinator))
            sender->finished(coordinator, decision);
    }
    sender->is_posted = false;
}

static void target_done(struct job *job, struct target *target)
{
    struct stele_marker_sender *sender = job->sender;
    *target = (struct target){.is_done = true};
    if (--job->left > 0)
        return;
    stele_list_remove(&job->link);
    stele_list_push(&sender->written, &job->link);
    if (!sender->is_posted)
        env_of(job)->ops->post(env_of(job), &sender->task);
    sender->is_posted = true;
}

static void target_failed(struct job *job, struct target *target, enum stele_err err)
{
    target->copy = NULL;
    target->err = err;
    job->has_failed = true;
    if (job->backoff.at_ms == INT64_MAX)
        stele_backoff_next(&job->backoff, env_of(job), POLL_MS, RETRY_MS_MAX);
}

/* A coordinator that is fenced again after a load has not been deposed so far: the partition may
 * have the higher epoch from elsewhere, and the other transactional ids must still be served. */
static void reload_once(struct stele_coordinator *coordinator)
{
    if (!stele_coordinator_is_active(coordinator) || coordinator->fenced_epochs > coordinator->leader_epoch)
        return;
    coordinator->fenced_epochs = (int64_t)coordinator->leader_epoch + 1;
    stele_coordinator_reload(coordinator);
}

static void take_result(struct job *job, struct target *target, enum stele_err err)
{
    if (err == STELE_INVALID_PRODUCER_EPOCH) /* the higher epoch has ended that transaction there */
        STELE_METRIC_ADD(env_of(job)->metrics, txn_markers_fenced, 1);
    if (err == STELE_OK || err == STELE_INVALID_PRODUCER_EPOCH) {
        target_done(job, target);
        return;
    }
    target_failed(job, target, err);
    if (err == STELE_TRANSACTION_COORDINATOR_FENCED)
        reload_once(job->coordinator);
}

static void copy_ended(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct copy *copy = stele_routed_call_data(call);
    const struct stele_txn_markers_response *response = answer != NULL ? &answer->response->body.txn_markers : NULL;
    for (size_t i = 0; copy->job != NULL && i < copy->count; i++) {
        struct target *target = &copy->job->targets[copy->indexes[i]];
        if (STELE_GUARD(220) ? target->copy == copy : !target->is_done)
            take_result(copy->job, target,
                        response == NULL                        ? call->error.err
                        : response->result_count != copy->count ? STELE_MALFORMED
                                                                : response->results[i].err);
    }
    stele_list_remove(&copy->job_link);
    if (copy->pool != NULL)
        copy->pool->partition_count -= copy->count;
}

/* Sending. */

static void send_copy(struct stele_routed_call *call, const struct stele_marker_partition *partitions,
                      int32_t leader_id)
{
    const struct copy *copy = stele_routed_call_data(call);
    const struct stele_txn_marker *marker = &copy->job->decision->marker;
    call->request.header.api = STELE_API_TXN_MARKERS;
    call->request.body.txn_markers =
        (struct stele_txn_markers_request){.producer_id = marker->producer_id,
                                           .producer_epoch = marker->producer_epoch,
                                           .is_commit = marker->is_commit,
                                           .coordinator_epoch = marker->ticket.coordinator_epoch,
                                           .ticket_offset = marker->ticket.offset,
                                           .is_epoch_raised = marker->is_epoch_raised,
                                           .timeout_ms = TIMEOUT_MS,
                                           .partitions = partitions,
                                           .partition_count = copy->count};
    call->target.node_id = leader_id;
    call->lane = STELE_LANE_MARKER;
    call->timeout_ms = CALL_TIMEOUT_MS;
    call->done = copy_ended;
    stele_routed_call_send(call, NULL);
}

static bool is_due_at(const struct target *target, int32_t leader_id)
{
    return target->is_due && target->leader_id == leader_id;
}

static struct stele_marker_pool *pool_of(const struct job *job)
{
    const bool is_small = job->decision->partition_count <= STELE_TXN_SMALL_PARTITIONS;
    return &job->sender->pools[job->has_failed ? STELE_MARKER_POOL_FAILED
                               : is_small      ? STELE_MARKER_POOL_SMALL
                                               : STELE_MARKER_POOL_WIDE];
}

/* For how many partitions the job's pool has room. Without any, the job is queued. */
static size_t seek_room(struct job *job)
{
    struct stele_marker_pool *pool = pool_of(job);
    const size_t room = pool->has_queue ? 0 : STELE_MARKER_POOL_PARTITIONS - pool->partition_count;
    if (room == 0)
        job->is_queued = pool->has_queue = true;
    return room;
}

/* Sends the target at `first`, and with it the later ones that are due at the same leader. */
static void send_from(struct job *job, size_t first)
{
    const struct stele_txn_decision *decision = job->decision;
    const int32_t leader_id = job->targets[first].leader_id;
    const bool is_direct = leader_id == job->sender->shard->node->node_id;
    const size_t room = is_direct ? seek_room(job) : STELE_MARKER_PARTITIONS_MAX;
    if (room == 0)
        return;
    size_t count = 0;
    for (size_t i = first; i < decision->partition_count && count < room && count < STELE_MARKER_PARTITIONS_MAX; i++)
        count += is_due_at(&job->targets[i], leader_id);
    struct stele_routed_call *call =
        stele_routed_call_new(job->sender->shard, STELE_MEM_COORDINATOR,
                              sizeof(struct copy) + count * (sizeof(size_t) + sizeof(struct stele_marker_partition)));
    if (call == NULL) {
        job->targets[first].is_due = false;
        target_failed(job, &job->targets[first], STELE_NO_MEMORY);
        return;
    }
    struct copy *copy = stele_routed_call_data(call);
    struct stele_marker_partition *partitions = (void *)&copy->indexes[count];
    copy->job = job;
    for (size_t i = first; copy->count < count; i++) {
        struct target *target = &job->targets[i];
        if (!is_due_at(target, leader_id))
            continue;
        target->is_due = false;
        target->copy = copy;
        copy->indexes[copy->count] = i;
        partitions[copy->count++] = (struct stele_marker_partition){.topic_id = decision->partitions[i].topic_id,
                                                                    .partition = decision->partitions[i].partition,
                                                                    .leader_epoch = target->leader_epoch};
    }
    stele_list_push(&job->copies, &copy->job_link);
    if (is_direct) {
        copy->pool = pool_of(job);
        copy->pool->partition_count += count;
        stele_list_remove(&job->link); /* it has had its turn */
        stele_list_push(&job->sender->sending, &job->link);
    }
    send_copy(call, partitions, leader_id);
}

/* Makes the target due if it has a new leader, or if its last copy has failed. */
static void locate(struct job *job, size_t index, const struct stele_metadata_view *view)
{
    const struct stele_txn_member *member = &job->decision->partitions[index];
    const struct stele_metadata_topic *topic = stele_metadata_view_topic_of(view, &member->topic_id);
    struct target *target = &job->targets[index];
    if (topic == NULL && (!STELE_GUARD(221) || view->offset >= job->decision->topics_version)) {
        target_done(job, target);
        return;
    }
    if (topic == NULL || (size_t)member->partition >= topic->partition_count) {
        target->err = STELE_UNKNOWN_TOPIC_OR_PARTITION; /* until newer metadata comes */
        return;
    }
    const struct stele_metadata_partition *partition = &topic->partitions[member->partition];
    if (partition->leader_id == STELE_NO_NODE) {
        target->err = STELE_LEADER_NOT_AVAILABLE;
        if (!STELE_GUARD(222))
            target_done(job, target);
        return;
    }
    const bool has_moved = partition->leader_id != target->leader_id || partition->leader_epoch != target->leader_epoch;
    if (target->copy != NULL && !has_moved)
        return;
    if (target->leader_id != STELE_NO_NODE && !target->is_due)
        STELE_METRIC_ADD(env_of(job)->metrics, txn_marker_retries, 1);
    if (has_moved)
        job->backoff.attempts = 0;
    target->leader_id = partition->leader_id;
    target->leader_epoch = partition->leader_epoch;
    target->is_due = true;
}

/* All targets are located first, because a delivery can replace the view. */
static void send_due(struct job *job)
{
    const struct stele_metadata_view *view = stele_shard_view(job->sender->shard);
    const size_t count = job->decision->partition_count;
    job->view_offset = view->offset;
    job->backoff.at_ms = INT64_MAX;
    job->is_queued = false;
    for (size_t i = 0; i < count; i++) {
        if (!job->targets[i].is_done)
            locate(job, i, view);
    }
    for (size_t i = 0; i < count; i++) {
        if (job->targets[i].is_due)
            send_from(job, i);
    }
}

static void log_delay(struct job *job, int64_t now_ms)
{
    char id[LOG_TEXT_BYTES], why[2 * LOG_TEXT_BYTES + 100];
    size_t index = 0;
    while (job->targets[index].is_done)
        index++;
    const struct stele_txn_member *member = &job->decision->partitions[index];
    const enum stele_err err = job->targets[index].err;
    stele_utf8_printable(job->decision->transactional_id, id, sizeof(id));
    (void)snprintf(why, sizeof(why), "%.249s-%d: %.150s; check it with stele topic describe", member->topic,
                   (int)member->partition, stele_err_text(err != STELE_OK ? err : STELE_REQUEST_TIMED_OUT));
    stele_trace(env_of(job), STELE_TRACE_TXN_MARKERS_DELAYED, id, why, now_ms - job->began_ms, 0, 0);
    job->is_logged = true;
    job->sender->quiet_until_ms = now_ms + DELAY_QUIET_MS;
}

static void poll_soon(struct stele_marker_sender *sender)
{
    if (!stele_timer_is_armed(&sender->timer) && !stele_list_is_empty(&sender->sending))
        stele_shard_arm(sender->shard, &sender->timer, stele_env_mono_ms(sender->shard->env) + POLL_MS);
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_marker_sender *sender = STELE_CONTAINER_OF(timer, struct stele_marker_sender, timer);
    const int64_t now_ms = stele_env_mono_ms(sender->shard->env);
    const int64_t view_offset = stele_shard_view(sender->shard)->offset;
    for (size_t i = 0; i < STELE_MARKER_POOLS; i++)
        sender->pools[i].has_queue = false;
    for (struct stele_list *at = sender->sending.next; at != &sender->sending;) {
        struct job *job = job_at(at);
        at = at->next; /* no copy ends inside a send, so only this job can leave the list or move to its end */
        if (!stele_coordinator_is_active(job->coordinator))
            continue;
        if (!job->is_logged && now_ms - job->began_ms >= DELAY_LOG_MS && now_ms >= sender->quiet_until_ms)
            log_delay(job, now_ms);
        if (job->view_offset != view_offset || now_ms >= job->backoff.at_ms || (job->is_queued && seek_room(job) > 0))
            send_due(job);
    }
    poll_soon(sender);
}

enum stele_err stele_marker_sender_add(struct stele_marker_sender *sender, struct stele_coordinator *coordinator,
                                       const struct stele_txn_decision *decision)
{
    struct stele_env *env = sender->shard->env;
    STELE_ASSERT(decision->partition_count > 0);
    struct job *job = stele_mem_alloc(env->mem, STELE_MEM_COORDINATOR,
                                      sizeof(*job) + decision->partition_count * sizeof(*job->targets));
    if (job == NULL)
        return STELE_NO_MEMORY;
    job->sender = sender;
    job->coordinator = coordinator;
    job->decision = decision;
    job->left = decision->partition_count;
    job->began_ms = stele_env_mono_ms(env);
    for (size_t i = 0; i < decision->partition_count; i++)
        job->targets[i].leader_id = STELE_NO_NODE;
    stele_list_init(&job->copies);
    stele_list_push(&sender->sending, &job->link);
    send_due(job);
    poll_soon(sender);
    return STELE_OK;
}

/* Start and stop. */

void stele_marker_sender_init(struct stele_marker_sender *sender, struct stele_shard *shard,
                              void (*finished)(struct stele_coordinator *, const struct stele_txn_decision *))
{
    *sender = (struct stele_marker_sender){.shard = shard, .finished = finished, .task.run = report_written};
    stele_list_init(&sender->sending);
    stele_list_init(&sender->written);
    stele_timer_init(&sender->timer, timer_fired);
}

void stele_marker_sender_forget(struct stele_marker_sender *sender, const struct stele_coordinator *coordinator)
{
    struct stele_list *const lists[] = {&sender->sending, &sender->written};
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++) {
        for (struct stele_list *at = lists[i]->next; at != lists[i];) {
            struct job *job = job_at(at);
            at = at->next;
            if (job->coordinator == coordinator)
                job_free(job);
        }
    }
}

void stele_marker_sender_deinit(struct stele_marker_sender *sender)
{
    STELE_ASSERT(stele_list_is_empty(&sender->sending) && stele_list_is_empty(&sender->written));
    stele_timer_cancel(sender->shard->wheel, &sender->timer);
}
