/* Truncation of a partition's log (struct stele_truncate_op of operation.h has the order of its steps). It has
 * exclusive use of the log while it is under way. */
#include "base/check.h"
#include "base/guard.h"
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
    /* A deletion mark that is written after a restart below it would hide a later loss of the first segments. */
    const bool awaits_mark = partition->retention.unlink_mark > truncate->offset && STELE_GUARD(1932);
    if (err == STELE_OK && (partition->flush.running != NULL || awaits_mark)) {
        truncate->waits_for_job = true;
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
    if (partition->truncation.op == NULL || !partition->truncation.op->waits_for_job)
        return;
    partition->truncation.op->waits_for_job = false;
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

static void revoked(struct stele_visit *visit)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(visit, struct stele_revoke, visit)->truncate->op.partition;
    if (partition->state != STELE_PARTITION_OPEN || stele_points_are_lowered(partition))
        cut(partition);
    else
        stele_checkpoint_ask(&partition->truncation.lowering, partition, written);
}

static void revoke_on(struct stele_visit *visit, struct stele_shard *shard)
{
    stele_fetch_revoke(shard, STELE_CONTAINER_OF(visit, struct stele_revoke, visit)->truncate);
}

/* The visit is parallel, so that it comes behind every read that has ended. NULL: no memory. */
static struct stele_revoke *revoke_new(struct stele_shard *shard)
{
    struct stele_revoke *revoke = stele_mem_alloc(shard->env->mem, STELE_MEM_NODE, sizeof(*revoke));
    if (revoke == NULL)
        return NULL;
    revoke->visit = (struct stele_visit){.home = shard, .each = revoke_on, .done = revoked};
    if (stele_visit_make_parallel(&revoke->visit) == STELE_OK)
        return revoke;
    stele_mem_free(shard->env->mem, revoke);
    return NULL;
}

/* Step 1. */

static enum stele_err begin(struct stele_partition *partition, struct stele_truncate_op *truncate)
{
    if (partition->truncation.revoke == NULL)
        partition->truncation.revoke = revoke_new(partition->shard);
    if (partition->truncation.revoke == NULL)
        return STELE_NO_MEMORY;
    truncate->cut = (struct stele_log_cut){.offset = INT64_MIN}; /* everything */
    enum stele_err err =
        truncate->is_restart ? STELE_OK : stele_log_find_cut(partition->log, truncate->offset, &truncate->cut);
    stele_partition__check_log(partition);
    if (err != STELE_OK)
        return err;
    truncate->generation = ++partition->generation;
    truncate->waits_for_job = false;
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
    partition->truncation.revoke->truncate = truncate;
    stele_visit_begin(&partition->truncation.revoke->visit);
}
