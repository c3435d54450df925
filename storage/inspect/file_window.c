#include "storage/inspect/file_window.h"

#include "base/check.h"

#include <string.h>

enum { WINDOW_BYTES = 1 << 20, SECTOR_BYTES = 4096 };

enum stele_err stele_file_window_open(struct stele_file_window *out_window, struct stele_env *env, const char *path)
{
    struct stele_file *file = NULL;
    int64_t bytes = 0;
    enum stele_err err = env->vfs->ops->open(env->vfs, path, STELE_OPEN_READ, &file);
    if (err != STELE_OK)
        return err;
    err = env->vfs->ops->size(file, &bytes);
    if (err != STELE_OK) {
        env->vfs->ops->close(file);
        return err;
    }
    *out_window = (struct stele_file_window){.path = path, .file_bytes = (size_t)bytes, .mem = env->mem, .file = file};
    return STELE_OK;
}

void stele_file_window_close(struct stele_file_window *window)
{
    stele_mem_free(window->mem, window->bytes);
    window->file->vfs->ops->close(window->file);
}

/* If every sector can be read on its own, the failure was the disk's and stays an error. */
static enum stele_err read_by_sector(struct stele_file_window *window)
{
    enum stele_err err = STELE_IO;
    for (size_t pos = window->start, count = 0; pos < window->end; pos += count) {
        const size_t sector = pos - pos % SECTOR_BYTES;
        uint8_t *to = window->bytes + (pos - window->start);
        count = stele_min_size(sector + SECTOR_BYTES, window->end) - pos;
        if (stele_file_read(window->file, to, count, (int64_t)pos) == STELE_OK)
            continue;
        memset(to, 0, count);
        if (window->unreadable_end == 0 || sector > window->unreadable_end)
            window->unreadable(window, sector);
        if (sector >= window->unreadable_end)
            window->unreadable_end = sector + SECTOR_BYTES;
        err = STELE_OK;
    }
    return err;
}

static enum stele_err move(struct stele_file_window *window, size_t pos, size_t count)
{
    count = stele_min_size(count > WINDOW_BYTES ? count : WINDOW_BYTES, window->file_bytes - pos);
    stele_mem_free(window->mem, window->bytes);
    window->bytes = stele_mem_raw(window->mem, STELE_MEM_TOOL, count + 1);
    window->start = pos;
    window->end = pos + count;
    if (window->bytes == NULL)
        return STELE_NO_MEMORY;
    window->bytes[count] = 0;
    enum stele_err err = stele_file_read(window->file, window->bytes, count, (int64_t)pos);
    if (err == STELE_IO && window->unreadable != NULL)
        return read_by_sector(window);
    return err == STELE_END ? STELE_IO : err; /* the file has shrunk */
}

const uint8_t *stele_file_window_at(struct stele_file_window *window, size_t pos, size_t count)
{
    STELE_ASSERT(pos <= window->file_bytes && count <= window->file_bytes - pos);
    if (window->err == STELE_OK && (window->bytes == NULL || pos < window->start || pos + count > window->end))
        window->err = move(window, pos, count);
    return window->err == STELE_OK ? window->bytes + (pos - window->start) : NULL;
}
