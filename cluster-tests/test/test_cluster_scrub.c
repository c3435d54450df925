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
static void fill(uint64_t seed)
{
    const int replicas[] = {1, 2, 0};
    begin_nodes(seed, "log.segment.bytes", "3000");
    cluster_nodes_set(&cluster, "log.scrub.initial.delay.ms", "0");
    cluster_nodes_set(&cluster, "log.scrub.interval.ms", "1000");
    begin_topic(replicas, 3, "2");
    for (int i = 0; i < BATCHES; i++)
        assert_ok(put_sized(-1, RECORDS, 50));
    cluster_nodes_run(&cluster, 2 * SECOND_US);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_corrupt_follower_or_leader_is_repaired_without_a_reader),
        cmocka_unit_test(test_a_leader_with_an_unreadable_sector_is_repaired),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
