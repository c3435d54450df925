/* Turns the state of a transactional id into a record, and records back into state. */
#include "base/check.h"
#include "base/guard.h"
#include "coordinator/transactions/txn_state.h"

enum { SECOND_PROTOCOL = 2, KAFKA_EPOCH_MAX = INT16_MAX - 1 };

static void emit(struct stele_transactions *txns, const struct stele_txn_record *record)
{
    uint8_t small[1024], *large = NULL;
    size_t capacity = stele_txn_record_bytes_max(record);
    if (capacity > sizeof small)
        large = stele_txn__checked(txns, stele_mem_raw(txns->mem, STELE_MEM_COORDINATOR, capacity));
    if (txns->failure == STELE_OK) {
        uint8_t *bytes = large != NULL ? large : small;
        struct stele_writer writer = stele_writer_of(bytes, capacity);
        size_t key_bytes = stele_txn_record_write(record, &writer), total = stele_writer_pos(&writer);
        STELE_ASSERT(!writer.failed);
        txns->failure = txns->sink.emit(txns->sink.arg, bytes, key_bytes,
                                        record->is_tombstone ? NULL : bytes + key_bytes, total - key_bytes);
        txns->emitted_bytes += total;
    }
    stele_mem_free(txns->mem, large);
    txns->end_offset++;
}

void stele_txn__emit_tombstone(struct stele_transactions *txns, const char *name)
{
    emit(txns, &(struct stele_txn_record){.id = name, .is_tombstone = true});
    txns->step->wait_offset = txns->change_end_offset = txns->end_offset;
}

static struct stele_txn_record record_of(const struct txn_id *id)
{
    struct stele_txn_record record = {.id = id->name,
                                      .producer_id = id->producer_id,
                                      .producer_epoch = id->epoch,
                                      .timeout_ms = id->timeout_ms,
                                      .state = (enum stele_txn_state)id->state,
                                      .update_ms = id->update_ms,
                                      .start_ms = id->start_ms,
                                      .next_producer_id = -1,
                                      .previous_epoch = id->previous_epoch,
                                      .flags = id->flags,
                                      .client_version = id->is_v2 ? SECOND_PROTOCOL : 0,
                                      .producer_leader_epoch = id->producer_leader_epoch};
    if (id->open != NULL) {
        record.partitions = id->open->partitions;
        record.partition_count = id->open->partition_count;
        record.topics_version = id->open->topics_version;
    }
    if (id->open != NULL && txn_is_finishing(id)) { /* as in Kafka, the record has the pair of the markers */
        record.producer_id = id->open->decision.marker.producer_id;
        record.producer_epoch = id->open->decision.marker.producer_epoch;
        if (record.producer_id != id->producer_id && STELE_GUARD(202))
            record.next_producer_id = id->producer_id;
    }
    record.previous_producer_id = id->previous_producer_id != record.producer_id ? id->previous_producer_id : -1;
    return record;
}

void stele_txn__store_implied(struct stele_transactions *txns, struct txn_id *id)
{
    id->update_ms = txns->step->wall_ms;
    id->flags &= (uint8_t)~STELE_TXN_FLAG_UPDATE_UNTRUSTED;
    if (!txns->step->is_wall_trusted)
        id->flags |= STELE_TXN_FLAG_UPDATE_UNTRUSTED;
    stele_txn__file(txns, id, txns->step->payer);
    struct stele_txn_record record = record_of(id);
    emit(txns, &record);
}

void stele_txn__store(struct stele_transactions *txns, struct txn_id *id)
{
    stele_txn__store_implied(txns, id);
    txns->step->wait_offset = txns->change_end_offset = id->end_offset = txns->end_offset;
}

/** Fills in what a record that Kafka wrote implies. */
static void infer_tags(struct stele_txn_record *record)
{
    record->flags = 0;
    record->previous_epoch = -1;
    if (record->client_version < SECOND_PROTOCOL || record->state == STELE_TXN_EMPTY ||
        record->state == STELE_TXN_ONGOING)
        return;
    record->flags = STELE_TXN_FLAG_EPOCH_RAISED;
    if (record->producer_epoch > 0) {
        record->previous_producer_id = record->producer_id;
        record->previous_epoch = (int16_t)(record->producer_epoch - 1);
    } else if (record->previous_producer_id >= 0) {
        record->previous_epoch = KAFKA_EPOCH_MAX;
    }
}

static void restore(struct stele_transactions *txns, struct txn_id *id, const struct stele_txn_record *record)
{
    id->producer_id = record->producer_id;
    id->epoch = record->producer_epoch;
    id->timeout_ms = record->timeout_ms;
    id->state = (uint8_t)record->state;
    id->update_ms = record->update_ms;
    id->start_ms = record->start_ms;
    id->flags = (uint8_t)(record->flags & STELE_TXN_FLAGS_KNOWN);
    id->is_v2 = record->client_version >= SECOND_PROTOCOL;
    id->producer_leader_epoch = record->producer_leader_epoch;
    struct txn_producer previous = {record->previous_producer_id >= 0 ? record->previous_producer_id : id->producer_id,
                                    record->previous_epoch};
    bool has_previous = previous.epoch >= 0 && id->state != STELE_TXN_ONGOING && STELE_GUARD(203);
    txn_set_previous(id, has_previous ? previous : TXN_NO_PRODUCER);

    stele_txn__close(txns, id);
    if ((id->state != STELE_TXN_ONGOING && !txn_is_finishing(id)) || !stele_txn__open(txns, id) ||
        !stele_txn__set_partitions(txns, id->open, record->partitions, record->partition_count))
        return;
    id->open->topics_version = record->topics_version;
    id->open->decision.marker.producer_id = record->producer_id;
    id->open->decision.marker.producer_epoch = record->producer_epoch;
    if (txn_is_finishing(id) && record->next_producer_id >= 0 && record->next_producer_id != record->producer_id) {
        id->producer_id = record->next_producer_id;
        id->epoch = 0;
    }
}

static void apply(struct stele_transactions *txns, struct stele_txn_record *record)
{
    struct txn_id *id = stele_txn__find(txns, record->id);
    if (record->is_tombstone) {
        if (id != NULL)
            stele_txn__remove(txns, id);
        return;
    }
    if (id == NULL && (id = stele_txn__add(txns, record->id)) == NULL)
        return;
    if (record->flags < 0)
        infer_tags(record);
    restore(txns, id, record);
    stele_txn__file(txns, id, (struct stele_payer){0});
}

enum stele_err stele_transactions_replay(struct stele_transactions *txns, const uint8_t *key, size_t key_bytes,
                                         const uint8_t *value, size_t value_bytes)
{
    STELE_ASSERT(!txns->is_loaded);
    struct stele_txn_record record;
    enum stele_err err = stele_txn_record_read(&txns->scratch, key, key_bytes, value, value_bytes, &record);
    if (err == STELE_OK && record.id != NULL && record.id[0] != 0)
        apply(txns, &record);
    stele_arena_reset(&txns->scratch);
    return err != STELE_OK ? err : txns->failure;
}

/** Kafka records only the names of topics. As there, one that does not exist counts as deleted. */
static void resolve_topics(struct stele_transactions *txns, struct txn_open *open)
{
    const struct stele_txn_topics *topics = &txns->step->topics;
    size_t count = 0;
    for (size_t i = 0; i < open->partition_count; i++) {
        struct stele_txn_member partition = open->partitions[i];
        if (stele_uuid_is_zero(&partition.topic_id)) {
            const struct stele_metadata_topic *topic = topics->find(topics->arg, partition.topic);
            if (topic == NULL)
                continue;
            partition.topic_id = topic->topic_id;
            open->topics_version = topics->version;
        }
        open->partitions[count++] = partition;
    }
    open->partition_count = stele_txn__sort(open->partitions, count);
}

static void resume(struct stele_transactions *txns, struct txn_id *id)
{
    const struct stele_txn_step *step = txns->step;
    struct txn_open *open = id->open;
    bool is_dated = step->is_wall_trusted && (id->flags & STELE_TXN_FLAG_START_UNTRUSTED) == 0;
    int64_t open_ms = (is_dated || !STELE_GUARD(204)) && id->start_ms >= 0 ? txn_age_ms(step, id->start_ms) : 0;
    resolve_topics(txns, open);
    open->opened_ms = step->now_ms - open_ms;
    open->load_order = step->connection_order;
    id->end_offset = txns->change_end_offset;
    if (id->state == STELE_TXN_ONGOING) {
        stele_txn__start_timer(txns, open, open_ms);
    } else if (open->partition_count > 0) {
        stele_txn__queue_markers(txns, id, id->end_offset);
    } else {
        stele_txn__complete(txns, id);
        stele_txn__store_implied(txns, id);
    }
}

enum stele_err stele_transactions_loaded(struct stele_transactions *txns, struct stele_txn_step *step,
                                         int64_t end_offset, int32_t leader_epoch, int32_t unclean_epoch)
{
    STELE_ASSERT(!txns->is_loaded);
    txns->is_loaded = true;
    txns->end_offset = txns->change_end_offset = end_offset;
    txns->leader_epoch = leader_epoch;
    txns->unclean_epoch = (int32_t)stele_min_i64(unclean_epoch, leader_epoch);
    (void)stele_txn__begin(txns, step);
    for (struct stele_list *at = txns->open.next, *next; at != &txns->open && txns->failure == STELE_OK; at = next) {
        next = at->next;
        resume(txns, txn_id_of(at));
    }
    return stele_txn__finish(txns);
}
