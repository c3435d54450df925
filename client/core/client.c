/* A client: its creation, and the helpers that all of its parts use. */
#include "client/core/nodes.h"

#include "client/core/calls.h"
#include "client/core/client_token.h"
#include "client/core/events.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *stele_code_name(int code)
{
    switch (code) {
#define STELE_ERR(name, number, class, text)                                                                           \
    case STELE_ERR_##name:                                                                                             \
        return #name;
#include "base/err.def"
#undef STELE_ERR
    default:
        return "UNKNOWN";
    }
}

const char *stele_version(void)
{
    return STELE_VERSION;
}

int64_t stele_client__now_ms(const struct stele_client *client)
{
    return stele_env_mono_ms(client->env);
}

bool stele_client__may_retry(enum stele_err err)
{
    enum stele_err_class class_ = stele_err_class(err);
    return class_ == STELE_CLASS_RETRIABLE || class_ == STELE_CLASS_FENCED;
}

void stele_client__wait_before_retry(struct stele_client *client, struct stele_backoff *backoff)
{
    stele_backoff_next(backoff, client->env, stele_settings_int(client->settings, "retry.backoff.ms"),
                       stele_settings_int(client->settings, "retry.backoff.max.ms"));
}

bool stele_client__retry(struct stele_client *client, struct stele_backoff *backoff, enum stele_err err)
{
    if (!stele_client__may_retry(err))
        return false;
    stele_client__wait_before_retry(client, backoff);
    return true;
}

/* A result is made for every record. Alone in a function, and with its address not taken, it is built in the caller's
 * memory, and its text is neither cleared nor copied. */
__attribute__((noinline)) static struct stele_result success(void)
{
    struct stele_result result;
    result.code = 0;
    result.is_retriable = false;
    result.text[0] = 0;
    return result;
}

struct stele_result stele_client__result(enum stele_err err, const char *text)
{
    if (err == STELE_OK)
        return success();
    struct stele_result result = {.code = (int)err, .is_retriable = stele_client__may_retry(err)};
    (void)snprintf(result.text, sizeof(result.text), "%s", text == NULL || text[0] == 0 ? stele_err_text(err) : text);
    return result;
}

struct stele_result stele_client__failure(enum stele_err err, const char *format, ...)
{
    struct stele_result result = stele_client__result(err, "");
    va_list args;
    va_start(args, format);
    (void)vsnprintf(result.text, sizeof(result.text), format, args);
    va_end(args);
    return result;
}

/* The client */

/* "HOST:PORT[,HOST:PORT...]" with every part there. */
static bool is_address_list(const char *text)
{
    for (;;) {
        char address[STELE_ADDRESS_BYTES], host[STELE_HOST_BYTES];
        size_t bytes = strcspn(text, ",");
        int32_t port = 0;
        if (bytes >= sizeof(address))
            return false;
        memcpy(address, text, bytes);
        address[bytes] = 0;
        if (stele_address_split(address, host, &port) != STELE_OK || port == 0 || host[0] == 0 ||
            strpbrk(host, " \t") != NULL)
            return false;
        if (text[bytes] == 0)
            return true;
        text += bytes + 1;
    }
}

/* client->bootstrap is a copy of `given`, and loses its listener names. */
static enum stele_err take_bootstrap(struct stele_client *client, const char *given, struct stele_error *error)
{
    stele_address_list_drop_names(client->bootstrap);
    if (!is_address_list(client->bootstrap))
        return stele_error_set(error, STELE_INVALID_ARGUMENT,
                               "invalid bootstrap address '%.200s': expected HOST:PORT[,HOST:PORT...]", given);
    const char *protocol = stele_settings_text(client->settings, "security.protocol");
    if (stele_address_list_names_tls(given) && strstr(protocol, "ssl") == NULL)
        return stele_error_set(
            error, STELE_INVALID_ARGUMENT,
            "bootstrap address '%.200s' names a TLS listener, but security.protocol is %s: set it to "
            "ssl or sasl_ssl",
            given, protocol);
    return STELE_OK;
}

/* What the settings say of connections. */
static void set_up_group(struct stele_client *client)
{
    const struct stele_settings *settings = client->settings;
    client->group.client_id = stele_settings_text(settings, "client.id");
    client->group.software_name = "libstele";
    client->group.cluster_id = "";
    client->group.request_timeout_ms = stele_settings_int(settings, "request.timeout.ms");
    client->group.set_up_timeout_ms = stele_settings_int(settings, "socket.connection.setup.timeout.ms");
    client->group.backoff_ms = stele_settings_int(settings, "reconnect.backoff.ms");
    client->group.backoff_max_ms = stele_settings_int(settings, "reconnect.backoff.max.ms");
    client->group.rejections_max = 1;
    for (const char *at = client->bootstrap; *at != 0; at++)
        client->group.rejections_max += *at == ',';
    client->group.looks_at_apis = client->group.has_scouts = true;
    client->group.credentials = client->credentials;
    client->group.in_flight_max = (int32_t)stele_settings_int(settings, "max.in.flight.requests.per.connection");
}

enum stele_err stele_client__new(struct stele_client_driver *driver, const char *bootstrap,
                                 const struct stele_setting *settings, struct stele_client **out_client,
                                 struct stele_error *error)
{
    struct stele_mem *mem = driver->env->mem;
    struct stele_client *client = stele_mem_alloc(mem, STELE_MEM_CLIENT, sizeof(*client));
    if (client == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    client->env = driver->env;
    client->driver = driver;
    stele_link_group_init(&client->group, driver->env, driver->net, STELE_MEM_CLIENT);
    stele_list_init(&client->producers);
    stele_list_init(&client->consumers);
    stele_list_init(&client->suspensions);
    stele_list_init(&client->posted);
    client->turned_ms = stele_client__now_ms(client);
    client->watched_until_ms = INT64_MIN;
    client->links.changed = stele_client__link_changed;
    client->links.get_token = stele_client__token_for_link;
    client->group.client = &client->links;
    stele_client__events_init(client);
    stele_client__nodes_init(client);
    if (bootstrap == NULL || bootstrap[0] == 0)
        bootstrap = stele_client__bootstrap_setting(settings);
    client->is_cluster = strchr(bootstrap, ',') != NULL;
    client->bootstrap = stele_mem_string(mem, STELE_MEM_CLIENT, bootstrap);
    client->settings = stele_client__settings_new(mem);
    enum stele_err err = client->bootstrap == NULL || client->settings == NULL
                             ? stele_error_set(error, STELE_NO_MEMORY, "out of memory")
                             : stele_client__set_all(client->settings, settings, error);
    if (err == STELE_OK)
        err = take_bootstrap(client, bootstrap, error);
    if (err == STELE_OK)
        err = stele_client__check_bootstrap(client, settings, error);
    if (err == STELE_OK)
        err = stele_client__take_credentials(client, settings, error);
    if (err != STELE_OK) {
        stele_client__forget_credentials(client);
        stele_mem_free(mem, client->bootstrap);
        stele_settings_free(client->settings);
        stele_mem_free(mem, client);
        return err;
    }
    set_up_group(client);
    *out_client = client;
    return STELE_OK;
}

/* Why the client cannot be freed now; NULL: it can. */
static const char *obstacle_to_free(struct stele_client *client)
{
    if (!stele_list_is_empty(&client->producers) || !stele_list_is_empty(&client->consumers))
        return "stele_client_free did nothing: free the client's producers, consumers and transactors first";
    for (struct stele_list *at = client->suspensions.next; at != &client->suspensions; at = at->next) {
        if (!STELE_CONTAINER_OF(at, struct stele_client_suspension, link)->holder.is_background)
            return "stele_client_free did nothing: a call or callback of the client is still running";
    }
    return NULL;
}

void stele_client_free(struct stele_client *client)
{
    if (client == NULL || !stele_client__lock(client, false))
        return;
    const char *obstacle = obstacle_to_free(client);
    stele_client__leave_quickly(&client);
    if (obstacle != NULL) {
        if (client->driver->warn != NULL) /* no log callback may ever run again */
            client->driver->warn(obstacle);
        return;
    }
    if (client->driver->threads != NULL)
        client->driver->threads->stop(client->driver);
    struct stele_mem *mem = client->env->mem;
    struct stele_client_driver *driver = client->driver;
    stele_client__nodes_deinit(client);
    stele_link_group_deinit(&client->group);
    stele_client__events_deinit(client);
    stele_client__expire_token(client, INT64_MAX);
    stele_client__forget_credentials(client);
    stele_settings_free(client->settings);
    stele_mem_free(mem, client->bootstrap);
    stele_mem_free(mem, client);
    driver->free(driver);
}
