/* backup now: has the cluster upload what waits, and polls until a snapshot in the bucket has it. */
#include "base/plural.h"
#include "cli/backup/backup_wait.h"
#include "cli/common/format.h"
#include "cli/common/missing_objects.h"
#include "cli/common/progress.h"

#include <stdlib.h>
#include <string.h>

enum { REPEAT_MS = 5000, EXPLAIN_MS = 3000, CHECK_WATCH_MS = 2000, REASON_BYTES = 700, SHOWN_MAX = 20 };

struct line {
    struct stele_cli_words words;
    int64_t timeout_ms;
    bool checks, skips_audit;
};

/* What one poll has found. */
struct tally {
    int64_t partition_count, waiting_count, waiting_offsets;
    int64_t uploaded_offsets;      /* of the waiting partitions; it changes while they make progress */
    bool has_snapshot;             /* with the metadata from before the request */
    bool has_lasting, has_missing; /* a failure that needs an operator; missing objects */
};

struct command {
    const struct stele_cli *cli;
    const struct line *line;
    struct stele_client *client;
    struct stele_backup_description *backup;
    struct stele_log_descriptions *first, *logs; /* at the start, and from the last poll */
    int64_t *goals;                              /* for each of `first`: its log end; -1: not known yet */
    int64_t metadata_offset;
    struct stele_document document; /* of the last poll, like the next */
    struct tally tally;
};

static int compare_topic(const void *name, const void *item)
{
    return strcmp(name, (*(const struct stele_backup_topic *const *)item)->name);
}

static bool is_unverified(const struct stele_log_description *log)
{
    return log->tier != NULL && log->tier->is_unverified;
}

/* Why a restore would not reach `goal`. Returns whether that needs an operator. */
static bool explain(const struct stele_log_description *log, int64_t goal, char out_reason[REASON_BYTES])
{
    const struct stele_tier_description *tier = log->tier;
    const struct stele_missing_range missing = stele_missing_range_of(log);
    if (log->code != 0) {
        (void)snprintf(out_reason, REASON_BYTES, "it is offline, or its leader does not respond: %.500s", log->text);
    } else if (missing.end_offset > 0) {
        (void)snprintf(out_reason, REASON_BYTES, "offsets %lld to %lld: %.600s", (long long)missing.offset,
                       (long long)missing.end_offset - 1, tier->failure);
        return !missing.is_on_disk || (strcmp(tier->cause, "no_object") != 0 && stele_backup_cause_lasts(tier->cause));
    } else if (log->log_end_offset < goal) {
        (void)snprintf(out_reason, REASON_BYTES,
                       "its log was truncated to offset %lld, or its topic was created again; repeat this command",
                       (long long)log->log_end_offset);
        return true;
    } else if (tier == NULL) {
        (void)snprintf(out_reason, REASON_BYTES, "its leader, node %d, lacks remote.backup.enable=true",
                       (int)log->leader_id);
        return true;
    } else if (log->last_stable_offset < stele_min_i64(goal, log->high_watermark) &&
               tier->end_offset >= log->last_stable_offset) {
        (void)snprintf(out_reason, REASON_BYTES,
                       "an open transaction holds back the records from offset %lld on; see stele txn list",
                       (long long)log->last_stable_offset);
    } else if (tier->failure[0] != 0) {
        (void)snprintf(out_reason, REASON_BYTES, "%s", tier->failure);
        return stele_backup_cause_lasts(tier->cause);
    } else if (is_unverified(log)) {
        (void)snprintf(out_reason, REASON_BYTES, "%s", stele_restore_cause_text(STELE_RESTORE_UNVERIFIED));
    } else if (log->high_watermark < goal) {
        (void)snprintf(out_reason, REASON_BYTES, "the records from offset %lld on are not replicated to the ISR yet",
                       (long long)log->high_watermark);
    } else {
        (void)snprintf(out_reason, REASON_BYTES, "%s",
                       tier->end_offset < goal ? "its upload has not finished" : "no snapshot names its upload yet");
    }
    return false;
}

static bool lacks_objects(const struct stele_log_description *log)
{
    return stele_verdict_of_log(NULL, log, -1).cause == STELE_RESTORE_OBJECTS_MISSING;
}

/* The offsets below `goal` that a restore would lose if it ended the log at `saved_end`. */
static int64_t count_lost(int64_t start_offset, int64_t goal, int64_t saved_end)
{
    const struct stele_restore_partition facts = {
        .has_leader = true, .start_offset = start_offset, .end_offset = goal, .saved_end = saved_end};
    return stele_max_i64(stele_restore_judge_partition(NULL, &facts).lost_offsets, 0);
}

/* Whether the controller's end offsets tell what a restore would have. Hidden topics are reported at the end. */
static bool has_known_ends(const struct stele_backup_description *backup)
{
    struct stele_backup_description visible = *backup;
    visible.hidden_count = 0;
    return stele_verdict_of_controller(&visible).lost_offsets >= 0;
}

/* `saved_end` is where a restore would end the log; -1: the backup lacks the partition. */
static void judge_partition(struct command *command, cJSON *list, const struct stele_log_description *log,
                            int64_t *inout_goal, int64_t saved_end)
{
    struct tally *tally = &command->tally;
    char reason[REASON_BYTES];
    if (*inout_goal < 0 && log->code == 0)
        *inout_goal = command->backup->is_enabled ? log->log_end_offset : 0;
    tally->partition_count += command->backup->is_enabled || log->tier != NULL;
    tally->has_missing = tally->has_missing || lacks_objects(log);
    if (log->code == 0 && !lacks_objects(log) && !is_unverified(log) &&
        (!command->backup->is_enabled || saved_end >= *inout_goal))
        return;
    const int64_t uploaded_end = log->tier != NULL ? log->tier->end_offset : 0;
    tally->has_lasting = explain(log, *inout_goal, reason) || tally->has_lasting;
    tally->waiting_count++;
    tally->waiting_offsets += count_lost(stele_max_i64(log->log_start_offset, 0), *inout_goal, uploaded_end);
    tally->uploaded_offsets += stele_min_i64(uploaded_end, *inout_goal);
    cJSON *row = stele_document_row(&command->document, list);
    stele_document_text(&command->document, row, "topic", log->topic);
    stele_document_number(&command->document, row, "partition", log->partition);
    stele_document_known(&command->document, row, "log_end_offset", command->backup->is_enabled ? *inout_goal : -1);
    stele_document_known(&command->document, row, "backup_end_offset", saved_end);
    stele_document_text(&command->document, row, "reason", reason);
}

/* A topic that the controller does not list has been deleted, or is __transaction_state. */
static void judge_all(struct command *command)
{
    const struct stele_backup_description *backup = command->backup;
    stele_document_deinit(&command->document);
    stele_document_init(&command->document);
    cJSON *list = stele_document_list(&command->document, command->document.root, "waiting");
    command->tally =
        (struct tally){.has_snapshot = backup->is_enabled ? has_known_ends(backup) &&
                                                                backup->snapshot_offset > command->metadata_offset
                                                          : strcmp(backup->writer_state, "unclaimed") != 0};
    for (size_t i = 0; i < command->first->log_count; i++) {
        struct stele_log_description gone = *command->first->logs[i];
        const struct stele_backup_topic *const *topic =
            bsearch(gone.topic, backup->topics, backup->topic_count, sizeof(void *), compare_topic);
        const struct stele_log_description *log = stele_verdict_find_log(command->logs, gone.topic, gone.partition);
        if (topic == NULL || (size_t)gone.partition >= (*topic)->partition_count)
            continue;
        gone.code = -1;
        gone.text = "the node's metadata lacks it";
        judge_partition(command, list, log != NULL ? log : &gone, &command->goals[i],
                        (*topic)->end_offsets[gone.partition]);
    }
    command->tally.has_lasting = command->tally.has_lasting || stele_backup_cause_lasts(backup->cause);
}

static int request(struct command *command, bool checks, int64_t *out_metadata_offset)
{
    const struct stele_result result = stele_backup_alter(
        command->client, checks ? STELE_ALTER_BACKUP_CHECK : STELE_ALTER_BACKUP_UPLOAD, out_metadata_offset);
    return stele_cli_report_controlled(command->cli, &result);
}

static int read_logs(struct command *command, struct stele_log_descriptions **inout_logs)
{
    stele_log_descriptions_free(*inout_logs);
    *inout_logs = NULL;
    const struct stele_result result = stele_topic_logs(command->client, NULL, -1, 0, inout_logs);
    return stele_cli_report(command->cli, &result);
}

static int begin(struct command *command)
{
    int status = stele_backup_refresh(command->cli, command->client, &command->backup);
    if (status != STELE_CLI_DONE)
        return status;
    if (command->backup->url[0] == 0 || (!command->backup->is_enabled && !command->line->checks))
        return stele_cli_fail(command->cli, STELE_CLI_FAILED,
                              "the cluster has no backup: set remote.storage.url and remote.backup.enable=true%s",
                              command->backup->url[0] != 0 ? "; --check looks for missing objects of tiered topics"
                                                           : "");
    status = read_logs(command, &command->first);
    if (status != STELE_CLI_DONE)
        return status;
    command->goals = calloc(command->first->log_count + 1, sizeof(*command->goals));
    if (command->goals == NULL)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED, "out of memory");
    for (size_t i = 0; i < command->first->log_count; i++) {
        const struct stele_log_description *log = command->first->logs[i];
        command->goals[i] = log->code == 0 && command->backup->is_enabled ? log->log_end_offset : -1;
        command->tally.has_missing = command->tally.has_missing || lacks_objects(log);
    }
    return request(command, !command->line->skips_audit, &command->metadata_offset);
}

static int poll_once(struct command *command)
{
    const bool had_missing = command->tally.has_missing;
    int status = stele_backup_refresh(command->cli, command->client, &command->backup);
    if (status == STELE_CLI_DONE) /* afterwards, so that they show an audit that the snapshot's round has asked for */
        status = read_logs(command, &command->logs);
    if (status != STELE_CLI_DONE)
        return status;
    judge_all(command);
    if (!had_missing || command->tally.has_missing || !command->backup->is_enabled)
        return STELE_CLI_DONE;
    command->tally.has_snapshot = false; /* those before the repair name the missing objects */
    return request(command, false, &command->metadata_offset);
}

static bool is_complete(const struct tally *tally)
{
    return tally->has_snapshot && tally->waiting_count == 0;
}

/* The progress line gives no reason, and only a terminal shows it. */
static void say_why(const struct command *command)
{
    const cJSON *row = cJSON_GetArrayItem(cJSON_GetObjectItemCaseSensitive(command->document.root, "waiting"), 0);
    const char *topic = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "topic"));
    const char *reason = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "reason"));
    if (topic != NULL && reason != NULL)
        (void)stele_cli_fail(command->cli, STELE_CLI_DONE, "waiting for %s-%d: %s", topic,
                             (int)stele_document_get(row, "partition", 0), reason);
}

/* Returns DONE when it has stopped polling, also if the backup is not complete. */
static int wait_for_backup(struct command *command, bool *out_is_late)
{
    const struct tally *tally = &command->tally;
    const int64_t start_ms = stele_backup_clock_ms(), until_ms = start_ms + command->line->timeout_ms;
    const int64_t watch_until_ms = start_ms + (command->line->checks ? CHECK_WATCH_MS : 0);
    int64_t requested_ms = start_ms, hopeful_ms = start_ms, advanced_ms = start_ms;
    bool has_said_why = false;
    int status = STELE_CLI_DONE;
    struct stele_progress progress;
    stele_progress_init(&progress);
    while (status == STELE_CLI_DONE) {
        const int64_t now_ms = stele_backup_clock_ms(), uploaded_offsets = tally->uploaded_offsets;
        status = poll_once(command);
        if (status != STELE_CLI_DONE || (is_complete(tally) && now_ms >= watch_until_ms))
            break;
        if (!tally->has_lasting || tally->uploaded_offsets != uploaded_offsets)
            hopeful_ms = now_ms;
        *out_is_late = now_ms >= until_ms && !is_complete(tally);
        if (*out_is_late || now_ms - hopeful_ms >= STELE_BACKUP_LASTING_MS ||
            strcmp(command->backup->writer_state, "stopped") == 0)
            break;
        advanced_ms = tally->uploaded_offsets != uploaded_offsets ? now_ms : advanced_ms;
        if (!has_said_why && tally->waiting_count > 0 && !tally->has_lasting && now_ms - advanced_ms >= EXPLAIN_MS) {
            stele_progress_wipe(&progress);
            say_why(command);
            has_said_why = true;
        }
        if (stele_progress_is_due(&progress))
            stele_progress_show(&progress, "waiting for %lld of %lld partition%s, with %lld offset%s to upload",
                                (long long)tally->waiting_count, STELE_COUNTED(tally->partition_count),
                                STELE_COUNTED(tally->waiting_offsets));
        stele_backup_pause(command->client, now_ms);
        if (now_ms - requested_ms >= REPEAT_MS) {
            requested_ms = now_ms;
            status = request(command, !command->backup->is_enabled, NULL);
        }
    }
    stele_progress_end(&progress);
    return status;
}

static void view(const struct stele_cli *cli, const cJSON *root)
{
    const cJSON *waiting = cJSON_GetObjectItemCaseSensitive(root, "waiting"), *row;
    const long long partition_count = stele_document_get(root, "partitions", 0);
    char time[STELE_FORMAT_BYTES];
    int count = 0;
    (void)cli;
    cJSON_ArrayForEach(row, waiting)
    {
        if (count++ < SHOWN_MAX)
            stele_format_line(stdout, "%s-%d: %s", cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "topic")),
                              (int)stele_document_get(row, "partition", 0),
                              cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(row, "reason")));
    }
    if (count > SHOWN_MAX)
        (void)printf("%lld more partition%s; -o json lists all.\n",
                     STELE_COUNTED_AS(count - SHOWN_MAX, " waits", "s wait"));
    if (!cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "complete")))
        return;
    stele_format_time(stele_document_get(root, "snapshot_ms", 0), time);
    if (cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "enabled")))
        (void)printf("The snapshot of %s has all that was acknowledged before this command (partitions: %lld).\n", time,
                     partition_count);
    else
        (void)printf(
            "The cluster has no backup, so this command has not waited for uploads (tiered partitions: %lld).\n",
            partition_count);
    if (!cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "check_started")))
        (void)puts("The leaders were not asked whether the bucket still has their earlier uploads.");
}

static void view_check(const struct stele_cli *cli, const cJSON *root)
{
    view(cli, root);
    if (cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "complete")))
        (void)puts("The leaders have looked for missing objects, and none is missing now. Leaders of release 0.7 "
                   "may\nstill be looking: stele doctor reports what they find later.");
}

static int conclude(const struct command *command, bool is_late)
{
    const struct stele_backup_description *backup = command->backup;
    const struct tally *tally = &command->tally;
    const char *ending = is_late ? "timed out" : "gave up";
    if (strcmp(backup->writer_state, "stopped") == 0)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED, "%s", backup->failure);
    if (backup->failure[0] != 0)
        (void)stele_cli_fail(command->cli, STELE_CLI_DONE, "%sthe controller reports: %s",
                             is_complete(tally) ? "warning: " : "", backup->failure);
    if (tally->waiting_count > 0)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED,
                              "%s: %lld of the partitions may lack records in the bucket; the cluster keeps trying",
                              ending, (long long)tally->waiting_count);
    if (!tally->has_snapshot)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED, "%s: the controller has not %s; it keeps trying", ending,
                              backup->is_enabled ? "uploaded a new snapshot" : "checked the bucket for another writer");
    if (backup->hidden_count > 0)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED,
                              "it has not waited for topics that you may not describe (%d); run it as a user who may",
                              (int)backup->hidden_count);
    return STELE_CLI_DONE;
}

static int show(struct command *command, bool is_late)
{
    const struct stele_backup_description *backup = command->backup;
    struct stele_document *document = &command->document;
    stele_document_flag(document, document->root, "complete",
                        is_complete(&command->tally) && backup->hidden_count == 0 &&
                            strcmp(backup->writer_state, "stopped") != 0);
    stele_document_flag(document, document->root, "enabled", backup->is_enabled);
    stele_document_flag(document, document->root, "check_started", !command->line->skips_audit);
    stele_document_text(document, document->root, "bucket_id", backup->bucket_id);
    stele_document_known(document, document->root, "snapshot_ms", backup->snapshot_ms);
    stele_document_number(document, document->root, "partitions", command->tally.partition_count);
    const int status =
        stele_document_show(document, command->cli, STELE_CLI_DONE, command->line->checks ? view_check : view);
    (void)fflush(stdout);
    return status == STELE_CLI_DONE ? conclude(command, is_late) : status;
}

static int run(const struct stele_cli *cli, void *parsed)
{
    const struct line *line = parsed;
    if (line->checks && line->skips_audit)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "give either --check or --skip-audit");
    int status = STELE_CLI_DONE;
    bool is_late = false;
    struct command command = {.cli = cli, .line = line, .client = stele_cli_client(cli, &status)};
    if (command.client == NULL)
        return status;
    status = begin(&command);
    if (status == STELE_CLI_DONE)
        status = wait_for_backup(&command, &is_late);
    if (status == STELE_CLI_DONE)
        status = show(&command, is_late);
    else
        stele_document_deinit(&command.document);
    free(command.goals);
    stele_log_descriptions_free(command.first);
    stele_log_descriptions_free(command.logs);
    stele_backup_description_free(command.backup);
    stele_client_free(command.client);
    return status;
}

static const struct stele_cli_option options[] = {
    {.name = "--check",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, checks),
     .help = "audit even without a backup, and watch for at least 2 seconds"},
    {.name = "--skip-audit",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, skips_audit),
     .help = "only upload, and do not look for missing objects"},
    STELE_BACKUP_TIMEOUT_OPTION(struct line, "how long to wait for the uploads (10m)"),
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_backup_now = {
    .name = "backup now",
    .arguments = "",
    .summary = "upload what waits, and return when it can be restored",
    .details =
        "It notes the log end of every partition, and waits until a snapshot in the bucket reaches them all. It exits "
        "with 1, and names the partitions and the reason, on a timeout or after 5 seconds of a failure that needs an "
        "operator. An open transaction holds back its partitions. An offline partition, a missing object or a topic "
        "that you may not describe is a failure too. It needs Alter on the cluster, and feature level 8.\n\n"
        "It also has the leaders audit the bucket for missing objects, and waits until they have replaced them. A "
        "cluster with tiered topics but no backup accepts only --check, which then waits for no other upload.",
    .options = options,
    .line_bytes = sizeof(struct line),
    .initial = &(const struct line){.timeout_ms = 600000},
    .run = run,
};
