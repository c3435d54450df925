#include "cluster-tests/sim/cluster/cluster_kafka_clients.h"

#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdlib.h>

enum { FIRST_PEER = CLUSTER_TXN_IDS + 2 }; /* after those of transactions */

void cluster_kafka_clients_start(struct cluster *run)
{
    if (!run->plan.frame.has_kafka)
        return;
    if (run->strict == NULL)
        sim_world_fail(&run->world, "SCRIPT: kafka needs strict");
    struct cluster_kafka_clients *kafka = run->kafka = sim_alloc(sizeof(*kafka));
    kafka->producer.peer.sim.arg = &kafka->producer;
    kafka->producer.peer.sim.script = cluster_kafka_produce;
    cluster_peer_start(&kafka->producer.peer, run, FIRST_PEER);
    kafka->consumer.peer.sim.arg = &kafka->consumer;
    kafka->consumer.peer.sim.script = cluster_kafka_consume;
    cluster_peer_start(&kafka->consumer.peer, run, FIRST_PEER + 1);
}

const char *cluster_kafka_clients_step(const struct cluster *run)
{
    if (run->kafka != NULL && !run->kafka->producer.peer.sim.is_done)
        return "the producer's last batches are not acknowledged";
    if (run->kafka != NULL && !run->kafka->consumer.peer.sim.is_done)
        return "the consumer's fetch sessions do not return the last records";
    return NULL;
}

void cluster_kafka_clients_free(struct cluster *run)
{
    if (run->kafka == NULL)
        return;
    sim_client_deinit(&run->kafka->producer.peer.sim);
    sim_client_deinit(&run->kafka->consumer.peer.sim);
    free(run->kafka);
}
