/* Kafka's protocol on a node. A handler turns its request into native subcalls (node/net/subcall.h), and their
 * responses into its own. It runs on the connection's shard and ends in stele_kafka_respond or stele_server_call_fail.
 */
#ifndef STELE_NODE_KAFKA_KAFKA_CALL_H
#define STELE_NODE_KAFKA_KAFKA_CALL_H

#include "node/access/access.h"
#include "node/kafka/kafka_keys.h"
#include "node/net/session.h"
#include "node/net/subcall.h"
#include "proto/kafka/kafka_codec.h"

/** Lives in the call's arena, as `call->state`. */
struct kafka_call {
    struct stele_server_call *call;
    struct stele_arena *arena; /* the call's, or that of a batch of items */
    struct kafka_header header;
    union kafka_request request;
    union kafka_response response;           /* starts with its defaults */
    const struct kafka_repeat *repeats;      /* of the request's items, if the handler looked for them */
    struct kafka_items *items;               /* node/kafka/kafka_items.h */
    struct kafka_encoded_items encoded;      /* of the response; node/kafka/kafka_items.c */
    struct kafka_deposal_wait *deposal_wait; /* node/kafka/kafka_deposed.h */
    void *state;                             /* the handler's */
};

/** stele_service.dispatch_kafka. */
void stele_kafka_dispatch(struct stele_server_call *call);
/** Encodes and sends the response; the call may be gone afterwards. With `has_memory` false, which a handler passes if
 * it could not allocate the response, the connection is closed instead. */
void stele_kafka_respond(struct kafka_call *kafka, bool has_memory);

enum { KAFKA_ITEMS_MAX = 10000, KAFKA_READ_ITEMS_MAX = 100000 };

/** False: the request has more than KAFKA_ITEMS_MAX topics, groups or resources, and the call has ended. */
STELE_MUST_CHECK bool stele_kafka_check_count(struct kafka_call *kafka, size_t count);
/** The same with KAFKA_READ_ITEMS_MAX, for a request that changes nothing. Tools name all topics or groups in one. */
STELE_MUST_CHECK bool stele_kafka_check_read_count(struct kafka_call *kafka, size_t count);
/** Adds a topic's partitions to `inout_total`, for a native request that repeats the name for each of them. False: the
 * name is too long for a topic and would be copied many times, and the call has ended. */
STELE_MUST_CHECK bool stele_kafka_count_partitions(struct kafka_call *kafka, const char *topic, size_t count,
                                                   size_t *inout_total);

/** Whether a Metadata request is for all topics. */
bool stele_kafka_wants_all_topics(const struct kafka_call *kafka);
/** The topic that an entry of a Metadata request names, borrowed from the view. NULL: there is none. */
const struct stele_metadata_topic *stele_kafka_requested_topic(const struct stele_metadata_view *view,
                                                               const struct kafka_metadata_request_topics *topic);
/** Whether a native Metadata response lists the node. */
bool stele_kafka_is_listed(const struct stele_metadata_response *native, int32_t node_id);
/** The cluster id for Kafka's clients: advertised.cluster.id, or that of the native response. */
const char *stele_kafka_cluster_id(const struct stele_server_call *call, const struct stele_metadata_response *native);
/** A listed node for clients to send admin requests to. Every node forwards them. */
int32_t stele_kafka_controller_id(const struct stele_metadata_response *native);

/** An error as a code that every client knows. Shortages become REQUEST_TIMED_OUT, which clients retry. */
int16_t stele_kafka_error(enum stele_err err);
/** NULL for an empty message. */
const char *stele_kafka_message(const char *message);

/** The id of a topic in the shard's view, for a subcall that needs `operation` on it. If there is no such topic, an id
 * that no partition has: zero, or stele_denied_topic_id if the client may not learn that. */
struct stele_uuid stele_kafka_topic_id(const struct kafka_call *kafka, enum stele_operation operation,
                                       const char *name);
/** The cluster's authorized operations, as Metadata and DescribeCluster report them. */
int32_t stele_kafka_cluster_operations(const struct kafka_call *kafka);

/** What a client that produced to or read from a partition is told. */
struct kafka_partition_error {
    int16_t code;
    int32_t leader_id, leader_epoch; /* a hint; -1: none */
};
/** `err` and the hint are those of a native result for the partition `number` of `topic_id`. */
struct kafka_partition_error stele_kafka_partition_error(struct stele_shard *shard, const struct stele_uuid *topic_id,
                                                         int32_t number, enum stele_err err, int32_t leader_id,
                                                         int32_t leader_epoch);
/** Adds the address of a hinted leader to `hints`, if there is a hint. */
void stele_kafka_add_hint(struct kafka_call *kafka, int32_t leader_id, struct stele_hints *hints);

#define KAFKA_HANDLER(name, stem) void stele_kafka_##stem(struct kafka_call *kafka);
#include "node/kafka/kafka_handlers.def"
#undef KAFKA_HANDLER

#endif
