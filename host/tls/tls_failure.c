/* Turns OpenSSL's errors into a cause and a way out. */
#include "host/tls/tls_struct.h"

#include "base/utf8.h"

#include <arpa/inet.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAME_BYTES = 100, HOSTS_BYTES = 120 };

/* The text can contain what the peer chose. */
STELE_PRINTF(2, 3) static void say(struct stele_tls_failure *failure, const char *format, ...)
{
    char text[sizeof(failure->text)];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    stele_utf8_printable(text, failure->text, sizeof(failure->text));
}

static void list_hosts(const X509 *certificate, char out_text[HOSTS_BYTES])
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    (void)snprintf(out_text, HOSTS_BYTES, "no subjectAltName");
    for (int i = 0, at = 0; i < sk_GENERAL_NAME_num(names) && at < HOSTS_BYTES; i++) {
        int type = 0;
        const ASN1_STRING *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        if (type != GEN_DNS && type != GEN_IPADD)
            continue;
        char host[NAME_BYTES] = "?";
        const int bytes = ASN1_STRING_length(value);
        if (type == GEN_DNS)
            (void)snprintf(host, sizeof(host), "%.*s", bytes, (const char *)ASN1_STRING_get0_data(value));
        else if (bytes == 4 || bytes == 16)
            (void)inet_ntop(bytes == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(value), host, sizeof(host));
        at += snprintf(out_text + at, (size_t)(HOSTS_BYTES - at), "%s%s", at > 0 ? ", " : "", host);
    }
    GENERAL_NAMES_free(names);
}

/* NULL: no problem is known. A pipe is not read a second time. */
static const char *ca_path_problem(const char *path, bool is_directory)
{
    struct stat status;
    if (stat(path, &status) != 0 || access(path, R_OK) != 0)
        return strerror(errno);
    if (S_ISDIR(status.st_mode) != is_directory)
        return strerror(is_directory ? ENOTDIR : EISDIR);
    if (!S_ISREG(status.st_mode))
        return NULL;
    (void)ERR_set_mark();
    X509_STORE *store = X509_STORE_new();
    const bool is_invalid = store != NULL && X509_STORE_load_file(store, path) != 1;
    X509_STORE_free(store);
    (void)ERR_pop_to_mark();
    return is_invalid ? "it is empty or not valid PEM" : NULL;
}

/* OpenSSL silently skips a path of these variables that it cannot read, and other CAs may suffice. So the path is
 * reported only once a certificate is rejected. False: they are not the cause. */
static bool explain_ca_variables(const struct stele_tls *tls, const char *issuer, struct stele_tls_failure *failure)
{
    const char *file = getenv("SSL_CERT_FILE");
    const bool is_directory = file == NULL || file[0] == 0;
    const char *variable = is_directory ? "SSL_CERT_DIR" : "SSL_CERT_FILE", *path = getenv(variable);
    if (tls->options.ca.path[0] != 0 || path == NULL || path[0] == 0 || (is_directory && strchr(path, ':') != NULL))
        return false;
    const char *problem = ca_path_problem(path, is_directory);
    if (problem != NULL)
        say(failure, "cannot read the CA certificates in %s=%.200s: %s; correct it, or put the server's CA (%s) in %s",
            variable, path, problem, issuer, stele_tls__names(&tls->options)->ca);
    return problem != NULL;
}

void stele_tls__explain_rejection(const struct stele_tls *tls, const SSL *ssl, X509_STORE_CTX *store,
                                  struct stele_tls_failure *out_failure)
{
    const X509 *certificate = X509_STORE_CTX_get_current_cert(store);
    const char *whose = SSL_is_server(ssl) ? "the client's" : "the server's";
    const char *kind = X509_STORE_CTX_get_error_depth(store) > 0 ? "CA certificate" : "certificate";
    const int why = X509_STORE_CTX_get_error(store);
    char subject[NAME_BYTES], detail[HOSTS_BYTES];
    *out_failure = (struct stele_tls_failure){.err = why == X509_V_ERR_OUT_OF_MEM ? STELE_NO_MEMORY : STELE_TLS_FAILED};
    if (certificate == NULL)
        certificate = X509_STORE_CTX_get0_cert(store);
    (void)stele_tls_name_text(X509_get_subject_name(certificate), subject, sizeof(subject));
    switch (why) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        stele_tls_format_time(stele_tls__unix_time(X509_get0_notAfter(certificate)), detail);
        say(out_failure, "%s %s (%s) expired at %s; renew it", whose, kind, subject, detail);
        break;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        stele_tls_format_time(stele_tls__unix_time(X509_get0_notBefore(certificate)), detail);
        say(out_failure, "%s %s (%s) is not valid before %s; check the clocks", whose, kind, subject, detail);
        break;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        list_hosts(certificate, detail);
        say(out_failure,
            "the server's certificate (%s) is not valid for this host name or address, it has %s; connect by "
            "one of its names, or add this one to its subjectAltName",
            subject, detail);
        break;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        (void)stele_tls_name_text(X509_get_issuer_name(certificate), detail, sizeof(detail));
        if (explain_ca_variables(tls, detail, out_failure))
            break;
        say(out_failure, "%s %s (%s) is from an untrusted CA (%s); if that CA is right, put its certificate in %s",
            whose, kind, subject, detail, stele_tls__names(&tls->options)->ca);
        break;
    case X509_V_ERR_INVALID_PURPOSE:
        say(out_failure, "%s %s (%s) is not meant for this use; reissue it with the extendedKeyUsage %s", whose, kind,
            subject, SSL_is_server(ssl) ? "clientAuth" : "serverAuth");
        break;
    default:
        say(out_failure, "%s %s (%s) is invalid: %s", whose, kind, subject, X509_verify_cert_error_string(why));
    }
}

/* The peer has refused this side. */
static void explain_alert(const struct stele_tls *tls, const SSL *ssl, int alert, struct stele_tls_failure *failure)
{
    const struct stele_tls_names *names = stele_tls__names(&tls->options);
    const bool is_server = SSL_is_server(ssl);
    const char *peer = is_server ? "the client" : "the server";
    const bool lacks_certificate = !is_server && SSL_get_certificate(ssl) == NULL;
    /* TLS 1.2 has no alert for a missing certificate. The server asks for one only after a suite is agreed. */
    const bool is_agreed = SSL_get_pending_cipher(ssl) != NULL || SSL_get_current_cipher(ssl) != NULL;
    if (alert == SSL_AD_CERTIFICATE_REQUIRED ||
        (lacks_certificate && is_agreed && (alert == SSL_AD_HANDSHAKE_FAILURE || alert == SSL_AD_BAD_CERTIFICATE)))
        say(failure, "the server requires a client certificate; set %s and %s", names->certificate, names->key);
    else if (alert == SSL_AD_CERTIFICATE_EXPIRED)
        say(failure, "%s rejected the certificate in %s as expired; renew it", peer, names->certificate);
    else if (alert == SSL_AD_UNKNOWN_CA)
        say(failure,
            "%s does not trust the CA of the certificate in %s; use a certificate from a CA that it trusts, or add "
            "this CA to its %s",
            peer, names->certificate, is_server ? "ssl.ca.location or truststore" : "ssl.truststore.location");
    else if (alert == SSL_AD_BAD_CERTIFICATE || alert == SSL_AD_CERTIFICATE_UNKNOWN ||
             alert == SSL_AD_UNSUPPORTED_CERTIFICATE || alert == SSL_AD_DECRYPT_ERROR)
        say(failure, "%s rejected the certificate in %s (%s); check its %s", peer, names->certificate,
            SSL_alert_desc_string_long(alert),
            is_server ? "host names, CA and dates" : "CA, dates and extendedKeyUsage");
    else if (alert == SSL_AD_PROTOCOL_VERSION || alert == SSL_AD_HANDSHAKE_FAILURE)
        say(failure, "%s refused the handshake (%s); compare ssl.enabled.protocols and ssl.cipher.suites on both sides",
            peer, SSL_alert_desc_string_long(alert));
    else
        say(failure, "%s sent the alert '%s'; see its log", peer, SSL_alert_desc_string_long(alert));
    if (alert == SSL_AD_INTERNAL_ERROR || alert == SSL_AD_BAD_RECORD_MAC) /* it may pass */
        failure->err = STELE_IO;
}

void stele_tls__explain_error(const struct stele_tls *tls, const SSL *ssl, struct stele_tls_failure *out_failure)
{
    unsigned long first = 0;
    bool lacks_memory = false;
    for (unsigned long code = ERR_get_error(); code != 0; code = ERR_get_error()) {
        lacks_memory = lacks_memory || ERR_GET_REASON(code) == ERR_R_MALLOC_FAILURE;
        if (first == 0 && ERR_GET_LIB(code) == ERR_LIB_SSL)
            first = code;
    }
    const int reason = ERR_GET_REASON(first), alert = reason - SSL_AD_REASON_OFFSET;
    const char *detail = ERR_reason_error_string(first);
    *out_failure = (struct stele_tls_failure){.err = STELE_TLS_FAILED};
    if (lacks_memory) {
        out_failure->err = STELE_NO_MEMORY;
        say(out_failure, "out of memory");
    } else if (first == 0) { /* an orderly end */
        out_failure->err = STELE_CLOSED;
    } else if (alert >= 0 && alert <= UINT8_MAX) {
        explain_alert(tls, ssl, alert, out_failure);
    } else if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
        say(out_failure, "the client sent no certificate, and ssl.client.auth is required");
    } else if (reason == SSL_R_WRONG_VERSION_NUMBER && !SSL_is_server(ssl)) {
        say(out_failure, "this port does not speak TLS; use the port of a TLS listener, or %s",
            tls->options.is_node ? "correct the address in --peers" : "set security.protocol=PLAINTEXT");
    } else if (reason == SSL_R_UNSUPPORTED_PROTOCOL || reason == SSL_R_NO_SHARED_CIPHER) {
        say(out_failure, "%s; compare ssl.enabled.protocols and ssl.cipher.suites on both sides", detail);
    } else {
        out_failure->err = STELE_IO;
        say(out_failure, "TLS error: %s", detail != NULL ? detail : "unknown");
    }
}
