/* topic describe: what the metadata says of topics, with what the leaders say of their partitions. */
#include "base/err.h"
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "json/topics.h"
#include "json/verdicts.h"

#include <string.h>

struct describe {
    struct stele_cli_words words;
    bool only_ailing, only_under_replicated, only_unavailable, with_internal;
};

/* Logs in the order of topics and partitions, of which each is asked for once, in that order. */
struct cursor {
    const struct stele_log_descriptions *logs;
    size_t at;
};

/* NULL: nobody tells of it. */
static const struct stele_log_description *find_log(struct cursor *cursor, const char *topic, int32_t partition)
{
    for (; cursor->logs != NULL && cursor->at < cursor->logs->log_count; cursor->at++) {
        const struct stele_log_description *log = cursor->logs->logs[cursor->at];
        int order = strcmp(log->topic, topic);
        if (order == 0 && log->partition == partition)
            return log;
        if (order > 0 || (order == 0 && log->partition > partition))
            return NULL;
    }
    return NULL;
}

static bool is_ailing(const struct stele_partition_description *partition, const struct stele_log_description *log)
{
    return partition->code != 0 || partition->leader_id < 0 ||
           stele_verdict_of_replicas(partition, false).lacks_replica || partition->is_recovering ||
           partition->adding_count > 0 || log == NULL || log->code != 0;
}

static bool has_filter(const struct describe *options)
{
    return options->only_ailing || options->only_under_replicated || options->only_unavailable;
}

static bool matches(const struct describe *options, const struct stele_partition_description *partition,
                    const struct stele_log_description *log)
{
    return (options->only_ailing && is_ailing(partition, log)) ||
           (options->only_under_replicated && stele_verdict_of_replicas(partition, false).lacks_replica) ||
           (options->only_unavailable && (partition->leader_id < 0 || log == NULL || log->code != 0));
}

static void add_topic(struct stele_document *document, cJSON *list, const struct stele_topic_description *topic,
                      struct cursor *cursor, const struct describe *options)
{
    cJSON *partitions = has_filter(options) ? NULL : stele_json_topic(document, list, topic);
    for (size_t i = 0; i < topic->partition_count; i++) {
        const struct stele_partition_description *partition = topic->partitions[i];
        const struct stele_log_description *log = find_log(cursor, topic->name, partition->partition);
        if (has_filter(options) && !matches(options, partition, log))
            continue;
        if (partitions == NULL)
            partitions = stele_json_topic(document, list, topic);
        stele_json_partition(document, partitions, partition, log);
    }
}

/* Of one topic, or of all: the logs that its leaders tell of. Without them there is less to show. */
static int ask_logs(const struct stele_cli *cli, struct stele_client *client, const char *topic,
                    struct stele_log_descriptions **out_logs)
{
    struct stele_result result = stele_topic_logs(client, topic, -1, 0, out_logs);
    return stele_cli_report(cli, &result);
}

static int add_topics(const struct stele_cli *cli, struct stele_client *client, const struct describe *options,
                      const struct stele_topic_descriptions *topics, struct stele_document *document)
{
    struct stele_log_descriptions *all = NULL;
    bool is_all = options->words.count == 0;
    int status = is_all && topics->topic_count > 0 ? ask_logs(cli, client, NULL, &all) : STELE_CLI_DONE;
    cJSON *list = stele_document_list(document, document->root, "topics");
    struct cursor cursor_of_all = {.logs = all};
    for (size_t i = 0; i < topics->topic_count; i++) {
        const struct stele_topic_description *topic = topics->topics[i];
        struct stele_log_descriptions *logs = NULL;
        int one = STELE_CLI_DONE;
        if (is_all && topic->is_internal && !options->with_internal && !has_filter(options))
            continue;
        if (topic->code == STELE_UNKNOWN_TOPIC_OR_PARTITION)
            one = stele_cli_fail(cli, STELE_CLI_MISSING, "there is no topic '%s'; see stele topic list", topic->name);
        else if (topic->code != 0)
            one = stele_cli_fail(cli, stele_cli_exit_of(topic->code), "%s: %s", topic->name, topic->text);
        else {
            one = is_all ? STELE_CLI_DONE : ask_logs(cli, client, topic->name, &logs);
            struct cursor cursor = {.logs = logs};
            add_topic(document, list, topic, is_all ? &cursor_of_all : &cursor, options);
        }
        stele_log_descriptions_free(logs);
        status = one != STELE_CLI_DONE ? one : status;
    }
    stele_log_descriptions_free(all);
    return status;
}

static void view_topics(const struct stele_cli *cli, const cJSON *list)
{
    static const struct stele_view_column fields[] = {{"name", "topic", STELE_VIEW_TEXT},
                                                      {"id", "id", STELE_VIEW_TEXT},
                                                      {"mirror", "read-only copy by mirror", STELE_VIEW_TEXT},
                                                      {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column setting_columns[] = {
        {"name", "SETTING", STELE_VIEW_TEXT}, {"value", "VALUE", STELE_VIEW_TEXT}, {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column columns[] = {{"partition", "PARTITION", STELE_VIEW_COUNT},
                                                       {"leader", "LEADER", STELE_VIEW_COUNT},
                                                       {"leader_epoch", "LEADER EPOCH", STELE_VIEW_COUNT},
                                                       {"partition_epoch", "PARTITION EPOCH", STELE_VIEW_COUNT},
                                                       {"replicas", "REPLICAS", STELE_VIEW_TEXT},
                                                       {"lag", "LAG", STELE_VIEW_TEXT},
                                                       {"isr", "ISR", STELE_VIEW_TEXT},
                                                       {"elr", "ELR", STELE_VIEW_TEXT},
                                                       {"last_known_elr", "LAST KNOWN ELR", STELE_VIEW_TEXT},
                                                       {"adding", "ADDING", STELE_VIEW_TEXT},
                                                       {"removing", "REMOVING", STELE_VIEW_TEXT},
                                                       {"log_start_offset", "LOG START", STELE_VIEW_COUNT},
                                                       {"local_start_offset", "LOCAL START", STELE_VIEW_COUNT},
                                                       {"bucket_end_offset", "BUCKET END", STELE_VIEW_COUNT},
                                                       {"high_watermark", "HIGH WATERMARK", STELE_VIEW_COUNT},
                                                       {"log_end_offset", "LOG END", STELE_VIEW_COUNT},
                                                       {"error", "ERROR", STELE_VIEW_TEXT},
                                                       {"bucket_failure", "BUCKET ERROR", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const cJSON *topic;
    cJSON_ArrayForEach(topic, list)
    {
        const cJSON *settings = cJSON_GetObjectItemCaseSensitive(topic, "settings");
        if (topic->prev != NULL && topic != list->child)
            puts("");
        stele_view_fields(stdout, topic, fields, cli->is_exact);
        if (cJSON_GetArraySize(settings) > 0)
            puts("");
        stele_view_table(stdout, settings, setting_columns, cli->is_exact);
        puts("");
        stele_view_table(stdout, cJSON_GetObjectItemCaseSensitive(topic, "partitions"), columns, cli->is_exact);
    }
}

static int run_describe(const struct stele_cli *cli, void *line)
{
    const struct describe *options = line;
    const char *wanted[STELE_CLI_LIST_MAX + 1] = {NULL};
    struct stele_topic_descriptions *topics = NULL;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    for (int i = 0; i < options->words.count; i++)
        wanted[i] = options->words.items[i];
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result = stele_topic_describe(client, options->words.count == 0 ? NULL : wanted, &topics);
    int called = status = stele_cli_report(cli, &result);
    stele_document_init(&document);
    if (called == STELE_CLI_DONE) {
        stele_cli_warn_of_hidden_topics(cli, topics);
        status = add_topics(cli, client, options, topics, &document);
    }
    stele_topic_descriptions_free(topics);
    stele_client_free(client);
    if (called == STELE_CLI_DONE && !stele_document_print(&document, cli, &status))
        view_topics(cli, cJSON_GetObjectItemCaseSensitive(document.root, "topics"));
    stele_document_deinit(&document);
    return status;
}

static const struct stele_cli_option describe_options[] = {
    {.name = "--under-replicated",
     .synonym = "--under-replicated-partitions",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct describe, only_under_replicated),
     .help = "only partitions whose ISR is smaller than the replication factor"},
    {.name = "--unavailable",
     .synonym = "--unavailable-partitions",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct describe, only_unavailable),
     .help = "only partitions that have no leader, or whose leader does not serve them"},
    {.name = "--unhealthy",
     .synonym = "--ailing",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct describe, only_ailing),
     .help = "only partitions that are under-replicated, unavailable, recovering or being reassigned"},
    {.name = "--internal",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct describe, with_internal),
     .help = "without TOPIC, also show internal topics, such as __consumer_offsets"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_topic_describe = {
    .name = "topic describe",
    .arguments = "[TOPIC...]",
    .words_max = STELE_CLI_LIST_MAX,
    .summary = "show the leaders, replicas, ISRs, offsets and overridden settings of topics",
    .details =
        "Without TOPIC, shows every topic that is not internal. The filters include internal topics, and "
        "several filters show the partitions that match any of them.\n\nThe first of the REPLICAS is the "
        "preferred leader. LAG is the number of records by which each replica is behind the leader, in the same "
        "order, or ? if that is unknown. ISR lists the in-sync replicas. ELR lists the eligible leader "
        "replicas, which are out of sync but have every committed record. Consumers can read from LOG START to "
        "the HIGH WATERMARK. Records from there to LOG END are not yet committed. A tiered topic reads the records "
        "below LOCAL START from the bucket, and has uploaded those below BUCKET END.\n\n'stele config describe "
        "--topic TOPIC' also shows inherited settings, and 'stele log explain TOPIC' shows the segments.",
    .options = describe_options,
    .line_bytes = sizeof(struct describe),
    .run = run_describe,
};
