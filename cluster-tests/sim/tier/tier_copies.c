/* Copies of side 0's disks, which take turns on its machines. */
#include "cluster-tests/sim/tier/tier_run.h"

#include <string.h>

struct tier_disks tier_disks_copy(struct mirror_run *run)
{
    struct tier_disks copy;
    for (int i = 0; i < MIRROR_NODES; i++) {
        copy.disks[i] = sim_disk_copy(run->nodes[0][i].server.disk);
        sim_disk_abandon(copy.disks[i]);
    }
    return copy;
}

/* The pause lets the calls of the dead nodes arrive, and their repeats. */
struct tier_disks tier_disks_swap(struct mirror_run *run, struct tier_disks disks)
{
    tier_faults_end(run);
    for (int i = 0; i < MIRROR_NODES; i++)
        mirror_node_kill(&run->nodes[0][i], SIM_DEATH_KILL, -1);
    sim_client_pause(&run->operator, run->bucket.faults.repeat_us);
    const struct tier_disks old = tier_disks_copy(run);
    for (int i = 0; i < MIRROR_NODES; i++) {
        sim_server_restore(&run->nodes[0][i].server, disks.disks[i]);
        mirror_node_start(&run->nodes[0][i]);
    }
    stele_client_free(run->admins[0]); /* it knows the leader epochs of the other disks */
    run->admins[0] = mirror_client_new(run, &run->operator, 0);
    return old;
}

void tier_disks_free(struct tier_disks disks)
{
    for (int i = 0; i < MIRROR_NODES; i++)
        sim_disk_free(disks.disks[i]);
}

void tier_await_writer_state(struct mirror_run *run, const char *state)
{
    for (const int64_t since_us = run->world.now_us;;) {
        struct stele_backup_description *backup = NULL;
        const bool has_state =
            stele_backup_describe(run->admins[0], &backup).code == 0 && strcmp(backup->writer_state, state) == 0;
        stele_backup_description_free(backup);
        if (has_state)
            return;
        mirror_retry(run, &run->operator, since_us, "TR11: the writer's state", state);
    }
}

void tier_resume(struct mirror_run *run, enum stele_backup_change change)
{
    run->is_copy = false;
    for (const int64_t since_us = run->world.now_us;;) {
        const struct stele_result result = stele_backup_alter(run->admins[0], change, NULL);
        if (result.code == 0)
            break;
        mirror_retry(run, &run->operator, since_us, "TR11: backup resume", result.text);
    }
    tier_await_writer_state(run, "sole");
}
