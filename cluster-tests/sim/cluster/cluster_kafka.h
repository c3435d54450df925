/* A connection of a simulated client that speaks Kafka's protocol, one request at a time. Call these functions from the
 * client's script. */
#ifndef STELE_CLUSTER_TESTS_SIM_CLUSTER_KAFKA_H
#define STELE_CLUSTER_TESTS_SIM_CLUSTER_KAFKA_H

#include "cluster-tests/sim/runtime/sim_client.h"
#include "proto/kafka/kafka_codec.h"

enum { CLUSTER_KAFKA_FRAME_BYTES = 65536 };

/** The owner sets `sim` and zeroes the rest. */
struct cluster_kafka {
    struct sim_client *sim;
    struct stele_conn *conn; /* NULL: closed */
    bool is_open;
    int32_t correlation_id;
    size_t received_bytes;
    uint8_t frame[CLUSTER_KAFKA_FRAME_BYTES];
};

/** Replaces the connection with one to `address`. False: it was refused, or was not up within the timeout. */
bool cluster_kafka_connect(struct cluster_kafka *kafka, const char *address, int64_t timeout_ms);
/** Sends a request and waits for its response, which is valid until the next call and while `arena` is. False: the
 * connection was lost or the time is up. It is closed then, and the request may still take effect. */
bool cluster_kafka_call(struct cluster_kafka *kafka, struct stele_arena *arena, int16_t api_key, int16_t version,
                        const union kafka_request *request, int64_t timeout_ms, union kafka_response *out_response);
/** What is sent on the connection from now on does not arrive for so long, even if the connection is closed. */
void cluster_kafka_hold(struct cluster_kafka *kafka, int64_t us);
/** A closed connection is fine. */
void cluster_kafka_close(struct cluster_kafka *kafka);

#endif
