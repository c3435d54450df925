/* A group consumer's life: subscribing, next, and closing. */
#include "client/group/group_internal.h"

enum { FIND_PATIENCE_MS = 2000 };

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

static int64_t deadline(const struct stele_client_part *part)
{
    return stele_group__requests_deadline((const struct stele_group_consumer *)part);
}

static int64_t call_deadline(const struct stele_client_part *part)
{
    return next_deadline((const struct stele_group_consumer *)part);
}

static int dispatch(struct stele_client_part *part)
{
    return stele_group__dispatch_commits(STELE_CONTAINER_OF(part, struct stele_group_consumer, part));
}

/* The other process sends the pending commits. A copy from this one could overwrite its later ones. */
static void forked(struct stele_client_part *part)
{
    struct stele_group_consumer *consumer = STELE_CONTAINER_OF(part, struct stele_group_consumer, part);
    stele_group__expire_requests(consumer);
    consumer->is_forked = consumer->member != NULL;
    if (!consumer->is_forked) /* it has never subscribed, and stays usable as another member */
        stele_member__make_id(consumer->client->env, consumer->member_id);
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
    consumer->stores_positions = stele_settings_bool(settings, "enable.auto.offset.store");
    consumer->auto_commits = stele_settings_bool(settings, "enable.auto.commit");
    consumer->auto_interval_ms = stele_settings_int(settings, "auto.commit.interval.ms");
    if (consumer->group_id[0] == 0)
        return stele_error_set(error, STELE_INVALID_GROUP_ID, "a group consumer needs the setting group.id");
    return STELE_OK;
}

struct stele_group_consumer *stele_group_consumer_new(struct stele_client *client, const struct stele_setting *settings,
                                                      struct stele_result *result)
{
    STELE_CALL_NEW(client, result);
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
    consumer->part = (struct stele_client_part){
        .tick = tick, .deadline = deadline, .call_deadline = call_deadline, .dispatch = dispatch, .forked = forked};
    consumer->member_coordinator_id = -1;
    consumer->called_ms = stele_client__now_ms(client);
    consumer->auto_commit_ms = consumer->called_ms + consumer->auto_interval_ms;
    stele_member__make_id(client->env, consumer->member_id);
    stele_list_init(&consumer->requests);
    stele_list_init(&consumer->finished);
    consumer->unsent = &consumer->requests;
    stele_coordinator__init(&consumer->coordinator, client, client->env, client->driver->net, consumer->group_id,
                            FIND_PATIENCE_MS);
    stele_client__add_part(client, &client->consumers, &consumer->part);
    return consumer;
}

void stele_group_consumer_free(struct stele_group_consumer *consumer)
{
    if (consumer == NULL)
        return;
    struct stele_mem *mem = consumer->client->env->mem;
    STELE_CALL_FREE(consumer->client, &consumer->part);
    stele_client__remove_part(&consumer->part);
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
    return consumer != NULL ? consumer->member_id : "";
}

void stele_group_consumer_on_rebalance(struct stele_group_consumer *consumer,
                                       void (*on_rebalance)(void *arg, const struct stele_rebalance *event), void *arg)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(consumer), );
    consumer->on_rebalance = on_rebalance;
    consumer->rebalance_arg = arg;
}

void stele_group_consumer_on_reset(struct stele_group_consumer *consumer,
                                   void (*on_reset)(void *arg, const struct stele_reset *reset), void *arg)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(consumer), );
    stele_consumer_on_reset(consumer->reader, on_reset, arg);
}

bool stele_group__may_enter(const struct stele_group_consumer *consumer)
{
    return !consumer->is_busy && !stele_client__is_in_callback(consumer->client);
}

struct stele_result stele_group__refusal(void)
{
    return stele_client__failure(
        STELE_INVALID_ARGUMENT,
        "a callback cannot call next, subscribe, assign, unsubscribe or close, nor can two threads at once");
}

void stele_group__set_busy(struct stele_group_consumer *consumer, bool is_busy)
{
    consumer->is_busy = is_busy;
    consumer->part.waiting_calls += is_busy ? 1 : -1;
    if (is_busy)
        atomic_store_explicit(&consumer->reader->is_served, false, memory_order_relaxed);
}

/* Subscribing */

static struct stele_result subscribe(struct stele_group_consumer *consumer, const char *const *topics, size_t count,
                                     const char *pattern)
{
    if (!stele_group__may_enter(consumer))
        return stele_group__refusal();
    if (consumer->is_forked)
        return stele_client__result(STELE_INVALID_ARGUMENT, STELE_FORKED_CONSUMER_TEXT);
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
    STELE_CALL(STELE_CLIENT_OF(consumer));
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
    STELE_CALL(STELE_CLIENT_OF(consumer));
    if (pattern == NULL || pattern[0] == 0)
        return stele_client__failure(STELE_INVALID_REGULAR_EXPRESSION, "the pattern is empty");
    return subscribe(consumer, NULL, 0, pattern);
}

/* Closing */

/* False: the time is up, or the call was woken. */
static bool poll_until(struct stele_client *client, int64_t until_ms)
{
    const bool has_time = stele_client__now_ms(client) < until_ms;
    (void)stele_client__poll(client, NULL, until_ms);
    return has_time && !stele_client__is_woken(client);
}

static struct stele_result finish_commits(struct stele_group_consumer *consumer, int64_t until_ms)
{
    int pending_before = consumer->auto_commit_count;
    enum stele_err err = stele_group__auto_commit(consumer);
    bool has_committed = consumer->auto_commit_count > pending_before;
    while ((consumer->commit_count > 0 || !stele_list_is_empty(&consumer->finished)) &&
           poll_until(consumer->client, until_ms)) {
    }
    if (consumer->commit_count == 0)
        return has_committed ? consumer->auto_result : stele_client__result(err, "");
    const struct stele_error *trouble = &consumer->coordinator.trouble;
    struct stele_result result = stele_client__failure(
        STELE_REQUEST_TIMED_OUT, "%zu commits did not finish in time: %.400s", consumer->commit_count,
        trouble->err != STELE_OK ? trouble->text : "the coordinator did not respond");
    if (stele_client__is_woken(consumer->client)) {
        result = stele_client__failure(STELE_CANCELLED, STELE_WOKEN_TEXT ", and %zu commits were given up",
                                       consumer->commit_count);
        result.is_retriable = false;
    }
    stele_group__expire_requests(consumer);
    (void)stele_client__poll(consumer->client, NULL, 0);
    return result;
}

static struct stele_result leave(struct stele_group_consumer *consumer, int wait_ms)
{
    int64_t now_ms = stele_client__catch_up(consumer->client);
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

struct stele_result stele_group_consumer_close(struct stele_group_consumer *consumer, int wait_ms)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    if (!stele_group__may_enter(consumer))
        return stele_group__refusal();
    stele_group__set_busy(consumer, true);
    const struct stele_result result = leave(consumer, wait_ms);
    stele_group__set_busy(consumer, false);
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

/* The application has come back from every record that it was given, so the positions can be committed. */
static enum stele_err serve(struct stele_group_consumer *consumer, int64_t now_ms)
{
    enum stele_err err = stele_group__rebalance(consumer);
    if (err == STELE_OK && consumer->auto_commit_count == 0 && now_ms >= consumer->auto_commit_ms)
        err = stele_group__auto_commit(consumer);
    stele_client__due(consumer->client, 0);
    return err;
}

/* Code 0: none. */
static struct stele_result take_failure(struct stele_group_consumer *consumer)
{
    const enum stele_err notice = consumer->notice.err;
    consumer->notice.err = STELE_OK;
    if (notice != STELE_OK)
        return stele_client__result(notice, consumer->notice.text);
    if (stele_client__take_wake(consumer->client, &consumer->part))
        return stele_client__woken();
    if (consumer->failure.err == STELE_OK)
        return stele_consumer__take_failure(consumer->reader);
    struct stele_result result = stele_client__result(consumer->failure.err, consumer->failure.text);
    result.is_retriable = false; /* also when the member was fenced */
    return result;
}

/* True with a record. Errors: NO_MEMORY. */
static bool try_to_take(struct stele_group_consumer *consumer, int64_t now_ms, struct stele_record_view *out_record,
                        enum stele_err *out_err)
{
    note_call(consumer, now_ms);
    while (consumer->reader->has_resets) { /* first, because on_reset may outlast the membership */
        stele_consumer__apply_resets(consumer->reader);
        now_ms = stele_client__now_ms(consumer->client);
    }
    if (next_deadline(consumer) <= now_ms) {
        *out_err = serve(consumer, now_ms);
        now_ms = stele_client__now_ms(consumer->client);
    }
    if (*out_err != STELE_OK || consumer->notice.err != STELE_OK ||
        (consumer->is_subscribed && !stele_member__may_deliver(consumer->member, now_ms)))
        return false;
    consumer->reader->served_ms = now_ms;
    return stele_consumer__take(consumer->reader, out_record, out_err);
}

/* False: *out_failure says why there is no record. */
static bool wait_for_record(struct stele_group_consumer *consumer, int64_t now_ms, int wait_ms,
                            struct stele_record_view *out_record, struct stele_result *out_failure)
{
    struct stele_client *client = consumer->client;
    const int64_t until_ms = now_ms + wait_ms;
    if (stele_client__needs_poll(client, now_ms)) {
        note_call(consumer, now_ms);
        (void)stele_client__poll(client, NULL, 0);
        now_ms = stele_client__now_ms(client);
    }
    for (bool has_polled = false;; has_polled = true, now_ms = stele_client__now_ms(client)) {
        enum stele_err err = STELE_OK;
        if (try_to_take(consumer, now_ms, out_record, &err))
            return true;
        *out_failure = err != STELE_OK ? stele_client__result(err, "") : take_failure(consumer);
        if (out_failure->code == 0 && has_polled && now_ms >= until_ms)
            *out_failure = stele_client__result(STELE_REQUEST_TIMED_OUT, "no record arrived in time");
        if (out_failure->code != 0 && !has_polled)
            (void)stele_client__poll(client, NULL, 0); /* the other partitions go on */
        if (out_failure->code != 0)
            return false;
        (void)stele_client__poll(client, NULL, stele_min_i64(until_ms, next_deadline(consumer)));
    }
}

static struct stele_result succeed(const struct stele_group_consumer *consumer, const char **out_topic)
{
    if (out_topic != NULL)
        *out_topic = consumer->reader->walked->topic->name;
    return stele_client__result(STELE_OK, "");
}

/* Within one millisecond and without a turn, nothing can become due. */
struct stele_result stele_group_consumer_next(struct stele_group_consumer *consumer, int wait_ms,
                                              struct stele_record_view *out_record, const char **out_topic)
{
    STELE_REQUIRE(consumer);
    STELE_REQUIRE(out_record);
    struct stele_consumer *reader = consumer->reader;
    struct stele_result failure;
    const int64_t now_ms = stele_client__now_ms(consumer->client);
    if (atomic_load_explicit(&reader->is_served, memory_order_relaxed) && now_ms == reader->served_ms &&
        stele_consumer__take_in_batch(reader, out_record))
        return succeed(consumer, out_topic);
    STELE_QUICK_CALL(consumer->client);
    if (!stele_group__may_enter(consumer))
        return stele_group__refusal();
    stele_group__set_busy(consumer, true);
    const bool has_record = wait_for_record(consumer, now_ms, wait_ms, out_record, &failure);
    stele_group__set_busy(consumer, false);
    if (!has_record)
        return failure;
    stele_consumer__note_served(reader);
    return succeed(consumer, out_topic);
}

struct stele_result stele_group_consumer_next_batch(struct stele_group_consumer *consumer, int wait_ms,
                                                    size_t max_records, struct stele_record_list **out_list)
{
    struct stele_result result = stele_consumer__begin_list(max_records, out_list);
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    struct stele_record_view first;
    if (result.code == 0)
        result = stele_group_consumer_next(consumer, wait_ms, &first, NULL);
    return result.code != 0 ? result : stele_consumer__make_list(consumer->reader, &first, max_records, out_list);
}
