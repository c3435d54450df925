#include "client/core/coordinator_link.h"

#include "base/guard.h"
#include "client/core/nodes.h"

#include <stdio.h>
#include <string.h>

enum {
    NODES_MAX = 32,
    /* A failover takes a few hundred milliseconds, so the first retries come quickly: for about 3 s. */
    BACKOFF_FIRST_MS = 10,
    BACKOFF_QUICK_MS = 60,
    QUICK_ATTEMPTS = 50,
    IN_FLIGHT_MAX = 64,        /* what a node reads ahead on one connection */
    LINK_BACKOFF_MS = 3600000, /* the link never reconnects by itself */
    SILENT_MS = 1000,          /* until other nodes are asked */
    LOOKOUT_INTERVAL_MS = 100,
    LOOKOUT_TIMEOUT_MS = 1000, /* plus the time for which the coordinator has been silent */
};

static struct coordinator_link *coordinator_of(struct stele_link *link)
{
    return STELE_CONTAINER_OF(link, struct coordinator_link, link);
}

/* The bootstrap addresses and then the known nodes, in turn. */
static void any_address(struct coordinator_link *coordinator, char out_address[STELE_ADDRESS_BYTES])
{
    const char *at = coordinator->bootstrap;
    int32_t count = 1;
    for (const char *comma = at; (comma = strchr(comma, ',')) != NULL; comma++)
        count++;
    int32_t index =
        coordinator->link.address_at % (count + (coordinator->node_count > 1 ? coordinator->node_count : 0));
    coordinator->link.address_at = index + 1;
    if (index >= count) {
        (void)snprintf(out_address, STELE_ADDRESS_BYTES, "%s", coordinator->nodes[index - count].address);
        return;
    }
    for (; index > 0; index--)
        at = strchr(at, ',') + 1;
    (void)snprintf(out_address, STELE_ADDRESS_BYTES, "%.*s", (int)strcspn(at, ","), at);
}

static void next_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    struct coordinator_link *coordinator = coordinator_of(link);
    if (coordinator->state == COORDINATOR_KNOWN) {
        (void)snprintf(out_address, STELE_ADDRESS_BYTES, "%s", coordinator->address);
        return;
    }
    /* The address that just failed can be in both lists. */
    any_address(coordinator, out_address);
    for (int i = 0; i < 2 && strcmp(out_address, coordinator->address) == 0; i++)
        any_address(coordinator, out_address);
}

static void back_off(struct coordinator_link *coordinator)
{
    int64_t most_ms = coordinator->backoff.attempts < QUICK_ATTEMPTS ? BACKOFF_QUICK_MS : coordinator->backoff_max_ms;
    stele_backoff_next(&coordinator->backoff, coordinator->group.env, BACKOFF_FIRST_MS, most_ms);
}

void stele_coordinator__forget(struct coordinator_link *coordinator)
{
    if (coordinator->state == COORDINATOR_UNKNOWN)
        return;
    if (!coordinator->has_served)
        back_off(coordinator);
    (void)snprintf(coordinator->address, sizeof(coordinator->address), "%s", coordinator->link.address);
    coordinator->state = COORDINATOR_UNKNOWN;
    coordinator->has_served = false;
    coordinator->must_close = true;
}

/* After a working connection ends, the same node is tried once more, at once. */
static void link_changed(struct stele_link *link, enum stele_err err)
{
    struct coordinator_link *coordinator = coordinator_of(link);
    if (err == STELE_OK)
        return;
    coordinator->has_dropped = true;
    if (coordinator->is_closing)
        return;
    if (coordinator->trouble.err == STELE_OK || coordinator->trouble.err == STELE_REQUEST_TIMED_OUT)
        (void)stele_error_set(
            &coordinator->trouble, STELE_REQUEST_TIMED_OUT, "cannot reach the %s coordinator (%.300s)",
            coordinator->transactional_id != NULL ? "transaction" : "group", coordinator->group.trouble);
    if (!coordinator->has_served || err == STELE_REQUEST_TIMED_OUT)
        stele_coordinator__forget(coordinator);
    coordinator->has_served = false;
    coordinator->must_close = true;
}

bool stele_coordinator__is_transient(const struct coordinator_link *coordinator, enum stele_err err)
{
    /* The feature level never falls: once groups have worked, a node that refuses them is lagging. */
    if (err == STELE_UNSUPPORTED_VERSION)
        return coordinator->node_id >= 0;
    return err != STELE_OK && stele_err_class(err) == STELE_CLASS_RETRIABLE;
}

static void note_trouble(struct coordinator_link *coordinator, enum stele_err err, const char *message)
{
    (void)stele_error_set(&coordinator->trouble, err, "%s", message[0] != 0 ? message : stele_err_text(err));
}

void stele_coordinator__failed(struct coordinator_link *coordinator, enum stele_err err, const char *message)
{
    if (err == STELE_CLOSED && message == NULL)
        return; /* link_changed decides */
    if (message != NULL)
        note_trouble(coordinator, err, message);
    if (err == STELE_COORDINATOR_LOAD_IN_PROGRESS || err == STELE_THROTTLING_QUOTA_EXCEEDED || err == STELE_NO_MEMORY ||
        err == STELE_CONCURRENT_TRANSACTIONS || err == STELE_UNSTABLE_OFFSET_COMMIT ||
        stele_err_class(err) == STELE_CLASS_FENCED)
        back_off(coordinator);
    else
        stele_coordinator__forget(coordinator);
}

void stele_coordinator__served(struct coordinator_link *coordinator)
{
    coordinator->has_served = true;
    coordinator->backoff = (struct stele_backoff){0};
    coordinator->trouble.err = STELE_OK;
}

/* Discovery */

static bool is_address(const char *host, int32_t port)
{
    return host[0] != 0 && strlen(host) < STELE_HOST_BYTES && port > 0 && port <= UINT16_MAX;
}

/* In a full table, a node replaces one that `metadata` does not name. NODES_MAX: there is no room. */
static int32_t index_for(const struct coordinator_link *coordinator, const struct stele_metadata_response *metadata,
                         int32_t node_id)
{
    int32_t index = 0;
    while (index < coordinator->node_count && coordinator->nodes[index].node_id != node_id)
        index++;
    if (index < NODES_MAX)
        return index;
    index = 0;
    while (index < NODES_MAX && stele_metadata__names_node(metadata, coordinator->nodes[index].node_id))
        index++;
    return index;
}

/* False: no memory. */
static bool note_node(struct coordinator_link *coordinator, const struct stele_metadata_response *metadata,
                      const struct stele_metadata_node *from)
{
    const int32_t index = index_for(coordinator, metadata, from->node_id);
    if (index == NODES_MAX || !is_address(from->host, from->port))
        return true;
    if (index == coordinator->node_count) {
        struct coordinator_node *nodes = stele_mem_resize(coordinator->group.env->mem, STELE_MEM_CLIENT,
                                                          coordinator->nodes, (size_t)(index + 1) * sizeof(*nodes));
        if (nodes == NULL)
            return false;
        coordinator->nodes = nodes;
        coordinator->node_count++;
    }
    coordinator->nodes[index].node_id = from->node_id;
    stele_address_join(from->host, from->port, coordinator->nodes[index].address);
    return true;
}

static void metadata_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct coordinator_link *coordinator = STELE_CONTAINER_OF(call, struct coordinator_link, metadata_call);
    if (err != STELE_OK)
        return;
    const struct stele_metadata_response *metadata = &answer->response->body.metadata;
    for (size_t i = 0; i < metadata->node_count; i++) {
        if (!note_node(coordinator, metadata, &metadata->nodes[i]) && coordinator->state == COORDINATOR_FINDING)
            stele_coordinator__forget(coordinator);
    }
}

static enum stele_err send_request(struct coordinator_link *coordinator, struct stele_call *call,
                                   struct stele_request *request, stele_call_done done)
{
    *call = (struct stele_call){.done = done};
    stele_list_init(&call->link);
    const enum stele_err err = stele_link_call(&coordinator->link, call, request, NULL);
    if (err == STELE_OK)
        stele_link_set_attempt(&coordinator->link, call, coordinator->group.request_timeout_ms, INT64_MAX);
    return err;
}

bool stele_coordinator__poke(struct coordinator_link *coordinator)
{
    struct stele_request request = {.header.api = STELE_API_METADATA};
    return coordinator->metadata_call.frame == NULL &&
           send_request(coordinator, &coordinator->metadata_call, &request, metadata_done) == STELE_OK;
}

/* A single node is reached at the bootstrap address, whatever it advertises. */
static void take_coordinator(struct coordinator_link *coordinator, const struct stele_find_coordinator_response *found)
{
    bool is_single = coordinator->node_count == 0 ||
                     (coordinator->node_count == 1 && coordinator->nodes[0].node_id == found->node_id);
    if (!is_single && !is_address(found->host, found->port)) {
        stele_coordinator__failed(coordinator, STELE_COORDINATOR_NOT_AVAILABLE, "");
        return;
    }
    if (is_single)
        (void)snprintf(coordinator->address, sizeof(coordinator->address), "%s", coordinator->link.address);
    else
        stele_address_join(found->host, found->port, coordinator->address);
    coordinator->state = COORDINATOR_KNOWN;
    coordinator->node_id = found->node_id;
    coordinator->must_close = strcmp(coordinator->address, coordinator->link.address) != 0;
}

static void find_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct coordinator_link *coordinator = STELE_CONTAINER_OF(call, struct coordinator_link, find_call);
    const struct stele_find_coordinator_response *found = NULL;
    if (coordinator->state != COORDINATOR_FINDING)
        return;
    if (err == STELE_OK && coordinator->transactional_id != NULL &&
        coordinator->link.is_unserved[STELE_API_INDEX_END_TXN])
        err = STELE_UNSUPPORTED_VERSION;
    if (err == STELE_OK) {
        found = &answer->response->body.find_coordinator;
        err = found->err;
    }
    if (err == STELE_OK) {
        take_coordinator(coordinator, found);
        return;
    }
    if (found == NULL && (stele_sasl_is_refusal(err) || err == STELE_TLS_FAILED))
        note_trouble(coordinator, err, coordinator->group.trouble);
    else if (found != NULL)
        note_trouble(coordinator, err, found->message);
    else if (err == STELE_UNSUPPORTED_VERSION)
        note_trouble(coordinator, err,
                     coordinator->transactional_id != NULL ? STELE_NO_TRANSACTIONS_TEXT : STELE_NO_GROUPS_TEXT);
    coordinator->is_refused = !stele_coordinator__is_transient(coordinator, err);
    stele_coordinator__forget(coordinator);
}

/* The metadata response names the nodes to ask next time, and tells whether there is only one. */
static void find(struct coordinator_link *coordinator)
{
    struct stele_request request = {.header.api = STELE_API_FIND_COORDINATOR,
                                    .body.find_coordinator = {.group_id = coordinator->group_id,
                                                              .transactional_id = coordinator->transactional_id}};
    coordinator->state = COORDINATOR_FINDING;
    if (!stele_coordinator__poke(coordinator) ||
        send_request(coordinator, &coordinator->find_call, &request, find_done) != STELE_OK)
        stele_coordinator__forget(coordinator);
}

bool stele_coordinator__is_ready(struct coordinator_link *coordinator, int64_t now_ms)
{
    if (coordinator->must_close || now_ms < coordinator->backoff.at_ms)
        return false;
    if (coordinator->state == COORDINATOR_UNKNOWN)
        find(coordinator);
    return coordinator->state == COORDINATOR_KNOWN;
}

int64_t stele_coordinator__retry_ms(const struct coordinator_link *coordinator)
{
    return coordinator->state == COORDINATOR_FINDING ? INT64_MAX : coordinator->backoff.at_ms;
}

/* A silent coordinator */

/* Each request goes to the next node, because one that is cut off still names the old coordinator. */
static void next_lookout_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    const struct coordinator_link *coordinator = STELE_CONTAINER_OF(link, struct coordinator_link, lookout);
    int32_t index = link->address_at % coordinator->node_count;
    if (coordinator->nodes[index].node_id == coordinator->node_id)
        index = (index + 1) % coordinator->node_count;
    link->address_at = index + 1;
    memcpy(out_address, coordinator->nodes[index].address, STELE_ADDRESS_BYTES);
}

/* INT64_MAX: no response is awaited, or there is no other node. */
static int64_t silent_ms(const struct coordinator_link *coordinator)
{
    if (coordinator->state != COORDINATOR_KNOWN || coordinator->node_count < 2 ||
        stele_list_is_empty(&coordinator->link.calls) || !STELE_GUARD(671))
        return INT64_MAX;
    return coordinator->link.active_ms + coordinator->hold_ms + SILENT_MS;
}

bool stele_coordinator__is_stalled(const struct coordinator_link *coordinator, int64_t now_ms)
{
    return !stele_list_is_empty(&coordinator->link.calls) && now_ms >= coordinator->link.active_ms + SILENT_MS;
}

static void lookout_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct coordinator_link *coordinator = STELE_CONTAINER_OF(call, struct coordinator_link, lookout_call);
    const struct stele_find_coordinator_response *found =
        err == STELE_OK ? &answer->response->body.find_coordinator : NULL;
    const int64_t now_ms = stele_env_mono_ms(coordinator->group.env), from_ms = silent_ms(coordinator);
    if (now_ms < from_ms)
        return;
    coordinator->lookout_ms = now_ms + stele_max_i64(LOOKOUT_INTERVAL_MS, (now_ms - from_ms) / 16);
    if (found != NULL && found->err == STELE_OK && found->node_id != coordinator->node_id &&
        is_address(found->host, found->port)) {
        stele_address_join(found->host, found->port, coordinator->address);
        coordinator->node_id = found->node_id;
        coordinator->must_close = true;
    }
}

static void close_lookout(struct coordinator_link *coordinator)
{
    stele_link_cancel(&coordinator->lookout, &coordinator->lookout_call);
    stele_link_drop(&coordinator->lookout);
    coordinator->lookout.backoff = (struct stele_backoff){0};
}

static void tick_lookout(struct coordinator_link *coordinator, int64_t now_ms)
{
    struct stele_link *lookout = &coordinator->lookout;
    const int64_t from_ms = silent_ms(coordinator);
    if (coordinator->lookout_call.frame != NULL && now_ms >= from_ms)
        stele_link_tick(lookout, now_ms);
    if (coordinator->lookout_call.frame != NULL && now_ms >= from_ms && lookout->conn != NULL)
        return;
    close_lookout(coordinator);
    if (now_ms < from_ms || now_ms < coordinator->lookout_ms)
        return;
    struct stele_request request = {.header.api = STELE_API_FIND_COORDINATOR,
                                    .body.find_coordinator = {.group_id = coordinator->group_id,
                                                              .transactional_id = coordinator->transactional_id}};
    coordinator->lookout_ms = now_ms + LOOKOUT_INTERVAL_MS;
    coordinator->lookout_call = (struct stele_call){.done = lookout_done};
    if (stele_link_call(lookout, &coordinator->lookout_call, &request, NULL) == STELE_OK)
        stele_link_set_attempt(lookout, &coordinator->lookout_call, LOOKOUT_TIMEOUT_MS + now_ms - from_ms, INT64_MAX);
}

static int64_t lookout_deadline(const struct coordinator_link *coordinator)
{
    if (coordinator->lookout_call.frame != NULL && coordinator->lookout.conn != NULL)
        return stele_link_deadline(&coordinator->lookout);
    return stele_max_i64(silent_ms(coordinator), coordinator->lookout_ms);
}

/* The connection */

void stele_coordinator__close(struct coordinator_link *coordinator)
{
    static const struct stele_answer none;
    struct stele_link *link = &coordinator->link;
    coordinator->is_closing = true;
    close_lookout(coordinator);
    stele_link_drop(link);
    while (!stele_list_is_empty(&link->calls)) {
        struct stele_call *call = STELE_CONTAINER_OF(link->calls.next, struct stele_call, link);
        stele_link_cancel(link, call);
        call->done(call, STELE_CLOSED, &none);
    }
    link->backoff = (struct stele_backoff){0};
    coordinator->is_closing = coordinator->must_close = coordinator->has_served = false;
}

void stele_coordinator__tick(struct coordinator_link *coordinator, int64_t now_ms)
{
    if (!coordinator->must_close)
        stele_link_tick(&coordinator->link, now_ms);
    if (coordinator->must_close)
        stele_coordinator__close(coordinator);
    else
        tick_lookout(coordinator, now_ms);
}

void stele_coordinator__tell_queued(struct coordinator_link *coordinator, struct stele_client *client)
{
    client->group.has_queued = client->group.has_queued || coordinator->group.has_queued;
    coordinator->group.has_queued = false;
}

int64_t stele_coordinator__deadline(const struct coordinator_link *coordinator)
{
    if (coordinator->must_close)
        return 0;
    return stele_min_i64(stele_link_deadline(&coordinator->link), lookout_deadline(coordinator));
}

void stele_coordinator__init(struct coordinator_link *coordinator, const struct stele_client *client,
                             struct stele_env *env, struct stele_net *net, const char *group_id, int64_t patience_ms)
{
    struct stele_link_group *group = &coordinator->group;
    *coordinator = (struct coordinator_link){.group_id = group_id, .bootstrap = client->bootstrap, .node_id = -1};
    coordinator->backoff_max_ms = stele_max_i64(client->group.backoff_max_ms, BACKOFF_QUICK_MS);
    stele_link_group_init(group, env, net, STELE_MEM_CLIENT);
    group->client_id = client->group.client_id;
    group->software_name = client->group.software_name;
    group->cluster_id = "";
    group->client = client->group.client;
    group->request_timeout_ms = patience_ms;
    group->set_up_timeout_ms = stele_min_i64(patience_ms, client->group.set_up_timeout_ms);
    group->backoff_ms = group->backoff_max_ms = LINK_BACKOFF_MS;
    group->in_flight_max = IN_FLIGHT_MAX;
    group->looks_at_apis = group->has_scouts = true;
    group->rejections_max = INT32_MAX; /* only SASL: after a TLS failure, another node may still serve */
    group->credentials = client->credentials;
    stele_link_init(&coordinator->link, group);
    coordinator->link.next_address = next_address;
    coordinator->link.changed = link_changed;
    stele_link_init(&coordinator->lookout, group);
    coordinator->lookout.next_address = next_lookout_address;
}

void stele_coordinator__deinit(struct coordinator_link *coordinator)
{
    stele_coordinator__close(coordinator);
    stele_mem_free(coordinator->group.env->mem, coordinator->nodes);
    stele_link_group_deinit(&coordinator->group);
}
