/* A program that uses libstele, in a simulated world: straight code on a stack of its own, which gives the world its
 * turn whenever the library waits. As with the real host, what comes over connections is handled inside of a wait. */
#ifndef STELE_CLUSTER_TESTS_SIM_SIM_CLIENT_H
#define STELE_CLUSTER_TESTS_SIM_SIM_CLIENT_H

#include "client/core/client_internal.h"
#include "cluster-tests/sim/runtime/sim_io_thread.h"
#include "cluster-tests/sim/runtime/sim_net.h"

#include <setjmp.h>
#include <ucontext.h>

/* Where a stack goes on. */
struct sim_context {
    ucontext_t context;
    jmp_buf jump;
    bool has_run;
};

/** How the application pauses between its calls, in a simulation that draws that. */
struct sim_pace {
    struct stele_prng prng;
    bool wants_thread; /* its io.thread */
    bool has_short_pauses;
    int64_t long_pause_at_us; /* world time from which the next one is due */
};

struct sim_client {
    struct stele_client_driver driver;
    struct sim_world *world;
    struct sim_process process;
    struct sim_env env;
    struct sim_net net;
    struct sim_event wake;
    struct sim_context here, there; /* the script's, the world's */
    void *stack;
    size_t stack_bytes;
    void (*script)(struct sim_client *client);
    void *arg; /* the script's */
    struct stele_client *client;
    struct sim_io_thread thread;
    struct sim_pace pace;
    bool is_waiting, had_event, is_done;
};

/** Runs `script` as a program with a client to `bootstrap`, from `after_us` from now on. */
void sim_client_start(struct sim_client *client, struct sim_world *world, const char *name, int64_t after_us);
/** From the script: does something else for a while; only the I/O thread runs, if it has one. */
void sim_client_pause(struct sim_client *client, int64_t us);
/** From the script: the whole process stalls, with its I/O thread. */
void sim_client_freeze(struct sim_client *client, int64_t us);
/** For drivers: waits for a network event, at most until `until_ms` of the process's monotonic clock or `until_us` of
 * the world. Returns whether one was handled. */
bool sim_client_wait(struct sim_client *client, int64_t until_ms, int64_t until_us);
/** The topic that it reads: one of that name. */
struct stele_uuid sim_client_reads(const struct stele_consumer *consumer);
/** The id of the topic that it writes to now. */
struct stele_uuid sim_client_writes(const struct stele_producer *producer);
/** Replaces the producer id of a producer that has sent nothing yet. */
void sim_client_force_producer_id(struct stele_producer *producer, int64_t producer_id);
/** How many partitions of its topic it knows. */
int32_t sim_client_consumer_partitions(const struct stele_consumer *consumer);
int32_t sim_client_producer_partitions(const struct stele_producer *producer);
/** Sets whether one Produce request may carry the batches of several partitions. */
void sim_client_share_requests(struct stele_producer *producer, bool is_on);
/** The id of the topic that a group consumer has this partition of; zero: it does not have it. */
struct stele_uuid sim_client_group_reads(const struct stele_group_consumer *consumer, const char *topic,
                                         int32_t partition);
/** The id of the topic of the record that a share consumer has just returned. */
struct stele_uuid sim_client_share_reads(const struct stele_share_consumer *consumer);
/** The member epoch of a group consumer that has subscribed; 0: it is not a member now. */
int32_t sim_client_member_epoch(const struct stele_group_consumer *consumer);
/** After is_done: nothing may be left. */
void sim_client_deinit(struct sim_client *client);

#endif
