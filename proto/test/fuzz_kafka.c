/* Any bytes as a Kafka request, and as a response: refused or decoded within bounded memory. What was decoded survives
 * a round trip. In both cases the first four bytes give the API and its version. */
#include "base/check.h"
#include "base/test/support.h"
#include "proto/kafka/kafka_codec.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

enum { API_AND_VERSION_BYTES = 4, LENGTH_BYTES = 4 };

struct message {
    bool is_response;
    struct kafka_header header;
    union kafka_request request;
    union kafka_response response;
};

static enum stele_err decode(struct stele_arena *arena, const uint8_t *bytes, size_t count, struct message *message)
{
    if (message->is_response)
        return stele_kafka_response_decode(arena, bytes, count, &message->header, &message->response);
    return stele_kafka_request_decode(arena, bytes, count, &message->header, &message->request);
}

static enum stele_err encode(struct stele_arena *arena, const struct message *message, struct kafka_frame *out_frame)
{
    if (message->is_response)
        return stele_kafka_response_encode(arena, &message->header, &message->response, out_frame);
    return stele_kafka_request_encode(arena, &message->header, &message->request, out_frame);
}

static void check_round_trip(const uint8_t *bytes, size_t count, struct message *message)
{
    struct stele_test_mem mem;
    struct stele_arena arena;
    struct kafka_frame first = {.buf = NULL}, second = {.buf = NULL};

    stele_test_mem_init(&mem);
    stele_arena_init(&arena, &mem.mem, STELE_MEM_REQUEST, 0);
    enum stele_err err = decode(&arena, bytes, count, message);
    STELE_ASSERT(arena.total_bytes <= 32 * count + 2048);
    if (err == STELE_OK) {
        STELE_ASSERT(encode(&arena, message, &first) == STELE_OK);
        /* Without the unknown tags and trailing bytes the frame may be too small for what it decodes to. */
        if (decode(&arena, first.buf->bytes + LENGTH_BYTES, first.bytes - LENGTH_BYTES, message) == STELE_OK) {
            STELE_ASSERT(encode(&arena, message, &second) == STELE_OK);
            STELE_ASSERT(first.bytes == second.bytes && memcmp(first.buf->bytes, second.buf->bytes, first.bytes) == 0);
        }
    }
    stele_buf_unref(first.buf);
    stele_buf_unref(second.buf);
    stele_arena_deinit(&arena);
    STELE_ASSERT(stele_mem_is_empty(&mem.mem));
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    check_round_trip(bytes, count, &(struct message){.is_response = false});
    if (count < API_AND_VERSION_BYTES)
        return 0;
    struct message response = {
        .is_response = true,
        .header = {.api_key = (int16_t)(bytes[0] << 8 | bytes[1]), .version = (int16_t)(bytes[2] << 8 | bytes[3])}};
    check_round_trip(bytes + API_AND_VERSION_BYTES, count - API_AND_VERSION_BYTES, &response);
    return 0;
}
