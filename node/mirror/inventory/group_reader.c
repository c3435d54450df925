#include "node/mirror/inventory/group_reader.h"

#include <string.h>

enum { ARENA_BYTES_MAX = 128 << 20 };

static struct stele_group_reader *reader_of(struct stele_source_call *call)
{
    return STELE_CONTAINER_OF(call, struct stele_group_reader, call);
}

static void note_error(struct stele_group_reader *reader, const struct stele_error *error)
{
    if (reader->error.err == STELE_OK)
        reader->error = *error;
}

static void note_code(struct stele_group_reader *reader, int16_t error_code, const char *group_id)
{
    if (reader->error.err == STELE_OK)
        (void)stele_source_explain(reader->source, reader->call.api, error_code, group_id, &reader->error);
}

static void give_up(struct stele_group_reader *reader, enum stele_err err)
{
    (void)stele_error_set(&reader->error, err, "cannot read the source's groups: %s", stele_err_text(err));
    reader->done(reader);
}

static void send_request(struct stele_group_reader *reader, const union kafka_request *request)
{
    const enum stele_err err = stele_source_call(reader->source, &reader->call, request);
    if (err != STELE_OK)
        give_up(reader, err);
}

/* A broker may order its response differently from the request. */
static const struct kafka_offset_fetch_response_groups *find_group(const struct kafka_offset_fetch_response *response,
                                                                   size_t expected_at, const char *group_id)
{
    for (size_t i = 0; i < response->groups_count && i < STELE_GROUP_READER_BATCH; i++) {
        const struct kafka_offset_fetch_response_groups *group =
            &response->groups[(expected_at + i) % response->groups_count];
        if (strcmp(group->group_id, group_id) == 0)
            return group;
    }
    return NULL;
}

static int16_t error_code_of(const struct kafka_offset_fetch_response_groups *group)
{
    if (group == NULL)
        return STELE_UNKNOWN_SERVER_ERROR;
    for (size_t i = 0; i < group->topics_count && group->error_code == 0; i++) {
        for (size_t k = 0; k < group->topics[i].partitions_count; k++) {
            const int16_t code = group->topics[i].partitions[k].error_code;
            if (code != 0 && code != STELE_UNKNOWN_TOPIC_OR_PARTITION && code != STELE_TOPIC_AUTHORIZATION_FAILED &&
                code != STELE_UNSTABLE_OFFSET_COMMIT)
                return code;
        }
    }
    return group->error_code;
}

static void offsets_fetched(struct stele_source_call *call, const struct stele_error *error,
                            const struct stele_source_reply *reply)
{
    struct stele_group_reader *reader = reader_of(call);
    size_t count = 0;
    if (error != NULL) {
        note_error(reader, error);
        reader->next_group = reader->listed.groups_count;
        stele_group_reader_next(reader);
        return;
    }
    for (size_t i = 0; i < reader->requested_count; i++) {
        const struct kafka_list_groups_response_groups *listed = &reader->listed.groups[reader->requested[i]];
        const struct kafka_offset_fetch_response_groups *group =
            find_group(&reply->response->offset_fetch, i, listed->group_id);
        const int16_t code = error_code_of(group);
        const bool is_idle = strcmp(listed->group_state, "Empty") == 0 || strcmp(listed->group_state, "Dead") == 0;
        if (code == 0)
            reader->groups[count++] = (struct stele_source_group){.offsets = group, .has_members = !is_idle};
        else if (code != STELE_GROUP_ID_NOT_FOUND) /* it was deleted, or is a share group */
            note_code(reader, code, listed->group_id);
    }
    reader->batch(reader, reader->groups, count);
}

static void fetch_offsets(struct stele_group_reader *reader, const char *const *group_ids, size_t count)
{
    union kafka_request request;
    stele_kafka_defaults(stele_kafka_api(STELE_SOURCE_OFFSET_FETCH)->request, &request);
    if (!KAFKA_ARRAY(&reader->batch_arena, request.offset_fetch.groups, count)) {
        give_up(reader, STELE_NO_MEMORY);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        request.offset_fetch.groups[i].group_id = group_ids[i];
        request.offset_fetch.groups[i].topics = NULL; /* all */
    }
    request.offset_fetch.require_stable = reader->requires_stable;
    reader->call.api = STELE_SOURCE_OFFSET_FETCH;
    reader->call.arena = &reader->batch_arena;
    send_request(reader, &request);
}

static void groups_listed(struct stele_source_call *call, const struct stele_error *error,
                          const struct stele_source_reply *reply)
{
    struct stele_group_reader *reader = reader_of(call);
    if (error != NULL)
        note_error(reader, error);
    else
        reader->listed = reply->response->list_groups;
    if (reader->listed.error_code != 0)
        note_code(reader, reader->listed.error_code, "");
    stele_group_reader_next(reader);
}

static void list_groups(struct stele_group_reader *reader)
{
    union kafka_request request;
    stele_kafka_defaults(stele_kafka_api(STELE_SOURCE_LIST_GROUPS)->request, &request);
    stele_arena_reset(&reader->list_arena);
    reader->listed = (struct kafka_list_groups_response){.groups = NULL};
    reader->next_group = 0;
    reader->call = (struct stele_source_call){.api = STELE_SOURCE_LIST_GROUPS,
                                              .broker_id = reader->brokers[reader->next_broker++].node_id,
                                              .arena = &reader->list_arena,
                                              .done = groups_listed};
    send_request(reader, &request);
}

/* The groups that no broker has listed. */

static void coordinators_found(struct stele_source_call *call, const struct stele_error *error,
                               const struct stele_source_reply *reply)
{
    struct stele_group_reader *reader = reader_of(call);
    if (error != NULL)
        note_error(reader, error);
    else
        reader->found = reply->response->find_coordinator;
    reader->found.coordinators_count = stele_min_size(reader->found.coordinators_count, STELE_GROUP_READER_BATCH);
    stele_group_reader_next(reader);
}

static void find_coordinators(struct stele_group_reader *reader)
{
    union kafka_request request;
    const size_t count = stele_min_size(reader->missed_count, STELE_GROUP_READER_BATCH);
    stele_kafka_defaults(stele_kafka_api(STELE_SOURCE_FIND_COORDINATOR)->request, &request);
    request.find_coordinator.coordinator_keys = reader->missed_ids;
    request.find_coordinator.coordinator_keys_count = count;
    reader->missed_ids += count;
    reader->missed_count -= count;
    stele_arena_reset(&reader->list_arena);
    reader->call = (struct stele_source_call){.api = STELE_SOURCE_FIND_COORDINATOR,
                                              .broker_id = STELE_SOURCE_ANY_BROKER,
                                              .arena = &reader->list_arena,
                                              .done = coordinators_found};
    send_request(reader, &request);
}

/* Takes the found groups of one coordinator as if it had listed them. */
static void list_found(struct stele_group_reader *reader)
{
    struct kafka_find_coordinator_response *found = &reader->found;
    const size_t count = found->coordinators_count;
    reader->call.broker_id = found->coordinators[0].node_id;
    found->coordinators_count = reader->next_group = 0;
    if (!KAFKA_ARRAY(&reader->list_arena, reader->listed.groups, count))
        note_error(reader, &(struct stele_error){.err = STELE_NO_MEMORY, .text = "out of memory"});
    reader->listed.groups_count = 0;
    for (size_t i = 0; i < count && reader->error.err == STELE_OK; i++) {
        const struct kafka_find_coordinator_response_coordinators group = found->coordinators[i];
        if (group.error_code == STELE_GROUP_AUTHORIZATION_FAILED) /* as ListGroups leaves it out */
            continue;
        if (group.error_code != 0)
            note_code(reader, group.error_code, group.key);
        else if (group.node_id != reader->call.broker_id)
            found->coordinators[found->coordinators_count++] = group;
        else
            reader->listed.groups[reader->listed.groups_count++] =
                (struct kafka_list_groups_response_groups){.group_id = group.key, .group_state = "Empty"};
    }
}

static bool has_missed(struct stele_group_reader *reader)
{
    if (reader->error.err != STELE_OK || reader->missed == NULL)
        return false;
    if (!reader->has_asked_for_missed)
        reader->missed_count = reader->missed(reader, &reader->missed_ids);
    reader->has_asked_for_missed = true;
    return reader->missed_count > 0;
}

/* The leaders of the offsets topic, before and after the lists. */

static bool is_asked(const struct stele_group_reader *reader, int32_t broker_id)
{
    for (size_t i = 0; i < reader->broker_count; i++) {
        if (reader->brokers[i].node_id == broker_id)
            return true;
    }
    return false;
}

static void leaders_described(struct stele_source_call *call, const struct stele_error *error,
                              const struct stele_source_reply *reply)
{
    struct stele_group_reader *reader = reader_of(call);
    const struct kafka_metadata_response_topics *topic =
        error == NULL && reply->response->metadata.topics_count > 0 ? reply->response->metadata.topics : NULL;
    struct stele_error why;
    uint64_t digest = 0;
    if (error != NULL)
        note_error(reader, error);
    if (topic != NULL && topic->error_code != 0 && topic->error_code != STELE_UNKNOWN_TOPIC_OR_PARTITION &&
        topic->error_code != STELE_TOPIC_AUTHORIZATION_FAILED)
        note_code(reader, topic->error_code, STELE_OFFSETS_TOPIC_NAME);
    for (size_t i = 0; topic != NULL && i < topic->partitions_count && reader->error.err == STELE_OK; i++) {
        const struct kafka_metadata_response_partitions *partition = &topic->partitions[i];
        digest += (uint64_t)partition->leader_epoch + 1; /* epochs only rise */
        if (is_asked(reader, partition->leader_id))
            continue;
        (void)stele_error_set(&why, STELE_COORDINATOR_NOT_AVAILABLE,
                              "the source's %s-%d has no leader, so its groups cannot be read; repeat the command when "
                              "it has one",
                              STELE_OFFSETS_TOPIC_NAME, (int)partition->partition_index);
        note_error(reader, &why);
    }
    if (reader->leader_checks++ > 0 && digest != reader->leaders_digest)
        note_error(reader, &(struct stele_error){.err = STELE_NOT_COORDINATOR,
                                                 .text = "groups have changed their coordinator at the source "
                                                         "meanwhile; repeat the command"});
    reader->leaders_digest = digest;
    stele_group_reader_next(reader);
}

static void check_leaders(struct stele_group_reader *reader)
{
    union kafka_request request;
    struct kafka_metadata_request_topics topic = {.name = STELE_OFFSETS_TOPIC_NAME};
    stele_kafka_defaults(stele_kafka_api(STELE_SOURCE_METADATA)->request, &request);
    request.metadata.topics = &topic;
    request.metadata.topics_count = 1;
    reader->call = (struct stele_source_call){.api = STELE_SOURCE_METADATA,
                                              .broker_id = STELE_SOURCE_ANY_BROKER,
                                              .arena = &reader->batch_arena,
                                              .done = leaders_described};
    send_request(reader, &request);
}

/* The order of the requests. */

static void probed(struct stele_source_call *call, const struct stele_error *error,
                   const struct stele_source_reply *reply)
{
    struct stele_group_reader *reader = reader_of(call);
    const bool is_literal = strpbrk(reader->pattern, "*+?|[(\\") == NULL;
    if (error != NULL)
        note_error(reader, error);
    else if (error_code_of(find_group(&reply->response->offset_fetch, 0, reader->pattern)) ==
             STELE_GROUP_AUTHORIZATION_FAILED)
        note_code(reader, STELE_GROUP_AUTHORIZATION_FAILED, is_literal ? reader->pattern : "*");
    reader->done(reader);
}

static size_t choose_batch(struct stele_group_reader *reader, const char **group_ids)
{
    struct stele_error error;
    size_t count = 0;
    for (; reader->next_group < reader->listed.groups_count && count < STELE_GROUP_READER_BATCH; reader->next_group++) {
        const char *group_id = reader->listed.groups[reader->next_group].group_id;
        bool is_match = false;
        if (stele_mirror_selects(&reader->selection, group_id, &is_match, &error) != STELE_OK) {
            note_error(reader, &error);
        } else if (is_match) {
            reader->has_match = true;
            if (reader->wants != NULL && !reader->wants(reader, group_id))
                continue;
            reader->requested[count] = reader->next_group;
            group_ids[count++] = group_id;
        }
    }
    return count;
}

void stele_group_reader_next(struct stele_group_reader *reader)
{
    const char *group_ids[STELE_GROUP_READER_BATCH];
    stele_arena_reset(&reader->batch_arena);
    size_t count = choose_batch(reader, group_ids);
    while (count == 0 && reader->found.coordinators_count > 0) {
        list_found(reader);
        count = choose_batch(reader, group_ids);
    }
    reader->requested_count = count;
    if (count > 0) {
        reader->call.done = offsets_fetched;
        fetch_offsets(reader, group_ids, count);
    } else if (reader->next_broker < reader->broker_count) {
        list_groups(reader);
    } else if (has_missed(reader)) {
        find_coordinators(reader);
    } else if (reader->leader_checks == 1 && reader->error.err == STELE_OK) {
        check_leaders(reader);
    } else if (!reader->has_match && reader->error.err == STELE_OK) {
        /* ListGroups silently leaves out what the principal may not describe. An ACL for the pattern's groups, whether
         * literal, prefixed or for all, also covers a group that is named like the pattern. */
        reader->call = (struct stele_source_call){
            .api = STELE_SOURCE_OFFSET_FETCH, .broker_id = STELE_SOURCE_ANY_BROKER, .done = probed};
        fetch_offsets(reader, &reader->pattern, 1);
    } else {
        reader->done(reader);
    }
}

void stele_group_reader_begin(struct stele_group_reader *reader)
{
    stele_arena_init(&reader->list_arena, reader->mem, STELE_MEM_MIRRORS, ARENA_BYTES_MAX);
    stele_arena_init(&reader->batch_arena, reader->mem, STELE_MEM_MIRRORS, ARENA_BYTES_MAX);
    const enum stele_err err = stele_mirror_selection_init(&reader->selection, reader->mem, STELE_SELECT_GROUPS,
                                                           reader->pattern, reader->excluded, NULL);
    if (err != STELE_OK)
        give_up(reader, err);
    else if (reader->broker_count == 0 || reader->broker_count > STELE_SOURCE_BROKERS_MAX)
        give_up(reader, STELE_BROKER_NOT_AVAILABLE);
    else if (reader->checks_leaders)
        check_leaders(reader);
    else
        stele_group_reader_next(reader);
}

void stele_group_reader_deinit(struct stele_group_reader *reader)
{
    stele_source_cancel(&reader->call);
    stele_mirror_selection_deinit(&reader->selection);
    stele_arena_deinit(&reader->list_arena);
    stele_arena_deinit(&reader->batch_arena);
}
