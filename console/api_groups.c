/* Pages of consumer groups and of one group's partitions, and the groups' positions in one partition. */
#include "base/sort.h"
#include "client/core/client_internal.h"
#include "console/call.h"
#include "json/groups.h"

#include <stdlib.h>
#include <string.h>

enum { CHECKED_GROUPS_MAX = 5000 };
enum order { BY_NAME, BY_RECORDS, BY_SECONDS, BY_COMMIT, ORDER_COUNT };
/* Each is a member of a group's row. */
static const char *const orders[ORDER_COUNT] = {"name", "lag_records", "lag_seconds", "commit_time"};

struct ranked {
    cJSON *row;
    bool is_known;
    double rank;  /* the lowest comes first */
    size_t index; /* in the order of the names */
};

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

/* `group` may be NULL. */
static void add_commit_time(struct stele_document *document, cJSON *to, const struct stele_group_description *group)
{
    int64_t latest_ms = -1;
    for (size_t i = 0; group != NULL && i < group->offset_count; i++) {
        if (group->offsets[i]->offset >= 0 && group->offsets[i]->commit_time_ms > 0)
            latest_ms = stele_max_i64(latest_ms, group->offsets[i]->commit_time_ms);
    }
    stele_document_known(document, to, "commit_time", latest_ms);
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
    cJSON *row = stele_json_group_listing(call->document, list, &listing);
    stele_json_group_lag(call->document, row, is_narrowed ? &part : group);
    add_commit_time(call->document, row, is_narrowed ? &part : group);
    stele_group_description_free(group);
}

static int compare_ranks(const void *a, const void *b)
{
    const struct ranked *left = a, *right = b;
    if (left->is_known != right->is_known)
        return left->is_known ? -1 : 1;
    if (left->rank != right->rank)
        return left->rank < right->rank ? -1 : 1;
    return left->index < right->index ? -1 : left->index > right->index;
}

static bool has_lag_state(const cJSON *row, enum stele_lag_state state)
{
    const char *name = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "lag_state"));
    return name != NULL && strcmp(name, stele_lag_state_name(state)) == 0;
}

/* Replaces the rows of all groups by the page. Returns how many have an unknown lag, which may be the largest. */
static int64_t keep_page(struct stele_console_call *call, cJSON *list, enum order order)
{
    const size_t count = (size_t)cJSON_GetArraySize(list);
    struct ranked *all = calloc(count + 1, sizeof(*all));
    int64_t unknown_count = 0;
    call->document->is_short |= all == NULL;
    for (size_t i = 0; all != NULL && i < count; i++) {
        cJSON *row = cJSON_DetachItemViaPointer(list, list->child);
        const cJSON *item = cJSON_GetObjectItemCaseSensitive(row, orders[order]);
        const double rank = order == BY_NAME       ? (double)i
                            : cJSON_IsRaw(item)    ? strtod(item->valuestring, NULL)
                            : cJSON_IsNumber(item) ? item->valuedouble
                                                   : -1;
        all[i] = (struct ranked){row, rank >= 0, call->query->sort[0] == '-' ? -rank : rank, i};
    }
    if (all != NULL)
        stele_sort(all, count, sizeof(*all), compare_ranks);
    for (size_t i = 0; all != NULL && i < count; i++) {
        unknown_count += has_lag_state(all[i].row, STELE_LAG_UNKNOWN);
        const bool is_current = has_lag_state(all[i].row, STELE_LAG_CURRENT);
        if ((is_current && strcmp(call->query->state, "lagging") == 0) || !stele_console_count(call) ||
            !cJSON_AddItemToArray(list, all[i].row))
            cJSON_Delete(all[i].row);
    }
    free(all);
    return unknown_count;
}

/* An order or a filter by lag costs one request for each group. Earlier releases accepted any sort and state. */
struct stele_result stele_console_groups(struct stele_console_call *call)
{
    const struct stele_console_query *query = call->query;
    const char *sort = query->sort + (query->sort[0] == '-');
    enum order order = ORDER_COUNT - 1;
    while (order > BY_NAME && strcmp(sort, orders[order]) != 0)
        order--;
    const bool has_topic = query->topic[0] != 0;
    const bool is_ranked = order != BY_NAME || strcmp(query->state, "lagging") == 0;
    struct stele_group_listings *groups = NULL;
    int64_t asked = 0, unchecked = 0;
    struct stele_result result = stele_group_list(call->client, &groups);
    cJSON *list = stele_document_list(call->document, call->document->root, "groups");
    for (size_t i = 0; result.code == 0 && i < groups->group_count; i++) {
        const bool is_reversed = !is_ranked && strcmp(query->sort, "-name") == 0;
        const struct stele_group_listing *listing = groups->groups[is_reversed ? groups->group_count - 1 - i : i];
        if (!stele_console_matches(call, listing->group_id))
            continue;
        if ((has_topic || is_ranked) && ++asked > CHECKED_GROUPS_MAX)
            unchecked++;
        else if ((!has_topic || reads_topic(call, listing->group_id, &unchecked)) &&
                 (is_ranked || stele_console_count(call)))
            add_group(call, list, *listing);
    }
    unchecked += is_ranked ? keep_page(call, list, order) : 0;
    stele_document_number(call->document, call->document->root, "unchecked_groups", unchecked);
    stele_console_add_page(call);
    stele_group_listings_free(groups);
    return result;
}

/* What a share group has lost in all its partitions, and its dead letter topic if the user may know it. */
static void add_losses(struct stele_console_call *call, const struct stele_group_description *group)
{
    struct stele_document *document = call->document;
    const struct stele_group_tally tally = stele_verdict_tally(group);
    stele_document_number(document, document->root, "dropped", tally.dropped);
    stele_document_number(document, document->root, "deleted", tally.deleted);
    if (stele_console_need_time(call).code == 0)
        stele_json_letters(document, document->root, call->client, group);
}

static bool is_on_page(void *arg, const struct stele_committed_offset *offset)
{
    struct stele_console_call *call = arg;
    return (call->query->state[0] == 0 || stele_verdict_of_offset(offset) != STELE_LAG_CURRENT) &&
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
    add_commit_time(document, document->root, group);
    if (group->is_share)
        add_losses(call, group);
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
