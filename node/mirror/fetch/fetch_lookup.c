/* Asks a source who leads the partitions of stale topics. Invariants: fetch_struct.h. */
#include "node/mirror/fetch/fetch_struct.h"

enum {
    TOPICS_MAX = 1000, /* of one request */
    BACKOFF_MS_FIRST = 20,
    BACKOFF_MS_MAX = 1000,
    DELETED_AFTER_MS = 3000 /* a broker's metadata may be behind the controller's */
};

static struct stele_fetch_topic *topic_at(struct stele_list *link)
{
    return STELE_CONTAINER_OF(link, struct stele_fetch_topic, lookup);
}

static void set_stop(struct stele_fetch_topic *topic, enum stele_mirror_stop stop)
{
    const bool is_new = topic->stop != stop && stop != STELE_MIRROR_RUNNING;
    struct stele_shard *shard = topic->feed->shard;
    topic->stop = stop;
    for (int32_t i = 0; i < topic->capacity && is_new; i++) {
        struct stele_fetch_entry *entry = topic->entries[i];
        const struct stele_partition *partition = entry != NULL ? stele_mirrored_find(shard, &entry->key) : NULL;
        struct stele_error why;
        if (entry != NULL)
            stele_fetch__detach(entry);
        if (partition == NULL)
            continue;
        const struct stele_mirrored_log local = stele_mirrored_log_of(partition);
        stele_trace(shard->env, STELE_TRACE_MIRROR_STOPPED, local.name, stele_fetch__explain_stop(entry, &why),
                    local.log.end_offset, 0, 0);
    }
}

static void take_leaders(struct stele_fetch_topic *topic, const struct kafka_metadata_response_topics *in)
{
    for (size_t i = 0; i < in->partitions_count; i++) {
        const struct kafka_metadata_response_partitions *partition = &in->partitions[i];
        struct stele_fetch_entry *entry = stele_fetch__entry(topic, partition->partition_index);
        if (entry == NULL || entry->state != STELE_MIRROR_COPYING)
            continue;
        if (partition->leader_id < 0 || !stele_fetch__attach(entry, partition->leader_id, partition->leader_epoch)) {
            stele_fetch__detach(entry);
            entry->source_error = STELE_LEADER_NOT_AVAILABLE;
        }
    }
}

static void add_witness(struct stele_fetch_topic *topic, int32_t broker_id)
{
    for (size_t i = 0; i < topic->witness_count; i++) {
        if (topic->witness_ids[i] == broker_id)
            return;
    }
    if (broker_id == STELE_SOURCE_ANY_BROKER || topic->witness_count == STELE_FETCH_WITNESSES)
        return;
    topic->witness_ids[topic->witness_count++] = broker_id;
    topic->feed->lookup_backoff_ms = 0;
}

/* A broker that is cut off from its cluster serves old metadata for as long as that lasts. So the other brokers are
 * asked in turn, and the copy stops only when they agree. */
static void take_denial(struct stele_fetch_topic *topic, enum stele_mirror_stop stop,
                        const struct stele_source_reply *reply)
{
    struct stele_fetch_feed *feed = topic->feed;
    const size_t needed = stele_min_size(reply->response->metadata.brokers_count, STELE_FETCH_WITNESSES);
    topic->missing_ms = stele_min_i64(topic->missing_ms, stele_fetch__now(feed));
    if (stop == STELE_MIRROR_SOURCE_RECREATED || stele_fetch__now(feed) - topic->missing_ms >= DELETED_AFTER_MS)
        add_witness(topic, reply->broker_id);
    if (topic->stop != STELE_MIRROR_RUNNING || (needed > 0 && topic->witness_count >= needed))
        set_stop(topic, stop);
    else
        feed->asks_witness = needed > 0;
}

/* True: every partition that is being copied has a session. */
static bool take_topic(struct stele_fetch_topic *topic, const struct kafka_metadata_response_topics *in,
                       const struct stele_source_reply *reply)
{
    topic->source_error = in->error_code;
    if (in->error_code == STELE_UNKNOWN_TOPIC_OR_PARTITION)
        take_denial(topic, STELE_MIRROR_SOURCE_DELETED, reply);
    if (in->error_code != 0)
        return false;
    if (!stele_uuid_equal(&in->topic_id, &topic->source_id)) {
        topic->source_error = STELE_UNKNOWN_TOPIC_ID;
        take_denial(topic, STELE_MIRROR_SOURCE_RECREATED, reply);
        return false;
    }
    topic->missing_ms = INT64_MAX;
    topic->witness_count = 0;
    set_stop(topic, STELE_MIRROR_RUNNING);
    take_leaders(topic, in);
    bool is_complete = true;
    for (int32_t i = 0; i < topic->capacity; i++) {
        struct stele_fetch_entry *entry = topic->entries[i];
        if (entry == NULL || entry->state != STELE_MIRROR_COPYING || entry->session != NULL)
            continue;
        is_complete = false;
        if (entry->source_error == 0)
            entry->source_error = STELE_UNKNOWN_TOPIC_OR_PARTITION;
    }
    return is_complete;
}

static void end_round(struct stele_fetch_feed *feed)
{
    if (stele_list_is_empty(&feed->asked))
        feed->lookup_backoff_ms = 0;
    feed->lookup_after_ms =
        stele_fetch__now(feed) + stele_fetch__back_off(&feed->lookup_backoff_ms, BACKOFF_MS_FIRST, BACKOFF_MS_MAX);
    while (!stele_list_is_empty(&feed->asked)) {
        struct stele_list *link = feed->asked.next;
        stele_list_remove(link);
        stele_list_push(&feed->stale, link);
    }
    stele_shard_arm(feed->shard, &feed->lookup_timer, feed->lookup_after_ms);
}

static void looked_up(struct stele_source_call *call, const struct stele_error *error,
                      const struct stele_source_reply *reply)
{
    struct stele_fetch_feed *feed = STELE_CONTAINER_OF(call, struct stele_fetch_feed, lookup);
    feed->error.err = STELE_OK;
    feed->asks_witness = false;
    if (error != NULL)
        feed->error = *error;
    for (size_t i = 0; error == NULL && i < reply->response->metadata.topics_count; i++) {
        const struct kafka_metadata_response_topics *in = &reply->response->metadata.topics[i];
        struct stele_fetch_topic *topic = stele_fetch__named_topic(feed, in->name);
        if (topic != NULL && !stele_list_is_empty(&topic->lookup) && take_topic(topic, in, reply))
            stele_list_remove(&topic->lookup);
    }
    if (error == NULL && feed->asks_witness) {
        const struct kafka_metadata_response *response = &reply->response->metadata;
        feed->witness_id = response->brokers[feed->witness_turn++ % response->brokers_count].node_id;
    }
    end_round(feed);
}

void stele_fetch__lookup_fired(struct stele_timer *timer)
{
    struct stele_fetch_feed *feed = STELE_CONTAINER_OF(timer, struct stele_fetch_feed, lookup_timer);
    struct stele_arena *arena = &stele_fetch__on(feed->shard)->arena;
    if (stele_list_is_empty(&feed->stale) || feed->lookup.exchange != NULL || feed->source == NULL ||
        stele_fetch__is_paused(feed))
        return;
    union kafka_request all = {
        .metadata = {.topics = stele_arena_array(arena, TOPICS_MAX, sizeof(*all.metadata.topics))}};
    struct kafka_metadata_request *request = &all.metadata;
    while (request->topics != NULL && request->topics_count < TOPICS_MAX && !stele_list_is_empty(&feed->stale)) {
        struct stele_fetch_topic *topic = topic_at(feed->stale.next);
        stele_list_remove(&topic->lookup);
        stele_list_push(&feed->asked, &topic->lookup);
        request->topics[request->topics_count++].name = topic->name;
    }
    feed->lookup =
        (struct stele_source_call){.api = STELE_SOURCE_METADATA,
                                   .broker_id = feed->asks_witness ? feed->witness_id : STELE_SOURCE_ANY_BROKER,
                                   .done = looked_up};
    if (request->topics == NULL || stele_source_call(feed->source, &feed->lookup, &all) != STELE_OK)
        end_round(feed);
    stele_arena_reset(arena);
}

void stele_fetch__look_up_all(struct stele_fetch_feed *feed)
{
    for (struct stele_fetch_topic *topic = feed->topics; topic != NULL; topic = topic->by_source_id.next)
        stele_fetch__mark_stale(topic);
}

void stele_fetch__cancel_lookup(struct stele_fetch_feed *feed)
{
    stele_source_cancel(&feed->lookup);
    feed->asks_witness = false;
    feed->lookup_backoff_ms = 0;
    feed->error.err = STELE_OK;
    end_round(feed);
}
