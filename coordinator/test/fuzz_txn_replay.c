/* Any bytes as a log of __transaction_state: each record is a key length u8, a value length u8 (0: a tombstone), the
 * key and the value. A log is refused as corrupt, or loads into a machine that ends all its transactions, serves a new
 * producer, and loads its own log again. */
#include "base/check.h"
#include "coordinator/test/txn_rig.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count);

static void exercise(struct txn_rig *rig)
{
    struct stele_list_transactions_request request = {.min_duration_ms = 0, .pattern = ".*"};
    struct stele_list_transactions_response list;
    STELE_ASSERT(stele_transactions_list(rig->txns, rig_step(rig), &request, &list) == STELE_OK);
    struct stele_describe_transaction_response stored = rig_describe(rig, "t");
    struct txn_producer producer = {stored.producer_id, stored.producer_epoch};
    (void)rig_end(rig, "t", &producer, false, true);
    rig_advance(rig, INT32_MAX);
    rig_settle(rig);
    STELE_ASSERT(stele_transactions_count(rig->txns).open == 0);
    STELE_ASSERT(rig_admit(rig, "t", rig_start(rig, "t"), false, RIG_TOPIC_A, 0) == STELE_OK);
    rig_check_replay(rig);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t count)
{
    struct txn_rig *rig = rig_new();
    struct stele_reader reader = stele_reader_of(bytes, count);
    while (stele_reader_left(&reader) > 0 && rig->log_count < RIG_DECISIONS_MAX) {
        size_t key_bytes = stele_read_u8(&reader), value_bytes = stele_read_u8(&reader);
        const uint8_t *key = stele_read_bytes(&reader, key_bytes), *value = stele_read_bytes(&reader, value_bytes);
        if (reader.failed)
            break;
        rig_append(rig, key, key_bytes, value_bytes == 0 ? NULL : value, value_bytes);
    }
    rig->step.spare_producer_id = INT64_MAX / 3;
    enum stele_err err = rig_load(rig);
    STELE_ASSERT(err == STELE_OK || err == STELE_CORRUPT);
    if (err == STELE_OK)
        exercise(rig);
    rig_free(rig);
    return 0;
}
