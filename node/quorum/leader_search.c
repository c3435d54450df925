#include "node/quorum/leader_search.h"

#include "base/check.h"
#include "node/core/context.h"

#include <string.h>

enum { TICK_MS = 250, WARN_MS = 10000, WARN_AGAIN_MS = 60000 };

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
    for (size_t i = 0; i < response->voter_count; i++) {
        const struct stele_described_voter *voter = &response->voters[i];
        if (voter->node_id == response->leader_id && voter->host[0] != 0 && strlen(voter->host) < STELE_HOST_BYTES) {
            stele_address_join(voter->host, voter->port, out_address);
            return true;
        }
    }
    /* A leader that is removing itself is not among the voters. */
    memcpy(out_address, search->link.address, STELE_ADDRESS_BYTES);
    return response->node_id == response->leader_id;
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

static void disconnect(struct stele_leader_search *search)
{
    stele_link_cancel(&search->link, &search->call);
    stele_link_close(&search->link);
    search->link.backoff = (struct stele_backoff){0}; /* the next connection goes to another address */
    search->is_calling = false;
}

static void tick(struct stele_timer *timer)
{
    struct stele_leader_search *search = STELE_CONTAINER_OF(timer, struct stele_leader_search, timer);
    struct stele_shard *shard = search->peers->shard;
    int64_t now_ms = stele_env_mono_ms(shard->env);
    search->is_searching = needs_leader(search);
    if (search->link.conn != NULL)
        stele_link_tick(&search->link, now_ms);
    if (!search->is_searching || !search->is_calling || search->link.conn == NULL)
        disconnect(search);
    if (!search->is_searching)
        return;
    if (now_ms >= search->warn_at_ms) {
        search->warn_at_ms = now_ms + WARN_AGAIN_MS;
        stele_trace(shard->env, STELE_TRACE_QUORUM_NOT_FOUND, NULL, NULL, 0, 0, 0);
    }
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
                                           .call.done = call_done,
                                           .found.done = found_done};
    stele_link_init(&search->link, &peers->group);
    stele_list_init(&search->found.link);
    stele_timer_init(&search->timer, tick);
}

void stele_leader_search_check(struct stele_leader_search *search)
{
    if (search->peers == NULL || search->is_searching || !needs_leader(search))
        return;
    int64_t now_ms = stele_env_mono_ms(search->peers->shard->env);
    search->is_searching = true;
    search->next = 0;
    search->warn_at_ms = now_ms + WARN_MS;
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
