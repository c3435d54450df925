/* The cluster's nodes, its quorum, the doctor's report, the disks, and the counters for the charts. */
#include "client/admin/admin_select.h"
#include "client/core/client_internal.h"
#include "console/call.h"
#include "json/cluster.h"

#include <string.h>

/* A live node responds within milliseconds, and a frozen one must not stall the charts of the others. */
enum { METRICS_TIMEOUT_MS = 1000 };

/* Prefers the leader's view. Without a leader, what this node knows is still worth showing. */
struct stele_result stele_console_quorum(struct stele_console_call *call)
{
    struct stele_quorum_description *local = NULL, *leader = NULL;
    struct stele_result result = stele_quorum_describe(call->client, true, &local);
    if (result.code != 0)
        return result;
    if (local->leader_id >= 0 && local->leader_id != local->node_id && stele_console_need_time(call).code == 0)
        (void)stele_quorum_describe(call->client, false, &leader);
    stele_json_quorum(call->document, leader != NULL ? leader : local);
    stele_quorum_description_free(leader);
    stele_quorum_description_free(local);
    return result;
}

struct stele_result stele_console_cluster(struct stele_console_call *call)
{
    struct stele_cluster_description *local = NULL, *controller = NULL;
    struct stele_topic_descriptions *topics = NULL;
    struct stele_result result = stele_cluster_describe(call->client, true, &local);
    if (result.code == 0)
        result = stele_console_need_time(call);
    if (result.code == 0)
        result = stele_topic_describe(call->client, NULL, &topics);
    if (result.code == 0) {
        if (local->controller_id >= 0 && stele_console_need_time(call).code == 0)
            (void)stele_cluster_describe(call->client, false, &controller);
        stele_json_cluster(call->document, controller != NULL ? controller : local, topics);
        stele_document_flag(call->document, call->document->root, "local", controller == NULL);
    }
    stele_topic_descriptions_free(topics);
    stele_cluster_description_free(controller);
    stele_cluster_description_free(local);
    return result;
}

struct stele_result stele_console_doctor(struct stele_console_call *call)
{
    stele_document_deinit(call->document);
    return call->request->doctor(call->request, &call->document->root);
}

static bool is_charted(const char *name)
{
    static const char *const prefixes[] = {
        "stele_log_appended_bytes_total", "stele_log_read_bytes_total", "stele_replication_",
        "stele_requests_total",           "stele_request_errors_total", "stele_request_us_",
        "stele_request_append_us_",       "stele_log_flush_us_"};
    for (size_t i = 0; i < STELE_ARRAY_LEN(prefixes); i++) {
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    }
    return false;
}

/* Adds what one node has reported to its row. `node` is NULL if it did not respond. */
typedef void node_view(struct stele_console_call *call, cJSON *row, const struct stele_node_description *node);

static void add_counters(struct stele_console_call *call, cJSON *row, const struct stele_node_description *node)
{
    struct stele_document *document = call->document;
    stele_document_known(document, row, "uptime_ms", node == NULL ? -1 : node->uptime_ms);
    cJSON *metrics = stele_document_object(document, row, "metrics");
    for (size_t i = 0; node != NULL && i < node->metric_count; i++) {
        if (is_charted(node->metrics[i]->name))
            stele_document_number(document, metrics, node->metrics[i]->name, node->metrics[i]->value);
    }
}

static void add_directories(struct stele_console_call *call, cJSON *row, const struct stele_node_description *node)
{
    struct stele_placed_replicas *placed = NULL;
    cJSON *list = stele_document_list(call->document, row, "directories");
    if (node != NULL && stele_console_need_time(call).code == 0) /* without the replicas, the size is null */
        (void)stele_replicas_describe(call->client, node->node_id, NULL, &placed);
    for (size_t d = 0; node != NULL && d < node->directory_count; d++) {
        int64_t bytes = placed != NULL && !node->directories[d]->is_offline ? 0 : -1;
        for (size_t i = 0; placed != NULL && bytes >= 0 && i < placed->replica_count; i++) {
            if (strcmp(placed->replicas[i]->directory, node->directories[d]->path) == 0)
                bytes += stele_max_i64(placed->replicas[i]->bytes, 0);
        }
        stele_document_known(call->document, stele_json_directory(call->document, list, node->directories[d]), "bytes",
                             bytes);
    }
    stele_placed_replicas_free(placed);
}

static void add_node(struct stele_console_call *call, cJSON *list, const struct stele_member_description *member,
                     node_view *view)
{
    struct stele_node_description *node = NULL;
    struct stele_result result =
        member->is_fenced ? stele_client__failure(STELE_UNREACHABLE, "the node is fenced%s",
                                                  member->is_disk_hung ? " because a disk does not respond" : "")
                          : stele_console_need_time(call);
    if (result.code == 0)
        result = stele_client__node_metrics(call->client, member->node_id, METRICS_TIMEOUT_MS, &node);
    cJSON *row = stele_document_row(call->document, list);
    stele_document_number(call->document, row, "node", member->node_id);
    stele_document_text(call->document, row, "error", node == NULL ? result.text : NULL);
    view(call, row, node);
    stele_node_description_free(node);
}

static struct stele_result add_nodes(struct stele_console_call *call, node_view *view)
{
    struct stele_cluster_description *cluster = NULL;
    struct stele_result result = stele_cluster_describe(call->client, true, &cluster);
    cJSON *list = stele_document_list(call->document, call->document->root, "nodes");
    for (size_t i = 0; result.code == 0 && i < cluster->member_count; i++)
        add_node(call, list, cluster->members[i], view);
    stele_cluster_description_free(cluster);
    return result;
}

struct stele_result stele_console_metrics(struct stele_console_call *call)
{
    return add_nodes(call, add_counters);
}

struct stele_result stele_console_disks(struct stele_console_call *call)
{
    return add_nodes(call, add_directories);
}
