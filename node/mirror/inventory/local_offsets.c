/* It goes through the partitions of the offsets topic. A node is asked at the first that it leads, for all of them. */
#include "node/mirror/inventory/local_offsets.h"

#include <string.h>

enum { CALLS_MAX = 16, TIMEOUT_MS = 4000 };

struct query {
    struct stele_local_offsets *reader;
    const struct stele_listed_group *group; /* NULL: it lists groups */
    char group_id[];
};

static void go_on(struct stele_local_offsets *reader);

static void note_error(struct stele_local_offsets *reader, enum stele_err err)
{
    struct stele_error error;
    (void)stele_error_set(&error, err, "the coordinator on node %d fails: %s", (int)reader->node_id,
                          stele_err_text(err));
    stele_offset_inventory_fail(&reader->groups, &error, NULL);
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

static void responded(struct stele_routed_call *call, const struct stele_answer *answer)
{
    const struct query *query = stele_routed_call_data(call);
    struct stele_local_offsets *reader = query->reader;
    if (answer == NULL)
        note_error(reader, call->error.err);
    else if (query->group != NULL)
        take_offsets(reader, query->group, &answer->response->body.offset_fetch);
    else
        take_list(reader, &answer->response->body.list_groups);
    if (reader->calls.count == 0)
        go_on(reader);
}

/* `group` NULL: the next slice of the list. */
static void call_node(struct stele_local_offsets *reader, const struct stele_listed_group *group)
{
    const char *group_id = group != NULL ? group->group_id : "";
    const size_t id_bytes = strlen(group_id) + 1;
    struct stele_routed_call *call =
        stele_routed_call_new(reader->home, STELE_MEM_MIRRORS, sizeof(struct query) + id_bytes);
    if (call == NULL) {
        note_error(reader, STELE_NO_MEMORY);
        return;
    }
    struct query *query = stele_routed_call_data(call);
    query->reader = reader;
    query->group = group;
    call->request.header.api = group != NULL ? STELE_API_OFFSET_FETCH : STELE_API_LIST_GROUPS;
    if (group != NULL)
        call->request.body.offset_fetch =
            (struct stele_offset_fetch_request){.group_id = memcpy(query->group_id, group_id, id_bytes),
                                                .member_id = "",
                                                .member_epoch = -1,
                                                .all_partitions = true};
    else
        call->request.body.list_groups =
            (struct stele_list_groups_request){.slice_count = reader->slice_count, .slice = reader->slice++};
    call->target.node_id = reader->node_id;
    call->lane = STELE_LANE_MIRROR;
    call->timeout_ms = TIMEOUT_MS;
    call->done = responded;
    stele_routed_call_send(call, &reader->calls);
}

/* The order. */

static bool has_failed(const struct stele_local_offsets *reader)
{
    return reader->groups.error.err != STELE_OK;
}

/* Moves on to the next partition. */
static void take_partition(struct stele_local_offsets *reader)
{
    const struct stele_metadata_partition *partitions = reader->topic->partitions;
    size_t first = 0;
    reader->node_id = partitions[reader->number++].leader_id;
    while (partitions[first].leader_id != reader->node_id)
        first++;
    if (reader->node_id == STELE_NO_NODE)
        (void)stele_error_set(&reader->groups.error, STELE_COORDINATOR_NOT_AVAILABLE, "%s-%zu has no leader",
                              reader->topic->name, first);
    reader->slice = 0;
    reader->slice_count = first + 1 == reader->number ? 1 : 0;
}

static void go_on(struct stele_local_offsets *reader)
{
    while (reader->calls.count == 0 && !has_failed(reader)) {
        if (reader->next_listed < reader->listed_count) {
            while (reader->next_listed < reader->listed_count && reader->calls.count < CALLS_MAX && !has_failed(reader))
                call_node(reader, &reader->listed[reader->next_listed++]);
        } else if (reader->slice < reader->slice_count) {
            call_node(reader, NULL);
        } else if (reader->topic == NULL || reader->number == reader->topic->partition_count) {
            break;
        } else {
            take_partition(reader);
        }
    }
    if (reader->calls.count > 0)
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
    stele_routed_calls_cancel(&reader->calls);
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
