/* The cluster's nodes, its quorum, the doctor's report, and the counters for the charts. */
#include "client/admin_select.h"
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

static void add_node(struct stele_console_call *call, cJSON *list, const struct stele_member_description *member)
{
    struct stele_document *document = call->document;
    struct stele_node_description *node = NULL;
    struct stele_result result = member->is_fenced
                                     ? (struct stele_result){.code = STELE_UNREACHABLE, .text = "the node is fenced"}
                                     : stele_console_need_time(call);
    if (result.code == 0)
        result = stele_client__node_metrics(call->client, member->node_id, METRICS_TIMEOUT_MS, &node);
    cJSON *row = stele_document_row(document, list);
    stele_document_number(document, row, "node", member->node_id);
    stele_document_text(document, row, "error", node == NULL ? result.text : NULL);
    stele_document_known(document, row, "uptime_ms", node == NULL ? -1 : node->uptime_ms);
    cJSON *metrics = stele_document_object(document, row, "metrics");
    for (size_t i = 0; node != NULL && i < node->metric_count; i++) {
        if (is_charted(node->metrics[i]->name))
            stele_document_number(document, metrics, node->metrics[i]->name, node->metrics[i]->value);
    }
    stele_node_description_free(node);
}

struct stele_result stele_console_metrics(struct stele_console_call *call)
{
    struct stele_cluster_description *cluster = NULL;
    struct stele_result result = stele_cluster_describe(call->client, true, &cluster);
    cJSON *list = stele_document_list(call->document, call->document->root, "nodes");
    for (size_t i = 0; result.code == 0 && i < cluster->member_count; i++)
        add_node(call, list, cluster->members[i]);
    stele_cluster_description_free(cluster);
    return result;
}
