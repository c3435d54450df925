#include "node/backup/snapshot_uploader.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/backup/backup_ends.h"
#include "node/backup/backup_names.h"
#include "node/core/bucket_marker.h"

#include <stdio.h>

enum {
    CHANGE_PARTS = 10, /* a change waits for this fraction of the interval */
    CHANGE_WAIT_MAX_MS = 30000,
    REFRESH_MIN_MS = 1000,
    BACKOFF_MIN_MS = 100,
    LIST_CAPACITY = 16,
};

struct stele_backup_round {
    struct stele_snapshot_uploader *uploader;
    struct stele_pending pending; /* listed while the bucket has the call */
    bool is_calling;
    int64_t marker_id;
    uint8_t marker;
    struct stele_bucket_call call;
    struct stele_active_turn turn;
    struct stele_metadata_snapshot snapshot; /* until it is uploaded, like the next two */
    struct stele_bucket_part *parts;
    struct stele_backup_ends *ends;
    char key[STELE_BUCKET_KEY_BYTES];
    struct stele_bucket_entry old[LIST_CAPACITY];
    int old_count, deleted_count;
};

static struct stele_env *env_of(const struct stele_snapshot_uploader *uploader)
{
    return uploader->active->shard->env;
}

static bool is_enabled(const struct stele_active *active)
{
    return active->mlog->image.level >= STELE_FEATURE_TIERS &&
           stele_settings_bool(active->node->settings, "remote.backup.enable");
}

static bool needs_marker(const struct stele_active *active)
{
    return active->mlog->image.level >= STELE_FEATURE_TIERS && active->mlog->image.backup.snapshot_offset == 0;
}

static bool is_wanted(const struct stele_active *active)
{
    return active->node->options.bucket != NULL && active->is_active && active->node->phase == STELE_PHASE_SERVING &&
           (is_enabled(active) || needs_marker(active));
}

static int64_t interval_ms(const struct stele_active *active)
{
    return stele_settings_int(active->node->settings, "remote.upload.interval.ms");
}

static int64_t change_wait_ms(const struct stele_active *active)
{
    return stele_min_i64(interval_ms(active) / CHANGE_PARTS, CHANGE_WAIT_MAX_MS);
}

/* A round. */

static void free_round(struct stele_snapshot_uploader *uploader)
{
    struct stele_backup_round *round = uploader->round;
    struct stele_mem *mem = env_of(uploader)->mem;
    if (round == NULL)
        return;
    STELE_ASSERT(round->pending.shard == NULL);
    stele_metadata_snapshot_free(&round->snapshot);
    stele_mem_free(mem, round->parts);
    stele_mem_free(mem, round->ends);
    stele_mem_free(mem, round);
    uploader->round = NULL;
}

static void end_round(struct stele_snapshot_uploader *uploader, enum stele_bucket_cause cause, const char *text)
{
    struct stele_env *env = env_of(uploader);
    if (cause != STELE_BUCKET_CANCELLED) {
        STELE_METRIC_ADD(env->metrics, backup_errors, cause != STELE_BUCKET_OK);
        if (cause != STELE_BUCKET_OK && cause != uploader->cause)
            stele_trace(env, STELE_TRACE_TIER_FAILED,
                        needs_marker(uploader->active) ? "the first write to the bucket" : "the backup of the metadata",
                        text, 0, 0, 0);
        uploader->cause = cause;
        (void)snprintf(uploader->failure, sizeof(uploader->failure), "%s", text);
    }
    free_round(uploader);
    stele_snapshot_uploader_look(uploader);
}

static void cancel_call(struct stele_pending *pending)
{
    struct stele_backup_round *round = STELE_CONTAINER_OF(pending, struct stele_backup_round, pending);
    struct stele_bucket *bucket = round->uploader->active->node->options.bucket;
    if (round->is_calling)
        bucket->cancel(bucket, &round->call);
}

static void drop_call(struct stele_pending *pending)
{
    struct stele_backup_round *round = STELE_CONTAINER_OF(pending, struct stele_backup_round, pending);
    stele_active_drop(&round->turn);
    free_round(round->uploader);
}

static void call_done(struct stele_bucket_call *call);

static void start_call(struct stele_backup_round *round, const char *key, struct stele_bucket_call call)
{
    struct stele_active *active = round->uploader->active;
    if (!is_wanted(active)) {
        end_round(round->uploader, STELE_BUCKET_CANCELLED, "");
        return;
    }
    STELE_ASSERT(!round->is_calling && round->uploader->round == round);
    STELE_ASSERT(call.op != STELE_BUCKET_DELETE || strcmp(key, round->key) < 0); /* invariant 2 */
    round->call = call;
    round->call.done = call_done;
    (void)snprintf(round->call.key, sizeof(round->call.key), "%s", key);
    round->is_calling = true;
    round->pending = (struct stele_pending){.stop = cancel_call, .drop = drop_call, .is_awaited = true};
    stele_pending_add(active->shard, &round->pending);
    active->node->options.bucket->start(active->node->options.bucket, active->shard->env, &round->call);
}

static void call_marker(struct stele_backup_round *round, struct stele_bucket_call call)
{
    start_call(round, call.key, call);
}

static void delete_next(struct stele_backup_round *round)
{
    STELE_ASSERT(round->ends == NULL); /* its own snapshot is committed */
    if (round->old_count - round->deleted_count < STELE_BACKUP_SNAPSHOTS_KEPT)
        end_round(round->uploader, STELE_BUCKET_OK, "");
    else
        start_call(round, round->old[round->deleted_count++].key,
                   (struct stele_bucket_call){.op = STELE_BUCKET_DELETE});
}

static void keep_older(struct stele_backup_round *round)
{
    const char *cluster_id = round->uploader->active->node->cluster_id;
    struct stele_metadata_point at;
    for (int i = 0; i < round->call.list.count; i++) {
        if (stele_backup_snapshot_key_parse(cluster_id, round->old[i].key, &at) &&
            strcmp(round->old[i].key, round->key) < 0)
            round->old[round->old_count++] = round->old[i];
    }
}

static void committed(struct stele_active_turn *turn, enum stele_err err)
{
    struct stele_backup_round *round = STELE_CONTAINER_OF(turn, struct stele_backup_round, turn);
    struct stele_snapshot_uploader *uploader = round->uploader;
    char prefix[STELE_BUCKET_KEY_BYTES];
    if (err != STELE_OK) {
        end_round(uploader, err == STELE_NOT_CONTROLLER ? STELE_BUCKET_CANCELLED : STELE_BUCKET_LOCAL,
                  stele_err_text(err));
        return;
    }
    uploader->backoff_ms = 0;
    if (round->ends == NULL) { /* it has put the marker */
        end_round(uploader, STELE_BUCKET_OK, "");
        return;
    }
    stele_mem_free(env_of(uploader)->mem, uploader->uploaded);
    uploader->uploaded = round->ends;
    round->ends = NULL;
    uploader->covered_offset = uploader->uploaded->snapshot.snapshot_offset + 1; /* with the record itself */
    STELE_METRIC_ADD(env_of(uploader)->metrics, backup_snapshots, 1);
    stele_backup_snapshot_key(uploader->active->node->cluster_id, NULL, prefix);
    start_call(round, prefix,
               (struct stele_bucket_call){.op = STELE_BUCKET_LIST,
                                          .list = {.entries = round->old, .capacity = LIST_CAPACITY}});
}

static void commit(struct stele_active_turn *turn)
{
    struct stele_backup_round *round = STELE_CONTAINER_OF(turn, struct stele_backup_round, turn);
    const struct stele_backup_record *last = &turn->active->mlog->image.backup;
    const struct stele_backup_record marked = {.snapshot_offset = STELE_MARKER_ONLY_OFFSET,
                                               .marker_id = round->marker_id};
    const struct stele_metadata_record record = {.kind = STELE_METADATA_BACKUP,
                                                 .u.backup = round->ends != NULL ? round->ends->snapshot : marked};
    STELE_ASSERT(round->call.op == STELE_BUCKET_PUT && round->call.cause == STELE_BUCKET_OK); /* invariant 1 */
    /* This node may have lost the quorum and won it again since the upload. */
    const bool is_stale = record.u.backup.snapshot_offset < last->snapshot_offset ||
                          (last->snapshot_offset > 0 && record.u.backup.marker_id != last->marker_id);
    const enum stele_err err = is_stale ? STELE_NOT_CONTROLLER : stele_active_add(turn, &record);
    if (err == STELE_OK) {
        stele_active_write(turn);
        return;
    }
    stele_active_end(turn);
    committed(turn, err);
}

static void put_snapshot(struct stele_backup_round *round);

static void call_done(struct stele_bucket_call *call)
{
    struct stele_backup_round *round = STELE_CONTAINER_OF(call, struct stele_backup_round, call);
    struct stele_active *active = round->uploader->active;
    STELE_ASSERT(round->is_calling);
    round->is_calling = false;
    stele_pending_end(&round->pending);
    stele_metadata_snapshot_free(&round->snapshot);
    stele_bucket_marker_explain(active->node, call);
    if (!is_wanted(active)) {
        end_round(round->uploader, STELE_BUCKET_CANCELLED, "");
    } else if (call->cause != STELE_BUCKET_OK && STELE_GUARD(964)) {
        end_round(round->uploader, call->cause, call->text);
    } else if (call->op == STELE_BUCKET_GET) {
        put_snapshot(round);
    } else if (call->op == STELE_BUCKET_PUT) {
        round->turn = (struct stele_active_turn){.begin = commit, .done = committed};
        stele_active_take(active, &round->turn);
    } else {
        if (call->op == STELE_BUCKET_LIST)
            keep_older(round);
        delete_next(round);
    }
}

static enum stele_err take_snapshot(struct stele_backup_round *round)
{
    STELE_ASSERT(round->ends == NULL && round->parts == NULL);
    const struct stele_active *active = round->uploader->active;
    struct stele_env *env = active->shard->env;
    const struct stele_metadata_log *mlog = active->mlog;
    const struct stele_metadata_point at = {.end_offset = mlog->applied_offset, .epoch = active->epoch};
    if (mlog->replay.done > 0) /* memory ran out in the middle of a batch */
        return STELE_NO_MEMORY;
    const enum stele_err err = stele_metadata_snapshot_make(env, &mlog->image, &at, &round->snapshot);
    if (err != STELE_OK)
        return err;
    const struct stele_backup_record record = {
        .snapshot_offset = at.end_offset, .snapshot_ms = stele_env_wall_ms(env), .marker_id = round->marker_id};
    round->ends = stele_backup_ends_new(&mlog->image, &record);
    round->parts = stele_mem_array(env->mem, STELE_MEM_METADATA, (size_t)round->snapshot.count, sizeof(*round->parts));
    if (round->ends == NULL || round->parts == NULL)
        return STELE_NO_MEMORY;
    for (int i = 0; i < round->snapshot.count; i++) {
        const struct stele_buf *batch = round->snapshot.batches[i];
        round->parts[i] = (struct stele_bucket_part){.bytes = batch->bytes, .count = batch->count};
    }
    stele_backup_snapshot_key(active->node->cluster_id, &at, round->key);
    return stele_bucket_key_is_valid(round->key) ? STELE_OK : STELE_INCONSISTENT_CLUSTER_ID;
}

static void put_snapshot(struct stele_backup_round *round)
{
    const enum stele_err err = take_snapshot(round);
    if (err != STELE_OK)
        end_round(round->uploader, STELE_BUCKET_LOCAL, stele_err_text(err));
    else
        start_call(round, round->key,
                   (struct stele_bucket_call){.op = STELE_BUCKET_PUT,
                                              .put = {.parts = round->parts, .part_count = round->snapshot.count}});
}

/* The id is the time of this controller's first attempt. A single node could repeat its epoch after a restart. */
static void put_marker(struct stele_backup_round *round)
{
    struct stele_snapshot_uploader *uploader = round->uploader;
    if (uploader->marker_id == 0)
        uploader->marker_id = stele_max_i64(stele_env_wall_ms(env_of(uploader)), 1);
    round->marker_id = uploader->marker_id;
    call_marker(round, stele_bucket_marker_write(uploader->active->node, round->marker_id));
}

static void begin_round(struct stele_timer *timer)
{
    struct stele_snapshot_uploader *uploader = STELE_CONTAINER_OF(timer, struct stele_snapshot_uploader, timer);
    struct stele_env *env = env_of(uploader);
    STELE_ASSERT(uploader->round == NULL);
    if (!is_wanted(uploader->active))
        return;
    const int64_t backoff_max_ms = stele_max_i64(change_wait_ms(uploader->active), REFRESH_MIN_MS);
    uploader->began_ms = stele_env_mono_ms(env);
    uploader->backoff_ms = stele_min_i64(stele_max_i64(2 * uploader->backoff_ms, BACKOFF_MIN_MS), backoff_max_ms);
    struct stele_backup_round *round = stele_mem_alloc(env->mem, STELE_MEM_METADATA, sizeof(*round));
    uploader->round = round;
    if (round == NULL) {
        end_round(uploader, STELE_BUCKET_LOCAL, stele_err_text(STELE_NO_MEMORY));
        return;
    }
    round->uploader = uploader;
    round->marker_id = uploader->active->mlog->image.backup.marker_id;
    if (needs_marker(uploader->active))
        put_marker(round);
    else if (STELE_GUARD(1280))
        call_marker(round, stele_bucket_marker_read(uploader->active->node, round->marker_id, &round->marker));
    else
        put_snapshot(round);
}

/* When a round is due. */

static void forget(struct stele_snapshot_uploader *uploader)
{
    stele_timer_cancel(uploader->active->shard->wheel, &uploader->timer);
    stele_mem_free(env_of(uploader)->mem, uploader->uploaded);
    uploader->uploaded = NULL;
    uploader->backoff_ms = uploader->marker_id = 0;
    uploader->cause = STELE_BUCKET_OK;
    uploader->failure[0] = '\0';
}

static int64_t wait_ms(const struct stele_snapshot_uploader *uploader)
{
    const struct stele_active *active = uploader->active;
    if (uploader->backoff_ms > 0 || uploader->uploaded == NULL)
        return uploader->backoff_ms;
    return active->mlog->applied_offset > uploader->covered_offset ? change_wait_ms(active)
                                                                   : stele_max_i64(interval_ms(active), REFRESH_MIN_MS);
}

void stele_snapshot_uploader_look(struct stele_snapshot_uploader *uploader)
{
    if (!is_wanted(uploader->active)) {
        forget(uploader);
        if (uploader->round != NULL)
            cancel_call(&uploader->round->pending);
    } else if (uploader->round == NULL) {
        stele_shard_arm(uploader->active->shard, &uploader->timer, uploader->began_ms + wait_ms(uploader));
    }
}

void stele_snapshot_uploader_init(struct stele_snapshot_uploader *uploader, struct stele_active *active)
{
    *uploader = (struct stele_snapshot_uploader){.active = active};
    stele_timer_init(&uploader->timer, begin_round);
}

void stele_snapshot_uploader_deinit(struct stele_snapshot_uploader *uploader)
{
    if (uploader->active == NULL)
        return;
    if (uploader->round != NULL)
        stele_active_drop(&uploader->round->turn);
    free_round(uploader);
    forget(uploader);
}

/* DescribeBackup. */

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

enum stele_err stele_snapshot_uploader_describe(const struct stele_snapshot_uploader *uploader,
                                                struct stele_arena *arena,
                                                struct stele_describe_backup_response *out_response)
{
    const struct stele_node_context *node = uploader->active->node;
    const struct stele_image *image = &uploader->active->mlog->image;
    const struct stele_backup_record *snapshot =
        uploader->uploaded != NULL ? &uploader->uploaded->snapshot : &image->backup;
    const bool has_snapshot = snapshot->snapshot_offset > STELE_MARKER_ONLY_OFFSET;
    struct stele_backed_up_topic *topics =
        stele_arena_array(arena, (size_t)stele_image_topic_count(image), sizeof(*topics));
    struct stele_describe_backup_response response = {
        .message = "",
        .cluster_id = copy_text(arena, node->cluster_id),
        .url = copy_text(arena, node->options.bucket != NULL ? node->options.bucket->url : ""),
        .endpoint = copy_text(arena, stele_settings_text(node->settings, "remote.storage.endpoint")),
        .region = copy_text(arena, stele_settings_text(node->settings, "remote.storage.region")),
        .is_enabled = is_enabled(uploader->active),
        .interval_ms = interval_ms(uploader->active),
        .snapshot_offset = has_snapshot ? snapshot->snapshot_offset : 0,
        .snapshot_ms = snapshot->snapshot_ms,
        .has_end_offsets = uploader->uploaded != NULL || !has_snapshot,
        .cause = (int32_t)uploader->cause,
        .failure = copy_text(arena, uploader->failure),
        .topics = topics};
    bool is_whole = topics != NULL && response.cluster_id != NULL && response.url != NULL &&
                    response.endpoint != NULL && response.region != NULL && response.failure != NULL;
    for (const struct stele_image_topic *topic = image->by_name; topic != NULL && is_whole;
         topic = topic->by_name.next) {
        if (!topic->is_internal || strcmp(topic->name, STELE_TXN_TOPIC_NAME) != 0)
            is_whole = describe_topic(uploader->uploaded, topic, arena, &topics[response.topic_count++]);
    }
    if (!is_whole)
        return STELE_NO_MEMORY;
    *out_response = response;
    return STELE_OK;
}
