/* The reader of node/tier/ on chains that the test writes itself: deep catalogues, small blocks, gaps, batches without
 * records, and timestamps out of order. A list of all records is the model. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"
#include "node/tier/tier_time.h"

#include <stdlib.h>
#include <string.h>

enum { PIECES = 60, OFFSETS_MAX = 4000, TXN_OFFSETS = 50, PIECE_BYTES_MAX = 8192, PARTITIONS_MAX = 400 };

static struct sim_bucket bucket;
static struct stele_prng prng;
static struct stele_test_mem mem;
static struct stele_tier_chain chain;
static struct stele_piece_footer *head;
static int64_t timestamps[OFFSETS_MAX]; /* -1: no record */
static int64_t changes, last_pos;

static void changed(struct stele_shard *shard, const struct stele_piece_owner *owner,
                    const struct stele_bucket_call *call)
{
    (void)shard;
    (void)owner;
    last_pos = call != NULL ? call->get.pos : last_pos;
    changes++;
}

static struct stele_shard *shard(void)
{
    return &cluster.nodes[0].node->context.shards[STELE_SHARD_DATA];
}

static struct stele_tier_cache *cache(void)
{
    return stele_tier_cache_of(shard(), changed);
}

static void await_change(void)
{
    for (const int64_t before = changes, until_us = cluster.world.now_us + 10 * SECOND_US; changes == before;) {
        assert_true(cluster.world.now_us < until_us);
        cluster_nodes_run(&cluster, 500);
    }
}

static int set_up(void **state)
{
    (void)state;
    begin_nodes(1, NULL, NULL);
    sim_bucket_init(&bucket, &cluster.world);
    cluster.nodes[0].bucket = &bucket;
    cluster_nodes_start(&cluster);
    stele_test_mem_init(&mem);
    stele_prng_init(&prng, 1, 1);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    stele_mem_free(&mem.mem, head);
    head = NULL;
    stele_test_mem_check_empty(&mem);
    cluster_nodes_stop(&cluster);
    sim_bucket_deinit(&bucket);
    end();
    return 0;
}

/* Writing. */

static size_t write_batch(uint8_t *out, int64_t offset, int count)
{
    const struct stele_batch_options options = {.codec = stele_prng_chance(&prng, 1, 3) ? STELE_CODEC_LZ4 : 0,
                                                .codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .base_offset = offset,
                                                .partition_leader_epoch = 4,
                                                .producer_id = -1};
    struct stele_batch_builder *builder = stele_batch_builder_new(&mem.mem, &options);
    struct stele_buf *batch = NULL;
    for (int i = 0; i < count; i++) {
        timestamps[offset + i] = offset + stele_prng_range(&prng, 0, stele_prng_chance(&prng, 1, 100) ? 9000 : 60);
        assert_ok(stele_batch_builder_add(builder, &(struct stele_record_in){.timestamp = timestamps[offset + i]}));
    }
    assert_ok(stele_batch_builder_finish(builder, &batch));
    const size_t bytes = batch->count;
    memcpy(out, batch->bytes, bytes);
    stele_buf_unref(batch);
    stele_batch_builder_free(builder);
    return bytes;
}

static size_t write_empty_batch(uint8_t *out, int64_t offset)
{
    stele_batch_header_write(
        &(struct stele_batch_header){
            .base_offset = offset, .length = STELE_BATCH_LENGTH_MIN, .magic = STELE_BATCH_MAGIC, .producer_id = -1},
        out);
    stele_batch_restamp_time(out, STELE_BATCH_HEADER_BYTES, 0, offset);
    return STELE_BATCH_HEADER_BYTES;
}

/* Transaction n is aborted, and covers the offsets from 50 n to 50 n + 20. */
static void upload(const uint8_t *data, size_t bytes, int64_t end_offset)
{
    struct stele_aborted_txn aborted[OFFSETS_MAX / TXN_OFFSETS];
    for (int64_t i = 0; i < OFFSETS_MAX / TXN_OFFSETS; i++)
        aborted[i] = (struct stele_aborted_txn){i, i * TXN_OFFSETS, i * TXN_OFFSETS + 20, 0};
    const struct stele_piece_plan plan = {
        .owner = chain.owner, .base_offset = chain.end_offset, .block_bytes = 200, .fanout = 3};
    const struct stele_piece_ending ending = {
        .end_offset = end_offset, .previous = head, .aborted = aborted, .aborted_count = STELE_ARRAY_LEN(aborted)};
    struct stele_piece_writer *writer = stele_piece_writer_new(&mem.mem, STELE_MEM_LOG, &plan);
    struct stele_buf *footer = NULL;
    assert_ok(stele_piece_writer_add(writer, data, bytes));
    assert_ok(stele_piece_writer_finish(writer, &ending, &footer, &chain.head));
    const struct stele_bucket_part parts[] = {{.bytes = data, .count = bytes},
                                              {.bytes = footer->bytes, .count = footer->count}};
    struct stele_bucket_call call = {.op = STELE_BUCKET_PUT, .put = {.parts = parts, .part_count = 2}};
    stele_piece_key(&chain.owner, &chain.head, call.key);
    sim_bucket_execute(&bucket, &call);
    stele_mem_free(&mem.mem, head);
    assert_ok(stele_piece_footer_read(&mem.mem, STELE_MEM_LOG, &chain.owner, &chain.head, footer->bytes, footer->count,
                                      &head));
    chain.end_offset = end_offset;
    stele_buf_unref(footer);
    stele_piece_writer_free(writer);
}

static void write_chain(int32_t partition, int pieces)
{
    static uint8_t data[PIECE_BYTES_MAX];
    stele_mem_free(&mem.mem, head);
    head = NULL;
    chain = (struct stele_tier_chain){.owner.partition = partition};
    memset(timestamps, 0xff, sizeof(timestamps));
    for (int i = 0; i < pieces; i++) {
        size_t bytes = 0;
        int64_t offset = chain.end_offset;
        for (int64_t left = i == 0 ? 5 : stele_prng_range(&prng, 0, 10); left > 0; left--) {
            const int count = (int)stele_prng_range(&prng, i == 0, 4);
            bytes += count > 0 ? write_batch(data + bytes, offset, count) : write_empty_batch(data + bytes, offset);
            offset += count + stele_prng_range(&prng, count == 0, 1);
        }
        upload(data, bytes, offset + 1);
    }
}

/* As retention does. */
static void delete_below(int64_t start_offset)
{
    chain.start_offset = start_offset;
    while (bucket.count > 1) {
        struct stele_piece_owner owner;
        struct stele_piece_ref next;
        assert_true(stele_piece_key_parse(bucket.objects[1].key, &owner, &next));
        if (next.base_offset > start_offset)
            break;
        sim_bucket_remove(&bucket, bucket.objects[0].key);
    }
}

/* Reads. */

static int64_t next_record(int64_t offset)
{
    while (offset < chain.end_offset && timestamps[offset] < 0)
        offset++;
    return offset < chain.end_offset ? offset : -1;
}

static void check_aborted(const struct stele_tier_records *records, int64_t offset)
{
    bool is_listed = false;
    for (size_t i = 0; i < records->aborted_count; i++)
        is_listed = is_listed || records->aborted[i].producer_id == offset / TXN_OFFSETS;
    assert_true(is_listed || offset % TXN_OFFSETS > 20);
}

/* Returns the offset after the records. */
static int64_t check_records(const struct stele_tier_read *read, struct stele_tier_records *records)
{
    int64_t offset = read->offset;
    assert_true(records->bytes <= read->max_bytes || records->bytes == (size_t)records->first_bytes);
    for (size_t pos = records->pos; pos < records->pos + records->bytes;) {
        const size_t bytes = (size_t)stele_batch_size(records->buf->bytes + pos);
        struct stele_batch_header header;
        assert_ok(stele_batch_check(records->buf->bytes + pos, bytes, &header));
        assert_true(header.record_count > 0);
        assert_in_range(next_record(offset), header.base_offset, stele_batch_last_offset(&header));
        offset = stele_batch_last_offset(&header) + 1;
        check_aborted(records, offset - 1);
        pos += bytes;
    }
    stele_buf_unref(records->buf);
    stele_mem_free(&mem.mem, records->aborted);
    return offset;
}

/* Returns the offset after the records, or -1 at the end. */
static int64_t read_at(int64_t offset)
{
    const struct stele_tier_read read = {
        .offset = offset, .max_bytes = (size_t)stele_prng_range(&prng, 0, 600), .wants_aborted = true};
    struct stele_tier_records records;
    enum stele_tier_outcome outcome;
    while ((outcome = stele_tier_read(cache(), &mem.mem, &chain, &read, &records)) == STELE_TIER_WAITING)
        await_change();
    assert_int_equal(outcome, next_record(offset) < 0 ? STELE_TIER_NONE : STELE_TIER_READY);
    return outcome == STELE_TIER_READY ? check_records(&read, &records) : -1;
}

/* KAFKA-15388 and KAFKA-16780. */
static void test_reads_pass_gaps_and_list_aborts(void **state)
{
    (void)state;
    write_chain(0, PIECES);
    for (int round = 0; round < 4; round++) {
        cluster_nodes_run(&cluster, SECOND_US); /* what is being read ahead arrives */
        delete_below(chain.end_offset * round / 5);
        for (int64_t offset = chain.start_offset; offset >= 0;)
            offset = read_at(offset);
        cluster_nodes_run(&cluster, 25 * SECOND_US);
        assert_int_equal(stele_budget_used(shard()->env->mem, STELE_BUDGET_REMOTE), 0);
        for (int i = 0; i < 20; i++)
            (void)read_at(stele_prng_range(&prng, chain.start_offset, chain.end_offset - 1));
    }
    assert_int_equal(shard()->env->metrics->tier_read_errors, 0);
}

/* The cache has the footer of a piece without blocks. A foreign head then gives that piece's key a size. */
static void test_a_catalogue_that_contradicts_a_cached_footer_fails_the_read(void **state)
{
    (void)state;
    static const uint8_t nothing[1];
    const struct stele_tier_read read = {.offset = 0};
    struct stele_tier_records records;
    enum stele_tier_outcome outcome;
    write_chain(0, 0);
    upload(nothing, 0, 10);
    assert_int_equal(read_at(0), -1);
    head->entries[0].ref.data_bytes = head->entries[0].end_position = 100;
    upload(nothing, 0, 20);
    while ((outcome = stele_tier_read(cache(), &mem.mem, &chain, &read, &records)) == STELE_TIER_WAITING)
        await_change();
    assert_int_equal(outcome, STELE_TIER_FAILED);
    assert_int_equal(last_pos, 100); /* of the footer that the head describes, and not of a block */
}

/* Lookups by time. */

static int64_t look_up(int64_t timestamp, const struct stele_time_offset *local)
{
    struct stele_tier_time lookup;
    stele_tier_time_begin(&lookup, timestamp, chain.end_offset, local);
    for (enum stele_tier_outcome outcome;
         (outcome = stele_tier_time_step(cache(), &chain, &lookup)) != STELE_TIER_NONE;) {
        assert_int_not_equal(outcome, STELE_TIER_FAILED);
        if (outcome == STELE_TIER_READY)
            stele_tier_time_work(&mem.mem, &lookup);
        else
            await_change();
    }
    if (lookup.found.offset != local->offset)
        assert_true(lookup.found.timestamp == timestamps[lookup.found.offset] && lookup.found.leader_epoch == 4);
    return lookup.found.offset;
}

static int64_t first_at(int64_t timestamp, int64_t otherwise)
{
    for (int64_t offset = chain.start_offset; offset < chain.end_offset; offset++) {
        if (timestamps[offset] >= timestamp)
            return offset;
    }
    return otherwise;
}

static void test_lookups_agree_with_a_scan(void **state)
{
    (void)state;
    const struct stele_time_offset none = {-1, -1, -1};
    write_chain(0, PIECES);
    for (int64_t start = 0; start < chain.end_offset; start += stele_prng_range(&prng, 1, 30)) {
        int64_t largest = 0;
        delete_below(start);
        for (int64_t offset = start; offset < chain.end_offset; offset++)
            largest = stele_max_i64(largest, timestamps[offset]);
        const int64_t timestamp = stele_prng_range(&prng, 0, stele_prng_chance(&prng, 1, 2) ? start + 200 : 11000);
        const struct stele_time_offset local = {OFFSETS_MAX, largest + stele_prng_range(&prng, -1, 1), 5};
        assert_int_equal(look_up(timestamp, &none), first_at(timestamp, -1));
        assert_int_equal(look_up(STELE_TIME_MAX_TIMESTAMP, &none), first_at(largest, -1));
        assert_int_equal(look_up(STELE_TIME_MAX_TIMESTAMP, &local),
                         local.timestamp > largest ? OFFSETS_MAX : first_at(largest, OFFSETS_MAX));
    }
}

static void read_all(const struct stele_tier_chain *chains, int64_t budget)
{
    bool has_read[PARTITIONS_MAX] = {false};
    int read_count = 0;
    stele_budget_set(shard()->env->mem, STELE_BUDGET_REMOTE, budget, 0);
    for (const int64_t until_us = cluster.world.now_us + 5 * SECOND_US; read_count < PARTITIONS_MAX;) {
        for (int i = 0; i < PARTITIONS_MAX; i++) {
            const struct stele_tier_read read = {.max_bytes = PIECE_BYTES_MAX};
            struct stele_tier_records records;
            if (stele_tier_read(cache(), &mem.mem, &chains[i], &read, &records) != STELE_TIER_READY)
                continue;
            stele_buf_unref(records.buf);
            read_count += !has_read[i];
            has_read[i] = true;
        }
        assert_in_range(stele_budget_used(shard()->env->mem, STELE_BUDGET_REMOTE), 0, budget * 2);
        assert_true(cluster.world.now_us < until_us);
        cluster_nodes_run(&cluster, 10000);
    }
}

/* The footers alone take many times the budget, and all readers ask again and again. */
static void test_more_readers_than_the_budget_holds_all_advance(void **state)
{
    (void)state;
    static struct stele_tier_chain chains[PARTITIONS_MAX];
    for (int32_t i = 0; i < PARTITIONS_MAX; i++) {
        write_chain(i, 12);
        chains[i] = chain;
    }
    for (int64_t budget = 200000; budget >= 100000; budget -= 20000) {
        read_all(chains, budget);
        cluster_nodes_run(&cluster, 25 * SECOND_US); /* the cache forgets */
    }
}

/* Asks once, for one batch. */
static bool try_read(int64_t offset)
{
    const struct stele_tier_read read = {.offset = next_record(offset), .wants_aborted = true};
    struct stele_tier_records records;
    if (stele_tier_read(cache(), &mem.mem, &chain, &read, &records) != STELE_TIER_READY)
        return false;
    (void)check_records(&read, &records);
    return true;
}

static void use_one_slot(void)
{
    stele_budget_set(shard()->env->mem, STELE_BUDGET_REMOTE, 100, 0);
}

static void await_change_within(int64_t began_us, int64_t most_us)
{
    await_change();
    assert_in_range(cluster.world.now_us - began_us, 0, most_us);
}

/* One of them gets the slot, and the others are in the queue. */
static void test_readers_that_have_left_lose_their_places(void **state)
{
    (void)state;
    write_chain(0, PIECES);
    use_one_slot();
    for (int64_t offset = 1; offset < 200; offset += 10)
        assert_false(try_read(offset));
    for (const int64_t began_us = cluster.world.now_us; !try_read(300);)
        await_change_within(began_us, 9 * SECOND_US / 2);
}

/* As a recall and a lookup of the largest timestamp do. */
static void test_a_reader_may_need_the_head_before_each_request(void **state)
{
    (void)state;
    const struct stele_tier_want want = {.purpose = STELE_TIER_FOR_HEAD};
    struct stele_tier_place place;
    write_chain(0, PIECES);
    use_one_slot();
    for (const int64_t began_us = cluster.world.now_us;
         stele_tier_cache_get(cache(), &chain, &want, &place) != STELE_TIER_READY || !try_read(0);)
        await_change_within(began_us, SECOND_US / 2);
}

static void test_one_slot_passes_many_chunks_without_records(void **state)
{
    (void)state;
    static uint8_t data[PIECE_BYTES_MAX];
    write_chain(0, 0);
    for (int i = 0; i < 10; i++)
        upload(data, write_empty_batch(data, chain.end_offset), chain.end_offset + 1);
    upload(data, write_batch(data, chain.end_offset, 1), chain.end_offset + 1);
    use_one_slot();
    const struct stele_tier_read read = {.offset = 0, .wants_aborted = true};
    struct stele_tier_records records;
    for (const int64_t began_us = cluster.world.now_us;
         stele_tier_read(cache(), &mem.mem, &chain, &read, &records) != STELE_TIER_READY;)
        await_change_within(began_us, SECOND_US / 2);
    assert_int_equal(check_records(&read, &records), chain.end_offset);
}

/* A truncation or an unclean election replaces the chain while the slot waits for its reader. */
static void test_a_slot_serves_nothing_of_a_replaced_chain(void **state)
{
    (void)state;
    static uint8_t data[PIECE_BYTES_MAX];
    write_chain(0, 0);
    upload(data, write_batch(data, 0, 1), 1);
    assert_false(try_read(0));
    cluster_nodes_run(&cluster, SECOND_US / 10);
    write_chain(0, 0);
    upload(data, write_batch(data, 0, 3), 3);
    assert_int_equal(read_at(0), 3);
}

/* Each reader takes one batch of a chunk and leaves. The budget holds no two chunks. */
static void test_an_idle_chunk_makes_room_soon(void **state)
{
    (void)state;
    use_one_slot();
    for (int32_t i = 0; i < 5; i++) {
        const int64_t began_us = cluster.world.now_us;
        write_chain(i, 1);
        while (!try_read(0))
            await_change();
        assert_in_range(cluster.world.now_us - began_us, 0, SECOND_US / 5);
    }
    cluster_nodes_run(&cluster, SECOND_US / 10); /* other shards could wait for that memory */
    assert_int_equal(stele_budget_used(shard()->env->mem, STELE_BUDGET_REMOTE), 0);
}

static void test_a_budget_below_one_footer_stops_no_read(void **state)
{
    (void)state;
    write_chain(0, PIECES);
    use_one_slot();
    for (int64_t offset = 0; offset >= 0;) {
        const int64_t began_us = cluster.world.now_us;
        while (next_record(offset) >= 0 && !try_read(offset)) {
            await_change();
            assert_in_range(cluster.world.now_us - began_us, 0, SECOND_US / 2);
        }
        offset = next_record(offset) >= 0 ? offset + 37 : -1;
    }
}

/* No reader gives its buffer back, as if its connection had stalled. */
static void test_stalled_readers_do_not_stop_others(void **state)
{
    (void)state;
    static struct stele_buf *held[PARTITIONS_MAX];
    struct stele_mem *node_mem = shard()->env->mem;
    stele_budget_set(node_mem, STELE_BUDGET_REMOTE, 30000, 0);
    for (int32_t i = 0; i < PARTITIONS_MAX; i++) {
        const struct stele_tier_read read = {.max_bytes = PIECE_BYTES_MAX};
        struct stele_tier_records records;
        write_chain(i, 1);
        while (stele_tier_read(cache(), node_mem, &chain, &read, &records) != STELE_TIER_READY)
            await_change();
        held[i] = records.buf;
    }
    for (int i = 0; i < PARTITIONS_MAX; i++)
        stele_buf_unref(held[i]);
}

/* The chunks are of one size, and more than the cache keeps once they are read. */
static void test_no_load_overwrites_a_chunk_that_is_being_sent(void **state)
{
    (void)state;
    enum { CHUNKS = 12 };
    static const uint8_t value[1 << 20];
    const struct stele_tier_read read = {.offset = 0};
    struct stele_tier_records held[CHUNKS];
    struct stele_batch_header header;
    for (int32_t i = 0; i < CHUNKS; i++) {
        struct stele_batch_builder *builder =
            stele_batch_builder_new(&mem.mem, &(struct stele_batch_options){.producer_id = -1});
        struct stele_buf *batch = NULL;
        assert_ok(stele_batch_builder_add(
            builder, &(struct stele_record_in){.timestamp = i, .value = value, .value_bytes = sizeof(value)}));
        assert_ok(stele_batch_builder_finish(builder, &batch));
        write_chain(i, 0);
        upload(batch->bytes, batch->count, 1);
        stele_buf_unref(batch);
        stele_batch_builder_free(builder);
        while (stele_tier_read(cache(), &mem.mem, &chain, &read, &held[i]) != STELE_TIER_READY)
            await_change();
    }
    for (int i = 0; i < CHUNKS; i++) {
        assert_ok(stele_batch_check(held[i].buf->bytes, held[i].bytes, &header));
        assert_int_equal(header.max_timestamp, i);
        stele_buf_unref(held[i].buf);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_reads_pass_gaps_and_list_aborts),
        TEST(test_a_catalogue_that_contradicts_a_cached_footer_fails_the_read),
        TEST(test_lookups_agree_with_a_scan),
        TEST(test_more_readers_than_the_budget_holds_all_advance),
        TEST(test_readers_that_have_left_lose_their_places),
        TEST(test_a_reader_may_need_the_head_before_each_request),
        TEST(test_one_slot_passes_many_chunks_without_records),
        TEST(test_a_slot_serves_nothing_of_a_replaced_chain),
        TEST(test_an_idle_chunk_makes_room_soon),
        TEST(test_a_budget_below_one_footer_stops_no_read),
        TEST(test_stalled_readers_do_not_stop_others),
        TEST(test_no_load_overwrites_a_chunk_that_is_being_sent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
