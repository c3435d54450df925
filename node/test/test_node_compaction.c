/* The cleaner on a single node: when it runs, in which order, how fast, and what stops it. */
#include "node/coordinator/loader.h"
#include "node/node_struct.h"
#include "node/partition/partition_struct.h"
#include "node/test/keyed_log.h"
#include "node/test/node_world.h"
#include "storage/log/log_compaction.h"

#include <stdio.h>
#include <string.h>

enum { PARTITIONS = 4, RECORDS = 60, KEYS = 5, SETTLE_MS = 3000 };

static struct node_world *world;
static struct node_conn *conn;
static struct stele_uuid topic_id;

static struct stele_response ask(struct stele_request request, const struct stele_buf *records)
{
    struct node_answer answer;
    (void)node_conn_send(conn, &request, records != NULL ? records->bytes : NULL, records != NULL ? records->count : 0);
    node_conn_take(conn, &answer);
    return answer.response;
}

static void alter(enum stele_subject_kind kind, const char *name, const char *value)
{
    const struct stele_altered_setting setting = {name, value};
    const struct stele_request request = {.header.api = STELE_API_ALTER_SETTINGS,
                                          .body.alter_settings = {.kind = kind,
                                                                  .subject = kind == STELE_SUBJECT_TOPIC ? "t" : "1",
                                                                  .settings = &setting,
                                                                  .setting_count = 1}};
    assert_ok(ask(request, NULL).body.alter_settings.err);
}

static struct stele_produce_result send_batch(int32_t number, struct stele_buf *batch)
{
    const struct stele_produce_partition part = {
        .topic_id = topic_id, .partition = number, .records_bytes = (uint32_t)batch->count};
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {.acks = -1, .timeout_ms = 1000, .partitions = &part, .partition_count = 1}};
    const struct stele_produce_result result = ask(request, batch).body.produce.results[0];
    stele_buf_unref(batch);
    return result;
}

static void write_records(int32_t number, int count, int keys)
{
    for (int i = 0; i < count; i++)
        assert_ok(send_batch(number, keyed_batch(&world->own.mem, world->wall_ms, i % keys, i + 1)).err);
}

/* The cleaner is paused until resume(). `name` NULL: no further setting of the node. */
static void set_up(uint64_t seed, const char *name, const char *value)
{
    const struct stele_setting_pair settings[] = {{"cleanup.policy", "compact"},
                                                  {"segment.bytes", "1024"},
                                                  {"segment.ms", "500"},
                                                  {"min.cleanable.dirty.ratio", "0"}};
    struct node_answer answer;
    world = node_world_new(seed, 3);
    node_world_set(world, "log.cleaner.backoff.ms", "100");
    node_world_set(world, "log.cleaner.threads", "0");
    if (name != NULL)
        node_world_set(world, name, value);
    node_world_start(world);
    conn = node_world_greet(world, 1);
    node_conn_send_create(conn, "t", PARTITIONS, settings, STELE_ARRAY_LEN(settings));
    node_conn_take(conn, &answer);
    assert_ok(answer.response.body.create_topic.err);
    topic_id = answer.response.body.create_topic.topic_id;
}

static void resume(void)
{
    alter(STELE_SUBJECT_NODE, "log.cleaner.threads", "1");
}

static void tear_down(void)
{
    assert_ok(node_world_stop(world));
    node_world_free(world);
}

static struct stele_partition *partition_of(int32_t number)
{
    struct stele_partition *it = stele_partition_next(&world->node->context, NULL);
    while (it != NULL && it->key.number != number)
        it = stele_partition_next(&world->node->context, it);
    assert_non_null(it);
    return it;
}

static int records_in(int32_t number)
{
    return keyed_view_of(&world->own.mem, world->disk, partition_of(number)->log).records;
}

static struct stele_described_compaction describe(int32_t number)
{
    const struct stele_describe_log_partition part = {.topic_id = topic_id, .partition = number};
    const struct stele_request request = {.header.api = STELE_API_DESCRIBE_LOG,
                                          .body.describe_log = {.partitions = &part, .partition_count = 1}};
    const struct stele_described_log *log = ask(request, NULL).body.describe_log.logs;
    assert_ok(log->err);
    assert_int_equal(log->compaction_count, 1);
    return log->compactions[0];
}

static int64_t sum(size_t offset)
{
    int64_t total = 0;
    for (int i = 0; i < world->shard_count; i++)
        total += *(const _Atomic int64_t *)(const void *)((const char *)&world->shards[i].metrics + offset);
    return total;
}
#define METRIC(field) sum(offsetof(struct stele_metrics, field))

static void test_idle_log_is_cleaned_and_explained(void **unused)
{
    (void)unused;
    set_up(1, NULL, NULL);
    alter(STELE_SUBJECT_TOPIC, "delete.retention.ms", "60000");
    write_records(0, RECORDS, KEYS);
    assert_ok(send_batch(0, keyed_batch(&world->own.mem, world->wall_ms, 0, KEYED_DELETED)).err);
    node_world_pass(world, SETTLE_MS);
    assert_string_equal(describe(0).reason, "paused");
    assert_int_equal(describe(0).last_clean_ms, -1);
    resume();
    node_world_pass(world, SETTLE_MS);
    const struct stele_described_compaction told = describe(0);
    assert_int_equal(records_in(0), KEYS);
    assert_string_equal(told.reason, "tombstones_retained");
    assert_int_equal(told.cleaned_offset, RECORDS + 1);
    assert_int_equal(told.last_records_removed, RECORDS + 1 - KEYS);
    assert_true(told.last_bytes_after < told.last_bytes_before);
    alter(STELE_SUBJECT_NODE, "log.cleaner.backoff.ms", "3600000"); /* the log's own timer is enough */
    node_world_pass(world, told.next_clean_ms - world->wall_ms - 10);
    assert_int_equal(records_in(0), KEYS);
    node_world_pass(world, 100);
    assert_int_equal(records_in(0), KEYS - 1);
    assert_int_equal(world->traces[STELE_TRACE_CLEANER_DONE], 2);
    tear_down();
}

static void test_nothing_is_written_below_the_feature_level(void **unused)
{
    (void)unused;
    set_up(1, NULL, NULL);
    write_records(0, RECORDS, KEYS);
    node_world_pass(world, 100);
    resume();
    world->node->context.feature_level = STELE_FEATURE_COMPACTION - 1;
    node_world_pass(world, SETTLE_MS);
    assert_string_equal(describe(0).reason, "feature_level");
    assert_non_null(strstr(describe(0).explanation, "stele cluster level 4"));
    assert_int_equal(stele_log_compaction(partition_of(0)->log)->gaps_below, 0);
    world->node->context.feature_level = STELE_FEATURE_COMPACTION;
    node_world_pass(world, SETTLE_MS);
    assert_int_equal(records_in(0), KEYS);
    tear_down();
}

static void test_disabled_cleaner(void **unused)
{
    (void)unused;
    set_up(1, "log.cleaner.enable", "false");
    write_records(0, RECORDS, KEYS);
    resume();
    node_world_pass(world, SETTLE_MS);
    assert_string_equal(describe(0).reason, "disabled");
    assert_int_equal(records_in(0), RECORDS);
    tear_down();
}

static void test_keyless_record_is_refused(void **unused)
{
    const struct node_shape shape = {.count = 1, .value_bytes = 16};
    (void)unused;
    set_up(1, NULL, NULL);
    const struct stele_produce_result result = send_batch(0, node_world_batch(world, &shape, 1));
    assert_int_equal(result.err, STELE_INVALID_RECORD);
    assert_non_null(strstr(result.message, "no key"));
    assert_int_equal(stele_log_end_offset(partition_of(0)->log), 0);
    tear_down();
}

/* The partitions are on different shards. The higher the number, the more is dirty. */
static void test_dirtiest_log_goes_first(void **unused)
{
    (void)unused;
    for (uint64_t seed = 0; seed < 3; seed++) {
        set_up(seed, "log.cleaner.io.max.bytes.per.second", "20000");
        for (int32_t i = 0; i < PARTITIONS; i++)
            write_records(i, RECORDS, RECORDS);
        resume();
        node_world_pass(world, 10 * SETTLE_MS);
        alter(STELE_SUBJECT_TOPIC, "min.cleanable.dirty.ratio", "1");
        for (int32_t i = 0; i < PARTITIONS; i++)
            write_records(i, 10 + 15 * i, KEYS);
        node_world_pass(world, SETTLE_MS);
        assert_string_equal(describe(0).reason, "below_dirty_ratio");
        alter(STELE_SUBJECT_TOPIC, "min.cleanable.dirty.ratio", "0");
        node_world_pass(world, 200);
        assert_int_equal(world->node->context.clean_passes, 1);
        int32_t first = 0; /* its shard may have checked before the others */
        while (!stele_partition__is_cleaning(partition_of(first)))
            first++;
        assert_string_equal(describe(first).state, "running");
        assert_string_equal(describe((first + 1) % PARTITIONS).state, "queued");
        node_world_pass(world, 10 * SETTLE_MS);
        int64_t previous_ms = 0;
        for (int32_t i = PARTITIONS - 1; i >= 0; i--) {
            if (i == first)
                continue;
            assert_true(describe(i).last_clean_ms > previous_ms);
            previous_ms = describe(i).last_clean_ms;
        }
        tear_down();
    }
}

static void test_threads_share_the_rate(void **unused)
{
    enum { RATE = 4000, SECONDS = 5, STEP_BYTES = 2048 };
    (void)unused;
    set_up(1, "log.cleaner.io.max.bytes.per.second", "4000");
    alter(STELE_SUBJECT_NODE, "log.cleaner.io.buffer.size", "300");
    for (int32_t i = 0; i < PARTITIONS; i++)
        write_records(i, 2 * RECORDS, KEYS);
    alter(STELE_SUBJECT_NODE, "log.cleaner.threads", "3");
    node_world_pass(world, SECONDS * 1000);
    assert_int_equal(world->node->context.clean_passes, 3);
    assert_in_range(METRIC(cleaner_read) + METRIC(cleaner_written), RATE * (SECONDS - 1),
                    RATE * SECONDS + 3 * STEP_BYTES);
    alter(STELE_SUBJECT_NODE, "log.cleaner.io.max.bytes.per.second", "1000000000");
    node_world_pass(world, 1000);
    for (int32_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(records_in(i), KEYS);
    tear_down();
}

static void test_small_map_takes_several_passes(void **unused)
{
    (void)unused;
    set_up(1, "log.cleaner.dedupe.buffer.size", "1024");
    write_records(0, 2 * KEYED_KEYS, KEYED_KEYS);
    resume();
    node_world_pass(world, SETTLE_MS);
    assert_int_equal(records_in(0), KEYED_KEYS);
    assert_true(METRIC(cleaner_map_full) > 1);
    tear_down();
}

static void test_map_shrinks_to_the_memory_limit(void **unused)
{
    enum { BALLAST_BYTES = 64 << 20, FREE_BYTES = 24 << 10 };
    (void)unused;
    set_up(1, "log.cleaner.io.buffer.size", "300");
    struct stele_mem *mem = &world->mem.mem;
    write_records(0, 2 * KEYED_KEYS, KEYED_KEYS);
    resume();
    void *ballast = stele_mem_raw(mem, STELE_MEM_TOOL, BALLAST_BYTES);
    assert_non_null(ballast);
    mem->limit_bytes = mem->total_bytes + FREE_BYTES;
    stele_budget_set(mem, STELE_BUDGET_REQUESTS, 0, mem->limit_bytes);
    node_world_pass(world, SETTLE_MS);
    stele_mem_free(mem, ballast);
    assert_int_equal(records_in(0), KEYED_KEYS);
    assert_true(METRIC(cleaner_map_full) > 1);
    tear_down();
}

/* The live records of the first segment do not fit on the disk. With the small map, a pass does not get beyond it. */
static void test_full_disk_is_freed(void **unused)
{
    enum { FIRST_KEYS = 200, FREE_BYTES = 16 << 10 };
    (void)unused;
    for (int has_small_map = 0; has_small_map <= 1; has_small_map++) {
        set_up(1, has_small_map != 0 ? "log.cleaner.dedupe.buffer.size" : NULL, "4096");
        alter(STELE_SUBJECT_TOPIC, "segment.bytes", "30000");
        write_records(0, 2, 1);
        write_records(0, FIRST_KEYS, FIRST_KEYS);
        write_records(0, 4 * FIRST_KEYS, 1);
        node_world_pass(world, SETTLE_MS);
        sim_disk_set_quota(world->disk, sim_disk_used_bytes(world->disk) + FREE_BYTES);
        resume();
        node_world_pass(world, SETTLE_MS);
        assert_int_equal(records_in(0), FIRST_KEYS);
        assert_int_equal(world->traces[STELE_TRACE_CLEANER_FAILED], 0);
        tear_down();
    }
}

static enum stele_err count_record(void *count, const struct stele_batch_header *header,
                                   const struct stele_record *record)
{
    (void)header;
    (void)record;
    ++*(int *)count;
    return STELE_OK;
}

static void load_done(struct stele_loader *loader)
{
    loader->done = NULL;
}

/* A coordinator's load begins at any step of a pass. It never has to start again, and the pass ends after it. */
static void test_pass_waits_for_a_load(void **unused)
{
    (void)unused;
    for (int steps = 0; steps < 200; steps += 7) {
        int count = 0;
        set_up((uint64_t)steps, NULL, NULL);
        write_records(0, RECORDS, KEYS);
        node_world_pass(world, SETTLE_MS);
        resume();
        struct stele_partition *partition = partition_of(0);
        for (int i = 0; !stele_partition__is_cleaning(partition); i++) {
            assert_true(i < 10000);
            if (!node_world_step(world))
                node_world_jump(world, 10);
        }
        for (int i = 0; i < steps; i++)
            (void)node_world_step(world);
        struct stele_loader loader = {.shard = partition->shard,
                                      .key = partition->key,
                                      .leader_epoch = partition->replica.leader_epoch,
                                      .machine = &count,
                                      .replay = count_record,
                                      .done = load_done};
        world->poster = partition->shard->index;
        stele_loader_begin(&loader);
        node_world_run(world);
        assert_true(loader.done == NULL);
        assert_ok(loader.error.err);
        assert_in_range(count, KEYS, RECORDS);
        assert_int_equal(records_in(0), KEYS);
        tear_down();
    }
}

static struct stele_produce_result send_large_batch(void)
{
    const struct stele_batch_options options = {
        .codec = STELE_CODEC_ZSTD, .codec_level = 1, .producer_id = -1, .producer_epoch = -1, .base_sequence = -1};
    const struct stele_record_in record = {.timestamp = world->wall_ms,
                                           .key = "k",
                                           .key_bytes = 1,
                                           .value = stele_mem_alloc(&world->own.mem, STELE_MEM_TOOL, 65 << 20),
                                           .value_bytes = 65 << 20};
    struct stele_batch_builder *builder = stele_batch_builder_new(&world->own.mem, &options);
    struct stele_buf *batch = NULL;
    assert_ok(stele_batch_builder_add(builder, &record));
    assert_ok(stele_batch_builder_finish(builder, &batch));
    stele_batch_builder_free(builder);
    stele_mem_free(&world->own.mem, (void *)(uintptr_t)record.value);
    return send_batch(0, batch);
}

static void test_batch_above_64_mib_needs_the_feature_level_and_little_memory(void **unused)
{
    (void)unused;
    set_up(1, NULL, NULL);
    alter(STELE_SUBJECT_TOPIC, "segment.bytes", "1000000");
    node_world_pass(world, 100);
    world->mem.mem.limit_bytes = world->mem.mem.total_bytes + (8 << 20);
    assert_ok(send_large_batch().err);
    world->node->context.feature_level = STELE_FEATURE_LARGE_BATCHES - 1;
    const struct stele_produce_result refused = send_large_batch();
    assert_int_equal(refused.err, STELE_INVALID_RECORD);
    assert_non_null(strstr(refused.message, "more than 67108864; raise max.unpacked.bytes"));
    alter(STELE_SUBJECT_TOPIC, "max.unpacked.bytes", "268435456");
    world->node->context.feature_level = STELE_FEATURE_LARGE_BATCHES - 1;
    assert_ok(send_large_batch().err);
    tear_down();
}

static void test_failing_log_backs_off_and_stops_no_other(void **unused)
{
    static const char pattern[] = "*/t-0/*.cleaned";
    (void)unused;
    set_up(1, NULL, NULL);
    for (int32_t i = 0; i < PARTITIONS; i++)
        write_records(i, RECORDS, KEYS);
    sim_disk_break(world->disk, pattern, 1U << SIM_DISK_OPEN, STELE_NO_SPACE, 0);
    resume();
    node_world_pass(world, 10000);
    for (int32_t i = 1; i < PARTITIONS; i++)
        assert_int_equal(records_in(i), KEYS);
    const struct stele_described_compaction told = describe(0);
    assert_string_equal(told.reason, "failed");
    assert_in_range(told.failures, 6, 7); /* after 0.1, 0.2, 0.4 ... seconds */
    assert_int_equal(world->traces[STELE_TRACE_CLEANER_FAILED], told.failures);
    sim_disk_mend(world->disk, pattern);
    node_world_pass(world, told.next_clean_ms - world->wall_ms + 100);
    assert_int_equal(records_in(0), KEYS);
    assert_int_equal(describe(0).failures, 0);
    tear_down();
}

static void test_cleaning_resumes_soon_after_a_long_shortage(void **unused)
{
    static const char pattern[] = "*/t-0/*.cleaned";
    (void)unused;
    set_up(1, NULL, NULL);
    write_records(0, RECORDS, KEYS);
    sim_disk_break(world->disk, pattern, 1U << SIM_DISK_OPEN, STELE_NO_MEMORY, 0); /* as without descriptors */
    resume();
    node_world_pass(world, 120000);
    assert_in_range(describe(0).failures, 10, 14);
    sim_disk_mend(world->disk, pattern);
    node_world_pass(world, 30000 + SETTLE_MS);
    assert_int_equal(records_in(0), KEYS);
    tear_down();
}

static void count_temporary(void *arg, const char *name)
{
    *(int *)arg += strstr(name, ".cleaned") != NULL || strstr(name, ".swap") != NULL;
}

static int temporary_files(const char *dir)
{
    int count = 0;
    sim_disk_peek_names(world->disk, dir, count_temporary, &count);
    return count;
}

enum interruption { STOP, CRASH, DELETE_TOPIC, CHANGE_POLICY, PAUSE, MOVE, INTERRUPTION_COUNT };

static void interrupt(enum interruption interruption, const char *dir)
{
    const struct stele_moved_replica moved = {.topic = "t", .directory = dir[0] == 'a' ? "b" : "a"};
    switch (interruption) {
    case STOP:
        assert_ok(node_world_stop(world));
        assert_int_equal(temporary_files(dir), 0);
        break;
    case CRASH:
        node_world_crash(world, SIM_DISK_KILL);
        break;
    case DELETE_TOPIC:
        assert_ok(ask((struct stele_request){.header.api = STELE_API_DELETE_TOPIC, .body.delete_topic.name = "t"}, NULL)
                      .body.delete_topic.err);
        break;
    case CHANGE_POLICY:
        alter(STELE_SUBJECT_TOPIC, "cleanup.policy", "delete");
        break;
    case PAUSE:
        alter(STELE_SUBJECT_NODE, "log.cleaner.threads", "0");
        break;
    case MOVE:
    case INTERRUPTION_COUNT:
        (void)node_conn_send(
            conn,
            &(struct stele_request){.header.api = STELE_API_ALTER_LOG_DIRS,
                                    .body.alter_log_dirs = {.node_id = -1, .replicas = &moved, .replica_count = 1}},
            NULL, 0);
        break;
    }
}

/* The pass has files of its own, and would need hours to finish. */
static void test_throttled_pass_yields_at_once(void **unused)
{
    (void)unused;
    for (int i = 0; i < INTERRUPTION_COUNT; i++) {
        char dir[STELE_PATH_BYTES];
        set_up((uint64_t)i, "log.cleaner.io.max.bytes.per.second", "2000");
        alter(STELE_SUBJECT_NODE, "log.cleaner.io.buffer.size", "300");
        write_records(0, RECORDS, RECORDS / 2 - 3);
        (void)snprintf(dir, sizeof(dir), "%s", partition_of(0)->path);
        resume();
        for (int ms = 0; ms < 60000 && temporary_files(dir) == 0; ms += 10)
            node_world_pass(world, 10);
        assert_true(temporary_files(dir) > 0);
        alter(STELE_SUBJECT_NODE, "log.cleaner.io.max.bytes.per.second", "1");
        interrupt((enum interruption)i, dir);
        if (i == STOP || i == CRASH)
            node_world_start(world);
        node_world_pass(world, 2000);
        if (i == MOVE)
            assert_string_not_equal(partition_of(0)->path, dir);
        if (i == DELETE_TOPIC || i == CHANGE_POLICY || i == PAUSE)
            assert_int_equal(world->node->context.clean_passes, 0);
        assert_int_equal(temporary_files(dir), 0);
        assert_int_equal(world->traces[STELE_TRACE_CLEANER_FAILED], 0);
        if (i != DELETE_TOPIC)
            assert_int_equal(keyed_view_of(&world->own.mem, world->disk, partition_of(0)->log).values[0], 55);
        tear_down();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_idle_log_is_cleaned_and_explained),
        cmocka_unit_test(test_nothing_is_written_below_the_feature_level),
        cmocka_unit_test(test_disabled_cleaner),
        cmocka_unit_test(test_keyless_record_is_refused),
        cmocka_unit_test(test_dirtiest_log_goes_first),
        cmocka_unit_test(test_threads_share_the_rate),
        cmocka_unit_test(test_small_map_takes_several_passes),
        cmocka_unit_test(test_map_shrinks_to_the_memory_limit),
        cmocka_unit_test(test_full_disk_is_freed),
        cmocka_unit_test(test_pass_waits_for_a_load),
        cmocka_unit_test(test_batch_above_64_mib_needs_the_feature_level_and_little_memory),
        cmocka_unit_test(test_failing_log_backs_off_and_stops_no_other),
        cmocka_unit_test(test_cleaning_resumes_soon_after_a_long_shortage),
        cmocka_unit_test(test_throttled_pass_yields_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
