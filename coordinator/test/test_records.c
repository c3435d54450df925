/* The record layouts, against partitions of __consumer_offsets and __transaction_state that Kafka 4.4 wrote. The
 * argument is the directory with the unpacked samples. */
#include "coordinator/common/records.h"
#include "coordinator/test/machine.h"
#include "coordinator/test/txn_rig.h"
#include "proto/record_batch.h"

#include <stdio.h>
#include <string.h>

static const char *samples;

static void append_sample(struct machine *machine, int64_t end_offset)
{
    uint8_t bytes[8192];
    char path[4096];
    snprintf(path, sizeof path, "%s/clean/__consumer_offsets-0/00000000000000000000.log", samples);
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    size_t count = fread(bytes, 1, sizeof bytes, file);
    fclose(file);
    for (size_t at = 0, size; at < count; at += size) {
        struct stele_record_walker walker;
        struct stele_record record;
        size = (size_t)stele_batch_size(bytes + at);
        assert_ok(stele_record_walker_init(&walker, &machine->memory.mem, bytes + at, size, sizeof bytes));
        while (stele_record_next(&walker, &record) == STELE_OK) {
            machine->wall_ms = record.timestamp;
            if ((walker.header.attributes & STELE_BATCH_CONTROL) == 0 && record.offset < end_offset)
                machine_append(machine, record.key, (size_t)record.key_bytes, record.value, (size_t)record.value_bytes);
        }
        stele_record_walker_deinit(&walker);
    }
    static const char *const topics[][2] = {{"txn", "PL1A4DUNQpSgtJEM3Q6W0Q"},
                                            {"codec.lz4", "_cdYlv4ySwifzAnKFDL5kw"},
                                            {"codec.none", "dpWAZQAYTlSx5oSAUYocdQ"},
                                            {"codec.zstd", "cOc8qyvmTXqT7T1boNrcAA"}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(topics); i++)
        assert_ok(stele_uuid_parse(topics[i][1], 22, &machine_set_topic(machine, topics[i][0], 1)->topic_id));
}

static void test_kafkas_log_loads(void **state)
{
    struct machine *machine = *state;
    append_sample(machine, INT64_MAX);
    assert_ok(machine_load(machine));
    machine_advance(machine, 0);
    assert_int_equal(stele_groups_count(machine->groups).offsets, 5);
    assert_int_equal(machine_offset(machine, "group-txn", "txn", 0), 7);
    assert_int_equal(machine_offset(machine, "group-classic", "codec.none", 0), 150);
    assert_int_equal(machine_offset(machine, "group-consumer", "codec.lz4", 0), 200);
    assert_int_equal(machine_offset(machine, "group-manual", "codec.zstd", 0), -1);
    assert_string_equal(machine_describe(machine, "group-classic").protocol_type, "consumer");
    struct stele_describe_group_response group = machine_describe(machine, "group-consumer");
    assert_int_equal(group.state, STELE_GROUP_EMPTY);
    assert_int_equal(group.group_epoch, 3);
    assert_int_equal(group.rebalances[1].time_ms, 1796007327965);
    machine_reload(machine, NULL);
}

static void test_kafkas_member_loads(void **state)
{
    struct machine *machine = *state;
    append_sample(machine, 15);
    assert_ok(machine_load(machine));
    struct stele_describe_group_response group = machine_describe(machine, "group-consumer");
    assert_int_equal(group.state, STELE_GROUP_STABLE);
    assert_int_equal(group.member_count, 1);
    assert_string_equal(group.members[0].client_id, "consumer-group-consumer-2");
    assert_int_equal(group.members[0].member_epoch, 2);
    assert_int_equal(group.members[0].assignment_count, 2);
    assert_string_equal(group.members[0].assignment[0].topic, "codec.none");
    assert_string_equal(group.offsets[1].metadata, "half way");
    assert_int_equal(group.offsets[1].leader_epoch, 0);
    assert_int_equal(group.offsets[1].commit_time_ms, 1796007327960);
}

static void test_we_write_kafkas_bytes(void **state)
{
    struct machine *machine = *state;
    size_t same_values = 0;
    append_sample(machine, INT64_MAX);
    for (size_t i = 0; i < machine->log_count; i++) {
        const struct stored_record *stored = &machine->log[i];
        struct stele_group_record record;
        uint8_t bytes[1024];
        struct stele_writer writer = stele_writer_of(bytes, sizeof bytes);
        assert_ok(stele_group_record_read(&machine->arena, stored->key, stored->key_bytes, stored->value,
                                          stored->value_bytes, &record));
        if (record.type == STELE_GROUP_RECORD_UNKNOWN)
            continue;
        assert_int_equal(stele_group_record_write(&record, &writer), stored->key_bytes);
        assert_memory_equal(bytes, stored->key, stored->key_bytes);
        same_values += stele_writer_pos(&writer) == stored->key_bytes + stored->value_bytes &&
                       memcmp(bytes, stored->key, stele_writer_pos(&writer)) == 0;
        for (size_t cut = 0; cut < stored->value_bytes; cut++)
            assert_int_equal(
                stele_group_record_read(&machine->arena, stored->key, stored->key_bytes, stored->value, cut, &record),
                STELE_CORRUPT);
    }
    /* Of the 26, offset 11 has an optional tag that we do not write, and 10 has its topics in another order. */
    assert_int_equal(same_values, 24);
}

static enum stele_err read_hex(struct machine *machine, const char *key_hex, const char *value_hex,
                               struct stele_group_record *out_record)
{
    uint8_t key[64], value[64];
    size_t key_bytes = stele_test_hex(key_hex, key, sizeof key);
    size_t value_bytes = stele_test_hex(value_hex, value, sizeof value);
    return stele_group_record_read(&machine->arena, key, key_bytes, value, value_bytes, out_record);
}

#define OFFSET_KEY "00016700017400000002"
#define OFFSET "0000000000000007"
#define TIME "0000000000000009"

static void test_every_version_of_an_offset_is_read(void **state)
{
    static const char *const values[] = {
        "0000" OFFSET "00016d" TIME,
        "0001" OFFSET "00016d" TIME TIME,
        "0002" OFFSET "00016d" TIME,
        "0003" OFFSET "0000000500016d" TIME,
        "0004" OFFSET "00000005026d" TIME "010702abcd", /* with an unknown tag */
    };
    struct stele_group_record record;
    for (size_t version = 0; version < STELE_ARRAY_LEN(values); version++) {
        assert_ok(read_hex(*state, version == 0 ? "0000" OFFSET_KEY : "0001" OFFSET_KEY, values[version], &record));
        assert_int_equal(record.type, STELE_GROUP_RECORD_OFFSET);
        assert_string_equal(record.topic, "t");
        assert_int_equal(record.partition, 2);
        assert_int_equal(record.offset.offset, 7);
        assert_int_equal(record.offset.leader_epoch, version >= 3 ? 5 : -1);
        assert_string_equal(record.offset.metadata, "m");
        assert_int_equal(record.offset.commit_time_ms, 9);
    }
    assert_int_equal(read_hex(*state, "0001" OFFSET_KEY, "0005" OFFSET "00000005026d" TIME "00", &record),
                     STELE_CORRUPT);
    assert_int_equal(read_hex(*state, "0001" OFFSET_KEY "00", values[0], &record), STELE_CORRUPT);
    assert_ok(read_hex(*state, "0063ff", "ff", &record));
    assert_int_equal(record.type, STELE_GROUP_RECORD_UNKNOWN);
}

#define CURRENT_KEY "000800016700016d"
#define CURRENT_HEAD                                                                                                   \
    "0000000000050000000400"                                                                                           \
    "02" TIME TIME "030000000000000001"

static void test_assignment_epochs_are_optional(void **state)
{
    struct stele_group_record record;
    assert_ok(read_hex(*state, CURRENT_KEY,
                       CURRENT_HEAD "010009030000000200000003"
                                    "0100",
                       &record));
    assert_int_equal(record.current.assigned.items[1].epoch, 3);
    assert_ok(read_hex(*state, CURRENT_KEY,
                       CURRENT_HEAD "00"
                                    "0100",
                       &record));
    assert_int_equal(record.current.assigned.items[1].epoch, 5);
    assert_ok(read_hex(*state, CURRENT_KEY,
                       CURRENT_HEAD "01000100"
                                    "0100",
                       &record));
    assert_int_equal(record.current.assigned.items[1].epoch, 5);
    assert_int_equal(read_hex(*state, CURRENT_KEY,
                              CURRENT_HEAD "0100050200000002"
                                           "0100",
                              &record),
                     STELE_CORRUPT);
}

static void append_txn_sample(struct txn_rig *rig)
{
    uint8_t bytes[16384];
    char path[4096];
    snprintf(path, sizeof path, "%s/clean/__transaction_state-1/00000000000000000000.log", samples);
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    size_t count = fread(bytes, 1, sizeof bytes, file);
    fclose(file);
    for (size_t at = 0, size; at < count; at += size) {
        struct stele_record_walker walker;
        struct stele_record record;
        size = (size_t)stele_batch_size(bytes + at);
        assert_ok(stele_record_walker_init(&walker, &rig->memory.mem, bytes + at, size, sizeof bytes));
        while (stele_record_next(&walker, &record) == STELE_OK)
            rig_append(rig, record.key, (size_t)record.key_bytes, record.value, (size_t)record.value_bytes);
        stele_record_walker_deinit(&walker);
    }
    assert_int_equal(rig->log_count, 73);
}

static void test_we_write_kafkas_transaction_bytes(void **state)
{
    struct txn_rig *rig = *state;
    append_txn_sample(rig);
    for (size_t i = 0; i < rig->log_count; i++) {
        const struct rig_record *stored = &rig->log[i];
        const uint8_t *value = stored->key + stored->key_bytes;
        struct stele_txn_record record;
        uint8_t bytes[1024];
        struct stele_writer writer = stele_writer_of(bytes, sizeof bytes);
        assert_ok(
            stele_txn_record_read(&rig->arena, stored->key, stored->key_bytes, value, stored->value_bytes, &record));
        assert_int_equal(stele_txn_record_write(&record, &writer), stored->key_bytes);
        assert_int_equal(stele_writer_pos(&writer), stored->key_bytes + stored->value_bytes);
        assert_memory_equal(bytes, stored->key, stele_writer_pos(&writer));
        for (size_t cut = 0; cut < stored->value_bytes; cut++)
            assert_int_equal(stele_txn_record_read(&rig->arena, stored->key, stored->key_bytes, value, cut, &record),
                             STELE_CORRUPT);
    }
}

static void test_kafkas_transactions_load(void **state)
{
    struct txn_rig *rig = *state;
    append_txn_sample(rig);
    assert_ok(rig_load(rig));
    assert_int_equal(rig_describe(rig, "tx-compacted").state, STELE_TXN_COMPLETE_ABORT);
    assert_int_equal(rig_describe(rig, "tx-compacted").producer_epoch, 6);

    rig_truncate(rig, 5); /* tx-one is in PrepareCommit, and tx-two in Ongoing */
    rig->topics[RIG_TOPIC_B].name = "txn";
    assert_ok(rig_load(rig));
    assert_int_equal(rig_describe(rig, "tx-two").state, STELE_TXN_ONGOING);
    struct txn_producer producer = {8, 0};
    assert_ok(rig_end(rig, "tx-one", &producer, false, true));
    assert_int_equal(producer.epoch, 1);
    rig_commit(rig, rig->end_offset);
    assert_int_equal(rig->decision_count, 1);
    assert_true(rig->decisions[0]->marker.is_commit && rig->decisions[0]->marker.is_epoch_raised);
    assert_true(stele_uuid_equal(&rig->decisions[0]->partitions[0].topic_id, &rig->topics[RIG_TOPIC_B].topic_id));

    rig->topics[RIG_TOPIC_B].name = "b"; /* the topic was deleted */
    assert_ok(rig_load(rig));
    assert_int_equal(rig_describe(rig, "tx-one").state, STELE_TXN_COMPLETE_COMMIT);
}

static void test_version_0_of_a_transaction_loads(void **state)
{
    struct txn_rig *rig = *state;
    uint8_t value[64];
    size_t value_bytes = stele_test_hex("0000"
                                        "0000000000000007"
                                        "0002"
                                        "000003e8"
                                        "01"
                                        "00000001"
                                        "000161"
                                        "00000001"
                                        "00000004"
                                        "0000000000000009"
                                        "0000000000000008",
                                        value, sizeof value);
    rig_append(rig, (const uint8_t *)"\0\0\0\1t", 5, value, value_bytes);
    assert_ok(rig_load(rig));
    assert_int_equal(rig_describe(rig, "t").timeout_ms, 1000);
    assert_int_equal(rig_describe(rig, "t").start_time_ms, 8);
    assert_ok(rig_admit(rig, "t", (struct txn_producer){7, 2}, true, RIG_TOPIC_A, 4));
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fprintf(stderr, "usage: %s SAMPLES_DIRECTORY\n", argv[0]);
        return 2;
    }
    samples = argv[1];
#define TEST(name) cmocka_unit_test_setup_teardown(name, machine_setup, machine_teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_kafkas_log_loads),
        TEST(test_kafkas_member_loads),
        TEST(test_we_write_kafkas_bytes),
        TEST(test_every_version_of_an_offset_is_read),
        TEST(test_assignment_epochs_are_optional),
        cmocka_unit_test_setup_teardown(test_we_write_kafkas_transaction_bytes, rig_set_up, rig_tear_down),
        cmocka_unit_test_setup_teardown(test_kafkas_transactions_load, rig_set_up, rig_tear_down),
        cmocka_unit_test_setup_teardown(test_version_0_of_a_transaction_loads, rig_set_up, rig_tear_down),
    };
    return cmocka_run_group_tests_name("records", tests, NULL, NULL);
}
