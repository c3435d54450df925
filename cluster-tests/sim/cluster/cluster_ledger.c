#include "cluster-tests/sim/cluster/cluster_ledger.h"

#include "base/check.h"
#include "cluster-tests/sim/runtime/cluster_log.h"
#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LOGS_MAX = 16, UNPACKED_MAX = 1 << 24 };

enum kind {
    KIND_UNKNOWN, /* only a damaged replica had it before it was compacted */
    KIND_MARKER,
    KIND_OPEN,
    KIND_ABORTED,
    KIND_EFFECTIVE /* it has no transaction, or that is committed */
};

struct entry {
    enum kind kind;
    int64_t offset, producer_id;
    uint64_t key, value; /* hashes */
    bool is_tombstone, was_read;
};

struct cluster_ledger_log {
    struct cluster_ledger *ledger;
    char topic[32];
    int32_t partition;
    struct entry *entries; /* by offset */
    int64_t end_offset, capacity;
    int64_t open_from;   /* no record below it is open */
    int64_t damaged_end; /* the highest high watermark of a damaged replica */
    int64_t unknown_end; /* no offset from there on is unknown */
    int64_t due_end;     /* its end when the last client began */
    struct cluster_log_place place;
    bool was_checked;
};

struct cluster_ledger {
    uint8_t *batch; /* the last one read; kept here because a failed check does not return */
    struct sim_world *world;
    struct stele_mem mem;
    struct cluster_ledger_log logs[LOGS_MAX];
    int log_count;
};

struct cluster_ledger *cluster_ledger_new(struct sim_world *world)
{
    struct cluster_ledger *ledger = sim_alloc(sizeof(*ledger));
    ledger->world = world;
    cluster_strict_mem_init(&ledger->mem);
    return ledger;
}

void cluster_ledger_free(struct cluster_ledger *ledger)
{
    if (ledger == NULL)
        return;
    for (int i = 0; i < ledger->log_count; i++)
        free(ledger->logs[i].entries);
    free(ledger->batch);
    free(ledger);
}

struct cluster_ledger_log *cluster_ledger_log(struct cluster_ledger *ledger, const char *topic, int32_t partition)
{
    for (int i = 0; i < ledger->log_count; i++) {
        if (ledger->logs[i].partition == partition && strcmp(ledger->logs[i].topic, topic) == 0)
            return &ledger->logs[i];
    }
    STELE_ASSERT(ledger->log_count < LOGS_MAX);
    struct cluster_ledger_log *log = &ledger->logs[ledger->log_count++];
    *log = (struct cluster_ledger_log){.ledger = ledger, .partition = partition};
    (void)snprintf(log->topic, sizeof(log->topic), "%s", topic);
    return log;
}

__attribute__((noreturn)) static void fail(const struct cluster_ledger_log *log, int64_t offset, const char *what)
{
    sim_world_fail(log->ledger->world, "ST13: %s-%d, offset %lld: %s", log->topic, (int)log->partition,
                   (long long)offset, what);
}

/* Commits. */

/* Appends unknown offsets up to `offset`. */
static void skip_to(struct cluster_ledger_log *log, int64_t offset)
{
    if (offset <= log->end_offset)
        return;
    if (offset > log->damaged_end)
        fail(log, stele_max_i64(log->end_offset, log->damaged_end), "it is committed, and the replica's files lack it");
    log->entries = sim_grow(log->entries, &log->capacity, offset, sizeof(*log->entries));
    for (; log->end_offset < offset; log->end_offset++)
        log->entries[log->end_offset] = (struct entry){.kind = KIND_UNKNOWN, .offset = log->end_offset};
    log->unknown_end = offset;
}

static void end_txn(struct cluster_ledger_log *log, int64_t producer_id, const struct stele_record *marker)
{
    struct stele_control control;
    if (stele_control_read(marker, &control) != STELE_OK)
        fail(log, marker->offset, "the control record is invalid");
    if (control.type != STELE_CONTROL_COMMIT && control.type != STELE_CONTROL_ABORT)
        return;
    for (int64_t offset = log->open_from; offset < log->end_offset; offset++) {
        struct entry *entry = &log->entries[offset];
        if (entry->kind == KIND_OPEN && entry->producer_id == producer_id)
            entry->kind = control.type == STELE_CONTROL_COMMIT ? KIND_EFFECTIVE : KIND_ABORTED;
        log->open_from += offset == log->open_from && entry->kind != KIND_OPEN;
    }
}

static void add_batch(struct cluster_ledger_log *log, const struct stele_batch_header *header, const uint8_t *bytes,
                      size_t count)
{
    const enum kind kind = (header->attributes & STELE_BATCH_CONTROL) != 0         ? KIND_MARKER
                           : (header->attributes & STELE_BATCH_TRANSACTIONAL) != 0 ? KIND_OPEN
                                                                                   : KIND_EFFECTIVE;
    struct stele_batch_header checked;
    struct stele_record_walker walker;
    struct stele_record record;
    if (bytes == NULL || stele_batch_check(bytes, count, &checked) != STELE_OK ||
        stele_record_walker_init(&walker, &log->ledger->mem, bytes, count, UNPACKED_MAX) != STELE_OK)
        fail(log, header->base_offset, "the committed batch is corrupt");
    while (stele_record_next(&walker, &record) == STELE_OK) {
        if (record.offset < log->end_offset)
            continue;
        skip_to(log, record.offset);
        if (kind == KIND_MARKER)
            end_txn(log, header->producer_id, &record);
        log->entries = sim_grow(log->entries, &log->capacity, record.offset + 1, sizeof(*log->entries));
        log->entries[log->end_offset++] =
            (struct entry){.kind = kind,
                           .offset = record.offset,
                           .producer_id = header->producer_id,
                           .key = cluster_strict_hash(0, record.key, record.key == NULL ? 0 : (size_t)record.key_bytes),
                           .value = cluster_strict_hash((uint64_t)record.timestamp, record.value,
                                                        record.value == NULL ? 0 : (size_t)record.value_bytes),
                           .is_tombstone = record.value == NULL};
    }
    stele_record_walker_deinit(&walker);
    skip_to(log, stele_batch_last_offset(header) + 1);
}

bool cluster_ledger_note(struct cluster_ledger_log *log, const struct cluster_ledger_replica *replica)
{
    const int64_t unknown_end = log->unknown_end;
    if (replica->is_damaged)
        log->damaged_end = stele_max_i64(log->damaged_end, replica->high_watermark);
    while (!replica->is_damaged && log->end_offset < replica->high_watermark) {
        struct stele_batch_header header;
        size_t count = 0;
        if (!cluster_log_find(replica->disk, replica->dir, &log->place, log->end_offset, &header) ||
            header.base_offset >= replica->high_watermark) {
            skip_to(log, replica->high_watermark);
            break;
        }
        free(log->ledger->batch);
        log->ledger->batch = cluster_log_batch(replica->disk, replica->dir, &log->place, &header, &count);
        add_batch(log, &header, log->ledger->batch, count);
    }
    return log->unknown_end > unknown_end;
}

/* The end. */

void cluster_ledger_begin_passes(struct cluster_ledger *ledger)
{
    for (int i = 0; i < ledger->log_count; i++)
        ledger->logs[i].due_end = ledger->logs[i].end_offset;
}

void cluster_ledger_read(struct cluster_ledger_log *log, const struct stele_record_view *record)
{
    if (record->offset >= log->end_offset) { /* A damaged leader is ahead of the other replicas. */
        if (record->offset >= log->damaged_end)
            fail(log, record->offset, "the record is read, and no replica has committed it");
        return;
    }
    struct entry *entry = &log->entries[record->offset];
    if (entry->kind != KIND_UNKNOWN &&
        (entry->kind == KIND_MARKER || entry->is_tombstone != (record->value == NULL) ||
         entry->key != cluster_strict_hash(0, record->key, record->key_bytes) ||
         entry->value != cluster_strict_hash((uint64_t)record->timestamp, record->value, record->value_bytes)))
        fail(log, record->offset, "the record is not the committed one");
    entry->was_read = true;
}

static int by_key_and_offset(const void *left, const void *right)
{
    const struct entry *a = left, *b = right;
    if (a->key != b->key)
        return a->key < b->key ? -1 : 1;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

/* NULL, or what is wrong at `*out_offset`. `entries` are the effective records, sorted. Those from `end_offset` on were
 * committed during the pass. */
static const char *check_keys(const struct cluster_ledger_log *log, const struct entry *entries, int64_t count,
                              int64_t end_offset, int64_t *out_offset)
{
    const struct entry *last_read = NULL;
    for (const struct entry *entry = entries; entry < entries + count; entry++) {
        if (entry->was_read)
            last_read = entry;
        if (entry + 1 < entries + count && entry[1].key == entry->key)
            continue;
        *out_offset = entry->offset;
        if (entry->was_read || entry->offset >= end_offset || entry->offset < log->unknown_end)
            continue;
        if (!entry->is_tombstone)
            return "the latest value of its key is not read back";
        if (last_read != NULL && last_read->key == entry->key && !last_read->is_tombstone)
            return "this tombstone is gone, and a value that it deleted is read back";
    }
    return NULL;
}

int64_t cluster_ledger_check_pass(struct cluster_ledger_log *log, int64_t end_offset, bool is_compacted)
{
    int64_t count = 0, read_back = 0, offset = 0;
    log->was_checked = true;
    if (end_offset < log->due_end)
        fail(log, log->due_end - 1, "it was committed, and the log ends before it");
    for (const struct entry *entry = log->entries; offset < stele_min_i64(end_offset, log->end_offset);
         offset++, entry++) {
        const bool is_due =
            is_compacted ? entry->kind == KIND_OPEN && offset >= log->unknown_end : entry->kind != KIND_MARKER;
        if (is_due && !entry->was_read)
            fail(log, offset, "the committed record is not read back");
        read_back += entry->was_read;
    }
    struct entry *sorted = sim_alloc(((size_t)log->end_offset + 1) * sizeof(*sorted));
    for (offset = 0; offset < log->end_offset && is_compacted; offset++) {
        if (log->entries[offset].kind == KIND_EFFECTIVE)
            sorted[count++] = log->entries[offset];
    }
    qsort(sorted, (size_t)count, sizeof(*sorted), by_key_and_offset);
    const char *problem = check_keys(log, sorted, count, end_offset, &offset);
    free(sorted);
    if (problem != NULL)
        fail(log, offset, problem);
    return read_back;
}

void cluster_ledger_check_topics(const struct cluster_ledger *ledger)
{
    for (int i = 0; i < ledger->log_count; i++) {
        if (!ledger->logs[i].was_checked && ledger->logs[i].due_end > 0)
            fail(&ledger->logs[i], 0, "the partition is gone");
    }
}
