/* A partition calls back from the middle of its own work, so those callbacks only take a note and post a turn. The turn
 * does everything that follows from them. */
#include "node/coordinator/runtime.h"

#include "base/check.h"
#include "base/guard.h"
#include "node/partition/internal_log.h"

enum {
    BATCH_BYTES = 512 << 10,      /* a batch of this size does not wait for more records */
    PENDING_BYTES_MAX = 16 << 20, /* uncommitted, before the coordinator is read-only */
    READ_ONLY_POLL_MS = 250,
    RETRY_MS = 50,
    RETRY_MS_MAX = 5000,
};

struct batch {
    struct stele_list link;
    struct stele_coordinator *coordinator;
    struct stele_produce_op produce;
    struct stele_buf *bytes; /* NULL: it only waits for the records before it */
    int64_t end_offset;      /* as the machine expects it */
    bool is_submitted;       /* false again after a full disk has refused it */
    int64_t retry_ms;        /* with `ends_stall`: when it may try a full disk again */
    bool ends_stall;         /* it may use the disk's reserve */
    bool is_done;
    bool is_orphan; /* its machine was dropped */
};

static struct stele_env *env_of(const struct stele_coordinator *coordinator)
{
    return coordinator->all->shard->env;
}

static struct batch *batch_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct batch, link);
}

static struct stele_coordinator_request *request_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_coordinator_request, link);
}

static void post_turn(struct stele_coordinator *coordinator)
{
    if (coordinator->is_turn_posted)
        return;
    coordinator->is_turn_posted = true;
    env_of(coordinator)->ops->post(env_of(coordinator), &coordinator->turn);
}

static void invalidate(struct stele_coordinator *coordinator)
{
    coordinator->is_stale = true;
    coordinator->loader.is_cancelled = true;
    post_turn(coordinator);
}

static void retry_later(struct stele_coordinator *coordinator)
{
    int64_t delay_ms = (int64_t)RETRY_MS << stele_min_i64(coordinator->failures, 10);
    coordinator->retry_ms = stele_env_mono_ms(env_of(coordinator)) + stele_min_i64(delay_ms, RETRY_MS_MAX);
}

void stele_coordinator_reload(struct stele_coordinator *coordinator)
{
    retry_later(coordinator);
    coordinator->failures += coordinator->failures < INT32_MAX;
    invalidate(coordinator);
}

static void fail(struct stele_coordinator *coordinator, enum stele_err err, const char *what)
{
    (void)stele_error_set(&coordinator->failure, err, "%s", what);
    if (coordinator->failures == 0)
        stele_trace(env_of(coordinator), STELE_TRACE_COORDINATOR_FAILED, coordinator->all->topic, what,
                    coordinator->key.number, 0, 0);
    STELE_METRIC_ADD(env_of(coordinator)->metrics, coordinator_failures, 1);
    stele_coordinator_reload(coordinator);
}

void stele_coordinator_stepped(struct stele_coordinator *coordinator, enum stele_err err)
{
    if (err != STELE_OK)
        fail(coordinator, err, stele_err_text(err));
    post_turn(coordinator);
}

bool stele_coordinator_is_active(const struct stele_coordinator *coordinator)
{
    return coordinator->state == STELE_COORDINATOR_ACTIVE && !coordinator->is_stale;
}

/* Appending. */

static size_t unbatched_bytes(const struct stele_coordinator *coordinator)
{
    const struct stele_batch_builder *builder = coordinator->builder;
    return builder != NULL && stele_batch_builder_count(builder) > 0 ? stele_batch_builder_bytes(builder) : 0;
}

static size_t pending_bytes(const struct stele_coordinator *coordinator)
{
    return coordinator->batch_bytes + unbatched_bytes(coordinator);
}

/* The records that wait on the whole node may take the scale of the machines' budget. */
static bool has_backlog(const struct stele_coordinator *coordinator)
{
    const struct stele_mem *mem = env_of(coordinator)->mem;
    int64_t limit = stele_budget_scale(mem, coordinator->all->budget);
    size_t bytes = pending_bytes(coordinator);
    return bytes > PENDING_BYTES_MAX ||
           (bytes > BATCH_BYTES && limit > 0 && mem->tag_bytes[STELE_MEM_COORDINATOR] > limit);
}

/* NULL: it can write. */
static const char *why_read_only(const struct stele_coordinator *coordinator)
{
    struct stele_internal_log log = stele_internal_log_of(coordinator->all->shard, &coordinator->key);
    if (log.is_under_min_isr)
        return "fewer replicas are in sync than min.insync.replicas; start the missing nodes";
    if (log.is_disk_full && !coordinator->all->uses_reserve)
        return "the disk is full or below log.dir.reserve.bytes; free some space";
    return has_backlog(coordinator) ? "too many records wait to be replicated; check the partition's ISR" : NULL;
}

bool stele_coordinator_is_read_only(const struct stele_coordinator *coordinator)
{
    return why_read_only(coordinator) != NULL;
}

static bool is_disk_full(const struct stele_coordinator *coordinator)
{
    return stele_internal_log_of(coordinator->all->shard, &coordinator->key).is_disk_full;
}

bool stele_coordinator_has_used_reserve(const struct stele_coordinator *coordinator, size_t bytes)
{
    return is_disk_full(coordinator) && coordinator->reserve_bytes + unbatched_bytes(coordinator) >= bytes;
}

static void batch_done(struct stele_op *op)
{
    struct batch *batch = STELE_CONTAINER_OF(op, struct batch, produce.op);
    batch->is_done = true;
    post_turn(batch->coordinator);
}

static size_t batch_size(const struct batch *batch)
{
    return batch->bytes != NULL ? batch->bytes->count : 0;
}

static void batch_free(struct batch *batch)
{
    struct stele_coordinator *coordinator = batch->coordinator;
    stele_list_remove(&batch->link);
    coordinator->batch_count--;
    coordinator->batch_bytes -= sizeof(*batch) + batch_size(batch);
    stele_buf_unref(batch->bytes);
    stele_mem_free(env_of(coordinator)->mem, batch->produce.message);
    stele_mem_free(env_of(coordinator)->mem, batch);
}

/* Takes over `bytes`. */
static enum stele_err add_batch(struct stele_coordinator *coordinator, struct stele_buf *bytes, int32_t record_count)
{
    struct batch *batch = stele_mem_alloc(env_of(coordinator)->mem, STELE_MEM_COORDINATOR, sizeof(*batch));
    if (batch == NULL) {
        stele_buf_unref(bytes);
        return STELE_NO_MEMORY;
    }
    coordinator->batched_offset += record_count;
    batch->coordinator = coordinator;
    batch->bytes = bytes;
    batch->ends_stall = coordinator->all->uses_reserve;
    if (batch->ends_stall)
        coordinator->reserve_bytes = is_disk_full(coordinator) ? coordinator->reserve_bytes + batch_size(batch) : 0;
    batch->end_offset = coordinator->batched_offset;
    stele_list_init(&batch->produce.op.link);
    stele_list_push(&coordinator->batches, &batch->link);
    coordinator->batch_count++;
    coordinator->batch_bytes += sizeof(*batch) + batch_size(batch);
    return STELE_OK;
}

/* Turns the emitted records, if there are any, into a batch. */
static enum stele_err close_batch(struct stele_coordinator *coordinator)
{
    coordinator->linger_until_ms = 0;
    if (unbatched_bytes(coordinator) == 0)
        return STELE_OK;
    struct stele_buf *bytes = NULL;
    int32_t record_count = stele_batch_builder_count(coordinator->builder);
    enum stele_err err = stele_batch_builder_finish(coordinator->builder, &bytes);
    return err == STELE_OK ? add_batch(coordinator, bytes, record_count) : err;
}

static int64_t timestamp_now(const struct stele_coordinator *coordinator)
{
    return stele_node_clock(coordinator->all->shard->node, env_of(coordinator)).timestamp_ms;
}

static enum stele_err open_batch(struct stele_coordinator *coordinator, int64_t producer_id, int16_t producer_epoch)
{
    const bool is_in_txn = producer_id != STELE_NO_PRODUCER_ID;
    /* As in Kafka, every transactional batch of a coordinator has sequence 0. */
    const struct stele_batch_options options = {.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .producer_id = producer_id,
                                                .producer_epoch = producer_epoch,
                                                .base_sequence = is_in_txn ? 0 : STELE_NO_SEQUENCE,
                                                .attributes = is_in_txn ? STELE_BATCH_TRANSACTIONAL : 0};
    enum stele_err err = close_batch(coordinator);
    if (err != STELE_OK)
        return err;
    coordinator->producer_id = producer_id;
    coordinator->producer_epoch = producer_epoch;
    if (coordinator->builder == NULL)
        coordinator->builder =
            stele_batch_builder_new_tagged(env_of(coordinator)->mem, STELE_MEM_COORDINATOR, &options);
    else
        stele_batch_builder_set_options(coordinator->builder, &options);
    return coordinator->builder != NULL ? STELE_OK : STELE_NO_MEMORY;
}

enum stele_err stele_coordinator_emit_in_txn(struct stele_coordinator *coordinator, int64_t producer_id,
                                             int16_t producer_epoch, const uint8_t *key, size_t key_bytes,
                                             const uint8_t *value, size_t value_bytes)
{
    if (key_bytes > INT32_MAX || value_bytes > INT32_MAX)
        return STELE_TOO_LARGE;
    if (coordinator->builder == NULL || coordinator->producer_id != producer_id ||
        coordinator->producer_epoch != producer_epoch) {
        enum stele_err err = open_batch(coordinator, producer_id, producer_epoch);
        if (err != STELE_OK)
            return err;
        post_turn(coordinator);
    }
    if (coordinator->all->linger_ms > 0 && unbatched_bytes(coordinator) == 0)
        coordinator->linger_until_ms = stele_env_mono_ms(env_of(coordinator)) + coordinator->all->linger_ms;
    struct stele_record_in record = {.timestamp = timestamp_now(coordinator),
                                     .key = key,
                                     .value = value,
                                     .key_bytes = (int32_t)key_bytes,
                                     .value_bytes = (int32_t)value_bytes};
    return stele_batch_builder_add(coordinator->builder, &record);
}

enum stele_err stele_coordinator_emit(struct stele_coordinator *coordinator, const uint8_t *key, size_t key_bytes,
                                      const uint8_t *value, size_t value_bytes)
{
    return stele_coordinator_emit_in_txn(coordinator, STELE_NO_PRODUCER_ID, -1, key, key_bytes, value, value_bytes);
}

enum stele_err stele_coordinator_emit_marker(struct stele_coordinator *coordinator, int64_t producer_id,
                                             int16_t producer_epoch, const struct stele_control *control)
{
    enum stele_err err = close_batch(coordinator);
    if (err != STELE_OK)
        return err;
    struct stele_buf *bytes = stele_buf_new(env_of(coordinator)->mem, STELE_MEM_COORDINATOR, STELE_MARKER_BYTES);
    if (bytes == NULL)
        return STELE_NO_MEMORY;
    stele_marker_encode(bytes->bytes, producer_id, producer_epoch, control, timestamp_now(coordinator));
    bytes->count = STELE_MARKER_BYTES;
    err = add_batch(coordinator, bytes, 1);
    for (struct stele_list *at = coordinator->batches.prev;
         err == STELE_OK && at != &coordinator->batches && !batch_at(at)->ends_stall; at = at->prev)
        batch_at(at)->ends_stall = at == coordinator->batches.prev || STELE_GUARD(690);
    post_turn(coordinator);
    return err;
}

static void submit_batch(struct batch *batch)
{
    struct stele_coordinator *coordinator = batch->coordinator;
    stele_mem_free(env_of(coordinator)->mem, batch->produce.message);
    batch->is_submitted = true;
    batch->produce = (struct stele_produce_op){.op = {.home = coordinator->all->shard,
                                                      .origin = coordinator,
                                                      .topic_id = coordinator->key.topic_id,
                                                      .number = coordinator->key.number,
                                                      .leader_epoch = coordinator->leader_epoch,
                                                      .run = stele_partition_produce,
                                                      .done = batch_done},
                                               .bytes = batch->bytes != NULL ? batch->bytes->bytes : NULL,
                                               .count = batch_size(batch),
                                               .acks = -1,
                                               .is_internal = true,
                                               .ends_stall = batch->ends_stall,
                                               .appended_us = -1};
    stele_op_submit(&batch->produce.op);
}

static bool is_appended(const struct batch *batch)
{
    return batch->is_submitted &&
           (batch->is_done ? batch->produce.op.err == STELE_OK : batch->produce.appended_us >= 0);
}

static bool may_submit(const struct batch *batch)
{
    const struct stele_coordinator *coordinator = batch->coordinator;
    return batch->bytes == NULL || !is_disk_full(coordinator) ||
           (batch->ends_stall && batch->retry_ms <= stele_env_mono_ms(env_of(coordinator)));
}

/* A batch must not reach the log if the one before it does not. Returns whether all have reached it. */
static bool submit_batches(struct stele_coordinator *coordinator)
{
    for (struct stele_list *at = coordinator->batches.next; at != &coordinator->batches; at = at->next) {
        struct batch *batch = batch_at(at);
        if (!batch->is_submitted && may_submit(batch))
            submit_batch(batch);
        if (!batch->is_orphan && !is_appended(batch))
            return false;
    }
    return true;
}

/* Whether records wait although no batch is under way, whose result would bring a turn. */
static bool is_stalled(const struct stele_coordinator *coordinator)
{
    if (coordinator->batch_count == 0)
        return coordinator->committed_offset < coordinator->batched_offset;
    return !batch_at(coordinator->batches.next)->is_submitted;
}

/* Whether the emitted records should wait for those of later steps. Few steps could join a transaction's batch. */
static bool is_sharing(const struct stele_coordinator *coordinator)
{
    return coordinator->batch_count >= coordinator->all->batches_in_flight &&
           coordinator->producer_id == STELE_NO_PRODUCER_ID;
}

static void flush(struct stele_coordinator *coordinator)
{
    size_t bytes = unbatched_bytes(coordinator);
    if (coordinator->linger_until_ms != 0 && coordinator->linger_until_ms <= stele_env_mono_ms(env_of(coordinator)))
        coordinator->linger_until_ms = 0;
    bool is_due = submit_batches(coordinator) && !is_sharing(coordinator) && coordinator->linger_until_ms == 0;
    enum stele_err err;
    if (bytes >= BATCH_BYTES || (bytes > 0 && is_due)) {
        err = close_batch(coordinator);
    } else if (coordinator->batch_count == 0 && is_stalled(coordinator) &&
               !stele_coordinator_is_read_only(coordinator)) {
        err = add_batch(coordinator, NULL, 0); /* the ISR was too small to acknowledge the last batch */
    } else {
        return;
    }
    if (err == STELE_OK)
        (void)submit_batches(coordinator);
    else
        fail(coordinator, err, stele_err_text(err));
}

static bool is_leadership_error(enum stele_err err)
{
    return err == STELE_NOT_LEADER_OR_FOLLOWER || err == STELE_FENCED_LEADER_EPOCH ||
           err == STELE_UNKNOWN_LEADER_EPOCH || err == STELE_LEADER_NOT_AVAILABLE || err == STELE_UNKNOWN_TOPIC_ID;
}

static void take_result(struct stele_coordinator *coordinator, const struct batch *batch)
{
    const struct stele_produce_op *produce = &batch->produce;
    enum stele_err err = produce->op.err;
    if (err == STELE_NOT_ENOUGH_REPLICAS_AFTER_APPEND) {
        if (batch->end_offset > coordinator->loaded_offset)
            return; /* a later batch confirms these records */
        /* The high watermark has passed the loaded records, so they can be read although the ISR is too small to write.
         */
        err = STELE_OK;
    }
    if (is_leadership_error(err)) {
        retry_later(coordinator);
        invalidate(coordinator);
    } else if (err != STELE_OK) {
        fail(coordinator, err, produce->message != NULL ? produce->message : stele_err_text(err));
    } else if (produce->appended.last_offset + 1 != batch->end_offset) {
        fail(coordinator, STELE_CORRUPT, "the log does not end where the coordinator expects it to");
    } else {
        coordinator->committed_offset = batch->end_offset;
        coordinator->failures = batch->bytes != NULL ? 0 : coordinator->failures;
    }
}

/* A failed batch does not wait for those before it. */
static void reap_batches(struct stele_coordinator *coordinator)
{
    for (struct stele_list *at = coordinator->batches.next; at != &coordinator->batches;) {
        struct batch *batch = batch_at(at);
        at = at->next;
        if (!batch->is_done)
            continue;
        bool is_current = !batch->is_orphan && !coordinator->is_stale;
        if (is_current && batch->produce.op.err == STELE_NO_SPACE) {
            batch->is_submitted = batch->is_done = false;
            batch->retry_ms = stele_env_mono_ms(env_of(coordinator)) + READ_ONLY_POLL_MS;
            continue;
        }
        if (is_current)
            take_result(coordinator, batch);
        batch_free(batch);
    }
}

/* Requests. */

static void came_home(struct stele_coordinator_request *request)
{
    if (--request->away == 0)
        request->done(request);
}

static void response_home(struct stele_task *task)
{
    came_home(STELE_CONTAINER_OF(task, struct stele_coordinator_request, task));
}

static void end_hold(struct stele_coordinator_request *request)
{
    request->is_held = false;
    request->held_us += stele_env_mono_us(request->all->shard->env);
    if (request->released != NULL)
        request->released(request);
}

static void unlink_request(struct stele_coordinator_request *request)
{
    if (request->is_held)
        end_hold(request);
    stele_list_remove(&request->link);
    stele_timer_cancel(request->all->shard->wheel, &request->timer);
}

static void respond(struct stele_coordinator_request *request)
{
    unlink_request(request);
    request->task.run = response_home;
    stele_shard_send(request->all->shard, request->home, &request->task);
}

static void set_error(struct stele_coordinator_request *request, enum stele_err err, const char *why)
{
    (void)stele_error_set(&request->error, err, "%s-%d on node %d: %s", request->all->topic, (int)request->key.number,
                          (int)request->all->shard->node->node_id, why);
}

static void refuse(struct stele_coordinator_request *request, enum stele_err err, const char *why)
{
    set_error(request, err, why);
    respond(request);
}

void stele_coordinator_void(struct stele_coordinator_request *request, const char *why)
{
    set_error(request, STELE_COORDINATOR_NOT_AVAILABLE, why);
}

static bool is_committed(const struct stele_coordinator_request *request)
{
    const struct stele_coordinator *coordinator = request->coordinator;
    return !STELE_GUARD(60) ||
           coordinator->committed_offset >= stele_max_i64(request->wait_offset, coordinator->loaded_offset);
}

static void enqueue(struct stele_coordinator_request *request, struct stele_list *list, int64_t timeout_ms)
{
    struct stele_shard *shard = request->all->shard;
    stele_list_push(list, &request->link);
    stele_shard_arm(shard, &request->timer, stele_env_mono_ms(shard->env) + timeout_ms);
}

static void defer(struct stele_coordinator_request *request)
{
    const int64_t max_ms = request->all->commit_timeout_ms;
    enqueue(request, &request->coordinator->deferred,
            request->timeout_ms > 0 ? stele_min_i64(request->timeout_ms, max_ms) : max_ms);
}

void stele_coordinator_release(struct stele_coordinator_request *request)
{
    if (!request->is_held)
        return;
    unlink_request(request);
    if (request->reason == STELE_RUN_FIRST)
        request->reason = STELE_RUN_WOKEN;
    if (request->runs_again)
        stele_list_push(&request->coordinator->woken, &request->link);
    else
        defer(request);
    post_turn(request->coordinator);
}

static void expire_hold(struct stele_coordinator_request *request)
{
    request->reason = STELE_RUN_EXPIRED;
    stele_coordinator_release(request);
}

static void request_timer_fired(struct stele_timer *timer)
{
    struct stele_coordinator_request *request = STELE_CONTAINER_OF(timer, struct stele_coordinator_request, timer);
    if (request->is_held) {
        expire_hold(request);
        return;
    }
    struct stele_error why;
    (void)stele_error_set(&why, STELE_COORDINATOR_NOT_AVAILABLE,
                          "the records were not replicated within %s; the request may still take effect",
                          request->all->commit_timeout_name);
    refuse(request, why.err, why.text);
}

static void respond_committed(struct stele_coordinator *coordinator)
{
    for (struct stele_list *at = coordinator->deferred.next; at != &coordinator->deferred;) {
        struct stele_coordinator_request *request = request_at(at);
        at = at->next;
        if (is_committed(request))
            respond(request);
    }
}

/* Loading and unloading. */

static void arm(struct stele_coordinator *coordinator, int64_t deadline_ms)
{
    struct stele_shard *shard = coordinator->all->shard;
    if (deadline_ms == INT64_MAX)
        stele_timer_cancel(shard->wheel, &coordinator->timer);
    else if (!stele_timer_is_armed(&coordinator->timer) || coordinator->timer.deadline_ms != deadline_ms)
        stele_shard_arm(shard, &coordinator->timer, deadline_ms);
}

/* Nothing reports that a disk has room again or that the ISR has grown, so a coordinator with work left polls. */
static void arm_active(struct stele_coordinator *coordinator)
{
    int64_t deadline_ms = coordinator->all->ops->deadline(coordinator->machine);
    bool is_read_only = stele_coordinator_is_read_only(coordinator);
    bool has_work = coordinator->wants_tick || coordinator->committed_offset < coordinator->batched_offset;
    bool is_refused = coordinator->batch_count > 0 && is_stalled(coordinator) && is_disk_full(coordinator);
    if ((is_read_only && has_work) || is_refused)
        deadline_ms = stele_env_mono_ms(env_of(coordinator)) + READ_ONLY_POLL_MS;
    else if (coordinator->wants_tick || is_stalled(coordinator))
        deadline_ms = stele_env_mono_ms(env_of(coordinator));
    if (coordinator->linger_until_ms != 0)
        deadline_ms = stele_min_i64(deadline_ms, coordinator->linger_until_ms);
    arm(coordinator, deadline_ms);
}

static void drop_machine(struct stele_coordinator *coordinator)
{
    if (coordinator->machine != NULL)
        coordinator->all->ops->destroy(coordinator->machine);
    stele_batch_builder_free(coordinator->builder);
    coordinator->machine = NULL;
    coordinator->builder = NULL;
    coordinator->linger_until_ms = 0;
}

static void unload(struct stele_coordinator *coordinator)
{
    coordinator->state = STELE_COORDINATOR_WAITING;
    coordinator->is_stale = false;
    for (struct stele_list *at = coordinator->batches.next; at != &coordinator->batches;) {
        struct batch *batch = batch_at(at);
        at = at->next;
        batch->is_orphan = true;
        if (!batch->is_submitted)
            batch_free(batch);
    }
    struct stele_list *const lists[] = {&coordinator->deferred, &coordinator->held, &coordinator->woken};
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++) {
        while (!stele_list_is_empty(lists[i])) {
            if (coordinator->failure.err != STELE_OK)
                refuse(request_at(lists[i]->next), STELE_COORDINATOR_NOT_AVAILABLE, coordinator->failure.text);
            else
                refuse(request_at(lists[i]->next), STELE_NOT_COORDINATOR, "the partition's leader has changed");
        }
    }
    drop_machine(coordinator);
}

static void load_done(struct stele_loader *loader)
{
    struct stele_coordinator *coordinator = STELE_CONTAINER_OF(loader, struct stele_coordinator, loader);
    struct stele_env *env = env_of(coordinator);
    coordinator->state = STELE_COORDINATOR_WAITING;
    if (loader->error.err == STELE_CANCELLED) {
        coordinator->retry_ms = coordinator->is_stale ? 0 : stele_env_mono_ms(env) + RETRY_MS;
        invalidate(coordinator);
        return;
    }
    if (loader->error.err != STELE_OK) {
        fail(coordinator, loader->error.err, loader->error.text);
        return;
    }
    coordinator->state = STELE_COORDINATOR_ACTIVE;
    coordinator->failure.err = STELE_OK;
    coordinator->loaded_offset = coordinator->batched_offset = loader->offset;
    coordinator->committed_offset = coordinator->reported_offset = -1;
    STELE_METRIC_ADD(env->metrics, coordinator_loads, 1);
    stele_trace(env, STELE_TRACE_COORDINATOR_LOADED, coordinator->all->topic, NULL, coordinator->key.number,
                loader->offset, stele_env_mono_ms(env) - coordinator->load_began_ms);
    enum stele_err err = add_batch(coordinator, NULL, 0);
    if (err == STELE_OK) {
        (void)submit_batches(coordinator);
        err = coordinator->all->ops->loaded(coordinator, loader->offset);
    }
    stele_coordinator_stepped(coordinator, err);
}

static void load(struct stele_coordinator *coordinator, int32_t leader_epoch)
{
    struct stele_shard *shard = coordinator->all->shard;
    struct stele_loader *loader = &coordinator->loader;
    int64_t now_ms = stele_env_mono_ms(shard->env);
    /* A machine must not see metadata that is older than its leadership. */
    if (!shard->node->is_ready || shard->node->is_view_stale)
        coordinator->retry_ms = now_ms + RETRY_MS;
    if (coordinator->retry_ms > now_ms) {
        arm(coordinator, coordinator->retry_ms);
        return;
    }
    coordinator->leader_epoch = leader_epoch;
    coordinator->machine = coordinator->all->ops->create(coordinator);
    if (coordinator->machine == NULL) {
        fail(coordinator, STELE_NO_MEMORY, stele_err_text(STELE_NO_MEMORY));
        return;
    }
    coordinator->state = STELE_COORDINATOR_LOADING;
    coordinator->load_began_ms = now_ms;
    loader->shard = shard;
    loader->key = coordinator->key;
    loader->leader_epoch = leader_epoch;
    loader->origin = coordinator;
    loader->machine = coordinator->machine;
    loader->replay = coordinator->all->ops->replay;
    loader->done = load_done;
    stele_loader_begin(loader);
}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wswitch-enum"

struct stele_coordinator *stele_coordinators_find(const struct stele_coordinators *all,
                                                  const struct stele_partition_key *key)
{
    struct stele_coordinator *coordinator = NULL;
    HASH_FIND(hh, all->table, key, sizeof(*key), coordinator);
    return coordinator;
}

static bool table_add(struct stele_coordinators *all, struct stele_coordinator *coordinator)
{
    struct stele_mem *uthash_mem = all->shard->env->mem;
    HASH_ADD(hh, all->table, key, sizeof(coordinator->key), coordinator);
    return coordinator->hh.tbl != NULL;
}

static void coordinator_free(struct stele_coordinator *coordinator)
{
    struct stele_coordinators *all = coordinator->all;
    struct stele_mem *uthash_mem = all->shard->env->mem;
    stele_timer_cancel(all->shard->wheel, &coordinator->timer);
    HASH_DEL(all->table, coordinator);
    stele_pending_end(&coordinator->pending);
    stele_mem_free(uthash_mem, coordinator);
}

#pragma GCC diagnostic pop

static void run_request(struct stele_coordinator_request *request);

/* Requests that these steps wake wait for the next turn. */
static void run_woken(struct stele_coordinator *coordinator)
{
    const struct stele_list *last = coordinator->woken.prev;
    for (bool is_over = last == &coordinator->woken; !is_over && !coordinator->is_stale;) {
        struct stele_coordinator_request *request = request_at(coordinator->woken.next);
        is_over = &request->link == last;
        stele_list_remove(&request->link);
        request->hold_ms = 0;
        run_request(request);
    }
}

static void serve(struct stele_coordinator *coordinator)
{
    const struct stele_coordinator_machine *ops = coordinator->all->ops;
    enum stele_err err = STELE_OK;
    if (ops->committed != NULL && coordinator->reported_offset < coordinator->committed_offset) {
        coordinator->reported_offset = coordinator->committed_offset;
        err = ops->committed(coordinator, coordinator->committed_offset);
    }
    if (err == STELE_OK && !coordinator->is_stale && coordinator->wants_tick &&
        !stele_coordinator_is_read_only(coordinator)) {
        err = ops->tick(coordinator);
        coordinator->wants_tick = false;
    }
    if (err != STELE_OK)
        fail(coordinator, err, stele_err_text(err));
    run_woken(coordinator);
    if (coordinator->is_stale)
        return;
    flush(coordinator);
    respond_committed(coordinator);
    arm_active(coordinator);
}

static void turn(struct stele_task *task)
{
    struct stele_coordinator *coordinator = STELE_CONTAINER_OF(task, struct stele_coordinator, turn);
    struct stele_coordinators *all = coordinator->all;
    coordinator->is_turn_posted = false;
    reap_batches(coordinator);
    if (coordinator->state == STELE_COORDINATOR_LOADING)
        return;
    if (stele_coordinator_is_active(coordinator)) {
        serve(coordinator);
        return;
    }
    unload(coordinator);
    int32_t leader_epoch =
        stele_shard_is_stopped(all->shard) ? -1 : stele_internal_log_of(all->shard, &coordinator->key).leader_epoch;
    if (coordinator->is_turn_posted)
        return;
    if (leader_epoch >= 0) {
        load(coordinator, leader_epoch);
    } else if (coordinator->batch_count == 0) {
        coordinator_free(coordinator);
    }
}

void stele_coordinator_tick_soon(struct stele_coordinator *coordinator)
{
    coordinator->wants_tick = true;
    post_turn(coordinator);
}

static void timer_fired(struct stele_timer *timer)
{
    stele_coordinator_tick_soon(STELE_CONTAINER_OF(timer, struct stele_coordinator, timer));
}

static void stop(struct stele_pending *pending)
{
    invalidate(STELE_CONTAINER_OF(pending, struct stele_coordinator, pending));
}

/* NULL: no memory. The next request tries again. */
static struct stele_coordinator *coordinator_new(struct stele_coordinators *all, const struct stele_partition_key *key)
{
    struct stele_coordinator *coordinator =
        stele_mem_alloc(all->shard->env->mem, STELE_MEM_COORDINATOR, sizeof(*coordinator));
    if (coordinator == NULL)
        return NULL;
    coordinator->all = all;
    coordinator->key = *key;
    if (!table_add(all, coordinator)) {
        stele_mem_free(all->shard->env->mem, coordinator);
        return NULL;
    }
    coordinator->pending = (struct stele_pending){.stop = stop, .is_awaited = true};
    stele_pending_add(all->shard, &coordinator->pending);
    coordinator->turn.run = turn;
    stele_timer_init(&coordinator->timer, timer_fired);
    stele_list_init(&coordinator->batches);
    stele_list_init(&coordinator->held);
    stele_list_init(&coordinator->deferred);
    stele_list_init(&coordinator->woken);
    post_turn(coordinator);
    return coordinator;
}

static void partition_changed(struct stele_shard_service *service, const struct stele_partition_key *key)
{
    struct stele_coordinators *all = STELE_CONTAINER_OF(service, struct stele_coordinators, service);
    struct stele_coordinator *coordinator = stele_coordinators_find(all, key);
    if (coordinator != NULL)
        invalidate(coordinator);
    else if (stele_internal_log_is_of(all->shard, key, all->topic))
        (void)coordinator_new(all, key);
}

void stele_coordinators_start(struct stele_coordinators *all)
{
    all->service = (struct stele_shard_service){.kind = all->ops, .partition_changed = partition_changed};
    stele_shard_add_service(all->shard, &all->service);
}

struct stele_coordinators *stele_coordinators_of(const struct stele_shard *shard,
                                                 const struct stele_coordinator_machine *ops)
{
    struct stele_shard_service *service = stele_shard_service(shard, ops);
    return service != NULL ? STELE_CONTAINER_OF(service, struct stele_coordinators, service) : NULL;
}

/* Arrival of requests. */

static void refuse_inactive(struct stele_coordinator_request *request, const struct stele_coordinator *coordinator)
{
    struct stele_coordinators *all = request->all;
    if (stele_shard_is_stopped(all->shard) || stele_internal_log_of(all->shard, &request->key).leader_epoch < 0)
        refuse(request, STELE_NOT_COORDINATOR, "this node does not lead the partition");
    else if (coordinator == NULL && coordinator_new(all, &request->key) == NULL)
        refuse(request, STELE_COORDINATOR_NOT_AVAILABLE, stele_err_text(STELE_NO_MEMORY));
    else if (coordinator != NULL && coordinator->failure.err != STELE_OK)
        refuse(request, STELE_COORDINATOR_NOT_AVAILABLE, coordinator->failure.text);
    else
        refuse(request, STELE_COORDINATOR_LOAD_IN_PROGRESS, "the coordinator is loading the partition");
}

/* NULL: it may run. A request without `writes` may still emit. Once many records wait, each subject gets one such step,
 * so that the backlog has a limit and no subject is refused for the records of another. */
static const char *why_unavailable(const struct stele_coordinator_request *request)
{
    const struct stele_coordinator *coordinator = request->coordinator;
    bool would_wait =
        request->subject != NULL && pending_bytes(coordinator) > BATCH_BYTES &&
        request->all->ops->subject_end(coordinator->machine, request->subject) > coordinator->committed_offset;
    return request->writes || would_wait ? why_read_only(coordinator) : NULL;
}

static void run_request(struct stele_coordinator_request *request)
{
    struct stele_coordinator *coordinator = request->coordinator;
    const char *why = why_unavailable(request);
    if (why != NULL) {
        if (request->refused != NULL)
            request->refused(request, coordinator);
        refuse(request, STELE_COORDINATOR_NOT_AVAILABLE, why);
        return;
    }
    coordinator->running = request;
    enum stele_err err = request->run(request, coordinator);
    coordinator->running = NULL;
    if (request->hold_ms > 0) {
        request->is_held = true;
        request->held_us -= stele_env_mono_us(env_of(coordinator));
    }
    if (err != STELE_OK) {
        fail(coordinator, err, stele_err_text(err));
        refuse(request, STELE_COORDINATOR_NOT_AVAILABLE, stele_err_text(err));
        return;
    }
    if (coordinator->is_stale) {
        refuse(request, STELE_NOT_COORDINATOR, "the coordinator loads the partition again");
        return;
    }
    if (request->wait_offset > coordinator->batched_offset)
        coordinator->linger_until_ms = 0;
    size_t bytes = unbatched_bytes(coordinator);
    if (bytes >= BATCH_BYTES)
        flush(coordinator);
    else if (bytes > 0 && !is_sharing(coordinator))
        post_turn(coordinator); /* the other requests of this round of the loop join the batch */
    arm_active(coordinator);
    if (request->is_held) /* it may have been hurried before its first step */
        enqueue(request, &coordinator->held, request->reason == STELE_RUN_EXPIRED ? 0 : request->hold_ms);
    else if (!is_committed(request))
        defer(request);
    else
        respond(request);
}

static void request_arrived(struct stele_task *task)
{
    struct stele_coordinator_request *request = STELE_CONTAINER_OF(task, struct stele_coordinator_request, task);
    struct stele_coordinator *coordinator = stele_coordinators_find(request->all, &request->key);
    if (coordinator == NULL || !stele_coordinator_is_active(coordinator)) {
        refuse_inactive(request, coordinator);
        return;
    }
    request->coordinator = coordinator;
    if (stele_list_is_empty(&coordinator->woken))
        run_request(request);
    else
        stele_list_push(&coordinator->woken, &request->link); /* a turn is due for the others */
}

void stele_coordinator_submit(struct stele_coordinator_request *request)
{
    stele_list_init(&request->link);
    stele_timer_init(&request->timer, request_timer_fired);
    request->away = 1;
    request->task.run = request_arrived;
    stele_shard_send(request->home, request->all->shard, &request->task);
}

static void hurry_home(struct stele_task *task)
{
    came_home(STELE_CONTAINER_OF(task, struct stele_coordinator_request, hurry_task));
}

static void hurry_arrived(struct stele_task *task)
{
    struct stele_coordinator_request *request = STELE_CONTAINER_OF(task, struct stele_coordinator_request, hurry_task);
    expire_hold(request);
    task->run = hurry_home;
    stele_shard_send(request->all->shard, request->home, task);
}

void stele_coordinator_hurry(struct stele_coordinator_request *request)
{
    struct stele_env *env = request->all->shard->env;
    STELE_ASSERT(request->away == 1 && request->hurry_task.run == NULL);
    request->away++;
    request->hurry_task.run = hurry_arrived;
    env->ops->post(env, &request->hurry_task);
}

/* The end. */

void stele_coordinators_free(struct stele_coordinators *all)
{
    stele_shard_remove_service(all->shard, &all->service);
    while (all->table != NULL) {
        struct stele_coordinator *coordinator = all->table;
        while (!stele_list_is_empty(&coordinator->held))
            unlink_request(request_at(coordinator->held.next));
        while (!stele_list_is_empty(&coordinator->deferred))
            unlink_request(request_at(coordinator->deferred.next));
        while (!stele_list_is_empty(&coordinator->woken))
            unlink_request(request_at(coordinator->woken.next));
        while (!stele_list_is_empty(&coordinator->batches)) {
            stele_list_remove(&batch_at(coordinator->batches.next)->produce.op.link);
            batch_free(batch_at(coordinator->batches.next));
        }
        if (coordinator->state == STELE_COORDINATOR_LOADING)
            stele_loader_drop(&coordinator->loader);
        drop_machine(coordinator);
        coordinator_free(coordinator);
    }
}
