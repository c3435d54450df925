/* What a log gives to an upload, and what retention keeps for it. */
#include "storage/log/log_export.h"
#include "storage/log/log_tiered.h"
#include "storage/test/clean_world.h"

#include <stdlib.h>

struct exported {
    int64_t bytes, end_offset;
    bool has_abort; /* of producer 3 */
};

static enum stele_err count_bytes(void *arg, const uint8_t *bytes, size_t count)
{
    (void)bytes;
    ((struct exported *)arg)->bytes += (int64_t)count;
    return STELE_OK;
}

static void check_txns(struct log_world *w, int64_t base_offset)
{
    struct stele_txn_check *check = stele_txn_check_new(w->log, base_offset, 1 << 20);
    while (stele_txn_check_step(w->log, check))
        (void)stele_txn_check_work(check);
    assert_ok(stele_txn_check_end(check));
}

/* Steps until the bound or an error. */
static enum stele_err export_log(struct log_world *w, int64_t bound, size_t max_bytes, struct exported *out)
{
    struct stele_log_export step = {.bound = bound, .max_bytes = max_bytes, .take = count_bytes, .arg = out};
    enum stele_err err = STELE_OK;
    *out = (struct exported){.bytes = 0};
    while (step.offset < bound && (err == STELE_OK || err == STELE_OPERATION_NOT_ATTEMPTED)) {
        const int64_t bytes = out->bytes;
        err = stele_log_export_begin(w->log, &step);
        if (err == STELE_OK) {
            stele_log_export_work(&step);
            err = stele_log_export_end(w->log, &step);
        } else if (err == STELE_OPERATION_NOT_ATTEMPTED) {
            check_txns(w, step.aborted.check_base);
        }
        for (size_t i = 0; i < step.aborted.count && err == STELE_OK; i++)
            out->has_abort = out->has_abort || step.aborted.txns[i].producer_id == 3;
        out->bytes = err == STELE_OK ? out->bytes : bytes;
        assert_true(err != STELE_OK || out->bytes - bytes == (int64_t)step.slice.bytes);
        stele_log_export_release(w->test.env.mem, &step);
    }
    out->end_offset = step.offset;
    return err == STELE_END ? STELE_OK : err;
}

static void every_batch_is_exported_once(void **state)
{
    struct log_world *w = &((struct clean_world *)*state)->w;
    struct exported exported;
    world_append(w, 2, 0);
    assert_ok(stele_log_roll(w->log, STELE_REASON_GAP));
    world_append(w, 1, 0);
    world_append(w, 4, 1);
    for (size_t max_bytes = 1; max_bytes < 1000; max_bytes *= 3) {
        assert_ok(export_log(w, 7, max_bytes, &exported));
        assert_int_equal(exported.bytes, stele_log_bytes(w->log));
        assert_ok(export_log(w, 4, max_bytes, &exported));
        assert_int_equal(exported.bytes, stele_log_bytes(w->log) / 7 * 4);
        assert_int_equal(stele_log_bytes_from(w->log, 1), stele_log_bytes(w->log) / 7 * 6);
    }
}

/* KAFKA-15388. */
static void an_export_passes_gaps(void **state)
{
    struct log_world *w = &((struct clean_world *)*state)->w;
    struct exported exported;
    clean_write(*state, "a b b b | b b ^ b b | b c |");
    assert_ok(clean_run(*state));
    for (int64_t bound = 1; bound <= 10; bound++) {
        assert_ok(export_log(w, bound, 100, &exported));
        assert_int_equal(exported.end_offset, bound);
    }
    assert_int_equal(exported.bytes, stele_log_bytes(w->log));
}

/* KAFKA-16780: each piece lists its own aborts, so they must be right although the index was lost. */
static void aborts_come_from_the_batches(void **state)
{
    struct log_world *w = &((struct clean_world *)*state)->w;
    struct exported exported;
    clean_write(*state, "w x y 3:a | 3- | z |");
    world_stop(w);
    world_delete(w, world_file(4, ".txnindex"));
    world_lose_manifest(w);
    world_open(w);
    assert_ok(export_log(w, 4, 1 << 20, &exported));
    assert_true(exported.has_abort);
}

static void a_corrupt_batch_becomes_damage(void **state)
{
    struct log_world *w = &((struct clean_world *)*state)->w;
    struct exported exported;
    world_append(w, 5, 0);
    clean_seal(*state);
    world_flip(w, world_file(0, ".log"), world_pos(w, 3, 0) - 1);
    assert_int_equal(export_log(w, 5, 1 << 20, &exported), STELE_DAMAGED_RANGE);
    assert_int_equal(exported.end_offset, 2);
    assert_int_equal(stele_log_damage_offset(w->log), 2);
}

static void export_with_a_flip(int64_t offset, int64_t header_pos)
{
    enum { BATCHES = 20, BOUND = 4 }; /* a segment has the headers of its last batches in memory */
    void *state = NULL;
    struct exported exported;
    assert_int_equal(clean_set_up(&state), 0);
    struct log_world *w = &((struct clean_world *)state)->w;
    world_append(w, BATCHES, 0);
    const int64_t batch_bytes = stele_log_bytes(w->log) / BATCHES;
    world_flip(w, world_file(0, ".log"), offset * batch_bytes + header_pos);
    const enum stele_err err = export_log(w, BOUND, 1, &exported);
    assert_int_equal(exported.bytes, exported.end_offset * batch_bytes);
    assert_int_equal(err, STELE_DAMAGED_RANGE);
    assert_int_equal(stele_log_damage_offset(w->log), offset);
    assert_int_equal(clean_tear_down(&state), 0);
}

/* The bound is inside the segment, as the last stable offset usually is. */
static void a_corrupt_offset_is_no_gap(void **state)
{
    enum { LAST_OFFSET_DELTA = STELE_BATCH_POS_ATTRIBUTES + 2 };
    (void)state;
    for (int64_t offset = 0; offset < 4; offset++) {
        for (int64_t pos = 0; pos < STELE_BATCH_POS_LENGTH; pos++)
            export_with_a_flip(offset, pos);
        for (int64_t pos = LAST_OFFSET_DELTA; pos < LAST_OFFSET_DELTA + 4; pos++)
            export_with_a_flip(offset, pos);
    }
}

/* The batch at the offset is found in memory, but a bound inside a batch is looked up in the file. */
static void a_corrupt_offset_hides_no_later_batch(void **state)
{
    enum { BATCHES = 10 };
    struct log_world *w = &((struct clean_world *)*state)->w;
    const struct stele_batch_options options = world_options(STELE_NO_PRODUCER_ID, -1, 0);
    const struct stele_record_in record = {.timestamp = WORLD_TIME, .value = "x", .value_bytes = 1};
    const struct stele_read read = {.offset = BATCHES - 1, .bound = BATCHES + 1, .max_bytes = 1, .min_one = true};
    struct stele_batch_builder *builder = stele_batch_builder_new(w->test.env.mem, &options);
    struct stele_buf *pair = NULL;
    struct stele_slice slice;
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_finish(builder, &pair));
    stele_batch_builder_free(builder);
    w->open.config.index_interval_bytes = 4096;
    clean_configure(*state);
    world_append(w, BATCHES, 0);
    assert_ok(world_put(w, pair, STELE_ORIGIN_CLIENT, 0));
    world_flip(w, world_file(0, ".log"), 2);
    assert_ok(stele_log_read(w->log, &read, &slice));
    assert_int_equal(slice.base_offset, read.offset);
    assert_true(slice.bytes > 0);
    stele_slice_release(&slice);
}

static void retention_stops_at_the_tiered_end(void **state)
{
    struct clean_world *c = *state;
    struct stele_log_config *config = &c->w.open.config;
    int deleted = 0;
    clean_write(c, "a b | c d | e f");
    stele_log_set_high_watermark(c->w.log, 5);
    config->cleanup_compact = false;
    config->cleanup_delete = config->remote_storage = true;
    config->retention_ms = -1;
    config->local_retention_bytes = 0;
    clean_configure(c);
    assert_ok(stele_log_retain(c->w.log, &deleted));
    assert_int_equal(deleted, 0);
    stele_log_set_tiered(c->w.log, true, 3);
    assert_ok(stele_log_retain(c->w.log, &deleted));
    assert_int_equal(stele_log_start_offset(c->w.log), 2);
    stele_log_set_tiered(c->w.log, true, 4); /* with a full follower, the start would go to the high watermark */
    assert_ok(stele_log_retain_committed(c->w.log, STELE_RETENTION_FULL, WORLD_TIME, &deleted));
    assert_int_equal(stele_log_start_offset(c->w.log), 4);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, clean_set_up, clean_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(every_batch_is_exported_once),           CASE(an_export_passes_gaps),
        CASE(aborts_come_from_the_batches),           CASE(a_corrupt_batch_becomes_damage),
        cmocka_unit_test(a_corrupt_offset_is_no_gap), CASE(a_corrupt_offset_hides_no_later_batch),
        CASE(retention_stops_at_the_tiered_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
