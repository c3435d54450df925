/* libstele: results, settings and the client, which every other handle needs.
 *
 * Handles are opaque. Strings are UTF-8. Offsets count records from 0. Times are milliseconds since 1970 in UTC.
 *
 * Progress. A client sends and receives inside the calls that poll, and on its I/O thread while the application makes
 * none. The thread starts with the first producer or consumer. With io.thread=false, or STELE_IO_THREAD=false in the
 * environment, only a subscription starts it.
 *
 * Callbacks run only inside the calls that poll, on the caller's thread. A client's callbacks run one at a time, except
 * those for rebalances, resets and tokens, beside which another thread's poll may run others. A callback may call the
 * library; a call that cannot work there returns an error.
 *
 * Threads. Any thread may poll, send, flush, commit, acknowledge and administer. A consumer's other calls, and those of
 * a transactor, belong to one thread at a time. Free a handle after all calls on it have returned.
 *
 * Fork. The first process that makes a call other than free keeps the client's connections, producer ids and queued
 * records; the parent always does if a consumer is subscribed. Any other process connects anew, and its inherited
 * records fail as in doubt. See docs/client.md.
 *
 * A NULL handle or required argument gives STELE_ERR_INVALID_ARGUMENT. */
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

/** Name and value of a setting; ends with a row of NULLs. Settings of a client: client.id (stele), io.thread (true),
 * request.timeout.ms (30000), socket.connection.setup.timeout.ms (10000), reconnect.backoff.ms (50) and
 * reconnect.backoff.max.ms (1000), retry.backoff.ms (100) and retry.backoff.max.ms (1000),
 * max.in.flight.requests.per.connection (5), allow.auto.create.topics (false: a mistyped name is an error; true: a
 * producer or consumer of a missing topic has it made, when the node's auto.create.topics.enable lets it), and those of
 * producers and consumers, which they then start from. For security, with librdkafka's names: security.protocol, ssl.*
 * (docs/tls.md), sasl.mechanism, sasl.username, and sasl.password or sasl.password.file (docs/security.md). With
 * sasl.mechanism=OAUTHBEARER, each login reads sasl.oauthbearer.token.file, unless there is a stele_token_callback
 * (docs/oauth.md). STELE_ERR_SASL_AUTHENTICATION_FAILED means that authentication failed. */
struct stele_setting {
    const char *name, *value;
};

/** A client that will talk to "HOST:PORT[,HOST:PORT...]". An address may start with a listener name, such as
 * PLAINTEXT://; one that names TLS, such as SSL://, is refused unless security.protocol has TLS. Nothing is sent yet.
 * With a NULL or empty `bootstrap`, it reads the setting bootstrap.servers. docs/client-settings.md lists the names of
 * librdkafka that all handles accept. NULL on failure with *result set (result may be NULL). */
STELE_EXPORT struct stele_client *stele_client_new(const char *bootstrap, const struct stele_setting *settings,
                                                   struct stele_result *result);
/** Frees the client; its producers, consumers and transactors must be freed before. Otherwise it only prints a warning.
 * NULL is fine. */
STELE_EXPORT void stele_client_free(struct stele_client *client);
/** Does what is to do; waits up to wait_ms for something to happen. A negative wait_ms does not wait, like 0. A signal
 * handler that runs on this thread ends the wait. Returns the number of callbacks made. */
STELE_EXPORT int stele_client_poll(struct stele_client *client, int wait_ms);
/** Ends every call of this client that is waiting, on any thread: poll returns, and the others return
 * STELE_ERR_CANCELLED. What they waited for may still happen. If poll, or a consumer's next, is not waiting now, its
 * next wait ends at once, so a loop cannot miss the wake-up; other later calls, such as flush and close, are not
 * affected. It makes stele_client_fd readable. Safe in a signal handler. NULL is fine. */
STELE_EXPORT void stele_client_wake(struct stele_client *client);
/** For a loop of the caller's own: a descriptor that is readable (poll, select, epoll) when the client has something to
 * do, and how long to wait for it at most, in ms (-1: for ever). Before each wait ask for the time, after it call poll
 * with wait_ms 0; and call it after sending, so that records leave. The descriptor stays the same; -1 when there are no
 * more to be had. */
STELE_EXPORT int stele_client_fd(struct stele_client *client);
STELE_EXPORT int stele_client_wait_ms(struct stele_client *client);

/** A connection that failed or could not be made. The client reconnects by itself. Only the library creates this
 * struct, so it can grow at its end. */
struct stele_client_error {
    struct stele_result result; /* not retriable: a setting needs to be corrected, such as a password */
    const char *address;        /* HOST:PORT */
    int64_t connections;        /* that the client still had; 0: it was connected to no node */
};
/** Sets the callback for connection errors; NULL: none. An error that repeats for an address is reported every 10 s. Up
 * to 256 errors and log lines wait for a poll; older ones are dropped and counted. */
STELE_EXPORT void stele_client_on_error(struct stele_client *client,
                                        void (*on_error)(void *arg, const struct stele_client_error *error), void *arg);

/** The numbers are those of syslog. */
enum { STELE_LOG_LEVEL_WARNING = 4, STELE_LOG_LEVEL_INFO = 6, STELE_LOG_LEVEL_DEBUG = 7 };
/** Only the library creates this struct, so it can grow at its end. */
struct stele_client_log {
    int level;        /* STELE_LOG_LEVEL_ */
    int64_t time_ms;  /* when it happened */
    const char *text; /* one line without control characters */
};
/** Sets the callback for log lines up to `level`; NULL: none. Without one, the library only warns of programming
 * mistakes, on standard error. */
STELE_EXPORT void stele_client_on_log(struct stele_client *client, int level,
                                      void (*on_log)(void *arg, const struct stele_client_log *line), void *arg);

struct stele_client_stats {
    int64_t connections;       /* that are ready now */
    int64_t connects;          /* that have succeeded so far */
    int64_t connection_errors; /* so far, repeats included */
    int64_t dropped_events;    /* errors and log lines that no poll took in time */
};
/** Fills *out_stats without a request. Pass its size, so that the struct can grow. */
STELE_EXPORT struct stele_result stele_client_statistics(struct stele_client *client,
                                                         struct stele_client_stats *out_stats, size_t size);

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
/** Returns false if it has no token; an earlier one is then used until it expires. It runs inside a call that polls,
 * and also on the I/O thread if a consumer is subscribed or sasl.oauthbearer.background.callback is true. Otherwise a
 * login that needs a new token waits for the next poll. It never runs twice at once for a client, and must not call the
 * library. */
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
