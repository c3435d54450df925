#include "host/tls/tls_struct.h"

#include "base/address.h"
#include "host/system/clock.h"

#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

static struct stele_mem *counted_mem;

static void *counted_alloc(size_t bytes, const char *file, int line)
{
    (void)file;
    (void)line;
    return stele_mem_raw(counted_mem, STELE_MEM_TLS, bytes);
}

static void counted_free(void *block, const char *file, int line)
{
    (void)file;
    (void)line;
    stele_mem_free(counted_mem, block);
}

static void *counted_resize(void *block, size_t bytes, const char *file, int line)
{
    if (bytes > 0)
        return stele_mem_resize(counted_mem, STELE_MEM_TLS, block, bytes);
    counted_free(block, file, line);
    return NULL;
}

void stele_tls_count_memory(struct stele_mem *mem)
{
    counted_mem = mem;
    (void)CRYPTO_set_mem_functions(counted_alloc, counted_resize, counted_free); /* too late: it is not counted */
}

void stele_tls_format_time(int64_t unix_s, char out_text[STELE_TLS_TIME_BYTES])
{
    time_t seconds = (time_t)unix_s;
    struct tm parts;
    if (gmtime_r(&seconds, &parts) == NULL || strftime(out_text, STELE_TLS_TIME_BYTES, "%F %T UTC", &parts) == 0)
        out_text[0] = 0;
}

/* stat follows links, so a swapped link, as in a Kubernetes secret, is a change too. */
static uint64_t stamp_files(const struct stele_tls_options *options)
{
    const char *const paths[] = {options->certificate.path, options->key, options->ca.path};
    uint64_t stamp = 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(paths); i++) {
        struct stat file = {.st_ino = 0};
        if (paths[i][0] != 0)
            (void)stat(paths[i], &file); /* a missing file has a stamp too */
        const uint64_t parts[] = {file.st_dev, file.st_ino, (uint64_t)file.st_size, (uint64_t)file.st_ctim.tv_sec,
                                  (uint64_t)file.st_ctim.tv_nsec};
        for (size_t k = 0; k < STELE_ARRAY_LEN(parts); k++)
            stamp = (stamp ^ parts[k]) * UINT64_C(1099511628211) + 1;
    }
    return stamp;
}

enum stele_err stele_tls_new(struct stele_mem *mem, const struct stele_tls_options *options, struct stele_tls **out_tls,
                             struct stele_error *error)
{
    struct stele_tls_options own = *options;
    const char **texts[] = {&own.certificate.path, &own.certificate.password, &own.key,       &own.key_password,
                            &own.ca.path,          &own.ca.password,          &own.protocols, &own.cipher_suites};
    size_t bytes = 0;
    for (size_t i = 0; i < STELE_ARRAY_LEN(texts); i++)
        bytes += strlen(*texts[i]) + 1;
    struct stele_tls *tls = stele_mem_alloc(mem, STELE_MEM_TLS, sizeof(*tls) + bytes);
    if (tls == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    for (size_t i = 0; i < STELE_ARRAY_LEN(texts); i++) {
        bytes = strlen(*texts[i]) + 1;
        *texts[i] = memcpy(tls->texts + tls->text_bytes, *texts[i], bytes);
        tls->text_bytes += bytes;
    }
    tls->mem = mem;
    tls->options = own;
    pthread_mutex_init(&tls->lock, NULL);
    tls->loaded_stamp = tls->seen_stamp = stamp_files(&own);
    enum stele_err err = stele_tls__load(&own, &tls->loaded, error);
    if (err != STELE_OK) {
        stele_tls_free(tls);
        return err;
    }
    *out_tls = tls;
    return STELE_OK;
}

void stele_tls_free(struct stele_tls *tls)
{
    if (tls == NULL)
        return;
    SSL_CTX_free(tls->loaded.context);
    pthread_mutex_destroy(&tls->lock);
    OPENSSL_cleanse(tls->texts, tls->text_bytes);
    stele_mem_free(tls->mem, tls);
}

struct stele_tls_status stele_tls_status(struct stele_tls *tls)
{
    pthread_mutex_lock(&tls->lock);
    struct stele_tls_status status = tls->loaded.status;
    pthread_mutex_unlock(&tls->lock);
    return status;
}

bool stele_tls_has_truststore(const struct stele_tls *tls)
{
    return tls->options.ca.path[0] != 0;
}

static bool covers(const struct stele_tls_loaded *loaded, const char *host)
{
    X509 *certificate = SSL_CTX_get0_certificate(loaded->context);
    if (certificate == NULL || host[0] == 0)
        return false;
    const int of_ip = X509_check_ip_asc(certificate, host, 0); /* -2: it is no IP address */
    return (of_ip != -2 ? of_ip : X509_check_host(certificate, host, 0, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL)) ==
           1;
}

bool stele_tls_name_warning(const struct stele_tls *tls, struct stele_error *out_warning)
{
    const struct stele_tls_options *options = &tls->options;
    const X509 *certificate = SSL_CTX_get0_certificate(tls->loaded.context);
    const char *who = options->connects ? "other nodes and clients" : "clients";
    if (certificate == NULL || options->skips_host_check)
        return false;
    const bool has_names = X509_get_ext_by_NID(certificate, NID_subject_alt_name, -1) >= 0;
    if (!stele_host_is_any(options->host) && !covers(&tls->loaded, options->host))
        (void)stele_error_set(out_warning, STELE_INVALID_CONFIG,
                              "the certificate in %.200s %s %.100s, so %s will reject it: add that host to its "
                              "subjectAltName",
                              options->certificate.path, has_names ? "is not valid for" : "has no subjectAltName for",
                              options->host, who);
    else if (!has_names)
        (void)stele_error_set(out_warning, STELE_INVALID_CONFIG,
                              "the certificate in %.200s has no subjectAltName, so %s may reject it: issue it with "
                              "each host name and IP address of this node",
                              options->certificate.path, who);
    else
        return false;
    return true;
}

static enum stele_err check_dates(const struct stele_tls_options *options, const struct stele_tls_loaded *loaded,
                                  struct stele_error *error)
{
    const int64_t now_s = stele_clock_wall_ms() / 1000;
    const bool has_expired = loaded->status.expiry_s != 0 && loaded->status.expiry_s <= now_s;
    char time[STELE_TLS_TIME_BYTES];
    if (!has_expired && loaded->valid_from_s <= now_s)
        return STELE_OK;
    stele_tls_format_time(has_expired ? loaded->status.expiry_s : loaded->valid_from_s, time);
    return stele_error_set(error, STELE_INVALID_CONFIG, "the certificate in %.200s, or an issuer, %s %s: %s",
                           options->certificate.path, has_expired ? "expired at" : "is not valid before", time,
                           has_expired ? "renew it" : "check this machine's clock");
}

static enum stele_err check_trust(const struct stele_tls_options *options, const struct stele_tls_loaded *loaded,
                                  struct stele_error *error)
{
    if (!options->is_node || !options->connects || loaded->own_verdict == X509_V_OK)
        return STELE_OK;
    if (loaded->lacks_usage || loaded->own_verdict == X509_V_ERR_INVALID_PURPOSE)
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "other nodes would reject the certificate in %.200s (%s): issue it with the extended "
                               "key usages serverAuth and clientAuth",
                               options->certificate.path, X509_verify_cert_error_string(X509_V_ERR_INVALID_PURPOSE));
    return stele_error_set(error, STELE_INVALID_CONFIG,
                           "other nodes would reject the certificate in %.200s (%s) if they have this node's "
                           "truststore: first add its CA to ssl.truststore.location on every node",
                           options->certificate.path, X509_verify_cert_error_string(loaded->own_verdict));
}

enum stele_err stele_tls_check_dates(const struct stele_tls *tls, struct stele_error *error)
{
    return check_dates(&tls->options, &tls->loaded, error);
}

enum stele_err stele_tls_check_trust(const struct stele_tls *tls, struct stele_error *error)
{
    return check_trust(&tls->options, &tls->loaded, error);
}

/* A mistake would show only at the next connection, possibly days later. */
static enum stele_err check_replacement(const struct stele_tls *tls, const struct stele_tls_loaded *next,
                                        struct stele_error *error)
{
    const struct stele_tls_options *options = &tls->options;
    const enum stele_err err = check_dates(options, next, error);
    if (err != STELE_OK)
        return err;
    if (covers(&tls->loaded, options->host) && !covers(next, options->host))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "the certificate in %.200s is not valid for %.200s, which this node advertises: add "
                               "that to its subjectAltName",
                               options->certificate.path, options->host);
    return tls->loaded.own_verdict == X509_V_OK ? check_trust(options, next, error) : STELE_OK;
}

static enum stele_tls_reload replace(struct stele_tls *tls, struct stele_error *error)
{
    struct stele_tls_loaded next;
    if (stele_tls__load(&tls->options, &next, error) != STELE_OK)
        return STELE_TLS_RELOAD_FAILED;
    if (check_replacement(tls, &next, error) != STELE_OK) {
        SSL_CTX_free(next.context);
        return STELE_TLS_RELOAD_FAILED;
    }
    pthread_mutex_lock(&tls->lock);
    SSL_CTX *previous = tls->loaded.context;
    tls->loaded = next;
    pthread_mutex_unlock(&tls->lock);
    SSL_CTX_free(previous); /* each of its sessions holds a reference */
    return STELE_TLS_RELOADED;
}

enum stele_tls_reload stele_tls_reload(struct stele_tls *tls, struct stele_error *error)
{
    enum stele_tls_reload result = STELE_TLS_UNCHANGED;
    if (atomic_exchange(&tls->is_reloading, true))
        return result;
    const uint64_t stamp = stamp_files(&tls->options);
    if (stamp != tls->loaded_stamp && (stamp == tls->seen_stamp || !tls->options.is_node))
        result = replace(tls, error);
    tls->seen_stamp = stamp;
    /* After a failure, even the previous files count as a change, so that the owner learns of the recovery. */
    if (result != STELE_TLS_UNCHANGED)
        tls->loaded_stamp = result == STELE_TLS_RELOADED ? stamp : 0;
    tls->is_reloading = false;
    return result;
}

SSL *stele_tls__session(struct stele_tls *tls)
{
    if (!tls->options.is_node)
        (void)stele_tls_reload(tls, NULL); /* a library has no log */
    pthread_mutex_lock(&tls->lock);
    SSL *ssl = SSL_new(tls->loaded.context);
    pthread_mutex_unlock(&tls->lock);
    return ssl;
}
