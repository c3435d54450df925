/* The thread that sends the group heartbeats of one libstele client, on a loop and sockets of its own. */
#ifndef STELE_HOST_CLIENT_THREAD_H
#define STELE_HOST_CLIENT_THREAD_H

#include "client/core/client_internal.h"
#include "host/tls/tls.h"

/** stele_client_driver's start_thread, for a driver whose env is that of a loop. False: out of memory, descriptors or
 * threads. The driver's loop must not run after the thread is freed. */
bool stele_client_thread_start(struct stele_client_driver *driver, struct stele_tls *tls,
                               struct stele_client_part *part, struct stele_client_thread **out_thread);

#endif
