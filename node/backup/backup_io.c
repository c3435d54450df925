#include "node/backup/backup_io.h"

#include "base/check.h"

#include <stdarg.h>
#include <stdio.h>

enum { PATIENCE_MS = 60000, FIRST_PATIENCE_MS = 3000, BACKOFF_MS = 50, DOUBLINGS_MAX = 5, REFUSALS_MAX = 3 };

static struct stele_backup_call *call_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_backup_call, link);
}

void stele_backup_io_init(struct stele_backup_io *io, struct stele_env *env, struct stele_bucket *bucket)
{
    *io = (struct stele_backup_io){.env = env, .bucket = bucket, .patience_ms = PATIENCE_MS};
    stele_list_init(&io->running);
    stele_list_init(&io->waiting);
}

void stele_backup_io_fail(struct stele_backup_io *io, enum stele_err err, const char *format, ...)
{
    STELE_ASSERT(err != STELE_OK);
    if (io->error.err != STELE_OK)
        return;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(io->error.text, sizeof(io->error.text), format, args);
    va_end(args);
    io->error.err = err;
    while (!stele_list_is_empty(&io->waiting))
        stele_list_remove(io->waiting.next);
    for (struct stele_list *at = io->running.next; at != &io->running; at = at->next)
        io->bucket->cancel(io->bucket, &call_at(at)->call);
}

static void retry_or_fail(struct stele_backup_call *call)
{
    struct stele_backup_io *io = call->io;
    const int64_t now_ms = stele_env_mono_ms(io->env);
    const bool is_outage = call->call.cause == STELE_BUCKET_UNREACHABLE || call->call.cause == STELE_BUCKET_BUSY;
    if (call->failures++ == 0)
        call->failing_ms = now_ms;
    if (is_outage || io->has_worked
            ? now_ms - call->failing_ms >= (io->has_worked ? io->patience_ms : FIRST_PATIENCE_MS)
            : call->failures >= REFUSALS_MAX) {
        stele_backup_io_fail(io, is_outage ? STELE_UNREACHABLE : STELE_IO, "%s", call->call.text);
        return;
    }
    call->due_ms = now_ms + (BACKOFF_MS << stele_min_i64(call->failures - 1, DOUBLINGS_MAX));
    stele_list_push(&io->waiting, &call->link);
}

static void call_done(struct stele_bucket_call *ended)
{
    struct stele_backup_call *call = STELE_CONTAINER_OF(ended, struct stele_backup_call, call);
    STELE_ASSERT(stele_backup_call_is_under_way(call));
    stele_list_remove(&call->link);
    if (call->io->error.err != STELE_OK)
        return;
    if (ended->cause != STELE_BUCKET_OK && ended->cause != STELE_BUCKET_NO_OBJECT) {
        retry_or_fail(call);
        return;
    }
    STELE_ASSERT(ended->list.count <= ended->list.capacity && (ended->list.count > 0 || !ended->list.has_more));
    STELE_ASSERT(ended->get.got <= ended->get.count);
    call->io->has_worked = true;
    call->done(call);
}

static void send_call(struct stele_backup_call *call)
{
    struct stele_backup_io *io = call->io;
    STELE_ASSERT(call->call.op == STELE_BUCKET_GET || call->call.op == STELE_BUCKET_LIST); /* it only reads */
    STELE_ASSERT(io->error.err == STELE_OK && !stele_backup_call_is_under_way(call));
    call->call.done = call_done;
    stele_list_push(&io->running, &call->link);
    io->bucket->start(io->bucket, io->env, &call->call);
}

void stele_backup_io_start(struct stele_backup_io *io, struct stele_backup_call *call)
{
    call->io = io;
    call->failures = 0;
    if (io->error.err == STELE_OK)
        send_call(call);
}

bool stele_backup_call_is_under_way(const struct stele_backup_call *call)
{
    return call->link.next != NULL && !stele_list_is_empty(&call->link);
}

const char *stele_backup_io_trouble(const struct stele_backup_io *io)
{
    return stele_list_is_empty(&io->waiting) ? NULL : call_at(io->waiting.next)->call.text;
}

bool stele_backup_io_is_busy(const struct stele_backup_io *io)
{
    return !stele_list_is_empty(&io->running) || !stele_list_is_empty(&io->waiting);
}

int64_t stele_backup_io_deadline(const struct stele_backup_io *io)
{
    int64_t deadline_ms = INT64_MAX;
    for (struct stele_list *at = io->waiting.next; at != &io->waiting; at = at->next)
        deadline_ms = stele_min_i64(deadline_ms, call_at(at)->due_ms);
    return deadline_ms;
}

void stele_backup_io_tick(struct stele_backup_io *io)
{
    const int64_t now_ms = stele_env_mono_ms(io->env);
    for (struct stele_list *at = io->waiting.next; at != &io->waiting;) {
        struct stele_backup_call *call = call_at(at);
        at = at->next;
        if (call->due_ms > now_ms)
            continue;
        stele_list_remove(&call->link);
        send_call(call);
    }
}
