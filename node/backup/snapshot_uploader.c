#include "node/backup/snapshot_uploader.h"

#include "base/guard.h"
#include "node/backup/backup_ends.h"
#include "node/backup/snapshot_history.h"
#include "node/core/bucket_claim.h"
#include "node/core/bucket_marker.h"

#include <stdio.h>

enum {
    CHANGE_PARTS = 10, /* a change waits for this fraction of the interval */
    CHANGE_WAIT_MAX_MS = 30000,
    REFRESH_MIN_MS = 1000,
    BACKOFF_MIN_MS = 100,
    HURRY_MS = 10000, /* after BACKUP_UPLOAD */
    HURRIED_WAIT_MS = 200,
    HURRIED_ROUND_PARTS = 3, /* meanwhile, rounds take at most this fraction of the time */
    CHECK_INTERVAL_MS = 2000,
    CHECK_WAIT_MS = 1500,
};

static int64_t now_of(const struct stele_snapshot_uploader *uploader)
{
    return stele_env_mono_ms(uploader->rounds.active->shard->env);
}

static int64_t interval_ms(const struct stele_active *active)
{
    return stele_settings_int(active->node->settings, "remote.upload.interval.ms");
}

static int64_t change_wait_ms(const struct stele_active *active)
{
    return stele_min_i64(interval_ms(active) / CHANGE_PARTS, CHANGE_WAIT_MAX_MS);
}

/* Another writer is a failure even if the last round did all that it may. */
static struct stele_bucket_call failure_of(const struct stele_active *active, enum stele_bucket_cause cause,
                                           const char *text)
{
    struct stele_bucket_call failure = {.cause = cause};
    (void)snprintf(failure.text, sizeof(failure.text), "%s", text);
    if (active->mlog->image.backup.writer_state >= STELE_WRITER_CONTESTED)
        stele_bucket_refuse(&failure, active->mlog->image.backup.writer_state);
    return failure;
}

static void release_waiters(struct stele_timer *patience)
{
    struct stele_snapshot_uploader *uploader = STELE_CONTAINER_OF(patience, struct stele_snapshot_uploader, patience);
    stele_timer_cancel(uploader->rounds.active->shard->wheel, patience);
    while (!stele_list_is_empty(&uploader->waiters)) {
        struct stele_marker_waiter *waiter =
            STELE_CONTAINER_OF(uploader->waiters.next, struct stele_marker_waiter, link);
        stele_list_remove(&waiter->link);
        waiter->done(waiter);
    }
}

static void round_ended(struct stele_bucket_rounds *rounds, enum stele_bucket_cause cause, const char *text,
                        bool has_committed)
{
    struct stele_snapshot_uploader *uploader = STELE_CONTAINER_OF(rounds, struct stele_snapshot_uploader, rounds);
    struct stele_round_schedule *last = &uploader->last;
    struct stele_env *env = rounds->active->shard->env;
    const struct stele_bucket_call failure = failure_of(rounds->active, cause, text);
    if (!uploader->is_checking)
        last->took_ms = now_of(uploader) - last->began_ms;
    else if (cause != STELE_BUCKET_OK && cause != STELE_BUCKET_CANCELLED)
        last->backoff_ms = BACKOFF_MIN_MS; /* whole rounds follow until one succeeds */
    if (uploader->is_checking)
        last->checked_ms = now_of(uploader);
    uploader->is_checking = false;
    if (has_committed)
        last->backoff_ms = 0;
    if (cause != STELE_BUCKET_CANCELLED) {
        STELE_METRIC_ADD(env->metrics, backup_errors, cause != STELE_BUCKET_OK);
        if (failure.cause != STELE_BUCKET_OK && failure.cause != last->cause)
            stele_trace(env, STELE_TRACE_TIER_FAILED,
                        stele_bucket_round_needs_marker(rounds->active) ? "the first write to the bucket"
                        : last->was_enabled                             ? "the backup of the metadata"
                                                                        : "the controller's claim of the bucket",
                        failure.text, 0, 0, 0);
        last->cause = failure.cause;
        memcpy(last->failure, failure.text, sizeof(last->failure));
    }
    release_waiters(&uploader->patience);
    stele_snapshot_uploader_look(uploader);
}

static void begin_round(struct stele_timer *timer)
{
    struct stele_snapshot_uploader *uploader = STELE_CONTAINER_OF(timer, struct stele_snapshot_uploader, timer);
    struct stele_round_schedule *last = &uploader->last;
    const struct stele_active *active = uploader->rounds.active;
    const struct stele_image *image = &active->mlog->image;
    if (!stele_bucket_round_is_wanted(active))
        return;
    last->began_ms = last->checked_ms = now_of(uploader);
    if (!last->has_begun || last->change_count != image->change_count)
        last->changed_offset = active->mlog->applied_offset;
    if (last->has_begun && last->upload_offset != image->backup.upload_offset)
        last->hurried_until_ms = last->began_ms + HURRY_MS;
    last->has_begun = true;
    last->was_enabled = stele_bucket_round_backs_up(active);
    last->change_count = image->change_count;
    last->upload_offset = image->backup.upload_offset;
    last->backoff_ms = stele_min_i64(stele_max_i64(2 * last->backoff_ms, BACKOFF_MIN_MS),
                                     stele_max_i64(change_wait_ms(active), REFRESH_MIN_MS));
    stele_bucket_round_begin(&uploader->rounds, false);
}

/* A history that is shorter than the interval gets a round of its own, so that deletions do not wait for longer. */
static int64_t idle_wait_ms(const struct stele_snapshot_uploader *uploader)
{
    const struct stele_active *active = uploader->rounds.active;
    const struct stele_backup_record *record = &active->mlog->image.backup;
    const bool holds_deletions = record->history_offset > 0 && record->history_offset < uploader->last.changed_offset &&
                                 record->writer_state == STELE_WRITER_SOLE && uploader->last.cause == STELE_BUCKET_OK &&
                                 stele_node_clock(active->node, active->shard->env).is_trusted;
    const int64_t history_ms = holds_deletions ? stele_history_ms(active->node->settings) : INT64_MAX;
    return stele_max_i64(stele_min_i64(interval_ms(active), history_ms), REFRESH_MIN_MS);
}

/* When the next round is due. */
static int64_t due_ms(const struct stele_snapshot_uploader *uploader)
{
    const struct stele_round_schedule *last = &uploader->last;
    const struct stele_active *active = uploader->rounds.active;
    const struct stele_image *image = &active->mlog->image;
    const bool needs_claim =
        image->level >= STELE_FEATURE_BACKUP_HISTORY &&
        (image->backup.claim_epoch != active->epoch || image->backup.writer_state == STELE_WRITER_UNCLAIMED);
    const bool is_requested = last->upload_offset != image->backup.upload_offset;
    const bool is_changed = last->change_count != image->change_count;
    const int64_t hurried_ms =
        stele_min_i64(stele_max_i64(HURRIED_WAIT_MS, HURRIED_ROUND_PARTS * last->took_ms), change_wait_ms(active));
    if (!last->has_begun)
        return now_of(uploader);
    if (last->backoff_ms > 0)
        return last->began_ms + (is_requested ? stele_min_i64(last->backoff_ms, REFRESH_MIN_MS) : last->backoff_ms);
    if (needs_claim || last->was_enabled != stele_bucket_round_backs_up(active))
        return last->began_ms;
    if (is_requested || (is_changed && now_of(uploader) < last->hurried_until_ms))
        return last->began_ms + hurried_ms;
    return last->began_ms + (is_changed ? change_wait_ms(active) : idle_wait_ms(uploader));
}

static void forget(struct stele_snapshot_uploader *uploader)
{
    struct stele_shard *shard = uploader->rounds.active->shard;
    stele_timer_cancel(shard->wheel, &uploader->timer);
    stele_mem_free(shard->env->mem, uploader->rounds.memory.uploaded);
    uploader->rounds.memory = (struct stele_round_memory){.uploaded = NULL};
    uploader->last = (struct stele_round_schedule){.has_begun = false};
}

void stele_snapshot_uploader_look(struct stele_snapshot_uploader *uploader)
{
    const struct stele_active *active = uploader->rounds.active;
    const bool is_wanted = stele_bucket_round_is_wanted(active);
    if (!is_wanted || uploader->epoch != active->epoch || uploader->fork_id != active->mlog->image.backup.fork_id) {
        forget(uploader);
        stele_bucket_round_cancel(&uploader->rounds);
        uploader->epoch = active->epoch;
        uploader->fork_id = active->mlog->image.backup.fork_id;
    }
    if (is_wanted && uploader->rounds.round == NULL)
        stele_shard_arm(active->shard, &uploader->timer, due_ms(uploader));
}

void stele_snapshot_uploader_init(struct stele_snapshot_uploader *uploader, struct stele_active *active)
{
    *uploader = (struct stele_snapshot_uploader){.rounds = {.active = active, .ended = round_ended}};
    stele_timer_init(&uploader->timer, begin_round);
    stele_timer_init(&uploader->patience, release_waiters);
    stele_list_init(&uploader->waiters);
}

void stele_snapshot_uploader_deinit(struct stele_snapshot_uploader *uploader)
{
    if (uploader->rounds.active == NULL)
        return;
    stele_bucket_round_drop(&uploader->rounds);
    stele_timer_cancel(uploader->rounds.active->shard->wheel, &uploader->patience);
    forget(uploader);
}

/* AlterBackup. */

enum stele_err stele_snapshot_uploader_alter(const struct stele_snapshot_uploader *uploader,
                                             enum stele_backup_action action, struct stele_backup_record *out_record,
                                             struct stele_error *error)
{
    const struct stele_active *active = uploader->rounds.active;
    struct stele_env *env = active->shard->env;
    struct stele_bucket_call refusal;
    *out_record = active->mlog->image.backup;
    if (active->node->options.bucket == NULL)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "the controller has no bucket: set remote.storage.url on every node and restart it");
    if (action == STELE_BACKUP_NEW_IDENTITY) {
        *out_record = (struct stele_backup_record){.fork_id = (int64_t)(env->ops->random(env) | 1)};
    } else if (action == STELE_BACKUP_OTHER_WRITER_GONE) {
        if (out_record->writer_state == STELE_WRITER_SOLE)
            return STELE_OK;
        out_record->writer_state = STELE_WRITER_UNCLAIMED;
        if (out_record->history_offset > 0 || stele_bucket_round_backs_up(active)) /* the other's snapshots stay */
            out_record->history_offset = STELE_HISTORY_KEEPS_ALL;
        out_record->full_offset = 0;
    } else if (out_record->writer_state == STELE_WRITER_STOPPED) {
        stele_bucket_refuse(&refusal, STELE_WRITER_STOPPED);
        return stele_error_set(error, STELE_INVALID_REQUEST, "%s", refusal.text);
    } else if (action == STELE_BACKUP_UPLOAD && !stele_bucket_round_backs_up(active)) {
        return stele_error_set(error, STELE_INVALID_CONFIG, "the cluster has no backup: set remote.backup.enable=true");
    } else {
        out_record->upload_offset = active->mlog->applied_offset;
        if (action == STELE_BACKUP_CHECK)
            out_record->check_offset = out_record->upload_offset;
    }
    return STELE_OK;
}

/* DescribeBackup. */

/* After a failure, rounds follow each other anyway. */
static bool is_check_due(const struct stele_snapshot_uploader *uploader)
{
    const struct stele_round_schedule *last = &uploader->last;
    const struct stele_active *active = uploader->rounds.active;
    return uploader->rounds.round == NULL && last->has_begun && last->cause == STELE_BUCKET_OK &&
           last->backoff_ms == 0 && now_of(uploader) - last->checked_ms >= CHECK_INTERVAL_MS &&
           stele_bucket_round_is_wanted(active) && !stele_bucket_round_needs_marker(active) &&
           !stele_shard_is_stopped(active->shard) && STELE_GUARD(1948);
}

void stele_snapshot_uploader_check(struct stele_snapshot_uploader *uploader, struct stele_marker_waiter *waiter)
{
    const bool is_due = is_check_due(uploader);
    if (!is_due && stele_list_is_empty(&uploader->waiters)) {
        waiter->done(waiter);
        return;
    }
    stele_list_push(&uploader->waiters, &waiter->link);
    if (!is_due)
        return;
    struct stele_shard *shard = uploader->rounds.active->shard;
    uploader->is_checking = true;
    uploader->last.checked_ms = now_of(uploader);
    stele_timer_cancel(shard->wheel, &uploader->timer);
    stele_shard_arm(shard, &uploader->patience, now_of(uploader) + CHECK_WAIT_MS);
    stele_bucket_round_begin(&uploader->rounds, true);
}

static const char *copy_text(struct stele_arena *arena, const char *text)
{
    return stele_arena_string(arena, text, strlen(text));
}

static bool describe_topic(const struct stele_backup_ends *ends, const struct stele_image_topic *topic,
                           struct stele_arena *arena, struct stele_backed_up_topic *out_topic)
{
    int64_t *offsets = stele_arena_array(arena, (size_t)topic->partition_count, sizeof(*offsets));
    for (int32_t number = 0; offsets != NULL && number < topic->partition_count; number++)
        offsets[number] = stele_backup_ends_find(ends, &topic->topic_id, number);
    *out_topic = (struct stele_backed_up_topic){.name = copy_text(arena, topic->name),
                                                .end_offsets = offsets,
                                                .end_offset_count = (size_t)topic->partition_count};
    return offsets != NULL && out_topic->name != NULL;
}

static struct stele_bucket_call described_failure(const struct stele_snapshot_uploader *uploader)
{
    const struct stele_active *active = uploader->rounds.active;
    const bool is_resolved =
        uploader->last.cause == STELE_BUCKET_OTHER_WRITER && active->mlog->image.level >= STELE_FEATURE_BACKUP_HISTORY;
    return is_resolved ? failure_of(active, STELE_BUCKET_OK, "")
                       : failure_of(active, uploader->last.cause, uploader->last.failure);
}

/* Without the topics, and without any text but the URL, which it borrows. */
static struct stele_describe_backup_response summary_of(const struct stele_snapshot_uploader *uploader)
{
    const struct stele_node_context *node = uploader->rounds.active->node;
    const struct stele_image *image = &uploader->rounds.active->mlog->image;
    const struct stele_round_memory *memory = &uploader->rounds.memory;
    const struct stele_backup_record *snapshot =
        memory->uploaded != NULL ? &memory->uploaded->snapshot : &image->backup;
    const bool has_snapshot = snapshot->snapshot_offset > STELE_MARKER_ONLY_OFFSET;
    return (struct stele_describe_backup_response){
        .message = "",
        .url = node->options.bucket != NULL ? node->options.bucket->url : "",
        .is_enabled = stele_bucket_round_backs_up(uploader->rounds.active),
        .interval_ms = interval_ms(uploader->rounds.active),
        .snapshot_offset = has_snapshot ? snapshot->snapshot_offset : 0,
        .snapshot_ms = snapshot->snapshot_ms,
        .has_end_offsets = memory->uploaded != NULL || !has_snapshot,
        .cause = (int32_t)described_failure(uploader).cause,
        .writer_state = node->writer_state,
        .other_writer_ms = image->backup.other_writer_ms,
        .history_ms = image->level >= STELE_FEATURE_BACKUP_HISTORY ? stele_history_ms(node->settings) : 0,
        .oldest_ms = memory->oldest_ms,
        .is_unchecked = uploader->rounds.awaits_check && now_of(uploader) - uploader->last.checked_ms >= CHECK_WAIT_MS,
        .is_unverified = memory->object_loss_count != image->object_loss_count};
}

static bool is_backed_up(const struct stele_image_topic *topic)
{
    return !topic->is_internal || strcmp(topic->name, STELE_TXN_TOPIC_NAME) != 0;
}

struct stele_restore_verdict stele_snapshot_uploader_judge(const struct stele_snapshot_uploader *uploader)
{
    const struct stele_describe_backup_response summary = summary_of(uploader);
    struct stele_restore_verdict verdict = stele_restore_judge_controller(&summary);
    for (const struct stele_image_topic *topic = uploader->rounds.active->mlog->image.by_name;
         topic != NULL && summary.is_enabled; topic = topic->by_name.next) {
        for (int32_t number = 0; number < topic->partition_count && is_backed_up(topic); number++) {
            const struct stele_tier_record *tier = stele_tier_or_none(topic->partitions[number].tier);
            const struct stele_restore_partition uploaded = {
                .has_leader = topic->partitions[number].state.leader_id != STELE_NO_NODE,
                .start_offset = tier->start_offset,
                .end_offset = tier->end_offset,
                .saved_end = stele_backup_ends_find(uploader->rounds.memory.uploaded, &topic->topic_id, number)};
            stele_restore_merge(&verdict, stele_restore_judge_partition(&summary, &uploaded));
        }
    }
    return verdict;
}

enum stele_err stele_snapshot_uploader_describe(const struct stele_snapshot_uploader *uploader,
                                                struct stele_arena *arena,
                                                struct stele_describe_backup_response *out_response)
{
    const struct stele_node_context *node = uploader->rounds.active->node;
    const struct stele_image *image = &uploader->rounds.active->mlog->image;
    const struct stele_bucket_call failure = described_failure(uploader);
    char home[STELE_BUCKET_HOME_BYTES];
    stele_bucket_home(node->cluster_id, image->backup.fork_id, home);
    struct stele_backed_up_topic *topics =
        stele_arena_array(arena, (size_t)stele_image_topic_count(image), sizeof(*topics));
    struct stele_describe_backup_response response = summary_of(uploader);
    response.cluster_id = copy_text(arena, node->cluster_id);
    response.url = copy_text(arena, response.url);
    response.endpoint = copy_text(arena, stele_settings_text(node->settings, "remote.storage.endpoint"));
    response.region = copy_text(arena, stele_settings_text(node->settings, "remote.storage.region"));
    response.failure = copy_text(arena, failure.text);
    response.bucket_id = copy_text(arena, home);
    response.topics = topics;
    bool is_whole = topics != NULL && response.bucket_id != NULL && response.cluster_id != NULL &&
                    response.url != NULL && response.endpoint != NULL && response.region != NULL &&
                    response.failure != NULL;
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL && is_whole;
         topic = topic->by_name.next) {
        if (is_backed_up(topic))
            is_whole = describe_topic(uploader->rounds.memory.uploaded, topic, arena, &topics[response.topic_count++]);
    }
    if (!is_whole)
        return STELE_NO_MEMORY;
    *out_response = response;
    return STELE_OK;
}
