/* What consumers see of a tiered log, while faults happen and afterwards. */
#include "cluster-tests/sim/tier/tier_run.h"

#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdlib.h>
#include <string.h>

enum { LOOKUPS = 4, THINK_US_MAX = 150000 };

static void fail(struct mirror_run *run, const struct mirror_node *node, const struct mirror_log *log, int64_t offset,
                 const char *text) __attribute__((noreturn));
static void fail(struct mirror_run *run, const struct mirror_node *node, const struct mirror_log *log, int64_t offset,
                 const char *text)
{
    sim_world_fail(&run->world, "%s: offset %lld of %s-%d on %s", text, (long long)offset, run->topics[log->topic].name,
                   (int)log->partition, node->server.address);
}

/* Describing. */

static struct tier_extent extent_of(const struct stele_log_description *log)
{
    struct tier_extent extent = {
        .start_offset = log->log_start_offset, .end_offset = log->log_end_offset, .leader_id = log->leader_id};
    if (log->tier != NULL) {
        extent.bucket_start_offset = log->tier->start_offset;
        extent.bucket_end_offset = log->tier->end_offset;
    }
    for (size_t i = 0; i < log->replica_count; i++)
        extent.replicas |= 1u << (log->replicas[i]->node_id - 1);
    return extent;
}

struct tier_extent tier_describe(struct mirror_run *run, int side, int topic, int32_t partition)
{
    for (const int64_t since_us = run->world.now_us;;) {
        struct stele_log_descriptions *logs = NULL;
        struct tier_extent extent = {.leader_id = -1};
        const struct stele_result result =
            stele_topic_logs(run->admins[side], run->topics[topic].name, partition, 0, &logs);
        const struct stele_log_description *log = result.code == 0 && logs->log_count == 1 ? logs->logs[0] : NULL;
        if (log != NULL && log->code == 0 && log->replica_count > 0 && log->last_stable_offset == log->log_end_offset)
            extent = extent_of(log);
        stele_log_descriptions_free(logs);
        if (extent.leader_id > 0)
            return extent;
        mirror_retry(run, &run->operator, since_us, "a leader that has committed its log", run->topics[topic].name);
    }
}

void tier_await_upload(struct mirror_run *run, int side, int topic, int32_t partition, bool is_only_there)
{
    for (const int64_t since_us = run->world.now_us;;) {
        const struct tier_extent extent = tier_describe(run, side, topic, partition);
        if (extent.start_offset == extent.end_offset ||
            (extent.bucket_end_offset == extent.end_offset &&
             (!is_only_there || mirror_log_is_below(run, &run->nodes[side][extent.leader_id - 1], topic, partition,
                                                    extent.end_offset - 1))))
            return;
        mirror_retry(run, &run->operator, since_us, "TR7: an upload, or the deletion of its local copy",
                     run->topics[topic].name);
    }
}

/* Reading. */

/* The first offset that neither the operator nor retention may have deleted by now. */
static int64_t kept_offset(const struct mirror_run *run, int topic, int32_t partition)
{
    const struct mirror_topic *it = &run->topics[topic];
    const int64_t expired_ms = sim_wall_ms(&run->world, 0) - TIER_RETENTION_MS;
    int64_t offset = it->expires ? INT64_MAX : 0;
    for (int64_t tag = 0; tag < run->record_count && it->expires; tag++) {
        const struct mirror_record *record = &run->records[tag];
        if (record->topic == topic && record->partition == partition && record->offset >= 0 && !record->is_given_up &&
            record->timestamp > expired_ms)
            offset = stele_min_i64(offset, record->offset);
    }
    return stele_max_i64(offset, it->partitions[partition].start_offset);
}

/* TR1 and TR2 for the entries from `first` on, which a read_committed fetch at `offset` has returned. */
static void check_fetched(struct mirror_run *run, const struct mirror_node *node, const struct mirror_log *log,
                          int64_t first, int64_t offset)
{
    for (int64_t i = first; i < log->count; i++, offset++) {
        const struct mirror_entry *entry = &log->entries[i];
        if (entry->offset != offset && !run->topics[log->topic].is_compacted)
            fail(run, node, log, offset, "TR1: a consumer skips a record");
        const int64_t txn = entry->tag >= 0 ? run->records[entry->tag].txn : -1;
        const enum mirror_outcome outcome = txn >= 0 ? run->outcomes[txn] : MIRROR_TXN_COMMITTED;
        if (entry->tag >= 0 && outcome != MIRROR_TXN_UNKNOWN && entry->is_hidden != (outcome == MIRROR_TXN_ABORTED))
            fail(run, node, log, entry->offset, "TR2: read_committed contradicts what the producer was told");
    }
}

/* Returns the error code. */
static int fetch(struct mirror_run *run, struct cluster_kafka *kafka, const struct mirror_node *node,
                 struct mirror_log *log)
{
    const int64_t first = log->count, offset = log->end_offset;
    const bool is_remote = mirror_log_is_below(run, node, log->topic, log->partition, offset);
    const int code = mirror_log_try_fetch(run, kafka, node, true, log);
    check_fetched(run, node, log, first, offset);
    for (int64_t i = first; i < log->count && is_remote; i++)
        run->reached[log->entries[i].is_hidden ? MIRROR_POINT_REMOTE_HIDDEN : MIRROR_POINT_REMOTE_READ]++;
    run->reached[MIRROR_POINT_REMOTE_ERROR] += is_remote && code == STELE_KAFKA_STORAGE_ERROR;
    if (code == STELE_OFFSET_OUT_OF_RANGE && is_remote && offset >= kept_offset(run, log->topic, log->partition))
        fail(run, node, log, offset, "TR3: a consumer is reset although nobody deleted its record");
    return code;
}

struct mirror_log tier_read(struct mirror_run *run, const struct mirror_node *node, int topic, int32_t partition,
                            int64_t end_offset)
{
    struct mirror_log log = {.topic = topic, .partition = partition};
    struct cluster_kafka *kafka = sim_alloc(sizeof(*kafka));
    int code = STELE_OFFSET_OUT_OF_RANGE;
    kafka->sim = &run->operator;
    for (const int64_t since_us = run->world.now_us; log.end_offset < end_offset;) {
        if (code == STELE_OFFSET_OUT_OF_RANGE) {
            log.count = 0;
            log.end_offset = log.start_offset = tier_describe(run, node->side, topic, partition).start_offset;
        }
        const int64_t before = log.end_offset;
        code = before < end_offset ? fetch(run, kafka, node, &log) : STELE_OK;
        if (before < end_offset && log.end_offset == before)
            mirror_retry(run, &run->operator, since_us, "TR1: a replica to serve its log", node->server.address);
    }
    if (log.start_offset > kept_offset(run, topic, partition))
        fail(run, node, &log, log.start_offset, "TR3: the log starts after a record that nobody deleted");
    cluster_kafka_close(kafka);
    free(kafka);
    return log;
}

/* The reader. */

/* The base offset of a batch that a client has read, or else the log start. */
static int64_t draw_offset(struct mirror_run *run, const struct mirror_log *log)
{
    for (int i = 0; i < 20 && run->record_count > 0; i++) {
        const struct mirror_record *record = &run->records[mirror_draw(run, 0, run->record_count - 1)];
        if (record->topic == log->topic && record->partition == log->partition && record->batch.length > 0)
            return record->batch.base_offset;
    }
    return run->topics[log->topic].partitions[log->partition].start_offset;
}

static void run_reader(struct sim_client *sim)
{
    struct mirror_actor *self = sim->arg;
    struct mirror_run *run = self->run;
    struct cluster_kafka *kafkas = sim_alloc(MIRROR_NODES * sizeof(*kafkas));
    int64_t ends[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX] = {{0}};
    for (int i = 0; i < MIRROR_NODES; i++)
        kafkas[i].sim = sim;
    while (!self->must_stop) {
        struct mirror_log log = {.topic = (int)mirror_draw(run, 0, run->topic_count - 1)};
        const int node = (int)mirror_draw(run, 0, MIRROR_NODES - 1);
        log.partition = (int32_t)mirror_draw(run, 0, run->topics[log.topic].partition_count - 1);
        int64_t *end = &ends[log.topic][log.partition];
        log.end_offset = mirror_one_in(run, 2) ? *end : draw_offset(run, &log);
        for (int64_t left = mirror_draw(run, 1, 4); left > 0; left--)
            (void)fetch(run, &kafkas[node], &run->nodes[0][node], &log);
        *end = stele_max_i64(*end, log.end_offset);
        free(log.entries);
        sim_client_pause(sim, mirror_draw(run, 1, THINK_US_MAX));
    }
    for (int i = 0; i < MIRROR_NODES; i++)
        cluster_kafka_close(&kafkas[i]);
    free(kafkas);
}

void tier_reader_start(struct mirror_run *run)
{
    run->watcher = (struct mirror_actor){.run = run};
    mirror_actor_start(&run->watcher, "reader", run_reader);
}

/* The audit. */

static bool has_later_tombstone(const struct mirror_run *run, const struct mirror_record *record)
{
    for (const struct mirror_record *it = run->records; it < run->records + run->record_count; it++) {
        if (it->is_tombstone && it->topic == record->topic && it->key == record->key && !it->is_given_up &&
            (it->offset < 0 || it->offset >= record->offset) &&
            (it->txn < 0 || run->outcomes[it->txn] != MIRROR_TXN_ABORTED))
            return true;
    }
    return false;
}

/* TR1. In a compacted topic, only the last committed record of each key must be there, and a tombstone only while an
 * earlier value is. */
static void check_acknowledged(struct mirror_run *run, const struct mirror_node *node, const struct mirror_log *log)
{
    bool *is_read = sim_alloc((size_t)run->record_count + 1);
    int64_t latest[MIRROR_ERAS * MIRROR_KEYS] = {0};
    for (int64_t i = 0; i < log->count; i++) {
        const struct mirror_entry *entry = &log->entries[i];
        if (entry->tag >= 0 && run->records[entry->tag].is_given_up)
            fail(run, node, log, entry->offset, "TR1: a record is back that the log had lost");
        if (entry->tag >= 0)
            is_read[entry->tag] = true;
        if (entry->tag >= 0 && !entry->is_hidden && run->topics[log->topic].is_compacted)
            latest[run->records[entry->tag].key] = entry->offset + 1;
    }
    for (int64_t tag = 0; tag < run->record_count; tag++) {
        const struct mirror_record *it = &run->records[tag];
        const bool is_due = it->is_acknowledged && !it->is_given_up && !it->may_be_cleaned &&
                            (it->txn < 0 || run->outcomes[it->txn] == MIRROR_TXN_COMMITTED);
        if (is_due && it->topic == log->topic && it->partition == log->partition && !is_read[tag] &&
            it->offset >= stele_max_i64(log->start_offset, latest[it->key]) &&
            (latest[it->key] > 0 || !has_later_tombstone(run, it)))
            fail(run, node, log, it->offset, "TR1: an acknowledged record is missing, or a deleted key is back");
    }
    free(is_read);
}

static int64_t timestamp_of(const struct mirror_run *run, const struct mirror_entry *entry)
{
    return entry->tag >= 0 ? run->records[entry->tag].timestamp : entry->batch.max_timestamp;
}

/* TR4. */
static void check_lookups(struct mirror_run *run, const struct mirror_node *leader, const struct mirror_log *log)
{
    for (int i = 0; i < LOOKUPS && log->count > 0; i++) {
        const int64_t timestamp = timestamp_of(run, &log->entries[mirror_draw(run, 0, log->count - 1)]);
        const struct mirror_entry *expected = log->entries;
        int64_t offset = -1;
        while (timestamp_of(run, expected) < timestamp)
            expected++;
        for (const int64_t since_us = run->world.now_us;;) {
            const struct stele_result result = stele_offset_at(run->admins[leader->side], run->topics[log->topic].name,
                                                               log->partition, timestamp, &offset);
            if (result.code == 0)
                break;
            mirror_retry(run, &run->operator, since_us, "TR4: a lookup by time", result.text);
        }
        if (offset != expected->offset)
            fail(run, leader, log, expected->offset, "TR4: a lookup by time finds another record");
    }
}

/* One may outlast the faults, because a node whose link has failed repeatedly joins an ISR only after some seconds. */
static void await_reassignment(struct mirror_run *run, int side, const char *topic, int32_t partition)
{
    for (const int64_t since_us = run->world.now_us;;) {
        struct stele_topic_descriptions *all = NULL;
        const struct stele_result result =
            stele_topic_describe(run->admins[side], (const char *const[]){topic, NULL}, &all);
        const bool is_known = result.code == 0 && all->topics[0]->partition_count > (size_t)partition;
        const struct stele_partition_description *it = is_known ? all->topics[0]->partitions[partition] : NULL;
        const bool is_settled = is_known && it->adding_count + it->removing_count == 0;
        stele_topic_descriptions_free(all);
        if (is_settled)
            return;
        mirror_retry(run, &run->operator, since_us, "the end of a reassignment", topic);
    }
}

static void audit_partition(struct mirror_run *run, int side, int topic, int32_t partition)
{
    const struct mirror_topic *it = &run->topics[topic];
    await_reassignment(run, side, it->name, partition);
    const struct tier_extent extent = tier_describe(run, side, topic, partition);
    for (int i = 0; i < MIRROR_NODES; i++) {
        const struct mirror_node *node = &run->nodes[side][i];
        if ((extent.replicas >> i & 1) == 0)
            continue;
        struct mirror_log log = tier_read(run, node, topic, partition, extent.end_offset);
        if (log.start_offset < it->partitions[partition].start_offset && side == 0)
            fail(run, node, &log, log.start_offset, "TR3: deleted records are back");
        check_acknowledged(run, node, &log);
        if (i + 1 == extent.leader_id && !it->is_compacted && !it->expires)
            check_lookups(run, node, &log);
        free(log.entries);
    }
}

void tier_audit(struct mirror_run *run, int side)
{
    for (int topic = 0; topic < run->topic_count; topic++) {
        for (int32_t partition = 0; partition < run->topics[topic].partition_count; partition++)
            audit_partition(run, side, topic, partition);
    }
}
