/* The real world of libstele: a heap, a loop and sockets of its own. */
#include "host/client/client_host.h"

#include "host/client/host_driver.h"
#include "host/system/clock.h"
#include "host/system/heap.h"
#include "host/system/password_file.h"
#include "host/tls/tls_client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static uintptr_t host_lock(struct stele_client_driver *handle, bool claims)
{
    struct host_driver *driver = stele_host__driver(handle);
    const uintptr_t thread = stele_host__acquire(driver);
    if (driver->claim.client.is_open && driver->client->holder.depth == 0)
        stele_host__after_fork(driver, claims);
    return thread;
}

static void host_stop(struct stele_client_driver *handle)
{
    stele_host__unregister(stele_host__driver(handle));
    stele_host__stop(stele_host__driver(handle));
}

static const struct stele_client_threads threads = {.lock = host_lock,
                                                    .unlock = stele_host__unlock,
                                                    .claim_transactions = stele_host__claim_transactions,
                                                    .start = stele_host__start,
                                                    .stop = host_stop,
                                                    .interrupt = stele_host__interrupt,
                                                    .review = stele_host__review,
                                                    .announce = stele_host__announce,
                                                    .await_news = stele_host__await_news,
                                                    .wake = stele_host__wake};

static void host_flush(struct stele_client_driver *handle)
{
    stele_loop_flush(STELE_CONTAINER_OF(handle, struct host_driver, driver)->loop);
}

static void host_free(struct stele_client_driver *handle)
{
    struct host_driver *driver = STELE_CONTAINER_OF(handle, struct host_driver, driver);
    stele_tcp_free(driver->tcp);
    stele_tls_free(driver->own_tls);
    stele_loop_free(driver->loop);
    if (driver->tokens.source.get != NULL)
        stele_tokens_deinit(&driver->tokens);
    const int fds[] = {driver->outer_fd, driver->news_fd, driver->thread.bell_fd};
    for (size_t i = 0; i < STELE_ARRAY_LEN(fds); i++) {
        if (fds[i] >= 0)
            close(fds[i]);
    }
    stele_host__claim_deinit(&driver->claim);
    pthread_mutex_destroy(&driver->mutex);
    free(driver->polled.at);
    free(driver->thread.polled.at);
    free(driver->outer.at);
    free(driver->spare_outer.at);
    free(driver);
}

static enum stele_err host_open_tokens(struct stele_client_driver *handle, const char *path,
                                       struct stele_token_source **out_tokens, struct stele_error *error)
{
    struct stele_tokens *tokens = &STELE_CONTAINER_OF(handle, struct host_driver, driver)->tokens;
    stele_tokens_init(tokens, path, stele_clock_wall_ms);
    *out_tokens = &tokens->source;
    const enum stele_err err = path[0] != 0 ? stele_tokens_check(tokens, error) : STELE_OK;
    return err == STELE_UNREACHABLE ? STELE_INVALID_CONFIG : err;
}

struct stele_result stele_client_set_token_callback(struct stele_client *client, stele_token_callback *callback,
                                                    void *arg)
{
    STELE_CALL(client);
    struct stele_tokens *tokens = &STELE_CONTAINER_OF(client->driver, struct host_driver, driver)->tokens;
    if (tokens->source.get == NULL)
        return stele_client__result(STELE_INVALID_CONFIG, "a token callback needs sasl.mechanism=OAUTHBEARER");
    stele_tokens_set_callback(tokens, callback, arg);
    return stele_client__result(STELE_OK, "");
}

static void host_warn(const char *text)
{
    (void)fprintf(stderr, "libstele: warning: %s\n", text);
}

static struct host_driver *new_driver(void)
{
    struct host_driver *driver = calloc(1, sizeof(*driver));
    if (driver == NULL)
        return NULL;
    driver->outer_fd = driver->thread.bell_fd = -1;
    driver->news_fd = -1;
    driver->claim.children_fd[0] = driver->claim.children_fd[1] = -1;
    stele_list_init(&driver->claim.link);
    pthread_mutex_init(&driver->mutex, NULL);
    stele_mem_init(&driver->mem, stele_heap_source(), 0);
    driver->driver.wait = stele_host__wait;
    driver->driver.free = host_free;
    driver->driver.flush = host_flush;
    driver->driver.threads = &threads;
    driver->driver.read_password = stele_password_read_file;
    driver->driver.open_tokens = host_open_tokens;
    driver->driver.warn = host_warn;
    driver->loop = stele_loop_new(&(struct stele_loop_options){.mem = &driver->mem});
    driver->tcp = driver->loop == NULL ? NULL : stele_tcp_new(driver->loop);
    if (driver->tcp == NULL || stele_tcp_look_up_aside(driver->tcp, stele_addresses_find) != STELE_OK) {
        host_free(&driver->driver);
        return NULL;
    }
    stele_loop_run_once(driver->loop, 0); /* from now on, a task that is posted makes a descriptor readable */
    driver->driver.env = stele_loop_env(driver->loop);
    driver->driver.net = stele_tcp_net(driver->tcp);
    return driver;
}

/* For a program that cannot be changed. Its own setting comes first. */
static enum stele_err read_environment(struct stele_client *client, const struct stele_setting *settings,
                                       struct stele_error *error)
{
    const char *value = getenv("STELE_IO_THREAD");
    for (; settings != NULL && settings->name != NULL; settings++) {
        if (strcmp(settings->name, "io.thread") == 0)
            return STELE_OK;
    }
    if (value == NULL || value[0] == 0)
        return STELE_OK;
    const enum stele_err err = stele_settings_set(client->settings, "io.thread", value, "STELE_IO_THREAD", error);
    return err == STELE_INVALID_CONFIG ? stele_error_set(error, err, "STELE_IO_THREAD must be true or false") : err;
}

struct stele_tls *stele_client_tls(const struct stele_client *client)
{
    return STELE_CONTAINER_OF(client->driver, struct host_driver, driver)->tls;
}

struct stele_client *stele_client_new_with_tls(const char *bootstrap, const struct stele_setting *settings,
                                               struct stele_tls *tls, struct stele_result *result)
{
    struct stele_error error = {.text = "out of memory or file descriptors"};
    struct stele_client *client = NULL;
    struct host_driver *driver = new_driver();
    enum stele_err err =
        driver == NULL ? STELE_NO_MEMORY : stele_client__new(&driver->driver, bootstrap, settings, &client, &error);
    if (err != STELE_OK && driver != NULL)
        host_free(&driver->driver);
    if (err == STELE_OK) {
        driver->client = client;
        err = read_environment(client, settings, &error);
    }
    if (err == STELE_OK && tls == NULL)
        err = stele_tls_for_client(&driver->mem, client->settings, &driver->own_tls, &error);
    if (err == STELE_OK) {
        driver->tls = tls != NULL ? tls : driver->own_tls;
        stele_tcp_connect_with(driver->tcp, driver->tls);
        stele_host__register(driver);
    } else {
        stele_client_free(client);
        client = NULL;
    }
    if (result != NULL) {
        *result = (struct stele_result){.code = (int)err, .is_retriable = stele_client__may_retry(err)};
        (void)snprintf(result->text, sizeof(result->text), "%s", err == STELE_OK ? "" : error.text);
    }
    return client;
}

struct stele_client *stele_client_new(const char *bootstrap, const struct stele_setting *settings,
                                      struct stele_result *result)
{
    return stele_client_new_with_tls(bootstrap, settings, NULL, result);
}
