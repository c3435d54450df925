#include "host/test/mock_server.h"

#include "base/check.h"
#include "host/system/thread.h"

#include <netinet/in.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { CONNECTIONS_MAX = 64, REQUESTS_MAX = 64 };

struct connection {
    struct stele_mock_server *server;
    pthread_t thread;
    int fd;
    SSL *tls;
};

struct stele_mock_server {
    int fd;
    SSL_CTX *tls;
    char url[40];
    pthread_t thread;
    struct connection connections[CONNECTIONS_MAX];
    int connection_count;
    _Atomic bool drops_connections;
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t arrived;
    struct stele_mock_request requests[REQUESTS_MAX];
    char *responses[REQUESTS_MAX]; /* by request; empty: close */
    int request_count, response_count;
};

static bool receive(const struct connection *connection, void *out, size_t count)
{
    for (size_t at = 0; at < count;) {
        const ssize_t got = connection->tls != NULL ? SSL_read(connection->tls, (char *)out + at, (int)(count - at))
                                                    : recv(connection->fd, (char *)out + at, count - at, 0);
        if (got <= 0)
            return false;
        at += (size_t)got;
    }
    return true;
}

static bool send_text(const struct connection *connection, const char *text)
{
    if (connection->tls != NULL)
        return SSL_write(connection->tls, text, (int)strlen(text)) > 0;
    return send(connection->fd, text, strlen(text), MSG_NOSIGNAL) > 0;
}

static bool receive_request(const struct connection *connection, struct stele_mock_request *request)
{
    for (size_t at = 0; at < 4 || memcmp(request->head + at - 4, "\r\n\r\n", 4) != 0; at++) {
        if (at + 1 == sizeof(request->head) || !receive(connection, request->head + at, 1))
            return false;
    }
    if (strcasestr(request->head, "\nExpect: 100") != NULL && !send_text(connection, "HTTP/1.1 100 Continue\r\n\r\n"))
        return false;
    const char *length = strcasestr(request->head, "\nContent-Length:");
    request->body_bytes = length != NULL ? strtoul(strchr(length, ':') + 1, NULL, 10) : 0;
    request->body = calloc(request->body_bytes + 1, 1);
    if (receive(connection, request->body, request->body_bytes))
        return true;
    free(request->body);
    return false;
}

static bool serve_request(const struct connection *connection)
{
    struct stele_mock_server *server = connection->server;
    struct stele_mock_request request = {.body = NULL};
    if (!receive_request(connection, &request))
        return false;
    pthread_mutex_lock(&server->lock);
    STELE_ASSERT(server->request_count < REQUESTS_MAX);
    const char *response = server->responses[server->request_count];
    server->requests[server->request_count++] = request;
    if (response == NULL)
        server->response_count = server->request_count;
    pthread_cond_broadcast(&server->arrived);
    pthread_mutex_unlock(&server->lock);
    return response == NULL || (response[0] != '\0' && send_text(connection, response));
}

static void *serve(void *arg)
{
    struct connection *connection = arg;
    bool is_open = !connection->server->drops_connections;
    if (is_open && connection->server->tls != NULL) {
        connection->tls = SSL_new(connection->server->tls);
        is_open = SSL_set_fd(connection->tls, connection->fd) == 1 && SSL_accept(connection->tls) == 1;
    }
    while (is_open)
        is_open = serve_request(connection);
    SSL_free(connection->tls);
    (void)shutdown(connection->fd, SHUT_RDWR);
    return NULL;
}

static void *accept_all(void *arg)
{
    struct stele_mock_server *server = arg;
    for (int fd; (fd = accept(server->fd, NULL, NULL)) >= 0;) {
        STELE_ASSERT(server->connection_count < CONNECTIONS_MAX);
        struct connection *connection = &server->connections[server->connection_count++];
        *connection = (struct connection){.server = server, .fd = fd};
        STELE_ASSERT(stele_thread_start(&connection->thread, serve, connection));
    }
    return NULL;
}

struct stele_mock_server *stele_mock_server_new(const char *pem)
{
    struct stele_mock_server *server = calloc(1, sizeof(*server));
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t address_bytes = sizeof(address);
    STELE_ASSERT(server != NULL);
    server->fd = socket(AF_INET, SOCK_STREAM, 0);
    STELE_ASSERT(server->fd >= 0 && bind(server->fd, (struct sockaddr *)&address, address_bytes) == 0 &&
                 listen(server->fd, CONNECTIONS_MAX) == 0 &&
                 getsockname(server->fd, (struct sockaddr *)&address, &address_bytes) == 0);
    if (pem != NULL) {
        server->tls = SSL_CTX_new(TLS_server_method());
        STELE_ASSERT(SSL_CTX_use_certificate_chain_file(server->tls, pem) == 1 &&
                     SSL_CTX_use_PrivateKey_file(server->tls, pem, SSL_FILETYPE_PEM) == 1);
    }
    (void)snprintf(server->url, sizeof(server->url), "http%s://127.0.0.1:%d", pem != NULL ? "s" : "",
                   ntohs(address.sin_port));
    pthread_mutex_init(&server->lock, NULL);
    pthread_cond_init(&server->arrived, NULL);
    STELE_ASSERT(stele_thread_start(&server->thread, accept_all, server));
    return server;
}

void stele_mock_server_free(struct stele_mock_server *server)
{
    (void)shutdown(server->fd, SHUT_RDWR);
    pthread_join(server->thread, NULL);
    (void)close(server->fd);
    for (int i = 0; i < server->connection_count; i++) {
        (void)shutdown(server->connections[i].fd, SHUT_RDWR);
        pthread_join(server->connections[i].thread, NULL);
        (void)close(server->connections[i].fd);
    }
    for (int i = 0; i < REQUESTS_MAX; i++) {
        free(server->requests[i].body);
        free(server->responses[i]);
    }
    SSL_CTX_free(server->tls);
    pthread_cond_destroy(&server->arrived);
    pthread_mutex_destroy(&server->lock);
    free(server);
}

const char *stele_mock_server_url(const struct stele_mock_server *server)
{
    return server->url;
}

void stele_mock_server_respond(struct stele_mock_server *server, int status, const char *headers, const char *body)
{
    char *response = NULL;
    STELE_ASSERT(asprintf(&response, "HTTP/1.1 %d Mock\r\nContent-Length: %zu\r\n%s\r\n%s", status, strlen(body),
                          headers, body) > 0);
    if (status == 0)
        response[0] = '\0';
    pthread_mutex_lock(&server->lock);
    STELE_ASSERT(server->response_count < REQUESTS_MAX);
    server->responses[server->response_count++] = response;
    pthread_mutex_unlock(&server->lock);
}

void stele_mock_server_drop_connections(struct stele_mock_server *server)
{
    server->drops_connections = true;
}

const struct stele_mock_request *stele_mock_server_request(struct stele_mock_server *server, int number)
{
    pthread_mutex_lock(&server->lock);
    while (server->request_count <= number)
        pthread_cond_wait(&server->arrived, &server->lock);
    pthread_mutex_unlock(&server->lock);
    return &server->requests[number];
}

int stele_mock_server_request_count(struct stele_mock_server *server)
{
    pthread_mutex_lock(&server->lock);
    const int count = server->request_count;
    pthread_mutex_unlock(&server->lock);
    return count;
}
