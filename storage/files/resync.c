#include "storage/files/resync.h"

#include "base/vfs_dir.h"

enum { PIECE_BYTES = 1 << 18 };

/* A mark that cannot be made leaves nothing to try: such a file system needs to be mounted anew, and then its cache is
 * gone. */
enum stele_err stele_resync_mark(struct stele_vfs *vfs, const char *dir)
{
    struct stele_file *file = NULL;
    enum stele_err err =
        stele_vfs_open_in(vfs, dir, STELE_SYNC_FAILED_FILE, STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file);
    if (err == STELE_OK)
        vfs->ops->close(file);
    return err;
}

enum stele_err stele_resync_is_due(struct stele_vfs *vfs, const char *dir, bool *out_is_due)
{
    struct stele_stat stat;
    enum stele_err err = stele_vfs_stat_in(vfs, dir, STELE_SYNC_FAILED_FILE, &stat);
    if (err != STELE_OK && err != STELE_NOT_FOUND)
        return err;
    *out_is_due = err == STELE_OK;
    return STELE_OK;
}

enum stele_err stele_sync_marked(struct stele_file *file, const char *dir)
{
    enum stele_err err = file->vfs->ops->sync(file);
    if (err != STELE_OK) {
        enum stele_err ignored = stele_resync_mark(file->vfs, dir);
        (void)ignored; /* the failure of the sync is what counts */
    }
    return err;
}

enum stele_err stele_stored_read(struct stele_file *file, void *out_bytes, size_t bytes, int64_t pos)
{
    int64_t size = 0;
    enum stele_err err = stele_file_read(file, out_bytes, bytes, pos);
    if (err == STELE_IO)
        err = stele_file_read(file, out_bytes, bytes, pos);
    const bool is_unreadable = err == STELE_IO && file->vfs->ops->size(file, &size) == STELE_OK;
    return is_unreadable || err == STELE_END ? STELE_CORRUPT : err;
}

enum stele_err stele_stored_read_whole(struct stele_vfs *vfs, struct stele_mem *mem, int tag, const char *path,
                                       size_t bytes_max, uint8_t **out_bytes, size_t *out_count)
{
    struct stele_file *file = NULL;
    enum stele_err err = stele_vfs_read_whole(vfs, mem, tag, path, bytes_max, out_bytes, out_count);
    if (err == STELE_IO)
        err = stele_vfs_read_whole(vfs, mem, tag, path, bytes_max, out_bytes, out_count);
    if (err != STELE_IO || vfs->ops->open(vfs, path, STELE_OPEN_READ, &file) != STELE_OK)
        return err;
    vfs->ops->close(file);
    return STELE_CORRUPT;
}

static enum stele_err write_over(struct stele_file *file, uint8_t *piece)
{
    int64_t end = 0, slow_end = 0; /* up to there it reads single sectors */
    enum stele_err err = file->vfs->ops->size(file, &end);
    for (int64_t pos = 0; pos < end && err == STELE_OK;) {
        const int64_t count = stele_min_i64(end - pos, pos < slow_end ? STELE_SECTOR_BYTES : PIECE_BYTES);
        err = stele_stored_read(file, piece, (size_t)count, pos);
        if (err == STELE_CORRUPT && pos >= slow_end)
            slow_end = pos + count;
        else
            pos += count;
        if (err == STELE_OK)
            err = stele_file_write(file, piece, (size_t)count, pos - count);
        else if (err == STELE_CORRUPT)
            err = STELE_OK;
    }
    return err;
}

enum stele_err stele_resync_file(struct stele_env *env, const char *dir, const char *name)
{
    struct stele_file *file = NULL;
    enum stele_err err = stele_vfs_open_in(env->vfs, dir, name, STELE_OPEN_WRITE, &file);
    if (err != STELE_OK)
        return err == STELE_NOT_FOUND ? STELE_OK : err;
    uint8_t *piece = stele_mem_raw(env->mem, STELE_MEM_LOG, PIECE_BYTES);
    err = piece == NULL ? STELE_NO_MEMORY : write_over(file, piece);
    stele_mem_free(env->mem, piece);
    if (err == STELE_OK)
        err = file->vfs->ops->sync(file); /* the mark is there */
    env->vfs->ops->close(file);
    return err;
}

enum stele_err stele_resync_done(struct stele_env *env, const char *dir)
{
    return stele_vfs_remove_in(env->vfs, dir, STELE_SYNC_FAILED_FILE);
}
