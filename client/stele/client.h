/* libstele: results, settings and the client, which every other handle needs.
 *
 * Handles are opaque. Work is done inside stele_client_poll, and in the calls that say that they poll, from the one
 * thread that uses the client. Callbacks are called from there only; a callback may send records, but must not poll or
 * free anything. The library starts threads only for the heartbeats of group members and to resolve host names.
 * After fork, the child may free the handles that it inherited, without harm to the parent. Strings are UTF-8. Offsets
 * count records from 0. Times are milliseconds since 1970 in UTC. */
#ifndef STELE_STELE_CLIENT_H
#define STELE_STELE_CLIENT_H

#include "errors.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define STELE_EXPORT __attribute__((visibility("default")))

/** How a call ended. `code` is a STELE_ERR_ value of errors.h; STELE_ERR_OK, which is 0, means success. */
struct stele_result {
    int code;
    bool is_retriable; /* the same call may succeed later */
    char text[512];    /* names the thing and the way out; "" on success */
};

/** The name of an error code without its prefix, such as "REQUEST_TIMED_OUT". "UNKNOWN" if this library has no such
 * code. The string is static. */
STELE_EXPORT const char *stele_code_name(int code);

struct stele_client;
struct stele_producer;
struct stele_consumer;

/** Name and value of a setting; ends with a row of NULLs. Settings of a client: client.id (stele), request.timeout.ms
 * (30000), socket.connection.setup.timeout.ms (10000), reconnect.backoff.ms (50) and reconnect.backoff.max.ms (1000),
 * retry.backoff.ms (100) and retry.backoff.max.ms (1000), max.in.flight.requests.per.connection (5),
 * allow.auto.create.topics (false: a mistyped name is an error; true: a producer or consumer of a missing topic has it
 * made, when the node's auto.create.topics.enable lets it), and those of producers and consumers, which they then
 * start from. For security, with librdkafka's names: security.protocol, ssl.* (docs/tls.md), sasl.mechanism,
 * sasl.username, and sasl.password or sasl.password.file (docs/security.md). With sasl.mechanism=OAUTHBEARER, each
 * login reads sasl.oauthbearer.token.file, unless there is a stele_token_callback (docs/oauth.md).
 * STELE_ERR_SASL_AUTHENTICATION_FAILED means that authentication failed. */
struct stele_setting {
    const char *name, *value;
};

/** A client that will talk to "HOST:PORT[,HOST:PORT...]". An address may start with a listener name, such as
 * PLAINTEXT://; one that names TLS, such as SSL://, is refused unless security.protocol has TLS. Nothing is sent yet.
 * NULL on failure with *result set (result may be NULL). */
STELE_EXPORT struct stele_client *stele_client_new(const char *bootstrap, const struct stele_setting *settings,
                                                   struct stele_result *result);
/** Frees the client; its producers, consumers and transactors must be freed before. NULL is fine. */
STELE_EXPORT void stele_client_free(struct stele_client *client);
/** Does what is to do; waits up to wait_ms for something to happen. A negative wait_ms does not wait, like 0. A signal
 * handler that runs on this thread ends the wait. Returns the number of callbacks made. */
STELE_EXPORT int stele_client_poll(struct stele_client *client, int wait_ms);
/** For a loop of the caller's own: a descriptor that is readable (poll, select, epoll) when the client has something to
 * do, and how long to wait for it at most, in ms (-1: for ever). Before each wait ask for the time, after it call poll
 * with wait_ms 0; and call it after sending, so that records leave. The descriptor stays the same; -1 when there are no
 * more to be had. */
STELE_EXPORT int stele_client_fd(struct stele_client *client);
STELE_EXPORT int stele_client_wait_ms(struct stele_client *client);

/** An OAuth token, as a callback fills it in. Only the library makes one, so it can grow at its end. */
struct stele_token {
    char *text;        /* write the access token here, with its NUL */
    size_t capacity;   /* of `text`; above 32 KiB */
    int64_t expiry_ms; /* the library then keeps the token for 80 % of its remaining time; 0: it calls for each login */
    char error[400];   /* why there is no token */
    /* with `error`: calls and records wait for a later attempt, instead of failing with
     * STELE_ERR_SASL_AUTHENTICATION_FAILED */
    bool is_retriable;
};
/** Returns false if it has no token; an earlier one is then used until it expires. Unlike other callbacks, it may also
 * run on the heartbeat thread of a group consumer, but never twice at once for a client. The client waits for it. It
 * must not call the library. */
typedef bool stele_token_callback(void *arg, struct stele_token *token);
/** Sets where a client with sasl.mechanism=OAUTHBEARER gets its tokens (otherwise STELE_ERR_INVALID_CONFIG). Call it
 * before the client is used. `arg` must be valid until the client is freed. */
STELE_EXPORT struct stele_result stele_client_set_token_callback(struct stele_client *client,
                                                                 stele_token_callback *callback, void *arg);

/** The version text of the library, for instance "0.1.0". */
STELE_EXPORT const char *stele_version(void);

#ifdef __cplusplus
}
#endif

#endif
