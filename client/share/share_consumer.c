/* A share consumer's life: subscribing, next, committing and closing. */
#include "client/share/share_internal.h"

#include <string.h>

_Static_assert(STELE_ACK_ACCEPT == (int)STELE_SHARE_ACCEPT && STELE_ACK_RELEASE == (int)STELE_SHARE_RELEASE, "");
_Static_assert(STELE_ACK_REJECT == (int)STELE_SHARE_REJECT && STELE_ACK_RENEW == (int)STELE_SHARE_RENEW, "");

/* While fetched records last, next still polls this often, to send acknowledgements and to notice a lost session. */
enum { BUSY_POLL_MS = 5 };

static void tick(struct stele_client_part *part, int64_t now_ms)
{
    struct stele_share_consumer *consumer = STELE_CONTAINER_OF(part, struct stele_share_consumer, part);
    consumer->ticked_ms = now_ms;
    stele_share__tick_deliveries(consumer, now_ms);
    stele_share__tick_routes(consumer, now_ms);
    for (struct share_session *session = consumer->sessions; session != NULL; session = session->next)
        stele_share__tick_session(session, now_ms);
}

/* Outside of a poll this is for the application's own loop, which also has to call next in time. */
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
    if (consumer->client->is_polling || !consumer->wants_records)
        return at_ms;
    return stele_share__has_waiting(consumer)
               ? 0
               : stele_min_i64(at_ms, consumer->called_ms + (consumer->poll_interval_ms + 1LL) / 2);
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
    consumer->part = (struct stele_client_part){.tick = tick, .deadline = deadline};
    consumer->route_ms = INT64_MAX;
    consumer->ticked_ms = consumer->called_ms = stele_client__now_ms(client);
    stele_member__make_id(client->env, consumer->member_id);
    stele_list_init(&consumer->deliveries);
    stele_list_push(&client->consumers, &consumer->part.link);
    return consumer;
}

void stele_share_consumer_free(struct stele_share_consumer *consumer)
{
    if (consumer == NULL)
        return;
    stele_client__begin_free(consumer->client);
    stele_list_remove(&consumer->part.link);
    stele_share__end_walk(consumer);
    while (!stele_list_is_empty(&consumer->deliveries))
        stele_share__free_delivery(stele_share__delivery_after(consumer, NULL));
    while (consumer->sessions != NULL) {
        struct share_session *session = consumer->sessions;
        consumer->sessions = session->next;
        stele_share__free_session(session);
    }
    stele_share__free_topics(consumer);
    stele_member__free(consumer->member);
    stele_settings_free(consumer->settings);
    stele_mem_free(consumer->client->env->mem, consumer);
}

const char *stele_share_consumer_member_id(const struct stele_share_consumer *consumer)
{
    return consumer->member_id;
}

void stele_share_consumer_on_outcome(struct stele_share_consumer *consumer,
                                     void (*done)(void *arg, const struct stele_share_outcome *outcome), void *arg)
{
    consumer->on_outcome = done;
    consumer->outcome_arg = arg;
}

static struct stele_result refuse_in_callback(void)
{
    return stele_client__failure(STELE_INVALID_ARGUMENT, "a callback cannot call next, subscribe, commit or close");
}

struct stele_result stele_share_consumer_subscribe(struct stele_share_consumer *consumer, const char *const *topics)
{
    size_t count = 0;
    if (consumer->client->is_polling)
        return refuse_in_callback();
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
    if (stele_member__has_news(consumer->member))
        take_news(consumer);
    if (consumer->target == NULL)
        return;
    if (stele_share__assign(consumer, consumer->target) == STELE_OK)
        consumer->target = NULL;
    else
        consumer->notice = stele_client__result(STELE_NO_MEMORY, "");
}

struct stele_result stele_share_consumer_next(struct stele_share_consumer *consumer, int wait_ms,
                                              const struct stele_share_record **out_record)
{
    struct stele_client *client = consumer->client;
    if (client->is_polling)
        return refuse_in_callback();
    if (!consumer->is_subscribed)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the share consumer has no subscription");
    const int64_t until_ms = stele_client__now_ms(client) + wait_ms;
    if (stele_client__now_ms(client) - consumer->ticked_ms >= BUSY_POLL_MS && stele_share__has_waiting(consumer))
        (void)stele_client_poll(client, 0);
    for (bool has_polled = false;; has_polled = true) {
        const int64_t now_ms = stele_client__now_ms(client);
        follow_member(consumer, now_ms);
        consumer->wants_records = consumer->notice.code != 0 || !stele_share__take(consumer, now_ms);
        if (!consumer->wants_records) {
            *out_record = &consumer->current;
            return stele_client__result(STELE_OK, "");
        }
        if (consumer->notice.code != 0 || consumer->failure.code != 0) {
            const struct stele_result result = consumer->notice.code != 0 ? consumer->notice : consumer->failure;
            consumer->notice.code = 0;
            return result;
        }
        if (has_polled && now_ms >= until_ms)
            return stele_client__result(STELE_REQUEST_TIMED_OUT, "no record arrived in time");
        (void)stele_client_poll(
            client, (int)stele_max_i64(stele_min_i64(until_ms - now_ms, (consumer->poll_interval_ms + 1LL) / 2), 0));
    }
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

struct stele_result stele_share_consumer_acknowledge(struct stele_share_consumer *consumer, const char *topic,
                                                     int32_t partition, int64_t offset, int type)
{
    if (topic == NULL || type < STELE_ACK_ACCEPT || type > STELE_ACK_RENEW)
        return stele_client__failure(
            STELE_INVALID_ARGUMENT,
            "an acknowledgement needs a topic, and STELE_ACK_ACCEPT, _RELEASE, _REJECT or _RENEW");
    if (stele_share__acknowledge(consumer, topic, partition, offset, (enum stele_share_ack_type)type))
        return stele_client__result(STELE_OK, "");
    return stele_client__failure(
        STELE_INVALID_RECORD_STATE,
        "cannot acknowledge offset %lld of %.200s-%d: it is acknowledged already, or its lock was lost",
        (long long)offset, topic, partition);
}

static bool has_pending_acks(const struct stele_share_consumer *consumer)
{
    SHARE_EACH_DELIVERY(delivery, consumer)
    {
        if (delivery->queued_count > 0 || delivery->is_sent)
            return true;
    }
    return false;
}

/* False: the time is up. */
static bool poll_until(struct stele_client *client, int64_t until_ms)
{
    const int64_t left_ms = stele_max_i64(until_ms - stele_client__now_ms(client), 0);
    (void)stele_client_poll(client, (int)stele_min_i64(left_ms, 1000));
    return left_ms > 0;
}

static int64_t end_of_wait(const struct stele_share_consumer *consumer, int wait_ms)
{
    return stele_client__now_ms(consumer->client) +
           (wait_ms < 0 ? stele_settings_int(consumer->settings, "request.timeout.ms") : wait_ms);
}

static struct stele_result commit_until(struct stele_share_consumer *consumer, int64_t until_ms)
{
    consumer->is_committing = true;
    while (has_pending_acks(consumer) && poll_until(consumer->client, until_ms)) {
    }
    consumer->is_committing = false;
    if (consumer->ack_failure.code == 0)
        return has_pending_acks(consumer)
                   ? stele_client__failure(STELE_REQUEST_TIMED_OUT, "the acknowledgements were not confirmed in time")
                   : stele_client__result(STELE_OK, "");
    struct stele_result result = consumer->ack_failure;
    result.is_retriable = false; /* they are not sent again */
    consumer->ack_failure.code = 0;
    return result;
}

struct stele_result stele_share_consumer_commit(struct stele_share_consumer *consumer, int wait_ms)
{
    return consumer->client->is_polling ? refuse_in_callback() : commit_until(consumer, end_of_wait(consumer, wait_ms));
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
    if (consumer->client->is_polling)
        return refuse_in_callback();
    if (!consumer->is_subscribed)
        return stele_client__result(STELE_OK, "");
    const int64_t until_ms = end_of_wait(consumer, wait_ms);
    consumer->wants_records = consumer->is_subscribed = consumer->has_joined = false;
    stele_share__release_held(consumer); /* the node takes back the rest without counting its delivery */
    const struct stele_result result = commit_until(consumer, until_ms);
    consumer->target = NULL;
    consumer->is_closing = true;
    stele_share__unassign(consumer);
    stele_member__leave(consumer->member);
    while (is_open(consumer) && poll_until(consumer->client, until_ms)) {
    }
    for (struct share_session *session = consumer->sessions; session != NULL; session = session->next)
        stele_share__end_session(session, STELE_CLOSED, "");
    (void)stele_client_poll(consumer->client, 0);
    stele_share__end_walk(consumer);
    consumer->is_closing = false;
    consumer->failure.code = consumer->notice.code = consumer->ack_failure.code = 0;
    return result;
}
