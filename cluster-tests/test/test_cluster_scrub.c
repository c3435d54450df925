/* The scrubber finds corruption in a replica that nobody reads, and the replica is repaired. */
#include "base/test/support.h"
#include "cluster-tests/test/one_partition.h"

#include <stdio.h>

enum { BATCHES = 30, RECORDS = 5, SEGMENT_BYTES = 3000 };

struct place {
    char path[STELE_PATH_BYTES];
    int64_t pos;
};

static int32_t victim;

/* others[0] leads. */
static void fill_replicas(uint64_t seed, size_t count)
{
    const int replicas[] = {1, 2, 0};
    begin_nodes(seed, "log.segment.bytes", "3000");
    cluster_nodes_set(&cluster, "log.scrub.initial.delay.ms", "0");
    cluster_nodes_set(&cluster, "log.scrub.interval.ms", "1000");
    begin_topic(replicas, count, count > 1 ? "2" : "1");
    for (int i = 0; i < BATCHES; i++)
        assert_ok(put_sized(-1, RECORDS, 50));
    cluster_nodes_run(&cluster, 2 * SECOND_US);
}

static void fill(uint64_t seed)
{
    fill_replicas(seed, 3);
}

static struct sim_disk *disk_of(int32_t node_id)
{
    return cluster.nodes[node_id - 1].disk;
}

/* Batch `batch` of segment `segment`. All batches have one size. */
static struct place place_of(int32_t node_id, int segment, int batch)
{
    const struct stele_log *log = replica(node_id)->log;
    struct place place = {.pos = stele_log_bytes(log) / BATCHES * batch};
    (void)snprintf(place.path, sizeof(place.path), "%s", stele_cached_file_path(stele_log_segment(log, segment)->file));
    return place;
}

static void check_same_as_controller(int segment)
{
    uint8_t want[SEGMENT_BYTES], got[SEGMENT_BYTES];
    const size_t count =
        sim_disk_peek(disk_of(controller), place_of(controller, segment, 0).path, want, sizeof(want), 0);
    assert_int_equal(sim_disk_peek(disk_of(victim), place_of(victim, segment, 0).path, got, sizeof(got), 0), count);
    assert_memory_equal(got, want, count);
}

static bool has_repaired(struct cluster_nodes *nodes)
{
    const struct stele_partition *mine = replica(victim);
    return is_whole(nodes) && mine != NULL && !mine->quarantine.is_damaged &&
           mine->shard->env->metrics->repaired_ranges > 0;
}

static void test_a_corrupt_follower_or_leader_is_repaired_without_a_reader(void **state)
{
    (void)state;
    static const struct {
        int segment, batch, byte;
        uint8_t mask;
    } flips[] = {{1, 2, 100, 0x10}, /* a record */
                 {0, 0, 100, 0x10}, /* the first batch */
                 {3, 5, 100, 0x10}, /* the last one */
                 {1, 3, 10, 0x40},  /* the length */
                 {1, 3, 6, 0x01},   /* a higher base offset */
                 {1, 3, 7, 0x20},   /* a lower one */
                 {2, 0, 7, 0x01},   /* the first base offset of a segment */
                 {1, 3, 16, 0x01}}; /* the magic */
    for (size_t i = 0; i < 2 * STELE_ARRAY_LEN(flips); i++) {
        fill(i + 1);
        victim = others[i % 2];
        const struct place place = place_of(victim, flips[i / 2].segment, flips[i / 2].batch);
        assert_ok(sim_disk_flip(disk_of(victim), place.path, place.pos + flips[i / 2].byte, flips[i / 2].mask));
        cluster_nodes_until(&cluster, has_repaired, "the replica is repaired");
        assert_int_not_equal(partition()->leader_id, victim);
        check_same_as_controller(flips[i / 2].segment);
        const int64_t passes = metric(victim, "stele_scrub_passes_total");
        cluster_nodes_run(&cluster, 4 * SECOND_US);
        assert_true(metric(victim, "stele_scrub_passes_total") > passes);
        assert_in_range(metric(victim, "stele_scrub_last_pass_age_us"), 0, 3 * SECOND_US);
        assert_int_equal(metric(victim, "stele_scrub_errors_total"), 1);
        assert_int_equal(metric(controller, "stele_scrub_errors_total"), 0);
        assert_ok(put(-1, 1));
        end();
    }
}

static void test_a_leader_with_an_unreadable_sector_is_repaired(void **state)
{
    (void)state;
    fill(1);
    victim = others[0];
    const struct place place = place_of(victim, 1, 2);
    assert_ok(sim_disk_spoil(disk_of(victim), place.path, place.pos, place.pos + 1));
    sim_disk_evict(disk_of(victim));
    cluster_nodes_until(&cluster, has_repaired, "the replica is repaired");
    assert_int_not_equal(partition()->leader_id, victim);
    check_same_as_controller(1);
    assert_ok(put(-1, 1));
    end();
}

/* A backup from before a refetch has the same records in other segments. Its files are copied over the running replica:
 * a first segment that is longer, or a segment that the replica does not have. */
static void test_files_of_another_copy_are_replaced(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        const bool is_longer = i < 2;
        uint8_t bytes[SEGMENT_BYTES];
        struct stele_file *file = NULL;
        fill((uint64_t)i + 1);
        victim = others[i % 2];
        const struct stele_log *log = replica(victim)->log;
        const struct place from = place_of(victim, 1, is_longer ? 0 : 1);
        struct place to = place_of(victim, 0, 0);
        if (is_longer)
            to.pos = stele_log_segment(log, 0)->bytes;
        else
            (void)snprintf(to.path, sizeof(to.path), "%s/%020lld.log", stele_log_dir(log),
                           (long long)stele_log_segment(log, 1)->base_offset + RECORDS);
        const size_t count = sim_disk_peek(disk_of(victim), from.path, bytes, sizeof(bytes), from.pos);
        struct stele_vfs *vfs = sim_disk_vfs(disk_of(victim));
        assert_ok(vfs->ops->open(vfs, to.path, STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file));
        assert_ok(stele_file_write(file, bytes, count, to.pos));
        assert_ok(vfs->ops->sync(file));
        vfs->ops->close(file);
        cluster_nodes_until(&cluster, has_repaired, "the replica is repaired");
        assert_int_equal(sim_disk_peek(disk_of(victim), to.path, bytes, 1, to.pos), 0);
        check_same_as_controller(0);
        check_same_as_controller(1);
        assert_ok(put(-1, 1));
        end();
    }
}

static bool has_hole(struct cluster_nodes *nodes)
{
    (void)nodes;
    return replica(victim) != NULL && stele_partition__has_hole(replica(victim));
}

static bool is_intact(struct cluster_nodes *nodes)
{
    return is_whole(nodes) && replica(victim) != NULL && !replica(victim)->quarantine.is_damaged;
}

/* On the only replica, and on all three. */
static void test_a_read_error_passes_with_no_intact_replica(void **state)
{
    (void)state;
    for (size_t count = 1; count <= 3; count += 2) {
        struct place places[3];
        fill_replicas(count, count);
        victim = others[0];
        const int32_t ids[] = {victim, others[1], controller};
        for (size_t i = 0; i < count; i++) {
            places[i] = place_of(ids[i], 1, 2);
            assert_ok(sim_disk_spoil(disk_of(ids[i]), places[i].path, places[i].pos, places[i].pos + 1));
        }
        cluster_nodes_run(&cluster, 5 * SECOND_US);
        victim = partition()->leader_id;
        assert_true(has_hole(&cluster));
        for (size_t i = 0; i < count; i++)
            assert_ok(sim_disk_spoil(disk_of(ids[i]), places[i].path, 0, 0));
        cluster_nodes_until(&cluster, is_intact, "the hole is gone");
        assert_int_equal(stele_log_end_offset(replica(victim)->log), BATCHES * RECORDS);
        assert_ok(put(-1, 1));
        end();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_corrupt_follower_or_leader_is_repaired_without_a_reader),
        cmocka_unit_test(test_a_leader_with_an_unreadable_sector_is_repaired),
        cmocka_unit_test(test_files_of_another_copy_are_replaced),
        cmocka_unit_test(test_a_read_error_passes_with_no_intact_replica),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
