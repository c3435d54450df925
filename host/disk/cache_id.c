#include "host/disk/cache_id.h"

#include "base/prng.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#ifndef STATX_MNT_ID_UNIQUE
#define STATX_MNT_ID_UNIQUE 0x4000U
#endif

/* A network or FUSE file system can lose unsynced data while it stays mounted, so unknown types are not trusted. */
static bool is_local(uint32_t type)
{
    switch (type) {
    case EXT4_SUPER_MAGIC:
    case XFS_SUPER_MAGIC:
    case BTRFS_SUPER_MAGIC:
    case F2FS_SUPER_MAGIC:
    case TMPFS_MAGIC:
    case OVERLAYFS_SUPER_MAGIC:
    case 0x2fc12fc1U: /* ZFS */
    case 0xca451a4eU: /* bcachefs */
        return true;
    default:
        return false;
    }
}

/* This function and the next two return NULL, or the reason why the mount is unknown. */
static const char *mount_at(int dir_fd, const char *path, uint64_t *out_mount)
{
    struct statx found;
    if (statx(dir_fd, path, 0, STATX_MNT_ID_UNIQUE, &found) != 0)
        return strerror(errno);
    if ((found.stx_mask & STATX_MNT_ID_UNIQUE) == 0)
        return "unique mount ids need Linux 6.8 or later";
    *out_mount = found.stx_mnt_id;
    return NULL;
}

/* A partition directory may itself be a mount point, or a link to another volume. */
static const char *check_entries(const char *path, uint64_t mount)
{
    const char *reason = NULL;
    DIR *dir = opendir(path);
    if (dir == NULL)
        return errno == ENOENT ? NULL : strerror(errno);
    for (const struct dirent *entry = readdir(dir); entry != NULL && reason == NULL; entry = readdir(dir)) {
        uint64_t other = mount;
        if (strcmp(entry->d_name, "..") != 0)
            reason = mount_at(dirfd(dir), entry->d_name, &other);
        if (other != mount)
            reason = "it has an entry on another mount";
    }
    (void)closedir(dir);
    return reason;
}

static const char *mount_of(const char *path, uint64_t *out_mount)
{
    char copy[PATH_MAX], *existing = copy;
    struct stat link;
    struct statfs file_system;
    (void)snprintf(copy, sizeof(copy), "%s", path);
    while (lstat(existing, &link) != 0 && errno == ENOENT && strcmp(existing, ".") != 0)
        existing = dirname(existing);
    if (statfs(existing, &file_system) != 0)
        return strerror(errno);
    if (!is_local((uint32_t)file_system.f_type))
        return "it is not on a known local file system";
    const char *reason = mount_at(AT_FDCWD, existing, out_mount);
    return reason != NULL ? reason : check_entries(path, *out_mount);
}

static void mix(struct stele_uuid *id, uint64_t mount)
{
    uint64_t halves[2];
    memcpy(halves, id->bytes, sizeof(halves));
    for (int i = 0; i < 2; i++) {
        struct stele_prng prng;
        stele_prng_init(&prng, halves[i], mount);
        halves[i] = stele_prng_u64(&prng);
    }
    memcpy(id->bytes, halves, sizeof(halves));
}

struct stele_uuid stele_cache_id(struct stele_uuid boot_id, const char *log_dirs, struct stele_error *error)
{
    struct stele_uuid id = boot_id;
    if (stele_uuid_is_zero(&boot_id)) {
        (void)stele_error_set(error, STELE_NOT_FOUND, "cannot read the kernel's boot id");
        return id;
    }
    for (const char *at = log_dirs; *(at += strspn(at, " ,")) != 0; at += strcspn(at, ",")) {
        char path[PATH_MAX];
        uint64_t mount = 0;
        int bytes = (int)strcspn(at, ",");
        while (bytes > 1 && (at[bytes - 1] == ' ' || at[bytes - 1] == '/'))
            bytes--;
        (void)snprintf(path, sizeof(path), "%.*s", bytes, at);
        const char *reason = mount_of(path, &mount);
        if (reason != NULL) {
            (void)stele_error_set(error, STELE_NOT_FOUND, "cannot identify the mount of %s: %s", path, reason);
            return (struct stele_uuid){.bytes = {0}};
        }
        mix(&id, mount);
    }
    return id;
}
