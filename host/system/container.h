/* The CPUs and the memory that this process may use: its affinity mask and the limits of its control group. */
#ifndef STELE_HOST_CONTAINER_H
#define STELE_HOST_CONTAINER_H

#include "base/types.h"

struct stele_container {
    int64_t cpus;         /* at least 1; a CPU quota is rounded up */
    int64_t memory_bytes; /* 0: no limit below the machine's memory */
};

struct stele_container stele_container_limits(void);
/** Lowers `inout_limits`, in which both numbers are positive, to the limits of a control group and its ancestors (v1 or
 * v2). `membership` is a file like /proc/self/cgroup, and `mount` a directory like /sys/fs/cgroup. A file that is
 * missing or holds no positive number sets no limit. */
void stele_container_read_cgroup(const char *membership, const char *mount, struct stele_container *inout_limits);

#endif
