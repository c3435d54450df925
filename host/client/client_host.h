/* What Stele's own programs may do with a client of the real host, beyond client/stele.h. */
#ifndef STELE_HOST_CLIENT_HOST_H
#define STELE_HOST_CLIENT_HOST_H

#include "client/stele.h"
#include "host/tls/tls.h"

/** The TLS configuration of its connections, borrowed. NULL: they are plaintext. */
struct stele_tls *stele_client_tls(const struct stele_client *client);
/** As stele_client_new. Unless `tls` is NULL, the client uses it instead of its ssl.* properties. It must outlive the
 * client. */
struct stele_client *stele_client_new_with_tls(const char *bootstrap, const struct stele_setting *settings,
                                               struct stele_tls *tls, struct stele_result *result);

#endif
