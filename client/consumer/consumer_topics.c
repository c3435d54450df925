/* The topics of a consumer, and their assigned partitions.
 *
 * Invariants
 *  1. `position` of a partition only grows until it is assigned anew; every record at or above it is still to come.
 *  2. Answers and ready ranges carry the generation of the assignment that they were asked for; those of an older one
 *     are dropped.
 *  3. A batch that fails its checksum is never skipped: the range is fetched again, and after a few tries the partition
 *     fails. */
#include "client/consumer/consumer_internal.h"

#include "base/guard.h"

#include <string.h>

enum { GUARD_RETRIABLE_FAILURE_IS_RETRIED = 3426 };

/* Invariant 2. */
void stele_consumer__restart(struct assigned *assigned, int64_t offset)
{
    assigned->generation++;
    assigned->fetched = offset;
    assigned->fetched_epoch = assigned->position_epoch;
    assigned->doubted = assigned->reset_offset = -1;
    assigned->topic->consumer->scan_ms = 0;
}

void stele_consumer__fail(struct stele_consumer *consumer, struct assigned *assigned, enum stele_err err,
                          const char *text)
{
    assigned->err = err;
    consumer->client->has_news = true;
    consumer->failed = assigned;
    consumer->is_failure_reported = false;
    consumer->failure = stele_client__failure(err, "%.200s-%d at offset %lld: %.200s", assigned->topic->name,
                                              assigned->partition, (long long)assigned->position, text);
}

const char *stele_consumer__err_text(const struct stele_consumer *consumer, enum stele_err err)
{
    return err == STELE_TOO_LARGE && consumer->too_large_text != NULL ? consumer->too_large_text : stele_err_text(err);
}

bool stele_consumer__is_tired(const struct stele_consumer *consumer, const struct assigned *assigned)
{
    return assigned->backoff.attempts >=
           (consumer->client->is_cluster ? STELE_DAMAGE_TRIES_CLUSTER : STELE_DAMAGE_TRIES);
}

void stele_consumer__refetch(struct stele_consumer *consumer, struct assigned *assigned, enum stele_err err)
{
    stele_consumer__restart(assigned, assigned->position);
    assigned->doubted = assigned->position;
    if (stele_consumer__is_tired(consumer, assigned) || !stele_client__retry(consumer->client, &assigned->backoff, err))
        stele_consumer__fail(consumer, assigned, err, stele_err_text(err));
}

bool stele_consumer__is_replaced(const struct consumer_topic *topic)
{
    return !stele_uuid_equal(&topic->leaders.topic_id, &topic->topic_id);
}

static void fail_replaced(const struct consumer_topic *topic)
{
    topic->consumer->failed = NULL;
    topic->consumer->failure = stele_client__failure(
        STELE_INCONSISTENT_TOPIC_ID,
        "topic '%.200s' was deleted and created again, so its offsets have changed; create a new consumer",
        topic->name);
}

/* The cause of the failure is gone. Another partition or topic may have one too. */
static void find_next_failure(struct stele_consumer *consumer)
{
    consumer->failed = NULL;
    consumer->failure = stele_client__result(STELE_OK, "");
    for (size_t i = 0; i < consumer->topic_count && !consumer->follows_coordinator; i++) {
        if (stele_consumer__is_replaced(consumer->topics[i]))
            fail_replaced(consumer->topics[i]);
    }
    for (int32_t i = consumer->active_count; i-- > 0 && consumer->failure.code == 0;) {
        struct assigned *other = consumer->active[i];
        if (other->err != STELE_OK)
            stele_consumer__fail(consumer, other, other->err, stele_consumer__err_text(consumer, other->err));
    }
}

/* Partitions */

int stele_consumer__compare_keys(const struct partition_key *a, const struct partition_key *b)
{
    const int order = memcmp(&a->topic_id, &b->topic_id, sizeof(a->topic_id));
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

/* Where the partition is in `active`, or belongs. */
static int32_t active_index(const struct stele_consumer *consumer, const struct partition_key *key)
{
    int32_t low = 0, high = consumer->active_count;
    while (low < high) {
        const int32_t middle = low + (high - low) / 2;
        const struct assigned *other = consumer->active[middle];
        if (stele_consumer__compare_keys(&(struct partition_key){other->topic->topic_id, other->partition}, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void set_active(struct stele_consumer *consumer, struct assigned *assigned, bool is_active)
{
    if (assigned->is_assigned == is_active)
        return;
    const int32_t index =
        active_index(consumer, &(struct partition_key){assigned->topic->topic_id, assigned->partition});
    struct assigned **place = &consumer->active[index];
    const size_t tail_bytes = (size_t)(consumer->active_count - index) * sizeof(struct assigned *);
    if (is_active) {
        memmove(place + 1, place, tail_bytes);
        *place = assigned;
    } else {
        memmove(place, place + 1, tail_bytes - sizeof(struct assigned *));
    }
    consumer->active_count += is_active ? 1 : -1;
    assigned->is_assigned = is_active;
}

/* The batch being read is given up when it is of this partition. */
static void stop_walking(struct stele_consumer *consumer, const struct assigned *assigned)
{
    if (consumer->is_walking && consumer->walked == assigned)
        stele_consumer__end_walk(consumer);
}

void stele_consumer__start(struct assigned *assigned, int64_t offset, int32_t leader_epoch)
{
    struct stele_consumer *consumer = assigned->topic->consumer;
    stop_walking(consumer, assigned);
    set_active(consumer, assigned, true);
    *assigned =
        (struct assigned){.topic = assigned->topic,
                          .ready = assigned->ready,
                          .turn = assigned->turn,
                          .partition = assigned->partition,
                          .position = offset,
                          .is_assigned = true,
                          .reported = assigned->reported,
                          .stored = -1,
                          .log_start = -1,
                          .log_end = -1,
                          .position_epoch = leader_epoch,
                          .epoch_start = offset,
                          .replica_id = -1,
                          .diverging_end = -1,
                          .fetcher = assigned->fetcher,
                          .generation = assigned->generation,
                          .max_bytes = (int32_t)stele_settings_int(consumer->settings, "max.partition.fetch.bytes")};
    stele_consumer__restart(assigned, offset);
    if (consumer->failed == assigned)
        find_next_failure(consumer);
}

void stele_consumer__stop(struct assigned *assigned)
{
    struct stele_consumer *consumer = assigned->topic->consumer;
    stop_walking(consumer, assigned);
    set_active(consumer, assigned, false);
    stele_consumer__restart(assigned, 0);
    if (consumer->failed == assigned)
        find_next_failure(consumer);
}

struct stele_result stele_consumer__take_failure(struct stele_consumer *consumer)
{
    struct assigned *assigned = consumer->failed;
    if (assigned != NULL && consumer->is_failure_reported && consumer->failure.is_retriable &&
        STELE_GUARD(GUARD_RETRIABLE_FAILURE_IS_RETRIED)) {
        assigned->err = STELE_OK;
        stop_walking(consumer, assigned);
        stele_consumer__restart(assigned, assigned->position);
        stele_client__wait_before_retry(consumer->client, &assigned->backoff);
        find_next_failure(consumer);
    }
    consumer->is_failure_reported = true;
    return consumer->failure;
}

/* What was fetched and not read is dropped, so that a paused partition holds none of the budget. */
void stele_consumer__set_paused(struct assigned *assigned, bool is_paused)
{
    struct stele_consumer *consumer = assigned->topic->consumer;
    if (!assigned->is_assigned || assigned->is_paused == is_paused)
        return;
    assigned->is_paused = is_paused;
    consumer->scan_ms = 0;
    if (!is_paused)
        return;
    stop_walking(consumer, assigned);
    stele_consumer__restart(assigned, assigned->position);
}

int64_t stele_consumer__position(const struct assigned *assigned)
{
    return assigned->is_assigned ? assigned->position : -1;
}

/* Topics */

/* Where the topic is in `topics`, or belongs. */
static size_t topic_index(const struct stele_consumer *consumer, const struct stele_uuid *topic_id)
{
    size_t low = 0, high = consumer->topic_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (memcmp(&consumer->topics[middle]->topic_id, topic_id, sizeof(*topic_id)) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct assigned *stele_consumer__find(const struct stele_consumer *consumer, const struct stele_uuid *topic_id,
                                      int32_t partition)
{
    const size_t index = topic_index(consumer, topic_id);
    if (index == consumer->topic_count)
        return NULL;
    const struct consumer_topic *topic = consumer->topics[index];
    if (!stele_uuid_equal(&topic->topic_id, topic_id) || partition < 0 || partition >= topic->partitions)
        return NULL;
    return topic->assigned[partition]->is_assigned ? topic->assigned[partition] : NULL;
}

static enum stele_err reserve(struct stele_consumer *consumer, size_t partitions)
{
    struct stele_mem *mem = consumer->client->env->mem;
    if (partitions <= consumer->partition_room)
        return STELE_OK;
    const size_t room = partitions + consumer->partition_room / 4;
    struct assigned **active =
        stele_mem_resize(mem, STELE_MEM_CLIENT, consumer->active, room * sizeof(struct assigned *));
    if (active == NULL)
        return STELE_NO_MEMORY;
    consumer->active = active;
    struct stele_fetch_partition *asked =
        stele_mem_resize(mem, STELE_MEM_CLIENT, consumer->asked, room * sizeof(*asked));
    if (asked == NULL)
        return STELE_NO_MEMORY;
    consumer->asked = asked;
    consumer->partition_room = room;
    return STELE_OK;
}

/* A coordinator can assign a partition before the metadata has it. */
static void request_missing_leaders(struct consumer_topic *topic)
{
    if (topic->leaders.count < topic->partitions)
        stele_refresh__note_topic(&topic->consumer->refresh, &topic->refresh, STELE_LEADER_NOT_AVAILABLE);
}

enum stele_err stele_consumer__grow(struct consumer_topic *topic, int32_t partitions)
{
    struct stele_consumer *consumer = topic->consumer;
    struct stele_mem *mem = consumer->client->env->mem;
    if (partitions <= topic->partitions)
        return STELE_OK;
    if (reserve(consumer, consumer->partition_count + (size_t)(partitions - topic->partitions)) != STELE_OK)
        return STELE_NO_MEMORY;
    struct assigned **all =
        stele_mem_resize(mem, STELE_MEM_CLIENT, topic->assigned, (size_t)partitions * sizeof(struct assigned *));
    if (all == NULL)
        return STELE_NO_MEMORY;
    topic->assigned = all;
    while (topic->partitions < partitions) {
        struct assigned *assigned = stele_mem_alloc(mem, STELE_MEM_CLIENT, sizeof(*assigned));
        if (assigned == NULL)
            break;
        assigned->topic = topic;
        assigned->reported.start = assigned->reported.end = -1;
        assigned->partition = topic->partitions;
        stele_list_init(&assigned->ready);
        stele_list_init(&assigned->turn);
        all[topic->partitions++] = assigned;
        consumer->partition_count++;
    }
    request_missing_leaders(topic);
    return topic->partitions == partitions ? STELE_OK : STELE_NO_MEMORY;
}

static enum stele_err topic_changed(struct stele_refresh_topic *refresh)
{
    struct consumer_topic *topic = STELE_CONTAINER_OF(refresh, struct consumer_topic, refresh);
    struct stele_consumer *consumer = topic->consumer;
    consumer->scan_ms = 0;
    if (stele_consumer__is_replaced(topic)) {
        if (consumer->follows_coordinator)
            return STELE_UNKNOWN_TOPIC_ID; /* the node may be the one that lags: keep asking */
        fail_replaced(topic);
        return STELE_OK;
    }
    request_missing_leaders(topic);
    return consumer->follows_coordinator ? STELE_OK : stele_consumer__grow(topic, topic->leaders.count);
}

struct consumer_topic *stele_consumer__add_topic(struct stele_consumer *consumer, const char *name,
                                                 const struct stele_leaders *leaders)
{
    struct stele_mem *mem = consumer->client->env->mem;
    const size_t name_bytes = strlen(name) + 1, index = topic_index(consumer, &leaders->topic_id);
    struct consumer_topic **topics = stele_mem_resize(mem, STELE_MEM_CLIENT, consumer->topics,
                                                      (consumer->topic_count + 1) * sizeof(struct consumer_topic *));
    if (topics == NULL)
        return NULL;
    consumer->topics = topics;
    struct consumer_topic *topic = stele_mem_alloc(mem, STELE_MEM_CLIENT, sizeof(*topic) + name_bytes);
    if (topic == NULL)
        return NULL;
    memcpy(topic->name, name, name_bytes);
    topic->consumer = consumer;
    topic->topic_id = leaders->topic_id;
    topic->leaders = *leaders;
    topic->refresh =
        (struct stele_refresh_topic){.name = topic->name, .leaders = &topic->leaders, .changed = topic_changed};
    stele_refresh__add(&consumer->refresh, &topic->refresh);
    memmove(&topics[index + 1], &topics[index], (consumer->topic_count++ - index) * sizeof(struct consumer_topic *));
    topics[index] = topic;
    return topic;
}

void stele_consumer__remove_topic(struct consumer_topic *topic)
{
    struct stele_consumer *consumer = topic->consumer;
    struct stele_mem *mem = consumer->client->env->mem;
    const size_t index = topic_index(consumer, &topic->topic_id);
    memmove(&consumer->topics[index], &consumer->topics[index + 1],
            (--consumer->topic_count - index) * sizeof(struct consumer_topic *));
    for (int32_t i = topic->partitions; i-- > 0;) {
        struct assigned *assigned = topic->assigned[i];
        stele_consumer__stop(assigned);
        while (!stele_list_is_empty(&assigned->ready))
            stele_consumer__free_ready(consumer, STELE_CONTAINER_OF(assigned->ready.next, struct ready, link));
        stele_mem_free(mem, assigned);
    }
    consumer->partition_count -= (size_t)topic->partitions;
    stele_refresh__remove(&consumer->refresh, &topic->refresh);
    stele_leaders__free(&topic->leaders);
    stele_mem_free(mem, topic->assigned);
    stele_mem_free(mem, topic);
    if (consumer->topic_count == 0) {
        stele_consumer__free_fetchers(consumer);
        stele_refresh__stop(&consumer->refresh);
    }
    if (consumer->failure.code != 0 && consumer->failed == NULL)
        find_next_failure(consumer);
}
