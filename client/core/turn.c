/* Turns and dispatches: what a poll and the I/O thread do (client/core/calls.h). */
#include "client/core/calls.h"

#include "base/check.h"
#include "base/guard.h"
#include "client/core/client_token.h"

enum { GUARD_READ_AFTER_PAUSE = 2400, GUARD_NO_NESTED_DISPATCH = 2401 };
enum { PAUSE_MS = 20 }; /* after a shorter one, reading first is not worth its system call */

static struct stele_client_part *part_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_client_part, link);
}

static void tick_parts(struct stele_list *parts, int64_t now_ms)
{
    for (struct stele_list *at = parts->next; at != parts; at = at->next) {
        if (!part_of(at)->is_unclaimed)
            part_of(at)->tick(part_of(at), now_ms);
    }
}

static void tick_all(struct stele_client *client, int64_t now_ms)
{
    client->turned_ms = now_ms;
    client->token.is_wanted = false; /* a link that still waits says so again */
    stele_client__tick_nodes(client, now_ms);
    tick_parts(&client->producers, now_ms);
    tick_parts(&client->consumers, now_ms);
    stele_client__expire_token(client, now_ms);
}

static void tick(struct stele_client *client, int64_t now_ms)
{
    tick_all(client, now_ms);
    if (stele_client__fetch_token(client))
        tick_all(client, stele_client__now_ms(client));
}

/* The driver writes what is queued before and after it waits. */
static void wait_for_net(struct stele_client *client, int64_t until_ms)
{
    client->group.has_queued = false;
    client->driver->wait(client->driver, until_ms);
    client->group.has_queued = false;
    client->has_news = client->has_news || client->links.has_progressed;
    client->links.has_progressed = false;
}

static int64_t parts_deadline(struct stele_list *parts, bool is_for_application)
{
    int64_t deadline = INT64_MAX;
    for (struct stele_list *at = parts->next; at != parts; at = at->next) {
        const struct stele_client_part *part = part_of(at);
        if (part->is_unclaimed)
            continue;
        if (!is_for_application)
            deadline = stele_min_i64(deadline, part->deadline(part));
        else if (part->call_deadline != NULL)
            deadline = stele_min_i64(deadline, part->call_deadline(part));
    }
    return deadline;
}

int64_t stele_client__turn_deadline(struct stele_client *client)
{
    if (client->group.has_queued)
        return 0;
    const int64_t deadline =
        stele_min_i64(parts_deadline(&client->producers, false), parts_deadline(&client->consumers, false));
    return stele_min_i64(deadline, stele_client__nodes_deadline(client));
}

static bool may_dispatch(const struct stele_client *client)
{
    return !stele_list_is_empty(&client->posted) &&
           (client->dispatched == NULL || !STELE_GUARD(GUARD_NO_NESTED_DISPATCH));
}

int64_t stele_client__deadline(struct stele_client *client)
{
    if (client->has_news || may_dispatch(client) || stele_client__may_fetch_token(client))
        return 0;
    const int64_t deadline =
        stele_min_i64(parts_deadline(&client->producers, true), parts_deadline(&client->consumers, true));
    return stele_min_i64(deadline, stele_client__turn_deadline(client));
}

static void tell_other_callers(struct stele_client *client)
{
    if (client->driver->threads != NULL)
        client->driver->threads->announce(client->driver);
}

/* Only as many parts as are posted now, so that the call returns while other threads keep posting. */
static int dispatch(struct stele_client *client)
{
    int left = 0, callbacks = 0;
    for (const struct stele_list *at = client->posted.next; at != &client->posted; at = at->next)
        left++;
    for (; left > 0 && may_dispatch(client); left--) {
        struct stele_client_part *part = STELE_CONTAINER_OF(client->posted.next, struct stele_client_part, posted_link);
        stele_list_remove(&part->posted_link);
        client->dispatched = part;
        client->dispatcher = client->holder.thread;
        callbacks += part->is_muted ? 0 : part->dispatch(part);
        client->dispatched = NULL;
        tell_other_callers(client);
    }
    return callbacks;
}

/* A response that has arrived saves its request from a timeout, and nothing is written to a closed connection. */
int64_t stele_client__catch_up(struct stele_client *client)
{
    const int64_t now_ms = stele_client__now_ms(client);
    if (now_ms - client->turned_ms < PAUSE_MS || client->is_watched || !STELE_GUARD(GUARD_READ_AFTER_PAUSE))
        return now_ms;
    wait_for_net(client, 0);
    client->turned_ms = stele_client__now_ms(client);
    return client->turned_ms;
}

static void pass_news_on(struct stele_client *client)
{
    if (client->has_news)
        tell_other_callers(client);
    client->has_news = false;
}

int stele_client__poll(struct stele_client *client, struct stele_client_part *part, int64_t until_ms)
{
    if (part != NULL)
        part->waiting_calls++;
    tick(client, stele_client__catch_up(client));
    client->group.has_queued = false;
    const bool may_sleep =
        until_ms > client->turned_ms && !client->has_news && !may_dispatch(client) && !stele_client__is_woken(client);
    wait_for_net(client, may_sleep ? stele_min_i64(until_ms, stele_client__turn_deadline(client)) : 0);
    client->group.waits++;
    tick(client, stele_client__now_ms(client));
    if (client->group.has_queued && client->driver->flush != NULL) /* the application may pause next */
        client->driver->flush(client->driver);
    pass_news_on(client);
    const int callbacks = dispatch(client);
    if (client->driver->threads != NULL)
        client->driver->threads->review(client->driver);
    if (part != NULL)
        part->waiting_calls--;
    return callbacks;
}

bool stele_client__pause(struct stele_client *client, int64_t until_ms)
{
    while (!stele_client__is_woken(client) && stele_client__now_ms(client) < until_ms)
        (void)stele_client__poll(client, NULL, until_ms);
    return !stele_client__is_woken(client);
}

int stele_client_poll(struct stele_client *client, int wait_ms)
{
    STELE_QUICK_CALL_OR(client, 0);
    const bool was_woken = stele_client__take_wake(client, &client->events.part);
    const int callbacks =
        stele_client__poll(client, NULL, was_woken || wait_ms <= 0 ? 0 : stele_client__now_ms(client) + wait_ms);
    (void)stele_client__take_wake(client, &client->events.part);
    return callbacks;
}

int64_t stele_client__background_turn(struct stele_client *client)
{
    const bool was_background = client->holder.is_background;
    client->holder.is_background = true;
    wait_for_net(client, 0);
    client->group.waits++;
    tick(client, stele_client__now_ms(client));
    if (client->driver->flush != NULL)
        client->driver->flush(client->driver);
    client->group.has_queued = false;
    const int64_t deadline_ms = stele_client__turn_deadline(client);
    client->holder.is_background = was_background;
    return deadline_ms;
}
