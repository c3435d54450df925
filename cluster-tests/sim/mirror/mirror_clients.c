/* Writers, which keep the ledger, and the watcher of a copy. */
#include "cluster-tests/sim/mirror/mirror_run.h"

#include "base/check.h"
#include "cluster-tests/sim/runtime/sim_image.h"
#include "node/controller/mirror_states.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WAIT_MS = 3000, VALUE_BYTES_MAX = 200, THINK_US_MAX = 400000, COMMITTER = 0, TRANSACTOR = 1 };

static bool is_pending(const struct stele_txn_result *result)
{
    return result->outcome == STELE_TXN_RETRY || result->outcome == STELE_TXN_UNKNOWN;
}

void mirror_writer_open(struct mirror_writer *writer, struct mirror_run *run, struct sim_client *sim, int era,
                        const char *transactional_id)
{
    *writer = (struct mirror_writer){
        .run = run, .sim = sim, .client = mirror_client_new(run, sim, mirror_source_of(era)), .era = era, .txn = -1};
    if (transactional_id == NULL)
        return;
    const struct stele_setting settings[] = {{"transaction.timeout.ms", mirror_one_in(run, 3) ? "20000" : "900000"},
                                             {NULL, NULL}};
    const int64_t since_us = run->world.now_us;
    writer->transactor = stele_transactor_new(writer->client, transactional_id, settings, NULL);
    STELE_ASSERT(writer->transactor != NULL);
    for (struct stele_txn_result result; (result = stele_transactor_init(writer->transactor, WAIT_MS)).code != 0;)
        mirror_retry(run, sim, since_us, "a producer id", result.text);
}

void mirror_writer_close(struct mirror_writer *writer)
{
    for (int i = 0; i < MIRROR_TOPICS_MAX; i++)
        stele_producer_free(writer->producers[i]);
    stele_transactor_free(writer->transactor);
    stele_client_free(writer->client);
}

static void note_failure(struct mirror_writer *writer, const struct stele_result *result)
{
    sim_world_log(&writer->run->world, "%s: a record fails: %s", writer->sim->process.name, result->text);
    writer->failures++;
    writer->failure = *result;
}

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    struct mirror_writer *writer = arg;
    struct mirror_run *run = writer->run;
    struct mirror_record *record = &run->records[delivery->tag];
    if (delivery->result.code != 0) {
        note_failure(writer, &delivery->result);
        return;
    }
    sim_world_log(&run->world, "%s: record %lld is acknowledged at %s-%d offset %lld", writer->sim->process.name,
                  (long long)delivery->tag, run->topics[record->topic].name, (int)record->partition,
                  (long long)delivery->offset);
    mirror_record_at(run, (int64_t)delivery->tag, delivery->offset);
    record->is_acknowledged = true;
    run->acknowledged++;
    writer->acknowledged_end[record->topic][record->partition] = delivery->offset + 1;
}

static struct stele_producer *producer_of(struct mirror_writer *writer, int topic)
{
    static const char *const codecs[] = {"none", "none", "lz4", "snappy"};
    struct mirror_run *run = writer->run;
    struct stele_producer **producer = &writer->producers[topic];
    const char *name = run->topics[topic].name;
    for (const int64_t since_us = run->world.now_us; *producer == NULL;) {
        const struct stele_setting settings[] = {{"compression.type", codecs[mirror_draw(run, 0, 3)]},
                                                 {"batch.size", "600"},
                                                 {"linger.ms", "1"},
                                                 {NULL, NULL}};
        struct stele_result result;
        *producer = writer->transactor != NULL
                        ? stele_transactor_producer_new(writer->transactor, name, settings, delivered, writer, &result)
                        : stele_producer_new(writer->client, name, settings, delivered, writer, &result);
        if (*producer == NULL)
            mirror_retry(run, writer->sim, since_us, "a producer", result.text);
        else if (run->forced_producer_id != 0)
            sim_client_force_producer_id(*producer, run->forced_producer_id);
    }
    return *producer;
}

/* Each era has keys of its own, so that the last values of an earlier one stay comparable. */
static void send_record(struct mirror_writer *writer, struct stele_producer *producer, int topic, int32_t partition)
{
    struct mirror_run *run = writer->run;
    const int64_t tag = run->record_count++;
    const int32_t key = writer->era * MIRROR_KEYS + (int32_t)sim_draw_log(&run->prng, MIRROR_KEYS - 1);
    const bool is_tombstone = run->topics[topic].is_compacted && mirror_one_in(run, 5);
    run->records = sim_grow(run->records, &run->record_capacity, run->record_count, sizeof(*run->records));
    run->records[tag] = (struct mirror_record){.era = writer->era,
                                               .topic = topic,
                                               .partition = partition,
                                               .key = key,
                                               .txn = writer->txn,
                                               .offset = -1,
                                               .timestamp = sim_wall_ms(&run->world, 0),
                                               .is_tombstone = is_tombstone};
    uint8_t value[VALUE_BYTES_MAX];
    stele_prng_bytes(&run->prng, value, sizeof(value));
    const struct stele_header header = {"tag", &tag, sizeof(tag)};
    const struct stele_message message = {.partition = partition,
                                          .timestamp = run->records[tag].timestamp,
                                          .key = &key,
                                          .key_bytes = sizeof(key),
                                          .value = is_tombstone ? NULL : value,
                                          .value_bytes = is_tombstone ? 0 : 1 + (size_t)tag * 37 % VALUE_BYTES_MAX,
                                          .headers = &header,
                                          .header_count = 1};
    const struct stele_result result = stele_producer_send(producer, &message, (uint64_t)tag);
    if (result.code != 0)
        note_failure(writer, &result);
}

bool mirror_write(struct mirror_writer *writer, int topic, int32_t partition, int64_t count)
{
    struct stele_producer *producer = producer_of(writer, topic);
    const int64_t failures = writer->failures, since_us = writer->run->world.now_us;
    for (int64_t i = 0; i < count; i++)
        send_record(writer, producer, topic, partition);
    for (struct stele_result result; (result = stele_producer_flush(producer, WAIT_MS)).code != 0;)
        mirror_retry(writer->run, writer->sim, since_us, "an acknowledgement", result.text);
    return writer->failures == failures;
}

bool mirror_txn_begin(struct mirror_writer *writer)
{
    struct mirror_run *run = writer->run;
    writer->txn = run->txn_count++;
    run->outcomes = sim_grow(run->outcomes, &run->txn_capacity, run->txn_count, sizeof(*run->outcomes));
    run->outcomes[writer->txn] = MIRROR_TXN_ABORTED; /* until its producer asks for a commit */
    return stele_transactor_begin(writer->transactor).code == 0;
}

bool mirror_txn_end(struct mirror_writer *writer, bool is_commit)
{
    struct mirror_run *run = writer->run;
    const int64_t since_us = run->world.now_us;
    if (is_commit)
        run->outcomes[writer->txn] = MIRROR_TXN_UNKNOWN;
    for (;;) {
        const struct stele_txn_result result = is_commit ? stele_transactor_commit(writer->transactor, 0, WAIT_MS)
                                                         : stele_transactor_abort(writer->transactor, WAIT_MS);
        if (is_commit && result.code == 0)
            run->outcomes[writer->txn] = MIRROR_TXN_COMMITTED;
        if (!is_pending(&result))
            return result.code == 0;
        mirror_retry(run, writer->sim, since_us, "the end of a transaction", result.text);
    }
}

void mirror_commit(struct mirror_writer *writer, int topic, int32_t partition)
{
    struct mirror_run *run = writer->run;
    const struct stele_topic_offset offset = {run->topics[topic].name, partition,
                                              writer->acknowledged_end[topic][partition], NULL};
    if (offset.offset == 0)
        return;
    struct mirror_partition *it = &run->topics[topic].partitions[partition];
    it->committed[mirror_source_of(writer->era)] = offset.offset;
    it->committed_in = writer->era > it->committed_in ? writer->era : it->committed_in;
    for (const int64_t since_us = run->world.now_us;;) {
        struct stele_partition_results *outcomes = NULL;
        struct stele_result result = stele_group_offsets_alter(writer->client, MIRROR_GROUP, &offset, 1, &outcomes);
        if (result.code == 0) {
            result.code = outcomes->outcomes[0]->code;
            (void)snprintf(result.text, sizeof(result.text), "%s", outcomes->outcomes[0]->text);
            stele_partition_results_free(outcomes);
        }
        if (result.code == 0)
            return;
        mirror_retry(run, writer->sim, since_us, "an offset commit", result.text);
    }
}

/* Clients beside the operator. */

void mirror_actor_start(struct mirror_actor *actor, const char *name, void (*script)(struct sim_client *sim))
{
    actor->sim.arg = actor;
    actor->sim.script = script;
    sim_client_start(&actor->sim, &actor->run->world, name, 1);
}

static void stop_actor(struct mirror_actor *actor)
{
    struct mirror_run *run = actor->run;
    actor->must_stop = true;
    for (const int64_t since_us = run->world.now_us; !actor->sim.is_done;)
        mirror_retry(run, &run->operator, since_us, "a client to stop", actor->sim.process.name);
    sim_client_deinit(&actor->sim);
}

static bool write_anywhere(struct mirror_actor *self, struct mirror_writer *writer)
{
    struct mirror_run *run = self->run;
    int topic = 0;
    do
        topic = (int)mirror_draw(run, 0, run->topic_count - 1);
    while (writer->transactor != NULL && !run->topics[topic].has_txns);
    const int32_t partition = (int32_t)mirror_draw(run, 0, run->topics[topic].partition_count - 1);
    const bool is_written = mirror_write(writer, topic, partition, mirror_draw(run, 1, 8));
    if (self->number == COMMITTER && (self->committed_topics >> topic & 1) != 0)
        mirror_commit(writer, topic, partition);
    sim_client_pause(&self->sim, mirror_draw(run, 1, THINK_US_MAX));
    return is_written;
}

/* Only the first era ends with an open transaction: a later one is audited as a copy, where none may stay open. */
static bool write_txn(struct mirror_actor *self, struct mirror_writer *writer)
{
    bool is_fine = mirror_txn_begin(writer);
    for (int64_t i = mirror_draw(self->run, 1, 4); is_fine && i > 0; i--)
        is_fine = write_anywhere(self, writer);
    if (self->must_stop && self->era == 0)
        return true;
    return mirror_txn_end(writer, is_fine && !mirror_one_in(self->run, 3));
}

static void run_writer(struct sim_client *sim)
{
    struct mirror_actor *self = sim->arg;
    struct mirror_writer writer;
    bool is_fine = true;
    while (!self->must_stop || (!is_fine && self->number == TRANSACTOR)) { /* the next init aborts what is left */
        mirror_writer_open(&writer, self->run, sim, self->era, self->number == TRANSACTOR ? "writer" : NULL);
        is_fine = true;
        for (int64_t i = mirror_draw(self->run, 5, 60); is_fine && i > 0 && !self->must_stop; i--)
            is_fine = self->number == TRANSACTOR ? write_txn(self, &writer) : write_anywhere(self, &writer);
        mirror_writer_close(&writer);
    }
}

void mirror_writers_start(struct mirror_run *run, int era)
{
    for (int i = 0; i < MIRROR_WRITERS; i++) {
        const char name[] = {'w', (char)('a' + mirror_source_of(era)), (char)('1' + i), 0};
        run->writers[era][i] = (struct mirror_actor){.run = run, .era = era, .number = i};
        run->writers[era][i].committed_topics = era == 0 ? UINT64_MAX : stele_prng_u64(&run->prng);
        mirror_actor_start(&run->writers[era][i], name, run_writer);
    }
}

void mirror_writers_stop(struct mirror_run *run, int era)
{
    for (int i = 0; i < MIRROR_WRITERS; i++)
        run->writers[era][i].must_stop = true;
    for (int i = 0; i < MIRROR_WRITERS; i++)
        stop_actor(&run->writers[era][i]);
}

/* The watcher. */

/* Committed records are in the files of two replicas. The cleaner may hide a segment for a moment while it swaps it. */
static bool is_stored(struct mirror_run *run, int side, int topic, int32_t partition, int64_t end_offset)
{
    const int holders = run->topics[topic].is_compacted ? 1 : 2;
    return end_offset == 0 || mirror_log_holders(run, side, topic, partition, end_offset - 1) >= holders;
}

/* A follower that is out of the ISR serves the old source's tail until it hears of the truncation, as after any unclean
 * election. The audit checks that no replica keeps it. */
static bool has_given_up_records(const struct mirror_partition *partition, const struct mirror_log *log)
{
    for (const struct mirror_entry *entry = log->entries; log->count > 0 && entry < log->entries + log->count;
         entry++) {
        if (entry->offset >= partition->own_offset && entry->batch.partition_leader_epoch < STELE_MIRROR_EPOCH_GAP)
            return true;
    }
    return false;
}

static void watch_records(struct mirror_actor *self, struct cluster_kafka *kafkas, struct mirror_log *log)
{
    struct mirror_run *run = self->run;
    struct mirror_topic *topic = &run->topics[log->topic];
    struct mirror_partition *partition = &topic->partitions[log->partition];
    const int side = mirror_copy_of(self->era), node = (int)mirror_draw(run, 0, MIRROR_NODES - 1);
    const int64_t fetch_offset = log->end_offset;
    log->count = 0;
    log->may_overlap = true; /* the old source's batches end at other offsets */
    (void)mirror_log_fetch(run, &kafkas[node], &run->nodes[side][node], false, log);
    if (self->era > 0 && has_given_up_records(partition, log)) {
        log->end_offset = fetch_offset;
        return;
    }
    if (log->count > 0 && log->entries[0].batch.base_offset < fetch_offset)
        sim_world_fail(&run->world, "MR1: the batch after offset %lld of %s-%d is out of order",
                       (long long)fetch_offset, topic->name, (int)log->partition);
    for (int64_t i = 0; i < log->count; i++) {
        if (log->entries[i].tag >= 0)
            partition->seen_end = log->entries[i].offset + 1;
    }
    if (!is_stored(run, side, log->topic, log->partition, partition->seen_end))
        sim_world_fail(&run->world, "MR8: the copy of %s-%d has lost offset %lld, which a client had read", topic->name,
                       (int)log->partition, (long long)partition->seen_end - 1);
}

static void watch_offsets(struct mirror_actor *self, struct stele_client *client)
{
    struct mirror_run *run = self->run;
    const int side = mirror_copy_of(self->era);
    int64_t offsets[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX];
    if (!mirror_read_offsets(run, client, offsets))
        return;
    for (int i = 0; i < run->topic_count * MIRROR_PARTITIONS_MAX; i++) {
        const int topic = i / MIRROR_PARTITIONS_MAX, number = i % MIRROR_PARTITIONS_MAX;
        struct mirror_partition *partition = &run->topics[topic].partitions[number];
        const int64_t offset = offsets[topic][number];
        if (offset == 0 || offset == partition->committed[side]) /* from before a fail-back, and not replaced yet */
            continue;
        const int64_t sent = stele_max_i64(partition->committed[0], partition->committed[1]);
        if (offset > sent || !is_stored(run, side, topic, number, offset))
            sim_world_fail(&run->world, "MR7: the copied offset %lld of %s-%d is ahead of the source's or of the copy",
                           (long long)offset, run->topics[topic].name, number);
        partition->seen_commit = offset;
    }
}

static void run_watcher(struct sim_client *sim)
{
    struct mirror_actor *self = sim->arg;
    struct mirror_run *run = self->run;
    struct stele_client *client = mirror_client_new(run, sim, mirror_copy_of(self->era));
    struct cluster_kafka *kafkas = sim_alloc(MIRROR_NODES * sizeof(*kafkas));
    struct mirror_log logs[MIRROR_TOPICS_MAX][MIRROR_PARTITIONS_MAX];
    memset(logs, 0, sizeof(logs));
    for (int i = 0; i < MIRROR_NODES; i++)
        kafkas[i].sim = sim;
    while (!self->must_stop) {
        const int topic = (int)mirror_draw(run, 0, run->topic_count - 1);
        const int32_t partition = (int32_t)mirror_draw(run, 0, run->topics[topic].partition_count - 1);
        logs[topic][partition].topic = topic;
        logs[topic][partition].partition = partition;
        watch_records(self, kafkas, &logs[topic][partition]);
        if (mirror_one_in(run, 4))
            watch_offsets(self, client);
        sim_client_pause(sim, mirror_draw(run, 1, THINK_US_MAX / 2));
    }
    for (int i = 0; i < MIRROR_TOPICS_MAX * MIRROR_PARTITIONS_MAX; i++)
        free(logs[i / MIRROR_PARTITIONS_MAX][i % MIRROR_PARTITIONS_MAX].entries);
    for (int i = 0; i < MIRROR_NODES; i++)
        cluster_kafka_close(&kafkas[i]);
    free(kafkas);
    stele_client_free(client);
}

void mirror_watcher_start(struct mirror_run *run, int era)
{
    for (int i = 0; i < MIRROR_TOPICS_MAX * MIRROR_PARTITIONS_MAX; i++) {
        struct mirror_partition *it = &run->topics[i / MIRROR_PARTITIONS_MAX].partitions[i % MIRROR_PARTITIONS_MAX];
        it->seen_end = it->seen_commit = 0;
    }
    run->watcher = (struct mirror_actor){.run = run, .era = era};
    mirror_actor_start(&run->watcher, "watcher", run_watcher);
}

void mirror_watcher_stop(struct mirror_run *run)
{
    stop_actor(&run->watcher);
}
