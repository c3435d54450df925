#include "coordinator/test/txn_rig.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

void rig_append(struct txn_rig *rig, const uint8_t *key, size_t key_bytes, const uint8_t *value, size_t value_bytes)
{
    if (rig->log_count == rig->log_capacity) {
        rig->log_capacity = 2 * rig->log_capacity + 64;
        struct rig_record *log = realloc(rig->log, rig->log_capacity * sizeof *log);
        STELE_ASSERT(log != NULL);
        rig->log = log;
    }
    uint8_t *bytes = malloc(key_bytes + value_bytes + 1);
    STELE_ASSERT(bytes != NULL);
    memcpy(bytes, key, key_bytes);
    if (value != NULL)
        memcpy(bytes + key_bytes, value, value_bytes);
    rig->log[rig->log_count++] = (struct rig_record){bytes, key_bytes, value_bytes, value == NULL, ++rig->end_offset};
}

void rig_truncate(struct txn_rig *rig, int64_t end_offset)
{
    while (rig->log_count > 0 && rig->log[rig->log_count - 1].end_offset > end_offset)
        free(rig->log[--rig->log_count].key);
    rig->end_offset = end_offset;
}

static bool survives_compaction(const struct txn_rig *rig, size_t index, int64_t end_offset)
{
    const struct rig_record *record = &rig->log[index];
    for (size_t i = index + 1; i < rig->log_count && rig->log[i].end_offset <= end_offset; i++) {
        if (rig->log[i].key_bytes == record->key_bytes && memcmp(rig->log[i].key, record->key, record->key_bytes) == 0)
            return false;
    }
    return !record->is_tombstone || record->end_offset > end_offset;
}

void rig_compact(struct txn_rig *rig)
{
    size_t kept = 0;
    for (size_t i = 0; i < rig->log_count; i++) {
        if (survives_compaction(rig, i, rig->committed_offset))
            rig->log[kept++] = rig->log[i];
        else
            free(rig->log[i].key);
    }
    rig->log_count = kept;
}

static enum stele_err on_emit(void *arg, const uint8_t *key, size_t key_bytes, const uint8_t *value, size_t value_bytes)
{
    rig_append(arg, key, key_bytes, value, value_bytes);
    return STELE_OK;
}

static enum stele_err on_markers(void *arg, const struct stele_txn_decision *decision)
{
    struct txn_rig *rig = arg;
    STELE_ASSERT(decision->marker.ticket.offset <= rig->committed_offset && rig->decision_count < RIG_DECISIONS_MAX);
    rig->decisions[rig->decision_count++] = decision;
    return STELE_OK;
}

static void on_wake(void *arg, struct stele_txn_waiter *waiter)
{
    STELE_ASSERT(stele_list_is_empty(&waiter->link));
    ((struct txn_rig *)arg)->wakes++;
}

static void on_decided(void *arg, const char *id, int64_t producer_id, bool is_commit, int32_t timed_out_ms)
{
    struct txn_rig *rig = arg;
    STELE_ASSERT(id[0] != 0 && producer_id >= 0);
    rig->commits += is_commit;
    rig->aborts += !is_commit;
    rig->timeouts += timed_out_ms != 0;
}

static void on_pressure(void *arg, enum stele_budget_action action, const char *client)
{
    (void)client;
    ((struct txn_rig *)arg)->actions[action]++;
}

static const struct stele_metadata_topic *find(const void *arg, const char *name)
{
    const struct stele_metadata_topic *topics = arg;
    for (size_t i = 0; i < RIG_TOPICS; i++) {
        if (strcmp(topics[i].name, name) == 0 && !stele_uuid_is_zero(&topics[i].topic_id))
            return &topics[i];
    }
    return NULL;
}

static const struct stele_metadata_topic *find_id(const void *arg, const struct stele_uuid *topic_id)
{
    const struct stele_metadata_topic *topics = arg;
    for (size_t i = 0; i < RIG_TOPICS; i++) {
        if (stele_uuid_equal(&topics[i].topic_id, topic_id) && !stele_uuid_is_zero(topic_id))
            return &topics[i];
    }
    return NULL;
}

struct stele_txn_step *rig_step(struct txn_rig *rig)
{
    stele_arena_reset(&rig->arena);
    stele_list_remove(&rig->waiter.link);
    rig->step.spare_producer_id += rig->step.is_spare_used;
    rig->step.is_spare_used = false;
    return &rig->step;
}

static void check_step(struct txn_rig *rig, enum stele_err failure)
{
    STELE_ASSERT(failure == STELE_OK || rig->memory.has_failed);
    rig->failure = failure;
    if (failure != STELE_OK || rig->skips_checks)
        return;
    stele_transactions_check(rig->txns);
    STELE_ASSERT(rig->txns->end_offset == rig->end_offset && rig->step.wait_offset <= rig->end_offset);
}

static enum stele_err load(struct txn_rig *rig, bool is_compacted, struct stele_transactions **out_txns)
{
    const struct stele_transactions_sink sink = {on_emit, on_markers, on_wake, on_decided, on_pressure, rig};
    *out_txns = stele_transactions_new(&rig->memory.mem, &rig->ledger, &sink);
    enum stele_err err = *out_txns != NULL ? STELE_OK : STELE_NO_MEMORY;
    for (size_t i = 0; i < rig->log_count && err == STELE_OK; i++) {
        const struct rig_record *record = &rig->log[i];
        if (!is_compacted || survives_compaction(rig, i, INT64_MAX))
            err = stele_transactions_replay(*out_txns, record->key, record->key_bytes,
                                            record->is_tombstone ? NULL : record->key + record->key_bytes,
                                            record->value_bytes);
    }
    return err;
}

enum stele_err rig_load(struct txn_rig *rig)
{
    stele_transactions_free(rig->txns);
    STELE_ASSERT(rig->ledger.total_bytes == 0);
    rig->decision_count = 0;
    enum stele_err err = load(rig, false, &rig->txns);
    if (err != STELE_OK)
        return rig->failure = err;
    check_step(rig, stele_transactions_loaded(rig->txns, rig_step(rig), rig->end_offset, ++rig->leader_epoch,
                                              rig->unclean_epoch));
    return rig->failure;
}

static void check_same_transaction(const struct txn_id *id, const struct txn_open *copy)
{
    const struct txn_open *open = id->open;
    STELE_ASSERT(copy->partition_count == open->partition_count && copy->topics_version == open->topics_version);
    for (size_t i = 0; i < open->partition_count; i++)
        STELE_ASSERT(stele_txn__compare(&open->partitions[i], &copy->partitions[i]) == 0 &&
                     strcmp(open->partitions[i].topic, copy->partitions[i].topic) == 0);
    STELE_ASSERT(!txn_is_finishing(id) ||
                 (copy->decision.marker.producer_id == open->decision.marker.producer_id &&
                  copy->decision.marker.producer_epoch == open->decision.marker.producer_epoch));
}

static void check_same_id(const struct txn_id *id, const struct txn_id *copy)
{
    STELE_ASSERT(copy != NULL && copy->state == id->state && copy->flags == id->flags && copy->is_v2 == id->is_v2);
    STELE_ASSERT(copy->producer_id == id->producer_id && copy->epoch == id->epoch);
    STELE_ASSERT(copy->previous_producer_id == id->previous_producer_id && copy->previous_epoch == id->previous_epoch);
    STELE_ASSERT(copy->timeout_ms == id->timeout_ms && copy->producer_leader_epoch == id->producer_leader_epoch);
    STELE_ASSERT(copy->start_ms == id->start_ms && copy->update_ms == id->update_ms);
    if (id->open != NULL)
        check_same_transaction(id, copy->open);
}

void rig_check_replay(struct txn_rig *rig)
{
    struct stele_transactions *twin;
    STELE_ASSERT(load(rig, true, &twin) == STELE_OK && twin->counts.ids == rig->txns->counts.ids);
    for (size_t i = 0; i < rig->txns->bucket_count; i++) {
        for (const struct txn_id *id = rig->txns->buckets[i]; id != NULL; id = id->next)
            check_same_id(id, stele_txn__find(twin, id->name));
    }
    stele_transactions_free(twin);
}

struct txn_rig *rig_new(void)
{
    struct txn_rig *rig = calloc(1, sizeof *rig);
    STELE_ASSERT(rig != NULL);
    stele_test_mem_init(&rig->memory);
    stele_arena_init(&rig->arena, &rig->memory.mem, STELE_MEM_COORDINATOR, 0);
    stele_list_init(&rig->waiter.link);
    static const struct stele_metadata_topic topics[RIG_TOPICS] = {
        {.name = "a", .topic_id = {{1}}, .partition_count = RIG_PARTITIONS},
        {.name = "b", .topic_id = {{2}}, .partition_count = RIG_PARTITIONS},
        {.name = STELE_OFFSETS_TOPIC_NAME, .topic_id = {{3}}, .partition_count = 50, .is_internal = true}};
    memcpy(rig->topics, topics, sizeof topics);
    rig->timeout_ms = RIG_TIMEOUT_MS;
    rig->step = (struct stele_txn_step){.now_ms = 5000,
                                        .wall_ms = 1800000000000,
                                        .is_wall_trusted = true,
                                        .limits = {900000, RIG_EXPIRATION_MS, 10000, INT16_MAX - 1},
                                        .topics = {find, find_id, 7, rig->topics, NULL},
                                        .arena = &rig->arena,
                                        .waiter = &rig->waiter,
                                        .has_spare = true,
                                        .spare_producer_id = 100};
    STELE_ASSERT(rig_load(rig) == STELE_OK);
    return rig;
}

void rig_free(struct txn_rig *rig)
{
    stele_transactions_free(rig->txns);
    stele_arena_deinit(&rig->arena);
    rig_truncate(rig, 0);
    STELE_ASSERT(stele_mem_is_empty(&rig->memory.mem) && rig->ledger.total_bytes == 0);
    free(rig->log);
    free(rig);
}

int rig_set_up(void **state)
{
    *state = rig_new();
    return 0;
}

int rig_tear_down(void **state)
{
    rig_free(*state);
    return 0;
}

void rig_commit(struct txn_rig *rig, int64_t end_offset)
{
    rig->committed_offset = stele_max_i64(rig->committed_offset, end_offset);
    check_step(rig, stele_transactions_committed(rig->txns, rig->committed_offset));
}

void rig_markers_done(struct txn_rig *rig, size_t index)
{
    const struct stele_txn_decision *decision = rig->decisions[index];
    rig->decisions[index] = rig->decisions[--rig->decision_count];
    struct stele_txn_step step = rig->step; /* the waiter stays linked */
    check_step(rig, stele_transactions_markers_done(rig->txns, &step, decision));
    STELE_ASSERT(step.wait_offset == 0);
}

void rig_settle(struct txn_rig *rig)
{
    rig_commit(rig, rig->end_offset);
    while (rig->decision_count > 0)
        rig_markers_done(rig, 0);
}

void rig_advance(struct txn_rig *rig, int64_t ms)
{
    rig->step.now_ms += ms;
    rig->step.wall_ms += ms;
    for (int ticks = 0; rig->failure == STELE_OK && stele_transactions_deadline(rig->txns) <= rig->step.now_ms;
         ticks++) {
        STELE_ASSERT(ticks < 100); /* the machine would spin */
        check_step(rig, stele_transactions_tick(rig->txns, rig_step(rig)));
    }
}

static enum stele_err responded(struct txn_rig *rig, enum stele_err err, const char *message)
{
    STELE_ASSERT((err == STELE_OK) == (message[0] == 0));
    STELE_ASSERT((rig->step.next == STELE_TXN_RUN_AGAIN) == !stele_list_is_empty(&rig->waiter.link));
    rig->message = message;
    return rig->failure != STELE_OK ? rig->failure : err;
}

enum stele_err rig_init(struct txn_rig *rig, const char *id, struct txn_producer *inout_producer)
{
    struct stele_init_transactions_request request = {id, rig->timeout_ms, inout_producer->id, inout_producer->epoch};
    struct stele_init_transactions_response response;
    check_step(rig, stele_transactions_init(rig->txns, rig_step(rig), &request, &response));
    if (response.err == STELE_OK)
        *inout_producer = (struct txn_producer){response.producer_id, response.producer_epoch};
    return responded(rig, response.err, response.message);
}

struct txn_producer rig_start(struct txn_rig *rig, const char *id)
{
    struct txn_producer producer = TXN_NO_PRODUCER;
    STELE_ASSERT(rig_init(rig, id, &producer) == STELE_OK);
    return producer;
}

enum stele_err rig_add(struct txn_rig *rig, const char *id, struct txn_producer producer, int topic, int32_t partition)
{
    struct stele_group_partition named = {rig->topics[topic].name, partition};
    struct stele_add_partitions_to_txn_request request = {id, producer.id, producer.epoch, &named, 1, NULL};
    struct stele_add_partitions_to_txn_response response;
    check_step(rig, stele_transactions_add(rig->txns, rig_step(rig), &request, &response));
    return responded(rig, response.err, response.message);
}

enum stele_err rig_admit(struct txn_rig *rig, const char *id, struct txn_producer producer, bool is_v1, int topic,
                         int32_t partition)
{
    struct stele_txn_partition key = {rig->topics[topic].topic_id, partition};
    struct stele_txn_admit_request request = {id, producer.id, producer.epoch, is_v1, &key, 1};
    struct stele_txn_admit_response response;
    check_step(rig, stele_transactions_admit(rig->txns, rig_step(rig), &request, &response));
    rig->ticket = (struct stele_txn_ticket){response.coordinator_epoch, response.ticket_offset};
    return responded(rig, response.err, response.message);
}

enum stele_err rig_end(struct txn_rig *rig, const char *id, struct txn_producer *inout_producer, bool is_v1,
                       bool is_commit)
{
    struct stele_end_txn_request request = {id, inout_producer->id, inout_producer->epoch, is_commit, is_v1, 0};
    struct stele_end_txn_response response;
    check_step(rig, stele_transactions_end(rig->txns, rig_step(rig), &request, &response));
    if (response.err == STELE_OK && !is_v1)
        *inout_producer = (struct txn_producer){response.producer_id, response.producer_epoch};
    rig->is_visible = response.is_visible;
    return responded(rig, response.err, response.message);
}

struct stele_describe_transaction_response rig_describe(struct txn_rig *rig, const char *id)
{
    struct stele_describe_transaction_request request = {id};
    struct stele_describe_transaction_response response;
    check_step(rig, stele_transactions_describe(rig->txns, rig_step(rig), &request, &response));
    return response;
}
