#include "node/upload/purger.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/upload/sweep.h"

enum { RETRY_MS_MIN = 1000, RETRY_MS_MAX = 60000 };

static int64_t now_of(const struct stele_purger *purger)
{
    return stele_env_mono_ms(purger->active->shard->env);
}

static int64_t delay_of(const struct stele_purger *purger)
{
    return stele_settings_int(purger->active->node->settings, "remote.delete.delay.ms");
}

static int64_t pause_of(const struct stele_purger *purger)
{
    return stele_max_i64(stele_min_i64(delay_of(purger), RETRY_MS_MAX), RETRY_MS_MIN);
}

static void look_later(struct stele_purger *purger, bool pauses)
{
    purger->retry_ms = now_of(purger) + (pauses ? pause_of(purger) : 0);
    stele_shard_arm(purger->active->shard, &purger->timer, purger->retry_ms);
}

static void turn_begins(struct stele_active_turn *turn)
{
    struct stele_purger *purger = STELE_CONTAINER_OF(turn, struct stele_purger, turn);
    const struct stele_image_purge *oldest = purger->active->mlog->image.purges;
    const struct stele_metadata_record record = {.kind = STELE_METADATA_TIER,
                                                 .u.tier = {.topic_id = purger->topic_id, .partition = -1}};
    STELE_ASSERT(purger->is_writing && purger->is_last_sweep && purger->sweep == NULL);
    if (oldest != NULL && stele_uuid_equal(&oldest->record.topic_id, &purger->topic_id) &&
        stele_active_add(turn, &record) == STELE_OK) {
        stele_active_write(turn);
        return;
    }
    stele_active_end(turn);
    purger->is_writing = false;
    look_later(purger, true);
}

static void turn_done(struct stele_active_turn *turn, enum stele_err err)
{
    struct stele_purger *purger = STELE_CONTAINER_OF(turn, struct stele_purger, turn);
    purger->is_writing = false;
    look_later(purger, err != STELE_OK);
}

static void swept(struct stele_bucket_task *task)
{
    struct stele_purger *purger = task->arg;
    STELE_ASSERT(purger->sweep == task && !purger->is_writing);
    purger->sweep = NULL;
    if (stele_shard_is_stopped(task->shard))
        return;
    if (task->call.cause == STELE_BUCKET_UNCLAIMED || task->call.cause == STELE_BUCKET_CANCELLED) {
        look_later(purger, true);
        return;
    }
    if (task->call.cause != STELE_BUCKET_OK) {
        STELE_METRIC_ADD(task->shard->env->metrics, tier_upload_errors, 1);
        stele_trace(task->shard->env, STELE_TRACE_TIER_FAILED, "deleting the objects of a removed topic",
                    task->call.text, 0, 0, 0);
        look_later(purger, true);
        return;
    }
    if (!purger->is_last_sweep) {
        purger->held_count++;
        look_later(purger, false);
        return;
    }
    purger->is_writing = true;
    purger->turn = (struct stele_active_turn){.begin = turn_begins, .done = turn_done};
    stele_active_take(purger->active, &purger->turn);
}

/* One delay runs at a time, for all topics that were removed when it began. */
static void ripen(struct stele_purger *purger, const struct stele_image_purge *oldest)
{
    if (now_of(purger) >= purger->ripe_ms)
        purger->ripe_offset = purger->ripening_offset;
    if (oldest->record.metadata_offset <= purger->ripening_offset)
        return;
    for (const struct stele_image_purge *at = oldest; at != NULL; at = at->next)
        purger->ripening_offset = stele_max_i64(purger->ripening_offset, at->record.metadata_offset);
    purger->ripe_ms = now_of(purger) + delay_of(purger);
}

/* The removed topic whose turn it is. NULL: none, and the timer is armed. */
static const struct stele_image_purge *choose(struct stele_purger *purger, const struct stele_image_purge *oldest)
{
    purger->is_last_sweep =
        stele_registry_all_have_applied(&purger->active->registry, oldest->record.metadata_offset) ||
        !STELE_GUARD(1421);
    if (purger->is_last_sweep && purger->held_count > 0) {
        purger->held_count = 0;
        look_later(purger, true); /* an upload that the last node has just cancelled may still arrive */
        return NULL;
    }
    const struct stele_image_purge *next = oldest;
    for (int i = 0; i < purger->held_count && next != NULL; i++)
        next = next->next;
    if (next == NULL) /* heartbeats do not change the image */
        stele_shard_arm(purger->active->shard, &purger->timer, now_of(purger) + pause_of(purger));
    return next;
}

void stele_purger_look(struct stele_purger *purger)
{
    const struct stele_active *active = purger->active;
    const struct stele_node_context *node = active->node;
    const struct stele_image_purge *oldest = active->mlog->image.purges;
    if (!active->is_active)
        purger->held_count = 0;
    if (oldest == NULL || purger->sweep != NULL || purger->is_writing || !active->is_active ||
        node->phase != STELE_PHASE_SERVING || node->options.bucket == NULL || now_of(purger) < purger->retry_ms)
        return;
    const struct stele_image_purge *next = choose(purger, oldest);
    if (next == NULL)
        return;
    ripen(purger, next);
    if (next->record.metadata_offset > purger->ripe_offset) {
        stele_shard_arm(active->shard, &purger->timer, purger->ripe_ms);
        return;
    }
    const enum stele_sweep_scope scope = stele_sweep_scope_of(
        node, stele_settings_bool(node->settings, "remote.backup.enable"), next->record.metadata_offset);
    if (scope == STELE_SWEEP_NOTHING)
        return; /* the next backup changes the image */
    STELE_ASSERT(next->record.partition == -1);
    purger->topic_id = next->record.topic_id;
    purger->sweep = stele_sweep_new(active->shard, &(struct stele_sweep_order){.tier = next->record, .scope = scope});
    if (purger->sweep == NULL) {
        look_later(purger, true);
        return;
    }
    purger->sweep->done = swept;
    purger->sweep->arg = purger;
    stele_sweep_start(purger->sweep);
}

static void timer_fired(struct stele_timer *timer)
{
    stele_purger_look(STELE_CONTAINER_OF(timer, struct stele_purger, timer));
}

void stele_purger_init(struct stele_purger *purger, struct stele_active *active)
{
    *purger = (struct stele_purger){.active = active};
    stele_timer_init(&purger->timer, timer_fired);
}

void stele_purger_deinit(struct stele_purger *purger)
{
    stele_timer_cancel(purger->active->shard->wheel, &purger->timer);
    stele_active_drop(&purger->turn);
}
