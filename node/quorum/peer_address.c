#include "node/quorum/peer_address.h"

#include "base/guard.h"
#include "node/quorum/formation.h"

#include <stdio.h>
#include <string.h>

/* What the metadata log records. */

static bool registered_address(const struct stele_metadata_log *mlog, int32_t node_id, const char *name,
                               char out_address[STELE_ADDRESS_BYTES])
{
    if (stele_metadata_tail_address(&mlog->tail, node_id, name, out_address))
        return true;
    const struct stele_image_member *member = stele_image_member_of(&mlog->image, node_id);
    for (size_t i = 0; member != NULL && i < member->listener_count; i++) {
        if (strcmp(member->listeners[i].name, name) != 0)
            continue;
        stele_address_join(member->listeners[i].host, member->listeners[i].port, out_address);
        return true;
    }
    return false;
}

static bool voter_address(const struct stele_metadata_log *mlog, int32_t node_id, char out_address[STELE_ADDRESS_BYTES])
{
    const struct stele_image *image = &mlog->image;
    if (stele_metadata_tail_address(&mlog->tail, node_id, "", out_address))
        return true;
    for (size_t i = 0; i < image->voter_count; i++) {
        if (image->voters[i].key.node_id == node_id && image->voters[i].host[0] != 0) {
            stele_address_join(image->voters[i].host, image->voters[i].port, out_address);
            return true;
        }
    }
    return false;
}

static bool listed_address(const struct stele_peer_list *list, int32_t node_id, char out_address[STELE_ADDRESS_BYTES])
{
    const int index = stele_peer_list_find(list, node_id);
    if (index < 0)
        return false;
    memcpy(out_address, list->addresses[index], STELE_ADDRESS_BYTES);
    return true;
}

/* Records count from their append on: after a restart, nothing behind the snapshot is applied to the image until the
 * voters have reached each other. */
bool stele_formation_peer_address(const struct stele_formation *formation, int32_t node_id,
                                  char out_address[STELE_ADDRESS_BYTES])
{
    const char *name = stele_listeners_peer(&formation->mlog->shard->node->listeners)->name;
    return registered_address(formation->mlog, node_id, name, out_address) ||
           voter_address(formation->mlog, node_id, out_address) ||
           listed_address(&formation->file.peers, node_id, out_address);
}

/* Where to connect. */

/* NULL: no connection is open. */
static const char *connected_address(const struct stele_peer *peer)
{
    return peer->fetch.is_ready ? peer->fetch.address : peer->control.is_ready ? peer->control.address : NULL;
}

static bool is_learned(const struct stele_peer *peer)
{
    return strcmp(peer->address, peer->recorded) != 0;
}

/* While a cluster moves to another peer listener, hints can name the other one, whose protocol may differ. */
static bool is_of_extra_listener(const struct stele_peer *peer, const char *address)
{
    const struct stele_listeners *own = &peer->peers->shard->node->listeners;
    char registered[STELE_ADDRESS_BYTES];
    for (int i = 0; i < own->count && peer->recorded[0] != 0; i++) {
        if (own->items[i].accepts_peers && !own->items[i].is_peer &&
            registered_address(peer->peers->mlog, peer->node_id, own->items[i].name, registered) &&
            strcmp(registered, address) == 0)
            return true;
    }
    return false;
}

static void move_to(struct stele_peer *peer, const char *address, bool is_news)
{
    if (strcmp(peer->address, address) == 0)
        return;
    if (is_news && peer->address[0] != 0)
        stele_trace(peer->peers->shard->env, STELE_TRACE_PEER_MOVED, address, peer->address, peer->node_id, 0, 0);
    (void)snprintf(peer->address, sizeof(peer->address), "%s", address);
    peer->is_unreachable = false;
}

void stele_peer_set_recorded(struct stele_peer *peer, const char *address)
{
    if (strcmp(peer->recorded, address) == 0)
        return;
    /* A log that is catching up can name an address that is older than the learned one. */
    bool is_current = stele_metadata_log_is_current(peer->peers->mlog);
    if (is_current || !is_learned(peer))
        move_to(peer, address, is_current);
    (void)snprintf(peer->recorded, sizeof(peer->recorded), "%s", address);
    peer->has_reached_recorded = false;
}

void stele_peer_learn(struct stele_peer *peer, const char *address, bool is_leader)
{
    bool is_lost = connected_address(peer) == NULL && (peer->is_unreachable || is_leader);
    if (is_lost || !STELE_GUARD(100))
        move_to(peer, is_of_extra_listener(peer, address) ? peer->recorded : address, !is_leader);
}

static void try_listed_address(struct stele_peer *peer)
{
    char listed[STELE_ADDRESS_BYTES];
    if (listed_address(peer->peers->founders, peer->node_id, listed) && !is_of_extra_listener(peer, listed))
        memcpy(peer->address, listed, sizeof(peer->address));
}

void stele_peer_connect_ended(struct stele_peer *peer, const struct stele_link *link, enum stele_err err)
{
    if (strcmp(link->address, peer->address) != 0)
        return;
    const char *connected = connected_address(peer);
    peer->is_unreachable = connected == NULL;
    peer->has_reached_recorded |= err == STELE_OK && !is_learned(peer);
    if (err == STELE_OK || peer->recorded[0] == 0)
        return;
    if (connected != NULL)
        memcpy(peer->address, connected, sizeof(peer->address));
    else if (is_learned(peer))
        memcpy(peer->address, peer->recorded, sizeof(peer->address));
    else if (!peer->has_reached_recorded) /* it may advertise a name that only clients can resolve */
        try_listed_address(peer);
}

void stele_peers_own_address(const struct stele_peers *peers, char out_address[STELE_ADDRESS_BYTES])
{
    const struct stele_listener *listener = stele_listeners_peer(&peers->shard->node->listeners);
    stele_address_join(listener->told_host, listener->told_port, out_address);
}

bool stele_peers_best_address(struct stele_peers *peers, int32_t node_id, char out_address[STELE_ADDRESS_BYTES])
{
    if (peers->shard == NULL)
        return false;
    const struct stele_peer *peer = stele_peers_find(peers, node_id);
    if (node_id == peers->shard->node->node_id)
        stele_peers_own_address(peers, out_address);
    else if (peer != NULL && connected_address(peer) != NULL)
        memcpy(out_address, connected_address(peer), STELE_ADDRESS_BYTES);
    else
        return peers->mlog->address_of(peers->mlog, node_id, out_address);
    return true;
}
