/* Holds accepted connections to the descriptor budget and to the limits of conn_limits.h.
 *
 * A connection starts in a client slot. If its hello says that it is a node, it moves to a peer slot, where no limit
 * for clients counts it. A connection that gets no client slot is pending until its first request. A client is then
 * refused, and the doctor is served but stays pending. Pending connections are few and short-lived, and new ones
 * replace them, so clients cannot keep a node or the doctor out. An address whose limit is 0 is refused at once.
 *
 * When the client share shrinks to N, each net closes connections that took their slot while N or more were in use.
 * At most N others are open, and they are the oldest, in whatever order the nets run. */
#include "host/net/tcp_struct.h"

#include <string.h>

enum { ADMIN_SHEDS = 30 };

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
        conn->refused(conn->refused_arg, conn->peer, conn->refusal);
}

static void evict(struct stele_conn *conn)
{
    report(conn);
    stele_tcp__conn_lost(conn, STELE_CLOSED);
}

static bool is_pending(const struct stele_conn *conn)
{
    return !stele_list_is_empty(&conn->pending_link);
}

static void end_pending(struct stele_conn *conn)
{
    conn->tcp->pending_count -= is_pending(conn);
    stele_list_remove(&conn->pending_link);
}

static void leave_limits(struct stele_conn *conn)
{
    if (conn->is_counted)
        stele_conn_limits_leave(conn->limits, &conn->ip);
    conn->is_counted = false;
}

void stele_tcp__slot_release(struct stele_conn *conn)
{
    if (conn->slot != NULL)
        conn->slot->used--;
    conn->slot = NULL;
    leave_limits(conn);
    end_pending(conn);
}

static bool take_client_slot(struct stele_conn *conn)
{
    conn->refusal = stele_conn_limits_enter(conn->limits, &conn->ip, conn->may_pass);
    conn->is_counted = conn->refusal == STELE_CONN_TAKEN;
    if (!conn->is_counted || conn->slots == NULL)
        return conn->is_counted;
    conn->refusal = STELE_CONN_NO_DESCRIPTORS; /* also if it loses the slot later */
    if (!take(conn, &conn->slots->clients)) {
        leave_limits(conn);
        return false;
    }
    conn->slot = &conn->slots->clients;
    end_pending(conn);
    return true;
}

static struct stele_conn *pending_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_conn, pending_link);
}

static bool are_alike(const struct stele_conn *a, const struct stele_conn *b)
{
    return a->is_admin == b->is_admin && a->is_for_peers == b->is_for_peers &&
           memcmp(&a->ip, &b->ip, sizeof(a->ip)) == 0;
}

/* The oldest pending connection of the largest set of alike ones. Those on a listener for clients go first. */
static struct stele_conn *choose_victim(struct stele_tcp *tcp)
{
    struct stele_conn *victim = pending_at(tcp->pending.next);
    int most = 0;
    for (struct stele_list *at = tcp->pending.next; at != &tcp->pending; at = at->next) {
        int weight = pending_at(at)->is_for_peers ? 0 : tcp->pending_count;
        for (struct stele_list *later = at; later != &tcp->pending; later = later->next)
            weight += are_alike(pending_at(at), pending_at(later));
        if (weight > most) {
            most = weight;
            victim = pending_at(at);
        }
    }
    return victim;
}

static bool begin_pending(struct stele_conn *conn)
{
    struct stele_tcp *tcp = conn->tcp;
    if (conn->slots == NULL || stele_conn_limits_excludes(conn->limits, &conn->ip))
        return false;
    stele_list_push(&tcp->pending, &conn->pending_link);
    tcp->pending_count++;
    while (tcp->pending_count > conn->slots->pending_max) {
        struct stele_conn *victim = choose_victim(tcp);
        if (victim == conn)
            return false;
        evict(victim);
    }
    return true;
}

bool stele_tcp__slot_take(struct stele_conn *conn, const struct stele_tcp_accept *accept)
{
    conn->slots = accept->slots;
    conn->refused = accept->refused;
    conn->refused_arg = accept->arg;
    conn->may_pass = accept->may_pass;
    conn->is_for_peers = accept->is_for_peers;
    if (take_client_slot(conn) || begin_pending(conn))
        return true;
    report(conn);
    return false;
}

enum stele_conn_admission stele_tcp__admit(struct stele_conn *conn, enum stele_conn_role role)
{
    struct stele_conn_slots *slots = conn->slots;
    if (slots == NULL || conn->is_dead)
        return STELE_CONN_ADMITTED;
    if (role == STELE_CONN_OF_PEER && take(conn, &slots->peers)) {
        stele_tcp__slot_release(conn);
        conn->slot = &slots->peers;
    }
    if (conn->slot != NULL || take_client_slot(conn))
        return STELE_CONN_ADMITTED;
    conn->is_admin = role == STELE_CONN_OF_ADMIN;
    if (conn->is_admin)
        return STELE_CONN_ADMITTED;
    report(conn);
    conn->refused = NULL; /* it may be evicted before its owner has closed it */
    return conn->refusal == STELE_CONN_NO_DESCRIPTORS ? STELE_CONN_LACKS_DESCRIPTOR : STELE_CONN_EXCEEDS_LIMIT;
}

void stele_tcp_shed(struct stele_tcp *tcp, struct stele_conn_slots *slots)
{
    struct stele_slot_count *clients = &slots->clients;
    /* A closed connection stays in this list until the end of the loop's iteration. */
    for (struct stele_list *at = tcp->conns.prev;
         at != &tcp->conns && (tcp->pending_count > 0 || clients->used > clients->max); at = at->prev) {
        struct stele_conn *conn = STELE_CONTAINER_OF(at, struct stele_conn, link);
        bool is_excess = conn->slot == clients && conn->slots_before >= clients->max && clients->used > clients->max;
        if (is_pending(conn) ? conn->sheds++ >= (conn->is_admin ? ADMIN_SHEDS : 1) : is_excess && !conn->is_moving)
            evict(conn);
    }
}
