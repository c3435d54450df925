/* What a static program needs to run on any Linux. It is linked only with STELE_STATIC.
 *
 * A module of the machine, for NSS or for OpenSSL, would bring a second C library of another version into the process,
 * so none is loaded. OpenSSL's paths are Debian's, so the CAs are also looked for where other distributions have them.
 * The linker's --wrap sends the libraries' calls here. */
#include "base/check.h"

#include <fnmatch.h>
#include <netdb.h>
#include <nss.h>
#include <openssl/crypto.h>
#include <stdbool.h>
#include <stdlib.h>
#include <unistd.h>

void *stele_static_dlopen(const char *name, int flags) __asm__("__wrap_dlopen");
const char *stele_static_ca_file(void) __asm__("__wrap_X509_get_default_cert_file");
const char *stele_static_ca_directory(void) __asm__("__wrap_X509_get_default_cert_dir");
/* It is weak, because some tests have a wrapper of their own. */
int stele_static_resolve(const char *host, const char *port, const struct addrinfo *hints,
                         struct addrinfo **out) __asm__("__wrap_getaddrinfo") __attribute__((weak));
int stele_libc_resolve(const char *host, const char *port, const struct addrinfo *hints,
                       struct addrinfo **out) __asm__("__real_getaddrinfo");

void *stele_static_dlopen(const char *name, int flags)
{
    (void)name;
    (void)flags;
    return NULL;
}

/* OpenSSL calls these two unless SSL_CERT_FILE or SSL_CERT_DIR is set, and libcurl relies on OpenSSL. */
const char *stele_static_ca_file(void)
{
    static const char *const paths[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine, Arch, NixOS */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL, Amazon Linux */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* their older releases */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",
    };
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        if (access(paths[i], R_OK) == 0)
            return paths[i];
    }
    return paths[0];
}

const char *stele_static_ca_directory(void)
{
    return "/etc/ssl/certs";
}

/* Some machines leave the names of loopback (RFC 6761) to the module nss-myhostname. */
int stele_static_resolve(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
    const int code = stele_libc_resolve(host, port, hints, out);
    const bool is_name = host != NULL && (hints == NULL || (hints->ai_flags & AI_NUMERICHOST) == 0);
    if (code == 0 || !is_name || fnmatch("?(*.)localhost?(.localdomain)?(.)", host, FNM_EXTMATCH | FNM_CASEFOLD) != 0)
        return code;
    return stele_libc_resolve(hints != NULL && hints->ai_family == AF_INET6 ? "::1" : "127.0.0.1", port, hints, out);
}

__attribute__((constructor)) static void ignore_modules(void)
{
    /* These two sources are part of glibc itself. Host names are the only database that the programs use. */
    const int status = __nss_configure_lookup("hosts", "files dns");
    STELE_ASSERT(status == 0);
    /* The machine's openssl.cnf is written for the machine's OpenSSL and its providers. */
    if (getenv("OPENSSL_CONF") == NULL)
        (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
}
