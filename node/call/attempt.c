#include "node/call/attempt.h"

#include "node/core/context.h"

struct connection {
    struct stele_pending pending;
    struct stele_list all; /* in the shard's `peers.shared` */
    struct stele_link link;
    struct stele_shard *shard;
    int32_t target_id; /* the link's node, or the node to which that one relays */
    struct stele_list attempts;
    int64_t silent_since_ms; /* INT64_MAX: no response is owed */
};

struct stele_attempt {
    struct stele_call call;
    struct stele_list link;
    struct connection *connection;
    stele_attempt_done *done; /* NULL: it is abandoned */
    void *arg;
};

static void note_response(struct connection *connection)
{
    connection->silent_since_ms =
        stele_list_is_empty(&connection->attempts) ? INT64_MAX : stele_env_mono_ms(connection->shard->env);
}

static void link_changed(struct stele_link *link, enum stele_err err)
{
    if (err == STELE_OK)
        note_response(STELE_CONTAINER_OF(link, struct connection, link));
}

static void ended(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_attempt *attempt = STELE_CONTAINER_OF(call, struct stele_attempt, call);
    struct stele_mem *mem = attempt->connection->shard->env->mem;
    stele_list_remove(&attempt->link);
    if (err == STELE_OK)
        note_response(attempt->connection);
    if (attempt->done != NULL)
        attempt->done(attempt->arg, attempt, err, answer);
    stele_mem_free(mem, attempt);
}

static void stop(struct stele_pending *pending)
{
    struct connection *connection = STELE_CONTAINER_OF(pending, struct connection, pending);
    while (!stele_list_is_empty(&connection->attempts)) {
        struct stele_attempt *attempt = STELE_CONTAINER_OF(connection->attempts.prev, struct stele_attempt, link);
        stele_list_remove(&attempt->link);
        stele_link_cancel(&connection->link, &attempt->call);
        ended(&attempt->call, STELE_CANCELLED, NULL);
    }
    stele_link_close(&connection->link);
}

/* The calls that wait for its attempts may be dropped before or after it. */
static void drop(struct stele_pending *pending)
{
    struct connection *connection = STELE_CONTAINER_OF(pending, struct connection, pending);
    stele_link_abandon(&connection->link);
    while (!stele_list_is_empty(&connection->attempts)) {
        struct stele_attempt *attempt = STELE_CONTAINER_OF(connection->attempts.next, struct stele_attempt, link);
        struct stele_routed_call *call = attempt->arg;
        if (attempt->done != NULL)
            *(attempt == call->direct ? &call->direct : &call->relayed) = NULL;
        stele_list_remove(&attempt->link);
        stele_mem_free(connection->shard->env->mem, attempt);
    }
    stele_list_remove(&connection->all);
    stele_mem_free(connection->shard->env->mem, connection);
}

/* NULL: no memory. */
static struct connection *connection_for(const struct stele_routed_call *call, int32_t via_id)
{
    struct stele_shard *shard = call->shard;
    const struct stele_link_group *group = stele_peer_lane(shard, call->lane);
    struct connection *connection;
    for (struct stele_list *at = shard->peers.shared.next; at != &shard->peers.shared; at = at->next) {
        connection = STELE_CONTAINER_OF(at, struct connection, all);
        if (connection->link.group == group && connection->link.node_id == via_id &&
            connection->target_id == call->node_id)
            return connection;
    }
    connection = stele_mem_alloc(shard->env->mem, STELE_MEM_COORDINATOR, sizeof(*connection));
    if (connection == NULL)
        return NULL;
    *connection = (struct connection){.pending = {.stop = stop, .drop = drop},
                                      .shard = shard,
                                      .target_id = call->node_id,
                                      .silent_since_ms = INT64_MAX};
    stele_list_init(&connection->attempts);
    stele_peer_link_init(&connection->link, shard, call->lane, via_id);
    connection->link.changed = link_changed;
    stele_list_push(&shard->peers.shared, &connection->all);
    stele_pending_add(shard, &connection->pending);
    return connection;
}

enum stele_err stele_attempt_begin(struct stele_routed_call *call, int32_t via_id, stele_attempt_done *done,
                                   struct stele_attempt **out_attempt)
{
    struct stele_env *env = call->shard->env;
    struct connection *connection = connection_for(call, via_id);
    struct stele_attempt *attempt =
        connection != NULL ? stele_mem_alloc(env->mem, connection->link.group->tag, sizeof(*attempt)) : NULL;
    if (attempt == NULL)
        return STELE_NO_MEMORY;
    *attempt = (struct stele_attempt){.call.done = ended, .connection = connection, .done = done, .arg = call};
    stele_peer_link_check(&connection->link);
    call->request.header.is_relayed = via_id != call->node_id;
    call->request.header.relay_node_id = call->node_id;
    const enum stele_err err = stele_link_call(&connection->link, &attempt->call, &call->request, call->records);
    call->request.header.is_relayed = false;
    if (err != STELE_OK) {
        stele_mem_free(env->mem, attempt);
        return err;
    }
    if (call->deadline_ms > attempt->call.deadline_ms)
        stele_link_set_deadline(&connection->link, &attempt->call, call->deadline_ms);
    stele_list_push(&connection->attempts, &attempt->link);
    if (connection->silent_since_ms == INT64_MAX)
        connection->silent_since_ms = stele_env_mono_ms(env);
    *out_attempt = attempt;
    return STELE_OK;
}

/* One that was sent stays on its link, because cancelling it would close the connection. */
void stele_attempt_abandon(struct stele_attempt *attempt)
{
    if (attempt == NULL)
        return;
    attempt->done = NULL;
    if (attempt->call.is_sent || attempt->call.frame == NULL)
        return;
    stele_link_cancel(&attempt->connection->link, &attempt->call);
    ended(&attempt->call, STELE_CANCELLED, NULL);
}

void stele_attempt_check(struct stele_attempt *attempt)
{
    if (attempt != NULL)
        stele_peer_link_check(&attempt->connection->link);
}

int64_t stele_attempt_silence_ms(const struct stele_attempt *attempt)
{
    const struct connection *connection = attempt->connection;
    return stele_max_i64(stele_env_mono_ms(connection->shard->env) - connection->silent_since_ms, 0);
}
