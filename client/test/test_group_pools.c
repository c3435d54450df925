/* What worker pools use: record lists, stored offsets and the cached lag. */
#include "client/test/peer_group.h"

#include <stdio.h>

enum { BATCHES = 6, RECORDS = BATCHES * 5 };

static void append_mixed(struct peer_group *group)
{
    for (int i = 0; i < BATCHES; i++) {
        const struct stele_batch_options options = {.codec = i % 3 == 0 ? STELE_CODEC_NONE : STELE_CODEC_LZ4,
                                                    .codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                    .partition_leader_epoch = -1,
                                                    .producer_id = -1,
                                                    .producer_epoch = -1,
                                                    .base_sequence = -1};
        peer_append(&group->peer, 0, RECORDS / BATCHES, &options);
    }
}

/* `lists` ends with NULL. */
static void check_and_free(struct stele_record_list **lists)
{
    int offset = 0;
    for (; *lists != NULL; lists++) {
        for (size_t i = 0; i < (*lists)->count; i++, offset++) {
            char value[16];
            const struct stele_record_view *record = &(*lists)->records[i];
            assert_int_equal(record->offset, offset);
            assert_int_equal(record->value_bytes, snprintf(value, sizeof(value), "r%d", offset));
            assert_memory_equal(record->value, value, record->value_bytes);
        }
        assert_string_equal((*lists)->topic, "t");
        assert_int_equal((*lists)->next_offset, offset);
        stele_record_list_free(*lists);
    }
    assert_int_equal(offset, RECORDS);
}

static void test_lists_outlive_their_consumer(void **state)
{
    struct peer_group *group = *state;
    struct stele_record_list *lists[4] = {NULL};
    group_join(group, NULL, 0x1);
    append_mixed(group);
    assert_int_equal(stele_group_consumer_next_batch(group->consumer, 1000, 7, &lists[0]).code, 0);
    assert_int_equal(lists[0]->count, 7);
    assert_int_equal(stele_group_consumer_next_batch(group->consumer, 0, 1, &lists[1]).code, 0);
    assert_int_equal(stele_group_consumer_next_batch(group->consumer, 0, SIZE_MAX, &lists[2]).code, 0);
    assert_int_equal(stele_group_consumer_next_batch(group->consumer, 0, 9, &lists[3]).code, STELE_REQUEST_TIMED_OUT);
    assert_int_equal(stele_group_consumer_next_batch(group->consumer, 0, 0, &lists[3]).code, STELE_INVALID_ARGUMENT);
    stele_group_consumer_free(group->consumer);
    group->consumer = NULL;
    assert_true(group->client->env->mem->tag_blocks[STELE_MEM_CODEC] > 0);
    check_and_free(lists);
}

static void test_lists_lose_nothing_to_corruption_or_memory_failures(void **state)
{
    struct peer_group *group = *state;
    int failures = 0;
    group_open(group, NULL);
    append_mixed(group);
    for (int nth = 1; nth < 50; nth++) {
        struct stele_record_list *lists[RECORDS + 1] = {NULL}, **at = lists;
        struct stele_consumer *consumer = stele_consumer_new(group->client, "t", NULL, NULL);
        assert_int_equal(stele_consumer_assign(consumer, 0, 0).code, 0);
        group->peer.damaged_fetches = 1;
        group_poll(group, 100);
        stele_test_mem_fail(&group->peer.env.mem, nth, false);
        while (stele_consumer_position(consumer, 0) < RECORDS) {
            const int code = stele_consumer_next_batch(consumer, 5000, 7, at).code;
            assert_true(code == 0 || code == STELE_NO_MEMORY);
            at += code == 0;
            failures += code != 0;
        }
        stele_test_mem_fail(&group->peer.env.mem, 0, false);
        stele_consumer_free(consumer);
        check_and_free(lists);
    }
    assert_true(failures >= 5);
}

static void test_partitions_take_turns_after_each_list(void **state)
{
    struct peer_group *group = *state;
    struct stele_record_list *lists[2][RECORDS / 3 + 1] = {{NULL}};
    int32_t last = -1;
    group_join(group, NULL, 0x3);
    append_mixed(group);
    peer_append(&group->peer, 1, RECORDS,
                &(struct stele_batch_options){
                    .partition_leader_epoch = -1, .producer_id = -1, .producer_epoch = -1, .base_sequence = -1});
    group_poll(group, 1000);
    for (int i = 0; i < 2 * RECORDS / 3; i++) {
        struct stele_record_list *list = NULL;
        assert_int_equal(stele_group_consumer_next_batch(group->consumer, 1000, 3, &list).code, 0);
        assert_int_not_equal(list->partition, last);
        last = list->partition;
        lists[last][i / 2] = list;
    }
    check_and_free(lists[0]);
    check_and_free(lists[1]);
}

static int store(struct peer_group *group, int32_t partition, int64_t offset)
{
    return stele_group_consumer_store_offsets(group->consumer,
                                              &(struct stele_topic_offset){"t", partition, offset, "note"}, 1)
        .code;
}

static void store_when_revoked(struct peer_group *group, const struct stele_rebalance *event)
{
    if (event->kind == STELE_REBALANCE_REVOKED)
        assert_int_equal(store(group, 0, 4), 0);
}

static void test_only_stored_offsets_are_committed(void **state)
{
    struct peer_group *group = *state;
    group_join(group, GROUP_SETTINGS({"enable.auto.offset.store", "false"}), 0x3);
    group_append(group, 0, 5);
    for (int i = 0; i < 5; i++)
        group_expect_record(group, 0, i);
    group_idle(group, 11000);
    group_expect(group, "");
    assert_int_equal(store(group, 0, 1), 0);
    assert_int_equal(store(group, 0, 6), STELE_OFFSET_OUT_OF_RANGE);
    group_idle(group, 11000);
    group_expect(group, "commit 0@1; ");
    assert_string_equal(group->metadata[0], "note");

    const struct stele_topic_offset two[] = {{"t", 2, 0, NULL}, {"t", 0, 2, NULL}};
    group_expect_error(stele_group_consumer_store_offsets(group->consumer, two, 2), STELE_NOT_FOUND, "t-2");
    assert_int_equal(stele_group_consumer_commit(group->consumer, NULL, 0).code, 0);
    assert_int_equal(store(group, 0, 3), 0);
    assert_int_equal(stele_group_consumer_seek(group->consumer, "t", 0, 5).code, 0);
    group_idle(group, 11000);
    group_expect(group, "commit 0@2; ");

    assert_int_equal(store(group, 0, 2), 0);
    assert_int_equal(
        stele_group_consumer_commit(group->consumer, &(struct stele_topic_offset){"t", 0, 3, NULL}, 1).code, 0);
    group_idle(group, 11000);
    group_expect(group, "commit 0@3; ");

    group->in_rebalance = store_when_revoked;
    group_assign(group, 0x2);
    group_idle(group, 6000);
    assert_int_equal(group->committed[0], 4);
    assert_int_equal(store(group, 0, 5), STELE_NOT_FOUND);
}

static void test_storing_needs_the_setting(void **state)
{
    struct peer_group *group = *state;
    group_join(group, NULL, 0x1);
    assert_int_equal(store(group, 0, 0), STELE_INVALID_ARGUMENT);
}

static void test_the_cached_lag(void **state)
{
    struct peer_group *group = *state;
    struct stele_consumer_stats all;
    struct stele_consumer_partition_stats one;
    const struct stele_topic_offset wanted[] = {{"t", 0, 0, NULL}, {"t", 1, 0, NULL}};
    group_open(group, NULL);
    group_append(group, 0, 9);
    assert_int_equal(stele_group_consumer_assign(group->consumer, wanted, 2).code, 0);
    assert_int_equal(stele_group_consumer_statistics(group->consumer, &all, sizeof(all)).code, 0);
    assert_true(all.lag_records == STELE_STAT_UNKNOWN && all.unknown_partitions == 2);
    group_expect_record(group, 0, 0);
    assert_int_equal(stele_group_consumer_statistics(group->consumer, &all, sizeof(all)).code, 0);
    assert_true(all.lag_records == 8 && all.fetches == 1 && all.buffered_bytes > all.fetched_bytes);

    assert_int_equal(stele_group_consumer_pause(group->consumer, "t", 0).code, 0);
    group_idle(group, 4000);
    assert_int_equal(stele_group_consumer_partition_statistics(group->consumer, "t", 0, &one, sizeof(one)).code, 0);
    assert_true(one.position == 1 && one.end_offset == 9 && one.lag_records == 8 && one.age_ms > 3000);
    assert_int_equal(stele_group_consumer_partition_statistics(group->consumer, "t", 1, &one, sizeof(int64_t)).code, 0);
    assert_true(one.position == 0 && one.end_offset == 9); /* nothing is written beyond the size */
    assert_int_equal(stele_group_consumer_partition_statistics(group->consumer, "t", 2, &one, sizeof(one)).code,
                     STELE_NOT_FOUND);
    assert_int_equal(stele_group_consumer_statistics(group->consumer, &all, sizeof(all)).code, 0);
    assert_int_equal(all.buffered_bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(test_lists_outlive_their_consumer),
        GROUP_TEST(test_lists_lose_nothing_to_corruption_or_memory_failures),
        GROUP_TEST(test_partitions_take_turns_after_each_list),
        GROUP_TEST(test_only_stored_offsets_are_committed),
        GROUP_TEST(test_storing_needs_the_setting),
        GROUP_TEST(test_the_cached_lag),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
