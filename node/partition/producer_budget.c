#include "node/partition/producer_budget.h"

#include "base/guard.h"
#include "node/partition/partition_struct.h"

#include <stdio.h>

enum {
    RANK_SLACK_MS = 100,  /* ranks so close count as equal, which saves messages */
    EVICTIONS_MAX = 1024, /* in one turn of the loop, besides one for each producer that was added */
    UNCOMMITTED_PER_LOG =
        4, /* of each kind are always admitted, so that a stalled partition does not stop the others */
};

struct totals {
    int64_t bytes, uncommitted_bytes, open_bytes, open_count;
    struct stele_shard *lowest; /* of the other shards, the one with the lowest rank; NULL: none can evict */
    int64_t lowest_rank_ms;
};

static struct totals totals_of(const struct stele_shard *shard)
{
    struct totals totals = {.lowest_rank_ms = INT64_MAX};
    for (int i = STELE_SHARD_DATA; i < shard->node->shard_count; i++) {
        struct stele_shard *each = &shard->node->shards[i];
        const int64_t rank_ms = each->producers.pool.next_rank_ms;
        totals.bytes += each->producers.pool.bytes;
        totals.uncommitted_bytes += each->producers.pool.uncommitted_bytes;
        totals.open_bytes += each->producers.pool.open_bytes;
        totals.open_count += each->producers.pool.open_count;
        if (each != shard && rank_ms < totals.lowest_rank_ms) {
            totals.lowest = each;
            totals.lowest_rank_ms = rank_ms;
        }
    }
    return totals;
}

static void task_arrived(struct stele_task *task)
{
    struct stele_shard *shard = STELE_CONTAINER_OF(task, struct stele_shard, producers.task);
    char cause[STELE_BUDGET_CLIENT_BYTES];
    memcpy(cause, shard->producers.cause, sizeof(cause));
    shard->producers.is_posted = false;
    stele_producer_budget_enforce(shard, cause);
}

static void hand_over(struct stele_shard *to, const char *cause)
{
    if (atomic_exchange(&to->producers.is_posted, true))
        return;
    (void)snprintf(to->producers.cause, sizeof(to->producers.cause), "%s", cause);
    to->producers.task.run = task_arrived;
    to->env->ops->post(to->env, &to->producers.task);
}

/* Returns how many were evicted. `*out_next` is the shard that must continue, or stays NULL. */
static int64_t evict(struct stele_shard *shard, int64_t limit, int64_t most, struct stele_shard **out_next)
{
    struct stele_producer_pool *pool = &shard->producers.pool;
    const struct totals totals = totals_of(shard);
    const int64_t scale = stele_budget_scale(shard->env->mem, STELE_BUDGET_PRODUCERS);
    const int64_t target =
        stele_max_i64(limit - totals.open_count * STELE_OPEN_TXN_EXTRA_BYTES, totals.uncommitted_bytes + scale / 2);
    const int64_t elsewhere = totals.bytes - pool->bytes, share = limit / (shard->node->shard_count - STELE_SHARD_DATA);
    int64_t count = 0;
    for (; elsewhere + pool->bytes > target; count++) {
        const bool is_lowest = pool->next_rank_ms - RANK_SLACK_MS <= totals.lowest_rank_ms;
        /* A shard that is busy or hung must not let the others grow without bound. */
        const bool cannot_wait =
            elsewhere + pool->bytes - target > scale && pool->bytes - pool->uncommitted_bytes > share;
        const bool is_my_turn = pool->next_rank_ms != INT64_MAX && (is_lowest || cannot_wait);
        if (!is_my_turn || count == most) {
            *out_next = is_my_turn ? shard : totals.lowest;
            break;
        }
        stele_producer_pool_evict(pool);
    }
    return count;
}

static bool is_due(const struct stele_shard *shard)
{
    return shard->producers.pool.shed > 0 || !stele_budget_has_room(shard->env->mem, STELE_BUDGET_PRODUCERS, 0);
}

void stele_producer_budget_enforce(struct stele_shard *shard, const char *cause)
{
    struct stele_producer_pool *pool = &shard->producers.pool;
    const int64_t limit = stele_budget_limit(shard->env->mem, STELE_BUDGET_PRODUCERS);
    const int64_t most = EVICTIONS_MAX + pool->added;
    struct stele_shard *next = NULL;
    pool->added = 0;
    if (!is_due(shard) || shard->is_stopping || shard->is_closed)
        return;
    const int64_t count = pool->shed + (limit > 0 ? evict(shard, limit, most, &next) : 0);
    pool->shed = 0;
    if (count > 0)
        stele_budget_note(shard->env, STELE_BUDGET_PRODUCERS, STELE_BUDGET_EVICTED, count, cause);
    if (next != NULL)
        hand_over(next, cause);
}

void stele_producer_budget_replayed(struct stele_partition *partition)
{
    struct stele_shard *shard = partition->shard;
    const struct stele_mem *mem = shard->env->mem;
    char cause[STELE_BUDGET_CLIENT_BYTES];
    if (partition->state != STELE_PARTITION_OPEN || !is_due(shard))
        return;
    /* A follower cannot refuse. It gets here only if its leaders have larger budgets or none. */
    if (partition->replica.role == STELE_REPLICA_FOLLOWER &&
        totals_of(shard).uncommitted_bytes - stele_budget_scale(mem, STELE_BUDGET_PRODUCERS) >
            stele_budget_limit(mem, STELE_BUDGET_PRODUCERS))
        stele_log_unprotect_producers(partition->log);
    (void)snprintf(cause, sizeof(cause), "the producers of %.100s", partition->name);
    stele_producer_budget_enforce(shard, cause);
}

static bool has_room(const struct stele_partition *partition)
{
    const struct stele_mem *mem = partition->shard->env->mem;
    const int64_t scale = stele_budget_scale(mem, STELE_BUDGET_PRODUCERS);
    if (scale == 0 || stele_producers_waiting_count(stele_log_producers(partition->log)) < UNCOMMITTED_PER_LOG)
        return true;
    const struct totals totals = totals_of(partition->shard);
    const int64_t left =
        stele_budget_limit(mem, STELE_BUDGET_PRODUCERS) - stele_budget_claim(mem, STELE_BUDGET_PRODUCERS);
    return totals.uncommitted_bytes - (STELE_GUARD(720) ? totals.open_bytes : 0) < stele_max_i64(left, scale) / 2;
}

bool stele_producer_budget_admits_txn(const struct stele_partition *partition)
{
    const struct stele_mem *mem = partition->shard->env->mem;
    return stele_producers_open_count(stele_log_producers(partition->log)) < UNCOMMITTED_PER_LOG ||
           stele_budget_fill_percent(mem, STELE_BUDGET_PRODUCERS) < 100 || !STELE_GUARD(721);
}

/* A connection has one entry, so one that floods does not replace those of others. */
static struct stele_refused_batch *refusal_of(struct stele_partition *partition, const void *origin)
{
    struct stele_refused_batch *oldest = partition->refused_batches;
    for (size_t i = 0; i < STELE_ARRAY_LEN(partition->refused_batches); i++) {
        struct stele_refused_batch *entry = &partition->refused_batches[i];
        if (entry->origin == origin)
            return entry;
        oldest = entry->until_ms < oldest->until_ms ? entry : oldest;
    }
    return oldest;
}

static bool is_behind(const struct stele_refused_batch *refusal, const struct stele_produce_op *produce,
                      const struct stele_batch_header *header)
{
    return refusal->origin == produce->op.origin && refusal->producer_id == header->producer_id &&
           header->base_sequence > refusal->sequence && stele_env_mono_ms(produce->op.shard->env) < refusal->until_ms;
}

/* Clients split a batch that is too large, and send its parts. */
static bool is_sent_again(const struct stele_batch_header *header, enum stele_err err)
{
    if (err == STELE_MESSAGE_TOO_LARGE || err == STELE_RECORD_LIST_TOO_LARGE)
        return header->record_count > 1;
    return stele_err_class(err) == STELE_CLASS_RETRIABLE;
}

void stele_producer_hold_behind(const struct stele_produce_op *produce, const struct stele_batch_header *header)
{
    enum { REFUSAL_MS = 30000 };
    *refusal_of(produce->op.partition, produce->op.origin) =
        (struct stele_refused_batch){.origin = produce->op.origin,
                                     .producer_id = header->producer_id,
                                     .until_ms = stele_env_mono_ms(produce->op.shard->env) + REFUSAL_MS,
                                     .sequence = header->base_sequence,
                                     .is_over_budget = produce->is_over_budget};
}

void stele_producer_note_refusal(const struct stele_produce_op *produce, enum stele_err err)
{
    struct stele_partition *partition = produce->op.partition;
    struct stele_batch_header header;
    if (produce->is_internal || !stele_replica__leads(partition) || produce->count < STELE_BATCH_HEADER_BYTES ||
        stele_batch_header_read(produce->bytes, produce->count, &header) != STELE_OK)
        return;
    if (header.producer_id == STELE_NO_PRODUCER_ID || !is_sent_again(&header, err) ||
        stele_producers_has(stele_log_producers(partition->log), header.producer_id))
        return;
    if (!is_behind(refusal_of(partition, produce->op.origin), produce, &header) && STELE_GUARD(1420))
        stele_producer_hold_behind(produce, &header);
}

/* The refused batch may have come back on another connection, and a later one may get the address of the first. */
void stele_producer_note_accepted(struct stele_partition *partition, const struct stele_produce_op *produce)
{
    const struct stele_batch_header *header = &produce->validated.header;
    for (size_t i = 0; i < STELE_ARRAY_LEN(partition->refused_batches); i++) {
        struct stele_refused_batch *refusal = &partition->refused_batches[i];
        if ((refusal->origin == produce->op.origin || refusal->sequence == header->base_sequence) &&
            refusal->producer_id == header->producer_id && STELE_GUARD(722))
            refusal->until_ms = 0;
    }
}

bool stele_producer_budget_admits(struct stele_partition *partition, struct stele_produce_op *produce)
{
    const struct stele_refused_batch *refusal = refusal_of(partition, produce->op.origin);
    if (is_behind(refusal, produce, &produce->validated.header)) {
        produce->is_over_budget = refusal->is_over_budget;
        return false;
    }
    produce->is_over_budget = !has_room(partition);
    return !produce->is_over_budget;
}
