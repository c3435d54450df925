#include "host/client/tokens.h"

#include "base/crypto.h"
#include "base/guard.h"
#include "base/utf8.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLANKS " \t\r\n"

/* Links re-authenticate at 85 % of a session, and must find the next token then. */
enum { REFRESH_PERCENT = 80, RETRY_MS = 1000 };

/* Files */

static enum stele_err refuse(const char *name, const char *why, struct stele_error *error)
{
    return stele_error_set(error, STELE_INVALID_CONFIG, "cannot read a token from %.300s: %s", name, why);
}

/* Returns why the input cannot be used, or NULL. */
static const char *read_all(int fd, char *out_text, size_t capacity)
{
    size_t count = 0;
    for (ssize_t got = 1; got != 0 && count < capacity - 1;) {
        got = read(fd, out_text + count, capacity - 1 - count);
        if (got < 0 && errno != EINTR)
            return strerror(errno);
        count += got > 0 ? (size_t)got : 0;
    }
    out_text[count] = 0;
    if (count == capacity - 1)
        return "the token is longer than 32 KiB";
    return strlen(out_text) < count ? "it contains a NUL byte" : NULL;
}

enum stele_err stele_token_read(int fd, const char *name, char out_token[STELE_BEARER_BYTES_MAX + 1],
                                struct stele_error *error)
{
    char text[STELE_BEARER_BYTES_MAX + 64]; /* with room for blanks */
    const char *problem = read_all(fd, text, sizeof(text));
    if (problem == NULL) {
        char *token = text + strspn(text, BLANKS);
        size_t bytes = strlen(token);
        while (bytes > 0 && strchr(BLANKS, token[bytes - 1]) != NULL)
            token[--bytes] = 0;
        problem = stele_bearer_problem(token);
        if (problem == NULL)
            memcpy(out_token, token, bytes + 1);
    }
    stele_wipe(text, sizeof(text));
    return problem == NULL ? STELE_OK : refuse(name, problem, error);
}

enum stele_err stele_token_read_file(const char *path, char out_token[STELE_BEARER_BYTES_MAX + 1],
                                     struct stele_error *error)
{
    struct stat about;
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (fd < 0)
        return refuse(path, strerror(errno), error);
    const enum stele_err err = fstat(fd, &about) == 0 && S_ISREG(about.st_mode)
                                   ? stele_token_read(fd, path, out_token, error)
                                   : refuse(path, "it must be a regular file, because each login reads it", error);
    close(fd);
    return err;
}

/* Callbacks */

static void forget(struct stele_tokens *tokens)
{
    if (tokens->kept != NULL)
        stele_wipe(tokens->kept, strlen(tokens->kept));
    free(tokens->kept);
    tokens->kept = NULL;
}

/* Without memory, the next login calls back again. */
static void keep(struct stele_tokens *tokens, const struct stele_token *token)
{
    const int64_t now_ms = tokens->wall_ms();
    forget(tokens);
    if (token->expiry_ms <= now_ms)
        return;
    tokens->kept = strdup(token->text);
    tokens->expiry_ms = token->expiry_ms;
    tokens->refresh_ms = now_ms + (token->expiry_ms - now_ms) / 100 * REFRESH_PERCENT;
}

static enum stele_err call_back(struct stele_tokens *tokens, char *out_token, struct stele_error *error)
{
    struct stele_token token = {.text = out_token, .capacity = STELE_BEARER_BYTES_MAX + 1};
    char shown[STELE_ERROR_TEXT_BYTES];
    out_token[0] = 0;
    if (!tokens->callback(tokens->arg, &token)) {
        token.error[sizeof(token.error) - 1] = 0;
        stele_utf8_printable(token.error[0] != 0 ? token.error : "the callback failed", shown, sizeof(shown));
        return stele_error_set(error, token.is_retriable ? STELE_UNREACHABLE : STELE_SASL_AUTHENTICATION_FAILED,
                               "cannot get a token: %.480s", shown);
    }
    const char *problem = stele_bearer_problem(out_token);
    if (problem != NULL)
        return stele_error_set(error, STELE_SASL_AUTHENTICATION_FAILED, "cannot get a token: %s", problem);
    keep(tokens, &token);
    return STELE_OK;
}

static bool is_callback_due(const struct stele_tokens *tokens)
{
    return tokens->kept == NULL || (STELE_GUARD(951) && tokens->wall_ms() >= tokens->refresh_ms);
}

static enum stele_err get_of_callback(struct stele_tokens *tokens, char *out_token, struct stele_error *error)
{
    if (is_callback_due(tokens)) {
        const enum stele_err err = call_back(tokens, out_token, error);
        const int64_t now_ms = tokens->wall_ms();
        if (err == STELE_OK || tokens->kept == NULL || now_ms >= tokens->expiry_ms || !STELE_GUARD(952))
            return err;
        /* The old token serves through an outage. A slow failure blocks the client, so the attempts are few. */
        const int64_t pause_ms = stele_max_i64((tokens->expiry_ms - now_ms) / 4, RETRY_MS);
        tokens->refresh_ms = stele_min_i64(now_ms + pause_ms, tokens->expiry_ms);
    }
    memcpy(out_token, tokens->kept, strlen(tokens->kept) + 1);
    return STELE_OK;
}

static enum stele_err get_of_file(const char *path, char *out_token, struct stele_error *error)
{
    if (path[0] == 0)
        return stele_error_set(error, STELE_SASL_AUTHENTICATION_FAILED,
                               "OAUTHBEARER needs a token: set sasl.oauthbearer.token.file, or call "
                               "stele_client_set_token_callback");
    /* Its writer may be replacing it. */
    return stele_token_read_file(path, out_token, error) == STELE_OK ? STELE_OK : (error->err = STELE_UNREACHABLE);
}

static enum stele_err get(struct stele_token_source *source, char out_token[STELE_BEARER_BYTES_MAX + 1],
                          struct stele_error *error)
{
    struct stele_tokens *tokens = STELE_CONTAINER_OF(source, struct stele_tokens, source);
    pthread_mutex_lock(&tokens->mutex);
    const enum stele_err err = tokens->callback != NULL ? get_of_callback(tokens, out_token, error)
                                                        : get_of_file(tokens->path, out_token, error);
    pthread_mutex_unlock(&tokens->mutex);
    return err;
}

static enum stele_err try_get(struct stele_token_source *source, char out_token[STELE_BEARER_BYTES_MAX + 1],
                              struct stele_error *error)
{
    struct stele_tokens *tokens = STELE_CONTAINER_OF(source, struct stele_tokens, source);
    enum stele_err err = STELE_OK;
    if (pthread_mutex_trylock(&tokens->mutex) != 0)
        return STELE_LOCKED;
    if (tokens->callback == NULL)
        err = get_of_file(tokens->path, out_token, error);
    else if (is_callback_due(tokens))
        err = STELE_LOCKED;
    else
        memcpy(out_token, tokens->kept, strlen(tokens->kept) + 1);
    pthread_mutex_unlock(&tokens->mutex);
    return err;
}

enum stele_err stele_tokens_check(struct stele_tokens *tokens, struct stele_error *error)
{
    char *token = malloc(STELE_BEARER_BYTES_MAX + 1);
    if (token == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    const enum stele_err err = get(&tokens->source, token, error);
    stele_wipe(token, STELE_BEARER_BYTES_MAX + 1);
    free(token);
    return err;
}

void stele_tokens_init(struct stele_tokens *tokens, const char *path, int64_t (*wall_ms)(void))
{
    *tokens = (struct stele_tokens){.source = {.get = get, .try_get = try_get}, .path = path, .wall_ms = wall_ms};
    pthread_mutex_init(&tokens->mutex, NULL);
}

void stele_tokens_set_callback(struct stele_tokens *tokens, stele_token_callback *callback, void *arg)
{
    pthread_mutex_lock(&tokens->mutex);
    tokens->callback = callback;
    tokens->arg = arg;
    forget(tokens);
    pthread_mutex_unlock(&tokens->mutex);
}

/* The kept token is leaked if a thread of the parent may have been replacing it. */
void stele_tokens_after_fork(struct stele_tokens *tokens)
{
    if (pthread_mutex_trylock(&tokens->mutex) == 0) {
        pthread_mutex_unlock(&tokens->mutex);
        return;
    }
    pthread_mutex_init(&tokens->mutex, NULL);
    tokens->kept = NULL;
}

void stele_tokens_deinit(struct stele_tokens *tokens)
{
    forget(tokens);
    pthread_mutex_destroy(&tokens->mutex);
}
