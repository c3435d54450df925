/* mirror verify. */
#include "base/plural.h"
#include "cli/common/format.h"
#include "cli/common/progress.h"
#include "cli/mirror/mirror_differences.h"
#include "json/mirrors.h"

#include <string.h>

enum { NAMED_MAX = 5 };

static void show_progress(void *arg, const struct stele_mirror_verdict *so_far)
{
    char size[STELE_FORMAT_BYTES];
    if (!stele_progress_is_due(arg))
        return;
    stele_format_size(so_far->bytes, size);
    stele_progress_show(arg, "compared %s; %lld partition%s done, %lld difference%s", size,
                        STELE_COUNTED(so_far->partition_count), STELE_COUNTED(so_far->difference_count));
}

static void say_count(const struct mirror_command *command, int64_t count, const char *what)
{
    if (count > 0)
        stele_mirror_command_say(command, "  %s: %lld", what, (long long)count);
}

/* Topics and groups that the patterns leave out share a line. */
static void say_left_out(const struct mirror_command *command, const struct stele_mirror_verdict *verdict,
                         const char *kind)
{
    char names[2048] = "";
    size_t count = 0;
    for (size_t i = 0; i < verdict->omission_count; i++) {
        const struct stele_mirror_difference *omission = verdict->omissions[i];
        const char *name = omission->group_id != NULL ? omission->group_id : omission->topic;
        const size_t bytes = strlen(names);
        if (strcmp(omission->kind, kind) == 0 && name[0] != 0 && count++ < NAMED_MAX)
            (void)snprintf(names + bytes, sizeof(names) - bytes, "%s%.300s", bytes > 0 ? ", " : "", name);
    }
    if (count > NAMED_MAX)
        stele_mirror_command_say(command, "  %ss outside the mirror's patterns: %s and %zu more; -o json lists all",
                                 kind, names, count - NAMED_MAX);
    else if (count > 0)
        stele_mirror_command_say(command, "  %ss outside the mirror's patterns: %s", kind, names);
}

static void say_omissions(const struct mirror_command *command, const struct stele_mirror_verdict *verdict)
{
    size_t count = 0;
    if (verdict->omission_count > 0)
        stele_mirror_command_say(command, "Left out:");
    say_left_out(command, verdict, "topic");
    say_left_out(command, verdict, "group");
    for (size_t i = 0; i < verdict->omission_count; i++) {
        struct stele_mirror_difference omission = *verdict->omissions[i];
        const struct stele_mirror_difference *list = &omission;
        const bool is_said =
            strcmp(omission.kind, "topic") == 0 || (strcmp(omission.kind, "group") == 0 && omission.group_id != NULL);
        omission.name = "";
        if (!is_said && count++ < (size_t)2 * NAMED_MAX)
            stele_mirror_list_differences(stdout, "  ", &list, 1);
    }
    if (count > (size_t)2 * NAMED_MAX)
        stele_mirror_command_say(command, "  and %zu more; -o json lists all", count - (size_t)2 * NAMED_MAX);
}

static void say_verdict(const struct mirror_command *command, const struct stele_mirror_verdict *verdict)
{
    char size[STELE_FORMAT_BYTES];
    stele_mirror_list_differences(stdout, "", verdict->differences, verdict->difference_count);
    stele_format_size(verdict->bytes, size);
    stele_mirror_command_say(command, "%sCompared %lld batch%s (%s) in %lld partition%s, and %lld group offset%s.",
                             verdict->difference_count > 0 ? "\n" : "", (long long)verdict->batch_count,
                             verdict->batch_count == 1 ? "" : "es", size, STELE_COUNTED(verdict->partition_count),
                             STELE_COUNTED(verdict->group_offset_count));
    say_count(command, verdict->compacted_records, "records that only one side has compacted away");
    say_count(command, verdict->newer_offsets, "offsets that the source got meanwhile, not compared");
    say_count(command, verdict->moved_offsets, "group offsets that have advanced on this cluster");
    say_omissions(command, verdict);
    if (verdict->difference_count > 0 && verdict->difference_count == verdict->accepted_count)
        stele_mirror_command_say(command, "The copy has only the differences that you have accepted.");
    else if (verdict->difference_count == 0)
        stele_mirror_command_say(command, "%s",
                                 verdict->newer_offsets > 0
                                     ? "The copy agrees with the source as it was at the start. The source still grows."
                                     : "The copy agrees with the source.");
}

static int verify(struct mirror_command *command)
{
    struct stele_mirror_verdict *verdict = NULL;
    struct stele_progress progress;
    stele_progress_init(&progress);
    const struct stele_result result = stele_mirror_verify_accepting(
        command->client, command->name, command->topics, command->line->accepted.items,
        (int)stele_min_i64(command->line->wait_s * 1000, INT32_MAX), show_progress, &progress, &verdict);
    stele_progress_end(&progress);
    if (verdict == NULL)
        return stele_mirror_command_fail(command, &result);
    const size_t count = verdict->difference_count - verdict->accepted_count;
    stele_json_mirror_verdict(&command->document, command->document.root, verdict);
    if (stele_mirror_command_talks(command))
        say_verdict(command, verdict);
    if (count > 0) {
        (void)stele_cli_fail(command->cli, STELE_CLI_FAILED,
                             "the copy is not verified: %lld problem%s; see stele mirror status %s",
                             STELE_COUNTED(count), command->name);
        stele_mirror_suggest_acceptance(command, verdict->differences, verdict->difference_count);
    }
    stele_mirror_verdict_free(verdict);
    return count > 0 ? STELE_CLI_FAILED : STELE_CLI_DONE;
}

static int run_verify(const struct stele_cli *cli, void *line)
{
    return stele_mirror_command_run(cli, line, MIRROR_SELECTS_TOPICS | MIRROR_NEEDS_SOURCE, verify);
}

static const struct stele_cli_option options[] = {
    MIRROR_TOPICS_OPTION,
    MIRROR_ACCEPT_OPTION,
    MIRROR_WAIT_OPTION("how long the records, and then the rest, may take to catch up (30)"),
    {.name = NULL},
};

const struct stele_cli_command stele_cmd_mirror_verify = {
    .name = "mirror verify",
    .arguments = "MIRROR",
    .words_min = 1,
    .summary = "compare the copy with its source, batch by batch; exit 0 only if they agree",
    .details = "It reads every batch of both sides and checks its CRC, and names the first difference of each "
               "partition. It also compares the topics, their partition counts, configs and log start offsets, the "
               "group offsets, and the ACLs if the mirror copies them. What only one side has is a difference, and so "
               "is what cannot be read. It lists what the mirror leaves out on request. The source is read through "
               "the nodes, so this machine needs no access to it.\n\n"
               "The source may be in use: it is compared as it was when the command began. "
               "In a compacted topic one side may lack a record only if a "
               "later one has its key or its transaction was aborted, and a tombstone or marker only if it also lacks "
               "what that refers to.\n\n"
               "After a promotion, new records and offsets here are fine, and new ones at the source are a difference.",
    .options = options,
    MIRROR_COMMAND_FIELDS,
    .run = run_verify,
};
