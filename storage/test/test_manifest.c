/* The manifest of a log directory: its two files, when it is current, and what a log is compared with. */
#include "proto/metadata_record.h"
#include "storage/dirs/log_dirs.h"
#include "storage/files/deletion_mark.h"
#include "storage/inspect/verify.h"
#include "storage/log/log_scrub.h"
#include "storage/test/clean_world.h"
#include "storage/test/compacted_world.h"
#include "storage/test/disk_files.h"

#include <stdlib.h>
#include <string.h>

#define FIRST "/a/" STELE_MANIFEST_FILE
#define COPY "/a/" STELE_MANIFEST_COPY_FILE
#define REPLICAS "/a/" STELE_REPLICA_CHECKPOINT_FILE

enum { END = 24, FILE_BYTES = 16384 };

static const struct stele_uuid topic_id = {{0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x47, 0x88, 0x99, 1, 2, 3, 4, 5, 6, 7}};

/* The log directory. */

static enum stele_err try_open(struct log_world *w, struct stele_log_dirs **out_dirs)
{
    static const char *const paths[] = {"/a"};
    const struct stele_log_dirs_options options = {.env = &w->test.env, .paths = paths, .count = 1, .node_id = -1};
    return stele_log_dirs_open(&options, out_dirs, &w->error);
}

static struct stele_log_dirs *open_dirs(struct log_world *w)
{
    struct stele_log_dirs *dirs = NULL;
    assert_ok(try_open(w, &dirs));
    return dirs;
}

/* A formatted directory with the partition t-0, open. */
static struct stele_log_dirs *create_dirs(struct log_world *w)
{
    const struct stele_metadata_record format = {.kind = STELE_METADATA_FORMAT,
                                                 .u.format = {.format = "stele", .level = 1, .cluster_id = "c"}};
    const struct stele_batch_options options = world_options(-1, -1, 0);
    struct stele_log_dirs *dirs = open_dirs(w);
    struct stele_batch_builder *builder = stele_batch_builder_new(w->test.env.mem, &options);
    struct stele_buf *batch = NULL;
    struct stele_arena arena;
    uint8_t *value = NULL;
    size_t count = 0;
    stele_arena_init(&arena, w->test.env.mem, STELE_MEM_LOG, 0);
    assert_ok(stele_metadata_record_encode(&arena, &format, &value, &count));
    assert_ok(
        stele_batch_builder_add(builder, &(struct stele_record_in){.value = value, .value_bytes = (int32_t)count}));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    disk_make_dir(w->disk, "/a/__cluster_metadata-0");
    disk_put(w->disk, "/a/__cluster_metadata-0/00000000000000000000.log", batch->bytes, batch->count);
    stele_buf_unref(batch);
    stele_batch_builder_free(builder);
    stele_arena_deinit(&arena);
    assert_ok(stele_log_dirs_format(dirs, "MkU3OEVBNTcwNTJENDM2Qg", 1));
    disk_make_dir(w->disk, "/a/t-0");
    assert_ok(stele_partition_metadata_write(world_vfs(w), "/a/t-0", &topic_id, true));
    return dirs;
}

/* A round for t-0, which starts at `start` and has `segments` in its layout. */
static enum stele_err record(struct log_world *w, struct stele_log_dirs *dirs, int64_t start, int segments)
{
    struct stele_log_points points = {.topic = "t",
                                      .topic_id = topic_id,
                                      .recovery_point = 1000,
                                      .log_start_offset = start,
                                      .high_watermark = 1000,
                                      .extent = {true, 0, 0, start, 1000, 1000, 0, 0},
                                      .layout = stele_log_layout_new(w->test.env.mem, 0, segments, 0)};
    for (int i = 0; i < segments; i++)
        points.layout->segments[i] = (struct stele_layout_segment){i, i + 1, .bytes = (int32_t)start};
    const enum stele_err err = stele_log_dirs_checkpoint(dirs, &points, 1);
    const enum stele_err result = stele_log_dirs_checkpoint_replicas(dirs, &topic_id, &points, 1);
    stele_mem_free(w->test.env.mem, points.layout);
    return result == STELE_OK ? err : result;
}

static void create_recorded(struct log_world *w, int64_t start, int segments)
{
    struct stele_log_dirs *dirs = create_dirs(w);
    assert_ok(record(w, dirs, start, segments));
    stele_log_dirs_close(dirs);
}

/* What a start finds of t-0. Its layout is only to be compared with NULL. */
static struct stele_found_log find(struct log_world *w)
{
    struct stele_log_dirs *dirs = open_dirs(w);
    const struct stele_found_log found = *stele_log_dirs_found(dirs, 1);
    stele_log_dirs_close(dirs);
    return found;
}

static void expect(struct log_world *w, int64_t start, bool has_layout)
{
    const struct stele_found_log found = find(w);
    assert_int_equal(found.log_start_offset, start);
    assert_int_equal(found.layout != NULL, has_layout);
}

static void test_kafka_checkpoints_are_not_read(void **state)
{
    struct log_world *w = *state;
    create_recorded(w, 100, 1);
    disk_put_text(w->disk, "/a/" STELE_LOG_START_FILE, "0\n1\nt 0 900\n");
    disk_put_text(w->disk, "/a/" STELE_RECOVERY_POINT_FILE, "0\n1\nt 0 0\n");
    expect(w, 100, true);
    assert_int_equal(find(w).recovery_point, 1000);
}

/* The machine has restarted since the last round, so its page cache has another id. */
static void test_unrecovered_log_keeps_the_cache_id(void **state)
{
    static const struct stele_uuid new_id = {{7}};
    struct log_world *w = *state;
    create_recorded(w, 100, 3);
    for (int is_recovered = 0; is_recovered < 2; is_recovered++) {
        const struct stele_log_points points = {.topic = "t",
                                                .topic_id = topic_id,
                                                .extent = {true, 0, 0, 100, 1000, 1000, 0, 0},
                                                .is_unrecovered = !is_recovered};
        struct stele_log_dirs *dirs = open_dirs(w);
        assert_ok(stele_log_dirs_checkpoint_replicas(dirs, &new_id, &points, 1));
        stele_log_dirs_close(dirs);
        dirs = open_dirs(w);
        const struct stele_uuid recorded = stele_log_dirs_replicas(dirs)->cache_id;
        stele_log_dirs_close(dirs);
        assert_true(stele_uuid_equal(&recorded, is_recovered ? &new_id : &topic_id));
    }
}

/* A power loss took the only replica's unsynced records, up to and beyond its log start offset. Another one follows at
 * each call of the recovery. */
static void test_crash_while_recovery_replaces_every_segment(void **state)
{
    struct log_world *w = *state;
    world_fill(w, 3);
    world_drop(w);
    world_sync(w);
    bool has_struck = true;
    for (int64_t at = 1; has_struck; at++) {
        struct log_world copy;
        world_init(&copy, sim_disk_copy(w->disk));
        copy.open.log_start_offset = 5;
        copy.open.expected = (struct stele_log_extent){true, 0, 0, 5, 16, 16, 0, 0};
        sim_disk_seed(copy.disk, (uint64_t)at);
        sim_disk_arm(copy.disk, at, &(struct sim_disk_fault){.is_crash = true});
        const enum stele_err err = stele_log_open(&copy.open, &copy.log, &copy.report, &copy.error);
        has_struck = sim_disk_has_struck(copy.disk);
        assert_true(has_struck || err == STELE_OK);
        world_drop(&copy);
        sim_disk_crash(copy.disk, SIM_DISK_ADVERSARIAL);
        world_open(&copy);
        assert_int_equal(stele_log_damage_offset(copy.log), -1);
        assert_int_equal(stele_log_end_offset(copy.log), 5);
        world_deinit(&copy);
    }
}

static void test_either_copy_is_enough(void **state)
{
    struct log_world *w = *state;
    create_recorded(w, 100, 2);
    for (int64_t pos = 0; pos < 2 * 250; pos++) {
        struct log_world copy;
        world_init(&copy, sim_disk_copy(w->disk));
        assert_ok(sim_disk_flip(copy.disk, pos % 2 == 0 ? FIRST : COPY, pos / 2, 1));
        expect(&copy, 100, true);
        world_deinit(&copy);
    }
}

static void test_import_is_bounded_by_the_replica_checkpoint(void **state)
{
    struct log_world *w = *state;
    create_recorded(w, 100, 1);
    assert_ok(stele_manifest_remove(world_vfs(w), "/a"));
    disk_put_text(w->disk, "/a/" STELE_LOG_START_FILE, "0\n1\nt 0 900\n");
    disk_put_text(w->disk, "/a/" STELE_RECOVERY_POINT_FILE, "0\n1\nt 0 9000\n");
    expect(w, 100, false);
    assert_int_equal(find(w).recovery_point, 1000);
    assert_int_equal(w->test.traces[STELE_TRACE_MANIFEST_IGNORED], 2);

    /* As in a directory of Kafka. */
    assert_ok(world_vfs(w)->ops->unlink(world_vfs(w), REPLICAS));
    expect(w, 900, false);
}

static void test_an_older_release_outdates_it(void **state)
{
    struct log_world *w = *state;
    struct stele_replica_extent entry = {.topic_id = topic_id, .extent = {true, 0, 0, 50, 60, 60, 0, 0}};
    struct stele_replica_checkpoint older = {.mem = w->test.env.mem, .entries = &entry, .count = 1};
    create_recorded(w, 100, 1);
    assert_ok(stele_replica_checkpoint_write(&older, world_vfs(w), "/a"));
    expect(w, 50, false);
    assert_false(disk_has(w->disk, FIRST) || disk_has(w->disk, COPY));
    struct stele_log_dirs *dirs = open_dirs(w);
    assert_ok(record(w, dirs, 55, 1));
    stele_log_dirs_close(dirs);
    expect(w, 55, true);
}

static void test_old_copies_are_recognised(void **state)
{
    struct log_world *w = *state;
    uint8_t old[FILE_BYTES];
    struct stele_log_dirs *dirs = create_dirs(w);
    assert_ok(record(w, dirs, 100, 1));
    const size_t count = disk_read(w->disk, FIRST, old, sizeof(old));
    assert_ok(record(w, dirs, 200, 1));
    stele_log_dirs_close(dirs);
    disk_put(w->disk, COPY, old, count);
    expect(w, 200, true);
    disk_put(w->disk, FIRST, old, count);
    expect(w, 200, false);
}

static void test_update_on_a_full_disk(void **state)
{
    struct log_world *w = *state;
    struct stele_log_dirs *dirs = create_dirs(w);
    assert_ok(record(w, dirs, 100, 200));
    sim_disk_set_quota(w->disk, 0);
    assert_int_equal(record(w, dirs, 200, 240), STELE_NO_SPACE); /* for the other files */
    assert_int_equal(record(w, dirs, 300, 2000), STELE_NO_SPACE);
    stele_log_dirs_close(dirs);
    expect(w, 200, true);
}

/* From a state that an earlier crash or a corrupt file has left, with a crash at every call of an update. */
static void crash_in_an_update(struct log_world *w, int64_t start)
{
    bool has_struck = true;
    for (int64_t at = 1; has_struck; at++) {
        for (int round = 0; round < 3; round++) {
            struct log_world copy;
            world_init(&copy, sim_disk_copy(w->disk));
            struct stele_log_dirs *dirs = open_dirs(&copy);
            sim_disk_seed(copy.disk, (uint64_t)(at * 3 + round));
            sim_disk_arm(copy.disk, at, &(struct sim_disk_fault){.is_crash = true});
            const enum stele_err err = record(&copy, dirs, 300, 300);
            has_struck = sim_disk_has_struck(copy.disk);
            stele_log_dirs_close(dirs);
            sim_disk_crash(copy.disk, SIM_DISK_ADVERSARIAL);
            const struct stele_found_log found = find(&copy);
            assert_non_null(found.layout);
            assert_true(found.log_start_offset == 300 || (err != STELE_OK && found.log_start_offset == start));
            world_deinit(&copy);
        }
    }
}

static void test_crash_in_an_update(void **state)
{
    struct log_world *w = *state;
    create_recorded(w, 100, 300);
    assert_ok(sim_disk_flip(w->disk, COPY, 100, 1));
    crash_in_an_update(w, 100);
}

/* The process was killed between the write of one copy and its sync. The next start goes by that copy. */
static void test_what_a_start_has_read_is_durable(void **state)
{
    struct log_world *w = *state;
    struct stele_log_dirs *dirs = create_dirs(w);
    assert_ok(record(w, dirs, 100, 300));
    stele_log_dirs_close(dirs);
    for (int64_t at = 1; at < 60; at++) {
        struct log_world copy;
        world_init(&copy, sim_disk_copy(w->disk));
        dirs = open_dirs(&copy);
        sim_disk_arm(copy.disk, at, &(struct sim_disk_fault){.is_crash = true});
        assert_true(record(&copy, dirs, 200, 300) == STELE_OK || sim_disk_has_struck(copy.disk));
        stele_log_dirs_close(dirs);
        sim_disk_crash(copy.disk, SIM_DISK_KILL);
        const int64_t start = find(&copy).log_start_offset;
        sim_disk_crash(copy.disk, SIM_DISK_ADVERSARIAL);
        expect(&copy, start, true);
        world_deinit(&copy);
    }
}

static void test_corrupt_topic_id_counts_as_missing(void **state)
{
    struct log_world *w = *state;
    create_recorded(w, 100, 1);
    for (int has_manifest = 1; has_manifest >= 0; has_manifest--) {
        for (int bit = 0; bit < 43 * 8; bit += 3) {
            struct log_world copy;
            world_init(&copy, sim_disk_copy(w->disk));
            assert_ok(
                sim_disk_flip(copy.disk, "/a/t-0/" STELE_PARTITION_METADATA_FILE, bit / 8, (uint8_t)(1 << bit % 8)));
            const struct stele_found_log found = find(&copy);
            assert_true(stele_uuid_is_zero(&found.topic_id) || stele_uuid_equal(&found.topic_id, &topic_id));
            assert_int_equal(found.log_start_offset, 100);
            world_deinit(&copy);
        }
        assert_ok(stele_manifest_remove(world_vfs(w), "/a"));
    }
}

static void test_unreadable_partition_does_not_stop_the_start(void **state)
{
    struct log_world *w = *state;
    create_recorded(w, 100, 1);
    sim_disk_break(w->disk, "*t-0/*", 0, STELE_IO, 0);
    const struct stele_found_log found = find(w);
    assert_true(stele_uuid_equal(&found.topic_id, &topic_id));
    assert_int_equal(found.log_start_offset, 100);
    assert_ok(stele_manifest_remove(world_vfs(w), "/a"));
    const struct stele_found_log unknown = find(w);
    assert_true(unknown.is_unreadable && stele_uuid_is_zero(&unknown.topic_id));
}

static void test_unreadable_file_without_a_checksum_does_not_stop_the_start(void **state)
{
    static const char *const paths[] = {"/a/" STELE_META_PROPERTIES_FILE, "/a/" STELE_SERVED_EPOCH_FILE,
                                        "/a/" STELE_CLEAN_SHUTDOWN_FILE};
    struct log_world *w = *state;
    create_recorded(w, 100, 1);
    assert_ok(stele_clean_shutdown_write(world_vfs(w), "/a", 3));
    for (size_t i = 0; i < STELE_ARRAY_LEN(paths); i++)
        sim_disk_break(w->disk, paths[i], 1U << SIM_DISK_OPEN, STELE_IO, 0);
    const struct stele_found_log found = find(w);
    assert_true(found.log_start_offset == 100 && !found.was_clean);
    sim_disk_heal(w->disk);
    assert_ok(stele_manifest_remove(world_vfs(w), "/a"));
    sim_disk_break(w->disk, "/a/*-offset-checkpoint", 1U << SIM_DISK_OPEN, STELE_IO, 0);
    assert_null(find(w).layout);
}

static bool is_gone(void *arg, int32_t partition)
{
    (void)arg;
    return partition == 0;
}

static void test_entry_is_not_of_a_later_replica(void **state)
{
    struct log_world *w = *state;
    char path[STELE_PATH_BYTES];
    create_recorded(w, 100, 1);
    struct stele_log_dirs *dirs = open_dirs(w);
    assert_ok(stele_log_dirs_condemn(dirs, 0, "t", 0, &topic_id));
    assert_ok(stele_log_dirs_forget(dirs, "t", &(struct stele_log_dirs_gone){.is_gone = is_gone}));
    assert_ok(stele_log_dirs_create(dirs, 0, "t", 0, &topic_id, path));
    stele_log_dirs_close(dirs);
    expect(w, 0, false);
}

/* A log against its layout. It has the offsets 0 to 23 in four segments. */

static void fill(struct log_world *w)
{
    w->has_manifest = w->open.is_replicated = true;
    world_fill(w, END);
    world_checkpoint(w);
}

/* The first segment keeps the offsets 1 and 5. */
static void fill_cleaned(struct log_world *w)
{
    fill(w);
    world_clean(w, 0, 7, BIT(1) | BIT(5));
    world_checkpoint(w);
}

/* Offset 1 becomes 3, which looks like another gap. */
static void move_first_batch(struct log_world *w)
{
    assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, 7, 2));
}

static void scrub(struct log_world *w)
{
    struct stele_log_scrub step = {.end_offset = stele_log_end_offset(w->log), .max_bytes = 1};
    while (step.offset < step.end_offset) {
        enum stele_err err = stele_log_scrub_begin(w->log, &step);
        if (err == STELE_OK) {
            stele_log_scrub_work(&step);
            err = stele_log_scrub_end(w->log, &step);
        }
        assert_true(err == STELE_OK || err == STELE_END || err == STELE_DAMAGED_RANGE);
    }
}

static void test_scrubber_finds_a_base_offset_in_a_gap(void **state)
{
    struct log_world *w = *state;
    fill_cleaned(w);
    world_restart(w, true);
    scrub(w);
    assert_int_equal(stele_log_damage_offset(w->log), -1);
    move_first_batch(w);
    scrub(w);
    assert_int_equal(stele_log_damage_offset(w->log), 0); /* before a read finds it */
    assert_int_equal(world_refused(w), SPAN(0, 7));
}

static void test_recovery_finds_a_base_offset_in_a_gap(void **state)
{
    struct log_world *w = *state;
    fill_cleaned(w);
    move_first_batch(w);
    for (int round = 0; round < 2; round++) {
        world_reopen(w, round == 0 ? 0 : END, END);
        assert_int_equal(stele_log_damage_offset(w->log), 0);
        assert_int_equal(world_refused(w), SPAN(0, 7));
    }
}

static void test_scrubber_sums_an_imported_segment(void **state)
{
    struct log_world *w = *state;
    fill_cleaned(w);
    world_lose_manifest(w);
    world_restart(w, true);
    assert_int_equal(w->report.segments_scanned, 0);
    scrub(w);
    w->has_manifest = true;
    world_restart(w, true);
    move_first_batch(w);
    scrub(w);
    assert_int_equal(stele_log_damage_offset(w->log), 0);
}

static void test_cleaner_finds_a_base_offset_in_a_gap(void **state)
{
    struct clean_world *c = *state;
    struct log_world *w = &c->w;
    clean_write(c, "a b b b b b b b c |");
    assert_ok(clean_run(c));
    struct stele_segment *seg = stele_log_segment(w->log, 0);
    struct stele_batch_header header;
    int64_t pos = 0;
    assert_ok(stele_segment_find(seg, 1, &pos, &header));
    assert_int_equal(header.base_offset, 7);
    assert_ok(sim_disk_flip(w->disk, world_file(0, ".log").text, pos + 7, 2));
    clean_write(c, "a b |");
    assert_int_equal(clean_run(c), STELE_CORRUPT);
    assert_int_equal(stele_log_damage_offset(w->log), 0);
}

static void note_finding(void *arg, const struct stele_finding *finding)
{
    *(int *)arg +=
        strstr(finding->text, STELE_MANIFEST_FILE) != NULL || strstr(finding->path, STELE_MANIFEST_FILE) != NULL;
}

static int manifest_findings(struct log_world *w)
{
    int count = 0;
    struct stele_verify_report report;
    assert_ok(stele_verify(&w->test.env, "/a", &(struct stele_verify_options){.found = note_finding, .arg = &count},
                           &report));
    return count;
}

static void test_verify_compares_with_it(void **state)
{
    struct log_world *w = *state;
    struct stele_log_dirs *dirs = create_dirs(w);
    w->open.dir = "/a/t-0";
    fill_cleaned(w);
    struct stele_log_points points = {
        .topic = "t", .topic_id = topic_id, .high_watermark = END, .layout = stele_log_layout(w->log, END)};
    assert_ok(stele_log_dirs_checkpoint_replicas(dirs, &topic_id, &points, 1));
    stele_mem_free(w->test.env.mem, points.layout);
    stele_log_dirs_close(dirs);
    assert_int_equal(manifest_findings(w), 0);
    assert_ok(sim_disk_flip(w->disk, "/a/t-0/00000000000000000000.log", 7, 2));
    assert_int_equal(manifest_findings(w), 1);
    assert_ok(sim_disk_flip(w->disk, COPY, 60, 1));
    assert_int_equal(manifest_findings(w), 2);
}

/* The manifest is not updated for these. */

static void keep_layout(struct log_world *w)
{
    world_restart(w, false);
    w->has_manifest = false;
}

static void test_deletion_that_only_a_lost_state_file_knew(void **state)
{
    struct log_world *w = *state;
    const struct path path = world_path(STELE_LOG_STATE_FILE), backup = {"backup"};
    int deleted = 0;
    fill(w);
    keep_layout(w);
    world_copy(w, path, backup, 0);
    world_append(w, 7, 0); /* no flush reaches the segment at 21 */
    for (int is_rolled_back = 0; is_rolled_back < 2; is_rolled_back++) {
        stele_log_set_high_watermark(w->log, END + 7);
        assert_ok(stele_log_set_start_offset(w->log, 28));
        assert_ok(stele_log_retain(w->log, &deleted));
        assert_int_equal(deleted, 4);
        world_drop(w);
        if (is_rolled_back)
            world_restore(w, backup, path);
        else
            world_delete(w, path);
        world_restart(w, false);
        assert_int_equal(stele_log_damage_offset(w->log), -1);
        world_check_readable(w, 0, END);
        assert_true(world_has_only_known_names(w));
    }
}

/* Deletes the segments at 0 and 7 as a node with a full disk does. */
static void delete_and_unlink(struct log_world *w)
{
    int deleted = 0;
    sim_disk_set_quota(w->disk, 0);
    assert_ok(stele_log_set_start_offset(w->log, 14));
    assert_ok(stele_log_retain(w->log, &deleted));
    assert_ok(stele_deletion_mark_write(world_vfs(w), WORLD_DIR, 14));
    for (int64_t base_offset = 0; base_offset < 14; base_offset += 7)
        assert_ok(stele_segment_unlink_deleted(world_vfs(w), WORLD_DIR, base_offset));
    sim_disk_heal(w->disk);
}

static void test_deletion_mark_tells_a_deletion_from_a_loss(void **state)
{
    struct log_world *w = *state;
    const struct path path = world_path(STELE_LOG_STATE_FILE), backup = {"backup"};
    fill(w);
    keep_layout(w);
    world_copy(w, path, backup, 0);
    delete_and_unlink(w);
    for (int is_rolled_back = 0; is_rolled_back < 2; is_rolled_back++) {
        world_drop(w);
        if (is_rolled_back)
            world_restore(w, backup, path);
        else
            world_delete(w, path);
        world_restart(w, false);
        assert_int_equal(stele_log_damage_offset(w->log), -1);
        world_check_readable(w, 14, END);
    }
    world_drop(w);
    world_delete(w, path);
    world_delete(w, world_file(14, ".log"));
    world_open(w);
    world_check_damaged(w, 14, 20);
}

static void lose_first_segments(struct log_world *w)
{
    world_drop(w);
    world_delete(w, world_file(0, ".log"));
    world_delete(w, world_file(7, ".log"));
    world_open(w);
    world_check_damaged(w, 0, 13);
}

static void test_restart_below_the_deletion_mark_removes_it(void **state)
{
    struct log_world *w = *state;
    fill(w);
    delete_and_unlink(w);
    assert_ok(stele_log_restart_at(w->log, 0));
    world_append(w, END, 0);
    world_checkpoint(w);
    lose_first_segments(w);
}

static void test_stale_deletion_mark_deletes_and_hides_nothing(void **state)
{
    struct log_world *w = *state;
    fill(w);
    assert_ok(stele_deletion_mark_write(world_vfs(w), WORLD_DIR, 14));
    world_restart(w, false);
    world_check_readable(w, 0, END);
    lose_first_segments(w);
}

static void test_swap_of_the_same_size_is_no_damage(void **state)
{
    struct log_world *w = *state;
    fill(w);
    keep_layout(w);
    assert_ok(stele_log_flush(w->log));
    world_clean(w, 0, 14, SPAN(7, 14));
    world_reopen(w, 0, END);
    assert_int_equal(stele_log_damage_offset(w->log), -1);
}

/* A power loss took the recorded batches. The only replica has reused their offsets and compacted them. */
static void test_swap_does_not_confirm_recorded_epochs(void **state)
{
    struct log_world *w = *state;
    w->has_manifest = true;
    world_fill(w, END);
    stele_log_set_high_watermark(w->log, END);
    keep_layout(w);
    w->open.expected.high_watermark = END;
    assert_ok(stele_log_truncate(w->log, 7));
    world_append(w, END - 7, 2);
    stele_log_set_high_watermark(w->log, END);
    assert_ok(stele_log_flush(w->log));
    world_clean(w, 14, 21, 0);
    world_reopen(w, 7, 7);
    assert_int_equal(stele_epoch_cache_epoch_at(stele_log_epochs(w->log), 7), 2);
    assert_int_equal(stele_log_damage_offset(w->log), -1);
    world_check_readable(w, 0, 14);
}

static void test_truncation_above_the_high_watermark_is_no_damage(void **state)
{
    struct log_world *w = *state;
    w->open.is_replicated = true;
    world_fill(w, END);
    stele_log_set_high_watermark(w->log, 10);
    struct stele_log_layout *of_open = stele_log_layout(w->log, INT64_MAX);
    assert_int_equal(of_open->end_offset, 10);
    stele_mem_free(w->test.env.mem, of_open);
    w->has_manifest = true;
    world_stop(w);
    w->has_manifest = false;
    w->open.high_watermark = 10;
    world_open(w);
    assert_ok(stele_log_truncate(w->log, 10));
    world_append(w, END - 10, 1);
    world_reopen(w, 7, 10);
    world_check_readable(w, 0, END);
}

static void test_salvaged_log_is_imported(void **state)
{
    struct log_world *w = *state;
    fill(w);
    keep_layout(w);
    assert_ok(stele_log_truncate(w->log, 10));
    world_append(w, END - 10, 1);
    assert_ok(stele_log_mark_salvaged(w->log));
    world_restart(w, true);
    world_check_readable(w, 0, END);
}

/* Its last batch is in place, so only the size shows it. */
static void test_segment_of_another_size_is_scanned(void **state)
{
    struct log_world *w = *state;
    uint8_t bytes[WORLD_SEGMENT_BYTES];
    w->open.config.index_interval_bytes = WORLD_SEGMENT_BYTES;
    fill(w);
    const size_t batch = (size_t)world_pos(w, 1, 0);
    world_stop(w);
    const size_t count = disk_read(w->disk, world_file(7, ".log").text, bytes, sizeof(bytes));
    memmove(bytes + batch, bytes + 2 * batch, count - 2 * batch);
    disk_put(w->disk, world_file(7, ".log").text, bytes, count - batch);
    world_open(w);
    assert_int_equal(stele_log_damage_offset(w->log), 8);
}

/* A deleted topic of the same name had other records at the same offsets. */
static void test_segment_of_another_topic_is_damage(void **state)
{
    struct log_world *w = *state;
    uint8_t bytes[WORLD_SEGMENT_BYTES];
    size_t count = 0;
    for (int offset = 0; offset < 3; offset++) {
        struct stele_buf *batch = world_build_abort(w, 7);
        stele_put_i64(batch->bytes, offset);
        stele_put_i32(batch->bytes + STELE_BATCH_PREFIX_BYTES, 0); /* the leader epoch */
        memcpy(bytes + count, batch->bytes, batch->count);
        count += batch->count;
        stele_buf_unref(batch);
    }
    for (int is_sealed = 0; is_sealed <= 1; is_sealed++) {
        w = *state;
        w->has_manifest = true;
        world_fill(w, 3);
        if (is_sealed)
            assert_ok(stele_log_roll(w->log, STELE_REASON_SIZE));
        world_stop(w);
        assert_int_not_equal(world_size(w, world_file(0, ".log")), count);
        disk_put(w->disk, world_file(0, ".log").text, bytes, count);
        world_open(w);
        world_check_damaged(w, 0, 2);
        assert_int_equal(world_tear_down(state), 0);
        assert_int_equal(world_set_up(state), 0);
    }
}

static void test_stray_swap_replaces_no_recorded_segment(void **state)
{
    struct log_world *w = *state;
    fill(w);
    const int64_t batch = world_pos(w, 1, 0);
    world_stop(w);
    world_copy(w, world_file(7, ".log"), world_file(7, ".log.swap"), 0);
    world_resize(w, world_file(7, ".log.swap"), batch);
    world_open(w);
    assert_false(w->report.found_damage);
    assert_false(world_has(w, world_file(7, ".log.swap")));
    world_check_readable(w, 0, END);
}

/* As the metadata log is closed with a batch that is not committed. */
static void test_tail_beyond_the_manifest_is_no_wrong_index(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_stop(w);
    w->open.high_watermark = w->layout->end_offset = w->layout->high_watermark = END - 1;
    w->layout->segment_count--;
    world_open(w);
    assert_int_equal(w->report.segments_scanned, 1);
    assert_int_equal(w->test.traces[STELE_TRACE_LOG_INDEX_REBUILT], 0);
    world_check_readable(w, 0, END - 1);
}

static void test_padding_is_not_logged_as_a_truncation(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_stop(w);
    const int64_t bytes = world_size(w, world_file(7, ".log"));
    world_write(w, world_file(7, ".log"), (const char[100]){0}, 100, bytes);
    world_open(w);
    assert_int_equal(world_size(w, world_file(7, ".log")), bytes);
    assert_int_equal(w->test.traces[STELE_TRACE_LOG_TRUNCATED], 0);
    world_check_readable(w, 0, END);
}

static void test_clean_start_reads_no_sealed_segment(void **state)
{
    struct log_world *w = *state;
    fill(w);
    for (int has_manifest = 1; has_manifest >= 0; has_manifest--) {
        world_restart(w, true);
        assert_int_equal(w->report.segments_scanned, 0);
        world_lose_manifest(w);
    }
}

static void test_wrong_file_of_epochs_is_rewritten(void **state)
{
    struct log_world *w = *state;
    fill(w);
    for (int has_manifest = 1; has_manifest >= 0; has_manifest--) {
        world_stop(w);
        disk_put_text(w->disk, world_path(STELE_LEADER_EPOCH_FILE).text, "0\n2\n0 0\n4 9\n");
        world_open(w);
        world_check_readable(w, 0, END);
        world_restart(w, true);
        disk_assert_text(w->disk, world_path(STELE_LEADER_EPOCH_FILE).text, "0\n1\n0 0\n");
        world_lose_manifest(w);
    }
}

/* Release 0.5 has left a checksum of the epochs, so not even two corrupt ones in a row refute their file. */
static void test_import_keeps_checksummed_epochs(void **state)
{
    struct log_world *w = *state;
    fill(w);
    const int64_t positions[] = {world_pos(w, END - 2, 21), world_pos(w, END - 1, 21)};
    world_lose_manifest(w);
    world_stop(w);
    for (size_t i = 0; i < STELE_ARRAY_LEN(positions); i++)
        world_flip(w, world_file(21, ".log"), positions[i] + STELE_BATCH_POS_EPOCH + 3);
    world_open(w);
    assert_int_equal(stele_log_damage_offset(w->log), END - 2);
}

static void test_compacted_log_of_kafka_is_imported(void **state)
{
    static const char *const own[] = {STELE_COMPACTION_FILE, STELE_LOG_STATE_FILE, STELE_HISTORY_FILE};
    struct log_world *w = *state;
    w->open.config.cleanup_compact = true;
    fill_cleaned(w);
    world_lose_manifest(w);
    world_stop(w);
    for (size_t i = 0; i < STELE_ARRAY_LEN(own); i++)
        world_delete(w, world_path(own[i]));
    w->open.expected = (struct stele_log_extent){.is_known = false};
    world_open(w);
    assert_int_equal(w->report.segments_scanned, 0);
    w->has_manifest = true;
    for (int round = 0; round < 3; round++) {
        scrub(w);
        assert_int_equal(world_offsets(w), BIT(1) | BIT(5) | SPAN(7, END));
        world_checkpoint(w);
        world_restart(w, round == 1);
    }
}

static void test_mark_of_a_full_disk_deletes_nothing(void **state)
{
    struct log_world *w = *state;
    fill(w);
    world_stop(w);
    world_delete(w, world_path(STELE_LOG_STATE_FILE));
    disk_put_text(w->disk, world_path(STELE_LOG_STATE_FILE ".first=14").text, "");
    world_open(w);
    world_check_readable(w, 0, END);
}

static void expect_identity(struct log_world *w, const struct stele_meta_properties *expected)
{
    struct stele_meta_properties found;
    struct stele_log_dirs *dirs = open_dirs(w);
    assert_true(stele_log_dirs_identity(dirs, &found));
    stele_log_dirs_close(dirs);
    for (int i = 0; i < 2; i++) { /* and in the file */
        assert_string_equal(found.cluster_id, expected->cluster_id);
        assert_string_equal(found.directory_id, expected->directory_id);
        assert_int_equal(found.node_id, expected->node_id);
        assert_ok(stele_meta_properties_read(world_vfs(w), w->test.env.mem, "/a", &found, NULL));
    }
}

static void test_identity_is_restored(void **state)
{
    static const char path[] = "/a/" STELE_META_PROPERTIES_FILE;
    struct log_world *w = *state;
    struct stele_meta_properties properties;
    uint8_t text[256];
    create_recorded(w, 5, 1);
    assert_ok(stele_meta_properties_read(world_vfs(w), w->test.env.mem, "/a", &properties, NULL));
    const size_t count = sim_disk_peek(w->disk, path, text, sizeof(text), 0);
    for (size_t bit = 0; bit < 8 * count; bit++) {
        disk_put(w->disk, path, text, count);
        assert_ok(sim_disk_flip(w->disk, path, (int64_t)bit / 8, (uint8_t)(1U << bit % 8)));
        expect_identity(w, &properties);
    }
    assert_ok(world_vfs(w)->ops->unlink(world_vfs(w), path));
    expect_identity(w, &properties);
    strcpy(properties.cluster_id, "AAAAAAAAAAAAAAAAAAAAAQ"); /* as stele quorum recover does */
    assert_ok(stele_meta_properties_write(world_vfs(w), "/a", &properties, 0));
    expect_identity(w, &properties);
}

/* Leaves the identity only in the manifest, which an older release has outdated if `is_outdated`. */
static struct stele_meta_properties lose_properties(struct log_world *w, bool is_outdated)
{
    struct stele_replica_checkpoint older = {.mem = w->test.env.mem};
    struct stele_meta_properties properties;
    create_recorded(w, 5, 1);
    assert_ok(stele_meta_properties_read(world_vfs(w), w->test.env.mem, "/a", &properties, NULL));
    assert_ok(stele_vfs_replace(world_vfs(w), "/a", STELE_META_PROPERTIES_FILE, "#", 1));
    if (is_outdated)
        assert_ok(stele_replica_checkpoint_write(&older, world_vfs(w), "/a"));
    return properties;
}

static void test_identity_outlasts_an_outdated_manifest(void **state)
{
    struct log_world *w = *state, copy;
    const struct stele_meta_properties properties = lose_properties(w, true);
    bool has_struck = true;
    for (int64_t at = 1; has_struck; at++) {
        struct stele_log_dirs *dirs = NULL;
        world_init(&copy, sim_disk_copy(w->disk));
        sim_disk_arm(copy.disk, at, &(struct sim_disk_fault){.is_crash = true});
        if (try_open(&copy, &dirs) == STELE_OK)
            stele_log_dirs_close(dirs);
        has_struck = sim_disk_has_struck(copy.disk);
        sim_disk_crash(copy.disk, SIM_DISK_KILL);
        expect_identity(&copy, &properties);
        world_deinit(&copy);
    }
}

static void test_identity_is_restored_when_there_is_room(void **state)
{
    struct log_world *w = *state;
    const struct stele_meta_properties properties = lose_properties(w, false);
    sim_disk_set_quota(w->disk, 0);
    struct stele_log_dirs *dirs = open_dirs(w);
    sim_disk_set_quota(w->disk, -1);
    assert_ok(record(w, dirs, 6, 1));
    stele_log_dirs_close(dirs);
    assert_ok(stele_manifest_remove(world_vfs(w), "/a"));
    expect_identity(w, &properties);
}

static void test_served_epoch_does_not_fall(void **state)
{
    struct log_world *w = *state;
    struct stele_log_dirs *dirs = create_dirs(w);
    assert_ok(stele_log_dirs_mark_served(dirs, 7));
    assert_ok(record(w, dirs, 5, 1));
    stele_log_dirs_close(dirs);
    assert_ok(stele_served_epoch_write(world_vfs(w), "/a", 3));
    dirs = open_dirs(w);
    assert_int_equal(stele_log_dirs_served_epoch(dirs, 0), 7);
    stele_log_dirs_close(dirs);
    assert_ok(stele_manifest_remove(world_vfs(w), "/a"));
    dirs = open_dirs(w);
    assert_int_equal(stele_log_dirs_served_epoch(dirs, 0), 7);
    stele_log_dirs_close(dirs);
}

static void test_served_epoch_is_recorded_without_a_round(void **state)
{
    struct log_world *w = *state;
    struct stele_log_dirs *dirs = create_dirs(w);
    assert_ok(stele_log_dirs_mark_served(dirs, 7));
    assert_ok(record(w, dirs, 5, 1));
    assert_ok(stele_log_dirs_mark_served(dirs, 9));
    stele_log_dirs_close(dirs);
    sim_disk_crash(w->disk, SIM_DISK_ADVERSARIAL);
    assert_ok(world_vfs(w)->ops->unlink(world_vfs(w), "/a/" STELE_SERVED_EPOCH_FILE));
    dirs = open_dirs(w);
    assert_int_equal(stele_log_dirs_served_epoch(dirs, 0), 9);
    stele_log_dirs_close(dirs);
    expect(w, 5, true);
}

static void test_served_epoch_does_not_renew_old_copies(void **state)
{
    struct log_world *w = *state;
    uint8_t old[FILE_BYTES];
    struct stele_log_dirs *dirs = create_dirs(w);
    assert_ok(record(w, dirs, 100, 1));
    const size_t count = disk_read(w->disk, FIRST, old, sizeof(old));
    assert_ok(record(w, dirs, 200, 1));
    disk_put(w->disk, FIRST, old, count);
    disk_put(w->disk, COPY, old, count);
    assert_ok(stele_log_dirs_mark_served(dirs, 9));
    stele_log_dirs_close(dirs);
    expect(w, 200, false);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, world_set_up, world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_kafka_checkpoints_are_not_read),
        TEST(test_unrecovered_log_keeps_the_cache_id),
        TEST(test_crash_while_recovery_replaces_every_segment),
        TEST(test_either_copy_is_enough),
        TEST(test_import_is_bounded_by_the_replica_checkpoint),
        TEST(test_an_older_release_outdates_it),
        TEST(test_old_copies_are_recognised),
        TEST(test_update_on_a_full_disk),
        TEST(test_crash_in_an_update),
        TEST(test_what_a_start_has_read_is_durable),
        TEST(test_corrupt_topic_id_counts_as_missing),
        TEST(test_identity_is_restored),
        TEST(test_identity_outlasts_an_outdated_manifest),
        TEST(test_identity_is_restored_when_there_is_room),
        TEST(test_served_epoch_does_not_fall),
        TEST(test_served_epoch_is_recorded_without_a_round),
        TEST(test_served_epoch_does_not_renew_old_copies),
        TEST(test_unreadable_partition_does_not_stop_the_start),
        TEST(test_unreadable_file_without_a_checksum_does_not_stop_the_start),
        TEST(test_entry_is_not_of_a_later_replica),
        TEST(test_scrubber_finds_a_base_offset_in_a_gap),
        TEST(test_recovery_finds_a_base_offset_in_a_gap),
        TEST(test_scrubber_sums_an_imported_segment),
        cmocka_unit_test_setup_teardown(test_cleaner_finds_a_base_offset_in_a_gap, clean_set_up, clean_tear_down),
        TEST(test_verify_compares_with_it),
        TEST(test_deletion_that_only_a_lost_state_file_knew),
        TEST(test_deletion_mark_tells_a_deletion_from_a_loss),
        TEST(test_restart_below_the_deletion_mark_removes_it),
        TEST(test_stale_deletion_mark_deletes_and_hides_nothing),
        TEST(test_swap_of_the_same_size_is_no_damage),
        TEST(test_swap_does_not_confirm_recorded_epochs),
        TEST(test_truncation_above_the_high_watermark_is_no_damage),
        TEST(test_salvaged_log_is_imported),
        TEST(test_segment_of_another_size_is_scanned),
        TEST(test_segment_of_another_topic_is_damage),
        TEST(test_stray_swap_replaces_no_recorded_segment),
        TEST(test_tail_beyond_the_manifest_is_no_wrong_index),
        TEST(test_padding_is_not_logged_as_a_truncation),
        TEST(test_clean_start_reads_no_sealed_segment),
        TEST(test_wrong_file_of_epochs_is_rewritten),
        TEST(test_import_keeps_checksummed_epochs),
        TEST(test_compacted_log_of_kafka_is_imported),
        TEST(test_mark_of_a_full_disk_deletes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
