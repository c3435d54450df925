#include "client/core/events.h"

#include "base/crc32c.h"
#include "base/utf8.h"
#include "client/core/calls.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { QUEUED_MAX = 256, REPEAT_MS = 10000 };

/* A log line. With a code, it is a connection error too. */
struct client_event {
    struct stele_list link;
    int level;
    int64_t time_ms;
    struct stele_client_error error;
    char address[STELE_ADDRESS_BYTES];
};

static struct client_event *take_oldest(struct client_events *events)
{
    struct client_event *event = STELE_CONTAINER_OF(events->queue.next, struct client_event, link);
    stele_list_remove(&event->link);
    events->count--;
    return event;
}

/* A full queue loses its oldest event. NULL: out of memory. */
static struct client_event *queue(struct stele_client *client, int level, const char *text)
{
    struct client_events *events = &client->events;
    if (events->count == QUEUED_MAX) {
        stele_mem_free(client->env->mem, take_oldest(events));
        events->statistics.dropped_events++;
    }
    struct client_event *event = stele_mem_alloc(client->env->mem, STELE_MEM_CLIENT, sizeof(*event));
    if (event == NULL) {
        events->statistics.dropped_events++;
        return NULL;
    }
    event->level = level;
    event->time_ms = stele_env_wall_ms(client->env);
    stele_utf8_printable(text, event->error.result.text, sizeof(event->error.result.text));
    stele_list_push(&events->queue, &event->link);
    events->count++;
    stele_client__post(client, &events->part);
    return event;
}

static bool is_logged(const struct client_listeners *listeners, int level)
{
    return listeners->on_log != NULL && level <= listeners->log_level;
}

static int dispatch(struct stele_client_part *part)
{
    struct stele_client *client = STELE_CONTAINER_OF(part, struct stele_client, events.part);
    struct stele_client_suspension suspension;
    int callbacks = 0;
    for (int left = client->events.count; left > 0 && client->events.count > 0; left--) {
        struct client_event *event = take_oldest(&client->events);
        const struct client_listeners to = client->events.listeners;
        const bool is_error = to.on_error != NULL && event->error.result.code != 0;
        stele_client__suspend(client, &suspension);
        if (is_logged(&to, event->level))
            to.on_log(to.log_arg, &(struct stele_client_log){event->level, event->time_ms, event->error.result.text});
        if (is_error)
            to.on_error(to.error_arg, &event->error);
        stele_client__resume(client, &suspension);
        callbacks += is_logged(&to, event->level) + is_error;
        stele_mem_free(client->env->mem, event);
    }
    return callbacks;
}

void stele_client__events_init(struct stele_client *client)
{
    stele_list_init(&client->events.queue);
    stele_list_init(&client->events.part.posted_link);
    client->events.part.dispatch = dispatch;
}

void stele_client__events_deinit(struct stele_client *client)
{
    while (client->events.count > 0)
        stele_mem_free(client->env->mem, take_oldest(&client->events));
}

void stele_client__log(struct stele_client *client, int level, const char *format, ...)
{
    char text[STELE_ERROR_TEXT_BYTES];
    va_list args;
    if (!is_logged(&client->events.listeners, level))
        return;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)queue(client, level, text);
}

void stele_client__warn(struct stele_client *client, const char *text)
{
    if (client->events.listeners.on_log != NULL)
        stele_client__log(client, STELE_LOG_LEVEL_WARNING, "%s", text);
    else if (client->driver->warn != NULL)
        client->driver->warn(text);
}

/* Connections */

/* The entry for an address, which replaces the oldest if there is none. */
static struct reported_error *last_reported(struct client_events *events, const char *address)
{
    const uint32_t hash = stele_crc32c(0, address, strlen(address));
    struct reported_error *oldest = &events->reported[0];
    for (size_t i = 0; i < STELE_ARRAY_LEN(events->reported); i++) {
        if (events->reported[i].address_hash == hash)
            return &events->reported[i];
        if (events->reported[i].quiet_until_ms < oldest->quiet_until_ms)
            oldest = &events->reported[i];
    }
    *oldest = (struct reported_error){.address_hash = hash};
    return oldest;
}

static void report_failure(struct stele_client *client, const struct stele_link *link, enum stele_err why,
                           const char *cause)
{
    struct client_events *events = &client->events;
    const int64_t now_ms = stele_client__now_ms(client);
    events->statistics.connection_errors++;
    if (events->listeners.on_error == NULL && !is_logged(&events->listeners, STELE_LOG_LEVEL_WARNING))
        return;
    struct reported_error *last = last_reported(events, link->address);
    const bool was_last_connection = link->is_ready && events->statistics.connections == 0;
    if (last->err == why && now_ms < last->quiet_until_ms && !was_last_connection)
        return;
    last->err = why;
    last->quiet_until_ms = now_ms + REPEAT_MS;
    const struct stele_result result = stele_client__failure(
        why, "%s %.150s: %.300s", link->is_ready ? "lost a connection to" : "cannot connect to", link->address, cause);
    struct client_event *event = queue(client, STELE_LOG_LEVEL_WARNING, result.text);
    if (event == NULL)
        return;
    memcpy(event->address, link->address, sizeof(event->address));
    event->error.result.code = result.code;
    event->error.result.is_retriable = result.is_retriable;
    event->error.address = event->address;
    event->error.connections = events->statistics.connections;
}

void stele_client__link_changed(struct stele_link_client *links, const struct stele_link *link, enum stele_err why,
                                const char *text)
{
    struct stele_client *client = STELE_CONTAINER_OF(links, struct stele_client, links);
    if (why == STELE_OK) {
        struct reported_error *last = last_reported(&client->events, link->address);
        client->events.statistics.connections++;
        client->events.statistics.connects++;
        stele_client__log(client, last->err != STELE_OK ? STELE_LOG_LEVEL_INFO : STELE_LOG_LEVEL_DEBUG,
                          "connected to %s", link->address);
        last->err = STELE_OK;
        return;
    }
    client->events.statistics.connections -= link->is_ready;
    if (why == STELE_CANCELLED)
        return;
    /* Nodes close idle connections, which is no error. */
    if (link->is_ready && stele_list_is_empty(&link->calls))
        stele_client__log(client, STELE_LOG_LEVEL_DEBUG, "an idle connection to %s has ended", link->address);
    else
        report_failure(client, link, why == STELE_IO ? STELE_CLOSED : why, text);
}

/* The application's calls */

void stele_client_on_error(struct stele_client *client,
                           void (*on_error)(void *arg, const struct stele_client_error *error), void *arg)
{
    STELE_QUICK_CALL_OR(client, );
    client->events.listeners.on_error = on_error;
    client->events.listeners.error_arg = arg;
}

void stele_client_on_log(struct stele_client *client, int level,
                         void (*on_log)(void *arg, const struct stele_client_log *line), void *arg)
{
    STELE_QUICK_CALL_OR(client, );
    client->events.listeners.on_log = on_log;
    client->events.listeners.log_arg = arg;
    client->events.listeners.log_level = level;
}

struct stele_result stele_client_statistics(struct stele_client *client, struct stele_client_stats *out_stats,
                                            size_t size)
{
    STELE_QUICK_CALL(client);
    STELE_REQUIRE(out_stats);
    memset(out_stats, 0, size);
    memcpy(out_stats, &client->events.statistics, stele_min_size(size, sizeof(*out_stats)));
    return stele_client__result(STELE_OK, "");
}
