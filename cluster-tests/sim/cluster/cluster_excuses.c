#include "cluster-tests/sim/cluster/cluster_excuses.h"

bool cluster_excuses_use(struct cluster_excuses *excuses, enum cluster_excuse excuse, bool applies)
{
    static const char *const losses[CLUSTER_EXCUSE_COUNT] = {
#define E(name, text) [CLUSTER_EXCUSE_##name] = (text),
        CLUSTER_LOSS_EXCUSES(E)
#undef E
    };
    if (!applies)
        return false;
    if (excuses->is_strict && losses[excuse] != NULL)
        sim_world_fail(excuses->world, "ST12: a strict run needs the excuse \"%s\"", losses[excuse]);
    excuses->counts[excuse]++;
    return true;
}
