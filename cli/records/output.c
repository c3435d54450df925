#include "cli/records/output.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FULL_RECORDS = 1 << 15 };

void stele_output_init(struct stele_output *output, struct stele_printer *printer)
{
    const struct sigaction ignore = {.sa_handler = SIG_IGN};
    struct stat about;
    *output = (struct stele_output){.printer = printer,
                                    .is_pipe = fstat(STDOUT_FILENO, &about) == 0 && S_ISFIFO(about.st_mode)};
    (void)sigaction(SIGPIPE, &ignore, NULL);
    (void)sigaction(SIGXFSZ, &ignore, NULL);
}

void stele_output_deinit(struct stele_output *output)
{
    free(output->marks);
}

static bool reserve_mark(struct stele_output *output)
{
    if (output->count < output->capacity)
        return true;
    if (output->first > output->count / 2) {
        output->count -= output->first;
        memmove(output->marks, output->marks + output->first, output->count * sizeof(*output->marks));
        output->first = 0;
        return true;
    }
    size_t capacity = output->capacity == 0 ? 1024 : 2 * output->capacity;
    struct stele_output_mark *marks = realloc(output->marks, capacity * sizeof(*marks));
    if (marks == NULL)
        return false;
    output->marks = marks;
    output->capacity = capacity;
    return true;
}

void stele_output_add(struct stele_output *output, const char *topic, int32_t partition,
                      const struct stele_record_view *record)
{
    struct stele_printer *printer = output->printer;
    size_t start = printer->bytes;
    if (printer->error == 0 && !reserve_mark(output))
        printer->error = ENOMEM;
    stele_printer_add(printer, topic, record);
    if (printer->error != 0)
        return;
    output->marks[output->count++] = (struct stele_output_mark){.end = output->base + (int64_t)printer->bytes,
                                                                .bytes = printer->bytes - start,
                                                                .offset = record->offset,
                                                                .partition = partition};
    output->buffered++;
}

size_t stele_output_level(const struct stele_output *output)
{
    size_t by_bytes = output->printer->bytes / STELE_PRINTER_FULL_BYTES, by_records = output->buffered / FULL_RECORDS;
    return by_bytes > by_records ? by_bytes : by_records;
}

bool stele_output_is_behind(const struct stele_output *output)
{
    return output->printer->written < output->printer->bytes;
}

bool stele_output_is_settled(const struct stele_output *output)
{
    return output->first == output->count && !stele_output_is_behind(output);
}

/* Bytes of other writers to the same pipe count as unread bytes of ours, which only delays a commit. */
static void update_delivered(struct stele_output *output)
{
    int64_t written = output->base + (int64_t)output->printer->written;
    int unread = 0;
    if (output->is_pipe && output->delivered < written) {
        struct pollfd out = {.fd = STDOUT_FILENO};
        bool is_closed = poll(&out, 1, 0) == 1 && (out.revents & POLLERR) != 0;
        if (ioctl(STDOUT_FILENO, FIONREAD, &unread) != 0)
            unread = 0;
        if (is_closed && unread > 0 && output->printer->error == 0)
            output->printer->error = EPIPE;
    }
    if (written - unread > output->delivered)
        output->delivered = written - unread;
}

void stele_output_write(struct stele_output *output)
{
    struct stele_printer *printer = output->printer;
    stele_printer_write(printer);
    update_delivered(output);
    if (stele_output_is_behind(output))
        return;
    output->base += (int64_t)printer->bytes;
    output->buffered = printer->bytes = printer->written = 0;
}

void stele_output_trust_pipe(struct stele_output *output)
{
    output->delivered = output->base + (int64_t)output->printer->written;
}

bool stele_output_next(struct stele_output *output, struct stele_output_mark *out_mark)
{
    while (output->first < output->count && output->marks[output->first].end <= output->delivered) {
        *out_mark = output->marks[output->first++];
        if (out_mark->partition >= 0)
            return true;
    }
    return false;
}

size_t stele_output_drop(struct stele_output *output, bool (*is_selected)(void *arg, int32_t partition), void *arg,
                         bool forget)
{
    struct stele_printer *printer = output->printer;
    int64_t written = output->base + (int64_t)printer->written, removed = 0;
    size_t kept = output->first;
    for (size_t i = output->first; i < output->count; i++) {
        struct stele_output_mark mark = output->marks[i];
        bool is_hit = mark.partition >= 0 && is_selected(arg, mark.partition);
        int64_t start = mark.end - (int64_t)mark.bytes;
        if (is_hit && start >= written && mark.end > written) {
            removed += (int64_t)mark.bytes;
            continue;
        }
        if (removed > 0)
            memmove(printer->text + (start - removed - output->base), printer->text + (start - output->base),
                    mark.bytes);
        mark.end -= removed;
        mark.partition = is_hit && forget ? -1 : mark.partition;
        output->marks[kept++] = mark;
    }
    size_t dropped = output->count - kept;
    output->count = kept;
    printer->bytes -= (size_t)removed;
    return dropped;
}
