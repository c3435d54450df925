#include "node/broker/broker.h"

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
    stele_reconcile_init(&broker->reconcile, broker);
    stele_moves_init(&broker->moves);
    broker->notes = stele_mem_array(node->mem, STELE_MEM_NODE, (size_t)node->dir_count * (size_t)node->shard_count,
                                    sizeof(*broker->notes));
    return broker->notes != NULL ? stele_disk_monitor_init(&broker->disks, broker) : STELE_NO_MEMORY;
}

void stele_broker_deinit(struct stele_broker *broker)
{
    stele_reconcile_deinit(&broker->reconcile);
    stele_broker_round_free(broker);
    stele_disk_monitor_deinit(&broker->disks);
    stele_nodes_unref(broker->nodes);
    stele_mem_free(broker->node->mem, broker->notes);
}

bool stele_broker_is_idle(const struct stele_broker *broker)
{
    return broker->round == NULL && !broker->disks.is_measuring && stele_reconcile_is_idle(&broker->reconcile);
}
