/* The checks after a promotion. They compare every replica of the former copy with the source's log and the ledger. */
#include "cluster-tests/sim/mirror/mirror_run.h"

#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { KEYS = MIRROR_ERAS * MIRROR_KEYS };

/** One partition under audit. */
struct audit {
    struct mirror_run *run;
    int era, topic;
    int32_t partition;
    bool was_failover, is_compacted;
    int64_t own_offset; /* the copy took the offsets below it from the source */
    struct mirror_log source;
    const struct mirror_node *node; /* whose log is being checked */
};

static void fail(const struct audit *audit, const char *rule, int64_t offset, const char *format, ...)
    STELE_PRINTF(4, 5) __attribute__((noreturn));
static void fail(const struct audit *audit, const char *rule, int64_t offset, const char *format, ...)
{
    char text[300];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    sim_world_fail(&audit->run->world, "%s: %s-%d on %s, promoted at %lld after era %d, offset %lld: %s", rule,
                   audit->run->topics[audit->topic].name, (int)audit->partition, audit->node->server.address,
                   (long long)audit->own_offset, audit->era, (long long)offset, text);
}

/* Reading. */

struct extent {
    int32_t leader_epoch; /* the last of the log; a node's metadata may be older */
    int64_t end_offset;
    int64_t later_offset; /* where the first epoch above the given one begins; -1: there is none */
};

/* The end of the records that were acknowledged on a side. */
static int64_t acknowledged_end(const struct mirror_run *run, int side, int topic, int32_t partition)
{
    int64_t end_offset = 0;
    for (int64_t tag = 0; tag < run->record_count; tag++) {
        const struct mirror_record *it = &run->records[tag];
        if (it->topic == topic && it->partition == partition && mirror_source_of(it->era) == side &&
            it->is_acknowledged && !it->is_given_up)
            end_offset = stele_max_i64(end_offset, it->offset + 1);
    }
    return end_offset;
}

/* A new leader's high watermark lags, and a deposed one lacks its successor's records, so it accepts neither. */
static struct extent describe(struct mirror_run *run, int side, int topic, int32_t partition, int32_t epoch)
{
    for (const int64_t since_us = run->world.now_us;;) {
        struct stele_log_descriptions *logs = NULL;
        struct extent extent = {.end_offset = -1, .later_offset = -1};
        const struct stele_result result =
            stele_topic_logs(run->admins[side], run->topics[topic].name, partition, STELE_LOG_WITH_EPOCHS, &logs);
        const struct stele_log_description *log = result.code == 0 && logs->log_count == 1 ? logs->logs[0] : NULL;
        if (log != NULL && log->code == 0 && log->high_watermark == log->log_end_offset &&
            log->log_end_offset >= acknowledged_end(run, side, topic, partition)) {
            extent.leader_epoch = log->epoch_count > 0 ? log->epochs[log->epoch_count - 1]->epoch : log->leader_epoch;
            extent.end_offset = log->log_end_offset;
            for (size_t i = log->epoch_count; i > 0 && log->epochs[i - 1]->epoch > epoch; i--)
                extent.later_offset = log->epochs[i - 1]->start_offset;
        }
        stele_log_descriptions_free(logs);
        if (extent.end_offset >= 0)
            return extent;
        mirror_retry(run, &run->operator, since_us, "MR5: a log with all that it has acknowledged",
                     run->topics[topic].name);
    }
}

static int64_t find_own_offset(struct mirror_run *run, int era, int topic, int32_t partition)
{
    const int32_t epoch = describe(run, mirror_source_of(era), topic, partition, INT32_MAX).leader_epoch;
    const int64_t offset = describe(run, mirror_copy_of(era), topic, partition, epoch).later_offset;
    if (offset < 0)
        sim_world_fail(&run->world, "MR1: the promoted %s-%d has no leader epoch above the source's %d",
                       run->topics[topic].name, (int)partition, (int)epoch);
    return offset;
}

/* MR4, MR6 and MR9: on this replica, a read_committed consumer gets from the source's start to the end. */
static struct mirror_log read_replica(struct audit *audit, const struct mirror_node *node, bool is_read_committed,
                                      int64_t end_offset)
{
    struct mirror_run *run = audit->run;
    const int64_t start_offset = run->topics[audit->topic].partitions[audit->partition].start_offset;
    struct mirror_log log = {.topic = audit->topic, .partition = audit->partition, .end_offset = start_offset};
    struct cluster_kafka *kafka = sim_alloc(sizeof(*kafka));
    kafka->sim = &run->operator;
    audit->node = node;
    for (const int64_t since_us = run->world.now_us;
         start_offset > 0 && !mirror_log_refuses(run, kafka, node, &log, start_offset - 1);)
        mirror_retry(run, &run->operator, since_us, "MR9: a replica to delete what the source has",
                     node->server.address);
    for (const int64_t since_us = run->world.now_us; log.end_offset < end_offset;) {
        const int64_t before = log.end_offset;
        if (mirror_log_fetch(run, kafka, node, is_read_committed, &log) && log.end_offset > before)
            continue;
        char why[200];
        (void)snprintf(why, sizeof(why), "MR4, MR6: %s serves %s-%d up to %lld of %lld", node->server.address,
                       run->topics[audit->topic].name, (int)audit->partition, (long long)before, (long long)end_offset);
        mirror_retry(run, &run->operator, since_us, "a replica", why);
    }
    cluster_kafka_close(kafka);
    free(kafka);
    mirror_log_resolve(&log);
    return log;
}

/* NULL: the log has no record there. */
static const struct mirror_entry *entry_at(const struct mirror_log *log, int64_t offset)
{
    int64_t low = 0, high = log->count;
    while (low < high) {
        const int64_t middle = low + (high - low) / 2;
        if (log->entries[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < log->count && log->entries[low].offset == offset ? &log->entries[low] : NULL;
}

static bool is_same(const struct audit *audit, const struct mirror_entry *a, const struct mirror_entry *b)
{
    return a->offset == b->offset && a->tag == b->tag && a->control == b->control &&
           a->batch.partition_leader_epoch == b->batch.partition_leader_epoch &&
           a->batch.producer_id == b->batch.producer_id && a->batch.producer_epoch == b->batch.producer_epoch &&
           (audit->is_compacted || a->batch.crc == b->batch.crc);
}

static bool is_here(const struct audit *audit, const struct mirror_record *record)
{
    return record->topic == audit->topic && record->partition == audit->partition;
}

static bool is_due(const struct mirror_run *run, const struct mirror_record *record)
{
    return record->is_acknowledged && !record->is_given_up &&
           (record->txn < 0 || run->outcomes[record->txn] == MIRROR_TXN_COMMITTED);
}

/* A failover gives up the source's records from own_offset on, and the transactions that end there. The source may
 * have compacted earlier values of their keys away before they were copied. */
static void give_up(struct audit *audit)
{
    struct mirror_run *run = audit->run;
    bool is_key_given_up[KEYS] = {false};
    for (int64_t tag = 0; tag < run->record_count; tag++) {
        struct mirror_record *record = &run->records[tag];
        if (!is_here(audit, record) || record->era != audit->era)
            continue;
        const struct mirror_entry *entry = entry_at(&audit->source, record->offset);
        if (record->offset < audit->own_offset && (entry == NULL || entry->marker_offset < audit->own_offset))
            continue;
        run->reached[MIRROR_POINT_GIVEN_UP] += is_due(run, record);
        record->is_given_up = is_key_given_up[record->key] = true;
    }
    for (int64_t tag = 0; tag < run->record_count && audit->is_compacted; tag++) {
        struct mirror_record *record = &run->records[tag];
        record->may_be_cleaned = record->may_be_cleaned || (is_here(audit, record) && is_key_given_up[record->key]);
    }
}

/* The rules. */

/* MR1. Either side may have compacted a record away, but no marker is old enough for that. */
static void check_copied(const struct audit *audit, const struct mirror_log *log)
{
    struct mirror_run *run = audit->run;
    for (int64_t i = 0; i < log->count && log->entries[i].offset < audit->own_offset; i++) {
        const struct mirror_entry *entry = &log->entries[i], *original = entry_at(&audit->source, entry->offset);
        const bool is_cleaned = audit->is_compacted && entry->tag >= 0 && run->records[entry->tag].era <= audit->era;
        if (original == NULL ? !is_cleaned : !is_same(audit, entry, original))
            fail(audit, "MR1", entry->offset, "the source has another record, or none");
        run->reached[MIRROR_POINT_COPIED]++;
        run->reached[MIRROR_POINT_GAP] += entry->offset > (i == 0 ? 0 : entry[-1].offset + 1);
    }
    for (int64_t i = 0; i < audit->source.count && audit->source.entries[i].offset < audit->own_offset; i++) {
        const struct mirror_entry *original = &audit->source.entries[i];
        if (entry_at(log, original->offset) == NULL && (!audit->is_compacted || original->tag < 0))
            fail(audit, "MR1", original->offset, "the source's record is missing");
    }
    if (audit->own_offset < run->topics[audit->topic].partitions[audit->partition].seen_end)
        fail(audit, "MR8", audit->own_offset, "a client had read a mirrored record there or later");
}

static bool has_producer(const struct mirror_log *log, int64_t below, int64_t producer_id)
{
    for (int64_t i = 0; i < log->count && log->entries[i].offset < below; i++) {
        if (log->entries[i].batch.producer_id == producer_id)
            return true;
    }
    return false;
}

/* MR5 and MR6: the promotion has aborted what was open. Only then do new records follow. */
static void check_own(const struct audit *audit, const struct mirror_log *log)
{
    struct mirror_run *run = audit->run;
    int64_t last_marker = -1; /* of the source's transactions */
    for (int64_t i = 0; i < log->count; i++) {
        const struct mirror_entry *entry = &log->entries[i];
        if (entry->offset < audit->own_offset) {
            if (entry->marker_offset >= audit->own_offset && entry->is_committed)
                fail(audit, "MR5", entry->offset, "a transaction of the source is committed after the promotion");
            last_marker = stele_max_i64(last_marker, entry->marker_offset);
            continue;
        }
        if (entry->tag >= 0 && entry->offset < last_marker)
            fail(audit, "MR5", entry->offset, "a record precedes the promotion's marker at %lld",
                 (long long)last_marker);
        if (entry->tag >= 0 && run->records[entry->tag].era != audit->era + 1)
            fail(audit, "MR5", entry->offset, "a record of the source follows the promotion");
        run->reached[MIRROR_POINT_COLLIDED] +=
            entry->tag >= 0 && has_producer(log, audit->own_offset, entry->batch.producer_id);
    }
}

/* MR3 and MR6: read_committed agrees with the markers, and they with what the producers were told. */
static void check_view(const struct audit *audit, const struct mirror_log *log)
{
    struct mirror_run *run = audit->run;
    for (int64_t i = 0; i < log->count; i++) {
        const struct mirror_entry *entry = &log->entries[i];
        if (entry->tag < 0)
            continue;
        const struct mirror_record *record = &run->records[entry->tag];
        if (entry->marker_offset < 0)
            fail(audit, "MR6", entry->offset, "the transaction of producer %lld has no marker",
                 (long long)entry->batch.producer_id);
        if (entry->is_hidden == entry->is_committed)
            fail(audit, "MR3", entry->offset, "read_committed contradicts the marker at %lld",
                 (long long)entry->marker_offset);
        if (entry->is_committed &&
            (record->is_given_up || (record->txn >= 0 && run->outcomes[record->txn] == MIRROR_TXN_ABORTED)))
            fail(audit, "MR3", entry->offset, "record %lld was aborted or given up, and is visible",
                 (long long)entry->tag);
        run->reached[MIRROR_POINT_HIDDEN] += entry->is_hidden && entry->offset < audit->own_offset;
    }
}

/* The offset of each key's last committed record; -1: none. */
static void find_latest(const struct mirror_run *run, const struct mirror_log *log, int64_t out_latest[KEYS])
{
    for (int key = 0; key < KEYS; key++)
        out_latest[key] = -1;
    for (int64_t i = 0; i < log->count; i++) {
        if (log->entries[i].tag >= 0 && log->entries[i].is_committed)
            out_latest[run->records[log->entries[i].tag].key] = log->entries[i].offset;
    }
}

/* MR2 and MR5: every acknowledged record is visible, or compacted in favour of a later one. */
static void check_acknowledged(const struct audit *audit, const struct mirror_log *log, const int64_t latest[KEYS])
{
    const struct mirror_run *run = audit->run;
    for (int64_t tag = 0; tag < run->record_count; tag++) {
        const struct mirror_record *record = &run->records[tag];
        if (!is_here(audit, record) || !is_due(run, record) ||
            record->offset < run->topics[audit->topic].partitions[audit->partition].start_offset)
            continue;
        const struct mirror_entry *entry = entry_at(log, record->offset);
        const bool may_be_gone =
            record->may_be_cleaned || (audit->is_compacted && latest[record->key] > record->offset);
        if (entry == NULL ? !may_be_gone : entry->tag != tag || (!entry->is_committed && !may_be_gone))
            fail(audit, record->era <= audit->era ? "MR2" : "MR5", record->offset,
                 "the acknowledged record %lld of era %d is missing or aborted", (long long)tag, record->era);
    }
}

/* MR3 and MR4, for the keys below `keys`. */
static void check_latest(const struct audit *audit, const char *rule, const int64_t *latest, const int64_t *expected,
                         int keys)
{
    for (int key = 0; key < keys; key++) {
        if (latest[key] != expected[key])
            fail(audit, rule, latest[key], "the last value of key %d should be the one at %lld", key,
                 (long long)expected[key]);
    }
}

/* MR4 without compaction. A coordinator may still be sending markers that end no transaction. */
static void check_equal(const struct audit *audit, const struct mirror_log *log, const struct mirror_log *first)
{
    const struct mirror_log *longer = log->count > first->count ? log : first;
    const int64_t shared = stele_min_i64(log->count, first->count);
    for (int64_t i = 0; i < longer->count; i++) {
        if (i < shared ? !is_same(audit, &log->entries[i], &first->entries[i]) : longer->entries[i].tag >= 0)
            fail(audit, "MR4", i, "the replica or its files differ from the first replica");
    }
}

static void check_replicas(struct audit *audit)
{
    struct mirror_run *run = audit->run;
    const int side = mirror_copy_of(audit->era);
    const int64_t end_offset = describe(run, side, audit->topic, audit->partition, INT32_MAX).end_offset;
    struct mirror_log logs[MIRROR_NODES];
    int64_t latest[MIRROR_NODES][KEYS], at_source[KEYS];
    find_latest(run, &audit->source, at_source);
    for (int i = 0; i < MIRROR_NODES; i++) {
        logs[i] = read_replica(audit, &run->nodes[side][i], true, end_offset);
        find_latest(run, &logs[i], latest[i]);
        check_copied(audit, &logs[i]);
        check_own(audit, &logs[i]);
        check_view(audit, &logs[i]);
        check_acknowledged(audit, &logs[i], latest[i]);
        if (!audit->was_failover)
            check_latest(audit, "MR3", latest[i], at_source, (audit->era + 1) * MIRROR_KEYS);
        check_latest(audit, "MR4", latest[i], latest[0], KEYS);
        if (audit->is_compacted)
            continue;
        struct mirror_log files = {.topic = audit->topic, .partition = audit->partition};
        mirror_log_load(run, audit->node, &files);
        check_equal(audit, &logs[i], &logs[0]);
        check_equal(audit, &files, &logs[0]);
        free(files.entries);
    }
    for (int i = 0; i < MIRROR_NODES; i++)
        free(logs[i].entries);
}

static void audit_partition(struct mirror_run *run, int era, int topic, int32_t partition, bool was_failover)
{
    const int side = mirror_source_of(era);
    struct audit audit = {.run = run,
                          .era = era,
                          .topic = topic,
                          .partition = partition,
                          .was_failover = was_failover,
                          .is_compacted = run->topics[topic].is_compacted,
                          .own_offset = find_own_offset(run, era, topic, partition)};
    run->topics[topic].partitions[partition].own_offset = audit.own_offset;
    const int64_t end_offset = describe(run, side, topic, partition, INT32_MAX).end_offset;
    audit.source = read_replica(&audit, mirror_leader(run, side, topic, partition), false, end_offset);
    if (was_failover)
        give_up(&audit);
    check_replicas(&audit);
    free(audit.source.entries);
}

/* Group offsets. */

bool mirror_read_offsets(struct mirror_run *run, struct stele_client *client,
                         int64_t out_offsets[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX])
{
    struct stele_committed_offsets *found = NULL;
    memset(out_offsets, 0, MIRROR_TOPICS_MAX * sizeof(*out_offsets));
    if (stele_group_offsets(client, MIRROR_GROUP, NULL, 0, &found).code != 0)
        return false;
    for (size_t i = 0; i < found->offset_count; i++) {
        for (int topic = 0; topic < run->topic_count; topic++) {
            if (strcmp(found->offsets[i]->topic, run->topics[topic].name) == 0)
                out_offsets[topic][found->offsets[i]->partition] = stele_max_i64(found->offsets[i]->offset, 0);
        }
    }
    stele_committed_offsets_free(found);
    return true;
}

static void await_offsets(struct mirror_run *run, int side,
                          int64_t out_offsets[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX])
{
    for (const int64_t since_us = run->world.now_us; !mirror_read_offsets(run, run->admins[side], out_offsets);)
        mirror_retry(run, &run->operator, since_us, "the group's offsets", "the coordinator does not respond");
}

/* MR7. Until the group commits on the promoted side, it continues where it was at the source. After a failover that may
 * be earlier, but never after the copied records. */
static void check_offsets(struct mirror_run *run, int era, bool was_failover)
{
    int64_t copied[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX], original[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX];
    await_offsets(run, mirror_copy_of(era), copied);
    await_offsets(run, mirror_source_of(era), original);
    for (int i = 0; i < run->topic_count * MIRROR_PARTITIONS_MAX; i++) {
        const int topic = i / MIRROR_PARTITIONS_MAX, number = i % MIRROR_PARTITIONS_MAX;
        const struct mirror_partition *partition = &run->topics[topic].partitions[number];
        const int64_t offset = copied[topic][number], at_source = original[topic][number];
        int64_t low = was_failover ? partition->seen_commit : at_source;
        int64_t high = was_failover || at_source == 0 ? partition->own_offset : at_source;
        if (was_failover)
            high = stele_min_i64(high, at_source);
        if (partition->committed_in == era + 1)
            low = high = partition->committed[mirror_copy_of(era)];
        else
            run->reached[MIRROR_POINT_OFFSET] += offset > 0;
        if (offset < low || offset > high)
            sim_world_fail(&run->world, "MR7: after era %d the group's offset of %s-%d is %lld, not %lld to %lld", era,
                           run->topics[topic].name, number, (long long)offset, (long long)low, (long long)high);
    }
}

void mirror_audit(struct mirror_run *run, int era, bool was_failover)
{
    for (int topic = 0; topic < run->topic_count; topic++) {
        for (int32_t partition = 0; partition < run->topics[topic].partition_count; partition++)
            audit_partition(run, era, topic, partition, was_failover);
    }
    check_offsets(run, era, was_failover);
}
