/* ListGroups: the groups that this node coordinates. */
#include "node/api/listing.h"
#include "node/api/services.h"
#include "node/coordinator/group_service.h"

static bool is_wanted(const struct stele_list_groups_request *request, const struct stele_listed_group *group)
{
    for (size_t i = 0; i < request->state_count; i++) {
        if (request->states[i] == (int32_t)group->state)
            return true;
    }
    return request->state_count == 0;
}

static void respond(const struct stele_listing *listing)
{
    struct stele_server_call *call = listing->call;
    struct stele_list_groups_response *response = &call->response.body.list_groups;
    size_t count = 0;
    for (size_t i = 0; i < listing->count; i++)
        count += listing->parts[i].response.groups.group_count;
    struct stele_listed_group *groups = stele_arena_array(&call->arena, count, sizeof(*groups));
    if (groups == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    *response = (struct stele_list_groups_response){.err = listing->error.err,
                                                    .message = listing->error.text,
                                                    .groups = groups,
                                                    .partitions = listing->partitions,
                                                    .partition_count = listing->partition_count,
                                                    .total_partitions = listing->total_partitions,
                                                    .needed_slice_count = listing->needed_slice_count};
    for (size_t i = 0; i < listing->count; i++) {
        const struct stele_list_groups_response *part = &listing->parts[i].response.groups;
        for (size_t k = 0; k < part->group_count; k++) {
            if (is_wanted(&call->request.body.list_groups, &part->groups[k]))
                groups[response->group_count++] = part->groups[k];
        }
    }
    stele_server_call_done(call);
}

static int64_t count_groups(const struct stele_server_call *call, const struct stele_coordinator *coordinator)
{
    (void)call;
    return stele_groups_count(coordinator->machine).groups;
}

static enum stele_err list(struct stele_listing_part *part, struct stele_coordinator *coordinator)
{
    const struct stele_list_groups_request *wanted = &part->listing->call->request.body.list_groups;
    struct stele_group_step step = stele_group_step_now(coordinator, &part->arena);
    step.slice = (uint32_t)wanted->slice;
    step.slice_count = (uint32_t)stele_max_i64(wanted->slice_count, 0);
    enum stele_err err = stele_groups_list(coordinator->machine, &step, &part->response.groups);
    part->request.wait_offset = step.wait_offset;
    return err;
}

void stele_handle_list_groups(struct stele_server_call *call)
{
    static const struct stele_listing_kind kind = {
        .topic = STELE_INTERNAL_OFFSETS, .count = count_groups, .list = list, .respond = respond};
    stele_listing_begin(call, &kind, call->request.body.list_groups.slice_count);
}
