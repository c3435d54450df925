/* quorum: the nodes that vote on the cluster's metadata. */
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "json/cluster.h"

#include <string.h>

enum { NODE_ID_MAX = INT32_MAX };

/* status */

struct status {
    struct stele_cli_words words;
    bool is_local;
};

static bool has_role(const cJSON *object, const char *role)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, "role"));
    return text != NULL && strcmp(text, role) == 0;
}

/* A node remembers the leader of its epoch after that leader has gone, and an observer even remains its follower. */
static void view_quorum(const struct stele_cli *cli, const cJSON *root)
{
    const bool is_of_leader = has_role(root, "leader");
    const struct stele_view_column fields[] = {
        {"answered_by", "reported by node", STELE_VIEW_TEXT},
        {"role", "its role", STELE_VIEW_TEXT},
        {"leader", is_of_leader ? "leader" : "last known leader", STELE_VIEW_TEXT},
        {"leader_epoch", "leader epoch", STELE_VIEW_TEXT},
        {"high_watermark", "high watermark", STELE_VIEW_TEXT},
        {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column columns[] = {{"node", "NODE", STELE_VIEW_COUNT},
                                                       {"role", "ROLE", STELE_VIEW_TEXT},
                                                       {"log_end_offset", "LOG END OFFSET", STELE_VIEW_COUNT},
                                                       {"lag", "LAG", STELE_VIEW_COUNT},
                                                       {"last_fetch_ms", "LAST FETCH", STELE_VIEW_SPAN_MS},
                                                       {"last_caught_up_ms", "LAST CAUGHT UP", STELE_VIEW_SPAN_MS},
                                                       {"address", "ADDRESS", STELE_VIEW_TEXT},
                                                       {"directory_id", "DIRECTORY ID", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    cJSON *members = cJSON_GetObjectItemCaseSensitive(root, "members"), *member;
    cJSON_ArrayForEach(member, members)
    {
        if (!is_of_leader && has_role(member, "leader"))
            (void)cJSON_SetValuestring(cJSON_GetObjectItemCaseSensitive(member, "role"), "last known leader");
    }
    stele_view_fields(stdout, root, is_of_leader ? fields + 2 : fields, cli->is_exact);
    puts("");
    stele_view_table(stdout, members, columns, cli->is_exact);
    if (!is_of_leader)
        (void)printf("\nNode %lld %s. Without --local and --node, this command asks the leader.\n",
                     (long long)stele_document_get(root, "answered_by", -1),
                     has_role(root, "follower") ? "may have lost this leader" : "has no contact with a leader");
}

static int run_status(const struct stele_cli *cli, void *line)
{
    const struct status *options = line;
    struct stele_quorum_description *quorum = NULL;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_quorum_describe(client, options->is_local || cli->has_node, &quorum);
    status = stele_cli_report_controlled(cli, &result);
    stele_document_init(&document);
    if (status == STELE_CLI_DONE)
        stele_json_quorum(&document, quorum);
    stele_quorum_description_free(quorum);
    stele_client_free(client);
    return stele_document_show(&document, cli, status, view_quorum);
}

static const struct stele_cli_option status_options[] = {
    STELE_CLI_NODE_OPTION("show this node's own view"),
    {.name = "--local",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct status, is_local),
     .help = "show the bootstrap node's own view; works without a leader"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_quorum_status = {
    .name = "quorum status",
    .arguments = "",
    .summary = "show the leader, voters and observers of the metadata quorum",
    .details =
        "The cluster's metadata (topics, settings, leaders) is a replicated log. A record is committed when a majority "
        "of the voters has synced it; observers replicate it without voting. LAST FETCH is the time since the node "
        "last fetched from the leader, and LAST CAUGHT UP the time since it last had the whole log.",
    .options = status_options,
    .line_bytes = sizeof(struct status),
    .run = run_status,
};

/* add, remove, readmit */

struct alter {
    struct stele_cli_words words;
    const char *directory_id;
};

typedef struct stele_result alter_call(struct stele_client *client, int32_t node_id, const char *directory_id);

static int alter(const struct stele_cli *cli, const struct alter *options, alter_call *call, const char *done)
{
    struct stele_document document;
    int64_t node_id = 0;
    int status = STELE_CLI_DONE;
    const char *word = options->words.items[0];
    if (!stele_cli_number(word, 0, NODE_ID_MAX, &node_id))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "'%s' is not a node id", word);
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = call(client, (int32_t)node_id, options->directory_id);
    status = stele_cli_report_controlled(cli, &result);
    stele_client_free(client);
    if (status != STELE_CLI_DONE)
        return status;
    stele_document_init(&document);
    stele_document_number(&document, document.root, "node", node_id);
    stele_document_flag(&document, document.root, done, true);
    (void)stele_document_print(&document, cli, &status);
    stele_document_deinit(&document);
    return status;
}

static int run_add(const struct stele_cli *cli, void *line)
{
    return alter(cli, line, stele_quorum_add, "added");
}

static int run_remove(const struct stele_cli *cli, void *line)
{
    return alter(cli, line, stele_quorum_remove, "removed");
}

static int run_readmit(const struct stele_cli *cli, void *line)
{
    return alter(cli, line, stele_quorum_readmit, "readmitted");
}

static const struct stele_cli_option alter_options[] = {
    {.name = "--directory-id",
     .value = "ID",
     .kind = STELE_CLI_TEXT,
     .repeat = STELE_CLI_REPEAT_REFUSED,
     .at = offsetof(struct alter, directory_id),
     .help = "the node's directory id, as 'stele quorum status' shows it (its current one)"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_quorum_add = {
    .name = "quorum add",
    .arguments = "NODE",
    .words_min = 1,
    .words_max = 1,
    .summary = "promote an observer to a voter of the metadata quorum",
    .details = "The node must be running and caught up. Voters are added or removed one at a time.",
    .options = alter_options,
    .line_bytes = sizeof(struct alter),
    .run = run_add,
};

const struct stele_cli_command stele_cmd_quorum_remove = {
    .name = "quorum remove",
    .arguments = "NODE",
    .words_min = 1,
    .words_max = 1,
    .summary = "demote a voter to an observer",
    .details = "The node may be down. A majority of the remaining voters must be up.",
    .options = alter_options,
    .line_bytes = sizeof(struct alter),
    .run = run_remove,
};

const struct stele_cli_command stele_cmd_quorum_readmit = {
    .name = "quorum readmit",
    .arguments = "NODE",
    .words_min = 1,
    .words_max = 1,
    .summary = "restore the vote of a node whose disk was replaced",
    .details = "A voter that restarts with an empty log directory has lost the record of its votes, so it joins as an "
               "observer. Once it has caught up, this command replaces its old directory id in the voter set with the "
               "new one.",
    .options = alter_options,
    .line_bytes = sizeof(struct alter),
    .run = run_readmit,
};
