/* Which disk operations of this process are in progress, so that one that hangs can be noticed from another thread.
 * The first 256 threads that call begin are watched; a node has at most 129 that use its disks. Thread safe. */
#ifndef STELE_HOST_IO_WATCH_H
#define STELE_HOST_IO_WATCH_H

#include "base/types.h"

/** Around one system call that may block on a disk. They do not nest, and keep errno. */
void stele_io_watch_begin(void);
void stele_io_watch_end(void);
/** When the oldest operation in progress began, by stele_clock_mono_us; -1: there is none. */
int64_t stele_io_watch_oldest_us(void);
/** When the calling thread's operation began; 0: it is in none. Any thread may read it, until the process ends. */
_Atomic int64_t *stele_io_watch_own(void);

/** Ends the operation and returns `result`. */
static inline int64_t stele_io_watch_ended(int64_t result)
{
    stele_io_watch_end();
    return result;
}

/** Makes a system call that returns an integer, and watches it. */
#define STELE_WATCHED(call) (stele_io_watch_begin(), (__typeof__(call))stele_io_watch_ended(call))

#endif
