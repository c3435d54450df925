/* The history of the damaged log. It ends with three segments, several leader epochs, a deleted first segment and a log
 * start offset inside a segment. The backup is from before most of that. */
#include "base/check.h"
#include "cluster-tests/sim/log/damage.h"
#include "cluster-tests/sim/runtime/sim_client.h"

#include <stdio.h>
#include <string.h>

enum { WAIT_MS = 20000, VALUE_BYTES = 55, SETTLE_US = 1500000 };

struct writer {
    struct sim_client sim;
    enum damage_kind kind;
    const char *steps;
    struct stele_transactor *transactor;
    struct stele_producer *producer;
    bool is_in_txn;
    int batches;
};

static void require(int code, const char *text)
{
    if (code != 0)
        sim_world_fail(&cluster.world, "the history cannot be played: %s", text);
}

static void require_call(struct stele_result result)
{
    require(result.code, result.text);
}

static void require_txn(struct stele_txn_result result)
{
    require(result.code, result.text);
}

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    (void)arg;
    require_call(delivery->result);
}

/* Compaction removes every third batch, and the second record of the others. */
static void write_batch(struct writer *writer)
{
    char key[16], value[VALUE_BYTES];
    struct stele_message message = STELE_MESSAGE_INIT;
    const int number = writer->batches++;
    if (writer->transactor != NULL && !writer->is_in_txn)
        require_txn(stele_transactor_begin(writer->transactor));
    writer->is_in_txn = writer->transactor != NULL;
    memset(value, 'a' + number % 26, sizeof(value));
    message.key = key;
    message.value = value;
    message.value_bytes = sizeof(value);
    for (int i = 0; i < 2; i++) {
        message.key_bytes = (size_t)snprintf(key, sizeof(key), "k%02d", i == 0 && number % 3 != 1 ? number + 1 : 0);
        require_call(stele_producer_send(writer->producer, &message, 0));
    }
    require_call(stele_producer_flush(writer->producer, WAIT_MS));
}

static void end_txn(struct writer *writer, bool is_commit)
{
    if (!writer->is_in_txn)
        return;
    require_txn(is_commit ? stele_transactor_commit(writer->transactor, 0, WAIT_MS)
                          : stele_transactor_abort(writer->transactor, WAIT_MS));
    writer->is_in_txn = false;
    sim_client_pause(&writer->sim, 100000); /* for the marker */
}

static void open_producer(struct writer *writer)
{
    struct stele_result result = {.code = 0};
    if (writer->kind == DAMAGE_TRANSACTIONAL) {
        writer->transactor = stele_transactor_new(writer->sim.client, "writer", NULL, &result);
        require_call(result);
        require_txn(stele_transactor_init(writer->transactor, WAIT_MS));
        writer->producer = stele_transactor_producer_new(writer->transactor, "t", NULL, delivered, NULL, &result);
    } else {
        writer->producer = stele_producer_new(writer->sim.client, "t", NULL, delivered, NULL, &result);
    }
    require_call(result);
}

static void take_step(struct writer *writer, char step)
{
    struct stele_partition_results *results = NULL;
    int64_t start_offset = 0;
    if (step == 'w') {
        write_batch(writer);
    } else if (step == 'c' || step == 'a') {
        end_txn(writer, step == 'c');
    } else if (step == 'd') {
        const int64_t offset = stele_log_segment(replica(partition()->leader_id)->log, 1)->base_offset + 2;
        require_call(stele_records_delete(writer->sim.client, "t", 0, offset, &start_offset));
    } else {
        STELE_ASSERT(step == 'e');
        require_call(stele_partitions_elect(writer->sim.client, false, NULL, 0, &results));
        stele_partition_results_free(results);
    }
}

static void run_steps(struct sim_client *sim)
{
    struct writer *writer = sim->arg;
    struct stele_error error = {.text = ""};
    require((int)stele_client__new(&sim->driver, cluster.nodes[controller - 1].address, NULL, &sim->client, &error),
            error.text);
    open_producer(writer);
    for (const char *step = writer->steps; *step != 0; step++)
        take_step(writer, *step);
    stele_producer_free(writer->producer);
    stele_transactor_free(writer->transactor);
    stele_client_free(sim->client);
}

/* Steps: w writes a batch, c commits, a aborts, d deletes records into the second segment, e elects the victim. The
 * cleaner, retention and the checkpoints then catch up. */
static void play(struct writer *writer, const char *steps)
{
    *writer = (struct writer){
        .sim = {.script = run_steps, .arg = writer}, .kind = writer->kind, .steps = steps, .batches = writer->batches};
    sim_client_start(&writer->sim, &cluster.world, "writer", 1);
    while (!writer->sim.is_done)
        cluster_nodes_run(&cluster, 1000);
    sim_client_deinit(&writer->sim);
    cluster_nodes_run(&cluster, SETTLE_US);
}

static void set_topic(const char *name, const char *value)
{
    require((int)alter(STELE_SUBJECT_TOPIC, "t", name, value), name);
}

static void begin_cluster(enum damage_kind kind, enum damage_stop stop)
{
    static const int victim_first[] = {2, 1, 0};
    static const char *const settings[][2] = {{"log.dirs", DAMAGE_LOG_DIR},
                                              {"log.retention.check.interval.ms", "500"},
                                              {"log.cleaner.dedupe.buffer.size", "4096"},
                                              {"log.cleaner.backoff.ms", "200"},
                                              {"log.recovery.point.interval.bytes", "1"},
                                              {"log.flush.offset.checkpoint.interval.ms", "500"},
                                              {"replica.high.watermark.checkpoint.interval.ms", "500"},
                                              {"transaction.state.log.num.partitions", "1"}};
    begin_nodes(1, NULL, NULL);
    for (size_t i = 0; i < STELE_ARRAY_LEN(settings); i++)
        cluster_nodes_set(&cluster, settings[i][0], settings[i][1]);
    begin_topic(victim_first, CLUSTER_NODES, "2");
    set_topic("segment.bytes", "1024");
    set_topic("index.interval.bytes", "100");
    set_topic("file.delete.delay.ms", "0");
    set_topic("flush.messages", NULL);
    /* Otherwise a power loss takes committed records in every case, and no other loss would be looked at. */
    set_topic("flush.before.ack", stop == DAMAGE_POWER_LOSS ? "true" : "false");
    set_topic("min.cleanable.dirty.ratio", "0.01");
    set_topic("cleanup.policy", kind == DAMAGE_COMPACTED ? "compact,delete" : "delete");
}

static bool has_left(struct cluster_nodes *nodes)
{
    return nodes->nodes[others[1] - 1].state == SIM_SERVER_DOWN && lacks_second_other(nodes);
}

static struct stele_buf *keyed_batch(void)
{
    const struct stele_batch_options options = {.codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .producer_id = -1,
                                                .producer_epoch = -1,
                                                .base_sequence = -1};
    const struct stele_record_in record = {
        .timestamp = stele_env_wall_ms(&cluster.env.env), .key = "k", .key_bytes = 1, .value = "v", .value_bytes = 1};
    struct stele_batch_builder *builder = stele_batch_builder_new(&cluster.process.mem, &options);
    struct stele_buf *batch = NULL;
    require((int)stele_batch_builder_add(builder, &record), "no memory");
    require((int)stele_batch_builder_finish(builder, &batch), "no memory");
    stele_batch_builder_free(builder);
    return batch;
}

/* A crash leaves a batch that no other replica has. */
static void stop_victim(const struct damage_scene *scene, enum damage_stop stop)
{
    if (stop == DAMAGE_CLEAN_STOP) {
        sim_server_stop(scene->victim);
        cluster_nodes_until(&cluster, has_left, "the victim has stopped");
        return;
    }
    cut(scene->victim_id, others[0], true);
    cut(scene->victim_id, controller, true);
    struct stele_buf *batch = keyed_batch();
    struct stele_produce_partition part = {.topic_id = topic_id, .records_bytes = (uint32_t)batch->count};
    const struct stele_request request = {
        .header.api = STELE_API_PRODUCE,
        .body.produce = {.acks = 1, .timeout_ms = 3000, .partitions = &part, .partition_count = 1}};
    struct cluster_ask *asked = cluster_nodes_send(&cluster, scene->victim_id, &request);
    asked->records = batch;
    cluster_nodes_run(&cluster, 50000);
    cluster_ask_end(asked);
    STELE_ASSERT(stele_log_end_offset(replica(scene->victim_id)->log) > scene->committed);
    kill_node(scene->victim_id, stop == DAMAGE_KILL ? SIM_DEATH_KILL : SIM_DEATH_POWER_ADVERSARIAL);
    cluster_nodes_until(&cluster, has_left, "another node leads");
    cut(scene->victim_id, others[0], false);
    cut(scene->victim_id, controller, false);
}

void damage_play_history(struct damage_scene *scene, enum damage_kind kind, enum damage_stop stop)
{
    struct writer writer = {.kind = kind};
    begin_cluster(kind, stop);
    scene->victim_id = others[1];
    scene->victim = &cluster.nodes[scene->victim_id - 1];
    play(&writer, "wwcwwwwawc");
    stop_victim(scene, DAMAGE_CLEAN_STOP);
    scene->backup = sim_disk_copy(scene->victim->disk);
    play(&writer, "wa");
    cluster_nodes_start(&cluster);
    cluster_nodes_until(&cluster, is_whole, "the victim is back in the ISR");
    play(&writer, "wwcedwwawc");
    set_topic("min.compaction.lag.ms", "3600000"); /* from here on, all replicas keep the same batches */
    play(&writer, kind == DAMAGE_TRANSACTIONAL ? "wa" : "wwww");
    STELE_ASSERT(partition()->leader_id == scene->victim_id);
    scene->committed = stele_log_high_watermark(replica(scene->victim_id)->log);
    stop_victim(scene, stop);
    play(&writer, "wc");
    if (!damage_read(partition()->leader_id, &scene->expected))
        sim_world_fail(&cluster.world, "the leader's log cannot be read");
}
