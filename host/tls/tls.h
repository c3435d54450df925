/* One TLS configuration: a certificate, its key and the trusted CAs, loaded from PEM or PKCS12 files and replaceable
 * while in use. The nets of host/net/tcp.h use it for the connections that they accept or open. Any thread may use it.
 */
#ifndef STELE_HOST_TLS_H
#define STELE_HOST_TLS_H

#include "base/address.h"
#include "base/err.h"
#include "base/mem.h"

enum stele_tls_client_auth { STELE_TLS_AUTH_NONE, STELE_TLS_AUTH_REQUESTED, STELE_TLS_AUTH_REQUIRED };

struct stele_tls_file {
    const char *path;
    const char *password; /* of a PKCS12 store */
    bool is_store;        /* its configured type is not PEM, so a PEM file is refused */
};

/** No text is NULL; "" means unset. */
struct stele_tls_options {
    struct stele_tls_file certificate; /* the certificate and its issuers */
    const char *key;                   /* a file; "": the key is in the certificate's file */
    const char *key_password;          /* for an encrypted key */
    struct stele_tls_file ca;          /* may be a hashed directory; no path: the system's CAs, if it `connects` */
    const char *protocols;             /* "TLSv1.2", "TLSv1.3" or both */
    const char *cipher_suites;         /* IANA or OpenSSL names, separated by commas or colons */
    char host[STELE_HOST_BYTES];       /* that a node advertises on this port */
    enum stele_tls_client_auth client_auth;
    int64_t handshake_timeout_ms; /* for accepted connections */
    bool connects;                /* it is used for outgoing connections */
    bool skips_host_check;
    /* Messages name a node's settings, and the owner calls stele_tls_reload. Otherwise they name a client's, and each
     * new connection looks for changed files. */
    bool is_node;
};

/** The certificate in use. */
struct stele_tls_status {
    char subject[200];
    int64_t expiry_s; /* Unix time at which it or one of its issuers expires; 0: there is no certificate */
};

enum stele_tls_reload { STELE_TLS_UNCHANGED, STELE_TLS_RELOADED, STELE_TLS_RELOAD_FAILED };

struct stele_tls;

/** Copies the options and loads the files. An expired certificate is accepted here. Errors: INVALID_CONFIG, NO_MEMORY;
 * `error` names the file and the way out. */
STELE_MUST_CHECK enum stele_err stele_tls_new(struct stele_mem *mem, const struct stele_tls_options *options,
                                              struct stele_tls **out_tls, struct stele_error *error);
/** After the nets that use it. NULL is fine. */
void stele_tls_free(struct stele_tls *tls);
struct stele_tls_status stele_tls_status(struct stele_tls *tls);
/** Whether peers that check host names would reject a node's certificate; `out_warning` then says why. Not while
 * another thread may reload it. */
bool stele_tls_name_warning(const struct stele_tls *tls, struct stele_error *out_warning);
bool stele_tls_has_truststore(const struct stele_tls *tls);

/* Two of the checks of a reload, for the files that are loaded. Not while another thread may reload them.
 * Errors: INVALID_CONFIG. */
/** Whether the certificate and its issuers are valid now. */
STELE_MUST_CHECK enum stele_err stele_tls_check_dates(const struct stele_tls *tls, struct stele_error *error);
/** Whether a node that `connects` would accept its own certificate from a peer, with its key usages. */
STELE_MUST_CHECK enum stele_err stele_tls_check_trust(const struct stele_tls *tls, struct stele_error *error);

/** Loads the files again if they have changed; open connections keep their certificates. A node waits until two calls
 * in a row see the same files, so that a certificate and its key can be replaced one after the other.
 *
 * The previous files stay in use, and `error` says why, if the new ones cannot be loaded, if the new certificate is not
 * valid now or stops covering `host`, or if a node that `connects` would stop trusting its own certificate. Every
 * further call then tries again. May block on the file system. */
enum stele_tls_reload stele_tls_reload(struct stele_tls *tls, struct stele_error *error);

/** Counts all memory of OpenSSL in `mem`, which must live until the process has exited. Call it before any other use of
 * OpenSSL; a library must not call it. */
void stele_tls_count_memory(struct stele_mem *mem);

enum { STELE_TLS_TIME_BYTES = 32 };
/** "2026-01-31 12:00:00 UTC" */
void stele_tls_format_time(int64_t unix_s, char out_text[STELE_TLS_TIME_BYTES]);

#endif
