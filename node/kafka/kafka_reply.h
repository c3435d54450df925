/* For the dispatcher. What handlers use to end a request is in node/kafka/kafka_call.h. */
#ifndef STELE_NODE_KAFKA_KAFKA_REPLY_H
#define STELE_NODE_KAFKA_KAFKA_REPLY_H

#include "node/kafka/kafka_call.h"

/** Logs why the request is not served, and closes its connection. `why` is a constant. */
void stele_kafka_refuse(struct kafka_call *kafka, const char *why);
/** The same for an API or a version that is not served. `served` is the request's API; NULL: no version of it is. */
void stele_kafka_refuse_unserved(struct kafka_call *kafka, const struct kafka_api *served);

#endif
