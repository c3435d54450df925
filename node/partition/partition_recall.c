/* Invariants: partition_recall.h. */
#include "node/partition/partition_recall.h"

#include "base/guard.h"
#include "node/partition/partition_produce.h"
#include "node/partition/partition_struct.h"
#include "storage/log/evicted.h"
#include "storage/log/log_tiered.h"
#include "storage/piece/piece.h"

enum { RETRY_MS = 500 };

/* False: it must be repeated. */
static bool end_transactions(struct stele_partition *partition)
{
    const struct stele_piece_footer *head = stele_partition__head_footer(partition);
    const int64_t end_offset = stele_log_end_offset(partition->log);
    enum stele_err err = STELE_OK;
    if (head == NULL)
        return false;
    for (size_t i = 0; i < head->open_count && err == STELE_OK && STELE_GUARD(1303); i++) {
        const struct stele_piece_open_txn *txn = &head->open[i];
        const struct stele_control control = {.type = txn->is_aborted ? STELE_CONTROL_ABORT : STELE_CONTROL_COMMIT};
        if (!stele_producers_has(stele_log_producers(partition->log), txn->producer_id))
            err = stele_produce__append_marker(partition, txn->producer_id, txn->producer_epoch, &control);
    }
    if (stele_replica__leads(partition) && stele_log_end_offset(partition->log) > end_offset)
        stele_replica__lead_advance(partition);
    return err == STELE_OK && stele_replica__leads(partition);
}

struct recall {
    struct stele_partition *partition;
    bool has_passed_promotion; /* before it, the producers were another cluster's */
};

static void see(void *arg, const struct stele_batch_header *header)
{
    struct recall *recall = arg;
    struct stele_partition *partition = recall->partition;
    const int64_t id = header->producer_id, offset = stele_batch_last_offset(header);
    if (partition->replica.leader_epoch - header->partition_leader_epoch >= STELE_PROMOTION_EPOCH_GAP)
        recall->has_passed_promotion = true;
    else if (id != STELE_NO_PRODUCER_ID && (header->attributes & STELE_BATCH_CONTROL) == 0)
        stele_evicted_add(stele_log_evicted(partition->log), partition->shard->env->mem,
                          (struct stele_evicted_span){id, id, offset, offset});
}

/* False: it waits for the bucket. */
static bool read_producers(struct stele_partition *partition)
{
    struct stele_evicted *evicted = stele_log_evicted(partition->log);
    struct recall recall = {.partition = partition};
    while (stele_evicted_has_unseen(evicted) && !recall.has_passed_promotion) {
        int64_t from = 0;
        const enum stele_err err = stele_partition__walk_older(partition, evicted->unseen_below, see, &recall, &from);
        if (err == STELE_END)
            break;
        if (err != STELE_OK)
            return false;
        evicted->unseen_below = from;
    }
    return true;
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, remote.recall_timer);
    if (partition->shard->is_stopping || !stele_replica__leads(partition))
        return;
    const bool is_busy = partition->truncation.op != NULL || stele_partition__is_held(partition);
    if (!stele_partition__lacks_producers(partition) ||
        (!is_busy && end_transactions(partition) && read_producers(partition)))
        stele_log_evicted(partition->log)->unseen_below = 0;
    else if (stele_replica__leads(partition))
        stele_shard_arm(partition->shard, timer, stele_env_mono_ms(partition->shard->env) + RETRY_MS);
}

void stele_partition__init_recall(struct stele_partition *partition)
{
    stele_timer_init(&partition->remote.recall_timer, timer_fired);
}
