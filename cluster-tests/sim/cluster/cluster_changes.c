/* Changes that the operator makes to a cluster while it has faults. */
#include "cluster-tests/sim/cluster/cluster_run.h"

enum { RETRY_US = 500000 };

static bool is_done(struct cluster_operator *self, const struct stele_result *result, const char *call, int64_t value)
{
    sim_world_log(&self->run->world, "%s: %s %lld: %s", self->sim.process.name, call, (long long)value,
                  result->code == 0 ? "done" : result->text);
    return cluster_call_is_done(self->run, &self->sim, result, call);
}

/* The feature level. */

/* The controller refuses while a voter has not registered. */
void cluster_change_level(struct cluster_operator *self, const struct cluster_fault *fault)
{
    struct cluster *run = self->run;
    while (!run->is_over) {
        const struct stele_result result = stele_cluster_set_level(self->sim.client, (int32_t)fault->arg);
        if (result.code != (int)STELE_FEATURE_UPDATE_FAILED && is_done(self, &result, "level", fault->arg)) {
            run->level = (int32_t)fault->arg;
            cluster_reach(run, CLUSTER_POINT_LEVEL_RAISED);
            return;
        }
        sim_client_pause(&self->sim, RETRY_US);
    }
    sim_world_fail(&run->world, "L1: the feature level cannot be raised to %lld", (long long)fault->arg);
}

void cluster_changes_check(struct cluster *run)
{
    for (int i = 0; i < run->node_count; i++) {
        const struct stele_metadata_log *mlog = cluster_metadata_of(&run->nodes[i]);
        if (mlog != NULL && run->level > 0 && mlog->image.level != run->level)
            sim_world_fail(&run->world, "n%d is at feature level %d, but level %d was acknowledged", i + 1,
                           (int)mlog->image.level, (int)run->level);
    }
}
