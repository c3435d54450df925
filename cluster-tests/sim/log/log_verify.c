/* After any crashes and a clean shutdown, `stele dump --verify` finds no damage in a log that nothing has corrupted. */
#include "cluster-tests/sim/log/log_crash.h"
#include "storage/files/log_state.h"
#include "storage/inspect/verify.h"

#include <stdio.h>
#include <string.h>

static void refuse_damage(void *arg, const struct stele_finding *finding)
{
    struct crash_world *world = arg;
    const bool was_corrupted = world->had_bad_txn_index && strstr(finding->path, ".txnindex") != NULL;
    MODEL_CHECK(&world->model, finding->kind != STELE_FINDING_DAMAGE || was_corrupted, "%s: %s", finding->path,
                finding->text);
}

/* The verifier reads the log start offset from the log directory. */
static enum stele_err make_log_directory(struct stele_vfs *vfs, int64_t log_start_offset)
{
    char text[64];
    const int bytes = snprintf(text, sizeof(text), "0\n1\nt 0 %lld\n", (long long)log_start_offset);
    const enum stele_err err = vfs->ops->rename(vfs, CRASH_DIR, "t-0");
    return err == STELE_OK ? stele_vfs_replace(vfs, "/", STELE_LOG_START_FILE, text, (size_t)bytes) : err;
}

static void verify(struct crash_world *world, struct stele_env *env)
{
    const struct stele_verify_options options = {.is_compacted = world->is_gappy, .found = refuse_damage, .arg = world};
    struct stele_verify_report report = {0};
    /* As in the model, epochs are known from `start_max` on. A truncation records them here without the log start
     * offset, which may then fall back; a node's manifest has both. */
    const int64_t start = stele_min_i64(world->start_max, world->checkpoint.recovery_point);
    enum stele_err err = make_log_directory(env->vfs, stele_max_i64(start, world->checkpoint.log_start_offset));
    if (err == STELE_OK)
        err = stele_verify(env, "/", &options, &report);
    MODEL_CHECK(&world->model, err == STELE_OK && report.files > 1, "%s", stele_err_name(err));
    world->reached[POINT_VERIFIED]++;
}

/* A power loss can tear unsynced batches below the log start offset. Recovery keeps them and records their range, and
 * the verifier reports them, because it cannot tell them from corruption. */
static bool has_torn_deleted_records(struct stele_vfs *vfs)
{
    struct stele_log_state state;
    return stele_log_state_read(vfs, CRASH_DIR, &state) == STELE_OK && state.damage_count > 0;
}

void crash_verify(struct crash_world *world)
{
    if (world->had_rot || world->had_damage)
        return;
    world->model.doing = "verification";
    struct sim_disk *copy = sim_disk_copy(world->disk); /* calls to the run's disk would change its later faults */
    struct stele_env env = world->test.env;
    env.vfs = sim_disk_vfs(copy);
    sim_disk_set_quota(copy, -1);
    if (!has_torn_deleted_records(env.vfs))
        verify(world, &env);
    sim_disk_free(copy);
}
