/* What the operator does in each case. */
#include "cluster-tests/sim/tier/tier_run.h"

#include "base/check.h"
#include "cluster-tests/sim/runtime/sim_image.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ROUNDS = 6, BACKOFFS_S = 20, FAULTS_AFTER_US = 5 * MIRROR_SECOND_US };
enum { PLAIN, TXN, MOVED, EXPIRING, KEYED };

#define TIERED                                                                                                         \
    {"remote.storage.enable", "true"},                                                                                 \
    {                                                                                                                  \
        "segment.bytes", "3000"                                                                                        \
    }

static const struct stele_setting by_time[] = {TIERED, {"local.retention.ms", "1000"}, {NULL, NULL}};
static const struct stele_setting by_size[] = {TIERED, {"local.retention.bytes", "1"}, {NULL, NULL}};
static const struct stele_setting on_two[] = {
    TIERED, {"local.retention.ms", "2000"}, {"min.insync.replicas", "1"}, {NULL, NULL}};
static const struct stele_setting expiring[] = {
    TIERED, {"local.retention.ms", "1000"}, {"retention.ms", "12000"}, {NULL, NULL}};
static const struct stele_setting compacted[] = {{"cleanup.policy", "compact"},
                                                 {"segment.bytes", "2000"},
                                                 {"min.cleanable.dirty.ratio", "0.01"},
                                                 {"delete.retention.ms", "2000"},
                                                 {NULL, NULL}};
_Static_assert(TIER_RETENTION_MS == 12000, "the topic's retention.ms");

static void pass(struct mirror_run *run, int64_t low_s, int64_t high_s)
{
    sim_client_pause(&run->operator, mirror_draw(run, low_s * MIRROR_SECOND_US, high_s * MIRROR_SECOND_US));
}

static void pass_with_faults(struct mirror_run *run, int64_t low_s, int64_t high_s)
{
    tier_faults_for(run, high_s * MIRROR_SECOND_US + FAULTS_AFTER_US);
    pass(run, low_s, high_s);
}

static void create_topics(struct mirror_run *run)
{
    const struct mirror_topic topics[] = {
        [PLAIN] = {.name = "plain", .partition_count = 1, .settings = by_time},
        [TXN] = {.name = "txn", .partition_count = 2, .has_txns = true, .settings = by_size},
        [MOVED] = {.name = "moved", .partition_count = 1, .settings = on_two},
        [EXPIRING] = {.name = "expiring", .partition_count = 1, .expires = true, .settings = expiring},
        [KEYED] = {
            .name = "keyed", .partition_count = 1, .is_compacted = true, .has_txns = true, .settings = compacted}};
    for (int i = 0; i < (int)STELE_ARRAY_LEN(topics); i++)
        (void)mirror_topic_create(run, &topics[i], i == MOVED ? 2 : MIRROR_NODES);
}

static void write_batches(struct mirror_run *run, int era, int topic, int32_t partition, int64_t count)
{
    struct mirror_writer writer;
    mirror_writer_open(&writer, run, &run->operator, era, NULL);
    for (int64_t i = 0; i < count; i++) {
        if (!mirror_write(&writer, topic, partition, 1))
            sim_world_fail(&run->world, "TR7: %s refuses a record: %s", run->topics[topic].name, writer.failure.text);
    }
    mirror_writer_close(&writer);
}

/* Stops the writers of era 0, and aborts the transaction that they may have left open. */
static void stop_writers(struct mirror_run *run)
{
    struct mirror_writer writer;
    mirror_writers_stop(run, 0);
    mirror_writer_open(&writer, run, &run->operator, 0, "writer");
    mirror_writer_close(&writer);
    mirror_await_markers(run, 0);
}

/* Seeded runs. */

static void delete_records(struct mirror_run *run)
{
    for (int i = 0; i < 20 && run->record_count > 0; i++) {
        const struct mirror_record *record = &run->records[mirror_draw(run, 0, run->record_count / 2)];
        int64_t *start_offset = &run->topics[PLAIN].partitions[0].start_offset;
        if (record->topic != PLAIN || record->batch.length == 0 || record->batch.base_offset <= *start_offset)
            continue;
        *start_offset = record->batch.base_offset;
        mirror_records_delete(run, PLAIN, 0, *start_offset);
        run->reached[MIRROR_POINT_DELETED]++;
        return;
    }
}

static void move_replicas(struct mirror_run *run)
{
    const int32_t first = (int32_t)mirror_draw(run, 0, MIRROR_NODES - 1);
    const int32_t ids[] = {1 + first, 1 + (first + 1) % MIRROR_NODES};
    const struct stele_partition_wish wish = {
        .topic = run->topics[MOVED].name, .partition = 0, .replicas = ids, .replica_count = 2};
    struct stele_partition_results *outcomes = NULL;
    run->reached[MIRROR_POINT_MOVED] += stele_partitions_reassign(run->admins[0], &wish, 1, &outcomes).code == 0;
    stele_partition_results_free(outcomes);
}

static void run_rounds(struct mirror_run *run, int64_t count)
{
    for (int64_t round = 0; round < count; round++) {
        pass_with_faults(run, 2, 6);
        if (mirror_one_in(run, 3))
            delete_records(run);
        if (mirror_one_in(run, 3))
            move_replicas(run);
    }
}

static void finish(struct mirror_run *run, int side)
{
    for (int topic = 0; topic < run->topic_count; topic++) {
        for (int32_t i = 0; i < run->topics[topic].partition_count && !run->topics[topic].is_compacted; i++)
            tier_await_upload(run, side, topic, i, topic == PLAIN);
    }
    tier_audit(run, side);
    tier_check_objects(run, side);
    tier_audit(run, side); /* the deletions have taken nothing that is needed */
    tier_delete_topics(run, side);
}

static void play_faults(struct mirror_run *run)
{
    create_topics(run);
    mirror_writers_start(run, 0);
    tier_reader_start(run);
    run_rounds(run, ROUNDS);
    tier_faults_end(run);
    mirror_watcher_stop(run);
    stop_writers(run);
    finish(run, 0);
}

/* Unclean elections. */

/* The leader writes alone, and the bucket gets some of it. Then it dies, and the other replica is forced to lead. That
 * one has less, or from an earlier round other records. It must keep what the bucket has; the rest is given up. */
static void lose_leader(struct mirror_run *run, struct mirror_node *leader, struct mirror_node *other)
{
    write_batches(run, 0, 0, 0, mirror_draw(run, 1, 8));
    if (mirror_one_in(run, 2))
        tier_await_upload(run, 0, 0, 0, mirror_one_in(run, 3));
    run->bucket.faults.refused_ops = mirror_one_in(run, 2) ? 1 << STELE_BUCKET_PUT : 0;
    write_batches(run, 0, 0, 0, mirror_draw(run, 0, 12));
    pass(run, 0, 1);
    const int64_t uploaded_end = tier_describe(run, 0, 0, 0).bucket_end_offset;
    mirror_node_kill(leader, SIM_DEATH_KILL, -1);
    run->bucket.faults.refused_ops = 0;
    mirror_node_start(other);
    mirror_force_election(run);
    struct mirror_log log = tier_read(run, other, 0, 0, tier_describe(run, 0, 0, 0).end_offset);
    for (int64_t tag = 0; tag < run->record_count; tag++) {
        struct mirror_record *record = &run->records[tag];
        const bool is_lost = record->offset >= log.count || log.entries[record->offset].tag != tag;
        if (is_lost != record->is_given_up && record->offset < uploaded_end)
            sim_world_fail(&run->world, "TR1: an unclean election has changed offset %lld, which the bucket had",
                           (long long)record->offset);
        record->is_given_up = is_lost;
    }
    free(log.entries);
}

static void play_unclean(struct mirror_run *run)
{
    (void)mirror_topic_create(run, &(struct mirror_topic){.name = "plain", .partition_count = 1, .settings = on_two},
                              2);
    write_batches(run, 0, 0, 0, mirror_draw(run, 1, 20));
    const struct tier_extent extent = tier_describe(run, 0, 0, 0);
    struct mirror_node *leader = &run->nodes[0][extent.leader_id - 1];
    struct mirror_node *other = &run->nodes[0][__builtin_ctz(extent.replicas & ~(1u << (extent.leader_id - 1)))];
    mirror_node_kill(other, SIM_DEATH_KILL, -1);
    for (int round = 0; round < 4; round++) {
        struct mirror_node *dead = leader;
        lose_leader(run, leader, other);
        leader = other;
        other = dead;
    }
    mirror_node_start(other);
    tier_faults_end(run);
    write_batches(run, 0, 0, 0, 3);
    finish(run, 0);
}

/* A mirror of tiered topics, which begins when only the bucket has their first records. */
static void play_mirror(struct mirror_run *run)
{
    const struct mirror_topic topics[] = {{.name = "plain", .partition_count = 1, .settings = by_time},
                                          {.name = "txn", .partition_count = 2, .has_txns = true, .settings = by_size}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(topics); i++)
        (void)mirror_topic_create(run, &topics[i], MIRROR_NODES);
    mirror_writers_start(run, 0);
    pass_with_faults(run, 6, 10);
    mirror_create(run, 0);
    pass_with_faults(run, 6, 10);
    tier_faults_end(run);
    stop_writers(run);
    mirror_promote(run, 0, -1, false);
    pass(run, 5, 5);
    write_batches(run, 1, PLAIN, 0, 3);
    finish(run, 1);
}

/* A restore. */

/* After this, the backup must have what has been acknowledged. Returns the number of those records. */
static int64_t let_backup_catch_up(struct mirror_run *run)
{
    int64_t offsets[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX];
    tier_faults_end(run);
    pass(run, BACKOFFS_S, BACKOFFS_S);
    for (const int64_t since_us = run->world.now_us; !mirror_read_offsets(run, run->admins[0], offsets);)
        mirror_retry(run, &run->operator, since_us, "the group's offsets", "the coordinator does not respond");
    for (int i = 0; i < run->topic_count * MIRROR_PARTITIONS_MAX; i++)
        run->topics[i / MIRROR_PARTITIONS_MAX].partitions[i % MIRROR_PARTITIONS_MAX].seen_commit =
            offsets[i / MIRROR_PARTITIONS_MAX][i % MIRROR_PARTITIONS_MAX];
    const int64_t count = run->record_count;
    sim_client_pause(&run->operator, 2 * TIER_INTERVAL_MS_MAX * 1000 + MIRROR_SECOND_US / 2);
    return count;
}

/* The cluster goes on until its writers have their outcomes, but deletes nothing, as if it had been lost at once. */
static void restore_and_go_on(struct mirror_run *run, int64_t at_ms, int64_t kept_tags, int64_t start_offset)
{
    for (const int64_t since_us = run->world.now_us; run->is_newest_short;)
        mirror_retry(run, &run->operator, since_us, "TR8: a snapshot", "the bucket was full");
    run->keeps_objects = true;
    run->bucket.faults.refused_ops |= 1 << STELE_BUCKET_DELETE;
    tier_restore(run, at_ms);
    tier_faults_end(run);
    mirror_watcher_stop(run);
    stop_writers(run);
    run->keeps_objects = false;
    run->topics[PLAIN].partitions[0].start_offset = start_offset;
    tier_start_restored(run, kept_tags);
    tier_audit(run, 1);
    mirror_writers_start(run, 1);
    pass_with_faults(run, 2, 4);
    tier_faults_end(run);
    mirror_writers_stop(run, 1);
    finish(run, 1);
}

static void start_workload(struct mirror_run *run)
{
    create_topics(run);
    pass(run, 4, 4); /* a snapshot has the topics */
    mirror_writers_start(run, 0);
    tier_reader_start(run);
}

static void play_restore(struct mirror_run *run)
{
    start_workload(run);
    run_rounds(run, mirror_draw(run, 1, ROUNDS));
    const int64_t kept_tags = mirror_one_in(run, 3) ? let_backup_catch_up(run) : 0;
    restore_and_go_on(run, 0, kept_tags, run->topics[PLAIN].partitions[0].start_offset);
}

/* The restore goes back to a time after which records were deleted, and must have them. */
static void play_history(struct mirror_run *run)
{
    start_workload(run);
    run_rounds(run, mirror_draw(run, 1, ROUNDS));
    const int64_t kept_tags = mirror_one_in(run, 2) ? let_backup_catch_up(run) : 0;
    const int64_t at_ms = sim_wall_ms(&run->world, 0), start_offset = run->topics[PLAIN].partitions[0].start_offset;
    delete_records(run);
    for (int64_t end_ms = at_ms + mirror_draw(run, 0, TIER_HISTORY_MS - 5000); sim_wall_ms(&run->world, 0) < end_ms;) {
        pass_with_faults(run, 1, 3);
        tier_verify(run, -1);
    }
    restore_and_go_on(run, at_ms, kept_tags, start_offset);
}

/* Copies of the disks. */

/* A copy of the disks runs for a test, while the original is down. It deletes records and a topic. */
static void play_clone(struct mirror_run *run)
{
    start_workload(run);
    run_rounds(run, mirror_draw(run, 0, 2));
    tier_faults_end(run);
    const struct tier_disks copy = tier_disks_copy(run);
    run_rounds(run, mirror_draw(run, 0, 2));
    tier_faults_end(run);
    pass(run, 5, 5); /* the original renews its claim */
    mirror_watcher_stop(run);
    stop_writers(run);

    const struct tier_disks original = tier_disks_swap(run, copy);
    run->is_copy = true;
    pass_with_faults(run, 2, 6);
    (void)stele_topic_delete(run->admins[0], run->topics[mirror_draw(run, 0, run->topic_count - 1)].name);
    pass_with_faults(run, 5, 15);
    tier_faults_end(run);
    pass(run, 5, 5); /* it leaves its notice */
    tier_await_writer_state(run, "stopped");

    tier_disks_free(tier_disks_swap(run, original));
    run->is_copy = false;
    tier_await_writer_state(run, "contested");
    tier_audit(run, 0);
    tier_resume(run, STELE_ALTER_BACKUP_OTHER_WRITER_GONE);
    finish(run, 0);
}

/* The disks are put back from an archive. The operator goes on in either way. */
static void play_rollback(struct mirror_run *run)
{
    const struct mirror_topic topic = {.name = "plain", .partition_count = 1, .settings = by_time};
    (void)mirror_topic_create(run, &topic, MIRROR_NODES);
    write_batches(run, 0, PLAIN, 0, mirror_draw(run, 1, 40));
    pass(run, 0, 3);
    const int64_t kept_tags = run->record_count;
    const struct tier_disks archive = tier_disks_copy(run);
    tier_faults_for(run, 5 * MIRROR_SECOND_US);
    pass(run, 0, 5);
    tier_faults_end(run);
    write_batches(run, 0, PLAIN, 0, mirror_draw(run, 1, 40));
    pass(run, 5, 5);

    tier_disks_free(tier_disks_swap(run, archive));
    run->is_copy = true;
    for (int64_t tag = kept_tags; tag < run->record_count; tag++)
        run->records[tag].is_given_up = true;
    tier_faults_end(run);
    write_batches(run, 0, PLAIN, 0, mirror_draw(run, 0, 10));
    pass_with_faults(run, 4, 8);
    tier_faults_end(run);
    tier_await_writer_state(run, "stopped");
    pass(run, 2, 2);
    const bool is_gone = mirror_one_in(run, 2);
    if (!is_gone)
        run->cluster_ids[0][0] = '\0';
    tier_resume(run, is_gone ? STELE_ALTER_BACKUP_OTHER_WRITER_GONE : STELE_ALTER_BACKUP_NEW_IDENTITY);
    write_batches(run, 0, PLAIN, 0, mirror_draw(run, 1, 40));
    pass_with_faults(run, 4, 12);
    tier_faults_end(run);
    tier_await_upload(run, 0, PLAIN, 0, true);
    tier_audit(run, 0);
    tier_delete_topics(run, 0);
}

static void prepare_history(struct mirror_run *run)
{
    char history[16];
    (void)snprintf(history, sizeof(history), "%d", TIER_HISTORY_MS);
    tier_bucket_init(run, true);
    for (int i = 0; i < MIRROR_NODES; i++)
        mirror_node_set(&run->nodes[0][i], "remote.backup.history.ms", history);
}

static void prepare_backup(struct mirror_run *run)
{
    tier_bucket_init(run, true);
}

static void prepare(struct mirror_run *run)
{
    tier_bucket_init(run, mirror_one_in(run, 2));
}

const struct mirror_case *tier_case_named(const char *name)
{
    static const struct mirror_case cases[] = {
        {"faults", play_faults, prepare, true},           {"unclean", play_unclean, prepare, true},
        {"mirror", play_mirror, prepare, false},          {"restore", play_restore, prepare_backup, true},
        {"history", play_history, prepare_history, true}, {"clone", play_clone, prepare, true},
        {"rollback", play_rollback, prepare, true}};
    for (size_t i = 0; i < STELE_ARRAY_LEN(cases); i++) {
        if (strcmp(cases[i].name, name) == 0)
            return &cases[i];
    }
    return NULL;
}
