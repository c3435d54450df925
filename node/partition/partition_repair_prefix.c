/* Repair of damage in a compacted range: copies the log's prefix from one peer (storage/log/repair_prefix.h).
 *
 * The log stays open and follows its leader during the copy; it is not cleaned or moved meanwhile. The peer may go on
 * cleaning, since it removes a value only for a later record that this log gets as well. Only the removal of a
 * tombstone could leave a copied value without it, so the copy is abandoned when the peer's tombstone horizon changes.
 * That cannot recur for long: the horizon never passes the offset that this replica has cleaned through. */
#include "node/core/context.h"
#include "node/partition/partition_repair_struct.h"
#include "replication/guard.h"

static struct stele_repairs *repairs_of(struct stele_job *job)
{
    return STELE_CONTAINER_OF(job, struct stele_repairs, job);
}

static void trace(const struct stele_repairs *repairs, enum stele_trace_kind kind, const char *text)
{
    stele_trace(repairs->shard->env, kind, repairs->partition->name, text, repairs->prefix.start_offset,
                repairs->prefix.end_offset - 1, repairs->nodes[repairs->node_at]);
}

static const char *failure_text(enum stele_err err)
{
    if (err == STELE_CORRUPT_MESSAGE)
        return "it sent a corrupt batch";
    if (err == STELE_OFFSET_OUT_OF_RANGE)
        return "its offsets or leader epochs do not match this log";
    return err == STELE_NO_SPACE ? "the log directory has no room for the copy" : stele_err_text(err);
}

enum stele_err stele_rebuild__end(struct stele_repairs *repairs)
{
    struct stele_swap *swap = repairs->prefix.swap;
    repairs->prefix.swap = NULL;
    return swap != NULL ? stele_swap_end(swap) : STELE_OK;
}

/* The last steps of the swap: its commit if the log is suspended, otherwise the deletion of its files. */

static void committed(struct stele_repairs *repairs, enum stele_err err)
{
    if (err == STELE_OK) {
        STELE_METRIC_ADD(repairs->shard->env->metrics, repaired_ranges, repairs->range_count);
        STELE_METRIC_ADD(repairs->shard->env->metrics, repaired_bytes, repairs->prefix.copied_bytes);
        trace(repairs, STELE_TRACE_REPLICA_REBUILT, NULL);
    } else {
        trace(repairs, STELE_TRACE_REPLICA_REBUILD_FAILED, failure_text(err));
        repairs->wasted_bytes += repairs->prefix.copied_bytes;
    }
    repairs->first_offset = 0;
    repairs->range_count = 0;
    repairs->state = STELE_REPAIR_CLOSING; /* the log is reopened when this job has ended */
}

static void discarded(struct stele_repairs *repairs)
{
    struct stele_partition *partition = repairs->partition;
    if (stele_log_is_failed(partition->log)) {
        stele_repairs__leave(repairs);
        stele_partition_fail(partition);
    } else if (stele_repairs__is_current(repairs)) {
        stele_repairs__next_node(repairs, true);
    } else {
        stele_repairs__finish(repairs);
    }
}

/* True if the partition was removed, went offline or is being reopened while a job ran. The run has ended then. */
static bool is_gone(struct stele_repairs *repairs)
{
    struct stele_partition *partition = repairs->partition;
    if (partition->state == (partition->is_suspended ? STELE_PARTITION_OPENING : STELE_PARTITION_OPEN))
        return false;
    partition->is_suspended = false;
    stele_repairs__leave(repairs);
    return true;
}

static void step_swap(struct stele_repairs *repairs);

static void swap_work(struct stele_job *job)
{
    stele_swap_work(repairs_of(job)->prefix.swap);
}

static void swap_done(struct stele_job *job)
{
    struct stele_repairs *repairs = repairs_of(job);
    struct stele_partition *partition = repairs->partition;
    if (!is_gone(repairs))
        step_swap(repairs);
    stele_partition__job_done(partition);
}

static void step_swap(struct stele_repairs *repairs)
{
    /* A swap never has to wait here: only its commit could, and then no other job of the partition runs. */
    if (stele_swap_step(repairs->prefix.swap) == STELE_SWAP_WORK) {
        stele_repairs__run(repairs, swap_work, swap_done);
        return;
    }
    const enum stele_err err = stele_rebuild__end(repairs);
    if (repairs->partition->is_suspended)
        committed(repairs, err);
    else
        discarded(repairs);
}

void stele_rebuild__commit(struct stele_repairs *repairs)
{
    struct stele_partition *partition = repairs->partition;
    partition->job_count++;
    stele_swap_finish(repairs->prefix.swap, repairs->prefix.gaps_below, repairs->peer_horizon);
    step_swap(repairs);
    stele_partition__job_done(partition);
}

static void abandon(struct stele_repairs *repairs, const char *why)
{
    trace(repairs, STELE_TRACE_REPLICA_REBUILD_FAILED, why);
    repairs->wasted_bytes += repairs->prefix.copied_bytes;
    stele_swap_cancel(repairs->prefix.swap);
    step_swap(repairs);
}

/* Copying. */

/* Why the copy is of no use any more; NULL if it can go on. */
static const char *obstacle(const struct stele_repairs *repairs)
{
    if (repairs->shard->is_stopping)
        return "the node is shutting down";
    if (!stele_repairs__is_current(repairs))
        return "the leader changed or the log is being truncated";
    /* A follower that is still filling takes its leader's horizon, which may be beyond the prefix. */
    if (stele_log_compaction(repairs->log)->tombstone_horizon >
        stele_max_i64(repairs->prefix.end_offset, repairs->peer_horizon))
        return "it may hold values whose tombstones the leader has removed";
    return repairs->partition->is_damaged ? NULL : "the damaged records were deleted meanwhile";
}

static void go_on(struct stele_repairs *repairs)
{
    const char *why = obstacle(repairs);
    if (why != NULL)
        abandon(repairs, why);
    else if (stele_prefix_is_complete(&repairs->prefix))
        stele_repairs__close_log(repairs);
    else if (!stele_repairs__fetch(repairs, repairs->prefix.next_offset, STELE_REPAIR_PIECE_BYTES))
        abandon(repairs, "the fetch request could not be sent");
}

static void write_work(struct stele_job *job)
{
    struct stele_repairs *repairs = repairs_of(job);
    repairs->job_err = stele_prefix_write(&repairs->prefix, repairs->bytes, repairs->count);
}

static void write_done(struct stele_job *job)
{
    struct stele_repairs *repairs = repairs_of(job);
    struct stele_partition *partition = repairs->partition;
    if (!is_gone(repairs)) {
        if (repairs->job_err == STELE_OK)
            go_on(repairs);
        else
            abandon(repairs, failure_text(repairs->job_err));
    }
    stele_partition__job_done(partition);
}

/* Why the response is of no use; NULL if it has records to check. */
static const char *refusal(const struct stele_repairs *repairs, const struct stele_fetch_result *result)
{
    if (result == NULL)
        return "it did not respond";
    if (result->err == STELE_CORRUPT_MESSAGE)
        return "its copy is damaged too";
    if (result->err != STELE_OK)
        return stele_err_text(result->err);
    if (result->records_bytes == 0)
        return "it has not committed all of these offsets yet";
    if (STELE_GUARD(49) && result->tombstone_horizon != repairs->peer_horizon)
        return "it removed tombstones during the copy";
    return NULL;
}

void stele_rebuild__answered(struct stele_repairs *repairs, const struct stele_fetch_result *result,
                             const uint8_t *records)
{
    struct stele_partition *partition = repairs->partition;
    struct stele_log_dirs *dirs = repairs->shard->node->log_dirs;
    size_t count = 0;
    const char *why = obstacle(repairs);
    if (why == NULL)
        why = refusal(repairs, result);
    if (why != NULL) {
        abandon(repairs, why);
        return;
    }
    enum stele_err err = stele_log_dirs_is_full(dirs, partition->dir) ? STELE_NO_SPACE : STELE_OK;
    if (err == STELE_OK)
        err = stele_prefix_take(&repairs->prefix, result->gaps_below, records, result->records_bytes, &count);
    repairs->count = 0;
    if (err == STELE_OK && count > 0 && !stele_repairs__keep(repairs, records, count))
        err = STELE_NO_MEMORY;
    if (err != STELE_OK) {
        abandon(repairs, failure_text(err));
        return;
    }
    stele_log_dirs_take(dirs, partition->dir, (int64_t)count);
    stele_repairs__run(repairs, write_work, write_done);
}

void stele_rebuild__begin(struct stele_repairs *repairs, const struct stele_fetch_result *result)
{
    struct stele_partition *partition = repairs->partition;
    const enum stele_err err = stele_prefix_begin(&repairs->prefix, partition->log, result->gaps_below);
    if (err == STELE_OK) {
        repairs->has_rebuilt[repairs->node_at] = true;
        repairs->peer_horizon = result->tombstone_horizon;
        trace(repairs, STELE_TRACE_REPLICA_REBUILDING, NULL);
        go_on(repairs);
        return;
    }
    if (err != STELE_OFFSET_NOT_AVAILABLE)
        trace(repairs, STELE_TRACE_REPLICA_REBUILD_FAILED, failure_text(err));
    stele_repairs__finish(repairs);
    if (stele_log_is_failed(partition->log))
        stele_partition_fail(partition);
    else
        stele_partition__flush(partition); /* only flushed segments can be replaced */
}
