#include "node/mirror/group_reader.h"

#include "coordinator/pattern.h"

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
            if (code != 0 && code != STELE_UNKNOWN_TOPIC_OR_PARTITION && code != STELE_TOPIC_AUTHORIZATION_FAILED)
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

void stele_group_reader_next(struct stele_group_reader *reader)
{
    const char *group_ids[STELE_GROUP_READER_BATCH];
    struct stele_error error;
    size_t count = 0;
    stele_arena_reset(&reader->batch_arena);
    for (; reader->next_group < reader->listed.groups_count && count < STELE_GROUP_READER_BATCH; reader->next_group++) {
        const char *group_id = reader->listed.groups[reader->next_group].group_id;
        bool is_match = false;
        if (stele_pattern_match(reader->compiled, group_id, &is_match, &error) != STELE_OK) {
            note_error(reader, &error);
        } else if (is_match) {
            reader->requested[count] = reader->next_group;
            group_ids[count++] = group_id;
        }
    }
    reader->requested_count = count;
    if (count > 0) {
        reader->has_match = true;
        reader->call.done = offsets_fetched;
        fetch_offsets(reader, group_ids, count);
    } else if (reader->next_broker < reader->broker_count) {
        list_groups(reader);
    } else if (!reader->has_match && reader->error.err == STELE_OK) {
        /* ListGroups silently leaves out what the principal may not describe. An ACL for the pattern's groups, whether
         * literal, prefixed or for all, also covers a group that is named like the pattern. */
        reader->call = (struct stele_source_call){.broker_id = STELE_SOURCE_ANY_BROKER, .done = probed};
        fetch_offsets(reader, &reader->pattern, 1);
    } else {
        reader->done(reader);
    }
}

void stele_group_reader_begin(struct stele_group_reader *reader)
{
    stele_arena_init(&reader->list_arena, reader->mem, STELE_MEM_MIRRORS, ARENA_BYTES_MAX);
    stele_arena_init(&reader->batch_arena, reader->mem, STELE_MEM_MIRRORS, ARENA_BYTES_MAX);
    const enum stele_err err = stele_pattern_new(reader->mem, reader->pattern, &reader->compiled, NULL);
    if (err != STELE_OK)
        give_up(reader, err);
    else if (reader->broker_count == 0 || reader->broker_count > STELE_SOURCE_BROKERS_MAX)
        give_up(reader, STELE_BROKER_NOT_AVAILABLE);
    else
        stele_group_reader_next(reader);
}

void stele_group_reader_deinit(struct stele_group_reader *reader)
{
    stele_source_cancel(&reader->call);
    stele_pattern_free(reader->compiled);
    reader->compiled = NULL;
    stele_arena_deinit(&reader->list_arena);
    stele_arena_deinit(&reader->batch_arena);
}
