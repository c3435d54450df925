/* Deleting a partition's records: retention, DeleteRecords, and unlinking the files. */
#include "node/core/context.h"
#include "node/partition/partition_repair.h"
#include "node/partition/partition_struct.h"
#include "node/partition/replica_session.h"
#include "replication/guard.h"
#include "storage/dirs/log_dirs.h"

enum { RETRY_MS = 100, RETAIN_SOON_MS = 500 };

static bool is_low_on_space(const struct stele_partition *partition)
{
    return stele_log_dirs_is_low(partition->shard->node->log_dirs, partition->dir);
}

static bool has_full_follower(const struct stele_partition *partition)
{
    return stele_leader_full_follower(&partition->replica.leader) != STELE_NO_NODE;
}

/* Unlinking of files that retention renamed. */

static void unlink_work(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, unlink_job);
    partition->unlink_err = STELE_OK;
    for (int i = 0; i < partition->unlink_count; i++) {
        enum stele_err err = stele_segment_unlink_deleted(job->env->vfs, partition->path, partition->unlink_bases[i]);
        if (err != STELE_OK)
            partition->unlink_err = err;
    }
}

static void unlink_done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, unlink_job);
    struct stele_env *env = partition->shard->env;
    /* What could not be unlinked is found again at the next start; it harms nothing until then. */
    if (partition->unlink_err != STELE_OK)
        stele_trace(env, STELE_TRACE_LOG_UNLINK_FAILED, partition->name, stele_err_text(partition->unlink_err), 0, 0,
                    0);
    stele_mem_free(env->mem, partition->unlink_bases);
    partition->unlink_bases = NULL;
    stele_partition__arm_unlink(partition);
    stele_partition__job_done(partition);
}

static void unlink_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, unlink_timer);
    struct stele_env *env = partition->shard->env;
    if (partition->state == STELE_PARTITION_OPENING) {
        stele_partition__open_again(partition);
        return;
    }
    stele_partition__name(partition); /* it borrows this timer to try again */
    if (partition->unlink_bases != NULL || partition->state != STELE_PARTITION_OPEN || partition->is_held)
        return;
    const int64_t due_by_ms = is_low_on_space(partition) ? INT64_MAX : stele_env_mono_ms(env);
    enum stele_err err =
        stele_log_take_due(partition->log, due_by_ms, &partition->unlink_bases, &partition->unlink_count);
    if (err != STELE_OK) {
        stele_shard_arm(partition->shard, &partition->unlink_timer, stele_env_mono_ms(env) + RETRY_MS);
        return;
    }
    if (partition->unlink_count == 0) {
        stele_mem_free(env->mem, partition->unlink_bases);
        partition->unlink_bases = NULL;
        stele_partition__arm_unlink(partition);
        return;
    }
    partition->unlink_job = (struct stele_job){.work = unlink_work, .done = unlink_done};
    partition->job_count++;
    env->ops->job(env, &partition->unlink_job);
}

void stele_partition__arm_unlink(struct stele_partition *partition)
{
    if (partition->state != STELE_PARTITION_OPEN || partition->unlink_bases != NULL)
        return;
    int64_t due_ms = stele_log_unlink_due(partition->log);
    if (due_ms == INT64_MAX)
        return;
    if (is_low_on_space(partition)) /* readers keep their files open, so they do not need file.delete.delay.ms */
        stele_shard_arm(partition->shard, &partition->unlink_timer, stele_env_mono_ms(partition->shard->env));
    else if (!stele_timer_is_armed(&partition->unlink_timer))
        stele_shard_arm(partition->shard, &partition->unlink_timer, due_ms);
}

/* Retention. */

struct stele_clock_reading stele_partition__clock(const struct stele_partition *partition)
{
    return stele_node_clock(partition->shard->node, partition->shard->env);
}

enum stele_retention_scope stele_partition__retention_scope(const struct stele_partition *partition,
                                                            struct stele_clock_reading clock)
{
    if (STELE_GUARD(29) && partition->replica.role != STELE_REPLICA_LEADER)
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
    /* When every record is deleted, the follower's rule also takes the active segment. */
    if (stele_log_start_offset(log) >= stele_log_end_offset(log))
        return stele_log_retain_by(log, STELE_RETENTION_FOLLOWER, clock.expiry_ms, out_deleted);
    const enum stele_retention_scope scope = stele_partition__retention_scope(partition, clock);
    /* A full follower may hold the high watermark inside an expired segment. It has room again only when the log start
     * offset lets it delete its own copy. */
    return has_full_follower(partition) ? stele_log_retain_committed(log, scope, clock.expiry_ms, out_deleted)
                                        : stele_log_retain_by(log, scope, clock.expiry_ms, out_deleted);
}

void stele_partition_retain(struct stele_partition *partition)
{
    int deleted = 0;
    bool has_rolled = false;
    if (partition->state != STELE_PARTITION_OPEN || partition->is_held)
        return;
    partition->wants_retention = partition->flush != NULL || stele_partition__is_cleaning(partition);
    const int64_t start_offset = stele_log_start_offset(partition->log);
    enum stele_err err = stele_log_roll_if_old(partition->log, &has_rolled);
    if (err == STELE_OK || err == STELE_NO_SPACE)
        err = delete_segments(partition, &deleted);
    if (stele_log_is_failed(partition->log)) {
        stele_partition_fail(partition);
        return;
    }
    /* A full disk or no memory: the next round tries again. */
    (void)err;
    const bool has_deleted = deleted > 0 || stele_log_start_offset(partition->log) > start_offset;
    if (has_deleted || has_rolled)
        partition->shard->is_changed = true;
    if (has_deleted) {
        stele_repair_look(partition); /* what was damaged may be among it */
        stele_replica__synced(partition);
        stele_replica_watchers_wake(partition); /* they hear where it starts also when nothing is appended any more */
    }
    stele_partition__arm_unlink(partition);
}

void stele_partition__retain_soon(struct stele_partition *partition)
{
    struct stele_shard *shard = partition->shard;
    if (partition->state == STELE_PARTITION_OPEN && !stele_timer_is_armed(&partition->retain_timer))
        stele_shard_arm(shard, &partition->retain_timer, stele_env_mono_ms(shard->env) + RETAIN_SOON_MS);
}

static void retain_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, retain_timer);
    if (partition->shard->is_stopping)
        return;
    stele_partition_retain(partition);
    if (partition->is_held || has_full_follower(partition) ||
        stele_log_dirs_is_measured_full(partition->shard->node->log_dirs, partition->dir))
        stele_partition__retain_soon(partition);
}

void stele_partition__space_changed(struct stele_partition *partition)
{
    if (partition->state != STELE_PARTITION_OPEN)
        return;
    if (is_low_on_space(partition))
        stele_partition__retain_soon(partition);
    stele_replica__space_changed(partition);
}

void stele_partition__init_retention(struct stele_partition *partition)
{
    stele_timer_init(&partition->unlink_timer, unlink_fired);
    stele_timer_init(&partition->retain_timer, retain_fired);
}

/* Delete records. */

static struct stele_trim_op *trim_of(struct stele_op *op)
{
    return STELE_CONTAINER_OF(op, struct stele_trim_op, op);
}

static enum stele_err trim(struct stele_partition *partition, struct stele_trim_op *trim)
{
    struct stele_log *log = partition->log;
    const struct stele_log_config *config = stele_log_config(log);
    if (config->cleanup_compact && !config->cleanup_delete) {
        trim->message = "cleanup.policy of the topic is compact: only delete lets records be deleted";
        return STELE_POLICY_VIOLATION;
    }
    enum stele_err err = stele_leader_delete_to(&partition->replica.leader, trim->offset, &trim->start_offset);
    if (err != STELE_OK) {
        trim->message = "the offset is above the high watermark, or negative and not -1";
        return err;
    }
    trim->dir = partition->dir;
    err = stele_log_set_start_offset(log, trim->start_offset);
    if (stele_log_is_failed(log))
        stele_partition_fail(partition);
    partition->shard->is_changed = true;
    return err;
}

void stele_partition__look_at_trims(struct stele_partition *partition)
{
    struct stele_list *at = partition->trims.next;
    int64_t low_watermark = stele_leader_low_watermark(&partition->replica.leader);
    while (at != &partition->trims) {
        struct stele_op *op = STELE_CONTAINER_OF(at, struct stele_op, link);
        struct stele_trim_op *waiting = trim_of(op);
        at = at->next;
        enum stele_err err = stele_replica__check_leads(op);
        if (err == STELE_OK && low_watermark < waiting->start_offset)
            continue;
        stele_timer_cancel(partition->shard->wheel, &waiting->timer);
        stele_list_remove(&op->link);
        waiting->low_watermark = low_watermark;
        stele_op__finish(op, err);
    }
}

static void trim_fired(struct stele_timer *timer)
{
    struct stele_trim_op *trim = STELE_CONTAINER_OF(timer, struct stele_trim_op, timer);
    trim->message = "not every replica has deleted the records yet: they will";
    stele_list_remove(&trim->op.link);
    stele_op__finish(&trim->op, STELE_REQUEST_TIMED_OUT);
}

static void trim_now(struct stele_op *op)
{
    struct stele_partition *partition = op->partition;
    struct stele_shard *shard = partition->shard;
    struct stele_trim_op *now = trim_of(op);
    enum stele_err err = stele_partition__state_error(partition);
    if (err == STELE_OK)
        err = stele_replica__check_leads(op);
    if (err == STELE_OK)
        err = trim(partition, now);
    if (err != STELE_OK) {
        stele_op__finish(op, err);
        return;
    }
    stele_timer_init(&now->timer, trim_fired);
    stele_list_push(&partition->trims, &op->link);
    stele_shard_arm(shard, &now->timer, stele_env_mono_ms(shard->env) + stele_max_i64(now->timeout_ms, 0));
    stele_partition__retain_soon(partition);
    stele_replica__synced(partition); /* the machine learns of the new start */
    stele_replica_watchers_wake(partition);
    stele_partition__look_at_trims(partition);
    if (shard->is_stopping)
        stele_partition_hurry(partition);
}

void stele_partition_trim(struct stele_op *op)
{
    if (!stele_partition__wait_release(op, trim_now))
        trim_now(op);
}

void stele_partition_expire(struct stele_partition *partition)
{
    struct stele_clock_reading clock = stele_partition__clock(partition);
    if (partition->state == STELE_PARTITION_OPEN && clock.is_trusted)
        (void)stele_log_expire_producers(partition->log, clock.expiry_ms);
}
