/* The crash test of a compacted log: keyed appends, flushes, retention and passes of the cleaner, one job at a time,
 * with a crash, a failing call or a full disk anywhere, and crashes in recovery. After every start the log has to
 * satisfy the oracles of storage/test/keyed_model.h: above all, each key's latest value survives, and no deleted key
 * returns. */
#include "cluster-tests/sim/log/log_crash.h"
#include "storage/cleaner/cleaner.h"
#include "storage/log/log_compaction.h"
#include "storage/test/keyed_model.h"

#include <stdio.h>

enum { LIVES = 20, OPS_PER_LIFE = 150, RETENTION_MS = 3000 };

struct run {
    struct crash_world *world;
    struct keyed_model model;
    struct stele_clean_pass *pass; /* NULL: none is under way */
    bool is_work_due, is_cancelled;
};

static int64_t draw(struct run *run, int64_t low, int64_t high)
{
    return stele_prng_range(&run->world->prng, low, high);
}

static void check(struct run *run)
{
    const char *failure = keyed_check(&run->model, run->world->log);
    MODEL_CHECK(&run->world->model, failure == NULL, "%s", failure);
}

/* --- work --- */

static enum stele_err begin_pass(struct run *run)
{
    struct crash_world *world = run->world;
    struct stele_clean_input input = {.wall_ms = world->test.wall_ms,
                                      .is_clock_trusted = crash_chance(world, 7, 8),
                                      .tombstone_horizon = draw(run, 0, 3 * stele_log_end_offset(world->log))};
    struct stele_clean_options options = {.map_bytes_max = draw(run, 1, 3000), .step_bytes = draw(run, 200, 8000)};
    if (!stele_cleaner_choose(world->log, &input).should_clean)
        return STELE_OK;
    run->model.horizon_max = stele_max_i64(run->model.horizon_max, input.tombstone_horizon);
    if (input.is_clock_trusted)
        run->model.trusted_ms = input.wall_ms;
    run->is_work_due = run->is_cancelled = false;
    enum stele_err err = stele_cleaner_begin(world->log, &input, &options, &run->pass, NULL);
    return err == STELE_END && sim_disk_has_struck(world->disk) ? STELE_IO : err;
}

static enum stele_err end_pass(struct run *run)
{
    int64_t *reached = run->world->reached;
    struct stele_clean_stats stats = *stele_cleaner_stats(run->pass);
    enum stele_err err = stele_cleaner_end(run->pass, NULL);
    run->pass = NULL;
    reached[POINT_CLEANED] += err == STELE_OK;
    reached[POINT_CLEAN_MERGED] += stats.segments_replaced > stats.segments_written;
    reached[POINT_CLEAN_SKIPPED] += stats.segments_skipped > 0;
    reached[POINT_CLEAN_MAP_FULL] += stats.is_map_full;
    reached[POINT_CLEAN_TOMBSTONE_REMOVED] += err == STELE_OK && stats.tombstones_removed > 0;
    reached[POINT_CLEAN_CANCELLED] += err == STELE_CANCELLED && run->is_cancelled;
    reached[POINT_CLEAN_FULL_DISK] += err == STELE_NO_SPACE;
    reached[POINT_CRASH_BETWEEN_SWAPS] += sim_disk_is_stopped(run->world->disk) && stats.segments_written > 0 &&
                                          stats.tombstones_removed > 0 && err != STELE_OK;
    return err == STELE_CANCELLED && run->is_cancelled ? STELE_OK : err;
}

static enum stele_err work_clean(struct run *run)
{
    if (run->pass == NULL)
        return begin_pass(run);
    if (crash_chance(run->world, 1, 200)) {
        stele_cleaner_cancel(run->pass);
        run->is_cancelled = true;
    }
    if (run->is_work_due) {
        stele_cleaner_work(run->pass);
        run->is_work_due = false;
        return STELE_OK;
    }
    run->is_work_due = stele_cleaner_step(run->pass);
    return run->is_work_due ? STELE_OK : end_pass(run);
}

static enum stele_err work_flush(struct run *run)
{
    struct crash_world *world = run->world;
    enum stele_err err = stele_log_flush(world->log);
    if (err == STELE_OK)
        world->durable_end = stele_log_recovery_point(world->log);
    if (crash_chance(world, 3, 4))
        stele_log_set_high_watermark(world->log, stele_log_end_offset(world->log));
    if (err == STELE_OK && crash_chance(world, 1, 2))
        crash_write_checkpoint(world);
    return err;
}

static enum stele_err work(struct run *run)
{
    struct crash_world *world = run->world;
    int deleted = 0;
    int64_t choice = draw(run, 0, 99);
    world->test.wall_ms += draw(run, 0, 50);
    world->model.doing = choice < 20 ? "keyed append" : choice < 25 ? "flush" : choice < 26 ? "retention" : "cleaning";
    enum stele_err err = choice < 20   ? keyed_append_random(&run->model, world->log)
                         : choice < 25 ? work_flush(run)
                         : choice < 26 ? stele_log_retain(world->log, &deleted)
                                       : work_clean(run);
    if (!stele_log_is_failed(world->log))
        keyed_adopt(&run->model, world->log);
    if (world->is_verbose)
        (void)printf("  %s: %s, log [%lld, %lld), cleaned to %lld\n", world->model.doing, stele_err_name(err),
                     (long long)stele_log_start_offset(world->log), (long long)stele_log_end_offset(world->log),
                     (long long)stele_log_compaction(world->log)->cleaned_offset);
    return err;
}

/* --- lives --- */

static void crash(struct run *run)
{
    struct crash_world *world = run->world;
    enum sim_disk_crash_mode mode = (enum sim_disk_crash_mode)draw(run, SIM_DISK_KILL, SIM_DISK_ADVERSARIAL);
    world->reached[POINT_CRASH_IN_CLEANING] += run->pass != NULL;
    if (run->pass != NULL)
        (void)end_pass(run);
    stele_log_free(world->log);
    world->log = NULL;
    if (world->is_verbose)
        (void)printf("crash of mode %d\n", (int)mode);
    sim_disk_crash(world->disk, mode);
    sim_disk_set_quota(world->disk, -1);
}

static void start(struct run *run)
{
    struct crash_world *world = run->world;
    struct stele_recovery_report report;
    struct stele_error error = {.text = ""};
    const struct stele_log_open open = crash_open_inputs(world);
    world->model.doing = "recovery of a compacted log";
    while (world->log == NULL) {
        sim_disk_arm(world->disk, crash_chance(world, 1, 3) ? draw(run, 1, 60) : 0,
                     &(struct sim_disk_fault){.is_crash = true});
        enum stele_err err = stele_log_open(&open, &world->log, &report, &error);
        MODEL_CHECK(&world->model, err == STELE_OK || sim_disk_is_stopped(world->disk), "%s", error.text);
        if (sim_disk_is_stopped(world->disk))
            crash(run);
    }
    sim_disk_arm(world->disk, 0, &(struct sim_disk_fault){.err = STELE_IO});
    stele_log_attach(world->log, world->cache);
    MODEL_CHECK(&world->model, stele_log_end_offset(world->log) >= world->durable_end,
                "the log ends at %lld, %lld was promised", (long long)stele_log_end_offset(world->log),
                (long long)world->durable_end);
    if (world->is_replicated && !stele_log_reaches(world->log, &world->extent)) /* the lost tail is given up */
        crash_record(world, INT64_MAX);
    keyed_adopt(&run->model, world->log);
    check(run);
}

static void live(struct run *run)
{
    struct crash_world *world = run->world;
    int64_t fault = draw(run, 0, 9);
    bool is_full = fault == 0, is_armed = fault > 1;
    run->model.has_been_full |= is_full;
    if (is_full)
        sim_disk_set_quota(world->disk, sim_disk_used_bytes(world->disk) + draw(run, 0, 3000));
    if (is_armed)
        sim_disk_arm(world->disk, draw(run, 1, 250), &(struct sim_disk_fault){.err = STELE_IO, .is_crash = fault > 3});
    for (int i = 0; i < OPS_PER_LIFE && !sim_disk_is_stopped(world->disk) && !stele_log_is_failed(world->log); i++) {
        enum stele_err err = work(run);
        MODEL_CHECK(&world->model,
                    err == STELE_OK || sim_disk_has_struck(world->disk) || (is_full && err == STELE_NO_SPACE), "%s",
                    stele_err_name(err));
        if (!is_armed && !stele_log_is_failed(world->log) && crash_chance(world, 1, 50))
            check(run);
    }
    crash(run);
}

void crash_run_compacted(struct crash_world *world, uint64_t seed)
{
    struct run run = {.world = world};
    struct stele_log_config *config = &world->config;
    keyed_init(&run.model, seed);
    run.model.keys = (int)draw(&run, 3, KEYED_KEYS);
    config->cleanup_compact = true;
    config->cleanup_delete = crash_chance(world, 1, 4);
    config->retention_bytes = 3000;
    config->segment_bytes = draw(&run, 2500, 4000);
    config->segment_ms = draw(&run, 500, 5000);
    config->delete_retention_ms = RETENTION_MS;
    config->min_cleanable_dirty_percent = (int32_t)draw(&run, 0, 30);
    world->is_lossy_mark = false;
    world->test.wall_ms = 1000000;
    for (int i = 0; i < LIVES; i++) {
        start(&run);
        live(&run);
        if (crash_chance(world, 1, 3))
            crash_rot_txn_index(world);
    }
    start(&run);
    const enum stele_err err = crash_close(world);
    MODEL_CHECK(&world->model, err == STELE_OK, "%s", stele_err_name(err));
    crash_verify(world);
    keyed_deinit(&run.model);
}
