/* A client's lock, and how its threads sleep and wake each other (host/client/host_driver.h). */
#include "host/client/host_driver.h"

#include "host/system/clock.h"

#include <errno.h>
#include <event2/event.h>
#include <linux/futex.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

static int64_t now_ms(void)
{
    return stele_clock_mono_us() / 1000;
}

void stele_host__set_watcher(struct host_driver *driver, enum watcher who, int64_t until_ms)
{
    driver->watcher = who;
    driver->client->is_watched = who != WATCHER_NONE;
    driver->client->watched_until_ms = until_ms;
}

/* Waking */

static void wake_followers(struct host_driver *driver)
{
    (void)atomic_fetch_add(&driver->generation, 1);
    (void)syscall(SYS_futex, &driver->generation, FUTEX_WAKE_PRIVATE, INT32_MAX, NULL, NULL, 0);
}

/* A thread that is woken takes the mutex first, so it is woken after the mutex is free. */
void stele_host__unlock(struct stele_client_driver *handle)
{
    struct host_driver *driver = stele_host__driver(handle);
    const unsigned signals = driver->signals;
    driver->signals = 0;
    atomic_store_explicit(&driver->owner, 0, memory_order_relaxed);
    pthread_mutex_unlock(&driver->mutex);
    if (signals == 0)
        return;
    if ((signals & STELE_SIGNAL_WATCHER) != 0)
        stele_loop_wake(driver->loop);
    if ((signals & STELE_SIGNAL_THREAD) != 0)
        (void)eventfd_write(driver->thread.bell_fd, 1);
    if ((signals & STELE_SIGNAL_FOLLOWERS) != 0)
        wake_followers(driver);
}

void stele_host__interrupt(struct stele_client_driver *handle)
{
    struct host_driver *driver = stele_host__driver(handle);
    if (driver->client->watched_until_ms == INT64_MIN)
        return;
    driver->client->watched_until_ms = INT64_MIN;
    driver->signals |= driver->watcher == WATCHER_CALLER ? STELE_SIGNAL_WATCHER : STELE_SIGNAL_THREAD;
}

static void signal_followers(struct host_driver *driver)
{
    driver->signals |= driver->has_followers ? STELE_SIGNAL_FOLLOWERS : 0U;
    driver->has_followers = false;
}

static void tell_outer(struct host_driver *driver)
{
    if (driver->owner != driver->outer_thread && !driver->is_news_set)
        stele_host__signal_outer(driver);
}

void stele_host__announce(struct stele_client_driver *handle)
{
    struct host_driver *driver = stele_host__driver(handle);
    signal_followers(driver);
    if (driver->watcher == WATCHER_CALLER)
        stele_host__interrupt(handle);
    tell_outer(driver);
}

/* What is due whichever thread makes the turn. A caller's own wait covers what only its turns do. */
static int64_t common_deadline(struct stele_client *client)
{
    const bool was_background = client->holder.is_background;
    client->holder.is_background = true;
    const int64_t deadline_ms = stele_client__turn_deadline(client);
    client->holder.is_background = was_background;
    return deadline_ms;
}

void stele_host__review(struct stele_client_driver *handle)
{
    struct host_driver *driver = stele_host__driver(handle);
    struct stele_client *client = driver->client;
    if (client->has_news)
        stele_host__announce(handle);
    else if (driver->thread.state != THREAD_RUNNING) /* the application's loop makes the turns */
        tell_outer(driver);
    if (client->watched_until_ms != INT64_MIN && (stele_tcp_changes(driver->tcp) != driver->watched_changes ||
                                                  common_deadline(client) < client->watched_until_ms))
        stele_host__interrupt(handle);
}

void stele_host__signal_outer(struct host_driver *driver)
{
    const int fd = driver->news_fd;
    if (fd < 0)
        return;
    driver->is_news_set = true;
    (void)eventfd_write(fd, 1);
}

bool stele_host__take_outer_signal(struct host_driver *driver)
{
    eventfd_t count = 0;
    const bool was_set = driver->news_fd >= 0 && eventfd_read(driver->news_fd, &count) == 0;
    driver->is_news_set = false;
    return was_set;
}

void stele_host__wake(struct stele_client_driver *handle)
{
    struct host_driver *driver = stele_host__driver(handle);
    const int saved_errno = errno;
    stele_loop_wake(driver->loop);
    wake_followers(driver);
    stele_host__signal_outer(driver);
    errno = saved_errno;
}

/* Sleeping */

/* With a timeout, a signal handler ends the wait even if it has SA_RESTART. */
static void follow(struct host_driver *driver, uint32_t generation, int64_t wait_ms)
{
    struct stele_client_suspension suspension;
    const struct timespec timeout = {.tv_sec = stele_min_i64(wait_ms / 1000, INT32_MAX),
                                     .tv_nsec = wait_ms % 1000 * 1000000};
    driver->has_followers = true;
    stele_client__suspend(driver->client, &suspension);
    (void)syscall(SYS_futex, &driver->generation, FUTEX_WAIT_PRIVATE, generation, &timeout, NULL, 0);
    stele_client__resume(driver->client, &suspension);
}

void stele_host__await_news(struct stele_client_driver *handle)
{
    follow(stele_host__driver(handle), stele_host__driver(handle)->generation, INT32_MAX);
}

static bool add(struct poll_set *set, int fd, short events)
{
    if (set->count > 0 && set->at[set->count - 1].fd == fd) { /* libevent lists a descriptor's events together */
        set->at[set->count - 1].events = (short)(set->at[set->count - 1].events | events);
        return true;
    }
    if (set->count == set->room) {
        const size_t room = 2 * set->room + 8;
        struct pollfd *at = realloc(set->at, room * sizeof(*at));
        if (at == NULL)
            return false;
        set->at = at;
        set->room = room;
    }
    set->at[set->count++] = (struct pollfd){.fd = fd, .events = events};
    return true;
}

/* Nonzero: no memory. */
static int add_event(const struct event_base *base, const struct event *event, void *set)
{
    const short what = event_get_events(event);
    (void)base;
    return event_get_fd(event) >= 0 &&
           !add(set, (int)event_get_fd(event),
                (short)(((what & EV_READ) != 0 ? POLLIN : 0) | ((what & EV_WRITE) != 0 ? POLLOUT : 0)));
}

bool stele_host__collect(struct host_driver *driver, int first_fd, struct poll_set *set)
{
    set->count = 0;
    return (first_fd < 0 || add(set, first_fd, POLLIN)) &&
           event_base_foreach_event(stele_loop_base(driver->loop), add_event, set) == 0;
}

/* libevent's own wait would run handlers without the lock, and would resume after a signal. */
void stele_host__watch(struct host_driver *driver, enum watcher who, int64_t until_ms)
{
    struct stele_client_suspension suspension;
    struct poll_set *set = who == WATCHER_CALLER ? &driver->polled : &driver->thread.polled;
    const bool is_complete = stele_host__collect(driver, who == WATCHER_CALLER ? -1 : driver->thread.bell_fd, set);
    const int64_t from_ms = now_ms();
    const int wait_ms =
        (int)stele_min_i64(stele_max_i64(until_ms, from_ms) - from_ms, is_complete ? INT32_MAX : STELE_SHORT_WAIT_MS);
    driver->watched_changes = stele_tcp_changes(driver->tcp);
    stele_host__set_watcher(driver, who, until_ms);
    stele_client__suspend(driver->client, &suspension);
    if (poll(set->at, set->count, wait_ms) < 0 && errno != EINTR)
        (void)poll(NULL, 0, (int)stele_min_i64(wait_ms, STELE_SHORT_WAIT_MS));
    stele_client__resume(driver->client, &suspension);
    if (driver->watcher == who)
        stele_host__set_watcher(driver, WATCHER_NONE, INT64_MIN);
}

void stele_host__relieve_thread(struct host_driver *driver)
{
    if (driver->watcher != WATCHER_THREAD)
        return;
    stele_host__interrupt(&driver->driver);
    stele_host__set_watcher(driver, WATCHER_NONE, INT64_MIN);
}

static void watch_as_caller(struct host_driver *driver, int64_t from_ms, int64_t until_ms)
{
    driver->thread.caller_ms = -from_ms;
    stele_host__watch(driver, WATCHER_CALLER, until_ms);
    driver->thread.caller_ms = now_ms();
    if (driver->thread.is_parked && atomic_exchange(&driver->thread.is_parked, false))
        driver->signals |= STELE_SIGNAL_THREAD;
    signal_followers(driver); /* one of them watches next */
}

void stele_host__wait(struct stele_client_driver *handle, int64_t until_ms)
{
    struct host_driver *driver = stele_host__driver(handle);
    struct stele_client *client = driver->client;
    if (client->holder.is_background) {
        stele_loop_run_once(driver->loop, 0);
        return;
    }
    if (driver->owner == driver->outer_thread && driver->is_news_set)
        (void)stele_host__take_outer_signal(driver);
    stele_loop_flush(driver->loop);                 /* a write that fails ends its requests */
    const uint32_t generation = driver->generation; /* read before the wake-ups, so that none is missed */
    const int64_t from_ms = now_ms();
    const bool sleeps = until_ms > from_ms && !client->links.has_progressed && !stele_client__is_woken(client);
    if (driver->watcher == WATCHER_CALLER) {
        stele_host__review(handle);
        if (sleeps)
            follow(driver, generation, until_ms - from_ms);
        return;
    }
    stele_host__relieve_thread(driver);
    if (sleeps)
        watch_as_caller(driver, from_ms, until_ms);
    else
        atomic_store_explicit(&driver->thread.caller_ms, from_ms, memory_order_relaxed);
    stele_loop_run_once(driver->loop, 0);
}
