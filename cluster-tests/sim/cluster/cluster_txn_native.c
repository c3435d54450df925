/* A transactional producer of the second protocol: libstele's transactor. */
#include "cluster-tests/sim/cluster/cluster_txns.h"

#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_pace.h"

#include <stdio.h>

enum { WAIT_MS = 3000, RETRY_US = 100000 }; /* a call that is quicker than RETRY_US has sent its request once */

static bool is_pending(const struct stele_txn_result *result)
{
    return result->outcome == STELE_TXN_RETRY || result->outcome == STELE_TXN_UNKNOWN;
}

static bool retries(struct cluster_transactor *self, const struct stele_txn_result *result)
{
    if (!is_pending(result) || cluster_transactor_gives_up(self))
        return false;
    cluster_pace_pause(self->peer.run, &self->peer.sim);
    return true;
}

static enum cluster_txn_status status_of(struct cluster_transactor *self, const char *call,
                                         const struct stele_txn_result *result)
{
    struct cluster *run = self->peer.run;
    if (result->outcome == STELE_TXN_DONE)
        return CLUSTER_TXN_DONE;
    sim_world_log(&run->world, "%s: %s: outcome %d, code %d: %s", self->peer.sim.process.name, call, result->outcome,
                  result->code, result->text);
    if (result->outcome == STELE_TXN_MUST_ABORT)
        return CLUSTER_TXN_MUST_ABORT;
    if (result->outcome == STELE_TXN_FENCED || result->outcome == STELE_TXN_UNKNOWN_FENCED) {
        cluster_transactor_fenced(self, result->text);
    } else if (!is_pending(result)) {
        cluster_outcomes_fatal(run->outcomes, self->session, result->text);
    }
    return result->outcome == STELE_TXN_FENCED ? CLUSTER_TXN_REFUSED : CLUSTER_TXN_UNKNOWN;
}

static void create(struct cluster_transactor *self)
{
    char timeout_ms[16];
    (void)snprintf(timeout_ms, sizeof(timeout_ms), "%d", (int)self->timeout_ms);
    const struct stele_setting settings[] = {{"transaction.timeout.ms", timeout_ms}, {NULL, NULL}};
    struct stele_result result;
    self->transactor = stele_transactor_new(self->peer.sim.client, self->name, settings, &result);
    if (self->transactor == NULL)
        sim_world_fail(&self->peer.run->world, "%s has no transactor: %s", self->peer.sim.process.name, result.text);
}

static bool init(struct cluster_transactor *self)
{
    struct cluster *run = self->peer.run;
    const int64_t asked_us = run->world.now_us;
    struct stele_txn_result result;
    create(self);
    do
        result = stele_transactor_init(self->transactor, WAIT_MS);
    while (retries(self, &result));
    if (run->world.now_us - asked_us >= RETRY_US)
        cluster_outcomes_stray(run->outcomes, self->session);
    self->identity = stele_transactor_identity(self->transactor);
    return status_of(self, "init", &result) == CLUSTER_TXN_DONE;
}

static enum cluster_txn_status begin(struct cluster_transactor *self)
{
    const struct stele_txn_result result = stele_transactor_begin(self->transactor);
    self->identity = stele_transactor_identity(self->transactor);
    return status_of(self, "begin", &result);
}

static void delivered(void *arg, const struct stele_delivery *delivery)
{
    const struct cluster_txn_producer *producer = arg;
    const struct cluster_peer *peer = &producer->owner->peer;
    cluster_note_delivery(peer->run, &peer->sim, sim_client_writes(producer->producer), delivery);
}

static bool get_producer(struct cluster_transactor *self, int topic)
{
    static const char *const codecs[] = {"none", "none", "lz4", "zstd"};
    struct cluster_peer *peer = &self->peer;
    struct cluster_txn_producer *producer = &self->producers[topic];
    if (producer->producer != NULL)
        return true;
    const char *codec = codecs[cluster_peer_draw(peer, 0, 3)];
    const char *batch_bytes = cluster_peer_draw(peer, 0, 1) == 0 ? "300" : "16384";
    const char *timeout_ms = cluster_peer_misbehaves(peer, 2) ? "2000" : "15000";
    const struct stele_setting settings[] = {
        {"compression.type", codec}, {"batch.size", batch_bytes}, {"delivery.timeout.ms", timeout_ms}, {NULL, NULL}};
    struct stele_result result;
    producer->producer = stele_transactor_producer_new(self->transactor, peer->run->book.topics[topic].name, settings,
                                                       delivered, producer, &result);
    producer->owner = self;
    producer->number = cluster_book_producer(peer->run);
    return cluster_call_is_done(peer->run, &peer->sim, &result, "transactional producer");
}

static enum cluster_txn_status send_records(struct cluster_transactor *self, int topic, int32_t partition,
                                            int64_t count)
{
    struct cluster_peer *peer = &self->peer;
    const struct cluster_txn_producer *producer = &self->producers[topic];
    if (!get_producer(self, topic))
        return CLUSTER_TXN_MUST_ABORT;
    partition %= sim_client_producer_partitions(producer->producer); /* it may not know an added one yet */
    for (int64_t i = 0; i < count; i++) {
        struct cluster_draft draft;
        cluster_transactor_draft(self, producer->number, topic, partition, &draft);
        const struct stele_result result = stele_producer_send(producer->producer, &draft.message, (uint64_t)draft.tag);
        if (result.code == (int)STELE_TRANSACTION_ABORTABLE || result.code == (int)STELE_PRODUCER_FENCED)
            return CLUSTER_TXN_MUST_ABORT;
        if (result.code != 0)
            sim_world_fail(&peer->run->world, "record %lld is not taken: %s", (long long)draft.tag, result.text);
        cluster_draft_sent(peer->run, &draft, sim_client_writes(producer->producer));
    }
    if (cluster_peer_draw(peer, 0, 1) == 0) /* so that an abort may find them in flight */
        (void)stele_producer_flush(producer->producer, (int)sim_draw_log(&peer->prng, 100));
    cluster_pace_pause(self->peer.run, &self->peer.sim);
    return CLUSTER_TXN_DONE;
}

static enum cluster_txn_status send_offset(struct cluster_transactor *self, const struct stele_topic_offset *offset)
{
    const struct stele_txn_result result = stele_transactor_send_offsets(self->transactor, self->consumer, offset, 1);
    cluster_pace_pause(self->peer.run, &self->peer.sim);
    return status_of(self, "send offsets", &result);
}

static enum cluster_txn_status flush(struct cluster_transactor *self)
{
    struct stele_txn_result result;
    do
        result = stele_transactor_prepare(self->transactor, WAIT_MS, &self->identity);
    while (retries(self, &result));
    return status_of(self, "prepare", &result);
}

static enum cluster_txn_status end(struct cluster_transactor *self, bool is_commit)
{
    const unsigned flags = cluster_peer_draw(&self->peer, 0, 3) == 0 ? STELE_COMMIT_UNTIL_VISIBLE : 0;
    struct stele_txn_result result;
    do
        result = is_commit ? stele_transactor_commit(self->transactor, flags, WAIT_MS)
                           : stele_transactor_abort(self->transactor, WAIT_MS);
    while (retries(self, &result));
    if (result.is_visible)
        cluster_book_check_visible(self->peer.run, self->txn);
    return status_of(self, is_commit ? "commit" : "abort", &result);
}

/* Flink's producer knows nothing of the second protocol when it resumes. */
static enum cluster_txn_status resume(struct cluster_transactor *self, bool is_repeated)
{
    if (cluster_peer_draw(&self->peer, 0, 2) == 0)
        return cluster_txn_kafka.resume(self, is_repeated);
    create(self);
    const struct stele_txn_result result = stele_transactor_resume(self->transactor, self->identity);
    STELE_ASSERT(result.outcome == STELE_TXN_DONE);
    return end(self, true);
}

static void stop(struct cluster_transactor *self)
{
    for (int i = 0; i < CLUSTER_TOPICS_MAX; i++) {
        stele_producer_free(self->producers[i].producer);
        self->producers[i].producer = NULL;
    }
    stele_transactor_free(self->transactor);
    self->transactor = NULL;
    cluster_peer_close(&self->peer);
}

const struct cluster_txn_protocol cluster_txn_native = {.init = init,
                                                        .begin = begin,
                                                        .send = send_records,
                                                        .send_offset = send_offset,
                                                        .flush = flush,
                                                        .end = end,
                                                        .resume = resume,
                                                        .stop = stop};
