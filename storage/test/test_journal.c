/* Two logs that share a journal: a crash or an error at every call, and damage to the journal's files. */
#include "base/vfs_dir.h"
#include "storage/journal/journal_replay.h"
#include "storage/journal/journal_scan.h"
#include "storage/log/log_journal.h"
#include "storage/log/log_struct.h"
#include "storage/log/swap.h"
#include "storage/test/disk_files.h"

#include <string.h>

#define JOURNAL "/a/" STELE_JOURNAL_FILE
#define LEASE "/a/t-0/" STELE_LEASE_FILE
#define SEGMENT "/a/t-0/00000000000000000000.log"

enum { LOGS = 2, OFFSETS_MAX = 64, BLOCK = STELE_JOURNAL_BLOCK_BYTES, VALUE_BYTES = 2100 /* two fill two blocks */ };
static const char *const dirs[LOGS] = {"/a/t-0", "/a/t-1"};

struct replica {
    struct stele_log *log;
    int64_t tags[OFFSETS_MAX]; /* the timestamp of each offset's record; no two are equal */
    int64_t start, acknowledged,
        end;                       /* a log must have the offsets from the first to the second, and none after `end` */
    int64_t point, high_watermark; /* as checkpointed */
    bool is_pinned, has_lost_journal;
};

struct world {
    struct stele_test_env test;
    struct sim_disk *disk;
    struct stele_journal journal;
    struct replica replicas[LOGS];
    int64_t last_tag, journaled, refused;
    int32_t epoch;
};

static enum stele_err open_log(struct world *w, int at, bool was_open)
{
    struct replica *r = &w->replicas[at];
    struct stele_recovery_report report = {.has_lost_journal = false};
    struct stele_error error;
    struct stele_log_open open = {.env = &w->test.env,
                                  .dir = dirs[at],
                                  .name = dirs[at],
                                  .was_open = was_open,
                                  .recovery_point = r->point,
                                  .high_watermark = r->high_watermark};
    stele_log_config_default(&open.config);
    open.config.segment_index_bytes = 1024;
    open.config.retention_ms = -1;
    stele_log_free(r->log);
    r->log = NULL;
    const enum stele_err err = stele_log_open(&open, &r->log, &report, &error);
    r->has_lost_journal = report.has_lost_journal;
    return err;
}

static void replay(struct world *w)
{
    (void)stele_journal_replay_all(&w->test.env, &(struct stele_journal_dir){.path = "/a", .has_journal = true}, 1,
                                   false);
}

static enum stele_err start(struct world *w)
{
    replay(w);
    const enum stele_err err = open_log(w, 0, false);
    return err == STELE_OK ? open_log(w, 1, false) : err;
}

static void begin(struct world *w, uint64_t seed)
{
    memset(w, 0, sizeof(*w));
    w->disk = sim_disk_new(seed);
    sim_disk_allow_unsynced_rename(w->disk, "*.deleted");
    stele_test_env_init(&w->test, sim_disk_vfs(w->disk));
    disk_make_dir(w->disk, "/a");
    for (int at = 0; at < LOGS; at++)
        disk_make_dir(w->disk, dirs[at]);
    disk_put_text(w->disk, "/a/t-0/partition.metadata", "version: 0\n");
    disk_put_text(w->disk, "/a/t-1/partition.metadata", "version: 0\n");
    stele_journal_init(&w->journal, &w->test.env, "/a");
    assert_ok(start(w));
}

static void crash(struct world *w, enum sim_disk_crash_mode mode)
{
    for (int at = 0; at < LOGS; at++) {
        stele_log_free(w->replicas[at].log);
        w->replicas[at].log = NULL;
    }
    stele_journal_deinit(&w->journal);
    sim_disk_crash(w->disk, mode);
    sim_disk_heal(w->disk);
}

static void end(struct world *w)
{
    crash(w, SIM_DISK_KILL);
    assert_int_equal(sim_disk_in_use(w->disk), 0);
    sim_disk_free(w->disk);
    stele_test_mem_check_empty(&w->test.mem);
}

/* Steps. */

static enum stele_err append(struct world *w, struct replica *r)
{
    uint8_t value[VALUE_BYTES];
    struct stele_buf *buf = NULL;
    struct stele_appended appended;
    const struct stele_batch_options options = {
        .codec_level = STELE_CODEC_LEVEL_DEFAULT, .producer_id = -1, .producer_epoch = -1, .base_sequence = -1};
    const struct stele_record_in record = {.timestamp = ++w->last_tag, .value = value, .value_bytes = sizeof(value)};
    struct stele_batch_builder *builder = stele_batch_builder_new(w->test.env.mem, &options);
    memset(value, (int)w->last_tag, sizeof(value));
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_finish(builder, &buf));
    stele_batch_builder_free(builder);
    assert_true(r->end < OFFSETS_MAX);
    r->tags[r->end++] = w->last_tag;
    const struct stele_append in = {
        .bytes = buf->bytes, .count = buf->count, .origin = STELE_ORIGIN_CLIENT, .leader_epoch = w->epoch};
    const enum stele_err err = stele_log_append(r->log, &in, &appended);
    stele_buf_unref(buf);
    return err;
}

static enum stele_err end_flush(struct world *w, int at, struct stele_log_flush *flush, bool is_journaled)
{
    struct replica *r = &w->replicas[at];
    const enum stele_err err = is_journaled ? STELE_OK : stele_log_flush_run(flush);
    stele_log_flush_end(r->log, flush, err);
    if (err != STELE_OK)
        return err;
    r->acknowledged = r->high_watermark = stele_log_recovery_point(r->log);
    r->point = stele_log_checkpoint_point(r->log);
    r->is_pinned = is_journaled;
    if (!is_journaled)
        stele_journal_pin(&w->journal, at, INT64_MAX);
    return STELE_OK;
}

/* Flushes the first `count` logs, as if each had a shard of its own. */
static enum stele_err flush_logs(struct world *w, int count, bool is_direct)
{
    struct stele_log_flush *flushes[LOGS] = {NULL};
    struct stele_journal_write *writes[LOGS] = {NULL};
    enum stele_err err = STELE_OK;
    for (int at = 0; at < count && err == STELE_OK; at++) {
        struct replica *r = &w->replicas[at];
        err = stele_log_flush_begin(r->log, &flushes[at]);
        if (err != STELE_OK || !stele_journal_is_usable(&w->journal, stele_env_mono_ms(&w->test.env)))
            continue;
        stele_log_flush_keep_lease(r->log, flushes[at], &w->journal, true);
        writes[at] = is_direct ? NULL : stele_log_flush_as_write(r->log, flushes[at]);
        if (writes[at] != NULL && !r->is_pinned)
            stele_journal_pin(&w->journal, at, w->journal.head);
        if (writes[at] != NULL)
            stele_journal_submit(&w->journal, writes[at]);
    }
    for (int at = 0; at < count && flushes[at] != NULL; at++) {
        if (writes[at] != NULL)
            stele_journal_commit(&w->journal, writes[at]);
        const bool is_journaled = writes[at] != NULL && writes[at]->is_durable;
        w->journaled += is_journaled;
        w->refused += writes[at] != NULL && !is_journaled;
        const enum stele_err ended = end_flush(w, at, flushes[at], is_journaled);
        err = err == STELE_OK ? ended : err;
    }
    return err;
}

static enum stele_err write_logs(struct world *w, int count, bool is_direct)
{
    enum stele_err err = STELE_OK;
    for (int at = 0; at < count && err == STELE_OK; at++)
        err = append(w, &w->replicas[at]);
    return err == STELE_OK ? flush_logs(w, count, is_direct) : err;
}

static enum stele_err truncate_to(struct replica *r, int64_t offset, bool is_restart)
{
    r->acknowledged = r->high_watermark = offset;
    r->point = stele_log_point_after_cut(r->log, offset);
    const enum stele_err err = is_restart ? stele_log_restart_at(r->log, offset) : stele_log_truncate(r->log, offset);
    r->end = err == STELE_OK ? offset : r->end;
    return err;
}

static enum stele_err delete_sealed(struct replica *r)
{
    int deleted = 0;
    r->start = stele_log__active(r->log)->base_offset;
    stele_log_set_high_watermark(r->log, r->start);
    const enum stele_err err = stele_log_set_start_offset(r->log, r->start);
    return err == STELE_OK ? stele_log_retain(r->log, &deleted) : err;
}

static enum stele_err stop(struct world *w)
{
    enum stele_err err = STELE_OK;
    for (int at = 0; at < LOGS && err == STELE_OK; at++)
        err = stele_log_close(w->replicas[at].log);
    return err == STELE_OK ? stele_journal_remove(&w->journal) : err;
}

static enum stele_err step(struct world *w, char letter)
{
    struct replica *first = &w->replicas[0];
    switch (letter) {
    case 'C':
        stele_journal_create(&w->journal, STELE_JOURNAL_BYTES_MIN, INT64_MAX);
        return STELE_OK;
    case '1': /* a synced write to that many logs */
    case '2':
        return write_logs(w, letter - '0', false);
    case 'L': /* as a large write */
        return write_logs(w, 1, true);
    case 'B': /* as the background */
        return flush_logs(w, LOGS, true);
    case 'A':
        return append(w, first);
    case 'T':
        return truncate_to(first, first->end - 2, false);
    case 'Z':
        return truncate_to(first, 0, true);
    case 'R':
        return stele_log_roll(first->log, STELE_REASON_SIZE);
    case 'D':
        return delete_sealed(first);
    case 'O':
        return open_log(w, 0, true);
    default:
        assert_int_equal(letter, 'S');
        return stop(w);
    }
}

/* Stops at the first error. A journal that has failed is tried again at the next step. */
static enum stele_err run(struct world *w, const char *steps)
{
    enum stele_err err = STELE_OK;
    for (; *steps != 0 && err == STELE_OK; steps++) {
        w->test.mono_us += (int64_t)STELE_JOURNAL_RETRY_MS * 1000;
        err = step(w, *steps);
    }
    return err;
}

static void check_log(struct replica *r)
{
    assert_false(r->has_lost_journal);
    assert_int_equal(stele_log_damaged_count(r->log), 0);
    assert_in_range(stele_log_end_offset(r->log), r->acknowledged, r->end);
    assert_true(stele_log_start_offset(r->log) <= r->start);
    for (int64_t offset = stele_log_start_offset(r->log); offset < stele_log_end_offset(r->log); offset++) {
        struct stele_batch_header header;
        int64_t pos = 0;
        assert_ok(stele_segment_find(r->log->segments[stele_log__floor(r->log, offset)], offset, &pos, &header));
        assert_int_equal(header.max_timestamp, r->tags[offset]);
    }
}

static void start_and_check(struct world *w)
{
    assert_ok(start(w));
    for (int at = 0; at < LOGS; at++)
        check_log(&w->replicas[at]);
    assert_false(disk_has(w->disk, LEASE));
}

/* Crashes and errors. */

static const char *const histories[] = {
    "C212L2A2B22222S", /* it wraps inside a frame, and entries follow unsynced and directly synced bytes */
    "C22222222222",    /* it becomes full */
    "C22222222B222",   /* it is freed when it is almost full */
    "C2222T22TL2",     /* other records of the same size replace truncated ones */
    "C222Z22OTL1",     /* a segment's name is used again, and the log is opened again */
    "C222R222RD22"};

/* Every mode of the simulated disk, with several draws of which pages are kept, torn or lost. */
static void enumerate(const struct sim_disk_fault *fault, uint64_t draws)
{
    struct world w;
    for (size_t i = 0; i < STELE_ARRAY_LEN(histories) * draws; i++) {
        bool has_struck = true;
        for (int64_t call = 1; has_struck; call += stele_test_stride(1)) {
            begin(&w, i * 10000 + (uint64_t)call);
            sim_disk_arm(w.disk, call, fault);
            const enum stele_err err = run(&w, histories[i / draws]);
            has_struck = sim_disk_has_struck(w.disk);
            assert_true(has_struck || (err == STELE_OK && w.journaled > 4));
            crash(&w, (enum sim_disk_crash_mode)stele_min_i64((int64_t)(i % draws), SIM_DISK_ADVERSARIAL));
            start_and_check(&w);
            crash(&w, SIM_DISK_ADVERSARIAL);
            start_and_check(&w);
            end(&w);
        }
    }
}

enum { TAKES_ROOM = SIM_DISK_BIT(SIM_DISK_WRITE) | SIM_DISK_BIT(SIM_DISK_SYNC) };

static void test_crash_at_every_call(void **state)
{
    (void)state;
    enumerate(&(struct sim_disk_fault){.is_crash = true}, 4);
}

static void test_error_at_every_call(void **state)
{
    (void)state;
    enumerate(&(struct sim_disk_fault){.err = STELE_IO}, 2);
    enumerate(&(struct sim_disk_fault){.err = STELE_NO_SPACE, .ops = TAKES_ROOM}, 2);
}

static void resize(struct world *w, const char *path, int64_t bytes)
{
    struct stele_vfs *vfs = w->test.env.vfs;
    struct stele_file *file = NULL;
    assert_ok(vfs->ops->open(vfs, path, STELE_OPEN_WRITE, &file));
    assert_ok(vfs->ops->truncate(file, bytes));
    assert_ok(vfs->ops->sync(file));
    vfs->ops->close(file);
}

/* The first log keeps one of four batches. The frames of the others are in blocks 1, 3 and 5. Returns a batch's size.
 */
static int64_t begin_after_power_loss(struct world *w, uint64_t seed)
{
    begin(w, seed);
    assert_ok(run(w, "C2222"));
    const int64_t bytes = stele_log_bytes(w->replicas[0].log) / 4;
    assert_int_equal(w->test.metrics.journal_syncs, 4);
    crash(w, SIM_DISK_ADVERSARIAL);
    resize(w, SEGMENT, bytes);
    return bytes;
}

static void test_replay_is_interrupted_at_every_call(void **state)
{
    static const struct sim_disk_fault faults[] = {
        {.is_crash = true},
        {.err = STELE_IO},
        {.err = STELE_IO, .ops = SIM_DISK_BIT(SIM_DISK_READ), .is_lasting = true},
        {.err = STELE_NO_SPACE, .ops = TAKES_ROOM, .is_lasting = true},
        {.err = STELE_NO_MEMORY, .ops = SIM_DISK_BIT(SIM_DISK_OPEN)}};
    struct world w;
    (void)state;
    for (size_t i = 0; i < STELE_ARRAY_LEN(faults) * 3; i++) {
        bool has_struck = true;
        for (int64_t call = 1; has_struck; call += stele_test_stride(1)) {
            (void)begin_after_power_loss(&w, i * 10000 + (uint64_t)call);
            sim_disk_arm(w.disk, call, &faults[i / 3]);
            replay(&w);
            has_struck = sim_disk_has_struck(w.disk);
            crash(&w, (enum sim_disk_crash_mode)(i % 3));
            start_and_check(&w);
            assert_false(disk_has(w.disk, JOURNAL));
            crash(&w, SIM_DISK_ADVERSARIAL);
            start_and_check(&w);
            end(&w);
        }
    }
}

static void test_an_open_replays_what_the_start_could_not(void **state)
{
    struct world w;
    (void)state;
    bool has_failed = true;
    for (int64_t call = 1; has_failed; call++) {
        (void)begin_after_power_loss(&w, 1);
        stele_test_mem_fail(&w.test.mem, call, true);
        replay(&w);
        has_failed = w.test.mem.has_failed;
        stele_test_mem_fail(&w.test.mem, 0, false);
        assert_ok(run(&w, "C"));
        assert_int_equal(stele_journal_is_bypassed(&w.journal), has_failed);
        assert_ok(open_log(&w, 0, false));
        check_log(&w.replicas[0]);
        end(&w);
    }
}

/* The entries end in every part of the ring, and wrap. */
static void test_a_shrunk_journal_loses_nothing(void **state)
{
    struct world w;
    int shrunk = 0;
    (void)state;
    for (uint64_t rounds = 0; rounds < 20; rounds++) {
        begin(&w, rounds);
        assert_ok(run(&w, "C2"));
        for (uint64_t i = 0; i < rounds; i++)
            assert_ok(run(&w, "1B"));
        assert_ok(run(&w, "222"));
        crash(&w, SIM_DISK_ADVERSARIAL);
        shrunk += stele_journal_shrink(&w.test.env, "/a", w.journal.id) == STELE_OK;
        crash(&w, SIM_DISK_ADVERSARIAL);
        start_and_check(&w);
        end(&w);
    }
    assert_in_range(shrunk, 5, 15);
}

/* Damage. */

enum damage { MISSING, SHORTENED, REPLACED, CORRUPT_FRAME, UNREADABLE_END, CORRUPT_LEASE, OTHER_SEGMENT, DAMAGES };

static void damage(struct world *w, enum damage kind, int64_t batch_bytes)
{
    if (kind == MISSING || kind == REPLACED)
        assert_ok(w->test.env.vfs->ops->unlink(w->test.env.vfs, JOURNAL));
    if (kind == REPLACED)
        assert_ok(run(w, "C"));
    if (kind == SHORTENED)
        resize(w, JOURNAL, (int64_t)5 * BLOCK);
    if (kind == CORRUPT_FRAME)
        assert_ok(sim_disk_flip(w->disk, JOURNAL, 3 * BLOCK + 500, 1));
    if (kind == UNREADABLE_END)
        assert_ok(sim_disk_spoil(w->disk, JOURNAL, (int64_t)5 * BLOCK, 5 * BLOCK + 1));
    if (kind == CORRUPT_LEASE)
        assert_ok(sim_disk_flip(w->disk, LEASE, 20, 1));
    if (kind == OTHER_SEGMENT) {
        uint8_t bytes[8 * VALUE_BYTES];
        (void)disk_read(w->disk, "/a/t-1/00000000000000000000.log", bytes, sizeof(bytes));
        disk_put(w->disk, SEGMENT, bytes, (size_t)batch_bytes);
    }
}

static void count_losses(void *arg, const struct stele_history_event *event)
{
    *(int *)arg += strcmp(event->recovery_case, "lost-journal") == 0;
}

static void test_damage_is_a_loss_until_it_is_reported(void **state)
{
    static const int64_t batches[DAMAGES] = {1, 3, 1, 2, 3, 1, 1};
    struct world w;
    struct stele_stat stat;
    (void)state;
    for (enum damage kind = MISSING; kind < DAMAGES; kind++) {
        const int64_t bytes = begin_after_power_loss(&w, 1);
        damage(&w, kind, bytes);
        for (int starts = 0; starts < 3; starts++) {
            if (starts == 2)
                stele_lease_forget_loss(w.test.env.vfs, dirs[0]);
            crash(&w, SIM_DISK_ADVERSARIAL);
            assert_ok(start(&w));
            assert_int_equal(w.replicas[0].has_lost_journal, starts < 2);
            int losses = 0;
            assert_ok(stele_history_read(&w.test.env, dirs[0], count_losses, &losses));
            assert_true(starts > 0 || losses == 1);
            assert_int_equal(w.replicas[1].has_lost_journal, kind < CORRUPT_LEASE);
            assert_ok(w.test.env.vfs->ops->stat(w.test.env.vfs, SEGMENT, &stat));
            assert_int_equal(stat.bytes, batches[kind] * bytes);
            assert_int_equal(disk_has(w.disk, JOURNAL ".unreplayed-1"), kind != MISSING && kind != REPLACED);
        }
        end(&w);
    }
}

/* The segment keeps two batches. The end of the second is corrupt, and in turn also its length, or that of the first.
 */
static void test_entries_after_a_corrupt_batch_are_restored(void **state)
{
    struct world w;
    (void)state;
    for (int64_t batch = -1; batch < 2; batch++) {
        begin(&w, 1);
        assert_ok(run(&w, "C2L22"));
        const int64_t bytes = stele_log_bytes(w.replicas[0].log) / 4;
        crash(&w, SIM_DISK_ADVERSARIAL);
        resize(&w, SEGMENT, 2 * bytes);
        assert_ok(sim_disk_flip(w.disk, SEGMENT, 2 * bytes - 5, 1));
        if (batch >= 0)
            assert_ok(sim_disk_flip(w.disk, SEGMENT, batch * bytes + STELE_BATCH_POS_LENGTH, 1));
        assert_ok(start(&w));
        assert_int_equal(stele_log_damage_end(w.replicas[0].log, 1), 2);
        assert_int_equal(stele_log_damage_end(w.replicas[0].log, 2), 0);
        assert_int_equal(stele_log_end_offset(w.replicas[0].log), 4);
        assert_int_equal(stele_log_bytes(w.replicas[0].log), 4 * bytes);
        assert_true(w.replicas[0].has_lost_journal);
        end(&w);
    }
}

/* No later entry of the second log shows that it lacks one. */
static void test_a_corrupt_frame_is_no_torn_tail(void **state)
{
    struct world w;
    (void)state;
    for (int64_t block = 1; block <= 3; block += 2) {
        begin(&w, 1);
        assert_ok(run(&w, "C221"));
        crash(&w, SIM_DISK_KILL);
        assert_ok(sim_disk_flip(w.disk, JOURNAL, block * BLOCK + 500, 1));
        assert_ok(start(&w));
        assert_int_equal(w.replicas[1].has_lost_journal, block == 1);
        end(&w);
    }
}

static void test_the_checkpoint_reveals_a_rollback(void **state)
{
    struct world w;
    (void)state;
    (void)begin_after_power_loss(&w, 1);
    resize(&w, JOURNAL, (int64_t)3 * BLOCK);
    resize(&w, JOURNAL, STELE_JOURNAL_BYTES_MIN);
    assert_ok(start(&w));
    assert_int_equal(stele_log_damage_offset(w.replicas[0].log), 2);
    assert_int_equal(stele_log_end_offset(w.replicas[0].log), 4);
    end(&w);
}

static void test_inspection_changes_nothing(void **state)
{
    static const char *const paths[] = {"/a", "/a/t-0", "/a/t-0/", SEGMENT};
    struct world w;
    struct stele_journal_need need;
    (void)state;
    const int64_t bytes = begin_after_power_loss(&w, 1);
    assert_ok(open_log(&w, 1, false));
    const int64_t changes = disk_changes(w.disk);
    for (size_t i = 0; i < STELE_ARRAY_LEN(paths); i++) {
        assert_ok(stele_journal_inspect(&w.test.env, paths[i], &need));
        assert_int_equal(need.missing_bytes, 3 * bytes);
        assert_int_equal(need.lost_count, 0);
    }
    assert_int_equal(disk_changes(w.disk), changes);
    damage(&w, MISSING, bytes);
    assert_ok(stele_journal_inspect(&w.test.env, "/a", &need));
    assert_int_equal(need.lost_count, 1);
    end(&w);
}

static void test_a_lease_finds_a_journal_that_was_set_aside(void **state)
{
    struct world w;
    struct stele_journal_need need;
    (void)state;
    const int64_t bytes = begin_after_power_loss(&w, 1);
    assert_ok(w.test.env.vfs->ops->rename(w.test.env.vfs, JOURNAL, JOURNAL ".unreplayed-4"));
    disk_put_text(w.disk, JOURNAL ".unreplayed-2", "another");
    assert_ok(stele_journal_inspect(&w.test.env, dirs[0], &need));
    assert_int_equal(need.missing_bytes, 3 * bytes);
    assert_ok(stele_journal_replay_late(&w.test.env, &(struct stele_journal_dir){.path = "/a"}, 1, dirs[0]));
    start_and_check(&w);
    end(&w);
}

static void test_a_journal_is_kept_for_a_missing_segment(void **state)
{
    struct world w;
    (void)state;
    (void)begin_after_power_loss(&w, 1);
    assert_ok(w.test.env.vfs->ops->unlink(w.test.env.vfs, SEGMENT));
    replay(&w);
    assert_true(disk_has(w.disk, JOURNAL ".unreplayed-1"));
    end(&w);
}

/* What the journal must not take. */

static void test_what_takes_an_ordinary_flush(void **state)
{
    struct world w;
    (void)state;
    begin(&w, 1);
    assert_ok(run(&w, "C11"));
    assert_int_equal(w.journaled, 1);
    w.epoch++;
    assert_ok(run(&w, "1A"));
    assert_ok(sim_disk_flip(w.disk, SEGMENT, stele_log_bytes(w.replicas[0].log) - 5, 1));
    assert_ok(run(&w, "1"));
    assert_int_equal(w.journaled, 1);
    assert_ok(w.test.env.vfs->ops->unlink(w.test.env.vfs, LEASE));
    assert_ok(run(&w, "111"));
    assert_true(w.journaled == 2 && disk_has(w.disk, LEASE));
    damage(&w, MISSING, 0);
    assert_ok(run(&w, "1"));
    assert_true(w.journaled == 2 && w.refused == 3 && stele_journal_is_bypassed(&w.journal));
    end(&w);
}

static void test_a_swap_waits_for_the_end_of_the_lease(void **state)
{
    const struct stele_swap_range range = {.end_offset = 3};
    struct world w;
    struct stele_swap *swap = NULL;
    (void)state;
    begin(&w, 1);
    assert_ok(run(&w, "C222R"));
    struct stele_log *log = w.replicas[0].log;
    assert_int_equal(stele_swap_begin(log, &range, &swap), STELE_INVALID_ARGUMENT);
    assert_true(stele_log_has_stale_lease(log));
    assert_ok(run(&w, "B"));
    assert_int_equal(stele_log_swappable_end(log), 3);
    end(&w);
}

/* Later releases must read these. They were built from the description in journal_format.h, not by the encoder. */
static void test_golden_bytes(void **state)
{
    uint8_t golden[128], bytes[128] = {0};
    struct stele_journal_frame frame;
    struct stele_journal_entry entry;
    struct stele_reader entries;
    struct stele_lease lease;
    (void)state;
    const size_t count =
        stele_test_hex("e29eef1000000000000000400001000011223344556677880000000000020000000000000001e000"
                       "00000000000000070000012c00000004a1b2c3d464617461",
                       golden, sizeof(golden));
    assert_true(stele_journal_frame_parse(golden, &frame));
    assert_true(stele_journal_frame_check(&frame, golden, &entries));
    assert_true(frame.file_bytes == 65536 && frame.journal_id == 0x1122334455667788 && frame.position == 131072 &&
                frame.tail == 122880);
    assert_true(stele_journal_entry_next(&entries, &entry));
    assert_true(entry.lease_id == 7 && entry.pos == 300 && entry.count == 4 && entry.anchor_crc == 0xa1b2c3d4);
    stele_journal_entry_encode(&entry, bytes + STELE_JOURNAL_FRAME_HEADER_BYTES);
    memcpy(bytes + count - 4, entry.bytes, 4);
    stele_journal_frame_encode(&frame, bytes);
    assert_memory_equal(bytes, golden, count);

    (void)stele_test_hex("e40c48720000000011223344556677880000000000000007000000000000002a", golden, sizeof(golden));
    assert_true(stele_lease_parse(golden, &lease));
    assert_true(lease.journal_id == frame.journal_id && lease.id == 7 && lease.base_offset == 42);
    stele_lease_encode(&lease, bytes);
    assert_memory_equal(bytes, golden, STELE_LEASE_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_crash_at_every_call),
        cmocka_unit_test(test_error_at_every_call),
        cmocka_unit_test(test_replay_is_interrupted_at_every_call),
        cmocka_unit_test(test_an_open_replays_what_the_start_could_not),
        cmocka_unit_test(test_a_shrunk_journal_loses_nothing),
        cmocka_unit_test(test_damage_is_a_loss_until_it_is_reported),
        cmocka_unit_test(test_entries_after_a_corrupt_batch_are_restored),
        cmocka_unit_test(test_a_corrupt_frame_is_no_torn_tail),
        cmocka_unit_test(test_the_checkpoint_reveals_a_rollback),
        cmocka_unit_test(test_inspection_changes_nothing),
        cmocka_unit_test(test_a_lease_finds_a_journal_that_was_set_aside),
        cmocka_unit_test(test_a_journal_is_kept_for_a_missing_segment),
        cmocka_unit_test(test_what_takes_an_ordinary_flush),
        cmocka_unit_test(test_a_swap_waits_for_the_end_of_the_lease),
        cmocka_unit_test(test_golden_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
