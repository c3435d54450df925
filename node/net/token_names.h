/* The names that a listener's tokens cannot have, because they belong to another origin: a node, the connections
 * without a login, or another issuer. It reads only what is constant, so any shard may call it. */
#ifndef STELE_NODE_NET_TOKEN_NAMES_H
#define STELE_NODE_NET_TOKEN_NAMES_H

#include "node/core/context.h"

/** Why a valid token is refused for its user or a group, as a constant sentence. NULL: it is not. */
const char *stele_token_names_refusal(const struct stele_node_context *node,
                                      const struct stele_listener_login *listener,
                                      const struct stele_token_verdict *verdict);

/** The number of listeners that have the prefix of a listener with another issuer. */
int stele_token_names_shared(const struct stele_node_context *node);
/** The number of super users that a token can name on a listener without a prefix. */
int stele_token_names_super_users(const struct stele_node_context *node);

#endif
