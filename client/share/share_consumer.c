/* A share consumer's life: subscribing, next, committing and closing. */
#include "client/share/share_internal.h"

#include "base/guard.h"

#include <string.h>

_Static_assert(STELE_ACK_ACCEPT == (int)STELE_SHARE_ACCEPT && STELE_ACK_RELEASE == (int)STELE_SHARE_RELEASE, "");
_Static_assert(STELE_ACK_REJECT == (int)STELE_SHARE_REJECT && STELE_ACK_RENEW == (int)STELE_SHARE_RENEW, "");

enum { GUARD_ACCEPT_BEFORE_NEXT_JOB = 2514 };

static void tick(struct stele_client_part *part, int64_t now_ms)
{
    struct stele_share_consumer *consumer = STELE_CONTAINER_OF(part, struct stele_share_consumer, part);
    stele_share__tick_deliveries(consumer, now_ms);
    stele_share__tick_routes(consumer, now_ms);
    for (struct share_session *session = consumer->sessions; session != NULL; session = session->next)
        stele_share__tick_session(session, now_ms);
}

static int64_t deadline(const struct stele_client_part *part)
{
    const struct stele_share_consumer *consumer = (const struct stele_share_consumer *)part;
    int64_t at_ms = stele_share__routes_deadline(consumer);
    SHARE_EACH_DELIVERY(delivery, consumer)
    {
        at_ms = stele_min_i64(at_ms, delivery->check_ms);
    }
    for (const struct share_session *session = consumer->sessions; session != NULL; session = session->next)
        at_ms = stele_min_i64(at_ms, stele_share__session_deadline(session));
    return at_ms;
}

/* A worker that waits for records tells its member so by then. */
static int64_t next_call_ms(const struct stele_share_consumer *consumer)
{
    return consumer->called_ms + (consumer->poll_interval_ms + 1LL) / 2;
}

static int64_t call_deadline(const struct stele_client_part *part)
{
    const struct stele_share_consumer *consumer = (const struct stele_share_consumer *)part;
    if (!consumer->wants_records || consumer->is_in_call)
        return INT64_MAX;
    int64_t at_ms = stele_share__has_waiting(consumer) ? 0 : next_call_ms(consumer);
    for (const struct share_session *session = consumer->sessions; session != NULL; session = session->next)
        at_ms = stele_min_i64(at_ms, stele_share__fetch_due_ms(session));
    return at_ms;
}

static void unsubscribe(struct stele_share_consumer *consumer)
{
    consumer->wants_records = consumer->is_subscribed = consumer->has_joined = false;
    consumer->target = NULL;
}

static void end_sessions(struct stele_share_consumer *consumer, enum stele_err err, const char *text)
{
    for (struct share_session *session = consumer->sessions; session != NULL; session = session->next)
        stele_share__end_session(session, err, text);
}

/* One that has never subscribed stays usable, as another member. */
static void forked(struct stele_client_part *part)
{
    struct stele_share_consumer *consumer = STELE_CONTAINER_OF(part, struct stele_share_consumer, part);
    if (consumer->member == NULL) {
        stele_member__make_id(consumer->client->env, consumer->member_id);
        return;
    }
    consumer->is_forked = true;
    unsubscribe(consumer);
    stele_share__unassign(consumer);
    end_sessions(consumer, STELE_INVALID_ARGUMENT, STELE_FORKED_CONSUMER_TEXT);
}

static enum stele_err read_settings(struct stele_share_consumer *consumer, struct stele_error *error)
{
    const struct stele_settings *settings = consumer->settings;
    consumer->group_id = stele_settings_text(settings, "group.id");
    consumer->max_wait_ms = (int32_t)stele_settings_int(settings, "fetch.max.wait.ms");
    consumer->max_bytes = (int32_t)stele_settings_int(settings, "fetch.max.bytes");
    consumer->max_records = (int32_t)stele_settings_int(settings, "max.poll.records");
    consumer->poll_interval_ms = (int32_t)stele_settings_int(settings, "max.poll.interval.ms");
    consumer->check_crcs = stele_settings_bool(settings, "check.crcs");
    if (consumer->group_id[0] == 0)
        return stele_error_set(error, STELE_INVALID_GROUP_ID, "a share consumer needs the setting group.id");
    return STELE_OK;
}

/* Ignoring one of these would skip records, or deliver aborted ones. The client's own values are for its other
 * consumers. */
static enum stele_err refuse_group_configs(const struct stele_setting *settings, struct stele_error *error)
{
    for (; settings != NULL && settings->name != NULL; settings++) {
        if (strcmp(settings->name, "auto.offset.reset") == 0 || strcmp(settings->name, "isolation.level") == 0)
            return stele_error_set(error, STELE_INVALID_CONFIG,
                                   "%s does not apply to a share consumer: set the group's config share.%s",
                                   settings->name, settings->name);
    }
    return STELE_OK;
}

struct stele_share_consumer *stele_share_consumer_new(struct stele_client *client, const struct stele_setting *settings,
                                                      struct stele_result *result)
{
    STELE_CALL_NEW(client, result);
    struct stele_error error = {.text = ""};
    struct stele_share_consumer *consumer = stele_mem_alloc(client->env->mem, STELE_MEM_CLIENT, sizeof(*consumer));
    enum stele_err err = consumer == NULL ? STELE_NO_MEMORY : refuse_group_configs(settings, &error);
    if (err == STELE_OK)
        err = stele_client__settings(client, settings, &consumer->settings, &error);
    if (err == STELE_OK)
        err = read_settings(consumer, &error);
    if (result != NULL)
        *result = stele_client__result(err, error.text);
    if (err != STELE_OK) {
        stele_settings_free(consumer != NULL ? consumer->settings : NULL);
        stele_mem_free(client->env->mem, consumer);
        return NULL;
    }
    consumer->client = client;
    consumer->part = (struct stele_client_part){.tick = tick,
                                                .deadline = deadline,
                                                .call_deadline = call_deadline,
                                                .dispatch = stele_share__dispatch,
                                                .forked = forked};
    consumer->route_ms = INT64_MAX;
    consumer->called_ms = stele_client__now_ms(client);
    stele_member__make_id(client->env, consumer->member_id);
    stele_list_init(&consumer->deliveries);
    stele_client__add_part(client, &client->consumers, &consumer->part);
    stele_client__start_thread(client);
    return consumer;
}

void stele_share_consumer_free(struct stele_share_consumer *consumer)
{
    if (consumer == NULL)
        return;
    STELE_CALL_FREE(consumer->client, &consumer->part);
    stele_client__remove_part(&consumer->part);
    stele_share__end_walk(consumer);
    while (!stele_list_is_empty(&consumer->deliveries))
        stele_share__free_delivery(stele_share__delivery_after(consumer, NULL));
    while (consumer->sessions != NULL) {
        struct share_session *session = consumer->sessions;
        consumer->sessions = session->next;
        stele_share__free_session(session);
    }
    stele_share__free_outcomes(consumer);
    stele_share__free_topics(consumer);
    stele_member__free(consumer->member);
    stele_settings_free(consumer->settings);
    stele_mem_free(consumer->client->env->mem, consumer);
}

const char *stele_share_consumer_member_id(const struct stele_share_consumer *consumer)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(consumer), "");
    return consumer->member_id;
}

/* Why next, subscribe or close cannot run now; NULL: they can. */
static const char *refusal_of(const struct stele_share_consumer *consumer)
{
    if (consumer->is_forked)
        return STELE_FORKED_CONSUMER_TEXT;
    if (stele_client__is_in_callback(consumer->client))
        return "a callback cannot call next, subscribe or close";
    return consumer->is_in_call ? "another thread is in next or close of this consumer; stele_client_wake ends its wait"
                                : NULL;
}

struct stele_result stele_share_consumer_subscribe(struct stele_share_consumer *consumer, const char *const *topics)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    size_t count = 0;
    if (refusal_of(consumer) != NULL)
        return stele_client__result(STELE_INVALID_ARGUMENT, refusal_of(consumer));
    for (; topics != NULL && topics[count] != NULL; count++) {
        if (topics[count][0] == 0)
            return stele_client__failure(STELE_INVALID_TOPIC_EXCEPTION, "a topic name is empty");
    }
    if (count == 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT,
                                     "the list of topics is empty; to leave, close the consumer");
    if (consumer->member == NULL)
        consumer->member = stele_member__new(consumer->client, consumer->settings, consumer->member_id, true);
    if (consumer->member == NULL)
        return stele_client__failure(STELE_NO_MEMORY,
                                     "cannot start heartbeats: out of memory, threads or file descriptors");
    if (stele_member__subscribe(consumer->member, topics, count, "") != STELE_OK)
        return stele_client__result(STELE_NO_MEMORY, "");
    consumer->is_subscribed = true;
    consumer->failure.code = 0;
    return stele_client__result(STELE_OK, "");
}

/* Next. */

/* A member that has lost its membership joins again. Its locks keep its records apart from the others' meanwhile. */
static void take_news(struct stele_share_consumer *consumer)
{
    struct member_news news;
    bool is_first = false;
    stele_member__take_news(consumer->member, &news);
    if (news.loss.err != STELE_OK) {
        consumer->target = NULL;
        consumer->has_joined = false;
        stele_member__dropped(consumer->member);
    }
    if (news.notice.err != STELE_OK)
        consumer->notice = stele_client__result(news.notice.err, news.notice.text);
    if (news.failure.err != STELE_OK) {
        consumer->failure = stele_client__result(news.failure.err, news.failure.text);
        consumer->failure.is_retriable = false;
        stele_share__unassign(consumer);
    }
    const struct partition_set *target = stele_member__take_target(consumer->member, &is_first);
    if (target == NULL)
        return;
    consumer->target = target;
    consumer->has_joined = true;
    stele_member__released(consumer->member);
}

static void follow_member(struct stele_share_consumer *consumer, int64_t now_ms)
{
    consumer->called_ms = now_ms;
    stele_member__polled(consumer->member, now_ms);
    if (stele_member__has_news(consumer->member)) {
        take_news(consumer);
        stele_client__due(consumer->client, 0);
    }
    if (consumer->target == NULL)
        return;
    if (stele_share__assign(consumer, consumer->target) == STELE_OK)
        consumer->target = NULL;
    else
        consumer->notice = stele_client__result(STELE_NO_MEMORY, "");
}

/* After a slow job the next is likely slow too, and a crash in it must not repeat the one that is done. True: there are
 * acknowledgements to send first. */
static bool hurry_acks(struct stele_share_consumer *consumer, int64_t now_ms)
{
    bool has_acks = false;
    if (now_ms - consumer->called_ms < SHARE_ACK_DELAY_MS || !STELE_GUARD(GUARD_ACCEPT_BEFORE_NEXT_JOB))
        return false;
    for (struct share_session *session = consumer->sessions; session != NULL; session = session->next) {
        if (session->ack_due_ms == INT64_MAX)
            continue;
        session->ack_due_ms = 0;
        has_acks = true;
    }
    return has_acks;
}

/* Why next returns without a record; code 0: it waits. */
static struct stele_result take_reason_to_stop(struct stele_share_consumer *consumer, bool is_time_up)
{
    const struct stele_result result = consumer->notice.code != 0 ? consumer->notice : consumer->failure;
    consumer->notice.code = 0;
    if (result.code != 0)
        return result;
    if (stele_client__take_wake(consumer->client, &consumer->part))
        return stele_client__woken();
    return stele_client__result(is_time_up ? STELE_REQUEST_TIMED_OUT : STELE_OK, "no record arrived in time");
}

/* Puts a record into `current`. False: see *out_failure. A result is too large to pass on for each record. */
static bool await_record(struct stele_share_consumer *consumer, int wait_ms, struct stele_result *out_failure)
{
    struct stele_client *client = consumer->client;
    int64_t now_ms = stele_client__now_ms(client);
    const int64_t until_ms = now_ms + wait_ms;
    const bool must_send = hurry_acks(consumer, now_ms);
    if ((must_send || stele_client__needs_poll(client, now_ms)) && stele_share__has_waiting(consumer)) {
        (void)stele_client__poll(client, &consumer->part, 0);
        if (must_send && client->driver->flush != NULL) /* they may have had to wait for a response */
            client->driver->flush(client->driver);
        now_ms = stele_client__now_ms(client);
    }
    for (bool has_polled = false;; has_polled = true) {
        follow_member(consumer, now_ms);
        consumer->wants_records = consumer->notice.code != 0 || !stele_share__take(consumer, now_ms);
        if (!consumer->wants_records)
            return true;
        *out_failure = take_reason_to_stop(consumer, has_polled && now_ms >= until_ms);
        if (out_failure->code != 0)
            return false;
        (void)stele_client__poll(client, &consumer->part, stele_min_i64(until_ms, next_call_ms(consumer)));
        now_ms = stele_client__now_ms(client);
    }
}

struct stele_result stele_share_consumer_next(struct stele_share_consumer *consumer, int wait_ms,
                                              const struct stele_share_record **out_record)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    STELE_REQUIRE(out_record);
    if (refusal_of(consumer) != NULL)
        return stele_client__result(STELE_INVALID_ARGUMENT, refusal_of(consumer));
    if (!consumer->is_subscribed)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the share consumer has no subscription");
    consumer->next_thread = consumer->client->holder.thread;
    consumer->is_in_call = true;
    struct stele_result failure;
    const bool has_record = await_record(consumer, wait_ms, &failure);
    consumer->is_in_call = false;
    if (!has_record)
        return failure;
    *out_record = &consumer->current;
    return stele_client__result(STELE_OK, "");
}

static enum stele_err obstacle_of(const struct share_topic *topic, int32_t partition, int64_t now_ms)
{
    const struct share_route *route = &topic->routes[partition];
    if (!route->is_assigned)
        return STELE_OK;
    if (stele_share__leader(topic, partition) == NULL)
        return STELE_LEADER_NOT_AVAILABLE;
    if (route->session != NULL && now_ms >= stele_share__stall_ms(route->session))
        return STELE_BROKER_NOT_AVAILABLE;
    return route->session != NULL && route->session->err != STELE_OK ? route->session->err : route->err;
}

struct stele_result stele_share_consumer_status(const struct stele_share_consumer *consumer)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    if (consumer->is_forked)
        return stele_client__result(STELE_INVALID_ARGUMENT, STELE_FORKED_CONSUMER_TEXT);
    const int64_t now_ms = stele_client__now_ms(consumer->client);
    if (consumer->is_subscribed && !consumer->has_joined)
        return stele_client__failure(STELE_COORDINATOR_NOT_AVAILABLE,
                                     "the group's coordinator has sent no assignment yet");
    for (const struct share_topic *topic = consumer->topics; topic != NULL; topic = topic->next) {
        const int32_t failed = topic->failed_partition;
        if (topic->failure[0] != 0 && topic->routes[failed].err != STELE_OK &&
            obstacle_of(topic, failed, now_ms) == topic->routes[failed].err)
            return stele_client__failure(topic->routes[failed].err, "%.200s-%d: %s", topic->name, failed,
                                         topic->failure);
        for (int32_t i = 0; i < topic->route_count; i++) {
            const enum stele_err err = obstacle_of(topic, i, now_ms);
            if (err == STELE_OK)
                continue;
            const struct share_session *session = topic->routes[i].session;
            const bool has_text = session != NULL && session->err == err && session->failure[0] != 0;
            return stele_client__failure(err, "%.200s-%d: %.290s", topic->name, i,
                                         has_text ? session->failure : STELE_CLIENT_ERR_TEXT(err, "Read"));
        }
    }
    return stele_client__result(STELE_OK, "");
}

/* Acknowledging. */

static struct stele_result acknowledge(struct stele_share_consumer *consumer, const char *topic, int32_t partition,
                                       int64_t offset, struct share_ack ack)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    if (consumer->is_forked)
        return stele_client__result(STELE_INVALID_ARGUMENT, STELE_FORKED_CONSUMER_TEXT);
    ack.caller = stele_share__reserve_outcome(consumer);
    if (ack.caller == NULL)
        return stele_client__result(STELE_NO_MEMORY, "");
    if (stele_share__acknowledge(consumer, topic, partition, offset, ack))
        return stele_client__result(STELE_OK, "");
    return stele_client__failure(
        STELE_INVALID_RECORD_STATE,
        "cannot acknowledge offset %lld of %.200s-%d: it is acknowledged already, or its lock was lost",
        (long long)offset, topic, partition);
}

struct stele_result stele_share_consumer_acknowledge(struct stele_share_consumer *consumer, const char *topic,
                                                     int32_t partition, int64_t offset, int type)
{
    if (topic == NULL || type < STELE_ACK_ACCEPT || type > STELE_ACK_RENEW)
        return stele_client__failure(
            STELE_INVALID_ARGUMENT,
            "an acknowledgement needs a topic, and STELE_ACK_ACCEPT, _RELEASE, _REJECT or _RENEW");
    return acknowledge(consumer, topic, partition, offset, (struct share_ack){.type = (uint8_t)type});
}

struct stele_result stele_share_consumer_release_with_delay(struct stele_share_consumer *consumer, const char *topic,
                                                            int32_t partition, int64_t offset, int32_t delay_ms)
{
    STELE_REQUIRE(topic);
    if (delay_ms < 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the delay of a release must not be negative: %d",
                                     delay_ms);
    return acknowledge(consumer, topic, partition, offset,
                       (struct share_ack){.type = STELE_SHARE_RELEASE, .pause_ms = delay_ms});
}

/* False: the time is up, or the call is woken. */
static bool poll_until(struct stele_share_consumer *consumer, int64_t until_ms)
{
    const bool has_time = stele_client__now_ms(consumer->client) < until_ms;
    (void)stele_client__poll(consumer->client, &consumer->part, until_ms);
    return has_time && !stele_client__is_woken(consumer->client);
}

/* Runs the callbacks that are queued now, or waits while another thread does. */
static void await_callbacks(struct stele_share_consumer *consumer, int64_t until_ms)
{
    const uint64_t end = stele_client__is_in_callback(consumer->client) ? 0 : consumer->outcomes.queued;
    while (consumer->outcomes.dispatched < end && poll_until(consumer, until_ms)) {
    }
}

static int64_t end_of_wait(const struct stele_share_consumer *consumer, int wait_ms)
{
    return stele_client__now_ms(consumer->client) +
           (wait_ms < 0 ? stele_settings_int(consumer->settings, "request.timeout.ms") : wait_ms);
}

static struct stele_result commit_until(struct stele_share_consumer *consumer, int64_t until_ms)
{
    const uint64_t commit_count = ++consumer->commit_count;
    consumer->committing_count++;
    while (stele_share__has_open_acks(consumer, commit_count) && poll_until(consumer, until_ms)) {
    }
    consumer->committing_count--;
    await_callbacks(consumer, until_ms);
    const struct stele_result result = stele_share__take_failure(consumer);
    if (result.code != 0 || !stele_share__has_open_acks(consumer, commit_count))
        return result;
    if (stele_client__is_woken(consumer->client))
        return stele_client__woken();
    return stele_client__failure(STELE_REQUEST_TIMED_OUT, "the acknowledgements were not confirmed in time");
}

struct stele_result stele_share_consumer_commit(struct stele_share_consumer *consumer, int wait_ms)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    return commit_until(consumer, end_of_wait(consumer, wait_ms));
}

static bool is_open(const struct stele_share_consumer *consumer)
{
    for (const struct share_session *session = consumer->sessions; session != NULL; session = session->next) {
        if (session->epoch != STELE_SHARE_SESSION_OPEN || (session->is_calling && session->call.is_sent))
            return true;
    }
    return stele_member__is_leaving(consumer->member);
}

struct stele_result stele_share_consumer_close(struct stele_share_consumer *consumer, int wait_ms)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    if (refusal_of(consumer) != NULL)
        return stele_client__result(STELE_INVALID_ARGUMENT, refusal_of(consumer));
    if (!consumer->is_subscribed)
        return stele_client__result(STELE_OK, "");
    const int64_t until_ms = end_of_wait(consumer, wait_ms);
    consumer->is_in_call = true;
    unsubscribe(consumer);
    stele_share__release_held(consumer); /* the node takes back the rest without counting its delivery */
    const struct stele_result result = commit_until(consumer, until_ms);
    consumer->is_closing = true;
    stele_share__unassign(consumer);
    stele_member__leave(consumer->member);
    while (is_open(consumer) && poll_until(consumer, until_ms)) {
    }
    const bool is_cancelled = result.code == 0 && is_open(consumer) && stele_client__is_woken(consumer->client);
    end_sessions(consumer, STELE_CLOSED, "");
    (void)stele_client__poll(consumer->client, &consumer->part, 0);
    await_callbacks(consumer, until_ms);
    stele_share__end_walk(consumer);
    (void)stele_share__take_failure(consumer);
    consumer->is_closing = consumer->is_in_call = false;
    consumer->failure.code = consumer->notice.code = 0;
    return is_cancelled ? stele_client__woken() : result;
}
