#include "node/quorum/formation.h"

#include <string.h>

/* The voters record wins, then the list that formed the cluster, then the node's registration (0.3 could add a voter
 * without an address). Records count from their append on: after a restart, nothing behind the snapshot is applied to
 * the image until the voters have reached each other. */
bool stele_formation_peer_address(const struct stele_formation *formation, int32_t node_id,
                                  char out_address[STELE_ADDRESS_BYTES])
{
    const struct stele_image *image = &formation->mlog->image;
    const struct stele_peer_list *list = &formation->file.peers;
    const char *name = stele_listeners_peer(&formation->shard->node->listeners)->name;
    if (stele_metadata_tail_address(&formation->mlog->tail, node_id, "", out_address))
        return true;
    for (size_t i = 0; i < image->voter_count; i++) {
        if (image->voters[i].key.node_id == node_id && image->voters[i].host[0] != 0) {
            stele_address_join(image->voters[i].host, image->voters[i].port, out_address);
            return true;
        }
    }
    if (node_id >= 1 && node_id <= list->count) {
        memcpy(out_address, list->addresses[node_id - 1], STELE_ADDRESS_BYTES);
        return true;
    }
    if (stele_metadata_tail_address(&formation->mlog->tail, node_id, name, out_address))
        return true;
    const struct stele_image_member *member = stele_image_member_of(image, node_id);
    for (size_t i = 0; member != NULL && i < member->listener_count; i++) {
        if (strcmp(member->listeners[i].name, name) != 0)
            continue;
        stele_address_join(member->listeners[i].host, member->listeners[i].port, out_address);
        return true;
    }
    return false;
}
