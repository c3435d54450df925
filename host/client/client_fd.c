/* The descriptor for an application's own event loop: an epoll set of all that the client's loop waits for. */
#include "host/client/host_driver.h"

#include "host/system/clock.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { WAIT_MS_MAX = 86400000 };

static bool contains(const struct poll_set *set, int fd)
{
    for (size_t i = 0; i < set->count; i++) {
        if (set->at[i].fd == fd)
            return true;
    }
    return false;
}

static bool watch(int outer_fd, int fd, short events)
{
    struct epoll_event event = {.events = ((events & POLLIN) != 0 ? (uint32_t)EPOLLIN : 0) |
                                          ((events & POLLOUT) != 0 ? (uint32_t)EPOLLOUT : 0),
                                .data.fd = fd};
    return epoll_ctl(outer_fd, EPOLL_CTL_MOD, fd, &event) == 0 || epoll_ctl(outer_fd, EPOLL_CTL_ADD, fd, &event) == 0;
}

/* A socket that was closed has left the set by itself, and another may have its number since, so each is set again.
 * False: some are missing. */
static bool update(struct host_driver *driver)
{
    const struct poll_set last = driver->outer;
    driver->outer = driver->spare_outer;
    driver->spare_outer = last;
    bool is_complete = stele_host__collect(driver, -1, &driver->outer);
    for (size_t i = 0; i < last.count; i++) {
        if (!contains(&driver->outer, last.at[i].fd))
            (void)epoll_ctl(driver->outer_fd, EPOLL_CTL_DEL, last.at[i].fd, NULL);
    }
    for (size_t i = 0; i < driver->outer.count; i++)
        is_complete = watch(driver->outer_fd, driver->outer.at[i].fd, driver->outer.at[i].events) && is_complete;
    return is_complete;
}

void stele_host__clear_outer(struct host_driver *driver)
{
    for (size_t i = 0; i < driver->outer.count; i++)
        (void)epoll_ctl(driver->outer_fd, EPOLL_CTL_DEL, driver->outer.at[i].fd, NULL);
    driver->outer.count = 0;
    stele_host__signal_outer(driver);
}

void stele_host__renew_outer(struct host_driver *driver)
{
    if (driver->outer_fd < 0)
        return;
    stele_fd_replace(driver->outer_fd, epoll_create1(EPOLL_CLOEXEC));
    stele_fd_replace(driver->news_fd, eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
    (void)watch(driver->outer_fd, driver->news_fd, POLLIN);
    driver->outer.count = 0;
    stele_host__signal_outer(driver);
}

int stele_client_fd(struct stele_client *client)
{
    STELE_QUICK_CALL_OR(client, -1);
    struct host_driver *driver = stele_host__driver(client->driver);
    if (driver->outer_fd >= 0)
        return driver->outer_fd;
    const int outer_fd = epoll_create1(EPOLL_CLOEXEC), news_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (outer_fd >= 0 && news_fd >= 0 && watch(outer_fd, news_fd, POLLIN)) {
        driver->outer_fd = outer_fd;
        driver->news_fd = news_fd;
        driver->outer_thread = driver->owner;
        return outer_fd;
    }
    if (outer_fd >= 0)
        close(outer_fd);
    if (news_fd >= 0)
        close(news_fd);
    return -1;
}

int stele_client_wait_ms(struct stele_client *client)
{
    STELE_QUICK_CALL_OR(client, -1);
    struct host_driver *driver = stele_host__driver(client->driver);
    driver->outer_thread = driver->owner;
    const int64_t deadline_ms =
        stele_host__take_outer_signal(driver) ? 0 : stele_max_i64(stele_client__deadline(client), 0);
    int64_t left_ms = deadline_ms - stele_clock_mono_us() / 1000;
    if (stele_client_fd(client) < 0 || !update(driver))
        left_ms = stele_min_i64(left_ms, STELE_SHORT_WAIT_MS);
    else if (deadline_ms == INT64_MAX)
        return -1;
    /* The clock's milliseconds are truncated, so one more makes sure that the time has come. */
    return left_ms <= 0 ? 0 : (int)stele_min_i64(left_ms + 1, WAIT_MS_MAX);
}
