/* A group consumer's life: subscribing, next, and closing. */
#include "client/group/group_internal.h"

enum {
    FIND_PATIENCE_MS = 2000,
    /* While fetched records last, next still polls this often, so that commits and other work go on. */
    BUSY_POLL_MS = 5,
    /* After the application has been away, next waits up to 1/CATCH_UP_SHARE of that time for pending requests. Without
     * that, each step of finding a coordinator would take one slow record. */
    CATCH_UP_SHARE = 20,
    CATCH_UP_MAX_MS = 100,
};

/* When next has something to do other than returning records. */
static int64_t next_deadline(const struct stele_group_consumer *consumer)
{
    int64_t deadline = INT64_MAX;
    if (consumer->notice.err != STELE_OK || stele_group__is_rebalance_due(consumer))
        return 0;
    if (consumer->auto_commits && consumer->auto_commit_count == 0 && consumer->slot_total > 0)
        deadline = consumer->auto_commit_ms;
    if (consumer->is_subscribed)
        deadline = stele_min_i64(deadline, consumer->called_ms + (consumer->poll_interval_ms + 1) / 2);
    return deadline;
}

static void tick(struct stele_client_part *part, int64_t now_ms)
{
    stele_group__tick_requests(STELE_CONTAINER_OF(part, struct stele_group_consumer, part), now_ms);
}

/* Outside of a poll this is for the application's own loop, which also has to call next in time. */
static int64_t deadline(const struct stele_client_part *part)
{
    const struct stele_group_consumer *consumer = (const struct stele_group_consumer *)part;
    int64_t requests_ms = stele_group__requests_deadline(consumer);
    return consumer->client->is_polling ? requests_ms : stele_min_i64(requests_ms, next_deadline(consumer));
}

static enum stele_err read_settings(struct stele_group_consumer *consumer, struct stele_error *error)
{
    const struct stele_settings *settings = consumer->reader->settings;
    const char *instance_id = stele_settings_text(settings, "group.instance.id");
    consumer->settings = settings;
    consumer->group_id = stele_settings_text(settings, "group.id");
    consumer->instance_id = instance_id[0] != 0 ? instance_id : NULL;
    consumer->poll_interval_ms = stele_settings_int(settings, "max.poll.interval.ms");
    consumer->request_timeout_ms = stele_settings_int(settings, "request.timeout.ms");
    consumer->auto_commits = stele_settings_bool(settings, "enable.auto.commit");
    consumer->auto_interval_ms = stele_settings_int(settings, "auto.commit.interval.ms");
    if (consumer->group_id[0] == 0)
        return stele_error_set(error, STELE_INVALID_GROUP_ID, "a group consumer needs the setting group.id");
    return STELE_OK;
}

struct stele_group_consumer *stele_group_consumer_new(struct stele_client *client, const struct stele_setting *settings,
                                                      struct stele_result *result)
{
    struct stele_error error = {.text = ""};
    struct stele_group_consumer *consumer = stele_mem_alloc(client->env->mem, STELE_MEM_CLIENT, sizeof(*consumer));
    enum stele_err err =
        consumer == NULL ? STELE_NO_MEMORY : stele_consumer__open(client, settings, &consumer->reader, &error);
    if (err == STELE_OK)
        err = read_settings(consumer, &error);
    if (result != NULL)
        *result = stele_client__result(err, error.text);
    if (err != STELE_OK) {
        stele_consumer_free(consumer != NULL ? consumer->reader : NULL);
        stele_mem_free(client->env->mem, consumer);
        return NULL;
    }
    consumer->client = client;
    consumer->part = (struct stele_client_part){.tick = tick, .deadline = deadline};
    consumer->member_coordinator_id = -1;
    consumer->ticked_ms = consumer->called_ms = stele_client__now_ms(client);
    consumer->auto_commit_ms = consumer->called_ms + consumer->auto_interval_ms;
    stele_member__make_id(client->env, consumer->member_id);
    stele_list_init(&consumer->requests);
    consumer->unsent = &consumer->requests;
    stele_coordinator__init(&consumer->coordinator, client, client->env, client->driver->net, consumer->group_id,
                            FIND_PATIENCE_MS);
    stele_list_push(&client->consumers, &consumer->part.link);
    return consumer;
}

void stele_group_consumer_free(struct stele_group_consumer *consumer)
{
    if (consumer == NULL)
        return;
    struct stele_mem *mem = consumer->client->env->mem;
    stele_client__begin_free(consumer->client);
    stele_list_remove(&consumer->part.link);
    stele_group__free_requests(consumer);
    stele_member__free(consumer->member);
    stele_group__keep_only(consumer, NULL);
    stele_mem_free(mem, consumer->topics);
    stele_mem_free(mem, consumer->scratch);
    stele_consumer_free(consumer->reader);
    stele_mem_free(mem, consumer);
}

const char *stele_group_consumer_member_id(const struct stele_group_consumer *consumer)
{
    return consumer->member_id;
}

void stele_group_consumer_on_rebalance(struct stele_group_consumer *consumer,
                                       void (*on_rebalance)(void *arg, const struct stele_rebalance *event), void *arg)
{
    consumer->on_rebalance = on_rebalance;
    consumer->rebalance_arg = arg;
}

void stele_group_consumer_on_reset(struct stele_group_consumer *consumer,
                                   void (*on_reset)(void *arg, const struct stele_reset *reset), void *arg)
{
    stele_consumer_on_reset(consumer->reader, on_reset, arg);
}

static bool is_in_callback(const struct stele_group_consumer *consumer)
{
    return consumer->is_in_callback || consumer->client->is_polling;
}

static struct stele_result refuse_in_callback(void)
{
    return stele_client__failure(STELE_INVALID_ARGUMENT,
                                 "a callback cannot call next, subscribe, assign, unsubscribe or close");
}

/* Subscribing */

static struct stele_result subscribe(struct stele_group_consumer *consumer, const char *const *topics, size_t count,
                                     const char *pattern)
{
    if (is_in_callback(consumer))
        return refuse_in_callback();
    if (!consumer->is_subscribed && consumer->slot_total > 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT,
                                     "the consumer has manually assigned partitions; unsubscribe first");
    if (consumer->member == NULL)
        consumer->member = stele_member__new(consumer->client, consumer->settings, consumer->member_id, false);
    if (consumer->member == NULL)
        return stele_client__failure(STELE_NO_MEMORY,
                                     "cannot start heartbeats: out of memory, threads or file descriptors");
    if (stele_member__subscribe(consumer->member, topics, count, pattern) != STELE_OK)
        return stele_client__result(STELE_NO_MEMORY, "");
    if (!consumer->is_subscribed) {
        consumer->step = STEP_IDLE;
        consumer->called_ms = stele_client__now_ms(consumer->client);
    }
    consumer->is_subscribed = true;
    consumer->failure.err = STELE_OK;
    return stele_client__result(STELE_OK, "");
}

struct stele_result stele_group_consumer_subscribe(struct stele_group_consumer *consumer, const char *const *topics)
{
    size_t count = 0;
    for (; topics != NULL && topics[count] != NULL; count++) {
        if (topics[count][0] == 0)
            return stele_client__failure(STELE_INVALID_TOPIC_EXCEPTION, "a topic name is empty");
    }
    if (count == 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the list of topics is empty; to leave, unsubscribe");
    return subscribe(consumer, topics, count, "");
}

struct stele_result stele_group_consumer_subscribe_pattern(struct stele_group_consumer *consumer, const char *pattern)
{
    if (pattern == NULL || pattern[0] == 0)
        return stele_client__failure(STELE_INVALID_REGULAR_EXPRESSION, "the pattern is empty");
    return subscribe(consumer, NULL, 0, pattern);
}

struct stele_result stele_group__check_not_in_callback(const struct stele_group_consumer *consumer)
{
    return is_in_callback(consumer) ? refuse_in_callback() : stele_client__result(STELE_OK, "");
}

/* Closing */

/* False: the time is up. */
static bool poll_until(struct stele_client *client, int64_t until_ms)
{
    int64_t left_ms = stele_max_i64(until_ms - stele_client__now_ms(client), 0);
    (void)stele_client_poll(client, (int)stele_min_i64(left_ms, 1000));
    return left_ms > 0;
}

static struct stele_result finish_commits(struct stele_group_consumer *consumer, int64_t until_ms)
{
    int pending_before = consumer->auto_commit_count;
    enum stele_err err = stele_group__auto_commit(consumer);
    bool has_committed = consumer->auto_commit_count > pending_before;
    while (consumer->commit_count > 0 && poll_until(consumer->client, until_ms)) {
    }
    if (consumer->commit_count == 0)
        return has_committed ? consumer->auto_result : stele_client__result(err, "");
    const struct stele_error *trouble = &consumer->coordinator.trouble;
    struct stele_result result = stele_client__failure(
        STELE_REQUEST_TIMED_OUT, "%zu commits did not finish in time: %.400s", consumer->commit_count,
        trouble->err != STELE_OK ? trouble->text : "the coordinator did not respond");
    stele_group__expire_requests(consumer);
    (void)stele_client_poll(consumer->client, 0);
    return result;
}

struct stele_result stele_group_consumer_close(struct stele_group_consumer *consumer, int wait_ms)
{
    if (is_in_callback(consumer))
        return refuse_in_callback();
    int64_t now_ms = stele_client__now_ms(consumer->client);
    int64_t until_ms = now_ms + (wait_ms < 0 ? consumer->request_timeout_ms : wait_ms);
    if (consumer->is_subscribed) {
        stele_member__polled(consumer->member, now_ms);
        stele_group__revoke_all(consumer);
    }
    struct stele_result result = finish_commits(consumer, until_ms);
    stele_group__keep_only(consumer, NULL);
    consumer->step = STEP_IDLE;
    consumer->target = NULL;
    consumer->failure.err = consumer->notice.err = STELE_OK;
    if (!consumer->is_subscribed)
        return result;
    consumer->is_subscribed = false;
    stele_member__leave(consumer->member);
    while (stele_member__is_leaving(consumer->member) && poll_until(consumer->client, until_ms)) {
    }
    return result;
}

struct stele_result stele_group_consumer_unsubscribe(struct stele_group_consumer *consumer)
{
    return stele_group_consumer_close(consumer, -1);
}

/* Next */

static void note_call(struct stele_group_consumer *consumer, int64_t now_ms)
{
    consumer->called_ms = now_ms;
    if (consumer->is_subscribed)
        stele_member__polled(consumer->member, now_ms);
}

static void catch_up(struct stele_group_consumer *consumer, int64_t now_ms, int wait_ms)
{
    int64_t share_ms = stele_min_i64((now_ms - consumer->ticked_ms) / CATCH_UP_SHARE, CATCH_UP_MAX_MS);
    int64_t until_ms = now_ms + stele_min_i64(share_ms, wait_ms);
    (void)stele_client_poll(consumer->client, 0);
    while (until_ms > now_ms && !stele_list_is_empty(&consumer->requests) && poll_until(consumer->client, until_ms)) {
    }
}

/* The application has come back from every record that it was given, so the positions can be committed. */
static enum stele_err serve(struct stele_group_consumer *consumer, int64_t now_ms)
{
    enum stele_err err = stele_group__rebalance(consumer);
    if (err == STELE_OK && consumer->auto_commit_count == 0 && now_ms >= consumer->auto_commit_ms)
        err = stele_group__auto_commit(consumer);
    return err;
}

/* Code 0: none. */
static struct stele_result lasting_failure(const struct stele_group_consumer *consumer)
{
    if (consumer->failure.err == STELE_OK)
        return consumer->reader->failure;
    struct stele_result result = stele_client__result(consumer->failure.err, consumer->failure.text);
    result.is_retriable = false; /* also when the member was fenced */
    return result;
}

struct stele_result stele_group_consumer_next(struct stele_group_consumer *consumer, int wait_ms,
                                              struct stele_record_view *out_record, const char **out_topic)
{
    struct stele_client *client = consumer->client;
    if (is_in_callback(consumer))
        return refuse_in_callback();
    int64_t now_ms = stele_client__now_ms(client), until_ms = now_ms + wait_ms;
    if (now_ms - consumer->ticked_ms >= BUSY_POLL_MS) {
        note_call(consumer, now_ms);
        catch_up(consumer, now_ms, wait_ms);
        now_ms = stele_client__now_ms(client);
    }
    for (bool has_polled = false;; has_polled = true, now_ms = stele_client__now_ms(client)) {
        enum stele_err err = STELE_OK;
        note_call(consumer, now_ms);
        if (next_deadline(consumer) <= now_ms) {
            err = serve(consumer, now_ms);
            now_ms = stele_client__now_ms(client);
        }
        if (err == STELE_OK && consumer->notice.err != STELE_OK) {
            err = consumer->notice.err;
            consumer->notice.err = STELE_OK;
            return stele_client__result(err, consumer->notice.text);
        }
        if (err == STELE_OK && (!consumer->is_subscribed || stele_member__may_deliver(consumer->member, now_ms)) &&
            stele_consumer__take(consumer->reader, out_record, &err)) {
            if (out_topic != NULL)
                *out_topic = consumer->reader->walked->topic->name;
            return stele_client__result(STELE_OK, "");
        }
        struct stele_result failure = err != STELE_OK ? stele_client__result(err, "") : lasting_failure(consumer);
        if (failure.code != 0 && !has_polled)
            (void)stele_client_poll(client, 0); /* the other partitions go on */
        if (failure.code != 0)
            return failure;
        if (has_polled && now_ms >= until_ms)
            return stele_client__result(STELE_REQUEST_TIMED_OUT, "no record arrived in time");
        (void)stele_client_poll(client,
                                (int)stele_max_i64(stele_min_i64(until_ms, next_deadline(consumer)) - now_ms, 0));
    }
}
