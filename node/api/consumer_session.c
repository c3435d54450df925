#include "node/api/consumer_session.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/guard.h"
#include "base/sort.h"
#include "node/core/route.h"
#include "node/core/table.h"
#include "node/metadata/metadata_view.h"
#include "node/net/session.h"
#include "node/partition/fetch_watch.h"
#include "storage/files/checkpoint.h"

#include <string.h>

enum { EPOCH_OPEN = 0, EPOCH_NO_SESSION = -1, FETCH_SESSION_TOPIC_ID_ERROR = 106 };

struct key {
    int32_t partition;
    struct stele_uuid topic_id;
    char topic[STELE_TOPIC_NAME_MAX + 1]; /* only as long as the name */
};

/* What the read saw that the consumer was last told of. */
struct seen {
    int64_t high_watermark; /* -1: nothing, or an error, whose end is news too */
    int64_t last_stable_offset, log_start_offset, visible_bytes;
    int32_t last_epoch;
    bool was_following;
};

struct entry {
    UT_hash_handle hh;
    struct stele_list link; /* in `planned` or `due`; in none while it is idle */
    struct consumer_session *session;
    struct stele_fetch_watch *watch;
    struct stele_uuid read_id; /* of the topic that was read last */
    struct stele_fetch_position position;
    struct seen seen;
    int64_t turn;
    unsigned changes; /* enum stele_watch_change, since its last read began */
    bool is_current;  /* `seen` is of a read that armed the watch, and nothing has changed since */
    char key[];
};

struct consumer_session {
    struct stele_shard *shard;
    int32_t id, next_epoch;
    bool is_by_id;
    enum stele_isolation isolation;
    uint32_t rack_hash;
    int64_t acls_offset;
    uint32_t renewals; /* of the connection's identity, whose groups may change with each */
    struct entry *table;
    size_t count;
    int64_t last_turn;
    struct stele_list planned, due;  /* the due entries that the latest request has, and the others */
    struct stele_fetch_plan *waiter; /* NULL: no fetch waits */
};

/* Entries. */

static struct entry *entry_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct entry, link);
}

static void make_due(struct entry *entry)
{
    if (stele_list_is_empty(&entry->link))
        stele_list_push(&entry->session->due, &entry->link);
}

static void changed(struct stele_fetch_watch *watch, unsigned changes)
{
    struct entry *entry = watch->arg;
    struct stele_fetch_plan *waiter = entry->session->waiter;
    entry->changes |= changes;
    entry->is_current = false;
    make_due(entry);
    if (waiter != NULL)
        waiter->on_due(waiter);
}

static void drop_watch(struct entry *entry)
{
    if (entry->watch != NULL)
        entry->watch->changed = NULL;
    stele_fetch_watch_unref(entry->watch);
    entry->watch = NULL;
}

/* False: no memory. */
static bool renew_watch(struct entry *entry)
{
    drop_watch(entry);
    entry->watch = stele_fetch_watch_new(entry->session->shard);
    if (entry->watch == NULL)
        return false;
    entry->watch->changed = changed;
    entry->watch->arg = entry;
    return true;
}

/* The size of the key; 0: the name is too long for a topic. */
static size_t make_key(const struct stele_fetch_target *target, struct key *out_key)
{
    size_t bytes = strlen(target->topic) + 1;
    if (bytes > sizeof(out_key->topic))
        return 0;
    out_key->partition = target->partition;
    out_key->topic_id = target->topic_id;
    memcpy(out_key->topic, target->topic, bytes);
    return offsetof(struct key, topic) + bytes;
}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wswitch-enum"

/* `session` may be NULL. */
static struct entry *find(const struct consumer_session *session, const struct stele_fetch_target *target)
{
    struct key key;
    struct entry *entry = NULL;
    size_t bytes = session != NULL ? make_key(target, &key) : 0;
    if (bytes > 0) /* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): make_key set the bytes */
        HASH_FIND(hh, session->table, &key, bytes, entry);
    return entry;
}

/* NULL: the session cannot hold it. */
static struct entry *add(struct consumer_session *session, const struct stele_fetch_target *target)
{
    struct stele_mem *uthash_mem = session->shard->env->mem;
    struct key key;
    size_t bytes = make_key(target, &key);
    struct entry *entry = bytes > 0 && session->count < STELE_CONSUMER_SESSION_PARTITIONS_MAX
                              ? stele_mem_alloc(uthash_mem, STELE_MEM_SESSIONS, sizeof(*entry) + bytes)
                              : NULL;
    if (entry == NULL)
        return NULL;
    memcpy(entry->key, &key, bytes);
    entry->session = session;
    entry->seen.high_watermark = -1;
    entry->turn = ++session->last_turn;
    stele_list_init(&entry->link);
    if (renew_watch(entry))
        HASH_ADD_KEYPTR(hh, session->table, entry->key, bytes, entry);
    if (entry->hh.tbl == NULL) {
        drop_watch(entry);
        stele_mem_free(uthash_mem, entry);
        return NULL;
    }
    session->count++;
    return entry;
}

static void forget(struct consumer_session *session, struct entry *entry)
{
    struct stele_mem *uthash_mem = session->shard->env->mem;
    HASH_DEL(session->table, entry);
    stele_list_remove(&entry->link);
    drop_watch(entry);
    session->count--;
    stele_mem_free(uthash_mem, entry);
}

#pragma GCC diagnostic pop

static int64_t bound_of(const struct entry *entry)
{
    return entry->session->isolation == STELE_READ_COMMITTED ? entry->seen.last_stable_offset
                                                             : entry->seen.high_watermark;
}

/* Whether a read at the entry's position could say nothing but what `seen` says. */
static bool is_at_end(const struct entry *entry)
{
    const struct stele_fetch_position *position = &entry->position;
    return entry->is_current && position->fetch_offset == bound_of(entry) && position->doubted_offset < 0 &&
           (position->last_fetched_epoch < 0 || position->last_fetched_epoch == entry->seen.last_epoch ||
            !STELE_GUARD(296));
}

static void move_to(struct entry *entry, const struct stele_fetch_position *position)
{
    if (position->current_leader_epoch != entry->position.current_leader_epoch && STELE_GUARD(297))
        entry->is_current = false;
    entry->position = *position;
    stele_list_remove(&entry->link);
    if (!is_at_end(entry))
        make_due(entry);
}

/* The target is a copy, because a pipelined request may change the session before this one is answered. `topic` is a
 * name in the arena that it may share. False: no memory. */
static bool take_target(struct entry *entry, struct stele_arena *arena, const char *topic,
                        struct stele_fetch_target *out)
{
    const char *name = entry->key + offsetof(struct key, topic);
    *out = (struct stele_fetch_target){
        .topic = strcmp(name, topic) == 0 ? topic : stele_arena_string(arena, name, strlen(name)),
        .position = entry->position,
        .turn = entry->turn};
    memcpy(&out->topic_id, entry->key + offsetof(struct key, topic_id), sizeof(out->topic_id));
    memcpy(&out->partition, entry->key + offsetof(struct key, partition), sizeof(out->partition));
    entry->position.doubted_offset = -1;
    return out->topic != NULL;
}

/* Sessions. */

/* NULL: the plan has none, or it has ended. */
static struct consumer_session *session_of(const struct stele_fetch_plan *plan)
{
    struct consumer_session *session = plan->connection->protocol_state;
    return session != NULL && session->id == plan->session_id ? session : NULL;
}

/* NULL also if a later request has come. */
static struct consumer_session *latest_of(const struct stele_fetch_plan *plan)
{
    struct consumer_session *session = session_of(plan);
    return session != NULL && session->next_epoch == plan->next_epoch ? session : NULL;
}

static void close_session(struct stele_session *connection)
{
    struct consumer_session *session = connection->protocol_state;
    if (session == NULL)
        return;
    while (session->table != NULL)
        forget(session, session->table);
    stele_mem_free(session->shard->env->mem, session);
    connection->protocol_state = NULL;
}

static bool has_budget(struct stele_server_call *call, size_t entries, enum stele_budget_action action)
{
    const size_t entry_bytes = sizeof(struct entry) + offsetof(struct key, topic) + sizeof(struct stele_fetch_watch);
    struct stele_env *env = call->shard->env;
    char client[STELE_BUDGET_CLIENT_BYTES];
    if (stele_budget_has_room(env->mem, STELE_BUDGET_SESSIONS, (int64_t)(entries * entry_bytes)))
        return true;
    stele_budget_note(env, STELE_BUDGET_SESSIONS, action, 1, stele_server_call_client(call, client));
    return false;
}

/* Invariant 2. While the view is stale, nobody knows what the ACLs are. */
static void take_conditions(struct consumer_session *session, const struct stele_identity *identity,
                            const struct stele_session_request *request)
{
    const uint32_t renewals = identity != NULL ? identity->renewals : 0;
    const struct stele_node_context *node = session->shard->node;
    const struct stele_metadata_view *view = node->access.is_on ? stele_shard_view(session->shard) : NULL;
    const int64_t acls_offset = view != NULL ? view->security->offset : -1;
    const uint32_t rack_hash = stele_crc32c(0, request->rack, strlen(request->rack));
    const bool are_acls_new = acls_offset != session->acls_offset || (view != NULL && node->is_view_stale);
    if ((are_acls_new && STELE_GUARD(298)) || (renewals != session->renewals && STELE_GUARD(948)) ||
        rack_hash != session->rack_hash || (request->isolation != session->isolation && STELE_GUARD(299))) {
        for (struct entry *entry = session->table; entry != NULL; entry = entry->hh.next) {
            entry->is_current = false;
            make_due(entry);
        }
    }
    session->acls_offset = acls_offset;
    session->renewals = renewals;
    session->rack_hash = rack_hash;
    session->isolation = request->isolation;
}

/* Makes the plan the session's latest. False: the session could not hold the partitions, and has ended. */
static bool update(struct stele_server_call *call, const struct stele_session_request *request,
                   struct stele_fetch_plan *plan)
{
    struct consumer_session *session = call->session->protocol_state;
    take_conditions(session, call->session->identity, request);
    for (size_t i = 0; i < plan->count; i++) {
        struct entry *entry = find(session, &plan->targets[i]);
        if (entry == NULL && has_budget(call, 1, STELE_BUDGET_EVICTED))
            entry = add(session, &plan->targets[i]);
        if (entry == NULL) {
            close_session(call->session);
            return false;
        }
        move_to(entry, &plan->targets[i].position);
    }
    session->waiter = NULL;
    session->next_epoch = session->next_epoch % INT32_MAX + 1;
    plan->session_id = session->id;
    plan->next_epoch = session->next_epoch;
    return true;
}

static void plan_entry(struct entry *entry)
{
    stele_list_remove(&entry->link);
    stele_list_push(&entry->session->planned, &entry->link);
}

/* If it fails, the request is served without a session. */
static void open_session(struct stele_server_call *call, const struct stele_session_request *request,
                         struct stele_fetch_plan *plan)
{
    struct stele_env *env = call->shard->env;
    struct consumer_session *session = stele_mem_alloc(env->mem, STELE_MEM_SESSIONS, sizeof(*session));
    if (session == NULL)
        return;
    *session = (struct consumer_session){
        .shard = call->shard, .id = (int32_t)(env->ops->random(env) % INT32_MAX) + 1, .is_by_id = request->is_by_id};
    stele_list_init(&session->planned);
    stele_list_init(&session->due);
    call->session->protocol_state = session;
    call->session->free_protocol_state = close_session;
    if (!update(call, request, plan))
        return;
    for (struct entry *entry = session->table; entry != NULL; entry = entry->hh.next) {
        entry->position.doubted_offset = -1;
        plan_entry(entry);
    }
}

static int16_t check(const struct stele_session_request *request, const struct consumer_session *session)
{
    if (session == NULL || session->id != request->session_id)
        return STELE_FETCH_SESSION_ID_NOT_FOUND;
    if (session->next_epoch != request->session_epoch)
        return STELE_INVALID_FETCH_SESSION_EPOCH;
    return session->is_by_id == request->is_by_id ? 0 : FETCH_SESSION_TOPIC_ID_ERROR;
}

void stele_consumer_session_apply(struct stele_server_call *call, const struct stele_session_request *request,
                                  struct stele_fetch_plan *plan)
{
    const struct consumer_session *session = call->session->protocol_state;
    const bool opens = request->session_epoch == EPOCH_OPEN;
    plan->connection = call->session;
    if (opens || request->session_epoch == EPOCH_NO_SESSION) {
        if (session != NULL && (opens || request->session_id == session->id))
            close_session(call->session);
        if (opens && plan->count > 0 && has_budget(call, plan->count, STELE_BUDGET_REFUSED))
            open_session(call, request, plan);
        return;
    }
    plan->error_code = check(request, session);
    if (plan->error_code == 0 && !update(call, request, plan))
        plan->error_code = STELE_FETCH_SESSION_ID_NOT_FOUND;
    plan->is_incremental = plan->error_code == 0;
}

void stele_consumer_session_forget(const struct stele_fetch_plan *plan, const struct stele_fetch_target *target)
{
    struct entry *entry = find(session_of(plan), target);
    if (entry != NULL)
        forget(entry->session, entry);
}

static int by_turn(const void *left, const void *right)
{
    const struct stele_fetch_target *a = left, *b = right;
    return (a->turn > b->turn) - (a->turn < b->turn);
}

bool stele_consumer_session_list(struct stele_fetch_plan *plan, struct stele_arena *arena)
{
    struct consumer_session *session = latest_of(plan);
    size_t count = 0;
    STELE_ASSERT(session != NULL && plan->is_incremental);
    while (!stele_list_is_empty(&session->due))
        plan_entry(entry_at(session->due.next));
    for (struct stele_list *at = session->planned.next; at != &session->planned; at = at->next)
        count++;
    if (count > plan->count)
        plan->targets = stele_arena_array(arena, count, sizeof(*plan->targets));
    if (plan->targets == NULL)
        return false;
    plan->count = 0;
    for (struct stele_list *at = session->planned.next; at != &session->planned; at = at->next, plan->count++) {
        struct stele_fetch_target *target = &plan->targets[plan->count];
        if (!take_target(entry_at(at), arena, plan->count > 0 ? target[-1].topic : "", target))
            return false;
    }
    stele_sort(plan->targets, plan->count, sizeof(*plan->targets), by_turn);
    return true;
}

/* Native requests. */

struct stele_fetch_partition stele_fetch_target_partition(const struct stele_fetch_target *target,
                                                          const struct stele_uuid *topic_id)
{
    struct stele_fetch_partition out = {STELE_FETCH_PARTITION_OF_CONSUMER};
    out.topic_id = *topic_id;
    out.partition = target->partition;
    out.fetch_offset = target->position.fetch_offset;
    out.max_bytes = target->position.max_bytes;
    out.current_leader_epoch = target->position.current_leader_epoch;
    out.last_fetched_epoch = target->position.last_fetched_epoch;
    out.doubted_offset = target->position.doubted_offset;
    return out;
}

/* False: no memory. */
static bool plan_native(struct stele_server_call *call, struct stele_fetch_plan *plan)
{
    struct stele_fetch_request *request = &call->request.body.fetch;
    plan->targets = stele_arena_array(&call->arena, request->partition_count, sizeof(*plan->targets));
    if (plan->targets == NULL)
        return false;
    for (; plan->count < request->partition_count; plan->count++) {
        const struct stele_fetch_partition *in = &request->partitions[plan->count];
        plan->targets[plan->count] =
            (struct stele_fetch_target){.topic = "",
                                        .topic_id = in->topic_id,
                                        .partition = in->partition,
                                        .position = {in->fetch_offset, in->doubted_offset, in->max_bytes,
                                                     in->current_leader_epoch, in->last_fetched_epoch}};
    }
    const struct stele_session_request header = {request->session_id, request->session_epoch, true, request->isolation,
                                                 request->rack};
    stele_consumer_session_apply(call, &header, plan);
    if (!plan->is_incremental)
        return true;
    for (size_t i = 0; i < request->forgotten_count; i++)
        stele_consumer_session_forget(plan, &(struct stele_fetch_target){.topic = "",
                                                                         .topic_id = request->forgotten[i].topic_id,
                                                                         .partition = request->forgotten[i].partition});
    struct stele_fetch_partition *partitions = stele_consumer_session_list(plan, &call->arena)
                                                   ? stele_arena_array(&call->arena, plan->count, sizeof(*partitions))
                                                   : NULL;
    if (partitions == NULL)
        return false;
    for (size_t i = 0; i < plan->count; i++)
        partitions[i] = stele_fetch_target_partition(&plan->targets[i], &plan->targets[i].topic_id);
    request->partitions = partitions;
    request->partition_count = plan->count;
    return true;
}

bool stele_consumer_session_plan(struct stele_server_call *call)
{
    const struct stele_fetch_request *request = &call->request.body.fetch;
    if (request->replica_id != STELE_NO_NODE || (request->session_id == 0 && request->session_epoch != EPOCH_OPEN) ||
        stele_is_metadata_fetch(request))
        return true;
    struct stele_fetch_plan *plan = stele_arena_alloc(&call->arena, sizeof(*plan));
    if (plan == NULL || !plan_native(call, plan)) {
        stele_server_call_fail(call, "memory ran out");
        return false;
    }
    if (plan->error_code != 0) {
        /* NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): both protocols use Kafka's codes */
        call->response.body.fetch.err = (enum stele_err)plan->error_code;
        stele_server_call_done(call);
        return false;
    }
    call->fetch_plan = plan;
    return true;
}

/* Reads. */

size_t stele_consumer_session_size(const struct stele_fetch_plan *plan)
{
    const struct consumer_session *session = latest_of(plan);
    return session != NULL ? session->count : 0;
}

struct stele_fetch_watch *stele_consumer_session_watch(const struct stele_fetch_plan *plan,
                                                       const struct stele_fetch_target *target,
                                                       const struct stele_op *op)
{
    struct entry *entry = find(latest_of(plan), target);
    if (entry == NULL)
        return NULL;
    struct stele_shard *owner = stele_shard_of(op->home->node, &op->topic_id, op->number);
    entry->read_id = op->topic_id;
    entry->changes = 0;
    entry->is_current = false;
    /* A name may have passed to another topic, on another shard. */
    const bool fits = entry->watch != NULL && (entry->watch->owner == NULL || entry->watch->owner == owner);
    if (!fits && !renew_watch(entry))
        return NULL;
    entry->watch->owner = owner;
    entry->watch->refs++;
    return entry->watch;
}

static bool is_plain(const struct stele_read_op *read)
{
    return read->op.err == STELE_OK && read->diverging.epoch < 0 && read->read_replica < 0;
}

static bool has_news(const struct entry *entry, const struct stele_read_op *read)
{
    return !is_plain(read) || read->high_watermark != entry->seen.high_watermark ||
           read->last_stable_offset != entry->seen.last_stable_offset ||
           read->log_start_offset != entry->seen.log_start_offset;
}

/* Invariants 1 and 3. True: the entry is idle. */
static bool take_read(const struct stele_fetch_plan *plan, struct entry *entry, const struct stele_fetch_target *target,
                      const struct stele_read_op *read)
{
    entry->seen = (struct seen){.high_watermark = read->op.err == STELE_OK ? read->high_watermark : -1,
                                .last_stable_offset = read->last_stable_offset,
                                .log_start_offset = read->log_start_offset,
                                .visible_bytes = read->seen_bytes,
                                .last_epoch = read->last_epoch,
                                .was_following = read->was_following};
    entry->is_current = latest_of(plan) != NULL && read->watch != NULL && read->watch == entry->watch &&
                        is_plain(read) && (entry->changes == 0 || !STELE_GUARD(300));
    const int64_t offset = target->position.fetch_offset; /* a full request may list a partition twice */
    const bool is_idle = entry->is_current && offset == entry->position.fetch_offset && offset >= bound_of(entry);
    if (is_idle)
        stele_list_remove(&entry->link);
    else
        make_due(entry);
    return is_idle;
}

bool stele_consumer_session_drop(const struct stele_fetch_plan *plan, const struct stele_fetch_target *target,
                                 const struct stele_read_op *read)
{
    struct entry *entry = plan->is_incremental ? find(latest_of(plan), target) : NULL;
    return entry != NULL && !has_news(entry, read) && take_read(plan, entry, target, read);
}

void stele_consumer_session_note(const struct stele_fetch_plan *plan, struct stele_fetch_target *target,
                                 const struct stele_read_op *read, bool has_records)
{
    struct entry *entry = find(session_of(plan), target);
    target->has_news = entry == NULL || !plan->is_incremental || has_records || has_news(entry, read);
    if (entry == NULL)
        return;
    (void)take_read(plan, entry, target, read);
    if (has_records)
        entry->turn = ++entry->session->last_turn;
}

/* Waiting. */

void stele_consumer_session_wait(struct stele_fetch_plan *plan, void (*on_due)(struct stele_fetch_plan *plan))
{
    struct consumer_session *session = latest_of(plan);
    plan->on_due = on_due;
    if (session != NULL)
        session->waiter = on_due != NULL ? plan : NULL;
}

bool stele_consumer_session_has_due(const struct stele_fetch_plan *plan)
{
    const struct consumer_session *session = latest_of(plan);
    return session != NULL && !stele_list_is_empty(&session->due);
}

bool stele_consumer_session_take_due(const struct stele_fetch_plan *plan, struct stele_arena *arena,
                                     struct stele_fetch_due *out_due, struct stele_read_op *out_read)
{
    struct consumer_session *session = latest_of(plan);
    STELE_ASSERT(session != NULL && !stele_list_is_empty(&session->due));
    struct entry *entry = entry_at(session->due.next);
    const unsigned bound =
        session->isolation == STELE_READ_COMMITTED ? STELE_WATCH_LAST_STABLE : STELE_WATCH_HIGH_WATERMARK;
    if (!take_target(entry, arena, "", &out_due->target))
        return false;
    plan_entry(entry);
    out_due->topic_id = entry->read_id;
    out_due->has_grown = (entry->changes & bound) != 0;
    out_read->high_watermark = entry->seen.high_watermark;
    out_read->last_stable_offset = entry->seen.last_stable_offset;
    out_read->seen_bytes = entry->seen.visible_bytes;
    out_read->was_following = entry->seen.was_following;
    return true;
}
