/* Decodes Kafka frames and encodes them again, for Messages.java.
 * In: 'Q' (request) or 'R' (response), the API key and version (16 bits each), and a frame with its length.
 * Out: the new frame with its length, or the length -1 if the codec refuses. */
#include "base/check.h"
#include "host/system/heap.h"
#include "proto/kafka/kafka_codec.h"

#include <stdio.h>

enum { PREFIX_BYTES = 9, FRAME_BYTES_MAX = 1 << 24 };

static enum stele_err recode(struct stele_arena *arena, const uint8_t *prefix, const uint8_t *bytes, size_t count,
                             struct kafka_frame *out_frame)
{
    struct kafka_header header = {.api_key = (int16_t)(prefix[1] << 8 | prefix[2]),
                                  .version = (int16_t)(prefix[3] << 8 | prefix[4])};
    if (prefix[0] == 'Q') {
        union kafka_request request;
        enum stele_err err = stele_kafka_request_decode(arena, bytes, count, &header, &request);
        return err != STELE_OK ? err : stele_kafka_request_encode(arena, &header, &request, out_frame);
    }
    union kafka_response response;
    enum stele_err err = stele_kafka_response_decode(arena, bytes, count, &header, &response);
    return err != STELE_OK ? err : stele_kafka_response_encode(arena, &header, &response, out_frame);
}

int main(void)
{
    struct stele_mem mem;
    uint8_t prefix[PREFIX_BYTES];
    stele_mem_init(&mem, stele_heap_source(), 0);
    while (fread(prefix, 1, sizeof(prefix), stdin) == sizeof(prefix)) {
        size_t count = (size_t)prefix[5] << 24 | (size_t)prefix[6] << 16 | (size_t)prefix[7] << 8 | prefix[8];
        struct kafka_frame frame = {.buf = NULL};
        struct stele_arena arena;
        STELE_ASSERT(count <= FRAME_BYTES_MAX);
        stele_arena_init(&arena, &mem, STELE_MEM_REQUEST, 0);
        uint8_t *bytes = stele_arena_alloc(&arena, count);
        STELE_ASSERT(bytes != NULL);
        bool is_good = fread(bytes, 1, count, stdin) == count;
        if (is_good && recode(&arena, prefix, bytes, count, &frame) == STELE_OK)
            is_good = fwrite(frame.buf->bytes, 1, frame.bytes, stdout) == frame.bytes;
        else
            is_good = is_good && fwrite("\xff\xff\xff\xff", 1, 4, stdout) == 4;
        stele_buf_unref(frame.buf);
        stele_arena_deinit(&arena);
        if (!is_good || fflush(stdout) != 0)
            return 1;
    }
    return 0;
}
