/* The text of a certificate's subject or issuer, in the form of RFC 2253. */
#ifndef STELE_HOST_TLS_NAME_H
#define STELE_HOST_TLS_NAME_H

#include <openssl/x509.h>
#include <stdbool.h>

/** As Java's X500Principal.getName spells it, and so Kafka: attributes other than CN, C, L, ST, O, OU, STREET, DC and
 * UID are an OID and hexadecimal DER, and control characters other than NUL are not escaped. The result is always
 * terminated. False: it was cut to fit, or memory ran out. */
bool stele_tls_name_text(const X509_NAME *name, char *out_text, size_t bytes);
/** The same as OpenSSL spells it, and so release 0.4. Each spelling reads back as the same name, so one certificate's
 * text in this spelling is not a different name's text in the other. */
bool stele_tls_legacy_name_text(const X509_NAME *name, char *out_text, size_t bytes);

#endif
