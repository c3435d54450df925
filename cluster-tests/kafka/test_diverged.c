/* What three replicas of real Kafka went through, replayed by our nodes. Kafka's node 1 led and died with 30 records
 * that nobody else had (n1-before); node 2 led from then on (n2); node 1 came back, cut its log and fetched what it
 * lacked (n1-after). Here our nodes start from what Kafka's had on their disks, and what ours does must end where
 * Kafka's did.
 */
#include "cluster-tests/kafka/sample_files.h"
#include "cluster-tests/test/one_partition.h"
#include "storage/files/checkpoint.h"
#include "storage/files/history.h"
#include "storage/files/log_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SEEDS = 4, FORK = 60, END = 110, LEADER_EPOCH = 1, NAMES_BYTES = 1024 };

#define PARTITION_DIR "a/t-0"
#define LOG_FILE "00000000000000000000.log"

static const char *samples;             /* where they were unpacked */
static int32_t node_ids[CLUSTER_NODES]; /* ours, in the order of Kafka's nodes */
static int64_t cuts[CLUSTER_NODES], cut_at;

static struct sim_server *server_of(int node)
{
    return &cluster.nodes[node_ids[node] - 1];
}

static void on_traced(struct sim_server *server, const struct stele_trace_event *event)
{
    if (event->kind != STELE_TRACE_LOG_TRUNCATED || strstr(event->subject, "t-0") == NULL)
        return;
    for (int node = 0; node < CLUSTER_NODES; node++)
        cuts[node] += server == server_of(node);
    cut_at = event->a;
}

/* The controller chooses the topic id, so ours replaces Kafka's in partition.metadata. */
static void replace_topic_id(char *text)
{
    static const char key[] = "topic_id: ";
    char ours[STELE_UUID_TEXT_BYTES], *id = strstr(text, key);
    assert_non_null(id);
    id += strlen(key);
    stele_uuid_text(&topic_id, ours);
    assert_int_equal(strcspn(id, "\n"), sizeof(ours) - 1);
    memcpy(id, ours, sizeof(ours) - 1);
}

static uint8_t *kafka_file(const char *set, const char *name, size_t *out_count)
{
    char path[STELE_PATH_BYTES];
    (void)snprintf(path, sizeof(path), "%.2000s/diverged/%s/%s", samples, set, name);
    uint8_t *bytes = sample_read(path, out_count);
    assert_non_null(bytes);
    if (strcmp(name, STELE_PARTITION_METADATA_FILE) == 0)
        replace_topic_id((char *)bytes);
    return bytes;
}

static uint8_t *our_file(int node, const char *name, size_t *out_count)
{
    char path[STELE_PATH_BYTES];
    (void)snprintf(path, sizeof(path), PARTITION_DIR "/%s", name);
    return sample_get(server_of(node)->disk, path, out_count);
}

static void check_same(int node, const char *set, const char *name)
{
    size_t count = 0, want_count = 0;
    uint8_t *want = kafka_file(set, name, &want_count), *bytes = our_file(node, name, &count);
    assert_non_null(bytes);
    assert_int_equal(count, want_count);
    assert_memory_equal(bytes, want, want_count);
    free(want);
    free(bytes);
}

static enum stele_err remove_file(void *arg, const char *name)
{
    char path[STELE_PATH_BYTES];
    (void)snprintf(path, sizeof(path), PARTITION_DIR "/%.255s", name);
    sample_remove(arg, path);
    return STELE_OK;
}

/* The machine's disk holds of the partition what Kafka's node had, and nothing else. */
static void give(int node, const char *set)
{
    char from[STELE_PATH_BYTES];
    struct sim_disk *disk = server_of(node)->disk;
    struct stele_vfs *vfs = sim_disk_vfs(disk);
    assert_ok(vfs->ops->list(vfs, PARTITION_DIR, remove_file, disk));
    assert_ok(vfs->ops->rmdir(vfs, PARTITION_DIR));
    (void)snprintf(from, sizeof(from), "%.2000s/diverged/%s", samples, set);
    sample_load(disk, from, PARTITION_DIR);
    size_t count = 0;
    uint8_t *metadata = kafka_file(set, STELE_PARTITION_METADATA_FILE, &count);
    sample_put(disk, PARTITION_DIR "/" STELE_PARTITION_METADATA_FILE, metadata, count);
    free(metadata);
    assert_ok(vfs->ops->sync_dir(vfs, "a"));
}

static bool is_led_by_second(struct cluster_nodes *nodes)
{
    return is_led(nodes) && partition()->leader_id == node_ids[1];
}

static void stop(int node)
{
    sim_server_stop(server_of(node));
    for (int i = 0; i < 60 && server_of(node)->state != SIM_SERVER_DOWN; i++)
        cluster_nodes_run(&cluster, SECOND_US);
    assert_int_equal(server_of(node)->state, SIM_SERVER_DOWN);
}

/* Repeats Kafka's history on an empty topic: the first leader is killed and the second node is elected. Then the other
 * two stop, and all three get Kafka's files. */
static void set_up(uint64_t seed)
{
    const int replicas[] = {1, 2, 0};
    begin_nodes(seed, "log.dirs", "a");
    cluster_nodes_set(&cluster, "log.retention.ms", "-1"); /* the samples grow old */
    begin_topic(replicas, 3, "1");
    memcpy(node_ids, partition()->replicas.ids, sizeof(node_ids));
    kill_node(node_ids[0], SIM_DEATH_KILL);
    cluster_nodes_until(&cluster, is_led_by_second, "the second node leads");
    assert_int_equal(partition()->leader_epoch, LEADER_EPOCH);
    stop(2);
    stop(1);
    give(0, "n1-before");
    give(1, "n2");
    give(2, "n3");
}

static int64_t number_at(int64_t offset)
{
    return offset < FORK ? offset + 1 : offset < FORK + 40 ? 1001 + offset - FORK : 2001 + offset - FORK - 40;
}

/* The records that were written, in their order, each at its offset and of its epoch: numbers 1 to 60 by the first
 * leader, 1001 to 1040 by the second while the first was away, 2001 to 2010 after it was back. None of 61 to 90. */
static void check_records(int node)
{
    struct stele_mem *mem = &cluster.process.mem;
    size_t count = 0;
    uint8_t *bytes = our_file(node, LOG_FILE, &count);
    int64_t offset = 0;
    for (size_t at = 0; at < count;) {
        struct stele_record_walker walker;
        struct stele_record record;
        struct stele_batch_header header;
        assert_true(count - at >= STELE_BATCH_HEADER_BYTES);
        size_t batch = (size_t)stele_batch_size(bytes + at);
        assert_true(batch <= count - at);
        assert_ok(stele_batch_check(bytes + at, batch, &header));
        assert_int_equal(header.base_offset, offset);
        assert_int_equal(header.partition_leader_epoch, offset < FORK ? 0 : LEADER_EPOCH);
        assert_ok(stele_record_walker_init(&walker, mem, bytes + at, batch, batch));
        for (; stele_record_next(&walker, &record) == STELE_OK; offset++) {
            char want[64];
            (void)snprintf(want, sizeof(want), "seed 1 record %lld", (long long)number_at(offset));
            assert_int_equal(record.offset, offset);
            assert_int_equal(record.value_bytes, strlen(want));
            assert_memory_equal(record.value, want, strlen(want));
        }
        stele_record_walker_deinit(&walker);
        at += batch;
    }
    assert_int_equal(offset, END);
    free(bytes);
}

static bool has_caught_up(struct cluster_nodes *nodes)
{
    return is_whole(nodes) && stele_log_high_watermark(replica(node_ids[0])->log) == END;
}

static enum stele_err add_name(void *arg, const char *name)
{
    char *names = arg;
    size_t used = strlen(names);
    (void)snprintf(names + used, NAMES_BYTES - used, "%s\n", name);
    return STELE_OK;
}

/* Every file that Kafka's node 1 left, byte for byte, and two differences: Kafka also keeps a snapshot of the producers
 * where it cut (00000000000000000060.snapshot, a cache from which it could replay less; ours is written when a log
 * is closed and when a segment begins), and ours notes the cut in its history. */
static void check_directory(int node)
{
    static const char *const same[] = {"00000000000000000000.index",     LOG_FILE,
                                       "00000000000000000000.timeindex", "00000000000000000110.snapshot",
                                       STELE_LEADER_EPOCH_FILE,          STELE_PARTITION_METADATA_FILE};
    struct stele_vfs *vfs = sim_disk_vfs(server_of(node)->disk);
    char names[NAMES_BYTES] = "", want[NAMES_BYTES] = "";
    assert_ok(vfs->ops->list(vfs, PARTITION_DIR, add_name, names));
    for (size_t i = 0; i < STELE_ARRAY_LEN(same); i++) {
        (void)add_name(want, same[i]);
        check_same(node, "n1-after", same[i]);
    }
    (void)add_name(want, STELE_HISTORY_FILE);
    (void)add_name(want, STELE_LOG_STATE_FILE);
    assert_string_equal(names, want);
}

/* The old leader asks with the epoch and end of its log, is told where they part, cuts there, once and no further, and
 * fetches the rest; nobody else cuts anything. Its files are then those of Kafka's node 1. */
static void test_old_leader_comes_back(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        set_up(seed);
        memset(cuts, 0, sizeof(cuts));
        for (int i = 0; i < CLUSTER_NODES; i++)
            server_of(i)->traced = on_traced;
        cluster_nodes_start(&cluster);
        cluster_nodes_until(&cluster, has_caught_up, "the old leader is in sync");
        assert_int_equal(cuts[0], 1);
        assert_int_equal(cut_at, FORK);
        assert_int_equal(cuts[1] + cuts[2], 0);
        assert_int_not_equal(partition()->leader_id, node_ids[0]);
        assert_int_equal(partition()->unclean_epoch, 0);
        for (int i = 0; i < CLUSTER_NODES; i++) {
            check_records(i);
            check_same(i, "n1-after", LOG_FILE);
        }
        stop(0);
        check_directory(0);
        end();
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_old_leader_comes_back)};
    if (argc != 2) {
        fprintf(stderr, "usage: %s DIR (made by unpack.sh)\n", argv[0]);
        return 2;
    }
    samples = argv[1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
