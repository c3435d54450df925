#include "node/broker/broker.h"

#include "node/partition/partitions.h"

static void connection_closed(void *arg, int32_t node_id)
{
    struct stele_broker *broker = arg;
    stele_node_watch_probe(&broker->active->nodes->watch, node_id);
    stele_life_shaken(&broker->life, node_id);
}

static void config_outdated(void *arg, struct stele_partition *partition)
{
    stele_broker_send_config(arg, partition);
}

static void await_checkpoint(void *arg, struct stele_checkpoint_wait *wait)
{
    stele_broker_await_checkpoint(arg, wait);
}

static void checkpoint_soon(void *arg)
{
    stele_broker_checkpoint_soon(arg);
}

static void take_nodes(struct stele_visit *visit, struct stele_shard *shard)
{
    (void)visit;
    stele_shard_take_nodes(shard);
}

static void begin_rounds(struct stele_visit *visit, struct stele_shard *shard)
{
    (void)visit;
    stele_shard_begin_rounds(shard);
}

static void fail_dirs(struct stele_visit *visit, struct stele_shard *shard)
{
    (void)visit;
    for (int i = 0; i < shard->node->dir_count; i++) {
        if (shard->node->dirs[i].is_failed)
            stele_partitions_fail_dir(shard, i);
    }
}

static bool publish_links(struct stele_link_monitor *monitor)
{
    struct stele_broker *broker = STELE_CONTAINER_OF(monitor, struct stele_broker, links);
    return broker->node->phase == STELE_PHASE_SERVING && stele_broker_tell_nodes(broker) == STELE_OK;
}

enum stele_err stele_broker_init(struct stele_broker *broker, struct stele_active *active,
                                 const struct stele_peer_list *founders, void (*left)(struct stele_broker *broker))
{
    struct stele_node_context *node = active->node;
    *broker = (struct stele_broker){.node = node,
                                    .shard = active->shard,
                                    .mlog = active->mlog,
                                    .peers = active->peers,
                                    .active = active,
                                    .founders = founders,
                                    .left = left};
    node->hooks = (struct stele_cluster_hooks){.connection_closed = connection_closed,
                                               .config_outdated = config_outdated,
                                               .await_checkpoint = await_checkpoint,
                                               .checkpoint_soon = checkpoint_soon,
                                               .arg = broker};
    stele_list_init(&broker->waits);
    stele_broker_init_rounds(broker); /* they begin late, and a stop may come before */
    stele_broker_init_settings(broker);
    stele_life_init(&broker->life, broker);
    stele_link_monitor_init(&broker->links, broker->shard, broker->mlog, publish_links);
    active->links = &broker->links;
    stele_reconcile_init(&broker->reconcile, broker);
    stele_moves_init(&broker->moves);
    broker->nodes_visit = (struct stele_visit){.home = broker->shard, .each = take_nodes};
    broker->rounds_visit = (struct stele_visit){.home = broker->shard, .each = begin_rounds};
    broker->failed_dirs_visit = (struct stele_visit){.home = broker->shard, .each = fail_dirs};
    if (stele_visit_make_parallel(&broker->nodes_visit) != STELE_OK ||
        stele_visit_make_parallel(&broker->rounds_visit) != STELE_OK ||
        stele_visit_make_parallel(&broker->failed_dirs_visit) != STELE_OK)
        return STELE_NO_MEMORY;
    return stele_disk_monitor_init(&broker->disks, broker);
}

void stele_broker_deinit(struct stele_broker *broker)
{
    stele_link_monitor_end(&broker->links);
    stele_reconcile_deinit(&broker->reconcile);
    stele_broker_round_free(broker);
    stele_disk_monitor_deinit(&broker->disks);
    stele_nodes_unref(broker->nodes);
    stele_visit_deinit(&broker->nodes_visit);
    stele_visit_deinit(&broker->rounds_visit);
    stele_visit_deinit(&broker->failed_dirs_visit);
}

bool stele_broker_is_idle(const struct stele_broker *broker)
{
    return broker->round == NULL && !broker->disks.is_measuring && stele_reconcile_is_idle(&broker->reconcile);
}
