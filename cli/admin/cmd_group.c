/* group: list, history, delete. */
#include "base/err.h"
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "cli/common/places.h"
#include "json/groups.h"

#include <stdlib.h>
#include <strings.h>

struct group_line {
    struct stele_cli_words words;
    struct stele_cli_list states, topics;
    bool if_there;
};

/* list */

static void view_list(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column columns[] = {{"name", "GROUP", STELE_VIEW_TEXT},
                                                       {"state", "STATE", STELE_VIEW_TEXT},
                                                       {"members", "MEMBERS", STELE_VIEW_COUNT},
                                                       {"offsets", "OFFSETS", STELE_VIEW_COUNT},
                                                       {"coordinator", "COORDINATOR", STELE_VIEW_COUNT},
                                                       {"type", "TYPE", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(root, "groups"), columns, cli->is_exact);
}

/* In any case, because the output has "Stable" and Kafka's tool takes "stable". */
static bool is_state(const char *text)
{
    return strcasecmp(text, "empty") == 0 || strcasecmp(text, "assigning") == 0 ||
           strcasecmp(text, "reconciling") == 0 || strcasecmp(text, "stable") == 0 ||
           strcasecmp(text, "PreparingRebalance") == 0 || strcasecmp(text, "CompletingRebalance") == 0;
}

static bool is_wanted(const struct stele_cli_list *states, const char *state)
{
    for (size_t i = 0; i < states->count; i++) {
        if (strcasecmp(states->items[i], state) == 0)
            return true;
    }
    return states->count == 0;
}

static int run_list(const struct stele_cli *cli, void *line)
{
    const struct group_line *options = line;
    struct stele_group_listings *groups = NULL;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    for (size_t i = 0; i < options->states.count; i++) {
        if (!is_state(options->states.items[i]))
            return stele_cli_fail(
                cli, STELE_CLI_USAGE,
                "--state %s: want empty, assigning, reconciling, stable, PreparingRebalance or CompletingRebalance",
                options->states.items[i]);
    }
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_group_list(client, &groups);
    stele_document_init(&document);
    cJSON *list = stele_document_list(&document, document.root, "groups");
    for (size_t i = 0; result.code == 0 && i < groups->group_count; i++) {
        const struct stele_group_listing *group = groups->groups[i];
        if (is_wanted(&options->states, group->state))
            (void)stele_json_group_listing(&document, list, group);
    }
    stele_group_listings_free(groups);
    stele_client_free(client);
    return stele_document_show(&document, cli, stele_cli_report_coded(cli, &result), view_list);
}

static const struct stele_cli_option list_options[] = {
    {.name = "--state",
     .value = "STATE",
     .kind = STELE_CLI_SET,
     .at = offsetof(struct group_line, states),
     .help = "only the groups in this state: empty, assigning, reconciling, stable, PreparingRebalance or "
             "CompletingRebalance"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_group_list = {
    .name = "group list",
    .arguments = "",
    .summary = "list the consumer groups and share groups",
    .details = "OFFSETS is the number of partitions with a committed offset. TYPE is share for a share group. The "
               "command fails rather than print an "
               "incomplete list.",
    .options = list_options,
    .line_bytes = sizeof(struct group_line),
    .run = run_list,
};

/* history */

static void view_history(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column columns[] = {{"time", "TIME", STELE_VIEW_TIME},
                                                       {"group_epoch", "EPOCH", STELE_VIEW_COUNT},
                                                       {"members", "MEMBERS", STELE_VIEW_COUNT},
                                                       {"duration_ms", "DURATION MS", STELE_VIEW_COUNT},
                                                       {"cause", "CAUSE", STELE_VIEW_TEXT},
                                                       {"detail", "DETAIL", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(root, "rebalances"), columns, cli->is_exact);
}

static int run_history(const struct stele_cli *cli, void *line)
{
    const struct group_line *options = line;
    struct stele_group_description *group = NULL;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_group_describe(client, options->words.items[0], 0, &group);
    stele_document_init(&document);
    stele_document_text(&document, document.root, "group", options->words.items[0]);
    if (result.code == 0)
        stele_json_rebalances(&document, document.root, group);
    stele_group_description_free(group);
    stele_client_free(client);
    return stele_document_show(&document, cli, stele_cli_report_coded(cli, &result), view_history);
}

const struct stele_cli_command stele_cmd_group_history = {
    .name = "group history",
    .arguments = "GROUP",
    .words_min = 1,
    .words_max = 1,
    .only_reads_argument = true,
    .summary = "show the recent rebalances of a consumer group, with their causes",
    .details = "The oldest comes first. EPOCH and MEMBERS are the group epoch and the number of members afterwards. "
               "DURATION MS is the time until the group was stable or empty again.",
    .line_bytes = sizeof(struct group_line),
    .run = run_history,
};

/* delete */

static struct stele_result delete_offsets(struct stele_client *client, const char *group,
                                          const struct stele_cli_partition *which)
{
    struct stele_partition_results *outcomes = NULL;
    struct stele_places_topic topic = {.partitions = 1};
    struct stele_result result = {.code = 0};
    if (which->partition < 0)
        result = stele_places_topic(client, which->topic, &topic);
    int32_t count = topic.partitions;
    if (result.code != 0)
        return result;
    struct stele_partition_choice *choices = calloc((size_t)count + 1, sizeof(*choices));
    if (choices == NULL)
        return (struct stele_result){.code = STELE_NO_MEMORY, .text = "out of memory"};
    for (int32_t p = 0; p < count; p++)
        choices[p] = (struct stele_partition_choice){which->topic, which->partition < 0 ? p : which->partition};
    result = stele_group_offsets_delete(client, group, choices, (size_t)count, &outcomes);
    for (size_t i = 0; result.code == 0 && i < outcomes->outcome_count; i++) {
        result.code = outcomes->outcomes[i]->code;
        (void)snprintf(result.text, sizeof(result.text), "%s", outcomes->outcomes[i]->text);
    }
    stele_partition_results_free(outcomes);
    free(choices);
    return result;
}

static int run_delete(const struct stele_cli *cli, void *line)
{
    const struct group_line *options = line;
    const size_t count = options->topics.count;
    struct stele_cli_partition targets[STELE_CLI_LIST_MAX];
    struct stele_document document;
    int status = STELE_CLI_DONE;
    for (size_t i = 0; i < count; i++) {
        if (!stele_cli_partition(options->topics.items[i], &targets[i]))
            return stele_cli_fail(cli, STELE_CLI_USAGE, "--offsets %s: want TOPIC or TOPIC/PARTITION",
                                  options->topics.items[i]);
    }
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    stele_document_init(&document);
    cJSON *list = stele_document_list(&document, document.root, "groups");
    for (int i = 0; i < options->words.count; i++) {
        const char *group = options->words.items[i];
        bool is_deleted = true, is_missing = false;
        for (size_t k = 0; k < (count > 0 ? count : 1) && !is_missing; k++) {
            struct stele_result result =
                count == 0 ? stele_group_delete(client, group) : delete_offsets(client, group, &targets[k]);
            is_deleted = is_deleted && result.code == 0;
            is_missing = result.code == STELE_GROUP_ID_NOT_FOUND;
            if (result.code != 0 && !(options->if_there && is_missing))
                status = stele_cli_report_coded(cli, &result);
        }
        cJSON *row = stele_document_row(&document, list);
        stele_document_text(&document, row, "name", group);
        stele_document_flag(&document, row, count == 0 ? "deleted" : "offsets_deleted", is_deleted);
    }
    stele_client_free(client);
    (void)stele_document_print(&document, cli, &status);
    stele_document_deinit(&document);
    return status;
}

static const struct stele_cli_option delete_options[] = {
    {.name = "--offsets",
     .value = "TOPIC[/PARTITION]",
     .kind = STELE_CLI_SET,
     .at = offsetof(struct group_line, topics),
     .help = "keep the group and delete only these committed offsets; no member may subscribe to the topic"},
    {.name = "--if-there",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct group_line, if_there),
     .help = "succeed if a group does not exist"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_group_delete = {
    .name = "group delete",
    .arguments = "GROUP...",
    .words_min = 1,
    .words_max = STELE_CLI_LIST_MAX,
    .summary = "delete groups with their committed offsets",
    .details = "A group that has members cannot be deleted.",
    .options = delete_options,
    .line_bytes = sizeof(struct group_line),
    .run = run_delete,
};
