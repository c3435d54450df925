/* Builds an OpenSSL context from PEM files. */
#include "host/tls_struct.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* AES-128 comes first because it costs the least CPU. */
#define DEFAULT_SUITES_1_3 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define DEFAULT_SUITES_1_2 "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20"

enum { SUITES_BYTES = 8192 };

struct load {
    const struct stele_tls_options *options;
    const struct stele_tls_names *names;
    SSL_CTX *context;
    struct stele_error *error;
    bool needs_password;
};

const struct stele_tls_names *stele_tls__names(const struct stele_tls_options *options)
{
    static const struct stele_tls_names of_node = {"ssl.keystore.location", "ssl.key.location",
                                                   "ssl.truststore.location"};
    static const struct stele_tls_names of_client = {"ssl.certificate.location", "ssl.key.location", "ssl.ca.location"};
    return options->is_node ? &of_node : &of_client;
}

bool stele_tls__name_text(const X509_NAME *name, char *out_text, size_t bytes)
{
    const unsigned long flags = (unsigned long)(XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB); /* UTF-8, as in Java */
    BIO *text = BIO_new(BIO_s_mem());
    const bool is_printed = text != NULL && X509_NAME_print_ex(text, name, 0, flags) >= 0;
    const int count = is_printed ? BIO_read(text, out_text, (int)bytes - 1) : 0;
    const bool is_whole = is_printed && BIO_ctrl_pending(text) == 0;
    out_text[count > 0 ? count : 0] = 0;
    BIO_free(text);
    return is_whole;
}

int64_t stele_tls__unix_time(const ASN1_TIME *time)
{
    struct tm parts;
    return ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : 0;
}

static const char *last_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    return reason != NULL ? reason : "unknown error";
}

static enum stele_err no_memory(struct load *load)
{
    return stele_error_set(load->error, STELE_NO_MEMORY, "TLS cannot be set up: %s", last_reason());
}

/* Files. */

/* PKCS12 and DER both begin with a SEQUENCE; in PKCS12, the version 3 follows. */
static enum stele_err refuse_binary(struct load *load, const char *setting, const char *path, const uint8_t head[8])
{
    const bool is_trust = setting == load->names->ca;
    const char *flag = is_trust ? "-nokeys" : "-noenc";
    if (memcmp(head, "\xfe\xed\xfe\xed", 4) == 0 || memcmp(head, "\xce\xce\xce\xce", 4) == 0)
        return stele_error_set(
            load->error, STELE_INVALID_CONFIG,
            "%s is a JKS store, and only PEM is supported; convert it: keytool -importkeystore "
            "-srckeystore %.200s -destkeystore store.p12 -deststoretype PKCS12 && openssl pkcs12 -in "
            "store.p12 %s -out store.pem",
            setting, path, flag);
    if (head[0] != 0x30 || head[1] < 0x80)
        return STELE_OK;
    if (memmem(head + 2, 6, "\x02\x01\x03", 3) != NULL)
        return stele_error_set(load->error, STELE_INVALID_CONFIG,
                               "%s is a PKCS12 store, and only PEM is supported; convert it: openssl pkcs12 -in %.200s "
                               "%s -out store.pem",
                               setting, path, flag);
    return stele_error_set(load->error, STELE_INVALID_CONFIG,
                           "%s is in DER format, and only PEM is supported; convert it: openssl %s -inform DER -in "
                           "%.200s -out file.pem",
                           setting, setting == load->names->key ? "pkey" : "x509", path);
}

static enum stele_err open_pem(struct load *load, const char *setting, const char *path, BIO **out_file)
{
    struct stat status;
    uint8_t head[8] = {0};
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode)) /* a pipe could block, and cannot be read again */
        return stele_error_set(load->error, STELE_INVALID_CONFIG, "%s: %.300s is not a regular file", setting, path);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return stele_error_set(load->error, STELE_INVALID_CONFIG, "%s: cannot read %.300s: %s", setting, path,
                               strerror(errno));
    enum stele_err err =
        pread(fileno(file), head, sizeof(head), 0) > 0 ? refuse_binary(load, setting, path, head) : STELE_OK;
    *out_file = err == STELE_OK ? BIO_new_fp(file, BIO_CLOSE) : NULL;
    if (*out_file != NULL)
        return STELE_OK;
    (void)fclose(file);
    return err != STELE_OK ? err : no_memory(load);
}

/* Also keeps OpenSSL from prompting on the terminal. */
static int give_password(char *out_password, int bytes, int is_writing, void *arg)
{
    struct load *load = arg;
    const size_t length = strlen(load->options->key_password);
    (void)is_writing;
    load->needs_password = true;
    if (length == 0 || length > (size_t)bytes)
        return -1;
    memcpy(out_password, load->options->key_password, length);
    return (int)length;
}

/* Hands over every certificate of a file. A damaged one refuses the file, which may be half written. */
static enum stele_err read_certificates(struct load *load, const char *setting, const char *path,
                                        bool (*take)(SSL_CTX *context, X509 *certificate, int index))
{
    BIO *file = NULL;
    X509 *certificate = NULL;
    int count = 0;
    bool is_taken = true;
    enum stele_err err = open_pem(load, setting, path, &file);
    if (err != STELE_OK)
        return err;
    while (is_taken && (certificate = PEM_read_bio_X509_AUX(file, NULL, give_password, load)) != NULL) {
        is_taken = take(load->context, certificate, count++);
        X509_free(certificate);
    }
    if (!is_taken || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
        err = stele_error_set(load->error, STELE_INVALID_CONFIG, "%s: certificate %d in %.300s cannot be used: %s",
                              setting, count + is_taken, path, last_reason());
    else if (count == 0)
        err = stele_error_set(load->error, STELE_INVALID_CONFIG,
                              "%s: %.300s contains no certificate (no line BEGIN CERTIFICATE)", setting, path);
    ERR_clear_error();
    BIO_free(file);
    return err;
}

static bool take_own(SSL_CTX *context, X509 *certificate, int index)
{
    return index == 0 ? SSL_CTX_use_certificate(context, certificate) == 1
                      : SSL_CTX_add1_chain_cert(context, certificate) == 1;
}

static bool take_trusted(SSL_CTX *context, X509 *certificate, int index)
{
    (void)index;
    return X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate) == 1;
}

static enum stele_err load_key(struct load *load)
{
    const struct stele_tls_options *options = load->options;
    const bool is_apart = options->key[0] != 0;
    const char *setting = is_apart ? load->names->key : load->names->certificate;
    const char *path = is_apart ? options->key : options->certificate;
    BIO *file = NULL;
    enum stele_err err = open_pem(load, setting, path, &file);
    if (err != STELE_OK)
        return err;
    EVP_PKEY *key = PEM_read_bio_PrivateKey(file, NULL, give_password, load);
    if (key == NULL && load->needs_password)
        err = stele_error_set(load->error, STELE_INVALID_CONFIG,
                              "%s: the key in %.300s is encrypted, and ssl.key.password is %s", setting, path,
                              options->key_password[0] != 0 ? "wrong" : "not set");
    else if (key == NULL)
        err = stele_error_set(load->error, STELE_INVALID_CONFIG, "%s: %.300s contains no private key%s", setting, path,
                              is_apart ? "" : ": append the key to it, or set ssl.key.location");
    else if (X509_check_private_key(SSL_CTX_get0_certificate(load->context), key) != 1)
        err = stele_error_set(load->error, STELE_INVALID_CONFIG,
                              "the key in %.200s does not belong to the first certificate in %.200s", path,
                              options->certificate);
    else if (SSL_CTX_use_PrivateKey(load->context, key) != 1)
        err = stele_error_set(load->error, STELE_INVALID_CONFIG, "%s: the key in %.300s cannot be used: %s", setting,
                              path, last_reason());
    EVP_PKEY_free(key);
    BIO_free(file);
    return err;
}

static enum stele_err load_identity(struct load *load)
{
    const struct stele_tls_options *options = load->options;
    if (options->certificate[0] != 0) {
        enum stele_err err = read_certificates(load, load->names->certificate, options->certificate, take_own);
        return err == STELE_OK ? load_key(load) : err;
    }
    if (options->is_node)
        return stele_error_set(load->error, STELE_INVALID_CONFIG,
                               "TLS needs ssl.keystore.location, a PEM file with the node's certificate and key");
    if (options->key[0] != 0)
        return stele_error_set(load->error, STELE_INVALID_CONFIG, "ssl.key.location needs ssl.certificate.location");
    return STELE_OK;
}

static enum stele_err load_trust(struct load *load)
{
    const struct stele_tls_options *options = load->options;
    struct stat status;
    /* With the system's CAs, anyone who can buy a certificate would be let in. */
    if (options->ca[0] == 0 && options->client_auth != STELE_TLS_AUTH_NONE)
        return stele_error_set(load->error, STELE_INVALID_CONFIG,
                               "ssl.client.auth needs ssl.truststore.location, a PEM file with the clients' CAs");
    if (options->ca[0] == 0)
        return !options->connects || SSL_CTX_set_default_verify_paths(load->context) == 1 ? STELE_OK : no_memory(load);
    if (stat(options->ca, &status) == 0 && S_ISDIR(status.st_mode))
        return SSL_CTX_load_verify_dir(load->context, options->ca) == 1 ? STELE_OK : no_memory(load);
    return read_certificates(load, load->names->ca, options->ca, take_trusted);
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
    (void)stele_tls__name_text(X509_get_subject_name(own), loaded->status.subject, sizeof(loaded->status.subject));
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
