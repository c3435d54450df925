/* Fetch: a read of every partition; then the answer, or, when there is less than min_bytes, a wait until one of them
 * has more, the time is over or the next request of the connection came, and a read again.
 *
 * In a session, the request lists only the partitions that are due (node/api/consumer_session.h). Others join the fetch
 * when they become due during its wait, and those that turn out to be idle leave it.
 *
 * A partition whose records must come from the bucket counts as empty until they have, or until the wait is over if the
 * bucket fails. So it delays no other partition, and an outage does not make its consumer spin.
 *
 * States of a fetch: READING -> answered | PARKED, PARKED -> CANCELLING (woken, timer, hurried) -> READING. */
#include "base/check.h"
#include "base/guard.h"
#include "base/sort.h"
#include "node/access/access_filters.h"
#include "node/access/quota_gate.h"
#include "node/api/consumer_session.h"
#include "node/api/services.h"
#include "node/core/route.h"
#include "node/metadata/metadata_view.h"
#include "node/partition/fetch_hold.h"
#include "node/partition/fetch_watch.h"
#include "node/partition/operation.h"

#include <string.h>

/* A fetch with nothing to return waits so long for the bucket, whatever its own limits, as with Kafka's
 * remote.fetch.max.wait.ms. Clients that do not long-poll would otherwise get only empty responses at first. */
enum { REMOTE_WAIT_MS = 500 };

enum fetch_state { FETCH_READING, FETCH_PARKED, FETCH_CANCELLING };

struct fetch_part {
    struct stele_read_op read;
    struct fetch *all;
    struct stele_fetch_hold *hold;
    const struct stele_fetch_partition *in;
    struct stele_fetch_target *target; /* NULL: the call has no plan */
};

/* A part that joins during the wait. */
struct late_part {
    struct fetch_part part;
    struct stele_fetch_partition in;
    struct stele_fetch_due due;
};

struct fetch {
    struct stele_server_call *call;
    struct stele_fetch_plan *plan; /* NULL: none */
    struct fetch_part **parts;
    size_t count, capacity, pending;
    enum fetch_state state;
    bool is_reshaped;               /* parts have joined or left */
    int64_t share;                  /* the bytes by which a partition must grow to end the wait */
    int64_t idle_waiters;           /* its share of the shard's */
    int64_t deadline_ms, parked_us; /* monotonic */
    int64_t remote_deadline_ms;     /* likewise */
    struct stele_timer timer;
    struct stele_task wake_task;
};

/* Its range is given up before it was in an answer. */
static void revoked(struct stele_fetch_hold *hold)
{
    struct fetch_part *part = hold->arg;
    part->read.op.err = STELE_NOT_LEADER_OR_FOLLOWER;
    part->read.slice.bytes = 0;
}

static void free_lists(struct fetch *all)
{
    for (size_t i = 0; i < all->count; i++) {
        struct stele_read_op *read = &all->parts[i]->read;
        stele_mem_free(all->call->shard->env->mem, read->aborted);
        stele_mem_free(all->call->shard->env->mem, read->prune);
        stele_buf_unref(read->remote);
        read->remote = NULL;
        read->aborted = NULL;
        read->aborted_count = 0;
        read->prune = NULL;
    }
}

static void release_part(struct fetch_part *part)
{
    stele_slice_release(&part->read.slice); /* only when the node ends in the middle */
    stele_fetch_watch_unref(part->read.watch);
    part->hold->pending = NULL;
    stele_fetch_hold_unref(part->hold);
}

static void set_idle_waiters(struct fetch *all, int64_t count)
{
    all->call->shard->idle_waiters += count - all->idle_waiters;
    all->idle_waiters = count;
}

static void stop_waiting(struct fetch *all)
{
    stele_timer_cancel(all->call->shard->wheel, &all->timer);
    set_idle_waiters(all, 0);
    if (all->plan != NULL)
        stele_consumer_session_wait(all->plan, NULL);
}

static void release(struct stele_server_call *call)
{
    struct fetch *all = call->state;
    stop_waiting(all);
    free_lists(all);
    for (size_t i = 0; i < all->count; i++)
        release_part(all->parts[i]);
}

/* The answer. */

/* How much of each range fits: the first one that is not empty is sent whole, so that a large batch gets through. Any
 * other is sent only if its first batch fits: the Java consumer throws at records that begin with an incomplete one. */
static void cut_to_budget(struct fetch *all)
{
    const struct stele_fetch_request *request = &all->call->request.body.fetch;
    int64_t left = stele_min_i64(request->max_bytes, all->call->shard->node->limits.fetch_bytes_max);
    bool is_first = !stele_quota_is_exceeded(all->call);
    if (!is_first)
        left = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct stele_read_op *read = &all->parts[i]->read;
        if (read->op.err != STELE_OK || read->slice.bytes == 0)
            continue;
        int64_t bytes = (int64_t)read->slice.bytes;
        if (!is_first)
            bytes = stele_min_i64(bytes, stele_min_i64(left, all->parts[i]->in->max_bytes));
        if (bytes < read->slice.first_bytes)
            bytes = 0;
        is_first = false;
        left -= bytes;
        read->slice.bytes = (size_t)bytes;
    }
}

static bool fill_aborted(struct fetch *all, struct stele_fetch_result *result, const struct stele_read_op *read)
{
    struct stele_aborted_transaction *aborted =
        stele_arena_array(&all->call->arena, read->aborted_count, sizeof(*aborted));
    if (aborted == NULL)
        return false;
    for (size_t i = 0; i < read->aborted_count; i++) {
        aborted[i].producer_id = read->aborted[i].producer_id;
        aborted[i].first_offset = read->aborted[i].first_offset;
    }
    result->aborted = aborted;
    result->aborted_count = read->aborted_count;
    return true;
}

static bool fill(struct fetch *all, struct stele_fetch_result *result, const struct stele_read_op *read)
{
    *result = (struct stele_fetch_result){STELE_FETCH_RESULT_PLAIN,
                                          .err = read->op.err,
                                          .topic_id = read->op.topic_id,
                                          .partition = read->op.number,
                                          .high_watermark = -1,
                                          .last_stable_offset = -1,
                                          .log_start_offset = -1,
                                          .current_leader_id = read->op.current_leader_id,
                                          .current_leader_epoch = read->op.current_leader_epoch};
    if (read->op.partition != NULL && (read->op.err == STELE_OK || read->op.err == STELE_OFFSET_OUT_OF_RANGE)) {
        result->high_watermark = read->high_watermark;
        result->last_stable_offset = read->last_stable_offset;
        result->log_start_offset = read->log_start_offset;
    }
    if (read->op.err == STELE_OFFSET_OUT_OF_RANGE && all->call->session->is_kafka) /* for kafka_deposed.h */
        result->current_leader_epoch = read->op.served_epoch;
    if (read->op.err == STELE_DAMAGED_RANGE)
        result->damaged_end_offset = read->damaged_end_offset;
    if (read->op.err != STELE_OK)
        return true;
    if (read->is_of_repair || all->call->session->is_kafka) {
        result->gaps_below = read->gaps_below;
        result->tombstone_horizon = read->tombstone_horizon;
    }
    result->diverging_epoch = read->diverging.epoch;
    result->diverging_end_offset = read->diverging.end_offset;
    result->preferred_read_replica = read->read_replica;
    return read->aborted_count == 0 || fill_aborted(all, result, read);
}

static int hole_count(const struct stele_read_op *read)
{
    return read->prune != NULL ? read->prune->hole_count : 0;
}

/* Gives the range of a read to its hold, and the pieces between its holes to the response. Returns their bytes.
 * A stand-in is a piece without a buffer or a file, which Kafka's encoder copies. */
static uint32_t take_range(struct stele_server_call *call, struct fetch_part *part)
{
    struct stele_read_op *read = &part->read;
    struct stele_fetch_hold *hold = part->hold;
    if (read->remote != NULL && read->slice.bytes > 0) {
        call->pieces[call->piece_count++] = (struct stele_piece){
            .buf = read->remote, .at = read->remote->bytes + read->slice.pos, .bytes = read->slice.bytes};
        call->piece_bytes += read->slice.bytes;
        return (uint32_t)read->slice.bytes;
    }
    if (read->slice.file == NULL)
        return 0;
    hold->owner = read->op.shard;
    hold->slice = read->slice;
    hold->send.file = read->file;
    hold->pending = NULL;
    read->slice.file = NULL;
    const size_t bytes_before = call->piece_bytes;
    const int64_t end = hold->slice.pos + (int64_t)hold->slice.bytes;
    int64_t pos = hold->slice.pos;
    if (read->is_empty_tail && read->prune != NULL && pos < end) {
        call->pieces[call->piece_count++] =
            (struct stele_piece){.at = read->prune->stand_in, .bytes = STELE_BATCH_HEADER_BYTES};
        call->piece_bytes += STELE_BATCH_HEADER_BYTES;
        return STELE_BATCH_HEADER_BYTES;
    }
    for (int i = 0; pos < end; i++) {
        const struct stele_segment_range hole =
            i < hole_count(read) ? read->prune->holes[i] : (struct stele_segment_range){.pos = end};
        const size_t bytes = (size_t)(stele_min_i64(hole.pos, end) - pos);
        call->pieces[call->piece_count++] = (struct stele_piece){.file = &hold->send, .pos = pos, .bytes = bytes};
        call->piece_bytes += bytes;
        pos = hole.pos + hole.bytes;
    }
    return (uint32_t)(call->piece_bytes - bytes_before);
}

static size_t pieces_max(const struct fetch *all)
{
    size_t count = all->count;
    for (size_t i = 0; i < all->count; i++)
        count += (size_t)hole_count(&all->parts[i]->read);
    return count;
}

static int by_turn(const void *left, const void *right)
{
    const struct fetch_part *const *a = left, *const *b = right;
    return ((*a)->target->turn > (*b)->target->turn) - ((*a)->target->turn < (*b)->target->turn);
}

/* Puts the parts in turn, and makes the request and the plan list them. False: no memory. */
static bool reshape(struct fetch *all)
{
    struct stele_server_call *call = all->call;
    struct stele_fetch_partition *partitions = stele_arena_array(&call->arena, all->count, sizeof(*partitions));
    struct stele_fetch_target *targets = stele_arena_array(&call->arena, all->count, sizeof(*targets));
    if (partitions == NULL || targets == NULL)
        return false;
    if (STELE_GUARD(301))
        stele_sort(all->parts, all->count, sizeof(struct fetch_part *), by_turn);
    for (size_t i = 0; i < all->count; i++) {
        partitions[i] = *all->parts[i]->in;
        targets[i] = *all->parts[i]->target;
        all->parts[i]->target = &targets[i];
    }
    call->request.body.fetch.partitions = partitions;
    call->request.body.fetch.partition_count = all->plan->count = all->count;
    all->plan->targets = targets;
    return true;
}

/* The guard has not seen the parts that joined, and a session must not note as sent what the guard will take out. */
static void check_rights(struct fetch *all)
{
    struct stele_server_call *call = all->call;
    if (call->access == NULL || call->access->is_super_user || all->plan == NULL || all->plan->session_id == 0)
        return;
    const struct stele_metadata_view *view = stele_shard_view(call->shard);
    if (!all->is_reshaped && view != NULL && view->offset == call->access->view_offset)
        return;
    const enum stele_operation operation = stele_access_fetch_operation(&call->request.body.fetch);
    for (size_t i = 0; i < all->count; i++) {
        struct stele_read_op *read = &all->parts[i]->read;
        if (read->op.err == STELE_OK)
            read->op.err = stele_access_require_id(call, operation, &read->op.topic_id);
        if (read->op.err != STELE_OK)
            read->slice.bytes = 0;
    }
}

static void answer(struct fetch *all)
{
    struct stele_server_call *call = all->call;
    struct stele_fetch_result *results = stele_arena_array(&call->arena, all->count, sizeof(*results));
    call->pieces = stele_arena_array(&call->arena, pieces_max(all), sizeof(*call->pieces));
    bool is_good = results != NULL && call->pieces != NULL && (!all->is_reshaped || reshape(all));
    check_rights(all);
    cut_to_budget(all);
    for (size_t i = 0; i < all->count && is_good; i++)
        is_good = fill(all, &results[i], &all->parts[i]->read);
    for (size_t i = 0; i < all->count; i++) {
        if (call->pieces != NULL) {
            const uint32_t bytes = take_range(call, all->parts[i]);
            if (is_good)
                results[i].records_bytes = bytes;
        } else { /* the hold alone gives it back */
            all->parts[i]->hold->pending = NULL;
            all->parts[i]->hold->owner = all->parts[i]->read.op.shard;
            all->parts[i]->hold->slice = all->parts[i]->read.slice;
            all->parts[i]->read.slice.file = NULL;
        }
    }
    if (!is_good) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    struct stele_hints hints = {.count = 0};
    for (size_t i = 0; all->plan != NULL && i < all->count; i++)
        stele_consumer_session_note(all->plan, all->parts[i]->target, &all->parts[i]->read,
                                    results[i].records_bytes > 0);
    for (size_t i = 0; i < all->count; i++)
        stele_nodes_add_hint(call->shard->nodes, &call->arena, call->session->listener->name,
                             results[i].current_leader_id, &hints);
    call->response.body.fetch =
        (struct stele_fetch_response){.session_id = all->plan != NULL ? all->plan->session_id : 0,
                                      .results = results,
                                      .result_count = all->count,
                                      .nodes = hints.items,
                                      .node_count = hints.count,
                                      .is_cut_off = call->shard->cut_off_ms != 0 && STELE_GUARD(1504)};
    stele_quota_settle(call, call->piece_bytes);
    stele_server_call_done(call);
}

/* Waiting. */

static void read_all(struct fetch *all);
static void wake(struct fetch *all);
static struct late_part *join_due(struct fetch *all);

/* The partitions of the session, of which the parts are some; 0 without one. */
static size_t session_size(const struct fetch *all)
{
    return all->plan != NULL ? stele_consumer_session_size(all->plan) : 0;
}

static bool has_due(const struct fetch *all)
{
    return all->plan != NULL && stele_consumer_session_has_due(all->plan);
}

/* What the answer may hold bounds what is waited for. */
static int64_t wanted_bytes(const struct fetch *all)
{
    const struct stele_fetch_request *request = &all->call->request.body.fetch;
    return stele_min_i64(request->min_bytes,
                         stele_min_i64(request->max_bytes, all->call->shard->node->limits.fetch_bytes_max));
}

/* A batch without records at the end of a log does not end the wait of a Kafka consumer. KafkaJS would fetch it again
 * and again. kafka-go would rewind to offset 1, unless its own clock says that the wait is over. */
static bool is_withheld(const struct fetch *all, const struct stele_read_op *read)
{
    return read->is_empty_tail && all->call->session->is_kafka;
}

static bool awaits_only_remote(const struct fetch *all)
{
    bool awaits = false;
    for (size_t i = 0; i < all->count; i++) {
        const struct stele_read_op *read = &all->parts[i]->read;
        if (read->slice.bytes > 0)
            return false;
        awaits = awaits || (read->remote_wait > 0 && read->op.err == STELE_OK);
    }
    return awaits;
}

/* Monotonic. */
static int64_t deadline_of(const struct fetch *all)
{
    enum { ROUNDING_MS = 2 }; /* the client's wait and the node's clock are both rounded down */
    if (awaits_only_remote(all))
        return stele_max_i64(all->remote_deadline_ms, all->deadline_ms);
    for (size_t i = 0; i < all->count; i++) {
        if (is_withheld(all, &all->parts[i]->read))
            return all->deadline_ms + ROUNDING_MS;
    }
    return all->deadline_ms;
}

static bool is_enough(const struct fetch *all, int64_t *out_bytes)
{
    int64_t bytes = 0;
    for (size_t i = 0; i < all->count; i++) {
        const struct stele_read_op *read = &all->parts[i]->read;
        if (read->remote_wait > 0)
            continue;
        if (read->op.err != STELE_OK || read->diverging.epoch >= 0 || read->read_replica >= 0)
            return true;
        if (is_withheld(all, read))
            continue;
        if (read->slice.has_more)
            return true;
        bytes += (int64_t)read->slice.bytes;
    }
    *out_bytes = bytes;
    return (bytes >= wanted_bytes(all) && !awaits_only_remote(all)) || all->call->is_hurried ||
           stele_env_mono_ms(all->call->shard->env) >= deadline_of(all);
}

static void park_part(struct fetch_part *part)
{
    part->hold->pending = NULL; /* it goes back */
    part->read.wake_at_bytes = part->read.seen_bytes + part->all->share;
    stele_partition_park(&part->read);
}

static void drop_idle_parts(struct fetch *all)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct fetch_part *part = all->parts[i];
        if (part->read.slice.file == NULL && stele_consumer_session_drop(all->plan, part->target, &part->read))
            release_part(part);
        else
            all->parts[kept++] = part;
    }
    all->is_reshaped = all->is_reshaped || kept < all->count;
    all->count = kept;
}

/* A partition that has changed is parked as of its last read, and its shard decides whether that ends the wait. Where
 * any record does, the fetch saves those messages. */
static void take_due(struct stele_fetch_plan *plan)
{
    struct fetch *all = plan->arg;
    while (all->state == FETCH_PARKED && has_due(all)) {
        struct late_part *late = join_due(all);
        if (late == NULL || (all->share == 1 && late->due.has_grown)) {
            wake(all);
        } else {
            set_idle_waiters(all, all->idle_waiters - 1);
            park_part(&late->part);
        }
    }
}

/* When the sum is to grow by `missing`, one of n must grow by an n-th of it. */
static void park(struct fetch *all, int64_t bytes)
{
    struct stele_shard *shard = all->call->shard;
    const int64_t missing = wanted_bytes(all) - bytes;
    const int64_t count = stele_max_i64(stele_max_i64((int64_t)all->count, (int64_t)session_size(all)), 1);
    all->share = stele_max_i64((missing + count - 1) / count, 1);
    all->state = FETCH_PARKED;
    all->parked_us = stele_env_mono_us(shard->env);
    free_lists(all);
    stele_shard_arm(shard, &all->timer, deadline_of(all));
    if (all->plan != NULL)
        drop_idle_parts(all);
    for (size_t i = 0; i < all->count; i++)
        park_part(all->parts[i]);
    if (all->plan == NULL)
        return;
    set_idle_waiters(all, count - (int64_t)all->count);
    stele_consumer_session_wait(all->plan, take_due);
    take_due(all->plan);
}

static void all_read(struct fetch *all)
{
    int64_t bytes = 0;
    if (is_enough(all, &bytes))
        answer(all);
    else
        park(all, bytes);
}

static void cancel_done(struct fetch *all)
{
    if (--all->pending > 0)
        return;
    while (has_due(all)) {
        if (join_due(all) == NULL) {
            stele_server_call_fail(all->call, "memory ran out");
            return;
        }
    }
    read_all(all);
}

static void woken(struct stele_task *task)
{
    cancel_done(STELE_CONTAINER_OF(task, struct fetch, wake_task));
}

/* The reads follow a message, so that the changes of one turn of the loop make one response. */
static void wake(struct fetch *all)
{
    struct stele_env *env = all->call->shard->env;
    if (all->state != FETCH_PARKED)
        return;
    all->state = FETCH_CANCELLING;
    all->call->stages.wait_us += stele_env_mono_us(env) - all->parked_us;
    stop_waiting(all);
    all->pending = 1;
    for (size_t i = 0; i < all->count; i++) {
        if (all->parts[i]->read.op.shard == NULL) /* it has just joined */
            continue;
        all->pending++;
        stele_partition_unpark(&all->parts[i]->read);
    }
    all->wake_task.run = woken;
    env->ops->post(env, &all->wake_task);
}

static void part_done(struct stele_op *op)
{
    struct fetch_part *part = STELE_CONTAINER_OF(op, struct fetch_part, read.op);
    struct fetch *all = part->all;
    switch (all->state) {
    case FETCH_READING:
        part->hold->pending = op->err == STELE_OK ? &part->read.slice : NULL;
        part->hold->key = (struct stele_partition_key){.topic_id = op->topic_id, .number = op->number};
        part->hold->generation = part->read.generation;
        stele_stages_raise(&all->call->stages, &op->stages);
        if (--all->pending == 0)
            all_read(all);
        return;
    case FETCH_PARKED:
        wake(all);
        return;
    case FETCH_CANCELLING:
        return; /* it woke while it was taken back */
    }
}

static void part_cancelled(struct stele_read_op *read)
{
    cancel_done(STELE_CONTAINER_OF(read, struct fetch_part, read)->all);
}

static void timer_fired(struct stele_timer *timer)
{
    wake(STELE_CONTAINER_OF(timer, struct fetch, timer));
}

static void hurry(struct stele_server_call *call)
{
    wake(call->state);
}

/* Parts. */

static void reset_read(struct fetch_part *part)
{
    const struct stele_server_call *call = part->all->call;
    const struct stele_fetch_request *request = &call->request.body.fetch;
    const int64_t bytes_max = stele_min_i64(request->max_bytes, call->shard->node->limits.fetch_bytes_max);
    const struct stele_fetch_partition *in = part->in;
    struct stele_read_op *read = &part->read;
    read->op =
        (struct stele_op){.home = call->shard,
                          .origin = call->session,
                          .topic_id = in->topic_id,
                          .number = in->partition,
                          .leader_epoch = in->current_leader_epoch,
                          .may_follow = request->rack[0] != 0 || (part->target != NULL && part->target->may_follow),
                          .run = stele_partition_read,
                          .done = part_done};
    read->offset = in->fetch_offset;
    read->max_bytes = (size_t)stele_max_i64(stele_min_i64(in->max_bytes, bytes_max), 0);
    read->isolation = request->isolation;
    read->rack = request->rack;
    read->listener = call->session->listener->name;
    read->last_fetched_epoch = in->last_fetched_epoch;
    read->doubted_offset = in->doubted_offset;
    read->is_of_repair = request->replica_id == STELE_REPAIRING_NODE && call->session->is_of_node;
    read->is_of_consumer = !read->is_of_repair;
    read->hides_resets = call->session->is_kafka && !stele_fetch_is_of_mirror(call->request.header.client_id);
    read->diverging = (struct stele_epoch_end){STELE_EPOCH_NONE, STELE_OFFSET_NONE};
    read->read_replica = STELE_NO_NODE;
    read->remote_wait = 0;
    read->cancelled = part_cancelled;
    part->hold->pending = NULL;
}

static void read_all(struct fetch *all)
{
    all->state = FETCH_READING;
    all->pending = all->count + 1; /* one for this function: a read may end at once */
    for (size_t i = 0; i < all->count; i++) {
        struct fetch_part *part = all->parts[i];
        reset_read(part);
        stele_fetch_watch_unref(part->read.watch);
        part->read.watch =
            all->plan != NULL ? stele_consumer_session_watch(all->plan, part->target, &part->read.op) : NULL;
        stele_op_submit(&part->read.op);
    }
    if (--all->pending == 0)
        all_read(all);
}

/* This and the next return false without memory. */
static bool reserve_parts(struct fetch *all, size_t count)
{
    if (count <= all->capacity)
        return true;
    const size_t capacity = count > 2 * all->capacity ? count : 2 * all->capacity;
    struct fetch_part **parts = stele_arena_array(&all->call->arena, capacity, sizeof(struct fetch_part *));
    if (parts == NULL)
        return false;
    for (size_t i = 0; i < all->count; i++)
        parts[i] = all->parts[i];
    all->parts = parts;
    all->capacity = capacity;
    return true;
}

static bool init_part(struct fetch *all, struct fetch_part *part)
{
    part->all = all;
    part->hold = stele_fetch_hold_new(all->call->shard);
    if (part->hold == NULL)
        return false;
    part->hold->revoked = revoked;
    part->hold->arg = part;
    part->hold->session_id = all->call->session->id;
    return true;
}

/* NULL: no memory; the partition stays due. */
static struct late_part *join_due(struct fetch *all)
{
    struct stele_server_call *call = all->call;
    struct late_part *late = stele_arena_alloc(&call->arena, sizeof(*late));
    if (late == NULL || !reserve_parts(all, all->count + 1) || !init_part(all, &late->part))
        return NULL;
    if (!stele_consumer_session_take_due(all->plan, &call->arena, &late->due, &late->part.read)) {
        release_part(&late->part);
        return NULL;
    }
    late->in = stele_fetch_target_partition(&late->due.target, &late->due.topic_id);
    late->part.in = &late->in;
    late->part.target = &late->due.target;
    reset_read(&late->part);
    all->parts[all->count++] = &late->part;
    all->is_reshaped = true;
    stele_server_call_charge(call, sizeof(struct stele_fetch_hold));
    return late;
}

static bool prepare(struct fetch *all)
{
    const struct stele_fetch_request *request = &all->call->request.body.fetch;
    struct fetch_part *parts = stele_arena_array(&all->call->arena, request->partition_count, sizeof(*parts));
    if (parts == NULL || !reserve_parts(all, request->partition_count))
        return false;
    for (size_t i = 0; i < request->partition_count; i++) {
        if (!init_part(all, &parts[i]))
            return false;
        parts[i].in = &request->partitions[i];
        parts[i].target = all->plan != NULL ? &all->plan->targets[i] : NULL;
        all->parts[all->count++] = &parts[i];
    }
    return true;
}

void stele_handle_fetch(struct stele_server_call *call)
{
    if (stele_is_metadata_fetch(&call->request.body.fetch)) {
        stele_handle_metadata_fetch(call);
        return;
    }
    const struct stele_fetch_request *request = &call->request.body.fetch;
    if (request->replica_id >= 0) {
        stele_handle_replica_fetch(call);
        return;
    }
    struct fetch *all = stele_arena_alloc(&call->arena, sizeof(*all));
    if (all == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    call->is_fetch = true;
    all->call = call;
    all->plan = call->fetch_plan;
    if (all->plan != NULL)
        all->plan->arg = all;
    stele_timer_init(&all->timer, timer_fired);
    call->state = all;
    call->release = release;
    if (!prepare(all)) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    stele_server_call_charge(call, all->count * sizeof(struct stele_fetch_hold));
    all->remote_deadline_ms = stele_env_mono_ms(call->shard->env) + REMOTE_WAIT_MS;
    all->deadline_ms = stele_env_mono_ms(call->shard->env) + stele_max_i64(request->max_wait_ms, 0);
    call->hurry = hurry;
    if (all->count == 0 && session_size(all) == 0)
        answer(all);
    else
        read_all(all);
}
