#include "host/remote/registry_client.h"

#include "base/crypto.h"
#include "host/remote/http_client.h"
#include "host/remote/transfer.h"
#include "host/system/clock.h"
#include "host/tls/tls_store.h"

#include <poll.h>
#include <stdio.h>

#define PREFIX "schema.registry."
#define CA_PROPERTIES PREFIX "ssl.truststore.location or " PREFIX "ssl.ca.location"

enum { URLS_MAX = 8, URL_BYTES = 1024, FIRST_PAUSE_MS = 200, LAST_PAUSE_MS = 800 };
enum { URL, TRUSTSTORE, TRUSTSTORE_PASSWORD, BASIC_SOURCE, USER_INFO, BEARER_SOURCE, TOKEN, CLUSTER, POOL };

/* From BASIC_SOURCE on, the prefix is optional. */
static const char *const names[STELE_REGISTRY_PROPERTY_COUNT] = {
    [URL] = "url",
    [TRUSTSTORE] = "ssl.truststore.location",
    [TRUSTSTORE_PASSWORD] = "ssl.truststore.password",
    [BASIC_SOURCE] = "basic.auth.credentials.source",
    [USER_INFO] = "basic.auth.user.info",
    [BEARER_SOURCE] = "bearer.auth.credentials.source",
    [TOKEN] = "bearer.auth.token",
    [CLUSTER] = "bearer.auth.logical.cluster",
    [POOL] = "bearer.auth.identity.pool.id",
};

struct client {
    struct stele_schema_cache cache;
    struct stele_schema_registry registry;
    struct stele_arena texts;
    const char *urls[URLS_MAX];
    size_t url_count;
    atomic_size_t preferred; /* the URL that responded last */
    const char *headers[5], *user, *password;
    char ca_file[STELE_TLS_COPY_PATH_BYTES];
};

const char **stele_registry_property(struct stele_registry_properties *properties, const char *name)
{
    if (strcmp(name, PREFIX "ssl.ca.location") == 0)
        return &properties->values[TRUSTSTORE];
    const bool has_prefix = strncmp(name, PREFIX, strlen(PREFIX)) == 0;
    for (size_t i = has_prefix ? URL : BASIC_SOURCE; i < STELE_ARRAY_LEN(names); i++) {
        if (strcmp(name + (has_prefix ? strlen(PREFIX) : 0), names[i]) == 0)
            return &properties->values[i];
    }
    return NULL;
}

/* Requests */

static int64_t now_ms(struct stele_schema_registry *registry)
{
    (void)registry;
    return stele_clock_mono_us() / 1000;
}

static bool is_temporary(int status)
{
    return status == 408 || status == 429 || status >= 500;
}

/* Each URL gets an equal share of the time. */
static void try_urls(struct stele_schema_registry *registry, const char *path, int64_t timeout_ms,
                     struct stele_http_response *out)
{
    struct client *client = STELE_CONTAINER_OF(registry, struct client, registry);
    char url[URL_BYTES + STELE_REGISTRY_PATH_BYTES];
    const struct stele_http_request request = {.url = url,
                                               .headers = client->headers,
                                               .user = client->user,
                                               .password = client->password,
                                               .ca_file = client->ca_file[0] != 0 ? client->ca_file : NULL,
                                               .timeout_ms = timeout_ms / (int64_t)client->url_count + 1,
                                               .max_response_bytes = STELE_REGISTRY_RESPONSE_BYTES_MAX};
    const size_t first = client->preferred;
    *out = (struct stele_http_response){.body = NULL};
    for (size_t i = first; i < first + client->url_count; i++) {
        stele_buf_unref(out->body);
        (void)snprintf(url, sizeof(url), "%s%s", client->urls[i % client->url_count], path);
        if (stele_http_fetch(registry->mem, &request, out) == STELE_OK && !is_temporary(out->status)) {
            client->preferred = i % client->url_count;
            break;
        }
    }
    stele_wipe(url, sizeof(url));
    if (out->body == NULL && strstr(out->error.text, "the CA file") != NULL) {
        const struct stele_error cause = out->error;
        (void)stele_error_set(&out->error, cause.err, "%s (" CA_PROPERTIES ")", cause.text);
    }
}

static void get(struct stele_schema_registry *registry, const char *path, int64_t timeout_ms,
                struct stele_http_response *out)
{
    const int64_t deadline_ms = now_ms(registry) + timeout_ms;
    for (int pause_ms = FIRST_PAUSE_MS;; pause_ms *= 2) {
        try_urls(registry, path, timeout_ms, out);
        timeout_ms = deadline_ms - now_ms(registry) - pause_ms;
        if (out->body == NULL || !is_temporary(out->status) || pause_ms > LAST_PAUSE_MS || timeout_ms < pause_ms)
            return;
        stele_buf_unref(out->body);
        (void)poll(NULL, 0, pause_ms);
    }
}

/* Setting up. These return a problem, or NULL. */

static const char no_memory[] = "out of memory";

static const char *value_of(const struct stele_registry_properties *properties, int index)
{
    return properties->values[index] != NULL ? properties->values[index] : "";
}

static const char *take_urls(struct client *client, const char *list)
{
    static const char problem[] =
        "the registry's URL must be http://HOST[:PORT][/PATH] or https://..., or up to 8 of them with commas";
    for (list += strspn(list, ", "); *list != 0; list += strspn(list, ", ")) {
        struct stele_url_server server;
        const size_t count = strcspn(list, ", ");
        const char *url = stele_arena_string(&client->texts, list, count - (list[count - 1] == '/'));
        if (url == NULL)
            return no_memory;
        if (client->url_count == URLS_MAX || count >= URL_BYTES || strpbrk(url, "?#") != NULL ||
            !stele_url_server(url, &server))
            return problem;
        /* After a slash in a password, the user would be taken for the host, and get the rest as a path. */
        const char *path = strchr(strchr(url, '/') + 2, '/');
        if (path != NULL && strchr(path, '@') != NULL)
            return "the registry's URL has @ after a slash; put USER:PASSWORD into basic.auth.user.info";
        client->urls[client->url_count++] = url;
        list += count;
    }
    return client->url_count > 0 ? NULL : problem;
}

static const char *take_basic(struct client *client, const char *source, const char *user_info)
{
    if (source[0] != 0 && strcmp(source, "USER_INFO") != 0 && strcmp(source, "URL") != 0)
        return "basic.auth.credentials.source must be USER_INFO or URL; put USER:PASSWORD into basic.auth.user.info";
    if (user_info[0] == 0 || strcmp(source, "URL") == 0)
        return NULL;
    const char *colon = strchr(user_info, ':');
    if (colon == NULL)
        return "basic.auth.user.info must be USER:PASSWORD";
    client->user = stele_arena_string(&client->texts, user_info, (size_t)(colon - user_info));
    client->password = stele_arena_string(&client->texts, colon + 1, strlen(colon + 1));
    return client->user != NULL && client->password != NULL ? NULL : no_memory;
}

static const char *take_headers(struct client *client, const struct stele_registry_properties *properties)
{
    static const char *const starts[] = {
        [TOKEN] = "Authorization: Bearer ", [CLUSTER] = "target-sr-cluster: ", [POOL] = "Confluent-Identity-Pool-Id: "};
    const char *source = value_of(properties, BEARER_SOURCE), **to = client->headers;
    if (source[0] != 0 && strcmp(source, "STATIC_TOKEN") != 0)
        return "bearer.auth.credentials.source must be STATIC_TOKEN; put a token into bearer.auth.token";
    if (client->user != NULL && value_of(properties, TOKEN)[0] != 0)
        return "give only one of basic.auth.user.info and bearer.auth.token";
    *to++ = "Accept: application/vnd.schemaregistry.v1+json, application/json";
    for (int i = TOKEN; i <= POOL; i++) {
        const char *value = value_of(properties, i);
        if (value[0] == 0)
            continue;
        char *header = stele_arena_alloc(&client->texts, strlen(starts[i]) + strlen(value) + 1);
        if (header == NULL)
            return no_memory;
        (void)stpcpy(stpcpy(header, starts[i]), value);
        *to++ = header;
    }
    return NULL;
}

static enum stele_err set_up(struct client *client, const struct stele_registry_properties *properties,
                             struct stele_error *error)
{
    const struct stele_tls_file cas = {.path = value_of(properties, TRUSTSTORE),
                                       .password = value_of(properties, TRUSTSTORE_PASSWORD)};
    const char *problem = take_urls(client, value_of(properties, URL));
    if (problem == NULL)
        problem = take_basic(client, value_of(properties, BASIC_SOURCE), value_of(properties, USER_INFO));
    if (problem == NULL)
        problem = take_headers(client, properties);
    if (problem != NULL)
        return stele_error_set(error, problem == no_memory ? STELE_NO_MEMORY : STELE_INVALID_CONFIG, "%s", problem);
    return cas.path[0] != 0 ? stele_tls_store_copy_as_pem(CA_PROPERTIES, &cas, client->ca_file, error) : STELE_OK;
}

struct stele_schema_cache *stele_registry_client_new(struct stele_mem *mem,
                                                     const struct stele_registry_properties *properties,
                                                     int64_t timeout_ms, struct stele_error *error)
{
    struct client *client = stele_mem_alloc(mem, STELE_MEM_HOST, sizeof(*client));
    if (client == NULL) {
        (void)stele_error_set(error, STELE_NO_MEMORY, no_memory);
        return NULL;
    }
    client->registry =
        (struct stele_schema_registry){.mem = mem, .timeout_ms = timeout_ms, .get = get, .now_ms = now_ms};
    stele_schema_cache_init(&client->cache, &client->registry);
    stele_arena_init(&client->texts, mem, STELE_MEM_HOST, 0);
    client->texts.is_secret = true;
    if (set_up(client, properties, error) == STELE_OK)
        return &client->cache;
    stele_registry_client_free(&client->cache);
    return NULL;
}

void stele_registry_client_free(struct stele_schema_cache *cache)
{
    if (cache == NULL)
        return;
    struct client *client = STELE_CONTAINER_OF(cache, struct client, cache);
    stele_schema_cache_deinit(cache);
    stele_arena_deinit(&client->texts);
    stele_mem_free(client->registry.mem, client);
}
