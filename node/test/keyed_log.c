#include "node/test/keyed_log.h"

#include "base/test/support.h"
#include "proto/record_batch.h"

#include <string.h>

enum { VALUE_BYTES = 80, SEGMENT_BYTES_MAX = 1 << 16 };

struct stele_buf *keyed_batch(struct stele_mem *mem, int64_t timestamp, int key, int32_t value)
{
    const struct stele_batch_options options = {.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .producer_id = -1,
                                                .producer_epoch = -1,
                                                .base_sequence = -1};
    const uint8_t key_byte = (uint8_t)key;
    uint8_t bytes[VALUE_BYTES] = {0};
    struct stele_record_in record = {.timestamp = timestamp, .key = &key_byte, .key_bytes = 1};
    struct stele_batch_builder *builder = stele_batch_builder_new(mem, &options);
    struct stele_buf *batch = NULL;
    memcpy(bytes, &value, sizeof(value));
    if (value != KEYED_DELETED) {
        record.value = bytes;
        record.value_bytes = VALUE_BYTES;
    }
    assert_non_null(builder);
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    return batch;
}

static void take_batch(struct stele_mem *mem, const uint8_t *batch, size_t count, struct keyed_view *view)
{
    struct stele_record_walker walker;
    struct stele_record record;
    assert_ok(stele_record_walker_init(&walker, mem, batch, count, SEGMENT_BYTES_MAX));
    while (stele_record_next(&walker, &record) == STELE_OK) {
        int32_t value = KEYED_DELETED;
        assert_int_equal(record.key_bytes, 1);
        if (record.value != NULL)
            memcpy(&value, record.value, sizeof(value));
        view->values[record.key[0]] = value;
        view->records++;
        view->tombstones += record.value == NULL;
    }
    stele_record_walker_deinit(&walker);
}

struct keyed_view keyed_view_of(struct stele_mem *mem, struct sim_disk *disk, const struct stele_log *log)
{
    static uint8_t bytes[SEGMENT_BYTES_MAX];
    struct keyed_view view = {.records = 0};
    int64_t next_offset = 0;
    for (int i = 0; i < stele_log_segment_count(log); i++) {
        const struct stele_segment *segment = stele_log_segment(log, i);
        const size_t count = sim_disk_peek(disk, stele_cached_file_path(segment->file), bytes, sizeof(bytes), 0);
        assert_int_equal(count, segment->bytes);
        for (size_t at = 0; at < count;) {
            struct stele_batch_header header;
            const size_t size = (size_t)stele_batch_size(bytes + at);
            assert_ok(stele_batch_check(bytes + at, size, &header));
            assert_true(header.base_offset >= next_offset);
            next_offset = stele_batch_last_offset(&header) + 1;
            take_batch(mem, bytes + at, size, &view);
            at += size;
        }
    }
    return view;
}
