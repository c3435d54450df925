/* One blocking HTTP exchange through libcurl. Invariants 1 and 4 of base/http.h hold here. The variables http_proxy,
 * https_proxy and no_proxy apply, except to loopback addresses. */
#ifndef STELE_HOST_REMOTE_TRANSFER_H
#define STELE_HOST_REMOTE_TRANSFER_H

#include "base/http.h"

struct stele_curl;

/** The open connections of one thread. Zero it before its first use. */
struct stele_transfer_session {
    const struct stele_curl *curl;
    void *_Atomic multi;
    _Atomic bool is_cancelled; /* every transfer fails until the owner clears it */
};

/* A thread that receives yields the CPU after so many bytes. Linux would otherwise let it run until its next tick, up
 * to 4 ms, while shards and local clients wait. */
enum { STELE_TRANSFER_YIELD_BYTES = 128 << 10 };

/** Fails the running transfer with CANCELLED. Any thread may call it. */
void stele_transfer_cancel(struct stele_transfer_session *session);
void stele_transfer_session_close(struct stele_transfer_session *session);

struct stele_transfer {
    struct stele_http_request request;
    bool is_direct;    /* no proxy is used */
    int stall_seconds; /* it times out when less than 1 KiB/s has moved for so long; 0: never */
    /* Supplies the request's `body_bytes` instead of its `body`. False fails the transfer with IO. May be NULL. */
    bool (*read)(struct stele_transfer *transfer, int64_t pos, void *out, size_t count);
    /* Takes the body of a 2xx response, which then counts against no limit and leaves the response's `body` empty.
     * False fails the transfer with TOO_LARGE. May be NULL. */
    bool (*write)(struct stele_transfer *transfer, int status, const uint8_t *bytes, size_t count);
    /* Sees each header line of the response, without its line end, cut to 255 bytes. May be NULL. */
    void (*header)(struct stele_transfer *transfer, const char *line);
};

/** Runs the exchange, and fills `out_response` as base/http.h describes. Returns the response's error. */
enum stele_err stele_transfer_run(struct stele_transfer_session *session, struct stele_mem *mem,
                                  struct stele_transfer *transfer, struct stele_http_response *out_response);

enum { STELE_URL_SERVER_BYTES = 300 };

struct stele_url_server {
    bool has_tls;
    char address[STELE_URL_SERVER_BYTES]; /* HOST or HOST:PORT, as written */
    char host[STELE_URL_SERVER_BYTES];    /* an IPv6 address without its brackets */
};

/** False unless `url` begins with http:// or https:// and a host, and has no space or control character. */
STELE_MUST_CHECK bool stele_url_server(const char *url, struct stele_url_server *out_server);

#endif
