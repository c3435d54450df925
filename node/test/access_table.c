#include "node/test/access_table.h"

#include "node/metadata/metadata_replay.h"
#include "node/node_struct.h"

static const uint8_t key[32] = {1};

struct stele_buf *access_encode(struct node_world *world, struct stele_response response)
{
    struct stele_buf *bytes = NULL;
    response.header.correlation_id = 0;
    assert_ok(stele_response_encode(&world->arena, &response, 0, &bytes));
    return bytes;
}

static struct stele_buf *encode_kafka(struct node_world *world, int api, int version,
                                      const union kafka_response *response)
{
    struct kafka_frame frame;
    const struct kafka_header header = {.api_key = (int16_t)api, .version = (int16_t)version};
    assert_ok(stele_kafka_response_encode(&world->arena, &header, response, &frame));
    return frame.buf;
}

#define SEND_FUNCTION(name)                                                                                            \
    static struct outcome name(const struct access_world *access, const char *user, const struct stele_buf *batch)
#define NATIVE(label, API, stem, rights, outcome_of_r, ...)                                                            \
    SEND_FUNCTION(native_##label)                                                                                      \
    {                                                                                                                  \
        __attribute__((unused)) const struct stele_uuid id = access->topic_id;                                         \
        const struct stele_request request = {.header.api = STELE_API_##API, .body.stem = {__VA_ARGS__}};              \
        struct stele_response response;                                                                                \
        const struct stele_##stem##_response *r = &response.body.stem;                                                 \
        if (!access_try(access_greet(access, user), request, request.header.api == STELE_API_PRODUCE ? batch : NULL,   \
                        &response))                                                                                    \
            return (struct outcome){STELE_CLOSED, NULL};                                                               \
        return (struct outcome){(outcome_of_r), access_encode(access->world, response)};                               \
    }
#define KAFKA(label, API, stem, version, rights, outcome_of_r, ...)                                                    \
    SEND_FUNCTION(by_kafka_##label)                                                                                    \
    {                                                                                                                  \
        __attribute__((unused)) const struct stele_uuid id = access->topic_id;                                         \
        const union kafka_request request = {.stem = {__VA_ARGS__}};                                                   \
        const union kafka_response response =                                                                          \
            node_kafka_call(access_connect(access, user), KAFKA_##API, version, &request);                             \
        const struct kafka_##stem##_response *r = &response.stem;                                                      \
        (void)batch;                                                                                                   \
        return (struct outcome){(outcome_of_r), encode_kafka(access->world, KAFKA_##API, version, &response)};         \
    }
#include "node/test/access_cases.def"
#undef NATIVE
#undef KAFKA

#define TOPIC(operation)                                                                                               \
    {                                                                                                                  \
        STELE_OPERATION_##operation, STELE_RESOURCE_TOPIC, "t"                                                         \
    }
#define NEW(operation)                                                                                                 \
    {                                                                                                                  \
        STELE_OPERATION_##operation, STELE_RESOURCE_TOPIC, "new"                                                       \
    }
#define GROUP(operation)                                                                                               \
    {                                                                                                                  \
        STELE_OPERATION_##operation, STELE_RESOURCE_GROUP, "g"                                                         \
    }
#define TXN(operation)                                                                                                 \
    {                                                                                                                  \
        STELE_OPERATION_##operation, STELE_RESOURCE_TRANSACTIONAL_ID, "x"                                              \
    }
#define CLUSTER(operation)                                                                                             \
    {                                                                                                                  \
        STELE_OPERATION_##operation, STELE_RESOURCE_CLUSTER, STELE_CLUSTER_RESOURCE                                    \
    }
#define NOTHING                                                                                                        \
    {                                                                                                                  \
        .operation = STELE_OPERATION_UNKNOWN                                                                           \
    }
#define LIST(...)                                                                                                      \
    {                                                                                                                  \
        __VA_ARGS__                                                                                                    \
    }

const struct access_case access_cases[] = {
#define NATIVE(label, API, stem, rights, ...) {"native " #label, false, STELE_API_##API, LIST rights, native_##label},
#define KAFKA(label, API, stem, version, rights, ...)                                                                  \
    {"kafka " #label, true, KAFKA_##API, LIST rights, by_kafka_##label},
#include "node/test/access_cases.def"
};
const size_t access_case_count = STELE_ARRAY_LEN(access_cases);

bool access_case_is_transactional(const struct access_case *of)
{
    return of->rights->type == STELE_RESOURCE_TRANSACTIONAL_ID;
}

struct outcome access_case_try(const struct access_world *access, const struct access_case *of, const char *user)
{
    struct stele_buf *batch = node_world_batch(access->world, &(struct node_shape){.count = 1, .value_bytes = 16}, 7);
    if (access_case_is_transactional(of))
        node_batch_join_transaction(batch, access->producer_id, 0, 0);
    struct outcome outcome = of->send(access, user, batch);
    stele_buf_unref(batch);
    node_world_run(access->world);
    return outcome;
}
