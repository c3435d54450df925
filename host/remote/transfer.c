#include "host/remote/transfer.h"

#include "base/address.h"
#include "base/check.h"
#include "base/guard.h"
#include "host/remote/curl_library.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum {
    CONNECT_MS = 10000,
    POLL_MS = 1000,
    BUFFER_BYTES = 128 << 10,
    FIRST_BODY_BYTES = 4096,
    STALL_BYTES_PER_SECOND = 1024,
    CONNECTIONS_MAX = 2,
    CA_CACHE_SECONDS = 60,
};

struct exchange {
    struct stele_transfer *transfer;
    const struct stele_curl *curl;
    struct stele_url_server server;
    CURL *easy;
    struct curl_slist *headers;
    int64_t sent;
    size_t unyielded_bytes;
    struct stele_buf *body;
    enum stele_err callback_err;
    char reason[CURL_ERROR_SIZE];
};

bool stele_url_server(const char *url, struct stele_url_server *out_server)
{
    out_server->has_tls = strncasecmp(url, "https://", 8) == 0;
    if (!out_server->has_tls && strncasecmp(url, "http://", 7) != 0)
        return false;
    for (const char *at = url; *at != '\0'; at++) {
        if ((uint8_t)*at <= ' ' || *at == 0x7f)
            return false;
    }
    const char *start = strchr(url, '/') + 2;
    const char *end = start + strcspn(start, "/?#");
    const char *login_end = memrchr(start, '@', (size_t)(end - start));
    if (login_end != NULL)
        start = login_end + 1;
    if (end - start >= STELE_URL_SERVER_BYTES)
        return false;
    (void)snprintf(out_server->address, sizeof(out_server->address), "%.*s", (int)(end - start), start);
    const bool is_ipv6 = out_server->address[0] == '[';
    const char *host = out_server->address + is_ipv6;
    const size_t host_bytes = strcspn(host, is_ipv6 ? "]" : ":");
    memcpy(out_server->host, host, host_bytes);
    out_server->host[host_bytes] = '\0';
    const char *port = host + host_bytes + (is_ipv6 && host[host_bytes] == ']');
    return host_bytes > 0 && (*port == '\0' || (*port == ':' && port[1 + strspn(port + 1, "0123456789")] == '\0'));
}

/* libcurl's callbacks. */

static int status_of(const struct exchange *exchange)
{
    long status = 0;
    (void)exchange->curl->easy_getinfo(exchange->easy, CURLINFO_RESPONSE_CODE, &status);
    return (int)status;
}

static enum stele_err append_body(struct exchange *exchange, const char *bytes, size_t count)
{
    struct stele_buf *body = exchange->body;
    const size_t limit = exchange->transfer->request.max_response_bytes;
    if (count > limit - body->count)
        return STELE_TOO_LARGE;
    if (body->count + count >= body->capacity) {
        body = stele_buf_grow(body, STELE_MEM_HOST, stele_min_size(2 * (body->count + count), limit) + 1);
        if (body == NULL)
            return STELE_NO_MEMORY;
        exchange->body = body;
    }
    memcpy(body->bytes + body->count, bytes, count);
    body->count += count;
    return STELE_OK;
}

static size_t on_write(char *bytes, size_t one, size_t count, void *arg)
{
    struct exchange *exchange = arg;
    struct stele_transfer *transfer = exchange->transfer;
    const int status = status_of(exchange);
    (void)one;
    if (transfer->write == NULL || status / 100 != 2)
        exchange->callback_err = append_body(exchange, bytes, count);
    else if (!transfer->write(transfer, status, (const uint8_t *)bytes, count))
        exchange->callback_err = STELE_TOO_LARGE;
    if ((exchange->unyielded_bytes += count) >= STELE_TRANSFER_YIELD_BYTES) {
        exchange->unyielded_bytes = 0;
        (void)sched_yield();
    }
    return exchange->callback_err == STELE_OK ? count : 0;
}

static size_t on_header(char *bytes, size_t one, size_t count, void *arg)
{
    const struct exchange *exchange = arg;
    char line[256];
    (void)one;
    if (exchange->transfer->header != NULL) {
        (void)snprintf(line, sizeof(line), "%.*s", (int)stele_min_size(count, sizeof(line) - 1), bytes);
        line[strcspn(line, "\r\n")] = '\0';
        exchange->transfer->header(exchange->transfer, line);
    }
    return count;
}

static size_t on_read(char *out, size_t one, size_t room, void *arg)
{
    struct exchange *exchange = arg;
    struct stele_transfer *transfer = exchange->transfer;
    const size_t count = stele_min_size(room, transfer->request.body_bytes - (size_t)exchange->sent);
    (void)one;
    if (count == 0)
        return 0;
    if (transfer->read == NULL) {
        memcpy(out, (const uint8_t *)transfer->request.body + exchange->sent, count);
    } else if (!transfer->read(transfer, exchange->sent, out, count)) {
        exchange->callback_err = STELE_IO;
        return CURL_READFUNC_ABORT;
    }
    exchange->sent += (int64_t)count;
    return count;
}

/* libcurl sends a request again when the server had closed the connection that it reused. */
static int on_seek(void *arg, curl_off_t pos, int origin)
{
    struct exchange *exchange = arg;
    if (origin != SEEK_SET || pos < 0 || (uint64_t)pos > exchange->transfer->request.body_bytes)
        return CURL_SEEKFUNC_FAIL;
    exchange->sent = pos;
    return CURL_SEEKFUNC_OK;
}

/* Options. Each function returns false if libcurl refuses one. */

#define SET(option, value) (exchange->curl->easy_setopt(exchange->easy, CURLOPT_##option, (value)) == CURLE_OK)

static bool add_header(struct exchange *exchange, const char *header)
{
    struct curl_slist *headers = exchange->curl->slist_append(exchange->headers, header);
    if (headers != NULL)
        exchange->headers = headers;
    return headers != NULL;
}

static bool set_request(struct exchange *exchange)
{
    const struct stele_http_request *request = &exchange->transfer->request;
    const char *method = request->method != NULL ? request->method : "GET";
    bool is_ok = SET(URL, request->url) && SET(CUSTOMREQUEST, method) && SET(USERAGENT, "stele/" STELE_VERSION) &&
                 SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(WRITEFUNCTION, on_write) &&
                 SET(WRITEDATA, exchange) && SET(HEADERFUNCTION, on_header) && SET(HEADERDATA, exchange) &&
                 SET(BUFFERSIZE, (long)BUFFER_BYTES);
    /* A PUT is set up as a POST too. Only then does every release wait for 100 Continue just above 1 MiB. */
    if (strcmp(method, "PUT") == 0 || strcmp(method, "POST") == 0)
        is_ok = is_ok && SET(POST, 1L) && SET(POSTFIELDSIZE_LARGE, (curl_off_t)request->body_bytes) &&
                SET(READFUNCTION, on_read) && SET(READDATA, exchange) && SET(SEEKFUNCTION, on_seek) &&
                SET(SEEKDATA, exchange) && SET(UPLOAD_BUFFERSIZE, (long)BUFFER_BYTES);
    for (const char *const *header = request->headers; header != NULL && *header != NULL; header++)
        is_ok = is_ok && add_header(exchange, *header);
    return is_ok && SET(HTTPHEADER, exchange->headers);
}

static bool set_security(struct exchange *exchange)
{
    const struct stele_transfer *transfer = exchange->transfer;
    const struct stele_http_request *request = &transfer->request;
    const char *ca_file = request->ca_file != NULL ? request->ca_file : getenv("SSL_CERT_FILE");
    bool is_ok = SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    if (ca_file != NULL) {
        is_ok = is_ok && SET(CAINFO, ca_file);
        (void)SET(CAPATH, (const char *)NULL); /* a TLS backend without directories refuses it */
    }
#if LIBCURL_VERSION_NUM >= 0x075700
    (void)SET(CA_CACHE_TIMEOUT, (long)CA_CACHE_SECONDS);
    (void)SET(QUICK_EXIT, 1L); /* a cancel does not wait for a name server */
#endif
    if (request->user != NULL)
        is_ok = is_ok && SET(USERNAME, request->user) && SET(PASSWORD, request->password);
    if (transfer->is_direct || stele_host_is_loopback(exchange->server.host))
        is_ok = is_ok && SET(NOPROXY, "*");
    return is_ok;
}

static bool set_limits(struct exchange *exchange)
{
    const struct stele_transfer *transfer = exchange->transfer;
    return SET(ERRORBUFFER, exchange->reason) && SET(NOSIGNAL, 1L) && SET(TCP_KEEPALIVE, 1L) &&
           SET(TIMEOUT_MS, (long)stele_min_i64(transfer->request.timeout_ms, INT32_MAX)) &&
           SET(CONNECTTIMEOUT_MS, (long)CONNECT_MS) && SET(LOW_SPEED_TIME, (long)transfer->stall_seconds) &&
           SET(LOW_SPEED_LIMIT, (long)STALL_BYTES_PER_SECOND);
}

/* Running. */

static enum stele_err check_request(struct exchange *exchange, struct stele_error *error)
{
    const struct stele_http_request *request = &exchange->transfer->request;
    if (!stele_url_server(request->url, &exchange->server))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "invalid URL: write http://HOST[:PORT]/PATH or https://HOST[:PORT]/PATH");
    for (const char *const *header = request->headers; header != NULL && *header != NULL; header++) {
        if (strpbrk(*header, "\r\n") != NULL)
            return stele_error_set(error, STELE_INVALID_CONFIG, "a header for %s has a line break",
                                   exchange->server.address);
    }
    return STELE_OK;
}

static enum stele_err open_session(struct stele_transfer_session *session, struct stele_error *error)
{
    if (session->multi != NULL)
        return STELE_OK;
    session->curl = stele_curl_load(error);
    if (session->curl == NULL)
        return STELE_INVALID_CONFIG;
    CURLM *multi = session->curl->multi_init();
    if (multi == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "no memory or file descriptors are left for an HTTP request");
    (void)session->curl->multi_setopt(multi, CURLMOPT_MAXCONNECTS, (long)CONNECTIONS_MAX);
    session->multi = multi;
    return STELE_OK;
}

static CURLcode perform(struct stele_transfer_session *session, struct exchange *exchange)
{
    const struct stele_curl *curl = session->curl;
    CURLM *multi = session->multi;
    CURLcode code = CURLE_OUT_OF_MEMORY;
    int count = 0;
    if (curl->multi_add_handle(multi, exchange->easy) != CURLM_OK)
        return code;
    while (!session->is_cancelled && curl->multi_perform(multi, &count) == CURLM_OK) {
        const CURLMsg *message = curl->multi_info_read(multi, &count);
        if (message != NULL) {
            code = message->data.result;
            break;
        }
        if (curl->multi_poll(multi, NULL, 0, POLL_MS, NULL) != CURLM_OK)
            break;
    }
    (void)curl->multi_remove_handle(multi, exchange->easy);
    return code;
}

/* libcurl has one code for a handshake that the server refused and for a connection that was lost during it. Only the
 * text tells them apart. These are the words of OpenSSL and GnuTLS. */
static bool is_tls_refusal(const char *reason)
{
    return (strstr(reason, "SSL routines") != NULL && strstr(reason, "unexpected eof") == NULL) ||
           strstr(reason, "TLS packet") != NULL || strstr(reason, "alert") != NULL;
}

static enum stele_err explain(const struct exchange *exchange, CURLcode code, struct stele_error *error)
{
    const char *server = exchange->server.address;
    const char *reason = exchange->reason[0] != '\0' ? exchange->reason : exchange->curl->easy_strerror(code);
    if (exchange->callback_err == STELE_TOO_LARGE)
        return stele_error_set(error, STELE_TOO_LARGE, "the response of %s is larger than %zu bytes", server,
                               exchange->transfer->request.max_response_bytes);
    if (exchange->callback_err == STELE_IO)
        return stele_error_set(error, STELE_IO, "cannot read the data to send to %s", server);
    if (exchange->callback_err == STELE_NO_MEMORY || code == CURLE_OUT_OF_MEMORY)
        return stele_error_set(error, STELE_NO_MEMORY, "no memory is left for a request to %s", server);
    /* libcurl quotes the whole URL of a proxy that it cannot use, with its password. */
    if (strncmp(reason, "Unsupported proxy", strlen("Unsupported proxy")) == 0 && STELE_GUARD(1705))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "invalid proxy for %s: write http://[USER:PASSWORD@]HOST:PORT in https_proxy, "
                               "http_proxy or all_proxy, and percent-encode the password",
                               server);
    if (code == CURLE_OPERATION_TIMEDOUT)
        return stele_error_set(error, STELE_REQUEST_TIMED_OUT, "the request to %s timed out: %s", server, reason);
    if (code == CURLE_URL_MALFORMAT)
        return stele_error_set(error, STELE_INVALID_CONFIG, "invalid URL for %s", server);
    if (code == CURLE_SSL_CACERT_BADFILE)
        return stele_error_set(error, STELE_INVALID_CONFIG, "cannot read the CA certificates, which must be PEM: %s",
                               reason);
    if (code == CURLE_PEER_FAILED_VERIFICATION)
        return stele_error_set(error, STELE_TLS_FAILED,
                               "the certificate of %s is not trusted (%s); check the host name and the CA file", server,
                               reason);
    if (code == CURLE_SSL_CONNECT_ERROR && !is_tls_refusal(reason))
        return stele_error_set(error, STELE_UNREACHABLE, "the connection to %s was lost during the TLS handshake: %s",
                               server, reason);
    if (code == CURLE_SSL_CONNECT_ERROR)
        return stele_error_set(
            error, STELE_TLS_FAILED,
            "the TLS handshake with %s failed (%s); if it serves no TLS, its URL must begin with http://", server,
            reason);
    return stele_error_set(error, STELE_UNREACHABLE, "the request to %s failed: %s", server, reason);
}

static enum stele_err run(struct stele_transfer_session *session, struct stele_mem *mem, struct exchange *exchange,
                          struct stele_error *error)
{
    exchange->curl = session->curl;
    exchange->easy = session->curl->easy_init();
    exchange->body = stele_buf_new(mem, STELE_MEM_HOST, FIRST_BODY_BYTES);
    if (exchange->easy == NULL || exchange->body == NULL)
        return explain(exchange, CURLE_OUT_OF_MEMORY, error);
    exchange->body->is_secret = true;
    if (!set_request(exchange) || !set_security(exchange) || !set_limits(exchange))
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "libcurl refuses an option; install version 7.75 or later, with TLS");
    const CURLcode code = perform(session, exchange);
    if (code == CURLE_OK)
        return STELE_OK;
    if (session->is_cancelled)
        return stele_error_set(error, STELE_CANCELLED, "the request to %s was cancelled", exchange->server.address);
    return explain(exchange, code, error);
}

enum stele_err stele_transfer_run(struct stele_transfer_session *session, struct stele_mem *mem,
                                  struct stele_transfer *transfer, struct stele_http_response *out_response)
{
    STELE_ASSERT(transfer->request.timeout_ms > 0 && transfer->request.max_response_bytes > 0);
    struct exchange exchange = {.transfer = transfer};
    *out_response = (struct stele_http_response){.status = 0};
    enum stele_err err = check_request(&exchange, &out_response->error);
    if (err == STELE_OK)
        err = open_session(session, &out_response->error);
    if (err != STELE_OK)
        return err;
    err = run(session, mem, &exchange, &out_response->error);
    if (err == STELE_OK) {
        exchange.body->bytes[exchange.body->count] = '\0';
        out_response->status = status_of(&exchange);
        out_response->body = stele_buf_ref(exchange.body);
    }
    stele_buf_unref(exchange.body);
    session->curl->easy_cleanup(exchange.easy);
    session->curl->slist_free_all(exchange.headers);
    return err;
}

void stele_transfer_cancel(struct stele_transfer_session *session)
{
    session->is_cancelled = true;
    CURLM *multi = session->multi;
    if (multi != NULL)
        (void)session->curl->multi_wakeup(multi);
}

void stele_transfer_session_close(struct stele_transfer_session *session)
{
    if (session->multi != NULL)
        (void)session->curl->multi_cleanup(session->multi);
    session->multi = NULL;
}
