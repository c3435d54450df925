/* Ends a Kafka request with its response or a refusal. */
#include "node/kafka/kafka_reply.h"

#include "node/metadata/metadata_view.h"
#include "node/net/turn_away.h"
#include "storage/files/checkpoint.h"

#include <stdio.h>
#include <string.h>

void stele_kafka_respond(struct kafka_call *kafka, bool has_memory)
{
    struct stele_server_call *call = kafka->call;
    struct kafka_frame frame;
    enum stele_err err = has_memory ? stele_kafka_response_encode_rest(kafka->arena, &kafka->header, &kafka->response,
                                                                       &kafka->encoded, &frame)
                                    : STELE_NO_MEMORY;
    if (err != STELE_OK) {
        stele_server_call_fail(call, err == STELE_NO_MEMORY ? "memory ran out" : "a response is too large to encode");
        return;
    }
    call->encoded = frame.buf;
    call->pieces = frame.pieces;
    call->piece_count = frame.piece_count;
    call->piece_bytes = frame.bytes;
    stele_server_call_done(call);
}

enum { ADVICE_BYTES = 160 };

static void refuse(struct kafka_call *kafka, const char *why, const char *advice)
{
    struct stele_server_call *call = kafka->call;
    char client[STELE_BUDGET_CLIENT_BYTES], text[160 + STELE_BUDGET_CLIENT_BYTES + ADVICE_BYTES];
    (void)snprintf(text, sizeof(text), "%s (API key %d, version %d), from %s%s", why, kafka->header.api_key,
                   kafka->header.version, stele_server_call_client(call, client), advice);
    stele_turn_away_for_good(call->session);
    stele_session_note_refusal(call->session, text);
    stele_server_call_fail(call, why);
}

void stele_kafka_refuse(struct kafka_call *kafka, const char *why)
{
    refuse(kafka, why, "");
}

void stele_kafka_refuse_unserved(struct kafka_call *kafka, const struct kafka_api *served)
{
    char advice[ADVICE_BYTES] = "";
    if (served != NULL)
        (void)snprintf(advice, sizeof(advice),
                       "; the node serves versions %d to %d, so %s the Kafka version that the client is configured for",
                       served->version_min, served->version_max,
                       kafka->header.version < served->version_min ? "upgrade the client or raise" : "lower");
    refuse(kafka, "a Kafka request of an API or version that is not served", advice);
}

bool stele_kafka_check_count(struct kafka_call *kafka, size_t count)
{
    if (count > KAFKA_ITEMS_MAX)
        stele_kafka_refuse(kafka, "a Kafka request has more than 10,000 items");
    return count <= KAFKA_ITEMS_MAX;
}

bool stele_kafka_check_read_count(struct kafka_call *kafka, size_t count)
{
    if (count > KAFKA_READ_ITEMS_MAX)
        stele_kafka_refuse(kafka, "a Kafka request has more than 100,000 items");
    return count <= KAFKA_READ_ITEMS_MAX;
}

bool stele_kafka_count_partitions(struct kafka_call *kafka, const char *topic, size_t count, size_t *inout_total)
{
    enum { COPIES_MAX = 16 };
    bool is_refused = count > COPIES_MAX && strlen(topic) > STELE_TOPIC_NAME_MAX;
    *inout_total += count;
    if (is_refused)
        stele_kafka_refuse(kafka, "a Kafka request has many partitions of a topic whose name is too long");
    return !is_refused;
}
