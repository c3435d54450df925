/* Reading a compacted log: gaps inside and between batches, empty batches and tombstones. */
#include "client/test/peer_group.h"

#include <string.h>

enum { END = 60 };

/* Adds a batch for offsets `base` to `last` that still has the records in `deltas`. Their key is "k", and a record
 * whose delta is odd is a tombstone. */
static void add_batch(struct peer *peer, int64_t base, int64_t last, const uint8_t *deltas, int count)
{
    struct peer_log *log = &peer->logs[0];
    size_t bytes = STELE_BATCH_HEADER_BYTES;
    uint8_t *batch = stele_mem_alloc(&peer->own.mem, STELE_MEM_TOOL, 256);
    assert_non_null(batch);
    for (int i = 0; i < count; i++) {
        /* Zigzag varints: length, attributes, time, offset, key, value (null or empty), headers. */
        const uint8_t record[] = {7 * 2, 0, 0, (uint8_t)(deltas[i] * 2), 2, 'k', deltas[i] % 2, 0};
        memcpy(batch + bytes, record, sizeof(record));
        bytes += sizeof(record);
    }
    struct stele_batch_header header = {.base_offset = base,
                                        .length = (int32_t)bytes - STELE_BATCH_PREFIX_BYTES,
                                        .magic = STELE_BATCH_MAGIC,
                                        .last_offset_delta = (int32_t)(last - base),
                                        .base_timestamp = count > 0 ? 1000 : -1,
                                        .producer_id = -1,
                                        .producer_epoch = -1,
                                        .base_sequence = -1,
                                        .record_count = count};
    stele_batch_header_write(&header, batch);
    stele_batch_restamp_time(batch, bytes, count > 0 ? STELE_BATCH_DELETE_HORIZON : 0, 1000);
    log->batches[log->batch_count++] = (struct peer_batch){batch, bytes, base, last};
    log->end_offset = last + 1;
}

static const int64_t survivors[] = {6, 7, 32, 39};

static void make_log(struct peer *peer)
{
    add_batch(peer, 4, 9, (const uint8_t[]){2, 3}, 2);
    add_batch(peer, 15, 19, NULL, 0);
    add_batch(peer, 20, 20, NULL, 0);
    add_batch(peer, 30, 39, (const uint8_t[]){2, 9}, 2);
    add_batch(peer, 50, END - 1, NULL, 0);
}

static void read_from(struct stele_consumer *consumer, int64_t start)
{
    struct stele_record_view record;
    assert_int_equal(stele_consumer_assign(consumer, 0, start).code, 0);
    for (size_t i = 0; i < STELE_ARRAY_LEN(survivors); i++) {
        if (survivors[i] < start)
            continue;
        assert_int_equal(stele_consumer_next(consumer, 5000, &record).code, 0);
        assert_int_equal(record.offset, survivors[i]);
        assert_int_equal(record.value == NULL, record.offset % 2);
        assert_int_equal(record.value_bytes, 0);
        assert_memory_equal(record.key, "k", 1);
    }
    assert_int_equal(stele_consumer_next(consumer, 2000, &record).code, STELE_REQUEST_TIMED_OUT);
    assert_int_equal(stele_consumer_position(consumer, 0), END);
}

static void test_every_start_offset(void **state)
{
    static const char *const fetch_bytes[] = {"1", "100", "1048576"};
    struct peer_group *group = *state;
    make_log(&group->peer);
    group->client = peer_client(&group->peer, NULL);
    for (size_t i = 0; i < STELE_ARRAY_LEN(fetch_bytes); i++) {
        struct stele_consumer *consumer = stele_consumer_new(
            group->client, "t",
            GROUP_SETTINGS({"max.partition.fetch.bytes", fetch_bytes[i]}, {"auto.offset.reset", "none"}), NULL);
        assert_non_null(consumer);
        for (int64_t start = 0; start <= END; start++)
            read_from(consumer, start);
        stele_consumer_free(consumer);
    }
}

static void test_a_group_commits_the_end_behind_a_gap(void **state)
{
    struct peer_group *group = *state;
    group_join(group, NULL, 0);
    make_log(&group->peer);
    group->committed[0] = 25;
    group_assign(group, 0x1);
    group_expect_record(group, 0, 32);
    group_expect_record(group, 0, 39);
    group_idle(group, 6000);
    assert_int_equal(group->committed[0], END);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(test_every_start_offset),
        GROUP_TEST(test_a_group_commits_the_end_behind_a_gap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
