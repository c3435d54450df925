/* PKCS12 stores. OpenSSL's PKCS12_parse is not used: it takes no separate password for the key, does not tell Java's
 * trusted entries from a key's chain, and cannot decrypt what Java 8 writes. */
#define OPENSSL_SUPPRESS_DEPRECATED /* RC2 */
#include "host/tls/tls_store.h"

#include <openssl/pkcs12.h>
#include <openssl/rc2.h>
#include <string.h>

#define JAVA_TRUSTED_KEY_USAGE "2.16.840.1.113894.746875.1.1"

struct reading {
    const struct stele_tls_source *source;
    const char *password;            /* of the store; NULL and "" give different keys */
    STACK_OF(PKCS12_SAFEBAG) * bags; /* of all its parts */
    struct stele_tls_store *store;
    struct stele_error *error;
};

static enum stele_err unusable(const struct reading *reading)
{
    return stele_error_set(reading->error, STELE_INVALID_CONFIG,
                           "%s: the PKCS12 store %.200s cannot be read (%s): it is damaged, ssl.%s.password is wrong, "
                           "or OpenSSL lacks its cipher",
                           reading->source->setting, reading->source->file->path, stele_tls_last_reason(),
                           stele_tls_store_word(reading->source));
}

/* Decrypting. */

#if !defined(OPENSSL_NO_RC2) && !defined(OPENSSL_NO_DEPRECATED_3_0)
/* Java 8 and OpenSSL 1 encrypt certificates with RC2. OpenSSL 3 offers it to PKCS12 only through the legacy provider,
 * a module that may not be installed, and that a library must not load into its host's process. */
static STACK_OF(PKCS12_SAFEBAG) * decrypt_rc2(const PKCS7_ENC_CONTENT *content, const char *password, int key_bytes)
{
    uint8_t key[16], iv[RC2_BLOCK];
    RC2_KEY schedule;
    STACK_OF(PKCS12_SAFEBAG) *bags = NULL;
    const int count = content->enc_data != NULL ? ASN1_STRING_length(content->enc_data) : 0;
    PBEPARAM *how = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBEPARAM), content->algorithm->parameter);
    uint8_t *plain = how != NULL && count > 0 && count % RC2_BLOCK == 0 ? OPENSSL_malloc((size_t)count) : NULL;
    const int rounds = plain != NULL ? (int)ASN1_INTEGER_get(how->iter) : 0;
    if (rounds > 0 &&
        PKCS12_key_gen_utf8(password, -1, how->salt->data, how->salt->length, PKCS12_KEY_ID, rounds, key_bytes, key,
                            EVP_sha1()) == 1 &&
        PKCS12_key_gen_utf8(password, -1, how->salt->data, how->salt->length, PKCS12_IV_ID, rounds, RC2_BLOCK, iv,
                            EVP_sha1()) == 1) {
        const uint8_t *at = plain;
        RC2_set_key(&schedule, key_bytes, key, 8 * key_bytes);
        RC2_cbc_encrypt(ASN1_STRING_get0_data(content->enc_data), plain, count, &schedule, iv, RC2_DECRYPT);
        /* The DER says where it ends, so the padding may stay. */
        bags = (STACK_OF(PKCS12_SAFEBAG) *)ASN1_item_d2i(NULL, &at, count, ASN1_ITEM_rptr(PKCS12_SAFEBAGS));
    }
    OPENSSL_clear_free(plain, (size_t)count);
    PBEPARAM_free(how);
    return bags;
}
#endif

/* NULL: the part cannot be read. */
static STACK_OF(PKCS12_SAFEBAG) * open_part(PKCS7 *part, const char *password)
{
    if (part->d.ptr == NULL)
        return NULL;
    if (!PKCS7_type_is_encrypted(part))
        return PKCS12_unpack_p7data(part);
#if !defined(OPENSSL_NO_RC2) && !defined(OPENSSL_NO_DEPRECATED_3_0)
    const PKCS7_ENC_CONTENT *content = part->d.encrypted->enc_data;
    const int cipher = OBJ_obj2nid(content->algorithm->algorithm);
    if (cipher == NID_pbe_WithSHA1And40BitRC2_CBC || cipher == NID_pbe_WithSHA1And128BitRC2_CBC)
        return decrypt_rc2(content, password, cipher == NID_pbe_WithSHA1And40BitRC2_CBC ? 5 : 16);
#endif
    return PKCS12_unpack_p7encdata(part, password, -1);
}

static bool move_bags(STACK_OF(PKCS12_SAFEBAG) * from, STACK_OF(PKCS12_SAFEBAG) * to)
{
    bool is_moved = from != NULL;
    for (int i = 0; is_moved && i < sk_PKCS12_SAFEBAG_num(from); i++) {
        is_moved = sk_PKCS12_SAFEBAG_push(to, sk_PKCS12_SAFEBAG_value(from, i)) > 0;
        if (is_moved)
            (void)sk_PKCS12_SAFEBAG_set(from, i, NULL);
    }
    sk_PKCS12_SAFEBAG_pop_free(from, PKCS12_SAFEBAG_free);
    return is_moved;
}

static enum stele_err open_store(struct reading *reading, PKCS12 *file)
{
    const struct stele_tls_source *source = reading->source;
    if (PKCS12_mac_present(file) && PKCS12_verify_mac(file, reading->password, -1) != 1) {
        const bool is_set = reading->password[0] != 0;
        reading->password = NULL;
        if (is_set || PKCS12_verify_mac(file, NULL, 0) != 1)
            return stele_error_set(reading->error, STELE_INVALID_CONFIG,
                                   "%s: %.300s is a PKCS12 store, and ssl.%s.password is %s", source->setting,
                                   source->file->path, stele_tls_store_word(source), is_set ? "wrong" : "not set");
    }
    STACK_OF(PKCS7) *parts = PKCS12_unpack_authsafes(file);
    bool is_open = parts != NULL;
    for (int i = 0; is_open && i < sk_PKCS7_num(parts); i++)
        is_open = move_bags(open_part(sk_PKCS7_value(parts, i), reading->password), reading->bags);
    sk_PKCS7_pop_free(parts, PKCS7_free);
    return is_open ? STELE_OK : unusable(reading);
}

/* Entries. */

static enum stele_err take_key(struct reading *reading, const PKCS12_SAFEBAG *bag)
{
    const struct stele_tls_source *source = reading->source;
    const PKCS8_PRIV_KEY_INFO *plain = PKCS12_SAFEBAG_get0_p8inf(bag);
    PKCS8_PRIV_KEY_INFO *decrypted = NULL;
    if (plain == NULL && source->key_password[0] != 0)
        plain = decrypted = PKCS12_decrypt_skey(bag, source->key_password, -1);
    if (plain == NULL)
        plain = decrypted = PKCS12_decrypt_skey(bag, reading->password, -1);
    if (plain == NULL)
        return stele_error_set(reading->error, STELE_INVALID_CONFIG,
                               "%s: the key in %.300s has a password of its own, and ssl.key.password is %s",
                               source->setting, source->file->path, source->key_password[0] != 0 ? "wrong" : "not set");
    reading->store->key = EVP_PKCS82PKEY(plain);
    PKCS8_PRIV_KEY_INFO_free(decrypted);
    return reading->store->key != NULL ? STELE_OK : unusable(reading);
}

static bool is_trusted_entry(const PKCS12_SAFEBAG *bag)
{
    const STACK_OF(X509_ATTRIBUTE) *attributes = PKCS12_SAFEBAG_get0_attrs(bag);
    for (int i = 0; i < sk_X509_ATTRIBUTE_num(attributes); i++) {
        char oid[64];
        if (OBJ_obj2txt(oid, sizeof(oid), X509_ATTRIBUTE_get0_object(sk_X509_ATTRIBUTE_value(attributes, i)), 1) > 0 &&
            strcmp(oid, JAVA_TRUSTED_KEY_USAGE) == 0)
            return true;
    }
    return false;
}

/* The certificates of keys go first. Java trusts those and its trusted entries, but not the rest of a key's chain. */
static enum stele_err take_certificate(struct reading *reading, const PKCS12_SAFEBAG *bag, bool has_trusted_entries)
{
    const bool is_of_key = PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) != NULL;
    if (reading->source->content == STELE_TLS_TRUSTED && has_trusted_entries && !is_of_key && !is_trusted_entry(bag))
        return STELE_OK;
    X509 *certificate = PKCS12_SAFEBAG_get1_cert(bag);
    if (certificate != NULL && sk_X509_insert(reading->store->certificates, certificate, is_of_key ? 0 : -1) > 0)
        return STELE_OK;
    X509_free(certificate);
    return unusable(reading);
}

static enum stele_err take_entries(struct reading *reading)
{
    const int count = sk_PKCS12_SAFEBAG_num(reading->bags);
    bool has_trusted_entries = false;
    enum stele_err err = STELE_OK;
    for (int i = 0; i < count; i++)
        has_trusted_entries = has_trusted_entries || is_trusted_entry(sk_PKCS12_SAFEBAG_value(reading->bags, i));
    for (int i = 0; i < count && err == STELE_OK; i++) {
        const PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(reading->bags, i);
        const int kind = PKCS12_SAFEBAG_get_nid(bag);
        if (kind == NID_certBag && PKCS12_SAFEBAG_get_bag_nid(bag) == NID_x509Certificate)
            err = take_certificate(reading, bag, has_trusted_entries);
        else if ((kind == NID_keyBag || kind == NID_pkcs8ShroudedKeyBag) && stele_tls_wants_key(reading->source) &&
                 reading->store->key == NULL)
            err = take_key(reading, bag);
    }
    return err;
}

enum stele_err stele_tls__read_pkcs12(const struct stele_tls_source *source, BIO *file, struct stele_tls_store *store,
                                      struct stele_error *error)
{
    struct reading reading = {.source = source,
                              .password = source->file->password,
                              .bags = sk_PKCS12_SAFEBAG_new_null(),
                              .store = store,
                              .error = error};
    PKCS12 *parsed = d2i_PKCS12_bio(file, NULL);
    enum stele_err err = parsed != NULL && reading.bags != NULL ? open_store(&reading, parsed) : unusable(&reading);
    if (err == STELE_OK)
        err = take_entries(&reading);
    sk_PKCS12_SAFEBAG_pop_free(reading.bags, PKCS12_SAFEBAG_free);
    PKCS12_free(parsed);
    return err;
}
