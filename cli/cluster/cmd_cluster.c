/* cluster: its nodes and how its partitions are; node cordon, uncordon and unregister. */
#include "cli/cluster/cordon.h"
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "json/cluster.h"

/* status */

struct status {
    struct stele_cli_words words;
    bool is_local;
};

static void view_cluster(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column fields[] = {
        {"cluster_id", "cluster", STELE_VIEW_TEXT},
        {"controller", "controller", STELE_VIEW_TEXT},
        {"level", "feature level", STELE_VIEW_TEXT},
        {"metadata_offset", "metadata offset", STELE_VIEW_TEXT},
        {"topics", "topics", STELE_VIEW_TEXT},
        {"partitions", "partitions", STELE_VIEW_TEXT},
        {"leaderless_partitions", "offline partitions", STELE_VIEW_TEXT},
        {"under_replicated_online", "under-replicated partitions", STELE_VIEW_TEXT},
        {"moving_partitions", "reassigning partitions", STELE_VIEW_TEXT},
        {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column columns[] = {{"node", "NODE", STELE_VIEW_COUNT},
                                                       {"state", "STATE", STELE_VIEW_TERM},
                                                       {"disk", "DISK", STELE_VIEW_TEXT},
                                                       {"rack", "RACK", STELE_VIEW_TEXT},
                                                       {"version", "VERSION", STELE_VIEW_TEXT},
                                                       {"last_heard_ms", "LAST HEARTBEAT", STELE_VIEW_SPAN_MS},
                                                       {"node_epoch", "BROKER EPOCH", STELE_VIEW_COUNT},
                                                       {"listeners", "LISTENERS", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    stele_view_fields(stdout, root, fields, cli->is_exact);
    puts("");
    const cJSON *nodes = cJSON_GetObjectItemCaseSensitive(root, "nodes"), *node;
    stele_view_table(stdout, nodes, columns, cli->is_exact);
    const char *gap = "\n";
    cJSON_ArrayForEach(node, nodes)
    {
        if (!cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(node, "cordoned")))
            continue;
        (void)printf("%sNode %d is cordoned: it gets no new replicas.\n", gap,
                     (int)stele_document_get(node, "node", -1));
        gap = "";
    }
}

static int run_status(const struct stele_cli *cli, void *line)
{
    const struct status *options = line;
    struct stele_cluster_description *cluster = NULL;
    struct stele_topic_descriptions *topics = NULL;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_cluster_describe(client, options->is_local || cli->has_node, &cluster);
    status = stele_cli_report_controlled(cli, &result);
    if (status == STELE_CLI_DONE) {
        result = stele_topic_describe(client, NULL, &topics);
        status = stele_cli_report(cli, &result);
    }
    stele_document_init(&document);
    if (status == STELE_CLI_DONE)
        stele_json_cluster(&document, cluster, topics);
    if (status == STELE_CLI_DONE)
        stele_cli_warn_of_hidden_topics(cli, topics);
    stele_topic_descriptions_free(topics);
    stele_cluster_description_free(cluster);
    stele_client_free(client);
    return stele_document_show(&document, cli, status, view_cluster);
}

static const struct stele_cli_option status_options[] = {
    STELE_CLI_NODE_OPTION("show this node's own view"),
    {.name = "--local",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct status, is_local),
     .help = "show the bootstrap node's own view; works without a controller"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_cluster_status = {
    .name = "cluster status",
    .arguments = "",
    .summary = "show the nodes, the controller and the counts of unhealthy partitions",
    .details =
        "A fenced node leads no partition: it has just started, its heartbeats stopped for broker.session.timeout.ms, "
        "or its disk hangs. A node whose DISK is full has a log directory without free space, and hands over the "
        "partitions in it. A leaving node is in controlled shutdown. 'stele topic describe' with --under-replicated or "
        "--unavailable lists the partitions that are counted here, and 'stele quorum status' lists the voters.",
    .options = status_options,
    .line_bytes = sizeof(struct status),
    .run = run_status,
};

/* level, and the node commands: a number, and done */

struct number_call {
    struct stele_result (*call)(struct stele_client *client, int32_t number);
    const char *key, *done; /* in JSON */
};

static int call(const struct stele_cli *cli, const struct stele_cli_words *words, const struct number_call *wanted)
{
    struct stele_document document;
    int64_t number = 0;
    int status = STELE_CLI_DONE;
    if (!stele_cli_number(words->items[0], 0, INT32_MAX, &number))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "'%s' is not a valid %s", words->items[0], cli->command->arguments);
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = wanted->call(client, (int32_t)number);
    status = stele_cli_report_controlled(cli, &result);
    stele_client_free(client);
    if (status != STELE_CLI_DONE)
        return status;
    stele_document_init(&document);
    stele_document_number(&document, document.root, wanted->key, number);
    stele_document_flag(&document, document.root, wanted->done, true);
    (void)stele_document_print(&document, cli, &status);
    stele_document_deinit(&document);
    return status;
}

static int run_level(const struct stele_cli *cli, void *line)
{
    return call(cli, line, &(struct number_call){stele_cluster_set_level, "level", "raised"});
}

static int run_unregister(const struct stele_cli *cli, void *line)
{
    return call(cli, line, &(struct number_call){stele_cluster_unregister, "node", "unregistered"});
}

static int run_cordon(const struct stele_cli *cli, void *line)
{
    return call(cli, line, &(struct number_call){stele_cli_cordon, "node", "cordoned"});
}

static int run_uncordon(const struct stele_cli *cli, void *line)
{
    return call(cli, line, &(struct number_call){stele_cli_uncordon, "node", "uncordoned"});
}

const struct stele_cli_command stele_cmd_cluster_level = {
    .name = "cluster level",
    .arguments = "LEVEL",
    .words_min = 1,
    .words_max = 1,
    .summary = "raise the cluster's feature level after every node is upgraded",
    .details = "'stele cluster status' shows the level and the versions. The level cannot be lowered again.",
    .line_bytes = sizeof(struct stele_cli_words),
    .run = run_level,
};

const struct stele_cli_command stele_cmd_node_cordon = {
    .name = "node cordon",
    .arguments = "NODE",
    .words_min = 1,
    .words_max = 1,
    .summary = "keep new replicas off a node",
    .details =
        "The node keeps its replicas and leaderships. New topics, added partitions, reassignments and rebalancing "
        "leave it out. This sets the node's cordoned.log.dirs to *, and needs feature level 6.",
    .line_bytes = sizeof(struct stele_cli_words),
    .run = run_cordon,
};

const struct stele_cli_command stele_cmd_node_uncordon = {
    .name = "node uncordon",
    .arguments = "NODE",
    .words_min = 1,
    .words_max = 1,
    .summary = "let a cordoned or decommissioned node take new replicas again",
    .details = "After a decommission, 'stele quorum add' makes the node a voter again, and 'stele cluster rebalance' "
               "moves replicas to it.",
    .line_bytes = sizeof(struct stele_cli_words),
    .run = run_uncordon,
};

const struct stele_cli_command stele_cmd_node_unregister = {
    .name = "node unregister",
    .arguments = "NODE",
    .words_min = 1,
    .words_max = 1,
    .summary = "remove the registration of a node that is gone for good",
    .details = "Reassign its replicas with 'stele partition reassign' and stop it first. If it is a voter, also run "
               "'stele quorum remove'. 'stele node decommission' does all of this.",
    .line_bytes = sizeof(struct stele_cli_words),
    .run = run_unregister,
};
