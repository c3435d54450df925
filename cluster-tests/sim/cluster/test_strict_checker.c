/* Each rule of the strict checker must fail on a history or on files that break it. */
#include "base/test/support.h"
#include "cluster-tests/sim/cluster/cluster_strict.h"
#include "proto/record_batch.h"

#include <setjmp.h>
#include <stdio.h>
#include <string.h>

static const struct cluster_strict_topic topic = {.name = "t", .id = "first"};

struct fixture {
    struct sim_world world;
    struct cluster_strict *strict;
    int64_t sent;
    char failure[256];
    jmp_buf jump;
};

static void on_failure(void *arg, const char *text)
{
    struct fixture *fixture = arg;
    (void)snprintf(fixture->failure, sizeof(fixture->failure), "%s", text);
    longjmp(fixture->jump, 1);
}

/* Sends the next record, and acknowledges it at `offset` unless that is -1. */
static void produce(struct fixture *fixture, int32_t key, bool is_tombstone, int64_t offset)
{
    const int64_t tag = fixture->sent++;
    const struct cluster_strict_send send = {.tag = tag, .key = key, .is_acks_all = true, .is_idempotent = true};
    const struct stele_message message = {.value = is_tombstone ? NULL : &tag,
                                          .value_bytes = is_tombstone ? 0 : sizeof(tag)};
    cluster_strict_sent(fixture->strict, &topic, &send, &message);
    if (offset >= 0)
        cluster_strict_delivered(fixture->strict, &topic,
                                 &(struct stele_delivery){.tag = (uint64_t)tag, .offset = offset});
}

static void consume(struct fixture *fixture, int64_t tag, int64_t offset)
{
    const struct stele_record_view record = {.offset = offset, .value = &tag, .value_bytes = sizeof(tag)};
    cluster_strict_read(fixture->strict, &topic, &record);
}

/* One character for each offset: 'r' was read back, '-' was not, 'd' is below the log start offset. */
static void pass(struct fixture *fixture, const char *offsets)
{
    bool was_read[8] = {false};
    for (size_t i = 0; offsets[i] != 0; i++)
        was_read[i] = offsets[i] == 'r';
    const struct cluster_strict_pass it = {
        .start = (int64_t)strspn(offsets, "d"), .end = (int64_t)strlen(offsets), .was_read = was_read};
    (void)cluster_strict_check_pass(fixture->strict, &topic, &it);
}

/* After `begin` has acknowledged two records at offsets 0 and 1. */
static struct fixture *begin(int32_t key)
{
    static struct fixture fixture;
    fixture = (struct fixture){.world = {.failed = on_failure, .arg = &fixture}};
    fixture.strict = cluster_strict_new(&fixture.world);
    produce(&fixture, key, false, 0);
    produce(&fixture, key, false, 1);
    return &fixture;
}

/* An empty `expected`: the steps must pass. */
static void end(struct fixture *fixture, const char *expected)
{
    cluster_strict_free(fixture->strict);
    assert_int_equal(fixture->failure[0] != 0, expected[0] != 0);
    assert_non_null(strstr(fixture->failure, expected));
}

static struct fixture *it; /* static, so that longjmp keeps it */
#define HISTORY(key, expected, ...)                                                                                    \
    it = begin(key);                                                                                                   \
    if (setjmp(it->jump) == 0) {                                                                                       \
        __VA_ARGS__;                                                                                                   \
    }                                                                                                                  \
    end(it, expected)

static void test_records_are_read_back(void **state)
{
    (void)state;
    HISTORY(0, "", pass(it, "rr"));
    HISTORY(0, "is not read back", pass(it, "-r"));
    HISTORY(0, "the log ends before it", pass(it, "r"));
    HISTORY(0, "no client deleted the records", pass(it, "dr"));
    HISTORY(0, "", cluster_strict_allow_deletion(it->strict, "t", 0, 1), pass(it, "dr"));
    HISTORY(0, "no client deleted the records", cluster_strict_allow_deletion(it->strict, "t", 1, 1), pass(it, "dr"));
    HISTORY(0, "the partition is gone", cluster_strict_check_topics(it->strict));
}

static void test_compaction_keeps_the_latest(void **state)
{
    (void)state;
    HISTORY(1, "", pass(it, "-r"));
    HISTORY(1, "is not read back", pass(it, "--"));
    HISTORY(1, "", produce(it, 1, true, 2), pass(it, "---"));
    HISTORY(1, "", produce(it, 1, true, -1), pass(it, "---"));
    HISTORY(1, "is not read back", produce(it, 2, true, -1), pass(it, "---"));
    HISTORY(1, "was deleted or overwritten", produce(it, 1, true, 2), pass(it, "-r-"));
}

static void test_one_value_once_and_in_order(void **state)
{
    (void)state;
    HISTORY(0, "two different records", consume(it, 0, 1));
    HISTORY(0, "two different records", produce(it, 0, false, 1));
    HISTORY(0, "no client sent", consume(it, 9, 2));
    HISTORY(0, "repeated or out of order", consume(it, 1, 2), pass(it, "rrr"));
    HISTORY(0, "repeated or out of order", produce(it, 0, false, 3), produce(it, 0, false, 2), pass(it, "rrrr"));
}

static void test_no_reset_and_no_unclean_election(void **state)
{
    (void)state;
    const struct stele_reset truncated = {.reason = STELE_RESET_TRUNCATED, .old_offset = 2};
    const struct stele_reset deleted = {.reason = STELE_RESET_BELOW_START, .new_offset = 1};
    HISTORY(0, "ST3", cluster_strict_reset(it->strict, &topic, &truncated));
    HISTORY(0, "no client deleted the records", cluster_strict_reset(it->strict, &topic, &deleted));
    HISTORY(0, "ST3", cluster_strict_unclean(it->strict, "t-0"));
}

static void append(struct sim_disk *disk, const char *path, const void *bytes, size_t count)
{
    struct stele_vfs *vfs = sim_disk_vfs(disk);
    struct stele_file *file = NULL;
    int64_t size = 0;
    size_t written = 0;
    assert_ok(vfs->ops->open(vfs, path, STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file));
    assert_ok(vfs->ops->size(file, &size));
    assert_ok(vfs->ops->pwritev(file, &(struct iovec){.iov_base = (void *)(uintptr_t)bytes, .iov_len = count}, 1, size,
                                &written));
    assert_int_equal(written, count);
    vfs->ops->close(file);
}

static const char segment[] = "a/t-0/00000000000000000000.log";

/* One batch for each character, which is its key and value; '-' is a gap. */
static struct sim_disk *replica(const char *records)
{
    struct stele_test_mem mem;
    struct sim_disk *disk = sim_disk_new(1);
    struct stele_vfs *vfs = sim_disk_vfs(disk);
    stele_test_mem_init(&mem);
    assert_ok(vfs->ops->mkdir(vfs, "a"));
    assert_ok(vfs->ops->mkdir(vfs, "a/t-0"));
    append(disk, "a/t-0/partition.metadata", topic.id, strlen(topic.id));
    for (int64_t i = 0; records[i] != 0; i++) {
        if (records[i] == '-')
            continue;
        const struct stele_record_in record = {
            .key = &records[i], .value = &records[i], .key_bytes = 1, .value_bytes = 1};
        struct stele_batch_builder *builder =
            stele_batch_builder_new(&mem.mem, &(struct stele_batch_options){.base_offset = i});
        struct stele_buf *batch = NULL;
        assert_ok(stele_batch_builder_add(builder, &record));
        assert_ok(stele_batch_builder_finish(builder, &batch));
        append(disk, segment, batch->bytes, batch->count);
        stele_buf_unref(batch);
        stele_batch_builder_free(builder);
    }
    return disk;
}

/* Compares "aba" with `records`, after flipping the byte at `flip` unless that is -1. */
static const char *compare(bool is_compacted, int64_t start, const char *records, int64_t flip)
{
    const struct cluster_strict_files files = {.topic = topic, .start = start, .is_compacted = is_compacted};
    struct sim_disk *a = replica("aba"), *b = replica(records);
    if (flip >= 0)
        assert_ok(sim_disk_flip(b, segment, flip, 1));
    const char *problem = cluster_strict_compare(&files, a, b);
    sim_disk_free(a);
    sim_disk_free(b);
    return problem == NULL ? "equal" : problem;
}

static void test_replicas_are_valid_and_equal(void **state)
{
    (void)state;
    assert_string_equal(compare(false, 0, "aba", -1), "equal");
    assert_string_equal(compare(false, 0, "ab", -1), "the replicas differ");
    assert_string_equal(compare(false, 0, "-ba", -1), "the replicas differ");
    assert_string_equal(compare(false, 0, "aca", -1), "the replicas differ");
    assert_string_equal(compare(false, 0, "aba", STELE_BATCH_POS_EPOCH), "a replica has a corrupt batch");
    assert_string_equal(compare(false, 0, "aba", STELE_BATCH_POS_CRC), "a replica has a corrupt batch");
    assert_string_equal(compare(false, 1, "aba", STELE_BATCH_POS_CRC), "equal");
    assert_string_equal(compare(true, 0, "-ba", -1), "equal");
    assert_string_equal(compare(true, 0, "a-a", -1), "the replicas differ");
    assert_string_equal(compare(true, 0, "aba", STELE_BATCH_POS_CRC), "a replica has a corrupt batch");
    struct sim_disk *disk = replica("aba");
    append(disk, "a/t-0/00000000000000000000.log.aside-1-3", "a", 1);
    assert_string_equal(cluster_strict_compare(&(struct cluster_strict_files){.topic = topic}, disk, disk),
                        "a replica still has a set-aside file");
    sim_disk_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_records_are_read_back),        cmocka_unit_test(test_compaction_keeps_the_latest),
        cmocka_unit_test(test_one_value_once_and_in_order),  cmocka_unit_test(test_no_reset_and_no_unclean_election),
        cmocka_unit_test(test_replicas_are_valid_and_equal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
