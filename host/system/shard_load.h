/* How many data shards a node runs by default, and how busy each one is. */
#ifndef STELE_HOST_SHARD_LOAD_H
#define STELE_HOST_SHARD_LOAD_H

#include "base/types.h"

/** One for each CPU, up to the number that fills a fast link. More would only make messages smaller (docs/bench.md). */
int stele_default_data_shards(int64_t cpus);

/** All zero at first. */
struct stele_shard_load {
    int64_t mono_us, cpu_us; /* of the last sample */
    _Atomic int64_t ppm;     /* millionths of a CPU, a moving average over about a minute; any thread may read it */
};

/** The CPU time of the calling thread. */
int64_t stele_thread_cpu_us(void);
/** Call it about once a second, with the monotonic time and the shard's CPU time. */
void stele_shard_load_sample(struct stele_shard_load *load, int64_t mono_us, int64_t cpu_us);

#endif
