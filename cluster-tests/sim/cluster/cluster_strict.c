/* ST1 to ST3: the history that clients saw. */
#include "cluster-tests/sim/cluster/cluster_strict.h"

#include "base/check.h"
#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NAMES_MAX = 8, PARTITIONS_MAX = 4, LOGS_MAX = 160, KEYS_MAX = 1024 };

/* What clients asked of a topic name. */
struct name {
    char text[24];
    int64_t deletable_below[PARTITIONS_MAX];
    bool may_be_deleted;
};

struct record {
    struct cluster_strict_send send;
    const struct name *name;
    char topic_id[24]; /* that its producer knew when it was sent */
    int32_t partition; /* -1: the producer chooses */
    uint64_t hash;
    bool is_tombstone, was_shown;
};

struct slot {
    int64_t tag; /* + 1; 0: no client has seen this offset */
    bool is_acknowledged;
};

struct log {
    const struct name *name;
    char topic_id[24];
    int32_t partition;
    struct slot *slots; /* by offset */
    int64_t end, capacity;
    int64_t local_start;
    bool was_checked;
};

struct cluster_strict {
    struct sim_world *world;
    const struct cluster_outcomes *outcomes;
    struct name names[NAMES_MAX];
    struct log logs[LOGS_MAX];
    int name_count, log_count, producer_count;
    struct record *records; /* by tag */
    int64_t record_count, record_capacity;
};

struct cluster_strict *cluster_strict_new(struct sim_world *world, const struct cluster_outcomes *outcomes)
{
    struct cluster_strict *strict = sim_alloc(sizeof(*strict));
    strict->world = world;
    strict->outcomes = outcomes;
    return strict;
}

void cluster_strict_free(struct cluster_strict *strict)
{
    if (strict == NULL)
        return;
    for (int i = 0; i < strict->log_count; i++)
        free(strict->logs[i].slots);
    free(strict->records);
    free(strict);
}

uint64_t cluster_strict_hash(uint64_t hash, const void *bytes, size_t count)
{
    STELE_ASSERT(bytes != NULL || count == 0);
    hash += count + 1;
    for (size_t i = 0; i < count; i += sizeof(hash)) {
        uint64_t word = 0;
        memcpy(&word, (const uint8_t *)bytes + i, count - i < sizeof(word) ? count - i : sizeof(word));
        hash = (hash ^ word) * 0x9e3779b97f4a7c15U;
        hash ^= hash >> 29;
    }
    return hash;
}

static struct name *name_of(struct cluster_strict *strict, const char *text)
{
    for (int i = 0; i < strict->name_count; i++) {
        if (strcmp(strict->names[i].text, text) == 0)
            return &strict->names[i];
    }
    STELE_ASSERT(strict->name_count < NAMES_MAX);
    struct name *name = &strict->names[strict->name_count++];
    (void)snprintf(name->text, sizeof(name->text), "%s", text);
    return name;
}

static struct log *log_of(struct cluster_strict *strict, const struct cluster_strict_topic *topic, int32_t partition)
{
    for (int i = 0; i < strict->log_count; i++) {
        if (strict->logs[i].partition == partition && strcmp(strict->logs[i].topic_id, topic->id) == 0)
            return &strict->logs[i];
    }
    STELE_ASSERT(strict->log_count < LOGS_MAX && partition >= 0 && partition < PARTITIONS_MAX);
    struct log *log = &strict->logs[strict->log_count++];
    *log = (struct log){.name = name_of(strict, topic->name), .partition = partition};
    memcpy(log->topic_id, topic->id, sizeof(log->topic_id));
    return log;
}

__attribute__((noreturn)) static void fail(const struct cluster_strict *strict, const char *rule, const struct log *log,
                                           int64_t offset, const char *what)
{
    sim_world_fail(strict->world, "%s: %s-%d, offset %lld: %s", rule, log->name->text, (int)log->partition,
                   (long long)offset, what);
}

/* NULL: no client has seen the offset. */
static const struct record *record_at(const struct cluster_strict *strict, const struct log *log, int64_t offset)
{
    return offset < log->end && log->slots[offset].tag > 0 ? &strict->records[log->slots[offset].tag - 1] : NULL;
}

/* What clients see. */

static void show(struct cluster_strict *strict, struct log *log, int64_t offset, struct record *record)
{
    if (offset < 0 || record->name != log->name || (record->partition >= 0 && record->partition != log->partition))
        fail(strict, "ST2", log, offset, "the record was not sent there");
    log->slots = sim_grow(log->slots, &log->capacity, offset + 1, sizeof(*log->slots));
    for (; log->end <= offset; log->end++)
        log->slots[log->end] = (struct slot){.tag = 0};
    if (log->slots[offset].tag > 0 && record_at(strict, log, offset) != record)
        fail(strict, "ST2", log, offset, "it has shown two different records");
    log->slots[offset].tag = record->send.tag + 1;
    record->was_shown = true;
}

void cluster_strict_sent(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                         const struct cluster_strict_send *send, const struct stele_message *message)
{
    if (strict == NULL)
        return;
    STELE_ASSERT(send->tag == strict->record_count && send->key < KEYS_MAX);
    strict->records = sim_grow(strict->records, &strict->record_capacity, send->tag + 1, sizeof(*strict->records));
    struct record *record = &strict->records[strict->record_count++];
    *record = (struct record){.send = *send,
                              .name = name_of(strict, topic->name),
                              .partition = message->partition,
                              .hash = cluster_strict_hash(cluster_strict_hash(0, message->key, message->key_bytes),
                                                          message->value, message->value_bytes),
                              .is_tombstone = message->value == NULL};
    memcpy(record->topic_id, topic->id, sizeof(record->topic_id));
    if (send->producer >= strict->producer_count)
        strict->producer_count = send->producer + 1;
}

void cluster_strict_delivered(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                              const struct stele_delivery *delivery)
{
    if (strict == NULL || delivery->result.code != 0)
        return;
    struct record *record = &strict->records[delivery->tag];
    /* If the topic was deleted and created again meanwhile, a delivery report does not say which one has the record. */
    if (!record->send.is_acks_all || strcmp(record->topic_id, topic->id) != 0)
        return;
    struct log *log = log_of(strict, topic, delivery->partition);
    show(strict, log, delivery->offset, record);
    log->slots[delivery->offset].is_acknowledged = true;
}

void cluster_strict_read(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                         const struct stele_record_view *record)
{
    if (strict == NULL)
        return;
    struct log *log = log_of(strict, topic, record->partition);
    const char *header = NULL;
    const void *tagged = record->value;
    size_t header_bytes = 0, tagged_bytes = record->value_bytes;
    int64_t tag = -1;
    if (tagged != NULL || stele_record_view_header(record, 0, &header, &header_bytes, &tagged, &tagged_bytes))
        memcpy(&tag, tagged, tagged_bytes < sizeof(tag) ? tagged_bytes : sizeof(tag));
    const uint64_t hash =
        cluster_strict_hash(cluster_strict_hash(0, record->key, record->key_bytes), record->value, record->value_bytes);
    if (tag < 0 || tag >= strict->record_count || strict->records[tag].hash != hash)
        fail(strict, "ST2", log, record->offset, "no client sent this record");
    show(strict, log, record->offset, &strict->records[tag]);
}

static void check_start(const struct cluster_strict *strict, const struct log *log, int64_t start)
{
    if (start > log->name->deletable_below[log->partition])
        fail(strict, "ST1", log, start, "the log starts here, and no client deleted the records before it");
}

void cluster_strict_reset(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                          const struct stele_reset *reset)
{
    if (strict == NULL)
        return;
    const struct log *log = log_of(strict, topic, reset->partition);
    if (reset->reason != STELE_RESET_BELOW_START)
        fail(strict, "ST3", log, reset->old_offset, "a consumer is reset although its position was not deleted");
    check_start(strict, log, reset->new_offset);
}

void cluster_strict_allow_deletion(struct cluster_strict *strict, const char *name, int32_t partition, int64_t below)
{
    for (int32_t i = 0; strict != NULL && i < PARTITIONS_MAX; i++) {
        int64_t *limit = &name_of(strict, name)->deletable_below[i];
        if (partition < 0 || partition == i)
            *limit = stele_max_i64(*limit, below);
    }
}

void cluster_strict_allow_local_deletion(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                                         int32_t partition, int64_t below)
{
    struct log *log = strict == NULL ? NULL : log_of(strict, topic, partition);
    if (log != NULL)
        log->local_start = stele_max_i64(log->local_start, below);
}

int64_t cluster_strict_local_start(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                                   int32_t partition)
{
    return log_of(strict, topic, partition)->local_start;
}

void cluster_strict_allow_topic_deletion(struct cluster_strict *strict, const char *name)
{
    if (strict != NULL)
        name_of(strict, name)->may_be_deleted = true;
}

void cluster_strict_unclean(struct cluster_strict *strict, const char *partition)
{
    if (strict != NULL)
        sim_world_fail(strict->world, "ST3: %s has an unclean election", partition);
}

/* The end. */

static void check_order(const struct cluster_strict *strict, const struct log *log, int64_t start)
{
    int64_t *next_tags = sim_alloc(((size_t)strict->producer_count + 1) * sizeof(*next_tags));
    int64_t offset = start;
    for (; offset < log->end; offset++) {
        const struct record *record = record_at(strict, log, offset);
        if (record == NULL || !record->send.is_idempotent)
            continue;
        if (record->send.tag < next_tags[record->send.producer])
            break;
        next_tags[record->send.producer] = record->send.tag + 1;
    }
    free(next_tags);
    if (offset < log->end)
        fail(strict, "ST2", log, offset, "an idempotent producer's record is repeated or out of order");
}

static bool is_aborted(const struct cluster_strict *strict, const struct record *record)
{
    return record->send.txn != 0 && cluster_outcomes_of(strict->outcomes, record->send.txn) != CLUSTER_COMMITTED;
}

/* Sets `out_keys[key]` if a tombstone of the key may be at an offset that no client has seen. */
static void find_unseen_tombstones(const struct cluster_strict *strict, const struct log *log, bool *out_keys)
{
    for (int64_t tag = 0; tag < strict->record_count; tag++) {
        const struct record *record = &strict->records[tag];
        if (record->is_tombstone && record->name == log->name && !is_aborted(strict, record) &&
            (record->partition < 0 || record->partition == log->partition) &&
            !(record->was_shown && record->send.is_idempotent))
            out_keys[record->send.key] = true;
    }
}

int64_t cluster_strict_check_pass(struct cluster_strict *strict, const struct cluster_strict_topic *topic,
                                  const struct cluster_strict_pass *pass)
{
    struct log *log = log_of(strict, topic, pass->partition);
    /* By key, of the offsets above the current one. */
    bool is_superseded[KEYS_MAX] = {false}, was_later_read[KEYS_MAX] = {false},
         has_unseen_tombstone[KEYS_MAX] = {false};
    bool has_unseen_offset = false;
    int64_t read_back = 0;
    log->was_checked = true;
    check_start(strict, log, pass->start);
    if (log->end > pass->end)
        fail(strict, "ST1", log, log->end - 1, "a client has seen this offset, and the log ends before it");
    check_order(strict, log, pass->start);
    find_unseen_tombstones(strict, log, has_unseen_tombstone);
    for (int64_t offset = pass->end - 1; offset >= pass->start; offset--) {
        const struct record *record = record_at(strict, log, offset);
        has_unseen_offset = has_unseen_offset || record == NULL;
        if (record == NULL)
            continue;
        const int32_t key = record->send.key;
        if (key > 0 && is_aborted(strict, record)) /* compaction removes it, and it supersedes nothing */
            continue;
        const bool may_be_compacted =
            key > 0 && (record->is_tombstone || is_superseded[key] || (has_unseen_offset && has_unseen_tombstone[key]));
        if (!pass->was_read[offset] && !may_be_compacted)
            fail(strict, "ST1", log, offset, "the record was acknowledged or read, and is not read back");
        if (key > 0 && pass->was_read[offset] && !record->is_tombstone && is_superseded[key] && !was_later_read[key])
            fail(strict, "ST1", log, offset, "this value is the last of its key, which was deleted or overwritten");
        is_superseded[key] = true;
        was_later_read[key] = was_later_read[key] || pass->was_read[offset];
        read_back += pass->was_read[offset] && log->slots[offset].is_acknowledged;
    }
    return read_back;
}

void cluster_strict_check_topics(struct cluster_strict *strict)
{
    for (int i = 0; i < strict->log_count; i++) {
        const struct log *log = &strict->logs[i];
        if (!log->was_checked && !log->name->may_be_deleted)
            fail(strict, "ST1", log, 0, "the partition is gone, and no client deleted its topic");
    }
}
