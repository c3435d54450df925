/* Truststores in Java's JKS format, which OpenSSL does not read. Integers are big-endian.
 *
 *   u32 magic | u32 version (1 or 2) | u32 count | entries | SHA-1 of the UTF-16 password, a constant, and all before
 *   entry:       u32 tag | u16 size, alias | i64 time | tag 1: u32 size, key | u32 count | certificates
 *                                                       tag 2: certificate
 *   certificate: (version 2: u16 size, type) | u32 size, DER */
#include "base/cursor.h"
#include "host/tls/tls_store.h"

#include <openssl/pkcs12.h>
#include <openssl/sha.h>
#include <string.h>

enum { KEY_ENTRY = 1, TRUSTED_ENTRY = 2 };

static void skip_text(struct stele_reader *reader)
{
    (void)stele_read_bytes(reader, (uint16_t)stele_read_i16(reader));
}

/* `certificates` NULL: the certificate is skipped. */
static bool take_certificate(struct stele_reader *reader, uint32_t version, STACK_OF(X509) * certificates)
{
    if (version == 2)
        skip_text(reader);
    const uint32_t bytes = stele_read_u32(reader);
    const uint8_t *der = stele_read_bytes(reader, bytes);
    if (reader->failed || certificates == NULL)
        return !reader->failed;
    X509 *certificate = d2i_X509(NULL, &der, bytes);
    if (certificate != NULL && sk_X509_push(certificates, certificate) > 0)
        return true;
    X509_free(certificate);
    return false;
}

/* As in Java, a key's own certificate is trusted, and its issuers are not. */
static bool take_entry(struct stele_reader *reader, uint32_t version, STACK_OF(X509) * certificates)
{
    const uint32_t tag = stele_read_u32(reader);
    skip_text(reader);
    (void)stele_read_i64(reader);
    if (tag != KEY_ENTRY)
        return tag == TRUSTED_ENTRY && take_certificate(reader, version, certificates);
    (void)stele_read_bytes(reader, stele_read_u32(reader));
    const uint32_t count = stele_read_u32(reader);
    for (uint32_t i = 0; i < count; i++) {
        if (!take_certificate(reader, version, i == 0 ? certificates : NULL))
            return false;
    }
    return !reader->failed;
}

static bool has_digest(const uint8_t *bytes, size_t count, const char *password)
{
    static const char constant[] = "Mighty Aphrodite";
    uint8_t digest[SHA_DIGEST_LENGTH], *wide = NULL;
    int wide_bytes = 0; /* with a terminator of two bytes */
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    const bool is_valid =
        context != NULL && OPENSSL_utf82uni(password, -1, &wide, &wide_bytes) != NULL &&
        EVP_DigestInit_ex(context, EVP_sha1(), NULL) == 1 &&
        EVP_DigestUpdate(context, wide, (size_t)wide_bytes - 2) == 1 &&
        EVP_DigestUpdate(context, constant, strlen(constant)) == 1 && EVP_DigestUpdate(context, bytes, count) == 1 &&
        EVP_DigestFinal_ex(context, digest, NULL) == 1 && memcmp(digest, bytes + count, sizeof(digest)) == 0;
    OPENSSL_clear_free(wide, (size_t)wide_bytes);
    EVP_MD_CTX_free(context);
    return is_valid;
}

enum stele_err stele_tls__read_jks(const struct stele_tls_source *source, const uint8_t *bytes, size_t count,
                                   struct stele_tls_store *store, struct stele_error *error)
{
    const char *password = source->file->password;
    struct stele_reader reader = stele_reader_of(bytes, count);
    (void)stele_read_u32(&reader);
    const uint32_t version = stele_read_u32(&reader), entries = stele_read_u32(&reader);
    bool is_valid = version == 1 || version == 2;
    for (uint32_t i = 0; is_valid && i < entries; i++)
        is_valid = take_entry(&reader, version, store->certificates);
    if (!is_valid || reader.failed || stele_reader_left(&reader) < SHA_DIGEST_LENGTH)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "%s: the JKS store %.300s is truncated or corrupt; check it with keytool -list",
                               source->setting, source->file->path);
    /* As in Java, the digest is checked only if there is a password. */
    if (password != NULL && password[0] != 0 && !has_digest(bytes, stele_reader_pos(&reader), password))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "%s: ssl.truststore.password is wrong for the JKS store %.300s, or the file is corrupt",
                               source->setting, source->file->path);
    return STELE_OK;
}
