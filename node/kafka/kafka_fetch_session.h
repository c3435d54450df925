/* Incremental fetch sessions (KIP-227) of Kafka consumers. A connection has at most one, which ends with it. A client
 * that reconnects gets FETCH_SESSION_ID_NOT_FOUND and sends a full request. At the budget for sessions, a
 * consumer gets none, and a session that would grow is evicted. */
#ifndef STELE_NODE_KAFKA_KAFKA_FETCH_SESSION_H
#define STELE_NODE_KAFKA_KAFKA_FETCH_SESSION_H

#include "node/kafka/kafka_call.h"

enum { KAFKA_FETCH_BY_ID_VERSION = 13, KAFKA_FETCH_SESSION_PARTITIONS_MAX = 50000 };

struct kafka_fetch_target {
    const char *topic;          /* "" if the request has topic ids */
    struct stele_uuid topic_id; /* zero if it has names */
    struct kafka_fetch_request_partitions partition;
};

/** What one request reads. Everything is in the call's arena. */
struct kafka_fetch_plan {
    struct kafka_fetch_target *targets;
    size_t count;
    int32_t session_id;  /* for the response; 0: there is no session */
    bool is_incremental; /* the response leaves out partitions that have nothing new */
    int16_t error_code;  /* of the whole request; there are no targets then */
};

/** Applies the request to the connection's session, and lists what to read. False: no memory; the session is gone. */
STELE_MUST_CHECK bool stele_kafka_fetch_plan(struct kafka_call *kafka, struct kafka_fetch_plan *out_plan);
/** Remembers what is sent for a partition, and moves it to the back if it has records. True: the response needs it. */
bool stele_kafka_fetch_note(struct kafka_call *kafka, const struct kafka_fetch_plan *plan,
                            const struct kafka_fetch_target *target,
                            const struct kafka_fetch_response_partitions *sent);

#endif
