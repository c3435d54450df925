#include "node/quorum/leader_search.h"

#include "base/check.h"
#include "node/core/context.h"

#include <string.h>

enum { TICK_MS = 250, WARN_AGAIN_MS = 60000 };

static bool needs_leader(const struct stele_leader_search *search)
{
    const struct stele_metadata_log *mlog = search->peers->mlog;
    return mlog->is_running && !mlog->quorum.is_stopping && mlog->quorum.role != STELE_QUORUM_LEADER &&
           !mlog->quorum.has_heard_leader;
}

static int address_count(const struct stele_leader_search *search)
{
    return search->configured->count + search->peers->count;
}

static void next_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    struct stele_leader_search *search = STELE_CONTAINER_OF(link, struct stele_leader_search, link);
    const struct stele_peer_list *list = search->configured;
    int at = search->next % address_count(search);
    search->next = at + 1;
    memcpy(out_address, at < list->count ? list->addresses[at] : search->peers->items[at - list->count].address,
           STELE_ADDRESS_BYTES);
}

static bool leader_address(const struct stele_leader_search *search,
                           const struct stele_describe_quorum_response *response, char out_address[STELE_ADDRESS_BYTES])
{
    memcpy(out_address, search->link.address, STELE_ADDRESS_BYTES);
    if (response->node_id == response->leader_id)
        return true;
    for (size_t i = 0; i < response->voter_count; i++) {
        const struct stele_described_voter *voter = &response->voters[i];
        if (voter->node_id == response->leader_id && voter->host[0] != 0 && strlen(voter->host) < STELE_HOST_BYTES) {
            stele_address_join(voter->host, voter->port, out_address);
            return true;
        }
    }
    return false;
}

/* Voters that have all moved know each other only by this. */
static void learn_responder(const struct stele_leader_search *search,
                            const struct stele_describe_quorum_response *response)
{
    for (size_t i = 0; i < response->voter_count && !response->is_observer; i++) {
        const struct stele_replica_key key = {.node_id = response->voters[i].node_id,
                                              .directory_id = response->voters[i].directory_id};
        if (key.node_id == response->node_id)
            stele_peers_learn_voter(search->peers, &key, search->link.address);
    }
}

static void found_done(struct stele_quorum_input *input, const struct stele_quorum_answer *answer)
{
    (void)answer;
    STELE_CONTAINER_OF(input, struct stele_leader_search, found)->is_found_queued = false;
}

static void call_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_leader_search *search = STELE_CONTAINER_OF(call, struct stele_leader_search, call);
    char address[STELE_ADDRESS_BYTES];
    search->is_calling = false;
    if (err != STELE_OK || search->is_found_queued || !needs_leader(search))
        return;
    const struct stele_describe_quorum_response *response = &answer->response->body.describe_quorum;
    learn_responder(search, response);
    if (response->err != STELE_OK || response->leader_epoch < search->peers->mlog->quorum.election.epoch ||
        !leader_address(search, response, address))
        return;
    stele_peers_learn_leader(search->peers, response->leader_id, address);
    /* From a BeginQuorumEpoch response the quorum takes the responder's epoch and leader, and nothing else. */
    search->found.event = (struct stele_quorum_event){.kind = STELE_QUORUM_ANSWER,
                                                      .u.answer.answer = {.kind = STELE_QUORUM_BEGIN,
                                                                          .from = response->node_id,
                                                                          .epoch = response->leader_epoch,
                                                                          .leader_id = response->leader_id}};
    search->is_found_queued = true;
    stele_metadata_log_feed(search->peers->mlog, &search->found);
}

/* One address for each tick: the link would go on to the next by itself. */
static void link_changed(struct stele_link *link, enum stele_err err)
{
    if (err != STELE_OK)
        stele_link_cancel(link, &STELE_CONTAINER_OF(link, struct stele_leader_search, link)->call);
}

static void disconnect(struct stele_leader_search *search)
{
    stele_link_cancel(&search->link, &search->call);
    stele_link_close(&search->link);
    search->link.backoff = (struct stele_backoff){0}; /* the next connection goes to another address */
    search->is_calling = false;
}

/* A voter sends pre-votes to all voters on the control connections; an observer sends only fetches. */
static void publish_missing(const struct stele_leader_search *search, struct stele_quorum_loss *loss)
{
    const struct stele_quorum *quorum = &search->peers->mlog->quorum;
    const struct stele_voters *voters = stele_quorum_voters(quorum);
    int32_t count = 0;
    for (int32_t i = 0; i < voters->count; i++) {
        const struct stele_peer *peer = stele_peers_find(search->peers, voters->keys[i].node_id);
        bool responds = peer != NULL && (stele_quorum_is_voter(quorum) ? peer->is_up : peer->fetch.is_ready);
        if (!responds && voters->keys[i].node_id != quorum->self.node_id)
            loss->missing[count++] = voters->keys[i].node_id;
    }
    loss->missing_count = count;
    loss->voter_count = voters->count;
}

static void report_loss(struct stele_leader_search *search, int64_t now_ms)
{
    struct stele_shard *shard = search->peers->shard;
    struct stele_quorum_loss *loss = &shard->node->quorum_loss;
    char text[STELE_ERROR_TEXT_BYTES];
    if (now_ms - search->since_ms < STELE_QUORUM_LOSS_MS)
        return;
    publish_missing(search, loss);
    loss->duration_ms = now_ms - search->since_ms;
    if (now_ms >= search->warn_at_ms && stele_quorum_loss_text(loss, shard->node->node_id, text)) {
        search->warn_at_ms = now_ms + WARN_AGAIN_MS;
        stele_trace(shard->env, STELE_TRACE_QUORUM_NOT_FOUND, NULL, text, 0, 0, 0);
    }
}

static void end_loss(struct stele_leader_search *search, int64_t now_ms)
{
    struct stele_shard *shard = search->peers->shard;
    const struct stele_metadata_log *mlog = search->peers->mlog;
    if (stele_quorum_loss_is_reported(&shard->node->quorum_loss) && mlog->is_running && !mlog->quorum.is_stopping)
        stele_trace(shard->env, STELE_TRACE_QUORUM_FOUND, NULL, NULL, mlog->quorum.election.leader_id,
                    (now_ms - search->since_ms) / 1000, 0);
    shard->node->quorum_loss.duration_ms = 0;
    shard->node->quorum_loss.is_leaderless = false;
}

static void track_loss(struct stele_leader_search *search, int64_t now_ms)
{
    struct stele_quorum_loss *loss = &search->peers->shard->node->quorum_loss;
    if (!needs_leader(search)) {
        end_loss(search, now_ms);
    } else if (loss->is_leaderless) {
        report_loss(search, now_ms);
    } else {
        loss->is_leaderless = true;
        search->since_ms = search->warn_at_ms = now_ms;
    }
}

static void tick(struct stele_timer *timer)
{
    struct stele_leader_search *search = STELE_CONTAINER_OF(timer, struct stele_leader_search, timer);
    struct stele_shard *shard = search->peers->shard;
    int64_t now_ms = stele_env_mono_ms(shard->env);
    search->is_searching = needs_leader(search);
    track_loss(search, now_ms);
    if (!search->is_searching || !search->is_calling || search->link.conn == NULL)
        disconnect(search);
    if (!search->is_searching)
        return;
    if (!search->is_calling && address_count(search) > 0) {
        struct stele_request request = {.header.api = STELE_API_DESCRIBE_QUORUM,
                                        .body.describe_quorum = {.is_local = true}};
        search->is_calling = stele_link_call(&search->link, &search->call, &request, NULL) == STELE_OK;
    }
    stele_shard_arm(shard, timer, now_ms + TICK_MS);
}

void stele_leader_search_begin(struct stele_leader_search *search, struct stele_peers *peers,
                               const struct stele_peer_list *configured)
{
    *search = (struct stele_leader_search){.peers = peers,
                                           .configured = configured,
                                           .link.next_address = next_address,
                                           .link.changed = link_changed,
                                           .call.done = call_done,
                                           .found.done = found_done};
    stele_link_init(&search->link, peers->group);
    stele_list_init(&search->found.link);
    stele_timer_init(&search->timer, tick);
}

void stele_leader_search_check(struct stele_leader_search *search)
{
    if (search->peers == NULL || (!search->peers->shard->node->quorum_loss.is_leaderless && !needs_leader(search)))
        return;
    int64_t now_ms = stele_env_mono_ms(search->peers->shard->env);
    track_loss(search, now_ms);
    if (search->is_searching || !needs_leader(search))
        return;
    search->is_searching = true;
    search->next = 0;
    stele_shard_arm(search->peers->shard, &search->timer, now_ms + TICK_MS);
}

void stele_leader_search_end(struct stele_leader_search *search)
{
    if (search->peers == NULL)
        return;
    disconnect(search);
    stele_list_remove(&search->found.link);
    stele_timer_cancel(search->peers->shard->wheel, &search->timer);
    search->peers = NULL;
}
