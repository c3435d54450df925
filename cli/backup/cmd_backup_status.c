/* backup status: compares the newest snapshot in the bucket with the high watermarks. */
#include "base/plural.h"
#include "cli/backup/backup_find.h"
#include "cli/backup/backup_wait.h"
#include "cli/backup/superseded.h"
#include "cli/common/missing_objects.h"
#include "host/system/clock.h"

#include <string.h>

enum state { FAILING, UNKNOWN, MISSING, BEHIND, CURRENT, STATE_COUNT }; /* of a topic, the worst first */
enum { SHOWN_MAX = 20 };

static const char *const state_names[] = {"failing", "unknown", "missing", "behind", "current"};

struct line {
    struct stele_cli_words words;
    const char *accepted_path;
    bool shows_all;
};

struct command {
    struct stele_client *client;
    struct stele_backup_description *backup;
    struct stele_document document;
    cJSON *superseded, *missing;
    const cJSON *accepted;               /* the list of --accept-loss; NULL: none */
    int64_t unaccepted_count;            /* superseded backups that it lacks */
    int64_t lost_offsets, unknown_count; /* the latter counts partitions */
    int64_t failing_count;               /* partitions whose leader reports a failure */
    char failure[800];                   /* of the first of them */
    int64_t missing_count;               /* partitions with missing objects */
    char first_missing[900];
    int topic_counts[STATE_COUNT];
    bool is_unfindable; /* a restore would not find the latest snapshot */
};

/* -1: not known. */
static int64_t offset_of(const struct stele_offsets *offsets, size_t number)
{
    const bool is_known =
        offsets != NULL && number < offsets->partition_count && offsets->partitions[number]->code == 0;
    return is_known ? offsets->partitions[number]->offset : -1;
}

static void add_superseded(struct command *command, const struct stele_log_description *log, const char *topic)
{
    const struct stele_superseded loss = {.topic = topic,
                                          .partition = log->partition,
                                          .log_end_offset = log->tier->superseded_offset,
                                          .backup_end_offset = log->tier->superseded_end_offset,
                                          .kept_until_ms = log->tier->superseded_until_ms};
    const bool is_accepted = stele_superseded_is_listed(command->accepted, &loss);
    cJSON *row = stele_superseded_add(&command->document, command->superseded, &loss);
    stele_document_flag(&command->document, row, "accepted", is_accepted);
    command->unaccepted_count += !is_accepted;
}

/* Returns how many of the offsets that the snapshot names are in missing objects. */
static int64_t add_missing(struct command *command, const struct stele_log_description *log,
                           const struct stele_backup_topic *topic)
{
    const struct stele_missing_range range = stele_missing_range_of(log);
    if (!stele_missing_add(&command->document, command->missing, log))
        return 0;
    if (command->missing_count++ == 0)
        (void)snprintf(command->first_missing, sizeof(command->first_missing), "%s-%d, offsets %lld to %lld: %s",
                       topic->name, (int)log->partition, (long long)range.offset, (long long)range.end_offset - 1,
                       log->tier->failure);
    const int64_t saved_end = (size_t)log->partition < topic->partition_count ? topic->end_offsets[log->partition] : 0;
    return stele_max_i64(
        stele_min_i64(range.end_offset, saved_end) - stele_max_i64(range.offset, log->log_start_offset), 0);
}

/* The controller knows only of its own requests to the bucket. Returns how many partitions fail; -1: not known. */
static int64_t ask_leaders(struct command *command, const struct stele_backup_topic *saved, int64_t *inout_missing)
{
    const char *topic = saved->name;
    bool is_known = true;
    struct stele_log_descriptions *logs = NULL;
    int64_t count = 0;
    if (stele_topic_logs(command->client, topic, -1, 0, &logs).code != 0)
        return -1;
    for (size_t i = 0; i < logs->log_count; i++) {
        const struct stele_log_description *log = logs->logs[i];
        if (log->tier != NULL && log->tier->superseded_end_offset > 0)
            add_superseded(command, log, topic);
        is_known = is_known && log->code == 0;
        *inout_missing += add_missing(command, log, saved);
        if (log->tier == NULL || (log->tier->failure[0] == 0 && log->tier->lost_end_offset == 0))
            continue;
        count++;
        if (command->failing_count++ == 0)
            (void)snprintf(command->failure, sizeof(command->failure), "%s-%d: %s", topic, (int)log->partition,
                           log->tier->failure);
    }
    stele_log_descriptions_free(logs);
    return count > 0 || is_known ? count : -1;
}

static void add_topic(struct command *command, cJSON *list, const struct stele_backup_topic *topic)
{
    struct stele_document *document = &command->document;
    struct stele_offsets *starts = NULL, *ends = NULL;
    int64_t saved = 0, lost = 0, missing = 0, unknown_count = 0;
    if (stele_topic_offsets(command->client, topic->name, STELE_OFFSET_EARLIEST, &starts).code == 0)
        (void)stele_topic_offsets(command->client, topic->name, STELE_OFFSET_LATEST, &ends);
    const int64_t failing_count = ends != NULL ? ask_leaders(command, topic, &missing) : -1;
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", topic->name);
    cJSON *ranges = stele_document_list(document, row, "ranges");
    for (size_t number = 0; number < topic->partition_count; number++) {
        const int64_t start = offset_of(starts, number), end = offset_of(ends, number);
        const int64_t saved_end = stele_min_i64(stele_max_i64(topic->end_offsets[number], start), end);
        const bool is_known = start >= 0 && end >= start && failing_count >= 0 && command->backup->has_end_offsets &&
                              !command->is_unfindable;
        cJSON *item = stele_document_row(document, ranges);
        stele_document_number(document, item, "partition", (int64_t)number);
        stele_document_known(document, item, "backup_end_offset", topic->end_offsets[number]);
        stele_document_known(document, item, "high_watermark", end);
        saved += is_known ? saved_end - start : 0;
        lost += is_known ? end - saved_end : 0;
        unknown_count += !is_known;
    }
    missing = stele_min_i64(missing, saved);
    saved -= missing;
    lost += missing;
    const bool is_new = command->backup->has_end_offsets && topic->partition_count > 0 && topic->end_offsets[0] < 0;
    stele_document_number(document, row, "partitions", (int64_t)topic->partition_count);
    stele_document_known(document, row, "saved_offsets", unknown_count == 0 ? saved : -1);
    stele_document_known(document, row, "lost_offsets", unknown_count == 0 ? lost : -1);
    const enum state state = failing_count > 0   ? FAILING
                             : unknown_count > 0 ? UNKNOWN
                             : is_new            ? MISSING
                             : lost > 0          ? BEHIND
                                                 : CURRENT;
    stele_document_text(document, row, "state", state_names[state]);
    command->topic_counts[state]++;
    command->lost_offsets += lost;
    command->unknown_count += unknown_count;
    stele_offsets_free(starts);
    stele_offsets_free(ends);
}

static void add_backup(struct command *command)
{
    const struct stele_backup_description *backup = command->backup;
    struct stele_document *document = &command->document;
    stele_document_text(document, document->root, "url", backup->url);
    stele_document_text(document, document->root, "cluster_id", backup->cluster_id);
    stele_document_flag(document, document->root, "enabled", backup->is_enabled);
    stele_document_number(document, document->root, "interval_ms", backup->interval_ms);
    stele_document_known(document, document->root, "snapshot_ms", backup->snapshot_ms);
    stele_document_known(document, document->root, "snapshot_age_ms",
                         backup->snapshot_ms >= 0 ? stele_max_i64(stele_clock_wall_ms() - backup->snapshot_ms, 0) : -1);
    stele_document_text(document, document->root, "bucket_id", backup->bucket_id);
    stele_document_known(document, document->root, "history_ms", backup->history_ms > 0 ? backup->history_ms : -1);
    stele_document_known(document, document->root, "oldest_snapshot_ms", backup->oldest_ms);
    stele_document_text(document, document->root, "writer_state", backup->writer_state);
    stele_document_known(document, document->root, "other_writer_ms", backup->other_writer_ms);
    stele_document_text(document, document->root, "cause", backup->failure[0] != 0 ? backup->cause : NULL);
    stele_document_text(document, document->root, "failure", backup->failure[0] != 0 ? backup->failure : NULL);
    cJSON *list = stele_document_list(document, document->root, "topics");
    command->superseded = stele_document_list(document, document->root, "superseded");
    command->missing = stele_document_list(document, document->root, "missing_objects");
    for (size_t i = 0; i < backup->topic_count; i++)
        add_topic(command, list, backup->topics[i]);
    stele_document_known(document, document->root, "lost_offsets",
                         command->unknown_count == 0 && backup->hidden_count == 0 ? command->lost_offsets : -1);
}

/* Of the topics in that state, the one that would lose most. */
static cJSON *worst_of(const cJSON *topics, enum state state)
{
    cJSON *row, *worst = NULL;
    cJSON_ArrayForEach(row, topics)
    {
        const char *name = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "state"));
        if (name != NULL && strcmp(name, state_names[state]) == 0 &&
            (worst == NULL ||
             stele_document_get(row, "lost_offsets", 0) > stele_document_get(worst, "lost_offsets", 0)))
            worst = row;
    }
    return worst;
}

/* For a person: adds the totals, and unless `shows_all` leaves only the worst topics in the document. */
static void summarize(struct command *command, bool shows_all)
{
    struct stele_document *document = &command->document;
    char text[200];
    int at = 0;
    for (enum state state = FAILING; state < STATE_COUNT; state++) {
        if (command->topic_counts[state] > 0)
            at += snprintf(text + at, sizeof(text) - (size_t)at, "%s%d %s", at > 0 ? ", " : "",
                           command->topic_counts[state], state_names[state]);
    }
    if (at == 0)
        return;
    stele_document_text(document, document->root, "states", text);
    const int64_t lost = stele_document_get(document->root, "lost_offsets", -1);
    const bool is_failing = command->backup->failure[0] != 0 || command->topic_counts[FAILING] > 0;
    (void)snprintf(text, sizeof(text), "%lld offset%s%s", STELE_COUNTED(lost),
                   is_failing ? " or more, because the backup is failing" : "");
    stele_document_text(document, document->root, "loss", lost >= 0 ? text : "not known");
    if (shows_all)
        return;
    cJSON *all = cJSON_DetachItemFromObjectCaseSensitive(document->root, "topics"), *row;
    cJSON *shown = stele_document_list(document, document->root, "topics");
    for (enum state state = FAILING; state < CURRENT && shown != NULL; state++) {
        while (cJSON_GetArraySize(shown) < SHOWN_MAX && (row = worst_of(all, state)) != NULL)
            (void)cJSON_AddItemToArray(shown, cJSON_DetachItemViaPointer(all, row));
    }
    stele_document_number(document, document->root, "not_shown",
                          cJSON_GetArraySize(all) - command->topic_counts[CURRENT]);
    cJSON_Delete(all);
}

static void view(const struct stele_cli *cli, const cJSON *root)
{
    static const struct stele_view_column fields[] = {{"url", "bucket", STELE_VIEW_TEXT},
                                                      {"cluster_id", "cluster", STELE_VIEW_TEXT},
                                                      {"bucket_id", "id in the bucket", STELE_VIEW_TEXT},
                                                      {"writer_state", "writer", STELE_VIEW_TEXT},
                                                      {"other_writer_ms", "other writer seen", STELE_VIEW_TIME},
                                                      {"interval_ms", "upload interval", STELE_VIEW_SPAN_MS},
                                                      {"snapshot_ms", "snapshot", STELE_VIEW_TIME},
                                                      {"snapshot_age_ms", "snapshot age", STELE_VIEW_SPAN_MS},
                                                      {"history_ms", "history", STELE_VIEW_SPAN_MS},
                                                      {"oldest_snapshot_ms", "reaches back to", STELE_VIEW_TIME},
                                                      {"states", "topics", STELE_VIEW_TEXT},
                                                      {"loss", "would lose", STELE_VIEW_TEXT},
                                                      {NULL, NULL, STELE_VIEW_TEXT}};
    static const struct stele_view_column columns[] = {{"topic", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partitions", "PARTITIONS", STELE_VIEW_COUNT},
                                                       {"saved_offsets", "IN BACKUP", STELE_VIEW_COUNT},
                                                       {"lost_offsets", "WOULD LOSE", STELE_VIEW_COUNT},
                                                       {"state", "STATE", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    const cJSON *topics = cJSON_GetObjectItemCaseSensitive(root, "topics");
    const int64_t not_shown = stele_document_get(root, "not_shown", 0);
    stele_view_fields(stdout, root, fields, cli->is_exact);
    if (cJSON_GetArraySize(topics) > 0)
        (void)puts("");
    stele_view_table(stdout, topics, columns, cli->is_exact);
    if (not_shown > 0)
        (void)printf("%lld more topic%s not current; --all lists every topic.\n",
                     STELE_COUNTED_AS(not_shown, " is", "s are"));
    stele_missing_view(cli, root);
    stele_superseded_view(cli, root);
}

static int judge(const struct stele_cli *cli, const struct command *command)
{
    const struct stele_backup_description *backup = command->backup;
    if (stele_backup_has_other_writer(backup))
        return stele_cli_fail(cli, STELE_CLI_FAILED, "the bucket has another writer: %s", backup->failure);
    if (!backup->is_enabled || backup->url[0] == 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "the cluster has no backup: set remote.storage.url and remote.backup.enable=true");
    if (backup->failure[0] != 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "the backup is failing: %s", backup->failure);
    if (command->is_unfindable)
        return STELE_CLI_FAILED; /* the search has said why */
    if (command->missing_count > 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "the backup is failing: objects are missing in %lld of the partitions, such as %s",
                              (long long)command->missing_count, command->first_missing);
    if (command->failing_count > 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "the backup is failing in %lld of the partitions, such as %s",
                              (long long)command->failing_count, command->failure);
    if (backup->snapshot_ms < 0 || !backup->has_end_offsets)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "this controller has not uploaded a snapshot yet; try again");
    if (strcmp(backup->writer_state, "sole") != 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "the controller has yet to check the bucket for another writer; try again");
    if (command->unknown_count > 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "the offsets of %lld partition%s could not be read; see stele doctor",
                              STELE_COUNTED(command->unknown_count));
    if (backup->hidden_count > 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "this leaves out %lld topic%s that you may not describe",
                              STELE_COUNTED(backup->hidden_count));
    if (command->unaccepted_count > 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "backed-up records are lost in %lld of the partitions: read those that you need with "
                              "stele dump, then save this command's JSON output and pass it with --accept-loss",
                              (long long)command->unaccepted_count);
    return STELE_CLI_DONE;
}

static bool claims_a_snapshot(const struct stele_backup_description *backup)
{
    return backup->is_enabled && backup->url[0] != 0 && backup->failure[0] == 0 && backup->snapshot_ms >= 0 &&
           backup->has_end_offsets && strcmp(backup->writer_state, "sole") == 0;
}

static int show(const struct stele_cli *cli, const cJSON *accepted, bool shows_all)
{
    int status = STELE_CLI_DONE;
    struct command command = {.client = stele_cli_client(cli, &status), .accepted = accepted};
    if (command.client == NULL)
        return status;
    const struct stele_result result = stele_backup_describe(command.client, &command.backup);
    status = stele_cli_report_controlled(cli, &result);
    if (result.code == 0) {
        command.is_unfindable =
            claims_a_snapshot(command.backup) && stele_backup_find_check(cli, command.backup) != STELE_CLI_DONE;
        stele_document_init(&command.document);
        add_backup(&command);
        if (!stele_cli_is_json(cli))
            summarize(&command, shows_all);
        status = stele_document_show(&command.document, cli, status, view);
    }
    if (status == STELE_CLI_DONE)
        status = judge(cli, &command);
    stele_backup_description_free(command.backup);
    stele_client_free(command.client);
    return status;
}

static int run(const struct stele_cli *cli, void *parsed)
{
    const struct line *line = parsed;
    cJSON *accepted = line->accepted_path != NULL ? stele_superseded_read(cli, line->accepted_path) : NULL;
    const int status =
        line->accepted_path != NULL && accepted == NULL ? STELE_CLI_FAILED : show(cli, accepted, line->shows_all);
    cJSON_Delete(accepted);
    return status;
}

static const struct stele_cli_option options[] = {
    {.name = "--all",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, shows_all),
     .help = "list every topic, as JSON always does"},
    {.name = "--accept-loss",
     .value = "FILE",
     .kind = STELE_CLI_TEXT,
     .at = offsetof(struct line, accepted_path),
     .help = "do not fail for the superseded backups that this earlier JSON output lists"},
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_backup_status = {
    .name = "backup status",
    .arguments = "",
    .summary = "show what a restore would lose now",
    .details = "It compares the controller's last upload with the high watermarks, and counts offsets. It lists the 20 "
               "worst topics that are not 'current'. A topic is 'behind' if it has records that wait for the next "
               "upload, which is normal, and 'missing' if it is newer than the last upload.\n\n"
               "It exits with 1 if the backup is off or failing, if the bucket "
               "has another writer or lacks objects, if a loss is not known, or if a log that lacked backed-up records "
               "has superseded its backup. If it can read the bucket, it also fails unless a restore would find the "
               "latest snapshot there; otherwise it warns. Only 'stele backup verify' reads the records.",
    .options = options,
    .line_bytes = sizeof(struct line),
    .run = run,
};
