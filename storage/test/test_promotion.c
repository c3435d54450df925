/* A log forgets the producers of another cluster where its leader epoch jumps, however it comes by its state. */
#include "storage/test/log_world.h"

enum { SOURCE_EPOCH = 3, PROMOTING = SOURCE_EPOCH + STELE_PROMOTION_EPOCH_GAP };
enum { PROMOTED = PROMOTING + STELE_PROMOTION_EPOCH_GAP };
enum { IDLE_ID = 1, SHARED_ID = 2, OPEN_ID = 3 };

enum life { RUNS, CRASHES, STOPS, TRUNCATES, LIFE_COUNT };

/* True: the batch is stored, and was not taken for a retry. */
static bool put(struct log_world *w, int64_t producer_id, int32_t sequence, enum stele_origin origin, int32_t epoch)
{
    const int64_t offset = stele_log_end_offset(w->log);
    const struct stele_batch_options options = world_options(producer_id, sequence, 0);
    struct stele_buf *batch = world_build(w, &options, offset);
    stele_batch_stamp(batch->bytes, offset, epoch);
    assert_ok(world_put(w, batch, origin, epoch));
    return stele_log_end_offset(w->log) > offset;
}

static bool knows(const struct log_world *w, int64_t producer_id)
{
    return stele_producers_has(stele_log_producers(w->log), producer_id);
}

static void live(struct log_world *w, enum life life, int32_t epoch)
{
    const int64_t end_offset = stele_log_end_offset(w->log);
    if (life == CRASHES) {
        assert_ok(stele_log_flush(w->log));
        w->open.log_start_offset = stele_log_start_offset(w->log);
        world_reopen(w, end_offset, end_offset);
    } else if (life == STOPS) {
        world_stop(w);
        world_open(w);
    } else if (life == TRUNCATES) {
        world_append(w, 1, epoch);
        assert_ok(stele_log_truncate(w->log, end_offset));
    }
}

/* What happens to the log between the source's last batch and the first of the promoted side. */
enum border { PLAIN, ROLLED, EMPTIED, BORDER_COUNT };

static void cross(struct log_world *w, enum border border, enum life before, enum life after, bool leads)
{
    int deleted = 0;
    world_open(w);
    assert_true(put(w, IDLE_ID, 0, STELE_ORIGIN_REPLICATION, SOURCE_EPOCH));
    for (int32_t sequence = 0; sequence < 2; sequence++)
        assert_true(put(w, SHARED_ID, sequence, STELE_ORIGIN_REPLICATION, SOURCE_EPOCH));
    stele_log_set_high_watermark(w->log, 3);
    if (border != PLAIN)
        assert_ok(stele_log_roll(w->log, STELE_REASON_TIME));
    if (border == EMPTIED) {
        assert_ok(stele_log_set_start_offset(w->log, 3));
        assert_ok(stele_log_retain(w->log, &deleted));
        assert_int_equal(stele_log_first_base(w->log), 3);
    }
    live(w, before, PROMOTED);
    if (leads)
        assert_ok(stele_log_begin_epoch(w->log, PROMOTED, 3));
    assert_true(put(w, SHARED_ID, 0, leads ? STELE_ORIGIN_CLIENT : STELE_ORIGIN_REPLICATION, PROMOTED));
    live(w, after, PROMOTED);
    assert_ok(stele_log_begin_epoch(w->log, PROMOTED + 1, 4));
    assert_false(knows(w, IDLE_ID));
    assert_false(put(w, SHARED_ID, 0, STELE_ORIGIN_CLIENT, PROMOTED + 1));
    assert_true(put(w, SHARED_ID, 1, STELE_ORIGIN_CLIENT, PROMOTED + 1));

    assert_ok(stele_log_roll(w->log, STELE_REASON_TIME)); /* a later snapshot is no promotion */
    world_append(w, 1, PROMOTED + 1);
    live(w, after, PROMOTED + 1);
    assert_false(put(w, SHARED_ID, 1, STELE_ORIGIN_CLIENT, PROMOTED + 1));
}

static void only_the_producers_before_the_jump_are_forgotten(void **unused)
{
    (void)unused;
    for (int i = 0; i < (int)BORDER_COUNT * LIFE_COUNT * LIFE_COUNT * 2; i++) {
        void *w = NULL;
        assert_int_equal(world_set_up(&w), 0);
        cross(w, (enum border)(i / 2 / LIFE_COUNT / LIFE_COUNT), (enum life)(i / 2 / LIFE_COUNT % LIFE_COUNT),
              (enum life)(i / 2 % LIFE_COUNT), i % 2 == 0);
        assert_int_equal(world_tear_down(&w), 0);
    }
}

static void an_open_transaction_stays_until_the_second_jump(void **state)
{
    struct log_world *w = *state;
    world_open(w);
    assert_ok(stele_log_begin_epoch(w->log, SOURCE_EPOCH, 0));
    world_append_txn(w, OPEN_ID, 0);
    assert_ok(stele_log_begin_epoch(w->log, PROMOTING, 1));
    assert_int_equal(stele_producers_first_unstable(stele_log_producers(w->log)), 0);
    world_append_abort(w, OPEN_ID);
    assert_true(knows(w, OPEN_ID));
    for (enum life life = RUNS; life < LIFE_COUNT; life++) {
        live(w, life, PROMOTED);
        assert_ok(stele_log_begin_epoch(w->log, PROMOTED, 2));
        assert_false(knows(w, OPEN_ID));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_producers_before_the_jump_are_forgotten),
        cmocka_unit_test_setup_teardown(an_open_transaction_stays_until_the_second_jump, world_set_up, world_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
