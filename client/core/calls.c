#include "client/core/calls.h"

#include "base/check.h"
#include "client/core/events.h"

bool stele_client__lock(struct stele_client *client, bool claims)
{
    const struct stele_client_threads *threads = client->driver->threads;
    if (client->is_unusable)
        return false;
    const uintptr_t thread = threads != NULL ? threads->lock(client->driver, claims) : 0;
    if (client->holder.depth++ == 0) {
        client->holder.thread = thread;
        client->holder.wakes = atomic_load(&client->wakes);
    }
    return true;
}

void stele_client__leave_quickly(struct stele_client *const *entered)
{
    struct stele_client *client = *entered;
    if (client != NULL && --client->holder.depth == 0 && client->driver->threads != NULL)
        client->driver->threads->unlock(client->driver);
}

void stele_client__leave(struct stele_client *const *entered)
{
    struct stele_client *client = *entered;
    if (client != NULL && client->driver->threads != NULL)
        client->driver->threads->review(client->driver);
    stele_client__leave_quickly(entered);
}

struct stele_client *stele_client__enter_to_free(struct stele_client *client, struct stele_client_part *part)
{
    if (!stele_client__lock(client, false))
        return NULL;
    if (part->waiting_calls > 0 || (client->dispatched == part && stele_client__is_in_callback(client))) {
        stele_client__warn(client, "a handle was not freed, because a call or callback of it is still running; free it "
                                   "after that has returned");
        stele_client__leave(&client);
        return NULL;
    }
    part->is_muted = true;
    while (client->dispatched == part)
        client->driver->threads->await_news(client->driver);
    if (part->posted_link.next != NULL)
        stele_list_remove(&part->posted_link);
    return client;
}

void stele_client__suspend(struct stele_client *client, struct stele_client_suspension *out_suspension)
{
    out_suspension->holder = client->holder;
    stele_list_push(&client->suspensions, &out_suspension->link);
    client->holder = (struct stele_client_holder){.depth = 0};
    if (client->driver->threads != NULL)
        client->driver->threads->unlock(client->driver);
}

void stele_client__resume(struct stele_client *client, struct stele_client_suspension *suspension)
{
    if (client->driver->threads != NULL)
        (void)client->driver->threads->lock(client->driver, !suspension->holder.is_background);
    STELE_ASSERT(client->holder.depth == 0);
    client->holder = suspension->holder;
    stele_list_remove(&suspension->link);
}

bool stele_client__start_thread(struct stele_client *client)
{
    const struct stele_client_threads *threads = client->driver->threads;
    if (threads == NULL || !stele_settings_bool(client->settings, "io.thread"))
        return false;
    if (threads->start(client->driver))
        return true;
    stele_client__log(client, STELE_LOG_LEVEL_WARNING,
                      "cannot start the I/O thread; the client works only inside the calls that poll");
    return false;
}

/* Refusals */

struct stele_result stele_client__refusal(const struct stele_client *client)
{
    return stele_client__result(STELE_INVALID_ARGUMENT,
                                client == NULL ? "the handle is NULL; check the result of the call that creates it"
                                               : "the process forked while another thread was using this client; "
                                                 "create a new client in the child");
}

struct stele_result stele_client__null_argument(const char *function, const char *argument)
{
    return stele_client__failure(STELE_INVALID_ARGUMENT, "%s: %s must not be NULL", function, argument);
}

void *stele_client__no_handle(struct stele_result failure, struct stele_result *out_result)
{
    if (out_result != NULL)
        *out_result = failure;
    return NULL;
}

/* The wake-up */

void stele_client_wake(struct stele_client *client)
{
    if (client == NULL || client->is_unusable)
        return;
    (void)atomic_fetch_add(&client->wakes, 1);
    if (client->driver->threads != NULL)
        client->driver->threads->wake(client->driver);
}

bool stele_client__take_wake(struct stele_client *client, struct stele_client_part *part)
{
    const uint32_t taken = part->wakes;
    part->wakes = atomic_load(&client->wakes);
    return part->wakes != taken;
}

struct stele_result stele_client__woken(void)
{
    return stele_client__result(STELE_CANCELLED, STELE_WOKEN_TEXT);
}

/* Parts */

void stele_client__add_part(struct stele_client *client, struct stele_list *parts, struct stele_client_part *part)
{
    stele_list_init(&part->posted_link);
    stele_list_push(parts, &part->link);
    part->wakes = atomic_load(&client->wakes);
}

void stele_client__remove_part(struct stele_client_part *part)
{
    part->is_muted = true;
    stele_list_remove(&part->link);
    stele_list_remove(&part->posted_link);
}

void stele_client__post(struct stele_client *client, struct stele_client_part *part)
{
    STELE_ASSERT(part->dispatch != NULL);
    client->has_news = true;
    if (!part->is_muted && stele_list_is_empty(&part->posted_link))
        stele_list_push(&client->posted, &part->posted_link);
}
