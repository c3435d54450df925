/* Produce: validation, the append, and the wait for its acknowledgement. */
#include "node/partition/partition_produce.h"

#include "node/partition/partition_struct.h"
#include "node/partition/replica_session.h"

#include <stdio.h>
#include <string.h>

static struct stele_produce_op *produce_of(struct stele_op *op)
{
    return STELE_CONTAINER_OF(op, struct stele_produce_op, op);
}

static void timer_fired(struct stele_timer *timer)
{
    struct stele_produce_op *produce = STELE_CONTAINER_OF(timer, struct stele_produce_op, timer);
    stele_op__leave_acks(produce);
    stele_op__finish(&produce->op, STELE_REQUEST_TIMED_OUT);
}

/* Answered at once, or when the machine says so, or when its time is over. */
static void wait_for_ack(struct stele_partition *partition, struct stele_produce_op *produce)
{
    struct stele_shard *shard = partition->shard;
    produce->wait = (struct stele_produce_wait){.leader_epoch = partition->replica.leader.leader_epoch,
                                                .acks = produce->acks,
                                                .required_offset = produce->appended.last_offset + 1};
    if (produce->acks == 1)
        partition->replica.leader.hold.acked_offset = stele_log_end_offset(partition->log);
    stele_timer_init(&produce->timer, timer_fired);
    stele_list_push(produce->acks == -1 ? &partition->waiters.acks : &partition->waiters.written_acks,
                    &produce->op.link);
    stele_partition__name(partition);
    if (produce->acks != 0 && (!produce->is_internal || produce->is_marker))
        stele_shard_arm(shard, &produce->timer, stele_env_mono_ms(shard->env) + stele_max_i64(produce->timeout_ms, 0));
}

static void set_message(struct stele_produce_op *produce, const char *text)
{
    /* Without memory the error goes out without its sentence. */
    if (produce->message == NULL && text[0] != 0)
        produce->message = stele_mem_string(produce->op.shard->env->mem, STELE_MEM_REQUEST, text);
}

/* Every refusal ends here, so that no batch overtakes the refused one. */
static void finish_refused(struct stele_produce_op *produce, enum stele_err err)
{
    stele_producer_note_refusal(produce, err);
    stele_op__finish(&produce->op, err);
}

static void refuse_full(struct stele_produce_op *produce)
{
    struct stele_error error;
    const struct stele_node_context *node = produce->op.shard->node;
    (void)stele_error_set(&error, STELE_NO_SPACE,
                          "the disk of node %d is full: %s has too little space above log.dir.reserve.bytes (%lld) for "
                          "%s; make room, and the node resumes by itself",
                          (int)node->node_id, node->dir_paths[produce->op.partition->dir],
                          (long long)stele_log_dirs_reserve(node->log_dirs), produce->op.partition->name);
    set_message(produce, error.text);
    finish_refused(produce, STELE_NO_SPACE);
}

/* NO_SPACE: full followers keep an acks=all write from being committed. */
static enum stele_err check_followers(struct stele_produce_op *produce)
{
    struct stele_error error;
    const struct stele_partition *partition = produce->op.partition;
    const int32_t node_id = stele_leader_blocking_follower(&partition->replica.leader);
    if (produce->acks != -1 || node_id == STELE_NO_NODE)
        return STELE_OK;
    (void)stele_error_set(
        &error, STELE_NO_SPACE,
        "the disk of node %d is full, and %s needs its replica for min.insync.replicas=%d; make room, "
        "and the node resumes by itself",
        (int)node_id, partition->name, (int)stele_leader_min_isr(&partition->replica.leader));
    set_message(produce, error.text);
    return STELE_NO_SPACE;
}

static void validate_work(struct stele_job *job)
{
    struct stele_produce_op *produce = STELE_CONTAINER_OF(job, struct stele_produce_op, job);
    produce->validate_err = stele_validate(job->env->mem, &produce->config, produce->bytes, produce->count,
                                           produce->timestamp_ms, &produce->validated, &produce->error);
}

/* With the log's error. */
static void refuse_append(struct stele_partition *partition, struct stele_produce_op *produce, enum stele_err err,
                          size_t count)
{
    struct stele_error error = {.text = ""};
    if (err == STELE_RECORD_LIST_TOO_LARGE)
        (void)stele_error_set(&error, err, "the batch of %zu bytes is larger than segment.bytes (%lld)", count,
                              (long long)stele_log_config(partition->log)->segment_bytes);
    if (err == STELE_OPERATION_NOT_ATTEMPTED)
        err = stele_error_set(&error, STELE_NOT_ENOUGH_REPLICAS,
                              "%s is still searching its log%s for an earlier attempt of this batch; retry",
                              partition->name, stele_partition__tier(partition)->is_tiered ? " and the bucket" : "");
    set_message(produce, error.text);
    finish_refused(produce, err);
    stele_partition__check_log(partition);
}

static void append(struct stele_partition *partition, struct stele_produce_op *produce)
{
    struct stele_buf *rebuilt = produce->validated.rebuilt;
    struct stele_append in = {.bytes = rebuilt != NULL ? rebuilt->bytes : produce->bytes,
                              .count = produce->validated.bytes,
                              .origin = produce->is_internal ? STELE_ORIGIN_COORDINATOR : STELE_ORIGIN_CLIENT,
                              .leader_epoch = partition->replica.leader.leader_epoch};
    struct stele_env *env = partition->shard->env;
    struct stele_older_batches older;
    if (!produce->is_internal && stele_partition__older_batches(partition, &older))
        in.older = &older;
    const int64_t began_us = stele_env_mono_us(env);
    enum stele_err err =
        !produce->is_internal && stele_partition__awaits_recall(partition, produce->validated.header.producer_id)
            ? STELE_OPERATION_NOT_ATTEMPTED
            : stele_log_append(partition->log, &in, &produce->appended);
    produce->appended_us = stele_env_mono_us(env);
    produce->op.stages.append_us = produce->appended_us - produce->op.sent_us - produce->op.stages.queue_us;
    STELE_METRIC_OBSERVE(env->metrics, request_append, produce->op.stages.append_us);
    stele_buf_unref(rebuilt);
    produce->validated.rebuilt = NULL;
    if (err == STELE_NO_SPACE) {
        stele_log_dirs_take(partition->shard->node->log_dirs, partition->dir, INT64_MAX);
        refuse_full(produce);
        return;
    }
    if (err != STELE_OK) {
        refuse_append(partition, produce, err, in.count);
        return;
    }
    if (produce->is_new_producer)
        stele_producer_note_accepted(partition, produce);
    stele_log_dirs_take(partition->shard->node->log_dirs, partition->dir, (int64_t)in.count);
    partition->shard->is_changed = true;
    wait_for_ack(partition, produce);
    if (!produce->appended.is_duplicate) {
        stele_slow_appends_note(&partition->shard->node->slow_appends, in.count, produce->appended_us - began_us);
        stele_partition__correct_mtime(partition);
        stele_replica__appended(partition, (int64_t)in.count);
    }
    if (produce->appended.wants_flush)
        stele_partition__flush(partition);
    stele_partition__write_back(partition);
    stele_replica__lead_advance(partition);
    stele_partition__arm_flush(partition);
    if (partition->shard->is_stopping)
        stele_partition__hurry_acks(partition);
}

/* Again when its turn comes: it may have been validated while the lead passed on. */
enum stele_err stele_produce__check(struct stele_produce_op *produce)
{
    struct stele_partition *partition = produce->op.partition;
    enum stele_err err = stele_op__check(&produce->op);
    if (err == STELE_OK && partition->truncation.op != NULL)
        err = STELE_NOT_LEADER_OR_FOLLOWER;
    if (err != STELE_OK || produce->is_internal)
        return err;
    /* The followers may never get it. */
    if (produce->acks == 1 && partition->shard->is_stopping && partition->replica.leader.isr.count > 1)
        return STELE_NOT_LEADER_OR_FOLLOWER;
    err = stele_partition__check_writable(partition, &produce->error);
    if (err != STELE_OK) {
        set_message(produce, produce->error.text);
        return err;
    }
    /* A timestamp from a clock that is far behind would make the record expire at once. */
    if (stele_log_config(partition->log)->log_append_time && stele_partition__clock(partition).is_pending)
        return STELE_NOT_LEADER_OR_FOLLOWER;
    err = check_followers(produce);
    return err != STELE_OK ? err : stele_leader_admits(&partition->replica.leader, produce->acks);
}

/* With `produce->error`. */
static void refuse(struct stele_produce_op *produce, enum stele_err err)
{
    stele_buf_unref(produce->validated.rebuilt);
    produce->validated.rebuilt = NULL;
    set_message(produce, produce->error.text);
    finish_refused(produce, err);
}

/* Every client retries NOT_ENOUGH_REPLICAS, and knows from it that the batch was not stored. */
static void refuse_producer(struct stele_produce_op *produce)
{
    char budget[STELE_BUDGET_ERROR_BYTES];
    if (produce->is_over_budget)
        (void)stele_error_set(&produce->error, STELE_NOT_ENOUGH_REPLICAS,
                              "too many new producers wait for replication: %s",
                              stele_budget_error(produce->op.shard->env->mem, STELE_BUDGET_PRODUCERS, budget));
    else
        (void)stele_error_set(&produce->error, STELE_NOT_ENOUGH_REPLICAS,
                              "an earlier batch of this producer was refused and must be sent first");
    refuse(produce, STELE_NOT_ENOUGH_REPLICAS);
}

enum stele_err stele_produce__append_marker(struct stele_partition *partition, int64_t producer_id,
                                            int16_t producer_epoch, const struct stele_control *control)
{
    struct stele_shard *shard = partition->shard;
    uint8_t bytes[STELE_MARKER_BYTES];
    struct stele_appended appended;
    const struct stele_append in = {.bytes = bytes,
                                    .count = sizeof(bytes),
                                    .origin = STELE_ORIGIN_COORDINATOR,
                                    .leader_epoch = partition->replica.leader.leader_epoch};
    stele_marker_encode(bytes, producer_id, producer_epoch, control, stele_partition__clock(partition).timestamp_ms);
    const enum stele_err err = stele_log_append(partition->log, &in, &appended);
    stele_log_dirs_take(shard->node->log_dirs, partition->dir, err == STELE_NO_SPACE ? INT64_MAX : STELE_MARKER_BYTES);
    stele_partition__check_log(partition);
    if (err != STELE_OK)
        return err;
    shard->is_changed = true;
    stele_replica__appended(partition, STELE_MARKER_BYTES);
    stele_partition__raise(partition, STELE_EVENT_APPENDED);
    if (appended.wants_flush)
        stele_partition__flush(partition);
    return STELE_OK;
}

enum stele_err stele_produce__abort_hanging(struct stele_partition *partition, int64_t producer_id, const char *why)
{
    struct stele_env *env = partition->shard->env;
    const struct stele_producer_entry entry = stele_producers_get(stele_log_producers(partition->log), producer_id);
    const struct stele_control control = {
        .type = STELE_CONTROL_ABORT, .coordinator_epoch = entry.coordinator_epoch < 0 ? 0 : entry.coordinator_epoch};
    const enum stele_err err = stele_produce__append_marker(partition, producer_id, entry.producer_epoch, &control);
    if (err != STELE_OK)
        return err;
    STELE_METRIC_ADD(env->metrics, txn_hanging_aborts, 1);
    stele_trace(env, STELE_TRACE_TXN_HANGING_ABORTED, partition->name, why, producer_id, entry.txn_first_offset, 0);
    return STELE_OK;
}

static enum stele_err refuse_transaction(struct stele_produce_op *produce)
{
    char budget[STELE_BUDGET_ERROR_BYTES];
    produce->is_over_budget = true;
    return stele_error_set(&produce->error, STELE_TRANSACTION_ABORTABLE,
                           "no room for more open transactions, so abort this one: %s",
                           stele_budget_error(produce->op.shard->env->mem, STELE_BUDGET_PRODUCERS, budget));
}

static void append_transactional(struct stele_partition *partition, struct stele_produce_op *produce)
{
    const int64_t producer_id = produce->validated.header.producer_id;
    const enum stele_txn_verdict step = stele_txns_admit(partition, produce);
    enum stele_err err = step == STELE_TXN_REFUSE ? produce->error.err : STELE_OK;
    if (step == STELE_TXN_WAIT)
        return;
    if (step == STELE_TXN_OPEN && !stele_producer_budget_admits_txn(partition))
        err = refuse_transaction(produce);
    if (step == STELE_TXN_ABORT_FIRST)
        err = stele_produce__abort_hanging(partition, producer_id, "its producer has begun another in a later epoch");
    if (err == STELE_OK)
        append(partition, produce);
    else
        refuse(produce, err);
    if (step == STELE_TXN_OPEN || step == STELE_TXN_ABORT_FIRST)
        stele_txns_settle(partition, producer_id);
}

static bool has_attribute(const struct stele_produce_op *produce, int attribute)
{
    struct stele_batch_header header;
    return produce->count >= STELE_BATCH_HEADER_BYTES &&
           stele_batch_header_read(produce->bytes, produce->count, &header) == STELE_OK &&
           (header.attributes & attribute) != 0;
}

static int32_t record_count(const struct stele_produce_op *produce)
{
    struct stele_batch_header header;
    const bool has_batch =
        produce->count > 0 && stele_batch_header_read(produce->bytes, produce->count, &header) == STELE_OK;
    return has_batch ? header.last_offset_delta + 1 : 0;
}

void stele_produce__internal(struct stele_partition *partition, struct stele_produce_op *produce)
{
    produce->validated.bytes = produce->count;
    if (produce->is_marker || produce->ends_stall || has_attribute(produce, STELE_BATCH_CONTROL))
        partition->txns.marker_end_offset = stele_log_end_offset(partition->log) + record_count(produce);
    if (produce->count > 0) {
        append(partition, produce);
        return;
    }
    produce->appended.last_offset = stele_log_end_offset(partition->log) - 1;
    produce->appended_us = stele_env_mono_us(partition->shard->env);
    wait_for_ack(partition, produce);
    if (produce->is_marker || produce->ends_stall) /* a full follower may have the log up to here now */
        stele_replica_watchers_wake(partition);
    stele_replica__lead_advance(partition);
    if (partition->shard->is_stopping)
        stele_partition__hurry_acks(partition);
}

static void produce_now(struct stele_op *op)
{
    struct stele_produce_op *produce = produce_of(op);
    struct stele_partition *partition = op->partition;
    enum stele_err err = stele_produce__check(produce);
    if (err != STELE_OK) {
        stele_buf_unref(produce->validated.rebuilt);
        produce->validated.rebuilt = NULL;
        finish_refused(produce, err);
        return;
    }
    if (!produce->is_admitted)
        stele_op__begin(&produce->op);
    if (produce->is_internal) {
        stele_produce__internal(partition, produce);
        return;
    }
    if (!produce->is_validated) {
        struct stele_env *env = partition->shard->env;
        produce->is_validated = true;
        produce->error.text[0] = 0;
        produce->validate_err =
            stele_validate(env->mem, stele_log_config(partition->log), produce->bytes, produce->count,
                           stele_partition__clock(partition).timestamp_ms, &produce->validated, &produce->error);
    }
    if (produce->validate_err != STELE_OK) {
        refuse(produce, produce->validate_err);
        return;
    }
    if (stele_txns_join(partition, produce))
        return;
    const int64_t producer_id = produce->validated.header.producer_id;
    produce->is_new_producer =
        producer_id != STELE_NO_PRODUCER_ID && !stele_producers_has(stele_log_producers(partition->log), producer_id);
    if (produce->is_new_producer && !stele_producer_budget_admits(partition, produce))
        refuse_producer(produce);
    else if ((produce->validated.header.attributes & STELE_BATCH_TRANSACTIONAL) != 0)
        append_transactional(partition, produce);
    else
        append(partition, produce);
}

static void validate_done(struct stele_job *job)
{
    struct stele_produce_op *produce = STELE_CONTAINER_OF(job, struct stele_produce_op, job);
    struct stele_partition *partition = produce->op.partition;
    produce->op.now = produce_now;
    produce->is_validated = true;
    if (produce->validate_err != STELE_OK)
        produce->validated.rebuilt = NULL;
    stele_partition__drain(partition);
    stele_partition__job_done(partition);
}

/* A marker releases readers and lets compaction go on, and no client can multiply it. */
static bool needs_room(const struct stele_produce_op *produce)
{
    return !produce->is_internal ||
           (produce->count > 0 && !produce->ends_stall && !has_attribute(produce, STELE_BATCH_CONTROL));
}

void stele_partition_produce(struct stele_op *op)
{
    struct stele_produce_op *produce = produce_of(op);
    struct stele_partition *partition = op->partition;
    if (partition->is_internal && !produce->is_internal) {
        set_message(
            produce,
            "the topic is internal and only its coordinator writes to it: commit offsets or transactions instead");
        stele_op__finish(op, STELE_INVALID_TOPIC_EXCEPTION);
        return;
    }
    if (stele_log_dirs_is_full(partition->shard->node->log_dirs, partition->dir) && needs_room(produce) &&
        partition->mirror.state == STELE_MIRROR_NONE) {
        refuse_full(produce);
        return;
    }
    /* Kafka accepts acks=1 here, but a commit must not cover a batch that a failover can lose. */
    if (produce->transactional_id != NULL && produce->acks == 1 && has_attribute(produce, STELE_BATCH_TRANSACTIONAL))
        produce->acks = -1;
    enum stele_err err = stele_produce__check(produce);
    if (err != STELE_OK) {
        finish_refused(produce, err);
        return;
    }
    op->waits_for_handover = produce->acks == 1;
    op->now = produce_now;
    stele_list_push(&partition->waiters.queue, &op->link);
    if (!produce->is_internal && stele_validate_is_long(produce->bytes, produce->count)) {
        produce->config = *stele_log_config(partition->log);
        if (partition->shard->node->feature_level < STELE_FEATURE_LARGE_BATCHES)
            produce->config.max_unpacked_bytes = stele_log_config_held_bytes(&produce->config);
        produce->timestamp_ms = stele_partition__clock(partition).timestamp_ms;
        produce->error.text[0] = 0;
        op->now = NULL;
        produce->job = (struct stele_job){.work = validate_work, .done = validate_done};
        stele_partition__run(partition, &produce->job);
    }
    stele_partition__drain(partition);
}
