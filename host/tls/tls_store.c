#include "host/tls/tls_store.h"

#include "host/system/denial.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum format { PEM, PKCS12_STORE, JKS, JCEKS, DER };
enum { JKS_BYTES_MAX = 16 << 20 };

const char *stele_tls_last_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    return reason != NULL ? reason : "unknown error";
}

/* PKCS12 and DER both begin with a SEQUENCE; in PKCS12, the version 3 follows. */
static enum format format_of(FILE *file)
{
    uint8_t head[9] = {0};
    if (pread(fileno(file), head, sizeof(head), 0) <= 0)
        return PEM;
    if (memcmp(head, "\xfe\xed\xfe\xed", 4) == 0)
        return JKS;
    if (memcmp(head, "\xce\xce\xce\xce", 4) == 0)
        return JCEKS;
    if (head[0] != 0x30)
        return PEM;
    if (memmem(head + 2, sizeof(head) - 2, "\x02\x01\x03", 3) != NULL)
        return PKCS12_STORE;
    return head[1] >= 0x80 ? DER : PEM;
}

static enum stele_err check_format(const struct stele_tls_source *source, enum format format, struct stele_error *error)
{
    const bool is_trust = source->content == STELE_TLS_TRUSTED;
    const char *path = source->file->path, *stem = is_trust ? "truststore" : "store";
    if (format == JCEKS || (format == JKS && !is_trust))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "%s is a JKS store. Use the PKCS12 store or the PEM file that you get when you convert "
                               "it: keytool -importkeystore -srckeystore %.200s -destkeystore %s.p12 -deststoretype "
                               "PKCS12 && openssl pkcs12 -in %s.p12 %s -out %s.pem",
                               source->setting, path, stem, stem, is_trust ? "-nokeys" : "-noenc", stem);
    if (format == DER)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "%s is in DER format, and only PEM and PKCS12 are supported; convert it: openssl %s "
                               "-inform DER -in %.200s -out file.pem",
                               source->setting, source->content == STELE_TLS_KEY ? "pkey" : "x509", path);
    if (format == PEM && source->file->is_store)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "%s: %.300s is no PKCS12 store; if it is a PEM file, set ssl.%s.type=PEM",
                               source->setting, path, stele_tls_store_word(source));
    return STELE_OK;
}

/* PEM. */

struct prompt {
    const char *password;
    bool was_asked;
};

/* Also keeps OpenSSL from prompting on the terminal. */
static int give_password(char *out_password, int bytes, int is_writing, void *arg)
{
    struct prompt *prompt = arg;
    const size_t length = strlen(prompt->password);
    (void)is_writing;
    prompt->was_asked = true;
    if (length == 0 || length > (size_t)bytes)
        return -1;
    memcpy(out_password, prompt->password, length);
    return (int)length;
}

/* A damaged certificate refuses the file, which may be half written. */
static enum stele_err read_pem_certificates(const struct stele_tls_source *source, BIO *file,
                                            struct stele_tls_store *store, struct stele_error *error)
{
    struct prompt prompt = {.password = source->key_password};
    for (X509 *next = NULL; (next = PEM_read_bio_X509_AUX(file, NULL, give_password, &prompt)) != NULL;) {
        if (sk_X509_push(store->certificates, next) <= 0) {
            X509_free(next);
            return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
        }
    }
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s: certificate %d in %.300s cannot be used: %s",
                               source->setting, sk_X509_num(store->certificates) + 1, source->file->path,
                               stele_tls_last_reason());
    return STELE_OK;
}

static enum stele_err read_pem(const struct stele_tls_source *source, BIO *file, struct stele_tls_store *store,
                               struct stele_error *error)
{
    struct prompt prompt = {.password = source->key_password};
    enum stele_err err =
        source->content != STELE_TLS_KEY ? read_pem_certificates(source, file, store, error) : STELE_OK;
    if (err != STELE_OK || !stele_tls_wants_key(source))
        return err;
    ERR_clear_error();
    if (BIO_seek(file, 0) == 0)
        store->key = PEM_read_bio_PrivateKey(file, NULL, give_password, &prompt);
    if (store->key == NULL && prompt.was_asked)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "%s: the key in %.300s is encrypted, and ssl.key.password is %s", source->setting,
                               source->file->path, prompt.password[0] != 0 ? "wrong" : "not set");
    return STELE_OK;
}

/* Any format. */

static enum stele_err read_jks(const struct stele_tls_source *source, FILE *file, struct stele_tls_store *store,
                               struct stele_error *error)
{
    struct stat status;
    if (fstat(fileno(file), &status) != 0 || status.st_size > JKS_BYTES_MAX)
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s: the JKS store %.300s is larger than 16 MiB",
                               source->setting, source->file->path);
    uint8_t *bytes = malloc((size_t)status.st_size + 1);
    if (bytes == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    const enum stele_err err =
        stele_tls__read_jks(source, bytes, fread(bytes, 1, (size_t)status.st_size, file), store, error);
    free(bytes);
    return err;
}

static enum stele_err check_content(const struct stele_tls_source *source, enum format format,
                                    const struct stele_tls_store *store, struct stele_error *error)
{
    const bool may_append = source->content == STELE_TLS_CHAIN_AND_KEY && !store->is_pkcs12;
    if (source->content != STELE_TLS_KEY && sk_X509_num(store->certificates) == 0)
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s: %.300s contains no certificate%s", source->setting,
                               source->file->path,
                               store->is_pkcs12 || format == JKS ? "" : " (no line BEGIN CERTIFICATE)");
    if (stele_tls_wants_key(source) && store->key == NULL)
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s: %.300s contains no private key%s", source->setting,
                               source->file->path, may_append ? ": append the key to it, or set ssl.key.location" : "");
    return STELE_OK;
}

static enum stele_err read_open(const struct stele_tls_source *source, FILE *file, struct stele_tls_store *store,
                                struct stele_error *error)
{
    const enum format format = format_of(file);
    enum stele_err err = check_format(source, format, error);
    if (err != STELE_OK)
        return err;
    BIO *input = BIO_new_fp(file, BIO_NOCLOSE);
    store->certificates = sk_X509_new_null();
    store->is_pkcs12 = format == PKCS12_STORE;
    if (input == NULL || store->certificates == NULL)
        err = stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    else if (format == JKS)
        err = read_jks(source, file, store, error);
    else if (store->is_pkcs12)
        err = stele_tls__read_pkcs12(source, input, store, error);
    else
        err = read_pem(source, input, store, error);
    BIO_free(input);
    return err == STELE_OK ? check_content(source, format, store, error) : err;
}

enum stele_err stele_tls_store_read(const struct stele_tls_source *source, struct stele_tls_store *out_store,
                                    struct stele_error *error)
{
    const char *path = source->file->path;
    struct stat status;
    *out_store = (struct stele_tls_store){.key = NULL};
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode)) /* a pipe could block, and cannot be read again */
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s: %.300s is not a regular file", source->setting, path);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return stele_error_set(error, STELE_INVALID_CONFIG, "%s: cannot read %.300s: %s", source->setting, path,
                               stele_file_failure_text(path, errno, (char[STELE_FAILURE_TEXT_BYTES]){0}));
    enum stele_err err = read_open(source, file, out_store, error);
    (void)fclose(file);
    ERR_clear_error();
    return err;
}

void stele_tls_store_deinit(struct stele_tls_store *store)
{
    sk_X509_pop_free(store->certificates, X509_free);
    EVP_PKEY_free(store->key);
}

enum stele_err stele_tls_store_copy_as_pem(const char *setting, const struct stele_tls_file *file,
                                           char out_path[STELE_TLS_COPY_PATH_BYTES], struct stele_error *error)
{
    const struct stele_tls_source source = {
        .setting = setting, .file = file, .key_password = "", .content = STELE_TLS_TRUSTED};
    struct stele_tls_store store = {.key = NULL};
    enum stele_err err = stele_tls_store_read(&source, &store, error);
    const int fd = err == STELE_OK ? memfd_create("oauth-ca.pem", MFD_CLOEXEC) : -1;
    BIO *pem = fd >= 0 ? BIO_new_fd(fd, BIO_NOCLOSE) : NULL;
    bool is_written = pem != NULL;
    for (int i = 0; is_written && i < sk_X509_num(store.certificates); i++)
        is_written = PEM_write_bio_X509(pem, sk_X509_value(store.certificates, i)) == 1;
    BIO_free(pem);
    stele_tls_store_deinit(&store);
    if (is_written) {
        (void)snprintf(out_path, STELE_TLS_COPY_PATH_BYTES, "/proc/self/fd/%d", fd);
        return STELE_OK;
    }
    if (fd >= 0)
        (void)close(fd);
    return err != STELE_OK ? err : stele_error_set(error, STELE_IO, "cannot convert %s; use a PEM file", setting);
}
