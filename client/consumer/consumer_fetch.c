/* Fetches: one request at a time to each node that leads partitions that are read.
 *
 * Invariants
 *  1. A partition is asked for at the node that leads it as far as is known, or at the replica that this one sent to;
 *     what comes of it from another one, which was asked before, is dropped.
 *  2. A fetch says how far and by which leader epoch the log was read: a leader whose log is another one notices
 *     (KIP-320).
 *  3. A response holds only as many partitions as the node can keep files open for, and refuses the rest. Those are
 *     deferred: they are fetched next, in requests of the size that fitted. So each partition gets its turn, and a
 * round over thousands of them does not repeat them all in every request. */
#include "client/consumer/consumer_internal.h"

#include "base/sort.h"

#include "base/check.h"

#include <stdio.h>

enum {
    DEFERRED_MIN = 64, /* a smaller request is not too large: a refusal means that the node is short of memory */
};

/* Fetchers */

static struct fetcher *fetcher_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct fetcher, link);
}

static void fetch_address(struct stele_link *link, char out_address[STELE_ADDRESS_BYTES])
{
    stele_client__node_address(STELE_CONTAINER_OF(link, struct fetcher, connection)->node, link, out_address);
}

/* Who was sent to a replica comes back from one that is gone. */
static void connection_changed(struct stele_link *link, enum stele_err err)
{
    struct fetcher *fetcher = STELE_CONTAINER_OF(link, struct fetcher, connection);
    struct stele_consumer *consumer = fetcher->consumer;
    if (err == STELE_OK)
        return;
    stele_refresh__note(&consumer->refresh, STELE_CLOSED);
    consumer->scan_ms = 0;
    for (int32_t i = 0; i < consumer->active_count; i++) {
        if (consumer->active[i]->fetcher == fetcher)
            consumer->active[i]->replica_id = -1;
    }
}

static void init_fetcher(struct fetcher *fetcher, struct stele_consumer *consumer, struct stele_client_node *node)
{
    fetcher->consumer = consumer;
    fetcher->node = node;
    fetcher->last_served.partition = -1;
    stele_list_init(&fetcher->arrived);
    stele_link_init(&fetcher->connection, &consumer->client->group);
    fetcher->connection.next_address = fetch_address;
    fetcher->connection.changed = connection_changed;
    stele_list_push(&consumer->fetchers, &fetcher->link);
}

static void free_fetcher(struct fetcher *fetcher)
{
    if (fetcher->is_calling)
        stele_link_cancel(&fetcher->connection, &fetcher->call);
    if (fetcher->is_resetting)
        stele_client__cancel(fetcher->node, STELE_FOR_CONTROL, &fetcher->reset_call);
    fetcher->is_calling = fetcher->is_resetting = false;
    fetcher->connection.changed = NULL;
    stele_link_close(&fetcher->connection);
    stele_fetcher__free_session(fetcher);
    stele_list_remove(&fetcher->link);
    stele_mem_free(fetcher->consumer->client->env->mem, fetcher);
}

void stele_consumer__free_fetchers(struct stele_consumer *consumer)
{
    while (!stele_list_is_empty(&consumer->fetchers))
        free_fetcher(fetcher_of(consumer->fetchers.next));
}

/* NULL: no memory. */
static struct fetcher *find_fetcher(struct stele_consumer *consumer, struct stele_client_node *node)
{
    for (struct stele_list *at = consumer->fetchers.next; at != &consumer->fetchers; at = at->next) {
        if (fetcher_of(at)->node == node)
            return fetcher_of(at);
    }
    struct fetcher *fetcher = stele_mem_alloc(consumer->client->env->mem, STELE_MEM_CLIENT, sizeof(*fetcher));
    if (fetcher != NULL)
        init_fetcher(fetcher, consumer, node);
    return fetcher;
}

/* NULL: not known. */
static struct stele_client_node *node_to_ask(const struct stele_consumer *consumer, const struct assigned *assigned)
{
    if (assigned->partition >= assigned->topic->leaders.count)
        return NULL; /* a coordinator assigned it before the metadata came */
    if (stele_consumer__is_replaced(assigned->topic))
        return NULL; /* the leaders and their epochs are those of the new topic */
    struct stele_client_node *replica =
        assigned->replica_id < 0 ? NULL : stele_client__node(consumer->client, assigned->replica_id);
    return replica != NULL ? replica : stele_leaders__route(&assigned->topic->leaders, assigned->partition);
}

static bool is_at_stalled_replica(const struct assigned *assigned, int64_t now_ms)
{
    const struct fetcher *fetcher = assigned->fetcher;
    return fetcher != NULL && fetcher->node->node_id == assigned->replica_id &&
           now_ms >= stele_fetcher__stall_ms(fetcher);
}

static void read_at_leader(struct stele_consumer *consumer)
{
    consumer->rack_from_ms =
        stele_client__now_ms(consumer->client) + stele_settings_int(consumer->client->settings, "retry.backoff.max.ms");
}

/* Invariant 1. */
static void follow_leader(struct stele_consumer *consumer, struct assigned *assigned, int64_t now_ms)
{
    bool is_new = stele_leaders__look(&assigned->topic->leaders, assigned->partition);
    if (is_new)
        assigned->backoff.at_ms = 0;
    if (is_new || now_ms >= assigned->replica_until_ms)
        assigned->replica_id = -1;
    if (assigned->replica_id >= 0 && is_at_stalled_replica(assigned, now_ms)) {
        assigned->replica_id = -1;
        read_at_leader(consumer); /* which may suggest that replica until it leaves the ISR */
    }
    struct stele_client_node *node = node_to_ask(consumer, assigned);
    if (assigned->fetcher != NULL && assigned->fetcher->node == node)
        return;
    if (assigned->fetcher != NULL)
        assigned->backoff.at_ms = 0;
    assigned->fetcher = NULL;
    if (node == NULL || now_ms < assigned->backoff.at_ms)
        return;
    assigned->fetcher = find_fetcher(consumer, node);
    if (assigned->fetcher == NULL)
        stele_client__wait_before_retry(consumer->client, &assigned->backoff);
}

/* Answers */

/* Whole batches of the answer move the fetch position; a cut one at the end is asked for again. One that says that it
 * goes beyond what is committed is damaged: its checksum is looked at only when it is read. */
static const uint8_t *whole_batches(struct assigned *assigned, const uint8_t *at, size_t bytes, int64_t high_watermark)
{
    while (bytes >= STELE_BATCH_HEADER_BYTES) {
        struct stele_batch_header header;
        int64_t size = stele_batch_size(at);
        if (size < STELE_BATCH_HEADER_BYTES || (size_t)size > bytes ||
            stele_batch_header_read(at, bytes, &header) != STELE_OK || header.base_offset >= high_watermark ||
            stele_batch_last_offset(&header) >= high_watermark)
            break;
        assigned->fetched = stele_max_i64(assigned->fetched, stele_batch_last_offset(&header) + 1);
        assigned->fetched_epoch = header.partition_leader_epoch;
        at += size;
        bytes -= (size_t)size;
    }
    return at;
}

/* Damage that the node knows of does not heal by asking again; what came before it is to be read first. */
static void take_refusal(struct stele_consumer *consumer, struct assigned *assigned, enum stele_err err,
                         int64_t damaged_end)
{
    char text[200];
    bool is_final = err == STELE_CORRUPT_MESSAGE && stele_consumer__is_tired(consumer, assigned) &&
                    assigned->position >= assigned->fetched;
    if (!is_final && stele_client__retry(consumer->client, &assigned->backoff, err))
        return;
    if (damaged_end > 0)
        (void)snprintf(
            text, sizeof(text),
            "offsets %lld to %lld are missing or fail their checksum; restore the files, or continue from offset %lld",
            (long long)assigned->fetched, (long long)damaged_end - 1, (long long)damaged_end);
    stele_consumer__fail(consumer, assigned, err, damaged_end > 0 ? text : STELE_CLIENT_ERR_TEXT(err, "Read"));
}

/* Not one whole batch that is new: a larger one than was asked for, or bytes that are none. */
static void take_nothing(struct stele_consumer *consumer, struct assigned *assigned, const uint8_t *at, size_t bytes)
{
    bool is_cut = bytes < STELE_BATCH_PREFIX_BYTES || stele_batch_size(at) > (int64_t)bytes;
    if (is_cut && assigned->max_bytes < INT32_MAX) {
        assigned->max_bytes = assigned->max_bytes > INT32_MAX / 2 ? INT32_MAX : assigned->max_bytes * 2;
        return;
    }
    assigned->doubted = assigned->fetched;
    take_refusal(consumer, assigned, STELE_CORRUPT_MESSAGE, 0);
}

static int compare_aborted(const void *a, const void *b)
{
    const struct stele_aborted_transaction *left = a, *right = b;
    return (left->first_offset > right->first_offset) - (left->first_offset < right->first_offset);
}

static void take_records(struct stele_consumer *consumer, struct assigned *assigned,
                         const struct stele_fetch_result *result, const struct stele_answer *answer, const uint8_t *at)
{
    size_t aborted_bytes = result->aborted_count * sizeof(result->aborted[0]);
    struct ready *ready = stele_mem_alloc(consumer->client->env->mem, STELE_MEM_CLIENT, sizeof(*ready) + aborted_bytes);
    if (ready == NULL) {
        (void)stele_client__retry(consumer->client, &assigned->backoff, STELE_NO_MEMORY);
        return;
    }
    int64_t before = assigned->fetched;
    const uint8_t *end = whole_batches(assigned, at, result->records_bytes, result->high_watermark);
    if (assigned->fetched == before) {
        stele_mem_free(consumer->client->env->mem, ready);
        take_nothing(consumer, assigned, at, result->records_bytes);
        return;
    }
    *ready = (struct ready){.frame = stele_buf_ref(answer->frame),
                            .assigned = assigned,
                            .generation = assigned->generation,
                            .at = at,
                            .end = end,
                            .aborted_count = result->aborted_count};
    for (size_t i = 0; i < result->aborted_count; i++)
        ready->aborted[i] = result->aborted[i];
    stele_sort(ready->aborted, ready->aborted_count, sizeof(ready->aborted[0]), compare_aborted);
    stele_consumer__add_ready(assigned->fetcher, ready);
    assigned->fetcher->last_served = (struct partition_key){result->topic_id, result->partition};
    assigned->backoff.at_ms = 0;
}

/* True when the answer says who leads instead. */
static bool take_hint(struct assigned *assigned, const struct stele_fetch_result *result,
                      const struct stele_answer *answer)
{
    const struct stele_fetch_response *fetch = &answer->response->body.fetch;
    struct stele_leader_hint hint = {.partition = result->partition,
                                     .node_id = result->current_leader_id,
                                     .epoch = result->current_leader_epoch,
                                     .nodes = fetch->nodes,
                                     .node_count = fetch->node_count};
    return stele_leaders__hint(&assigned->topic->leaders, &hint);
}

/* A replica may lag behind, or not be one any more: the leader is asked what it does not answer. The pause keeps one
 * that sends there again and again from being asked in a circle. */
static bool leave_replica(struct stele_consumer *consumer, struct assigned *assigned,
                          const struct stele_fetch_result *result)
{
    if (assigned->replica_id < 0 || (result->err == STELE_OK && result->diverging_epoch < 0))
        return false;
    assigned->replica_id = -1;
    assigned->fetcher = NULL;
    stele_client__wait_before_retry(consumer->client, &assigned->backoff);
    if (result->err == STELE_OFFSET_OUT_OF_RANGE)
        read_at_leader(consumer); /* which does not know yet what that replica deleted, or lacks */
    return true;
}

/* True when the answer is to read elsewhere. */
static bool take_replica(struct stele_consumer *consumer, struct assigned *assigned,
                         const struct stele_fetch_result *result)
{
    int32_t node_id = result->preferred_read_replica;
    if (node_id < 0)
        return false;
    if (!consumer->client->is_cluster || node_id == assigned->asked_by->node->node_id ||
        stele_client__node(consumer->client, node_id) == NULL) {
        /* It is not known here: it came lately, or has no listener of this kind. */
        read_at_leader(consumer);
        stele_refresh__note(&consumer->refresh, STELE_LEADER_NOT_AVAILABLE);
        return false;
    }
    assigned->replica_id = node_id;
    assigned->replica_until_ms = stele_client__now_ms(consumer->client) + consumer->refresh.age_ms;
    return true;
}

/* What a node said of where the log ends, as a replica or in an earlier epoch, before it came to lead: the offset may
 * be right there. */
static bool is_outdated(const struct assigned *assigned, const struct stele_fetch_result *result)
{
    bool moves = result->err == STELE_OFFSET_OUT_OF_RANGE || (result->err == STELE_OK && result->diverging_epoch >= 0);
    return moves && assigned->asked_epoch != stele_leaders__epoch(&assigned->topic->leaders, assigned->partition);
}

static void take_result(struct fetcher *fetcher, const struct stele_fetch_result *result,
                        const struct stele_answer *answer, const uint8_t *at, size_t served)
{
    struct stele_consumer *consumer = fetcher->consumer;
    struct assigned *assigned = stele_consumer__find(consumer, &result->topic_id, result->partition);
    if (assigned == NULL || assigned->asked_by != fetcher || assigned->fetcher != fetcher)
        return;
    if (result->err == STELE_OK && !assigned->needs_reset) /* a session tells of the end of an error only once */
        assigned->last_err = STELE_OK;
    if (assigned->generation != assigned->asked_generation)
        return;
    if (leave_replica(consumer, assigned, result) || is_outdated(assigned, result))
        return;
    if (result->err == STELE_THROTTLING_QUOTA_EXCEEDED && served > 0 &&
        answer->response->body.fetch.result_count >= DEFERRED_MIN) { /* invariant 3 */
        assigned->is_deferred = true;
        fetcher->deferred_max = served > DEFERRED_MIN ? served : DEFERRED_MIN;
        return;
    }
    assigned->last_err = result->err;
    if (result->err == STELE_OK && result->diverging_epoch >= 0) {
        stele_consumer__diverged(consumer, assigned, result);
    } else if (result->err == STELE_OK) {
        if (!take_replica(consumer, assigned, result) && result->records_bytes > 0)
            take_records(consumer, assigned, result, answer, at);
    } else if (result->err == STELE_OFFSET_OUT_OF_RANGE) {
        stele_consumer__out_of_range(consumer, assigned, result->log_start_offset,
                                     consumer->isolation == STELE_READ_COMMITTED ? result->last_stable_offset
                                                                                 : result->high_watermark);
    } else {
        if (!take_hint(assigned, result, answer))
            stele_refresh__note_topic(&consumer->refresh, &assigned->topic->refresh, result->err);
        take_refusal(consumer, assigned, result->err, result->damaged_end_offset);
    }
}

static void fetch_done(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct fetcher *fetcher = STELE_CONTAINER_OF(call, struct fetcher, call);
    struct stele_consumer *consumer = fetcher->consumer;
    fetcher->is_calling = false;
    consumer->scan_ms = 0;
    const bool is_incremental = fetcher->session.is_used && fetcher->session.next_epoch > 1;
    stele_fetcher__take_session(fetcher, err == STELE_OK ? &answer->response->body.fetch : NULL);
    if (err == STELE_OK)
        err = answer->response->body.fetch.err;
    if (is_incremental && err == STELE_FETCH_SESSION_ID_NOT_FOUND) /* a full request follows at once */
        return;
    if (err != STELE_OK) {
        stele_refresh__note(&consumer->refresh, err);
        stele_client__wait_before_retry(consumer->client, &fetcher->backoff);
        const char *trouble =
            stele_sasl_is_refusal(err) || err == STELE_TLS_FAILED ? consumer->client->group.trouble : "";
        if (!stele_client__may_retry(err) && consumer->topic_count > 0)
            consumer->failure = stele_client__failure(err, "topic '%.200s': %.290s", consumer->topics[0]->name,
                                                      trouble[0] != 0 ? trouble : stele_err_text(err));
        return;
    }
    fetcher->backoff = (struct stele_backoff){0};
    const struct stele_fetch_response *fetch = &answer->response->body.fetch;
    const uint8_t *at = answer->records;
    size_t left = answer->records_bytes, served = 0;
    stele_fetcher__take_offsets(fetcher, answer);
    if (fetch->is_cut_off) /* it may have a successor without knowing it */
        stele_refresh__note(&consumer->refresh, STELE_LEADER_NOT_AVAILABLE);
    for (size_t i = 0; i < fetch->result_count; i++)
        served += fetch->results[i].records_bytes > 0;
    for (size_t i = 0; i < fetch->result_count; i++) {
        size_t bytes = fetch->results[i].records_bytes;
        if (bytes > left) {
            (void)stele_client__retry(consumer->client, &fetcher->backoff, STELE_CLOSED);
            break; /* fewer records than it says: what came so far is good, the rest is asked for again */
        }
        take_result(fetcher, &fetch->results[i], answer, at, served);
        at += bytes;
        left -= bytes;
    }
    stele_list_remove(&fetcher->arrived);
}

/* Requests */

static bool is_wanted(const struct assigned *assigned, int64_t now_ms)
{
    return assigned->is_assigned && !assigned->is_paused && !assigned->needs_reset && assigned->err == STELE_OK &&
           assigned->backoff.at_ms <= now_ms;
}

/* Into the consumer's array; how many. */
static size_t list_wanted(struct fetcher *fetcher, int64_t now_ms, bool only_deferred)
{
    struct stele_consumer *consumer = fetcher->consumer;
    const bool is_top_up = stele_consumer__is_full(consumer);
    size_t count = 0;
    for (int32_t i = 0; i < consumer->active_count; i++) {
        struct assigned *assigned = consumer->active[i];
        if (assigned->asked_by == fetcher)
            assigned->is_in_fetch = false;
        if (assigned->fetcher != fetcher || !is_wanted(assigned, now_ms))
            continue;
        if (is_top_up && !stele_list_is_empty(&assigned->ready))
            continue;
        if (only_deferred && (!assigned->is_deferred || count == fetcher->deferred_max))
            continue;
        assigned->is_deferred = false;
        struct stele_fetch_partition *asked = &consumer->asked[count++];
        assigned->asked_generation = assigned->generation;
        assigned->asked_by = fetcher;
        assigned->is_in_fetch = true;
        assigned->asked_epoch = stele_leaders__epoch(&assigned->topic->leaders, assigned->partition);
        *asked = (struct stele_fetch_partition){STELE_FETCH_PARTITION_OF_CONSUMER};
        asked->topic_id = assigned->topic->topic_id;
        asked->partition = assigned->partition;
        asked->fetch_offset = assigned->fetched;
        asked->max_bytes = assigned->max_bytes;
        asked->current_leader_epoch = assigned->asked_epoch;
        asked->last_fetched_epoch = assigned->fetched_epoch;
        asked->doubted_offset = assigned->doubted == assigned->fetched ? assigned->doubted : -1;
    }
    return count;
}

static void start_fetch(struct fetcher *fetcher, int64_t now_ms, int32_t max_bytes)
{
    struct stele_consumer *consumer = fetcher->consumer;
    size_t deferred = fetcher->deferred_max > 0 ? list_wanted(fetcher, now_ms, true) : 0;
    if (deferred == 0)
        fetcher->deferred_max = 0;
    size_t count = deferred > 0 ? deferred : list_wanted(fetcher, now_ms, false);
    if (count == 0)
        return;
    const bool is_partial = deferred > 0 || stele_consumer__is_full(consumer);
    const char *rack = now_ms >= consumer->rack_from_ms ? stele_settings_text(consumer->settings, "client.rack") : "";
    struct stele_request request = {
        .header.api = STELE_API_FETCH,
        .body.fetch = {STELE_FETCH_OF_CONSUMER, .max_wait_ms = is_partial ? 0 : consumer->max_wait_ms,
                       .min_bytes = (int32_t)stele_settings_int(consumer->settings, "fetch.min.bytes"),
                       .max_bytes = max_bytes, .isolation = consumer->isolation, .partitions = consumer->asked,
                       .partition_count = count, .rack = rack}};
    if (!is_partial)
        stele_fetcher__use_session(fetcher, &request.body.fetch);
    if (request.body.fetch.session_id == 0)
        stele_fetcher__rotate(fetcher, count);
    fetcher->call = (struct stele_call){.done = fetch_done, .may_trickle = true};
    stele_list_init(&fetcher->call.link);
    fetcher->is_calling = true;
    if (stele_link_call(&fetcher->connection, &fetcher->call, &request, NULL) == STELE_OK) {
        fetcher->call.deadline_ms += request.body.fetch.max_wait_ms;
        return;
    }
    fetcher->is_calling = false;
    stele_fetcher__take_session(fetcher, NULL);
    (void)stele_client__retry(consumer->client, &fetcher->backoff, STELE_NO_MEMORY);
}

/* A fetch without the partition whose first offset is about to be known would wait for records of the others alone. */
static bool is_starting(const struct fetcher *fetcher)
{
    return fetcher->is_resetting && fetcher->is_starting;
}

/* When the partition is to be asked for, or its leader found. */
static int64_t assigned_deadline(const struct stele_consumer *consumer, const struct assigned *assigned)
{
    const struct fetcher *fetcher = assigned->fetcher;
    const struct stele_client_node *node = node_to_ask(consumer, assigned);
    if (!is_wanted(assigned, INT64_MAX) || node == NULL)
        return INT64_MAX;
    if (fetcher == NULL || fetcher->node != node)
        return assigned->backoff.at_ms;
    return fetcher->is_calling || is_starting(fetcher) ? INT64_MAX
                                                       : stele_max_i64(assigned->backoff.at_ms, fetcher->backoff.at_ms);
}

/* Returns how many nodes are read from. */
static int32_t follow_leaders(struct stele_consumer *consumer, int64_t now_ms)
{
    int32_t node_count = 0;
    for (struct stele_list *at = consumer->fetchers.next; at != &consumer->fetchers; at = at->next)
        fetcher_of(at)->partition_count = 0;
    for (int32_t i = 0; i < consumer->active_count; i++) {
        struct assigned *assigned = consumer->active[i];
        follow_leader(consumer, assigned, now_ms);
        if (assigned->fetcher != NULL && assigned->fetcher->partition_count++ == 0)
            node_count++;
    }
    return node_count;
}

static void scan(struct stele_consumer *consumer, int64_t now_ms)
{
    const int32_t max_bytes = stele_consumer__fetch_bytes(consumer, follow_leaders(consumer, now_ms));
    stele_consumer__drive_resets(consumer, now_ms);
    for (struct stele_list *at = consumer->fetchers.next; at != &consumer->fetchers && max_bytes > 0; at = at->next) {
        struct fetcher *fetcher = fetcher_of(at);
        consumer->fetched_ms = now_ms;
        if (fetcher->partition_count > 0 && !fetcher->is_calling && now_ms >= fetcher->backoff.at_ms &&
            !is_starting(fetcher))
            start_fetch(fetcher, now_ms, max_bytes);
    }
    consumer->wants_top_up = false;
    consumer->scan_ms = stele_consumer__reset_deadline(consumer);
    if (stele_consumer__is_full(consumer))
        return;
    for (int32_t i = 0; i < consumer->active_count; i++)
        consumer->scan_ms = stele_min_i64(consumer->scan_ms, assigned_deadline(consumer, consumer->active[i]));
}

void stele_consumer__tick(struct stele_client_part *part, int64_t now_ms)
{
    struct stele_consumer *consumer = STELE_CONTAINER_OF(part, struct stele_consumer, part);
    atomic_store_explicit(&consumer->is_served, false, memory_order_relaxed);
    for (struct stele_list *at = consumer->fetchers.next; at != &consumer->fetchers; at = at->next) {
        struct fetcher *fetcher = fetcher_of(at);
        stele_client__tick_link(fetcher->node, &fetcher->connection, now_ms);
        stele_fetcher__tick_reset(fetcher);
    }
    stele_refresh__tick(&consumer->refresh, now_ms);
    if (now_ms >= consumer->scan_ms || now_ms >= stele_consumer__stall_ms(&consumer->refresh, now_ms))
        scan(consumer, now_ms);
}

int64_t stele_consumer__deadline(const struct stele_client_part *part)
{
    const struct stele_consumer *consumer =
        (const struct stele_consumer *)(const void *)((const char *)part - offsetof(struct stele_consumer, part));
    int64_t deadline = stele_min_i64(consumer->scan_ms, stele_refresh__deadline(&consumer->refresh));
    for (struct stele_list *at = consumer->fetchers.next; at != &consumer->fetchers; at = at->next)
        deadline = stele_min_i64(deadline, stele_link_deadline(&fetcher_of(at)->connection));
    return deadline;
}
