#include "node/partition/partition_retention.h"

#include "node/partition/partition_struct.h"
#include "replication/guard.h"
#include "storage/dirs/log_dirs.h"
#include "storage/files/deletion_mark.h"
#include "storage/log/log_tiered.h"

enum { FEATURE_TRUSTED_START = 6 };
enum { RETRY_MS = 100, RETAIN_SOON_MS = 500 };
enum { SLOW_CHECK_US = 100, PAUSE_US_MAX = 5000 };

static bool is_low_on_space(const struct stele_partition *partition)
{
    return stele_log_dirs_is_low(partition->shard->node->log_dirs, partition->dir);
}

static bool has_full_follower(const struct stele_partition *partition)
{
    return stele_leader_full_follower(&partition->replica.leader) != STELE_NO_NODE;
}

/* Unlinking of files that retention renamed. */

/* Until the manifest has a deletion, only the log's state file and the *.deleted files tell it from a loss. An unlink
 * must not wait for a checkpoint round, which a hung disk delays for all log directories. */
static int64_t mark_for_unlink(const struct stele_partition *partition)
{
    const int64_t first_base = stele_log_first_base(partition->log);
    const bool is_early = is_low_on_space(partition) ||
                          partition->config.file_delete_delay_ms / 2 < partition->shard->node->limits.checkpoint_ms;
    for (int i = 0; i < partition->retention.unlink_count && is_early && STELE_GUARD(1443); i++) {
        if (partition->retention.unlink_bases[i] < first_base)
            return first_base;
    }
    return 0;
}

/* A failure does not keep the files, because a full disk needs the space. */
static enum stele_err leave_mark(const struct stele_partition *partition, struct stele_vfs *vfs)
{
    const int64_t mark = partition->retention.unlink_mark;
    return mark == 0 ? STELE_OK : stele_deletion_mark_write(vfs, partition->path, mark);
}

static void unlink_work(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, retention.unlink_job);
    partition->retention.mark_err = leave_mark(partition, job->env->vfs);
    partition->retention.unlink_err = STELE_OK;
    for (int i = 0; i < partition->retention.unlink_count; i++) {
        enum stele_err err =
            stele_segment_unlink_deleted(job->env->vfs, partition->path, partition->retention.unlink_bases[i]);
        if (err != STELE_OK)
            partition->retention.unlink_err = err;
    }
    if (partition->retention.mark_err != STELE_OK) /* an inode may be free now */
        partition->retention.mark_err = leave_mark(partition, job->env->vfs);
}

static void unlink_done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, retention.unlink_job);
    struct stele_env *env = partition->shard->env;
    /* What could not be unlinked is found again at the next start; it harms nothing until then. */
    if (partition->retention.unlink_err != STELE_OK)
        stele_trace(env, STELE_TRACE_LOG_UNLINK_FAILED, partition->name,
                    stele_err_text(partition->retention.unlink_err), 0, 0, 0);
    if (partition->retention.mark_err != STELE_OK)
        stele_trace(env, STELE_TRACE_LOG_MARK_FAILED, partition->name, stele_err_text(partition->retention.mark_err),
                    partition->retention.unlink_mark, 0, 0);
    stele_mem_free(env->mem, partition->retention.unlink_bases);
    partition->retention.unlink_bases = NULL;
    partition->retention.unlink_mark = 0;
    if (partition->truncation.op != NULL) /* it may wait for the mark */
        stele_partition__raise(partition, STELE_EVENT_DUE);
    stele_partition__arm_unlink(partition);
    stele_partition__job_done(partition);
}

static void unlink_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, retention.unlink_timer);
    struct stele_env *env = partition->shard->env;
    if (partition->retention.unlink_bases != NULL || partition->state != STELE_PARTITION_OPEN ||
        stele_partition__is_held(partition))
        return;
    const int64_t due_by_ms = is_low_on_space(partition) ? INT64_MAX : stele_env_mono_ms(env);
    enum stele_err err = stele_log_take_due(partition->log, due_by_ms, &partition->retention.unlink_bases,
                                            &partition->retention.unlink_count);
    if (err != STELE_OK) {
        stele_shard_arm(partition->shard, &partition->retention.unlink_timer, stele_env_mono_ms(env) + RETRY_MS);
        return;
    }
    if (partition->retention.unlink_count == 0) {
        stele_mem_free(env->mem, partition->retention.unlink_bases);
        partition->retention.unlink_bases = NULL;
        stele_partition__arm_unlink(partition);
        return;
    }
    partition->retention.unlink_mark = mark_for_unlink(partition);
    partition->retention.unlink_job = (struct stele_job){.work = unlink_work, .done = unlink_done};
    stele_partition__run(partition, &partition->retention.unlink_job);
}

void stele_partition__arm_unlink(struct stele_partition *partition)
{
    if (partition->state != STELE_PARTITION_OPEN || partition->retention.unlink_bases != NULL)
        return;
    int64_t due_ms = stele_log_unlink_due(partition->log);
    if (due_ms == INT64_MAX)
        return;
    if (is_low_on_space(partition)) /* readers keep their files open, so they do not need file.delete.delay.ms */
        stele_shard_arm(partition->shard, &partition->retention.unlink_timer, stele_env_mono_ms(partition->shard->env));
    else if (!stele_timer_is_armed(&partition->retention.unlink_timer))
        stele_shard_arm(partition->shard, &partition->retention.unlink_timer, due_ms);
}

/* Retention. */

enum stele_retention_scope stele_partition__retention_scope(const struct stele_partition *partition,
                                                            struct stele_clock_reading clock)
{
    if (STELE_GUARD(29) && partition->replica.role != STELE_REPLICA_LEADER)
        return STELE_RETENTION_FOLLOWER;
    /* A copy has other segments than its source, so its own retention would delete records that the source serves.
     * In a tiered copy it deletes only what the bucket has. */
    if (STELE_GUARD(418) && stele_mirror_part_copies(&partition->mirror) && !stele_partition__is_tiered(partition))
        return STELE_RETENTION_FOLLOWER;
    return clock.is_trusted ? STELE_RETENTION_FULL : STELE_RETENTION_NO_TIME;
}

void stele_partition__correct_mtime(struct stele_partition *partition)
{
    if (!stele_log_ages_by_mtime(partition->log))
        return;
    struct stele_clock_reading clock = stele_partition__clock(partition);
    if (!clock.is_trusted)
        stele_log_set_mtime(partition->log, clock.timestamp_ms);
}

static enum stele_err delete_segments(struct stele_partition *partition, int *out_deleted)
{
    struct stele_log *log = partition->log;
    const struct stele_clock_reading clock = stele_partition__clock(partition);
    stele_partition__hold_tier(partition);
    /* When every record is deleted, the follower's rule also takes the active segment. */
    if (stele_log_start_offset(log) >= stele_log_end_offset(log))
        return stele_log_retain_by(log, STELE_RETENTION_FOLLOWER, clock.expiry_ms, out_deleted);
    const enum stele_retention_scope scope = stele_partition__retention_scope(partition, clock);
    /* A full follower may hold the high watermark inside an expired segment. It has room again only when the log start
     * offset lets it delete its own copy. */
    return has_full_follower(partition) ? stele_log_retain_committed(log, scope, clock.expiry_ms, out_deleted)
                                        : stele_log_retain_by(log, scope, clock.expiry_ms, out_deleted);
}

/* Older releases can take a lost first segment for a deletion. After an unclean election, a follower's log start offset
 * may be of another history. */
int64_t stele_partition__missed_deletion(const struct stele_partition *partition)
{
    const struct stele_leader *leader = &partition->replica.leader;
    int64_t offset = leader->log.start_offset;
    if (!leader->is_leading || partition->replica.state.unclean_epoch > 0 ||
        partition->shard->node->feature_level < FEATURE_TRUSTED_START)
        return -1;
    for (int32_t i = 0; i < leader->replicas.count; i++) {
        const struct stele_leader_replica *follower = &leader->followers[i];
        if (follower->start_offset > offset && follower->start_offset <= leader->high_watermark &&
            follower->damaged_offset < 0 && stele_node_set_has(&leader->isr, leader->replicas.ids[i]))
            offset = follower->start_offset;
    }
    return offset > stele_log_start_offset(partition->log) ? offset : -1;
}

void stele_partition_retain(struct stele_partition *partition)
{
    int deleted = 0;
    bool has_rolled = false;
    if (partition->state != STELE_PARTITION_OPEN || stele_partition__is_held(partition))
        return;
    partition->retention.is_due = partition->flush.running != NULL || stele_partition__is_cleaning(partition);
    const int64_t start_offset = stele_log_start_offset(partition->log);
    int64_t missed = stele_partition__missed_deletion(partition);
    if (stele_replica__leads(partition))
        missed = stele_max_i64(missed, stele_partition__deleted_offset(partition));
    enum stele_err err = missed >= 0 ? stele_log_set_start_offset(partition->log, missed) : STELE_OK;
    if (err == STELE_OK || err == STELE_NO_SPACE)
        err = stele_log_roll_if_old(partition->log, &has_rolled);
    if (err == STELE_OK || err == STELE_NO_SPACE)
        err = delete_segments(partition, &deleted);
    stele_partition__check_log(partition); /* a hole may be among what was deleted */
    if (partition->state != STELE_PARTITION_OPEN)
        return;
    /* A full disk or no memory: the next round tries again. */
    (void)err;
    const bool has_deleted = deleted > 0 || stele_log_start_offset(partition->log) > start_offset;
    if (has_deleted || has_rolled)
        partition->shard->is_changed = true;
    if (has_deleted)
        stele_partition__raise(partition, STELE_EVENT_TRIMMED);
    stele_partition__wake_uploader(partition);
    stele_partition__arm_unlink(partition);
}

void stele_partition__retain_if_due(struct stele_partition *partition)
{
    if (partition->retention.is_due && partition->flush.running == NULL && !partition->shard->is_stopping)
        stele_partition_retain(partition);
}

void stele_partition__retain_soon(struct stele_partition *partition)
{
    struct stele_shard *shard = partition->shard;
    if (partition->state == STELE_PARTITION_OPEN && !stele_timer_is_armed(&partition->retention.timer))
        stele_shard_arm(shard, &partition->retention.timer, stele_env_mono_ms(shard->env) + RETAIN_SOON_MS);
}

static void retain_in_turn(struct stele_partition *partition)
{
    struct stele_shard *shard = partition->shard;
    const int64_t began_us = stele_env_mono_us(shard->env);
    if (shard->is_stopping)
        return;
    /* A deletion syncs, and many may be due at once. The shard serves requests between them. */
    if (began_us < shard->retain_pause_us) {
        stele_shard_arm(shard, &partition->retention.timer, shard->retain_pause_us / 1000 + 1);
        return;
    }
    stele_partition_retain(partition);
    const int64_t took_us = stele_env_mono_us(shard->env) - began_us;
    if (took_us >= SLOW_CHECK_US)
        shard->retain_pause_us = began_us + took_us + stele_min_i64(took_us, PAUSE_US_MAX);
    if (stele_partition__is_held(partition) || has_full_follower(partition) ||
        stele_log_dirs_is_measured_full(partition->shard->node->log_dirs, partition->dir))
        stele_partition__retain_soon(partition);
}

static bool is_usable(const struct stele_partition *partition)
{
    return partition->state == STELE_PARTITION_OPEN && !stele_partition__is_held(partition) &&
           !partition->shard->is_stopping;
}

static void warm_work(struct stele_job *job)
{
    const struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, retention.warm_job);
    stele_log_place_warm(job->env, partition->retention.warm_log_dir, partition->name,
                         &partition->retention.warm_place);
}

static void warm_done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, retention.warm_job);
    partition->retention.warm_log_dir = NULL;
    if (is_usable(partition))
        stele_log_read_deleted_tail(partition->log);
    if (partition->state == STELE_PARTITION_OPEN)
        retain_in_turn(partition);
    stele_partition__job_done(partition);
}

/* A job first loads what the log reads when it comes to start at `start_offset`. */
static void warm_and_retain(struct stele_partition *partition, int64_t start_offset)
{
    struct stele_retention *retention = &partition->retention;
    const struct stele_node_context *node = partition->shard->node;
    if (retention->warm_log_dir != NULL)
        return;
    retention->warm_place = stele_log_place_before(partition->log, start_offset);
    retention->warm_log_dir = stele_log_dirs_path(node->log_dirs, partition->dir);
    /* In one lane, a hung disk takes only one thread. */
    retention->warm_job = (struct stele_job){.work = warm_work, .done = warm_done, .lane = &node->dirs[partition->dir]};
    stele_partition__run(partition, &retention->warm_job);
}

static void retain_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, retention.timer);
    if (is_usable(partition) && stele_log_has_unread_tail(partition->log))
        warm_and_retain(partition, stele_log_start_offset(partition->log));
    else
        retain_in_turn(partition);
}

void stele_partition_check_retention(struct stele_partition *partition)
{
    if (!is_usable(partition))
        return;
    const struct stele_clock_reading clock = stele_partition__clock(partition);
    const enum stele_retention_scope scope = stele_partition__retention_scope(partition, clock);
    stele_partition__hold_tier(partition);
    const int64_t offset = stele_log_expired_offset(partition->log, NULL, scope, clock.expiry_ms);
    if (offset > stele_log_start_offset(partition->log) || stele_log_has_unread_tail(partition->log))
        warm_and_retain(partition, offset);
    else
        stele_partition_retain(partition);
}

void stele_partition__init_retention(struct stele_partition *partition)
{
    stele_timer_init(&partition->retention.unlink_timer, unlink_fired);
    stele_timer_init(&partition->retention.timer, retain_fired);
}

void stele_partition_expire(struct stele_partition *partition)
{
    struct stele_clock_reading clock = stele_partition__clock(partition);
    if (partition->state == STELE_PARTITION_OPEN && clock.is_trusted)
        (void)stele_log_expire_producers(partition->log, clock.expiry_ms);
}
