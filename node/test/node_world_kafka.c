#include "node/test/node_world_kafka.h"

#include "proto/record_batch.h"

#include "base/cursor.h"

#include <string.h>

void node_kafka_send(struct node_conn *conn, enum kafka_api_key key, int version, const union kafka_request *request)
{
    struct kafka_header header = {(int16_t)key, (int16_t)version, (int32_t)++conn->sent_id, "test"};
    struct kafka_frame frame;
    assert_ok(stele_kafka_request_encode(&conn->world->arena, &header, request, &frame));
    node_conn_bytes(conn, frame.buf->bytes, frame.buf->count);
    stele_buf_unref(frame.buf);
}

bool node_kafka_poll(struct node_conn *conn, enum kafka_api_key key, int version, union kafka_response *out_response)
{
    struct kafka_header header = {.api_key = (int16_t)key, .version = (int16_t)version};
    node_world_run(conn->world);
    size_t bytes = conn->out_count >= 4 ? stele_get_u32(conn->out + conn->out_at) : 0;
    if (conn->out_count < 4 + bytes)
        return false;
    uint8_t *kept = stele_arena_alloc(&conn->world->arena, bytes);
    assert_non_null(kept);
    memcpy(kept, conn->out + conn->out_at + 4, bytes);
    conn->out_at += 4 + bytes;
    conn->out_count -= 4 + bytes;
    assert_ok(stele_kafka_response_decode(&conn->world->arena, kept, bytes, &header, out_response));
    assert_in_range(header.correlation_id, conn->taken_id + 1, conn->sent_id);
    conn->taken_id = (uint64_t)header.correlation_id;
    return true;
}

union kafka_response node_kafka_call(struct node_conn *conn, enum kafka_api_key key, int version,
                                     const union kafka_request *request)
{
    union kafka_response response;
    node_kafka_send(conn, key, version, request);
    assert_true(node_kafka_poll(conn, key, version, &response));
    return response;
}

void node_batch_join_transaction(struct stele_buf *batch, int64_t producer_id, int16_t epoch, int32_t sequence)
{
    struct stele_batch_header header;
    assert_ok(stele_batch_header_read(batch->bytes, batch->count, &header));
    header.attributes |= STELE_BATCH_TRANSACTIONAL;
    header.producer_id = producer_id;
    header.producer_epoch = epoch;
    header.base_sequence = sequence;
    stele_batch_header_write(&header, batch->bytes);
    stele_batch_restamp_time(batch->bytes, batch->count, header.attributes, header.max_timestamp);
}
