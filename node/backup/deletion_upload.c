#include "node/backup/deletion_upload.h"

#include "node/backup/backup_ends.h"
#include "node/backup/snapshot_history.h"

#include <stdio.h>

enum {
    WAIT_MAX_MS = 10000,
    WAIT_PARTS = 3, /* the wait takes this fraction of the request's timeout, */
    CALL_PARTS = 4, /* and a call this fraction of the wait */
    POLL_MS = 50,
    REPEAT_MS = 2000, /* a new leader does not know of an earlier request */
    CALL_PARTITIONS_MAX = 256,
};

struct stele_deleted_log {
    struct stele_uuid topic_id;
    int32_t partition, leader_id;
    bool is_requested, is_described;
    bool is_in_doubt; /* the bucket may have lost some of its objects */
    int64_t start_offset, end_offset;
    int64_t goal; /* the end, or the start of an open transaction */
};

/* The data of a DescribeLog call. */
struct sent {
    struct stele_deletion_upload *upload;
    struct stele_describe_log_partition partitions[CALL_PARTITIONS_MAX];
    int32_t numbers[CALL_PARTITIONS_MAX]; /* in upload->logs */
};

static struct stele_active *active_of(const struct stele_deletion_upload *upload)
{
    return upload->uploader->rounds.active;
}

static bool has_history(const struct stele_active *active)
{
    return stele_bucket_round_is_wanted(active) && stele_bucket_round_backs_up(active) &&
           active->mlog->image.level >= STELE_FEATURE_BACKUP_HISTORY && stele_history_ms(active->node->settings) > 0;
}

/* The first reason stays. */
static void explain(struct stele_deletion_upload *upload, const char *reason)
{
    if (upload->reason[0] == 0)
        (void)snprintf(upload->reason, sizeof(upload->reason), "%.*s", (int)sizeof(upload->reason) - 1, reason);
}

static int64_t saved_end(const struct stele_deletion_upload *upload, const struct stele_uuid *topic_id,
                         int32_t partition)
{
    return stele_backup_ends_find(upload->uploader->rounds.memory.uploaded, topic_id, partition);
}

static struct stele_restore_verdict judge(const struct stele_deletion_upload *upload, int32_t number, int64_t end)
{
    const struct stele_deleted_log *log = &upload->logs[number];
    const struct stele_restore_partition facts = {.has_leader = log->is_described,
                                                  .start_offset = log->start_offset,
                                                  .end_offset = end,
                                                  .saved_end = saved_end(upload, &log->topic_id, log->partition)};
    return stele_restore_judge_partition(NULL, &facts);
}

static bool lacks_goal(const struct stele_deletion_upload *upload, int32_t first)
{
    for (int32_t i = first; i < upload->log_count; i++) {
        if (judge(upload, i, upload->logs[i].goal).lost_offsets > 0)
            return true;
    }
    return false;
}

void stele_deletion_upload_drop(struct stele_deletion_upload *upload)
{
    if (upload->logs == NULL)
        return;
    struct stele_shard *shard = active_of(upload)->shard;
    stele_timer_cancel(shard->wheel, &upload->timer);
    stele_routed_calls_cancel(&upload->calls);
    stele_mem_free(shard->env->mem, upload->logs);
    upload->logs = NULL;
}

/* `reason` counts if there is no earlier one. NULL: the backup lacks nothing. */
static void finish(struct stele_deletion_upload *upload, int64_t unsaved_offsets, const char *reason)
{
    upload->unsaved_offsets = unsaved_offsets;
    upload->is_in_backup = saved_end(upload, &upload->topic_id, 0) >= 0;
    if (reason != NULL)
        explain(upload, reason);
    else
        upload->reason[0] = 0;
    stele_deletion_upload_drop(upload);
    upload->done(upload);
}

static void count_unsaved(struct stele_deletion_upload *upload)
{
    const enum stele_bucket_cause cause = upload->uploader->last.cause;
    struct stele_restore_verdict verdict = {.cause = STELE_RESTORE_NO_CAUSE};
    const bool is_late = stele_env_mono_ms(active_of(upload)->shard->env) >= upload->until_ms;
    bool is_in_doubt = cause == STELE_BUCKET_NO_OBJECT || cause == STELE_BUCKET_CORRUPT;
    for (int32_t i = 0; i < upload->partition_count; i++) {
        stele_restore_merge(&verdict, judge(upload, i, upload->logs[i].end_offset));
        is_in_doubt = is_in_doubt || upload->logs[i].is_in_doubt;
    }
    explain(upload, upload->uploader->last.failure);
    if (is_in_doubt || verdict.lost_offsets < 0)
        finish(upload, -1, stele_restore_cause_text(is_in_doubt ? STELE_RESTORE_UNVERIFIED : verdict.cause));
    else if (verdict.lost_offsets == 0)
        finish(upload, 0,
               is_late && lacks_goal(upload, upload->partition_count)
                   ? "the upload of the groups' newest commits did not end in time"
                   : NULL);
    else if (is_late)
        finish(upload, verdict.lost_offsets, "the upload did not end in time");
    else
        finish(upload, verdict.lost_offsets, "a producer was still writing, or a transaction was open");
}

static void send_call(struct stele_deletion_upload *upload, struct stele_routed_call *call, int32_t node_id)
{
    call->target.node_id = node_id;
    call->lane = STELE_LANE_SHARED;
    call->timeout_ms = upload->call_timeout_ms;
    stele_routed_call_send(call, &upload->calls);
}

/* The leaders' log ends. */

static void all_described(struct stele_deletion_upload *upload)
{
    if (upload->repeat_ms == 0 && lacks_goal(upload, 0))
        stele_shard_arm(active_of(upload)->shard, &upload->timer, 0);
    else
        count_unsaved(upload);
}

static void take_log(struct stele_deletion_upload *upload, int32_t number, const struct stele_described_log *from)
{
    struct stele_deleted_log *log = &upload->logs[number];
    if (from->err != STELE_OK || from->partition != log->partition || from->replica_count == 0)
        return;
    log->is_described = true;
    log->start_offset = from->log_start_offset;
    log->end_offset = from->log_end_offset;
    log->goal = from->last_stable_offset < from->high_watermark ? from->last_stable_offset : from->log_end_offset;
    if (from->tier_count == 0)
        return;
    if (from->tiers->is_tiered && from->tiers->end_offset > from->tiers->start_offset)
        log->start_offset = stele_min_i64(log->start_offset, from->tiers->start_offset);
    log->is_in_doubt = from->tiers->is_unverified || stele_restore_missing_range(from->tiers).end_offset > 0;
    if (from->tiers->cause != STELE_BUCKET_OK)
        explain(upload, from->tiers->message);
}

static void described(struct stele_routed_call *call, const struct stele_answer *answer)
{
    const struct sent *sent = stele_routed_call_data(call);
    const size_t count = call->request.body.describe_log.partition_count;
    for (size_t i = 0; answer != NULL && i < count && i < answer->response->body.describe_log.log_count; i++)
        take_log(sent->upload, sent->numbers[i], &answer->response->body.describe_log.logs[i]);
    if (sent->upload->calls.count == 0)
        all_described(sent->upload);
}

/* One call, for the partition `first` and later ones of its leader. */
static void describe_from(struct stele_deletion_upload *upload, int32_t first)
{
    const int32_t leader_id = upload->logs[first].leader_id;
    struct stele_routed_call *call =
        stele_routed_call_new(active_of(upload)->shard, STELE_MEM_METADATA, sizeof(struct sent));
    if (call == NULL) {
        explain(upload, "memory ran out");
        return;
    }
    struct sent *sent = stele_routed_call_data(call);
    size_t count = 0;
    sent->upload = upload;
    for (int32_t i = first; i < upload->log_count && count < CALL_PARTITIONS_MAX; i++) {
        struct stele_deleted_log *log = &upload->logs[i];
        if (log->leader_id != leader_id)
            continue;
        log->is_requested = true;
        sent->numbers[count] = i;
        sent->partitions[count++] =
            (struct stele_describe_log_partition){.topic_id = log->topic_id, .partition = log->partition};
    }
    call->request.header.api = STELE_API_DESCRIBE_LOG;
    call->request.body.describe_log =
        (struct stele_describe_log_request){.partitions = sent->partitions, .partition_count = count};
    call->done = described;
    send_call(upload, call, leader_id);
}

static void list_logs(struct stele_deleted_log *logs, const struct stele_image_topic *topic)
{
    for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++) {
        const struct stele_image_partition *partition = &topic->partitions[i];
        logs[i] =
            (struct stele_deleted_log){.topic_id = topic->topic_id,
                                       .partition = i,
                                       .leader_id = partition->is_known ? partition->state.leader_id : STELE_NO_NODE};
    }
}

static void describe_logs(struct stele_deletion_upload *upload, const struct stele_image_topic *topic)
{
    struct stele_mem *mem = active_of(upload)->shard->env->mem;
    const struct stele_image_topic *offsets =
        stele_image_topic_named(&active_of(upload)->mlog->image, STELE_OFFSETS_TOPIC_NAME);
    stele_deletion_upload_drop(upload);
    upload->partition_count = topic->partition_count;
    upload->log_count = topic->partition_count + (offsets != NULL ? offsets->partition_count : 0);
    upload->logs = stele_mem_alloc(mem, STELE_MEM_METADATA, (size_t)upload->log_count * sizeof(*upload->logs));
    if (upload->logs == NULL) {
        finish(upload, -1, "memory ran out");
        return;
    }
    list_logs(upload->logs, topic);
    list_logs(upload->logs + upload->partition_count, offsets);
    for (int32_t i = 0; i < upload->log_count; i++) {
        if (!upload->logs[i].is_requested && upload->logs[i].leader_id != STELE_NO_NODE)
            describe_from(upload, i);
    }
    if (upload->calls.count == 0)
        all_described(upload);
}

/* The upload. */

static void requested(struct stele_routed_call *call, const struct stele_answer *answer)
{
    struct stele_deletion_upload *upload = *(struct stele_deletion_upload **)stele_routed_call_data(call);
    if (answer == NULL || answer->response->body.alter_backup.err != STELE_INVALID_REQUEST)
        return;
    explain(upload, answer->response->body.alter_backup.message); /* the bucket has another writer */
    upload->until_ms = 0;
}

static void request_upload(struct stele_deletion_upload *upload)
{
    struct stele_shard *shard = active_of(upload)->shard;
    struct stele_routed_call *call =
        stele_routed_call_new(shard, STELE_MEM_METADATA, sizeof(struct stele_deletion_upload *));
    if (call == NULL)
        return;
    *(struct stele_deletion_upload **)stele_routed_call_data(call) = upload;
    call->request.header.api = STELE_API_ALTER_BACKUP;
    call->request.body.alter_backup.action = STELE_BACKUP_UPLOAD;
    call->done = requested;
    send_call(upload, call, shard->node->node_id);
}

static void poll_backup(struct stele_timer *timer)
{
    struct stele_deletion_upload *upload = STELE_CONTAINER_OF(timer, struct stele_deletion_upload, timer);
    const struct stele_active *active = active_of(upload);
    const struct stele_image_topic *topic = stele_image_topic_of(&active->mlog->image, &upload->topic_id);
    const int64_t now_ms = stele_env_mono_ms(active->shard->env);
    const bool is_due = now_ms >= upload->repeat_ms;
    if (is_due)
        upload->repeat_ms = now_ms + REPEAT_MS;
    if (topic == NULL || !has_history(active)) {
        finish(upload, -1, "the controller or the backup's settings changed");
    } else if (now_ms >= upload->until_ms || !lacks_goal(upload, 0)) {
        describe_logs(upload, topic);
    } else {
        if (is_due)
            request_upload(upload);
        stele_shard_arm(active->shard, timer, stele_min_i64(now_ms + POLL_MS, upload->until_ms));
    }
}

void stele_deletion_upload_begin(struct stele_deletion_upload *upload, const struct stele_snapshot_uploader *uploader,
                                 const struct stele_delete_topic_request *request, int64_t came_ms,
                                 void (*done)(struct stele_deletion_upload *upload))
{
    const struct stele_active *active = uploader->rounds.active;
    const struct stele_image_topic *topic = NULL;
    if (has_history(active))
        topic = stele_uuid_is_zero(&request->topic_id) ? stele_image_topic_named(&active->mlog->image, request->name)
                                                       : stele_image_topic_of(&active->mlog->image, &request->topic_id);
    if (topic == NULL || topic->is_internal || topic->partition_count == 0) {
        done(upload);
        return;
    }
    const int64_t timeout_ms = request->timeout_ms > 0 ? request->timeout_ms : STELE_DELETION_TIMEOUT_MS;
    const int64_t wait_ms = stele_min_i64(timeout_ms / WAIT_PARTS, WAIT_MAX_MS);
    *upload = (struct stele_deletion_upload){.topic_id = topic->topic_id,
                                             .uploader = uploader,
                                             .done = done,
                                             .until_ms = came_ms + wait_ms,
                                             .call_timeout_ms = wait_ms / CALL_PARTS};
    stele_timer_init(&upload->timer, poll_backup);
    if (upload->call_timeout_ms > 0 && !request->skips_upload)
        describe_logs(upload, topic);
    else
        finish(upload, -1, "the request's timeout left no time for an upload");
}

void stele_deletion_upload_report(const struct stele_deletion_upload *upload, const char *topic)
{
    char text[sizeof(upload->reason) + 100];
    if (upload->reason[0] == 0)
        return;
    if (upload->unsaved_offsets > 0)
        (void)snprintf(text, sizeof(text), "the topic was deleted, and the backup lacks %lld of its offsets: %s",
                       (long long)upload->unsaved_offsets, upload->reason);
    else
        (void)snprintf(text, sizeof(text), "the topic was deleted, and the backup may lack records: %s",
                       upload->reason);
    stele_trace(active_of(upload)->shard->env, STELE_TRACE_TIER_FAILED, topic, text, 0, 0, 0);
}
