/* libstele's I/O thread, simulated on the application's stack while the application pauses. As with the real one
 * (host/client/client_thread.c), the library starts it, it takes over 5 to 25 ms after the last poll, and it then makes
 * a turn only for a network event, its deadline or an interrupt. So a missing deadline or interrupt stalls the client.
 *
 * The run fails with L15 if a background turn runs a callback, releases the lock, moves a position, or spins. */
#ifndef STELE_CLUSTER_TESTS_SIM_SIM_IO_THREAD_H
#define STELE_CLUSTER_TESTS_SIM_SIM_IO_THREAD_H

#include <stdbool.h>
#include <stdint.h>

struct sim_client;

struct sim_io_thread {
    bool is_started;
    bool is_running;     /* it holds the lock, and the application pauses */
    int64_t takeover_us; /* world time of its first turn after a poll */
    int64_t turns;
    int64_t idle_turns, idle_from_us; /* without a network event, since that time */
};

/** Gives the driver threads. Call it after sim_client_start and before the script creates a client. The script has at
 * most one client at a time, in `sim->client`, and sets no token callback. */
void sim_io_thread_enable(struct sim_client *sim);
/** For sim_client_pause: runs a started thread until that world time. */
void sim_io_thread_run(struct sim_client *sim, int64_t until_us);
/** Call it in each of the application's callbacks. */
void sim_io_thread_check_callback(const struct sim_client *sim);

#endif
