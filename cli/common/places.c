#include "cli/common/places.h"

#include "base/err.h"

#include <stdio.h>

struct stele_result stele_places_topic(struct stele_client *client, const char *topic,
                                       struct stele_places_topic *out_topic)
{
    const char *const names[] = {topic, NULL};
    struct stele_topic_descriptions *topics = NULL;
    struct stele_result result = stele_topic_describe(client, names, &topics);
    if (result.code != 0)
        return result;
    const struct stele_topic_description *found = topics->topic_count == 1 ? topics->topics[0] : NULL;
    result.code = found == NULL ? STELE_UNKNOWN_TOPIC_OR_PARTITION : found->code;
    if (found == NULL || found->code == STELE_UNKNOWN_TOPIC_OR_PARTITION)
        (void)snprintf(result.text, sizeof(result.text), "there is no topic '%.250s'", topic);
    else if (found->code != 0)
        (void)snprintf(result.text, sizeof(result.text), "%.250s: %.250s", topic, found->text);
    else {
        (void)snprintf(out_topic->id, sizeof(out_topic->id), "%s", found->topic_id);
        out_topic->partitions = (int32_t)found->partition_count;
    }
    stele_topic_descriptions_free(topics);
    return result;
}

/* The end is read first. A record that arrives between the two requests is then at or after the returned offset. */
struct stele_result stele_places_one(struct stele_client *client, const char *topic, int32_t partition,
                                     const struct stele_cli_place *place, int64_t *out_offset)
{
    struct stele_result result = {.code = 0};
    int64_t offset = place->value;
    if (!place->is_offset && place->value >= 0)
        result = stele_offset_at(client, topic, partition, STELE_OFFSET_LATEST, out_offset);
    if (!place->is_offset && result.code == 0)
        result = stele_offset_at(client, topic, partition, place->value, &offset);
    if (result.code == 0 && offset >= 0)
        *out_offset = offset;
    return result;
}

/* Overwrites the offsets of the partitions that have a record at or after the time. */
static struct stele_result look_up(struct stele_client *client, const char *topic, int32_t count, int64_t time_ms,
                                   int64_t *inout_offsets)
{
    struct stele_offsets *offsets = NULL;
    struct stele_result result = stele_topic_offsets(client, topic, time_ms, &offsets);
    for (int32_t p = 0; result.code == 0 && p < count; p++) {
        const struct stele_offset_found *found = (size_t)p < offsets->partition_count ? offsets->partitions[p] : NULL;
        result.code = found == NULL ? STELE_UNKNOWN_TOPIC_OR_PARTITION : found->code;
        if (result.code != 0)
            (void)snprintf(result.text, sizeof(result.text), "%.250s/%d: %.230s", topic, p,
                           found == NULL ? "there is no such partition" : found->text);
        else if (found->offset >= 0)
            inout_offsets[p] = found->offset;
    }
    stele_offsets_free(offsets);
    return result;
}

struct stele_result stele_places_all(struct stele_client *client, const char *topic, int32_t count,
                                     const struct stele_cli_place *place, int64_t *out_offsets)
{
    struct stele_result result = {.code = 0};
    for (int32_t p = 0; p < count; p++)
        out_offsets[p] = place->is_offset ? place->value : 0;
    if (!place->is_offset && place->value >= 0)
        result = look_up(client, topic, count, STELE_OFFSET_LATEST, out_offsets);
    if (!place->is_offset && result.code == 0)
        result = look_up(client, topic, count, place->value, out_offsets);
    return result;
}
