#include "doctor/gather.h"

#include "doctor/rules.h"
#include "proto/link.h"
#include "proto/sasl.h"

#include <stdio.h>
#include <string.h>

enum {
    LOOK_AGAIN_MS = 2000, /* the quorum's fetch timeout */
    RECENT_MS = 15 * 60 * 1000,
    FINISHING_MS = 1000,
    MIRROR_WATCH_MS = 1000,
    MIRROR_LEVEL = 6,
    BLOCKERS_MAX = 1000, /* producer ids to look up */
    TRANSACTIONS_MAX = 2 * BLOCKERS_MAX,
    GROUPS_IN_FLIGHT = 16,
    IN_FLIGHT_MAX = 32
};

enum phase { EXPLORING, WAITING, LOOKING_AGAIN, READING, DESCRIBING, WATCHING, CONFIRMING, ENDED };

enum txn_list { LIST_BLOCKING, LIST_FINISHING };

/* The connection to one endpoint. It is not opened again after a failure. */
struct probe {
    struct stele_link link;
    struct stele_doctor_endpoint *endpoint;
    struct stele_doctor_node *node; /* NULL: the node is not known yet, or another probe queries it */
    const struct stele_metadata_response *metadata;
    struct stele_list queries;
    int64_t ready_ms;
    size_t next_group, groups_end; /* its part of the facts' groups */
    bool is_failed;
};

struct query {
    struct stele_call call;
    struct stele_list link;
    struct probe *probe;
    size_t index; /* into the facts' groups or transactions; for a list of transactions, an enum txn_list */
};

struct stele_doctor_gather {
    struct stele_link_group links;
    struct stele_arena arena;
    struct stele_doctor_facts facts;
    struct probe probes[STELE_DOCTOR_ENDPOINTS_MAX];
    struct stele_doctor_endpoint endpoints[STELE_DOCTOR_ENDPOINTS_MAX];
    struct stele_doctor_node nodes[STELE_DOCTOR_ENDPOINTS_MAX];
    enum phase phase;
    int64_t began_ms, phase_end_ms;
    size_t pending;
    bool has_no_memory;
};

static void query_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer);

static struct stele_doctor_gather *gather_of(const struct stele_link *link)
{
    return STELE_CONTAINER_OF(link->group, struct stele_doctor_gather, links);
}

static int64_t now_ms(const struct stele_doctor_gather *gather)
{
    return stele_env_mono_ms(gather->links.env);
}

static void *checked(struct stele_doctor_gather *gather, void *memory)
{
    gather->has_no_memory = gather->has_no_memory || memory == NULL;
    return memory;
}

/* Requests */

static void send_indexed(struct probe *probe, struct stele_request request, size_t index)
{
    struct stele_doctor_gather *gather = gather_of(&probe->link);
    struct query *query = probe->is_failed ? NULL : checked(gather, stele_arena_alloc(&gather->arena, sizeof(*query)));
    if (query == NULL)
        return;
    *query = (struct query){.call.done = query_done, .probe = probe, .index = index};
    stele_list_init(&query->call.link);
    if (stele_link_call(&probe->link, &query->call, &request, NULL) != STELE_OK) {
        gather->has_no_memory = true;
        return;
    }
    stele_link_set_deadline(&probe->link, &query->call, stele_min_i64(query->call.deadline_ms, gather->phase_end_ms));
    stele_list_init(&query->link);
    stele_list_push(&probe->queries, &query->link);
    gather->pending++;
}

static void send_request(struct probe *probe, struct stele_request request)
{
    send_indexed(probe, request, 0);
}

static void request_quorum(struct probe *probe, bool is_local)
{
    send_request(probe, (struct stele_request){.header.api = STELE_API_DESCRIBE_QUORUM,
                                               .body.describe_quorum.is_local = is_local});
}

static void request_cluster(struct probe *probe)
{
    send_request(probe, (struct stele_request){.header.api = STELE_API_DESCRIBE_CLUSTER,
                                               .body.describe_cluster.is_local = true});
}

static void request_replicas(struct probe *probe)
{
    send_request(probe, (struct stele_request){.header.api = STELE_API_REPLICA_HEALTH,
                                               .body.replica_health.recent_ms = RECENT_MS});
}

/* Responses come in order, so those that need every data shard are last: one of the shards may hang. */
static void request_details(struct probe *probe)
{
    send_request(probe, (struct stele_request){.header.api = STELE_API_METADATA});
    request_cluster(probe);
    send_request(probe, (struct stele_request){.header.api = STELE_API_DESCRIBE_SETTINGS,
                                               .body.describe_settings = {.kind = STELE_SUBJECT_NODE, .subject = ""}});
    send_request(probe,
                 (struct stele_request){.header.api = STELE_API_NODE_STATUS, .body.node_status.with_metrics = true});
    if (stele_doctor_serves(probe->node, STELE_API_REPLICA_HEALTH))
        request_replicas(probe);
}

static void request_next_group(struct probe *probe)
{
    struct stele_doctor_gather *gather = gather_of(&probe->link);
    if (probe->next_group == probe->groups_end || now_ms(gather) >= gather->phase_end_ms)
        return;
    size_t at = probe->next_group++;
    send_indexed(
        probe,
        (struct stele_request){.header.api = STELE_API_DESCRIBE_GROUP,
                               .body.describe_group = {.group_id = gather->facts.groups[at].id, .with_lag = true}},
        at);
}

/* Connections */

static void fail(struct probe *probe, enum stele_err err)
{
    struct stele_doctor_gather *gather = gather_of(&probe->link);
    gather->has_no_memory = gather->has_no_memory || err == STELE_NO_MEMORY;
    if (probe->is_failed)
        return;
    probe->is_failed = true;
    if (probe->endpoint->cluster_id == NULL)
        probe->endpoint->err = err;
    else if (probe->node != NULL && gather->phase < READING) /* from there on it may wait for another node */
        probe->node->err = err;
}

static void link_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    (void)snprintf(out_address, STELE_ADDRESS_BYTES, "%s",
                   STELE_CONTAINER_OF(link, struct probe, link)->endpoint->address);
}

static void link_changed(struct stele_link *link, enum stele_err err)
{
    struct probe *probe = STELE_CONTAINER_OF(link, struct probe, link);
    probe->endpoint->was_accepted = link->hello.is_sent;
    if ((err == STELE_TLS_FAILED || stele_sasl_is_refusal(err)) && !probe->is_failed) {
        const char *cause = link->group->trouble + strlen(link->address) + strlen(": ");
        *(err == STELE_TLS_FAILED ? &probe->endpoint->tls_failure : &probe->endpoint->refusal) =
            checked(gather_of(link), stele_arena_string(&gather_of(link)->arena, cause, strlen(cause)));
    }
    if (err == STELE_OK)
        probe->ready_ms = now_ms(gather_of(link));
    else
        fail(probe, err);
}

static void greeted(const struct stele_link *link, const struct stele_hello_response *hello)
{
    struct stele_doctor_gather *gather = gather_of(link);
    for (size_t i = 0; hello->err != STELE_OK && i < gather->facts.endpoint_count; i++) {
        if (&gather->probes[i].link != link)
            continue;
        gather->endpoints[i].node_id = hello->node_id;
        gather->endpoints[i].refusal =
            checked(gather, stele_arena_string(&gather->arena, hello->message, strlen(hello->message)));
    }
}

/* The link has a Hello of its own. A second one measures the clock without the time to connect. */
static void add_endpoint(struct stele_doctor_gather *gather, const char *address, bool is_bootstrap)
{
    struct stele_doctor_facts *facts = &gather->facts;
    if (facts->endpoint_count == STELE_DOCTOR_ENDPOINTS_MAX || stele_doctor_endpoint_of(facts, address) != NULL)
        return;
    const char *copy = checked(gather, stele_arena_string(&gather->arena, address, strlen(address)));
    if (copy == NULL)
        return;
    struct probe *probe = &gather->probes[facts->endpoint_count];
    probe->endpoint = &facts->endpoints[facts->endpoint_count++];
    *probe->endpoint = (struct stele_doctor_endpoint){.address = copy, .is_bootstrap = is_bootstrap, .node_id = -1};
    stele_list_init(&probe->queries);
    stele_link_init(&probe->link, &gather->links);
    probe->link.next_address = link_address;
    probe->link.changed = link_changed;
    send_request(probe, (struct stele_request){.header.api = STELE_API_HELLO,
                                               .body.hello = {.software_name = gather->links.software_name,
                                                              .software_version = STELE_VERSION,
                                                              .role = STELE_ROLE_ADMIN,
                                                              .node_id = -1,
                                                              .cluster_id = ""}});
}

static void discover(struct stele_doctor_gather *gather, const char *host, int32_t port)
{
    char address[STELE_ADDRESS_BYTES];
    if (gather->phase != EXPLORING || host[0] == 0 || strlen(host) >= STELE_HOST_BYTES)
        return;
    stele_address_join(host, port, address);
    add_endpoint(gather, address, false);
}

static void disconnect(struct probe *probe)
{
    probe->is_failed = true;
    stele_link_drop(&probe->link);
    while (!stele_list_is_empty(&probe->queries)) {
        struct query *query = STELE_CONTAINER_OF(probe->queries.next, struct query, link);
        stele_list_remove(&query->link);
        gather_of(&probe->link)->pending--;
        stele_link_cancel(&probe->link, &query->call);
    }
}

/* Responses */

static void take_hello(struct stele_doctor_gather *gather, struct probe *probe,
                       const struct stele_hello_response *hello)
{
    struct stele_doctor_facts *facts = &gather->facts;
    probe->endpoint->node_id = hello->node_id;
    probe->endpoint->cluster_id = hello->cluster_id;
    if (facts->cluster_id == NULL && hello->cluster_id[0] != 0)
        facts->cluster_id = hello->cluster_id;
    bool is_foreign = hello->cluster_id[0] != 0 && strcmp(hello->cluster_id, facts->cluster_id) != 0;
    if (is_foreign || stele_doctor_node_of(facts, hello->node_id) != NULL)
        return;
    int64_t half_trip_ms = (now_ms(gather) - probe->ready_ms + 1) / 2;
    bool has_clock = hello->wall_ms > 0 && hello->wall_ms < INT64_MAX / 4000;
    probe->node = &facts->nodes[facts->node_count++];
    *probe->node = (struct stele_doctor_node){
        .id = hello->node_id,
        .address = probe->endpoint->address,
        .has_clock = has_clock,
        .clock_offset_ms = has_clock ? hello->wall_ms + half_trip_ms - stele_env_wall_ms(gather->links.env) : 0,
        .clock_error_ms = half_trip_ms,
        .hello = hello};
    request_quorum(probe, true);
}

static void take_quorum(struct stele_doctor_gather *gather, struct probe *probe,
                        const struct stele_describe_quorum_response *quorum)
{
    const struct stele_describe_quorum_response *known = gather->facts.quorum;
    gather->facts.is_denied = gather->facts.is_denied || quorum->err == STELE_CLUSTER_AUTHORIZATION_FAILED;
    if (quorum->err == STELE_OK && strcmp(quorum->role, "leader") == 0 &&
        (known == NULL || quorum->leader_epoch >= known->leader_epoch))
        gather->facts.quorum = quorum;
    if (gather->phase == READING)
        return;
    probe->node->quorum = quorum->err == STELE_OK ? quorum : NULL;
    if (gather->phase == EXPLORING && !probe->node->hello->is_starting)
        request_details(probe);
    /* A node that is starting names no other addresses than these. */
    for (size_t i = 0; probe->node->hello->is_starting && i < quorum->voter_count; i++)
        discover(gather, quorum->voters[i].host, quorum->voters[i].port);
}

/* A Metadata response has the addresses of the listener that the request came by, but not its name. */
static const char *listener_name(const struct stele_metadata_response *metadata,
                                 const struct stele_describe_cluster_response *cluster)
{
    const struct stele_metadata_node *told = metadata != NULL && metadata->node_count > 0 ? metadata->nodes : NULL;
    for (size_t i = 0; told != NULL && i < cluster->node_count; i++) {
        for (size_t k = 0; cluster->nodes[i].node_id == told->node_id && k < cluster->nodes[i].listener_count; k++) {
            const struct stele_listener_address *listener = &cluster->nodes[i].listeners[k];
            if (listener->port == told->port && strcmp(listener->host, told->host) == 0)
                return listener->name;
        }
    }
    return NULL;
}

static void take_cluster(struct stele_doctor_gather *gather, struct probe *probe,
                         const struct stele_describe_cluster_response *cluster)
{
    struct stele_doctor_facts *facts = &gather->facts;
    if (cluster->err != STELE_OK)
        return;
    probe->node->cluster = cluster;
    if (facts->listener == NULL)
        facts->listener = listener_name(probe->metadata, cluster);
    for (size_t i = 0; i < cluster->node_count; i++) {
        const struct stele_listener_address *listener = stele_doctor_advertised(facts, &cluster->nodes[i]);
        if (listener != NULL)
            discover(gather, listener->host, listener->port);
    }
}

static void take(struct stele_doctor_gather *gather, const struct query *query, const struct stele_response *response)
{
#define IF_OK(stem) (response->body.stem.err == STELE_OK ? &response->body.stem : NULL)
    struct probe *probe = query->probe;
    const enum stele_api api = response->header.api;
    if (api == STELE_API_HELLO && response->body.hello.err != STELE_OK)
        fail(probe, response->body.hello.err);
    else if (api == STELE_API_HELLO)
        take_hello(gather, probe, &response->body.hello);
    else if (api == STELE_API_DESCRIBE_QUORUM)
        take_quorum(gather, probe, &response->body.describe_quorum);
    else if (api == STELE_API_METADATA)
        probe->metadata = IF_OK(metadata);
    else if (api == STELE_API_DESCRIBE_CLUSTER)
        take_cluster(gather, probe, &response->body.describe_cluster);
    else if (api == STELE_API_DESCRIBE_SETTINGS)
        probe->node->settings = IF_OK(describe_settings);
    else if (api == STELE_API_NODE_STATUS)
        probe->node->status = IF_OK(node_status);
    else if (api == STELE_API_REPLICA_HEALTH)
        *(gather->phase == CONFIRMING ? &probe->node->replicas_again : &probe->node->replicas) = IF_OK(replica_health);
    else if (api == STELE_API_LIST_TRANSACTIONS)
        *(query->index == LIST_BLOCKING ? &probe->node->blocking : &probe->node->finishing) = IF_OK(list_transactions);
    else if (api == STELE_API_DESCRIBE_TRANSACTION)
        gather->facts.transactions[query->index].description = IF_OK(describe_transaction);
    else if (api == STELE_API_DESCRIBE_MIRRORS)
        gather->facts.mirrors = IF_OK(describe_mirrors);
    else if (api == STELE_API_DESCRIBE_BACKUP)
        gather->facts.backup = IF_OK(describe_backup);
    else if (api == STELE_API_MIRROR_PROGRESS)
        *(gather->phase == CONFIRMING ? &probe->node->mirrored_again : &probe->node->mirrored) = IF_OK(mirror_progress);
    else if (api == STELE_API_LIST_GROUPS)
        probe->node->groups = IF_OK(list_groups);
    else if (api == STELE_API_DESCRIBE_ACLS)
        gather->facts.acls = &response->body.describe_acls;
    else if (api == STELE_API_DESCRIBE_TOPIC)
        gather->facts.topics = IF_OK(describe_topic);
    else if (api == STELE_API_DESCRIBE_GROUP) {
        gather->facts.groups[query->index].description = IF_OK(describe_group);
        request_next_group(probe);
    }
#undef IF_OK
}

static void query_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct query *query = STELE_CONTAINER_OF(call, struct query, call);
    struct stele_doctor_gather *gather = gather_of(&query->probe->link);
    stele_list_remove(&query->link);
    gather->pending--;
    if (err != STELE_OK) {
        fail(query->probe, err);
        return;
    }
    /* The link's response is only borrowed. It could decode the frame, so only memory can be missing. */
    struct stele_response *kept = stele_arena_alloc(&gather->arena, sizeof(*kept));
    size_t bytes = (size_t)(answer->records - answer->frame->bytes);
    if (kept == NULL || stele_response_decode(&gather->arena, answer->frame->bytes, bytes, kept) != STELE_OK)
        gather->has_no_memory = true;
    else
        take(gather, query, kept);
}

/* Phases */

static bool is_usable(const struct probe *probe)
{
    return probe->node != NULL && !probe->is_failed;
}

static bool needs_second_look(const struct stele_doctor_gather *gather)
{
    bool has_failure = gather->facts.quorum == NULL;
    for (size_t i = 0; i < gather->facts.endpoint_count; i++)
        has_failure = has_failure || gather->probes[i].is_failed;
    return has_failure && gather->facts.node_count > 0;
}

static void look_again(struct stele_doctor_gather *gather)
{
    gather->facts.quorum = NULL;
    for (size_t i = 0; i < gather->facts.endpoint_count; i++) {
        struct probe *probe = &gather->probes[i];
        if (is_usable(probe))
            request_quorum(probe, true);
        if (is_usable(probe) && probe->node->cluster != NULL)
            request_cluster(probe);
    }
}

static void list_groups(struct stele_doctor_gather *gather)
{
    struct stele_doctor_facts *facts = &gather->facts;
    size_t count = 0;
    int64_t offsets = 0;
    for (size_t i = 0; i < facts->node_count; i++)
        count += facts->nodes[i].groups != NULL ? facts->nodes[i].groups->group_count : 0;
    facts->groups = checked(gather, stele_arena_array(&gather->arena, count + 1, sizeof(*facts->groups)));
    for (size_t i = 0; facts->groups != NULL && i < facts->endpoint_count; i++) {
        struct probe *probe = &gather->probes[i];
        const struct stele_list_groups_response *list = probe->node != NULL ? probe->node->groups : NULL;
        probe->next_group = probe->groups_end = facts->group_count;
        for (size_t k = 0; list != NULL && k < list->group_count; k++) {
            if (list->groups[k].offset_count <= 0 && list->groups[k].member_count <= 0)
                continue;
            facts->groups[facts->group_count++].id = list->groups[k].group_id;
            offsets += list->groups[k].offset_count;
            if (offsets <= STELE_DOCTOR_OFFSETS_MAX)
                probe->groups_end = facts->group_count;
        }
    }
}

static void read_topics_and_acls(struct stele_doctor_gather *gather)
{
    static const struct stele_acl_binding every_acl = {.resource_type = STELE_RESOURCE_ANY,
                                                       .pattern_type = STELE_PATTERN_ANY,
                                                       .operation = STELE_OPERATION_ANY,
                                                       .permission = STELE_PERMISSION_ANY};
    struct probe *best = NULL;
    for (size_t i = 0; i < gather->facts.endpoint_count; i++) {
        struct probe *probe = &gather->probes[i];
        if (probe->node == NULL || probe->node->cluster == NULL)
            continue;
        if (best == NULL || (best->is_failed && !probe->is_failed) ||
            (!probe->is_failed && probe->node->cluster->metadata_offset > best->node->cluster->metadata_offset))
            best = probe;
    }
    if (best == NULL)
        return;
    gather->facts.cluster = best->node->cluster;
    send_request(
        best, (struct stele_request){.header.api = STELE_API_DESCRIBE_TOPIC, .body.describe_topic.all_topics = true});
    if (stele_doctor_serves(best->node, STELE_API_DESCRIBE_ACLS))
        send_request(
            best, (struct stele_request){.header.api = STELE_API_DESCRIBE_ACLS, .body.describe_acls = {&every_acl, 1}});
}

/* A list of groups waits for the coordinator's pending commits, and so for other nodes. */
static void read_rest(struct stele_doctor_gather *gather)
{
    read_topics_and_acls(gather);
    for (size_t i = 0; i < gather->facts.endpoint_count; i++) {
        struct probe *probe = &gather->probes[i];
        if (!is_usable(probe) || probe->node->cluster == NULL)
            continue;
        if (gather->facts.quorum == NULL && probe->node->hello->quorum_warning == NULL)
            request_quorum(probe, false);
        if (stele_doctor_serves(probe->node, STELE_API_LIST_GROUPS))
            send_request(probe, (struct stele_request){.header.api = STELE_API_LIST_GROUPS});
    }
}

static void describe_groups(struct stele_doctor_gather *gather)
{
    list_groups(gather);
    for (size_t i = 0; i < gather->facts.endpoint_count; i++) {
        for (int k = 0; k < GROUPS_IN_FLIGHT; k++)
            request_next_group(&gather->probes[i]);
    }
}

/* Transactions */

/* Returns how many of the node's partitions are blocked. With `out_ids`, it adds their producer ids to those. */
static size_t find_blockers(const struct stele_doctor_node *node, int64_t *out_ids, size_t *inout_id_count)
{
    size_t count = 0;
    for (size_t i = 0; node->replicas != NULL && i < node->replicas->replica_count; i++) {
        const struct stele_replica_health *replica = &node->replicas->replicas[i];
        if (!stele_doctor_is_blocked(replica))
            continue;
        count++;
        if (out_ids == NULL || *inout_id_count > BLOCKERS_MAX)
            continue;
        size_t at = 0;
        while (at < *inout_id_count && out_ids[at] != replica->blockers[0].producer_id)
            at++;
        out_ids[at] = replica->blockers[0].producer_id;
        *inout_id_count += at == *inout_id_count;
    }
    return count;
}

static void list_transactions(struct stele_doctor_gather *gather)
{
    static const int32_t finishing[] = {STELE_TXN_PREPARE_COMMIT, STELE_TXN_PREPARE_ABORT};
    int64_t ids[BLOCKERS_MAX + 1];
    size_t id_count = 0;
    for (size_t i = 0; i < gather->facts.node_count; i++)
        (void)find_blockers(&gather->facts.nodes[i], ids, &id_count);
    gather->facts.has_unlisted_blockers = id_count > BLOCKERS_MAX;
    const struct stele_request by_state = {.header.api = STELE_API_LIST_TRANSACTIONS,
                                           .body.list_transactions = {.states = finishing,
                                                                      .state_count = STELE_ARRAY_LEN(finishing),
                                                                      .min_duration_ms = FINISHING_MS,
                                                                      .pattern = ""}};
    const struct stele_request by_producer = {
        .header.api = STELE_API_LIST_TRANSACTIONS,
        .body.list_transactions = {
            .producer_ids = ids, .producer_id_count = id_count, .min_duration_ms = -1, .pattern = ""}};
    for (size_t i = 0; i < gather->facts.endpoint_count; i++) {
        struct probe *probe = &gather->probes[i];
        if (!is_usable(probe) || probe->node->cluster == NULL ||
            !stele_doctor_serves(probe->node, STELE_API_LIST_TRANSACTIONS))
            continue;
        send_indexed(probe, by_state, LIST_FINISHING);
        if (id_count > 0)
            send_indexed(probe, by_producer, LIST_BLOCKING);
    }
}

static void describe_listed(struct probe *probe, const struct stele_list_transactions_response *list)
{
    struct stele_doctor_gather *gather = gather_of(&probe->link);
    struct stele_doctor_facts *facts = &gather->facts;
    for (size_t i = 0; list != NULL && i < list->transaction_count && facts->transaction_count < TRANSACTIONS_MAX;
         i++) {
        const struct stele_listed_transaction *listed = &list->transactions[i];
        if (facts->transactions == NULL)
            facts->transactions =
                checked(gather, stele_arena_array(&gather->arena, TRANSACTIONS_MAX, sizeof(*facts->transactions)));
        if (facts->transactions == NULL || stele_doctor_transaction_of(facts, listed->producer_id) != NULL)
            continue;
        facts->transactions[facts->transaction_count].listed = listed;
        send_indexed(probe,
                     (struct stele_request){.header.api = STELE_API_DESCRIBE_TRANSACTION,
                                            .body.describe_transaction.transactional_id = listed->transactional_id},
                     facts->transaction_count++);
    }
}

/* The blockers come first, so that none is missing for lack of room. */
static void describe_transactions(struct stele_doctor_gather *gather)
{
    for (int which = LIST_BLOCKING; which <= LIST_FINISHING; which++) {
        for (size_t i = 0; i < gather->facts.endpoint_count; i++) {
            const struct stele_doctor_node *node = gather->probes[i].node;
            if (node != NULL)
                describe_listed(&gather->probes[i], which == LIST_BLOCKING ? node->blocking : node->finishing);
        }
    }
}

static void confirm_blockers(struct stele_doctor_gather *gather)
{
    for (size_t i = 0; i < gather->facts.endpoint_count; i++) {
        if (is_usable(&gather->probes[i]) && find_blockers(gather->probes[i].node, NULL, NULL) > 0)
            request_replicas(&gather->probes[i]);
    }
}

/* Mirrors */

static bool may_mirror(const struct probe *probe)
{
    return is_usable(probe) && probe->node->cluster != NULL && probe->node->cluster->level >= MIRROR_LEVEL &&
           stele_doctor_serves(probe->node, STELE_API_MIRROR_PROGRESS);
}

/* Only the controller is asked. Another node would wait for it, and hold up the requests behind this one. */
static void describe_mirrors(struct stele_doctor_gather *gather)
{
    for (size_t i = 0; gather->facts.quorum != NULL && i < gather->facts.endpoint_count; i++) {
        struct probe *probe = &gather->probes[i];
        if (may_mirror(probe) && probe->node->id == gather->facts.quorum->leader_id)
            send_request(probe, (struct stele_request){.header.api = STELE_API_DESCRIBE_MIRRORS,
                                                       .body.describe_mirrors.name = ""});
    }
}

static void describe_backup(struct stele_doctor_gather *gather)
{
    for (size_t i = 0; gather->facts.quorum != NULL && i < gather->facts.endpoint_count; i++) {
        struct probe *probe = &gather->probes[i];
        if (!is_usable(probe) || probe->node->id != gather->facts.quorum->leader_id)
            continue;
        const struct stele_described_setting *setting = stele_survey_setting(probe->node, "remote.backup.enable");
        const struct stele_described_setting *url = stele_survey_setting(probe->node, "remote.storage.url");
        if ((setting != NULL && setting->value != NULL && strcmp(setting->value, "true") == 0) ||
            (url != NULL && url->value != NULL && url->value[0] != 0))
            send_request(probe, (struct stele_request){.header.api = STELE_API_DESCRIBE_BACKUP});
    }
}

static void request_progress(struct stele_doctor_gather *gather)
{
    if (gather->facts.mirrors != NULL && gather->facts.mirrors->mirror_count == 0)
        return;
    for (size_t i = 0; i < gather->facts.endpoint_count; i++) {
        if (may_mirror(&gather->probes[i]))
            send_request(&gather->probes[i], (struct stele_request){.header.api = STELE_API_MIRROR_PROGRESS,
                                                                    .body.mirror_progress.name = ""});
    }
}

static bool has_unsettled_mirror(const struct stele_doctor_facts *facts)
{
    for (size_t i = 0; i < facts->node_count; i++) {
        const struct stele_mirror_progress_response *reports = facts->nodes[i].mirrored;
        for (size_t k = 0; reports != NULL && k < reports->partition_count; k++) {
            if (reports->partitions[k].state != STELE_MIRROR_COPYING ||
                stele_doctor_mirror_lags(&reports->partitions[k]))
                return true;
        }
    }
    return false;
}

static void next_phase(struct stele_doctor_gather *gather)
{
    const int64_t end_ms = gather->began_ms + 4 * gather->links.request_timeout_ms + LOOK_AGAIN_MS;
    if (gather->phase != READING) /* describing the groups gets the rest of its time */
        gather->phase_end_ms = now_ms(gather) + gather->links.request_timeout_ms;
    if (gather->phase == EXPLORING && needs_second_look(gather)) {
        gather->phase = WAITING;
        gather->phase_end_ms = gather->began_ms + LOOK_AGAIN_MS;
    } else if (gather->phase == WAITING) {
        gather->phase = LOOKING_AGAIN;
        look_again(gather);
    } else if (gather->phase < READING) {
        gather->phase = READING;
        describe_mirrors(gather);
        read_rest(gather);
        list_transactions(gather);
    } else if (gather->phase == READING) {
        gather->phase = DESCRIBING;
        describe_transactions(gather);
        describe_backup(gather);
        request_progress(gather);
        describe_groups(gather);
    } else if (gather->phase == DESCRIBING && has_unsettled_mirror(&gather->facts)) {
        gather->phase = WATCHING;
        gather->phase_end_ms = stele_min_i64(now_ms(gather) + MIRROR_WATCH_MS, end_ms);
    } else if (gather->phase < CONFIRMING) {
        const bool has_watched = gather->phase == WATCHING;
        gather->phase = CONFIRMING;
        gather->phase_end_ms = stele_min_i64(gather->phase_end_ms, end_ms);
        confirm_blockers(gather);
        if (has_watched)
            request_progress(gather);
    } else {
        gather->phase = ENDED;
    }
}

/* A link would connect again for the requests that it has not sent, so a failed one loses them before its tick. */
static int64_t tick_links(struct stele_doctor_gather *gather)
{
    int64_t deadline_ms = INT64_MAX;
    for (size_t i = 0; i < gather->facts.endpoint_count; i++) {
        struct probe *probe = &gather->probes[i];
        if (!probe->is_failed)
            stele_link_tick(&probe->link, now_ms(gather));
        if (probe->is_failed)
            disconnect(probe);
        deadline_ms = stele_min_i64(deadline_ms, stele_link_deadline(&probe->link));
    }
    return deadline_ms;
}

int64_t stele_doctor_gather_tick(struct stele_doctor_gather *gather)
{
    while (gather->phase != ENDED && !gather->has_no_memory) {
        int64_t deadline_ms = tick_links(gather);
        if (gather->pending > 0)
            return deadline_ms;
        if ((gather->phase == WAITING || gather->phase == WATCHING) && now_ms(gather) < gather->phase_end_ms)
            return gather->phase_end_ms;
        next_phase(gather);
    }
    return INT64_MAX;
}

/* Copies the address at *inout_at and moves to the next; NULL after the last. False: it is not HOST:PORT. */
static bool next_address(const char **inout_at, char out_address[STELE_ADDRESS_BYTES])
{
    char host[STELE_HOST_BYTES];
    int32_t port = 0;
    const char *at = *inout_at;
    size_t bytes = strcspn(at, ",");
    *inout_at = at[bytes] == ',' ? at + bytes + 1 : NULL;
    if (bytes >= STELE_ADDRESS_BYTES)
        return false;
    memcpy(out_address, at, bytes);
    out_address[bytes] = 0;
    return stele_address_split(out_address, host, &port) == STELE_OK && port != 0 && host[0] != 0 &&
           strpbrk(host, " \t") == NULL;
}

enum stele_err stele_doctor_gather_new(struct stele_env *env, struct stele_net *net,
                                       const struct stele_credentials *credentials, const char *bootstrap,
                                       int64_t timeout_ms, struct stele_doctor_gather **out_gather)
{
    char address[STELE_ADDRESS_BYTES];
    int count = 0;
    for (const char *at = bootstrap; at != NULL;) {
        if (!next_address(&at, address) || ++count > STELE_DOCTOR_ENDPOINTS_MAX)
            return STELE_INVALID_ARGUMENT;
    }
    struct stele_doctor_gather *gather = stele_mem_alloc(env->mem, STELE_MEM_TOOL, sizeof(*gather));
    if (gather == NULL)
        return STELE_NO_MEMORY;
    stele_arena_init(&gather->arena, env->mem, STELE_MEM_TOOL, 0);
    stele_link_group_init(&gather->links, env, net, STELE_MEM_TOOL);
    gather->links.client_id = gather->links.software_name = "stele-doctor";
    gather->links.role = STELE_ROLE_ADMIN;
    gather->links.cluster_id = "";
    gather->links.credentials = credentials;
    gather->links.request_timeout_ms = gather->links.set_up_timeout_ms = timeout_ms;
    gather->links.backoff_ms = gather->links.backoff_max_ms = timeout_ms;
    gather->links.in_flight_max = IN_FLIGHT_MAX;
    gather->links.has_scouts = true; /* to find the IP address of a host name that works, as clients do */
    gather->links.greeted = greeted;
    gather->facts = (struct stele_doctor_facts){.endpoints = gather->endpoints, .nodes = gather->nodes};
    gather->began_ms = now_ms(gather);
    gather->phase_end_ms = gather->began_ms + 2 * timeout_ms;
    for (const char *at = bootstrap; at != NULL && next_address(&at, address);)
        add_endpoint(gather, address, true);
    *out_gather = gather;
    return STELE_OK;
}

const struct stele_doctor_facts *stele_doctor_gather_facts(const struct stele_doctor_gather *gather)
{
    return gather->has_no_memory ? NULL : &gather->facts;
}

void stele_doctor_gather_free(struct stele_doctor_gather *gather)
{
    if (gather == NULL)
        return;
    for (size_t i = 0; i < gather->facts.endpoint_count; i++)
        disconnect(&gather->probes[i]);
    stele_link_group_deinit(&gather->links);
    stele_arena_deinit(&gather->arena);
    stele_mem_free(gather->links.env->mem, gather);
}
