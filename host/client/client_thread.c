/* The I/O thread, which makes a client's turns while no caller does (host/client/host_driver.h). */
#include "host/client/host_driver.h"

#include "host/system/clock.h"
#include "host/system/thread.h"

#include <sys/eventfd.h>

/* While callers keep making turns, the thread checks this seldom whether they have stopped. */
enum { STANDBY_MS = 20 };

static void clear_bell(const struct io_thread *thread)
{
    eventfd_t count = 0;
    (void)eventfd_read(thread->bell_fd, &count);
}

/* `other_fd` may be -1, and `wait_ms` -1 for no limit. */
static void sleep_on_bell(const struct io_thread *thread, int other_fd, int wait_ms)
{
    struct pollfd polled[] = {{.fd = thread->bell_fd, .events = POLLIN}, {.fd = other_fd, .events = POLLIN}};
    if (poll(polled, STELE_ARRAY_LEN(polled), wait_ms) > 0 && polled[0].revents != 0)
        clear_bell(thread);
}

static bool is_needed(const struct io_thread *thread)
{
    const int64_t caller_ms = thread->caller_ms;
    return caller_ms >= 0 && stele_clock_mono_us() / 1000 - caller_ms >= STELE_TURN_INTERVAL_MS;
}

/* It takes no lock, so that a busy caller pays nothing. A caller that sleeps for long wakes the thread afterwards. */
static void stand_by(struct io_thread *thread)
{
    int wait_ms = STELE_TURN_INTERVAL_MS;
    while (!thread->is_stopping && !is_needed(thread)) {
        const int64_t caller_ms = thread->caller_ms;
        if (caller_ms < 0 && stele_clock_mono_us() / 1000 + caller_ms >= STANDBY_MS) {
            thread->is_parked = true;
            wait_ms = thread->caller_ms == caller_ms ? -1 : 0;
        }
        sleep_on_bell(thread, -1, wait_ms);
        wait_ms = wait_ms < 0 ? STELE_TURN_INTERVAL_MS : STANDBY_MS;
    }
}

static bool may_turn(const struct host_driver *driver)
{
    return !driver->claim.client.is_open && !driver->claim.is_exiting;
}

static void turn_and_watch(struct host_driver *driver)
{
    const int64_t until_ms = stele_client__background_turn(driver->client);
    if (driver->client->has_news || driver->client->links.has_progressed)
        stele_host__announce(&driver->driver);
    if (driver->watcher != WATCHER_NONE) { /* a caller came during a token callback */
        stele_host__review(&driver->driver);
        return;
    }
    stele_host__watch(driver, WATCHER_THREAD, until_ms);
    if (driver->thread.polled.count > 0 && driver->thread.polled.at[0].revents != 0)
        clear_bell(&driver->thread);
}

static void rest(struct host_driver *driver)
{
    struct stele_client_suspension suspension;
    const bool is_allowed = may_turn(driver);
    const int children_fd = driver->claim.is_exiting ? -1 : driver->claim.children_fd[0];
    stele_client__suspend(driver->client, &suspension);
    if (is_allowed)
        stand_by(&driver->thread);
    else
        sleep_on_bell(&driver->thread, children_fd, -1);
    stele_client__resume(driver->client, &suspension);
}

static void *run(void *arg)
{
    struct host_driver *driver = arg;
    struct stele_client *client = driver->client;
    (void)pthread_setname_np(pthread_self(), "stele-io");
    (void)stele_client__lock(client, false);
    client->holder.is_background = true;
    while (!driver->thread.is_stopping) {
        if (driver->claim.client.is_open && !driver->claim.is_exiting && stele_host__are_children_gone(driver))
            stele_host__after_fork(driver, true);
        if (may_turn(driver) && is_needed(&driver->thread))
            turn_and_watch(driver);
        else
            rest(driver);
    }
    client->holder.is_background = false;
    stele_client__leave_quickly(&client);
    return NULL;
}

bool stele_host__start(struct stele_client_driver *handle)
{
    struct host_driver *driver = stele_host__driver(handle);
    struct io_thread *thread = &driver->thread;
    if (thread->state == THREAD_RUNNING)
        return true;
    if (thread->bell_fd < 0)
        thread->bell_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    thread->state = thread->bell_fd >= 0 && stele_thread_start(&thread->id, run, driver) ? THREAD_RUNNING : THREAD_NONE;
    return thread->state == THREAD_RUNNING;
}

void stele_host__stop(struct host_driver *driver)
{
    if (driver->thread.state != THREAD_RUNNING)
        return;
    driver->thread.is_stopping = true;
    (void)eventfd_write(driver->thread.bell_fd, 1);
    pthread_join(driver->thread.id, NULL);
    driver->thread.state = THREAD_NONE;
    driver->thread.is_stopping = false;
}
