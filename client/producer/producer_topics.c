/* A producer's topics. A topic is active from its first record until it has had none for metadata.max.age.ms. It then
 * forgets its leaders, and no tick or request concerns it until the next record. */
#include "client/producer/producer_internal.h"
#include "client/producer/transactor_internal.h"

#include <string.h>

enum { IDLE_MS_MIN = 5000 };

/* Queues */

static void free_queue(struct part_queue *queue)
{
    struct stele_mem *mem = queue->producer->client->env->mem;
    while (queue->sealed_count > 0)
        stele_producer__free_sealed(stele_producer__first(queue));
    stele_list_remove(&queue->changed_link);
    stele_batch_builder_free(queue->builder);
    stele_mem_free(mem, queue->tags);
    stele_mem_free(mem, queue->last_error);
    stele_mem_free(mem, queue);
}

static struct part_queue *new_queue(struct producer_topic *topic, int32_t partition)
{
    struct stele_producer *producer = topic->producer;
    struct stele_mem *mem = producer->client->env->mem;
    struct part_queue *queue = stele_mem_alloc(mem, STELE_MEM_CLIENT, sizeof(*queue));
    if (queue == NULL)
        return NULL;
    queue->producer = producer;
    queue->topic = topic;
    queue->partition = partition;
    queue->identity = producer->identity;
    queue->needs_identity = stele_producer__lacks_identity(producer);
    stele_list_init(&queue->sealed);
    stele_list_init(&queue->changed_link);
    queue->builder = stele_batch_builder_new(mem, &producer->options);
    if (queue->builder != NULL)
        return queue;
    stele_mem_free(mem, queue);
    return NULL;
}

/* Errors: NO_MEMORY; then there are as many as could be made. */
static enum stele_err make_queues(struct producer_topic *topic, int32_t count)
{
    struct part_queue **queues = stele_mem_resize(topic->producer->client->env->mem, STELE_MEM_CLIENT, topic->queues,
                                                  (size_t)count * sizeof(struct part_queue *));
    if (queues == NULL)
        return STELE_NO_MEMORY;
    topic->queues = queues;
    for (; topic->queue_count < count; topic->queue_count++) {
        queues[topic->queue_count] = new_queue(topic, topic->queue_count);
        if (queues[topic->queue_count] == NULL)
            return STELE_NO_MEMORY;
    }
    return STELE_OK;
}

/* Metadata */

/* A topic that was deleted and created again gets the pending records. */
static enum stele_err topic_changed(struct stele_refresh_topic *refresh)
{
    struct producer_topic *topic = STELE_CONTAINER_OF(refresh, struct producer_topic, refresh);
    struct stele_env *env = topic->producer->client->env;
    const int32_t partitions = topic->leaders.count;
    topic->producer->scan_ms = 0;
    if (topic->queue_count == 0) /* many short-lived producers must not all begin with partition 0 */
        topic->sticky = (int32_t)(env->ops->random(env) % (uint64_t)partitions);
    enum stele_err err = partitions > topic->queue_count ? make_queues(topic, partitions) : STELE_OK;
    if (err != STELE_OK)
        return err;
    if (!stele_uuid_equal(&topic->leaders.topic_id, &topic->id)) {
        for (int32_t i = 0; i < topic->queue_count; i++)
            stele_producer__stop_pipelining(topic->queues[i]); /* its logs know nothing of this producer */
    }
    topic->id = topic->leaders.topic_id;
    topic->partitions = partitions;
    topic->sticky = topic->sticky % partitions;
    err = stele_producer__place_waiting(topic);
    if (err != STELE_OK)
        topic->partitions = 0; /* new records must not overtake */
    return err;
}

void stele_producer__activate(struct producer_topic *topic)
{
    struct stele_producer *producer = topic->producer;
    topic->refresh =
        (struct stele_refresh_topic){.name = topic->name, .leaders = &topic->leaders, .changed = topic_changed};
    topic->used_ms = stele_client__now_ms(producer->client);
    stele_refresh__add(&producer->refresh, &topic->refresh);
    stele_list_push(&producer->active, &topic->active_link);
    if (topic->leaders.count == 0)
        stele_list_push(&producer->unknown, &topic->unknown_link);
    if (stele_producer__lacks_identity(producer))
        producer->wants_identity = true;
}

static void deactivate(struct producer_topic *topic)
{
    stele_refresh__remove(&topic->producer->refresh, &topic->refresh);
    stele_list_remove(&topic->active_link);
    stele_list_remove(&topic->unknown_link);
    stele_leaders__free(&topic->leaders);
    topic->partitions = 0;
}

enum stele_err stele_producer__start_topic(struct producer_topic *topic)
{
    stele_producer__activate(topic);
    return topic_changed(&topic->refresh);
}

int64_t stele_producer__retire(struct producer_topic *topic, int64_t now_ms)
{
    const int64_t idle_ms = stele_max_i64(topic->producer->refresh.age_ms, IDLE_MS_MIN);
    if (topic == topic->producer->topic)
        return INT64_MAX;
    if (topic->unsettled > 0)
        topic->used_ms = now_ms;
    if (now_ms - topic->used_ms < idle_ms)
        return topic->used_ms + idle_ms;
    deactivate(topic);
    return INT64_MAX;
}

/* A node that starts forgets the producers whose last records were deleted (producer_send.c, invariant 6). */
void stele_producer__cut_off(struct stele_client_part *part, const struct stele_client_node *node)
{
    struct stele_producer *producer = STELE_CONTAINER_OF(part, struct stele_producer, part);
    for (struct stele_list *at = producer->active.next; at != &producer->active; at = at->next) {
        struct producer_topic *topic = stele_producer__active(at);
        for (int32_t i = 0; i < topic->queue_count; i++) {
            if (topic->queues[i]->node != node)
                continue;
            stele_producer__stop_pipelining(topic->queues[i]);
            /* With acks=0 nothing else tells of a new leader. */
            stele_refresh__note_topic(&producer->refresh, &topic->refresh, STELE_CLOSED);
        }
    }
}

/* Connections are shared by the client's producers. Only a stalled one is worth a search of the requests. */
int64_t stele_producer__stall_ms(const struct stele_refresh *refresh, int64_t now_ms)
{
    const struct stele_producer *producer =
        (const void *)((const char *)refresh - offsetof(struct stele_producer, refresh));
    struct stele_list *nodes = &producer->client->nodes;
    if (stele_transactor__is_hurried(producer->transactor, now_ms))
        return now_ms;
    int64_t earliest_ms = INT64_MAX;
    if (!stele_list_is_empty(&producer->unknown))
        earliest_ms = stele_link_stall_ms(&producer->client->any.links[STELE_FOR_CONTROL], 0);
    for (struct stele_list *at = nodes->next; at != nodes && producer->unsettled > 0; at = at->next) {
        const struct stele_client_node *node = STELE_CONTAINER_OF(at, struct stele_client_node, link);
        int64_t at_ms = stele_link_stall_ms(&node->links[STELE_FOR_PRODUCE], 0);
        bool counts = at_ms > now_ms;
        for (struct stele_list *sent = producer->requests.next; sent != &producer->requests && !counts;
             sent = sent->next)
            counts = STELE_CONTAINER_OF(sent, struct produce_request, link)->node == node;
        if (counts)
            earliest_ms = stele_min_i64(earliest_ms, at_ms);
    }
    return earliest_ms;
}

/* Records that wait for metadata */

static struct producer_topic *unknown_of(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct producer_topic, unknown_link);
}

static bool is_refused(const struct producer_topic *topic)
{
    const enum stele_err err = topic->refresh.last_err;
    return stele_refresh__is_topic_missing(&topic->refresh) || (err != STELE_OK && !stele_client__may_retry(err));
}

static int64_t waiting_deadline(const struct producer_topic *topic)
{
    if (stele_list_is_empty(&topic->waiting) || topic->producer->is_aborted || is_refused(topic))
        return 0;
    return stele_producer__parcel(topic->waiting.next)->deadline_ms;
}

/* The next record for a topic that stayed unknown starts a new lookup, so an old refusal does not fail it. */
static void tick_unknown(struct producer_topic *topic, int64_t now_ms)
{
    while (!stele_list_is_empty(&topic->waiting) && now_ms >= waiting_deadline(topic)) {
        const struct stele_result why =
            is_refused(topic) ? stele_producer__obstacle(topic, NULL) : stele_producer__expiry(topic, NULL);
        stele_producer__report(stele_producer__parcel(topic->waiting.next), (enum stele_err)why.code, why.text);
    }
    if (!stele_list_is_empty(&topic->waiting))
        return;
    if (topic->partitions == 0 && topic->unsettled == 0)
        deactivate(topic);
    stele_list_remove(&topic->unknown_link);
}

void stele_producer__tick_topics(struct stele_producer *producer, int64_t now_ms)
{
    for (struct stele_list *at = producer->unknown.next; at != &producer->unknown;) {
        struct producer_topic *topic = unknown_of(at);
        at = at->next;
        tick_unknown(topic, now_ms);
    }
    stele_refresh__tick(&producer->refresh, now_ms);
}

int64_t stele_producer__topics_deadline(const struct stele_producer *producer)
{
    int64_t deadline_ms = stele_refresh__deadline(&producer->refresh);
    for (struct stele_list *at = producer->unknown.next; at != &producer->unknown; at = at->next)
        deadline_ms = stele_min_i64(deadline_ms, waiting_deadline(unknown_of(at)));
    return deadline_ms;
}

/* The table */

static enum stele_err add_topic(struct stele_producer *producer, const char *name, int32_t index,
                                struct stele_error *error)
{
    struct stele_mem *mem = producer->client->env->mem;
    const size_t name_bytes = strlen(name) + 1, entry_bytes = sizeof(struct producer_topic *);
    struct producer_topic **topics =
        stele_mem_resize(mem, STELE_MEM_CLIENT, producer->topics, ((size_t)producer->topic_count + 1) * entry_bytes);
    if (topics == NULL)
        return STELE_NO_MEMORY;
    producer->topics = topics;
    struct producer_topic *topic = stele_mem_alloc(mem, STELE_MEM_CLIENT, sizeof(*topic) + name_bytes);
    enum stele_err err = topic == NULL ? STELE_NO_MEMORY : STELE_OK;
    if (err == STELE_OK && producer->transactor != NULL)
        err = stele_transactor__claim(producer->transactor, name, &topic->claim, error);
    if (err != STELE_OK) {
        stele_mem_free(mem, topic);
        return err;
    }
    topic->producer = producer;
    topic->leaders.client = producer->client;
    memcpy(topic->name, name, name_bytes);
    stele_list_init(&topic->active_link);
    stele_list_init(&topic->unknown_link);
    stele_list_init(&topic->waiting);
    memmove(topics + index + 1, topics + index, (size_t)(producer->topic_count++ - index) * entry_bytes);
    topics[index] = topic;
    return STELE_OK;
}

enum stele_err stele_producer__topic(struct stele_producer *producer, const char *name,
                                     struct producer_topic **out_topic, struct stele_error *error)
{
    int32_t low = 0, high = producer->topic_count;
    while (low < high) {
        const int32_t middle = low + (high - low) / 2;
        const int order = strcmp(name, producer->topics[middle]->name);
        if (order == 0) {
            *out_topic = producer->topics[middle];
            return STELE_OK;
        }
        low = order > 0 ? middle + 1 : low;
        high = order < 0 ? middle : high;
    }
    enum stele_err err = add_topic(producer, name, low, error);
    if (err == STELE_OK)
        *out_topic = producer->topics[low];
    return err;
}

void stele_producer__free_topics(struct stele_producer *producer)
{
    struct stele_mem *mem = producer->client->env->mem;
    stele_refresh__stop(&producer->refresh);
    for (int32_t at = 0; at < producer->topic_count; at++) {
        struct producer_topic *topic = producer->topics[at];
        stele_transactor__release(producer->transactor, topic->claim);
        while (!stele_list_is_empty(&topic->waiting))
            stele_producer__free_parcel(stele_producer__parcel(topic->waiting.next));
        for (int32_t i = 0; i < topic->queue_count; i++)
            free_queue(topic->queues[i]);
        stele_leaders__free(&topic->leaders);
        stele_mem_free(mem, topic->queues);
        stele_mem_free(mem, topic);
    }
    stele_mem_free(mem, producer->topics);
}
