/* OAuth tokens for a client's logins. A token callback may be slow, so it never runs inside a turn: the link waits, and
 * the callback runs afterwards, unlocked. */
#ifndef STELE_CLIENT_CLIENT_TOKEN_H
#define STELE_CLIENT_CLIENT_TOKEN_H

#include "client/core/client_internal.h"

/** `get_token` of the client's links. */
enum stele_err stele_client__token_for_link(struct stele_link_client *links, char *out_token,
                                            struct stele_error *error);
/** Whether a link waits for the callback, and this thread may run it now. */
bool stele_client__may_fetch_token(const struct stele_client *client);
/** Runs the callback if so, and returns true. Releases the lock. The links take the result in their next tick. */
bool stele_client__fetch_token(struct stele_client *client);
/** After a tick: wipes that result if a link has taken it, or if it is old at `now_ms`. INT64_MAX wipes any. */
void stele_client__expire_token(struct stele_client *client, int64_t now_ms);

#endif
