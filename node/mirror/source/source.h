/* A Kafka client for the source cluster of a mirror. Each shard has its own, which the shard's users of that source
 * share. Everything here runs on that shard.
 *
 * A connection is opened when a call needs it. It is ready after ApiVersions, SASL and a check of the cluster id, and
 * then carries one request at a time, in the order of the calls. Every API has one fixed version, which Kafka serves
 * from 3.1 on: Fetch 13, ListOffsets 7, Metadata 12, OffsetFetch 8, FindCoordinator 4, ListGroups 4,
 * OffsetForLeaderEpoch 4, DescribeAcls 2, DescribeConfigs 4 and ListTransactions 0. No other API can be called, and a
 * Metadata request never creates a topic, so the source is only read.
 *
 * Invariants
 *  1. No call is sent to a broker that has not shown the expected cluster id on that connection.
 *  2. `done` is called from the loop, never from inside a function of this header.
 *  3. A call fails when the connection attempt that it waits for fails. The next attempt waits for a backoff, so a
 *     caller may call again at once. A request is never sent twice.
 *  4. A properties file is used only with bootstrap addresses that it lists, and with the brokers that those name.
 *  5. The throttle time of a response does not count against the timeout of the calls after it. */
#ifndef STELE_NODE_MIRROR_SOURCE_H
#define STELE_NODE_MIRROR_SOURCE_H

#include "node/core/shard.h"
#include "proto/kafka/kafka_codec.h"

/** A Stele source recognizes a mirror's fetches by it, whatever their release. */
#define STELE_MIRROR_CLIENT_ID "stele-mirror"

enum {
    STELE_SOURCE_ANY_BROKER = -1,
    STELE_SOURCE_TIMEOUT_MS = 10000,
    STELE_SOURCE_THROTTLE_MS_MAX = 60000, /* a longer throttle time counts as this */
    STELE_SOURCE_RESPONSE_BYTES_MAX = 128 << 20,
    STELE_SOURCE_BROKERS_MAX = 1024,
    STELE_SOURCE_CLUSTER_ID_BYTES = 64, /* with the NUL */
};

/** The API keys that may be called. */
enum stele_source_api {
    STELE_SOURCE_FETCH = 1,
    STELE_SOURCE_LIST_OFFSETS = 2,
    STELE_SOURCE_METADATA = 3,
    STELE_SOURCE_OFFSET_FETCH = 9,
    STELE_SOURCE_FIND_COORDINATOR = 10,
    STELE_SOURCE_LIST_GROUPS = 16,
    STELE_SOURCE_OFFSET_FOR_LEADER_EPOCH = 23,
    STELE_SOURCE_DESCRIBE_ACLS = 29,
    STELE_SOURCE_DESCRIBE_CONFIGS = 32,
    STELE_SOURCE_LIST_TRANSACTIONS = 66,
};

/** No text is NULL. */
struct stele_source_params {
    const char *bootstrap;     /* HOST:PORT, with commas between them */
    const char *client_config; /* the name of a file in mirror.config.dir; "": none */
    const char *cluster_id;    /* that the source must have; "": that of the first broker that responds */
    const char *fetcher; /* the mirror whose long polls it carries, which would delay another mirror's; "": none */
};

struct stele_source;
struct stele_source_exchange;

/** Borrowed for the call of `done`. */
struct stele_source_reply {
    union kafka_response *response;
    struct stele_buf *frame; /* records and bytes point into it; take a reference to keep them, or to change them */
    int32_t broker_id;       /* as in the call */
};

/** Lives in the caller's memory until `done`, or until it is cancelled. It may be used again from inside `done`. */
struct stele_source_call {
    /* Set by the caller; the rest is zero at first. */
    enum stele_source_api api;
    /* ANY_BROKER, or an id from a Metadata or FindCoordinator response of this source, which has noted its address. */
    int32_t broker_id;
    bool is_long_poll;         /* it uses the broker's second connection, so that it delays no other kind of call */
    int32_t timeout_ms;        /* from the call, and again whenever bytes of the response come; 0: SOURCE_TIMEOUT_MS */
    struct stele_arena *arena; /* for the response's strings and arrays; NULL: they last until `done` returns */
    /** Either `error` or `reply` is NULL. The error codes inside a response are the caller's business. The error's text
     * names the address and the way out, and has no secret and no control character.
     * Errors that may pass: UNREACHABLE, CLOSED, REQUEST_TIMED_OUT, NO_MEMORY, CANCELLED (the node stops).
     * Errors that need an operator: INVALID_CONFIG (the properties file or the addresses), TLS_FAILED,
     * SASL_AUTHENTICATION_FAILED, UNSUPPORTED_SASL_MECHANISM, UNSUPPORTED_VERSION (the source is too old),
     * INCONSISTENT_CLUSTER_ID (another cluster, or this one), MALFORMED, TOO_LARGE. */
    void (*done)(struct stele_source_call *call, const struct stele_error *error,
                 const struct stele_source_reply *reply);

    struct stele_source_exchange *exchange; /* private; NULL unless the call is under way */
};

/** A reference to the shard's client with these parameters, which are copied. NULL: no memory. */
STELE_MUST_CHECK struct stele_source *stele_source_acquire(struct stele_shard *shard,
                                                           const struct stele_source_params *params);
/** The holder's calls must have ended or been cancelled. It may be called from inside `done`. The connections stay open
 * for a few seconds after the last reference, for the next user. NULL is fine. */
void stele_source_release(struct stele_source *source);
/** Whether it was acquired with these parameters. */
bool stele_source_has_params(const struct stele_source *source, const struct stele_source_params *params);
/** Valid as long as the reference. With a parameter of "", it is "" until a call has succeeded. */
const char *stele_source_cluster_id(const struct stele_source *source);
/** After a call has succeeded: whether its broker serves every API that a mirror needs up to its promotion.
 * Errors, with a text: UNSUPPORTED_VERSION. */
STELE_MUST_CHECK enum stele_err stele_source_check_apis(const struct stele_source *source, struct stele_error *error);

/** Encodes the request, which the caller has begun with stele_kafka_defaults and need not keep, and queues it.
 * Errors, after which `done` is not called: NO_MEMORY, TOO_LARGE. */
STELE_MUST_CHECK enum stele_err stele_source_call(struct stele_source *source, struct stele_source_call *call,
                                                  const union kafka_request *request);
/** `done` is not called. A long poll that was sent loses its connection, so that the next one need not wait. Also safe
 * on a call that is not under way, and while the node is freed. */
void stele_source_cancel(struct stele_source_call *call);

/** Explains an error code in a response to `api` about the topic or group `name` ("": the cluster). For a missing right
 * it names the ACL to add. Returns the error, which it also stores. */
enum stele_err stele_source_explain(const struct stele_source *source, enum stele_source_api api, int16_t error_code,
                                    const char *name, struct stele_error *out_error);
/** Copies a text from the source, or NULL, for use in a message: it is shortened to fit, and every control character
 * and malformed character becomes '?'. Returns `out`. */
const char *stele_source_printable(const char *text, char *out, size_t out_bytes);

/** When the node is freed, after all holders. No `done` is called, and no call is touched. */
void stele_sources_free(struct stele_shard *shard);

#endif
