/* backup resume: makes the cluster the only writer of its objects again, after a copy of it has used the bucket. */
#include "cli/backup/backup_wait.h"
#include "cli/common/document.h"
#include "cli/common/format.h"

#include <string.h>

struct line {
    struct stele_cli_words words;
    int64_t timeout_ms;
    bool is_new_identity, is_other_gone, is_confirmed;
};

struct command {
    const struct stele_cli *cli;
    const struct line *line;
    struct stele_client *client;
    struct stele_backup_description *backup;
};

/* Returns DONE once the controller has checked the bucket, whatever it has found. */
static int wait_for_claim(struct command *command, const char *outcome)
{
    const int64_t start_ms = stele_backup_clock_ms();
    for (int64_t hopeful_ms = start_ms;;) {
        const int64_t now_ms = stele_backup_clock_ms();
        const int status = stele_backup_refresh(command->cli, command->client, &command->backup);
        if (status != STELE_CLI_DONE || strcmp(command->backup->writer_state, "unclaimed") != 0)
            return status;
        if (!stele_backup_cause_lasts(command->backup->cause))
            hopeful_ms = now_ms;
        if (now_ms - start_ms >= command->line->timeout_ms || now_ms - hopeful_ms >= STELE_BACKUP_LASTING_MS)
            return stele_cli_fail(command->cli, STELE_CLI_FAILED,
                                  "%s, but the controller has yet to check the bucket: %s", outcome,
                                  command->backup->failure[0] != 0 ? command->backup->failure : "timed out");
        stele_backup_pause(command->client, now_ms);
    }
}

static void explain(const struct command *command)
{
    const struct stele_backup_description *backup = command->backup;
    stele_format_line(stderr, "This cluster writes to %s under the id %s.", backup->url, backup->bucket_id);
    if (strcmp(backup->writer_state, "stopped") == 0)
        (void)fputs("The bucket has writes that it does not know, so it uploads and deletes nothing.\n\n", stderr);
    else if (strcmp(backup->writer_state, "contested") == 0)
        (void)fputs("A copy of it has used the bucket, so it deletes nothing there.\n\n", stderr);
    else
        (void)fputs("It has not seen another writer, so it may not need this command.\n\n", stderr);
    (void)fputs(
        command->line->is_new_identity
            ? "It will continue under a new id, and never write or delete under the old one again. Tiered\n"
              "topics keep reading their older records from the old prefix, and lose them if the other copy or\n"
              "anyone else deletes them there. Other topics are uploaded again, and the history begins anew.\n"
            : "It will keep its id, and in time DELETE the objects that only the other copy has written. If\n"
              "this cluster was rolled back, those hold the newer records: restore what you need first. If the\n"
              "other copy is still in use, it loses its backup and tiered records: use --new-identity instead.\n",
        stderr);
}

static void view(const struct stele_cli *cli, const cJSON *root)
{
    const char *id = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(root, "bucket_id"));
    (void)cli;
    if (!cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "changed"))) {
        stele_format_line(stdout, "The cluster has seen no other writer under the id %s, so nothing was changed.", id);
        return;
    }
    stele_format_line(stdout, "The cluster now writes under the id %s.", id);
    if (!cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "new_identity")))
        (void)puts("If the other copy writes again, stele doctor reports it after the next upload interval.");
    if (cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(root, "enabled")))
        (void)puts("Run stele backup now to wait until its records can be restored.");
}

static int show(const struct command *command, bool is_changed)
{
    struct stele_document document;
    stele_document_init(&document);
    stele_document_flag(&document, document.root, "changed", is_changed);
    stele_document_flag(&document, document.root, "new_identity", command->line->is_new_identity);
    stele_document_flag(&document, document.root, "enabled", command->backup->is_enabled);
    stele_document_text(&document, document.root, "url", command->backup->url);
    stele_document_text(&document, document.root, "bucket_id", command->backup->bucket_id);
    return stele_document_show(&document, command->cli, STELE_CLI_DONE, view);
}

static int alter(struct command *command)
{
    const struct stele_result result = stele_backup_alter(
        command->client,
        command->line->is_new_identity ? STELE_ALTER_BACKUP_NEW_IDENTITY : STELE_ALTER_BACKUP_OTHER_WRITER_GONE, NULL);
    int status = stele_cli_report_controlled(command->cli, &result);
    if (status == STELE_CLI_DONE)
        status = wait_for_claim(command, "the change is committed and need not be repeated");
    if (status != STELE_CLI_DONE)
        return status;
    if (stele_backup_has_other_writer(command->backup))
        return stele_cli_fail(command->cli, STELE_CLI_FAILED,
                              "another writer is still there under the id %s: stop it and repeat this command, or use "
                              "--new-identity",
                              command->backup->bucket_id);
    return show(command, true);
}

static int resume(struct command *command)
{
    const struct line *line = command->line;
    int status = stele_backup_refresh(command->cli, command->client, &command->backup);
    if (status != STELE_CLI_DONE)
        return status;
    if (command->backup->url[0] == 0)
        return stele_cli_fail(command->cli, STELE_CLI_FAILED, "the cluster has no bucket: set remote.storage.url");
    if (line->is_other_gone) /* a new controller may be about to find the other writer */
        status = wait_for_claim(command, "nothing was changed");
    if (status != STELE_CLI_DONE)
        return status;
    /* Below feature level 8 only the cause shows the other writer, and the controller's refusal names the way out. */
    if (line->is_other_gone && !stele_backup_has_other_writer(command->backup) &&
        strcmp(command->backup->cause, "other_writer") != 0)
        return show(command, false);
    explain(command);
    status = line->is_confirmed ? STELE_CLI_DONE : stele_cli_confirm(command->cli, "resume");
    return status == STELE_CLI_DONE ? alter(command) : status;
}

static int run(const struct stele_cli *cli, void *parsed)
{
    const struct line *line = parsed;
    if (line->is_new_identity == line->is_other_gone)
        return stele_cli_fail(cli, STELE_CLI_USAGE, "give either --new-identity or --other-writer-gone");
    int status = STELE_CLI_DONE;
    struct command command = {.cli = cli, .line = line, .client = stele_cli_client(cli, &status)};
    if (command.client == NULL)
        return status;
    status = resume(&command);
    stele_backup_description_free(command.backup);
    stele_client_free(command.client);
    return status;
}

static const struct stele_cli_option options[] = {
    {.name = "--new-identity",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, is_new_identity),
     .help = "continue under a new id, and leave the objects under the old one alone"},
    {.name = "--other-writer-gone",
     .kind = STELE_CLI_FLAG,
     .at = offsetof(struct line, is_other_gone),
     .help = "keep the id, and delete the other copy's objects in time"},
    {.name = "--yes", .kind = STELE_CLI_FLAG, .at = offsetof(struct line, is_confirmed), .help = "do not ask first"},
    STELE_BACKUP_TIMEOUT_OPTION(struct line, "how long to wait for the controller to check the bucket (1m)"),
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_backup_resume = {
    .name = "backup resume",
    .arguments = "",
    .summary = "use the bucket again after a disk was cloned or rolled back",
    .details =
        "A cluster that finds a copy of itself in the bucket deletes nothing there, and the copy that is behind also "
        "stops its uploads. This command ends that, for a backup and for tiered topics alike. It asks first, waits "
        "until the cluster is the only writer, and prints the id under which it writes. It needs Alter on the cluster, "
        "and feature level 8.\n\n"
        "Use --new-identity on a copy that runs beside the original. The old prefix is left alone. Tiered topics keep "
        "reading their older records from it, for as long as nobody deletes them there. Other topics are uploaded "
        "again.\n\n"
        "Use --other-writer-gone if no other copy will use this id again. The objects that only the other copy wrote "
        "are deleted in time. After a rollback they hold the newer records, so restore what you need first.",
    .options = options,
    .line_bytes = sizeof(struct line),
    .initial = &(const struct line){.timeout_ms = 60000},
    .run = run,
};
