/* The public calls of a consumer of one topic. */
#include "client/consumer/consumer_internal.h"

#include "client/core/events.h"

enum stele_err stele_consumer__open(struct stele_client *client, const struct stele_setting *settings,
                                    struct stele_consumer **out_consumer, struct stele_error *error)
{
    struct stele_consumer *consumer = stele_mem_alloc(client->env->mem, STELE_MEM_CLIENT, sizeof(*consumer));
    if (consumer == NULL)
        return STELE_NO_MEMORY;
    enum stele_err err = stele_client__settings(client, settings, &consumer->settings, error);
    if (err == STELE_OK)
        err = stele_consumer__read_reset(consumer->settings, &consumer->reset_to, &consumer->reset_age_ms, error);
    if (err != STELE_OK) {
        stele_settings_free(consumer->settings);
        stele_mem_free(client->env->mem, consumer);
        return err;
    }
    consumer->client = client;
    consumer->unpacked_bytes_max = (size_t)1 << 30;
    consumer->isolation = stele_client__isolation(consumer->settings);
    consumer->check_crcs = stele_settings_bool(consumer->settings, "check.crcs");
    consumer->max_wait_ms = (int32_t)stele_settings_int(consumer->settings, "fetch.max.wait.ms");
    consumer->scan_ms = INT64_MAX;
    stele_list_init(&consumer->fetchers);
    stele_list_init(&consumer->turns);
    stele_refresh__init_empty(&consumer->refresh, client, consumer->settings);
    consumer->refresh.stall_ms = stele_consumer__stall_ms;
    consumer->part = (struct stele_client_part){.tick = stele_consumer__tick, .deadline = stele_consumer__deadline};
    stele_client__add_part(client, &client->consumers, &consumer->part);
    consumer->has_thread = stele_client__start_thread(client);
    *out_consumer = consumer;
    return STELE_OK;
}

static enum stele_err look_up_topic(struct stele_consumer *consumer, const char *name, struct stele_error *error)
{
    struct stele_leaders leaders = {.client = consumer->client};
    enum stele_err err = stele_client__topic_to_use(consumer->client, name, &leaders, error);
    struct consumer_topic *topic = err == STELE_OK ? stele_consumer__add_topic(consumer, name, &leaders) : NULL;
    if (topic != NULL)
        return stele_consumer__grow(topic, leaders.count);
    stele_leaders__free(&leaders);
    return err != STELE_OK ? err : STELE_NO_MEMORY;
}

struct stele_consumer *stele_consumer_new(struct stele_client *client, const char *topic,
                                          const struct stele_setting *settings, struct stele_result *result)
{
    STELE_CALL_NEW(client, result);
    STELE_REQUIRE_NEW(topic, result);
    struct stele_error error = {.text = ""};
    struct stele_consumer *consumer = NULL;
    enum stele_err err = stele_consumer__open(client, settings, &consumer, &error);
    if (err == STELE_OK)
        err = look_up_topic(consumer, topic, &error);
    if (result != NULL)
        *result = stele_client__result(err, error.text);
    if (err == STELE_OK)
        return consumer;
    stele_consumer_free(consumer);
    return NULL;
}

int32_t stele_consumer_partitions(const struct stele_consumer *consumer)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(consumer), 0);
    return consumer->topics[0]->partitions;
}

/* NULL: it is not assigned, or does not exist. */
static struct assigned *find(const struct stele_consumer *consumer, int32_t partition)
{
    return stele_consumer__find(consumer, &consumer->topics[0]->topic_id, partition);
}

static struct stele_result no_partition(const struct consumer_topic *topic, int32_t partition)
{
    return stele_client__failure(STELE_NOT_FOUND, "topic '%.200s' has partitions 0 to %d, not %d", topic->name,
                                 topic->partitions - 1, partition);
}

static struct assigned *find_or_warn(const struct stele_consumer *consumer, int32_t partition)
{
    const struct consumer_topic *topic = consumer->topics[0];
    if (partition < 0 || partition >= topic->partitions) {
        const struct stele_result failure = no_partition(topic, partition);
        stele_client__warn(consumer->client, failure.text);
    }
    return find(consumer, partition);
}

struct stele_result stele_consumer_assign(struct stele_consumer *consumer, int32_t partition, int64_t offset)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    const struct consumer_topic *topic = consumer->topics[0];
    if (partition < 0 || partition >= topic->partitions)
        return no_partition(topic, partition);
    if (offset < 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "%lld is not a valid offset; see stele_offset_at",
                                     (long long)offset);
    stele_consumer__start(topic->assigned[partition], offset, -1);
    return stele_client__result(STELE_OK, "");
}

struct stele_result stele_consumer_assign_at(struct stele_consumer *consumer, int32_t partition, int64_t time_ms)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    int64_t offset = -1;
    consumer->part.waiting_calls++;
    struct stele_result result = stele_client__offset_at(consumer->client, consumer->topics[0]->name, partition,
                                                         time_ms, consumer->isolation, &offset);
    if (result.code == STELE_OK && offset < 0) /* no record is as young */
        result = stele_client__offset_at(consumer->client, consumer->topics[0]->name, partition, STELE_OFFSET_LATEST,
                                         consumer->isolation, &offset);
    consumer->part.waiting_calls--;
    return result.code == STELE_OK ? stele_consumer_assign(consumer, partition, offset) : result;
}

void stele_consumer__start_at_time(struct stele_consumer *consumer, int32_t partition, int64_t time_ms)
{
    STELE_CALL_OR(STELE_CLIENT_OF(consumer), );
    stele_consumer__start_by_time(consumer->topics[0]->assigned[partition], time_ms);
}

void stele_consumer_unassign(struct stele_consumer *consumer, int32_t partition)
{
    STELE_CALL_OR(STELE_CLIENT_OF(consumer), );
    struct assigned *assigned = find_or_warn(consumer, partition);
    if (assigned != NULL)
        stele_consumer__stop(assigned);
}

void stele_consumer_pause(struct stele_consumer *consumer, int32_t partition)
{
    STELE_CALL_OR(STELE_CLIENT_OF(consumer), );
    struct assigned *assigned = find_or_warn(consumer, partition);
    if (assigned != NULL)
        stele_consumer__set_paused(assigned, true);
}

void stele_consumer_resume(struct stele_consumer *consumer, int32_t partition)
{
    STELE_CALL_OR(STELE_CLIENT_OF(consumer), );
    struct assigned *assigned = find_or_warn(consumer, partition);
    if (assigned != NULL)
        stele_consumer__set_paused(assigned, false);
}

void stele_consumer_on_reset(struct stele_consumer *consumer,
                             void (*on_reset)(void *arg, const struct stele_reset *reset), void *arg)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(consumer), );
    consumer->on_reset = on_reset;
    consumer->reset_arg = arg;
}

int64_t stele_consumer_position(const struct stele_consumer *consumer, int32_t partition)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(consumer), -1);
    const struct assigned *assigned = find(consumer, partition);
    return assigned != NULL ? stele_consumer__position(assigned) : -1;
}

struct stele_result stele_consumer__next_fetched(struct stele_consumer *consumer, struct stele_record_view *out_record)
{
    enum stele_err err = STELE_OK;
    if (stele_consumer__take_in_batch(consumer, out_record))
        return stele_client__result(STELE_OK, "");
    STELE_QUICK_CALL(consumer->client);
    if (stele_consumer__take(consumer, out_record, &err) || err != STELE_OK)
        return stele_client__result(err, "");
    return consumer->failure.code != 0 ? consumer->failure : stele_client__result(STELE_END, "");
}

static bool is_served(const struct stele_consumer *consumer)
{
    return atomic_load_explicit(&consumer->is_served, memory_order_relaxed) &&
           (consumer->has_thread || stele_client__now_ms(consumer->client) == consumer->served_ms);
}

static struct stele_result wait_for_record(struct stele_consumer *consumer, int wait_ms,
                                           struct stele_record_view *out_record)
{
    struct stele_client *client = consumer->client;
    int64_t until_ms = 0;
    if (consumer->part.waiting_calls > 0)
        return stele_client__failure(
            STELE_INVALID_ARGUMENT,
            "another call of this consumer is running; do not call next from its callbacks, or from two threads");
    if (!is_served(consumer)) {
        consumer->served_ms = stele_client__now_ms(client);
        if (stele_client__needs_poll(client, consumer->served_ms))
            (void)stele_client__poll(client, &consumer->part, 0);
    }
    for (bool has_polled = false;; has_polled = true) {
        enum stele_err err = STELE_OK;
        if (stele_consumer__take(consumer, out_record, &err) || err != STELE_OK) {
            stele_consumer__note_served(consumer);
            return stele_client__result(err, "");
        }
        const struct stele_result failure = stele_consumer__take_failure(consumer);
        if (failure.code != 0)
            return failure;
        if (stele_client__take_wake(client, &consumer->part))
            return stele_client__woken();
        const int64_t now_ms = stele_client__now_ms(client);
        until_ms = has_polled ? until_ms : now_ms + wait_ms;
        if (has_polled && now_ms >= until_ms)
            return stele_client__result(STELE_REQUEST_TIMED_OUT, "no record arrived in time");
        (void)stele_client__poll(client, &consumer->part, until_ms);
    }
}

struct stele_result stele_consumer_next(struct stele_consumer *consumer, int wait_ms,
                                        struct stele_record_view *out_record)
{
    STELE_REQUIRE(out_record);
    if (consumer != NULL && is_served(consumer) && stele_consumer__take_in_batch(consumer, out_record))
        return stele_client__result(STELE_OK, "");
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    return wait_for_record(consumer, wait_ms, out_record);
}

struct stele_result stele_consumer_next_batch(struct stele_consumer *consumer, int wait_ms, size_t max_records,
                                              struct stele_record_list **out_list)
{
    struct stele_result result = stele_consumer__begin_list(max_records, out_list);
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    struct stele_record_view first;
    if (result.code == 0)
        result = stele_consumer_next(consumer, wait_ms, &first);
    return result.code != 0 ? result : stele_consumer__make_list(consumer, &first, max_records, out_list);
}

struct stele_result stele_consumer_statistics(const struct stele_consumer *consumer,
                                              struct stele_consumer_stats *out_stats, size_t size)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    STELE_REQUIRE(out_stats);
    stele_consumer__statistics(consumer, consumer->active_count, out_stats, size);
    return stele_client__result(STELE_OK, "");
}

struct stele_result stele_consumer_partition_statistics(const struct stele_consumer *consumer, int32_t partition,
                                                        struct stele_consumer_partition_stats *out_stats, size_t size)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    STELE_REQUIRE(out_stats);
    const struct assigned *assigned = find(consumer, partition);
    if (assigned == NULL)
        return stele_client__failure(STELE_NOT_FOUND, "%.250s-%d is not assigned to this consumer",
                                     consumer->topics[0]->name, partition);
    stele_consumer__partition_statistics(assigned, out_stats, size);
    return stele_client__result(STELE_OK, "");
}

void stele_consumer_free(struct stele_consumer *consumer)
{
    if (consumer == NULL)
        return;
    STELE_CALL_FREE(consumer->client, &consumer->part);
    struct stele_mem *mem = consumer->client->env->mem;
    stele_client__remove_part(&consumer->part);
    while (consumer->topic_count > 0)
        stele_consumer__remove_topic(consumer->topics[consumer->topic_count - 1]);
    stele_mem_free(mem, consumer->asked);
    stele_mem_free(mem, consumer->active);
    stele_mem_free(mem, consumer->topics);
    stele_settings_free(consumer->settings);
    stele_mem_free(mem, consumer);
}
