/* Checks of compacted topics (C1 to C6 of docs/dev/invariants.md). cluster_replicas.c compares whole batches from a
 * replica's gaps_below on; below it, this file compares records. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_run.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "storage/log/log_compaction.h"
#include "storage/log/log_struct.h"

#include <stdio.h>
#include <stdlib.h>

enum { UNPACKED_MAX = 1 << 24 };

/* Which committed records the files of one replica hold in [from, to). */
struct audit {
    struct cluster *run;
    struct cluster_topic *topic;
    struct cluster_partition *partition;
    const char *name;
    int64_t from, to;
    bool *holds; /* by offset */
    int64_t next_offset;
    bool may_be_damaged, is_damaged;
};

int64_t cluster_gaps_below(const struct cluster_topic *topic, const struct stele_log *log)
{
    return topic->keys.count > 0 ? stele_log_compaction(log)->gaps_below : 0;
}

static void fail(const struct audit *audit, const char *rule, int64_t offset, const char *what)
{
    const struct cluster_keyed *keyed = cluster_book_keyed(audit->partition, offset);
    sim_world_fail(&audit->run->world, "%s: %s, offset %lld, key k%d: %s", rule, audit->name, (long long)offset,
                   keyed == NULL ? 0 : (int)keyed->key, what);
}

/* C1. Sets is_in_compared for the records of the batch. */
static void compare_records(struct audit *audit, const struct cluster_batch *known, const uint8_t *bytes, size_t count)
{
    int64_t next_offset = known->base_offset;
    struct stele_record_walker walker;
    struct stele_record record;
    enum stele_err err = stele_record_walker_init(&walker, &audit->run->mem, bytes, count, UNPACKED_MAX);
    if (err != STELE_OK)
        fail(audit, "C1", next_offset, "a batch cannot be unpacked");
    for (int64_t offset = known->base_offset; offset < known->end_offset; offset++) {
        struct cluster_keyed *keyed = cluster_book_keyed(audit->partition, offset);
        if (keyed != NULL)
            keyed->is_in_compared = false;
    }
    while ((err = stele_record_next(&walker, &record)) == STELE_OK) {
        struct cluster_keyed *keyed = cluster_book_keyed(audit->partition, record.offset);
        if (record.offset < next_offset || record.offset >= known->end_offset)
            fail(audit, "C1", record.offset, "the record is out of order");
        next_offset = record.offset + 1;
        if (keyed == NULL)
            continue;
        if (cluster_book_tag(&audit->run->book, &record) != audit->partition->tags[record.offset] ||
            record.timestamp != keyed->timestamp)
            fail(audit, "C1", record.offset, "the record is not the committed one");
        keyed->is_in_compared = true;
    }
    if (err != STELE_END)
        fail(audit, "C1", next_offset, "a batch has invalid records");
    stele_record_walker_deinit(&walker);
}

/* Most batches are as they were committed or last compared, and are not unpacked again. */
static void take_records(struct audit *audit, struct cluster_batch *known, uint32_t crc, const uint8_t *bytes,
                         size_t count)
{
    if (crc != known->crc && (crc != known->compared_crc || crc == 0)) {
        compare_records(audit, known, bytes, count);
        known->compared_crc = crc;
    }
    if (known->base_offset < audit->next_offset)
        fail(audit, "C1", known->base_offset, "the batch is out of order");
    audit->next_offset = known->end_offset;
    for (int64_t offset = stele_max_i64(known->base_offset, audit->from);
         offset < stele_min_i64(known->end_offset, audit->to); offset++) {
        const struct cluster_keyed *keyed = cluster_book_keyed(audit->partition, offset);
        audit->holds[offset] = keyed != NULL && (crc == known->crc || keyed->is_in_compared);
    }
}

static void take_batch(void *arg, const struct stele_batch_header *header, const uint8_t *bytes, size_t count)
{
    struct audit *audit = arg;
    if (header == NULL) {
        audit->is_damaged = true;
        return;
    }
    const int64_t end_offset = stele_batch_last_offset(header) + 1;
    if (end_offset <= audit->from || header->base_offset >= audit->to)
        return;
    const struct cluster_batch *known = cluster_book_batch(audit->partition, header->base_offset);
    if (known == NULL || known->base_offset >= end_offset) /* deleted before anybody saw it committed */
        return;
    if (known->base_offset != header->base_offset || known->end_offset != end_offset ||
        known->epoch != header->partition_leader_epoch) {
        if (!audit->may_be_damaged) /* no CRC covers the base offset and the epoch */
            fail(audit, "C1", header->base_offset, "the batch has other offsets or another epoch than the committed");
        audit->is_damaged = true;
        return;
    }
    take_records(audit, &audit->partition->batches[known - audit->partition->batches], header->crc, bytes, count);
}

/* False if the files have rotted, so that nothing can be concluded from a missing record. Free `holds` in any case. */
static bool read_replica(struct audit *audit, struct cluster_node *node, const struct cluster_known *known)
{
    const struct stele_log *log = known->of->log;
    struct cluster_partition *partition = &known->topic->partitions[known->number];
    int64_t to = stele_min_i64(stele_log_high_watermark(log), partition->end_offset);
    if (known->replica->stale_from >= 0)
        to = stele_min_i64(to, known->replica->stale_from);
    *audit = (struct audit){.run = node->run,
                            .topic = known->topic,
                            .partition = partition,
                            .name = known->name,
                            .from = stele_log_start_offset(log),
                            .to = to,
                            .holds = sim_alloc((size_t)to + 1),
                            .may_be_damaged = cluster_past_of(node, known->topic, known->number)->rot.to > 0 ||
                                              sim_disk_stats(node->server.disk)->rotten > 0};
    cluster_log_each(node->server.disk, stele_log_dir(log), take_batch, audit);
    return !cluster_excuse(node->run, CLUSTER_EXCUSE_ROTTEN, audit->may_be_damaged && audit->is_damaged);
}

/* C4. A stepped or drifting clock may go unnoticed; one that is wrong by days must not. */
static bool may_have_expired(struct cluster *run, const struct cluster_topic *topic,
                             const struct cluster_keyed *tombstone)
{
    const int64_t age_ms = (sim_world_now_us(&run->world) - tombstone->committed_us) / 1000 + 2;
    return age_ms >= topic->keys.delete_retention_ms ||
           cluster_excuse(run, CLUSTER_EXCUSE_EARLY_PURGE, run->faults[CLUSTER_CLASS_CLOCK] > 0);
}

static void check_removed_tombstone(struct audit *audit, int64_t offset, struct cluster_keyed *tombstone)
{
    if (!may_have_expired(audit->run, audit->topic, tombstone))
        fail(audit, "C4", offset, "the tombstone is gone before delete.retention.ms has passed");
    for (int64_t at = tombstone->previous; at >= audit->from;) {
        const struct cluster_keyed *older = cluster_book_keyed(audit->partition, at);
        if (older == NULL)
            break;
        if (audit->holds[at] && !older->is_tombstone)
            fail(audit, "C3", at, "this value is there, and the tombstone that deleted it is gone");
        at = older->previous;
    }
    if (tombstone->removed_us == 0) {
        tombstone->removed_us = sim_world_now_us(&audit->run->world);
        cluster_reach(audit->run, CLUSTER_POINT_PURGED);
    }
}

/* Returns the last offset that is missing, or -1. A repair leaves out deleted records, and a crash may lower the
 * replica's log start offset again, so what any leader has deleted is not required. */
static int64_t check_missing(struct audit *audit)
{
    int64_t last = -1;
    for (int64_t offset = stele_max_i64(audit->from, audit->partition->start_offset); offset < audit->to; offset++) {
        struct cluster_keyed *keyed = cluster_book_keyed(audit->partition, offset);
        if (keyed == NULL || audit->holds[offset])
            continue;
        last = offset;
        if (keyed->is_superseded)
            continue;
        if (!keyed->is_tombstone)
            fail(audit, "C2", offset, "the latest value of the key is missing");
        check_removed_tombstone(audit, offset, keyed);
    }
    return last;
}

/* It changes with every swap, truncation and finished pass. */
static int64_t version_of(const struct stele_log *log)
{
    const struct stele_compaction *state = stele_log_compaction(log);
    return log->cut_count + state->gaps_below + state->cleaned_offset + state->tombstone_horizon;
}

void cluster_compaction_check(struct cluster_node *node, const struct cluster_known *known)
{
    struct cluster_replica *replica = known->replica;
    const struct stele_log *log = known->of->log;
    struct audit audit;
    replica->gaps_below = cluster_gaps_below(known->topic, log);
    if (replica->gaps_below == 0 || (!replica->needs_audit && replica->audited == version_of(log)))
        return;
    /* Such a replica serves nothing of what it lacks. It is checked once it is complete again. */
    if (replica->files != CLUSTER_FILES_INTACT || stele_log_damaged_count(log) > 0 || stele_log_is_failed(log) ||
        sim_disk_is_stopped(node->server.disk))
        return;
    replica->needs_audit = false;
    replica->audited = version_of(log);
    int64_t last_missing = read_replica(&audit, node, known) ? check_missing(&audit) : -1;
    if (last_missing >= replica->copied_from && replica->copied_from >= 0)
        cluster_reach(node->run, CLUSTER_POINT_GAP_COPIED);
    replica->copied_from = -1;
    free(audit.holds);
}

/* Consumers. */

void cluster_compaction_check_skipped(struct cluster_reader *reader, int32_t number, int64_t to)
{
    struct cluster *run = reader->run;
    const struct cluster_topic *topic = reader->life;
    const struct cluster_partition *partition = &topic->partitions[number];
    while (reader->expected[number] < to &&
           (cluster_book_is_hidden(run, partition, reader->expected[number], reader->is_read_committed) ||
            cluster_excuse(run, CLUSTER_EXCUSE_GAP, cluster_book_is_gap(partition, reader->expected[number]))))
        reader->expected[number]++;
    if (topic->keys.count == 0 || to <= reader->expected[number])
        return;
    cluster_reach(run, CLUSTER_POINT_GAP_READ);
    for (int64_t offset = reader->expected[number]; offset < to; offset++) {
        const struct cluster_keyed *keyed = cluster_book_keyed(partition, offset);
        if (offset < partition->start_offset || (keyed != NULL && keyed->is_superseded) ||
            cluster_book_is_hidden(run, partition, offset, reader->is_read_committed))
            continue;
        if (cluster_excuse(run, CLUSTER_EXCUSE_SKIPPED, cluster_book_was_lost(partition, offset)) ||
            cluster_excuse(run, CLUSTER_EXCUSE_GAP, cluster_book_is_gap(partition, offset)))
            continue;
        if (keyed == NULL || !keyed->is_tombstone || !may_have_expired(run, topic, keyed))
            sim_world_fail(&run->world, "C5: %s skips offset %lld of %s-%d, which compaction may not remove",
                           reader->name, (long long)offset, topic->name, number);
        /* A consumer that is slower than delete.retention.ms may miss a tombstone, but not one that was gone before. */
        const int64_t read = reader->last_read[number][keyed->key] - 1;
        const struct cluster_keyed *value = cluster_book_keyed(partition, read);
        if (value != NULL && value->is_linked && !value->is_tombstone && read < offset && keyed->removed_us > 0 &&
            keyed->removed_us < reader->assigned_us[number] &&
            !cluster_excuse(run, CLUSTER_EXCUSE_LOST_RECORD, cluster_book_was_lost(partition, read)))
            sim_world_fail(&run->world, "C3: %s read k%d at offset %lld of %s-%d, and not its tombstone at %lld",
                           reader->name, (int)keyed->key, (long long)read, topic->name, number, (long long)offset);
    }
    reader->expected[number] = to;
}

/* The end of a run. */

static bool has_all_replicas(const struct cluster *run, const struct cluster_partition *partition)
{
    for (int32_t i = 0; i < partition->state.replicas.count; i++) {
        if (run->nodes[partition->state.replicas.ids[i] - 1].is_gone)
            return false;
    }
    return true;
}

/* A clock that was ahead unnoticed may have put a delete horizon up to an hour into the future. */
static bool must_purge(const struct cluster *run, const struct cluster_partition *partition)
{
    for (int i = 0; i < run->node_count; i++) {
        if (run->nodes[i].was_clock_ahead && run->faults[CLUSTER_CLASS_CLOCK] > 0)
            return false;
    }
    return has_all_replicas(run, partition);
}

/* The first record that compaction still has to remove, or -1. */
static int64_t first_removable(const struct audit *audit)
{
    const bool purges = must_purge(audit->run, audit->partition);
    bool has_later[CLUSTER_KEYS_MAX] = {false};
    int64_t first = -1;
    for (int64_t offset = audit->to - 1; offset >= audit->from; offset--) {
        if (!audit->holds[offset])
            continue;
        const struct cluster_keyed *keyed = cluster_book_keyed(audit->partition, offset);
        const bool is_aborted = cluster_book_kind(audit->partition, offset) == CLUSTER_KIND_ABORTED;
        if (is_aborted || has_later[keyed->key] || (keyed->is_tombstone && purges))
            first = offset;
        has_later[keyed->key] = has_later[keyed->key] || !is_aborted;
    }
    return first;
}

/* The first value that only one of the two holds, or -1. */
static int64_t first_difference(const struct audit *a, const struct audit *b)
{
    const int64_t from = stele_max_i64(stele_max_i64(a->from, b->from), a->partition->start_offset);
    for (int64_t offset = from; offset < stele_min_i64(a->to, b->to); offset++) {
        if (a->holds[offset] != b->holds[offset] && !cluster_book_keyed(a->partition, offset)->is_tombstone)
            return offset;
    }
    return -1;
}

static const struct cluster_known *known_of(const struct cluster_node *node, const struct cluster_topic *topic,
                                            int number)
{
    for (int i = 0; i < node->known_count && cluster_node_lives(node); i++) {
        const struct cluster_known *known = &node->known[i];
        if (known->topic == topic && known->number == number && known->of->log != NULL)
            return known;
    }
    return NULL;
}

static bool is_clean(struct cluster *run, const struct cluster_topic *topic, int number, char *out_why, size_t bytes)
{
    struct audit first = {.holds = NULL}, audit;
    bool is_so = true;
    for (int i = 0; i < run->node_count && is_so; i++) {
        const struct cluster_known *known = known_of(&run->nodes[i], topic, number);
        if (known == NULL)
            continue;
        const bool is_readable = read_replica(&audit, &run->nodes[i], known);
        const int64_t removable = first_removable(&audit);
        const int64_t different = first.holds != NULL && is_readable ? first_difference(&first, &audit) : -1;
        is_so = !is_readable || (removable < 0 && different < 0);
        if (removable >= 0)
            (void)snprintf(out_why, bytes, "%s still holds the %s at offset %lld", audit.name,
                           cluster_book_keyed(audit.partition, removable)->is_tombstone ? "tombstone" : "old value",
                           (long long)removable);
        else if (different >= 0)
            (void)snprintf(out_why, bytes, "only one of %s and %s holds offset %lld", first.name, audit.name,
                           (long long)different);
        if (first.holds == NULL && is_readable)
            first = audit;
        else
            free(audit.holds);
    }
    free(first.holds);
    return is_so;
}

/* After a step of its clock, a node that cannot compare with others suspends all rules that depend on time. */
static bool has_suspended_node(const struct cluster *run)
{
    for (int i = 0; i < run->node_count && run->faults[CLUSTER_CLASS_CLOCK] > 0; i++) {
        const struct cluster_node *node = &run->nodes[i];
        for (int k = 0; k < node->known_count && cluster_node_lives(node); k++) {
            if (!stele_partition__clock(node->known[k].of).is_trusted)
                return true;
        }
    }
    return false;
}

bool cluster_compaction_is_done(struct cluster *run, char *out_why, size_t bytes)
{
    for (int i = 0; i < run->book.life_count; i++) {
        const struct cluster_topic *topic = &run->book.topics[i];
        for (int k = 0; k < topic->partition_count && topic->must_get_clean && !topic->is_gone; k++) {
            if (!is_clean(run, topic, k, out_why, bytes))
                return run->node_count < 3 && has_suspended_node(run);
        }
    }
    return true;
}
