/* Holds accepted connections to the descriptor budget.
 *
 * A connection starts in a client slot and moves to a peer slot when its hello says that it is a node. With no client
 * slot free, a connection on the peer listener is pending until its hello. A new pending connection replaces the
 * oldest one, so silent clients cannot keep a node out.
 *
 * When the client share shrinks to N, each net closes connections that took their slot while N or more were in use.
 * At most N others are open, and they are the oldest, in whatever order the nets run. */
#include "host/net/tcp_struct.h"

static bool take(struct stele_conn *conn, struct stele_slot_count *count)
{
    int used = count->used;
    while (used < count->max) {
        if (atomic_compare_exchange_weak(&count->used, &used, used + 1)) {
            conn->slots_before = used;
            return true;
        }
    }
    return false;
}

static void report(struct stele_conn *conn)
{
    if (conn->refused != NULL)
        conn->refused(conn->refused_arg, conn->peer, STELE_CONN_NO_DESCRIPTORS);
}

static void evict(struct stele_conn *conn)
{
    report(conn);
    stele_tcp__conn_lost(conn, STELE_CLOSED);
}

void stele_tcp__slot_release(struct stele_conn *conn)
{
    if (conn->slot != NULL)
        conn->slot->used--;
    conn->slot = NULL;
    if (!stele_list_is_empty(&conn->pending_link))
        conn->tcp->pending_count--;
    stele_list_remove(&conn->pending_link);
}

bool stele_tcp__slot_take(struct stele_conn *conn, const struct stele_tcp_accept *accept)
{
    struct stele_tcp *tcp = conn->tcp;
    conn->slots = accept->slots;
    conn->refused = accept->refused;
    conn->refused_arg = accept->arg;
    if (conn->slots == NULL)
        return true;
    if (take(conn, &conn->slots->clients)) {
        conn->slot = &conn->slots->clients;
        return true;
    }
    if (!accept->is_for_peers) {
        report(conn);
        return false;
    }
    while (tcp->pending_count > 0 && tcp->pending_count >= conn->slots->pending_max)
        evict(STELE_CONTAINER_OF(tcp->pending.next, struct stele_conn, pending_link));
    stele_list_push(&tcp->pending, &conn->pending_link);
    tcp->pending_count++;
    return true;
}

bool stele_tcp__admit(struct stele_conn *conn, bool is_peer)
{
    struct stele_conn_slots *slots = conn->slots;
    struct stele_slot_count *slot = NULL;
    if (slots == NULL || conn->is_dead)
        return true;
    if (is_peer && take(conn, &slots->peers))
        slot = &slots->peers;
    else if (conn->slot != NULL)
        return true;
    else if (take(conn, &slots->clients))
        slot = &slots->clients;
    if (slot == NULL) {
        report(conn);
        return false;
    }
    stele_tcp__slot_release(conn);
    conn->slot = slot;
    return true;
}

void stele_tcp_shed(struct stele_tcp *tcp, struct stele_conn_slots *slots)
{
    struct stele_slot_count *clients = &slots->clients;
    /* A closed connection stays in this list until the end of the loop's iteration. */
    for (struct stele_list *at = tcp->conns.prev;
         at != &tcp->conns && (tcp->pending_count > 0 || clients->used > clients->max); at = at->prev) {
        struct stele_conn *conn = STELE_CONTAINER_OF(at, struct stele_conn, link);
        bool is_pending = !stele_list_is_empty(&conn->pending_link);
        bool is_excess = conn->slot == clients && conn->slots_before >= clients->max && clients->used > clients->max;
        if (is_pending ? conn->is_overdue : is_excess && !conn->is_moving)
            evict(conn);
        conn->is_overdue = is_pending;
    }
}
