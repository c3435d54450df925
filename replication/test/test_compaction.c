/* The rules of replication/compaction.h in the leader and follower machines. */
#include "base/test/support.h"
#include "replication/fetch_session.h"
#include "replication/follower.h"
#include "replication/leader.h"

#include <stdlib.h>

enum { A = 1, B = 2, C = 3, D = 4, EPOCH = 5, LEADER_END = 200 };

/* Followers. */

struct following {
    struct stele_follower follower;
    struct stele_log_view log;
    struct stele_partition_state state;
    struct stele_follower_question question;
};

static struct stele_follower_update step(struct following *it, struct stele_follower_event event)
{
    struct stele_follower_update update;
    event.log = it->log;
    stele_follower_step(&it->follower, &event, &update);
    return update;
}

static void follow(struct following *it)
{
    (void)step(it, (struct stele_follower_event){.kind = STELE_FOLLOWER_FOLLOW, .state = &it->state});
}

/* C follows A with the committed records [0, end) of epoch 3. */
static struct following follower_with(int64_t end, int64_t gaps_below, int64_t horizon)
{
    const struct stele_follower_settings settings = {.fetch_backoff_ms = 100};
    struct following it = {.log = {.end_offset = end,
                                   .high_watermark = end,
                                   .last_epoch = end > 0 ? 3 : -1,
                                   .marks = {gaps_below, horizon},
                                   .cleaned_offset = horizon},
                           .state = {.leader_id = A, .leader_epoch = EPOCH}};
    stele_follower_init(&it.follower, C, &settings);
    follow(&it);
    return it;
}

static struct stele_follower_event response(struct following *it, int64_t gaps_below, int64_t horizon)
{
    assert_true(stele_follower_fetch(&it->follower, 1000, &it->log, &it->question));
    struct stele_follower_event event = {.kind = STELE_FOLLOWER_ANSWER,
                                         .ticket = it->question.ticket,
                                         .answer = {.diverging = {-1, -1},
                                                    .high_watermark = LEADER_END,
                                                    .log_end_offset = LEADER_END,
                                                    .marks = {gaps_below, horizon}},
                                         .own_end = {-1, -1},
                                         .records = stele_fetched_records_begin(&it->question.ticket)};
    event.records.gaps_below = gaps_below;
    return event;
}

/* The leader sends one batch at `base`. */
static struct stele_follower_update receive(struct following *it, int64_t base, int64_t gaps_below, int64_t horizon)
{
    struct stele_follower_event event = response(it, gaps_below, horizon);
    const struct stele_fetched_batch batch = {.base_offset = base, .end_offset = base + 1, .epoch = 3};
    (void)stele_follower_takes(&event.ticket, &it->log, &batch, &event.records);
    return step(it, event);
}

static struct stele_follower_update diverge(struct following *it, int64_t offset, int64_t gaps_below)
{
    struct stele_follower_event event = response(it, gaps_below, 0);
    event.answer.diverging = (struct stele_epoch_end){3, offset};
    event.own_end = (struct stele_epoch_end){3, it->log.end_offset};
    return step(it, event);
}

static void test_gap_only_below_the_leaders_mark(void **state)
{
    static const struct {
        int64_t base, gaps_below, end;
    } cases[] = {{10, 0, 11}, {11, 0, -1}, {50, 100, 51}, {100, 100, 101}, {101, 100, -1}, {9, 100, -1}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        struct following it = follower_with(10, 0, 0);
        assert_int_equal(receive(&it, cases[i].base, cases[i].gaps_below, 0).append_end_offset, cases[i].end);
    }
}

static void test_marks_are_stored_first(void **state)
{
    (void)state;
    struct following it = follower_with(0, 0, 0);
    struct stele_follower_update update = receive(&it, 7, 100, 80);
    assert_true(update.has_marks && !update.has_restart);
    assert_int_equal(update.marks.gaps_below, 100);
    assert_int_equal(update.marks.tombstone_horizon, 80);

    it = follower_with(8, 100, 80);
    update = receive(&it, 20, 100, 80);
    assert_false(update.has_marks || update.has_restart);

    it = follower_with(100, 0, 0); /* it has all that the leader has compacted, and stays strict */
    assert_false(receive(&it, 100, 100, 80).has_marks);
}

static void test_first_batch_around_the_start_keeps_the_marks(void **state)
{
    (void)state;
    struct following it = follower_with(0, 100, 80);
    it.log.start_offset = it.log.end_offset = it.log.high_watermark = 10;
    struct stele_follower_event event = response(&it, 100, 80);
    const struct stele_fetched_batch batch = {.base_offset = 8, .end_offset = 12, .epoch = 3};
    assert_true(stele_follower_takes(&event.ticket, &it.log, &batch, &event.records));
    const struct stele_follower_update update = step(&it, event);
    assert_true(update.has_restart && update.has_marks); /* the restart resets them */
    assert_int_equal(update.marks.tombstone_horizon, 80);
}

static void test_refill_if_a_tombstone_may_be_missed(void **state)
{
    static const struct {
        int64_t end, horizon;
        bool refills;
    } cases[] = {{50, 0, true}, {79, 79, true}, {50, 60, true}, {80, 0, false}, {50, 80, false}, {0, 0, false}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        struct following it = follower_with(cases[i].end, cases[i].horizon, cases[i].horizon);
        const struct stele_follower_update update = receive(&it, 90, 100, 80);
        assert_int_equal(update.refill, cases[i].refills ? STELE_REFILL_TOMBSTONES : STELE_REFILL_NONE);
        assert_int_equal(update.has_restart, cases[i].refills);
        assert_int_equal(update.append_end_offset, cases[i].refills ? -1 : 91);
        assert_false(update.keeps_committed);
    }
}

/* A leader that was restored from a backup sends values whose tombstones the first leader has removed. */
static void test_horizon_falls_with_the_leaders(void **state)
{
    (void)state;
    struct following it = follower_with(50, 100, 80);
    const struct stele_follower_update update = receive(&it, 50, 0, 0);
    assert_true(update.has_marks);
    assert_int_equal(update.marks.tombstone_horizon, 50);
    assert_int_equal(update.marks.gaps_below, 100);
    it = follower_with(60, update.marks.gaps_below, update.marks.tombstone_horizon);
    assert_int_equal(receive(&it, 90, 100, 80).refill, STELE_REFILL_TOMBSTONES);
}

static void test_horizon_of_a_leader_is_within_its_log(void **state)
{
    (void)state;
    struct following it = follower_with(50, 100, 80);
    assert_int_equal(stele_compaction_marks_to_lead(&it.log).tombstone_horizon, 50);
    it.log.end_offset = 90;
    assert_int_equal(stele_compaction_marks_to_lead(&it.log).tombstone_horizon, 80);
}

static struct following after_unclean_election(int64_t end, int64_t gaps_below)
{
    struct following it = follower_with(end, gaps_below, 0);
    it.state.unclean_epoch = EPOCH;
    follow(&it);
    return it;
}

static void test_refill_after_an_unclean_election(void **state)
{
    (void)state;
    struct following it = after_unclean_election(150, 100);
    struct stele_follower_update update = diverge(&it, 99, 0);
    assert_int_equal(update.refill, STELE_REFILL_UNCLEAN);
    assert_true(update.has_restart && !update.has_cut && update.lost_committed);

    it = after_unclean_election(150, 100);
    update = diverge(&it, 100, 0);
    assert_true(update.has_cut && !update.has_restart);

    it = after_unclean_election(30, 100); /* it was filling, and what it skipped has lost its successors */
    assert_int_equal(receive(&it, 30, 0, 0).refill, STELE_REFILL_UNCLEAN);

    it = after_unclean_election(30, 0); /* the new leader was */
    assert_int_equal(receive(&it, 40, 100, 0).refill, STELE_REFILL_UNCLEAN);
    it.log = follower_with(0, 0, 0).log;
    assert_int_equal(receive(&it, 7, 100, 0).append_end_offset, 8);
    it.log = follower_with(8, 100, 0).log;
    assert_int_equal(receive(&it, 40, 100, 0).append_end_offset, 41); /* once is enough */

    it = after_unclean_election(30, 100);
    it.state.isr = (struct stele_node_set){{A, C}, 2};
    follow(&it);
    assert_int_equal(receive(&it, 30, 100, 0).refill, STELE_REFILL_NONE);

    it = after_unclean_election(150, 100); /* a mirror's truncation keeps the ISR */
    it.state.isr = (struct stele_node_set){{A, C}, 2};
    it.state.mirror_state = STELE_FOLLOWER_MIRROR_TRUNCATING;
    follow(&it);
    assert_int_equal(diverge(&it, 99, 0).refill, STELE_REFILL_UNCLEAN);
}

static void test_refill_if_the_election_may_have_lost_a_marker(void **state)
{
    (void)state;
    for (int64_t first_offset = 99; first_offset <= 100; first_offset++) {
        const enum stele_refill_reason expected = first_offset < 100 ? STELE_REFILL_UNCLEAN : STELE_REFILL_NONE;
        struct following it = after_unclean_election(150, 100);
        it.log.open_count = 150 - first_offset;
        assert_int_equal(receive(&it, 150, 0, 0).refill, expected);
        it = after_unclean_election(150, 0); /* the leader has relied on it */
        it.log.open_count = 150 - first_offset;
        assert_int_equal(receive(&it, 150, 100, 0).refill, expected);
    }
}

/* A fetch at the leader's end can put the follower into the ISR, or end a mirror's truncation, without a response. */
static void test_refill_before_the_fetch_if_a_cut_has_removed_a_marker(void **state)
{
    const struct stele_follower_event truncated = {.kind = STELE_FOLLOWER_TRUNCATED};
    (void)state;
    for (int64_t first_offset = 99; first_offset <= 100; first_offset++) {
        const bool refills = first_offset < 100;
        struct following it = after_unclean_election(150, 100);
        assert_true(diverge(&it, 120, 0).has_cut);
        it.log.start_offset = 10;
        it.log.end_offset = it.log.high_watermark = 120;
        it.log.open_count = 120 - first_offset;
        struct stele_follower_update update = step(&it, truncated);
        assert_true(update.has_restart == refills && (!refills || update.restart_offset == 10));

        /* Its node has restarted between the two. */
        stele_follower_init(&it.follower, C, &(struct stele_follower_settings){.fetch_backoff_ms = 100});
        it.state.isr = (struct stele_node_set){{A, C}, 2};
        it.state.mirror_state = STELE_FOLLOWER_MIRROR_TRUNCATING;
        update = step(&it, (struct stele_follower_event){.kind = STELE_FOLLOWER_FOLLOW, .state = &it.state});
        assert_true(update.has_restart == refills);
    }
    struct following it = follower_with(120, 200, 0); /* it fills from a leader that has the marker */
    it.log.open_count = 50;
    assert_false(step(&it, truncated).has_restart);
}

/* The leader may have a corrupt batch that nobody has read yet, so a needless refill can destroy the last good copy. */
static void test_a_follower_that_is_only_behind_keeps_its_log(void **state)
{
    (void)state;
    for (int64_t epoch_end = 99; epoch_end <= 101; epoch_end++) {
        struct following it = after_unclean_election(30, 20);
        struct stele_follower_event event = response(&it, 100, 0);
        event.answer.epoch_end_offset = epoch_end;
        assert_int_equal(step(&it, event).refill, epoch_end < 100 ? STELE_REFILL_UNCLEAN : STELE_REFILL_NONE);
    }
}

static void test_cleaned_records_count_as_committed(void **state)
{
    (void)state;
    struct following it = follower_with(150, 100, 0);
    it.log.high_watermark = 10; /* of an old checkpoint */
    it.log.cleaned_offset = 100;
    const struct stele_follower_update update = diverge(&it, 99, 0);
    assert_true(update.keeps_committed && !update.has_cut && !update.has_restart);
}

static void test_a_recovered_last_batch_of_another_epoch_is_refetched(void **state)
{
    enum { RECOVERED, TWO_BATCHES, BELOW_HIGH_WATERMARK, LEADER_LACKS_IT, IN_ELR, APPENDED, CASES };
    (void)state;
    for (int kind = 0; kind < CASES; kind++) {
        struct following it = follower_with(50, 100, 100);
        it.log.high_watermark = kind == BELOW_HIGH_WATERMARK ? 50 : 49;
        it.state.elr = (struct stele_node_set){.count = kind == IN_ELR, .ids = {C}};
        follow(&it);
        if (kind == APPENDED)
            it.log.end_offset = receive(&it, 50, 100, 100).append_end_offset;
        struct stele_follower_event event = response(&it, 100, 100);
        event.answer.diverging = (struct stele_epoch_end){2, 80};
        event.answer.high_watermark = kind == LEADER_LACKS_IT ? 49 : LEADER_END;
        event.own_end = (struct stele_epoch_end){1, 49};
        event.is_one_batch_apart = kind != TWO_BATCHES;
        const struct stele_follower_update update = step(&it, event);
        assert_int_equal(update.has_cut, kind == RECOVERED);
        assert_int_equal(update.keeps_committed, kind != RECOVERED);
        assert_int_equal(update.cut_offset, 49);
        assert_int_equal(update.committed_end_offset, it.log.end_offset);
        assert_false(update.lost_committed || update.has_restart);
    }
}

/* The log ends at 50, and 30 is its high watermark. */
static void test_uncommitted_copy_with_gaps_is_refetched(void **state)
{
    enum { COPYING = 1, PROMOTED = 3 + STELE_FOLLOWER_PROMOTION_EPOCHS };
    static const struct {
        int32_t mirror_state, leader_epoch;
        int64_t own_gaps, leaders_gaps;
        bool is_in_isr, may_discard, refetches;
    } cases[] = {{COPYING, EPOCH + 1, 31, 0, false, true, true},
                 {COPYING, EPOCH + 1, 0, 31, false, true, true},
                 {0, PROMOTED, 90, 0, false, true, true},
                 {COPYING, EPOCH + 1, 30, 30, false, true, false},
                 {COPYING, EPOCH + 1, 90, 90, true, false, false},
                 {STELE_FOLLOWER_MIRROR_TRUNCATING, EPOCH + 1, 90, 90, true, false, false},
                 {0, PROMOTED - 1, 90, 90, false, false, false}};
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        struct following it = follower_with(50, cases[i].own_gaps, 0);
        it.log.high_watermark = 30;
        it.state.mirror_state = cases[i].mirror_state;
        it.state.leader_epoch = cases[i].leader_epoch;
        it.state.isr = (struct stele_node_set){.count = cases[i].is_in_isr ? 2 : 1, .ids = {A, C}};
        follow(&it);
        struct stele_follower_update update = receive(&it, 50, cases[i].leaders_gaps, 0);
        assert_int_equal(it.question.line.may_discard, cases[i].may_discard);
        assert_int_equal(update.has_cut ? update.cut_offset : -1, cases[i].refetches ? 30 : -1);
        assert_int_equal(update.append_end_offset, cases[i].refetches ? -1 : 51);
        assert_false(update.lost_committed || update.has_restart);

        it.log.end_offset = update.has_cut ? 30 : 51;
        for (; it.log.end_offset < 53; it.log.end_offset++) { /* what this leader sends stays */
            update = receive(&it, it.log.end_offset, cases[i].leaders_gaps, 0);
            assert_int_equal(update.append_end_offset, it.log.end_offset + 1);
            assert_false(it.question.line.may_discard);
        }
    }
}

/* Leaders. */

struct leading {
    struct stele_leader leader;
    struct stele_log_view log;
    struct stele_partition_state state;
    struct stele_node_status nodes[4];
};

static struct stele_leader_update lead_step(struct leading *it, struct stele_leader_event event)
{
    struct stele_leader_update update;
    event.log = it->log;
    event.state = &it->state;
    event.nodes = it->nodes;
    event.node_count = 4;
    stele_leader_step(&it->leader, &event, &update);
    return update;
}

static void lead(struct leading *it)
{
    it->state.partition_epoch++;
    (void)lead_step(it, (struct stele_leader_event){.kind = STELE_LEADER_LEAD});
}

static struct stele_leader_update report(struct leading *it, int32_t node_id, int64_t cleaned_offset)
{
    return lead_step(it, (struct stele_leader_event){.kind = STELE_LEADER_FETCH,
                                                     .fetcher_id = node_id,
                                                     .fetcher_epoch = it->nodes[node_id - 1].node_epoch,
                                                     .line = {.leader_epoch = it->state.leader_epoch,
                                                              .fetch_offset = 100,
                                                              .damaged_offset = -1,
                                                              .cleaned_offset = cleaned_offset},
                                                     .epoch_end = {0, LEADER_END}});
}

static void test_every_assigned_replica_holds_tombstones(void **state)
{
    const struct stele_leader_settings settings = {.min_insync_replicas = 2, .replica_lag_ms = 1000};
    struct leading it = {
        .log = {.end_offset = LEADER_END, .high_watermark = LEADER_END, .marks = {100, 20}, .cleaned_offset = 100},
        .state = {.leader_id = A, .leader_epoch = EPOCH, .replicas = {{A, B, C}, 3}, .isr = {{A, B}, 2}}};
    (void)state;
    for (int32_t i = 0; i < 4; i++)
        it.nodes[i] = (struct stele_node_status){.node_id = i + 1, .node_epoch = 1, .is_active = i + 1 != C};
    stele_leader_init(&it.leader, A, 1, &settings);
    lead(&it);
    assert_int_equal(report(&it, B, 90).answer.marks.tombstone_horizon, 20);
    assert_int_equal(it.leader.all_cleaned_offset, 0); /* C has not reported */
    assert_true(report(&it, C, 40).wakes_fetches);
    assert_int_equal(report(&it, B, 90).answer.all_cleaned_offset, 40);
    const struct stele_node_set holders = stele_leader_tombstone_holders(&it.leader, 40);
    assert_true(holders.count == 1 && holders.ids[0] == C);
    assert_int_equal(stele_leader_tombstone_holders(&it.leader, 39).count, 0);

    it.nodes[B - 1].node_epoch++; /* it may have come back with another disk */
    (void)lead_step(&it, (struct stele_leader_event){.kind = STELE_LEADER_NODES});
    assert_int_equal(it.leader.all_cleaned_offset, 0);
    (void)report(&it, B, 30);
    assert_int_equal(it.leader.all_cleaned_offset, 30);

    (void)report(&it, B, 100);
    it.state.replicas.ids[2] = D;
    lead(&it);
    assert_int_equal(it.leader.all_cleaned_offset, 0);
    it.state.replicas.count = 2;
    lead(&it);
    assert_int_equal(it.leader.all_cleaned_offset, 100);

    it.state.leader_epoch += 2; /* another node led in between */
    lead(&it);
    assert_int_equal(it.leader.all_cleaned_offset, 0);
}

static void test_incremental_session_sends_a_new_minimum(void **state)
{
    struct stele_fetch_session_entry entry = {.sent_high_watermark = 10};
    struct stele_fetch_answer answer = {.diverging = {-1, -1}, .high_watermark = 10};
    (void)state;
    assert_false(stele_fetch_session_settle(&entry, &answer, false));
    answer.all_cleaned_offset = 5;
    assert_true(stele_fetch_session_settle(&entry, &answer, false));
    assert_false(stele_fetch_session_settle(&entry, &answer, false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_gap_only_below_the_leaders_mark),
        cmocka_unit_test(test_marks_are_stored_first),
        cmocka_unit_test(test_first_batch_around_the_start_keeps_the_marks),
        cmocka_unit_test(test_refill_if_a_tombstone_may_be_missed),
        cmocka_unit_test(test_horizon_falls_with_the_leaders),
        cmocka_unit_test(test_horizon_of_a_leader_is_within_its_log),
        cmocka_unit_test(test_refill_after_an_unclean_election),
        cmocka_unit_test(test_refill_if_the_election_may_have_lost_a_marker),
        cmocka_unit_test(test_refill_before_the_fetch_if_a_cut_has_removed_a_marker),
        cmocka_unit_test(test_a_follower_that_is_only_behind_keeps_its_log),
        cmocka_unit_test(test_cleaned_records_count_as_committed),
        cmocka_unit_test(test_a_recovered_last_batch_of_another_epoch_is_refetched),
        cmocka_unit_test(test_uncommitted_copy_with_gaps_is_refetched),
        cmocka_unit_test(test_every_assigned_replica_holds_tombstones),
        cmocka_unit_test(test_incremental_session_sends_a_new_minimum),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
