/* The fetch session with one broker of a source. Invariants: fetch_struct.h. */
#include "base/check.h"
#include "node/mirror/fetch/fetch_struct.h"
#include "node/mirror/source/offsets_request.h"

#include <string.h>

enum {
    WAIT_MS = 500,
    HURRIED_WAIT_MS = 20,
    HURRY_MS = 200, /* a longer rest does not shorten the requests */
    RAISE_START_MS = 20,
    BACKOFF_MS_FIRST = 20,
    BACKOFF_MS_MAX = 1000,
    PARTITION_BYTES = 1 << 20,
    RESPONSE_BYTES_MAX = 4 << 20,
    SHARD_BYTES_MAX = 32 << 20, /* of all responses that a shard has asked for; a batch is never split */
    THROTTLED_FETCHES_PER_S = 10,
    LIST_ENDS_MS = 1000,
    QUOTA_WAIT_MS_MAX = 30000,
};

#define ENTRY_AT(at, link) STELE_CONTAINER_OF(at, struct stele_fetch_entry, link)

static void move_to(struct stele_list *list, struct stele_list *link)
{
    stele_list_remove(link);
    stele_list_push(list, link);
}

void stele_fetch__kick(struct stele_fetch_session *session)
{
    stele_shard_arm(session->feed->shard, &session->timer, stele_fetch__now(session->feed));
}

/* Entries. */

static void forget_heard(struct stele_fetch_entry *entry)
{
    stele_fetch__note_quiet(entry);
    entry->is_heard = false;
}

static void set_wanted(struct stele_fetch_entry *entry, bool is_wanted)
{
    entry->session->wanted_count += (int)is_wanted - (int)entry->is_wanted;
    entry->is_wanted = is_wanted;
    stele_list_remove(&entry->start);
    move_to(&entry->session->changed, &entry->change);
}

static void hurry(struct stele_fetch_session *session, int32_t for_ms)
{
    session->hurry_until_ms =
        stele_max_i64(session->hurry_until_ms, stele_fetch__now(session->feed) + for_ms + HURRIED_WAIT_MS);
}

static void rest(struct stele_fetch_entry *entry, int32_t rest_ms)
{
    struct stele_fetch_feed *feed = entry->topic->feed;
    forget_heard(entry);
    set_wanted(entry, false);
    if (rest_ms <= HURRY_MS || entry->awaited_epoch > 0)
        hurry(entry->session, (int32_t)stele_min_i64(rest_ms, HURRY_MS));
    stele_shard_arm(feed->shard, &entry->timer, stele_fetch__now(feed) + rest_ms);
}

void stele_fetch__want(struct stele_fetch_entry *entry)
{
    if (entry->session == NULL)
        return;
    set_wanted(entry, true);
    stele_fetch__kick(entry->session);
}

static void raise_start(struct stele_fetch_entry *entry)
{
    struct stele_fetch_feed *feed = entry->topic->feed;
    if (!stele_fetch__raise_start(entry) && !stele_timer_is_armed(&entry->timer))
        stele_shard_arm(feed->shard, &entry->timer, stele_fetch__now(feed) + RAISE_START_MS);
}

void stele_fetch__entry_fired(struct stele_timer *timer)
{
    struct stele_fetch_entry *entry = STELE_CONTAINER_OF(timer, struct stele_fetch_entry, timer);
    struct stele_copy_ticket ticket;
    if (entry->session != NULL && !entry->is_wanted && stele_list_is_empty(&entry->start)) {
        const int32_t rest_ms = stele_fetch__ticket(entry, &ticket);
        if (rest_ms > 0)
            rest(entry, rest_ms);
        else
            stele_fetch__want(entry);
    }
    raise_start(entry);
}

static void go_on(struct stele_fetch_entry *entry, int32_t rest_ms)
{
    if (rest_ms > 0)
        rest(entry, rest_ms);
    else
        set_wanted(entry, true);
    if (stele_epoch_end_is_known(&entry->copy.probe)) /* the source agrees by saying nothing */
        hurry(entry->session, HURRY_MS);
    raise_start(entry);
}

static void fail(struct stele_fetch_session *session, const struct stele_error *error)
{
    struct stele_fetch_feed *feed = session->feed;
    if (error->err != session->error.err && error->err != STELE_CANCELLED)
        stele_trace(feed->shard->env, STELE_TRACE_MIRROR_FAILED, feed->name, error->text, 0, 0, 0);
    session->error = *error;
    session->is_reset = true;
    session->retry_ms =
        stele_fetch__now(feed) + stele_fetch__back_off(&session->backoff_ms, BACKOFF_MS_FIRST, BACKOFF_MS_MAX);
    for (struct stele_list *at = session->members.next; at != &session->members; at = at->next)
        stele_fetch__mark_stale(ENTRY_AT(at, member)->topic);
    stele_fetch__kick(session);
}

/* ListOffsets: after OFFSET_OUT_OF_RANGE, with which Kafka sends no offsets, and under a throttle. */

static void fail_listed(struct stele_fetch_session *session)
{
    while (!stele_list_is_empty(&session->listed)) {
        struct stele_fetch_entry *entry = ENTRY_AT(session->listed.next, start);
        rest(entry, stele_fetch__fail(entry, STELE_OFFSET_OUT_OF_RANGE));
    }
}

static void take_start(struct stele_fetch_entry *entry, const struct kafka_list_offsets_response_partitions *in)
{
    const struct kafka_fetch_response_partitions out_of_range = {
        .error_code = STELE_OFFSET_OUT_OF_RANGE, .log_start_offset = in->offset, .diverging_epoch = {-1, -1}};
    if (in->error_code != 0 || in->offset < 0 || in->offset > INT64_MAX - UINT32_MAX)
        rest(entry,
             stele_fetch__fail(entry, (int16_t)(in->error_code != 0 ? in->error_code : out_of_range.error_code)));
    else
        go_on(entry, stele_fetch__take(entry, &out_of_range, stele_fetch__now(entry->topic->feed)));
}

static void take_end(struct stele_fetch_entry *entry, const struct kafka_list_offsets_response_partitions *in)
{
    if (in->error_code != 0 || in->offset < 0) {
        stele_fetch__mark_stale(entry->topic);
        return;
    }
    stele_fetch__note_quiet(entry);
    stele_copy_heard(&entry->copy, entry->is_heard ? entry->heard_end_offset : STELE_OFFSET_NONE, in->offset,
                     stele_fetch__now(entry->topic->feed));
}

static void listed(struct stele_source_call *call, const struct stele_error *error,
                   const struct stele_source_reply *reply)
{
    struct stele_fetch_session *session = STELE_CONTAINER_OF(call, struct stele_fetch_session, list);
    for (size_t i = 0; error == NULL && i < reply->response->list_offsets.topics_count; i++) {
        const struct kafka_list_offsets_response_topics *in = &reply->response->list_offsets.topics[i];
        const struct stele_fetch_topic *topic = stele_fetch__named_topic(session->feed, in->name);
        for (size_t k = 0; k < in->partitions_count; k++) {
            struct stele_fetch_entry *entry = stele_fetch__entry(topic, in->partitions[k].partition_index);
            if (entry == NULL || entry->session != session)
                continue;
            if (session->list_timestamp == STELE_SOURCE_LATEST)
                take_end(entry, &in->partitions[k]);
            else if (entry->is_listed && !stele_list_is_empty(&entry->start))
                take_start(entry, &in->partitions[k]);
        }
    }
    fail_listed(session);
    if (error != NULL)
        fail(session, error);
    else if (session->list_timestamp == STELE_SOURCE_LATEST)
        session->error.err = STELE_OK;
    stele_fetch__kick(session);
}

static size_t count_of(const struct stele_list *list)
{
    size_t count = 0;
    for (const struct stele_list *at = list->next; at != list; at = at->next)
        count++;
    return count;
}

/* Asks for one offset of each entry whose link at `link_offset` is in `entries`. */
static enum stele_err list_offsets(struct stele_fetch_session *session, struct stele_list *entries, size_t link_offset,
                                   int64_t timestamp)
{
    struct stele_arena *arena = &stele_fetch__on(session->feed->shard)->arena;
    const size_t count = count_of(entries);
    struct stele_offsets_request list;
    if (!stele_offsets_request_init(&list, arena, count, count, timestamp))
        return STELE_NO_MEMORY;
    for (const struct stele_list *at = entries->next; at != entries; at = at->next) {
        const struct stele_fetch_entry *entry = (const void *)((const char *)at - link_offset);
        stele_offsets_request_add(&list, entry->topic->name, entry->key.number, entry->source_epoch);
    }
    session->list =
        (struct stele_source_call){.api = STELE_SOURCE_LIST_OFFSETS, .broker_id = session->broker_id, .done = listed};
    session->list_timestamp = timestamp;
    return stele_source_call(session->feed->source, &session->list, &list.request);
}

static void list_starts(struct stele_fetch_session *session)
{
    while (!stele_list_is_empty(&session->starts)) {
        struct stele_fetch_entry *entry = ENTRY_AT(session->starts.next, start);
        move_to(&session->listed, &entry->start);
        entry->is_listed = true;
    }
    if (list_offsets(session, &session->listed, offsetof(struct stele_fetch_entry, start), STELE_SOURCE_EARLIEST) !=
        STELE_OK)
        fail_listed(session);
}

/* One large batch can put a slow throttle in debt for minutes, during which the lag must still be true. */
static void list_ends(struct stele_fetch_session *session)
{
    session->list_ends_ms = stele_fetch__now(session->feed) + LIST_ENDS_MS;
    (void)list_offsets(session, &session->members, offsetof(struct stele_fetch_entry, member), STELE_SOURCE_LATEST);
}

/* Responses. */

static void send_due(struct stele_fetch_session *session);

static void take_partition(struct stele_fetch_entry *entry, const struct kafka_fetch_response_partitions *in,
                           int64_t at_ms)
{
    struct stele_fetch_session *session = entry->session;
    forget_heard(entry);
    if (in->error_code == 0 && in->high_watermark >= 0) /* the broker says it only once */
        entry->copy.source_end_offset = in->high_watermark;
    if (!entry->is_wanted)
        return;
    if (in->error_code == STELE_OFFSET_OUT_OF_RANGE) {
        set_wanted(entry, false);
        entry->is_listed = false;
        stele_list_push(&session->starts, &entry->start);
        hurry(session, HURRY_MS);
    } else {
        go_on(entry,
              in->error_code != 0 ? stele_fetch__fail(entry, in->error_code) : stele_fetch__take(entry, in, at_ms));
    }
}

/* A partition that was sent and is left out of the response has no error, and the high watermark that it had. */
static void take_left_out(struct stele_fetch_session *session, int64_t at_ms)
{
    while (!stele_list_is_empty(&session->sent)) {
        struct stele_fetch_entry *entry = ENTRY_AT(session->sent.next, change);
        const struct kafka_fetch_response_partitions same = {.high_watermark = entry->copy.source_end_offset,
                                                             .diverging_epoch = {-1, -1}};
        stele_list_remove(&entry->change);
        if (!entry->is_heard && same.high_watermark >= 0)
            take_partition(entry, &same, at_ms);
    }
}

static void take_response(struct stele_fetch_session *session, const struct kafka_fetch_response *response)
{
    const int64_t at_ms = stele_min_i64(stele_fetch__now(session->feed), session->deadline_ms);
    int64_t bytes = 0;
    for (size_t i = 0; i < response->responses_count; i++) {
        const struct kafka_fetch_response_responses *in = &response->responses[i];
        const struct stele_fetch_topic *topic = stele_fetch__source_topic(session->feed, &in->topic_id);
        for (size_t k = 0; k < in->partitions_count; k++) {
            struct stele_fetch_entry *entry = stele_fetch__entry(topic, in->partitions[k].partition_index);
            bytes += (int64_t)in->partitions[k].records.count;
            if (entry == NULL || entry->session != session || !entry->is_sent)
                continue;
            take_partition(entry, &in->partitions[k], at_ms);
            if (in->partitions[k].records.count > 0) /* in full requests the others come first */
                move_to(&session->members, &entry->member);
        }
    }
    take_left_out(session, at_ms);
    session->responded_ms = at_ms;
    (void)stele_fetch__throttle_ms(session->feed, bytes);
}

/* Over a quota, Kafka sends an empty response. It says nothing of the partitions that it leaves out. */
static void send_again(struct stele_fetch_session *session)
{
    while (!stele_list_is_empty(&session->sent))
        move_to(&session->changed, session->sent.next);
}

static void fetched(struct stele_source_call *call, const struct stele_error *error,
                    const struct stele_source_reply *reply)
{
    struct stele_fetch_session *session = STELE_CONTAINER_OF(call, struct stele_fetch_session, fetch);
    if (error != NULL) {
        fail(session, error);
        return;
    }
    const struct kafka_fetch_response *response = &reply->response->fetch;
    struct stele_error refusal;
    if (response->error_code != 0 && session->epoch == 0) {
        (void)stele_source_explain(session->feed->source, STELE_SOURCE_FETCH, response->error_code, "", &refusal);
        session->id = 0;
        fail(session, &refusal);
        return;
    }
    session->error.err = STELE_OK;
    session->backoff_ms = 0;
    session->id = response->error_code == 0 ? response->session_id : 0;
    session->epoch = session->id == 0 ? 0 : session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    if (response->error_code != 0 || stele_fetch__is_paused(session->feed))
        session->is_reset = true;
    else if (response->throttle_time_ms > 0 && response->responses_count == 0)
        send_again(session);
    else
        take_response(session, response);
    session->retry_ms = stele_fetch__now(session->feed) + stele_min_i64(response->throttle_time_ms, QUOTA_WAIT_MS_MAX);
    send_due(session);
}

/* Requests. */

struct building {
    struct kafka_fetch_request *request;
    struct kafka_fetch_request_partitions *next;
    int32_t *next_forgotten;
};

static void add_partition(struct building *building, const struct stele_fetch_entry *entry)
{
    struct kafka_fetch_request *request = building->request;
    const struct stele_uuid *topic_id = &entry->topic->source_id;
    if (request->topics_count == 0 || !stele_uuid_equal(&request->topics[request->topics_count - 1].topic_id, topic_id))
        request->topics[request->topics_count++] =
            (struct kafka_fetch_request_topics){.topic_id = *topic_id, .partitions = building->next};
    request->topics[request->topics_count - 1].partitions_count++;
    *building->next++ =
        (struct kafka_fetch_request_partitions){.partition = entry->key.number,
                                                .current_leader_epoch = entry->source_epoch,
                                                .fetch_offset = entry->ticket.fetch_offset,
                                                .last_fetched_epoch = entry->ticket.last_fetched_epoch,
                                                .log_start_offset = -1,
                                                .partition_max_bytes = entry->ticket.is_probe ? 1 : PARTITION_BYTES};
}

static void forget_partition(struct building *building, const struct stele_fetch_entry *entry)
{
    struct kafka_fetch_request *request = building->request;
    *building->next_forgotten = entry->key.number;
    request->forgotten_topics_data[request->forgotten_topics_data_count++] =
        (struct kafka_fetch_request_forgotten_topics_data){
            .topic_id = entry->topic->source_id, .partitions = building->next_forgotten++, .partitions_count = 1};
}

static void add_change(struct building *building, struct stele_fetch_entry *entry)
{
    struct stele_fetch_session *session = entry->session;
    const struct stele_copy_ticket before = entry->ticket;
    const int32_t rest_ms = entry->is_wanted ? stele_fetch__ticket(entry, &entry->ticket) : 0;
    if (rest_ms > 0)
        rest(entry, rest_ms);
    stele_list_remove(&entry->change);
    if (!entry->is_wanted && entry->is_sent)
        forget_partition(building, entry);
    if (entry->is_wanted && !(entry->is_heard && stele_copy_ticket_equal(&before, &entry->ticket))) {
        add_partition(building, entry);
        stele_list_push(&session->sent, &entry->change);
    }
    entry->is_sent = entry->is_wanted;
}

static void begin_full(struct stele_fetch_session *session)
{
    session->epoch = 0;
    session->is_reset = false;
    for (struct stele_list *at = session->members.next; at != &session->members; at = at->next) {
        struct stele_fetch_entry *entry = ENTRY_AT(at, member);
        forget_heard(entry);
        entry->is_sent = false;
        move_to(&session->changed, &entry->change);
    }
}

static int32_t max_bytes_of(const struct stele_fetch_feed *feed)
{
    const struct stele_mirror *mirror = stele_fetch__mirror(feed);
    const int64_t rate = mirror != NULL ? mirror->definition.bytes_per_s : 0;
    const int64_t share =
        stele_min_i64(SHARD_BYTES_MAX / stele_fetch__on(feed->shard)->session_count, RESPONSE_BYTES_MAX);
    return (int32_t)stele_max_i64(rate > 0 ? stele_min_i64(share, rate / THROTTLED_FETCHES_PER_S) : share, 1);
}

static enum stele_err fetch(struct stele_fetch_session *session, struct stele_arena *arena, int32_t max_bytes)
{
    struct stele_fetch_feed *feed = session->feed;
    union kafka_request all;
    struct kafka_fetch_request *request = &all.fetch;
    stele_kafka_defaults(KAFKA_TYPE_OF(request), request);
    if (session->is_reset || session->epoch == 0)
        begin_full(session);
    const size_t count = count_of(&session->changed);
    struct building building = {.request = request,
                                .next = stele_arena_array(arena, count, sizeof(*building.next)),
                                .next_forgotten = stele_arena_array(arena, count, sizeof(int32_t))};
    request->topics = stele_arena_array(arena, count, sizeof(*request->topics));
    request->forgotten_topics_data = stele_arena_array(arena, count, sizeof(*request->forgotten_topics_data));
    if (building.next == NULL || building.next_forgotten == NULL || request->topics == NULL ||
        request->forgotten_topics_data == NULL)
        return STELE_NO_MEMORY;
    while (!stele_list_is_empty(&session->changed))
        add_change(&building, ENTRY_AT(session->changed.next, change));
    const int64_t now_ms = stele_fetch__now(feed);
    request->max_wait_ms = now_ms < session->hurry_until_ms ? HURRIED_WAIT_MS : WAIT_MS;
    request->min_bytes = session->epoch == 0 && session->responded_ms == INT64_MIN ? 0 : 1;
    request->max_bytes = max_bytes;
    request->session_id = session->id;
    request->session_epoch = session->epoch;
    session->deadline_ms = now_ms + request->max_wait_ms;
    session->list_ends_ms = now_ms + LIST_ENDS_MS;
    session->fetch = (struct stele_source_call){
        .api = STELE_SOURCE_FETCH, .broker_id = session->broker_id, .is_long_poll = true, .done = fetched};
    return stele_source_call(feed->source, &session->fetch, &all);
}

static void send_due(struct stele_fetch_session *session)
{
    struct stele_fetch_feed *feed = session->feed;
    struct stele_arena *arena = &stele_fetch__on(feed->shard)->arena;
    if (stele_fetch__is_paused(feed))
        return;
    if (!stele_list_is_empty(&session->starts) && session->list.exchange == NULL)
        list_starts(session);
    if (session->fetch.exchange == NULL && session->wanted_count > 0) {
        const int64_t now_ms = stele_fetch__now(feed);
        const int64_t throttle_ms = stele_fetch__throttle_ms(feed, 0);
        const int64_t due_ms = stele_max_i64(session->retry_ms, now_ms + throttle_ms);
        struct stele_error error;
        if (throttle_ms > 0 && now_ms >= session->list_ends_ms && session->list.exchange == NULL)
            list_ends(session);
        if (due_ms > now_ms)
            stele_shard_arm(feed->shard, &session->timer, stele_min_i64(due_ms, now_ms + LIST_ENDS_MS));
        else if (fetch(session, arena, max_bytes_of(feed)) != STELE_OK &&
                 stele_error_set(&error, STELE_NO_MEMORY, "there is no memory for a fetch") != STELE_OK)
            fail(session, &error);
    }
    stele_arena_reset(arena);
}

static void timer_fired(struct stele_timer *timer)
{
    send_due(STELE_CONTAINER_OF(timer, struct stele_fetch_session, timer));
}

/* Membership. */

static struct stele_fetch_session *session_with(struct stele_fetch_feed *feed, int32_t broker_id)
{
    for (struct stele_list *at = feed->sessions.next; at != &feed->sessions; at = at->next) {
        if (STELE_CONTAINER_OF(at, struct stele_fetch_session, link)->broker_id == broker_id)
            return STELE_CONTAINER_OF(at, struct stele_fetch_session, link);
    }
    struct stele_fetch_session *session = stele_mem_alloc(feed->shard->env->mem, STELE_MEM_MIRRORS, sizeof(*session));
    if (session == NULL)
        return NULL;
    *session = (struct stele_fetch_session){.feed = feed, .broker_id = broker_id, .responded_ms = INT64_MIN};
    struct stele_list *const lists[] = {&session->members, &session->changed, &session->sent, &session->starts,
                                        &session->listed};
    for (size_t i = 0; i < STELE_ARRAY_LEN(lists); i++)
        stele_list_init(lists[i]);
    stele_timer_init(&session->timer, timer_fired);
    stele_list_push(&feed->sessions, &session->link);
    stele_fetch__on(feed->shard)->session_count++;
    return session;
}

void stele_fetch__free_session(struct stele_fetch_session *session)
{
    struct stele_shard *shard = session->feed->shard;
    STELE_ASSERT(stele_list_is_empty(&session->members));
    stele_source_cancel(&session->fetch);
    stele_source_cancel(&session->list);
    stele_timer_cancel(shard->wheel, &session->timer);
    stele_list_remove(&session->link);
    stele_fetch__on(shard)->session_count--;
    stele_mem_free(shard->env->mem, session);
}

void stele_fetch__detach(struct stele_fetch_entry *entry)
{
    struct stele_fetch_session *session = entry->session;
    if (session == NULL)
        return;
    forget_heard(entry);
    set_wanted(entry, false);
    session->is_reset = session->is_reset || entry->is_sent;
    stele_list_remove(&entry->change);
    stele_list_remove(&entry->member);
    entry->session = NULL;
    entry->is_sent = false;
}

bool stele_fetch__attach(struct stele_fetch_entry *entry, int32_t broker_id, int32_t source_epoch)
{
    if (entry->session != NULL && entry->session->broker_id == broker_id && entry->source_epoch == source_epoch)
        return true;
    struct stele_fetch_session *session = session_with(entry->topic->feed, broker_id);
    if (session != entry->session)
        stele_fetch__detach(entry);
    if (session == NULL)
        return false;
    entry->session = session;
    entry->source_epoch = source_epoch;
    forget_heard(entry);
    move_to(&session->members, &entry->member);
    stele_fetch__want(entry);
    return true;
}
