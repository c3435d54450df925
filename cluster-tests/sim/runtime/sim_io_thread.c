#include "cluster-tests/sim/runtime/sim_io_thread.h"

#include "base/check.h"
#include "client/consumer/consumer_internal.h"
#include "client/core/calls.h"
#include "cluster-tests/sim/runtime/sim_client.h"

enum { TAKEOVER_US_MIN = STELE_TURN_INTERVAL_MS * 1000, TAKEOVER_US_MAX = 25000 };
enum { SPIN_TURNS = 100, SPIN_US = 1000000, POSITIONS_MAX = 64 };

static struct sim_client *sim_of(struct stele_client_driver *driver)
{
    return STELE_CONTAINER_OF(driver, struct sim_client, driver);
}

static void fail(const struct sim_client *sim, const char *what)
{
    sim_world_fail(sim->world, "L15: the I/O thread of %s %s", sim->process.name, what);
}

/* The driver */

static uintptr_t lock(struct stele_client_driver *driver, bool claims)
{
    (void)claims;
    return sim_of(driver)->thread.is_running ? 2 : 1;
}

static void unlock(struct stele_client_driver *driver)
{
    if (sim_of(driver)->thread.is_running)
        fail(sim_of(driver), "releases the lock in a turn");
}

static bool start(struct stele_client_driver *driver)
{
    sim_of(driver)->thread.is_started = true;
    return true;
}

static void stop(struct stele_client_driver *driver)
{
    sim_of(driver)->thread.is_started = false;
}

static void interrupt(struct stele_client_driver *driver)
{
    sim_of(driver)->client->watched_until_ms = INT64_MIN;
}

static void review(struct stele_client_driver *driver)
{
    struct stele_client *client = sim_of(driver)->client;
    if (sim_of(driver)->thread.is_started && client->is_watched &&
        stele_client__turn_deadline(client) < client->watched_until_ms)
        interrupt(driver);
}

/* The application has one thread, so no other call waits. */
static void tell_nobody(struct stele_client_driver *driver)
{
    (void)driver;
}

static void stop_watching(struct stele_client *client)
{
    client->is_watched = false;
    client->watched_until_ms = INT64_MIN;
}

static void wait_for_net(struct stele_client_driver *driver, int64_t until_ms)
{
    struct sim_client *sim = sim_of(driver);
    if (sim->thread.is_running) /* the handlers ran while it watched */
        return;
    if (sim->thread.is_started)
        stop_watching(sim->client);
    (void)sim_client_wait(sim, until_ms, INT64_MAX);
    sim_net_flush(&sim->net);
    sim->thread.takeover_us = sim_world_now_us(sim->world) + stele_prng_range(sim_stream(sim->world, SIM_STREAM_PACE),
                                                                              TAKEOVER_US_MIN, TAKEOVER_US_MAX);
}

static void flush(struct stele_client_driver *driver)
{
    sim_net_flush(&sim_of(driver)->net);
}

void sim_io_thread_enable(struct sim_client *sim)
{
    static const struct stele_client_threads threads = {.lock = lock,
                                                        .unlock = unlock,
                                                        .start = start,
                                                        .stop = stop,
                                                        .interrupt = interrupt,
                                                        .review = review,
                                                        .announce = tell_nobody,
                                                        .wake = tell_nobody};
    sim->driver.threads = &threads;
    sim->driver.wait = wait_for_net;
    sim->driver.flush = flush;
}

/* Checks */

void sim_io_thread_check_callback(const struct sim_client *sim)
{
    if (sim->thread.is_running)
        fail(sim, "runs a callback");
}

struct positions {
    const struct assigned *partitions[POSITIONS_MAX];
    int64_t offsets[POSITIONS_MAX]; /* -1: it is being looked up */
    int count;
};

/* Of every assigned partition; a group consumer reads through a plain one. */
static void read_positions(struct stele_client *client, struct positions *out)
{
    out->count = 0;
    for (struct stele_list *at = client->consumers.next; at != &client->consumers; at = at->next) {
        struct stele_client_part *part = STELE_CONTAINER_OF(at, struct stele_client_part, link);
        if (part->tick != stele_consumer__tick)
            continue;
        const struct stele_consumer *consumer = STELE_CONTAINER_OF(part, struct stele_consumer, part);
        STELE_ASSERT(out->count + consumer->active_count <= POSITIONS_MAX);
        for (int32_t i = 0; i < consumer->active_count; i++) {
            out->partitions[out->count] = consumer->active[i];
            out->offsets[out->count++] = stele_consumer__position(consumer->active[i]);
        }
    }
}

/* A partition that was rewound is not among them. A turn may give it a position, as it may any that has none. */
static void check_positions(const struct sim_client *sim, const struct positions *before)
{
    for (int i = 0; i < before->count; i++) {
        if (!before->partitions[i]->is_assigned)
            fail(sim, "takes a partition away");
        if (before->offsets[i] >= 0 && before->offsets[i] != stele_consumer__position(before->partitions[i]))
            fail(sim, "moves a position");
    }
}

static void count_turn(struct sim_client *sim, bool had_event)
{
    struct sim_io_thread *thread = &sim->thread;
    const int64_t now_us = sim_world_now_us(sim->world);
    thread->turns++;
    if (had_event || now_us - thread->idle_from_us > SPIN_US) {
        thread->idle_turns = 0;
        thread->idle_from_us = now_us;
    } else if (++thread->idle_turns > SPIN_TURNS) {
        fail(sim, "spins: its turns do not clear a deadline");
    }
}

/* The thread */

/* It goes on watching while the application makes calls that do not poll. */
static void watch_and_turn(struct sim_client *sim, int64_t until_us)
{
    struct stele_client *client = sim->client;
    const int64_t deadline_ms = client->watched_until_ms;
    stop_watching(client);
    const bool had_event = sim_client_wait(sim, deadline_ms, until_us);
    const bool is_due = had_event || stele_client__now_ms(client) >= deadline_ms;
    if (is_due)
        count_turn(sim, had_event);
    client->watched_until_ms = is_due ? stele_client__background_turn(client) : deadline_ms;
    client->is_watched = true;
}

void sim_io_thread_run(struct sim_client *sim, int64_t until_us)
{
    struct stele_client *client = sim->client;
    struct positions positions;
    const int64_t standby_us = stele_min_i64(sim->thread.takeover_us, until_us) - sim_world_now_us(sim->world);
    if (standby_us > 0)
        sim_client_freeze(sim, standby_us);
    read_positions(client, &positions);
    sim->thread.is_running = true;
    sim->thread.idle_turns = 0;
    STELE_ASSERT(client->holder.depth == 0);
    (void)stele_client__lock(client, false);
    client->holder.is_background = true;
    while (sim_world_now_us(sim->world) < until_us)
        watch_and_turn(sim, until_us);
    client->holder.is_background = false;
    sim->thread.is_running = false;
    stele_client__leave_quickly(&client);
    check_positions(sim, &positions);
}
