/* Builds an OpenSSL context from the files of a configuration. */
#include "host/tls/tls_struct.h"

#include "host/tls/tls_store.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

/* AES-128 comes first because it costs the least CPU. */
#define DEFAULT_SUITES_1_3 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define DEFAULT_SUITES_1_2 "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20"

enum {
    SUITES_BYTES = 8192,
    CA_NAMES_BYTES_MAX = 30000, /* Java refuses a handshake message above 32 KiB */
};

struct load {
    const struct stele_tls_options *options;
    const struct stele_tls_names *names;
    SSL_CTX *context;
    struct stele_error *error;
};

const struct stele_tls_names *stele_tls__names(const struct stele_tls_options *options)
{
    static const struct stele_tls_names of_node = {"ssl.keystore.location", "ssl.key.location",
                                                   "ssl.truststore.location"};
    static const struct stele_tls_names of_client = {"ssl.certificate.location", "ssl.key.location", "ssl.ca.location"};
    return options->is_node ? &of_node : &of_client;
}

int64_t stele_tls__unix_time(const ASN1_TIME *time)
{
    struct tm parts;
    return ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : 0;
}

static enum stele_err no_memory(struct load *load)
{
    return stele_error_set(load->error, STELE_NO_MEMORY, "TLS cannot be set up: %s", stele_tls_last_reason());
}

/* The own certificate. */

static enum stele_err read_store(struct load *load, const char *setting, const struct stele_tls_file *file,
                                 enum stele_tls_content content, struct stele_tls_store *out_store)
{
    const struct stele_tls_source source = {
        .setting = setting, .file = file, .key_password = load->options->key_password, .content = content};
    return stele_tls_store_read(&source, out_store, load->error);
}

/* Moves the issuers of `leaf` to the front, nearest first, and returns their number. */
static int order_issuers(STACK_OF(X509) * certificates, X509 *leaf)
{
    int count = 0;
    for (int i = 0; i < sk_X509_num(certificates) && X509_self_signed(leaf, 0) != 1; i++) {
        X509 *candidate = sk_X509_value(certificates, i);
        if (X509_check_issued(candidate, leaf) != X509_V_OK)
            continue;
        (void)sk_X509_set(certificates, i, sk_X509_value(certificates, count));
        (void)sk_X509_set(certificates, count, candidate);
        leaf = candidate;
        i = count++;
    }
    return count;
}

/* A PEM file that begins with the key's certificate is sent as it is. A store, or a file converted from one, has its
 * entries in any order, and may hold other CAs too. */
static enum stele_err use_identity(struct load *load, struct stele_tls_store *store, EVP_PKEY *key)
{
    const struct stele_tls_options *options = load->options;
    int place = 0;
    while (place < sk_X509_num(store->certificates) &&
           X509_check_private_key(sk_X509_value(store->certificates, place), key) != 1)
        place++;
    X509 *leaf = sk_X509_delete(store->certificates, place);
    if (leaf == NULL)
        return stele_error_set(
            load->error, STELE_INVALID_CONFIG, "the key in %.200s does not belong to any certificate in %.200s",
            options->key[0] != 0 ? options->key : options->certificate.path, options->certificate.path);
    const int issuers =
        place == 0 && !store->is_pkcs12 ? sk_X509_num(store->certificates) : order_issuers(store->certificates, leaf);
    bool is_used = SSL_CTX_use_certificate(load->context, leaf) == 1 && SSL_CTX_use_PrivateKey(load->context, key) == 1;
    for (int i = 0; is_used && i < issuers; i++)
        is_used = SSL_CTX_add1_chain_cert(load->context, sk_X509_value(store->certificates, i)) == 1;
    X509_free(leaf);
    return is_used ? STELE_OK
                   : stele_error_set(load->error, STELE_INVALID_CONFIG,
                                     "%s: the certificate in %.300s, its key or an issuer cannot be used: %s",
                                     load->names->certificate, options->certificate.path, stele_tls_last_reason());
}

static enum stele_err load_certificate(struct load *load)
{
    const struct stele_tls_options *options = load->options;
    const struct stele_tls_file key_file = {.path = options->key, .password = options->certificate.password};
    const bool is_apart = options->key[0] != 0;
    struct stele_tls_store own, apart = {.key = NULL};
    enum stele_err err = read_store(load, load->names->certificate, &options->certificate,
                                    is_apart ? STELE_TLS_CHAIN : STELE_TLS_CHAIN_AND_KEY, &own);
    if (err == STELE_OK && is_apart)
        err = read_store(load, load->names->key, &key_file, STELE_TLS_KEY, &apart);
    if (err == STELE_OK)
        err = use_identity(load, &own, is_apart ? apart.key : own.key);
    stele_tls_store_deinit(&own);
    stele_tls_store_deinit(&apart);
    return err;
}

static enum stele_err load_identity(struct load *load)
{
    const struct stele_tls_options *options = load->options;
    if (options->certificate.path[0] != 0)
        return load_certificate(load);
    if (options->is_node)
        return stele_error_set(load->error, STELE_INVALID_CONFIG,
                               "TLS needs ssl.keystore.location, a PKCS12 store or a PEM file with the node's "
                               "certificate and key");
    if (options->key[0] != 0)
        return stele_error_set(load->error, STELE_INVALID_CONFIG, "ssl.key.location needs ssl.certificate.location");
    return STELE_OK;
}

/* The trusted certificates. */

static bool has_name(const STACK_OF(X509_NAME) * names, const X509_NAME *name)
{
    for (int i = 0; i < sk_X509_NAME_num(names); i++) {
        if (X509_NAME_cmp(sk_X509_NAME_value(names, i), name) == 0)
            return true;
    }
    return false;
}

/* Java and Go offer only a certificate with an issuer that the request names, or any if it names none. A trusted
 * certificate that is no CA is a client's own, so its issuer is named. False: out of memory. */
static bool name_issuers(SSL_CTX *context, const STACK_OF(X509) * trusted)
{
    STACK_OF(X509_NAME) *names = sk_X509_NAME_new_null();
    int bytes = 0;
    if (names == NULL)
        return false;
    SSL_CTX_set_client_CA_list(context, names);
    for (int i = 0; i < sk_X509_num(trusted) && bytes <= CA_NAMES_BYTES_MAX; i++) {
        X509 *each = sk_X509_value(trusted, i);
        const X509_NAME *name = X509_check_ca(each) != 0 ? X509_get_subject_name(each) : X509_get_issuer_name(each);
        if (X509_NAME_entry_count(name) == 0 || has_name(names, name))
            continue;
        X509_NAME *copy = X509_NAME_dup(name);
        if (copy == NULL || sk_X509_NAME_push(names, copy) <= 0) {
            X509_NAME_free(copy);
            return false;
        }
        bytes += 2 + i2d_X509_NAME(name, NULL);
    }
    if (bytes > CA_NAMES_BYTES_MAX)
        SSL_CTX_set_client_CA_list(context, NULL);
    return true;
}

static enum stele_err load_trusted_file(struct load *load)
{
    struct stele_tls_store store;
    enum stele_err err = read_store(load, load->names->ca, &load->options->ca, STELE_TLS_TRUSTED, &store);
    for (int i = 0; err == STELE_OK && i < sk_X509_num(store.certificates); i++) {
        if (X509_STORE_add_cert(SSL_CTX_get_cert_store(load->context), sk_X509_value(store.certificates, i)) != 1)
            err = no_memory(load);
    }
    if (err == STELE_OK && load->options->client_auth != STELE_TLS_AUTH_NONE &&
        !name_issuers(load->context, store.certificates))
        err = no_memory(load);
    stele_tls_store_deinit(&store);
    return err;
}

static enum stele_err load_trust(struct load *load)
{
    const struct stele_tls_options *options = load->options;
    const char *path = options->ca.path;
    struct stat status;
    /* With the system's CAs, anyone who can buy a certificate would be let in. */
    if (path[0] == 0 && options->client_auth != STELE_TLS_AUTH_NONE)
        return stele_error_set(load->error, STELE_INVALID_CONFIG,
                               "ssl.client.auth needs ssl.truststore.location, a file with the clients' CAs");
    if (path[0] == 0)
        return !options->connects || SSL_CTX_set_default_verify_paths(load->context) == 1 ? STELE_OK : no_memory(load);
    if (stat(path, &status) == 0 && S_ISDIR(status.st_mode))
        return SSL_CTX_load_verify_dir(load->context, path) == 1 ? STELE_OK : no_memory(load);
    return load_trusted_file(load);
}

/* Protocol versions and cipher suites. */

static void append_name(char list[SUITES_BYTES], const char *name)
{
    const size_t used = strlen(list);
    (void)snprintf(list + used, SUITES_BYTES - used, "%s%s", used > 0 ? ":" : "", name);
}

/* OpenSSL has one list for each version. */
static enum stele_err split_suites(struct load *load, char out_1_2[SUITES_BYTES], char out_1_3[SUITES_BYTES])
{
    static const char separators[] = ", :";
    for (const char *at = load->options->cipher_suites; *(at += strspn(at, separators)) != 0;
         at += strcspn(at, separators)) {
        char name[128];
        (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(at, separators), at);
        const char *known = strncmp(name, "TLS_", 4) == 0 ? OPENSSL_cipher_name(name) : name;
        if (strcmp(known, "(NONE)") == 0)
            return stele_error_set(load->error, STELE_INVALID_CONFIG,
                                   "ssl.cipher.suites: %s is unknown; `openssl ciphers -stdname` lists the names",
                                   name);
        append_name(strncmp(known, "TLS_", 4) == 0 ? out_1_3 : out_1_2, known);
    }
    return STELE_OK;
}

/* As in Java, a version for which ssl.cipher.suites names no suite is off. */
static enum stele_err choose_protocols(struct load *load)
{
    const struct stele_tls_options *options = load->options;
    char suites_1_2[SUITES_BYTES] = "", suites_1_3[SUITES_BYTES] = "";
    enum stele_err err = split_suites(load, suites_1_2, suites_1_3);
    if (err != STELE_OK)
        return err;
    if (suites_1_2[0] == 0 && suites_1_3[0] == 0) {
        append_name(suites_1_2, DEFAULT_SUITES_1_2);
        append_name(suites_1_3, DEFAULT_SUITES_1_3);
    }
    const bool has_1_2 = strstr(options->protocols, "TLSv1.2") != NULL && suites_1_2[0] != 0;
    const bool has_1_3 = strstr(options->protocols, "TLSv1.3") != NULL && suites_1_3[0] != 0;
    append_name(suites_1_2, "!aNULL:!eNULL"); /* suites without a certificate or without encryption */
    if ((!has_1_2 && !has_1_3) || (has_1_2 && SSL_CTX_set_cipher_list(load->context, suites_1_2) != 1) ||
        (has_1_3 && SSL_CTX_set_ciphersuites(load->context, suites_1_3) != 1))
        return stele_error_set(
            load->error, STELE_INVALID_CONFIG,
            "ssl.cipher.suites names no usable suite for ssl.enabled.protocols=%.40s; leave both unset",
            options->protocols);
    if (SSL_CTX_set_min_proto_version(load->context, has_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION) != 1 ||
        SSL_CTX_set_max_proto_version(load->context, has_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION) != 1)
        return no_memory(load);
    return STELE_OK;
}

/* No session is resumed, so every connection is checked against the current CAs. */
static void set_behaviour(SSL_CTX *context)
{
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET |
                                           SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    (void)SSL_CTX_set_num_tickets(context, 0);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    /* As in Java, a trusted certificate need not be a root. */
    (void)X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
}

/* Verifies the certificate against its own CAs. *out_expiry_s is the earliest expiry in its chain, as far as its file
 * and the CAs give one. A `purpose` of 0 is not checked. */
static enum stele_err verify_own(struct load *load, int purpose, unsigned long flags, int *out_verdict,
                                 int64_t *out_expiry_s)
{
    X509 *own = SSL_CTX_get0_certificate(load->context);
    STACK_OF(X509) *issuers = NULL;
    (void)SSL_CTX_get0_chain_certs(load->context, &issuers);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    if (check == NULL || X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(load->context), own, issuers) != 1 ||
        (purpose != 0 && X509_STORE_CTX_set_purpose(check, purpose) != 1)) {
        X509_STORE_CTX_free(check);
        return no_memory(load);
    }
    X509_STORE_CTX_set_flags(check, X509_V_FLAG_PARTIAL_CHAIN | flags);
    *out_verdict = X509_verify_cert(check) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(check);
    *out_expiry_s = stele_tls__unix_time(X509_get0_notAfter(own));
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(check);
    for (int i = 1; i < sk_X509_num(chain); i++)
        *out_expiry_s = stele_min_i64(*out_expiry_s, stele_tls__unix_time(X509_get0_notAfter(sk_X509_value(chain, i))));
    X509_STORE_CTX_free(check);
    return STELE_OK;
}

static enum stele_err inspect(struct load *load, struct stele_tls_loaded *loaded)
{
    X509 *own = SSL_CTX_get0_certificate(load->context);
    int64_t unused_s = 0;
    if (own == NULL)
        return STELE_OK;
    loaded->valid_from_s = stele_tls__unix_time(X509_get0_notBefore(own));
    (void)stele_tls_name_text(X509_get_subject_name(own), loaded->status.subject, sizeof(loaded->status.subject));
    loaded->lacks_usage =
        X509_check_purpose(own, X509_PURPOSE_SSL_SERVER, 0) != 1 ||
        (load->options->client_auth != STELE_TLS_AUTH_NONE && X509_check_purpose(own, X509_PURPOSE_SSL_CLIENT, 0) != 1);
    /* With dates, as in a handshake: OpenSSL then prefers the valid copy of a renewed CA to the expired one. */
    enum stele_err err = verify_own(load, 0, 0, &loaded->own_verdict, &loaded->status.expiry_s);
    if (err == STELE_OK)
        err = verify_own(load, X509_PURPOSE_SSL_SERVER, X509_V_FLAG_NO_CHECK_TIME, &loaded->own_verdict, &unused_s);
    if (err == STELE_OK && loaded->own_verdict == X509_V_OK && load->options->client_auth != STELE_TLS_AUTH_NONE)
        err = verify_own(load, X509_PURPOSE_SSL_CLIENT, X509_V_FLAG_NO_CHECK_TIME, &loaded->own_verdict, &unused_s);
    return err;
}

enum stele_err stele_tls__load(const struct stele_tls_options *options, struct stele_tls_loaded *out_loaded,
                               struct stele_error *error)
{
    ERR_clear_error();
    struct stele_tls_loaded loaded = {.context = SSL_CTX_new(TLS_method())};
    struct load load = {
        .options = options, .names = stele_tls__names(options), .context = loaded.context, .error = error};
    enum stele_err err = loaded.context != NULL ? choose_protocols(&load) : no_memory(&load);
    if (err == STELE_OK)
        err = load_identity(&load);
    if (err == STELE_OK)
        err = load_trust(&load);
    if (err == STELE_OK)
        err = inspect(&load, &loaded);
    ERR_clear_error();
    if (err != STELE_OK) {
        SSL_CTX_free(loaded.context);
        return err;
    }
    set_behaviour(loaded.context);
    *out_loaded = loaded;
    return STELE_OK;
}
