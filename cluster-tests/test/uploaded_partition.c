#include "cluster-tests/test/uploaded_partition.h"

#include "base/test/support.h"
#include "proto/record_batch.h"

#include <stdlib.h>
#include <string.h>

struct sim_bucket bucket;

void run_ms(int64_t ms)
{
    cluster_nodes_run(&cluster, ms * 1000);
}

void set_topic(const char *name, const char *value)
{
    assert_ok(alter(STELE_SUBJECT_TOPIC, "t", name, value));
    run_ms(50);
}

void set_cluster(const char *name, const char *value)
{
    assert_ok(alter(STELE_SUBJECT_CLUSTER, "", name, value));
    run_ms(50);
}

void refuse(unsigned ops, enum stele_bucket_cause cause)
{
    bucket.faults.refused_ops = ops;
    bucket.faults.cause = cause;
}

void begin_with_bucket(size_t replica_count)
{
    static const int replicas[] = {1, 2, 0};
    begin_nodes(1, "log.dirs", "a");
    cluster_nodes_set(&cluster, "log.retention.check.interval.ms", "200");
    cluster_nodes_set(&cluster, "log.cleaner.backoff.ms", "100");
    cluster_nodes_set(&cluster, "log.segment.delete.delay.ms", "0");
    cluster_nodes_set(&cluster, "remote.upload.interval.ms", "200");
    cluster_nodes_set(&cluster, "remote.delete.delay.ms", "1000");
    sim_bucket_init(&bucket, &cluster.world);
    for (int i = 0; i < CLUSTER_NODES; i++)
        cluster.nodes[i].bucket = &bucket;
    begin_topic(replicas, replica_count, "1");
    set_topic("segment.bytes", "1024");
}

static bool is_down(struct cluster_nodes *nodes)
{
    for (int i = 0; i < CLUSTER_NODES; i++) {
        if (nodes->nodes[i].state != SIM_SERVER_DOWN)
            return false;
    }
    return true;
}

void end_with_bucket(void)
{
    for (int i = 0; i < CLUSTER_NODES; i++) {
        if (cluster.nodes[i].state != SIM_SERVER_DOWN)
            sim_server_stop(&cluster.nodes[i]);
    }
    cluster_nodes_until(&cluster, is_down, "the nodes stop");
    sim_bucket_deinit(&bucket);
    end();
}

const struct stele_tier_record *tier(void)
{
    const int32_t node_id = cluster_nodes_leader(&cluster);
    const struct stele_image_topic *topic =
        node_id > 0 ? stele_image_topic_named(&cluster_nodes_control(&cluster, node_id)->mlog.image, "t") : NULL;
    return stele_tier_or_none(topic != NULL ? topic->partitions[0].tier : NULL);
}

struct stele_partition *leader(void)
{
    cluster_nodes_until(&cluster, is_led, "the partition is led");
    return replica(partition()->leader_id);
}

void put_batches(int count)
{
    for (int i = 0; i < count; i++)
        assert_ok(put_sized(-1, 2, 110));
}

struct stele_tier_status status(void)
{
    struct stele_tier_status of_leader;
    assert_true(stele_partition__tier_status(leader(), &of_leader));
    return of_leader;
}

struct stele_delete_records_result trim(int64_t offset)
{
    const struct stele_delete_records_partition part = {
        .topic_id = topic_id, .current_leader_epoch = -1, .offset = offset};
    const struct stele_request request = {
        .header.api = STELE_API_DELETE_RECORDS,
        .body.delete_records = {.partitions = &part, .partition_count = 1, .timeout_ms = 5000}};
    return cluster_nodes_ask(&cluster, partition()->leader_id, &request)->body.delete_records.results[0];
}

enum stele_err alter_backup(enum stele_backup_action action)
{
    return ask(&(struct stele_request){.header.api = STELE_API_ALTER_BACKUP, .body.alter_backup = {action}})
        ->body.alter_backup.err;
}

void kill_all(void)
{
    for (int32_t id = 1; id <= CLUSTER_NODES; id++)
        kill_node(id, SIM_DEATH_KILL);
}

void start_all(void)
{
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "the partition is whole");
}

const struct stele_backup_record *backup_record(void)
{
    return &cluster_nodes_control(&cluster, cluster_nodes_leader(&cluster))->mlog.image.backup;
}

size_t count_objects(const char *text)
{
    size_t count = 0;
    for (size_t i = 0; i < bucket.count; i++)
        count += strstr(bucket.objects[i].key, text) != NULL;
    return count;
}

static bool is_uploaded(struct cluster_nodes *nodes)
{
    return is_led(nodes) && !tier()->is_outdated && tier()->end_offset == stele_log_end_offset(leader()->log) &&
           stele_partition__tier(leader())->version == tier()->version;
}

void await_uploads(void)
{
    cluster_nodes_until(&cluster, is_uploaded, "everything is uploaded");
}

static struct stele_piece_footer *footer_of(const struct stele_piece_ref *ref, const uint8_t **out_data)
{
    const struct stele_piece_owner owner = {.topic_id = topic_id};
    struct stele_piece_footer *footer = NULL;
    char key[STELE_PIECE_KEY_BYTES];
    stele_piece_key(&owner, ref, key);
    const struct sim_object *object = sim_bucket_find(&bucket, key);
    assert_non_null(object);
    assert_int_equal(object->count, ref->data_bytes + ref->footer_bytes);
    assert_ok(stele_piece_footer_read(&cluster.process.mem, STELE_MEM_SIM, &owner, ref, object->bytes + ref->data_bytes,
                                      (size_t)ref->footer_bytes, &footer));
    *out_data = object->bytes;
    return footer;
}

static void add_records(struct chain *chain, const uint8_t *batch, int64_t start_offset, int64_t end_offset)
{
    const size_t bytes = (size_t)stele_batch_size(batch);
    struct stele_record_walker walker;
    struct stele_record record;
    assert_ok(stele_record_walker_init(&walker, &cluster.process.mem, batch, bytes, bytes));
    while (stele_record_next(&walker, &record) == STELE_OK && record.offset < end_offset) {
        chain->record_count += record.offset >= start_offset;
        if (record.key_bytes != 1)
            continue;
        chain->values[record.key[0]] = KEYED_DELETED;
        if (record.value != NULL)
            memcpy(&chain->values[record.key[0]], record.value, sizeof(int32_t));
    }
    stele_record_walker_deinit(&walker);
}

static struct stele_piece_ref piece_at(const struct stele_tier_record *record, int64_t offset)
{
    struct stele_piece_target target = {.offset = offset};
    struct stele_piece_entry entry = {.ref = stele_tier_piece_ref(&record->head)};
    enum stele_piece_step step = STELE_PIECE_DEEPER;
    while (step == STELE_PIECE_DEEPER) {
        const uint8_t *data = NULL;
        struct stele_piece_footer *footer = footer_of(&entry.ref, &data);
        step = stele_piece_find(footer, &target, &entry);
        stele_mem_free(&cluster.process.mem, footer);
    }
    assert_int_equal(step, STELE_PIECE_FOUND);
    return entry.ref;
}

struct chain chain_of(const struct stele_tier_record *record)
{
    struct chain chain = {.piece_count = 0};
    for (int64_t offset = record->start_offset; offset < record->end_offset; chain.piece_count++) {
        const struct stele_piece_ref ref = piece_at(record, offset);
        const uint8_t *data = NULL;
        struct stele_piece_footer *footer = footer_of(&ref, &data);
        assert_true(chain.piece_count == 0 ? ref.base_offset <= offset : ref.base_offset == offset);
        assert_ok(stele_piece_blocks_check(footer, 0, data, (size_t)ref.data_bytes));
        stele_mem_free(&cluster.process.mem, footer);
        for (int64_t pos = 0; pos < ref.data_bytes; pos += stele_batch_size(data + pos))
            add_records(&chain, data + pos, record->start_offset, ref.end_offset);
        chain.bytes += ref.data_bytes;
        offset = ref.end_offset;
    }
    return chain;
}

size_t piece_count(void)
{
    size_t count = 0;
    for (size_t i = 0; i < bucket.count; i++) {
        struct stele_piece_owner owner;
        struct stele_piece_ref ref;
        count += stele_piece_key_parse(bucket.objects[i].key, &owner, &ref);
    }
    return count;
}

static bool has_no_garbage(struct cluster_nodes *nodes)
{
    cluster_nodes_run(nodes, SECOND_US / 4);
    return piece_count() == chain_of(tier()).piece_count;
}

void expect_no_garbage(void)
{
    cluster_nodes_until(&cluster, has_no_garbage, "the bucket has only the pieces of the chain");
}
