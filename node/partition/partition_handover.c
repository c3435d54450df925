#include "node/partition/partition_handover.h"

#include "node/partition/partition_struct.h"
#include "replication/write_hold.h"

/* Invariant 3 of replication/write_hold.h. Returns when to check the handover again. */
static int64_t pass_over_laggards(struct stele_partition *partition, const struct stele_handover_op *handover,
                                  int64_t now_ms)
{
    const int64_t due_ms = handover->deadline_ms - handover->wait_ms / 2;
    if (handover->successor_id != STELE_NO_NODE)
        return handover->deadline_ms;
    if (now_ms < due_ms)
        return due_ms;
    if (stele_write_hold_name_successors(&partition->replica.leader, now_ms))
        stele_shard_arm(partition->shard, &partition->replica.timer, now_ms);
    return handover->deadline_ms;
}

/* Returns the first deadline of the operations that still wait; INT64_MAX: none does. */
static int64_t finish_due(struct stele_partition *partition, int64_t now_ms)
{
    struct stele_leader *leader = &partition->replica.leader;
    struct stele_list *waiting = &partition->waiters.handovers;
    int64_t next_ms = INT64_MAX;
    struct stele_list ended;
    stele_list_init(&ended);
    for (struct stele_list *at = waiting->next; at != waiting;) {
        struct stele_handover_op *handover = STELE_CONTAINER_OF(at, struct stele_handover_op, op.link);
        enum stele_err err = stele_op__check(&handover->op);
        at = at->next;
        if (err == STELE_OK && !stele_write_hold_is_drained(leader, handover->successor_id)) {
            if (now_ms < handover->deadline_ms && !partition->shard->is_stopping) {
                next_ms = stele_min_i64(next_ms, pass_over_laggards(partition, handover, now_ms));
                continue;
            }
            err = STELE_REQUEST_TIMED_OUT;
            if (handover->successor_id != STELE_NO_NODE)
                stele_write_hold_cancel(leader, handover->token);
        }
        stele_op__collect(&handover->op, err, &ended);
    }
    stele_op__finish_all(&ended);
    return next_ms;
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_partition *partition = STELE_CONTAINER_OF(timer, struct stele_partition, waiters.handover_timer);
    stele_partition__arm_handover(partition, finish_due(partition, stele_env_mono_ms(partition->shard->env)));
    stele_partition__drain(partition);
}

void stele_partition__init_handover(struct stele_partition *partition)
{
    stele_list_init(&partition->waiters.handovers);
    stele_timer_init(&partition->waiters.handover_timer, timer_fired);
}

void stele_partition_prepare_handover(struct stele_op *op)
{
    struct stele_handover_op *handover = STELE_CONTAINER_OF(op, struct stele_handover_op, op);
    struct stele_partition *partition = op->partition;
    const int64_t now_ms = stele_env_mono_ms(op->shard->env);
    if (!partition->replica.leader.is_leading) {
        stele_op__finish(op, STELE_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    handover->deadline_ms = now_ms + handover->wait_ms;
    handover->token = stele_write_hold_begin(&partition->replica.leader, now_ms, handover->wait_ms);
    stele_list_push(&partition->waiters.handovers, &op->link);
    stele_partition__arm_handover(partition, finish_due(partition, now_ms));
}

void stele_partition__check_handover(struct stele_partition *partition)
{
    if (stele_timer_is_armed(&partition->waiters.handover_timer))
        stele_partition__arm_handover(partition, stele_env_mono_ms(partition->shard->env));
}

void stele_partition__end_handover(struct stele_partition *partition)
{
    struct stele_timer *timer = &partition->waiters.handover_timer;
    if (!stele_timer_is_armed(timer))
        return;
    stele_timer_cancel(partition->shard->wheel, timer);
    timer_fired(timer);
}
