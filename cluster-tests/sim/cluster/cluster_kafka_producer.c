/* A producer of Kafka's protocol, idempotent or not. It sends a batch to each of some partitions of a topic, in one
 * request for each leader, and retries as Kafka's Java producer does. A request that it gave up may still arrive. */
#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_kafka_clients.h"

#include <string.h>

enum { ATTEMPTS_MAX = 10, PRODUCE_TIMEOUT_MS = 3000, PAUSE_US_MAX = 6000000 };
enum { BATCH_BYTES = 2000 }; /* with one more record, it fits into the smallest segment */

struct batch {
    struct stele_buf *buf; /* NULL: the partition gets none */
    int64_t first_tag, count, offset;
    enum stele_err err; /* of the last attempt; CLOSED: there was no response */
};

/** The batches for one topic, by partition. */
struct sending {
    const struct cluster_topic *life;
    struct batch batches[CLUSTER_PARTITIONS_MAX];
};

static int64_t draw(struct cluster_kafka_producer *self, int64_t low, int64_t high)
{
    return cluster_peer_draw(&self->peer, low, high);
}

static bool get_producer_id(struct cluster_kafka_producer *self)
{
    struct cluster *run = self->peer.run;
    const union kafka_request request = {.init_producer_id = {NULL, INT32_MAX, -1, -1}};
    const int node = (int)draw(self, 0, run->node_count - 1);
    const int16_t version = (int16_t)draw(self, 0, 5);
    union kafka_response response;
    if (!cluster_peer_call(&self->peer, node, KAFKA_INIT_PRODUCER_ID, version, false, &request, &response))
        return false;
    const enum stele_err err = (enum stele_err)response.init_producer_id.error_code;
    if (err == STELE_COORDINATOR_LOAD_IN_PROGRESS || err == STELE_COORDINATOR_NOT_AVAILABLE)
        return false;
    if (err != STELE_OK)
        sim_world_fail(&run->world, "%s: InitProducerId fails with %d", self->peer.sim.process.name, (int)err);
    self->producer_id = response.init_producer_id.producer_id;
    self->epoch = response.init_producer_id.producer_epoch;
    return true;
}

static bool start(struct cluster_kafka_producer *self)
{
    const bool is_idempotent = draw(self, 0, 2) > 0;
    self->producer_id = self->epoch = -1;
    self->acks = is_idempotent || draw(self, 0, 1) == 0 ? -1 : 1;
    if (is_idempotent && !get_producer_id(self))
        return false;
    memset(self->sequences, 0, sizeof(self->sequences));
    self->number = cluster_book_producer(self->peer.run);
    return true;
}

static struct batch build_batch(struct cluster_kafka_producer *self, const struct cluster_topic *life,
                                int32_t partition)
{
    static const enum stele_codec codecs[] = {STELE_CODEC_NONE, STELE_CODEC_NONE, STELE_CODEC_SNAPPY, STELE_CODEC_LZ4};
    struct cluster_peer *peer = &self->peer;
    int32_t *sequence = &self->sequences[life->first][partition];
    const struct stele_batch_options options = {.codec = codecs[draw(self, 0, STELE_ARRAY_LEN(codecs) - 1)],
                                                .codec_level = STELE_CODEC_LEVEL_DEFAULT,
                                                .partition_leader_epoch = -1,
                                                .producer_id = self->producer_id,
                                                .producer_epoch = self->epoch,
                                                .base_sequence = self->producer_id >= 0 ? *sequence : -1};
    struct stele_batch_builder *builder = stele_batch_builder_new(&peer->sim.process.mem, &options);
    struct batch batch = {.first_tag = peer->run->book.record_count, .offset = -1, .err = STELE_CLOSED};
    STELE_ASSERT(builder != NULL);
    for (int64_t left = draw(self, 1, 4); left > 0 && stele_batch_builder_bytes(builder) < BATCH_BYTES; left--) {
        struct cluster_draft draft;
        draft.record = (struct cluster_record){.producer = self->number,
                                               .topic = life->first,
                                               .acks = self->acks,
                                               .partition = partition,
                                               .is_once = self->producer_id >= 0};
        cluster_draft_draw(peer->run, &peer->prng, &draft);
        cluster_peer_add_record(peer, builder, &draft, life->id);
        batch.count++;
    }
    *sequence += (int32_t)batch.count;
    STELE_ASSERT(stele_batch_builder_finish(builder, &batch.buf) == STELE_OK);
    stele_batch_builder_free(builder);
    return batch;
}

static bool is_pending(const struct batch *batch)
{
    return batch->buf != NULL && cluster_may_retry_produce(batch->err);
}

/* Sends the pending batches that the node leads, if there are any. */
static void send_to(struct cluster_kafka_producer *self, struct sending *sending, int node)
{
    struct cluster_peer *peer = &self->peer;
    struct kafka_produce_request_partition_data data[CLUSTER_PARTITIONS_MAX];
    struct kafka_produce_request_topic_data to = {sending->life->name, data, 0};
    const union kafka_request request = {.produce = {NULL, self->acks, PRODUCE_TIMEOUT_MS, &to, 1}};
    union kafka_response response;
    for (int32_t i = 0; i < CLUSTER_PARTITIONS_MAX; i++) {
        const struct batch *batch = &sending->batches[i];
        if (!is_pending(batch) || peer->leaders[sending->life->first][i] != node + 1)
            continue;
        data[to.partition_data_count++] =
            (struct kafka_produce_request_partition_data){i, {batch->buf->bytes, batch->buf->count, NULL}};
        if (peer->run->book.records[batch->first_tag].places > 0)
            cluster_reach(peer->run, CLUSTER_POINT_KAFKA_RETRIED);
    }
    if (to.partition_data_count == 0 ||
        !cluster_peer_call(peer, node, KAFKA_PRODUCE, (int16_t)draw(self, 3, 12), true, &request, &response))
        return;
    if (response.produce.responses_count != 1 ||
        response.produce.responses[0].partition_responses_count != to.partition_data_count)
        sim_world_fail(&peer->run->world, "%s: a Produce response has other partitions than its request",
                       peer->sim.process.name);
    for (size_t i = 0; i < to.partition_data_count; i++) {
        const struct kafka_produce_response_partition_responses *got =
            &response.produce.responses[0].partition_responses[i];
        STELE_ASSERT(got->index == data[i].index);
        sending->batches[got->index].err = (enum stele_err)got->error_code;
        sending->batches[got->index].offset = got->base_offset;
    }
}

static void send_all(struct cluster_kafka_producer *self, struct sending *sending)
{
    struct cluster_peer *peer = &self->peer;
    const int topic = sending->life->first;
    const int64_t attempts = cluster_peer_misbehaves(peer, 8) ? 1 : ATTEMPTS_MAX;
    bool has_pending = true;
    for (int attempt = 0; attempt < attempts && has_pending; attempt++) {
        struct cluster_place place;
        if (attempt > 1)
            cluster_peer_back_off(peer);
        for (int32_t i = 0; i < CLUSTER_PARTITIONS_MAX; i++) {
            if (is_pending(&sending->batches[i]) && (attempt > 0 || peer->leaders[topic][i] == 0))
                (void)cluster_peer_find_leader(peer, topic, i, &place);
        }
        for (int node = 0; node < peer->run->node_count; node++)
            send_to(self, sending, node);
        has_pending = false;
        for (int32_t i = 0; i < CLUSTER_PARTITIONS_MAX; i++)
            has_pending = has_pending || is_pending(&sending->batches[i]);
    }
}

/* Every earlier batch of the epoch was acknowledged. A partition can expect another sequence only if it has lost the
 * producer with its records, and then got a late batch. A wrong clock causes INVALID_TIMESTAMP. */
static void check_error(struct cluster_kafka_producer *self, const struct cluster_topic *life, int32_t partition,
                        enum stele_err err)
{
    struct cluster *run = self->peer.run;
    const bool has_deleted = run->book.topics[life->first].deletes > 0 || life->partitions[partition].start_offset > 0;
    if (err != STELE_OK && !cluster_may_retry_produce(err) && err != STELE_INVALID_TIMESTAMP &&
        !(err == STELE_OUT_OF_ORDER_SEQUENCE_NUMBER && has_deleted))
        sim_world_fail(&run->world, "%s: a Produce to %s-%d fails with %d: %s", self->peer.sim.process.name, life->name,
                       partition, (int)err, stele_err_text(err));
}

/* Returns whether every batch was acknowledged. */
static bool produce(struct cluster_kafka_producer *self)
{
    struct cluster_peer *peer = &self->peer;
    struct sending sending = {.life =
                                  cluster_book_last(peer->run, (int)draw(self, 0, peer->run->book.topic_count - 1))};
    const int64_t chosen = draw(self, 1, (1 << sending.life->partition_count) - 1);
    bool is_acknowledged = true;
    if (!sending.life->is_seen || sending.life->is_gone)
        return peer->run->is_over;
    for (int32_t i = 0; i < CLUSTER_PARTITIONS_MAX; i++) {
        if ((chosen >> i & 1) != 0)
            sending.batches[i] = build_batch(self, sending.life, i);
    }
    send_all(self, &sending);
    for (int32_t i = 0; i < CLUSTER_PARTITIONS_MAX; i++) {
        const struct batch *batch = &sending.batches[i];
        if (batch->buf == NULL)
            continue;
        stele_buf_unref(batch->buf);
        check_error(self, sending.life, i, batch->err);
        cluster_peer_note_batch(peer, sending.life, batch->first_tag, batch->count, batch->err, batch->offset);
        if (batch->err == STELE_OK)
            cluster_reach(peer->run, self->producer_id >= 0 ? CLUSTER_POINT_KAFKA_ONCE : CLUSTER_POINT_KAFKA_PLAIN);
        is_acknowledged = is_acknowledged && batch->err == STELE_OK;
    }
    if (!is_acknowledged && self->producer_id >= 0) { /* KIP-360 */
        self->epoch++;
        memset(self->sequences, 0, sizeof(self->sequences));
        cluster_reach(peer->run, CLUSTER_POINT_KAFKA_EPOCH);
    }
    return is_acknowledged;
}

void cluster_kafka_produce(struct sim_client *sim)
{
    struct cluster_kafka_producer *self = sim->arg;
    struct cluster_peer *peer = &self->peer;
    bool is_acknowledged = false;
    stele_arena_init(&peer->arena, &sim->process.mem, STELE_MEM_SIM, 0);
    self->number = -1;
    while (!peer->run->is_over || !is_acknowledged) {
        sim_client_pause(sim, draw(self, 1, PAUSE_US_MAX >> draw(self, 0, 2)));
        if (cluster_peer_misbehaves(peer, 15))
            self->number = -1;
        is_acknowledged = (self->number >= 0 || start(self)) && produce(self);
    }
    cluster_peer_close(peer);
    stele_arena_deinit(&peer->arena);
}
