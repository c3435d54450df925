#include "host/system/log_output.h"

#include "base/plural.h"
#include "host/system/clock.h"
#include "host/system/log_line.h"
#include "host/system/thread.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* True also for a descriptor that has failed: a write to it does not wait. */
static bool has_room(int fd, int wait_ms)
{
    struct pollfd polled = {.fd = fd, .events = POLLOUT};
    return poll(&polled, 1, wait_ms) > 0;
}

/* Returns the bytes that are done with. A log that cannot be written is no reason to stop serving. */
static size_t write_some(int fd, const char *bytes, size_t count)
{
    ssize_t written = write(fd, bytes, count);
    if (written < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : count;
    return (size_t)written;
}

static void append_notice(struct stele_log_output *output)
{
    char text[100];
    (void)snprintf(text, sizeof(text), "%lld log line%s dropped because standard error was not read",
                   STELE_COUNTED_AS(output->dropped, " was", "s were"));
    output->end = stele_log_format(
        output->backlog, &(struct stele_log_entry){.level = STELE_LEVEL_WARN, .event = "lines_dropped", .text = text});
    output->dropped = 0;
}

/* Writers only append, so the line is stable without the lock. One write per line keeps it whole in a shared pipe. */
static void *drain(void *arg)
{
    struct stele_log_output *output = arg;
    pthread_mutex_lock(&output->lock);
    while (output->at < output->end) {
        const char *line = output->backlog + output->at;
        size_t bytes = (size_t)((const char *)memchr(line, '\n', output->end - output->at) - line) + 1;
        pthread_mutex_unlock(&output->lock);
        bytes = has_room(output->fd, -1) ? write_some(output->fd, line, bytes) : 0;
        pthread_mutex_lock(&output->lock);
        output->at += bytes;
        if (output->at < output->end)
            continue;
        output->at = output->end = 0;
        if (output->dropped > 0)
            append_notice(output);
    }
    output->is_draining = false;
    pthread_cond_broadcast(&output->drained);
    pthread_mutex_unlock(&output->lock);
    return NULL;
}

/* If no thread can be started, the next call tries again. */
static void start_draining(struct stele_log_output *output)
{
    pthread_t thread;
    if (output->is_draining || output->end == 0 || !stele_thread_start(&thread, drain, output))
        return;
    output->is_draining = true;
    (void)pthread_detach(thread);
}

void stele_log_output_init(struct stele_log_output *output, int fd)
{
    pthread_condattr_t monotonic;
    output->fd = fd;
    pthread_mutex_init(&output->lock, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&output->drained, &monotonic);
    pthread_condattr_destroy(&monotonic);
}

void stele_log_output_write(struct stele_log_output *output, const char *line, size_t bytes)
{
    pthread_mutex_lock(&output->lock);
    size_t done = output->end == 0 && has_room(output->fd, 0) ? write_some(output->fd, line, bytes) : 0;
    if (output->dropped > 0 || bytes - done > sizeof(output->backlog) - output->end) {
        output->dropped++;
    } else {
        memcpy(output->backlog + output->end, line + done, bytes - done);
        output->end += bytes - done;
    }
    start_draining(output);
    pthread_mutex_unlock(&output->lock);
}

bool stele_log_output_flush(struct stele_log_output *output, int wait_ms)
{
    int64_t until_ms = stele_clock_mono_us() / 1000 + wait_ms;
    const struct timespec until = {.tv_sec = until_ms / 1000, .tv_nsec = until_ms % 1000 * 1000000};
    pthread_mutex_lock(&output->lock);
    start_draining(output);
    while (output->is_draining && pthread_cond_timedwait(&output->drained, &output->lock, &until) == 0)
        continue;
    bool is_empty = output->end == 0;
    pthread_mutex_unlock(&output->lock);
    return is_empty;
}
