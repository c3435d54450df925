/* The TLS session of a connection: how it begins, reaches memory, fails and ends. */
#include "host/net/tcp_tls.h"

#include "base/address.h"
#include "base/guard.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { OUTPUT_BYTES_MAX = 2 * STELE_TLS_BATCH_RECORDS * STELE_TLS_WIRE_BYTES };

bool stele_tcp__tls_prepare(struct stele_tcp *tcp)
{
    if (tcp->tls_scratch == NULL) /* not zeroed, so that it becomes resident only with use */
        tcp->tls_scratch = stele_mem_raw(tcp->mem, STELE_MEM_TLS, sizeof(*tcp->tls_scratch));
    return tcp->tls_scratch != NULL;
}

void stele_tcp_connect_with(struct stele_tcp *tcp, struct stele_tls *tls)
{
    tcp->tls = tls;
}

bool stele_tcp__tls_keep_output(struct stele_conn *conn, const uint8_t *bytes, size_t count)
{
    struct stele_tcp_tls *tls = conn->tls;
    const size_t end = tls->output_at + tls->output_bytes;
    uint8_t *output = end + count <= OUTPUT_BYTES_MAX
                          ? stele_mem_resize(conn->tcp->mem, STELE_MEM_TLS, tls->output, end + count)
                          : NULL;
    if (output == NULL)
        return false;
    memcpy(output + end, bytes, count);
    tls->output = output;
    tls->output_bytes += count;
    return true;
}

/* OpenSSL's side. */

static int bio_read(BIO *bio, char *out, size_t bytes, size_t *out_count)
{
    struct stele_tcp_tls *tls = ((struct stele_conn *)BIO_get_data(bio))->tls;
    BIO_clear_retry_flags(bio);
    *out_count = stele_min_size(bytes, tls->input_bytes);
    if (*out_count == 0) {
        tls->is_starved = true;
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(out, tls->input, *out_count);
    tls->input += *out_count;
    tls->input_bytes -= *out_count;
    return 1;
}

static int bio_write(BIO *bio, const char *bytes, size_t count, size_t *out_count)
{
    struct stele_conn *conn = BIO_get_data(bio);
    struct stele_tls_scratch *scratch = conn->tcp->tls_scratch;
    BIO_clear_retry_flags(bio);
    /* A peer that negotiates short records can overflow the scratch memory; the rest then follows in `output`. */
    conn->tls->is_staging = conn->tls->is_staging && count <= sizeof(scratch->staged) - scratch->staged_bytes;
    if (conn->tls->is_staging) {
        memcpy(scratch->staged + scratch->staged_bytes, bytes, count);
        scratch->staged_bytes += count;
    } else if (!stele_tcp__tls_keep_output(conn, (const uint8_t *)bytes, count)) {
        ERR_raise(ERR_LIB_BIO, ERR_R_MALLOC_FAILURE);
        return 0;
    }
    conn->tls->key_bytes += count;
    *out_count = count;
    return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

/* One for the process, since sessions outlive the net that created them. NULL: out of memory. */
static BIO_METHOD *bio_method(void)
{
    static _Atomic(BIO_METHOD *) shared;
    BIO_METHOD *method = shared, *none = NULL;
    if (method != NULL || (method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "stele")) == NULL)
        return method;
    (void)BIO_meth_set_read_ex(method, bio_read);
    (void)BIO_meth_set_write_ex(method, bio_write);
    (void)BIO_meth_set_ctrl(method, bio_control);
    if (!atomic_compare_exchange_strong(&shared, &none, method))
        BIO_meth_free(method);
    return shared;
}

/* Only explains; the verdict is OpenSSL's. */
static int on_verified(int is_valid, X509_STORE_CTX *store)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct stele_conn *conn = BIO_get_data(SSL_get_rbio(ssl));
    if (!is_valid) {
        stele_tls__explain_rejection(conn->tls->config, ssl, store, &conn->tcp->tls_scratch->failure);
        conn->tls->has_failed = true;
    }
    return is_valid;
}

/* Beginning. */

enum stele_err stele_tcp__tls_attach(struct stele_conn *conn, struct stele_tls *config)
{
    conn->tls =
        stele_tcp__tls_prepare(conn->tcp) ? stele_mem_alloc(conn->tcp->mem, STELE_MEM_TLS, sizeof(*conn->tls)) : NULL;
    if (conn->tls == NULL)
        return STELE_NO_MEMORY;
    conn->tls->config = config;
    return STELE_OK;
}

static enum stele_err expect_host(SSL *ssl, const char *address, bool skips_check)
{
    char host[STELE_HOST_BYTES];
    struct in6_addr ip;
    int32_t port = 0;
    if (stele_address_split(address, host, &port) != STELE_OK)
        return STELE_INVALID_ARGUMENT;
    size_t length = strcspn(host, "%"); /* a certificate has no IPv6 zone and no final dot */
    length -= length > 0 && host[length - 1] == '.';
    host[length] = 0;
    if (length == 0 || host[0] == '.') /* for OpenSSL, these match every host and every subdomain */
        return STELE_INVALID_ARGUMENT;
    const bool is_ip = inet_pton(AF_INET, host, &ip) == 1 || inet_pton(AF_INET6, host, &ip) == 1;
    if (!is_ip && SSL_set_tlsext_host_name(ssl, host) != 1)
        return STELE_NO_MEMORY;
    if (skips_check)
        return STELE_OK;
    X509_VERIFY_PARAM *check = SSL_get0_param(ssl);
    X509_VERIFY_PARAM_set_hostflags(check, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    const int is_set =
        is_ip ? X509_VERIFY_PARAM_set1_ip_asc(check, host) : X509_VERIFY_PARAM_set1_host(check, host, length);
    return is_set == 1 ? STELE_OK : STELE_NO_MEMORY;
}

static enum stele_err open_session(struct stele_conn *conn, const char *address)
{
    static const int modes[] = {[STELE_TLS_AUTH_NONE] = SSL_VERIFY_NONE,
                                [STELE_TLS_AUTH_REQUESTED] = SSL_VERIFY_PEER,
                                [STELE_TLS_AUTH_REQUIRED] = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT};
    struct stele_tcp_tls *tls = conn->tls;
    const struct stele_tls_options *options = &tls->config->options;
    const BIO_METHOD *method = bio_method();
    tls->ssl = stele_tls__session(tls->config);
    BIO *bio = tls->ssl != NULL && method != NULL ? BIO_new(method) : NULL;
    if (bio == NULL)
        return STELE_NO_MEMORY;
    BIO_set_data(bio, conn);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls->ssl, bio, bio);
    SSL_set_verify(tls->ssl, address != NULL ? SSL_VERIFY_PEER : modes[options->client_auth], on_verified);
    if (address == NULL) {
        SSL_set_accept_state(tls->ssl);
        return STELE_OK;
    }
    tls->opener = getpid();
    SSL_set_connect_state(tls->ssl);
    return expect_host(tls->ssl, address, options->skips_host_check);
}

enum stele_err stele_tcp__tls_open(struct stele_conn *conn, const char *address)
{
    enum stele_err err = open_session(conn, address);
    if (err != STELE_OK)
        ERR_clear_error();
    return err;
}

/* Ending. */

static void report(struct stele_conn *conn)
{
    struct stele_env *env = stele_loop_env(conn->tcp->loop);
    const struct stele_tls_failure *failure = &conn->tcp->tls_scratch->failure;
    conn->tls->has_failed = failure->text[0] != 0;
    if (conn->tls->has_failed && !conn->tls->has_data)
        STELE_METRIC_ADD(env->metrics, tls_failures, 1);
    if (conn->tls->has_failed)
        stele_trace(env, STELE_TRACE_TLS_FAILED, conn->peer, failure->text, 0, 0, 0);
    if (failure->err == STELE_TLS_FAILED && STELE_GUARD(1556))
        stele_tcp__forgo_reset(conn);
    /* A connection that has worked is worth another attempt. */
    stele_tcp__conn_lost(conn, failure->err == STELE_TLS_FAILED && conn->tls->has_data ? STELE_IO : failure->err);
}

void stele_tcp__tls_fail(struct stele_conn *conn)
{
    if (conn->tls->has_failed)
        ERR_clear_error();
    else
        stele_tls__explain_error(conn->tls->config, conn->tls->ssl, &conn->tcp->tls_scratch->failure);
    report(conn);
}

void stele_tcp__tls_refuse(struct stele_conn *conn, enum stele_err err, const char *text)
{
    struct stele_tls_failure *failure = &conn->tcp->tls_scratch->failure;
    failure->err = err;
    (void)snprintf(failure->text, sizeof(failure->text), "%s", text);
    report(conn);
}

/* Sends the last alert, if the socket takes it. A forked child must close an inherited connection silently, so only
 * accepted connections announce an orderly end. One that is reset does not: its peer would read the alert first. */
void stele_tcp__tls_end(struct stele_conn *conn)
{
    struct stele_tcp_tls *tls = conn->tls;
    stele_tcp__tls_handshake_free(conn);
    const bool is_orderly = tls->opener == 0 && tls->is_established && !tls->has_failed && tls->output_bytes == 0 &&
                            conn->count == 0 && (!conn->resets || !STELE_GUARD(1557));
    if (is_orderly && SSL_shutdown(tls->ssl) < 0)
        ERR_clear_error();
    if (tls->output_bytes > 0 && (is_orderly || tls->has_failed))
        (void)send(conn->fd, tls->output + tls->output_at, tls->output_bytes, MSG_NOSIGNAL);
}

void stele_tcp__tls_free(struct stele_conn *conn)
{
    struct stele_mem *mem = conn->tcp->mem;
    SSL_free(conn->tls->ssl);
    stele_mem_free(mem, conn->tls->subject);
    stele_mem_free(mem, conn->tls->legacy_subject);
    stele_mem_free(mem, conn->tls->kept_input);
    stele_mem_free(mem, conn->tls->output);
    stele_mem_free(mem, conn->tls);
}

struct stele_conn_security stele_tcp__security(struct stele_conn *conn)
{
    if (conn->tls == NULL || !conn->tls->is_established)
        return (struct stele_conn_security){.is_encrypted = false};
    return (struct stele_conn_security){
        .is_encrypted = true, .subject = conn->tls->subject, .legacy_subject = conn->tls->legacy_subject};
}

const char *stele_tcp__tls_failure(struct stele_conn *conn)
{
    return conn->tls != NULL && conn->tls->has_failed ? conn->tcp->tls_scratch->failure.text : NULL;
}
