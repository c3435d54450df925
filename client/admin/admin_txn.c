/* Admin calls for transactions: those that go to their coordinators, and those that go to a partition's leader. */
#include "client/admin/admin_listing.h"
#include "client/core/coordinator_link.h"

#include "base/sort.h"

#include <string.h>

enum { ATTEMPT_MS = 2000 };

static const char *state_name(enum stele_txn_state state)
{
    static const char *const names[] = {"Empty",        "Ongoing",        "PrepareCommit",
                                        "PrepareAbort", "CompleteCommit", "CompleteAbort"};
    return (size_t)state < STELE_ARRAY_LEN(names) ? names[state] : "Unknown";
}

/* Listing */

static void set_slice(struct stele_request *request, int32_t slice_count, int32_t slice)
{
    request->body.list_transactions.slice_count = slice_count;
    request->body.list_transactions.slice = slice;
}

static struct listing_slice read_slice(const struct stele_response *response)
{
    const struct stele_list_transactions_response *listed = &response->body.list_transactions;
    return (struct listing_slice){.err = listed->err,
                                  .message = listed->message,
                                  .partitions = listed->partitions,
                                  .partition_count = listed->partition_count,
                                  .total_partitions = listed->total_partitions,
                                  .needed_slice_count = listed->needed_slice_count,
                                  .item_count = listed->transaction_count,
                                  .has_hidden = listed->has_hidden};
}

static void make_listed(struct stele_answer_memory *memory, const struct stele_response *response, size_t index,
                        int32_t node_id, void *out_item)
{
    const struct stele_listed_transaction *from = &response->body.list_transactions.transactions[index];
    *(struct stele_txn_description *)out_item =
        (struct stele_txn_description){.transactional_id = stele_answer_text(memory, from->transactional_id),
                                       .state = state_name(from->state),
                                       .producer_id = from->producer_id,
                                       .producer_epoch = from->producer_epoch,
                                       .coordinator_id = node_id,
                                       .timeout_ms = from->timeout_ms,
                                       .open_ms = from->open_ms,
                                       .partition_count = (size_t)stele_max_i64(from->partition_count, 0),
                                       .start_time_ms = -1};
}

static int compare_ids(const void *a, const void *b)
{
    const struct stele_txn_description *left = *(void *const *)a, *right = *(void *const *)b;
    return strcmp(left->transactional_id, right->transactional_id);
}

static const struct listing_kind transactions_kind = {.noun = "transactions",
                                                      .topic = "__transaction_state",
                                                      .unsupported_text = STELE_NO_TRANSACTIONS_TEXT,
                                                      .object_bytes = sizeof(struct stele_txn_listings),
                                                      .item_bytes = sizeof(struct stele_txn_description),
                                                      .set_slice = set_slice,
                                                      .read_slice = read_slice,
                                                      .make_item = make_listed,
                                                      .compare = compare_ids};

struct stele_result stele_client__list_producers(struct stele_client *client, const int64_t *producer_ids, size_t count,
                                                 struct listing *out_listing)
{
    struct stele_request request = {
        .header.api = STELE_API_LIST_TRANSACTIONS,
        .body.list_transactions = {
            .producer_ids = producer_ids, .producer_id_count = count, .min_duration_ms = -1, .pattern = ""}};
    return stele_client__list(client, &transactions_kind, &request, out_listing);
}

struct stele_result stele_txn_list(struct stele_client *client, unsigned with,
                                   struct stele_txn_listings **out_transactions)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_transactions);
    static const int32_t open_states[] = {STELE_TXN_ONGOING, STELE_TXN_PREPARE_COMMIT, STELE_TXN_PREPARE_ABORT};
    struct stele_request request = {
        .header.api = STELE_API_LIST_TRANSACTIONS,
        .body.list_transactions = {.states = open_states,
                                   .state_count = (with & STELE_TXN_WITH_IDLE) != 0 ? 0 : STELE_ARRAY_LEN(open_states),
                                   .min_duration_ms = -1,
                                   .pattern = ""}};
    struct listing listing;
    struct stele_result result = stele_client__list(client, &transactions_kind, &request, &listing);
    if (result.code != 0)
        return result;
    *out_transactions = listing.object;
    **out_transactions =
        (struct stele_txn_listings){listing.count, (const struct stele_txn_description *const *)listing.items};
    return result;
}

void stele_txn_listings_free(struct stele_txn_listings *transactions)
{
    stele_answer_free(transactions);
}

/* One transactional id */

static int compare_partitions(const void *a, const void *b)
{
    const struct stele_partition_choice *left = *(const struct stele_partition_choice *const *)a,
                                        *right = *(const struct stele_partition_choice *const *)b;
    const int order = strcmp(left->topic, right->topic);
    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

static void take_partitions(const struct stele_describe_transaction_response *from, struct stele_txn_description *to)
{
    struct stele_answer_memory *memory = stele_answer_of(to);
    size_t total = 0;
    for (size_t i = 0; i < from->topic_count; i++)
        total += from->topics[i].partition_count;
    struct stele_partition_choice **list = stele_answer_list(memory, total);
    struct stele_partition_choice *choices = stele_answer_alloc(memory, (total + 1) * sizeof(*choices));
    for (size_t i = 0; i < from->topic_count; i++) {
        const char *topic = stele_answer_text(memory, from->topics[i].topic);
        if (memory->is_out_of_memory)
            return;
        for (size_t j = 0; j < from->topics[i].partition_count; j++, to->partition_count++) {
            choices[to->partition_count] = (struct stele_partition_choice){topic, from->topics[i].partitions[j]};
            list[to->partition_count] = &choices[to->partition_count];
        }
    }
    stele_sort(list, to->partition_count, sizeof(struct stele_partition_choice *), compare_partitions);
    to->partitions = (const struct stele_partition_choice *const *)list;
}

static void take_description(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_transaction_response *from = &response->body.describe_transaction;
    struct stele_txn_description *to = waited->arg;
    stele_waited_end(waited, from->err, from->message);
    if (from->err != STELE_OK)
        return;
    *to = (struct stele_txn_description){.state = state_name(from->state),
                                         .producer_id = from->producer_id,
                                         .producer_epoch = from->producer_epoch,
                                         .coordinator_id = waited->coordinator_id,
                                         .timeout_ms = from->timeout_ms,
                                         .open_ms = from->open_ms,
                                         .start_time_ms = from->start_time_ms};
    take_partitions(from, to);
}

static struct stele_result no_such_id(const char *transactional_id)
{
    return stele_client__failure(STELE_TRANSACTIONAL_ID_NOT_FOUND,
                                 "there is no transactional id '%.200s'; see stele txn list --all", transactional_id);
}

struct stele_result stele_client__describe_txn(struct stele_client *client, const char *transactional_id,
                                               struct stele_txn_description **out_transaction)
{
    struct stele_error error = {.text = ""};
    struct stele_request request = {.header.api = STELE_API_DESCRIBE_TRANSACTION,
                                    .body.describe_transaction.transactional_id = transactional_id};
    struct stele_txn_description *description = stele_answer_new(client, sizeof(*description));
    struct stele_waited waited = {.take = take_description, .error = &error, .arg = description};
    void *made = NULL;
    enum stele_err err = description == NULL
                             ? STELE_NO_MEMORY
                             : stele_client__wait_at_txn_coordinator(client, transactional_id, &waited, &request);
    if (err == STELE_OK)
        description->transactional_id = stele_answer_text(stele_answer_of(description), transactional_id);
    struct stele_result result = stele_answer_finish(err, &error, description, &made);
    if (result.code == 0)
        *out_transaction = made;
    return err == STELE_TRANSACTIONAL_ID_NOT_FOUND ? no_such_id(transactional_id) : result;
}

static void take_absence(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_list_transactions_response *listed = &response->body.list_transactions;
    stele_waited_end(waited, listed->err, listed->message);
    *(bool *)waited->arg = listed->total_partitions <= 0;
}

/* True only if it is certain. A listing tells whether __transaction_state exists, and unlike metadata needs no right on
 * that topic. One node's metadata may be behind, so the others confirm it. */
static bool has_no_ids(struct stele_client *client)
{
    static const int64_t no_producer = -1;
    struct stele_error error = {.text = ""};
    struct stele_request request = {
        .header.api = STELE_API_LIST_TRANSACTIONS,
        .body.list_transactions = {
            .producer_ids = &no_producer, .producer_id_count = 1, .min_duration_ms = -1, .pattern = ""}};
    bool is_absent = false;
    struct stele_waited waited = {.take = take_absence, .error = &error, .arg = &is_absent};
    struct listing listing = {.object = NULL};
    const int64_t until = stele_client__until_ms(client);
    if (stele_client__wait_briefly(client, &waited, &request, ATTEMPT_MS, until) != STELE_OK || !is_absent ||
        stele_client__list_producers(client, NULL, 0, &listing).code != 0)
        return false;
    stele_answer_free(listing.object);
    return listing.count == 0 && !listing.has_hidden;
}

/* Finding a coordinator creates __transaction_state, which a call that only reads must not do. */
struct stele_result stele_txn_describe(struct stele_client *client, const char *transactional_id,
                                       struct stele_txn_description **out_transaction)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_transaction);
    struct stele_error error = {.text = ""};
    if (transactional_id == NULL || transactional_id[0] == 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the transactional id is empty");
    const enum stele_err err = stele_client__learn_nodes(client, &error);
    if (err != STELE_OK)
        return stele_client__result(err, error.text);
    return has_no_ids(client) ? no_such_id(transactional_id)
                              : stele_client__describe_txn(client, transactional_id, out_transaction);
}

void stele_txn_description_free(struct stele_txn_description *transaction)
{
    stele_answer_free(transaction);
}

static void take_init(struct stele_waited *waited, const struct stele_response *response)
{
    stele_waited_end(waited, response->body.init_transactions.err, response->body.init_transactions.message);
}

/* InitTransactions would create an id that does not exist, so it is described first. */
struct stele_result stele_txn_terminate(struct stele_client *client, const char *transactional_id)
{
    STELE_CALL(client);
    struct stele_error error = {.text = ""};
    struct stele_txn_description *description = NULL;
    struct stele_result result = stele_txn_describe(client, transactional_id, &description);
    if (description == NULL)
        return result;
    struct stele_request request = {.header.api = STELE_API_INIT_TRANSACTIONS,
                                    .body.init_transactions = {.transactional_id = transactional_id,
                                                               .transaction_timeout_ms = description->timeout_ms,
                                                               .producer_id = -1,
                                                               .producer_epoch = -1}};
    struct stele_waited waited = {.take = take_init, .error = &error, .is_change = true};
    stele_txn_description_free(description);
    enum stele_err err = stele_client__wait_at_txn_coordinator(client, transactional_id, &waited, &request);
    if (err == STELE_INVALID_TRANSACTION_TIMEOUT) { /* the limit has been lowered; no transaction will use this one */
        request.body.init_transactions.transaction_timeout_ms = 1;
        err = stele_client__wait_at_txn_coordinator(client, transactional_id, &waited, &request);
    }
    return stele_client__result(err, error.text);
}

/* One partition */

static void make_producer(struct stele_answer_memory *memory, const struct stele_active_producer *from,
                          struct stele_producer_description *to)
{
    (void)memory;
    *to = (struct stele_producer_description){.producer_id = from->producer_id,
                                              .producer_epoch = from->producer_epoch,
                                              .last_sequence = from->last_sequence,
                                              .last_timestamp_ms = from->last_timestamp_ms,
                                              .coordinator_epoch = from->coordinator_epoch,
                                              .txn_start_offset = from->txn_first_offset};
}

static void take_producers(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_producers_response *described = &response->body.describe_producers;
    struct stele_producer_descriptions *to = waited->arg;
    if (described->result_count != 1) {
        stele_waited_end(waited, STELE_MALFORMED, NULL);
        return;
    }
    const struct stele_partition_producers *from = &described->results[0];
    const bool has_text = from->err == STELE_OK || from->message[0] != 0;
    stele_waited_end(waited, from->err, has_text ? from->message : STELE_CLIENT_ERR_TEXT(from->err, "Read"));
    to->producer_count = from->producer_count;
    STELE_ANSWER_LIST(stele_answer_of(to), to->producers, from->producer_count, from->producers,
                      struct stele_producer_description, make_producer);
}

static enum stele_err wait_at_leader(struct stele_client *client, struct stele_waited *waited,
                                     struct stele_request *request, const char *topic, int32_t partition,
                                     struct stele_uuid *out_topic_id)
{
    int32_t leader_epoch;
    const struct stele_place place = {topic, partition, out_topic_id, &leader_epoch};
    enum stele_err err = stele_client__wait_at_leader(client, waited, request, &place);
    if (err == STELE_UNSUPPORTED_VERSION && stele_client__lacks_transactions(client, waited))
        return stele_error_set(waited->error, err, STELE_NO_TRANSACTIONS_TEXT);
    return err;
}

static struct stele_result describe_producers(struct stele_client *client, const char *topic, int32_t partition,
                                              bool only_open, struct stele_producer_descriptions **out_producers)
{
    struct stele_error error = {.text = ""};
    struct stele_txn_partition wanted = {.partition = partition};
    struct stele_request request = {
        .header.api = STELE_API_DESCRIBE_PRODUCERS,
        .body.describe_producers = {.partitions = &wanted, .partition_count = 1, .only_open = only_open}};
    struct stele_waited waited = {
        .take = take_producers, .error = &error, .arg = stele_answer_new(client, sizeof(**out_producers))};
    void *made = NULL;
    enum stele_err err = waited.arg == NULL
                             ? STELE_NO_MEMORY
                             : wait_at_leader(client, &waited, &request, topic, partition, &wanted.topic_id);
    struct stele_result result = stele_answer_finish(err, &error, waited.arg, &made);
    if (result.code == 0)
        *out_producers = made;
    return result;
}

struct stele_result stele_producers_describe(struct stele_client *client, const char *topic, int32_t partition,
                                             struct stele_producer_descriptions **out_producers)
{
    STELE_CALL(client);
    STELE_REQUIRE(topic);
    STELE_REQUIRE(out_producers);
    return describe_producers(client, topic, partition, false, out_producers);
}

void stele_producer_descriptions_free(struct stele_producer_descriptions *producers)
{
    stele_answer_free(producers);
}

static void take_abort(struct stele_waited *waited, const struct stele_response *response)
{
    stele_waited_end(waited, response->body.abort_hanging_txn.err, response->body.abort_hanging_txn.message);
}

struct stele_result stele_txn_abort_hanging(struct stele_client *client, const char *topic, int32_t partition,
                                            int64_t start_offset)
{
    STELE_CALL(client);
    STELE_REQUIRE(topic);
    struct stele_error error = {.text = ""};
    struct stele_producer_descriptions *open = NULL;
    struct stele_request request = {.header.api = STELE_API_ABORT_HANGING_TXN};
    struct stele_abort_hanging_txn_request *body = &request.body.abort_hanging_txn;
    struct stele_result result = describe_producers(client, topic, partition, true, &open);
    if (open == NULL)
        return result;
    body->producer_id = -1;
    for (size_t i = 0; i < open->producer_count && start_offset >= 0; i++) {
        const struct stele_producer_description *producer = open->producers[i];
        if (producer->txn_start_offset == start_offset)
            *body = (struct stele_abort_hanging_txn_request){.partition = partition,
                                                             .producer_id = producer->producer_id,
                                                             .producer_epoch = producer->producer_epoch,
                                                             .coordinator_epoch = producer->coordinator_epoch,
                                                             .txn_first_offset = start_offset};
    }
    stele_producer_descriptions_free(open);
    if (body->producer_id < 0)
        return stele_client__failure(STELE_NOT_FOUND,
                                     "no open transaction starts at offset %lld of %.250s-%d; see stele txn list",
                                     (long long)start_offset, topic, partition);
    struct stele_waited waited = {.take = take_abort, .error = &error, .is_change = true};
    enum stele_err err = wait_at_leader(client, &waited, &request, topic, partition, &body->topic_id);
    return stele_client__result(err, error.text);
}
