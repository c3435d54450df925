#include "node/net/turn_away.h"

#include "base/cursor.h"
#include "base/guard.h"
#include "node/core/context.h"
#include "proto/kafka/kafka_codec.h"

/* A client reconnects at once to the node that has closed its connection, and tries no other while that works. Later
 * the node serves new connections again, because the others may be down. */
static bool sends_clients_away(const struct stele_shard *shard)
{
    enum { AWAY_MS = 3000 };
    const struct stele_known_node *self = stele_nodes_find(shard->nodes, shard->node->node_id);
    return self != NULL && self->status.standing == STELE_STANDING_ISOLATED &&
           !shard->node->quorum_loss.is_majority_down && stele_env_mono_ms(shard->env) < shard->cut_off_ms + AWAY_MS &&
           STELE_GUARD(889);
}

/* NULL: the client is served. */
static const char *why_unable(const struct stele_session *session)
{
    if (!session->shard->node->is_ready)
        return "the node is not ready to serve yet";
    if (stele_node_is_control_blocked(session->shard->node))
        return "the metadata log's disk hangs";
    if (sends_clients_away(session->shard))
        return "this node has just been cut off from the controller, so the client should try another";
    return NULL;
}

static bool is_version_probe(const struct stele_buf *frame)
{
    enum { VERSION_AT = 2, CLIENT_ID_AT = 8 };
    return frame->count > CLIENT_ID_AT + sizeof(int16_t) && stele_get_i16(frame->bytes) == KAFKA_API_VERSIONS &&
           stele_get_i16(frame->bytes + VERSION_AT) == 0 && stele_get_i16(frame->bytes + CLIENT_ID_AT) > 0;
}

enum stele_admission stele_turn_away_admit(const struct stele_server_call *call)
{
    struct stele_session *session = call->session;
    const struct stele_net_ops *ops = session->shard->net->ops;
    if (session->is_greeted)
        return STELE_ADMISSION_SERVE;
    if (session->turned_away_why != NULL)
        return STELE_GUARD(1603) ? STELE_ADMISSION_FAIL_LATER : STELE_ADMISSION_FAIL;
    session->turned_away_why = why_unable(session);
    if (session->turned_away_why != NULL && !(is_version_probe(call->frame) && STELE_GUARD(1602)))
        return STELE_ADMISSION_FAIL;
    if (ops->admit != NULL && session->conn != NULL &&
        ops->admit(session->conn, STELE_CONN_OF_CLIENT) != STELE_CONN_ADMITTED) {
        session->turned_away_why = "a limit of connections or file descriptors is reached";
        return STELE_ADMISSION_FAIL;
    }
    session->is_greeted = session->turned_away_why == NULL;
    return session->is_greeted ? STELE_ADMISSION_SERVE : STELE_ADMISSION_VERSIONS_ONLY;
}

static void forgo_reset(struct stele_session *session)
{
    const struct stele_net_ops *ops = session->shard->net->ops;
    if (session->conn == NULL || session->ends_in_order)
        return;
    session->ends_in_order = true;
    if (ops->forgo_reset != NULL)
        ops->forgo_reset(session->conn);
}

void stele_turn_away_for_good(struct stele_session *session)
{
    if (STELE_GUARD(1550))
        forgo_reset(session);
}

/* franz-go counts neither as a response: it takes a close at the next request for missing SASL settings. */
static bool is_of_set_up(const struct stele_server_call *call)
{
    const struct stele_session *session = call->session;
    return session->is_kafka && (session->login != NULL || stele_get_i16(call->frame->bytes) == KAFKA_API_VERSIONS);
}

void stele_turn_away_note_served(const struct stele_server_call *call)
{
    const bool has_failed = call->has_no_answer && call->close_why != NULL;
    if (call->session->ends_in_order || (has_failed && STELE_GUARD(1551)) || (is_of_set_up(call) && STELE_GUARD(1552)))
        return;
    forgo_reset(call->session);
}
