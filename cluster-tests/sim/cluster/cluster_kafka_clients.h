/* Clients of Kafka's protocol outside groups and transactions. They use the same topics as the other clients, under the
 * same checks. Only strict runs have them, because they expect that no committed record is lost. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_KAFKA_CLIENTS_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_KAFKA_CLIENTS_H

#include "cluster-tests/sim/cluster/cluster_peer.h"

struct cluster_kafka_producer {
    struct cluster_peer peer;
    int number;          /* in the book; -1: it has to start */
    int64_t producer_id; /* -1: it is not idempotent */
    int16_t epoch, acks;
    int32_t sequences[CLUSTER_TOPICS_MAX][CLUSTER_PARTITIONS_MAX];
};

/** What a consumer wants of a partition. */
struct cluster_kafka_position {
    int node; /* + 1; 0: it does not fetch the partition */
    int64_t offset;
    int32_t leader_epoch; /* the highest that it has seen */
    int32_t last_epoch;   /* of the batch before `offset`; -1: not known */
};

/** A consumer's fetch session with one node. */
struct cluster_kafka_session {
    int32_t id, epoch; /* epoch 0: the next request is a full one */
    int16_t version;
    struct cluster_kafka_position sent[CLUSTER_TOPICS_MAX][CLUSTER_PARTITIONS_MAX];
};

struct cluster_kafka_consumer {
    struct cluster_peer peer;
    bool is_read_committed;
    struct cluster_reader readers[CLUSTER_TOPICS_MAX]; /* life NULL: it has not found the topic yet */
    struct cluster_kafka_position positions[CLUSTER_TOPICS_MAX][CLUSTER_PARTITIONS_MAX];
    struct cluster_kafka_session sessions[CLUSTER_NODES_MAX];
};

struct cluster_kafka_clients {
    struct cluster_kafka_producer producer;
    struct cluster_kafka_consumer consumer;
};

/** Sets run->kafka if the plan has such clients. */
void cluster_kafka_clients_start(struct cluster *run);
/** After is_over: NULL, or what they still have to do. */
const char *cluster_kafka_clients_step(const struct cluster *run);
void cluster_kafka_clients_free(struct cluster *run);

/* cluster_kafka_producer.c */

/** The script of a struct cluster_kafka_producer. */
void cluster_kafka_produce(struct sim_client *sim);

/* cluster_kafka_consumer.c */

/** The script of a struct cluster_kafka_consumer. */
void cluster_kafka_consume(struct sim_client *sim);

#endif
