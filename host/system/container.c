#include "host/system/container.h"

#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The number at `index` in the file's first line; 0 if there is none, as for "max". */
static int64_t read_number(const char *directory, const char *name, int index)
{
    char path[PATH_MAX + 32], line[64] = "", *at = line;
    int64_t number = 0;
    (void)snprintf(path, sizeof(path), "%s/%s", directory, name);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return 0;
    bool has_line = fgets(line, sizeof(line), file) != NULL;
    (void)fclose(file);
    for (int i = 0; i <= index && has_line; i++)
        number = strtoll(at, &at, 10);
    return number;
}

static void limit_cpus(struct stele_container *limits, int64_t quota_us, int64_t period_us)
{
    if (quota_us > 0 && period_us > 0)
        limits->cpus = stele_min_i64(limits->cpus, (quota_us - 1) / period_us + 1);
}

static void limit_memory(struct stele_container *limits, int64_t bytes)
{
    if (bytes > 0)
        limits->memory_bytes = stele_min_i64(limits->memory_bytes, bytes);
}

static void read_group(const char *directory, struct stele_container *limits)
{
    limit_cpus(limits, read_number(directory, "cpu.max", 0), read_number(directory, "cpu.max", 1));
    limit_cpus(limits, read_number(directory, "cpu.cfs_quota_us", 0), read_number(directory, "cpu.cfs_period_us", 0));
    limit_memory(limits, read_number(directory, "memory.max", 0));
    limit_memory(limits, read_number(directory, "memory.limit_in_bytes", 0));
}

/* A line is ID:CONTROLLERS:PATH. A v1 hierarchy is mounted at its controllers' names, and v2 has none. A container
 * without a cgroup namespace has its own group mounted at the top, which the walk reaches last. */
static void read_hierarchy(char *line, const char *mount, struct stele_container *limits)
{
    char directory[PATH_MAX];
    char *controllers = strchr(line, ':'), *group = controllers == NULL ? NULL : strchr(controllers + 1, ':');
    if (group == NULL || strstr(group, "/..") != NULL) /* outside of the cgroup namespace */
        return;
    *group++ = 0;
    group[strcspn(group, "\n")] = 0;
    for (;;) {
        if (snprintf(directory, sizeof(directory), "%s/%s%s", mount, controllers + 1, group) < (int)sizeof(directory))
            read_group(directory, limits);
        char *slash = strrchr(group, '/');
        if (slash == NULL)
            return;
        *slash = 0;
    }
}

void stele_container_read_cgroup(const char *membership, const char *mount, struct stele_container *inout_limits)
{
    char line[PATH_MAX];
    FILE *file = fopen(membership, "re");
    if (file == NULL)
        return;
    while (fgets(line, sizeof(line), file) != NULL)
        read_hierarchy(line, mount, inout_limits);
    (void)fclose(file);
}

struct stele_container stele_container_limits(void)
{
    int64_t machine_bytes = sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
    struct stele_container limits = {.cpus = stele_max_i64(sysconf(_SC_NPROCESSORS_ONLN), 1),
                                     .memory_bytes = machine_bytes};
    cpu_set_t masks[8]; /* the kernel supports up to 8,192 CPUs */
    if (sched_getaffinity(0, sizeof(masks), masks) == 0)
        limits.cpus = CPU_COUNT_S(sizeof(masks), masks);
    stele_container_read_cgroup("/proc/self/cgroup", "/sys/fs/cgroup", &limits);
    if (limits.memory_bytes >= machine_bytes)
        limits.memory_bytes = 0;
    return limits;
}
