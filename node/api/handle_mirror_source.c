/* DescribeMirrorSource and FetchMirrorSource read a mirror's source for a client that verifies the copy. Each is a task
 * on the connection's shard, and begins with the source's metadata of their topics. */
#include "base/crc32c.h"
#include "base/guard.h"
#include "node/api/services.h"
#include "node/mirror/inventory/bound_topics.h"
#include "node/mirror/inventory/group_reader.h"
#include "node/mirror/source/offsets_request.h"
#include "node/mirror/survey/survey.h"

#include <string.h>

enum { FETCH_BYTES_MAX = 16 << 20, PAGE_BYTES = 2 << 20, LISTED_BYTES_MAX = 12 << 20, ENTRY_BYTES = 32 };

struct reading {
    struct stele_server_call *call;
    struct stele_mirror_task task;
    struct stele_bound_topics topics;
    union kafka_response described;

    /* FetchMirrorSource. */
    struct stele_error refusal; /* of the partition, whose response still has its offsets */
    struct stele_buf *records;  /* a reference to the source's response */

    /* DescribeMirrorSource. */
    int64_t deadline_ms;
    struct stele_group_reader groups;
    struct stele_source_offset *offsets;
    size_t offset_count, offset_capacity, offset_bytes, partition_bytes;
    int64_t last_hash;                         /* of the page's group ids; the first is the request's cursor */
    struct stele_source_partition *partitions; /* those of a topic start at its `firsts` */
    size_t partition_count, *firsts;
    size_t listings; /* begun so far: two for each broker */
};

static struct reading *reading_of(struct stele_mirror_task *task)
{
    return STELE_CONTAINER_OF(task, struct reading, task);
}

static void release(struct stele_server_call *call)
{
    struct reading *reading = call->state;
    stele_mirror_task_drop(&reading->task);
    stele_bound_topics_deinit(&reading->topics);
    stele_buf_unref(reading->records);
    stele_mem_free(call->shard->env->mem, reading->offsets);
}

static void stop_groups(struct stele_mirror_task *task)
{
    stele_group_reader_deinit(&reading_of(task)->groups);
}

static void respond(struct stele_mirror_task *task)
{
    struct stele_server_call *call = reading_of(task)->call;
    if (task->error.err != STELE_OK && call->request.header.api == STELE_API_FETCH_MIRROR_SOURCE)
        call->response.body.fetch_mirror_source = (struct stele_fetch_mirror_source_response){
            .err = task->error.err, .message = task->error.text, .start_offset = -1, .end_offset = -1};
    else if (task->error.err != STELE_OK)
        call->response.body.describe_mirror_source =
            (struct stele_describe_mirror_source_response){.err = task->error.err, .message = task->error.text};
    stele_server_call_done(call);
}

static void begin(struct stele_server_call *call, const char *name, const char *const *topics, size_t topic_count,
                  stele_mirror_step *next)
{
    struct stele_metadata_view *view = stele_shard_view(call->shard);
    struct reading *reading = stele_arena_alloc(&call->arena, sizeof(*reading));
    char shown[STELE_MIRROR_NAME_BYTES];
    if (reading == NULL || view == NULL) {
        stele_server_call_fail(call, "memory ran out");
        return;
    }
    struct stele_mirror_task *task = &reading->task;
    reading->call = call;
    call->state = reading;
    call->release = release;
    stele_mirror_task_begin_reading(task, call->shard, stele_mirrors_find(&view->mirrors, name), respond);
    task->cancel = stop_groups;
    if (task->mirror == NULL)
        stele_mirror_task_fail(task, STELE_RESOURCE_NOT_FOUND, "there is no mirror %s; see: stele mirror list",
                               stele_source_printable(name, shown, sizeof(shown)));
    else
        task->error.err =
            stele_bound_topics_init(&reading->topics, &call->arena, view, name, topics, topic_count, &task->error);
    if (topic_count > 0)
        stele_bound_topics_describe(&reading->topics, task, &call->arena, &reading->described, &task->error, next);
    else /* all topics */
        stele_mirror_task_read(task, STELE_SOURCE_METADATA, &(union kafka_request){.metadata.topics = NULL},
                               &call->arena, &reading->described, &task->error, next);
}

/* FetchMirrorSource. */

/* A broker may end its records in the middle of a batch. */
static size_t whole_batch_bytes(const struct kafka_records *records)
{
    enum { LENGTH_AT = 8, PREFIX_BYTES = 12 };
    size_t at = 0;
    while (records->count - at >= PREFIX_BYTES) {
        const size_t length = (uint32_t)stele_get_i32(records->at + at + LENGTH_AT);
        if (length > records->count - at - PREFIX_BYTES)
            break;
        at += PREFIX_BYTES + length;
    }
    return at;
}

static void take_records(struct stele_mirror_task *task, const union kafka_response *fetched)
{
    struct reading *reading = reading_of(task);
    struct stele_server_call *call = reading->call;
    struct stele_fetch_mirror_source_response *response = &call->response.body.fetch_mirror_source;
    const struct kafka_fetch_response *body = &fetched->fetch;
    const struct kafka_fetch_response_partitions *partition =
        body->responses_count == 1 && body->responses->partitions_count == 1 ? body->responses->partitions : NULL;
    *response = (struct stele_fetch_mirror_source_response){
        .message = reading->refusal.text,
        .start_offset = partition != NULL ? partition->log_start_offset : -1,
        .end_offset = partition != NULL ? partition->high_watermark : -1,
        .throttle_ms = (int32_t)stele_min_i64(stele_max_i64(body->throttle_time_ms, 0), STELE_SOURCE_THROTTLE_MS_MAX)};
    if (body->responses_count == 0 && body->error_code == 0 && response->throttle_ms > 0) {
        response->err = stele_error_set(&reading->refusal, STELE_THROTTLING_QUOTA_EXCEEDED,
                                        "its quota for the client id stele-mirror is used up; raise that quota");
    } else if (partition == NULL || partition->error_code != 0) {
        response->err = stele_source_explain(reading->task.source, STELE_SOURCE_FETCH,
                                             (int16_t)(partition != NULL ? partition->error_code : body->error_code),
                                             call->request.body.fetch_mirror_source.topic, &reading->refusal);
    } else if (whole_batch_bytes(&partition->records) > 0) {
        call->pieces = stele_arena_alloc(&call->arena, sizeof(*call->pieces));
        if (call->pieces == NULL) {
            stele_mirror_task_fail_for_memory(task);
            return;
        }
        call->piece_bytes = whole_batch_bytes(&partition->records);
        reading->records = stele_buf_ref(task->frame);
        call->pieces[call->piece_count++] =
            (struct stele_piece){.buf = reading->records, .at = partition->records.at, .bytes = call->piece_bytes};
        response->records_bytes = (int32_t)call->piece_bytes;
        stele_server_call_charge(call, task->frame->capacity);
    }
}

static enum stele_err find_leader(const struct reading *reading, int32_t number, int32_t *out_leader_id,
                                  struct stele_error *error)
{
    const struct stele_bound_topic *topic = reading->topics.items;
    if (stele_bound_topic_check(topic, reading->task.source, error) != STELE_OK)
        return error->err;
    for (size_t i = 0; i < topic->remote->partitions_count; i++) {
        *out_leader_id = topic->remote->partitions[i].leader_id;
        if (topic->remote->partitions[i].partition_index == number)
            return *out_leader_id >= 0
                       ? STELE_OK
                       : stele_error_set(error, STELE_LEADER_NOT_AVAILABLE, "%s-%d has no leader at the source",
                                         topic->local->topic.name, (int)number);
    }
    return stele_error_set(error, STELE_UNKNOWN_TOPIC_OR_PARTITION, "the source has no partition %s-%d",
                           topic->local->topic.name, (int)number);
}

static void fetch_from_leader(struct stele_mirror_task *task)
{
    struct reading *reading = reading_of(task);
    const struct stele_fetch_mirror_source_request *wanted = &reading->call->request.body.fetch_mirror_source;
    const int32_t max_bytes = (int32_t)stele_min_i64(stele_max_i64(wanted->max_bytes, 1), FETCH_BYTES_MAX);
    union kafka_request request;
    int32_t leader_id = -1;
    stele_bound_topics_match(&reading->topics, &reading->described.metadata);
    task->error.err = find_leader(reading, wanted->partition, &leader_id, &task->error);
    stele_kafka_defaults(stele_kafka_api(STELE_SOURCE_FETCH)->request, &request);
    if (!KAFKA_ARRAY(&task->arena, request.fetch.topics, 1) ||
        !KAFKA_ARRAY(&task->arena, request.fetch.topics->partitions, 1))
        stele_mirror_task_fail_for_memory(task);
    if (!stele_mirror_task_continues(task))
        return;
    request.fetch.max_bytes = max_bytes;
    request.fetch.topics->topic_id = reading->topics.items->remote->topic_id;
    request.fetch.topics->partitions->partition = wanted->partition;
    request.fetch.topics->partitions->fetch_offset = wanted->offset;
    request.fetch.topics->partitions->partition_max_bytes = max_bytes;
    stele_mirror_task_call(task, STELE_SOURCE_FETCH, leader_id, &request, take_records);
    stele_mirror_task_await_calls(task, stele_mirror_task_end);
}

void stele_handle_fetch_mirror_source(struct stele_server_call *call)
{
    const struct stele_fetch_mirror_source_request *request = &call->request.body.fetch_mirror_source;
    begin(call, request->name, &request->topic, 1, fetch_from_leader);
}

/* DescribeMirrorSource reads the groups first, so that no offset of theirs is above the end that it reports. */

static void check_limits(struct reading *reading)
{
    if (reading->offset_bytes + reading->partition_bytes > LISTED_BYTES_MAX)
        stele_mirror_task_fail(&reading->task, STELE_INVALID_REQUEST,
                               "the topics have too many partitions for one response; name fewer topics");
    else if (stele_env_mono_ms(reading->call->shard->env) > reading->deadline_ms)
        stele_mirror_task_fail(&reading->task, STELE_REQUEST_TIMED_OUT,
                               "the source could not be read in time; raise the timeout");
}

static void take_listed(struct reading *reading, const struct kafka_list_offsets_response_topics *listed)
{
    const struct stele_bound_topic *topic = stele_bound_topics_find(&reading->topics, listed->name);
    const size_t *first = topic != NULL ? &reading->firsts[topic - reading->topics.items] : NULL;
    for (size_t i = 0; first != NULL && i < listed->partitions_count; i++) {
        const struct kafka_list_offsets_response_partitions *in = &listed->partitions[i];
        if (in->partition_index < 0 || (size_t)in->partition_index >= first[1] - first[0])
            continue;
        struct stele_source_partition *out = &reading->partitions[first[0] + (size_t)in->partition_index];
        if (in->error_code != 0)
            out->err = stele_err_from_wire(in->error_code);
        else
            *(reading->listings % 2 == 1 ? &out->start_offset : &out->end_offset) = in->offset;
    }
}

static void take_offsets(struct stele_mirror_task *task, const union kafka_response *response)
{
    for (size_t i = 0; i < response->list_offsets.topics_count; i++)
        take_listed(reading_of(task), &response->list_offsets.topics[i]);
}

static bool is_copied(void *arg, const struct kafka_metadata_response_topics *remote)
{
    const struct reading *reading = arg;
    const struct stele_bound_topic *topic = stele_bound_topics_find(&reading->topics, remote->name);
    return topic != NULL && topic->remote == remote &&
           stele_bound_topic_check(topic, reading->task.source, NULL) == STELE_OK;
}

static void respond_with_offsets(struct reading *reading)
{
    for (size_t i = 0; i < reading->partition_count; i++) {
        struct stele_source_partition *partition = &reading->partitions[i];
        if (partition->err == STELE_OK && (partition->start_offset < 0 || partition->end_offset < 0))
            partition->err = STELE_LEADER_NOT_AVAILABLE;
    }
    const bool is_last = reading->last_hash == UINT32_MAX;
    reading->call->response.body.describe_mirror_source =
        (struct stele_describe_mirror_source_response){.message = "",
                                                       .partitions = reading->partitions,
                                                       .partition_count = is_last ? reading->partition_count : 0,
                                                       .offsets = reading->offsets,
                                                       .offset_count = reading->offset_count,
                                                       .next_cursor = is_last ? 0 : reading->last_hash + 1};
    stele_mirror_task_end(&reading->task);
}

static void list_next(struct stele_mirror_task *task)
{
    struct reading *reading = reading_of(task);
    const struct kafka_metadata_response *metadata = &reading->described.metadata;
    struct stele_offsets_request list;
    struct stele_arena arena;
    check_limits(reading);
    if (reading->last_hash < UINT32_MAX || reading->listings == 2 * metadata->brokers_count) {
        respond_with_offsets(reading);
        return;
    }
    const int32_t broker_id = metadata->brokers[reading->listings / 2].node_id;
    const int64_t timestamp = reading->listings++ % 2 == 0 ? STELE_SOURCE_EARLIEST : STELE_SOURCE_LATEST;
    stele_arena_init(&arena, task->shard->env->mem, STELE_MEM_MIRRORS, 0);
    if (!stele_offsets_request_led(&list, &arena, metadata, broker_id, timestamp, is_copied, reading))
        stele_mirror_task_fail_for_memory(task);
    stele_mirror_task_call(task, STELE_SOURCE_LIST_OFFSETS, broker_id, &list.request, take_offsets);
    stele_arena_deinit(&arena);
    stele_mirror_task_await_calls(task, list_next);
}

static size_t bytes_of(const struct stele_source_offset *offset)
{
    return ENTRY_BYTES + strlen(offset->group_id) + strlen(offset->topic);
}

static int64_t hash_of(const char *group_id)
{
    return stele_crc32c(0, group_id, strlen(group_id));
}

static bool is_on_page(struct stele_group_reader *reader, const char *group_id)
{
    const struct reading *reading = STELE_CONTAINER_OF(reader, struct reading, groups);
    const int64_t hash = hash_of(group_id);
    return hash >= reading->call->request.body.describe_mirror_source.cursor && hash <= reading->last_hash;
}

/* Leaves the upper half of the hashes to later pages, until the page fits or has only one hash. Unlike a position in a
 * broker's list, a hash stays the same when a group changes its coordinator between two pages. */
static void shrink_page(struct reading *reading)
{
    while (reading->offset_bytes > PAGE_BYTES) {
        int64_t lowest = UINT32_MAX, highest = 0;
        size_t count = 0;
        for (size_t i = 0; i < reading->offset_count; i++) {
            const int64_t hash = hash_of(reading->offsets[i].group_id);
            lowest = stele_min_i64(lowest, hash);
            highest = stele_max_i64(highest, hash);
        }
        if (lowest == highest)
            return;
        reading->last_hash = (lowest + highest) / 2;
        for (size_t i = 0; i < reading->offset_count; i++) {
            if (hash_of(reading->offsets[i].group_id) <= reading->last_hash)
                reading->offsets[count++] = reading->offsets[i];
            else
                reading->offset_bytes -= bytes_of(&reading->offsets[i]);
        }
        reading->offset_count = count;
    }
}

/* False: no memory. */
static bool add_offset(struct reading *reading, struct stele_source_offset offset)
{
    if (reading->offset_count == reading->offset_capacity) {
        const size_t capacity = 2 * reading->offset_capacity + 64;
        struct stele_source_offset *offsets = stele_mem_resize(reading->call->shard->env->mem, STELE_MEM_REQUEST,
                                                               reading->offsets, capacity * sizeof(*offsets));
        if (offsets == NULL)
            return false;
        reading->offsets = offsets;
        reading->offset_capacity = capacity;
    }
    reading->offsets[reading->offset_count++] = offset;
    reading->offset_bytes += bytes_of(&offset);
    return true;
}

/* False: no memory. */
static bool add_group(struct reading *reading, const struct kafka_offset_fetch_response_groups *group)
{
    const char *group_id = NULL;
    for (size_t i = 0; i < group->topics_count; i++) {
        const struct stele_bound_topic *topic = stele_bound_topics_find(&reading->topics, group->topics[i].name);
        for (size_t k = 0; topic != NULL && k < group->topics[i].partitions_count; k++) {
            const struct kafka_offset_fetch_response_groups_topics_partitions *in = &group->topics[i].partitions[k];
            if (in->error_code != 0 || in->committed_offset < 0)
                continue;
            if (group_id == NULL)
                group_id = stele_arena_string(&reading->call->arena, group->group_id, strlen(group->group_id));
            if (group_id == NULL || !add_offset(reading, (struct stele_source_offset){.group_id = group_id,
                                                                                      .topic = topic->local->topic.name,
                                                                                      .partition = in->partition_index,
                                                                                      .offset = in->committed_offset}))
                return false;
        }
    }
    return true;
}

static void take_groups(struct stele_group_reader *reader, const struct stele_source_group *groups, size_t count)
{
    struct reading *reading = STELE_CONTAINER_OF(reader, struct reading, groups);
    for (size_t i = 0; i < count; i++) {
        if (is_on_page(reader, groups[i].offsets->group_id) && !add_group(reading, groups[i].offsets))
            stele_mirror_task_fail_for_memory(&reading->task);
        shrink_page(reading);
    }
    check_limits(reading);
    if (stele_mirror_task_continues(&reading->task))
        stele_group_reader_next(reader);
}

static void groups_read(struct stele_group_reader *reader)
{
    struct reading *reading = STELE_CONTAINER_OF(reader, struct reading, groups);
    reading->task.error = reader->error;
    stele_mirror_task_wake(&reading->task, list_next);
}

/* A topic that the source no longer has is reported with the partitions that it has here. False: no memory. */
static bool prepare_partitions(struct reading *reading)
{
    struct stele_arena *arena = &reading->call->arena;
    const struct stele_bound_topics *topics = &reading->topics;
    size_t *firsts = reading->firsts = stele_arena_array(arena, topics->count + 1, sizeof(*firsts));
    for (size_t i = 0; i < topics->count && firsts != NULL; i++) {
        const struct stele_bound_topic *topic = &topics->items[i];
        const bool is_there = stele_bound_topic_check(topic, reading->task.source, NULL) == STELE_OK;
        reading->partition_count += is_there ? topic->remote->partitions_count : topic->local->topic.partition_count;
        firsts[i + 1] = reading->partition_count;
    }
    reading->partitions = stele_arena_array(arena, reading->partition_count + reading->described.metadata.topics_count,
                                            sizeof(*reading->partitions));
    if (firsts == NULL || reading->partitions == NULL)
        return false;
    for (size_t i = 0; i < topics->count; i++) {
        const char *name = topics->items[i].local->topic.name;
        const enum stele_err err = stele_bound_topic_check(&topics->items[i], reading->task.source, NULL);
        reading->partition_bytes += (firsts[i + 1] - firsts[i]) * (ENTRY_BYTES + strlen(name));
        for (size_t at = firsts[i]; at < firsts[i + 1]; at++)
            reading->partitions[at] = (struct stele_source_partition){.topic = name,
                                                                      .partition = (int32_t)(at - firsts[i]),
                                                                      .err = err,
                                                                      .start_offset = -1,
                                                                      .end_offset = -1};
    }
    return true;
}

/* The mirror's last poll does not know them all: it may be old, and a paused or promoted mirror does not poll. */
static enum stele_err add_unbound_topics(struct reading *reading, struct stele_error *error)
{
    const struct stele_mirror_definition *definition = &reading->task.definition;
    struct stele_mirror_selection selection;
    enum stele_err err = stele_mirror_selection_init(&selection, reading->call->shard->env->mem, STELE_SELECT_TOPICS,
                                                     definition->topics, definition->excluded_topics, error);
    for (size_t i = 0; i < reading->described.metadata.topics_count && err == STELE_OK; i++) {
        const struct kafka_metadata_response_topics *topic = &reading->described.metadata.topics[i];
        bool is_match = false;
        if (topic->name == NULL || !stele_topic_name_is_legal(topic->name) || stele_survey_is_internal(topic) ||
            stele_bound_topics_find(&reading->topics, topic->name) != NULL)
            continue;
        err = stele_mirror_selects(&selection, topic->name, &is_match, error);
        if (!is_match)
            continue;
        reading->partitions[reading->partition_count++] =
            (struct stele_source_partition){.topic = topic->name,
                                            .partition = -1,
                                            .err = STELE_UNKNOWN_TOPIC_OR_PARTITION,
                                            .start_offset = -1,
                                            .end_offset = -1};
        reading->partition_bytes += ENTRY_BYTES + strlen(topic->name);
    }
    stele_mirror_selection_deinit(&selection);
    return err;
}

static void read_offsets(struct stele_mirror_task *task)
{
    struct reading *reading = reading_of(task);
    const struct stele_server_call *call = reading->call;
    const int32_t timeout_ms = call->request.body.describe_mirror_source.timeout_ms;
    reading->deadline_ms = call->came_us / 1000 + (timeout_ms > 0 ? timeout_ms : STELE_SOURCE_TIMEOUT_MS);
    reading->last_hash = UINT32_MAX;
    stele_bound_topics_match(&reading->topics, &reading->described.metadata);
    reading->groups = (struct stele_group_reader){.mem = call->shard->env->mem,
                                                  .source = reading->task.source,
                                                  .pattern = reading->task.definition.groups,
                                                  .excluded = reading->task.definition.excluded_groups,
                                                  .brokers = reading->described.metadata.brokers,
                                                  .broker_count = reading->described.metadata.brokers_count,
                                                  .checks_leaders = STELE_GUARD(380),
                                                  .wants = is_on_page,
                                                  .batch = take_groups,
                                                  .done = groups_read};
    if (prepare_partitions(reading))
        task->error.err = add_unbound_topics(reading, &task->error);
    else
        stele_mirror_task_fail_for_memory(task);
    if (!stele_mirror_task_continues(task))
        return;
    if (reading->groups.pattern[0] != 0 && !call->request.body.describe_mirror_source.skips_groups)
        stele_group_reader_begin(&reading->groups);
    else
        list_next(task);
}

void stele_handle_describe_mirror_source(struct stele_server_call *call)
{
    const struct stele_describe_mirror_source_request *request = &call->request.body.describe_mirror_source;
    begin(call, request->name, request->topics, request->topic_count, read_offsets);
}
