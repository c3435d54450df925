/* node check-drained: whether nodes can be stopped for good. */
#include "base/plural.h"
#include "cli/common/document.h"
#include "cli/common/options.h"

enum { CORDON_LEVEL = 6 }; /* the first feature level at which a node can be cordoned */

struct line {
    struct stele_cli_words words;
    int64_t above; /* -1: not given */
};

struct survey {
    int64_t first_id, last_id; /* the nodes to check */
    struct stele_cluster_description *cluster;
    struct stele_quorum_description *quorum;
    struct stele_topic_descriptions *topics;
};

struct duties {
    int64_t replicas;
    bool is_voter, takes_replicas;
    int64_t next_id; /* the next higher id that is registered, votes or has a replica; INT64_MAX: none */
    bool is_known;   /* this id is such a one */
};

static bool note_id(struct duties *duties, int64_t wanted, int64_t id)
{
    if (id > wanted && id < duties->next_id)
        duties->next_id = id;
    duties->is_known = duties->is_known || id == wanted;
    return id == wanted;
}

/* A node that is not registered can still be a voter, or be named in an assignment. */
static struct duties duties_of(const struct survey *survey, int64_t id)
{
    struct duties duties = {.next_id = INT64_MAX};
    for (size_t i = 0; i < survey->cluster->member_count; i++) {
        if (note_id(&duties, id, survey->cluster->members[i]->node_id))
            duties.takes_replicas = !survey->cluster->members[i]->is_cordoned && survey->cluster->level >= CORDON_LEVEL;
    }
    for (size_t i = 0; i < survey->quorum->member_count; i++) {
        if (survey->quorum->members[i]->is_voter && note_id(&duties, id, survey->quorum->members[i]->node_id))
            duties.is_voter = true;
    }
    for (size_t i = 0; i < survey->topics->topic_count; i++) {
        const struct stele_topic_description *topic = survey->topics->topics[i];
        for (size_t k = 0; k < topic->partition_count; k++) {
            for (size_t at = 0; at < topic->partitions[k]->replica_count; at++)
                duties.replicas += note_id(&duties, id, topic->partitions[k]->replicas[at]);
        }
    }
    return duties;
}

static int report(const struct stele_cli *cli, int id, const struct duties *duties)
{
    char reason[64] = "is not cordoned, so it can get new replicas";
    if (duties->replicas > 0)
        (void)snprintf(reason, sizeof(reason), "has %lld replica%s", STELE_COUNTED(duties->replicas));
    else if (duties->is_voter)
        (void)snprintf(reason, sizeof(reason), "is a voter");
    else if (!duties->takes_replicas)
        return STELE_CLI_DONE;
    return stele_cli_fail(cli, STELE_CLI_FAILED, "node %d %s; run 'stele node decommission %d' before you remove it",
                          id, reason, id);
}

static int check(const struct stele_cli *cli, const struct survey *survey, struct stele_document *document)
{
    int status = STELE_CLI_DONE;
    if (survey->topics->hidden_count > 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "the check needs Describe on every topic, and ACLs hide %d from this user",
                              (int)survey->topics->hidden_count);
    cJSON *nodes = stele_document_list(document, document->root, "nodes");
    for (int64_t id = survey->first_id; id <= survey->last_id;) {
        const struct duties duties = duties_of(survey, id);
        if (!duties.is_known && survey->first_id == survey->last_id)
            return stele_cli_fail(cli, STELE_CLI_MISSING, "there is no node %d; 'stele cluster status' lists the nodes",
                                  (int)id);
        if (duties.is_known)
            stele_document_number(document, stele_document_row(document, nodes), "node", id);
        if (report(cli, (int)id, &duties) != STELE_CLI_DONE)
            status = STELE_CLI_FAILED;
        id = duties.next_id;
    }
    return status;
}

static void view(const struct stele_cli *cli, const cJSON *root)
{
    const cJSON *nodes = cJSON_GetObjectItemCaseSensitive(root, "nodes"), *row = NULL;
    (void)cli;
    cJSON_ArrayForEach(row, nodes)(void)
        printf("Node %lld has no replicas and no vote.\n", (long long)stele_document_get(row, "node", -1));
    if (cJSON_GetArraySize(nodes) == 0)
        (void)puts("The cluster has no node with a higher id.");
}

static int run(const struct stele_cli *cli, void *line)
{
    const struct line *options = line;
    struct survey survey = {.first_id = options->above + 1, .last_id = INT64_MAX - 1};
    struct stele_document document;
    int status = STELE_CLI_DONE;
    if ((options->words.count > 0) == (options->above >= 0))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "give either NODE or --above");
    if (options->words.count > 0) {
        if (!stele_cli_number(options->words.items[0], 0, INT32_MAX, &survey.first_id))
            return stele_cli_fail(cli, STELE_CLI_USAGE, "'%s' is not a node id", options->words.items[0]);
        survey.last_id = survey.first_id;
    }
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_cluster_describe(client, false, &survey.cluster);
    if (result.code == 0)
        result = stele_quorum_describe(client, false, &survey.quorum);
    if (result.code == 0)
        result = stele_topic_describe(client, NULL, &survey.topics);
    status = stele_cli_report_controlled(cli, &result);
    stele_document_init(&document);
    if (result.code == 0)
        status = check(cli, &survey, &document);
    stele_topic_descriptions_free(survey.topics);
    stele_quorum_description_free(survey.quorum);
    stele_cluster_description_free(survey.cluster);
    stele_client_free(client);
    return stele_document_show(&document, cli, status, view);
}

static const struct line initial = {.above = -1};

static const struct stele_cli_option options[] = {
    {.name = "--above",
     .value = "ID",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct line, above),
     .min = 0,
     .max = INT32_MAX,
     .help = "check every node with a higher id, in place of NODE"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_node_check_drained = {
    .name = "node check-drained",
    .arguments = "[NODE]",
    .words_max = 1,
    .only_reads_argument = true,
    .summary = "fail if a node still has replicas or a vote",
    .details = "Run it in a script before you remove a node for good. It succeeds after 'stele node decommission': the "
               "node has no replicas, is no voter and, from feature level 6 on, is cordoned. It changes nothing.",
    .options = options,
    .line_bytes = sizeof(struct line),
    .initial = &initial,
    .run = run,
};
