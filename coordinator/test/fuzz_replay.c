/* Any bytes as a log: each record is a key length u8, a value length u8 (0: a tombstone), the key and the value. A key
 * length of 255 instead starts a pair of bytes that gives the previous record a producer, or makes it a marker. A log
 * is refused as corrupt, or loads into a machine that works and whose own log loads again with the same counts. */
#include "base/check.h"
#include "base/cursor.h"
#include "coordinator/test/consumer.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

/** A classic group stores its members only when a rebalance ends. */
static bool is_rebalancing(struct machine *machine)
{
    struct stele_list_groups_response list;
    STELE_ASSERT(stele_groups_list(machine->groups, machine_step(machine), &list) == STELE_OK);
    for (size_t i = 0; i < list.group_count; i++)
        if (list.groups[i].state == STELE_GROUP_PREPARING_REBALANCE)
            return true;
    return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct machine *machine = machine_new();
    machine_set_topic(machine, "t", 4);
    struct stele_reader reader = stele_reader_of(bytes, count);
    while (stele_reader_left(&reader) > 0) {
        size_t key_bytes = stele_read_u8(&reader), value_bytes = stele_read_u8(&reader);
        if (key_bytes == UINT8_MAX) {
            static const enum record_kind kinds[] = {RECORD_OPEN, RECORD_OPEN, MARKER_COMMIT, MARKER_ABORT};
            if (machine->log_count > 0)
                machine_set_producer(machine, kinds[value_bytes & 3], (int64_t)(value_bytes >> 2 & 3),
                                     (int16_t)(value_bytes >> 4));
            continue;
        }
        const uint8_t *key = stele_read_bytes(&reader, key_bytes), *value = stele_read_bytes(&reader, value_bytes);
        if (reader.failed)
            break;
        machine_append(machine, key, key_bytes, value_bytes == 0 ? NULL : value, value_bytes);
    }
    enum stele_err err = machine_load(machine);
    STELE_ASSERT(err == STELE_OK || err == STELE_CORRUPT);
    if (err == STELE_OK) {
        (void)machine_describe(machine, "g");
        struct stele_group_heartbeat_response response;
        struct consumer consumer = consumer_of("a", "t");
        STELE_ASSERT(consumer_send(machine, &consumer, NULL, &response) == STELE_OK);
        machine_advance(machine, 0);
        (void)machine_describe(machine, "g");
        for (int64_t id = 0; id < 2; id++) /* the other two stay open */
            STELE_ASSERT(machine_mark(machine, (struct stele_txn_marker){
                                                   id, 15, id == 0, .ticket = {INT32_MAX, INT64_MAX}}) == STELE_OK);
        machine_advance(machine, SESSION_MS);
        struct stele_groups_counts before = stele_groups_count(machine->groups);
        bool may_differ = is_rebalancing(machine);
        STELE_ASSERT(machine_load(machine) == STELE_OK);
        struct stele_groups_counts after = stele_groups_count(machine->groups);
        STELE_ASSERT(before.groups == after.groups && (before.members == after.members || may_differ) &&
                     before.offsets == after.offsets);
    }
    machine_free(machine);
    return 0;
}
