#include "node/broker/resignation.h"

#include "base/guard.h"
#include "node/broker/broker.h"
#include "node/core/context.h"

enum { RESIGN_PAUSE_MS = 10000 };

static bool is_unreachable(const struct stele_broker *broker, int32_t node_id)
{
    return stele_link_monitor_is_unreachable_for_most(&broker->links, node_id);
}

/* Whether the voter would do better as the controller than this node, and so would not hand the lead back. */
static bool is_healthier(const struct stele_broker *broker, int32_t node_id)
{
    const struct stele_registry *registry = &broker->active->registry;
    const struct stele_disk_report disks = stele_registry_disks(registry, node_id);
    if (node_id == broker->node->node_id || disks.is_hung)
        return false;
    /* Heartbeats may wait behind a blocked shard, or behind a large request that is lost. */
    if (broker->disks.report.is_hung)
        return !disks.is_slow;
    if (disks.full_directory_count > 0 && broker->node->dirs[0].is_full)
        return false;
    if (is_unreachable(broker, node_id) && STELE_GUARD(1621))
        return false;
    return is_unreachable(broker, broker->node->node_id) ||
           stele_registry_is_heard(registry, node_id, stele_env_mono_ms(broker->shard->env));
}

static bool has_healthy_majority(const struct stele_broker *broker)
{
    const struct stele_voters *voters = stele_quorum_voters(&broker->mlog->quorum);
    int32_t healthy = 0;
    for (int32_t i = 0; i < voters->count; i++)
        healthy += is_healthier(broker, voters->keys[i].node_id);
    return healthy > voters->count / 2;
}

/* NULL: there is none. */
static const char *reason_to_resign(const struct stele_broker *broker)
{
    if (broker->disks.report.is_hung)
        return "its disk hangs";
    if (broker->node->dirs[0].is_full)
        return "the disk of its metadata log is full";
    if (is_unreachable(broker, broker->node->node_id) && STELE_GUARD(1620))
        return "most nodes cannot reach it: check its firewall and MTU";
    return NULL;
}

static void resigned(struct stele_quorum_input *input, const struct stele_quorum_answer *answer)
{
    (void)answer;
    STELE_CONTAINER_OF(input, struct stele_resignation, input)->is_pending = false;
}

void stele_resignation_check(struct stele_broker *broker)
{
    struct stele_resignation *resignation = &broker->resignation;
    const int64_t now_ms = stele_env_mono_ms(broker->shard->env);
    const char *reason = broker->active->is_active ? reason_to_resign(broker) : NULL;
    if (reason == NULL || resignation->is_pending || now_ms < resignation->after_ms || !has_healthy_majority(broker))
        return;
    stele_trace(broker->shard->env, STELE_TRACE_CONTROLLER_RESIGNS, NULL, reason, 0, 0, 0);
    resignation->is_pending = true;
    resignation->after_ms = now_ms + RESIGN_PAUSE_MS;
    resignation->input = (struct stele_quorum_input){.event.kind = STELE_QUORUM_RESIGN, .done = resigned};
    stele_metadata_log_feed(broker->mlog, &resignation->input);
}
