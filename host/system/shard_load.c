#include "host/system/shard_load.h"

#include "base/check.h"

#include <time.h>

enum { DEFAULT_SHARDS_MAX = 8, MILLION = 1000000, DECAY_US = 30 * MILLION };

int stele_default_data_shards(int64_t cpus)
{
    return (int)stele_min_i64(cpus, DEFAULT_SHARDS_MAX);
}

int64_t stele_thread_cpu_us(void)
{
    struct timespec used;
    STELE_ASSERT(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used) == 0);
    return (int64_t)used.tv_sec * MILLION + used.tv_nsec / 1000;
}

void stele_shard_load_sample(struct stele_shard_load *load, int64_t mono_us, int64_t cpu_us)
{
    if (load->mono_us != 0)
        load->ppm = (load->ppm * DECAY_US + (cpu_us - load->cpu_us) * MILLION) / (DECAY_US + mono_us - load->mono_us);
    load->mono_us = mono_us;
    load->cpu_us = cpu_us;
}
