#include "storage/test/compacted_world.h"

#include "storage/files/checkpoint.h"
#include "storage/inspect/verify.h"

#include <stdio.h>

static struct stele_buf *build_at(struct log_world *w, int64_t offset, int32_t epoch)
{
    const struct stele_batch_options options = world_options(-1, -1, 0);
    struct stele_test_mem *mem = &w->test.mem;
    const int64_t fail_at = mem->fail_at;
    mem->fail_at = 0; /* only the log is to run out of memory */
    struct stele_buf *buf = world_build(w, &options, offset);
    mem->fail_at = fail_at;
    stele_batch_stamp(buf->bytes, offset, epoch);
    return buf;
}

enum stele_err world_feed(struct log_world *w, struct stele_swap *swap, uint64_t offsets)
{
    enum stele_err err = STELE_OK;
    for (int64_t offset = 0; offset < 64 && err == STELE_OK; offset++) {
        if ((offsets & BIT(offset)) == 0)
            continue;
        struct stele_buf *buf = build_at(w, offset, 0);
        err = stele_swap_append(swap, buf->bytes, buf->count);
        stele_buf_unref(buf);
    }
    return err;
}

enum stele_err world_drive(struct stele_swap *swap)
{
    for (enum stele_swap_next next; (next = stele_swap_step(swap)) != STELE_SWAP_DONE; stele_swap_work(swap))
        assert_int_equal(next, STELE_SWAP_WORK);
    return stele_swap_end(swap);
}

enum stele_err world_swap(struct log_world *w, const struct stele_swap_range *range, uint64_t kept)
{
    struct stele_swap *swap = NULL;
    const enum stele_err err = stele_swap_begin(w->log, range, &swap);
    if (err != STELE_OK)
        return err;
    if (world_feed(w, swap, kept & SPAN(range->base_offset, range->end_offset)) == STELE_OK)
        stele_swap_finish(swap, 0, 0);
    else
        stele_swap_cancel(swap);
    return world_drive(swap);
}

void world_clean(struct log_world *w, int64_t base_offset, int64_t end_offset, uint64_t kept)
{
    assert_ok(world_swap(w, &(struct stele_swap_range){.base_offset = base_offset, .end_offset = end_offset}, kept));
    stele_log_check(w->log);
}

enum stele_err world_replicate(struct log_world *w, int64_t offset, int32_t epoch)
{
    return world_put(w, build_at(w, offset, epoch), STELE_ORIGIN_REPLICATION, epoch);
}

uint64_t world_offsets(struct log_world *w)
{
    uint64_t offsets = 0;
    const int64_t start = stele_log_start_offset(w->log);
    int64_t next = -1;
    for (int64_t offset = stele_log_end_offset(w->log) - 1; offset >= 0 && offset >= start; offset--) {
        const struct stele_read read = {
            .offset = offset, .bound = stele_log_end_offset(w->log), .max_bytes = 1, .min_one = true};
        struct stele_slice slice;
        int64_t found = -1;
        assert_ok(stele_log_read(w->log, &read, &slice));
        if (slice.bytes > 0)
            assert_ok(world_read(w, offset, &found));
        stele_slice_release(&slice);
        next = found == offset ? offset : next;
        assert_int_equal(found, next);
        offsets |= found == offset ? BIT(offset) : 0;
    }
    return offsets;
}

uint64_t world_refused(struct log_world *w)
{
    uint64_t offsets = 0;
    int64_t ignored = 0;
    for (int64_t offset = stele_log_start_offset(w->log); offset < stele_log_end_offset(w->log); offset++) {
        const enum stele_err err = world_read(w, offset, &ignored);
        assert_true(err == STELE_OK || err == STELE_DAMAGED_RANGE);
        assert_int_equal(stele_log_damage_end(w->log, offset) > 0, err == STELE_DAMAGED_RANGE);
        offsets |= err == STELE_DAMAGED_RANGE ? BIT(offset) : 0;
    }
    return offsets;
}

void world_checkpoint(struct log_world *w)
{
    stele_log_set_high_watermark(w->log, stele_log_end_offset(w->log));
    assert_ok(stele_log_flush(w->log));
    w->open.recovery_point = stele_log_checkpoint_point(w->log);
    w->open.high_watermark = stele_log_high_watermark(w->log);
    w->open.expected = stele_log_extent(w->log, INT64_MAX);
    w->open.was_clean = false;
}

void world_restart(struct log_world *w, bool is_clean)
{
    if (is_clean && w->log != NULL)
        world_stop(w);
    world_drop(w);
    w->open.was_clean = is_clean;
    world_open(w);
}

static void print_finding(void *arg, const struct stele_finding *finding)
{
    if (*(const bool *)arg && finding->kind == STELE_FINDING_DAMAGE)
        print_error("%s: %s\n", finding->path, finding->text);
}

int64_t world_verify(struct log_world *w, bool prints)
{
    const struct stele_verify_options options = {.found = print_finding, .arg = &prints};
    struct stele_verify_report report;
    assert_ok(stele_verify(&w->test.env, WORLD_DIR, &options, &report));
    return report.damages;
}

int64_t world_verify_from(struct log_world *w, int64_t log_start_offset)
{
    struct stele_vfs *vfs = world_vfs(w);
    const struct stele_verify_options options = {.found = print_finding, .arg = &(bool){true}};
    struct stele_verify_report report;
    char text[64];
    const int bytes = snprintf(text, sizeof(text), "0\n1\nt 0 %lld\n", (long long)log_start_offset);
    assert_ok(stele_vfs_replace(vfs, "/", STELE_LOG_START_FILE, text, (size_t)bytes));
    assert_ok(vfs->ops->rename(vfs, WORLD_DIR, "t-0"));
    assert_ok(stele_verify(&w->test.env, "/", &options, &report));
    assert_ok(vfs->ops->rename(vfs, "t-0", WORLD_DIR));
    return report.damages;
}

void world_restore(struct log_world *w, struct path from, struct path to)
{
    if (world_has(w, to))
        world_delete(w, to);
    world_copy(w, from, to, 0);
}
