/* Returns freed memory to the system. The allocator does that by itself only at the end of each of its heaps. */
#ifndef STELE_HOST_HEAP_TRIM_H
#define STELE_HOST_HEAP_TRIM_H

#include "base/env.h"

/** All zero at first. It must outlive the jobs of its env. */
struct stele_heap_trim {
    struct stele_job job;
    bool is_running;
    int64_t due_ms;     /* monotonic */
    int64_t kept_bytes; /* resident but not allocated, which a trim does not release: stacks and partly used pages */
};

/** Call it about once a second on the loop of `env`. Every 5 s it compares the process's resident memory with what
 * `env->mem` has allocated. A job trims the heaps if the difference has grown by 8 MiB and an eighth of the latter. */
void stele_heap_trim_tick(struct stele_heap_trim *trim, struct stele_env *env);

#endif
