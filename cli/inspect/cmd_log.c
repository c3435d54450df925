/* log explain: what lies on disk of a partition, why, and how long. */
#include "cli/common/document.h"
#include "cli/common/options.h"
#include "storage/files/history.h"
#include "json/logs.h"

#include <stdlib.h>
#include <string.h>

struct explain {
    struct stele_cli_words words;
    int64_t events;
};

static void view_part(const struct stele_cli *cli, const cJSON *list, const char *title,
                      const struct stele_view_column *columns)
{
    if (cJSON_GetArraySize(list) == 0)
        return;
    printf("\n%s\n", title);
    stele_view_table(stdout, list, columns, cli->is_exact);
}

static const struct stele_view_column fields[] = {{"topic", "topic", STELE_VIEW_TEXT},
                                                  {"partition", "partition", STELE_VIEW_TEXT},
                                                  {"directory", "directory", STELE_VIEW_TEXT},
                                                  {"log_start_offset", "log start offset", STELE_VIEW_TEXT},
                                                  {"log_end_offset", "log end offset", STELE_VIEW_TEXT},
                                                  {"high_watermark", "high watermark", STELE_VIEW_TEXT},
                                                  {"last_stable_offset", "last stable offset", STELE_VIEW_TEXT},
                                                  {"recovery_point", "recovery point", STELE_VIEW_TEXT},
                                                  {"leader_epoch", "leader epoch", STELE_VIEW_TEXT},
                                                  {"bytes", "size", STELE_VIEW_SIZE},
                                                  {"segment_count", "segments", STELE_VIEW_TEXT},
                                                  {"producer_count", "producers", STELE_VIEW_TEXT},
                                                  {NULL, NULL, STELE_VIEW_TEXT}};

static const struct stele_view_column size_columns[] = {{"base_offset", "BASE OFFSET", STELE_VIEW_COUNT},
                                                        {"next_offset", "NEXT OFFSET", STELE_VIEW_COUNT},
                                                        {"first_timestamp", "FIRST TIMESTAMP", STELE_VIEW_TIME},
                                                        {"largest_timestamp", "MAX TIMESTAMP", STELE_VIEW_TIME},
                                                        {"bytes", "SIZE", STELE_VIEW_SIZE},
                                                        {"offset_index_bytes", "OFFSET INDEX", STELE_VIEW_SIZE},
                                                        {"offset_index_entries", "ENTRIES", STELE_VIEW_COUNT},
                                                        {"time_index_bytes", "TIME INDEX", STELE_VIEW_SIZE},
                                                        {"time_index_entries", "ENTRIES", STELE_VIEW_COUNT},
                                                        {"txn_index_bytes", "TXN INDEX", STELE_VIEW_SIZE},
                                                        {"manifest_bytes", "IN MANIFEST", STELE_VIEW_SIZE},
                                                        {NULL, NULL, STELE_VIEW_TEXT}};

static const struct stele_view_column why_columns[] = {{"base_offset", "BASE OFFSET", STELE_VIEW_COUNT},
                                                       {"rolled_because", "ROLLED BECAUSE", STELE_VIEW_TEXT},
                                                       {"delete_at", "DELETE AT", STELE_VIEW_TIME},
                                                       {"kept_because", "RETAINED BY", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};

static const struct stele_view_column damage_columns[] = {{"first_offset", "FIRST OFFSET", STELE_VIEW_COUNT},
                                                          {"last_offset", "LAST OFFSET", STELE_VIEW_COUNT},
                                                          {"segment", "SEGMENT", STELE_VIEW_COUNT},
                                                          {"pos", "POSITION", STELE_VIEW_COUNT},
                                                          {NULL, NULL, STELE_VIEW_TEXT}};

static const struct stele_view_column event_columns[] = {
    {"time", "TIME", STELE_VIEW_TIME},  {"kind", "EVENT", STELE_VIEW_TERM},    {"offset", "OFFSET", STELE_VIEW_COUNT},
    {"bytes", "SIZE", STELE_VIEW_SIZE}, {"reason", "REASON", STELE_VIEW_TEXT}, {NULL, NULL, STELE_VIEW_TEXT}};

static const struct stele_view_column compaction_fields[] = {
    {"state", "cleaner", STELE_VIEW_TEXT},
    {"explanation", "because", STELE_VIEW_TEXT},
    {"next_clean_at", "next pass", STELE_VIEW_TIME},
    {"cleaned_offset", "cleaned before", STELE_VIEW_TEXT},
    {"first_uncleanable_offset", "cleanable before", STELE_VIEW_TEXT},
    {"clean_bytes", "clean", STELE_VIEW_SIZE},
    {"dirty_bytes", "dirty", STELE_VIEW_SIZE},
    {"dirty_percent", "dirty percent", STELE_VIEW_TEXT},
    {"all_cleaned_offset", "all replicas cleaned before", STELE_VIEW_TEXT},
    {"held_tombstone_offset", "tombstones held from", STELE_VIEW_TEXT},
    {"holding_replicas", "tombstones held by nodes", STELE_VIEW_TEXT},
    {"last_clean_at", "last pass", STELE_VIEW_TIME},
    {"last_duration_ms", "  duration", STELE_VIEW_SPAN_MS},
    {"last_bytes_before", "  size before", STELE_VIEW_SIZE},
    {"last_bytes_after", "  size after", STELE_VIEW_SIZE},
    {"last_records_removed", "  records removed", STELE_VIEW_COUNT},
    {"last_tombstones_removed", "  tombstones removed", STELE_VIEW_COUNT},
    {NULL, NULL, STELE_VIEW_TEXT}};

static const struct stele_view_column replica_columns[] = {{"node", "NODE", STELE_VIEW_COUNT},
                                                           {"cleaned_offset", "CLEANED BEFORE", STELE_VIEW_COUNT},
                                                           {"in_isr", "IN ISR", STELE_VIEW_TEXT},
                                                           {NULL, NULL, STELE_VIEW_TEXT}};

static void view_compaction(const struct stele_cli *cli, const cJSON *compaction)
{
    if (compaction == NULL)
        return;
    printf("\nCompaction\n");
    stele_view_fields(stdout, compaction, compaction_fields, cli->is_exact);
    view_part(cli, cJSON_GetObjectItemCaseSensitive(compaction, "replicas"), "Compaction by replica", replica_columns);
}

static void view_bucket(const struct stele_cli *cli, const cJSON *bucket)
{
    static const struct stele_view_column bucket_fields[] = {
        {"use", "used as", STELE_VIEW_TEXT},
        {"start_offset", "start offset", STELE_VIEW_TEXT},
        {"end_offset", "end offset", STELE_VIEW_TEXT},
        {"bytes", "size", STELE_VIEW_SIZE},
        {"local_start_offset", "local log starts at", STELE_VIEW_TEXT},
        {"waiting_offsets", "offsets to upload", STELE_VIEW_TEXT},
        {"waiting_bytes", "size to upload", STELE_VIEW_SIZE},
        {"failure", "last failure", STELE_VIEW_TEXT},
        {NULL, NULL, STELE_VIEW_TEXT}};
    if (bucket == NULL)
        return;
    printf("\nBucket\n");
    stele_view_fields(stdout, bucket, bucket_fields, cli->is_exact);
}

static void view_logs(const struct stele_cli *cli, const cJSON *list)
{
    const cJSON *log;
    cJSON_ArrayForEach(log, list)
    {
        const cJSON *segments = cJSON_GetObjectItemCaseSensitive(log, "segments");
        if (log != list->child)
            puts("\n");
        stele_view_fields(stdout, log, fields, cli->is_exact);
        view_bucket(cli, cJSON_GetObjectItemCaseSensitive(log, "bucket"));
        view_compaction(cli, cJSON_GetObjectItemCaseSensitive(log, "compaction"));
        view_part(cli, segments, "Segments", size_columns);
        view_part(cli, segments, "Rolls and retention", why_columns);
        view_part(cli, cJSON_GetObjectItemCaseSensitive(log, "damages"), "Corrupt ranges", damage_columns);
        view_part(cli, cJSON_GetObjectItemCaseSensitive(log, "events"), "Events", event_columns);
    }
}

/* Leaves the latest events in place; cuts, damage and what was rebuilt always stay. */
static void drop_events(const cJSON *list, int64_t count_max)
{
    const cJSON *log;
    cJSON_ArrayForEach(log, list)
    {
        cJSON *events = cJSON_GetObjectItemCaseSensitive(log, "events");
        int64_t left = cJSON_GetArraySize(events) - count_max;
        cJSON *event = events == NULL ? NULL : events->child, *next;
        for (; event != NULL && left > 0; event = next, left--) {
            const cJSON *kind = cJSON_GetObjectItemCaseSensitive(event, "kind");
            next = event->next;
            if (cJSON_IsString(kind) &&
                (strcmp(kind->valuestring, "roll") == 0 || strcmp(kind->valuestring, "delete") == 0 ||
                 strcmp(kind->valuestring, "clean") == 0))
                cJSON_Delete(cJSON_DetachItemViaPointer(events, event));
        }
    }
}

/* False also if the configs cannot be read. */
static bool rolls_by_lag(struct stele_client *client, const char *topic)
{
    static const char *const names[] = {"max.compaction.lag.ms", "segment.ms", NULL};
    struct stele_config *config = NULL;
    long long ms[2] = {0, 0};
    const struct stele_result result = stele_config_describe(client, STELE_CONFIG_TOPIC, topic, names, 0, &config);
    for (size_t i = 0; result.code == 0 && i < config->setting_count; i++) {
        if (config->settings[i]->value != NULL)
            ms[strcmp(config->settings[i]->name, names[0]) != 0] = strtoll(config->settings[i]->value, NULL, 10);
    }
    stele_config_free(config);
    return ms[0] > 0 && ms[0] < ms[1];
}

/* A log's history records every roll by time as one for segment.ms, and not which limit applied then. */
static void name_lag(const cJSON *list, const char *part, const char *key)
{
    const cJSON *log, *row;
    cJSON_ArrayForEach(log, list)
    {
        cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(log, part))
        {
            cJSON *reason = cJSON_GetObjectItemCaseSensitive(row, key);
            if (cJSON_IsString(reason) && strcmp(reason->valuestring, stele_reason_text(STELE_REASON_TIME)) == 0)
                (void)cJSON_SetValuestring(reason, "age limit reached (now max.compaction.lag.ms)");
        }
    }
}

static int run_explain(const struct stele_cli *cli, void *line)
{
    const struct explain *explain = line;
    struct stele_log_descriptions *logs = NULL;
    struct stele_cli_partition which;
    struct stele_document document;
    int status = STELE_CLI_DONE;
    if (!stele_cli_partition(explain->words.items[0], &which))
        return stele_cli_fail(cli, STELE_CLI_USAGE, "%s: want TOPIC or TOPIC/PARTITION", explain->words.items[0]);
    struct stele_client *client = stele_cli_client(cli, &status);
    if (client == NULL)
        return status;
    struct stele_result result =
        stele_topic_logs(client, which.topic, which.partition, STELE_LOG_WITH_SEGMENTS | STELE_LOG_WITH_EPOCHS, &logs);
    int called = status = stele_cli_report(cli, &result);
    stele_document_init(&document);
    cJSON *list = stele_document_list(&document, document.root, "logs");
    bool is_compacted = false;
    for (size_t i = 0; called == STELE_CLI_DONE && i < logs->log_count; i++) {
        const struct stele_log_description *log = logs->logs[i];
        is_compacted |= log->compaction != NULL;
        if (log->code == 0)
            stele_json_log(&document, list, log);
        else
            status =
                stele_cli_fail(cli, stele_cli_exit_of(log->code), "%s/%d: %s", log->topic, log->partition, log->text);
    }
    if (is_compacted && !stele_cli_is_json(cli) && rolls_by_lag(client, which.topic)) {
        name_lag(list, "segments", "rolled_because");
        name_lag(list, "events", "reason");
    }
    stele_log_descriptions_free(logs);
    stele_client_free(client);
    if (called == STELE_CLI_DONE && !stele_document_print(&document, cli, &status)) {
        drop_events(list, explain->events);
        view_logs(cli, list);
    }
    stele_document_deinit(&document);
    return status;
}

static const struct explain initial = {.events = 20};

static const struct stele_cli_option options[] = {
    {.name = "--events",
     .value = "COUNT",
     .kind = STELE_CLI_NUMBER,
     .at = offsetof(struct explain, events),
     .max = INT32_MAX,
     .help = "the number of recent events in the table (20); truncations and corruption are always shown"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_log_explain = {
    .name = "log explain",
    .arguments = "TOPIC[/PARTITION]",
    .words_min = 1,
    .words_max = 1,
    .only_reads_argument = true,
    .summary = "show a partition's segments, why each rolled, and when it will be deleted",
    .details = "Shows the log's offsets, its segments, and its truncations, corrupt ranges, index rebuilds, rolls and "
               "deletions with their reasons. DELETE AT is an estimate from the current settings and rates. For a "
               "compacted log it also shows the last pass of the cleaner, when the next one runs or why not, and which "
               "replicas keep tombstones from being removed. For a tiered or backed-up log it shows what the bucket "
               "holds; the size and the segments are those of the local log.",
    .options = options,
    .line_bytes = sizeof(struct explain),
    .initial = &initial,
    .run = run_explain,
};
