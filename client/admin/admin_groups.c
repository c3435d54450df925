/* Admin calls that go to the coordinator of one group, and finding a coordinator. */
#include "client/admin/admin_internal.h"
#include "client/admin/admin_shares.h"
#include "client/core/coordinator_link.h"
#include "client/core/group_member.h"

enum {
    /* A failover takes a few hundred milliseconds, so retries come sooner than retry.backoff.ms. */
    BACKOFF_FIRST_MS = 20,
    BACKOFF_MAX_MS = 250,
    FIND_ATTEMPT_MS = 2000,
    ATTEMPT_MS = 10000,
};

struct stele_result stele_client__check_offsets(const struct stele_topic_offset *offsets, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct stele_topic_offset *offset = &offsets[i];
        if (offset->topic == NULL)
            return stele_client__failure(STELE_INVALID_ARGUMENT, "cannot commit: a topic is NULL");
        if (offset->offset < 0)
            return stele_client__failure(STELE_INVALID_ARGUMENT, "cannot commit %.250s-%d: offset %lld is negative",
                                         offset->topic, offset->partition, (long long)offset->offset);
    }
    return stele_client__result(STELE_OK, "");
}

const char *stele_client__group_state(enum stele_group_state state)
{
    static const char *const names[] = {"Empty",  "Assigning",          "Reconciling",
                                        "Stable", "PreparingRebalance", "CompletingRebalance"};
    return (size_t)state < STELE_ARRAY_LEN(names) ? names[state] : "Unknown";
}

/* Finding the coordinator */

static void take_nodes(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_metadata_response *metadata = &response->body.metadata;
    enum stele_err err = metadata->err;
    if (err == STELE_OK)
        err = stele_client__take_all_nodes(waited->arg, metadata);
    stele_waited_end(waited, err, NULL);
}

enum stele_err stele_client__learn_nodes(struct stele_client *client, struct stele_error *error)
{
    struct stele_waited waited = {.take = take_nodes, .error = error, .arg = client};
    struct stele_request request = {.header.api = STELE_API_METADATA};
    return stele_client__wait_for(client, &waited, &request);
}

bool stele_client__wait_for_groups(struct stele_client *client, struct stele_backoff *backoff, enum stele_err err,
                                   int64_t until)
{
    if (stele_err_class(err) != STELE_CLASS_RETRIABLE || err == STELE_CANCELLED)
        return false;
    stele_backoff_next(backoff, client->env, BACKOFF_FIRST_MS, BACKOFF_MAX_MS);
    if (backoff->at_ms >= until)
        return false;
    (void)stele_client__pause(client, backoff->at_ms);
    return true;
}

enum stele_err stele_client__explain_missing(struct stele_client *client, struct stele_waited *waited,
                                             const char *missing_text)
{
    if (waited->err == STELE_UNSUPPORTED_VERSION && waited->error->text[0] == 0)
        return stele_error_set(waited->error, waited->err, "%s", missing_text);
    return stele_client__explain(client, waited);
}

bool stele_client__lacks_transactions(const struct stele_client *client, const struct stele_waited *waited)
{
    const struct stele_client_node *node = waited->node != NULL ? waited->node : &client->any;
    return node->links[waited->purpose].is_unserved[STELE_API_INDEX_END_TXN];
}

enum stele_err stele_client__require_shares(struct stele_client *client, struct stele_client_node *node,
                                            struct stele_error *error)
{
    struct stele_waited waited = {.node = node, .take = take_nodes, .error = error, .arg = client};
    struct stele_request request = {.header.api = STELE_API_METADATA};
    const enum stele_err err = node == NULL ? stele_client__wait_for(client, &waited, &request)
                                            : stele_client__wait_briefly(client, &waited, &request, FIND_ATTEMPT_MS,
                                                                         stele_client__until_ms(client));
    const struct stele_client_node *reached = waited.node != NULL ? waited.node : &client->any;
    if (err == STELE_OK && reached->links[waited.purpose].is_unserved[STELE_API_INDEX_SHARE_FETCH])
        return stele_error_set(error, STELE_UNSUPPORTED_VERSION, STELE_NO_SHARES_TEXT);
    return err;
}

static bool is_for_shares(const struct stele_request *request)
{
    return (request->header.api == STELE_API_OFFSET_COMMIT && request->body.offset_commit.is_share) ||
           (request->header.api == STELE_API_OFFSET_DELETE && request->body.offset_delete.is_share);
}

struct search {
    bool is_for_transactions;
    int32_t node_id;
    struct stele_client *client;
    struct stele_client_node *coordinator;
};

static void take_coordinator(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_find_coordinator_response *found = &response->body.find_coordinator;
    struct search *search = waited->arg;
    struct stele_client *client = search->client;
    if (search->is_for_transactions && stele_client__lacks_transactions(client, waited)) {
        stele_waited_end(waited, STELE_UNSUPPORTED_VERSION, STELE_NO_TRANSACTIONS_TEXT);
        return;
    }
    search->node_id = found->node_id;
    struct stele_metadata_node node = {.node_id = found->node_id, .host = found->host, .port = found->port};
    enum stele_err err = found->err == STELE_OK ? stele_client__take_nodes(client, &node, 1) : found->err;
    search->coordinator = client->is_cluster ? stele_client__node(client, found->node_id) : &client->any;
    if (err == STELE_OK && search->coordinator == NULL)
        err = STELE_COORDINATOR_NOT_AVAILABLE;
    stele_waited_end(waited, err, found->message);
}

/* One attempt. After a failure the nodes are asked in turn, since the one asked last may be cut off. */
static enum stele_err find_coordinator(struct stele_client *client, const struct stele_find_coordinator_request *key,
                                       bool is_retry, int64_t until, struct stele_waited *waited)
{
    struct search search = {.is_for_transactions = key->transactional_id != NULL, .client = client};
    struct stele_waited finding = {.node = is_retry && client->is_cluster ? stele_client__next_node(client) : NULL,
                                   .take = take_coordinator,
                                   .error = waited->error,
                                   .arg = &search};
    struct stele_request request = {.header.api = STELE_API_FIND_COORDINATOR, .body.find_coordinator = *key};
    waited->err = stele_client__wait_briefly(client, &finding, &request, FIND_ATTEMPT_MS, until);
    waited->node = waited->err == STELE_OK ? search.coordinator : finding.node;
    waited->coordinator_id = search.node_id;
    return waited->err;
}

/* Only the message tells a coordinator that moved after the append from a node that never was the coordinator. */
static bool may_have_been_appended(const struct stele_waited *waited, enum stele_err err)
{
    if (err == STELE_NOT_COORDINATOR)
        return strstr(waited->error->text, "does not lead") == NULL &&
               strstr(waited->error->text, "does not exist yet") == NULL;
    return waited->call.is_sent && stele_err_class(err) == STELE_CLASS_RETRIABLE &&
           err != STELE_COORDINATOR_LOAD_IN_PROGRESS;
}

static enum stele_err wait_at(struct stele_client *client, const struct stele_find_coordinator_request *key,
                              struct stele_waited *waited, struct stele_request *request)
{
    int64_t until = stele_client__until_ms(client);
    struct stele_backoff backoff = {0};
    struct stele_error told = {.text = ""};
    enum stele_err err = client->node_count == 0 ? stele_client__learn_nodes(client, waited->error) : STELE_OK;
    if (err != STELE_OK)
        return err;
    do {
        err = find_coordinator(client, key, backoff.attempts > 0, until, waited);
        if (err == STELE_OK && is_for_shares(request))
            waited->err = err = stele_client__require_shares(client, waited->node, waited->error);
        if (err == STELE_OK) {
            err = stele_client__wait_briefly(client, waited, request, ATTEMPT_MS, until);
            waited->is_repeated = waited->is_repeated || may_have_been_appended(waited, err);
        }
        if (err == STELE_OK)
            return err;
        if (waited->error->text[0] != 0)
            told = *waited->error;
    } while (stele_client__wait_for_groups(client, &backoff, err, until));
    if (told.text[0] == 0)
        return stele_client__explain_missing(
            client, waited, key->transactional_id != NULL ? STELE_NO_TRANSACTIONS_TEXT : STELE_NO_GROUPS_TEXT);
    return stele_error_set(waited->error, told.err, "%.400s%s", told.text,
                           waited->is_repeated && waited->is_change ? "; an earlier attempt may have succeeded" : "");
}

static enum stele_err wait_at_coordinator(struct stele_client *client, const char *group_id,
                                          struct stele_waited *waited, struct stele_request *request)
{
    const struct stele_find_coordinator_request key = {.group_id = group_id};
    if (group_id == NULL || group_id[0] == 0)
        return stele_error_set(waited->error, STELE_INVALID_GROUP_ID, "the group id is empty");
    return wait_at(client, &key, waited, request);
}

enum stele_err stele_client__wait_at_txn_coordinator(struct stele_client *client, const char *transactional_id,
                                                     struct stele_waited *waited, struct stele_request *request)
{
    const struct stele_find_coordinator_request key = {.group_id = "", .transactional_id = transactional_id};
    if (transactional_id == NULL || transactional_id[0] == 0)
        return stele_error_set(waited->error, STELE_INVALID_ARGUMENT, "the transactional id is empty");
    return wait_at(client, &key, waited, request);
}

/* Runs a request whose response becomes an object of `bytes`; `take` finds it in waited->arg. */
static struct stele_result ask_coordinator(struct stele_client *client, const char *group_id,
                                           struct stele_waited waited, struct stele_request *request, size_t bytes,
                                           void **out_object)
{
    struct stele_error error = {.text = ""};
    waited.error = &error;
    waited.arg = stele_answer_new(client, bytes);
    enum stele_err err = waited.arg == NULL ? STELE_NO_MEMORY : wait_at_coordinator(client, group_id, &waited, request);
    return stele_answer_finish(err, &error, waited.arg, out_object);
}

/* Describing */

static const struct stele_window_description *make_window(struct stele_answer_memory *memory,
                                                          const struct stele_share_progress *from)
{
    struct stele_window_description *to = stele_answer_alloc(memory, sizeof(*to));
    if (to != NULL)
        *to = (struct stele_window_description){.start_offset = from->start_offset,
                                                .end_offset = from->end_offset,
                                                .retry_records = from->retry_records,
                                                .finished_records = from->finished_records,
                                                .archiving_records = from->archiving_records,
                                                .start_delivery_count = from->start_delivery_count,
                                                .failed_records = from->failed_records,
                                                .dead_letters = from->dead_letters,
                                                .acquired_records = from->acquired_records,
                                                .is_full = from->is_full,
                                                .start_holder = stele_answer_text(memory, from->start_holder),
                                                .start_age_ms = from->start_age_ms,
                                                .text = stele_answer_text(memory, from->message),
                                                .deleted_records = from->deleted_records};
    return to;
}

static void make_offset(struct stele_answer_memory *memory, const struct stele_group_offset *from,
                        struct stele_committed_offset *to)
{
    *to =
        (struct stele_committed_offset){.topic = stele_answer_text(memory, from->topic),
                                        .partition = from->partition,
                                        .offset = from->offset,
                                        .leader_epoch = from->leader_epoch,
                                        .metadata = stele_answer_text(memory, from->metadata),
                                        .commit_time_ms = from->commit_time_ms,
                                        .high_watermark = from->high_watermark,
                                        .lag_records = from->lag_records,
                                        .lag_ms = from->lag_ms,
                                        .window = from->share_count > 0 ? make_window(memory, &from->shares[0]) : NULL};
}

static void make_topic(struct stele_answer_memory *memory, const struct stele_topic_partitions *from,
                       struct stele_assigned_topic *to)
{
    int32_t *partitions = stele_answer_alloc(memory, (from->partition_count + 1) * sizeof(*partitions));
    for (size_t i = 0; partitions != NULL && i < from->partition_count; i++)
        partitions[i] = from->partitions[i];
    *to = (struct stele_assigned_topic){.topic = stele_answer_text(memory, from->topic),
                                        .topic_id = stele_answer_uuid(memory, &from->topic_id),
                                        .partition_count = from->partition_count,
                                        .partitions = partitions};
}

static const struct stele_assigned_topic *const *make_topics(struct stele_answer_memory *memory,
                                                             const struct stele_topic_partitions *from, size_t count)
{
    const struct stele_assigned_topic *const *topics;
    STELE_ANSWER_LIST(memory, topics, count, from, struct stele_assigned_topic, make_topic);
    return topics;
}

static void make_member(struct stele_answer_memory *memory, const struct stele_group_member *from,
                        struct stele_group_member_description *to)
{
    const char **topics = stele_answer_list(memory, from->topic_count);
    for (size_t i = 0; topics != NULL && i < from->topic_count; i++)
        topics[i] = stele_answer_text(memory, from->topics[i]);
    *to = (struct stele_group_member_description){.member_id = stele_answer_text(memory, from->member_id),
                                                  .instance_id = stele_answer_text(memory, from->instance_id),
                                                  .rack = stele_answer_text(memory, from->rack),
                                                  .client_id = stele_answer_text(memory, from->client_id),
                                                  .client_host = stele_answer_text(memory, from->client_host),
                                                  .member_epoch = from->member_epoch,
                                                  .topic_count = from->topic_count,
                                                  .topics = topics,
                                                  .pattern = stele_answer_text(memory, from->pattern),
                                                  .assignment_count = from->assignment_count,
                                                  .revoking_count = from->revoking_count,
                                                  .target_count = from->target_count,
                                                  .assignment =
                                                      make_topics(memory, from->assignment, from->assignment_count),
                                                  .revoking = make_topics(memory, from->revoking, from->revoking_count),
                                                  .target = make_topics(memory, from->target, from->target_count)};
}

static void make_rebalance(struct stele_answer_memory *memory, const struct stele_group_rebalance *from,
                           struct stele_rebalance_description *to)
{
    *to = (struct stele_rebalance_description){.time_ms = from->time_ms,
                                               .group_epoch = from->group_epoch,
                                               .cause = stele_answer_text(memory, from->cause),
                                               .detail = stele_answer_text(memory, from->detail),
                                               .member_count = from->member_count,
                                               .duration_ms = from->duration_ms};
}

static void take_group(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_describe_group_response *from = &response->body.describe_group;
    struct stele_group_description *to = waited->arg;
    struct stele_answer_memory *memory = stele_answer_of(to);
    stele_waited_end(waited, from->err, from->message);
    if (from->err != STELE_OK)
        return;
    *to = (struct stele_group_description){.state = stele_client__group_state(from->state),
                                           .group_epoch = from->group_epoch,
                                           .assignment_epoch = from->assignment_epoch,
                                           .assignor = stele_answer_text(memory, from->assignor),
                                           .coordinator_id = from->coordinator_id,
                                           .member_count = from->member_count,
                                           .offset_count = from->offset_count,
                                           .rebalance_count = from->rebalance_count,
                                           .is_share = from->is_share};
    if (from->protocol_type != NULL && from->protocol_type[0] != 0)
        to->protocol_type = stele_answer_text(memory, from->protocol_type);
    STELE_ANSWER_LIST(memory, to->members, from->member_count, from->members, struct stele_group_member_description,
                      make_member);
    STELE_ANSWER_LIST(memory, to->offsets, from->offset_count, from->offsets, struct stele_committed_offset,
                      make_offset);
    STELE_ANSWER_LIST(memory, to->rebalances, from->rebalance_count, from->rebalances,
                      struct stele_rebalance_description, make_rebalance);
}

struct stele_result stele_group_describe(struct stele_client *client, const char *group_id, unsigned with,
                                         struct stele_group_description **out_group)
{
    STELE_CALL(client);
    STELE_REQUIRE(out_group);
    struct stele_request request = {
        .header.api = STELE_API_DESCRIBE_GROUP,
        .body.describe_group = {.group_id = group_id, .with_lag = (with & STELE_GROUP_WITH_LAG) != 0}};
    void *made = NULL;
    struct stele_result result = ask_coordinator(client, group_id, (struct stele_waited){.take = take_group}, &request,
                                                 sizeof(**out_group), &made);
    struct stele_group_description *group = made;
    if (group == NULL)
        return result;
    group->group_id = stele_answer_text(stele_answer_of(group), group_id);
    if (group->group_id == NULL) {
        stele_answer_free(group);
        return stele_client__result(STELE_NO_MEMORY, "");
    }
    *out_group = group;
    return result;
}

void stele_group_description_free(struct stele_group_description *group)
{
    stele_answer_free(group);
}

static void take_deletion(struct stele_waited *waited, const struct stele_response *response)
{
    stele_waited_end(waited, response->body.delete_group.err, response->body.delete_group.message);
}

struct stele_result stele_group_delete(struct stele_client *client, const char *group_id)
{
    STELE_CALL(client);
    struct stele_error error = {.text = ""};
    struct stele_waited waited = {
        .take = take_deletion, .error = &error, .is_change = true, .gone_err = STELE_GROUP_ID_NOT_FOUND};
    struct stele_request request = {.header.api = STELE_API_DELETE_GROUP, .body.delete_group.group_id = group_id};
    enum stele_err err = wait_at_coordinator(client, group_id, &waited, &request);
    return stele_client__result(err, error.text);
}

/* Offsets */

/* NULL with *out_result set. */
static struct stele_group_partition *copy_choices(struct stele_client *client,
                                                  const struct stele_partition_choice *choices, size_t count,
                                                  struct stele_result *out_result)
{
    for (size_t i = 0; i < count; i++) {
        if (choices[i].topic == NULL) {
            *out_result = stele_client__failure(STELE_INVALID_ARGUMENT, "a topic is NULL");
            return NULL;
        }
    }
    struct stele_group_partition *partitions =
        stele_mem_array(client->env->mem, STELE_MEM_CLIENT, count, sizeof(*partitions));
    for (size_t i = 0; partitions != NULL && i < count; i++)
        partitions[i] = (struct stele_group_partition){choices[i].topic, choices[i].partition};
    *out_result = stele_client__result(partitions == NULL ? STELE_NO_MEMORY : STELE_OK, "");
    return partitions;
}

static void take_offsets(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_offset_fetch_response *from = &response->body.offset_fetch;
    struct stele_committed_offsets *to = waited->arg;
    enum stele_err err = from->err;
    for (size_t i = 0; i < from->offset_count && err == STELE_OK; i++)
        err = from->offsets[i].is_denied != 0 ? STELE_TOPIC_AUTHORIZATION_FAILED : STELE_OK;
    stele_waited_end(waited, err, from->message);
    to->offset_count = from->offset_count;
    STELE_ANSWER_LIST(stele_answer_of(to), to->offsets, from->offset_count, from->offsets,
                      struct stele_committed_offset, make_offset);
}

struct stele_result stele_group_offsets(struct stele_client *client, const char *group_id,
                                        const struct stele_partition_choice *partitions, size_t count,
                                        struct stele_committed_offsets **out_offsets)
{
    STELE_CALL(client);
    STELE_REQUIRE_ARRAY(partitions, partitions != NULL ? count : 0);
    STELE_REQUIRE(out_offsets);
    struct stele_result result;
    void *made = NULL;
    count = partitions == NULL ? 0 : count;
    struct stele_group_partition *wanted = copy_choices(client, partitions, count, &result);
    if (wanted == NULL)
        return result;
    struct stele_request request = {.header.api = STELE_API_OFFSET_FETCH,
                                    .body.offset_fetch = {.group_id = group_id,
                                                          .member_id = "",
                                                          .member_epoch = -1,
                                                          .all_partitions = partitions == NULL,
                                                          .partitions = wanted,
                                                          .partition_count = count}};
    result = ask_coordinator(client, group_id, (struct stele_waited){.take = take_offsets}, &request,
                             sizeof(**out_offsets), &made);
    stele_mem_free(client->env->mem, wanted);
    if (result.code == 0)
        *out_offsets = made;
    return result;
}

void stele_committed_offsets_free(struct stele_committed_offsets *offsets)
{
    stele_answer_free(offsets);
}

static void make_outcome(struct stele_answer_memory *memory, const struct stele_group_partition_result *from,
                         struct stele_partition_result *to)
{
    *to = stele_answer_outcome(memory, from->topic, from->partition, from->err, from->message);
}

static void take_outcomes(struct stele_partition_results *to, const struct stele_group_partition_result *results,
                          size_t count)
{
    to->outcome_count = count;
    STELE_ANSWER_LIST(stele_answer_of(to), to->outcomes, count, results, struct stele_partition_result, make_outcome);
    stele_answer_sort_outcomes(to);
}

static void take_altered(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_offset_commit_response *from = &response->body.offset_commit;
    stele_waited_end(waited, from->err, from->message);
    take_outcomes(waited->arg, from->results, from->result_count);
}

static struct stele_result alter_offsets(struct stele_client *client, const char *group_id, bool is_share,
                                         const struct stele_topic_offset *offsets, size_t count,
                                         struct stele_partition_results **out_outcomes)
{
    void *made = NULL;
    struct stele_result result = stele_client__check_offsets(offsets, count);
    if (result.code != 0)
        return result;
    struct stele_commit_partition *partitions =
        stele_mem_array(client->env->mem, STELE_MEM_CLIENT, count, sizeof(*partitions));
    if (partitions == NULL)
        return stele_client__result(STELE_NO_MEMORY, "");
    for (size_t i = 0; i < count; i++)
        partitions[i] =
            (struct stele_commit_partition){.topic = offsets[i].topic,
                                            .partition = offsets[i].partition,
                                            .offset = offsets[i].offset,
                                            .leader_epoch = -1,
                                            .metadata = offsets[i].metadata != NULL ? offsets[i].metadata : ""};
    struct stele_request request = {.header.api = STELE_API_OFFSET_COMMIT,
                                    .body.offset_commit = {.group_id = group_id,
                                                           .member_id = "",
                                                           .member_epoch = -1,
                                                           .partitions = partitions,
                                                           .partition_count = count,
                                                           .is_share = is_share}};
    result = ask_coordinator(client, group_id, (struct stele_waited){.take = take_altered, .is_change = true}, &request,
                             sizeof(**out_outcomes), &made);
    stele_mem_free(client->env->mem, partitions);
    if (result.code == 0)
        *out_outcomes = made;
    return result;
}

struct stele_result stele_group_offsets_alter(struct stele_client *client, const char *group_id,
                                              const struct stele_topic_offset *offsets, size_t count,
                                              struct stele_partition_results **out_outcomes)
{
    STELE_CALL(client);
    STELE_REQUIRE_ARRAY(offsets, count);
    STELE_REQUIRE(out_outcomes);
    return alter_offsets(client, group_id, false, offsets, count, out_outcomes);
}

struct stele_result stele_share_group_offsets_alter(struct stele_client *client, const char *group_id,
                                                    const struct stele_topic_offset *offsets, size_t count,
                                                    struct stele_partition_results **out_outcomes)
{
    STELE_CALL(client);
    STELE_REQUIRE_ARRAY(offsets, count);
    STELE_REQUIRE(out_outcomes);
    return alter_offsets(client, group_id, true, offsets, count, out_outcomes);
}

static void take_deleted(struct stele_waited *waited, const struct stele_response *response)
{
    const struct stele_offset_delete_response *from = &response->body.offset_delete;
    stele_waited_end(waited, from->err, from->message);
    take_outcomes(waited->arg, from->results, from->result_count);
}

static struct stele_result delete_offsets(struct stele_client *client, const char *group_id, bool is_share,
                                          const struct stele_partition_choice *partitions, size_t count,
                                          struct stele_partition_results **out_outcomes)
{
    struct stele_result result;
    void *made = NULL;
    struct stele_group_partition *wanted = copy_choices(client, partitions, count, &result);
    if (wanted == NULL)
        return result;
    struct stele_request request = {
        .header.api = STELE_API_OFFSET_DELETE,
        .body.offset_delete = {
            .group_id = group_id, .partitions = wanted, .partition_count = count, .is_share = is_share}};
    result = ask_coordinator(client, group_id, (struct stele_waited){.take = take_deleted, .is_change = true}, &request,
                             sizeof(**out_outcomes), &made);
    stele_mem_free(client->env->mem, wanted);
    if (result.code == 0)
        *out_outcomes = made;
    return result;
}

struct stele_result stele_group_offsets_delete(struct stele_client *client, const char *group_id,
                                               const struct stele_partition_choice *partitions, size_t count,
                                               struct stele_partition_results **out_outcomes)
{
    STELE_CALL(client);
    STELE_REQUIRE_ARRAY(partitions, count);
    STELE_REQUIRE(out_outcomes);
    return delete_offsets(client, group_id, false, partitions, count, out_outcomes);
}

struct stele_result stele_share_group_offsets_delete(struct stele_client *client, const char *group_id,
                                                     const struct stele_partition_choice *partitions, size_t count,
                                                     struct stele_partition_results **out_outcomes)
{
    STELE_CALL(client);
    STELE_REQUIRE_ARRAY(partitions, count);
    STELE_REQUIRE(out_outcomes);
    return delete_offsets(client, group_id, true, partitions, count, out_outcomes);
}
