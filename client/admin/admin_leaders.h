/* Confirms that nodes still lead their partitions. A deposed leader serves old state, and any other node's metadata may
 * be as old as its own. Its successor usually comes from its ISR or ELR, so every member must agree that it still
 * leads. Another replica can succeed it after an ISR change that it has missed, or after a comparison of the logs. Such
 * a replica must agree if it responds, so that a stopped node does not prevent every confirmation. */
#ifndef STELE_CLIENT_ADMIN_LEADERS_H
#define STELE_CLIENT_ADMIN_LEADERS_H

#include "client/admin/admin_internal.h"

struct stele_claimed_leaders {
    const char *topic;
    int32_t first, count;    /* consecutive partitions */
    const int32_t *node_ids; /* one for each of them */
};

/** Sends one DescribeTopic request to each node with a replica of these partitions. Polls, for up to 3 seconds a node.
 * Errors: NOT_LEADER_OR_FOLLOWER (a node disagrees, or a member of an ISR or ELR is unknown),
 * TOPIC_AUTHORIZATION_FAILED, NO_MEMORY, and those of a member that does not respond. */
STELE_MUST_CHECK enum stele_err stele_client__confirm_leaders(struct stele_client *client,
                                                              const struct stele_claimed_leaders *claimed);

#endif
