#include "cli/takeover/posix_host.h"

#include "cli/common/file_lock.h"
#include "host/disk/vfs_posix.h"
#include "storage/files/checkpoint.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

static int last_errno;

/* A directory is recognized by the failure to unlink it. */
static void note_error(void *arg, const char *verb, const char *path, int number)
{
    (void)arg;
    (void)verb;
    (void)path;
    last_errno = number != EISDIR ? number : 0;
}

static const char *io_reason(void *arg)
{
    (void)arg;
    return last_errno != 0 ? strerror(last_errno) : NULL;
}

static enum stele_err result_of(int status)
{
    last_errno = status != 0 ? errno : 0;
    return status == 0 ? STELE_OK : errno == ENOSPC || errno == EDQUOT ? STELE_NO_SPACE : STELE_IO;
}

/* The vfs copies a file with several names before it changes it (host/disk/shared_file.h). */
static enum stele_err link_file(void *arg, const char *from, const char *to)
{
    (void)arg;
    return result_of(link(from, to));
}

/* Returns 0, or -1 with errno. */
static int sync_path(const char *path)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    const int status = fsync(fd), number = errno;
    (void)close(fd);
    errno = number;
    return status;
}

/* Closing the lock file would release its lock. What this user cannot read, the command has not written. */
static int sync_entry(const char *path, const struct stat *found, int kind, struct FTW *place)
{
    const bool is_skipped = (kind != FTW_D && (kind != FTW_F || !S_ISREG(found->st_mode))) ||
                            strcmp(path + place->base, STELE_LOCK_FILE) == 0;
    if (is_skipped || sync_path(path) == 0 || errno == EACCES)
        return 0;
    return errno;
}

static bool syncfs_reports_errors(void)
{
    struct utsname system;
    return uname(&system) == 0 && strverscmp(system.release, "5.8") >= 0;
}

/* One call, where thousands of partitions would need several each. */
static enum stele_err sync_tree(void *arg, const char *dir)
{
    (void)arg;
    const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return result_of(fd);
    const enum stele_err err = result_of(syncfs(fd));
    (void)close(fd);
    if (err != STELE_OK || syncfs_reports_errors())
        return err;
    char inside[STELE_PATH_BYTES + 2]; /* `dir` may be a symbolic link */
    (void)snprintf(inside, sizeof(inside), "%s/.", dir);
    const int result = nftw(inside, sync_entry, 8, FTW_PHYS | FTW_MOUNT);
    errno = result > 0 ? result : errno;
    return result_of(result);
}

static bool is_locked(void *arg, const char *path)
{
    (void)arg;
    return stele_cli_is_locked(path);
}

/* Linux grants a read lease only on a file that nobody has open for writing. */
static bool is_written(void *arg, const char *path)
{
    (void)arg;
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const bool is_open = fcntl(fd, F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
    (void)close(fd);
    return is_open;
}

/* A bind mount has its parent's st_dev. Before Linux 5.8 statx does not show it, but rename does: that never
 * renames ".", and first compares the two mounts. */
static bool is_other_mount(const char *parent, const char *path)
{
    struct statx found;
    if (statx(AT_FDCWD, path, 0, 0, &found) == 0 && (found.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT) != 0)
        return (found.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
    char from[STELE_PATH_BYTES + 2], to[STELE_PATH_BYTES + 2];
    (void)snprintf(from, sizeof(from), "%s/.", path);
    (void)snprintf(to, sizeof(to), "%s/.", parent);
    return rename(from, to) != 0 && errno == EXDEV;
}

static bool is_plain_dir(void *arg, const char *parent, const char *path)
{
    (void)arg;
    struct stat outer, inner;
    return stat(parent, &outer) == 0 && lstat(path, &inner) == 0 && S_ISDIR(inner.st_mode) &&
           inner.st_dev == outer.st_dev && !is_other_mount(parent, path);
}

static bool may_change(void *arg, const char *path, bool is_dir)
{
    (void)arg;
    return faccessat(AT_FDCWD, path, R_OK | W_OK | (is_dir ? X_OK : 0), AT_EACCESS) == 0 || errno == ENOENT;
}

void stele_cli_takeover_host(struct stele_takeover_host *host, struct stele_vfs *vfs)
{
    stele_vfs_posix_on_error(vfs, note_error, NULL);
    host->may_change = may_change;
    host->io_reason = io_reason;
    host->link = link_file;
    host->sync_tree = sync_tree;
    host->is_locked = is_locked;
    host->is_written = is_written;
    host->is_plain_dir = is_plain_dir;
}

int stele_cli_takeover_save(const char *path, struct stele_takeover_bytes plan)
{
    char temporary[STELE_PATH_BYTES];
    if (snprintf(temporary, sizeof(temporary), "%s.XXXXXX", path) >= (int)sizeof(temporary))
        return ENAMETOOLONG;
    const int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0)
        return errno;
    ssize_t count = 0;
    for (size_t done = 0; done < plan.count && count >= 0; done += (size_t)count)
        count = write(fd, plan.bytes + done, plan.count - done);
    const int number = count >= 0 && fsync(fd) == 0 && rename(temporary, path) == 0 ? 0 : errno;
    (void)close(fd);
    if (number != 0) {
        (void)unlink(temporary);
        return number;
    }
    return sync_path(dirname(temporary)) == 0 || errno == EACCES ? 0 : errno;
}
