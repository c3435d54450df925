#include "node/partition/partition_txn_check.h"

#include "node/partition/partition_struct.h"

enum { STEP_BYTES = 4 << 20, WAIT_US = 1000 * 1000 };

static bool may_check(const struct stele_partition *partition)
{
    return partition->state == STELE_PARTITION_OPEN && !stele_partition__is_held(partition) &&
           partition->truncation.op == NULL && !partition->shard->is_stopping;
}

/* Finishes the reads that were submitted up to `sent_by_us`, without records. */
static void dismiss(struct stele_partition *partition, int64_t sent_by_us, enum stele_err err)
{
    struct stele_txn_checking *checking = &partition->txn_checking;
    struct stele_list ended;
    stele_list_init(&ended);
    for (struct stele_list *at = checking->reads.next; at != &checking->reads;) {
        struct stele_op *op = stele_op__at(at);
        at = at->next;
        if (op->sent_us > sent_by_us)
            continue;
        checking->has_dismissed = true;
        stele_op__collect(op, err, &ended);
    }
    stele_op__finish_all(&ended);
}

static void end(struct stele_partition *partition)
{
    struct stele_txn_checking *checking = &partition->txn_checking;
    struct stele_list reads;
    const enum stele_err err = stele_txn_check_end(checking->check);
    checking->check = NULL;
    stele_partition__check_log(partition);
    if (err != STELE_OK)
        dismiss(partition, INT64_MAX, err == STELE_NO_MEMORY ? err : STELE_KAFKA_STORAGE_ERROR);
    else if (!may_check(partition))
        dismiss(partition, INT64_MAX, stele_partition__state_error(partition));
    else if (checking->has_dismissed)
        stele_partition__wake_all_reads(partition);
    checking->has_dismissed = false;
    stele_list_init(&reads);
    while (!stele_list_is_empty(&checking->reads)) { /* a read may join the list again */
        struct stele_list *link = checking->reads.next;
        stele_list_remove(link);
        stele_list_push(&reads, link);
    }
    while (!stele_list_is_empty(&reads)) {
        struct stele_op *op = stele_op__at(reads.next);
        stele_list_remove(&op->link);
        op->now(op);
    }
}

static void work(struct stele_job *job)
{
    (void)stele_txn_check_work(STELE_CONTAINER_OF(job, struct stele_txn_checking, cold.job)->check);
}

static void done(struct stele_job *job);

static void go_on(struct stele_partition *partition)
{
    struct stele_txn_checking *checking = &partition->txn_checking;
    if (!may_check(partition) || !stele_txn_check_step(partition->log, checking->check)) {
        end(partition);
        return;
    }
    checking->cold = (struct stele_cold){.job = {.work = work, .done = done},
                                         .bytes = stele_min_i64(STEP_BYTES, stele_log_bytes(partition->log))};
    stele_partition__run_cold(partition, &checking->cold);
    stele_partition__check_log(partition);
}

static void done(struct stele_job *job)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(job, struct stele_partition, txn_checking.cold.job);
    stele_partition__cold_ended(&partition->txn_checking.cold);
    go_on(partition);
    dismiss(partition, stele_env_mono_us(partition->shard->env) - WAIT_US, STELE_OK);
    stele_partition__job_done(partition);
}

void stele_partition__await_txn_check(struct stele_partition *partition, struct stele_read_op *read,
                                      int64_t segment_base, void (*again)(struct stele_op *op))
{
    read->op.now = again;
    stele_list_push(&partition->txn_checking.reads, &read->op.link);
    stele_partition__check_txns(partition, segment_base);
}

void stele_partition__check_txns(struct stele_partition *partition, int64_t segment_base)
{
    struct stele_txn_checking *checking = &partition->txn_checking;
    if (checking->check != NULL)
        return;
    checking->check = stele_txn_check_new(partition->log, segment_base, STEP_BYTES);
    if (checking->check == NULL)
        dismiss(partition, INT64_MAX, STELE_NO_MEMORY);
    else
        go_on(partition);
}
