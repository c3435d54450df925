/* ListGroups: one step of each coordinator on this node. A partition that is loading or led elsewhere is left out of
 * the response's `partitions`, which tells the client that the list is not complete yet. */
#include "node/api/services.h"
#include "node/coordinator/group_service.h"

enum { SLICE_GROUPS = 5000 }; /* about, in one slice */

struct list_part {
    struct stele_coordinator_request request;
    struct listing *listing;
    struct stele_arena arena; /* used on the coordinator's shard */
    struct stele_list_groups_response response;
    int64_t group_count; /* of the partition */
    bool needs_slices;
};

struct listing {
    struct stele_server_call *call;
    struct list_part *parts;
    size_t count, pending;
    struct stele_error error;
};

static bool is_wanted(const struct stele_list_groups_request *request, const struct stele_listed_group *group)
{
    for (size_t i = 0; i < request->state_count; i++) {
        if (request->states[i] == (int32_t)group->state)
            return true;
    }
    return request->state_count == 0;
}

static void respond(struct listing *listing)
{
    struct stele_server_call *call = listing->call;
    struct stele_list_groups_response *response = &call->response.body.list_groups;
    size_t count = 0;
    int64_t total = 0;
    bool needs_slices = false;
    for (size_t i = 0; i < listing->count; i++) {
        count += listing->parts[i].response.group_count;
        total += listing->parts[i].group_count;
        needs_slices |= listing->parts[i].needs_slices;
    }
    if (needs_slices) {
        response->needed_slice_count = (int32_t)(total / SLICE_GROUPS + 2);
        stele_server_call_done(call);
        return;
    }
    struct stele_listed_group *groups = stele_arena_array(&call->arena, count, sizeof(*groups));
    int32_t *partitions = stele_arena_array(&call->arena, listing->count, sizeof(*partitions));
    if (groups == NULL || partitions == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    for (size_t i = 0; i < listing->count; i++) {
        const struct list_part *part = &listing->parts[i];
        if (part->request.error.err != STELE_OK)
            continue;
        partitions[response->partition_count++] = part->request.key.number;
        for (size_t k = 0; k < part->response.group_count; k++) {
            if (is_wanted(&call->request.body.list_groups, &part->response.groups[k]))
                groups[response->group_count++] = part->response.groups[k];
        }
    }
    response->groups = groups;
    response->partitions = partitions;
    stele_server_call_done(call);
}

static enum stele_err run(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct list_part *part = STELE_CONTAINER_OF(request, struct list_part, request);
    const struct stele_list_groups_request *wanted = &part->listing->call->request.body.list_groups;
    /* The partitions are listed at the same time, so each takes the others to be as large as itself. */
    part->group_count = stele_groups_count(coordinator->machine).groups;
    part->needs_slices = wanted->slice_count == 1 && part->group_count * (int64_t)part->listing->count > SLICE_GROUPS;
    if (part->needs_slices)
        return STELE_OK;
    struct stele_group_step step = stele_group_step_now(coordinator, &part->arena);
    step.slice = (uint32_t)wanted->slice;
    step.slice_count = (uint32_t)stele_max_i64(wanted->slice_count, 0);
    enum stele_err err = stele_groups_list(coordinator->machine, &step, &part->response);
    request->wait_offset = step.wait_offset;
    return err;
}

static void part_done(struct stele_coordinator_request *request)
{
    struct listing *listing = STELE_CONTAINER_OF(request, struct list_part, request)->listing;
    if (--listing->pending == 0)
        respond(listing);
}

static void release(struct stele_server_call *call)
{
    struct listing *listing = call->state;
    for (size_t i = 0; i < listing->count; i++)
        stele_arena_deinit(&listing->parts[i].arena);
}

/* All parts are addressed before the first is submitted, because a step can replace the view that `topic` is in. */
static bool make_parts(struct listing *listing, const struct stele_metadata_topic *topic)
{
    struct stele_shard *shard = listing->call->shard;
    size_t count = 0;
    for (size_t i = 0; i < topic->partition_count; i++)
        count += topic->partitions[i].leader_id == shard->node->node_id;
    listing->parts = stele_arena_array(&listing->call->arena, count, sizeof(*listing->parts));
    for (size_t i = 0; listing->parts != NULL && i < topic->partition_count; i++) {
        if (topic->partitions[i].leader_id != shard->node->node_id)
            continue;
        struct list_part *part = &listing->parts[listing->count++];
        part->listing = listing;
        part->request.run = run;
        part->request.done = part_done;
        stele_arena_init(&part->arena, shard->env->mem, STELE_MEM_REQUEST, 0);
        stele_group_request_address(&part->request, shard, topic, (int32_t)i);
    }
    return listing->parts != NULL;
}

void stele_handle_list_groups(struct stele_server_call *call)
{
    struct stele_list_groups_response *response = &call->response.body.list_groups;
    const struct stele_metadata_topic *topic = NULL;
    struct listing *listing = stele_arena_alloc(&call->arena, sizeof(*listing));
    if (listing == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    listing->call = call;
    call->state = listing;
    call->release = release;
    *response = (struct stele_list_groups_response){.message = ""};
    enum stele_err err = stele_offsets_topic(call->shard, &topic, &listing->error);
    if (err != STELE_OK) {
        if (err != STELE_NOT_COORDINATOR)
            *response = (struct stele_list_groups_response){.err = err, .message = listing->error.text};
        stele_server_call_done(call);
        return;
    }
    response->total_partitions = (int32_t)topic->partition_count;
    if (!make_parts(listing, topic)) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    listing->pending = listing->count + 1;
    for (size_t i = 0; i < listing->count; i++)
        stele_coordinator_submit(&listing->parts[i].request);
    if (--listing->pending == 0)
        respond(listing);
}
