#include "cluster-tests/sim/cluster/cluster_pace.h"

#include <string.h>

enum { SHORT_US_MAX = 200000, STEP_US = 1000000, BETWEEN_LONG_US_MAX = 150000000 };
enum { LONG_US_MAX = 130000000 }; /* beyond the default delivery.timeout.ms */

void cluster_pace_draw(struct cluster *run, struct sim_client *sim)
{
    struct sim_pace *pace = &sim->pace;
    if (!run->plan.frame.has_paces)
        return;
    stele_prng_init(&pace->prng, run->plan.seed, ((uint64_t)SIM_STREAM_PACE << 32) + (uint64_t)sim->process.number);
    pace->wants_thread = sim_chance(&pace->prng, 1, 2);
    pace->has_short_pauses = sim_chance(&pace->prng, 1, 2);
    pace->long_pause_at_us =
        sim_chance(&pace->prng, 1, 3) ? stele_prng_range(&pace->prng, 0, BETWEEN_LONG_US_MAX) : INT64_MAX;
    sim_io_thread_enable(sim);
}

static void pause_long(struct cluster *run, struct sim_client *sim)
{
    struct sim_pace *pace = &sim->pace;
    const int64_t most_us = LONG_US_MAX >> stele_prng_range(&pace->prng, 0, 5);
    const int64_t us = stele_prng_range(&pace->prng, most_us * 3 / 4, most_us);
    sim_world_log(&run->world, "%s pauses for %.3f s, %s an I/O thread", sim->process.name, (double)us / 1e6,
                  sim->thread.is_started ? "with" : "without");
    cluster_reach(run, sim->thread.is_started ? CLUSTER_POINT_PAUSE_WITH_THREAD : CLUSTER_POINT_PAUSE_WITHOUT_THREAD);
    for (int64_t left_us = us; left_us > 0 && !run->is_calm; left_us -= STEP_US)
        sim_client_pause(sim, stele_min_i64(left_us, STEP_US));
    pace->long_pause_at_us = run->world.now_us + stele_prng_range(&pace->prng, 0, BETWEEN_LONG_US_MAX);
}

/* Only one call in four pauses, so that a long pause does not always follow a call that waited. */
void cluster_pace_pause(struct cluster *run, struct sim_client *sim)
{
    struct sim_pace *pace = &sim->pace;
    if (!run->plan.frame.has_paces || run->is_calm || !sim_chance(&pace->prng, 1, 4))
        return;
    if (run->world.now_us >= pace->long_pause_at_us)
        pause_long(run, sim);
    else if (pace->has_short_pauses)
        sim_client_pause(sim, 1 + sim_draw_log(&pace->prng, SHORT_US_MAX));
}

void cluster_pace_process(struct cluster *run, struct sim_client *sim, const struct stele_record_view *record)
{
    uint8_t start[32];
    const size_t bytes = stele_min_size(record->value_bytes, sizeof(start));
    if (bytes > 0)
        memcpy(start, record->value, bytes);
    cluster_pace_pause(run, sim);
    if (bytes > 0 && memcmp(start, record->value, bytes) != 0)
        sim_world_fail(&run->world, "L15: a record changes while %s processes it", sim->process.name);
}
