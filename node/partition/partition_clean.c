/* Runs one compaction pass. Invariants: partition_clean.h. */
#include "node/partition/partition_clean.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/partition/clean_queue.h"
#include "node/partition/partition_struct.h"
#include "storage/log/log_compaction.h"

#include <stdio.h>

enum {
    RETRY_MS_MIN = 100,
    RETRY_MS_MAX = 600000,
    SHORTAGE_RETRY_MS = 30000,
    SHORTAGE_RETRY_PASSES = 10,
    RESERVE_LEFT_DIVISOR = 8, /* a pass may use the rest of log.dir.reserve.bytes */
    MAP_HALVINGS_MAX = 6,
    FLUSH_CHECK_MS = 50,
    THROTTLE_BURST_US = 100000 /* so that the time of the work itself counts */
};

enum { GUARD_SYNCS_ABORT_MARKERS = 3420 };

/* Conditions. */

static bool is_filling(const struct stele_partition *partition)
{
    const struct stele_replica *replica = &partition->replica;
    return replica->role == STELE_REPLICA_FOLLOWER &&
           stele_log_end_offset(partition->log) <
               stele_min_i64(stele_log_compaction(partition->log)->gaps_below, replica->leader_end_offset);
}

static struct stele_clean_obstacle obstacle(const char *name, const char *text)
{
    return (struct stele_clean_obstacle){.name = name, .text = text};
}

static struct stele_clean_obstacle obstacle_of(enum stele_clean_reason reason)
{
    return obstacle(stele_clean_reason_name(reason), stele_clean_reason_text(reason));
}

struct stele_clean_obstacle stele_partition__clean_obstacle(const struct stele_partition *partition)
{
    const struct stele_shard *shard = partition->shard;
    const struct stele_node_context *node = shard->node;
    if (partition->state != STELE_PARTITION_OPEN || shard->is_stopping)
        return obstacle_of(STELE_CLEAN_OFFLINE);
    if (!stele_log_config(partition->log)->cleanup_compact)
        return obstacle_of(STELE_CLEAN_NOT_COMPACTED);
    if (stele_partition__is_tiered(partition) && STELE_GUARD(1289))
        return obstacle(
            "tiered", "the topic is still tiered: set its cleanup.policy=delete, or delete the records that "
                      "are only in the bucket with remote.storage.enable=false and remote.log.delete.on.disable=true");
    if (node->feature_level < STELE_FEATURE_COMPACTION)
        return obstacle("feature_level",
                        "compaction needs feature level 4: upgrade every node, then run `stele cluster level 4`");
    if (!node->limits.cleaner.is_enabled)
        return obstacle("disabled", "log.cleaner.enable is false on this node");
    if (node->limits.cleaner.threads == 0)
        return obstacle("paused", "log.cleaner.threads is 0 on this node");
    if (stele_partition__has_hole(partition))
        return obstacle_of(STELE_CLEAN_DAMAGED);
    if (partition->mover != NULL)
        return obstacle("moving", "the replica is being moved to another log directory");
    if (partition->owner.holder == STELE_HOLDER_CUT || partition->replica.cut != STELE_CUT_NONE)
        return obstacle("truncating", "the replica is truncating its log to match the leader's");
    if (!partition->names.are_synced)
        return obstacle_of(STELE_CLEAN_UNFLUSHED);
    /* On a full disk, only cleaning lets the copy go on. Such a pass does not raise the cleaned offset: the log lacks
     * records that supersede some of its own. */
    if (is_filling(partition) && !stele_log_dirs_is_full(node->log_dirs, partition->dir))
        return obstacle("filling", "the replica is still copying the leader's compacted range");
    return obstacle(NULL, NULL);
}

struct stele_clean_input stele_partition__clean_input(const struct stele_partition *partition)
{
    const struct stele_clock_reading clock = stele_partition__clock(partition);
    const bool is_held =
        partition->tier.lead.tombstones_held_ms > stele_env_mono_ms(partition->shard->env) && STELE_GUARD(1290);
    return (struct stele_clean_input){.wall_ms = clock.expiry_ms,
                                      .is_clock_trusted = clock.is_trusted,
                                      .tombstone_horizon =
                                          stele_max_i64(stele_log_compaction(partition->log)->tombstone_horizon,
                                                        is_held ? 0 : stele_replica__all_cleaned_offset(partition))};
}

/* The end of a pass. */

static void set_failure(struct stele_partition *partition, const char *text)
{
    struct stele_mem *mem = partition->shard->env->mem;
    stele_mem_free(mem, partition->cleaning.failure);
    partition->cleaning.failure = text != NULL ? stele_mem_string(mem, STELE_MEM_NODE, text) : NULL;
}

static void note_finished(struct stele_partition *partition, const struct stele_clean_stats *stats)
{
    struct stele_cleaning *cleaning = &partition->cleaning;
    struct stele_env *env = partition->shard->env;
    const int64_t duration_us = stele_env_mono_us(env) - cleaning->began_us;
    char text[256];
    cleaning->last = *stats;
    cleaning->last_ms = stele_env_wall_ms(env);
    cleaning->last_duration_ms = duration_us / 1000;
    cleaning->failures = 0;
    cleaning->lacked_memory = false;
    set_failure(partition, NULL);
    STELE_METRIC_ADD(env->metrics, cleaner_passes, 1);
    STELE_METRIC_ADD(env->metrics, cleaner_map_full, stats->is_map_full);
    STELE_METRIC_RAISE(env->metrics, cleaner_longest, duration_us);
    (void)snprintf(text, sizeof(text), "%lld bytes became %lld; removed %lld records, %lld of them tombstones%s",
                   (long long)stats->bytes_before, (long long)stats->bytes_after, (long long)stats->records_removed,
                   (long long)stats->tombstones_removed,
                   stats->is_map_full ? "; the offset map was full (log.cleaner.dedupe.buffer.size)" : "");
    stele_trace(env, STELE_TRACE_CLEANER_DONE, partition->name, text, stats->end_offset, cleaning->last_duration_ms, 0);
}

/* A shortage of memory or descriptors ends by itself, so the delay stays short unless the failed pass was costly. */
static int64_t retry_ms_max(const struct stele_partition *partition, enum stele_err err)
{
    if (err != STELE_NO_MEMORY)
        return RETRY_MS_MAX;
    const int64_t duration_ms = (stele_env_mono_us(partition->shard->env) - partition->cleaning.began_us) / 1000;
    const int64_t least_ms = stele_max_i64(partition->shard->node->limits.cleaner.backoff_ms, SHORTAGE_RETRY_MS);
    return stele_min_i64(stele_max_i64(least_ms, duration_ms * SHORTAGE_RETRY_PASSES), RETRY_MS_MAX);
}

static void note_failed(struct stele_partition *partition, enum stele_err err, const struct stele_error *error)
{
    struct stele_cleaning *cleaning = &partition->cleaning;
    struct stele_env *env = partition->shard->env;
    const char *text = error->text[0] != 0 ? error->text : stele_err_text(err);
    const int64_t first_ms = stele_max_i64(partition->shard->node->limits.cleaner.backoff_ms, RETRY_MS_MIN);
    const int64_t delay_ms =
        stele_min_i64(first_ms << stele_min_i64(cleaning->failures, 16), retry_ms_max(partition, err));
    cleaning->failures += cleaning->failures < INT32_MAX;
    cleaning->retry_ms = stele_env_mono_ms(env) + delay_ms;
    cleaning->lacked_memory = err == STELE_NO_MEMORY;
    set_failure(partition, text);
    STELE_METRIC_ADD(env->metrics, cleaner_failures, 1);
    stele_trace(env, STELE_TRACE_CLEANER_FAILED, partition->name, text, (delay_ms + 999) / 1000, 0, 0);
}

/* On a full disk, another pass follows at once if this one has freed space, or has not seen the whole dirty range. */
static bool plan_without_space(struct stele_cleaning *cleaning, const struct stele_clean_stats *stats)
{
    const bool has_freed = stats->bytes_after < stats->bytes_before;
    if (!has_freed && stats->is_map_full)
        cleaning->map_from = stats->end_offset;
    return has_freed || cleaning->map_from > 0;
}

static void conclude(struct stele_partition *partition, enum stele_err err, const struct stele_clean_stats *stats,
                     const struct stele_error *error)
{
    struct stele_metrics *metrics = partition->shard->env->metrics;
    STELE_METRIC_ADD(metrics, cleaner_records, stats->records_removed);
    STELE_METRIC_ADD(metrics, cleaner_tombstones, stats->tombstones_removed);
    partition->shard->is_changed = true;
    partition->cleaning.map_from = 0;
    const bool goes_on = err == STELE_NO_SPACE ? plan_without_space(&partition->cleaning, stats)
                                               : err == STELE_OK && stats->end_offset > stats->first_dirty_offset;
    if (err == STELE_OK)
        note_finished(partition, stats);
    else if (!goes_on && err != STELE_CANCELLED && err != STELE_END)
        note_failed(partition, err, error);
    if (err == STELE_CORRUPT && stats->corrupt_offset >= 0)
        stele_partition_doubt(partition, stats->corrupt_offset);
    stele_partition__release(partition);
    stele_partition__check_log(partition);
    stele_partition__retain_if_due(partition);
    stele_clean_queue_ended(partition, goes_on);
}

static void end(struct stele_partition *partition)
{
    struct stele_cleaning *cleaning = &partition->cleaning;
    const struct stele_clean_stats stats = *stele_cleaner_stats(cleaning->pass);
    struct stele_error error = {.err = STELE_OK};
    const enum stele_err err = stele_cleaner_end(cleaning->pass, &error);
    cleaning->pass = NULL;
    conclude(partition, err, &stats, &error);
}

/* Steps. */

static void count_io(struct stele_partition *partition)
{
    struct stele_cleaning *cleaning = &partition->cleaning;
    struct stele_metrics *metrics = partition->shard->env->metrics;
    const struct stele_clean_stats *stats = stele_cleaner_stats(cleaning->pass);
    const int64_t read = stats->bytes_read - cleaning->counted_read;
    const int64_t written = stats->bytes_written - cleaning->counted_written;
    STELE_METRIC_ADD(metrics, cleaner_read, read);
    STELE_METRIC_ADD(metrics, cleaner_written, written);
    cleaning->counted_read = stats->bytes_read;
    cleaning->counted_written = stats->bytes_written;
    cleaning->unpaid_bytes += read + written;
}

/* True: the throttle's timer is armed. */
static bool is_throttled(struct stele_partition *partition)
{
    struct stele_cleaning *cleaning = &partition->cleaning;
    struct stele_shard *shard = partition->shard;
    const struct stele_pace pace = {shard->node->limits.cleaner.bytes_per_s, THROTTLE_BURST_US,
                                    stele_env_mono_us(shard->env)};
    if (cleaning->is_cancelled)
        return false;
    if (cleaning->unpaid_bytes > 0)
        cleaning->turn = stele_limiter_charge(&shard->node->clean_limiter, pace, cleaning->unpaid_bytes);
    cleaning->unpaid_bytes = 0;
    const int64_t wait_ms = stele_min_i64(
        stele_limiter_wait_us(&shard->node->clean_limiter, pace, cleaning->turn) / 1000, STELE_LIMITER_CHECK_MS);
    if (wait_ms == 0)
        return false;
    STELE_METRIC_ADD(shard->env->metrics, cleaner_throttled, wait_ms * 1000);
    stele_shard_arm(shard, &cleaning->throttle_timer, pace.now_us / 1000 + wait_ms);
    return true;
}

/* Invariant 6 of cleaner.h. True: the throttle's timer is armed. On a full disk the flush may need the space that the
 * pass frees, so the pass does not wait. */
static bool awaits_markers(struct stele_partition *partition)
{
    struct stele_cleaning *cleaning = &partition->cleaning;
    struct stele_shard *shard = partition->shard;
    if (cleaning->is_cancelled ||
        stele_cleaner_stats(cleaning->pass)->markers_end <= stele_log_recovery_point(partition->log) ||
        !STELE_GUARD(GUARD_SYNCS_ABORT_MARKERS))
        return false;
    stele_partition__flush(partition);
    if (stele_log_dirs_is_full(shard->node->log_dirs, partition->dir))
        return false;
    stele_shard_arm(shard, &cleaning->throttle_timer, stele_env_mono_ms(shard->env) + FLUSH_CHECK_MS);
    return true;
}

static void cancel_if_obstructed(struct stele_partition *partition)
{
    if (stele_partition__clean_obstacle(partition).name != NULL)
        stele_partition__cancel_cleaning(partition);
}

static void step(struct stele_partition *partition);

static void work(struct stele_job *job)
{
    stele_cleaner_work(STELE_CONTAINER_OF(job, struct stele_cleaning, job)->pass);
}

static void work_done(struct stele_job *job)
{
    step(STELE_CONTAINER_OF(job, struct stele_partition, cleaning.job));
}

static void start_work(struct stele_partition *partition)
{
    struct stele_env *env = partition->shard->env;
    if (is_throttled(partition) || awaits_markers(partition))
        return;
    stele_cleaner_set_synced(partition->cleaning.pass, stele_log_recovery_point(partition->log));
    partition->cleaning.job = (struct stele_job){.work = work, .done = work_done};
    env->ops->job(env, &partition->cleaning.job);
}

static void throttle_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, cleaning.throttle_timer);
    cancel_if_obstructed(partition);
    start_work(partition);
}

static void step(struct stele_partition *partition)
{
    cancel_if_obstructed(partition);
    partition->cleaning.is_step_due = partition->cleaning.is_held && !partition->cleaning.is_cancelled;
    if (partition->cleaning.is_step_due)
        return;
    const bool has_work = stele_cleaner_step(partition->cleaning.pass);
    count_io(partition);
    stele_partition__check_log(partition); /* after a failed swap, the pass still has files to delete */
    if (has_work)
        start_work(partition);
    else
        end(partition);
}

static void do_nothing(struct stele_job *job)
{
    (void)job;
}

static void resume_held(struct stele_partition *partition)
{
    struct stele_cleaning *cleaning = &partition->cleaning;
    struct stele_env *env = partition->shard->env;
    if (!cleaning->is_step_due)
        return;
    cleaning->is_step_due = false;
    cleaning->job = (struct stele_job){.work = do_nothing, .done = work_done};
    env->ops->job(env, &cleaning->job);
}

void stele_partition__hold_cleaning(struct stele_partition *partition, bool is_held)
{
    partition->cleaning.is_held = is_held;
    if (!is_held)
        resume_held(partition);
}

/* The maps of all passes share half of the spare room. After a pass has run out of memory, its batches get more. */
static int32_t room_divisor(const struct stele_partition *partition)
{
    const struct stele_cleaning *cleaning = &partition->cleaning;
    const int64_t halvings = cleaning->lacked_memory ? stele_min_i64(cleaning->failures, MAP_HALVINGS_MAX) : 0;
    return (int32_t)(2 * stele_max_i64(partition->shard->node->limits.cleaner.threads, 1) << halvings);
}

void stele_partition__clean(struct stele_partition *partition)
{
    struct stele_cleaning *cleaning = &partition->cleaning;
    const struct stele_cleaner_limits *limits = &partition->shard->node->limits.cleaner;
    const struct stele_clean_input input = stele_partition__clean_input(partition);
    const struct stele_clean_options options = {
        .map_bytes_max = limits->map_bytes,
        .step_bytes = limits->step_bytes,
        .load_percent = limits->load_percent > 0 ? limits->load_percent : 1,
        .reserve_bytes = stele_log_dirs_reserve(partition->shard->node->log_dirs) / RESERVE_LEFT_DIVISOR,
        .room_divisor = room_divisor(partition),
        .map_from = cleaning->map_from,
        .is_incomplete = is_filling(partition)};
    struct stele_error error = {.err = STELE_OK};
    const bool is_claimed = stele_partition__claim(partition, STELE_HOLDER_CLEANER, stele_partition__cancel_cleaning);
    STELE_ASSERT(is_claimed); /* any other holder is an obstacle */
    cleaning->is_cancelled = false;
    cleaning->began_us = stele_env_mono_us(partition->shard->env);
    cleaning->counted_read = cleaning->counted_written = cleaning->unpaid_bytes = 0;
    const enum stele_err err = stele_cleaner_begin(partition->log, &input, &options, &cleaning->pass, &error);
    if (err == STELE_OK)
        step(partition);
    else
        conclude(partition, err, &(struct stele_clean_stats){.corrupt_offset = -1}, &error);
}

void stele_partition__cancel_cleaning(struct stele_partition *partition)
{
    struct stele_cleaning *cleaning = &partition->cleaning;
    if (cleaning->pass == NULL || cleaning->is_cancelled)
        return;
    cleaning->is_cancelled = true;
    stele_cleaner_cancel(cleaning->pass);
    resume_held(partition);
    if (stele_timer_is_armed(&cleaning->throttle_timer)) {
        stele_timer_cancel(partition->shard->wheel, &cleaning->throttle_timer);
        start_work(partition);
    }
}

void stele_partition__init_cleaning(struct stele_partition *partition)
{
    partition->cleaning.last_ms = -1;
    stele_timer_init(&partition->cleaning.throttle_timer, throttle_fired);
    stele_clean_queue_init_partition(partition);
}

void stele_partition__free_cleaning(struct stele_partition *partition)
{
    struct stele_cleaning *cleaning = &partition->cleaning;
    stele_timer_cancel(partition->shard->wheel, &cleaning->throttle_timer);
    stele_clean_queue_leave(partition);
    if (cleaning->pass != NULL) {
        const enum stele_err err = stele_cleaner_end(cleaning->pass, NULL);
        (void)err; /* recovery deals with its files */
    }
    cleaning->pass = NULL;
    cleaning->is_step_due = false;
    set_failure(partition, NULL);
}
