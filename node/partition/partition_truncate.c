/* Truncation of a partition's log (struct stele_truncate_op of operation.h has the order of its steps). It has
 * exclusive use of the log while it is under way. */
#include "base/check.h"
#include "node/core/context.h"
#include "node/partition/fetch_hold.h"
#include "node/partition/partition_struct.h"

static struct stele_truncate_op *truncate_of(struct stele_op *op)
{
    return STELE_CONTAINER_OF(op, struct stele_truncate_op, op);
}

static void end(struct stele_truncate_op *truncate, enum stele_err err)
{
    struct stele_partition *partition = truncate->op.partition;
    partition->truncation.op = NULL;
    if (partition->state == STELE_PARTITION_OPEN)
        stele_replica__lead_anew(partition);
    if (partition->log != NULL)
        truncate->end_offset = stele_log_end_offset(partition->log);
    partition->shard->is_changed = true;
    stele_partition__release(partition);
    stele_partition__wake_all_reads(partition);
    stele_op__finish(&truncate->op, err);
}

/* Step 4. */
static void cut(struct stele_partition *partition)
{
    struct stele_truncate_op *truncate = partition->truncation.op;
    enum stele_err err = stele_partition__state_error(partition);
    if (err == STELE_OK && partition->flush.running != NULL) {
        truncate->waits_for_flush = true;
        return;
    }
    const bool leads_on = partition->replica.leader.is_leading && partition->replica.cut == STELE_CUT_RESTART;
    if (err == STELE_OK)
        partition->replica.leader.is_leading = false; /* no leader's log is cut; one that was leads anew after it */
    if (err == STELE_OK)
        err = truncate->is_restart ? stele_log_restart_at(partition->log, truncate->offset)
                                   : stele_log_truncate(partition->log, truncate->offset);
    if (partition->mover != NULL)
        stele_mover_cut(partition->mover, truncate->offset, truncate->is_restart);
    if (partition->state == STELE_PARTITION_OPEN && stele_log_is_failed(partition->log) &&
        (err == STELE_NO_MEMORY || err == STELE_NO_SPACE))
        stele_partition__set_state(partition, STELE_PARTITION_DRAINING); /* it is recovered as after a crash */
    stele_partition__check_log(partition);
    if (leads_on && partition->state == STELE_PARTITION_OPEN) {
        partition->replica.leader.is_leading = true;
        if (err == STELE_OK)
            stele_replica__lead_restarted(partition);
    }
    end(truncate, err);
}

void stele_partition__truncate_go_on(struct stele_partition *partition)
{
    if (partition->truncation.op == NULL || !partition->truncation.op->waits_for_flush)
        return;
    partition->truncation.op->waits_for_flush = false;
    cut(partition);
}

/* Step 3. */

static void written(struct stele_partition *partition, enum stele_err err)
{
    if (err != STELE_OK) {
        end(partition->truncation.op, err);
        return;
    }
    if (partition->state == STELE_PARTITION_OPEN)
        stele_points_lowered(partition);
    cut(partition);
}

/* Step 2. */

struct stele_revoke {
    struct stele_task task;
    struct stele_truncate_op *truncate;
    struct stele_shard *shard;
};

static void revoked_home(struct stele_task *task)
{
    struct stele_truncate_op *truncate = STELE_CONTAINER_OF(task, struct stele_revoke, task)->truncate;
    struct stele_partition *partition = truncate->op.partition;
    if (--truncate->pending > 0)
        return;
    if (partition->state != STELE_PARTITION_OPEN || stele_points_are_lowered(partition))
        cut(partition);
    else
        stele_checkpoint_ask(&partition->truncation.lowering, partition, written);
}

static void revoke_arrived(struct stele_task *task)
{
    struct stele_revoke *revoke = STELE_CONTAINER_OF(task, struct stele_revoke, task);
    struct stele_shard *owner = revoke->truncate->op.shard;
    stele_fetch_revoke(revoke->shard, revoke->truncate);
    task->run = revoked_home;
    owner->env->ops->post(owner->env, task);
}

/* Always as messages: they come behind every read that has ended, and into no call of a session. */
static void revoke_all(struct stele_partition *partition)
{
    struct stele_node_context *node = partition->shard->node;
    struct stele_truncate_op *truncate = partition->truncation.op;
    truncate->pending = node->shard_count - STELE_SHARD_DATA;
    for (int i = STELE_SHARD_DATA; i < node->shard_count; i++) {
        struct stele_revoke *revoke = &partition->truncation.revokes[i - STELE_SHARD_DATA];
        struct stele_shard *shard = &node->shards[i];
        *revoke = (struct stele_revoke){.task.run = revoke_arrived, .truncate = truncate, .shard = shard};
        shard->env->ops->post(shard->env, &revoke->task);
    }
}

/* Step 1. */

static enum stele_err begin(struct stele_partition *partition, struct stele_truncate_op *truncate)
{
    const struct stele_node_context *node = partition->shard->node;
    if (partition->truncation.revokes == NULL)
        partition->truncation.revokes =
            stele_mem_array(partition->shard->env->mem, STELE_MEM_NODE, (size_t)(node->shard_count - STELE_SHARD_DATA),
                            sizeof(*partition->truncation.revokes));
    if (partition->truncation.revokes == NULL)
        return STELE_NO_MEMORY;
    truncate->cut = (struct stele_log_cut){.offset = INT64_MIN}; /* everything */
    enum stele_err err =
        truncate->is_restart ? STELE_OK : stele_log_find_cut(partition->log, truncate->offset, &truncate->cut);
    stele_partition__check_log(partition);
    if (err != STELE_OK)
        return err;
    truncate->generation = ++partition->generation;
    truncate->waits_for_flush = false;
    partition->truncation.op = truncate;
    return STELE_OK;
}

void stele_partition_truncate(struct stele_op *op)
{
    struct stele_truncate_op *truncate = truncate_of(op);
    struct stele_partition *partition = op->partition;
    stele_op__begin(op);
    if (!stele_partition__claim(partition, STELE_HOLDER_CUT, NULL)) {
        stele_op__finish(op, STELE_EXISTS);
        return;
    }
    enum stele_err err = begin(partition, truncate);
    if (err != STELE_OK) {
        stele_partition__release(partition);
        stele_op__finish(op, err);
        return;
    }
    stele_partition__refuse_beyond(partition, truncate->is_restart ? INT64_MIN : truncate->offset);
    revoke_all(partition);
}
