/* It goes through the partitions of the offsets topic. One that this node leads is read in one step of its coordinator.
 * Another node is asked at the first of its partitions, for all of them. */
#include "node/mirror/inventory/local_offsets.h"

#include <string.h>

static void go_on(struct stele_local_offsets *reader);

static void note_error(struct stele_local_offsets *reader, enum stele_err err)
{
    struct stele_error error;
    (void)stele_error_set(&error, err, "the coordinator on node %d fails: %s", (int)reader->node_id,
                          stele_err_text(err));
    stele_offset_inventory_fail(&reader->groups, &error, NULL);
}

static struct stele_offset_fetch_request fetch_of(const struct stele_listed_group *group)
{
    return (struct stele_offset_fetch_request){
        .group_id = group->group_id, .member_id = "", .member_epoch = -1, .all_partitions = true};
}

static void take_offsets(struct stele_local_offsets *reader, const struct stele_listed_group *group,
                         const struct stele_offset_fetch_response *response)
{
    if (response->err != STELE_OK)
        note_error(reader, response->err);
    stele_offset_inventory_add_group(&reader->groups, group->group_id, group->member_count > 0);
    for (size_t i = 0; i < response->offset_count; i++) {
        const struct stele_group_offset *in = &response->offsets[i];
        stele_offset_inventory_add(&reader->groups, in->topic, in->partition, in->offset, in->metadata);
    }
}

/* This node. */

/* On the coordinator's shard. */
static enum stele_err read_here(struct stele_coordinator_request *request, struct stele_coordinator *coordinator)
{
    struct stele_local_offsets *reader = STELE_CONTAINER_OF(request, struct stele_local_offsets, request);
    struct stele_list_groups_response list = {.group_count = 0};
    struct stele_arena arena;
    stele_arena_init(&arena, reader->arena.mem, STELE_MEM_MIRRORS, 0);
    struct stele_group_step step = stele_group_step_now(coordinator, &reader->arena);
    enum stele_err err = stele_groups_list(coordinator->machine, &step, &list);
    request->wait_offset = step.wait_offset;
    for (size_t i = 0; i < list.group_count && err == STELE_OK; i++) {
        const struct stele_offset_fetch_request fetch = fetch_of(&list.groups[i]);
        struct stele_offset_fetch_response response;
        stele_arena_reset(&arena);
        step = stele_group_step_now(coordinator, &arena);
        err = stele_groups_fetch_offsets(coordinator->machine, &step, &fetch, &response);
        if (err == STELE_OK)
            take_offsets(reader, &list.groups[i], &response);
    }
    stele_arena_deinit(&arena);
    return err;
}

static void came_home(struct stele_coordinator_request *request)
{
    struct stele_local_offsets *reader = STELE_CONTAINER_OF(request, struct stele_local_offsets, request);
    reader->is_away = false;
    if (request->error.err != STELE_OK)
        note_error(reader, request->error.err);
    go_on(reader);
}

static void visit_coordinator(struct stele_local_offsets *reader, int32_t number)
{
    stele_arena_reset(&reader->arena);
    reader->request = (struct stele_coordinator_request){.run = read_here, .done = came_home};
    reader->is_away = true;
    stele_group_request_address(&reader->request, reader->home, reader->topic, number);
    stele_coordinator_submit(&reader->request);
}

/* Another node. */

static bool covers_node(const struct stele_local_offsets *reader, const struct stele_list_groups_response *response)
{
    for (size_t number = 0; number < reader->topic->partition_count; number++) {
        bool is_covered = reader->topic->partitions[number].leader_id != reader->node_id;
        for (size_t i = 0; i < response->partition_count && !is_covered; i++)
            is_covered = response->partitions[i] == (int32_t)number;
        if (!is_covered)
            return false;
    }
    return true;
}

static void take_list(struct stele_local_offsets *reader, const struct stele_list_groups_response *response)
{
    if (response->needed_slice_count > reader->slice_count) {
        reader->slice_count = response->needed_slice_count;
        reader->slice = 0;
        return;
    }
    if (response->err != STELE_OK || !covers_node(reader, response))
        note_error(reader, response->err != STELE_OK ? response->err : STELE_COORDINATOR_LOAD_IN_PROGRESS);
    stele_arena_reset(&reader->arena);
    reader->listed_count = reader->next_listed = 0;
    reader->listed = stele_arena_array(&reader->arena, response->group_count, sizeof(*reader->listed));
    bool has_memory = reader->listed != NULL;
    for (size_t i = 0; i < response->group_count && has_memory; i++) {
        const struct stele_listed_group *group = &response->groups[i];
        const char *group_id = stele_arena_string(&reader->arena, group->group_id, strlen(group->group_id));
        reader->listed[reader->listed_count++] =
            (struct stele_listed_group){.group_id = group_id, .member_count = group->member_count};
        has_memory = group_id != NULL;
    }
    if (!has_memory)
        note_error(reader, STELE_NO_MEMORY);
}

static void responded(struct stele_call *call, enum stele_err err, const struct stele_answer *answer)
{
    struct stele_local_offsets_call *own = STELE_CONTAINER_OF(call, struct stele_local_offsets_call, call);
    struct stele_local_offsets *reader = own->reader;
    own->reader = NULL;
    reader->pending--;
    if (reader->is_stopped) /* cancelling a call can end others */
        return;
    if (err != STELE_OK)
        note_error(reader, err);
    else if (own->group != NULL)
        take_offsets(reader, own->group, &answer->response->body.offset_fetch);
    else
        take_list(reader, &answer->response->body.list_groups);
    if (reader->pending == 0)
        go_on(reader);
}

/* `group` NULL: the next slice of the list. */
static void call_node(struct stele_local_offsets *reader, const struct stele_listed_group *group)
{
    struct stele_local_offsets_call *own = &reader->calls[reader->pending];
    struct stele_request request = {.header.api = group != NULL ? STELE_API_OFFSET_FETCH : STELE_API_LIST_GROUPS};
    if (group != NULL)
        request.body.offset_fetch = fetch_of(group);
    else
        request.body.list_groups =
            (struct stele_list_groups_request){.slice_count = reader->slice_count, .slice = reader->slice++};
    *own = (struct stele_local_offsets_call){.call.done = responded, .group = group};
    reader->link = stele_peer_lane_link(reader->home, STELE_LANE_MIRROR, reader->node_id);
    const enum stele_err err =
        reader->link != NULL ? stele_link_call(reader->link, &own->call, &request, NULL) : STELE_NO_MEMORY;
    if (err != STELE_OK) {
        note_error(reader, err);
        return;
    }
    own->reader = reader;
    reader->pending++;
}

/* The order. */

static bool has_failed(const struct stele_local_offsets *reader)
{
    return reader->is_stopped || reader->groups.error.err != STELE_OK;
}

/* Moves on to the next partition. True: its coordinator is on this node. */
static bool take_partition(struct stele_local_offsets *reader)
{
    const struct stele_metadata_partition *partitions = reader->topic->partitions;
    size_t first = 0;
    reader->node_id = partitions[reader->number++].leader_id;
    if (reader->node_id == reader->home->node->node_id)
        return true;
    while (partitions[first].leader_id != reader->node_id)
        first++;
    if (reader->node_id == STELE_NO_NODE)
        (void)stele_error_set(&reader->groups.error, STELE_COORDINATOR_NOT_AVAILABLE, "%s-%zu has no leader",
                              reader->topic->name, first);
    reader->slice = 0;
    reader->slice_count = first + 1 == reader->number ? 1 : 0;
    return false;
}

static void go_on(struct stele_local_offsets *reader)
{
    if (reader->home->node->phase >= STELE_PHASE_STOPPING)
        note_error(reader, STELE_CANCELLED);
    while (reader->pending == 0 && !has_failed(reader)) {
        if (reader->next_listed < reader->listed_count) {
            while (reader->next_listed < reader->listed_count && reader->pending < STELE_LOCAL_OFFSETS_CALLS &&
                   !has_failed(reader))
                call_node(reader, &reader->listed[reader->next_listed++]);
        } else if (reader->slice < reader->slice_count) {
            call_node(reader, NULL);
        } else if (reader->topic == NULL || reader->number == reader->topic->partition_count) {
            break;
        } else if (take_partition(reader)) {
            visit_coordinator(reader, (int32_t)reader->number - 1);
            return;
        }
    }
    if (reader->pending > 0)
        return;
    stele_offset_inventory_sort(&reader->groups);
    reader->done(reader);
}

void stele_local_offsets_begin(struct stele_local_offsets *reader)
{
    struct stele_mem *mem = reader->home->env->mem;
    struct stele_error error;
    stele_arena_init(&reader->arena, mem, STELE_MEM_MIRRORS, 0);
    stele_offset_inventory_init(&reader->groups, mem, reader->bound);
    const enum stele_err err = stele_offsets_topic(reader->home, &reader->topic, &error);
    if (err == STELE_OK)
        reader->view = stele_metadata_view_ref(reader->home->view);
    else
        reader->topic = NULL;
    if (err != STELE_OK && err != STELE_NOT_COORDINATOR) /* without that topic there are no groups */
        stele_offset_inventory_fail(&reader->groups, &error, NULL);
    go_on(reader);
}

void stele_local_offsets_stop(struct stele_local_offsets *reader)
{
    reader->is_stopped = true;
    /* When the node is freed, the links are gone already. */
    for (struct stele_local_offsets_call *own = reader->calls; own < reader->calls + STELE_LOCAL_OFFSETS_CALLS; own++) {
        if (own->reader != NULL && !reader->home->node->is_freeing)
            stele_link_cancel(reader->link, &own->call);
        own->reader = NULL;
    }
}

void stele_local_offsets_deinit(struct stele_local_offsets *reader)
{
    stele_local_offsets_stop(reader);
    if (reader->home != NULL) {
        stele_offset_inventory_deinit(&reader->groups);
        stele_arena_deinit(&reader->arena);
        stele_metadata_view_unref(reader->view);
    }
    *reader = (struct stele_local_offsets){.home = NULL};
}
