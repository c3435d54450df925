/* The inside of a TLS configuration, shared by tls.c (its life and reloading), tls_load.c (building a context),
 * tls_failure.c (explaining failed handshakes) and the connections of tcp_tls.h. */
#ifndef STELE_HOST_TLS_STRUCT_H
#define STELE_HOST_TLS_STRUCT_H

#include "host/tls/tls.h"
#include "host/tls/tls_name.h"

#include <openssl/ssl.h>
#include <pthread.h>

/** What one reading of the files gave. */
struct stele_tls_loaded {
    SSL_CTX *context;
    struct stele_tls_status status;
    int64_t valid_from_s;
    int own_verdict;  /* X509_V_OK, or why its own CAs reject its certificate, dates aside */
    bool lacks_usage; /* its key usages forbid what peers need, whichever CAs they trust */
};

struct stele_tls {
    struct stele_mem *mem;
    struct stele_tls_options options; /* the texts are in `texts` */
    pthread_mutex_t lock;
    struct stele_tls_loaded loaded; /* guarded */

    atomic_bool is_reloading;          /* whoever sets it owns the two stamps */
    uint64_t loaded_stamp, seen_stamp; /* of the files' identities, sizes and times */

    size_t text_bytes;
    char texts[];
};

/** Why a connection failed. */
struct stele_tls_failure {
    enum stele_err err; /* OK: it has not failed. TLS_FAILED: another attempt would fail too. */
    char text[400];
};

/** The names of the settings, for messages. */
struct stele_tls_names {
    const char *certificate, *key, *ca;
};
const struct stele_tls_names *stele_tls__names(const struct stele_tls_options *options);

/** Errors: INVALID_CONFIG, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_tls__load(const struct stele_tls_options *options,
                                                struct stele_tls_loaded *out_loaded, struct stele_error *error);
/** A session with the current certificates. NULL: out of memory. */
STELE_MUST_CHECK SSL *stele_tls__session(struct stele_tls *tls);

int64_t stele_tls__unix_time(const ASN1_TIME *time);

/** Explains why the peer's certificate is being rejected, from inside a verify callback. */
void stele_tls__explain_rejection(const struct stele_tls *tls, const SSL *ssl, X509_STORE_CTX *store,
                                  struct stele_tls_failure *out_failure);
/** Explains a failed call on `ssl` from this thread's error queue, and empties the queue. */
void stele_tls__explain_error(const struct stele_tls *tls, const SSL *ssl, struct stele_tls_failure *out_failure);

#endif
