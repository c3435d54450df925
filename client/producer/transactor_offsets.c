/* Offsets in a transaction. They go to their group's coordinator in the order of the calls, while the records are still
 * on their way. A request is retried until it succeeds or the transaction fails. */
#include "client/group/group_internal.h"
#include "client/producer/transactor_internal.h"

#include "base/guard.h"

#include <string.h>

enum { ATTEMPT_MS = 6000, FIND_PATIENCE_MS = 2000, REQUESTS_MAX = 10000 };

/* The partitions and all texts follow in the same allocation. */
struct offset_request {
    struct stele_list link;
    struct stele_txn_offset_commit_request message;
    struct stele_commit_partition partitions[];
};

static struct offset_request *first_request(const struct offset_sender *sender)
{
    return STELE_CONTAINER_OF(sender->requests.next, struct offset_request, link);
}

static void free_first(struct stele_transactor *transactor)
{
    struct offset_request *request = first_request(&transactor->offsets);
    stele_list_remove(&request->link);
    transactor->offsets.request_count--;
    stele_mem_free(transactor->client->env->mem, request);
}

void stele_transactor__drop_offsets(struct stele_transactor *transactor)
{
    transactor->offsets.is_dropped = transactor->offsets.is_calling;
    while (transactor->offsets.request_count > 0)
        free_first(transactor);
}

static void forget_group(struct stele_transactor *transactor)
{
    struct offset_sender *sender = &transactor->offsets;
    if (sender->group_id != NULL)
        stele_coordinator__deinit(&sender->coordinator);
    stele_mem_free(transactor->client->env->mem, sender->group_id);
    sender->group_id = NULL;
}

void stele_transactor__free_offsets(struct stele_transactor *transactor)
{
    stele_transactor__drop_offsets(transactor);
    forget_group(transactor);
}

/* Sending */

static void fail(struct stele_transactor *transactor, enum stele_err err, const char *message)
{
    const struct stele_result result = stele_client__failure(err, "cannot commit offsets of group '%.100s': %.350s",
                                                             first_request(&transactor->offsets)->message.group_id,
                                                             message[0] != 0 ? message : stele_err_text(err));
    stele_transactor__fail(transactor, err, result.text);
}

static void take_results(struct stele_transactor *transactor, const struct stele_txn_offset_commit_response *response)
{
    struct offset_sender *sender = &transactor->offsets;
    if (response->result_count != first_request(sender)->message.partition_count) {
        fail(transactor, STELE_MALFORMED, "the response does not have a result for each partition");
        return;
    }
    for (size_t i = 0; i < response->result_count; i++) {
        const struct stele_group_partition_result *result = &response->results[i];
        if (result->err == STELE_OK)
            continue;
        const struct stele_result described =
            stele_client__failure(result->err, "%.150s-%d: %.200s", result->topic, result->partition,
                                  result->message[0] != 0 ? result->message : stele_err_text(result->err));
        fail(transactor, result->err, described.text);
        return;
    }
    free_first(transactor);
    if (sender->has_lost_copy && sender->request_count > 0)
        fail(transactor, STELE_CLOSED, "an earlier request got no response, and could still overwrite these");
}

static void request_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_transactor *transactor = STELE_CONTAINER_OF(call, struct stele_transactor, offsets.call);
    struct offset_sender *sender = &transactor->offsets;
    const bool is_dropped = sender->is_dropped;
    sender->is_calling = sender->is_dropped = false;
    if (answer->response == NULL) {
        sender->has_lost_copy = sender->has_lost_copy || (call->is_sent && !is_dropped);
        stele_coordinator__failed(&sender->coordinator, err, NULL);
        return;
    }
    const struct stele_txn_offset_commit_response *response = &answer->response->body.txn_offset_commit;
    if (stele_coordinator__is_transient(&sender->coordinator, response->err)) {
        stele_coordinator__failed(&sender->coordinator, response->err, response->message);
        return;
    }
    stele_coordinator__served(&sender->coordinator);
    if (!is_dropped && response->err != STELE_OK)
        fail(transactor, response->err, response->message);
    else if (!is_dropped)
        take_results(transactor, response);
}

static bool is_other_group(const struct offset_sender *sender)
{
    return sender->group_id == NULL || strcmp(sender->group_id, first_request(sender)->message.group_id) != 0;
}

/* Errors: NO_MEMORY. */
static enum stele_err switch_group(struct stele_transactor *transactor)
{
    struct offset_sender *sender = &transactor->offsets;
    struct stele_client *client = transactor->client;
    forget_group(transactor);
    sender->group_id = stele_mem_string(client->env->mem, STELE_MEM_CLIENT, first_request(sender)->message.group_id);
    if (sender->group_id == NULL)
        return STELE_NO_MEMORY;
    stele_coordinator__init(&sender->coordinator, client, client->env, client->driver->net, sender->group_id,
                            FIND_PATIENCE_MS);
    return STELE_OK;
}

static void send_first(struct stele_transactor *transactor, int64_t now_ms)
{
    struct offset_sender *sender = &transactor->offsets;
    struct coordinator_link *coordinator = &sender->coordinator;
    if (is_other_group(sender) && switch_group(transactor) != STELE_OK) {
        fail(transactor, STELE_NO_MEMORY, "");
        return;
    }
    if (coordinator->is_refused) {
        fail(transactor, coordinator->trouble.err, coordinator->trouble.text);
        return;
    }
    if (!stele_coordinator__is_ready(coordinator, now_ms))
        return;
    struct stele_request request = {.header.api = STELE_API_TXN_OFFSET_COMMIT,
                                    .body.txn_offset_commit = first_request(sender)->message};
    sender->call = (struct stele_call){.done = request_done};
    stele_list_init(&sender->call.link);
    enum stele_err err = stele_link_call(&coordinator->link, &sender->call, &request, NULL);
    transactor->has_sent = true;
    sender->is_calling = err == STELE_OK;
    if (err == STELE_OK)
        stele_link_set_attempt(&coordinator->link, &sender->call, ATTEMPT_MS, INT64_MAX);
    else
        fail(transactor, err, "");
}

void stele_transactor__tick_offsets(struct stele_transactor *transactor, int64_t now_ms)
{
    struct offset_sender *sender = &transactor->offsets;
    if (sender->group_id != NULL)
        stele_coordinator__tick(&sender->coordinator, now_ms);
    if (sender->request_count > 0 && !sender->is_calling && !stele_transactor__awaits_call(transactor))
        send_first(transactor, now_ms);
    sender->coordinator.is_refused = false;
    stele_coordinator__tell_queued(&sender->coordinator, transactor->client);
}

int64_t stele_transactor__offsets_deadline(const struct stele_transactor *transactor)
{
    const struct offset_sender *sender = &transactor->offsets;
    const int64_t deadline = sender->group_id != NULL ? stele_coordinator__deadline(&sender->coordinator) : INT64_MAX;
    if (sender->request_count == 0 || sender->is_calling || stele_transactor__awaits_call(transactor))
        return deadline;
    return is_other_group(sender) ? 0 : stele_min_i64(deadline, stele_coordinator__retry_ms(&sender->coordinator));
}

/* The calls */

static size_t text_bytes(const char *text)
{
    return text == NULL ? 0 : strlen(text) + 1;
}

static const char *copy_text(char **inout_at, const char *text)
{
    const size_t bytes = text_bytes(text);
    const char *copy = text == NULL ? NULL : memcpy(*inout_at, text, bytes);
    *inout_at += bytes;
    return copy;
}

/* `message` has the group and the member. `consumer` may be NULL. NULL: no memory. */
static struct offset_request *new_request(struct stele_transactor *transactor, struct stele_group_consumer *consumer,
                                          const struct stele_txn_offset_commit_request *message,
                                          const struct stele_topic_offset *offsets, size_t count)
{
    struct offset_request *request = NULL;
    size_t bytes = sizeof(*request) + count * sizeof(request->partitions[0]) + text_bytes(message->group_id) +
                   text_bytes(message->member_id) + text_bytes(message->instance_id);
    for (size_t i = 0; i < count; i++)
        bytes += text_bytes(offsets[i].topic) + text_bytes(offsets[i].metadata);
    request = stele_mem_alloc(transactor->client->env->mem, STELE_MEM_CLIENT, bytes);
    if (request == NULL)
        return NULL;
    char *text = (char *)(request->partitions + count);
    request->message = (struct stele_txn_offset_commit_request){.transactional_id = transactor->id,
                                                                .producer_id = transactor->identity.producer_id,
                                                                .producer_epoch = transactor->identity.producer_epoch,
                                                                .member_epoch = message->member_epoch,
                                                                .partitions = request->partitions,
                                                                .partition_count = count};
    request->message.group_id = copy_text(&text, message->group_id);
    request->message.member_id = copy_text(&text, message->member_id);
    request->message.instance_id = copy_text(&text, message->instance_id);
    for (size_t i = 0; i < count; i++) {
        struct stele_topic_offset offset = offsets[i];
        offset.topic = copy_text(&text, offset.topic);
        offset.metadata = copy_text(&text, offset.metadata);
        stele_group__fill_partition(consumer, &offset, &request->partitions[i]);
    }
    return request;
}

static struct stele_txn_result doom(struct stele_transactor *transactor, enum stele_err err, const char *text)
{
    stele_transactor__fail(transactor, err, text);
    return stele_transactor__must_abort(transactor);
}

static struct stele_txn_result queue(struct stele_transactor *transactor, struct stele_group_consumer *consumer,
                                     const struct stele_txn_offset_commit_request *message,
                                     const struct stele_topic_offset *offsets, size_t count)
{
    struct offset_sender *sender = &transactor->offsets;
    const struct stele_txn_result done = {.outcome = STELE_TXN_DONE};
    if (count == 0)
        return done;
    if (sender->has_lost_copy)
        return doom(transactor, STELE_CLOSED,
                    "an earlier offset commit of this transaction got no response, and could still overwrite this one");
    if (sender->request_count >= REQUESTS_MAX)
        return stele_transactor__result(STELE_TXN_RETRY, STELE_NO_MEMORY,
                                        "%d offset commits are pending; poll, then try again", (int)REQUESTS_MAX);
    struct offset_request *request = new_request(transactor, consumer, message, offsets, count);
    if (request == NULL)
        return stele_transactor__result(STELE_TXN_RETRY, STELE_NO_MEMORY, "out of memory");
    stele_list_push(&sender->requests, &request->link);
    sender->request_count++;
    stele_transactor__note_work(transactor);
    return done;
}

static struct stele_txn_result check_call(const struct stele_transactor *transactor,
                                          const struct stele_topic_offset *offsets, size_t count)
{
    const struct stele_result checked = stele_client__check_offsets(offsets, offsets == NULL ? 0 : count);
    if (checked.code != 0)
        return stele_transactor__result(STELE_TXN_REFUSED, STELE_INVALID_ARGUMENT, "%s", checked.text);
    return stele_transactor__check_open(transactor);
}

struct stele_txn_result stele_transactor_send_group_offsets(struct stele_transactor *transactor, const char *group_id,
                                                            const struct stele_topic_offset *offsets, size_t count)
{
    STELE_TXN_CALL(transactor);
    const struct stele_txn_offset_commit_request message = {.group_id = group_id, .member_id = "", .member_epoch = -1};
    if (group_id == NULL || group_id[0] == 0 || (offsets == NULL && count > 0))
        return stele_transactor__result(STELE_TXN_REFUSED, STELE_INVALID_ARGUMENT, "a group id and offsets are needed");
    struct stele_txn_result result = check_call(transactor, offsets, count);
    return result.code != 0 ? result : queue(transactor, NULL, &message, offsets, count);
}

static struct stele_txn_result queue_for(struct stele_transactor *transactor, struct stele_group_consumer *consumer,
                                         const struct stele_topic_offset *offsets, size_t count)
{
    struct stele_txn_offset_commit_request message = {
        .group_id = consumer->group_id, .member_id = "", .member_epoch = -1};
    if (STELE_GUARD(277) && consumer->given_up_order > transactor->begin_order)
        return doom(transactor, STELE_STALE_MEMBER_EPOCH,
                    "the consumer gave up partitions during the transaction, and their records will be read again");
    if (!consumer->is_subscribed)
        return queue(transactor, consumer, &message, offsets, count);
    message.member_id = consumer->member_id;
    message.instance_id = consumer->instance_id;
    message.member_epoch = stele_member__identity(consumer->member).epoch;
    if (message.member_epoch <= 0)
        return doom(transactor, STELE_FENCED_MEMBER_EPOCH, "the consumer is not a member of its group now");
    for (size_t i = 0; i < count; i++) {
        const struct group_slot *slot = stele_group__slot(consumer, offsets[i].topic, offsets[i].partition, NULL);
        if (slot != NULL && slot->state == SLOT_ACTIVE)
            continue;
        const struct stele_result result = stele_client__failure(
            STELE_STALE_MEMBER_EPOCH, "the consumer does not own %.250s-%d", offsets[i].topic, offsets[i].partition);
        return doom(transactor, STELE_STALE_MEMBER_EPOCH, result.text);
    }
    return queue(transactor, consumer, &message, offsets, count);
}

struct stele_txn_result stele_transactor_send_offsets(struct stele_transactor *transactor,
                                                      struct stele_group_consumer *consumer,
                                                      const struct stele_topic_offset *offsets, size_t count)
{
    STELE_TXN_CALL(transactor);
    struct stele_mem *mem = transactor->client->env->mem;
    if (STELE_CLIENT_OF(consumer) != transactor->client || consumer->auto_commits)
        return stele_transactor__result(
            STELE_TXN_REFUSED, STELE_INVALID_ARGUMENT,
            "the consumer must belong to the transactor's client and have enable.auto.commit=false");
    struct stele_txn_result result = check_call(transactor, offsets, count);
    if (result.code != 0)
        return result;
    if (offsets != NULL)
        return queue_for(transactor, consumer, offsets, count);
    struct stele_topic_offset *positions =
        stele_mem_array(mem, STELE_MEM_CLIENT, consumer->slot_total, sizeof(*positions));
    if (positions == NULL)
        return stele_transactor__result(STELE_TXN_RETRY, STELE_NO_MEMORY, "out of memory");
    result = queue_for(transactor, consumer, positions, stele_group__list_positions(consumer, false, positions));
    stele_mem_free(mem, positions);
    return result;
}
