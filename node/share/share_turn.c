/* A shard's share partitions: the operations that arrive, and the turn in which a partition starts what is due. */
#include "base/check.h"
#include "base/guard.h"
#include "coordinator/groups.h"
#include "node/partition/fetch_watch.h"
#include "node/share/share_partition.h"

#include <string.h>

enum { BLOCKER_WAIT_MS = 2 }; /* the least time for which the fetch of a member that blocks the window waits */

static const char service_kind = 0;

struct share_service {
    struct stele_shard_service service;
    struct share_partition *table;
    struct share_mapper mapper;
};

_Static_assert(offsetof(struct share_partition, group_id) ==
                       offsetof(struct share_partition, key) + sizeof(struct stele_partition_key) &&
                   sizeof(struct stele_partition_key) == sizeof(struct stele_uuid) + sizeof(int32_t),
               "the key and the group id are hashed as bytes");

static struct share_service *service_on(const struct stele_shard *shard)
{
    struct stele_shard_service *service = stele_shard_service(shard, &service_kind);
    return service != NULL ? STELE_CONTAINER_OF(service, struct share_service, service) : NULL;
}

/* Watches tell of the partitions that matter here. */
static void partition_changed(struct stele_shard_service *service, const struct stele_partition_key *key)
{
    (void)service;
    (void)key;
}

enum stele_err stele_share_service_new(struct stele_shard *shard)
{
    struct share_service *service = stele_mem_alloc(shard->env->mem, STELE_MEM_NODE, sizeof(*service));
    if (service == NULL)
        return STELE_NO_MEMORY;
    service->service = (struct stele_shard_service){.kind = &service_kind, .partition_changed = partition_changed};
    stele_shard_add_service(shard, &service->service);
    return STELE_OK;
}

void stele_share_service_free(struct stele_shard *shard)
{
    struct share_service *service = service_on(shard);
    if (service == NULL)
        return;
    STELE_ASSERT(service->table == NULL);
    stele_buf_unref(service->mapper.buf);
    stele_shard_remove_service(shard, &service->service);
    stele_mem_free(shard->env->mem, service);
}

static struct share_partition *find(const struct stele_shard *shard, const char *group_id,
                                    const struct stele_partition_key *key)
{
    uint8_t bytes[sizeof(*key) + STELE_GROUP_ID_BYTES_MAX];
    const size_t id_bytes = strlen(group_id);
    struct share_partition *partition;
    if (id_bytes > STELE_GROUP_ID_BYTES_MAX)
        return NULL;
    memcpy(bytes, key, sizeof(*key));
    memcpy(bytes + sizeof(*key), group_id, id_bytes);
    HASH_FIND(hh, service_on(shard)->table, bytes, (unsigned)(sizeof(*key) + id_bytes), partition);
    return partition;
}

bool stele_share_has_large_window(const struct stele_shard *shard)
{
    for (const struct share_partition *at = service_on(shard)->table; at != NULL; at = at->hh.next)
        if (at->window.capacity > STELE_SHARE_FIRST_CAPACITY)
            return true;
    return false;
}

static void destroy(struct stele_pending *pending)
{
    struct share_partition *partition = STELE_CONTAINER_OF(pending, struct share_partition, pending);
    struct stele_shard *shard = partition->shard;
    struct stele_mem *uthash_mem = shard->env->mem;
    HASH_DELETE(hh, service_on(shard)->table, partition);
    stele_timer_cancel(shard->wheel, &partition->timer);
    stele_routed_calls_cancel(&partition->store_calls);
    stele_share_letters_free(partition);
    stele_share_read_release(uthash_mem, &partition->read);
    if (partition->is_listing) { /* only when the node ends in the middle */
        stele_log_time_drop(&partition->list.query);
        stele_tier_time_drop(&partition->list.remote);
    }
    stele_share_window_clear(&partition->window);
    partition->watch->changed = NULL;
    stele_fetch_watch_unref(partition->watch);
    stele_pending_end(pending);
    stele_mem_free(uthash_mem, partition);
}

/* The turn. */

/* Reads once for the first taker. Where there is nothing to read, all takers have had their look. */
static void serve_takers(struct share_partition *partition)
{
    struct stele_list *takers = &partition->takers;
    if (partition->is_reading || stele_list_is_empty(takers))
        return;
    const bool may_read =
        partition->state == SHARE_VERIFYING || (partition->state == SHARE_ACTIVE && stele_share_may_read(partition));
    for (struct stele_list *at = takers->next, *next; at != takers; at = next) {
        struct stele_share_op *op = share_op_at(at);
        next = at->next;
        if (op->allowance->records <= 0 || (!may_read && op->is_hurried)) {
            stele_share_end_take(op);
        } else if (may_read) {
            stele_share_read(partition);
            return;
        } else {
            stele_share_note_tried(op);
        }
    }
}

static void set_mark(struct share_mark *mark, int64_t offset, int64_t now_ms)
{
    if (offset != mark->offset)
        *mark = (struct share_mark){offset, now_ms};
}

static void count_events(struct share_partition *partition)
{
    struct stele_env *env = partition->shard->env;
    struct stele_share_window *window = &partition->window;
    STELE_METRIC_ADD(env->metrics, share_deliveries, window->events.deliveries);
    STELE_METRIC_ADD(env->metrics, share_retries, window->events.retries);
    STELE_METRIC_ADD(env->metrics, share_accepts, window->events.accepts);
    STELE_METRIC_ADD(env->metrics, share_timeouts, window->events.timeouts);
    STELE_METRIC_ADD(env->metrics, share_failures, window->events.failures);
    if (window->events.has_lost)
        window->lost_time_ms = stele_max_i64(stele_node_clock(partition->shard->node, env).timestamp_ms, 0);
    partition->is_dirty |= window->events.has_changed;
    window->events = (struct stele_share_events){.has_changed = false};
    const struct stele_share_cell *held = stele_share_window_first(window, STELE_SHARE_ACQUIRED);
    const int64_t now_ms = stele_env_mono_ms(env);
    set_mark(&partition->start, window->cell_count > 0 ? window->start_offset : -1, now_ms);
    set_mark(&partition->held, held != NULL ? held->offset : -1, now_ms);
    set_mark(&partition->end, window->end_offset, now_ms);
}

/* NULL: the window has room, or the holder of its first acquired record does not wait for records. */
static struct stele_share_op *waiting_blocker(struct share_partition *partition)
{
    const struct stele_share_cell *held = stele_share_window_cell(&partition->window, partition->held.offset);
    if (partition->is_reading || held == NULL || stele_share_window_next(&partition->window) >= 0)
        return NULL;
    for (struct stele_list *at = partition->takers.next; at != &partition->takers; at = at->next)
        if (share_op_at(at)->holder == held->holder)
            return share_op_at(at);
    return NULL;
}

/* A client may keep its acknowledgements until its fetch returns. If they are what a full window waits for, every
 * member would wait for that fetch's timeout, so it ends early. It waits as long as the record had been the first
 * acquired one when it arrived: the waits of a slow member double, and reach its own timeout after a few fetches.
 * Returns when to call it again, monotonic; INT64_MAX: at the next turn. */
static int64_t end_blocking_fetch(struct share_partition *partition)
{
    struct stele_share_op *op = STELE_GUARD(1430) ? waiting_blocker(partition) : NULL;
    if (op == NULL)
        return INT64_MAX;
    const int64_t age_ms = STELE_GUARD(1431) ? op->arrived_ms - partition->held.moved_ms : 0;
    const int64_t due_ms = op->arrived_ms + stele_max_i64(age_ms, BLOCKER_WAIT_MS);
    if (stele_env_mono_ms(partition->shard->env) < due_ms)
        return due_ms;
    stele_share_end_take(op);
    return INT64_MAX;
}

/* Each step may reset the window. */
static void work(struct share_partition *partition)
{
    stele_share_refresh_config(partition);
    if (partition->state == SHARE_UNLOADED && !partition->is_listing && !stele_list_is_empty(&partition->takers))
        stele_share_load(partition, -1);
    int64_t due_ms = stele_share_start_advance(partition);
    const int64_t now_ms = stele_env_mono_ms(partition->shard->env); /* no later than serve_takers reads the clock */
    stele_share_window_expire(&partition->window, now_ms);
    stele_share_postpone_poll(partition, now_ms);
    if (share_is_loaded(partition) || stele_share_start_is_slow(partition))
        serve_takers(partition);
    due_ms = stele_min_i64(due_ms, stele_share_letters_advance(partition));
    count_events(partition);
    due_ms = stele_min_i64(due_ms, end_blocking_fetch(partition));
    if (!partition->is_reading) /* a read is likely to fill it again */
        stele_share_window_shrink(&partition->window);
    if (share_is_loaded(partition) && partition->is_dirty && partition->store_calls.count == 0) {
        if (partition->state == SHARE_ACTIVE)
            stele_share_letters_choose(partition);
        stele_share_store(partition);
    }
    due_ms = stele_min_i64(due_ms, partition->window.deadline_ms);
    if (!stele_list_is_empty(&partition->takers) && partition->poll_ms > now_ms)
        due_ms = stele_min_i64(due_ms, partition->poll_ms);
    if (due_ms == INT64_MAX)
        stele_timer_cancel(partition->shard->wheel, &partition->timer);
    else if (!stele_timer_is_armed(&partition->timer) || due_ms < partition->timer.deadline_ms)
        stele_shard_arm(partition->shard, &partition->timer, due_ms);
}

#ifdef STELE_DCHECKS
static bool has_holder(struct share_partition *partition, uint32_t holder)
{
    for (struct stele_list *at = partition->holders.next; at != &partition->holders; at = at->next)
        if (STELE_CONTAINER_OF(at, struct stele_share_op, holder_link)->holder == holder)
            return true;
    return false;
}

/* Every lock belongs to an operation that has not left. */
static void check_locks(struct share_partition *partition)
{
    const struct stele_share_window *window = &partition->window;
    const struct stele_share_cell *checked = NULL;
    for (int32_t i = 0; i < window->cell_count; i++) {
        const struct stele_share_cell *cell = &window->cells[i];
        if (cell->state != STELE_SHARE_ACQUIRED || (checked != NULL && checked->holder == cell->holder))
            continue;
        STELE_ASSERT(partition->state == SHARE_ACTIVE && has_holder(partition, cell->holder));
        checked = cell;
    }
}

static void check_partition(struct share_partition *partition)
{
    stele_share_window_check(&partition->window);
    check_locks(partition);
    STELE_ASSERT(share_is_loaded(partition) ||
                 (partition->window.cells == NULL && stele_list_is_empty(&partition->waiters)));
    STELE_ASSERT(partition->store_calls.count <= (partition->state != SHARE_UNLOADED));
    STELE_ASSERT(partition->state != SHARE_LOADING || partition->store_calls.count == 1);
    for (struct stele_list *at = partition->takers.next; at != &partition->takers; at = at->next) {
        const struct stele_share_op *op = share_op_at(at);
        STELE_ASSERT(op->partition == partition && op->is_taking && op->result.records == NULL);
    }
    for (struct stele_list *at = partition->waiters.next; at != &partition->waiters; at = at->next) {
        const struct stele_share_op *op = share_op_at(at);
        STELE_ASSERT(op->partition == partition && !op->is_taking && op->awaited_write > partition->writes_committed);
        STELE_ASSERT(partition->store_calls.count > 0); /* or nothing would end its wait */
        STELE_ASSERT(op->awaited_write <= partition->writes_sent || partition->is_dirty);
    }
}
#endif

static void take_turn(struct stele_task *task)
{
    struct share_partition *partition = STELE_CONTAINER_OF(task, struct share_partition, turn);
    STELE_ASSERT(partition->is_turn_posted);
    partition->is_turn_posted = false;
    if (!stele_shard_is_stopped(partition->shard) && stele_share_check_leader(partition))
        work(partition);
#ifdef STELE_DCHECKS
    check_partition(partition);
#endif
    if (stele_list_is_empty(&partition->holders) && !partition->is_turn_posted && !partition->is_reading &&
        !partition->is_listing && !share_is_mapping(partition) && partition->store_calls.count == 0 &&
        !stele_share_letters_are_busy(partition)) {
        STELE_ASSERT(stele_list_is_empty(&partition->takers) && stele_list_is_empty(&partition->waiters));
        destroy(&partition->pending);
    }
}

static void timer_fired(struct stele_timer *timer)
{
    stele_share_turn_soon(STELE_CONTAINER_OF(timer, struct share_partition, timer));
}

static void log_changed(struct stele_fetch_watch *watch, unsigned changes)
{
    struct share_partition *partition = watch->arg;
    (void)changes;
    partition->is_watching = false;
    if (stele_share_letters_wake(partition) || !stele_list_is_empty(&partition->takers))
        stele_share_turn_soon(partition);
}

static void stop(struct stele_pending *pending)
{
    struct share_partition *partition = STELE_CONTAINER_OF(pending, struct share_partition, pending);
    stele_timer_cancel(partition->shard->wheel, &partition->timer);
    stele_share_reset(partition, STELE_NOT_LEADER_OR_FOLLOWER, "the node is shutting down");
}

/* Operations. */

/* NULL: no memory. */
static struct share_partition *create(struct stele_shard *shard, const struct stele_share_op *op)
{
    struct stele_mem *uthash_mem = shard->env->mem;
    const size_t id_bytes = strlen(op->group_id);
    struct share_partition *partition =
        stele_mem_alloc(uthash_mem, STELE_MEM_SHARES, sizeof(*partition) + id_bytes + 1);
    if (partition == NULL)
        return NULL;
    partition->key = op->key;
    memcpy(partition->group_id, op->group_id, id_bytes + 1);
    partition->watch = stele_fetch_watch_new(shard);
    if (partition->watch != NULL)
        HASH_ADD_KEYPTR(hh, service_on(shard)->table, (uint8_t *)partition + offsetof(struct share_partition, key),
                        (unsigned)(sizeof(op->key) + id_bytes), partition);
    if (partition->watch == NULL || partition->hh.tbl == NULL) {
        stele_fetch_watch_unref(partition->watch);
        stele_mem_free(uthash_mem, partition);
        return NULL;
    }
    partition->shard = partition->watch->owner = shard;
    partition->watch->changed = log_changed;
    partition->watch->arg = partition;
    partition->turn.run = take_turn;
    partition->mapper = &service_on(shard)->mapper;
    partition->config_offset = INT64_MIN;
    partition->doubted_offset = partition->latest_offset = -1;
    partition->poll_ms = INT64_MAX;
    partition->window.mem = uthash_mem;
    stele_share_window_clear(&partition->window);
    stele_timer_init(&partition->timer, timer_fired);
    stele_list_init(&partition->holders);
    stele_list_init(&partition->takers);
    stele_list_init(&partition->waiters);
    partition->pending = (struct stele_pending){.stop = stop, .drop = destroy};
    stele_pending_add(shard, &partition->pending);
    return partition;
}

/* Errors: NO_MEMORY. */
static enum stele_err attach(struct stele_shard *shard, struct stele_share_op *op)
{
    struct share_partition *partition = find(shard, op->group_id, &op->key);
    if (partition == NULL && (partition = create(shard, op)) == NULL)
        return STELE_NO_MEMORY;
    op->partition = partition;
    op->holder = ++partition->last_holder;
    stele_list_push(&partition->holders, &op->holder_link);
    op->finished_ms = INT64_MIN;
    return STELE_OK;
}

/* The group's offsets may have been set while it had no members, and only a write finds that out. A session can outlast
 * its membership, but is then silent for a while. */
static bool may_have_been_reset(const struct share_partition *partition, const struct stele_share_op *op)
{
    return share_is_loaded(partition) && op->allowance != NULL && STELE_GUARD(1118) &&
           op->finished_ms < stele_env_mono_ms(partition->shard->env) - partition->config.heartbeat_interval_ms;
}

static void acknowledge(struct stele_share_op *op)
{
    struct share_partition *partition = op->partition;
    struct stele_share_op_result *result = &op->result;
    struct stele_share_window none = {.last_epoch = -1};
    const int64_t now_ms = partition != NULL ? stele_env_mono_ms(partition->shard->env) : 0;
    result->ack_err = stele_share_window_acknowledge(
        partition != NULL ? &partition->window : &none, op->holder, op->acks, op->ack_count, now_ms,
        partition != NULL ? partition->config.lock_ms : 0, &result->ack_message);
    if (result->ack_err != STELE_OK || partition == NULL) {
        op->is_hurried = true;
        return;
    }
    partition->is_dirty = true;
    if (STELE_GUARD(1119))
        op->ack_write = op->awaited_write = op->next_write;
}

static void arrived(struct stele_task *task)
{
    struct stele_share_op *op = STELE_CONTAINER_OF(task, struct stele_share_op, task);
    struct stele_shard *shard = stele_shard_of(op->home->node, &op->key.topic_id, op->key.number);
    struct stele_leadership leader = {STELE_NOT_LEADER_OR_FOLLOWER, -1, -1, -1};
    if (!stele_shard_is_stopped(shard))
        leader = stele_partition_leadership(shard, &op->key);
    if (leader.err == STELE_OK && op->partition == NULL && op->allowance != NULL)
        leader.err = attach(shard, op);
    struct share_partition *partition = op->partition;
    STELE_ASSERT(!op->is_taking && (partition == NULL || partition->shard == shard));
    if (partition != NULL) {
        (void)stele_share_check_leader(partition);
        stele_share_refresh_config(partition);
        stele_share_turn_soon(partition);
        partition->is_dirty |= may_have_been_reset(partition, op);
        op->next_write = partition->writes_sent + 1;
        op->arrived_ms = stele_env_mono_ms(shard->env);
    }
    op->fresh_offset = leader.end_offset;
    if (leader.err != STELE_OK) {
        stele_share_refuse(op, leader.err, "");
        op->result.ack_err = op->ack_count > 0 ? leader.err : STELE_OK;
        op->result.leader_id = leader.leader_id;
        op->result.leader_epoch = leader.leader_epoch;
    } else if (op->ack_count > 0) {
        acknowledge(op);
    }
    if (partition != NULL && op->leave == STELE_SHARE_LEAVE && op->leaves_unread && op->result.ack_err == STELE_OK &&
        STELE_GUARD(1225))
        stele_share_window_take_back(&partition->window, op->holder);
    else if (partition != NULL && op->leave == STELE_SHARE_LEAVE && STELE_GUARD(1120))
        stele_share_window_release(&partition->window, op->holder);
    op->is_taking = partition != NULL && leader.err == STELE_OK && op->allowance != NULL;
    if (op->is_taking)
        stele_list_push(&partition->takers, &op->link);
    else
        stele_share_end_take(op);
}

static void post_to_partition(const struct stele_share_op *op, struct stele_task *task)
{
    struct stele_env *env = stele_shard_of(op->home->node, &op->key.topic_id, op->key.number)->env;
    env->ops->post(env, task);
}

void stele_share_op_submit(struct stele_share_op *op)
{
    STELE_ASSERT(op->allowance == NULL || op->leave != STELE_SHARE_LEAVE); /* it would leave with locks */
    op->result = (struct stele_share_op_result){.ack_message = "", .leader_id = -1, .leader_epoch = -1};
    op->has_tried = false;
    op->ack_write = op->awaited_write = 0;
    stele_list_init(&op->link);
    op->task.run = arrived;
    post_to_partition(op, &op->task);
}

static void hurry_home(struct stele_task *task)
{
    struct stele_share_op *op = STELE_CONTAINER_OF(task, struct stele_share_op, hurry_task);
    op->hurried(op);
}

static void hurry_arrived(struct stele_task *task)
{
    struct stele_share_op *op = STELE_CONTAINER_OF(task, struct stele_share_op, hurry_task);
    if (op->is_taking) {
        op->is_hurried = true;
        if (op->has_tried)
            stele_share_end_take(op);
    }
    task->run = hurry_home;
    op->home->env->ops->post(op->home->env, task);
}

void stele_share_op_hurry(struct stele_share_op *op)
{
    op->hurry_task.run = hurry_arrived;
    post_to_partition(op, &op->hurry_task);
}

const struct stele_share_progress *stele_share_progress_of(struct stele_shard *shard, const char *group_id,
                                                           const struct stele_partition_key *key,
                                                           struct stele_arena *arena)
{
    const struct share_partition *partition = find(shard, group_id, key);
    struct stele_share_progress *progress =
        partition != NULL && share_is_loaded(partition) ? stele_arena_alloc(arena, sizeof(*progress)) : NULL;
    if (progress == NULL)
        return NULL;
    const struct stele_share_cell *start = stele_share_window_cell(&partition->window, partition->window.start_offset);
    const char *holder = "";
    for (const struct stele_list *at = partition->holders.next;
         start != NULL && start->state == STELE_SHARE_ACQUIRED && at != &partition->holders; at = at->next) {
        const struct stele_share_op *op =
            (const void *)((const char *)at - offsetof(struct stele_share_op, holder_link));
        holder = op->holder == start->holder ? op->member_id : holder;
    }
    *progress = stele_share_window_progress(&partition->window);
    progress->start_holder = stele_arena_string(arena, holder, strlen(holder));
    /* Busy members keep a window full while they pass an old record, which then blocks nothing. */
    const int64_t since_ms = progress->is_full ? stele_max_i64(partition->start.moved_ms, partition->end.moved_ms)
                                               : partition->start.moved_ms;
    if (start != NULL && partition->start.offset == partition->window.start_offset)
        progress->start_age_ms = stele_env_mono_ms(shard->env) - since_ms;
    return progress->start_holder != NULL && stele_share_letters_report(partition, progress, arena) ? progress : NULL;
}
