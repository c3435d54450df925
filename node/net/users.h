/* Finds the verifier that a SASL user is checked against. All on the connection's shard. */
#ifndef STELE_NODE_NET_USERS_H
#define STELE_NODE_NET_USERS_H

#include "node/core/login_config.h"
#include "node/core/shard.h"
#include "node/net/identity.h"
#include "proto/sasl.h"

enum stele_user_origin { STELE_USER_UNKNOWN, STELE_USER_OF_FILE, STELE_USER_OF_METADATA, STELE_USER_OF_LISTENER };

/** The credentials file comes before the metadata. PLAIN gets a SCRAM verifier, SHA-512 if there is one. An unknown
 * user gets a decoy that no password matches. Its salt is the same at every try and on every node, as a real one is.
 * False: the crypto library failed. */
STELE_MUST_CHECK bool stele_user_find(struct stele_shard *shard, const char *name, enum stele_sasl_mechanism mechanism,
                                      struct stele_verifier *out_verifier, enum stele_user_origin *out_origin);
/** The same for PLAIN on a listener. If that has users of a JAAS line, it knows only those, as in Kafka, and the
 * credentials file if nodes connect to it. */
STELE_MUST_CHECK bool stele_user_find_plain(struct stele_shard *shard, const struct stele_listener_login *listener,
                                            bool accepts_peers, const char *name, struct stele_verifier *out_verifier,
                                            enum stele_user_origin *out_origin);

/** Ties the identity to a verifier from the metadata. */
void stele_user_bind(struct stele_identity *identity, const struct stele_verifier *verifier);
/** False: the verifier that the identity is tied to has been deleted or replaced. It looks the user up only after the
 * metadata has changed. */
bool stele_user_is_current(struct stele_shard *shard, struct stele_identity *identity);

#endif
