/* TLS from a client's properties, which have librdkafka's names. */
#ifndef STELE_HOST_TLS_CLIENT_H
#define STELE_HOST_TLS_CLIENT_H

#include "base/settings.h"
#include "host/tls/tls.h"

/** `settings` is of client/core/client_settings.c. *out_tls is NULL if security.protocol has no TLS. Errors:
 * INVALID_CONFIG, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_tls_for_client(struct stele_mem *mem, const struct stele_settings *settings,
                                                     struct stele_tls **out_tls, struct stele_error *error);

#endif
