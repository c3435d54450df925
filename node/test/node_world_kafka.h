/* Kafka's protocol on a connection of node_world_connect. Responses point into the world's arena. */
#ifndef STELE_NODE_TEST_NODE_WORLD_KAFKA_H
#define STELE_NODE_TEST_NODE_WORLD_KAFKA_H

#include "node/test/node_world.h"
#include "proto/kafka/kafka_codec.h"

void node_kafka_send(struct node_conn *conn, enum kafka_api_key key, int version, const union kafka_request *request);
/** Runs the world and takes the next response, if it has wholly arrived. */
bool node_kafka_poll(struct node_conn *conn, enum kafka_api_key key, int version, union kafka_response *out_response);
/** Sends a request and fails the test unless it is answered without time passing. */
union kafka_response node_kafka_call(struct node_conn *conn, enum kafka_api_key key, int version,
                                     const union kafka_request *request);

/** Makes a batch of node_world_batch one of a transaction. */
void node_batch_join_transaction(struct stele_buf *batch, int64_t producer_id, int16_t epoch, int32_t sequence);

#endif
