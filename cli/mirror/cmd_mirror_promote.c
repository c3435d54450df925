/* mirror: promote, failover. */
#include "base/err.h"
#include "base/plural.h"
#include "cli/common/format.h"
#include "cli/mirror/mirror_differences.h"
#include "cli/mirror/mirror_prompt.h"

#include <string.h>

enum { ROWS_MAX = 50 };

static void say_rest(const struct mirror_command *command, int64_t count)
{
    if (count > ROWS_MAX)
        stele_mirror_command_say(command, "  and %lld more; -o json lists all", (long long)(count - ROWS_MAX));
}

static void say_transactions(const struct mirror_command *command, const struct stele_mirror_outcome *outcome,
                             bool is_done)
{
    int64_t count = 0;
    for (size_t i = 0; i < outcome->partition_count; i++) {
        const struct stele_mirror_partition_status *partition = outcome->partitions[i];
        for (size_t k = 0; k < partition->transaction_count; k++) {
            if (count == 0)
                stele_mirror_command_say(command,
                                         "\nOpen transactions that %s aborted. If the source commits one, its records "
                                         "here stay invisible to read_committed consumers:",
                                         is_done ? "are" : "will be");
            if (count++ < ROWS_MAX)
                stele_mirror_command_say(command, "  %s/%d: producer %lld, from offset %lld", partition->topic,
                                         (int)partition->partition, (long long)partition->transactions[k]->producer_id,
                                         (long long)partition->transactions[k]->first_offset);
        }
    }
    say_rest(command, count);
}

static bool is_known_complete(const struct stele_mirror_partition_status *partition)
{
    return partition->source_end_offset >= 0 && partition->end_offset >= partition->source_end_offset &&
           !partition->is_stopped;
}

static void say_incomplete(const struct mirror_command *command, const struct stele_mirror_partition_status *partition)
{
    char text[128] = "no leader reports on it, so anything may be missing";
    if (partition->end_offset >= 0 && partition->source_end_offset > partition->end_offset)
        (void)snprintf(text, sizeof(text), "offsets %lld to %lld were not copied", (long long)partition->end_offset,
                       (long long)partition->source_end_offset - 1);
    else if (partition->end_offset >= 0)
        (void)snprintf(text, sizeof(text), "anything from offset %lld on (%s)", (long long)partition->end_offset,
                       partition->is_stopped ? partition->state : "its leader has not reached the source");
    stele_mirror_command_say(command, "  %s/%d: %s", partition->topic, (int)partition->partition, text);
}

static void say_missing(const struct mirror_command *command, const struct stele_mirror_outcome *outcome)
{
    int64_t count = 0, oldest_ms = -1;
    char age[STELE_FORMAT_BYTES];
    stele_mirror_command_say(command, "\nWhat may be missing:");
    if (outcome->partition_count == 0) {
        stele_mirror_command_say(command, "  only the command that began the promotion could tell; if the source "
                                          "returns, stele mirror verify shows it");
        return;
    }
    for (size_t i = 0; i < outcome->partition_count; i++) {
        const struct stele_mirror_partition_status *partition = outcome->partitions[i];
        oldest_ms = stele_max_i64(oldest_ms, stele_min_i64(partition->contact_age_ms, INT64_MAX / 1000));
        if (!is_known_complete(partition) && count++ < ROWS_MAX)
            say_incomplete(command, partition);
    }
    say_rest(command, count);
    stele_format_span(stele_max_i64(oldest_ms, 0) * 1000, age);
    if (oldest_ms >= 0)
        stele_mirror_command_say(command, "  whatever the source got after its last response, up to %s ago", age);
    stele_mirror_command_say(command, "  group offsets committed since the last poll, so consumers may repeat records");
}

static void say_outcome(const struct mirror_command *command, const struct stele_mirror_outcome *outcome, int action,
                        bool is_done)
{
    static const struct stele_view_column columns[] = {{"name", "TOPIC", STELE_VIEW_TEXT},
                                                       {"partition_count", "PARTITIONS", STELE_VIEW_COUNT},
                                                       {"message", "NOTE", STELE_VIEW_TEXT},
                                                       {NULL, NULL, STELE_VIEW_TEXT}};
    stele_mirror_command_table(command, "topics", columns);
    say_transactions(command, outcome, is_done);
    if (outcome->difference_count > 0 && stele_mirror_command_talks(command)) {
        stele_mirror_command_say(command, "\nDifferences between this cluster and the source:");
        stele_mirror_list_differences(stdout, "  ", outcome->differences, outcome->difference_count);
    }
    if (action == STELE_MIRROR_DO_FAILOVER)
        say_missing(command, outcome);
}

/* A leader that has not seen the end of the promotion yet still refuses writes. */
static bool is_closed(const struct stele_mirror_topic_status *topic,
                      const struct stele_mirror_partition_status *partition)
{
    return strcmp(partition->state, "promoted") != 0 || strcmp(topic->state, "promoted") != 0;
}

static void say_next_step(const struct mirror_command *command, const struct stele_mirror_outcome *outcome, int action)
{
    stele_mirror_command_say(command, "\nPromoted %lld topic%s. Start their producers and consumers on this cluster.",
                             STELE_COUNTED(outcome->topic_count));
    if (action == STELE_MIRROR_DO_FAILOVER)
        stele_mirror_command_say(command, "Keep clients away from the old source. If it is Stele and returns, mirror "
                                          "back with 'stele mirror create --fail-back' there.");
    else if (command->topics == NULL)
        stele_mirror_command_say(
            command,
            "Later, 'stele mirror verify %s' shows whether anything still wrote to the source, and "
            "'stele mirror delete %s' ends the mirror.",
            command->name, command->name);
}

static bool shows_the_same(const struct stele_mirror_outcome *plan, const struct stele_mirror_outcome *outcome)
{
    bool is_same =
        plan != NULL && plan->topic_count == outcome->topic_count && plan->partition_count == outcome->partition_count;
    for (size_t i = 0; is_same && i < outcome->partition_count; i++) {
        const struct stele_mirror_partition_status *before = plan->partitions[i], *now = outcome->partitions[i];
        is_same = before->end_offset == now->end_offset && before->source_end_offset == now->source_end_offset &&
                  before->transaction_count == now->transaction_count;
    }
    is_same = is_same && plan->difference_count == outcome->difference_count;
    for (size_t i = 0; is_same && i < outcome->difference_count; i++)
        is_same = strcmp(plan->differences[i]->name, outcome->differences[i]->name) == 0;
    return is_same;
}

/* Sends the request, and reports a refusal with its differences. Returns the exit code. */
static int act(struct mirror_command *command, int action, unsigned flags, struct stele_result *out_result,
               struct stele_mirror_outcome **out_outcome)
{
    *out_result = action == STELE_MIRROR_DO_PROMOTE
                      ? stele_mirror_promote(command->client, command->name, command->topics,
                                             command->line->accepted.items, flags, out_outcome)
                      : stele_mirror_act(command->client, command->name, action, command->topics, flags, out_outcome);
    const struct stele_mirror_outcome *outcome = *out_outcome;
    const int status = stele_mirror_command_report(command, out_result, outcome);
    bool is_copying = false;
    if (outcome == NULL)
        return status;
    if (out_result->code == STELE_POLICY_VIOLATION && action == STELE_MIRROR_DO_PROMOTE) {
        stele_mirror_list_differences(stderr, "  ", outcome->differences, outcome->difference_count);
        stele_mirror_suggest_acceptance(command, outcome->differences, outcome->difference_count);
    }
    for (size_t i = 0; i < outcome->partition_count; i++)
        is_copying = is_copying || strncmp(outcome->partitions[i]->state, "promot", strlen("promot")) != 0;
    if (status == STELE_CLI_DONE && is_copying && !outcome->is_compared)
        (void)stele_cli_fail(command->cli, STELE_CLI_DONE,
                             "warning: configs, log start offsets, group offsets and ACLs are not compared, because a "
                             "node runs a release before 0.6");
    return status;
}

/* `plan` is what the user has confirmed, or NULL. */
static int carry_out(struct mirror_command *command, int action, const struct stele_mirror_outcome *plan)
{
    struct stele_mirror_outcome *outcome = NULL;
    struct stele_result result;
    int status = act(command, action, 0, &result, &outcome);
    if (outcome == NULL)
        return status;
    /* After a timeout it may have begun, and a repeated command could not report the transactions any more. */
    const bool may_have_begun = result.code == STELE_REQUEST_TIMED_OUT && outcome->partition_count > 0;
    if ((status == STELE_CLI_DONE || may_have_begun) && !shows_the_same(plan, outcome))
        say_outcome(command, outcome, action, true);
    if (status == STELE_CLI_DONE)
        status = stele_mirror_command_await(command, outcome, is_closed, "the promotion");
    stele_document_flag(&command->document, command->document.root, "finished", status == STELE_CLI_DONE);
    if (status == STELE_CLI_DONE)
        say_next_step(command, outcome, action);
    stele_mirror_outcome_free(outcome);
    return status;
}

static int ask_and_act(struct mirror_command *command, int action, const char *word)
{
    const struct mirror_line *line = command->line;
    struct stele_mirror_outcome *plan = NULL;
    if (line->is_confirmed && !line->is_dry_run)
        return carry_out(command, action, NULL);
    struct stele_result result;
    int status = act(command, action, STELE_MIRROR_DRY_RUN, &result, &plan);
    if (status == STELE_CLI_DONE && plan != NULL) {
        say_outcome(command, plan, action, false);
        stele_mirror_command_say(command, "\n%s",
                                 line->is_dry_run
                                     ? "Dry run: these topics can be promoted, but none was."
                                     : "This stops copying these topics for good, and opens them for writes.");
    }
    if (status == STELE_CLI_DONE && !line->is_dry_run)
        status = stele_mirror_confirm(command, word);
    if (status == STELE_CLI_DONE && !line->is_dry_run)
        status = carry_out(command, action, plan);
    stele_mirror_outcome_free(plan);
    return status;
}

static int promote(struct mirror_command *command)
{
    return ask_and_act(command, STELE_MIRROR_DO_PROMOTE, "promote");
}

static int failover(struct mirror_command *command)
{
    return ask_and_act(command, STELE_MIRROR_DO_FAILOVER, "failover");
}

static int run_promote(const struct stele_cli *cli, void *line)
{
    return stele_mirror_command_run(cli, line, MIRROR_SELECTS_TOPICS | MIRROR_ASKS | MIRROR_NEEDS_SOURCE, promote);
}

static int run_failover(const struct stele_cli *cli, void *line)
{
    return stele_mirror_command_run(cli, line, MIRROR_SELECTS_TOPICS | MIRROR_ASKS | MIRROR_NEEDS_SOURCE, failover);
}

#define SHARED_OPTIONS                                                                                                 \
    MIRROR_TOPICS_OPTION, MIRROR_FLAG("--dry-run", is_dry_run, "check and report, and change nothing"),                \
        MIRROR_YES_OPTION, MIRROR_WAIT_OPTION("how long to wait until every partition takes writes (30)")

static const struct stele_cli_option promote_options[] = {SHARED_OPTIONS, MIRROR_ACCEPT_OPTION, {.name = NULL}};
static const struct stele_cli_option failover_options[] = {SHARED_OPTIONS, {.name = NULL}};

const struct stele_cli_command stele_cmd_mirror_promote = {
    .name = "mirror promote",
    .arguments = "MIRROR",
    .words_min = 1,
    .summary = "stop copying topics that are complete, and open them for writes",
    .details = "Stop the source's producers and consumers first. The command refuses while the source still grows or "
               "the copy lags. It copies the group offsets and ACLs once more. It then compares all that 'stele mirror "
               "verify' does except the records, and refuses on a difference that --accept does not name. It aborts "
               "the transactions that the source has left open. It cannot be undone.\n\n"
               "A partition without a leader is promoted when it gets one, and holds up no other.",
    .options = promote_options,
    MIRROR_COMMAND_FIELDS,
    .run = run_promote,
};

const struct stele_cli_command stele_cmd_mirror_failover = {
    .name = "mirror failover",
    .arguments = "MIRROR",
    .words_min = 1,
    .summary = "promote topics without their source, and report what may be missing",
    .details = "Use it when the source is gone. Records that were not copied are missing, and new records get their "
               "offsets. Open transactions are aborted. Partitions lag differently, so a transaction may be committed "
               "in one and aborted or missing in another. It cannot be undone.\n\n"
               "It lists the differences from the source if that responds within 5 seconds, and otherwise what was "
               "not compared.",
    .options = failover_options,
    MIRROR_COMMAND_FIELDS,
    .run = run_failover,
};
