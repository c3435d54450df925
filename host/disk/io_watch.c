#include "host/disk/io_watch.h"

#include "host/system/clock.h"

#include <stdatomic.h>

enum { SLOTS_MAX = 256, CACHE_LINE_BYTES = 64 };

struct slot {
    _Alignas(CACHE_LINE_BYTES) _Atomic int64_t began_us; /* 0: the thread is in no operation */
};

/* The last one is shared by the threads beyond the limit, and never read. */
static struct slot slots[SLOTS_MAX + 1];
static _Atomic int64_t thread_count;
static _Thread_local struct slot *own;

_Atomic int64_t *stele_io_watch_own(void)
{
    if (own == NULL)
        own = &slots[stele_min_i64(thread_count++, SLOTS_MAX)];
    return &own->began_us;
}

void stele_io_watch_begin(void)
{
    atomic_store_explicit(stele_io_watch_own(), stele_clock_mono_us(), memory_order_relaxed);
}

void stele_io_watch_end(void)
{
    atomic_store_explicit(&own->began_us, 0, memory_order_relaxed);
}

int64_t stele_io_watch_oldest_us(void)
{
    const int64_t count = stele_min_i64(thread_count, SLOTS_MAX);
    int64_t oldest_us = -1;
    for (int64_t i = 0; i < count; i++) {
        const int64_t began_us = atomic_load_explicit(&slots[i].began_us, memory_order_relaxed);
        if (began_us != 0 && (oldest_us < 0 || began_us < oldest_us))
            oldest_us = began_us;
    }
    return oldest_us;
}
