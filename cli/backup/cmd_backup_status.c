/* backup status: compares the newest snapshot in the bucket with the high watermarks. */
#include "base/plural.h"
#include "cli/backup/backup_find.h"
#include "cli/backup/backup_wait.h"
#include "cli/backup/history_cost.h"
#include "cli/backup/superseded.h"
#include "cli/common/missing_objects.h"
#include "host/system/clock.h"

#include <string.h>
#include <unistd.h>

enum { SHOWN_MAX = 20 };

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
    const cJSON *accepted;                 /* the list of --accept-loss; NULL: none */
    int64_t unaccepted_count;              /* superseded backups that it lacks */
    struct stele_log_descriptions *logs;   /* NULL: they could not be described */
    struct stele_backup_description facts; /* `backup`, with what this command has found in the bucket */
    struct stele_restore_verdict verdict;
    const struct stele_log_description *example; /* a partition that has the verdict's cause; may be NULL */
    int topic_counts[STELE_RESTORE_STATES];
};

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

static void add_partition(struct command *command, cJSON *ranges, const struct stele_backup_topic *topic,
                          int32_t number)
{
    struct stele_document *document = &command->document;
    const struct stele_log_description *log = stele_verdict_find_log(command->logs, topic->name, number);
    const struct stele_restore_verdict verdict = stele_verdict_of_log(&command->facts, log, topic->end_offsets[number]);
    if (verdict.cause > command->verdict.cause)
        command->example = log;
    stele_restore_merge(&command->verdict, verdict);
    cJSON *item = stele_document_row(document, ranges);
    stele_document_number(document, item, "partition", number);
    stele_document_known(document, item, "backup_end_offset", topic->end_offsets[number]);
    stele_document_known(document, item, "high_watermark", log != NULL && log->code == 0 ? log->high_watermark : -1);
    if (log == NULL || log->tier == NULL)
        return;
    (void)stele_missing_add(document, command->missing, log);
    if (log->tier->superseded_end_offset > 0)
        add_superseded(command, log, topic->name);
}

static void add_topic(struct command *command, cJSON *list, const struct stele_backup_topic *topic)
{
    struct stele_document *document = &command->document;
    const struct stele_restore_verdict verdict = stele_verdict_of_topic(&command->facts, topic, command->logs);
    const enum stele_restore_state state = stele_restore_topic_state(verdict.cause);
    cJSON *row = stele_document_row(document, list);
    stele_document_text(document, row, "topic", topic->name);
    cJSON *ranges = stele_document_list(document, row, "ranges");
    for (size_t number = 0; number < topic->partition_count; number++)
        add_partition(command, ranges, topic, (int32_t)number);
    stele_document_number(document, row, "partitions", (int64_t)topic->partition_count);
    stele_document_known(document, row, "saved_offsets", verdict.saved_offsets);
    stele_document_known(document, row, "lost_offsets", verdict.lost_offsets);
    stele_document_text(document, row, "state", stele_restore_state_name(state));
    command->topic_counts[state]++;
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
    command->verdict = stele_verdict_of_controller(&command->facts);
    for (size_t i = 0; i < backup->topic_count; i++)
        add_topic(command, list, backup->topics[i]);
    stele_document_known(document, document->root, "lost_offsets", command->verdict.lost_offsets);
    stele_json_backup_state(document, command->verdict.cause);
}

/* Of the topics in that state, the one that would lose most. */
static cJSON *worst_of(const cJSON *topics, enum stele_restore_state state)
{
    cJSON *row, *worst = NULL;
    cJSON_ArrayForEach(row, topics)
    {
        const char *name = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "state"));
        if (name != NULL && strcmp(name, stele_restore_state_name(state)) == 0 &&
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
    stele_history_cost_summarize(document);
    for (int i = STELE_RESTORE_FAILING; i >= STELE_RESTORE_CURRENT; i--) {
        const enum stele_restore_state state = (enum stele_restore_state)i;
        if (command->topic_counts[state] > 0)
            at += snprintf(text + at, sizeof(text) - (size_t)at, "%s%d %s", at > 0 ? ", " : "",
                           command->topic_counts[state], stele_restore_state_name(state));
    }
    if (at == 0)
        return;
    stele_document_text(document, document->root, "states", text);
    const int64_t lost = stele_document_get(document->root, "lost_offsets", -1);
    const bool is_failing = stele_restore_cluster_state(command->verdict.cause) == STELE_RESTORE_FAILING;
    (void)snprintf(text, sizeof(text), "%lld offset%s%s", STELE_COUNTED(lost),
                   is_failing ? " or more, because the backup is failing" : "");
    stele_document_text(document, document->root, "loss", lost >= 0 ? text : "not known");
    if (shows_all)
        return;
    cJSON *all = cJSON_DetachItemFromObjectCaseSensitive(document->root, "topics"), *row;
    cJSON *shown = stele_document_list(document, document->root, "topics");
    for (enum stele_restore_state state = STELE_RESTORE_FAILING; state > STELE_RESTORE_CURRENT && shown != NULL;
         state--) {
        while (cJSON_GetArraySize(shown) < SHOWN_MAX && (row = worst_of(all, state)) != NULL)
            (void)cJSON_AddItemToArray(shown, cJSON_DetachItemViaPointer(all, row));
    }
    stele_document_number(document, document->root, "not_shown",
                          cJSON_GetArraySize(all) - command->topic_counts[STELE_RESTORE_CURRENT]);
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
                                                      {"stored", "stored", STELE_VIEW_TEXT},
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

static int report_failure(const struct stele_cli *cli, const struct command *command)
{
    const struct stele_restore_verdict *verdict = &command->verdict;
    const struct stele_log_description *log = command->example;
    const char *failure = verdict->failure != NULL ? verdict->failure : stele_restore_cause_text(verdict->cause);
    if (log == NULL)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "the backup is failing: %s", failure);
    const struct stele_missing_range range = stele_missing_range_of(log);
    if (range.end_offset > 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "the backup is failing: objects are missing in %lld of the partitions, such as %s-%d, "
                              "offsets %lld to %lld: %s",
                              (long long)verdict->partition_count, log->topic, (int)log->partition,
                              (long long)range.offset, (long long)range.end_offset - 1, failure);
    return stele_cli_fail(cli, STELE_CLI_FAILED, "the backup is failing in %lld of the partitions, such as %s-%d: %s",
                          (long long)verdict->partition_count, log->topic, (int)log->partition, failure);
}

static int conclude(const struct stele_cli *cli, const struct command *command)
{
    const struct stele_backup_description *backup = command->backup;
    const enum stele_restore_cause cause = command->verdict.cause;
    const enum stele_restore_state state = stele_restore_cluster_state(cause);
    if (stele_backup_has_other_writer(backup)) /* also with tiering alone */
        return stele_cli_fail(cli, STELE_CLI_FAILED, "the bucket has another writer: %s", backup->failure);
    if (state == STELE_RESTORE_OFF)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "the cluster has no backup: set remote.storage.url and remote.backup.enable=true");
    if (state == STELE_RESTORE_FAILING)
        return report_failure(cli, command);
    if (cause == STELE_RESTORE_NO_LEADER)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "the offsets of %lld partition%s could not be read; see stele doctor",
                              STELE_COUNTED(command->verdict.partition_count));
    if (cause == STELE_RESTORE_HIDDEN_TOPICS)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "this leaves out %lld topic%s that you may not describe",
                              STELE_COUNTED(backup->hidden_count));
    if (state == STELE_RESTORE_UNKNOWN)
        return stele_cli_fail(cli, STELE_CLI_FAILED, "%s; try again", stele_restore_cause_text(cause));
    if (command->unaccepted_count > 0)
        return stele_cli_fail(cli, STELE_CLI_FAILED,
                              "backed-up records are lost in %lld of the partitions: read those that you need with "
                              "stele dump, then save this command's JSON output and pass it with --accept-loss",
                              (long long)command->unaccepted_count);
    return STELE_CLI_DONE;
}

/* A slow bucket gets some more time. */
static int describe(const struct stele_cli *cli, struct command *command)
{
    const int64_t until_ms = stele_backup_clock_ms() + STELE_BACKUP_LASTING_MS;
    int status = stele_backup_refresh(cli, command->client, &command->backup);
    while (status == STELE_CLI_DONE && command->backup->is_unchecked && stele_backup_clock_ms() < until_ms) {
        stele_backup_pause(command->client, stele_backup_clock_ms());
        status = stele_backup_refresh(cli, command->client, &command->backup);
    }
    return status;
}

/* The controller checks only the size of its snapshot, and one of release 0.7 not even that. */
static void read_bucket(const struct stele_cli *cli, struct command *command, bool lists_all)
{
    command->facts = *command->backup;
    if (stele_verdict_of_controller(command->backup).cause > STELE_RESTORE_UNVERIFIED ||
        stele_backup_find_check(cli, command->backup, &command->document, lists_all) == STELE_CLI_DONE)
        return;
    command->facts.cause = stele_bucket_cause_name(STELE_BUCKET_NO_OBJECT);
    command->facts.failure = stele_restore_cause_text(STELE_RESTORE_SNAPSHOT_LOST);
}

/* A loss that its leader already reports needs no further audit. */
static void note_unreported_loss(const struct stele_cli *cli, struct command *command)
{
    const cJSON *row;
    cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(command->document.root, "incomplete_partitions"))
    {
        const char *topic = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "topic"));
        const int32_t number = (int32_t)stele_document_get(row, "partition", 0);
        if (topic == NULL ||
            stele_verdict_of_log(&command->facts, stele_verdict_find_log(command->logs, topic, number), 0).cause >=
                STELE_RESTORE_UNVERIFIED)
            continue;
        (void)stele_cli_fail(cli, STELE_CLI_DONE, "the bucket lacks objects of %s-%d that a restore needs", topic,
                             (int)number);
        if (!command->facts.is_unverified)
            stele_backup_request_audit(cli, command->client);
        command->facts.is_unverified = true;
        return;
    }
}

static int show(const struct stele_cli *cli, const cJSON *accepted, bool shows_all)
{
    int status = STELE_CLI_DONE;
    struct command command = {.client = stele_cli_client(cli, &status), .accepted = accepted};
    if (command.client == NULL)
        return status;
    status = describe(cli, &command);
    if (status == STELE_CLI_DONE) {
        (void)stele_topic_logs(command.client, NULL, -1, 0, &command.logs);
        stele_document_init(&command.document);
        read_bucket(cli, &command, shows_all);
        note_unreported_loss(cli, &command);
        add_backup(&command);
        if (!stele_cli_is_json(cli))
            summarize(&command, shows_all || !isatty(STDOUT_FILENO));
        status = stele_document_show(&command.document, cli, status, view);
    }
    if (status == STELE_CLI_DONE)
        status = conclude(cli, &command);
    stele_log_descriptions_free(command.logs);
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
     .help = "list every topic on a terminal too, and count every object"},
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
    .details = "It compares the controller's last upload with the high watermarks, and counts offsets. On a terminal "
               "it lists the 20 worst topics that are not 'current', and otherwise all. Scripts should use -o json. A "
               "topic is 'behind' if it has records that wait for the next "
               "upload, which is normal, and 'missing' if it is newer than the last upload.\n\n"
               "It exits with 1 if the backup is off or failing, if the bucket "
               "has another writer or lacks objects, if a loss is not known, or if a log that lacked backed-up records "
               "has superseded its backup. If it can read the bucket, it also fails unless a restore would find the "
               "latest snapshot there, and shows what the history stores; otherwise it warns. Only 'stele backup "
               "verify' reads the records.",
    .options = options,
    .line_bytes = sizeof(struct line),
    .run = run,
};
