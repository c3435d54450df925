/* What a group consumer commits: given offsets or its positions, on request or automatically. */
#include "client/group/group_internal.h"

#include <string.h>

enum { COMMITS_MAX = 10000, AUTO_INTERVAL_MIN_MS = 10 };

static const char *copy_text(char **inout_at, const char *text)
{
    size_t bytes = strlen(text) + 1;
    const char *copy = memcpy(*inout_at, text, bytes);
    *inout_at += bytes;
    return copy;
}

/* The leader epoch of the record before `offset`, if that record is among those read last; otherwise -1. */
static int32_t epoch_before(const struct assigned *assigned, int64_t offset)
{
    bool is_known = offset == assigned->position || (offset > assigned->epoch_start && offset < assigned->position);
    return assigned->is_assigned && is_known ? assigned->position_epoch : -1;
}

void stele_group__fill_partition(struct stele_group_consumer *consumer, const struct stele_topic_offset *offset,
                                 struct stele_commit_partition *out_partition)
{
    struct group_topic *topic = NULL;
    struct group_slot *slot =
        consumer == NULL ? NULL : stele_group__slot(consumer, offset->topic, offset->partition, &topic);
    *out_partition = (struct stele_commit_partition){.topic = offset->topic,
                                                     .partition = offset->partition,
                                                     .offset = offset->offset,
                                                     .leader_epoch = -1,
                                                     .metadata = offset->metadata != NULL ? offset->metadata : ""};
    if (slot == NULL)
        return;
    out_partition->topic_id = topic->reader->topic_id;
    out_partition->leader_epoch = epoch_before(topic->reader->assigned[offset->partition], offset->offset);
    if (slot->state == SLOT_ACTIVE || slot->state == SLOT_REVOKED)
        slot->committed = -1;
}

/* The request stays until a turn ends it. Errors: NO_MEMORY. */
static enum stele_err queue_commit(struct stele_group_consumer *consumer, const struct stele_topic_offset *offsets,
                                   size_t count, struct group_request **out_request)
{
    struct group_request *request = NULL;
    size_t bytes =
        sizeof(*request) + count * (sizeof(*offsets) + 2 * sizeof(*request->partitions) + sizeof(*request->codes));
    for (size_t i = 0; i < count; i++)
        bytes += strlen(offsets[i].topic) + 1 + (offsets[i].metadata != NULL ? strlen(offsets[i].metadata) + 1 : 0);
    request = stele_mem_alloc(consumer->client->env->mem, STELE_MEM_CLIENT, bytes);
    if (request == NULL)
        return STELE_NO_MEMORY;
    request->is_commit = true;
    *out_request = request;
    request->count = count;
    request->partitions = (struct stele_commit_partition *)(request + 1);
    request->sent = request->partitions + count;
    request->offsets = (struct stele_topic_offset *)(request->sent + count);
    request->codes = (int *)(request->offsets + count);
    char *text = (char *)(request->codes + count);
    for (size_t i = 0; i < count; i++) {
        struct stele_topic_offset *offset = &request->offsets[i];
        *offset = offsets[i];
        offset->topic = copy_text(&text, offset->topic);
        offset->metadata = offset->metadata != NULL ? copy_text(&text, offset->metadata) : NULL;
        stele_group__fill_partition(consumer, offset, &request->partitions[i]);
    }
    stele_group__enqueue(consumer, request);
    return STELE_OK;
}

size_t stele_group__list_positions(const struct stele_group_consumer *consumer, bool is_automatic,
                                   struct stele_topic_offset *out_offsets)
{
    size_t count = 0;
    for (size_t i = 0; i < consumer->topic_count; i++) {
        const struct group_topic *topic = &consumer->topics[i];
        for (int32_t p = 0; p < topic->slot_count; p++) {
            const struct group_slot *slot = &topic->slots[p];
            const struct assigned *assigned = topic->reader->assigned[p];
            const int64_t position = consumer->stores_positions || !assigned->is_assigned
                                         ? stele_consumer__position(assigned)
                                         : assigned->stored;
            if (position >= 0 && (is_automatic ? position != slot->committed : slot->state == SLOT_ACTIVE))
                out_offsets[count++] =
                    (struct stele_topic_offset){topic->reader->name, p, position, slot->stored_metadata};
        }
    }
    return count;
}

static enum stele_err commit_positions(struct stele_group_consumer *consumer, bool is_automatic,
                                       struct group_request **out_request)
{
    struct stele_mem *mem = consumer->client->env->mem;
    struct stele_topic_offset *offsets = stele_mem_array(mem, STELE_MEM_CLIENT, consumer->slot_total, sizeof(*offsets));
    if (offsets == NULL)
        return STELE_NO_MEMORY;
    size_t count = stele_group__list_positions(consumer, is_automatic, offsets);
    enum stele_err err = is_automatic && count == 0 ? STELE_OK : queue_commit(consumer, offsets, count, out_request);
    stele_mem_free(mem, offsets);
    return err;
}

enum stele_err stele_group__auto_commit(struct stele_group_consumer *consumer)
{
    if (!consumer->auto_commits)
        return STELE_OK;
    consumer->auto_commit_ms =
        stele_client__now_ms(consumer->client) + stele_max_i64(consumer->auto_interval_ms, AUTO_INTERVAL_MIN_MS);
    struct group_request *request = NULL;
    const enum stele_err err = commit_positions(consumer, true, &request);
    if (request != NULL) {
        request->is_automatic = true;
        consumer->auto_commit_count++;
    }
    return err;
}

void stele_group_consumer_on_auto_commit(struct stele_group_consumer *consumer,
                                         void (*done)(void *arg, const struct stele_commit_report *report), void *arg)
{
    STELE_QUICK_CALL_OR(STELE_CLIENT_OF(consumer), );
    consumer->on_auto_commit = done;
    consumer->auto_commit_arg = arg;
}

/* The next automatic commit would otherwise move the group's offset back. */
static void forget_older_stored(struct stele_group_consumer *consumer, const struct stele_topic_offset *offset)
{
    struct group_topic *topic = NULL;
    if (consumer->stores_positions || stele_group__slot(consumer, offset->topic, offset->partition, &topic) == NULL)
        return;
    struct assigned *assigned = topic->reader->assigned[offset->partition];
    if (assigned->stored < offset->offset)
        assigned->stored = -1;
}

/* Sets *out_request only on success. */
static struct stele_result start_commit(struct stele_group_consumer *consumer, const struct stele_topic_offset *offsets,
                                        size_t count, struct group_request **out_request)
{
    if (consumer->is_forked)
        return stele_client__result(STELE_INVALID_ARGUMENT, STELE_FORKED_CONSUMER_TEXT);
    (void)stele_client__catch_up(consumer->client);
    if (consumer->commit_count + consumer->finished_count >= COMMITS_MAX)
        return stele_client__failure(STELE_NO_MEMORY, "%d commits are pending; poll, then try again", COMMITS_MAX);
    if (offsets == NULL)
        return stele_client__result(commit_positions(consumer, false, out_request), "");
    struct stele_result result = stele_client__check_offsets(offsets, count);
    if (result.code == 0)
        result = stele_client__result(queue_commit(consumer, offsets, count, out_request), "");
    for (size_t i = 0; i < count && result.code == 0; i++)
        forget_older_stored(consumer, &offsets[i]);
    return result;
}

struct stele_result stele_group_consumer_commit_async(struct stele_group_consumer *consumer,
                                                      const struct stele_topic_offset *offsets, size_t count,
                                                      void (*done)(void *arg, const struct stele_commit_report *report),
                                                      void *arg)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    struct group_request *request = NULL;
    struct stele_result result = start_commit(consumer, offsets, count, &request);
    if (request == NULL)
        return result;
    request->done = done;
    request->arg = arg;
    return result;
}

static struct stele_result refuse_in_callback(void)
{
    return stele_client__failure(STELE_INVALID_ARGUMENT,
                                 "this call cannot be made from a commit or delivery callback; use commit_async");
}

/* Waits for the requests that are pending now. False: the call was woken, and the last of them is still pending. */
static bool await_requests(struct stele_group_consumer *consumer)
{
    const uint64_t serial = consumer->next_serial;
    while (stele_group__has_request_before(consumer, serial)) {
        if (stele_client__is_woken(consumer->client))
            return false;
        (void)stele_client__poll(consumer->client, &consumer->part,
                                 stele_client__now_ms(consumer->client) + consumer->request_timeout_ms);
    }
    return true;
}

struct stele_result stele_group_consumer_commit(struct stele_group_consumer *consumer,
                                                const struct stele_topic_offset *offsets, size_t count)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    if (stele_client__is_in_callback(consumer->client))
        return refuse_in_callback();
    struct group_request *request = NULL;
    struct stele_result result = start_commit(consumer, offsets, count, &request);
    if (request == NULL)
        return result;
    request->awaited = &result;
    if (await_requests(consumer))
        return result;
    request->awaited = NULL;
    return stele_client__woken();
}

struct stele_result stele_group_consumer_committed(struct stele_group_consumer *consumer,
                                                   const struct stele_partition_choice *partitions, size_t count,
                                                   struct stele_committed_offsets **out_offsets)
{
    STELE_CALL(STELE_CLIENT_OF(consumer));
    if (stele_client__is_in_callback(consumer->client))
        return refuse_in_callback();
    STELE_REQUIRE(out_offsets);
    if (!await_requests(consumer))
        return stele_client__woken();
    consumer->part.waiting_calls++;
    const struct stele_result result =
        stele_group_offsets(consumer->client, consumer->group_id, partitions, count, out_offsets);
    consumer->part.waiting_calls--;
    return result;
}

static struct stele_result store(struct stele_group_consumer *consumer, const struct stele_topic_offset *offset)
{
    struct stele_mem *mem = consumer->client->env->mem;
    struct stele_result result;
    const struct group_topic *topic = stele_group__assigned_topic(consumer, offset->topic, offset->partition, &result);
    if (topic == NULL)
        return result;
    struct group_slot *slot = &topic->slots[offset->partition];
    struct assigned *assigned = topic->reader->assigned[offset->partition];
    const int64_t position = stele_consumer__position(assigned);
    if (offset->offset > position)
        return stele_client__failure(
            STELE_OFFSET_OUT_OF_RANGE,
            "cannot store offset %lld of %.250s-%d: it is beyond the position, %lld; to skip records, seek or commit",
            (long long)offset->offset, offset->topic, offset->partition, (long long)position);
    char *metadata = offset->metadata != NULL ? stele_mem_string(mem, STELE_MEM_CLIENT, offset->metadata) : NULL;
    if (metadata == NULL && offset->metadata != NULL)
        return stele_client__result(STELE_NO_MEMORY, "");
    stele_mem_free(mem, slot->stored_metadata);
    slot->stored_metadata = metadata;
    assigned->stored = offset->offset;
    return result;
}

struct stele_result stele_group_consumer_store_offsets(struct stele_group_consumer *consumer,
                                                       const struct stele_topic_offset *offsets, size_t count)
{
    STELE_QUICK_CALL(STELE_CLIENT_OF(consumer));
    STELE_REQUIRE(offsets);
    if (consumer->stores_positions)
        return stele_client__result(STELE_INVALID_ARGUMENT,
                                    "to store offsets, create the consumer with enable.auto.offset.store=false");
    struct stele_result first = stele_client__check_offsets(offsets, count);
    if (first.code != 0)
        return first;
    for (size_t i = 0; i < count; i++) {
        const struct stele_result result = store(consumer, &offsets[i]);
        if (first.code == 0 && result.code != 0)
            first = result;
    }
    return first;
}
