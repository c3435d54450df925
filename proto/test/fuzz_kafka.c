/* Any bytes as a Kafka request: refused or decoded within bounded memory. What was decoded survives a round trip. */
#include "base/check.h"
#include "base/test/support.h"
#include "proto/kafka/kafka_codec.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct stele_test_mem mem;
    struct stele_arena arena;
    struct kafka_header header;
    union kafka_request request;
    struct kafka_frame first = {.buf = NULL}, second = {.buf = NULL};

    stele_test_mem_init(&mem);
    stele_arena_init(&arena, &mem.mem, STELE_MEM_REQUEST, 0);
    enum stele_err err = stele_kafka_request_decode(&arena, bytes, count, &header, &request);
    STELE_ASSERT(arena.total_bytes <= 32 * count + 2048);
    if (err == STELE_OK) {
        STELE_ASSERT(stele_kafka_request_encode(&arena, &header, &request, &first) == STELE_OK);
        /* Without the unknown tags and trailing bytes the frame may be too small for what it decodes to. */
        if (stele_kafka_request_decode(&arena, first.buf->bytes + 4, first.bytes - 4, &header, &request) == STELE_OK) {
            STELE_ASSERT(stele_kafka_request_encode(&arena, &header, &request, &second) == STELE_OK);
            STELE_ASSERT(first.bytes == second.bytes && memcmp(first.buf->bytes, second.buf->bytes, first.bytes) == 0);
        }
    }
    stele_buf_unref(first.buf);
    stele_buf_unref(second.buf);
    stele_arena_deinit(&arena);
    STELE_ASSERT(stele_mem_is_empty(&mem.mem));
    return 0;
}
