/* What a share consumer does with the records of a response. The simulator runs it against real nodes. */
#include "client/share/share_internal.h"
#include "client/test/peer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LOCK_MS = 3000 };

static struct peer peer;
static struct stele_client *client;
static struct stele_share_consumer *consumer;
static struct share_session *session;
static char outcomes[256];

static void note_outcome(void *arg, const struct stele_share_outcome *outcome)
{
    const size_t used = strlen(outcomes);
    (void)arg;
    (void)snprintf(outcomes + used, sizeof(outcomes) - used, "%d:%d=%d ", (int)outcome->offset, outcome->type,
                   outcome->code);
}

static void assign(void)
{
    static const int32_t partition = 0;
    const struct stele_topic_partitions topic = {
        .topic_id = peer.topic_id, .topic = "t", .partitions = &partition, .partition_count = 1};
    struct partition_set *set = stele_partition_set__new(client->env->mem, &topic, 1, NULL);
    assert_int_equal(stele_share__assign(consumer, set), STELE_OK);
    stele_partition_set__clear(&set);
}

static int begin(void **state)
{
    const struct stele_setting settings[] = {{"group.id", "g"}, {NULL, NULL}};
    (void)state;
    outcomes[0] = 0;
    peer_init(&peer);
    client = peer_client(&peer, NULL);
    consumer = stele_share_consumer_new(client, settings, NULL);
    stele_share_consumer_on_outcome(consumer, note_outcome, NULL);
    assign();
    session = stele_share__session(consumer, &client->any);
    session->sent_ms = stele_client__now_ms(client);
    for (int i = 0; i < 3; i++) /* offsets 0 to 2, 3 to 5 and 6 to 8 */
        peer_append(&peer, 0, 3,
                    &(struct stele_batch_options){.producer_id = -1, .producer_epoch = -1, .base_sequence = -1});
    return 0;
}

static int end(void **state)
{
    (void)state;
    stele_share_consumer_free(consumer);
    stele_client_free(client);
    peer_deinit(&peer);
    return 0;
}

/* `batches` is a bit mask. */
static enum stele_err deliver(unsigned batches, int64_t first, int64_t last, int32_t count)
{
    struct stele_buf *frame = stele_buf_new(client->env->mem, STELE_MEM_CLIENT, 4096);
    for (int i = 0; i < peer.logs[0].batch_count; i++) {
        const struct peer_batch *batch = &peer.logs[0].batches[i];
        if ((batches >> i & 1) == 0)
            continue;
        memcpy(frame->bytes + frame->count, batch->bytes, batch->count);
        frame->count += batch->count;
    }
    const struct stele_acquired_records range = {.first_offset = first, .last_offset = last, .delivery_count = count};
    const struct stele_share_result result = {
        .acquired = &range, .acquired_count = 1, .records_bytes = (uint32_t)frame->count};
    const enum stele_err err = stele_share__deliver(session, consumer->topics, &result, frame, frame->bytes, LOCK_MS);
    stele_buf_unref(frame);
    return err;
}

static int64_t later(int64_t ms)
{
    return stele_client__now_ms(client) + ms;
}

/* -1: none. */
static int64_t take(int64_t after_ms)
{
    return stele_share__take(consumer, later(after_ms)) ? consumer->current.view.offset : -1;
}

static int acknowledge(int64_t offset, int type)
{
    return stele_share_consumer_acknowledge(consumer, "t", 0, offset, type).code;
}

/* Of the oldest delivery, as FIRST-LAST:TYPE. */
static void expect_sent(const char *expected)
{
    struct stele_arena arena;
    struct stele_share_partition sent;
    char text[256] = "";
    stele_arena_init(&arena, client->env->mem, STELE_MEM_CLIENT, 0);
    assert_int_equal(stele_share__send_acks(stele_share__delivery_after(consumer, NULL), &arena, &sent), STELE_OK);
    for (size_t i = 0; i < sent.ack_count; i++)
        (void)snprintf(text + strlen(text), sizeof(text) - strlen(text), "%d-%d:%d ", (int)sent.acks[i].first_offset,
                       (int)sent.acks[i].last_offset, sent.acks[i].types[0]);
    stele_arena_deinit(&arena);
    assert_string_equal(text, expected);
}

static void expect_outcomes(const char *expected)
{
    (void)stele_share__dispatch(&consumer->part);
    assert_string_equal(outcomes, expected);
}

static void confirm(void)
{
    stele_share__acks_done(stele_share__delivery_after(consumer, NULL), STELE_OK, "");
}

static void test_only_acquired_records_are_returned_and_gaps_are_reported(void **state)
{
    (void)state;
    assert_int_equal(deliver(0x5, 1, 7, 2), STELE_OK);
    assert_int_equal(acknowledge(1, STELE_ACK_ACCEPT), STELE_INVALID_RECORD_STATE); /* not returned yet */
    static const int64_t offsets[] = {1, 2, 6, 7};
    for (size_t i = 0; i < STELE_ARRAY_LEN(offsets); i++) {
        assert_int_equal(take(0), offsets[i]);
        assert_int_equal(consumer->current.delivery_count, 2);
        assert_int_equal(acknowledge(offsets[i], i < 3 ? STELE_ACK_ACCEPT : STELE_ACK_REJECT), 0);
    }
    assert_memory_equal(consumer->current.view.value, "r7", 2);
    assert_int_equal(take(0), -1);
    assert_int_equal(acknowledge(1, STELE_ACK_RELEASE), STELE_INVALID_RECORD_STATE);
    expect_sent("1-2:1 3-5:0 6-6:1 7-7:3 ");
    confirm();
    expect_outcomes("1:1=0 2:1=0 6:1=0 7:3=0 ");
    stele_share__tick_deliveries(consumer, later(0));
    assert_null(stele_share__delivery_after(consumer, NULL));
    assert_int_equal(deliver(0x1, 2, 1, 1), STELE_INVALID_RECORD);
    assert_int_equal(deliver(0x1, 0, INT64_MAX, 1), STELE_INVALID_RECORD);
}

static void test_a_later_delivery_replaces_the_earlier_one(void **state)
{
    (void)state;
    assert_int_equal(deliver(0x1, 0, 2, 1), STELE_OK);
    assert_int_equal(take(0), 0);
    assert_int_equal(take(0), 1);
    assert_int_equal(acknowledge(0, STELE_ACK_ACCEPT), 0);
    assert_int_equal(deliver(0x1, 0, 2, 2), STELE_OK);
    expect_outcomes("0:1=121 ");
    assert_int_equal(acknowledge(1, STELE_ACK_ACCEPT), STELE_INVALID_RECORD_STATE);
    assert_int_equal(take(0), 0);
    assert_int_equal(consumer->current.delivery_count, 2);
}

static void test_a_corrupt_batch_is_no_gap(void **state)
{
    (void)state;
    peer.logs[0].batches[1].bytes[STELE_BATCH_HEADER_BYTES + 2] ^= 1;
    assert_int_equal(deliver(0x7, 2, 8, 1), STELE_OK);
    assert_int_equal(take(0), 2);
    assert_int_equal(take(0), -1);
    assert_int_equal(consumer->notice.code, STELE_CORRUPT_MESSAGE);
    expect_sent("3-8:2 ");
}

static void test_a_waiting_record_is_renewed_or_skipped(void **state)
{
    (void)state;
    assert_int_equal(deliver(0x1, 0, 2, 1), STELE_OK);
    assert_int_equal(take(0), 0);
    assert_int_equal(acknowledge(0, STELE_ACK_ACCEPT), 0);
    session->sent_ms = later(LOCK_MS / 2);
    stele_share__tick_deliveries(consumer, session->sent_ms);
    expect_sent("0-0:1 ");
    confirm();
    expect_sent("1-2:4 ");
    confirm();
    expect_outcomes("0:1=0 ");
    assert_int_equal(take(LOCK_MS), 1);
    assert_int_equal(take(LOCK_MS / 2 + LOCK_MS), -1);
}

static void test_accepts_do_not_starve_renewals(void **state)
{
    (void)state;
    assert_int_equal(deliver(0x1, 0, 2, 1), STELE_OK);
    assert_int_equal(take(0), 0);
    assert_int_equal(take(0), 1);
    stele_share__tick_deliveries(consumer, later(LOCK_MS / 2));
    assert_int_equal(acknowledge(0, STELE_ACK_ACCEPT), 0);
    expect_sent("0-0:1 ");
    assert_int_equal(acknowledge(1, STELE_ACK_ACCEPT), 0);
    confirm();
    expect_sent("2-2:4 ");
    confirm();
    expect_sent("1-1:1 ");
}

static void test_an_expired_lock_does_not_fail_other_acknowledgements(void **state)
{
    (void)state;
    assert_int_equal(deliver(0x1, 0, 2, 1), STELE_OK);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(take(0), i);
        assert_int_equal(acknowledge(i, STELE_ACK_ACCEPT), 0);
    }
    stele_share__delivery_after(consumer, NULL)->slots[0].until_ms = later(0);
    expect_sent("1-2:1 ");
    confirm();
    expect_sent("0-0:1 ");
}

static void test_a_close_releases_only_the_records_that_were_returned(void **state)
{
    (void)state;
    assert_int_equal(deliver(0x1, 0, 2, 1), STELE_OK);
    assert_int_equal(take(0), 0);
    stele_share__release_held(consumer);
    expect_sent("0-0:2 ");
    confirm();
    expect_outcomes("");
}

static void test_the_end_of_a_session_fails_its_acknowledgements(void **state)
{
    (void)state;
    assert_int_equal(deliver(0x3, 0, 5, 1), STELE_OK);
    for (int i = 0; i < 3; i++)
        assert_int_equal(take(0), i);
    assert_int_equal(acknowledge(0, STELE_ACK_ACCEPT), 0);
    expect_sent("0-0:1 ");
    assert_int_equal(acknowledge(1, STELE_ACK_ACCEPT), 0);
    stele_share__end_session(session, STELE_NOT_LEADER_OR_FOLLOWER, "");
    stele_share__tick_deliveries(consumer, later(0));
    expect_outcomes("0:1=6 1:1=6 ");
    assert_memory_equal(consumer->current.view.value, "r2", 2); /* still borrowed */
    assert_int_equal(acknowledge(2, STELE_ACK_ACCEPT), STELE_INVALID_RECORD_STATE);
    assert_int_equal(take(0), -1);
    assert_int_equal(stele_share_consumer_commit(consumer, 0).code, STELE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(stele_share_consumer_commit(consumer, 0).code, 0);
}

/* The application holds offset 0 of "t" when offset 0 of a new "t" arrives. Returns the first record's topic. */
static const char *recreate_topic(void)
{
    assert_int_equal(deliver(0x1, 0, 0, 1), STELE_OK);
    assert_int_equal(take(0), 0);
    peer.topic_id.bytes[0] ^= 1;
    assign();
    assert_int_equal(deliver(0x1, 0, 0, 1), STELE_OK);
    return consumer->current.topic;
}

static void test_a_recreated_topic_waits_for_the_old_record(void **state)
{
    (void)state;
    (void)recreate_topic();
    assert_int_equal(take(0), -1);
    assert_int_equal(acknowledge(0, STELE_ACK_ACCEPT), 0);
    assert_int_equal(take(0), 0);
    assert_int_equal(acknowledge(0, STELE_ACK_RELEASE), 0);
    expect_sent("0-0:1 ");
    confirm();
    stele_share__tick_deliveries(consumer, later(0));
    expect_sent("0-0:2 ");
}

static void test_a_recreated_topic_waits_for_a_lost_record(void **state)
{
    (void)state;
    (void)recreate_topic();
    stele_share__lose(stele_share__delivery_after(consumer, NULL), STELE_CLOSED, "");
    stele_share__tick_deliveries(consumer, later(0));
    assert_int_equal(acknowledge(0, STELE_ACK_RENEW), STELE_INVALID_RECORD_STATE);
    assert_int_equal(take(0), -1);
    assert_int_equal(acknowledge(0, STELE_ACK_ACCEPT), STELE_INVALID_RECORD_STATE);
    assert_int_equal(take(0), 0);
    assert_int_equal(acknowledge(0, STELE_ACK_RELEASE), 0);
}

static void test_a_late_acknowledgement_spares_a_recreated_topic(void **state)
{
    (void)state;
    const char *old_topic = recreate_topic();
    stele_share__tick_deliveries(consumer, later(2 * LOCK_MS));
    assert_int_equal(deliver(0x1, 0, 0, 2), STELE_OK);
    assert_int_equal(take(0), 0);
    assert_int_equal(stele_share_consumer_acknowledge(consumer, old_topic, 0, 0, STELE_ACK_ACCEPT).code,
                     STELE_INVALID_RECORD_STATE);
    assert_int_equal(acknowledge(0, STELE_ACK_RELEASE), 0);
    expect_sent("0-0:2 ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_only_acquired_records_are_returned_and_gaps_are_reported, begin, end),
        cmocka_unit_test_setup_teardown(test_a_later_delivery_replaces_the_earlier_one, begin, end),
        cmocka_unit_test_setup_teardown(test_a_corrupt_batch_is_no_gap, begin, end),
        cmocka_unit_test_setup_teardown(test_a_waiting_record_is_renewed_or_skipped, begin, end),
        cmocka_unit_test_setup_teardown(test_accepts_do_not_starve_renewals, begin, end),
        cmocka_unit_test_setup_teardown(test_an_expired_lock_does_not_fail_other_acknowledgements, begin, end),
        cmocka_unit_test_setup_teardown(test_a_close_releases_only_the_records_that_were_returned, begin, end),
        cmocka_unit_test_setup_teardown(test_the_end_of_a_session_fails_its_acknowledgements, begin, end),
        cmocka_unit_test_setup_teardown(test_a_recreated_topic_waits_for_the_old_record, begin, end),
        cmocka_unit_test_setup_teardown(test_a_recreated_topic_waits_for_a_lost_record, begin, end),
        cmocka_unit_test_setup_teardown(test_a_late_acknowledgement_spares_a_recreated_topic, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
