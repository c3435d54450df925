/* What Stele's own programs may do with a client of the real host, beyond client/stele.h. */
#ifndef STELE_HOST_CLIENT_HOST_H
#define STELE_HOST_CLIENT_HOST_H

#include "client/stele.h"
#include "host/tls.h"

/** The TLS configuration of its connections, borrowed. NULL: they are plaintext. */
struct stele_tls *stele_client_tls(const struct stele_client *client);
/** Makes a client that has not connected yet use `tls`, which must outlive it, whatever its properties say. */
void stele_client_use_tls(struct stele_client *client, struct stele_tls *tls);

#endif
