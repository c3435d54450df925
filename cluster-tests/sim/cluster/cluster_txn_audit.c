/* The auditor of transactions. It follows the last stable offsets, and fetches with read_committed from leaders and
 * followers, which it filters by its own code. After the faults it waits until every transaction has ended, and reads
 * every replica from its start to its end. */
#include "cluster-tests/sim/cluster/cluster_txns.h"

#include "base/check.h"
#include "cluster-tests/sim/cluster/cluster_tiers.h"

#include <stdio.h>
#include <stdlib.h>

enum { LOOK_US_MAX = 5000000, FETCH_BYTES_MAX = 30000, UNPACKED_MAX = 1 << 24 };
enum {
    PIECE_CALLS = 4,        /* two footers, the records, and one call of another reader */
    FETCH_US = 50000,       /* a round trip to the node */
    PIECE_LATE_US = 5000000 /* a read may wait a second for memory that another reader has left */
};
enum { READ_UNCOMMITTED, READ_COMMITTED };

/* A replica that began after the deleted records of an open transaction cannot know it. So its last stable offset
 * passes the log start offset, at which the transaction holds that of every other replica. And the next leader may not
 * have received the deletion, so it must stop at the transaction's first record again. */
static bool is_held_by_deleted_txn(const struct cluster_partition *partition, int64_t offset, int64_t earlier)
{
    for (int64_t i = 0; i < partition->span_count && offset <= partition->start_offset; i++) {
        const struct cluster_span *span = &partition->spans[i];
        if (span->first_offset <= offset && span->first_offset < partition->start_offset &&
            span->marker_offset >= earlier)
            return true;
    }
    return false;
}

/* ST9. It starts again after a loss of committed records. */
static void check_stable(struct cluster_auditor *self, const struct cluster_topic *life, int32_t number,
                         struct cluster_stable seen)
{
    struct cluster *run = self->peer.run;
    const struct cluster_partition *partition = &life->partitions[number];
    const int64_t losses = partition->loss_count + partition->state.unclean_epoch + partition->salvaged_to;
    int64_t *known_losses = &self->losses[life - run->book.topics][number];
    struct cluster_stable *known = &self->stable[life - run->book.topics][number];
    char name[40];
    (void)snprintf(name, sizeof(name), "%s-%d", life->name, (int)number);
    if (cluster_excuse(run, CLUSTER_EXCUSE_TXN, run->strict == NULL && losses != *known_losses))
        *known = (struct cluster_stable){.leader_epoch = partition->state.leader_epoch};
    *known_losses = losses;
    if (seen.leader_epoch > known->leader_epoch && is_held_by_deleted_txn(partition, seen.offset, known->offset))
        *known = seen;
    cluster_outcomes_stable(run->outcomes, name, known, seen);
}

/* Views. */

/** One replica's response to a fetch. */
struct view {
    struct cluster *run;
    const struct cluster_topic *life;
    int32_t partition;
    struct cluster_aborts aborts;
};

static void view_batch(struct view *view, const struct stele_batch_header *header, const uint8_t *bytes, size_t count)
{
    struct cluster *run = view->run;
    struct stele_record_walker walker;
    struct stele_record record;
    struct stele_control control;
    if ((header->attributes & STELE_BATCH_TRANSACTIONAL) == 0 || header->record_count == 0)
        return;
    STELE_ASSERT(stele_record_walker_init(&walker, &run->mem, bytes, count, UNPACKED_MAX) == STELE_OK);
    STELE_ASSERT(stele_record_next(&walker, &record) == STELE_OK);
    if ((header->attributes & STELE_BATCH_CONTROL) != 0) {
        STELE_ASSERT(stele_control_read(&record, &control) == STELE_OK);
        (void)cluster_aborts_hide(&view->aborts, header, control.type == STELE_CONTROL_ABORT);
    } else {
        const int64_t tag = cluster_book_tag(&run->book, &record);
        STELE_ASSERT(tag >= 0);
        cluster_tiers_note_read(run, &view->life->partitions[view->partition], record.offset, CLUSTER_POINT_COLD_VIEW);
        cluster_book_view(run, view->life, view->partition, record.offset, tag,
                          !cluster_aborts_hide(&view->aborts, header, false));
    }
    stele_record_walker_deinit(&walker);
}

/* Fetches once at *inout_offset, and advances that. False: the replica has returned an error or a corrupt batch. */
static bool fetch(struct cluster_peer *peer, int node, const struct cluster_topic *life, int32_t partition,
                  int32_t bytes_max, int64_t *inout_offset)
{
    struct kafka_fetch_request_partitions asked = {.partition = partition,
                                                   .current_leader_epoch = -1,
                                                   .fetch_offset = *inout_offset,
                                                   .last_fetched_epoch = -1,
                                                   .log_start_offset = -1,
                                                   .partition_max_bytes = bytes_max};
    struct kafka_fetch_request_topics of = {.topic_id = life->id, .partitions = &asked, .partitions_count = 1};
    const union kafka_request request = {.fetch = {.replica_id = -1,
                                                   .max_bytes = bytes_max,
                                                   .isolation_level = READ_COMMITTED,
                                                   .session_epoch = -1,
                                                   .rack_id = "elsewhere", /* with a rack, every follower serves it */
                                                   .topics = &of,
                                                   .topics_count = 1}};
    union kafka_response response;
    if (!cluster_peer_call(peer, node, KAFKA_FETCH, 13, false, &request, &response) ||
        response.fetch.responses_count != 1)
        return false;
    const struct kafka_fetch_response_partitions *fetched = &response.fetch.responses[0].partitions[0];
    struct view view = {.run = peer->run, .life = life, .partition = partition, .aborts = {.fetched = fetched}};
    sim_world_log(&peer->run->world, "%s: fetch of %s-%d at %lld from n%d: error %d, stable to %lld, %zu aborted",
                  peer->sim.process.name, life->name, partition, (long long)*inout_offset, node + 1,
                  fetched->error_code, (long long)fetched->last_stable_offset, fetched->aborted_transactions_count);
    if (fetched->error_code != 0)
        return false;
    const uint8_t *at = fetched->records.at;
    size_t left = fetched->records.count;
    if (left == 0 && *inout_offset < life->partitions[partition].salvaged_to) /* it may end with a gap */
        *inout_offset = stele_max_i64(*inout_offset, fetched->last_stable_offset);
    while (left >= STELE_BATCH_PREFIX_BYTES && (size_t)stele_batch_size(at) <= left) {
        const size_t count = (size_t)stele_batch_size(at);
        struct stele_batch_header header;
        if (stele_batch_check(at, count, &header) != STELE_OK)
            return false;
        view_batch(&view, &header, at, count);
        *inout_offset = stele_batch_last_offset(&header) + 1;
        at += count;
        left -= count;
    }
    return true;
}

/* ListOffsets has no topic id, and a node whose metadata is behind responds to Metadata with a peer's. Until it has
 * led a recreated topic, it may return an offset of the deleted one. */
static bool may_serve_deleted_topic(const struct cluster *run, const struct cluster_topic *life, int32_t number,
                                    int32_t leader_epoch)
{
    const struct cluster_partition *partition = &life->partitions[number];
    return life != &run->book.topics[life->first] &&
           (leader_epoch >= partition->epoch_capacity || partition->epochs[leader_epoch].leader == 0);
}

static void look(struct cluster_auditor *self)
{
    struct cluster_peer *peer = &self->peer;
    struct cluster *run = peer->run;
    const int topic = (int)cluster_peer_draw(peer, 0, run->book.topic_count - 1);
    const int32_t partition = (int32_t)cluster_peer_draw(peer, 0, run->book.topics[topic].partition_count - 1);
    struct cluster_place place;
    if (!cluster_peer_find_leader(peer, topic, partition, &place))
        return;
    const struct cluster_topic *life = cluster_book_topic(run, &place.topic_id);
    const bool is_same_topic = life != NULL && !may_serve_deleted_topic(run, life, partition, place.leader_epoch);
    const int64_t stable =
        cluster_peer_list_offset(peer, topic, partition, &place, STELE_OFFSET_LATEST, READ_COMMITTED);
    if (stable < 0 || life == NULL || life->is_gone)
        return;
    if (is_same_topic)
        check_stable(self, life, partition, (struct cluster_stable){place.leader_epoch, stable});
    const int node = place.replicas.ids[cluster_peer_draw(peer, 0, place.replicas.count - 1)] - 1;
    int64_t offset = stele_max_i64(stable + 1 - sim_draw_log(&peer->prng, 500), 0);
    if (fetch(peer, node, life, partition, (int32_t)(1 + sim_draw_log(&peer->prng, 10000)), &offset) &&
        node != place.leader)
        cluster_reach(run, CLUSTER_POINT_TXN_FOLLOWER_VIEW);
}

/* Hanging transactions. */

static int txn_of(struct cluster *run, const struct stele_txn_blocker *blocker)
{
    if (blocker->topic[0] != 't')
        return 0;
    const struct cluster_partition *partition =
        &cluster_book_last(run, blocker->topic[1] - '0')->partitions[blocker->partition];
    for (int64_t i = 0; i < partition->span_count; i++) {
        if (partition->spans[i].producer_id == blocker->producer_id &&
            partition->spans[i].marker_offset > blocker->start_offset)
            return partition->spans[i].txn;
    }
    return 0;
}

/* Only a loss of committed records leaves one. */
static void abort_hanging(struct cluster_peer *peer)
{
    struct stele_txn_blockers *found = NULL;
    if (stele_txn_find_blockers(peer->sim.client, NULL, &found).code != 0)
        return;
    for (size_t i = 0; i < found->blocker_count; i++) {
        const struct stele_txn_blocker *it = found->blockers[i];
        sim_world_log(&peer->run->world, "%s: producer id %lld blocks %s-%d at %lld with status %d %s",
                      peer->sim.process.name, (long long)it->producer_id, it->topic, it->partition,
                      (long long)it->start_offset, it->status, it->reason);
        if (it->status != STELE_BLOCKER_HANGING)
            continue;
        cluster_outcomes_hanging(peer->run->outcomes, it->topic, txn_of(peer->run, it));
        (void)stele_txn_abort_hanging(peer->sim.client, it->topic, it->partition, it->start_offset);
    }
    stele_txn_blockers_free(found);
}

/* The copier. */

bool cluster_peer_fetch_offset(struct cluster_peer *peer, int *out_txn, int64_t *out_offset)
{
    struct cluster *run = peer->run;
    const struct cluster_topic *input = &run->book.topics[0];
    const int32_t partition = 0;
    const int at_least = cluster_outcomes_last_copy(run->outcomes, CLUSTER_COPIER_ID);
    struct kafka_offset_fetch_request_topics asked = {input->name, &partition, 1};
    const union kafka_request request = {
        .offset_fetch = {
            .group_id = CLUSTER_COPIER_GROUP, .topics = &asked, .topics_count = 1, .require_stable = true}};
    union kafka_response response;
    const int node = cluster_peer_coordinator(peer, CLUSTER_GROUP_KEY, CLUSTER_COPIER_GROUP);
    if (!cluster_peer_call(peer, node, KAFKA_OFFSET_FETCH, 7, false, &request, &response) ||
        response.offset_fetch.error_code != 0) {
        peer->coordinators[CLUSTER_GROUP_KEY] = 0;
        return false;
    }
    const struct kafka_offset_fetch_response_partitions *got = &response.offset_fetch.topics[0].partitions[0];
    if (got->error_code != 0)
        return false;
    *out_txn = got->metadata == NULL ? 0 : (int)strtol(got->metadata, NULL, 10);
    *out_offset = got->committed_offset;
    sim_world_log(&run->world, "%s: the copier's offset on n%d is %lld, of transaction %d", peer->sim.process.name,
                  node + 1, (long long)*out_offset, *out_txn);
    cluster_outcomes_fetched(run->outcomes, CLUSTER_COPIER_ID, input->deletes > 0 && *out_txn == 0 ? 0 : at_least,
                             *out_txn, *out_offset);
    return true;
}

/* The end. */

/* Returns the high watermark, once the last stable offset has reached it. */
static int64_t await_stable(struct cluster_peer *peer, int topic, int32_t partition)
{
    for (;;) {
        struct cluster_place place;
        if (cluster_peer_find_leader(peer, topic, partition, &place)) {
            const int64_t end_offset =
                cluster_peer_list_offset(peer, topic, partition, &place, STELE_OFFSET_LATEST, READ_UNCOMMITTED);
            if (end_offset >= 0 && cluster_peer_list_offset(peer, topic, partition, &place, STELE_OFFSET_LATEST,
                                                            READ_COMMITTED) >= end_offset)
                return end_offset;
        }
        abort_hanging(peer);
        sim_client_pause(&peer->sim, 1000000);
    }
}

/* The piece that the auditor is reading from one replica. */
struct reading {
    struct cluster_piece piece;
    int64_t spent_us;
};

/* TR10 for a fetch at `offset` without an error. It is empty while the node loads the piece. A piece gets the time of a
 * few calls to the bucket for each fetch that its size needs. The rest counts against the step's deadline. */
static void note_fetch(struct cluster *run, const struct cluster_topic *life, int32_t number, int64_t offset,
                       int64_t took_us, struct reading *reading)
{
    if (offset >= reading->piece.end_offset)
        *reading = (struct reading){.piece = cluster_tiers_piece_at(run, life, number, offset)};
    if (reading->piece.end_offset == 0)
        return;
    const int64_t granted_us =
        (1 + reading->piece.bytes / FETCH_BYTES_MAX) * (PIECE_CALLS * reading->piece.call_us + FETCH_US);
    run->txns->read_us += stele_min_i64(took_us, stele_max_i64(granted_us - reading->spent_us, 0));
    reading->spent_us += took_us;
    if (reading->spent_us > granted_us + PIECE_LATE_US)
        sim_world_fail(&run->world, "TR10: reading the piece of %s-%d that ends at %lld takes %lld ms, not %lld",
                       life->name, (int)number, (long long)reading->piece.end_offset,
                       (long long)reading->spent_us / 1000, (long long)granted_us / 1000);
}

static void read_replicas(struct cluster_peer *peer, const struct cluster_topic *life, int32_t number)
{
    const struct cluster_partition *partition = &life->partitions[number];
    for (int node = 0; node < peer->run->node_count; node++) {
        int64_t offset = 0, end_offset = await_stable(peer, life->first, number);
        struct reading reading = {.spent_us = 0};
        while (!peer->run->nodes[node].is_gone && stele_node_set_has(&partition->state.replicas, node + 1)) {
            const int64_t from = offset = stele_max_i64(offset, partition->start_offset);
            if (offset >= end_offset)
                break;
            const int64_t sent_us = peer->run->world.now_us;
            const bool has_succeeded = fetch(peer, node, life, number, FETCH_BYTES_MAX, &offset);
            if (!has_succeeded || offset == from)
                cluster_peer_back_off(peer);
            if (has_succeeded)
                note_fetch(peer->run, life, number, from, peer->run->world.now_us - sent_us, &reading);
            if (!has_succeeded || offset == from)
                end_offset = await_stable(peer, life->first, number);
        }
    }
}

static void await_producers(struct cluster_peer *peer)
{
    const struct cluster *run = peer->run;
    for (int i = 0; i <= run->txns->id_count; i++) {
        while (!run->txns->transactors[i].peer.sim.is_done || run->done_count < run->client_count + CLUSTER_OPERATORS)
            cluster_peer_back_off(peer);
    }
}

static void finish(struct cluster_auditor *self)
{
    struct cluster_peer *peer = &self->peer;
    struct cluster *run = peer->run;
    await_producers(peer);
    self->step = "a last stable offset stays below the high watermark, on a leader or a follower";
    for (int i = 0; i < run->book.life_count; i++) {
        const struct cluster_topic *life = &run->book.topics[i];
        for (int32_t k = 0; k < life->partition_count && life->is_seen && !life->is_gone; k++)
            read_replicas(peer, life, k);
    }
    self->step = "the copier's offset does not become stable";
    int txn = 0;
    int64_t offset = 0;
    while (!cluster_peer_fetch_offset(peer, &txn, &offset)) {
        abort_hanging(peer);
        cluster_peer_back_off(peer);
    }
    const struct stele_image_topic *offsets = cluster_internal_topic(run, CLUSTER_OFFSETS_TOPIC);
    for (int32_t k = offsets == NULL ? 0 : offsets->partition_count; k > 0; k--)
        (void)await_stable(peer, CLUSTER_OFFSETS_TOPIC, k - 1);
    cluster_outcomes_end(run->outcomes);
}

/* The other clients delay compaction for the whole cluster. */
static void tune(struct cluster_auditor *self, int topic)
{
    const struct stele_setting settings[] = {
        {"min.compaction.lag.ms", "0"}, {"delete.retention.ms", "10000"}, {NULL, NULL}};
    if (!self->is_tuned[topic] && cluster_internal_topic(self->peer.run, topic) != NULL)
        self->is_tuned[topic] =
            stele_config_alter(self->peer.sim.client, STELE_CONFIG_TOPIC, cluster_internal_name(topic), settings, false)
                .code == 0;
}

void cluster_auditor_script(struct sim_client *sim)
{
    struct cluster_auditor *self = sim->arg;
    struct cluster_peer *peer = &self->peer;
    struct cluster *run = peer->run;
    stele_arena_init(&peer->arena, &sim->process.mem, STELE_MEM_SIM, 0);
    sim->client = cluster_client_new(run, sim, &peer->prng, "5000");
    while (!run->is_over) {
        sim_client_pause(sim,
                         cluster_peer_draw(peer, 1, run->plan.frame.lasts_us > 0 ? LOOK_US_MAX / 10 : LOOK_US_MAX));
        tune(self, CLUSTER_OFFSETS_TOPIC);
        tune(self, CLUSTER_TXN_TOPIC);
        look(self);
        if (cluster_peer_draw(peer, 0, 15) == 0)
            abort_hanging(peer);
    }
    finish(self);
    cluster_peer_close(peer);
    stele_client_free(sim->client);
    sim->client = NULL;
    stele_arena_deinit(&peer->arena);
}
