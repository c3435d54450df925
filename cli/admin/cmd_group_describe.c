/* group describe: a group's members, and the offset, lag and owner of each of its partitions. */
#include "base/err.h"
#include "cli/common/document.h"
#include "cli/common/format.h"
#include "cli/common/options.h"
#include "json/groups.h"
#include "json/verdicts.h"

#include <string.h>

struct describe {
    struct stele_cli_words words;
};

static void view_table(const struct stele_cli *cli, const cJSON *group, const char *key,
                       const struct stele_view_column *columns)
{
    const cJSON *list = cJSON_GetObjectItemCaseSensitive(group, key);
    if (list->child != NULL)
        puts("");
    stele_view_table(stdout, list, columns, cli->is_exact);
}

static void view_windows(const struct stele_cli *cli, const cJSON *group)
{
    static const struct stele_view_column columns[] = {{"topic", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partition", "PARTITION", STELE_VIEW_COUNT},
                                                       {"offset", "START OFFSET", STELE_VIEW_COUNT},
                                                       {"high_watermark", "HIGH WATERMARK", STELE_VIEW_COUNT},
                                                       {"lag_records", "BACKLOG", STELE_VIEW_COUNT},
                                                       {"lag_seconds", "LAG SECONDS", STELE_VIEW_COUNT},
                                                       {"in_flight", "IN FLIGHT", STELE_VIEW_COUNT},
                                                       {"retrying", "RETRYING", STELE_VIEW_COUNT},
                                                       {"failed", "FAILED", STELE_VIEW_COUNT},
                                                       {"dead_letters", "DEAD LETTERS", STELE_VIEW_COUNT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const char *gap = "\n";
    view_table(cli, group, "partitions", columns);
    for (const cJSON *row = cJSON_GetObjectItemCaseSensitive(group, "partitions")->child; row != NULL;
         row = row->next) {
        const char *topic = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "topic"));
        const char *member = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "blocking_member"));
        const char *error = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "dead_letter_error"));
        const int partition = (int)stele_document_get(row, "partition", 0);
        const long long offset = stele_document_get(row, "blocking_offset", -1);
        const long long unwritten = stele_document_get(row, "archiving", 0);
        const long long deleted = stele_document_get(row, "deleted", 0);
        if (offset < 0 && error == NULL && unwritten == 0 && deleted == 0)
            continue;
        (void)fputs(gap, stdout);
        gap = "";
        if (offset >= 0)
            stele_format_line(
                stdout,
                "%s/%d: the window is full behind offset %lld (delivery %d, unfinished for %lld ms, held by %s)", topic,
                partition, offset, (int)stele_document_get(row, "blocking_deliveries", 0),
                (long long)stele_document_get(row, "blocking_ms", 0), member != NULL ? member : "no member");
        if (deleted > 0)
            stele_format_line(stdout, "%s/%d: offsets that were deleted before the group finished them: %lld", topic,
                              partition, deleted);
        if (error != NULL)
            stele_format_line(stdout, "%s/%d: cannot write dead letters: %s", topic, partition, error);
        else if (unwritten > 0)
            stele_format_line(stdout, "%s/%d: dead letters to be written while a member runs: %lld", topic, partition,
                              unwritten);
    }
}

static void view_groups(const struct stele_cli *cli, const cJSON *list)
{
    static const struct stele_view_column fields[] = {
        {"name", "group", STELE_VIEW_TEXT},
        {"type", "type", STELE_VIEW_TEXT},
        {"state", "state", STELE_VIEW_TEXT},
        {"coordinator", "coordinator", STELE_VIEW_COUNT},
        {"classic_protocol_type", "classic protocol", STELE_VIEW_TEXT},
        {"assignor", "assignor", STELE_VIEW_TEXT},
        {"group_epoch", "group epoch", STELE_VIEW_COUNT},
        {"lag_records", "lag", STELE_VIEW_COUNT},
        {"lag_seconds", "lag seconds", STELE_VIEW_COUNT},
        {"uncommitted_partitions", "partitions without a commit", STELE_VIEW_COUNT},
        {"dead_letter_reason", "dead letter topic", STELE_VIEW_TEXT},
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
        if (cJSON_IsString(cJSON_GetObjectItemCaseSensitive(group, "type")))
            view_windows(cli, group);
        else
            view_table(cli, group, "partitions", partitions);
        const char *state = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(group, "lag_state"));
        if (state != NULL && strcmp(state, stele_lag_state_name(STELE_LAG_AHEAD)) == 0) {
            (void)fflush(stdout);
            (void)stele_cli_fail(cli, STELE_CLI_DONE,
                                 "warning: a committed offset is above its high watermark, so the group may skip "
                                 "records; see stele doctor");
        }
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
            (void)stele_json_group(&document, list, group, NULL, NULL);
        else if (all == NULL || result.code != STELE_GROUP_ID_NOT_FOUND) /* deleted since it was listed */
            status = stele_cli_report_coded(cli, &result);
        if (result.code == 0 && group->is_share)
            stele_json_letters(&document, cJSON_GetArrayItem(list, cJSON_GetArraySize(list) - 1), client, group);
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
    .summary = "show the members, committed offsets and lag of groups",
    .details =
        "Without GROUP, every group. OFFSET is the committed offset, that of the next record to read. LAG is "
        "the number of offsets from there to the high watermark, and LAG SECONDS is the age of the first record "
        "among them. The group's lag is the sum of LAG and the maximum of LAG SECONDS. A cell is empty if "
        "nothing is committed or the partition's leader did not respond.\n\n"
        "In a share group, all records below START OFFSET are finished, and BACKLOG counts the unfinished ones. "
        "Members hold those IN FLIGHT, and those RETRYING wait for another delivery. FAILED counts the records that "
        "were rejected or reached the delivery limit, and DEAD LETTERS those that were written to the dead letter "
        "topic. A line below the table names each record that blocks a full window.\n\n"
        "A member's STATE is stable, revoking (it must give up partitions), reconciling (it waits for "
        "partitions) or away (a static member that has left and keeps its partitions until its session expires).",
    .line_bytes = sizeof(struct describe),
    .run = run,
};
