/* group describe: a group's members, and the offset, lag and owner of each of its partitions. */
#include "base/err.h"
#include "cli/document.h"
#include "cli/options.h"

#include <stdlib.h>
#include <string.h>

struct describe {
    struct stele_cli_words words;
};

/* A member's partitions as a list of {topic, partitions}. */
static void add_assignment(struct stele_document *document, cJSON *row, const char *key,
                           const struct stele_assigned_topic *const *topics, size_t count)
{
    cJSON *list = stele_document_list(document, row, key);
    for (size_t i = 0; i < count; i++) {
        cJSON *topic = stele_document_row(document, list);
        stele_document_text(document, topic, "topic", topics[i]->topic);
        stele_document_numbers(document, topic, "partitions", topics[i]->partitions, topics[i]->partition_count);
    }
}

static int64_t count_partitions(const struct stele_assigned_topic *const *topics, size_t count)
{
    int64_t partitions = 0;
    for (size_t i = 0; i < count; i++)
        partitions += (int64_t)topics[i]->partition_count;
    return partitions;
}

static void add_member(struct stele_document *document, cJSON *list, const struct stele_group_description *group,
                       const struct stele_group_member_description *member)
{
    cJSON *row = stele_document_row(document, list);
    int64_t assigned = count_partitions(member->assignment, member->assignment_count);
    int64_t revoking = count_partitions(member->revoking, member->revoking_count);
    bool is_stable = member->member_epoch == group->assignment_epoch &&
                     assigned == count_partitions(member->target, member->target_count) &&
                     (group->protocol_type == NULL || strcmp(group->state, "Stable") == 0);
    stele_document_text(document, row, "member_id", member->member_id);
    stele_document_text(document, row, "instance_id", member->instance_id);
    stele_document_text(document, row, "client_id", member->client_id);
    stele_document_text(document, row, "host", member->client_host);
    stele_document_text(document, row, "rack", member->rack);
    stele_document_number(document, row, "member_epoch", member->member_epoch);
    stele_document_text(document, row, "state",
                        member->member_epoch == -2 ? "away"
                        : revoking > 0             ? "revoking"
                        : is_stable                ? "stable"
                                                   : "reconciling");
    stele_document_number(document, row, "partitions", assigned + revoking);
    cJSON *topics = stele_document_list(document, row, "topics");
    for (size_t i = 0; i < member->topic_count; i++)
        stele_document_text(document, topics, NULL, member->topics[i]);
    stele_document_text(document, row, "pattern", member->pattern[0] == 0 ? NULL : member->pattern);
    add_assignment(document, row, "assignment", member->assignment, member->assignment_count);
    add_assignment(document, row, "revoking", member->revoking, member->revoking_count);
    add_assignment(document, row, "target", member->target, member->target_count);
}

/* The index of a partition in the group's sorted offsets; offset_count if it is not there. */
static size_t find_offset(const struct stele_group_description *group, const char *topic, int32_t partition)
{
    size_t low = 0, high = group->offset_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct stele_committed_offset *offset = group->offsets[middle];
        int order = strcmp(offset->topic, topic);
        if (order == 0 && offset->partition == partition)
            return middle;
        if (order < 0 || (order == 0 && offset->partition < partition))
            low = middle + 1;
        else
            high = middle;
    }
    return group->offset_count;
}

/* `owners` has an entry for each offset and a spare one: the owner's index plus 1, or 0. */
static void set_owners(const struct stele_group_description *group, size_t member,
                       const struct stele_assigned_topic *const *topics, size_t count, size_t *owners)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t p = 0; p < topics[i]->partition_count; p++)
            owners[find_offset(group, topics[i]->topic, topics[i]->partitions[p])] = member + 1;
    }
}

static void add_seconds(struct stele_document *document, cJSON *row, int64_t lag_ms)
{
    if (lag_ms < 0)
        stele_document_known(document, row, "lag_seconds", -1);
    else
        stele_document_real(document, row, "lag_seconds", (double)lag_ms / 1000);
}

static void add_partition(struct stele_document *document, cJSON *list, const struct stele_committed_offset *offset,
                          const struct stele_group_member_description *owner)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", offset->topic);
    stele_document_number(document, row, "partition", offset->partition);
    stele_document_known(document, row, "offset", offset->offset);
    stele_document_known(document, row, "high_watermark", offset->high_watermark);
    stele_document_known(document, row, "lag_records", offset->lag_records);
    add_seconds(document, row, offset->lag_ms);
    stele_document_text(document, row, "owner", owner == NULL ? NULL : owner->member_id);
    stele_document_text(document, row, "client_id", owner == NULL ? NULL : owner->client_id);
    stele_document_known(document, row, "leader_epoch", offset->leader_epoch);
    stele_document_known(document, row, "commit_time", offset->commit_time_ms);
    stele_document_text(document, row, "metadata", offset->metadata);
}

/* The totals are unknown if the lag of a committed partition is. */
static void add_lag(struct stele_document *document, cJSON *row, const struct stele_group_description *group)
{
    int64_t records = 0, lag_ms = 0;
    for (size_t i = 0; i < group->offset_count; i++) {
        const struct stele_committed_offset *offset = group->offsets[i];
        if (offset->offset < 0)
            continue;
        if (records >= 0 && (offset->lag_records < 0 || __builtin_add_overflow(records, offset->lag_records, &records)))
            records = -1;
        if (lag_ms >= 0 && (offset->lag_ms < 0 || offset->lag_ms > lag_ms))
            lag_ms = offset->lag_ms;
    }
    stele_document_known(document, row, "lag_records", records);
    add_seconds(document, row, lag_ms);
}

static void add_group(struct stele_document *document, cJSON *list, const struct stele_group_description *group)
{
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "name", group->group_id);
    stele_document_text(document, row, "state", group->state);
    stele_document_known(document, row, "coordinator", group->coordinator_id);
    stele_document_text(document, row, "classic_protocol_type", group->protocol_type);
    stele_document_text(document, row, "assignor", group->assignor[0] == 0 ? NULL : group->assignor);
    stele_document_number(document, row, "group_epoch", group->group_epoch);
    stele_document_number(document, row, "assignment_epoch", group->assignment_epoch);
    add_lag(document, row, group);
    cJSON *members = stele_document_list(document, row, "members");
    cJSON *partitions = stele_document_list(document, row, "partitions");
    size_t *owners = calloc(group->offset_count + 1, sizeof(*owners));
    if (owners == NULL) {
        document->is_short = true;
        return;
    }
    for (size_t i = 0; i < group->member_count; i++) {
        const struct stele_group_member_description *member = group->members[i];
        add_member(document, members, group, member);
        set_owners(group, i, member->assignment, member->assignment_count, owners);
        set_owners(group, i, member->revoking, member->revoking_count, owners);
    }
    for (size_t i = 0; i < group->offset_count; i++)
        add_partition(document, partitions, group->offsets[i], owners[i] == 0 ? NULL : group->members[owners[i] - 1]);
    free(owners);
}

static void view_table(const struct stele_cli *cli, const cJSON *group, const char *key,
                       const struct stele_view_column *columns)
{
    const cJSON *list = cJSON_GetObjectItemCaseSensitive(group, key);
    if (list->child != NULL)
        puts("");
    stele_view_table(stdout, list, columns, cli->is_exact);
}

static void view_groups(const struct stele_cli *cli, const cJSON *list)
{
    static const struct stele_view_column fields[] = {{"name", "group", STELE_VIEW_TEXT},
                                                      {"state", "state", STELE_VIEW_TEXT},
                                                      {"coordinator", "coordinator", STELE_VIEW_COUNT},
                                                      {"classic_protocol_type", "classic protocol", STELE_VIEW_TEXT},
                                                      {"assignor", "assignor", STELE_VIEW_TEXT},
                                                      {"group_epoch", "group epoch", STELE_VIEW_COUNT},
                                                      {"lag_records", "lag", STELE_VIEW_COUNT},
                                                      {"lag_seconds", "lag seconds", STELE_VIEW_COUNT},
                                                      {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column members[] = {{"member_id", "MEMBER", STELE_VIEW_TEXT},
                                                       {"instance_id", "INSTANCE", STELE_VIEW_TEXT},
                                                       {"client_id", "CLIENT", STELE_VIEW_TEXT},
                                                       {"host", "HOST", STELE_VIEW_TEXT},
                                                       {"rack", "RACK", STELE_VIEW_TEXT},
                                                       {"member_epoch", "EPOCH", STELE_VIEW_COUNT},
                                                       {"state", "STATE", STELE_VIEW_TEXT},
                                                       {"partitions", "PARTITIONS", STELE_VIEW_COUNT},
                                                       {"topics", "TOPICS", STELE_VIEW_TEXT},
                                                       {"pattern", "PATTERN", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column partitions[] = {
        {"topic", "TOPIC", STELE_VIEW_TEXT},       {"partition", "PARTITION", STELE_VIEW_COUNT},
        {"offset", "OFFSET", STELE_VIEW_COUNT},    {"high_watermark", "HIGH WATERMARK", STELE_VIEW_COUNT},
        {"lag_records", "LAG", STELE_VIEW_COUNT},  {"lag_seconds", "LAG SECONDS", STELE_VIEW_COUNT},
        {"owner", "OWNER", STELE_VIEW_TEXT},       {"client_id", "CLIENT", STELE_VIEW_TEXT},
        {"metadata", "METADATA", STELE_VIEW_TEXT}, {NULL, NULL, STELE_VIEW_TEXT}};
    for (const cJSON *group = list->child; group != NULL; group = group->next) {
        if (group != list->child)
            puts("");
        stele_view_fields(stdout, group, fields, cli->is_exact);
        view_table(cli, group, "members", members);
        view_table(cli, group, "partitions", partitions);
    }
}

static int run(const struct stele_cli *cli, void *line)
{
    const struct stele_cli_words *words = &((const struct describe *)line)->words;
    struct stele_group_listings *all = NULL;
    struct stele_result result = {.code = 0};
    struct stele_document document;
    int status = STELE_CLI_DONE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    if (words->count == 0)
        result = stele_group_list(client, &all);
    status = stele_cli_report_coded(cli, &result);
    stele_document_init(&document);
    cJSON *list = stele_document_list(&document, document.root, "groups");
    size_t count = all != NULL ? all->group_count : (size_t)words->count;
    for (size_t i = 0; i < count && status != STELE_CLI_UNREACHABLE; i++) {
        struct stele_group_description *group = NULL;
        const char *name = all != NULL ? all->groups[i]->group_id : words->items[i];
        result = stele_group_describe(client, name, STELE_GROUP_WITH_LAG, &group);
        if (result.code == 0)
            add_group(&document, list, group);
        else if (all == NULL || result.code != STELE_GROUP_ID_NOT_FOUND) /* deleted since it was listed */
            status = stele_cli_report_coded(cli, &result);
        stele_group_description_free(group);
    }
    stele_group_listings_free(all);
    stele_client_free(client);
    if ((status == STELE_CLI_DONE || cJSON_GetArraySize(list) > 0) && !stele_document_print(&document, cli, &status))
        view_groups(cli, list);
    stele_document_deinit(&document);
    return status;
}

const struct stele_cli_command stele_cmd_group_describe = {
    .name = "group describe",
    .arguments = "[GROUP...]",
    .words_max = STELE_CLI_LIST_MAX,
    .summary = "show the members, committed offsets and lag of consumer groups",
    .details =
        "Without GROUP, every group. OFFSET is the committed offset, that of the next record to read. LAG is "
        "the number of offsets from there to the high watermark, and LAG SECONDS is the age of the first record "
        "among them. The group's lag is the sum of LAG and the maximum of LAG SECONDS. A cell is empty if "
        "nothing is committed or the partition's leader did not respond.\n\n"
        "A member's STATE is stable, revoking (it must give up partitions), reconciling (it waits for "
        "partitions) or away (a static member that has left and keeps its partitions until its session expires).",
    .line_bytes = sizeof(struct describe),
    .run = run,
};
