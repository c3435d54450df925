/* Which partition may call the bucket, and when. Invariant 2 of uploader.h. */
#include "base/check.h"
#include "node/upload/uploader_struct.h"

#include <string.h>

enum { BACKOFF_MS_MIN = 50 };

static const struct {
    int running_max;
    int32_t backoff_ms_max;
} lanes[STELE_UPLOAD_LANES] = {[STELE_LANE_CHANGES] = {8, 5000}, [STELE_LANE_SWEEPS] = {2, 10000}};

void stele_upload__wake(struct stele_upload_entry *entry)
{
    stele_shard_arm(entry->uploader->shard, &entry->timer, stele_upload__now(entry));
}

static void wake_queues(struct stele_uploader *uploader)
{
    stele_shard_arm(uploader->shard, &uploader->timer, stele_env_mono_ms(uploader->shard->env));
}

static int32_t longer(int32_t backoff_ms, enum stele_upload_lane lane)
{
    return (int32_t)stele_min_i64(stele_max_i64(2 * (int64_t)backoff_ms, BACKOFF_MS_MIN), lanes[lane].backoff_ms_max);
}

/* Uploads can overtake the bucket's marker, or a new controller's claim. That is a failure only if it lasts. */
static bool awaits_marker(const struct stele_uploader *uploader, enum stele_upload_lane lane,
                          enum stele_bucket_cause cause)
{
    return (cause == STELE_BUCKET_UNCLAIMED ||
            (cause == STELE_BUCKET_NO_BUCKET && uploader->shard->node->backup_offset == 0)) &&
           uploader->queues[lane].backoff_ms < lanes[lane].backoff_ms_max;
}

/* A failed upload matters more than a failed deletion, so it keeps the status. */
void stele_upload__show(struct stele_upload_entry *entry, struct stele_partition *partition,
                        enum stele_upload_lane lane, enum stele_bucket_cause cause, const char *text)
{
    const bool is_same = entry->turns[lane].cause == cause;
    entry->turns[lane].cause = cause;
    if (lane == STELE_LANE_SWEEPS ? entry->turns[STELE_LANE_CHANGES].cause != STELE_BUCKET_OK
                                  : is_same && cause == STELE_BUCKET_OK)
        return;
    stele_uploaded_set_failure(partition, (int32_t)cause, text);
}

bool stele_upload__take_turn(struct stele_upload_entry *entry, struct stele_partition *partition,
                             enum stele_upload_lane lane, int64_t *inout_look_ms)
{
    struct stele_upload_turn *turn = &entry->turns[lane];
    struct stele_upload_queue *queue = &entry->uploader->queues[lane];
    STELE_ASSERT(turn->task == NULL);
    if (turn->is_granted)
        return true;
    if (turn->retry_ms > stele_upload__now(entry)) {
        *inout_look_ms = stele_min_i64(*inout_look_ms, turn->retry_ms);
        return false;
    }
    if (queue->backoff_ms > 0 && turn->cause != queue->cause && !awaits_marker(entry->uploader, lane, queue->cause))
        stele_upload__show(entry, partition, lane, queue->cause, queue->text);
    if (stele_list_is_empty(&turn->link)) {
        stele_list_push(&queue->waiting, &turn->link);
        wake_queues(entry->uploader);
    }
    return false;
}

static bool has_room(const struct stele_upload_queue *queue, enum stele_upload_lane lane)
{
    return queue->running < (queue->backoff_ms > 0 ? 1 : lanes[lane].running_max);
}

struct stele_upload_entry *stele_upload__next_turn(struct stele_uploader *uploader, enum stele_upload_lane lane,
                                                   int64_t *inout_look_ms)
{
    struct stele_upload_queue *queue = &uploader->queues[lane];
    if (stele_list_is_empty(&queue->waiting) || !has_room(queue, lane))
        return NULL;
    if (queue->open_ms > stele_env_mono_ms(uploader->shard->env)) {
        *inout_look_ms = stele_min_i64(*inout_look_ms, queue->open_ms);
        return NULL;
    }
    struct stele_upload_turn *turn = STELE_CONTAINER_OF(queue->waiting.next, struct stele_upload_turn, link);
    stele_list_remove(&turn->link);
    return STELE_CONTAINER_OF(turn - lane, struct stele_upload_entry, turns);
}

void stele_upload__run(struct stele_upload_entry *entry, enum stele_upload_lane lane, struct stele_bucket_task *task,
                       stele_bucket_step *done)
{
    struct stele_upload_turn *turn = &entry->turns[lane];
    STELE_ASSERT(turn->is_granted && turn->task == NULL); /* invariant 1 */
    turn->task = task;
    if (task == NULL) {
        turn->retry_ms = stele_upload__now(entry) + BACKOFF_MS_MIN;
        stele_upload__wake(entry);
        return;
    }
    STELE_ASSERT(has_room(&entry->uploader->queues[lane], lane)); /* invariant 2 */
    entry->uploader->queues[lane].running++;
    task->done = done;
    task->arg = entry;
}

static bool is_of_whole_bucket(enum stele_bucket_cause cause)
{
    return cause != STELE_BUCKET_OK && cause != STELE_BUCKET_CANCELLED && cause != STELE_BUCKET_NO_OBJECT &&
           cause != STELE_BUCKET_CORRUPT && cause != STELE_BUCKET_LOCAL;
}

static void note_result(struct stele_upload_entry *entry, enum stele_upload_lane lane,
                        const struct stele_bucket_call *call)
{
    struct stele_upload_queue *queue = &entry->uploader->queues[lane];
    struct stele_upload_turn *turn = &entry->turns[lane];
    const int64_t now_ms = stele_upload__now(entry);
    if (is_of_whole_bucket(call->cause) && now_ms >= queue->open_ms) {
        queue->backoff_ms = longer(queue->backoff_ms, lane);
        queue->open_ms = now_ms + queue->backoff_ms;
        queue->cause = call->cause;
        memcpy(queue->text, call->text, sizeof(queue->text));
    } else if (call->cause == STELE_BUCKET_OK) {
        queue->backoff_ms = 0;
        queue->open_ms = 0;
    }
    turn->backoff_ms = call->cause == STELE_BUCKET_OK          ? 0
                       : call->cause == STELE_BUCKET_CANCELLED ? BACKOFF_MS_MIN
                                                               : longer(turn->backoff_ms, lane);
    turn->retry_ms = now_ms + turn->backoff_ms;
}

void stele_upload__end_turn(struct stele_upload_entry *entry, enum stele_upload_lane lane)
{
    struct stele_upload_turn *turn = &entry->turns[lane];
    struct stele_shard *shard = entry->uploader->shard;
    STELE_ASSERT(turn->task != NULL && entry->uploader->queues[lane].running > 0);
    const struct stele_bucket_call *call = &turn->task->call;
    struct stele_partition *partition = stele_uploaded_find(shard, &entry->key);
    turn->task = NULL;
    entry->uploader->queues[lane].running--;
    note_result(entry, lane, call);
    if (partition != NULL && call->cause != STELE_BUCKET_CANCELLED &&
        !awaits_marker(entry->uploader, lane, call->cause)) {
        STELE_METRIC_ADD(shard->env->metrics, tier_upload_errors, call->cause != STELE_BUCKET_OK);
        if (call->cause != STELE_BUCKET_OK && call->cause != turn->cause)
            stele_trace(shard->env, STELE_TRACE_TIER_FAILED, stele_uploaded_log_of(partition).name, call->text, 0, 0,
                        0);
        stele_upload__show(entry, partition, lane, call->cause, call->text);
    }
    stele_upload__wake(entry);
    wake_queues(entry->uploader);
}

void stele_upload__leave(struct stele_upload_entry *entry, struct stele_partition *partition,
                         enum stele_upload_lane lane)
{
    STELE_ASSERT(entry->turns[lane].task == NULL);
    stele_list_remove(&entry->turns[lane].link);
    if (entry->turns[lane].cause != STELE_BUCKET_OK)
        stele_upload__show(entry, partition, lane, STELE_BUCKET_OK, "");
}
