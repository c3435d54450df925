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

/* Errors: NO_MEMORY. */
static enum stele_err queue_commit(struct stele_group_consumer *consumer, const struct stele_topic_offset *offsets,
                                   size_t count, group_commit_done done, void *arg)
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
    request->done = done;
    request->arg = arg;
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
            int64_t position = stele_consumer__position(topic->reader->assigned[p]);
            if (position >= 0 && (is_automatic ? position != slot->committed : slot->state == SLOT_ACTIVE))
                out_offsets[count++] = (struct stele_topic_offset){topic->reader->name, p, position, NULL};
        }
    }
    return count;
}

static void auto_commit_done(void *arg, const struct stele_commit_report *report)
{
    struct stele_group_consumer *consumer = arg;
    consumer->auto_commit_count--;
    consumer->auto_result = report->result;
    if (consumer->on_auto_commit != NULL)
        consumer->on_auto_commit(consumer->auto_commit_arg, report);
}

static enum stele_err commit_positions(struct stele_group_consumer *consumer, group_commit_done done, void *arg)
{
    struct stele_mem *mem = consumer->client->env->mem;
    bool is_automatic = done == auto_commit_done;
    struct stele_topic_offset *offsets = stele_mem_array(mem, STELE_MEM_CLIENT, consumer->slot_total, sizeof(*offsets));
    if (offsets == NULL)
        return STELE_NO_MEMORY;
    size_t count = stele_group__list_positions(consumer, is_automatic, offsets);
    enum stele_err err = is_automatic && count == 0 ? STELE_OK : queue_commit(consumer, offsets, count, done, arg);
    consumer->auto_commit_count += is_automatic && count > 0 && err == STELE_OK;
    stele_mem_free(mem, offsets);
    return err;
}

enum stele_err stele_group__auto_commit(struct stele_group_consumer *consumer)
{
    if (!consumer->auto_commits)
        return STELE_OK;
    consumer->auto_commit_ms =
        stele_client__now_ms(consumer->client) + stele_max_i64(consumer->auto_interval_ms, AUTO_INTERVAL_MIN_MS);
    return commit_positions(consumer, auto_commit_done, consumer);
}

void stele_group_consumer_on_auto_commit(struct stele_group_consumer *consumer,
                                         void (*done)(void *arg, const struct stele_commit_report *report), void *arg)
{
    consumer->on_auto_commit = done;
    consumer->auto_commit_arg = arg;
}

struct stele_result stele_group_consumer_commit_async(struct stele_group_consumer *consumer,
                                                      const struct stele_topic_offset *offsets, size_t count,
                                                      void (*done)(void *arg, const struct stele_commit_report *report),
                                                      void *arg)
{
    if (consumer->commit_count >= COMMITS_MAX)
        return stele_client__failure(STELE_NO_MEMORY, "%d commits are pending; poll, then try again", COMMITS_MAX);
    if (offsets == NULL)
        return stele_client__result(commit_positions(consumer, done, arg), "");
    struct stele_result result = stele_client__check_offsets(offsets, count);
    return result.code != 0 ? result : stele_client__result(queue_commit(consumer, offsets, count, done, arg), "");
}

struct stele_result stele_group__check_may_poll(const struct stele_group_consumer *consumer)
{
    if (consumer->client->is_polling)
        return stele_client__failure(STELE_INVALID_ARGUMENT,
                                     "this call cannot be made from a commit, reset or delivery callback");
    return stele_client__result(STELE_OK, "");
}

struct awaited_commit {
    bool is_done;
    struct stele_result result;
};

static void awaited_commit_done(void *arg, const struct stele_commit_report *report)
{
    *(struct awaited_commit *)arg = (struct awaited_commit){.is_done = true, .result = report->result};
}

struct stele_result stele_group_consumer_commit(struct stele_group_consumer *consumer,
                                                const struct stele_topic_offset *offsets, size_t count)
{
    struct awaited_commit awaited = {.is_done = false};
    struct stele_result result = stele_group__check_may_poll(consumer);
    if (result.code == 0)
        result = stele_group_consumer_commit_async(consumer, offsets, count, awaited_commit_done, &awaited);
    if (result.code != 0)
        return result;
    while (!awaited.is_done)
        (void)stele_client_poll(consumer->client, 1000);
    return awaited.result;
}

struct stele_result stele_group_consumer_committed(struct stele_group_consumer *consumer,
                                                   const struct stele_partition_choice *partitions, size_t count,
                                                   struct stele_committed_offsets **out_offsets)
{
    uint64_t serial = consumer->next_serial;
    struct stele_result result = stele_group__check_may_poll(consumer);
    if (result.code != 0)
        return result;
    while (stele_group__has_request_before(consumer, serial))
        (void)stele_client_poll(consumer->client, 1000);
    return stele_group_offsets(consumer->client, consumer->group_id, partitions, count, out_offsets);
}
