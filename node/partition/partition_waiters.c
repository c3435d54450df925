#include "node/partition/partition_waiters.h"

#include "base/guard.h"
#include "node/partition/partition_struct.h"
#include "replication/write_hold.h"

enum { GUARD_HANDOVER_HOLDS_WRITES = 2753, GUARD_FINISHES_AFTER_THE_LOOP = 3415 };

static void op_home(struct stele_task *task)
{
    struct stele_op *op = STELE_CONTAINER_OF(task, struct stele_op, task);
    op->done(op);
}

void stele_op__finish(struct stele_op *op, enum stele_err err)
{
    op->err = err;
    op->task.run = op_home;
    stele_shard_send(op->shard, op->home, &op->task);
}

void stele_op__collect(struct stele_op *op, enum stele_err err, struct stele_list *ended)
{
    op->err = err;
    stele_list_remove(&op->link);
    if (STELE_GUARD(GUARD_FINISHES_AFTER_THE_LOOP))
        stele_list_push(ended, &op->link);
    else
        stele_op__finish(op, err);
}

void stele_op__finish_all(struct stele_list *ended)
{
    while (!stele_list_is_empty(ended)) {
        struct stele_op *op = stele_op__at(ended->next);
        stele_list_remove(&op->link);
        stele_op__finish(op, op->err);
    }
}

void stele_op__post(struct stele_op *op)
{
    op->err = STELE_OK;
    op->task.run = op_home;
    op->home->env->ops->post(op->home->env, &op->task);
}

void stele_op__begin(struct stele_op *op)
{
    struct stele_env *env = op->shard->env;
    op->stages.queue_us = stele_env_mono_us(env) - op->sent_us;
    STELE_METRIC_OBSERVE(env->metrics, request_queue, op->stages.queue_us);
}

enum stele_err stele_op__check(struct stele_op *op)
{
    const struct stele_replica *replica = &op->partition->replica;
    if (op->partition->state != STELE_PARTITION_OPEN)
        return stele_partition__state_error(op->partition);
    if (op->leader_epoch > replica->leader_epoch)
        return STELE_UNKNOWN_LEADER_EPOCH;
    bool is_fenced = op->leader_epoch >= 0 && op->leader_epoch < replica->leader_epoch;
    /* Who leads by the metadata, and does not since it was started anew, follows nobody: it may have lost what readers
     * hold, and they would take its word for the leader's. */
    bool follows = replica->role == STELE_REPLICA_FOLLOWER && replica->leader_id != STELE_NO_NODE;
    if (!is_fenced && replica->role == STELE_REPLICA_LEADER && replica->leader.standing == STELE_STANDING_DEPOSED)
        return STELE_NOT_LEADER_OR_FOLLOWER;
    if (!is_fenced && (replica->role == STELE_REPLICA_LEADER || (follows && op->may_follow))) {
        op->served_epoch = replica->leader_epoch;
        return STELE_OK;
    }
    op->current_leader_id = replica->leader_id;
    op->current_leader_epoch = replica->leader_epoch;
    return is_fenced ? STELE_FENCED_LEADER_EPOCH : STELE_NOT_LEADER_OR_FOLLOWER;
}

struct stele_leadership stele_partition_leadership(struct stele_shard *shard, const struct stele_partition_key *key)
{
    struct stele_op op = {.partition = stele_partition_find(shard, key),
                          .leader_epoch = -1,
                          .current_leader_id = -1,
                          .current_leader_epoch = -1};
    const enum stele_err err = op.partition != NULL ? stele_op__check(&op) : STELE_UNKNOWN_TOPIC_ID;
    if (err != STELE_OK)
        return (struct stele_leadership){err, op.current_leader_id, op.current_leader_epoch, -1};
    return (struct stele_leadership){STELE_OK, shard->node->node_id, op.partition->replica.leader_epoch,
                                     stele_log_end_offset(op.partition->log)};
}

static void op_arrived(struct stele_task *task)
{
    struct stele_op *op = STELE_CONTAINER_OF(task, struct stele_op, task);
    struct stele_partition_key key = {.topic_id = op->topic_id, .number = op->number};
    struct stele_partition *partition = stele_partition_find(op->shard, &key);
    if (partition == NULL) {
        stele_op__finish(op, STELE_UNKNOWN_TOPIC_ID);
        return;
    }
    op->partition = partition;
    enum stele_err err = op->is_for_any_state ? STELE_OK : stele_op__check(op);
    if (err != STELE_OK)
        stele_op__finish(op, err);
    else
        op->run(op);
}

void stele_op_submit(struct stele_op *op)
{
    op->shard = stele_shard_of(op->home->node, &op->topic_id, op->number);
    op->partition = NULL;
    op->current_leader_id = -1;
    op->current_leader_epoch = -1;
    op->served_epoch = -1;
    op->sent_us = stele_env_mono_us(op->home->env);
    op->stages = (struct stele_stages){.queue_us = 0};
    stele_list_init(&op->link);
    op->task.run = op_arrived;
    stele_shard_send(op->home, op->shard, &op->task);
}

/* The queue. */

bool stele_partition__wait_turn(struct stele_op *op, void (*now)(struct stele_op *op))
{
    struct stele_partition *partition = op->partition;
    op->now = now;
    for (struct stele_list *at = partition->waiters.queue.next; at != &partition->waiters.queue; at = at->next) {
        if (stele_op__at(at)->origin == op->origin) {
            stele_list_push(&partition->waiters.queue, &op->link);
            return true;
        }
    }
    return false;
}

bool stele_partition__wait_release(struct stele_op *op, void (*now)(struct stele_op *op))
{
    if (!stele_partition__is_held(op->partition))
        return stele_partition__wait_turn(op, now);
    op->now = now;
    stele_list_push(&op->partition->waiters.queue, &op->link);
    return true;
}

void stele_partition__arm_handover(struct stele_partition *partition, int64_t due_ms)
{
    struct stele_timer *timer = &partition->waiters.handover_timer;
    if (due_ms != INT64_MAX && (!stele_timer_is_armed(timer) || due_ms < timer->deadline_ms))
        stele_shard_arm(partition->shard, timer, due_ms);
}

static bool holds_write(struct stele_partition *partition, const struct stele_op *op)
{
    const int64_t end_ms = stele_write_hold_end_ms(&partition->replica.leader);
    if (end_ms == 0 || !op->waits_for_handover || partition->shard->is_stopping ||

        end_ms <= stele_env_mono_ms(partition->shard->env) || !STELE_GUARD(GUARD_HANDOVER_HOLDS_WRITES))
        return false;
    stele_partition__arm_handover(partition, end_ms);
    return true;
}

void stele_partition__drain(struct stele_partition *partition)
{
    while (!stele_list_is_empty(&partition->waiters.queue) && !stele_partition__is_held(partition)) {
        struct stele_op *op = stele_op__at(partition->waiters.queue.next);
        if (op->now == NULL || holds_write(partition, op))
            return;
        stele_list_remove(&op->link);
        op->now(op);
    }
}

/* Produces and deletions. */

void stele_op__leave_acks(struct stele_produce_op *produce)
{
    stele_timer_cancel(produce->op.shard->wheel, &produce->timer);
    stele_list_remove(&produce->op.link);
}

static void refuse_beyond(struct stele_list *acks, int64_t offset, enum stele_err err)
{
    struct stele_list ended;
    stele_list_init(&ended);
    for (struct stele_list *at = acks->next; at != acks;) {
        struct stele_produce_op *produce = STELE_CONTAINER_OF(at, struct stele_produce_op, op.link);
        at = at->next;
        if (produce->appended.last_offset < offset)
            continue;
        stele_op__leave_acks(produce);
        stele_op__collect(&produce->op, err, &ended);
    }
    stele_op__finish_all(&ended);
}

void stele_partition__refuse_beyond(struct stele_partition *partition, int64_t offset)
{
    refuse_beyond(&partition->waiters.acks, offset, STELE_NOT_LEADER_OR_FOLLOWER);
    refuse_beyond(&partition->waiters.written_acks, offset, STELE_NOT_LEADER_OR_FOLLOWER);
}

void stele_partition__refuse_acks(struct stele_partition *partition, enum stele_err err)
{
    refuse_beyond(&partition->waiters.acks, INT64_MIN, err);
    refuse_beyond(&partition->waiters.written_acks, INT64_MIN, err);
    while (!stele_list_is_empty(&partition->waiters.trims)) {
        struct stele_op *op = stele_op__at(partition->waiters.trims.next);
        stele_timer_cancel(op->shard->wheel, &STELE_CONTAINER_OF(op, struct stele_trim_op, op)->timer);
        stele_list_remove(&op->link);
        stele_op__finish(op, err);
    }
}

void stele_partition__look_at_trims(struct stele_partition *partition)
{
    struct stele_list *at = partition->waiters.trims.next;
    int64_t low_watermark = stele_leader_low_watermark(&partition->replica.leader);
    if (at != &partition->waiters.trims && stele_replica__leads(partition))
        low_watermark = stele_min_i64(low_watermark, stele_partition__start_offset(partition));
    struct stele_list ended;
    stele_list_init(&ended);
    while (at != &partition->waiters.trims) {
        struct stele_op *op = STELE_CONTAINER_OF(at, struct stele_op, link);
        struct stele_trim_op *waiting = STELE_CONTAINER_OF(op, struct stele_trim_op, op);
        at = at->next;
        enum stele_err err = stele_op__check(op);
        if (err == STELE_OK && low_watermark < waiting->start_offset)
            continue;
        stele_timer_cancel(partition->shard->wheel, &waiting->timer);
        waiting->low_watermark = low_watermark;
        stele_op__collect(op, err, &ended);
    }
    stele_op__finish_all(&ended);
}

/* Parked reads. */

static void wake_read(struct stele_read_op *read)
{
    stele_list_remove(&read->op.link);
    read->is_parked = false;
    stele_op__post(&read->op);
}

static bool has_bound_moved(const struct stele_partition *partition, const struct stele_read_op *read)
{
    const int64_t cut = stele_partition__cut_offset(partition);
    if (read->isolation == STELE_READ_COMMITTED)
        return stele_min_i64(stele_log_last_stable_offset(partition->log), cut) > read->last_stable_offset;
    return stele_min_i64(stele_log_high_watermark(partition->log), cut) > read->high_watermark;
}

/* Bytes are counted at the high watermark. So a marker can release any amount to a reader that was held back. */
static bool has_enough(const struct stele_partition *partition, const struct stele_read_op *read)
{
    const bool has_bytes = partition->waiters.visible_bytes >= read->wake_at_bytes;
    if (read->isolation != STELE_READ_COMMITTED || !STELE_GUARD(255))
        return has_bytes;
    return (has_bytes || read->last_stable_offset < read->high_watermark) && has_bound_moved(partition, read);
}

/* A follower does not count what becomes visible: whoever waits looks again whenever there is something. */
static bool is_to_wake(const struct stele_partition *partition, const struct stele_read_op *read)
{
    enum stele_replica_role role =
        read->was_following && read->op.may_follow ? STELE_REPLICA_FOLLOWER : STELE_REPLICA_LEADER;
    if (partition->state != STELE_PARTITION_OPEN || partition->replica.role != role)
        return true;
    if (read->remote_wait > 0) /* appends bring it nothing */
        return partition->remote.load_count >= read->remote_wait && STELE_GUARD(1038);
    if (role == STELE_REPLICA_LEADER)
        return has_enough(partition, read);
    bool is_fenced = read->op.leader_epoch >= 0 && read->op.leader_epoch != partition->replica.leader_epoch;
    return is_fenced || has_bound_moved(partition, read);
}

void stele_partition__wake_reads(struct stele_partition *partition)
{
    struct stele_list *at = partition->waiters.reads.next;
    while (at != &partition->waiters.reads) {
        struct stele_read_op *read = STELE_CONTAINER_OF(at, struct stele_read_op, op.link);
        at = at->next;
        if (is_to_wake(partition, read))
            wake_read(read);
    }
    stele_partition__report_changes(partition);
}

void stele_partition__wake_all_reads(struct stele_partition *partition)
{
    while (!stele_list_is_empty(&partition->waiters.reads))
        wake_read(STELE_CONTAINER_OF(partition->waiters.reads.next, struct stele_read_op, op.link));
    stele_partition__fire_watches(partition);
}

static void park_arrived(struct stele_task *task)
{
    struct stele_read_op *read = STELE_CONTAINER_OF(task, struct stele_read_op, op.task);
    struct stele_partition_key key = {.topic_id = read->op.topic_id, .number = read->op.number};
    struct stele_partition *partition = stele_partition_find(read->op.shard, &key);
    stele_slice_release(&read->slice);
    if (partition == NULL) { /* removed since it was read */
        stele_op__post(&read->op);
        return;
    }
    stele_list_push(&partition->waiters.reads, &read->op.link);
    read->is_parked = true;
    if (is_to_wake(partition, read))
        wake_read(read);
}

void stele_partition_park(struct stele_read_op *read)
{
    read->op.shard = stele_shard_of(read->op.home->node, &read->op.topic_id, read->op.number);
    read->op.task.run = park_arrived;
    stele_shard_send(read->op.home, read->op.shard, &read->op.task);
}

static void unpark_home(struct stele_task *task)
{
    struct stele_read_op *read = STELE_CONTAINER_OF(task, struct stele_read_op, cancel_task);
    read->cancelled(read);
}

static void unpark_arrived(struct stele_task *task)
{
    struct stele_read_op *read = STELE_CONTAINER_OF(task, struct stele_read_op, cancel_task);
    if (read->is_parked) {
        stele_list_remove(&read->op.link);
        read->is_parked = false;
    }
    task->run = unpark_home;
    read->op.home->env->ops->post(read->op.home->env, task);
}

void stele_partition_unpark(struct stele_read_op *read)
{
    read->cancel_task.run = unpark_arrived;
    stele_shard_send(read->op.home, read->op.shard, &read->cancel_task);
}
