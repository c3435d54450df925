#include "cli/cluster/cluster_layout.h"

#include <stdlib.h>
#include <string.h>

static int compare_log(const void *key, const void *item)
{
    const struct stele_partition_choice *wanted = key;
    const struct stele_log_description *log = *(const struct stele_log_description *const *)item;
    const int order = strcmp(wanted->topic, log->topic);
    return order != 0 ? order : (wanted->partition > log->partition) - (wanted->partition < log->partition);
}

/* 0 if the leader did not say. */
static int64_t bytes_of(const struct stele_log_descriptions *logs, const char *topic, int32_t partition)
{
    const struct stele_partition_choice key = {.topic = topic, .partition = partition};
    if (logs == NULL || logs->log_count == 0)
        return 0;
    const struct stele_log_description *const *found =
        bsearch(&key, logs->logs, logs->log_count, sizeof(const struct stele_log_description *), compare_log);
    return found != NULL && (*found)->code == 0 ? (*found)->bytes : 0;
}

void stele_layout_name(const struct stele_layout *layout, const struct stele_plan_partition *partition, char *out_text,
                       size_t capacity)
{
    (void)snprintf(out_text, capacity, "%s/%d", layout->topics->topics[partition->topic]->name,
                   (int)layout->partitions[partition - layout->plan.partitions]->partition);
}

bool stele_layout_has_replica(const struct stele_layout *layout, int32_t node_id)
{
    for (size_t i = 0; i < layout->plan.partition_count; i++) {
        for (size_t at = 0; at < layout->partitions[i]->replica_count; at++) {
            if (layout->partitions[i]->replicas[at] == node_id)
                return true;
        }
    }
    return false;
}

static bool allocate(struct stele_layout *layout)
{
    struct stele_plan *plan = &layout->plan;
    size_t count = 1;
    for (size_t i = 0; i < layout->topics->topic_count; i++)
        count += layout->topics->topics[i]->partition_count;
    plan->topic_count = layout->topics->topic_count;
    plan->node_count = layout->cluster->member_count;
    plan->nodes = calloc(plan->node_count + 1, sizeof(*plan->nodes));
    layout->nodes_before = calloc(plan->node_count + 1, sizeof(*plan->nodes));
    plan->partitions = calloc(count, sizeof(*plan->partitions));
    layout->partitions = calloc(count, sizeof(const struct stele_partition_description *));
    layout->targets = calloc(count, sizeof(*layout->targets));
    layout->expectations = calloc(count, sizeof(*layout->expectations));
    layout->bytes = calloc(count, sizeof(*layout->bytes));
    return plan->nodes != NULL && layout->nodes_before != NULL && plan->partitions != NULL &&
           layout->partitions != NULL && layout->targets != NULL && layout->expectations != NULL &&
           layout->bytes != NULL;
}

static int add_topic(const struct stele_cli *cli, struct stele_layout *layout, size_t index,
                     const struct stele_log_descriptions *logs)
{
    const struct stele_topic_description *topic = layout->topics->topics[index];
    for (size_t i = 0; i < topic->partition_count; i++) {
        const struct stele_partition_description *now = topic->partitions[i];
        if (now->adding_count + now->removing_count > 0)
            return stele_cli_fail(cli, STELE_CLI_FAILED,
                                  "%s/%d is being reassigned; wait for it ('stele partition reassign' shows the "
                                  "progress), or cancel it with 'stele partition reassign --cancel %s/%d'",
                                  topic->name, (int)now->partition, topic->name, (int)now->partition);
        if (now->replica_count == 0 || now->replica_count > STELE_PLAN_REPLICAS_MAX)
            return stele_cli_fail(cli, STELE_CLI_FAILED, "%s/%d has %zu replicas; a plan needs 1 to %d", topic->name,
                                  (int)now->partition, now->replica_count, STELE_PLAN_REPLICAS_MAX);
        struct stele_plan_partition *partition = &layout->plan.partitions[layout->plan.partition_count];
        *partition = (struct stele_plan_partition){
            .topic = index, .bytes = bytes_of(logs, topic->name, now->partition), .replica_count = now->replica_count};
        memcpy(partition->replicas, now->replicas, now->replica_count * sizeof(*now->replicas));
        layout->partitions[layout->plan.partition_count++] = now;
    }
    return STELE_CLI_DONE;
}

/* A node places a new replica in a log directory that has room. */
static bool is_full(const struct stele_member_description *member)
{
    return member->full_directory_count > 0 && (size_t)member->full_directory_count >= member->directory_count;
}

int stele_layout_read(const struct stele_cli *cli, struct stele_client *client, struct stele_layout *out_layout)
{
    struct stele_layout *layout = out_layout;
    struct stele_log_descriptions *logs = NULL;
    *layout = (struct stele_layout){.cluster = NULL};
    struct stele_result result = stele_cluster_describe(client, false, &layout->cluster);
    if (result.code == 0)
        result = stele_topic_describe(client, NULL, &layout->topics);
    int status = stele_cli_report_controlled(cli, &result);
    if (status != STELE_CLI_DONE)
        return status;
    if (layout->topics->hidden_count > 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "a plan needs Describe on every topic, and ACLs hide %d from this user; grant it with "
                              "'stele acl add --allow USER --operation Describe --topic \"*\"'",
                              (int)layout->topics->hidden_count);
    if (!allocate(layout))
        return stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    for (size_t i = 0; i < layout->plan.node_count; i++) {
        const struct stele_member_description *member = layout->cluster->members[i];
        layout->plan.nodes[i] = (struct stele_plan_node){
            .id = member->node_id,
            .rack = member->rack,
            .takes_replicas = !member->is_fenced && !member->is_shutting_down && !member->is_cordoned,
            .is_full = is_full(member)};
    }
    (void)stele_topic_logs(client, NULL, -1, 0, &logs); /* sizes only break ties and show progress */
    for (size_t i = 0; i < layout->topics->topic_count && status == STELE_CLI_DONE; i++)
        status = add_topic(cli, layout, i, logs);
    stele_log_descriptions_free(logs);
    if (status == STELE_CLI_DONE && !stele_plan_init(&layout->plan))
        return stele_cli_fail(cli, STELE_CLI_FAILED, "out of memory");
    memcpy(layout->nodes_before, layout->plan.nodes, layout->plan.node_count * sizeof(*layout->plan.nodes));
    return status;
}

void stele_layout_free(struct stele_layout *layout)
{
    stele_plan_deinit(&layout->plan);
    free(layout->plan.nodes);
    free(layout->plan.partitions);
    free(layout->nodes_before);
    free((void *)layout->partitions);
    free(layout->targets);
    free(layout->expectations);
    free(layout->bytes);
    stele_topic_descriptions_free(layout->topics);
    stele_cluster_description_free(layout->cluster);
}

static int64_t count_new_replicas(const struct stele_partition_description *now,
                                  const struct stele_plan_partition *next)
{
    int64_t count = (int64_t)next->replica_count;
    for (size_t i = 0; i < next->replica_count; i++) {
        for (size_t k = 0; k < now->replica_count; k++)
            count -= now->replicas[k] == next->replicas[i];
    }
    return count;
}

int stele_layout_list_moves(const struct stele_cli *cli, struct stele_layout *layout, struct stele_document *document)
{
    cJSON *list = cJSON_GetObjectItemCaseSensitive(document->root, "moves");
    if (list == NULL)
        list = stele_document_list(document, document->root, "moves");
    for (size_t i = 0; i < layout->plan.partition_count; i++) {
        const struct stele_plan_partition *next = &layout->plan.partitions[i];
        const struct stele_partition_description *now = layout->partitions[i];
        const char *topic = layout->topics->topics[next->topic]->name;
        if (now->replica_count == next->replica_count &&
            memcmp(now->replicas, next->replicas, now->replica_count * sizeof(*now->replicas)) == 0)
            continue;
        if (now->leader_id < 0)
            return stele_cli_fail(
                cli, STELE_CLI_FAILED,
                "%s/%d has no leader to copy from; start its replicas. If they are gone for good, give up "
                "the records that only they have: run 'stele partition reassign %s/%d=NODE' with a running node if "
                "none has a replica, then 'stele partition elect --unclean %s/%d'",
                topic, (int)now->partition, topic, (int)now->partition, topic, (int)now->partition);
        const int64_t bytes = next->bytes * count_new_replicas(now, next);
        layout->bytes[layout->move_count] = bytes;
        layout->expectations[layout->move_count] =
            (struct stele_partition_expectation){.topic_id = layout->topics->topics[next->topic]->topic_id,
                                                 .replicas = now->replicas,
                                                 .replica_count = now->replica_count};
        layout->targets[layout->move_count++] = (struct stele_partition_wish){.topic = topic,
                                                                              .partition = now->partition,
                                                                              .replicas = next->replicas,
                                                                              .replica_count = next->replica_count};
        cJSON *row = stele_document_row(document, list);
        stele_document_text(document, row, "topic", topic);
        stele_document_number(document, row, "partition", now->partition);
        stele_document_numbers(document, row, "from", now->replicas, now->replica_count);
        stele_document_numbers(document, row, "to", next->replicas, next->replica_count);
        stele_document_number(document, row, "bytes", bytes);
    }
    return STELE_CLI_DONE;
}

void stele_layout_warn_of_racks(const struct stele_cli *cli, const struct stele_layout *layout)
{
    char first[300] = "";
    size_t count = 0;
    for (size_t i = 0; i < layout->plan.partition_count; i++) {
        const struct stele_plan_partition *next = &layout->plan.partitions[i];
        const struct stele_partition_description *now = layout->partitions[i];
        if (stele_plan_rack_count(&layout->plan, next->replicas, next->replica_count) <
                stele_plan_rack_count(&layout->plan, now->replicas, now->replica_count) &&
            count++ == 0)
            stele_layout_name(layout, next, first, sizeof(first));
    }
    if (count > 0)
        (void)stele_cli_fail(cli, STELE_CLI_DONE,
                             "warning: the plan puts %zu partition%s into fewer racks, such as %s, because no node of "
                             "another rack can take a replica; when one can, run 'stele cluster rebalance'",
                             count, count == 1 ? "" : "s", first);
}

void stele_layout_list_nodes(const struct stele_layout *layout, struct stele_document *document)
{
    cJSON *list = stele_document_list(document, document->root, "nodes");
    for (size_t i = 0; i < layout->plan.node_count; i++) {
        const struct stele_plan_node *before = &layout->nodes_before[i], *after = &layout->plan.nodes[i];
        cJSON *row = stele_document_row(document, list);
        stele_document_number(document, row, "node", before->id);
        stele_document_text(document, row, "rack", before->rack[0] != 0 ? before->rack : NULL);
        stele_document_number(document, row, "replicas_before", before->replicas);
        stele_document_number(document, row, "replicas_after", after->replicas);
        stele_document_number(document, row, "leaders_before", before->leaders);
        stele_document_number(document, row, "leaders_after", after->leaders);
    }
}

void stele_layout_view(const struct stele_cli *cli, const struct stele_document *document)
{
    static const struct stele_view_column moves[] = {
        {"topic", "TOPIC", STELE_VIEW_TEXT}, {"partition", "PARTITION", STELE_VIEW_COUNT},
        {"from", "FROM", STELE_VIEW_TEXT},   {"to", "TO", STELE_VIEW_TEXT},
        {"bytes", "COPY", STELE_VIEW_SIZE},  {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column nodes[] = {{"node", "NODE", STELE_VIEW_COUNT},
                                                     {"rack", "RACK", STELE_VIEW_TEXT},
                                                     {"replicas_before", "REPLICAS", STELE_VIEW_COUNT},
                                                     {"replicas_after", "AFTER", STELE_VIEW_COUNT},
                                                     {"leaders_before", "PREFERRED LEADERS", STELE_VIEW_COUNT},
                                                     {"leaders_after", "AFTER", STELE_VIEW_COUNT},
                                                     {NULL, NULL, STELE_VIEW_TEXT}};
    const cJSON *list = cJSON_GetObjectItemCaseSensitive(document->root, "moves");
    stele_view_table(stdout, list, moves, cli->is_exact);
    (void)puts(cJSON_GetArraySize(list) > 0 ? "" : "No replica has to move.\n");
    stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(document->root, "nodes"), nodes, cli->is_exact);
    (void)fflush(stdout);
}
