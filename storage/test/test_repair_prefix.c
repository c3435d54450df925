/* A damaged prefix is replaced by a peer's batches. After a crash or a failure at any step, the log is either the old
 * one with all its intact records, or the new one with the right epochs, producers and aborted transactions. */
#include "storage/log/repair_prefix.h"

#include "storage/test/log_world.h"

#include <string.h>

enum { BATCHES = 22, BATCH_BYTES_MAX = 200, RESPONSE_BYTES = BATCHES * BATCH_BYTES_MAX };

#define BIT(offset) (UINT32_C(1) << (offset))
#define ALL (BIT(BATCHES) - 1)

/* What cleaning has left of a replica. */
struct replica {
    uint32_t offsets;
    int64_t gaps_below, tombstone_horizon;
};

static const struct replica uncleaned = {ALL, 0, 0};
static const struct replica lightly_cleaned = {ALL & ~(BIT(1) | BIT(3)), 5, 5};
/* Its gaps cover whole segments and the ends of segments. */
static const struct replica heavily_cleaned = {ALL & ~(0x7e | BIT(9) | BIT(10) | 0x3c000), 18, 3};

static struct {
    uint8_t bytes[BATCH_BYTES_MAX];
    size_t count;
    int32_t epoch;
} batches[BATCHES];
static struct world_standing undamaged;

/* A fetch response, whose last batch may be cut off. */
static size_t respond(const struct replica *peer, int64_t offset, size_t max_bytes, uint8_t out_bytes[RESPONSE_BYTES])
{
    size_t count = 0;
    for (; offset < BATCHES; offset++) {
        if ((peer->offsets & BIT(offset)) == 0)
            continue;
        memcpy(out_bytes + count, batches[offset].bytes, batches[offset].count);
        count += batches[offset].count;
    }
    return stele_min_size(count, max_bytes);
}

static enum stele_err end_swap(struct stele_swap *swap)
{
    while (stele_swap_step(swap) == STELE_SWAP_WORK)
        stele_swap_work(swap);
    return stele_swap_end(swap);
}

/* As the partition does it, up to the reopening. */
static enum stele_err rebuild(struct log_world *w, const struct replica *peer, size_t max_bytes)
{
    struct stele_prefix prefix;
    uint8_t bytes[RESPONSE_BYTES];
    enum stele_err err = stele_prefix_begin(&prefix, w->log, peer->gaps_below);
    if (err == STELE_OFFSET_NOT_AVAILABLE && (err = stele_log_flush(w->log)) == STELE_OK)
        err = stele_prefix_begin(&prefix, w->log, peer->gaps_below);
    if (err != STELE_OK)
        return err;
    while (err == STELE_OK && !stele_prefix_is_complete(&prefix)) {
        size_t count = respond(peer, prefix.next_offset, max_bytes, bytes);
        assert_ok(stele_prefix_take(&prefix, peer->gaps_below, bytes, count, &count));
        err = stele_prefix_write(&prefix, bytes, count);
    }
    if (err == STELE_OK)
        stele_swap_finish(prefix.swap, prefix.gaps_below, peer->tombstone_horizon);
    else
        stele_swap_cancel(prefix.swap);
    return end_swap(prefix.swap);
}

static void reopen(struct log_world *w, bool is_suspect)
{
    w->open.is_suspect = is_suspect;
    world_reopen(w, BATCHES, BATCHES);
}

static struct path file_of(struct log_world *w, int64_t offset, int64_t *out_pos)
{
    struct stele_slice slice;
    int at = stele_log_segment_count(w->log) - 1;
    while (world_base(w, at) > offset)
        at--;
    assert_ok(stele_log_read(w->log, &(struct stele_read){offset, BATCHES, 1, true}, &slice));
    *out_pos = slice.pos;
    stele_slice_release(&slice);
    return world_file(world_base(w, at), ".log");
}

/* Three epochs, of which the second is one batch long, an aborted transaction and an open one. */
static struct log_world *begin(void)
{
    void *state = NULL;
    assert_int_equal(world_set_up(&state), 0);
    struct log_world *w = state;
    w->open.is_replicated = true;
    world_fill(w, 7);
    world_append_txn(w, 5, 0);
    world_append(w, 1, 1);
    world_append(w, 1, 2);
    world_append(w, 1, 2);
    world_append_txn(w, 5, 1);
    world_append_abort(w, 5);
    world_append(w, 5, 2);
    world_append_txn(w, 6, 0);
    world_append(w, 3, 2);
    assert_ok(stele_log_flush(w->log));
    stele_log_set_high_watermark(w->log, BATCHES);
    for (int64_t offset = 0; offset < BATCHES; offset++) {
        int64_t pos = 0;
        const struct path path = file_of(w, offset, &pos);
        (void)sim_disk_peek(w->disk, path.text, batches[offset].bytes, BATCH_BYTES_MAX, pos);
        batches[offset].count = (size_t)stele_batch_size(batches[offset].bytes);
        batches[offset].epoch = stele_epoch_cache_epoch_at(stele_log_epochs(w->log), offset);
    }
    world_stand(w, &undamaged);
    return w;
}

static void finish(struct log_world *w)
{
    void *state = w;
    world_leave(w, &undamaged);
    assert_int_equal(world_tear_down(&state), 0);
}

/* The scan that finds it also rebuilds the epochs and snapshots, without that batch. */
static void rot(struct log_world *w, int64_t offset)
{
    int64_t pos = 0;
    const struct path path = file_of(w, offset, &pos);
    world_flip(w, path, pos + 30);
    reopen(w, true);
    assert_true(stele_log_damaged_count(w->log) > 0);
    assert_ok(stele_log_flush(w->log));
    world_sync(w);
}

/* The offsets that can be read. */
static uint32_t readable(struct log_world *w)
{
    uint32_t offsets = 0;
    for (int64_t offset = stele_log_start_offset(w->log); offset < BATCHES; offset++) {
        int64_t base_offset = -1;
        if (world_read(w, offset, &base_offset) == STELE_OK)
            offsets |= BIT(base_offset);
    }
    return offsets;
}

static void expect_rebuilt(struct log_world *w, const struct replica *peer)
{
    const struct stele_compaction *state = stele_log_compaction(w->log);
    struct world_standing now;
    assert_int_equal(stele_log_damaged_count(w->log), 0);
    assert_int_equal(readable(w), peer->offsets);
    assert_true(state->gaps_below >= peer->gaps_below);
    assert_int_equal(state->tombstone_horizon, peer->tombstone_horizon);
    assert_int_equal(state->cleaned_offset, 0);
    for (int64_t offset = 0; offset < BATCHES; offset++) {
        if ((peer->offsets & BIT(offset)) != 0)
            assert_int_equal(stele_epoch_cache_epoch_at(stele_log_epochs(w->log), offset), batches[offset].epoch);
    }
    world_stand(w, &now);
    assert_true(world_is_same(&now, &undamaged));
    world_leave(w, &now);
    assert_false(world_has(w, world_path(STELE_RESCAN_FILE)));
}

/* A log with the batches of `own`, and the one at `offset` corrupt. */
static struct log_world *begin_damaged(const struct replica *own, int64_t offset)
{
    struct log_world *w = begin();
    if (own != &uncleaned) {
        rot(w, 0);
        assert_ok(rebuild(w, own, RESPONSE_BYTES));
        reopen(w, true);
    }
    rot(w, offset);
    return w;
}

static void test_every_pair_of_replicas(void **unused)
{
    static const struct replica *const replicas[] = {&uncleaned, &lightly_cleaned, &heavily_cleaned};
    (void)unused;
    for (size_t own = 0; own < STELE_ARRAY_LEN(replicas); own++) {
        for (size_t peer = 0; peer < STELE_ARRAY_LEN(replicas); peer++) {
            for (int64_t offset = 0; offset < BATCHES; offset++) {
                if ((replicas[own]->offsets & BIT(offset)) == 0)
                    continue;
                struct log_world *w = begin_damaged(replicas[own], offset);
                assert_ok(rebuild(w, replicas[peer], offset % 2 == 0 ? BATCH_BYTES_MAX : RESPONSE_BYTES));
                reopen(w, true);
                expect_rebuilt(w, replicas[peer]);
                world_stop(w);
                w->open.is_suspect = false;
                world_open(w);
                expect_rebuilt(w, replicas[peer]);
                finish(w);
            }
        }
    }
}

static void test_log_starts_inside_the_first_segment(void **unused)
{
    (void)unused;
    struct log_world *w = begin();
    w->open.log_start_offset = 2;
    rot(w, 3);
    assert_ok(rebuild(w, &lightly_cleaned, RESPONSE_BYTES));
    reopen(w, true);
    assert_int_equal(stele_log_damaged_count(w->log), 0);
    assert_int_equal(stele_log_start_offset(w->log), 2);
    assert_int_equal(readable(w), lightly_cleaned.offsets & ~BIT(0));
    finish(w);
}

/* Returns whether the old log was found. */
static bool expect_old_or_new(struct log_world *w, uint32_t intact, const struct replica *peer)
{
    reopen(w, false);
    const bool is_old = stele_log_damaged_count(w->log) > 0;
    if (is_old) {
        assert_int_equal(readable(w), intact);
        assert_int_equal(stele_log_compaction(w->log)->tombstone_horizon, lightly_cleaned.tombstone_horizon);
        assert_ok(rebuild(w, peer, RESPONSE_BYTES));
        reopen(w, true);
    }
    expect_rebuilt(w, peer);
    return is_old;
}

/* The damage hides an epoch, or the marker that ends a transaction. The steps include those of the reopening. */
static void test_crash_at_every_step(void **unused)
{
    static const enum sim_disk_crash_mode modes[] = {SIM_DISK_KILL, SIM_DISK_ORDERED, SIM_DISK_ADVERSARIAL};
    int outcomes[2] = {0, 0};
    (void)unused;
    for (size_t round = 0; round < 2 * STELE_ARRAY_LEN(modes); round++) {
        const struct replica *peer = round % 2 == 0 ? &heavily_cleaned : &uncleaned;
        bool has_struck = true;
        for (int64_t at = 1; has_struck; at++) {
            struct log_world *w = begin_damaged(&lightly_cleaned, round % 2 == 0 ? 8 : 12);
            const uint32_t intact = readable(w);
            sim_disk_seed(w->disk, (uint64_t)at * 7 + round);
            sim_disk_arm(w->disk, at, &(struct sim_disk_fault){.is_crash = true});
            const bool is_committed = rebuild(w, peer, 3 * BATCH_BYTES_MAX) == STELE_OK;
            world_drop(w);
            if (is_committed && stele_log_open(&w->open, &w->log, &w->report, &w->error) == STELE_OK)
                world_drop(w);
            has_struck = sim_disk_has_struck(w->disk);
            sim_disk_crash(w->disk, modes[round / 2]);
            const bool is_old = expect_old_or_new(w, intact, peer);
            assert_false(is_committed && is_old);
            outcomes[is_old]++;
            finish(w);
        }
    }
    assert_true(outcomes[0] > 10 && outcomes[1] > 10);
}

/* The n-th call or allocation fails. */
static void test_failures(void **unused)
{
    (void)unused;
    for (size_t kind = 0; kind < WORLD_FAULTS; kind++) {
        const struct world_fault *fault = &world_faults[kind];
        bool has_struck = true;
        for (int64_t at = 1; has_struck; at++) {
            struct log_world *w = begin_damaged(&lightly_cleaned, 12);
            const uint32_t intact = readable(w);
            world_arm(w, fault, at);
            const enum stele_err err = rebuild(w, &heavily_cleaned, 3 * BATCH_BYTES_MAX);
            has_struck = world_has_struck(w, fault);
            world_disarm(w);
            assert_true(err == STELE_OK || has_struck);
            if (err != STELE_OK && !stele_log_is_failed(w->log))
                assert_int_equal(readable(w), intact);
            world_drop(w);
            sim_disk_crash(w->disk, fault->crash);
            const bool is_old = expect_old_or_new(w, intact, &heavily_cleaned);
            assert_false(err == STELE_OK && is_old);
            finish(w);
        }
    }
}

static enum stele_err take_one(struct stele_prefix *prefix, int64_t gaps_below, int64_t base_offset, int32_t epoch)
{
    uint8_t bytes[BATCH_BYTES_MAX];
    size_t taken = 0;
    memcpy(bytes, batches[0].bytes, batches[0].count);
    stele_batch_stamp(bytes, base_offset, epoch);
    return stele_prefix_take(prefix, gaps_below, bytes, batches[0].count, &taken);
}

static void test_refused_responses(void **unused)
{
    const uint8_t zeros[BATCH_BYTES_MAX] = {0};
    struct stele_prefix prefix;
    size_t taken = 0;
    (void)unused;
    struct log_world *w = begin_damaged(&uncleaned, 2);
    assert_ok(stele_prefix_begin(&prefix, w->log, 10));
    const int64_t last = prefix.end_offset - 1;
    assert_int_equal(stele_prefix_take(&prefix, 10, zeros, sizeof(zeros), &taken), STELE_CORRUPT_MESSAGE);
    assert_int_equal(stele_prefix_take(&prefix, 10, batches[0].bytes, batches[0].count - 1, &taken),
                     STELE_CORRUPT_MESSAGE);
    assert_int_equal(take_one(&prefix, 10, INT64_MAX, 0), STELE_CORRUPT_MESSAGE);
    assert_int_equal(take_one(&prefix, 3, 4, 0), STELE_OFFSET_OUT_OF_RANGE);  /* a gap above the peer's bound */
    assert_int_equal(take_one(&prefix, 10, 0, 3), STELE_OFFSET_OUT_OF_RANGE); /* newer than what follows the prefix */
    assert_ok(take_one(&prefix, 10, 4, 1));
    assert_int_equal(take_one(&prefix, 10, 4, 1), STELE_OFFSET_OUT_OF_RANGE);      /* overlaps */
    assert_int_equal(take_one(&prefix, 10, 5, 0), STELE_OFFSET_OUT_OF_RANGE);      /* of an older epoch */
    assert_int_equal(take_one(&prefix, last, last, 1), STELE_OFFSET_OUT_OF_RANGE); /* of a diverged log */
    assert_false(stele_prefix_is_complete(&prefix));
    assert_ok(take_one(&prefix, last, last, 2));
    assert_true(stele_prefix_is_complete(&prefix));
    stele_swap_cancel(prefix.swap);
    assert_int_equal(end_swap(prefix.swap), STELE_CLOSED);
    finish(w);
}

/* The peer's third batch claims a later offset, or one beyond the prefix. */
static void test_base_offset_has_grown(void **unused)
{
    (void)unused;
    struct log_world *w = begin_damaged(&uncleaned, 2);
    for (int64_t grown = 3; grown < BATCHES; grown++) {
        struct stele_prefix prefix;
        uint8_t bytes[RESPONSE_BYTES];
        const size_t size = batches[0].count;
        size_t taken = 0;
        (void)respond(&uncleaned, 0, RESPONSE_BYTES, bytes);
        stele_batch_stamp(bytes + 2 * size, grown, 0);
        assert_ok(stele_prefix_begin(&prefix, w->log, 0));
        assert_ok(stele_prefix_take(&prefix, BATCHES, bytes, 3 * size, &taken));
        assert_int_equal(prefix.next_offset, 2);
        assert_int_equal(prefix.gaps_below, BATCHES);
        assert_int_equal(stele_prefix_take(&prefix, BATCHES, bytes + taken, 2 * size, &taken),
                         STELE_OFFSET_OUT_OF_RANGE);
        assert_int_equal(stele_swap_end(prefix.swap), STELE_CLOSED);
    }
    finish(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_pair_of_replicas),
        cmocka_unit_test(test_log_starts_inside_the_first_segment),
        cmocka_unit_test(test_refused_responses),
        cmocka_unit_test(test_crash_at_every_step),
        cmocka_unit_test(test_failures),
        cmocka_unit_test(test_base_offset_has_grown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
