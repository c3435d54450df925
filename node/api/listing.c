#include "node/api/listing.h"

#include "node/coordinator/group_service.h"
#include "node/coordinator/internal_topic.h"
#include "node/coordinator/txn_service.h"

#include <string.h>

enum { SLICE_ITEMS = 5000 }; /* about, in one slice */

static void count_down(struct stele_listing *listing)
{
    int64_t total = 0;
    bool needs_slices = false;
    if (--listing->pending > 0)
        return;
    for (size_t i = 0; i < listing->count; i++) {
        total += listing->parts[i].item_count;
        needs_slices |= listing->parts[i].needs_slices;
    }
    listing->needed_slice_count = needs_slices ? (int32_t)(total / SLICE_ITEMS + 2) : 0;
    for (size_t i = 0; i < listing->count; i++) {
        struct stele_listing_part *part = &listing->parts[i];
        if (needs_slices || part->request.error.err != STELE_OK)
            memset(&part->response, 0, sizeof(part->response));
        else
            listing->partitions[listing->partition_count++] = part->request.key.number;
    }
    listing->kind->respond(listing);
}

static enum stele_err run(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct stele_listing_part *part = STELE_CONTAINER_OF(request, struct stele_listing_part, request);
    const struct stele_listing *listing = part->listing;
    /* The partitions are listed at the same time, so each takes the others to be as large as itself. */
    part->item_count = listing->kind->count(listing->call, coordinator);
    part->needs_slices = listing->slice_count == 1 && part->item_count * (int64_t)listing->count > SLICE_ITEMS;
    return part->needs_slices ? STELE_OK : listing->kind->list(part, coordinator);
}

static void part_done(struct stele_coordinator_request *request)
{
    count_down(STELE_CONTAINER_OF(request, struct stele_listing_part, request)->listing);
}

static void release(struct stele_server_call *call)
{
    struct stele_listing *listing = call->state;
    for (size_t i = 0; i < listing->count; i++)
        stele_arena_deinit(&listing->parts[i].arena);
}

/* All parts are addressed before the first is submitted, because a step can replace the view that `topic` is in. */
static bool make_parts(struct stele_listing *listing, const struct stele_metadata_topic *topic)
{
    struct stele_shard *shard = listing->call->shard;
    size_t count = 0;
    for (size_t i = 0; i < topic->partition_count; i++)
        count += topic->partitions[i].leader_id == shard->node->node_id;
    listing->total_partitions = (int32_t)topic->partition_count;
    listing->parts = stele_arena_array(&listing->call->arena, count, sizeof(*listing->parts));
    listing->partitions = stele_arena_array(&listing->call->arena, count, sizeof(*listing->partitions));
    if (listing->parts == NULL || listing->partitions == NULL)
        return false;
    for (int32_t number = 0; number < listing->total_partitions; number++) {
        if (topic->partitions[number].leader_id != shard->node->node_id)
            continue;
        const struct stele_shard *owner = stele_shard_of(shard->node, &topic->topic_id, number);
        struct stele_listing_part *part = &listing->parts[listing->count++];
        part->listing = listing;
        part->request = (struct stele_coordinator_request){.home = shard,
                                                           .all = listing->kind->topic == STELE_INTERNAL_OFFSETS
                                                                      ? &stele_group_service_on(owner)->coordinators
                                                                      : &stele_txn_service_on(owner)->coordinators,
                                                           .key = {.topic_id = topic->topic_id, .number = number},
                                                           .run = run,
                                                           .done = part_done};
        stele_arena_init(&part->arena, shard->env->mem, STELE_MEM_REQUEST, 0);
    }
    return true;
}

void stele_listing_begin(struct stele_server_call *call, const struct stele_listing_kind *kind, int32_t slice_count)
{
    const struct stele_metadata_topic *topic = NULL;
    struct stele_listing *listing = stele_arena_alloc(&call->arena, sizeof(*listing));
    if (listing == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    *listing = (struct stele_listing){.call = call, .kind = kind, .slice_count = slice_count};
    call->state = listing;
    call->release = release;
    const enum stele_err err = stele_internal_topic(call->shard, kind->topic, &topic, &listing->error);
    if (err == STELE_NOT_COORDINATOR)
        listing->error = (struct stele_error){.err = STELE_OK};
    if (err == STELE_OK && !make_parts(listing, topic)) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    listing->pending = listing->count + 1;
    for (size_t i = 0; i < listing->count; i++)
        stele_coordinator_submit(&listing->parts[i].request);
    count_down(listing);
}
