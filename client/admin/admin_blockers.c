/* Finds the transactions that block read_committed consumers, and tells which of them hang.
 *
 *  1. Every node names the oldest open transaction of each partition that it leads (ReplicaHealth).
 *  2. The coordinators list those producer ids. A blocker that no open transaction accounts for is a suspect.
 *  3. The nodes are asked again. A coordinator completes a transaction only after its markers are committed, so one
 *     that ended normally between steps 1 and 2 is gone by now. A suspect that its partition's leader still has hangs.
 * A deposed coordinator or leader serves old state, so a suspect is only unverified unless both are confirmed.
 */
#include "client/admin/admin_leaders.h"
#include "client/admin/admin_listing.h"
#include "client/core/coordinator_link.h"

#include "base/guard.h"
#include "base/sort.h"

#include <string.h>

enum {
    ATTEMPT_MS = 3000,
    YOUNG_MS = 1000, /* a younger transaction is not worth a request of its own */
};

struct blocker {
    struct stele_txn_blocker shown;
    int32_t node_id;
    bool is_seen_again;
};

struct search {
    struct stele_client *client;
    const char *const *topics;
    struct stele_txn_blockers *answer; /* the memory of everything here */
    struct blocker *blockers;          /* sorted after step 2 */
    size_t count, capacity;
    int32_t node_id; /* that is being asked */
    bool is_again;
    /* The id that was described last. Step 2 takes the blockers in the order of their producer ids. */
    const char *described_id;
    struct stele_txn_description *described; /* NULL: see the result */
    struct stele_result described_result;
};

/* Steps 1 and 3 */

static bool is_wanted(const struct search *search, const char *topic)
{
    for (const char *const *at = search->topics; at != NULL && *at != NULL; at++) {
        if (strcmp(*at, topic) == 0)
            return true;
    }
    return search->topics == NULL;
}

static int compare_numbers(int64_t left, int64_t right)
{
    return (left > right) - (left < right);
}

static int compare_blockers(const void *a, const void *b)
{
    const struct blocker *left = a, *right = b;
    int order = strcmp(left->shown.topic, right->shown.topic);
    order = order != 0 ? order : compare_numbers(left->shown.partition, right->shown.partition);
    order = order != 0 ? order : compare_numbers(left->shown.start_offset, right->shown.start_offset);
    order = order != 0 ? order : compare_numbers(left->shown.producer_id, right->shown.producer_id);
    return order != 0 ? order : compare_numbers(left->node_id, right->node_id);
}

static void see_again(struct search *search, const struct blocker *seen)
{
    for (size_t low = 0, high = search->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const int order = compare_blockers(&search->blockers[middle], seen);
        search->blockers[middle].is_seen_again |= order == 0;
        if (order <= 0)
            low = middle + 1;
        else
            high = middle;
    }
}

static void add(struct search *search, struct blocker seen)
{
    struct stele_answer_memory *memory = stele_answer_of(search->answer);
    if (search->count == search->capacity) {
        struct blocker *grown = stele_answer_alloc(memory, (2 * search->count + 8) * sizeof(*grown));
        if (grown == NULL)
            return;
        if (search->count > 0)
            memcpy(grown, search->blockers, search->count * sizeof(*grown));
        search->blockers = grown;
        search->capacity = 2 * search->count + 8;
    }
    seen.shown.topic = stele_answer_text(memory, seen.shown.topic);
    if (seen.shown.topic != NULL)
        search->blockers[search->count++] = seen;
}

static void take_health(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_replica_health_response *health = &response->body.replica_health;
    struct search *search = waited->arg;
    stele_waited_end(waited, health->err, health->message);
    for (size_t i = 0; i < health->replica_count; i++) {
        const struct stele_replica_health *replica = &health->replicas[i];
        if (replica->blocker_count == 0 || !is_wanted(search, replica->topic))
            continue;
        const struct blocker seen = {.shown = {.topic = replica->topic,
                                               .partition = replica->partition,
                                               .start_offset = replica->blockers[0].txn_first_offset,
                                               .blocked_ms = replica->blocked_ms,
                                               .producer_id = replica->blockers[0].producer_id,
                                               .producer_epoch = replica->blockers[0].producer_epoch,
                                               .status = STELE_BLOCKER_LIVE,
                                               .reason = ""},
                                     .node_id = search->node_id};
        if (search->is_again)
            see_again(search, &seen);
        else
            add(search, seen);
    }
}

/* Errors: those that are not a matter of this node alone. */
static enum stele_err ask_node(struct search *search, struct stele_client_node *node, int32_t node_id,
                               struct stele_error *error)
{
    struct stele_client *client = search->client;
    struct stele_request request = {.header.api = STELE_API_REPLICA_HEALTH};
    struct stele_waited waited = {.node = node, .take = take_health, .error = error, .arg = search};
    search->node_id = node_id;
    if (stele_client__wait_briefly(client, &waited, &request, ATTEMPT_MS, stele_client__until_ms(client)) == STELE_OK)
        return stele_client__lacks_transactions(client, &waited)
                   ? stele_error_set(error, STELE_UNSUPPORTED_VERSION, STELE_NO_TRANSACTIONS_TEXT)
                   : STELE_OK;
    enum stele_err err = stele_client__explain_missing(client, &waited, STELE_NO_TRANSACTIONS_TEXT);
    if (stele_err_class(err) != STELE_CLASS_RETRIABLE || err == STELE_NO_MEMORY)
        return err;
    search->answer->unchecked_count++;
    search->answer->unchecked_reason = stele_answer_text(stele_answer_of(search->answer), error->text);
    return STELE_OK;
}

static enum stele_err ask_nodes(struct search *search, struct stele_error *error)
{
    struct stele_client *client = search->client;
    enum stele_err err = client->node_count == 0 ? ask_node(search, &client->any, -1, error) : STELE_OK;
    for (struct stele_list *at = client->nodes.next; at != &client->nodes && err == STELE_OK; at = at->next) {
        struct stele_client_node *node = STELE_CONTAINER_OF(at, struct stele_client_node, link);
        if (!node->is_absent || search->answer->offline_count > 0) /* it may have led that partition */
            err = ask_node(search, client->is_cluster ? node : &client->any, node->node_id, error);
    }
    return err;
}

/* Step 2 */

static const char coordinator_is_changing[] = "a transaction coordinator or its ISR is changing";

static void set_status(struct search *search, struct stele_txn_blocker *blocker, int status, const char *reason)
{
    blocker->status = status;
    blocker->reason = stele_answer_text(stele_answer_of(search->answer), reason);
}

static bool has_partition(const struct stele_txn_description *transaction, const struct stele_txn_blocker *blocker)
{
    for (size_t low = 0, high = transaction->partition_count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const struct stele_partition_choice *choice = transaction->partitions[middle];
        int order = strcmp(choice->topic, blocker->topic);
        order = order != 0 ? order : compare_numbers(choice->partition, blocker->partition);
        if (order == 0)
            return true;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

/* In the first protocol one epoch serves many transactions, so the open one may be a later one. */
static void check_partition(struct search *search, struct stele_txn_blocker *blocker,
                            const struct stele_txn_description *listed)
{
    const char *transactional_id = listed->transactional_id;
    if (search->described_id != transactional_id) {
        stele_txn_description_free(search->described);
        search->described = NULL;
        search->described_id = transactional_id;
        search->described_result = stele_client__describe_txn(search->client, transactional_id, &search->described);
    }
    if (search->described == NULL)
        set_status(search, blocker, STELE_BLOCKER_UNVERIFIED, search->described_result.text);
    /* A description hides the internal topic from a user who may not describe it. */
    else if (has_partition(search->described, blocker) || strcmp(blocker->topic, "__consumer_offsets") == 0)
        return;
    else if (search->client->is_cluster && search->described->coordinator_id != listed->coordinator_id &&
             STELE_GUARD(157))
        set_status(search, blocker, STELE_BLOCKER_UNVERIFIED, coordinator_is_changing);
    else
        set_status(search, blocker, STELE_BLOCKER_HANGING, "the producer's open transaction lacks this partition");
}

static void judge(struct search *search, struct stele_txn_blocker *blocker, const struct stele_txn_description *listed,
                  bool has_hidden)
{
    if (listed == NULL && has_hidden) {
        set_status(search, blocker, STELE_BLOCKER_UNVERIFIED, "this user may not describe every transactional id");
        return;
    }
    if (listed == NULL) {
        set_status(search, blocker, STELE_BLOCKER_HANGING, "no coordinator knows the producer id");
        return;
    }
    const bool is_ongoing = strcmp(listed->state, "Ongoing") == 0;
    blocker->transactional_id = stele_answer_text(stele_answer_of(search->answer), listed->transactional_id);
    if (is_ongoing ? listed->producer_epoch != blocker->producer_epoch : strncmp(listed->state, "Prepare", 7) != 0)
        set_status(search, blocker, STELE_BLOCKER_HANGING, "its coordinator has finished it");
    else if (is_ongoing && blocker->blocked_ms >= YOUNG_MS)
        check_partition(search, blocker, listed);
}

static int compare_producers(const void *a, const void *b)
{
    const struct stele_txn_description *left = *(void *const *)a, *right = *(void *const *)b;
    return compare_numbers(left->producer_id, right->producer_id);
}

/* `listing` is sorted by producer id. */
static const struct stele_txn_description *find_producer(const struct listing *listing, int64_t producer_id)
{
    for (size_t low = 0, high = listing->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const struct stele_txn_description *listed = listing->items[middle];
        if (listed->producer_id == producer_id)
            return listed;
        if (listed->producer_id < producer_id)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

static int compare_by_producer(const void *a, const void *b)
{
    const struct blocker *left = a, *right = b;
    return compare_numbers(left->shown.producer_id, right->shown.producer_id);
}

static bool has_suspect(const struct search *search)
{
    for (size_t i = 0; i < search->count; i++) {
        if (search->blockers[i].shown.status == STELE_BLOCKER_HANGING)
            return true;
    }
    return false;
}

/* A deposed coordinator does not learn of later transactions. Any of them may own a producer id that none has listed.
 */
static void check_coordinators(struct search *search, const struct listing *listing)
{
    const struct stele_claimed_leaders coordinators = {
        .topic = "__transaction_state", .count = listing->partition_count, .node_ids = listing->coordinators};
    const enum stele_err err = stele_client__confirm_leaders(search->client, &coordinators);
    for (size_t i = 0; i < search->count && err != STELE_OK; i++) {
        if (search->blockers[i].shown.status == STELE_BLOCKER_HANGING)
            set_status(search, &search->blockers[i].shown, STELE_BLOCKER_UNVERIFIED,
                       err == STELE_TOPIC_AUTHORIZATION_FAILED
                           ? "this user may not describe the topic __transaction_state"
                           : coordinator_is_changing);
    }
}

static void ask_coordinators(struct search *search)
{
    struct listing listing = {.object = NULL};
    int64_t *ids = stele_answer_alloc(stele_answer_of(search->answer), search->count * sizeof(*ids));
    size_t id_count = 0;
    if (ids == NULL)
        return;
    stele_sort(search->blockers, search->count, sizeof(search->blockers[0]), compare_by_producer);
    for (size_t i = 0; i < search->count; i++) {
        if (id_count == 0 || ids[id_count - 1] != search->blockers[i].shown.producer_id)
            ids[id_count++] = search->blockers[i].shown.producer_id;
    }
    const struct stele_result result = stele_client__list_producers(search->client, ids, id_count, &listing);
    stele_sort(listing.items, listing.count, sizeof(void *), compare_producers);
    for (size_t i = 0; i < search->count; i++) {
        struct stele_txn_blocker *blocker = &search->blockers[i].shown;
        if (result.code != 0)
            set_status(search, blocker, STELE_BLOCKER_UNVERIFIED, result.text);
        else
            judge(search, blocker, find_producer(&listing, blocker->producer_id), listing.has_hidden);
    }
    if (has_suspect(search) && STELE_GUARD(158))
        check_coordinators(search, &listing);
    stele_txn_description_free(search->described);
    stele_answer_free(listing.object);
}

/* Step 3 */

/* A deposed leader does not learn of later markers. */
static void check_leader(struct search *search, struct blocker *blocker)
{
    const struct stele_claimed_leaders leader = {
        .topic = blocker->shown.topic, .first = blocker->shown.partition, .count = 1, .node_ids = &blocker->node_id};
    if (stele_client__confirm_leaders(search->client, &leader) != STELE_OK)
        set_status(search, &blocker->shown, STELE_BLOCKER_UNVERIFIED, "the partition's leader or ISR is changing");
}

/* The coordinator of a mirrored transaction is at the source, and its producer id means nothing here. */
static void excuse_mirrored(struct search *search)
{
    struct stele_topic_descriptions *described = NULL;
    for (size_t i = 0; i < search->count; i++) {
        struct stele_txn_blocker *shown = &search->blockers[i].shown;
        const char *const topics[] = {shown->topic, NULL};
        if (shown->status != STELE_BLOCKER_HANGING)
            continue;
        if (described == NULL || described->topic_count != 1 || strcmp(described->topics[0]->name, shown->topic) != 0) {
            stele_topic_descriptions_free(described);
            described = NULL;
            (void)stele_topic_describe(search->client, topics, &described);
        }
        if (described != NULL && described->topic_count == 1 && described->topics[0]->mirror != NULL) {
            shown->transactional_id = NULL;
            set_status(search, shown, STELE_BLOCKER_UNVERIFIED, "it is mirrored: the source or a promotion ends it");
        }
    }
    stele_topic_descriptions_free(described);
}

static enum stele_err confirm_suspects(struct search *search, struct stele_error *error)
{
    size_t kept = 0;
    search->is_again = has_suspect(search);
    if (!search->is_again || !STELE_GUARD(279))
        return STELE_OK;
    const size_t unchecked_before = search->answer->unchecked_count;
    search->answer->unchecked_count = 0;
    enum stele_err err = ask_nodes(search, error);
    if (unchecked_before > search->answer->unchecked_count)
        search->answer->unchecked_count = unchecked_before;
    for (size_t i = 0; i < search->count && err == STELE_OK; i++) {
        struct blocker *blocker = &search->blockers[i];
        if (blocker->shown.status == STELE_BLOCKER_HANGING && !blocker->is_seen_again)
            continue;
        if (blocker->shown.status == STELE_BLOCKER_HANGING)
            check_leader(search, blocker);
        search->blockers[kept++] = *blocker;
    }
    search->count = kept;
    return err;
}

static void take_metadata(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_metadata_response *metadata = &response->body.metadata;
    struct search *search = waited->arg;
    stele_waited_end(waited,
                     metadata->err != STELE_OK ? metadata->err : stele_client__take_all_nodes(search->client, metadata),
                     NULL);
    search->answer->offline_count = 0;
    for (size_t i = 0; i < metadata->topic_count; i++) {
        const struct stele_metadata_topic *topic = &metadata->topics[i];
        if (!is_wanted(search, topic->name))
            continue;
        for (size_t k = 0; k < topic->partition_count; k++)
            search->answer->offline_count += !stele_metadata__names_node(metadata, topic->partitions[k].leader_id);
    }
}

static enum stele_err run(struct search *search, struct stele_error *error)
{
    struct stele_waited waited = {.take = take_metadata, .error = error, .arg = search};
    struct stele_request request = {.header.api = STELE_API_METADATA, .body.metadata.all_topics = true};
    enum stele_err err = stele_client__wait_for(search->client, &waited, &request);
    search->answer->unchecked_reason = "";
    if (err == STELE_OK)
        err = ask_nodes(search, error);
    if (err == STELE_OK && search->count > 0) {
        ask_coordinators(search);
        stele_sort(search->blockers, search->count, sizeof(search->blockers[0]), compare_blockers);
        excuse_mirrored(search);
        err = confirm_suspects(search, error);
    }
    const struct stele_txn_blocker **list = stele_answer_list(stele_answer_of(search->answer), search->count);
    for (size_t i = 0; list != NULL && i < search->count; i++)
        list[i] = &search->blockers[i].shown;
    search->answer->blockers = list;
    search->answer->blocker_count = search->count;
    return err;
}

struct stele_result stele_txn_find_blockers(struct stele_client *client, const char *const *topics,
                                            struct stele_txn_blockers **out_blockers)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_blockers);
    struct stele_error error = {.text = ""};
    struct search search = {
        .client = client, .topics = topics, .answer = stele_answer_new(client, sizeof(**out_blockers))};
    void *made = NULL;
    enum stele_err err = search.answer == NULL ? STELE_NO_MEMORY : run(&search, &error);
    struct stele_result result =
        stele_answer_finish(stele_client__unless_woken(client, err, &error), &error, search.answer, &made);
    if (result.code == 0)
        *out_blockers = made;
    return result;
}

void stele_txn_blockers_free(struct stele_txn_blockers *blockers)
{
    stele_answer_free(blockers);
}
