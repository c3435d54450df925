/* quorum recover: restores service from one stopped node after a majority of the voters is lost for good. */
#include "base/plural.h"
#include "cli/common/connection.h"
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "host/disk/vfs_posix.h"
#include "host/system/heap.h"
#include "host/system/loop.h"
#include "node/quorum/quorum_recovery.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct line {
    struct stele_cli_words words;
    bool is_dry_run, is_confirmed;
};

struct command {
    const struct stele_cli *cli;
    const struct line *line;
    struct stele_quorum_recovery recovery;
    struct stele_document document;
};

/* The node could not write to files that another user creates. */
static int check_owner(const struct command *command)
{
    for (int i = 0; i < command->line->words.count; i++) {
        char path[STELE_PATH_BYTES];
        struct stat properties;
        if (stele_path_join(path, command->line->words.items[i], STELE_META_PROPERTIES_FILE) == STELE_OK &&
            stat(path, &properties) == 0 && properties.st_uid != geteuid())
            return stele_cli_fail(command->cli, STELE_CLI_FAILED,
                                  "%.300s belongs to user %d: run this command as that user", path,
                                  (int)properties.st_uid);
    }
    return STELE_CLI_DONE;
}

/* The other nodes, by the listener that each registered first. */
static void list_other_nodes(const struct stele_quorum_recovery *recovery, char out_list[STELE_PEERS_TEXT_BYTES])
{
    struct stele_peer_list list = {.count = 0};
    for (const struct stele_image_member *member = recovery->image.members;
         member != NULL && list.count < STELE_VOTERS_MAX; member = member->next) {
        if (member->node_id != recovery->formation.node_id && member->listener_count > 0)
            stele_address_join(member->listeners[0].host, member->listeners[0].port, list.addresses[list.count++]);
    }
    stele_peer_list_text(&list, out_list);
}

static int check_quorum_is_lost(const struct command *command)
{
    const struct stele_setting settings[] = {{"client.id", "stele"}, {"request.timeout.ms", "5000"}, {NULL, NULL}};
    struct stele_cli_properties properties;
    struct stele_cluster_description *cluster = NULL;
    struct stele_result result;
    char others[STELE_PEERS_TEXT_BYTES];
    int status = STELE_CLI_DONE;
    list_other_nodes(&command->recovery, others);
    if (others[0] == 0)
        return status;
    if (!stele_cli_is_json(command->cli))
        (void)fputs("Checking that the other nodes have no quorum...\n", stderr);
    struct stele_client *client =
        stele_cli_new_client(others, stele_cli_properties(command->cli, settings, &properties), &result);
    if (client == NULL)
        return stele_cli_report(command->cli, &result);
    result = stele_cluster_describe(client, false, &cluster);
    if (result.code == 0 && strcmp(cluster->cluster_id, command->recovery.image.cluster_id) == 0)
        status = stele_cli_fail(command->cli, STELE_CLI_FAILED,
                                "the quorum is not lost: node %d leads it. Start this node as it is",
                                (int)cluster->controller_id);
    else if (result.code == 0 && stele_cluster_id_replaces(cluster->cluster_id, command->recovery.image.cluster_id))
        status = stele_cli_fail(command->cli, STELE_CLI_FAILED,
                                "the cluster was already recovered, and node %d leads it. Start this node with an "
                                "empty data directory",
                                (int)cluster->controller_id);
    else if (result.code != 0 && !result.is_retriable)
        status = stele_cli_fail(command->cli, STELE_CLI_FAILED,
                                "another node runs and may have a quorum: %s. Give this command a profile (-F) that "
                                "may describe the cluster, or stop the other nodes",
                                result.text);
    else if (result.code != 0 && stele_cli_exit_of(result.code) != STELE_CLI_UNREACHABLE)
        (void)stele_cli_fail(command->cli, STELE_CLI_FAILED, "warning: the other nodes may have a quorum: %s",
                             result.text);
    stele_cluster_description_free(cluster);
    stele_client_free(client);
    return status;
}

/* What may be lost. */

static void add_topic(struct command *command, cJSON *list, const struct stele_image_topic *topic)
{
    struct stele_document *document = &command->document;
    const size_t stride = (size_t)topic->partition_count + 1;
    int32_t *numbers = calloc((STELE_COPY_MISSING + 1) * stride, sizeof(*numbers)); /* a row for each kind of copy */
    size_t counts[STELE_COPY_MISSING + 1] = {0};
    int64_t replicas = 0;
    if (numbers == NULL) {
        document->is_short = true;
        return;
    }
    for (int32_t number = 0; number < topic->partition_count; number++) {
        const struct stele_partition_state *state = &topic->partitions[number].state;
        if (!topic->partitions[number].is_known)
            continue;
        const enum stele_survivor_copy copy = stele_quorum_recovery_copy(&command->recovery, topic, number);
        numbers[copy * stride + counts[copy]++] = number;
        replicas = stele_max_i64(replicas, state->replicas.count - state->adding.count);
    }
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", topic->name);
    stele_document_number(document, row, "replication_factor", replicas);
    stele_document_number(document, row, "partitions", topic->partition_count);
    stele_document_number(document, row, "in_sync", (int64_t)counts[STELE_COPY_IN_SYNC]);
    stele_document_number(document, row, "behind", (int64_t)counts[STELE_COPY_BEHIND]);
    stele_document_number(document, row, "missing", (int64_t)counts[STELE_COPY_MISSING]);
    stele_document_numbers(document, row, "behind_partitions", numbers + STELE_COPY_BEHIND * stride,
                           counts[STELE_COPY_BEHIND]);
    stele_document_numbers(document, row, "missing_partitions", numbers + STELE_COPY_MISSING * stride,
                           counts[STELE_COPY_MISSING]);
    free(numbers);
}

static void add_plan(struct command *command)
{
    const struct stele_quorum_recovery *recovery = &command->recovery;
    const struct stele_image_member *self = stele_image_member_of(&recovery->image, recovery->formation.node_id);
    struct stele_document *document = &command->document;
    int32_t voters[STELE_VOTERS_MAX];
    for (size_t i = 0; i < recovery->image.voter_count; i++)
        voters[i] = recovery->image.voters[i].key.node_id;
    stele_document_text(document, document->root, "old_cluster_id", recovery->image.cluster_id);
    stele_document_numbers(document, document->root, "old_voters", voters, recovery->image.voter_count);
    stele_document_number(document, document->root, "metadata_epoch", recovery->end.epoch);
    stele_document_number(document, document->root, "metadata_offset", recovery->end.end_offset);
    stele_document_number(document, document->root, "directories_not_named",
                          self != NULL ? stele_max_i64((int64_t)self->directory_count - recovery->count, 0) : 0);
    cJSON *list = stele_document_list(document, document->root, "topics");
    for (const struct stele_image_topic *topic = recovery->image.by_name; topic != NULL; topic = topic->by_name.next)
        add_topic(command, list, topic);
}

static void view_partitions(const cJSON *topics, const char *key, const char *label)
{
    const struct stele_view_column column = {key, "", STELE_VIEW_TEXT};
    const cJSON *row;
    bool is_first = true;
    cJSON_ArrayForEach(row, topics)
    {
        char name[STELE_TOPIC_NAME_MAX + 1], list[64];
        const bool is_whole = stele_view_cell(row, &column, true, list, sizeof(list));
        if (list[0] == 0)
            continue;
        (void)stele_view_cell(row, &(struct stele_view_column){"topic", "", STELE_VIEW_TEXT}, true, name, sizeof(name));
        (void)printf("%s%s in %s: %s%s\n", is_first ? "\n" : "", label, name, list,
                     is_whole ? "" : " (-o json lists all)");
        is_first = false;
    }
}

static void view_plan(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column fields[] = {{"node", "node", STELE_VIEW_TEXT},
                                                      {"old_cluster_id", "cluster", STELE_VIEW_TEXT},
                                                      {"old_voters", "voters", STELE_VIEW_TEXT},
                                                      {"metadata_epoch", "metadata epoch", STELE_VIEW_TEXT},
                                                      {"metadata_offset", "metadata offset", STELE_VIEW_TEXT},
                                                      {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column columns[] = {{"topic", "TOPIC", STELE_VIEW_TEXT},
                                                       {"replication_factor", "REPLICAS", STELE_VIEW_COUNT},
                                                       {"partitions", "PARTITIONS", STELE_VIEW_COUNT},
                                                       {"in_sync", "IN ISR", STELE_VIEW_COUNT},
                                                       {"behind", "BEHIND", STELE_VIEW_COUNT},
                                                       {"missing", "MISSING", STELE_VIEW_COUNT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const cJSON *topics = cJSON_GetObjectItemCaseSensitive(root, "topics");
    const int64_t not_named = stele_document_get(root, "directories_not_named", 0);
    stele_view_fields(stdout, root, fields, cli->is_exact);
    (void)puts("");
    stele_view_table(stdout, topics, columns, cli->is_exact);
    view_partitions(topics, "behind_partitions", "BEHIND");
    view_partitions(topics, "missing_partitions", "MISSING");
    (void)puts("\nThis node becomes a new cluster with one voter and one replica of each partition. That cannot be\n"
               "undone. Whatever only the other nodes have is lost:\n"
               "  - records, committed offsets, topics and settings that had not reached this node, even if they\n"
               "    were acknowledged\n"
               "  - the newest records of partitions listed as BEHIND, where this node was not in the ISR\n"
               "  - all records of partitions listed as MISSING, which start again empty\n"
               "Records that this node has but that were never acknowledged become readable.");
    if (not_named > 0)
        (void)printf("\nWARNING: the node last had %lld more log director%s than you named. Name all that exist.\n",
                     STELE_COUNTED_AS(not_named, "y", "ies"));
}

static int plan(struct command *command)
{
    int status = check_quorum_is_lost(command);
    if (status != STELE_CLI_DONE)
        return status;
    add_plan(command);
    if (command->document.is_short)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED, "out of memory");
    if (!stele_cli_is_json(command->cli))
        view_plan(command->cli, command->document.root);
    if (command->line->is_dry_run || command->line->is_confirmed)
        return STELE_CLI_DONE;
    status = stele_cli_confirm(command->cli, "recover");
    return status == STELE_CLI_DONE ? check_quorum_is_lost(command) : status; /* it may have returned meanwhile */
}

static void view_result(const struct command *command)
{
    const struct stele_quorum_recovery *recovery = &command->recovery;
    const int node_id = (int)recovery->formation.node_id;
    if (recovery->stage == STELE_RECOVERY_NOT_NEEDED)
        (void)printf("Node %d is already the only voter. Nothing was changed: start it.\n", node_id);
    else if (!command->line->is_dry_run)
        (void)printf("\nNode %d is recovered as cluster %s. Next:\n"
                     "  1. Start it, and restart the clients.\n"
                     "  2. Start each other node with an empty data directory, and run 'stele quorum add NODE'.\n"
                     "  3. Restore the replicas with 'stele cluster rebalance --min-replicas 3'.\n",
                     node_id, recovery->image.cluster_id);
    else if (recovery->stage == STELE_RECOVERY_INTERRUPTED)
        (void)printf("A recovery of node %d was interrupted. Run this command without --dry-run to finish it.\n",
                     node_id);
}

static int recover(struct command *command)
{
    struct stele_quorum_recovery *recovery = &command->recovery;
    struct stele_document *document = &command->document;
    const bool writes = recovery->stage != STELE_RECOVERY_NOT_NEEDED && !command->line->is_dry_run;
    struct stele_error error;
    stele_document_number(document, document->root, "node", recovery->formation.node_id);
    int status = recovery->stage == STELE_RECOVERY_NOT_BEGUN ? plan(command) : STELE_CLI_DONE;
    if (status != STELE_CLI_DONE)
        return status;
    if (writes && stele_quorum_recovery_run(recovery, &error) != STELE_OK)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED, "%s", error.text);
    stele_document_flag(document, document->root, "changed", writes);
    stele_document_text(document, document->root, "cluster_id", recovery->image.cluster_id);
    if (!stele_document_print(document, command->cli, &status))
        view_result(command);
    return status;
}

static int run_in(struct command *command, struct stele_env *env)
{
    const struct stele_cli_words *words = &command->line->words;
    struct stele_error error;
    const enum stele_err err =
        stele_quorum_recovery_open(&command->recovery, env, (const char *const *)words->items, words->count, &error);
    stele_document_init(&command->document);
    const int status =
        err == STELE_OK ? recover(command) : stele_cli_fail(command->cli, stele_cli_exit_of(err), "%s", error.text);
    stele_document_deinit(&command->document);
    stele_quorum_recovery_close(&command->recovery);
    return status;
}

static int run(const struct stele_cli *cli, void *line)
{
    struct command command = {.cli = cli, .line = line};
    struct stele_mem mem;
    if (stele_cli_is_json(cli) && !command.line->is_dry_run && !command.line->is_confirmed)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "JSON output cannot ask first: add --dry-run or --yes");
    int status = check_owner(&command);
    if (status != STELE_CLI_DONE)
        return status;
    stele_mem_init(&mem, stele_heap_source(), 0);
    struct stele_vfs *vfs = stele_vfs_posix_new(&mem);
    struct stele_loop *loop =
        vfs != NULL ? stele_loop_new(&(struct stele_loop_options){.mem = &mem, .vfs = vfs}) : NULL;
    status =
        loop != NULL ? run_in(&command, stele_loop_env(loop)) : stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    stele_loop_free(loop);
    stele_vfs_posix_free(vfs);
    return status;
}

static const struct stele_cli_option options[] = {
    {.name = "--dry-run",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, is_dry_run),
     .help = "print what may be lost and change nothing"},
    {.name = "--yes", .kind = STELE_CLI_FLAG, .at = offsetof(struct line, is_confirmed), .help = "do not ask first"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_quorum_recover = {
    .name = "quorum recover",
    .arguments = "DIR...",
    .words_min = 1,
    .words_max = STELE_RECOVERY_DIRS_MAX,
    .summary = "restore service from one node after most voters are lost for good",
    .details = "Run it on the machine of a stopped node, with that node's log directories in the order of log.dirs. It "
               "prints what may be lost, asks, and then makes the node a new cluster with one voter and one replica "
               "of each partition. The other nodes can join that cluster only with empty data directories.\n\n"
               "It refuses if the other nodes have a quorum, or if one runs and rejects its credentials. If it is "
               "interrupted, run it again.",
    .options = options,
    .line_bytes = sizeof(struct line),
    .run = run,
};
