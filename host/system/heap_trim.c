#include "host/system/heap_trim.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdlib.h>
#include <unistd.h>

enum { INTERVAL_MS = 5000, SLACK_BYTES = 8 << 20, SLACK_PARTS = 8 };

/* Anonymous resident memory beyond what is allocated; 0 if /proc cannot be read. */
static int64_t unused_bytes(const struct stele_mem *mem)
{
    char text[128] = "", *at = text;
    const int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    const ssize_t count = read(fd, text, sizeof(text) - 1);
    close(fd);
    (void)strtoll(at, &at, 10); /* the virtual size */
    const int64_t resident = strtoll(at, &at, 10);
    const int64_t of_files = strtoll(at, &at, 10);
    return count > 0 ? stele_max_i64((resident - of_files) * sysconf(_SC_PAGESIZE) - mem->total_bytes, 0) : 0;
}

/* What is freed during the trim must not count as kept, so the larger of the two allocated sizes is used. */
static void trim_work(struct stele_job *job)
{
    const struct stele_mem *mem = job->env->mem;
    const int64_t allocated = mem->total_bytes;
    (void)malloc_trim(0);
    const int64_t unused = unused_bytes(mem), freed = stele_max_i64(allocated - mem->total_bytes, 0);
    STELE_CONTAINER_OF(job, struct stele_heap_trim, job)->kept_bytes = stele_max_i64(unused - freed, 0);
}

static void trim_done(struct stele_job *job)
{
    STELE_CONTAINER_OF(job, struct stele_heap_trim, job)->is_running = false;
}

void stele_heap_trim_tick(struct stele_heap_trim *trim, struct stele_env *env)
{
    const int64_t now_ms = stele_env_mono_ms(env);
    if (trim->is_running || now_ms < trim->due_ms)
        return;
    trim->due_ms = now_ms + INTERVAL_MS;
    const int64_t unused = unused_bytes(env->mem);
    trim->kept_bytes = stele_min_i64(trim->kept_bytes, unused);
    if (unused - trim->kept_bytes < SLACK_BYTES + env->mem->total_bytes / SLACK_PARTS)
        return;
    trim->is_running = true;
    trim->job = (struct stele_job){.work = trim_work, .done = trim_done};
    env->ops->job(env, &trim->job);
}
