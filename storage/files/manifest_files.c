/* The two files of a manifest.
 *
 * Invariant: a file is overwritten only while the other one is durable and not older. */
#include "base/guard.h"
#include "base/vfs_dir.h"
#include "storage/files/manifest.h"
#include "storage/files/resync.h"

#include <string.h>

enum { PAGE_BYTES = 4096, FILE_BYTES_MAX = 1 << 30 };

const char *stele_manifest_name(int copy)
{
    return copy == 0 ? STELE_MANIFEST_FILE : STELE_MANIFEST_COPY_FILE;
}

static enum stele_err read_copy(struct stele_manifest *manifest, struct stele_vfs *vfs, const char *dir, int copy)
{
    char path[STELE_PATH_BYTES];
    uint8_t *bytes = NULL;
    size_t count = 0;
    enum stele_err err = stele_path_join(path, dir, stele_manifest_name(copy));
    if (err == STELE_OK)
        err = stele_stored_read_whole(vfs, manifest->mem, STELE_MEM_LOG, path, FILE_BYTES_MAX, &bytes, &count);
    if (err != STELE_OK)
        return err == STELE_TOO_LARGE ? STELE_CORRUPT : err;
    err = stele_manifest_parse(manifest, bytes, count);
    stele_mem_free(manifest->mem, bytes);
    return err;
}

enum stele_err stele_manifest_read(struct stele_manifest *manifest, struct stele_vfs *vfs, const char *dir,
                                   struct stele_manifest_files *out_files)
{
    struct stele_manifest copies[2] = {{.mem = manifest->mem}, {.mem = manifest->mem}};
    *out_files = (struct stele_manifest_files){.first = 0};
    for (int i = 0; i < 2; i++) {
        const enum stele_err err = read_copy(&copies[i], vfs, dir, i);
        out_files->is_valid[i] = err == STELE_OK;
        out_files->is_corrupt[i] = err == STELE_CORRUPT;
        if (err != STELE_OK && err != STELE_CORRUPT && err != STELE_NOT_FOUND) {
            stele_manifest_clear(&copies[0]);
            return err;
        }
    }
    const int newer = copies[1].generation >= copies[0].generation;
    out_files->first = STELE_GUARD(601) ? 1 - newer : 0;
    *manifest = copies[newer];
    stele_manifest_clear(&copies[1 - newer]);
    return STELE_OK;
}

/* Writing the bytes again also covers a sync that failed. A file system that copies on write may be too full for it. */
enum stele_err stele_manifest_sync(struct stele_env *env, const char *dir, const struct stele_manifest_files *files)
{
    const enum stele_err err = stele_resync_file(env, dir, stele_manifest_name(1 - files->first));
    return err == STELE_OK ? env->vfs->ops->sync_dir(env->vfs, dir) : err == STELE_NO_SPACE ? STELE_OK : err;
}

/* Keeps room for a quarter more than `count`. A full disk is an error only if `count` itself does not fit. */
static enum stele_err reserve(struct stele_file *file, int64_t size, int64_t count)
{
    static const uint8_t zeros[PAGE_BYTES];
    const int64_t wanted =
        size >= count + count / 4 ? size : (count + count / 2) / PAGE_BYTES * PAGE_BYTES + PAGE_BYTES;
    while (size < wanted) {
        const int64_t more = PAGE_BYTES - size % PAGE_BYTES;
        const enum stele_err err = stele_file_write(file, zeros, (size_t)more, size);
        if (err != STELE_OK)
            return err == STELE_NO_SPACE && size >= count ? STELE_OK : err;
        size += more;
    }
    return STELE_OK;
}

/* Comparing with the file also repairs one that was changed since the last update. */
static enum stele_err write_changes(struct stele_file *file, const uint8_t *bytes, size_t count)
{
    uint8_t page[PAGE_BYTES];
    enum stele_err err = STELE_OK;
    for (size_t pos = 0; pos < count && err == STELE_OK; pos += PAGE_BYTES) {
        const size_t part = stele_min_size(count - pos, PAGE_BYTES);
        if (stele_file_read(file, page, part, (int64_t)pos) != STELE_OK || memcmp(page, bytes + pos, part) != 0)
            err = stele_file_write(file, bytes + pos, part, (int64_t)pos);
    }
    return err;
}

static enum stele_err write_copy(struct stele_vfs *vfs, const char *dir, struct stele_manifest_files *files,
                                 const uint8_t *bytes, size_t count)
{
    struct stele_file *file = NULL;
    int64_t size = 0;
    bool is_known = files->is_written[files->first];
    files->is_written[files->first] = false;
    enum stele_err err =
        stele_vfs_open_in(vfs, dir, stele_manifest_name(files->first), STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file);
    if (err != STELE_OK)
        return err;
    err = vfs->ops->size(file, &size);
    is_known = is_known && size > 0;
    if (err == STELE_OK && STELE_GUARD(602))
        err = reserve(file, size, (int64_t)count);
    if (err == STELE_NO_SPACE && (err = vfs->ops->size(file, &size)) == STELE_OK) { /* the summaries can wait */
        count = stele_manifest_required_bytes(bytes);
        err = size >= (int64_t)count ? STELE_OK : STELE_NO_SPACE;
    }
    if (err == STELE_OK)
        err = is_known ? write_changes(file, bytes, count) : stele_file_write(file, bytes, count, 0);
    if (err == STELE_OK && STELE_GUARD(603))
        err = vfs->ops->sync(file);
    vfs->ops->close(file);
    if (err == STELE_OK && !is_known)
        err = vfs->ops->sync_dir(vfs, dir);
    if (err == STELE_OK) {
        files->is_written[files->first] = true;
        files->first = 1 - files->first;
    }
    return err;
}

enum stele_err stele_manifest_write(struct stele_manifest *manifest, struct stele_vfs *vfs, const char *dir,
                                    struct stele_manifest_files *files)
{
    uint8_t *bytes = NULL;
    size_t count = 0;
    enum stele_err err = stele_manifest_encode(manifest, &bytes, &count);
    for (int i = 0; i < 2 && err == STELE_OK; i++)
        err = write_copy(vfs, dir, files, bytes, count);
    stele_mem_free(manifest->mem, bytes);
    return err;
}

enum stele_err stele_manifest_remove(struct stele_vfs *vfs, const char *dir)
{
    char path[STELE_PATH_BYTES];
    for (int i = 0; i < 2; i++) {
        enum stele_err err = stele_path_join(path, dir, stele_manifest_name(i));
        if (err == STELE_OK)
            err = vfs->ops->unlink(vfs, path);
        if (err != STELE_OK && err != STELE_NOT_FOUND)
            return err;
    }
    return vfs->ops->sync_dir(vfs, dir);
}
