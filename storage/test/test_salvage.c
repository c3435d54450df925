/* Salvage: copies of one log are taken at different times, damaged, and put together again. */
#include "storage/files/checkpoint.h"
#include "storage/files/log_state.h"
#include "storage/files/manifest.h"
#include "storage/inspect/salvage.h"
#include "storage/inspect/verify.h"
#include "storage/recovery/set_aside.h"
#include "storage/test/clean_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { COPIES = 3, BATCHES_MAX = 256, LOG_BYTES_MAX = 1 << 17, SEEDS = 100 };
#define OUT "out"
static const char *const dirs[COPIES] = {"a/t-0", "b/t-0", "c/t-0"};

/* The batches of a directory's segments. */
struct contents {
    struct place {
        struct path path;
        int64_t pos, bytes, base, end;
        const uint8_t *batch;
    } * places;
    int count;
    uint8_t *bytes;
    size_t used;
    struct clean_world *c;
    const char *dir;
};

static struct path join(const char *dir, const char *name)
{
    struct path path;
    assert_ok(stele_path_join(path.text, dir, name));
    return path;
}

static void read_segment(void *arg, const char *name)
{
    struct contents *contents = arg;
    if (strlen(name) != 24 || strcmp(name + 20, ".log") != 0)
        return;
    const struct path path = join(contents->dir, name);
    uint8_t *bytes = contents->bytes + contents->used;
    const size_t count = sim_disk_peek(contents->c->w.disk, path.text, bytes, LOG_BYTES_MAX - contents->used, 0);
    contents->used += count;
    for (int64_t pos = 0; pos < (int64_t)count; pos += stele_batch_size(bytes + pos)) {
        struct stele_batch_header header;
        assert_ok(stele_batch_check(bytes + pos, (size_t)stele_batch_size(bytes + pos), &header));
        assert_true(contents->count < BATCHES_MAX);
        contents->places[contents->count++] = (struct place){.path = path,
                                                             .pos = pos,
                                                             .bytes = stele_batch_size(bytes + pos),
                                                             .base = header.base_offset,
                                                             .end = stele_batch_last_offset(&header) + 1,
                                                             .batch = bytes + pos};
    }
}

static struct contents read_contents(struct clean_world *c, const char *dir)
{
    struct contents contents = {
        .c = c, .dir = dir, .places = malloc(BATCHES_MAX * sizeof(struct place)), .bytes = malloc(LOG_BYTES_MAX)};
    assert_true(contents.places != NULL && contents.bytes != NULL);
    sim_disk_peek_names(c->w.disk, dir, read_segment, &contents);
    return contents;
}

static void free_contents(struct contents *contents)
{
    free(contents->places);
    free(contents->bytes);
}

static const struct place *find(const struct contents *contents, int64_t base)
{
    for (int i = 0; i < contents->count; i++) {
        if (contents->places[i].base == base)
            return &contents->places[i];
    }
    return NULL;
}

struct copying {
    struct clean_world *c;
    const char *to;
};

static enum stele_err copy_file(void *arg, const char *name)
{
    const struct copying *copying = arg;
    struct log_world *w = &copying->c->w;
    uint8_t *bytes = NULL;
    size_t count = 0;
    assert_ok(stele_vfs_read_whole(world_vfs(w), w->test.env.mem, STELE_MEM_TOOL, world_path(name).text, LOG_BYTES_MAX,
                                   &bytes, &count));
    assert_ok(stele_vfs_replace(world_vfs(w), copying->to, name, bytes, count));
    stele_mem_free(w->test.env.mem, bytes);
    return STELE_OK;
}

/* Takes a copy of the log as a clean stop leaves it. */
static void take_copy(struct clean_world *c, int copy)
{
    struct stele_vfs *vfs = world_vfs(&c->w);
    world_stop(&c->w);
    assert_ok(vfs->ops->mkdir(vfs, (char[]){dirs[copy][0], 0}));
    assert_ok(vfs->ops->mkdir(vfs, dirs[copy]));
    assert_ok(vfs->ops->list(vfs, WORLD_DIR, copy_file, &(struct copying){.c = c, .to = dirs[copy]}));
    world_open(&c->w);
}

static void set_point(struct clean_world *c, int copy, const char *name, int offset)
{
    char text[32];
    const int length = snprintf(text, sizeof(text), "0\n1\nt 0 %d\n", offset);
    assert_ok(stele_vfs_replace(world_vfs(&c->w), (char[]){dirs[copy][0], 0}, name, text, (size_t)length));
}

/* Flips bits of a byte of the batch at `base`. Earlier flips in that copy must have been in base offsets or epochs. */
static void flip(struct clean_world *c, int copy, int64_t base, int64_t at, uint8_t mask)
{
    struct contents contents = read_contents(c, dirs[copy]);
    const struct place *place = find(&contents, base);
    assert_non_null(place);
    assert_ok(sim_disk_flip(c->w.disk, place->path.text, place->pos + at, mask));
    free_contents(&contents);
}

static void corrupt(struct clean_world *c, int copy, int64_t base)
{
    flip(c, copy, base, STELE_BATCH_POS_MAX_TIMESTAMP, 1);
}

/* Takes the log back to `offset`, as a follower truncates. */
static void truncate_to(struct clean_world *c, int64_t offset)
{
    assert_ok(stele_log_truncate(c->w.log, offset));
    keyed_adopt(&c->model, c->w.log);
}

struct outcome {
    enum stele_err err;
    struct stele_error error;
    struct stele_salvage_report report;
    char text[2048]; /* "a0-3 ?4-4 b5-9": copied and missing; "!b7-9": diverged; "~b7-9": stale */
};

static void note_range(void *arg, const struct stele_salvage_range *range)
{
    static const char *const marks[] = {"", "?", "!", "~"};
    char *text = ((struct outcome *)arg)->text;
    const size_t used = strlen(text);
    (void)snprintf(text + used, 2048 - used, "%s%s%.1s%d-%d", used > 0 ? " " : "", marks[range->kind],
                   range->dir != NULL ? range->dir : "", (int)range->first_offset, (int)range->last_offset);
}

static struct outcome salvage(struct clean_world *c, int count, const char *output)
{
    struct outcome outcome = {.text = ""};
    const struct stele_salvage_options options = {
        .inputs = dirs, .input_count = count, .output = output, .found = note_range, .arg = &outcome};
    outcome.err = stele_salvage(&c->w.test.env, &options, &outcome.report, &outcome.error);
    return outcome;
}

static void refuse_finding(void *arg, const struct stele_finding *finding)
{
    (void)arg;
    fail_msg("%s:%lld: %s", finding->path, (long long)finding->pos, finding->text);
}

/* After a power loss, the output verifies and opens as an intact log in place of the world's. */
static void open_output(struct clean_world *c, const struct outcome *outcome)
{
    struct stele_verify_report report;
    if (outcome->err != STELE_OK)
        fail_msg("%s: %s", outcome->text, outcome->error.text);
    world_drop(&c->w);
    sim_disk_crash(c->w.disk, SIM_DISK_ADVERSARIAL);
    assert_ok(stele_verify(&c->w.test.env, OUT, &(struct stele_verify_options){.found = refuse_finding}, &report));
    c->w.open.dir = OUT;
    c->w.open.expected = (struct stele_log_extent){.is_known = false};
    c->w.open.is_replicated = true;
    world_reopen(&c->w, 0, outcome->report.end_offset);
    assert_int_equal(stele_log_damage_offset(c->w.log), -1);
    assert_int_equal(stele_log_end_offset(c->w.log), outcome->report.end_offset);
}

static void expect(struct clean_world *c, int count, const char *text)
{
    const struct outcome outcome = salvage(c, count, OUT);
    assert_string_equal(outcome.text, text);
    open_output(c, &outcome);
}

static void test_copies_that_are_damaged_in_different_places_give_the_whole_log(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b c | d e ^ f | g h");
    for (int i = 0; i < COPIES; i++)
        take_copy(c, i);
    corrupt(c, 0, 1);
    corrupt(c, 1, 4);
    corrupt(c, 2, 7);
    expect(c, 3, "b0-2 a3-7");
    clean_expect(c, "0a 1b 2c 3d 4e 5f 6g 7h");
    assert_int_equal(stele_log_segment_count(c->w.log), 3);
}

static void test_missing_offsets_become_gaps_and_are_not_assigned_again(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b c d | e f | g h");
    take_copy(c, 0);
    flip(c, 0, 7, 7, 0x40);
    corrupt(c, 0, 0);
    world_delete(&c->w, join(dirs[0], "00000000000000000004.log"));
    expect(c, 1, "?0-0 a1-3 ?4-5 a6-6 ?7-7");
    assert_int_equal(stele_log_start_offset(c->w.log), 0);
}

static void test_a_missing_marker_does_not_join_two_transactions(void **state)
{
    struct clean_world *c = *state;
    struct stele_aborted_txn *txns = NULL;
    struct stele_slice slice;
    size_t count = 0;
    clean_write(c, "x 3:a 4:b 3- 3:c 3+ 4+");
    take_copy(c, 0);
    corrupt(c, 0, 3);
    const struct outcome outcome = salvage(c, 1, OUT);
    assert_string_equal(outcome.text, "a0-2 ?3-3 a4-6");
    assert_true(outcome.report.aborted_txns == 1 && outcome.report.undecided_txns == 1);
    open_output(c, &outcome);
    assert_ok(stele_log_read(c->w.log, &(struct stele_read){.bound = 7, .max_bytes = 1 << 20}, &slice));
    assert_ok(stele_log_aborted(c->w.log, 0, &slice, &txns, &count));
    assert_true(count == 1 && txns[0].first_offset == 1 && txns[0].last_offset == 3);
    stele_mem_free(c->w.test.env.mem, txns);
    stele_slice_release(&slice);
}

static void test_a_salvaged_log_can_be_completed_later(void **state)
{
    struct clean_world *c = *state;
    struct stele_vfs *vfs = world_vfs(&c->w);
    clean_write(c, "a b c d e f");
    take_copy(c, 0);
    take_copy(c, 1);
    corrupt(c, 0, 2);
    corrupt(c, 1, 4);
    assert_ok(salvage(c, 1, "first").err);
    assert_ok(vfs->ops->rename(vfs, dirs[0], "damaged"));
    assert_ok(vfs->ops->rename(vfs, "first", dirs[0]));
    assert_string_equal(salvage(c, 1, NULL).text, "a0-1 ?2-2 a3-5");
    expect(c, 2, "b0-3 a4-5");
    clean_expect(c, "0a 1b 2c 3d 4e 5f");
}

static void test_a_corrupt_base_offset_or_epoch_is_damage(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b c d e f g h i j");
    take_copy(c, 0);
    take_copy(c, 1);
    flip(c, 0, 9, STELE_BATCH_POS_EPOCH + 1, 1);
    flip(c, 0, 2, 7, 4);
    corrupt(c, 1, 6);
    expect(c, 2, "b0-5 a6-8 b9-9");
    clean_expect(c, "0a 1b 2c 3d 4e 5f 6g 7h 8i 9j");
}

static void test_a_diverged_tail_never_fills_a_hole(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b x y z x");
    take_copy(c, 0);
    truncate_to(c, 2);
    clean_write(c, "^ c d e");
    take_copy(c, 1);
    corrupt(c, 1, 2);
    expect(c, 2, "!a2-5 a0-1 ?2-2 b3-4");
}

static void test_committed_records_beat_a_higher_epoch(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b c d");
    take_copy(c, 0);
    truncate_to(c, 2);
    clean_write(c, "^ x");
    take_copy(c, 1);
    assert_string_equal(salvage(c, 2, NULL).text, "!a2-3 a0-1 b2-2");
    set_point(c, 0, STELE_HIGH_WATERMARK_FILE, 3);
    set_point(c, 1, STELE_HIGH_WATERMARK_FILE, 2);
    const struct outcome outcome = salvage(c, 2, NULL);
    assert_string_equal(outcome.text, "!b2-2 a0-3");
    assert_int_equal(outcome.report.high_watermark, 3);
}

static void test_the_end_of_an_epoch_in_a_hole_needs_a_committed_copy(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b c");
    take_copy(c, 0);
    clean_write(c, "^ d e");
    take_copy(c, 1);
    corrupt(c, 1, 2);
    assert_string_equal(salvage(c, 2, NULL).text, "!a2-2 a0-1 ?2-2 b3-4");
    set_point(c, 0, STELE_HIGH_WATERMARK_FILE, 3);
    expect(c, 2, "a0-2 b3-4");
}

/* Recovery rebuilds the epochs around a hole, which then grows. The file ends the first epoch at 4 instead of 2, and
 * nothing shows that it was rebuilt. */
static void test_a_rebuilt_end_of_an_epoch_inside_a_hole_admits_no_diverged_tail(void **state)
{
    struct clean_world *c = *state;
    char epochs[64] = "";
    clean_write(c, "a b x y");
    take_copy(c, 0);
    truncate_to(c, 2);
    clean_write(c, "| ^ c d | e | f g");
    take_copy(c, 1);
    world_drop(&c->w);
    world_delete(&c->w, join(dirs[1], STELE_LEADER_EPOCH_FILE));
    world_delete(&c->w, join(dirs[1], "00000000000000000002.log"));
    c->w.open.dir = dirs[1];
    world_open(&c->w);
    world_stop(&c->w);
    (void)sim_disk_peek(c->w.disk, join(dirs[1], STELE_LEADER_EPOCH_FILE).text, epochs, sizeof(epochs) - 1, 0);
    assert_string_equal(epochs, "0\n2\n0 0\n1 4\n");
    corrupt(c, 1, 4);
    assert_string_equal(salvage(c, 2, NULL).text, "!a2-3 a0-1 ?2-4 b5-6");
}

static void test_deleted_records_stay_deleted_but_a_lost_front_is_filled(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b | cde f | g");
    take_copy(c, 0);
    take_copy(c, 1);
    world_delete(&c->w, join(dirs[0], "00000000000000000000.log"));
    assert_string_equal(salvage(c, 2, NULL).text, "b0-1 a2-6");
    set_point(c, 1, STELE_LOG_START_FILE, 3);
    expect(c, 2, "a3-6");
    assert_int_equal(stele_log_start_offset(c->w.log), 2); /* the batch that holds it */
}

static void test_a_front_that_no_input_has_is_missing(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b | c d");
    take_copy(c, 0);
    world_delete(&c->w, join(dirs[0], "00000000000000000000.log"));
    assert_string_equal(salvage(c, 1, NULL).text, "?0-1 a2-3");
    world_delete(&c->w, join(dirs[0], STELE_LOG_STATE_FILE));
    assert_string_equal(salvage(c, 1, NULL).text, "a2-3"); /* as after retention */
    set_point(c, 0, STELE_LOG_START_FILE, 1);
    expect(c, 1, "?1-1 a2-3");
    assert_int_equal(stele_log_start_offset(c->w.log), 1);
}

static void test_the_state_of_an_earlier_topic_deletes_nothing(void **state)
{
    struct clean_world *c = *state;
    struct stele_log_state stored = STELE_LOG_STATE_NONE;
    clean_write(c, "a b | c d");
    take_copy(c, 0);
    stored.first_base = 2;
    stored.owner.topic_id = (struct stele_uuid){{1, 2, 3}};
    assert_ok(stele_log_state_write(world_vfs(&c->w), dirs[0], &stored, true));
    assert_ok(stele_partition_metadata_write(world_vfs(&c->w), dirs[0], &stored.owner.topic_id, true));
    assert_string_equal(salvage(c, 1, NULL).text, "a2-3");
    assert_ok(stele_partition_metadata_write(world_vfs(&c->w), dirs[0], &(struct stele_uuid){{4, 5, 6}}, true));
    assert_string_equal(salvage(c, 1, NULL).text, "a0-3");
}

/* The state file says that the log starts at 2; the manifest and a checkpoint say 3. */
static void test_only_the_files_of_this_topic_delete_records(void **state)
{
    enum { NONE, THIS, EARLIER };
    static const struct stele_uuid ids[] = {{{0}}, {{1, 2, 3}}, {{4, 5, 6}}};
    static const struct {
        int metadata_in; /* the only input with a partition.metadata; -1: none */
        int state_id, manifest_id;
        int64_t start;
    } cases[] = {{0, THIS, THIS, 3},  {0, THIS, EARLIER, 2},  {0, EARLIER, THIS, 3}, {0, EARLIER, EARLIER, 0},
                 {1, THIS, THIS, 3},  {1, THIS, EARLIER, 2},  {1, EARLIER, THIS, 3}, {1, EARLIER, EARLIER, 0},
                 {-1, THIS, THIS, 3}, {-1, THIS, EARLIER, 0}, {-1, NONE, THIS, 3},   {0, THIS, NONE, 3}};
    struct clean_world *c = *state;
    struct stele_vfs *vfs = world_vfs(&c->w);
    clean_write(c, "a b | c d");
    take_copy(c, 0);
    take_copy(c, 1);
    set_point(c, 0, STELE_LOG_START_FILE, 3);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct stele_log_state stored = STELE_LOG_STATE_NONE;
        struct stele_manifest_entry entry = {.topic = "t",
                                             .topic_id = ids[cases[i].manifest_id],
                                             .recovery_point = 4,
                                             .log_start_offset = 3,
                                             .high_watermark = 4};
        struct stele_manifest manifest = {.mem = c->w.test.env.mem, .generation = 1, .entries = &entry, .count = 1};
        stored.first_base = 2;
        stored.owner.topic_id = ids[cases[i].state_id];
        assert_ok(stele_log_state_write(vfs, dirs[0], &stored, true));
        assert_ok(stele_manifest_write(&manifest, vfs, "a", &(struct stele_manifest_files){.first = 0}));
        if (cases[i].metadata_in >= 0)
            assert_ok(stele_partition_metadata_write(vfs, dirs[cases[i].metadata_in], &ids[THIS], true));
        const struct outcome outcome = salvage(c, 2, NULL);
        if (outcome.err != STELE_OK || outcome.report.start_offset != cases[i].start)
            fail_msg("case %zu: %s %s", i, outcome.text, outcome.error.text);
        if (cases[i].metadata_in >= 0)
            world_delete(&c->w, join(dirs[cases[i].metadata_in], STELE_PARTITION_METADATA_FILE));
    }
}

/* Moves a file of the second copy into the first. */
static void restore(struct clean_world *c, const char *name)
{
    struct stele_vfs *vfs = world_vfs(&c->w);
    assert_ok(vfs->ops->rename(vfs, join(dirs[1], name).text, join(dirs[0], name).text));
}

static void test_a_stale_segment_hides_nothing_of_the_one_before(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b | c");
    take_copy(c, 1);
    truncate_to(c, 1);
    clean_write(c, "b c d e f g | ^ h i");
    take_copy(c, 0);
    restore(c, "00000000000000000002.log");
    assert_string_equal(salvage(c, 1, NULL).text, "a0-8");
    corrupt(c, 0, 4);
    expect(c, 1, "a0-3 ?4-4 a5-8");
}

static void test_a_stale_segment_of_another_history_is_left_out(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a x | y z");
    take_copy(c, 1);
    truncate_to(c, 1);
    clean_write(c, "^ b c d e | f");
    take_copy(c, 0);
    restore(c, "00000000000000000002.log");
    expect(c, 1, "!a2-3 a0-5");
    clean_expect(c, "0a 1b 2c 3d 4e 5f");
}

static void test_a_stale_segment_does_not_replace_the_ones_after_it(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b x y z");
    take_copy(c, 1);
    truncate_to(c, 2);
    clean_write(c, "| ^ c d | e f");
    take_copy(c, 0);
    restore(c, "00000000000000000000.log");
    expect(c, 1, "!a2-4 a0-5");
    clean_expect(c, "0a 1b 2c 3d 4e 5f");
}

/* The first copy is as a kill leaves it before a flush. The third is of the deposed leader. */
static void test_a_last_batch_whose_epoch_is_not_yet_in_the_file(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b");
    take_copy(c, 1);
    clean_write(c, "x");
    take_copy(c, 2);
    truncate_to(c, 2);
    clean_write(c, "^ c");
    take_copy(c, 0);
    restore(c, "leader-epoch-checkpoint");
    world_delete(&c->w, join(dirs[0], "00000000000000000003.snapshot"));
    assert_string_equal(salvage(c, 2, NULL).text, "a0-1 ?2-2");
    set_point(c, 0, STELE_RECOVERY_POINT_FILE, 3); /* the file would have the epoch, so that is corrupt */
    assert_string_equal(salvage(c, 2, NULL).text, "a0-1 ?2-2");
    set_point(c, 0, STELE_RECOVERY_POINT_FILE, 2);
    assert_string_equal(salvage(c, 3, NULL).text, "!a2-2 c0-2");
    expect(c, 2, "a0-2");
    clean_expect(c, "0a 1b 2c");
}

static void test_set_aside_segments_are_read(void **state)
{
    struct clean_world *c = *state;
    struct stele_vfs *vfs = world_vfs(&c->w);
    clean_write(c, "a b | c d e f");
    take_copy(c, 0);
    take_copy(c, 1);
    corrupt(c, 0, 4);
    corrupt(c, 1, 2);
    assert_ok(vfs->ops->rename(vfs, "b/t-0/00000000000000000002.log", "b/t-0/00000000000000000002.log.aside-1-6"));
    expect(c, 2, "a0-3 b4-5");
    clean_expect(c, "0a 1b 2c 3d 4e 5f");
}

static void note_finding(void *arg, const struct stele_finding *finding)
{
    char *text = arg;
    (void)snprintf(text + strlen(text), 1024 - strlen(text), "%s; ", finding->text);
}

static void test_verify_names_set_aside_segments_and_unreadable_sectors(void **state)
{
    struct clean_world *c = *state;
    struct stele_verify_report report;
    char text[1024] = "";
    const struct stele_verify_options options = {.found = note_finding, .arg = text};
    clean_write(c, "a b | c d");
    take_copy(c, 0);
    assert_ok(stele_set_aside_run(&c->w.test.env, dirs[0], &c->w.open.owner,
                                  &(struct stele_set_aside){.offset = 2, .end_offset = 4}));
    world_drop(&c->w);
    c->w.open.dir = dirs[0];
    world_open(&c->w);
    world_stop(&c->w);
    set_point(c, 0, STELE_HIGH_WATERMARK_FILE, 4);
    assert_ok(stele_verify(&c->w.test.env, "a", &options, &report));
    assert_string_equal(text, "set aside until the replica has refetched it; ");
    assert_int_equal(report.damages, 0);
    assert_string_equal(salvage(c, 1, NULL).text, "a0-3");
    assert_ok(sim_disk_spoil(c->w.disk, "a/t-0/00000000000000000000.log", 0, 1));
    assert_ok(stele_verify(&c->w.test.env, "a", &options, &report));
    assert_non_null(strstr(text, "the disk cannot read the sector"));
}

static void clean_out_tombstones(struct clean_world *c)
{
    assert_ok(clean_run(c));
    c->w.test.wall_ms += 2 * (int64_t)CLEAN_RETENTION_MS;
    assert_ok(clean_run(c));
}

static void test_an_old_copy_does_not_bring_a_deleted_key_back(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x k y z |");
    take_copy(c, 0);
    clean_write(c, "K u v |");
    clean_out_tombstones(c);
    clean_expect(c, "0x 2y 3z 5u 6v");
    take_copy(c, 1);
    corrupt(c, 1, 2);
    expect(c, 2, "b0-0 ?1-2 ~a1-2 b3-6");
}

static void test_a_copy_without_its_compaction_state_is_not_mixed(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "xk ky z |");
    assert_ok(clean_run(c));
    take_copy(c, 0);
    take_copy(c, 1);
    world_delete(&c->w, join(dirs[0], STELE_COMPACTION_FILE));
    corrupt(c, 1, 0);
    assert_string_equal(salvage(c, 2, NULL).text, "?0-1 ~a0-1 a2-4");
    expect(c, 1, "a0-4");
    clean_expect(c, "0x 2k 3y 4z");
}

static void test_a_log_joins_its_set_aside_segments_at_a_new_epoch(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "a b | ^ c ^ d e");
    take_copy(c, 0);
    world_drop(&c->w);
    assert_ok(stele_set_aside_run(&c->w.test.env, dirs[0], &c->w.open.owner,
                                  &(struct stele_set_aside){.offset = 2, .end_offset = 5}));
    c->w.open.dir = dirs[0];
    world_open(&c->w);
    world_stop(&c->w);
    assert_string_equal(salvage(c, 1, NULL).text, "a0-4");
    assert_ok(stele_set_aside_retire(&c->w.test.env, dirs[0], &(struct stele_log_aside){0}));
    expect(c, 1, "a0-4");
}

static void test_a_copy_that_was_compacted_in_another_history_is_left_out(void **state)
{
    struct clean_world *c = *state;
    clean_write(c, "x k y z |");
    take_copy(c, 0);
    c->horizon = 0;
    clean_write(c, "k u |");
    assert_ok(clean_run(c));
    take_copy(c, 1);
    world_drop(&c->w);
    c->w.open.dir = dirs[0];
    c->w.open.expected = (struct stele_log_extent){.is_known = false};
    world_reopen(&c->w, 0, 4);
    world_append(&c->w, 1, 1);
    world_stop(&c->w);
    corrupt(c, 0, 1);
    expect(c, 2, "!b0-5 a0-0 ?1-1 a2-4");
}

static void test_refusals(void **state)
{
    struct clean_world *c = *state;
    struct stele_vfs *vfs = world_vfs(&c->w);
    struct stele_file *lock = NULL;
    clean_write(c, "a b");
    take_copy(c, 0);
    take_copy(c, 1);
    assert_int_equal(salvage(c, 3, OUT).err, STELE_NOT_FOUND);
    assert_int_equal(salvage(c, 2, "b").err, STELE_EXISTS);
    assert_int_equal(salvage(c, 2, "b/t-0/new").err, STELE_INVALID_ARGUMENT);
    assert_ok(vfs->ops->lock(vfs, "b/" STELE_LOCK_FILE, &lock));
    assert_string_equal(salvage(c, 2, OUT).error.text, "a node is running on b: stop it first");
    assert_int_equal(salvage(c, 1, "b/new").err, STELE_LOCKED);
    vfs->ops->close(lock);
    assert_ok(stele_partition_metadata_write(vfs, dirs[0], &(struct stele_uuid){.bytes = {1}}, true));
    assert_ok(stele_partition_metadata_write(vfs, dirs[1], &(struct stele_uuid){.bytes = {2}}, true));
    assert_int_equal(salvage(c, 2, OUT).err, STELE_INCONSISTENT_TOPIC_ID);
    assert_false(world_has(&c->w, join("", OUT)));
    struct stele_uuid topic_id;
    assert_ok(salvage(c, 1, OUT).err);
    assert_ok(stele_partition_metadata_read(vfs, c->w.test.env.mem, OUT, &topic_id));
    assert_int_equal(topic_id.bytes[0], 1);
}

/* The inputs refuse every change meanwhile. */
static void test_a_crash_or_a_full_disk_leaves_no_partial_output(void **state)
{
    const unsigned changes = SIM_DISK_BIT(SIM_DISK_WRITE) | SIM_DISK_BIT(SIM_DISK_SYNC) | SIM_DISK_BIT(SIM_DISK_MKDIR) |
                             SIM_DISK_BIT(SIM_DISK_RENAME) | SIM_DISK_BIT(SIM_DISK_SYNC_DIR) |
                             SIM_DISK_BIT(SIM_DISK_TRUNCATE) | SIM_DISK_BIT(SIM_DISK_UNLINK);
    (void)state;
    for (int round = 0, has_struck = true; has_struck; round++) {
        const bool is_crash = round % 2 == 0;
        struct clean_world c;
        clean_world_init(&c, (uint64_t)round);
        clean_write(&c, "a b | c d");
        take_copy(&c, 0);
        take_copy(&c, 1);
        corrupt(&c, 0, 1);
        world_drop(&c.w);
        sim_disk_break(c.w.disk, "*t-0*", changes, STELE_IO, 0);
        sim_disk_arm(c.w.disk, 1 + round / 2,
                     &(struct sim_disk_fault){.ops = changes, .err = STELE_NO_SPACE, .is_crash = is_crash});
        struct outcome outcome = salvage(&c, 2, OUT);
        has_struck = sim_disk_has_struck(c.w.disk);
        assert_true(has_struck ? outcome.err == STELE_OK || outcome.error.text[0] != 0 : outcome.err == STELE_OK);
        assert_true(is_crash || !world_has(&c.w, join("", OUT STELE_SALVAGE_SUFFIX)));
        sim_disk_crash(c.w.disk, SIM_DISK_ORDERED);
        if (world_has(&c.w, join("", OUT))) {
            open_output(&c, &(struct outcome){.report = {.end_offset = 4}});
            clean_expect(&c, "0a 1b 2c 3d");
        } else {
            assert_int_not_equal(outcome.err, STELE_OK);
        }
        clean_world_deinit(&c);
    }
}

static void write_random(struct clean_world *c, struct stele_prng *prng, int count)
{
    for (int i = 0; i < count; i++) {
        assert_ok(keyed_append_random(&c->model, c->w.log));
        if (stele_prng_chance(prng, 1, 8))
            clean_seal(c);
    }
    assert_ok(keyed_end_all(&c->model, c->w.log));
}

/* Half of the flips hit the 16 bytes that no CRC covers. */
static void damage(struct clean_world *c, struct stele_prng *prng, const struct place *place)
{
    const int64_t at = stele_prng_range(prng, 0, stele_prng_chance(prng, 1, 2) ? 15 : place->bytes - 1);
    assert_ok(sim_disk_flip(c->w.disk, place->path.text, place->pos + at, (uint8_t)(1 << stele_prng_below(prng, 8))));
}

static bool is_added_abort(const struct place *found, const struct place *wanted)
{
    struct stele_batch_header header;
    assert_ok(stele_batch_header_read(found->batch, (size_t)found->bytes, &header));
    return (header.attributes & STELE_BATCH_CONTROL) != 0 &&
           (found->bytes != wanted->bytes || memcmp(found->batch, wanted->batch, (size_t)wanted->bytes) != 0);
}

/* Every batch of the output is the original's. Only a batch that is damaged in every copy may be missing, or may have
 * an ABORT marker in its place. */
static void test_random_damage(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct clean_world c;
        struct stele_prng prng;
        int hits[BATCHES_MAX] = {0};
        stele_prng_init(&prng, seed, 1);
        clean_world_init(&c, seed);
        write_random(&c, &prng, 30);
        struct contents original = read_contents(&c, WORLD_DIR);
        for (int copy = 0; copy < COPIES; copy++) {
            take_copy(&c, copy);
            struct contents contents = read_contents(&c, dirs[copy]);
            for (int i = (int)stele_prng_below(&prng, 4); i < contents.count; i += (int)stele_prng_range(&prng, 3, 8)) {
                damage(&c, &prng, &contents.places[i]);
                hits[i]++;
            }
            free_contents(&contents);
        }
        const struct outcome outcome = salvage(&c, COPIES, OUT);
        open_output(&c, &outcome);
        struct contents output = read_contents(&c, OUT);
        int64_t missing = 0, added = 0;
        for (int i = 0; i < original.count; i++) {
            const struct place *wanted = &original.places[i], *found = find(&output, wanted->base);
            if (found != NULL && hits[i] == COPIES && is_added_abort(found, wanted)) {
                found = NULL;
                added++;
            }
            if (found == NULL ? hits[i] < COPIES : memcmp(found->batch, wanted->batch, (size_t)wanted->bytes) != 0)
                fail_msg("seed %d, offset %d: %s", (int)seed, (int)wanted->base, outcome.text);
            missing += found == NULL ? wanted->end - wanted->base : 0;
        }
        assert_int_equal(outcome.report.missing_offsets, missing);
        assert_true(added <= outcome.report.aborted_txns);
        free_contents(&output);
        free_contents(&original);
        clean_world_deinit(&c);
    }
}

/* Each copy is of another time and state of compaction. A log that is reported as complete satisfies the model. */
static void test_random_damage_of_compacted_copies(void **state)
{
    int complete = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct clean_world c;
        struct stele_prng prng;
        stele_prng_init(&prng, seed, 2);
        clean_world_init(&c, seed);
        write_random(&c, &prng, 25);
        for (int copy = 0; copy < COPIES; copy++) {
            write_random(&c, &prng, stele_prng_chance(&prng, 1, 4) ? 5 : 0);
            clean_seal(&c);
            c.w.test.wall_ms += stele_prng_range(&prng, 0, 2 * (int64_t)CLEAN_RETENTION_MS);
            if (stele_prng_chance(&prng, 2, 3))
                assert_ok(clean_run(&c));
            take_copy(&c, copy);
            struct contents contents = read_contents(&c, dirs[copy]);
            damage(&c, &prng, &contents.places[stele_prng_below(&prng, (uint64_t)contents.count)]);
            free_contents(&contents);
        }
        const struct outcome outcome = salvage(&c, COPIES, OUT);
        open_output(&c, &outcome);
        const char *failure = outcome.report.missing_offsets == 0 ? keyed_check(&c.model, c.w.log) : NULL;
        if (failure != NULL)
            fail_msg("seed %d: %s: %s", (int)seed, outcome.text, failure);
        complete += outcome.report.missing_offsets == 0;
        clean_world_deinit(&c);
    }
    assert_in_range(complete, SEEDS / 2, SEEDS);
}

#define WORLD_TEST(test) cmocka_unit_test_setup_teardown(test, clean_set_up, clean_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WORLD_TEST(test_copies_that_are_damaged_in_different_places_give_the_whole_log),
        WORLD_TEST(test_missing_offsets_become_gaps_and_are_not_assigned_again),
        WORLD_TEST(test_a_missing_marker_does_not_join_two_transactions),
        WORLD_TEST(test_a_salvaged_log_can_be_completed_later),
        WORLD_TEST(test_a_corrupt_base_offset_or_epoch_is_damage),
        WORLD_TEST(test_a_diverged_tail_never_fills_a_hole),
        WORLD_TEST(test_committed_records_beat_a_higher_epoch),
        WORLD_TEST(test_the_end_of_an_epoch_in_a_hole_needs_a_committed_copy),
        WORLD_TEST(test_a_rebuilt_end_of_an_epoch_inside_a_hole_admits_no_diverged_tail),
        WORLD_TEST(test_deleted_records_stay_deleted_but_a_lost_front_is_filled),
        WORLD_TEST(test_a_front_that_no_input_has_is_missing),
        WORLD_TEST(test_the_state_of_an_earlier_topic_deletes_nothing),
        WORLD_TEST(test_only_the_files_of_this_topic_delete_records),
        WORLD_TEST(test_a_stale_segment_hides_nothing_of_the_one_before),
        WORLD_TEST(test_a_stale_segment_of_another_history_is_left_out),
        WORLD_TEST(test_a_stale_segment_does_not_replace_the_ones_after_it),
        WORLD_TEST(test_a_last_batch_whose_epoch_is_not_yet_in_the_file),
        WORLD_TEST(test_set_aside_segments_are_read),
        WORLD_TEST(test_verify_names_set_aside_segments_and_unreadable_sectors),
        WORLD_TEST(test_an_old_copy_does_not_bring_a_deleted_key_back),
        WORLD_TEST(test_a_copy_that_was_compacted_in_another_history_is_left_out),
        WORLD_TEST(test_a_copy_without_its_compaction_state_is_not_mixed),
        WORLD_TEST(test_a_log_joins_its_set_aside_segments_at_a_new_epoch),
        WORLD_TEST(test_refusals),
        cmocka_unit_test(test_a_crash_or_a_full_disk_leaves_no_partial_output),
        cmocka_unit_test(test_random_damage),
        cmocka_unit_test(test_random_damage_of_compacted_copies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
