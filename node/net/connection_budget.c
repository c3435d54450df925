#include "node/net/connection_budget.h"

enum {
    PROBATION_REQUESTS = 8, /* more than a client needs to authenticate and get metadata */
    PROBATION_PARTS = 8,    /* connections on probation keep this part of all, so that a new one has time to work */
    EVICTIONS_MAX = 2       /* for each new connection, so that a use above the budget shrinks */
};

static bool is_on_probation(const struct stele_session *session)
{
    return session->touches <= PROBATION_REQUESTS;
}

void stele_connection_budget_leave(struct stele_session *session)
{
    if (!stele_list_is_empty(&session->use_link) && is_on_probation(session))
        session->shard->connections.probation_count--;
    stele_list_remove(&session->use_link);
}

void stele_connection_budget_touch(struct stele_session *session)
{
    struct stele_shard_connections *connections = &session->shard->connections;
    stele_connection_budget_leave(session);
    if (session->conn == NULL || session->is_of_node)
        return;
    session->touches += is_on_probation(session);
    connections->probation_count += is_on_probation(session);
    stele_list_push(is_on_probation(session) ? &connections->probation : &connections->established, &session->use_link);
}

void stele_connection_budget_make_room(struct stele_shard *shard)
{
    struct stele_shard_connections *connections = &shard->connections;
    for (int evicted = 0;
         evicted < EVICTIONS_MAX && !stele_budget_has_room(shard->env->mem, STELE_BUDGET_CONNECTIONS, 0);) {
        struct stele_list *list = connections->probation_count > shard->session_count / PROBATION_PARTS
                                      ? &connections->probation
                                      : &connections->established;
        if (stele_list_is_empty(list))
            return;
        struct stele_session *session = STELE_CONTAINER_OF(list->next, struct stele_session, use_link);
        char client[STELE_BUDGET_CLIENT_BYTES];
        stele_connection_budget_leave(session);
        if (session->is_of_node) /* its last request was its hello */
            continue;
        stele_budget_note(shard->env, STELE_BUDGET_CONNECTIONS, STELE_BUDGET_EVICTED, 1,
                          stele_session_client(session, client));
        stele_session_close(session, "a new connection replaced it, because memory.budget.connections is used up");
        evicted++;
    }
}
