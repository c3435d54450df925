/* A thread touches only its own request, and the console's constant fields, schemas and is_stopped. */
#include "host/http/http_console.h"

#include "base/crypto.h"
#include "base/list.h"
#include "base/settings_scope.h"
#include "client/core/client_internal.h"
#include "console/api.h"
#include "console/assets.h"
#include "console/host_check.h"
#include "doctor/report_json.h"
#include "host/client/client_host.h"
#include "host/client/doctor_run.h"
#include "host/http/console_registry.h"
#include "host/http/http_guesses.h"
#include "host/http/http_login.h"
#include "host/system/clock.h"
#include "host/system/heap.h"
#include "host/system/jobs.h"
#include "proto/bearer_client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A request starts no call to the cluster after REQUEST_MS, which includes its wait for a thread. */
enum { REQUEST_MS = 8000, DOCTOR_TIMEOUT_MS = 3000 };
#define CALL_TIMEOUT_MS "3000"
/* Searches leave the other threads to the pages. */
enum { SCANS_MAX = 2 };

/* A listener through which the console reaches the cluster. */
struct entrance {
    char local_address[STELE_ADDRESS_BYTES], advertised_address[STELE_ADDRESS_BYTES];
    bool has_tls;
    struct stele_tls *tls; /* the node's; NULL: it has none for outgoing connections, or the listener is plaintext */
};

struct stele_http_console {
    struct stele_env *env;
    char *hosts;                 /* comma separated */
    const char *records_refusal; /* NULL: records are shown */
    bool refuses_proxies;        /* records are not shown to a forwarded request */
    struct entrance of_peers, of_tokens;
    char *token_ca; /* the truststore of the tokens' listener, if that needs one; otherwise empty */
    struct stele_http_login login;
    struct stele_http_guesses *guesses; /* NULL until the first login */
    uint8_t guess_key[32];
    struct stele_schema_cache *schemas; /* NULL: there is no registry */
    atomic_bool is_stopped;
    struct stele_jobs *jobs; /* NULL until the first API request */
    struct stele_list pending;
    int pending_count, pending_max, threads;
    int scan_count; /* of the pending requests */
};

struct pending {
    struct stele_list link;
    struct stele_http_console *console;
    struct stele_job job;
    int64_t deadline_us;
    struct stele_credentials credentials; /* of the browser's user; all zero if none are needed */
    struct stele_http_attempt attempt;    /* if they are needed */
    struct stele_console_request request;
    struct stele_console_response response;
    stele_http_console_done *done;
    void *arg;
    size_t token_bytes;
    char token[]; /* for OAUTHBEARER; terminated */
};

/* On the console's threads. */

static bool is_late(struct stele_console_request *request)
{
    const struct pending *pending = STELE_CONTAINER_OF(request, struct pending, request);
    return pending->console->is_stopped || stele_clock_mono_us() > pending->deadline_us;
}

static const struct entrance *entrance_of(const struct pending *pending)
{
    return pending->credentials.mechanism == STELE_SASL_OAUTHBEARER ? &pending->console->of_tokens
                                                                    : &pending->console->of_peers;
}

static struct stele_result run_doctor(struct stele_console_request *request, cJSON **out_report)
{
    const struct pending *pending = STELE_CONTAINER_OF(request, struct pending, request);
    const struct stele_http_console *console = pending->console;
    struct stele_result admitted =
        console->login.is_needed ? stele_http_login_check(request->client) : (struct stele_result){.code = 0};
    if (admitted.code != 0)
        return admitted;
    struct stele_mem mem;
    struct stele_report report;
    stele_mem_init(&mem, stele_heap_source(), 0);
    const struct stele_doctor_options options = {.mem = &mem,
                                                 .bootstrap = entrance_of(pending)->local_address,
                                                 .tls = stele_client_tls(request->client),
                                                 .credentials = request->client->credentials,
                                                 .command_bootstrap = entrance_of(pending)->advertised_address,
                                                 .timeout_ms = DOCTOR_TIMEOUT_MS,
                                                 .is_stopped = &console->is_stopped};
    enum stele_err err = stele_doctor_run(&options, &report);
    if (err == STELE_OK) {
        *out_report = stele_report_json(&report);
        err = *out_report != NULL ? STELE_OK : STELE_NO_MEMORY;
        stele_report_deinit(&report);
    }
    struct stele_result result = {.code = (int)err};
    if (err != STELE_OK)
        (void)snprintf(result.text, sizeof(result.text), "the doctor did not finish: %s", stele_err_text(err));
    return result;
}

static bool copy_token(void *arg, struct stele_token *token)
{
    const struct pending *pending = arg;
    (void)snprintf(token->text, token->capacity, "%s", pending->token);
    return true;
}

/* The only place where a request gets its client. Requests share no client, and none stays connected between them. */
static void serve(struct pending *pending)
{
    enum { WITHOUT_LOGIN = 3 };
    const struct entrance *entrance = entrance_of(pending);
    const bool has_token = pending->credentials.mechanism == STELE_SASL_OAUTHBEARER;
    struct stele_setting settings[] = {{"client.id", "stele-console"},
                                       {"io.thread", "false"},
                                       {"request.timeout.ms", CALL_TIMEOUT_MS},
                                       {"security.protocol", entrance->has_tls ? "sasl_ssl" : "sasl_plaintext"},
                                       {"ssl.ca.location", has_token ? pending->console->token_ca : ""},
                                       {"sasl.mechanism", stele_sasl_name(pending->credentials.mechanism)},
                                       {"sasl.username", pending->credentials.user},
                                       {"sasl.password", pending->credentials.password},
                                       {NULL, NULL}};
    if (!pending->console->login.is_needed)
        settings[WITHOUT_LOGIN] = (struct stele_setting){NULL, NULL};
    struct stele_result result;
    struct stele_client *client = stele_client_new_with_tls(entrance->local_address, settings, entrance->tls, &result);
    if (client != NULL && has_token)
        result = stele_client_set_token_callback(client, copy_token, pending);
    pending->request.client = client;
    pending->request.schemas = pending->console->schemas;
    pending->response =
        result.code == 0 ? stele_console_serve(&pending->request) : stele_console_refusal(503, result.text);
    stele_client_free(client);
}

static void work(struct stele_job *job)
{
    struct pending *pending = STELE_CONTAINER_OF(job, struct pending, job);
    serve(pending);
    if (pending->response.status != 401 || pending->console->login.fallback == STELE_SASL_NONE ||
        pending->credentials.mechanism == STELE_SASL_OAUTHBEARER)
        return;
    free(pending->response.json);
    pending->credentials.mechanism = pending->console->login.fallback;
    serve(pending);
}

/* On the control shard. */

static void respond(const struct stele_http_console *console, int status, const char *type, const void *bytes,
                    size_t count, stele_http_console_done *done, void *arg)
{
    struct stele_buf *body = bytes != NULL ? stele_buf_new(console->env->mem, STELE_MEM_HOST, count) : NULL;
    if (body != NULL) {
        memcpy(body->bytes, bytes, count);
        body->count = count;
    }
    done(arg, status, type, body);
    stele_buf_unref(body);
}

static void respond_json(const struct stele_http_console *console, const struct stele_console_response *response,
                         stele_http_console_done *done, void *arg)
{
    respond(console, response->status, "application/json", response->json,
            response->json != NULL ? strlen(response->json) : 0, done, arg);
}

/* One that has not started. */
static void pending_discard(struct pending *pending)
{
    struct stele_mem *mem = pending->console->env->mem;
    stele_wipe(pending, sizeof(*pending) + pending->token_bytes);
    stele_mem_free(mem, pending);
}

static void pending_free(struct pending *pending)
{
    struct stele_http_console *console = pending->console;
    console->pending_count--;
    console->scan_count -= pending->request.route->is_scan;
    if (console->login.is_needed)
        stele_http_guesses_end(console->guesses, &pending->attempt, pending->response.status,
                               stele_env_mono_ms(console->env));
    stele_list_remove(&pending->link);
    free(pending->response.json);
    free(pending->response.file.bytes);
    pending_discard(pending);
}

static void finish(struct stele_task *task)
{
    struct pending *pending = STELE_CONTAINER_OF(task, struct pending, job.task);
    const struct stele_console_file *file = &pending->response.file;
    if (file->bytes != NULL)
        respond(pending->console, 200, STELE_HTTP_FILE_TYPE, file->bytes, file->count, pending->done, pending->arg);
    else
        respond_json(pending->console, &pending->response, pending->done, pending->arg);
    pending_free(pending);
}

/* These return a refusal, or status 0. */

static const struct stele_console_response accepted = {.status = 0};
static const char no_memory[] = "the node is out of memory or threads";

static struct stele_console_response read_login(struct pending *pending, const struct stele_http_head *head)
{
    const struct stele_http_login *login = &pending->console->login;
    if (pending->credentials.mechanism == STELE_SASL_OAUTHBEARER) {
        memcpy(pending->token, head->bearer, head->bearer_bytes);
        const char *problem = stele_bearer_problem(pending->token);
        return problem != NULL ? stele_console_refusal(401, problem) : accepted;
    }
    if (login->is_needed && !stele_http_login_read(login, head, &pending->credentials))
        return stele_console_refusal(401, "sign in with the name and password of a user of this cluster");
    return accepted;
}

static struct stele_console_response check_room(struct stele_http_console *console, bool is_scan)
{
    if (is_scan && console->scan_count >= SCANS_MAX)
        return stele_console_refusal(429, "this node runs at most 2 searches at a time; try again");
    if (console->is_stopped)
        return stele_console_refusal(503, "this node is stopping; open the console of another node");
    if (console->threads == 0)
        return stele_console_refusal(
            503, "the file descriptor limit is too low for the console; raise LimitNOFILE or ulimit -n");
    if (console->pending_count >= console->pending_max)
        return stele_console_refusal(503, "too many console requests are pending; try again");
    if (console->jobs == NULL)
        console->jobs = stele_jobs_new(console->env->mem, console->threads);
    return console->jobs != NULL ? accepted : stele_console_refusal(503, no_memory);
}

static struct stele_console_response begin_attempt(struct pending *pending, const struct stele_http_head *head,
                                                   const char *peer)
{
    struct stele_http_console *console = pending->console;
    struct stele_env *env = console->env;
    const char *colon = strrchr(peer, ':');
    if (console->guesses == NULL && env->ops->secure_random(env, console->guess_key, sizeof(console->guess_key)))
        console->guesses = stele_mem_alloc(env->mem, STELE_MEM_HOST, sizeof(*console->guesses));
    if (console->guesses == NULL ||
        !env->ops->crypto->hmac(STELE_HASH_SHA_256, console->guess_key, sizeof(console->guess_key),
                                head->basic != NULL ? head->basic : head->bearer,
                                head->basic_bytes + head->bearer_bytes, pending->attempt.digest))
        return stele_console_refusal(503, no_memory);
    (void)snprintf(pending->attempt.address, sizeof(pending->attempt.address), "%.*s",
                   (int)(colon != NULL ? (size_t)(colon - peer) : strlen(peer)), peer);
    if (!stele_http_guesses_begin(console->guesses, &pending->attempt, stele_env_mono_ms(env)))
        return stele_console_refusal(429, "too many logins from this address have failed; try again");
    return accepted;
}

/* On success, the request has started. */
static struct stele_console_response start(struct pending *pending, const struct stele_http_head *head,
                                           const char *peer)
{
    struct stele_http_console *console = pending->console;
    struct stele_console_response refusal = read_login(pending, head);
    if (refusal.status == 0)
        refusal = check_room(console, pending->request.route->is_scan);
    if (refusal.status == 0 && console->login.is_needed)
        refusal = begin_attempt(pending, head, peer);
    if (refusal.status != 0) {
        pending_discard(pending);
        return refusal;
    }
    stele_list_push(&console->pending, &pending->link);
    console->pending_count++;
    console->scan_count += pending->request.route->is_scan;
    stele_jobs_start(console->jobs, &pending->job);
    return accepted;
}

static struct stele_console_response admit(struct stele_http_console *console, const struct stele_http_head *head,
                                           const char *peer, stele_http_console_done *done, void *arg)
{
    struct stele_console_request request = {
        .route = stele_console_route(head->path), .is_late = is_late, .doctor = run_doctor};
    struct stele_error error;
    const bool has_token = head->bearer != NULL && console->login.token_listener >= 0;
    const char *login_refusal = has_token ? console->login.token_refusal : console->login.refusal;
    if (login_refusal != NULL)
        return stele_console_refusal(403, login_refusal);
    if (request.route->shows_records && console->records_refusal != NULL)
        return stele_console_refusal(403, console->records_refusal);
    if (request.route->shows_records && console->refuses_proxies && head->is_forwarded)
        return stele_console_refusal(403, "records are hidden because the request came through a proxy; to show them "
                                          "to everyone who can open the console, set http.console.records=always");
    if (stele_console_query_read(head->query, head->query_bytes, &request.query, &error) != STELE_OK)
        return stele_console_refusal(400, error.text);
    struct pending *pending =
        stele_mem_alloc(console->env->mem, STELE_MEM_HOST, sizeof(*pending) + head->bearer_bytes + 1);
    if (pending == NULL)
        return stele_console_refusal(503, no_memory);
    *pending = (struct pending){.console = console,
                                .job = {.work = work, .env = console->env, .task.run = finish},
                                .deadline_us = stele_clock_mono_us() + (int64_t)REQUEST_MS * 1000,
                                .credentials.mechanism = has_token ? STELE_SASL_OAUTHBEARER : STELE_SASL_NONE,
                                .request = request,
                                .done = done,
                                .arg = arg,
                                .token_bytes = head->bearer_bytes};
    return start(pending, head, peer);
}

static const struct stele_console_asset *find_asset(const char *path)
{
    const struct stele_console_asset *asset = stele_console_assets;
    while (asset->path != NULL && strcmp(asset->path, path) != 0)
        asset++;
    return asset->path != NULL ? asset : NULL;
}

bool stele_http_console_has(const char *path)
{
    return find_asset(path) != NULL || stele_console_route(path) != NULL;
}

void stele_http_console_serve(struct stele_http_console *console, const struct stele_http_head *head, const char *peer,
                              stele_http_console_done *done, void *arg)
{
    static const char wrong_host[] = "The console does not accept this Host header. Open it by IP address or as "
                                     "localhost, or add the name to http.console.hosts.\n";
    const struct stele_console_asset *asset = find_asset(head->path);
    if (!stele_console_host_is_allowed(head->host, head->host_bytes, console->hosts)) {
        respond(console, 403, "text/plain; charset=utf-8", wrong_host, strlen(wrong_host), done, arg);
    } else if (asset != NULL) {
        respond(console, 200, asset->type, asset->bytes, asset->count, done, arg);
    } else {
        struct stele_console_response refusal = admit(console, head, peer, done, arg);
        if (refusal.status != 0)
            respond_json(console, &refusal, done, arg);
        free(refusal.json);
    }
}

static void set_records_policy(struct stele_http_console *console, const char *setting, const char *host)
{
    console->refuses_proxies = strcmp(setting, "loopback") == 0;
    if (strcmp(setting, "never") == 0)
        console->records_refusal = "records are hidden because http.console.records is never";
    else if (console->refuses_proxies && !stele_host_is_loopback(host))
        console->records_refusal = "records are hidden because http.listener is not a loopback address; to show them "
                                   "to everyone who can reach it, set http.console.records=always";
}

static struct entrance entrance_at(const struct stele_listener *listener, struct stele_tls *tls)
{
    struct entrance entrance = {.has_tls = listener->has_tls, .tls = listener->has_tls ? tls : NULL};
    const char *loopback = strcmp(listener->host, "::") == 0 ? "::1" : "127.0.0.1";
    stele_address_join(stele_host_is_any(listener->host) ? loopback : listener->host, listener->port,
                       entrance.local_address);
    stele_address_join(listener->told_host, listener->told_port, entrance.advertised_address);
    if (listener->has_tls) /* the certificate need not name the loopback address */
        memcpy(entrance.local_address, entrance.advertised_address, sizeof(entrance.local_address));
    return entrance;
}

struct stele_http_console *stele_http_console_new(struct stele_env *env, const struct stele_settings *settings,
                                                  const char *host, const struct stele_listeners *listeners,
                                                  struct stele_tls *tls)
{
    static const char truststore[] = "ssl.truststore.location";
    const struct stele_http_login login = stele_http_login_of(settings, listeners, host);
    const struct stele_listener *peer = stele_listeners_peer(listeners);
    const struct stele_listener *of_tokens = login.token_listener >= 0 ? &listeners->items[login.token_listener] : peer;
    const char *hosts = stele_settings_text(settings, "http.console.hosts");
    const char *ca = of_tokens->has_tls && tls == NULL
                         ? stele_settings_text(stele_settings_for(settings, of_tokens->name, truststore), truststore)
                         : "";
    const size_t hosts_bytes = strlen(host) + strlen(hosts) + sizeof(","), ca_bytes = strlen(ca) + 1;
    struct stele_http_console *console =
        stele_mem_alloc(env->mem, STELE_MEM_HOST, sizeof(*console) + hosts_bytes + ca_bytes);
    if (console == NULL)
        return NULL;
    console->env = env;
    console->hosts = (char *)(console + 1);
    (void)snprintf(console->hosts, hosts_bytes, "%s,%s", host, hosts);
    console->token_ca = memcpy(console->hosts + hosts_bytes, ca, ca_bytes);
    set_records_policy(console, stele_settings_text(settings, "http.console.records"), host);
    console->of_peers = entrance_at(peer, tls);
    console->of_tokens = entrance_at(of_tokens, tls);
    console->login = login;
    stele_list_init(&console->pending);
    return console;
}

enum stele_err stele_http_console_open_registry(struct stele_http_console *console,
                                                const struct stele_settings *settings, struct stele_error *error)
{
    return stele_console_registry_open(console->env->mem, settings, &console->schemas, error);
}

void stele_http_console_limit(struct stele_http_console *console, int pending_max, int threads)
{
    console->pending_max = pending_max;
    console->threads = threads;
}

void stele_http_console_stop(struct stele_http_console *console)
{
    console->is_stopped = true;
}

void stele_http_console_free(struct stele_http_console *console)
{
    if (console == NULL)
        return;
    stele_http_console_stop(console);
    stele_jobs_free(console->jobs);
    while (!stele_list_is_empty(&console->pending))
        pending_free(STELE_CONTAINER_OF(console->pending.next, struct pending, link));
    stele_registry_client_free(console->schemas);
    stele_mem_free(console->env->mem, console->guesses);
    stele_mem_free(console->env->mem, console);
}
