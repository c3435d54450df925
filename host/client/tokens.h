/* The tokens with which a client logs in: those of a file, which is read at each login, or those of a callback, which
 * are kept for most of their lifetime. Threads may share it. */
#ifndef STELE_HOST_CLIENT_TOKENS_H
#define STELE_HOST_CLIENT_TOKENS_H

#include "client/stele.h"
#include "proto/bearer_client.h"

#include <pthread.h>

/** Only `source` is public. */
struct stele_tokens {
    struct stele_token_source source;
    const char *path;
    pthread_mutex_t mutex; /* guards the rest, and is held during the callback */
    stele_token_callback *callback;
    void *arg;
    int64_t (*wall_ms)(void);
    char *kept; /* NULL: none */
    int64_t refresh_ms, expiry_ms;
};

/** `path` is borrowed; "": there is no file. `wall_ms` is the clock for the expiry times. */
void stele_tokens_init(struct stele_tokens *tokens, const char *path, int64_t (*wall_ms)(void));
/** The callback replaces the file, and an earlier callback with its token. */
void stele_tokens_set_callback(struct stele_tokens *tokens, stele_token_callback *callback, void *arg);
/** In a forked child, before it has other threads. */
void stele_tokens_after_fork(struct stele_tokens *tokens);
/** No other thread may use it any more. */
void stele_tokens_deinit(struct stele_tokens *tokens);

/** Reads a token up to the end of the input, without the blanks and line breaks around it. `name` stands for the source
 * in messages. Wipe `out_token` after a failure too. Errors: INVALID_CONFIG; `error` says why, and quotes nothing. */
STELE_MUST_CHECK enum stele_err stele_token_read(int fd, const char *name, char out_token[STELE_BEARER_BYTES_MAX + 1],
                                                 struct stele_error *error);
/** The same from a regular file. */
STELE_MUST_CHECK enum stele_err stele_token_read_file(const char *path, char out_token[STELE_BEARER_BYTES_MAX + 1],
                                                      struct stele_error *error);
/** Whether the source has a token now. Errors: those of its `get`, NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_tokens_check(struct stele_tokens *tokens, struct stele_error *error);

#endif
