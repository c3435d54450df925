/* An HTTP server on loopback whose responses a test writes by hand. Each connection has a thread. */
#ifndef STELE_HOST_TEST_MOCK_SERVER_H
#define STELE_HOST_TEST_MOCK_SERVER_H

#include "base/types.h"

struct stele_mock_server;

struct stele_mock_request {
    char head[8192]; /* the request line and the headers */
    uint8_t *body;   /* followed by a NUL */
    size_t body_bytes;
};

/** `pem` has a key and a certificate; NULL: no TLS. */
struct stele_mock_server *stele_mock_server_new(const char *pem);
void stele_mock_server_free(struct stele_mock_server *server);
/** "http://127.0.0.1:PORT", or the same with https. */
const char *stele_mock_server_url(const struct stele_mock_server *server);

/** Queues the response to a later request. `headers` has lines that end in \r\n. A status of 0 closes the connection
 * instead. A request for which none is queued never gets a response. */
void stele_mock_server_respond(struct stele_mock_server *server, int status, const char *headers, const char *body);
/** From now on it closes each new connection at once, as a proxy does whose server is down. */
void stele_mock_server_drop_connections(struct stele_mock_server *server);
/** Waits for the request with that number, from 0. Valid until the server is freed. */
const struct stele_mock_request *stele_mock_server_request(struct stele_mock_server *server, int number);
int stele_mock_server_request_count(struct stele_mock_server *server);

#endif
