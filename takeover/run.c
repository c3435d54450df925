#include "takeover/run.h"

#include "base/guard.h"
#include "storage/segment/scan.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { FILE_BYTES_MAX = 1 << 30, UNPACKED_BYTES_MAX = 256 << 20 };

void stele_takeover_init(struct stele_takeover *run, struct stele_env *env, const struct stele_takeover_host *host)
{
    *run = (struct stele_takeover){.env = env, .host = *host};
    stele_arena_init(&run->arena, env->mem, STELE_MEM_METADATA, 0);
    run->arena.is_secret = true;
}

void stele_takeover_deinit(struct stele_takeover *run)
{
    stele_arena_deinit(&run->arena);
}

bool stele_takeover_has_failed(const struct stele_takeover *run)
{
    return run->error.err != STELE_OK;
}

bool stele_takeover_is_ok(const struct stele_takeover *run)
{
    return !stele_takeover_has_failed(run) && run->refusals == 0;
}

bool stele_takeover_check(struct stele_takeover *run, enum stele_err err, const char *verb, const char *path)
{
    const char *reason = err == STELE_IO && run->host.io_reason != NULL ? run->host.io_reason(run->host.arg) : NULL;
    if (err != STELE_OK && !stele_takeover_has_failed(run))
        (void)stele_error_set(&run->error, err, "cannot %s %.300s: %s; %s and run the command again", verb, path,
                              reason != NULL ? reason : stele_err_text(err),
                              err == STELE_NOT_FOUND ? "check the path" : "remove the cause");
    return !stele_takeover_has_failed(run);
}

void stele_takeover_report(struct stele_takeover *run, enum stele_takeover_finding kind, const char *format, ...)
{
    char text[2048];
    va_list arguments;
    if (stele_takeover_has_failed(run))
        return;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    run->refusals += kind == STELE_TAKEOVER_REFUSED;
    run->omissions += kind == STELE_TAKEOVER_LEFT_OUT;
    run->host.report(run->host.arg, kind, text);
}

void stele_takeover_check_omissions(struct stele_takeover *run)
{
    if (run->omissions > 0 && !run->leaves_out && STELE_GUARD(905))
        takeover_refuse(run, "%d of the above would be left out: add --leave-out to accept that", run->omissions);
}

bool stele_takeover_confirm(struct stele_takeover *run)
{
    run->has_changed = stele_takeover_is_ok(run) && !run->is_rehearsal && run->host.confirm(run->host.arg);
    return run->has_changed;
}

void *stele_takeover_alloc(struct stele_takeover *run, size_t count, size_t bytes)
{
    void *block = stele_takeover_has_failed(run) ? NULL : stele_arena_array(&run->arena, count + (count == 0), bytes);
    (void)stele_takeover_check(run, block != NULL ? STELE_OK : STELE_NO_MEMORY, "allocate", "memory");
    return block;
}

const char *stele_takeover_text(struct stele_takeover *run, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const size_t bytes = (size_t)vsnprintf(NULL, 0, format, arguments) + 1;
    va_end(arguments);
    char *text = stele_takeover_alloc(run, bytes, 1);
    if (text == NULL)
        return "";
    va_start(arguments, format);
    (void)vsnprintf(text, bytes, format, arguments);
    va_end(arguments);
    return text;
}

void stele_takeover_append(struct stele_takeover *run, struct takeover_buffer *buffer, const void *bytes, size_t count)
{
    if (count == 0)
        return;
    if (buffer->capacity - buffer->count < count) {
        const size_t capacity = 2 * buffer->capacity + count;
        uint8_t *grown = stele_takeover_alloc(run, capacity, 1);
        if (grown == NULL)
            return;
        if (buffer->count > 0)
            memcpy(grown, buffer->bytes, buffer->count);
        buffer->bytes = grown;
        buffer->capacity = capacity;
    }
    memcpy(buffer->bytes + buffer->count, bytes, count);
    buffer->count += count;
}

struct takeover_path stele_takeover_path(struct stele_takeover *run, const char *dir, const char *name)
{
    struct takeover_path path;
    if (!stele_takeover_check(run, stele_path_join(path.text, dir, name), "use", dir))
        path.text[0] = 0;
    return path;
}

struct listing {
    struct stele_takeover *run;
    struct takeover_buffer names;
};

static enum stele_err add_name(void *arg, const char *name)
{
    struct listing *listing = arg;
    const char *copy = stele_takeover_text(listing->run, "%s", name);
    stele_takeover_append(listing->run, &listing->names, &copy, sizeof(copy));
    return listing->run->error.err;
}

struct takeover_names stele_takeover_list(struct stele_takeover *run, const char *dir)
{
    struct stele_vfs *vfs = run->env->vfs;
    struct listing listing = {.run = run};
    const enum stele_err err = stele_takeover_has_failed(run) ? STELE_OK : vfs->ops->list(vfs, dir, add_name, &listing);
    if (err == STELE_NOT_FOUND || !stele_takeover_check(run, err, "list", dir))
        return (struct takeover_names){.count = 0};
    return (struct takeover_names){(const char **)(void *)listing.names.bytes, listing.names.count / sizeof(char *)};
}

bool stele_takeover_starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

bool stele_takeover_ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

struct stele_stat stele_takeover_stat(struct stele_takeover *run, const char *dir, const char *name)
{
    struct stele_vfs *vfs = run->env->vfs;
    const struct takeover_path path = stele_takeover_path(run, dir, name);
    struct stele_stat stat;
    const enum stele_err err = stele_takeover_has_failed(run) ? STELE_NOT_FOUND : vfs->ops->stat(vfs, path.text, &stat);
    if (err == STELE_NOT_FOUND || !stele_takeover_check(run, err, "look at", path.text))
        return (struct stele_stat){.bytes = -1};
    return stat;
}

bool stele_takeover_exists(struct stele_takeover *run, const char *dir, const char *name)
{
    return stele_takeover_stat(run, dir, name).bytes >= 0;
}

struct stele_takeover_bytes stele_takeover_read(struct stele_takeover *run, const char *dir, const char *name)
{
    const struct takeover_path path = stele_takeover_path(run, dir, name);
    struct stele_takeover_bytes file = {(const uint8_t *)"", 0};
    uint8_t *bytes = NULL;
    size_t count = 0;
    if (stele_takeover_has_failed(run))
        return file;
    const enum stele_err err = stele_vfs_read_whole(run->env->vfs, run->env->mem, STELE_MEM_METADATA, path.text,
                                                    FILE_BYTES_MAX, &bytes, &count);
    if (err == STELE_NOT_FOUND || !stele_takeover_check(run, err, "read", path.text))
        return file;
    uint8_t *copy = stele_takeover_alloc(run, count + 1, 1);
    if (copy != NULL)
        file = (struct stele_takeover_bytes){memcpy(copy, bytes, count), count};
    stele_mem_free(run->env->mem, bytes);
    return file;
}

void stele_takeover_write(struct stele_takeover *run, const char *dir, const char *name, const void *bytes,
                          size_t count)
{
    struct stele_vfs *vfs = run->env->vfs;
    const struct takeover_path path = stele_takeover_path(run, dir, name);
    const unsigned flags = STELE_OPEN_WRITE | STELE_OPEN_CREATE | STELE_OPEN_TRUNCATE;
    struct stele_file *file = NULL;
    if (stele_takeover_has_failed(run) ||
        !stele_takeover_check(run, vfs->ops->open(vfs, path.text, flags, &file), "create", path.text))
        return;
    if (count > 0)
        (void)stele_takeover_check(run, stele_file_write(file, bytes, count, 0), "write", path.text);
    vfs->ops->close(file);
}

void stele_takeover_mkdir(struct stele_takeover *run, const char *dir, const char *name)
{
    struct stele_vfs *vfs = run->env->vfs;
    const struct takeover_path path = stele_takeover_path(run, dir, name);
    const enum stele_err err = stele_takeover_has_failed(run) ? STELE_OK : vfs->ops->mkdir(vfs, path.text);
    (void)stele_takeover_check(run, err == STELE_EXISTS ? STELE_OK : err, "create", path.text);
}

void stele_takeover_move(struct stele_takeover *run, const char *from_dir, const char *to_dir, const char *name)
{
    struct stele_vfs *vfs = run->env->vfs;
    const struct takeover_path from = stele_takeover_path(run, from_dir, name),
                               to = stele_takeover_path(run, to_dir, name);
    if (stele_takeover_exists(run, from_dir, name))
        (void)stele_takeover_check(run, vfs->ops->rename(vfs, from.text, to.text), "move", from.text);
}

/* The depth is that of kafka-before, a partition and its files. */
void stele_takeover_remove(struct stele_takeover *run, const char *dir, const char *name) // NOLINT(misc-no-recursion)
{
    struct stele_vfs *vfs = run->env->vfs;
    const struct takeover_path path = stele_takeover_path(run, dir, name);
    const enum stele_err err = stele_takeover_has_failed(run) ? STELE_OK : vfs->ops->unlink(vfs, path.text);
    if (err == STELE_OK || err == STELE_NOT_FOUND)
        return;
    if (!stele_takeover_stat(run, dir, name).is_dir) {
        (void)stele_takeover_check(run, err, "delete", path.text);
        return;
    }
    const struct takeover_names names = stele_takeover_list(run, path.text);
    for (size_t i = 0; i < names.count; i++)
        stele_takeover_remove(run, path.text, names.items[i]);
    if (!stele_takeover_has_failed(run))
        (void)stele_takeover_check(run, vfs->ops->rmdir(vfs, path.text), "delete", path.text);
}

void stele_takeover_replace(struct stele_takeover *run, const char *dir, const char *name, const void *bytes,
                            size_t count)
{
    const struct takeover_path path = stele_takeover_path(run, dir, name);
    if (!stele_takeover_has_failed(run))
        (void)stele_takeover_check(run, stele_vfs_replace(run->env->vfs, dir, name, bytes, count), "write", path.text);
}

void stele_takeover_sync_dir(struct stele_takeover *run, const char *dir)
{
    if (!stele_takeover_has_failed(run))
        (void)stele_takeover_check(run, run->env->vfs->ops->sync_dir(run->env->vfs, dir), "sync", dir);
}

void stele_takeover_sync_tree(struct stele_takeover *run, const char *dir)
{
    if (!stele_takeover_has_failed(run))
        (void)stele_takeover_check(run, run->host.sync_tree(run->host.arg, dir), "sync", dir);
}

static enum stele_err visit_batch(struct stele_scan *scan, const struct stele_scanned *scanned,
                                  takeover_batch_visitor *visit, void *arg)
{
    struct takeover_batch batch = {scanned->header, scanned->batch, (size_t)scanned->bytes};
    uint8_t *large = NULL;
    enum stele_err err = STELE_OK;
    if (batch.bytes == NULL) {
        batch.bytes = large = stele_mem_raw(scan->mem, STELE_MEM_LOG, batch.count);
        err = large != NULL ? stele_file_read(scan->file, large, batch.count, scanned->pos) : STELE_NO_MEMORY;
    }
    if (err == STELE_OK)
        visit(arg, &batch);
    stele_mem_free(scan->mem, large);
    return err;
}

struct takeover_scan stele_takeover_scan(struct stele_takeover *run, const char *path, int64_t pos,
                                         takeover_batch_visitor *visit, void *arg)
{
    struct stele_vfs *vfs = run->env->vfs;
    struct takeover_scan result = {.pos = pos, .end_offset = -1};
    struct stele_file *file = NULL;
    struct stele_scanned scanned;
    struct stele_scan scan;
    int64_t bytes = 0;
    if (stele_takeover_has_failed(run) ||
        !stele_takeover_check(run, vfs->ops->open(vfs, path, STELE_OPEN_READ, &file), "open", path))
        return result;
    stele_scan_init(&scan, run->env->mem);
    enum stele_err err = vfs->ops->size(file, &bytes);
    if (err == STELE_OK)
        err = stele_scan_start(&scan, file, stele_min_i64(pos, bytes), bytes);
    while (err == STELE_OK && !stele_takeover_has_failed(run) && (err = stele_scan_next(&scan, &scanned)) == STELE_OK) {
        result.pos = scanned.pos + scanned.bytes;
        result.end_offset = stele_batch_last_offset(&scanned.header) + 1;
        err = visit != NULL ? visit_batch(&scan, &scanned, visit, arg) : STELE_OK;
    }
    result.is_whole = err == STELE_END;
    if (err == STELE_CORRUPT) {
        err = scan.has_met_unreadable ? STELE_IO : stele_scan_resync(&scan, stele_max_i64(result.end_offset, 0));
        result.has_later_batch = err == STELE_OK;
    }
    (void)stele_takeover_check(run, err == STELE_END ? STELE_OK : err, "read", path);
    stele_scan_deinit(&scan);
    vfs->ops->close(file);
    return result;
}

bool stele_takeover_each_record(struct stele_takeover *run, const struct takeover_batch *batch,
                                void (*visit)(void *arg, const struct stele_record *record), void *arg)
{
    struct stele_record_walker walker;
    struct stele_record record;
    enum stele_err err =
        stele_record_walker_init(&walker, run->env->mem, batch->bytes, batch->count, UNPACKED_BYTES_MAX);
    if (err == STELE_OK) {
        while (!stele_takeover_has_failed(run) && (err = stele_record_next(&walker, &record)) == STELE_OK)
            visit(arg, &record);
        stele_record_walker_deinit(&walker);
    }
    if (err == STELE_NO_MEMORY)
        (void)stele_takeover_check(run, err, "allocate", "memory");
    return err == STELE_END;
}
