#include "host/disk/spare_space.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

enum { BYTES_MAX = 4 << 20, RESERVE_SHARE = 16 };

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
