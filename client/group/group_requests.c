/* A group consumer's commits and offset fetches, pipelined on one connection.
 *
 * Invariants
 *  1. Requests end in the order in which they were made. When one must be retried, the responses behind it are ignored
 *     and those requests are sent again too, so a retry never leaves an older offset in place of a newer one.
 *  2. A member's commit is sent, with the current epoch, only for partitions that it has owned since the commit was
 *     made. */
#include "client/group/group_internal.h"

#include "base/guard.h"

enum {
    ATTEMPT_MS = 6000, /* longer than a coordinator waits for replication */
    LATE_MS = 500,     /* a deadline that is noticed so late has passed without a turn */
    STALE_TRIES = 4,   /* after that many refusals of the epoch, the node may be a deposed coordinator */
};

static struct group_request *request_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct group_request, link);
}

/* Results */

static void fail_partition(struct group_request *request, size_t index, enum stele_err err, const char *message)
{
    const struct stele_topic_offset *offset = &request->offsets[index];
    request->codes[index] = (int)err;
    if (request->error.err == STELE_OK)
        (void)stele_error_set(&request->error, err, "cannot commit %.150s-%d: %.330s", offset->topic, offset->partition,
                              message[0] != 0 ? message : stele_err_text(err));
}

static void fail(struct group_request *request, enum stele_err err, const char *message)
{
    for (size_t i = 0; i < request->count; i++)
        request->codes[i] = request->codes[i] != 0 ? request->codes[i] : (int)err;
    if (request->error.err == STELE_OK)
        (void)stele_error_set(&request->error, err, "%s", message[0] != 0 ? message : stele_err_text(err));
    request->is_done = true;
}

/* The slot, if the consumer has had it since before the request. */
static struct group_slot *slot_of(const struct group_request *request, const char *topic, int32_t partition,
                                  struct group_topic **out_topic)
{
    struct group_slot *slot = stele_group__slot(request->consumer, topic, partition, out_topic);
    return slot != NULL && slot->since <= request->serial ? slot : NULL;
}

static bool is_owned(const struct group_slot *slot)
{
    return slot != NULL && (slot->state == SLOT_ACTIVE || slot->state == SLOT_REVOKED);
}

static void take_commit(struct group_request *request, const struct stele_offset_commit_response *response)
{
    size_t next = 0;
    for (size_t i = 0; i < request->count; i++) {
        const struct stele_topic_offset *offset = &request->offsets[i];
        if (request->codes[i] != 0)
            continue;
        const struct stele_group_partition_result *result =
            next < response->result_count ? &response->results[next++] : NULL;
        struct group_slot *slot = slot_of(request, offset->topic, offset->partition, NULL);
        if (result == NULL)
            fail_partition(request, i, STELE_MALFORMED, "the response has no result for it");
        else if (result->err != STELE_OK)
            fail_partition(request, i, result->err, result->message);
        else if (is_owned(slot) && request->consumer->commit_count == 1) /* no later commit can change it */
            slot->committed = offset->offset;
    }
}

/* A partition whose offset is unstable still needs one, so the rebalance fetches it again. */
static void take_offsets(struct group_request *request, const struct stele_offset_fetch_response *response)
{
    struct stele_error *unstable = &request->consumer->unstable;
    unstable->err = STELE_OK;
    for (size_t i = 0; i < response->offset_count; i++) {
        const struct stele_group_offset *offset = &response->offsets[i];
        struct group_topic *topic = NULL;
        if (offset->is_denied != 0) {
            fail(request, STELE_TOPIC_AUTHORIZATION_FAILED,
                 STELE_CLIENT_ERR_TEXT(STELE_TOPIC_AUTHORIZATION_FAILED, "Describe"));
            return;
        }
        struct group_slot *slot = slot_of(request, offset->topic, offset->partition, &topic);
        if (slot == NULL || !stele_group__needs_offset(slot) || slot->rewound > request->serial + 1)
            continue;
        if (STELE_GUARD(278) && offset->is_unstable) {
            (void)stele_error_set(unstable, STELE_UNSTABLE_OFFSET_COMMIT,
                                  "%.250s-%d waits for a transaction that commits its offset; see stele txn list",
                                  offset->topic, offset->partition);
            continue;
        }
        bool is_of_deleted_topic =
            !stele_uuid_is_zero(&offset->topic_id) && !stele_uuid_equal(&offset->topic_id, &topic->reader->topic_id);
        slot->committed = is_of_deleted_topic || offset->offset < 0 ? -1 : offset->offset;
        slot->committed_epoch = offset->leader_epoch;
        if (slot->state == SLOT_FETCHING)
            slot->state = SLOT_FETCHED;
        else
            stele_group__start_at_committed(topic, offset->partition);
    }
    if (unstable->err != STELE_OK)
        stele_coordinator__failed(&request->consumer->coordinator, unstable->err, NULL);
    if (response->offset_count == 0)
        fail(request, STELE_MALFORMED, "the coordinator's response has no offsets");
}

/* A commit is final once the member is gone. An offset fetch waits for the heartbeat to find that out. */
static bool should_retry(struct group_request *request, enum stele_err err, const char *message)
{
    struct stele_group_consumer *consumer = request->consumer;
    bool is_fenced = request->is_member && err != STELE_OK &&
                     (stele_err_class(err) == STELE_CLASS_FENCED || err == STELE_GROUP_ID_NOT_FOUND);
    if (is_fenced)
        stele_member__hurry(consumer->member);
    if (is_fenced ? request->is_commit && err != STELE_STALE_MEMBER_EPOCH
                  : message != NULL && !stele_coordinator__is_transient(&consumer->coordinator, err))
        return false;
    stele_coordinator__failed(&consumer->coordinator, err, message);
    if (is_fenced && ++request->stale_count % STALE_TRIES == 0)
        stele_coordinator__forget(&consumer->coordinator);
    return true;
}

static void request_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct group_request *request = STELE_CONTAINER_OF(call, struct group_request, call);
    struct stele_group_consumer *consumer = request->consumer;
    const struct stele_response *response = answer->response;
    const char *message = NULL;
    consumer->in_flight--;
    if (consumer->is_rewinding)
        return;
    if (response != NULL) {
        err = request->is_commit ? response->body.offset_commit.err : response->body.offset_fetch.err;
        message = request->is_commit ? response->body.offset_commit.message : response->body.offset_fetch.message;
    }
    consumer->is_rewinding = should_retry(request, err, message);
    if (consumer->is_rewinding || response == NULL)
        return;
    stele_coordinator__served(&consumer->coordinator);
    request->is_done = true;
    if (err != STELE_OK)
        fail(request, err, message);
    else if (request->is_commit)
        take_commit(request, &response->body.offset_commit);
    else
        take_offsets(request, &response->body.offset_fetch);
}

/* Sending */

/* Invariant 2. Returns how many partitions are in `sent`. */
static size_t choose_partitions(struct group_request *request)
{
    size_t count = 0;
    for (size_t i = 0; i < request->count; i++) {
        const struct stele_topic_offset *offset = &request->offsets[i];
        if (request->codes[i] == 0 && request->is_member &&
            !is_owned(slot_of(request, offset->topic, offset->partition, NULL)))
            fail_partition(request, i, STELE_STALE_MEMBER_EPOCH, "this member does not own the partition");
        if (request->codes[i] == 0)
            request->sent[count++] = request->partitions[i];
    }
    return count;
}

static enum stele_err call(struct group_request *request, struct stele_request *message)
{
    request->call = (struct stele_call){.done = request_done};
    stele_list_init(&request->call.link);
    return stele_link_call(&request->consumer->coordinator.link, &request->call, message, NULL);
}

static enum stele_err send_commit(struct group_request *request, int32_t epoch, size_t count)
{
    const struct stele_group_consumer *consumer = request->consumer;
    struct stele_request message = {
        .header.api = STELE_API_OFFSET_COMMIT,
        .body.offset_commit = {.group_id = consumer->group_id,
                               .member_id = request->is_member ? consumer->member_id : "",
                               .member_epoch = epoch,
                               .instance_id = request->is_member ? consumer->instance_id : NULL,
                               .partitions = request->sent,
                               .partition_count = count}};
    return call(request, &message);
}

/* With the member's epoch, so that a deposed coordinator does not return old offsets. */
static enum stele_err send_fetch(struct group_request *request, int32_t epoch, size_t count)
{
    const struct stele_group_consumer *consumer = request->consumer;
    struct stele_mem *mem = consumer->client->env->mem;
    struct stele_group_partition *partitions = stele_mem_array(mem, STELE_MEM_CLIENT, count, sizeof(*partitions));
    size_t used = 0;
    if (partitions == NULL)
        return STELE_NO_MEMORY;
    for (size_t i = 0; i < consumer->topic_count; i++) {
        const struct group_topic *topic = &consumer->topics[i];
        for (int32_t p = 0; p < topic->slot_count; p++) {
            if (stele_group__needs_offset(&topic->slots[p]))
                partitions[used++] = (struct stele_group_partition){topic->reader->name, p};
        }
    }
    struct stele_request message = {.header.api = STELE_API_OFFSET_FETCH,
                                    .body.offset_fetch = {.group_id = consumer->group_id,
                                                          .member_id = request->is_member ? consumer->member_id : "",
                                                          .member_epoch = epoch,
                                                          .partitions = partitions,
                                                          .partition_count = used,
                                                          .require_stable = true}};
    enum stele_err err = call(request, &message);
    stele_mem_free(mem, partitions);
    return err;
}

static void time_out(struct group_request *request)
{
    const struct stele_error *trouble = &request->consumer->coordinator.trouble;
    if (trouble->err != STELE_OK)
        fail(request, trouble->err, trouble->text);
    else
        fail(request, STELE_REQUEST_TIMED_OUT, "the group coordinator did not respond in time");
}

/* Sends the request or ends it. False: it has to wait. */
static bool try_to_send(struct group_request *request, int64_t now_ms)
{
    struct stele_group_consumer *consumer = request->consumer;
    struct coordinator_link *coordinator = &consumer->coordinator;
    int32_t epoch = request->is_member ? stele_member__identity(consumer->member).epoch : -1;
    if (epoch == 0 && request->count > 0)
        fail(request, STELE_FENCED_MEMBER_EPOCH, "cannot commit: the consumer is not a member of the group now");
    size_t count = request->is_commit ? choose_partitions(request) : stele_group__count_needing_offsets(consumer);
    request->is_done = count == 0 || epoch == 0;
    if (now_ms - LATE_MS >= request->deadline_ms && coordinator->trouble.err == STELE_OK)
        request->deadline_ms = now_ms + consumer->request_timeout_ms; /* no attempt has failed yet */
    if (!request->is_done && now_ms >= request->deadline_ms)
        time_out(request);
    if (!request->is_done && coordinator->is_refused)
        fail(request, coordinator->trouble.err, coordinator->trouble.text);
    if (request->is_done)
        return true;
    if (!stele_coordinator__is_ready(coordinator, now_ms))
        return false;
    enum stele_err err = request->is_commit ? send_commit(request, epoch, count) : send_fetch(request, epoch, count);
    if (err == STELE_NO_MEMORY) {
        stele_coordinator__failed(coordinator, err, "");
        return false;
    }
    if (err != STELE_OK) {
        fail(request, err, "");
        return true;
    }
    stele_link_set_attempt(&coordinator->link, &request->call, ATTEMPT_MS, request->deadline_ms);
    consumer->in_flight++;
    return true;
}

static bool has_room(const struct stele_group_consumer *consumer)
{
    return !consumer->is_rewinding && consumer->unsent != &consumer->requests &&
           consumer->in_flight < consumer->coordinator.group.in_flight_max;
}

static void send_requests(struct stele_group_consumer *consumer, int64_t now_ms)
{
    if (consumer->is_rewinding && consumer->in_flight == 0) {
        consumer->is_rewinding = false;
        consumer->unsent = consumer->requests.next;
    }
    while (has_room(consumer) &&
           (request_of(consumer->unsent)->is_done || try_to_send(request_of(consumer->unsent), now_ms)))
        consumer->unsent = consumer->unsent->next;
    consumer->coordinator.is_refused = false;
    stele_coordinator__tell_queued(&consumer->coordinator, consumer->client);
}

/* The queue */

void stele_group__enqueue(struct stele_group_consumer *consumer, struct group_request *request)
{
    struct stele_client *client = consumer->client;
    int64_t now_ms = stele_client__now_ms(client);
    bool was_idle = stele_list_is_empty(&consumer->requests);
    request->consumer = consumer;
    request->is_member = consumer->is_subscribed;
    request->serial = consumer->next_serial++;
    request->deadline_ms = now_ms + consumer->request_timeout_ms;
    stele_list_push(&consumer->requests, &request->link);
    consumer->commit_count += request->is_commit;
    if (consumer->unsent == &consumer->requests)
        consumer->unsent = &request->link;
    send_requests(consumer, now_ms);
    /* The next poll may be a long way off. Behind other requests, it is left to that poll to write them together. */
    if (was_idle && client->driver->flush != NULL)
        client->driver->flush(client->driver);
}

enum stele_err stele_group__fetch_offsets(struct stele_group_consumer *consumer)
{
    struct group_request *request = stele_mem_alloc(consumer->client->env->mem, STELE_MEM_CLIENT, sizeof(*request));
    if (request == NULL)
        return STELE_NO_MEMORY;
    consumer->is_fetch_queued = true;
    stele_group__enqueue(consumer, request);
    return STELE_OK;
}

bool stele_group__has_request_before(const struct stele_group_consumer *consumer, uint64_t serial)
{
    return !stele_list_is_empty(&consumer->requests) && request_of(consumer->requests.next)->serial < serial;
}

static void finish(struct stele_group_consumer *consumer, struct group_request *request)
{
    if (!request->is_commit) {
        consumer->is_fetch_queued = false;
        if (request->error.err != STELE_OK && stele_group__count_needing_offsets(consumer) > 0)
            (void)stele_error_set(&consumer->notice,
                                  request->error.err == STELE_REQUEST_TIMED_OUT ? STELE_COORDINATOR_NOT_AVAILABLE
                                                                                : request->error.err,
                                  "cannot fetch the committed offsets: %.450s", request->error.text);
        return;
    }
    consumer->commit_count--;
    if (request->awaited != NULL)
        *request->awaited = stele_client__result(request->error.err, request->error.text);
    if (request->is_automatic) {
        consumer->auto_commit_count--;
        consumer->auto_result = stele_client__result(request->error.err, request->error.text);
    }
}

static void finish_requests(struct stele_group_consumer *consumer)
{
    while (!stele_list_is_empty(&consumer->requests) && request_of(consumer->requests.next)->is_done) {
        struct group_request *request = request_of(consumer->requests.next);
        if (consumer->unsent == &request->link)
            consumer->unsent = request->link.next;
        stele_list_remove(&request->link);
        consumer->client->has_news = true;
        finish(consumer, request);
        if (request->done == NULL && !request->is_automatic) {
            stele_mem_free(consumer->client->env->mem, request);
            continue;
        }
        stele_list_push(&consumer->finished, &request->link);
        consumer->finished_count++;
        stele_client__post(consumer->client, &consumer->part);
    }
}

int stele_group__dispatch_commits(struct stele_group_consumer *consumer)
{
    int callbacks = 0;
    for (size_t left = consumer->finished_count; left > 0 && !consumer->part.is_muted; left--) {
        struct stele_client_suspension suspension;
        struct group_request *request = request_of(consumer->finished.next);
        const group_commit_done done = request->is_automatic ? consumer->on_auto_commit : request->done;
        void *arg = request->is_automatic ? consumer->auto_commit_arg : request->arg;
        const struct stele_commit_report report = {.result =
                                                       stele_client__result(request->error.err, request->error.text),
                                                   .offset_count = request->count,
                                                   .offsets = request->offsets,
                                                   .codes = request->codes};
        consumer->finished_count--;
        if (done != NULL) {
            stele_client__suspend(consumer->client, &suspension);
            done(arg, &report);
            stele_client__resume(consumer->client, &suspension);
            callbacks++;
        }
        stele_list_remove(&request->link);
        stele_mem_free(consumer->client->env->mem, request);
    }
    return callbacks;
}

/* The heartbeats notice a silent coordinator sooner than a commit does. */
static void follow_member(struct stele_group_consumer *consumer)
{
    int32_t node_id = stele_member__identity(consumer->member).coordinator_id;
    if (node_id == consumer->member_coordinator_id)
        return;
    consumer->member_coordinator_id = node_id;
    if (consumer->coordinator.state == COORDINATOR_KNOWN && consumer->coordinator.node_id != node_id)
        stele_coordinator__forget(&consumer->coordinator);
}

void stele_group__tick_requests(struct stele_group_consumer *consumer, int64_t now_ms)
{
    if (consumer->is_subscribed && !stele_list_is_empty(&consumer->requests))
        follow_member(consumer);
    stele_coordinator__tick(&consumer->coordinator, now_ms);
    send_requests(consumer, now_ms);
    finish_requests(consumer);
}

int64_t stele_group__requests_deadline(const struct stele_group_consumer *consumer)
{
    int64_t deadline = stele_coordinator__deadline(&consumer->coordinator);
    if (stele_list_is_empty(&consumer->requests))
        return deadline;
    if (request_of(consumer->requests.next)->is_done || (consumer->is_rewinding && consumer->in_flight == 0))
        return 0;
    if (has_room(consumer))
        deadline = stele_min_i64(deadline, stele_min_i64(request_of(consumer->unsent)->deadline_ms,
                                                         stele_coordinator__retry_ms(&consumer->coordinator)));
    return deadline;
}

void stele_group__expire_requests(struct stele_group_consumer *consumer)
{
    stele_coordinator__close(&consumer->coordinator);
    for (struct stele_list *at = consumer->requests.next; at != &consumer->requests; at = at->next) {
        if (!request_of(at)->is_done)
            time_out(request_of(at));
    }
}

static void free_list(struct stele_mem *mem, struct stele_list *requests)
{
    while (!stele_list_is_empty(requests)) {
        struct group_request *request = request_of(requests->next);
        stele_list_remove(&request->link);
        stele_mem_free(mem, request);
    }
}

void stele_group__free_requests(struct stele_group_consumer *consumer)
{
    stele_coordinator__deinit(&consumer->coordinator);
    free_list(consumer->client->env->mem, &consumer->requests);
    free_list(consumer->client->env->mem, &consumer->finished);
}
