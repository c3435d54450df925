/* Starts the host's threads with the right signal mask. */
#ifndef STELE_HOST_THREAD_H
#define STELE_HOST_THREAD_H

#include <pthread.h>
#include <stdbool.h>

/** Starts a joinable thread that leaves asynchronous signals to the main thread. Signals that report a fault of the
 * thread itself stay unblocked: Linux kills a process that blocks one, without running its handler
 * (host/disk/map_guard.h). Returns false when no thread can be created. */
bool stele_thread_start(pthread_t *out_thread, void *(*run)(void *arg), void *arg);

#endif
