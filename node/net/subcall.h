/* Native requests that a call makes on its own behalf. A Kafka request is served this way, by the native handlers. A
 * subcall is a server call with its own arena and response; it is freed with its parent, and may have subcalls itself.
 * All on the parent's shard. */
#ifndef STELE_NODE_NET_SUBCALL_H
#define STELE_NODE_NET_SUBCALL_H

#include "node/net/server_call.h"

/** Adds a subcall whose request body the caller fills in. Strings that are not nullable must be set, at least to "".
 * NULL: there is no memory. The parent has not ended then; stele_subcalls_run fails it. */
STELE_MUST_CHECK struct stele_server_call *stele_subcall_new(struct stele_server_call *parent, enum stele_api api);
/** Runs the subcalls that have not run, a few at a time and in order, and passes the parent's hurry on to them. Then it
 * calls `then`, which may add and run more. If a subcall fails, the parent fails instead. Either may happen inside this
 * call. It owns the parent's `hurry` meanwhile. */
void stele_subcalls_run(struct stele_server_call *parent, void (*then)(struct stele_server_call *parent));
/** Iterates over the subcalls in the order of their creation. NULL starts and ends the iteration. */
struct stele_server_call *stele_subcall_next(struct stele_server_call *parent, struct stele_server_call *previous);
/** Frees a subcall that has ended, before its parent. */
void stele_subcall_free(struct stele_server_call *subcall);

/* For node/net/session.c. */
void stele_subcall_ended(struct stele_server_call *subcall);
void stele_subcalls_free(struct stele_server_call *parent);

#endif
