#include "host/disk/spare_space.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BYTES_MAX = 4 << 20, RESERVE_SHARE = 16, METADATA_BYTES_MAX = 1 << 20, OFFSET_DIGITS = 20, EXTEND_CALLS = 60 };

static void take(struct stele_spare_space *spare, const char *dir, int64_t bytes)
{
    const int fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    void *map = fd >= 0 && fallocate(fd, 0, 0, bytes) == 0 ? mmap(NULL, 1, PROT_NONE, MAP_SHARED, fd, 0) : MAP_FAILED;
    if (map != MAP_FAILED)
        *spare = (struct stele_spare_space){.map = map, .bytes = bytes};
    else
        spare->is_unsupported = errno == EOPNOTSUPP;
    if (fd >= 0)
        close(fd);
}

void stele_spare_space_adjust(struct stele_spare_space *spare, const char *dir, int64_t free_bytes,
                              int64_t reserve_bytes)
{
    const int64_t bytes = stele_min_i64(reserve_bytes / RESERVE_SHARE, BYTES_MAX);
    if (spare->map != NULL && (free_bytes < spare->bytes || bytes < spare->bytes))
        stele_spare_space_release(spare);
    else if (spare->map == NULL && !spare->is_unsupported && bytes > 0 && free_bytes - 2 * bytes >= reserve_bytes)
        take(spare, dir, bytes);
}

void stele_spare_space_release(struct stele_spare_space *spare)
{
    if (spare->map != NULL)
        (void)munmap(spare->map, 1);
    *spare = (struct stele_spare_space){.map = NULL};
}

void stele_spare_space_extend_metadata(struct stele_spare_space *spare, const char *dir)
{
    char path[PATH_MAX], last[NAME_MAX + 1] = "";
    struct stat status;
    const int64_t bytes = stele_min_i64(spare->bytes, METADATA_BYTES_MAX);
    if (bytes == 0 || spare->calls_to_skip-- > 0)
        return;
    spare->calls_to_skip = EXTEND_CALLS - 1;
    (void)snprintf(path, sizeof(path), "%s/__cluster_metadata-0", dir);
    DIR *list = opendir(path);
    if (list == NULL)
        return;
    for (const struct dirent *entry = readdir(list); entry != NULL; entry = readdir(list)) {
        if (strspn(entry->d_name, "0123456789") == OFFSET_DIGITS &&
            strcmp(entry->d_name + OFFSET_DIGITS, ".log") == 0 && strcmp(entry->d_name, last) > 0)
            (void)snprintf(last, sizeof(last), "%s", entry->d_name);
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): dirfd() cannot fail */
    const int fd = openat(dirfd(list), last, O_WRONLY | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &status) == 0 && status.st_blocks * S_BLKSIZE < status.st_size + bytes / 2)
        (void)fallocate(fd, FALLOC_FL_KEEP_SIZE, status.st_size, bytes);
    if (fd >= 0)
        close(fd);
    closedir(list);
}
