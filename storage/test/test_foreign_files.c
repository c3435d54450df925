/* A file of another partition, or of an earlier topic with the same name, is copied into a log's directory. The log
 * has offsets 0 to 39 in six segments. The other one begins at offset 14 and is compacted. */
#include "cluster-tests/sim/runtime/sim_file_loss.h"
#include "storage/files/checkpoint.h"
#include "storage/files/deletion_mark.h"
#include "storage/inspect/verify.h"
#include "storage/recovery/set_aside.h"
#include "storage/test/compacted_world.h"

#include <string.h>

enum { END = 40, OTHER_START = 14 };

static const struct stele_log_owner own = {0, {{1, 2, 3}}};
static const struct stele_log_owner earlier_topic = {0, {{4, 5, 6}}};
static const struct stele_log_owner other_partition = {1, {{1, 2, 3}}};

static void fill(struct log_world *w, const struct stele_log_owner *owner)
{
    w->open.owner = *owner;
    w->open.is_replicated = true;
    world_fill(w, END);
    world_checkpoint(w);
    world_sync(w);
}

/* `w` is still empty. The caller frees the result. */
static struct sim_disk *write_other(struct log_world *w, const struct stele_log_owner *owner)
{
    struct log_world other;
    world_init(&other, sim_disk_copy(w->disk));
    fill(&other, owner);
    world_drop(&other);
    world_begin_deletion(&other, OTHER_START);
    world_open(&other);
    assert_int_equal(stele_log_start_offset(other.log), OTHER_START);
    world_allow_gaps(&other, 28);
    world_clean(&other, OTHER_START, 28, BIT(20) | BIT(27));
    world_stop(&other);
    assert_ok(stele_deletion_mark_write(world_vfs(&other), WORLD_DIR, OTHER_START));
    struct sim_disk *disk = sim_disk_copy(other.disk);
    world_deinit(&other);
    return disk;
}

static void check_whole(struct log_world *w)
{
    assert_int_equal(stele_log_start_offset(w->log), 0);
    assert_int_equal(stele_log_damage_offset(w->log), -1);
    world_check_readable(w, 0, END);
}

struct trial {
    struct log_world *w;
    struct sim_disk *other;
    int64_t bytes; /* that the log must keep */
    int file_count;
};

static void try_file(void *arg, const char *name)
{
    struct trial *trial = arg;
    if (strstr(name, ".log") != NULL)
        return;
    trial->file_count++;
    for (int round = 0; round < 4; round++) {
        struct log_world copy;
        world_init(&copy, sim_disk_copy(trial->w->disk));
        copy.open = trial->w->open;
        copy.open.env = &copy.test.env;
        copy.open.is_replicated = round < 2 || trial->bytes == 0;
        sim_restore_file(copy.disk, world_path(name).text, trial->other);
        world_restart(&copy, round % 2 == 0);
        if (stele_log_start_offset(copy.log) != 0 || stele_log_bytes(copy.log) != trial->bytes)
            fail_msg("%s changed the log in round %d", name, round);
        if (trial->bytes > 0 && strcmp(name, STELE_COMPACTION_FILE) == 0)
            assert_int_equal(stele_log_damage_offset(copy.log), OTHER_START);
        else if (trial->bytes > 0)
            check_whole(&copy);
        world_deinit(&copy);
    }
}

static void try_every_file(struct log_world *w, bool has_segments)
{
    struct sim_disk *others[] = {write_other(w, &earlier_topic), write_other(w, &other_partition)};
    fill(w, &own);
    const int64_t bytes = has_segments ? stele_log_bytes(w->log) : 0;
    world_stop(w);
    assert_true(has_segments || sim_lose_files(w->disk, WORLD_DIR, SIM_LOSS_ALL_SEGMENTS, NULL));
    for (size_t i = 0; i < STELE_ARRAY_LEN(others); i++) {
        struct trial trial = {.w = w, .other = others[i], .bytes = bytes};
        sim_disk_peek_names(others[i], WORLD_DIR, try_file, &trial);
        assert_true(trial.file_count >= 10);
        sim_disk_free(others[i]);
    }
}

static void test_no_foreign_file_deletes_a_segment(void **state)
{
    try_every_file(*state, true);
}

static void test_no_foreign_file_raises_the_start_of_an_empty_replica(void **state)
{
    try_every_file(*state, false);
}

/* Leaves a stopped log with the state file of an earlier topic. */
static void fill_with_foreign_state(struct log_world *w)
{
    struct sim_disk *other = write_other(w, &earlier_topic);
    fill(w, &own);
    world_stop(w);
    sim_restore_file(w->disk, world_path(STELE_LOG_STATE_FILE).text, other);
    sim_disk_free(other);
}

static void count_state_finding(void *arg, const struct stele_finding *finding)
{
    assert_int_equal(finding->kind, STELE_FINDING_CRASH);
    *(int *)arg += strstr(finding->path, STELE_LOG_STATE_FILE) != NULL;
}

static int count_leftover_states(struct log_world *w)
{
    int count = 0;
    const struct stele_verify_options options = {.found = count_state_finding, .arg = &count};
    struct stele_verify_report report;
    assert_ok(stele_verify(&w->test.env, WORLD_DIR, &options, &report));
    return count;
}

static void test_verify_reports_the_state_until_a_start_replaces_it(void **state)
{
    struct log_world *w = *state;
    fill_with_foreign_state(w);
    assert_ok(stele_partition_metadata_write(world_vfs(w), WORLD_DIR, &own.topic_id, true));
    assert_int_equal(count_leftover_states(w), 1);
    world_open(w);
    world_stop(w);
    assert_int_equal(count_leftover_states(w), 0);
}

static void test_a_set_aside_writes_a_state_of_its_own(void **state)
{
    struct log_world *w = *state;
    const struct stele_set_aside plan = {.offset = 21, .end_offset = END, .committed_offset = END};
    fill_with_foreign_state(w);
    assert_ok(stele_set_aside_run(&w->test.env, WORLD_DIR, &own, &plan));
    world_open(w);
    world_check_readable(w, 0, 21);
    assert_int_equal(stele_set_aside_committed(w->log), END);
}

/* Without the record of the damage, the corrupt batch would look like a torn tail. */
static void test_a_log_that_is_copied_whole_keeps_its_damage(void **state)
{
    struct log_world *w = *state;
    fill(w, &earlier_topic);
    world_flip(w, world_file(35, ".log"), world_pos(w, 36, 35) + 70);
    world_restart(w, false);
    world_check_damaged(w, 36, 36);
    world_stop(w);
    w->open.owner = own;
    w->open.is_replicated = false;
    w->open.expected = (struct stele_log_extent){.is_known = false};
    world_reopen(w, 0, -1);
    world_check_damaged(w, 36, 36);
    world_check_readable(w, 37, END);
}

static void test_the_state_of_an_older_release_counts_and_gets_an_owner(void **state)
{
    struct log_world *w = *state;
    struct stele_log_state stored;
    fill(w, &(struct stele_log_owner){.partition = 0});
    world_stop(w);
    world_begin_deletion(w, OTHER_START);
    w->open.owner = other_partition;
    world_open(w);
    assert_int_equal(stele_log_start_offset(w->log), OTHER_START);
    assert_ok(stele_log_state_read(world_vfs(w), WORLD_DIR, &stored));
    assert_memory_equal(&stored.owner, &other_partition, sizeof(stored.owner));
    assert_false(
        sim_disk_is_durable(w->disk, world_path(STELE_LOG_STATE_FILE).text, 0, 2L * STELE_LOG_STATE_SLOT_BYTES));
}

static void test_an_uncertain_owner_rejects_nothing(void **state)
{
    (void)state;
    const struct stele_log_owner owners[] = {{.partition = 1}, {-1, own.topic_id}, {0, {{1, 2, 2}}}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(owners); i++) {
        struct stele_log_state stored = {.first_base = OTHER_START, .owner = own};
        assert_false(stele_log_state_claim(&stored, &owners[i]));
        assert_int_equal(stored.first_base, OTHER_START);
    }
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, world_set_up, world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_no_foreign_file_deletes_a_segment),
        TEST(test_no_foreign_file_raises_the_start_of_an_empty_replica),
        TEST(test_verify_reports_the_state_until_a_start_replaces_it),
        TEST(test_a_set_aside_writes_a_state_of_its_own),
        TEST(test_a_log_that_is_copied_whole_keeps_its_damage),
        TEST(test_the_state_of_an_older_release_counts_and_gets_an_owner),
        cmocka_unit_test(test_an_uncertain_owner_rejects_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
