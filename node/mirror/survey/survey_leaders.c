/* Questions to the source's leaders: one request for each broker. */
#include "node/mirror/source/offsets_request.h"
#include "node/mirror/survey/survey.h"

enum { KAFKA_CONSUMER_ID = -1 };

static bool is_for(const struct stele_surveyed_topic *topic, int32_t number, int32_t broker_id)
{
    return topic->questions[number].is_asked && topic->leader_ids[number] == broker_id;
}

static size_t count_for(const struct stele_surveyed_topic *topic, int32_t broker_id)
{
    size_t count = 0;
    for (int32_t number = 0; topic->questions != NULL && number < topic->partition_count; number++)
        count += is_for(topic, number, broker_id);
    return count;
}

static size_t topics_for(const struct stele_mirror_survey *survey, int32_t broker_id)
{
    size_t count = 0;
    for (size_t i = 0; i < survey->count; i++)
        count += count_for(&survey->topics[i], broker_id) > 0;
    return count;
}

/* The open question that a result is for, which is closed now. NULL: there is none, or the result is an error. */
static struct stele_leader_question *close_question(struct stele_mirror_task *task, enum stele_source_api api,
                                                    const char *name, int32_t number, int16_t error_code)
{
    const struct stele_surveyed_topic *topic = stele_survey_find(task->survey, name);
    if (topic == NULL || topic->questions == NULL || number < 0 || number >= topic->partition_count ||
        !topic->questions[number].is_asked)
        return NULL;
    if (error_code != 0) {
        stele_mirror_task_fail_source(task, api, error_code, name);
        return NULL;
    }
    topic->questions[number].is_asked = false;
    return &topic->questions[number];
}

static void take_offsets(struct stele_mirror_task *task, const union kafka_response *response)
{
    for (size_t i = 0; i < response->list_offsets.topics_count; i++) {
        const struct kafka_list_offsets_response_topics *topic = &response->list_offsets.topics[i];
        for (size_t k = 0; k < topic->partitions_count; k++) {
            const struct kafka_list_offsets_response_partitions *result = &topic->partitions[k];
            struct stele_leader_question *question = close_question(task, STELE_SOURCE_LIST_OFFSETS, topic->name,
                                                                    result->partition_index, result->error_code);
            if (question != NULL)
                question->offset = result->offset;
        }
    }
}

static void ask_offsets(struct stele_mirror_task *task, int32_t broker_id)
{
    const struct stele_mirror_survey *survey = task->survey;
    struct stele_offsets_request list;
    size_t count = 0;
    for (size_t i = 0; i < survey->count; i++)
        count += count_for(&survey->topics[i], broker_id);
    if (!stele_offsets_request_init(&list, &task->arena, topics_for(survey, broker_id), count, STELE_SOURCE_LATEST)) {
        stele_mirror_task_fail_for_memory(task);
        return;
    }
    for (const struct stele_surveyed_topic *topic = survey->topics; topic < survey->topics + survey->count; topic++) {
        for (int32_t number = 0; topic->questions != NULL && number < topic->partition_count; number++) {
            if (is_for(topic, number, broker_id))
                stele_offsets_request_add(&list, topic->shown.name, number, topic->leader_epochs[number]);
        }
    }
    stele_mirror_task_call(task, STELE_SOURCE_LIST_OFFSETS, broker_id, &list.request, take_offsets);
}

static void take_epochs(struct stele_mirror_task *task, const union kafka_response *response)
{
    for (size_t i = 0; i < response->offset_for_leader_epoch.topics_count; i++) {
        const struct kafka_offset_for_leader_epoch_response_topics *topic =
            &response->offset_for_leader_epoch.topics[i];
        for (size_t k = 0; k < topic->partitions_count; k++) {
            const struct kafka_offset_for_leader_epoch_response_partitions *result = &topic->partitions[k];
            struct stele_leader_question *question = close_question(
                task, STELE_SOURCE_OFFSET_FOR_LEADER_EPOCH, topic->topic, result->partition, result->error_code);
            if (question == NULL)
                continue;
            question->found_epoch = result->leader_epoch;
            question->offset = result->end_offset;
        }
    }
}

static void ask_epochs(struct stele_mirror_task *task, int32_t broker_id)
{
    const struct stele_mirror_survey *survey = task->survey;
    union kafka_request request = {.offset_for_leader_epoch = {.replica_id = KAFKA_CONSUMER_ID}};
    struct kafka_offset_for_leader_epoch_request *body = &request.offset_for_leader_epoch;
    body->topics = stele_mirror_task_array(task, topics_for(survey, broker_id), sizeof(*body->topics));
    for (size_t i = 0; i < survey->count && task->error.err == STELE_OK; i++) {
        const struct stele_surveyed_topic *topic = &survey->topics[i];
        const size_t count = count_for(topic, broker_id);
        if (count == 0)
            continue;
        struct kafka_offset_for_leader_epoch_request_topics *asked = &body->topics[body->topics_count++];
        asked->topic = topic->shown.name;
        asked->partitions = stele_mirror_task_array(task, count, sizeof(*asked->partitions));
        for (int32_t number = 0; asked->partitions != NULL && number < topic->partition_count; number++) {
            if (is_for(topic, number, broker_id))
                asked->partitions[asked->partitions_count++] =
                    (struct kafka_offset_for_leader_epoch_request_partitions){
                        .partition = number,
                        .current_leader_epoch = topic->leader_epochs[number],
                        .leader_epoch = topic->questions[number].epoch};
        }
    }
    stele_mirror_task_call(task, STELE_SOURCE_OFFSET_FOR_LEADER_EPOCH, broker_id, &request, take_epochs);
}

/* The lowest id above `above` of a broker with an open question; -1: none. */
static int32_t next_broker(const struct stele_mirror_survey *survey, int32_t above)
{
    int32_t lowest = -1;
    for (const struct stele_surveyed_topic *topic = survey->topics; topic < survey->topics + survey->count; topic++) {
        for (int32_t number = 0; topic->questions != NULL && number < topic->partition_count; number++) {
            const int32_t id = topic->leader_ids[number];
            if (topic->questions[number].is_asked && id > above && (lowest < 0 || id < lowest))
                lowest = id;
        }
    }
    return lowest;
}

static void check_closed(struct stele_mirror_task *task)
{
    const struct stele_mirror_survey *survey = task->survey;
    for (const struct stele_surveyed_topic *topic = survey->topics; topic < survey->topics + survey->count; topic++) {
        for (int32_t number = 0; topic->questions != NULL && number < topic->partition_count; number++) {
            if (topic->questions[number].is_asked)
                stele_mirror_task_fail(task, STELE_LEADER_NOT_AVAILABLE,
                                       "%s-%d has no leader at the source; repeat the command when it has one",
                                       topic->shown.name, (int)number);
        }
    }
    if (stele_mirror_task_continues(task))
        survey->next(task);
}

void stele_survey_ask_leaders(struct stele_mirror_task *task, enum stele_source_api api, stele_mirror_step *next)
{
    int32_t id = next_broker(task->survey, -1);
    task->survey->next = next;
    task->doing = "reading the source's offsets";
    for (int count = 0; id >= 0 && count < STELE_SOURCE_BROKERS_MAX; count++, id = next_broker(task->survey, id)) {
        if (api == STELE_SOURCE_LIST_OFFSETS)
            ask_offsets(task, id);
        else
            ask_epochs(task, id);
    }
    stele_mirror_task_await_calls(task, check_closed);
}

/* Confirming the leaders. */

void stele_survey_choose_witnesses(struct stele_mirror_task *task, const union kafka_response *response)
{
    struct stele_mirror_survey *survey = task->survey;
    survey->witness_count = stele_min_size(response->metadata.brokers_count, STELE_SURVEY_WITNESSES);
    for (size_t i = 0; i < survey->witness_count; i++)
        survey->witness_ids[i] = response->metadata.brokers[i].node_id;
}

static void take_witness(struct stele_mirror_task *task, const union kafka_response *response)
{
    for (size_t i = 0; i < response->metadata.topics_count; i++) {
        const struct kafka_metadata_response_topics *seen = &response->metadata.topics[i];
        const struct stele_surveyed_topic *topic =
            seen->name != NULL ? stele_survey_find(task->survey, seen->name) : NULL;
        for (size_t k = 0; topic != NULL && topic->questions != NULL && k < seen->partitions_count; k++) {
            const int32_t number = seen->partitions[k].partition_index;
            if (number >= topic->partition_count ||
                (number >= 0 && seen->partitions[k].leader_epoch > topic->leader_epochs[number]))
                stele_mirror_task_fail(task, STELE_LEADER_NOT_AVAILABLE,
                                       "the source's brokers disagree on the leader of %s-%d, so its end is not known; "
                                       "repeat the command when they agree",
                                       topic->shown.name, (int)number);
        }
    }
}

static void ask_witnesses(struct stele_mirror_task *task)
{
    const struct stele_mirror_survey *survey = task->survey;
    struct kafka_metadata_request_topics *asked = stele_mirror_task_array(task, survey->count + 1, sizeof(*asked));
    union kafka_request request = {.metadata = {.topics = asked}};
    for (size_t i = 0; asked != NULL && i < survey->count; i++) {
        if (survey->topics[i].questions != NULL)
            asked[request.metadata.topics_count++].name = survey->topics[i].shown.name;
    }
    for (size_t i = 0; asked != NULL && i < survey->witness_count; i++)
        stele_mirror_task_call(task, STELE_SOURCE_METADATA, survey->witness_ids[i], &request, take_witness);
    stele_mirror_task_await_calls(task, survey->next);
}

void stele_survey_confirm_leaders(struct stele_mirror_task *task, stele_mirror_step *next)
{
    struct kafka_metadata_request_topics none = {.name = ""}; /* an empty list, unlike a null one, asks for no topic */
    const union kafka_request request = {.metadata = {.topics = &none}};
    task->survey->next = next;
    task->doing = "comparing the leaders that the source's brokers know";
    stele_mirror_task_call(task, STELE_SOURCE_METADATA, STELE_SOURCE_ANY_BROKER, &request,
                           stele_survey_choose_witnesses);
    stele_mirror_task_await_calls(task, ask_witnesses);
}
