/* The commands that give up records: mirror truncate, and mirror create --fail-back. */
#include "base/plural.h"
#include "cli/mirror/mirror_line.h"
#include "cli/mirror/mirror_prompt.h"

#include <string.h>

static bool gives_up(const struct stele_mirror_partition_status *partition)
{
    return partition->diverged_offset >= 0 && partition->diverged_offset < partition->end_offset;
}

static int64_t count_losses(const struct stele_mirror_outcome *outcome)
{
    int64_t count = 0;
    for (size_t i = 0; i < outcome->partition_count; i++)
        count += gives_up(outcome->partitions[i]);
    return count;
}

/* On another cluster the same offsets are other records, so each command names this one. */
static void say_how_to_save(const struct mirror_command *command, const struct stele_mirror_outcome *outcome)
{
    const struct stele_cli *cli = command->cli;
    const char *start = "To save them first:";
    for (size_t i = 0; i < outcome->partition_count; i++) {
        const struct stele_mirror_partition_status *partition = outcome->partitions[i];
        if (!gives_up(partition))
            continue;
        stele_mirror_command_say(command, "%19s stele consume %s -p %d --from %lld --to end -o json -b '%s'%s%s%s",
                                 start, partition->topic, (int)partition->partition,
                                 (long long)partition->diverged_offset, cli->bootstrap,
                                 cli->profile != NULL ? " -F '" : "", cli->profile != NULL ? cli->profile : "",
                                 cli->profile != NULL ? "'" : "");
        start = "";
    }
}

static void say_losses(const struct mirror_command *command, const struct stele_mirror_outcome *outcome)
{
    const struct stele_mirror_partition_status *first = NULL;
    for (size_t i = 0; i < outcome->partition_count; i++) {
        const struct stele_mirror_partition_status *partition = outcome->partitions[i];
        if (!gives_up(partition))
            continue;
        if (first == NULL)
            stele_mirror_command_say(command, "The source lacks these offsets, so they are given up:");
        first = first != NULL ? first : partition;
        stele_mirror_command_say(command, "  %s/%d: %lld to %lld (%lld)", partition->topic, (int)partition->partition,
                                 (long long)partition->diverged_offset, (long long)partition->end_offset - 1,
                                 (long long)(partition->end_offset - partition->diverged_offset));
    }
    if (first == NULL)
        stele_mirror_command_say(command, "No offset is given up.");
    else if (!command->line->is_confirmed || command->line->is_dry_run)
        say_how_to_save(command, outcome);
}

/* Whether `reviewed` lists every offset that `now` would give up. Both are sorted. */
static bool covers(const struct stele_mirror_outcome *reviewed, const struct stele_mirror_outcome *now)
{
    for (size_t i = 0, at = 0; i < now->partition_count; i++) {
        const struct stele_mirror_partition_status *loss = now->partitions[i];
        if (!gives_up(loss))
            continue;
        while (at < reviewed->partition_count && (reviewed->partitions[at]->partition != loss->partition ||
                                                  strcmp(reviewed->partitions[at]->topic, loss->topic) != 0))
            at++;
        if (at == reviewed->partition_count || !gives_up(reviewed->partitions[at]) ||
            reviewed->partitions[at]->diverged_offset > loss->diverged_offset ||
            reviewed->partitions[at]->end_offset < loss->end_offset)
            return false;
    }
    return true;
}

static bool is_truncating(const struct stele_mirror_topic_status *topic,
                          const struct stele_mirror_partition_status *partition)
{
    return strcmp(topic->state, "truncating") == 0 || strcmp(partition->state, "truncating") == 0;
}

/* `reviewed` is what the user has already agreed to give up, or NULL. The controller refuses the truncation if more
 * than `plan` has diverged by then. */
static int truncate_planned(struct mirror_command *command, const struct stele_mirror_outcome *reviewed,
                            const struct stele_mirror_outcome *plan)
{
    const struct mirror_line *line = command->line;
    struct stele_mirror_outcome *outcome = NULL;
    const bool is_reviewed = reviewed != NULL && covers(reviewed, plan);
    int status = STELE_CLI_DONE;
    if (!is_reviewed)
        say_losses(command, plan);
    if (line->is_dry_run)
        stele_mirror_command_say(command, "Dry run: nothing was changed.");
    else if (!is_reviewed && count_losses(plan) > 0 && !line->is_confirmed)
        status = stele_mirror_confirm(command, "truncate");
    if (status != STELE_CLI_DONE || plan->partition_count == 0 || line->is_dry_run)
        return status;
    const struct stele_result result =
        stele_mirror_truncate(command->client, command->name, command->topics, plan, 0, &outcome);
    status = stele_mirror_command_report(command, &result, outcome);
    if (status == STELE_CLI_DONE)
        status = stele_mirror_command_await(command, outcome, is_truncating, "the truncation");
    if (status == STELE_CLI_DONE)
        stele_mirror_command_say(command, "Truncated %lld partition%s.", STELE_COUNTED(count_losses(outcome)));
    stele_mirror_outcome_free(outcome);
    return status;
}

static int truncate_reviewed(struct mirror_command *command, const struct stele_mirror_outcome *reviewed)
{
    struct stele_mirror_outcome *plan = NULL;
    const struct stele_result result =
        stele_mirror_truncate(command->client, command->name, command->topics, NULL, STELE_MIRROR_DRY_RUN, &plan);
    int status = stele_mirror_command_report(command, &result, plan);
    if (status == STELE_CLI_DONE)
        status = truncate_planned(command, reviewed, plan);
    stele_mirror_outcome_free(plan);
    return status;
}

static int truncate_diverged(struct mirror_command *command)
{
    return truncate_reviewed(command, NULL);
}

static int run_truncate(const struct stele_cli *cli, void *line)
{
    return stele_mirror_command_run(cli, line, MIRROR_SELECTS_TOPICS | MIRROR_ASKS | MIRROR_NEEDS_SOURCE,
                                    truncate_diverged);
}

static const struct stele_cli_option truncate_options[] = {
    MIRROR_TOPICS_OPTION, MIRROR_FLAG("--dry-run", is_dry_run, "list the offsets, and change nothing"),
    MIRROR_YES_OPTION,    MIRROR_WAIT_OPTION("how long to wait until the replicas have truncated (30)"),
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_mirror_truncate = {
    .name = "mirror truncate",
    .arguments = "MIRROR",
    .words_min = 1,
    .summary = "give up the records that a diverged source has lost, and continue to copy",
    .details = "A partition stops as diverged if it has records that its source lacks, for example after an unclean "
               "leader election there. They may be the only copy. The command lists their offsets and asks first. To "
               "keep the records and leave the source instead, use 'stele mirror failover'.",
    .options = truncate_options,
    MIRROR_COMMAND_FIELDS,
    .run = run_truncate,
};

/* Fail-back */

/* A leader knows whether it has diverged only after the source's first response. */
static bool is_undecided(const struct stele_mirror_topic_status *topic,
                         const struct stele_mirror_partition_status *partition)
{
    if (strcmp(topic->state, "promoted") == 0 || partition->is_stopped)
        return false;
    return strcmp(partition->state, "copying") != 0 || partition->source_end_offset < partition->end_offset;
}

/* Other stops than a divergence need a decision of their own. */
static int report_stops(const struct mirror_command *command)
{
    struct stele_mirror_descriptions *mirrors = NULL;
    const struct stele_result result =
        stele_mirror_describe(command->client, command->name, STELE_MIRROR_WITH_PARTITIONS, &mirrors);
    int status = stele_cli_report(command->cli, &result);
    for (size_t i = 0; mirrors != NULL && i < mirrors->mirrors[0]->partition_count && status == STELE_CLI_DONE; i++) {
        const struct stele_mirror_partition_status *partition = mirrors->mirrors[0]->partitions[i];
        if (partition->is_stopped)
            status = stele_cli_fail(command->cli, STELE_CLI_FAILED,
                                    "the mirror exists, but %s/%d has stopped: %s; stele doctor lists all that have",
                                    partition->topic, (int)partition->partition, partition->text);
    }
    stele_mirror_descriptions_free(mirrors);
    return status;
}

static int adopt(struct mirror_command *command, const struct stele_setting *settings,
                 const struct stele_mirror_outcome *reviewed)
{
    struct stele_mirror_outcome *outcome = NULL;
    const struct stele_result result =
        stele_mirror_create(command->client, command->name, settings, STELE_MIRROR_FAIL_BACK, &outcome);
    int status = stele_mirror_command_report(command, &result, outcome);
    if (status == STELE_CLI_DONE)
        status = stele_mirror_command_await(command, reviewed, is_undecided, "the comparison with the source");
    if (status == STELE_CLI_DONE)
        status = truncate_reviewed(command, reviewed);
    if (status != STELE_CLI_DONE && result.code == 0)
        (void)stele_cli_fail(command->cli, status,
                             "the topics are closed for writes; run this command again to finish");
    if (status == STELE_CLI_DONE)
        status = report_stops(command);
    if (status == STELE_CLI_DONE)
        stele_mirror_command_say(command, "The mirror copies back. Follow it with: stele mirror status %s --watch",
                                 command->name);
    stele_mirror_outcome_free(outcome);
    return status;
}

/* It shows what will happen to each topic, and not its state before that. */
static void view_plan(struct mirror_command *command, const struct stele_mirror_outcome *plan)
{
    static const struct stele_view_column columns[] = {{"name", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partition_count", "PARTITIONS", STELE_VIEW_COUNT},
                                                       {"plan", "PLAN", STELE_VIEW_TEXT},
                                                       {"message", "REASON", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    cJSON *row;
    size_t at = 0;
    cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(command->document.root, "topics"))
    {
        stele_document_text(&command->document, row, "plan", plan->topics[at++]->code == 0 ? "copy back" : "leave out");
    }
    stele_mirror_command_table(command, "topics", columns);
    stele_mirror_command_say(command, "\nThe topics become read-only copies of cluster %s.", plan->source_cluster_id);
    stele_mirror_command_say(command, "Records that were deleted there, also by retention, are deleted here too.");
    stele_mirror_command_say(command, "Topics and groups that were deleted there stay here until you delete them.");
    say_losses(command, plan);
}

int stele_mirror_fail_back(struct mirror_command *command, const struct stele_setting *settings)
{
    const struct mirror_line *line = command->line;
    struct stele_mirror_outcome *plan = NULL;
    const struct stele_result result = stele_mirror_create(command->client, command->name, settings,
                                                           STELE_MIRROR_FAIL_BACK | STELE_MIRROR_DRY_RUN, &plan);
    int status = stele_mirror_command_report(command, &result, plan);
    if (status == STELE_CLI_DONE)
        view_plan(command, plan);
    if (status == STELE_CLI_DONE && line->is_dry_run)
        stele_mirror_command_say(command, "Dry run: nothing was changed.");
    else if (status == STELE_CLI_DONE && !line->is_confirmed)
        status = stele_cli_confirm(command->cli, "fail-back");
    if (status == STELE_CLI_DONE && !line->is_dry_run)
        status = adopt(command, settings, plan);
    stele_mirror_outcome_free(plan);
    return status;
}
