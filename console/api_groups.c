/* Pages of consumer groups and of one group's partitions, and the groups' positions in one partition. */
#include "client/core/client_internal.h"
#include "console/call.h"
#include "json/groups.h"

#include <string.h>

enum { CHECKED_GROUPS_MAX = 1000 };

/* The description with only one topic's offsets, which are next to each other. */
static struct stele_group_description narrowed(const struct stele_group_description *group, const char *topic)
{
    struct stele_group_description part = *group;
    while (part.offset_count > 0 && strcmp(part.offsets[0]->topic, topic) != 0) {
        part.offsets++;
        part.offset_count--;
    }
    while (part.offset_count > 0 && strcmp(part.offsets[part.offset_count - 1]->topic, topic) != 0)
        part.offset_count--;
    return part;
}

/* Whether the group has offsets or assigned partitions in the request's topic. No index leads from a topic to its
 * groups, so this costs one request. */
static bool reads_topic(struct stele_console_call *call, const char *group_id, int64_t *inout_unchecked)
{
    struct stele_group_description *group = NULL;
    if (stele_console_need_time(call).code == 0)
        (void)stele_group_describe(call->client, group_id, 0, &group);
    const bool is_reader = group != NULL && narrowed(group, call->query->topic).offset_count > 0;
    *inout_unchecked += group == NULL;
    stele_group_description_free(group);
    return is_reader;
}

static void add_group(struct stele_console_call *call, cJSON *list, struct stele_group_listing listing)
{
    struct stele_group_description *group = NULL, part;
    if (stele_console_need_time(call).code == 0) /* without the description, the lag is null */
        (void)stele_group_describe(call->client, listing.group_id, STELE_GROUP_WITH_LAG, &group);
    const bool is_narrowed = group != NULL && call->query->topic[0] != 0;
    if (is_narrowed) {
        part = narrowed(group, call->query->topic);
        listing.offset_count = (int32_t)part.offset_count;
    }
    stele_json_group_lag(call->document, stele_json_group_listing(call->document, list, &listing),
                         is_narrowed ? &part : group);
    stele_group_description_free(group);
}

struct stele_result stele_console_groups(struct stele_console_call *call)
{
    const bool has_topic = call->query->topic[0] != 0;
    struct stele_group_listings *groups = NULL;
    int64_t asked = 0, unchecked = 0;
    struct stele_result result = stele_group_list(call->client, &groups);
    cJSON *list = stele_document_list(call->document, call->document->root, "groups");
    for (size_t i = 0; result.code == 0 && i < groups->group_count; i++) {
        const struct stele_group_listing *listing = groups->groups[i];
        if (!stele_console_matches(call, listing->group_id))
            continue;
        if (has_topic && ++asked > CHECKED_GROUPS_MAX)
            unchecked++;
        else if ((!has_topic || reads_topic(call, listing->group_id, &unchecked)) && stele_console_count(call))
            add_group(call, list, *listing);
    }
    stele_document_number(call->document, call->document->root, "unchecked_groups", unchecked);
    stele_console_add_page(call);
    stele_group_listings_free(groups);
    return result;
}

static bool is_on_page(void *arg, const struct stele_committed_offset *offset)
{
    struct stele_console_call *call = arg;
    return (call->query->state[0] == 0 || offset->lag_records > 0) &&
           stele_console_matches_partition(call, offset->topic, offset->partition) && stele_console_count(call);
}

struct stele_result stele_console_group(struct stele_console_call *call)
{
    struct stele_document *document = call->document;
    struct stele_group_description *group = NULL;
    if (call->query->group[0] == 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "the parameter group is required");
    if (call->query->state[0] != 0 && strcmp(call->query->state, "lagging") != 0)
        return stele_client__failure(STELE_INVALID_ARGUMENT, "state must be lagging");
    struct stele_result result = stele_group_describe(call->client, call->query->group, STELE_GROUP_WITH_LAG, &group);
    if (result.code != 0)
        return result;
    stele_json_group(document, stele_document_list(document, document->root, "groups"), group, is_on_page, call);
    stele_json_rebalances(document, document->root, group);
    stele_console_add_page(call);
    stele_group_description_free(group);
    return result;
}

/* False: the group's coordinator did not respond. */
static bool add_position(struct stele_console_call *call, cJSON *list, const struct stele_group_listing *group)
{
    const struct stele_partition_choice partition = {call->query->topic, (int32_t)call->query->partition};
    struct stele_committed_offsets *offsets = NULL;
    if (stele_console_need_time(call).code != 0 ||
        stele_group_offsets(call->client, group->group_id, &partition, 1, &offsets).code != 0)
        return false;
    if (offsets->offset_count == 1 && offsets->offsets[0]->offset >= 0) {
        cJSON *row = stele_json_group_listing(call->document, list, group);
        stele_document_number(call->document, row, "offset", offsets->offsets[0]->offset);
        stele_document_known(call->document, row, "commit_time", offsets->offsets[0]->commit_time_ms);
    }
    stele_committed_offsets_free(offsets);
    return true;
}

/* No index leads from a partition to its groups, so this costs one request for each group that has offsets. */
struct stele_result stele_console_positions(struct stele_console_call *call)
{
    struct stele_group_listings *groups = NULL;
    int64_t asked = 0, unchecked = 0;
    struct stele_result result = stele_console_need_partition(call);
    if (result.code == 0)
        result = stele_group_list(call->client, &groups);
    cJSON *list = stele_document_list(call->document, call->document->root, "groups");
    for (size_t i = 0; groups != NULL && i < groups->group_count; i++) {
        if (groups->groups[i]->offset_count > 0)
            unchecked += ++asked > CHECKED_GROUPS_MAX || !add_position(call, list, groups->groups[i]);
    }
    stele_document_number(call->document, call->document->root, "unchecked_groups", unchecked);
    stele_group_listings_free(groups);
    return result;
}
