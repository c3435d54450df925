/* mirror: list, status. */
#include "cli/common/format.h"
#include "cli/mirror/mirror_lists.h"
#include "proto/hidden.h"
#include "json/mirrors.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { WATCH_MS = 1000, TROUBLED_MAX = 20 };

#define LAG_COLUMNS                                                                                                    \
    {"lag_records", "LAG RECORDS", STELE_VIEW_COUNT}, {"lag_bytes", "LAG BYTES", STELE_VIEW_SIZE},                     \
    {                                                                                                                  \
        "lag_ms", "LAG TIME", STELE_VIEW_SPAN_MS                                                                       \
    }

/* Replaces the document. */
static struct stele_result describe(struct mirror_command *command, size_t partitions_max)
{
    struct stele_mirror_descriptions *mirrors = NULL;
    const struct stele_result result =
        stele_mirror_describe(command->client, command->name, STELE_MIRROR_WITH_PARTITIONS, &mirrors);
    stele_document_deinit(&command->document);
    stele_document_init(&command->document);
    if (mirrors != NULL)
        stele_json_mirrors(&command->document, command->document.root, mirrors, partitions_max);
    for (size_t i = 0; mirrors != NULL && i < mirrors->mirror_count; i++) {
        if (mirrors->mirrors[i]->hidden_count > 0)
            (void)stele_cli_fail(
                command->cli, STELE_CLI_DONE,
                "warning: mirror %s has topics that the user may not describe (%d); its state and lag leave them out",
                mirrors->mirrors[i]->name, (int)mirrors->mirrors[i]->hidden_count);
    }
    stele_mirror_descriptions_free(mirrors);
    return result;
}

static const cJSON *mirrors_of(const struct mirror_command *command)
{
    const cJSON *mirrors = cJSON_GetObjectItemCaseSensitive(command->document.root, "mirrors");
    if (cJSON_GetArraySize(mirrors) == 0)
        stele_mirror_command_say(command, "no mirrors; create one with: stele mirror create");
    return mirrors;
}

/* list */

static int list(struct mirror_command *command)
{
    static const struct stele_view_column columns[] = {{"name", "MIRROR", STELE_VIEW_TEXT},
                                                       {"state", "STATE", STELE_VIEW_TEXT},
                                                       {"source", "SOURCE", STELE_VIEW_TEXT},
                                                       {"topic_count", "TOPICS", STELE_VIEW_COUNT},
                                                       {"partition_count", "PARTITIONS", STELE_VIEW_COUNT},
                                                       LAG_COLUMNS,
                                                       {"poll_error", "ERROR", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const struct stele_result result = describe(command, 0);
    if (result.code == 0 && mirrors_of(command) != NULL)
        stele_mirror_command_table(command, "mirrors", columns);
    return stele_cli_report(command->cli, &result);
}

static int run_list(const struct stele_cli *cli, void *line)
{
    return stele_mirror_command_run(cli, line, 0, list);
}

const struct stele_cli_command stele_cmd_mirror_list = {
    .name = "mirror list",
    .arguments = "",
    .summary = "list the mirrors, with their state and lag",
    .line_bytes = sizeof(struct mirror_line),
    .run = run_list,
};

/* status */

static bool is_troubled(const cJSON *partition)
{
    const char *state = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(partition, "state"));
    return stele_document_get(partition, "skipped_records", 0) > 0 ||
           (state != NULL && strcmp(state, "copying") != 0 && strcmp(state, "paused") != 0 &&
            strcmp(state, "promoted") != 0);
}

static void view_partitions(const struct mirror_command *command, const cJSON *mirror)
{
    static const struct stele_view_column columns[] = {{"topic", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partition", "PARTITION", STELE_VIEW_COUNT},
                                                       {"leader", "LEADER", STELE_VIEW_COUNT},
                                                       {"state", "STATE", STELE_VIEW_TEXT},
                                                       {"high_watermark", "COPIED TO", STELE_VIEW_COUNT},
                                                       {"source_end_offset", "SOURCE END", STELE_VIEW_COUNT},
                                                       LAG_COLUMNS,
                                                       {"skipped_records", "SKIPPED", STELE_VIEW_COUNT},
                                                       {"message", "REASON", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const bool is_all = command->line->has_partitions;
    cJSON *shown = cJSON_CreateArray(), *partition;
    int count = 0;
    cJSON_ArrayForEach(partition, cJSON_GetObjectItemCaseSensitive(mirror, "partitions"))
    {
        if ((is_all || is_troubled(partition)) && (count++ < TROUBLED_MAX || is_all))
            (void)cJSON_AddItemReferenceToArray(shown, partition);
    }
    if (count > 0)
        puts("");
    stele_view_table(stdout, shown, columns, command->cli->is_exact);
    if (!is_all && count > TROUBLED_MAX)
        printf("and %d more; --partitions shows all\n", count - TROUBLED_MAX);
    cJSON_Delete(shown);
}

static const char *text_of(const cJSON *object, const char *key)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, key));
    return text != NULL ? text : "";
}

static void view_selection(const cJSON *mirror)
{
    const cJSON *unmatched = cJSON_GetObjectItemCaseSensitive(mirror, "unmatched");
    const cJSON *refused = cJSON_GetObjectItemCaseSensitive(mirror, "refused_groups"), *item;
    if (cJSON_GetArraySize(unmatched) + cJSON_GetArraySize(refused) > 0)
        puts("");
    cJSON_ArrayForEach(item, unmatched)
    {
        stele_format_line(stdout, "Nothing at the source matches the item '%s' of %s.", text_of(item, "item"),
                          stele_mirror_option_of(text_of(item, "setting")));
    }
    cJSON_ArrayForEach(item, refused)
    {
        static const char cause[] = "A group is not copied, because its id is not 1 to 255 bytes of UTF-8.";
        const char *pattern = cJSON_GetStringValue(item);
        if (strcmp(pattern, STELE_HIDDEN_NAME) == 0)
            stele_format_line(stdout, "%s Seeing it needs Describe on every group.", cause);
        else
            stele_format_line(stdout, "%s To leave it out, add to --exclude-groups: '%s'", cause, pattern);
    }
}

static void view_status(const struct mirror_command *command)
{
    static const struct stele_view_column fields[] = {{"name", "mirror", STELE_VIEW_TEXT},
                                                      {"state", "state", STELE_VIEW_TEXT},
                                                      {"source", "source", STELE_VIEW_TEXT},
                                                      {"source_cluster_id", "source cluster id", STELE_VIEW_TEXT},
                                                      {"source_config", "source config", STELE_VIEW_TEXT},
                                                      {"topic_pattern", "topics", STELE_VIEW_TEXT},
                                                      {"group_pattern", "groups", STELE_VIEW_TEXT},
                                                      {"excluded_topic_pattern", "excluded topics", STELE_VIEW_TEXT},
                                                      {"excluded_group_pattern", "excluded groups", STELE_VIEW_TEXT},
                                                      {"groups_copied", "groups copied", STELE_VIEW_COUNT},
                                                      {"groups_moved", "groups moved here", STELE_VIEW_COUNT},
                                                      {"acls", "copies ACLs", STELE_VIEW_TEXT},
                                                      {"throttle_bytes", "throttle per second", STELE_VIEW_SIZE},
                                                      {"poll_age_ms", "since the last poll", STELE_VIEW_SPAN_MS},
                                                      {"poll_error", "polls fail", STELE_VIEW_TEXT},
                                                      {"lag_records", "lag in records", STELE_VIEW_COUNT},
                                                      {"lag_bytes", "lag in bytes", STELE_VIEW_SIZE},
                                                      {"lag_ms", "lag in time", STELE_VIEW_SPAN_MS},
                                                      {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column columns[] = {{"name", "TOPIC", STELE_VIEW_TEXT},
                                                       {"state", "STATE", STELE_VIEW_TEXT},
                                                       {"partition_count", "PARTITIONS", STELE_VIEW_COUNT},
                                                       {"replicas", "REPLICAS", STELE_VIEW_COUNT},
                                                       LAG_COLUMNS,
                                                       {"ignored_configs", "CONFIGS NOT COPIED", STELE_VIEW_TEXT},
                                                       {"message", "REASON", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const cJSON *mirrors = mirrors_of(command), *mirror;
    cJSON_ArrayForEach(mirror, mirrors)
    {
        const cJSON *topics = cJSON_GetObjectItemCaseSensitive(mirror, "topics");
        if (mirror != mirrors->child)
            puts("");
        stele_view_fields(stdout, mirror, fields, command->cli->is_exact);
        if (cJSON_GetArraySize(topics) > 0)
            puts("");
        stele_view_table(stdout, topics, columns, command->cli->is_exact);
        view_partitions(command, mirror);
        view_selection(mirror);
    }
}

static void print_json_line(const struct mirror_command *command)
{
    char *text = command->document.is_short ? NULL : stele_json_print(command->document.root, false);
    if (text != NULL)
        puts(text);
    cJSON_free(text);
}

/* A failure that may pass, such as a change of the controller, does not end the watch. */
static int watch(struct mirror_command *command)
{
    const char *terminal = getenv("TERM");
    const bool redraws = isatty(STDOUT_FILENO) && (terminal == NULL || strcmp(terminal, "dumb") != 0);
    for (bool is_first = true;; is_first = false) {
        const struct stele_result result = describe(command, SIZE_MAX);
        const int status = stele_cli_report(command->cli, &result);
        if (result.code != 0 && (is_first || !result.is_retriable))
            return status;
        if (result.code == 0 && !stele_mirror_command_talks(command)) {
            print_json_line(command);
        } else if (result.code == 0) {
            fputs(redraws ? "\033[H\033[J" : is_first ? "" : "\n", stdout);
            view_status(command);
        }
        if (fflush(stdout) != 0)
            return STELE_CLI_FAILED;
        stele_mirror_command_sleep(command, WATCH_MS);
    }
}

static int show(struct mirror_command *command)
{
    const struct stele_result result = describe(command, SIZE_MAX);
    if (result.code == 0 && stele_mirror_command_talks(command))
        view_status(command);
    return stele_cli_report(command->cli, &result);
}

static int run_status(const struct stele_cli *cli, void *arg)
{
    const struct mirror_line *line = arg;
    return stele_mirror_command_run(cli, line, 0, line->is_watching ? watch : show);
}

static const struct stele_cli_option status_options[] = {
    MIRROR_FLAG("--watch", is_watching, "show it every second until Ctrl-C; with -o json, as one line each time"),
    MIRROR_FLAG("--partitions", has_partitions, "show every partition, not only those that need attention"),
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_mirror_status = {
    .name = "mirror status",
    .arguments = "[MIRROR]",
    .summary = "show the state of a mirror's topics, and their lag in records, bytes and time",
    .details =
        "The lag in records is measured against the source's last response, and the bytes are estimated from it. "
        "The time counts from when a partition last had all of the source's records. A lag is 0 only if that is "
        "known for every partition, and is left out if nothing is known.\n\n"
        "A partition is copying, paused, retrying, truncating, promoting or promoted, or has no-leader or "
        "no-report. It is stopped until you act if it is diverged, source-deleted, source-recreated, "
        "tombstones-missed or bad-batch; 'stele doctor' gives the command. SKIPPED counts the offsets that the "
        "source deleted before they were copied.",
    .options = status_options,
    MIRROR_COMMAND_FIELDS,
    .run = run_status,
};
